//! The console of a running cluster allows exactly what the logged-in user is authorised to do.

use crate::access::{access_request, client, grant};
use crate::failure_isolation::{ids_homed_on_shard, stop_shard};
use crate::test_cluster::{BANK, TestCluster, customer, execute_status, pay, post};
use fen_access::Role;
use fen_access::access::Scope;
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_api::Client;
use fen_book::AccountId;
use fen_cluster::NodeResourceLimits;
use fen_net::CertificateAuthority;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

/// The start of the message on a page whose shard is down.
const SHARD_UNAVAILABLE_MESSAGE: &str = "The ledger is currently not responding";

/// A minimal browser for one address, with its cookies.
struct Browser {
    address: String,
    cookies: BTreeMap<String, String>,
}

struct Page {
    http_status: u16,
    response_headers: String,
    body_text: String,
}

impl Browser {
    /// Logs in by following the link that a node issues to a certificate holder.
    async fn log_in(client: &Client) -> Self {
        let Ok(AccessReply::LoginLink { url }) =
            access_request(client, AccessControlRequest::CreateLoginLink).await
        else {
            panic!("no link")
        };
        let (address, path) = url.strip_prefix("http://").unwrap().split_once('/').unwrap();
        let mut browser = Self { address: address.to_owned(), cookies: BTreeMap::new() };
        assert_eq!(browser.open(&format!("/{path}")).await.http_status, 200);
        browser
    }

