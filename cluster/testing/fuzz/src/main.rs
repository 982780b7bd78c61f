//! `fen-fuzz`: see `lib.rs`.

use clap::Parser;
use fen_fuzz::hunt::{Until, hunt};
use fen_fuzz::{DECODERS, Decoder};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Hands changed inputs to every decoder, and keeps what brings one down.
///
/// Example: cargo xtask fuzz --seconds 60 file exec
#[derive(Parser)]
#[command(verbatim_doc_comment)]
struct FuzzOptions {
    /// Which decoders; all where none is named
    decoders: Vec<String>,
    /// For each of them
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// The same seed tries the same inputs; drawn anew where none is given
    #[arg(long)]
    seed: Option<u64>,
    /// Where inputs that bring a decoder down are kept
    #[arg(long, default_value = "target/fuzz")]
    keep: PathBuf,
    /// Writes the known inputs into this folder and ends: what a search led by coverage begins from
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
    if let Some(folder) = &options.seeds {
        return write_seeds(folder).map(|()| true);
    }
    let drawn = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_secs());
    let seed = options.seed.unwrap_or(drawn);
    let (mut broken, mut bytes) = (0, 0);
    for decoder in chosen(&options.decoders)? {
        let found = hunt(decoder, seed, Until::Time(Duration::from_secs(options.seconds)));
        bytes += found.bytes;
        println!("{:<11} {:>11} inputs {:>8} MB", decoder.name, found.tries, found.bytes >> 20);
        if let Some((input, said)) = found.broken {
            broken += 1;
            let kept = keep(&options.keep, &format!("{}-{seed}", decoder.name), &input)?;
            println!("  brought down: {said}\n  by {}", kept.display());
        }
    }
    println!("seed {seed}: {} MB read, {broken} decoders brought down", bytes >> 20);
    Ok(broken == 0)
}

fn chosen(names: &[String]) -> Result<Vec<&'static Decoder>, String> {
    if names.is_empty() {
        return Ok(DECODERS.iter().collect());
    }
    let known = || DECODERS.iter().map(|decoder| decoder.name).collect::<Vec<_>>().join(", ");
    let find = |name: &String| {
        let decoder = DECODERS.iter().find(|decoder| decoder.name == name);
        decoder.ok_or_else(|| format!("there is no decoder {name}; there are {}", known()))
    };
    names.iter().map(find).collect()
}

fn keep(folder: &Path, name: &str, input: &[u8]) -> Result<PathBuf, String> {
    let path = folder.join(name);
    let written = std::fs::create_dir_all(folder).and_then(|()| std::fs::write(&path, input));
    written.map(|()| path).map_err(|error| format!("{}: {error}", folder.display()))
}

/// Each known input behind its decoder's number, as the target of libFuzzer reads them.
fn write_seeds(folder: &Path) -> Result<(), String> {
    for (number, decoder) in (0_u8..).zip(DECODERS) {
        for (index, seed) in (decoder.seeds)().into_iter().enumerate() {
            let input: Vec<u8> = std::iter::once(number).chain(seed).collect();
            keep(folder, &format!("{}-{index}", decoder.name), &input)?;
        }
    }
    Ok(())
}
