//! Who may do what, who asked for it, and who let them. Knows no network and no books: the cluster's gateway asks it.
//!
//! [`principal`] says who somebody is, by a certificate or by a [`token`] of the bank's own issuer. [`operation`] has the one
//! table of everything that can be asked for, with the permission that it needs; [`role`] the permissions of each role.
//! [`access`] is what the cluster's directory keeps: grants and [proposals](proposal); [`shard_grants`] what each shard's log has
//! of them. [`check`] judges one request by either, and [`audit`] keeps what became of it.
//!
//! **Invariants.** What is not granted is refused, once grants are in force. A proposal is released by another person than
//! the one who made it, under whatever names they come. [`access::Access`] changes by its changes alone, without a clock of
//! its own, so that every member of the directory has the same.

pub mod access;
pub mod allowed_sums;
pub mod audit;
pub mod check;
pub mod day_sums;
mod grant;
pub mod issue;
pub mod operation;
pub mod principal;
pub mod proposal;
pub mod request;
pub mod role;
pub mod shard_grants;
pub mod token;
mod verifier;

pub use access::{Access, AccessChange, Grant, Mode, Scope};
pub use check::{EffectivePermissions, Rejection};
pub use operation::{Operation, ApprovalPolicy};
pub use principal::Principal;
pub use proposal::Proposal;
pub use role::{Permission, Role};
pub use shard_grants::ShardGrants;
