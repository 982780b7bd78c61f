//! An embeddable, durable double-entry ledger. It manages its own threads and needs no async runtime.
//!
//! ```
//! use fen_ledger::lending::{
//!     Amortisation, Day, LoanNumber, LoanRequest, NewLoan, Percent, Period, PeriodUnit, Product, Rate, SpecifiedTerms,
//! };
//! use fen_ledger::{Amount, Ledger, LedgerCode, NewAccount, TransferId};
//!
//! # let directory = tempfile::tempdir()?;
//! let ledger = Ledger::open(directory.path())?;
//! let cny = LedgerCode::new(156);
//! let anna = ledger.create_customer(NewAccount::new(1, cny))?.account_id;
//!
//! // Five monthly instalments at 0.05 % a day.
//! let terms = SpecifiedTerms {
//!     period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
//!     periods: Some(5),
//!     amortisation: Some(Amortisation::EqualPrincipal),
//!     rate: Percent::parse("0.05").map(Rate::daily),
//!     ..SpecifiedTerms::default()
//! };
//! let product = ledger.register_product(Product { id: 101, ledger: cny, terms, ..Product::default() })?;
//!
//! // Lend 10,000.00 yuan, close a month of business days, and collect the first instalment.
//! let (loan, date) = (LoanNumber(5), |text| Day::parse(text).ok_or("invalid date"));
//! let request = LoanRequest::new(TransferId::new(1), loan).on(date("2026-03-02")?);
//! ledger.disburse(request, NewLoan::new(product, anna, Amount::new(1_000_000)))?;
//! ledger.close_day(date("2026-04-01")?)?;
//! ledger.repay_due(LoanRequest::new(TransferId::new(2), loan))?;
//!
//! let loan = ledger.lookup_loan(loan)?.ok_or("the loan does not exist")?;
//! assert_eq!(loan.outstanding.principal.get(), 800_000);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A payment between two accounts:
//!
//! ```
//! use fen_ledger::{Account, AccountId, AllCreated, Amount, Code, Ledger, LedgerCode, NewAccount, Transfer, TransferId};
//!
//! # let directory = tempfile::tempdir()?;
//! let ledger = Ledger::open(directory.path())?;
//!
//! let cny = LedgerCode::new(156);
//! let cash = Account { id: AccountId::new(1), ledger: cny, code: Code::new(1), ..Account::default() };
//! ledger.create_accounts(&[cash])?.all_created()?;
//! let anna = ledger.create_customer(NewAccount::new(1, cny))?.account_id;
//!
//! // 100.00 yuan from the bank's cash to Anna. The id is an idempotency key, so a retry posts nothing.
//! let salary = Transfer::payment(TransferId::new(7001), cash.id, anna, Amount::new(100_00), cny);
//! assert_eq!(ledger.create_transfers(&[salary])?[0].status.name(), "created");
//! assert_eq!(ledger.create_transfers(&[salary])?[0].status.name(), "exists");
//!
//! let anna = ledger.lookup_accounts(&[anna])?[0].expect("Anna has an account");
//! assert_eq!(anna.credits_posted, Amount::new(100_00));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! See [`lending`] for loans, and [`agreements`] for deposits, spending rules, holds, receivables and
//! customers. [`AsyncLedger`] offers the same commands as futures, on any runtime. `examples/wallet.rs` and
//! `examples/lender.rs` are meant as starting points. [`Ledger::preview`] shows what a command would do. A program
//! that may move to a cluster takes a `&dyn fen_connection::Connection`, which has the same write methods.
//!
//! **Guarantees.** A call returns outcomes only once they are durable and applied. A command is applied in
//! full or, after a [`LedgerError`], can be retried with the same ids: events that were already applied
//! return `exists`. [`LedgerError::remedy`] indicates whether a retry can help. Any number of threads may
//! call concurrently, and concurrent calls share one disk sync.

