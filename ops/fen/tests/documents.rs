//! Checks the documentation. The commands in README.md and docs/ run unmodified and print what the pages
//! show. Every command, flag, file and section that a page mentions exists. Pages and `--help` use standard
//! terminology.
//!
//! `documents/page.rs` explains how a page marks commands that a test cannot run.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

#[path = "documents/page.rs"]
mod page;

use crate::fen::SLOW_ELECTIONS_ENV_VAR;
use fen_cluster::local::LocalClusterLayout;
use page::{
    CodeBlockDirective, Page, ShellCodeBlock, fen_invocations, inline_code_spans, output_matches,
    repository_link_targets,
};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Output, Stdio};

const FEN_BINARY: &str = env!("CARGO_BIN_EXE_fen");

/// The pages whose commands are run.
const PAGES_WITH_EXECUTED_COMMANDS: [&str; 3] = ["README.md", "docs", "ops/runbooks/Backup.md"];

/// Additional pages whose terminology and references are checked.
const LINT_ONLY_PAGES: [&str; 5] = [
    "ARCHITECTURE.md",
    "ops/design-decisions",
    "ops/runbooks",
    "ops/deploy/README.md",
    "ops/examples/payments/README.md",
];

/// Project jargon and the standard terms to use instead.
const JARGON: [(&str, &str); 9] = [
    ("scribe", "log writer"),
    ("parcel", "entry batch"),
    ("crew", "executor"),
    ("steward", "reconciler"),
    ("estate", "slot ownership"),
    ("parting", "shard split"),
    ("scroll", "append-only store"),
    ("whoever", "a sentence that says who"),
    ("whomever", "a sentence that says whom"),
];

/// Returns the project's root directory.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap()
}

/// Reads the given files, and all Markdown files in the given directories and their subdirectories.
fn pages(paths: &[&str]) -> Vec<Page> {
    let mut files = Vec::new();
    let mut pending: Vec<PathBuf> = paths.iter().map(|path| root().join(path)).collect();
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(std::fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            files.push(path);
        }
    }
    files.sort();
    files.iter().map(|file| Page::read(file)).collect()
}

/// Formats a file and line for a report.
fn location(page: &Page, line: usize) -> String {
    format!("{}:{line}", page.file.strip_prefix(root()).unwrap().display())
}

fn assert_no_problems(problems: &[String]) {
    assert!(problems.is_empty(), "{} problems:\n{}", problems.len(), problems.join("\n"));
}

/// Builds a shell command with a timeout, in which `fen` is the binary under test.
fn shell(directory: &Path, script: &str) -> Command {
    let programs = Path::new(FEN_BINARY).parent().unwrap().display();
    let path = std::env::var("PATH").unwrap_or_default();
    let mut command = Command::new("timeout");
    command.args(["120", "sh", "-eu", "-c", script]).current_dir(directory);
    // The system's temporary directory may be in memory, which benchmarks reject.
    command.env("TMPDIR", env!("CARGO_TARGET_TMPDIR"));
    command.env("PATH", format!("{programs}:{path}")).env(SLOW_ELECTIONS_ENV_VAR, "1").stdin(Stdio::null());
    command
}

/// A command that runs in the background for the rest of its page. It is interrupted when dropped.
struct BackgroundCommand {
    child: Child,
    _output: BufReader<ChildStdout>,
}

impl BackgroundCommand {
    /// Starts the command and waits until it prints a line containing `until`.
    fn start(directory: &Path, command: &str, until: &str) -> Result<Self, String> {
        let mut child = Command::new(FEN_BINARY)
            .args(command.split_whitespace().skip(1))
            .current_dir(directory)
            .env(SLOW_ELECTIONS_ENV_VAR, "1")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        let is_ready = output.by_ref().lines().map_while(Result::ok).any(|line| line.contains(until));
        let background = Self { child, _output: output };
        if is_ready { Ok(background) } else { Err(format!("`{command}` exited before it printed '{until}'")) }
    }
}

impl Drop for BackgroundCommand {
    fn drop(&mut self) {
        // Like Ctrl-C: a cluster then stops its nodes, so that they no longer write to the directory.
        let _signalled = Command::new("sh").args(["-c", &format!("kill -INT {}", self.child.id())]).status();
        let _status = self.child.wait();
    }
}

