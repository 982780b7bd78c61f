//! Wire conversions and client calls for reports: the general ledger, the loan portfolio and the progress of day-end
//! (the closing of a business date).
//!
//! **Invariants.** Results from several shards are merged here, by [`merge_portfolio`] and
//! [`merge_day_end_status`]: each product, month and day appears once.

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::mapping::{FieldError, MessageField, decode_field, message_mappings};
use crate::services::new_ledger_client;
use crate::wire;
use fen_book::loan::control::Role;
use fen_book::loan::money::Money;
use fen_book::{BusinessDate, Timestamp};
use fen_ledger::reports::{
    DayEndStatus, LoanGroupTotals, Portfolio, ProductPortfolio, TrialBalanceLine, Vintage,
};
use std::collections::BTreeMap;

message_mappings! {
    /// Converts a message to a general ledger line.
    pub try_decode_general_ledger_line,
    /// Converts a general ledger line to its message.
    encode_general_ledger_line: TrialBalanceLine as GeneralLedgerLine {
        ledger, code, role, accounts, debits, credits, debit_balances, credit_balances,
    };

    LoanGroupTotals as PortfolioSegment { loans, principal, provision };
    Vintage as LoanVintage {
        loans, drawn, principal, principal_past_due_30, principal_past_due_90, written_off,
    }, ..wire::LoanVintage::default();
    ProductPortfolio as ProductPortfolio {
        product_id, ledger, approved, open, borrowers, closed, given_up, recovered, sold, drawn_loans, drawn, first_time_loans,
        first_time_drawn, classes, stages, ageing, non_accrual, vintages, funders, subsidy_billed, compensation_billed,
    };
    Portfolio as Portfolio { as_of, products };
}

/// Converts a message to a general ledger line, or returns `None` if it is invalid.
pub fn decode_general_ledger_line(message: &wire::GeneralLedgerLine) -> Option<TrialBalanceLine> {
    try_decode_general_ledger_line(message).ok()
}

impl MessageField<Option<String>> for Option<&'static str> {
    fn to_wire(&self) -> Option<String> {
        self.map(str::to_owned)
    }

    /// Decodes the role of a loan control account. An unknown role from a newer release is ignored rather than failing
    /// the report.
    fn from_wire(message: &Option<String>) -> Result<Self, FieldError> {
        let find_role =
            |name: &str| Role::ALL.iter().map(|role| role.name()).find(|find_role| *find_role == name);
        Ok(message.as_deref().and_then(find_role))
    }
}

impl<const N: usize> MessageField<Vec<wire::PortfolioSegment>> for [LoanGroupTotals; N] {
    fn to_wire(&self) -> Vec<wire::PortfolioSegment> {
        self.iter().map(LoanGroupTotals::to_wire).collect()
    }

    fn from_wire(message: &Vec<wire::PortfolioSegment>) -> Result<Self, FieldError> {
        let slices = Vec::<LoanGroupTotals>::from_wire(message)?;
        slices.try_into().map_err(|_| FieldError::WrongLength { expected: N })
    }
}

impl MessageField<wire::FunderExposure> for (u128, Money) {
    fn to_wire(&self) -> wire::FunderExposure {
        wire::FunderExposure { id: self.0.to_wire(), at_stake: self.1.to_wire() }
    }

    fn from_wire(message: &wire::FunderExposure) -> Result<Self, FieldError> {
        Ok((decode_field("id", &message.id)?, decode_field("at_stake", &message.at_stake)?))
    }
}

impl MessageField<Vec<wire::LoanVintage>> for BTreeMap<(i32, u32), Vintage> {
    fn to_wire(&self) -> Vec<wire::LoanVintage> {
        let message = |((year, month), vintage): (&(i32, u32), &Vintage)| wire::LoanVintage {
            year: *year,
            month: *month,
            ..vintage.to_wire()
        };
        self.iter().map(message).collect()
    }

    fn from_wire(message: &Vec<wire::LoanVintage>) -> Result<Self, FieldError> {
        message
            .iter()
            .map(|message| Ok(((message.year, message.month), Vintage::from_wire(message)?)))
            .collect()
    }
}

/// Converts a loan portfolio report to its message.
pub fn encode_portfolio(portfolio: &Portfolio) -> wire::Portfolio {
    portfolio.to_wire()
}

