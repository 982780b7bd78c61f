//! A standby site follows a cluster with cross-shard payments and takes over when the primary site is lost.
//! No payment is partially applied, payments acknowledged a few seconds earlier survive, and lost ones are
//! listed once the old primary's disks are readable again. The old primary is then fenced.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::test_cluster;

use fen_api::{Client, ClientOptions, records, wire};
use fen_book::{CreateTransferStatus as Status, Transfer, TransferId};
use fen_cluster::backup::{self, BackupProgress};
use fen_cluster::directory::{DirectoryChange, SiteChange};
use fen_cluster::{ArchiveConfig, NodeResourceLimits};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_cluster::{BANK, TestCluster, customer, pay, post, wait_until};
use tokio::time::Instant;

const CUSTOMERS: u64 = 24;
const FUNDS: u128 = 1_000_000;
const TIMEOUT: Duration = Duration::from_mins(3);
/// The maximum window of data loss after a site failure, on machines that are not overloaded.
const RECOVERY_POINT_OBJECTIVE: Duration = Duration::from_secs(5);

fn ignore_progress(_progress: BackupProgress) {}

/// Bootstraps a primary site that archives its logs every second.
async fn primary_site(archive: &Path) -> TestCluster {
    let archive = ArchiveConfig { interval_seconds: 1, ..ArchiveConfig::for_directory(archive) };
    let test_cluster =
        TestCluster::start_uninitialised(Vec::new(), None, &NodeResourceLimits::default(), |configs| {
            for config in configs {
                config.archive = Some(archive.clone());
            }
        })
        .await;
    let entries = test_cluster.configs.iter().map(|config| wire::Node {
        id: config.node_id,
        peer_address: config.peer_address.to_string(),
        client_address: config.client_address.to_string(),
    });
    test_cluster.client.init(entries.collect(), 2).await.unwrap();
    test_cluster
}

/// Bootstraps a primary site, opens and funds the customers' accounts, and takes a backup.
async fn funded_primary_with_backup(backups: &Path, archive: &Path) -> TestCluster {
    let primary = primary_site(archive).await;
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    primary.open_accounts(&[&[BANK][..], &customers].concat()).await;
    let fund = |number: u64| pay(u128::from(number), BANK, customer(number), FUNDS);
    primary.client.create_transfers(&(1..=CUSTOMERS).map(fund).collect::<Vec<_>>()).await.unwrap();
    backup::take_backup(&primary.client, backups, false, &ignore_progress).await.unwrap();
    primary
}

/// Starts a standby site that follows the primary.
async fn standby(backups: &Path, archive: &Path) -> TestCluster {
    TestCluster::start_uninitialised(Vec::new(), None, &NodeResourceLimits::default(), |configs| {
        for config in configs.iter_mut() {
            "feed".clone_into(&mut config.cluster_id);
        }
        let started =
            backup::restore_standby(backups, (None, "north", archive), configs, None, &ignore_progress)
                .unwrap();
        assert_eq!(started.shard_count, 2);
    })
    .await
}

/// Each payment that was sent, and when it was acknowledged, if at all.
type SentPayments = Arc<Mutex<Vec<(Transfer, Option<Instant>)>>>;

/// Sends payments between customers until the site is lost. Earlier timeouts only mean that the machine is busy.
async fn send_payments(
    addresses: Vec<String>,
    next: Arc<AtomicU64>,
    sent: SentPayments,
    is_lost: Arc<AtomicBool>,
) {
    let options = ClientOptions::default().with_timeout(Duration::from_secs(1));
    let client = Client::new(&addresses, options).unwrap();
    loop {
        let number = next.fetch_add(1, Ordering::Relaxed);
        let (debit, credit) = (number % CUSTOMERS, (number * 7 + 1) % CUSTOMERS);
        let credit = if credit == debit { (credit + 1) % CUSTOMERS } else { credit };
        let payment = pay(
            u128::from(1_000 + number),
            customer(debit + 1),
            customer(credit + 1),
            1 + u128::from(number % 9),
        );
        let outcomes = client.create_transfers(&[payment]).await.ok();
        sent.lock().unwrap().push((payment, outcomes.as_ref().map(|_outcomes| Instant::now())));
        let Some(outcomes) = outcomes else {
            if is_lost.load(Ordering::Relaxed) {
                return;
            }
            continue;
        };
        assert!(matches!(outcomes[0].status, Status::Created | Status::Exists), "{:?}", outcomes[0].status);
    }
}

