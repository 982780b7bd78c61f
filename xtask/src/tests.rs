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
    let take = |kind| {
        while let Some(program) = queue.next(kind) {
            queue.run(&program, kind);
        }
    };
    let built = std::thread::scope(|scope| {
        scope.spawn(|| take(Kind::OfClusters));
        let built = build(arguments, only, &queue);
        queue.end(built.is_ok());
        built?;
        scope.spawn(|| take(Kind::Other));
        scope.spawn(|| take(Kind::Other));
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
    OfClusters,
    Other,
}

impl Kind {
    fn of(folder: &Path) -> Self {
        let starts_nodes = ["cluster", "loadgen", "ops/fen"].iter().any(|name| folder.ends_with(name));
        if starts_nodes { Self::OfClusters } else { Self::Other }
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
    is_whole: bool,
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
    fn end(&self, is_built: bool) {
        let mut state = self.state();
        state.is_whole = true;
        if !is_built {
            state.ready.clear();
        }
        self.changed.notify_all();
    }

    /// The next one of a kind, once there is one.
    fn next(&self, kind: Kind) -> Option<Artifact> {
        let mut state = self.state();
        loop {
            if let Some(at) = state.ready.iter().position(|program| Kind::of(&program.folder) == kind) {
                return Some(state.ready.remove(at));
            }
            if state.is_whole {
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
fn is_of(test: &Artifact, packages: &BTreeSet<PathBuf>) -> bool {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap_or(Path::new(""));
    packages.iter().any(|package| workspace.join(package) == test.folder)
}

/// Has cargo build all tests, and hands each over once its package has the programs that it may start.
fn build(arguments: &[&str], only: Option<&BTreeSet<PathBuf>>, queue: &Queue) -> Result<(), ExitCode> {
    let unable = |error: std::io::Error| {
        eprintln!("cargo cannot be run: {error}");
        ExitCode::from(3)
    };
    let metadata = ["metadata", "--locked", "--no-deps", "--format-version=1"];
    let metadata = crate::command(env!("CARGO")).args(metadata).output().map_err(unable)?;
    let mut lacking = programs(&String::from_utf8_lossy(&metadata.stdout));
    let messages = ["--no-run", "--message-format=json-render-diagnostics"];
    let mut cargo = crate::command("nice");
    let cargo = cargo.arg(env!("CARGO")).args(arguments).args(messages).stdout(Stdio::piped());
    let mut cargo = cargo.spawn().map_err(unable)?;
    let mut waiting = Vec::new();
    for line in
        cargo.stdout.take().into_iter().flat_map(|told| BufReader::new(told).lines()).map_while(Result::ok)
    {
        match Artifact::read(&line) {
            Some(test) if test.is_test => {
                waiting.extend(Some(test).filter(|test| only.is_none_or(|only| is_of(test, only))));
            }
            Some(Artifact { folder, name, .. }) => _ = lacking.remove(&(folder, name)),
            None => {}
        }
        let is_ready = |test: &mut Artifact| !lacking.iter().any(|(folder, _)| *folder == test.folder);
        queue.add(waiting.extract_if(.., is_ready));
    }
    queue.add(waiting);
    if cargo.wait().map_err(unable)?.success() { Ok(()) } else { Err(ExitCode::from(101)) }
}

fn passes(test: &Artifact, yields: bool) -> bool {
    let Artifact { folder, program, .. } = test;
    let begun = Instant::now();
    let mut command = Command::new(if yields { Path::new("nice") } else { program });
    if yields {
        command.arg(program);
    }
    let ended = command.current_dir(folder).env("CARGO_MANIFEST_DIR", folder).stdin(Stdio::null()).output();
    let Ok(ended) = ended else {
        eprintln!("{} cannot be started", program.display());
        return false;
    };
    let mut out = std::io::stdout().lock();
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let head = format!("\n     Ran {name} of {} in {} s\n", folder.display(), begun.elapsed().as_secs());
    let told = [head.as_bytes(), &ended.stdout, &ended.stderr].concat();
    // Who closed it reads no more; the outcome counts all the same.
    drop(out.write_all(&told).and_then(|()| out.flush()));
    ended.status.success()
}
