//! `fen cluster follow`, `promote` and `fence`: a second site begins, takes over, and the first one is shut out.

use super::Config;
use super::backup::{KeyArguments, told};
use crate::confirm;
use crate::exit::{Exit, Failure, say};
use crate::print::{count, currency, plural, unsigned_money};
use crate::progress;
use crate::reach::{Reach, failure, wait};
use clap::Args;
use fen_api::{Client, records, wire};
use fen_book::{AccountId, Transfer};
use fen_cluster::backup::{self, Moment, Progress};
use serde::Deserialize;
use serde_json::json;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How long a site may take to take over, or to be shut out everywhere.
const PATIENCE: Duration = Duration::from_secs(90);
/// How long a site without a log archive is waited for.
const ARCHIVE_PATIENCE: Duration = Duration::from_secs(20);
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

/// Have a standby site take over from the site that it follows.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster promote --endpoint 10.1.0.1:7001 --certificates li

Where grants are in force, a second person gives the same command within an hour. Otherwise you are asked for the site's name; a script gives it
with --confirm.

All shards are cut at one moment, so that no payment is half there, and the other site is shut out for good. What it had done later is listed by
`fen cluster fence --lost` once its nodes run again.")]
pub(super) struct Promote {
    /// The standby site's name, so that nobody has to type it.
    #[arg(long, value_name = "SITE")]
    confirm: Option<String>,
    #[command(flatten)]
    reach: Reach,
}

/// Shut a site out, because another one takes its place: it serves nobody any more, for good.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen cluster fence --endpoint 10.0.0.1:7001 --certificates li                 a planned change of sites: then promote the standby
  fen cluster fence --lost --successor 10.1.0.1:7001 --endpoint 10.0.0.1:7001 --certificates li
                                                                               payments that were lost with the site