/// Runs a page's blocks in order in a fresh directory, and returns the deviations from the page.
fn run(page: &Page) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(root().join("ops"), directory.path().join("ops")).unwrap();
    let port = LocalClusterLayout::reserve_base_port(3).unwrap();
    let mut background = Vec::new();
    let mut problems = Vec::new();
    for ShellCodeBlock { line, directive: mark, script, output } in page.blocks() {
        // Other tests may be running a cluster at the same time.
        let script = script
            .replace("127.0.0.1:7001", &format!("127.0.0.1:{port}"))
            .replace("fen dev ", &format!("fen dev --port {port} "));
        let problem = match mark {
            CodeBlockDirective::NotRun => None,
            CodeBlockDirective::Background { until } => {
                BackgroundCommand::start(directory.path(), &script, &until)
                    .map(|child| background.push(child))
                    .err()
            }
            CodeBlockDirective::Runs { exit } => {
                let Output { status, stdout, .. } =
                    shell(directory.path(), &format!("exec 2>&1\n{script}")).output().unwrap();
                let printed = String::from_utf8_lossy(&stdout);
                if status.code() != Some(exit) {
                    Some(format!("exited with {status} instead of {exit}:\n{printed}"))
                } else if output.is_some_and(|expected| !output_matches(&expected, &printed)) {
                    Some(format!("output differs from the page:\n{printed}"))
                } else {
                    None
                }
            }
        };
        problems.extend(problem.map(|problem| format!("{}: {problem}", location(page, line))));
    }
    problems
}

/// Like [`run`], but retries a page with a cluster up to twice. On a busy machine, a cluster may be in an
/// election just when the page expects it to be healthy.
fn run_with_retries(page: &Page) -> Vec<String> {
    let has_cluster =
        page.blocks().iter().any(|block| matches!(block.directive, CodeBlockDirective::Background { .. }));
    let mut problems = run(page);
    for _retry in 0..2 {
        if problems.is_empty() || !has_cluster {
            break;
        }
        problems = run(page);
    }
    problems
}

#[test]
fn documented_commands_run() {
    // Run sequentially, because several clusters at once would make each other unhealthy.
    assert_no_problems(
        &pages(&PAGES_WITH_EXECUTED_COMMANDS).iter().flat_map(run_with_retries).collect::<Vec<_>>(),
    );
}

/// The lender's guide gives the same results on three shards, also if its migrated loans change shards on the way.
#[test]
fn lenders_guide_runs_on_three_shards() {
    let mut nodes = crate::nodes::Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "1", "node-1.toml"]);
    let location = format!("--endpoint {}", nodes.endpoints(&[1])[0]);
    let mut page = Page::read(&root().join("docs/tutorial/lender.md"));
    let split = format!("fen cluster add-shard --nodes 1 {location}\n");
    page.text = page.text.replace("--data lender", &location);
    page.text = page.text.replace("## Collect", &format!("```sh\n{split}{split}```\n"));
    assert_no_problems(&run(&page));
}

/// The examples of a released manual keep working; see `compat/README.md`.
#[test]
fn commands_of_released_manuals_run() {
    let mut released = pages(&["compat"]);
    released.retain(|page| page.file.parent().is_some_and(|directory| directory.ends_with("manual")));
    assert!(!released.is_empty());
    assert_no_problems(&released.iter().flat_map(run_with_retries).collect::<Vec<_>>());
}

/// Returns the parser's error if `fen` would reject a command. A placeholder such as `N` counts as a valid
/// value.
fn parse_error(call: &str) -> Option<String> {
    let words = call.split_whitespace().skip(1);
    let words = words.take_while(|word| !word.starts_with(['<', '>', '#'])).filter(|word| *word != "...");
    let output = Command::new(FEN_BINARY).args(words).arg("--help").stdin(Stdio::null()).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    let value = errors.split_once("invalid value '").and_then(|(_, value)| value.chars().next());
    let is_placeholder = value.is_some_and(|first| first.is_ascii_uppercase() || first == '$');
    (!output.status.success() && !is_placeholder)
        .then(|| format!("`{call}`: {}", errors.lines().next().unwrap_or_default()))
}

