//! Blocking access to a cluster's ledger over the network.
//!
//! **Invariants.** The client retries with the same ids until it gets a response, so `exists` may mean that
//! the first attempt succeeded. Queries for many ids are split into chunks that each fit into one response.

use crate::{Client, ClientError, export};
use fen_book::{Account, AccountId, EVENTS_MAX, Reply, Transfer, TransferId};
use fen_connection::{
    Connection, ConnectionError, ErrorCause, ExportResponse, PendingReply, Query, QueryResponse,
    RemoteReplyHandle, StoredProduct, TransferIdState,
};
use fen_json::report::{Report, ReportResults};
use fen_ledger::Body;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Instant;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::oneshot;

/// Maximum number of accounts per position query. Each may have many pending transfers.
const ACCOUNTS_PER_POSITION_QUERY_MAX: usize = 1_024;

/// Maximum number of loans, deposits and similar items per query.
const ITEMS_PER_REPORT_QUERY_MAX: usize = 256;

/// Commands with at most this many transfers all use the first client, so that it can merge them into one request.
const SMALL_COMMAND_TRANSFERS_MAX: usize = 64;

/// A blocking connection to a cluster's ledger over the network.
pub struct ClusterConnection {
    runtime: Handle,
    /// The async runtime, if this connection created it.
    _owned_runtime: Option<Arc<Runtime>>,
    clients: Vec<Client>,
    next_client_index: AtomicUsize,
    /// The cached number of shards, at least one.
    cached_shard_count: Mutex<Option<usize>>,
    /// Signals that the previous command has completed. `Some` only if commands are sent sequentially.
    previous_command_done: Option<Mutex<Option<oneshot::Receiver<()>>>>,
}

