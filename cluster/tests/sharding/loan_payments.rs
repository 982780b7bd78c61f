//! Loan events whose account is on another shard than their loan.

use super::cluster_pair::{Request, SingleAndShardedClusters, SingleNodeCluster, customer_on_shard};
use crate::failure_isolation::{healthy_id, restart_shard, send, stop_shard};
use crate::test_cluster::{BANK, CNY, PRODUCT, TestCluster, execute_status, pay, post, wait_until};
use bytes::Bytes;
use fen_api::wire::FeedRequest;
use fen_book::home::Slot;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::event::ChargeKind;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction, LoanOperation, Merchant, Opening};
use fen_book::loan::status::LoanStatus;
use fen_book::reversal::reversal_id;
use fen_book::{
    Account, AccountId, Amount, BusinessDate, Code, LedgerCode, LoanNumber, ProductNumber, Transfer,
    TransferFlags, TransferId,
};
use fen_cluster::ServeError;
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::node::router::ShardRouter;
use fen_cluster::peer_request::PeerRequest;
use fen_cluster::shard::coordinator::{Shards, post_loan_events};
use fen_cluster::shard::transaction::Transaction;
use fen_cluster::shard::transaction::loan_event::Party;
use fen_ledger::search::TransferSearch;
use fen_ledger::{Change, Direction, Period};
use fen_raft::GroupId;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The customers by index. Each has the loan with that index, and two are on each of three shards. All but the first have
/// 10,000.
const CUSTOMER_COUNT: usize = 6;
/// The index of the first customer's second loan.
const TAKINGS_LOAN: usize = CUSTOMER_COUNT;

fn customer(index: usize) -> AccountId {
    customer_on_shard(u32::try_from(index % 3).unwrap() + 1, 3, index / 3)
}

fn loan(index: usize) -> LoanNumber {
    LoanNumber(400 + index as u128)
}

async fn run(clusters: &mut SingleAndShardedClusters, command: Value) {
    clusters.expect(Request::Json(command.to_string()), &["created"]).await;
}

/// Starts clusters in which every loan of 5,000 has an instalment with interest due.
async fn bank(shards: u32) -> SingleAndShardedClusters {
    let customers: Vec<AccountId> = (0..CUSTOMER_COUNT).map(customer).collect();
    let mut clusters = SingleAndShardedClusters::with_customers(shards, &customers, 5_000).await;
    // Every shard accrues whole units, so that none rounds.
    let product = json!({"op": "put_product", "id": 7, "ledger": 156, "daily_rate": "1", "periods": 5,
        "period": {"unit": "day", "every": 1}});
    run(&mut clusters, product).await;
    for (index, borrower) in customers.iter().enumerate() {
        let loan = json!({"op": "disburse", "id": 500 + index, "loan_id": 400 + index, "product_id": 7,
            "account_id": borrower.to_string(), "amount": 5_000, "effective_on": "2026-04-30"});
        run(&mut clusters, loan).await;
    }
    run(&mut clusters, json!({"op": "day_end", "through": "2026-04-30"})).await;
    let takings = json!({"op": "disburse_takings_loan", "account_id": customer(0).to_string(), "loan_id": 400 + TAKINGS_LOAN,
            "product_id": 7, "amount": 4_000, "fee": 400, "share": "10", "final_on": "2027-01-01"});
    run(&mut clusters, takings).await;
    clusters
}

fn event(id: u128, index: usize, act: LoanAction) -> LoanOperation {
    LoanOperation { id, loan_id: loan(index), effective_on: BusinessDate::ZERO, act }
}

fn repay(id: u128, index: usize, account_id: AccountId, amount: u128) -> LoanOperation {
    event(id, index, LoanAction::Repay { account_id, amount: Amount::new(amount), in_advance: None })
}

fn reverse(id: u128, index: usize, event_id: u128) -> LoanOperation {
    event(id, index, LoanAction::Reverse { event_id })
}

fn batch(events: &[LoanOperation]) -> Request {
    Request::Loans(LoanCommand::Orders(events.to_vec()).encode())
}

async fn expect(clusters: &mut SingleAndShardedClusters, event: LoanOperation, status: &str) {
    clusters.expect(batch(&[event]), &[status]).await;
}

