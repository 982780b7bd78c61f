//! An embeddable, durable double-entry ledger. No async runtime is needed; threads are its own.
//!
//! ```
//! use fen_ledger::{Account, AccountFlags, AccountId, AllCreated, Amount, Code, Ledger, LedgerCode, Transfer, TransferId};
//!
//! # let directory = tempfile::tempdir()?;
//! let ledger = Ledger::open(directory.path())?;
//!
//! let cny = LedgerCode::new(156);
//! let account = |id, flags| Account { id: AccountId::new(id), ledger: cny, code: Code::new(1), flags, ..Account::default() };
//! ledger.create_accounts(&[
//!     account(1, AccountFlags::NONE),
//!     account(2, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
//! ])?.all_created()?;
//!
//! // 100.00 yuan from the bank's cash to Anna. Sent twice, posted once: the id is the key.
//! let salary = Transfer {
//!     id: TransferId::new(7001),
//!     debit_account_id: AccountId::new(1),
//!     credit_account_id: AccountId::new(2),
//!     amount: Amount::new(100_00),
//!     ledger: cny,
//!     code: Code::new(10),
//!     ..Transfer::default()
//! };
//! assert_eq!(ledger.create_transfers(&[salary])?[0].status.name(), "created");
//! assert_eq!(ledger.create_transfers(&[salary])?[0].status.name(), "exists");
//!
//! let anna = ledger.lookup_accounts(&[AccountId::new(2)])?[0].expect("Anna has an account");
//! assert_eq!(anna.credits_posted, Amount::new(100_00));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Lending is in [`lending`]; deposits, spending rules, holds, receivables and customers in [`agreements`]. An async program has the same
//! commands to be awaited, on any runtime, in an [`AsyncLedger`]. `examples/wallet.rs` and `examples/lender.rs` are there to be copied.
//!
//! **Promises.** A call returns outcomes when they are durable and applied, never before. A command is done as a
//! whole or, after a [`Fault`], may be sent again under the same ids: what was done answers `exists`. [`Fault::remedy`] says whether that
//! helps. Calls come from any number of threads; those that wait together share one sync of the disk.

pub mod actor;
pub mod agreements;
mod apply;
pub mod as_of;
mod audit;
mod body;
pub mod checkpoint;
pub mod clock;
mod commands;
mod cursor;
mod deposit_postings;
mod digest;
mod durable;
pub mod export;
mod error;
pub mod feed;
mod format;
pub mod history;
pub mod lending;
pub mod loan_postings;
mod log;
pub mod lookup;
mod memory;
mod notification;
mod outcomes;
pub mod skipped;
pub mod past;
pub mod proof;
mod async_ledger;
mod recovery;
pub mod reports;
mod seal;
pub mod search;
pub mod shard;
pub mod statement;
mod stop;
mod ticket;
mod maintenance;
mod totals;
pub mod turnover;

