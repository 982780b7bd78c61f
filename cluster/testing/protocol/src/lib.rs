//! The specification of **claim, decide, resolve**, the protocol for transactions across shards, as a model
//! that stateright checks exhaustively. Decision 0036 lists how the built protocol differs.
//!
//! # The protocol
//!
//! One side of a transfer, the *decider*, commits it in a single log entry. Each other side, a *holder*, first
//! logs a *claim*, which guarantees that it can follow either decision.
//!
//! ```text
//! the id's home           each holder                               the decider
//! Register  ----------->  Claim: check, pin         ---- view --->  Decide: check, post,
//! (foreign ids only)      Resolve: post or release  <-- outcome --  store each claim's outcome
//!                         reply to the client
//! ```
//!
//! The payee's shard decides, unless the payer's state determines the amount. The payer's leader sends the
//! commands of a round in parallel, starts the next round when all have responded, and logs nothing itself.
//!
//! - **Recovery.** A holder never releases a claim alone. It sends `Abort`, and the decider returns the claim's
//!   outcome, first recording "aborted" if there is none. Outcomes belong to claims, not to ids, because a
//!   repeated `Claim` creates a second claim.
//! - **Floors.** A holder tells each decider its oldest open claim on that decider's slots. The decider forgets
//!   the outcomes below this floor, and never decides a claim below it.
//! - **Waiting.** Open claims give a balance two bounds. A command waits unless both give the same result.
//!   An attempt that may hold claims waits only for younger requests, and otherwise aborts (wait-die).
//! - **Ids.** The payer's shard records the result of an id, and every claim pins its id. An id whose home is not
//!   the payer's slot is first registered at its home, which reserves it for that payer permanently.
//! - **Dates.** `Decide` aborts a claim of another business day, and a shard changes its day only when it holds
//!   no claim. Until then it grants none, and aborts an attempt that may hold claims elsewhere.
//! - **Splits, lost shards and the upgrade** are described in `shard/lifecycle.rs`.
//!
//! # The model
//!
//! | File | Contents |
//! |---|---|
//! | `shard.rs` | The state machine of a shard |
//! | `coordinator.rs` | The rounds of one attempt, in the leader's memory |
//! | `cluster.rs` | Clients, the network, operators and their faults |
//! | `oracle.rs` | A single book, which knows nothing of the protocol |
//! | `properties.rs` | What must always hold ([`Guarantee`]), and what a scenario must reach ([`Goal`]) |
//! | `shortcut.rs` | Plausible simplifications, each of which breaks a guarantee |
//!
//! Raft is assumed to be correct, so a command is applied atomically. A transaction has two or three accounts, each in a
//! slot of its own. Decision 0036 in `ops/design-decisions` lists the counter-examples that shaped the rules, and
//! what the model does not cover.

mod cluster;
mod coordinator;
mod oracle;
mod properties;
mod scenario;
mod shard;
mod shortcut;

pub use cluster::Cluster;
pub use properties::{Action, Check, Goal, Guarantee};
pub use scenario::{Account, Id, Kind, Operation, Request, Scenario, ShardId};
pub use shortcut::Shortcut;