fn describe(transfer: &Transfer) -> String {
    let Transfer {
        debit_account_id,
        credit_account_id,
        amount,
        user_data_128,
        user_data_64,
        code,
        flags,
        ..
    } = transfer;
    format!(
        "{debit_account_id} to {credit_account_id}: {amount} {user_data_128} {user_data_64} {code} {flags:?}"
    )
}

/// Describes the loans, their statements, and the loan events' transfers in the feed, in searches and in lookups.
async fn loan_history(cluster: &SingleNodeCluster, ids: &[TransferId]) -> Vec<String> {
    let (client, mut lines) = (&cluster.client, Vec::new());
    let is_event = |transfer: &&Transfer| transfer.is_loan_posting() && transfer.user_data_128 != 0;
    for index in 0..=TAKINGS_LOAN {
        let postings = client.loan_postings(loan(index), Direction::OldestFirst, 1_000).await.unwrap();
        lines.extend(postings.iter().map(describe));
        lines.push(
            client.execute(&json!({"op": "lookup_loans", "ids": [400 + index]}).to_string()).await.unwrap(),
        );
    }
    let (mut feed, mut reported) = (client.feed(FeedRequest::default()), Vec::new());
    while let Some(page) = feed.next_page().await.unwrap() {
        for change in &page.changes {
            if let Change::Transfer(record) = fen_api::feed::decode_feed_change(change).unwrap().unwrap() {
                reported.extend(Some(&record).filter(is_event).map(describe));
            }
        }
    }
    for account_id in [None, Some(customer(1)), Some(control_account(ProductNumber(7), Role::Principal))] {
        let search = TransferSearch { account_id, limit: 1_000, ..TransferSearch::default() };
        let (found, _next) = client.search_transfers(&search, &Period::All, "").await.unwrap();
        reported.extend(found.transfers.iter().filter(is_event).map(describe));
    }
    reported.sort();
    let found = client.lookup_transfers(ids).await.unwrap();
    lines
        .into_iter()
        .chain(reported)
        .chain(found.iter().map(|one| format!("{:?}", one.as_ref().map(describe))))
        .collect()
}

