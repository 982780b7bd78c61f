//! Splits a shard on full nodes under payment load while nodes are killed. Half of the customers move, and
//! all balances, histories and loans are preserved.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::test_cluster;

use fen_api::Client;
use fen_book::{
    AccountFilter, CreateTransferStatus as Status, QueryFilter, Transfer, TransferFlags, TransferId,
};
use fen_cluster::NodeResourceLimits;
use fen_cluster::directory::{Directory, DirectoryChange};
use fen_ledger::TurnoverQuery;
use std::collections::BTreeMap;
use std::time::Duration;
use test_cluster::{BANK, PRODUCT, TestCluster, customer, execute_status, pay, pay_until_stopped, post};

const CUSTOMERS: u64 = 16;

/// Gives every customer 1,000 in one account and disburses a loan to a second account.
async fn fund_customers(test_cluster: &TestCluster) {
    let savings = |number| fen_book::AccountId::new(customer(number).get() + 1);
    let customers: Vec<_> = (1..=CUSTOMERS).flat_map(|number| [customer(number), savings(number)]).collect();
    test_cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    for number in 1..=CUSTOMERS {
        assert_eq!(
            post(&test_cluster.client, pay(u128::from(number), BANK, customer(number), 1_000)).await,
            Status::Created
        );
    }
    assert_eq!(execute_status(&test_cluster.client, PRODUCT).await, "created");
    for number in 1..=CUSTOMERS {
        let loan = format!(
            r#"{{"op":"disburse","id":"{}","loan_id":"{}","product_id":"7","account_id":"{}","amount":"5000",
            "effective_on":"2026-01-05"}}"#,
            700 + number,
            900 + number,
            savings(number)
        );
        assert_eq!(execute_status(&test_cluster.client, &loan).await, "created");
    }
}

async fn history(client: &Client, number: u64) -> Vec<u128> {
    let filter = AccountFilter {
        account_id: customer(number),
        debits: true,
        credits: true,
        limit: 8_189,
        ..AccountFilter::default()
    };
    client.account_transfers(&filter).await.unwrap().iter().map(|entry| entry.id.get()).collect()
}

