//! Oracles: the properties that must hold after any run.
//!
//! Every response carries the timestamp of its event, and timestamps increase along a shard's log. The
//! clients' responses and the timestamps of cross-shard transfer records therefore give the order in which
//! everything was applied ([`trail`]). The reference model replays everything in that order and must produce
//! the same responses and balances. Every read must return a state that the ledger held at some point between
//! request and response ([`responses`]). This is an exact linearizability check, since the order is known and
//! need not be searched for. [`registers`] checks the reads again without that order.
//!
//! If a shard was created during the run, an account's timestamps come from two shards and the model check is
//! skipped. The shadow books and the client lookups are still checked.
//!
//! The reference model has no loans. A shadow book for each shard replays the log, covering loans and
//! everything else again ([`shadow_book`]), and the clients' responses are compared with it ([`loans`]).
//! [`grants`] checks authorisation against the log. Receivables and spending rules have their own oracle
//! ([`receivables`]).

pub mod backups;
pub mod grants;
pub mod loans;
pub mod receivables;
pub mod references;
pub mod registers;
pub mod responses;
pub mod shadow_book;
pub mod trail;

use crate::clients::trader::EUR;
use crate::clients::{CNY_LEDGER, ClientHistory, POST_OR_VOID};
use crate::oracle::responses::clearing_accounts;
use crate::oracle::trail::ReconstructedHistory;
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use fen_api::{records, wire};
use fen_book::home::{Home, home};
use fen_book::{Account, AccountId, Command};
use fen_model::Model;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::time::Duration;

/// Timeout for inspecting a node's state machine.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The inspected state of one replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaView {
    /// The number of commands applied.
    pub applied_command_count: u64,
    /// The digest of the replica's ledger.
    pub ledger_digest: [u8; 32],
    /// The current value of the replica's clock.
    pub ledger_clock_ns: u64,
}

/// Records each shard's digest at each log position and compares replicas against it.
#[derive(Default)]
pub struct ReplicaDigests {
    digests_by_log_position: BTreeMap<(u32, u64), ([u8; 32], u64, u64)>,
}

impl ReplicaDigests {
    /// Inspects every running replica.
    pub async fn inspect_replicas(&mut self, sim_cluster: &SimCluster) {
        for host in &sim_cluster.hosts {
            let Some((node, incarnation)) = &host.running_node else { continue };
            for shard in 1..=sim_cluster.highest_shard_number {
                let Some(proposer) = node.context().shard_router.proposer(GroupId(shard)) else { continue };
                let view = proposer.group().read_local(|machine| ReplicaView {
                    applied_command_count: machine.shard().applied().get(),
                    ledger_digest: machine.shard().digest(),
                    ledger_clock_ns: machine.shard().book().clock().get(),
                });
                let Ok(Ok(view)) = tokio::time::timeout(INSPECT_TIMEOUT, view).await else { continue };
                if !incarnation.has_ended() {
                    self.compare_replica(host.node_id, shard, &view, &sim_cluster.trace);
                }
            }
        }
    }

    /// Returns the digest and clock of a shard's replicas after `applied` commands, if a replica was
    /// inspected at that position.
    pub fn digest_and_clock_at(&self, shard: u32, applied: u64) -> Option<([u8; 32], u64)> {
        self.digests_by_log_position.get(&(shard, applied)).map(|(digest, clock, _)| (*digest, *clock))
    }

    fn compare_replica(&mut self, node: u64, shard: u32, view: &ReplicaView, trace: &RunTrace) {
        let (digest, clock, other) = *self
            .digests_by_log_position
            .entry((shard, view.applied_command_count))
            .or_insert((view.ledger_digest, view.ledger_clock_ns, node));
        if other != node {
            trace.record_coverage("replicas compared at the same log position");
        }
        if digest != view.ledger_digest || clock != view.ledger_clock_ns {
            trace.record_failure(&format!(
                "shard {shard} after {} commands: node {node} and node {other} have different {}",
                view.applied_command_count,
                if digest == view.ledger_digest { "clocks" } else { "books" }
            ));
        }
    }
}

