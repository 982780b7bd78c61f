//! The sale of a loan, and its postings.

use crate::control::{Position, Role};
use crate::lifecycle::recognition::{fees_deferred, income_earned_until, recognised_interest};
use crate::lifecycle::{LoanLifecycle, LoanSaleState};
use crate::money::Money;
use fen_terms::Day;

/// A sale for a price.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SalePriceAndGain {
    /// The price that the buyer owes.
    pub price: Money,
    /// The gain on the sale: the price less the loan's carrying amount before provisions. A loss is negative.
    pub gain: Money,
    /// The total that the borrower had paid by the sale.
    repaid_before_sale: Money,
}

impl LoanLifecycle<'_> {
    /// Sells the loan, at its carrying amount unless a price is given.
    pub(crate) fn sell(&mut self, owner: u128, price: Option<Money>, on: Day) {
        let (earned, accrued) = (income_earned_until(self, on), self.unbilled_interest_before(on));
        self.sold = Some(LoanSaleState { owner, on, earned, accrued });
        self.sale_price = price.map(|price| {
            let outstanding = self.outstanding();
            let interest: Money = self.rows.iter().map(|row| recognised_interest(row, on).unpaid).sum();
            let fees = outstanding.fees - fees_deferred(self, on).0;
            let debt = outstanding.principal + interest + accrued + fees + outstanding.penalties;
            let carrying_amount = if self.charged_off.is_some() { Money::ZERO } else { debt };
            SalePriceAndGain { price, gain: price - carrying_amount, repaid_before_sale: self.net_payments() }
        });
    }

    fn net_payments(&self) -> Money {
        self.rows.iter().map(|row| row.paid.total() - row.credited).sum()
    }

    /// Returns the gain on the sale. A loss is negative.
    pub fn sale_gain(&self) -> Money {
        self.sale_price.map_or(Money::ZERO, |sale| sale.gain)
    }

    /// Adds the gain on the sale to the buyer's balance, so that the buyer owes the sale price.
    pub(crate) fn add_sale_gain_to_position(&self, position: &mut Position) {
        let Some(sale) = self.sale_price else { return };
        position[Role::Sold] += sale.gain;
        if self.charged_off.is_some() {
            // Receipts after the sale belong to the buyer, so they are not the bank's recoveries.
            let collected = self.net_payments() - sale.repaid_before_sale;
            position[Role::Recovery] += collected;
            position[Role::Sold] -= collected;
        }
    }
}
