//! A single shard: the lowest layer of a node. It has no knowledge of the cluster directory or other nodes.
//!
//! | module | responsibility |
//! |---|---|
//! | [`proposer`] | collects commands into entry batches and proposes them to the group |
//! | [`machine`] | applies log entries to the ledger, seals history, writes checkpoints |
//! | [`books`] | accounts, transfers, history and in-flight cross-shard transfers |
//! | [`kind`] | the numbers of the commands in the log |
//! | [`cross_shard_transfer`] | the steps of a cross-shard transfer |
//! | [`transaction`], [`coordinator`] | claim, decide, resolve: a linked chain on several shards |
//! | [`batch_order`] | the order of a batch whose events start on several shards |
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
//! | `snapshot`, [`shard_dir`](mod@shard_dir) | ledger copies for backups and new replicas; the ledger's on-disk location |

mod audit_cache;
pub mod batch_order;
pub mod books;
pub mod caller;
mod carried_reservation_cache;
mod checkpoint_tables;
pub mod command_subjects;
pub mod conversion_ids;
pub mod coordinator;
pub mod copy_start;
pub mod cross_shard_transfer;
pub mod customer_records;
pub mod error;
pub mod id_entries;
mod id_records;
pub mod id_registrations;
pub mod kind;
pub mod lending_quotas;
pub mod machine;
pub mod membership;
mod meta;
pub mod new_ids;
pub mod proposer;
pub mod proposer_hints;
pub mod reads;
pub mod request_table;
pub mod setting_order;
pub mod setting_requests;
pub mod shard_dir;
pub mod skipped;
pub mod slot_check;
pub mod slot_ownership;
pub mod snapshot;
pub mod tally;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod transaction;

pub use checkpoint_tables::{CHECKPOINT_TIME_PAGE, decode_latest_log_time, restore_ledger};
pub use machine::ShardMachine;
pub use machine::followed::set_replicated_primary_index;
pub use machine::shard_dir;
pub use meta::{read_snapshot_mark, replace_snapshot_mark};
