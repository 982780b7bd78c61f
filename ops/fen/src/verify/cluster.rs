//! `fen verify --endpoint`: merges the audit results of all replicas of a cluster into one report.

use super::{SkippedCommandReport, VerifyReport};
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_stdout};
use crate::print;
use crate::proof::check_shard_digests;
use data_encoding::HEXLOWER;
use fen_api::findings::{Finding, FindingCode};
use fen_api::{Client, ClientError, wire};
use fen_ledger::{Audit, LedgerTotals, Total};
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

/// The time allowed for a cluster to recalculate its ledger.
const CLUSTER_VERIFY_TIMEOUT: Duration = Duration::from_mins(2);

/// The advice printed if errors were found.
const CLUSTER_FAILURE_ADVICE: &str = "VERIFICATION FAILED. If a replica did not respond or payments kept arriving, verify again. If a \
     replica cannot start or is paused, fix the cause given above and verify again: its node keeps retrying. If a \
     replica has stopped, fen cluster status shows why: it may hold the only copy of acknowledged \
     payments, so follow the runbook FenReplicaStopped. If a running replica differs from the others, \
     keep its disk and replace the node: fen cluster replace-node.";

/// The advice printed if cross-shard transfers are booked on only one side.
const ONE_SIDED_TRANSFER_ADVICE: &str = "CROSS-SHARD TRANSFERS ARE BOOKED ON ONLY ONE SIDE. If this cluster was restored from a backup, that \
     backup was not consistent: accept no payments here, and restore an earlier or a later one (fen \
     cluster restore --backup NAME) that passes verification. If there is none, resubmit the payments \
     from the times listed above with their original ids: an existing side returns `exists`, and the \
     missing side is added. If the cluster was not restored, keep all nodes' disks as they are and \
     report the problem.";

/// The advice printed if a shard lacks state on which another shard relies.
const BROKEN_REFERENCE_ADVICE: &str = "A SHARD LACKS LENDING DATA THAT ANOTHER SHARD RELIES ON. Replacing a node does not repair this. If a \
     shard was recovered, follow \"Settle what was lost\" in the runbook Recovery. Otherwise keep all nodes' disks as they \
     are and report the problem.";

/// The advice printed if customer records have no keys.
const UNREADABLE_RECORDS_ADVICE: &str = "CUSTOMER RECORDS CANNOT BE READ. Replacing a node does not repair this. Follow \"If customer records \
     cannot be read\" in the runbook Backup.";

/// The advice printed if replicas could not be compared while a disk hangs.
const STALLED_DISK_ADVICE: &str = "VERIFICATION IS INCOMPLETE. A replica whose disk hangs falls behind and cannot be compared with the \
     others. Follow the runbook FenLogWritesSlow, then verify again.";

/// The note that follows the report of several shards.
const WHOLE_BOOK_TOTALS_NOTE: &str = "These figures add up what each shard verified, including clearing accounts, both sides of \
     cross-shard transfers and the copies that a split leaves. fen trial-balance shows the bank's totals.\n";

/// Chooses the advice for a failed verification. `error_count` includes the errors that have no finding.
fn advice_for_findings(findings: &[Finding], error_count: usize) -> &'static str {
    let count = |code: FindingCode| findings.iter().filter(|finding| finding.code == code).count();
    let incomplete_count = count(FindingCode::ComparisonIncomplete) + count(FindingCode::ReplicaUnresponsive);
    if count(FindingCode::ClearingUnbalanced) > 0 {
        ONE_SIDED_TRANSFER_ADVICE
    } else if count(FindingCode::ReferenceBroken) > 0 {
        BROKEN_REFERENCE_ADVICE
    } else if count(FindingCode::RecordsUnreadable) > 0 {
        UNREADABLE_RECORDS_ADVICE
    } else if count(FindingCode::DiskStalled) > 0 && incomplete_count == error_count {
        STALLED_DISK_ADVICE
    } else {
        CLUSTER_FAILURE_ADVICE
    }
}

/// Returns the hung disks and blocked replicas that the nodes report, which can explain a failed verification. Nodes
/// that do not respond are skipped.
async fn find_stalled_replicas(reach: &ClusterArgs) -> Vec<Finding> {
    let status = async { reach.create_client().ok()?.status().await.ok() }.await;
    let requests = status.unwrap_or_default().nodes.into_iter().map(|node| async move {
        let client = reach.probe_client(&node.client_address).ok()?;
        let (_, mut findings) = client.health_with_findings().await.ok()?;
        findings
            .retain(|finding| matches!(finding.code, FindingCode::DiskStalled | FindingCode::ReplicaBlocked));
        for finding in &mut findings {
            finding.message = format!("node {}: {}", node.id, finding.message);
        }
        Some(findings)
    });
    join_all(requests).await.into_iter().flatten().flatten().collect()
}

