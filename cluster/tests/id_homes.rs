//! Forwarding records keep ids unique and findable through crashes and shard splits.

use crate::failure_isolation::{healthy_id, ids_homed_on_shard, send, stop_shard};
use crate::test_cluster::{CLIENT_OPTIONS, PRODUCT, TestCluster, execute_status};
use bytes::{BufMut, Bytes};
use fen_api::findings::FindingCode;
use fen_book::AccountId;
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::peer_request::PeerRequest;
use fen_net::ReleaseVersions;
use fen_raft::GroupId;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::Instant;

const TIMEOUT: Duration = Duration::from_mins(1);
/// How long a leader tries to remove the forwarding record of a rejected creation.
const RECORD_REMOVAL_TIMEOUT: Duration = Duration::from_millis(500);
const CUSTOMERS: u128 = 24;
// The numbers of two changes to a forwarding record.
const CLAIM: u8 = 0;
const OVERWRITE: u8 = 2;

fn disbursement(event: u128, loan: u128, borrower: u128) -> Value {
    json!({"id": event.to_string(), "loan_id": loan.to_string(), "product_id": "7",
        "account_id": borrower.to_string(), "amount": "5000", "effective_on": "2026-01-05"})
}

/// Returns the operations that create a loan, a receivable and a decision with this id for a customer.
fn creation_operations(id: u128, customer: u128) -> [(&'static str, Value); 3] {
    let (account, hash) = (customer.to_string(), "5a".repeat(32));
    let receivable = json!({"id": id.to_string(), "debtor_account_id": account,
        "supplier_account_id": (CUSTOMERS + 1).to_string(), "amount": "900", "due_on": "2026-06-30"});
    let decision = json!({"id": id.to_string(), "account_id": account, "decision": "refuse", "scale": "points",
        "score": "440", "ledger": 156, "model": hash, "policy": hash, "features": hash, "hash": hash});
    let loan = disbursement(id * 1_000 + customer, id, customer);
    [("disburse", loan), ("confirm_receivable", receivable), ("record_decision", decision)]
}

async fn statuses(cluster: &TestCluster, op: &str, events: Vec<Value>) -> Vec<String> {
    let reply = cluster.client.execute(&json!({"op": op, "events": events}).to_string()).await.unwrap();
    let reply: Value = serde_json::from_str(&reply).unwrap();
    let results = reply["results"].as_array().unwrap().iter();
    results.map(|result| result["status"].as_str().unwrap().to_owned()).collect()
}

async fn create_accounts_and_product(cluster: &TestCluster) {
    cluster.open_accounts(&(1..=CUSTOMERS + 1).map(AccountId::new).collect::<Vec<_>>()).await;
    assert_eq!(execute_status(&cluster.client, PRODUCT).await, "created");
}

/// Tries to create objects with the ids from 101, the first for customer `1 + shift`. Returns all statuses.
async fn create_objects(cluster: &TestCluster, shift: u128) -> Vec<String> {
    let mut all = Vec::new();
    for kind in 0..3 {
        let creation =
            |index| creation_operations(101 + index, 1 + (index + shift) % CUSTOMERS)[kind].clone();
        let events = (0..CUSTOMERS).map(|index| creation(index).1).collect();
        all.extend(statuses(cluster, creation(0).0, events).await);
    }
    all
}

/// Checks that every node finds each object, and that no other customer can take its id.
async fn assert_findable_and_unique(cluster: &TestCluster) {
    let ids: Vec<String> = (101..101 + CUSTOMERS).map(|id| id.to_string()).collect();
    for config in &cluster.configs {
        let address = [config.client_address.to_string()];
        let client = fen_api::Client::new(&address, CLIENT_OPTIONS).unwrap();
        for (op, field) in [
            ("lookup_loans", "account_id"),
            ("lookup_receivables", "debtor_account_id"),
            ("lookup_decisions", "account_id"),
        ] {
            let reply = client.execute(&json!({"op": op, "ids": ids}).to_string()).await.unwrap();
            let reply: Value = serde_json::from_str(&reply).unwrap();
            for (index, customer) in (1..=CUSTOMERS).enumerate() {
                assert_eq!(reply["results"][index][field], customer.to_string(), "{op} {}", ids[index]);
            }
        }
    }
    let retried = create_objects(cluster, 1).await;
    assert!(retried.iter().all(|status| status.contains("different")), "{retried:?}");
}

async fn wait_for_reconciler(cluster: &TestCluster, shards: usize) {
    let deadline = Instant::now() + Duration::from_mins(1);
    for node in cluster.nodes.iter().flatten() {
        let is_done = |directory: &fen_cluster::directory::Directory| {
            directory.shards.len() == shards
                && directory.split_in_progress.is_none()
                && directory
                    .shards
                    .iter()
                    .all(|shard| shard.behaviour_version == ReleaseVersions::CURRENT.behaviour_version_max)
        };
        assert!(node.context().shard_router.wait_for_directory(is_done, deadline).await);
    }
    while !cluster.client.pending_cluster_changes().await.is_ok_and(|steps| steps.is_empty()) {
        assert!(Instant::now() < deadline, "the reconciler does not finish");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Writes the record that a leader leaves behind if it crashes between claiming a loan id and using it. The
/// bytes are those of the log format.
async fn write_orphan_forwarding_record(cluster: &TestCluster, home: u32, loan: u128, owner: u128) {
    change_forwarding_record(cluster, (home, loan, owner), CLAIM).await;
}

async fn change_forwarding_record(cluster: &TestCluster, (home, loan, owner): (u32, u128, u128), change: u8) {
    let mut body = Vec::new();
    body.put_u128_le(loan);
    body.put_u64_le(u64::try_from(owner).unwrap());
    body.put_slice(&[0; 9]);
    body.put_u8(change);
    let request = PeerRequest::SubmitCommand(PackedCommand { kind: 330, body: Bytes::from(body) });
    let context = cluster.nodes[0].as_ref().unwrap().context();
    let response = context
        .shard_router
        .request_from_leader(GroupId(home), &request, Instant::now() + TIMEOUT)
        .await
        .unwrap();
    assert_eq!(response.bytes.last(), Some(&1), "the home shard has a forwarding record");
}

#[tokio::test(flavor = "multi_thread")]
async fn verification_reports_a_misdirected_id_and_then_its_duplicate() {
    let cluster = TestCluster::bootstrap(3, None).await;
    create_accounts_and_product(&cluster).await;
    wait_for_reconciler(&cluster, 3).await;
    let [borrower, other] = [1, 2].map(|shard| ids_homed_on_shard(&cluster, shard, 1).next().unwrap());
    // The last loan is on the second page.
    let loans: Vec<u128> = ids_homed_on_shard(&cluster, 3, 100).take(2_050).collect();
    let last = loans[2_049];
    let execute_on = async |node: usize, command: Value| {
        assert_eq!(send(&cluster, node, &command, TIMEOUT).await.unwrap()["status"], "created");
    };
    for chunk in loans.chunks(1_000) {
        let events: Vec<Value> = chunk.iter().map(|loan| disbursement(*loan, *loan, borrower)).collect();
        execute_on(0, json!({"op": "disburse", "events": events})).await;
    }
    let verify = async || {
        let (_, notes, findings) = cluster.client.verify_with_findings(&|_loans| ()).await.unwrap();
        (notes, findings)
    };
    assert_eq!(verify().await, (vec![], vec![]));

    change_forwarding_record(&cluster, (3, last, other), OVERWRITE).await;
    let (_, findings) = verify().await;
    let [finding] = &findings[..] else { panic!("{findings:?}") };
    assert_eq!((finding.code, finding.shard), (FindingCode::ReferenceBroken, Some(1)));
    assert!(finding.message.contains(&format!("loan {last} of customer {borrower}")), "{finding:?}");

    // This node has not cached the loan's owner.
    execute_on(1, json!({"op": "disburse", "events": [disbursement(1, last, other)]})).await;
    let (notes, findings) = verify().await;
    assert_eq!((notes.len(), findings), (1, vec![]));
    assert!(notes[0].contains(&format!("the same id as one of customer {other}")), "{notes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn orphaned_forwarding_records_do_not_block_an_id() {
    let cluster = TestCluster::bootstrap(3, None).await;
    create_accounts_and_product(&cluster).await;
    // Until the backfill has ended, a creation needs every shard.
    wait_for_reconciler(&cluster, 3).await;
    let [first, second, third] =
        [1, 2, 3].map(|shard| ids_homed_on_shard(&cluster, shard, 1).next().unwrap());
    let mut loans = ids_homed_on_shard(&cluster, 3, 100);
    // The new borrower is on the id's home shard, on the orphan's shard, and on neither.
    for borrower in [third, ids_homed_on_shard(&cluster, 1, first + 1).next().unwrap(), second] {
        let loan = loans.next().unwrap();
        write_orphan_forwarding_record(&cluster, 3, loan, first).await;
        let lookup = json!({"op": "lookup_loans", "ids": [loan.to_string()]});
        assert_eq!(send(&cluster, 0, &lookup, TIMEOUT).await, Ok(Value::Null));
        let attempts =
            vec![disbursement(loan * 10, loan, borrower), disbursement(loan * 10 + 1, loan, first)];
        assert_eq!(statuses(&cluster, "disburse", attempts).await, ["created", "loan_has_different_account"]);
        for node in 0..3 {
            assert_eq!(
                send(&cluster, node, &lookup, TIMEOUT).await.unwrap()["account_id"],
                borrower.to_string()
            );
        }
    }

    // A rejected creation removes its record, so the id does not depend on that shard afterwards.
    let loan = loans.next().unwrap();
    // The removal may time out on a busy machine. It cannot have if the response came within that timeout.
    let deadline = Instant::now() + TIMEOUT;
    for event in 1_000_000..u128::MAX {
        let (mut invalid, started_at) = (disbursement(event, loan, first), Instant::now());
        invalid["product_id"] = json!("8");
        assert_eq!(statuses(&cluster, "disburse", vec![invalid]).await, ["product_not_found"]);
        if started_at.elapsed() < RECORD_REMOVAL_TIMEOUT {
            break;
        }
        assert!(
            Instant::now() < deadline,
            "no rejection was faster than the timeout for removing its record"
        );
    }
    stop_shard(&cluster, 1).await;
    let valid = disbursement(healthy_id(2_u8), loan, second);
    assert_eq!(statuses(&cluster, "disburse", vec![valid]).await, ["created"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarding_records_survive_a_split() {
    let mut cluster = TestCluster::bootstrap(2, None).await;
    create_accounts_and_product(&cluster).await;
    let created = create_objects(&cluster, 0).await;
    assert!(created.iter().all(|status| status == "created"), "{created:?}");

    for index in 0..3 {
        cluster.stop(index).await;
        cluster.start(index).await;
    }
    wait_for_reconciler(&cluster, 2).await;
    // The new shard starts from a checkpoint of its parent. No node has cached an object's location yet.
    cluster.client.add_shard(3, vec![1, 2, 3], 1).await.unwrap();
    wait_for_reconciler(&cluster, 3).await;
    assert_findable_and_unique(&cluster).await;

    // The records are complete, so the home shard alone knows that an id is unused.
    stop_shard(&cluster, 2).await;
    for home in [1, 3] {
        let unused = ids_homed_on_shard(&cluster, home, 1_000).next().unwrap();
        let lookup = json!({"op": "lookup_loans", "ids": [unused.to_string()]});
        assert_eq!(send(&cluster, 0, &lookup, TIMEOUT).await, Ok(Value::Null));
    }
}

/// Large batches find loans on the gateway's own replicas and are sent in rounds. Half of these loans have their id in
/// the borrower's slot and half do not, and no node has cached any of them.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_large_batches_repay_loans_with_any_ids_once() {
    const BATCHES: u128 = 4;
    const REPAYMENTS_PER_LOAN: u128 = 6;
    let mut cluster = TestCluster::bootstrap(3, None).await;
    create_accounts_and_product(&cluster).await;
    let loans: Vec<(u128, u128)> = (1..=CUSTOMERS)
        .flat_map(|customer| [(customer << 64 | 2, customer), (500 + customer, customer)])
        .collect();
    let disbursements =
        (1..).zip(&loans).map(|(event, (loan, customer))| disbursement(event, *loan, *customer));
    assert_eq!(statuses(&cluster, "disburse", disbursements.collect()).await, vec!["created"; loans.len()]);
    for index in 0..3 {
        cluster.stop(index).await;
        cluster.start(index).await;
    }
    let repay = |batch: u128| {
        let unknown_loan = 999;
        let loan_ids = (0..REPAYMENTS_PER_LOAN).flat_map(|_| loans.iter().map(|(loan, _)| *loan));
        let events = (batch * 1_000..).zip([unknown_loan].into_iter().chain(loan_ids)).map(
            |(event, loan)| json!({"id": event.to_string(), "loan_id": loan.to_string(), "amount": "10"}),
        );
        statuses(&cluster, "repay", events.collect())
    };
    for _attempt in 0..2 {
        for statuses in futures_util::future::join_all((1..=BATCHES).map(repay)).await {
            assert!(["loan_not_found", "id_already_failed"].contains(&statuses[0].as_str()), "{statuses:?}");
            assert!(
                statuses[1..].iter().all(|status| status == "created" || status == "exists"),
                "{statuses:?}"
            );
        }
        for customer in 1..=CUSTOMERS {
            let expected = 2 * (5_000 - BATCHES * REPAYMENTS_PER_LOAN * 10);
            assert_eq!(cluster.balance(AccountId::new(customer)).await, expected);
        }
    }
}
