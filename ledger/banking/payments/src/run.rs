//! Executes the due items of a payment file. Reads the file from the start, skips items that already have an
//! outcome, and sends the rest in full-size commands, several in flight at once.
//!
//! A run can be interrupted at any point and restarted, because resent items return their original result.
//! Every second, and at the end, the outcomes so far are synced to disk and then reported to the registry,
//! whose reply shows whether the file was cancelled.
//!
//! **All or nothing.** An atomic file is sent as one linked command if it fits. A larger one takes two
//! passes: the first reserves every item, the registry then decides once whether to post or void them all,
//! and the second pass applies that decision. See `ItemAction`. The registry cancels a waiting file without a
//! void pass, so a run records that the file is running before it reserves anything. From behaviour version 6,
//! no later report returns such a file to waiting.
//!
//! **Order.** Items take effect in file order. On several shards, an item that depends on an earlier one is
//! sent after that one has its result (`run/order.rs`).
//!
//! **Rejections are final.** Before a loan item is reported as rejected, or any item as cancelled, its ids are
//! consumed (`run/finality.rs`). That outcome is stored, so a further run of a finished file sends nothing.
//!
//! **The window.** Only a few commands are in flight, sized so that a customer's own transfer waits for a
//! millisecond or two of the file rather than for all of it: see [`BatchLimits`]. The run yields to other
//! payment traffic (`throttle.rs`).

mod collect;
mod error;
mod finality;
mod order;
mod recovery;
mod replies;
mod restored;
mod send;

pub(crate) use collect::is_collection_attempt;
pub use error::RunError;
pub(crate) use restored::discard_lost_outcomes;

use crate::booking_dates::{self, LateSubmission};
use crate::ids::FileIds;
use crate::item::{FileElement, ItemSource, PaymentItem};
use crate::item_outcomes::OutcomeFile;
use crate::ledger::{BatchLimits, ItemOutcomes, PaymentLedger, PendingOutcomes};
use crate::outcome::{ItemOutcome, ItemStatus};
use crate::plan::ItemCommandBuilder;
use crate::reason::Reason;
use crate::rules::{PastDatePolicy, PaymentFileRules};
use crate::throttle::Throttle;
use fen_book::loan::holidays::Holidays;
use fen_book::payment_files::{
    BatchAcceptanceMode, BatchEntry, BatchNextStep, BatchOperation, BatchProgress, BatchReservationDecision,
    BatchState,
};
use fen_book::{Account, BusinessDate, EVENTS_MAX, Transfer};
use fen_terms::Day;
use order::{CommandParties, PayerFunds};
use std::collections::{HashMap, HashSet, VecDeque};
use tokio::time::Instant;

/// The inputs of a run, other than the ledger.
pub struct FileRun<'a> {
    /// The file's entry in the registry.
    pub registry_entry: &'a BatchEntry,
    /// The rules under which the file was accepted.
    pub rules: &'a PaymentFileRules,
    /// The date to use if the ledger has no business date.
    pub today: Day,
    /// The file's arrival, if it was after the cut-off time or on a non-business day.
    pub late_arrival: Option<LateSubmission>,
}

/// The result of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RunResult {
    /// The file's current state.
    pub state: BatchState,
    /// The file's progress.
    pub progress: BatchProgress,
    /// The next date on which an item is due.
    pub next_due_on: Option<Day>,
    /// Whether the run sent receipts to suspense.
    pub has_receipts: bool,
}

/// The action that a run applies to each item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ItemAction {
    /// Executes the item as requested.
    Execute,
    /// Reserves the item's funds, stopping at the first failed reservation.
    Reserve,
    /// Posts the reservation.
    Post,
    /// Voids the reservation. An item that may have been reserved without a recorded outcome is first
    /// reserved again, so that a delayed command finds its ids already used.
    Void,
}

impl ItemAction {
    fn for_entry(entry: &BatchEntry) -> Self {
        match (entry.file.acceptance, entry.state) {
            (BatchAcceptanceMode::Held, BatchState::Posts) => Self::Post,
            (BatchAcceptanceMode::Held, BatchState::Voids) => Self::Void,
            // The file has already finished, so this run only rebuilds its outcomes.
            (BatchAcceptanceMode::Held, BatchState::Done | BatchState::Cancelled) => {
                if entry.progress.taken > 0 { Self::Post } else { Self::Void }
            }
            (
                BatchAcceptanceMode::Held,
                BatchState::AwaitsRelease | BatchState::GoesOn | BatchState::Waits,
            ) => Self::Reserve,
            (BatchAcceptanceMode::Items | BatchAcceptanceMode::Whole, _) => Self::Execute,
        }
    }
}

