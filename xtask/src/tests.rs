//! All tests: built by one call of cargo, and run up to three programs at a time, as many of them wait for disks, clocks and processes.
//!
//! Each program has its package's folder and `CARGO_MANIFEST_DIR`, as cargo gives it. Its output is printed when it ends, so that two
//! don't mix. All are run, whatever fails.

use crate::artifacts::{Artifact, programs};
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// Builds with these arguments of cargo, and runs what was built, and the examples of the documentation. Where `only` names folders of
/// packages, no other tests are run: all are built, as fewer packages would ask for other features of what they share, and what has not
/// changed is there already.
pub(crate) fn run(arguments: &[&str], only: Option<&BTreeSet<PathBuf>>) -> Result<(), ExitCode> {
    let queue = Queue::default();
    let worker = |kind| {
        while let Some(program) = queue.next(kind) {
            queue.run(&program, kind);
        }
    };
    let built = std::thread::scope(|scope| {
        scope.spawn(|| worker(Kind::Cluster));
        let built = build(arguments, only, &queue);
        queue.close(built.is_ok());
        built?;
        scope.spawn(|| worker(Kind::Other));
        scope.spawn(|| worker(Kind::Other));
        crate::cargo(&[arguments, &["--doc"]].concat())
    });
    let failed = queue.state().failed.clone();
    for program in &failed {
        eprintln!("failed: {}", program.display());
    }
    built.and(if failed.is_empty() { Ok(()) } else { Err(ExitCode::FAILURE) })
}

/// Programs that start nodes hold elections when others take their processor: these run one after the other, as soon as each is built,
/// and all else beside them at a lower priority.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Cluster,
    Other,
}

impl Kind {
    fn for_package(directory: &Path) -> Self {
        let starts_nodes = ["cluster", "loadgen", "ops/fen"].iter().any(|name| directory.ends_with(name));
        if starts_nodes { Self::Cluster } else { Self::Other }
    }
}

/// Test programs that wait to be run.
#[derive(Default)]
struct Queue {
    state: Mutex<QueueState>,
    changed: Condvar,
}

#[derive(Default)]
struct QueueState {
    /// Those whose package has all programs that they may start.
    ready: Vec<Artifact>,
    /// Whether no more will come.
    is_closed: bool,
    failed: Vec<PathBuf>,
}

impl Queue {
    fn state(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, programs: impl IntoIterator<Item = Artifact>) {
        self.state().ready.extend(programs);
        self.changed.notify_all();
    }

    /// All is built; or nothing more is to be run, as something can't be.
    fn close(&self, is_built: bool) {
        let mut state = self.state();
        state.is_closed = true;
        if !is_built {
            state.ready.clear();
        }
        self.changed.notify_all();
    }

    /// The next one of a kind, once there is one.
    fn next(&self, kind: Kind) -> Option<Artifact> {
        let mut state = self.state();
        loop {
            if let Some(index) = state.ready.iter().position(|program| Kind::for_package(&program.directory) == kind) {
                return Some(state.ready.remove(index));
            }
            if state.is_closed {
                return None;
            }
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Runs one, and notes whether it failed.
    fn run(&self, test: &Artifact, kind: Kind) {
        if !passes(test, kind == Kind::Other) {
            self.state().failed.push(test.program.clone());
        }
    }
}

/// Whether a program tests one of these packages.
fn belongs_to(test: &Artifact, packages: &BTreeSet<PathBuf>) -> bool {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap_or(Path::new(""));
    packages.iter().any(|package| workspace.join(package) == test.directory)
}

/// Has cargo build all tests, and hands each over once its package has the programs that it may start.
fn build(arguments: &[&str], only: Option<&BTreeSet<PathBuf>>, queue: &Queue) -> Result<(), ExitCode> {
    let spawn_error = |error: std::io::Error| {
        eprintln!("cargo cannot be run: {error}");
        ExitCode::from(3)
    };
    let metadata = ["metadata", "--locked", "--no-deps", "--format-version=1"];
    let metadata = crate::command(env!("CARGO")).args(metadata).output().map_err(spawn_error)?;
    let mut missing = programs(&String::from_utf8_lossy(&metadata.stdout));
    let messages = ["--no-run", "--message-format=json-render-diagnostics"];
    let mut cargo = crate::command("nice");
    let cargo = cargo.arg(env!("CARGO")).args(arguments).args(messages).stdout(Stdio::piped());
    let mut cargo = cargo.spawn().map_err(spawn_error)?;
    let mut waiting = Vec::new();
    for line in
        cargo.stdout.take().into_iter().flat_map(|stdout| BufReader::new(stdout).lines()).map_while(Result::ok)
    {
        match Artifact::parse(&line) {
            Some(test) if test.is_test => {
                waiting.extend(Some(test).filter(|test| only.is_none_or(|only| belongs_to(test, only))));
            }
            Some(Artifact { directory, name, .. }) => _ = missing.remove(&(directory, name)),
            None => {}
        }
        let is_ready = |test: &mut Artifact| !missing.iter().any(|(directory, _)| *directory == test.directory);
        queue.add(waiting.extract_if(.., is_ready));
    }
    queue.add(waiting);
    if cargo.wait().map_err(spawn_error)?.success() { Ok(()) } else { Err(ExitCode::from(101)) }
}

fn passes(test: &Artifact, is_low_priority: bool) -> bool {
    let Artifact { directory, program, .. } = test;
    let started_at = Instant::now();
    let mut command = Command::new(if is_low_priority { Path::new("nice") } else { program });
    if is_low_priority {
        command.arg(program);
    }
    let output = command.current_dir(directory).env("CARGO_MANIFEST_DIR", directory).stdin(Stdio::null()).output();
    let Ok(output) = output else {
        eprintln!("{} cannot be started", program.display());
        return false;
    };
    let mut out = std::io::stdout().lock();
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let header = format!("\n     Ran {name} of {} in {} s\n", directory.display(), started_at.elapsed().as_secs());
    let report = [header.as_bytes(), &output.stdout, &output.stderr].concat();
    // Who closed it reads no more; the outcome counts all the same.
    drop(out.write_all(&report).and_then(|()| out.flush()));
    output.status.success()
}