async fn replication_lag(client: &Client) -> Duration {
    Duration::from_millis(client.status().await.unwrap().standby.unwrap().behind_ms)
}

/// Returns the payments that exist, once all customer balances match them exactly. In-flight cross-shard
/// transfers must finish first.
async fn existing_payments(site: &TestCluster, payments: &[Transfer]) -> BTreeSet<TransferId> {
    let mut present = BTreeSet::new();
    wait_until("timed out waiting for partially applied payments to finish", async || {
        let (found, is_consistent) = check_payments(site, payments).await;
        present = found;
        is_consistent
    })
    .await;
    present
}

/// Returns the payments that exist now, and whether customer balances are consistent with them.
async fn check_payments(site: &TestCluster, payments: &[Transfer]) -> (BTreeSet<TransferId>, bool) {
    let mut expected: BTreeMap<_, u128> = (1..=CUSTOMERS).map(|number| (customer(number), FUNDS)).collect();
    let mut present = BTreeSet::new();
    for chunk in payments.chunks(1_000) {
        let ids: Vec<TransferId> = chunk.iter().map(|payment| payment.id).collect();
        for found in site.client.lookup_transfers(&ids).await.unwrap().into_iter().flatten() {
            *expected.get_mut(&found.debit_account_id).unwrap() -= found.amount.get();
            *expected.get_mut(&found.credit_account_id).unwrap() += found.amount.get();
            present.insert(found.id);
        }
    }
    let mut is_consistent = true;
    for (account, balance) in expected {
        is_consistent &= site.balance(account).await == balance;
    }
    (present, is_consistent)
}