use crate::durable::Durable;
use crate::memory::Memory;
use crate::past::Past as _;
use crate::async_ledger::QueryPool;
use crate::shard::Shard;
use crate::stop::StopReason;
use fen_lookup::{IndexKind, Lookup};
use fen_store::disk::{Disk, RealDisk};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub use actor::{Actor, LOCAL};
pub use audit::{Audit, AuditPosition, LIVES, SealedAudit};
pub use body::Body;
pub use clock::{Clock, SystemClock};
pub use cursor::{Cursor, Direction};
pub use deposit_postings::{deposit_posting, deposit_role, receivable_posting};
pub use durable::Options;
pub use error::{LedgerResult, LedgerError, Remedy};
pub use feed::{Change, FeedRequest, FeedPage, FeedPosition};
pub use fen_book::batches::{BatchEntry, BatchOrder, BatchReply, Instructions, Which};
pub use fen_book::loan::command::{LoanCommand, LoanReply};
pub use fen_book::loan::order::LoanId;
pub use fen_book::loan::view::LoanView;
pub use fen_book::{
    Account, AccountFilter, AccountFlags, AccountId, AccountOpening, Amount, BalanceLine, Balances,
    BusinessDate, ChainEnd, ChainOutcome, Code, CreateAccountStatus, CreateTransferStatus, EVENTS_MAX,
    LedgerCode, LimitChange, OpenPending, OpeningStatus, Outcome, Position, QueryFilter, Receipt, Reply,
    TIMESTAMP_MAX, SetLimitStatus, Timestamp, TimeoutSeconds, Transfer, TransferFlags, TransferId,
};
pub use format::VERSION as DATA_FORMAT;
pub use loan_postings::{bank_account, control_role, loan_posting};
pub use outcomes::{AllCreated, Rejected};
pub use skipped::SkippedCommand;
pub use async_ledger::AsyncLedger;
pub use recovery::{CHECKPOINT as CHECKPOINT_FOLDER, Recovery, MalformedEntry};
pub use search::{AccountSearch, FoundTransfers, TransferSearch};
pub use statement::{Period, Statement, StatementQuery, StatementLine};
pub use ticket::{Coming, Ticket};
pub use totals::{LedgerTotals, Total};
pub use turnover::{Split, Turnover, TurnoverQuery, Turnovers};

enum Backend {
    Memory(Box<Mutex<Memory>>),
    Durable(Box<Durable>),
}

/// A ledger: in a directory, or in memory.
pub struct Ledger {
    backend: Backend,
    query_threads: QueryPool,
}

/// Where the secondary indexes are.
const LOOKUP_DIR: &str = "lookup";

/// Who gave no name is the program in whose process the ledger is.
fn default_to_local(names: Vec<Option<String>>) -> Vec<Option<String>> {
    let local = |name: String| if name.is_empty() { LOCAL.to_owned() } else { name };
    names.into_iter().map(|name| name.map(local)).collect()
}

fn lock(memory: &Mutex<Memory>) -> MutexGuard<'_, Memory> {
    memory.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The in-memory ledger, its lapsed reservations released.
fn lock_and_expire(memory: &Mutex<Memory>) -> LedgerResult<MutexGuard<'_, Memory>> {
    let mut memory = lock(memory);
    if memory.book.next_expiry().is_some_and(|next| next <= memory.clock()) {
        memory.apply(&Body::Pulse)?;
    }
    Ok(memory)
}

impl std::fmt::Debug for Ledger {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let storage = match &self.backend {
            Backend::Memory(_) => "memory",
            Backend::Durable(_) => "a directory",
        };
        f.debug_struct("Ledger").field("in", &storage).field("clock", &self.clock()).finish_non_exhaustive()
    }
}

impl Ledger {
    fn with_backend(backend: Backend) -> Self {
        Self { backend, query_threads: QueryPool::default() }
    }

    /// Opens the ledger in a directory, and makes one where there is none. After a crash it recovers by itself.
    ///
    /// # Errors
    /// [`Fault::Open`] where the directory is held by another process, cannot be written, was written by a newer
    /// release, or is damaged; the words name the place and say what to do.
    pub fn open(directory: impl AsRef<Path>) -> LedgerResult<Self> {
        Self::open_with(directory, &Options::default())
    }

    /// As [`Ledger::open`], with options.
    ///
    /// # Errors
    /// As [`Ledger::open`].
    pub fn open_with(directory: impl AsRef<Path>, options: &Options) -> LedgerResult<Self> {
        let disk = RealDisk::open(directory.as_ref()).map_err(|error| LedgerError::Open(error::error_message(&error)))?;
        let disk: Arc<dyn Disk> = Arc::new(disk);
        let lookup = options.secondary_indexes.then(|| Lookup::new(&directory.as_ref().join(LOOKUP_DIR)));
        let durable = Durable::open(&disk, Arc::new(SystemClock), options, lookup)?;
        Ok(Self::with_backend(Backend::Durable(Box::new(durable))))
    }

