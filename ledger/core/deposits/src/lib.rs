//! Exact calculation of a deposit's interest postings from its terms and movements.
//!
//! [`interest()`] is to deposits what `fen_terms::schedule` is to loans: a pure calculation. All intermediate
//! values are integers or fractions. Interest is rounded when it is posted, or per day or tier if the terms
//! require it.
//!
//! **Definition.** Interest is the sum over end-of-day balances of balance times that day's rate times the
//! day's fraction of the year. Money paid in earns from its value date, and money withdrawn stops earning
//! from its value date. The tests compare the interval-based calculation here with a model that iterates over
//! every day.
//!
//! **Invariants.** Movements and postings sum to the balance. The same deposit gives the same postings on
//! every machine. The total of all postings is the same whether a backdated entry is rebooked or posted as a
//! difference.
//!
//! **Limits.** Days, amounts and rates as in `fen_terms`; [`MOVEMENTS_MAX`] movements, [`CHANGES_MAX`] rate
//! changes, and [`COMPOUNDINGS_MAX`] compoundings between two postings. Input that cannot be calculated is
//! rejected with a [`DepositStatus`].
//!
//! **Deliberately not included.** A clock, floating point, fees, and the accounts that receive the postings.
//! Those belong to the book.
//!
//! `docs/deposit-terms.md` describes each option with examples. Published cases are in `tests/published.rs`.

#![deny(clippy::float_arithmetic, clippy::as_conversions)]

mod accrual;
mod accruing;
mod annual;
mod breakdown;
mod breakdown_line;
mod codec;
mod count;
mod exact;
mod fast_path;
mod flow;
mod grid;
mod interest;
mod interval;
pub mod legacy;
mod posting;
mod rate;
mod running;
mod settle;
mod status;
mod terms;

pub use accruing::{AccrualCalculator, Accrued, BalancesByTier};
pub use annual::AnnualYield;
pub use breakdown::{InterestBreakdown, breakdown, breakdown_with_reversals};
pub use breakdown_line::{BREAKDOWN_SCALE, BreakdownLine};
pub use codec::TIERS_MAX;
pub use count::DepositDayCount;
pub use interest::{
    Interest, interest, interest_on_principal, interest_with_reversals, postings_withdrawing_interest_first,
};
pub use posting::{InterestPosting, PostingKind};
pub use rate::{AnnualRate, RoundingUnit};
pub use running::{EarnedInPeriod, PostingPeriodBoundary, PreTaxInterestAndTax, RunningDeposit};
pub use status::{CHANGES_MAX, COMPOUNDINGS_MAX, CORRECTIONS_MAX, DepositStatus, MOVEMENTS_MAX};
pub use terms::{
    AfterMaturity, Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding, Deposit,
    DepositTerms, EarlyWay, EarlyWithdrawalTerms, HoldingPeriodRate, InterestPostingSchedule,
    InterestRounding, IntroductoryRates, MaturedOn, MinimumBalance, MinimumBy, Movement, Overdraft,
    PostingEvery, RateChange, ReversedPayment, RoundedEach, Term, Tier, TierRule, Withholding,
};
