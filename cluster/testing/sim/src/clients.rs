//! Simulated clients. Each performs one operation at a time, retries with the same ids until it gets a
//! response, and records the request time, the response time and the result.

mod auditor;
mod batch_job;
pub mod lender;
pub mod officers;
pub mod payroll;
pub mod trader;

use crate::clients::lender::{ObservedBusinessDate, SubmittedLoanEvent};
use crate::clients::officers::RoleRevocationPeriod;
use crate::clients::payroll::CompletedPaymentFile;
use crate::clients::trader::TradeFinanceHistory;
use crate::rng::Rng;
use crate::sim_cluster::ClientEndpoint;
use crate::trace::RunTrace;
use fen_access::Principal;
use fen_api::records::{self, PackedResult};
use fen_api::wire;
use fen_api::wire::batches_server::Batches;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::ledger_server::Ledger;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Code, CreateAccountStatus, CreateTransferStatus, LedgerCode,
    TimeoutSeconds, Transfer, TransferFlags, TransferId,
};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tonic::{Code as GrpcCode, Request, Status};

/// The currency of all payments.
pub const CNY_LEDGER: LedgerCode = LedgerCode::new(156);
/// The bank's own account, which is split across all shards.
pub const BANK_ACCOUNT: AccountId = AccountId::new((u64::MAX as u128) << 64 | 1);

/// The flags that post or void a pending transfer.
pub const POST_OR_VOID: TransferFlags =
    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

/// A submitted transfer and its result.
#[derive(Clone, Debug)]
pub struct SubmittedTransfer {
    /// The transfer as sent.
    pub transfer: Transfer,
    /// The request time, in virtual milliseconds.
    pub requested_at_ms: u64,
    /// The response time and the result, once received.
    pub response: Option<(u64, PackedResult)>,
    /// The history indices of the linked chain that contains this transfer. Most chains have length one.
    pub linked_chain_indices: Range<usize>,
}

/// An observed account balance.
#[derive(Clone, Debug)]
pub struct ObservedBalance {
    /// The account that was read.
    pub account: AccountId,
    /// The request time.
    pub requested_at_ms: u64,
    /// The response time.
    pub responded_at_ms: u64,
    /// Posted debits and credits.
    pub posted_debits_credits: (u128, u128),
}

/// Everything that the clients have observed.
#[derive(Default, Debug)]
pub struct ClientHistory {
    /// All transfers, in request order.
    pub transfers: Vec<SubmittedTransfer>,
    /// All balance reads.
    pub balance_reads: Vec<ObservedBalance>,
    /// All loan events, in request order.
    pub loan_events: Vec<SubmittedLoanEvent>,
    /// All observations of the business date.
    pub observed_business_dates: Vec<ObservedBusinessDate>,
    /// Completed payment files.
    pub completed_payment_files: Vec<CompletedPaymentFile>,
    /// Periods during which a payer had no role that permits payments.
    pub role_revocation_periods: Vec<RoleRevocationPeriod>,
    /// Receivables and payments between firms.
    pub trade_finance: TradeFinanceHistory,
}

/// State shared by all clients.
#[derive(Clone)]
pub struct ClientContext {
    /// The gateway of each node. The simulated cluster keeps this up to date.
    pub endpoints: Arc<Mutex<Vec<Option<ClientEndpoint>>>>,
    /// The clients' recorded history.
    pub history: Arc<Mutex<ClientHistory>>,
    /// Customer accounts, grouped by shard.
    pub accounts_by_shard: Arc<Vec<Vec<AccountId>>>,
    /// The trace of the run.
    pub trace: RunTrace,
}

/// Timeout for a read that is sent to all nodes at once.
const BROADCAST_READ_TIMEOUT: Duration = Duration::from_millis(400);

fn ids_message(ids: &[AccountId]) -> wire::Ids {
    wire::Ids { ids: ids.iter().map(|id| records::u128_to_wire(id.get()).unwrap_or_default()).collect() }
}

fn request_in_read_mode<T>(message: T, mode: &'static str) -> Request<T> {
    let mut request = Request::new(message);
    let mode = tonic::metadata::MetadataValue::from_static(mode);
    request.metadata_mut().insert(fen_api::READ_CONSISTENCY_METADATA_KEY, mode);
    request
}

impl ClientContext {
    /// Adds a slot for a new node.
    pub fn add_endpoint(&self) {
        lock_ignoring_poison(&self.endpoints).push(None);
    }

    /// Returns the gateway of a random node, if that node is running.
    pub fn random_endpoint(&self, rng: &mut Rng) -> Option<ClientEndpoint> {
        let endpoints = lock_ignoring_poison(&self.endpoints);
        endpoints[rng.random_index(endpoints.len())]
            .clone()
            .filter(|endpoint| !endpoint.node_lifetime.has_ended())
    }

