//! Converts the ledger's replies to item outcomes, stores them and counts them in the file's progress.

use super::collect::is_insufficient_funds;
use super::{ChunkItem, InFlightCommand, InFlightItem, ItemAction, RunContext, RunError};
use crate::item::{AMOUNT_DUE_SENTINEL, ControlSum, ItemOperation};
use crate::ledger::PaymentLedger;
use crate::outcome::{IsoStatus, ItemOutcome, ItemStatus};
use crate::reason::Reason;
use fen_book::loan::status::LoanStatus;
use fen_book::payment_files::BatchAcceptanceMode;
use fen_book::{Amount, CreateTransferStatus, Timestamp};

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Waits for the oldest in-flight command and stores the outcomes of its items.
    pub(super) fn await_oldest_command(&mut self) -> Result<(), RunError> {
        let Some(InFlightCommand {
            mut entries,
            reservation_outcomes,
            pending_outcomes: sent,
            cancelled_positions,
            ..
        }) = self.in_flight.pop_front()
        else {
            return Ok(());
        };
        let mut held = reservation_outcomes.into_iter();
        let results = sent()?;
        // A chain that was already applied returns `exists` for its first transfer and fails the others.
        let exists = ItemStatus::Transfer(CreateTransferStatus::Exists);
        if self.file_run.registry_entry.file.acceptance == BatchAcceptanceMode::Whole
            && results.first().is_some_and(|result| result.status == exists)
        {
            self.recover_applied_chain(&mut entries)?;
        }
        let mut results = results.into_iter();
        let mut resolved = Vec::with_capacity(entries.len());
        let mut rejected_loan_items = Vec::new();
        for chunk_item in entries {
            let (outcome, sent_item) = match chunk_item {
                ChunkItem::DecidedLocally(position, ledger, outcome) => {
                    resolved.push((position, ledger, outcome));
                    continue;
                }
                ChunkItem::ShortfallRetry(sent_item) => {
                    (self.collect_available_funds(&sent_item)?, sent_item)
                }
                ChunkItem::InCommand(sent_item) => {
                    let result = results.next().expect("a reply has one result per event");
                    let is_held_again = self.item_action == ItemAction::Void
                        && sent_item.previous_outcome.status == ItemStatus::Unprocessed;
                    let hold = if is_held_again { held.next().map(|result| result.status) } else { None };
                    (self.resolve_item_outcome(&sent_item, result, hold)?, sent_item)
                }
            };
            if self.may_post_later(&sent_item.item, &outcome) {
                rejected_loan_items.push((sent_item, outcome));
            } else {
                resolved.push((sent_item.position, sent_item.item.ledger, outcome));
            }
        }
        self.finalise_loan_outcomes(&mut rejected_loan_items)?;
        for (sent_item, outcome) in rejected_loan_items {
            resolved.push((sent_item.position, sent_item.item.ledger, outcome));
        }
        resolved.sort_by_key(|(position, _, _)| *position);
        let mut outcomes = Vec::with_capacity(resolved.len());
        for (position, ledger, mut outcome) in resolved {
            if !outcome.is_final() && cancelled_positions.contains(&position) {
                outcome = ItemOutcome::rejected(Reason::Cancelled);
            }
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
                let item_status = match hold.filter(|hold| hold.iso_status() == IsoStatus::Rejected) {
                    Some(rejection) => Some(rejection),
                    // The report must show that another client posted the reservation.
                    None => Some(self.ensure_reservation_ended(sent_item, status)?).filter(|void| {
                        *void == ItemStatus::Transfer(CreateTransferStatus::PendingTransferAlreadyPosted)
                    }),
                };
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

    pub(super) fn tally_outcome(&mut self, ledger: u32, outcome: &ItemOutcome) {
        // The progress of a cancelled file counts only the items that were processed.
        if self.item_action == ItemAction::Execute
            && outcome.status == ItemStatus::Rejected(Reason::Cancelled)
        {
            return;
        }
        let category = outcome.status.iso_status();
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
}
