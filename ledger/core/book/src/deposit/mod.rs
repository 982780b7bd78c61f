//! Deposits: accounts that earn interest, under terms that a product states.
//!
//! An account that is a deposit has a record beside its 128 bytes ([`register`]). The first posting on a business day notes what
//! stood at the end of the days before; so the record knows the closing balance of every day of the open period, and a day-end
//! touches only deposits whose interest is to be posted, found by the calendar. What they bear is reckoned by `fen-deposits`,
//! exactly and rounded once. What few of them have beside that is in `details`.
//!
//! **Invariants.** What interest, tax and penalties move, they move by transfers: debits equal credits, and an account tells all
//! of it. Savings are settled period by period; a term deposit by its whole life, so that breaking it early corrects what was
//! posted. A posting that an account refuses, such as a closed one, is tried again at each day-end.
//!
//! **Limits.** One deposit for an account at a time; [`PRODUCTS_MAX`] versions of products; any balance that an account can hold. Interest
//! that is earned and not posted is told by [`view`], and stands in the general ledger as of the last day-end (`accruals`).

mod accruals;
mod details;
mod dormant;
mod up_to_date_cache;
pub(crate) mod paid_interest;
mod payments;
pub mod product;
pub mod register;
pub mod sweep;
pub(crate) mod value_days;
pub mod view;

pub use sweep::SWEEP_CODE;

/// The code of a transfer of interest.
pub const INTEREST_CODE: u16 = 9_401;
/// The code of tax that is kept back.
pub const TAX_CODE: u16 = 9_402;
/// The code of what is taken for breaking a term.
pub const PENALTY_CODE: u16 = 9_403;
/// The code of interest that was earned and is not posted.
pub const ACCRUED_CODE: u16 = 9_404;
/// The code of what an account costs.
pub const CHARGES_CODE: u16 = 9_405;

/// The most versions of deposit products in one book.
pub const PRODUCTS_MAX: usize = 4_096;
