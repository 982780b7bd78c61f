//! Receivables whose holders are on other shards than the debtor.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use crate::test_cluster::{BANK, CNY, pay};
use fen_book::home::home;
use fen_book::loan::command::LoanCommand;
use fen_book::{Account, AccountFlags, AccountId, BusinessDate, Code};
use fen_cluster::directory::DirectoryChange;
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::peer_request::PeerRequest;
use fen_cluster::shard::kind;
use fen_raft::GroupId;
use std::time::Duration;
use tokio::time::Instant;

/// 2026-05-02, in days since 1970-01-01.
const MAY_2: i32 = 20_575;

async fn run(clusters: &mut SingleAndShardedClusters, line: String) {
    clusters.expect(Request::Json(line), &["created"]).await;
}

fn day_end(through: &str) -> String {
    format!(r#"{{"op":"day_end","through":"{through}"}}"#)
}

fn confirm_receivable_request(
    id: u32,
    debtor: AccountId,
    supplier: AccountId,
    amount: u32,
    due_on: &str,
) -> String {
    format!(
        r#"{{"op":"confirm_receivable","id":{id},"debtor_account_id":"{debtor}","supplier_account_id":"{supplier}","amount":{amount},"due_on":"{due_on}"}}"#
    )
}

fn assign_receivable_request(id: u32, from: AccountId, to: AccountId) -> String {
    format!(
        r#"{{"op":"pass_receivable","id":{id},"receivable_id":1,"from_account_id":"{from}","to_account_id":"{to}","amount":1000}}"#
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn underfunded_debtor_pays_holders_as_on_a_single_shard() {
    let customers =
        [(1, 0), (1, 1), (2, 0), (3, 0), (3, 1)].map(|(shard, index)| customer_on_shard(shard, 3, index));
    let [debtor, local, first, second, blocked] = customers;
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers, 2_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    run(&mut clusters, confirm_receivable_request(1, debtor, first, 4_000, "2026-05-01")).await;
    for (id, holder) in (10..).zip([local, second, blocked]) {
        run(&mut clusters, assign_receivable_request(id, first, holder)).await;
    }
    // The first claim takes all funds, so nothing is left for this one.
    run(&mut clusters, confirm_receivable_request(2, debtor, local, 900, "2026-05-01")).await;
    run(&mut clusters, format!(r#"{{"op":"set_customer","account_id":"{blocked}","state":"blocked"}}"#))
        .await;
    clusters
        .expect(Request::Json(assign_receivable_request(20, blocked, local)), &["customer_may_not_pay"])
        .await;
    run(&mut clusters, day_end("2026-05-03")).await;
    for account in clusters.sharded_cluster.client.lookup_accounts(&customers[1..]).await.unwrap() {
        assert_eq!(account.unwrap().credits_posted.get(), 2_000 + 500);
    }
    clusters.expect(Request::Transfers(vec![pay(30, BANK, debtor, 2_400)]), &["created"]).await;
    run(&mut clusters, day_end("2026-05-06")).await;
    clusters.finish().await;
}

/// The receivable is due on 2 May and takes all of the debtor's funds, so the instalment of 4 May finds none. If 2 May
/// is the last day to close, the reconciler sends the only chunk itself, or else that chunk leaves no day-end to resume.
/// A second chunk comes from a concurrent day-end that checked for payments before the first chunk ordered one.
#[tokio::test(flavor = "multi_thread")]
async fn interrupted_day_end_pays_a_receivable_before_it_continues() {
    let with_later_days = async {
        for (chunks_sent, client_retries) in [(1, true), (2, true), (1, false)] {
            Box::pin(interrupt_day_end(6, chunks_sent, client_retries)).await;
        }
    };
    // The payment of a last chunk is resumed after a minute, so these cases run concurrently.
    tokio::join!(
        with_later_days,
        Box::pin(interrupt_day_end(2, 0, false)),
        Box::pin(interrupt_day_end(2, 1, false))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_day_end_does_not_stay_in_the_directory() {
    let customers = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers, 1_000).await;
    run(&mut clusters, day_end("2026-05-02")).await;
    clusters.expect(Request::Json(day_end("2062-05-03")), &["day_must_follow_business_date"]).await;
    let deadline = Instant::now() + Duration::from_mins(2);
    let router = &clusters.sharded_cluster.node.context().shard_router;
    assert_eq!(router.directory().last_closed_day, Some(MAY_2));

    // A gateway of release 0.3.0 records the rejected day, and then closes later days on the shards only.
    for group in [1, 2].map(GroupId) {
        let body = LoanCommand::DayEnd { through: BusinessDate::new(MAY_2 + 1), loans_max: 0 }.encode();
        let chunk = PeerRequest::SubmitCommand(PackedCommand { kind: kind::LOANS, body: body.into() });
        router.request_from_leader(group, &chunk, deadline).await.unwrap();
    }
    let change = DirectoryChange::CloseDay { through: MAY_2 + 5_000 };
    router.submit_directory_change(&change, deadline).await.unwrap();
    while router.directory().last_closed_day != Some(MAY_2 + 1) {
        assert!(Instant::now() < deadline, "the reconciler must drop the rejected day");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    clusters.stop().await;
}

/// Abandons a day-end through this day of May, and compares the final balances with those of a single shard.
async fn interrupt_day_end(day: i32, chunks_sent: u32, client_retries: bool) {
    let [debtor, supplier] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &[debtor, supplier], 1_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    let product = r#"{"op":"put_product","id":"108","ledger":156,"annual_rate":"0","periods":1,"period":{"unit":"day","every":3},"auto_debit":true}"#;
    run(&mut clusters, product.to_owned()).await;
    let loan = format!(
        r#"{{"op":"disburse","id":"101","loan_id":"2","product_id":"108","account_id":"{debtor}","amount":1000,"effective_on":"2026-05-01"}}"#
    );
    run(&mut clusters, loan).await;
    run(&mut clusters, confirm_receivable_request(1, debtor, supplier, 2_000, "2026-05-02")).await;

    // These are the steps of a gateway that fails before it makes the payment.
    let (through, deadline) = (MAY_2 + day - 2, Instant::now() + Duration::from_mins(3));
    let router = &clusters.sharded_cluster.node.context().shard_router;
    router.submit_directory_change(&DirectoryChange::CloseDay { through }, deadline).await.unwrap();
    for _ in 0..chunks_sent {
        let body = LoanCommand::DayEnd { through: BusinessDate::new(through), loans_max: 0 }.encode();
        let chunk = PeerRequest::SubmitCommand(PackedCommand { kind: kind::LOANS, body: body.into() });
        router.request_from_leader(GroupId(1), &chunk, deadline).await.unwrap();
    }

    let request = Request::Json(day_end(&format!("2026-05-0{day}")));
    clusters.single_shard_cluster.send(&request).await.unwrap();
    if client_retries {
        clusters.sharded_cluster.send(&request).await.unwrap();
    }
    clusters.compare_balances(Duration::from_mins(2)).await.unwrap();
    assert_balance(&clusters, supplier, 3_000).await;
    clusters.stop().await;
}

/// The supplier's shard needs several chunks for 2 May, whose auto-debits must not use the amount due on that day. It must
/// then stop at 4 May, so that the auto-debit of 5 May finds the second amount.
#[tokio::test(flavor = "multi_thread")]
async fn auto_debits_use_a_cross_shard_receivable_from_the_next_day() {
    let [debtor, supplier] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &[debtor, supplier], 1_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    for (id, days) in [(108, 1), (109, 4)] {
        let product = format!(
            r#"{{"op":"put_product","id":"{id}","ledger":156,"annual_rate":"0","periods":1,"period":{{"unit":"day","every":{days}}},"auto_debit":true}}"#
        );
        run(&mut clusters, product).await;
    }
    for (id, product, amount) in [(101, 108, 100), (102, 108, 100), (103, 108, 100), (104, 109, 500)] {
        let loan = format!(
            r#"{{"op":"disburse","id":"{id}","loan_id":"{id}0","product_id":"{product}","account_id":"{supplier}","amount":{amount},"effective_on":"2026-05-01"}}"#
        );
        run(&mut clusters, loan).await;
    }
    clusters.expect(Request::Transfers(vec![pay(30, supplier, BANK, 1_800)]), &["created"]).await;
    run(&mut clusters, confirm_receivable_request(1, debtor, supplier, 300, "2026-05-02")).await;
    run(&mut clusters, confirm_receivable_request(2, debtor, supplier, 500, "2026-05-04")).await;

    let one_loan_per_chunk = LoanCommand::DayEnd { through: BusinessDate::new(MAY_2), loans_max: 1 };
    clusters.send(Request::Loans(one_loan_per_chunk.encode())).await.unwrap();
    assert_balance(&clusters, supplier, 300).await;
    run(&mut clusters, day_end("2026-05-06")).await;
    assert_balance(&clusters, supplier, 0).await;
    clusters.compare_balances(Duration::from_mins(1)).await.unwrap();
    clusters.stop().await;
}

/// Asserts that an account has this balance on both clusters.
async fn assert_balance(clusters: &SingleAndShardedClusters, id: AccountId, balance: u128) {
    for cluster in [&clusters.single_shard_cluster, &clusters.sharded_cluster] {
        let account = cluster.client.lookup_accounts(&[id]).await.unwrap().remove(0).unwrap();
        assert_eq!(account.credits_posted.get() - account.debits_posted.get(), balance, "{id}");
    }
}

/// Asserts that a query has this number of results on both clusters.
async fn assert_result_count(clusters: &SingleAndShardedClusters, query: &str, count: usize) {
    for cluster in [&clusters.single_shard_cluster, &clusters.sharded_cluster] {
        let reply = cluster.client.execute(query).await.unwrap();
        let reply: serde_json::Value = serde_json::from_str(&reply).unwrap();
        let results = reply["results"].as_array().unwrap();
        assert_eq!(results.iter().filter(|result| !result.is_null()).count(), count, "{reply}");
    }
}

async fn open_account(clusters: &mut SingleAndShardedClusters, id: AccountId, flags: AccountFlags) {
    let account = Account { id, ledger: CNY, code: Code::new(2), flags, ..Account::default() };
    clusters.expect(Request::Accounts(vec![account]), &["created"]).await;
}

fn rule_request(account: AccountId, rest_to: AccountId) -> String {
    format!(r#"{{"op":"set_rule","account_id":"{account}","until":"2026-05-02","rest_to":"{rest_to}"}}"#)
}

#[tokio::test(flavor = "multi_thread")]
async fn cross_shard_remainder_is_paid_once_and_leaves_held_funds() {
    let [payer, payee] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(1, &[payer, payee], 1_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    run(&mut clusters, format!(r#"{{"op":"hold","account_id":"{payer}","reference":5,"amount":"600"}}"#))
        .await;
    run(&mut clusters, rule_request(payer, payee)).await;
    clusters.add_shard(2).await;
    run(&mut clusters, day_end("2026-05-06")).await;
    assert_balance(&clusters, payer, 600).await;
    assert_balance(&clusters, payee, 1_400).await;
    clusters.stop().await;
}

/// The remainder ends the payer's first chunk, and cannot be paid. The reconciler must still finish that shard's day.
#[tokio::test(flavor = "multi_thread")]
async fn remainder_for_a_lost_shard_does_not_delay_receivables_between_healthy_shards() {
    // Two splits of the first shard leave each of these on a shard of its own.
    let customers = [1, 2, 3].map(|quarter| customer_on_shard(quarter, 4, 0));
    let [debtor, supplier, payee] = customers;
    let fund = customer_on_shard(1, 4, 1);
    let mut clusters =
        SingleAndShardedClusters::with_customers(1, &[debtor, fund, supplier, payee], 1_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    run(&mut clusters, rule_request(fund, payee)).await;
    run(&mut clusters, confirm_receivable_request(1, debtor, supplier, 300, "2026-05-02")).await;
    clusters.add_shard(2).await;
    clusters.add_shard(3).await;
    let request = Request::Json(day_end("2026-05-02"));
    clusters.single_shard_cluster.send(&request).await.unwrap();

    // A node restarts its stopped replicas whenever the cluster directory changes, so the shard is stopped last.
    let deadline = Instant::now() + Duration::from_mins(2);
    let router = &clusters.sharded_cluster.node.context().shard_router;
    let groups = customers.map(|id| router.directory().shard_of_slot(home(id).slot().unwrap()).unwrap());
    router.submit_directory_change(&DirectoryChange::CloseDay { through: MAY_2 }, deadline).await.unwrap();
    for group in groups {
        let body = LoanCommand::DayEnd { through: BusinessDate::new(MAY_2), loans_max: 0 }.encode();
        let chunk = PeerRequest::SubmitCommand(PackedCommand { kind: kind::LOANS, body: body.into() });
        router.request_from_leader(group, &chunk, deadline).await.unwrap();
    }
    let removed = router.stop_serving_shard(groups[2]).unwrap();
    loop {
        let mut accounts = clusters.sharded_cluster.client.lookup_accounts(&[supplier]).await.unwrap();
        if accounts.remove(0).unwrap().credits_posted.get() == 1_300 {
            break;
        }
        assert!(Instant::now() < deadline, "the receivable must be paid during the outage");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }

    router.start_serving_shard(groups[2], removed);
    while clusters.sharded_cluster.send(&request).await.is_err() {
        assert!(Instant::now() < deadline, "the day-end must complete after the outage");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    clusters.compare_balances(Duration::from_mins(2)).await.unwrap();
    assert_balance(&clusters, payee, 2_000).await;
    clusters.stop().await;
}

/// Starts on 19 May with a payer who has `amount` and a payee who has nothing. Both are deposits that earn 10 %,
/// posted monthly, and the first split separates them.
async fn start_with_deposits(amount: u128) -> (SingleAndShardedClusters, [AccountId; 2]) {
    let [payer, payee] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(1, &[payer], amount).await;
    open_account(&mut clusters, payee, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS).await;
    run(&mut clusters, day_end("2026-05-18")).await;
    let product = r#"{"op":"put_deposit_product","id":301,"ledger":156,"annual_rate":"10","posting":{"every":"month"}}"#;
    run(&mut clusters, product.to_owned()).await;
    for account in [payer, payee] {
        run(&mut clusters, format!(r#"{{"op":"open_deposit","account_id":"{account}","product_id":301}}"#))
            .await;
    }
    (clusters, [payer, payee])
}

/// 365,000.00 earns 100.00 a day: on 19 May for the payer, and from 20 to 31 May for the payee.
#[tokio::test(flavor = "multi_thread")]
async fn cross_shard_remainder_earns_interest_from_the_last_day_of_its_rule() {
    for first_closed_day in [19, 31] {
        let (mut clusters, [payer, payee]) = start_with_deposits(36_500_000).await;
        let rule =
            format!(r#"{{"op":"set_rule","account_id":"{payer}","until":"2026-05-20","rest_to":"{payee}"}}"#);
        run(&mut clusters, rule).await;
        clusters.add_shard(2).await;
        for day in first_closed_day..=31 {
            run(&mut clusters, day_end(&format!("2026-05-{day}"))).await;
        }
        assert_balance(&clusters, payer, 10_000).await;
        assert_balance(&clusters, payee, 36_620_000).await;
        clusters.stop().await;
    }
}

/// 399,675.00 earns the payer 1,423.50 from 19 to 31 May. Both amounts earn the payee 3,296.70 in June.
#[tokio::test(flavor = "multi_thread")]
async fn interest_follows_a_cross_shard_remainder_and_later_credits_stay() {
    for days in [&["2026-05-30", "2026-05-31"][..], &["2026-06-02"][..]] {
        let (mut clusters, [payer, payee]) = start_with_deposits(39_967_500).await;
        let rule =
            format!(r#"{{"op":"set_rule","account_id":"{payer}","until":"2026-05-31","rest_to":"{payee}"}}"#);
        run(&mut clusters, rule).await;
        clusters.add_shard(2).await;
        for through in days {
            run(&mut clusters, day_end(through)).await;
        }
        clusters.expect(Request::Transfers(vec![pay(1, BANK, payer, 1_000)]), &["created"]).await;
        run(&mut clusters, day_end("2026-06-03")).await;
        assert_balance(&clusters, payer, 1_000).await;
        assert_balance(&clusters, payee, 40_109_850).await;
        run(&mut clusters, day_end("2026-06-30")).await;
        assert_balance(&clusters, payee, 40_439_520).await;
        clusters.stop().await;
    }
}

/// 365,000.00 earns 100.00 a day: from 19 to 31 May for the debtor, and from 1 June for the supplier. June adds
/// 30 days on 1,300.00 for the debtor.
#[tokio::test(flavor = "multi_thread")]
async fn receivable_due_on_the_last_day_of_an_interest_period_counts_from_the_next_day() {
    let (mut clusters, [debtor, supplier]) = start_with_deposits(36_500_000).await;
    run(&mut clusters, confirm_receivable_request(5, debtor, supplier, 36_500_000, "2026-05-31")).await;
    assert_interest_of_due_date(clusters, [debtor, supplier]).await;
}

/// The supplier's shard queues a remainder and still has a receivable to collect, so the payment arrives after the
/// interest is posted and before 31 May is closed.
#[tokio::test(flavor = "multi_thread")]
async fn receivable_that_arrives_between_day_end_chunks_counts_from_the_next_day() {
    let (mut clusters, [debtor, supplier]) = start_with_deposits(36_500_000).await;
    let [other, fund] = [1, 2].map(|shard| customer_on_shard(shard, 2, 1));
    for account in [other, fund] {
        open_account(&mut clusters, account, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS).await;
    }
    clusters.expect(Request::Transfers(vec![pay(1, BANK, fund, 1_000)]), &["created"]).await;
    run(&mut clusters, confirm_receivable_request(5, debtor, supplier, 36_500_000, "2026-05-31")).await;
    run(&mut clusters, confirm_receivable_request(6, fund, other, 500, "2026-05-31")).await;
    let rule =
        format!(r#"{{"op":"set_rule","account_id":"{fund}","until":"2026-05-31","rest_to":"{other}"}}"#);
    run(&mut clusters, rule).await;
    assert_interest_of_due_date(clusters, [debtor, supplier]).await;
}

/// Splits the shard, and checks the interest for 365,000.00 that is due on 31 May.
async fn assert_interest_of_due_date(
    mut clusters: SingleAndShardedClusters,
    [debtor, supplier]: [AccountId; 2],
) {
    clusters.add_shard(2).await;
    for (through, balances) in [("2026-05-31", [130_000, 36_500_000]), ("2026-06-30", [131_068, 36_800_000])]
    {
        run(&mut clusters, day_end(through)).await;
        for (account, balance) in [debtor, supplier].into_iter().zip(balances) {
            assert_balance(&clusters, account, balance).await;
        }
    }
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bank_account_pays_its_remainder_to_another_shard() {
    let (fund, payee) = (AccountId::new(BANK.get() + 1), customer_on_shard(2, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(1, &[payee], 1_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    open_account(&mut clusters, fund, AccountFlags::NONE).await;
    clusters.expect(Request::Transfers(vec![pay(30, BANK, fund, 70)]), &["created"]).await;
    run(&mut clusters, rule_request(fund, payee)).await;
    clusters.add_shard(2).await;
    run(&mut clusters, day_end("2026-05-06")).await;
    assert_balance(&clusters, fund, 0).await;
    assert_balance(&clusters, payee, 1_070).await;
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bank_debts_are_paid_and_reported_once_after_splits() {
    // Two splits of the first shard leave each of these on a shard of its own.
    let holders = [1, 2, 3].map(|quarter| customer_on_shard(quarter, 4, 0));
    let limited = AccountId::new(BANK.get() + 1);
    let mut clusters = SingleAndShardedClusters::with_customers(1, &holders, 1_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    open_account(&mut clusters, limited, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS).await;
    clusters.expect(Request::Transfers(vec![pay(30, BANK, limited, 600)]), &["created"]).await;
    for (id, holder) in (1..).zip(holders) {
        run(&mut clusters, confirm_receivable_request(id, BANK, holder, 500, "2026-05-03")).await;
        run(&mut clusters, confirm_receivable_request(id + 10, limited, holder, 200, "2026-05-03")).await;
    }
    clusters.add_shard(2).await;
    clusters.add_shard(3).await;
    run(&mut clusters, day_end("2026-05-06")).await;
    assert_balance(&clusters, limited, 0).await;
    for (id, holder) in (40..).zip(holders) {
        assert_balance(&clusters, holder, 1_700).await;
        let query = format!(r#"{{"op":"get_account_receivables","account_id":"{holder}"}}"#);
        assert_result_count(&clusters, &query, 2).await;
        // The unpaid copies on the new shards do not prevent the closure.
        clusters.expect(Request::Transfers(vec![pay(id, holder, BANK, 1_700)]), &["created"]).await;
        run(&mut clusters, format!(r#"{{"op":"set_customer","account_id":"{holder}","state":"closed"}}"#))
            .await;
    }
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn receivable_becomes_a_loan_after_cross_shard_recourse_is_rejected() {
    let [debtor, seller] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &[debtor, seller], 100).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    let product = r#"{"op":"put_product","id":"108","ledger":156,"annual_rate":"18","periods":1,"period":{"unit":"day","every":1}}"#;
    run(&mut clusters, product.to_owned()).await;
    let confirm = confirm_receivable_request(1, debtor, seller, 900, "2026-05-03");
    run(&mut clusters, confirm.replace('}', r#","overdue_product_id":108}"#)).await;
    let sale = format!(
        r#"{{"op":"sell_receivable","id":10,"receivable_id":1,"from_account_id":"{seller}","to_account_id":"{BANK}","amount":900,"price":890,"recourse":true}}"#
    );
    run(&mut clusters, sale).await;
    let withdrawals = vec![pay(30, seller, BANK, 990), pay(31, debtor, BANK, 100)];
    clusters.expect(Request::Transfers(withdrawals), &["created", "created"]).await;
    run(&mut clusters, day_end("2026-05-06")).await;
    assert_result_count(&clusters, r#"{"op":"lookup_loans","ids":["1"]}"#, 1).await;
    assert_balance(&clusters, debtor, 0).await;
    assert_balance(&clusters, seller, 0).await;
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn receivable_held_by_a_second_account_prevents_closure() {
    let [debtor, first] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let second = AccountId::new(first.get() + 1);
    let mut clusters = SingleAndShardedClusters::with_customers(2, &[debtor], 1_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    for account in [first, second] {
        open_account(&mut clusters, account, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS).await;
    }
    run(&mut clusters, format!(r#"{{"op":"set_customer","account_id":"{second}","state":"active"}}"#)).await;
    run(&mut clusters, confirm_receivable_request(1, debtor, second, 100, "2026-05-03")).await;
    let close = format!(r#"{{"op":"set_customer","account_id":"{first}","state":"closed"}}"#);
    clusters.expect(Request::Json(close), &["customer_has_a_receivable"]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bank_cannot_buy_at_a_discount_through_an_account_on_another_shard() {
    let [debtor, near, supplier, far] =
        [(1, 0), (1, 1), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &[debtor, supplier], 2_000).await;
    let desks = [near, far].map(|id| Account { id, ledger: CNY, code: Code::new(4), ..Account::default() });
    clusters.expect(Request::Accounts(desks.to_vec()), &["created"; 2]).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    run(&mut clusters, confirm_receivable_request(1, debtor, supplier, 1_500, "2026-05-03")).await;
    let sale = |id: u32, buyer: AccountId, price: u32| {
        format!(
            r#"{{"op":"sell_receivable","id":{id},"receivable_id":1,"from_account_id":"{supplier}","to_account_id":"{buyer}","amount":500,"price":{price}}}"#
        )
    };
    let rejection = clusters.sharded_cluster.send(&Request::Json(sale(10, far, 490))).await.unwrap_err();
    assert!(rejection.contains("cannot earn the discount"), "{rejection}");
    for request in [sale(10, far, 500), sale(11, near, 490), sale(12, BANK, 490), day_end("2026-05-04")] {
        run(&mut clusters, request).await;
    }
    clusters.compare_balances(Duration::from_secs(30)).await.unwrap();
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn split_is_rejected_while_a_limited_account_of_the_bank_has_funds() {
    let mut clusters = SingleAndShardedClusters::with_customers(1, &[customer_on_shard(2, 2, 0)], 1).await;
    let (id, flags) = (AccountId::new(BANK.get() + 1), AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
    let payouts = Account { id, ledger: CNY, code: Code::new(4), flags, ..Account::default() };
    clusters.expect(Request::Accounts(vec![payouts]), &["created"]).await;
    clusters.expect(Request::Transfers(vec![pay(1, BANK, id, 100)]), &["created"]).await;
    let rejection = clusters.sharded_cluster.client.add_shard(2, vec![1], 0).await.unwrap_err().to_string();
    assert!(rejection.contains(&format!("account {id} has a balance limit")), "{rejection}");
    clusters.expect(Request::Transfers(vec![pay(2, id, BANK, 100)]), &["created"]).await;
    clusters.sharded_cluster.client.add_shard(2, vec![1], 0).await.unwrap();
    clusters.add_shard(2).await;
    clusters.finish().await;
}
