//! Validates commands before they enter a shard's log: every replica must be able to decode them, and they
//! must be within their limits.

use crate::books::command::{CrossShardStep, LedgerCommand, ShardCommand};
use crate::books::products::loan_or_agreement_kind;
use crate::caller::CALLER_BYTES_MAX;
use crate::cross_shard_transfer::ranges::AcceptedRange;
use crate::cross_shard_transfer::steps::{self, LegDecision, LegEnd, TRANSFERS_PER_STEP_MAX};
use crate::error::CommandRecordsError;
use crate::id_entries::{
    self, BackfillStage, ForwardingRecordChange, ID_ENTRY_BYTES, SingleByteEncoding as _,
};
use crate::kind::{self, BodyLayout};
use crate::lending_quotas::QuotaCommand;
use crate::slot_check::TRAILER_BYTES;
use crate::transaction::{Step, decode_steps};
use fen_access::allowed_sums::DailyLimitCommand;
use fen_access::shard_grants::GrantsUpdate;
use fen_api::records::RECORD_BYTES;
use fen_base::entry_batch::{BODY_BYTES_MAX, PackedCommand};
use fen_base::error::ServeError;
use fen_book::agreement::command::AgreementCommand;
use fen_book::clearing::clearing_account;
use fen_book::id_homes::IdRegistration;
use fen_book::loan::command::LoanCommand;
use fen_book::non_money::BODY_MAX;
use fen_book::{EVENTS_MAX, Transfer, TransferId};

// The largest batch still fits into a log entry with its slot check and its caller.
const _: () = assert!(EVENTS_MAX * RECORD_BYTES + TRAILER_BYTES + CALLER_BYTES_MAX <= BODY_BYTES_MAX);

/// Rejects any command that the state machine could not decode.
pub(super) fn check_command_decodes(command: &PackedCommand) -> Result<(), ServeError> {
    let body = &command.body[..];
    let check_inner = |kind, body: &[u8]| {
        check_command_decodes(&PackedCommand { kind, body: command.body.slice_ref(body) })
    };
    let check_wrapped = |kind, body: &[u8]| check_inner(kind, body).and_then(|()| check_body_size(command));
    let require =
        |is_valid: bool, reason: &str| if is_valid { Ok(()) } else { Err(ServeError::invalid_input(reason)) };
    match ShardCommand::decode(command.kind, body).map_err(ServeError::invalid_input)? {
        ShardCommand::Described(described) => check_wrapped(described.kind, described.body),
        ShardCommand::SlotChecked(checked) => check_wrapped(checked.kind, checked.body),
        ShardCommand::IdentifiedSetting(setting) => check_wrapped(setting.kind, setting.body),
        ShardCommand::DayEndWithLoanIds(chunk) => check_wrapped(kind::LOANS, chunk.day_end),
        ShardCommand::ConditionalProduct(product) => {
            check_inner(loan_or_agreement_kind(product.command), product.command)
        }
        ShardCommand::Split(..) => Ok(()),
        ShardCommand::CustomerRecords(_) => {
            require(body.len() <= BODY_BYTES_MAX, "malformed customer command")
        }
        // The first two are never logged, and only the batcher adds the third.
        ShardCommand::RecoveredReceivablePayment
        | ShardCommand::RecoveredReservation
        | ShardCommand::RecoveredAccounts
        | ShardCommand::SetCaller => Err(unknown_kind_error(command.kind)),
        ShardCommand::ChangeForwardingRecords => require(
            body.len() <= EVENTS_MAX * ID_ENTRY_BYTES
                && id_entries::decode::<ForwardingRecordChange>(body).is_some(),
            "malformed forwarding records",
        ),
        ShardCommand::AdvanceBackfillStage => require(
            matches!(body, [stage] if BackfillStage::from_number(*stage).is_some()),
            "malformed forwarding records",
        ),
        ShardCommand::RegisterIds => require(
            body.len() <= BODY_BYTES_MAX && body.len().is_multiple_of(size_of::<IdRegistration>()),
            "malformed id registrations",
        ),
        ShardCommand::LendingQuota => {
            require(serde_json::from_slice::<QuotaCommand>(body).is_ok(), "malformed quota command")
        }
        ShardCommand::Ledger(LedgerCommand::CrossShard(step)) => {
            check_cross_shard_step_decodes(step, command).map_err(ServeError::invalid_input)
        }
        ShardCommand::Ledger(LedgerCommand::Transactions) => require(
            body.len() <= BODY_BYTES_MAX
                && decode_steps(body)
                    .is_some_and(|steps| steps.iter().all(|(step, _)| *step != Step::Repeat)),
            "malformed transaction",
        ),
        ShardCommand::Ledger(LedgerCommand::ActivateBehaviour) => {
            require(body.len() == 2, "a behaviour version must be two bytes")
        }
        ShardCommand::Ledger(LedgerCommand::ReplaceGrants) => require(
            body.len() <= BODY_MAX && serde_json::from_slice::<GrantsUpdate>(body).is_ok(),
            "malformed grants update",
        ),
        ShardCommand::Ledger(LedgerCommand::DailyAllowance) => require(
            body.len() <= BODY_MAX && serde_json::from_slice::<DailyLimitCommand>(body).is_ok(),
            "malformed daily total command",
        ),
        ShardCommand::Ledger(LedgerCommand::Book) => check_book_command_decodes(command),
    }
}

