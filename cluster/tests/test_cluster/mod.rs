//! A test cluster of three full nodes in this process, called through the gRPC client.

#![allow(dead_code, unreachable_pub, reason = "each test binary uses only a subset")]
#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_api::{Client, ClientOptions, wire};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Code, CreateAccountStatus, CreateTransferStatus, LedgerCode,
    TimestampedStatus, Transfer, TransferId,
};
use fen_cluster::config::{AdvertiseConfig, AuditConfig, BalancerConfig, ClientLimits};
use fen_cluster::{
    Config, Node, NodeEnvironment, NodeError, NodeResourceLimits, PemCredentials, SecurityConfig,
    TimingConfig,
};
use fen_net::{CertificateAuthority, NetError, NodeId, ReleaseVersions, SHARED_NODE_DNS_NAME, node_name};
use fen_store::disk::{MemoryDisk, RealDisk};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::runtime::Runtime;

pub const CNY: LedgerCode = LedgerCode::new(156);
pub const BANK: AccountId = AccountId::new((u64::MAX as u128) << 64 | 1);

/// With the default timing, a stall of 200 ms causes an election, and a busy machine stalls that long all the time.
const TIMING: TimingConfig =
    TimingConfig { heartbeat_ms: 100, election_ms_min: 1_000, election_ms_max: 1_500 };

/// A client that gave up on a slow attempt would report the status of its retry, such as `exists`.
pub const CLIENT_OPTIONS: ClientOptions =
    ClientOptions::new(Duration::from_mins(3), Duration::from_secs(65), None);

/// Returns two addresses per node, on a loopback host unique to this cluster. No outgoing connection or other
/// listener uses that host, so a restarted node always finds its ports free.
pub fn addresses() -> Vec<SocketAddr> {
    static TEST_CLUSTERS: AtomicU32 = AtomicU32::new(2);
    let test_cluster = TEST_CLUSTERS.fetch_add(1, Ordering::Relaxed) & 0x3ff;
    let host = Ipv4Addr::from(0x7f00_0000 | (std::process::id() & 0x3fff) << 10 | test_cluster);
    (7_001..7_007).map(|port| SocketAddr::from((host, port))).collect()
}

/// Polls a condition until it holds. Panics with the description if it does not hold within three minutes.
pub async fn wait_until(description: &str, mut condition: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(3), waiting).await.expect(description);
}

pub struct TestCluster {
    pub configs: Vec<Config>,
    pub nodes: Vec<Option<Node>>,
    /// Each node has its own runtime, so that it can be killed in the middle of a step.
    runtimes: Vec<Option<Runtime>>,
    pub disks: Vec<Arc<MemoryDisk>>,
    /// The release that each node runs from its next start.
    pub versions_by_node: Vec<ReleaseVersions>,
    pub client: Client,
    _directory: tempfile::TempDir,
}

impl TestCluster {
    pub async fn bootstrap(shards: u32, ca: Option<&CertificateAuthority>) -> Self {
        Self::bootstrap_with(shards, ca, &NodeResourceLimits::default()).await
    }

    pub async fn bootstrap_with(
        shards: u32,
        ca: Option<&CertificateAuthority>,
        limits: &NodeResourceLimits,
    ) -> Self {
        Self::bootstrap_on(Vec::new(), shards, ca, limits).await
    }

    /// Bootstraps a cluster whose nodes store their data on the given in-memory disks, if any.
    pub async fn bootstrap_on(
        disks: Vec<Arc<MemoryDisk>>,
        shards: u32,
        ca: Option<&CertificateAuthority>,
        limits: &NodeResourceLimits,
    ) -> Self {
        let mut test_cluster = Self::start_uninitialised(disks, ca, limits, |_configs| {}).await;
        test_cluster.initialise(shards, ca).await;
        test_cluster
    }

    /// Initialises the cluster. With certificates, `client` is the administrator's from then on.
    pub async fn initialise(&mut self, shards: u32, ca: Option<&CertificateAuthority>) {
        let entries = self.configs.iter().map(|config| wire::Node {
            id: config.node_id,
            peer_address: config.peer_address.to_string(),
            client_address: config.client_address.to_string(),
        });
        self.client.init(entries.collect(), shards).await.unwrap();
        if let Some(ca) = ca {
            let addresses: Vec<String> =
                self.configs.iter().map(|config| config.client_address.to_string()).collect();
            let options = ClientOptions { security: Some(administrator_security(ca)), ..CLIENT_OPTIONS };
            self.client = Client::new(&addresses, options).unwrap();
        }
    }

