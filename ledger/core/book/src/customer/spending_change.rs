//! The effect of a transfer on the spending counted against an account's rule and its customer's limits.
//!
//! **Invariants.** An amount that was not counted is never credited back: a reservation that predates the
//! rule or the record, the bank's own postings, or an amount due on a claim. A reversed payment does not
//! count as spent.

use crate::quantity::{AccountId, AccountSlot, LedgerCode, Timestamp};
use fen_terms::Day;

/// A change in counted spending. See the module documentation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SpendingChange {
    pub(crate) account: AccountId,
    pub(crate) account_slot: AccountSlot,
    pub(crate) ledger: LedgerCode,
    /// Whether the money goes to another customer.
    pub(crate) is_to_other_customer: bool,
    pub(crate) today: Day,
    /// The amount paid or reserved, which counts as one more payment.
    pub(crate) paid: Option<u128>,
    /// The amount returned.
    pub(crate) returned: u128,
    /// Whether the return leaves nothing of the original payment.
    pub(crate) is_fully_returned: bool,
    /// The time at which the original payment was counted, or zero if it never was.
    pub(crate) counted_at: Timestamp,
    pub(crate) counted_on: Day,
}