fn unknown_kind_error(number: u16) -> ServeError {
    ServeError::invalid_input(format!("command {number} is not known to this release"))
}

/// Like [`check_command_decodes`], for the book's own commands.
fn check_book_command_decodes(command: &PackedCommand) -> Result<(), ServeError> {
    let record_bytes = kind::body_layout(command.kind).ok_or_else(|| unknown_kind_error(command.kind))?;
    check_body_size(command)?;
    match record_bytes {
        BodyLayout::Opaque if command.kind == kind::AGREEMENTS => {
            AgreementCommand::decode(&command.body).map(drop).map_err(ServeError::invalid_input)
        }
        BodyLayout::Opaque => LoanCommand::check(&command.body).map_err(ServeError::invalid_input),
        BodyLayout::Fixed { record_bytes: bytes, record_count_max: max } => {
            let records = command.body.len() / bytes.max(1);
            if command.body.len() != records * bytes {
                let reason = format!("{} bytes is not a multiple of the record size", command.body.len());
                return Err(ServeError::invalid_input(reason));
            }
            if records > max {
                return Err(ServeError::limit_exceeded(
                    max,
                    format!("{records} events exceed the maximum of {max} per command"),
                ));
            }
            Ok(())
        }
    }
}

fn check_body_size(command: &PackedCommand) -> Result<(), ServeError> {
    if command.body.len() > BODY_BYTES_MAX {
        return Err(ServeError::limit_exceeded(
            BODY_BYTES_MAX,
            format!("{} bytes exceed the maximum of {BODY_BYTES_MAX} per command", command.body.len()),
        ));
    }
    Ok(())
}

/// Like [`check_command_decodes`], for cross-shard steps.
fn check_cross_shard_step_decodes(
    step: CrossShardStep,
    command: &PackedCommand,
) -> Result<(), CommandRecordsError> {
    let ((source, target), rest) =
        (steps::decode_source_and_target(&command.body), command.body.get(steps::STEP_HEADER_BYTES..));
    let (steps, max) = match step {
        CrossShardStep::Reserve | CrossShardStep::RepeatReserve => {
            let events = steps::iter_unaligned_records::<Transfer>(&command.body)
                .ok_or(CommandRecordsError::Malformed)?;
            (events.len(), EVENTS_MAX)
        }
        CrossShardStep::ApplyLeg | CrossShardStep::AbandonLeg => {
            let mut legs = rest
                .and_then(steps::iter_unaligned_records::<Transfer>)
                .ok_or(CommandRecordsError::Malformed)?;
            let count = legs.len();
            if legs.any(|leg| clearing_account(source, target, leg.ledger).is_none()) {
                return Err(CommandRecordsError::Malformed);
            }
            (count, TRANSFERS_PER_STEP_MAX)
        }
        CrossShardStep::Decide => {
            let mut verdicts = steps::iter_unaligned_records::<LegDecision>(&command.body)
                .ok_or(CommandRecordsError::Malformed)?;
            let count = verdicts.len();
            if verdicts.any(|verdict| verdict.status().is_none()) {
                return Err(CommandRecordsError::Malformed);
            }
            (count, TRANSFERS_PER_STEP_MAX)
        }
        CrossShardStep::AcceptRanges => {
            let ranges = steps::iter_unaligned_records::<AcceptedRange>(&command.body)
                .ok_or(CommandRecordsError::Malformed)?;
            let payments = ranges.map(|range| range.payment_count.max(1)).fold(0, u64::saturating_add);
            (usize::try_from(payments).unwrap_or(usize::MAX), TRANSFERS_PER_STEP_MAX)
        }
        CrossShardStep::EndLeg => (
            rest.and_then(steps::iter_unaligned_records::<LegEnd>)
                .ok_or(CommandRecordsError::Malformed)?
                .len(),
            TRANSFERS_PER_STEP_MAX,
        ),
        CrossShardStep::RecordLegEnd => (
            steps::iter_unaligned_records::<TransferId>(&command.body)
                .ok_or(CommandRecordsError::Malformed)?
                .len(),
            TRANSFERS_PER_STEP_MAX,
        ),
    };
    if steps > max { Err(CommandRecordsError::TooManySteps { steps, max }) } else { Ok(()) }
}
