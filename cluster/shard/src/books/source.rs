//! The source shard's first step of a cross-shard transfer: it reserves the amount, or applies a client's post or
//! void of such a reservation. `settlement.rs` applies the target shard's decision. See `cross_shard_transfer.rs`.

use super::waiting::OpenEvents;
use super::{ClearingAccounts, POST_OR_VOID_FLAGS, ShardLedger, invalid_entry_error};
use crate::cross_shard_transfer::steps::{self, EventDisposition};
use crate::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use bytes::{Bytes, BytesMut};
use fen_api::records::{self, PackedResult};
use fen_api::replies;
use fen_book::clearing::{self, NO_TRANSFER, Step, clearing_account, is_clearing, step_id};
use fen_book::restriction::rule::SpendingRule;
use fen_book::{
    AccountId, Amount, Command, CreateTransferStatus as Status, CrossShardFacts, PaymentStep, RemotePayee,
    TimestampedStatus, Transfer, TransferFlags, TransferId,
};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// The action that one event of the `out` command (`RESERVE_ON_SOURCE`) requires. The corresponding record for the
/// book is returned alongside it.
#[derive(Clone, Copy)]
enum SourceShardAction {
    /// An event that does not cross shards.
    SameShardTransfer,
    /// Pays a customer of the given shard. The amount is reserved without a record until that shard decides.
    PayToOtherShard(u32),
    /// Reserves an amount on both sides for a customer of the given shard.
    ReserveOnBothShards(u32),
    /// Posts or voids a cross-shard reservation.
    PostOrVoidReservation,
    /// The event posts or voids this transfer, which is still in flight or is created by the same batch, so it must
    /// wait.
    WaitForInFlightTransfer(TransferId),
    /// The payer's spending rule needs the code of the payee's account.
    NeedsPayeeAccountCode,
    /// The event is rejected for a reason that the book cannot see.
    Reject(Status),
}

/// Whether cross-shard flags are trusted, which they are only in commands built by the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CrossShardFlags {
    Trusted,
    Untrusted,
}

