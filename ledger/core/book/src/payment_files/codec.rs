//! Binary encoding of registry commands for the log, and of the registry for checkpoints. Fields are written
//! in order, little-endian, with length-prefixed strings.

use super::{
    BatchAcceptanceMode, BatchEntry, BatchFile, BatchNextStep, BatchOperation, BatchProgress, BatchReply,
    BatchReservationDecision, BatchState, BatchStatus, Batches, Instruction, StandingInstructions,
    TEXT_BYTES_MAX,
};
use crate::codec::{FieldReader, FieldWriter};
use crate::error::{DecodeError, RestoreError};
use crate::outcome::TimestampedStatus;
use crate::quantity::{AccountId, Amount, BusinessDate, LedgerCode, Timestamp};

const TAG_REGISTER_FILE: u8 = 1;
const TAG_APPROVE_FILE: u8 = 2;
const TAG_CANCEL_FILE: u8 = 3;
const TAG_REPORT_PROGRESS: u8 = 4;
const TAG_DECIDE_POST_OR_VOID: u8 = 5;
const TAG_SET_STANDING_INSTRUCTION: u8 = 6;
const TAG_WITHDRAW_STANDING_INSTRUCTION: u8 = 7;
const TAG_BEGIN_DAY: u8 = 8;

const TAG_PROGRESS_CONTINUE: u8 = 0;
const TAG_PROGRESS_WAIT_FOR_DAY: u8 = 1;
const TAG_PROGRESS_DONE: u8 = 2;

impl FieldWriter {
    /// Truncates an extremely long string. The truncated string is still rejected as too long.
    fn write_text(&mut self, text: &str) {
        let text = &text[..text.floor_char_boundary(usize::from(u16::MAX))];
        self.u16(u16::try_from(text.len()).unwrap_or(u16::MAX));
        self.bytes.extend_from_slice(text.as_bytes());
    }

    fn write_payment_file(&mut self, file: &BatchFile) {
        self.u128(file.key);
        for text in [&file.message_id, &file.initiator, &file.format, &file.submitted_by] {
            self.write_text(text);
        }
        self.bytes.extend_from_slice(&file.content);
        self.u8(match file.acceptance {
            BatchAcceptanceMode::Items => 0,
            BatchAcceptanceMode::Whole => 1,
            BatchAcceptanceMode::Held => 2,
        });
        self.u64(file.items);
        self.u128(file.sum.get());
        self.u32(file.ledger.get());
        self.i32(file.first_on.get());
        self.u8(u8::from(file.needs_release));
    }

    fn write_payment_file_progress(&mut self, progress: &BatchProgress) {
        self.u64(progress.position);
        self.u64(progress.taken);
        self.u128(progress.taken_sum.get());
        self.u64(progress.refused);
    }

    fn write_payment_file_entry(&mut self, entry: &BatchEntry) {
        self.write_payment_file(&entry.file);
        self.u16(entry.state.number());
        self.i32(entry.next_on.get());
        self.write_text(&entry.released_by);
        self.write_text(&entry.cancelled_by);
        self.write_payment_file_progress(&entry.progress);
        self.u64(entry.submitted_at.get());
        self.u64(entry.changed_at.get());
        self.u64(entry.goes_since.get());
        self.u64(entry.goes_from);
    }

    fn write_standing_instruction(&mut self, instruction: &Instruction) {
        self.write_text(&instruction.name);
        self.u128(instruction.debit_account_id.get());
        self.u128(instruction.credit_account_id.get());
        self.u128(instruction.loan_id);
        // An instruction never has a zero amount, so zero encodes the amount due.
        self.u128(instruction.amount.unwrap_or_default().get());
        self.u32(instruction.ledger.get());
        self.i32(instruction.first_on.get());
        self.write_period(instruction.every);
        self.i32(instruction.last_on.map_or(i32::MAX, BusinessDate::get));
        self.write_text(&instruction.given_by);
        self.write_text(&instruction.cancelled_by);
    }

    fn write_standing_instructions(&mut self, standing: &StandingInstructions) {
        self.i32(standing.started_through.get());
        self.u32(u32::try_from(standing.by_name.len()).unwrap_or(u32::MAX));
        for instruction in standing.by_name.values() {
            self.write_standing_instruction(instruction);
        }
    }
}

