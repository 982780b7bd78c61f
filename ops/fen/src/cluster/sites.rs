//! `fen cluster follow`, `promote` and `fence`: a second site begins, takes over, and the first one is shut out.

pub(super) mod fence;
mod lost;
pub(super) mod promote;

use super::Config;
use super::backup::{KeyArguments, told};
use crate::confirm;
use crate::exit::{Failure, say};
use crate::progress;
use crate::reach::{Reach, failure};
use clap::Args;
use fen_api::{Client, wire};
use fen_cluster::backup::{self, Progress};
use serde::Deserialize;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How long a problem must last before a command gives up.
const DEBOUNCE: Duration = Duration::from_secs(5);
/// Between two looks.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Begin a standby site, which follows another cluster's log archive. Start its nodes afterwards.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster follow north.toml
  fen start --config node-1.toml        (and so on)
  fen cluster status --endpoint 10.1.0.1:7001

The file:
  site = \"north\"                                            # this site's name
  backup = \"/backup/fen\"                                    # backups of the cluster that is followed
  archive = \"/mnt/archive/fen\"                              # its log archive, shared or copied; the same folder on all nodes here
  nodes = [\"node-1.toml\", \"node-2.toml\", \"node-3.toml\"]     # this site's nodes: a new cluster id, empty data directories

If the nodes are on different machines, run the same command on each with --node ID. ops/runbooks/SecondSite.md explains all steps.")]
pub(super) struct Follow {
    /// The file that describes the standby site. Paths in it are relative to it.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Write only this node's data.
    #[arg(long, value_name = "ID")]
    node: Option<u64>,
    #[command(flatten)]
    keys: KeyArguments,
}

/// What `fen cluster follow` reads.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
struct StandbySite {
    site: String,
    backup: PathBuf,
    archive: PathBuf,
    nodes: Vec<PathBuf>,
}

impl StandbySite {
    fn read(file: &Path) -> Result<Self, Failure> {
        let wrong = |reason: String| Failure::usage(format!("{}: {reason}", file.display()));
        let text = fen_tabular::read_document_file(file).map_err(|fault| wrong(fault.to_string()))?;
        let site: Self = fen_tabular::from_toml(&text).map_err(wrong)?;
        if site.site.trim().is_empty() || site.nodes.is_empty() {
            return Err(wrong("site and nodes: a standby has a name and nodes".to_owned()));
        }
        let folder = std::path::absolute(file).map_err(|error| wrong(error.to_string()))?;
        let folder = folder.parent().unwrap_or(Path::new("/"));
        Ok(Self {
            backup: folder.join(site.backup),
            archive: folder.join(site.archive),
            nodes: site.nodes.iter().map(|node| folder.join(node)).collect(),
            site: site.site,
        })
    }
}

/// Runs `fen cluster follow`.
pub(super) fn follow(asked: &Follow, json: bool) -> Result<(), Failure> {
    let site = StandbySite::read(&asked.file)?;
    let configs = site.nodes.iter().map(|file| Config::read(file)).collect::<Result<Vec<_>, _>>();
    let configs = configs.map_err(|fault| Failure::usage(fault.to_string()))?;
    let bar = progress::bytes("follow", 0);
    let watch = |progress: Progress| {
        bar.set_length(progress.bytes);
        bar.set_position(progress.bytes_done);
    };
    let folder = asked.keys.folder(&site.backup)?;
    let begun = backup::follow(folder, (None, &site.site, &site.archive), &configs, asked.node, &watch);
    let begun = begun.map_err(told)?;
    bar.finish_and_clear();
    say(&if json {
        let (site, backup, from) = (site.site, begun.backup, begun.from_cluster);
        format!("{}\n", json!({"site": site, "backup": backup, "from": from, "nodes": begun.nodes}))
    } else {
        format!(
            "site {} follows cluster {}, from {} on, on nodes {:?}; start them now: fen start --config ...\n",
            site.site, begun.from_cluster, begun.backup, begun.nodes
        )
    })
}

/// What may not be done by mistake is typed; a script says it in the command.
fn typed(given: Option<&str>, wanted: &str, question: &str) -> Result<(), Failure> {
    let given = match given {
        Some(given) => given.to_owned(),
        None if confirm::is_person_there() => confirm::ask_for(question)?,
        None => return Err(Failure::usage(format!("nobody is there to confirm it: --confirm {wanted}"))),
    };
    if given.trim() == wanted {
        return Ok(());
    }
    Err(Failure::refused(format!("'{}' is not {wanted}: nothing was done", given.trim())))
}

/// A site's status, with the standby's errors as its directory's leader reports them. Other nodes do not know them.
async fn status_from_leader(reach: &Reach, client: &Client) -> Result<wire::StatusReply, Failure> {
    let mut status = client.status().await.map_err(failure)?;
    let leader = status.groups.iter().find(|group| group.group == 0).map(|group| group.leader);
    let leader = status.nodes.iter().find(|node| Some(node.id) == leader && node.id != status.node);
    if let Some(leader) = leader.filter(|_| status.standby.is_some())
        && let Ok(leader) = reach.hasty_client(&leader.client_address)
        && let Ok(wire::StatusReply { standby: Some(standby), .. }) = leader.status().await
    {
        status.standby = Some(standby);
    }
    Ok(status)
}

/// Tells a lasting problem from a passing one, such as an archive file that is still being copied.
#[derive(Default)]
struct Debounce {
    since: Option<Instant>,
}

impl Debounce {
    /// Records an observation. Returns whether the problem has been present without interruption for [`DEBOUNCE`].
    fn persists(&mut self, is_present: bool) -> bool {
        self.since = is_present.then(|| self.since.unwrap_or_else(Instant::now));
        self.since.is_some_and(|since| since.elapsed() > DEBOUNCE)
    }
}
