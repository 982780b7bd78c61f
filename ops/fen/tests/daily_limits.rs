//! A user's daily limit without approval, enforced across two shards and two nodes concurrently.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::bank::{Bank, CNY, customer_account_id};

use fen_access::Role;
use fen_access::access::Scope;
use fen_api::{Client, ClientError};
use futures_util::future::join_all;

/// Customers with one account each, spread over both shards.
const CUSTOMERS: std::ops::Range<u64> = 3_001..3_011;

fn payment(id: u64, from: u64, to: u64, amount: u64) -> String {
    format!(
        "{{\"op\":\"create_transfers\",\"events\":[{{\"id\":\"{id}\",\"debit_account_id\":\"{from}\",\"credit_account_id\":\"{to}\",\
         \"amount\":\"{amount}\",\"ledger\":{CNY},\"code\":1}}]}}"
    )
}

fn with_pending_flag(payment: &str) -> String {
    payment.replace("\"code\":1", "\"code\":1,\"flags\":[\"pending\"]")
}

fn post(customer: u64) -> String {
    let (id, pending) = (customer * 100 + 1, customer * 100);
    format!(
        "{{\"op\":\"create_transfers\",\"events\":[{{\"id\":\"{id}\",\"pending_id\":\"{pending}\",\"amount\":\"max\",\
         \"flags\":[\"post_pending_transfer\"]}}]}}"
    )
}

fn repayment(id: u64, amount: u64) -> String {
    format!("{{\"op\":\"repay\",\"id\":\"{id}\",\"loan_id\":\"17\",\"amount\":\"{amount}\"}}")
}

/// Executes a command and returns the reply or the rejection message.
async fn reply_text(client: &Client, line: &str) -> String {
    match client.execute(line).await {
        Ok(reply) => reply,
        Err(ClientError::Refused(rejected)) => rejected.message,
        Err(error) => panic!("{error}"),
    }
}

