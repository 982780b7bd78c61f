//! `cargo xtask check | fix | bless | proto | ...`: one command for each routine task, identical on a laptop
//! and in CI.
//!
//! It only runs cargo (and Python, for tools that read exports) step by step, and stops at the first failure.
//! It has no dependencies, so it builds quickly.

mod artifacts;
mod changed;
mod clients;
mod tests;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

const USAGE: &str = "\
usage: cargo xtask test      runs all tests; --no-run only builds them
       cargo xtask test --changed [BASE]
                             tests the packages that differ from BASE (default: the merge base with origin/main), and their dependents
       cargo xtask lint      checks formatting, runs clippy and builds the API docs of every package, as CI does
       cargo xtask check     runs lint, then test (all of CI: .ci/run)
       cargo xtask install [--libraries]
                             installs the Debian packages that the optional features and the end-to-end tests need, or
                             only the libraries that the build needs
       cargo xtask fix       formats the code and applies clippy's suggestions
       cargo xtask bless     regenerates the expected output of the golden scripts, then runs them on every form of the
                             ledger; review the diff like code
       cargo xtask proto     regenerates the Rust code of the client protocol from fen.proto
       cargo xtask dist [--program FILE] [--try]
                             builds a tarball, a .deb and a container image in target/packages; --try installs and tests each
       cargo xtask keep VERSION
                             records the data, responses and documented programs of this release in compat/VERSION
       cargo xtask mutants [--seed N] [--all] [CRATE]
                             runs mutation tests: a 1 % sample chosen by the seed, or all (cargo install cargo-mutants)
       cargo xtask money-mutations [--seconds N] [--first] [NAME ...]
                             applies listed mutations to the money code, one at a time; the independent model, the golden
                             scripts, the table tests or a loan invariant must detect each
       cargo xtask sim SEED  simulates a cluster from one seed and prints its trace
       cargo xtask sim --seeds N | --minutes N [--from S]
                             runs the regression seeds, then seeds from S (default: random), and prints a summary
       cargo xtask sim --sites SEED | --sites --seeds N
                             simulates two sites and the loss of the primary
       cargo xtask sim --recovery SEED | --recovery --seeds N
                             simulates splits and node changes, followed by a recovery
       cargo xtask sim --scripts [SEED]
                             runs the golden scripts on three nodes, killing leaders between lines
       cargo xtask sim --mutations
                             injects each known bug and reports how many seeds it took to detect it
       cargo xtask chaos [--minutes N] [--rounds N] [--seed S] [--shards N] [--resharding]
                             kills, pauses and replaces real node processes under load (default: one hour), and verifies
                             all balances after each round; --resharding injects each fault during a split or a membership change
       cargo xtask fuzz [--seconds N] [--seed S] [DECODER ...]
                             feeds mutated input to every decoder of external bytes; --coverage guides the search by
                             code coverage (cargo install cargo-fuzz; needs a C++ compiler)
       cargo xtask exports   checks that DuckDB and pandas read the exports of fen and fen-parquet, and that the totals
                             match the trial balance (installs them from PyPI into target/python)
       cargo xtask messages  creates payment files with third-party libraries, and validates and parses Fen's responses
                             against the ISO 20022 schemas (installs them from PyPI into target/python)
       cargo xtask clients [--program FILE] [--rust-driver FILE] [--seed N]
                             lints the client libraries, runs their tests and README examples, and runs the conformance
                             suite on all five clients
       cargo xtask relay [--program FILE] [--events N] [--kills N] [--seed N]
                             checks that `fen relay` delivers to a webhook and to Kafka while each process is killed in
                             turn; fen-relay must be in the same directory as --program
       cargo xtask browser [--short] [--program FILE] [--install] [--pictures] [--docs]
                             drives Chromium through a teller's, an operator's and a branch's day in the console, in each
                             language; --install installs Debian's Chromium if it is missing, --short skips the pages
                             that these days do not need, --pictures saves a screenshot of every page in
                             target/screenshots, and --docs updates the screenshots of docs/console.md";

/// One cargo invocation.
struct CargoStep {
    arguments: &'static [&'static str],
    env_var: Option<(&'static str, &'static str)>,
}

