//! The commands and responses of the cross-shard steps, as encoded in the two shards' logs.
//!
//! ```text
//! out      128-byte records as the client sent them. A cross-shard one has the flag [`CROSS_SHARD_FLAG`], and its
//!          timestamp field holds the target shard's number and, if the payer's rule requires it, the code of
//!          the payee's account. One that the ledger initiated has [`LEDGER_INITIATED_FLAG`] in every step.
//!          The reversal of a posted reservation identifies that reservation: see [`with_reversed_reservation`]
//!          response: a 16-byte result for each, with a [`EventDisposition`] in byte 10
//! in       16 bytes: source and target shard u32, 8 bytes for [`with_short_response`]; then the transfers as the source reserved them,
//!          marked [`TransferFlags::TO_OTHER_SHARD`] if they have one record on each side. The pair identifies
//!          the clearing account and may differ from the sender and receiver: see `books/split_command.rs`
//!          response: a [`LegDecision`] for each, or the short form in `decisions.rs`
//! decide   a [`LegDecision`] for each; response: a result for each
//! accept   the `decide` step for [ranges](super::ranges) of payments that were accepted in full; response: one zero
//! end      16 bytes as for `in`; then a [`LegEnd`] for each; response: a result for each
//! ended    16-byte ids; no response
//! abandon  as `in`, without the short response; a transfer that has not arrived yet never will. Response: a [`LegDecision`] for each
//! ```

use crate::error::CommandRecordsError;
use crate::kind;
use bytes::{BufMut, Bytes, BytesMut};
use fen_api::records::{self, PackedResult, RESULT_BYTES};
use fen_book::clearing::{SHARD_NUMBER_MAX, is_clearing, source_of_clearing_account};
use fen_book::receivables::SALE_CODE;
use fen_book::reversal::reversed_payment_id;
use fen_book::{Amount, Code, CreateTransferStatus, Timestamp, Transfer, TransferFlags, TransferId};
use std::ops::Range;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Marks a cross-shard transfer on its way to the source's log. Clients may not set this flag, and no book
/// sees it.
pub const CROSS_SHARD_FLAG: TransferFlags = TransferFlags::from_bits(1 << 13);

/// Marks a payment for a receivable that a shard's ledger initiated. The cluster itself submits it. Clients
/// may not set this flag, and no book sees it.
pub const LEDGER_INITIATED_FLAG: TransferFlags = TransferFlags::from_bits(1 << 11);

/// Marks an event that follows one of its batch on another shard: see [`crate::batch_order`]. Clients may not set this flag,
/// and no book sees it.
pub const FOLLOWS_FLAG: TransferFlags = TransferFlags::from_bits(1 << 14);

/// The timestamp with which the source's leader marks a post whose payee's account is closed. No book sees it.
/// Since behaviour version 6.
pub const PAYEE_CLOSED_MARKER: Timestamp = Timestamp::new(u64::MAX);

/// Marks a payment as initiated by the ledger.
pub fn mark_ledger_initiated(payment: &Transfer) -> Transfer {
    Transfer { flags: payment.flags.with(LEDGER_INITIATED_FLAG), ..*payment }
}

/// Returns the transfer as a book sees it.
#[inline]
pub fn without_ledger_initiated_flag(transfer: &Transfer) -> Transfer {
    Transfer { flags: transfer.flags.without(LEDGER_INITIATED_FLAG), ..*transfer }
}

/// Returns whether the transfer pays an amount due on a receivable. Paying for a purchased part counts as the
/// buyer's own payment.
#[inline]
pub fn pays_due_receivable(transfer: &Transfer) -> bool {
    transfer.flags.contains(LEDGER_INITIATED_FLAG) && transfer.code.get() != SALE_CODE
}

/// The maximum number of transfers in one step command.
pub const TRANSFERS_PER_STEP_MAX: usize = 4_096;

/// The size of the header before the records of `in` and `end`.
pub const STEP_HEADER_BYTES: usize = 16;

/// Marks a transfer as cross-shard, for submission to the source's log.
#[inline]
pub fn mark_cross_shard(transfer: &Transfer, target: u32) -> Transfer {
    Transfer {
        flags: transfer.flags.with(CROSS_SHARD_FLAG),
        timestamp: Timestamp::new(u64::from(target)),
        ..*transfer
    }
}

/// The bit offset of the payee's account code in the timestamp field of a marked transfer, and the flag that
/// indicates its presence.
const PAYEE_CODE_SHIFT: u32 = 32;
const PAYEE_CODE_KNOWN_BIT: u64 = 1 << 48;

