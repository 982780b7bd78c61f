//! Carries out what of a file is due: reads it from its beginning, passes over what has its outcome, and sends the rest
//! in full commands, a few under way at once.
//!
//! A run is stopped at any moment and begun again: what was sent answers as the first time. Every second (and at the
//! end) the outcomes so far are made durable, then the registry is told; its answer says whether the file was
//! cancelled.
//!
//! **All or none.** A file that is taken as a whole goes as one linked command where that holds it. A larger one is run
//! twice: first everything is reserved, and the registry decides, once, whether all is posted or all let go; the second
//! pass does that. See `Pass`.
//!
//! **The window.** A few commands are under way at once, of a size that keeps a customer's own transfer waiting behind a
//! millisecond or two of a file, not behind the file: see [`Room`]. While others pay, it steps back (`pace.rs`).

mod collect;

use crate::ledger::{LedgerError, ItemCommands, PaymentLedger, BatchLimits, PendingOutcomes};
use crate::booking_dates;
use crate::ids::FileIds;
use crate::item::{Operation, DUE, FileElement, Item, ItemSource, Sum};
use crate::item_hash::hash;
use crate::item_outcomes::Spool;
use crate::outcome::{ItemStatus, Outcome, IsoStatus};
use crate::throttle::Throttle;
use crate::plan::Planner;
use crate::reason::{FileError, Reason};
use crate::rules::{PastDates, Rules};
pub(crate) use collect::is_attempt;
use collect::is_insufficient_funds;
use fen_book::batches::{Acceptance, BatchEntry, BatchOrder, BatchProgress, BatchState, Decision, Next};
use fen_book::loan::holidays::Holidays;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Account, Amount, BusinessDate, CreateTransferStatus, EVENTS_MAX, Timestamp, Transfer, TransferFlags,
};
use fen_terms::Day;
use std::collections::{HashSet, VecDeque};
use std::time::Duration;
use std::{fmt, io};
use tokio::time::Instant;

/// How often outcomes are made durable and the registry is told.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Why a run ended before its end.
#[derive(Debug)]
pub enum RunError {
    /// The file is not what was checked.
    File(FileError),
    /// The books could not be asked; the same run may be begun again.
    Ledger(LedgerError),
    /// The outcomes could not be kept; the same run may be begun again.
    Spool(io::Error),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(error) => error.fmt(f),
            Self::Ledger(error) => error.fmt(f),
            Self::Spool(error) => write!(f, "the outcomes cannot be kept: {error}"),
        }
    }
}

impl std::error::Error for RunError {}

impl From<FileError> for RunError {
    fn from(error: FileError) -> Self {
        Self::File(error)
    }
}

impl From<LedgerError> for RunError {
    fn from(error: LedgerError) -> Self {
        Self::Ledger(error)
    }
}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> Self {
        Self::Spool(error)
    }
}

/// What a run needs beside the books.
pub struct FileRun<'a> {
    /// The file's entry in the registry.
    pub entry: &'a BatchEntry,
    /// The rules that it was taken under.
    pub rules: &'a Rules,
    /// Items that stand in it twice, as the check found them, unless its source tells them.
    pub duplicates: &'a HashSet<u64>,
    /// The day, where the books know none.
    pub today: Day,
}

/// How a run ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RunResult {
    /// Where the file stands now.
    pub state: BatchState,
    /// How far it is.
    pub progress: BatchProgress,
    /// The next day on which something is to be done.
    pub next_on: Option<Day>,
}

/// What a run does with each item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ItemPass {
    /// What it asks for.
    Execute,
    /// Reserves its money, until one can't be reserved.
    Hold,
    /// Posts what is reserved.
    Post,
    /// Lets go what is reserved. What may have been reserved without anybody having kept it is reserved once more
    /// first, so that a command that is late finds its ids used.
    Void,
}

impl ItemPass {
    fn of(entry: &BatchEntry) -> Self {
        match (entry.file.acceptance, entry.state) {
            (Acceptance::Held, BatchState::Posts) => Self::Post,
            (Acceptance::Held, BatchState::Voids) => Self::Void,
            // Done before: what it came to is gathered again.
            (Acceptance::Held, BatchState::Done | BatchState::Cancelled) => {
                if entry.progress.taken > 0 {
                    Self::Post
                } else {
                    Self::Void
                }
            }
            (Acceptance::Held, BatchState::AwaitsRelease | BatchState::GoesOn | BatchState::Waits) => {
                Self::Hold
            }
            (Acceptance::Items | Acceptance::Whole, _) => Self::Execute,
        }
    }
}

