//! Money with a purpose: who may be paid from an account, from when until when, how much; and what a court holds of it.
//!
//! A special fund that pays wages and listed suppliers, a benefit card with ten uses, a rent deposit, an insurance pot are one
//! mechanism: a [rule](rule::SpendingRule) on the account. A customer's payment is planned against it, in batches, chains and
//! reservations alike, and refused with the status of the part that failed. An account without a rule or a hold costs a
//! payment one bit that it has read anyway.
//!
//! **Invariants.** What was reserved counts as spent, and counts no more when it is released or its payment is taken back. What the
//! bank itself posts, such as interest, tax and what is due of a loan, is not judged, and does not count.
//!
//! **Limits.** [`rule::PAYEES_MAX`] payees; [`register::HOLDS_MAX`] holds on an account. Whom a
//! payment to another shard pays, and the code of that account, the keeper of the log says ([`PayeeElsewhere`]).

pub mod register;
pub mod rule;

use crate::quantity::{AccountId, Code, Timestamp, TransferId};
pub use crate::transfer::{LATE_ENTRY_CODE, LATE_ENTRY_REFERENCE};

/// The code of the transfer of what is left when a rule ends.
pub const REST_CODE: u16 = 9_411;

/// Whom a transfer pays whose payee is on another shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RemotePayee {
    /// The payee's account.
    pub account: AccountId,
    /// Its code, where a rule asks for it.
    pub code: Option<Code>,
}

/// What the keeper of a shard's log knows of a transfer that is a step of a payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PaymentStep {
    /// It ends a reservation, or stands for one, that was counted as spent at this moment; zero is never. What was allowed then is not
    /// judged again.
    CarriesOver(Timestamp),
    /// It is a part of what takes this payment back.
    TakesBack(TransferId),
    /// It fails each time, and is not to be tried again: the next command, which is a pulse, marks its id as used.
    GivenUp,
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{RemotePayee as PayeeElsewhere};
