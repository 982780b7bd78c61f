//! Fencing a primary, the takeover by its standby, and the records that a failover loses.

use super::{
    CLUSTER_ID, FENCE_COMMAND, PRIMARY_NODE, PROMOTE_COMMAND, PrimaryAndStandbySites, STANDBY_NODE, stderr,
};
use crate::nodes::wait_until;
use fen_api::{Client, ClientOptions};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;

const BANK_ACCOUNT: u128 = (u128::MAX << 64) | 0x7;
const PROMOTE_WITH_LOSS_COMMAND: [&str; 5] =
    ["cluster", "promote", "--confirm", "north", "--accept-data-loss"];

#[tokio::test]
async fn a_planned_switchover_needs_a_standby_and_loses_nothing() {
    let mut sites = PrimaryAndStandbySites::new().await;
    assert!(sites.rejected(PRIMARY_NODE, &FENCE_COMMAND).contains("no standby"));
    sites.follow("archive");
    // A fence waits only a few seconds for the first report of a standby.
    let primary = Client::new(&[sites.address(PRIMARY_NODE)], ClientOptions::default()).unwrap();
    wait_until("the primary knows the standby", async || {
        !primary.status().await.unwrap().standbys.is_empty()
    })
    .await;
    sites.pay(2);
    assert_eq!(sites.succeed(PRIMARY_NODE, &FENCE_COMMAND)["standby"], "north");
    let takeover = sites.succeed(STANDBY_NODE, &PROMOTE_COMMAND);
    assert_eq!((&takeover["fenced"], &takeover["lossless"]), (&json!(true), &json!(true)));
    assert!(sites.has_credits_posted(STANDBY_NODE, 2));
}

/// Starts a switchover's promotion, as the second operator's command does, while the copy of the archive is stalled.
async fn stalled_switchover() -> PrimaryAndStandbySites {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.copy("archive", "copy");
    sites.follow("copy");
    sites.pay(2);
    let client = sites.client(STANDBY_NODE);
    client.promote_for_switchover("north").await.unwrap();
    wait_until("the promotion is blocked", async || {
        let standby = client.status().await.unwrap().standby.expect("the standby must not take over");
        standby.data_loss.contains("planned switchover")
    })
    .await;
    sites
}

#[tokio::test]
async fn a_switchover_waits_for_a_stalled_archive_and_loses_nothing() {
    let sites = stalled_switchover().await;
    let switchover = ["cluster", "switchover", "--confirm", "north", "--to", &sites.address(STANDBY_NODE)];
    let takeover = sites.while_copying_archive(|| sites.succeed(PRIMARY_NODE, &switchover));
    assert_eq!(takeover["lossless"], true);
    assert!(sites.has_credits_posted(STANDBY_NODE, 2));
}

#[tokio::test]
async fn a_failover_completes_a_stalled_switchover() {
    let mut sites = stalled_switchover().await;
    sites.nodes.kill(PRIMARY_NODE);
    assert_eq!(sites.succeed(STANDBY_NODE, &PROMOTE_COMMAND)["lossless"], false);
    assert!(sites.has_credits_posted(STANDBY_NODE, 1));
}

#[tokio::test]
async fn a_switchover_and_a_restore_after_splits_need_no_new_backup() {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.follow("archive");
    for id in [2, 3] {
        sites.succeed(PRIMARY_NODE, &["cluster", "add-shard", "--nodes", "1"]);
        sites.pay(id);
    }
    let end = sites.await_archived().await;
    sites.pay(4);
    let switchover = ["cluster", "switchover", "--confirm", "north", "--to", &sites.address(STANDBY_NODE)];
    for _repeated in 0..2 {
        assert_eq!(sites.succeed(PRIMARY_NODE, &switchover)["lossless"], true);
    }
    sites.nodes.write_config(8, "feed");
    sites.nodes.run_ok(&[
        "cluster",
        "restore",
        "backup",
        "--until",
        &end,
        "--archive",
        "archive",
        "node-8.toml",
    ]);
    sites.nodes.start(8);
    for (node, credits) in [(STANDBY_NODE, 4), (8, 3)] {
        assert!(sites.has_credits_posted(node, credits));
        assert_eq!(sites.status(node)["groups"].as_array().unwrap().len(), 4);
        sites.succeed(node, &["verify"]);
    }
}

