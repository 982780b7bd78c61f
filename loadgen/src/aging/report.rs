//! The results of `fen bench aging`, and the cost of a bank's loans that follows from them.

use crate::charts::format_compact_number;
use crate::cost::{ExtraAccountResources, Usage, read_report_from_last_line};
use crate::error::{LoadError, LoadResult};
use crate::machine::Machine;
use crate::measure::{ratio_or_zero, to_f64};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::Path;

/// The measurements of one simulated year of `fen bench aging`.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct AgingYear {
    /// The number of the year, from 1.
    pub year: u32,
    /// The number of loans open at the end of the year.
    pub open_loans: u64,
    /// The number of loans repaid or written off in this and all earlier years.
    pub closed_loans: u64,
    /// The number of closed loans that the ledger has evicted from memory by the end of the year.
    #[serde(rename = "retired_loans")]
    pub loans_evicted_from_memory: u64,
    /// The loans disbursed during the year.
    pub disbursed_loans: u64,
    /// The process's mean resident memory over the year's last 60 days.
    pub resident_bytes: u64,
    /// Disbursements, write-offs and loans changed by day-end, per second.
    #[serde(rename = "per_second")]
    pub loan_operations_per_second: f64,
    /// The time from opening the ledger to its first reply, after a normal shutdown.
    pub restart_ms: f64,
    /// The CPU time of the year, including that of the load generator.
    pub cpu_seconds: f64,
    /// The ledger's disk usage at the end of the year, excluding its write-ahead log.
    pub disk_bytes: u64,
}

/// The results of `fen bench aging`: a microloan ledger's resource usage and speed, year by year.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct AgingReport {
    /// Whether the ledgers hold exactly what was acknowledged. Otherwise `years` is empty.
    pub verified: bool,
    /// The errors that verification found.
    pub problems: Vec<String>,
    /// The commit that was measured.
    pub commit: String,
    /// The machine on which the benchmark ran.
    pub machine: Machine,
    /// The number of borrowers.
    pub borrowers: u64,
    /// Resident memory after the borrowers' accounts were opened, before any loan was disbursed.
    pub resident_bytes_without_loans: u64,
    /// The measurements of each simulated year, in order.
    pub years: Vec<AgingYear>,
    /// The aged ledger's throughput in one extra year, divided by that of a new ledger in its second year.
    /// The two ran alternately. `None` for a run of less than three years.
    #[serde(default)]
    pub paired_throughput_ratio: Option<f64>,
    /// The aged ledger's restart time divided by that of a two-year-old ledger, as the median over
    /// alternating restarts. `None` for a run of less than three years.
    #[serde(default)]
    pub paired_restart_ratio: Option<f64>,
}

impl AgingReport {
    /// Reads a report printed by `fen bench aging --json`.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or holds no such report.
    pub fn read(path: &Path) -> LoadResult<Self> {
        read_report_from_last_line(path, "fen bench aging --json")
    }

    /// Returns the extra memory, CPU and disk that an account needs if it has `open_loans` open loans on
    /// average, as measured in the last simulated year.
    ///
    /// # Errors
    /// Returns an error if the report is not verified or covers less than three years, and so ends before the
    /// number of open loans is constant.
    pub fn extra_resources_per_account(
        &self,
        open_loans: f64,
        usage: &Usage,
    ) -> LoadResult<ExtraAccountResources> {
        let ([_, .., before, last], true) = (&self.years[..], self.verified) else {
            return Err(LoadError::InvalidParameter(
                "the aging report must be verified and cover 3 years or more".into(),
            ));
        };
        let per_account = |total: f64| ratio_or_zero(total, to_f64(last.open_loans)) * open_loans;
        let disk_growth = to_f64(last.disk_bytes.saturating_sub(before.disk_bytes));
        Ok(ExtraAccountResources {
            memory_bytes: per_account(to_f64(
                last.resident_bytes.saturating_sub(self.resident_bytes_without_loans),
            )),
            // The run is embedded, so it has no consensus, encryption or gateway.
            cpu_seconds_per_year: per_account(last.cpu_seconds) * usage.cpu_overhead_factor,
            disk_bytes_per_year: per_account(disk_growth),
        })
    }
}

impl fmt::Display for AgingReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.verified {
            return writeln!(f, "Verification failed:\n  {}", self.problems.join("\n  "));
        }
        writeln!(f, "A microloan bank of {} borrowers, commit {}\n", self.borrowers, self.commit)?;
        writeln!(
            f,
            "year  open loans  closed loans    retired  memory MiB  disk MiB  operations/s  restart ms"
        )?;
        let mebibytes = |bytes: u64| to_f64(bytes) / 1_048_576.0;
        for year in &self.years {
            let AgingYear {
                year: number,
                open_loans,
                closed_loans,
                loans_evicted_from_memory,
                restart_ms,
                ..
            } = year;
            let (memory, disk) = (mebibytes(year.resident_bytes), mebibytes(year.disk_bytes));
            write!(
                f,
                "{number:>4}  {open_loans:>10}  {closed_loans:>12}  {loans_evicted_from_memory:>9}  {memory:>10.1}"
            )?;
            writeln!(
                f,
                "  {disk:>8.1}  {:>12}  {restart_ms:>10.0}",
                format_compact_number(year.loan_operations_per_second)
            )?;
        }
        if let [_, second, .., last] = &self.years[..] {
            let change =
                |value: fn(&AgingYear) -> f64| (ratio_or_zero(value(last), value(second)) - 1.0) * 100.0;
            writeln!(
                f,
                "\nYear {} against year 2: memory {:+.1} %, throughput {:+.1} %, restart time {:+.1} %",
                last.year,
                change(|year| to_f64(year.resident_bytes)),
                change(|year| year.loan_operations_per_second),
                change(|year| year.restart_ms),
            )?;
        }
        if let Some(ratios) = self.paired_throughput_ratio.zip(self.paired_restart_ratio) {
            let [throughput, restart] = <[f64; 2]>::from(ratios).map(|ratio| (ratio - 1.0) * 100.0);
            writeln!(
                f,
                "Year {} against year 2 of a new ledger, in alternating runs: throughput {throughput:+.1} %, restart time {restart:+.1} %",
                self.years.len() + 1
            )?;
        }
        writeln!(f, "Verified: all ledgers hold exactly what was acknowledged.")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn per_account_resources_are_derived_from_the_last_simulated_year() {
        let year = |disk_bytes| AgingYear {
            open_loans: 1_000,
            resident_bytes: 1_500_000,
            cpu_seconds: 4.0,
            disk_bytes,
            ..AgingYear::default()
        };
        let mut report = AgingReport {
            verified: true,
            resident_bytes_without_loans: 500_000,
            years: vec![year(100_000), year(300_000), year(900_000)],
            ..AgingReport::default()
        };
        let load = report.extra_resources_per_account(0.5, &Usage::default()).unwrap();
        let figures = [load.memory_bytes, load.cpu_seconds_per_year * 1e3, load.disk_bytes_per_year];
        assert_eq!(figures.map(|figure| format!("{figure:.0}")), ["500", "6", "300"]);
        report.years.pop();
        assert!(report.extra_resources_per_account(0.5, &Usage::default()).is_err());
    }
}
