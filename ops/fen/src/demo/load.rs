//! Throughput: a load of payments between many accounts, with every batch durable before it is acknowledged.
//!
//! This is an illustration for the tour, not a benchmark: the run is short, and the output states that. Use
//! `fen bench` for measurements.

use super::format_heading;
use crate::exit::Failure;
use crate::print::count;
use fen_book::EVENTS_MAX;
use fen_ledger::Ledger;
use fen_loadgen::NoProgress;
use fen_loadgen::drive::{LoadConfig, drive_load, open_accounts};
use fen_loadgen::workload::Workload;

const ACCOUNT_COUNT: u64 = 100_000;
/// Number of batches. Smaller in an unoptimised build, so that the tour does not take minutes.
const BATCH_COUNT: u64 = if cfg!(debug_assertions) { 10 } else { 120 };
/// Maximum number of batches in flight, so that both the disk and the book stay busy.
const IN_FLIGHT_MAX: u32 = 8;

/// The result of the load.
pub(super) struct LoadReport {
    /// The number of transfers posted.
    pub(super) transfers: u64,
    seconds: f64,
}

/// Opens the accounts and posts payments between them.
pub(super) fn run(ledger: &Ledger) -> Result<LoadReport, Failure> {
    // The seed is fixed, so that every tour posts the same payments.
    let workload = Workload::plain(1, ACCOUNT_COUNT, u32::try_from(EVENTS_MAX).unwrap_or(u32::MAX));
    open_accounts(ledger, &workload, &NoProgress)?;
    let load = LoadConfig { in_flight: IN_FLIGHT_MAX, ..LoadConfig::new(&workload, 0..BATCH_COUNT) };
    let result = drive_load(ledger, &load, &NoProgress)?;
    Ok(LoadReport { transfers: result.created_transfer_count, seconds: result.elapsed.as_secs_f64() })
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
