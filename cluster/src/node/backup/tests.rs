//! Checks the bytes of snapshots and backups against those of released versions. See `compat/README.md`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use super::{MANIFEST_FORMAT_VERSION, Manifest, ManifestShardEntry};
use crate::shard::cross_shard_transfer::steps;
use crate::shard::kind;
use crate::shard::machine::tests::{BANK, account, apply, customer, machine, pay};
use fen_book::{Transfer, TransferFlags};
use fen_net::{INITIAL_BEHAVIOUR, NodeId, Release};
use fen_raft::{Checkpoint, Peer, SnapshotMark, StateMachine as _};
use zerocopy::IntoBytes as _;

/// Returns the snapshot that a small shard sends to another replica or a backup under this behaviour version.
fn snapshot(behaviour: u16) -> Vec<u8> {
    let mut machine = machine();
    if behaviour > INITIAL_BEHAVIOUR {
        apply(&mut machine, 1, steps::kind::ACTIVATE_BEHAVIOUR, &behaviour.to_le_bytes());
    }
    apply(&mut machine, 2, kind::CREATE_ACCOUNTS, [account(BANK), account(customer(5))].as_bytes());
    let payments = [pay(1, customer(5), TransferFlags::NONE), pay(2, customer(5), TransferFlags::PENDING)];
    apply(&mut machine, 3, kind::CREATE_TRANSFERS, payments.as_bytes());
    let payment = Transfer { debit_account_id: customer(5), ..pay(3, customer(9), TransferFlags::NONE) };
    apply(&mut machine, 4, steps::kind::RESERVE_ON_SOURCE, steps::mark_cross_shard(&payment, 2).as_bytes());

    let members = [(NodeId(1), Peer { address: "127.0.0.1:7101".to_owned() })];
    let mut written = machine.checkpoint(SnapshotMark::bootstrap(&members.into()).unwrap()).unwrap();
    let content = loop {
        match written {
            Checkpoint::Complete(snapshot) => break snapshot.content,
            Checkpoint::InProgress | Checkpoint::Waiting => written = machine.step_checkpoint().unwrap(),
        }
    };
    let mut bytes = vec![0; usize::try_from(content.size().unwrap()).unwrap()];
    content.read(0, &mut bytes).unwrap();
    bytes
}

#[test]
fn snapshot_and_backup_bytes_are_stable_per_format_version() {
    for behaviour in [INITIAL_BEHAVIOUR, fen_book::Behaviour::FIFTH.get(), Release::CURRENT.behaviour] {
        let bytes = snapshot(behaviour);
        assert_eq!(&bytes[..7], b"FENPICT");
        let (format_version, tables) = (char::from(bytes[7]), fen_ledger::shard::CHECKPOINT_VERSION);
        let book = fen_book::snapshot::SNAPSHOT_VERSION;
        fen_kept::formats::assert_unchanged(
            &format!("snapshot {format_version}.{tables}.{book}.{behaviour}"),
            &[&bytes],
        );
    }
    let manifest = Manifest {
        version: MANIFEST_FORMAT_VERSION,
        cluster: "0000000000000000000000000c0ffee0".to_owned(),
        directory: super::hash_of(b"directory"),
        shards: vec![ManifestShardEntry { group: 1, contents: super::hash_of(b"contents") }],
    };
    let text = serde_json::to_vec_pretty(&manifest).unwrap();
    fen_kept::formats::assert_unchanged(&format!("backup {MANIFEST_FORMAT_VERSION}"), &[&text]);
}
