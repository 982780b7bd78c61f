//! The departing nodes and under-replicated shards, which a node sends in the metadata of its status response.
//!
//! Each list is a JSON array under its own key.

use tonic::Response;

/// Lists node ids.
const DEPARTING_NODES_METADATA_KEY: &str = "fen-departing-nodes";
/// Lists `[shard, replicas, expected replicas]`, which for 256 shards stays well below the header limit of 16 KiB.
const UNDER_REPLICATED_METADATA_KEY: &str = "fen-under-replicated-shards";

/// The parts of the cluster directory's membership that a status reply omits.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct MembershipStatus {
    /// The nodes that are being removed or replaced.
    pub departing_nodes: Vec<u64>,
    /// The shards that are assigned to fewer nodes than they should be.
    pub under_replicated_shards: Vec<UnderReplicatedShard>,
}

/// A shard that is assigned to fewer nodes than it should be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct UnderReplicatedShard {
    /// The shard's number.
    pub shard: u32,
    /// The number of nodes to which the shard is assigned.
    pub replicas: usize,
    /// The number of replicas that the shard should have.
    pub expected_replicas: usize,
}

impl MembershipStatus {
    /// Wraps a reply in a gRPC response whose metadata has this status.
    pub fn response_with<T>(&self, reply: T) -> Response<T> {
        let shards: Vec<(u32, usize, usize)> = self
            .under_replicated_shards
            .iter()
            .map(|shard| (shard.shard, shard.replicas, shard.expected_replicas))
            .collect();
        let mut response = Response::new(reply);
        for (key, list) in [
            (DEPARTING_NODES_METADATA_KEY, serde_json::json!(self.departing_nodes)),
            (UNDER_REPLICATED_METADATA_KEY, serde_json::json!(shards)),
        ] {
            if let Ok(value) = list.to_string().parse() {
                response.metadata_mut().insert(key, value);
            }
        }
        response
    }

    /// Reads the status from the metadata of a response.
    pub(crate) fn from_response<T>(response: &Response<T>) -> Self {
        let list = |key: &'static str| {
            response.metadata().get(key).and_then(|value| value.to_str().ok()).unwrap_or("[]")
        };
        let shards: Vec<(u32, usize, usize)> =
            serde_json::from_str(list(UNDER_REPLICATED_METADATA_KEY)).unwrap_or_default();
        Self {
            departing_nodes: serde_json::from_str(list(DEPARTING_NODES_METADATA_KEY)).unwrap_or_default(),
            under_replicated_shards: shards
                .into_iter()
                .map(|(shard, replicas, expected_replicas)| UnderReplicatedShard {
                    shard,
                    replicas,
                    expected_replicas,
                })
                .collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn membership_status_round_trips() {
        let shard = UnderReplicatedShard { shard: 2, replicas: 1, expected_replicas: 3 };
        let status =
            MembershipStatus { departing_nodes: vec![4, u64::MAX], under_replicated_shards: vec![shard] };
        assert_eq!(MembershipStatus::from_response(&status.response_with(())), status);
        assert_eq!(MembershipStatus::from_response(&Response::new(())), MembershipStatus::default());
    }
}
