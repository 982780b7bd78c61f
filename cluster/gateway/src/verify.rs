//! Cluster verification: every replica of every shard recalculates its ledger, then replicas are compared
//! with each other, and so are shards. Loans are verified in separate calls, a batch at a time, because
//! folding their events is slow and payments must continue in between.

use super::{CallContext, Gateway};
use bytes::Bytes;
use fen_api::findings::{Finding, FindingCode};
use fen_api::payment_files::{self, REGISTRY_ENTRIES_PER_PAGE_MAX};
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_net::NodeId;
use fen_node::directory::SkippedCommand;
use fen_raft::GroupId;
use fen_shard::skipped::FailedCommand;
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// The delay between two rounds while replicas are at different log positions.
const VERIFY_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The maximum number of rounds to wait for replicas to converge before comparing them as they are.
const CONVERGENCE_ROUNDS_MAX: u32 = 20;
/// The interval over which a shard's write rate is measured.
const WRITE_RATE_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// The part of a call's deadline reserved for comparing replicas after their history is recalculated.
const COMPARISON_TIME_RESERVE: Duration = Duration::from_secs(20);
/// A replica that has not responded after this long is considered busy. One that rejects the request or is
/// down fails sooner.
const REPLICA_BUSY_THRESHOLD: Duration = Duration::from_secs(30);
/// The time within which a busy replica still responds to a cheap query.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// The time that a newly started replica may take to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// The audits of the replicas that responded in one round of a shard's comparison, and that round's findings.
type RoundResult = (Vec<wire::ReplicaVerification>, Vec<Finding>);

impl Gateway {
    /// Returns the audit results of all replicas with any inconsistencies between them, and those
    /// inconsistencies as findings with codes.
    pub(super) async fn verify(
        &self,
        call: &CallContext,
    ) -> Result<(wire::VerifyLedgerReply, Vec<Finding>), ServeError> {
        let directory = self.directory();
        if !directory.is_initialised() {
            return Err(ServeError::not_bootstrapped());
        }
        // Fail immediately if this node's peers reject it.
        let directory = self.latest_directory(call).await?;
        // Start with the slow part, which blocks no other work. On a long history it outlasts a call's
        // deadline, so the client retries.
        let replicas = directory
            .shards
            .iter()
            .flat_map(|shard| shard.replica_nodes.iter().map(|node| (NodeId(*node), GroupId(shard.group))));
        let until = call.deadline.checked_sub(COMPARISON_TIME_RESERVE).unwrap_or(call.deadline);
        let recalculated =
            join_all(replicas.map(|(node, group)| self.recalculate_history(node, group, until))).await;
        if recalculated.contains(&false) {
            return Err(ServeError::not_ready("replicas are still recalculating their history"));
        }
        let mut reply = wire::VerifyLedgerReply {
            passed_over: directory.skipped_commands.iter().map(skipped_command_message).collect(),
            ..wire::VerifyLedgerReply::default()
        };
        let mut findings = Vec::new();
        for (position, shard) in directory.shards.iter().enumerate() {
            // Each shard gets a share of the remaining time, so that an unresponsive replica does not starve
            // the other shards.
            let shards_remaining = u32::try_from(directory.shards.len() - position).unwrap_or(u32::MAX);
            let remaining = call.deadline.saturating_duration_since(Instant::now());
            let deadline = Instant::now() + remaining / shards_remaining.saturating_add(1);
            let group = GroupId(shard.group);
            let (replicas, errors) = self.verify_shard(group, &shard.replica_nodes, deadline).await;
            reply.members.extend(replicas);
            if errors.is_empty() {
                findings.extend(self.verify_customer_records(group, call.deadline).await);
            }
            findings.extend(errors);
        }
        let registry = self.verify_payment_file_registry(call.deadline).await?;
        findings.extend(
            registry.into_iter().map(|error| Finding::new(FindingCode::FileRegistryInconsistent, error)),
        );
        if directory.shards.len() > 1 {
            let (cross_shard_count, errors) = self.verify_clearing(call).await;
            reply.crossed = cross_shard_count;
            findings.extend(errors);
        }
        reply.faults = findings.iter().map(|finding| finding.message.clone()).collect();
        Ok((reply, findings))
    }

