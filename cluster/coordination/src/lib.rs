//! The tasks that carry work from one shard to another. Each runs on the leader of the shard where the work
//! starts, and continues from that shard's replicated state after a failover.
//!
//! | module | purpose |
//! |---|---|
//! | [`cross_shard_driver`] | drives cross-shard transfers to their next step |
//! | [`security_courier`] | delivers messages about guarantees, pledges and groups between shards |
//! | [`transactions`] | posts linked chains that span shards, and resolves abandoned claims |

pub mod cross_shard_driver;
pub mod security_courier;
pub mod transactions;
