//! The balancer, and cancelled and restarted splits, on node processes and through the `fen` program.

use crate::nodes::{Nodes, wait_until};
use fen_api::{Client, ClientOptions, ClusterConnection};
use fen_book::{Account, AccountId, Amount, Code, CreateTransferStatus, LedgerCode, Transfer, TransferId};
use fen_connection::Connection as _;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

const CUSTOMERS: u128 = 8;
const CNY: LedgerCode = LedgerCode::new(156);

/// Nodes 1 to 3 in zones a, b and c, and node 4 in zone a, which runs but has not joined.
struct ZonedCluster {
    nodes: Nodes,
    client: Client,
    endpoints: String,
    /// The number of completed calls of [`Self::pay`].
    payment_round_count: u128,
}

fn customer(number: u128) -> AccountId {
    AccountId::new((number % CUSTOMERS + 1) << 64 | 1)
}

impl ZonedCluster {
    async fn start(shards: &str, balancer: &str) -> Self {
        let mut nodes = Nodes::new();
        for (node, zone) in (1..).zip(["a", "b", "c", "a"]) {
            nodes.write_config(node, "c0ffee");
            let config = std::fs::read_to_string(nodes.config(node)).unwrap();
            let config = format!("zone = \"{zone}\"\n{config}[balancer]\n{balancer}\n");
            std::fs::write(nodes.config(node), config).unwrap();
            nodes.start(node);
        }
        nodes.run_ok(&["cluster", "init", "--shards", shards, "node-1.toml", "node-2.toml", "node-3.toml"]);
        let endpoints = nodes.endpoints(&[2, 3]);
        let options = ClientOptions::default().with_timeout(Duration::from_mins(1));
        let client = Client::new(&endpoints, options).unwrap();
        let account =
            |number| Account { id: customer(number), ledger: CNY, code: Code::new(1), ..Account::default() };
        client.create_accounts(&(0..CUSTOMERS).map(account).collect::<Vec<_>>()).await.unwrap();
        Self { nodes, client, endpoints: endpoints.join(","), payment_round_count: 0 }
    }

