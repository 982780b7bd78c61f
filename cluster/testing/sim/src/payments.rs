//! A fault-free cluster under a steady load of payments, for the scenarios that measure rather than check.

use crate::oracle::shard_of_account;
use crate::rng::Rng;
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use bytes::Bytes;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{records, wire};
use fen_book::home::id_at_home;
use fen_book::{Account, AccountId, Amount, Code, CreateTransferStatus, LedgerCode, Transfer, TransferId};
use fen_cluster::NodeResourceLimits;
use fen_cluster::config::BalancerConfig;
use fen_cluster::gateway::Gateway;
use fen_raft::GroupId;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::Instant;
use tonic::Request;

const CNY_LEDGER: LedgerCode = LedgerCode::new(156);
/// A request fails the scenario if it takes longer than this, including retries.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(5);

/// A running cluster with two accounts on each shard.
pub(crate) struct PaymentCluster {
    pub(crate) sim_cluster: SimCluster,
    /// The accounts of each shard, starting with shard 1.
    pub(crate) accounts_by_shard: Vec<Vec<AccountId>>,
}

impl PaymentCluster {
    pub(crate) async fn start(
        seed: u64,
        (nodes, shards): (u64, u32),
        balancer: BalancerConfig,
    ) -> Result<Self, String> {
        let limits = NodeResourceLimits {
            log_cache_mb: 1,
            checkpoint_after_log_mb: 1,
            log_segment_mb: 4,
            retained_log_entries: 100,
        };
        let mut sim_cluster = SimCluster::build(seed, nodes, shards, limits, RunTrace::start(false));
        sim_cluster.balancer_config = balancer;
        sim_cluster.bootstrap().await;
        let (node, _) = sim_cluster.hosts[0].running_node.as_ref().ok_or("the first node is not running")?;
        let directory = node.context().shard_router.directory();
        let accounts_of = |shard| {
            let ids = (1..1_000_000_u128).map(|customer| AccountId::new(customer << 64 | 1));
            ids.filter(|id| shard_of_account(&directory, *id) == Some(shard)).take(2).collect()
        };
        let accounts_by_shard: Vec<Vec<AccountId>> = (1..=shards).map(accounts_of).collect();
        let account = |id: &AccountId| Account {
            id: *id,
            ledger: CNY_LEDGER,
            code: Code::new(2),
            ..Account::default()
        };
        let opened: Vec<Account> = accounts_by_shard.iter().flatten().map(account).collect();
        submit(node.gateway(), wire::PackedRecordKind::Accounts, records::pack_accounts(&opened)).await?;
        Ok(Self { sim_cluster, accounts_by_shard })
    }

    /// Returns the gateway of a shard's leader, to which a client would send the shard's payments.
    pub(crate) fn leader_gateway(&self, shard: u32) -> Result<Gateway, String> {
        let mut nodes = self.sim_cluster.hosts.iter().filter_map(|host| host.running_node.as_ref());
        let leader = nodes.find(|(node, _)| {
            node.context()
                .shard_router
                .proposer(GroupId(shard))
                .is_some_and(|proposer| proposer.group().status().is_leader)
        });
        leader.map(|(node, _)| node.gateway().clone()).ok_or_else(|| format!("shard {shard} has no leader"))
    }
}

/// Posts one payment with this id.
pub(crate) async fn pay(gateway: &Gateway, id: u128, accounts: &[AccountId]) -> Result<(), String> {
    submit_payments(gateway, &[payment(id, accounts[0], accounts[1])]).await
}

fn payment(id: u128, payer: AccountId, payee: AccountId) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: payer,
        credit_account_id: payee,
        amount: Amount::new(1),
        ledger: CNY_LEDGER,
        code: Code::new(1),
        ..Transfer::default()
    }
}

async fn submit_payments(gateway: &Gateway, transfers: &[Transfer]) -> Result<(), String> {
    let statuses =
        submit(gateway, wire::PackedRecordKind::Transfers, records::pack_transfers(transfers)).await?;
    let paid =
        [CreateTransferStatus::Created, CreateTransferStatus::Exists].map(CreateTransferStatus::number);
    let rejected = statuses.iter().find(|status| !paid.contains(status));
    rejected.map_or(Ok(()), |status| Err(format!("a payment has status {status}")))
}

/// Submits records until the cluster responds, and returns their statuses.
async fn submit(gateway: &Gateway, kind: wire::PackedRecordKind, records: Bytes) -> Result<Vec<u16>, String> {
    let (message, started) = (wire::PackedBatch { kind: kind.into(), records }, Instant::now());
    loop {
        match Ledger::submit(gateway, Request::new(message.clone())).await {
            Ok(reply) => {
                let results = records::unpack_results(&reply.get_ref().results).ok_or("malformed results")?;
                return Ok(results.iter().map(|result| result.status).collect());
            }
            Err(status) if started.elapsed() > REQUEST_TIMEOUT => {
                return Err(format!("no response: {status}"));
            }
            Err(_retryable) => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}

/// A client that pays from one shard.
pub(crate) struct SingleShardPaymentClient {
    pub(crate) gateway: Gateway,
    /// The accounts of all shards, and the index of the payer's shard.
    pub(crate) accounts_by_shard: Vec<Vec<AccountId>>,
    pub(crate) payer_shard_index: usize,
    pub(crate) rng: Rng,
}

impl SingleShardPaymentClient {
    /// Posts a batch in which the given share of payments, in parts per million, goes to random other shards.
    pub(crate) async fn submit_payment_batch(
        &mut self,
        count: u64,
        cross_shard_ppm: u64,
    ) -> Result<(), String> {
        let (own, shards) = (self.payer_shard_index, self.accounts_by_shard.len());
        let mut transfers = Vec::new();
        for _payment in 0..count {
            let offset =
                if self.rng.chance(cross_shard_ppm) { 1 + self.rng.random_index(shards - 1) } else { 0 };
            let payer = self.accounts_by_shard[own][0];
            let id = id_at_home((1 + own as u128) << 64 | u128::from(self.rng.next_u64()), payer);
            let payee = self.accounts_by_shard[(own + offset) % shards][1];
            transfers.push(payment(id, payer, payee));
        }
        submit_payments(&self.gateway, &transfers).await
    }
}

/// Runs a scenario on virtual time, and reports its failure.
pub(crate) fn run_scenario(scenario: impl Future<Output = Result<(), String>>) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let result = runtime.map_err(|error| error.to_string()).and_then(|runtime| runtime.block_on(scenario));
    result.map_or_else(
        |reason| {
            println!("FAILED: {reason}");
            ExitCode::from(1)
        },
        |()| ExitCode::SUCCESS,
    )
}
