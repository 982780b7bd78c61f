//! One shard: the lowest layer of a node. It knows neither the directory nor the other nodes.
//!
//! | module | holds |
//! |---|---|
//! | [`proposer`] | gathers commands into entry batches and proposes them to the group |
//! | [`machine`] | applies the log's entries to the books, seals history, writes checkpoints |
//! | [`books`] | accounts, transfers and history, and what is on its way to other shards |
//! | [`crossing`] | the steps of a transfer from one shard to another |
//! | [`passed_over`] | commands that fail an assertion, and how members agree to go on without one |
//! | `new_ids` | ids of loans, receivables and decisions that the leader is about to take |
//! | `reads` | answers questions, on the leader or on any member |
//! | `slot_ownership` | whose customers the shard serves, after a split |
//! | `snapshot`, [`vault`] | copies of the books for backups and new members; where the books lie on disk |

pub mod books;
pub(crate) mod caller;
pub mod cross_shard_transfer;
pub mod kind;
pub mod machine;
pub(crate) mod membership;
pub(crate) mod new_ids;
pub mod skipped;
pub mod proposer;
pub(crate) mod reads;
pub mod shard_dir;
pub mod slot_ownership;
pub(crate) mod snapshot;
pub(crate) mod tally;

pub use machine::ShardMachine;
pub(crate) use machine::followed::set_followed;
pub(crate) use machine::{TIME_PAGE, shard_dir, log_time_in, read_books, read_meta, set_meta};
