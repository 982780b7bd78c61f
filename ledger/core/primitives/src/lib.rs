//! What every part of the ledger's state machine shares. Programs use these types through `fen-book`.
//!
//! | module | contents |
//! |---|---|
//! | [`quantity`] | ids, amounts, timestamps and dates |
//! | [`bank_ids`] | the ids that are reserved for the bank's own transfers |
//! | [`status`] | the reasons for rejecting an account or a transfer |
//! | [`behaviour`] | the versions of the business rules |
//! | [`codec`] | the binary encoding of the log and of checkpoints |

#![deny(clippy::arithmetic_side_effects, clippy::as_conversions, clippy::float_arithmetic)]

pub mod bank_ids;
pub mod behaviour;
pub mod codec;
pub mod quantity;
pub mod status;