/// Rewrites the error of each replica that was not verified because it is blocked, so that it gives the cause that its
/// node reports. Returns the other `stalled` findings, so that no cause is printed twice.
fn merge_blocked_replicas(errors: &mut [String], findings: &[Finding], stalled: &[Finding]) -> Vec<Finding> {
    let mut unmerged = Vec::new();
    for cause in stalled {
        let unverified = findings.iter().find(|finding| {
            cause.code == FindingCode::ReplicaBlocked
                && finding.code == FindingCode::ReplicaUnresponsive
                && (finding.node, finding.shard) == (cause.node, cause.shard)
        });
        match unverified.and_then(|finding| errors.iter().position(|error| *error == finding.message)) {
            Some(index) => errors[index] = format!("cannot verify a replica on {}", cause.message),
            None => unmerged.push(cause.clone()),
        }
    }
    unmerged
}

/// Converts the error of a verification request, and names any stalled replicas as its likely cause.
async fn request_failure(reach: &ClusterArgs, error: ClientError) -> Failure {
    let is_rejected = matches!(error, ClientError::Refused(_));
    let stalled = if is_rejected { Vec::new() } else { find_stalled_replicas(reach).await };
    with_stalled_replicas(Failure::from(error), &stalled)
}

fn with_stalled_replicas(failure: Failure, stalled: &[Finding]) -> Failure {
    let messages: Vec<&str> = stalled.iter().map(|finding| finding.message.as_str()).collect();
    if messages.is_empty() { failure } else { failure.with_help(messages.join("; ")) }
}

/// Runs the command.
pub(super) fn run(
    reach: &ClusterArgs,
    digests: Option<&Path>,
    started_at: Instant,
    json: bool,
) -> Result<Exit, Failure> {
    // Report a directory without digests before the replicas start their work.
    let history = digests.map_or(Ok(Vec::new()), |digests| check_shard_digests(reach, digests))?;
    let bar = crate::progress::items_progress_bar("loans", 0);
    let on_progress = |loans| bar.inc(loans);
    let reply = block_on(async {
        let client = reach.client_with_timeout(CLUSTER_VERIFY_TIMEOUT)?;
        let (reply, notes, findings) = match client.verify_with_findings(&on_progress).await {
            Ok(response) => response,
            Err(error) => return Err(request_failure(reach, error).await),
        };
        let stalled = if findings.is_empty() { Vec::new() } else { find_stalled_replicas(reach).await };
        Ok((reply, notes, findings, stalled))
    });
    bar.finish_and_clear();
    let (mut reply, mut notes, mut findings, stalled) = reply?;
    let unmerged = merge_blocked_replicas(&mut reply.faults, &findings, &stalled);
    let (mut audit, digest) =
        merge_replica_audits(&reply).map_err(|failure| with_stalled_replicas(failure, &unmerged))?;
    notes.extend(unmerged.into_iter().map(|finding| finding.message));
    findings.extend(stalled);
    audit.faults.extend(history);
    let skipped: Vec<SkippedCommandReport> = reply.passed_over.iter().map(skipped_command).collect();
    let report = VerifyReport {
        audit: &audit,
        notes: &notes,
        skipped_commands: &skipped,
        digest: &digest,
        elapsed_seconds: started_at.elapsed().as_secs_f64(),
    };
    print_stdout(&if json {
        report.to_json(&findings)?
    } else {
        report.to_text("the cluster", advice_for_findings(&findings, audit.faults.len()))
    })?;
    if !json && report.has_passed() && reply.crossed > 0 {
        print_stdout(&format!("{} cross-shard transfers, each settled once\n", print::count(reply.crossed)))?;
    }
    if !json && reply.members.windows(2).any(|pair| pair[0].group != pair[1].group) {
        print_stdout(WHOLE_BOOK_TOTALS_NOTE)?;
    }
    Ok(if report.has_passed() { Exit::Success } else { Exit::Rejected })
}

fn skipped_command(command: &wire::SkippedCommandReport) -> SkippedCommandReport {
    SkippedCommandReport {
        shard: Some(command.group),
        log_index: command.entry,
        op: command.op.clone(),
        reason: command.reason.clone(),
        excluded_day_end_item: Some(command.set_aside.clone()).filter(|excluded| !excluded.is_empty()),
    }
}

/// Verifies a cluster and returns the merged audit and the digests of its shards.
pub(crate) async fn audit_cluster(client: &Client) -> Result<(Audit, String), Failure> {
    merge_replica_audits(&client.verify(&|_loans| ()).await?)
}

