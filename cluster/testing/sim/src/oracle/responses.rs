//! Checks the clients' responses against the reference model, and their reads against the order in which
//! events were applied.

use crate::clients::{BANK_ACCOUNT, CNY_LEDGER, ClientHistory, ObservedBalance};
use crate::oracle::shard_of_account;
use crate::oracle::trail::{ReconstructedEvent, ReconstructedHistory};
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use fen_book::clearing::clearing_account;
use fen_book::{
    Account, AccountFlags, AccountId, Code, Command, LedgerCode, Reply, Timestamp, TransferFlags,
};
use fen_model::Model;
use std::collections::BTreeMap;

/// Returns the clearing accounts of every shard pair in a simulated cluster, for one currency.
pub fn clearing_accounts(shards: u32, ledger: LedgerCode) -> Vec<AccountId> {
    let pairs = (1..=shards).flat_map(|source| (1..=shards).map(move |target| (source, target)));
    pairs.filter_map(|(source, target)| clearing_account(source, target, ledger)).collect()
}

/// Runs all checks that need no node inspection, and returns each shard's final model state.
pub fn check_responses(
    sim_cluster: &SimCluster,
    trail: &ReconstructedHistory,
    history: &ClientHistory,
    accounts: &[AccountId],
) -> BTreeMap<u32, Model> {
    let mut models = BTreeMap::new();
    for shard in 1..=sim_cluster.highest_shard_number {
        let events = trail.events_by_shard.get(&shard).map_or(&[][..], Vec::as_slice);
        check_real_time_order(&sim_cluster.trace, events);
        let (mut model, opened) = initial_model(sim_cluster.highest_shard_number, accounts);
        let states = check_shard_against_model(&sim_cluster.trace, &mut model, opened, events);
        check_reads(sim_cluster, &states, history, shard);
        models.insert(shard, model);
    }
    models
}

/// Checks real-time order: no event has an earlier timestamp than one that completed before it was requested.
fn check_real_time_order(trace: &RunTrace, events: &[ReconstructedEvent]) {
    let mut latest_request_ms = 0;
    for event in events {
        let Some((requested_ms, responded_ms)) = event.request_interval_ms else { continue };
        if responded_ms < latest_request_ms {
            trace.record_failure(&format!(
                "transfer {} completed before a transfer with an earlier timestamp was requested",
                event.transfers[0].id.get()
            ));
        }
        latest_request_ms = latest_request_ms.max(requested_ms);
    }
}

/// Returns a model with all accounts opened, and the timestamp of the last one.
fn initial_model(shards: u32, accounts: &[AccountId]) -> (Model, Timestamp) {
    let customers = accounts.iter().filter(|id| **id != BANK_ACCOUNT).copied();
    let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    let account =
        |id, flags| Account { id, ledger: CNY_LEDGER, code: Code::new(1), flags, ..Account::default() };
    let opened: Vec<Account> = std::iter::once(BANK_ACCOUNT)
        .chain(clearing_accounts(shards, CNY_LEDGER))
        .map(|id| account(id, AccountFlags::NONE))
        .chain(customers.map(|id| account(id, flags)))
        .collect();
    let mut model = Model::new();
    let timestamp = Timestamp::new(opened.len() as u64 + 1);
    model.apply(&Command::CreateAccounts(&opened), timestamp);
    (model, timestamp)
}

/// An account's balances after an event that affected it, with the event's request and response times.
struct AccountState {
    posted_debits_credits: (u128, u128),
    requested_at_ms: u64,
    responded_at_ms: u64,
}

type AccountHistories = BTreeMap<AccountId, Vec<AccountState>>;

fn posted_totals(model: &Model, account: AccountId) -> (u128, u128) {
    let balances = model.balances(account);
    (balances.debits_posted.get(), balances.credits_posted.get())
}

/// Releases the reservations that have expired when an event starts, as applying it would.
fn expire_reservations_before(model: &mut Model, event: &ReconstructedEvent, timestamp: Timestamp) {
    let start = timestamp.get() - event.transfers.len() as u64;
    model.apply(&Command::Pulse, Timestamp::new(start + Command::Pulse.timestamp_count() as u64));
}

