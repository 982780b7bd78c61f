//! Grants on a running cluster: the administrator, the hand-over to security officers, and changes under maker-checker approval.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::test_cluster;

use fen_access::access::{AccessCommand, Scope};
use fen_access::audit::AuditQuery;
use fen_access::issue::generate_key_and_csr;
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_access::{AccessChange, Principal, Proposal, Role};
use fen_api::request_id::RequestId;
use fen_api::wire::batches_server::Batches;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{Client, ClientError, ClientOptions, ClientSecurity, payment_files, wire};
use fen_book::non_money::NonMoneyCommand;
use fen_book::payment_files::BatchOperation;
use fen_book::{AccountId, CreateTransferStatus, LimitChange};
use fen_cluster::ServeError;
use fen_cluster::directory::DirectoryChange;
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::peer_request::{PeerRequest, ShardQuery};
use fen_cluster::shard::kind::REPLACE_GRANTS;
use fen_customers::{CustomerDetails, CustomerRequest, DetailField};
use fen_ledger::Change;
use fen_net::{CertificateAuthority, SHARED_NODE_DNS_NAME};
use fen_raft::GroupId;
use serde_json::json;
use std::time::Duration;
use test_cluster::{BANK, CLIENT_OPTIONS, TestCluster, customer, pay, post};

fn parse_principal(name: &str) -> Principal {
    name.parse().unwrap()
}

/// Returns a client with a certificate for this name.
pub(crate) fn client(test_cluster: &TestCluster, ca: &CertificateAuthority, name: &str) -> Client {
    let addresses: Vec<String> =
        test_cluster.configs.iter().map(|config| config.client_address.to_string()).collect();
    client_of(&addresses, ca, name)
}

/// Returns a client with a certificate for this name, for the nodes at these addresses.
fn client_of(addresses: &[String], ca: &CertificateAuthority, name: &str) -> Client {
    let principal = parse_principal(name);
    let (key, signing_request) = generate_key_and_csr(&principal).unwrap();
    let names = (&*principal.to_string(), &*principal.uri());
    let certificate = ca.sign_request(&signing_request, names, 1).unwrap();
    let security = ClientSecurity {
        authority: ca.certificate().to_owned(),
        certificate,
        key,
        server_name: SHARED_NODE_DNS_NAME.to_owned(),
    };
    let options = ClientOptions { security: Some(security), ..CLIENT_OPTIONS };
    Client::new(addresses, options).unwrap()
}

pub(crate) async fn access_request(
    client: &Client,
    request: AccessControlRequest,
) -> Result<AccessReply, String> {
    match client.send_access_command(&serde_json::to_string(&request).unwrap()).await {
        Ok(reply) => Ok(serde_json::from_str(&reply).unwrap()),
        Err(ClientError::Refused(rejected)) => Err(rejected.message),
        Err(error) => panic!("{error}"),
    }
}

pub(crate) fn grant(name: &str, role: Role, scope: Scope) -> AccessControlRequest {
    AccessControlRequest::GrantOrRevokeRole(AccessCommand::Grant {
        principal: parse_principal(name),
        role,
        scope,
        person: None,
    })
}

async fn expect_rejection<T: std::fmt::Debug>(call: impl Future<Output = Result<T, ClientError>>) -> String {
    match call.await {
        Err(ClientError::Refused(rejected)) => rejected.message,
        other => panic!("expected a rejection, got {other:?}"),
    }
}

async fn proposals(client: &Client) -> Vec<Proposal> {
    let Ok(AccessReply::Proposals(proposals)) =
        access_request(client, AccessControlRequest::ListProposals).await
    else {
        panic!("no proposals")
    };
    proposals.into_iter().map(|view| view.proposal).collect()
}

async fn approve(client: &Client, proposal: &Proposal) -> Result<String, String> {
    let request = AccessControlRequest::ApproveProposal { id: proposal.id, hash: proposal.approval_hash() };
    let reply = access_request(client, request).await?;
    let AccessReply::Done { text } = reply else { panic!("{reply:?}") };
    Ok(text)
}

