//! Processes a command's events in order: timestamp assignment, batch-level rules and linked chains.
//!
//! All commands that create something share one driver, [`run`]; a [`BatchProcessor`] supplies the command-specific
//! steps.

pub(crate) mod envelope;
mod payment_steps;
mod transfers;

use crate::Book;
use crate::context::CommandContext;
use crate::outcome::TimestampedStatus;
use crate::payment::order::OptionalOrder;
use crate::payment::plan::{PlannedChainChanges, PlanningView, reject};
use crate::quantity::Timestamp;
use core::ops::Range;

pub(crate) use payment_steps::{has_payment_steps, run_payment_steps};
pub(crate) use transfers::{InternalTransferBatch, TransferBatch, TransferWithReceiptBatch};

/// The timestamps of a batch, ending at `last`.
#[derive(Clone, Copy)]
pub(crate) struct BatchTimestamps {
    first: u64,
    timestamps_per_event: u64,
    pub(crate) last: Timestamp,
}

impl BatchTimestamps {
    fn ending_at(count: usize, timestamps_per_event: u64, last: Timestamp) -> Self {
        let total = u64::try_from(count).unwrap_or(u64::MAX).saturating_mul(timestamps_per_event);
        Self { first: last.get().saturating_sub(total).saturating_add(1), timestamps_per_event, last }
    }

    /// Returns the first timestamp of event `index`.
    #[inline]
    pub(crate) fn for_event(self, index: usize) -> Timestamp {
        let before = u64::try_from(index).unwrap_or(u64::MAX).saturating_mul(self.timestamps_per_event);
        Timestamp::new(self.first.saturating_add(before))
    }
}

/// The position of an event in its batch.
#[derive(Clone, Copy)]
pub(crate) struct EventPosition {
    pub(crate) index: usize,
    pub(crate) timestamps: BatchTimestamps,
    /// The timestamp of the first member of the event's chain; zero if the event is first or not in a chain.
    pub(crate) chain_start_timestamp: Timestamp,
}

impl EventPosition {
    #[inline]
    pub(crate) fn timestamp(self) -> Timestamp {
        self.timestamps.for_event(self.index)
    }
}

/// A kind of command: its event type and the steps that process each event.
pub(crate) trait BatchProcessor {
    type Event;
    type Plan;
    type Status: Copy;
    type Output;

    /// The number of timestamps per event.
    const TIMESTAMPS_PER_EVENT: u64 = 1;
    const LINKED_EVENT_FAILED: Self::Status;
    const LINKED_EVENT_CHAIN_OPEN: Self::Status;

    fn is_linked(event: &Self::Event) -> bool;
    /// Validates and plans an event. Read-only; may reject.
    fn plan(
        view: PlanningView<'_>,
        events: &[Self::Event],
        position: EventPosition,
    ) -> Result<Self::Plan, TimestampedStatus<Self::Status>>;
    /// Makes a plan visible to later members of its chain.
    fn preview(overlay: &mut PlannedChainChanges, book: &Book, plan: &Self::Plan);
    /// Returns the timestamp that the planned record will have.
    fn timestamp(plan: &Self::Plan) -> Timestamp;
    /// Applies a plan. Write-only; cannot fail.
    fn post(book: &mut Book, plan: &Self::Plan) -> Self::Output;
    /// Records the side effects of a rejection, if any.
    fn record_rejection(book: &mut Book, event: &Self::Event, status: Self::Status);
    fn rejected(outcome: TimestampedStatus<Self::Status>) -> Self::Output;
    /// Prefetches data for the events from `next` on. Returns the number of events to process before the next call.
    fn look_ahead(_book: &Book, events: &[Self::Event], _next: usize, _allows_steps: bool) -> usize {
        events.len()
    }
}

/// The results of a batch's first events.
struct BatchProgress<'a, B: BatchProcessor> {
    results: Vec<B::Output>,
    order: OptionalOrder<'a, B::Status>,
}

impl<B: BatchProcessor> BatchProgress<'_, B> {
    #[inline(always)]
    fn takes_effect(
        &mut self,
        book: &Book,
        chain: Range<usize>,
        rejection: Option<(usize, B::Status)>,
    ) -> bool {
        self.order.as_mut().is_none_or(|order| order.takes_effect(book, chain, rejection))
    }
}

/// Processes a batch's events in order and returns one result per event.
pub(crate) fn run<B: BatchProcessor>(
    book: &mut Book,
    events: &[B::Event],
    last: Timestamp,
    context: &CommandContext<'_>,
) -> Vec<B::Output> {
    run_with_order::<B>(book, events, last, context, None)
}

/// Like [`run`], but `order` may postpone events.
pub(crate) fn run_with_order<B: BatchProcessor>(
    book: &mut Book,
    events: &[B::Event],
    last: Timestamp,
    context: &CommandContext<'_>,
    order: OptionalOrder<'_, B::Status>,
) -> Vec<B::Output> {
    let timestamps = BatchTimestamps::ending_at(events.len(), B::TIMESTAMPS_PER_EVENT, last);
    let mut progress = BatchProgress::<B> { results: Vec::with_capacity(events.len()), order };
    let allows_steps = context.cross_shard.allows_steps;
    let mut prefetched = 0usize;
    while progress.results.len() < events.len() {
        let index = progress.results.len();
        if index >= prefetched {
            prefetched = index.saturating_add(B::look_ahead(book, events, index, allows_steps));
        }
        run_next::<B>(book, events, timestamps, context, &mut progress);
    }
    progress.results
}

