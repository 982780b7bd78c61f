//! Payments: transfers between accounts, reservations, reversals, and the steps of payments to other shards.
//!
//! ```text
//! batch                     plan                          post
//! timestamps and chains --> read-only; may reject a   --> write-only; cannot fail
//!                           transfer with a status
//! ```
//!
//! The other subjects move money through the same three steps, so one set of rules protects every balance.

mod accepted;
pub(crate) mod batch;
mod chain_ends;
pub mod clearing;
pub mod condition;
mod legacy;
mod look_ahead;
pub mod mark;
pub(crate) mod order;
pub mod pendings;
pub(crate) mod plan;
mod post;
mod recorded;
pub mod reversal;
pub mod side;

pub use chain_ends::ChainEnd;