    /// Checks that each of a shard's customer records has its key.
    async fn verify_customer_records(&self, group: GroupId, deadline: Instant) -> Option<Finding> {
        let (code, problem) = match self.node_context.count_unreadable_records(group, deadline).await {
            Ok(0) => return None,
            Ok(count) => (
                FindingCode::RecordsUnreadable,
                format!("customer records that cannot be read, because no node has their keys: {count}"),
            ),
            Err(error) => {
                (FindingCode::ComparisonIncomplete, format!("cannot check the customer records: {error}"))
            }
        };
        Some(Finding::new(code, format!("shard {}: {problem}", group.0)).in_shard(group.0))
    }

    /// Verifies a batch of loans on one replica.
    pub(super) async fn verify_loans(
        &self,
        request: wire::VerifyLoansRequest,
        call: &CallContext,
    ) -> Result<wire::VerifyLoansReply, ServeError> {
        let (node, group) = (NodeId(request.node), GroupId(request.group));
        let shard_query = ShardQuery::AuditLives(request);
        let response = self.router().query_replica(node, group, &shard_query, call.deadline).await?;
        peer_request::decode_message(response)
    }

    /// Returns the inconsistencies in the registry of payment files and standing instructions, which the
    /// directory group stores.
    async fn verify_payment_file_registry(&self, deadline: Instant) -> Result<Vec<String>, ServeError> {
        let mut errors = Vec::new();
        let mut after = None;
        loop {
            let query = wire::PaymentFileQuery {
                after,
                limit: REGISTRY_ENTRIES_PER_PAGE_MAX,
                ..wire::PaymentFileQuery::default()
            };
            let list: wire::PaymentFileList =
                self.read_from_directory(PeerRequest::ListPaymentFiles(query), deadline).await?;
            if list.entries.is_empty() {
                break;
            }
            for message in list.entries {
                let key = message.file.as_ref().and_then(|file| file.key);
                match payment_files::decode_payment_file_entry(&message) {
                    Some(entry) => errors.extend(entry.violated_invariant(records::u128_from_wire(key))),
                    None => errors.push("cannot decode a payment file in the registry".to_owned()),
                }
                after = key;
            }
        }
        let mut after = String::new();
        loop {
            let query = wire::StandingInstructionQuery {
                after: after.clone(),
                limit: REGISTRY_ENTRIES_PER_PAGE_MAX,
                ..Default::default()
            };
            let list: wire::StandingInstructionList =
                self.read_from_directory(PeerRequest::ListStandingInstructions(query), deadline).await?;
            let Some(last) = list.instructions.last() else { return Ok(errors) };
            after.clone_from(&last.name);
            for message in list.instructions {
                let name = message.name.clone();
                match payment_files::decode_standing_instruction(message) {
                    Some(instruction) => errors.extend(instruction.violated_invariant(&name)),
                    None => errors.push(format!("cannot decode standing instruction '{name}'")),
                }
            }
        }
    }

    /// Returns a future log index after which a shard's replicas can be compared, or `None` if the log did not
    /// grow during the sample or its leader did not respond.
    async fn choose_comparison_log_index(
        &self,
        group: GroupId,
        round: u32,
        deadline: Instant,
    ) -> Option<u64> {
        let index = async || {
            let response =
                self.router().request_from_leader(group, &PeerRequest::ReadIndex, deadline).await.ok()?;
            <[u8; 8]>::try_from(&response.bytes[..]).ok().map(u64::from_le_bytes)
        };
        let before = index().await?;
        tokio::time::sleep(WRITE_RATE_SAMPLE_INTERVAL).await;
        let now = index().await?;
        let entries_per_interval = now.saturating_sub(before);
        // Leave enough time for the request to reach all replicas, and more in each round.
        (entries_per_interval > 0).then(|| now + (entries_per_interval << round.min(8)))
    }

