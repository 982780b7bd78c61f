//! Builds all tests with one cargo invocation and runs up to three test binaries at a time, because many of
//! them wait for disks, clocks and processes.
//!
//! As under cargo, each binary runs in its package directory with `CARGO_MANIFEST_DIR` set. Its output is
//! printed when it exits, so outputs do not interleave. All binaries run, even after a failure.

use crate::artifacts::{BuiltExecutable, parse_binaries_and_examples};
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// Builds with these cargo arguments, then runs the test binaries and the doctests. If `only` lists package
/// directories, only their tests run. All packages are still built, because a subset would enable different
/// features of shared dependencies, and unchanged packages are already cached.
pub(crate) fn run(arguments: &[&str], only: Option<&BTreeSet<PathBuf>>) -> Result<(), ExitCode> {
    let queue = TestQueue::default();
    let worker = |kind| {
        while let Some(program) = queue.next(kind) {
            queue.run(&program, kind);
        }
    };
    let built = std::thread::scope(|scope| {
        scope.spawn(|| worker(SchedulingClass::StartsNodes));
        let built = build(arguments, only, &queue);
        queue.close(built.is_ok());
        built?;
        scope.spawn(|| worker(SchedulingClass::Other));
        scope.spawn(|| worker(SchedulingClass::Other));
        crate::run(
            low_priority_cargo_command()
                .args(arguments)
                .arg("--doc")
                .env("RUSTDOC", crate::rustdoc_wrapper()),
        )
    });
    let failed = std::mem::take(&mut queue.lock_state().failures);
    for failure in &failed {
        eprintln!("failed: {}\n{}", failure.program.display(), failure.details);
    }
    built.and(if failed.is_empty() { Ok(()) } else { Err(ExitCode::FAILURE) })
}

/// Returns the cargo command that builds tests. It has a low priority, because tests run during the build.
pub(crate) fn low_priority_cargo_command() -> Command {
    let mut cargo = crate::command_without_package_env("nice");
    cargo.arg(env!("CARGO"));
    cargo
}

/// The scheduling class of a test binary. Binaries that start nodes trigger elections when starved of CPU, so
/// they run one at a time, as soon as each is built. All others run concurrently at a lower priority.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SchedulingClass {
    StartsNodes,
    Other,
}

impl SchedulingClass {
    fn for_package(directory: &Path) -> Self {
        let starts_nodes = ["cluster", "loadgen", "ops/fen"].iter().any(|name| directory.ends_with(name));
        if starts_nodes { Self::StartsNodes } else { Self::Other }
    }
}

/// Test binaries waiting to run.
#[derive(Default)]
struct TestQueue {
    state: Mutex<QueueState>,
    changed: Condvar,
}

#[derive(Default)]
struct QueueState {
    /// Tests whose package has built every program that they may start.
    runnable_tests: Vec<BuiltExecutable>,
    /// Whether all tests have been queued.
    is_closed: bool,
    failures: Vec<Failure>,
}

/// A test binary that failed. It is reported again at the end, where a truncated log still shows it.
struct Failure {
    program: PathBuf,
    /// The names and the output of the failed tests, or how the process ended.
    details: String,
}

