//! Compares each history query with a reference list of all posted transfers.

mod as_of;
mod feed;
mod lookup;
mod missing_segment;
mod retirement;
mod search;
mod statement;
mod turnover;
mod world;