    /// Makes a replica recalculate its sealed history, and returns `false` while that is still running.
    async fn recalculate_history(&self, node: NodeId, group: GroupId, deadline: Instant) -> bool {
        let started_at = Instant::now();
        let result = self.router().query_replica(node, group, &ShardQuery::AuditHistory, deadline).await;
        if result.is_ok() || started_at.elapsed() < REPLICA_BUSY_THRESHOLD {
            return true;
        }
        // A hung replica fails this query too, and is reported when the replicas are compared.
        let probe_deadline = Instant::now() + PROBE_TIMEOUT;
        self.router().query_replica(node, group, &ShardQuery::BusinessDate, probe_deadline).await.is_err()
    }

    /// Returns a replica's audit of its own ledger, retrying failed requests until `until`.
    async fn audit_replica(
        &self,
        node: NodeId,
        group: GroupId,
        shard_query: &ShardQuery,
        until: Instant,
        deadline: Instant,
    ) -> Result<Bytes, ServeError> {
        loop {
            let result = self.router().query_replica(node, group, shard_query, deadline).await;
            if result.is_ok() || Instant::now() + VERIFY_RETRY_DELAY >= until {
                return result;
            }
            tokio::time::sleep(VERIFY_RETRY_DELAY).await;
        }
    }

    /// Queries all replicas of a shard until they respond for the same log position, where their digests must
    /// match.
    async fn verify_shard(&self, group: GroupId, holders: &[u64], deadline: Instant) -> RoundResult {
        let caught_up_by = deadline.min(Instant::now() + CATCH_UP_TIMEOUT);
        let (mut previous_round, mut first_commands_max) = (None, None);
        for round in 1.. {
            let after_index = self.choose_comparison_log_index(group, round, deadline).await;
            let shard_query = &after_index.map_or(ShardQuery::Audit, ShardQuery::AuditBehind);
            let requests = holders.iter().map(|node| async move {
                let audit = self
                    .audit_replica(NodeId(*node), group, shard_query, caught_up_by, deadline)
                    .await
                    .and_then(peer_request::decode_message::<wire::ReplicaVerification>);
                audit.map(|audit| wire::ReplicaVerification { group: group.0, node: *node, ..audit }).map_err(
                    |error| {
                        let message =
                            format!("shard {}: cannot verify the replica on node {node}: {error}", group.0);
                        Finding::new(FindingCode::ReplicaUnresponsive, message)
                            .on_node(*node)
                            .in_shard(group.0)
                    },
                )
            });
            let (mut replicas, mut errors) = (Vec::new(), Vec::new());
            for response in join_all(requests).await {
                match response {
                    Ok(audit) => replicas.push(audit),
                    Err(error) => errors.push(error),
                }
            }
            // The remaining state of a finished cross-shard payment is cleared without a book command, so
            // replicas can briefly differ at the same command count. A real divergence persists.
            let is_converged = replicas
                .windows(2)
                .all(|pair| (pair[0].commands, &pair[0].digest) == (pair[1].commands, &pair[1].digest));
            errors.extend(find_replica_inconsistencies(group, &replicas, first_commands_max));
            if round == 1 {
                first_commands_max = commands_max(&replicas);
            }
            if Instant::now() + VERIFY_RETRY_DELAY >= deadline {
                return result_at_deadline(previous_round, (replicas, errors));
            }
            if is_converged || round >= CONVERGENCE_ROUNDS_MAX {
                return (replicas, errors);
            }
            previous_round = Some((replicas, errors));
            tokio::time::sleep(VERIFY_RETRY_DELAY).await;
        }
        (Vec::new(), Vec::new())
    }
}

/// Returns the round to report when a shard's time has run out. The last round had only the remaining time, which can be
/// too short for a healthy replica, so the previous one is reported if more replicas responded in it. That round did not
/// converge, so it has a finding and the verification still fails.
fn result_at_deadline(previous: Option<RoundResult>, last: RoundResult) -> RoundResult {
    previous.filter(|(replicas, _)| replicas.len() > last.0.len()).unwrap_or(last)
}

fn skipped_command_message(listed: &SkippedCommand) -> wire::SkippedCommandReport {
    let FailedCommand { log_index, operation_name, reason, quarantined_item: quarantined, .. } =
        &listed.failed_command;
    let quarantined = quarantined.as_ref().map(|record| format!("{} {}", record.kind, record.id));
    wire::SkippedCommandReport {
        group: listed.group,
        entry: *log_index,
        op: operation_name.clone(),
        reason: reason.clone(),
        set_aside: quarantined.unwrap_or_default(),
    }
}

