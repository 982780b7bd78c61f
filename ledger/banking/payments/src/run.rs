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

use crate::books::{BooksFault, ItemCommands, PaymentBooks, Room, Sent};
use crate::days;
use crate::ids::FileIds;
use crate::item::{Act, DUE, FilePiece, Item, ItemSource, Sum};
use crate::item_hash::hash;
use crate::item_outcomes::Spool;
use crate::outcome::{ItemStatus, Outcome, Word};
use crate::pace::RunPace;
use crate::plan::Planner;
use crate::reason::{FileFault, Reason};
use crate::rules::{PastDates, Rules};
pub(crate) use collect::is_attempt;
use collect::is_short;
use fen_book::batches::{Acceptance, BatchEntry, BatchOrder, BatchProgress, BatchState, Decision, Next};
use fen_book::loan::holidays::Holidays;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Account, Amount, BusinessDate, CreateTransferStatus, EVENTS_MAX, Stamp, Transfer, TransferFlags,
};
use fen_terms::Day;
use std::collections::{HashSet, VecDeque};
use std::time::Duration;
use std::{fmt, io};
use tokio::time::Instant;

/// How often outcomes are made durable and the registry is told.
const REPORT_EVERY: Duration = Duration::from_secs(1);

/// Why a run ended before its end.
#[derive(Debug)]
pub enum RunFault {
    /// The file is not what was checked.
    File(FileFault),
    /// The books could not be asked; the same run may be begun again.
    Books(BooksFault),
    /// The outcomes could not be kept; the same run may be begun again.
    Spool(io::Error),
}

impl fmt::Display for RunFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(fault) => fault.fmt(f),
            Self::Books(fault) => fault.fmt(f),
            Self::Spool(fault) => write!(f, "the outcomes cannot be kept: {fault}"),
        }
    }
}

impl std::error::Error for RunFault {}

impl From<FileFault> for RunFault {
    fn from(fault: FileFault) -> Self {
        Self::File(fault)
    }
}

impl From<BooksFault> for RunFault {
    fn from(fault: BooksFault) -> Self {
        Self::Books(fault)
    }
}

impl From<io::Error> for RunFault {
    fn from(fault: io::Error) -> Self {
        Self::Spool(fault)
    }
}

/// What a run needs beside the books.
pub struct FileRun<'a> {
    /// The file's entry in the registry.
    pub entry: &'a BatchEntry,
    /// The rules that it was taken under.
    pub rules: &'a Rules,
    /// Items that stand in it twice, as the check found them, unless its source tells them.
    pub twice: &'a HashSet<u64>,
    /// The day, where the books know none.
    pub today: Day,
}

/// How a run ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ended {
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
    Do,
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
            (Acceptance::Items | Acceptance::Whole, _) => Self::Do,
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
    pub(crate) before: Outcome,
}

/// A place in a chunk.
enum ChunkItem {
    /// Part of the command.
    Asked(SentItem),
    /// Was short on an earlier day: what is missing is asked for when the command has its answers.
    Again(SentItem),
    /// Decided without asking: where it stands, its currency, and what it came to.
    Decided(u64, u32, Outcome),
}

/// A command in the making.
#[derive(Default)]
struct Chunk {
    places: Vec<ChunkItem>,
    openings: Vec<Account>,
    /// Sent first; nobody waits for what they come to.
    before: Vec<Transfer>,
    transfers: Vec<Transfer>,
    orders: Vec<fen_book::loan::order::LoanOrder>,
}

impl Chunk {
    /// Whether it should go; a file that is taken as a whole goes in one command.
    fn is_full(&self, acceptance: Acceptance, room: Room) -> bool {
        let transfers_max = if acceptance == Acceptance::Whole { room.chain } else { room.transfers };
        self.transfers.len() >= transfers_max
            || self.orders.len() >= room.orders
            || self.places.len() >= EVENTS_MAX
    }
}

/// A command that has no answer yet.
struct UnderWay<'a> {
    places: Vec<ChunkItem>,
    before: Option<Sent<'a>>,
    sent: Sent<'a>,
}

