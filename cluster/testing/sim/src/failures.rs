//! A three-node scenario in which a command fails an assertion on every replica of its shard. All other
//! customers must be served within a minute, the sender must receive an error, and a restarted or newly added
//! replica must skip the command too.
//!
//! The failure is injected into the book ([`fen_book::fault_injection`]), so the printed panics are expected.

use crate::oracle;
use crate::sim_cluster::{SimCluster, node_peer_address};
use crate::trace::RunTrace;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{ERROR_CODE_METADATA_KEY, ErrorCode, records, wire};
use fen_book::fault_injection::{inject_assertion_failure, inject_failure_on_arrival};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::{
    Account, AccountId, Amount, BusinessDate, Code, CreateTransferStatus, LedgerCode, LoanNumber,
    ProductNumber, Transfer, TransferId,
};
use fen_cluster::NodeResourceLimits;
use fen_cluster::gateway::Gateway;
use fen_terms::{Day, Percent, Period, PeriodUnit, Rate};
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Code as RpcCode, Request, Response, Status};

/// Maximum time that other clients may have to wait.
const CLIENT_WAIT_MAX: Duration = Duration::from_mins(1);
const RETRY_DELAY: Duration = Duration::from_millis(50);
const CNY_LEDGER: LedgerCode = LedgerCode::new(156);
/// The ids that trigger failures: a payment, and a loan during end-of-day processing.
const PANICKING_PAYMENT_ID: u128 = 0xfa11_0010;
const PANICKING_LOAN_ID: u128 = 0xfa11_0011;
/// The base id of the cross-shard payments, some of which fail on the payee's shard, and the number of
/// payees.
const CROSS_SHARD_BASE_ID: u128 = 0xfa11_1000;
const PAYEE_COUNT: u128 = 4;
/// Number of payments made concurrently with the failing one. The same number is made after it.
const CONCURRENT_PAYMENT_COUNT: u128 = 20;

struct TestCluster {
    sim_cluster: SimCluster,
}

