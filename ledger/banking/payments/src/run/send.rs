//! Adds items to the next command, and sends it once the commands that it depends on have their results.

use super::order::{CommandParties, ItemParties, PayerFunds};
use super::{ChunkItem, InFlightCommand, InFlightItem, ItemAction, RunContext, RunError};
use crate::ids::INITIATING_PARTY;
use crate::item::{AMOUNT_DUE_SENTINEL, ItemOperation, PaymentItem};
use crate::ledger::{ItemEventBatch, PaymentLedger, PendingOutcomes, known_accounts};
use crate::outcome::{ItemOutcome, ItemStatus};
use crate::plan::ItemCommandBuilder;
use crate::suspense::suspense_account;
use fen_book::TransferFlags;
use fen_book::payment_files::{BatchAcceptanceMode, BatchNextStep};
use std::time::Duration;

/// The interval at which outcomes are synced and reported to the registry.
const PROGRESS_REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The number of paying accounts after which a run waits for its commands and forgets them.
const TRACKED_PAYERS_MAX: usize = 1 << 16;

impl<'a, B: PaymentLedger + ?Sized> RunContext<'a, B> {
    /// Adds an item to the command. To preserve the file's order, the command is sent first if it holds
    /// another kind of item, or one that the shards could execute out of order with this one.
    pub(super) fn enqueue_item(
        &mut self,
        item: PaymentItem,
        position: u64,
        previous_outcome: ItemOutcome,
    ) -> Result<(), RunError> {
        let mut sent_item =
            InFlightItem { id: self.planner.ids.item_id(&item, position), position, previous_outcome, item };
        if sent_item.item.operation == ItemOperation::Repay
            && self.file_run.registry_entry.file.initiator == INITIATING_PARTY
        {
            sent_item.item.amount = self.amount_owed(&sent_item)?;
            if sent_item.item.amount == 0 {
                let outcome = ItemOutcome { status: ItemStatus::NothingDue, ..ItemOutcome::default() };
                self.next_command.entries.push(ChunkItem::DecidedLocally(
                    position,
                    sent_item.item.ledger,
                    outcome,
                ));
                return Ok(());
            }
        }
        self.make_room_for(&sent_item.item)?;
        self.add_events(sent_item);
        Ok(())
    }

    /// Sends the command if the item must not be in it, and records the item's parties.
    fn make_room_for(&mut self, item: &PaymentItem) -> Result<(), RunError> {
        let is_transfer = item.operation == ItemOperation::Transfer;
        let kind_changes = if is_transfer {
            !self.next_command.loan_operations.is_empty() || self.next_command.parties.has_repayments
        } else {
            !self.next_command.transfers.is_empty()
        };
        let parties = self.separates_dependent_items.then(|| ItemParties::of(item));
        if parties.as_ref().is_some_and(|parties| parties.debtor.is_some()) {
            self.await_competing_debits(item)?;
        }
        let conflicts =
            parties.as_ref().is_some_and(|parties| self.next_command.parties.conflicts_with(parties));
        if kind_changes || conflicts {
            self.send()?;
        }
        self.next_command.parties.add_kind(item.operation);
        if let Some(parties) = &parties {
            self.next_command.parties.add_customers(parties);
        }
        self.next_command.accounts_to_create.extend(self.planner.account_to_open(item));
        if item.is_receipt() && self.receipt_ledgers.insert(item.ledger) {
            // Only the first receipt needs the right to open an account.
            let account = suspense_account(item.ledger);
            if known_accounts(self.ledger, &[account.id])?.is_empty() {
                self.next_command.accounts_to_create.push(account);
            }
        }
        Ok(())
    }

