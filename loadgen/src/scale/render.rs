//! Renders the scale-out report as text and as a self-contained HTML page, from the same sections.

use super::report::{NodeCost, ScaleReport, ScaleRun};
use crate::charts::render_scaling_chart;
use crate::html::{escape_html, render_list, render_page_head, render_table};
use crate::report::{format_machine_description, format_thousands};
use std::fmt::{self, Write as _};

/// A titled table, whose first row is the header.
struct ReportTable {
    title: String,
    rows: Vec<Vec<String>>,
    /// The chart shown with the table in HTML: its unit, and points of node count, measured value and value
    /// under linear scaling.
    curve: Option<(&'static str, Vec<[f64; 3]>)>,
}

fn non_empty_table(title: String, header: &[&str], rows: Vec<Vec<String>>) -> Option<ReportTable> {
    let header = header.iter().map(|name| (*name).to_owned()).collect();
    (!rows.is_empty()).then(|| ReportTable { title, rows: [vec![header], rows].concat(), curve: None })
}

fn format_optional_number(value: Option<f64>, decimals: usize) -> String {
    value.map_or_else(|| "-".to_owned(), |value| format!("{value:.decimals$}"))
}

impl ScaleReport {
    fn node_cost_table(
        &self,
        workload: &str,
        cost_of: fn(&ScaleRun) -> Option<&NodeCost>,
    ) -> Option<ReportTable> {
        let costs = || self.runs.iter().filter_map(|run| Some((run.nodes, cost_of(run)?)));
        let ideal = costs().next()?.1.cpu_us;
        let row = |(nodes, cost): (u16, &NodeCost)| {
            let [_, higher] = cost.low_and_high_rate_windows;
            let figures = [
                (cost.cpu_us, 2),
                (ideal, 2),
                (cost.mean_cpu_us, 2),
                (cost.cpu_us_with_idle, 2),
                (cost.peer_bytes_sent, 0),
                (cost.peer_messages_sent, 4),
                (cost.log_flushes, 4),
                (cost.idle_cpu_percent_max, 1),
                (higher.per_second, 0),
                (higher.p99_ms, 0),
            ];
            let figures = figures.map(|(value, decimals)| format_optional_number(Some(value), decimals));
            let sealing = format_optional_number(cost.sealing_cpu_us, 2);
            [nodes.to_string()].into_iter().chain(figures).chain([sealing]).collect()
        };
        let title = format!("Accounting, {workload}: the busiest node, per operation of its own shard");
        let header = [
            "nodes",
            "CPU us",
            "ideal",
            "mean node",
            "with idle",
            "bytes",
            "messages",
            "flushes",
            "idle %",
            "offered/s",
            "p99 ms",
            "plus sealing us",
        ];
        let curve = costs().map(|(nodes, cost)| [f64::from(nodes), cost.cpu_us, ideal]).collect();
        Some(ReportTable {
            curve: Some(("us", curve)),
            ..non_empty_table(title, &header, costs().map(row).collect())?
        })
    }

    fn cpu_capped_rate_table(&self) -> Option<ReportTable> {
        let row = |run: &ScaleRun| {
            let capped = run.rate_under_cpu_quota.as_ref()?;
            Some(vec![
                run.nodes.to_string(),
                format_optional_number(run.per_second, 0),
                format_optional_number(run.ideal_per_second, 0),
                format_optional_number(run.p99_ms, 0),
                format_optional_number(capped.best_trial.map(|best| best.busiest_node_cpu_percent), 1),
                format_optional_number(capped.best_trial.map(|best| best.cpus_used), 2),
                capped.mechanism.clone(),
            ])
        };
        let (quota, p99) = (
            format_optional_number(self.cpu_quota_percent.map(f64::from), 0),
            format_optional_number(self.p99_ms_max, 0),
        );
        let title =
            format!("Capped: the highest rate with {quota} % of a CPU per node and p99 within {p99} ms");
        let header = ["nodes", "operations/s", "ideal", "p99 ms", "busiest node %", "CPUs used", "capped by"];
        let point = |run: &ScaleRun| Some([f64::from(run.nodes), run.per_second?, run.ideal_per_second?]);
        let curve = Some(("/s", self.runs.iter().filter_map(point).collect()));
        Some(ReportTable {
            curve,
            ..non_empty_table(title, &header, self.runs.iter().filter_map(row).collect())?
        })
    }

