//! Gives a batch of transfers on several shards the results that one book would give it, in order.
//!
//! ```text
//! gateway   marks each event that may spend what an earlier event brings from another shard
//! shards    run their parts at once, and leave some events open (`books/waiting.rs`)
//! gateway   confirms the open rejections that no earlier event has affected, and submits the other open events again
//! ```
//! An open event has no effect, and its id is unused. It has one of two results:
//!
//! - It **waits**: its whole chain has the status `linked_event_failed`.
//! - Its rejection is [tentative](EventDisposition::Tentative). That of a cross-shard payment always is, because one book might
//!   have found a fault in the payee first.
//!
//! **Invariants.** An event is rejected only for a reason that holds after all earlier events of its batch. The first event of
//! a round has no mark, so it waits only for other requests.
//!
//! **Limits.** An event that is submitted again can spend what a later one has brought. The payee's shard checks a credit
//! when it arrives, and does not wait. Each payment in a sequence that needs the previous one's money takes a round.

use crate::cross_shard_transfer::steps::EventDisposition;
use crate::transaction::order::{Subject, customer_of};
use crate::transaction::{BALANCING_FLAGS, CLOSING_FLAGS, RESOLVING_FLAGS};
use fen_api::records::PackedResult;
use fen_book::condition::is_condition;
use fen_book::reversal::reversed_payment_id;
use fen_book::{CreateTransferStatus as Status, Transfer, TransferFlags};
use std::collections::BTreeSet;
use std::ops::Range;

/// Returns whether the effect of an event that passes its checks depends on the earlier events of its customers.
#[inline]
pub fn needs_earlier_events(event: &Transfer) -> bool {
    event.flags.intersects(BALANCING_FLAGS.with(CLOSING_FLAGS))
        || is_condition(event)
        || reversed_payment_id(event).is_some()
}

/// Returns whether an event posts or voids a reservation.
#[inline]
pub fn ends_reservation(event: &Transfer) -> bool {
    event.flags.intersects(RESOLVING_FLAGS)
}

/// Returns the ids that an event uses or refers to.
pub(crate) fn ids_of(event: &Transfer) -> impl Iterator<Item = Subject> + use<> {
    let ids = [event.id, event.ended_pending_id()].into_iter().chain(reversed_payment_id(event));
    ids.filter(|id| !id.is_zero()).map(Subject::Id)
}

/// Returns the customers that an event names.
pub(crate) fn customers_of(event: &Transfer) -> impl Iterator<Item = Subject> + use<> {
    let accounts = [event.debit_account_id, event.credit_account_id];
    accounts.into_iter().filter(|account| !account.is_zero()).filter_map(customer_of)
}

/// Returns whether the rejection of an event can be [confirmed](crate::coordinator::confirm_rejections) without running it again.
pub(crate) fn can_confirm_rejection(event: &Transfer) -> bool {
    !ends_reservation(event)
        && !event.flags.contains(TransferFlags::BALANCING_CREDIT)
        && customers_of(event).next().is_some()
}

/// A linked chain or a single event that a round has left open.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OpenChain {
    /// The indexes of its events.
    pub events: Range<usize>,
    /// The index of the event whose rejection stands, unless the chain must be submitted again.
    pub rejected_event: Option<usize>,
}

/// Returns the chains that these results of a round leave open.
pub fn open_chains(
    events: &[Transfer],
    results: &[(PackedResult, EventDisposition)],
    is_cross_shard: impl Fn(&Transfer) -> bool,
) -> Vec<OpenChain> {
    // What an earlier event may have changed since a shard checked a later one. A post or void need not name its customers.
    let (mut changed, mut has_anything_changed) = (BTreeSet::new(), false);
    let (mut open, mut start) = (Vec::new(), 0);
    for chain in events.split_inclusive(|event| !event.flags.contains(TransferFlags::LINKED)) {
        let indexes = start..start + chain.len();
        let own = &results[indexes.clone()];
        let has_status = |status: Status| own.iter().any(|(result, _)| result.status == status.number());
        let tentative = own.iter().position(|(_, disposition)| *disposition == EventDisposition::Tentative);
        let waits = own.iter().all(|(result, _)| result.status == Status::LinkedEventFailed.number());
        let is_affected = |event: &Transfer| {
            // No credit to a payee makes up for missing funds.
            let payee = customer_of(event.credit_account_id).filter(|_| !has_status(Status::ExceedsCredits));
            let mut subjects = ids_of(event).chain(customer_of(event.debit_account_id)).chain(payee);
            has_anything_changed || subjects.any(|subject| changed.contains(&subject))
        };
        let rejected = tentative
            .filter(|member| can_confirm_rejection(&chain[*member]) && !chain.iter().any(is_affected));
        if let Some(member) = rejected {
            changed.extend(ids_of(&chain[member]));
            open.push(OpenChain { events: indexes.clone(), rejected_event: Some(start + member) });
        } else if waits || tentative.is_some() {
            changed.extend(chain.iter().flat_map(|event| ids_of(event).chain(customers_of(event))));
            has_anything_changed |= chain.iter().any(ends_reservation);
            open.push(OpenChain { events: indexes.clone(), rejected_event: None });
        } else {
            let is_accepted = has_status(Status::Created) || has_status(Status::Exists);
            has_anything_changed |= is_accepted && chain.iter().any(ends_reservation);
            for event in chain.iter().filter(|event| is_cross_shard(event)) {
                changed.extend(customer_of(if is_accepted {
                    event.credit_account_id
                } else {
                    event.debit_account_id
                }));
            }
        }
        start = indexes.end;
    }
    open
}
