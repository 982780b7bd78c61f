//! Codes of the control accounts and transfers that loans create.

/// Base code for control accounts. The role's number is added to it.
pub const CONTROL_CODE: u16 = 9_000;

/// Base code for a loan event's transfers. The operation's number is added to it.
pub const EVENT_CODE: u16 = 9_100;

/// The code of day-end transfers.
pub const DAY_END_CODE: u16 = 9_200;
