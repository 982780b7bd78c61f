//! A gateway whose copy of the directory has missed a split fails instead of treating the parent as the only shard.

use crate::access::{access_request, client, grant};
use crate::reconciler::{await_directory, router};
use crate::test_cluster::{BANK, CLIENT_OPTIONS, CNY, TestCluster, customer, execute_status, pay, post};
use bytes::Bytes;
use fen_access::Role;
use fen_access::access::Scope;
use fen_access::request::AccessControlRequest;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{Client, wire};
use fen_book::home::{SLOTS, Slots};
use fen_book::reversal::reversal_id_after_rejections;
use fen_book::{
    Account, AccountId, Code, CreateTransferStatus, LimitChange, QueryFilter, Transfer, TransferFlags,
    TransferId,
};
use fen_cluster::ServeError;
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::peer_request::{CrossShardBatch, PeerRequest};
use fen_cluster::shard::books::split_command::SplitCommand;
use fen_cluster::shard::kind;
use fen_cluster::shard::slot_check::wrap_batch;
use fen_net::CertificateAuthority;
use fen_raft::GroupId;
use futures_util::StreamExt;
use std::time::Duration;
use tokio::time::Instant;
use zerocopy::IntoBytes;

const TIMEOUT: Duration = Duration::from_mins(3);
const CUSTOMERS: u64 = 16;

/// Sends a command to the first node's gateway, without retries. Returns the code of its error, if any.
async fn error_code(cluster: &TestCluster, json: String) -> Option<tonic::Code> {
    let gateway = cluster.nodes[0].as_ref().unwrap().gateway();
    let reply = Ledger::execute(gateway, tonic::Request::new(wire::JsonCommandRequest { json })).await;
    reply.err().map(|status| status.code())
}

fn confirm_receivable(id: u32, debtor: AccountId, supplier: AccountId) -> String {
    format!(
        r#"{{"op":"confirm_receivable","id":{id},"debtor_account_id":"{debtor}","supplier_account_id":"{supplier}","amount":100,"due_on":"2026-05-03"}}"#
    )
}

