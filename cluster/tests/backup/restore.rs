//! Restores that are repeated after a failed attempt, or after a node was restored from the wrong backup.

use super::{assert_consistent, limits, new_cluster_configs, restore};
use crate::test_cluster::{BANK, TestCluster, customer, pay};
use fen_api::Client;
use fen_book::Transfer;
use fen_cluster::Config;
use fen_cluster::backup::{self, BackupProgress};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn restore_discards_the_history_of_a_failed_attempt() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let (directory, target) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (client, ignore_progress) = (&test_cluster.client, |_progress: BackupProgress| {});
    let (earlier, _) = backup::take_backup(client, directory.path(), false, &ignore_progress).await.unwrap();
    let payments: Vec<Transfer> = (1..=66_000).map(|id| pay(id, BANK, customer(1), 1)).collect();
    for batch in payments.chunks(fen_book::EVENTS_MAX) {
        client.create_transfers(batch).await.unwrap();
    }
    let has_backed_up_segment = async {
        while !directory.path().join("segments").exists() {
            backup::take_backup(client, directory.path(), false, &ignore_progress).await.unwrap();
        }
    };
    tokio::time::timeout(Duration::from_mins(1), has_backed_up_segment)
        .await
        .expect("the leader should seal a segment");

    let mut configs = new_cluster_configs(&test_cluster, target.path());
    let journal = configs[0].data_dir.join("shards/1/journal");
    let has_segment = || {
        let mut files = std::fs::read_dir(&journal).unwrap().map(|entry| entry.unwrap().path());
        files.any(|path| path.extension().is_some_and(|extension| extension == "seg"))
    };
    let (pages, away) = (directory.path().join("pages"), directory.path().join("away"));
    std::fs::rename(&pages, &away).unwrap();
    restore(directory.path(), &mut configs).unwrap_err();
    assert!(has_segment(), "the failed attempt should have installed the segment");
    std::fs::rename(&away, &pages).unwrap();
    backup::restore(directory.path(), Some(earlier.as_str()), &configs, None, &ignore_progress).unwrap();
    assert!(!has_segment(), "the earlier backup has no sealed history");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_that_fails_on_a_later_node_can_be_run_again() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let (directory, target) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    backup::take_backup(&test_cluster.client, directory.path(), false, &|_progress| {}).await.unwrap();
    let mut configs = new_cluster_configs(&test_cluster, target.path());

    let log = configs[1].data_dir.join("log");
    std::fs::create_dir_all(&log).unwrap();
    let error = restore(directory.path(), &mut configs).unwrap_err().to_string();
    assert!(error.contains("already contains a node's data"), "{error}");
    assert!(!configs[0].data_dir.join("shards").exists(), "a rejected restore must write no node");
    std::fs::remove_dir(&log).unwrap();

    // The pages become unavailable after the first of the three nodes has been written.
    let (pages, away) = (directory.path().join("pages"), directory.path().join("away"));
    let interrupt = |progress: BackupProgress| {
        if progress.bytes_done * 2 > progress.bytes_total && pages.exists() {
            std::fs::rename(&pages, &away).unwrap();
        }
    };
    backup::restore(directory.path(), None, &configs, None, &interrupt).unwrap_err();
    for config in &configs {
        assert!(config.data_dir.join("RESTORING").exists(), "node {} must not start", config.node_id);
    }
    std::fs::rename(&away, &pages).unwrap();
    assert_eq!(restore(directory.path(), &mut configs).unwrap().restored_nodes, [1, 2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_restored_from_another_backup_is_rejected_until_it_is_restored_again() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let directory = tempfile::tempdir().unwrap();
    let (client, ignore_progress) = (&test_cluster.client, |_progress: BackupProgress| {});
    let (earlier, _) = backup::take_backup(client, directory.path(), false, &ignore_progress).await.unwrap();
    client.create_transfers(&[pay(1, BANK, customer(1), 1)]).await.unwrap();
    let (later, _) = backup::take_backup(client, directory.path(), false, &ignore_progress).await.unwrap();
    let restore_node = |configs: &[Config], node: u64, name: &str| {
        backup::restore(directory.path(), Some(name), configs, Some(node), &ignore_progress).unwrap();
    };
    let prepare = |configs: &mut [Config]| {
        for config in configs.iter_mut() {
            config.cluster_id = "feed".to_owned();
        }
        for (node, name) in [(1, &later), (2, &later), (3, &earlier)] {
            restore_node(configs, node, name);
        }
    };
    let mut restored = TestCluster::start_uninitialised(Vec::new(), None, &limits(), prepare).await;
    let address = [restored.configs[2].client_address.to_string()];
    let third_node = Client::new(&address, fen_api::ClientOptions::default()).unwrap();
    let rejection = async {
        loop {
            if let Some(reason) = third_node.health().await.ok().and_then(|mut health| health.refusals.pop())
            {
                return reason;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let reason = tokio::time::timeout(Duration::from_mins(1), rejection).await.expect("node 3 is rejected");
    assert!(reason.contains(&earlier) && reason.contains(&later), "{reason}");

    restored.stop(2).await;
    std::fs::remove_dir_all(&restored.configs[2].data_dir).unwrap();
    restore_node(&restored.configs, 3, &later);
    restored.start(2).await;
    assert_consistent(&restored.client).await;
    assert!(restored.client.lookup_transfers(&[pay(1, BANK, customer(1), 1).id]).await.unwrap()[0].is_some());
}