/// Returns the transfers that the old primary reports as lost in the failover.
async fn transfers_lost_in_failover(primary: &Client, north: &Client, from: String) -> BTreeSet<TransferId> {
    let (mut from, mut lost) = (from, BTreeSet::new());
    loop {
        let page = primary.list_lost_records(&from).await.unwrap();
        let created: Vec<_> =
            page.transfers.iter().map(|created| records::decode_transfer(created).unwrap().id).collect();
        let known = north.lookup_transfers(&created).await.unwrap();
        lost.extend(created.into_iter().zip(known).filter(|(_, known)| known.is_none()).map(|(id, _)| id));
        if page.is_end {
            return lost;
        }
        from = page.position;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_takes_over_after_site_loss_under_load() {
    let (backups, archive) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut primary = funded_primary_with_backup(backups.path(), archive.path()).await;

    let (next, sent) = (Arc::<AtomicU64>::default(), SentPayments::default());
    let addresses: Vec<String> =
        primary.configs.iter().map(|config| config.client_address.to_string()).collect();
    let is_lost = Arc::<AtomicBool>::default();
    let payers: Vec<_> = (0..3)
        .map(|_| tokio::spawn(send_payments(addresses.clone(), next.clone(), sent.clone(), is_lost.clone())))
        .collect();
    let nth_acknowledged = |index: usize| {
        let sent = sent.lock().unwrap();
        sent.iter()
            .filter(|(_, acknowledged_at)| acknowledged_at.is_some())
            .nth(index)
            .map(|(payment, _)| *payment)
    };
    let north = standby(backups.path(), archive.path()).await;
    wait_until("timed out waiting for the standby to replicate", async || {
        let Some(sample) = nth_acknowledged(100) else { return false };
        north.client.lookup_transfers(&[sample.id]).await.unwrap()[0].is_some()
    })
    .await;
    let first_acknowledged = nth_acknowledged(0).unwrap();
    let rejected = north.client.create_transfers(&[pay(7_777_777, customer(1), customer(2), 1)]).await;
    assert!(rejected.unwrap_err().to_string().contains("site north is a standby"));

    // On a busy machine the standby lags further behind, and reports that lag. The time of the failure is taken
    // first, so that a stall before the nodes are killed does not count as lag.
    let failed_at = Instant::now();
    let loss_window =
        RECOVERY_POINT_OBJECTIVE.max(replication_lag(&north.client).await + Duration::from_secs(1));
    for index in 0..3 {
        primary.kill(index);
    }
    is_lost.store(true, Ordering::Relaxed);
    for payer in payers {
        payer.await.unwrap();
    }
    north.client.promote("south").await.unwrap_err();
    north.client.promote("north").await.unwrap();
    wait_until("timed out waiting for the standby to take over", async || {
        north.client.status().await.unwrap().takeover.is_some()
    })
    .await;
    wait_until("timed out waiting for verification to pass", async || {
        let reply = north.client.verify(&|_loans| {}).await.unwrap();
        reply.faults.is_empty() && reply.members.iter().all(|member| member.faults.is_empty())
    })
    .await;
    let sent = sent.lock().unwrap().clone();
    let payments: Vec<Transfer> = sent.iter().map(|(payment, _)| *payment).collect();
    let present = existing_payments(&north, &payments).await;
    for (payment, acknowledged_at) in
        sent.iter().filter_map(|(payment, acknowledged_at)| Some((payment, (*acknowledged_at)?)))
    {
        let must_survive = acknowledged_at + loss_window < failed_at;
        assert!(
            present.contains(&payment.id) || !must_survive,
            "lost a payment acknowledged {:?} before the failure",
            failed_at - acknowledged_at
        );
    }

    for index in 0..3 {
        primary.start(index).await;
    }
    wait_until("timed out waiting for the old primary to be fenced", async || {
        primary.client.status().await.unwrap().fence.is_some_and(|fence| fence.site == "north")
    })
    .await;
    let rejected = primary.client.create_transfers(&payments[..1]).await.unwrap_err().to_string();
    assert!(rejected.contains("site north takes its place"), "{rejected}");
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    assert!(
        primary.client.lookup_accounts(&customers).await.is_err(),
        "a fenced site must also reject reads"
    );
    let feed = north.client.status().await.unwrap().takeover.unwrap().feed;
    let listed = transfers_lost_in_failover(&primary.client, &north.client, feed).await;
    let acknowledged =
        sent.iter().filter(|(_, acknowledged_at)| acknowledged_at.is_some()).map(|(payment, _)| payment.id);
    let missing: BTreeSet<_> = acknowledged.filter(|id| !present.contains(id)).collect();
    assert!(missing.is_subset(&listed), "{missing:?} {listed:?}");
    // Resend the lost payments; the new primary accepts them.
    for payment in payments.iter().filter(|payment| missing.contains(&payment.id)).take(5) {
        assert_eq!(post(&north.client, *payment).await, Status::Created);
    }
    assert_eq!(post(&north.client, first_acknowledged).await, Status::Exists);
}

#[tokio::test(flavor = "multi_thread")]
async fn round_that_is_missing_from_the_archive_is_abandoned_only_with_accepted_data_loss() {
    const HOUR_NS: u64 = 3_600_000_000_000;
    let (backups, archive) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut primary = funded_primary_with_backup(backups.path(), archive.path()).await;
    let north = standby(backups.path(), archive.path()).await;
    let payment = |number: u64| pay(u128::from(1_000 + number), customer(number), customer(number + 1), 5);
    let payments: Vec<Transfer> = (1..CUSTOMERS).map(payment).collect();
    let (replicated, later) = payments.split_at(payments.len() / 2);
    primary.client.create_transfers(replicated).await.unwrap();
    wait_until("timed out waiting for the standby to replicate", async || {
        check_payments(&north, replicated).await.0.len() == replicated.len()
    })
    .await;
    for index in 0..3 {
        primary.kill(index);
    }

    // A directory leader records a round and fails before it sends any entry. The archive ends before that round.
    let until_log_time = north.client.status().await.unwrap().standby.unwrap().reached + HOUR_NS;
    let round = DirectoryChange::Site(Box::new(SiteChange::StartRound { until_log_time }));
    let router = &north.nodes[0].as_ref().unwrap().context().shard_router;
    router.submit_directory_change(&round, Instant::now() + TIMEOUT).await.unwrap();

    north.client.promote("north").await.unwrap();
    let mut blocked = None;
    wait_until("timed out waiting for the round to block the promotion", async || {
        // Only the directory leader knows the reason.
        blocked = north
            .nodes
            .iter()
            .flatten()
            .filter_map(|node| node.context().status().standby)
            .find(|status| status.data_loss.contains("has started to apply"));
        blocked.is_some()
    })
    .await;

    north.client.promote_accepting_data_loss("north").await.unwrap();
    let mut takeover = None;
    wait_until("timed out waiting for the standby to take over", async || {
        takeover = north.client.status().await.unwrap().takeover;
        takeover.is_some()
    })
    .await;
    let takeover = takeover.unwrap();
    assert_eq!((takeover.at, takeover.is_lossless), (blocked.unwrap().reached, false));
    assert_eq!(existing_payments(&north, &payments).await.len(), replicated.len());
    for payment in later {
        assert_eq!(post(&north.client, *payment).await, Status::Created);
    }
    assert_eq!(existing_payments(&north, &payments).await.len(), payments.len());
}
