//! Kills a process under load, as a power cut would, then reopens the ledger and checks every acknowledged
//! transfer against it.

use super::bank_day::{CASH_ACCOUNT, CNY_LEDGER, sample_account};
use super::format_heading;
use crate::errors::{ledger_stopped_failure, open};
use crate::exit::{Failure, current_program};
use crate::print::count;
use fen_book::{AccountFlags, AccountId, TransferId};
use fen_ledger::Ledger;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

/// The payee of the transfers that run during the crash.
const PAYEE_ACCOUNT: AccountId = AccountId::new(4 << 64 | 1);
/// First transfer id of this load. The earlier sections use lower ids.
const FIRST_TRANSFER_ID: u128 = 1_000_000;
const TRANSFERS_PER_BATCH: u128 = 1_000;
/// Number of batches acknowledged before the kill. One more is in flight at that time.
const ACKNOWLEDGED_BATCHES: u128 = 20;

/// The outcome of the crash.
pub(super) struct CrashReport {
    /// Transfers that the process acknowledged.
    pub(super) acknowledged_transfers: u64,
    /// Acknowledged transfers that are missing from the ledger.
    pub(super) lost_transfers: u64,
    /// Transfers counted more than once in the payee's balance.
    pub(super) duplicated_transfers: u64,
    /// The number of transfers sent without a response, and how many of them were durable.
    unacked_sent_and_durable: (u64, u64),
    /// The time taken to reopen the ledger.
    pub(super) reopen_duration_ms: f64,
    replayed_log_entries: u64,
}

/// Starts `fen exec` on the ledger, puts it under load, kills it, and checks the result.
pub(super) fn crash_and_recover(ledger_dir: &Path) -> Result<CrashReport, Failure> {
    {
        let ledger = open(ledger_dir)?;
        let payee = sample_account(PAYEE_ACCOUNT, AccountFlags::NONE);
        ledger.create_accounts(&[payee]).map_err(|error| ledger_stopped_failure(&error))?;
    }
    let mut child = start(ledger_dir)?;
    let acknowledged = send_load(&mut child);
    let killed = child.kill().and_then(|()| child.wait());
    let acknowledged = acknowledged?;
    killed.map_err(|error| Failure::unreachable(format!("cannot kill the process: {error}")))?;

    let started = Instant::now();
    let ledger = open(ledger_dir)?;
    let reopened_ms = started.elapsed().as_secs_f64() * 1_000.0;
    verify(&ledger, acknowledged, reopened_ms)
}

fn start(ledger_dir: &Path) -> Result<Child, Failure> {
    let spawn_error =
        |error: std::io::Error| Failure::unreachable(format!("cannot start a second process: {error}"));
    Command::new(current_program()?)
        .args(["exec", "--data"])
        .arg(ledger_dir)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(spawn_error)
}

/// Sends batches and counts the acknowledged transfers. The last batch is sent without waiting for its
/// response.
fn send_load(child: &mut Child) -> Result<u64, Failure> {
    let exited_early = || Failure::rejected("the process exited before it was killed");
    let mut input = child.stdin.take().ok_or_else(exited_early)?;
    let mut responses = BufReader::new(child.stdout.take().ok_or_else(exited_early)?);
    let mut acknowledged = 0_u64;
    let mut response = String::new();
    for batch in 0..=ACKNOWLEDGED_BATCHES {
        let sent = input.write_all(transfer_batch_command(batch).as_bytes()).and_then(|()| input.flush());
        sent.map_err(|_| exited_early())?;
        if batch < ACKNOWLEDGED_BATCHES {
            response.clear();
            responses.read_line(&mut response).map_err(|_| exited_early())?;
            acknowledged += response.matches("\"created\"").count() as u64;
        }
    }
    Ok(acknowledged)
}

fn batch_transfer_ids(batch: u128) -> impl Iterator<Item = u128> {
    let first = FIRST_TRANSFER_ID + batch * TRANSFERS_PER_BATCH;
    first..first + TRANSFERS_PER_BATCH
}

fn transfer_batch_command(batch: u128) -> String {
    let mut text = String::from("{\"op\":\"create_transfers\",\"events\":[");
    for (index, id) in batch_transfer_ids(batch).enumerate() {
        let comma = if index > 0 { "," } else { "" };
        write!(
            text,
            "{comma}{{\"id\":\"{id}\",\"debit_account_id\":\"{CASH_ACCOUNT}\",\"credit_account_id\":\"{PAYEE_ACCOUNT}\",\
             \"amount\":\"1\",\"ledger\":{CNY_LEDGER},\"code\":1}}"
        )
        .expect("writing to a string cannot fail");
    }
    text + "]}\n"
}

/// Counts lost and duplicated transfers. Each transfer moves one fen, so the payee's balance equals their
/// number.
fn verify(
    ledger: &Ledger,
    acknowledged_transfers: u64,
    reopen_duration_ms: f64,
) -> Result<CrashReport, Failure> {
    let count_found = |batch| -> Result<u64, Failure> {
        let ids: Vec<TransferId> = batch_transfer_ids(batch).map(TransferId::new).collect();
        let found = ledger.lookup_transfers(&ids).map_err(|error| ledger_stopped_failure(&error))?;
        Ok(found.iter().flatten().count() as u64)
    };
    let acknowledged_found = (0..ACKNOWLEDGED_BATCHES).map(count_found).sum::<Result<u64, _>>()?;
    let unacknowledged_found = count_found(ACKNOWLEDGED_BATCHES)?;
    let payee = ledger.lookup_accounts(&[PAYEE_ACCOUNT]).map_err(|error| ledger_stopped_failure(&error))?;
    let paid = payee.into_iter().flatten().next().map_or(0, |account| account.credits_posted.get());
    let paid = u64::try_from(paid).unwrap_or(u64::MAX);
    let unacknowledged = u64::try_from(TRANSFERS_PER_BATCH).unwrap_or_default();
    Ok(CrashReport {
        acknowledged_transfers,
        lost_transfers: acknowledged_transfers.saturating_sub(acknowledged_found),
        duplicated_transfers: paid.abs_diff(acknowledged_found + unacknowledged_found),
        unacked_sent_and_durable: (unacknowledged, unacknowledged_found),
        reopen_duration_ms,
        replayed_log_entries: ledger.recovery().replayed_entries,
    })
}

impl CrashReport {
    pub(super) fn to_text(&self) -> String {
        let (sent, durable) = self.unacked_sent_and_durable;
        format!(
            "{}A second process posts batches of {} to this ledger, each acknowledged only once it \
             is durable.\nAfter {} responses, with one batch in flight, it is killed (signal 9). \
             After reopening:\n\n  acknowledged {:>10}\n  lost         {:>10}\n  doubled      \
             {:>10}\n\nOf the in-flight batch, {} of {} were durable; a client retries it and gets \
             `exists` for those.\nThe ledger was open again after {:.0} ms, with {} log entries \
             replayed.\n",
            format_heading("9. Crash recovery"),
            count(u64::try_from(TRANSFERS_PER_BATCH).unwrap_or_default()),
            count(u64::try_from(ACKNOWLEDGED_BATCHES).unwrap_or_default()),
            count(self.acknowledged_transfers),
            count(self.lost_transfers),
            count(self.duplicated_transfers),
            count(durable),
            count(sent),
            self.reopen_duration_ms,
            count(self.replayed_log_entries),
        )
    }
}