/// An item in an in-flight command.
pub(crate) struct InFlightItem {
    pub(crate) position: u64,
    pub(crate) item: PaymentItem,
    /// The id of the item's first attempt.
    pub(crate) id: u128,
    /// The item's outcome so far.
    pub(crate) previous_outcome: ItemOutcome,
}

/// An entry in a chunk.
enum ChunkItem {
    /// The item is part of the command.
    InCommand(InFlightItem),
    /// The item had insufficient funds on an earlier day. The shortfall is collected after the command's
    /// reply arrives.
    ShortfallRetry(InFlightItem),
    /// The item was decided without a request. Holds its position, currency and outcome.
    DecidedLocally(u64, u32, ItemOutcome),
}

/// A command being built.
#[derive(Default)]
struct CommandBuilder {
    entries: Vec<ChunkItem>,
    accounts_to_create: Vec<Account>,
    /// Reservations that must have their results before the command voids them.
    reservations_before_void: Vec<Transfer>,
    transfers: Vec<Transfer>,
    loan_operations: Vec<fen_book::loan::order::LoanOperation>,
    /// The items of a cancelled file whose ids are consumed, so that they can no longer post.
    cancelled_positions: HashSet<u64>,
    parties: CommandParties,
}

impl CommandBuilder {
    /// Returns whether the chunk should be sent. An atomic file is sent in one command.
    fn is_full(&self, acceptance: BatchAcceptanceMode, limits: BatchLimits) -> bool {
        let transfers_max = if acceptance == BatchAcceptanceMode::Whole {
            limits.linked_transfers_max
        } else {
            limits.transfers_max
        };
        self.transfers.len() >= transfers_max
            || self.loan_operations.len() >= limits.loan_events_max
            || self.entries.len() >= EVENTS_MAX
    }
}

/// A command that is awaiting its reply.
struct InFlightCommand<'a> {
    entries: Vec<ChunkItem>,
    /// The results of the reservations that preceded the command's voids.
    reservation_outcomes: ItemOutcomes,
    pending_outcomes: PendingOutcomes<'a>,
    cancelled_positions: HashSet<u64>,
    parties: CommandParties,
}

pub(crate) struct RunContext<'a, B: PaymentLedger + ?Sized> {
    pub(crate) ledger: &'a B,
    pub(crate) file_run: &'a FileRun<'a>,
    pub(crate) planner: ItemCommandBuilder<'a>,
    outcome_file: &'a mut OutcomeFile,
    item_action: ItemAction,
    limits: BatchLimits,
    /// Whether dependent items need separate commands.
    separates_dependent_items: bool,
    /// The accounts that were debited since the run last waited for all its commands.
    payers: HashMap<u128, PayerFunds>,
    /// The loans that standing instructions have repaid since then.
    repaid_loans: HashSet<u128>,
    /// The currencies in which the run has sent receipts.
    receipt_ledgers: HashSet<u32>,
    next_command: CommandBuilder,
    /// Whether a command was sent while the current item was processed.
    has_sent_command: bool,
    /// Whether this run has reported to the registry that it starts to reserve funds.
    has_reported_start: bool,
    in_flight: VecDeque<InFlightCommand<'a>>,
    throttle: Throttle,
    progress: BatchProgress,
    pub(crate) holidays: Holidays,
    /// The next date on which an open item is due.
    pub(crate) next_due_on: Option<Day>,
    last_progress_report_at: Instant,
    /// The file's state, as last reported by the registry.
    state: BatchState,
}

