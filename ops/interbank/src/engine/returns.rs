//! Returns and recalls, in both directions.
//!
//! A return is a payment of its own, linked to the one that it returns. A change to both is one commit, under
//! both locks. An incoming payment is locked before its return, and an outgoing payment after its return.

use super::inbound::InboundMessageRef;
use super::incoming::original_time_ms;
use super::{EngineFuture, PaymentEdit, PaymentEngine, compose, encode};
use crate::config::normalize_bank_id;
use crate::error::{Conflict, InterbankError};
use crate::ids::{PaymentId, fresh_message_id};
use crate::iso::{self, reason};
use crate::machine::{CreditTarget, PaymentEvent, PaymentPhase, PaymentState, next_state};
use crate::payment::{
    MessageReferences, PaymentKind, PaymentParty, PaymentReason, PaymentRecall, PaymentRecord, PaymentTerms,
    RecallStatus, now_ms, timestamp_from_ms,
};
use crate::scheme::ReturnSettlement;
use fen_book::Transfer;
use jiff::civil::Date;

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

/// Returns whether an outgoing payment may have settled, and at least `amount` of it has not been returned.
fn can_be_returned(payment: &PaymentRecord, amount: u128) -> bool {
    (payment.state.is_posted_to_settlement() || next_state(payment.state, PaymentEvent::Settled).is_some())
        && payment.follow_up.returned_amount.saturating_add(amount) <= payment.terms.amount
}

fn explain_unmatched_return(payment: &mut PaymentRecord) {
    let text = "it matches no payment that can still be returned";
    payment.reason = Some(PaymentReason::new(reason::ORIGINAL_NOT_RECEIVED, text));
    payment.add_history_line(format!("Goes to the suspense account: {text}"));
}