/// Converts a message to a loan portfolio report, or returns `None` if the message is invalid.
pub fn decode_portfolio(message: &wire::Portfolio) -> Option<Portfolio> {
    Portfolio::from_wire(message).ok()
}

/// Converts a day-end status to its message.
pub fn encode_day_end_status(status: &DayEndStatus) -> wire::DayEndStatus {
    wire::DayEndStatus {
        business_date: status.business_date.map(BusinessDate::get),
        last_closed: status.last_closed.map(|(day, _)| day.get()),
        last_closed_at: status.last_closed.map_or(0, |(_, timestamp)| timestamp.get()),
        closed_period_end: status.closed_period_end.map(BusinessDate::get),
    }
}

/// Converts a message to a day-end status.
pub fn decode_day_end_status(message: &wire::DayEndStatus) -> DayEndStatus {
    let at = Timestamp::new(message.last_closed_at);
    DayEndStatus {
        business_date: message.business_date.map(BusinessDate::new),
        last_closed: message.last_closed.map(|day| (BusinessDate::new(day), at)),
        closed_period_end: message.closed_period_end.map(BusinessDate::new),
    }
}

/// Merges the day-end status of two shards into `sum`, keeping the status of the shard that is behind. A day is closed
/// once the last shard has closed it.
pub fn merge_day_end_status(sum: &mut DayEndStatus, part: &DayEndStatus) {
    sum.business_date = sum.business_date.min(part.business_date);
    sum.closed_period_end = sum.closed_period_end.min(part.closed_period_end);
    sum.last_closed = match (sum.last_closed, part.last_closed) {
        (Some(one), Some(other)) if one.0 == other.0 => Some((one.0, one.1.max(other.1))),
        (one, other) => one.min(other),
    };
}

/// Adds one shard's loan portfolio, `part`, to `sum`. Borrower counts can be added because all loans of a borrower are
/// on one shard.
pub fn merge_portfolio(sum: &mut Portfolio, part: Portfolio) {
    sum.as_of = sum.as_of.min(part.as_of);
    for product in part.products {
        let existing = sum.products.iter_mut().find(|existing| existing.product_id == product.product_id);
        match existing {
            Some(existing) => merge_product_portfolio(existing, &product),
            None => sum.products.push(product),
        }
    }
}

fn merge_portfolio_slice(sum: &mut LoanGroupTotals, part: &LoanGroupTotals) {
    sum.loans = sum.loans.saturating_add(part.loans);
    sum.principal += part.principal;
    sum.provision += part.provision;
}

fn merge_product_portfolio(sum: &mut ProductPortfolio, part: &ProductPortfolio) {
    for (count, addend) in [
        (&mut sum.approved, part.approved),
        (&mut sum.borrowers, part.borrowers),
        (&mut sum.closed, part.closed),
        (&mut sum.drawn_loans, part.drawn_loans),
        (&mut sum.first_time_loans, part.first_time_loans),
    ] {
        *count = count.saturating_add(addend);
    }
    for (money, addend) in [
        (&mut sum.recovered, part.recovered),
        (&mut sum.drawn, part.drawn),
        (&mut sum.first_time_drawn, part.first_time_drawn),
        (&mut sum.subsidy_billed, part.subsidy_billed),
        (&mut sum.compensation_billed, part.compensation_billed),
    ] {
        *money += addend;
    }
    let slices = [&mut sum.open, &mut sum.given_up, &mut sum.sold, &mut sum.non_accrual].into_iter();
    let slices = slices.chain(&mut sum.classes).chain(&mut sum.stages).chain(&mut sum.ageing);
    let addend = [&part.open, &part.given_up, &part.sold, &part.non_accrual].into_iter();
    let addend = addend.chain(&part.classes).chain(&part.stages).chain(&part.ageing);
    for (slice, addend) in slices.zip(addend) {
        merge_portfolio_slice(slice, addend);
    }
    for (month, vintage) in &part.vintages {
        let existing = sum.vintages.entry(*month).or_default();
        existing.loans = existing.loans.saturating_add(vintage.loans);
        existing.drawn += vintage.drawn;
        existing.principal += vintage.principal;
        existing.principal_past_due_30 += vintage.principal_past_due_30;
        existing.principal_past_due_90 += vintage.principal_past_due_90;
        existing.written_off += vintage.written_off;
    }
    for (id, stake) in &part.funders {
        match sum.funders.iter_mut().find(|(existing, _)| existing == id) {
            Some((_, existing)) => *existing += *stake,
            None => sum.funders.push((*id, *stake)),
        }
    }
}

