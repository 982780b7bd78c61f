//! The `[cross_shard]` section of a node's configuration.

use serde::{Deserialize, Serialize};

/// Settings for transfers between shards. Use the same on all nodes, so that their rounds start together.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct CrossShardConfig {
    /// The pause that each small request after the first adds between two rounds of cross-shard requests. A
    /// longer pause saves CPU time and adds latency.
    pub pacing_ms: u64,
    /// The same for large batches that wait for those of other shards. With zero, they are paced like other transfers.
    pub batch_pacing_ms: u64,
    /// The same for transfers with bulk priority, and the most for other transfers while nodes are congested.
    pub bulk_pacing_ms: u64,
    /// The most shards whose credits one node combines in a round of batches or bulk transfers. With zero, every
    /// shard sends its credits directly.
    pub aggregator_shards_max: u64,
}

impl Default for CrossShardConfig {
    fn default() -> Self {
        Self {
            pacing_ms: 2,
            batch_pacing_ms: 32,
            bulk_pacing_ms: Self::PACING_MS_MAX,
            aggregator_shards_max: 12,
        }
    }
}

impl CrossShardConfig {
    /// The maximum of each pause. With it, rounds are up to a second apart.
    pub const PACING_MS_MAX: u64 = 64;
    /// The maximum of [`Self::aggregator_shards_max`]. An aggregator forwards all credits for that many shards.
    pub const AGGREGATOR_SHARDS_LIMIT: u64 = 32;
}