pub mod actor;
pub mod agreements;
pub mod amounts;
mod apply;
pub mod as_of;
mod async_ledger;
mod audit;
mod body;
#[doc(hidden)]
mod causes;
pub mod checkpoint;
pub mod clock;
#[doc(hidden)]
pub mod commands;
mod cursor;
pub mod customer_accounts;
mod deposit_postings;
mod digest;
mod durable;
mod entry_kind;
mod error;
mod event;
pub mod export;
pub mod feed;
mod format;
pub mod future_days;
#[doc(hidden)]
pub mod history;
mod index_files;
pub mod lending;
pub mod loan_postings;
mod log;
pub mod lookup;
mod maintenance;
mod memory;
pub mod microfinance;
mod notification;
mod outcomes;
#[doc(hidden)]
pub mod past;
pub mod payment;
pub mod preview;
pub mod proof;
mod queries;
mod recovery;
pub mod reports;
mod retired;
mod seal;
pub mod search;
#[doc(hidden)]
pub mod shard;
#[doc(hidden)]
pub mod skipped;
#[doc(hidden)]
pub mod spill_file;
pub mod statement;
mod stop;
mod text_file;
mod ticket;
mod totals;
pub mod turnover;
mod verification;

use crate::async_ledger::QueryPool;
use crate::durable::DurableBackend;
use crate::memory::MemoryBackend;
use crate::stop::StopReason;
use fen_lookup::Lookup;
use fen_store::disk::{Disk, RealDisk};
use parking_lot::{Mutex, MutexGuard};
use std::path::Path;
use std::sync::Arc;

pub use actor::LOCAL_CALLER_NAME;
pub use async_ledger::AsyncLedger;
pub use audit::Audit;
pub use body::Body;
pub use causes::{CommandError, CursorError, FailedEntry, StorageError};
pub use clock::{Clock, SystemClock};
pub use cursor::{Cursor, Direction};
pub use customer_accounts::{NewAccount, OpenedAccount};
pub use durable::Options;
pub use entry_kind::EntryKind;
pub use error::{InvalidRequest, LedgerError, LedgerResult, Remedy};
pub use event::{BusinessEvent, BusinessEventKind};
pub use feed::{Change, FeedPage, FeedPosition, FeedRequest};
pub use fen_book::loan::command::{LoanCommand, LoanReply};
pub use fen_book::loan::view::LoanView;
pub use fen_book::payment_files::{
    BatchEntry, BatchOperation, BatchReply, InstructionFilter, StandingInstructionListing,
};
pub use fen_book::{
    Account, AccountFilter, AccountFlags, AccountId, AccountOpening, AccountWithReservations, Amount,
    Balances, BalancesAfterEntry, BusinessDate, ChainEnd, ChainOutcome, Code, CreateAccountStatus,
    CreateTransferStatus, EVENTS_MAX, LedgerCode, LimitChange, LoanNumber, OpenPending, OpeningStatus,
    Preview, ProductNumber, QueryFilter, Reply, SetLimitStatus, TIMESTAMP_MAX, TimeoutSeconds, Timestamp,
    TimestampedStatus, Transfer, TransferFlags, TransferId, TransferOutcomeWithBalances,
};
pub use format::DATA_FORMAT;
pub use future_days::allow_future_days;
pub use loan_postings::{bank_account, control_role, loan_posting};
pub use outcomes::{AllCreated, RejectedEvents};
pub use recovery::{MalformedEntry, Recovery};
pub use search::{AccountSearch, FoundTransfers, TransferSearch};
#[doc(inline)]
pub use skipped::SkippedCommand;
pub use statement::{Period, Statement, StatementLine, StatementQuery};
pub use ticket::{ReplyFuture, Ticket};
pub use totals::{LedgerTotals, Total};
pub use turnover::{Turnover, TurnoverGranularity, TurnoverQuery, Turnovers};

// Used by the cluster and the tools, which run the engine's parts on their own threads.
#[doc(hidden)]
pub use self::{
    audit::{AUDIT_BATCH_LOANS, AuditPosition, SealedAudit},
    deposit_postings::deposit_role,
    recovery::CHECKPOINT_DIRECTORY,
};

enum Backend {
    Memory(Box<Mutex<MemoryBackend>>),
    Durable(Box<DurableBackend>),
}

/// A ledger, stored in a directory or in memory.
pub struct Ledger {
    /// Shared with the handles of [`Ledger::actor`]. The ledger closes when the last one is dropped.
    backend: Arc<Backend>,
    query_threads: QueryPool,
    /// The name that is recorded with this handle's commands. `None` is the process that embeds the ledger.
    caller: Option<Arc<str>>,
}

/// The subdirectory for secondary indexes.
const SECONDARY_INDEX_DIRECTORY: &str = "lookup";

