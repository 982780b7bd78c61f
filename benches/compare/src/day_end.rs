//! Runs the same day-end on Fen and on PostgreSQL, with the loans of [`fen_loadgen::loans`], a thirtieth of which fall
//! due on each day.
//!
//! **Invariants.** The amount collected over the measured days must equal, to the fen, an independent
//! calculation of what the borrowers owe. Otherwise no result is reported.

use crate::error::{CompareResult, Error};
use crate::load::runtime;
use crate::postgres_bank::SCHEMA_SQL;
use crate::postgres_server::ReplicatedPostgres;
use crate::report::Measurement;
use fen_loadgen::NoProgress;
use fen_loadgen::deployment::RunEnvironment;
use fen_loadgen::loans::{Borrowers, DISBURSEMENT_SPREAD_DAYS, day_from_march_offset};
use fen_loadgen::measure::to_f64;
use fen_loadgen::scenario::{BenchmarkPlan, Scenario, run_scenario};
use futures_util::SinkExt as _;
use std::io::{Cursor, Write as _};
use std::path::Path;
use std::time::Instant;
use tokio_postgres::Client;
use uuid::Uuid;

/// Number of day-ends that are timed.
const MEASURED_DAYS: u64 = 15;

fn plan(loans: u64) -> BenchmarkPlan {
    BenchmarkPlan { replicas: 3, loans, ..BenchmarkPlan::for_scenario(Scenario::DayEnd) }
}

/// Returns the figures of the median day. The rate counts all loans, whether or not they fall due.
fn measurement(loans: u64, median_ms: f64) -> Vec<Measurement> {
    vec![Measurement {
        per_second: to_f64(loans) * 1e3 / median_ms,
        p50_ms: median_ms,
        p99_ms: f64::NAN,
        cpu_us: f64::NAN,
    }]
}

pub(crate) fn measure_fen(program: &Path, loans: u64) -> CompareResult<Vec<Measurement>> {
    let report = run_scenario(
        &plan(loans),
        RunEnvironment { fen_binary: program, external_cluster: None },
        &NoProgress,
    )?;
    let day_end = report.day_end.filter(|_| report.verified);
    let wrong =
        || Error::Verification(format!("Fen's books are wrong: {}", report.verification_errors.join("; ")));
    Ok(measurement(loans, day_end.ok_or_else(wrong)?.median_ms))
}

/// Also returns the server's name.
pub(crate) fn measure_postgres(loans: u64) -> CompareResult<(String, Vec<Measurement>)> {
    let plan = plan(loans);
    let borrowers = Borrowers {
        seed: plan.seed,
        number_offset: plan.account_number_offset(),
        count: loans,
        auto_debit: true,
    };
    runtime()?.block_on(async {
        let server = ReplicatedPostgres::start(SCHEMA_SQL).await?;
        let (client, mut durations) = (server.connect().await?, Vec::new());
        insert_borrowers_and_loans(&client, &borrowers).await?;
        server.finish_loading().await?;
        for april_day in 0..MEASURED_DAYS {
            let (date, started) = (day_from_march_offset(31 + april_day), Instant::now());
            client.batch_execute(&format!("select day_end('{date}')")).await?;
            durations.push(started.elapsed());
        }
        check_collected_amount(&client, &borrowers).await?;
        durations.sort_unstable();
        Ok((server.name.clone(), measurement(loans, durations[durations.len() / 2].as_secs_f64() * 1e3)))
    })
}

async fn copy(client: &Client, statement: &str, rows: Vec<u8>) -> CompareResult<()> {
    let mut sink = Box::pin(client.copy_in(statement).await?);
    sink.send(Cursor::new(rows)).await?;
    Ok(sink.close().await?)
}

async fn insert_borrowers_and_loans(client: &Client, borrowers: &Borrowers) -> CompareResult<()> {
    let lent: u64 = (0..borrowers.count).map(|number| borrowers.first_loan_terms(number).principal).sum();
    let spent: u64 = (0..borrowers.count)
        .filter(|number| Borrowers::is_unfunded(*number))
        .map(|number| borrowers.first_loan_terms(number).principal)
        .sum();
    let mut rows = Vec::new();
    for number in 0..borrowers.count {
        let (id, principal) = (
            Uuid::from_u128(borrowers.account_id(number).get()),
            borrowers.first_loan_terms(number).principal,
        );
        let debits = if Borrowers::is_unfunded(number) { principal } else { 0 };
        writeln!(rows, "{id}\t156\t2\t1\t{debits}\t{principal}")?;
    }
    // The bank's own accounts, and the shop at which the defaulting borrowers spent their money.
    for (number, debits, credits) in [(1, lent, 0), (2, 0, 0), (3, 0, 0), (4, 0, spent)] {
        let id = Uuid::from_u128((u128::from(u64::MAX) << 64) | number);
        writeln!(rows, "{id}\t156\t3\t0\t{debits}\t{credits}")?;
    }
    copy(client, "copy account from stdin", std::mem::take(&mut rows)).await?;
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
        writeln!(rows, "{id}\t{account}\t{principal}\t{part}\t{rate}\t{from}\t{due}")?;
    }
    copy(
        client,
        "copy loan (id, account, outstanding, part, daily_rate, billed_through, next_due) from stdin",
        rows,
    )
    .await
}

/// Checks that the amount collected equals the amount owed.
async fn check_collected_amount(client: &Client, borrowers: &Borrowers) -> CompareResult<()> {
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
    let row = client
        .query_one(
            "select (select sum(amount)::text from transfer where code in (11, 12)),
            (select count(*) from loan where past_due_since is not null),
            sum(debits)::text, sum(credits)::text from account",
            &[],
        )
        .await?;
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
