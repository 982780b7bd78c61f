//! `fen cluster recover`: brings back the groups that have lost their quorum for good. A surviving node does the work;
//! this command asks for it, reports it, and verifies the result.

use super::Config;
use super::membership_change::wait_for_pending_changes;
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, current_program, file_failure, print_result, print_stdout};
use crate::print::{count, currency, plural, unsigned_money};
use crate::verify::verify_quietly;
use clap::Args;
use fen_api::ClientError;
use fen_api::cluster_status::group_display_name;
use fen_cluster::backup::RestorePoint;
use fen_cluster::backup::recovery::{
    RecoveredGroup, RecoveredTransfer, RecoveryReport, RecoveryRequest, RecoveryState,
};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long the node that does the work may take to restart, which includes copying the recovered shards.
const RESTART_TIMEOUT: Duration = Duration::from_hours(1);

/// Recover from the loss of most replicas of some shards, of the cluster directory, or of all disks but one.
#[derive(Args, Debug)]
#[command(
    alias = "recover-shard",
    after_help = "Example, after the disks of nodes 1 and 2 were lost:
  fen cluster recover --endpoint 10.0.0.3:7001 --certificates operator
  fen cluster recover --lost 1,2 --accept-data-loss --endpoint 10.0.0.3:7001 --certificates operator

The first command changes nothing. It looks at the surviving replicas, the log archive and the backups, and prints what would be lost. The
second one gives up the lost nodes for good, restarts one node, and verifies the ledger. It can be interrupted and repeated. Shards that have
a quorum lose nothing. ops/runbooks/Recovery.md explains how to settle what was lost.