impl TestCluster {
    /// Like [`Self::try_call_with_retry`], for a request that must not be rejected.
    async fn call_with_retry<T, F>(&self, call: impl Fn(Gateway) -> F) -> Result<T, String>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.try_call_with_retry(call).await?.map_err(|status| status.message().to_owned())
    }

    /// Tries each node in turn until one responds or permanently rejects the request.
    async fn try_call_with_retry<T, F>(
        &self,
        call: impl Fn(Gateway) -> F,
    ) -> Result<Result<T, Status>, String>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let started = Instant::now();
        for attempt in 0.. {
            let response = match self.sim_cluster.client_endpoint(attempt % self.sim_cluster.hosts.len()) {
                Some(endpoint) => call(endpoint.gateway).await,
                None => Err(Status::unavailable("the node is not running")),
            };
            match response {
                Ok(response) => return Ok(Ok(response.into_inner())),
                Err(status) if status.code() == RpcCode::InvalidArgument => return Ok(Err(status)),
                Err(status) if started.elapsed() > CLIENT_WAIT_MAX => {
                    return Err(format!("no node responded: {status}"));
                }
                Err(_retryable) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
        Err("no request was sent".to_owned())
    }

    async fn submit_records(
        &self,
        kind: wire::PackedRecordKind,
        records: bytes::Bytes,
    ) -> Result<Vec<u16>, String> {
        let message = wire::PackedBatch { kind: kind.into(), records };
        let reply = self.call_with_retry(|gateway| {
            let message = message.clone();
            async move { Ledger::submit(&gateway, Request::new(message)).await }
        });
        let results = records::unpack_results(&reply.await?.results)
            .ok_or("the packed results have an invalid size")?;
        Ok(results.into_iter().map(|result| result.status).collect())
    }

    async fn pay_expecting_success(&self, id: u128) -> Result<(), String> {
        match self.submit_payment(id, 2).await? {
            status if is_successful_payment_status(status) => Ok(()),
            other => Err(format!("payment {id} has status {other}")),
        }
    }

    /// Pays from the first account to `payee` and returns the status.
    async fn submit_payment(&self, id: u128, payee: u128) -> Result<u16, String> {
        let transfer = sample_payment(id, payee);
        match self
            .submit_records(wire::PackedRecordKind::Transfers, records::pack_transfers(&[transfer]))
            .await?[..]
        {
            [status] => Ok(status),
            ref other => Err(format!("payment {id} has statuses {other:?}")),
        }
    }

    async fn submit_loans(&self, command: &LoanCommand) -> Result<wire::LoanCommandReply, String> {
        let message = wire::PackedLoanCommand { command: command.encode() };
        self.call_with_retry(|gateway| {
            let message = message.clone();
            async move { Ledger::loans(&gateway, Request::new(message)).await }
        })
        .await
    }

    async fn verify(&self) -> Result<wire::VerifyLedgerReply, String> {
        self.call_with_retry(|gateway| async move {
            gateway.verify(Request::new(wire::VerifyLedgerRequest {})).await
        })
        .await
    }

    /// Waits until the ledgers of all replicas are valid and identical, and exactly the given commands are
    /// listed as skipped.
    async fn wait_until_consistent(&self, replicas: usize, expected_skipped: &[&str]) -> Result<(), String> {
        let started = Instant::now();
        loop {
            let verified = self.verify().await?;
            let mut skipped: Vec<&str> =
                verified.passed_over.iter().map(|skipped| skipped.op.as_str()).collect();
            // The sender may have retried on a second leader before the first entry was listed.
            skipped.dedup();
            let faults = oracle::verification_errors(&verified);
            if faults.is_empty() && verified.members.len() == replicas && skipped == expected_skipped {
                return Ok(());
            }
            if started.elapsed() > CLIENT_WAIT_MAX {
                return Err(format!(
                    "{} replicas, skipped {skipped:?}, errors {faults:?}",
                    verified.members.len()
                ));
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

/// The status is `Exists` if a leader committed the payment but stopped before responding.
fn is_successful_payment_status(status: u16) -> bool {
    status == 0 || status == CreateTransferStatus::Exists.number()
}

fn sample_account(number: u128) -> Account {
    Account {
        id: AccountId::new(number << 64 | 1),
        ledger: CNY_LEDGER,
        code: Code::new(1),
        ..Account::default()
    }
}

/// Builds a payment from the first account to `payee`.
fn sample_payment(id: u128, payee: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: sample_account(1).id,
        credit_account_id: sample_account(payee).id,
        amount: Amount::new(1),
        ledger: CNY_LEDGER,
        code: Code::new(1),
        ..Transfer::default()
    }
}

fn parse_business_date(text: &str) -> BusinessDate {
    BusinessDate::new(Day::parse(text).map_or(0, Day::number))
}

/// Checks that one payment fails without blocking concurrent payments.
async fn check_payment_panic_is_isolated(cluster: &TestCluster) -> Result<(), String> {
    inject_assertion_failure(PANICKING_PAYMENT_ID);
    let started = Instant::now();
    let others = async {
        for id in 1..=CONCURRENT_PAYMENT_COUNT {
            cluster.pay_expecting_success(id).await?;
        }
        Ok::<(), String>(())
    };
    let failing = cluster.try_call_with_retry(|gateway| {
        let records = records::pack_transfers(&[sample_payment(PANICKING_PAYMENT_ID, 2)]);
        let message = wire::PackedBatch { kind: wire::PackedRecordKind::Transfers.into(), records };
        async move { Ledger::submit(&gateway, Request::new(message)).await }
    });
    let (failed, others) = tokio::join!(failing, others);
    others?;
    if started.elapsed() > CLIENT_WAIT_MAX {
        return Err("other payments waited for more than a minute".to_owned());
    }
    let is_invalid_request = |status: &Status| {
        status
            .metadata()
            .get(ERROR_CODE_METADATA_KEY)
            .is_some_and(|code| code == ErrorCode::InvalidRequest.name())
    };
    let rejection = match failed? {
        Err(status) if is_invalid_request(&status) => status,
        other => return Err(format!("unexpected result for the failing payment: {other:?}")),
    };
    cluster.wait_until_consistent(3, &["create_transfers"]).await?;
    // The sender must have received the cause that the skip list records, whatever its wording.
    let skipped = cluster.verify().await?.passed_over;
    if skipped
        .iter()
        .any(|skipped| !skipped.reason.is_empty() && rejection.message().contains(&skipped.reason))
    {
        return Ok(());
    }
    Err(format!("the rejection does not name the failed assertion: {rejection}"))
}

/// Checks that end-of-day processing completes for the other loan when one loan fails.
async fn check_loan_panic_is_isolated(cluster: &TestCluster) -> Result<(), String> {
    let terms = SpecifiedTerms {
        rate: Percent::parse("12").map(Rate::annual),
        periods: Some(2),
        period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
        ..SpecifiedTerms::default()
    };
    let product = Product { id: 7, ledger: CNY_LEDGER, terms, ..Product::default() };
    cluster.submit_loans(&LoanCommand::PutProduct(Box::new(product))).await?;
    let disbursement = |(id, loan_id)| {
        let (account_id, amount) = (sample_account(2).id, Amount::new(10_000));
        let opening = Opening { product_id: ProductNumber(7), account_id, amount, ..Opening::default() };
        LoanOperation {
            id,
            loan_id,
            effective_on: parse_business_date("2026-03-02"),
            act: LoanAction::Disburse(Box::new(opening)),
        }
    };
    cluster
        .submit_loans(&LoanCommand::Orders(vec![
            disbursement((1_001, LoanNumber(11))),
            disbursement((1_002, LoanNumber(PANICKING_LOAN_ID))),
        ]))
        .await?;
    inject_assertion_failure(PANICKING_LOAN_ID);
    let started = Instant::now();
    let through = parse_business_date("2026-04-05");
    loop {
        let closed = cluster.submit_loans(&LoanCommand::DayEnd { through, loans_max: 0 }).await?;
        if closed.day_end.is_some_and(|closed| closed.is_done) {
            break;
        }
        if started.elapsed() > CLIENT_WAIT_MAX {
            return Err("end-of-day processing did not finish".to_owned());
        }
    }
    let verified = cluster.call_with_retry(|gateway| async move {
        gateway.verify(Request::new(wire::VerifyLedgerRequest {})).await
    });
    let skipped = verified.await?.passed_over;
    let is_listed = skipped.iter().any(|skipped| skipped.set_aside == format!("loan {PANICKING_LOAN_ID}"));
    if is_listed {
        Ok(())
    } else {
        Err(format!("the failing loan is not among the skipped commands: {skipped:?}"))
    }
}

/// Checks that cross-shard payments that fail on the receiving shard are aborted, the payer is refunded, and
/// other payments continue.
async fn check_cross_shard_panic_refunds(seed: u64) -> Result<(), String> {
    let limits = NodeResourceLimits {
        log_cache_mb: 1,
        checkpoint_after_log_mb: 1,
        log_segment_mb: 4,
        retained_log_entries: 1,
    };
    let mut sim_cluster = SimCluster::build(seed, 3, 2, limits, RunTrace::start(false));
    sim_cluster.bootstrap().await;
    let cluster = TestCluster { sim_cluster };
    let accounts: Vec<Account> = (1..=PAYEE_COUNT + 1).map(sample_account).collect();
    cluster.submit_records(wire::PackedRecordKind::Accounts, records::pack_accounts(&accounts)).await?;
    let mut aborted = 0;
    for payee in 2..=PAYEE_COUNT + 1 {
        inject_failure_on_arrival(CROSS_SHARD_BASE_ID + payee);
        match cluster.submit_payment(CROSS_SHARD_BASE_ID + payee, payee).await? {
            status if is_successful_payment_status(status) => {}
            status if status == CreateTransferStatus::IdAlreadyFailed.number() => aborted += 1,
            other => return Err(format!("a payment to {payee} has status {other}")),
        }
        let next = cluster.submit_payment(CROSS_SHARD_BASE_ID + payee + 100, payee).await?;
        if !is_successful_payment_status(next) {
            return Err(format!("the next payment to {payee} has status {next}"));
        }
    }
    if aborted == 0 {
        return Err("no payment went to another shard".to_owned());
    }
    let ids = wire::Ids { ids: records::u128_to_wire(sample_account(1).id.get()).into_iter().collect() };
    let payer = cluster.call_with_retry(|gateway| {
        let ids = ids.clone();
        async move { Ledger::lookup_accounts(&gateway, Request::new(ids)).await }
    });
    let payer = payer.await?.found.pop().and_then(|found| found.account);
    if payer.as_ref().is_none_or(|payer| records::u128_from_wire(payer.debits_pending) != 0) {
        return Err(format!("the payer still has pending debits: {payer:?}"));
    }
    cluster.wait_until_consistent(6, &["payment_between_shards"]).await?;
    oracle::check_clearing_sums_to_zero(&cluster.sim_cluster).await;
    cluster.sim_cluster.trace.summary().0.map_or(Ok(()), Err)
}

async fn run_scenario(seed: u64) -> Result<(), String> {
    let limits = NodeResourceLimits {
        log_cache_mb: 1,
        checkpoint_after_log_mb: 1,
        log_segment_mb: 4,
        retained_log_entries: 1,
    };
    let mut sim_cluster = SimCluster::build(seed, 3, 1, limits, RunTrace::start(false));
    sim_cluster.bootstrap().await;
    let mut cluster = TestCluster { sim_cluster };
    let accounts = [1, 2].map(sample_account);
    cluster.submit_records(wire::PackedRecordKind::Accounts, records::pack_accounts(&accounts)).await?;
    check_payment_panic_is_isolated(&cluster).await.map_err(|reason| format!("failing payment: {reason}"))?;

    for index in 0..3 {
        cluster.sim_cluster.stop(index, true).await;
        cluster.sim_cluster.start(index).await;
    }
    cluster
        .wait_until_consistent(3, &["create_transfers"])
        .await
        .map_err(|reason| format!("after a restart: {reason}"))?;

    let index = cluster.sim_cluster.add_host();
    cluster.sim_cluster.start(index).await;
    cluster.sim_cluster.stop(0, true).await;
    let (id, node_address) = (
        cluster.sim_cluster.hosts[index].node_id,
        node_peer_address(cluster.sim_cluster.hosts[index].node_id).to_string(),
    );
    let node = wire::Node { id, peer_address: node_address.clone(), client_address: node_address };
    let replace = wire::ReplaceNodeRequest { lost: cluster.sim_cluster.hosts[0].node_id, node: Some(node) };
    cluster
        .call_with_retry(|gateway| {
            let replace = replace.clone();
            async move { gateway.replace_node(Request::new(replace)).await }
        })
        .await?;
    cluster
        .wait_until_consistent(3, &["create_transfers"])
        .await
        .map_err(|reason| format!("with a new replica: {reason}"))?;
    for id in CONCURRENT_PAYMENT_COUNT + 1..=2 * CONCURRENT_PAYMENT_COUNT {
        cluster.pay_expecting_success(id).await?;
    }
    check_loan_panic_is_isolated(&cluster).await.map_err(|reason| format!("end of day: {reason}"))?;
    check_cross_shard_panic_refunds(seed).await.map_err(|reason| format!("cross-shard payments: {reason}"))
}

/// Runs the scenario and reports whether it passed.
pub fn run(seed: u64) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let result =
        runtime.map_err(|error| error.to_string()).and_then(|runtime| runtime.block_on(run_scenario(seed)));
    match result {
        Ok(()) => {
            println!("seed {seed} passed: other clients kept working during the injected failures");
            ExitCode::SUCCESS
        }
        Err(reason) => {
            println!("seed {seed} FAILED: {reason}");
            ExitCode::from(1)
        }
    }
}
