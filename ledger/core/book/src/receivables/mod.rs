//! Receivables: a buyer confirms what it owes and when, and the claim changes hands in parts until the day it is paid.
//!
//! A claim and all its parts live in the books of the debtor's account, so a part changes hands within one book. A sale pays the
//! seller and moves the part in one step. Where payer and payee are not both in these books, the part is set aside, the gateway
//! pays by an ordinary transfer, and [`ReceivableAct::Settle`](order::ReceivableAct::Settle) says what became of it. When the due
//! day is closed, the debtor's account pays everyone who holds a part then; what it cannot pay is tried again at each day-end, and
//! those who answer for a part pay its holder and have the part back.
//!
//! **Invariants.** The parts of a claim add up to what of it is not paid ([`Receivables::faults`](register::Receivables::faults)). A
//! part that is set aside cannot be passed on. Who held what, and when, is in history: each order as a record that moves no money,
//! each payment as a transfer with the claim's id in `user_data_128`.
//!
//! **Limits.** [`PARTS_MAX`] parts of one claim at a time, of [`AMOUNT_MAX`] minor units together; no part is passed on after the due day.

mod codec;
pub(crate) mod discounts;
pub mod order;
mod back_links;
pub mod register;
pub mod status;
pub(crate) mod tables;
mod sale_reversal;
pub mod view;

use crate::bank_ids::ONES;
use crate::quantity::{AccountId, Amount, LedgerCode};

/// The code of the transfer that pays a holder when a claim is due.
pub const DUE_CODE: u16 = 9_421;
/// The code of the transfer that pays for a part of a claim.
pub const SALE_CODE: u16 = 9_422;
/// The code of the transfer by which somebody who answers for a part pays its holder.
pub const RECOURSE_CODE: u16 = 9_423;

/// The code of the transfer that makes the discount on bought parts income, and penalty interest on them.
pub const DISCOUNT_CODE: u16 = 9_424;
/// The code of the accounts for that income; see [`discount_income`].
pub const DISCOUNT_INCOME_CODE: u16 = 9_056;

/// The bank's account for what it earns on receivables that it has bought, in a ledger. Every shard keeps its own part.
pub fn discount_income(ledger: LedgerCode) -> AccountId {
    AccountId::new(ONES << 64 | u128::from(ledger.get()) << 8 | INCOME_ROLE)
}

/// Whether an account is such a one.
pub fn is_discount_income(account: AccountId) -> bool {
    let id = account.get();
    id >> 64 == ONES && id & 0xff == INCOME_ROLE
}

/// No role of a deposit product's or a loan product's control account.
const INCOME_ROLE: u128 = 0xf6;

/// All that pay for parts.
pub const CODES: [u16; 3] = [DUE_CODE, SALE_CODE, RECOURSE_CODE];

/// The most parts of one claim at a time.
pub const PARTS_MAX: u32 = 10_000;
/// The largest claim.
pub const AMOUNT_MAX: Amount = Amount::new(1 << 62);