impl FieldReader<'_> {
    fn read_text(&mut self) -> Option<String> {
        let count = usize::from(self.u16()?);
        // The log may contain a string over the limit, which is then rejected, but its length is still
        // bounded.
        let bytes = (0..count).map(|_| self.u8()).collect::<Option<Vec<u8>>>()?;
        String::from_utf8(bytes).ok()
    }

    fn read_payment_file(&mut self) -> Option<BatchFile> {
        let key = self.u128()?;
        let [message_id, initiator, format, submitted_by] =
            [self.read_text()?, self.read_text()?, self.read_text()?, self.read_text()?];
        let mut content = [0_u8; 32];
        for byte in &mut content {
            *byte = self.u8()?;
        }
        Some(BatchFile {
            key,
            message_id,
            initiator,
            format,
            content,
            submitted_by,
            acceptance: match self.u8()? {
                0 => BatchAcceptanceMode::Items,
                1 => BatchAcceptanceMode::Whole,
                2 => BatchAcceptanceMode::Held,
                _ => return None,
            },
            items: self.u64()?,
            sum: Amount::new(self.u128()?),
            ledger: LedgerCode::new(self.u32()?),
            first_on: BusinessDate::new(self.i32()?),
            needs_release: self.flag()?,
        })
    }

    fn read_payment_file_progress(&mut self) -> Option<BatchProgress> {
        Some(BatchProgress {
            position: self.u64()?,
            taken: self.u64()?,
            taken_sum: Amount::new(self.u128()?),
            refused: self.u64()?,
        })
    }

    fn read_payment_file_entry(&mut self) -> Option<BatchEntry> {
        Some(BatchEntry {
            file: self.read_payment_file()?,
            state: BatchState::from_number(self.u16()?)?,
            next_on: BusinessDate::new(self.i32()?),
            released_by: self.read_text()?,
            cancelled_by: self.read_text()?,
            progress: self.read_payment_file_progress()?,
            submitted_at: Timestamp::new(self.u64()?),
            changed_at: Timestamp::new(self.u64()?),
            goes_since: Timestamp::new(self.u64()?),
            goes_from: self.u64()?,
        })
    }

    fn read_standing_instruction(&mut self) -> Option<Instruction> {
        Some(Instruction {
            name: self.read_text()?,
            debit_account_id: AccountId::new(self.u128()?),
            credit_account_id: AccountId::new(self.u128()?),
            loan_id: self.u128()?,
            amount: Some(Amount::new(self.u128()?)).filter(|amount| !amount.is_zero()),
            ledger: LedgerCode::new(self.u32()?),
            first_on: BusinessDate::new(self.i32()?),
            every: self.read_period()?,
            last_on: Some(self.i32()?).filter(|last| *last != i32::MAX).map(BusinessDate::new),
            given_by: self.read_text()?,
            cancelled_by: self.read_text()?,
        })
    }

    fn read_standing_instructions(&mut self) -> Option<StandingInstructions> {
        let mut standing = StandingInstructions {
            started_through: BusinessDate::new(self.i32()?),
            ..StandingInstructions::default()
        };
        for _ in 0..self.u32()? {
            let instruction = self.read_standing_instruction()?;
            standing.by_name.insert(instruction.name.clone(), instruction);
        }
        Some(standing)
    }
}