    /// Starts the nodes without bootstrapping the cluster. `prepare` can write data for them first.
    pub async fn start_uninitialised(
        disks: Vec<Arc<MemoryDisk>>,
        ca: Option<&CertificateAuthority>,
        limits: &NodeResourceLimits,
        prepare: impl FnOnce(&mut [Config]),
    ) -> Self {
        fen_api::allow_future_days();
        let directory = tempfile::tempdir().unwrap();
        let addresses = addresses();
        let mut configs = Vec::new();
        for (node_id, pair) in (1_u64..).zip(addresses.as_chunks::<2>().0) {
            let security = match ca {
                None => SecurityConfig { plaintext: true, ..SecurityConfig::default() },
                Some(ca) => certificates(directory.path(), node_id, ca),
            };
            configs.push(Config {
                cluster_id: "c0ffee".to_owned(),
                node_id,
                data_dir: directory.path().join(format!("node-{node_id}")),
                peer_address: pair[0],
                client_address: pair[1],
                monitoring_address: None,
                security,
                limits: limits.clone(),
                raft_timing: TIMING,
                advertise: AdvertiseConfig::default(),
                client_limits: ClientLimits::default(),
                archive: None,
                audit: AuditConfig::default(),
                ids_unique_per_shard: false,
                zone: None,
                backup: None,
                balancer: BalancerConfig::default(),
            });
        }
        prepare(&mut configs);
        let (mut nodes, mut runtimes) = (Vec::new(), Vec::new());
        for (index, config) in configs.iter().enumerate() {
            let runtime = runtime();
            nodes.push(Some(
                start_node_on_disk(&runtime, config, disks.get(index), ReleaseVersions::CURRENT)
                    .await
                    .unwrap(),
            ));
            runtimes.push(Some(runtime));
        }
        let clients: Vec<String> = configs.iter().map(|config| config.client_address.to_string()).collect();
        let mut options = CLIENT_OPTIONS;
        if let Some(pem) = configs[0].read_pem_credentials().unwrap() {
            let pem: PemCredentials = pem;
            options.security = Some(pem.client_security());
        }
        let client = Client::new(&clients, options).unwrap();
        let versions_by_node = vec![ReleaseVersions::CURRENT; configs.len()];
        Self { configs, nodes, runtimes, disks, versions_by_node, client, _directory: directory }
    }