/// Kills nodes in turn and waits until the cluster reports no pending steps.
async fn await_split_with_crashes(test_cluster: &mut TestCluster) {
    let split_finished = async {
        for round in 0.. {
            if round < 4 {
                test_cluster.kill(round % 3);
                test_cluster.start(round % 3).await;
            }
            if test_cluster.client.pending_cluster_changes().await.is_ok_and(|steps| steps.is_empty()) {
                return;
            }
            if round >= 3 {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    };
    tokio::time::timeout(Duration::from_mins(3), split_finished).await.expect("the shard split completes");
}

#[tokio::test(flavor = "multi_thread")]
async fn shard_split_moves_half_the_customers_under_load() {
    let limits = NodeResourceLimits { checkpoint_after_log_mb: 1, ..NodeResourceLimits::default() };
    let mut test_cluster = TestCluster::bootstrap_with(1, None, &limits).await;
    fund_customers(&test_cluster).await;
    let client = test_cluster.client.clone();
    let reserved: Vec<Transfer> = (1..CUSTOMERS)
        .map(|number| Transfer {
            flags: TransferFlags::PENDING,
            ..pay(100 + u128::from(number), customer(number), customer(number + 1), 10)
        })
        .collect();
    for outcome in client.create_transfers(&reserved).await.unwrap() {
        assert!(matches!(outcome.status, Status::Created | Status::Exists));
    }
    let ring: Vec<Transfer> = (1..=CUSTOMERS)
        .map(|number| {
            let flags = if number < CUSTOMERS { TransferFlags::LINKED } else { TransferFlags::NONE };
            let next = customer(number % CUSTOMERS + 1);
            Transfer { flags, ..pay(300 + u128::from(number), customer(number), next, 1) }
        })
        .collect();
    let ring_outcomes = client.create_transfers(&ring).await.unwrap();
    assert!(ring_outcomes.iter().all(|outcome| outcome.status == Status::Created), "{ring_outcomes:?}");
    let mut before = BTreeMap::new();
    for number in 1..=CUSTOMERS {
        before.insert(number, history(&client, number).await);
    }
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let payers: Vec<_> = (1..=2)
        .map(|number| tokio::spawn(pay_until_stopped(client.clone(), (number, CUSTOMERS), stopped.clone())))
        .collect();
    client.add_shard(2, vec![2, 3, 1], 0).await.unwrap();
    await_split_with_crashes(&mut test_cluster).await;
    stop.send(true).unwrap();
    let mut acknowledged = Vec::new();
    for client in payers {
        acknowledged.extend(client.await.unwrap());
    }
    let status = client.status().await.unwrap();
    let slots = status.groups.iter().map(|group| (group.group, group.slots)).collect::<BTreeMap<_, _>>();
    assert_eq!((slots[&1], slots[&2]), (2_048, 2_048));

    // Reservations can be posted and voided on whichever shards payer and payee are now, and retries are
    // still recognised.
    for outcome in client.create_transfers(&reserved).await.unwrap() {
        assert_eq!(outcome.status, Status::Exists);
    }
    // So is a retried chain that no single shard could execute any longer.
    let retried = client.create_transfers(&ring).await.unwrap();
    assert_eq!((retried[0].timestamp, retried[0].status), (ring_outcomes[0].timestamp, Status::Exists));
    assert!(retried[1..].iter().all(|outcome| outcome.status == Status::LinkedEventFailed), "{retried:?}");
    acknowledged.extend(ring.iter().map(|event| (*event, Status::Created)));
    for (event, number) in reserved.iter().zip(0_u128..) {
        let posts = number.is_multiple_of(2);
        let flags =
            if posts { TransferFlags::POST_PENDING_TRANSFER } else { TransferFlags::VOID_PENDING_TRANSFER };
        let resolution = Transfer {
            id: TransferId::new(200 + number),
            pending_id: event.id,
            flags,
            ..Transfer::default()
        };
        let resolution =
            Transfer { amount: if posts { event.amount } else { resolution.amount }, ..resolution };
        assert_eq!(post(&client, resolution).await, Status::Created);
        assert_eq!(post(&client, resolution).await, Status::Exists);
        if posts {
            acknowledged.push((*event, Status::Created));
        }
    }
    test_cluster.check_payments(CUSTOMERS, &acknowledged).await;
    for (number, earlier) in &before {
        let now = history(&client, *number).await;
        assert_eq!(now[..earlier.len()], earlier[..], "the statement of customer {number} is preserved");
    }

    // Bank-wide queries count each record once.
    let filter = QueryFilter { user_data_64: 0, limit: 8_189, ..QueryFilter::default() };
    let all = client.query_transfers(&filter).await.unwrap();
    let funds = all.iter().filter(|transfer| (1..=u128::from(CUSTOMERS)).contains(&transfer.id.get()));
    assert_eq!(funds.count(), usize::try_from(CUSTOMERS).unwrap());
    let bank = client.lookup_accounts(&[BANK]).await.unwrap()[0].unwrap();
    assert_eq!((bank.debits_posted.get(), bank.credits_posted.get()), (1_000 * u128::from(CUSTOMERS), 0));
    for totals in client.trial_balance().await.unwrap().ledgers {
        assert_eq!(totals.debits_posted, totals.credits_posted);
        assert_eq!(totals.debits_pending, totals.credits_pending);
    }
    let bank_request = TurnoverQuery { account_id: Some(BANK), ..TurnoverQuery::default() };
    let turnover = client.turnover(&bank_request).await.unwrap();
    assert_eq!(turnover.lines.iter().map(|line| line.posted_count).sum::<u64>(), CUSTOMERS);

    // Loans moved with their borrowers.
    for number in 1..=CUSTOMERS {
        let repay = format!(
            r#"{{"op":"repay","id":"{}","loan_id":"{}","amount":"100"}}"#,
            800 + number,
            900 + number
        );
        assert_eq!(execute_status(&client, &repay).await, "created");
    }
    assert_eq!(execute_status(&client, r#"{"op":"day_end","through":"2026-02-06"}"#).await, "created");
    let portfolio = client.portfolio().await.unwrap();
    assert_eq!(portfolio.products[0].open.loans, CUSTOMERS);
    let verified = client.verify(&|_| {}).await.unwrap();
    let errors = verified.members.iter().flat_map(|member| &member.faults).chain(&verified.faults);
    assert_eq!(errors.collect::<Vec<_>>(), Vec::<&String>::new());
    // Each shard still has frozen copies of the other's reservations, but all of them have ended.
    assert_eq!(verified.members.iter().map(|member| member.open_pendings).sum::<u64>(), 0);
    for totals in client.trial_balance().await.unwrap().ledgers {
        assert_eq!(totals.credits_pending, "0", "the payees' legs have ended too");
    }
}

/// Node 3 is to make the final copy, although the new shard's desired voters do not include it.
#[tokio::test(flavor = "multi_thread")]
async fn split_restarts_if_its_first_node_is_down_and_its_replica_was_moved() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    fund_customers(&test_cluster).await;
    test_cluster.stop(2).await;
    let context = test_cluster.nodes[0].as_ref().unwrap().context().clone();
    let deadline = tokio::time::Instant::now() + Duration::from_mins(3);
    for change in [
        DirectoryChange::AddShard { group: 2, nodes: vec![3, 1], from: 1 },
        DirectoryChange::Move { group: 2, from: 3, to: 2 },
    ] {
        context.commit_directory_change(&change, deadline).await.unwrap();
    }
    let is_split =
        |directory: &Directory| directory.shards.len() == 2 && directory.split_in_progress.is_none();
    assert!(context.shard_router.wait_for_directory(is_split, deadline).await, "the split completes");

    let mut acknowledged = Vec::new();
    for number in 2..=CUSTOMERS {
        let payment = pay(100 + u128::from(number), customer(number), customer(1), 10);
        assert_eq!(post(&test_cluster.client, payment).await, Status::Created);
        acknowledged.push((payment, Status::Created));
    }
    test_cluster.check_payments(CUSTOMERS, &acknowledged).await;
}
