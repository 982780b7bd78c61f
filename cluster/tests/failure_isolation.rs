//! With one shard down, every operation and report whose data is on a healthy shard succeeds, and every other
//! one fails and names the shard. The requests come from the tables of write operations and of reports, so a new
//! row is covered without a change here.

use crate::test_cluster::{BANK, CLIENT_OPTIONS, PRODUCT, TestCluster, execute_status, pay, wait_until};
use fen_api::error::with_error_code;
use fen_api::wire::FeedRequest;
use fen_api::{Client, ClientError};
use fen_book::home::{Home, SLOTS, home, transfer_id_home};
use fen_book::operations::{RoutingKey, WriteOperation};
use fen_book::{AccountId, Amount, Code, EVENTS_MAX, LedgerCode, Transfer, TransferId};
use fen_cluster::peer_request::{PeerRequest, ShardQuery};
use fen_json::report::{Report, ReportParameters, ReportSubject};
use fen_raft::GroupId;
use futures_util::future::join_all;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::Instant;

const LOST_SHARD: u32 = 1;
const HEALTHY_SHARD: u32 = 2;
/// The timeout of a request that must succeed, and of one that cannot.
const EXPECTED_SUCCESS_TIMEOUT: Duration = Duration::from_secs(20);
const EXPECTED_FAILURE_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of fail-fast requests that may wait for a lost shard on one node, and the timeout of those that do.
const WAITING_REQUESTS_MAX: u32 = 16;
const WAITING_TIMEOUT: Duration = Duration::from_mins(1);
/// The number of transfers waiting for one shard at which backpressure starts.
const IN_FLIGHT_TRANSFERS_MAX: u128 = 65_536;
/// A timeout that ends during a later attempt to divide a product's quotas.
const QUOTA_FAILURE_TIMEOUT: Duration = Duration::from_secs(7);

/// Returns the short ids, from `first`, whose home slot is on a shard.
pub(crate) fn ids_homed_on_shard(
    cluster: &TestCluster,
    shard: u32,
    first: u128,
) -> impl Iterator<Item = u128> + use<> {
    let directory = cluster.nodes.iter().flatten().next().unwrap().context().shard_router.directory();
    (first..u128::MAX).filter(move |id| {
        matches!(home(AccountId::new(*id)), Home::Slot(slot) if directory.shard_of_slot(slot) == Some(GroupId(shard)))
    })
}

/// Returns a distinct event id for each number. Its home is the second of two or three shards, which is [`HEALTHY_SHARD`].
pub(crate) fn healthy_id(number: impl Into<u128>) -> u128 {
    let id = number.into() << 12;
    id ^ u128::from(transfer_id_home(id).number() ^ (SLOTS / 2))
}

