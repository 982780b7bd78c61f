//! Deposits: accounts that earn interest under the terms of a product.
//!
//! A deposit account has a record in addition to its 128 bytes ([`register`]). The first posting on a
//! business day records the closing balance of the preceding days. The record thus has the closing balance of
//! every day in the open period, and day-end touches only the deposits whose interest is due for posting,
//! which it finds in a calendar. `fen-deposits` calculates the interest exactly and rounds it once. Data that
//! only a few deposits need is in `details`.
//!
//! **Invariants.** Interest, tax and penalties move money only through transfers, so debits equal credits and
//! the account shows every movement. Savings accounts are settled period by period. A term deposit is settled
//! over its entire lifetime, so early withdrawal corrects the earlier postings. A posting that an account
//! rejects, for example because it is closed, is retried at each day-end.
//!
//! **Limits.** An account has one deposit at a time. There are at most [`PRODUCTS_MAX`] product versions. Any
//! balance that an account can hold is supported. Accrued but unposted interest is reported by [`view`], and
//! is in the general ledger as of the last day-end (`accruals`).

mod accruals;
mod apply;
pub(crate) mod catalog;
mod details;
mod dormant;
pub(crate) mod overdrafts;
pub(crate) mod paid_interest;
mod payments;
mod postings;
pub mod product;
mod queries;
pub mod register;
pub mod sweep;
mod up_to_date_cache;
pub(crate) mod value_date;
pub(crate) mod value_days;
pub mod view;

pub use sweep::SWEEP_CODE;

/// The transfer code for interest.
pub const INTEREST_CODE: u16 = 9_401;
/// The transfer code for withholding tax.
pub const TAX_CODE: u16 = 9_402;
/// The transfer code for early withdrawal penalties.
pub const PENALTY_CODE: u16 = 9_403;
/// The transfer code for accrued interest that has not been posted to the deposit.
pub const ACCRUED_CODE: u16 = 9_404;
/// The transfer code for account charges.
pub const CHARGES_CODE: u16 = 9_405;

/// The maximum number of deposit product versions in one book.
pub const PRODUCTS_MAX: usize = 4_096;