    /// Runs `fen cluster`, and returns its exit code and all its output.
    fn try_run(&self, command: &str) -> (Option<i32>, String) {
        let command = format!("cluster {command} --endpoint {}", self.endpoints);
        let output = self.nodes.run(&command.split(' ').collect::<Vec<_>>());
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn run(&self, command: &str) -> String {
        let (code, output) = self.try_run(command);
        assert_eq!(code, Some(0), "{command}: {output}");
        output
    }

    fn plan(&self) -> Value {
        serde_json::from_str(&self.run("rebalance --dry-run --json")).unwrap()
    }

    /// Returns the shards on node 4.
    async fn shards_on_new_node(&self) -> Vec<u32> {
        let shards = self.client.rebalance_plan().await.unwrap().shards;
        shards.iter().filter(|shard| shard.replicas.contains(&4)).map(|shard| shard.shard).collect()
    }

    async fn wait_for_shards_on_new_node(&self, count: usize) {
        wait_until("the balancer moves a replica", async || {
            self.shards_on_new_node().await.len() == count
                && self.client.pending_cluster_changes().await.unwrap().is_empty()
        })
        .await;
    }

    /// Has every customer pay 1 to the next, and checks all balances.
    async fn pay(&mut self) {
        self.payment_round_count += 1;
        let transfer = |number| Transfer {
            id: TransferId::new(self.payment_round_count * 100 + number),
            debit_account_id: customer(number),
            credit_account_id: customer(number + 1),
            amount: Amount::new(1),
            ledger: CNY,
            code: Code::new(1),
            ..Transfer::default()
        };
        let transfers: Vec<Transfer> = (0..CUSTOMERS).map(transfer).collect();
        for outcome in self.client.create_transfers(&transfers).await.unwrap() {
            assert!(matches!(outcome.status, CreateTransferStatus::Created | CreateTransferStatus::Exists));
        }
        let ids: Vec<AccountId> = (0..CUSTOMERS).map(customer).collect();
        for account in self.client.lookup_accounts(&ids).await.unwrap() {
            let account = account.unwrap();
            assert_eq!(
                [account.debits_posted.get(), account.credits_posted.get()],
                [self.payment_round_count; 2]
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn balancer_fills_a_new_node_respects_the_operator_and_replaces_a_lost_node() {
    let mut cluster = ZonedCluster::start("2", "settle_seconds = 0\nlost_seconds = 1").await;
    assert_eq!(cluster.plan()["automatic"], true, "a new cluster balances itself");
    cluster.run("rebalance --pause");
    cluster.run("add-node node-4.toml");
    wait_until("all nodes report their zones", async || {
        cluster.client.rebalance_plan().await.unwrap().nodes.iter().all(|node| !node.zone.is_empty())
    })
    .await;
    let plan = cluster.plan();
    let first = &plan["moves"][0];
    assert_eq!(
        [&first["kind"], &first["from"], &first["to"]],
        [&json!("replica"), &json!(1), &json!(4)],
        "{plan}"
    );
    assert_eq!(
        (&plan["notes"], &plan["nodes"][3]["replicas"]),
        (&json!(["the balancer is paused"]), &json!(0))
    );

    cluster.run("rebalance --resume");
    cluster.pay().await;
    cluster.wait_for_shards_on_new_node(1).await;

    // The operator empties node 4 again. That lasts until they request a run.
    let moved = cluster.shards_on_new_node().await[0];
    cluster.run(&format!("move-replica --group {moved} --from 4 --to 1"));
    let held = cluster.run("rebalance --dry-run");
    assert!(held.contains("node 4: up, zone a, replicas 0") && held.contains("placement is kept"), "{held}");
    cluster.run("rebalance");
    assert_eq!(cluster.shards_on_new_node().await.len(), 1);

    cluster.nodes.kill(4);
    cluster.wait_for_shards_on_new_node(0).await;
    assert_eq!(cluster.plan()["nodes"][0]["replicas"], 2, "node 1 is the only other node in zone a");
    cluster.pay().await;
}

/// Returns the numbers of the segments in a node's write-ahead log.
fn log_segments(cluster: &ZonedCluster, node: u64) -> BTreeSet<u64> {
    let files = std::fs::read_dir(cluster.nodes.directory().join(format!("node-{node}/log"))).unwrap();
    let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    names.filter_map(|name| name.strip_suffix(".wal")?.parse().ok()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn quiet_and_moved_replicas_do_not_pin_the_log_and_can_return() {
    let settings = "settle_seconds = 3600\n[limits]\nsegment_mb = 4\nreplay_mb = 1\nkept_entries = 1";
    let mut cluster = ZonedCluster::start("2", settings).await;
    cluster.run("add-node node-4.toml");
    cluster.pay().await;
    cluster.run("move-replica --group 1 --from 1 --to 4");
    // Transfers without an id are rejected, so they grow only the logs.
    let noise = |number: u128| number.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
    let transfer = |number| Transfer {
        debit_account_id: customer(number),
        credit_account_id: customer(number),
        amount: Amount::new(noise(number)),
        pending_id: TransferId::new(noise(noise(number))),
        user_data_128: noise(!number),
        ..Transfer::default()
    };
    let rejected: Vec<Transfer> = (0..8_000).map(transfer).collect();
    for node in [1, 2] {
        let last_at_move = log_segments(&cluster, node).pop_last();
        wait_until("the node reuses the segments from before the move", async || {
            cluster.client.create_transfers(&rejected).await.unwrap();
            log_segments(&cluster, node).pop_first() > last_at_move
        })
        .await;
    }
    cluster.pay().await;

    // Its peers do not take the node for a stale copy, and the replica catches up from the files that it left.
    cluster.nodes.kill(1);
    cluster.nodes.start(1);
    cluster.run("move-replica --group 1 --from 4 --to 1");
    std::fs::remove_dir_all(cluster.nodes.directory().join("node-4/shards/1")).unwrap();
    cluster.run("move-replica --group 1 --from 2 --to 4");
    cluster.nodes.kill(3);
    cluster.pay().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_move_does_not_block_the_repair_of_another_shard() {
    let mut cluster = ZonedCluster::start("2", "settle_seconds = 3600\nlost_seconds = 1").await;
    cluster.run("add-node node-4.toml");
    // A file in place of the shard's directory keeps node 4 from starting its replica of shard 1.
    let shards = cluster.nodes.directory().join("node-4/shards");
    std::fs::create_dir_all(&shards).unwrap();
    std::fs::write(shards.join("1"), "").unwrap();
    cluster.run("move-replica --group 1 --from 1 --to 4 --detach");
    cluster.nodes.kill(1);
    wait_until("the lost replica of shard 2 is replaced", async || {
        let groups = cluster.client.status().await.unwrap().groups;
        groups.iter().any(|group| group.group == 2 && group.voters == [2, 3, 4])
    })
    .await;
    assert_eq!(cluster.shards_on_new_node().await, [1, 2], "an operator's move is not reverted");
    cluster.pay().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn balancer_reverts_its_move_to_a_node_that_cannot_start_the_replica() {
    let mut cluster = ZonedCluster::start("2", "settle_seconds = 0\nlost_seconds = 1").await;
    std::fs::write(cluster.nodes.directory().join("node-4/shards"), "").unwrap();
    cluster.run("add-node node-4.toml --detach");
    wait_until("node 4 is unfit and has no replica", async || {
        cluster.run("rebalance --dry-run").contains("node 4: unfit, zone a, replicas 0")
    })
    .await;
    cluster.pay().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn balancer_replaces_a_voter_that_cannot_start() {
    let mut cluster = ZonedCluster::start("2", "settle_seconds = 3600\nlost_seconds = 1").await;
    cluster.pay().await;
    // Node 4 joins afterwards, so that the restart cannot cause a replacement.
    cluster.nodes.kill(1);
    let replica = cluster.nodes.directory().join("node-1/shards/1");
    std::fs::remove_dir_all(&replica).unwrap();
    std::fs::write(&replica, "").unwrap();
    cluster.nodes.start(1);
    wait_until("the plan reports the failed replica", async || {
        cluster
            .run("rebalance --dry-run")
            .contains("node 1 responds, but has failed to run its replica of shard 1")
    })
    .await;
    cluster.run("add-node node-4.toml");
    cluster.wait_for_shards_on_new_node(1).await;
    assert_eq!(cluster.shards_on_new_node().await, [1], "the working replica stays on node 1");
    cluster.pay().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn add_shard_with_a_shard_number_is_idempotent() {
    let mut cluster = ZonedCluster::start("1", "").await;
    let output = cluster.run("add-shard --nodes 1,2,3");
    assert!(output.contains("repeat this command with --shard 2"), "{output}");
    assert!(cluster.run("add-shard --nodes 1,2,3 --shard 2").contains("the new shard is serving"));
    for other in ["add-shard --nodes 1,2 --shard 2", "add-shard --nodes 1,2,3 --shard 4"] {
        assert_ne!(cluster.try_run(other).0, Some(0), "{other}");
    }
    assert_eq!(cluster.client.rebalance_plan().await.unwrap().shards.len(), 2);
    cluster.pay().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn add_shard_during_a_split_repeats_its_number() {
    let cluster = ZonedCluster::start("1", "").await;
    cluster.run("rebalance --pause");
    cluster.run("add-node node-4.toml");
    // A file in place of the shards' directory keeps node 4 from copying a shard, which stalls the split.
    std::fs::write(cluster.nodes.directory().join("node-4/shards"), "").unwrap();
    cluster.run("add-shard --nodes 4,2,3 --detach");
    wait_until("the split has started", async || cluster.client.status().await.unwrap().split.is_some())
        .await;
    let output = cluster.run("add-shard --nodes 4,2,3 --detach");
    assert!(output.contains("adding shard 2;"), "{output}");
    assert_eq!(cluster.client.status().await.unwrap().shards_last, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn add_shard_warns_of_fewer_replicas_and_does_not_wait_for_an_unrelated_move() {
    let mut cluster = ZonedCluster::start("2", "").await;
    cluster.run("rebalance --pause");
    cluster.run("add-node node-4.toml");
    // A file in place of the shards' directory keeps node 4 from creating a replica, which stalls the move.
    std::fs::write(cluster.nodes.directory().join("node-4/shards"), "").unwrap();
    cluster.run("move-replica --group 2 --from 1 --to 4 --detach");
    let output = cluster.run("add-shard --nodes 2 --from 1");
    assert!(output.contains("warning: the new shard has fewer replicas (1) than shard 1 (3)"), "{output}");
    assert!(output.contains("the new shard is serving"), "{output}");
    assert!(!cluster.client.pending_cluster_changes().await.unwrap().is_empty());
    cluster.pay().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connection_from_before_the_first_split_reports_several_shards() {
    let cluster = ZonedCluster::start("1", "").await;
    let connection =
        ClusterConnection::from_client(tokio::runtime::Handle::current(), cluster.client.clone());
    assert!(!tokio::task::block_in_place(|| connection.may_have_several_shards()));
    cluster.run("add-shard --nodes 1,2,3");
    assert!(tokio::task::block_in_place(|| connection.may_have_several_shards()));
}

#[test]
fn unknown_shard_count_counts_as_several() {
    let silent_node = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoints = [silent_node.local_addr().unwrap().to_string()];
    let connect =
        || Client::new(&endpoints, ClientOptions::default().with_timeout(Duration::from_millis(200)));
    assert!(ClusterConnection::connect(1, connect).unwrap().may_have_several_shards());
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_split_can_be_cancelled_and_restarts_without_a_lost_node() {
    let mut cluster = ZonedCluster::start("1", "split_seconds = 1").await;
    cluster.run("add-node node-4.toml");
    cluster.pay().await;
    assert_eq!(cluster.try_run("cancel-split").0, Some(1), "no split is in progress");
    // A file in place of the shards' directory keeps node 4 from copying a shard, which stalls each split.
    std::fs::write(cluster.nodes.directory().join("node-4/shards"), "").unwrap();
    let start_split = async |cluster: &ZonedCluster, shard: u32| {
        cluster.client.add_shard(shard, vec![4, 2, 3], 0).await.unwrap();
        for endpoint in cluster.nodes.endpoints(&[2, 3]) {
            let node = Client::new(&[endpoint], ClientOptions::default()).unwrap();
            wait_until("the node lists the new shard", async || {
                node.status().await.unwrap().shards_last >= shard
            })
            .await;
        }
    };

    start_split(&cluster, 2).await;
    let without_replicas = cluster.nodes.endpoints(&[4]).join(",");
    wait_until("a node without replicas reports the split as in progress", async || {
        let output = cluster.nodes.run(&["cluster", "status", "--json", "--endpoint", &without_replicas]);
        serde_json::from_slice::<Value>(&output.stdout)
            .is_ok_and(|status| status["under_way"].as_array().is_some_and(|steps| !steps.is_empty()))
    })
    .await;
    assert!(cluster.run("cancel-split").contains("shard 1 keeps all its customers"));
    assert_eq!(cluster.client.rebalance_plan().await.unwrap().shards.len(), 1);
    cluster.pay().await;

    start_split(&cluster, 3).await;
    cluster.nodes.kill(4);
    wait_until("the split completes", async || {
        cluster.client.pending_cluster_changes().await.unwrap().is_empty()
    })
    .await;
    let added = cluster.client.rebalance_plan().await.unwrap().shards.remove(1);
    assert_eq!((added.shard, added.replicas), (4, vec![1, 2, 3]));
    assert!(cluster.client.cancel_split(4).await.unwrap_err().to_string().contains("has taken effect"));
    cluster.pay().await;
    let verified = cluster.client.verify(&|_| {}).await.unwrap();
    let errors = verified.members.iter().flat_map(|member| &member.faults).chain(&verified.faults);
    assert_eq!(errors.collect::<Vec<_>>(), Vec::<&String>::new());
}
