//! A table of results by [`RequestId`], with which a state machine applies each command at most once. Shards use it for
//! settings, and the cluster directory for grants.
//!
//! **Invariant.** The id of an applied command is in the table, or at or below the floor. No other command with such an id
//! is applied.
//!
//! **Limits.** Results are evicted when their ids expire, or sooner beyond the table's capacity. A wrong clock must not block
//! a hold or a revocation, so ids that are in the future are accepted, but never raise the floor. Their copies can be applied after
//! an eviction. Customer records reject such ids, and have a table of their own (`shard/customer_records/requests.rs`).

use fen_api::request_id::RequestId;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;

/// A request id that is serialised in its text form.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct StoredRequestId(pub RequestId);

impl Serialize for StoredRequestId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0.to_string())
    }
}

impl<'de> Deserialize<'de> for StoredRequestId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        RequestId::parse(&text).map(Self).ok_or_else(|| D::Error::custom("malformed request id"))
    }
}

/// Returns the digest that distinguishes a copy of a command from another command with the same id.
pub fn command_digest(parts: &[&[u8]]) -> u64 {
    let digest = parts.iter().fold(Sha256::new(), |hasher, part| hasher.chain_update(*part)).finalize();
    digest.iter().take(8).fold(0, |number, byte| (number << 8) | u64::from(*byte))
}

/// The result of a command, as a [`RequestTable`] stores it.
pub trait CommandResult {
    /// Returns the share of the table's capacity that the result takes, at least 1.
    fn weight(&self) -> usize;
}

/// For commands that return nothing on success.
impl CommandResult for () {
    fn weight(&self) -> usize {
        1
    }
}

/// The state of a command with a request id.
pub enum RequestStatus<'a, R> {
    /// The command may be applied.
    New,
    /// The command was applied, with this result.
    Applied(&'a R),
    /// The id belongs to another command, or may have been evicted. The command must not be applied.
    Unusable,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct StoredResult<R> {
    /// See [`command_digest`].
    digest: u64,
    result: R,
}

/// See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RequestTable<R> {
    results: BTreeMap<StoredRequestId, StoredResult<R>>,
    /// The total weight of the results.
    weight: usize,
    /// The highest id that was evicted.
    floor: Option<StoredRequestId>,
}

impl<R: CommandResult> RequestTable<R> {
    /// Returns whether no result was ever recorded.
    pub fn is_unused(&self) -> bool {
        self.results.is_empty() && self.floor.is_none()
    }

    /// Returns whether the request is new, a copy, or cannot be applied.
    pub fn status(&self, id: RequestId, digest: u64, now_ns: u64) -> RequestStatus<'_, R> {
        match self.results.get(&StoredRequestId(id)) {
            Some(stored) if stored.digest == digest => RequestStatus::Applied(&stored.result),
            None if self.floor_at(now_ns).is_none_or(|floor| id > floor.0) => RequestStatus::New,
            Some(_) | None => RequestStatus::Unusable,
        }
    }

    /// Returns the floor, unless the time was set back to before it, because it would then reject every new id.
    fn floor_at(&self, now_ns: u64) -> Option<StoredRequestId> {
        self.floor.filter(|floor| !floor.0.is_in_future_at(now_ns))
    }

    /// Stores the result of a [new](RequestStatus::New) command. The caller then calls [`Self::evict`].
    pub fn insert(&mut self, id: RequestId, digest: u64, result: R) {
        self.weight += result.weight();
        self.results.insert(StoredRequestId(id), StoredResult { digest, result });
    }

    /// Evicts the expired results, and others until the total weight is within the capacity.
    pub fn evict(&mut self, capacity: usize, now_ns: u64) {
        while let Some((&oldest, &newest)) = self.results.keys().next().zip(self.results.keys().next_back()) {
            let has_expired = oldest.0.is_expired_at(now_ns);
            if !has_expired && self.weight <= capacity {
                return;
            }
            let evicted = if !has_expired && newest.0.is_in_future_at(now_ns) {
                newest
            } else {
                self.floor = self.floor_at(now_ns).max(Some(oldest));
                oldest
            };
            self.weight -= self.results.remove(&evicted).map_or(0, |stored| stored.result.weight());
        }
    }

    #[cfg(test)]
    pub(crate) fn total_weight(&self) -> usize {
        self.weight
    }
}
