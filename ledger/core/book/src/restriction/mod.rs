//! Restricted funds: who may be paid from an account, during which period and how much, and which amounts a
//! court has put on hold.
//!
//! A special fund that pays wages and listed suppliers, a benefit card with ten uses, a rent deposit and an
//! insurance fund all use one mechanism: a [rule](rule::SpendingRule) on the account. A customer's payment is
//! checked against the rule during planning, whether in a batch, a chain or a reservation, and is rejected
//! with the status of the condition that failed. For an account without a rule or hold, the only cost is
//! testing one flag that is already loaded.
//!
//! **Invariants.** Reserved funds count as spent until they are released or the payment is reversed. The
//! bank's own postings, such as interest, tax and loan collections, are neither checked nor counted.
//!
//! **Limits.** [`rule::PAYEES_MAX`] payees; [`register::HOLDS_MAX`] holds per account. For a cross-shard
//! payment, the owner of the log supplies the payee and its account code ([`RemotePayee`](crate::RemotePayee)).

mod apply;
pub mod register;
pub mod rule;

pub use crate::transfer::{
    BACKDATED_ENTRY_CODE, BACKDATED_ENTRY_USER_DATA_MARKER, RULE_REMAINDER_TRANSFER_CODE,
};