const fn cargo_step(arguments: &'static [&'static str]) -> CargoStep {
    CargoStep { arguments, env_var: None }
}

/// The test command. It excludes only the comparison and export packages. All the rest use one command,
/// because each different package selection would cause a large rebuild.
const CARGO_TEST_ARGUMENTS: &[&str] = &[
    "test",
    "--locked",
    "--workspace",
    "--exclude=fen-parquet",
    "--exclude=fen-benches",
    "--exclude=fen-compare",
    "--features=fen-loadgen/chaos",
];

/// The optional features that CI enables. The simulator's injected bugs are compiled so that they keep
/// building; only the simulator activates one. Packages have S3 and traces, so CI tests those too.
const CI_FEATURES: &str = "--features=fen-loadgen/chaos,fen-sim/mutations,fen/s3,fen/traces,fen-relay/kafka";

/// The tests of every package, with the optional features.
const TEST_WITH_FEATURES: &[&str] = &["test", "--locked", "--workspace", CI_FEATURES];

const LINT_STEPS: &[CargoStep] = &[
    cargo_step(&["fmt", "--all", "--check"]),
    // The README's build has no optional features, and code that only they use would be dead in it.
    cargo_step(&["clippy", "--locked", "--", "--deny", "warnings"]),
    // The workspace always enables the default features, which an embedding program can turn off.
    cargo_step(&["check", "--locked", "--package", "fen-ledger", "--no-default-features"]),
    // Last, because only this step keeps every core busy. CI runs the earlier ones beside other checks.
    // `--all-targets` would also check the libraries and programs without tests a second time, as empty benchmarks.
    cargo_step(&[
        "clippy",
        "--locked",
        "--workspace",
        "--lib",
        "--bins",
        "--tests",
        "--examples",
        "--bench=*",
        CI_FEATURES,
        "--",
        "--deny",
        "warnings",
    ]),
];

/// The programs that have their own API docs: those whose package has no library of the same name.
const BINARIES_WITH_API_DOCS: [&str; 8] = [
    "fen",
    "fen-baselines",
    "fen-chaos",
    "fen-compare",
    "fen-from-parquet",
    "fen-parquet",
    "fen-relay",
    "xtask",
];

const AUTO_FIX_STEPS: &[CargoStep] = &[
    cargo_step(&["clippy", "--workspace", "--all-targets", "--fix", "--allow-dirty", "--allow-staged"]),
    cargo_step(&["fmt", "--all"]),
];

const UPDATE_GOLDEN_FILES_STEPS: &[CargoStep] = &[
    CargoStep {
        arguments: &["test", "--package", "fen-script", "--test", "scripts", "model_matches_golden_output"],
        env_var: Some(("FEN_BLESS", "1")),
    },
    CargoStep {
        arguments: &["test", "--package", "fen-script", "--test", "scripts", "golden_output_for_loans"],
        env_var: Some(("FEN_BLESS", "1")),
    },
    cargo_step(&["test", "--package", "fen-script"]),
];

/// Checks formatting, runs clippy on every target and builds the API docs of every package.
fn run_lints() -> Result<(), ExitCode> {
    install_kafka_build_tools()?;
    run_cargo_steps(LINT_STEPS)?;
    build_api_docs()
}

/// Builds the API docs from the metadata that clippy has just written, instead of checking every crate again.
/// Cargo reuses it only if the features and the compiler are the same: selecting the examples enables the
/// features of dev-dependencies, and the two variables are those that `cargo clippy` sets.
fn build_api_docs() -> Result<(), ExitCode> {
    let mut cargo = command_without_package_env(env!("CARGO"));
    cargo.args([
        "doc",
        "--locked",
        "--keep-going",
        "--workspace",
        "--no-deps",
        CI_FEATURES,
        "--lib",
        "--examples",
    ]);
    cargo.args(BINARIES_WITH_API_DOCS.iter().flat_map(|program| ["--bin", program]));
    cargo.env("RUSTDOCFLAGS", "--deny warnings").env("RUSTDOC", rustdoc_wrapper());
    let clippy = Path::new(env!("CARGO")).with_file_name("clippy-driver");
    if clippy.exists() {
        cargo.env("RUSTC_WORKSPACE_WRAPPER", clippy);
        cargo.env("CLIPPY_ARGS", "--deny__CLIPPY_HACKERY__warnings__CLIPPY_HACKERY__");
    }
    run(&mut cargo)
}