impl ClusterConnection {
    /// Connects to a cluster with the given number of connections. `connect` is called inside the async runtime to
    /// create each connection's client.
    ///
    /// # Errors
    /// Returns the error from `connect`, or an error if the runtime's threads cannot be started.
    pub fn connect<E: From<ClientError>>(
        connections: usize,
        connect: impl Fn() -> Result<Client, E>,
    ) -> Result<Self, E> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .map_err(|error| ClientError::Setup(format!("cannot start a thread: {error}")))?;
        let clients = {
            let _runtime_guard = runtime.enter();
            (0..connections.max(1)).map(|_| connect()).collect::<Result<_, _>>()?
        };
        let handle = runtime.handle().clone();
        Ok(Self { _owned_runtime: Some(Arc::new(runtime)), ..Self::from_parts(handle, clients) })
    }

    /// Creates a connection from an existing client and runtime. Use the connection only on threads that may block.
    pub fn from_client(runtime: Handle, client: Client) -> Self {
        Self::from_parts(runtime, vec![client])
    }

    fn fetch_shard_count(&self) -> Option<usize> {
        let status = self.block_on(self.client().status()).ok()?;
        Some(usize::try_from(status.shards_last).unwrap_or(1).max(1))
    }

    fn from_parts(runtime: Handle, clients: Vec<Client>) -> Self {
        let (next_client_index, cached_shard_count) = (AtomicUsize::new(0), Mutex::new(None));
        Self {
            runtime,
            _owned_runtime: None,
            clients,
            next_client_index,
            cached_shard_count,
            previous_command_done: None,
        }
    }

    /// Sends each command only after the previous one has completed, so that commands execute in submission order on
    /// any node or connection.
    #[must_use]
    pub fn with_sequential_commands(self) -> Self {
        Self { previous_command_done: Some(Mutex::default()), ..self }
    }

    /// Returns one of the underlying clients, round robin, for non-ledger calls such as cluster status.
    pub fn client(&self) -> &Client {
        let index = self.next_client_index.fetch_add(1, Ordering::Relaxed);
        &self.clients[index % self.clients.len()]
    }

    /// Runs a future to completion, blocking the current thread.
    pub fn block_on<T>(&self, work: impl Future<Output = T>) -> T {
        self.runtime.block_on(work)
    }

    /// Runs a query for many ids in chunks.
    fn query_in_chunks<I, T>(
        &self,
        ids: &[I],
        chunk_size: usize,
        mut query: impl AsyncFnMut(&Client, &[I]) -> Result<Vec<T>, ClientError>,
    ) -> Result<Vec<T>, ConnectionError> {
        let mut found = Vec::with_capacity(ids.len());
        for chunk in ids.chunks(chunk_size) {
            found.extend(self.block_on(query(self.client(), chunk))?);
        }
        Ok(found)
    }

    /// Runs a report in parts whose responses fit into a message. Their size depends on the loans' schedules.
    fn report_in_parts(&self, request: &Report) -> Result<ReportResults, ConnectionError> {
        let mut ids_max = request.requested_ids().len().clamp(1, ITEMS_PER_REPORT_QUERY_MAX);
        let execute = |part: &Report| Ok(self.block_on(self.client().execute(&part.to_request_line()))?);
        loop {
            let replies: Result<Vec<String>, ConnectionError> =
                request.clone().split_by_ids(ids_max).iter().map(execute).collect();
            let cause = replies.as_ref().err().and_then(ConnectionError::cause);
            if ids_max == 1 || !matches!(cause, Some(ErrorCause::LimitExceeded { .. })) {
                let results = request.parse_responses(&replies?);
                return Ok(results.map_err(|_| ClientError::Garbled("report not supported by this release"))?);
            }
            ids_max = ids_max.div_ceil(4);
        }
    }

    fn run_query(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        let client = self.client();
        Ok(match query {
            Query::Preview { command } => QueryResponse::Preview(self.block_on(client.preview(&command))?),
            Query::Accounts { ids } => {
                QueryResponse::Accounts(self.query_in_chunks(&ids, EVENTS_MAX, Client::lookup_accounts)?)
            }
            Query::Positions { ids } => QueryResponse::Positions(self.query_in_chunks(
                &ids,
                ACCOUNTS_PER_POSITION_QUERY_MAX,
                Client::lookup_positions,
            )?),
            Query::Transfers { ids } => {
                QueryResponse::Transfers(self.query_in_chunks(&ids, EVENTS_MAX, Client::lookup_transfers)?)
            }
            Query::Report { request } => QueryResponse::Report(self.report_in_parts(&request)?),
            Query::Moved { loan, events } => {
                QueryResponse::Moved(self.block_on(client.loan_event_amounts(loan, &events))?)
            }
            Query::AccountTransfers { filter } => {
                QueryResponse::AccountTransfers(self.block_on(client.account_transfers(&filter))?)
            }
            Query::Statement { request, after } => QueryResponse::Statement(
                self.block_on(client.statement(&request, &after.unwrap_or_default()))?,
            ),
            Query::LoanPostings { loan, direction, limit } => {
                QueryResponse::LoanPostings(self.block_on(client.loan_postings(loan, direction, limit))?)
            }
            Query::RequestedBy { ids } => QueryResponse::RequestedBy(self.query_in_chunks(
                &ids,
                EVENTS_MAX,
                Client::lookup_transfer_requesters,
            )?),
            Query::OpenedBy { ids } => QueryResponse::OpenedBy(self.query_in_chunks(
                &ids,
                EVENTS_MAX,
                Client::lookup_account_openers,
            )?),
            Query::FindTransfers { search, period, after } => {
                let after = after.unwrap_or_default();
                QueryResponse::FindTransfers(
                    self.block_on(client.search_transfers(&search, &period, &after))?,
                )
            }
            Query::FindAccounts { search, period, after } => {
                let after = after.unwrap_or_default();
                QueryResponse::FindAccounts(self.block_on(client.search_accounts(&search, &period, &after))?)
            }
            Query::Turnover { request } => QueryResponse::Turnover(self.block_on(client.turnover(&request))?),
            Query::TrialBalance { as_of } => {
                QueryResponse::TrialBalance(self.block_on(client.general_ledger(as_of))?)
            }
            Query::Portfolio {} => QueryResponse::Portfolio(self.block_on(client.portfolio())?),
            Query::Products { ids } => {
                let found = StoredProduct::parse_response(
                    &self.execute_line(&StoredProduct::build_lookup_request(&ids))?,
                );
                QueryResponse::Products(found.ok_or(ClientError::Garbled("malformed report"))?)
            }
            Query::DayEnd {} => QueryResponse::DayEnd(self.block_on(client.day_end_status())?),
            Query::BeginOfDay { .. } => QueryResponse::BeginOfDay(None),
            Query::Digest {} => QueryResponse::Digest(None),
            Query::Batches { message_id } => {
                QueryResponse::Batches(self.fetch_all_payment_files(&message_id.unwrap_or_default())?)
            }
            Query::Standing { which } => {
                QueryResponse::Standing(self.block_on(client.standing_instructions(which))?)
            }
            Query::Export { request, after } => {
                QueryResponse::Export(self.fetch_export_page(&request, &after.unwrap_or_default())?)
            }
        })
    }

    fn fetch_export_page(
        &self,
        request: &fen_ledger::export::ExportRequest,
        after: &str,
    ) -> Result<ExportResponse, ConnectionError> {
        let page = self.block_on(self.client().export(request, after))?;
        let lines: Result<_, _> = page.lines.iter().map(export::decode_export_line).collect();
        Ok(ExportResponse {
            lines: lines.map_err(|error| ConnectionError::Unreachable(error.to_string()))?,
            next_cursor: Some(page.next).filter(|next| !next.is_empty()),
            errors: page.faults,
        })
    }

    fn fetch_all_payment_files(
        &self,
        message_id: &str,
    ) -> Result<Vec<fen_book::payment_files::BatchEntry>, ConnectionError> {
        let mut all = Vec::new();
        let mut after = 0;
        loop {
            let (page, _) = self.block_on(self.client().list_payment_files(after, message_id))?;
            match page.last() {
                Some(last_entry) => after = last_entry.file.key,
                None => return Ok(all),
            }
            all.extend(page);
        }
    }
}