    /// Records balance reads. `caller` is the calling principal if grants are enforced; accounts outside its
    /// role's scope are reported as not found.
    fn record_balance_reads(
        &self,
        ids: &[AccountId],
        requested_at_ms: u64,
        reply: wire::Accounts,
        caller: Option<&Principal>,
    ) {
        let responded_at_ms = self.trace.elapsed_ms();
        let mut history = lock_ignoring_poison(&self.history);
        for (id, found) in ids.iter().zip(reply.found) {
            let Some(account) = found.account else {
                if caller.is_some() {
                    continue;
                }
                self.trace.record_failure(&format!("account {id:?} was created but is not found"));
                continue;
            };
            let posted_debits_credits = (
                records::u128_from_wire(account.debits_posted),
                records::u128_from_wire(account.credits_posted),
            );
            history.balance_reads.push(ObservedBalance {
                account: *id,
                requested_at_ms,
                responded_at_ms,
                posted_debits_credits,
            });
        }
    }
}

fn lock_ignoring_poison<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The ways in which a call can fail.
enum CallError {
    /// A retryable failure, with the reason.
    Retryable(String),
    /// A permanent rejection.
    Rejected(String),
}

/// A simulated client.
pub struct SimClient {
    /// The client number, starting at 1.
    pub client_number: u64,
    /// The source of the client's random choices.
    pub rng: Rng,
    /// The state shared with other clients.
    pub context: ClientContext,
    /// The client's principal, if grants are enforced.
    pub principal: Option<Principal>,
    /// Whether permission errors are returned instead of being retried until access is granted.
    no_retry_on_denial: bool,
    last_id_sequence: u64,
    pending_transfers: Vec<Transfer>,
}

impl SimClient {
    /// Creates a client with an empty history.
    pub fn new(seed: u64, client_number: u64, context: ClientContext) -> Self {
        let rng = Rng::new(seed ^ client_number, "client");
        let (principal, no_retry_on_denial) = (None, false);
        Self {
            client_number,
            rng,
            context,
            principal,
            no_retry_on_denial,
            last_id_sequence: 0,
            pending_transfers: Vec::new(),
        }
    }

    /// Sets the client's principal.
    #[must_use]
    pub fn with_principal(self, principal: Option<Principal>) -> Self {
        Self { principal, ..self }
    }

    /// Makes the client return permission errors instead of retrying.
    #[must_use]
    pub fn no_retry_on_denial(self) -> Self {
        Self { no_retry_on_denial: true, ..self }
    }

    /// Performs the given number of operations sequentially.
    pub async fn run(mut self, operations: u64) {
        for _operation in 0..operations {
            tokio::time::sleep(self.rng.random_duration(0, 400)).await;
            if self.rng.chance(250_000) {
                self.read().await;
            } else {
                let (batch, chains) = self.random_batch();
                self.submit_transfers(batch, chains).await;
            }
        }
    }

    fn next_id(&mut self) -> TransferId {
        self.last_id_sequence += 1;
        TransferId::new(u128::from(self.client_number) << 64 | u128::from(self.last_id_sequence))
    }

    fn random_transfer(&mut self) -> Transfer {
        let payer_shard = self.rng.random_index(self.context.accounts_by_shard.len());
        let payer = self.random_account_on_shard(payer_shard);
        let random_shard = self.rng.random_index(self.context.accounts_by_shard.len());
        let index = if self.rng.chance(450_000) { random_shard } else { payer_shard };
        let payee = self.random_account_on_shard(index);
        // Sometimes use a nonexistent payee, so that the payee's shard rejects what the payer's shard has
        // reserved.
        let payee = if self.rng.chance(30_000) { AccountId::new(payee.get() + 1) } else { payee };
        let amount = self.rng.between(1, 500);
        let id = self.next_id();
        let base = Transfer {
            id,
            ledger: CNY_LEDGER,
            code: Code::new(1),
            amount: Amount::new(u128::from(amount)),
            debit_account_id: payer,
            credit_account_id: payee,
            ..Transfer::default()
        };
        match self.rng.below(10) {
            0..=2 => Transfer { debit_account_id: BANK_ACCOUNT, credit_account_id: payer, ..base },
            3 => Transfer { debit_account_id: payer, credit_account_id: BANK_ACCOUNT, ..base },
            4 | 5 => {
                let timeout = TimeoutSeconds::new(u32::try_from(self.rng.between(1, 8)).unwrap_or(1));
                let pending = Transfer { flags: TransferFlags::PENDING, timeout, ..base };
                self.pending_transfers.push(pending);
                pending
            }
            6 if !self.pending_transfers.is_empty() => {
                let index = self.rng.random_index(self.pending_transfers.len());
                let pending = self.pending_transfers.swap_remove(index);
                let flags = if self.rng.chance(600_000) {
                    TransferFlags::POST_PENDING_TRANSFER
                } else {
                    TransferFlags::VOID_PENDING_TRANSFER
                };
                // Specify the accounts, so that the batch is routed without first looking up the pending
                // transfer.
                Transfer {
                    flags,
                    pending_id: pending.id,
                    debit_account_id: pending.debit_account_id,
                    credit_account_id: pending.credit_account_id,
                    amount: if flags == TransferFlags::POST_PENDING_TRANSFER {
                        Amount::new(1 + pending.amount.get() / 2)
                    } else {
                        Amount::ZERO
                    },
                    ..base
                }
            }
            _payment => base,
        }
    }

