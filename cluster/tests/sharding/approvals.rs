//! Approvals, daily limits and revoked roles on two shards, which must behave like one.

use super::cluster_pair::{customer_on_shard, linked, post_of_reservation, reserve};
use crate::access::{access_request, client, grant};
use crate::test_cluster::{BANK, CNY, PRODUCT, TestCluster, execute_status, pay, post};
use fen_access::access::{AccessCommand, Scope};
use fen_access::request::{AccessControlRequest, AccessReply, ProposalView};
use fen_access::{AccessChange, Role};
use fen_api::{Client, ClientError, CodedError, ErrorCode, wire};
use fen_book::agreement::command::AgreementCommand;
use fen_book::agreement::lending::DecidedLoan;
use fen_book::decision::{CreditDecision, DecisionCause, DecisionOutcome, Score, ScoreScale};
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, OriginationData};
use fen_book::{
    AccountId, Amount, BusinessDate, CreateTransferStatus as Status, LoanNumber, ProductNumber, Transfer,
};
use fen_cluster::directory::DirectoryChange;
use fen_net::CertificateAuthority;
use futures_util::future::join_all;
use std::time::Duration;

/// Returns two customers of each of two shards.
fn customers() -> [AccountId; 4] {
    [(1, 0), (1, 1), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index))
}

fn assert_awaits_approval<T: std::fmt::Debug>(result: &Result<T, ClientError>) {
    assert!(result.as_ref().is_err_and(|error| error.to_string().contains("fen approve")), "{result:?}");
}

async fn approve_latest_proposal(approver: &Client) {
    try_to_approve_latest_proposal(approver).await.unwrap();
}

async fn try_to_approve_latest_proposal(approver: &Client) -> Result<AccessReply, String> {
    let Ok(AccessReply::Proposals(mut views)) =
        access_request(approver, AccessControlRequest::ListProposals).await
    else {
        panic!("no proposals")
    };
    let proposal = views.pop().unwrap().proposal;
    access_request(
        approver,
        AccessControlRequest::ApproveProposal { id: proposal.id, hash: proposal.approval_hash() },
    )
    .await
}

async fn posted_debits(client: &Client, account: AccountId) -> u128 {
    client.lookup_accounts(&[account]).await.unwrap()[0].unwrap().debits_posted.get()
}

