//! Leaves the transfers of a command open whose results depend on another shard. See [`crate::batch_order`].

use super::{ShardLedger, invalid_entry_error};
use crate::batch_order::{can_confirm_rejection, customers_of, ids_of, needs_earlier_events};
use crate::cross_shard_transfer::steps::{FOLLOWS_FLAG, LEDGER_INITIATED_FLAG};
use crate::error::ledger_io_error;
use crate::transaction::BALANCING_FLAGS;
use crate::transaction::order::Subject;
use fen_book::clearing::is_clearing;
use fen_book::condition::is_condition;
use fen_book::{
    AccountId, Amount, Book, Command, CreateTransferStatus as Status, CrossShardFacts, EventOrder, Reply,
    TimestampedStatus, Transfer, TransferFlags, TransferId,
};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io;
use std::ops::Range;

/// Returns whether a status results from a limit or a hold that counts the payer's undecided payments.
pub(super) fn is_spending_limit(status: Status) -> bool {
    matches!(
        status,
        Status::ExceedsCustomerDayMax
            | Status::ExceedsCustomerYearMax
            | Status::ExceedsCustomerOwedMax
            | Status::ExceedsHolds
            | Status::ExceedsDayMax
            | Status::ExceedsTotalMax
            | Status::ExceedsPaymentsMax
    )
}

/// Returns the most that other shards' decisions can change an account's balance or available funds.
fn undecided_total(book: &Book, account: AccountId) -> Amount {
    let (debits, credits) = book.undecided_amounts(account);
    debits.saturating_add(credits)
}

/// Returns whether a check that has failed might pass once other shards have decided. `earlier` has the members of its chain
/// before the rejected event.
pub(super) fn is_rejection_in_doubt(
    book: &Book,
    earlier: &[Transfer],
    event: &Transfer,
    status: Status,
) -> bool {
    let (payer, payee) = (event.debit_account_id, event.credit_account_id);
    if matches!(status, Status::ExceedsDebits | Status::ExceedsCustomerBalanceMax) {
        return !is_clearing(payee) && !undecided_total(book, payee).is_zero();
    }
    let undecided = undecided_total(book, payer);
    if undecided.is_zero() || status != Status::ExceedsCredits {
        return !undecided.is_zero() && is_spending_limit(status);
    }
    let Some(slot) = book.accounts().slot_of(payer) else { return false };
    let account = book.accounts().get(slot);
    let credits =
        earlier.iter().filter(|member| member.credit_account_id == payer).map(|member| member.amount);
    let most = [account.credits_posted, book.accounts().limit(slot), undecided].into_iter().chain(credits);
    let debits = [account.debits_posted, account.debits_pending, event.amount].into_iter();
    debits.fold(Amount::ZERO, Amount::saturating_add) <= most.fold(Amount::ZERO, Amount::saturating_add)
}

/// Returns whether other shards' decisions can change what an event moves, or whether its condition holds.
fn is_effect_in_doubt(book: &Book, event: &Transfer, is_alone: bool) -> bool {
    let is_undecided = |account| !is_clearing(account) && !undecided_total(book, account).is_zero();
    let may_be_capped = || {
        let payer = book.account(event.debit_account_id).unwrap_or_default();
        let available =
            payer.credits_posted.saturating_sub(payer.debits_posted).saturating_sub(payer.debits_pending);
        !is_alone || event.amount > available
    };
    let reads_payer =
        is_condition(event) || (event.flags.contains(TransferFlags::BALANCING_DEBIT) && may_be_capped());
    (reads_payer && is_undecided(event.debit_account_id))
        || (event.flags.contains(TransferFlags::BALANCING_CREDIT) && is_undecided(event.credit_account_id))
}

/// The events of one command that stay open.
#[derive(Default)]
pub(super) struct OpenEvents {
    /// The customers and ids for which later events must stay open too.
    held: BTreeSet<Subject>,
    /// The indexes of the events whose rejections are tentative.
    pub(super) tentative: BTreeSet<usize>,
    /// The indexes of the events whose rejections are not reported, so that they wait.
    withheld: Vec<usize>,
}

impl OpenEvents {
    /// Returns whether an open event uses this id.
    pub(super) fn has_id(&self, id: TransferId) -> bool {
        self.held.contains(&Subject::Id(id))
    }
}

/// Decides which events of a command stay open.
struct CommandOrder<'a> {
    events: &'a [Transfer],
    /// Whether each event follows one that another shard has yet to complete.
    follows: &'a [bool],
    open: OpenEvents,
}

