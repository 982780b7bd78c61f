//! `fen cluster recover-shard`: rebuilds a shard that has lost its quorum permanently.

use super::Config;
use super::backup::BackupKeyArguments;
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_result};
use crate::print::{count, currency, unsigned_money};
use clap::Args;
use fen_book::{AccountId, TransferFlags};
use fen_cluster::backup::{
    self, BackupError, RecoveredShard, RecoveredTransfer, RestorePoint, ShardRecoveryRequest,
};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// How long the other shards may take to archive their logs, beyond the archive's interval.
const LOG_ARCHIVE_EXTRA_WAIT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Rebuild a shard that has lost its quorum permanently, from its last replica, the backup and the log archive.
#[derive(Args, Debug)]
#[command(after_help = "Example, after nodes 1 and 2 were lost and replaced, on the stopped node 3:
  fen cluster recover-shard /backup/fen node-3.toml --shard 1 --endpoint 10.0.0.4:7001
  fen cluster recover-shard /backup/fen node-3.toml --shard 1 --endpoint 10.0.0.4:7001 --accept-data-loss

Without --accept-data-loss, the command only reports what it would do. The other shards keep all their payments: the shard's side of every
cross-shard transfer that they have is repeated. ops/runbooks/LostShard.md explains all steps.

Exit codes: 0 recovered, 1 nothing was changed.")]
pub(super) struct RecoverShardArguments {
    /// The directory or s3:// URL with the backups.
    folder: PathBuf,
    /// The configuration of the stopped node on this machine: the one with the last replica, or else a replacement.
    config: PathBuf,
    /// The shard's number.
    #[arg(long, value_name = "N")]
    shard: u32,
    /// An account of the bank on this shard, without balance limits. It stands in for a customer whose side of a transfer cannot be
    /// repeated. One for each currency.
    #[arg(long, value_name = "ACCOUNT", value_parser = crate::ids::parse_id_or_iban)]
    suspense: Vec<u128>,
    /// Replace the node's replica, giving up whatever the shard acknowledged after the end of its surviving log.
    #[arg(long)]
    accept_data_loss: bool,
    #[command(flatten)]
    keys: BackupKeyArguments,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Runs `fen cluster recover-shard`.
pub(super) fn run(options: &RecoverShardArguments, json: bool) -> Result<Exit, Failure> {
    let config = Config::read(&options.config).map_err(Failure::usage)?;
    let backup_dir = options.keys.backup_dir(&options.folder, std::slice::from_ref(&config))?;
    let archive = config.archive.as_ref().ok_or_else(|| {
        Failure::rejected("the node has no log archive, so the shard cannot be reconciled with the others")
            .with_help("restore the whole cluster from a backup: ops/runbooks/Backup.md")
    })?;
    let (quorum_lost_log_time, empty_nodes) = block_on(fetch_log_time_and_empty_nodes(options, &config))?;
    let deadline = Instant::now() + Duration::from_secs(archive.interval_seconds) + LOG_ARCHIVE_EXTRA_WAIT;
    let suspense: Vec<AccountId> = options.suspense.iter().copied().map(AccountId::new).collect();
    let request = ShardRecoveryRequest {
        config: &config,
        group: options.shard,
        quorum_lost_log_time,
        nodes_without_shard_log: &empty_nodes,
        suspense_accounts: &suspense,
        should_install_replica: options.accept_data_loss,
    };
    let recovered = loop {
        let may_retry = Instant::now() < deadline;
        match backup::recover_shard(backup_dir.clone(), &request) {
            Err(BackupError::LogIncomplete(_)) if may_retry => std::thread::sleep(POLL_INTERVAL),
            result => break result?,
        }
    };
    print_result(
        json,
        &recovery_report_json(&request, &recovered),
        &format_recovery_report(&request, &recovered),
    )?;
    if request.should_install_replica {
        return Ok(Exit::Success);
    }
    Err(Failure::rejected("nothing was changed")
        .with_help("to recover the shard as reported, repeat the command with --accept-data-loss"))
}

/// Returns the cluster's log time, and the running nodes that have nothing of the shard's log.
async fn fetch_log_time_and_empty_nodes(
    options: &RecoverShardArguments,
    config: &Config,
) -> Result<(u64, Vec<u64>), Failure> {
    let (status, shard) = (options.reach.create_client()?.status().await?, options.shard);
    if u128::from_str_radix(&status.cluster_id, 16).ok() != u128::from_str_radix(&config.cluster_id, 16).ok()
    {
        return Err(Failure::rejected(format!(
            "--endpoint is a node of another cluster, {}",
            status.cluster_id
        )));
    }
    if shard == 0 || status.standby.is_some() {
        return Err(Failure::rejected("only a shard of a primary site can be recovered")
            .with_help("restore the cluster or create the standby again: ops/runbooks/LostShard.md"));
    }
    let (mut until, mut empty_nodes) = (status.log_time, Vec::new());
    for node in &status.nodes {
        let response = options.reach.probe_client(&node.client_address)?.status().await;
        // A replacement may have a lost node's address.
        let Some(own) = response.ok().filter(|own| own.node == node.id) else { continue };
        if own.node == config.node_id {
            return Err(Failure::rejected(format!("node {} is running: stop it first", node.id)));
        }
        if own
            .groups
            .iter()
            .any(|group| group.group == shard && (group.last_index > 0 || !group.voters.is_empty()))
        {
            return Err(Failure::rejected(format!(
                "node {} is running with a replica of shard {shard}",
                node.id
            ))
            .with_help(
                "if the shard has a quorum, it needs no recovery; otherwise see ops/runbooks/LostShard.md",
            ));
        }
        until = until.max(own.log_time);
        empty_nodes.push(node.id);
    }
    Ok((until, empty_nodes))
}

fn transfer_kind_name(recovered: &RecoveredTransfer) -> &'static str {
    let kinds = [
        (TransferFlags::PENDING, "reservation"),
        (TransferFlags::POST_PENDING_TRANSFER, "post"),
        (TransferFlags::VOID_PENDING_TRANSFER, "void"),
    ];
    kinds
        .iter()
        .find(|(flag, _)| recovered.transfer.flags.contains(*flag))
        .map_or("payment", |(_, kind)| *kind)
}