/// Adds the payee's account code to a transfer that is marked as cross-shard.
pub fn with_payee_code(marked: &Transfer, code: Code) -> Transfer {
    let code = PAYEE_CODE_KNOWN_BIT | u64::from(code.get()) << PAYEE_CODE_SHIFT;
    Transfer { timestamp: Timestamp::new(marked.timestamp.get() | code), ..*marked }
}

/// Returns the payee's account code, if the marked transfer carries it.
#[inline]
pub fn payee_code_of(marked: &Transfer) -> Option<Code> {
    let mark = marked.timestamp.get();
    let code = u16::try_from(mark >> PAYEE_CODE_SHIFT & u64::from(u16::MAX)).ok()?;
    (mark & PAYEE_CODE_KNOWN_BIT != 0).then_some(Code::new(code))
}

/// The bit offset of the reversed reservation's source shard in the timestamp field of a marked transfer.
const RESERVATION_SOURCE_SHIFT: u32 = 49;

#[inline]
fn reversed_reservation_source(marked: &Transfer) -> u64 {
    (marked.timestamp.get() >> RESERVATION_SOURCE_SHIFT) & u64::from(SHARD_NUMBER_MAX)
}

/// Returns whether the record that a reversal names is the reversible post of a cross-shard reservation, and the
/// reversal credits its payer. Such a reversal needs [`with_reversed_reservation`].
pub fn reverses_cross_shard_post(reversal: &Transfer, record: &Transfer) -> bool {
    record.flags.contains(TransferFlags::POST_PENDING_TRANSFER)
        && !record.ended_pending_id().is_zero()
        && is_clearing(record.credit_account_id)
        && reversed_payment_id(record).is_none()
        && record.debit_account_id == reversal.credit_account_id
}

/// Adds the cross-shard reservation that `post` ended to a reversal of that post, which is marked as cross-shard and
/// has no pending id. An id is unique only within a shard, so the mark includes the reservation's source shard. Since
/// behaviour version 6.
pub fn with_reversed_reservation(marked: &Transfer, post: &Transfer) -> Transfer {
    let source = source_of_clearing_account(post.credit_account_id).map_or(0, u64::from);
    assert_ne!(source, 0, "the post must credit a clearing account");
    let timestamp = Timestamp::new(marked.timestamp.get() | (source << RESERVATION_SOURCE_SHIFT));
    Transfer { pending_id: post.pending_id, timestamp, ..*marked }
}

/// Returns the id of the reservation that [`with_reversed_reservation`] added, if any.
#[inline]
pub(crate) fn reversed_reservation_of(marked: &Transfer) -> Option<TransferId> {
    let is_marked = marked.flags.contains(CROSS_SHARD_FLAG) && reversed_reservation_source(marked) != 0;
    is_marked.then_some(marked.pending_id)
}

/// Returns whether a leg came from the source shard of the reservation that [`with_reversed_reservation`] added.
pub(crate) fn is_from_reservation_source(marked: &Transfer, leg: &Transfer) -> bool {
    source_of_clearing_account(leg.debit_account_id).map_or(0, u64::from)
        == reversed_reservation_source(marked)
}

/// Returns the original transfer and its target shard, if it is marked as cross-shard.
#[inline]
pub fn unmark_cross_shard(transfer: &Transfer) -> Option<(Transfer, u32)> {
    let target = u32::try_from(transfer.timestamp.get() & u64::from(u32::MAX)).ok()?;
    let pending_id =
        if reversed_reservation_of(transfer).is_some() { TransferId::ZERO } else { transfer.pending_id };
    let original = Transfer {
        pending_id,
        flags: transfer.flags.without(CROSS_SHARD_FLAG),
        timestamp: Timestamp::ZERO,
        ..*transfer
    };
    transfer.flags.contains(CROSS_SHARD_FLAG).then_some((original, target))
}

/// Returns whether followers need not apply a log entry at once, given the kinds and bodies of its commands. That is so for
/// `out` and `in`, whose clients are still waiting.
/// Only a command's first record is checked, because the others may be compressed.
pub(crate) fn can_defer_commit_notice<'a>(commands: impl Iterator<Item = (u16, &'a [u8])>) -> bool {
    let mut commands = commands.filter(|(number, _)| *number != kind::SET_CALLER).peekable();
    let starts_cross_shard = |body: &[u8]| {
        Transfer::read_from_prefix(body).is_ok_and(|(first, _)| first.flags.contains(CROSS_SHARD_FLAG))
    };
    commands.peek().is_some()
        && commands.all(|(number, body)| match number {
            kind::APPLY_LEG_ON_TARGET => true,
            kind::RESERVE_ON_SOURCE => starts_cross_shard(body),
            _other => false,
        })
}