#[tokio::test]
async fn fence_and_promote_without_log_archive_require_accepting_data_loss() {
    let mut sites = PrimaryAndStandbySites::new().await;
    fs::create_dir(sites.nodes.directory().join("unmounted")).unwrap();
    sites.follow("unmounted");
    let switchover = ["cluster", "switchover", "--confirm", "north", "--to", &sites.address(STANDBY_NODE)];
    assert!(sites.rejected(PRIMARY_NODE, &switchover).contains("contains no logs"));
    assert!(sites.rejected(STANDBY_NODE, &PROMOTE_COMMAND).contains("contains no logs"));
    sites.pay(2);
    assert_eq!(sites.status(STANDBY_NODE)["standby"]["taking_over"], false);

    assert_eq!(sites.succeed(STANDBY_NODE, &PROMOTE_WITH_LOSS_COMMAND)["lossless"], false);
    let lost = sites.run(
        PRIMARY_NODE,
        &[&FENCE_COMMAND[..], &["--lost", "--successor", &sites.address(STANDBY_NODE)]].concat(),
    );
    let lost: Value = serde_json::from_slice(&lost.stdout).unwrap_or_else(|_| panic!("{}", stderr(&lost)));
    assert_eq!(lost["payments"][0]["id"], "2", "{lost}");
}

