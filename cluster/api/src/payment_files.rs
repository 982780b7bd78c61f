//! Wire conversions and client calls for the payment file registry, which records submitted payment files, their
//! progress, and standing instructions (recurring payments).

use crate::MESSAGE_BYTES_MAX;
use crate::client::{Client, call};
use crate::error::ClientError;
use crate::mapping::{FieldError, MessageField, message_mappings};
use crate::records::{u128_from_wire, u128_to_wire};
use crate::token::AuthChannel;
use crate::wire::batches_client::BatchesClient;
use crate::wire::{self, batch_order::RegistryAction, batch_report};
use fen_book::payment_files::{
    BatchAcceptanceMode, BatchEntry, BatchFile, BatchNextStep, BatchOperation, BatchProgress, BatchReply,
    BatchReservationDecision, BatchState, BatchStatus, Instruction, InstructionFilter,
    StandingInstructionListing,
};
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode, LoanNumber, Timestamp, TimestampedStatus};
pub use fen_connection::LoanEventAmounts;
use fen_terms::{Period, PeriodUnit};

/// Maximum number of payment files or standing instructions in one response. At a few hundred bytes each, they fit into
/// one message.
pub const REGISTRY_ENTRIES_PER_PAGE_MAX: u32 = 1_000;

const UNSUPPORTED_REGISTRY_ENTRY_ERROR: ClientError =
    ClientError::Garbled("registry entry not supported by this release");

message_mappings! {
    BatchFile as PaymentFileMetadata {
        key, message_id, initiator, format, content, acceptance, items, sum, ledger, first_on, submitted_by, needs_release,
    };
    BatchProgress as PaymentFileProgress { position, taken, taken_sum, refused };
    BatchEntry as PaymentFileEntry {
        file, state, next_on, released_by, cancelled_by, progress, submitted_at, changed_at, goes_since, goes_from,
    }, ..wire::PaymentFileEntry::default();
}

/// The modes of accepting a payment file (item by item, or all or nothing), indexed by wire number.
const PAYMENT_FILE_ACCEPTANCE_MODES: [BatchAcceptanceMode; 3] =
    [BatchAcceptanceMode::Items, BatchAcceptanceMode::Whole, BatchAcceptanceMode::Held];

impl MessageField<u32> for BatchAcceptanceMode {
    fn to_wire(&self) -> u32 {
        (0..)
            .zip(PAYMENT_FILE_ACCEPTANCE_MODES)
            .find(|(_, known)| known == self)
            .map_or(0, |(number, _)| number)
    }

    fn from_wire(wire_value: &u32) -> Result<Self, FieldError> {
        let known = (0..).zip(PAYMENT_FILE_ACCEPTANCE_MODES).find(|(number, _)| number == wire_value);
        known.map(|(_, known)| known).ok_or(FieldError::UnknownVariant)
    }
}

impl MessageField<u32> for BatchState {
    fn to_wire(&self) -> u32 {
        u32::from(self.number())
    }

    fn from_wire(wire_value: &u32) -> Result<Self, FieldError> {
        let known = u16::try_from(*wire_value).ok().and_then(Self::from_number);
        known.ok_or(FieldError::UnknownVariant)
    }
}

/// Encodes a payment file's registry entry: its metadata, state and progress.
pub fn encode_payment_file_entry(entry: &BatchEntry) -> wire::PaymentFileEntry {
    wire::PaymentFileEntry { state_name: entry.state.name().to_owned(), ..entry.to_wire() }
}

/// Decodes a payment file's registry entry. Returns `None` if this release does not support the entry.
pub fn decode_payment_file_entry(message: &wire::PaymentFileEntry) -> Option<BatchEntry> {
    BatchEntry::from_wire(message).ok()
}

/// The units of a standing instruction's payment interval, indexed by wire number.
const PAYMENT_INTERVAL_UNITS: [PeriodUnit; 3] = [PeriodUnit::Day, PeriodUnit::Week, PeriodUnit::Month];

