//! `fen cluster follow`, `promote`, `fence` and `switchover`: create a standby site, move to it, and fence the former
//! primary site.

pub(super) mod fence;
mod lost;
pub(super) mod promote;
pub(super) mod switchover;

use super::backup::{BackupKeyArguments, report_lacks, show_progress};
use super::read_configs;
use crate::confirm;
use crate::connect::ClusterArgs;
use crate::exit::{Exit, Failure, print_result};
use crate::progress;
use clap::Args;
use fen_api::{Client, wire};
use fen_cluster::backup;
use serde::Deserialize;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How long a problem must last before a command gives up.
const PROBLEM_DEBOUNCE_PERIOD: Duration = Duration::from_secs(5);
/// The interval between two status checks.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Create a standby site, which follows another cluster's log archive. Start its nodes afterwards.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster follow north.toml
  fen start --config node-1.toml        (and so on)
  fen cluster status --endpoint 10.1.0.1:7001

The file:
  site = \"north\"                                            # this site's name
  backup = \"/backup/fen\"                                    # backups of the primary cluster
  archive = \"/mnt/archive/fen\"                              # its log archive, shared or copied; the same path on all nodes of this site
  nodes = [\"node-1.toml\", \"node-2.toml\", \"node-3.toml\"]     # this site's nodes: a new cluster id, empty data directories

If the nodes are on different machines, run the same command on each with --node ID and the same --backup. ops/runbooks/SecondSite.md explains all steps.")]
pub(super) struct FollowPrimaryArguments {
    /// The file that describes the standby site. Paths in it are relative to it.
    file: PathBuf,
    /// The backup's file name in the directory [default: the latest].
    #[arg(long, value_name = "NAME.json")]
    backup: Option<String>,
    /// Write only this node's data.
    #[arg(long, value_name = "ID")]
    node: Option<u64>,
    #[command(flatten)]
    keys: BackupKeyArguments,
}

/// The configuration file of `fen cluster follow`.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
struct StandbySiteConfig {
    site: String,
    backup: PathBuf,
    archive: PathBuf,
    nodes: Vec<PathBuf>,
}

impl StandbySiteConfig {
    fn read(file: &Path) -> Result<Self, Failure> {
        let invalid = |reason: String| Failure::usage(format!("{}: {reason}", file.display()));
        let text = fen_tabular::read_document_file(file).map_err(|error| invalid(error.to_string()))?;
        let site: Self = fen_tabular::from_toml(&text).map_err(|error| invalid(error.to_string()))?;
        if site.site.trim().is_empty() || site.nodes.is_empty() {
            return Err(invalid("site and nodes: a standby needs a name and at least one node".to_owned()));
        }
        let dir = std::path::absolute(file).map_err(|error| invalid(error.to_string()))?;
        let dir = dir.parent().unwrap_or(Path::new("/"));
        Ok(Self {
            backup: fen_objects::resolve_location(dir, &site.backup),
            archive: fen_objects::resolve_location(dir, &site.archive),
            nodes: site.nodes.iter().map(|node| dir.join(node)).collect(),
            site: site.site,
        })
    }
}

/// Runs `fen cluster follow`.
pub(super) fn restore_standby_site(options: &FollowPrimaryArguments, json: bool) -> Result<Exit, Failure> {
    let site = StandbySiteConfig::read(&options.file)?;
    let configs = read_configs(&site.nodes)?;
    let bar = progress::bytes_progress_bar("follow", 0);
    let on_progress = show_progress(&bar);
    let dir = options.keys.backup_dir(&site.backup, &configs)?;
    let source = (options.backup.as_deref(), site.site.as_str(), site.archive.as_path());
    let restored = backup::restore_standby(dir, source, &configs, options.node, &on_progress)?;
    bar.finish_and_clear();
    if !json {
        report_lacks(&restored.lacks);
    }
    if !json && restored.restored_nodes.len() < configs.len() {
        eprintln!(
            "fen: all nodes must start from the same backup: create the others with --backup {}",
            restored.backup_name
        );
    }
    let output = json!({"site": site.site, "backup": restored.backup_name, "from": restored.source_cluster_id, "nodes": restored.restored_nodes, "lacks": restored.lacks});
    let text = format!(
        "site {} is a standby of cluster {}, starting from {}, on nodes {:?}; start them now: \
             fen start --config ...\n",
        site.site, restored.source_cluster_id, restored.backup_name, restored.restored_nodes
    );
    print_result(json, &output, &text)
}

/// Requires a dangerous action to be confirmed by typing a name. Scripts pass the name as an argument.
fn confirm_by_typing(given: Option<&str>, expected: &str, prompt: &str) -> Result<(), Failure> {
    let given = match given {
        Some(given) => given.to_owned(),
        None if confirm::is_interactive() => confirm::prompt_line(prompt)?,
        None => {
            return Err(Failure::usage(format!(
                "cannot prompt for confirmation without a terminal: use --confirm {expected}"
            )));
        }
    };
    if given.trim() == expected {
        return Ok(());
    }
    Err(Failure::rejected(format!("'{}' does not match {expected}: nothing was changed", given.trim())))
}

/// A site's status, with the standby's errors as its directory's leader reports them. Other nodes do not know them.
async fn status_from_leader(connection: &ClusterArgs, client: &Client) -> Result<wire::StatusReply, Failure> {
    let mut status = client.status().await?;
    let leader = status.groups.iter().find(|group| group.group == 0).map(|group| group.leader);
    let leader = status.nodes.iter().find(|node| Some(node.id) == leader && node.id != status.node);
    if let Some(leader) = leader.filter(|_| status.standby.is_some())
        && let Ok(leader) = connection.probe_client(&leader.client_address)
        && let Ok(wire::StatusReply { standby: Some(standby), .. }) = leader.status().await
    {
        status.standby = Some(standby);
    }
    Ok(status)
}

/// Distinguishes a persistent problem from a transient one, such as an archive file that is still being copied.
#[derive(Default)]
struct ProblemDebouncer {
    first_seen_at: Option<Instant>,
}

impl ProblemDebouncer {
    /// Records an observation. Returns whether the problem has been present without interruption for [`PROBLEM_DEBOUNCE_PERIOD`].
    fn has_problem_persisted(&mut self, is_present: bool) -> bool {
        self.first_seen_at = is_present.then(|| self.first_seen_at.unwrap_or_else(Instant::now));
        self.first_seen_at.is_some_and(|since| since.elapsed() > PROBLEM_DEBOUNCE_PERIOD)
    }
}