#[tokio::test]
async fn fence_unseen_by_primary_is_unconfirmed_and_lost_records_are_classified() {
    let mut sites = PrimaryAndStandbySites::new().await;
    // From here on neither directory sees the other's writes.
    sites.copy("archive", "copy");
    sites.follow("copy");
    assert_eq!(sites.succeed(STANDBY_NODE, &PROMOTE_COMMAND)["fenced"], false);
    sites.pay(2);
    sites.transfer(3, &["pending"], 0);
    sites.transfer(4, &["void_pending_transfer"], 3);
    sites.transfer(5, &["pending"], 0);

    let lost = sites.run(
        PRIMARY_NODE,
        &[&FENCE_COMMAND[..], &["--lost", "--successor", &sites.address(STANDBY_NODE)]].concat(),
    );
    let lost: Value = serde_json::from_slice(&lost.stdout).unwrap_or_else(|_| panic!("{}", stderr(&lost)));
    let ids = |list: &str| {
        lost[list].as_array().unwrap().iter().map(|record| record["id"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(
        (ids("payments"), ids("reservations"), ids("voids")),
        (vec![json!("2")], vec![json!("5")], vec![])
    );
    assert_eq!(lost["cancelled_reservations"], json!(["3"]));
}

#[tokio::test]
async fn bank_account_is_listed_as_lost_until_every_shard_has_its_part() {
    let sites = PrimaryAndStandbySites::diverged_with_two_shards().await;
    let id = BANK_ACCOUNT.to_string();
    let account = json!({"id": id, "ledger": 156, "code": 1});
    let open = json!({"op": "create_accounts", "events": [account]});
    sites.exec(PRIMARY_NODE, &open);
    // The shard of account 4 rejects its part, because its batch starts with an imported event.
    let imported = json!({"id": 4, "ledger": 156, "code": 1, "flags": ["imported"], "timestamp": 1});
    sites.exec(STANDBY_NODE, &json!({"op": "create_accounts", "events": [imported, account]}));
    let found = sites.exec(STANDBY_NODE, &json!({"op": "lookup_accounts", "ids": [id]}));
    assert!(found.contains(&id), "{found}");

    let (code, lost) = sites.list_lost();
    assert_eq!((code, &lost["accounts"]), (Some(1), &json!([id])), "{lost}");
    sites.exec(STANDBY_NODE, &open);
    let (code, lost) = sites.list_lost();
    assert_eq!((code, &lost["accounts"]), (Some(0), &json!([])), "{lost}");
}

#[tokio::test]
async fn transfers_with_one_id_on_two_shards_are_each_listed_until_resubmitted() {
    let mut sites = PrimaryAndStandbySites::diverged_with_two_shards().await;
    let bank = BANK_ACCOUNT.to_string();
    for node in [PRIMARY_NODE, STANDBY_NODE] {
        sites.nodes.kill(node);
        super::edit_config(&sites.nodes, node, |text| format!("ids_unique_per_shard = true\n{text}"));
        sites.nodes.start(node);
        let account = json!({"id": bank, "ledger": 156, "code": 1});
        sites.exec(node, &json!({"op": "create_accounts", "events": [account]}));
    }
    // Each transfer is an id, a payer and a payee. Those with id 30 are cross-shard reservations.
    let bank = bank.as_str();
    let transfers = [
        ["10", "1", bank],
        ["10", "2", bank],
        ["20", bank, "2"],
        ["20", bank, "1"],
        ["30", "1", "2"],
        ["30", "2", "1"],
    ];
    let submit = |node: u64, [id, payer, payee]: [&str; 3]| {
        let flags = if id == "30" { json!(["pending"]) } else { json!([]) };
        let event = json!({
            "id": id, "debit_account_id": payer, "credit_account_id": payee, "amount": 1, "ledger": 156, "code": 1,
            "flags": flags,
        });
        let response = sites.exec(node, &json!({"op": "create_transfers", "events": [event]}));
        assert!(response.contains("\"created\""), "{response}");
    };
    for transfer in transfers {
        submit(PRIMARY_NODE, transfer);
    }

    for (resubmitted, transfer) in transfers.into_iter().enumerate() {
        let (code, lost) = sites.list_lost();
        let records =
            ["payments", "reservations"].into_iter().flat_map(|list| lost[list].as_array().unwrap());
        let fields = ["id", "debit_account_id", "credit_account_id"];
        let listed: BTreeSet<[&str; 3]> =
            records.map(|record| fields.map(|field| record[field].as_str().unwrap())).collect();
        let expected: BTreeSet<[&str; 3]> = transfers[resubmitted..].iter().copied().collect();
        assert_eq!((code, listed), (Some(1), expected));
        submit(STANDBY_NODE, transfer);
    }
    let (code, lost) = sites.list_lost();
    assert_eq!(code, Some(0), "{lost}");
}

#[tokio::test]
async fn a_standby_does_not_take_over_from_a_primary_that_keeps_writing() {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.copy("archive", "copy");
    sites.follow("copy");
    let rejection = sites.while_copying_archive(|| sites.rejected(STANDBY_NODE, &PROMOTE_COMMAND));
    assert!(rejection.contains("still running"), "{rejection}");

    // With the link down, a restarted standby sees no activity of the primary.
    sites.nodes.kill(STANDBY_NODE);
    sites.nodes.start(STANDBY_NODE);
    let rejection = sites.rejected(STANDBY_NODE, &PROMOTE_COMMAND);
    assert!(rejection.contains("still running"), "{rejection}");

    sites.pay(2);
    let takeover = sites.while_copying_archive(|| {
        sites.succeed(
            PRIMARY_NODE,
            &[&FENCE_COMMAND[..], &["--successor", &sites.address(STANDBY_NODE)]].concat(),
        );
        sites.succeed(STANDBY_NODE, &PROMOTE_COMMAND)
    });
    assert_eq!(takeover["lossless"], true);
    assert!(sites.has_credits_posted(STANDBY_NODE, 2));
}

#[tokio::test]
async fn a_fence_that_could_not_be_written_is_retried() {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.follow("archive");
    // A dangling link reads as a missing file, and prevents the file's creation.
    std::os::unix::fs::symlink("missing", sites.fence_path()).unwrap();
    assert!(sites.rejected(STANDBY_NODE, &PROMOTE_COMMAND).contains("still running"));
    sites.pay(2);
    fs::remove_file(sites.fence_path()).unwrap();
    let standby = Client::new(&[sites.address(STANDBY_NODE)], ClientOptions::default()).unwrap();
    wait_until("the standby takes over with everything", async || {
        standby.status().await.unwrap().takeover.is_some_and(|takeover| takeover.is_lossless)
    })
    .await;
    assert!(sites.has_credits_posted(STANDBY_NODE, 2));
}

#[tokio::test]
async fn a_second_standby_with_the_same_name_waits_until_the_first_fence_is_deleted() {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.follow("archive");
    sites.succeed(STANDBY_NODE, &PROMOTE_COMMAND);
    sites.nodes.kill(STANDBY_NODE);
    fs::remove_dir_all(sites.nodes.directory().join("node-9")).unwrap();
    sites.nodes.run_ok(&["cluster", "follow", "north.toml"]);
    sites.nodes.start(STANDBY_NODE);
    let standby = sites.client(STANDBY_NODE);
    standby.promote("north").await.unwrap();
    sites.await_foreign_fence().await;
    // The first standby is gone, so the operator deletes its fence.
    fs::remove_file(sites.fence_path()).unwrap();
    wait_until("the standby takes over", async || standby.status().await.unwrap().takeover.is_some()).await;
    assert!(sites.has_credits_posted(STANDBY_NODE, 1));
}

#[tokio::test]
async fn a_standby_whose_fence_was_overwritten_does_not_take_over() {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.copy("archive", "copy");
    sites.follow("copy");
    // The primary runs and cannot see the fence, so the promotion stays pending.
    sites.while_copying_archive(|| sites.rejected(STANDBY_NODE, &PROMOTE_COMMAND));
    let fence = sites.nodes.directory().join("copy").join(CLUSTER_ID).join("fence");
    fs::write(&fence, json!({"site": "east", "term": 1}).to_string()).unwrap();
    sites.await_foreign_fence().await;
    fs::remove_file(&fence).unwrap();
    wait_until("the standby writes its fence again", async || {
        fs::read_to_string(&fence).is_ok_and(|text| text.contains("north"))
    })
    .await;
}

#[tokio::test]
async fn an_empty_fence_file_fences_the_primary() {
    let sites = PrimaryAndStandbySites::new().await;
    // A standby leaves such a file if it crashes while writing, or if the archive's disk is full.
    fs::write(sites.fence_path(), b"").unwrap();
    let primary = Client::new(&[sites.address(PRIMARY_NODE)], ClientOptions::default()).unwrap();
    wait_until("every shard rejects writes", async || {
        primary.status().await.unwrap().fence.is_some_and(|fence| fence.is_confirmed)
    })
    .await;
}

#[tokio::test]
async fn an_empty_fence_file_blocks_a_takeover_until_it_is_deleted() {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.follow("archive");
    // Another standby has created the file, and has yet to write its name.
    fs::write(sites.fence_path(), b"").unwrap();
    let standby = sites.client(STANDBY_NODE);
    standby.promote("north").await.unwrap();
    wait_until("the promotion is blocked", async || {
        let status = standby.status().await.unwrap().standby.expect("the standby must not take over");
        status.fault.contains("the fence is incomplete")
    })
    .await;
    assert_eq!(fs::read(sites.fence_path()).unwrap(), b"");
    fs::remove_file(sites.fence_path()).unwrap();
    wait_until("the standby takes over", async || standby.status().await.unwrap().takeover.is_some()).await;
    assert!(sites.has_credits_posted(STANDBY_NODE, 1));
}
