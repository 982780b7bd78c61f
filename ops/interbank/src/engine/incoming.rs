//! Incoming credit transfers: the decision to accept one, and where its money goes.

use super::inbound::InboundMessageRef;
use super::{EngineFuture, PaymentEdit, PaymentEngine, compose};
use crate::config::normalize_bank_id;
use crate::error::InterbankError;
use crate::ids::PaymentId;
use crate::iso::{self, StatusCode, reason};
use crate::ledger::{CreditMovements, RecordedCredit};
use crate::machine::{CreditTarget, PaymentEvent, PaymentPhase, PaymentPosting, PaymentState};
use crate::payment::{MessageReferences, PaymentKind, PaymentReason, PaymentRecord, PaymentTerms, now_ms};
use crate::scheme;
use fen_book::AccountId;
use fen_payments::values;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;

/// The number of duplicate messages that a payment remembers.
const TRACKED_DUPLICATE_MESSAGES_MAX: usize = 32;
/// The time by which the clock of another bank, or of an earlier instance, may be ahead of this instance's.
const CLOCK_SKEW_MS_MAX: i64 = 60_000;
/// The time before a transaction's original time or arrival from which an account's history is searched for it.
const HISTORY_MARGIN_MS: i64 = 24 * 3_600_000;

/// Returns the earliest time at which a transaction can have first arrived.
pub(super) fn original_time_ms(
    source: InboundMessageRef<'_>,
    accepted_at: Option<Timestamp>,
    settlement_date: Option<Date>,
) -> i64 {
    // A repeated message can have a new creation time. A transaction can arrive on the day before its settlement date.
    let day_before = || settlement_date?.yesterday().ok()?.to_zoned_datetime(TimeZone::UTC).ok();
    let sent_at = accepted_at.or_else(|| day_before().map(|day| day.timestamp()));
    sent_at.map_or(source.created_ms, |at| at.as_millisecond().min(source.created_ms))
}

/// Returns the loan that a payment quotes: `LOAN` and the loan's id in the reference or the remittance
/// information, or the id alone as the reference.
fn referenced_loan_id(terms: &PaymentTerms) -> Option<u128> {
    let after_keyword = |text: &String| {
        let text = text.to_ascii_uppercase();
        text.match_indices("LOAN").find_map(|(index, keyword)| {
            let rest = text[index + keyword.len()..].trim_start_matches([' ', '-', ':', '#', '/']);
            let word = rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '-').next()?;
            values::parse_id(word)
        })
    };
    let mut texts = terms.reference.iter().chain(&terms.remittance);
    texts.find_map(after_keyword).or_else(|| values::parse_id(terms.reference.as_deref()?))
}