/// Verifies a cluster as `fen verify` does, and returns the errors.
pub(crate) async fn verify_quietly(reach: &ClusterArgs) -> Result<Vec<String>, Failure> {
    let (reply, _notes, _findings) =
        reach.client_with_timeout(CLUSTER_VERIFY_TIMEOUT)?.verify_with_findings(&|_loans| ()).await?;
    let (mut audit, digest) = merge_replica_audits(&reply)?;
    let report = VerifyReport {
        audit: &audit,
        notes: &[],
        skipped_commands: &[],
        digest: &digest,
        elapsed_seconds: 0.0,
    };
    if audit.faults.is_empty() && !report.has_passed() {
        audit.faults.push("debits differ from credits".to_owned());
    }
    Ok(audit.faults)
}

/// Merges the totals of one replica per shard with the errors of all replicas.
fn merge_replica_audits(reply: &wire::VerifyLedgerReply) -> Result<(Audit, String), Failure> {
    let malformed = || Failure::unreachable("cannot parse the cluster's response");
    let mut audit = Audit { faults: reply.faults.clone(), ..Audit::default() };
    let mut digests = Vec::new();
    let mut counted_shards = BTreeSet::new();
    for replica in &reply.members {
        let with_location =
            |error: &String| format!("shard {}, node {}: {error}", replica.group, replica.node);
        audit.faults.extend(replica.faults.iter().map(with_location));
        if !counted_shards.insert(replica.group) {
            continue;
        }
        digests.push(HEXLOWER.encode(&replica.digest));
        audit.accounts += replica.accounts;
        audit.transfers += replica.transfers;
        audit.burned_ids += replica.burned_ids;
        audit.expiries += replica.expiries;
        audit.open_pendings += replica.open_pendings;
        for totals in &replica.ledgers {
            let ledger_totals = audit.ledgers.entry(totals.ledger).or_default();
            add_ledger_totals(ledger_totals, totals).ok_or_else(malformed)?;
        }
    }
    if counted_shards.is_empty() {
        let reasons = reply.faults.join("; ");
        return Err(Failure::unreachable(format!("no replica of any shard responded: {reasons}")).with_help(
            "a node that has just started needs a few seconds; fen cluster status shows its state",
        ));
    }
    Ok((audit, digests.join(" ")))
}

fn add_ledger_totals(sum: &mut LedgerTotals, part: &wire::LedgerTotals) -> Option<()> {
    let total = |text: &str| text.parse::<Total>().ok();
    sum.accounts += part.accounts;
    sum.debits_posted.include(total(&part.debits_posted)?);
    sum.credits_posted.include(total(&part.credits_posted)?);
    sum.debits_pending.include(total(&part.debits_pending)?);
    sum.credits_pending.include(total(&part.credits_pending)?);
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cause_of_a_blocked_replica_is_printed_once() {
        use FindingCode::{ReplicaBlocked, ReplicaUnresponsive};
        let finding =
            |code, node, message: &str| Finding::new(code, message.to_owned()).on_node(node).in_shard(1);
        let findings = [
            finding(ReplicaUnresponsive, 2, "timed out"),
            finding(ReplicaUnresponsive, 3, "it cannot start: why"),
        ];
        let stalled = [
            finding(ReplicaBlocked, 3, "node 3: shard 1 cannot start: why"),
            finding(ReplicaBlocked, 4, "node 4: shard 1 is paused"),
        ];
        let mut errors = findings.clone().map(|finding| finding.message);
        let unmerged = merge_blocked_replicas(&mut errors, &findings, &stalled);
        assert_eq!(errors, ["timed out", "cannot verify a replica on node 3: shard 1 cannot start: why"]);
        assert_eq!(unmerged, &stalled[1..]);
    }

    #[test]
    fn hung_disk_explains_only_an_incomplete_comparison() {
        use FindingCode::{ComparisonIncomplete, DiskStalled, ReplicasDiverged};
        let advice = |codes: &[FindingCode], error_count| {
            let findings: Vec<Finding> =
                codes.iter().map(|code| Finding::new(*code, String::new())).collect();
            advice_for_findings(&findings, error_count)
        };
        assert_eq!(advice(&[ComparisonIncomplete, DiskStalled], 1), STALLED_DISK_ADVICE);
        assert_eq!(advice(&[ComparisonIncomplete], 1), CLUSTER_FAILURE_ADVICE);
        assert_eq!(advice(&[ComparisonIncomplete, ReplicasDiverged, DiskStalled], 2), CLUSTER_FAILURE_ADVICE);
        assert_eq!(
            advice(&[ComparisonIncomplete, DiskStalled], 2),
            CLUSTER_FAILURE_ADVICE,
            "a digest differs too"
        );
    }
}
