//! A single shard: the lowest layer of a node. It has no knowledge of the cluster directory or other nodes.
//!
//! | module | responsibility |
//! |---|---|
//! | [`proposer`] | collects commands into entry batches and proposes them to the group |
//! | [`machine`] | applies log entries to the ledger, seals history, writes checkpoints |
//! | [`books`] | accounts, transfers, history and in-flight cross-shard transfers |
//! | [`kind`] | the numbers of the commands in the log |
//! | [`cross_shard_transfer`] | the steps of a cross-shard transfer |
//! | `customer_records` | names, addresses and payment texts, as ciphertext |
//! | [`skipped`] | commands that fail an assertion, and how replicas agree to skip them |
//! | `new_ids` | ids of loans, receivables and decisions that the leader is about to accept |
//! | `id_records`, `id_entries` | forwarding records for those ids whose home is this shard, and their encoding |
//! | `lending_quotas` | this shard's share of the limits of loan products |
//! | `reads` | serves queries on the leader or on any replica |
//! | `setting_order` | keeps a delayed limit, hold or other setting from being logged after a later one |
//! | `setting_requests` | applies a setting that has a request id at most once |
//! | [`slot_check`] | commands that are applied only if the shard has not been split since their sender checked it |
//! | `slot_ownership` | which customers the shard serves after a split |
//! | `snapshot`, [`shard_dir`] | ledger copies for backups and new replicas; the ledger's on-disk location |

mod audit_cache;
pub mod books;
pub(crate) mod caller;
mod carried_reservation_cache;
mod checkpoint_tables;
pub(crate) mod conversion_ids;
pub(crate) mod copy_start;
pub mod cross_shard_transfer;
pub(crate) mod customer_records;
pub mod error;
pub(crate) mod id_entries;
mod id_records;
pub mod kind;
pub(crate) mod lending_quotas;
pub mod machine;
pub(crate) mod membership;
mod meta;
pub(crate) mod new_ids;
pub mod proposer;
pub mod proposer_hints;
pub(crate) mod reads;
pub(crate) mod setting_order;
pub(crate) mod setting_requests;
pub mod shard_dir;
pub mod skipped;
pub mod slot_check;
pub mod slot_ownership;
pub(crate) mod snapshot;
pub(crate) mod tally;

pub(crate) use checkpoint_tables::{CHECKPOINT_TIME_PAGE, decode_latest_log_time, restore_ledger};
pub use machine::ShardMachine;
pub(crate) use machine::followed::set_replicated_primary_index;
pub(crate) use machine::shard_dir;
pub(crate) use meta::{read_snapshot_mark, replace_snapshot_mark};