/// The disposition that accompanies the status of each event in the response to an `out` command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum EventDisposition {
    /// The result is final.
    Final = 0,
    /// Just reserved. The final result follows once the transfer is decided.
    InFlight = 1,
    /// Reserved by an earlier call, and not decided yet.
    AlreadyInFlight = 2,
    /// Already known and decided earlier. The target's leg has the outcome.
    AlreadyDecided = 3,
    /// Not executed: it ends a transfer that is still in flight.
    RetryAfterDecision = 4,
    /// Not executed: the transfer that it ends is in the same batch and is no longer in flight.
    RetryNow = 5,
    /// Not executed: a payer's spending rule needs a payee's account code, which the transfer does not carry. That
    /// transfer has the status `payee_not_allowed`. Since behaviour version 6, all other events of its batch have this
    /// disposition too, with the status `linked_event_failed`.
    NeedsPayeeAccountCode = 6,
    /// Not executed: the status is that of a rejection which has not consumed the id. See [`crate::batch_order`].
    Tentative = 7,
}

/// Appends an event's result.
#[inline]
pub fn put_result(into: &mut BytesMut, result: PackedResult, disposition: EventDisposition) {
    let mut bytes = result.to_bytes();
    bytes[10] = disposition as u8;
    into.extend_from_slice(&bytes);
}

/// Decodes results with their dispositions. Returns `None` if they are malformed.
pub fn decode_step_results(bytes: &[u8]) -> Option<Vec<(PackedResult, EventDisposition)>> {
    let plain = records::unpack_results(bytes)?;
    let dispositions = bytes.as_chunks::<RESULT_BYTES>().0.iter().map(|result| match result[10] {
        0 => Some(EventDisposition::Final),
        1 => Some(EventDisposition::InFlight),
        2 => Some(EventDisposition::AlreadyInFlight),
        3 => Some(EventDisposition::AlreadyDecided),
        4 => Some(EventDisposition::RetryAfterDecision),
        5 => Some(EventDisposition::RetryNow),
        6 => Some(EventDisposition::NeedsPayeeAccountCode),
        7 => Some(EventDisposition::Tentative),
        _unknown => None,
    });
    plain.into_iter().zip(dispositions).map(|(result, disposition)| Some((result, disposition?))).collect()
}

/// The target's decision on a leg.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct LegDecision {
    /// The transfer.
    pub transfer_id: TransferId,
    /// The amount that the leg moved.
    pub amount: Amount,
    status: u16,
    padding: [u8; 14],
}

const _: () = assert!(size_of::<LegDecision>() == 48);

impl LegDecision {
    /// Creates the decision for a leg.
    #[inline]
    pub fn new(transfer_id: TransferId, status: CreateTransferStatus, amount: Amount) -> Self {
        Self { transfer_id, amount, status: status.number(), padding: [0; 14] }
    }

    /// Returns the status, or `None` if this release does not know it.
    #[inline]
    pub fn status(&self) -> Option<CreateTransferStatus> {
        CreateTransferStatus::from_number(self.status)
    }
}

/// The post or void of a pending leg.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct LegEnd {
    /// The transfer.
    pub transfer_id: TransferId,
    /// The amount to post.
    pub amount_to_post: Amount,
    is_post_not_void: u8,
    padding: [u8; 15],
}

const _: () = assert!(size_of::<LegEnd>() == 48);

impl LegEnd {
    /// Posts this amount of a leg.
    pub fn post(transfer_id: TransferId, amount_to_post: Amount) -> Self {
        Self { transfer_id, amount_to_post, is_post_not_void: 1, padding: [0; 15] }
    }

    /// Voids a leg.
    pub fn void(transfer_id: TransferId) -> Self {
        Self { transfer_id, amount_to_post: Amount::ZERO, is_post_not_void: 0, padding: [0; 15] }
    }

    /// Returns whether this is a post rather than a void.
    pub fn is_post(&self) -> bool {
        self.is_post_not_void == 1
    }
}