/// Encodes a standing instruction (a recurring payment).
pub fn encode_standing_instruction(instruction: &Instruction) -> wire::StandingInstruction {
    let unit = PAYMENT_INTERVAL_UNITS.iter().position(|unit| *unit == instruction.every.unit);
    wire::StandingInstruction {
        name: instruction.name.clone(),
        debit_account_id: u128_to_wire(instruction.debit_account_id.get()),
        credit_account_id: u128_to_wire(instruction.credit_account_id.get()),
        loan_id: u128_to_wire(instruction.loan_id.get()),
        amount: instruction.amount.and_then(|amount| u128_to_wire(amount.get())),
        ledger: instruction.ledger.get(),
        first_on: instruction.first_on.get(),
        every: u32::from(instruction.every.every),
        unit: unit.and_then(|unit| u32::try_from(unit).ok()).unwrap_or_default(),
        last_on: instruction.last_on.map(BusinessDate::get),
        given_by: instruction.given_by.clone(),
        cancelled_by: instruction.cancelled_by.clone(),
    }
}

/// Decodes a standing instruction (a recurring payment). Returns `None` if this release does not support it.
pub fn decode_standing_instruction(message: wire::StandingInstruction) -> Option<Instruction> {
    Some(Instruction {
        name: message.name,
        debit_account_id: AccountId::new(u128_from_wire(message.debit_account_id)),
        credit_account_id: AccountId::new(u128_from_wire(message.credit_account_id)),
        loan_id: LoanNumber(u128_from_wire(message.loan_id)),
        amount: message.amount.map(|amount| Amount::new(u128_from_wire(Some(amount)))),
        ledger: LedgerCode::new(message.ledger),
        first_on: BusinessDate::new(message.first_on),
        every: Period {
            unit: *PAYMENT_INTERVAL_UNITS.get(usize::try_from(message.unit).ok()?)?,
            every: u16::try_from(message.every).ok()?,
        },
        last_on: message.last_on.map(BusinessDate::new),
        given_by: message.given_by,
        cancelled_by: message.cancelled_by,
    })
}

/// Encodes a command that registers or updates payment files or standing instructions.
pub fn encode_payment_file_command(order: &BatchOperation) -> wire::PaymentFileCommand {
    let action =
        |key: &u128, by: &String| wire::PaymentFileUserAction { key: u128_to_wire(*key), by: by.clone() };
    let order = match order {
        BatchOperation::Enter(file) => RegistryAction::Enter(file.to_wire()),
        BatchOperation::Release { key, by } => RegistryAction::Release(action(key, by)),
        BatchOperation::Cancel { key, by } => RegistryAction::Cancel(action(key, by)),
        BatchOperation::Report { key, progress, next } => {
            RegistryAction::Report(wire::PaymentFileProgressUpdate {
                key: u128_to_wire(*key),
                progress: progress.to_wire(),
                next: match next {
                    BatchNextStep::GoesOn => None,
                    BatchNextStep::WaitsFor(day) => Some(batch_report::NextStep::WaitsFor(day.get())),
                    BatchNextStep::Done => Some(batch_report::NextStep::IsDone(true)),
                },
            })
        }
        BatchOperation::Decide { key, decision } => RegistryAction::Decide(wire::PaymentFileCommitDecision {
            key: u128_to_wire(*key),
            posts: *decision == BatchReservationDecision::Post,
        }),
        BatchOperation::Instruct(instruction) => {
            RegistryAction::Instruct(encode_standing_instruction(instruction))
        }
        BatchOperation::Withdraw { name, by } => {
            RegistryAction::Withdraw(wire::StandingInstructionCancellation {
                name: name.clone(),
                by: by.clone(),
            })
        }
        BatchOperation::Begin { day } => RegistryAction::Begin(day.get()),
    };
    wire::PaymentFileCommand { order: Some(order) }
}

/// Decodes a command for the payment file registry. Returns `None` if the message is invalid.
pub fn decode_payment_file_command(message: wire::PaymentFileCommand) -> Option<BatchOperation> {
    Some(match message.order? {
        RegistryAction::Enter(file) => BatchOperation::Enter(Box::new(BatchFile::from_wire(&file).ok()?)),
        RegistryAction::Release(action) => {
            BatchOperation::Release { key: u128_from_wire(action.key), by: action.by }
        }
        RegistryAction::Cancel(action) => {
            BatchOperation::Cancel { key: u128_from_wire(action.key), by: action.by }
        }
        RegistryAction::Report(report) => BatchOperation::Report {
            key: u128_from_wire(report.key),
            progress: BatchProgress::from_wire(&report.progress).ok()?,
            next: match report.next {
                None | Some(batch_report::NextStep::IsDone(false)) => BatchNextStep::GoesOn,
                Some(batch_report::NextStep::WaitsFor(day)) => {
                    BatchNextStep::WaitsFor(BusinessDate::new(day))
                }
                Some(batch_report::NextStep::IsDone(true)) => BatchNextStep::Done,
            },
        },
        RegistryAction::Decide(decision) => BatchOperation::Decide {
            key: u128_from_wire(decision.key),
            decision: if decision.posts {
                BatchReservationDecision::Post
            } else {
                BatchReservationDecision::Void
            },
        },
        RegistryAction::Instruct(instruction_msg) => {
            BatchOperation::Instruct(Box::new(decode_standing_instruction(instruction_msg)?))
        }
        RegistryAction::Withdraw(action) => BatchOperation::Withdraw { name: action.name, by: action.by },
        RegistryAction::Begin(day) => BatchOperation::Begin { day: BusinessDate::new(day) },
    })
}

