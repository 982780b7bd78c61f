//! Customers on different shards concurrently request the same loan, receivable or decision id. Exactly one
//! of them succeeds.

use crate::failure_isolation::{ids_homed_on_shard, stop_shard};
use crate::test_cluster::{BANK, PRODUCT, TestCluster, customer, execute_status};
use fen_api::Client;
use fen_book::loan::command::LoanCommand;
use fen_book::{AccountId, BusinessDate};
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::peer_request::PeerRequest;
use fen_cluster::shard::kind;
use fen_raft::GroupId;
use futures_util::FutureExt;
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// Enough customers for each of the three shards to have some.
const CUSTOMERS: u64 = 9;
const ROUNDS: u64 = 12;

async fn start_cluster_with_accounts() -> TestCluster {
    let test_cluster = TestCluster::bootstrap(3, None).await;
    test_cluster.open_accounts(&(1..=CUSTOMERS + 1).map(customer).collect::<Vec<_>>()).await;
    assert_eq!(execute_status(&test_cluster.client, PRODUCT).await, "created");
    test_cluster
}

fn disbursement(loan: u64, borrower: u64) -> String {
    format!(
        r#"{{"op":"disburse","id":"{}","loan_id":"{loan}","product_id":"7","account_id":"{}","amount":"5000","effective_on":"2026-01-05"}}"#,
        loan * 100 + borrower,
        customer(borrower)
    )
}

/// Sends a command for every customer concurrently and returns the status of each.
fn send_concurrently(client: &Client, command: impl Fn(u64) -> String) -> impl Future<Output = Vec<String>> {
    let requests = (1..=CUSTOMERS).map(command).map(|command| {
        let client = client.clone();
        tokio::spawn(async move { execute_status(&client, &command).await })
    });
    join_all(requests).map(|statuses| statuses.into_iter().map(Result::unwrap).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn loan_id_is_unique_despite_leader_crashes() {
    let mut test_cluster = start_cluster_with_accounts().await;
    for loan in 1..=ROUNDS {
        let client = test_cluster.client.clone();
        let requests = send_concurrently(&client, |borrower| disbursement(loan, borrower));
        if loan % 4 == 0 {
            let index = usize::try_from(loan % 3).unwrap();
            test_cluster.kill(index);
            test_cluster.start(index).await;
        }
        let statuses = requests.await;
        let paid = statuses.iter().filter(|status| matches!(status.as_str(), "created" | "exists"));
        assert_eq!(paid.count(), 1, "{statuses:?}");
    }
    let mut disbursed = 0;
    for borrower in 1..=CUSTOMERS {
        disbursed += test_cluster.balance(customer(borrower)).await;
    }
    assert_eq!(disbursed, u128::from(ROUNDS) * 5_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn receivable_id_is_unique_across_shards() {
    let test_cluster = start_cluster_with_accounts().await;
    // The first loan sets the business date on all shards.
    assert_eq!(execute_status(&test_cluster.client, &disbursement(1, 1)).await, "created");
    for id in 1..=ROUNDS {
        let confirmation = |debtor| {
            format!(
                r#"{{"op":"confirm_receivable","id":"{id}","debtor_account_id":"{}","supplier_account_id":"{}","amount":"900","due_on":"2026-06-30"}}"#,
                customer(debtor),
                customer(CUSTOMERS + 1)
            )
        };
        let statuses = send_concurrently(&test_cluster.client, confirmation).await;
        assert_eq!(statuses.iter().filter(|status| *status == "created").count(), 1, "{statuses:?}");
        assert!(
            statuses.iter().all(|status| status == "created" || status.starts_with("exists_with")),
            "{statuses:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn decision_id_is_unique_across_shards() {
    let test_cluster = start_cluster_with_accounts().await;
    let hash = "5a".repeat(32);
    for id in 1..=ROUNDS {
        let decision = |applicant| {
            format!(
                r#"{{"op":"record_decision","id":"{id}","account_id":"{}","decision":"refuse","scale":"points","score":"440","ledger":156,
                "model":"{hash}","policy":"{hash}","features":"{hash}","hash":"{hash}"}}"#,
                customer(applicant)
            )
        };
        let statuses = send_concurrently(&test_cluster.client, decision).await;
        let rejected = statuses.iter().filter(|status| *status == "exists_with_different_decision");
        assert!(
            rejected.count() == statuses.len() - 1 && statuses.contains(&"created".to_owned()),
            "{statuses:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn converted_receivable_gets_another_id_only_if_its_home_shard_is_down() {
    /// 2026-01-11, in days since 1970-01-01.
    const DAY_AFTER_DUE_DATE: BusinessDate = BusinessDate::new(20_464);
    let test_cluster = TestCluster::bootstrap(3, None).await;
    let [lost_id, healthy_id, debtor] =
        [1, 2, 3].map(|shard| ids_homed_on_shard(&test_cluster, shard, 100).next().unwrap());
    test_cluster.open_accounts(&[BANK, AccountId::new(debtor)]).await;
    let client = &test_cluster.client;
    assert_eq!(execute_status(client, PRODUCT).await, "created");
    assert_eq!(execute_status(client, r#"{"op":"day_end","through":"2026-01-05"}"#).await, "created");
    for id in [lost_id, healthy_id] {
        let confirmation = format!(
            r#"{{"op":"confirm_receivable","id":"{id}","debtor_account_id":"{debtor}","supplier_account_id":"{BANK}","amount":"900","due_on":"2026-01-10","overdue_product_id":"7"}}"#
        );
        assert_eq!(execute_status(client, &confirmation).await, "created");
    }
    stop_shard(&test_cluster, 1).await;

    let body = LoanCommand::DayEnd { through: DAY_AFTER_DUE_DATE, loans_max: 0 }.encode().into();
    let chunk = PeerRequest::SubmitCommand(PackedCommand { kind: kind::LOANS, body });
    let router = &test_cluster.nodes[2].as_ref().unwrap().context().shard_router;
    router.request_from_leader(GroupId(3), &chunk, Instant::now() + Duration::from_mins(1)).await.unwrap();

    let loans = client.account_loan_ids(AccountId::new(debtor)).await.unwrap();
    assert_eq!((loans.len(), loans[0].get() >> 64, loans[1].get()), (2, debtor, healthy_id));
    assert!(client.lookup_loans(&loans).await.unwrap().iter().all(Option::is_some));
}
