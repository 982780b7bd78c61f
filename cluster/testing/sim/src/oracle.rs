//! What must hold, whatever happened.
//!
//! Every answer bears the stamp of its event, and stamps rise along a shard's log: so the clients' answers, and the
//! stamps of the records by which transfers crossed from shard to shard, say in which order everything was applied
//! ([`trail`]). The naive model applies it all again in that order and must give the same answers and the same
//! balances; and what was read must be what the books held at some moment between question and answer ([`answers`]).
//! That is linearizability, checked exactly, since the order is known and need not be searched for; small histories
//! are searched all the same, by somebody else's checker ([`registers`]).
//!
//! Where a shard was born in the run, stamps of one account are two shards', and the model is left out: the second books and
//! what clients find stay.
//!
//! The naive model knows no loans: those, and everything else once more, a second book of each shard applies as the
//! log has it ([`second_book`]), and what clients heard is held against that ([`loans`]). Who was let do it, [`grants`]
//! holds against the log. Claims and rules have a judge of their own, too ([`claims`]).

pub mod responses;
pub mod backups;
pub mod receivables;
pub mod grants;
pub mod loans;
pub mod registers;
pub mod shadow_book;
pub mod trail;

use crate::clients::trader::EUR;
use crate::clients::{CNY, POST_OR_VOID, History};
use crate::oracle::responses::clearing_accounts;
use crate::oracle::trail::Trail;
use crate::sim_cluster::SimCluster;
use crate::trace::Trace;
use fen_api::{records, wire};
use fen_book::{Account, AccountId, Command};
use fen_cluster::route::{Home, home};
use fen_model::Model;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a node may take to let somebody look into its machine.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(2);

/// One replica, looked into.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaView {
    /// Commands applied.
    pub applied: u64,
    /// Of its books.
    pub digest: [u8; 32],
    /// Its clock, where it stands.
    pub clock: u64,
}

/// Remembers the digest of each shard at each place, and compares.
#[derive(Default)]
pub struct Digests {
    seen: BTreeMap<(u32, u64), ([u8; 32], u64, u64)>,
}

impl Digests {
    /// Looks into every replica that runs.
    pub async fn inspect(&mut self, sim_cluster: &SimCluster) {
        for host in &sim_cluster.hosts {
            let Some((node, incarnation)) = &host.running else { continue };
            for shard in 1..=sim_cluster.shards {
                let Some(proposer) = node.context().router.proposer(GroupId(shard)) else { continue };
                let inspect = proposer.group().read_local(|machine| ReplicaView {
                    applied: machine.shard().applied().get(),
                    digest: machine.shard().digest(),
                    clock: machine.shard().book().clock().get(),
                });
                let Ok(Ok(inspect)) = tokio::time::timeout(INSPECT_TIMEOUT, inspect).await else { continue };
                if !incarnation.has_ended() {
                    self.compare(host.id, shard, &inspect, &sim_cluster.trace);
                }
            }
        }
    }

    /// The digest and the clock of the replicas of a shard after so many commands, if anybody looked.
    pub fn at(&self, shard: u32, applied: u64) -> Option<([u8; 32], u64)> {
        self.seen.get(&(shard, applied)).map(|(digest, clock, _)| (*digest, *clock))
    }

    fn compare(&mut self, node: u64, shard: u32, inspect: &ReplicaView, trace: &Trace) {
        let (digest, clock, other) =
            *self.seen.entry((shard, inspect.applied)).or_insert((inspect.digest, inspect.clock, node));
        if other != node {
            trace.cover("two replicas were compared at one place of the log");
        }
        if digest != inspect.digest || clock != inspect.clock {
            trace.fail(&format!(
                "shard {shard} after {} commands: node {node} and node {other} have different {}",
                inspect.applied,
                if digest == inspect.digest { "clocks" } else { "books" }
            ));
        }
    }
}

/// The shard of a customer's account.
pub fn shard_of_account(directory: &fen_cluster::directory::Directory, account: AccountId) -> Option<u32> {
    match home(account) {
        Home::Slot(slot) => directory.shard_of(slot).map(|group| group.0),
        Home::Everywhere | Home::Inherited => None,
    }
}

/// Every replica against the model, account by account, and audited.
pub async fn check_replicas(sim_cluster: &SimCluster, models: &BTreeMap<u32, Model>, accounts: &[AccountId]) {
    let accounts = [accounts, &clearing_accounts(sim_cluster.shards, CNY)].concat();
    let accounts = &accounts[..];
    for host in &sim_cluster.hosts {
        let Some((node, _)) = &host.running else { continue };
        for shard in 1..=sim_cluster.shards {
            let Some(proposer) = node.context().router.proposer(GroupId(shard)) else { continue };
            let ids = accounts.to_vec();
            let inspection = proposer.group().read_local(move |machine| {
                let actual = ids.iter().map(|id| machine.shard().book().account(*id)).collect::<Vec<_>>();
                (actual, machine.shard().audit(), machine.shard().book().clock())
            });
            let Ok(Ok((actual, audit, clock))) = tokio::time::timeout(INSPECT_TIMEOUT, inspection).await else {
                sim_cluster
                    .trace
                    .fail(&format!("node {} does not let anybody look into shard {shard}", host.id));
                continue;
            };
            for fault in &audit.faults {
                sim_cluster.trace.fail(&format!("audit of shard {shard} on node {}: {fault}", host.id));
            }
            for totals in audit.ledgers.values() {
                if totals.debits_posted != totals.credits_posted
                    || totals.debits_pending != totals.credits_pending
                {
                    sim_cluster
                        .trace
                        .fail(&format!("shard {shard} on node {}: debits are not credits", host.id));
                }
            }
            // Replicas may stand at different moments; each is held against the model at its own.
            let Some(mut model) = models.get(&shard).cloned() else { continue };
            model.apply(&Command::Pulse, clock);
            let expected = model.lookup_accounts(accounts);
            for (id, (book, model)) in accounts.iter().zip(actual.iter().zip(&expected)) {
                let Some(book) = book else { continue };
                if model.as_ref().map(balances) != Some(balances(book)) {
                    sim_cluster.trace.fail(&format!(
                        "account {id:?} of shard {shard} on node {}: the books say {:?}, the model {:?}",
                        host.id,
                        balances(book),
                        model.as_ref().map(balances)
                    ));
                }
            }
        }
    }
}

