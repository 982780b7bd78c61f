//! Scheme profiles: the currency, message versions, timeouts, settlement cycles, recall periods, reasons and
//! follow-ups of a payment scheme, read from a TOML file. The built-in profiles are the files in `profiles/`.
//!
//! A profile covers the rules that decide whether and when money moves. It is not a scheme's full usage
//! guideline, and no profile has been certified by a scheme.

mod calendar;
mod error;
mod file;
mod profile;
mod timing;

pub use calendar::SchemeCalendar;
pub use error::ScheduleError;
pub use file::ProfileError;
pub(crate) use profile::is_allowed_reason;
pub use profile::{
    AccountFormat, AddressRule, AgentFormat, FollowUps, RejectionFormat, ReturnSettlement, SchemeProfile,
    SchemeReasons, SchemeStatusCodes, Screening, SettlementOutcome, UniqueKey,
};
pub use timing::{CycleSchedule, RecallPeriod, RecallRules, SchemeTimeouts, SettlementCycle};
