//! Approvals, daily limits and revoked roles on two shards.

use super::cluster_pair::{customer_on_shard, linked, post_of_reservation, reserve};
use crate::access::{access_request, client, grant};
use crate::test_cluster::{BANK, TestCluster, execute_status, pay, post};
use fen_access::Role;
use fen_access::access::{AccessCommand, Scope};
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_api::{Client, ClientError, wire};
use fen_book::{AccountId, CreateTransferStatus as Status, Transfer};
use fen_net::CertificateAuthority;
use futures_util::future::join_all;
use std::time::Duration;

/// Returns two customers of each of two shards.
fn customers() -> [AccountId; 4] {
    [(1, 0), (1, 1), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index))
}

fn assert_awaits_approval<T: std::fmt::Debug>(result: &Result<T, ClientError>) {
    assert!(result.as_ref().is_err_and(|error| error.to_string().contains("fen approve")), "{result:?}");
}

async fn approve_latest_proposal(approver: &Client) {
    let Ok(AccessReply::Proposals(mut views)) =
        access_request(approver, AccessControlRequest::ListProposals).await
    else {
        panic!("no proposals")
    };
    let proposal = views.pop().unwrap().proposal;
    access_request(
        approver,
        AccessControlRequest::ApproveProposal { id: proposal.id, hash: proposal.approval_hash() },
    )
    .await
    .unwrap();
}

async fn posted_debits(client: &Client, account: AccountId) -> u128 {
    client.lookup_accounts(&[account]).await.unwrap()[0].unwrap().debits_posted.get()
}