/// An item in a command under way.
pub(crate) struct SentItem {
    pub(crate) position: u64,
    pub(crate) item: Item,
    /// The id under which it was or will be asked for first.
    pub(crate) id: u128,
    /// What it came to so far.
    pub(crate) previous: Outcome,
}

/// A place in a chunk.
enum ChunkItem {
    /// Part of the command.
    Requested(SentItem),
    /// Was short on an earlier day: what is missing is asked for when the command has its answers.
    Retry(SentItem),
    /// Decided without asking: where it stands, its currency, and what it came to.
    Decided(u64, u32, Outcome),
}

/// A command in the making.
#[derive(Default)]
struct Chunk {
    entries: Vec<ChunkItem>,
    openings: Vec<Account>,
    /// Sent first; nobody waits for what they come to.
    pre_holds: Vec<Transfer>,
    transfers: Vec<Transfer>,
    loan_operations: Vec<fen_book::loan::order::LoanOrder>,
}

impl Chunk {
    /// Whether it should go; a file that is taken as a whole goes in one command.
    fn is_full(&self, acceptance: Acceptance, limits: BatchLimits) -> bool {
        let transfers_max = if acceptance == Acceptance::Whole { limits.chain } else { limits.transfers };
        self.transfers.len() >= transfers_max
            || self.loan_operations.len() >= limits.orders
            || self.entries.len() >= EVENTS_MAX
    }
}

/// A command that has no answer yet.
struct InFlight<'a> {
    entries: Vec<ChunkItem>,
    pre_holds: Option<PendingOutcomes<'a>>,
    sent: PendingOutcomes<'a>,
}

pub(crate) struct RunContext<'a, B: PaymentLedger + ?Sized> {
    pub(crate) books: &'a B,
    pub(crate) job: &'a FileRun<'a>,
    pub(crate) planner: Planner<'a>,
    spool: &'a mut Spool,
    pass: ItemPass,
    limits: BatchLimits,
    chunk: Chunk,
    in_flight: VecDeque<InFlight<'a>>,
    pace: Throttle,
    progress: BatchProgress,
    pub(crate) holidays: Holidays,
    /// The next day on which an item that is open is to be done.
    pub(crate) next_due_on: Option<Day>,
    seen_duplicates: HashSet<String>,
    last_report: Instant,
    /// Where the file stands, as the registry said last.
    state: BatchState,
}

/// Carries out what of a file is due. `watch` is told how far it is, after every command.
///
/// # Errors
/// See [`RunFault`]. What was done before is kept.
pub fn run<B: PaymentLedger + ?Sized>(
    books: &B,
    job: &FileRun<'_>,
    source: &mut dyn ItemSource,
    spool: &mut Spool,
    on_progress: &mut dyn FnMut(&BatchProgress),
) -> Result<RunResult, RunError> {
    let business_date = books.business_date()?;
    let file = &job.entry.file;
    let today = business_date.and_then(|date| Day::from_number(date.get()));
    let today = today.unwrap_or_else(|| booking_dates::initial_business_date(file, job.rules, job.today));
    let open_flags = job.rules.open_flags().map_err(LedgerError::Other)?;
    let planner = Planner {
        rules: job.rules,
        ids: FileIds::from_key(file.key),
        today,
        has_business_date: business_date.is_some(),
        open_flags,
    };
    let mut run = RunContext {
        books,
        job,
        planner,
        spool,
        pass: ItemPass::of(job.entry),
        limits: books.batch_limits(),
        holidays: job.rules.holidays().map_err(LedgerError::Other)?,
        chunk: Chunk::default(),
        in_flight: VecDeque::new(),
        pace: Throttle::new(books.command_count()),
        progress: BatchProgress::default(),
        next_due_on: None,
        seen_duplicates: HashSet::new(),
        last_report: Instant::now(),
        state: job.entry.state,
    };
    let next_on = Day::from_number(job.entry.next_on.get()).filter(|day| *day > today);
    if let Some(day) = next_on.filter(|_| !run.state.is_decided() && !run.has_ended()) {
        run.progress = job.entry.progress;
        run.next_due_on = Some(day);
        return run.finish(on_progress);
    }
    run.spool.rewind()?;
    let mut position = 0;
    while let Some(element) = source.next_element()? {
        let FileElement::Item(item) = element else { continue };
        run.item(item, position)?;
        position += 1;
        if run.chunk.is_full(file.acceptance, run.limits) {
            run.send()?;
            on_progress(&run.progress);
            if run.must_stop() {
                break;
            }
        }
    }
    run.finish(on_progress)
}