fn lock_memory_backend(memory: &Mutex<MemoryBackend>) -> MutexGuard<'_, MemoryBackend> {
    memory.lock()
}

/// Locks the in-memory ledger and releases its expired pending transfers.
fn lock_and_expire(memory: &Mutex<MemoryBackend>) -> LedgerResult<MutexGuard<'_, MemoryBackend>> {
    let mut memory = lock_memory_backend(memory);
    if memory.book.next_expiry().is_some_and(|next| next <= memory.clock()) {
        memory.apply(&Body::Pulse)?;
    }
    Ok(memory)
}

impl std::fmt::Debug for Ledger {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let storage = match &*self.backend {
            Backend::Memory(_) => "memory",
            Backend::Durable(_) => "a directory",
        };
        f.debug_struct("Ledger").field("in", &storage).field("clock", &self.clock()).finish_non_exhaustive()
    }
}

impl Ledger {
    fn with_backend(backend: Backend) -> Self {
        Self { backend: Arc::new(backend), query_threads: QueryPool::default(), caller: None }
    }

    /// Opens the ledger in a directory, creating it if necessary. Recovers automatically after a crash.
    ///
    /// # Errors
    /// Returns [`LedgerError::CannotOpen`] if the directory is locked by another process, is not writable, was
    /// written by a newer release, or is corrupt. The message names the location and the remedy.
    pub fn open(directory: impl AsRef<Path>) -> LedgerResult<Self> {
        Self::open_with(directory, &Options::default())
    }

    /// Like [`Ledger::open`], with options.
    ///
    /// # Errors
    /// Same as [`Ledger::open`].
    pub fn open_with(directory: impl AsRef<Path>, options: &Options) -> LedgerResult<Self> {
        let disk = RealDisk::open(directory.as_ref()).map_err(LedgerError::cannot_open)?;
        let disk: Arc<dyn Disk> = Arc::new(disk);
        let lookup = options
            .secondary_indexes
            .then(|| Lookup::new(&directory.as_ref().join(SECONDARY_INDEX_DIRECTORY)));
        let durable = DurableBackend::open(&disk, Arc::new(SystemClock), options, lookup)?;
        Ok(Self::with_backend(Backend::Durable(Box::new(durable))))
    }

    /// Like [`Ledger::open`], with a custom disk and clock. Secondary indexes are disabled because they need
    /// a real directory.
    ///
    /// # Errors
    /// Same as [`Ledger::open`].
    pub fn open_on(disk: &Arc<dyn Disk>, clock: Arc<dyn Clock>, options: &Options) -> LedgerResult<Self> {
        Ok(Self::with_backend(Backend::Durable(Box::new(DurableBackend::open(disk, clock, options, None)?))))
    }

    /// Creates an in-memory ledger that is lost when the process exits. Its clock starts at `start`, advances
    /// by one with each event, and otherwise only through [`Ledger::tick`]. As a simulation, it may close days
    /// after today.
    pub fn in_memory(start: Timestamp) -> Self {
        Self::with_backend(Backend::Memory(Box::new(Mutex::new(MemoryBackend::new(start)))))
    }

    /// Submits a command without waiting for its result. Keep several in flight so that the disk and the book
    /// work in parallel.
    ///
    /// # Errors
    /// [`LedgerError::TooManyEvents`], [`LedgerError::TooLarge`], [`LedgerError::MalformedCommand`], [`LedgerError::Invalid`]:
    /// nothing was applied, and the ledger keeps running.
    /// Returns [`LedgerError::Stopped`] if the ledger has stopped.
    pub fn submit(&self, body: Body) -> LedgerResult<Ticket> {
        self.check_command(&body)?;
        match &*self.backend {
            Backend::Durable(durable) => durable.submit(body, self.caller.clone()),
            Backend::Memory(memory) => {
                let (reply, receiver) = oneshot::channel();
                let mut memory = lock_memory_backend(memory);
                memory.book.set_caller(self.caller.as_deref().unwrap_or_default());
                let _receiver_is_alive = reply.send(memory.apply(&body));
                Ok(Ticket { receiver, stop_reason: StopReason::default() })
            }
        }
    }

    fn execute_command(&self, body: Body) -> LedgerResult<Reply> {
        self.submit(body)?.wait()
    }