    /// As [`Ledger::open`], on any disk and clock; without secondary indexes, which need a directory of the system's.
    ///
    /// # Errors
    /// As [`Ledger::open`].
    pub fn open_on(disk: &Arc<dyn Disk>, clock: Arc<dyn Clock>, options: &Options) -> LedgerResult<Self> {
        Ok(Self::with_backend(Backend::Durable(Box::new(Durable::open(disk, clock, options, None)?))))
    }

    /// A ledger in memory, gone with the process. Its clock starts at `start`, moves by one with every event, and
    /// otherwise only by [`Ledger::tick`].
    pub fn in_memory(start: Timestamp) -> Self {
        Self::with_backend(Backend::Memory(Box::new(Mutex::new(Memory::new(start)))))
    }

    /// Hands over a command without waiting: keep several under way to keep the disk and the book busy at once.
    ///
    /// # Errors
    /// [`Fault::TooManyEvents`], [`Fault::TooLarge`], [`Fault::Unreadable`]: nothing of it was done, and the ledger goes on.
    /// [`Fault::Stopped`].
    pub fn submit(&self, body: Body) -> LedgerResult<Ticket> {
        self.submit_for(None, body)
    }

    /// As [`Ledger::submit`], in this name.
    fn submit_for(&self, actor: Option<&Arc<str>>, body: Body) -> LedgerResult<Ticket> {
        body.check()?;
        match &self.backend {
            Backend::Durable(durable) => {
                let receiver = durable.submit(body, actor.cloned())?;
                Ok(Ticket { receiver, stop: durable.stop().clone() })
            }
            Backend::Memory(memory) => {
                let (reply, receiver) = oneshot::channel();
                let mut memory = lock(memory);
                memory.book.asked_by(actor.map_or("", |actor| actor));
                let _receiver_is_alive = reply.send(memory.apply(&body));
                Ok(Ticket { receiver, stop: StopReason::default() })
            }
        }
    }

    /// As [`Ledger::submit`], but never waits for room in the queue of commands: where it is full, the command comes back.
    /// For callers that must not block, as tasks of an async runtime.
    ///
    /// # Errors
    /// As [`Ledger::submit`].
    pub fn try_submit(&self, body: Body) -> LedgerResult<Result<Ticket, Body>> {
        self.try_submit_for(None, body)
    }

    fn try_submit_for(&self, actor: Option<&Arc<str>>, body: Body) -> LedgerResult<Result<Ticket, Body>> {
        let Backend::Durable(durable) = &self.backend else { return self.submit_for(actor, body).map(Ok) };
        body.check()?;
        let submitted = durable.try_submit(body, actor.cloned())?;
        Ok(submitted.map(|receiver| Ticket { receiver, stop: durable.stop().clone() }))
    }

    /// How many commands were handed over since it was opened, by anybody: who brings much work can step back while others
    /// come. Always zero for an in-memory ledger, which has no queue.
    pub fn commands(&self) -> u64 {
        match &self.backend {
            Backend::Memory(_) => 0,
            Backend::Durable(durable) => durable.commands(),
        }
    }

