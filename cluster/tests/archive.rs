//! Point-in-time restore. Three nodes archive their logs while payments cross two shards and a leader fails.
//! Each restored cluster must match the original at the target time: payments acknowledged before it exist,
//! payments sent after it do not, and the ledger balances.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::test_cluster;

use data_encoding::HEXLOWER;
use fen_api::{Client, wire};
use fen_book::{CreateTransferStatus as Status, Transfer};
use fen_cluster::backup::{self, BackupProgress, RestorableSpan, RestorePoint};
use fen_cluster::{ArchiveConfig, Config, NodeResourceLimits};
use fen_ledger::shard::CheckpointHeader;
use fen_store::log_archive::{LogRange, range_directory};
use sha2::{Digest as _, Sha256};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{SystemTime, UNIX_EPOCH};
use test_cluster::{BANK, TestCluster, customer, pay, wait_until};
use zerocopy::{FromBytes as _, IntoBytes as _};

const CUSTOMERS: u64 = 40;
/// Payments per call.
const PAYMENTS_PER_CALL: u64 = 5;
/// Minimum number of payments between two restore points.
const PAYMENTS_BETWEEN_RESTORE_POINTS: u64 = 100;
/// The last log index of the first block of archive files, which are merged when it is archived.
const FIRST_BLOCK_LAST_INDEX: u64 = 4_095;

fn now() -> u64 {
    u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos()).unwrap()
}

fn ignore_progress(_progress: BackupProgress) {}

/// Returns the payment with this number, between customers on any two shards.
fn payment(number: u64) -> Transfer {
    let (debit, credit) = (number % CUSTOMERS, (number * 7 + 1) % CUSTOMERS);
    let credit = if credit == debit { (credit + 1) % CUSTOMERS } else { credit };
    pay(u128::from(1_000 + number), customer(debit + 1), customer(credit + 1), 1)
}

/// A call: its first payment number, its send time and its response time.
type TimedPaymentCall = (u64, u64, u64);

#[derive(Default)]
struct PaymentLoadState {
    should_stop: AtomicBool,
    next_payment_number: AtomicU64,
    calls: Mutex<Vec<TimedPaymentCall>>,
}

async fn send_payments(client: Client, load: Arc<PaymentLoadState>) {
    while !load.should_stop.load(Ordering::Relaxed) {
        let first = load.next_payment_number.fetch_add(PAYMENTS_PER_CALL, Ordering::Relaxed);
        let batch: Vec<Transfer> = (first..first + PAYMENTS_PER_CALL).map(payment).collect();
        let sent_at = now();
        for outcome in client.create_transfers(&batch).await.unwrap() {
            assert!(matches!(outcome.status, Status::Created | Status::Exists), "{:?}", outcome.status);
        }
        load.calls.lock().unwrap().push((first, sent_at, now()));
    }
}

/// Waits for some more payments and returns the current time.
async fn wait_for_payments(load: &PaymentLoadState) -> u64 {
    let calls = || u64::try_from(load.calls.lock().unwrap().len()).unwrap();
    let enough = calls() + PAYMENTS_BETWEEN_RESTORE_POINTS / PAYMENTS_PER_CALL;
    wait_until("payments should continue", async || calls() >= enough).await;
    now()
}

async fn assert_consistent(client: &Client) {
    wait_until("verification should pass", async || {
        let reply = client.verify(&|_loans| {}).await.unwrap();
        reply.faults.is_empty() && reply.members.iter().all(|replica| replica.faults.is_empty())
    })
    .await;
    for ledger in client.trial_balance().await.unwrap().ledgers {
        assert_eq!(ledger.debits_posted, ledger.credits_posted);
        assert_eq!(ledger.debits_pending, ledger.credits_pending);
    }
}

/// Starts a cluster with two shards, a log archive and funded customers.
async fn bootstrap(archive: &Path) -> TestCluster {
    let archive = ArchiveConfig { interval_seconds: 1, ..ArchiveConfig::for_directory(archive) };
    let archived = |configs: &mut [Config]| {
        for config in configs {
            config.archive = Some(archive.clone());
        }
    };
    // Forces frequent checkpoints and log purges.
    let limits = NodeResourceLimits {
        checkpoint_after_log_mb: 1,
        retained_log_entries: 1,
        ..NodeResourceLimits::default()
    };
    let test_cluster = TestCluster::start_uninitialised(Vec::new(), None, &limits, archived).await;
    let entries = test_cluster.configs.iter().map(|config| wire::Node {
        id: config.node_id,
        peer_address: config.peer_address.to_string(),
        client_address: config.client_address.to_string(),
    });
    test_cluster.client.init(entries.collect(), 2).await.unwrap();
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    test_cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    let fund = |number: u64| pay(u128::from(number), BANK, customer(number), 1_000_000);
    test_cluster.client.create_transfers(&(1..=CUSTOMERS).map(fund).collect::<Vec<_>>()).await.unwrap();
    test_cluster
}