`fen cluster promote` shuts the other site out by its log archive, if it can write there. This command does it on the site itself.")]
pub(super) struct Fence {
    /// The id of the cluster that is shut out, so that nobody has to type it.
    #[arg(long, value_name = "CLUSTER")]
    confirm: Option<String>,
    /// A client address of the site that has taken over. Several, separated by commas, are tried in turn.
    #[arg(long, value_name = "ADDRESS")]
    successor: Option<String>,
    /// List the payments that this site has made and its successor does not have.
    #[arg(long, requires = "successor")]
    lost: bool,
    #[command(flatten)]
    reach: Reach,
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

/// Looks at a cluster until something can be told of it, or for so long.
async fn until<T>(
    client: &Client,
    patience: Duration,
    mut found: impl FnMut(&wire::StatusReply) -> Option<T>,
) -> Result<Option<T>, Failure> {
    let until = Instant::now() + patience;
    loop {
        let status = client.status().await.map_err(failure)?;
        let found = found(&status);
        if found.is_some() || Instant::now() > until {
            return Ok(found);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Runs `fen cluster promote`.
pub(super) fn promote(asked: &Promote, json: bool) -> Result<(), Failure> {
    let takeover = wait(async {
        let client = asked.reach.client()?;
        let status = client.status().await.map_err(failure)?;
        if let (None, Some(takeover)) = (&status.standby, status.takeover) {
            return Ok(takeover);
        }
        let standby = status.standby.ok_or_else(|| {
            Failure::refused("this site is no standby: there is nothing to take over")
                .help("name an address of the standby with --endpoint")
        })?;
        if status.access != "closed" || asked.confirm.is_some() {
            let question = format!(
                "Site {} is {} s behind, and shuts cluster {} out for good. Its name, to confirm:",
                standby.site,
                standby.behind_ms.div_ceil(1_000),
                standby.cluster
            );
            typed(asked.confirm.as_deref(), &standby.site, &question)?;
        }
        client.promote(&standby.site).await.map_err(failure)?;
        let takeover = until(&client, PATIENCE, |status| status.takeover.clone()).await?;
        takeover.ok_or_else(|| {
            Failure::unreachable("it is taking over, and not done yet")
                .help("fen cluster status says what is in the way; the command may be given again")
        })
    })?;
    let at = Moment::written(takeover.at);
    if !takeover.fence_fault.is_empty() {
        eprintln!(
            "fen: THE OTHER SITE IS NOT SHUT OUT: no fence could be put into its log archive: {}\n  \
             help: keep customers away from it, and as soon as it runs: fen cluster fence --endpoint FIRST --successor THIS",
            takeover.fence_fault
        );
    }
    say(&if json {
        let wire::TakeoverStatus { site, cluster, feed, term, fence_fault, .. } = takeover;
        let told = json!({"site": site, "cluster": cluster, "at": at, "feed": feed, "term": term, "fenced": fence_fault.is_empty()});
        format!("{told}\n")
    } else {
        format!(
            "site {} has taken over all that cluster {} had done by {at}, and serves customers\n",
            takeover.site, takeover.cluster
        )
    })
}

/// Runs `fen cluster fence`.
pub(super) fn fence(asked: &Fence, json: bool) -> Result<Exit, Failure> {
    wait(async {
        let client = asked.reach.client()?;
        let status = client.status().await.map_err(failure)?;
        let successor = match &asked.successor {
            Some(address) => Some(successor(&asked.reach, address, &status.cluster_id).await?),
            None => None,
        };
        if status.fence.is_none() {
            let question = format!(
                "Cluster {} will serve nobody any more, for good. Its id, to confirm:",
                status.cluster_id
            );
            typed(asked.confirm.as_deref(), &status.cluster_id, &question)?;
            let (site, term) = successor
                .as_ref()
                .map_or((String::new(), 0), |(_, takeover)| (takeover.site.clone(), takeover.term));
            client.fence(&status.cluster_id, &site, term).await.map_err(failure)?;
        }
        if let Some((successor, takeover)) = successor.as_ref().filter(|_| asked.lost) {
            return lost(&client, successor, &takeover.feed, json).await;
        }
        let stopped = |status: &wire::StatusReply| {
            status.fence.as_ref().map(|fence| fence.stopped_at).filter(|at| *at > 0)
        };
        let stopped_at = until(&client, ARCHIVE_PATIENCE, stopped).await?;
        let cluster = status.cluster_id;
        let at = stopped_at.map(Moment::written);
        say(&match (json, at) {
            (true, at) => format!("{}\n", json!({"cluster": cluster, "stopped_at": at})),
            (false, Some(at)) => format!(
                "cluster {cluster} serves nobody any more; the last it did was by {at}, and goes to its log archive: fen cluster promote, on the standby\n"
            ),
            (false, None) => {
                format!("cluster {cluster} serves nobody any more; it has no log archive at hand\n")
            }
        })?;
        Ok(Exit::Done)
    })
}

/// The site that has taken over from a cluster.
async fn successor(
    reach: &Reach,
    address: &str,
    cluster: &str,
) -> Result<(Client, wire::TakeoverStatus), Failure> {
    let client = reach.at(address).client()?;
    let takeover = client.status().await.map_err(failure)?.takeover;
    let takeover = takeover.filter(|takeover| takeover.cluster == cluster).ok_or_else(|| {
        Failure::refused(format!("{address}: this site has not taken over from cluster {cluster}"))
            .help("fen cluster promote, on the standby")
    })?;
    Ok((client, takeover))
}

/// Lists what a site has done and its successor does not have.
async fn lost(client: &Client, successor: &Client, feed: &str, json: bool) -> Result<Exit, Failure> {
    let (mut from, mut payments, mut accounts, mut others) = (feed.to_owned(), Vec::new(), Vec::new(), 0);
    loop {
        let page = client.lost(&from).await.map_err(failure)?;
        let unreadable = |reason| Failure::unreachable(format!("a payment cannot be read: {reason}"));
        let made = page.transfers.iter().map(records::transfer).collect::<Result<Vec<Transfer>, _>>();
        let made = made.map_err(unreadable)?;
        let ids: Vec<_> = made.iter().map(|payment| payment.id).collect();
        let known = if ids.is_empty() {
            Vec::new()
        } else {
            successor.lookup_transfers(&ids).await.map_err(failure)?
        };
        payments.extend(
            made.into_iter().zip(known).filter(|(_, known)| known.is_none()).map(|(payment, _)| payment),
        );
        let opened: Vec<_> =
            page.accounts.iter().map(|id| AccountId::new(records::wide(Some(*id)))).collect();
        let known = if opened.is_empty() {
            Vec::new()
        } else {
            successor.lookup_accounts(&opened).await.map_err(failure)?
        };
        accounts.extend(opened.into_iter().zip(known).filter(|(_, known)| known.is_none()).map(|(id, _)| id));
        others += page.others;
        if page.is_end {
            break;
        }
        from = page.position;
    }
    say(&if json {
        lost_json(&payments, &accounts, others)
    } else {
        lost_text(&payments, &accounts, others)
    })?;
    Ok(if payments.is_empty() && accounts.is_empty() && others == 0 { Exit::Done } else { Exit::Refused })
}

fn lost_json(payments: &[Transfer], accounts: &[AccountId], others: u64) -> String {
    let payments = payments.iter().map(|payment| {
        json!({
            "id": payment.id.get().to_string(),
            "debit_account_id": payment.debit_account_id.get().to_string(),
            "credit_account_id": payment.credit_account_id.get().to_string(),
            "amount": payment.amount.get().to_string(),
            "ledger": payment.ledger.get(),
            "timestamp": payment.timestamp.get(),
        })
    });
    let accounts = accounts.iter().map(|id| id.get().to_string());
    let lost = json!({
        "payments": payments.collect::<Vec<_>>(), "accounts": accounts.collect::<Vec<_>>(), "other_commands": others,
    });
    format!("{lost}\n")
}

fn lost_text(payments: &[Transfer], accounts: &[AccountId], others: u64) -> String {
    let mut text = String::new();
    let mut line = |words: std::fmt::Arguments<'_>| {
        writeln!(text, "{words}").expect("writing to a string cannot fail");
    };
    for payment in payments {
        let ledger = payment.ledger.get();
        line(format_args!(
            "{}  {}  {} {}  account {} to account {}",
            Moment::written(payment.timestamp.get()),
            payment.id,
            unsigned_money(ledger, payment.amount.get()),
            currency(ledger),
            payment.debit_account_id,
            payment.credit_account_id
        ));
    }
    for account in accounts {
        line(format_args!("account {account} was opened"));
    }
    let payments = payments.len() as u64;
    let what = plural(payments, "payment was", "payments were");
    line(format_args!(
        "{} {what} lost with this site: send them again, under their own ids",
        count(payments)
    ));
    if others > 0 {
        let what = plural(others, "other command", "other commands");
        line(format_args!(
            "{} {what} may be missing, too, such as limits, products and events of loans",
            count(others)
        ));
    }
    text
}