/// Stops two of a shard's three replicas for good, and leaves their nodes running.
pub(crate) async fn stop_shard(cluster: &TestCluster, shard: u32) {
    for (node, config) in cluster.nodes.iter().flatten().zip(&cluster.configs).take(2) {
        let (router, group) = (&node.context().shard_router, GroupId(shard));
        // A replica that is still starting would be registered after the stop.
        let started = async {
            while router.proposer(group).is_none() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(EXPECTED_SUCCESS_TIMEOUT, started).await.expect("the replica starts");
        // A node restarts its stopped replicas whenever the cluster directory changes. A file in place of the
        // shard's data directory makes that fail.
        let path = config.data_dir.join(format!("shards/{shard}"));
        std::fs::rename(&path, config.data_dir.join(format!("lost-{shard}"))).unwrap();
        std::fs::write(&path, "").unwrap();
        router.stop_serving_shard(group).expect("the replica runs").group().stop().await;
    }
}

/// Restarts the replicas that [`stop_shard`] has stopped, together with their nodes.
pub(crate) async fn restart_shard(cluster: &mut TestCluster, shard: u32) {
    for node in [0, 1] {
        cluster.stop(node).await;
        let data_dir = &cluster.configs[node].data_dir;
        let path = data_dir.join(format!("shards/{shard}"));
        std::fs::remove_file(&path).unwrap();
        std::fs::rename(data_dir.join(format!("lost-{shard}")), &path).unwrap();
        cluster.start(node).await;
    }
}

/// Sends a command to one node, without retries. Returns its first result, or the shard that is unavailable.
pub(crate) async fn send(
    cluster: &TestCluster,
    node: usize,
    command: &Value,
    timeout: Duration,
) -> Result<Value, u32> {
    send_to(cluster.configs[node].client_address, command, timeout, false).await
}

async fn send_to(
    address: SocketAddr,
    command: &Value,
    timeout: Duration,
    fails_fast: bool,
) -> Result<Value, u32> {
    send_with_headers(address, command, timeout, &format!("fen-fail-fast: {fails_fast}")).await
}

async fn send_with_headers(
    address: SocketAddr,
    command: &Value,
    timeout: Duration,
    headers: &str,
) -> Result<Value, u32> {
    let body = command.to_string();
    let request = format!(
        "POST /v1/commands HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\nfen-timeout-ms: {}\r\n\
         {headers}\r\ncontent-length: {}\r\n\r\n{body}",
        timeout.as_millis(),
        body.len()
    );
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    let read = tokio::time::timeout(timeout + Duration::from_secs(8), stream.read_to_string(&mut response));
    read.await.unwrap_or_else(|_| panic!("{command} exceeded its timeout")).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    if head.starts_with("HTTP/1.1 200") {
        // A list, such as an account's loans of one kind, may be empty.
        let response: Value = serde_json::from_str(body).unwrap();
        return Ok(response["results"].as_array().unwrap().first().cloned().unwrap_or_default());
    }
    assert!(head.contains("fen-error-code: shard_unavailable"), "{command}: {response}");
    Err(head.lines().find_map(|line| line.strip_prefix("fen-shard: ")).unwrap().parse().unwrap())
}

/// Sends one command more than may wait for the lost shard, and returns the waiting ones once the node has rejected one.
async fn exhaust_waiting_limit(
    address: SocketAddr,
    command: impl Fn(u32) -> Value,
) -> JoinSet<Result<Value, u32>> {
    let headers = "fen-fail-fast: true";
    let send =
        |command: Value| async move { send_with_headers(address, &command, WAITING_TIMEOUT, headers).await };
    let mut waiting: JoinSet<_> = (0..=WAITING_REQUESTS_MAX).map(command).map(send).collect();
    let first = tokio::time::timeout(WAITING_TIMEOUT / 2, waiting.join_next()).await;
    assert_eq!(first.expect("no request failed fast").unwrap().unwrap(), Err(LOST_SHARD));
    waiting
}

/// One operation for each kind of object whose id is unique in the cluster.
const CREATING_OPERATIONS: [WriteOperation; 3] =
    [WriteOperation::OpenLine, WriteOperation::ConfirmReceivable, WriteOperation::RecordDecision];

/// The operations that end a loan or a deposit, or need it to have ended. They run last, so that the others take effect.
const CLOSING_OPERATIONS: [WriteOperation; 6] = [
    WriteOperation::ChargeOff,
    WriteOperation::WriteOff,
    WriteOperation::Recover,
    WriteOperation::SellLoan,
    WriteOperation::SettleLoan,
    WriteOperation::CloseDeposit,
];

/// A customer with the objects that the examples in the operation table refer to.
struct Customer {
    number: u128,
    loan_id: u128,
    receivable_id: u128,
    credit_decision_id: u128,
}

impl Customer {
    /// Creates a customer with three accounts, a credit line, a receivable and a decision. Their ids have their
    /// home on the shard that will be lost.
    async fn create(cluster: &TestCluster, shard: u32, first_id: u128) -> Self {
        let number = ids_homed_on_shard(cluster, shard, first_id).next().unwrap();
        let id = ids_homed_on_shard(cluster, LOST_SHARD, first_id + 50).next().unwrap();
        let customer = Self { number, loan_id: id, receivable_id: id, credit_decision_id: id };
        cluster.open_accounts(&[1, 2, 3].map(|account| AccountId::new(customer.account(account)))).await;
        for operation in CREATING_OPERATIONS {
            let command = customer.example(operation).to_string();
            assert_eq!(execute_status(&cluster.client, &command).await, "created", "{command}");
        }
        customer
    }

    fn account(&self, account: u128) -> u128 {
        self.number << 64 | account
    }

    /// Returns an operation's example with this customer's ids.
    fn example(&self, operation: WriteOperation) -> Value {
        let mut example: Value = serde_json::from_str(operation.spec().example).unwrap();
        let is_sweep = operation == WriteOperation::SetSweep;
        for (field, value) in example.as_object_mut().unwrap() {
            if field == "members" {
                *value = json!([2, 3].map(|number| self.account(number).to_string()));
            }
            let Some(number) = value.as_u64().map(u128::from) else { continue };
            let id = match (field.as_str(), number) {
                ("loan_id", _) => self.loan_id,
                ("id" | "receivable_id", 200) => self.receivable_id,
                ("id", 300) => self.credit_decision_id,
                ("id" | "event_id" | "consent", _) => healthy_id(self.number * 1_000 + number),
                ("to", _) if is_sweep => self.account(number),
                (field, _) if field.ends_with("account_id") => self.account(number),
                _other => continue,
            };
            *value = json!(id.to_string());
        }
        example
    }

    /// Returns a request for each report, and whether the report covers all shards.
    fn reports(&self) -> Vec<(Value, bool)> {
        let mut requests = Vec::new();
        for route in Report::REST_ROUTES {
            let mut request = match route.parameters {
                ReportParameters::Query(_) if route.path.contains('{') => {
                    json!({"op": route.op, "loan_id": self.loan_id.to_string()})
                }
                ReportParameters::Query(_) if route.op == "quote_exchange" => {
                    json!({"op": route.op, "account_id": self.account(1).to_string(), "amount": 1, "to_ledger": 840})
                }
                ReportParameters::NoParameters | ReportParameters::Query(_) => json!({"op": route.op}),
                ReportParameters::AccountId => {
                    json!({"op": route.op, "account_id": self.account(1).to_string()})
                }
                ReportParameters::Ids => json!({"op": route.op, "ids": []}),
            };
            let report = Report::from_line(&request.to_string()).unwrap();
            let id = match report.subject() {
                ReportSubject::Loan | ReportSubject::Portfolio => self.loan_id,
                ReportSubject::Receivable => self.receivable_id,
                ReportSubject::CreditDecision => self.credit_decision_id,
                ReportSubject::Account | ReportSubject::CreditModel | ReportSubject::Product => {
                    self.account(1)
                }
            };
            if route.parameters == ReportParameters::Ids {
                request["ids"] = json!([id.to_string()]);
            }
            let is_local = route.parameters == ReportParameters::Ids
                || report.routing_account().is_some()
                || request.get("loan_id").is_some();
            // Any shard can list the products, so that report depends on no customer.
            if report.subject() != ReportSubject::Product {
                requests.push((request, !is_local));
            }
        }
        let account = self.account(1).to_string();
        for op in ["lookup_accounts", "lookup_positions"] {
            requests.push((json!({"op": op, "ids": [account]}), false));
        }
        requests
    }

    /// Runs the reports and operations that concern only this customer. Returns the outcome of each. The nodes
    /// take turns, so that each also has to find the objects without its cache.
    async fn run_local_requests(&self, cluster: &TestCluster, fails_fast: bool) -> Vec<String> {
        let mut outcomes = Vec::new();
        let mut operations = WriteOperation::ALL.to_vec();
        operations.retain(|operation| !needs_all_shards(*operation));
        operations.sort_by_key(|operation| CLOSING_OPERATIONS.contains(operation));
        let mut requests: Vec<Value> = operations.iter().map(|operation| self.example(*operation)).collect();
        requests.extend(
            self.reports().into_iter().filter(|(_, is_global)| !is_global).map(|(request, _)| request),
        );
        for (index, request) in requests.iter().enumerate() {
            let address = cluster.configs[index % 3].client_address;
            let result = send_to(address, request, EXPECTED_SUCCESS_TIMEOUT, fails_fast).await;
            let result = result.unwrap_or_else(|shard| panic!("{request} needs shard {shard}"));
            outcomes.push(format!("{}: {} (found: {})", request["op"], result["status"], !result.is_null()));
        }
        outcomes
    }
}

fn needs_all_shards(operation: WriteOperation) -> bool {
    operation.spec().routing == RoutingKey::AllShards || operation == WriteOperation::WithdrawConsent
}

#[tokio::test(flavor = "multi_thread")]
async fn withdrawal_takes_effect_on_healthy_shards_and_names_the_lost_one() {
    let cluster = TestCluster::bootstrap(3, None).await;
    let [holder, other] =
        [HEALTHY_SHARD, 3].map(|shard| ids_homed_on_shard(&cluster, shard, 100).next().unwrap());
    let withdraw =
        |consent| json!({"op": "withdraw_consent", "account_id": holder.to_string(), "consent": consent});
    assert_eq!(execute_status(&cluster.client, &withdraw("76").to_string()).await, "created");
    stop_shard(&cluster, LOST_SHARD).await;
    let withdrawal = withdraw("77");
    // The second attempt finds the withdrawal on the account's shard, and must not report success either.
    for node in [0, 1] {
        assert_eq!(send(&cluster, node, &withdrawal, EXPECTED_FAILURE_TIMEOUT).await, Err(LOST_SHARD));
    }
    let hash = "ab".repeat(32);
    for id in [holder, other] {
        let decision = json!({"op": "record_decision", "id": id.to_string(), "decision": "refuse", "score": "400",
            "scale": "points", "ledger": 156, "model": hash, "policy": hash, "features": hash, "hash": hash,
            "shared": [{"consent": "77", "record": hash}]});
        assert_eq!(execute_status(&cluster.client, &decision.to_string()).await, "consent_withdrawn");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn first_loan_and_change_feed_do_not_wait_for_a_lost_shard() {
    let mut cluster = TestCluster::bootstrap(2, None).await;
    let [healthy, lost] =
        [HEALTHY_SHARD, LOST_SHARD].map(|shard| ids_homed_on_shard(&cluster, shard, 100).next().unwrap());
    cluster.open_accounts(&[healthy, lost].map(AccountId::new)).await;
    assert_eq!(execute_status(&cluster.client, PRODUCT).await, "created");
    stop_shard(&cluster, LOST_SHARD).await;
    let disburse = |id: u128| {
        let (event, id) = (healthy_id(id).to_string(), id.to_string());
        json!({"op": "disburse", "id": event, "loan_id": id, "product_id": "7", "account_id": id, "amount": 1000})
    };
    let mut first_loan = disburse(healthy);
    first_loan["effective_on"] = json!("2024-10-01");
    assert_eq!(send(&cluster, 2, &first_loan, EXPECTED_SUCCESS_TIMEOUT).await.unwrap()["status"], "created");
    let first_date = cluster.client.day_end_status().await.unwrap().business_date;
    assert!(first_date.is_some());

    let client = Client::new(&[cluster.configs[2].client_address.to_string()], CLIENT_OPTIONS).unwrap();
    let mut feed = client.with_unavailable_shard_timeout(Duration::ZERO).feed(FeedRequest::default());
    let mut shards = Vec::new();
    let read_to_end = async {
        while let Some(page) = feed.next_page().await? {
            shards.extend(page.changes.iter().map(|change| change.shard));
        }
        Ok::<(), ClientError>(())
    };
    let result = tokio::time::timeout(WAITING_TIMEOUT, Box::pin(with_error_code(read_to_end))).await.unwrap();
    assert_eq!(result.unwrap_err().code.shard(), Some(LOST_SHARD));
    shards.dedup();
    assert_eq!(shards, [HEALTHY_SHARD]);

    // The recovered shard must take the cluster's date, and not that of its clock.
    restart_shard(&mut cluster, LOST_SHARD).await;
    assert_eq!(execute_status(&cluster.client, &disburse(lost).to_string()).await, "created");
    let router = &cluster.nodes[2].as_ref().unwrap().context().shard_router;
    let (query, deadline) = (PeerRequest::Read(ShardQuery::BusinessDate), Instant::now() + WAITING_TIMEOUT);
    let response = router.request_from_leader(GroupId(LOST_SHARD), &query, deadline).await.unwrap();
    assert_eq!(response.bytes[..], first_date.unwrap().get().to_le_bytes());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_requests_that_need_a_lost_shard_fail() {
    check_isolation(false).await;
}

/// An error that comes at once must be handled like a shard that does not respond.
#[tokio::test(flavor = "multi_thread")]
async fn only_requests_that_need_a_lost_shard_fail_fast() {
    check_isolation(true).await;
}

async fn check_isolation(fails_fast: bool) {
    let cluster = TestCluster::bootstrap(3, None).await;
    let send = async |node: usize, command: &Value, timeout| {
        send_to(cluster.configs[node].client_address, command, timeout, fails_fast).await
    };
    let deposit_product =
        r#"{"op":"put_deposit_product","id":2,"ledger":156,"annual_rate":"1","posting":{"every":"year"}}"#;
    let first_day = r#"{"op":"day_end","through":"2026-03-01"}"#;
    for command in [PRODUCT.replace(r#""id":"7""#, r#""id":"1""#).as_str(), deposit_product, first_day] {
        assert_eq!(execute_status(&cluster.client, command).await, "created", "{command}");
    }
    let control = Customer::create(&cluster, HEALTHY_SHARD, 100).await;
    let unaffected = Customer::create(&cluster, HEALTHY_SHARD, 200).await;
    let affected = Customer::create(&cluster, LOST_SHARD, 300).await;
    let expected = control.run_local_requests(&cluster, fails_fast).await;
    let created = expected.iter().filter(|outcome| outcome.contains("created")).count();
    assert!(created * 2 > WriteOperation::ALL.len(), "most examples must take effect: {expected:#?}");
    let accounts = [0x1fc, 0x2fc].map(|number: u128| (u128::from(u64::MAX) << 64 | number).to_string());
    let internal_ids: Vec<_> =
        ids_homed_on_shard(&cluster, HEALTHY_SHARD, 9_000_000).take(2).map(TransferId::new).collect();
    let events = accounts.each_ref().map(|id| json!({"id": id, "ledger": 156, "code": 9}));
    let transfer = json!({"id": internal_ids[0].get().to_string(), "debit_account_id": accounts[0],
        "credit_account_id": accounts[1], "amount": "1", "ledger": 156, "code": 9});
    for command in [
        json!({"op": "create_accounts", "events": events}),
        json!({"op": "create_transfers", "events": [transfer]}),
    ] {
        assert_eq!(execute_status(&cluster.client, &command.to_string()).await, "created", "{command}");
    }

    stop_shard(&cluster, LOST_SHARD).await;
    let lookup = |_| json!({"op": "lookup_accounts", "ids": [affected.account(1).to_string()]});
    let saturated_nodes = cluster.configs.iter().filter(|_| fails_fast);
    let _waiting =
        join_all(saturated_nodes.map(|config| exhaust_waiting_limit(config.client_address, lookup))).await;
    if fails_fast {
        let id = ids_homed_on_shard(&cluster, LOST_SHARD, 2_000).next().unwrap();
        let owner = Customer { loan_id: id, receivable_id: id, credit_decision_id: id, ..unaffected };
        for operation in CREATING_OPERATIONS {
            exhaust_waiting_limit(cluster.configs[1].client_address, |_| owner.example(operation)).await;
        }
    }
    assert_eq!(unaffected.run_local_requests(&cluster, fails_fast).await, expected);
    let products = send(0, &json!({"op": "lookup_deposit_products"}), EXPECTED_SUCCESS_TIMEOUT).await;
    assert_eq!(products.unwrap()["product_id"], "2");

    // The id of a transfer between two control accounts determines its shard, which alone can tell that it is missing.
    let found = cluster.client.lookup_transfers_between_bank_accounts(&internal_ids).await.unwrap();
    let payees =
        found.iter().map(|transfer| transfer.map(|transfer| transfer.credit_account_id.get().to_string()));
    assert_eq!(payees.collect::<Vec<_>>(), [Some(accounts[1].clone()), None]);

    // A new id needs only its home shard and its owner's.
    for (home_shard, outcome) in
        [(HEALTHY_SHARD, Ok(json!("created"))), (3, Ok(json!("created"))), (LOST_SHARD, Err(LOST_SHARD))]
    {
        let loan_id = ids_homed_on_shard(&cluster, home_shard, 1_000).next().unwrap();
        let mut line = Customer { loan_id, ..unaffected }.example(WriteOperation::OpenLine);
        line["id"] = json!(healthy_id(loan_id).to_string());
        let timeout = if outcome.is_ok() { EXPECTED_SUCCESS_TIMEOUT } else { EXPECTED_FAILURE_TIMEOUT };
        assert_eq!(send(1, &line, timeout).await.map(|mut result| result["status"].take()), outcome);
    }

    let mut failing: Vec<Value> =
        WriteOperation::ALL.iter().map(|operation| affected.example(*operation)).collect();
    failing.extend(affected.reports().into_iter().map(|(request, _)| request));
    failing.extend(
        unaffected.reports().into_iter().filter(|(_, is_global)| *is_global).map(|(request, _)| request),
    );
    let outcomes = join_all(failing.iter().map(|request| send(2, request, EXPECTED_FAILURE_TIMEOUT))).await;
    for (request, outcome) in failing.iter().zip(outcomes) {
        assert_eq!(outcome, Err(LOST_SHARD), "{request}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_whose_id_has_its_home_on_a_lost_shard_fails_fast_and_posts_nothing() {
    let cluster = TestCluster::bootstrap(2, None).await;
    let payee = ids_homed_on_shard(&cluster, HEALTHY_SHARD, 100).next().unwrap();
    cluster.open_accounts(&[BANK, AccountId::new(payee)]).await;
    stop_shard(&cluster, LOST_SHARD).await;
    let payment = |id: u128| {
        json!({"op": "create_transfers", "events": [{"id": id.to_string(), "debit_account_id": BANK.to_string(),
            "credit_account_id": payee.to_string(), "amount": "1", "ledger": 156, "code": 1}]})
    };
    // The first shard is the home of small ids.
    let address = cluster.configs[2].client_address;
    let _waiting = exhaust_waiting_limit(address, |number| payment(u128::from(number) + 1)).await;
    let at_home = send(&cluster, 2, &payment(healthy_id(1_u8)), EXPECTED_SUCCESS_TIMEOUT).await;
    assert_eq!(at_home.unwrap()["status"], "created");
    let lookup = json!({"op": "lookup_accounts", "ids": [payee.to_string()]});
    assert_eq!(send(&cluster, 2, &lookup, EXPECTED_SUCCESS_TIMEOUT).await.unwrap()["credits_posted"], "1");
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_to_a_lost_shard_names_that_shard_and_not_the_payers() {
    let cluster = TestCluster::bootstrap(2, None).await;
    let [payer, payee] = [HEALTHY_SHARD, LOST_SHARD]
        .map(|shard| (ids_homed_on_shard(&cluster, shard, 100).next().unwrap() << 64 | 1).to_string());
    let accounts = [&payer, &payee].map(|id| json!({"id": id, "ledger": 156, "code": 1}));
    let opening = json!({"op": "create_accounts", "events": accounts}).to_string();
    assert_eq!(execute_status(&cluster.client, &opening).await, "created");
    stop_shard(&cluster, LOST_SHARD).await;
    let payment = json!({"op": "create_transfers", "events": [{"id": healthy_id(1_u8).to_string(),
        "debit_account_id": payer, "credit_account_id": payee, "amount": "1", "ledger": 156, "code": 1}]});
    // One node leads the payer's shard, and the others forward the payment.
    let outcomes =
        join_all([0, 1, 2].map(|node| send(&cluster, node, &payment, EXPECTED_FAILURE_TIMEOUT))).await;
    assert_eq!(outcomes, [Err(LOST_SHARD), Err(LOST_SHARD), Err(LOST_SHARD)]);

    // Backpressure rejects the same payment before it waits for any shard.
    let transfer = |number: u128| Transfer {
        id: TransferId::new(healthy_id(number)),
        debit_account_id: AccountId::new(payer.parse().unwrap()),
        credit_account_id: AccountId::new(payee.parse().unwrap()),
        amount: Amount::new(1),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Transfer::default()
    };
    let backlog: Vec<Transfer> = (2..=IN_FLIGHT_TRANSFERS_MAX).map(transfer).collect();
    let batches = join_all(backlog.chunks(EVENTS_MAX).map(|batch| cluster.client.create_transfers(batch)));
    let lookup = json!({"op": "lookup_accounts", "ids": [payer]});
    let is_backlog_full = async || {
        let account = send(&cluster, 2, &lookup, EXPECTED_SUCCESS_TIMEOUT).await.unwrap();
        account["debits_pending"].as_str() == Some(IN_FLIGHT_TRANSFERS_MAX.to_string().as_str())
    };
    tokio::select! {
        results = batches => panic!("no batch can complete: {:?}", results[0].as_ref().err()),
        () = wait_until("the backlog is full", is_backlog_full) => {}
    }
    let requests = [(0, false), (1, true), (2, false)].map(|(node, fails_fast): (usize, bool)| {
        send_to(cluster.configs[node].client_address, &payment, EXPECTED_FAILURE_TIMEOUT, fails_fast)
    });
    assert_eq!(join_all(requests).await, [Err(LOST_SHARD), Err(LOST_SHARD), Err(LOST_SHARD)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn requester_is_unknown_only_for_payments_from_a_lost_shard() {
    let cluster = TestCluster::bootstrap(2, None).await;
    let mut healthy = ids_homed_on_shard(&cluster, HEALTHY_SHARD, 100).map(|id| id.to_string());
    let (customer, neighbour) = (healthy.next().unwrap(), healthy.next().unwrap());
    let remote = ids_homed_on_shard(&cluster, LOST_SHARD, 100).next().unwrap().to_string();
    let accounts = [&customer, &neighbour, &remote].map(|id| json!({"id": id, "ledger": 156, "code": 1}));
    let opening = json!({"op": "create_accounts", "events": accounts}).to_string();
    assert_eq!(execute_status(&cluster.client, &opening).await, "created");
    for (id, payer, payee) in
        [("1", &customer, &neighbour), ("2", &customer, &remote), ("3", &remote, &customer)]
    {
        let payment = json!({"op": "create_transfers", "events": [{"id": id, "debit_account_id": payer,
            "credit_account_id": payee, "amount": "1", "ledger": 156, "code": 1}]});
        assert_eq!(execute_status(&cluster.client, &payment.to_string()).await, "created");
    }
    let ids = [1, 2, 3].map(TransferId::new);
    let requesters = async || cluster.client.lookup_transfer_requesters(&ids).await.unwrap();
    let anonymous = || Some(String::new());
    // A payment's record follows the acknowledgement by the payee's shard.
    wait_until("all payments are recorded", async || {
        cluster.client.lookup_transfers(&ids).await.unwrap().iter().all(Option::is_some)
    })
    .await;
    assert_eq!(requesters().await, [anonymous(), anonymous(), anonymous()]);
    stop_shard(&cluster, LOST_SHARD).await;
    assert_eq!(requesters().await, [anonymous(), anonymous(), None]);
}

#[tokio::test(flavor = "multi_thread")]
async fn post_or_void_for_a_payee_on_a_lost_shard_names_that_shard() {
    let cluster = TestCluster::bootstrap(2, None).await;
    let [payer, payee] = [HEALTHY_SHARD, LOST_SHARD]
        .map(|shard| (ids_homed_on_shard(&cluster, shard, 100).next().unwrap() << 64 | 1).to_string());
    let accounts = [&payer, &payee].map(|id| json!({"id": id, "ledger": 156, "code": 1}));
    let opening = json!({"op": "create_accounts", "events": accounts}).to_string();
    assert_eq!(execute_status(&cluster.client, &opening).await, "created");
    for id in ["1", "2", "3"] {
        let reservation = json!({"op": "create_transfers", "events": [{"id": id, "debit_account_id": payer,
            "credit_account_id": payee, "amount": "1", "ledger": 156, "code": 1, "flags": ["pending"]}]});
        assert_eq!(execute_status(&cluster.client, &reservation.to_string()).await, "created");
    }
    stop_shard(&cluster, LOST_SHARD).await;
    // An event without the payer's account is routed by a search for its reservation.
    let ids = [11_u8, 12, 13].map(|number| healthy_id(number).to_string());
    let commands = [
        json!({"id": ids[0], "pending_id": "1", "debit_account_id": payer, "amount": "1", "flags": ["post_pending_transfer"]}),
        json!({"id": ids[1], "pending_id": "2", "debit_account_id": payer, "flags": ["void_pending_transfer"]}),
        json!({"id": ids[2], "pending_id": "3", "flags": ["void_pending_transfer"]}),
    ]
    .map(|event| json!({"op": "create_transfers", "events": [event]}));
    let outcomes =
        join_all([0, 1, 2].map(|node| send(&cluster, node, &commands[node], EXPECTED_FAILURE_TIMEOUT))).await;
    assert_eq!(outcomes, [Err(LOST_SHARD), Err(LOST_SHARD), Err(LOST_SHARD)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_that_fails_fast_on_its_payees_shard_reserves_nothing() {
    let cluster = TestCluster::bootstrap(2, None).await;
    let [payer, payee] = [HEALTHY_SHARD, LOST_SHARD]
        .map(|shard| (ids_homed_on_shard(&cluster, shard, 100).next().unwrap() << 64 | 1).to_string());
    let accounts = [&payer, &payee].map(|id| json!({"id": id, "ledger": 156, "code": 1}));
    let opening = json!({"op": "create_accounts", "events": accounts}).to_string();
    assert_eq!(execute_status(&cluster.client, &opening).await, "created");
    let cardholder = (ids_homed_on_shard(&cluster, HEALTHY_SHARD, 100).nth(2).unwrap() << 64 | 1).to_string();
    for command in [
        json!({"op": "create_accounts", "events": [{"id": cardholder, "ledger": 156, "code": 1}]}),
        json!({"op": "create_transfers", "events": [{"id": "3000", "debit_account_id": cardholder,
            "credit_account_id": payee, "amount": "1", "ledger": 156, "code": 1, "flags": ["pending"]}]}),
    ] {
        assert_eq!(execute_status(&cluster.client, &command.to_string()).await, "created", "{command}");
    }
    stop_shard(&cluster, LOST_SHARD).await;
    let payment = |number: u32| {
        json!({"op": "create_transfers", "events": [{"id": healthy_id(number + 1).to_string(), "debit_account_id": payer,
            "credit_account_id": payee, "amount": "1", "ledger": 156, "code": 1}]})
    };
    let address = cluster.configs[2].client_address;
    let mut waiting = exhaust_waiting_limit(address, payment).await;
    assert_eq!(send_to(address, &payment(100), WAITING_TIMEOUT, true).await, Err(LOST_SHARD));
    assert!(waiting.try_join_next().is_none(), "the earlier payments still wait");

    let lookup = json!({"op": "lookup_accounts", "ids": [payer]});
    let reserved =
        async || send(&cluster, 2, &lookup, EXPECTED_SUCCESS_TIMEOUT).await.unwrap()["debits_pending"].take();
    assert_eq!(reserved().await, (WAITING_REQUESTS_MAX + 1).to_string());
    // Without the header, a payment is reserved and waits as usual.
    assert_eq!(send(&cluster, 2, &payment(101), EXPECTED_FAILURE_TIMEOUT).await, Err(LOST_SHARD));
    assert_eq!(reserved().await, (WAITING_REQUESTS_MAX + 2).to_string());

    // However many batches also pay a healthy customer, none is rejected: those payments take effect.
    let healthy_payee =
        (ids_homed_on_shard(&cluster, HEALTHY_SHARD, 100).nth(1).unwrap() << 64 | 1).to_string();
    let opening =
        json!({"op": "create_accounts", "events": [{"id": healthy_payee, "ledger": 156, "code": 1}]});
    assert_eq!(send(&cluster, 2, &opening, EXPECTED_SUCCESS_TIMEOUT).await.unwrap()["status"], "created");
    let mixed_batch = |number: u32| {
        let events =
            [(1_000, &payee), (2_000, &healthy_payee)].map(|(first_id, credited): (u32, &String)| {
                json!({"id": healthy_id(first_id + number).to_string(), "debit_account_id": payer,
                    "credit_account_id": credited, "amount": "1", "ledger": 156, "code": 1})
            });
        json!({"op": "create_transfers", "events": events})
    };
    let batches: Vec<Value> = (0..=WAITING_REQUESTS_MAX).map(mixed_batch).collect();
    let sending = batches.iter().map(|batch| send_to(address, batch, EXPECTED_FAILURE_TIMEOUT, true));
    assert!(join_all(sending).await.iter().all(Result::is_err));
    let account = send(&cluster, 2, &lookup, EXPECTED_SUCCESS_TIMEOUT).await.unwrap();
    assert_eq!(account["debits_posted"], batches.len().to_string());

    // Their retries fail fast on the payer's leader, and post nothing twice.
    let _waiting_batches = exhaust_waiting_limit(address, mixed_batch).await;
    let account = send(&cluster, 2, &lookup, EXPECTED_SUCCESS_TIMEOUT).await.unwrap();
    assert_eq!(account["debits_posted"], batches.len().to_string());

    // So do large batches, after their other payments have taken effect.
    let events = (100..230).flat_map(|number| mixed_batch(number)["events"].as_array().unwrap().clone());
    let batch = json!({"op": "create_transfers", "events": events.collect::<Vec<_>>()});
    exhaust_waiting_limit(address, |_| batch.clone()).await;
    let account = send(&cluster, 2, &lookup, EXPECTED_SUCCESS_TIMEOUT).await.unwrap();
    assert_eq!(account["debits_posted"], (batches.len() + 130).to_string());

    // A post that fails fast has taken effect on the payer's shard.
    let post = json!({"op": "create_transfers", "events": [{"id": healthy_id(3_001_u32).to_string(), "pending_id": "3000",
        "debit_account_id": cardholder, "amount": "1", "flags": ["post_pending_transfer"]}]});
    let _waiting_posts = exhaust_waiting_limit(address, |_| post.clone()).await;
    let lookup = json!({"op": "lookup_accounts", "ids": [cardholder]});
    assert_eq!(send(&cluster, 2, &lookup, EXPECTED_SUCCESS_TIMEOUT).await.unwrap()["debits_posted"], "1");
}

#[tokio::test(flavor = "multi_thread")]
async fn reversal_beyond_a_quota_succeeds_in_an_outage_and_counts_after_it() {
    let mut cluster = TestCluster::bootstrap(2, None).await;
    let [healthy, lost] = [HEALTHY_SHARD, LOST_SHARD]
        .map(|shard| ids_homed_on_shard(&cluster, shard, 100).take(3).collect::<Vec<_>>());
    cluster.open_accounts(&[healthy[0], lost[0]].map(AccountId::new)).await;
    let disburse = |loan: u128, account: u128, amount: u32| {
        json!({"op": "disburse", "id": healthy_id(loan).to_string(), "loan_id": loan.to_string(), "product_id": "7",
            "account_id": account.to_string(), "amount": amount})
    };
    let [loan, repayment, reversal] =
        [healthy[0], healthy[1], healthy_id(healthy[2])].map(|id| id.to_string());
    for command in [
        json!({"op": "put_product", "id": "7", "ledger": 156, "annual_rate": "0", "periods": 5,
            "period": {"unit": "month", "every": 1}, "limits": {"exposure": 3000}}),
        disburse(healthy[0], healthy[0], 2_900),
        json!({"op": "repay", "id": repayment, "loan_id": loan, "amount": 2900}),
        disburse(lost[0], lost[0], 50),
    ] {
        assert_eq!(execute_status(&cluster.client, &command.to_string()).await, "created", "{command}");
    }
    stop_shard(&cluster, LOST_SHARD).await;
    let reverse = json!({"op": "reverse", "id": reversal, "loan_id": loan, "event_id": repayment});
    assert_eq!(send(&cluster, 2, &reverse, EXPECTED_SUCCESS_TIMEOUT).await.unwrap()["status"], "created");
    let router = &cluster.nodes[2].as_ref().unwrap().context().shard_router;
    let replica = router.proposer(GroupId(HEALTHY_SHARD)).unwrap();
    let wait_for_excess = async |is_expected: bool| {
        let wait = async {
            while replica.exceeds_lending_quota() != is_expected {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(WAITING_TIMEOUT, wait).await.unwrap();
    };
    wait_for_excess(true).await;
    // Concurrent loans need the quotas divided, with or without the header.
    let loans: Vec<Value> = ids_homed_on_shard(&cluster, HEALTHY_SHARD, 1_000)
        .take(6)
        .map(|id| disburse(id, healthy[0], 1))
        .collect();
    let requests = loans.iter().enumerate().map(|(index, loan)| {
        send_to(cluster.configs[index % 3].client_address, loan, QUOTA_FAILURE_TIMEOUT, index < 3)
    });
    assert_eq!(join_all(requests).await, vec![Err(LOST_SHARD); loans.len()]);
    restart_shard(&mut cluster, LOST_SHARD).await;
    wait_for_excess(false).await;
    let loan = disburse(lost[1], lost[0], 700).to_string();
    assert_eq!(execute_status(&cluster.client, &loan).await, "exceeds_exposure");
}

#[tokio::test(flavor = "multi_thread")]
async fn export_of_an_account_needs_no_unrelated_shard() {
    let cluster = TestCluster::bootstrap(2, None).await;
    let accounts: Vec<AccountId> =
        ids_homed_on_shard(&cluster, HEALTHY_SHARD, 100).take(2).map(AccountId::new).collect();
    cluster.open_accounts(&[BANK, accounts[0], accounts[1]]).await;
    cluster.client.create_transfers(&[pay(1, BANK, accounts[1], 5)]).await.unwrap();
    stop_shard(&cluster, LOST_SHARD).await;
    let request = fen_ledger::export::ExportRequest { accounts, ..Default::default() };
    let page = cluster.client.export(&request, "").await.unwrap();
    assert_eq!(page.lines.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_guarantee_does_not_wait_for_another_guarantors_shard() {
    let cluster = TestCluster::bootstrap(2, None).await;
    let [borrower, healthy, lost] = [(HEALTHY_SHARD, 100), (HEALTHY_SHARD, 200), (LOST_SHARD, 100)]
        .map(|(shard, first)| AccountId::new(ids_homed_on_shard(&cluster, shard, first).next().unwrap()));
    cluster.open_accounts(&[BANK, borrower, healthy, lost]).await;
    cluster.client.create_transfers(&[pay(1, BANK, healthy, 900), pay(2, BANK, lost, 900)]).await.unwrap();
    let loan = borrower.to_string();
    let guarantee = |guarantor: AccountId| json!({"op": "add_guarantee", "account_id": loan, "loan_id": loan, "guarantor_account_id": guarantor.to_string(), "amount": 900});
    let disburse = json!({"op": "disburse", "id": 3, "loan_id": loan, "product_id": 7, "account_id": loan, "amount": 5000});
    for command in [PRODUCT.to_owned(), disburse.to_string(), guarantee(lost).to_string()] {
        assert_eq!(execute_status(&cluster.client, &command).await, "created", "{command}");
    }
    stop_shard(&cluster, LOST_SHARD).await;
    let repay = json!({"op": "repay", "id": healthy_id(4_u8).to_string(), "loan_id": loan, "amount": 2000});
    for command in [repay, guarantee(healthy)] {
        assert_eq!(send(&cluster, 2, &command, EXPECTED_SUCCESS_TIMEOUT).await.unwrap()["status"], "created");
    }
}
