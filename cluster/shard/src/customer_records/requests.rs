//! The results of recent requests, by which a shard applies each change to a customer record at most once.
//!
//! A request has an id from a node, and one *item* for each record that it names. A split, or the size of a log entry, can
//! divide the items of a retry differently, so the table records each item. Both sides of a split keep the whole table.
//!
//! **Invariants.** The id of a request that has a result is in the table, or at or below the floor. Such an id is not
//! accepted again, unless the table is cleared. The table holds no customer numbers and no details.
//!
//! **Limits.** A result is evicted when its id expires, or sooner beyond [`REQUESTS_MAX`] requests. A leader commits
//! one request at a time, so filling the table takes longer than a call, and an import uses one entry per request. If the cluster's
//! time is set back to before the floor, the table is cleared, because it would otherwise reject every new id. An id that is in the future
//! is rejected, because its eviction would raise the floor.

use super::CustomerRecordId;
use bytes::{Buf as _, BufMut as _};
use fen_api::request_id::RequestId;
use serde::{Deserialize, Serialize};

/// The capacity of the table. A request for one record takes 20 bytes in a checkpoint, and the largest 146.
const REQUESTS_MAX: usize = 1 << 18;
/// Bounds the work of the first command after an idle period. Each command adds at most one result.
const EVICTIONS_PER_COMMAND_MAX: usize = 8;

/// The reason why the state of a record does not allow a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum RejectionReason {
    /// The record would have no name.
    MissingName = 1,
    /// There is no record to erase.
    MissingRecord = 2,
    /// The record's key was not restored.
    MissingKey = 3,
    /// The customer was erased after the request's id was issued, or the request's erasure guard rejects it.
    ErasedSince = 4,
}

/// The rejection of a request. It is final for all items that the shard has not applied.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Rejection {
    /// The item that caused it.
    pub item: u16,
    /// Why the request was rejected.
    pub reason: RejectionReason,
}

/// The part of a log command that records a request's result. A request that changes nothing is logged too, or a copy of
/// it could change something later.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestReceipt {
    /// The request's id.
    pub id: RequestId,
    /// The items that the command applies or rejects.
    pub items: Vec<u16>,
    /// The request's rejection, if it has one.
    pub rejection: Option<Rejection>,
    /// The records of those items that the command does not write, each with the version on which the result is based.
    pub unchanged_records: Vec<(CustomerRecordId, u64)>,
}

/// The state of one item of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ItemStatus {
    /// It has no result, and may be applied.
    New,
    /// The item was applied.
    Applied,
    /// The item was rejected.
    Rejected(Rejection),
    /// The id has expired, was evicted or is too far ahead of the shard's time. The item may have been applied.
    Expired,
}

#[derive(Clone, Default)]
struct RequestResult {
    /// A bitmap, without trailing zeros.
    applied_items: Vec<u8>,
    rejection: Option<Rejection>,
}

impl RequestResult {
    fn is_applied(&self, item: u16) -> bool {
        self.applied_items.get(usize::from(item / 8)).is_some_and(|byte| byte & (1_u8 << (item % 8)) != 0)
    }

    fn mark_applied(&mut self, item: u16) {
        let index = usize::from(item / 8);
        self.applied_items.resize(self.applied_items.len().max(index + 1), 0);
        self.applied_items[index] |= 1_u8 << (item % 8);
    }
}

/// See the module documentation. Cheap to clone.
#[derive(Clone, Default)]
pub struct RecentRequests {
    results: immutable_chunkmap::map::Map<RequestId, RequestResult, 16>,
    /// The highest id that was evicted.
    floor: RequestId,
}

impl RecentRequests {
    /// Returns whether no request was ever recorded.
    pub(super) fn is_unused(&self) -> bool {
        self.oldest_id().is_none() && self.floor == RequestId::default()
    }

    fn oldest_id(&self) -> Option<RequestId> {
        (&self.results).into_iter().next().map(|(id, _)| *id)
    }

