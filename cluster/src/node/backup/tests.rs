//! The bytes of snapshots and backups, held against those of released versions: `compat/README.md`.

#![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

use super::{Manifest, ShardPart, VERSION};
use crate::shard::crossing::orders;
use crate::shard::kind;
use crate::shard::machine::tests::{BANK, account, apply, customer, machine, pay};
use fen_book::{Transfer, TransferFlags};
use fen_net::{BEHAVIOUR_FIRST, NodeId, Release};
use fen_raft::{Checkpoint, Mark, Peer, StateMachine as _};
use zerocopy::IntoBytes as _;

/// What a small shard gives to another member, or to a backup, where the cluster goes by these rules.
fn snapshot(behaviour: u16) -> Vec<u8> {
    let mut machine = machine();
    if behaviour > BEHAVIOUR_FIRST {
        apply(&mut machine, 1, orders::kind::BEHAVE, &behaviour.to_le_bytes());
    }
    apply(&mut machine, 2, kind::CREATE_ACCOUNTS, [account(BANK), account(customer(5))].as_bytes());
    let payments = [pay(1, customer(5), TransferFlags::NONE), pay(2, customer(5), TransferFlags::PENDING)];
    apply(&mut machine, 3, kind::CREATE_TRANSFERS, payments.as_bytes());
    let payment = Transfer { debit_account_id: customer(5), ..pay(3, customer(9), TransferFlags::NONE) };
    apply(&mut machine, 4, orders::kind::OUT, orders::across(&payment, 2).as_bytes());

    let members = [(NodeId(1), Peer { address: "127.0.0.1:7101".to_owned() })];
    let mut written = machine.checkpoint(Mark::founding(&members.into()).unwrap()).unwrap();
    let content = loop {
        match written {
            Checkpoint::Whole(snapshot) => break snapshot.content,
            Checkpoint::UnderWay | Checkpoint::Waits => written = machine.go_on().unwrap(),
        }
    };
    let mut bytes = vec![0; usize::try_from(content.size().unwrap()).unwrap()];
    content.read(0, &mut bytes).unwrap();
    bytes
}

#[test]
fn a_snapshot_and_a_backup_keep_their_bytes_under_its_number() {
    for behaviour in [BEHAVIOUR_FIRST, Release::THIS.behaviour] {
        let bytes = snapshot(behaviour);
        assert_eq!(&bytes[..7], b"FENPICT");
        let (form, tables) = (char::from(bytes[7]), fen_ledger::shard::CHECKPOINT_VERSION);
        let book = fen_book::snapshot::SNAPSHOT_VERSION;
        fen_kept::formats::hold(&format!("snapshot {form}.{tables}.{book}.{behaviour}"), &[&bytes]);
    }
    let manifest = Manifest {
        version: VERSION,
        cluster: "0000000000000000000000000c0ffee0".to_owned(),
        directory: super::hash_of(b"directory"),
        shards: vec![ShardPart { group: 1, contents: super::hash_of(b"contents") }],
    };
    let text = serde_json::to_vec_pretty(&manifest).unwrap();
    fen_kept::formats::hold(&format!("backup {VERSION}"), &[&text]);
}