/// Processes the first event that has no result, or the chain that it starts.
#[inline(always)]
fn run_next<B: BatchProcessor>(
    book: &mut Book,
    events: &[B::Event],
    timestamps: BatchTimestamps,
    context: &CommandContext<'_>,
    progress: &mut BatchProgress<'_, B>,
) {
    let index = progress.results.len();
    let position = EventPosition { index, timestamps, chain_start_timestamp: Timestamp::ZERO };
    let (event, indexes) = (&events[index], index..index.saturating_add(1));
    if B::is_linked(event) {
        return run_linked_chain::<B>(book, events, position, context, progress);
    }
    let view = PlanningView { book, context, planned_chain_changes: None };
    let result = match B::plan(view, events, position) {
        Ok(plan) if progress.takes_effect(book, indexes.clone(), None) => B::post(book, &plan),
        Ok(_) => B::rejected(reject(B::LINKED_EVENT_FAILED, position.timestamp())),
        Err(rejected) => {
            if progress.takes_effect(book, indexes, Some((index, rejected.status))) {
                B::record_rejection(book, event, rejected.status);
            }
            B::rejected(rejected)
        }
    };
    progress.results.push(result);
}

/// The extent of the chain that starts at an event, and whether it is unterminated.
struct LinkedChainExtent {
    end: usize,
    is_unterminated: bool,
}

impl LinkedChainExtent {
    fn starting_at<B: BatchProcessor>(events: &[B::Event], start: usize) -> Self {
        let linked = events[start..].iter().take_while(|event| B::is_linked(event)).count();
        let end = start.saturating_add(linked);
        let is_unterminated = end == events.len();
        Self { end: if is_unterminated { end } else { end.saturating_add(1) }, is_unterminated }
    }

    /// Returns whether this event is linked but has no successor.
    fn is_unterminated(&self, index: usize) -> bool {
        self.is_unterminated && index.saturating_add(1) == self.end
    }
}

fn run_linked_chain<B: BatchProcessor>(
    book: &mut Book,
    events: &[B::Event],
    start: EventPosition,
    context: &CommandContext<'_>,
    progress: &mut BatchProgress<'_, B>,
) {
    let chain = LinkedChainExtent::starting_at::<B>(events, start.index);
    let (plans, rejection) = plan_linked_chain::<B>(book, events, start, &chain, context);
    let failed_index = start.index.saturating_add(plans.len());
    if progress.takes_effect(
        book,
        start.index..chain.end,
        rejection.map(|found| (failed_index, found.status)),
    ) {
        let Some(rejection) = rejection else {
            return progress.results.extend(plans.iter().map(|plan| B::post(book, plan)));
        };
        B::record_rejection(book, &events[failed_index], rejection.status);
    }
    for (member, index) in (start.index..chain.end).enumerate() {
        // The other members get the timestamps that they would have had, which differ only for imported events.
        let timestamp = plans.get(member).map_or(start.timestamps.for_event(index), B::timestamp);
        progress.results.push(B::rejected(match rejection {
            Some(rejection) if index == failed_index => rejection,
            _ if chain.is_unterminated(index) => reject(B::LINKED_EVENT_CHAIN_OPEN, timestamp),
            _ => reject(B::LINKED_EVENT_FAILED, timestamp),
        }));
    }
}

/// The plans of a chain's members up to the first that is rejected, and that rejection.
type PlannedChain<B> =
    (Vec<<B as BatchProcessor>::Plan>, Option<TimestampedStatus<<B as BatchProcessor>::Status>>);

/// Plans a batch as a single chain. Returns `None` if any member is rejected.
pub(crate) fn plan_as_one_chain<B: BatchProcessor>(
    book: &Book,
    events: &[B::Event],
    last: Timestamp,
    context: &CommandContext<'_>,
) -> Option<Vec<B::Plan>> {
    let (plans, rejection) = plan_until_rejection::<B>(book, events, last, context);
    rejection.is_none().then_some(plans)
}

/// Plans a batch as a single chain, whatever its flags.
pub(crate) fn plan_until_rejection<B: BatchProcessor>(
    book: &Book,
    events: &[B::Event],
    last: Timestamp,
    context: &CommandContext<'_>,
) -> PlannedChain<B> {
    let timestamps = BatchTimestamps::ending_at(events.len(), B::TIMESTAMPS_PER_EVENT, last);
    let start = EventPosition { index: 0, timestamps, chain_start_timestamp: Timestamp::ZERO };
    let chain = LinkedChainExtent { end: events.len(), is_unterminated: false };
    plan_linked_chain::<B>(book, events, start, &chain, context)
}

/// Plans each member against the planned effects of the previous ones.
fn plan_linked_chain<B: BatchProcessor>(
    book: &Book,
    events: &[B::Event],
    start: EventPosition,
    chain: &LinkedChainExtent,
    context: &CommandContext<'_>,
) -> PlannedChain<B> {
    let mut overlay = PlannedChainChanges::default();
    let mut plans: Vec<B::Plan> = Vec::with_capacity(chain.end.saturating_sub(start.index));
    for index in start.index..chain.end {
        let chain_timestamp = plans.first().map_or(Timestamp::ZERO, B::timestamp);
        let view = PlanningView { book, context, planned_chain_changes: Some(&overlay) };
        let planned = if chain.is_unterminated(index) {
            Err(reject(B::LINKED_EVENT_CHAIN_OPEN, start.timestamps.for_event(index)))
        } else {
            B::plan(view, events, EventPosition { index, chain_start_timestamp: chain_timestamp, ..start })
        };
        match planned {
            Ok(plan) => {
                B::preview(&mut overlay, book, &plan);
                plans.push(plan);
            }
            Err(rejection) => return (plans, Some(rejection)),
        }
    }
    (plans, None)
}
