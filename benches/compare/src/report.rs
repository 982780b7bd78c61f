//! Summarises the rounds of each row, and prints them.

use comfy_table::{CellAlignment, Table, presets};
use fen_loadgen::machine::Machine;
use serde::Serialize;
use std::path::Path;

/// One side's figures in one round. What was not measured is NaN.
#[derive(Clone, Copy, Serialize, Debug)]
pub(crate) struct Measurement {
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// The CPU time of all servers per operation, until their background work has ended.
    pub(crate) cpu_us: f64,
}

/// The medians of both sides.
#[derive(Serialize, Debug)]
pub(crate) struct RowResult {
    row: &'static str,
    connections: u32,
    fen: Measurement,
    peer_name: String,
    peer: Measurement,
    /// The minimum, median and maximum of the rounds' ratios of Fen's rate to the peer's.
    ratio: [f64; 3],
}

fn min_median_max(samples: impl Iterator<Item = f64>) -> [f64; 3] {
    let mut samples: Vec<f64> = samples.collect();
    samples.sort_by(f64::total_cmp);
    [samples.first(), samples.get(samples.len() / 2), samples.last()]
        .map(|one| one.map_or(f64::NAN, |one| *one))
}

impl Measurement {
    fn median(rounds: &[Self]) -> Self {
        let median = |figure: fn(&Self) -> f64| min_median_max(rounds.iter().map(figure))[1];
        Self {
            per_second: median(|one| one.per_second),
            p50_ms: median(|one| one.p50_ms),
            p99_ms: median(|one| one.p99_ms),
            cpu_us: median(|one| one.cpu_us),
        }
    }

    fn cells(self) -> [String; 4] {
        [(self.per_second, 0), (self.p50_ms, 2), (self.p99_ms, 1), (self.cpu_us, 1)].map(
            |(figure, decimals)| if figure.is_nan() { String::new() } else { format!("{figure:.decimals$}") },
        )
    }
}

impl RowResult {
    pub(crate) fn new(
        (row, connections): (&'static str, u32),
        fen: &[Measurement],
        (peer_name, peer): (&str, &[Measurement]),
    ) -> Self {
        let ratio = min_median_max(fen.iter().zip(peer).map(|(fen, peer)| fen.per_second / peer.per_second));
        let (fen, peer) = (Measurement::median(fen), Measurement::median(peer));
        Self { row, connections, fen, peer_name: peer_name.to_owned(), peer, ratio }
    }
}

pub(crate) fn print(results: &[RowResult], is_json: bool) {
    if is_json {
        let machine = Machine::detect(Path::new("."));
        println!(
            "{}",
            serde_json::json!({"commit": fen_loadgen::commit(), "machine": machine, "rows": results})
        );
        return;
    }
    let (mut table, figures) = (Table::new(), ["p50 ms", "p99 ms", "CPU us"]);
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header(
        [&["row", "connections", "Fen/s"][..], &figures, &["peer", "peer/s"], &figures, &["times"]].concat(),
    );
    for RowResult { row, connections, fen, peer_name, peer, ratio: [min, median, max] } in results {
        let ratio = if median.is_nan() { String::new() } else { format!("{median:.1} ({min:.1}-{max:.1})") };
        let names = [(*row).to_owned(), connections.to_string()];
        table.add_row(
            [&names[..], &fen.cells(), std::slice::from_ref(peer_name), &peer.cells(), &[ratio]].concat(),
        );
    }
    table.column_iter_mut().skip(1).for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    println!("{table}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratios_pair_the_sides_of_one_round() {
        let rounds = |rates: [f64; 3]| {
            rates.map(|per_second| Measurement { per_second, p50_ms: 1.0, p99_ms: 2.0, cpu_us: 3.0 })
        };
        let result =
            RowResult::new(("row", 1), &rounds([10.0, 40.0, 30.0]), ("peer", &rounds([5.0, 10.0, 30.0])));
        assert_eq!(format!("{:?} {}", result.ratio, result.fen.per_second), "[1.0, 2.0, 4.0] 30");
    }
}