/// The parent completes a split that the directory does not record, so every gateway is like one that has missed it.
#[tokio::test(flavor = "multi_thread")]
async fn requests_fail_instead_of_omitting_a_shard_that_the_gateway_has_missed() {
    let ca = CertificateAuthority::create().unwrap();
    let cluster = TestCluster::bootstrap(1, Some(&ca)).await;
    let accounts: Vec<_> = (1..=CUSTOMERS).map(customer).chain([BANK]).collect();
    cluster.open_accounts(&accounts).await;
    let (mut kept, mut moved) = (Slots::NONE, Slots::NONE);
    for slot in 0..SLOTS / 2 {
        kept.add(slot);
        moved.add(slot + SLOTS / 2);
    }
    let remaining: Vec<_> = (1..=CUSTOMERS).map(customer).filter(|id| kept.contains_account(*id)).collect();
    let (staying, supplier) = (remaining[0], remaining[1]);
    assert_eq!(post(&cluster.client, pay(1, BANK, staying, 100)).await, CreateTransferStatus::Created);
    for index in 0..3 {
        await_directory(router(&cluster, index), |directory| {
            directory.shards.first().is_some_and(|shard| shard.behaviour_version >= 6)
        })
        .await;
    }
    assert_eq!(
        execute_status(&cluster.client, r#"{"op":"day_end","through":"2026-04-30"}"#).await,
        "created"
    );
    assert_eq!(execute_status(&cluster.client, &confirm_receivable(10, staying, supplier)).await, "created");
    let split = SplitCommand::new(2, kept, moved);
    Box::pin(split_between_check_and_command(&cluster, &split, staying, supplier)).await;
    Box::pin(cross_shard_batch_needs_the_current_slot_count(&cluster, supplier)).await;

    Box::pin(bank_wide_requests_fail(&cluster, &ca, staying)).await;
    Box::pin(receivables_and_closures_fail(&cluster, staying, supplier)).await;

    // Requests that the parent can complete alone are unaffected.
    assert_eq!(post(&cluster.client, pay(2, BANK, staying, 100)).await, CreateTransferStatus::Created);
    assert_eq!(cluster.balance(staying).await, 200);
    assert!(cluster.client.lookup_transfers(&[TransferId::new(1)]).await.unwrap()[0].is_some());

    Box::pin(only_payments_under_a_daily_limit_fail(&cluster, &ca, staying, supplier)).await;
    Box::pin(feed_delivers_its_changes_but_not_an_unconfirmed_end(&cluster)).await;
}

async fn request_from_parent(cluster: &TestCluster, request: PeerRequest) -> Result<(), ServeError> {
    router(cluster, 0).request_from_leader(GroupId(1), &request, Instant::now() + TIMEOUT).await.map(drop)
}

/// Calls in one caller's scope are one request to the gateway. The first confirms the shard's slots. The others do not, so
/// only the shard can detect the split.
async fn split_between_check_and_command(
    cluster: &TestCluster,
    split: &SplitCommand,
    payer: AccountId,
    payee: AccountId,
) {
    let transfer = format!(
        r#"{{"op":"create_transfers","events":[{{"id":"30","debit_account_id":"{BANK}","credit_account_id":"{payee}","amount":"10","ledger":156,"code":1}}]}}"#
    );
    let limit = format!(r#"{{"op":"set_limits","events":[{{"account_id":"{payer}","limit":"0"}}]}}"#);
    let request = async {
        assert_eq!(error_code(cluster, confirm_receivable(10, payer, payee)).await, None);
        let busy = Some(tonic::Code::ResourceExhausted);
        for (kind, expected) in
            [(kind::SPLIT_RELEASE_SLOTS, None), (kind::SPLIT_STOP_SERVING, busy), (kind::SPLIT_RESUME, busy)]
        {
            let step = PackedCommand { kind, body: Bytes::copy_from_slice(split.as_bytes()) };
            request_from_parent(cluster, PeerRequest::SubmitCommand(step)).await.unwrap();
            assert_eq!(error_code(cluster, limit.clone()).await, expected, "after command {kind}");
        }
        assert_eq!(error_code(cluster, transfer).await, busy);
    };
    let principal: fen_access::Principal = "service/operator".parse().unwrap();
    cluster.nodes[0].as_ref().unwrap().gateway().run_as_principal(&principal, Box::pin(request)).await;
    assert_eq!(cluster.balance(payee).await, 0);
}

/// During a split, a gateway sends posts and voids as cross-shard batches, even if it knows only one shard.
async fn cross_shard_batch_needs_the_current_slot_count(cluster: &TestCluster, payee: AccountId) {
    let reservation = Transfer { flags: TransferFlags::PENDING, ..pay(31, BANK, payee, 10) };
    let flags = TransferFlags::POST_PENDING_TRANSFER;
    let posting = Transfer { pending_id: reservation.id, flags, ..pay(32, BANK, payee, 10) };
    let records = Bytes::copy_from_slice([reservation, posting].as_bytes());
    for (slot_count, expected, balance) in [(SLOTS, Err(ServeError::Busy), 0), (SLOTS / 2, Ok(()), 10)] {
        let events = wrap_batch(records.clone(), Some(u32::from(slot_count)));
        let batch = CrossShardBatch { events, fails_fast: false };
        let request = PeerRequest::SubmitCrossShardBatch(batch);
        let principal: fen_access::Principal = "service/operator".parse().unwrap();
        let gateway = cluster.nodes[0].as_ref().unwrap().gateway();
        let sent = gateway.run_as_principal(&principal, Box::pin(request_from_parent(cluster, request)));
        assert_eq!(sent.await, expected);
        assert_eq!(cluster.balance(payee).await, balance);
    }
}

async fn bank_wide_requests_fail(cluster: &TestCluster, ca: &CertificateAuthority, staying: AccountId) {
    // These requests can never succeed, so the timeout only limits the retries.
    let mut options = CLIENT_OPTIONS.with_timeout(Duration::from_secs(1));
    options.security = Some(crate::test_cluster::administrator_security(ca));
    let client = Client::new(&[cluster.configs[0].client_address.to_string()], options).unwrap();
    client.portfolio().await.unwrap_err();
    client.trial_balance().await.unwrap_err();
    client.query_accounts(&QueryFilter { limit: 100, ..QueryFilter::default() }).await.unwrap_err();
    client.lookup_accounts(&[BANK]).await.unwrap_err();
    client.lookup_transfers(&[TransferId::new(2)]).await.unwrap_err();
    let id = AccountId::new(BANK.get() + 1);
    client
        .create_accounts(&[Account { id, ledger: CNY, code: Code::new(1), ..Account::default() }])
        .await
        .unwrap_err();

    // The parent alone would accept these commands, or reject them permanently.
    client.set_limits(&[LimitChange { account_id: BANK, limit: 5.into() }]).await.unwrap_err();
    let reversal_id = reversal_id_after_rejections(TransferId::new(1), 0);
    let reversal = Transfer { user_data_128: 1, ..pay(reversal_id.get(), staying, BANK, 100) };
    client.create_transfers(&[reversal]).await.unwrap_err();
    let void = Transfer {
        id: TransferId::new(3),
        pending_id: TransferId::new(4),
        flags: TransferFlags::VOID_PENDING_TRANSFER,
        ..Transfer::default()
    };
    client.create_transfers(&[void]).await.unwrap_err();
}

/// A receivable can have parties on the missed shard, and a customer can hold a share of one that is stored there.
async fn receivables_and_closures_fail(cluster: &TestCluster, debtor: AccountId, supplier: AccountId) {
    let set_state =
        |state: &str| format!(r#"{{"op":"set_customer","account_id":"{debtor}","state":"{state}"}}"#);
    let assignment = format!(
        r#"{{"op":"pass_receivable","id":12,"receivable_id":10,"from_account_id":"{supplier}","to_account_id":"{debtor}","amount":10}}"#
    );
    for command in [confirm_receivable(11, debtor, supplier), assignment, set_state("closed")] {
        assert_eq!(
            error_code(cluster, command.clone()).await,
            Some(tonic::Code::ResourceExhausted),
            "{command}"
        );
    }
    assert_eq!(execute_status(&cluster.client, &set_state("active")).await, "created");
}

/// The parent counts only its own share of a user's daily total.
async fn only_payments_under_a_daily_limit_fail(
    cluster: &TestCluster,
    ca: &CertificateAuthority,
    payer: AccountId,
    payee: AccountId,
) {
    let sun = client(cluster, ca, "sun");
    let daily = Scope { ledgers: [156].into(), daily_limit: Some(1_000), ..Scope::default() };
    for (name, role, scope) in [
        ("sun", Role::SecurityOfficer, Scope::default()),
        ("wu", Role::SecurityOfficer, Scope::default()),
        ("daily", Role::Teller, daily),
        ("chief", Role::Teller, Scope::default()),
    ] {
        access_request(&cluster.client, grant(name, role, scope)).await.unwrap();
    }
    access_request(&sun, AccessControlRequest::EnforceGrants).await.unwrap();
    await_directory(router(cluster, 0), |directory| directory.access_control.mode_name() == "closed").await;

    let gateway = cluster.nodes[0].as_ref().unwrap().gateway();
    for (id, name, expected) in [(20, "daily", Some(tonic::Code::ResourceExhausted)), (21, "chief", None)] {
        let payment = format!(
            r#"{{"op":"create_transfers","events":[{{"id":"{id}","debit_account_id":"{payer}","credit_account_id":"{payee}","amount":"10","ledger":156,"code":1}}]}}"#
        );
        let principal: fen_access::Principal = name.parse().unwrap();
        let code = gateway.run_as_principal(&principal, Box::pin(error_code(cluster, payment))).await;
        assert_eq!(code, expected, "{name}");
    }
    let account = client(cluster, ca, "chief").lookup_accounts(&[payer]).await.unwrap()[0].unwrap();
    assert_eq!(account.debits_posted.get(), 10);
}

/// Without the directory's quorum, the gateway cannot learn which shard has the parent's other slots.
async fn feed_delivers_its_changes_but_not_an_unconfirmed_end(cluster: &TestCluster) {
    for index in 1..3 {
        router(cluster, index).directory_group().unwrap().stop().await;
    }
    let gateway = cluster.nodes[0].as_ref().unwrap().gateway();
    let feed = Ledger::feed(gateway, tonic::Request::new(wire::FeedRequest::default())).await.unwrap();
    let mut results = tokio::time::timeout(TIMEOUT, feed.into_inner().collect::<Vec<_>>()).await.unwrap();
    results.pop().unwrap().unwrap_err();
    let pages: Vec<wire::FeedPage> = results.into_iter().map(Result::unwrap).collect();
    assert!(pages.iter().all(|page| !page.is_end));
    let has_last_payment = pages.iter().flat_map(|page| &page.changes).any(|change| {
        matches!(fen_api::feed::decode_feed_change(change), Ok(Some(fen_ledger::Change::Transfer(record))) if record.id.get() == 21)
    });
    assert!(has_last_payment, "{pages:?}");
}
