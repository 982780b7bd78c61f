//! Corrects the results of linked chains (accounts or transfers that succeed or fail together) after a retry.
//!
//! A linked chain that is sent a second time returns `exists` for its first event and `linked_event_failed` for the
//! others, although all of them are in the ledger. If the client or the node made that retry, the caller must not see a
//! rejection. The other events are therefore looked up, and are reported as `exists` if the ledger has all of them as
//! they were sent.

use crate::error::ClientError;
use fen_book::{
    Account, AccountFlags, CreateAccountStatus, CreateTransferStatus, Timestamp, TimestampedStatus, Transfer,
    TransferFlags,
};
use std::ops::Range;
use std::time::Duration;

/// Timeout of the lookup that confirms that a retried linked chain is in the ledger.
const RETRIED_CHAIN_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// An event that can be part of a linked chain: an account or a transfer.
pub(crate) trait LinkedChainEvent: Copy + Send + Sync {
    type Status: Copy + PartialEq + Send;
    const EXISTS: Self::Status;
    const LINKED_EVENT_FAILED: Self::Status;

    fn is_linked(&self) -> bool;

    /// Returns the timestamp of `stored` if that record matches this event, and `None` otherwise.
    fn timestamp_if_matches(&self, stored: &Self) -> Option<Timestamp>;
}

impl LinkedChainEvent for Account {
    type Status = CreateAccountStatus;
    const EXISTS: Self::Status = CreateAccountStatus::Exists;
    const LINKED_EVENT_FAILED: Self::Status = CreateAccountStatus::LinkedEventFailed;

    fn is_linked(&self) -> bool {
        self.flags.contains(AccountFlags::LINKED)
    }

    fn timestamp_if_matches(&self, stored: &Self) -> Option<Timestamp> {
        let fields =
            |of: &Self| (of.user_data_128, of.user_data_64, of.user_data_32, of.ledger, of.code, of.flags);
        (fields(self) == fields(stored)).then_some(stored.timestamp)
    }
}

impl LinkedChainEvent for Transfer {
    type Status = CreateTransferStatus;
    const EXISTS: Self::Status = CreateTransferStatus::Exists;
    const LINKED_EVENT_FAILED: Self::Status = CreateTransferStatus::LinkedEventFailed;

    fn is_linked(&self) -> bool {
        self.flags.contains(TransferFlags::LINKED)
    }

    fn timestamp_if_matches(&self, stored: &Self) -> Option<Timestamp> {
        fen_book::first_difference(self, stored).is_none().then_some(stored.timestamp)
    }
}

/// Finds the linked chains whose outcomes indicate a resend: `exists`, followed only by `linked_event_failed`. Returns
/// the index range of each such chain without its first event.
fn find_resent_chain_tails<E: LinkedChainEvent>(
    events: &[E],
    outcomes: &[TimestampedStatus<E::Status>],
) -> Vec<Range<usize>> {
    let (mut tails, mut first) = (Vec::new(), 0);
    for last in (0..events.len()).filter(|index| !events[*index].is_linked()) {
        let tail = first + 1..last + 1;
        let has_failed =
            outcomes[tail.clone()].iter().all(|outcome| outcome.status == E::LINKED_EVENT_FAILED);
        if !tail.is_empty() && outcomes[first].status == E::EXISTS && has_failed {
            tails.push(tail);
        }
        first = last + 1;
    }
    tails
}

/// Changes `linked_event_failed` to `exists` for linked chains that an earlier attempt created. `outcomes` has one
/// entry for each of `events`. `look_up` returns the stored record of each event that it is given.
pub(crate) async fn correct_retried_chain_outcomes<E, F>(
    events: &[E],
    outcomes: &mut [TimestampedStatus<E::Status>],
    look_up: impl FnOnce(Vec<E>) -> F,
) where
    E: LinkedChainEvent,
    F: Future<Output = Result<Vec<Option<E>>, ClientError>>,
{
    let tails = find_resent_chain_tails(events, outcomes);
    let wanted: Vec<E> = tails.iter().flat_map(|tail| &events[tail.clone()]).copied().collect();
    if wanted.is_empty() {
        return;
    }
    let Ok(Ok(found)) = tokio::time::timeout(RETRIED_CHAIN_LOOKUP_TIMEOUT, look_up(wanted)).await else {
        // The lookup can fail, because it needs read permission and every shard. A linked chain is atomic, so use its
        // first event's outcome for the whole chain.
        for tail in tails {
            let first = outcomes[tail.start - 1];
            outcomes[tail].fill(first);
        }
        return;
    };
    let mut found = found.into_iter();
    for tail in tails {
        let stored: Vec<Option<E>> = found.by_ref().take(tail.len()).collect();
        let pairs = events[tail.clone()].iter().zip(&stored);
        let timestamps: Vec<Timestamp> =
            pairs.filter_map(|(event, stored)| event.timestamp_if_matches(stored.as_ref()?)).collect();
        if timestamps.len() == tail.len() {
            for (outcome, timestamp) in outcomes[tail].iter_mut().zip(timestamps) {
                *outcome = TimestampedStatus { timestamp, status: E::EXISTS };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use CreateTransferStatus::{ExceedsCredits, Exists, LinkedEventChainOpen, LinkedEventFailed};

    #[test]
    fn only_terminated_linked_chains_whose_first_event_exists_are_looked_up() {
        let batch = [
            (false, Exists),
            (true, Exists),
            (true, LinkedEventFailed),
            (false, LinkedEventFailed),
            (true, ExceedsCredits),
            (false, LinkedEventFailed),
            (true, Exists),
            (false, LinkedEventFailed),
            (true, Exists),
            (true, LinkedEventChainOpen),
        ];
        let flags = |is_linked| if is_linked { TransferFlags::LINKED } else { TransferFlags::NONE };
        let events = batch.map(|(is_linked, _)| Transfer { flags: flags(is_linked), ..Transfer::default() });
        let outcomes = batch.map(|(_, status)| TimestampedStatus { timestamp: Timestamp::ZERO, status });
        assert_eq!(find_resent_chain_tails(&events, &outcomes), [2..4, 7..8]);
    }
}
