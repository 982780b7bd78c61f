//! The steps' commands and answers, as the logs of two shards carry them.
//!
//! ```text
//! out      records of 128 bytes, as the client sent them; one that crosses bears the flag [`ACROSS`] and, in the place
//!          of its stamp, the number of its target shard and, where the payer's rule asks for it, the code of the payee's
//!          account; one that books have ordered bears [`ORDERED`] on all its way
//!          answer: for each, its result of 16 bytes with a [`Word`] in byte 10
//! in       16 bytes: source and target shard u32, zeros; then the transfers as the source reserved them, marked with
//!          [`TransferFlags::TO_ELSEWHERE`] where they have one record on each side. The pair names
//!          the clearing account, and may be others than those who ask and answer: see `books/split_order.rs`
//!          answer: a [`Verdict`] for each
//! decide   a [`Verdict`] for each; answer: a result for each
//! end      16 bytes as before; then a [`LegEnd`] for each; answer: a result for each
//! ended    ids of 16 bytes; no answer
//! give up  as `in`; what did not come in then never will. Answer: a [`Verdict`] for each
//! ```

use bytes::{BufMut, Bytes, BytesMut};
use fen_api::records::{self, PackedResult, RESULT_BYTES};
use fen_book::receivables::SALE_CODE;
use fen_book::{Amount, Code, CreateTransferStatus, Timestamp, Transfer, TransferFlags, TransferId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The numbers of the commands.
pub mod kind {
    /// On the source: reserve.
    pub const OUT: u16 = 256;
    /// On the target: the leg.
    pub const IN: u16 = 257;
    /// On the source: post or void.
    pub const DECIDE: u16 = 258;
    /// On the target: the end of a leg that reserves.
    pub const END: u16 = 259;
    /// On the source: that is done.
    pub const ENDED: u16 = 260;
    /// On the target: the leg fails an assertion each time, so it is refused for good; from behaviour 5 on.
    pub const ABANDON: u16 = 261;

    /// No step: from here on the shard behaves as the version in the two bytes of the body.
    pub const BEHAVE: u16 = 320;
    /// No step: the commands behind it in the same entry are asked for by the principal whom the body names, or by the cluster
    /// itself where it is empty, as it is at the end of each entry. See `books/grants.rs`.
    pub const CALLER: u16 = 321;
    /// No step: from here on other grants hold, as the body's JSON says; from behaviour 3 on.
    pub const GRANTS: u16 = 322;
    /// No step: what somebody is allowed to move on one day over all shards, in JSON; from behaviour 5 on. On the first shard alone.
    pub const DAY_SUM: u16 = 323;

    /// Whether a number is one of these.
    pub fn is_step(number: u16) -> bool {
        (OUT..=ABANDON).contains(&number)
    }

    /// Whether it follows from a step in another shard's log. The others follow from a client's asking.
    pub fn is_from_another_shard(number: u16) -> bool {
        is_step(number) && number != OUT
    }
}

/// Marks a transfer that crosses, on its way to the source's log. No client may set it, and no book sees it.
pub const CROSS_SHARD: TransferFlags = TransferFlags::from_bits(1 << 13);

/// Marks a payment that the books of a shard have ordered, for a receivable. It is asked for by the cluster itself: no client may set
/// the mark, and no book sees it.
pub const LEDGER_INITIATED: TransferFlags = TransferFlags::from_bits(1 << 11);

/// A payment that books have ordered.
pub fn mark_ledger_initiated(payment: &Transfer) -> Transfer {
    Transfer { flags: payment.flags.with(LEDGER_INITIATED), ..*payment }
}

/// A transfer as a book sees it.
pub fn plain(transfer: &Transfer) -> Transfer {
    Transfer { flags: transfer.flags.without(LEDGER_INITIATED), ..*transfer }
}

/// Whether it pays what is due of a claim. What somebody pays for a part that he buys is a payment of his own.
pub fn is_due(transfer: &Transfer) -> bool {
    transfer.flags.contains(LEDGER_INITIATED) && transfer.code.get() != SALE_CODE
}

/// Crossings in one step's command.
pub const STEP_MAX: usize = 4_096;

/// The bytes before the records of `in` and `end`.
pub const HEADER_BYTES: usize = 16;

/// What a transfer becomes on its way to the source's log.
pub fn mark_cross_shard(transfer: &Transfer, target: u32) -> Transfer {
    Transfer { flags: transfer.flags.with(CROSS_SHARD), timestamp: Timestamp::new(u64::from(target)), ..*transfer }
}

/// Where the code of the payee's account lies in the mark, and what says that it is there.
const CODE_SHIFT: u32 = 32;
const CODE_KNOWN: u64 = 1 << 48;

/// The same mark with the code of the payee's account.
pub fn with_payee_code(marked: &Transfer, code: Code) -> Transfer {
    let code = CODE_KNOWN | u64::from(code.get()) << CODE_SHIFT;
    Transfer { timestamp: Timestamp::new(marked.timestamp.get() | code), ..*marked }
}

/// The code of the payee's account, where the mark has it.
pub fn payee_code_of(marked: &Transfer) -> Option<Code> {
    let mark = marked.timestamp.get();
    let code = u16::try_from(mark >> CODE_SHIFT & u64::from(u16::MAX)).ok()?;
    (mark & CODE_KNOWN != 0).then_some(Code::new(code))
}

/// The transfer as it was asked for, and its target shard, where it is marked to cross.
pub fn unmark_cross_shard(transfer: &Transfer) -> Option<(Transfer, u32)> {
    let target = u32::try_from(transfer.timestamp.get() & u64::from(u32::MAX)).ok()?;
    let original = Transfer { flags: transfer.flags.without(CROSS_SHARD), timestamp: Timestamp::ZERO, ..*transfer };
    transfer.flags.contains(CROSS_SHARD).then_some((original, target))
}

/// What the result of an event in `out` says beside its status.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Disposition {
    /// The result is the answer.
    Final = 0,
    /// Reserved just now; the answer comes when it is decided.
    InFlight = 1,
    /// Reserved by an earlier call, and not decided yet.
    AlreadyInFlight = 2,
    /// Known and decided long ago; the target's leg says how.
    Known = 3,
    /// Not done: it ends a transfer that is itself still under way.
    RetryAfterDecision = 4,
    /// Not done: the same batch names what it ends, which is not under way any more.
    RetryNow = 5,
    /// Not done: the payer's rule asks for the code of the payee's account, which the mark does not have.
    NeedsCode = 6,
}

