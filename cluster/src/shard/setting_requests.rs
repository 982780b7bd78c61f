//! Settings with a request id, and the table of results by which a shard applies each of them at most once.
//!
//! A setting, such as a limit or a hold, has no id of its own. If its call has a [`RequestId`], the gateway attaches that id to
//! each shard's command. The shard stores the command's result, and returns it for every copy.
//!
//! ```text
//! body: the wrapped command's body, its kind u16, the id u128
//! ```
//! The id follows the records, so that they stay aligned. A slot check encloses the whole.
//!
//! **Invariants.** The id of an applied command is in the table, or at or below the floor. No other command with such an id
//! is applied. Both sides of a split keep the whole table, so a retry that the split divides differently is rejected.
//!
//! **Limits.** Results are evicted when their ids expire, or sooner beyond [`TABLE_RUNS_MAX`]. A wrong clock must not block holds,
//! so ids that are ahead of the shard's time are accepted, but never raise the floor. Their copies can be applied after an eviction.

use super::kind;
use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use bytes::Bytes;
use fen_api::request_id::RequestId;
use fen_api::wire;
use prost::Message as _;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;

/// The kind number of a setting with a request id.
pub(crate) const IDENTIFIED_SETTING_KIND: u16 = 326;
/// The checkpoint table of [`SettingResults`]. Present from behaviour version 6.
pub(crate) const SETTING_RESULTS_TABLE_ID: u16 = 291;
/// The first behaviour version in which all nodes can apply a setting with a request id.
pub(crate) const IDENTIFIED_SETTINGS_BEHAVIOUR_MIN: u16 = 6;

/// The complete response to a command that is not applied because its id may have been used, and that has no stored result.
const USED_ID_RESPONSE: &[u8] = &[0xf6];
/// The capacity of the table. A command whose events all have the same status takes one run.
const TABLE_RUNS_MAX: usize = 1 << 15;
/// The size above which only a result's id is stored, so that a few large batches cannot evict the ids of calls in flight.
const RESULT_RUNS_MAX: usize = 512;

/// The decoded body of a setting with a request id.
pub(crate) struct IdentifiedSetting<'a> {
    /// The time of issue in the upper half, and the nonce in the lower.
    id: u128,
    pub(crate) kind: u16,
    pub(crate) body: &'a [u8],
}

impl<'a> IdentifiedSetting<'a> {
    /// Returns `None` if the trailer is truncated or does not name a kind with settings, which also excludes nesting.
    pub(crate) fn decode(encoded: &'a [u8]) -> Option<Self> {
        let (rest, id) = encoded.split_last_chunk::<16>()?;
        let (body, number) = rest.split_last_chunk::<2>()?;
        let (id, number) = (u128::from_le_bytes(*id), u16::from_le_bytes(*number));
        matches!(number, kind::SET_LIMITS | kind::AGREEMENTS).then_some(Self { id, kind: number, body })
    }

    fn digest(&self) -> u64 {
        let digest = Sha256::new().chain_update(self.kind.to_le_bytes()).chain_update(self.body).finalize();
        digest.iter().take(8).fold(0, |number, byte| (number << 8) | u64::from(*byte))
    }
}

/// Attaches a request id to a command with limits or agreements, if there is an id.
pub(crate) fn attach_request_id(command: PackedCommand, id: Option<RequestId>) -> PackedCommand {
    let Some(id) = id else { return command };
    let id = (u128::from(id.issued_at_ns) << 64) | u128::from(id.nonce);
    let (number, id) = (command.kind.to_le_bytes(), id.to_le_bytes());
    let body = [&command.body[..], &number[..], &id[..]].concat();
    PackedCommand { kind: IDENTIFIED_SETTING_KIND, body: Bytes::from(body) }
}

/// Returns the id for the part of a batch that starts at this position. One shard can receive several parts, even equal ones.
pub(crate) fn id_for_position(id: Option<RequestId>, position: usize) -> Option<RequestId> {
    id.map(|id| RequestId { nonce: id.nonce.wrapping_add(position as u64), ..id })
}

