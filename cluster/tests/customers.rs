//! Customer records on full nodes: acknowledged changes survive failures, an upgrade, a split, a failover and a
//! restore, and an erased customer's key remains on no disk.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::test_cluster::{CLIENT_OPTIONS, TestCluster, execute_status, wait_until};

use bytes::Bytes;
use data_encoding::BASE64;
use fen_api::request_id::RequestId;
use fen_api::{Client, ClusterConnection, wire};
use fen_book::AccountId;
use fen_cluster::backup::{self, BackupDirectory, RestorePoint};
use fen_cluster::peer_request::PeerRequest;
use fen_cluster::{ArchiveConfig, Config, NodeResourceLimits};
use fen_customers::{
    CustomerDetails, CustomerFile, CustomerRequest, CustomerStore, DetailField, EntryEncryptionKey,
    ErasureGuard, SealedEntry, TOTAL_BUCKET_COUNT,
};
use fen_raft::GroupId;
use fen_store::checkpoint::{PageId, PageStore};
use fen_store::disk::RealDisk;
use futures_util::future::join_all;
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// Uses the customer file through one node.
async fn with_customer_file<T: Send + 'static>(
    cluster: &TestCluster,
    index: usize,
    operation: impl FnOnce(&dyn CustomerFile) -> T + Send + 'static,
) -> T {
    let client = Client::new(&[cluster.configs[index].client_address.to_string()], CLIENT_OPTIONS).unwrap();
    let network = ClusterConnection::from_client(tokio::runtime::Handle::current(), client);
    tokio::task::spawn_blocking(move || operation(&network)).await.unwrap()
}

fn details_with_field(customer: u64, field: DetailField, text: &str) -> (u64, CustomerDetails) {
    (customer, CustomerDetails::default().with(field, text))
}

fn customers_with_names(customers: impl IntoIterator<Item = u64>) -> Vec<(u64, CustomerDetails)> {
    customers
        .into_iter()
        .map(|customer| details_with_field(customer, DetailField::Name, &format!("Wang {customer}")))
        .collect()
}

fn store_payment_description(file: &dyn CustomerFile, payer: u64) {
    file.execute(CustomerRequest::SetPaymentPurpose { payment: 900 + payer, payer, text: "Rent".to_owned() })
        .unwrap();
}

/// Returns payments with their payers and texts. Each payer's texts exceed a checkpoint page, so most are retired. The first split
/// keeps customer 3 and moves customer 4.
fn long_payment_texts() -> impl Iterator<Item = (u64, u64, String)> {
    (1_000..1_068_u64)
        .map(|payment| (payment, if payment < 1_034 { 3 } else { 4 }, payment.to_string().repeat(500)))
}

fn assert_long_payment_texts(file: &dyn CustomerFile) {
    let (payments, texts): (Vec<u64>, Vec<Option<String>>) =
        long_payment_texts().map(|(payment, _, text)| (payment, Some(text))).unzip();
    assert!(file.lookup_payment_purposes(&payments).unwrap().eq(&texts), "the payment texts differ");
}

/// Flips a bit in the last full page of payment texts in a shard's checkpoint. Returns the file that holds the page.
fn corrupt_last_full_text_page(shard_dir: &Path) -> PathBuf {
    const PAYMENT_TEXTS_TABLE_ID: u16 = 286;
    let number = u64::from_le_bytes(fs::read(shard_dir.join("CURRENT")).unwrap().try_into().unwrap());
    let checkpoint_dir = Path::new(&number.to_string()).join("checkpoint");
    let store =
        PageStore::open(Arc::new(RealDisk::for_shared_directory(shard_dir)), &checkpoint_dir).unwrap();
    let checkpoint = store.pin_current_generation();
    let has_successor = |id: PageId| checkpoint.location(PageId { page: id.page + 1, ..id }).is_some();
    let full_pages =
        checkpoint.pages().filter(|(id, _)| id.table == PAYMENT_TEXTS_TABLE_ID && has_successor(*id));
    let offset = full_pages.max_by_key(|(id, _)| id.page).unwrap().1.offset();
    let path = shard_dir.join(checkpoint_dir).join("pages");
    let (file, mut byte) = (fs::File::options().read(true).write(true).open(&path).unwrap(), [0]);
    file.read_exact_at(&mut byte, offset).unwrap();
    file.write_all_at(&[byte[0] ^ 1], offset).unwrap();
    path
}

