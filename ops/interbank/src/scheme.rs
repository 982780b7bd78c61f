//! Scheme profiles: the currency, message versions, timeouts, settlement cycles and recall periods of a payment
//! scheme, read from a TOML file. The built-in profiles are the files in `profiles/`.
//!
//! A profile covers the rules that decide whether and when money moves. It is not a scheme's full usage
//! guideline, and no profile has been certified by a scheme.

mod calendar;
mod file;
mod profile;
mod timing;

pub use calendar::Calendar;
pub use file::ProfileError;
pub use profile::{AccountFormat, AgentFormat, Outcome, Profile, RejectionFormat, Screening, Statuses};
pub use timing::{Clock, Cycle, Cycles, Period, RecallRules};
