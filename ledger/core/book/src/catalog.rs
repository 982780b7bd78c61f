//! Decides whether a version of a product can be registered.
//!
//! The rules need only a few facts about the products that are registered already. A book takes them from its state. A
//! cluster takes them from its directory, which must not store a product that its shards would reject.

pub use crate::deposit::catalog::DepositCatalog;
pub use crate::loan::catalog::LoanCatalog;