    /// Returns what became of one item of a request.
    pub fn item_status(&self, id: RequestId, item: u16, now_ns: u64) -> ItemStatus {
        let result = self.results.get(&id);
        let is_evicted = id <= self.floor && !self.floor.is_in_future_at(now_ns);
        if result.is_some_and(|result| result.is_applied(item)) {
            ItemStatus::Applied
        } else if let Some(rejection) = result.and_then(|result| result.rejection) {
            ItemStatus::Rejected(rejection)
        } else if is_evicted || id.is_expired_at(now_ns) || id.is_in_future_at(now_ns) {
            ItemStatus::Expired
        } else {
            ItemStatus::New
        }
    }

    /// Returns whether all items of a receipt are new.
    pub(super) fn accepts(&self, receipt: &RequestReceipt, now_ns: u64) -> bool {
        receipt.items.iter().all(|item| self.item_status(receipt.id, *item, now_ns) == ItemStatus::New)
    }

    /// Records a receipt that the table [accepts](Self::accepts).
    pub(super) fn record(&mut self, receipt: &RequestReceipt, now_ns: u64) {
        if self.floor.is_in_future_at(now_ns) {
            *self = Self::default();
        }
        let mut result = self.results.get(&receipt.id).cloned().unwrap_or_default();
        result.rejection = receipt.rejection;
        if receipt.rejection.is_none() {
            for item in &receipt.items {
                result.mark_applied(*item);
            }
        }
        self.results.insert_cow(receipt.id, result);
        self.evict(REQUESTS_MAX, now_ns);
    }

    fn evict(&mut self, capacity: usize, now_ns: u64) {
        for _ in 0..EVICTIONS_PER_COMMAND_MAX {
            let is_full = self.results.len() > capacity;
            let Some(oldest) = self.oldest_id().filter(|id| is_full || id.is_expired_at(now_ns)) else {
                return;
            };
            self.results = self.results.remove(&oldest).0;
            self.floor = self.floor.max(oldest);
        }
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        encode_id(self.floor, out);
        out.put_u64_le(self.results.len() as u64);
        for (id, result) in &self.results {
            encode_id(*id, out);
            encode_rejection(result.rejection, out);
            out.put_u16_le(u16::try_from(result.applied_items.len()).expect("an item has 16 bits"));
            out.put_slice(&result.applied_items);
        }
    }

    pub(super) fn decode(bytes: &mut &[u8]) -> Option<Self> {
        let (floor, mut results) = (decode_id(bytes)?, Vec::new());
        for _ in 0..bytes.try_get_u64_le().ok()? {
            let (id, reason) = (decode_id(bytes)?, bytes.try_get_u8().ok()?);
            let rejection = if reason == 0 { None } else { Some(decode_rejection(reason, bytes)?) };
            let length = usize::from(bytes.try_get_u16_le().ok()?);
            let (applied_items, rest) = bytes.split_at_checked(length)?;
            *bytes = rest;
            results.push((id, RequestResult { applied_items: applied_items.to_vec(), rejection }));
        }
        Some(Self { results: results.into_iter().collect(), floor })
    }
}

impl RequestReceipt {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        encode_id(self.id, out);
        encode_rejection(self.rejection, out);
        out.put_u64_le(self.items.len() as u64);
        for item in &self.items {
            out.put_u16_le(*item);
        }
        out.put_u64_le(self.unchanged_records.len() as u64);
        for (id, version) in &self.unchanged_records {
            id.encode(out);
            out.put_u64_le(*version);
        }
    }

    pub(super) fn decode(bytes: &mut &[u8]) -> Option<Self> {
        let (id, reason) = (decode_id(bytes)?, bytes.try_get_u8().ok()?);
        let rejection = if reason == 0 { None } else { Some(decode_rejection(reason, bytes)?) };
        let (mut items, mut unchanged_records) = (Vec::new(), Vec::new());
        for _ in 0..bytes.try_get_u64_le().ok()? {
            items.push(bytes.try_get_u16_le().ok()?);
        }
        for _ in 0..bytes.try_get_u64_le().ok()? {
            unchanged_records.push((CustomerRecordId::decode(bytes)?, bytes.try_get_u64_le().ok()?));
        }
        // A receipt without items would pass every check of its id.
        (!items.is_empty()).then_some(Self { id, items, rejection, unchanged_records })
    }
}