/// Returns an error if a shard's response rejects the request id.
pub(crate) fn check_id_was_accepted(response: &[u8]) -> Result<(), ServeError> {
    if response == USED_ID_RESPONSE {
        return Err(ServeError::conflict(
            "the request id has expired or was already used, and its result is not available: read the current state, \
             and use a new request id for any retry",
        ));
    }
    Ok(())
}

/// Consecutive outcomes with the same status and evenly spaced timestamps.
#[derive(Serialize, Deserialize)]
struct OutcomeRun {
    count: u64,
    timestamp: u64,
    step: u64,
    status: u32,
    name: String,
}

impl OutcomeRun {
    fn timestamp_at(&self, index: u64) -> u64 {
        self.timestamp.wrapping_add(self.step.wrapping_mul(index))
    }

    /// Appends an outcome if it continues the run, and returns whether it does.
    fn try_append(&mut self, outcome: &wire::Result) -> bool {
        if outcome.status != self.status {
            return false;
        }
        if self.count == 1 {
            self.step = outcome.timestamp.wrapping_sub(self.timestamp);
        }
        let continues = outcome.timestamp == self.timestamp_at(self.count);
        self.count += u64::from(continues);
        continues
    }
}

/// Returns `None` if a response is malformed or too large to store.
fn compress_response(response: &[u8]) -> Option<Vec<OutcomeRun>> {
    let mut runs: Vec<OutcomeRun> = Vec::new();
    for outcome in wire::Results::decode(response).ok()?.results {
        if !runs.last_mut().is_some_and(|run| run.try_append(&outcome)) {
            let wire::Result { timestamp, status, name } = outcome;
            runs.push(OutcomeRun { count: 1, timestamp, step: 0, status, name });
        }
    }
    (runs.len() <= RESULT_RUNS_MAX).then_some(runs)
}

fn expand_response(runs: &[OutcomeRun]) -> Bytes {
    let mut results = Vec::new();
    for run in runs {
        results.extend((0..run.count).map(|index| wire::Result {
            timestamp: run.timestamp_at(index),
            status: run.status,
            name: run.name.clone(),
        }));
    }
    Bytes::from(wire::Results { results }.encode_to_vec())
}

#[derive(Serialize, Deserialize)]
struct StoredResult {
    /// Distinguishes a copy from another command with the same id.
    digest: u64,
    runs: Option<Vec<OutcomeRun>>,
}

impl StoredResult {
    /// Returns the share of the table's capacity that the result takes.
    fn run_count(&self) -> usize {
        self.runs.as_ref().map_or(1, |runs| runs.len().max(1))
    }
}

/// Returns an id with the time of issue of an encoded one.
fn without_nonce(id: u128) -> RequestId {
    RequestId { issued_at_ns: u64::try_from(id >> 64).expect("the upper half has 64 bits"), nonce: 0 }
}

/// The results of a shard's recent settings. See the module documentation.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct SettingResults {
    results: BTreeMap<u128, StoredResult>,
    run_count: usize,
    /// The highest id that was evicted.
    floor: Option<u128>,
}

impl SettingResults {
    /// Returns the response to a setting that must not be applied, or `None` if it is new.
    pub(crate) fn response_to_copy(&self, setting: &IdentifiedSetting<'_>, now_ns: u64) -> Option<Bytes> {
        let rejection = Bytes::from_static(USED_ID_RESPONSE);
        let Some(stored) = self.results.get(&setting.id) else {
            return self.floor_at(now_ns).is_some_and(|floor| setting.id <= floor).then_some(rejection);
        };
        let runs = stored.runs.as_deref().filter(|_| stored.digest == setting.digest());
        Some(runs.map_or(rejection, expand_response))
    }

    /// Returns the floor, unless the time was set back to before it, because it would then reject every new id.
    fn floor_at(&self, now_ns: u64) -> Option<u128> {
        self.floor.filter(|floor| !without_nonce(*floor).is_in_future_at(now_ns))
    }

    /// Stores the response to a new setting that has been applied.
    pub(crate) fn record(&mut self, setting: &IdentifiedSetting<'_>, response: &[u8], now_ns: u64) {
        let stored = StoredResult { digest: setting.digest(), runs: compress_response(response) };
        self.run_count += stored.run_count();
        self.results.insert(setting.id, stored);
        self.evict(TABLE_RUNS_MAX, now_ns);
    }