/// Returns the first and last log index of each file in a group's first archive directory, in ascending order.
fn archived_ranges(archive: &Path, group: u32) -> Vec<(u64, u64)> {
    let directory = archive.join(format!("{:0>32}/{group}", "c0ffee")).join(range_directory(0));
    let Ok(files) = fs::read_dir(directory) else { return Vec::new() };
    let mut ranges: Vec<(u64, u64)> =
        files.filter_map(|file| LogRange::parse_name(file.unwrap().file_name().to_str()?)).collect();
    ranges.sort_unstable();
    ranges
}

async fn wait_for_first_archive_files(archive: &Path) {
    wait_until("every log should be archived", async || {
        (0..=2).all(|group| !archived_ranges(archive, group).is_empty())
    })
    .await;
}

/// Waits until the backups and the archive pass verification and can restore a point in time.
async fn wait_until_restorable(backups: &Path, archive: &Path, time: u64) {
    wait_until("the logs should be archived", async || {
        backup::find_restorable_span(backups, archive, false).is_ok_and(|span| {
            span.corrupt_files.is_empty()
                && span.restorable_time_ranges_ns.first().is_some_and(|(_, until)| *until > time)
        })
    })
    .await;
}

/// Restores a new cluster to the state of the original at a point in time.
async fn restore_cluster_at(backups: &Path, restore_point: &RestorePoint) -> TestCluster {
    let restore = |configs: &mut [Config]| {
        for config in configs.iter_mut() {
            "feed".clone_into(&mut config.cluster_id);
        }
        let restored =
            backup::restore_to_point_in_time(backups, (None, restore_point), configs, None, &ignore_progress)
                .unwrap();
        assert_eq!((restored.shard_count, &restored.restored_nodes[..]), (2, &[1, 2, 3][..]));
    };
    TestCluster::start_uninitialised(Vec::new(), None, &NodeResourceLimits::default(), restore).await
}