fn encode_id(id: RequestId, out: &mut Vec<u8>) {
    out.put_u64_le(id.issued_at_ns);
    out.put_u64_le(id.nonce);
}

fn decode_id(bytes: &mut &[u8]) -> Option<RequestId> {
    Some(RequestId { issued_at_ns: bytes.try_get_u64_le().ok()?, nonce: bytes.try_get_u64_le().ok()? })
}

fn encode_rejection(rejection: Option<Rejection>, out: &mut Vec<u8>) {
    out.put_u8(rejection.map_or(0, |rejection| rejection.reason as u8));
    if let Some(rejection) = rejection {
        out.put_u16_le(rejection.item);
    }
}

/// Decodes a rejection whose first byte has been read.
fn decode_rejection(number: u8, bytes: &mut &[u8]) -> Option<Rejection> {
    use RejectionReason::{ErasedSince, MissingKey, MissingName, MissingRecord};
    let reasons = [MissingName, MissingRecord, MissingKey, ErasedSince];
    let reason = reasons.into_iter().find(|reason| *reason as u8 == number)?;
    Some(Rejection { item: bytes.try_get_u16_le().ok()?, reason })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_NS: u64 = 1_000_000_000;
    const NOW_NS: u64 = 1_800_000_000 * SECOND_NS;
    const YEAR_NS: u64 = 365 * 86_400 * SECOND_NS;

    fn id_at(issued_at_ns: u64) -> RequestId {
        RequestId { issued_at_ns, nonce: 1 }
    }

    /// Records a request with one item at the time of its id.
    fn record_at(table: &mut RecentRequests, now_ns: u64) {
        let receipt = RequestReceipt {
            id: id_at(now_ns),
            items: vec![0],
            rejection: None,
            unchanged_records: Vec::new(),
        };
        assert!(table.accepts(&receipt, now_ns));
        table.record(&receipt, now_ns);
    }

    #[test]
    fn full_table_rejects_evicted_ids_and_accepts_later_ones() {
        let mut table = RecentRequests::default();
        for offset in [0, 2, 4] {
            record_at(&mut table, NOW_NS + offset);
        }
        table.evict(1, NOW_NS);
        let mut bytes = Vec::new();
        table.encode(&mut bytes);
        let table = RecentRequests::decode(&mut &bytes[..]).unwrap();
        let statuses = [0, 2, 3, 4].map(|offset| table.item_status(id_at(NOW_NS + offset), 0, NOW_NS));
        assert_eq!(
            statuses,
            [ItemStatus::Expired, ItemStatus::Expired, ItemStatus::New, ItemStatus::Applied]
        );
    }

    #[test]
    fn id_is_accepted_only_near_the_time_of_the_shard() {
        let status = |issued_at_ns| RecentRequests::default().item_status(id_at(issued_at_ns), 0, NOW_NS);
        for issued_at_ns in [NOW_NS - 3_599 * SECOND_NS, NOW_NS + 9 * SECOND_NS] {
            assert_eq!(status(issued_at_ns), ItemStatus::New);
        }
        for issued_at_ns in [0, NOW_NS - 3_601 * SECOND_NS, NOW_NS + 11 * SECOND_NS, u64::MAX] {
            assert_eq!(status(issued_at_ns), ItemStatus::Expired);
        }
    }

    #[test]
    fn corrected_clock_neither_revives_an_id_nor_locks_out_new_ones() {
        let mut table = RecentRequests::default();
        record_at(&mut table, NOW_NS);
        record_at(&mut table, NOW_NS + YEAR_NS);
        assert_eq!(table.item_status(id_at(NOW_NS), 0, NOW_NS), ItemStatus::Expired);
        record_at(&mut table, NOW_NS + 1);
        // This evicts an id that is a year ahead.
        record_at(&mut table, NOW_NS + 2 * YEAR_NS);
        record_at(&mut table, NOW_NS + 2);
        assert_eq!(table.item_status(id_at(NOW_NS + 2), 0, NOW_NS), ItemStatus::Applied);
    }
}