fn balances(account: &Account) -> [u128; 4] {
    [
        account.debits_pending.get(),
        account.debits_posted.get(),
        account.credits_pending.get(),
        account.credits_posted.get(),
    ]
}

/// Every transfer that was answered `posted` is found, as it was asked for and under the stamp of its answer; nothing
/// that was refused is.
pub async fn check_presence(sim_cluster: &SimCluster, history: &History, trail: &Trail) {
    let Some(endpoint) = (0..sim_cluster.hosts.len()).find_map(|index| sim_cluster.endpoint(index)) else {
        return;
    };
    let requests: Vec<_> = history.transfers.iter().zip(&trail.posted).collect();
    for requests in requests.chunks(200) {
        let ids =
            requests.iter().map(|(request, _)| records::halves(request.transfer.id.get()).unwrap_or_default());
        let query = wire::Ids { ids: ids.collect() };
        let found = loop {
            use fen_api::wire::ledger_server::Ledger;
            match endpoint.gateway.lookup_transfers(tonic::Request::new(query.clone())).await {
                Ok(found) => break found.into_inner().found,
                Err(status) => sim_cluster.trace.log(&format!("looking for transfers goes on: {status}")),
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        };
        for ((request, posted), found) in requests.iter().zip(found) {
            let requested = &request.transfer;
            let id = requested.id.get();
            let fail = |message: &str| sim_cluster.trace.fail(&format!("transfer {id} {message}"));
            let found = found.transfer.map(|message| records::transfer(&message));
            match (found, posted) {
                (None, None) => {}
                (None, Some(_)) => fail("was acknowledged and is lost"),
                (Some(found), None) => {
                    fail(&format!("was refused ({:?}) and is found: {found:?}", request.response));
                }
                (Some(Err(error)), _) => fail(&format!("is found and cannot be read: {error}")),
                (Some(Ok(found)), Some(timestamp)) => {
                    if found.timestamp != *timestamp {
                        fail(&format!("was answered {:?} and is found: {found:?}", request.response));
                    }
                    let account_ids = |transfer: &fen_book::Transfer| (transfer.debit_account_id, transfer.credit_account_id);
                    let voids = requested.flags.contains(fen_book::TransferFlags::VOID_PENDING_TRANSFER);
                    if account_ids(&found) != account_ids(requested) || (!voids && found.amount != requested.amount) {
                        fail("is found, and is another one than was asked for");
                    }
                    if found.flags.intersects(POST_OR_VOID) != requested.flags.intersects(POST_OR_VOID) {
                        fail("is found as something else than it is");
                    }
                }
            }
        }
    }
}

/// What `fen verify` finds: between members and shards, and in each member's books.
pub fn verify_errors(verified: &wire::VerifyReply) -> Vec<&String> {
    let replica_errors = verified.members.iter().flat_map(|member| &member.faults);
    verified.faults.iter().chain(replica_errors).collect()
}

/// What is on its way between shards, all told: nothing, once all is quiet.
pub async fn check_clearing(sim_cluster: &SimCluster) {
    let mut sums: BTreeMap<AccountId, [u128; 4]> = BTreeMap::new();
    for shard in 1..=sim_cluster.shards {
        let intact_hosts = sim_cluster.hosts.iter().filter(|host| !host.disk_corrupted);
        let mut proposers =
            intact_hosts.filter_map(|host| host.running.as_ref()?.0.context().router.proposer(GroupId(shard)));
        let Some(proposer) = proposers.next() else { continue };
        let ids = [CNY, EUR].map(|ledger| clearing_accounts(sim_cluster.shards, ledger)).concat();
        let inspection = proposer.group().read_local(move |machine| {
            let found = ids.iter().filter_map(|id| machine.shard().book().account(*id));
            found.map(|account| machine.books().account_view(account)).collect::<Vec<_>>()
        });
        let Ok(Ok(found)) = tokio::time::timeout(INSPECT_TIMEOUT, inspection).await else { continue };
        for account in found {
            let sum = sums.entry(account.id).or_default();
            sum.iter_mut().zip(balances(&account)).for_each(|(sum, part)| *sum += part);
        }
    }
    for (account, [debits_pending, debits_posted, credits_pending, credits_posted]) in sums {
        if debits_posted != credits_posted {
            sim_cluster.trace.fail(&format!(
                "clearing account {account:?} is not even: {debits_posted} went out, {credits_posted} came in"
            ));
        }
        if (debits_pending, credits_pending) != (0, 0) {
            sim_cluster.trace.fail(&format!("clearing account {account:?} still holds what is reserved"));
        }
    }
}