fn rustdoc_wrapper() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("rustdoc-wrapper")
}

/// Installs the Debian packages that the optional features and the end-to-end tests need.
fn install_system_packages() -> Result<(), ExitCode> {
    install_kafka_build_tools()?;
    install_browser()?;
    // Packaging and the checks of the systemd units, the Helm chart, the ISO 20022 messages and the drill run these programs.
    for (program, package) in [
        ("buildah", "buildah"),
        ("update-ca-certificates", "ca-certificates"),
        ("systemd-analyze", "systemd"),
        ("openssl", "openssl"),
        ("xmllint", "libxml2-utils"),
        ("ip", "iproute2"),
    ] {
        if command_without_package_env(program).arg("--help").output().is_err() {
            install_packages(&[package])?;
        }
    }
    clients::install_client_toolchains()
}

/// The cargo command that builds the tests. Installs the library that their optional features need.
fn prepare_cargo_test_arguments() -> Result<&'static [&'static str], ExitCode> {
    if std::env::var_os("FEN_TEST_FEATURES").is_none() {
        return Ok(CARGO_TEST_ARGUMENTS);
    }
    install_kafka_build_tools()?;
    Ok(TEST_WITH_FEATURES)
}

/// Runs all tests, or only those affected by changes.
fn run_tests(arguments: &[String]) -> Result<(), ExitCode> {
    let all = prepare_cargo_test_arguments()?;
    match arguments {
        [] => tests::run(all, None),
        [no_run] if no_run == "--no-run" => run(tests::low_priority_cargo_command().args(all).arg(no_run)),
        [changed, base @ ..] if changed == "--changed" && base.len() < 2 => {
            tests::run(all, Some(&changed::packages_to_test(base.first().map(String::as_str))?))
        }
        _ => {
            eprintln!("{USAGE}");
            Err(ExitCode::from(2))
        }
    }
}

/// Creates a command without the variables that `cargo run` sets for this package. Otherwise build scripts
/// that read them, such as ring's, would rerun on every switch between `cargo` and `cargo xtask`, and all
/// their dependents would be rebuilt.
fn command_without_package_env(program: &str) -> Command {
    let mut command = Command::new(program);
    let is_package_variable = |name: &OsStr| {
        let name = name.to_string_lossy();
        name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")
    };
    for (name, _) in std::env::vars_os().filter(|(name, _)| is_package_variable(name)) {
        command.env_remove(name);
    }
    command
}

/// Runs a program to completion. On failure, returns its exit code.
fn run_program(
    program: &str,
    arguments: impl IntoIterator<Item = impl AsRef<OsStr>>,
    variables: impl IntoIterator<Item = (&'static str, &'static str)>,
) -> Result<(), ExitCode> {
    run(command_without_package_env(program).args(arguments).envs(variables))
}

fn run(command: &mut Command) -> Result<(), ExitCode> {
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => {
            let code = status.code().and_then(|code| u8::try_from(code).ok());
            Err(ExitCode::from(code.unwrap_or(1)))
        }
        Err(error) => {
            eprintln!("cannot start {}: {error}", command.get_program().display());
            Err(ExitCode::from(3))
        }
    }
}

fn run_cargo(arguments: &[&str]) -> Result<(), ExitCode> {
    run_program(env!("CARGO"), arguments, None)
}

/// Returns the path of a program in cargo's debug output directory.
fn debug_binary_path(program: &str) -> PathBuf {
    let target_directory =
        std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| PathBuf::from("target"), PathBuf::from);
    target_directory.join("debug").join(program)
}