impl PaymentEngine {
    pub(super) fn handle_incoming_transfer<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        transfer: &'a iso::CreditTransfer,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let original_ms = original_time_ms(source, transfer.accepted_at, transfer.settlement_date);
            let mut payment = self.build_incoming_payment(source, transfer, original_ms).await?;
            let lock = self.lock_payment(payment.id).await;
            if let Some(earlier) = self.load(payment.id)? {
                let mut edit = lock.into_edit(earlier);
                self.run(&mut edit).await?;
                if edit.payment.references.message_id == source.id
                    && edit.payment.terms.is_repeated_by(&payment.terms)
                {
                    edit.payment.add_message_to_history("Received again (pacs.008)", source.hash);
                    self.stage_status_response(&mut edit);
                } else {
                    let duplicates = &mut edit.payment.follow_up.duplicate_message_ids;
                    if edit.payment.references.message_id != source.id
                        && duplicates.len() < TRACKED_DUPLICATE_MESSAGES_MAX
                    {
                        duplicates.push(source.id.to_owned());
                    }
                    let text = format!("it repeats payment {}", payment.id);
                    self.record_rejected_message(source.hash, "duplicate", &text);
                    edit.payment
                        .add_message_to_history("Another message has the same transaction id", source.hash);
                    let (original, cause) =
                        (self.original_reference(&payment), reason::DUPLICATE_TRANSACTION);
                    let body = compose::build_status_report(original, StatusCode::REJECTED, Some(cause));
                    self.send(&mut edit, "That message was rejected with AM05", body);
                }
                return self.commit(&mut edit).await;
            }
            let mut rejection = match self.check_incoming_transfer(transfer) {
                Ok(()) if self.has_settled_attempt(&payment)? => Some(PaymentReason::new(
                    reason::DUPLICATE_TRANSACTION,
                    "a payment with the same UETR has settled",
                )),
                Ok(()) => self.choose_credit_target(&mut payment).await?,
                Err(reason) => Some(reason),
            };
            // A journal that was restored from a snapshot lacks payments from before this instance started. The search
            // cannot delay a timely response to one that is past the time limit.
            let is_late_and_before_start =
                rejection.as_ref().is_some_and(|rejection| rejection.code == reason::CREDITOR_BANK_TIMEOUT)
                    && transfer.accepted_at.is_some_and(|at| at.as_millisecond() < self.started_ms);
            payment.follow_up.may_predate_journal = is_late_and_before_start
                || self.may_predate_journal(&payment, original_ms, rejection.is_none()).await?;
            if self.adopt_earlier_credit(&mut payment).await? {
                rejection = None;
            }
            let mut edit = lock.into_edit(payment);
            self.stage_index_entries(&mut edit);
            if let Some(reason) = rejection {
                edit.payment.add_history_line(format!("Not acceptable: {}", reason.text));
                edit.payment.reason = Some(reason);
                self.apply(&mut edit, PaymentEvent::ActionRejected);
            }
            self.commit(&mut edit).await
        })
    }

    /// Returns the id of a received payment or return: that of `payment`, which derives from its transaction id, or in a
    /// scheme that is keyed by message, `id_by_message`.
    ///
    /// Release 0.4.0 used the transaction id in every scheme. Its payments keep their ids, even if only the ledger has them,
    /// because another id would credit them again.
    pub(super) async fn incoming_payment_id(
        &self,
        payment: &PaymentRecord,
        id_by_message: PaymentId,
        original_ms: i64,
    ) -> Result<PaymentId, InterbankError> {
        if !self.is_keyed_by_message() {
            return Ok(payment.id);
        }
        let keeps_id = if let Some(stored) = self.load(payment.id)? {
            stored.references.message_id == payment.references.message_id
        } else {
            self.load(id_by_message)?.is_none()
                && self.may_predate_journal(payment, original_ms, false).await?
                && (self.ledger.find_transfer(payment, PaymentPosting::Reserve).await?.is_some()
                    || self.ledger.find_transfer(payment, PaymentPosting::CreditSuspense).await?.is_some())
        };
        Ok(if keeps_id { payment.id } else { id_by_message })
    }

    /// Returns whether another attempt to make a payment has settled. One without a result does not count, because a new
    /// attempt can overtake its rejection.
    fn has_settled_attempt(&self, payment: &PaymentRecord) -> Result<bool, InterbankError> {
        let references = &payment.references;
        if references.uetr.is_none() {
            return Ok(false);
        }
        Ok(self.find_payments_by_transaction_id(&references.transaction_id)?.iter().any(|other| {
            other.kind == payment.kind
                && other.references.uetr == references.uetr
                && other.state.is_posted_to_settlement()
        }))
    }

    /// Returns whether the ledger must be searched for a transaction that the journal does not have.
    ///
    /// A journal that was restored from a snapshot lacks transactions from between its start and this instance's. The
    /// first attempt of such a transaction can only have credited the suspense account or the payee, so their histories
    /// show whether there was one, without a request to every shard.
    pub(super) async fn may_predate_journal(
        &self,
        payment: &PaymentRecord,
        original_ms: i64,
        is_acceptable: bool,
    ) -> Result<bool, InterbankError> {
        let is_before = |start_ms: i64| original_ms < start_ms.saturating_add(CLOCK_SKEW_MS_MAX);
        if is_before(self.store.journal_start_ms()) {
            return Ok(true);
        }
        if !is_before(self.started_ms) {
            return Ok(false);
        }
        let (suspense, since_ms) =
            (self.rules.accounts.suspense, original_ms.saturating_sub(HISTORY_MARGIN_MS));
        if self.ledger.has_linked_transfer(payment, suspense, since_ms).await? {
            return Ok(true);
        }
        // A second reservation for the payee goes to the same shard as the first, which recognises its id.
        if is_acceptable && payment.state.credit_target != CreditTarget::Suspense {
            return Ok(false);
        }
        let mut payee = self.rules.resolve_account_number(&payment.terms.creditor.account);
        if let Some(loan) = referenced_loan_id(&payment.terms).filter(|_| payee == Some(suspense)) {
            payee = self.ledger.fetch_loan_payment_details(loan).await?.map(|facts| facts.account);
        }
        match payee.filter(|payee| *payee != suspense && !payee.is_zero()) {
            Some(payee) => self.ledger.has_linked_transfer(payment, payee, since_ms).await,
            None => Ok(false),
        }
    }

    /// Directs a payment or return that may predate the journal to the account that the ledger has reserved or credited
    /// for it. Returns whether there is such a transfer with the same amount, in which case the payment must not be
    /// rejected: its settlement would credit the suspense account too.
    ///
    /// This must precede the first posting. A transfer id is unique only within a shard, so a reservation for another
    /// account can succeed a second time.
    pub(super) async fn adopt_earlier_credit(
        &self,
        payment: &mut PaymentRecord,
    ) -> Result<bool, InterbankError> {
        if !payment.follow_up.may_predate_journal
            || payment.terms.currency != self.rules.scheme_profile.currency
        {
            return Ok(false);
        }
        if let Some(reservation) = self.ledger.find_transfer(payment, PaymentPosting::Reserve).await? {
            self.set_credited_account(payment, reservation.credit_account_id);
            return Ok(reservation.amount.get() == payment.terms.amount);
        }
        let credit = self.ledger.find_transfer(payment, PaymentPosting::CreditSuspense).await?;
        if credit.is_none_or(|credit| credit.amount.get() != payment.terms.amount) {
            return Ok(false);
        }
        payment.state = payment.state.with_phase(PaymentPhase::CreditingSuspense);
        payment.reason =
            Some(PaymentReason::new(reason::REASON_NOT_SPECIFIED, "it settled without a reservation"));
        Ok(true)
    }

    /// Replaces the chosen target with the account in the ledger. They differ if a loan, a screening case or the
    /// returned payment has changed or was lost since the first message.
    fn set_credited_account(&self, payment: &mut PaymentRecord, account: AccountId) {
        if account == self.rules.accounts.suspense {
            payment.state.credit_target = CreditTarget::Suspense;
        } else if account.get() != payment.account || payment.state.credit_target == CreditTarget::Suspense {
            (payment.account, payment.loan, payment.reason) = (account.get(), None, None);
            payment.state.credit_target = CreditTarget::Account;
            payment.follow_up.awaits_screening = false;
        }
    }

    /// Stores an incoming payment or return that the ledger has already credited. Its assignment and its return are in
    /// the same commit, so no operation can find money in suspense that has left it.
    pub(super) async fn resume_recorded_credit(
        &self,
        edit: &mut PaymentEdit<'_>,
        credit: RecordedCredit,
    ) -> Result<(), InterbankError> {
        self.set_credited_account(&mut edit.payment, credit.account);
        self.apply(edit, PaymentEvent::AlreadyPosted);
        self.resume_credit_movements(edit, credit.movements).await
    }

    /// Adopts an assignment or a return that the ledger has and the payment's record lacks, as after a restore from a
    /// snapshot. This must precede every assignment and return, because the ledger does not prevent one after the other.
    ///
    /// A restore cannot be distinguished from a restart, so every record from before this instance started is checked.
    pub(super) fn adopt_unrecorded_movements<'a>(
        &'a self,
        edit: &'a mut PaymentEdit<'_>,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let payment = &edit.payment;
            let can_move = !payment.kind.is_outgoing()
                && payment.state.is_posted_to_settlement()
                && payment.follow_up.latest_return_id.is_none();
            if !can_move || payment.created_ms >= self.started_ms.saturating_add(CLOCK_SKEW_MS_MAX) {
                return Ok(());
            }
            let since_ms = payment.created_ms.saturating_sub(HISTORY_MARGIN_MS);
            if !self.ledger.may_have_credit_movements(payment, since_ms).await? {
                return Ok(());
            }
            let found = self.ledger.find_credit_movements(payment, payment.ledger_links()).await?;
            let unrecorded = CreditMovements {
                assignment: found.assignment.filter(|_| payment.is_in_suspense()),
                latest_return: found
                    .latest_return
                    .filter(|(attempt, _)| *attempt >= payment.follow_up.returns_rejected),
            };
            if unrecorded.assignment.is_none() && unrecorded.latest_return.is_none() {
                return Ok(());
            }
            self.resume_credit_movements(edit, unrecorded).await?;
            self.run(edit).await?;
            // The return may have been rejected, in which case the money can move again.
            if let Some(id) = edit.payment.pending_return() {
                drop(self.open(id).await?);
            }
            if self.apply_return_outcome(edit)? { self.commit(edit).await } else { Ok(()) }
        })
    }

    /// Stores a payment together with its assignment and its return.
    async fn resume_credit_movements(
        &self,
        edit: &mut PaymentEdit<'_>,
        movements: CreditMovements,
    ) -> Result<(), InterbankError> {
        if let Some((attempt, account)) = movements.assignment {
            let payment = &mut edit.payment;
            // The assignment does not show whether it was meant for a loan, so no repayment follows.
            (payment.account, payment.loan, payment.state.rejected_attempts) = (account.get(), None, attempt);
            payment.add_history_line(format!("The ledger has an assignment to account {account}"));
            self.release_from_suspense(edit);
        }
        match movements.latest_return {
            Some((attempt, reservation)) => self.restore_return(edit, attempt, &reservation).await,
            None => self.save(edit).await,
        }
    }

    async fn build_incoming_payment(
        &self,
        source: InboundMessageRef<'_>,
        transfer: &iso::CreditTransfer,
        original_ms: i64,
    ) -> Result<PaymentRecord, InterbankError> {
        let (clearing_house, bank) =
            (normalize_bank_id(&self.rules.clearing_house_id), normalize_bank_id(transfer.debtor.agent.id()));
        let id_for = |key: &str| PaymentId::for_incoming_transfer(clearing_house, bank, key);
        let terms = PaymentTerms {
            amount: transfer.amount.minor,
            currency: transfer.amount.currency.clone(),
            debtor: (&transfer.debtor).into(),
            creditor: (&transfer.creditor).into(),
            end_to_end_id: transfer.end_to_end_id.clone(),
            remittance: transfer.remittance.clone(),
            reference: transfer.creditor_reference.clone(),
            initiator: transfer.initiator.clone(),
        };
        let state = PaymentState::initial_incoming(CreditTarget::Account, false);
        let mut payment =
            PaymentRecord::new(id_for(&transfer.transaction_id), PaymentKind::Incoming, state, terms);
        payment.references = MessageReferences {
            message_id: source.id.to_owned(),
            transaction_id: transfer.transaction_id.clone(),
            instruction_id: transfer.instruction_id.clone(),
            uetr: transfer.uetr.clone(),
            settlement_date: transfer.settlement_date.map(|date| date.to_string()),
            original_ms: Some(transfer.accepted_at.map_or(source.created_ms, Timestamp::as_millisecond)),
        };
        let own_names = payment.terms.party_names();
        let further_names = transfer.party_names.iter().filter(|name| !own_names.contains(&name.as_str()));
        payment.follow_up.quoted_names = further_names.cloned().collect();
        payment.add_message_to_history("Received from the clearing house (pacs.008)", source.hash);
        payment.id = self.incoming_payment_id(&payment, id_for(source.id), original_ms).await?;
        Ok(payment)
    }

    fn check_incoming_transfer(&self, transfer: &iso::CreditTransfer) -> Result<(), PaymentReason> {
        let rules = &self.rules;
        rules.scheme_profile.check_transfer(transfer).map_err(|reason| PaymentReason::from(&reason))?;
        if !rules.is_own_bank(transfer.creditor.agent.id()) || rules.is_own_bank(transfer.debtor.agent.id()) {
            return Err(PaymentReason::new(
                reason::INCORRECT_BANK,
                "it is not from another bank to this one",
            ));
        }
        if let Some((at, limit)) = transfer.accepted_at.zip(rules.scheme_profile.timeouts.answer_within_ms)
            && now_ms() - at.as_millisecond() > limit.get().into()
        {
            return Err(PaymentReason::new(
                reason::CREDITOR_BANK_TIMEOUT,
                "it arrived after the scheme's time limit",
            ));
        }
        Ok(())
    }

    /// Chooses the account, the loan and the target of a payment, or returns the reason for rejecting it.
    async fn choose_credit_target(
        &self,
        payment: &mut PaymentRecord,
    ) -> Result<Option<PaymentReason>, InterbankError> {
        let suspense = self.rules.accounts.suspense;
        let Some(mut account) = self.rules.resolve_account_number(&payment.terms.creditor.account) else {
            return Ok(Some(PaymentReason::new(reason::INCORRECT_ACCOUNT, "there is no such account")));
        };
        if let Some(loan) = referenced_loan_id(&payment.terms) {
            // A loan reference in the payment's text must not divert the payment from one customer to another.
            let facts = self.ledger.fetch_loan_payment_details(loan).await?;
            if let Some(facts) =
                facts.filter(|facts| facts.is_repayable && [facts.account, suspense].contains(&account))
            {
                (account, payment.loan, payment.state.credit_target) =
                    (facts.account, Some(loan), CreditTarget::Loan);
            }
        }
        if payment.loan.is_none() && account != suspense && !self.ledger.has_customer_account(account).await?
        {
            return Ok(Some(PaymentReason::new(reason::INCORRECT_ACCOUNT, "no customer has this account")));
        }
        payment.account = account.get();
        let (verdict, reason) = self.screen_parties(payment)?;
        // A scheme that screens only customers expects the payee to have the money at once.
        let may_hold = self.rules.scheme_profile.is_batch_scheme()
            || self.rules.scheme_profile.screening == scheme::Screening::Payments;
        if verdict == PaymentEvent::ActionRejected || (verdict == PaymentEvent::HoldRequired && !may_hold) {
            return Ok(reason);
        }
        payment.follow_up.awaits_screening = verdict == PaymentEvent::HoldRequired && account != suspense;
        let unmatched =
            || PaymentReason::new(reason::REASON_NOT_SPECIFIED, "it quotes no loan that can be repaid");
        if let Some(reason) = reason.or_else(|| (account == suspense).then(unmatched)) {
            payment.add_history_line(format!("Goes to the suspense account: {}", reason.text));
            (payment.state.credit_target, payment.reason) = (CreditTarget::Suspense, Some(reason));
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loan_is_found_in_the_reference_or_the_text() {
        let uuid = "00000000-0000-0000-0000-0000000000ff";
        for (reference, remittance, loan) in [
            (Some("RF18LOAN77"), Some("loan 5"), Some(77)),
            (None, Some("Rate für Loan #5, Mai"), Some(5)),
            (None, Some(&*format!("loan repayment LOAN-{uuid}")), Some(255)),
            (Some("12"), None, Some(12)),
            (None, Some("12"), None),
            (None, Some("loan 5x"), None),
            (None, Some("loan"), None),
        ] {
            let (reference, remittance) = (reference.map(str::to_owned), remittance.map(str::to_owned));
            let terms = PaymentTerms { remittance, reference, ..PaymentTerms::default() };
            assert_eq!(referenced_loan_id(&terms), loan, "{terms:?}");
        }
    }
}
