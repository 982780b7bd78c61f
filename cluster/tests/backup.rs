//! Backs up three nodes under load and restores a new cluster: payments acknowledged before the backup exist,
//! nothing is duplicated, and in-flight cross-shard transfers complete.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod restore;

use crate::test_cluster;

use fen_api::Client;
use fen_api::findings::FindingCode;
use fen_book::{
    Account, AccountFlags, CreateTransferStatus as Status, TimeoutSeconds, Timestamp, Transfer, TransferFlags,
};
use fen_cluster::backup::{self, BackupError, BackupProgress};
use fen_cluster::{Config, NodeResourceLimits};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_cluster::{BANK, TestCluster, customer, pay};
use tokio::task::JoinHandle;

const SHARDS: u32 = 3;
const CUSTOMERS: u64 = 40;
/// Payments per call. The total is capped so that a slow machine does not have to resend too many.
const PAYMENTS_PER_CALL: u64 = 10;
const PAYMENTS_MAX: u64 = 4_000;

fn limits() -> NodeResourceLimits {
    NodeResourceLimits { checkpoint_after_log_mb: 1, ..NodeResourceLimits::default() }
}

/// Returns the payment with this number, between customers on any two shards. Every seventh is a pending
/// transfer.
fn payment(number: u64) -> Transfer {
    let (debit, credit) = (number % CUSTOMERS, (number * 7 + 1) % CUSTOMERS);
    let credit = if credit == debit { (credit + 1) % CUSTOMERS } else { credit };
    let plain = pay(u128::from(1_000 + number), customer(debit + 1), customer(credit + 1), 1);
    if number.is_multiple_of(7) {
        return Transfer { flags: TransferFlags::PENDING, timeout: TimeoutSeconds::new(3_600), ..plain };
    }
    plain
}

/// State and results shared by the paying tasks.
struct PaymentLoadState {
    should_stop: AtomicBool,
    /// All payments below this number may have been sent.
    sent_payment_count: AtomicU64,
    acknowledged_payments: Mutex<Vec<u64>>,
}

async fn send_payments(client: Client, load: Arc<PaymentLoadState>) {
    while !load.should_stop.load(Ordering::Relaxed)
        && load.sent_payment_count.load(Ordering::Relaxed) < PAYMENTS_MAX
    {
        let first = load.sent_payment_count.fetch_add(PAYMENTS_PER_CALL, Ordering::Relaxed);
        let batch: Vec<Transfer> = (first..first + PAYMENTS_PER_CALL).map(payment).collect();
        for outcome in client.create_transfers(&batch).await.unwrap() {
            assert!(matches!(outcome.status, Status::Created | Status::Exists), "{:?}", outcome.status);
        }
        load.acknowledged_payments.lock().unwrap().extend(first..first + PAYMENTS_PER_CALL);
    }
}

async fn balances(test_cluster: &TestCluster) -> Vec<(u128, u128, u128, u128)> {
    let ids: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    let accounts = test_cluster.client.lookup_accounts(&ids).await.unwrap();
    let totals = |account: fen_book::Account| {
        let posted = (account.debits_posted.get(), account.credits_posted.get());
        (posted.0, posted.1, account.debits_pending.get(), account.credits_pending.get())
    };
    accounts.into_iter().map(|account| totals(account.unwrap())).collect()
}

/// Takes a backup that reads everything with the first keys and an incremental one with the second, until both
/// share their copy of the cluster directory. A directory that has changed in between, as after an election, is
/// written with the second keys.
async fn back_up_until_directory_file_is_reused(
    client: &Client,
    path: &Path,
    keys: impl Fn() -> (backup::BackupDirectory, backup::BackupDirectory),
) {
    let take = async |directory: backup::BackupDirectory, reads_all: bool| {
        let (name, _) = backup::take_backup(client, directory, reads_all, &|_progress| {}).await.unwrap();
        let manifest: serde_json::Value =
            serde_json::from_slice(&std::fs::read(path.join(name)).unwrap()).unwrap();
        manifest["directory"].as_str().unwrap().to_owned()
    };
    for _attempt in 0..20 {
        let (first, second) = keys();
        if take(first, true).await == take(second, false).await {
            return;
        }
    }
    panic!("the cluster directory keeps changing");
}