impl Connection for ClusterConnection {
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
        let (sender, receiver) = mpsc::sync_channel(1);
        let is_small =
            matches!(&command, Body::Transfers(transfers) if transfers.len() <= SMALL_COMMAND_TRANSFERS_MAX);
        let client = if is_small { self.clients[0].clone() } else { self.client().clone() };
        let ordering = self.previous_command_done.as_ref().map(|previous_done| {
            let (done, done_rx) = oneshot::channel();
            (previous_done.lock().replace(done_rx), done)
        });
        self.runtime.spawn(async move {
            let (previous, done) = ordering.unzip();
            if let Some(previous) = previous.flatten() {
                // The next command starts even if the previous one failed. It then either fails too or gets a result
                // that reflects the ledger's actual state.
                drop(previous.await);
            }
            // The caller may have dropped the receiver.
            drop(sender.send(client.execute_command(command).await.map_err(ConnectionError::from)));
            // Signalling completion fails if no later command is waiting, which is harmless.
            let _send_result = done.map(|done: oneshot::Sender<()>| done.send(()));
        });
        Ok(PendingReply::Remote(Box::new(ReplyReceiver(receiver))))
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        self.run_query(query)
    }

    fn transfer_id_states(&self, ids: &[TransferId]) -> Result<Vec<TransferIdState>, ConnectionError> {
        self.query_in_chunks(ids, EVENTS_MAX, Client::lookup_transfer_id_states)
    }

    fn available_transfers(
        &self,
        ids: &[TransferId],
        required: Option<AccountId>,
    ) -> Result<Vec<Option<Transfer>>, ConnectionError> {
        self.query_in_chunks(ids, EVENTS_MAX, async |client, ids| {
            client.lookup_available_transfers(ids, required).await
        })
    }

    fn accounts_per_shard(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ConnectionError> {
        self.query_in_chunks(ids, EVENTS_MAX, Client::lookup_accounts_per_shard)
    }

    fn available_accounts(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ConnectionError> {
        self.query_in_chunks(ids, EVENTS_MAX, Client::lookup_available_accounts)
    }

    fn find_unused_account_id(&self, candidates: &[AccountId]) -> Result<Option<AccountId>, ConnectionError> {
        Ok(self.block_on(self.client().find_unused_account_id(candidates))?)
    }

    fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
        Ok(self.block_on(self.client().execute(line))?)
    }

    fn shard_count(&self) -> Option<usize> {
        let mut cached = self.cached_shard_count.lock();
        *cached = cached.or_else(|| self.fetch_shard_count());
        Some(cached.unwrap_or(1))
    }

    fn may_have_several_shards(&self) -> bool {
        let mut cached = self.cached_shard_count.lock();
        // Shards are never removed, so only a count of one can be outdated.
        if cached.is_some_and(|shards| shards > 1) {
            return true;
        }
        let current = self.fetch_shard_count();
        *cached = current.or(*cached);
        current.is_none_or(|shards| shards > 1)
    }
}

/// The receiver of a command's reply.
struct ReplyReceiver(mpsc::Receiver<Result<Reply, ConnectionError>>);

impl RemoteReplyHandle for ReplyReceiver {
    fn wait_until(&self, deadline: Option<Instant>) -> Result<Option<Reply>, ConnectionError> {
        let received = match deadline {
            Some(deadline) => self.0.recv_timeout(deadline.saturating_duration_since(Instant::now())),
            None => self.0.recv().map_err(RecvTimeoutError::from),
        };
        match received {
            Ok(reply) => reply.map(Some),
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => Err(ConnectionError::Unreachable(
                "internal error: the task ended without a response".to_owned(),
            )),
        }
    }
}
