//! Commands that are applied only if the shard has not been split since their sender checked it.
//!
//! A gateway skips cross-shard checks for customers that share a shard, and a leader skips the claim of an id whose home is
//! its own shard. Either sends the number of slots that it saw with the command. A split lowers that number in the parent's
//! log before any client can reach the new shard. A command whose number matches is therefore ordered before every client's
//! command on the new shard. Any other command has no effect, and its sender gets `Busy`.
//!
//! ```text
//! body: the wrapped command's body, its kind u16, the expected slot count u32
//! ```
//! The check follows the records, so that they stay aligned and compressible.
//!
//! **Invariant.** Only clients' commands are wrapped, and the steps of a transaction that opens a loan. Code that looks for
//! any other command need not call [`unwrap_command`].
//!
//! **Cost.** Wrapping copies the body once. A wrapped command shares log entries like any other, but a gateway does not merge it
//! with other requests, and the leader does not defer its commit notification. Plain transfers are wrapped only on a single
//! shard, for a user with a daily limit.

use crate::conversion_ids::DayEndWithLoanIds;
use crate::customer_records::{DescribedBody, SealedDescription};
use crate::kind::{self, body_layout};
use crate::setting_requests::IdentifiedSetting;
use bytes::Bytes;
use fen_api::records::RECORD_BYTES;
use fen_base::entry_batch::PackedCommand;

/// The size of the kind and the slot count.
pub(super) const TRAILER_BYTES: usize = 6;

/// The decoded body of a command with a slot check.
pub(crate) struct SlotCheckedBody<'a> {
    pub(crate) slot_count: u32,
    pub(crate) kind: u16,
    pub(crate) body: &'a [u8],
}

impl<'a> SlotCheckedBody<'a> {
    /// Returns `None` if the trailer is truncated or does not name a client's command, which also excludes nesting.
    pub(crate) fn decode(encoded: &'a [u8]) -> Option<Self> {
        let (rest, slot_count) = encoded.split_last_chunk::<4>()?;
        let (body, kind) = rest.split_last_chunk::<2>()?;
        let (slot_count, kind) = (u32::from_le_bytes(*slot_count), u16::from_le_bytes(*kind));
        let is_from_client =
            matches!(kind, kind::RESERVE_ON_SOURCE | kind::IDENTIFIED_SETTING | kind::DAY_END_WITH_LOAN_IDS)
                || matches!(kind, kind::START_TRANSACTIONS | kind::TRANSACTION_STEPS)
                || body_layout(kind).is_some();
        is_from_client.then_some(Self { slot_count, kind, body })
    }
}

/// Adds a slot check to a command, if there is a count. A command that already has a check keeps it, because the earlier
/// check is the stricter one.
pub fn wrap_command(command: PackedCommand, slot_count: Option<u32>) -> PackedCommand {
    let Some(slot_count) = slot_count.filter(|_| command.kind != kind::SLOT_CHECKED) else { return command };
    let (kind, slot_count) = (command.kind.to_le_bytes(), slot_count.to_le_bytes());
    let body = [&command.body[..], &kind[..], &slot_count[..]].concat();
    PackedCommand { kind: kind::SLOT_CHECKED, body: Bytes::from(body) }
}

/// Adds to a command those of a request's [descriptions](SealedDescription) whose transfers it creates.
pub(crate) fn attach_descriptions(command: PackedCommand, encoded: &[u8]) -> PackedCommand {
    if encoded.is_empty() {
        return command;
    }
    let (kind::CREATE_TRANSFERS | kind::RESERVE_ON_SOURCE, records) = unwrap_command(&command) else {
        return command;
    };
    let own = SealedDescription::select(encoded, records);
    if own.is_empty() {
        return command;
    }
    PackedCommand {
        kind: kind::DESCRIBED_TRANSFERS,
        body: DescribedBody::encode(command.kind, &command.body, &own),
    }
}

/// Returns a command's kind and body without its descriptions, its slot check, its request id and its loan ids. A malformed one is not removed.
pub fn unwrap_command(command: &PackedCommand) -> (u16, &[u8]) {
    let (mut kind, mut body) = (command.kind, &command.body[..]);
    if kind == kind::DESCRIBED_TRANSFERS
        && let Some(described) = DescribedBody::decode(body)
    {
        (kind, body) = (described.kind, described.body);
    }
    if kind == kind::SLOT_CHECKED
        && let Some(checked) = SlotCheckedBody::decode(body)
    {
        (kind, body) = (checked.kind, checked.body);
    }
    if kind == kind::IDENTIFIED_SETTING
        && let Some(setting) = IdentifiedSetting::decode(body)
    {
        return (setting.kind, setting.body);
    }
    if kind == kind::DAY_END_WITH_LOAN_IDS
        && let Some(chunk) = DayEndWithLoanIds::decode(body)
    {
        return (kind::LOANS, chunk.day_end);
    }
    (kind, body)
}

/// Returns the count of a command's slot check, if it has one.
pub fn checked_slot_count(command: &PackedCommand) -> Option<u32> {
    let body = (command.kind == kind::SLOT_CHECKED).then_some(&command.body)?;
    SlotCheckedBody::decode(body).map(|checked| checked.slot_count)
}

/// Like [`wrap_command`], for a batch of cross-shard transfers on its way to the source's leader.
pub fn wrap_batch(records: Bytes, slot_count: Option<u32>) -> Bytes {
    wrap_command(PackedCommand { kind: kind::RESERVE_ON_SOURCE, body: records }, slot_count).body
}

/// Returns the records and the slot count that [`wrap_batch`] received. A batch has no kind number, so its length shows
/// whether it has a check.
pub fn unwrap_batch(batch: &Bytes) -> (Bytes, Option<u32>) {
    if batch.len() % RECORD_BYTES == TRAILER_BYTES
        && let Some(checked) = SlotCheckedBody::decode(batch)
    {
        return (batch.slice(..checked.body.len()), Some(checked.slot_count));
    }
    (batch.clone(), None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_and_batches_round_trip() {
        for record_count in [0, 1, 3] {
            let records = Bytes::from(vec![1; record_count * RECORD_BYTES]);
            for slot_count in [None, Some(0), Some(4_096)] {
                let command = PackedCommand { kind: kind::CREATE_TRANSFERS, body: records.clone() };
                let wrapped = wrap_command(command, slot_count);
                assert_eq!(unwrap_command(&wrapped), (kind::CREATE_TRANSFERS, &records[..]));
                let batch = wrap_batch(records.clone(), slot_count);
                assert_eq!(unwrap_batch(&batch), (records.clone(), slot_count));
            }
        }
    }

    #[test]
    fn checks_are_never_nested() {
        let wrapped = wrap_command(PackedCommand { kind: kind::LOANS, body: Bytes::new() }, Some(4_096));
        assert_eq!(wrap_command(wrapped.clone(), Some(2_048)), wrapped);
        let nested = [&wrapped.body[..], &kind::SLOT_CHECKED.to_le_bytes()[..], &[0; 4][..]].concat();
        assert!(SlotCheckedBody::decode(&nested).is_none());
        assert!(SlotCheckedBody::decode(&wrapped.body[1..]).is_none());
    }
}
