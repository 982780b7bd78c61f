//! A command's events in order: their stamps, the rules that hold for a batch as a whole, and linked chains.
//!
//! All commands that create something share one way, [`run`]; what differs between them is a [`Batch`].

mod accounts;
mod envelope;
mod openings;
mod transfers;

use crate::book::Book;
use crate::outcome::Outcome;
use crate::plan::{Overlay, View, reject};
use crate::prefetch::Prefetch;
use crate::quantity::Timestamp;

pub(crate) use accounts::AccountBatch;
pub(crate) use openings::OpeningBatch;
pub(crate) use transfers::{PostingBatch, ReceiptBatch, TransferBatch};

/// The stamps of a batch whose last bears `last`.
#[derive(Clone, Copy)]
pub(crate) struct Timestamps {
    first: u64,
    per_event: u64,
    pub(crate) last: Timestamp,
}

impl Timestamps {
    fn of(count: usize, per_event: u64, last: Timestamp) -> Self {
        let total = u64::try_from(count).unwrap_or(u64::MAX).saturating_mul(per_event);
        Self { first: last.get().saturating_sub(total).saturating_add(1), per_event, last }
    }

    /// The first stamp of event `index`.
    #[inline]
    pub(crate) fn at(self, index: usize) -> Timestamp {
        let before = u64::try_from(index).unwrap_or(u64::MAX).saturating_mul(self.per_event);
        Timestamp::new(self.first.saturating_add(before))
    }
}

/// Where an event stands.
#[derive(Clone, Copy)]
pub(crate) struct EventPosition {
    pub(crate) index: usize,
    pub(crate) timestamps: Timestamps,
    /// The stamp of the first member of its chain; zero where it is the first, or alone.
    pub(crate) chain: Timestamp,
}

impl EventPosition {
    #[inline]
    pub(crate) fn timestamp(self) -> Timestamp {
        self.timestamps.at(self.index)
    }
}

/// One kind of command: its events, and the moves that each of them makes.
pub(crate) trait Batch {
    type Event;
    type Plan;
    type Status: Copy;
    type Output;

    /// Stamps that an event takes.
    const TIMESTAMPS_PER_EVENT: u64 = 1;
    const LINKED_EVENT_FAILED: Self::Status;
    const LINKED_EVENT_CHAIN_OPEN: Self::Status;

    fn is_linked(event: &Self::Event) -> bool;
    /// Reads only; may refuse.
    fn plan(
        view: View<'_>,
        events: &[Self::Event],
        position: EventPosition,
    ) -> Result<Self::Plan, Outcome<Self::Status>>;
    /// Lets later members of a chain see a plan.
    fn preview(overlay: &mut Overlay, book: &Book, plan: &Self::Plan);
    /// When what is planned will have been made.
    fn timestamp(plan: &Self::Plan) -> Timestamp;
    /// Writes only; cannot refuse.
    fn post(book: &mut Book, plan: &Self::Plan) -> Self::Output;
    /// Keeps what a refusal leaves behind, if anything.
    fn record_rejection(book: &mut Book, event: &Self::Event, status: Self::Status);
    fn rejected(outcome: Outcome<Self::Status>) -> Self::Output;
    /// Brings near what the next events need, and says how many it looked at.
    fn look_ahead(_book: &Book, events: &[Self::Event]) -> usize {
        events.len()
    }
}

/// Takes a batch's events in order; one answer for each.
pub(crate) fn run<B: Batch>(
    book: &mut Book,
    events: &[B::Event],
    last: Timestamp,
    prefetch: &Prefetch,
) -> Vec<B::Output> {
    let timestamps = Timestamps::of(events.len(), B::TIMESTAMPS_PER_EVENT, last);
    let mut results = Vec::with_capacity(events.len());
    let mut prefetched = 0usize;
    while let Some(event) = events.get(results.len()) {
        let index = results.len();
        if index >= prefetched {
            prefetched = index.saturating_add(B::look_ahead(book, &events[index..]));
        }
        if B::is_linked(event) {
            run_chain::<B>(
                book,
                events,
                EventPosition { index, timestamps, chain: Timestamp::ZERO },
                prefetch,
                &mut results,
            );
            continue;
        }
        let view = View { book, prefetch, overlay: None };
        let planned = B::plan(view, events, EventPosition { index, timestamps, chain: Timestamp::ZERO });
        results.push(match planned {
            Ok(plan) => B::post(book, &plan),
            Err(rejected) => {
                B::record_rejection(book, event, rejected.status);
                B::rejected(rejected)
            }
        });
    }
    results
}

