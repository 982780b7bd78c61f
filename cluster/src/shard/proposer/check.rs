//! Validates commands before they enter a shard's log: every replica must be able to decode them, and they
//! must be within their limits.

use crate::entry_batch::{BODY_BYTES_MAX, PackedCommand};
use crate::error::ServeError;
use crate::shard::books::products::{CONDITIONAL_PRODUCT_KIND, ConditionalProduct, loan_or_agreement_kind};
use crate::shard::books::split_command::{self, SplitCommand};
use crate::shard::conversion_ids::DAY_END_WITH_LOAN_IDS_KIND;
use crate::shard::cross_shard_transfer::ranges::AcceptedRange;
use crate::shard::cross_shard_transfer::steps::{self, LegDecision, LegEnd, TRANSFERS_PER_STEP_MAX};
use crate::shard::customer_records::{self, CustomerRecordsCommand};
use crate::shard::error::CommandRecordsError;
use crate::shard::id_entries;
use crate::shard::kind::{self, BodyLayout};
use crate::shard::lending_quotas::{self, QuotaCommand};
use crate::shard::setting_requests::IDENTIFIED_SETTING_KIND;
use crate::shard::slot_check::{SLOT_CHECKED_KIND, unwrap_command};
use fen_access::allowed_sums::DailyLimitCommand;
use fen_access::shard_grants::GrantsUpdate;
use fen_book::agreement::command::AgreementCommand;
use fen_book::clearing::clearing_account;
use fen_book::loan::command::LoanCommand;
use fen_book::non_money::BODY_MAX;
use fen_book::{EVENTS_MAX, Transfer, TransferId};

