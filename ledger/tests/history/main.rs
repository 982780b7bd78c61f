//! Compares each history query with a reference list of all posted transfers.
#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod as_of;
mod feed;
mod lookup;
mod missing_segment;
mod retirement;
mod search;
mod statement;
mod turnover;
mod world;