impl<'a, B: PaymentLedger + ?Sized> RunContext<'a, B> {
    /// Whether the file was done before this run, which gathers what its items came to.
    pub(crate) fn has_ended(&self) -> bool {
        self.job.entry.state.has_ended()
    }

    /// Whether it was cancelled before this run: what was done by then is gathered, and the rest stays open.
    pub(crate) fn was_cancelled(&self) -> bool {
        self.job.entry.state == BatchState::Cancelled
    }

    /// Whether the rest of the file is not looked at: it was cancelled meanwhile, or one item of the whole can't be reserved.
    fn must_stop(&self) -> bool {
        let is_rejected =
            self.pass == ItemPass::Hold && (self.progress.refused > 0 || self.state.is_decided());
        is_rejected || (self.state == BatchState::Cancelled && !self.was_cancelled())
    }

    /// Puts an item into the chunk, unless it has its outcome.
    fn item(&mut self, item: Item, position: u64) -> Result<(), RunError> {
        let previous = self.spool.get(position)?;
        let is_duplicate = item.name().filter(|_| item.disambiguator.is_none()).is_some_and(|name| {
            self.job.duplicates.contains(&hash(name)) && !self.seen_duplicates.insert(name.to_owned())
        });
        let is_already_held = self.pass == ItemPass::Hold && previous.status == ItemStatus::Held;
        if previous.is_final() || is_already_held {
            self.tally(item.ledger, &previous);
            return Ok(());
        }
        let decided = match &item.error {
            Some(error) => Some(Outcome::rejected(error.reason)),
            None if is_duplicate => Some(Outcome::rejected(Reason::EndToEndDuplicate)),
            None if self.state.is_decided() || self.has_ended() => None,
            None => self.outcome_by_date(&item),
        };
        if let Some(outcome) = decided {
            self.chunk.entries.push(ChunkItem::Decided(position, item.ledger, outcome));
            return Ok(());
        }
        self.enqueue(item, position, previous)
    }

    /// What an item's day decides: it is for later, or too late.
    fn outcome_by_date(&mut self, item: &Item) -> Option<Outcome> {
        let on = self.holidays.rolled(item.on?);
        if on > self.planner.today {
            self.next_due_on = Some(self.next_due_on.map_or(on, |next_due_on| next_due_on.min(on)));
            return Some(Outcome::default());
        }
        let is_late = on < self.planner.today && self.job.rules.dates.past == PastDates::Refuse;
        is_late.then(|| Outcome::rejected(Reason::DateInvalid))
    }

    /// Items of one kind share a command; where the kind changes, the command goes, so that the file's order is kept.
    fn enqueue(&mut self, item: Item, position: u64, previous: Outcome) -> Result<(), RunError> {
        let is_transfer = item.operation == Operation::Transfer;
        let kind_changes =
            if is_transfer { !self.chunk.loan_operations.is_empty() } else { !self.chunk.transfers.is_empty() };
        if kind_changes {
            self.send()?;
        }
        self.chunk.openings.extend(self.planner.account_to_open(&item));
        let sent_item = SentItem { id: self.planner.ids.item(&item, position), position, previous, item };
        if previous.status == ItemStatus::Short {
            self.chunk.entries.push(ChunkItem::Retry(sent_item));
            return Ok(());
        }
        let (planner, source_item) = (&self.planner, &sent_item.item);
        match self.pass {
            ItemPass::Execute if is_transfer => self.chunk.transfers.push(planner.transfer(source_item, sent_item.id)),
            ItemPass::Execute => self.chunk.loan_operations.push(planner.loan_command(source_item, sent_item.id, source_item.amount)),
            ItemPass::Hold => self.chunk.transfers.push(planner.hold(source_item, sent_item.id)),
            ItemPass::Post => self.chunk.transfers.push(planner.post(source_item, sent_item.id)),
            ItemPass::Void => {
                if previous.status == ItemStatus::Open {
                    self.chunk.pre_holds.push(planner.hold(source_item, sent_item.id));
                }
                self.chunk.transfers.push(Planner::void(sent_item.id));
            }
        }
        self.chunk.entries.push(ChunkItem::Requested(sent_item));
        Ok(())
    }