    fn random_account_on_shard(&mut self, shard: usize) -> AccountId {
        let account_count = self.context.accounts_by_shard[shard].len();
        self.context.accounts_by_shard[shard][self.rng.random_index(account_count)]
    }

    /// Generates a batch of independent events with an occasional linked chain of two or three.
    fn random_batch(&mut self) -> (Vec<Transfer>, Vec<Range<usize>>) {
        let count = self.rng.between(1, 6);
        let (mut batch, mut chains) = (Vec::new(), Vec::new());
        for _event in 0..count {
            let chain_len = if self.rng.chance(100_000) { self.rng.between(2, 3) } else { 1 };
            let first = batch.len();
            for position in 1..=chain_len {
                let mut event = self.random_transfer();
                // Posts and voids are never part of a chain.
                while chain_len > 1 && event.flags.intersects(POST_OR_VOID) {
                    event = self.random_transfer();
                }
                let flags =
                    if position < chain_len { event.flags.with(TransferFlags::LINKED) } else { event.flags };
                batch.push(Transfer { flags, ..event });
            }
            chains.resize(batch.len(), first..batch.len());
        }
        (batch, chains)
    }

    /// Submits a batch and records its results. `chains` has the positions of each event's linked chain.
    async fn submit_transfers(&mut self, batch: Vec<Transfer>, chains: Vec<Range<usize>>) {
        let first = {
            let requested_at_ms = self.context.trace.elapsed_ms();
            let mut history = lock_ignoring_poison(&self.context.history);
            let first = history.transfers.len();
            history.transfers.extend(batch.iter().zip(&chains).map(|(transfer, chain)| SubmittedTransfer {
                transfer: *transfer,
                requested_at_ms,
                response: None,
                linked_chain_indices: first + chain.start..first + chain.end,
            }));
            first
        };
        let records = records::pack_transfers(&batch);
        let message = wire::PackedBatch { kind: wire::PackedRecordKind::Transfers.into(), records };
        let reply = self
            .call_with_retry(|endpoint| {
                let message = message.clone();
                async move { endpoint.gateway.submit_packed(message).await }
            })
            .await;
        let Some(results) = records::unpack_results(&reply.results).filter(|all| all.len() == batch.len())
        else {
            return self.context.trace.record_failure("the reply has the wrong number of results");
        };
        let responded_ms = self.context.trace.elapsed_ms();
        let mut history = lock_ignoring_poison(&self.context.history);
        for (submitted, result) in history.transfers[first..].iter_mut().zip(results) {
            submitted.response = Some((responded_ms, result));
        }
    }

    async fn read(&mut self) {
        let ids = self.accounts_to_read();
        if self.rng.chance(400_000) {
            return self.read_from_all_nodes(ids).await;
        }
        let requested_ms = self.context.trace.elapsed_ms();
        let message = ids_message(&ids);
        let reply = self
            .call_with_retry(|endpoint| {
                let message = message.clone();
                async move { endpoint.gateway.look_up(message).await }
            })
            .await;
        self.context.record_balance_reads(&ids, requested_ms, reply, self.principal.as_ref());
    }

