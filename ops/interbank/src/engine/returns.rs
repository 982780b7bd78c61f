//! Returns and recalls, in both directions.
//!
//! A return is a payment of its own, linked to the one that it returns. The link is made under the original's
//! lock, which is always taken before the return's, and both records are stored in one commit.

use super::inbound::{InboundMessageRef, transaction_index_write};
use super::incoming::original_time_ms;
use super::{EngineFuture, PaymentEdit, PaymentEngine, compose, encode};
use crate::config::normalize_bank_id;
use crate::error::InterbankError;
use crate::ids::{PaymentId, fresh_message_id};
use crate::iso::{self, reason};
use crate::machine::{CreditTarget, PaymentEvent, PaymentPhase, PaymentState};
use crate::payment::{
    MessageReferences, PaymentKind, PaymentReason, PaymentRecall, PaymentRecord, PaymentTerms, RecallStatus,
    now_ms, timestamp_from_ms,
};
use crate::store::lock_ignoring_poison;
use fen_book::Transfer;
use jiff::civil::Date;

fn conflict_error(text: impl Into<String>) -> InterbankError {
    InterbankError::Conflict(text.into())
}

/// Returns the terms of a payment in the opposite direction.
fn swap_debtor_and_creditor(terms: &PaymentTerms) -> PaymentTerms {
    PaymentTerms { debtor: terms.creditor.clone(), creditor: terms.debtor.clone(), ..terms.clone() }
}

/// Builds the current attempt to return a payment, without the account to debit.
fn build_outgoing_return(original: &PaymentRecord, code: &str) -> PaymentRecord {
    let id = original.id.for_return_attempt(original.follow_up.returns_rejected);
    let (kind, state) = (PaymentKind::OutgoingReturn, PaymentState::initial_outgoing());
    let mut payment = PaymentRecord::new(id, kind, state, swap_debtor_and_creditor(&original.terms));
    payment.references.uetr.clone_from(&original.references.uetr);
    (payment.follow_up.original_payment_id, payment.follow_up.return_reason) =
        (Some(original.id), Some(code.to_owned()));
    payment
}

fn close_recall(payment: &mut PaymentRecord, status: RecallStatus, answer: Option<&str>) {
    if let Some(recall) =
        payment.follow_up.recall.as_mut().filter(|recall| recall.status == RecallStatus::Open)
    {
        (recall.status, recall.rejection_reason_code) = (status, answer.map(str::to_owned));
    }
}

impl PaymentEngine {
    fn current_scheme_date(&self) -> Date {
        self.rules.scheme_profile.calendar.local_date(timestamp_from_ms(now_ms()))
    }

    fn new_recall(&self, id: String, code: &str) -> PaymentRecall {
        let response_deadline =
            self.rules.scheme_profile.recall_response_deadline(self.current_scheme_date()).to_string();
        let (reason, status) = (code.to_owned(), RecallStatus::Open);
        PaymentRecall {
            id,
            reason,
            status,
            rejection_reason_code: None,
            response_deadline,
            requested_ms: now_ms(),
        }
    }

    /// Returns the last day for a recall, if it has passed.
    fn missed_recall_deadline(&self, payment: &PaymentRecord, code: &str) -> Option<Date> {
        let deadline = self.rules.scheme_profile.recall_deadline(payment.settlement_date()?, code)?;
        Some(deadline).filter(|deadline| *deadline < self.current_scheme_date())
    }

    /// Sends an incoming payment back, unless a return of it has been made or is in progress.
    pub(super) fn start_return<'a>(
        &'a self,
        edit: &'a mut PaymentEdit<'_>,
        code: &'a str,
        user: &'a str,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            self.apply_return_outcome(edit)?;
            let was_in_suspense = edit.payment.state.phase == PaymentPhase::Suspense;
            self.adopt_unrecorded_movements(edit).await?;
            let original = &mut edit.payment;
            if original.kind != PaymentKind::Incoming || !original.state.is_posted_to_settlement() {
                return Err(conflict_error("only an incoming payment that has settled can be returned"));
            }
            if original.follow_up.latest_return_id.is_some() {
                return self.commit(edit).await;
            }
            let is_in_suspense = original.state.phase == PaymentPhase::Suspense;
            if was_in_suspense && !is_in_suspense {
                self.commit(edit).await?;
                return Err(conflict_error(
                    "the payment was already assigned to a customer: repeat the return to debit that customer",
                ));
            }
            let mut payment = build_outgoing_return(original, code);
            let id = payment.id;
            payment.account =
                if is_in_suspense { self.rules.accounts.suspense.get() } else { original.account };
            payment.ordered_by = Some(user.to_owned());
            payment.add_history_line(format!(
                "Ordered by {user} as the return of payment {} with {code}",
                original.id
            ));
            original.follow_up.latest_return_id = Some(id);
            original.add_history_line(format!("Return {id} ordered by {user} with {code}"));

