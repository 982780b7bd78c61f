//! The first business date comes from the first loan or deposit that is accepted.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanCommand;
use fen_book::{AccountId, BusinessDate};
use fen_json::command::{ExecCommand, parse_command};
use fen_json::loans::LoanEventRequest;

const LOAN_PRODUCT: &str = r#"{"op":"put_product","id":"7","ledger":156,"annual_rate":"12","periods":5,"period":{"unit":"month","every":1},"limits":{"exposure":10000}}"#;
const DEPOSIT_PRODUCT: &str =
    r#"{"op":"put_deposit_product","id":301,"ledger":156,"annual_rate":"10","posting":{"every":"month"}}"#;
const INTENDED_DATE: &str = "2026-04-30";
/// [`INTENDED_DATE`] in days since 1970-01-01.
const INTENDED_DAY: BusinessDate = BusinessDate::new(20_573);
const MISTYPED_DATE: &str = "2062-04-30";

async fn start(customers: &[AccountId]) -> SingleAndShardedClusters {
    let mut clusters = SingleAndShardedClusters::with_customers(3, customers, 0).await;
    for product in [LOAN_PRODUCT, DEPOSIT_PRODUCT] {
        clusters.expect(Request::Json(product.to_owned()), &["created"]).await;
    }
    clusters
}

fn disburse(loan: u32, product: u32, borrower: AccountId, date: &str) -> String {
    format!(
        r#"{{"op":"disburse","id":"{loan}","loan_id":"{loan}","product_id":"{product}","account_id":"{borrower}","amount":500,"effective_on":"{date}"}}"#
    )
}

fn open_deposit(product: u32, account: AccountId, date: &str) -> String {
    format!(
        r#"{{"op":"open_deposit","account_id":"{account}","product_id":{product},"effective_on":"{date}"}}"#
    )
}

/// Combines loan events, or agreement operations, into one command.
fn batch(operations: &[String]) -> Request {
    let (mut events, mut agreements) = (Vec::new(), Vec::new());
    for line in operations {
        let command = parse_command(&fen_json::parse(line).unwrap()).unwrap();
        if let ExecCommand::LoanEvents(_, parsed) = command {
            events.extend(parsed.into_iter().map(LoanEventRequest::into_command));
        } else if let ExecCommand::Agreements(_, parsed) = command {
            agreements.extend(parsed);
        }
    }
    if events.is_empty() {
        Request::Agreements(AgreementCommand::Orders(agreements).encode())
    } else {
        Request::Loans(LoanCommand::Orders(events).encode())
    }
}

async fn assert_business_date(clusters: &SingleAndShardedClusters, expected: Option<BusinessDate>) {
    for cluster in [&clusters.single_shard_cluster, &clusters.sharded_cluster] {
        assert_eq!(cluster.client.day_end_status().await.unwrap().business_date, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_operations_set_no_date() {
    let [anna, bea, unknown] = [1, 2, 3].map(|shard| customer_on_shard(shard, 3, 0));
    let mut clusters = start(&[anna, bea]).await;
    let repay =
        format!(r#"{{"op":"repay","id":"9","loan_id":"1","amount":5,"effective_on":"{MISTYPED_DATE}"}}"#);
    let undated = format!(
        r#"{{"op":"disburse","id":"3","loan_id":"3","product_id":"7","account_id":"{unknown}","amount":500}}"#
    );
    for (operation, status) in [
        (disburse(1, 8, anna, MISTYPED_DATE), "product_not_found"),
        (disburse(2, 7, unknown, MISTYPED_DATE), "account_not_found"),
        (undated, "account_not_found"),
        (repay, "loan_not_found"),
        (open_deposit(302, bea, MISTYPED_DATE), "product_not_found"),
        (open_deposit(301, unknown, MISTYPED_DATE), "account_not_found"),
    ] {
        clusters.expect(Request::Json(operation), &[status]).await;
        assert_business_date(&clusters, None).await;
    }
    clusters.expect(Request::Json(disburse(4, 7, bea, INTENDED_DATE)), &["created"]).await;
    assert_business_date(&clusters, Some(INTENDED_DAY)).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn first_accepted_operation_of_a_batch_sets_the_date() {
    let customers = [1, 2, 3].map(|shard| customer_on_shard(shard, 3, 0));
    let [anna, bea, carl] = customers;
    let loans = [
        (disburse(1, 8, carl, "2020-01-01"), "product_not_found"),
        (disburse(2, 7, carl, INTENDED_DATE), "created"),
        (disburse(3, 7, anna, "2026-04-20"), "created"),
        (disburse(4, 7, bea, MISTYPED_DATE), "effective_on_must_not_follow_business_date"),
    ];
    let deposits = [
        (open_deposit(302, anna, MISTYPED_DATE), "product_not_found"),
        (open_deposit(301, carl, INTENDED_DATE), "created"),
        (open_deposit(301, anna, "2026-04-20"), "effective_on_must_be_the_business_date"),
        (open_deposit(301, bea, INTENDED_DATE), "created"),
    ];
    for operations in [loans, deposits] {
        let mut clusters = start(&customers).await;
        let (operations, statuses): (Vec<_>, Vec<_>) = operations.into_iter().unzip();
        clusters.expect(batch(&operations), &statuses).await;
        assert_business_date(&clusters, Some(INTENDED_DAY)).await;
        clusters.finish().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn date_of_a_deposit_that_its_batch_makes_acceptable_reaches_all_shards() {
    let [anna, bea] = [1, 2].map(|shard| customer_on_shard(shard, 3, 0));
    let mut clusters = start(&[anna, bea]).await;
    let set_state = |state| format!(r#"{{"op":"set_customer","account_id":"{anna}","state":"{state}"}}"#);
    clusters.expect(Request::Json(set_state("closed")), &["created"]).await;
    let reopen = batch(&[set_state("active"), open_deposit(301, anna, INTENDED_DATE)]);
    clusters.expect(reopen, &["created", "created"]).await;
    // An opening without a date needs the business date on its own shard.
    let undated = format!(r#"{{"op":"open_deposit","account_id":"{bea}","product_id":301}}"#);
    clusters.expect(Request::Json(undated), &["created"]).await;
    assert_business_date(&clusters, Some(INTENDED_DAY)).await;
    clusters.finish().await;
}
