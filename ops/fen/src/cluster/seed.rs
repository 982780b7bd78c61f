//! `fen cluster seed`: makes `restore` and `follow` safe to run before every start of a node, as an init
//! container does.

use crate::exit::{Exit, Failure, print_result};
use clap::Args;
use fen_cluster::Config;
use fen_store::disk::RealDisk;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};

/// Run `restore` or `follow` for one node, unless that node already has data.
#[derive(Args, Debug)]
#[command(after_help = "Examples, before each start of the node:
  fen cluster seed --config node-1.toml restore /backup/fen node-1.toml node-2.toml node-3.toml
  fen cluster seed --config node-1.toml follow north.toml --backup NAME.json

An interrupted restore is run again.")]
pub(super) struct SeedArguments {
    /// The node's configuration file.
    #[arg(long, value_name = "FILE.toml")]
    config: PathBuf,
    /// `restore` or `follow`, with its arguments except --node.
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    command: Vec<String>,
}

pub(super) fn run(arguments: &SeedArguments, json: bool) -> Result<Exit, Failure> {
    if !matches!(arguments.command.first().map(String::as_str), Some("restore" | "follow")) {
        return Err(Failure::usage("the command must be restore or follow"));
    }
    let config = Config::read(&arguments.config).map_err(Failure::usage)?;
    if has_node_data(&config.data_dir)? {
        let output = serde_json::json!({"node": config.node_id, "skipped": true});
        return print_result(
            json,
            &output,
            &format!("node {} already has data: nothing to do\n", config.node_id),
        );
    }
    let cannot_run = |error: std::io::Error| Failure::unreachable(format!("cannot run fen: {error}"));
    let mut command = std::process::Command::new(std::env::current_exe().map_err(cannot_run)?);
    command.arg("cluster").args(&arguments.command).arg("--node").arg(config.node_id.to_string());
    Err(cannot_run(command.args(json.then_some("--json")).exec()))
}

/// Returns whether a data directory holds a node's data, as opposed to nothing or an interrupted restore.
fn has_node_data(data: &Path) -> Result<bool, Failure> {
    if !["log", "shards", "directory"].iter().any(|name| data.join(name).exists()) {
        return Ok(false);
    }
    let disk = RealDisk::open(data).map_err(|error| Failure::unreachable(error.to_string()))?;
    Ok(!fen_cluster::backup::is_partially_restored(&disk))
}
