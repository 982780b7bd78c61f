//! Derives the cost model's CPU times and factors from what `fen bench online` and `fen bench scale` measured.

use super::online::OnlineWorkload;
use super::plan::ScaleWorkload;
use super::report::{NodeCost, ScaleReport, ScaleRun};
use crate::cost::{Usage, read_report_from_last_line};
use crate::error::{LoadError, LoadResult};
use serde::Deserialize;
use std::path::Path;

impl Usage {
    /// Takes the CPU time of a payment or a lookup from a report of `fen bench online`.
    ///
    /// # Errors
    /// Returns an error unless the file has a verified run of the workload `described` or `balances`.
    pub fn read_online_report(&mut self, path: &Path) -> LoadResult<()> {
        #[derive(Deserialize)]
        struct Report {
            workload: OnlineWorkload,
            /// Absent unless the run was verified.
            cpu_us: f64,
        }
        let Report { workload, cpu_us } = read_report_from_last_line(path, "fen bench online --json")?;
        match workload {
            OnlineWorkload::Described => (self.payment_cpu_us, self.is_payment_cpu_measured) = (cpu_us, true),
            OnlineWorkload::Balances => (self.read_cpu_us, self.is_read_cpu_measured) = (cpu_us, true),
            OnlineWorkload::Payments | OnlineWorkload::Smallbank | OnlineWorkload::Microloans => {
                let reason = "the workload must be `described` or `balances`";
                return Err(LoadError::InvalidParameter(format!("{}: {reason}", path.display())));
            }
        }
        Ok(())
    }
}

impl ScaleReport {
    /// Reads a report printed by `fen bench scale --json` from the last line of a file.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or its last line is not such a report.
    pub fn read(path: &Path) -> LoadResult<Self> {
        read_report_from_last_line(path, "fen bench scale --json")
    }

    /// Replaces the cost model's scale-out CPU factor and, after a cross-shard run, its cross-shard CPU
    /// factor with those measured on the largest cluster. Each factor is at least one.
    ///
    /// # Errors
    /// Returns an error unless the report has verified accounting results for local or cross-shard transfers from
    /// a release build.
    pub fn set_cpu_factors(&self, usage: &mut Usage) -> LoadResult<()> {
        let is_local = self.workload == crate::value_name(&ScaleWorkload::Transfers);
        let local_cpu = |run: &ScaleRun| {
            let cost = if is_local { &run.cost_per_operation } else { &run.cost_per_local_transfer };
            cost.as_ref().map(NodeCost::cpu_us_unless_overloaded).filter(|cpu| *cpu > 0.0)
        };
        let (smallest, largest) = (self.runs.first(), self.runs.last());
        let measured = smallest.and_then(local_cpu).zip(largest.and_then(local_cpu));
        let workload_cpu = largest
            .and_then(|run| run.cost_per_operation.as_ref())
            .map_or(0.0, NodeCost::cpu_us_unless_overloaded);
        let is_usable = self.verified && self.build_profile != "debug" && workload_cpu > 0.0;
        let Some((small, large)) = measured.filter(|_| is_usable) else {
            let message = "the scale report must have verified accounting of transfers, from a release \
                           build and without overload; make one with `fen bench scale --workload \
                           cross-shard --method accounting --json`";
            return Err(LoadError::InvalidParameter(message.to_owned()));
        };
        usage.scale_out_cpu_factor = (large / small).max(1.0);
        if !is_local {
            usage.cross_shard_cpu_factor = (workload_cpu / large).max(1.0);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measurements_replace_the_cpu_factors() {
        let node_cost = |cpu_us| Some(NodeCost { cpu_us, ..NodeCost::default() });
        let run = |cross_shard, local| ScaleRun {
            cost_per_operation: node_cost(cross_shard),
            cost_per_local_transfer: node_cost(local),
            ..ScaleRun::default()
        };
        let runs = vec![run(16.0, 8.0), run(30.0, 10.0)];
        let report = ScaleReport {
            workload: "cross-shard".to_owned(),
            verified: true,
            runs,
            ..ScaleReport::default()
        };
        let mut usage = Usage::default();
        report.set_cpu_factors(&mut usage).unwrap();
        assert_eq!(
            usage,
            Usage { cross_shard_cpu_factor: 3.0, scale_out_cpu_factor: 1.25, ..Usage::default() }
        );
        assert!(
            ScaleReport { build_profile: "debug".to_owned(), ..report }.set_cpu_factors(&mut usage).is_err()
        );
    }
}