impl ShardLedger {
    /// Source shard: reserves the cross-shard transfers and posts the rest, in batch order. With `marks`, events may
    /// stay open (`waiting.rs`).
    pub(super) fn apply_outgoing_transfers(
        &mut self,
        proposal: u64,
        events: &[Transfer],
        marks: Option<&[bool]>,
        trust: CrossShardFlags,
    ) -> io::Result<Bytes> {
        if trust == CrossShardFlags::Trusted
            && let Some(response) = self.try_reserve_plain_payments(proposal, events, marks)?
        {
            return Ok(response);
        }
        let (unmarked, closed_payees) = self.take_closed_payees(events, trust);
        let limited = self.cap_balancing_amounts(&unmarked)?;
        let events = &limited[..];
        let has_resolutions = events.iter().any(|event| event.flags.intersects(POST_OR_VOID_FLAGS));
        let mut created_in_batch = BTreeSet::new();
        let mut steps = Vec::with_capacity(events.len());
        let mut records: Vec<Transfer> = Vec::with_capacity(events.len());
        let mut payees = BTreeMap::new();
        let mut reversals = BTreeMap::new();
        let mut conflicts: Option<BTreeSet<TransferId>> = None;
        let mut clearing = ClearingAccounts::default();
        let (mut has_outgoing, mut needs_code) = (false, false);
        for index in 0..events.len() {
            let (mut step, mut record) = self.plan_source_step(events, index, &created_in_batch, trust)?;
            if steps::reversed_reservation_of(&events[index]).is_some()
                && matches!(step, SourceShardAction::PayToOtherShard(_))
                && self.storage.book().behaviour().verifies_cross_shard_reversals()
            {
                // The book finds a mark by id, so a different event with the same id would be exempt too. Without its
                // mark, the reversal would reach the payer's shard unverified.
                let id = events[index].id;
                if !conflicts.get_or_insert_with(|| conflicting_ids(events)).contains(&id) {
                    reversals.insert(id, events[index]);
                } else if self.is_unused_id(id)? {
                    (step, record) = (SourceShardAction::Reject(Status::PayeeNotAllowed), None);
                }
            }
            if let (
                SourceShardAction::PayToOtherShard(_) | SourceShardAction::ReserveOnBothShards(_),
                Some(hold),
            ) = (step, &record)
            {
                has_outgoing |= matches!(step, SourceShardAction::PayToOtherShard(_));
                clearing.add(hold.credit_account_id, hold.ledger);
                if has_resolutions {
                    created_in_batch.insert(hold.id);
                }
                if self.has_spending_rule(hold.debit_account_id) {
                    let (code, account) =
                        (steps::payee_code_of(&events[index]), events[index].credit_account_id);
                    payees.insert(hold.id, RemotePayee { account, code });
                }
            }
            needs_code |= matches!(step, SourceShardAction::NeedsPayeeAccountCode);
            steps.push(step);
            records.extend(record);
        }
        if needs_code && self.storage.book().behaviour().keeps_batch_order_for_payee_codes() {
            return Ok(self.deferred_batch_response(&steps));
        }
        let due: BTreeSet<TransferId> = match trust {
            CrossShardFlags::Trusted => events
                .iter()
                .filter(|event| steps::pays_due_receivable(event))
                .map(|event| event.id)
                .collect(),
            CrossShardFlags::Untrusted => BTreeSet::new(),
        };
        self.open_missing_clearing_accounts(proposal, &clearing)?;
        let has_client_posts = self.storage.book().behaviour().rejects_cross_shard_posts_of_closed_payers()
            && steps.iter().any(|step| matches!(step, SourceShardAction::PostOrVoidReservation));
        let facts = CrossShardFacts {
            allows_steps: has_outgoing,
            payment_steps: self.reversals_of_posted_legs(reversals)?,
            remote_payees: payees,
            claim_payments: due,
            has_client_posts,
            posts_to_closed_payees: if has_client_posts { closed_payees } else { BTreeSet::new() },
            ..CrossShardFacts::default()
        };
        let follows = marks.map(|marks| marks_of_records(events, &steps, marks));
        let (outcomes, open) = self.post_unless_waiting(proposal, &records, follows.as_deref(), &facts)?;
        self.record_outgoing_results(events, &steps, records.iter().zip(outcomes), &open)
    }

    /// Marks the reversals of posted cross-shard reservations with the local records that the book compares them to.
    fn reversals_of_posted_legs(
        &self,
        reversals: BTreeMap<TransferId, Transfer>,
    ) -> io::Result<BTreeMap<TransferId, PaymentStep>> {
        let mut marks = BTreeMap::new();
        for (id, reversal) in reversals {
            if let Some(post) = self.post_of_reversed_leg(&reversal)? {
                marks.insert(id, PaymentStep::TakesBack(post));
            }
        }
        Ok(marks)
    }

    /// Returns whether no transfer has this id. Otherwise the book posts nothing and reports the earlier outcome.
    fn is_unused_id(&self, id: TransferId) -> io::Result<bool> {
        Ok(self.storage.book().pendings().get(id).is_none() && self.find_transfer_record(id)?.is_none())
    }

    /// Returns the id of the record that ended the leg of a reversed reservation. Returns [`NO_TRANSFER`], which makes
    /// the book reject the reversal, if the debited account was not the payee, and `None` if the leg is still open.
    fn post_of_reversed_leg(&self, reversal: &Transfer) -> io::Result<Option<TransferId>> {
        let Some(reservation) = steps::reversed_reservation_of(reversal) else { return Ok(None) };
        let leg_id = step_id(reservation, Step::Leg);
        let is_payee = self.find_transfer_record(leg_id)?.is_some_and(|leg| {
            leg.credit_account_id == reversal.debit_account_id
                && steps::is_from_reservation_source(reversal, &leg)
        });
        if !is_payee {
            return Ok(Some(NO_TRANSFER));
        }
        if self.storage.book().pendings().get(leg_id).is_some() {
            return Ok(None);
        }
        // If a step's id was taken, the step has the id that is derived from the taken one.
        let mut id = step_id(reservation, Step::LegEnd);
        while self.find_transfer_record(id)?.is_some_and(|record| record.ended_pending_id() != leg_id) {
            id = step_id(id, Step::LegEnd);
        }
        Ok(Some(id))
    }