    async fn send(&mut self, request: &str, body: &str) -> Page {
        let cookies: Vec<String> =
            self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let origin = format!("http://{}", self.address);
        let raw_request = format!(
            "{request} HTTP/1.1\r\nhost: {}\r\norigin: {origin}\r\naccept: text/html\r\nconnection: close\r\ncookie: {}\r\n\
             content-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\n\r\n{body}",
            self.address,
            cookies.join("; "),
            body.len()
        );
        let mut stream = TcpStream::connect(&self.address).await.unwrap();
        stream.write_all(raw_request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        let (head, text) = response.split_once("\r\n\r\n").unwrap();
        for cookie in head.lines().filter_map(|line| line.strip_prefix("set-cookie: ")) {
            let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        let http_status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Page { http_status, response_headers: head.to_owned(), body_text: text.to_owned() }
    }

    async fn open(&mut self, path: &str) -> Page {
        self.send(&format!("GET {path}"), "").await
    }

    /// Polls a page until it contains the text.
    async fn wait_for_text(&mut self, path: &str, expected: &str) {
        let polling = async {
            while !self.open(path).await.body_text.contains(expected) {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        let found = tokio::time::timeout(Duration::from_mins(1), polling).await;
        assert!(found.is_ok(), "'{expected}' never appeared in {}", self.open(path).await.body_text);
    }

    /// Submits a form with the CSRF token from the nodes page.
    async fn post(&mut self, path: &str, fields: &str) -> Page {
        let page = self.open("/console/nodes").await.body_text;
        let token =
            page.split("name=\"form\" value=\"").nth(1).unwrap().split('"').next().unwrap().to_owned();
        self.send(&format!("POST {path}"), &format!("form={token}&{fields}")).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn console_enforces_user_permissions() {
    let ca = CertificateAuthority::create().unwrap();
    let mut test_cluster =
        TestCluster::start_uninitialised(Vec::new(), Some(&ca), &NodeResourceLimits::default(), |configs| {
            for config in configs {
                let mut address = config.client_address;
                address.set_port(address.port() + 1_000);
                config.client_limits.console_address = Some(address);
            }
        })
        .await;
    test_cluster.initialise(1, Some(&ca)).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let [sun, teller, operator] = ["sun", "clerk-1", "op"].map(|name| client(&test_cluster, &ca, name));
    for (name, role) in [
        ("sun", Role::SecurityOfficer),
        ("wu", Role::SecurityOfficer),
        ("clerk-1", Role::Teller),
        ("op", Role::Operator),
    ] {
        access_request(&test_cluster.client, grant(name, role, Scope::default())).await.unwrap();
    }
    access_request(&sun, AccessControlRequest::EnforceGrants).await.unwrap();
    let enforced = async {
        while test_cluster.nodes.iter().flatten().any(|node| node.context().status().access != "closed") {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(1), enforced)
        .await
        .expect("every node should start enforcing grants");

    // The operator sees a healthy cluster and transfers leadership.
    let mut operator = Browser::log_in(&operator).await;
    operator.wait_for_text("/console/", "Healthy: every shard can commit").await;
    let leader = test_cluster.leader_of(1).unwrap();
    let node = test_cluster.configs[leader].node_id;
    let drained = operator.post("/console/nodes/drain", &format!("node={node}")).await;
    assert_eq!(drained.http_status, 303, "{}", drained.body_text);
    assert!(drained.response_headers.contains("location: /console/nodes"));
    assert!(
        operator
            .open("/console/nodes")
            .await
            .body_text
            .contains(&format!("Node {node} no longer leads any shard"))
    );
    let events = "/console/events?kind=order";
    operator.wait_for_text(events, "leadership transfer to node").await;
    let page = operator.open(events).await.body_text;
    let transfer_to = |node| format!("leadership transfer to node {node} (by person/op)");
    assert!(test_cluster.configs.iter().any(|config| page.contains(&transfer_to(config.node_id))), "{page}");

    // A teller is not offered that action, and a direct request is rejected.
    let mut teller = Browser::log_in(&teller).await;
    let nodes = teller.open("/console/nodes").await.body_text;
    assert!(nodes.contains("person/clerk-1") && !nodes.contains("/console/nodes/drain"), "{nodes}");
    let rejected = teller.post("/console/nodes/transfer", "group=1&to=1").await;
    assert!(
        rejected.http_status == 403 && rejected.body_text.contains("lacks the role operator"),
        "{}",
        rejected.body_text
    );
    assert_eq!(teller.open("/console/events").await.http_status, 403);

    // Every node accepts a session created by another node, and lists the audit records of all nodes.
    let officer = Browser::log_in(&sun).await;
    for config in &test_cluster.configs {
        let address = config.client_limits.console_address.unwrap().to_string();
        let mut other_browser = Browser { address, cookies: officer.cookies.clone() };
        other_browser.wait_for_text("/console/audit?who=clerk-1", "lacks the role operator").await;
    }

    // Unauthenticated users cannot get in, and a failed node is reported first.
    let mut anonymous = Browser { address: teller.address.clone(), cookies: BTreeMap::new() };
    assert!(anonymous.open("/console/nodes").await.response_headers.contains("location: /console/login"));
    assert!(anonymous.open("/").await.response_headers.contains("location: /console/"));
    let address = operator.address.clone();
    let other = test_cluster
        .configs
        .iter()
        .position(|config| config.client_limits.console_address.unwrap().to_string() != address)
        .unwrap();
    let lost = test_cluster.configs[other].node_id;
    test_cluster.kill(other);
    operator.wait_for_text("/console/", &format!("node {lost} is not responding")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn staff_pages_need_only_their_own_shard() {
    let cluster = TestCluster::bootstrap(2, None).await;
    // Each borrower's takings loan has the id of their account. The guarantor's shard will be lost.
    let [guarantor, borrower] =
        [1, 2].map(|shard| ids_homed_on_shard(&cluster, shard, 1_000).next().unwrap());
    cluster.open_accounts(&[BANK, AccountId::new(guarantor), AccountId::new(borrower)]).await;
    post(&cluster.client, pay(1, BANK, AccountId::new(guarantor), 9_000)).await;
    post(&cluster.client, pay(2, BANK, AccountId::new(borrower), 777)).await;
    post(&cluster.client, pay(3, AccountId::new(borrower), AccountId::new(guarantor), 5)).await;
    let lend = |id: u128| {
        format!(
            r#"{{"op":"disburse_takings_loan","account_id":{id},"loan_id":{id},"product_id":8,"amount":10000,"fee":1400,"share":"13","final_on":"2027-01-01"}}"#
        )
    };
    let guarantee = |op: &str, rest: &str| {
        format!(
            r#"{{"op":"{op}","account_id":{borrower},"loan_id":{borrower},"guarantor_account_id":{guarantor}{rest}}}"#
        )
    };
    for command in [
        r#"{"op":"put_product","id":8,"ledger":156}"#.to_owned(),
        r#"{"op":"day_end","through":"2026-03-01"}"#.to_owned(),
        lend(guarantor),
        lend(borrower),
        guarantee("add_guarantee", r#","amount":4321"#),
    ] {
        assert_eq!(execute_status(&cluster.client, &command).await, "created", "{command}");
    }
    stop_shard(&cluster, 1).await;

    let address = cluster.configs[2].client_address.to_string();
    let browser = || Browser { address: address.clone(), cookies: BTreeMap::new() };
    let pages = |id: u128| {
        [
            (format!("/console/loans/{id}"), "114.00"),
            (format!("/console/loans/{id}/security"), "43.21"),
            (format!("/console/accounts/{id}/security"), "This account is not in a group"),
            (format!("/console/collections/{id}"), "100.00"),
            (format!("/console/customers/{id}"), "114.00"),
        ]
    };
    let mut expected: Vec<(String, &str)> = pages(borrower).into();
    expected.push(("/console/products/8".to_owned(), "Reprice open loans"));
    let incomplete = "these shards are unavailable: 1";
    expected.extend([
        (format!("/console/search?q={borrower}"), "/console/accounts/"),
        (format!("/console/search?q={borrower}"), "/console/loans/"),
        (format!("/console/search?q={borrower}"), incomplete),
        (format!("/console/search?q={guarantor}"), incomplete),
        ("/console/search?q=2".to_owned(), "7.77"),
        ("/console/transfers/2".to_owned(), "7.77"),
        // Only the payee's shard can confirm that a payment was not reversed.
        ("/console/transfers/3".to_owned(), SHARD_UNAVAILABLE_MESSAGE),
    ]);
    // No page may show the totals of one shard as those of the bank.
    let totals = ["collections", "collections?view=due", "dashboard", "reports", "reports?report=vintages"];
    let failing = pages(guarantor)
        .into_iter()
        .map(|(path, _)| path)
        .chain(totals.map(|page| format!("/console/{page}")));
    expected.extend(failing.map(|path| (path, SHARD_UNAVAILABLE_MESSAGE)));
    join_all(expected.iter().map(async |(path, text)| browser().wait_for_text(path, text).await)).await;
    let release = guarantee("release_guarantee", "");
    assert_eq!(execute_status(&cluster.client, &release).await, "created");
}

/// Checks the order of responses rather than their latency: new requests complete while earlier ones still wait.
#[tokio::test(flavor = "multi_thread")]
async fn pages_and_downloads_fail_at_once_if_many_wait_for_a_lost_shard() {
    /// More than may wait for one shard.
    const DOWNLOAD_COUNT: usize = 24;
    /// On a stalled machine, the waiting downloads can time out before the others have been sent.
    const ROUNDS_MAX: usize = 5;
    let cluster = TestCluster::bootstrap(2, None).await;
    let [lost, healthy] = [1, 2].map(|shard| ids_homed_on_shard(&cluster, shard, 1_000).next().unwrap());
    cluster.open_accounts(&[lost, healthy].map(AccountId::new)).await;
    stop_shard(&cluster, 1).await;

    let open = |path: String| {
        let address = cluster.configs[2].client_address.to_string();
        let mut browser = Browser { address, cookies: BTreeMap::new() };
        async move { browser.open(&path).await }
    };
    let download = |account: u128| open(format!("/v1/accounts/{account}/documents/statement?format=csv"));
    for _round in 0..ROUNDS_MAX {
        let mut waiting: JoinSet<Page> = (0..DOWNLOAD_COUNT).map(|_| download(lost)).collect();
        let first = waiting.join_next().await.unwrap().unwrap();
        let later = download(lost).await;
        for failed in [&first, &later] {
            let headers = &failed.response_headers;
            assert!(headers.contains("fen-error-code: shard_unavailable"), "{headers}");
            assert!(headers.contains("fen-shard: 1"), "{headers}");
        }
        let page = open(format!("/console/accounts/{lost}/security")).await.body_text;
        assert!(page.contains(SHARD_UNAVAILABLE_MESSAGE), "{page}");
        let statement = download(healthy).await;
        assert_eq!(statement.http_status, 200, "{}", statement.body_text);
        while waiting.try_join_next().is_some() {}
        if !waiting.is_empty() {
            return;
        }
    }
    panic!("requests for the lost shard did not fail before the earlier ones timed out");
}
