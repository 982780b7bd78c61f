//! `cargo xtask pgo`: a release build of `fen` with profile-guided optimisation.
//!
//! An instrumented build runs a short form of the benchmarks, and a second build uses the counts. Code that the training
//! never runs is optimised for size, so the workloads include every path whose speed is documented.

use crate::{command_without_package_env, run};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

/// The benchmarks kill their nodes, so the counters are mapped to their file. That excludes value profiling.
const INSTRUMENTATION_FLAGS: [&str; 3] =
    ["-Cprofile-generate", "-Cllvm-args=-runtime-counter-relocation", "-Cllvm-args=-disable-vp"];

/// The arguments of each training run of `fen`. `DATA` is a temporary directory.
const PGO_TRAINING_RUNS: [&str; 16] = [
    "bench transfers --replicas 3 --clients 2 --in-flight 1 --transfers 2000000",
    "bench transfers --server --in-flight 1 --ids random --accounts 200000 --transfers 2000000",
    "bench transfers --replicas 3 --tls --balance-limits --transfers 300000",
    "bench transfers --replicas 3 --shards 4 --transfers 400000",
    "bench singles --replicas 3 --duration 4",
    "bench mixed --transfers 300000",
    "bench day-end --loans 1000000 --data DATA",
    "trial-balance --data DATA",
    "bench repay --replicas 3 --loans 100000",
    "bench aging --years 2 --loans 10000",
    "bench interest --accounts 100000",
    "bench batch --loans 100000",
    "bench batch --kind pain.001 --loans 50000",
    "bench receivables --transfers 50000",
    "bench decisions --replicas 3 --transfers 1000",
    "bench restart --transfers 500000",
];

/// The transfers per request of each training run over REST.
const REST_BATCH_SIZES: [&str; 2] = ["1", "50"];

fn fail(message: &str) -> ExitCode {
    eprintln!("cargo xtask pgo: {message}");
    ExitCode::FAILURE
}

/// Returns the standard output of a program, if it succeeds.
fn capture_stdout(program: &str, arguments: &[&str]) -> Option<String> {
    let output =
        Command::new(program).args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Returns `llvm-profdata`. The raw profile format changes between LLVM's major versions, so it must match rustc's.
fn find_llvm_profdata(host: &str) -> Result<String, ExitCode> {
    let major_version = |text: String| {
        Some(text.split_once("LLVM version")?.1.split('.').next()?.trim_matches([':', ' ']).to_owned())
    };
    let required =
        capture_stdout("rustc", &["-vV"]).and_then(major_version).ok_or_else(|| fail("cannot run rustc"))?;
    let in_toolchain = capture_stdout("rustc", &["--print", "sysroot"])
        .map(|root| format!("{root}/lib/rustlib/{host}/bin/llvm-profdata"));
    let matches = |program: &String| {
        capture_stdout(program, &["--version"]).and_then(major_version).as_ref() == Some(&required)
    };
    in_toolchain.into_iter().chain(["llvm-profdata".to_owned()]).find(matches).ok_or_else(|| {
        fail(&format!(
            "llvm-profdata {required} is missing: run `rustup component add llvm-tools`, or add it to PATH"
        ))
    })
}

/// Builds `fen` with these compiler flags and returns its path. Naming the target keeps the flags from build scripts.
fn build(directory: &Path, host: &str, flags: &[&str]) -> Result<PathBuf, ExitCode> {
    let mut cargo = command_without_package_env(env!("CARGO"));
    cargo
        .args(["build", "--release", "--locked", "--package", "fen", "--target", host, "--target-dir"])
        .arg(directory);
    run(cargo.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")))?;
    Ok(directory.join(host).join("release/fen"))
}

/// Runs the workloads, which write their counters to `counters`.
fn run_pgo_training(program: &Path, counters: &Path, data: &Path) -> Result<(), ExitCode> {
    let run_counted = |command: &mut Command| {
        eprintln!("training: {:?}", command.get_args().collect::<Vec<_>>());
        run(command.env("LLVM_PROFILE_FILE", counters.join("%p%c.profraw")).stdout(Stdio::null()))
    };
    for arguments in PGO_TRAINING_RUNS {
        let arguments = arguments.split(' ').map(|word| if word == "DATA" { data } else { Path::new(word) });
        run_counted(Command::new(program).args(arguments))?;
    }
    REST_BATCH_SIZES
        .iter()
        .try_for_each(|size| run_counted(Command::new("benches/rest/run.sh").arg(program).args([size, "4"])))
}

/// Builds `target/pgo/fen`.
pub(crate) fn build_optimised_program() -> Result<(), ExitCode> {
    let io_error = |error: std::io::Error| fail(&format!("target/pgo: {error}"));
    let host = capture_stdout("rustc", &["--print", "host-tuple"]).ok_or_else(|| fail("cannot run rustc"))?;
    let merger = find_llvm_profdata(&host)?;
    // `wrk --version` exits with an error.
    Command::new("wrk")
        .arg("--version")
        .output()
        .map_err(|_| fail("wrk is missing: install it for the REST workload"))?;
    let directory = std::path::absolute("target/pgo").map_err(io_error)?;
    let training = directory.join("training");
    if training.exists() {
        std::fs::remove_dir_all(&training).map_err(io_error)?;
    }
    let instrumented = build(&directory.join("instrumented"), &host, &INSTRUMENTATION_FLAGS)?;
    let (counters, profile) = (training.join("counters"), directory.join("fen.profdata"));
    std::fs::create_dir_all(&counters).map_err(io_error)?;
    run_pgo_training(&instrumented, &counters, &training.join("data"))?;
    run(Command::new(merger).args(["merge", "--output"]).arg(&profile).arg(&counters))?;
    std::fs::remove_dir_all(&training).map_err(io_error)?;
    let use_profile = format!("-Cprofile-use={}", profile.display());
    let optimised = build(&directory.join("optimised"), &host, &[&use_profile, "-Cllvm-args=-disable-vp"])?;
    std::fs::copy(optimised, directory.join("fen")).map_err(io_error)?;
    println!("{}", directory.join("fen").display());
    Ok(())
}
