//! Tests cross-shard transfers on three full nodes, including leader crashes in the middle of a step.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::failure_isolation::{send, stop_shard};
use crate::test_cluster;

use fen_api::wire::FeedRequest;
use fen_api::{Client, ClientError, Feed};
use fen_book::clearing::{Step, clearing_account, step_id};
use fen_book::home::{Home, SLOTS, home, id_at_home};
use fen_book::reversal::reversal_id;
use fen_book::{
    Account, AccountFilter, AccountId, Amount, CreateTransferStatus as Status, TimeoutSeconds, Transfer,
    TransferFlags, TransferId,
};
use fen_cluster::NodeResourceLimits;
use fen_ledger::export::ExportRequest;
use fen_ledger::search::Bounds;
use fen_ledger::{
    AccountSearch, Change, Direction, Period, StatementQuery, TransferSearch, TurnoverGranularity,
    TurnoverQuery,
};
use fen_proof::TreeHash;
use fen_proof::tree::{TreeHead, check_consistency, check_inclusion};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use test_cluster::{
    BANK, CLIENT_OPTIONS, CNY, TestCluster, customer, pay, pay_until_stopped, post, post_all,
};

const SHARDS: u32 = 3;
const CUSTOMERS: u64 = 24;

/// Starts a cluster in which every customer has a balance of 1,000.
async fn funded_cluster() -> TestCluster {
    let limits = NodeResourceLimits { checkpoint_after_log_mb: 1, ..NodeResourceLimits::default() };
    let test_cluster = TestCluster::bootstrap_with(SHARDS, None, &limits).await;
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    test_cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    let fund = |number: u64| pay(u128::from(number), BANK, customer(number), 1_000);
    let funds: Vec<Transfer> = (1..=CUSTOMERS).map(fund).collect();
    for outcome in test_cluster.client.create_transfers(&funds).await.unwrap() {
        assert!(matches!(outcome.status, Status::Created | Status::Exists));
    }
    test_cluster
}

