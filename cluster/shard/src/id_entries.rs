//! The encoding of ids and their owners in log commands, queries and checkpoints. Each is a list of entries:
//!
//! ```text
//! id u128 | owner u64 | generation u64 | kind u8 | code u8        34 bytes, little-endian
//! ```
//! The meaning of the code depends on the list. A code's number is its position in [`SingleByteEncoding::ALL`], so
//! new codes go at the end.

use crate::new_ids::{IdKind, IdWithOwner, OwningCustomer};
use bytes::{Buf, BufMut, Bytes};

/// The size of an encoded entry.
pub(crate) const ID_ENTRY_BYTES: usize = 34;

/// A value that is encoded as one byte.
pub trait SingleByteEncoding: Copy + PartialEq + 'static {
    /// All values, in the order of their numbers.
    const ALL: &'static [Self];

    /// Returns the byte that encodes the value.
    fn number(self) -> u8 {
        (0..=u8::MAX).zip(Self::ALL).find(|(_, code)| **code == self).map_or(u8::MAX, |(number, _)| number)
    }

    /// Returns the value that a byte encodes.
    fn from_number(number: u8) -> Option<Self> {
        Self::ALL.get(usize::from(number)).copied()
    }
}

impl SingleByteEncoding for () {
    const ALL: &'static [Self] = &[()];
}

impl SingleByteEncoding for IdKind {
    const ALL: &'static [Self] = &[Self::Loan, Self::Receivable, Self::CreditDecision];
}

/// A change to a forwarding record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ForwardingRecordChange {
    /// Writes the record, unless an existing record names another slot and has a different generation from the entry's.
    Claim,
    /// Removes the record if it has the entry's generation.
    Release,
    /// Writes the record of an object that is known to exist.
    RegisterExistingObject,
}

impl SingleByteEncoding for ForwardingRecordChange {
    const ALL: &'static [Self] = &[Self::Claim, Self::Release, Self::RegisterExistingObject];
}

/// The purpose of a query about an id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IdQueryPurpose {
    /// Finds the object or its forwarding record. The entry's owner is ignored.
    Locate,
    /// Also checks whether the leader is about to create the object for the entry's owner.
    LocateIncludingPending,
}

impl SingleByteEncoding for IdQueryPurpose {
    const ALL: &'static [Self] = &[Self::Locate, Self::LocateIncludingPending];
}

/// Whether a shard has an id's object or a forwarding record for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IdPresence {
    /// The shard has neither the object nor a forwarding record.
    Absent,
    /// The shard has a forwarding record, with the entry's owner and generation.
    HasForwardingRecord,
    /// The shard serves the object, which belongs to the entry's owner.
    HasObject,
    /// The leader is about to create the object.
    PendingCreation,
}

impl SingleByteEncoding for IdPresence {
    const ALL: &'static [Self] =
        &[Self::Absent, Self::HasForwardingRecord, Self::HasObject, Self::PendingCreation];
}

/// A shard's progress in recording the ids that predate forwarding records.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum BackfillStage {
    /// Some of this shard's objects may have no record.
    #[default]
    Pending,
    /// This shard's objects have their records. Only replay sets it.
    ThisShardComplete,
    /// The same, and no client is served until that holds for all shards. An id without a record is therefore unused.
    AllShardsComplete,
}

impl SingleByteEncoding for BackfillStage {
    const ALL: &'static [Self] = &[Self::Pending, Self::ThisShardComplete, Self::AllShardsComplete];
}

/// One entry of a list. See the module documentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IdEntry<C> {
    /// The id and the customer who owns its object.
    pub id_with_owner: IdWithOwner,
    /// The generation of a forwarding record, or zero.
    pub forwarding_generation: u64,
    /// What to do with the id, or its state.
    pub action_or_status: C,
}

impl<C: SingleByteEncoding> IdEntry<C> {
    /// Creates an entry without a generation.
    pub fn new(id_with_owner: IdWithOwner, action_or_status: C) -> Self {
        Self { id_with_owner, forwarding_generation: 0, action_or_status }
    }

    /// Returns the same entry with another code.
    pub fn with_code<D>(self, action_or_status: D) -> IdEntry<D> {
        IdEntry {
            id_with_owner: self.id_with_owner,
            forwarding_generation: self.forwarding_generation,
            action_or_status,
        }
    }

    pub(crate) fn encode_into(&self, bytes: &mut Vec<u8>) {
        bytes.put_u128_le(self.id_with_owner.id);
        bytes.put_u64_le(self.id_with_owner.owner.0);
        bytes.put_u64_le(self.forwarding_generation);
        bytes.put_slice(&[self.id_with_owner.kind.number(), self.action_or_status.number()]);
    }

    fn read(mut bytes: &[u8]) -> Option<Self> {
        if bytes.len() != ID_ENTRY_BYTES {
            return None;
        }
        let (id, owner, forwarding_generation) =
            (bytes.get_u128_le(), OwningCustomer(bytes.get_u64_le()), bytes.get_u64_le());
        let (kind, action_or_status) =
            (IdKind::from_number(bytes.get_u8())?, C::from_number(bytes.get_u8())?);
        Some(Self { id_with_owner: IdWithOwner { kind, id, owner }, forwarding_generation, action_or_status })
    }
}

/// Encodes a list of entries.
pub fn encode<C: SingleByteEncoding>(entries: &[IdEntry<C>]) -> Bytes {
    let mut bytes = Vec::with_capacity(entries.len() * ID_ENTRY_BYTES);
    for entry in entries {
        entry.encode_into(&mut bytes);
    }
    Bytes::from(bytes)
}

/// Decodes a list of entries, or returns `None` if it is malformed.
pub fn decode<C: SingleByteEncoding>(bytes: &[u8]) -> Option<Vec<IdEntry<C>>> {
    bytes.chunks(ID_ENTRY_BYTES).map(IdEntry::read).collect()
}

/// A shard's response to a query about ids.
#[derive(Debug)]
pub struct IdQueryResponse {
    /// How far the shard has recorded its existing ids.
    pub backfill_stage: BackfillStage,
    /// Whether a listing of all objects has another page.
    pub has_more: bool,
    /// The number of slots that the shard serves, or zero if it was never split.
    pub routing_slot_count: u32,
    /// The ids that the shard knows.
    pub entries: Vec<IdEntry<IdPresence>>,
}

impl IdQueryResponse {
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = vec![self.backfill_stage.number(), u8::from(self.has_more)];
        bytes.put_u32_le(self.routing_slot_count);
        bytes.put_slice(&encode(&self.entries));
        Bytes::from(bytes)
    }

    /// Decodes the bytes, or returns `None` if they are malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let ([stage, has_more], rest) = bytes.split_first_chunk::<2>()?;
        let (slots, entries) = rest.split_first_chunk::<4>()?;
        Some(Self {
            backfill_stage: BackfillStage::from_number(*stage)?,
            has_more: *has_more != 0,
            routing_slot_count: u32::from_le_bytes(*slots),
            entries: decode(entries)?,
        })
    }
}
