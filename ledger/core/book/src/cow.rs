//! Copy-on-write collections, which make a clone of the book cheap. Use them for state that grows with the ledger.
//!
//! ```text
//! the book    ──────────────────► elements      the only owner writes in place
//! its clone   ──► overlay ──────► (shared)      a write copies one element into the overlay
//! ```
//!
//! A clone lives only for a [preview](crate::preview), so the book itself has no overlay. It pays one branch for a read,
//! and one plain load for a write: `triomphe`'s `Arc` has no weak count, and so needs no atomic write to find that it is
//! unique.
//!
//! **Invariant.** Each collection behaves like the standard one, whatever happens to its clones. Methods that need all
//! elements in one place, such as `make_mut`, copy them if they are shared.

mod map;
mod set;
#[cfg(test)]
mod tests;
mod vec;

pub(crate) use map::CowMap;
pub(crate) use set::CowSet;
pub(crate) use vec::CowVec;
