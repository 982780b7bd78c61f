//! Saves benchmark results as baselines and compares a later run with them.
//!
//! `cargo bench -p fen-benches` leaves an estimate for each benchmark in criterion's directory. `keep` writes
//! their medians, with the machine and the commit, to `benches/baselines.json`, which is committed. `compare`
//! prints each result next to its baseline. The machine is printed because results from different machines
//! are not comparable.
//!
//! There is deliberately no pass or fail: results on a shared machine vary by tens of per cent from one hour
//! to the next.

use fen_loadgen::charts::format_compact_number;
use fen_loadgen::machine::Machine;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const USAGE: &str = "usage: cargo bench -p fen-benches
       cargo run --release -p fen-benches --bin fen-baselines -- compare   against benches/baselines.json
       cargo run --release -p fen-benches --bin fen-baselines -- keep      writes it";

/// A set of baselines.
#[derive(Serialize, Deserialize, Debug)]
struct Baselines {
    commit: String,
    machine: Machine,
    /// Nanoseconds per iteration, by benchmark name.
    median_ns: BTreeMap<String, f64>,
}

/// The relevant part of criterion's estimates file.
#[derive(Deserialize)]
struct CriterionEstimates {
    median: Median,
}

#[derive(Deserialize)]
struct Median {
    point_estimate: f64,
}

#[derive(Deserialize)]
struct CriterionBenchmarkId {
    full_id: String,
}

fn read_json_file<T: for<'a> Deserialize<'a>>(path: &Path) -> Result<T, String> {
    let text = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    serde_json::from_str(&text).map_err(|error| format!("{}: {error}", path.display()))
}

/// Adds the newest estimate of every benchmark in a criterion directory and its subdirectories.
fn collect_estimates(dir: &Path, into: &mut BTreeMap<String, f64>) -> Result<(), String> {
    let newest = dir.join("new");
    if newest.join("estimates.json").is_file() {
        let CriterionBenchmarkId { full_id } = read_json_file(&newest.join("benchmark.json"))?;
        let CriterionEstimates { median } = read_json_file(&newest.join("estimates.json"))?;
        into.insert(full_id, (median.point_estimate * 10.0).round() / 10.0);
        return Ok(());
    }
    let entries = fs::read_dir(dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    for entry in entries.flatten().filter(|entry| entry.path().is_dir()) {
        collect_estimates(&entry.path(), into)?;
    }
    Ok(())
}

fn load_latest_measurements() -> Result<Baselines, String> {
    let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| PathBuf::from("target"), PathBuf::from);
    let dir = target.join("criterion");
    let mut median_ns = BTreeMap::new();
    collect_estimates(&dir, &mut median_ns)
        .map_err(|error| format!("no benchmark has been run yet: {error}\n{USAGE}"))?;
    let machine = Machine::detect(Path::new("."));
    Ok(Baselines { commit: fen_loadgen::commit().to_owned(), machine, median_ns })
}

fn save_baselines(file: &Path) -> Result<(), String> {
    let measured = load_latest_measurements()?;
    let text = serde_json::to_string_pretty(&measured).map_err(|error| error.to_string())?;
    fs::write(file, text + "\n").map_err(|error| format!("{}: {error}", file.display()))?;
    println!("{} baselines saved in {}", measured.median_ns.len(), file.display());
    Ok(())
}

fn compare_with_baselines(file: &Path) -> Result<(), String> {
    let (baseline, now): (Baselines, Baselines) = (read_json_file(file)?, load_latest_measurements()?);
    let describe = |run: &Baselines| {
        format!("commit {} on {}, {} CPUs", run.commit, run.machine.cpu_model, run.machine.cpu_count)
    };
    println!("baseline: {}\nnow:      {}\n", describe(&baseline), describe(&now));
    println!("{:<52}{:>12}{:>12}{:>8}", "benchmark, median nanoseconds", "kept", "now", "ratio");
    for (name, ns) in &now.median_ns {
        match baseline.median_ns.get(name) {
            Some(before) => {
                println!(
                    "{name:<52}{:>12}{:>12}{:>8.2}",
                    format_compact_number(*before),
                    format_compact_number(*ns),
                    ns / before
                );
            }
            None => println!("{name:<52}{:>12}{:>12}{:>8}", "-", format_compact_number(*ns), "new"),
        }
    }
    for name in baseline.median_ns.keys().filter(|name| !now.median_ns.contains_key(*name)) {
        println!("{name:<52} was not run");
    }
    Ok(())
}

fn main() -> ExitCode {
    let file = Path::new("benches/baselines.json");
    let args: Vec<String> = std::env::args().skip(1).collect();
    let result = match args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["keep"] => save_baselines(file),
        ["compare"] => compare_with_baselines(file),
        ["--help" | "-h"] => {
            println!("{USAGE}");
            return ExitCode::SUCCESS;
        }
        _ => {
            eprintln!("{USAGE}");
            return ExitCode::from(2);
        }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("fen-baselines: {error}");
            ExitCode::from(3)
        }
    }
}
