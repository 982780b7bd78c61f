//! Runs the built binary as a shell or another program would.

#![allow(dead_code, reason = "each test file uses only a subset")]

use fen_ledger::future_days::ALLOW_FUTURE_VARIABLE;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Output, Stdio};

/// The environment variable that keeps a short stall of a busy machine from causing an election.
pub(crate) const SLOW_ELECTIONS_ENV_VAR: &str = "FEN_TEST_SLOW_ELECTIONS";

/// Builds a `fen` command with these arguments, set to English regardless of the developer's locale.
pub(crate) fn fen(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fen"));
    command
        .args(arguments)
        .env("FEN_LANG", "en")
        .env(SLOW_ELECTIONS_ENV_VAR, "1")
        .env(ALLOW_FUTURE_VARIABLE, "1");
    command
}

/// Runs `fen` to completion, with `input` on standard input.
pub(crate) fn run(arguments: &[&str], input: &[u8]) -> Output {
    let mut child = fen(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary starts");
    let mut stdin = child.stdin.take().expect("piped");
    let input = input.to_vec();
    let writer = std::thread::spawn(move || stdin.write_all(&input));
    let output = child.wait_with_output().expect("the binary exits");
    // A command that exits early closes its input, so a write error is expected.
    drop(writer.join().expect("the writer thread finishes"));
    output
}

/// Returns standard output as text.
pub(crate) fn stdout_text(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("UTF-8")
}

/// Returns standard error as text.
pub(crate) fn stderr_text(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).expect("UTF-8")
}

/// Returns the exit code.
pub(crate) fn code(output: &Output) -> i32 {
    output.status.code().expect("the process was not killed by a signal")
}

/// Returns a path as text.
pub(crate) fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

/// An interactive `fen exec` session that sends one command and reads one reply at a time, like a client.
pub(crate) struct Session {
    pub(crate) child: Child,
    stdin: Option<ChildStdin>,
    stdout: BufReader<ChildStdout>,
}

impl Session {
    /// Starts `fen exec` with these additional arguments.
    pub(crate) fn start(arguments: &[&str]) -> Self {
        let mut child = fen(&["exec"])
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .expect("the binary starts");
        let stdin = child.stdin.take();
        let stdout = BufReader::new(child.stdout.take().expect("piped"));
        Self { child, stdin, stdout }
    }

    /// Sends one line and waits for its reply. Returns `None` if the process has exited.
    pub(crate) fn try_send(&mut self, line: &str) -> Option<String> {
        let stdin = self.stdin.as_mut().expect("the session is still open");
        stdin.write_all(line.as_bytes()).and_then(|()| stdin.write_all(b"\n")).ok()?;
        stdin.flush().ok()?;
        let mut reply = String::new();
        self.stdout.read_line(&mut reply).ok()?;
        reply.ends_with('\n').then(|| reply.trim_end().to_owned())
    }

    /// Sends one line and parses its reply as JSON.
    pub(crate) fn send(&mut self, line: &str) -> serde_json::Value {
        let reply = self.try_send(line).expect("a reply");
        serde_json::from_str(&reply).expect("JSON")
    }

    /// Closes the input and returns the exit code.
    pub(crate) fn finish(mut self) -> i32 {
        drop(self.stdin.take());
        self.child.wait().expect("the binary exits").code().expect("the process was not killed by a signal")
    }
}
