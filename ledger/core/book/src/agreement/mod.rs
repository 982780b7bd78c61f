//! Agreements attached to an account: deposit interest, spending restrictions and court-ordered holds. A
//! single command type carries all of them; `deposit` and `purpose` define their semantics.

mod codec;
pub mod command;
pub mod lending;
pub mod status;
