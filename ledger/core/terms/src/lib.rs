//! Loan terms and the exact calculation of their schedules.
//!
//! [`Terms`] describe the contract, and [`schedule()`] returns the amounts due and their dates. All
//! intermediate values are integers or rationals: interest is principal times days times rate, rounded once
//! when it is billed.
//!
//! **Invariants.** The principal parts of a schedule add up to the loan; the last `outstanding` is zero; every
//! total is principal + interest + fees; the same terms give the same schedule on every machine.
//!
//! **Equivalent terminology.**
//!
//! | here                               | in Apache Fineract                                | industry term                   |
//! |------------------------------------|---------------------------------------------------|---------------------------------|
//! | `equal_instalment`, `declining`    | equal instalments, declining balance              | annuity, level payment          |
//! | `equal_principal`                  | equal principal payments                          | linear, straight principal      |
//! | `flat`                             | flat                                              | add-on interest                 |
//! | `per_period`                       | same as repayment period                          | a twelfth of the nominal rate   |
//! | `daily` with 30/360                | daily, 30 days a month, 360 a year                | 30/360                          |
//! | `daily` with act/365, act/360      | daily, actual days a month, 365 or 360 a year     | Actual/365 (Fixed), Actual/360  |
//! | `instalment_to`                    | instalment amount in multiples of                 | payment rounded to              |
//! | `grace.principal`                  | grace on principal payment                        | interest-only period            |
//! | `grace.interest`                   | grace on interest payment                         | interest deferred, not compound |
//! | `grace.interest_free`              | interest free period                              | introductory zero rate          |
//! | `down_payment`                     | down payment, as a percentage of what is disbursed| deposit, first instalment down  |
//! | `later_draws: remaining_term`      | tranches of a progressive schedule                | re-amortised at each advance    |
//! | `later_draws: whole_term`          | tranches of a cumulative schedule                 | instalment of the full facility |
//!
//! The amounts match that engine's published schedules (`tests/published.rs`) except for three of its
//! conventions: it may adjust the level instalment by a cent to bring the last instalment closer to the
//! others, it rounds each part of a period that is split by a draw, and its act/act assigns 31 December to
//! the new year. Here the level instalment is rounded once, a period's interest is rounded once, and the year
//! starts on 1 January.
//!
//! **Limits.** [`PERIODS_MAX`] instalments, dates from [`Day::MIN`] to [`Day::MAX`], and amounts up to
//! [`Money::PRINCIPAL_MAX`]. Terms that exceed these limits or are inconsistent are rejected with a
//! [`TermsStatus`].
//!
//! **Out of scope.** A clock (there is no "today"), floats, holidays (the book has the calendar and rolls the
//! dates), and anything that happens after the first day: the book handles arrears, prepayment and penalties.
//!
//! Tested by unit tests in each module, and against published schedules in `tests/`.

#![deny(clippy::float_arithmetic, clippy::as_conversions)]

#[macro_use]
mod named;

mod check;
pub mod cost;
pub mod currency;
pub mod day;
pub mod day_count;
mod draws;
pub mod factor;
mod instalment;
mod level;
pub mod money;
mod period_interest;
pub mod periods;
pub mod plain;
pub mod rate;
pub mod rounding;
pub mod schedule;
pub mod shown;
pub mod terms;
pub mod ticks;

pub use cost::AnnualCost;
pub use currency::Currency;
pub use day::{Day, DueDays, Period, PeriodUnit, Weekday};
pub use day_count::{DayCount, Share};
pub use factor::{Accruing, Factor, interest};
pub use level::level;
pub use money::Money;
pub use periods::{Span, spans};
pub use plain::Plain;
pub use rate::{Percent, Rate, RateBasis};
pub use rounding::{Rounding, RoundingMode};
pub use schedule::{Instalment, RowKind, Schedule, exact_schedule, schedule};
pub use terms::{
    Accrual, Amortisation, DRAWS_MAX, Draw, FEES_MAX, Fee, FlatBase, Grace, InterestMethod, LaterDraws,
    PERIODS_MAX, Terms, TermsStatus, Timing,
};
pub use ticks::{Clock, TickRate};