    /// Reads from all nodes at once, without retries. This exposes a deposed leader that still serves reads
    /// while the other nodes make progress.
    pub async fn read_from_all_nodes(&mut self, ids: Vec<AccountId>) {
        let endpoints: Vec<ClientEndpoint> =
            lock_ignoring_poison(&self.context.endpoints).iter().flatten().cloned().collect();
        let tasks: Vec<_> = endpoints
            .into_iter()
            .map(|endpoint| {
                let (context, ids, requested_ms) = (self.context.clone(), ids.clone(), self.context.trace.elapsed_ms());
                tokio::spawn(async move {
                    let node_lifetime = endpoint.node_lifetime.clone();
                    let response = tokio::select! {
                        biased;
                        () = node_lifetime.wait_until_ended() => return,
                        response = tokio::time::timeout(BROADCAST_READ_TIMEOUT, endpoint.gateway.look_up(ids_message(&ids))) => response,
                    };
                    if let Ok(Ok(reply)) = response {
                        context.record_balance_reads(&ids, requested_ms, reply, None);
                    }
                })
            })
            .collect();
        for task in tasks {
            // A panic in the task has already been reported.
            drop(task.await);
        }
    }

    /// Picks accounts to read, mostly recent payees, for which a stale read is detectably wrong.
    fn accounts_to_read(&mut self) -> Vec<AccountId> {
        let shard = self.rng.random_index(self.context.accounts_by_shard.len());
        let shard = self.context.accounts_by_shard[shard].clone();
        let mut ids: Vec<AccountId> =
            (0..self.rng.between(1, 3)).map(|_| shard[self.rng.random_index(shard.len())]).collect();
        let history = lock_ignoring_poison(&self.context.history);
        let posted = history.transfers.iter().rev().take(20).filter(|submitted| {
            let status = submitted.response.and_then(|(_, result)| decode_transfer_status(result));
            status == Some(CreateTransferStatus::Created)
                && !submitted.transfer.flags.contains(TransferFlags::PENDING)
        });
        let payees = posted
            .map(|submitted| submitted.transfer.credit_account_id)
            .filter(|payee| *payee != BANK_ACCOUNT);
        ids.extend(payees.take(3));
        ids
    }

    /// Retries on random nodes until one responds. Use it only for requests that can never be rejected as a
    /// whole.
    async fn call_with_retry<T, F: Future<Output = Result<T, Status>>>(
        &mut self,
        call: impl Fn(ClientEndpoint) -> F,
    ) -> T {
        match self.try_call_with_retry(call).await {
            Ok(response) => response,
            Err(reason) => {
                self.context.trace.record_failure(&format!(
                    "request of client {} was rejected: {reason}",
                    self.client_number
                ));
                // The run has failed, so this client has nothing more to contribute.
                std::future::pending().await
            }
        }
    }

    /// Retries like `call_with_retry`, but returns the reason if the request is rejected.
    pub async fn try_call_with_retry<T, F: Future<Output = Result<T, Status>>>(
        &mut self,
        call: impl Fn(ClientEndpoint) -> F,
    ) -> Result<T, String> {
        let mut attempts = 0_u64;
        loop {
            attempts += 1;
            match self.try_call_random_node(&call).await {
                Ok(response) => {
                    if attempts > 1 {
                        self.context.trace.record_coverage("client retried");
                    }
                    return Ok(response);
                }
                Err(CallError::Retryable(cause)) => {
                    if attempts.is_multiple_of(50) {
                        let line =
                            format!("client {} has made {attempts} attempts: {cause}", self.client_number);
                        self.context.trace.log(&line);
                    }
                    tokio::time::sleep(self.rng.random_duration(5, 100)).await;
                }
                Err(CallError::Rejected(reason)) => return Err(reason),
            }
        }
    }