pub(crate) struct RunContext<'a, B: PaymentBooks + ?Sized> {
    pub(crate) books: &'a B,
    pub(crate) job: &'a FileRun<'a>,
    pub(crate) planner: Planner<'a>,
    spool: &'a mut Spool,
    pass: ItemPass,
    room: Room,
    chunk: Chunk,
    under_way: VecDeque<UnderWay<'a>>,
    pace: RunPace,
    progress: BatchProgress,
    pub(crate) holidays: Holidays,
    /// The next day on which an item that is open is to be done.
    pub(crate) later: Option<Day>,
    seen_twice: HashSet<String>,
    reported: Instant,
    /// Where the file stands, as the registry said last.
    state: BatchState,
}

/// Carries out what of a file is due. `watch` is told how far it is, after every command.
///
/// # Errors
/// See [`RunFault`]. What was done before is kept.
pub fn run<B: PaymentBooks + ?Sized>(
    books: &B,
    job: &FileRun<'_>,
    source: &mut dyn ItemSource,
    spool: &mut Spool,
    watch: &mut dyn FnMut(&BatchProgress),
) -> Result<Ended, RunFault> {
    let known = books.business_date()?;
    let file = &job.entry.file;
    let today = known.and_then(|date| Day::from_number(date.get()));
    let today = today.unwrap_or_else(|| days::first_of_books(file, job.rules, job.today));
    let open_flags = job.rules.open_flags().map_err(BooksFault::Other)?;
    let planner = Planner {
        rules: job.rules,
        names: FileIds::of_key(file.key),
        today,
        has_day: known.is_some(),
        open_flags,
    };
    let mut run = RunContext {
        books,
        job,
        planner,
        spool,
        pass: ItemPass::of(job.entry),
        room: books.room(),
        holidays: job.rules.holidays().map_err(BooksFault::Other)?,
        chunk: Chunk::default(),
        under_way: VecDeque::new(),
        pace: RunPace::new(books.commands()),
        progress: BatchProgress::default(),
        later: None,
        seen_twice: HashSet::new(),
        reported: Instant::now(),
        state: job.entry.state,
    };
    let next_on = Day::from_number(job.entry.next_on.get()).filter(|day| *day > today);
    if let Some(day) = next_on.filter(|_| !run.state.is_decided() && !run.has_ended()) {
        run.progress = job.entry.progress;
        run.later = Some(day);
        return run.end(watch);
    }
    run.spool.rewind()?;
    let mut position = 0;
    while let Some(piece) = source.next_piece()? {
        let FilePiece::Item(item) = piece else { continue };
        run.item(item, position)?;
        position += 1;
        if run.chunk.is_full(file.acceptance, run.room) {
            run.send()?;
            watch(&run.progress);
            if run.must_stop() {
                break;
            }
        }
    }
    run.end(watch)
}