/// Returns the number of commands that the most advanced replica has applied.
fn commands_max(replicas: &[wire::ReplicaVerification]) -> Option<u64> {
    replicas.iter().map(|replica| replica.commands).max()
}

/// Returns the inconsistencies between the replicas of one shard. `first_commands_max` is the [`commands_max`] of the
/// first round, if this is a later one. If that count is unchanged, load cannot explain why replicas differ.
fn find_replica_inconsistencies(
    group: GroupId,
    replicas: &[wire::ReplicaVerification],
    first_commands_max: Option<u64>,
) -> Vec<Finding> {
    let is_idle = first_commands_max == commands_max(replicas);
    let mut errors = Vec::new();
    let mut report = |code, message| errors.push(Finding::new(code, message).in_shard(group.0));
    for (position, one) in replicas.iter().enumerate() {
        for other in &replicas[position + 1..] {
            if one.commands == other.commands && one.digest != other.digest {
                report(
                    FindingCode::ReplicasDiverged,
                    format!(
                        "shard {}: nodes {} and {} have applied the same {} commands but have different books",
                        group.0, one.node, other.node, one.commands
                    ),
                );
            }
            if one.commands != other.commands && is_idle {
                report(
                    FindingCode::ComparisonIncomplete,
                    format!(
                        "shard {}: replicas differ although no new command was applied during the \
                         comparison: node {} has applied {} commands, node {} has applied {}. If one of them \
                         has just started, retry; `fen cluster status` shows its lag",
                        group.0, one.node, one.commands, other.node, other.commands
                    ),
                );
            } else if one.commands != other.commands {
                report(
                    FindingCode::ComparisonIncomplete,
                    format!(
                        "shard {}: nodes {} and {} could not be compared, at {} and {} commands: retry \
                         under lower load, unless `fen cluster status` shows that one of them lags",
                        group.0, one.node, other.node, one.commands, other.commands
                    ),
                );
            }
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_cut_short_by_the_deadline_is_not_reported() {
        let round = |responses: usize, code: FindingCode| -> RoundResult {
            (vec![wire::ReplicaVerification::default(); responses], vec![Finding::new(code, String::new())])
        };
        let lagging = || Some(round(3, FindingCode::ComparisonIncomplete));
        let reported = |previous, last| result_at_deadline(previous, last).1[0].code;
        let timed_out = || round(0, FindingCode::ReplicaUnresponsive);
        assert_eq!(reported(lagging(), timed_out()), FindingCode::ComparisonIncomplete);
        assert_eq!(reported(None, timed_out()), FindingCode::ReplicaUnresponsive);
        assert_eq!(
            reported(lagging(), round(3, FindingCode::ReplicasDiverged)),
            FindingCode::ReplicasDiverged
        );
    }

    #[test]
    fn diverging_replicas_are_reported() {
        let replica = |node, commands, digest: u8| wire::ReplicaVerification {
            node,
            commands,
            digest: vec![digest; 32],
            ..wire::ReplicaVerification::default()
        };
        let compare =
            |replicas: &[wire::ReplicaVerification]| find_replica_inconsistencies(GroupId(1), replicas, None);
        assert!(compare(&[replica(1, 9, 7), replica(2, 9, 7), replica(3, 9, 7)]).is_empty());
        let found = compare(&[replica(1, 9, 7), replica(2, 9, 8), replica(3, 9, 7)]);
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].message.contains("nodes 1 and 2") && found[0].message.contains("different books"));
        assert_eq!((found[0].code, found[0].shard), (FindingCode::ReplicasDiverged, Some(1)));
        let unaligned = [replica(1, 9, 7), replica(2, 10, 8)];
        assert!(compare(&unaligned)[0].message.contains("could not be compared"));
        let message_since = |first_commands_max| {
            find_replica_inconsistencies(GroupId(1), &unaligned, Some(first_commands_max)).remove(0).message
        };
        assert!(message_since(10).contains("replicas differ"));
        assert!(
            message_since(9).contains("could not be compared"),
            "one payment has arrived since the first round"
        );
    }
}