/// Returns the program given with `--program`, or else builds `fen` with these cargo arguments. Also returns
/// the remaining arguments.
fn find_or_build_program<'a>(
    arguments: &'a [String],
    build: &[&str],
) -> Result<(PathBuf, Vec<&'a OsStr>), ExitCode> {
    let flag_index = arguments.iter().position(|argument| argument == "--program");
    let specified = flag_index.and_then(|flag_index| arguments.get(flag_index + 1));
    let is_passthrough =
        |index: &usize| flag_index.is_none_or(|flag_index| *index != flag_index && *index != flag_index + 1);
    let passthrough = arguments.iter().enumerate().filter(|(index, _)| is_passthrough(index));
    let passthrough = passthrough.map(|(_, argument)| OsStr::new(argument)).collect();
    if let Some(specified) = specified {
        return Ok((PathBuf::from(specified), passthrough));
    }
    run_cargo(&["build", "--locked", "--package", "fen"].iter().chain(build).copied().collect::<Vec<_>>())?;
    Ok((debug_binary_path("fen"), passthrough))
}

/// Runs an optimised build of a workspace tool, passing it the arguments that are not for cargo.
fn run_workspace_tool(
    package: &str,
    program: &str,
    features: &[&str],
    arguments: &[String],
) -> Result<(), ExitCode> {
    let run = ["run", "--profile", "ci", "--locked", "--package", package, "--bin", program];
    let passthrough = arguments.iter().map(String::as_str);
    run_cargo(&run.iter().chain(features).copied().chain(["--"]).chain(passthrough).collect::<Vec<_>>())
}

fn run_simulator(arguments: &[String]) -> Result<(), ExitCode> {
    let with_mutations = arguments.iter().any(|argument| argument == "--mutations");
    let features: &[&str] = if with_mutations { &["--features", "mutations"] } else { &[] };
    run_workspace_tool("fen-sim", "fen-sim", features, arguments)
}

/// Builds `fen` and runs the chaos test against real processes.
fn run_chaos_test(arguments: &[String]) -> Result<(), ExitCode> {
    run_cargo(&["build", "--profile", "ci", "--locked", "--package", "fen", "--bin", "fen"])?;
    run_workspace_tool("fen-loadgen", "fen-chaos", &["--features", "chaos"], arguments)
}

/// Fuzzes the decoders for inputs that crash them.
fn run_fuzzer(arguments: &[String]) -> Result<(), ExitCode> {
    const FUZZ_DIRECTORY: &str = "cluster/testing/fuzz";
    const CORPUS_DIRECTORY: &str = "target/fuzz/corpus";
    if !arguments.iter().any(|argument| argument == "--coverage") {
        return run_workspace_tool("fen-fuzz", "fen-fuzz", &[], arguments);
    }
    // Reuse the test build: this step only writes a few files.
    run_cargo(&["run", "--locked", "--package", "fen-fuzz", "--", "--seeds", CORPUS_DIRECTORY])?;
    let seconds = arguments.iter().skip_while(|argument| *argument != "--seconds").nth(1);
    let time = format!("-max_total_time={}", seconds.map_or("600", String::as_str));
    let run = [
        "fuzz",
        "run",
        "--fuzz-dir",
        FUZZ_DIRECTORY,
        "--features",
        "libfuzzer",
        "--dev",
        "--sanitizer",
        "none",
    ];
    // Coverage instrumentation is built into every compiler release. At the tests' optimisation level the
    // build takes a third of the time, and there is no unsafe code here that would need a sanitizer.
    run_program(
        env!("CARGO"),
        run.into_iter().chain(["decoders", CORPUS_DIRECTORY, "--", &time]),
        [("RUSTC_BOOTSTRAP", "1")],
    )
}

/// Installs third-party Python tools into `target/python`.
fn install_python_tools(requirements: &str) -> Result<(), ExitCode> {
    // CI runs the installation for several checks concurrently.
    let lock = std::fs::create_dir_all("target").and_then(|()| std::fs::File::create("target/python.lock"));
    let _lock_guard = lock.and_then(|lock| lock.lock().map(|()| lock));
    run_program("python3", ["-m", "venv", "target/python"], None)?;
    run_program("target/python/bin/pip", ["install", "--quiet", "-r", requirements], None)
}

/// Validates the messages sent to banks against their schemas, and parses them with third-party libraries.
fn validate_bank_messages() -> Result<(), ExitCode> {
    install_python_tools("ledger/banking/payments/check/requirements.txt")?;
    let (program, _) = find_or_build_program(&[], &[])?;
    let check = [OsStr::new("ledger/banking/payments/check/check.py"), program.as_os_str()];
    run_program("target/python/bin/python", check, None)
}