    /// Builds the results of a batch that needs payees' account codes. None of its events is executed, because a later
    /// one must not overtake one that waits for its code.
    #[cold]
    fn deferred_batch_response(&self, actions: &[SourceShardAction]) -> Bytes {
        let mut response = BytesMut::with_capacity(actions.len() * records::RESULT_BYTES);
        let timestamp = self.storage.book().clock();
        for action in actions {
            let needs_code = matches!(action, SourceShardAction::NeedsPayeeAccountCode);
            let status = if needs_code { Status::PayeeNotAllowed } else { Status::LinkedEventFailed };
            let result = PackedResult { timestamp, status: status.number() };
            steps::put_result(&mut response, result, EventDisposition::NeedsPayeeAccountCode);
        }
        response.freeze()
    }

    /// Removes the marks from the posts to closed payees, and returns the ids of those posts.
    fn take_closed_payees<'a>(
        &self,
        events: &'a [Transfer],
        trust: CrossShardFlags,
    ) -> (Cow<'a, [Transfer]>, BTreeSet<TransferId>) {
        let (mut unmarked, mut posts) = (Cow::Borrowed(events), BTreeSet::new());
        if trust == CrossShardFlags::Trusted
            && self.storage.book().behaviour().rejects_cross_shard_posts_to_closed_payees()
        {
            for (index, event) in events.iter().enumerate() {
                if event.timestamp == steps::PAYEE_CLOSED_MARKER
                    && event.flags.contains(TransferFlags::POST_PENDING_TRANSFER)
                {
                    unmarked.to_mut()[index].timestamp = fen_book::Timestamp::ZERO;
                    posts.insert(event.id);
                }
            }
        }
        (unmarked, posts)
    }

    /// Builds the results of `out` and records the transfers that are now in flight.
    fn record_outgoing_results<'a>(
        &mut self,
        events: &[Transfer],
        steps: &[SourceShardAction],
        outcomes: impl Iterator<Item = (&'a Transfer, TimestampedStatus<Status>)>,
        open: &OpenEvents,
    ) -> io::Result<Bytes> {
        let mut outcomes = outcomes.enumerate();
        let mut response = BytesMut::with_capacity(events.len() * records::RESULT_BYTES);
        let caller = self.cross_shard_transfers.initiators_mut().intern(&self.current_caller.name);
        for (step, event) in steps.iter().zip(events) {
            let waiting_outcome = TimestampedStatus {
                timestamp: self.storage.book().clock(),
                status: Status::PendingTransferNotFound,
            };
            let mut is_tentative = false;
            let mut next = || {
                let (index, outcome) =
                    outcomes.next().ok_or_else(|| invalid_entry_error("every event must have an outcome"))?;
                is_tentative = open.tentative.contains(&index);
                io::Result::Ok(outcome)
            };
            let (outcome, state) = match step {
                SourceShardAction::WaitForInFlightTransfer(pending) if open.has_id(*pending) => (
                    TimestampedStatus { status: Status::LinkedEventFailed, ..waiting_outcome },
                    EventDisposition::Final,
                ),
                SourceShardAction::WaitForInFlightTransfer(pending)
                    if self.is_awaiting_decision(*pending) =>
                {
                    (waiting_outcome, EventDisposition::RetryAfterDecision)
                }
                // Already decided, or just rejected, so no notification will follow.
                SourceShardAction::WaitForInFlightTransfer(_) => {
                    (waiting_outcome, EventDisposition::RetryNow)
                }
                SourceShardAction::NeedsPayeeAccountCode => (
                    TimestampedStatus { status: Status::PayeeNotAllowed, ..waiting_outcome },
                    EventDisposition::NeedsPayeeAccountCode,
                ),
                SourceShardAction::Reject(status) => {
                    (TimestampedStatus { status: *status, ..waiting_outcome }, EventDisposition::Final)
                }
                SourceShardAction::SameShardTransfer => (next()?.1, EventDisposition::Final),
                SourceShardAction::PayToOtherShard(target) => {
                    self.handle_payment_outcome(event, (*target, caller), next()?.1)?
                }
                SourceShardAction::ReserveOnBothShards(target) => {
                    self.handle_reservation_outcome(event, *target, next()?.1)?
                }
                SourceShardAction::PostOrVoidReservation => {
                    let (end, outcome) = next()?;
                    self.handle_post_or_void_outcome(end, outcome)?
                }
            };
            let result = PackedResult { timestamp: outcome.timestamp, status: outcome.status.number() };
            steps::put_result(
                &mut response,
                result,
                if is_tentative { EventDisposition::Tentative } else { state },
            );
        }
        Ok(response.freeze())
    }

    /// Determines the step for an event of `out` and the record for the book, before anything is posted.
    fn plan_source_step(
        &self,
        events: &[Transfer],
        index: usize,
        created_in_batch: &BTreeSet<TransferId>,
        trust: CrossShardFlags,
    ) -> io::Result<(SourceShardAction, Option<Transfer>)> {
        let event = &without_journal_flags(&events[index]);
        if trust == CrossShardFlags::Trusted
            && let Some((requested, target)) = steps::unmark_cross_shard(event)
        {
            return self.plan_first_cross_shard_step(event, &requested, target);
        }
        let stripped = if trust == CrossShardFlags::Trusted {
            steps::without_ledger_initiated_flag(event)
        } else {
            *event
        };
        let event = &stripped;
        if !event.flags.intersects(POST_OR_VOID_FLAGS) || event.flags.has_unknown() {
            return Ok((SourceShardAction::SameShardTransfer, Some(*event)));
        }
        if self.is_payee_leg(event.pending_id) {
            // A client that references a leg gets the same result as for any unknown id.
            let pending_id = self.unused_pending_id(event.pending_id);
            return Ok((SourceShardAction::SameShardTransfer, Some(Transfer { pending_id, ..*event })));
        }
        let event = &Transfer { pending_id: self.reservation_id_after_split(event.pending_id)?, ..*event };
        let standalone_step =
            if self.is_awaiting_decision(event.pending_id) || created_in_batch.contains(&event.pending_id) {
                Some(SourceShardAction::WaitForInFlightTransfer(event.pending_id))
            } else {
                self.closed_account_status(event).map(SourceShardAction::Reject)
            };
        if let Some(step) = standalone_step {
            let linked = |event: &Transfer| event.flags.contains(TransferFlags::LINKED);
            let before = index.checked_sub(1).and_then(|before| events.get(before));
            if linked(event) || before.is_some_and(linked) {
                // A linked chain must fail as a whole if this event fails. Only the book can fail a chain, so make
                // the reservation appear missing to it.
                let pending_id = self.unused_pending_id(event.pending_id);
                return Ok((SourceShardAction::SameShardTransfer, Some(Transfer { pending_id, ..*event })));
            }
            return Ok((step, None));
        }
        let clearing = self.remote_payee_clearing_account(event)?;
        let end = Transfer { credit_account_id: clearing.unwrap_or(event.credit_account_id), ..*event };
        let is_open = self.cross_shard_transfers().get(event.pending_id).is_some();
        Ok((
            if is_open {
                SourceShardAction::PostOrVoidReservation
            } else {
                SourceShardAction::SameShardTransfer
            },
            Some(end),
        ))
    }

    /// Returns the rejection status for the post of a cross-shard reservation that has closed an account. Such a
    /// reservation can only be voided.
    fn closed_account_status(&self, end: &Transfer) -> Option<Status> {
        if !self.storage.book().behaviour().posts_one_record_per_side()
            || !end.flags.contains(TransferFlags::POST_PENDING_TRANSFER)
        {
            return None;
        }
        let open = self
            .cross_shard_transfers()
            .get(end.pending_id)
            .filter(|open| open.stage() == CrossShardStage::ReservedOnBothShards)?;
        let closes = |flag| open.transfer.flags.contains(flag);
        if closes(TransferFlags::CLOSING_DEBIT) {
            return Some(Status::DebitAccountAlreadyClosed);
        }
        closes(TransferFlags::CLOSING_CREDIT).then_some(Status::CreditAccountAlreadyClosed)
    }

    /// Determines the first step of a cross-shard transfer.
    fn plan_first_cross_shard_step(
        &self,
        event: &Transfer,
        requested: &Transfer,
        target: u32,
    ) -> io::Result<(SourceShardAction, Option<Transfer>)> {
        let has_one_record = self.storage.book().behaviour().posts_one_record_per_side()
            && !requested.flags.contains(TransferFlags::PENDING);
        // The id dates from when payer and payee were on one shard, so the book returns the result.
        if !has_one_record && self.slot_ownership.is_some() && self.exists_as_local_transfer(requested.id)? {
            return Ok((
                SourceShardAction::SameShardTransfer,
                Some(steps::without_ledger_initiated_flag(requested)),
            ));
        }
        if steps::payee_code_of(event).is_none() && self.needs_payee_code(requested) {
            return Ok((SourceShardAction::NeedsPayeeAccountCode, None));
        }
        let clearing = clearing_account(self.shard_number, target, requested.ledger);
        Ok(match clearing.filter(|_| is_well_formed(requested)) {
            Some(_) if self.is_new_transfer_over_limit(requested)? => {
                (SourceShardAction::Reject(Status::OverflowsCreditsPosted), None)
            }
            Some(clearing) if has_one_record => (
                SourceShardAction::PayToOtherShard(target),
                Some(clearing::outgoing_reservation(
                    &steps::without_ledger_initiated_flag(requested),
                    clearing,
                )),
            ),
            Some(clearing) => (
                SourceShardAction::ReserveOnBothShards(target),
                Some(build_source_reservation(requested, clearing)),
            ),
            // The book reports the validation error before it looks up the payee.
            None => {
                (SourceShardAction::SameShardTransfer, Some(steps::without_ledger_initiated_flag(requested)))
            }
        })
    }

    /// Returns the spending rule of a paying account, if it has one.
    #[inline]
    fn spending_rule_of(&self, payer: AccountId) -> Option<&SpendingRule> {
        let book = self.storage.book();
        if !book.account_restrictions().has_any() {
            return None;
        }
        book.account_restrictions().get(book.accounts().slot_of(payer)?)?.rule.as_ref()
    }

    #[inline]
    pub(super) fn has_spending_rule(&self, payer: AccountId) -> bool {
        self.spending_rule_of(payer).is_some()
    }

    /// Returns whether the payer's rule needs the code of the payee's account to allow the payment.
    pub(super) fn needs_payee_code(&self, requested: &Transfer) -> bool {
        let payee = requested.credit_account_id;
        self.spending_rule_of(requested.debit_account_id)
            .filter(|_| !steps::pays_due_receivable(requested))
            .is_some_and(|rule| !rule.payee_codes.is_empty() && !rule.payees.contains(&payee))
    }

    /// Returns whether a transfer is waiting for its target shard's decision.
    fn is_awaiting_decision(&self, id: TransferId) -> bool {
        self.cross_shard_transfers()
            .get(id)
            .is_some_and(|open| open.stage() == CrossShardStage::AwaitingTargetDecision)
    }

    /// Returns whether a transfer exists and did not cross shards.
    fn exists_as_local_transfer(&self, id: TransferId) -> io::Result<bool> {
        Ok(self.find_transfer_record(id)?.is_some_and(|record| !is_clearing(record.credit_account_id)))
    }

    /// Returns the id of the reservation that replaced this one when a split separated payer and payee.
    pub(super) fn reservation_id_after_split(&self, pending: TransferId) -> io::Result<TransferId> {
        if self.slot_ownership.is_none() || self.storage.book().pendings().get(pending).is_some() {
            return Ok(pending);
        }
        let hold = step_id(pending, Step::Hold);
        Ok(if self.find_transfer_record(hold)?.is_some() { hold } else { pending })
    }

    /// If a post or void names the payee of a cross-shard transfer, returns the clearing account that
    /// represents the payee on this shard.
    fn remote_payee_clearing_account(&self, end: &Transfer) -> io::Result<Option<AccountId>> {
        let payee = end.credit_account_id;
        let is_local =
            || self.slot_ownership.is_none() && self.storage.book().accounts().slot_of(payee).is_some();
        if payee.is_zero() || is_local() {
            return Ok(None);
        }
        if self
            .cross_shard_transfers()
            .get(end.pending_id)
            .is_some_and(|open| open.transfer.credit_account_id != payee)
        {
            return Ok(None);
        }
        let hold = self.find_transfer_record(end.pending_id)?;
        Ok(hold
            .map(|hold| hold.credit_account_id)
            .filter(|account| is_clearing(*account) && *account != payee))
    }

    /// Handles the outcome of reserving a payment to another shard.
    pub(super) fn handle_payment_outcome(
        &mut self,
        event: &Transfer,
        (target, caller): (u32, u32),
        outcome: TimestampedStatus<Status>,
    ) -> io::Result<(TimestampedStatus<Status>, EventDisposition)> {
        let (requested, _) = steps::unmark_cross_shard(event)
            .ok_or_else(|| invalid_entry_error("a cross-shard payment must have a target"))?;
        if outcome.status == Status::Created {
            let balancing = TransferFlags::BALANCING_DEBIT;
            let reservation = requested.flags.contains(balancing).then_some(requested.id);
            let reservation = reservation.and_then(|id| self.storage.book().pendings().get(id));
            let amount = reservation.map_or(requested.amount, |pending| pending.transfer.amount);
            let requested = Transfer { amount, timestamp: outcome.timestamp, ..requested };
            let payment = CrossShardTransfer::new_single_record(requested, target, caller);
            self.cross_shard_transfers.insert(payment);
            debug_assert_eq!(self.cross_shard_transfers().get(requested.id), Some(payment));
            return Ok((outcome, EventDisposition::InFlight));
        }
        if outcome.status == Status::Exists || outcome.status.means_id_is_used() {
            return self.handle_duplicate_payment_id(&requested, outcome);
        }
        Ok((outcome, EventDisposition::Final))
    }

    /// Handles a payment whose id already exists: it is in flight, it predates single-record payments, or the
    /// book's result is final.
    #[cold]
    fn handle_duplicate_payment_id(
        &self,
        requested: &Transfer,
        outcome: TimestampedStatus<Status>,
    ) -> io::Result<(TimestampedStatus<Status>, EventDisposition)> {
        if let Some(open) = self.cross_shard_transfers().get(requested.id) {
            let existing = steps::without_ledger_initiated_flag(&open.transfer);
            let existing =
                Transfer { flags: existing.flags.without(TransferFlags::TO_OTHER_SHARD), ..existing };
            let status =
                fen_book::first_difference(&steps::without_ledger_initiated_flag(requested), &existing);
            let state = if status.is_none() && open.stage() == CrossShardStage::AwaitingTargetDecision {
                EventDisposition::AlreadyInFlight
            } else {
                EventDisposition::Final
            };
            return Ok((TimestampedStatus { status: status.unwrap_or(Status::Exists), ..outcome }, state));
        }
        let record = self.find_transfer_record(requested.id)?.filter(|record| {
            record.flags.contains(TransferFlags::PENDING) && is_clearing(record.credit_account_id)
        });
        Ok(record.map_or((outcome, EventDisposition::Final), |record| {
            match fen_book::first_difference(
                &build_source_reservation(requested, record.credit_account_id),
                &record,
            ) {
                None => (
                    TimestampedStatus { timestamp: record.timestamp, status: Status::Exists },
                    EventDisposition::AlreadyDecided,
                ),
                Some(status) => (TimestampedStatus { status, ..outcome }, EventDisposition::Final),
            }
        }))
    }

    /// Handles the outcome of a cross-shard reservation.
    fn handle_reservation_outcome(
        &mut self,
        event: &Transfer,
        target: u32,
        outcome: TimestampedStatus<Status>,
    ) -> io::Result<(TimestampedStatus<Status>, EventDisposition)> {
        let (requested, _) = steps::unmark_cross_shard(event)
            .ok_or_else(|| invalid_entry_error("a cross-shard reservation must have a target"))?;
        let requested = &requested;
        if outcome.status == Status::Created {
            let hold = self
                .find_transfer_record(requested.id)?
                .ok_or_else(|| invalid_entry_error("a reservation must have a record"))?;
            let (amount, timestamp) = (hold.amount, hold.timestamp);
            self.cross_shard_transfers.insert(CrossShardTransfer::new_reserved(
                Transfer { amount, timestamp, ..*requested },
                target,
            ));
            return Ok((outcome, EventDisposition::InFlight));
        }
        let outcome = self.match_retry_after_payee_moved(requested, outcome)?;
        if outcome.status != Status::Exists {
            return Ok((outcome, EventDisposition::Final));
        }
        Ok(match self.cross_shard_transfers().get(requested.id) {
            None => (outcome, EventDisposition::AlreadyDecided),
            Some(open) => match fen_book::first_difference(requested, &open.transfer) {
                Some(status) => (TimestampedStatus { status, ..outcome }, EventDisposition::Final),
                None if open.stage() == CrossShardStage::AwaitingTargetDecision => {
                    (outcome, EventDisposition::AlreadyInFlight)
                }
                None => (outcome, EventDisposition::Final),
            },
        })
    }

    /// Recognises a retry whose payee has moved to another shard since the reservation. The clearing account
    /// then differs, but the transfer is the same.
    fn match_retry_after_payee_moved(
        &self,
        requested: &Transfer,
        outcome: TimestampedStatus<Status>,
    ) -> io::Result<TimestampedStatus<Status>> {
        if outcome.status != Status::ExistsWithDifferentCreditAccountId {
            return Ok(outcome);
        }
        let record =
            self.find_transfer_record(requested.id)?.filter(|record| is_clearing(record.credit_account_id));
        Ok(record.map_or(outcome, |record| {
            match fen_book::first_difference(
                &build_source_reservation(requested, record.credit_account_id),
                &record,
            ) {
                None => TimestampedStatus { timestamp: record.timestamp, status: Status::Exists },
                Some(status) => TimestampedStatus { status, ..outcome },
            }
        }))
    }

    /// Handles the outcome of posting or voiding a cross-shard reservation.
    fn handle_post_or_void_outcome(
        &mut self,
        end: &Transfer,
        outcome: TimestampedStatus<Status>,
    ) -> io::Result<(TimestampedStatus<Status>, EventDisposition)> {
        if outcome.status == Status::Created {
            let posts = end.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
            let record = self
                .find_transfer_record(end.id)?
                .ok_or_else(|| invalid_entry_error("a post or void must have a record"))?;
            let stage = if posts { CrossShardStage::Posting } else { CrossShardStage::Voiding };
            let amount = if posts { record.amount } else { Amount::ZERO };
            self.cross_shard_transfers.advance_stage(end.pending_id, stage, amount);
            return Ok((outcome, EventDisposition::InFlight));
        }
        let is_retry = outcome.status == Status::Exists;
        Ok((outcome, if is_retry { EventDisposition::AlreadyInFlight } else { EventDisposition::Final }))
    }

    /// Applies a command for receipts or chain resolution. These do not support cross-shard transfers, so the
    /// reservations of such transfers are hidden from them.
    pub(super) fn apply_with_local_reservations(
        &mut self,
        proposal: u64,
        command_kind: u16,
        body: &[u8],
    ) -> io::Result<Bytes> {
        let is_open = |id: TransferId| self.cross_shard_transfers().get(id).is_some();
        let hidden = |id: TransferId| {
            let is_hidden = is_open(id) || is_open(step_id(id, Step::Hold)) || self.is_payee_leg(id);
            if is_hidden { self.unused_pending_id(id) } else { id }
        };
        let reply = match Command::decode(command_kind, body).map_err(invalid_entry_error)? {
            Command::CreateTransfersWithBalances(events) => {
                let hide = |event: &Transfer| Transfer { pending_id: hidden(event.pending_id), ..*event };
                let events: Vec<Transfer> = events.iter().map(hide).collect();
                self.timestamp_and_apply(proposal, &Command::CreateTransfersWithBalances(&events))?
            }
            Command::EndChains(ends) => {
                let mut ends = ends.to_vec();
                for end in &mut ends {
                    end.pending_id = hidden(end.pending_id);
                }
                self.timestamp_and_apply(proposal, &Command::EndChains(&ends))?
            }
            Command::CreateAccounts(_)
            | Command::CreateTransfers(_)
            | Command::OpenAccounts(_)
            | Command::SetLimits(_)
            | Command::Loans(_)
            | Command::Agreements(_)
            | Command::Batch(_)
            | Command::Behave(_)
            | Command::Caller(_)
            | Command::Unreadable { .. }
            | Command::Pulse => {
                return Err(invalid_entry_error("expected a command that posts or voids a reservation"));
            }
        };
        Ok(replies::encode_reply(&reply))
    }
}