    /// Stops a node and waits until none of its threads is writing, so that its data directory can be
    /// inspected or modified.
    pub async fn stop(&mut self, index: usize) {
        self.nodes[index].take().unwrap().stop().await;
        self.runtimes[index].take().unwrap().shutdown_background();
        let is_free = async {
            while self.disks.is_empty() && RealDisk::open(&self.configs[index].data_dir).is_err() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(Duration::from_mins(1), is_free)
            .await
            .expect("the node releases its data directory");
    }

    /// Kills a node without finishing any in-flight work.
    pub fn kill(&mut self, index: usize) {
        self.runtimes[index].take().unwrap().shutdown_background();
        drop(self.nodes[index].take());
    }

    pub async fn start(&mut self, index: usize) {
        // The previous instance releases its listening sockets and its lock only when its last task ends.
        let deadline = tokio::time::Instant::now() + Duration::from_mins(1);
        let (node, runtime) = loop {
            let runtime = runtime();
            match start_node_on_disk(
                &runtime,
                &self.configs[index],
                self.disks.get(index),
                self.versions_by_node[index],
            )
            .await
            {
                Ok(node) => break (node, runtime),
                Err(error) => {
                    runtime.shutdown_background();
                    assert!(tokio::time::Instant::now() < deadline, "{error}");
                }
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        };
        (self.nodes[index], self.runtimes[index]) = (Some(node), Some(runtime));
    }

    /// Returns the error with which a node fails to start, or stops once its peers have checked it. On a busy
    /// machine that check can outlast the startup wait.
    pub async fn startup_error(&self, index: usize) -> String {
        loop {
            let runtime = runtime();
            let started = start_node_on_disk(
                &runtime,
                &self.configs[index],
                self.disks.get(index),
                self.versions_by_node[index],
            )
            .await;
            let fault = match started {
                Ok(node) => {
                    let failed = tokio::time::timeout(Duration::from_mins(1), node.wait_until_failed()).await;
                    node.stop().await;
                    runtime.shutdown_background();
                    return failed.expect("the node stops with an error").to_string();
                }
                Err(fault) => fault,
            };
            runtime.shutdown_background();
            // The previous instance releases its listening sockets only when its last task ends.
            let NodeError::Net(NetError::Io(error)) = &fault else { return fault.to_string() };
            if error.kind() != ErrorKind::AddrInUse {
                return fault.to_string();
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Returns the status of the first shard on a node.
    pub fn shard_status(&self, index: usize) -> wire::RaftGroupStatus {
        let groups = self.nodes[index].as_ref().unwrap().context().status().groups;
        groups.into_iter().find(|status| status.group == 1).unwrap()
    }

    /// Returns the latest leader that a running node knows. During an election, waits up to a minute for one.
    pub fn leader_of(&self, group: u32) -> Option<usize> {
        let deadline = Instant::now() + Duration::from_mins(1);
        while Instant::now() < deadline {
            let groups = self.nodes.iter().flatten().flat_map(|node| node.context().status().groups);
            let led = groups.filter(|status| status.group == group && status.leader != 0);
            if let Some(latest) = led.max_by_key(|status| status.term) {
                return self.configs.iter().position(|config| config.node_id == latest.leader);
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        None
    }

    pub async fn open_accounts(&self, ids: &[AccountId]) {
        let account = |id: &AccountId| Account {
            id: *id,
            ledger: CNY,
            // Where roles apply, tellers can use the bank's account only if it is cash.
            code: Code::new(if *id == BANK && !self.configs[0].security.plaintext { 1001 } else { 1 }),
            flags: if *id == BANK {
                AccountFlags::NONE
            } else {
                AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS
            },
            ..Account::default()
        };
        let accounts: Vec<Account> = ids.iter().map(account).collect();
        for outcome in self.client.create_accounts(&accounts).await.unwrap() {
            assert!(matches!(outcome.status, CreateAccountStatus::Created | CreateAccountStatus::Exists));
        }
    }

    /// Given starting balances of 1,000, checks that each successful transfer was posted exactly once and
    /// that no other was posted.
    pub async fn check_payments(&self, customers: u64, acknowledged: &[(Transfer, CreateTransferStatus)]) {
        let mut expected: BTreeMap<_, i128> =
            (1..=customers).map(|number| (customer(number), 1_000)).collect();
        for (transfer, status) in acknowledged {
            if matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists) {
                let amount = i128::try_from(transfer.amount.get()).unwrap();
                *expected.get_mut(&transfer.debit_account_id).unwrap() -= amount;
                *expected.get_mut(&transfer.credit_account_id).unwrap() += amount;
            } else {
                let is_insufficient_funds = matches!(
                    status,
                    CreateTransferStatus::ExceedsCredits | CreateTransferStatus::IdAlreadyFailed
                );
                assert!(is_insufficient_funds, "unexpected status {status} for {transfer:?}");
            }
        }
        for (account, balance) in expected {
            assert_eq!(i128::try_from(self.balance(account).await).unwrap(), balance, "{account:?}");
        }
        for chunk in acknowledged.chunks(500) {
            let ids: Vec<TransferId> = chunk.iter().map(|(transfer, _)| transfer.id).collect();
            for (stored, (request, status)) in
                self.client.lookup_transfers(&ids).await.unwrap().into_iter().zip(chunk)
            {
                assert_eq!(
                    stored.is_some(),
                    matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists),
                    "{request:?}"
                );
            }
        }
    }

    pub async fn balance(&self, id: AccountId) -> u128 {
        let account = self.client.lookup_accounts(&[id]).await.unwrap()[0].unwrap();
        account.credits_posted.get().wrapping_sub(account.debits_posted.get())
    }
}

impl Drop for TestCluster {
    /// A runtime must not block on its shutdown from inside another runtime.
    fn drop(&mut self) {
        self.runtimes.iter_mut().filter_map(Option::take).for_each(Runtime::shutdown_background);
    }
}

fn runtime() -> Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

async fn start_node_on_disk(
    runtime: &Runtime,
    config: &Config,
    disk: Option<&Arc<MemoryDisk>>,
    supported_versions: ReleaseVersions,
) -> Result<Node, NodeError> {
    let environment = NodeEnvironment { supported_versions, ..NodeEnvironment::from_host_machine(config)? };
    let environment = match disk {
        Some(disk) => NodeEnvironment { disk: disk.clone(), ..environment },
        None => environment,
    };
    runtime.spawn(Node::start_in_environment(environment, config.clone())).await.unwrap()
}

/// Returns the credentials of a new cluster's administrator.
pub fn administrator_security(ca: &CertificateAuthority) -> fen_api::ClientSecurity {
    let (certificate, key) = ca.issue(&["operator.client.fen".to_owned()]).unwrap();
    let (authority, server_name) = (ca.certificate().to_owned(), SHARED_NODE_DNS_NAME.to_owned());
    fen_api::ClientSecurity { authority, certificate, key, server_name }
}

fn certificates(directory: &Path, node: u64, ca: &CertificateAuthority) -> SecurityConfig {
    let (certificate, key) = ca.issue(&[node_name(NodeId(node)), SHARED_NODE_DNS_NAME.to_owned()]).unwrap();
    let write = |name: String, text: &str| {
        let path = directory.join(name);
        std::fs::write(&path, text).unwrap();
        Some(path)
    };
    SecurityConfig {
        plaintext: false,
        ca_certificate_path: write("authority.pem".to_owned(), ca.certificate()),
        certificate: write(format!("{node}.pem"), &certificate),
        private_key_path: write(format!("{node}.key"), &key),
        revocation_list_path: None,
        backup_key: None,
        tokens: None,
    }
}

pub fn customer(number: u64) -> AccountId {
    AccountId::new(u128::from(number) << 64 | 1)
}

pub fn pay(id: u128, debit: AccountId, credit: AccountId, amount: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: debit,
        credit_account_id: credit,
        amount: Amount::new(amount),
        ledger: CNY,
        code: Code::new(1),
        ..Transfer::default()
    }
}

/// A loan product.
pub const PRODUCT: &str = r#"{"op":"put_product","id":"7","ledger":156,"daily_rate":"0.05","periods":5,
    "period":{"unit":"month","every":1},"amortisation":"equal_principal","day_count":"act/365",
    "rounding":{"mode":"half_even","to":"1"}}"#;

/// Returns whether `exists` is the response to a call's own retry: the call lasted long enough for an election,
/// and the record was written after the call began.
fn is_own_retry(started: SystemTime, timestamp: u64) -> bool {
    let is_slow =
        started.elapsed().is_ok_and(|elapsed| elapsed.as_millis() >= u128::from(TIMING.election_ms_min));
    is_slow && UNIX_EPOCH + Duration::from_nanos(timestamp) >= started
}

/// Executes a command and returns its status name, which is `created` if any attempt of this call succeeded.
pub async fn execute_status(client: &Client, json: &str) -> String {
    let started = SystemTime::now();
    let reply = client.execute(json).await.unwrap();
    let reply: serde_json::Value = serde_json::from_str(&reply).unwrap();
    let result = &reply["results"][0];
    let status = result["status"].as_str().unwrap_or_else(|| panic!("{json}: {reply}"));
    let is_retry = status == "exists" && is_own_retry(started, result["timestamp"].as_u64().unwrap_or(0));
    (if is_retry { "created" } else { status }).to_owned()
}

/// Posts transfers. An outcome is `Created` if any attempt of this call created the transfer.
pub async fn post_all(
    client: &Client,
    transfers: &[Transfer],
) -> Vec<TimestampedStatus<CreateTransferStatus>> {
    let started = SystemTime::now();
    let mut outcomes = client.create_transfers(transfers).await.unwrap();
    for outcome in &mut outcomes {
        if outcome.status == CreateTransferStatus::Exists && is_own_retry(started, outcome.timestamp.get()) {
            outcome.status = CreateTransferStatus::Created;
        }
    }
    outcomes
}

pub async fn post(client: &Client, transfer: Transfer) -> CreateTransferStatus {
    post_all(client, &[transfer]).await[0].status
}

/// Sends random payments between customers until stopped. Returns the acknowledged transfers with their
/// statuses.
pub async fn pay_until_stopped(
    client: Client,
    (number, customers): (u64, u64),
    stop: tokio::sync::watch::Receiver<bool>,
) -> Vec<(Transfer, CreateTransferStatus)> {
    let mut acknowledged = Vec::new();
    let mut random = number;
    while !*stop.borrow() {
        let batch: Vec<Transfer> = (0..8)
            .map(|_| {
                random =
                    random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                let debit = (random >> 33) % customers;
                let credit = (debit + 1 + (random >> 45) % (customers - 1)) % customers;
                let id = u128::from(number) << 64 | u128::from(random);
                pay(id, customer(debit + 1), customer(credit + 1), u128::from((random >> 20) % 300))
            })
            .collect();
        let outcomes = client.create_transfers(&batch).await.unwrap();
        acknowledged.extend(batch.into_iter().zip(outcomes.into_iter().map(|outcome| outcome.status)));
    }
    acknowledged
}
