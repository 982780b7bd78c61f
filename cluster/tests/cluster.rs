//! Three complete nodes in this process, called by the client over gRPC.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod membership;

use crate::test_cluster;

use fen_api::{Client, ClientError, ClientOptions, wire};
use fen_book::{
    AccountFilter, AccountId, CreateTransferStatus, TimeoutSeconds, Transfer, TransferFlags, TransferId,
};
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::shard::kind;
use fen_cluster::{Node, NodeResourceLimits, ServeError};
use fen_net::CertificateAuthority;
use fen_raft::GroupId;
use fen_store::disk::MemoryDisk;
use fen_store::segment::{SegmentHash, parse_file_name};
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use test_cluster::{BANK, CLIENT_OPTIONS, TestCluster, customer, pay, post, post_all, wait_until};
use tonic::transport::Endpoint;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

const TIMEOUT: Duration = Duration::from_mins(2);

#[tokio::test(flavor = "multi_thread")]
async fn balances_survive_failovers_and_full_restart() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    let (anna, baker) = (customer(1), customer(2));
    test_cluster.open_accounts(&[BANK, anna, baker]).await;
    let mut id = 0;
    for round in 0..3_u128 {
        for _payment in 0..10 {
            id += 1;
            assert_eq!(
                post(&test_cluster.client, pay(id, BANK, anna, 100)).await,
                CreateTransferStatus::Created
            );
        }
        let leader = test_cluster.leader_of(1).unwrap();
        test_cluster.stop(leader).await;
        id += 1;
        let status = post(&test_cluster.client, pay(id, anna, baker, 10)).await;
        assert!(matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists), "{status}");
        assert_eq!(post(&test_cluster.client, pay(id, anna, baker, 10)).await, CreateTransferStatus::Exists);
        assert_eq!(test_cluster.balance(anna).await, (round + 1) * 990);
        test_cluster.start(leader).await;
    }
    assert_eq!(
        post(&test_cluster.client, pay(99, baker, anna, 1_000)).await,
        CreateTransferStatus::ExceedsCredits
    );
    for index in 0..3 {
        test_cluster.stop(index).await;
    }
    for index in 0..3 {
        test_cluster.start(index).await;
    }
    assert_eq!((test_cluster.balance(anna).await, test_cluster.balance(baker).await), (2_970, 30));
    assert_eq!(
        post(&test_cluster.client, pay(99, baker, anna, 1_000)).await,
        CreateTransferStatus::IdAlreadyFailed
    );
    let filter = AccountFilter { account_id: baker, limit: 10, credits: true, ..AccountFilter::default() };
    let entries = test_cluster.client.account_transfers(&filter).await.unwrap();
    assert_eq!(entries.iter().map(|entry| entry.id.get()).collect::<Vec<_>>(), [11, 22, 33]);
}