/// The chain that starts at an event: up to which event it reaches, and whether its last one is missing.
struct Chain {
    end: usize,
    is_open: bool,
}

impl Chain {
    fn at<B: Batch>(events: &[B::Event], start: usize) -> Self {
        let linked = events[start..].iter().take_while(|event| B::is_linked(event)).count();
        let end = start.saturating_add(linked);
        let is_open = end == events.len();
        Self { end: if is_open { end } else { end.saturating_add(1) }, is_open }
    }

    /// Whether this event should have been followed by one more.
    fn is_unterminated(&self, index: usize) -> bool {
        self.is_open && index.saturating_add(1) == self.end
    }
}

fn run_chain<B: Batch>(
    book: &mut Book,
    events: &[B::Event],
    start: EventPosition,
    prefetch: &Prefetch,
    results: &mut Vec<B::Output>,
) {
    let chain = Chain::at::<B>(events, start.index);
    match plan_chain::<B>(book, events, start, &chain, prefetch) {
        Ok(plans) => results.extend(plans.iter().map(|plan| B::post(book, plan))),
        Err(failure) => {
            B::record_rejection(book, &events[failure.index], failure.rejected.status);
            let outcomes = (start.index..chain.end).map(|index| failure.outcome_of::<B>(index, start, &chain));
            results.extend(outcomes.map(B::rejected));
        }
    }
}

/// The member that broke a chain, and what the members before it would have become.
struct ChainFailure<S> {
    index: usize,
    rejected: Outcome<S>,
    planned: Vec<Timestamp>,
}

impl<S: Copy> ChainFailure<S> {
    /// What member `index` of the chain answers. One that was not refused itself bears the stamp that it would
    /// have had: only an imported one can tell.
    fn outcome_of<B: Batch<Status = S>>(
        &self,
        index: usize,
        start: EventPosition,
        chain: &Chain,
    ) -> Outcome<S> {
        if index == self.index {
            return self.rejected;
        }
        let timestamp = start.timestamps.at(index);
        if chain.is_unterminated(index) {
            return reject(B::LINKED_EVENT_CHAIN_OPEN, timestamp);
        }
        let planned = self.planned.get(index.saturating_sub(start.index));
        reject(B::LINKED_EVENT_FAILED, *planned.unwrap_or(&timestamp))
    }
}

/// What a chain that is a whole batch would write; nothing where one of its members is refused.
pub(crate) fn plan_as_one_chain<B: Batch>(
    book: &Book,
    events: &[B::Event],
    last: Timestamp,
    prefetch: &Prefetch,
) -> Option<Vec<B::Plan>> {
    let timestamps = Timestamps::of(events.len(), B::TIMESTAMPS_PER_EVENT, last);
    let start = EventPosition { index: 0, timestamps, chain: Timestamp::ZERO };
    let chain = Chain { end: events.len(), is_open: false };
    plan_chain::<B>(book, events, start, &chain, prefetch).ok()
}

/// Plans all members, each against what the ones before it would do; or says which one breaks the chain, and why.
fn plan_chain<B: Batch>(
    book: &Book,
    events: &[B::Event],
    start: EventPosition,
    chain: &Chain,
    prefetch: &Prefetch,
) -> Result<Vec<B::Plan>, ChainFailure<B::Status>> {
    let mut overlay = Overlay::default();
    let mut plans: Vec<B::Plan> = Vec::with_capacity(chain.end.saturating_sub(start.index));
    for index in start.index..chain.end {
        let chain_timestamp = plans.first().map_or(Timestamp::ZERO, B::timestamp);
        let view = View { book, prefetch, overlay: Some(&overlay) };
        let planned = if chain.is_unterminated(index) {
            Err(reject(B::LINKED_EVENT_CHAIN_OPEN, start.timestamps.at(index)))
        } else {
            B::plan(view, events, EventPosition { index, chain: chain_timestamp, ..start })
        };
        match planned {
            Ok(plan) => {
                B::preview(&mut overlay, book, &plan);
                plans.push(plan);
            }
            Err(rejected) => {
                return Err(ChainFailure { index, rejected, planned: plans.iter().map(B::timestamp).collect() });
            }
        }
    }
    Ok(plans)
}
