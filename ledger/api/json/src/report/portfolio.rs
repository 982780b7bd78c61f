//! The loan portfolio report in JSON.

use super::models::ModelReport;
use crate::reply::to_json;
use crate::responses::{Date, Id, MinorUnits, ToResponse as _, responses};
use fen_book::loan::classes::Class;
use fen_book::loan::money::Money;
use fen_book::loan::portfolio::{AGEING_BUCKETS, LoanGroupTotals, Portfolio, ProductPortfolio, Vintage};
use std::collections::BTreeMap;

responses! {
    /// The loan portfolio.
    struct PortfolioResponse {
        as_of: Option<Date>,
        products: Vec<ProductPortfolioResponse>,
        models: Vec<ModelReport> [default, skip_serializing_if = "Vec::is_empty"],
    }

    /// The loans of one product.
    struct ProductPortfolioResponse of |product: &ProductPortfolio| {
        product_id: Id,
        ledger: u32,
        approved: u64,
        open: SliceResponse,
        borrowers: u64,
        closed: u64,
        given_up: SliceResponse,
        recovered: MinorUnits,
        sold: SliceResponse,
        drawn_loans: u64,
        drawn: MinorUnits,
        first_time_loans: u64,
        first_time_drawn: MinorUnits,
        non_performing: MinorUnits = product.non_performing().to_response(),
        non_performing_parts_per_million: Option<u64> = non_performing_ppm(product),
        non_accrual: SliceResponse,
        classes: BTreeMap<String, SliceResponse> =
            loan_totals_by_name(Class::ALL.iter().map(|class| class.name()), &product.classes),
        stages: BTreeMap<String, SliceResponse> =
            loan_totals_by_name(["1", "2", "3"].into_iter(), &product.stages),
        ageing: Vec<AgeingResponse> = ageing_responses(&product.ageing),
        vintages: Vec<VintageResponse> = product.vintages.iter().map(vintage_response).collect(),
        funders: Vec<FunderResponse>,
        subsidy_billed: MinorUnits,
        compensation_billed: MinorUnits,
    }

    /// Totals for a subset of the loans.
    struct SliceResponse of |slice: &LoanGroupTotals| {
        loans: u64,
        principal: MinorUnits,
        provision: MinorUnits,
    }

    /// Loans grouped by days past due.
    struct AgeingResponse {
        days_past_due: String,
        slice: SliceResponse [flatten],
    }

    /// Loans grouped by the month of their first draw.
    struct VintageResponse of |vintage: &Vintage| {
        /// In the form 2026-03
        month: String = String::new(),
        loans: u64,
        drawn: MinorUnits,
        principal: MinorUnits,
        principal_past_due_30: MinorUnits,
        principal_past_due_90: MinorUnits,
        written_off: MinorUnits,
    }

    /// The exposure of a party that funds a share of the loans.
    struct FunderResponse of |funder: &(u128, Money)| {
        id: Id = Id(funder.0),
        at_stake: MinorUnits = funder.1.to_response(),
    }
}

fn loan_totals_by_name<'a>(
    names: impl Iterator<Item = &'a str>,
    slices: &[LoanGroupTotals],
) -> BTreeMap<String, SliceResponse> {
    names.map(str::to_owned).zip(slices.iter().map(SliceResponse::from)).collect()
}

fn ageing_responses(slices: &[LoanGroupTotals]) -> Vec<AgeingResponse> {
    let names = AGEING_BUCKETS.iter().map(|(name, _)| (*name).to_owned());
    names
        .zip(slices)
        .map(|(days_past_due, part)| AgeingResponse { days_past_due, slice: part.into() })
        .collect()
}

fn vintage_response(((year, month), vintage): (&(i32, u32), &Vintage)) -> VintageResponse {
    VintageResponse { month: format!("{year}-{month:02}"), ..vintage.to_response() }
}

/// Returns the non-performing share of the outstanding principal, in parts per million.
fn non_performing_ppm(product: &ProductPortfolio) -> Option<u64> {
    let (non_performing, outstanding) = (product.non_performing().get(), product.open.principal.get());
    (non_performing * 1_000_000).checked_div(outstanding).and_then(|parts| u64::try_from(parts).ok())
}

/// Formats the portfolio as one JSON object.
pub fn format_portfolio(portfolio: &Portfolio) -> String {
    format_portfolio_with_models(portfolio, &[])
}

/// Formats the portfolio together with the credit models that decided its loans.
pub fn format_portfolio_with_models(portfolio: &Portfolio, models: &[ModelReport]) -> String {
    to_json(&PortfolioResponse {
        models: models.to_vec(),
        as_of: portfolio.as_of.and_then(Date::from_business_date),
        products: portfolio.products.to_response(),
    })
}
