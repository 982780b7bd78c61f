//! Random guarantees, pledges, group calls and takings loans, on one shard and on a cluster that is split twice on the way.
//! `FEN_SHARDING_FIRST_SEED` and `FEN_SHARDING_SEEDS` select the seeds.
//!
//! Some requests are repeated later. Statuses are compared for each request. Balances, the trial balance with its provisions, and
//! the security of every loan and account are compared after each round.
//!
//! The requests avoid these documented exceptions:
//!
//! - Each request waits until the other shards have applied the previous one's holds.
//! - Guarantors use accounts without loans, so the bank collects no other debt from held funds. Their balances cover
//!   every hold that a reversal restores.
//! - Loans bear no interest, because shards round their own accruals.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use super::random_splits::{command, date, payment, seeds, sibling};
use crate::test_cluster::BANK;
use fastrand::Rng;
use fen_book::AccountId;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

/// Each round has every action once, in random order.
const ROUNDS: u64 = 10;
/// A customer's account for guarantees, as an offset from the current account's id.
const SAVINGS: u128 = 1;
const TAKINGS_PRODUCT_ID: u32 = 3;

/// The name of each action, and of the earlier command whose fields it uses.
const ACTIONS: [(&str, &[&str]); 16] = [
    ("disburse", &[]),
    ("disburse_takings_loan", &[]),
    ("put_collateral", &[]),
    ("pay", &[]),
    ("withdraw", &[]),
    ("day_end", &[]),
    ("retry", &[]),
    ("repay", &["disburse"]),
    ("reverse", &["repay"]),
    ("add_guarantee", &["disburse", "disburse_takings_loan"]),
    ("pledge_collateral", &["disburse", "disburse_takings_loan"]),
    ("secure_by_group", &["disburse", "disburse_takings_loan"]),
    ("call_guarantee", &["add_guarantee"]),
    ("call_group", &["secure_by_group"]),
    ("release_guarantee", &["call_guarantee"]),
    ("release_collateral", &["pledge_collateral"]),
];

struct Scenario {
    seed: u64,
    rng: Rng,
    clusters: SingleAndShardedClusters,
    customers: [AccountId; 4],
    last_id: u64,
    last_closed_day: u64,
    sent: Vec<Request>,
    /// The commands whose status was `created`.
    created: Vec<Value>,
}

impl Scenario {
    async fn start(seed: u64) -> Self {
        let customers = [1, 2, 3, 4].map(|quarter| customer_on_shard(quarter, 4, 0));
        let accounts = [customers, customers.map(|customer| sibling(customer, SAVINGS))].concat();
        let mut clusters = SingleAndShardedClusters::with_customers(1, &accounts, 20_000).await;
        for (id, customer) in (2_000_000..).zip(customers) {
            clusters.expect(payment(id, (BANK, sibling(customer, SAVINGS)), 200_000), &["created"]).await;
        }
        let ids = customers.map(|customer| customer.to_string());
        let mut lines = vec![
            json!({"op": "day_end", "through": date(1)}),
            json!({"op": "set_group", "account_id": ids[0], "members": ids[1..]}),
        ];
        for product in 1..=TAKINGS_PRODUCT_ID {
            lines.push(json!({"op": "put_product", "id": product, "ledger": 156, "annual_rate": "0", "periods": 4,
                "period": {"unit": "day", "every": 3}, "auto_debit": product == 2, "write_off_after_days": 10,
                "classification": {"special_mention": 0, "substandard": 4, "doubtful": 6, "loss": 8, "non_accrual": 4}}));
            lines.push(json!({"op": "set_cover_policy", "product_id": product, "guarantee_weight": "100",
                "collateral_weight": "50", "group_weight": "20"}));
        }
        lines.extend(ids.iter().map(|id| {
            json!({"op": "put_collateral", "account_id": id, "collateral_id": 1, "kind": "vehicle", "value": 20_000})
        }));
        for line in lines {
            clusters.expect(command(&line), &["created"]).await;
        }
        let (rng, sent, created) = (Rng::with_seed(seed), Vec::new(), Vec::new());
        Self { seed, rng, clusters, customers, last_id: 0, last_closed_day: 1, sent, created }
    }

    /// Sends a request to both clusters. Returns whether its status was `created`.
    async fn send(&mut self, request: Request) -> bool {
        let result = self.clusters.send(request.clone()).await;
        println!("seed {}: {request:?}: {result:?}", self.seed);
        self.sent.push(request);
        self.clusters.sharded_cluster.wait_for_empty_security_outboxes().await;
        result.unwrap() == ["created"]
    }

