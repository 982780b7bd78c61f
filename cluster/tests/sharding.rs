//! Sharding changes no result: the same requests give the same statuses, balances, statements and trial
//! balance on one shard and on several. `docs/concepts/consistency.md` lists the exceptions.

mod approvals;
mod batch_order;
mod chains;
mod cluster_pair;
mod collections;
mod day_end_effects;
mod decisions;
mod feed;
mod first_date;
mod guarantee_calls;
mod lending;
mod loan_ids;
mod loan_payments;
mod random;
mod random_security;
mod random_splits;
mod receivables;
mod reservations;
mod retries;
mod reversals;
mod scripts;
mod split_history;
mod takings;
mod transfer_ids;
mod trial_balance;
