//! Throughput: a load of payments between many accounts, with every batch durable before it is acknowledged.
//!
//! This is an illustration for the tour, not a benchmark: the run is short, and the output states that. Use
//! `fen bench` for measurements.

use super::bank_day::{sample_account, sample_transfer};
use super::format_heading;
use crate::errors::ledger_stopped_failure;
use crate::exit::Failure;
use crate::print::count;
use fen_book::{AccountFlags, AccountId, EVENTS_MAX};
use fen_ledger::{Body, Ledger};
use std::collections::VecDeque;
use std::time::Instant;

const ACCOUNT_COUNT: u128 = 100_000;
/// Number of batches. Smaller in an unoptimised build, so that the tour does not take minutes.
const BATCH_COUNT: u128 = if cfg!(debug_assertions) { 10 } else { 120 };
/// Maximum number of batches in flight, so that both the disk and the book stay busy.
const IN_FLIGHT_MAX: usize = 8;
const FIRST_ID: u128 = 1 << 64;

/// The result of the load.
pub(super) struct LoadReport {
    /// The number of transfers posted.
    pub(super) transfers: u64,
    seconds: f64,
}

/// Opens the accounts and posts payments between them.
pub(super) fn run(ledger: &Ledger) -> Result<LoadReport, Failure> {
    let ids: Vec<u128> = (0..ACCOUNT_COUNT).collect();
    for ids in ids.chunks(EVENTS_MAX) {
        let accounts: Vec<_> =
            ids.iter().map(|index| sample_account(customer_account_id(*index), AccountFlags::NONE)).collect();
        ledger.create_accounts(&accounts).map_err(|error| ledger_stopped_failure(&error))?;
    }
    let batches: Vec<Body> = (0..BATCH_COUNT).map(build_payment_batch).collect();
    let started = Instant::now();
    let mut in_flight = VecDeque::new();
    let mut transfers = 0_u64;
    let mut await_batch = |ticket: fen_ledger::Ticket| -> Result<(), Failure> {
        let reply = ticket.wait().map_err(|error| ledger_stopped_failure(&error))?;
        let fen_ledger::Reply::Transfers(outcomes) = reply else {
            return Err(Failure::rejected("unexpected reply type from the ledger"));
        };
        let created =
            |status: fen_book::CreateTransferStatus| status == fen_book::CreateTransferStatus::Created;
        transfers += outcomes.iter().filter(|outcome| created(outcome.status)).count() as u64;
        Ok(())
    };
    for body in batches {
        if in_flight.len() == IN_FLIGHT_MAX {
            in_flight.pop_front().map_or(Ok(()), &mut await_batch)?;
        }
        in_flight.push_back(ledger.submit(body).map_err(|error| ledger_stopped_failure(&error))?);
    }
    in_flight.into_iter().try_for_each(await_batch)?;
    Ok(LoadReport { transfers, seconds: started.elapsed().as_secs_f64() })
}

fn customer_account_id(index: u128) -> AccountId {
    AccountId::new((1_000 + index) << 64 | 1)
}

/// Builds a batch of payments derived from its number, so that every tour posts the same ones.
fn build_payment_batch(number: u128) -> Body {
    let events = EVENTS_MAX as u128;
    let first = number * events;
    let payments = (first..first + events).map(|index| {
        let from = index.wrapping_mul(2_654_435_761) % ACCOUNT_COUNT;
        let to = (from + 1 + index % (ACCOUNT_COUNT - 1)) % ACCOUNT_COUNT;
        sample_transfer(
            FIRST_ID + index,
            customer_account_id(from),
            customer_account_id(to),
            1 + index % 10_000,
        )
    });
    Body::Transfers(payments.collect())
}

impl LoadReport {
    /// Returns the transfers posted per second.
    pub(super) fn per_second(&self) -> f64 {
        // The tour's counts are far below 2^52, above which a float would round them.
        f64::from(u32::try_from(self.transfers).unwrap_or(u32::MAX)) / self.seconds.max(1e-9)
    }

    pub(super) fn to_text(&self) -> String {
        let build = if cfg!(debug_assertions) {
            " This build is not optimised: cargo run --release -- demo."
        } else if env!("FEN_PROFILE") == "quick" {
            " This is a quick build; a full one is faster."
        } else {
            ""
        };
        let rate = format!("{:.0}", self.per_second()).parse::<u64>().unwrap_or_default();
        format!(
            "{}{} payments between {} accounts in {:.2} s: {} per second, each durable before it was \
             acknowledged.\nThis is a short run inside the tour's process; use `fen bench` for real \
             measurements.{build}\n",
            format_heading("10. Throughput"),
            count(self.transfers),
            count(ACCOUNT_COUNT),
            self.seconds,
            count(rate),
        )
    }
}
