//! The codes of what loans write: control accounts and transfers.

/// The code of control accounts: this plus the role's number.
pub const CONTROL_CODE: u16 = 9_000;

/// The code of a loan event's transfers: this plus the act's number.
pub const EVENT_CODE: u16 = 9_100;

/// The code of day-end's transfers.
pub const DAY_END_CODE: u16 = 9_200;