#[tokio::test(flavor = "multi_thread")]
async fn access_control_behaves_as_on_a_single_shard() {
    let ca = CertificateAuthority::create().unwrap();
    let cluster = TestCluster::bootstrap(2, Some(&ca)).await;
    cluster.open_accounts(&[&[BANK][..], &customers()].concat()).await;
    for (id, account) in (1..).zip(customers()) {
        assert_eq!(post(&cluster.client, pay(id, BANK, account, 100_000)).await, Status::Created);
    }
    assert_eq!(
        execute_status(&cluster.client, r#"{"op":"day_end","through":"2026-04-30"}"#).await,
        "created"
    );
    let user = |name| client(&cluster, &ca, name);
    let (sun, chief) = (user("sun"), user("chief"));
    let yuan = Scope { ledgers: [156].into(), ..Scope::default() };
    for (name, role, scope) in [
        ("sun", Role::SecurityOfficer, Scope::default()),
        ("wu", Role::SecurityOfficer, Scope::default()),
        ("clerk", Role::Teller, Scope { amount_limit: Some(1_000), ..yuan.clone() }),
        ("daily", Role::Teller, Scope { daily_limit: Some(1_000), ..yuan }),
        ("chief", Role::Teller, Scope::default()),
        ("chief", Role::LoanOfficer, Scope::default()),
        ("lender", Role::LoanOfficer, Scope::default()),
        ("reader", Role::Reader, Scope::default()),
    ] {
        access_request(&sun, grant(name, role, scope)).await.unwrap();
    }
    access_request(&sun, AccessControlRequest::EnforceGrants).await.unwrap();
    while cluster.nodes.iter().flatten().any(|node| node.context().status().access != "closed") {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    request_awaiting_approval_executes_nothing(&user("clerk"), &chief).await;
    retries_keep_the_daily_limit(&user("daily")).await;
    relaxing_a_rule_needs_approval(&user("lender"), &chief).await;
    reversing_held_funds_needs_approval(&user("clerk"), &chief).await;
    feed_ends_when_the_role_is_revoked(&user("reader"), &sun, &user("wu")).await;
}

async fn request_awaiting_approval_executes_nothing(clerk: &Client, chief: &Client) {
    let [anna, bea, carl, dora] = customers();
    assert_eq!(post(chief, reserve(10, carl, dora, 5_000)).await, Status::Created);
    let named = Transfer { debit_account_id: carl, ..post_of_reservation(12, 10) };
    for large in [named, post_of_reservation(12, 10)] {
        assert_awaits_approval(&clerk.create_transfers(&[pay(11, anna, bea, 1), large]).await);
    }
    assert_eq!([posted_debits(chief, anna).await, posted_debits(chief, carl).await], [0, 0]);
    approve_latest_proposal(chief).await;
    assert_eq!([posted_debits(chief, anna).await, posted_debits(chief, carl).await], [1, 5_000]);
}

async fn retries_keep_the_daily_limit(teller: &Client) {
    let [anna, bea, carl, dora] = customers();
    let chain = |id, payer, payee| [linked(pay(id, payer, payee, 1)), pay(id + 1, payer, payee, 199)];
    for chain in [chain(20, anna, bea), chain(22, carl, dora)] {
        for _attempt in 0..3 {
            teller.create_transfers(&chain).await.unwrap();
        }
    }
    // Whichever of these copies is applied, the others do not return its amount.
    let payment = [pay(24, anna, carl, 200)];
    let copies = join_all((0..3).map(|_| teller.create_transfers(&payment))).await;
    assert!(copies.iter().any(Result::is_ok), "{copies:?}");
    assert_awaits_approval(&teller.create_transfers(&[pay(25, anna, bea, 401)]).await);
}

async fn relaxing_a_rule_needs_approval(lender: &Client, chief: &Client) {
    let [anna, bea, carl, dora] = customers();
    let rule = |terms: &str| format!(r#"{{"op":"set_rule","account_id":"{dora}",{terms}}}"#);
    let current = format!(r#""payees":["{anna}","{bea}"],"total_max":100,"until":"2026-12-31""#);
    assert_eq!(execute_status(lender, &rule(&current)).await, "created");
    assert_eq!(post(chief, pay(30, dora, anna, 60)).await, Status::Created);
    assert!(lender.execute(&rule(&current)).await.unwrap().contains(r#""status":"exists""#));
    let stricter = current.replace(":100", ":40");
    for relaxed in [
        r#""payment_max":999999"#.to_owned(),
        stricter.replace(&bea.to_string(), &carl.to_string()),
        stricter.replace("2026-12-31", "2027-01-01"),
        // A lower total still allows more, because a new rule starts with nothing spent.
        current.replace(":100", ":41"),
    ] {
        assert_awaits_approval(&lender.execute(&rule(&relaxed)).await);
    }
    assert_eq!(execute_status(lender, &rule(&stricter)).await, "created");
    assert_eq!(post(chief, pay(31, dora, anna, 41)).await, Status::ExceedsTotalMax);
    approve_latest_proposal(chief).await;
    assert_eq!(post(chief, pay(32, dora, anna, 41)).await, Status::Created);
}

async fn reversing_held_funds_needs_approval(clerk: &Client, chief: &Client) {
    let [anna, bea, carl, _] = customers();
    let payment = pay(40, anna, carl, 500);
    assert_eq!(post(chief, payment).await, Status::Created);
    let hold = format!(r#"{{"op":"hold","account_id":"{carl}","reference":1,"amount":1000000}}"#);
    assert_eq!(execute_status(chief, &hold).await, "created");
    let id = fen_book::reversal::reversal_id(payment.id);
    let reversal = Transfer { id, user_data_128: payment.id.get(), ..pay(0, carl, anna, 500) };
    let before = [posted_debits(chief, bea).await, posted_debits(chief, carl).await];
    assert_awaits_approval(&clerk.create_transfers(&[pay(41, bea, anna, 1), reversal]).await);
    assert_eq!([posted_debits(chief, bea).await, posted_debits(chief, carl).await], before);
    approve_latest_proposal(chief).await;
    assert_eq!(
        [posted_debits(chief, bea).await, posted_debits(chief, carl).await],
        [before[0] + 1, before[1] + 500]
    );
}

async fn feed_ends_when_the_role_is_revoked(reader: &Client, maker: &Client, checker: &Client) {
    let mut feed = reader.feed(wire::FeedRequest { follow: true, ..wire::FeedRequest::default() });
    feed.next_page().await.unwrap();
    let revocation = AccessCommand::Revoke { principal: "reader".parse().unwrap(), role: None };
    access_request(maker, AccessControlRequest::GrantOrRevokeRole(revocation)).await.unwrap_err();
    approve_latest_proposal(checker).await;
    let end = async {
        loop {
            if let Err(error) = feed.next_page().await {
                break error.to_string();
            }
        }
    };
    let reason = tokio::time::timeout(Duration::from_mins(1), end).await.expect("the feed ends");
    assert!(reason.contains("lacks the role"), "{reason}");
}
