//! The portfolio for machines.

use super::models::ModelReport;
use crate::answers::{AsAnswer as _, Date, Id, Minor, answers};
use crate::reply::in_json;
use fen_book::loan::classes::Class;
use fen_book::loan::money::Money;
use fen_book::loan::portfolio::{AGEING, Portfolio, ProductPortfolio, Slice, Vintage};
use std::collections::BTreeMap;

answers! {
    /// The loan book.
    struct PortfolioPaper {
        as_of: Option<Date>,
        products: Vec<ProductPaper>,
        models: Vec<ModelReport> [default, skip_serializing_if = "Vec::is_empty"],
    }

    /// The loans of one product.
    struct ProductPaper of |product: &ProductPortfolio| {
        product_id: Id,
        ledger: u32,
        approved: u64,
        open: SlicePaper,
        borrowers: u64,
        closed: u64,
        given_up: SlicePaper,
        recovered: Minor,
        sold: SlicePaper,
        drawn_loans: u64,
        drawn: Minor,
        first_time_loans: u64,
        first_time_drawn: Minor,
        non_performing: Minor = product.non_performing().as_answer(),
        non_performing_parts_per_million: Option<u64> = bad_parts_per_million(product),
        non_accrual: SlicePaper,
        classes: BTreeMap<String, SlicePaper> = by_name(Class::ALL.iter().map(|class| class.name()), &product.classes),
        stages: BTreeMap<String, SlicePaper> = by_name(["1", "2", "3"].into_iter(), &product.stages),
        ageing: Vec<AgeingPaper> = ageing(&product.ageing),
        vintages: Vec<VintagePaper> = product.vintages.iter().map(vintage).collect(),
        funders: Vec<FunderPaper>,
        subsidy_billed: Minor,
        compensation_billed: Minor,
    }

    /// Some of the loans.
    struct SlicePaper of |slice: &Slice| {
        loans: u64,
        principal: Minor,
        provision: Minor,
    }

    /// Loans by the days that they are past due.
    struct AgeingPaper {
        days_past_due: String,
        slice: SlicePaper [flatten],
    }

    /// Loans by the month in which they were first drawn.
    struct VintagePaper of |vintage: &Vintage| {
        /// As 2026-03
        month: String = String::new(),
        loans: u64,
        drawn: Minor,
        principal: Minor,
        principal_past_due_30: Minor,
        principal_past_due_90: Minor,
        written_off: Minor,
    }

    /// What a party that bears a part of loans has at stake.
    struct FunderPaper of |funder: &(u128, Money)| {
        id: Id = Id(funder.0),
        at_stake: Minor = funder.1.as_answer(),
    }
}

fn by_name<'a>(names: impl Iterator<Item = &'a str>, slices: &[Slice]) -> BTreeMap<String, SlicePaper> {
    names.map(str::to_owned).zip(slices.iter().map(SlicePaper::from)).collect()
}

fn ageing(slices: &[Slice]) -> Vec<AgeingPaper> {
    let names = AGEING.iter().map(|(name, _)| (*name).to_owned());
    names.zip(slices).map(|(days_past_due, part)| AgeingPaper { days_past_due, slice: part.into() }).collect()
}

fn vintage(((year, month), vintage): (&(i32, u32), &Vintage)) -> VintagePaper {
    VintagePaper { month: format!("{year}-{month:02}"), ..vintage.as_answer() }
}

/// What does not perform of all that is outstanding.
fn bad_parts_per_million(product: &ProductPortfolio) -> Option<u64> {
    let (bad, all) = (product.non_performing().get(), product.open.principal.get());
    (bad * 1_000_000).checked_div(all).and_then(|parts| u64::try_from(parts).ok())
}

/// The portfolio as one object.
pub fn portfolio(portfolio: &Portfolio) -> String {
    portfolio_with(portfolio, &[])
}

/// The same with the models that decided about its loans.
pub fn portfolio_with(portfolio: &Portfolio, models: &[ModelReport]) -> String {
    in_json(&PortfolioPaper {
        models: models.to_vec(),
        as_of: portfolio.as_of.and_then(Date::of),
        products: portfolio.products.as_answer(),
    })
}