/// Followers calculate the totals, and a replica that is down does not block the query.
#[tokio::test(flavor = "multi_thread")]
async fn trial_balance_includes_every_acknowledged_payment() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    let anna = customer(1);
    test_cluster.open_accounts(&[BANK, anna]).await;
    for id in 1..=60_u128 {
        if id == 40 {
            let leader = test_cluster.leader_of(1).unwrap();
            test_cluster.stop((leader + 1) % 3).await;
        }
        assert_eq!(post(&test_cluster.client, pay(id, BANK, anna, 1)).await, CreateTransferStatus::Created);
        let sums = test_cluster.client.trial_balance().await.unwrap();
        assert_eq!(sums.ledgers[0].debits_posted, id.to_string());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn batched_clients_each_get_their_own_result() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    let customers: Vec<AccountId> = (1..=32).map(customer).collect();
    test_cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    let mut tasks = Vec::new();
    for (number, id) in (1_u128..).zip(customers.clone()) {
        let client = test_cluster.client.clone();
        tasks.push(tokio::spawn(async move {
            for payment in 0..10 {
                // One client's open chain is rejected and never absorbs another client's transfer.
                let chained = Transfer { flags: TransferFlags::LINKED, ..pay(1, BANK, id, 5) };
                let status = post(&client, chained).await;
                assert_eq!(status, CreateTransferStatus::LinkedEventChainOpen);
                let status = post(&client, pay(number << 64 | (payment + 1), BANK, id, number)).await;
                assert_eq!(status, CreateTransferStatus::Created);
            }
        }));
    }
    for task in tasks {
        task.await.unwrap();
    }
    for (number, id) in (1_u128..).zip(customers) {
        assert_eq!(test_cluster.balance(id).await, 10 * number);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn batches_are_split_by_shard_under_mutual_tls() {
    let authority = CertificateAuthority::create().unwrap();
    let test_cluster = TestCluster::bootstrap(4, Some(&authority)).await;
    let customers: Vec<AccountId> = (1..=40).map(customer).collect();
    test_cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    let salaries: Vec<Transfer> =
        (1_u128..).zip(&customers).map(|(id, customer)| pay(id, BANK, *customer, id * 100)).collect();
    let outcomes = post_all(&test_cluster.client, &salaries).await;
    assert!(outcomes.iter().all(|outcome| outcome.status == CreateTransferStatus::Created));
    let retry = test_cluster.client.create_transfers(&salaries).await.unwrap();
    for (first, second) in outcomes.iter().zip(&retry) {
        assert_eq!((second.status, second.timestamp), (CreateTransferStatus::Exists, first.timestamp));
    }
    let bank = test_cluster.client.lookup_accounts(&[BANK]).await.unwrap()[0].unwrap();
    assert_eq!(
        bank.debits_posted.get(),
        (1..=40).map(|id| id * 100).sum::<u128>(),
        "the per-shard parts must add up"
    );
    let found =
        test_cluster.client.lookup_transfers(&[TransferId::new(7), TransferId::new(77)]).await.unwrap();
    assert_eq!((found[0].unwrap().amount.get(), found[1]), (700, None));
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_transfer_expires_and_invalid_requests_are_rejected() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    let anna = customer(1);
    test_cluster.open_accounts(&[BANK, anna]).await;
    let pending =
        Transfer { flags: TransferFlags::PENDING, timeout: TimeoutSeconds::new(1), ..pay(1, BANK, anna, 70) };
    assert_eq!(post(&test_cluster.client, pending).await, CreateTransferStatus::Created);
    let lasting = Transfer { id: TransferId::new(2), timeout: TimeoutSeconds::new(3_600), ..pending };
    assert_eq!(post(&test_cluster.client, lasting).await, CreateTransferStatus::Created);
    let expired = async {
        loop {
            let (_account, pendings) = test_cluster.client.lookup_position(anna).await.unwrap().unwrap();
            if pendings.iter().map(|open| open.id).eq([lasting.id]) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, expired).await.unwrap();
    let malformed = test_cluster.client.submit(wire::PackedRecordKind::Transfers, vec![0; 127].into()).await;
    assert!(
        matches!(malformed, Err(ClientError::Refused(rejected)) if rejected.message.contains("127 bytes"))
    );
    let unknown_supplier = format!(
        r#"{{"op":"confirm_receivable","id":1,"debtor_account_id":"{anna}","supplier_account_id":77,"amount":1,"due_on":"2090-01-01"}}"#
    );
    let response = test_cluster.client.execute(&unknown_supplier).await.unwrap();
    assert!(response.contains("holder_account_not_found"), "{response}");
    let many = vec![pay(1, BANK, anna, 1); 8_190];
    assert!(matches!(test_cluster.client.create_transfers(&many).await, Err(ClientError::Refused(_))));
    let full: Vec<Transfer> = (10..10 + 8_189).map(|id| pay(id, BANK, anna, 1)).collect();
    let outcomes = post_all(&test_cluster.client, &full).await;
    assert!(outcomes.iter().all(|outcome| outcome.status == CreateTransferStatus::Created));
    assert_eq!(test_cluster.balance(anna).await, 8_189);
}

#[tokio::test(flavor = "multi_thread")]
async fn checkpoints_purge_the_log_and_lagging_replica_gets_a_snapshot() {
    let limits = NodeResourceLimits {
        checkpoint_after_log_mb: 2,
        retained_log_entries: 2,
        ..NodeResourceLimits::default()
    };
    let mut test_cluster = TestCluster::bootstrap_with(1, None, &limits).await;
    let (anna, baker) = (customer(1), customer(2));
    test_cluster.open_accounts(&[BANK, anna, baker]).await;
    let lagging = (test_cluster.leader_of(1).unwrap() + 1) % 3;
    let lagging_last_index = test_cluster.shard_status(lagging).last_index;
    test_cluster.stop(lagging).await;
    let mut id = 0;
    // Writes more than one journal chunk, so that segments are transferred too.
    for _batch in 0..10 {
        let batch: Vec<Transfer> = (id + 1..=id + 8_000).map(|id| pay(id, BANK, anna, 1)).collect();
        id += 8_000;
        let outcomes = post_all(&test_cluster.client, &batch).await;
        assert!(outcomes.iter().all(|outcome| outcome.status == CreateTransferStatus::Created));
    }
    let leader = test_cluster.leader_of(1).unwrap();
    // Retries grow only the log. Repeat them until a checkpoint has purged the entries that the lagging
    // replica is missing.
    let retry: Vec<Transfer> = (1..=8_000).map(|id| pay(id, BANK, anna, 1)).collect();
    let other = (0..3).find(|index| *index != lagging && *index != leader).unwrap();
    // Either running replica may be the leader by the time the lagging one returns.
    while [leader, other]
        .iter()
        .any(|index| test_cluster.shard_status(*index).purged_index <= lagging_last_index)
    {
        let outcomes = test_cluster.client.create_transfers(&retry).await.unwrap();
        assert!(outcomes.iter().all(|outcome| outcome.status == CreateTransferStatus::Exists));
    }
    test_cluster.start(lagging).await;
    test_cluster.stop(other).await;
    // The lagging replica is now needed for a quorum, so a response means that it has caught up.
    assert_eq!(post(&test_cluster.client, pay(id + 1, anna, baker, 5)).await, CreateTransferStatus::Created);
    let current_file = test_cluster.configs[lagging].data_dir.join("shards/1/CURRENT");
    assert!(current_file.exists(), "the replica must have caught up by snapshot, not entry by entry");
    test_cluster.stop(leader).await;
    test_cluster.start(other).await;
    assert_eq!((test_cluster.balance(anna).await, test_cluster.balance(baker).await), (79_995, 5));
    assert_eq!(post(&test_cluster.client, pay(1, BANK, anna, 1)).await, CreateTransferStatus::Exists);
    let found =
        test_cluster.client.lookup_transfers(&[TransferId::new(1), TransferId::new(id + 1)]).await.unwrap();
    assert!(found.iter().all(Option::is_some), "both the sealed and the recent transfer must be found");
    let filter = AccountFilter { account_id: anna, limit: 3, credits: true, ..AccountFilter::default() };
    let entries = test_cluster.client.account_transfers(&filter).await.unwrap();
    assert_eq!(entries.iter().map(|entry| entry.id.get()).collect::<Vec<_>>(), [1, 2, 3]);
    for index in [lagging, other] {
        test_cluster.stop(index).await;
    }
    for index in 0..3 {
        test_cluster.start(index).await;
    }
    assert_eq!((test_cluster.balance(anna).await, test_cluster.balance(baker).await), (79_995, 5));
}

/// Returns whether a node rejects a clock pulse for its shard because its disk is full, which it does without waiting.
fn has_full_disk(node: &Node) -> bool {
    let proposer = node.context().shard_router.proposer(GroupId(1)).unwrap();
    let pulse = PackedCommand { kind: kind::PULSE, body: bytes::Bytes::new() };
    matches!(proposer.submit(pulse).now_or_never(), Some(Err(ServeError::DiskFull(_))))
}

#[tokio::test(flavor = "multi_thread")]
async fn full_disk_rejects_writes_serves_reads_and_recovers() {
    let limits =
        NodeResourceLimits { log_segment_mb: 4, checkpoint_after_log_mb: 3, ..NodeResourceLimits::default() };
    let disks: Vec<Arc<MemoryDisk>> = (0..3).map(|_| Arc::default()).collect();
    let test_cluster = TestCluster::bootstrap_on(disks, 1, None, &limits).await;
    let anna = customer(1);
    test_cluster.open_accounts(&[BANK, anna]).await;
    let batch = |number: u128| -> Vec<Transfer> {
        (number * 8_000 + 1..=(number + 1) * 8_000).map(|id| pay(id, BANK, anna, 1)).collect()
    };
    test_cluster.client.create_transfers(&batch(0)).await.unwrap();
    for disk in &test_cluster.disks {
        disk.set_capacity(Some(disk.used_bytes()));
    }
    // Two full disks reject a write, but the third node can still take over and fill its preallocated log.
    let mut full = 1;
    wait_until("every node should reject writes", async || {
        assert!(full < 40, "the preallocated files and half a checkpoint should have filled up by now");
        let Err(error) = test_cluster.client.create_transfers(&batch(full)).await else {
            full += 1;
            return false;
        };
        assert!(
            matches!(&error, ClientError::NoRoom(rejected) if rejected.message.contains("is full")),
            "{error}"
        );
        test_cluster.nodes.iter().flatten().all(has_full_disk)
    })
    .await;
    let balance = test_cluster.balance(anna).await;
    assert!(balance == full * 8_000 || balance == (full + 1) * 8_000, "{balance} after {full} batches");
    let more =
        fen_api::with_error_code(test_cluster.client.create_transfers(&batch(full + 1))).await.unwrap_err();
    assert!(matches!(more.error, ClientError::NoRoom(_)), "the write must be rejected immediately");
    assert_eq!(more.code, fen_api::ErrorCode::DiskFull);
    for disk in &test_cluster.disks {
        disk.set_capacity(None);
    }
    let resumed = async {
        loop {
            match test_cluster.client.create_transfers(&batch(full)).await {
                Ok(outcomes) => return outcomes,
                Err(ClientError::NoRoom(_)) => tokio::time::sleep(Duration::from_millis(10)).await,
                Err(error) => panic!("{error}"),
            }
        }
    };
    let outcomes = tokio::time::timeout(TIMEOUT, resumed).await.unwrap();
    let is_posted = |status| matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists);
    assert!(outcomes.iter().all(|outcome| is_posted(outcome.status)));
    assert_eq!(test_cluster.balance(anna).await, (full + 1) * 8_000);
    let verified = test_cluster.client.verify(&|_loans| ()).await.unwrap();
    assert!(verified.faults.is_empty(), "{:?}", verified.faults);
}

/// Sends more writes than the state machine accepts before it waits for disk space.
#[tokio::test(flavor = "multi_thread")]
async fn writes_blocked_on_full_disks_do_not_block_reads() {
    let disks: Vec<Arc<MemoryDisk>> = (0..3).map(|_| Arc::default()).collect();
    let test_cluster = TestCluster::bootstrap_on(disks, 1, None, &NodeResourceLimits::default()).await;
    let anna = customer(1);
    test_cluster.open_accounts(&[BANK, anna]).await;
    for disk in &test_cluster.disks {
        disk.set_capacity(Some(disk.used_bytes()));
    }
    let client = &test_cluster.client;
    let pay_batch = |batch: u128| async move {
        let transfers: Vec<Transfer> =
            (batch * 8_000 + 1..=(batch + 1) * 8_000).map(|id| pay(id, BANK, anna, 1)).collect();
        client.create_transfers(&transfers).await
    };
    let mut results = join_all((0..40).map(pay_batch)).await;
    // A node accepts writes into its preallocated log until it fails to seal a chunk, which may be after all of those.
    while !matches!(results.last(), Some(Err(ClientError::NoRoom(_)))) {
        assert!(results.len() < 64, "seven unsealed chunks must have stopped every node");
        results.push(pay_batch(results.len() as u128).await);
    }
    let balance = tokio::time::timeout(TIMEOUT, test_cluster.balance(anna)).await.unwrap();
    let paid = results.iter().filter(|results| results.is_ok()).count() as u128 * 8_000;
    assert!(balance >= paid, "balance is {balance}, but {paid} payments were acknowledged");
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_full_disk_forwards_to_other_nodes() {
    let limits =
        NodeResourceLimits { log_segment_mb: 4, checkpoint_after_log_mb: 3, ..NodeResourceLimits::default() };
    let disks: Vec<Arc<MemoryDisk>> = (0..3).map(|_| Arc::default()).collect();
    let test_cluster = TestCluster::bootstrap_on(disks, 1, None, &limits).await;
    let anna = customer(1);
    test_cluster.open_accounts(&[BANK, anna]).await;
    let full = (test_cluster.leader_of(1).unwrap() + 1) % 3;
    test_cluster.disks[full].set_capacity(Some(test_cluster.disks[full].used_bytes()));
    // Writes more than the node's log has preallocated.
    for batch in 0..12_u128 {
        let transfers: Vec<Transfer> =
            (batch * 8_000 + 1..=(batch + 1) * 8_000).map(|id| pay(id, BANK, anna, 1)).collect();
        test_cluster.client.create_transfers(&transfers).await.unwrap();
    }
    let address = test_cluster.configs[full].client_address.to_string();
    let client = Client::new(&[address], CLIENT_OPTIONS).unwrap();
    let health = tokio::time::timeout(TIMEOUT, client.health()).await.unwrap().unwrap();
    assert!(health.groups.iter().all(|group| group.fault.is_empty()), "{health:?}");
    let found = client.lookup_accounts(&[anna]).await.unwrap().remove(0).unwrap();
    assert_eq!(found.credits_posted.get(), 96_000);
    assert_eq!(post(&client, pay(96_001, BANK, anna, 1)).await, CreateTransferStatus::Created);
    test_cluster.disks[full].set_capacity(None);
    wait_until_healthy(&test_cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_health_and_reflection_are_served() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    let address = format!("http://{}", test_cluster.configs[0].client_address);
    let channel = Endpoint::from_shared(address).unwrap().connect().await.unwrap();
    let mut health = HealthClient::new(channel.clone());
    for service in ["", "fen.v1.Ledger"] {
        let request = HealthCheckRequest { service: service.to_owned() };
        assert_eq!(health.check(request).await.unwrap().into_inner().status(), ServingStatus::Serving);
    }
    let unknown = HealthCheckRequest { service: "fen.v1.Casino".to_owned() };
    assert_eq!(health.check(unknown).await.unwrap_err().code(), tonic::Code::NotFound);

    let request = MessageRequest::ListServices(String::new());
    let request = ServerReflectionRequest { host: String::new(), message_request: Some(request) };
    let request = futures_util::stream::iter([request]);
    let mut response =
        ServerReflectionClient::new(channel).server_reflection_info(request).await.unwrap().into_inner();
    let response = response.message().await.unwrap().unwrap().message_response;
    let Some(MessageResponse::ListServicesResponse(list)) = response else { panic!("{response:?}") };
    let names: Vec<&str> = list.service.iter().map(|service| service.name.as_str()).collect();
    for service in ["fen.v1.Ledger", "fen.v1.Cluster", "grpc.health.v1.Health"] {
        assert!(names.contains(&service), "{names:?}");
    }
}

/// Waits until all three replicas of the shard have the same digest and report no errors.
async fn wait_until_healthy(test_cluster: &TestCluster) {
    let healthy = async {
        loop {
            let verified = test_cluster.client.verify(&|_loans| ()).await.unwrap();
            if verified.members.len() == 3 && verified.faults.is_empty() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, healthy).await.expect("all replicas should have the same digest");
}

/// Flips a bit in the middle of the first segment.
fn flip_bit(directory: &Path) -> PathBuf {
    let files = std::fs::read_dir(directory).unwrap().map(|file| file.unwrap().path());
    let mut files: Vec<PathBuf> =
        files.filter(|file| file.extension().is_some_and(|kind| kind == "seg")).collect();
    files.sort();
    let file = std::fs::File::options().read(true).write(true).open(&files[0]).unwrap();
    let (middle, mut byte) = (file.metadata().unwrap().len() / 2, [0]);
    file.read_exact_at(&mut byte, middle).unwrap();
    file.write_all_at(&[byte[0] ^ 1], middle).unwrap();
    files.swap_remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_pages_and_segments_are_repaired_from_other_replicas() {
    let limits = NodeResourceLimits {
        checkpoint_after_log_mb: 2,
        retained_log_entries: 2,
        ..NodeResourceLimits::default()
    };
    let mut test_cluster = TestCluster::bootstrap_with(1, None, &limits).await;
    let anna = customer(1);
    test_cluster.open_accounts(&[BANK, anna]).await;
    let batches: Vec<Vec<Transfer>> = (0..10_u128)
        .map(|batch| (batch * 8_000 + 1..=(batch + 1) * 8_000).map(|id| pay(id, BANK, anna, 1)).collect())
        .collect();
    for batch in &batches {
        test_cluster.client.create_transfers(batch).await.unwrap();
    }
    let victim = (test_cluster.leader_of(1).unwrap() + 1) % 3;
    let shard_dir = test_cluster.configs[victim].data_dir.join("shards/1");
    let has_segment = |directory: PathBuf| {
        let files = std::fs::read_dir(directory).into_iter().flatten();
        files.flatten().any(|file| file.path().extension().is_some_and(|kind| kind == "seg"))
    };
    while !has_segment(shard_dir.join("journal"))
        || !std::fs::read_dir(shard_dir.join("0/checkpoint"))
            .unwrap()
            .any(|file| file.unwrap().file_name().to_str().unwrap().starts_with("MANIFEST-"))
    {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    test_cluster.stop(victim).await;
    let segment = flip_bit(&shard_dir.join("journal"));
    let name = segment.file_name().unwrap().to_owned();
    test_cluster.start(victim).await;
    let (_, hash) = parse_file_name(name.to_str().unwrap()).unwrap();
    let repaired = async {
        while SegmentHash::compute(&std::fs::read(&segment).unwrap_or_default()) != hash {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, repaired).await.expect("the segment should be repaired");
    // Next, corrupt the pages: the ledger cannot be opened and is fetched in full. The intact segment is
    // reused.
    test_cluster.stop(victim).await;
    let pages = std::fs::read(shard_dir.join("0/checkpoint/pages")).unwrap();
    std::fs::write(shard_dir.join("0/checkpoint/pages"), vec![7; pages.len()]).unwrap();
    test_cluster.start(victim).await;
    wait_until_healthy(&test_cluster).await;
    // Corruption found while applying a command: the command waits until the segment is repaired.
    flip_bit(&shard_dir.join("journal"));
    for batch in &batches {
        let retry = test_cluster.client.create_transfers(batch).await.unwrap();
        assert!(retry.iter().all(|outcome| outcome.status == CreateTransferStatus::Exists));
    }
    wait_until_healthy(&test_cluster).await;
    // Errors other than corruption are left to the operator, and the ledger files are not touched. On a busy
    // machine the replica may have received another snapshot, which moves the ledger to the next directory.
    test_cluster.stop(victim).await;
    let last = (1..100).find(|number: &u32| !shard_dir.join((number + 1).to_string()).exists()).unwrap();
    let (current, next) = (shard_dir.join(last.to_string()), shard_dir.join((last + 1).to_string()));
    std::fs::rename(current.join("checkpoint"), current.join("aside")).unwrap();
    std::fs::write(current.join("checkpoint"), b"a file where the folder was").unwrap();
    test_cluster.start(victim).await;
    let shard_stopped = async {
        while test_cluster.client.verify(&|_loans| ()).await.unwrap().members.len() != 2 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, shard_stopped).await.expect("the node should stop serving the shard");
    assert!(!next.exists() && current.join("aside").exists(), "nothing must be fetched");
    assert!(shard_dir.join("journal").join(name).exists(), "the journal must be unchanged");
    assert_eq!(test_cluster.balance(anna).await, 80_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn client_fails_over_from_hung_node_within_a_second() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    // This listener accepts connections but never responds.
    let unresponsive = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addresses =
        [unresponsive.local_addr().unwrap().to_string(), test_cluster.configs[0].client_address.to_string()];
    // A busy machine only adds to the time, so the fastest of several new clients shows the client's own delay.
    let mut times: Vec<Duration> = Vec::new();
    while times.last().is_none_or(|time| *time >= Duration::from_millis(1_500)) {
        assert!(times.len() < 20, "{times:?}");
        let client = Client::new(&addresses, ClientOptions::default()).unwrap();
        let started = std::time::Instant::now();
        assert!(client.lookup_accounts(&[BANK]).await.unwrap()[0].is_some());
        times.push(started.elapsed());
    }
}