    /// Runs an action, on the subject of an earlier command if it needs one. Returns whether it took effect.
    async fn run_action(&mut self, action: &str, earlier: &Value) -> bool {
        self.last_id += 1;
        self.rng.shuffle(&mut self.customers);
        let (id, amount, [customer, other, ..]) = (self.last_id, self.rng.u64(100..10_000), self.customers);
        let (account, savings) = (customer.to_string(), sibling(customer, SAVINGS));
        let on_loan = |mut line: Value, fields: &[&str]| {
            for field in ["account_id", "loan_id"].iter().chain(fields) {
                line[field] = earlier[field].clone();
            }
            line
        };
        let mut line = match action {
            "pay" => return self.send(payment(id, (savings, other), amount)).await,
            "withdraw" => return self.send(payment(id, (customer, BANK), amount * 4)).await,
            "retry" => {
                let Some(request) = self.rng.choice(&self.sent).cloned() else { return false };
                self.send(request).await;
                return true;
            }
            "day_end" => {
                self.last_closed_day += 1 + amount % 3;
                json!({"through": date(self.last_closed_day)})
            }
            "disburse" => json!({"id": id, "loan_id": id, "product_id": if amount % 3 == 0 { 2 } else { 1 },
                "account_id": account, "amount": amount * 2}),
            "disburse_takings_loan" => {
                json!({"loan_id": id, "product_id": TAKINGS_PRODUCT_ID, "account_id": account,
                "amount": amount, "fee": 30, "share": "25", "final_on": date(self.last_closed_day + 9)})
            }
            "put_collateral" => {
                json!({"account_id": account, "collateral_id": 1, "kind": "vehicle", "value": amount * 2})
            }
            "repay" => json!({"id": id, "loan_id": earlier["loan_id"], "amount": amount / 5}),
            "reverse" => json!({"id": id, "loan_id": earlier["loan_id"], "event_id": earlier["id"]}),
            "add_guarantee" => {
                on_loan(json!({"guarantor_account_id": savings.to_string(), "amount": amount}), &[])
            }
            "pledge_collateral" => {
                on_loan(json!({"owner_account_id": account, "collateral_id": 1, "amount": amount}), &[])
            }
            "secure_by_group" => on_loan(json!({}), &[]),
            "call_guarantee" => on_loan(json!({"id": id}), &["guarantor_account_id"]),
            "call_group" => on_loan(json!({"id": id}), &[]),
            "release_guarantee" => on_loan(json!({}), &["guarantor_account_id"]),
            "release_collateral" => on_loan(json!({}), &["owner_account_id", "collateral_id"]),
            unknown => panic!("unknown action {unknown}"),
        };
        line["op"] = json!(action);
        let is_created = self.send(command(&line)).await;
        self.created.extend(is_created.then_some(line));
        is_created
    }

    /// Tries an action on the earlier commands of these kinds, in random order, until it takes effect.
    async fn run_on_random_subject(&mut self, action: &str, kinds: &[&str]) -> bool {
        let mut subjects = self.created.clone();
        subjects.retain(|line| kinds.iter().any(|kind| line["op"] == *kind));
        subjects.extend(kinds.is_empty().then_some(Value::Null));
        self.rng.shuffle(&mut subjects);
        // Releases and reversals are rarer, so that security and repayments accumulate.
        if action.starts_with("release") || action == "reverse" {
            subjects.truncate(1);
        }
        for subject in subjects {
            if self.run_action(action, &subject).await {
                return true;
            }
        }
        false
    }

    async fn compare(&self) {
        let Self { seed, clusters, .. } = self;
        let loans: BTreeSet<u64> = self.created.iter().filter_map(|line| line["loan_id"].as_u64()).collect();
        let accounts = self.customers.iter().flat_map(|customer| [*customer, sibling(*customer, SAVINGS)]);
        let queries = (loans.iter().map(|id| json!({"op": "lookup_loan_security", "ids": [id]})))
            .chain(accounts.map(|id| json!({"op": "get_account_security", "account_id": id.to_string()})));
        for query in queries.map(|query| query.to_string()) {
            let single = clusters.single_shard_cluster.client.execute(&query).await.unwrap();
            assert_eq!(
                clusters.sharded_cluster.client.execute(&query).await.unwrap(),
                single,
                "seed {seed}: {query}"
            );
        }
        assert_eq!(clusters.compare_balances(Duration::from_secs(5)).await, Ok(()), "seed {seed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn random_loan_security_gives_the_results_of_one_shard() {
    let mut successful_actions = BTreeSet::new();
    for seed in seeds(1..2) {
        let (mut scenario, mut actions) = (Scenario::start(seed).await, ACTIONS);
        let first_split_round = scenario.rng.u64(0..ROUNDS / 2);
        for round in 0..ROUNDS {
            if round == first_split_round || round == first_split_round + 3 {
                scenario.clusters.add_shard(2 + u32::from(round > first_split_round)).await;
                scenario.clusters.sharded_cluster.wait_for_empty_security_outboxes().await;
            }
            scenario.rng.shuffle(&mut actions);
            for (action, kinds) in actions {
                if scenario.run_on_random_subject(action, kinds).await {
                    successful_actions.insert(action);
                }
            }
            scenario.compare().await;
        }
        scenario.clusters.stop().await;
    }
    // Two clusters that reject everything would also agree.
    assert_eq!(successful_actions, BTreeSet::from(ACTIONS.map(|(action, _)| action)));
}
