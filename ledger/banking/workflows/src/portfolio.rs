//! The loan portfolio of several products, summed by currency.

use fen_book::loan::money::Money;
use fen_ledger::reports::{LoanGroupTotals, ProductPortfolio, Vintage};
use std::collections::BTreeMap;

/// The totals over a set of products in one currency.
#[derive(Default, Debug)]
pub struct LoanTotalsInCurrency {
    /// The currency.
    pub ledger: u32,
    /// The sum of each product's borrowers.
    pub borrower_count: u64,
    /// The loans that are open.
    pub open_loans: LoanGroupTotals,
    /// The loans that were written off or charged off.
    pub written_off: LoanGroupTotals,
    /// The amount recovered after write-offs.
    pub recovered: Money,
    /// The amount of all draws.
    pub disbursed_amount: Money,
    /// The principal of the non-performing loans.
    pub non_performing: Money,
    /// The open loans of each risk class.
    pub by_risk_class: [LoanGroupTotals; 5],
    /// The open loans of each ageing bucket.
    pub by_days_past_due: [LoanGroupTotals; 8],
    /// The loans by the year and month of their first draw.
    pub vintages: BTreeMap<(i32, u32), Vintage>,
}

/// Sums the products that have approved or drawn loans, in the order of their currency numbers.
pub fn totals_by_currency<'p>(
    products: impl IntoIterator<Item = &'p ProductPortfolio>,
) -> Vec<LoanTotalsInCurrency> {
    let mut by_currency: BTreeMap<u32, LoanTotalsInCurrency> = BTreeMap::new();
    for product in products.into_iter().filter(|product| product.approved + product.drawn_loans > 0) {
        by_currency.entry(product.ledger.get()).or_default().add_product(product);
    }
    by_currency.into_values().collect()
}

fn add_portfolio_slice(sum: &mut LoanGroupTotals, other: &LoanGroupTotals) {
    sum.loans += other.loans;
    sum.principal += other.principal;
    sum.provision += other.provision;
}

impl LoanTotalsInCurrency {
    fn add_product(&mut self, product: &ProductPortfolio) {
        self.ledger = product.ledger.get();
        self.borrower_count += product.borrowers;
        add_portfolio_slice(&mut self.open_loans, &product.open);
        add_portfolio_slice(&mut self.written_off, &product.given_up);
        self.recovered += product.recovered;
        self.disbursed_amount += product.drawn;
        self.non_performing += product.non_performing();
        self.by_risk_class
            .iter_mut()
            .zip(&product.classes)
            .for_each(|(sum, other)| add_portfolio_slice(sum, other));
        self.by_days_past_due
            .iter_mut()
            .zip(&product.ageing)
            .for_each(|(sum, other)| add_portfolio_slice(sum, other));
        for (month, vintage) in &product.vintages {
            let sum = self.vintages.entry(*month).or_default();
            sum.loans += vintage.loans;
            sum.drawn += vintage.drawn;
            sum.principal += vintage.principal;
            sum.principal_past_due_30 += vintage.principal_past_due_30;
            sum.principal_past_due_90 += vintage.principal_past_due_90;
            sum.written_off += vintage.written_off;
        }
    }
}