/// Waits until no transfer is in flight and every clearing account nets to zero across all shards.
async fn wait_for_clearing(client: &Client) {
    let pairs =
        (1..=SHARDS).flat_map(|one| (1..=SHARDS).filter_map(move |other| clearing_account(one, other, CNY)));
    let pairs: Vec<_> = pairs.collect();
    let settled = async {
        loop {
            let accounts = client.lookup_accounts(&pairs).await.unwrap();
            let is_balanced = |account: &Account| {
                account.debits_posted == account.credits_posted
                    && (account.debits_pending, account.credits_pending) == (Amount::ZERO, Amount::ZERO)
            };
            if accounts.iter().flatten().all(is_balanced) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(2), settled).await.expect("clearing accounts net to zero");
}

#[tokio::test(flavor = "multi_thread")]
async fn cross_shard_transfer_behaves_like_a_local_one() {
    let test_cluster = funded_cluster().await;
    let client = &test_cluster.client;
    let batch: Vec<Transfer> = (0..200_u64)
        .map(|event| {
            let (debit, credit) = (event % CUSTOMERS, (event * 7 + 1 + event % CUSTOMERS) % CUSTOMERS);
            let credit = if credit == debit { (credit + 1) % CUSTOMERS } else { credit };
            pay(1_000 + u128::from(event), customer(debit + 1), customer(credit + 1), 3)
        })
        .collect();
    let first = post_all(client, &batch).await;
    assert!(first.iter().all(|outcome| outcome.status == Status::Created), "{first:?}");
    let retried = client.create_transfers(&batch).await.unwrap();
    assert!(retried.iter().zip(&first).all(|(retried, first)| {
        (retried.status, retried.timestamp) == (Status::Exists, first.timestamp)
    }));
    let ids: Vec<TransferId> = batch.iter().map(|transfer| transfer.id).collect();
    for ((found, request), outcome) in
        client.lookup_transfers(&ids).await.unwrap().into_iter().zip(&batch).zip(&first)
    {
        assert_eq!(
            found,
            Some(Transfer { timestamp: outcome.timestamp, ..*request }),
            "the stored transfer matches the request"
        );
    }
    let other = Transfer { amount: Amount::new(4), ..batch[0] };
    assert_eq!(post(client, other).await, Status::ExistsWithDifferentAmount);
    let unused_customer = (1..=CUSTOMERS).map(customer).find(|id| {
        !batch.iter().any(|transfer| [transfer.debit_account_id, transfer.credit_account_id].contains(id))
    });
    assert_eq!(unused_customer, None, "every customer appears in the batch");
    wait_for_clearing(client).await;
    assert_history_has_no_duplicates(client, &batch).await;

    // The payee's statement shows the payer, under the same transfer id that the payer sees.
    let (anna, bea) = cross_shard_pair();
    let paid = Transfer { user_data_64: 9, ..pay(5_000, anna, bea, 1) };
    assert_eq!(post(client, paid).await, Status::Created);
    for account_id in [anna, bea] {
        let newest = StatementQuery {
            account_id,
            period: Period::All,
            direction: Direction::NewestFirst,
            after: None,
            limit: 1,
        };
        let (statement, _) = client.statement(&newest, "").await.unwrap().unwrap();
        let line = statement.lines[0].transfer;
        assert_eq!(Transfer { timestamp: paid.timestamp, ..line }, paid);
        let filter = AccountFilter { reversed: true, limit: 1, ..AccountFilter::of(account_id) };
        assert_eq!(client.account_transfers(&filter).await.unwrap(), [line]);
    }

    // A cross-shard transfer is rejected with the same status as a local one, and a retry is rejected too.
    assert_eq!(post(client, pay(6_000, anna, bea, 100_000)).await, Status::ExceedsCredits);
    assert_eq!(post(client, pay(6_000, anna, bea, 100_000)).await, Status::IdAlreadyFailed);
    let missing_account = fen_book::AccountId::new(bea.get() + 1);
    assert_eq!(post(client, pay(6_001, anna, missing_account, 1)).await, Status::CreditAccountNotFound);
    assert_eq!(post(client, pay(6_001, anna, missing_account, 1)).await, Status::IdAlreadyFailed);
    assert_eq!(client.lookup_transfers(&[TransferId::new(6_001)]).await.unwrap(), [None]);
    let linked = Transfer { flags: TransferFlags::LINKED, ..pay(6_002, anna, bea, 1) };
    let chain = client.create_transfers(&[linked, pay(6_003, anna, BANK, 100_000)]).await.unwrap();
    assert_eq!([chain[0].status, chain[1].status], [Status::LinkedEventFailed, Status::ExceedsCredits]);
    let clearing = clearing_account(1, 2, CNY).unwrap();
    let to_clearing = client.create_transfers(&[pay(6_004, anna, clearing, 1)]).await;
    assert!(
        matches!(to_clearing, Err(ClientError::Refused(rejected)) if rejected.message.contains("event 0"))
    );
    wait_for_clearing(client).await;
    let sums = client.turnover(&TurnoverQuery::default()).await.unwrap();
    assert_eq!(
        sums.lines.iter().map(|line| line.reserved_count).sum::<u64>(),
        0,
        "a rejected transfer reserves nothing"
    );
    let held = Transfer { flags: TransferFlags::PENDING, ..pay(6_005, anna, bea, 2) };
    assert_eq!(post(client, held).await, Status::Created);
    let sums = client.turnover(&TurnoverQuery::default()).await.unwrap();
    assert_eq!(
        (sums.lines[0].reserved_count, sums.lines[0].reserved.get()),
        (1, Some(2)),
        "a customer's own"
    );
    let void =
        Transfer { pending_id: held.id, flags: TransferFlags::VOID_PENDING_TRANSFER, ..Transfer::default() };
    assert_eq!(post(client, Transfer { id: TransferId::new(6_006), ..void }).await, Status::Created);
    wait_for_clearing(client).await;
    let found = client.verify(&|_loans| ()).await.unwrap();
    assert!(found.faults.is_empty(), "{:?}", found.faults);
    assert!(found.crossed > 50, "only {} of 200 transfers were cross-shard", found.crossed);
}

/// Reserves and partly posts amounts between customers until stopped. Returns the total posted.
async fn reserve_and_post_until_stopped(client: Client, stop: tokio::sync::watch::Receiver<bool>) -> u128 {
    let (mut posted, mut round) = (0, 0_u64);
    while !*stop.borrow() {
        round += 1;
        let (id, payer) = (1_000 + 2 * u128::from(round), customer(round % CUSTOMERS + 1));
        let hold = pay(id, payer, customer((round + 5) % CUSTOMERS + 1), 7);
        if post(&client, Transfer { flags: TransferFlags::PENDING, ..hold }).await == Status::ExceedsCredits {
            continue;
        }
        let flags = TransferFlags::POST_PENDING_TRANSFER;
        let end = Transfer { flags, pending_id: hold.id, ..pay(id + 1, payer, hold.credit_account_id, 3) };
        if matches!(post(&client, end).await, Status::Created | Status::Exists) {
            posted += 3;
        }
    }
    posted
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_transfers_post_once_through_every_node() {
    let test_cluster = funded_cluster().await;
    let mut sent = Vec::new();
    for (config, node) in test_cluster.configs.iter().zip(1_u128..) {
        let local = Client::new(&[config.client_address.to_string()], CLIENT_OPTIONS).unwrap();
        let [first, second] = [0, 100].map(|offset| -> Vec<Transfer> {
            let id = |payee: u64| node * 1_000 + offset + u128::from(payee);
            (2..=CUSTOMERS).map(|payee| pay(id(payee), customer(1), customer(payee), 1)).collect()
        });
        let outcomes = tokio::join!(post_all(&local, &first), post_all(&test_cluster.client, &second));
        let mut outcomes = outcomes.0.iter().chain(&outcomes.1);
        assert!(outcomes.all(|outcome| matches!(outcome.status, Status::Created | Status::Exists)));
        let retried = local.create_transfers(&second).await.unwrap();
        assert!(retried.iter().all(|outcome| outcome.status == Status::Exists));
        sent.extend(first.into_iter().chain(second));
    }
    let accounts = test_cluster.client.lookup_accounts(&[customer(1), customer(CUSTOMERS)]).await.unwrap();
    assert_eq!(accounts[0].unwrap().debits_posted.get(), sent.len() as u128);
    assert_eq!(accounts[1].unwrap().credits_posted.get(), 1_006);
    wait_for_clearing(&test_cluster.client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_of_accounts_and_trial_balances_show_one_point_in_time() {
    let test_cluster = funded_cluster().await;
    let client = &test_cluster.client;
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let payers = [1, 2]
        .map(|number| tokio::spawn(pay_until_stopped(client.clone(), (number, CUSTOMERS), stopped.clone())));
    let reserver = tokio::spawn(reserve_and_post_until_stopped(client.clone(), stopped));
    let addresses = [test_cluster.configs[1].client_address.to_string()];
    let reader = Client::new(&addresses, CLIENT_OPTIONS).unwrap();
    let ids: Vec<AccountId> = (1..=CUSTOMERS).map(customer).collect();
    let funds = 1_000 * u128::from(CUSTOMERS);
    let mut states = BTreeSet::new();
    while states.len() < 24 {
        let accounts = if states.len().is_multiple_of(2) {
            reader.lookup_accounts(&ids).await.unwrap()
        } else {
            let positions = reader.lookup_positions(&ids).await.unwrap();
            positions.into_iter().map(|position| Some(position?.account)).collect()
        };
        let sum = |field: fn(&Account) -> Amount| -> u128 {
            accounts.iter().map(|account| field(&account.unwrap()).get()).sum()
        };
        let debits = sum(|account| account.debits_posted);
        assert_eq!(sum(|account| account.credits_posted), debits + funds, "the total is constant");
        assert_eq!(sum(|account| account.credits_pending), sum(|account| account.debits_pending));
        assert!(accounts.iter().flatten().all(|account| account.debits_posted <= account.credits_posted));
        if states.insert(debits) && states.len().is_multiple_of(4) {
            let totals = client.trial_balance().await.unwrap().ledgers.remove(0);
            assert_eq!(totals.accounts, CUSTOMERS + 1, "clearing accounts are not counted");
            assert_eq!(totals.debits_posted, totals.credits_posted);
            assert_eq!(totals.debits_pending, totals.credits_pending);
            let line = client.general_ledger(None).await.unwrap().remove(0);
            assert_eq!(line.debits, line.credits);
            assert_eq!((line.debit_balances.get(), line.credit_balances.get()), (Some(funds), Some(funds)));
        }
    }
    stop.send(true).unwrap();
    let mut moved = funds + reserver.await.unwrap();
    for payer in payers {
        let acknowledged = payer.await.unwrap().into_iter();
        let posted = acknowledged.filter(|(_, status)| matches!(status, Status::Created | Status::Exists));
        moved += posted.map(|(transfer, _)| transfer.amount.get()).sum::<u128>();
    }
    let lines = client.general_ledger(None).await.unwrap();
    let [line] = &lines[..] else { panic!("expected one line: {lines:?}") };
    assert_eq!((line.accounts, line.debits.get()), (CUSTOMERS + 1, Some(moved)), "each transfer counts once");
    assert_eq!(client.trial_balance().await.unwrap().ledgers[0].debits_posted, moved.to_string());
}

/// Checks that turnover counts a cross-shard transfer once, that searches and exports return every record of
/// every shard once, and that records can be proved against their shard's tree head.
async fn assert_history_has_no_duplicates(client: &Client, batch: &[Transfer]) {
    let paid = CUSTOMERS + u64::try_from(batch.len()).unwrap();
    let moved = u128::from(CUSTOMERS) * 1_000 + 3 * u128::try_from(batch.len()).unwrap();
    for split in [TurnoverGranularity::Whole, TurnoverGranularity::Days] {
        let sums = client.turnover(&TurnoverQuery { split, ..TurnoverQuery::default() }).await.unwrap();
        let [line] = &sums.lines[..] else { panic!("expected one line (one code, one day): {sums:?}") };
        assert_eq!((line.posted_count, line.posted.get()), (paid, Some(moved)));
        assert_eq!((line.reserved_count, line.reserved.get()), (0, Some(0)));
    }
    let account_id = customer(1);
    let involves_account =
        |transfer: &&Transfer| [transfer.debit_account_id, transfer.credit_account_id].contains(&account_id);
    let entries = 1 + u64::try_from(batch.iter().filter(involves_account).count()).unwrap();
    let request = TurnoverQuery { account_id: Some(account_id), ..TurnoverQuery::default() };
    let sums = client.turnover(&request).await.unwrap();
    assert_eq!((sums.lines[0].posted_count, sums.lines[0].reserved_count), (entries, 0));

    for direction in [Direction::OldestFirst, Direction::NewestFirst] {
        let search = TransferSearch { direction, limit: 29, ..TransferSearch::default() };
        let (mut seen, mut timestamps, mut after) = (BTreeSet::new(), Vec::new(), Some(String::new()));
        while let Some(from) = after {
            let (page, next) = client.search_transfers(&search, &Period::All, &from).await.unwrap();
            for transfer in page.transfers {
                assert!(seen.insert(transfer.id.get()), "{transfer:?} was returned twice");
                timestamps.push(transfer.timestamp);
            }
            after = next;
        }
        assert!(batch.iter().all(|transfer| seen.contains(&transfer.id.get())));
        if direction == Direction::NewestFirst {
            timestamps.reverse();
        }
        assert!(timestamps.is_sorted());
    }
    let bank_search =
        AccountSearch { debits_posted: Bounds::only(Amount::new(24_000)), ..AccountSearch::default() };
    let bank_search = AccountSearch { limit: 10, ..bank_search };
    let (found, _) = client.search_accounts(&bank_search, &Period::All, "").await.unwrap();
    assert_eq!(
        found.iter().map(|account| account.id).collect::<Vec<_>>(),
        [BANK],
        "the bank's account is summed over all shards"
    );

    let (mut rows, mut after) = (BTreeMap::new(), String::new());
    loop {
        let page = client.export(&ExportRequest::default(), &after).await.unwrap();
        for message in &page.lines {
            let (shard, line) = fen_api::export::decode_export_line(message).unwrap();
            assert!(rows.insert((shard, line.number.get()), line.record).is_none(), "record exported twice");
        }
        if page.next.is_empty() {
            break;
        }
        after = page.next;
    }
    let heads = client.tree_heads(0, true).await.unwrap();
    // The first shard is the home of all these ids, and has a marker for each that ran on another.
    let owners = (1..=CUSTOMERS).map(customer).chain(batch.iter().map(|transfer| transfer.debit_account_id));
    let records = rows.len() + owners.filter(|owner| shard_of(*owner) != 0).count();
    assert_eq!(heads.iter().map(|(_, head)| head.head.size).sum::<u64>(), u64::try_from(records).unwrap());
    let id = batch[0].id;
    for (shard, head) in &heads {
        let proof = client.inclusion_proof(*shard, id, head.head.size).await.unwrap();
        let is_on_shard =
            rows.iter().any(|((record_shard, _), record)| record_shard == shard && record.id == id);
        assert_eq!(is_on_shard, proof.is_covered);
        if is_on_shard {
            let path = fen_api::proofs::decode_merkle_path(&proof.path).unwrap();
            let leaf = TreeHash::leaf(&proof.record);
            check_inclusion(&leaf, proof.index, head.head.size, &path, &head.head.root).unwrap();
        }
        let older = head.head.size / 2;
        let proof = client.consistency_proof(*shard, older, head.head.size).await.unwrap();
        let path = fen_api::proofs::decode_merkle_path(&proof.path).unwrap();
        let older =
            TreeHead { size: older, root: fen_api::proofs::decode_tree_hash(&proof.older_root).unwrap() };
        check_consistency(&older, &head.head, &path).unwrap();
    }
}

/// Returns a customer's shard. In a newly bootstrapped cluster, shard k starts at slot 4,096 k / shards.
fn shard_of(account: AccountId) -> u32 {
    match home(account) {
        Home::Slot(slot) => ((u32::from(slot.number()) + 1) * SHARDS - 1) / u32::from(SLOTS),
        Home::Everywhere | Home::Inherited => panic!("a customer has a slot"),
    }
}

/// Returns two customers on different shards.
fn cross_shard_pair() -> (AccountId, AccountId) {
    let anna = customer(1);
    let bea = (2..=CUSTOMERS).map(customer).find(|other| shard_of(*other) != shard_of(anna));
    (anna, bea.expect("24 customers are on more than one shard"))
}

#[tokio::test(flavor = "multi_thread")]
async fn cross_shard_receivable_parts_follow_single_shard_rules() {
    let test_cluster = funded_cluster().await;
    let client = &test_cluster.client;
    let customer_on = |shard: u32| (1..=CUSTOMERS).map(customer).find(|one| shard_of(*one) == shard).unwrap();
    let [debtor, holder, buyer] = [0, 1, 2].map(customer_on);
    let execute = |line: String| async move { client.execute(&line).await.unwrap() };
    let state = |account: AccountId, state: &str| {
        execute(format!(r#"{{"op":"set_customer","account_id":"{account}","state":"{state}"}}"#))
    };
    let part = |op: &str, id: u128, [from, to]: [AccountId; 2], rest: &str| {
        execute(format!(
            r#"{{"op":"{op}_receivable","id":"{id}","receivable_id":1,"from_account_id":"{from}","to_account_id":"{to}","amount":10{rest}}}"#
        ))
    };
    let assert_status = |reply: String, status: &str| {
        assert!(reply.contains(&format!("\"status\":\"{status}\"")), "{status}: {reply}");
    };
    let price = r#","price":9"#;
    let claim = format!(
        r#"{{"op":"confirm_receivable","id":1,"debtor_account_id":"{debtor}","supplier_account_id":"{holder}","amount":100,"due_on":"2090-01-01"}}"#
    );
    assert_status(state(holder, "closed").await, "customer_has_a_balance");
    assert_status(execute(claim.clone()).await, "created");
    assert_status(part("sell", 500, [holder, buyer], price).await, "created");

    // A blocked customer cannot pay by any means. A retry of an earlier operation returns its original
    // result.
    assert_status(state(holder, "blocked").await, "created");
    assert_status(part("pass", 501, [holder, buyer], "").await, "customer_may_not_pay");
    assert_status(part("sell", 502, [holder, buyer], price).await, "customer_may_not_pay");
    assert_status(part("sell", 500, [holder, buyer], price).await, "exists");
    assert_status(execute(claim).await, "exists");
    assert_status(state(holder, "active").await, "created");
    assert_status(part("pass", 501, [holder, buyer], "").await, "created");
    let closed_customer = customer(CUSTOMERS + 1);
    test_cluster.open_accounts(&[closed_customer]).await;
    assert_status(state(closed_customer, "closed").await, "created");
    assert_status(part("pass", 503, [holder, closed_customer], "").await, "customer_is_closed");

    // A sale is reversed atomically or not at all.
    let reversal = reversal_id(TransferId::new(500));
    let partial_reversal = Transfer { id: reversal, user_data_128: 500, ..pay(0, holder, buyer, 9) };
    assert_eq!(post(client, partial_reversal).await, Status::TakesBackAPart);
    let before = Transfer { flags: TransferFlags::LINKED, ..pay(504, holder, buyer, 1) };
    let chain = client.create_transfers(&[before, partial_reversal]).await.unwrap();
    assert_eq!(chain[0].status, Status::LinkedEventFailed);
    assert_eq!(chain[1].status, Status::TakesBackAPart);
    let receipts = client.create_transfers_with_balances(&[partial_reversal]).await.unwrap();
    assert_eq!(receipts[0].outcome.status, Status::TakesBackAPart);
    // The bank performs the reversal, regardless of restrictions on the buyer.
    assert_status(state(buyer, "blocked").await, "created");
    assert_status(part("sell", reversal.get(), [buyer, holder], price).await, "created");
    assert_eq!([test_cluster.balance(holder).await, test_cluster.balance(buyer).await], [1_000, 1_000]);
    wait_for_clearing(client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cross_shard_reservation_can_be_posted_voided_or_expire() {
    let test_cluster = funded_cluster().await;
    let client = &test_cluster.client;
    let (anna, bea) = cross_shard_pair();
    let pending = |id| Transfer { flags: TransferFlags::PENDING, ..pay(id, anna, bea, 40) };
    let resolve = |id, pending_id: u128, flags, amount| Transfer {
        pending_id: TransferId::new(pending_id),
        amount: Amount::new(amount),
        flags,
        ..Transfer { id: TransferId::new(id), ..Transfer::default() }
    };
    let (post_flag, void) = (TransferFlags::POST_PENDING_TRANSFER, TransferFlags::VOID_PENDING_TRANSFER);
    let before = (test_cluster.balance(anna).await, test_cluster.balance(bea).await);
    assert_eq!(post(client, pending(100)).await, Status::Created);
    let (account, pendings) = client.lookup_position(bea).await.unwrap().unwrap();
    assert_eq!((account.credits_pending.get(), pendings.len()), (40, 1));
    // The payee's shard holds its own leg, which cannot be posted or voided directly: the money would move on
    // one side only.
    assert_eq!(pendings[0].id, TransferId::new(100), "the payee sees the payer's transfer id");
    let leg_id = step_id(TransferId::new(100), Step::Leg).get();
    for (id, action) in [(110, post_flag), (111, void)] {
        assert_eq!(post(client, resolve(id, leg_id, action, 40)).await, Status::PendingTransferNotFound);
    }
    let receipts =
        client.create_transfers_with_balances(&[resolve(112, leg_id, post_flag, 40)]).await.unwrap();
    assert_eq!(receipts[0].outcome.status, Status::PendingTransferNotFound);
    let chain =
        format!(r#"{{"op":"post_pending_chains","events":[{{"id":"113","pending_id":"{leg_id}"}}]}}"#);
    assert!(client.execute(&chain).await.unwrap().contains("not_found"));
    assert_eq!(post(client, resolve(101, 100, post_flag, 25)).await, Status::Created);
    assert_eq!(post(client, resolve(101, 100, post_flag, 25)).await, Status::Exists);
    assert_eq!(
        (test_cluster.balance(anna).await, test_cluster.balance(bea).await),
        (before.0 - 25, before.1 + 25)
    );
    assert_eq!(post(client, resolve(102, 100, void, 0)).await, Status::PendingTransferAlreadyPosted);
    // Reserve and void in one batch, with both accounts specified in the void.
    let explicit_void = Transfer { pending_id: TransferId::new(200), flags: void, ..pay(201, anna, bea, 0) };
    let both = post_all(client, &[pending(200), explicit_void]).await;
    assert!(both.iter().all(|outcome| outcome.status == Status::Created), "{both:?}");
    let found = client.lookup_transfers(&[TransferId::new(200), TransferId::new(201)]).await.unwrap();
    assert!(
        found
            .iter()
            .flatten()
            .all(|transfer| (transfer.debit_account_id, transfer.credit_account_id) == (anna, bea))
    );
    assert_eq!(found.iter().flatten().count(), 2);
    let short = Transfer { timeout: TimeoutSeconds::new(1), ..pending(300) };
    assert_eq!(post(client, short).await, Status::Created);
    wait_for_clearing(client).await;
    assert_eq!(post(client, resolve(301, 300, post_flag, 1)).await, Status::PendingTransferExpired);
    assert_eq!(
        (test_cluster.balance(anna).await, test_cluster.balance(bea).await),
        (before.0 - 25, before.1 + 25)
    );
    assert_agreements_apply_across_shards(&test_cluster, anna, bea).await;
}

/// Checks that a spending rule matches payees on other shards by account code, and that holders of a
/// receivable are paid on their own shards.
async fn assert_agreements_apply_across_shards(test_cluster: &TestCluster, anna: AccountId, bea: AccountId) {
    let client = &test_cluster.client;
    let execute_ok = |line: String| async move {
        let reply = client.execute(&line).await.unwrap();
        assert!(reply.contains("\"status\":\"created\""), "{line}: {reply}");
    };
    let codes = client.lookup_accounts(&[bea]).await.unwrap();
    let code = codes[0].unwrap().code.get();
    execute_ok(format!(r#"{{"op":"set_rule","account_id":"{anna}","payee_codes":[{}]}}"#, code + 1)).await;
    assert_eq!(post(client, pay(400, anna, bea, 1)).await, Status::PayeeNotAllowed);
    execute_ok(format!(r#"{{"op":"set_rule","account_id":"{anna}","payee_codes":[{code}]}}"#)).await;
    assert_eq!(post(client, pay(401, anna, bea, 1)).await, Status::Created);
    assert_eq!(post(client, pay(401, anna, bea, 1)).await, Status::Exists);
    execute_ok(format!(r#"{{"op":"set_rule","account_id":"{anna}","payees":["{bea}"]}}"#)).await;
    assert_eq!(post(client, pay(402, anna, bea, 1)).await, Status::Created);
    execute_ok(format!(r#"{{"op":"end_rule","account_id":"{anna}"}}"#)).await;

    let others = (2..=CUSTOMERS).map(customer).filter(|other| *other != bea).take(4);
    let participants: Vec<AccountId> = [anna, bea].into_iter().chain(others).collect();
    let mut before = Vec::new();
    for account in &participants {
        before.push(test_cluster.balance(*account).await);
    }
    execute_ok(format!(
        r#"{{"op":"confirm_receivable","id":1,"debtor_account_id":"{anna}","supplier_account_id":"{bea}","amount":100,"due_on":"2090-01-01"}}"#
    ))
    .await;
    let part = |op: &str, id: u64, to: AccountId, rest: &str| {
        format!(
            r#"{{"op":"{op}","id":{id},"receivable_id":1,"from_account_id":"{bea}","to_account_id":"{to}","amount":10{rest}}}"#
        )
    };
    execute_ok(part("pass_receivable", 500, participants[2], "")).await;
    // A customer who holds part of a receivable cannot be closed, whichever shard stores the receivable.
    let holders = [CUSTOMERS + 1, CUSTOMERS + 2, CUSTOMERS + 3].map(customer);
    test_cluster.open_accounts(&holders).await;
    for (id, holder) in (510..).zip(holders) {
        execute_ok(part("pass_receivable", id, holder, "").replace(r#""amount":10"#, r#""amount":1"#)).await;
        let close = format!(r#"{{"op":"set_customer","account_id":"{holder}","state":"closed"}}"#);
        assert!(client.execute(&close).await.unwrap().contains("customer_has_a_receivable"));
    }
    for (id, buyer) in (501..).zip(&participants[3..]) {
        execute_ok(part("sell_receivable", id, *buyer, r#","price":9"#)).await;
    }
    // An amount due is paid on whichever shard the holder is. Neither a spending rule nor a daily limit
    // blocks it.
    execute_ok(format!(r#"{{"op":"set_rule","account_id":"{anna}","payees":["{BANK}"],"day_max":1}}"#)).await;
    execute_ok(format!(
        r#"{{"op":"set_customer","account_id":"{anna}","ledger":{},"day_max":1}}"#,
        CNY.get()
    ))
    .await;
    assert_eq!(post(client, pay(403, anna, bea, 2)).await, Status::ExceedsCustomerDayMax);
    execute_ok(r#"{"op":"day_end","through":"2090-01-01"}"#.to_owned()).await;
    let response = client.execute(r#"{"op":"lookup_receivables","ids":[1]}"#).await.unwrap();
    assert!(response.contains(r#""outstanding":"0""#) && response.contains(r#""holdings":[]"#), "{response}");
    let mut after = Vec::new();
    for account in &participants {
        after.push(test_cluster.balance(*account).await);
    }
    let gains = [57 + 27, 10, 1, 1, 1];
    assert_eq!(after[0], before[0] - 100);
    for ((after, before), gain) in after[1..].iter().zip(&before[1..]).zip(gains) {
        assert_eq!(*after, before + gain);
    }
    wait_for_clearing(client).await;
}

/// Returns the customers of one shard.
fn customers_on(shard: u32) -> Vec<AccountId> {
    (1..=CUSTOMERS).map(customer).filter(|account| shard_of(*account) == shard).collect()
}

/// Lets an account pay at most 100 a day, and only to accounts with the code of the test's customers.
async fn restrict_to_payee_code(client: &Client, payer: AccountId) {
    let rule = format!(r#"{{"op":"set_rule","account_id":"{payer}","payee_codes":[1],"day_max":100}}"#);
    assert_eq!(test_cluster::execute_status(client, &rule).await, "created");
}

#[tokio::test(flavor = "multi_thread")]
async fn batch_keeps_its_order_when_a_rule_needs_payee_codes() {
    let (local, remote) = (customers_on(0), customers_on(1));
    let (payer, neighbour) = (local[0], local[1]);
    let accounts = [payer, neighbour, remote[0], remote[1]];
    let batch = [
        Transfer { flags: TransferFlags::PENDING, ..pay(100, payer, remote[0], 10) },
        Transfer {
            pending_id: TransferId::new(100),
            flags: TransferFlags::POST_PENDING_TRANSFER,
            ..pay(101, payer, remote[0], 10)
        },
        // The daily limit leaves room for only the first of these two payments.
        pay(102, payer, remote[1], 60),
        pay(103, payer, neighbour, 60),
        Transfer { flags: TransferFlags::LINKED, ..pay(104, payer, neighbour, 5) },
        pay(105, neighbour, BANK, 5),
    ];
    let mut outcomes = Vec::new();
    for shards in [1, SHARDS] {
        let cluster = TestCluster::bootstrap(shards, None).await;
        cluster.open_accounts(&[&[BANK][..], &accounts].concat()).await;
        assert_eq!(post(&cluster.client, pay(1, BANK, payer, 1_000)).await, Status::Created);
        restrict_to_payee_code(&cluster.client, payer).await;
        let results = post_all(&cluster.client, &batch).await;
        let statuses: Vec<Status> = results.iter().map(|result| result.status).collect();
        let mut balances = Vec::new();
        for account in accounts {
            balances.push(cluster.balance(account).await);
        }
        assert_eq!(balances, [925, 0, 10, 60], "{shards} shards: {statuses:?}");
        outcomes.push(statuses);
    }
    assert_eq!(outcomes[0], outcomes[1], "one book and several shards give the same statuses");
}

#[tokio::test(flavor = "multi_thread")]
async fn unavailable_payee_code_blocks_only_dependent_events() {
    let cluster = funded_cluster().await;
    let local = customers_on(2);
    let (payer, neighbour, other_payer) = (local[0], local[1], local[2]);
    restrict_to_payee_code(&cluster.client, payer).await;
    let lost_group = 1;
    stop_shard(&cluster, lost_group).await;
    let event = |number: u128, debit: AccountId, credit: AccountId, amount: u64| {
        serde_json::json!({
            "id": id_at_home(number << 12, debit).to_string(), "debit_account_id": debit.to_string(), "credit_account_id": credit.to_string(),
            "amount": amount, "ledger": CNY.get(), "code": 1,
        })
    };
    let events = [
        event(100, payer, customers_on(0)[0], 60),
        event(101, payer, neighbour, 60),
        event(102, neighbour, BANK, 7),
        event(103, other_payer, BANK, 5),
    ];
    let batch = serde_json::json!({"op": "create_transfers", "events": events});
    let other_payer_has_paid = async {
        while cluster.balance(other_payer).await != 995 {
            assert!(send(&cluster, 2, &batch, Duration::from_secs(3)).await.is_err());
        }
    };
    tokio::time::timeout(Duration::from_mins(2), other_payer_has_paid).await.expect("the other payer pays");
    assert_eq!((cluster.balance(payer).await, cluster.balance(neighbour).await), (1_000, 1_000));
}

#[tokio::test(flavor = "multi_thread")]
async fn transfers_settle_exactly_once_despite_node_crashes() {
    let mut test_cluster = funded_cluster().await;
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let clients: Vec<_> = (1..=3)
        .map(|number| {
            tokio::spawn(pay_until_stopped(test_cluster.client.clone(), (number, CUSTOMERS), stopped.clone()))
        })
        .collect();
    for round in 0..6_u32 {
        let leader = loop {
            if let Some(leader) = test_cluster
                .leader_of(round % SHARDS + 1)
                .filter(|index| test_cluster.nodes[*index].is_some())
            {
                break leader;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        };
        test_cluster.kill(leader);
        test_cluster.start(leader).await;
    }
    stop.send(true).unwrap();
    let mut acknowledged = Vec::new();
    for client in clients {
        acknowledged.extend(client.await.unwrap());
    }
    wait_for_clearing(&test_cluster.client).await;
    test_cluster.check_payments(CUSTOMERS, &acknowledged).await;
    println!("{} transfers, each settled once", acknowledged.len());
}

/// Reads a feed until it ends or `expected_count` transfers have been seen. Returns how often each transfer
/// was delivered, and the position of the last page.
async fn read_feed(mut feed: Feed, expected_count: usize) -> (BTreeMap<u128, u32>, String) {
    let (mut seen, mut position) = (BTreeMap::new(), String::new());
    while seen.len() < expected_count {
        let Some(page) = feed.next_page().await.unwrap() else { break };
        for change in &page.changes {
            if let Some(Change::Transfer(transfer)) = fen_api::feed::decode_feed_change(change).unwrap() {
                *seen.entry(transfer.id.get()).or_default() += 1;
            }
        }
        position = page.position;
    }
    (seen, position)
}

#[tokio::test(flavor = "multi_thread")]
async fn feed_delivers_each_change_once_and_follows_new_ones() {
    let mut test_cluster = funded_cluster().await;
    let client = test_cluster.client.clone();
    let feed_request =
        |from: &str, follow| FeedRequest { from: from.to_owned(), follow, ..FeedRequest::default() };
    let (all, position) = read_feed(client.feed(feed_request("", false)), usize::MAX).await;
    assert_eq!(all, (1..=CUSTOMERS).map(|id| (u128::from(id), 1)).collect());
    let (none, same) = read_feed(client.feed(feed_request(&position, false)), usize::MAX).await;
    assert_eq!((none.len(), same.as_str()), (0, position.as_str()), "no changes since the last position");
    let filtered = FeedRequest { code: Some(99), ..feed_request("", false) };
    let (none, same) = read_feed(client.feed(filtered), usize::MAX).await;
    assert_eq!(
        (none.len(), same.as_str()),
        (0, position.as_str()),
        "filtered changes also advance the position"
    );
    for position in ["9:0.0.0", "1:9999.0.7", "what"] {
        let mut feed = client.feed(feed_request(position, false));
        // Other shards may deliver their changes before one shard rejects its cursor.
        let rejected = loop {
            match feed.next_page().await {
                Ok(Some(_others)) => {}
                result => break result,
            }
        };
        assert!(matches!(&rejected, Err(ClientError::Refused(_))), "{position}: {rejected:?}");
    }

    let reader = tokio::spawn(read_feed(client.feed(feed_request(&position, true)), 60));
    for id in 0..60_u64 {
        if id == 30 {
            let leader = test_cluster.leader_of(1).unwrap();
            test_cluster.kill(leader);
            test_cluster.start(leader).await;
        }
        let transfer = pay(u128::from(2_000 + id), BANK, customer(1 + id % CUSTOMERS), 1);
        assert!(matches!(post(&client, transfer).await, Status::Created | Status::Exists));
    }
    let reader = tokio::time::timeout(Duration::from_mins(2), reader);
    let (followed, _) = reader.await.expect("the feed delivers new changes").unwrap();
    assert_eq!(followed, (2_000..2_060).map(|id| (id, 1)).collect());
}