    fn evict(&mut self, runs_max: usize, now_ns: u64) {
        while let Some((&oldest, &newest)) = self.results.keys().next().zip(self.results.keys().next_back()) {
            let has_expired = without_nonce(oldest).is_expired_at(now_ns);
            if !has_expired && self.run_count <= runs_max {
                return;
            }
            let evicted = if !has_expired && without_nonce(newest).is_in_future_at(now_ns) {
                newest
            } else {
                self.floor = self.floor_at(now_ns).max(Some(oldest));
                oldest
            };
            self.run_count -= self.results.remove(&evicted).map_or(0, |stored| stored.run_count());
        }
    }

    /// Serialises the table, identically on all replicas. A table that was never used has no bytes.
    pub(crate) fn to_json_bytes(&self) -> Vec<u8> {
        if self.results.is_empty() && self.floor.is_none() {
            return Vec::new();
        }
        serde_json::to_vec(self).expect("the results always serialise")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_NS: u64 = 1_800_000_000_000_000_000;
    const DAY_NS: u64 = 86_400_000_000_000;

    fn setting_at(issued_at_ns: u64) -> IdentifiedSetting<'static> {
        IdentifiedSetting { id: u128::from(issued_at_ns) << 64, kind: kind::SET_LIMITS, body: &[] }
    }

    fn encode_outcomes(outcomes: impl IntoIterator<Item = (u64, u32)>) -> Vec<u8> {
        let to_result =
            |(timestamp, status): (u64, u32)| wire::Result { timestamp, status, name: status.to_string() };
        wire::Results { results: outcomes.into_iter().map(to_result).collect() }.encode_to_vec()
    }

    fn is_rejected(table: &SettingResults, issued_at_ns: u64, now_ns: u64) -> bool {
        let response = table.response_to_copy(&setting_at(issued_at_ns), now_ns);
        response.is_some_and(|response| check_id_was_accepted(&response).is_err())
    }

    #[test]
    fn stored_response_survives_a_checkpoint() {
        let response = encode_outcomes([(5, 0), (7, 0), (9, 0), (10, 0), (0, 3), (0, 3), (8, 1), (2, 1)]);
        let mut table = SettingResults::default();
        assert!(table.to_json_bytes().is_empty());
        table.record(&setting_at(NOW_NS), &response, NOW_NS);
        assert_eq!(table.run_count, 4);
        let table: SettingResults = serde_json::from_slice(&table.to_json_bytes()).unwrap();
        assert_eq!(table.response_to_copy(&setting_at(NOW_NS), NOW_NS), Some(Bytes::from(response)));
        assert_eq!(table.response_to_copy(&setting_at(NOW_NS - 1), NOW_NS), None);
    }

    #[test]
    fn copy_is_rejected_if_its_result_was_too_large_or_evicted() {
        let mut table = SettingResults::default();
        let large = encode_outcomes((0..1_000_u32).map(|index| (0, index % 2)));
        table.record(&setting_at(NOW_NS), &large, NOW_NS);
        assert!(is_rejected(&table, NOW_NS, NOW_NS));
        table.record(&setting_at(NOW_NS + 2), &[], NOW_NS);
        table.evict(1, NOW_NS);
        let rejections = [0, 1, 2].map(|offset| is_rejected(&table, NOW_NS + offset, NOW_NS));
        assert_eq!(rejections, [true, false, false]);
        table.record(&setting_at(NOW_NS + DAY_NS), &[], NOW_NS + DAY_NS);
        assert!(is_rejected(&table, NOW_NS + 2, NOW_NS + DAY_NS));
        assert_eq!(table.run_count, 1);
    }

    #[test]
    fn wrong_clock_does_not_lock_out_new_ids() {
        let mut table = SettingResults::default();
        for days in [1, 2] {
            let now_ns = NOW_NS + days * DAY_NS;
            table.record(&setting_at(now_ns), &[], now_ns);
        }
        assert!(!is_rejected(&table, NOW_NS, NOW_NS));
        table.record(&setting_at(NOW_NS), &[], NOW_NS);
        table.evict(1, NOW_NS);
        assert_eq!(table.response_to_copy(&setting_at(NOW_NS), NOW_NS), Some(Bytes::new()));
    }
}
