//! Agreements attached to an account: deposit interest, spending restrictions and court-ordered holds. A
//! single command type carries all of them; `deposit` and `purpose` define their semantics.

mod apply;
pub mod command;
mod first_date;
pub mod lending;

pub use crate::status::agreement as status;