    /// Validates a command before it is logged or previewed.
    fn check_command(&self, body: &Body) -> LedgerResult<()> {
        body.check()?;
        let Backend::Durable(durable) = &*self.backend else { return Ok(()) };
        body.check_day_to_close()?;
        if durable.has_business_date() {
            return Ok(());
        }
        let first_date = body.check_first_date();
        // The flag is set after the reply to the command that set the date.
        if first_date.is_err() && self.business_date()?.is_some() { Ok(()) } else { Ok(first_date?) }
    }

    /// Like [`Ledger::submit`], but returns the command instead of blocking if the queue is full. Intended
    /// for callers that must not block, such as async tasks.
    ///
    /// # Errors
    /// Same as [`Ledger::submit`].
    pub fn try_submit(&self, body: Body) -> LedgerResult<Result<Ticket, Body>> {
        let Backend::Durable(durable) = &*self.backend else { return self.submit(body).map(Ok) };
        self.check_command(&body)?;
        durable.try_submit(body, self.caller.clone())
    }

    /// Returns the number of commands that all clients have submitted since the ledger was opened. Bulk jobs
    /// can use it to back off under other traffic. Always zero for an in-memory ledger, which has no queue.
    pub fn commands(&self) -> u64 {
        match &*self.backend {
            Backend::Memory(_) => 0,
            Backend::Durable(durable) => durable.command_count(),
        }
    }

    /// Advances an in-memory ledger's clock and returns the new time.
    ///
    /// # Errors
    /// Returns [`LedgerError::ClockNotManual`] for a durable ledger, or [`LedgerError::ClockOverflow`] if the
    /// clock would overflow.
    pub fn tick(&self, nanoseconds: u64) -> LedgerResult<Timestamp> {
        match &*self.backend {
            Backend::Memory(memory) => lock_memory_backend(memory).advance_clock(nanoseconds),
            Backend::Durable(_) => Err(LedgerError::ClockNotManual),
        }
    }

    /// Returns the current clock. The next event's timestamp will be greater.
    pub fn clock(&self) -> Timestamp {
        match &*self.backend {
            Backend::Memory(memory) => lock_memory_backend(memory).clock(),
            Backend::Durable(durable) => durable.clock(),
        }
    }

    /// Returns the recovery report from opening the directory. Empty for an in-memory ledger.
    pub fn recovery(&self) -> Recovery {
        match &*self.backend {
            Backend::Memory(_) => Recovery::default(),
            Backend::Durable(durable) => durable.recovery(),
        }
    }

    /// Returns the log entries that were not valid commands, which release 0.1.0 sometimes accepted. They had
    /// no effect, and are reported for as long as the log contains them.
    pub fn unreadable_entries(&self) -> &[MalformedEntry] {
        match &*self.backend {
            Backend::Memory(_) => &[],
            Backend::Durable(durable) => durable.malformed_entries(),
        }
    }

    /// Returns the commands that failed an assertion in some release and were skipped without effect. For a
    /// day-end, only one loan or deposit was quarantined. The list should be empty.
    pub fn skipped_commands(&self) -> Vec<SkippedCommand> {
        match &*self.backend {
            Backend::Memory(_) => Vec::new(),
            Backend::Durable(durable) => durable.skipped(),
        }
    }

    /// Moves sealed segments whose records are all older than `before` to the journal's archive, oldest
    /// first. Safe to run concurrently with other operations and to interrupt at any time. Returns the number
    /// of segments moved.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if a segment is corrupt or missing. That segment and all later ones
    /// stay in place.
    pub fn archive_sealed_segments_before(
        &self,
        before: Timestamp,
        mut on_archived: impl FnMut(u32),
    ) -> LedgerResult<u32> {
        let Backend::Durable(durable) = &*self.backend else { return Ok(0) };
        let mut count = 0;
        for number in 0..durable.journal().sealed_chunk_count() {
            let outcome = durable.journal().archive_segment(number, before);
            match outcome.map_err(LedgerError::corrupt_history)? {
                fen_store::journal::ArchiveOutcome::Moved => {
                    count += 1;
                    on_archived(number);
                }
                fen_store::journal::ArchiveOutcome::AlreadyArchived => {}
                fen_store::journal::ArchiveOutcome::TooNew => break,
            }
        }
        Ok(count)
    }
}