/// Returns whether inline code names a file or directory of the project.
fn is_path(code: &str) -> bool {
    let tops = ["benches/", "cluster/", "compat/", "docs/", "ledger/", "loadgen/", "ops/", "xtask/"];
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "/._-".contains(character);
    tops.iter().any(|top| code.starts_with(top)) && code.chars().all(is_plain)
}

/// Returns the problem with a link, if it is broken.
fn link_problem(page: &Page, link: &str) -> Option<String> {
    let (file, section) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.file.clone() } else { page.file.parent().unwrap().join(file) };
    if !target.exists() {
        return Some(format!("links to {file}, which does not exist"));
    }
    let exists = section.is_empty() || Page::read(&target).anchors().iter().any(|anchor| anchor == section);
    (!exists).then(|| format!("links to {link}, but the section does not exist"))
}

#[test]
fn referenced_commands_files_and_sections_exist() {
    let mut problems = Vec::new();
    // Many pages mention the same command, so check each only once.
    let mut calls: BTreeMap<String, String> = BTreeMap::new();
    for page in pages(&[&PAGES_WITH_EXECUTED_COMMANDS[..], &LINT_ONLY_PAGES[..]].concat()) {
        for block in page.blocks().iter().filter(|block| block.directive == CodeBlockDirective::NotRun) {
            calls.extend(
                fen_invocations(&block.script).into_iter().map(|call| (call, location(&page, block.line))),
            );
        }
        for (line, text) in page.prose() {
            let source_line = location(&page, line);
            for code in inline_code_spans(text) {
                if code.starts_with("fen ") {
                    calls.insert(code.to_owned(), source_line.clone());
                } else if is_path(code) && !root().join(code).exists() {
                    problems.push(format!("{source_line}: {code} does not exist"));
                }
            }
            problems.extend(
                repository_link_targets(text)
                    .filter_map(|link| link_problem(&page, link))
                    .map(|problem| format!("{source_line}: {problem}")),
            );
        }
    }
    assert!(calls.len() > 50, "expected many commands in the pages, found {}", calls.len());
    problems
        .extend(calls.iter().filter_map(|(call, source)| Some(format!("{source}: {}", parse_error(call)?))));
    assert_no_problems(&problems);
}

/// Returns the name and help text of a command and of all its subcommands.
fn collect_help_texts(command: &[String]) -> Vec<(String, String)> {
    let output = Command::new(FEN_BINARY).args(command).arg("--help").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let subcommands =
        text.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    let names = subcommands.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help");
    let mut all: Vec<_> =
        names.flat_map(|name| collect_help_texts(&[command, &[name.to_owned()]].concat())).collect();
    all.push((format!("fen {} --help", command.join(" ")), text));
    all
}

/// Finds jargon in a text. Source paths and links are exempt.
fn find_jargon(text: &str) -> Vec<String> {
    let mut problems = Vec::new();
    for line in text.lines() {
        let tokens: Vec<&str> = line.split_whitespace().filter(|word| !word.contains('/')).collect();
        let line = tokens.join(" ").to_lowercase();
        let words: Vec<&str> = line.split(|character: char| !character.is_alphanumeric()).collect();
        for (jargon, replacement) in JARGON {
            if words.iter().any(|word| word.strip_suffix('s').unwrap_or(word) == jargon) {
                problems.push(format!("'{jargon}': write {replacement}"));
            }
        }
        if line.contains("mend:") {
            problems.push("'mend:': write help:".to_owned());
        }
    }
    problems
}

#[test]
fn pages_and_help_use_standard_terms() {
    assert_eq!(find_jargon("Scribes `cluster/raft/src/scribe.rs` write"), ["'scribe': write log writer"]);
    let pages = pages(&[&PAGES_WITH_EXECUTED_COMMANDS[..], &LINT_ONLY_PAGES[..], &["CHANGELOG.md"]].concat());
    let texts = pages.into_iter().map(|page| (location(&page, 1), page.text));
    let all: Vec<_> = texts.chain(collect_help_texts(&[])).collect();
    assert!(all.len() > 80, "expected many pages and commands, found {}", all.len());
    let problems = all.iter().flat_map(|(source, text)| {
        find_jargon(text).into_iter().map(move |problem| format!("{source}: {problem}"))
    });
    assert_no_problems(&problems.collect::<Vec<_>>());
}
