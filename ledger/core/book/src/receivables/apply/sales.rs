//! Payments for the sale of parts of claims.
//!
//! **Invariant.** Like every reversal, the payment of a sale that reverses another sale references the
//! payment that it reverses. It is therefore an operation of the bank: no limit, rule, hold or state blocks
//! it, and the buyer's original payment no longer counts as spending.

use crate::Book;
use crate::quantity::{Amount, Code, TransferId};
use crate::receivables::SALE_CODE;
use crate::receivables::tables::Assignment;
use crate::transfer::Transfer;

impl Book {
    /// Builds the payment for a sold part of a claim.
    pub(crate) fn build_sale_payment(&self, sale: &Assignment) -> Transfer {
        let claim = self.receivables.claim_at(sale.claim_index);
        let tracks_reversals = self.behaviour().tracks_reversed_sales();
        let reversed =
            if tracks_reversals { self.receivables.find_reversed_sale_payment(sale) } else { None };
        let (reference, rejected) =
            reversed.map_or((claim.id, 0), |(payment, rejected)| (payment.get(), rejected));
        Transfer {
            id: TransferId::new(sale.id),
            debit_account_id: sale.to,
            credit_account_id: sale.from,
            amount: Amount::new(sale.price),
            user_data_128: reference,
            user_data_64: rejected,
            ledger: claim.ledger,
            code: Code::new(SALE_CODE),
            ..Transfer::default()
        }
    }
}
