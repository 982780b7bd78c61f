//! Receivables: a buyer confirms an amount owed and its due date, and the claim can be assigned in parts
//! until it is paid.
//!
//! A claim and all its parts are stored in the book of the debtor's account, so an assignment happens within
//! one book. A sale pays the seller and moves the part atomically. If payer and payee are not both in this
//! book, the part is reserved, the gateway pays with an ordinary transfer, and
//! [`ReceivableAction::Settle`](order::ReceivableAction::Settle) reports the outcome. When the due date is
//! closed, the debtor's account pays every current holder. Any unpaid amount is retried at each day-end, and
//! parties liable under recourse pay the holder and get the part back.
//!
//! **Invariants.** The parts of a claim add up to its unpaid amount
//! ([`Receivables::violated_invariants`](register::Receivables::violated_invariants)). A reserved part cannot be
//! assigned. History records who held which part and when: each operation as a record that moves no money, and each
//! payment as a transfer with the claim's id in `user_data_128`.
//!
//! **Limits.** A claim has at most [`CLAIM_PARTS_MAX`] parts at a time, totalling at most [`AMOUNT_MAX`] minor
//! units. No part can be assigned after the due date.

mod apply;
mod back_links;
pub(crate) mod discounts;
pub mod holder;
pub mod order;
mod packing;
mod queries;
pub mod register;
mod retirement;
mod sale_reversal;
pub(crate) mod tables;
pub mod view;

use crate::bank_ids::LOW_64_BITS_MASK;
use crate::quantity::{AccountId, Amount, LedgerCode};
pub use crate::status::receivable as status;
pub use crate::transfer::{CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE};

/// The code of the transfer that pays for a part of a claim.
pub const SALE_CODE: u16 = 9_422;

/// The code of the transfer that recognises the discount and penalty interest on bought parts as income.
pub const DISCOUNT_CODE: u16 = 9_424;
/// The code of the accounts for that income; see [`discount_income_account`].
pub const DISCOUNT_INCOME_CODE: u16 = 9_056;

/// Returns the bank's income account for bought receivables in a ledger. Every shard stores its own part of
/// it.
pub fn discount_income_account(ledger: LedgerCode) -> AccountId {
    AccountId::new(LOW_64_BITS_MASK << 64 | u128::from(ledger.get()) << 8 | DISCOUNT_INCOME_ROLE)
}

/// Returns whether an account is a discount income account.
pub fn is_discount_income_account(account: AccountId) -> bool {
    let id = account.get();
    id >> 64 == LOW_64_BITS_MASK && id & 0xff == DISCOUNT_INCOME_ROLE
}

/// A role number that no control account of a deposit or loan product uses.
const DISCOUNT_INCOME_ROLE: u128 = 0xf6;

/// The codes of all transfers that pay for parts.
pub const CLAIM_PAYMENT_CODES: [u16; 3] = [CLAIM_DUE_PAYMENT_CODE, SALE_CODE, RECOURSE_CODE];

/// Maximum number of parts of one claim at a time.
pub const CLAIM_PARTS_MAX: u32 = 10_000;
/// The maximum amount of a claim.
pub const AMOUNT_MAX: Amount = Amount::new(1 << 62);
