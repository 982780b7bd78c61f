//! Settings with a request id, and the table of results by which a shard applies each of them at most once.
//!
//! A setting, such as a limit or a hold, has no id of its own. If its call has a [`RequestId`], the gateway attaches that id to
//! each shard's command. The shard stores the command's result, and returns it for every copy.
//!
//! ```text
//! body: the wrapped command's body, its kind u16, the id's nonce u64, its time of issue u64
//! ```
//! The id follows the records, so that they stay aligned. A slot check encloses the whole.
//!
//! Both sides of a split keep the whole table, so a retry that the split divides differently is rejected. `request_table.rs`
//! has the table's invariant and limits.

use super::kind;
use crate::request_table::{CommandResult, RequestStatus, RequestTable, command_digest};
use bytes::Bytes;
use fen_api::request_id::RequestId;
use fen_api::wire;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use prost::Message as _;
use serde::{Deserialize, Serialize};
use std::sync::OnceLock;

/// The checkpoint table of [`SettingResults`]. Present from behaviour version 6.
pub(crate) const SETTING_RESULTS_TABLE_ID: u16 = 291;

/// The capacity of the table. A command whose events all have the same status takes one run.
const TABLE_RUNS_MAX: usize = 1 << 15;
/// The size above which only a result's id is stored, so that a few large batches cannot evict the ids of calls in flight.
const RESULT_RUNS_MAX: usize = 512;

/// The decoded body of a setting with a request id.
pub(crate) struct IdentifiedSetting<'a> {
    id: RequestId,
    pub(crate) kind: u16,
    pub(crate) body: &'a [u8],
}

impl<'a> IdentifiedSetting<'a> {
    /// Returns `None` if the trailer is truncated or does not name a kind with settings, which also excludes nesting.
    pub(crate) fn decode(encoded: &'a [u8]) -> Option<Self> {
        let (rest, time) = encoded.split_last_chunk::<8>()?;
        let (rest, nonce) = rest.split_last_chunk::<8>()?;
        let (body, number) = rest.split_last_chunk::<2>()?;
        let id = RequestId { issued_at_ns: u64::from_le_bytes(*time), nonce: u64::from_le_bytes(*nonce) };
        let number = u16::from_le_bytes(*number);
        matches!(number, kind::SET_LIMITS | kind::AGREEMENTS).then_some(Self { id, kind: number, body })
    }

    fn digest(&self) -> u64 {
        command_digest(&[&self.kind.to_le_bytes()[..], self.body])
    }
}

/// Attaches a request id to a command with limits or agreements, if there is an id.
pub fn attach_request_id(command: PackedCommand, id: Option<RequestId>) -> PackedCommand {
    let Some(id) = id else { return command };
    let (number, nonce, time) =
        (command.kind.to_le_bytes(), id.nonce.to_le_bytes(), id.issued_at_ns.to_le_bytes());
    let body = [&command.body[..], &number[..], &nonce[..], &time[..]].concat();
    PackedCommand { kind: kind::IDENTIFIED_SETTING, body: Bytes::from(body) }
}

/// Returns the id for the part of a batch that starts at this position. One shard can receive several parts, even equal ones.
pub fn id_for_position(id: Option<RequestId>, position: usize) -> Option<RequestId> {
    id.map(|id| RequestId { nonce: id.nonce.wrapping_add(position as u64), ..id })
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

/// The result of [`compress_response`].
type StoredResponse = Option<Vec<OutcomeRun>>;

impl CommandResult for StoredResponse {
    fn weight(&self) -> usize {
        self.as_ref().map_or(1, |runs| runs.len().max(1))
    }
}

/// The results of a shard's recent settings. See the module documentation.
#[derive(Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct SettingResults {
    table: RequestTable<StoredResponse>,
    /// The table's JSON, until it changes. Every checkpoint and state digest needs it, and it can have several megabytes.
    #[serde(skip)]
    cached_json: OnceLock<Bytes>,
}

impl SettingResults {
    /// Returns the outcome of a setting that must not be applied, or `None` if it is new.
    pub(crate) fn outcome_of_copy(
        &self,
        setting: &IdentifiedSetting<'_>,
        now_ns: u64,
    ) -> Option<CommandOutcome> {
        match self.table.status(setting.id, setting.digest(), now_ns) {
            RequestStatus::New => None,
            RequestStatus::Applied(Some(runs)) => Some(Ok(expand_response(runs))),
            RequestStatus::Applied(None) | RequestStatus::Unusable => {
                Some(Err(ServeError::unusable_request_id(
                    "the request id has expired or was already used, so the outcome is unknown: read the current state, \
                 and use a new request id for any retry",
                )))
            }
        }
    }

