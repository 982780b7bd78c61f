//! The `fen-fuzz` binary. See `lib.rs`.

use clap::Parser;
use fen_fuzz::fuzzer::{StopCondition, fuzz_decoder};
use fen_fuzz::{DECODERS, FuzzTarget};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Feeds mutated inputs to every decoder, and saves those that crash one.
///
/// Example: cargo xtask fuzz --seconds 60 file exec
#[derive(Parser)]
#[command(verbatim_doc_comment)]
struct FuzzOptions {
    /// The decoders to test [default: all]
    decoders: Vec<String>,
    /// The time to spend on each decoder
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// The seed of the mutations [default: random]
    #[arg(long)]
    seed: Option<u64>,
    /// The directory for inputs that crash a decoder
    #[arg(long, default_value = "target/fuzz")]
    keep: PathBuf,
    /// Writes the seed corpus for a coverage-guided fuzzer into this directory, and exits
    #[arg(long)]
    seeds: Option<PathBuf>,
}

fn main() -> ExitCode {
    match run(&FuzzOptions::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(reason) => {
            eprintln!("fen-fuzz: {reason}");
            ExitCode::from(2)
        }
    }
}

fn run(options: &FuzzOptions) -> Result<bool, String> {
    if let Some(dir) = &options.seeds {
        return write_seeds(dir).map(|()| true);
    }
    let time_seed = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_secs());
    let seed = options.seed.unwrap_or(time_seed);
    let (mut crash_count, mut bytes) = (0, 0);
    for decoder in select_decoders(&options.decoders)? {
        let result =
            fuzz_decoder(decoder, seed, StopCondition::TimeLimit(Duration::from_secs(options.seconds)));
        bytes += result.total_input_bytes;
        println!(
            "{:<11} {:>11} inputs {:>8} MB",
            decoder.name,
            result.inputs_tried,
            result.total_input_bytes >> 20
        );
        if let Some((input, message)) = result.crashing_input {
            crash_count += 1;
            let saved_path = save_input(&options.keep, &format!("{}-{seed}", decoder.name), &input)?;
            println!("  panicked: {message}\n  input: {}", saved_path.display());
        }
    }
    println!("seed {seed}: {} MB read, {crash_count} decoders panicked", bytes >> 20);
    Ok(crash_count == 0)
}

fn select_decoders(names: &[String]) -> Result<Vec<&'static FuzzTarget>, String> {
    if names.is_empty() {
        return Ok(DECODERS.iter().collect());
    }
    let available = || DECODERS.iter().map(|decoder| decoder.name).collect::<Vec<_>>().join(", ");
    let find = |name: &String| {
        let decoder = DECODERS.iter().find(|decoder| decoder.name == name);
        decoder.ok_or_else(|| format!("unknown decoder {name}; available decoders: {}", available()))
    };
    names.iter().map(find).collect()
}

fn save_input(dir: &Path, name: &str, input: &[u8]) -> Result<PathBuf, String> {
    let path = dir.join(name);
    let written = std::fs::create_dir_all(dir).and_then(|()| std::fs::write(&path, input));
    written.map(|()| path).map_err(|error| format!("{}: {error}", dir.display()))
}

/// Writes each seed input prefixed with its decoder's index, the format that the libFuzzer target reads.
fn write_seeds(dir: &Path) -> Result<(), String> {
    for (decoder_index, decoder) in (0_u8..).zip(DECODERS) {
        for (index, seed) in (decoder.seed_corpus)().into_iter().enumerate() {
            let input: Vec<u8> = std::iter::once(decoder_index).chain(seed).collect();
            save_input(dir, &format!("{}-{index}", decoder.name), &input)?;
        }
    }
    Ok(())
}
