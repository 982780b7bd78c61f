//! Runs nodes as separate processes on loopback, with their configuration files in one directory.

#![allow(dead_code, reason = "each test file uses only part of this module")]

use fen_cluster::local::LocalClusterLayout;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

/// The binary under test.
pub(crate) fn fen() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fen"));
    command
        .env(crate::fen::SLOW_ELECTIONS_ENV_VAR, "1")
        .env(fen_ledger::future_days::ALLOW_FUTURE_VARIABLE, "1");
    command
}

/// Node processes in a temporary directory, killed on drop.
pub(crate) struct Nodes {
    directory: tempfile::TempDir,
    processes: Vec<(u64, Child)>,
    client_addresses: Vec<(u64, String)>,
}

impl Nodes {
    /// Creates an empty directory with no nodes.
    pub(crate) fn new() -> Self {
        Self { directory: tempfile::tempdir().unwrap(), processes: Vec::new(), client_addresses: Vec::new() }
    }

    /// Returns the directory that holds all files.
    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Returns the path of a node's configuration file.
    pub(crate) fn config(&self, node: u64) -> PathBuf {
        self.directory.path().join(format!("node-{node}.toml"))
    }

    /// Writes a node's configuration and starts it.
    pub(crate) fn add(&mut self, node: u64) {
        self.write_config(node, "c0ffee");
        self.start(node);
    }

    /// Like [`Self::add`], and sets whether several shards accept the same transfer id.
    pub(crate) fn add_with_ids_unique_per_shard(&mut self, node: u64, is_per_shard: bool) {
        self.write_config(node, "c0ffee");
        let config = std::fs::read_to_string(self.config(node)).unwrap();
        std::fs::write(self.config(node), format!("ids_unique_per_shard = {is_per_shard}\n{config}"))
            .unwrap();
        self.start(node);
    }

    /// Writes the configuration for a node of the given cluster.
    pub(crate) fn write_config(&mut self, node: u64, cluster: &str) {
        let port = LocalClusterLayout::reserve_base_port(1).unwrap();
        let client = format!("127.0.0.1:{port}");
        let text = format!(
            "cluster = \"{cluster}\"\nnode = {node}\ndata = \"node-{node}\"\npeer_address = \"127.0.0.1:{}\"\n\
             client_address = \"{client}\"\n[security]\nplaintext = true\n",
            port + 100
        );
        std::fs::write(self.config(node), text).unwrap();
        self.client_addresses.push((node, client));
    }

    /// Starts a node and waits until it reports that it is up.
    pub(crate) fn start(&mut self, node: u64) {
        self.start_with(node, &[], &[]);
    }

    /// Starts a node with extra arguments and environment variables.
    pub(crate) fn start_with(&mut self, node: u64, arguments: &[&str], variables: &[(&str, &str)]) {
        assert!(self.try_start(node, arguments, variables), "node {node} exited immediately");
    }

    /// Starts a node that may be rejected during startup, and returns whether it came up.
    pub(crate) fn try_start(&mut self, node: u64, arguments: &[&str], variables: &[(&str, &str)]) -> bool {
        let mut child = fen()
            .args(["start", "--until-stdin-closes", "--config"])
            .arg(self.config(node))
            .args(arguments)
            .envs(variables.iter().copied())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        if line.is_empty() {
            assert!(!child.wait().unwrap().success(), "node {node} exited successfully without any output");
            return false;
        }
        assert!(line.contains("is up"), "node {node} printed {line:?}");
        self.processes.push((node, child));
        true
    }

    /// Returns whether a node that came up has since exited with an error.
    pub(crate) fn has_failed(&mut self, node: u64) -> bool {
        let (_, child) = self.processes.iter_mut().find(|(id, _)| *id == node).unwrap();
        child.try_wait().unwrap().is_some_and(|status| !status.success())
    }

    /// Kills a node.
    pub(crate) fn kill(&mut self, node: u64) {
        let index = self.processes.iter().position(|(id, _)| *id == node).unwrap();
        let (_, mut child) = self.processes.remove(index);
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Returns the client addresses of these nodes.
    pub(crate) fn endpoints(&self, nodes: &[u64]) -> Vec<String> {
        nodes
            .iter()
            .map(|node| self.client_addresses.iter().find(|(id, _)| id == node).unwrap().1.clone())
            .collect()
    }

    /// Runs `fen` with these arguments to completion.
    pub(crate) fn run(&self, arguments: &[&str]) -> Output {
        fen().current_dir(self.directory()).args(arguments).output().unwrap()
    }

    /// Like [`Nodes::run`], but asserts success and returns the output.
    pub(crate) fn run_ok(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{arguments:?}: {errors}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs `fen exec` with these arguments and input lines.
    pub(crate) fn exec(arguments: &[&str], lines: &str) -> String {
        let mut child = fen()
            .arg("exec")
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        for (_, child) in &mut self.processes {
            // The process may have exited already.
            let _killed = child.kill();
            let _status = child.wait();
        }
    }
}

/// Waits until a condition holds, with a timeout long enough for a busy machine.
pub(crate) async fn wait_until(description: &str, mut condition: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(2), waiting).await.unwrap_or_else(|_| panic!("{description}"));
}
