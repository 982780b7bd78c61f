//! A backup, taken while everything goes wrong, restores to right books: what was on its way between shards is brought to
//! its end in them, and then money is nowhere lost and nowhere twice.

use crate::sim_cluster::ClientEndpoint;
use crate::trace::Trace;
use bytes::Bytes;
use fen_api::wire::cluster_server::Cluster;
use fen_api::{records, wire};
use fen_book::clearing::is_clearing;
use fen_book::{AccountId, CreateTransferStatus as Status};
use fen_cluster::gateway::backup_check::open_in_memory;
use fen_cluster::shard::books::ShardLedger;
use fen_cluster::shard::cross_shard_transfer::steps::{self, LegEnd, kind};
use fen_cluster::shard::cross_shard_transfer::table::{CrossShardTransfer, Stage};
use fen_net::Release;
use std::collections::BTreeMap;
use tonic::Request;
use zerocopy::IntoBytes;

/// Steps for each shard until all that was open is settled, at most.
const STEPS_MAX: usize = 100_000;

/// Takes a snapshot at one node, and judges it; in words, why there is none.
pub async fn take_and_check(endpoint: &ClientEndpoint, trace: &Trace) -> Result<(), String> {
    let gateway = &endpoint.gateway;
    let snapshot = Cluster::begin_backup(gateway, Request::new(wire::BackupRequest {})).await;
    let snapshot = snapshot.map_err(|status| status.to_string())?.into_inner();
    let books = open_in_memory(gateway, &snapshot, Release::NEXT.behaviour).await?;
    trace.cover("a backup was opened");
    if !snapshot.faults.is_empty() {
        trace.fail(&format!("a backup says that the books are wrong: {:?}", snapshot.faults));
    }
    check_restored(books, trace);
    Ok(())
}

/// Brings what is on its way in these books, which are of one moment, to its end, and adds them up.
pub fn check_restored(mut shards: Vec<ShardLedger>, trace: &Trace) {
    // Customers who have moved are found by the directory, which is not asked here.
    if shards.iter().any(|books| books.slot_ownership().is_some()) {
        return;
    }
    for source in 0..shards.len() {
        for _step in 0..STEPS_MAX {
            let Some((_, transfer)) = shards[source].due_after(0, 1).pop() else { break };
            if let Err(fault) = take_step(&mut shards, source, &transfer) {
                return trace.fail(&format!("a restored backup: {fault}"));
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
            trace.fail(&format!("a restored backup: {fault}"));
        }
    }
    for (account, (debits, credits)) in sums {
        if debits != credits {
            trace.fail(&format!(
                "a restored backup: clearing account {account:?} was debited {debits} and credited {credits}"
            ));
        }
    }
}

/// Takes the next step of a crossing in the books of both shards, as their leaders would.
fn take_step(shards: &mut [ShardLedger], source: usize, transfer: &CrossShardTransfer) -> Result<(), String> {
    let target = usize::try_from(transfer.target).unwrap_or(0).wrapping_sub(1);
    let pair = (u32::try_from(source).unwrap_or(0) + 1, transfer.target);
    if target >= shards.len() {
        return Err(format!("there is no shard {}", transfer.target));
    }
    if transfer.stage() == Stage::Out {
        let decisions = apply(&mut shards[target], kind::IN, &steps::encode_step(pair, &[transfer.transfer]))?;
        return apply(&mut shards[source], kind::DECIDE, &decisions).map(|_| ());
    }
    let end = match transfer.stage() {
        Stage::Posting => LegEnd::post(transfer.transfer.id, transfer.posted),
        Stage::Out | Stage::Reserved | Stage::Voiding => LegEnd::void(transfer.transfer.id),
    };
    let response = apply(&mut shards[target], kind::END, &steps::encode_step(pair, &[end]))?;
    let result = records::unpack_results(&response).unwrap_or_default();
    let status = result.first().and_then(|result| Status::from_number(result.status));
    if !matches!(status, Some(Status::Created | Status::Exists)) {
        return Err(format!("a leg cannot be ended: {status:?}"));
    }
    apply(&mut shards[source], kind::ENDED, transfer.transfer.id.as_bytes()).map(|_| ())
}

fn apply(books: &mut ShardLedger, command_kind: u16, body: &[u8]) -> Result<Bytes, String> {
    let mut aligned = vec![0_u128; body.len().div_ceil(size_of::<u128>())];
    let aligned_body = &mut aligned.as_mut_bytes()[..body.len()];
    aligned_body.copy_from_slice(body);
    // No time passes: what is reserved stays so.
    books.apply(0, command_kind, aligned_body).map_err(|fault| fault.to_string())
}