    /// Accounts by id, `None` for an unknown one.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn lookup_accounts(&self, ids: &[AccountId]) -> LedgerResult<Vec<Option<Account>>> {
        let ids = ids.to_vec();
        self.look(move |book| ids.iter().map(|id| book.account(*id)).collect())
    }

    /// All payment files, by key.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn batches(&self) -> LedgerResult<Vec<BatchEntry>> {
        self.look(|book| book.batches().iter().cloned().collect())
    }

    /// Standing instructions.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn standing(&self, which: Which) -> LedgerResult<Instructions> {
        self.look(move |book| book.batches().standing().find(which))
    }

    /// The bank's day; none before the first loan or day-end.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn business_date(&self) -> LedgerResult<Option<BusinessDate>> {
        self.look(|book| book.loans().business_date())
    }

    /// Loans as of the business date, with their instalments; `None` for an unknown one.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn lookup_loans(&self, ids: &[LoanId]) -> LedgerResult<Vec<Option<LoanView>>> {
        let ids = ids.to_vec();
        self.look(move |book| ids.iter().map(|id| book.loans().view(*id, book.accounts())).collect())
    }

    /// Accounts with all that is reserved on them, each read at one moment; `None` for an unknown one.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn lookup_positions(&self, ids: &[AccountId]) -> LedgerResult<Vec<Option<Position>>> {
        let ids = ids.to_vec();
        self.look(move |book| ids.iter().map(|id| book.position(*id)).collect())
    }

    /// Transfers by id, `None` for an unknown one.
    ///
    /// # Errors
    /// [`Fault::Stopped`], [`Fault::Damaged`].
    pub fn lookup_transfers(&self, ids: &[TransferId]) -> LedgerResult<Vec<Option<Transfer>>> {
        let owned_ids = ids.to_vec();
        let tail = self.look(move |book| history::tail_lookup(book, &owned_ids))?;
        match &self.backend {
            Backend::Memory(_) => Ok(history::only_transfers(tail)),
            Backend::Durable(durable) => history::lookup_transfers(durable.journal(), ids, tail),
        }
    }

    /// One account's transfers.
    ///
    /// # Errors
    /// [`Fault::Stopped`], [`Fault::Damaged`].
    pub fn account_transfers(&self, filter: &AccountFilter) -> LedgerResult<Vec<Transfer>> {
        let filter = *filter;
        match &self.backend {
            Backend::Memory(memory) => Ok(lock_and_expire(memory)?.book.tail_account_transfers(&filter)),
            Backend::Durable(durable) => {
                match durable.read(move |shard| history::tail_transfers(shard.book(), &filter))? {
                    Some(part) => history::account_transfers(durable.journal(), part, &filter),
                    None => Ok(Vec::new()),
                }
            }
        }
    }

    /// One account's balances after each of its transfers; the account must have the history flag.
    ///
    /// # Errors
    /// [`Fault::Stopped`], [`Fault::Damaged`].
    pub fn account_balances(&self, filter: &AccountFilter) -> LedgerResult<Vec<BalanceLine>> {
        let filter = *filter;
        match &self.backend {
            Backend::Memory(memory) => {
                let memory = lock_and_expire(memory)?;
                let part = history::tail_balances(&memory.book, &filter);
                Ok(part.map(history::TailPart::into_tail).unwrap_or_default())
            }
            Backend::Durable(durable) => {
                match durable.read(move |shard| history::tail_balances(shard.book(), &filter))? {
                    Some(part) => history::account_balances(durable.journal(), part, &filter),
                    None => Ok(Vec::new()),
                }
            }
        }
    }

    /// A page of an account's statement; see [`statement::statement`].
    ///
    /// # Errors
    /// As there.
    pub fn statement(&self, request: &StatementQuery) -> LedgerResult<Option<Statement>> {
        statement::statement(self, request)
    }

    /// What one loan's events posted; see [`loan_postings::loan_postings`].
    ///
    /// # Errors
    /// As there.
    pub fn loan_postings(&self, loan: LoanId, direction: Direction, limit: u32) -> LedgerResult<Vec<Transfer>> {
        loan_postings::loan_postings(self, loan, direction, limit)
    }

    /// How much was booked and reserved; see [`turnover::turnover`].
    ///
    /// # Errors
    /// As there.
    pub fn turnover(&self, request: &TurnoverQuery) -> LedgerResult<Turnovers> {
        turnover::turnover(self, request)
    }

    /// The accounts that a search finds; see [`search::accounts`].
    ///
    /// # Errors
    /// As there.
    pub fn search_accounts(&self, search: &AccountSearch) -> LedgerResult<Vec<Account>> {
        search::accounts(self, search)
    }

    /// How many of the sealed records and of the accounts the secondary indexes cover; none without them.
    pub fn indexed(&self) -> Option<[u64; 2]> {
        self.lookup()
            .map(|lookup| [IndexKind::Reference, IndexKind::Customer].map(|kind| lookup.covered(kind)))
    }

    /// The transfers that a search finds; see [`search::transfers`].
    ///
    /// # Errors
    /// As there.
    pub fn search_transfers(&self, search: &TransferSearch) -> LedgerResult<FoundTransfers> {
        search::transfers(self, search)
    }

    /// What happened from a position on; see [`feed::page`].
    ///
    /// # Errors
    /// As there.
    pub fn feed(&self, request: &FeedRequest) -> LedgerResult<FeedPage> {
        feed::page(self, request)
    }

    /// Every account as it stood at the end of a business date; see [`as_of::accounts_as_of`].
    ///
    /// # Errors
    /// As there.
    pub fn accounts_as_of(&self, date: BusinessDate) -> LedgerResult<Vec<Account>> {
        as_of::accounts_as_of(self, date)
    }

    /// Accounts that pass a filter.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn query_accounts(&self, filter: &QueryFilter) -> LedgerResult<Vec<Account>> {
        let filter = *filter;
        self.look(move |book| book.query_accounts(&filter))
    }

    /// Transfers that pass a filter.
    ///
    /// # Errors
    /// [`Fault::Stopped`], [`Fault::Damaged`].
    pub fn query_transfers(&self, filter: &QueryFilter) -> LedgerResult<Vec<Transfer>> {
        history::query(self, filter)
    }

    /// Moves an in-memory ledger's clock on, and answers it.
    ///
    /// # Errors
    /// [`Fault::ClockIsNotOurs`] for a durable ledger, [`Fault::ClockAtItsEnd`].
    pub fn tick(&self, nanoseconds: u64) -> LedgerResult<Timestamp> {
        match &self.backend {
            Backend::Memory(memory) => lock(memory).tick(nanoseconds),
            Backend::Durable(_) => Err(LedgerError::ClockIsNotOurs),
        }
    }

    /// What the next event's stamp will be above.
    pub fn clock(&self) -> Timestamp {
        match &self.backend {
            Backend::Memory(memory) => lock(memory).clock(),
            Backend::Durable(durable) => durable.clock(),
        }
    }

    /// What opening the directory found; nothing for an in-memory ledger.
    pub fn recovery(&self) -> Recovery {
        match &self.backend {
            Backend::Memory(_) => Recovery::default(),
            Backend::Durable(durable) => durable.recovery(),
        }
    }

    /// Entries of the log that were no commands, as release 0.1.0 took some in: nothing of them was done. Told as long as the log
    /// still has them.
    pub fn unreadable_entries(&self) -> &[MalformedEntry] {
        match &self.backend {
            Backend::Memory(_) => &[],
            Backend::Durable(durable) => durable.unreadable(),
        }
    }

    /// Commands that failed an assertion of a release, and were passed over: nothing of them was done. Of a day-end, one loan or deposit was
    /// set aside. There should be none; see [`passed_over`].
    pub fn passed_over(&self) -> Vec<SkippedCommand> {
        match &self.backend {
            Backend::Memory(_) => Vec::new(),
            Backend::Durable(durable) => durable.skipped(),
        }
    }

    /// Adds the whole journal up again and looks at every invariant. Commands go on meanwhile; they wait while the book is compared with
    /// the sums, some hundred nanoseconds an account, and then between pieces of the loans.
    ///
    /// # Errors
    /// [`Fault::Stopped`]. What is wrong with the books is in [`Audit::faults`].
    pub fn audit(&self) -> LedgerResult<Audit> {
        match &self.backend {
            Backend::Memory(memory) => {
                let guard = lock_and_expire(memory)?;
                audit::audit_book(&guard.book).check_loans(|first| Ok(audit::audit_loan_batch(&guard.book, first)))
            }
            Backend::Durable(durable) => {
                let mut sealed = durable.read(SealedAudit::new)?;
                loop {
                    let known = sealed.known_accounts();
                    let position = durable.read(move |shard| shard.audit_place(known))?;
                    if !sealed.add_up(&position) {
                        break;
                    }
                }
                let audit = durable.read(move |shard| sealed.finish(shard))?;
                audit.check_loans(|first| durable.read(move |shard| shard.audit_lives(first)))
            }
        }
    }

    /// One number for all the books: the SHA-256 of every balance, loan and agreement. Two ledgers that hold the same have the same.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn digest(&self) -> LedgerResult<[u8; 32]> {
        match &self.backend {
            Backend::Memory(memory) => Ok(digest::digest(&lock_and_expire(memory)?.book, &[])),
            Backend::Durable(durable) => durable.read(Shard::digest),
        }
    }

    /// All records of a range as of now; see [`export::export`].
    ///
    /// # Errors
    /// As there.
    pub fn export(&self, request: export::ExportRequest) -> LedgerResult<export::Export<'_>> {
        export::export(self, request)
    }

    /// Moves sealed segments whose records are all older than `before` into the journal's archive, oldest first. It
    /// may run beside everything else, and be interrupted at any moment. Answers how many were moved.
    ///
    /// # Errors
    /// [`Fault::Damaged`], where one is damaged or missing: it is left where it is, and those behind it too.
    pub fn archive_before(&self, before: Timestamp, mut on_archived: impl FnMut(u32)) -> LedgerResult<u32> {
        let Backend::Durable(durable) = &self.backend else { return Ok(0) };
        let mut count = 0;
        for number in 0..durable.journal().chunks() {
            let outcome = durable.journal().archive_segment(number, before);
            match outcome.map_err(|error| LedgerError::Damaged(error::error_message(&error)))? {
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

    /// The first stamp of a business date, where it has begun.
    ///
    /// # Errors
    /// [`Fault::Stopped`].
    pub fn begin_of(&self, date: BusinessDate) -> LedgerResult<Timestamp> {
        let period = Period::Booked { first: date, last: date };
        self.look(move |book| statement::timestamps(&period, book).0)
    }

    /// Who asked for transfers; see [`actor::asked_by`].
    ///
    /// # Errors
    /// As there.
    pub fn asked_by(&self, ids: &[TransferId]) -> LedgerResult<Vec<Option<String>>> {
        Ok(default_to_local(actor::requested_by(self, ids)?))
    }

    /// Who opened accounts; see [`actor::opened_by`].
    ///
    /// # Errors
    /// As there.
    pub fn opened_by(&self, ids: &[AccountId]) -> LedgerResult<Vec<Option<String>>> {
        Ok(default_to_local(actor::opened_by(self, ids)?))
    }

    /// The tree over all records as of now; see [`proof::record_tree`].
    ///
    /// # Errors
    /// As there.
    pub fn record_tree(&self) -> LedgerResult<proof::RecordTree<'_>> {
        proof::record_tree(self)
    }

    /// What a digest says of this moment; see [`proof::history_head`].
    ///
    /// # Errors
    /// As there.
    pub fn history_head(&self, content: proof::Content) -> LedgerResult<proof::HistoryHead> {
        let identity = match &self.backend {
            Backend::Memory(_) => 0,
            Backend::Durable(durable) => durable.identity(),
        };
        proof::history_head(self, identity, content)
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{skipped as passed_over, AuditPosition as AuditPlace, LedgerResult as Answer, LedgerError as Fault, FeedRequest as FeedAsked, TIMESTAMP_MAX as STAMP_MAX, Timestamp as Stamp, Rejected as Refused, SkippedCommand as PassedOver, MalformedEntry as UnreadableEntry, StatementQuery as StatementAsked, TurnoverQuery as TurnoverAsked};