fn recovery_report_json(request: &ShardRecoveryRequest<'_>, recovered: &RecoveredShard) -> Value {
    let entry = |recovered: &RecoveredTransfer| {
        let transfer = &recovered.transfer;
        json!({
            "id": transfer.id.get().to_string(),
            "kind": transfer_kind_name(recovered),
            "direction": if recovered.is_outgoing { "outgoing" } else { "incoming" },
            "debit_account_id": transfer.debit_account_id.get().to_string(),
            "credit_account_id": transfer.credit_account_id.get().to_string(),
            "amount": transfer.amount.get().to_string(),
            "ledger": transfer.ledger.get(),
            "code": transfer.code.get(),
            "pending_id": transfer.pending_id.get().to_string(),
            "suspense_account_id": recovered.suspense_substitution.map(|(account, _)| account.get().to_string()),
            "status": recovered.suspense_substitution.map(|(_, status)| status.name()),
        })
    };
    let list = |is_suspended: bool| {
        recovered
            .reapplied_transfers
            .iter()
            .filter(|transfer| transfer.suspense_substitution.is_some() == is_suspended)
            .map(entry)
            .collect::<Vec<_>>()
    };
    json!({
        "shard": request.group, "node": request.config.node_id, "recovered": request.should_install_replica, "backup": recovered.backup_name,
        "source": if recovered.used_local_replica_log { "replica" } else { "archive" },
        "complete_until": RestorePoint::format_time(recovered.lossless_until_log_time),
        "reconciled": list(false), "suspended": list(true),
    })
}

fn format_recovery_report(request: &ShardRecoveryRequest<'_>, recovered: &RecoveredShard) -> String {
    let line = |recovered: &RecoveredTransfer| {
        let (transfer, ledger) = (&recovered.transfer, recovered.transfer.ledger.get());
        let outcome = recovered.suspense_substitution.map_or("reconciled".to_owned(), |(account, status)| {
            let customer = if recovered.is_outgoing { "payer" } else { "payee" };
            format!("SUSPENSE: account {account} stands in for the {customer} ({status})")
        });
        format!(
            "{}  {} {}  account {} to account {}  {}  {outcome}",
            transfer.id,
            unsigned_money(ledger, transfer.amount.get()),
            currency(ledger),
            transfer.debit_account_id,
            transfer.credit_account_id,
            transfer_kind_name(recovered)
        )
    };
    let mut lines: Vec<String> = recovered.reapplied_transfers.iter().map(line).collect();
    let (shard, at) = (request.group, RestorePoint::format_time(recovered.lossless_until_log_time));
    let source = if recovered.used_local_replica_log { "this node's replica" } else { "the log archive" };
    let suspended = recovered
        .reapplied_transfers
        .iter()
        .filter(|transfer| transfer.suspense_substitution.is_some())
        .count();
    lines.push(format!("shard {shard} is complete up to {at}, from {source}"));
    lines.push(format!(
        "later cross-shard transfers that were repeated: {}, of which against a suspense account: {}",
        count(recovered.reapplied_transfers.len() as u64),
        count(suspended as u64)
    ));
    lines.push(format!(
        "lost: anything else that shard {shard} acknowledged after {at}; resubmit it with the original ids"
    ));
    if request.should_install_replica {
        lines.push(format!("next: start node {}, run fen verify, and take a backup", request.config.node_id));
    }
    lines.join("\n") + "\n"
}