/// Executes the due items of a file. `source` must mark items whose ids repeat. `on_progress` is called with the
/// progress after every command.
///
/// # Errors
/// See [`RunError`]. Work completed before the error is retained.
pub fn run<B: PaymentLedger + ?Sized>(
    ledger: &B,
    file_run: &FileRun<'_>,
    source: &mut dyn ItemSource,
    outcome_file: &mut OutcomeFile,
    on_progress: &mut dyn FnMut(&BatchProgress),
) -> Result<RunResult, RunError> {
    let mut run = RunContext::new(ledger, file_run, outcome_file)?;
    let (file, today) = (&file_run.registry_entry.file, run.planner.today);
    let next_on = Day::from_number(file_run.registry_entry.next_on.get()).filter(|day| *day > today);
    if let Some(day) = next_on.filter(|_| !run.state.is_decided() && !run.has_ended()) {
        run.progress = file_run.registry_entry.progress;
        run.next_due_on = Some(day);
        // A repeated report could arrive after another run has started to reserve, and mark the file as waiting.
        if run.item_action == ItemAction::Reserve && run.state == BatchState::Waits {
            return Ok(run.result());
        }
        return run.finish(on_progress);
    }
    run.outcome_file.rewind()?;
    let mut position = 0;
    while let Some(element) = source.next_element()? {
        let FileElement::Item(item) = element else { continue };
        run.process_item(item, position)?;
        position += 1;
        if run.next_command.is_full(file.acceptance, run.limits) {
            run.send()?;
        }
        if std::mem::take(&mut run.has_sent_command) {
            on_progress(&run.progress);
            if run.must_stop() {
                break;
            }
        }
    }
    run.finish(on_progress)
}

impl<'a, B: PaymentLedger + ?Sized> RunContext<'a, B> {
    fn new(
        ledger: &'a B,
        file_run: &'a FileRun<'a>,
        outcome_file: &'a mut OutcomeFile,
    ) -> Result<Self, RunError> {
        let business_date = ledger.business_date()?;
        let file = &file_run.registry_entry.file;
        let today = business_date.and_then(|date| Day::from_number(date.get()));
        let today = today
            .unwrap_or_else(|| booking_dates::initial_business_date(file, file_run.rules, file_run.today));
        let new_account_flags = file_run.rules.new_account_flags()?;
        let planner = ItemCommandBuilder {
            rules: file_run.rules,
            ids: FileIds::from_key(file.key),
            today,
            has_business_date: business_date.is_some(),
            new_account_flags,
        };
        Ok(Self {
            ledger,
            file_run,
            planner,
            outcome_file,
            item_action: ItemAction::for_entry(file_run.registry_entry),
            limits: ledger.batch_limits(),
            holidays: file_run.rules.holiday_calendar()?,
            // A reservation funds no other item, and the items of a finished file already have their results.
            separates_dependent_items: file.acceptance == BatchAcceptanceMode::Items
                && !file_run.registry_entry.state.has_ended()
                && ledger.is_sharded(),
            payers: HashMap::new(),
            repaid_loans: HashSet::new(),
            receipt_ledgers: HashSet::new(),
            next_command: CommandBuilder::default(),
            has_sent_command: false,
            has_reported_start: false,
            in_flight: VecDeque::new(),
            throttle: Throttle::new(ledger.command_count()),
            progress: BatchProgress::default(),
            next_due_on: None,
            last_progress_report_at: Instant::now(),
            state: file_run.registry_entry.state,
        })
    }

    /// Returns whether the file finished before this run, which then only rebuilds the item outcomes.
    pub(crate) fn has_ended(&self) -> bool {
        self.file_run.registry_entry.state.has_ended()
    }

    /// Returns whether the file was cancelled before this run. Outcomes up to the cancellation are rebuilt,
    /// and the remaining items are not executed.
    pub(crate) fn was_cancelled(&self) -> bool {
        self.file_run.registry_entry.state == BatchState::Cancelled
    }

    /// Returns whether to skip the rest of the file, because it was cancelled during the run or an item of an
    /// atomic file cannot be reserved.
    fn must_stop(&self) -> bool {
        let is_rejected = self.item_action == ItemAction::Reserve
            && (self.progress.refused > 0 || self.state.is_decided() || self.state.has_ended());
        is_rejected || (self.state == BatchState::Cancelled && !self.was_cancelled())
    }