/// Encodes the payment file registry's reply to a command.
pub fn encode_payment_file_reply(reply: &BatchReply) -> wire::PaymentFileReply {
    let status = reply.outcome.status;
    wire::PaymentFileReply {
        result: Some(wire::Result {
            timestamp: reply.outcome.timestamp.get(),
            status: u32::from(status.number()),
            name: status.name().to_owned(),
        }),
        entry: reply.entry.as_deref().map(encode_payment_file_entry),
    }
}

/// Decodes the payment file registry's reply to a command. Returns `None` if this release does not support the reply.
pub fn decode_payment_file_reply(message: wire::PaymentFileReply) -> Option<BatchReply> {
    let result = message.result?;
    let status = BatchStatus::from_number(u16::try_from(result.status).ok()?)?;
    Some(BatchReply {
        outcome: TimestampedStatus { timestamp: Timestamp::new(result.timestamp), status },
        entry: match message.entry {
            Some(entry_msg) => Some(Box::new(decode_payment_file_entry(&entry_msg)?)),
            None => None,
        },
    })
}

pub(crate) fn new_payment_files_client(channel: AuthChannel) -> BatchesClient<AuthChannel> {
    BatchesClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

impl Client {
    /// Sends a command to the payment file registry. A retry after a lost response returns `exists` or the
    /// file's current state.
    pub async fn submit_payment_file_command(
        &self,
        order: &BatchOperation,
    ) -> Result<BatchReply, ClientError> {
        let message = encode_payment_file_command(order);
        decode_payment_file_reply(
            call!(self.submit_with_retry, new_payment_files_client.order(message)).await?,
        )
        .ok_or(UNSUPPORTED_REGISTRY_ENTRY_ERROR)
    }

    /// Returns at most [`REGISTRY_ENTRIES_PER_PAGE_MAX`] registered payment files whose keys follow `after`, and the business date.
    pub async fn list_payment_files(
        &self,
        after: u128,
        message_id: &str,
    ) -> Result<(Vec<BatchEntry>, Option<BusinessDate>), ClientError> {
        let message = wire::PaymentFileQuery {
            after: u128_to_wire(after),
            message_id: message_id.to_owned(),
            limit: REGISTRY_ENTRIES_PER_PAGE_MAX,
        };
        let list = call!(self.call_with_retry, new_payment_files_client.list(message)).await?;
        let entries: Option<_> = list.entries.iter().map(decode_payment_file_entry).collect();
        Ok((entries.ok_or(UNSUPPORTED_REGISTRY_ENTRY_ERROR)?, list.business_date.map(BusinessDate::new)))
    }

    /// Returns the standing instructions (recurring payments) that match the filter.
    pub async fn standing_instructions(
        &self,
        which: InstructionFilter,
    ) -> Result<StandingInstructionListing, ClientError> {
        let mut all = StandingInstructionListing::default();
        loop {
            let after = all.found.last().map_or_default(|last| last.name.clone());
            let is_first = after.is_empty();
            let message = wire::StandingInstructionQuery {
                after,
                of_day: which == InstructionFilter::OfDay,
                debit_account_id: if let InstructionFilter::OfPayer(payer) = which {
                    Some(payer.get().into())
                } else {
                    None
                },
                limit: REGISTRY_ENTRIES_PER_PAGE_MAX,
            };
            let list = call!(self.call_with_retry, new_payment_files_client.standing(message)).await?;
            if is_first {
                all.begun = BusinessDate::new(list.begun);
                all.next_on = list.next_on.map(BusinessDate::new);
            }
            if list.instructions.is_empty() {
                return Ok(all);
            }
            let page: Option<Vec<Instruction>> =
                list.instructions.into_iter().map(decode_standing_instruction).collect();
            all.found.extend(page.ok_or(UNSUPPORTED_REGISTRY_ENTRY_ERROR)?);
        }
    }

    /// Returns the amounts moved by the given events of a loan.
    pub async fn loan_event_amounts(
        &self,
        loan: LoanNumber,
        events: &[u128],
    ) -> Result<LoanEventAmounts, ClientError> {
        let message = wire::LoanEventAmountsRequest {
            loan: u128_to_wire(loan.get()),
            events: events.iter().map(|event| (*event).into()).collect(),
        };
        let response = call!(self.call_with_retry, new_payment_files_client.moved(message)).await?;
        if response.amounts.len() != events.len() {
            return Err(ClientError::Garbled("expected one amount per event"));
        }
        Ok(LoanEventAmounts {
            account: response.account_id.map(|id| AccountId::new(u128_from_wire(Some(id)))),
            amounts: response
                .amounts
                .into_iter()
                .map(|response| response.amount.map(|amount| u128_from_wire(Some(amount))))
                .collect(),
            collects_in_full: response.collects_in_full,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::LoanNumber;

    #[test]
    fn payment_file_commands_and_replies_round_trip() {
        let file = BatchFile {
            key: u128::MAX - 7,
            message_id: "M-1".to_owned(),
            content: [3; 32],
            acceptance: BatchAcceptanceMode::Held,
            items: 9,
            sum: Amount::new(1 << 100),
            first_on: BusinessDate::new(-3),
            needs_release: true,
            ..BatchFile::default()
        };
        let by = || "anna".to_owned();
        let progress = BatchProgress { position: 5, taken: 2, taken_sum: Amount::new(7), refused: 1 };
        let report = |next| BatchOperation::Report { key: 1, progress, next };
        for command in [
            BatchOperation::Enter(Box::new(file.clone())),
            BatchOperation::Release { key: 1, by: by() },
            BatchOperation::Cancel { key: 2, by: by() },
            report(BatchNextStep::GoesOn),
            report(BatchNextStep::WaitsFor(BusinessDate::ZERO)),
            report(BatchNextStep::Done),
            BatchOperation::Decide { key: 3, decision: BatchReservationDecision::Post },
            BatchOperation::Decide { key: 3, decision: BatchReservationDecision::Void },
            BatchOperation::Instruct(Box::new(Instruction {
                name: "RENT".to_owned(),
                debit_account_id: AccountId::new(1 << 70),
                credit_account_id: AccountId::new(0),
                loan_id: LoanNumber(9),
                amount: None,
                ledger: LedgerCode::new(156),
                first_on: BusinessDate::new(20_000),
                every: Period { unit: PeriodUnit::Week, every: 2 },
                last_on: Some(BusinessDate::new(20_100)),
                given_by: by(),
                cancelled_by: String::new(),
            })),
            BatchOperation::Withdraw { name: "RENT".to_owned(), by: by() },
            BatchOperation::Begin { day: BusinessDate::new(20_001) },
        ] {
            assert_eq!(decode_payment_file_command(encode_payment_file_command(&command)), Some(command));
        }
        assert_eq!(decode_payment_file_command(wire::PaymentFileCommand { order: None }), None);
        let stored_entry = BatchEntry {
            file,
            state: BatchState::Voids,
            next_on: BusinessDate::new(20_000),
            released_by: by(),
            cancelled_by: by(),
            progress,
            submitted_at: Timestamp::new(4),
            changed_at: Timestamp::new(5),
            goes_since: Timestamp::new(8),
            goes_from: 3,
        };
        let outcome = TimestampedStatus { timestamp: Timestamp::new(9), status: BatchStatus::AlreadyDecided };
        for entry in [None, Some(Box::new(stored_entry))] {
            let expected_reply = BatchReply { outcome, entry };
            assert_eq!(
                decode_payment_file_reply(encode_payment_file_reply(&expected_reply)),
                Some(expected_reply)
            );
        }
        let invalid =
            wire::PaymentFileMetadata { content: vec![1; 31], ..wire::PaymentFileMetadata::default() };
        assert_eq!(
            decode_payment_file_command(wire::PaymentFileCommand {
                order: Some(RegistryAction::Enter(invalid))
            }),
            None
        );
    }
}
