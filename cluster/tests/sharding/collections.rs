//! Work lists, collection cases and portfolio reports over loans on several shards.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use serde_json::{Value, json};

async fn run(clusters: &mut SingleAndShardedClusters, line: Value) {
    clusters.expect(Request::Json(line.to_string()), &["created"]).await;
}

/// Returns the result of a query, which must be the same on one shard and on several.
async fn query(clusters: &SingleAndShardedClusters, line: Value) -> Value {
    let line = line.to_string();
    let single = clusters.single_shard_cluster.client.execute(&line).await.unwrap();
    assert_eq!(clusters.sharded_cluster.client.execute(&line).await.unwrap(), single, "{line}");
    serde_json::from_str::<Value>(&single).unwrap()["results"][0].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_and_reports_are_merged() {
    let customers = [(1, 0), (2, 0), (3, 0), (3, 1)].map(|(shard, index)| customer_on_shard(shard, 3, index));
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers, 2_000).await;
    let product =
        json!({"op": "put_product", "id": 1, "ledger": 156, "period": {"unit": "month", "every": 1}});
    run(&mut clusters, product).await;
    run(&mut clusters, json!({"op": "day_end", "through": "2026-04-30"})).await;
    for (loan, customer) in (101_u32..).zip(customers) {
        let account = customer.to_string();
        let disburse = json!({"op": "disburse", "id": loan, "loan_id": loan, "product_id": 1, "account_id": account,
            "amount": loan * 100, "annual_rate": "0", "periods": 2});
        run(&mut clusters, disburse).await;
        let officer = if loan % 2 == 0 { "li" } else { "wu" };
        run(
            &mut clusters,
            json!({"op": "assign_loan", "account_id": account, "loan_id": loan, "officer": officer}),
        )
        .await;
        let promise = json!({"op": "promise_to_pay", "account_id": account, "loan_id": loan, "id": 1, "amount": 500,
            "due_on": "2026-05-20"});
        run(&mut clusters, promise).await;
    }
    run(&mut clusters, json!({"op": "repay", "id": 200, "loan_id": 102, "amount": 10_200})).await;
    run(&mut clusters, json!({"op": "day_end", "through": "2026-07-31"})).await;

    let page = query(&clusters, json!({"op": "get_work_list", "sort": "amount", "limit": 2})).await;
    assert_eq!((&page["total"], &page["loans"][1]["loan_id"]), (&json!(3), &json!("103")));
    let page =
        query(&clusters, json!({"op": "get_work_list", "sort": "amount", "after": page["next"]})).await;
    assert_eq!((&page["loans"][0]["loan_id"], &page["next"]), (&json!("101"), &Value::Null));
    // The promises of a repaid loan are dropped at the month-end.
    for (loan, expected) in [(102, Value::Null), (103, json!("broken"))] {
        let case = query(&clusters, json!({"op": "lookup_collection_cases", "ids": [loan]})).await;
        assert_eq!(case["promises"][0]["state"], expected);
    }
    let quality =
        query(&clusters, json!({"op": "get_portfolio_quality", "as_of": "2026-07-31", "by": "officer"}))
            .await;
    assert_eq!([&quality["rows"][0]["par_30"], &quality["rows"][1]["par_30"]], ["10400", "20400"]);
    for op in ["get_portfolio_quality", "get_roll_rates", "get_vintage_curves"] {
        let report = query(&clusters, json!({"op": op, "months": 3})).await;
        assert!(report["rows"].as_array().unwrap().len() >= 3, "{report}");
    }
    clusters.finish().await;
}