#[tokio::test(flavor = "multi_thread")]
async fn ungranted_calls_are_rejected_and_audited() {
    let ca = CertificateAuthority::create().unwrap();
    let test_cluster = TestCluster::bootstrap(1, Some(&ca)).await;
    let anna: AccountId = customer(1);
    test_cluster.open_accounts(&[BANK, anna]).await;
    assert_eq!(test_cluster.client.status().await.unwrap().access, "administered");
    let [sun, wu, teller, supervisor, unknown_user] =
        ["sun", "wu", "clerk-1", "chief", "stranger"].map(|name| client(&test_cluster, &ca, name));

    let yuan = Scope { ledgers: [156].into(), amount_limit: Some(5_000), ..Scope::default() };
    for (name, role, scope) in [
        ("sun", Role::SecurityOfficer, Scope::default()),
        ("wu", Role::SecurityOfficer, Scope::default()),
        ("clerk-1", Role::Teller, yuan),
        ("chief", Role::Teller, Scope::default()),
        ("chief", Role::LoanOfficer, Scope::default()),
        ("auditor", Role::Auditor, Scope::default()),
    ] {
        access_request(&test_cluster.client, grant(name, role, scope)).await.unwrap();
    }
    assert!(
        expect_rejection(unknown_user.create_transfers(&[pay(1, BANK, anna, 10)])).await.contains("no role")
    );
    assert_eq!(post(&test_cluster.client, pay(1, BANK, anna, 10)).await, CreateTransferStatus::Created);
    assert!(
        access_request(&teller, AccessControlRequest::EnforceGrants)
            .await
            .unwrap_err()
            .contains("lacks the role security_officer")
    );
    access_request(&sun, AccessControlRequest::EnforceGrants).await.unwrap();
    let enforced = async {
        while test_cluster.nodes.iter().flatten().any(|node| node.context().status().access != "closed") {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(1), enforced)
        .await
        .expect("every node should start enforcing grants");

    // Granted operations still succeed; all others are rejected.
    assert_eq!(post(&teller, pay(2, BANK, anna, 5_000)).await, CreateTransferStatus::Created);
    let reason = expect_rejection(sun.create_transfers(&[pay(3, BANK, anna, 1)])).await;
    assert!(reason.contains("lacks the role teller or releaser"), "{reason}");
    assert!(expect_rejection(sun.lookup_accounts(&[anna])).await.contains("read_accounts"));
    let lookup = "{\"op\":\"lookup_accounts\",\"ids\":[1]}";
    assert!(expect_rejection(sun.execute(lookup)).await.contains("lacks the role"));
    for without_role in [&unknown_user, &test_cluster.client] {
        assert!(expect_rejection(without_role.execute(lookup)).await.contains("no role"));
        assert!(expect_rejection(without_role.status()).await.contains("no role"));
    }
    assert!(
        expect_rejection(teller.set_limits(&[LimitChange { account_id: anna, limit: 5.into() }]))
            .await
            .contains("set_limits")
    );

    // An amount above the caller's limit waits for approval by a user with a sufficient limit, and is posted
    // once.
    let large = pay(4, BANK, anna, 5_001);
    let rejection = expect_rejection(teller.create_transfers(&[large])).await;
    assert!(rejection.contains("fen approve 1"), "{rejection}");
    let pending = proposals(&supervisor).await;
    assert_eq!(pending.len(), 1);
    let pending = &pending[0];
    assert!(pending.description.contains("50.01 CNY from account"), "{}", pending.description);
    assert!(approve(&teller, pending).await.unwrap_err().contains("the limit is 50.00 CNY"));
    assert!(approve(&sun, pending).await.unwrap_err().contains("lacks the role"));
    let result = approve(&supervisor, pending).await.unwrap();
    assert_eq!(result, "proposal 1 approved: created");
    assert!(approve(&supervisor, pending).await.unwrap().contains("already approved and executed"));
    assert_eq!(post(&teller, large).await, CreateTransferStatus::Exists, "a retry is idempotent");

    // Grant changes need maker-checker approval.
    let new_grant = grant("clerk-2", Role::Reader, Scope::default());
    assert!(access_request(&sun, new_grant).await.unwrap_err().contains("fen approve 2"));
    let pending = proposals(&wu).await.pop().unwrap();
    assert!(approve(&sun, &pending).await.unwrap_err().contains("a different person"));
    approve(&wu, &pending).await.unwrap();
    let reader = client(&test_cluster, &ca, "clerk-2");
    let balance = reader.lookup_accounts(&[anna]).await.unwrap()[0].unwrap().credits_posted;
    assert_eq!(balance.get(), 10 + 5_000 + 5_001);

    // The history records both the caller and the approver.
    let mut feed = client(&test_cluster, &ca, "auditor").feed(wire::FeedRequest::default());
    let mut callers = Vec::new();
    while let Some(page) = feed.next_page().await.unwrap() {
        for change in &page.changes {
            if let Some(Change::Applied(memo)) = fen_api::feed::decode_feed_change(change).unwrap()
                && let Ok(NonMoneyCommand::Caller(name)) = memo.decode_command()
            {
                callers.push(name);
            }
        }
    }
    let expected = ["service/operator", "person/clerk-1", "person/clerk-1, released by person/chief"];
    assert_eq!(callers, expected);

    // Each node reports the requests that it received.
    let mut lines = Vec::new();
    for config in &test_cluster.configs {
        let auditor = client_of(&[config.client_address.to_string()], &ca, "auditor");
        let query = AuditQuery { principal: "person/stranger".into(), ..AuditQuery::default() };
        let reply = access_request(&auditor, AccessControlRequest::QueryNodeAuditLog(query)).await.unwrap();
        let AccessReply::NodeAuditEntries(reply) = reply else { panic!("{reply:?}") };
        lines.extend(reply);
    }
    assert!(
        lines.iter().any(|line| line.api_call.starts_with("Ledger/") && line.outcome == "refused"),
        "{lines:?}"
    );
    assert!(
        access_request(&teller, AccessControlRequest::QueryNodeAuditLog(AuditQuery::default()))
            .await
            .unwrap_err()
            .contains("auditor")
    );
}

/// Starts a cluster that enforces these grants, and those of the security officers `sun` and `wu`.
async fn enforcing_cluster(ca: &CertificateAuthority, grants: &[(&str, Role)]) -> TestCluster {
    let test_cluster = TestCluster::bootstrap(1, Some(ca)).await;
    test_cluster.open_accounts(&[BANK]).await;
    let sun = client(&test_cluster, ca, "sun");
    for (name, role) in [("sun", Role::SecurityOfficer), ("wu", Role::SecurityOfficer)].iter().chain(grants) {
        access_request(&test_cluster.client, grant(name, *role, Scope::default())).await.unwrap();
    }
    access_request(&sun, AccessControlRequest::EnforceGrants).await.unwrap();
    let deadline = tokio::time::Instant::now() + Duration::from_mins(1);
    for node in test_cluster.nodes.iter().flatten() {
        let router = &node.context().shard_router;
        let is_enforced =
            |directory: &fen_cluster::directory::Directory| directory.access_control.mode_name() == "closed";
        assert!(router.wait_for_directory(is_enforced, deadline).await);
    }
    test_cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_missed_a_revocation_neither_changes_nor_exports_customers() {
    let ca = CertificateAuthority::create().unwrap();
    let roles =
        [("li", Role::Teller), ("li", Role::LoanOfficer), ("li", Role::Auditor), ("bo", Role::Teller)];
    let test_cluster = enforcing_cluster(&ca, &roles).await;
    let [revoked, teller] = ["li", "bo"].map(|name| client(&test_cluster, &ca, name));
    let rename = |customer: u64, name: &str| {
        json!(CustomerRequest::Change(vec![(
            customer,
            CustomerDetails::default().with(DetailField::Name, name)
        )]))
    };
    let send = async |client: &Client, request: serde_json::Value| {
        access_request(client, AccessControlRequest::CustomerFileRequest(request)).await
    };
    send(&revoked, rename(1, "Anna")).await.unwrap();

    // Only the shard receives the revocation, so the directory of every node is stale.
    let update = r#"{"version":1000,"is_last":true,"is_closed":true,"changed":[{"who":"person/li"}]}"#;
    let command = PeerRequest::SubmitCommand(PackedCommand { kind: REPLACE_GRANTS, body: update.into() });
    let router = &test_cluster.nodes[0].as_ref().unwrap().context().shard_router;
    let deadline = tokio::time::Instant::now() + Duration::from_mins(1);
    router.request_from_leader(GroupId(1), &command, deadline).await.unwrap();

    for config in &test_cluster.configs {
        let revoked = client_of(&[config.client_address.to_string()], &ca, "li");
        for request in [
            rename(1, "Bea"),
            json!(CustomerRequest::Erase(1)),
            json!(CustomerRequest::SetPaymentPurpose { payment: 7, payer: 1, text: "Rent".to_owned() }),
            json!({ "export": 0 }),
        ] {
            let reason = send(&revoked, request.clone()).await.unwrap_err();
            assert!(reason.contains("person/li"), "{request}: {reason}");
        }
    }
    send(&teller, rename(2, "Carl")).await.unwrap();
    let reply = send(&teller, json!(CustomerRequest::Names(vec![1, 2]))).await.unwrap();
    let AccessReply::CustomerFileReply(names) = reply else { panic!("{reply:?}") };
    let expected =
        fen_customers::CustomerReply::Names(vec![Some("Anna".to_owned()), Some("Carl".to_owned())]);
    assert_eq!(names, json!(expected));
}

#[tokio::test(flavor = "multi_thread")]
async fn isolated_node_stops_serving_stale_reads() {
    let ca = CertificateAuthority::create().unwrap();
    let mut test_cluster = enforcing_cluster(&ca, &[("bo", Role::Reader)]).await;
    let is_served = async |test_cluster: &TestCluster| {
        let json = format!(r#"{{"op":"lookup_accounts","ids":["{BANK}"]}}"#);
        let mut request = tonic::Request::new(wire::JsonCommandRequest { json });
        request.metadata_mut().insert(fen_api::READ_CONSISTENCY_METADATA_KEY, "member".parse().unwrap());
        let gateway = test_cluster.nodes[0].as_ref().unwrap().gateway();
        gateway.run_as_principal(&parse_principal("bo"), Ledger::execute(gateway, request)).await.is_ok()
    };
    assert!(is_served(&test_cluster).await);
    for index in [1, 2] {
        test_cluster.stop(index).await;
    }
    test_cluster::wait_until("the read fails", async || !is_served(&test_cluster).await).await;
    test_cluster.start(1).await;
    test_cluster::wait_until("the read is served again", async || is_served(&test_cluster).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn late_approval_of_an_unfinished_proposal_does_not_repeat_its_setting() {
    const HOUR_MS: u64 = 3_600_000;
    let ca = CertificateAuthority::create().unwrap();
    let test_cluster = enforcing_cluster(&ca, &[("li", Role::LoanOfficer), ("bo", Role::LoanOfficer)]).await;
    let [maker, checker] = ["li", "bo"].map(|name| client(&test_cluster, &ca, name));
    let node = test_cluster.nodes[0].as_ref().unwrap();
    let execute_as_maker = async |op: &str| {
        let json = json!({"op": op, "account_id": BANK.to_string(), "reference": 1}).to_string();
        let call = Ledger::execute(node.gateway(), tonic::Request::new(wire::JsonCommandRequest { json }));
        node.gateway().run_as_principal(&parse_principal("li"), call).await
    };
    execute_as_maker("release").await.unwrap_err();
    let proposal = proposals(&maker).await.pop().unwrap();

    // The approval was interrupted three hours ago, and the shard has discarded the results of that time.
    let at = proposal.created_at_ms - 3 * HOUR_MS;
    let (hash, by) = (proposal.approval_hash(), parse_principal("bo"));
    let approval =
        DirectoryChange::Access(Box::new(AccessChange::ApproveProposal { id: proposal.id, hash, by, at }));
    let deadline = tokio::time::Instant::now() + Duration::from_mins(1);
    node.context().commit_directory_change(&approval, deadline).await.unwrap();
    let later_id = RequestId { issued_at_ns: (at + HOUR_MS) * 1_000_000, nonce: 0 };
    later_id.run_in_scope(execute_as_maker("hold")).await.unwrap();

    let reason = approve(&checker, &proposal).await.unwrap_err();
    assert!(reason.contains("an earlier attempt may have taken effect"), "{reason}");
    assert_eq!(proposals(&maker).await.pop().unwrap().status_at(at), "refused");
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_admitted_under_outdated_grants_must_be_retried() {
    let ca = CertificateAuthority::create().unwrap();
    let roles = [("li", Role::Operator), ("li", Role::PaymentFileSubmitter), ("bo", Role::Reader)];
    let test_cluster = enforcing_cluster(&ca, &roles).await;
    let [sun, wu] = ["sun", "wu"].map(|name| client(&test_cluster, &ca, name));
    let gateway = test_cluster.nodes[0].as_ref().unwrap().gateway();
    // The caller is admitted before the revocation, as on a node that has missed it.
    let calls = Box::pin(async {
        let revocation = AccessCommand::Revoke { principal: parse_principal("li"), role: None };
        access_request(&sun, AccessControlRequest::GrantOrRevokeRole(revocation)).await.unwrap_err();
        approve(&wu, &proposals(&wu).await.pop().unwrap()).await.unwrap();
        let file = payment_files::encode_payment_file_command(&BatchOperation::Enter(Box::default()));
        let fence = wire::FenceSiteRequest { cluster: "c0ffee".to_owned(), site: "b".to_owned(), term: 1 };
        [
            Batches::order(gateway, tonic::Request::new(file)).await.unwrap_err().code(),
            Cluster::fence(gateway, tonic::Request::new(fence)).await.unwrap_err().code(),
        ]
    });
    let codes = gateway.run_as_principal(&parse_principal("li"), calls).await;
    assert_eq!(codes, [tonic::Code::ResourceExhausted; 2]);

    // The gateway receives a revocation between its check and a read from the shard.
    let reads = Box::pin(async {
        let json = format!(r#"{{"op":"lookup_accounts","ids":["{BANK}"]}}"#);
        Ledger::execute(gateway, tonic::Request::new(wire::JsonCommandRequest { json })).await.unwrap();
        let router = &test_cluster.nodes[0].as_ref().unwrap().context().shard_router;
        let (version, deadline) = (
            router.directory().access_control.grants_version(),
            tokio::time::Instant::now() + Duration::from_mins(1),
        );
        let revocation = AccessCommand::Revoke { principal: parse_principal("bo"), role: None };
        access_request(&sun, AccessControlRequest::GrantOrRevokeRole(revocation)).await.unwrap_err();
        approve(&wu, &proposals(&wu).await.pop().unwrap()).await.unwrap();
        let is_revoked = |directory: &fen_cluster::directory::Directory| {
            directory.access_control.grants_version() > version
        };
        assert!(router.wait_for_directory(is_revoked, deadline).await);
        let read = PeerRequest::Read(ShardQuery::BusinessDate);
        router.request_from_leader(GroupId(1), &read, deadline).await.err()
    });
    assert_eq!(gateway.run_as_principal(&parse_principal("bo"), reads).await, Some(ServeError::Busy));
}
