//! Runs the same day-end on PostgreSQL, with the loans of [`fen_loadgen::loans`], a thirtieth of which fall
//! due on each day.
//!
//! **Invariants.** The amount collected over the measured days must equal, to the fen, an independent
//! calculation of what the borrowers owe. Otherwise no result is reported.

use crate::error::{CompareResult, Error};
use crate::server::PostgresServer;
use crate::transfers::{BANK_SCHEMA_SQL, vacuum_and_checkpoint};
use fen_loadgen::loans::{Borrowers, DISBURSEMENT_SPREAD_DAYS, day_from_march_offset};
use postgres::Client;
use std::io::Write;
use std::time::{Duration, Instant};
use uuid::Uuid;

const LOANS_SQL: &str = include_str!("../sql/loans.sql");

/// Number of day-ends that are timed.
const MEASURED_DAYS: u64 = 15;

/// Returns the median duration of a day-end.
pub(crate) fn run(server: &PostgresServer, borrowers: &Borrowers) -> CompareResult<Duration> {
    let mut client = server.connect()?;
    client.batch_execute(BANK_SCHEMA_SQL)?;
    client.batch_execute(LOANS_SQL)?;
    insert_borrowers_and_loans(&mut client, borrowers)?;
    vacuum_and_checkpoint(&mut client)?;
    let mut durations = Vec::new();
    for april_day in 0..MEASURED_DAYS {
        let date = day_from_march_offset(31 + april_day);
        let started = Instant::now();
        client.execute(&format!("select day_end('{date}')"), &[])?;
        durations.push(started.elapsed());
    }
    check_collected_amount(&mut client, borrowers)?;
    durations.sort_unstable();
    durations
        .get(durations.len() / 2)
        .copied()
        .ok_or_else(|| Error::Verification("no day was closed".to_owned()))
}

fn insert_borrowers_and_loans(client: &mut Client, borrowers: &Borrowers) -> CompareResult<()> {
    let write_error = |error: std::io::Error| Error::Verification(error.to_string());
    let lent: u64 = (0..borrowers.count).map(|number| borrowers.first_loan_terms(number).principal).sum();
    let spent: u64 = (0..borrowers.count)
        .filter(|number| Borrowers::is_unfunded(*number))
        .map(|number| borrowers.first_loan_terms(number).principal)
        .sum();
    let mut rows = client.copy_in("copy account from stdin")?;
    for number in 0..borrowers.count {
        let (id, principal) = (
            Uuid::from_u128(borrowers.account_id(number).get()),
            borrowers.first_loan_terms(number).principal,
        );
        let debits = if Borrowers::is_unfunded(number) { principal } else { 0 };
        writeln!(rows, "{id}\t156\t2\t1\t{debits}\t{principal}").map_err(write_error)?;
    }
    // The bank's own accounts, and the shop at which the defaulting borrowers spent their money.
    for (number, debits, credits) in [(1, lent, 0), (2, 0, 0), (3, 0, 0), (4, 0, spent)] {
        let id = Uuid::from_u128((u128::from(u64::MAX) << 64) | number);
        writeln!(rows, "{id}\t156\t3\t0\t{debits}\t{credits}").map_err(write_error)?;
    }
    rows.finish()?;
    let mut rows = client.copy_in(
        "copy loan (id, account, outstanding, part, daily_rate, billed_through, next_due) from stdin",
    )?;
    for number in 0..borrowers.count {
        let terms = borrowers.first_loan_terms(number);
        let (id, account) = (
            Uuid::from_u128(borrowers.loan_id(number, 0).get()),
            Uuid::from_u128(borrowers.account_id(number).get()),
        );
        let (from, due) = (
            day_from_march_offset(Borrowers::disbursement_day(number)),
            day_from_march_offset(Borrowers::disbursement_day(number) + 31),
        );
        let (principal, part, rate) =
            (terms.principal, terms.first_instalment().principal, terms.daily_rate_bps);
        writeln!(rows, "{id}\t{account}\t{principal}\t{part}\t{rate}\t{from}\t{due}").map_err(write_error)?;
    }
    rows.finish()?;
    Ok(())
}

/// Checks that the amount collected equals the amount owed.
fn check_collected_amount(client: &mut Client, borrowers: &Borrowers) -> CompareResult<()> {
    let due = (0..borrowers.count)
        .filter(|number| Borrowers::disbursement_day(*number) < MEASURED_DAYS.min(DISBURSEMENT_SPREAD_DAYS));
    let (mut owed, mut expected_overdue) = (0, 0);
    for number in due {
        if Borrowers::is_unfunded(number) {
            expected_overdue += 1;
        } else {
            owed += borrowers.first_loan_terms(number).first_instalment().total();
        }
    }
    let row = client.query_one(
        "select (select sum(amount)::text from transfer where code in (11, 12)),
            (select count(*) from loan where past_due_since is not null),
            sum(debits)::text, sum(credits)::text from account",
        &[],
    )?;
    let (collected, overdue, debits, credits): (Option<String>, i64, String, String) =
        (row.get(0), row.get(1), row.get(2), row.get(3));
    let collected = collected.unwrap_or_else(|| "0".to_owned());
    if collected != owed.to_string() || overdue != expected_overdue || debits != credits {
        return Err(Error::Verification(format!(
            "PostgreSQL collected {collected} fen (expected {owed}), {overdue} loans are overdue \
             (expected {expected_overdue}), debits {debits}, credits {credits}"
        )));
    }
    Ok(())
}