    fn report_tables(&self) -> impl Iterator<Item = ReportTable> {
        let tables = [
            self.node_cost_table(&self.workload, |run| run.cost_per_operation.as_ref()),
            self.node_cost_table("local transfers on the same cluster", |run| {
                run.cost_per_local_transfer.as_ref()
            }),
            self.cpu_capped_rate_table(),
        ];
        tables.into_iter().flatten()
    }

    /// Returns the lists that follow the tables, each with its title.
    fn summary_sections(&self) -> [(&'static str, Vec<String>); 3] {
        let mut result = Vec::new();
        result.extend(
            self.scaling_efficiency
                .map(|efficiency| format!("Efficiency: {:.0} % of linear.", efficiency * 100.0)),
        );
        for run in &self.runs {
            let mut rates = run
                .cost_per_operation
                .iter()
                .chain(&run.cost_per_local_transfer)
                .flat_map(|cost| cost.low_and_high_rate_windows);
            let cpus = crate::measure::to_f64(self.machine.cpu_count);
            if rates.any(|rate| rate.overloaded || rate.cpus_used > 0.85 * cpus) {
                let nodes = run.nodes;
                result.push(format!(
                    "{nodes} nodes overloaded the machine, which distorts accounting: lower --rate."
                ));
            }
        }
        if self.build_profile == "debug" {
            result.push(
                "This is a debug build, so its figures are meaningless; build with --release.".to_owned(),
            );
        }
        let result = if self.verified {
            result.push(
                "Every account matches its operations, all replicas pass the audit, no election.".to_owned(),
            );
            ("Verified", result)
        } else {
            ("NOT VERIFIED, so there are no figures", self.verification_errors.clone())
        };
        let setting = vec![
            format!(
                "One shard per node, three replicas, {} accounts per shard, batch {}, windows of {} s, seed {}.",
                format_thousands(self.accounts_per_shard),
                format_thousands(u64::from(self.batch_size)),
                self.window_seconds,
                self.seed
            ),
            format!(
                "{}; commit {} ({} build).",
                format_machine_description(&self.machine),
                self.commit,
                self.build_profile
            ),
        ];
        [result, ("Setting", setting), ("Shared on one machine", self.single_machine_caveats.clone())]
    }

    /// Renders the report as a self-contained HTML page.
    pub fn render_html_page(&self) -> String {
        let mut page = render_page_head(&format!("scale: {}", escape_html(&self.workload)));
        for ReportTable { title, rows, curve } in self.report_tables() {
            let title = escape_html(&title);
            let chart = curve.map_or_default(|(unit, points)| render_scaling_chart(&title, unit, &points));
            let _infallible = write!(page, "<h2>{title}</h2>\n{chart}{}", render_table(&rows[0], &rows[1..]));
        }
        for (title, items) in self.summary_sections() {
            let _infallible = write!(page, "<h2>{title}</h2>\n{}", render_list(&items));
        }
        page + "</body></html>\n"
    }
}

impl fmt::Display for ScaleReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "scale: {}", self.workload)?;
        for ReportTable { title, rows, .. } in self.report_tables() {
            writeln!(f, "\n{title}")?;
            let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
            for row in &rows {
                let cell = |(column, cell): (usize, &String)| match (column, width(column)) {
                    (0, width) => format!("{cell:<width$}"),
                    (_, width) => format!("{cell:>width$}"),
                };
                writeln!(
                    f,
                    "  {}",
                    row.iter().enumerate().map(cell).collect::<Vec<_>>().join("  ").trim_end()
                )?;
            }
        }
        for (title, items) in self.summary_sections() {
            writeln!(f, "\n{title}\n  {}", items.join("\n  "))?;
        }
        Ok(())
    }
}