/// Waits until verification passes. It reports errors while a cross-shard step is outstanding.
async fn assert_consistent(client: &Client) {
    let consistent = async {
        loop {
            let reply = client.verify(&|_loans| {}).await.unwrap();
            let replica_errors = reply.members.iter().flat_map(|replica| &replica.faults);
            let errors: Vec<&String> = reply.faults.iter().chain(replica_errors).collect();
            if errors.is_empty() {
                return;
            }
            assert!(!errors.iter().any(|error| error.contains("different books")), "{errors:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(2), consistent).await.expect("verification should pass");
}

fn restore(directory: &Path, configs: &mut [Config]) -> Result<backup::RestoreOutcome, BackupError> {
    backup::restore(directory, None, configs, None, &|_progress| {})
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_under_load_is_consistent_and_restorable() {
    let test_cluster = TestCluster::bootstrap_with(SHARDS, None, &limits()).await;
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    test_cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    // These accounts never change, so their pages are fetched only once.
    let idle: Vec<_> = (1_000..5_000).map(customer).collect();
    test_cluster.open_accounts(&idle).await;
    let fund = |number: u64| pay(u128::from(number), BANK, customer(number), 1_000_000);
    let funds: Vec<Transfer> = (1..=CUSTOMERS).map(fund).collect();
    test_cluster.client.create_transfers(&funds).await.unwrap();

    let load = Arc::new(PaymentLoadState {
        should_stop: AtomicBool::new(false),
        sent_payment_count: AtomicU64::new(0),
        acknowledged_payments: Mutex::default(),
    });
    let payers: Vec<_> =
        (0..4).map(|_| tokio::spawn(send_payments(test_cluster.client.clone(), load.clone()))).collect();
    let directory = tempfile::tempdir().unwrap();
    let ignore_progress = |_progress: BackupProgress| {};
    let (first, full_progress) =
        backup::take_backup(&test_cluster.client, directory.path(), false, &ignore_progress).await.unwrap();
    while load.acknowledged_payments.lock().unwrap().is_empty() && !payers.iter().all(JoinHandle::is_finished)
    {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let acknowledged = load.acknowledged_payments.lock().unwrap().clone();
    assert!(!acknowledged.is_empty(), "some payments should have been acknowledged");
    let report =
        backup::take_and_verify_backup(&test_cluster.client, directory.path(), true, &ignore_progress)
            .await
            .unwrap();
    assert!(report.shard_inconsistencies.is_empty(), "{report:?}");
    let (last, incremental_progress) = (report.manifest_name, report.progress);
    // The ledger is verified while payments continue.
    let reply = test_cluster.client.verify(&|_loans| {}).await.unwrap();
    let same_cluster = reply.members.iter().flat_map(|replica| &replica.faults);
    assert_eq!(reply.faults.iter().chain(same_cluster).collect::<Vec<_>>(), Vec::<&String>::new());
    load.should_stop.store(true, Ordering::Relaxed);
    for payer in payers {
        payer.await.unwrap();
    }
    assert!(first != last && full_progress.bytes_fetched > 0, "{first} {last}");
    assert!(
        incremental_progress.bytes_done == incremental_progress.bytes_total
            && incremental_progress.bytes_fetched < incremental_progress.bytes_total,
        "{incremental_progress:?}"
    );

    // Reusing the cluster id or a data directory in use is rejected, and the error gives the remedy.
    let mut same_cluster = test_cluster.configs.clone();
    assert!(
        restore(directory.path(), &mut same_cluster).unwrap_err().to_string().contains("needs its own id")
    );
    let restored_cluster = |configs: &mut [Config]| {
        for config in configs.iter_mut() {
            config.cluster_id = "feed".to_owned();
        }
        let restored = restore(directory.path(), configs).unwrap();
        assert_eq!((&restored.backup_name, &restored.restored_nodes[..]), (&last, &[1, 2, 3][..]));
        assert!(
            restore(directory.path(), configs)
                .unwrap_err()
                .to_string()
                .contains("already contains a node's data")
        );
    };
    let restored_cluster =
        TestCluster::start_uninitialised(Vec::new(), None, &limits(), restored_cluster).await;
    assert_consistent(&restored_cluster.client).await;
    let ids: Vec<_> = acknowledged.iter().map(|number| payment(*number).id).collect();
    for chunk in ids.chunks(4_000) {
        let found = restored_cluster.client.lookup_transfers(chunk).await.unwrap();
        assert!(found.iter().all(Option::is_some), "payments acknowledged before the backup must be in it");
    }
    // After all payments are resent, the balances match the original cluster: none was lost or counted twice.
    let all: Vec<Transfer> = (0..load.sent_payment_count.load(Ordering::Relaxed)).map(payment).collect();
    for chunk in all.chunks(500) {
        for outcome in restored_cluster.client.create_transfers(chunk).await.unwrap() {
            assert!(matches!(outcome.status, Status::Created | Status::Exists), "{:?}", outcome.status);
        }
    }
    assert_consistent(&restored_cluster.client).await;
    assert_eq!(balances(&restored_cluster).await, balances(&test_cluster).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_backup_is_reported_and_repaired_by_the_next() {
    let test_cluster = TestCluster::bootstrap_with(1, None, &limits()).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let directory = tempfile::tempdir().unwrap();
    let ignore_progress = |_progress: BackupProgress| {};
    backup::take_backup(&test_cluster.client, directory.path(), false, &ignore_progress).await.unwrap();
    let pages = directory.path().join("pages");
    let subdirectory = std::fs::read_dir(pages).unwrap().next().unwrap().unwrap().path();
    let page = std::fs::read_dir(subdirectory).unwrap().next().unwrap().unwrap().path();
    let mut bytes = std::fs::read(&page).unwrap();
    bytes[77] ^= 1;
    std::fs::write(&page, &bytes).unwrap();

    let target = tempfile::tempdir().unwrap();
    let mut configs = vec![Config {
        cluster_id: "feed".to_owned(),
        data_dir: target.path().join("data"),
        ..test_cluster.configs[0].clone()
    }];
    let error = restore(directory.path(), &mut configs).unwrap_err().to_string();
    assert!(
        error.contains("is corrupt") && error.contains(page.file_name().unwrap().to_str().unwrap()),
        "{error}"
    );
    std::fs::remove_file(&page).unwrap();
    let error = restore(directory.path(), &mut configs).unwrap_err().to_string();
    assert!(error.starts_with(page.to_str().unwrap()), "a missing file must also be named: {error}");
    let start_error = fen_cluster::Node::start(configs[0].clone()).await.err().unwrap().to_string();
    assert!(start_error.contains("a partially restored backup"), "{start_error}");
    let (_, progress) =
        backup::take_backup(&test_cluster.client, directory.path(), true, &ignore_progress).await.unwrap();
    assert!(progress.bytes_fetched > 0);
    restore(directory.path(), &mut configs).unwrap();

    // From the next backup on the directory is encrypted: restoring or adding a backup requires the key.
    let (key, newer, newest) = ("5a".repeat(32), "6b".repeat(32), "7c".repeat(32));
    let encrypted_with = |keys: &[&str]| {
        let keys = backup::Keys::read(&keys.join("\n")).unwrap();
        backup::BackupDirectory::from(directory.path()).with_encryption_keys(Some(keys))
    };
    let encrypted = || encrypted_with(&[&key]);
    let (_, progress) =
        backup::take_backup(&test_cluster.client, encrypted(), false, &ignore_progress).await.unwrap();
    assert!(progress.bytes_fetched > 0, "existing plaintext files must also be encrypted");
    backup::take_backup(&test_cluster.client, encrypted(), true, &ignore_progress).await.unwrap();
    configs[0].data_dir = target.path().join("sealed");
    assert!(restore(directory.path(), &mut configs).unwrap_err().to_string().contains("--key"));
    let error = backup::take_backup(&test_cluster.client, directory.path(), false, &ignore_progress)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("are encrypted"), "{error}");
    backup::restore(encrypted(), None, &configs, None, &ignore_progress).unwrap();

    // After a backup that reads everything, the new key alone can restore it.
    let both = || encrypted_with(&[&newer, &key]);
    back_up_until_directory_file_is_reused(&test_cluster.client, directory.path(), || {
        (encrypted_with(&[&key, &newer]), both())
    })
    .await;
    let error = backup::take_backup(&test_cluster.client, encrypted_with(&[&newer]), false, &ignore_progress)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("with a different key"), "{error}");
    backup::take_backup(&test_cluster.client, both(), true, &ignore_progress).await.unwrap();
    configs[0].data_dir = target.path().join("newer");
    backup::restore(encrypted_with(&[&newer]), None, &configs, None, &ignore_progress).unwrap();
    // A new backup is restorable even if the directory holds files encrypted with a lost key.
    std::fs::remove_dir_all(directory.path().join("contents")).unwrap();
    backup::take_backup(&test_cluster.client, encrypted_with(&[&newest]), false, &ignore_progress)
        .await
        .unwrap();
    configs[0].data_dir = target.path().join("newest");
    backup::restore(encrypted_with(&[&newest]), None, &configs, None, &ignore_progress).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn corruption_in_earlier_backup_is_reported_until_file_is_unreferenced() {
    let test_cluster = TestCluster::bootstrap_with(1, None, &limits()).await;
    let directory = tempfile::tempdir().unwrap();
    let take = async |reads_all| {
        backup::take_and_verify_backup(&test_cluster.client, directory.path(), reads_all, &|_progress| {})
            .await
            .unwrap()
    };
    let files = |subdirectory: &str| -> BTreeSet<PathBuf> {
        std::fs::read_dir(directory.path().join(subdirectory))
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect()
    };
    let first = directory.path().join(take(false).await.manifest_name);
    let first_contents = files("contents");
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    for file in &first_contents {
        std::fs::write(file, vec![0; std::fs::read(file).unwrap().len()]).unwrap();
    }
    take(false).await;
    let target = tempfile::tempdir().unwrap();
    let data_dir = target.path().join("data");
    let mut configs =
        vec![Config { cluster_id: "feed".to_owned(), data_dir, ..test_cluster.configs[0].clone() }];
    restore(directory.path(), &mut configs).expect("a new backup must not depend on a corrupt contents list");

    let corrupt = take(true).await.corrupt_files;
    assert!(
        !corrupt.is_empty() && corrupt.iter().all(|path| first_contents.contains(Path::new(path))),
        "{corrupt:?}"
    );
    assert_eq!(take(false).await.corrupt_files, corrupt, "every backup run must report it");
    for path in corrupt.iter().map(PathBuf::from).chain([directory.path().join("DAMAGED")]) {
        std::fs::remove_file(path).unwrap();
    }
    assert_eq!(take(false).await.corrupt_files, corrupt, "a missing file must be reported immediately");
    std::fs::write(&first, "{").unwrap();
    assert_eq!(take(false).await.corrupt_files, [first.display().to_string()]);
    std::fs::remove_file(first).unwrap();
    std::fs::write(directory.path().join("contents").join("0".repeat(64)), "rot").unwrap();
    std::fs::write(directory.path().join("notes.json"), "{}").unwrap();
    assert_eq!(take(true).await.corrupt_files, Vec::<String>::new());
}

/// Overlapping backups can complete in either order, and a restore takes the last name.
#[tokio::test(flavor = "multi_thread")]
async fn backup_is_named_by_its_snapshot_and_not_by_its_completion() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let directory = tempfile::tempdir().unwrap();
    let now = || jiff::Timestamp::now().strftime("%Y-%m-%dT%H-%M-%S%.3fZ").to_string();
    let last_progress_at = Mutex::new(String::new());
    let on_progress = |_progress: BackupProgress| {
        let time = now();
        // The backup must complete in a later millisecond.
        while now() == time {}
        *last_progress_at.lock().unwrap() = time;
    };
    let (name, _) =
        backup::take_backup(&test_cluster.client, directory.path(), false, &on_progress).await.unwrap();
    let (named_at, _hash) = name.rsplit_once('-').unwrap();
    assert!(named_at <= last_progress_at.lock().unwrap().as_str(), "{name}");
}

/// Returns the configurations of a new cluster with data directories in `target`.
fn new_cluster_configs(test_cluster: &TestCluster, target: &Path) -> Vec<Config> {
    let new_config = |config: &Config| Config {
        cluster_id: "feed".to_owned(),
        data_dir: target.join(config.node_id.to_string()),
        ..config.clone()
    };
    test_cluster.configs.iter().map(new_config).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_requires_the_key_if_the_latest_backup_is_corrupt() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let directory = tempfile::tempdir().unwrap();
    let take = async |key: Option<&str>| {
        let keys = key.map(|key| backup::Keys::read(&key.repeat(32)).unwrap());
        let backups = backup::BackupDirectory::from(directory.path()).with_encryption_keys(keys);
        backup::take_backup(&test_cluster.client, backups, false, &|_progress| {}).await
    };
    for is_manifest_corrupt in [false, true] {
        let mut path = directory.path().join(take(Some("5a")).await.unwrap().0);
        if !is_manifest_corrupt {
            let manifest: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
            path = directory.path().join("contents").join(manifest["directory"].as_str().unwrap());
        }
        std::fs::write(path, "").unwrap();
        let error = take(None).await.unwrap_err().to_string();
        assert!(error.contains("specify the key with --key"), "{error}");
        let error = take(Some("6b")).await.unwrap_err().to_string();
        assert!(error.contains("with a different key"), "{error}");
    }
    take(Some("5a")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_does_not_reuse_a_file_that_is_known_to_be_corrupt() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let (directory, target) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    backup::take_backup(&test_cluster.client, directory.path(), false, &|_progress| {}).await.unwrap();
    let mut names = Vec::new();
    for subdirectory in std::fs::read_dir(directory.path().join("pages")).unwrap() {
        for page in std::fs::read_dir(subdirectory.unwrap().path()).unwrap().map(Result::unwrap) {
            let mut bytes = std::fs::read(page.path()).unwrap();
            bytes[77] ^= 1;
            std::fs::write(page.path(), bytes).unwrap();
            names.push(page.file_name().into_string().unwrap());
        }
    }
    std::fs::write(directory.path().join("DAMAGED"), names.join("\n")).unwrap();
    let (name, progress) =
        backup::take_backup(&test_cluster.client, directory.path(), false, &|_progress| {}).await.unwrap();
    assert!(progress.bytes_fetched > 0, "the corrupt pages must be fetched again");
    let restored = restore(directory.path(), &mut new_cluster_configs(&test_cluster, target.path())).unwrap();
    assert_eq!(restored.backup_name, name);
    assert_eq!(restored.restored_nodes, [1, 2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_reports_unmounted_archive_disk() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let client = &test_cluster.client;
    let payments: Vec<Transfer> = (1..=66_000).map(|id| pay(id, BANK, customer(1), 1)).collect();
    for batch in payments.chunks(fen_book::EVENTS_MAX) {
        client.create_transfers(batch).await.unwrap();
    }
    let is_archived = async {
        let mut moved = 0;
        while moved < 3 {
            let replicas = client.archive(fen_book::BusinessDate::new(80_000)).await.unwrap();
            moved += replicas.iter().map(|replica| replica.moved).sum::<u32>();
        }
    };
    tokio::time::timeout(Duration::from_mins(1), is_archived)
        .await
        .expect("each replica should seal a segment");
    let rename = |from: &str, to: &str| {
        for config in &test_cluster.configs {
            let journal = config.data_dir.join("shards/1/journal");
            std::fs::rename(journal.join(from), journal.join(to)).unwrap();
        }
    };
    let (directory, ignore_progress) = (tempfile::tempdir().unwrap(), |_progress: BackupProgress| {});
    // A replica that still has the file open would serve it to the others' scrub, which repairs their copies.
    // An unmounted disk serves nothing, so empty the files too.
    rename("archive", "away");
    let away = test_cluster.configs.iter().map(|config| config.data_dir.join("shards/1/journal/away"));
    let files = away.flat_map(|away| std::fs::read_dir(away).unwrap()).map(|entry| entry.unwrap().path());
    let files: Vec<(Vec<u8>, PathBuf)> =
        files.filter(|path| path.is_file()).map(|path| (std::fs::read(&path).unwrap(), path)).collect();
    for (_, path) in &files {
        std::fs::write(path, b"").unwrap();
    }
    let error =
        backup::take_backup(client, directory.path(), false, &ignore_progress).await.unwrap_err().to_string();
    assert!(error.contains("shard 1 on node") && error.contains("check that it is available"), "{error}");
    for (bytes, path) in &files {
        std::fs::write(path, bytes).unwrap();
    }
    rename("away", "archive");
    backup::take_backup(client, directory.path(), false, &ignore_progress).await.unwrap();
}

/// Returns whether the first responding node reports that its replica of the first shard is blocked.
async fn reports_blocked_replica(client: &Client) -> bool {
    let (_, findings) = client.health_with_findings().await.unwrap();
    findings.iter().any(|finding| finding.code == FindingCode::ReplicaBlocked && finding.shard == Some(1))
}

/// Renames an entry of the first shard's journal directory on every node.
fn rename_in_journals(test_cluster: &TestCluster, from: &str, to: &str) {
    for config in &test_cluster.configs {
        let journal = config.data_dir.join("shards/1/journal");
        std::fs::rename(journal.join(from), journal.join(to)).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn archive_that_is_missing_at_the_start_fails_backups_and_delays_old_retries() {
    let mut test_cluster = TestCluster::bootstrap_with(1, None, &limits()).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let client = test_cluster.client.clone();
    // The payments after the first segment take every replica's checkpoint past it.
    let payments: Vec<Transfer> = (1..=120_000).map(|id| pay(id, BANK, customer(1), 1)).collect();
    for batch in payments.chunks(fen_book::EVENTS_MAX) {
        client.create_transfers(batch).await.unwrap();
    }
    let is_archived = async {
        let mut moved = 0;
        while moved < 3 {
            let replicas = client.archive(fen_book::BusinessDate::new(80_000)).await.unwrap();
            moved += replicas.iter().map(|replica| replica.moved).sum::<u32>();
        }
    };
    tokio::time::timeout(Duration::from_mins(1), is_archived)
        .await
        .expect("each replica should seal a segment");
    for index in 0..3 {
        test_cluster.stop(index).await;
    }
    rename_in_journals(&test_cluster, "archive", "away");
    for index in 0..3 {
        test_cluster.start(index).await;
    }
    let status = test_cluster::post(&client, pay(200_000, BANK, customer(1), 1)).await;
    assert!(matches!(status, Status::Created | Status::Exists), "{status}");
    let (directory, ignore_progress) = (tempfile::tempdir().unwrap(), |_progress: BackupProgress| {});
    let error = backup::take_backup(&client, directory.path(), false, &ignore_progress)
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("segment 0 is missing"), "{error}");

    // The timeout only gives a request time to reach the leader: it cannot complete without the archive.
    let retry = test_cluster::post(&client, payments[0]);
    assert!(tokio::time::timeout(Duration::from_secs(1), retry).await.is_err());
    let status = test_cluster::post(&client, pay(200_001, BANK, customer(1), 1)).await;
    assert!(
        matches!(status, Status::Created | Status::Exists),
        "the retry pauses no other payment: {status}"
    );
    // The leader does not check an imported account's timestamp, so this command waits in the log.
    let imported = [Account {
        id: customer(2),
        flags: AccountFlags::IMPORTED,
        timestamp: Timestamp::new(1),
        ..Account::default()
    }];
    let is_reported =
        test_cluster::wait_until("the wait is reported", async || reports_blocked_replica(&client).await);
    tokio::select! {
        result = client.create_accounts(&imported) => panic!("the command did not wait: {result:?}"),
        () = is_reported => {}
    }
    // A waiting replica can shut down.
    test_cluster.stop(0).await;
    rename_in_journals(&test_cluster, "away", "archive");
    test_cluster.start(0).await;
    assert_eq!(test_cluster::post(&client, payments[0]).await, Status::Exists);
    assert_eq!(test_cluster.balance(customer(1)).await, 120_002);
    test_cluster::wait_until("the report ends", async || !reports_blocked_replica(&client).await).await;
    backup::take_backup(&client, directory.path(), false, &ignore_progress).await.unwrap();
}
