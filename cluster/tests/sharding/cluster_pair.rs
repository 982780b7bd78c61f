//! Two single-node clusters that receive the same requests: one with a single shard, one with several.

use crate::test_cluster::{BANK, CLIENT_OPTIONS, CNY, addresses, customer, pay};
use fen_api::{Client, ClientError, records, statements, wire};
use fen_book::agreement::command::AgreementCommand;
use fen_book::home::{Home, SLOTS, home};
use fen_book::loan::command::LoanCommand;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, ChainEnd, Code, LimitChange, Timestamp,
    Transfer, TransferFlags, TransferId,
};
use fen_cluster::clock::ProposalClock;
use fen_cluster::directory::DirectoryChange;
use fen_cluster::{Config, Node, NodeEnvironment};
use fen_raft::GroupId;
use fen_store::disk::MemoryDisk;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Noon on 2026-04-30, in nanoseconds.
const START_TIME_NS: u64 = 1_777_550_400_000_000_000;

/// A clock that moves only when the test sets it.
pub(super) struct ManualClock(pub(super) AtomicU64);

impl ProposalClock for ManualClock {
    fn now(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    fn may_jump(&self) -> bool {
        true
    }
}

/// Returns the `index`th customer of a shard, in a cluster that was bootstrapped with `shards` shards.
pub(super) fn customer_on_shard(shard: u32, shards: u32, index: usize) -> AccountId {
    let is_on_shard = |account: &AccountId| {
        matches!(home(*account), Home::Slot(slot)
            if ((u32::from(slot.number()) + 1) * shards - 1) / u32::from(SLOTS) + 1 == shard)
    };
    (1..10_000).map(customer).filter(is_on_shard).nth(index).unwrap()
}

pub(super) fn reserve(id: u128, payer: AccountId, payee: AccountId, amount: u128) -> Transfer {
    Transfer { flags: TransferFlags::PENDING, ..pay(id, payer, payee, amount) }
}

/// Builds the post of a whole reservation. It names no account.
pub(super) fn post_of_reservation(id: u128, pending: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        pending_id: TransferId::new(pending),
        amount: Amount::MAX,
        flags: TransferFlags::POST_PENDING_TRANSFER,
        ..Transfer::default()
    }
}

pub(super) fn linked(event: Transfer) -> Transfer {
    Transfer { flags: event.flags.with(TransferFlags::LINKED), ..event }
}

/// A write request.
#[derive(Clone, Debug)]
pub(super) enum Request {
    Accounts(Vec<Account>),
    Transfers(Vec<Transfer>),
    TransfersWithReceipts(Vec<Transfer>),
    AccountOpenings(Vec<AccountOpening>),
    LimitChanges(Vec<LimitChange>),
    ChainEnds(Vec<ChainEnd>),
    Loans(Vec<u8>),
    Agreements(Vec<u8>),
    Json(String),
}

fn status_names<T, S: ToString>(outcomes: &[T], status: impl Fn(&T) -> S) -> Vec<String> {
    outcomes.iter().map(|outcome| status(outcome).to_string()).collect()
}

/// A cluster of one node.
pub(super) struct SingleNodeCluster {
    pub(super) client: Client,
    pub(super) node: Node,
    _directory: tempfile::TempDir,
}

impl SingleNodeCluster {
    async fn start(shards: u32, clock: Arc<ManualClock>, ids_unique_per_shard: bool) -> Self {
        let (directory, addresses) = (tempfile::tempdir().unwrap(), addresses());
        let (peer_address, client_address) = (addresses[0].to_string(), addresses[1].to_string());
        let config: Config = serde_json::from_value(serde_json::json!({
            "cluster": "c0ffee", "node": 1, "data": directory.path(), "peer_address": peer_address,
            "client_address": client_address, "security": {"plaintext": true},
            "ids_unique_per_shard": ids_unique_per_shard,
        }))
        .unwrap();
        let machine = NodeEnvironment::from_host_machine(&config).unwrap();
        let environment = NodeEnvironment {
            disk: Arc::new(MemoryDisk::new()),
            clock,
            secondary_index_dir: None,
            ..machine
        };
        let node = Node::start_in_environment(environment, config).await.unwrap();
        let client = Client::new(std::slice::from_ref(&client_address), CLIENT_OPTIONS).unwrap();
        client.init(vec![wire::Node { id: 1, peer_address, client_address }], shards).await.unwrap();
        Self { client, node, _directory: directory }
    }

    /// Returns the status of each event, or the reason why the request was rejected as a whole.
    pub(super) async fn send(&self, request: &Request) -> Result<Vec<String>, String> {
        self.statuses(request).await.map_err(|error| error.to_string())
    }