impl TestQueue {
    fn lock_state(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn enqueue_test_binaries(&self, programs: impl IntoIterator<Item = BuiltExecutable>) {
        self.lock_state().runnable_tests.extend(programs);
        self.changed.notify_all();
    }

    /// Closes the queue. If the build failed, the queued tests are discarded.
    fn close(&self, is_built: bool) {
        let mut state = self.lock_state();
        state.is_closed = true;
        if !is_built {
            state.runnable_tests.clear();
        }
        self.changed.notify_all();
    }

    /// Waits for the next test binary of this kind.
    fn next(&self, kind: SchedulingClass) -> Option<BuiltExecutable> {
        let mut state = self.lock_state();
        loop {
            if let Some(index) = state
                .runnable_tests
                .iter()
                .position(|program| SchedulingClass::for_package(&program.package_dir) == kind)
            {
                return Some(state.runnable_tests.remove(index));
            }
            if state.is_closed {
                return None;
            }
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Runs a test binary and records whether it failed.
    fn run(&self, test: &BuiltExecutable, kind: SchedulingClass) {
        if let Err(failure) = run_test_binary(test, kind == SchedulingClass::Other) {
            self.lock_state().failures.push(failure);
        }
    }
}

/// Returns whether a test binary belongs to one of these packages.
fn is_in_packages(test: &BuiltExecutable, packages: &BTreeSet<PathBuf>) -> bool {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap_or(Path::new(""));
    packages.iter().any(|package| workspace.join(package) == test.package_dir)
}

/// Builds all tests and queues each one once its package has built the programs that it may start.
fn build(arguments: &[&str], only: Option<&BTreeSet<PathBuf>>, queue: &TestQueue) -> Result<(), ExitCode> {
    let spawn_error = |error: std::io::Error| {
        eprintln!("cannot run cargo: {error}");
        ExitCode::from(3)
    };
    let metadata = ["metadata", "--locked", "--no-deps", "--format-version=1"];
    let metadata =
        crate::command_without_package_env(env!("CARGO")).args(metadata).output().map_err(spawn_error)?;
    let mut missing = parse_binaries_and_examples(&String::from_utf8_lossy(&metadata.stdout));
    let messages = ["--no-run", "--message-format=json-render-diagnostics"];
    let mut cargo = low_priority_cargo_command()
        .args(arguments)
        .args(messages)
        .stdout(Stdio::piped())
        .spawn()
        .map_err(spawn_error)?;
    let mut waiting = Vec::new();
    for line in cargo
        .stdout
        .take()
        .into_iter()
        .flat_map(|stdout| BufReader::new(stdout).lines())
        .map_while(Result::ok)
    {
        match BuiltExecutable::parse(&line) {
            Some(test) if test.is_test => {
                waiting.extend(Some(test).filter(|test| only.is_none_or(|only| is_in_packages(test, only))));
            }
            Some(BuiltExecutable { package_dir, name, .. }) => _ = missing.remove(&(package_dir, name)),
            None => {}
        }
        let is_ready = |test: &mut BuiltExecutable| {
            !missing.iter().any(|(package_dir, _)| *package_dir == test.package_dir)
        };
        queue.enqueue_test_binaries(waiting.extract_if(.., is_ready));
    }
    queue.enqueue_test_binaries(waiting);
    if cargo.wait().map_err(spawn_error)?.success() { Ok(()) } else { Err(ExitCode::from(101)) }
}

fn run_test_binary(test: &BuiltExecutable, is_low_priority: bool) -> Result<(), Failure> {
    let BuiltExecutable { package_dir, path: program, .. } = test;
    let started_at = Instant::now();
    let mut command = Command::new(if is_low_priority { Path::new("nice") } else { program });
    if is_low_priority {
        command.arg(program);
    }
    let output =
        command.current_dir(package_dir).env("CARGO_MANIFEST_DIR", package_dir).stdin(Stdio::null()).output();
    let failure = |details| Failure { program: program.clone(), details };
    let output = output.map_err(|error| failure(format!("cannot start it: {error}")))?;
    let mut out = std::io::stdout().lock();
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let header =
        format!("\n     Ran {name} of {} in {} s\n", package_dir.display(), started_at.elapsed().as_secs());
    let report = [header.as_bytes(), &output.stdout, &output.stderr].concat();
    // Ignore a closed stdout; the test result still counts.
    drop(out.write_all(&report).and_then(|()| out.flush()));
    if output.status.success() {
        return Ok(());
    }
    let stdout = String::from_utf8_lossy(&output.stdout);
    let failed_tests = stdout.split_once("\nfailures:\n").map(|(_passed, failed)| failed.to_owned());
    Err(failure(failed_tests.unwrap_or_else(|| output.status.to_string())))
}
