//! Access control: authorisation, caller attribution and approvals. The crate has no dependency on the
//! network or the ledger; the cluster's gateway calls it.
//!
//! [`principal`] identifies a caller by a certificate or by a [`token`] from the bank's own issuer.
//! [`operation`] has the single table of all operations and the permission that each needs, and [`role`] has
//! the permissions of each role. [`access`] is the state that the cluster directory stores: grants and
//! [proposals](proposal). [`shard_grants`] is the copy in each shard's log. [`check`] authorises a request
//! against either, and [`audit`] records the outcome.
//!
//! **Invariants.** Once grants are enforced, anything not granted is denied. A proposal must be approved by a
//! different person from the one who made it, regardless of aliases. [`access::AccessControl`] is a deterministic
//! state machine with no clock of its own, so every replica of the cluster directory has the same state.

pub mod access;
pub mod allowed_sums;
pub mod audit;
mod change_error;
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

pub use access::{AccessChange, AccessControl, Grant, Scope};
pub use change_error::{AccessChangeError, ProposalAuthorizationError};
pub use check::{AccessDenial, EffectivePermissions};
pub use operation::{ApprovalPolicy, Operation};
pub use principal::{Principal, PrincipalError};
pub use proposal::{Proposal, ProposalError};
pub use role::{Permission, Role};
pub use shard_grants::ShardGrants;