    async fn try_call_random_node<T, F: Future<Output = Result<T, Status>>>(
        &mut self,
        call: &impl Fn(ClientEndpoint) -> F,
    ) -> Result<T, CallError> {
        let node = self.rng.random_index(lock_ignoring_poison(&self.context.endpoints).len());
        tokio::time::sleep(self.rng.random_duration(0, 3)).await;
        let endpoint = lock_ignoring_poison(&self.context.endpoints)[node].clone();
        let Some(endpoint) = endpoint.filter(|endpoint| !endpoint.node_lifetime.has_ended()) else {
            return Err(CallError::Retryable("the node is not running".to_owned()));
        };
        let timeout = self.rng.random_duration(300, 4_000);
        let (node_lifetime, gateway) = (endpoint.node_lifetime.clone(), endpoint.gateway.clone());
        let request = call(endpoint);
        let request = async {
            match &self.principal {
                Some(principal) => gateway.run_as_principal(principal, request).await,
                None => request.await,
            }
        };
        let response = tokio::select! {
            biased;
            () = node_lifetime.wait_until_ended() => return Err(CallError::Retryable("the node stopped".to_owned())),
            response = tokio::time::timeout(timeout, request) => response,
        };
        // Drop one response in fifty.
        if self.rng.chance(20_000) {
            self.context.trace.record_coverage("response to a client lost");
            return Err(CallError::Retryable("the response was lost".to_owned()));
        }
        match response {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(status)) if matches!(status.code(), GrpcCode::InvalidArgument | GrpcCode::Internal) => {
                Err(CallError::Rejected(status.message().to_owned()))
            }
            Ok(Err(status)) if status.code() == GrpcCode::PermissionDenied && self.no_retry_on_denial => {
                Err(CallError::Rejected(status.message().to_owned()))
            }
            Ok(Err(status)) => Err(CallError::Retryable(status.to_string())),
            Err(_elapsed) => Err(CallError::Retryable("the request timed out".to_owned())),
        }
    }

    /// Creates all accounts before the other clients start.
    pub async fn open_accounts(&mut self) {
        let customers = self.context.accounts_by_shard.iter().flatten().copied().collect::<Vec<_>>();
        let flags = |id: AccountId| {
            if id == BANK_ACCOUNT { AccountFlags::NONE } else { AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS }
        };
        let account = |id| Account {
            id,
            ledger: CNY_LEDGER,
            code: Code::new(1),
            flags: flags(id),
            ..Account::default()
        };
        let accounts: Vec<Account> = std::iter::once(BANK_ACCOUNT).chain(customers).map(account).collect();
        self.open(&accounts).await;
    }

    async fn open(&mut self, accounts: &[Account]) {
        let records = records::pack_accounts(accounts);
        let message = wire::PackedBatch { kind: wire::PackedRecordKind::Accounts.into(), records };
        let reply = self
            .call_with_retry(|endpoint| {
                let message = message.clone();
                async move { endpoint.gateway.submit_packed(message).await }
            })
            .await;
        let success_statuses = [CreateAccountStatus::Created.number(), CreateAccountStatus::Exists.number()];
        for result in records::unpack_results(&reply.results).unwrap_or_default() {
            if !success_statuses.contains(&result.status) {
                self.context
                    .trace
                    .record_failure(&format!("account creation failed with status {}", result.status));
            }
        }
    }
}

/// The gateway's RPCs, invoked the same way as by the network layer.
trait GatewayCalls {
    fn submit_packed(
        &self,
        message: wire::PackedBatch,
    ) -> impl Future<Output = Result<wire::PackedResults, Status>>;
    fn look_up(&self, message: wire::Ids) -> impl Future<Output = Result<wire::Accounts, Status>>;
    fn submit_loans(
        &self,
        message: wire::PackedLoanCommand,
    ) -> impl Future<Output = Result<wire::LoanCommandReply, Status>>;
    fn submit_batch_command(
        &self,
        message: wire::PaymentFileCommand,
    ) -> impl Future<Output = Result<wire::PaymentFileReply, Status>>;
    fn list_batches(
        &self,
        message: wire::PaymentFileQuery,
    ) -> impl Future<Output = Result<wire::PaymentFileList, Status>>;
    fn request_access(
        &self,
        message: wire::AccessCommandRequest,
    ) -> impl Future<Output = Result<wire::AccessCommandReply, Status>>;
}

impl GatewayCalls for fen_cluster::gateway::Gateway {
    async fn submit_packed(&self, message: wire::PackedBatch) -> Result<wire::PackedResults, Status> {
        Ok(Ledger::submit(self, Request::new(message)).await?.into_inner())
    }
    async fn look_up(&self, message: wire::Ids) -> Result<wire::Accounts, Status> {
        // The oracle compares each account with its own shard. `auditor.rs` checks cuts.
        Ok(Ledger::lookup_accounts(self, request_in_read_mode(message, "per-shard")).await?.into_inner())
    }
    async fn submit_loans(&self, message: wire::PackedLoanCommand) -> Result<wire::LoanCommandReply, Status> {
        Ok(Ledger::loans(self, Request::new(message)).await?.into_inner())
    }
    async fn submit_batch_command(
        &self,
        message: wire::PaymentFileCommand,
    ) -> Result<wire::PaymentFileReply, Status> {
        Ok(Batches::order(self, Request::new(message)).await?.into_inner())
    }
    async fn list_batches(&self, message: wire::PaymentFileQuery) -> Result<wire::PaymentFileList, Status> {
        Ok(Batches::list(self, Request::new(message)).await?.into_inner())
    }
    async fn request_access(
        &self,
        message: wire::AccessCommandRequest,
    ) -> Result<wire::AccessCommandReply, Status> {
        Ok(Cluster::access(self, Request::new(message)).await?.into_inner())
    }
}

/// Decodes the status of a transfer result.
pub fn decode_transfer_status(result: PackedResult) -> Option<CreateTransferStatus> {
    CreateTransferStatus::from_number(result.status)
}