/// Rejects any command that the state machine could not decode.
pub(super) fn check_command_decodes(command: &PackedCommand) -> Result<(), ServeError> {
    if matches!(command.kind, SLOT_CHECKED_KIND | IDENTIFIED_SETTING_KIND | DAY_END_WITH_LOAN_IDS_KIND) {
        return check_wrapped_command_decodes(command);
    }
    if steps::kind::is_cross_shard_step_kind(command.kind) {
        return check_cross_shard_step_decodes(command).map_err(ServeError::invalid_input);
    }
    if split_command::kind::is_split_command(command.kind) {
        let has_valid_size = command.body.len() == size_of::<SplitCommand>();
        let malformed = || ServeError::invalid_input("malformed shard split command");
        return if has_valid_size { Ok(()) } else { Err(malformed()) };
    }
    let reject = |reason: &str| Err(ServeError::invalid_input(reason));
    if id_entries::is_record_command(command.kind) {
        let is_valid = id_entries::is_valid_command(command.kind, &command.body);
        return if is_valid { Ok(()) } else { reject("malformed forwarding records") };
    }
    if command.kind == steps::kind::REPLACE_GRANTS {
        let is_valid =
            command.body.len() <= BODY_MAX && serde_json::from_slice::<GrantsUpdate>(&command.body).is_ok();
        return if is_valid { Ok(()) } else { reject("malformed grants update") };
    }
    if command.kind == steps::kind::DAILY_ALLOWANCE {
        let is_valid = command.body.len() <= BODY_MAX
            && serde_json::from_slice::<DailyLimitCommand>(&command.body).is_ok();
        return if is_valid { Ok(()) } else { reject("malformed daily total command") };
    }
    if command.kind == customer_records::RECORDS_COMMAND_KIND {
        let is_valid =
            command.body.len() <= BODY_BYTES_MAX && CustomerRecordsCommand::decode(&command.body).is_some();
        return if is_valid { Ok(()) } else { reject("malformed customer command") };
    }
    if command.kind == lending_quotas::QUOTA_COMMAND_KIND {
        let is_valid = serde_json::from_slice::<QuotaCommand>(&command.body).is_ok();
        return if is_valid { Ok(()) } else { reject("malformed quota command") };
    }
    if command.kind == CONDITIONAL_PRODUCT_KIND {
        let Some(product) = ConditionalProduct::decode(&command.body) else {
            return reject("malformed conditional product command");
        };
        let body = command.body.slice_ref(product.command);
        return check_command_decodes(&PackedCommand { kind: loan_or_agreement_kind(&body), body });
    }
    if command.kind == steps::kind::ACTIVATE_BEHAVIOUR {
        return if command.body.len() == 2 {
            Ok(())
        } else {
            reject("a behaviour version must be two bytes")
        };
    }
    let Some(record_bytes) = kind::body_layout(command.kind) else {
        return reject(&format!("command {} is not known to this release", command.kind));
    };
    check_body_size(command)?;
    match record_bytes {
        BodyLayout::Opaque if command.kind == kind::AGREEMENTS => {
            AgreementCommand::decode(&command.body).map(drop).map_err(ServeError::invalid_input)
        }
        BodyLayout::Opaque => LoanCommand::check(&command.body).map_err(ServeError::invalid_input),
        BodyLayout::Fixed { record_bytes: bytes, record_count_max: max } => {
            let records = command.body.len() / bytes.max(1);
            if command.body.len() != records * bytes {
                return reject(&format!("{} bytes is not a multiple of the record size", command.body.len()));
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

/// Like [`check_command_decodes`], for a command with a slot check, a request id or loan ids.
fn check_wrapped_command_decodes(command: &PackedCommand) -> Result<(), ServeError> {
    let (number, body) = unwrap_command(command);
    if number == SLOT_CHECKED_KIND {
        return Err(ServeError::invalid_input("malformed slot check"));
    }
    if number == IDENTIFIED_SETTING_KIND {
        return Err(ServeError::invalid_input("malformed request id"));
    }
    if number == DAY_END_WITH_LOAN_IDS_KIND {
        return Err(ServeError::invalid_input("malformed loan ids"));
    }
    check_command_decodes(&PackedCommand { kind: number, body: command.body.slice_ref(body) })?;
    check_body_size(command)
}

/// Like [`check_command_decodes`], for cross-shard steps.
fn check_cross_shard_step_decodes(command: &PackedCommand) -> Result<(), CommandRecordsError> {
    let ((source, target), rest) =
        (steps::decode_source_and_target(&command.body), command.body.get(steps::STEP_HEADER_BYTES..));
    let (steps, max) = match command.kind {
        steps::kind::RESERVE_ON_SOURCE => {
            let events = steps::iter_unaligned_records::<Transfer>(&command.body)
                .ok_or(CommandRecordsError::Malformed)?;
            (events.len(), EVENTS_MAX)
        }
        steps::kind::APPLY_LEG_ON_TARGET | steps::kind::ABANDON_LEG_ON_TARGET => {
            let mut legs = rest
                .and_then(steps::iter_unaligned_records::<Transfer>)
                .ok_or(CommandRecordsError::Malformed)?;
            let count = legs.len();
            if legs.any(|leg| clearing_account(source, target, leg.ledger).is_none()) {
                return Err(CommandRecordsError::Malformed);
            }
            (count, TRANSFERS_PER_STEP_MAX)
        }
        steps::kind::DECIDE_ON_SOURCE => {
            let mut verdicts = steps::iter_unaligned_records::<LegDecision>(&command.body)
                .ok_or(CommandRecordsError::Malformed)?;
            let count = verdicts.len();
            if verdicts.any(|verdict| verdict.status().is_none()) {
                return Err(CommandRecordsError::Malformed);
            }
            (count, TRANSFERS_PER_STEP_MAX)
        }
        steps::kind::ACCEPT_RANGES_ON_SOURCE => {
            let ranges = steps::iter_unaligned_records::<AcceptedRange>(&command.body)
                .ok_or(CommandRecordsError::Malformed)?;
            let payments = ranges.map(|range| range.payment_count.max(1)).fold(0, u64::saturating_add);
            (usize::try_from(payments).unwrap_or(usize::MAX), TRANSFERS_PER_STEP_MAX)
        }
        steps::kind::END_LEG_ON_TARGET => (
            rest.and_then(steps::iter_unaligned_records::<LegEnd>)
                .ok_or(CommandRecordsError::Malformed)?
                .len(),
            TRANSFERS_PER_STEP_MAX,
        ),
        _ended => (
            steps::iter_unaligned_records::<TransferId>(&command.body)
                .ok_or(CommandRecordsError::Malformed)?
                .len(),
            TRANSFERS_PER_STEP_MAX,
        ),
    };
    if steps > max { Err(CommandRecordsError::TooManySteps { steps, max }) } else { Ok(()) }
}