/// Encodes the body of a step command: the source and target shards, then the records.
pub fn encode_step<T: IntoBytes + Immutable>(shards: (u32, u32), steps: &[T]) -> Bytes {
    encode_step_from_iter(shards, steps.iter())
}

/// Like [`encode_step`], for records that are not adjacent in memory.
pub fn encode_step_from_iter<'a, T: IntoBytes + Immutable + 'a>(
    (source, target): (u32, u32),
    steps: impl ExactSizeIterator<Item = &'a T>,
) -> Bytes {
    let mut bytes = BytesMut::with_capacity(STEP_HEADER_BYTES + steps.len() * size_of::<T>());
    bytes.put_u32_le(source);
    bytes.put_u32_le(target);
    bytes.put_bytes(0, STEP_HEADER_BYTES - 8);
    steps.for_each(|step| bytes.extend_from_slice(step.as_bytes()));
    bytes.freeze()
}

/// The part of an `in` step's header that allows the short response, unless it is zero. No replicated state depends on it.
const SHORT_RESPONSE_FIELD: Range<usize> = 8..STEP_HEADER_BYTES;

/// Returns whether an `in` step may get the short response (`decisions.rs`).
pub fn allows_short_response(body: &[u8]) -> bool {
    body.get(SHORT_RESPONSE_FIELD).is_some_and(|field| field.iter().any(|byte| *byte != 0))
}

/// Sets whether the output of [`encode_step`] may get the short response.
pub fn with_short_response(body: Bytes, is_allowed: bool) -> Bytes {
    let mut body = BytesMut::from(body);
    body[SHORT_RESPONSE_FIELD].copy_from_slice(&[0, 0, u8::from(is_allowed), 0, 0, 0, 0, 0]);
    body.freeze()
}

/// Returns the source and target shards of a step.
pub fn decode_source_and_target(body: &[u8]) -> (u32, u32) {
    let number = |offset: usize| body.get(offset..).and_then(<[u8]>::first_chunk::<4>);
    let number = |offset| number(offset).map_or(0, |bytes| u32::from_le_bytes(*bytes));
    (number(0), number(4))
}

/// Decodes the output of [`encode_step`]. The bytes must be aligned.
pub fn decode_step<T: FromBytes + Immutable + KnownLayout>(
    body: &[u8],
) -> Result<((u32, u32), &[T]), CommandRecordsError> {
    let (header, rest) =
        body.split_at_checked(STEP_HEADER_BYTES).ok_or(CommandRecordsError::MissingHeader)?;
    Ok((decode_source_and_target(header), borrow_aligned_records(rest)?))
}

/// Borrows records from aligned bytes.
pub fn borrow_aligned_records<T: FromBytes + Immutable + KnownLayout>(
    body: &[u8],
) -> Result<&[T], CommandRecordsError> {
    <[T]>::ref_from_bytes(body).map_err(|_| CommandRecordsError::PartialRecord { bytes: body.len() })
}

/// Copies records from bytes with any alignment.
pub fn copy_unaligned_records<T: FromBytes>(body: &[u8]) -> Option<Vec<T>> {
    iter_unaligned_records(body).map(Iterator::collect)
}

/// Iterates over records in bytes with any alignment.
pub fn iter_unaligned_records<T: FromBytes>(body: &[u8]) -> Option<impl ExactSizeIterator<Item = T>> {
    let is_exact = body.len().is_multiple_of(size_of::<T>());
    let record = |record| T::read_from_bytes(record).expect("a chunk has a record's size");
    is_exact.then(|| body.chunks_exact(size_of::<T>()).map(record))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_undecided_steps_defer_their_commit_notice() {
        let (local, marked) = (Transfer::default(), mark_cross_shard(&Transfer::default(), 2));
        let no_body: &[u8] = &[];
        let (out, caller, incoming) = (
            (kind::RESERVE_ON_SOURCE, marked.as_bytes()),
            (kind::SET_CALLER, no_body),
            (kind::APPLY_LEG_ON_TARGET, no_body),
        );
        let check = |commands: &[(u16, &[u8])]| can_defer_commit_notice(commands.iter().copied());
        assert!(check(&[caller, out, caller, incoming]));
        assert!(!check(&[]));
        assert!(!check(&[(kind::RESERVE_ON_SOURCE, local.as_bytes())]));
        assert!(!check(&[incoming, (kind::DECIDE_ON_SOURCE, no_body)]));
        assert!(!check(&[(kind::ACCEPT_RANGES_ON_SOURCE, no_body)]));
    }
}
