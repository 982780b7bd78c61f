//! What may enter a shard's log: commands that every member can read, within their limits.

use crate::entry_batch::{BODY_BYTES_MAX, PackedCommand};
use crate::fault::ServeFault;
use crate::shard::books::split_order::{self, SplitOrder};
use crate::shard::crossing::orders::{self, LegEnd, STEP_MAX, Verdict};
use crate::shard::kind::{self, RecordBytes};
use fen_access::allowed_sums::SumOrder;
use fen_access::shard_grants::Update;
use fen_book::agreement::command::AgreementCommand;
use fen_book::clearing::clearing_account;
use fen_book::loan::command::LoanCommand;
use fen_book::non_money::BODY_MAX;
use fen_book::{EVENTS_MAX, Transfer, TransferId};

/// Nothing enters the log that the machine could not read.
pub(super) fn check(command: &PackedCommand) -> Result<(), ServeFault> {
    if orders::kind::is_a_step(command.kind) {
        return check_step(command).map_err(ServeFault::Refused);
    }
    if split_order::kind::is_a_split_order(command.kind) {
        let is_whole = command.body.len() == size_of::<SplitOrder>();
        let garbled = || ServeFault::Refused("a shard split that cannot be read".to_owned());
        return if is_whole { Ok(()) } else { Err(garbled()) };
    }
    let refused = |reason: String| Err(ServeFault::Refused(reason));
    if command.kind == orders::kind::GRANTS {
        let is_one =
            command.body.len() <= BODY_MAX && serde_json::from_slice::<Update>(&command.body).is_ok();
        return if is_one { Ok(()) } else { refused("grants that cannot be read".to_owned()) };
    }
    if command.kind == orders::kind::DAY_SUM {
        let is_one =
            command.body.len() <= BODY_MAX && serde_json::from_slice::<SumOrder>(&command.body).is_ok();
        return if is_one { Ok(()) } else { refused("a sum of a day that cannot be read".to_owned()) };
    }
    if command.kind == orders::kind::BEHAVE {
        return if command.body.len() == 2 { Ok(()) } else { refused("a version has two bytes".to_owned()) };
    }
    let Some(record_bytes) = kind::record_bytes(command.kind) else {
        return refused(format!("command {} is not known to this release", command.kind));
    };
    if command.body.len() > BODY_BYTES_MAX {
        return refused(format!(
            "{} bytes; the most in one command are {BODY_BYTES_MAX}",
            command.body.len()
        ));
    }
    match record_bytes {
        RecordBytes::Any if command.kind == kind::AGREEMENTS => {
            AgreementCommand::decode(&command.body).map(drop).map_err(ServeFault::Refused)
        }
        RecordBytes::Any => LoanCommand::check(&command.body).map_err(ServeFault::Refused),
        RecordBytes::Each { bytes, most } => {
            let records = command.body.len() / bytes.max(1);
            if command.body.len() != records * bytes {
                return refused(format!("{} bytes are not a whole number of records", command.body.len()));
            }
            if records > most {
                return refused(format!("{records} events; the most in one command are {most}"));
            }
            Ok(())
        }
    }
}

/// As [`check`], for what shards ask of each other.
fn check_step(command: &PackedCommand) -> Result<(), String> {
    let garbled = || "a step between shards that cannot be read".to_owned();
    let ((source, target), rest) = (orders::ends(&command.body), command.body.get(orders::HEAD_BYTES..));
    let (steps, most) = match command.kind {
        orders::kind::OUT => {
            let events = orders::each::<Transfer>(&command.body).ok_or_else(garbled)?;
            (events.len(), EVENTS_MAX)
        }
        orders::kind::IN | orders::kind::GIVE_UP => {
            let mut legs = rest.and_then(orders::each::<Transfer>).ok_or_else(garbled)?;
            let count = legs.len();
            if legs.any(|leg| clearing_account(source, target, leg.ledger).is_none()) {
                return Err(garbled());
            }
            (count, STEP_MAX)
        }
        orders::kind::DECIDE => {
            let mut verdicts = orders::each::<Verdict>(&command.body).ok_or_else(garbled)?;
            let count = verdicts.len();
            if verdicts.any(|verdict| verdict.status().is_none()) {
                return Err(garbled());
            }
            (count, STEP_MAX)
        }
        orders::kind::END => (rest.and_then(orders::each::<LegEnd>).ok_or_else(garbled)?.len(), STEP_MAX),
        _ended => (orders::each::<TransferId>(&command.body).ok_or_else(garbled)?.len(), STEP_MAX),
    };
    if steps > most { Err(format!("{steps} steps; the most in one command are {most}")) } else { Ok(()) }
}