fn check_shard_against_model(
    trace: &RunTrace,
    model: &mut Model,
    opened: Timestamp,
    events: &[ReconstructedEvent],
) -> AccountHistories {
    let mut states = AccountHistories::new();
    for event in events {
        // A rejection marker has no timestamp if it is the shard's first record.
        let timestamp = event.timestamp.max(opened);
        expire_reservations_before(model, event, timestamp);
        let Reply::Transfers(outcomes) = model.apply(&Command::CreateTransfers(&event.transfers), timestamp)
        else {
            continue;
        };
        if !outcomes.iter().map(|outcome| &outcome.status).eq(&event.expected_statuses) {
            trace.log(&format!("the model disagrees about {event:?}"));
        }
        for ((outcome, expected), transfer) in
            outcomes.iter().zip(&event.expected_statuses).zip(&event.transfers)
        {
            if outcome.status != *expected {
                trace.record_failure(&format!(
                    "transfer {} at {}: the cluster returned {expected}, the model returned {}",
                    transfer.id.get(),
                    outcome.timestamp.get(),
                    outcome.status
                ));
            }
        }
        let (requested_at_ms, responded_at_ms) = event.request_interval_ms.unwrap_or((0, u64::MAX));
        for transfer in &event.transfers {
            // A transfer that resolves a cross-shard reservation need not specify its accounts.
            let posts_pending = transfer.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
            let reserved =
                if posts_pending { model.lookup_transfers(&[transfer.pending_id])[0] } else { None };
            let effective = reserved.as_ref().unwrap_or(transfer);
            for account in [effective.debit_account_id, effective.credit_account_id] {
                let posted_debits_credits = posted_totals(model, account);
                let account_states = states.entry(account).or_default();
                if account_states.last().map_or((0, 0), |state| state.posted_debits_credits)
                    != posted_debits_credits
                {
                    account_states.push(AccountState {
                        posted_debits_credits,
                        requested_at_ms,
                        responded_at_ms,
                    });
                }
            }
        }
    }
    states
}

/// Checks that each read returned a state that the ledger held between its request and its response, and
/// never an older state than an earlier read returned.
fn check_reads(sim_cluster: &SimCluster, states: &AccountHistories, history: &ClientHistory, shard: u32) {
    let trace = &sim_cluster.trace;
    let Some(running) = sim_cluster.hosts.iter().find_map(|running| running.running_node.as_ref()) else {
        return;
    };
    let directory = running.0.context().shard_router.directory();
    let mut reads: BTreeMap<AccountId, Vec<&ObservedBalance>> = BTreeMap::new();
    for read in &history.balance_reads {
        if shard_of_account(&directory, read.account) == Some(shard) {
            reads.entry(read.account).or_default().push(read);
        }
    }
    for (account, mut reads) in reads {
        reads.sort_by_key(|read| read.requested_at_ms);
        let changes = states.get(&account).map_or(&[][..], Vec::as_slice);
        // Zero is the initial state.
        let state_index = |posted: (u128, u128)| match changes
            .iter()
            .position(|state| state.posted_debits_credits == posted)
        {
            None if posted == (0, 0) => Some(0),
            running => running.map(|running| running + 1),
        };
        for (number, read) in reads.iter().enumerate() {
            let Some(seen) = state_index(read.posted_debits_credits) else {
                trace.record_failure(&format!(
                    "a read of account {account:?} returned balances that never existed: {:?}",
                    read.posted_debits_credits
                ));
                continue;
            };
            let too_old = changes[seen..].iter().any(|later| later.responded_at_ms < read.requested_at_ms);
            let too_new =
                changes[..seen].iter().any(|earlier| earlier.requested_at_ms > read.responded_at_ms);
            let is_non_monotonic = reads[..number].iter().any(|earlier| {
                state_index(earlier.posted_debits_credits) > Some(seen)
                    && earlier.responded_at_ms < read.requested_at_ms
            });
            if too_old || is_non_monotonic {
                trace.record_failure(&format!("a read of account {account:?} was stale"));
            }
            if too_new {
                trace.record_failure(&format!("a read of account {account:?} returned a future state"));
            }
        }
    }
}
