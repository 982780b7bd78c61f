//! The standing of the holder of a part of a claim, who may be a customer of another book than the debtor.

use crate::receivables::order::ReceivableAssignment;
use crate::status::CreateTransferStatus as Status;

/// What may keep the holder of a part from assigning it. Only the holder's own book knows this.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HolderStanding {
    /// Whether the holder's account is dormant.
    pub is_dormant: bool,
    /// Whether the customer's state allows payments.
    pub may_pay: bool,
    /// The sum of the holds on the account, or the maximum if one covers the whole account.
    pub held: u128,
}

impl HolderStanding {
    /// Returns the reason why the holder may not make an assignment.
    pub fn rejection(self, assignment: &ReceivableAssignment) -> Option<Status> {
        if self.is_dormant {
            return Some(Status::DebitAccountIsDormant);
        }
        if !self.may_pay {
            return Some(Status::CustomerMayNotPay);
        }
        // A hold on an amount applies only to money. A recourse liability, however, is collected when due,
        // regardless of the balance at that time.
        let is_held = self.held == u128::MAX || (self.held > 0 && assignment.with_recourse);
        is_held.then_some(Status::ExceedsHolds)
    }
}
