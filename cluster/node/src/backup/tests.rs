//! Checks the bytes of snapshots and backups against those of released versions (see `compat/README.md`), and that
//! backup files are written atomically.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use super::storage::BackupStorage;
use super::{MANIFEST_FORMAT_VERSION, Manifest, ManifestShardEntry};
use fen_book::{Transfer, TransferFlags};
use fen_net::{INITIAL_BEHAVIOUR, NodeId, ReleaseVersions};
use fen_raft::{CheckpointProgress, Peer, SnapshotMetadata, StateMachine as _};
use fen_shard::cross_shard_transfer::steps;
use fen_shard::kind;
use fen_shard::testing::{
    BANK_ACCOUNT, apply, customer_account_id, empty_test_machine, sample_account, sample_bank_payment,
};
use zerocopy::IntoBytes as _;

/// Returns the snapshot that a small shard sends to another replica or a backup under this behaviour version.
fn sample_snapshot(behaviour: u16) -> Vec<u8> {
    let mut machine = empty_test_machine();
    if behaviour > INITIAL_BEHAVIOUR {
        apply(&mut machine, 1, kind::ACTIVATE_BEHAVIOUR, &behaviour.to_le_bytes());
    }
    apply(
        &mut machine,
        2,
        kind::CREATE_ACCOUNTS,
        [sample_account(BANK_ACCOUNT), sample_account(customer_account_id(5))].as_bytes(),
    );
    let payments = [
        sample_bank_payment(1, customer_account_id(5), TransferFlags::NONE),
        sample_bank_payment(2, customer_account_id(5), TransferFlags::PENDING),
    ];
    apply(&mut machine, 3, kind::CREATE_TRANSFERS, payments.as_bytes());
    let payment = Transfer {
        debit_account_id: customer_account_id(5),
        ..sample_bank_payment(3, customer_account_id(9), TransferFlags::NONE)
    };
    apply(&mut machine, 4, kind::RESERVE_ON_SOURCE, steps::mark_cross_shard(&payment, 2).as_bytes());

    let members = [(NodeId(1), Peer { address: "127.0.0.1:7101".to_owned() })];
    let mut written = machine.checkpoint(SnapshotMetadata::bootstrap(&members.into()).unwrap()).unwrap();
    let content = loop {
        match written {
            CheckpointProgress::Complete(snapshot) => break snapshot.content,
            CheckpointProgress::NextStepReady | CheckpointProgress::AwaitingBackgroundWork => {
                written = machine.step_checkpoint().unwrap();
            }
        }
    };
    let mut bytes = vec![0; usize::try_from(content.size().unwrap()).unwrap()];
    content.read(0, &mut bytes).unwrap();
    bytes
}

#[test]
fn snapshot_and_backup_bytes_are_stable_per_format_version() {
    for behaviour in
        [INITIAL_BEHAVIOUR, fen_book::Behaviour::V5.get(), ReleaseVersions::CURRENT.behaviour_version_max]
    {
        let bytes = sample_snapshot(behaviour);
        assert_eq!(&bytes[..7], b"FENPICT");
        let (format_version, tables) = (char::from(bytes[7]), fen_ledger::shard::CHECKPOINT_VERSION);
        let book = fen_book::snapshot::SNAPSHOT_VERSION;
        fen_kept::formats::assert_unchanged(
            &format!("snapshot {format_version}.{tables}.{book}.{behaviour}"),
            &[&bytes],
        );
    }
    let manifest = Manifest {
        format_version: MANIFEST_FORMAT_VERSION,
        source_cluster_id: "0000000000000000000000000c0ffee0".to_owned(),
        cluster_directory_hash: super::sha256_hex(b"directory"),
        shards: vec![ManifestShardEntry { group: 1, table_of_contents_hash: super::sha256_hex(b"contents") }],
        origin_cluster_id: Some("0000000000000000000000000000feed".to_owned()),
        personal_data: serde_json::from_str(r#"{"day": "2026-12-17", "hash": "ab", "size": 1}"#).unwrap(),
    };
    let text = serde_json::to_vec_pretty(&manifest).unwrap();
    fen_kept::formats::assert_unchanged(&format!("backup {MANIFEST_FORMAT_VERSION}"), &[&text]);
}

#[test]
fn concurrent_writers_of_one_file_never_expose_a_partial_file() {
    const FILE_BYTES: usize = 256 << 10;
    let directory = tempfile::tempdir().unwrap();
    let (storage, path) = (&BackupStorage::from_root(directory.path()), &directory.path().join("file"));
    std::thread::scope(|scope| {
        for writer in 1..=4_u8 {
            scope.spawn(move || {
                let written = vec![writer; FILE_BYTES];
                for _round in 0..25 {
                    storage.write(path, &written).unwrap();
                    let stored = storage.read(path).unwrap();
                    assert_eq!(stored.len(), FILE_BYTES);
                    assert!(stored.iter().all(|byte| *byte == stored[0]));
                }
            });
        }
    });
    assert_eq!(storage.list_names(directory.path()).unwrap(), ["file"]);
}