            let mut sending = self.lock_payment(id).await.into_edit(payment);
            self.admit_within_position_limit(&mut sending).await?;
            self.save_payment_and_return(edit, &mut sending).await?;
            // The return is durable, so a timer completes it if the ledger is unavailable now.
            let _retried = self.run(&mut sending).await;
            if self.apply_return_outcome(edit)? { self.commit(edit).await } else { Ok(()) }
        })
    }

    /// Stores a payment with a return that the ledger has reserved. The return resumes like a repeated order.
    pub(super) async fn restore_return(
        &self,
        edit: &mut PaymentEdit<'_>,
        attempt: u32,
        reservation: &Transfer,
    ) -> Result<(), InterbankError> {
        let original = &mut edit.payment;
        original.follow_up.returns_rejected = attempt;
        let mut payment = build_outgoing_return(original, reason::REASON_NOT_SPECIFIED);
        let id = payment.id;
        original.follow_up.latest_return_id = Some(id);
        original.add_history_line(format!("The ledger has return {id}"));
        // Retention can delete a payment before its return.
        if self.load(id)?.is_some() {
            return self.save(edit).await;
        }
        (payment.account, payment.terms.amount) =
            (reservation.debit_account_id.get(), reservation.amount.get());
        payment.add_history_line(format!("Found in the ledger as the return of payment {}", original.id));
        let mut sending = self.lock_payment(id).await.into_edit(payment);
        self.save_payment_and_return(edit, &mut sending).await?;
        // The caller may hold the reconciliation lock, which running the return here would take a second time.
        lock_ignoring_poison(&self.tracker).set_timer(id, Some(0));
        Ok(())
    }

    /// Stores a payment and its new return in one commit.
    async fn save_payment_and_return(
        &self,
        original: &mut PaymentEdit<'_>,
        new: &mut PaymentEdit<'_>,
    ) -> Result<(), InterbankError> {
        let watched =
            crate::store::StoreTable::TrackedPaymentIds.build_put(&new.payment.id.to_bytes(), Vec::new());
        original.staged_changes.writes.append(&mut new.staged_changes.writes);
        original.staged_changes.writes.push(encode(&new.payment)?);
        original.staged_changes.writes.extend((!new.payment.state.is_final()).then_some(watched));
        self.save(original).await?;
        self.update_payment_tracker(&new.payment);
        Ok(())
    }

    /// Records the result of this bank's return in the returned payment, and returns whether there is one.
    pub(super) fn apply_return_outcome(&self, edit: &mut PaymentEdit<'_>) -> Result<bool, InterbankError> {
        let Some(id) = edit.payment.pending_return() else { return Ok(false) };
        let (sent, payment) = (self.require_payment(id)?, &mut edit.payment);
        if sent.state.is_posted_to_settlement() {
            payment.follow_up.returned_amount = sent.terms.amount;
            payment.add_history_line(format!("Return {id} has settled"));
            close_recall(payment, RecallStatus::Accepted, None);
        } else if sent.state.is_rejected() {
            let code = sent.reason.map(|reason| reason.code).unwrap_or_default();
            payment.follow_up.latest_return_id = None;
            payment.follow_up.returns_rejected = payment.follow_up.returns_rejected.saturating_add(1);
            payment.add_history_line(format!("Return {id} was rejected with {code}"));
            if !sent.state.may_have_been_sent
                && [reason::INSUFFICIENT_FUNDS, reason::CLOSED_ACCOUNT].contains(&&*code)
            {
                self.reject_recall(edit, &code);
            }
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// Rejects the other bank's open recall, if there is one.
    pub(super) fn reject_recall(&self, edit: &mut PaymentEdit<'_>, code: &str) {
        let Some(recall) = edit.payment.unresolved_recall() else { return };
        let body = compose::build_recall_rejection(&recall.id, self.original_reference(&edit.payment), code);
        close_recall(&mut edit.payment, RecallStatus::Rejected, Some(code));
        self.send(edit, &format!("Recall rejected with {code}"), body);
    }

    /// Asks the other bank to return an outgoing payment.
    pub(super) fn start_recall(
        &self,
        edit: &mut PaymentEdit<'_>,
        code: &str,
        user: &str,
    ) -> Result<(), InterbankError> {
        let payment = &mut edit.payment;
        if payment.kind != PaymentKind::Outgoing || !payment.state.is_posted_to_settlement() {
            return Err(conflict_error("only an outgoing payment that has settled can be recalled"));
        }
        if payment.follow_up.recall.as_ref().is_some_and(|recall| recall.status != RecallStatus::Rejected) {
            return Ok(());
        }
        if payment.follow_up.returned_amount >= payment.terms.amount {
            return Err(conflict_error("the payment has been returned"));
        }
        if let Some(deadline) = self.missed_recall_deadline(payment, code) {
            return Err(conflict_error(format!("the last day for a recall with {code} was {deadline}")));
        }
        payment.follow_up.recall = Some(self.new_recall(fresh_message_id(), code));
        payment.add_history_line(format!("Recalled by {user} with {code}"));
        self.stage_recall_request(edit);
        Ok(())
    }

    /// Credits a return. The clearing house has settled it already, so what cannot be matched goes to suspense.
    pub(super) fn on_payment_return<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        item: &'a iso::PaymentReturn,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let mut original = match self.find_referenced_payment(&item.original, &[PaymentKind::Outgoing])? {
                Some(payment) => Some(self.open(payment.id).await?),
                None => None,
            };
            let payment = self.build_incoming_return(source, item);
            let lock = self.lock_payment(payment.id).await;
            let earlier = self.load(payment.id)?;
            let is_new = earlier.is_none();
            let mut edit = lock.into_edit(earlier.unwrap_or(payment));
            if is_new {
                edit.staged_changes.writes.push(transaction_index_write(&edit.payment));
                let is_valid =
                    item.amount.currency == self.rules.scheme_profile.currency && item.amount.minor > 0;
                let is_linked = match original.as_mut().filter(|_| is_valid) {
                    Some(original) => {
                        self.link_return_to_original_payment(source, original, &mut edit).await?
                    }
                    None => false,
                };
                if !is_valid {
                    let text = "the amount is zero or not in the scheme's currency";
                    edit.payment.reason = Some(PaymentReason::new(reason::CURRENCY_NOT_ALLOWED, text));
                    edit.payment.state = edit.payment.state.with_phase(PaymentPhase::DeclinedByThisBank);
                } else if !is_linked {
                    // The journal may have lost the returned payment, and the return with it.
                    edit.payment.follow_up.may_predate_journal = true;
                    self.adopt_earlier_credit(&mut edit.payment).await?;
                    if edit.payment.state.credit_target == CreditTarget::Suspense {
                        let text = "it matches no payment that can still be returned";
                        edit.payment.reason = Some(PaymentReason::new(reason::ORIGINAL_NOT_RECEIVED, text));
                        edit.payment.add_history_line(format!("Goes to the suspense account: {text}"));
                    }
                }
            }
            self.commit(&mut edit).await?;
            self.stage_status_response(&mut edit);
            self.commit(&mut edit).await?;
            // If the payer still owes the original payment, the return has provided the funds, so retry the collection.
            match original.as_mut() {
                Some(original) if original.payment.state.phase == PaymentPhase::OwedByPayer => {
                    self.apply(original, PaymentEvent::Retry);
                    self.commit(original).await
                }
                Some(_) | None => Ok(()),
            }
        })
    }

    fn build_incoming_return(
        &self,
        source: InboundMessageRef<'_>,
        item: &iso::PaymentReturn,
    ) -> PaymentRecord {
        let original = item.original.transaction_id.as_ref().unwrap_or(&item.original.message_id);
        let id = PaymentId::for_incoming_return(
            normalize_bank_id(&self.rules.clearing_house_id),
            original,
            &item.id,
        );
        let terms = PaymentTerms {
            amount: item.amount.minor,
            currency: item.amount.currency.clone(),
            end_to_end_id: item.original.end_to_end_id.clone().unwrap_or_default(),
            ..PaymentTerms::default()
        };
        let state = PaymentState::initial_incoming(CreditTarget::Suspense, true);
        let mut payment = PaymentRecord::new(id, PaymentKind::IncomingReturn, state, terms);
        payment.references = MessageReferences {
            message_id: source.id.to_owned(),
            transaction_id: item.id.clone(),
            uetr: item.original.uetr.clone(),
            settlement_date: item.settlement_date.map(|date| date.to_string()),
            ..MessageReferences::default()
        };
        payment.follow_up.return_reason = Some(item.reason.code.clone());
        payment.add_message_to_history(
            format!("Received as a return with {} (pacs.004)", item.reason.code),
            source.hash,
        );
        payment
    }

    /// Directs a new return to the payer, if that much of the payment has not been returned yet.
    async fn link_return_to_original_payment(
        &self,
        source: InboundMessageRef<'_>,
        original: &mut PaymentEdit<'_>,
        edit: &mut PaymentEdit<'_>,
    ) -> Result<bool, InterbankError> {
        let (new, total) = (&mut edit.payment, original.payment.follow_up.returned_amount);
        let total = total.saturating_add(new.terms.amount);
        if total > original.payment.terms.amount {
            return Ok(false);
        }
        // A return can overtake the status of its payment, and proves that the payment settled.
        if self.apply_clearing_result(original, PaymentEvent::Settled) {
            original
                .payment
                .add_message_to_history("A return shows that the payment has settled", source.hash);
            self.commit(original).await?;
        }
        let payment = &mut original.payment;
        if !payment.state.is_posted_to_settlement() {
            return Ok(false);
        }
        new.terms = PaymentTerms { amount: new.terms.amount, ..swap_debtor_and_creditor(&payment.terms) };
        (new.account, new.state.credit_target) = (payment.account, CreditTarget::Account);
        new.follow_up.original_payment_id = Some(payment.id);
        let original_ms = original_time_ms(source, None, new.settlement_date());
        new.follow_up.may_predate_journal = self.may_predate_journal(new, original_ms, true).await?;
        self.adopt_earlier_credit(new).await?;
        (payment.follow_up.returned_amount, payment.follow_up.latest_return_id) = (total, Some(new.id));
        let code = new.follow_up.return_reason.as_deref().unwrap_or_default();
        payment.add_message_to_history(
            format!("{} returned with {code} (pacs.004)", new.currency_amount()),
            source.hash,
        );
        close_recall(payment, RecallStatus::Accepted, None);
        self.save_payment_and_return(original, edit).await?;
        Ok(true)
    }

    pub(super) fn on_recall<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        recall: &'a iso::RecallRequest,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let Some(payment) = self.find_referenced_payment(&recall.original, &[PaymentKind::Incoming])?
            else {
                self.record_rejected_message(
                    source.hash,
                    "unknown_payment",
                    "the recall refers to no known payment",
                );
                let body = compose::build_recall_rejection(
                    &recall.id,
                    recall.original.clone(),
                    reason::ORIGINAL_NOT_RECEIVED,
                );
                return self.send_standalone_message(body).await;
            };
            let mut edit = self.open(payment.id).await?;
            self.apply_return_outcome(&mut edit)?;
            let (payment, code) = (&mut edit.payment, &recall.reason.code);
            let rejection = match payment.follow_up.recall.as_ref().filter(|earlier| earlier.id == recall.id)
            {
                Some(earlier) if earlier.status == RecallStatus::Rejected => {
                    earlier.rejection_reason_code.clone()
                }
                Some(_) => return self.commit(&mut edit).await,
                None if payment.state.is_rejected() => Some(reason::ORIGINAL_NOT_RECEIVED.to_owned()),
                None if payment.follow_up.returned_amount > 0 => Some(reason::ALREADY_RETURNED.to_owned()),
                None => self.missed_recall_deadline(payment, code).map(|_| reason::LEGAL_DECISION.to_owned()),
            };
            payment.follow_up.recall = Some(self.new_recall(recall.id.clone(), code));
            payment.add_message_to_history(
                format!("The payer's bank recalls the payment with {code} (camt.056)"),
                source.hash,
            );
            if let Some(code) = rejection {
                self.reject_recall(&mut edit, &code);
            }
            self.commit(&mut edit).await
        })
    }

    pub(super) fn on_recall_resolution<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        item: &'a iso::RecallResolution,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let Some(payment) = self.find_referenced_payment(&item.original, &[PaymentKind::Outgoing])?
            else {
                self.record_rejected_message(
                    source.hash,
                    "unknown_payment",
                    "the response refers to no known payment",
                );
                return Ok(());
            };
            let mut edit = self.open(payment.id).await?;
            let payment = &mut edit.payment;
            let is_current =
                |recall: &PaymentRecall| item.recall_id.as_ref().is_none_or(|id| *id == recall.id);
            if !payment.unresolved_recall().is_some_and(is_current) {
                return Ok(());
            }
            let text = match item.outcome {
                iso::RecallOutcome::Accepted => "The recall was accepted; waiting for the return".to_owned(),
                iso::RecallOutcome::Pending => "The recall is pending".to_owned(),
                iso::RecallOutcome::Rejected => {
                    let code =
                        item.reason.as_ref().map_or(reason::REASON_NOT_SPECIFIED, |reason| &reason.code);
                    close_recall(payment, RecallStatus::Rejected, Some(code));
                    format!("The recall was rejected with {code}")
                }
            };
            payment.add_message_to_history(format!("{text} (camt.029)"), source.hash);
            self.commit(&mut edit).await
        })
    }
}
