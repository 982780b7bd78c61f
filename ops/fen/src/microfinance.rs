//! `fen takings`, `fen guarantee` and `fen collateral`, and the helpers that they share.

pub(crate) mod collateral;
mod common;
pub(crate) mod guarantee;
pub(crate) mod takings;