/// Returns the shard of a customer account.
pub fn shard_of_account(directory: &fen_cluster::directory::Directory, account: AccountId) -> Option<u32> {
    match home(account) {
        Home::Slot(slot) => directory.shard_of_slot(slot).map(|group| group.0),
        Home::Everywhere | Home::Inherited => None,
    }
}

/// Audits every replica and compares each of its accounts with the model, to which it adds the turnover of loan payments.
pub async fn check_replicas(
    sim_cluster: &SimCluster,
    (models, loan_turnover): (&BTreeMap<u32, Model>, &loans::Turnover),
    accounts: &[AccountId],
) {
    let accounts = [accounts, &clearing_accounts(sim_cluster.highest_shard_number, CNY_LEDGER)].concat();
    let accounts = &accounts[..];
    for host in &sim_cluster.hosts {
        let Some((node, _)) = &host.running_node else { continue };
        for shard in 1..=sim_cluster.highest_shard_number {
            let Some(proposer) = node.context().shard_router.proposer(GroupId(shard)) else { continue };
            let ids = accounts.to_vec();
            let inspection = proposer.group().read_local(move |machine| {
                let actual = ids.iter().map(|id| machine.shard().book().account(*id)).collect::<Vec<_>>();
                (actual, machine.shard().audit(), machine.shard().book().clock())
            });
            let Ok(Ok((actual, audit, clock))) = tokio::time::timeout(INSPECT_TIMEOUT, inspection).await
            else {
                sim_cluster
                    .trace
                    .record_failure(&format!("node {}: cannot inspect shard {shard}", host.node_id));
                continue;
            };
            for fault in &audit.faults {
                sim_cluster
                    .trace
                    .record_failure(&format!("audit of shard {shard} on node {}: {fault}", host.node_id));
            }
            for totals in audit.ledgers.values() {
                if totals.debits_posted != totals.credits_posted
                    || totals.debits_pending != totals.credits_pending
                {
                    sim_cluster.trace.record_failure(&format!(
                        "shard {shard} on node {}: debits do not equal credits",
                        host.node_id
                    ));
                }
            }
            // Replicas may be at different points in time. Each is compared with the model at its own clock.
            let Some(mut model) = models.get(&shard).cloned() else { continue };
            model.apply(&Command::Pulse, clock);
            let expected = model.lookup_accounts(accounts);
            for (id, (book, model)) in accounts.iter().zip(actual.iter().zip(&expected)) {
                let Some(book) = book else { continue };
                let (debits, credits) = loan_turnover.get(&(shard, *id)).copied().unwrap_or_default();
                let model =
                    model.as_ref().map(balance_amounts).map(|[a, b, c, d]| [a, b + debits, c, d + credits]);
                if model != Some(balance_amounts(book)) {
                    sim_cluster.trace.record_failure(&format!(
                        "account {id:?} of shard {shard} on node {}: the ledger has {:?}, the model \
                         has {model:?}",
                        host.node_id,
                        balance_amounts(book),
                    ));
                }
            }
        }
    }
}

fn balance_amounts(account: &Account) -> [u128; 4] {
    [
        account.debits_pending.get(),
        account.debits_posted.get(),
        account.credits_pending.get(),
        account.credits_posted.get(),
    ]
}