    async fn statuses(&self, request: &Request) -> Result<Vec<String>, ClientError> {
        let client = &self.client;
        Ok(match request {
            Request::Accounts(events) => {
                status_names(&client.create_accounts(events).await?, |one| one.status.name())
            }
            Request::Transfers(events) => {
                status_names(&client.submit_transfers(events).await?, |one| one.status.name())
            }
            Request::TransfersWithReceipts(events) => {
                status_names(&client.submit_transfers_with_balances(events).await?, |one| {
                    one.outcome.status.name()
                })
            }
            Request::AccountOpenings(events) => {
                status_names(&client.open_accounts(events).await?, |one| format!("{:?}", one.status))
            }
            Request::LimitChanges(events) => {
                status_names(&client.set_limits(events).await?, |one| one.status.name())
            }
            Request::ChainEnds(events) => {
                status_names(&client.resolve_pending_chains(events).await?, |one| one.outcome.status.name())
            }
            Request::Loans(body) => {
                let command = LoanCommand::decode(body).unwrap();
                let reply = client.submit_loan_command(&command).await?;
                let mut step = reply.day_end.clone();
                while step.is_some_and(|step| !step.is_done) {
                    step = client.submit_loan_command(&command).await?.day_end;
                }
                status_names(&reply.results, |result| result.name.clone())
            }
            Request::Agreements(body) => {
                let command = AgreementCommand::decode(body).unwrap();
                status_names(&client.submit_agreement_command(&command).await?, |one| one.status.name())
            }
            Request::Json(line) => {
                let reply: serde_json::Value = serde_json::from_str(&client.execute(line).await?).unwrap();
                status_names(reply["results"].as_array().unwrap(), |one| {
                    one["status"].as_str().unwrap().to_owned()
                })
            }
        })
    }