/// Adds an event's result.
pub fn put_result(into: &mut BytesMut, result: PackedResult, disposition: Disposition) {
    records::pack_result(into, result);
    let offset = into.len() - RESULT_BYTES + 10;
    into[offset] = disposition as u8;
}

/// Results with their words; `None` where they cannot be read.
pub fn results(bytes: &[u8]) -> Option<Vec<(PackedResult, Disposition)>> {
    let plain = records::unpack_results(bytes)?;
    let dispositions = bytes.chunks_exact(RESULT_BYTES).map(|result| match result[10] {
        0 => Some(Disposition::Final),
        1 => Some(Disposition::InFlight),
        2 => Some(Disposition::AlreadyInFlight),
        3 => Some(Disposition::Known),
        4 => Some(Disposition::RetryAfterDecision),
        5 => Some(Disposition::RetryNow),
        6 => Some(Disposition::NeedsCode),
        _unknown => None,
    });
    plain.into_iter().zip(dispositions).map(|(result, disposition)| Some((result, disposition?))).collect()
}

/// What the target said to a leg.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct LegDecision {
    /// The transfer.
    pub id: TransferId,
    /// What the leg moved.
    pub amount: Amount,
    status: u16,
    reserved: [u8; 14],
}

const _: () = assert!(size_of::<LegDecision>() == 48);

impl LegDecision {
    /// A leg's answer.
    pub fn new(id: TransferId, status: CreateTransferStatus, amount: Amount) -> Self {
        Self { id, amount, status: status.number(), reserved: [0; 14] }
    }

    /// Created, or why not; `None` where this release knows no such status.
    pub fn status(&self) -> Option<CreateTransferStatus> {
        CreateTransferStatus::from_number(self.status)
    }
}

/// The end of a leg that reserves.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct LegEnd {
    /// The transfer.
    pub id: TransferId,
    /// What is posted of it.
    pub amount: Amount,
    posts: u8,
    reserved: [u8; 15],
}

const _: () = assert!(size_of::<LegEnd>() == 48);

impl LegEnd {
    /// Posts so much of a leg.
    pub fn post(id: TransferId, amount: Amount) -> Self {
        Self { id, amount, posts: 1, reserved: [0; 15] }
    }

    /// Releases a leg.
    pub fn void(id: TransferId) -> Self {
        Self { id, amount: Amount::ZERO, posts: 0, reserved: [0; 15] }
    }

    /// Whether it posts.
    pub fn posts(&self) -> bool {
        self.posts == 1
    }
}

/// A step's command body: the source and the target shard, then the records.
pub fn encode_step<T: IntoBytes + Immutable>((source, target): (u32, u32), steps: &[T]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(HEADER_BYTES + size_of_val(steps));
    bytes.put_u32_le(source);
    bytes.put_u32_le(target);
    bytes.put_bytes(0, HEADER_BYTES - 8);
    bytes.put_slice(steps.as_bytes());
    bytes.freeze()
}

/// The source and the target shard of a step.
pub fn shard_pair(body: &[u8]) -> (u32, u32) {
    let number = |offset: usize| body.get(offset..).and_then(<[u8]>::first_chunk::<4>);
    let number = |offset| number(offset).map_or(0, |bytes| u32::from_le_bytes(*bytes));
    (number(0), number(4))
}

/// The reverse of [`with_ends`], for bytes that lie aligned.
pub fn decode_step<T: FromBytes + Immutable + KnownLayout>(
    body: &[u8],
) -> Result<((u32, u32), &[T]), String> {
    let (header, rest) = body.split_at_checked(HEADER_BYTES).ok_or("a step without its shards")?;
    Ok((shard_pair(header), read(rest)?))
}

/// Records that lie aligned.
pub fn read<T: FromBytes + Immutable + KnownLayout>(body: &[u8]) -> Result<&[T], String> {
    <[T]>::ref_from_bytes(body).map_err(|_| format!("{} bytes are not a whole number of steps", body.len()))
}

/// Records that lie anywhere.
pub fn copy<T: FromBytes>(body: &[u8]) -> Option<Vec<T>> {
    each(body).map(Iterator::collect)
}

/// The same one by one.
pub fn each<T: FromBytes>(body: &[u8]) -> Option<impl ExactSizeIterator<Item = T>> {
    let is_exact = body.len().is_multiple_of(size_of::<T>());
    let record = |record| T::read_from_bytes(record).expect("a chunk has a record's size");
    is_exact.then(|| body.chunks_exact(size_of::<T>()).map(record))
}
