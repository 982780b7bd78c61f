//! The binary encoding of registry commands for the log, and of the registry for checkpoints.

use super::{
    BatchAcceptanceMode, BatchEntry, BatchFile, BatchNextStep, BatchOperation, BatchProgress, BatchReply,
    BatchReservationDecision, BatchState, BatchStatus, Batches, Instruction, StandingInstructions,
    TEXT_BYTES_MAX,
};
use crate::codec::{Field, FieldReader, FieldWriter, Format};
use crate::error::{DecodeError, RestoreError};
use crate::layout;
use crate::outcome::TimestampedStatus;
use crate::quantity::{Amount, BusinessDate};

layout!(enum BatchOperation: u8 {
    1 => Enter(file),
    2 => Release { key, by },
    3 => Cancel { key, by },
    4 => Report { key, progress, next },
    5 => Decide { key, decision },
    6 => Instruct(instruction),
    7 => Withdraw { name, by },
    8 => Begin { day },
});
layout!(BatchFile {
    key,
    message_id,
    initiator,
    format,
    submitted_by,
    content,
    acceptance,
    items,
    sum,
    ledger,
    first_on,
    needs_release,
});
layout!(enum BatchAcceptanceMode: u8 {
    0 => Items,
    1 => Whole,
    2 => Held,
});
layout!(enum BatchReservationDecision: u8 {
    0 => Void,
    1 => Post,
});
layout!(numbered BatchState, BatchStatus);
layout!(BatchProgress { position, taken, taken_sum, refused });
layout!(BatchEntry {
    file,
    state,
    next_on,
    released_by,
    cancelled_by,
    progress,
    submitted_at,
    changed_at,
    goes_since,
    goes_from,
});
layout!(Instruction {
    name, debit_account_id, credit_account_id, loan_id, amount as ZeroIfNone, ledger, first_on, every,
    last_on as MaxIfNone, given_by, cancelled_by,
});

/// An instruction never has a zero amount, so zero encodes the amount due.
struct ZeroIfNone;

impl Format<Option<Amount>> for ZeroIfNone {
    fn write(amount: &Option<Amount>, writer: &mut FieldWriter) {
        writer.put(&amount.unwrap_or_default());
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Option<Amount>> {
        reader.get().map(|amount: Amount| (!amount.is_zero()).then_some(amount))
    }
}

/// The largest date encodes an instruction without an end.
struct MaxIfNone;

impl Format<Option<BusinessDate>> for MaxIfNone {
    fn write(date: &Option<BusinessDate>, writer: &mut FieldWriter) {
        writer.put(&date.unwrap_or(BusinessDate::MAX));
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Option<BusinessDate>> {
        reader.get().map(|date: BusinessDate| (!date.is_max()).then_some(date))
    }
}

impl Field for BatchNextStep {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&match self {
            Self::GoesOn => (0_u8, BusinessDate::ZERO),
            Self::WaitsFor(day) => (1, *day),
            Self::Done => (2, BusinessDate::ZERO),
        });
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        match (reader.u8()?, reader.get()?) {
            (0, _) => Some(Self::GoesOn),
            (1, day) => Some(Self::WaitsFor(day)),
            (2, _) => Some(Self::Done),
            _ => None,
        }
    }
}

impl Field for StandingInstructions {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.started_through);
        writer.map(&self.by_name, |writer, (_, instruction)| writer.put(instruction));
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let by_name = |instruction: Instruction| (instruction.name.clone(), instruction);
        Some(Self::new(reader.get()?, reader.map(|reader| reader.get().map(by_name))?))
    }
}

impl BatchOperation {
    /// Encodes the command.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        writer.put(self);
        writer.bytes
    }

    /// Decodes a command.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a command that this release supports.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = FieldReader::new(bytes);
        let command = reader.get().filter(|_| reader.is_at_end());
        command.ok_or(DecodeError::InvalidPaymentFileCommand { bytes: bytes.len() })
    }
}

impl BatchReply {
    /// Encodes the reply for transmission between nodes.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        writer.put(&(self.outcome.timestamp, self.outcome.status));
        if let Some(entry) = &self.entry {
            writer.put(entry);
        }
        writer.bytes
    }

    /// Decodes a reply. Returns `None` if this release does not support it.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut reader = FieldReader::new(bytes);
        let (timestamp, status) = reader.get()?;
        let entry = if reader.is_at_end() { None } else { Some(reader.get()?) };
        reader.is_at_end().then_some(Self { outcome: TimestampedStatus { timestamp, status }, entry })
    }
}

impl Batches {
    /// Encodes the registry as a count followed by the entries. An empty registry encodes to no bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        if *self == Self::default() {
            return writer.bytes;
        }
        writer.u32(u32::try_from(self.by_key.len()).unwrap_or(u32::MAX));
        for entry in self.by_key.values() {
            assert!(
                entry.file.message_id.len() <= TEXT_BYTES_MAX,
                "registered message ids are within the length limit"
            );
            writer.put(entry);
        }
        if self.standing_instructions != StandingInstructions::default() {
            writer.put(&self.standing_instructions);
        }
        writer.bytes
    }

    /// Feeds the bytes that determine whether two registries are equal: each file and its result, regardless
    /// of how often it was interrupted.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        for entry in self.by_key.values() {
            let mut writer = FieldWriter::default();
            writer.put(&entry.file);
            writer.put(&entry.state);
            writer.put(&entry.released_by);
            writer.put(&entry.cancelled_by);
            writer.put(&entry.progress);
            sink(&writer.bytes);
        }
        if self.standing_instructions != StandingInstructions::default() {
            let mut writer = FieldWriter::default();
            writer.put(&self.standing_instructions);
            sink(&writer.bytes);
        }
    }

    /// Decodes the registry, ignoring zero padding up to the end of a page.
    ///
    /// # Errors
    /// Returns an error if the bytes were not produced by [`Batches::to_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, RestoreError> {
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        let mut reader = FieldReader::new(bytes);
        let batches = Self::read(&mut reader).filter(|_| reader.has_only_zeros());
        batches.ok_or(RestoreError::CorruptPaymentFiles)
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let mut batches = Self::default();
        for _ in 0..reader.u32()? {
            let entry: BatchEntry = reader.get()?;
            batches.by_key.insert(entry.file.key, entry);
        }
        // If only page padding remains, there are no standing instructions.
        if !reader.has_only_zeros() {
            batches.standing_instructions = reader.get()?;
        }
        Some(batches)
    }
}