/// Returns the marks of the events that have a record for the book. Besides the gateway's, an event gets one if it follows a
/// post or void that waits, or its payer's reservation on another shard.
fn marks_of_records(events: &[Transfer], actions: &[SourceShardAction], marks: &[bool]) -> Vec<bool> {
    let (mut follows, mut reserving_payers, mut has_waiting_post) = (Vec::new(), BTreeSet::new(), false);
    for ((event, action), is_marked) in events.iter().zip(actions).zip(marks) {
        let is_behind = has_waiting_post || reserving_payers.contains(&event.debit_account_id);
        match action {
            SourceShardAction::WaitForInFlightTransfer(_) => has_waiting_post = true,
            SourceShardAction::NeedsPayeeAccountCode | SourceShardAction::Reject(_) => {}
            SourceShardAction::PostOrVoidReservation => follows.push(*is_marked),
            SourceShardAction::SameShardTransfer | SourceShardAction::PayToOtherShard(_) => {
                follows.push(*is_marked || is_behind);
            }
            SourceShardAction::ReserveOnBothShards(_) => {
                reserving_payers.insert(event.debit_account_id);
                follows.push(*is_marked || is_behind);
            }
        }
    }
    follows
}

/// Replaces the flags that only journal records may carry with another unknown flag, which the book rejects
/// in the same way.
fn without_journal_flags(event: &Transfer) -> Transfer {
    if !event.flags.intersects(TransferFlags::CROSS_SHARD) {
        return *event;
    }
    let unknown = TransferFlags::from_bits(1 << 12);
    Transfer { flags: event.flags.without(TransferFlags::CROSS_SHARD).with(unknown), ..*event }
}