/// Corrupts the retired texts of customer 4 on the leader of shard 2, and waits until the running node has repaired them.
async fn assert_corrupt_text_page_is_repaired(cluster: &TestCluster) {
    let leader = cluster.leader_of(2).unwrap();
    let corrupt_file = corrupt_last_full_text_page(&cluster.configs[leader].data_dir.join("shards/2"));
    // The failed read starts a scrub at once. Its retry may succeed on the next leader.
    with_customer_file(cluster, leader, |file| drop(file.lookup_payment_purposes(&[1_034]))).await;
    wait_until("the corrupt checkpoint is replaced", async || !corrupt_file.exists()).await;
    wait_until("all replicas are intact", async || {
        cluster.client.verify(&|_loans| ()).await.is_ok_and(|verified| {
            verified.members.len() == 6
                && verified.faults.is_empty()
                && verified.members.iter().all(|replica| replica.faults.is_empty())
        })
    })
    .await;
    with_customer_file(cluster, leader, assert_long_payment_texts).await;
}

/// Returns the customers from 1 to 40 that a search finds, after checking that lookups agree.
fn searchable_customers(file: &dyn CustomerFile) -> Vec<u64> {
    let found: Vec<u64> =
        file.find_by_name("wang", 100).unwrap().iter().map(|found| found.customer).collect();
    let names = file.lookup_names(&(1..=40).collect::<Vec<_>>()).unwrap();
    assert!(found.iter().all(|customer| names[customer] == format!("Wang {customer}")), "{names:?}");
    found
}

fn customer_entry_key(file: &dyn CustomerFile, customer: u64) -> EntryEncryptionKey {
    let mut cursor = 0;
    loop {
        let page = file.export(cursor).unwrap();
        let entries = SealedEntry::decode_all(&BASE64.decode(page.entries.as_bytes()).unwrap()).unwrap();
        if let Some(entry) = entries.iter().find(|entry| entry.subject_id == customer) {
            return entry.key();
        }
        cursor = page.next.unwrap();
    }
}

/// Returns whether any file under a path contains these bytes near its start. The rest is preallocated space.
fn any_file_contains(path: &Path, needle: &[u8]) -> bool {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flatten().any(|entry| any_file_contains(&entry.path(), needle));
    }
    let mut bytes = Vec::new();
    let _read = fs::File::open(path)
        .and_then(|file| std::io::Read::read_to_end(&mut std::io::Read::take(file, 128 << 10), &mut bytes));
    bytes.windows(needle.len()).any(|window| window[0] == needle[0] && window == needle)
}

fn has_key(config: &Config, key: &EntryEncryptionKey) -> bool {
    any_file_contains(&config.data_dir.join("customer-keys"), key)
        || any_file_contains(&config.data_dir.join("customers"), key)
}