/// Checks that every transfer acknowledged as `posted` exists as requested, with the timestamp of its
/// response, and that no rejected transfer exists.
pub async fn check_stored_transfers(
    sim_cluster: &SimCluster,
    history: &ClientHistory,
    trail: &ReconstructedHistory,
) {
    let Some(endpoint) = (0..sim_cluster.hosts.len()).find_map(|index| sim_cluster.client_endpoint(index))
    else {
        return;
    };
    let requests: Vec<_> = history.transfers.iter().zip(&trail.posted_at_by_request).collect();
    for requests in requests.chunks(200) {
        let ids = requests
            .iter()
            .map(|(request, _)| records::u128_to_wire(request.transfer.id.get()).unwrap_or_default());
        let query = wire::Ids { ids: ids.collect() };
        let found = loop {
            use fen_api::wire::ledger_server::Ledger;
            match endpoint.gateway.lookup_transfers(tonic::Request::new(query.clone())).await {
                Ok(found) => break found.into_inner().found,
                Err(status) => sim_cluster.trace.log(&format!("retrying the transfer lookup: {status}")),
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        };
        for ((request, posted), found) in requests.iter().zip(found) {
            let requested = &request.transfer;
            let id = requested.id.get();
            let fail = |message: &str| sim_cluster.trace.record_failure(&format!("transfer {id} {message}"));
            let found = found.transfer.map(|message| records::decode_transfer(&message));
            match (found, posted) {
                (None, None) => {}
                (None, Some(_)) => fail("was acknowledged but is lost"),
                (Some(found), None) => {
                    fail(&format!("was rejected ({:?}) but exists: {found:?}", request.response));
                }
                (Some(Err(error)), _) => fail(&format!("exists but cannot be decoded: {error}")),
                (Some(Ok(found)), Some(timestamp)) => {
                    if ![found.timestamp, trail::UNKNOWN_TIME].contains(timestamp) {
                        fail(&format!(
                            "has the response {:?} but is stored with a different timestamp: {found:?}",
                            request.response
                        ));
                    }
                    let account_ids = |transfer: &fen_book::Transfer| {
                        (transfer.debit_account_id, transfer.credit_account_id)
                    };
                    let voids = requested.flags.contains(fen_book::TransferFlags::VOID_PENDING_TRANSFER);
                    if account_ids(&found) != account_ids(requested)
                        || (!voids && found.amount != requested.amount)
                    {
                        fail("exists but differs from the request");
                    }
                    if found.flags.intersects(POST_OR_VOID) != requested.flags.intersects(POST_OR_VOID) {
                        fail("exists but its post or void flags differ from the request");
                    }
                }
            }
        }
    }
}

/// Returns the errors found by `fen verify`: across replicas and shards, and in each replica's ledger.
pub fn verification_errors(verified: &wire::VerifyLedgerReply) -> Vec<&String> {
    let replica_errors = verified.members.iter().flat_map(|member| &member.faults);
    verified.faults.iter().chain(replica_errors).collect()
}

/// Checks that the total in transit between shards is zero once the cluster is quiescent.
pub async fn check_clearing_sums_to_zero(sim_cluster: &SimCluster) {
    let mut sums: BTreeMap<AccountId, [u128; 4]> = BTreeMap::new();
    for shard in 1..=sim_cluster.highest_shard_number {
        let intact_hosts = sim_cluster.hosts.iter().filter(|host| !host.is_disk_corrupted);
        let mut proposers = intact_hosts
            .filter_map(|host| host.running_node.as_ref()?.0.context().shard_router.proposer(GroupId(shard)));
        let Some(proposer) = proposers.next() else { continue };
        let ids = [CNY_LEDGER, EUR]
            .map(|ledger| clearing_accounts(sim_cluster.highest_shard_number, ledger))
            .concat();
        let inspection = proposer.group().read_local(move |machine| {
            let found = ids.iter().filter_map(|id| machine.shard().book().account(*id));
            found.map(|account| machine.books().account_view(account)).collect::<Vec<_>>()
        });
        let Ok(Ok(found)) = tokio::time::timeout(INSPECT_TIMEOUT, inspection).await else { continue };
        for account in found {
            let sum = sums.entry(account.id).or_default();
            sum.iter_mut().zip(balance_amounts(&account)).for_each(|(sum, part)| *sum += part);
        }
    }
    for (account, [debits_pending, debits_posted, credits_pending, credits_posted]) in sums {
        if debits_posted != credits_posted {
            sim_cluster.trace.record_failure(&format!(
                "clearing account {account:?} does not balance: {debits_posted} debited, \
                 {credits_posted} credited"
            ));
        }
        if (debits_pending, credits_pending) != (0, 0) {
            sim_cluster
                .trace
                .record_failure(&format!("clearing account {account:?} still has pending amounts"));
        }
    }
}