impl BatchOperation {
    /// Encodes the command.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        match self {
            Self::Enter(file) => {
                writer.u8(TAG_REGISTER_FILE);
                writer.write_payment_file(file);
            }
            Self::Release { key, by } | Self::Cancel { key, by } => {
                writer.u8(if matches!(self, Self::Release { .. }) {
                    TAG_APPROVE_FILE
                } else {
                    TAG_CANCEL_FILE
                });
                writer.u128(*key);
                writer.write_text(by);
            }
            Self::Report { key, progress, next } => {
                writer.u8(TAG_REPORT_PROGRESS);
                writer.u128(*key);
                writer.write_payment_file_progress(progress);
                let (number, day) = match next {
                    BatchNextStep::GoesOn => (TAG_PROGRESS_CONTINUE, BusinessDate::ZERO),
                    BatchNextStep::WaitsFor(day) => (TAG_PROGRESS_WAIT_FOR_DAY, *day),
                    BatchNextStep::Done => (TAG_PROGRESS_DONE, BusinessDate::ZERO),
                };
                writer.u8(number);
                writer.i32(day.get());
            }
            Self::Decide { key, decision } => {
                writer.u8(TAG_DECIDE_POST_OR_VOID);
                writer.u128(*key);
                writer.u8(u8::from(*decision == BatchReservationDecision::Post));
            }
            Self::Instruct(instruction) => {
                writer.u8(TAG_SET_STANDING_INSTRUCTION);
                writer.write_standing_instruction(instruction);
            }
            Self::Withdraw { name, by } => {
                writer.u8(TAG_WITHDRAW_STANDING_INSTRUCTION);
                writer.write_text(name);
                writer.write_text(by);
            }
            Self::Begin { day } => {
                writer.u8(TAG_BEGIN_DAY);
                writer.i32(day.get());
            }
        }
        writer.bytes
    }

    /// Decodes a command.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a command that this release supports.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = FieldReader::new(bytes);
        let command = Self::read(&mut reader);
        let command = command.filter(|_| reader.is_at_end());
        command.ok_or(DecodeError::InvalidPaymentFileCommand { bytes: bytes.len() })
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        match reader.u8()? {
            TAG_REGISTER_FILE => Some(Self::Enter(Box::new(reader.read_payment_file()?))),
            TAG_APPROVE_FILE => Some(Self::Release { key: reader.u128()?, by: reader.read_text()? }),
            TAG_CANCEL_FILE => Some(Self::Cancel { key: reader.u128()?, by: reader.read_text()? }),
            TAG_REPORT_PROGRESS => {
                let (key, progress) = (reader.u128()?, reader.read_payment_file_progress()?);
                let next = match (reader.u8()?, BusinessDate::new(reader.i32()?)) {
                    (TAG_PROGRESS_CONTINUE, _) => BatchNextStep::GoesOn,
                    (TAG_PROGRESS_WAIT_FOR_DAY, day) => BatchNextStep::WaitsFor(day),
                    (TAG_PROGRESS_DONE, _) => BatchNextStep::Done,
                    _ => return None,
                };
                Some(Self::Report { key, progress, next })
            }
            TAG_DECIDE_POST_OR_VOID => {
                let key = reader.u128()?;
                let decision = if reader.flag()? {
                    BatchReservationDecision::Post
                } else {
                    BatchReservationDecision::Void
                };
                Some(Self::Decide { key, decision })
            }
            TAG_SET_STANDING_INSTRUCTION => {
                Some(Self::Instruct(Box::new(reader.read_standing_instruction()?)))
            }
            TAG_WITHDRAW_STANDING_INSTRUCTION => {
                Some(Self::Withdraw { name: reader.read_text()?, by: reader.read_text()? })
            }
            TAG_BEGIN_DAY => Some(Self::Begin { day: BusinessDate::new(reader.i32()?) }),
            _ => None,
        }
    }
}

impl BatchReply {
    /// Encodes the reply for transmission between nodes.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        writer.u64(self.outcome.timestamp.get());
        writer.u16(self.outcome.status.number());
        if let Some(entry) = &self.entry {
            writer.write_payment_file_entry(entry);
        }
        writer.bytes
    }

    /// Decodes a reply. Returns `None` if this release does not support it.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut reader = FieldReader::new(bytes);
        let timestamp = Timestamp::new(reader.u64()?);
        let status = BatchStatus::from_number(reader.u16()?)?;
        let entry = if reader.is_at_end() { None } else { Some(Box::new(reader.read_payment_file_entry()?)) };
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
            writer.write_payment_file_entry(entry);
        }
        if self.standing_instructions != StandingInstructions::default() {
            writer.write_standing_instructions(&self.standing_instructions);
        }
        writer.bytes
    }

    /// Feeds the bytes that determine whether two registries are equal: each file and its result, regardless
    /// of how often it was interrupted.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        for entry in self.by_key.values() {
            let mut writer = FieldWriter::default();
            writer.write_payment_file(&entry.file);
            writer.u16(entry.state.number());
            writer.write_text(&entry.released_by);
            writer.write_text(&entry.cancelled_by);
            writer.write_payment_file_progress(&entry.progress);
            sink(&writer.bytes);
        }
        if self.standing_instructions != StandingInstructions::default() {
            let mut writer = FieldWriter::default();
            writer.write_standing_instructions(&self.standing_instructions);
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
            let entry = reader.read_payment_file_entry()?;
            batches.by_key.insert(entry.file.key, entry);
        }
        // If only page padding remains, there are no standing instructions.
        if !reader.has_only_zeros() {
            batches.standing_instructions = reader.read_standing_instructions()?;
        }
        Some(batches)
    }
}