    /// Sends the chunk; where too many are under way, waits for the first of them.
    fn send(&mut self) -> Result<(), RunError> {
        let mut chunk = std::mem::take(&mut self.chunk);
        if self.job.entry.file.acceptance == Acceptance::Whole && !self.recover_applied_chain(&mut chunk)? {
            let count = chunk.transfers.len();
            for transfer in chunk.transfers.iter_mut().take(count.saturating_sub(1)) {
                transfer.flags = TransferFlags::LINKED;
            }
        }
        if self.was_cancelled() || (self.has_ended() && !chunk.loan_operations.is_empty()) {
            self.retain_applied(&mut chunk)?;
        }
        let work = if chunk.loan_operations.is_empty() {
            ItemCommands::Transfers(chunk.transfers)
        } else {
            ItemCommands::Orders(chunk.loan_operations)
        };
        let has_work = chunk.entries.iter().any(|chunk_item| matches!(chunk_item, ChunkItem::Requested(_)));
        let books = self.books;
        let in_flight_max = self.pace.in_flight_max(books.command_count(), self.limits);
        let mut pre_holds = None;
        if !chunk.pre_holds.is_empty() {
            let openings = std::mem::take(&mut chunk.openings);
            pre_holds = Some(books.send(openings, ItemCommands::Transfers(chunk.pre_holds))?);
        }
        let sent: PendingOutcomes<'a> =
            if has_work { books.send(chunk.openings, work)? } else { Box::new(|| Ok(Vec::new())) };
        self.in_flight.push_back(InFlight { entries: chunk.entries, pre_holds, sent });
        while self.in_flight.len() >= in_flight_max {
            self.settle_one()?;
        }
        if self.last_report.elapsed() >= REPORT_INTERVAL {
            self.report(Next::GoesOn)?;
        }
        self.pace.pause(|| books.command_count());
        Ok(())
    }

    /// Whether a file that goes as one linked command was done before, by a run that did not live to keep what it came to.
    /// Asked again, a chain whose members exist would be refused.
    fn recover_applied_chain(&self, chunk: &mut Chunk) -> Result<bool, RunError> {
        let ids: Vec<u128> = chunk.transfers.iter().map(|transfer| transfer.id.get()).collect();
        let done: Option<Vec<_>> = self.books.executed_at(&ids)?.into_iter().collect();
        // Where only some exist, somebody else took their ids: the chain is asked, and refused.
        let Some(timestamps) = done.filter(|timestamps| !timestamps.is_empty()) else { return Ok(false) };
        let mut timestamps = timestamps.into_iter();
        for chunk_item in &mut chunk.entries {
            let ChunkItem::Requested(sent_item) = chunk_item else { continue };
            let status = ItemStatus::Transfer(CreateTransferStatus::Created);
            let timestamp = timestamps.next().expect("each transfer asked has its stamp");
            let outcome = Outcome { status, timestamp, moved: sent_item.item.amount };
            *chunk_item = ChunkItem::Decided(sent_item.position, sent_item.item.ledger, outcome);
        }
        chunk.transfers.clear();
        Ok(true)
    }

