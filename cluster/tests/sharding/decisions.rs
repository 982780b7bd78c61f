//! Withdrawn consents and the sandbox limits of credit models.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use fen_api::wire::FeedRequest;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::decision::{
    CreditDecision, DecisionCause, DecisionOutcome, ModelTrialLimits, Score, ScoreScale, SignedFeatureSource,
};
use fen_book::non_money::NonMoneyCommand;
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode};
use fen_ledger::Change;

fn operation(account_id: AccountId, act: AgreementAction) -> AgreementOperation {
    AgreementOperation { account_id, effective_on: BusinessDate::default(), act }
}

fn request(operations: Vec<AgreementOperation>) -> Request {
    Request::Agreements(AgreementCommand::Orders(operations).encode())
}

fn approval(id: u128, amount: u128) -> CreditDecision {
    CreditDecision {
        id,
        model: [1; 32],
        policy: [2; 32],
        features: [3; 32],
        hash: [4; 32],
        outcome: DecisionOutcome::Approve,
        cause: DecisionCause::Score,
        scale: ScoreScale::Points,
        score: Score::new(400),
        ledger: LedgerCode::new(156),
        amount: Amount::new(amount),
        limit: Amount::new(amount),
        annual_rate: None,
        periods: None,
        shared: Vec::new(),
        sandbox: None,
    }
}

fn withdraw(account: AccountId, consent: u128) -> AgreementOperation {
    operation(account, AgreementAction::WithdrawConsent { consent })
}

fn decide_with_consent(id: u128, account: AccountId, consent: u128) -> AgreementOperation {
    let shared = vec![SignedFeatureSource { consent, record: [5; 32] }];
    operation(account, AgreementAction::Decide(Box::new(CreditDecision { shared, ..approval(id, 100) })))
}

/// Builds an approval in a sandbox of six approvals that total at most 1,000.
fn approve_in_sandbox(id: u128, account: AccountId, amount: u128) -> Request {
    let sandbox = Some(ModelTrialLimits { approvals: 6, amount: Amount::new(1_000), last_day: None });
    let decision = CreditDecision { sandbox, ..approval(id, amount) };
    request(vec![operation(account, AgreementAction::Decide(Box::new(decision)))])
}

/// Returns the withdrawals in the sharded cluster's change feed.
async fn withdrawals_in_feed(clusters: &SingleAndShardedClusters) -> Vec<AgreementOperation> {
    let mut feed = clusters.sharded_cluster.client.feed(FeedRequest::default());
    let mut operations = Vec::new();
    while let Some(page) = feed.next_page().await.unwrap() {
        for change in &page.changes {
            if let Some(Change::Applied(record)) = fen_api::feed::decode_feed_change(change).unwrap()
                && let Ok(NonMoneyCommand::Agreements(AgreementCommand::Orders(orders))) =
                    record.decode_command()
            {
                operations.extend(orders);
            }
        }
    }
    operations.retain(|operation| matches!(operation.act, AgreementAction::WithdrawConsent { .. }));
    operations
}

#[tokio::test(flavor = "multi_thread")]
async fn withdrawn_consent_applies_to_every_shard() {
    let customers = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let [anna, carl] = customers;
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers, 1_000).await;
    clusters.expect(request(vec![withdraw(anna, 77)]), &["created"]).await;
    clusters.expect(request(vec![decide_with_consent(1, carl, 77)]), &["consent_withdrawn"]).await;
    let batch = vec![
        decide_with_consent(2, carl, 78),
        withdraw(anna, 78),
        decide_with_consent(3, carl, 78),
        withdraw(anna, 79),
        withdraw(carl, 79),
    ];
    clusters.expect(request(batch), &["created", "created", "consent_withdrawn", "created", "exists"]).await;
    assert_eq!(withdrawals_in_feed(&clusters).await, [77, 78, 79].map(|consent| withdraw(anna, consent)));

    clusters.add_shard(3).await;
    for (id, quarter) in (10..).zip(1..=4) {
        let decision = decide_with_consent(id, customer_on_shard(quarter, 4, 0), 77);
        clusters.expect(request(vec![decision]), &["consent_withdrawn"]).await;
    }
    let like_a_copy = request(vec![withdraw(AccountId::MAX, 80)]);
    assert!(
        clusters.sharded_cluster.send(&like_a_copy).await.unwrap_err().contains("not a valid account id")
    );
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sandbox_limits_apply_to_the_sum_of_all_shards_across_a_split() {
    let customers = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let [anna, carl] = customers;
    let mut clusters = SingleAndShardedClusters::with_customers(1, &customers, 1_000).await;
    for (id, account) in [(1, anna), (2, anna), (3, carl)] {
        clusters.expect(approve_in_sandbox(id, account, 100), &["created"]).await;
    }
    clusters.add_shard(2).await;
    for (id, account, amount, status) in [
        (4, carl, 500, "created"),
        (5, anna, 201, "exceeds_sandbox"),
        (6, anna, 50, "created"),
        (7, carl, 50, "created"),
        (8, anna, 1, "exceeds_sandbox"),
        (9, carl, 1, "exceeds_sandbox"),
        (7, carl, 50, "exists"),
    ] {
        clusters.expect(approve_in_sandbox(id, account, amount), &[status]).await;
    }
    clusters.stop().await;
}
