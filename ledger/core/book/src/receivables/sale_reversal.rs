//! Reversals of sales. A reversal sells the same part for the same price in the opposite direction, under an
//! id derived from that of the original sale.

use super::order::ReceivableAssignment;
use super::register::Receivables;
use super::tables::{Assignment, AssignmentKind, FLAG_PAYMENT_IN_FLIGHT, FLAG_PAYMENT_REJECTED};
use crate::payment::reversal::rejected_attempts_before;
use crate::quantity::{Amount, TransferId};

impl Receivables {
    /// Returns the payment of the sale that another sale reverses, and the number of earlier reversal
    /// attempts that were rejected.
    pub(crate) fn find_reversed_sale_payment(&self, reversal: &Assignment) -> Option<(TransferId, u64)> {
        let is_opposite = |sale: &Assignment| {
            let is_done =
                !sale.has_state_flag(FLAG_PAYMENT_REJECTED) && !sale.has_state_flag(FLAG_PAYMENT_IN_FLIGHT);
            let is_same = (sale.amount, sale.price) == (reversal.amount, reversal.price);
            sale.kind() == Some(AssignmentKind::Sold)
                && is_done
                && is_same
                && (sale.from, sale.to) == (reversal.to, reversal.from)
        };
        self.assignments_of(reversal.claim_index).filter(is_opposite).find_map(|sale| {
            let payment = TransferId::new(sale.id);
            Some((payment, rejected_attempts_before(TransferId::new(reversal.id), payment)?))
        })
    }
}

impl Assignment {
    /// Creates the assignment for a sale of part of a claim.
    pub(crate) fn for_sale(claim_index: u32, request: &ReceivableAssignment, price: Amount) -> Self {
        let (amount, price) = (request.amount.get(), price.get());
        Self {
            id: request.id,
            from: request.from,
            to: request.to,
            amount,
            price,
            claim_index,
            ..Self::default()
        }
    }
}