/// Asserts that the clusters have the same books and loans, and stops them.
async fn finish(clusters: SingleAndShardedClusters) {
    let ids: Vec<TransferId> = (1..100).map(TransferId::new).collect();
    let single = loan_history(&clusters.single_shard_cluster, &ids).await;
    let sharded = loan_history(&clusters.sharded_cluster, &ids).await;
    assert_eq!(single.iter().zip(&sharded).find(|(single, sharded)| single != sharded), None);
    assert_eq!(single.len(), sharded.len());
    clusters.compare(Duration::ZERO).await.unwrap();
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn any_account_repays_settles_recovers_and_is_refunded() {
    let (mut clusters, [payer, payee]) = (bank(3).await, [1, 2].map(customer));
    let (missing, dollars) = (AccountId::new(payer.get() + 1), AccountId::new(payer.get() + 2));
    let account =
        Account { id: dollars, ledger: LedgerCode::new(840), code: Code::new(2), ..Account::default() };
    clusters.expect(Request::Accounts(vec![account]), &["created"]).await;
    let (amount, account_id) = (Amount::new(300), payee);
    for (event, status) in [
        (repay(1, 0, missing, 100), "account_not_found"),
        (repay(1, 0, dollars, 100), "account_has_different_ledger"),
        (repay(99, 9, payer, 100), "loan_not_found"),
        (repay(1, 0, payer, 10_001), "exceeds_credits"),
        (repay(1, 0, payer, 100), "id_already_failed"),
        (repay(2, 0, payer, ALL_AMOUNTS_DUE.get()), "created"),
        (repay(2, 0, payer, ALL_AMOUNTS_DUE.get()), "exists"),
        (repay(2, 0, payee, 100), "exists_with_different_account_id"),
        (LoanOperation { loan_id: LoanNumber::ZERO, ..reverse(3, 0, 2) }, "created"),
        (reverse(3, 0, 2), "exists"),
        (reverse(4, 0, 2), "event_already_reversed"),
        (repay(5, 0, payer, 6_000), "created"),
        (event(6, 0, LoanAction::Refund { account_id, amount: Amount::new(2_000) }), "exceeds_overpaid"),
        (event(6, 0, LoanAction::Refund { account_id, amount }), "created"),
        (reverse(7, 0, 6), "created"),
        (event(8, 0, LoanAction::Chargeback { account_id, amount }), "created"),
        (event(9, 3, LoanAction::Settle { account_id, amount }), "created"),
        (event(10, 1, LoanAction::Recover { account_id, amount }), "loan_not_written_off"),
        (event(11, 1, LoanAction::WriteOff), "created"),
        (event(10, 1, LoanAction::Recover { account_id, amount }), "created"),
        (event(12, 4, LoanAction::Settle { account_id: missing, amount: Amount::ZERO }), "account_not_found"),
        (event(12, 4, LoanAction::Settle { account_id, amount: Amount::ZERO }), "created"),
    ] {
        expect(&mut clusters, event, status).await;
    }
    finish(clusters).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn loan_pays_a_merchant_and_a_fee_and_takes_a_refund() {
    let (mut clusters, [borrower, merchant]) = (bank(3).await, [0, 1].map(customer));
    let fees = AccountId::new(u128::MAX << 64 | 0xf_2241);
    let account = Account { id: fees, ledger: CNY, code: Code::new(2), ..Account::default() };
    clusters.expect(Request::Accounts(vec![account]), &["created"]).await;
    let limited = json!({
        "op": "put_product", "id": 8, "ledger": 156, "annual_rate": "0", "periods": 4, "period": {"every": 1, "unit": "month"},
        "limits": {"exposure": 2_500},
    });
    run(&mut clusters, limited).await;
    let purchase = |id, index, account_id, (fee_account, fee)| {
        let merchant = Some(Merchant { account_id, fee: Some((fee_account, Amount::new(fee))) });
        let (product_id, amount) = (ProductNumber(8), Amount::new(1_000));
        let opening = Opening { product_id, account_id: borrower, amount, merchant, ..Opening::default() };
        event(id, index, LoanAction::Disburse(Box::new(opening)))
    };
    let balances = async |clusters: &SingleAndShardedClusters| {
        let found =
            clusters.sharded_cluster.client.lookup_accounts(&[borrower, merchant, fees]).await.unwrap();
        let balance =
            |one: Account| one.credits_posted.get().cast_signed() - one.debits_posted.get().cast_signed();
        found.into_iter().flatten().map(balance).collect::<Vec<_>>()
    };
    let before = balances(&clusters).await;
    for (event, status) in [
        (purchase(1, 10, AccountId::new(merchant.get() + 1), (fees, 30)), "account_not_found"),
        (purchase(1, 10, merchant, (fees, 1_000)), "invalid_merchant_fee"),
        (purchase(1, 10, merchant, (customer(3), 30)), "invalid_merchant_fee"),
        (purchase(1, 10, merchant, (fees, 30)), "created"),
        (purchase(1, 10, merchant, (fees, 30)), "exists"),
        (purchase(1, 10, merchant, (fees, 31)), "exists_with_different_fields"),
        (purchase(2, 11, merchant, (fees, 50)), "created"),
        (purchase(3, 12, merchant, (fees, 30)), "exceeds_exposure"),
        (reverse(4, 11, 2), "created"),
        // The refund of a returned item.
        (repay(5, 10, merchant, 400), "created"),
    ] {
        expect(&mut clusters, event, status).await;
    }
    // Some of these loans' ids have their home on the borrower's shard, and some must be claimed on another.
    for (id, index) in (100..).zip(20..32) {
        expect(&mut clusters, purchase(id, index, merchant, (fees, 30)), "created").await;
        expect(&mut clusters, reverse(id + 100, index, id), "created").await;
    }
    let changes: Vec<i128> =
        balances(&clusters).await.iter().zip(before).map(|(now, then)| now - then).collect();
    assert_eq!(changes, [0, 970 - 400, 30]);
    let found =
        clusters.sharded_cluster.client.execute(r#"{"op":"lookup_loans","ids":[410]}"#).await.unwrap();
    assert_eq!(
        serde_json::from_str::<Value>(&found).unwrap()["results"][0]["balances"]["principal"],
        "600",
        "{found}"
    );
    finish(clusters).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payers_rule_and_state_apply_and_a_reversal_restores_the_limit() {
    let (mut clusters, payer) = (bank(3).await, customer(1));
    let name = payer.to_string();
    run(&mut clusters, json!({"op": "set_rule", "account_id": name, "day_max": 1_500, "payments_max": 2}))
        .await;
    for (event, status) in [
        (repay(1, 0, payer, 1_501), "exceeds_day_max"),
        // A claim that the loan's shard rejects does not count.
        (
            event(2, 0, LoanAction::Recover { account_id: payer, amount: Amount::new(1_400) }),
            "loan_not_written_off",
        ),
        (repay(2, 0, payer, 1_400), "created"),
        (repay(3, 2, payer, 101), "exceeds_day_max"),
        (reverse(4, 0, 2), "created"),
        (repay(5, 2, payer, 1_200), "created"),
        (repay(6, 2, payer, 100), "created"),
        (repay(7, 2, payer, 100), "exceeds_payments_max"),
    ] {
        expect(&mut clusters, event, status).await;
    }
    run(&mut clusters, json!({"op": "set_customer", "account_id": name, "state": "blocked"})).await;
    expect(&mut clusters, repay(8, 0, payer, 1), "customer_may_not_pay").await;
    finish(clusters).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_account_or_customer_neither_pays_nor_is_paid() {
    let (mut clusters, [closed, departed]) = (bank(3).await, [7, 10].map(customer));
    let account = |id| Account { id, ledger: CNY, code: Code::new(2), ..Account::default() };
    clusters.expect(Request::Accounts(vec![account(closed), account(departed)]), &["created"; 2]).await;
    expect(&mut clusters, repay(1, 0, closed, 100), "created").await;
    let flags = TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT);
    clusters
        .expect(Request::Transfers(vec![Transfer { flags, ..pay(190, closed, BANK, 0) }]), &["created"])
        .await;
    run(&mut clusters, json!({"op": "set_customer", "account_id": departed.to_string(), "state": "closed"}))
        .await;
    let chargeback =
        |id, account_id| event(id, 0, LoanAction::Chargeback { account_id, amount: Amount::new(1) });
    for (event, status) in [
        (repay(2, 0, closed, 100), "account_already_closed"),
        (chargeback(2, closed), "account_already_closed"),
        (repay(2, 0, departed, 100), "customer_may_not_borrow"),
        (chargeback(2, departed), "customer_may_not_borrow"),
        // Only a reversal's derived id can be used again.
        (reverse(3, 0, 1), "account_already_closed"),
        (reverse(3, 0, 1), "id_already_failed"),
        (reverse(reversal_id(TransferId::new(1)).get(), 0, 1), "account_already_closed"),
    ] {
        expect(&mut clusters, event, status).await;
    }
    clusters
        .expect(
            Request::Transfers(vec![Transfer::void(TransferId::new(191), TransferId::new(190))]),
            &["created"],
        )
        .await;
    expect(&mut clusters, reverse(reversal_id(TransferId::new(1)).get(), 0, 1), "created").await;
    finish(clusters).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn id_that_the_payers_shard_has_used_posts_nothing() {
    let ([borrower, payer], id) = ([0, 1].map(customer), 90);
    let clusters = SingleAndShardedClusters::with_ids_unique_per_shard(3, &[borrower, payer], 1_000).await;
    let loan = json!({"op": "disburse", "id": 5, "loan_id": 400, "product_id": 7, "account_id": borrower.to_string(),
        "amount": 5_000, "effective_on": "2026-04-30"});
    for (request, status) in [
        (Request::Json(PRODUCT.to_owned()), "created"),
        (Request::Json(loan.to_string()), "created"),
        (Request::Transfers(vec![pay(id, payer, BANK, 1)]), "created"),
        (batch(&[repay(id, 0, payer, 100)]), "exists_with_different_fields"),
    ] {
        for cluster in [&clusters.single_shard_cluster, &clusters.sharded_cluster] {
            assert_eq!(cluster.send(&request).await.unwrap(), [status]);
        }
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn batch_spends_one_payers_funds_in_order() {
    let (mut clusters, payer) = (bank(3).await, customer(1));
    let due = ALL_AMOUNTS_DUE.get();
    let amounts = [4_000, 4_000, 2_001, 1_500, due, 1];
    let events: Vec<_> =
        (1..).zip(amounts).enumerate().map(|(index, (id, amount))| repay(id, index, payer, amount)).collect();
    let statuses = ["created", "created", "exceeds_credits", "created", "created", "exceeds_credits"];
    clusters.expect(batch(&events), &statuses).await;
    // The reversal frees what the partial repayment then takes, before the last event could.
    let events = [reverse(7, 4, 5), repay(8, 2, payer, due), repay(9, 1, payer, 1)];
    clusters.expect(batch(&events), &["created", "created", "exceeds_credits"]).await;
    finish(clusters).await;
}

fn random_event(rng: &mut fastrand::Rng, id: u128, earlier: &[LoanOperation]) -> LoanOperation {
    let (index, amount) = (rng.usize(..=TAKINGS_LOAN), Amount::new(rng.u128(1..2_500)));
    let account_id = if rng.u8(..8) == 0 { AccountId::ZERO } else { customer(rng.usize(..CUSTOMER_COUNT)) };
    let old = rng.choice(earlier).cloned();
    match (rng.u8(..20), old) {
        (0, Some(old)) => old,
        (1..5, Some(old)) => LoanOperation { id, act: LoanAction::Reverse { event_id: old.id }, ..old },
        (5..7, _) => event(id, index, LoanAction::Chargeback { account_id, amount }),
        (7, _) => event(id, index, LoanAction::Refund { account_id, amount }),
        (8, _) => event(id, index, LoanAction::Prepay { account_id, amount }),
        (9..11, _) => {
            event(id, index, LoanAction::Charge { kind: ChargeKind::Fee, amount, due_on: BusinessDate::ZERO })
        }
        (11..13, _) => repay(id, index, account_id, ALL_AMOUNTS_DUE.get()),
        _ => repay(id, index, account_id, amount.get()),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn random_batches_have_the_results_of_one_book_also_after_splits() {
    for (seed, shards) in [(1, 3), (2, 1), (3, 2)] {
        let (mut rng, mut clusters, mut events) =
            (fastrand::Rng::with_seed(seed), bank(shards).await, Vec::new());
        run(
            &mut clusters,
            json!({"op": "set_rule", "account_id": customer(2).to_string(), "day_max": 5_000}),
        )
        .await;
        for round in 0..14 {
            if shards < 3 && round == 5 {
                clusters.add_shard(shards + 1).await;
            }
            let start = events.len();
            for _event in 0..rng.usize(1..12) {
                events.push(random_event(&mut rng, events.len() as u128 + 1, &events));
            }
            let statuses = clusters.send(batch(&events[start..])).await;
            assert_eq!(
                statuses.unwrap_or_else(|error| panic!("seed {seed}: {error}")).len(),
                events.len() - start
            );
        }
        finish(clusters).await;
    }
}

/// A coordinator that is killed once it has sent a number of commands.
struct MortalCoordinator<'a> {
    router: &'a ShardRouter,
    commands_max: usize,
    command_count: AtomicUsize,
}

impl<'a> MortalCoordinator<'a> {
    fn new(cluster: &'a SingleNodeCluster, commands_max: usize) -> Self {
        Self {
            router: &cluster.node.context().shard_router,
            commands_max,
            command_count: AtomicUsize::new(0),
        }
    }

    /// Returns the transaction in which customer 1, on shard 2, repays a loan of shard 1.
    fn repayment(&self, id: u128, index: usize) -> Transaction {
        let party = Party { account: customer(1), shard: 2 };
        assert_eq!(self.shard_of_slot(Slot::from_number(0).unwrap()), 1);
        Transaction::of_loan_event(
            repay(id, index, party.account, 1_100),
            (1, Slot::from_number(0).unwrap()),
            Some(party),
        )
    }
}

impl Shards for MortalCoordinator<'_> {
    async fn submit(&self, shard: u32, command: PackedCommand) -> Result<Bytes, ServeError> {
        if self.command_count.fetch_add(1, Ordering::Relaxed) >= self.commands_max {
            return Err(ServeError::timed_out());
        }
        let (request, deadline) =
            (PeerRequest::SubmitCommand(command), Instant::now() + Duration::from_mins(1));
        // Every command is delivered twice.
        self.router.request_from_leader(GroupId(shard), &request, deadline).await?;
        Ok(self.router.request_from_leader(GroupId(shard), &request, deadline).await?.bytes)
    }

    fn shard_of_slot(&self, slot: Slot) -> u32 {
        self.router.directory().shard_of_slot(slot).unwrap().0
    }

    fn nonce(&self) -> u128 {
        fastrand::u128(..)
    }

    async fn pause(&self, _earlier_pauses: u32) -> bool {
        self.command_count.load(Ordering::Relaxed) <= self.commands_max
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn repayments_share_four_rounds_and_survive_their_coordinator() {
    let mut clusters = bank(3).await;
    for commands_max in 1..=4 {
        let ids = [10, 20].map(|id| id + commands_max as u128);
        let coordinator = MortalCoordinator::new(&clusters.sharded_cluster, commands_max);
        let transactions = [coordinator.repayment(ids[0], 0), coordinator.repayment(ids[1], 3)];
        let outcomes = post_loan_events(&coordinator, &transactions).await;
        let statuses =
            outcomes.ok().map(|outcomes| outcomes.iter().map(|one| one.status).collect::<Vec<_>>());
        assert_eq!(statuses, (commands_max == 4).then(|| vec![LoanStatus::Created; 2]));
        let retry = batch(&[repay(ids[0], 0, customer(1), 1_100), repay(ids[1], 3, customer(1), 1_100)]);
        if commands_max >= 3 {
            // The decision counts at once, although the payer's shard may still have its claims.
            clusters.send_to_single_and_compare(&retry, Ok(vec!["created".to_owned(); 2])).await.unwrap();
            let (sharded, single) = (&clusters.sharded_cluster.client, &clusters.single_shard_cluster.client);
            let accounts = [customer(1), customer(0)];
            let debits = async |client: &fen_api::Client| {
                client.lookup_accounts(&accounts).await.unwrap()[0].unwrap().debits_posted
            };
            assert_eq!(debits(sharded).await, debits(single).await);
        }
        let (_, _, findings) =
            clusters.sharded_cluster.client.verify_with_findings(&|_loans| ()).await.unwrap();
        assert_eq!(findings, []);
        clusters.expect(retry, &[if commands_max >= 3 { "exists" } else { "created" }; 2]).await;
    }
    finish(clusters).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_repayments_of_one_loan_and_from_one_account_are_each_posted_once() {
    let clusters = bank(3).await;
    let requests: Vec<Request> =
        (1..=24).map(|id| batch(&[repay(id, usize::from(id % 2 == 0) * 2, customer(1), 500)])).collect();
    let responses =
        futures_util::future::join_all(requests.iter().map(|one| clusters.sharded_cluster.send(one))).await;
    let statuses: Vec<String> = responses.into_iter().flat_map(Result::unwrap).collect();
    let count = |name: &str| statuses.iter().filter(|status| *status == name).count();
    assert_eq!((count("created"), count("exceeds_credits")), (20, 4), "{statuses:?}");
    let payer = clusters.sharded_cluster.client.lookup_accounts(&[customer(1)]).await.unwrap()[0].unwrap();
    assert_eq!((payer.ledger, payer.debits_posted.get(), payer.debits_pending.get()), (CNY, 10_000, 0));
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repayment_needs_only_the_shards_of_its_loan_and_its_account() {
    let mut cluster = TestCluster::bootstrap(3, None).await;
    let [lost, borrower, payer] = [0, 1, 2].map(customer);
    cluster.open_accounts(&[BANK, lost, borrower, payer]).await;
    for (id, account) in [(1, lost), (2, payer)] {
        post(&cluster.client, pay(id, BANK, account, 1_000)).await;
    }
    let loan = json!({"op": "disburse", "id": 5, "loan_id": borrower.to_string(), "product_id": 7,
        "account_id": borrower.to_string(), "amount": 5_000, "effective_on": "2026-04-30"});
    for command in [PRODUCT.to_owned(), loan.to_string()] {
        assert_eq!(execute_status(&cluster.client, &command).await, "created");
    }
    let before = [cluster.balance(lost).await, cluster.balance(payer).await];
    let repayment = |id: u32, account: AccountId| {
        json!({"op": "repay", "id": healthy_id(id).to_string(), "loan_id": borrower.to_string(),
            "account_id": account.to_string(), "amount": 100})
    };
    stop_shard(&cluster, 1).await;
    let result = send(&cluster, 2, &repayment(1, payer), Duration::from_secs(20)).await;
    assert_eq!(result.unwrap()["status"], "created");
    assert_eq!(send(&cluster, 2, &repayment(2, lost), Duration::from_secs(3)).await, Err(1));
    restart_shard(&mut cluster, 1).await;
    let retry = repayment(2, lost).to_string();
    wait_until("the shard is back", async || cluster.client.execute(&retry).await.is_ok()).await;
    assert_eq!(execute_status(&cluster.client, &retry).await, "exists");
    assert_eq!(
        [cluster.balance(lost).await, cluster.balance(payer).await],
        before.map(|balance| balance - 100)
    );
}
