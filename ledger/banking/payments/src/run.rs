//! Executes the due items of a payment file. Reads the file from the start, skips items that already have an
//! outcome, and sends the rest in full-size commands, several in flight at once.
//!
//! A run can be interrupted at any point and restarted, because resent items return their original result.
//! Every second, and at the end, the outcomes so far are synced to disk and then reported to the registry,
//! whose reply shows whether the file was cancelled.
//!
//! **All or nothing.** An atomic file is sent as one linked command if it fits. A larger one takes two
//! passes: the first reserves every item, the registry then decides once whether to post or void them all,
//! and the second pass applies that decision. See `ItemAction`.
//!
//! **Order.** Items take effect in file order. On several shards, an item that depends on an earlier one is
//! sent after that one has its result (`run/order.rs`).
//!
//! **The window.** Only a few commands are in flight, sized so that a customer's own transfer waits for a
//! millisecond or two of the file rather than for all of it: see [`BatchLimits`]. The run yields to other
//! payment traffic (`throttle.rs`).

mod collect;
mod order;

use crate::booking_dates::{self, LateSubmission};
use crate::ids::FileIds;
use crate::item::{AMOUNT_DUE_SENTINEL, ControlSum, FileElement, ItemOperation, ItemSource, PaymentItem};
use crate::item_hash::hash_id;
use crate::item_outcomes::OutcomeFile;
use crate::ledger::{BatchLimits, ItemEventBatch, LedgerError, PaymentLedger, PendingOutcomes};
use crate::outcome::{IsoStatus, ItemOutcome, ItemStatus};
use crate::plan::ItemCommandBuilder;
use crate::reason::{FileError, Reason};
use crate::rules::{PastDatePolicy, PaymentFileRules, RulesError};
use crate::throttle::Throttle;
pub(crate) use collect::is_collection_attempt;
use collect::is_insufficient_funds;
use fen_book::loan::holidays::Holidays;
use fen_book::loan::status::LoanStatus;
use fen_book::payment_files::{
    BatchAcceptanceMode, BatchEntry, BatchNextStep, BatchOperation, BatchProgress, BatchReservationDecision,
    BatchState,
};
use fen_book::{
    Account, Amount, BusinessDate, CreateTransferStatus, EVENTS_MAX, Timestamp, Transfer, TransferFlags,
};
use fen_terms::Day;
use order::{CommandParties, ItemParties};
use std::collections::{HashSet, VecDeque};
use std::time::Duration;
use std::{fmt, io};
use tokio::time::Instant;

/// The interval at which outcomes are synced and reported to the registry.
const PROGRESS_REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// An error that aborted a run.
#[derive(Debug)]
pub enum RunError {
    /// The file differs from the one that was validated.
    InvalidFile(FileError),
    /// The rules of the file are invalid.
    Rules(RulesError),
    /// A ledger request failed. The run can be restarted.
    Ledger(LedgerError),
    /// The outcomes could not be stored. The run can be restarted.
    OutcomeStorage(io::Error),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InvalidFile(error) => error.fmt(f),
            Self::Rules(error) => error.fmt(f),
            Self::Ledger(error) => error.fmt(f),
            Self::OutcomeStorage(error) => write!(f, "cannot store the outcomes: {error}"),
        }
    }
}

impl std::error::Error for RunError {}

impl From<FileError> for RunError {
    fn from(error: FileError) -> Self {
        Self::InvalidFile(error)
    }
}

impl From<LedgerError> for RunError {
    fn from(error: LedgerError) -> Self {
        Self::Ledger(error)
    }
}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> Self {
        Self::OutcomeStorage(error)
    }
}

