//! What a deposit earns: from its terms and its movements to the postings of its interest, exactly.
//!
//! [`interest()`] is to deposits what `fen_terms::schedule` is to loans: a pure calculation. In between everything is a
//! whole number or a fraction; interest is rounded where it is posted, or by the day or tier where the terms say so.
//!
//! **Definition.** Interest is a sum over the balances at the end of each day: balance, times the rate of that day, times
//! the day's share of the year. A deposit earns from its value date on, a withdrawal no more from its own on. The tests
//! hold the stretches that are reckoned here against a model that walks every day.
//!
//! **Invariants.** Movements and postings add up to the balance. The same deposit gives the same postings on every
//! machine. Whether a late booking is posted anew or as a difference, all postings add up to the same.
//!
//! **Limits.** Days, amounts and rates as in `fen_terms`; [`MOVEMENTS_MAX`] movements, [`CHANGES_MAX`] changes of the
//! rate, [`COMPOUNDINGS_MAX`] compoundings between two postings. What cannot be reckoned is refused with a [`DepositStatus`].
//!
//! **Deliberately absent.** A clock, a float, fees, and the accounts that postings go to: they are the book's.
//!
//! What each option does, with examples, is told in `docs/deposit-terms.md`; published cases are in `tests/published.rs`.

#![deny(clippy::float_arithmetic, clippy::as_conversions)]

mod accrual;
mod accruing;
mod annual;
mod count;
mod exact;
mod flow;
mod grid;
mod interest;
mod interval;
mod fast_path;
mod posting;
mod rate;
mod breakdown_line;
mod breakdown;
mod running;
mod settle;
mod status;
mod terms;

pub use accruing::{Accrued, Accruing, Shares};
pub use annual::AnnualYield;
pub use count::Counting;
pub use interest::{
    Interest, interest, interest_on_balance, interest_on_principal, interest_on_principal_before_fifth,
    interest_with_taken_back,
};
pub use posting::{Posting as InterestPosting, PostingKind};
pub use rate::{AnnualRate, RoundingUnit};
pub use breakdown_line::{MILLION, BreakdownLine};
pub use breakdown::{InterestBreakdown, breakdown, breakdown_with_reversals};
pub use running::{EarnedInPeriod, PeriodEnd, PeriodInterest, RunningDeposit};
pub use status::{CHANGES_MAX, COMPOUNDINGS_MAX, CORRECTIONS_MAX, DepositStatus, MOVEMENTS_MAX};
pub use terms::{
    AfterMaturity, Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding, Deposit,
    DepositTerms, Early, EarlyWay, HeldRate, InterestRounding, IntroductoryRates, MaturedOn, Minimum,
    MinimumBy, Movement, Overdraft, Posting, PostingEvery, RateChange, RoundedEach, TakenBack, Term, Tier,
    TierRule, Withholding,
};

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{breakdown as reckoning, PostingKind as What, BreakdownLine as ReckonedLine, InterestBreakdown as Reckoning, breakdown_with_reversals as reckoning_with_taken_back};
