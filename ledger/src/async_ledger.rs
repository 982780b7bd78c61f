//! Async access to a ledger: awaitable commands, and queries that run on the ledger's own thread pool.
//!
//! **Invariants.** An awaited call never blocks its task's thread. Threads are started on demand from the
//! first query, up to [`QUERY_THREADS_MAX`], and end with the ledger. A panic in a query is reported only to its
//! caller.

use crate::error::{LedgerError, LedgerResult};
use crate::stop::{StopReason, catch_panic};
use crate::{Body, Ledger, ReplyFuture};
use crossbeam_channel::{Receiver, Sender, unbounded};
use fen_book::Reply;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The maximum number of concurrent queries.
const QUERY_THREADS_MAX: usize = 8;

type QueuedQuery = Box<dyn FnOnce() + Send>;

/// The thread pool that runs queries.
pub(crate) struct QueryPool {
    sender: Sender<QueuedQuery>,
    receiver: Receiver<QueuedQuery>,
    thread_count: AtomicUsize,
    /// The number of queries in flight.
    in_flight: Arc<AtomicUsize>,
}

impl Default for QueryPool {
    fn default() -> Self {
        let (sender, receiver) = unbounded();
        Self { sender, receiver, thread_count: AtomicUsize::new(0), in_flight: Arc::default() }
    }
}

impl QueryPool {
    fn submit(&self, query_fn: QueuedQuery) -> LedgerResult<()> {
        let in_flight = self.in_flight.fetch_add(1, Ordering::AcqRel) + 1;
        let grow = |threads: usize| (threads < in_flight.min(QUERY_THREADS_MAX)).then_some(threads + 1);
        if let Ok(threads) = self.thread_count.try_update(Ordering::AcqRel, Ordering::Acquire, grow) {
            let (receiver, in_flight) = (self.receiver.clone(), self.in_flight.clone());
            let worker = move || {
                for query_fn in receiver {
                    query_fn();
                    in_flight.fetch_sub(1, Ordering::AcqRel);
                }
            };
            if let Err(error) = std::thread::Builder::new().name("fen-ask".to_owned()).spawn(worker) {
                self.thread_count.fetch_sub(1, Ordering::AcqRel);
                if threads == 0 {
                    self.in_flight.fetch_sub(1, Ordering::AcqRel);
                    return Err(LedgerError::cannot_open(error));
                }
            }
        }
        let send_result = self.sender.send(query_fn);
        debug_assert!(send_result.is_ok(), "the ledger holds a receiver, so sending cannot fail");
        Ok(())
    }
}

impl Ledger {
    /// Runs a query on one of the ledger's threads and returns a future, so that async callers are not
    /// blocked while history is read from disk. Up to eight queries run concurrently; a query must not wait
    /// for another. A query that panics returns [`LedgerError::MalformedCommand`] with the panic message.
    ///
    /// ```
    /// # use fen_ledger::{AccountId, Ledger, Timestamp};
    /// # use std::sync::Arc;
    /// async fn balance(ledger: &Arc<Ledger>, id: AccountId) -> fen_ledger::LedgerResult<Option<u128>> {
    ///     let account = ledger.spawn_query(move |ledger| ledger.lookup_accounts(&[id])).await?.remove(0);
    ///     Ok(account.map(|account| account.credits_posted.get()))
    /// }
    /// ```
    pub fn spawn_query<T: Send + 'static>(
        self: &Arc<Self>,
        query_fn: impl FnOnce(&Self) -> LedgerResult<T> + Send + 'static,
    ) -> ReplyFuture<T> {
        let (reply, response) = oneshot::async_channel();
        let (ledger, stop_reason) = (Arc::clone(self), StopReason::default());
        let submitted = self.query_threads.submit(Box::new(move || {
            let result = catch_panic(|| query_fn(&ledger)).and_then(|result| result);
            // The last owner closes the ledger. This thread must not be that owner once the result has been
            // sent.
            drop(ledger);
            let _receiver_dropped = reply.send(result);
        }));
        if let Err(error) = submitted {
            stop_reason.record(error);
        }
        ReplyFuture { receiver: response, stop_reason }
    }
}

/// An async handle to a ledger. Commands can be awaited on any runtime, and [`AsyncLedger::spawn_query`] runs
/// queries. Cheap to clone.
///
/// ```
/// use fen_ledger::{Account, AccountId, AllCreated, AsyncLedger, Code, Ledger, LedgerCode};
///
/// async fn open(ledger: &AsyncLedger, id: u128) -> Result<(), Box<dyn std::error::Error>> {
///     let account = Account { id: AccountId::new(id), ledger: LedgerCode::new(156), code: Code::new(1), ..Account::default() };
///     ledger.create_accounts(&[account]).await?.all_created()?;
///     let found = ledger.spawn_query(move |ledger| ledger.lookup_accounts(&[AccountId::new(id)])).await?;
///     assert!(found[0].is_some());
///     Ok(())
/// }
///
/// # let directory = tempfile::tempdir()?;
/// let ledger = AsyncLedger::new(Ledger::open(directory.path())?);
/// # drop(open(&ledger, 1));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct AsyncLedger(Arc<Ledger>);

impl AsyncLedger {
    /// Wraps an owned or shared ledger.
    pub fn new(ledger: impl Into<Arc<Ledger>>) -> Self {
        Self(ledger.into())
    }

    /// Returns the underlying ledger, whose calls block.
    pub const fn ledger(&self) -> &Arc<Ledger> {
        &self.0
    }

    /// Executes a command. If the command queue is full, waits for capacity without blocking the runtime.
    ///
    /// # Errors
    /// Same as [`Ledger::submit`], plus any [`LedgerError`] from the command.
    pub async fn execute(&self, body: Body) -> LedgerResult<Reply> {
        match self.0.try_submit(body)? {
            Ok(ticket) => ticket.await,
            Err(body) => self.0.spawn_query(move |ledger| ledger.submit(body)).await?.await,
        }
    }

    pub(crate) async fn execute_command(&self, body: Body) -> LedgerResult<Reply> {
        self.execute(body).await
    }

    /// Same as [`Ledger::spawn_query`].
    pub fn spawn_query<T: Send + 'static>(
        &self,
        query_fn: impl FnOnce(&Ledger) -> LedgerResult<T> + Send + 'static,
    ) -> ReplyFuture<T> {
        self.0.spawn_query(query_fn)
    }
}