/// Installs Debian's Chromium, and Chinese fonts for printed documents, if they are missing.
fn install_browser() -> Result<(), ExitCode> {
    let probe = command_without_package_env("chromium")
        .arg("--version")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    let has_browser = probe.is_ok_and(|status| status.success());
    let fonts = command_without_package_env("fc-list").arg(":lang=zh").output();
    let has_fonts = fonts.is_ok_and(|fonts| !fonts.stdout.is_empty());
    let packages = [("chromium", has_browser), ("fonts-noto-cjk", has_fonts)];
    let missing: Vec<&str> =
        packages.iter().filter(|(_, is_installed)| !is_installed).map(|(name, _)| *name).collect();
    if missing.is_empty() { Ok(()) } else { install_packages(&missing) }
}

/// Installs what the Apache Kafka client of `fen-relay` is built with, if any of it is missing.
fn install_kafka_build_tools() -> Result<(), ExitCode> {
    let script = "pkg-config --exists openssl zlib && command -v make && command -v c++";
    let probe = command_without_package_env("sh").args(["-c", script]).output();
    if probe.is_ok_and(|output| output.status.success()) {
        return Ok(());
    }
    install_packages(&["g++", "libssl-dev", "make", "pkg-config", "zlib1g-dev"])
}

fn install_packages(names: &[&str]) -> Result<(), ExitCode> {
    let noninteractive = [("DEBIAN_FRONTEND", "noninteractive")];
    run_program("apt-get", ["update", "--quiet"], noninteractive)?;
    let install = ["install", "--quiet", "--yes", "--no-install-recommends"];
    run_program("apt-get", install.iter().chain(names), noninteractive)
}

/// Runs the console's browser tests.
fn test_browser(arguments: &[String]) -> Result<(), ExitCode> {
    if arguments.iter().any(|argument| argument == "--install") {
        install_browser()?;
    }
    install_python_tools("cluster/console/check/requirements.txt")?;
    let (program, mut passthrough) = find_or_build_program(arguments, &[])?;
    passthrough.retain(|argument| *argument != "--install");
    for check in ["browser.py", "day.py"] {
        let check = PathBuf::from("cluster/console/check").join(check);
        let check_arguments = [check.as_os_str(), program.as_os_str()];
        run_program(
            "target/python/bin/python",
            check_arguments.into_iter().chain(passthrough.iter().copied()),
            None,
        )?;
    }
    Ok(())
}

/// Tests the relay's delivery while its dependencies are killed.
fn run_relay_delivery_tests(arguments: &[String]) -> Result<(), ExitCode> {
    install_python_tools("ops/relay/check/requirements.txt")?;
    if !arguments.iter().any(|argument| argument == "--program") {
        install_kafka_build_tools()?;
    }
    let (program, passthrough) =
        find_or_build_program(arguments, &["--package", "fen-relay", "--features", "fen-relay/kafka"])?;
    let check = [OsStr::new("ops/relay/check/check.py"), OsStr::new("--fen"), program.as_os_str()];
    let check = check.into_iter().chain(passthrough);
    run_program("target/python/bin/python", check, None)
}

/// Checks that third-party tools can read the exports.
fn check_exports() -> Result<(), ExitCode> {
    install_python_tools("ops/export/check/requirements.txt")?;
    run_cargo(&["build", "--locked", "--package", "fen", "--package", "fen-parquet"])?;
    let (fen, parquet) = (debug_binary_path("fen"), debug_binary_path("fen-parquet"));
    let check = ["ops/export/check/tools.py", "--fen"].map(OsStr::new);
    let tools = [fen.as_os_str(), OsStr::new("--parquet"), parquet.as_os_str()];
    run_program("target/python/bin/python", check.into_iter().chain(tools), None)
}