    fn add_events(&mut self, sent_item: InFlightItem) {
        let (is_transfer, previous_outcome) =
            (sent_item.item.operation == ItemOperation::Transfer, sent_item.previous_outcome);
        if previous_outcome.status == ItemStatus::ShortfallToRetry {
            self.next_command.entries.push(ChunkItem::ShortfallRetry(sent_item));
            return;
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
                self.next_command.transfers.push(ItemCommandBuilder::build_void_transfer(sent_item.id, 0));
            }
        }
        self.next_command.entries.push(ChunkItem::InCommand(sent_item));
    }

    /// Limits a standing repayment to what settles the loan.
    fn amount_owed(&mut self, sent_item: &InFlightItem) -> Result<u128, RunError> {
        let PaymentItem { loan_id, amount, .. } = sent_item.item;
        if self.repaid_loans.contains(&loan_id) {
            self.await_all_items()?;
        }
        self.repaid_loans.insert(loan_id);
        if amount == AMOUNT_DUE_SENTINEL {
            return Ok(amount);
        }
        let loan = self.ledger.loans(&[loan_id])?.pop().flatten();
        let Some(loan) = loan.filter(|loan| loan.payoff < amount) else { return Ok(amount) };
        // What an earlier run collected for this item has lowered the payoff amount.
        let collected = self.ledger.collected(loan_id, &self.usable_event_ids(sent_item))?.collected_amounts;
        let owed = loan.payoff + collected.iter().flatten().sum::<u128>();
        Ok(collected.first().copied().flatten().unwrap_or(owed).min(amount))
    }

    /// Waits for the earlier items if the payer covers a transfer only without one of them.
    fn await_competing_debits(&mut self, item: &PaymentItem) -> Result<(), RunError> {
        if self.payers.len() >= TRACKED_PAYERS_MAX {
            self.await_all_items()?;
        }
        let (ledger, payer, amount) = (self.ledger, item.debit_account_id, item.amount);
        let look_up = || ledger.available(payer, item.loan_id).map(|funds| funds.unwrap_or(u128::MAX));
        let mut funds = self.payers.get(&payer).copied().unwrap_or_default();
        if funds.debited > 0 {
            let available = funds.available.map_or_else(look_up, Ok)?;
            funds.available = Some(available);
            if funds.debited.saturating_add(amount) > available && (amount <= available || !funds.is_exact) {
                self.await_all_items()?;
                funds = PayerFunds { debited: 0, available: Some(look_up()?), is_exact: true };
            }
        }
        if funds.available.is_none_or(|available| amount <= available) {
            funds.debited = funds.debited.saturating_add(amount);
        }
        self.payers.insert(payer, funds);
        Ok(())
    }

    /// Waits until every earlier item has its result.
    fn await_all_items(&mut self) -> Result<(), RunError> {
        if !self.next_command.entries.is_empty() {
            self.send()?;
        }
        while !self.in_flight.is_empty() {
            self.await_oldest_command()?;
        }
        self.payers.clear();
        self.repaid_loans.clear();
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
    pub(super) fn send(&mut self) -> Result<(), RunError> {
        let mut chunk = std::mem::take(&mut self.next_command);
        if self.item_action == ItemAction::Reserve && !self.has_reported_start && !chunk.transfers.is_empty()
        {
            // Once the registry has this report, a cancellation is followed by a void pass.
            self.has_reported_start = true;
            self.report_progress(BatchNextStep::GoesOn)?;
            if self.must_stop() {
                self.has_sent_command = true;
                return Ok(());
            }
        }
        if self.file_run.registry_entry.file.acceptance == BatchAcceptanceMode::Whole {
            if self.recover_applied_chain(&mut chunk.entries)? {
                chunk.transfers.clear();
            }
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
        let mut reservation_outcomes = Vec::new();
        if !chunk.reservations_before_void.is_empty() {
            let openings = std::mem::take(&mut chunk.accounts_to_create);
            // A void that arrives before its reservation is rejected, and its id is used up.
            reservation_outcomes =
                books.send(openings, ItemEventBatch::Transfers(chunk.reservations_before_void))?()?;
        }
        let pending_outcomes: PendingOutcomes<'a> =
            if has_work { books.send(chunk.accounts_to_create, work)? } else { Box::new(|| Ok(Vec::new())) };
        self.in_flight.push_back(InFlightCommand {
            entries: chunk.entries,
            reservation_outcomes,
            pending_outcomes,
            cancelled_positions: chunk.cancelled_positions,
            parties: chunk.parties,
        });
        self.has_sent_command = true;
        while self.in_flight.len() >= in_flight_max {
            self.await_oldest_command()?;
        }
        // The registry would treat a report from a run that has found nothing due as the start of the reservations.
        let is_before_start = self.item_action == ItemAction::Reserve && !self.has_reported_start;
        if !is_before_start && self.last_progress_report_at.elapsed() >= PROGRESS_REPORT_INTERVAL {
            self.report_progress(BatchNextStep::GoesOn)?;
        }
        self.throttle.pause_if_contended(|| books.command_count());
        Ok(())
    }
}
