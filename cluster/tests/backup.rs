//! A backup of three nodes under load, and a new cluster out of it: what was answered before is there, nothing is there
//! twice, and what was on its way between shards comes to its end.

#![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

use crate::test_cluster;

use fen_api::Client;
use fen_book::{CreateTransferStatus as Status, TimeoutSeconds, Transfer, TransferFlags};
use fen_cluster::backup::{self, BackupFault, Progress};
use fen_cluster::{Config, Limits};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_cluster::{BANK, TestCluster, customer, pay};

const SHARDS: u32 = 3;
const CUSTOMERS: u64 = 40;
/// Payments of one call, and how many there are at most: a slow machine need not send them all again.
const BATCH: u64 = 10;
const PAYMENTS_MAX: u64 = 4_000;

fn limits() -> Limits {
    Limits { replay_mb: 1, ..Limits::default() }
}

/// The payment with this number: between customers of any two shards, every seventh of them only reserved.
fn payment(number: u64) -> Transfer {
    let (debit, credit) = (number % CUSTOMERS, (number * 7 + 1) % CUSTOMERS);
    let credit = if credit == debit { (credit + 1) % CUSTOMERS } else { credit };
    let plain = pay(u128::from(1_000 + number), customer(debit + 1), customer(credit + 1), 1);
    if number.is_multiple_of(7) {
        return Transfer { flags: TransferFlags::PENDING, timeout: TimeoutSeconds::new(3_600), ..plain };
    }
    plain
}

/// Everybody who pays, and what came of it.
struct Load {
    stop: AtomicBool,
    /// All payments below this number may have been sent.
    sent: AtomicU64,
    answered: Mutex<Vec<u64>>,
}

async fn pay_on(client: Client, load: Arc<Load>) {
    while !load.stop.load(Ordering::Relaxed) && load.sent.load(Ordering::Relaxed) < PAYMENTS_MAX {
        let first = load.sent.fetch_add(BATCH, Ordering::Relaxed);
        let batch: Vec<Transfer> = (first..first + BATCH).map(payment).collect();
        for outcome in client.create_transfers(&batch).await.unwrap() {
            assert!(matches!(outcome.status, Status::Created | Status::Exists), "{:?}", outcome.status);
        }
        load.answered.lock().unwrap().extend(first..first + BATCH);
    }
}

async fn balances(test_cluster: &TestCluster) -> Vec<(u128, u128, u128, u128)> {
    let ids: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    let accounts = test_cluster.client.lookup_accounts(&ids).await.unwrap();
    let four = |account: fen_book::Account| {
        let posted = (account.debits_posted.get(), account.credits_posted.get());
        (posted.0, posted.1, account.debits_pending.get(), account.credits_pending.get())
    };
    accounts.into_iter().map(|account| four(account.unwrap())).collect()
}