impl<'a, B: PaymentBooks + ?Sized> RunContext<'a, B> {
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
        let is_refused =
            self.pass == ItemPass::Hold && (self.progress.refused > 0 || self.state.is_decided());
        is_refused || (self.state == BatchState::Cancelled && !self.was_cancelled())
    }

    /// Puts an item into the chunk, unless it has its outcome.
    fn item(&mut self, item: Item, position: u64) -> Result<(), RunFault> {
        let before = self.spool.get(position)?;
        let is_twice = item.name().filter(|_| item.told_apart.is_none()).is_some_and(|name| {
            self.job.twice.contains(&hash(name)) && !self.seen_twice.insert(name.to_owned())
        });
        let is_kept = self.pass == ItemPass::Hold && before.status == ItemStatus::Held;
        if before.is_final() || is_kept {
            self.tally(item.ledger, &before);
            return Ok(());
        }
        let decided = match &item.fault {
            Some(fault) => Some(Outcome::refused(fault.reason)),
            None if is_twice => Some(Outcome::refused(Reason::EndToEndDuplicate)),
            None if self.state.is_decided() || self.has_ended() => None,
            None => self.by_its_day(&item),
        };
        if let Some(outcome) = decided {
            self.chunk.places.push(ChunkItem::Decided(position, item.ledger, outcome));
            return Ok(());
        }
        self.ask(item, position, before)
    }

    /// What an item's day decides: it is for later, or too late.
    fn by_its_day(&mut self, item: &Item) -> Option<Outcome> {
        let on = self.holidays.rolled(item.on?);
        if on > self.planner.today {
            self.later = Some(self.later.map_or(on, |later| later.min(on)));
            return Some(Outcome::default());
        }
        let is_late = on < self.planner.today && self.job.rules.dates.past == PastDates::Refuse;
        is_late.then(|| Outcome::refused(Reason::DateInvalid))
    }

    /// Items of one kind share a command; where the kind changes, the command goes, so that the file's order is kept.
    fn ask(&mut self, item: Item, position: u64, before: Outcome) -> Result<(), RunFault> {
        let is_transfer = item.act == Act::Transfer;
        let is_other =
            if is_transfer { !self.chunk.orders.is_empty() } else { !self.chunk.transfers.is_empty() };
        if is_other {
            self.send()?;
        }
        self.chunk.openings.extend(self.planner.opening(&item));
        let asked = SentItem { id: self.planner.names.item(&item, position), position, before, item };
        if before.status == ItemStatus::Short {
            self.chunk.places.push(ChunkItem::Again(asked));
            return Ok(());
        }
        let (planner, asked_for) = (&self.planner, &asked.item);
        match self.pass {
            ItemPass::Do if is_transfer => self.chunk.transfers.push(planner.transfer(asked_for, asked.id)),
            ItemPass::Do => self.chunk.orders.push(planner.order(asked_for, asked.id, asked_for.amount)),
            ItemPass::Hold => self.chunk.transfers.push(planner.hold(asked_for, asked.id)),
            ItemPass::Post => self.chunk.transfers.push(planner.post(asked_for, asked.id)),
            ItemPass::Void => {
                if before.status == ItemStatus::Open {
                    self.chunk.before.push(planner.hold(asked_for, asked.id));
                }
                self.chunk.transfers.push(Planner::void(asked.id));
            }
        }
        self.chunk.places.push(ChunkItem::Asked(asked));
        Ok(())
    }

    /// Sends the chunk; where too many are under way, waits for the first of them.
    fn send(&mut self) -> Result<(), RunFault> {
        let mut chunk = std::mem::take(&mut self.chunk);
        if self.job.entry.file.acceptance == Acceptance::Whole && !self.find_whole(&mut chunk)? {
            let count = chunk.transfers.len();
            for transfer in chunk.transfers.iter_mut().take(count.saturating_sub(1)) {
                transfer.flags = TransferFlags::LINKED;
            }
        }
        if self.was_cancelled() || (self.has_ended() && !chunk.orders.is_empty()) {
            self.keep_done(&mut chunk)?;
        }
        let work = if chunk.orders.is_empty() {
            ItemCommands::Transfers(chunk.transfers)
        } else {
            ItemCommands::Orders(chunk.orders)
        };
        let has_work = chunk.places.iter().any(|place| matches!(place, ChunkItem::Asked(_)));
        let books = self.books;
        let under_way_max = self.pace.under_way_max(books.commands(), self.room);
        let mut before = None;
        if !chunk.before.is_empty() {
            let openings = std::mem::take(&mut chunk.openings);
            before = Some(books.send(openings, ItemCommands::Transfers(chunk.before))?);
        }
        let sent: Sent<'a> =
            if has_work { books.send(chunk.openings, work)? } else { Box::new(|| Ok(Vec::new())) };
        self.under_way.push_back(UnderWay { places: chunk.places, before, sent });
        while self.under_way.len() >= under_way_max {
            self.settle_one()?;
        }
        if self.reported.elapsed() >= REPORT_EVERY {
            self.report(Next::GoesOn)?;
        }
        self.pace.rest(|| books.commands());
        Ok(())
    }

    /// Whether a file that goes as one linked command was done before, by a run that did not live to keep what it came to.
    /// Asked again, a chain whose members exist would be refused.
    fn find_whole(&self, chunk: &mut Chunk) -> Result<bool, RunFault> {
        let ids: Vec<u128> = chunk.transfers.iter().map(|transfer| transfer.id.get()).collect();
        let done: Option<Vec<_>> = self.books.done(&ids)?.into_iter().collect();
        // Where only some exist, somebody else took their ids: the chain is asked, and refused.
        let Some(stamps) = done.filter(|stamps| !stamps.is_empty()) else { return Ok(false) };
        let mut stamps = stamps.into_iter();
        for place in &mut chunk.places {
            let ChunkItem::Asked(asked) = place else { continue };
            let status = ItemStatus::Transfer(CreateTransferStatus::Created);
            let stamp = stamps.next().expect("each transfer asked has its stamp");
            let outcome = Outcome { status, stamp, moved: asked.item.amount };
            *place = ChunkItem::Decided(asked.position, asked.item.ledger, outcome);
        }
        chunk.transfers.clear();
        Ok(true)
    }

    /// Of a file that has ended, asks again only for what the books have, which answers as the first time. What they do not
    /// have was refused, whatever they would say today: unlike a transfer's, a loan event's id is free again after most
    /// refusals. Or the file was cancelled before it.
    fn keep_done(&self, chunk: &mut Chunk) -> Result<(), RunFault> {
        let asked = chunk.places.iter().filter_map(|place| match place {
            ChunkItem::Asked(asked) => Some(asked.id),
            ChunkItem::Again(_) | ChunkItem::Decided(..) => None,
        });
        let done = self.books.done(&asked.collect::<Vec<u128>>())?;
        chunk.openings.clear();
        let [mut each_order, mut each_transfer] = [done.iter(), done.iter()];
        chunk.orders.retain(|_| each_order.next().is_some_and(Option::is_some));
        chunk.transfers.retain(|_| each_transfer.next().is_some_and(Option::is_some));
        let mut each = done.into_iter();
        let is_collected = self.job.rules.collect.goes_on();
        let places = std::mem::take(&mut chunk.places).into_iter();
        let kept = places.map(|place| match place {
            ChunkItem::Asked(asked) if each.next().flatten().is_some() => ChunkItem::Asked(asked),
            // What later attempts took, the loan tells.
            ChunkItem::Asked(asked) if asked.item.act == Act::Repay && is_collected => {
                ChunkItem::Again(asked)
            }
            ChunkItem::Asked(asked) => {
                let is_open = self.was_cancelled();
                let outcome =
                    if is_open { Outcome::default() } else { Outcome::refused(Reason::NotSpecified) };
                ChunkItem::Decided(asked.position, asked.item.ledger, outcome)
            }
            ChunkItem::Again(_) | ChunkItem::Decided(..) => place,
        });
        chunk.places = kept.collect();
        Ok(())
    }

    /// Waits for the oldest command, and keeps what its items came to.
    fn settle_one(&mut self) -> Result<(), RunFault> {
        let Some(UnderWay { places, before, sent }) = self.under_way.pop_front() else { return Ok(()) };
        let mut held = match before {
            Some(before) => before()?.into_iter(),
            None => Vec::new().into_iter(),
        };
        let mut answers = sent()?.into_iter();
        let mut outcomes = Vec::with_capacity(places.len());
        for place in places {
            let (position, ledger, outcome) = match place {
                ChunkItem::Decided(position, ledger, outcome) => (position, ledger, outcome),
                ChunkItem::Again(asked) => (asked.position, asked.item.ledger, self.collect(&asked)?),
                ChunkItem::Asked(asked) => {
                    let answer = answers.next().expect("every event of a command has its answer");
                    let is_held_again =
                        self.pass == ItemPass::Void && asked.before.status == ItemStatus::Open;
                    let hold = if is_held_again { held.next().map(|answer| answer.status) } else { None };
                    (asked.position, asked.item.ledger, self.outcome(&asked, answer, hold)?)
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
        asked: &SentItem,
        answer: fen_book::Outcome<ItemStatus>,
        hold: Option<ItemStatus>,
    ) -> Result<Outcome, RunFault> {
        let (status, stamp) = (answer.status, answer.timestamp);
        let rule = self.job.rules.collect;
        let is_settled = status.word() == Word::Settled;
        if asked.item.amount == DUE {
            // Where the account is empty behind it, only a part of what was due may have been there.
            let is_open = is_short(status)
                || (is_settled && self.books.available(asked.item.debit, asked.item.loan_id)? == Some(0));
            if self.pass == ItemPass::Do && rule.goes_on() && is_open {
                let outcome = self.collect(asked)?;
                // What the first order took is the latest, unless more came since.
                let took_first = is_settled && outcome.stamp.is_zero();
                return Ok(if took_first { Outcome { stamp, ..outcome } } else { outcome });
            }
            return self.collected(asked, status, stamp);
        }
        match self.pass {
            ItemPass::Do if is_short(status) && asked.item.act == Act::Repay && rule.goes_on() => {
                return self.collect(asked);
            }
            ItemPass::Hold if is_settled => return Ok(Outcome { status: ItemStatus::Held, stamp, moved: 0 }),
            ItemPass::Do | ItemPass::Hold | ItemPass::Post => {}
            ItemPass::Void => {
                let of_all = if self.job.entry.cancelled_by.is_empty() {
                    ItemStatus::Refused(Reason::SettlementFailed)
                } else {
                    ItemStatus::Refused(Reason::Cancelled)
                };
                let own = hold.filter(|hold| hold.word() == Word::Rejected);
                return Ok(Outcome { status: own.unwrap_or(of_all), stamp, moved: 0 });
            }
        }
        Ok(Outcome { status, stamp, moved: if is_settled { asked.item.amount } else { 0 } })
    }

    /// What a repayment of whatever was due came to: the loan tells how much that was.
    fn collected(&self, asked: &SentItem, status: ItemStatus, stamp: Stamp) -> Result<Outcome, RunFault> {
        if status == ItemStatus::Loan(LoanStatus::AmountMustNotBeZero.number()) {
            return Ok(Outcome { status: ItemStatus::NothingDue, stamp, moved: 0 });
        }
        let mut moved = 0;
        if status.word() == Word::Settled {
            let taken = self.books.collected(asked.item.loan_id, &[asked.id])?;
            moved = taken.amounts.into_iter().flatten().sum();
        }
        Ok(Outcome { status, stamp, moved })
    }

    fn tally(&mut self, ledger: u32, outcome: &Outcome) {
        let word = outcome.status.word();
        // A file that was cancelled stands behind what was done of it.
        self.progress.position += u64::from(word != Word::Pending || !self.was_cancelled());
        match word {
            Word::Pending => {}
            Word::Settled | Word::Changed => self.progress.taken += 1,
            Word::Rejected => self.progress.refused += 1,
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
    fn report(&mut self, next: Next) -> Result<(), RunFault> {
        self.spool.sync()?;
        let order = BatchOrder::Report { key: self.job.entry.file.key, progress: self.progress, next };
        self.tell(&order)?;
        self.reported = Instant::now();
        Ok(())
    }

    fn tell(&mut self, order: &BatchOrder) -> Result<(), RunFault> {
        let reply = self.books.registry(order)?;
        self.state = reply.entry.map_or(BatchState::Cancelled, |entry| entry.state);
        Ok(())
    }

    fn end(mut self, watch: &mut dyn FnMut(&BatchProgress)) -> Result<Ended, RunFault> {
        if !self.must_stop() && !self.chunk.places.is_empty() {
            self.send()?;
        }
        while !self.under_way.is_empty() {
            self.settle_one()?;
            watch(&self.progress);
        }
        let next = match self.later {
            Some(day) => Next::WaitsFor(BusinessDate::new(day.number())),
            None => Next::Done,
        };
        if self.pass == ItemPass::Hold && self.later.is_none() {
            self.decide()?;
        } else {
            self.report(next)?;
        }
        Ok(Ended { state: self.state, progress: self.progress, next_on: self.later })
    }

    /// Everything was reserved, or something could not be. What the registry heard first is what happens, whichever run
    /// said it.
    fn decide(&mut self) -> Result<(), RunFault> {
        self.spool.sync()?;
        if self.state.is_decided() || self.state.has_ended() {
            return Ok(());
        }
        let file = &self.job.entry.file;
        let is_all = self.progress.refused == 0 && self.progress.position == file.items;
        let decision = if is_all { Decision::Post } else { Decision::Void };
        self.tell(&BatchOrder::Decide { key: file.key, decision })
    }
}