    /// Of a file that has ended, asks again only for what the books have, which answers as the first time. What they do not
    /// have was refused, whatever they would say today: unlike a transfer's, a loan event's id is free again after most
    /// refusals. Or the file was cancelled before it.
    fn retain_applied(&self, chunk: &mut Chunk) -> Result<(), RunError> {
        let requested_ids = chunk.entries.iter().filter_map(|chunk_item| match chunk_item {
            ChunkItem::Requested(requested_ids) => Some(requested_ids.id),
            ChunkItem::Retry(_) | ChunkItem::Decided(..) => None,
        });
        let done = self.books.executed_at(&requested_ids.collect::<Vec<u128>>())?;
        chunk.openings.clear();
        let [mut operation_results, mut transfer_results] = [done.iter(), done.iter()];
        chunk.loan_operations.retain(|_| operation_results.next().is_some_and(Option::is_some));
        chunk.transfers.retain(|_| transfer_results.next().is_some_and(Option::is_some));
        let mut results = done.into_iter();
        let is_collected = self.job.rules.collect.allows_partial_or_retry();
        let entries = std::mem::take(&mut chunk.entries).into_iter();
        let retained = entries.map(|chunk_item| match chunk_item {
            ChunkItem::Requested(requested_ids) if results.next().flatten().is_some() => ChunkItem::Requested(requested_ids),
            // What later attempts took, the loan tells.
            ChunkItem::Requested(requested_ids) if requested_ids.item.operation == Operation::Repay && is_collected => {
                ChunkItem::Retry(requested_ids)
            }
            ChunkItem::Requested(requested_ids) => {
                let is_open = self.was_cancelled();
                let outcome =
                    if is_open { Outcome::default() } else { Outcome::rejected(Reason::NotSpecified) };
                ChunkItem::Decided(requested_ids.position, requested_ids.item.ledger, outcome)
            }
            ChunkItem::Retry(_) | ChunkItem::Decided(..) => chunk_item,
        });
        chunk.entries = retained.collect();
        Ok(())
    }

    /// Waits for the oldest command, and keeps what its items came to.
    fn settle_one(&mut self) -> Result<(), RunError> {
        let Some(InFlight { entries, pre_holds, sent }) = self.in_flight.pop_front() else { return Ok(()) };
        let mut held = match pre_holds {
            Some(pre_holds) => pre_holds()?.into_iter(),
            None => Vec::new().into_iter(),
        };
        let mut results = sent()?.into_iter();
        let mut outcomes = Vec::with_capacity(entries.len());
        for chunk_item in entries {
            let (position, ledger, outcome) = match chunk_item {
                ChunkItem::Decided(position, ledger, outcome) => (position, ledger, outcome),
                ChunkItem::Retry(sent_item) => (sent_item.position, sent_item.item.ledger, self.collect(&sent_item)?),
                ChunkItem::Requested(sent_item) => {
                    let result = results.next().expect("every event of a command has its answer");
                    let is_held_again =
                        self.pass == ItemPass::Void && sent_item.previous.status == ItemStatus::Open;
                    let hold = if is_held_again { held.next().map(|result| result.status) } else { None };
                    (sent_item.position, sent_item.item.ledger, self.outcome(&sent_item, result, hold)?)
                }
            };
            self.tally(ledger, &outcome);
            if outcome.status != ItemStatus::Open {
                outcomes.push((position, outcome));
            }
        }
        self.spool.put(&outcomes)?;
        Ok(())
    }

    fn outcome(
        &mut self,
        sent_item: &SentItem,
        result: fen_book::Outcome<ItemStatus>,
        hold: Option<ItemStatus>,
    ) -> Result<Outcome, RunError> {
        let (status, timestamp) = (result.status, result.timestamp);
        let rule = self.job.rules.collect;
        let is_settled = status.iso_status() == IsoStatus::Settled;
        if sent_item.item.amount == DUE {
            // Where the account is empty behind it, only a part of what was due may have been there.
            let is_open = is_insufficient_funds(status)
                || (is_settled && self.books.available(sent_item.item.debit, sent_item.item.loan_id)? == Some(0));
            if self.pass == ItemPass::Execute && rule.allows_partial_or_retry() && is_open {
                let outcome = self.collect(sent_item)?;
                // What the first order took is the latest, unless more came since.
                let first_is_latest = is_settled && outcome.timestamp.is_zero();
                return Ok(if first_is_latest { Outcome { timestamp, ..outcome } } else { outcome });
            }
            return self.due_repayment_outcome(sent_item, status, timestamp);
        }
        match self.pass {
            ItemPass::Execute if is_insufficient_funds(status) && sent_item.item.operation == Operation::Repay && rule.allows_partial_or_retry() => {
                return self.collect(sent_item);
            }
            ItemPass::Hold if is_settled => return Ok(Outcome { status: ItemStatus::Held, timestamp, moved: 0 }),
            ItemPass::Execute | ItemPass::Hold | ItemPass::Post => {}
            ItemPass::Void => {
                let batch_status = if self.job.entry.cancelled_by.is_empty() {
                    ItemStatus::Rejected(Reason::SettlementFailed)
                } else {
                    ItemStatus::Rejected(Reason::Cancelled)
                };
                let item_status = hold.filter(|hold| hold.iso_status() == IsoStatus::Rejected);
                return Ok(Outcome { status: item_status.unwrap_or(batch_status), timestamp, moved: 0 });
            }
        }
        Ok(Outcome { status, timestamp, moved: if is_settled { sent_item.item.amount } else { 0 } })
    }