/// Returns the ids that different events of a batch share.
#[cold]
fn conflicting_ids(events: &[Transfer]) -> BTreeSet<TransferId> {
    let mut first_by_id: BTreeMap<TransferId, &Transfer> = BTreeMap::new();
    let mut ids = BTreeSet::new();
    for event in events {
        if *first_by_id.entry(event.id).or_insert(event) != event {
            ids.insert(event.id);
        }
    }
    ids
}

/// Returns whether a cross-shard transfer can be reserved at all. One that a book would reject regardless of
/// the payee is passed on unchanged for rejection.
fn is_well_formed(requested: &Transfer) -> bool {
    let closing = TransferFlags::CLOSING_DEBIT.with(TransferFlags::CLOSING_CREDIT);
    let unsupported_flags = TransferFlags::LINKED.with(TransferFlags::IMPORTED).with(POST_OR_VOID_FLAGS);
    let reserves = requested.flags.contains(TransferFlags::PENDING);
    !steps::without_ledger_initiated_flag(requested).flags.has_unknown()
        && !requested.flags.intersects(unsupported_flags)
        && requested.pending_id.is_zero()
        && (reserves || (requested.timeout.is_zero() && !requested.flags.intersects(closing)))
}

/// Builds the reservation on the source shard. Flags that concern the payee's account belong to the leg.
pub(super) fn build_source_reservation(requested: &Transfer, clearing: AccountId) -> Transfer {
    let payee_flags = TransferFlags::BALANCING_CREDIT.with(TransferFlags::CLOSING_CREDIT);
    let flags = steps::without_ledger_initiated_flag(requested)
        .flags
        .without(payee_flags)
        .with(TransferFlags::PENDING);
    Transfer { credit_account_id: clearing, flags, ..*requested }
}