    /// Waits until every message about loan security has been acknowledged.
    pub(super) async fn wait_for_empty_security_outboxes(&self) {
        let router = &self.node.context().shard_router;
        let shards = router.directory().shards.clone();
        let (deadline, mut empty_count) = (Instant::now() + Duration::from_mins(1), 0);
        // A delivery can add a message to an outbox that was just read, so each must be empty twice.
        for shard in shards.iter().cycle() {
            let proposer = router.proposer(GroupId(shard.group)).unwrap();
            let read = proposer.group().read_local(|machine| machine.shard().book().security_outbox());
            let outbox = read.await.unwrap();
            empty_count = if outbox.is_empty() { empty_count + 1 } else { 0 };
            if empty_count == 2 * shards.len() {
                return;
            }
            if empty_count == 0 {
                assert!(Instant::now() < deadline, "undelivered: {outbox:?}");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }

    /// Describes the balances, the statements and the trial balance, without timestamps and the order of lines.
    async fn state(&self, accounts: &[AccountId], includes_statements: bool) -> Vec<String> {
        let mut state = Vec::new();
        for account in self.client.lookup_accounts(accounts).await.unwrap().into_iter().flatten() {
            state.push(format!("{:?}", Account { timestamp: Timestamp::ZERO, ..account }));
            if !includes_statements {
                continue;
            }
            let account_id = records::u128_to_wire(account.id.get());
            let request = wire::StatementRequest { account_id, limit: 1_000, ..Default::default() };
            let query = statements::decode_statement_request(&request);
            let (statement, _next) = self.client.statement(&query, "").await.unwrap().unwrap();
            let mut lines = status_names(&statement.lines, |line| {
                let Transfer { debit_account_id, amount, code, .. } = line.transfer;
                let side = if debit_account_id == account.id { "debit" } else { "credit" };
                format!("{}: {side} of {amount}, code {code}, value date {:?}", account.id, line.value_on)
            });
            lines.sort();
            state.extend(lines);
        }
        for line in self.client.general_ledger(None).await.unwrap() {
            let totals =
                [line.debits, line.credits].map(|total| total.to_string().parse::<u128>().unwrap_or(0));
            if totals[0] != totals[1] {
                let net = totals[0].wrapping_sub(totals[1]).cast_signed();
                state.push(format!("trial balance: ledger {}, code {}: {net}", line.ledger, line.code));
            }
        }
        state
    }
}

/// See the module documentation.
pub(super) struct SingleAndShardedClusters {
    pub(super) single_shard_cluster: SingleNodeCluster,
    pub(super) sharded_cluster: SingleNodeCluster,
    pub(super) clock: Arc<ManualClock>,
    accounts: BTreeSet<AccountId>,
}

fn difference(single: &impl Debug, sharded: &impl Debug) -> String {
    format!("one shard: {single:?}, several: {sharded:?}")
}

impl SingleAndShardedClusters {
    pub(super) async fn start(shards: u32, now: u64) -> Self {
        Self::start_with(shards, now, false).await
    }

    async fn start_with(shards: u32, now: u64, ids_unique_per_shard: bool) -> Self {
        let clock = Arc::new(ManualClock(AtomicU64::new(now)));
        let (single_shard_cluster, sharded_cluster) = tokio::join!(
            SingleNodeCluster::start(1, clock.clone(), false),
            SingleNodeCluster::start(shards, clock.clone(), ids_unique_per_shard)
        );
        Self { single_shard_cluster, sharded_cluster, clock, accounts: BTreeSet::new() }
    }

    /// Starts clusters with a bank account and customers who have `balance` each and cannot overdraw.
    pub(super) async fn with_customers(shards: u32, customers: &[AccountId], balance: u128) -> Self {
        Self::start(shards, START_TIME_NS).await.open_customers(customers, balance).await
    }

    /// Like [`Self::with_customers`], with shards that accept the same id, as all did before ids were registered.
    pub(super) async fn with_ids_unique_per_shard(
        shards: u32,
        customers: &[AccountId],
        balance: u128,
    ) -> Self {
        Self::start_with(shards, START_TIME_NS, true).await.open_customers(customers, balance).await
    }

    async fn open_customers(mut self, customers: &[AccountId], balance: u128) -> Self {
        let account =
            |id, flags| Account { id, ledger: CNY, code: Code::new(2), flags, ..Account::default() };
        let accounts = customers.iter().map(|id| account(*id, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS));
        let bank = Account { code: Code::new(3), ..account(BANK, AccountFlags::NONE) };
        self.send(Request::Accounts(accounts.chain([bank]).collect())).await.unwrap();
        let funds = (1_000_000..).zip(customers).map(|(id, customer)| pay(id, BANK, *customer, balance));
        self.send(Request::Transfers(funds.collect())).await.unwrap();
        self
    }

    /// Sends a request to both clusters. Returns the statuses, or their difference.
    pub(super) async fn send(&mut self, request: Request) -> Result<Vec<String>, String> {
        let sharded = self.sharded_cluster.send(&request).await;
        self.send_to_single_and_compare(&request, sharded).await
    }

    /// Sends a request to the single shard, and compares the result with that of the sharded cluster.
    pub(super) async fn send_to_single_and_compare(
        &mut self,
        request: &Request,
        sharded: Result<Vec<String>, String>,
    ) -> Result<Vec<String>, String> {
        if let Request::Accounts(accounts) = request {
            self.accounts.extend(accounts.iter().map(|account| account.id));
        } else if let Request::AccountOpenings(openings) = request {
            self.accounts.extend(openings.iter().map(|opening| opening.account.id));
        }
        let single = self.single_shard_cluster.send(request).await;
        if single == sharded {
            return Ok(single.unwrap_or_else(|reason| vec![reason]));
        }
        Err(format!("{}, for {request:?}", difference(&single, &sharded)))
    }

    /// Sends a request and asserts that both clusters return these statuses.
    pub(super) async fn expect(&mut self, request: Request, statuses: &[&str]) {
        assert_eq!(self.send(request.clone()).await.unwrap(), statuses, "{request:?}");
    }

    /// Compares the state of the clusters. The payee's shard learns of an expiry later, so this waits for it.
    pub(super) async fn compare(&self, timeout: Duration) -> Result<(), String> {
        self.compare_state(timeout, true).await
    }

    /// Compares the balances and the trial balance.
    pub(super) async fn compare_balances(&self, timeout: Duration) -> Result<(), String> {
        self.compare_state(timeout, false).await
    }

    async fn compare_state(&self, timeout: Duration, includes_statements: bool) -> Result<(), String> {
        let accounts: Vec<AccountId> = self.accounts.iter().copied().collect();
        let deadline = Instant::now() + timeout;
        loop {
            let (single, sharded) = (
                self.single_shard_cluster.state(&accounts, includes_statements).await,
                self.sharded_cluster.state(&accounts, includes_statements).await,
            );
            let lines = 0..single.len().max(sharded.len());
            let mut pairs = lines.map(|line| (single.get(line), sharded.get(line)));
            let Some((single, sharded)) = pairs.find(|(single, sharded)| single != sharded) else {
                return Ok(());
            };
            if Instant::now() >= deadline {
                return Err(difference(&single, &sharded));
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    /// Adds a shard to the sharded cluster by splitting one, and waits until the split is complete. It bypasses the
    /// gateway's check of the bank's accounts, which can also be funded after that check.
    pub(super) async fn add_shard(&self, number: u32) {
        let client = &self.sharded_cluster.client;
        let change = DirectoryChange::AddShard { group: number, nodes: vec![1], from: 0 };
        let deadline = Instant::now() + Duration::from_mins(1);
        self.sharded_cluster.node.context().commit_directory_change(&change, deadline).await.unwrap();
        let split = async {
            while !client.pending_cluster_changes().await.is_ok_and(|steps| steps.is_empty()) {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(Duration::from_mins(3), split).await.expect("the shard split completes");
    }

    /// Asserts that the sharded cluster passes verification, and stops the clusters.
    pub(super) async fn stop(self) {
        let (_, _, findings) = self.sharded_cluster.client.verify_with_findings(&|_loans| ()).await.unwrap();
        assert_eq!(findings, []);
        tokio::join!(self.single_shard_cluster.node.stop(), self.sharded_cluster.node.stop());
    }

    /// Asserts that the clusters have the same state, and stops them.
    pub(super) async fn finish(self) {
        self.compare(Duration::from_mins(1)).await.unwrap();
        self.stop().await;
    }
}