impl Client {
    /// Returns account totals by ledger and code, either current or as of the end of a business date.
    pub async fn general_ledger(
        &self,
        as_of: Option<BusinessDate>,
    ) -> Result<Vec<TrialBalanceLine>, ClientError> {
        let message = wire::GeneralLedgerRequest { as_of: as_of.map(BusinessDate::get) };
        let lines: Option<_> = call!(self.call_with_retry, new_ledger_client.get_general_ledger(message))
            .await?
            .lines
            .iter()
            .map(decode_general_ledger_line)
            .collect();
        lines.ok_or(ClientError::Garbled("a total is not a valid number"))
    }

    /// Returns the totals of the loan portfolio, by product.
    pub async fn portfolio(&self) -> Result<Portfolio, ClientError> {
        decode_portfolio(
            &call!(self.call_with_retry, new_ledger_client.get_portfolio(wire::PortfolioRequest {})).await?,
        )
        .ok_or(ClientError::Garbled("the portfolio is in the format of a different release"))
    }

    /// Returns the current business date, and the last date that day-end processing has closed.
    pub async fn day_end_status(&self) -> Result<DayEndStatus, ClientError> {
        let message = wire::DayEndStatusRequest {};
        Ok(decode_day_end_status(
            &call!(self.call_with_retry, new_ledger_client.get_day_end_status(message)).await?,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::ProductNumber;

    fn sample_product_portfolio(id: u128, principal: i128) -> ProductPortfolio {
        let part = LoanGroupTotals { loans: 1, principal: Money::new(principal), provision: Money::new(1) };
        ProductPortfolio {
            product_id: ProductNumber(id),
            open: part,
            borrowers: 1,
            classes: [
                part,
                LoanGroupTotals::default(),
                LoanGroupTotals::default(),
                LoanGroupTotals::default(),
                LoanGroupTotals::default(),
            ],
            vintages: [((2018, 9), Vintage { loans: 1, drawn: Money::new(principal), ..Vintage::default() })]
                .into(),
            funders: vec![(7, Money::new(-principal))],
            ..ProductPortfolio::default()
        }
    }

    #[test]
    fn portfolio_round_trips_and_merges_across_shards() {
        let portfolio_of = |as_of, products| Portfolio { as_of: Some(BusinessDate::new(as_of)), products };
        let one = portfolio_of(9, vec![sample_product_portfolio(1, 100), sample_product_portfolio(2, 5)]);
        assert_eq!(decode_portfolio(&encode_portfolio(&one)), Some(one.clone()));
        let mut sum = one;
        merge_portfolio(
            &mut sum,
            portfolio_of(8, vec![sample_product_portfolio(3, 1), sample_product_portfolio(1, 40)]),
        );
        assert_eq!(sum.as_of, Some(BusinessDate::new(8)));
        assert_eq!(sum.products.len(), 3);
        let first = &sum.products[0];
        assert_eq!((first.open.loans, first.open.principal.get(), first.borrowers), (2, 140, 2));
        assert_eq!(first.classes[0].provision.get(), 2);
        assert_eq!(first.vintages[&(2018, 9)].drawn.get(), 140);
        assert_eq!(first.funders, [(7, Money::new(-140))]);
        assert!(
            decode_portfolio(&wire::Portfolio {
                products: vec![wire::ProductPortfolio::default()],
                as_of: None
            })
            .is_none()
        );
    }

    #[test]
    fn a_day_is_closed_when_the_last_shard_has_closed_it() {
        let at = |day: i32, timestamp: u64| DayEndStatus {
            business_date: Some(BusinessDate::new(day + 1)),
            last_closed: Some((BusinessDate::new(day), Timestamp::new(timestamp))),
            closed_period_end: Some(BusinessDate::new(day)),
        };
        for (one, other, both) in [(at(5, 9), at(5, 7), at(5, 9)), (at(6, 9), at(5, 7), at(5, 7))] {
            let mut sum = one;
            merge_day_end_status(&mut sum, &other);
            assert_eq!(sum, both);
        }
        let mut sum = at(5, 9);
        merge_day_end_status(&mut sum, &DayEndStatus::default());
        assert_eq!(sum, DayEndStatus::default());
    }
}
