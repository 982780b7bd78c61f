//! Runs the same transfers on PostgreSQL, in batches or one by one from many clients.
//!
//! **Invariants.** Batch `n` is the same one that Fen gets, from the same workload. A run counts only if the
//! database holds as many transfers as were acknowledged, and debits equal credits.

use crate::error::{CompareResult, Error};
use crate::server::PostgresServer;
use fen_loadgen::workload::Workload;
use postgres::Client;
use std::io::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use uuid::Uuid;

/// The tables and functions for accounts and transfers.
pub(crate) const BANK_SCHEMA_SQL: &str = include_str!("../sql/bank.sql");

/// Returns the transfers per second, after verifying that the database holds all of them.
pub(crate) fn measure_postgres_throughput(
    server: &PostgresServer,
    workload: &Workload,
    batches: u64,
    clients: u32,
) -> CompareResult<f64> {
    let mut client = server.connect()?;
    client.batch_execute(BANK_SCHEMA_SQL)?;
    insert_accounts(&mut client, workload)?;
    vacuum_and_checkpoint(&mut client)?;
    let next = AtomicU64::new(0);
    let connections = (0..clients).map(|_| server.connect()).collect::<CompareResult<Vec<_>>>()?;
    let started = Instant::now();
    let done: u64 = std::thread::scope(|scope| {
        let handles: Vec<_> = connections
            .into_iter()
            .map(|connection| scope.spawn(|| send_transfer_batches(connection, workload, &next, batches)))
            .collect();
        handles
            .into_iter()
            .map(|thread| {
                thread.join().map_err(|_| Error::Verification("a client thread panicked".to_owned()))?
            })
            .sum::<CompareResult<u64>>()
    })?;
    let elapsed = started.elapsed();
    check_stored_transfers(&mut client, done)?;
    #[allow(clippy::cast_precision_loss, reason = "the counts of a run are far below 2^52")]
    let done = done as f64;
    Ok(done / elapsed.as_secs_f64())
}

/// Finishes all background work from loading, so that none of it is timed.
pub(crate) fn vacuum_and_checkpoint(client: &mut Client) -> CompareResult<()> {
    // Separate statements: a vacuum cannot run inside a transaction.
    client.batch_execute("vacuum analyze")?;
    client.batch_execute("checkpoint")?;
    Ok(())
}

fn insert_accounts(client: &mut Client, workload: &Workload) -> CompareResult<()> {
    let mut rows = client.copy_in("copy account from stdin")?;
    for number in 0..workload.accounts {
        let id = Uuid::from_u128(workload.account_id(number).get());
        writeln!(rows, "{id}\t156\t1\t0\t0\t0").map_err(|error| Error::Verification(error.to_string()))?;
    }
    rows.finish()?;
    Ok(())
}

fn send_transfer_batches(
    mut client: Client,
    workload: &Workload,
    next: &AtomicU64,
    batches: u64,
) -> CompareResult<u64> {
    let one_by_one = workload.batch_size == 1;
    let statement = client.prepare(if one_by_one {
        "select post_one($1, $2, $3, $4)"
    } else {
        "select post_batch($1, $2, $3, $4)"
    })?;
    let mut done = 0;
    loop {
        let batch = next.fetch_add(1, Ordering::Relaxed);
        if batch >= batches {
            return Ok(done);
        }
        let (mut ids, mut debits, mut credits, mut amounts) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for transfer in workload.batch_transfers(batch) {
            ids.push(Uuid::from_u128(transfer.id.get()));
            debits.push(Uuid::from_u128(transfer.debit_account_id.get()));
            credits.push(Uuid::from_u128(transfer.credit_account_id.get()));
            amounts.push(
                i64::try_from(transfer.amount.get())
                    .map_err(|error| Error::Verification(error.to_string()))?,
            );
        }
        if one_by_one {
            let row = client.query_one(&statement, &[&ids[0], &debits[0], &credits[0], &amounts[0]])?;
            done += u64::from(row.get::<_, bool>(0));
        } else {
            let row = client.query_one(&statement, &[&ids, &debits, &credits, &amounts])?;
            done += u64::try_from(row.get::<_, i64>(0)).unwrap_or(0);
        }
    }
}

/// Checks that the database holds all acknowledged transfers.
pub(crate) fn check_stored_transfers(client: &mut Client, transfers: u64) -> CompareResult<()> {
    let row = client.query_one(
        "select (select count(*) from transfer), sum(debits)::text, sum(credits)::text from account",
        &[],
    )?;
    let (stored, debits, credits): (i64, String, String) = (row.get(0), row.get(1), row.get(2));
    if u64::try_from(stored) != Ok(transfers) || debits != credits {
        return Err(Error::Verification(format!(
            "PostgreSQL holds {stored} transfers (expected {transfers}), debits {debits}, credits \
             {credits}"
        )));
    }
    Ok(())
}