    /// Stores the response to a new setting that has been applied.
    pub(crate) fn record(&mut self, setting: &IdentifiedSetting<'_>, response: &[u8], now_ns: u64) {
        self.table.insert(setting.id, setting.digest(), compress_response(response));
        self.table.evict(TABLE_RUNS_MAX, now_ns);
        self.cached_json = OnceLock::new();
    }

    /// Serialises the table, identically on all replicas. A table that was never used has no bytes.
    pub(crate) fn to_json_bytes(&self) -> Bytes {
        if self.table.is_unused() {
            return Bytes::new();
        }
        let encode = || Bytes::from(serde_json::to_vec(self).expect("the results always serialise"));
        self.cached_json.get_or_init(encode).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_NS: u64 = 1_800_000_000_000_000_000;
    const DAY_NS: u64 = 86_400_000_000_000;

    fn setting_at(issued_at_ns: u64) -> IdentifiedSetting<'static> {
        IdentifiedSetting { id: RequestId { issued_at_ns, nonce: 0 }, kind: kind::SET_LIMITS, body: &[] }
    }

    fn encode_outcomes(outcomes: impl IntoIterator<Item = (u64, u32)>) -> Vec<u8> {
        let to_result =
            |(timestamp, status): (u64, u32)| wire::Result { timestamp, status, name: status.to_string() };
        wire::Results { results: outcomes.into_iter().map(to_result).collect() }.encode_to_vec()
    }

    fn is_rejected(table: &SettingResults, issued_at_ns: u64, now_ns: u64) -> bool {
        let outcome = table.outcome_of_copy(&setting_at(issued_at_ns), now_ns);
        matches!(outcome, Some(Err(error)) if error.needs_new_request_id())
    }

    #[test]
    fn stored_response_survives_a_checkpoint() {
        let response = encode_outcomes([(5, 0), (7, 0), (9, 0), (10, 0), (0, 3), (0, 3), (8, 1), (2, 1)]);
        let mut table = SettingResults::default();
        assert!(table.to_json_bytes().is_empty());
        table.record(&setting_at(NOW_NS), &response, NOW_NS);
        assert_eq!(table.table.total_weight(), 4);
        let table: SettingResults = serde_json::from_slice(&table.to_json_bytes()).unwrap();
        assert_eq!(table.outcome_of_copy(&setting_at(NOW_NS), NOW_NS), Some(Ok(Bytes::from(response))));
        assert_eq!(table.outcome_of_copy(&setting_at(NOW_NS - 1), NOW_NS), None);
    }

    #[test]
    fn table_is_encoded_again_only_after_a_change() {
        let mut table = SettingResults::default();
        table.record(&setting_at(NOW_NS), &[], NOW_NS);
        let first = table.to_json_bytes();
        assert_eq!(table.to_json_bytes().as_ptr(), first.as_ptr());
        table.record(&setting_at(NOW_NS + 1), &[], NOW_NS);
        assert_ne!(table.to_json_bytes(), first);
    }

    #[test]
    fn copy_is_rejected_if_its_result_was_too_large_or_evicted() {
        let mut table = SettingResults::default();
        let large = encode_outcomes((0..1_000_u32).map(|index| (0, index % 2)));
        table.record(&setting_at(NOW_NS), &large, NOW_NS);
        assert!(is_rejected(&table, NOW_NS, NOW_NS));
        table.record(&setting_at(NOW_NS + 2), &[], NOW_NS);
        table.table.evict(1, NOW_NS);
        let rejections = [0, 1, 2].map(|offset| is_rejected(&table, NOW_NS + offset, NOW_NS));
        assert_eq!(rejections, [true, false, false]);
        table.record(&setting_at(NOW_NS + DAY_NS), &[], NOW_NS + DAY_NS);
        assert!(is_rejected(&table, NOW_NS + 2, NOW_NS + DAY_NS));
        assert_eq!(table.table.total_weight(), 1);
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
        table.table.evict(1, NOW_NS);
        assert_eq!(table.outcome_of_copy(&setting_at(NOW_NS), NOW_NS), Some(Ok(Bytes::new())));
    }
}