/// Waits until the cluster finds nothing wrong: while a step between shards is due, it says so.
async fn is_sound(client: &Client) {
    let sound = async {
        loop {
            let reply = client.verify(&|_loans| {}).await.unwrap();
            let own = reply.members.iter().flat_map(|member| &member.faults);
            let faults: Vec<&String> = reply.faults.iter().chain(own).collect();
            if faults.is_empty() {
                return;
            }
            assert!(!faults.iter().any(|fault| fault.contains("different books")), "{faults:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), sound).await.expect("nothing is found wrong");
}

fn restore(folder: &Path, configs: &mut [Config]) -> Result<backup::Restored, BackupFault> {
    backup::restore(folder, None, configs, None, &|_progress| {})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_under_load_is_one_moment_and_founds_a_cluster() {
    let test_cluster = TestCluster::found_with(SHARDS, None, &limits()).await;
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    test_cluster.open(&[&[BANK][..], &customers].concat()).await;
    // They never pay: their pages are fetched once.
    let idle: Vec<_> = (1_000..5_000).map(customer).collect();
    test_cluster.open(&idle).await;
    let fund = |number: u64| pay(u128::from(number), BANK, customer(number), 1_000_000);
    let funds: Vec<Transfer> = (1..=CUSTOMERS).map(fund).collect();
    test_cluster.client.create_transfers(&funds).await.unwrap();

    let load =
        Arc::new(Load { stop: AtomicBool::new(false), sent: AtomicU64::new(0), answered: Mutex::default() });
    let paying: Vec<_> =
        (0..4).map(|_| tokio::spawn(pay_on(test_cluster.client.clone(), load.clone()))).collect();
    let folder = tempfile::tempdir().unwrap();
    let unheard = |_progress: Progress| {};
    let (first, whole) = backup::take(&test_cluster.client, folder.path(), false, &unheard).await.unwrap();
    let answered = load.answered.lock().unwrap().clone();
    assert!(!answered.is_empty(), "there was traffic");
    let taken = backup::take_checked(&test_cluster.client, folder.path(), true, &unheard).await.unwrap();
    assert!(taken.is_checked && taken.faults.is_empty(), "{taken:?}");
    let (last, added) = (taken.name, taken.progress);
    // The books are added up while payments go on.
    let reply = test_cluster.client.verify(&|_loans| {}).await.unwrap();
    let own = reply.members.iter().flat_map(|member| &member.faults);
    assert_eq!(reply.faults.iter().chain(own).collect::<Vec<_>>(), Vec::<&String>::new());
    load.stop.store(true, Ordering::Relaxed);
    for payer in paying {
        payer.await.unwrap();
    }
    assert!(first != last && whole.bytes_fetched > 0, "{first} {last}");
    assert!(added.bytes_done == added.bytes && added.bytes_fetched < added.bytes, "{added:?}");

    // The same cluster's id, or a folder in use: refused with the repair.
    let mut own = test_cluster.configs.clone();
    assert!(restore(folder.path(), &mut own).unwrap_err().to_string().contains("an id of its own"));
    let anew = |configs: &mut [Config]| {
        for config in configs.iter_mut() {
            config.cluster = "feed".to_owned();
        }
        let restored = restore(folder.path(), configs).unwrap();
        assert_eq!((&restored.backup, &restored.nodes[..]), (&last, &[1, 2, 3][..]));
        assert!(restore(folder.path(), configs).unwrap_err().to_string().contains("it holds a node's data"));
    };
    let anew = TestCluster::started(Vec::new(), None, &limits(), anew).await;
    is_sound(&anew.client).await;
    let ids: Vec<_> = answered.iter().map(|number| payment(*number).id).collect();
    for some in ids.chunks(4_000) {
        let found = anew.client.lookup_transfers(some).await.unwrap();
        assert!(found.iter().all(Option::is_some), "what was answered before the backup is in it");
    }
    // Sent once more, all payments come to what the first cluster has: none was lost, none counts twice.
    let all: Vec<Transfer> = (0..load.sent.load(Ordering::Relaxed)).map(payment).collect();
    for some in all.chunks(500) {
        for outcome in anew.client.create_transfers(some).await.unwrap() {
            assert!(matches!(outcome.status, Status::Created | Status::Exists), "{:?}", outcome.status);
        }
    }
    is_sound(&anew.client).await;
    assert_eq!(balances(&anew).await, balances(&test_cluster).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_backup_is_named_and_mended_by_the_next() {
    let test_cluster = TestCluster::found_with(1, None, &limits()).await;
    test_cluster.open(&[BANK, customer(1)]).await;
    let folder = tempfile::tempdir().unwrap();
    let unheard = |_progress: Progress| {};
    backup::take(&test_cluster.client, folder.path(), false, &unheard).await.unwrap();
    let pages = folder.path().join("pages");
    let some = std::fs::read_dir(pages).unwrap().next().unwrap().unwrap().path();
    let page = std::fs::read_dir(some).unwrap().next().unwrap().unwrap().path();
    let mut bytes = std::fs::read(&page).unwrap();
    bytes[77] ^= 1;
    std::fs::write(&page, &bytes).unwrap();

    let elsewhere = tempfile::tempdir().unwrap();
    let mut configs = vec![Config {
        cluster: "feed".to_owned(),
        data: elsewhere.path().join("data"),
        ..test_cluster.configs[0].clone()
    }];
    let fault = restore(folder.path(), &mut configs).unwrap_err().to_string();
    assert!(
        fault.contains("is damaged") && fault.contains(page.file_name().unwrap().to_str().unwrap()),
        "{fault}"
    );
    std::fs::remove_file(&page).unwrap();
    let fault = restore(folder.path(), &mut configs).unwrap_err().to_string();
    assert!(fault.starts_with(page.to_str().unwrap()), "what is gone is named, too: {fault}");
    let refused = fen_cluster::Node::start(configs[0].clone()).await.err().unwrap().to_string();
    assert!(refused.contains("half a restored backup"), "{refused}");
    let (_, progress) = backup::take(&test_cluster.client, folder.path(), true, &unheard).await.unwrap();
    assert!(progress.bytes_fetched > 0);
    restore(folder.path(), &mut configs).unwrap();

    // Encrypted from the next one on: nobody opens it, or goes on without, who has no key.
    let (key, newer, newest) = ("5a".repeat(32), "6b".repeat(32), "7c".repeat(32));
    let sealed_by = |keys: &[&str]| {
        let keys = backup::Keys::read(&keys.join("\n")).unwrap();
        backup::Folder::from(folder.path()).with_keys(Some(keys))
    };
    let sealed = || sealed_by(&[&key]);
    let (_, progress) = backup::take(&test_cluster.client, sealed(), false, &unheard).await.unwrap();
    assert!(progress.bytes_fetched > 0, "what lay there in the clear is encrypted, too");
    backup::take(&test_cluster.client, sealed(), true, &unheard).await.unwrap();
    configs[0].data = elsewhere.path().join("sealed");
    assert!(restore(folder.path(), &mut configs).unwrap_err().to_string().contains("--key"));
    let fault = backup::take(&test_cluster.client, folder.path(), false, &unheard).await.unwrap_err();
    assert!(fault.to_string().contains("are encrypted"), "{fault}");
    backup::restore(sealed(), None, &configs, None, &unheard).unwrap();

    // A new key alone opens all of the last backup once all was read.
    let both = || sealed_by(&[&newer, &key]);
    backup::take(&test_cluster.client, both(), false, &unheard).await.unwrap();
    let fault = backup::take(&test_cluster.client, sealed_by(&[&newer]), false, &unheard).await.unwrap_err();
    assert!(fault.to_string().contains("with another key"), "{fault}");
    backup::take(&test_cluster.client, both(), true, &unheard).await.unwrap();
    configs[0].data = elsewhere.path().join("newer");
    backup::restore(sealed_by(&[&newer]), None, &configs, None, &unheard).unwrap();
    // Whatever lies there under a key that is gone, a backup that is taken can be restored.
    std::fs::remove_dir_all(folder.path().join("contents")).unwrap();
    backup::take(&test_cluster.client, sealed_by(&[&newest]), false, &unheard).await.unwrap();
    configs[0].data = elsewhere.path().join("newest");
    backup::restore(sealed_by(&[&newest]), None, &configs, None, &unheard).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_to_an_earlier_backup_is_told_every_night_until_nobody_needs_the_file() {
    let test_cluster = TestCluster::found_with(1, None, &limits()).await;
    let folder = tempfile::tempdir().unwrap();
    let take = async |reads_all| {
        backup::take_checked(&test_cluster.client, folder.path(), reads_all, &|_progress| {}).await.unwrap()
    };
    let files = |of: &str| -> BTreeSet<PathBuf> {
        std::fs::read_dir(folder.path().join(of)).unwrap().map(|entry| entry.unwrap().path()).collect()
    };
    let first = folder.path().join(take(false).await.name);
    let of_first = files("contents");
    test_cluster.open(&[BANK, customer(1)]).await;
    for file in &of_first {
        std::fs::write(file, vec![0; std::fs::read(file).unwrap().len()]).unwrap();
    }
    take(false).await;
    let elsewhere = tempfile::tempdir().unwrap();
    let data = elsewhere.path().join("data");
    let mut configs = vec![Config { cluster: "feed".to_owned(), data, ..test_cluster.configs[0].clone() }];
    restore(folder.path(), &mut configs).expect("a new backup counts on no list that has rotted");

    let damaged = take(true).await.damaged;
    assert!(
        !damaged.is_empty() && damaged.iter().all(|path| of_first.contains(Path::new(path))),
        "{damaged:?}"
    );
    assert_eq!(take(false).await.damaged, damaged, "whichever night it is");
    for path in damaged.iter().map(PathBuf::from).chain([folder.path().join("DAMAGED")]) {
        std::fs::remove_file(path).unwrap();
    }
    assert_eq!(take(false).await.damaged, damaged, "what is gone is missed at once");
    std::fs::write(&first, "{").unwrap();
    assert_eq!(take(false).await.damaged, [first.display().to_string()]);
    std::fs::remove_file(first).unwrap();
    std::fs::write(folder.path().join("contents").join("0".repeat(64)), "rot").unwrap();
    std::fs::write(folder.path().join("notes.json"), "{}").unwrap();
    assert_eq!(take(true).await.damaged, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_says_that_the_disk_of_archived_history_is_away() {
    let test_cluster = TestCluster::found(1, None).await;
    test_cluster.open(&[BANK, customer(1)]).await;
    let client = &test_cluster.client;
    let payments: Vec<Transfer> = (1..=66_000).map(|id| pay(id, BANK, customer(1), 1)).collect();
    for batch in payments.chunks(fen_book::EVENTS_MAX) {
        client.create_transfers(batch).await.unwrap();
    }
    let is_archived = async {
        let mut moved = 0;
        while moved < 3 {
            let members = client.archive(fen_book::BusinessDate::new(80_000)).await.unwrap();
            moved += members.iter().map(|member| member.moved).sum::<u32>();
        }
    };
    tokio::time::timeout(Duration::from_mins(1), is_archived).await.expect("each member seals a segment");
    let rename = |from: &str, to: &str| {
        for config in &test_cluster.configs {
            let journal = config.data.join("shards/1/journal");
            std::fs::rename(journal.join(from), journal.join(to)).unwrap();
        }
    };
    let (folder, unheard) = (tempfile::tempdir().unwrap(), |_progress: Progress| {});
    rename("archive", "away");
    let fault = backup::take(client, folder.path(), false, &unheard).await.unwrap_err().to_string();
    assert!(fault.contains("shard 1 on node") && fault.contains("there?"), "{fault}");
    rename("away", "archive");
    backup::take(client, folder.path(), false, &unheard).await.unwrap();
}
