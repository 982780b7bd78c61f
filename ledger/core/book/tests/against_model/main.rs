//! Compares the book with a naive model after each command: replies, balances and reservations must be
//! identical.
//!
//! `random` generates seeded commands that are biased to collide. `exhaustive` enumerates every short
//! sequence over a small alphabet. `sealed` runs the same random commands while journal chunks fill up, are
//! evicted and are prefetched.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod crash;
mod exhaustive;
mod pair;
mod products;
mod random;
mod sealed;

pub(crate) use random::Rng;
