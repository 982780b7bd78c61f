//! Customers of several shards ask for one id of a loan, a receivable or a decision at the same moment: one of them gets it.

use crate::test_cluster::{PRODUCT, TestCluster, ask, customer};
use fen_api::Client;
use futures_util::FutureExt;
use futures_util::future::join_all;

/// Enough for each of three shards to have some.
const CUSTOMERS: u64 = 9;
const ROUNDS: u64 = 12;

async fn bank() -> TestCluster {
    let test_cluster = TestCluster::found(3, None).await;
    test_cluster.open(&(1..=CUSTOMERS + 1).map(customer).collect::<Vec<_>>()).await;
    assert_eq!(ask(&test_cluster.client, PRODUCT).await, "created");
    test_cluster
}

fn disbursement(loan: u64, borrower: u64) -> String {
    format!(
        r#"{{"op":"disburse","id":"{}","loan_id":"{loan}","product_id":"7","account_id":"{}","amount":"5000","effective_on":"2026-01-05"}}"#,
        loan * 100 + borrower,
        customer(borrower)
    )
}

/// All customers ask at once; what each of them hears.
fn race(client: &Client, order: impl Fn(u64) -> String) -> impl Future<Output = Vec<String>> {
    let asking = (1..=CUSTOMERS).map(order).map(|order| {
        let client = client.clone();
        tokio::spawn(async move { ask(&client, &order).await })
    });
    join_all(asking).map(|heard| heard.into_iter().map(Result::unwrap).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_borrower_is_paid_under_a_loans_id_also_while_leaders_are_killed() {
    let mut test_cluster = bank().await;
    for loan in 1..=ROUNDS {
        let client = test_cluster.client.clone();
        let asking = race(&client, |borrower| disbursement(loan, borrower));
        if loan % 4 == 0 {
            let index = usize::try_from(loan % 3).unwrap();
            test_cluster.kill(index);
            test_cluster.start(index).await;
        }
        let heard = asking.await;
        let paid = heard.iter().filter(|status| matches!(status.as_str(), "created" | "exists"));
        assert_eq!(paid.count(), 1, "{heard:?}");
    }
    let mut paid_out = 0;
    for borrower in 1..=CUSTOMERS {
        paid_out += test_cluster.balance(customer(borrower)).await;
    }
    assert_eq!(paid_out, u128::from(ROUNDS) * 5_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_debtor_owes_under_a_receivables_id() {
    let test_cluster = bank().await;
    // The first loan gives all shards their business date.
    assert_eq!(ask(&test_cluster.client, &disbursement(1, 1)).await, "created");
    for id in 1..=ROUNDS {
        let confirmation = |debtor| {
            format!(
                r#"{{"op":"confirm_receivable","id":"{id}","debtor_account_id":"{}","supplier_account_id":"{}","amount":"900","due_on":"2026-06-30"}}"#,
                customer(debtor),
                customer(CUSTOMERS + 1)
            )
        };
        let heard = race(&test_cluster.client, confirmation).await;
        assert_eq!(heard.iter().filter(|status| *status == "created").count(), 1, "{heard:?}");
        assert!(
            heard.iter().all(|status| status == "created" || status.starts_with("exists_with")),
            "{heard:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_decision_is_recorded_under_an_id() {
    let test_cluster = bank().await;
    let hash = "5a".repeat(32);
    for id in 1..=ROUNDS {
        let decision = |applicant| {
            format!(
                r#"{{"op":"record_decision","id":"{id}","account_id":"{}","decision":"refuse","scale":"points","score":"440","ledger":156,
                "model":"{hash}","policy":"{hash}","features":"{hash}","hash":"{hash}"}}"#,
                customer(applicant)
            )
        };
        let heard = race(&test_cluster.client, decision).await;
        let refused = heard.iter().filter(|status| *status == "exists_with_different_decision");
        assert!(refused.count() == heard.len() - 1 && heard.contains(&"created".to_owned()), "{heard:?}");
    }
}