    /// What a repayment of whatever was due came to: the loan tells how much that was.
    fn due_repayment_outcome(&self, sent_item: &SentItem, status: ItemStatus, timestamp: Timestamp) -> Result<Outcome, RunError> {
        if status == ItemStatus::Loan(LoanStatus::AmountMustNotBeZero.number()) {
            return Ok(Outcome { status: ItemStatus::NothingDue, timestamp, moved: 0 });
        }
        let mut moved = 0;
        if status.iso_status() == IsoStatus::Settled {
            let taken = self.books.collected(sent_item.item.loan_id, &[sent_item.id])?;
            moved = taken.amounts.into_iter().flatten().sum();
        }
        Ok(Outcome { status, timestamp, moved })
    }

    fn tally(&mut self, ledger: u32, outcome: &Outcome) {
        let category = outcome.status.iso_status();
        // A file that was cancelled stands behind what was done of it.
        self.progress.position += u64::from(category != IsoStatus::Pending || !self.was_cancelled());
        match category {
            IsoStatus::Pending => {}
            IsoStatus::Settled | IsoStatus::Changed => self.progress.taken += 1,
            IsoStatus::Rejected => self.progress.refused += 1,
        }
        // Of several currencies it is a control sum, as the file's own is.
        let moved = if self.job.entry.file.ledger.is_zero() {
            Sum::of(outcome.moved, ledger).unwrap_or_default().0
        } else {
            outcome.moved
        };
        self.progress.taken_sum = Amount::new(self.progress.taken_sum.get().saturating_add(moved));
    }

    /// Outcomes first, then the registry: it never knows more than is kept.
    fn report(&mut self, next: Next) -> Result<(), RunError> {
        self.spool.sync()?;
        let command = BatchOrder::Report { key: self.job.entry.file.key, progress: self.progress, next };
        self.send_to_registry(&command)?;
        self.last_report = Instant::now();
        Ok(())
    }

    fn send_to_registry(&mut self, command: &BatchOrder) -> Result<(), RunError> {
        let reply = self.books.registry(command)?;
        self.state = reply.entry.map_or(BatchState::Cancelled, |entry| entry.state);
        Ok(())
    }

    fn finish(mut self, on_progress: &mut dyn FnMut(&BatchProgress)) -> Result<RunResult, RunError> {
        if !self.must_stop() && !self.chunk.entries.is_empty() {
            self.send()?;
        }
        while !self.in_flight.is_empty() {
            self.settle_one()?;
            on_progress(&self.progress);
        }
        let next = match self.next_due_on {
            Some(day) => Next::WaitsFor(BusinessDate::new(day.number())),
            None => Next::Done,
        };
        if self.pass == ItemPass::Hold && self.next_due_on.is_none() {
            self.decide()?;
        } else {
            self.report(next)?;
        }
        Ok(RunResult { state: self.state, progress: self.progress, next_on: self.next_due_on })
    }

    /// Everything was reserved, or something could not be. What the registry heard first is what happens, whichever run
    /// said it.
    fn decide(&mut self) -> Result<(), RunError> {
        self.spool.sync()?;
        if self.state.is_decided() || self.state.has_ended() {
            return Ok(());
        }
        let file = &self.job.entry.file;
        let all_reserved = self.progress.refused == 0 && self.progress.position == file.items;
        let decision = if all_reserved { Decision::Post } else { Decision::Void };
        self.send_to_registry(&BatchOrder::Decide { key: file.key, decision })
    }
}
