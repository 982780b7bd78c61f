//! Checks that a backup taken under fault injection restores to a correct ledger: once its in-flight
//! cross-shard transfers are completed, no money is lost or duplicated.

use crate::sim_cluster::ClientEndpoint;
use crate::trace::RunTrace;
use bytes::Bytes;
use fen_api::wire::cluster_server::Cluster;
use fen_api::{records, wire};
use fen_book::clearing::is_clearing;
use fen_book::{AccountId, CreateTransferStatus as Status};
use fen_cluster::gateway::backup_check::open_snapshot_in_memory;
use fen_cluster::shard::books::ShardLedger;
use fen_cluster::shard::cross_shard_transfer::steps::{self, LegEnd};
use fen_cluster::shard::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use fen_cluster::shard::kind;
use fen_cluster::shard::transaction::Step;
use fen_net::ReleaseVersions;
use std::collections::BTreeMap;
use tonic::Request;
use zerocopy::IntoBytes;

/// Maximum number of steps per shard to settle all open cross-shard transfers.
const SETTLEMENT_STEPS_MAX: usize = 100_000;

/// Takes a snapshot on one node and checks it. Returns the reason if no snapshot could be taken.
pub async fn take_and_check_backup(endpoint: &ClientEndpoint, trace: &RunTrace) -> Result<(), String> {
    let gateway = &endpoint.gateway;
    let snapshot = Cluster::begin_backup(gateway, Request::new(wire::BackupRequest {})).await;
    let snapshot = snapshot.map_err(|status| status.to_string())?.into_inner();
    let books =
        open_snapshot_in_memory(gateway, &snapshot, ReleaseVersions::NEXT_RELEASE.behaviour_version_max)
            .await
            .map_err(|error| error.to_string())?;
    trace.record_coverage("backup restored");
    if !snapshot.faults.is_empty() {
        trace.record_failure(&format!("the backup reports ledger errors: {:?}", snapshot.faults));
    }
    check_restored_ledgers(books, trace);
    Ok(())
}

/// Completes the in-flight transfers in these ledgers, which are all from one point in time, and checks their
/// totals.
pub fn check_restored_ledgers(mut shards: Vec<ShardLedger>, trace: &RunTrace) {
    // Locating customers who have moved requires the cluster directory, which is not consulted here.
    if shards.iter().any(|books| books.slot_ownership().is_some()) {
        return;
    }
    if let Err(fault) = (0..shards.len()).try_for_each(|shard| resolve_claims(&mut shards, shard)) {
        return trace.record_failure(&format!("restored backup: {fault}"));
    }
    for source in 0..shards.len() {
        for _step in 0..SETTLEMENT_STEPS_MAX {
            let Some((_, transfer)) = shards[source].due_transfers_after(0, 1).pop() else { break };
            if let Err(fault) = advance_cross_shard_transfer(&mut shards, source, &transfer) {
                return trace.record_failure(&format!("restored backup: {fault}"));
            }
        }
    }
    let mut sums: BTreeMap<AccountId, (u128, u128)> = BTreeMap::new();
    for books in &shards {
        let accounts = fen_ledger::reports::accounts(books.shard().book());
        for account in accounts.filter(|account| is_clearing(account.id)) {
            let sum = sums.entry(account.id).or_default();
            sum.0 += account.debits_posted.get();
            sum.1 += account.credits_posted.get();
        }
        for fault in books.shard().audit().faults {
            trace.record_failure(&format!("restored backup: {fault}"));
        }
    }
    for (account, (debits, credits)) in sums {
        if debits != credits {
            trace.record_failure(&format!(
                "restored backup: clearing account {account:?} was debited {debits} and credited \
                 {credits}"
            ));
        }
    }
}

/// Resolves a shard's claims, as its leader would.
fn resolve_claims(shards: &mut [ShardLedger], shard: usize) -> Result<(), String> {
    for claim in shards[shard].claims().transactions().cloned().collect::<Vec<_>>() {
        let apply_step = |books: &mut ShardLedger, step| {
            let mut body = Vec::new();
            claim.encode(step, &mut body);
            apply(books, kind::TRANSACTION_STEPS, &body)
        };
        let decider = shards.iter_mut().find(|books| books.number() == claim.decider).ok_or("no decider")?;
        apply_step(decider, Step::Abort)?;
        let has_committed = decider.commit_time(claim.attempt).map_err(|error| error.to_string())?.is_some();
        apply_step(
            &mut shards[shard],
            if has_committed { Step::Commit } else { Step::Release { consumed: None } },
        )?;
    }
    Ok(())
}

/// Applies the next step of a cross-shard transfer to both shards' ledgers, as their leaders would.
fn advance_cross_shard_transfer(
    shards: &mut [ShardLedger],
    source: usize,
    transfer: &CrossShardTransfer,
) -> Result<(), String> {
    let target = usize::try_from(transfer.target_shard).unwrap_or(0).wrapping_sub(1);
    let pair = (u32::try_from(source).unwrap_or(0) + 1, transfer.target_shard);
    if target >= shards.len() {
        return Err(format!("there is no shard {}", transfer.target_shard));
    }
    if transfer.stage() == CrossShardStage::AwaitingTargetDecision {
        let decisions = apply(
            &mut shards[target],
            kind::APPLY_LEG_ON_TARGET,
            &steps::encode_step(pair, &[transfer.transfer]),
        )?;
        return apply(&mut shards[source], kind::DECIDE_ON_SOURCE, &decisions).map(|_| ());
    }
    let end = match transfer.stage() {
        CrossShardStage::Posting => LegEnd::post(transfer.transfer.id, transfer.posted_amount_or_initiator),
        CrossShardStage::AwaitingTargetDecision
        | CrossShardStage::ReservedOnBothShards
        | CrossShardStage::Voiding => LegEnd::void(transfer.transfer.id),
    };
    let response = apply(&mut shards[target], kind::END_LEG_ON_TARGET, &steps::encode_step(pair, &[end]))?;
    let result = records::unpack_results(&response).unwrap_or_default();
    let status = result.first().and_then(|result| Status::from_number(result.status));
    if !matches!(status, Some(Status::Created | Status::Exists)) {
        return Err(format!("cannot resolve a leg: {status:?}"));
    }
    apply(&mut shards[source], kind::RECORD_LEG_END_ON_SOURCE, transfer.transfer.id.as_bytes()).map(|_| ())
}

fn apply(books: &mut ShardLedger, command_kind: u16, body: &[u8]) -> Result<Bytes, String> {
    let mut aligned = vec![0_u128; body.len().div_ceil(size_of::<u128>())];
    let aligned_body = &mut aligned.as_mut_bytes()[..body.len()];
    aligned_body.copy_from_slice(body);
    // Time does not advance, so reservations do not expire.
    let outcome = books.apply(0, command_kind, aligned_body).map_err(|fault| fault.to_string())?;
    outcome.map_err(|rejection| rejection.to_string())
}