    /// Adds an item to the chunk, unless it already has an outcome.
    fn process_item(&mut self, item: PaymentItem, position: u64) -> Result<(), RunError> {
        let previous = self.outcome_file.get(position)?;
        let is_already_held =
            self.item_action == ItemAction::Reserve && previous.status == ItemStatus::FundsReserved;
        if previous.is_final() || is_already_held {
            self.tally_outcome(item.ledger, &previous);
            return Ok(());
        }
        let decided = match &item.error {
            Some(error) => Some(ItemOutcome::rejected(error.reason)),
            None if self.state.is_decided() || self.has_ended() => None,
            None => self.outcome_if_early_or_late(&item),
        };
        if let Some(outcome) = decided {
            self.next_command.entries.push(ChunkItem::DecidedLocally(position, item.ledger, outcome));
            return Ok(());
        }
        self.enqueue_item(item, position, previous)
    }

    /// Returns the outcome implied by an item's date, if it is not yet due or is too late.
    fn outcome_if_early_or_late(&mut self, item: &PaymentItem) -> Option<ItemOutcome> {
        let (requested, rejects_past) =
            (item.execution_date?, self.file_run.rules.dates.past_date_policy == PastDatePolicy::Refuse);
        let rolled = self.holidays.rolled(requested);
        // An item that only waits for the next business day is not late on that day.
        let arrival =
            self.file_run.late_arrival.filter(|arrival| !rejects_past || rolled >= arrival.received_on);
        let business_day = arrival.map_or(rolled, |arrival| rolled.max(arrival.executes_from));
        let on = if item.is_instant { requested } else { business_day };
        if on > self.planner.today {
            self.next_due_on = Some(self.next_due_on.map_or(on, |next_due_on| next_due_on.min(on)));
            return Some(ItemOutcome::default());
        }
        let is_late = rejects_past && business_day < self.planner.today && !item.is_receipt();
        is_late.then(|| ItemOutcome::rejected(Reason::DateInvalid))
    }

    /// Syncs the outcomes and then reports to the registry, so that the registry is never ahead of durable
    /// state.
    fn report_progress(&mut self, next: BatchNextStep) -> Result<(), RunError> {
        self.outcome_file.sync()?;
        // A finished file accepts only the outcomes of items that were in flight when it was cancelled.
        let decided = |progress: BatchProgress| progress.taken + progress.refused;
        if self.has_ended() && decided(self.progress) <= decided(self.file_run.registry_entry.progress) {
            return Ok(());
        }
        // A position above zero shows the registry that the file may have reservations.
        let position = self.progress.position.max(u64::from(self.has_reported_start));
        let command = BatchOperation::Report {
            key: self.file_run.registry_entry.file.key,
            progress: BatchProgress { position, ..self.progress },
            next,
        };
        self.send_to_registry(&command)?;
        self.last_progress_report_at = Instant::now();
        Ok(())
    }

    fn send_to_registry(&mut self, command: &BatchOperation) -> Result<(), RunError> {
        let reply = self.ledger.registry(command)?;
        self.state = reply.entry.map_or(BatchState::Cancelled, |entry| entry.state);
        Ok(())
    }

    fn finish(mut self, on_progress: &mut dyn FnMut(&BatchProgress)) -> Result<RunResult, RunError> {
        if !self.must_stop() && !self.next_command.entries.is_empty() {
            self.send()?;
        }
        while !self.in_flight.is_empty() {
            self.await_oldest_command()?;
            on_progress(&self.progress);
        }
        let next = match self.next_due_on {
            Some(day) => BatchNextStep::WaitsFor(BusinessDate::new(day.number())),
            None => BatchNextStep::Done,
        };
        if self.item_action == ItemAction::Reserve && self.next_due_on.is_none() {
            self.decide_post_or_void()?;
        } else {
            self.report_progress(next)?;
        }
        Ok(self.result())
    }

    fn result(&self) -> RunResult {
        let has_receipts = !self.receipt_ledgers.is_empty();
        RunResult { state: self.state, progress: self.progress, next_due_on: self.next_due_on, has_receipts }
    }

    /// Decides whether to post or void after the reservation pass. The first decision to reach the registry
    /// wins, whichever run sent it.
    fn decide_post_or_void(&mut self) -> Result<(), RunError> {
        self.outcome_file.sync()?;
        if self.state.is_decided() || self.state.has_ended() {
            return Ok(());
        }
        let file = &self.file_run.registry_entry.file;
        let all_reserved = self.progress.refused == 0 && self.progress.position == file.items;
        let decision =
            if all_reserved { BatchReservationDecision::Post } else { BatchReservationDecision::Void };
        self.send_to_registry(&BatchOperation::Decide { key: file.key, decision })
    }
}