/// The inputs of a run, other than the ledger.
pub struct FileRun<'a> {
    /// The file's entry in the registry.
    pub registry_entry: &'a BatchEntry,
    /// The rules under which the file was accepted.
    pub rules: &'a PaymentFileRules,
    /// The duplicate items found by validation, unless the item source marks them itself.
    pub duplicate_hashes: &'a HashSet<u64>,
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
    /// Transfers sent ahead of the command, without waiting for their results.
    reservations_before_void: Vec<Transfer>,
    transfers: Vec<Transfer>,
    loan_operations: Vec<fen_book::loan::order::LoanOperation>,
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
    reservation_outcomes: Option<PendingOutcomes<'a>>,
    pending_outcomes: PendingOutcomes<'a>,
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
    next_command: CommandBuilder,
    /// Whether a command was sent while the current item was processed.
    has_sent_command: bool,
    in_flight: VecDeque<InFlightCommand<'a>>,
    throttle: Throttle,
    progress: BatchProgress,
    pub(crate) holidays: Holidays,
    /// The next date on which an open item is due.
    pub(crate) next_due_on: Option<Day>,
    seen_duplicates: HashSet<String>,
    last_progress_report_at: Instant,
    /// The file's state, as last reported by the registry.
    state: BatchState,
}

/// Executes the due items of a file. `on_progress` is called with the progress after every command.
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
    let business_date = ledger.business_date()?;
    let file = &file_run.registry_entry.file;
    let today = business_date.and_then(|date| Day::from_number(date.get()));
    let today =
        today.unwrap_or_else(|| booking_dates::initial_business_date(file, file_run.rules, file_run.today));
    let new_account_flags = file_run.rules.new_account_flags().map_err(RunError::Rules)?;
    let planner = ItemCommandBuilder {
        rules: file_run.rules,
        ids: FileIds::from_key(file.key),
        today,
        has_business_date: business_date.is_some(),
        new_account_flags,
    };
    let mut run = RunContext {
        ledger,
        file_run,
        planner,
        outcome_file,
        item_action: ItemAction::for_entry(file_run.registry_entry),
        limits: ledger.batch_limits(),
        holidays: file_run.rules.holiday_calendar().map_err(RunError::Rules)?,
        // A reservation funds no other item, and the items of a finished file already have their results.
        separates_dependent_items: file.acceptance == BatchAcceptanceMode::Items
            && !file_run.registry_entry.state.has_ended()
            && ledger.is_sharded(),
        next_command: CommandBuilder::default(),
        has_sent_command: false,
        in_flight: VecDeque::new(),
        throttle: Throttle::new(ledger.command_count()),
        progress: BatchProgress::default(),
        next_due_on: None,
        seen_duplicates: HashSet::new(),
        last_progress_report_at: Instant::now(),
        state: file_run.registry_entry.state,
    };
    let next_on = Day::from_number(file_run.registry_entry.next_on.get()).filter(|day| *day > today);
    if let Some(day) = next_on.filter(|_| !run.state.is_decided() && !run.has_ended()) {
        run.progress = file_run.registry_entry.progress;
        run.next_due_on = Some(day);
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
    /// Returns whether the file finished before this run, which then only rebuilds the item outcomes.
    pub(crate) fn has_ended(&self) -> bool {
        self.file_run.registry_entry.state.has_ended()
    }

    /// Returns whether the file was cancelled before this run. Outcomes up to the cancellation are rebuilt,
    /// and the remaining items stay open.
    pub(crate) fn was_cancelled(&self) -> bool {
        self.file_run.registry_entry.state == BatchState::Cancelled
    }

    /// Returns whether to skip the rest of the file, because it was cancelled during the run or an item of an
    /// atomic file cannot be reserved.
    fn must_stop(&self) -> bool {
        let is_rejected =
            self.item_action == ItemAction::Reserve && (self.progress.refused > 0 || self.state.is_decided());
        is_rejected || (self.state == BatchState::Cancelled && !self.was_cancelled())
    }

    /// Adds an item to the chunk, unless it already has an outcome.
    fn process_item(&mut self, item: PaymentItem, position: u64) -> Result<(), RunError> {
        let previous = self.outcome_file.get(position)?;
        let is_duplicate = item.id_in_file().filter(|_| item.disambiguator.is_none()).is_some_and(|name| {
            self.file_run.duplicate_hashes.contains(&hash_id(name))
                && !self.seen_duplicates.insert(name.to_owned())
        });
        let is_already_held =
            self.item_action == ItemAction::Reserve && previous.status == ItemStatus::FundsReserved;
        if previous.is_final() || is_already_held {
            self.tally_outcome(item.ledger, &previous);
            return Ok(());
        }
        let decided = match &item.error {
            Some(error) => Some(ItemOutcome::rejected(error.reason)),
            None if is_duplicate => Some(ItemOutcome::rejected(Reason::EndToEndDuplicate)),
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
        let is_late = rejects_past && business_day < self.planner.today;
        is_late.then(|| ItemOutcome::rejected(Reason::DateInvalid))
    }

    /// Adds an item to the command. To preserve the file's order, the command is sent first if it holds
    /// another kind of item, or one that the shards could execute out of order with this one.
    fn enqueue_item(
        &mut self,
        item: PaymentItem,
        position: u64,
        previous_outcome: ItemOutcome,
    ) -> Result<(), RunError> {
        let is_transfer = item.operation == ItemOperation::Transfer;
        let kind_changes = if is_transfer {
            !self.next_command.loan_operations.is_empty() || self.next_command.parties.has_repayments
        } else {
            !self.next_command.transfers.is_empty()
        };
        let parties = self.separates_dependent_items.then(|| ItemParties::of(&item));
        let conflicts =
            parties.as_ref().is_some_and(|parties| self.next_command.parties.conflicts_with(parties));
        if kind_changes || conflicts {
            self.send()?;
        }
        self.next_command.parties.add_kind(item.operation);
        if let Some(parties) = &parties {
            self.next_command.parties.add_customers(parties);
        }
        self.next_command.accounts_to_create.extend(self.planner.account_to_open(&item));
        let sent_item =
            InFlightItem { id: self.planner.ids.item_id(&item, position), position, previous_outcome, item };
        if previous_outcome.status == ItemStatus::ShortfallToRetry {
            self.next_command.entries.push(ChunkItem::ShortfallRetry(sent_item));
            return Ok(());
        }
        let (planner, source_item) = (&self.planner, &sent_item.item);
        match self.item_action {
            ItemAction::Execute if is_transfer => {
                self.next_command.transfers.push(planner.build_transfer(source_item, sent_item.id));
            }
            ItemAction::Execute => self.next_command.loan_operations.push(planner.loan_command(
                source_item,
                sent_item.id,
                source_item.amount,
            )),
            ItemAction::Reserve => {
                self.next_command.transfers.push(planner.build_pending_transfer(source_item, sent_item.id));
            }
            ItemAction::Post => {
                self.next_command.transfers.push(planner.build_post_transfer(source_item, sent_item.id));
            }
            ItemAction::Void => {
                if previous_outcome.status == ItemStatus::Unprocessed {
                    self.next_command
                        .reservations_before_void
                        .push(planner.build_pending_transfer(source_item, sent_item.id));
                }
                self.next_command.transfers.push(ItemCommandBuilder::build_void_transfer(sent_item.id));
            }
        }
        self.next_command.entries.push(ChunkItem::InCommand(sent_item));
        Ok(())
    }

    /// Returns whether a command may be sent only after an earlier one has its results.
    fn must_wait_for(&self, earlier: &CommandParties, later: &CommandParties) -> bool {
        // On any ledger, a shortfall is collected only when its command's reply is read.
        let may_collect = earlier.has_repayments && self.file_run.rules.collect.allows_partial_or_retry();
        (may_collect && later.has_other_items)
            || (self.separates_dependent_items
                && (later.may_spend_credits_of(earlier) || earlier.may_spend_credits_of(later)))
    }

    /// Sends the chunk, after the commands that it depends on have their results. If too many commands are in
    /// flight, waits for the oldest.
    fn send(&mut self) -> Result<(), RunError> {
        let mut chunk = std::mem::take(&mut self.next_command);
        if self.file_run.registry_entry.file.acceptance == BatchAcceptanceMode::Whole
            && !self.recover_applied_chain(&mut chunk)?
        {
            let count = chunk.transfers.len();
            for transfer in chunk.transfers.iter_mut().take(count.saturating_sub(1)) {
                transfer.flags = TransferFlags::LINKED;
            }
        }
        if self.was_cancelled() || (self.has_ended() && !chunk.loan_operations.is_empty()) {
            self.retain_already_applied_events(&mut chunk)?;
        }
        let work = if chunk.loan_operations.is_empty() {
            ItemEventBatch::Transfers(chunk.transfers)
        } else {
            ItemEventBatch::LoanEvents(chunk.loan_operations)
        };
        let has_work = chunk.entries.iter().any(|chunk_item| matches!(chunk_item, ChunkItem::InCommand(_)));
        let books = self.ledger;
        let in_flight_max = self.throttle.in_flight_max(books.command_count(), self.limits);
        while self.in_flight.iter().any(|earlier| self.must_wait_for(&earlier.parties, &chunk.parties)) {
            self.await_oldest_command()?;
        }
        let mut reservation_outcomes = None;
        if !chunk.reservations_before_void.is_empty() {
            let openings = std::mem::take(&mut chunk.accounts_to_create);
            reservation_outcomes =
                Some(books.send(openings, ItemEventBatch::Transfers(chunk.reservations_before_void))?);
        }
        let pending_outcomes: PendingOutcomes<'a> =
            if has_work { books.send(chunk.accounts_to_create, work)? } else { Box::new(|| Ok(Vec::new())) };
        self.in_flight.push_back(InFlightCommand {
            entries: chunk.entries,
            reservation_outcomes,
            pending_outcomes,
            parties: chunk.parties,
        });
        self.has_sent_command = true;
        while self.in_flight.len() >= in_flight_max {
            self.await_oldest_command()?;
        }
        if self.last_progress_report_at.elapsed() >= PROGRESS_REPORT_INTERVAL {
            self.report_progress(BatchNextStep::GoesOn)?;
        }
        self.throttle.pause_if_contended(|| books.command_count());
        Ok(())
    }

    /// Returns whether a file sent as one linked command was already applied by a run that died before
    /// storing the outcomes. Resending a chain whose transfers exist would be rejected.
    fn recover_applied_chain(&self, chunk: &mut CommandBuilder) -> Result<bool, RunError> {
        let ids: Vec<u128> = chunk.transfers.iter().map(|transfer| transfer.id.get()).collect();
        let done: Option<Vec<_>> = self.ledger.execution_timestamps(&ids)?.into_iter().collect();
        // If only some of the transfers exist, another client used their ids. The chain is then sent and
        // rejected.
        let Some(timestamps) = done.filter(|timestamps| !timestamps.is_empty()) else { return Ok(false) };
        let mut timestamps = timestamps.into_iter();
        for chunk_item in &mut chunk.entries {
            let ChunkItem::InCommand(sent_item) = chunk_item else { continue };
            let status = ItemStatus::Transfer(CreateTransferStatus::Created);
            let timestamp = timestamps.next().expect("every requested transfer has a timestamp");
            let outcome = ItemOutcome { status, timestamp, transferred_amount: sent_item.item.amount };
            *chunk_item = ChunkItem::DecidedLocally(sent_item.position, sent_item.item.ledger, outcome);
        }
        chunk.transfers.clear();
        Ok(true)
    }

    /// For a finished file, resends only the events that the ledger already has, which return their original
    /// result. The others were rejected, or the file was cancelled before reaching them. They must not be
    /// re-evaluated today: unlike a transfer id, a loan event id is reusable after most rejections.
    fn retain_already_applied_events(&self, chunk: &mut CommandBuilder) -> Result<(), RunError> {
        let requested_ids = chunk.entries.iter().filter_map(|chunk_item| match chunk_item {
            ChunkItem::InCommand(requested_ids) => Some(requested_ids.id),
            ChunkItem::ShortfallRetry(_) | ChunkItem::DecidedLocally(..) => None,
        });
        let done = self.ledger.execution_timestamps(&requested_ids.collect::<Vec<u128>>())?;
        chunk.accounts_to_create.clear();
        let [mut operation_results, mut transfer_results] = [done.iter(), done.iter()];
        chunk.loan_operations.retain(|_| operation_results.next().is_some_and(Option::is_some));
        chunk.transfers.retain(|_| transfer_results.next().is_some_and(Option::is_some));
        let mut results = done.into_iter();
        let is_collected = self.file_run.rules.collect.allows_partial_or_retry();
        let entries = std::mem::take(&mut chunk.entries).into_iter();
        let retained = entries.map(|chunk_item| match chunk_item {
            ChunkItem::InCommand(requested_ids) if results.next().flatten().is_some() => {
                ChunkItem::InCommand(requested_ids)
            }
            // The loan records the amounts collected by later attempts.
            ChunkItem::InCommand(requested_ids)
                if requested_ids.item.operation == ItemOperation::Repay && is_collected =>
            {
                ChunkItem::ShortfallRetry(requested_ids)
            }
            ChunkItem::InCommand(requested_ids) => {
                let is_open = self.was_cancelled();
                let outcome = if is_open {
                    ItemOutcome::default()
                } else {
                    ItemOutcome::rejected(Reason::NotSpecified)
                };
                ChunkItem::DecidedLocally(requested_ids.position, requested_ids.item.ledger, outcome)
            }
            ChunkItem::ShortfallRetry(_) | ChunkItem::DecidedLocally(..) => chunk_item,
        });
        chunk.entries = retained.collect();
        Ok(())
    }

    /// Waits for the oldest in-flight command and stores the outcomes of its items.
    fn await_oldest_command(&mut self) -> Result<(), RunError> {
        let Some(InFlightCommand {
            entries, reservation_outcomes: pre_holds, pending_outcomes: sent, ..
        }) = self.in_flight.pop_front()
        else {
            return Ok(());
        };
        let mut held = match pre_holds {
            Some(pre_holds) => pre_holds()?.into_iter(),
            None => Vec::new().into_iter(),
        };
        let mut results = sent()?.into_iter();
        let mut outcomes = Vec::with_capacity(entries.len());
        for chunk_item in entries {
            let (position, ledger, outcome) = match chunk_item {
                ChunkItem::DecidedLocally(position, ledger, outcome) => (position, ledger, outcome),
                ChunkItem::ShortfallRetry(sent_item) => {
                    (sent_item.position, sent_item.item.ledger, self.collect_available_funds(&sent_item)?)
                }
                ChunkItem::InCommand(sent_item) => {
                    let result = results.next().expect("a reply has one result per event");
                    let is_held_again = self.item_action == ItemAction::Void
                        && sent_item.previous_outcome.status == ItemStatus::Unprocessed;
                    let hold = if is_held_again { held.next().map(|result| result.status) } else { None };
                    (
                        sent_item.position,
                        sent_item.item.ledger,
                        self.resolve_item_outcome(&sent_item, result, hold)?,
                    )
                }
            };
            self.tally_outcome(ledger, &outcome);
            if outcome.status != ItemStatus::Unprocessed {
                outcomes.push((position, outcome));
            }
        }
        self.outcome_file.write_outcomes(&outcomes)?;
        Ok(())
    }

    fn resolve_item_outcome(
        &mut self,
        sent_item: &InFlightItem,
        result: fen_book::TimestampedStatus<ItemStatus>,
        hold: Option<ItemStatus>,
    ) -> Result<ItemOutcome, RunError> {
        let (status, timestamp) = (result.status, result.timestamp);
        let rule = self.file_run.rules.collect;
        let is_settled = status.iso_status() == IsoStatus::Settled;
        if sent_item.item.amount == AMOUNT_DUE_SENTINEL {
            // If the account is now empty, it may have covered only part of the amount due.
            let is_open = is_insufficient_funds(status)
                || (is_settled
                    && self.ledger.available(sent_item.item.debit_account_id, sent_item.item.loan_id)?
                        == Some(0));
            if self.item_action == ItemAction::Execute && rule.allows_partial_or_retry() && is_open {
                let outcome = self.collect_available_funds(sent_item)?;
                // The first attempt is the latest collection, unless more was collected since.
                let first_is_latest = is_settled && outcome.timestamp.is_zero();
                return Ok(if first_is_latest { ItemOutcome { timestamp, ..outcome } } else { outcome });
            }
            return self.due_repayment_outcome(sent_item, status, timestamp);
        }
        match self.item_action {
            ItemAction::Execute
                if is_insufficient_funds(status)
                    && sent_item.item.operation == ItemOperation::Repay
                    && rule.allows_partial_or_retry() =>
            {
                return self.collect_available_funds(sent_item);
            }
            ItemAction::Reserve if is_settled => {
                return Ok(ItemOutcome {
                    status: ItemStatus::FundsReserved,
                    timestamp,
                    transferred_amount: 0,
                });
            }
            ItemAction::Execute | ItemAction::Reserve | ItemAction::Post => {}
            ItemAction::Void => {
                let batch_status = if self.file_run.registry_entry.cancelled_by.is_empty() {
                    ItemStatus::Rejected(Reason::SettlementFailed)
                } else {
                    ItemStatus::Rejected(Reason::Cancelled)
                };
                let item_status = hold.filter(|hold| hold.iso_status() == IsoStatus::Rejected);
                return Ok(ItemOutcome {
                    status: item_status.unwrap_or(batch_status),
                    timestamp,
                    transferred_amount: 0,
                });
            }
        }
        Ok(ItemOutcome {
            status,
            timestamp,
            transferred_amount: if is_settled { sent_item.item.amount } else { 0 },
        })
    }

    /// Returns the outcome of a repayment of the full amount due. The amount is read from the loan.
    fn due_repayment_outcome(
        &self,
        sent_item: &InFlightItem,
        status: ItemStatus,
        timestamp: Timestamp,
    ) -> Result<ItemOutcome, RunError> {
        if status == ItemStatus::Loan(LoanStatus::AmountMustNotBeZero.number()) {
            return Ok(ItemOutcome { status: ItemStatus::NothingDue, timestamp, transferred_amount: 0 });
        }
        let mut transferred_amount = 0;
        if status.iso_status() == IsoStatus::Settled {
            let taken = self.ledger.collected(sent_item.item.loan_id, &[sent_item.id])?;
            transferred_amount = taken.collected_amounts.into_iter().flatten().sum();
        }
        Ok(ItemOutcome { status, timestamp, transferred_amount })
    }

    fn tally_outcome(&mut self, ledger: u32, outcome: &ItemOutcome) {
        let category = outcome.status.iso_status();
        // The position of a cancelled file counts only the items that were processed.
        self.progress.position += u64::from(category != IsoStatus::Pending || !self.was_cancelled());
        match category {
            IsoStatus::Pending => {}
            IsoStatus::Settled | IsoStatus::AcceptedWithChange => self.progress.taken += 1,
            IsoStatus::Rejected => self.progress.refused += 1,
        }
        // With several currencies this is a control sum, like the file's own.
        let moved = if self.file_run.registry_entry.file.ledger.is_zero() {
            ControlSum::from_minor_units(outcome.transferred_amount, ledger).unwrap_or_default().0
        } else {
            outcome.transferred_amount
        };
        self.progress.taken_sum = Amount::new(self.progress.taken_sum.get().saturating_add(moved));
    }

    /// Syncs the outcomes and then reports to the registry, so that the registry is never ahead of durable
    /// state.
    fn report_progress(&mut self, next: BatchNextStep) -> Result<(), RunError> {
        self.outcome_file.sync()?;
        let command = BatchOperation::Report {
            key: self.file_run.registry_entry.file.key,
            progress: self.progress,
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
        Ok(RunResult { state: self.state, progress: self.progress, next_due_on: self.next_due_on })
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
