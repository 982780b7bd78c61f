//! Sales that take others back: the same part for the same price, the other way round, under the id that follows from the first one's.

use super::order::Passing;
use super::register::Receivables;
use super::tables::{FAILED, Hand, Handover, UNDER_WAY};
use crate::quantity::{Amount, TransferId};
use crate::reversal::tries_before;

impl Receivables {
    /// The payment of the sale that another one takes back, and how many tries to do so were refused before.
    pub(crate) fn sale_taken_back(&self, back: &Handover) -> Option<(TransferId, u64)> {
        let is_opposite = |sale: &&Handover| {
            let is_done = !sale.has(FAILED) && !sale.has(UNDER_WAY);
            let is_same = (sale.amount, sale.price) == (back.amount, back.price);
            sale.hand() == Some(Hand::Sold)
                && is_done
                && is_same
                && (sale.from, sale.to) == (back.to, back.from)
        };
        self.handovers_of(back.claim).filter(is_opposite).find_map(|sale| {
            let payment = TransferId::new(sale.id);
            Some((payment, tries_before(TransferId::new(back.id), payment)?))
        })
    }
}

impl Handover {
    /// A part of a claim that is to be sold.
    pub(crate) fn of_sale(claim: u32, asked: &Passing, price: Amount) -> Self {
        let (amount, price) = (asked.amount.get(), price.get());
        Self { id: asked.id, from: asked.from, to: asked.to, amount, price, claim, ..Self::default() }
    }
}