/// Ends the open recall, if there is one. With a reason it is rejected.
fn close_recall(payment: &mut PaymentRecord, reason: Option<&str>) {
    if let Some(recall) = payment.follow_up.recall.as_mut().filter(|it| it.status == RecallStatus::Open) {
        recall.status = if reason.is_some() { RecallStatus::Rejected } else { RecallStatus::Accepted };
        recall.rejection_reason_code = reason.map(str::to_owned);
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
        PaymentRecall { id, reason, status, rejection_reason_code: None, response_deadline }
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
                return Err(Conflict::State("incoming and settled").into());
            }
            if original.follow_up.latest_return_id.is_some() {
                return self.commit(edit).await;
            }
            let is_in_suspense = original.state.phase == PaymentPhase::Suspense;
            if was_in_suspense && !is_in_suspense {
                self.commit(edit).await?;
                return Err(Conflict::AlreadyAssigned.into());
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
        self.tracker.lock().set_timer(id, Some(0));
        Ok(())
    }

    /// Stores a payment and its return in one commit.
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
            self.answer_recall(edit, None);
        } else if sent.state.is_rejected() {
            let code = sent.reason.map_or_default(|reason| reason.code);
            payment.follow_up.latest_return_id = None;
            payment.follow_up.returns_rejected = payment.follow_up.returns_rejected.saturating_add(1);
            payment.add_history_line(format!("Return {id} was rejected with {code}"));
            if !sent.state.may_have_been_sent
                && [reason::INSUFFICIENT_FUNDS, reason::CLOSED_ACCOUNT].contains(&&*code)
            {
                self.answer_recall(edit, Some(&code));
            }
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// Answers the other bank's open recall, if there is one. With a reason it is rejected.
    pub(super) fn answer_recall(&self, edit: &mut PaymentEdit<'_>, reason: Option<&str>) {
        let Some(recall) = edit.payment.unresolved_recall() else { return };
        let body =
            compose::build_recall_resolution(&recall.id, self.original_reference(&edit.payment), reason);
        close_recall(&mut edit.payment, reason);
        if let Some(code) = reason {
            self.send(edit, &format!("Recall rejected with {code}"), body);
        } else if self.rules.scheme_profile.follow_ups.confirm_recall {
            self.send(edit, "Recall accepted", body);
        }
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
            return Err(Conflict::State("outgoing and settled").into());
        }
        if payment.follow_up.recall.as_ref().is_some_and(|recall| recall.status != RecallStatus::Rejected) {
            return Ok(());
        }
        if payment.follow_up.returned_amount >= payment.terms.amount {
            return Err(Conflict::State("unreturned").into());
        }
        if let Some(deadline) = self.missed_recall_deadline(payment, code) {
            return Err(Conflict::RecallDeadline(deadline).into());
        }
        payment.follow_up.recall = Some(self.new_recall(fresh_message_id(), code));
        payment.add_history_line(format!("Recalled by {user} with {code}"));
        self.stage_recall_request(edit);
        Ok(())
    }

    /// Accepts a return, which is credited once it has settled. What cannot be matched goes to suspense.
    pub(super) fn on_payment_return<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        item: &'a iso::PaymentReturn,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let payment = self.build_incoming_return(source, item).await?;
            let lock = self.lock_payment(payment.id).await;
            let earlier = self.load(payment.id)?;
            let is_new = earlier.is_none();
            let mut edit = lock.into_edit(earlier.unwrap_or(payment));
            if is_new {
                self.stage_index_entries(&mut edit);
                if item.amount.currency == self.rules.scheme_profile.currency && item.amount.minor > 0 {
                    self.choose_return_target(source, &item.original, &mut edit.payment).await?;
                } else {
                    let text = "the amount is zero or not in the scheme's currency";
                    edit.payment.reason = Some(PaymentReason::new(reason::CURRENCY_NOT_ALLOWED, text));
                    edit.payment.state.is_presettled = false;
                    self.apply(&mut edit, PaymentEvent::ActionRejected);
                }
            }
            self.commit(&mut edit).await?;
            // A return that has yet to settle got its first answer from the life cycle.
            if !is_new || edit.payment.state.is_presettled {
                self.stage_status_response(&mut edit);
                self.commit(&mut edit).await?;
            }
            Ok(())
        })
    }

    async fn build_incoming_return(
        &self,
        source: InboundMessageRef<'_>,
        item: &iso::PaymentReturn,
    ) -> Result<PaymentRecord, InterbankError> {
        let original = item.original.transaction_id.as_ref().unwrap_or(&item.original.message_id);
        let clearing_house = normalize_bank_id(&self.rules.clearing_house_id);
        let id_for = |key: &str| PaymentId::for_incoming_return(clearing_house, original, key);
        let terms = PaymentTerms {
            amount: item.amount.minor,
            currency: item.amount.currency.clone(),
            debtor: PaymentParty { bank: source.sender.to_owned(), ..PaymentParty::default() },
            end_to_end_id: item.original.end_to_end_id.clone().unwrap_or_default(),
            ..PaymentTerms::default()
        };
        let is_presettled = self.rules.scheme_profile.return_settlement == ReturnSettlement::Settled;
        let state = PaymentState::initial_incoming(CreditTarget::Suspense, is_presettled);
        let mut payment = PaymentRecord::new(id_for(&item.id), PaymentKind::IncomingReturn, state, terms);
        payment.references = MessageReferences {
            message_id: source.id.to_owned(),
            transaction_id: item.id.clone(),
            uetr: item.original.uetr.clone(),
            settlement_date: item.settlement_date.map(|date| date.to_string()),
            instruction_id: None,
            original_ms: Some(source.created_ms),
        };
        payment.follow_up.quoted_names.clone_from(&item.party_names);
        payment.follow_up.return_reason = Some(item.reason.code.clone());
        payment.add_message_to_history(
            format!("Received as a return with {} (pacs.004)", item.reason.code),
            source.hash,
        );
        let original_ms = original_time_ms(source, None, item.settlement_date);
        payment.id = self.incoming_payment_id(&payment, id_for(source.id), original_ms).await?;
        Ok(payment)
    }

    /// Directs a new return to the payer, if that much of the payment can still be returned and screening is clear, or else
    /// to suspense.
    async fn choose_return_target(
        &self,
        source: InboundMessageRef<'_>,
        reference: &iso::OriginalReference,
        new: &mut PaymentRecord,
    ) -> Result<(), InterbankError> {
        let original = match self.find_referenced_payment(reference, &[PaymentKind::Outgoing])? {
            Some(original) => Some(self.open(original.id).await?.payment),
            None => None,
        };
        if let Some(original) = original.filter(|original| can_be_returned(original, new.terms.amount)) {
            new.terms =
                PaymentTerms { amount: new.terms.amount, ..swap_debtor_and_creditor(&original.terms) };
            (new.account, new.state.credit_target) = (original.account, CreditTarget::Account);
            (new.follow_up.original_payment_id, new.follow_up.is_uncounted) = (Some(original.id), true);
            let original_ms = original_time_ms(source, None, new.settlement_date());
            new.follow_up.may_predate_journal = self.may_predate_journal(new, original_ms, true).await?;
            // A return may have settled already, so even a match is not rejected, but stays in suspense.
            if let (_, Some(reason)) = self.screen_parties(new)? {
                new.add_history_line(format!("Goes to the suspense account: {}", reason.text));
                (new.state.credit_target, new.reason) = (CreditTarget::Suspense, Some(reason));
                new.follow_up.awaits_screening = true;
            }
            self.adopt_earlier_credit(new).await?;
        } else {
            // The journal may have lost the returned payment, and the return with it.
            new.follow_up.may_predate_journal = true;
            self.adopt_earlier_credit(new).await?;
            if new.state.credit_target == CreditTarget::Suspense {
                explain_unmatched_return(new);
            }
        }
        Ok(())
    }

    /// Counts a settled return against its payment, before the payer is credited. Returns without a result do not count,
    /// so several can be accepted for the same money. If more than one settles, the excess goes to suspense.
    pub(super) async fn count_settled_return(
        &self,
        edit: &mut PaymentEdit<'_>,
    ) -> Result<(), InterbankError> {
        let original = self.open_returned_payment(&edit.payment).await?;
        let (new, amount) = (&edit.payment, edit.payment.terms.amount);
        let Some(mut original) = original.filter(|original| can_be_returned(&original.payment, amount))
        else {
            (edit.payment.follow_up.is_uncounted, edit.payment.follow_up.awaits_screening) = (false, false);
            if edit.payment.state.phase == PaymentPhase::Crediting {
                explain_unmatched_return(&mut edit.payment);
                self.apply(edit, PaymentEvent::ActionRejected);
            }
            return self.save(edit).await;
        };
        // A return can overtake the status of its payment, and proves that the payment settled.
        if self.apply_clearing_result(&mut original, PaymentEvent::Settled) {
            original.payment.add_history_line("A return shows that the payment has settled");
            self.commit(&mut original).await?;
        }
        let (payment, code) =
            (&mut original.payment, new.follow_up.return_reason.as_deref().unwrap_or_default());
        payment.follow_up.returned_amount += amount;
        payment.follow_up.latest_return_id = Some(new.id);
        payment
            .add_history_line(format!("{} returned with {code} (pacs.004)", new.currency_amount()))
            .message_hash = new.history.first().and_then(|line| line.message_hash.clone());
        close_recall(payment, None);
        edit.payment.follow_up.is_uncounted = false;
        self.save_payment_and_return(&mut original, edit).await
    }

    /// Retries the collection if a credited return has provided the funds that its payer owes for the returned payment.
    pub(super) async fn collect_from_returned_funds(
        &self,
        payment: &PaymentRecord,
    ) -> Result<(), InterbankError> {
        if payment.kind == PaymentKind::IncomingReturn
            && payment.state.phase == PaymentPhase::Credited
            && let Some(mut original) = self.open_returned_payment(payment).await?
            && original.payment.state.phase == PaymentPhase::OwedByPayer
        {
            self.apply(&mut original, PaymentEvent::Retry);
            self.commit(&mut original).await?;
        }
        Ok(())
    }

    /// Opens the payment of an incoming return, unless there is none or retention has deleted it.
    async fn open_returned_payment(
        &self,
        payment: &PaymentRecord,
    ) -> Result<Option<PaymentEdit<'_>>, InterbankError> {
        match payment.follow_up.original_payment_id {
            Some(id) if self.load(id)?.is_some() => self.open(id).await.map(Some),
            Some(_) | None => Ok(None),
        }
    }

    pub(super) fn on_recall<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        recall: &'a iso::RecallRequest,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let Some(payment) = self.match_payment(source, &recall.original, &[PaymentKind::Incoming])?
            else {
                let (original, cause) = (recall.original.clone(), Some(reason::ORIGINAL_NOT_RECEIVED));
                let body = compose::build_recall_resolution(&recall.id, original, cause);
                return self.reply(source.sender, body).await;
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
                self.answer_recall(&mut edit, Some(&code));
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
            let Some(payment) = self.match_payment(source, &item.original, &[PaymentKind::Outgoing])? else {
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
                    close_recall(payment, Some(code));
                    format!("The recall was rejected with {code}")
                }
            };
            payment.add_message_to_history(format!("{text} (camt.029)"), source.hash);
            self.commit(&mut edit).await
        })
    }
}