async fn assert_restored_payments(
    test_cluster: &TestCluster,
    restore_point: u64,
    calls: &[TimedPaymentCall],
) {
    assert_consistent(&test_cluster.client).await;
    let ids: Vec<_> = calls
        .iter()
        .flat_map(|(first, ..)| *first..first + PAYMENTS_PER_CALL)
        .map(|number| payment(number).id)
        .collect();
    let mut all_found = Vec::new();
    for chunk in ids.chunks(1_000) {
        all_found.extend(test_cluster.client.lookup_transfers(chunk).await.unwrap());
    }
    assert_eq!(all_found.len(), ids.len());
    for ((_, sent_at, acked_at), found) in
        calls.iter().zip(all_found.chunks(usize::try_from(PAYMENTS_PER_CALL).unwrap()))
    {
        if *acked_at < restore_point {
            assert!(
                found.iter().all(Option::is_some),
                "acknowledged {} ns before the restore point",
                restore_point - acked_at
            );
        } else if *sent_at > restore_point {
            assert!(
                found.iter().all(Option::is_none),
                "sent {} ns after the restore point",
                sent_at - restore_point
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn point_in_time_restore_is_consistent() {
    let (backups, archive) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut test_cluster = bootstrap(archive.path()).await;

    let load = Arc::new(PaymentLoadState::default());
    let payers: Vec<_> =
        (0..3).map(|_| tokio::spawn(send_payments(test_cluster.client.clone(), load.clone()))).collect();
    wait_for_payments(&load).await;
    let before = now();
    backup::take_backup(&test_cluster.client, backups.path(), false, &ignore_progress).await.unwrap();
    let mut restore_points = vec![wait_for_payments(&load).await];
    let leader = test_cluster.leader_of(1).unwrap();
    test_cluster.kill(leader);
    restore_points.push(wait_for_payments(&load).await);
    test_cluster.start(leader).await;
    restore_points.push(wait_for_payments(&load).await);
    wait_for_payments(&load).await;
    load.should_stop.store(true, Ordering::Relaxed);
    for payer in payers {
        payer.await.unwrap();
    }
    let calls = load.calls.lock().unwrap().clone();

    let (last, span) = (restore_points[2], |removes| {
        backup::find_restorable_span(backups.path(), archive.path(), removes).unwrap()
    });
    wait_until("the logs should be archived", async || span(false).restorable_time_ranges_ns[0].1 > last)
        .await;
    let RestorableSpan { restorable_time_ranges_ns: spans, corrupt_files, .. } = span(true);
    assert!(
        spans.len() == 1 && spans[0].0 > before && corrupt_files.is_empty(),
        "{spans:?} {corrupt_files:?}"
    );
    // An unmounted directory is an error, not an empty archive.
    let unmounted = backup::find_restorable_span(backups.path(), &archive.path().join("away"), false);
    assert!(matches!(unmounted, Err(backup::BackupError::File { .. })), "{unmounted:?}");
    // Times before the backup or in the future cannot be restored.
    let at = |target_time_ns| RestorePoint { target_time_ns, log_archive_path: archive.path().to_owned() };
    let restore_error = |restore_point| {
        let configs = [Config { cluster_id: "feed".to_owned(), ..test_cluster.configs[0].clone() }];
        let restored = backup::restore_to_point_in_time(
            backups.path(),
            (None, &at(restore_point)),
            &configs,
            None,
            &ignore_progress,
        );
        restored.unwrap_err().to_string()
    };
    assert!(restore_error(before).contains("no backup was taken before"), "{}", restore_error(before));
    let future_error = restore_error(now() + 3_600_000_000_000);
    assert!(future_error.contains("no later point in time can be restored"), "{future_error}");

    for restore_point in restore_points {
        let restored_cluster = restore_cluster_at(backups.path(), &at(restore_point)).await;
        assert_restored_payments(&restored_cluster, restore_point, &calls).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn archiving_continues_and_restores_across_a_merged_block() {
    let (backups, archive) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (backups, archive) = (backups.path(), archive.path());
    let test_cluster = bootstrap(archive).await;
    wait_for_first_archive_files(archive).await;
    let first_file = archived_ranges(archive, 1)[0];
    backup::take_backup(&test_cluster.client, backups, false, &ignore_progress).await.unwrap();

    let load = Arc::new(PaymentLoadState::default());
    let payer = tokio::spawn(send_payments(test_cluster.client.clone(), load.clone()));
    let within_block = wait_for_payments(&load).await;
    while test_cluster.shard_status(0).applied_index <= FIRST_BLOCK_LAST_INDEX {
        wait_for_payments(&load).await;
    }
    wait_until("the block's files should be merged", async || {
        let ranges = archived_ranges(archive, 1);
        ranges.contains(&(first_file.0, FIRST_BLOCK_LAST_INDEX)) && !ranges.contains(&first_file)
    })
    .await;
    wait_for_payments(&load).await;
    load.should_stop.store(true, Ordering::Relaxed);
    payer.await.unwrap();
    let (after_all_payments, calls) = (now(), load.calls.lock().unwrap().clone());

    wait_until_restorable(backups, archive, after_all_payments).await;
    for target_time_ns in [within_block, after_all_payments] {
        let restore_point = RestorePoint { target_time_ns, log_archive_path: archive.to_owned() };
        let restored_cluster = restore_cluster_at(backups, &restore_point).await;
        assert_restored_payments(&restored_cluster, target_time_ns, &calls).await;
    }
}

/// Copies a backup that has no history segments, and makes shard 1's checkpoint in the copy depend on `count` of
/// them. The copy matches all its hashes. Its name starts with `year`. Returns the path of its manifest.
fn copy_with_omitted_segments(backups: &Path, name: &str, year: u16, count: u32) -> PathBuf {
    // The checkpoint's header follows the fixed prefix of the contents list.
    const HEADER_OFFSET: usize = 24;
    let sha256_hex = |bytes: &[u8]| HEXLOWER.encode(&Sha256::digest(bytes));
    let manifest = fs::read_to_string(backups.join(name)).unwrap();
    let parsed: serde_json::Value = serde_json::from_str(&manifest).unwrap();
    let shard = parsed["shards"].as_array().unwrap().iter().find(|shard| shard["group"] == 1).unwrap();
    let old_hash = shard["contents"].as_str().unwrap();

    let mut list = fs::read(backups.join("contents").join(old_hash)).unwrap();
    let (mut header, _) = CheckpointHeader::read_from_prefix(&list[HEADER_OFFSET..]).unwrap();
    header.book.chunk = count;
    header.write_to_prefix(&mut list[HEADER_OFFSET..]).unwrap();
    let new_hash = sha256_hex(&list);
    fs::write(backups.join("contents").join(&new_hash), list).unwrap();

    let manifest = manifest.replace(old_hash, &new_hash);
    let manifest_hash = sha256_hex(manifest.as_bytes());
    let path = backups.join(format!("{year}-01-01T00-00-00.000Z-{}.json", &manifest_hash[..16]));
    fs::write(&path, manifest).unwrap();
    path
}

#[tokio::test(flavor = "multi_thread")]
async fn point_in_time_restore_skips_a_backup_that_omits_history() {
    let (backups, archive) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (backups, archive) = (backups.path(), archive.path());
    let test_cluster = bootstrap(archive).await;
    wait_for_first_archive_files(archive).await;
    let outcome =
        backup::take_and_verify_backup(&test_cluster.client, backups, false, &ignore_progress).await;
    let complete = outcome.unwrap().manifest_name;
    let restore_point = RestorePoint { target_time_ns: now(), log_archive_path: archive.to_owned() };
    wait_until_restorable(backups, archive, restore_point.target_time_ns).await;
    let incomplete = copy_with_omitted_segments(backups, &complete, 9_999, 1);

    let restore = |name: Option<&str>| {
        let target = tempfile::tempdir().unwrap();
        let data_dir = target.path().join("data");
        let configs = [Config { cluster_id: "feed".to_owned(), data_dir, ..test_cluster.configs[0].clone() }];
        backup::restore_to_point_in_time(backups, (name, &restore_point), &configs, None, &ignore_progress)
    };
    assert_eq!(restore(None).unwrap().backup_name, complete);

    // An incomplete backup is reported if it is named, or if it is the only one.
    fs::remove_file(backups.join(complete)).unwrap();
    for name in [incomplete.file_name().unwrap().to_str(), None] {
        let error = restore(name).unwrap_err().to_string();
        assert!(error.contains("shard 1 lacks history segment 0"), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn point_in_time_restore_is_partial_until_the_customer_keys_are_written() {
    let (backups, archive) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (backups, archive) = (backups.path(), archive.path());
    let test_cluster = bootstrap(archive).await;
    wait_for_first_archive_files(archive).await;
    backup::take_backup(&test_cluster.client, backups, false, &ignore_progress).await.unwrap();
    let restore_point = RestorePoint { target_time_ns: now(), log_archive_path: archive.to_owned() };
    wait_until_restorable(backups, archive, restore_point.target_time_ns).await;
    let target = tempfile::tempdir().unwrap();
    let data_dir = target.path().to_owned();
    let configs = [Config { cluster_id: "feed".to_owned(), data_dir, ..test_cluster.configs[0].clone() }];
    let restore = || {
        backup::restore_to_point_in_time(backups, (None, &restore_point), &configs, None, &ignore_progress)
    };

    // A file in place of the directory makes writing the keys fail.
    let keys = target.path().join("customer-keys");
    fs::write(&keys, "").unwrap();
    restore().unwrap_err();
    assert!(target.path().join("RESTORING").exists());
    fs::remove_file(&keys).unwrap();
    restore().unwrap();
    assert!(!target.path().join("RESTORING").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_that_omits_history_fails_verification() {
    let (backups, archive) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (backups, archive) = (backups.path(), archive.path());
    let test_cluster = bootstrap(archive).await;
    wait_for_first_archive_files(archive).await;
    let take = async |verify_all: bool| {
        backup::take_and_verify_backup(&test_cluster.client, backups, verify_all, &ignore_progress)
            .await
            .unwrap()
    };
    let name = take(false).await.manifest_name;
    wait_until_restorable(backups, archive, now()).await;

    // The last two backups share their contents list.
    let incomplete =
        [(2001, 1, "segment 0"), (2002, 3, "segment 0 and 2 more"), (2003, 3, "segment 0 and 2 more")];
    let reason = |segments: &str| {
        format!("the backup is incomplete and cannot be restored: shard 1 lacks history {segments}")
    };
    let (mut manifests, mut expected) = (Vec::new(), Vec::new());
    for (year, count, segments) in incomplete {
        let manifest = copy_with_omitted_segments(backups, &name, year, count);
        expected.push(format!("{}: {}", manifest.display(), reason(segments)));
        manifests.push(manifest);
    }
    fs::remove_file(backups.join(name)).unwrap();

    let span = backup::find_restorable_span(backups, archive, false).unwrap();
    assert_eq!(span.corrupt_files, expected);
    assert_eq!(span.restorable_time_ranges_ns, Vec::<(u64, u64)>::new());
    let target = tempfile::tempdir().unwrap();
    let data_dir = target.path().join("data");
    let configs = [Config { cluster_id: "feed".to_owned(), data_dir, ..test_cluster.configs[0].clone() }];
    let error = backup::restore(backups, None, &configs, None, &ignore_progress).unwrap_err().to_string();
    assert!(error.starts_with(&reason("segment 0 and 2 more")), "{error}");

    for verify_all in [false, true] {
        let outcome = take(verify_all).await;
        assert_eq!(outcome.incomplete_backups, expected);
        assert_eq!(outcome.corrupt_files, Vec::<String>::new());
    }
    for manifest in manifests {
        fs::remove_file(manifest).unwrap();
    }
    assert_eq!(take(false).await.incomplete_backups, Vec::<String>::new());
}