#[tokio::test(flavor = "multi_thread")]
async fn access_control_behaves_as_on_a_single_shard() {
    let ca = CertificateAuthority::create().unwrap();
    let cluster = TestCluster::bootstrap(2, Some(&ca)).await;
    cluster.open_accounts(&[&[BANK][..], &customers()].concat()).await;
    for (id, account) in (1..).zip(customers()) {
        assert_eq!(post(&cluster.client, pay(id, BANK, account, 100_000)).await, Status::Created);
    }
    assert_eq!(
        execute_status(&cluster.client, r#"{"op":"day_end","through":"2026-04-30"}"#).await,
        "created"
    );
    assert_eq!(execute_status(&cluster.client, PRODUCT).await, "created");
    let user = |name| client(&cluster, &ca, name);
    let (sun, chief) = (user("sun"), user("chief"));
    let yuan = Scope { ledgers: [156].into(), ..Scope::default() };
    for (name, role, scope) in [
        ("sun", Role::SecurityOfficer, Scope::default()),
        ("wu", Role::SecurityOfficer, Scope::default()),
        ("clerk", Role::Teller, Scope { amount_limit: Some(1_000), ..yuan.clone() }),
        ("daily", Role::Teller, Scope { daily_limit: Some(1_000), ..yuan }),
        ("chief", Role::Teller, Scope::default()),
        ("chief", Role::LoanOfficer, Scope::default()),
        ("lender", Role::LoanOfficer, Scope::default()),
        ("reader", Role::Reader, Scope::default()),
    ] {
        access_request(&cluster.client, grant(name, role, scope)).await.unwrap();
    }
    access_request(&sun, AccessControlRequest::EnforceGrants).await.unwrap();
    while cluster.nodes.iter().flatten().any(|node| node.context().status().access != "closed") {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    request_awaiting_approval_executes_nothing(&user("clerk"), &chief).await;
    retries_keep_the_daily_limit(&user("daily")).await;
    relaxing_a_rule_needs_approval(&user("lender"), &chief).await;
    reversing_held_funds_needs_approval(&user("clerk"), &chief).await;
    loan_payment_from_another_shard_is_authorised(&user("clerk"), &user("lender"), &chief).await;
    concurrent_approvals_release_a_hold_once(&user("lender"), &chief).await;
    feed_ends_when_the_role_is_revoked(&user("reader"), &sun, &user("wu")).await;
}

async fn request_awaiting_approval_executes_nothing(clerk: &Client, chief: &Client) {
    let [anna, bea, carl, dora] = customers();
    assert_eq!(post(chief, reserve(10, carl, dora, 5_000)).await, Status::Created);
    let named = Transfer { debit_account_id: carl, ..post_of_reservation(12, 10) };
    for large in [named, post_of_reservation(12, 10)] {
        assert_awaits_approval(&clerk.create_transfers(&[pay(11, anna, bea, 1), large]).await);
    }
    assert_eq!([posted_debits(chief, anna).await, posted_debits(chief, carl).await], [0, 0]);
    approve_latest_proposal(chief).await;
    assert_eq!([posted_debits(chief, anna).await, posted_debits(chief, carl).await], [1, 5_000]);
}

async fn retries_keep_the_daily_limit(teller: &Client) {
    let [anna, bea, carl, dora] = customers();
    let chain = |id, payer, payee| [linked(pay(id, payer, payee, 1)), pay(id + 1, payer, payee, 199)];
    for chain in [chain(20, anna, bea), chain(22, carl, dora)] {
        for _attempt in 0..3 {
            teller.create_transfers(&chain).await.unwrap();
        }
    }
    // Whichever of these copies is applied, the others do not return its amount.
    let payment = [pay(24, anna, carl, 200)];
    let copies = join_all((0..3).map(|_| teller.create_transfers(&payment))).await;
    assert!(copies.iter().any(Result::is_ok), "{copies:?}");
    assert_awaits_approval(&teller.create_transfers(&[pay(25, anna, bea, 401)]).await);
}

async fn relaxing_a_rule_needs_approval(lender: &Client, chief: &Client) {
    let [anna, bea, carl, dora] = customers();
    let rule = |terms: &str| format!(r#"{{"op":"set_rule","account_id":"{dora}",{terms}}}"#);
    let current = format!(r#""payees":["{anna}","{bea}"],"total_max":100,"until":"2026-12-31""#);
    assert_eq!(execute_status(lender, &rule(&current)).await, "created");
    assert_eq!(post(chief, pay(30, dora, anna, 60)).await, Status::Created);
    assert!(lender.execute(&rule(&current)).await.unwrap().contains(r#""status":"exists""#));
    let stricter = current.replace(":100", ":40");
    for relaxed in [
        r#""payment_max":999999"#.to_owned(),
        stricter.replace(&bea.to_string(), &carl.to_string()),
        stricter.replace("2026-12-31", "2027-01-01"),
        // A lower total still allows more, because a new rule starts with nothing spent.
        current.replace(":100", ":41"),
    ] {
        assert_awaits_approval(&lender.execute(&rule(&relaxed)).await);
    }
    assert_eq!(execute_status(lender, &rule(&stricter)).await, "created");
    assert_eq!(post(chief, pay(31, dora, anna, 41)).await, Status::ExceedsTotalMax);
    approve_latest_proposal(chief).await;
    assert_eq!(post(chief, pay(32, dora, anna, 41)).await, Status::Created);
}

async fn reversing_held_funds_needs_approval(clerk: &Client, chief: &Client) {
    let [anna, bea, carl, _] = customers();
    let payment = pay(40, anna, carl, 500);
    assert_eq!(post(chief, payment).await, Status::Created);
    let hold = format!(r#"{{"op":"hold","account_id":"{carl}","reference":1,"amount":1000000}}"#);
    assert_eq!(execute_status(chief, &hold).await, "created");
    let id = fen_book::reversal::reversal_id(payment.id);
    let reversal = Transfer { id, user_data_128: payment.id.get(), ..pay(0, carl, anna, 500) };
    let before = [posted_debits(chief, bea).await, posted_debits(chief, carl).await];
    assert_awaits_approval(&clerk.create_transfers(&[pay(41, bea, anna, 1), reversal]).await);
    assert_eq!([posted_debits(chief, bea).await, posted_debits(chief, carl).await], before);
    approve_latest_proposal(chief).await;
    assert_eq!(
        [posted_debits(chief, bea).await, posted_debits(chief, carl).await],
        [before[0] + 1, before[1] + 500]
    );
}

/// Carl's account, on another shard than Anna's loan, is held in full.
async fn loan_payment_from_another_shard_is_authorised(clerk: &Client, lender: &Client, chief: &Client) {
    let [anna, _, carl, _] = customers();
    let event = |op: &str, id: u32, account: AccountId, amount: u32| {
        format!(r#"{{"op":"{op}","id":{id},"loan_id":400,"account_id":"{account}","amount":{amount}}}"#)
    };
    let loan = event("disburse", 50, anna, 5_000).replace("loan_id", r#"product_id":7,"loan_id"#);
    for line in [loan, event("repay", 51, anna, 900), event("chargeback", 52, carl, 500)] {
        assert_eq!(execute_status(chief, &line).await, "created");
    }
    let before = posted_debits(chief, carl).await;
    assert_awaits_approval(&clerk.execute(&event("repay", 53, carl, 1_001)).await);
    assert_eq!(execute_status(clerk, &event("repay", 54, carl, 100)).await, "exceeds_holds");
    assert_awaits_approval(&lender.execute(r#"{"op":"reverse","id":55,"event_id":52,"loan_id":400}"#).await);
    assert_eq!(posted_debits(chief, carl).await, before);
    approve_latest_proposal(chief).await;
    assert_eq!(posted_debits(chief, carl).await, before + 500);
}

async fn concurrent_approvals_release_a_hold_once(lender: &Client, chief: &Client) {
    let [_, bea, ..] = customers();
    let hold = format!(r#"{{"op":"hold","account_id":"{bea}","reference":2,"amount":5}}"#);
    assert_eq!(execute_status(lender, &hold).await, "created");
    let release = format!(r#"{{"op":"release","account_id":"{bea}","reference":2}}"#);
    let error = fen_api::with_error_code(Box::pin(lender.execute(&release))).await.unwrap_err();
    let id = error.code.pending_proposal_id().unwrap();
    // A second execution would be rejected, because the first has released the hold.
    let approvals = join_all((0..3).map(|_| approve(chief, id))).await;
    assert!(approvals.iter().all(Result::is_ok), "{approvals:?}");
}

async fn feed_ends_when_the_role_is_revoked(reader: &Client, maker: &Client, checker: &Client) {
    let mut feed = reader.feed(wire::FeedRequest { follow: true, ..wire::FeedRequest::default() });
    feed.next_page().await.unwrap();
    let revocation = AccessCommand::Revoke { principal: "reader".parse().unwrap(), role: None };
    access_request(maker, AccessControlRequest::GrantOrRevokeRole(revocation)).await.unwrap_err();
    approve_latest_proposal(checker).await;
    let end = async {
        loop {
            if let Err(error) = feed.next_page().await {
                break error.to_string();
            }
        }
    };
    let reason = tokio::time::timeout(Duration::from_mins(1), end).await.expect("the feed ends");
    assert!(reason.contains("lacks the role"), "{reason}");
}

#[tokio::test(flavor = "multi_thread")]
async fn daily_limits_on_one_shard() {
    Box::pin(check_daily_limits(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn daily_limits_on_two_shards_behave_as_on_one() {
    Box::pin(check_daily_limits(2)).await;
}

/// Runs scenarios that expect the same results on any number of shards. Tellers may pay 1,000 a day, and loan officers
/// may lend 300,000.
async fn check_daily_limits(shards: u32) {
    let ca = CertificateAuthority::create().unwrap();
    let cluster = TestCluster::bootstrap(shards, Some(&ca)).await;
    cluster.open_accounts(&[&[BANK][..], &customers()].concat()).await;
    for (id, account) in (1..).zip(customers()) {
        assert_eq!(post(&cluster.client, pay(id, BANK, account, 100_000)).await, Status::Created);
    }
    assert_eq!(execute_status(&cluster.client, PRODUCT).await, "created");
    let user = |name| client(&cluster, &ca, name);
    let (sun, chief, clerk) = (user("sun"), user("chief"), user("clerk"));
    let yuan = Scope { ledgers: [156].into(), ..Scope::default() };
    let per_day = |limit| Scope { daily_limit: Some(limit), ..yuan.clone() };
    let small = Scope { amount_limit: Some(100), ..yuan.clone() };
    let mut grants = vec![
        ("sun", Role::SecurityOfficer, Scope::default()),
        ("wu", Role::SecurityOfficer, Scope::default()),
        ("chief", Role::Teller, Scope::default()),
        ("chief", Role::LoanOfficer, Scope::default()),
        ("clerk", Role::Teller, small.clone()),
        ("clerk", Role::LoanOfficer, small),
    ];
    grants.extend(["t1", "t2", "t3", "t4", "t5"].map(|name| (name, Role::Teller, per_day(1_000))));
    grants.extend(["l1", "l2", "l3"].map(|name| (name, Role::LoanOfficer, per_day(300_000))));
    for (name, role, scope) in grants {
        access_request(&cluster.client, grant(name, role, scope)).await.unwrap();
    }
    access_request(&sun, AccessControlRequest::EnforceGrants).await.unwrap();
    while cluster.nodes.iter().flatten().any(|node| node.context().status().access != "closed") {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    first_loan_counts_and_its_loan_id_is_no_event_id(&user("l1")).await;
    only_used_ids_pass_at_the_limit(&user("t1"), &chief).await;
    rejection_by_the_payee_returns_the_allowance(&user("t2"), &clerk).await;
    rejected_reservation_does_not_offset_a_post(&user("t3"), &chief).await;
    approved_payment_can_be_repeated(&user("t4"), &clerk).await;
    hidden_proposal_is_reported_as_hidden(&user("t5"), &clerk).await;
    resent_approved_batch_keeps_the_approvers_limit(&user("l2"), &clerk, &chief).await;
    decided_loan_above_the_limit_becomes_a_proposal(&user("l3")).await;
}

/// Returns a customer of the given shard who has no account.
fn missing_customer(shard: u32) -> AccountId {
    customer_on_shard(shard, 2, 9)
}

/// Builds a request from each disbursement's event id, loan id, borrower and amount.
fn disburse(loans: &[(u128, u128, AccountId, u128)]) -> String {
    let event = |(id, loan, borrower, amount): &(u128, u128, AccountId, u128)| {
        format!(
            r#"{{"id":"{id}","loan_id":"{loan}","product_id":"7","account_id":"{borrower}","amount":"{amount}","effective_on":"2026-04-30"}}"#
        )
    };
    format!(r#"{{"op":"disburse","events":[{}]}}"#, loans.iter().map(event).collect::<Vec<_>>().join(","))
}

async fn first_loan_counts_and_its_loan_id_is_no_event_id(officer: &Client) {
    let [anna, _, carl, _] = customers();
    let first = disburse(&[(60, 61, anna, 300_000)]);
    assert_eq!(execute_status(officer, &first).await, "created");
    assert_awaits_approval(&officer.execute(&disburse(&[(62, 63, carl, 300_000)])).await);
    assert_awaits_approval(&officer.execute(&disburse(&[(61, 64, carl, 300_000)])).await);
    assert!(officer.execute(&first).await.unwrap().contains(r#""status":"exists""#));
}

async fn only_used_ids_pass_at_the_limit(teller: &Client, chief: &Client) {
    let [anna, bea, carl, dora] = customers();
    let (rejected, paid) = (pay(100, missing_customer(1), anna, 1), pay(101, anna, bea, 1_000));
    assert_eq!(post(teller, rejected).await, Status::DebitAccountNotFound);
    assert_eq!(post(teller, paid).await, Status::Created);
    assert_eq!(post(teller, rejected).await, Status::IdAlreadyFailed);
    assert_eq!(teller.create_transfers(&[paid]).await.unwrap()[0].status, Status::Exists);
    // Only the first payer's shard has a record of the id, so this is a conflict on one shard and a proposal on two.
    let before = posted_debits(chief, carl).await;
    let reused = teller.create_transfers(&[pay(101, carl, dora, 1_000)]).await;
    assert_eq!(posted_debits(chief, carl).await, before, "{reused:?}");
}

async fn rejection_by_the_payee_returns_the_allowance(teller: &Client, clerk: &Client) {
    let [anna, bea, carl, _] = customers();
    for event in [pay(110, anna, missing_customer(2), 900), reserve(111, anna, missing_customer(2), 900)] {
        assert_eq!(post(teller, event).await, Status::CreditAccountNotFound);
    }
    assert_eq!(post(teller, pay(112, anna, bea, 200)).await, Status::Created);
    assert_awaits_approval(&clerk.create_transfers(&[pay(113, anna, bea, 200)]).await);
    approve_latest_proposal(teller).await;
    assert_eq!(post(teller, pay(114, anna, carl, 600)).await, Status::Created);
    assert_awaits_approval(&teller.create_transfers(&[pay(115, anna, carl, 1)]).await);
}

async fn rejected_reservation_does_not_offset_a_post(teller: &Client, chief: &Client) {
    let [anna, bea, carl, dora] = customers();
    assert_eq!(post(chief, reserve(120, anna, bea, 900)).await, Status::Created);
    let batch = [reserve(121, missing_customer(1), anna, 900), post_of_reservation(122, 120)];
    assert_eq!(teller.create_transfers(&batch).await.unwrap()[0].status, Status::DebitAccountNotFound);
    assert_awaits_approval(&teller.create_transfers(&[pay(123, carl, dora, 101)]).await);
    assert_eq!(post(teller, pay(124, carl, dora, 100)).await, Status::Created);
}

async fn approved_payment_can_be_repeated(approver: &Client, clerk: &Client) {
    let [anna, bea, carl, dora] = customers();
    let payment = [pay(130, anna, bea, 600)];
    assert_awaits_approval(&clerk.create_transfers(&payment).await);
    for _attempt in 0..2 {
        approve_latest_proposal(approver).await;
    }
    assert_eq!(clerk.create_transfers(&payment).await.unwrap()[0].status, Status::Exists);
    assert_eq!(post(approver, pay(131, carl, dora, 400)).await, Status::Created);
    assert_awaits_approval(&approver.create_transfers(&[pay(132, carl, dora, 1)]).await);
}

async fn hidden_proposal_is_reported_as_hidden(approver: &Client, clerk: &Client) {
    let payment = pay(140, customers()[0], missing_customer(2), 200);
    assert_awaits_approval(&clerk.create_transfers(&[payment]).await);
    let reason = try_to_approve_latest_proposal(approver).await.unwrap_err();
    assert!(reason.contains("does not exist or that your role cannot view"), "{reason}");
}

async fn resent_approved_batch_keeps_the_approvers_limit(approver: &Client, clerk: &Client, chief: &Client) {
    let [anna, _, carl, dora] = customers();
    let set_state =
        |state: &str| format!(r#"{{"op":"set_customer","account_id":"{dora}","state":"{state}"}}"#);
    assert_eq!(execute_status(chief, &set_state("blocked")).await, "created");
    let batch = disburse(&[(150, 151, carl, 100_000), (152, 153, dora, 100_000)]);
    assert_awaits_approval(&clerk.execute(&batch).await);
    approve_latest_proposal(approver).await;
    assert_eq!(execute_status(approver, &disburse(&[(154, 155, anna, 200_000)])).await, "created");
    assert_eq!(execute_status(chief, &set_state("active")).await, "created");
    let reason = clerk.execute(&batch).await.unwrap_err().to_string();
    assert!(reason.contains("person/l2 does not reach this amount"), "{reason}");
}

/// Builds a loan of 200,000 with its credit decision.
fn decided_loan(id: u128, borrower: AccountId) -> DecidedLoan {
    let amount = Amount::new(200_000);
    let decision = CreditDecision {
        id,
        model: [1; 32],
        policy: [2; 32],
        features: [3; 32],
        hash: [4; 32],
        outcome: DecisionOutcome::Approve,
        cause: DecisionCause::Score,
        scale: ScoreScale::Points,
        score: Score::new(400),
        ledger: CNY,
        amount,
        limit: amount,
        annual_rate: None,
        periods: None,
        shared: Vec::new(),
        sandbox: None,
    };
    let facts = OriginationData { decision: id, ..OriginationData::default() };
    let opening =
        Opening { product_id: ProductNumber(7), account_id: borrower, amount, facts, ..Opening::default() };
    let act = LoanAction::Disburse(Box::new(opening));
    let order =
        LoanOperation { id: id + 1, loan_id: LoanNumber(id + 2), effective_on: BusinessDate::default(), act };
    DecidedLoan { decision, order }
}

async fn decided_loan_above_the_limit_becomes_a_proposal(officer: &Client) {
    let [anna, bea, ..] = customers();
    let first = AgreementCommand::Lend(vec![decided_loan(160, anna)]);
    officer.submit_agreement_command(&first).await.unwrap();
    assert_eq!(officer.submit_agreement_command(&first).await.unwrap()[0].status.name(), "exists");
    let second = decided_loan(170, bea);
    let decision = AgreementCommand::Orders(vec![second.to_decision_operation()]);
    assert_awaits_approval(&officer.submit_agreement_command(&AgreementCommand::Lend(vec![second])).await);
    assert_eq!(officer.submit_agreement_command(&decision).await.unwrap()[0].status.name(), "exists");
}

async fn proposal_view(client: &Client, id: u64) -> ProposalView {
    let Ok(AccessReply::Proposals(views)) = access_request(client, AccessControlRequest::ListProposals).await
    else {
        panic!("no proposals")
    };
    views.into_iter().find(|view| view.proposal.id == id).unwrap()
}

async fn propose(maker: &Client, transfers: &[Transfer]) -> u64 {
    let error = fen_api::with_error_code(Box::pin(maker.create_transfers(transfers))).await.unwrap_err();
    error.code.pending_proposal_id().unwrap()
}

async fn approve(approver: &Client, id: u64) -> Result<String, CodedError> {
    let hash = proposal_view(approver, id).await.proposal.approval_hash();
    let request = serde_json::to_string(&AccessControlRequest::ApproveProposal { id, hash }).unwrap();
    fen_api::with_error_code(approver.send_access_command(&request)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_approval_stays_unfinished_until_it_is_completed() {
    for shards in [1, 2] {
        Box::pin(check_interrupted_approval(shards)).await;
    }
}

async fn check_interrupted_approval(shards: u32) {
    let ca = CertificateAuthority::create().unwrap();
    let cluster = TestCluster::bootstrap(shards, Some(&ca)).await;
    let [anna, bea, carl, dora] = customers();
    cluster.open_accounts(&[BANK, anna, bea, carl, dora]).await;
    for (id, account) in (1..).zip([anna, carl]) {
        assert_eq!(post(&cluster.client, pay(id, BANK, account, 100_000)).await, Status::Created);
    }
    let [sun, wu, chief, clerk] = ["sun", "wu", "chief", "clerk"].map(|name| client(&cluster, &ca, name));
    let small = Scope { ledgers: [156].into(), amount_limit: Some(100), ..Scope::default() };
    for (name, role, scope) in [
        ("sun", Role::SecurityOfficer, Scope::default()),
        ("wu", Role::SecurityOfficer, Scope::default()),
        ("chief", Role::Teller, Scope::default()),
        ("clerk", Role::Teller, small.clone()),
    ] {
        access_request(&cluster.client, grant(name, role, scope)).await.unwrap();
    }
    access_request(&sun, AccessControlRequest::EnforceGrants).await.unwrap();
    while cluster.nodes.iter().flatten().any(|node| node.context().status().access != "closed") {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let batch = [pay(10, anna, bea, 500), pay(11, carl, dora, 500)];
    let interrupted = propose(&clerk, &batch).await;
    let untouched = propose(&clerk, &[pay(12, anna, bea, 700)]).await;

    // These are the steps of a gateway that fails after it has posted one part.
    let proposal = proposal_view(&chief, interrupted).await.proposal;
    let (hash, by, at) = (proposal.approval_hash(), "chief".parse().unwrap(), proposal.created_at_ms);
    let change =
        DirectoryChange::Access(Box::new(AccessChange::ApproveProposal { id: interrupted, hash, by, at }));
    let router = &cluster.nodes[0].as_ref().unwrap().context().shard_router;
    let deadline = tokio::time::Instant::now() + Duration::from_mins(3);
    router.submit_directory_change(&change, deadline).await.unwrap();
    assert_eq!(post(&chief, batch[0]).await, Status::Created);

    // A copy is approved just before it expires, and is interrupted too.
    let (expired, hash, by) = (untouched + 1, proposal.approval_hash(), "chief".parse().unwrap());
    let mut copy = proposal;
    copy.expires_at_ms = at + 1;
    for change in [AccessChange::Propose(copy), AccessChange::ApproveProposal { id: expired, hash, by, at }] {
        router.submit_directory_change(&DirectoryChange::Access(Box::new(change)), deadline).await.unwrap();
    }

    let revocation = AccessCommand::Revoke { principal: "clerk".parse().unwrap(), role: None };
    access_request(&sun, AccessControlRequest::GrantOrRevokeRole(revocation)).await.unwrap_err();
    approve_latest_proposal(&wu).await;
    let rejected = approve(&chief, untouched).await.unwrap_err();
    assert!(!rejected.is_outcome_unknown, "{rejected}");
    assert_eq!(proposal_view(&chief, untouched).await.proposal.status_at(at), "refused");
    let denied = approve(&chief, interrupted).await.unwrap_err();
    assert_eq!((denied.code, denied.is_outcome_unknown), (ErrorCode::PermissionDenied, true), "{denied}");
    let view = proposal_view(&chief, interrupted).await;
    assert_eq!((view.proposal.status_at(at), view.may_approve, view.may_withdraw), ("released", true, false));
    let closed = approve(&chief, expired).await.unwrap_err();
    assert!(closed.is_outcome_unknown, "{closed}");
    assert!(closed.to_string().contains("an earlier attempt may have taken effect"), "{closed}");
    assert_eq!(proposal_view(&chief, expired).await.proposal.status_at(at), "refused");

    access_request(&sun, grant("clerk", Role::Teller, small)).await.unwrap_err();
    approve_latest_proposal(&wu).await;
    approve(&chief, interrupted).await.unwrap();
    assert_eq!(proposal_view(&chief, interrupted).await.proposal.status_at(at), "done");
    assert_eq!([posted_debits(&chief, anna).await, posted_debits(&chief, carl).await], [500, 500]);
}