async fn init(cluster: &TestCluster, shards: u32) {
    let nodes = cluster.configs.iter().map(|config| wire::Node {
        id: config.node_id,
        peer_address: config.peer_address.to_string(),
        client_address: config.client_address.to_string(),
    });
    cluster.client.init(nodes.collect(), shards).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_node_keeps_no_customer_keys() {
    let cluster = TestCluster::bootstrap(1, None).await;
    let key = with_customer_file(&cluster, 0, |file| {
        file.upsert_customers(customers_with_names([1])).unwrap();
        customer_entry_key(file, 1)
    })
    .await;
    wait_until("all nodes have the key", async || cluster.configs.iter().all(|config| has_key(config, &key)))
        .await;
    cluster.client.remove_node(3).await.unwrap();
    let router = &cluster.nodes[0].as_ref().unwrap().context().shard_router;
    wait_until("the node is removed", async || !router.directory().nodes.contains_key(&3)).await;
    let holders: Vec<bool> = cluster.configs.iter().map(|config| has_key(config, &key)).collect();
    assert_eq!(holders, [true, true, false]);
    assert_eq!(with_customer_file(&cluster, 0, |file| file.lookup_names(&[1]).unwrap()).await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_request_changes_more_records_than_fit_into_a_log_entry() {
    let cluster = TestCluster::bootstrap(1, None).await;
    with_customer_file(&cluster, 0, |file| {
        let text = "x".repeat(2_000);
        let fill = |(customer, details): (u64, CustomerDetails)| {
            let fields = [DetailField::Address, DetailField::Email, DetailField::Notes];
            (customer, fields.into_iter().fold(details, |details, field| details.with(field, &text)))
        };
        file.upsert_customers(customers_with_names(1..=200).into_iter().map(fill).collect()).unwrap();
        // This request is small, but the records that it rewrites have 1.2 MB.
        file.upsert_customers(
            (1..=200).map(|customer| details_with_field(customer, DetailField::Phone, "555")).collect(),
        )
        .unwrap();
        for customer in 1..=200 {
            let details = file.lookup_details(customer).unwrap().unwrap();
            assert_eq!(
                [DetailField::Phone, DetailField::Notes].map(|field| details.get(field)),
                ["555", &text]
            );
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_and_erasures_survive_an_outage_concurrent_edits_and_a_split() {
    let mut cluster = TestCluster::bootstrap(1, None).await;
    let key = with_customer_file(&cluster, 0, |file| {
        file.upsert_customers(customers_with_names(1..=20)).unwrap();
        store_payment_description(file, 1);
        store_payment_description(file, 2);
        customer_entry_key(file, 2)
    })
    .await;
    wait_until("every replica has the key", async || {
        cluster.configs.iter().all(|config| has_key(config, &key))
    })
    .await;
    cluster.stop(2).await;
    let lagging = with_customer_file(&cluster, 0, |file| {
        file.upsert_customers(customers_with_names(21..=40)).unwrap();
        file.upsert_customers(vec![details_with_field(1, DetailField::Address, "New Street")]).unwrap();
        file.erase(2).unwrap()
    });
    assert_eq!(lagging.await.len(), 1, "the stopped node is reported");
    assert_eq!([0, 1, 2].map(|index| has_key(&cluster.configs[index], &key)), [false, false, true]);

    cluster.start(2).await;
    let revived = with_customer_file(&cluster, 2, |file| {
        file.upsert_customers(vec![details_with_field(2, DetailField::Phone, "222")])
    })
    .await;
    assert!(revived.unwrap_err().to_string().contains("customer 2 has no name"));
    let fields = [DetailField::Phone, DetailField::Email, DetailField::Notes];
    let edit = |index: usize| {
        with_customer_file(&cluster, index, move |file| {
            file.upsert_customers(vec![details_with_field(1, fields[index], "x")]).unwrap()
        })
    };
    join_all((0..3).map(edit)).await;
    wait_until("the restarted node destroys the key", async || !has_key(&cluster.configs[2], &key)).await;

    with_customer_file(&cluster, 0, |file| {
        for (payment, payer, text) in long_payment_texts() {
            file.execute(CustomerRequest::SetPaymentPurpose { payment, payer, text }).unwrap();
        }
    })
    .await;
    // The split writes a checkpoint, from which both shards read the texts after the restart.
    cluster.client.add_shard(2, vec![2, 3, 1], 0).await.unwrap();
    wait_until("the split completes", async || {
        cluster.client.status().await.is_ok_and(|status| status.shards_last == 2 && status.split.is_none())
    })
    .await;
    for index in 0..3 {
        cluster.stop(index).await;
    }
    for index in 0..3 {
        cluster.start(index).await;
    }
    with_customer_file(&cluster, 2, move |file| {
        let details = file.lookup_details(1).unwrap().unwrap();
        assert_eq!(fields.map(|field| details.get(field)), ["x"; 3]);
        assert_eq!(details.get(DetailField::Address), "New Street");
        assert_eq!(file.lookup_details(2).unwrap(), None);
    })
    .await;
    wait_until("both shards respond", async || {
        with_customer_file(&cluster, 2, |file| file.search("wang", 1).unwrap().missing_shards.is_empty())
            .await
    })
    .await;
    with_customer_file(&cluster, 2, |file| {
        assert_eq!(
            searchable_customers(file),
            (1..=40).filter(|customer| *customer != 2).collect::<Vec<_>>()
        );
        assert_eq!(file.lookup_payment_purposes(&[901, 902]).unwrap(), [Some("Rent".to_owned()), None]);
        assert_long_payment_texts(file);
    })
    .await;
    assert_corrupt_text_page_is_repaired(&cluster).await;
    let plaintext = cluster.configs.iter().any(|config| any_file_contains(&config.data_dir, b"New Street"));
    assert!(!plaintext, "no file has personal data in plaintext");
}

/// Sends a REST request with a `Fen-Request-Id` to one node, without retries. Returns the status and the whole response.
async fn post_with_id(
    cluster: &TestCluster,
    index: usize,
    (path, body): (&str, &str),
    id: &str,
) -> (u16, String) {
    let address = cluster.configs[index].client_address;
    let request = format!(
        "POST {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\nfen-timeout-ms: 60000\r\n\
         fen-request-id: {id}\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    let (mut stream, mut response) = (TcpStream::connect(address).await.unwrap(), String::new());
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.read_to_string(&mut response).await.unwrap();
    (response.split(' ').nth(1).unwrap().parse().unwrap(), response)
}

/// Sends a limit and a hold with these ids to one node, and returns the bodies of the responses.
async fn post_settings(
    cluster: &TestCluster,
    index: usize,
    account: AccountId,
    ids: [RequestId; 2],
) -> Vec<String> {
    let limit = format!(r#"{{"events":[{{"account_id":"{account}","limit":"500"}}]}}"#);
    let hold = format!(r#"{{"account_id":"{account}","reference":"1","amount":"5"}}"#);
    let requests = [("/v1/limits", limit.as_str()), ("/v1/restrictions/hold", hold.as_str())];
    let mut bodies = Vec::new();
    for (request, id) in requests.into_iter().zip(ids) {
        let (status, response) = post_with_id(cluster, index, request, &id.to_string()).await;
        assert_eq!(status, 200, "{response}");
        bodies.push(response.split_once("\r\n\r\n").unwrap().1.to_owned());
    }
    bodies
}

#[tokio::test(flavor = "multi_thread")]
async fn replayed_requests_undo_neither_a_later_change_nor_an_erasure() {
    const RENAME: (&str, &str) = ("/v1/customers/1", r#"{"name":"Anna"}"#);
    const ERASE: (&str, &str) = ("/v1/customers/1/erase", "{}");
    let cluster = TestCluster::bootstrap(1, None).await;
    let obtain_id = async |request: (&str, &str)| {
        let (status, response) = post_with_id(&cluster, 0, request, "new").await;
        assert_eq!(status, 428, "{response}");
        let id = response.lines().find_map(|line| line.strip_prefix("fen-request-id: "));
        RequestId::parse(id.unwrap()).unwrap()
    };
    let send = async |index: usize, request: (&str, &str), id: RequestId| {
        post_with_id(&cluster, index, request, &id.to_string()).await.0
    };
    let name =
        async || with_customer_file(&cluster, 0, |file| file.lookup_names(&[1]).unwrap().remove(&1)).await;
    let set_name = async |name: &'static str| {
        let change = vec![details_with_field(1, DetailField::Name, name)];
        with_customer_file(&cluster, 0, move |file| file.upsert_customers(change).unwrap()).await;
    };

    let (rename, without_effect) = (obtain_id(RENAME).await, obtain_id(RENAME).await);
    assert_eq!(name().await, None, "a request for an id is not executed");
    assert_eq!([send(0, RENAME, rename).await, send(0, RENAME, without_effect).await], [200; 2]);
    set_name("Bea").await;
    assert_eq!([send(1, RENAME, rename).await, send(2, RENAME, without_effect).await], [200; 2]);
    assert_eq!(name().await.as_deref(), Some("Bea"));

    // Each of these calls has a new id, so no comparison of times rejects it.
    let guarded_results = async || {
        let changes = |file: &dyn CustomerFile| {
            let digest = details_with_field(1, DetailField::Name, "Bea").1.fields_digest();
            [ErasureGuard::NewCustomer, ErasureGuard::ExistingRecord { digest }].map(|guard| {
                let result =
                    file.change_unless_erased(vec![details_with_field(1, DetailField::Name, "Bea")], guard);
                result.map(drop).map_err(|error| error.cause() == Some(&fen_api::ErrorCause::Conflict))
            })
        };
        with_customer_file(&cluster, 1, changes).await
    };
    assert_eq!(guarded_results().await, [Ok(()); 2]);

    let erase = obtain_id(ERASE).await;
    assert_eq!([send(0, ERASE, erase).await, send(1, RENAME, rename).await], [200; 2]);
    // This call was started a minute before the erasure, and no attempt of it has arrived.
    let delayed = RequestId { issued_at_ns: erase.issued_at_ns - 60_000_000_000, ..erase };
    assert_eq!(send(2, RENAME, delayed).await, 400);
    assert_eq!(guarded_results().await, [Err(true); 2]);
    assert_eq!(name().await, None);
    let submit_blank_form_twice = |file: &dyn CustomerFile| {
        let guard = ErasureGuard::ExistingRecord { digest: CustomerDetails::default().fields_digest() };
        ["Cleo", "Dora"].map(|name| {
            file.change_unless_erased(vec![details_with_field(1, DetailField::Name, name)], guard).is_ok()
        })
    };
    assert_eq!(with_customer_file(&cluster, 1, submit_blank_form_twice).await, [true, false]);
    assert_eq!(send(1, ERASE, erase).await, 200);
    assert_eq!(name().await.as_deref(), Some("Cleo"));
    assert_eq!(guarded_results().await, [Err(true); 2]);
    assert_eq!(send(0, RENAME, RequestId { issued_at_ns: u64::MAX, ..erase }).await, 400);
    assert_eq!(post_with_id(&cluster, 0, RENAME, "7").await.0, 400);

    // Settings are replayed after the split.
    let (account, setting_ids) =
        (AccountId::new((50 << 64) | 1), [obtain_id(RENAME).await, obtain_id(RENAME).await]);
    cluster.open_accounts(&[account]).await;
    let first_results = post_settings(&cluster, 0, account, setting_ids).await;
    let release = format!(r#"{{"op":"release","account_id":"{account}","reference":1}}"#);
    assert_eq!(execute_status(&cluster.client, &release).await, "created");

    // Over gRPC, with a split that divides the customers of the call.
    let id = obtain_id(RENAME).await;
    let import = move |file: &dyn CustomerFile| {
        RequestId::run_in_blocking_scope(Some(id), || file.upsert_customers(customers_with_names(2..=40)))
            .unwrap();
    };
    with_customer_file(&cluster, 0, import).await;
    let renamed: Vec<_> =
        (2..=40).map(|customer| details_with_field(customer, DetailField::Name, "Li")).collect();
    with_customer_file(&cluster, 0, move |file| file.upsert_customers(renamed).unwrap()).await;
    cluster.client.add_shard(2, vec![2, 3, 1], 0).await.unwrap();
    wait_until("the split completes", async || {
        cluster.client.status().await.is_ok_and(|status| status.shards_last == 2 && status.split.is_none())
    })
    .await;
    with_customer_file(&cluster, 1, import).await;
    let customers: Vec<u64> = (2..=40).collect();
    let names = with_customer_file(&cluster, 2, move |file| file.lookup_names(&customers).unwrap()).await;
    assert_eq!(names.values().filter(|name| *name == "Li").count(), 39, "{names:?}");
    assert_eq!(post_settings(&cluster, 1, account, setting_ids).await, first_results);
    assert_eq!(execute_status(&cluster.client, &release).await, "hold_not_found");
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrade_merges_the_local_files_and_destroys_them_even_if_a_node_is_late() {
    let mut cluster =
        TestCluster::start_uninitialised(Vec::new(), None, &NodeResourceLimits::default(), |_configs| {})
            .await;
    let dirs: Vec<PathBuf> = cluster.configs.iter().map(|config| config.data_dir.join("customers")).collect();
    let files = [0, 1, 2].map(|index| CustomerStore::new(&dirs[index], index as u64 + 1));
    let (first, last): (&dyn CustomerFile, &dyn CustomerFile) = (&files[0], &files[2]);
    first.upsert_customers(customers_with_names(1..=10)).unwrap();
    store_payment_description(first, 1);
    store_payment_description(first, 2);
    let key = customer_entry_key(first, 2);
    for copy in &files[1..] {
        let buckets = (0..TOTAL_BUCKET_COUNT).map(|bucket| files[0].bucket_entries(bucket).unwrap());
        copy.store_if_newer(buckets.flatten().collect()).unwrap();
    }
    // Only node 1 knows of an erasure. Node 3 is down, and is the only one to have customer 11.
    first.erase(2).unwrap();
    last.upsert_customers(customers_with_names([11])).unwrap();
    cluster.stop(2).await;
    init(&cluster, 2).await;
    assert!(!dirs[0].exists() && !dirs[1].exists(), "clients are served only after the import");
    assert_eq!(with_customer_file(&cluster, 1, searchable_customers).await, [1, 3, 4, 5, 6, 7, 8, 9, 10]);
    cluster.start(2).await;
    with_customer_file(&cluster, 2, |file| {
        file.upsert_customers(vec![details_with_field(3, DetailField::Phone, "333")]).unwrap()
    })
    .await;
    wait_until("the local files are destroyed", async || {
        cluster
            .configs
            .iter()
            .all(|config| !config.data_dir.join("customers").exists() && !has_key(config, &key))
    })
    .await;
    with_customer_file(&cluster, 2, |file| {
        assert_eq!(searchable_customers(file), [1, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
        assert_eq!(file.lookup_details(3).unwrap().unwrap().get(DetailField::Phone), "333");
        assert_eq!(file.lookup_payment_purposes(&[901, 902]).unwrap(), [Some("Rent".to_owned()), None]);
    })
    .await;
}

/// Starts a cluster with its own id on the data that `prepare` writes.
async fn start_cluster_on_prepared_data(prepare: impl FnOnce(&[Config])) -> TestCluster {
    TestCluster::start_uninitialised(Vec::new(), None, &NodeResourceLimits::default(), |configs| {
        for config in configs.iter_mut() {
            "feed".clone_into(&mut config.cluster_id);
        }
        prepare(configs);
    })
    .await
}

async fn start_cluster_with_archive(log_archive_path: &Path) -> TestCluster {
    let cluster =
        TestCluster::start_uninitialised(Vec::new(), None, &NodeResourceLimits::default(), |configs| {
            for config in configs {
                config.archive = Some(ArchiveConfig {
                    interval_seconds: 1,
                    ..ArchiveConfig::for_directory(log_archive_path)
                });
            }
        })
        .await;
    init(&cluster, 1).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_repairs_a_key_file_that_a_deposed_leader_has_overwritten() {
    let archive = tempfile::tempdir().unwrap();
    let cluster = start_cluster_with_archive(archive.path()).await;
    let key = with_customer_file(&cluster, 0, |file| {
        file.upsert_customers(customers_with_names([2])).map(|_| customer_entry_key(file, 2)).unwrap()
    })
    .await;
    let find_key_file = || {
        let dirs = fs::read_dir(archive.path()).unwrap().flatten().map(|entry| entry.path());
        dirs.flat_map(|dir| (0..64).map(move |file| dir.join(format!("customer-keys/1/{file}"))))
            .find(|path| any_file_contains(path, &key))
    };
    wait_until("the key is archived", async || find_key_file().is_some()).await;
    let path = find_key_file().unwrap();
    let outdated = fs::read(&path).unwrap();
    with_customer_file(&cluster, 0, |file| file.erase(2).unwrap()).await;
    wait_until("the key leaves the archive", async || find_key_file().is_none()).await;

    // A deposed leader completes its write and reports it.
    fs::write(&path, outdated).unwrap();
    let request = PeerRequest::CustomerRecords(Bytes::from_static(b"\x05\"CheckKeyArchive\""));
    let context = cluster.nodes[0].as_ref().unwrap().context();
    let deadline = tokio::time::Instant::now() + Duration::from_mins(1);
    context.shard_router.request_from_leader(GroupId(1), &request, deadline).await.unwrap();
    wait_until("the leader rewrites the file", async || find_key_file().is_none()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_and_restored_clusters_have_all_customers_except_erased_ones() {
    let dir = tempfile::tempdir().unwrap();
    let (backups, log_archive_path) = (dir.path().join("backups"), dir.path().join("archive"));
    fs::create_dir(&log_archive_path).unwrap();
    let primary = start_cluster_with_archive(&log_archive_path).await;
    let key = with_customer_file(&primary, 0, |file| {
        file.upsert_customers(customers_with_names(1..=3)).map(|_| customer_entry_key(file, 2)).unwrap()
    })
    .await;
    backup::take_backup(&primary.client, backups.as_path(), false, &|_progress| {}).await.unwrap();
    let target_time_ns =
        u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos()).unwrap();
    let north = start_cluster_on_prepared_data(|configs| {
        backup::restore_standby(
            backups.as_path(),
            (None, "north", &log_archive_path),
            configs,
            None,
            &|_| {},
        )
        .unwrap();
    })
    .await;
    let rejected =
        with_customer_file(&north, 0, |file| file.upsert_customers(customers_with_names([9]))).await;
    assert!(rejected.unwrap_err().to_string().contains("site north is a standby"));
    wait_until("the standby has the key", async || north.configs.iter().all(|config| has_key(config, &key)))
        .await;

    with_customer_file(&primary, 0, move |file| {
        file.erase(2).unwrap();
        file.upsert_customers(customers_with_names([4])).unwrap();
    })
    .await;
    north.client.promote("north").await.unwrap();
    wait_until("the standby takes over", async || north.client.status().await.unwrap().takeover.is_some())
        .await;
    wait_until("the last key arrives", async || {
        with_customer_file(&north, 0, searchable_customers).await == [1, 3, 4]
    })
    .await;
    with_customer_file(&north, 0, |file| file.upsert_customers(customers_with_names([9])).unwrap()).await;
    wait_until("the key is destroyed on the standby and in the archive", async || {
        !north.configs.iter().any(|config| has_key(config, &key))
            && !any_file_contains(&log_archive_path, &key)
    })
    .await;
    drop((primary, north));

    // Customer 2 existed at that time and is in the backup, but was erased since.
    let point = RestorePoint { target_time_ns, log_archive_path };
    let restored = start_cluster_on_prepared_data(|configs| {
        backup::restore_to_point_in_time(backups.as_path(), (None, &point), configs, None, &|_| {}).unwrap();
    })
    .await;
    wait_until("the archive supplies the keys", async || {
        with_customer_file(&restored, 0, searchable_customers).await == [1, 3]
    })
    .await;
    drop(restored);
    let restored = start_cluster_on_prepared_data(|configs| {
        let backups = BackupDirectory::from(&backups).with_log_archive(Some(point.log_archive_path.clone()));
        backup::restore(backups, None, configs, None, &|_| {}).unwrap();
        assert!(!configs.iter().any(|config| has_key(config, &key)));
    })
    .await;
    assert_eq!(restored.client.verify(&|_| {}).await.unwrap().faults, Vec::<String>::new());
    assert_eq!(with_customer_file(&restored, 0, searchable_customers).await, [1, 3]);
}
