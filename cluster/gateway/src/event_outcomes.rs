//! Determines from a response which events of a command count towards a daily limit.

use bytes::Bytes;
use fen_api::{records, wire};
use fen_book::CreateTransferStatus;

/// The outcome of one event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum EventOutcome {
    /// This call applied it.
    Created,
    /// Another call applied it.
    Exists,
    /// The ledger did not apply it.
    Rejected,
}

/// A response that reports the outcome of each event.
pub(super) trait EventOutcomes {
    /// Returns the outcomes in the order of the events.
    fn outcomes(&self) -> Vec<EventOutcome>;
}

/// Maps status names to outcomes. The retry of an applied chain gets `exists` for its first event and
/// `linked_event_failed` for the others, although all of them were applied.
fn outcomes_from_status_names<'a>(names: impl Iterator<Item = &'a str>) -> Vec<EventOutcome> {
    let mut previous = EventOutcome::Rejected;
    let outcome = |name: &str| {
        previous = match name {
            "created" => EventOutcome::Created,
            "exists" => EventOutcome::Exists,
            "linked_event_failed" if previous == EventOutcome::Exists => EventOutcome::Exists,
            _rejection => EventOutcome::Rejected,
        };
        previous
    };
    names.map(outcome).collect()
}

/// Packed results.
impl EventOutcomes for Bytes {
    fn outcomes(&self) -> Vec<EventOutcome> {
        let results = records::unpack_results(self).unwrap_or_default();
        let statuses = results.iter().map(|result| CreateTransferStatus::from_number(result.status));
        outcomes_from_status_names(statuses.map(|status| status.map_or("", CreateTransferStatus::name)))
    }
}

impl EventOutcomes for Vec<wire::Result> {
    fn outcomes(&self) -> Vec<EventOutcome> {
        outcomes_from_status_names(self.iter().map(|result| result.name.as_str()))
    }
}

impl EventOutcomes for wire::TransferReceipts {
    fn outcomes(&self) -> Vec<EventOutcome> {
        outcomes_from_status_names(self.receipts.iter().map(|receipt| receipt.name.as_str()))
    }
}

impl EventOutcomes for wire::AccountOpeningResults {
    fn outcomes(&self) -> Vec<EventOutcome> {
        outcomes_from_status_names(self.openings.iter().map(|opening| opening.name.as_str()))
    }
}

/// Limit changes move no money.
impl EventOutcomes for wire::Results {
    fn outcomes(&self) -> Vec<EventOutcome> {
        Vec::new()
    }
}

impl EventOutcomes for wire::PendingChainResults {
    fn outcomes(&self) -> Vec<EventOutcome> {
        outcomes_from_status_names(self.results.iter().map(|result| result.name.as_str()))
    }
}
