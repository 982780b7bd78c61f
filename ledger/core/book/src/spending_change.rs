//! What a transfer changes of what an account has spent under its rule, and its customer under his limits.
//!
//! **Invariants.** What was not counted is not given back: a reservation from before the rule or the record, what the bank itself
//! posts, what is due of a claim. A payment that is taken back was never spent.

use crate::quantity::{AccountId, AccountSlot, LedgerCode, Timestamp};
use fen_terms::Day;

/// See the module.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SpendingChange {
    pub(crate) account: AccountId,
    pub(crate) slot: AccountSlot,
    pub(crate) ledger: LedgerCode,
    /// Whether the money goes to another customer.
    pub(crate) is_to_others: bool,
    pub(crate) today: Day,
    /// So much is paid or reserved, as one payment more.
    pub(crate) paid: Option<u128>,
    /// So much comes back.
    pub(crate) returned: u128,
    /// Whether nothing is left of the payment of which it comes back.
    pub(crate) is_fully_returned: bool,
    /// When that was counted; zero is never.
    pub(crate) counted_at: Timestamp,
    pub(crate) counted_on: Day,
}