impl CommandOrder<'_> {
    #[cold]
    fn decide(&mut self, book: &Book, indexes: Range<usize>, rejection: Option<(usize, Status)>) -> bool {
        // No other shard has a part in the checks of an event's fields and id.
        if rejection.is_some_and(|(_, status)| status < Status::DebitAccountNotFound) {
            return true;
        }
        let chain = &self.events[indexes.clone()];
        let subjects = || {
            chain.iter().flat_map(|event| {
                let reservation = book.pendings().get(event.ended_pending_id());
                ids_of(event).chain(customers_of(reservation.map_or(event, |pending| &pending.transfer)))
            })
        };
        let is_in_doubt = chain.iter().any(|event| is_effect_in_doubt(book, event, chain.len() == 1))
            || rejection.is_some_and(|(index, status)| {
                is_rejection_in_doubt(book, &self.events[indexes.start..index], &self.events[index], status)
            });
        let follows = self.follows[indexes.clone()].contains(&true);
        let waits = is_in_doubt
            || (follows && (rejection.is_some() || chain.iter().any(needs_earlier_events)))
            || subjects().any(|subject| self.open.held.contains(&subject));
        if waits {
            self.open.held.extend(subjects());
        }
        let Some((index, status)) = rejection else { return !waits };
        let event = &self.events[index];
        let may_fail_earlier = is_clearing(event.credit_account_id) && status > Status::CreditAccountNotFound;
        if !is_in_doubt && can_confirm_rejection(event) && (waits || may_fail_earlier) {
            self.open.held.extend(ids_of(event));
            self.open.tentative.insert(index);
            return false;
        }
        self.open.withheld.extend(waits.then_some(index));
        !waits
    }
}

impl EventOrder for CommandOrder<'_> {
    fn takes_effect(&mut self, book: &Book, chain: Range<usize>, rejection: Option<(usize, Status)>) -> bool {
        let is_plain = |index: usize| {
            let event = &self.events[index];
            !(event.flags.intersects(BALANCING_FLAGS)
                || is_condition(event)
                || (self.follows[index] && needs_earlier_events(event)))
        };
        (rejection.is_none() && self.open.held.is_empty() && chain.clone().all(is_plain))
            || self.decide(book, chain, rejection)
    }
}

impl ShardLedger {
    /// Returns whether a command's events may stay open. Payments that a ledger has ordered treat undecided funds as spent, so
    /// that a lost shard does not hold up day-end.
    pub(super) fn may_wait(&self, events: &[Transfer]) -> bool {
        let never_wait = LEDGER_INITIATED_FLAG.with(TransferFlags::IMPORTED);
        self.storage.book().behaviour().waits_for_other_shards()
            && events.first().is_some_and(|first| !first.flags.intersects(never_wait))
    }

    /// Removes the gateway's marks from a command's events. Also returns which had one, if they may stay open.
    pub(super) fn take_marks<'a>(&self, events: &'a [Transfer]) -> (Cow<'a, [Transfer]>, Option<Vec<bool>>) {
        if !self.may_wait(events) {
            return (Cow::Borrowed(events), None);
        }
        let follows: Vec<bool> = events.iter().map(|event| event.flags.contains(FOLLOWS_FLAG)).collect();
        let unmarked = |event: &Transfer| Transfer { flags: event.flags.without(FOLLOWS_FLAG), ..*event };
        let events = if follows.contains(&true) {
            events.iter().map(unmarked).collect()
        } else {
            Cow::Borrowed(events)
        };
        (events, Some(follows))
    }

    /// Like [`Self::post_transfers`], but with `follows`, which has the mark of each event, some may stay open.
    pub(super) fn post_unless_waiting(
        &mut self,
        now_ns: u64,
        events: &[Transfer],
        follows: Option<&[bool]>,
        facts: &CrossShardFacts,
    ) -> io::Result<(Vec<TimestampedStatus<Status>>, OpenEvents)> {
        let Some(follows) = follows.filter(|_| !events.is_empty()) else {
            return Ok((self.post_transfers(now_ns, events, facts)?, OpenEvents::default()));
        };
        let command = Command::CreateTransfers(events);
        let mut order = CommandOrder { events, follows, open: OpenEvents::default() };
        let (_, last) =
            self.next_index_and_timestamp(now_ns, self.storage.book().timestamp_count(&command))?;
        let reply = self.storage.apply_side(&command, facts, |book, prefetch| {
            book.apply_with_order(&command, last, prefetch, facts, Some(&mut order))
        });
        let Reply::Transfers(mut outcomes) = reply.map_err(ledger_io_error)? else {
            return Err(invalid_entry_error("unexpected reply to a transfer command"));
        };
        for index in &order.open.withheld {
            outcomes[*index].status = Status::LinkedEventFailed;
        }
        Ok((outcomes, order.open))
    }

    /// Posts transfers within this shard. Their response has no dispositions, so every open event waits.
    pub(super) fn post_local_transfers(&mut self, now_ns: u64, events: &[Transfer]) -> io::Result<Reply> {
        let (follows, facts) = (vec![false; events.len()], CrossShardFacts::default());
        let (mut outcomes, open) = self.post_unless_waiting(now_ns, events, Some(&follows), &facts)?;
        for index in open.tentative {
            outcomes[index].status = Status::LinkedEventFailed;
        }
        Ok(Reply::Transfers(outcomes))
    }
}