Exit codes: 0 recovered or nothing to recover, 1 only planned, impossible, or verification failed."
)]
pub(super) struct RecoverArguments {
    /// The directory or s3:// URL with the backups, as the nodes reach it [default: where the cluster is backed up].
    backups: Option<PathBuf>,
    /// The configuration of a surviving node on this machine that is stopped. The command runs it meanwhile.
    config: Option<PathBuf>,
    /// The nodes that are lost for good, separated by commas [default for a plan: all that do not respond].
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    lost: Vec<u64>,
    /// Report only this shard. All lost shards are recovered together.
    #[arg(long, value_name = "N")]
    shard: Option<u32>,
    /// An account without balance limits, to stand in for a customer whose side of a transfer cannot be repeated. One for each
    /// currency [default: the recovery opens them].
    #[arg(long, value_name = "ACCOUNT", value_parser = crate::ids::parse_id_or_iban)]
    suspense: Vec<u128>,
    /// Carry out the plan, giving up whatever the lost groups acknowledged after the end of their surviving logs.
    #[arg(long)]
    accept_data_loss: bool,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// A node that runs for as long as this value exists.
struct RunningNode(Child);

impl RunningNode {
    fn start(config: &Path) -> Result<Self, Failure> {
        let mut command = Command::new(current_program()?);
        command.args(["start", "--log", "error", "--until-stdin-closes", "--config"]).arg(config);
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut node = Self(child.map_err(file_failure(config))?);
        // It prints one line at each start.
        match node.0.stdout.as_mut().and_then(|output| BufReader::new(output).lines().next()) {
            Some(Ok(_is_up)) => Ok(node),
            Some(Err(_)) | None => {
                Err(Failure::rejected(format!("{}: the node does not start", config.display()))
                    .with_help("if it is running already, omit its configuration"))
            }
        }
    }
}

impl Drop for RunningNode {
    fn drop(&mut self) {
        // Waiting closes its standard input.
        let _stopped = self.0.wait();
    }
}

/// Runs `fen cluster recover`.
pub(super) fn run(options: &RecoverArguments, json: bool) -> Result<Exit, Failure> {
    let locate = |backups: &PathBuf| fen_objects::absolute_location(backups).map_err(file_failure(backups));
    let request = RecoveryRequest {
        id: uuid::Uuid::new_v4().as_u64_pair().1,
        lost_nodes: options.lost.iter().copied().collect(),
        is_confirmed: options.accept_data_loss,
        backups: options.backups.as_ref().map(locate).transpose()?,
        suspense_accounts: options.suspense.clone(),
    };
    let (mut reach, mut _node) = (options.reach.clone(), None);
    if let Some(config) = &options.config {
        let address = Config::read(config).map_err(Failure::usage)?.client_address;
        (_node, reach) = (Some(RunningNode::start(config)?), reach.with_preferred_node(&address.to_string()));
    }
    let (reach, mut report) = block_on(async {
        let reach = choose_node(&reach).await?;
        let report = wait_for_report(&reach, &request, json).await?;
        Ok((reach, report))
    })?;
    if report.groups.is_empty() {
        let text = "every group has a quorum: nothing to recover. To replace a lost node, use fen cluster replace-node\n";
        return print_result(json, &report_json(&report, None), text);
    }
    if let Some(shard) = options.shard {
        report.groups.retain(|group| group.group == shard);
        report
            .transfers
            .iter_mut()
            .for_each(|transfers| transfers.retain(|transfer| transfer.shard == shard));
    }
    if !json {
        print_stdout(&format_report(&report))?;
    }
    if !report.is_carried_out {
        print_result(json, &report_json(&report, None), "")?;
        return Err(Failure::rejected("nothing was changed").with_help(format!(
            "if those nodes are lost for good, repeat the command with {}--accept-data-loss",
            if report.lost_nodes.is_empty() {
                String::new()
            } else {
                format!("--lost {} ", list_nodes(&report, ","))
            }
        )));
    }
    let faults = block_on(async {
        wait_for_pending_changes(&reach.create_client()?, json).await?;
        verify_quietly(&reach).await
    })?;
    let text = "recovered and verified. Next: add a node for each lost one, and see that a backup is taken\n";
    print_result(
        json,
        &report_json(&report, Some(faults.is_empty())),
        if faults.is_empty() { text } else { "" },
    )?;
    faults.first().map_or(Ok(Exit::Success), |fault| {
        Err(Failure::rejected(format!("the cluster serves again, but verification fails: {fault}"))
            .with_help(
                "fen verify lists all findings; see \"Settle what was lost\" in ops/runbooks/Recovery.md",
            ))
    })
}

/// Returns the connection to the first node that responds and stays in the cluster. A repeated command thus finds the node that
/// has begun the work.
async fn choose_node(reach: &ClusterArgs) -> Result<ClusterArgs, Failure> {
    let status = reach.create_client()?.status().await?;
    let staying = status.nodes.iter().filter(|node| !status.departing_nodes.contains(&node.id));
    let probes = staying.map(async |node| {
        let own = reach.probe_client(&node.client_address).ok()?.health().await.ok()?;
        // A new node may have a lost one's address, and a node that has lost its disk has no groups.
        (own.node == node.id && !own.groups.is_empty()).then(|| reach.with_endpoints(&node.client_address))
    });
    futures_util::future::join_all(probes).await.into_iter().flatten().next().ok_or_else(|| {
        Failure::rejected("no node of a cluster responds").with_help(
            "name a surviving node with --endpoint; if no disk survives, see ops/runbooks/Recovery.md",
        )
    })
}

async fn wait_for_report(
    reach: &ClusterArgs,
    request: &RecoveryRequest,
    json: bool,
) -> Result<RecoveryReport, Failure> {
    let (client, mut last_step, mut responded_at) = (reach.create_client()?, String::new(), Instant::now());
    let encoded = serde_json::to_string(request).map_err(Failure::usage)?;
    loop {
        match client.recover_cluster(encoded.clone()).await {
            Err(ClientError::Unreachable { .. })
                if !last_step.is_empty() && responded_at.elapsed() < RESTART_TIMEOUT => {}
            response => match serde_json::from_str(&response?)
                .map_err(|_| ClientError::Garbled("a recovery's state"))?
            {
                RecoveryState::Finished(report) => return Ok(report),
                RecoveryState::Failed(reason) => {
                    return Err(Failure::rejected(format!("nothing was changed: {reason}")));
                }
                RecoveryState::Running(step) => {
                    if !json && step != last_step {
                        eprintln!("  {step}");
                    }
                    (last_step, responded_at) = (step, Instant::now());
                }
            },
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn list_nodes(report: &RecoveryReport, separator: &str) -> String {
    report.lost_nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(separator)
}

fn source_name(group: &RecoveredGroup) -> &'static str {
    if group.replica.is_some() { "replica" } else { "archive" }
}

fn report_json(report: &RecoveryReport, is_verified: Option<bool>) -> Value {
    let entry = |transfer: &RecoveredTransfer| {
        json!({
            "shard": transfer.shard,
            "id": transfer.id.to_string(),
            "kind": transfer.kind,
            "direction": if transfer.is_outgoing { "outgoing" } else { "incoming" },
            "debit_account_id": transfer.debit_account_id.to_string(),
            "credit_account_id": transfer.credit_account_id.to_string(),
            "amount": transfer.amount.to_string(),
            "ledger": transfer.ledger,
            "code": transfer.code,
            "pending_id": transfer.pending_id.to_string(),
            "suspense_account_id": transfer.suspense.as_ref().map(|(account, _)| account.to_string()),
            "status": transfer.suspense.as_ref().map(|(_, status)| status),
        })
    };
    let list = |is_suspended: bool| {
        let transfers = report.transfers.as_ref()?.iter();
        Some(
            transfers
                .filter(|transfer| transfer.suspense.is_some() == is_suspended)
                .map(entry)
                .collect::<Value>(),
        )
    };
    let groups = report.groups.iter().map(|group| {
        json!({"group": group.group, "source": source_name(group), "complete_until": RestorePoint::format_time(group.complete_until)})
    });
    let earliest = report.groups.iter().min_by_key(|group| group.complete_until);
    json!({
        "node": report.node, "lost_nodes": report.lost_nodes, "recovered": report.is_carried_out, "verified": is_verified,
        "groups": groups.collect::<Value>(), "source": earliest.map(source_name),
        "complete_until": earliest.map(|group| RestorePoint::format_time(group.complete_until)),
        "reconciled": list(false), "suspended": list(true),
    })
}

fn format_transfer(transfer: &RecoveredTransfer) -> String {
    let outcome = transfer.suspense.as_ref().map_or("reconciled".to_owned(), |(account, status)| {
        let customer = if transfer.is_outgoing { "payer" } else { "payee" };
        format!("SUSPENSE: account {account} stands in for the {customer} ({status})")
    });
    format!(
        "{}  {} {}  account {} to account {}  {}  {outcome}",
        transfer.id,
        unsigned_money(transfer.ledger, transfer.amount),
        currency(transfer.ledger),
        transfer.debit_account_id,
        transfer.credit_account_id,
        transfer.kind
    )
}

fn format_report(report: &RecoveryReport) -> String {
    let mut lines: Vec<String> = report.transfers.iter().flatten().map(format_transfer).collect();
    if !report.lost_nodes.is_empty() {
        let nodes = plural(report.lost_nodes.len() as u64, "node", "nodes");
        lines.push(format!("given up for good: {nodes} {}", list_nodes(report, ", ")));
    }
    for group in &report.groups {
        let source =
            group.replica.map_or("the log archive or a backup".to_owned(), |node| format!("node {node}"));
        let (name, time) = (group_display_name(group.group), RestorePoint::format_time(group.complete_until));
        lines.push(format!("{name} is complete up to {time}, from {source}"));
        if group.repeated_count > 0 {
            let [repeated, suspended] =
                [group.repeated_count, group.suspended_count].map(|number| count(number as u64));
            lines.push(format!("  later cross-shard transfers that are repeated: {repeated}, of which against a suspense account: {suspended}"));
        }
    }
    lines.push(
        "lost: anything else that they acknowledged after those times; resubmit it with the original ids"
            .to_owned(),
    );
    if report.transfers.is_none() {
        lines.push(format!("your roles cannot read the repeated transfers: a recovery lists them in the file RECOVERED on node {}", report.node));
    }
    lines.join("\n") + "\n"
}