/// Creates a bank with funded customers and a teller whose daily limit is 100.00.
async fn bank() -> Bank {
    let mut bank = Bank::with_nodes(2, 2);
    let account = |id| {
        format!(
            "{{\"id\":\"{id}\",\"ledger\":{CNY},\"code\":1,\"flags\":[\"debits_must_not_exceed_credits\"]}}"
        )
    };
    let accounts: Vec<String> = CUSTOMERS.map(account).collect();
    let mut lines = vec![format!("{{\"op\":\"create_accounts\",\"events\":[{}]}}", accounts.join(","))];
    lines.extend(CUSTOMERS.map(|customer| payment(customer * 10, 1_000, customer, 100_000)));
    let done = bank.exec("root", &(lines.join("\n") + "\n"));
    assert_eq!(done.matches("\"created\"").count(), 20, "{done}");
    let scope = Scope { ledgers: [CNY].into(), daily_limit: Some(10_000), ..Scope::default() };
    bank.add_user("anna", &[(Role::Teller, scope)]).await;
    bank.add_user("bo", &[(Role::Teller, Scope::default())]).await;
    for officer in ["sun", "wu"] {
        bank.add_user(officer, &[(Role::SecurityOfficer, Scope::default())]).await;
    }
    bank.enforce_grants("sun").await;
    bank
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_calls_on_two_nodes_share_the_daily_limit() {
    let bank = bank().await;
    let clients = [bank.client_for_user("anna"), bank.second_node_client("anna")];
    // Each payment is 30.00, so three fit within the limit.
    let both = |customer: u64| {
        let (id, to) = (customer * 100, 3_001 + customer % 10);
        [(0, payment(id, customer, to, 3_000)), (1, payment(id + 1, customer, to, 3_000))]
    };
    let all: Vec<(usize, String)> = CUSTOMERS.flat_map(both).collect();
    let replies = join_all(all.iter().map(|(node, line)| reply_text(&clients[*node], line))).await;
    let paid: Vec<&(usize, String)> = all
        .iter()
        .zip(&replies)
        .filter(|(_, reply)| reply.contains("\"created\""))
        .map(|(one, _)| one)
        .collect();
    assert_eq!(paid.len(), 3, "{replies:?}");
    assert!(
        replies.iter().filter(|reply| reply.contains("it waits as proposal")).count() == 17,
        "{replies:?}"
    );
    // 10.00 remain. A payment that the ledger rejects uses none of it, and a repayment counts like a payment.
    let [first, second] = &clients;
    assert!(reply_text(first, &payment(200_001, 1_004, 3_001, 1_000)).await.contains("exceeds_credits"));
    assert!(reply_text(second, &repayment(200_002, 1_001)).await.contains("it waits as proposal"));
    assert!(reply_text(second, &repayment(200_003, 1_000)).await.contains("\"created\""));
    assert!(reply_text(first, &payment(200_004, 3_001, 3_002, 1)).await.contains("it waits as proposal"));
    // A retry of a completed operation is reported as existing.
    assert!(reply_text(first, &paid[0].1).await.contains("\"exists\""));
    assert!(reply_text(second, &repayment(200_003, 1_000)).await.contains("\"exists\""));
}

#[tokio::test(flavor = "multi_thread")]
async fn posted_reservations_count_once_on_any_shard() {
    let bank = bank().await;
    let (anna, bo) = (bank.client_for_user("anna"), bank.client_for_user("bo"));
    for customer in CUSTOMERS {
        let reservation = with_pending_flag(&payment(customer * 100, customer, 3_001 + customer % 10, 3_000));
        let reply = reply_text(&bo, &reservation).await;
        assert!(reply.contains("\"created\""), "{reply}");
    }
    // Across customers of both shards, three posts of 30.00 fit within 100.00.
    let mut replies = Vec::new();
    for customer in CUSTOMERS {
        replies.push(reply_text(&anna, &post(customer)).await);
    }
    let done = replies.iter().filter(|reply| reply.contains("\"created\"")).count();
    let waiting = replies.iter().filter(|reply| reply.contains("it waits as proposal")).count();
    assert_eq!((done, waiting), (3, 7), "{replies:?}");
    assert!(
        reply_text(&anna, &post(3_001)).await.contains("\"exists\""),
        "a retry reports the existing transfer"
    );
    // Posting a missing reservation uses none of the remaining limit.
    assert!(reply_text(&anna, &post(9_999)).await.contains("pending_transfer_not_found"));
    assert!(reply_text(&anna, &payment(300_001, 3_001, 3_002, 1_001)).await.contains("it waits as proposal"));
    // Her own reservation and its post count as one payment, whenever it is posted.
    assert!(
        reply_text(&anna, &with_pending_flag(&payment(300_002, 3_001, 3_002, 500)))
            .await
            .contains("\"created\"")
    );
    let end = post(0).replace("\"pending_id\":\"0\"", "\"pending_id\":\"300002\"");
    assert!(reply_text(&anna, &end).await.contains("\"created\""));
    assert!(reply_text(&anna, &payment(300_003, 3_004, 3_002, 500)).await.contains("\"created\""));
    assert!(reply_text(&anna, &payment(300_004, 3_004, 3_002, 1)).await.contains("it waits as proposal"));
    // Posting a pending chain counts too. Two accounts of one customer are on the same shard.
    let for_one_customer = |line: &str| {
        let [own, second] = [1, 2].map(|number| format!("\"{}\"", customer_account_id(1_000, number)));
        line.replace("\"7\"", &own).replace("\"8\"", &second)
    };
    assert!(
        reply_text(&bo, &for_one_customer(&payment(300_005, 1_001, 7, 5_000))).await.contains("\"created\"")
    );
    assert!(
        reply_text(&bo, &for_one_customer(&with_pending_flag(&payment(300_006, 7, 8, 2_000))))
            .await
            .contains("\"created\"")
    );
    let chain = "{\"op\":\"post_pending_chains\",\"events\":[{\"id\":\"300007\",\"pending_id\":\"300006\"}]}";
    assert!(reply_text(&anna, chain).await.contains("it waits as proposal"));
    assert!(reply_text(&bo, chain).await.contains("\"created\""));
}