/// Packages one binary. Builds it with the `dist` profile unless one is specified.
fn package_binary(arguments: &[String]) -> Result<(), ExitCode> {
    let specified = arguments.iter().skip_while(|argument| *argument != "--program").nth(1);
    if specified.is_none() {
        install_kafka_build_tools()?;
        run_cargo(&[
            "build",
            "--profile",
            "dist",
            "--locked",
            "--package",
            "fen",
            "--package",
            "fen-interbank",
            "--package",
            "fen-relay",
            "--features",
            "fen/s3,fen/traces,fen-relay/kafka",
        ])?;
    }
    let program = specified.map_or("target/dist/fen", String::as_str);
    let smoke_test_requested = arguments.iter().any(|argument| argument == "--try");
    let options = [program, "target/packages"].into_iter().chain(smoke_test_requested.then_some("--try"));
    run_program("xtask/dist", options, None)
}

/// Records this release's compatibility guarantees. See compat/README.md.
fn record_compatibility_fixtures(arguments: &[String]) -> Result<(), ExitCode> {
    let Some(version) = arguments.first() else {
        eprintln!("{USAGE}");
        return Err(ExitCode::from(2));
    };
    run_cargo(&["build", "--locked", "--package", "fen", "--bin", "fen"])?;
    run_program("compat/make/release", [version.as_str()], None)
}

/// Runs mutation testing: changes the code and checks that a test fails.
fn run_mutation_tests(arguments: &[String]) -> Result<(), ExitCode> {
    /// A sample is one of this many partitions.
    const MUTANT_PARTITION_COUNT: u64 = 100;
    let seed = arguments.iter().skip_while(|argument| *argument != "--seed").nth(1);
    let seed: u64 = seed.and_then(|seed| seed.parse().ok()).unwrap_or_else(|| u64::from(std::process::id()));
    let part = format!("{}/{MUTANT_PARTITION_COUNT}", seed % MUTANT_PARTITION_COUNT);
    let package =
        arguments.iter().find(|argument| argument.starts_with("fen-")).map_or("fen-book", String::as_str);
    let all = ["mutants", "--package", package, "--output", "target"];
    if arguments.iter().any(|argument| argument == "--all") {
        return run_cargo(&all);
    }
    eprintln!("seed {seed}: partition {part} of the mutants of {package}");
    run_cargo(&all.into_iter().chain(["--sharding", "round-robin", "--shard", &part]).collect::<Vec<_>>())
}

/// Injects bugs that would cost a bank money, and reports which checks detect them.
fn run_money_mutations(arguments: &[String]) -> Result<(), ExitCode> {
    let passthrough = arguments.iter().map(OsStr::new);
    run_program(
        "python3",
        [OsStr::new("ledger/testing/model/mutations/run.py")].into_iter().chain(passthrough),
        None,
    )
}

fn run_cargo_steps(steps: &[CargoStep]) -> Result<(), ExitCode> {
    steps.iter().try_for_each(|step| {
        eprintln!("cargo {}", step.arguments.join(" "));
        run_program(env!("CARGO"), step.arguments, step.env_var)
    })
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (task, rest) = arguments.split_first().map_or(("", &[][..]), |(first, rest)| (first.as_str(), rest));
    let result = match task {
        "test" => run_tests(rest),
        "lint" => run_lints(),
        "install" if rest == ["--libraries"] => install_kafka_build_tools(),
        "install" => install_system_packages(),
        "check" => run_lints().and_then(|()| tests::run(CARGO_TEST_ARGUMENTS, None)),
        "fix" => run_cargo_steps(AUTO_FIX_STEPS),
        "bless" => run_cargo_steps(UPDATE_GOLDEN_FILES_STEPS),
        "proto" => run_cargo(&["run", "--quiet", "--locked", "--package", "fen-api-generate"]),
        "dist" => package_binary(rest),
        "keep" => record_compatibility_fixtures(rest),
        "mutants" => run_mutation_tests(rest),
        "money-mutations" => run_money_mutations(rest),
        "sim" => run_simulator(rest),
        "chaos" => run_chaos_test(rest),
        "fuzz" => run_fuzzer(rest),
        "clients" => clients::check_clients(rest),
        "relay" => run_relay_delivery_tests(rest),
        "browser" => test_browser(rest),
        "exports" => check_exports(),
        "messages" => validate_bank_messages(),
        _ => {
            eprintln!("{USAGE}");
            Err(ExitCode::from(2))
        }
    };
    result.err().unwrap_or(ExitCode::SUCCESS)
}
