//! What is agreed on an account beside its balance: that it earns as a deposit, what its money may be spent on, what a court
//! holds of it. One kind of command carries all of it; `deposit` and `purpose` say what each means.

mod codec;
pub mod command;
pub mod lending;
pub mod status;
