//! Builds the messages about a payment, and the lines of its history.

use super::{PaymentEdit, PaymentEngine, StagedChanges};
use crate::config::PaymentRules;
use crate::error::InterbankError;
use crate::ids::fresh_message_id;
use crate::iso::{self, IsoMessageBody, StatusCode, reason};
use crate::ledger::PostingResult;
use crate::machine::{PaymentEvent, PaymentPhase, PaymentPosting};
use crate::payment::{PaymentParty, PaymentRecord, now_ms, timestamp_from_ms};
use crate::scheme::{SettlementOutcome, is_allowed_reason};
use uuid::Uuid;

/// The events which say that a posting was decided before, with their descriptions.
const EARLIER_RESULTS: [(PaymentEvent, &str); 6] = [
    (PaymentEvent::AlreadyPosted, "the ledger has already posted it"),
    (PaymentEvent::AlreadyVoided, "the ledger has already voided it"),
    (PaymentEvent::AlreadyCovered, "the bank has already taken over the reservation"),
    (PaymentEvent::CoverAlreadyPosted, "the bank has already paid from its account for payments in doubt"),
    (PaymentEvent::AlreadyPaidByBank, "the bank has already paid from its account for payments in doubt"),
    (PaymentEvent::IdAlreadyConsumed, "the ledger has already rejected this attempt"),
];

pub(super) const fn posting_description(posting: PaymentPosting) -> &'static str {
    match posting {
        PaymentPosting::Reserve => "Reserve the amount",
        PaymentPosting::Post => "Post the reservation",
        PaymentPosting::Void => "Release the reservation",
        PaymentPosting::ReserveBankCover => "Reserve the amount on the account for payments in doubt",
        PaymentPosting::PostBankCover | PaymentPosting::PayFromInDoubtAccount => {
            "Debit the account for payments in doubt"
        }
        PaymentPosting::VoidBankCover => "Release the reservation on the account for payments in doubt",
        PaymentPosting::RecoverFromPayer(_) => "Debit the payer after late settlement",
        PaymentPosting::CreditSuspense => "Credit the suspense account",
        PaymentPosting::AssignFromSuspense(_) => "Credit the customer from the suspense account",
        PaymentPosting::RepayLoan => "Repay the loan",
    }
}

/// Records the result of a posting.
pub(super) fn record_posting_result(
    payment: &mut PaymentRecord,
    posting: PaymentPosting,
    result: PostingResult,
) {
    let action = posting_description(posting);
    match result {
        (PaymentEvent::ActionRejected, Some(reason)) => {
            payment.add_history_line(format!("{action}: failed, {}", reason.text));
            payment.reason = Some(reason);
        }
        (event, _) => {
            let result =
                EARLIER_RESULTS.iter().find(|(known, _)| *known == event).map_or("done", |(_, text)| text);
            let transfer = Uuid::from_u128(payment.transfer_id(posting).get()).to_string();
            payment.add_history_line(format!("{action}: {result}")).transfer = Some(transfer);
            if matches!(posting, PaymentPosting::RecoverFromPayer(_) | PaymentPosting::AssignFromSuspense(_))
            {
                payment.reason = None;
            }
        }
    }
}

/// Builds a pacs.002 for one transaction. With a reason it is a rejection.
pub(super) fn build_status_report(
    original: iso::OriginalReference,
    code: StatusCode,
    reason: Option<&str>,
) -> IsoMessageBody {
    let reason = reason.map(iso::Reason::new);
    IsoMessageBody::Statuses(vec![iso::TransactionStatus { original, code, reason, settlement_date: None }])
}

/// Builds the camt.029 that answers a recall. With a reason it is a rejection.
pub(super) fn build_recall_resolution(
    recall_id: &str,
    original: iso::OriginalReference,
    reason: Option<&str>,
) -> IsoMessageBody {
    IsoMessageBody::RecallResolutions(vec![iso::RecallResolution {
        id: fresh_message_id(),
        recall_id: Some(recall_id.to_owned()),
        original,
        outcome: if reason.is_some() { iso::RecallOutcome::Rejected } else { iso::RecallOutcome::Accepted },
        reason: reason.map(iso::Reason::new),
    }])
}

/// Returns what has become of a settled payment that was accepted without posting.
fn posting_status(payment: &PaymentRecord) -> Option<StatusCode> {
    let is_stopped = payment.reason.as_ref().is_some_and(|it| it.code == reason::REGULATORY_REASON);
    if payment.state.phase != PaymentPhase::Suspense {
        (payment.state.phase == PaymentPhase::Credited).then_some(StatusCode::CREDITED)
    } else if payment.follow_up.returned_amount > 0 {
        Some(StatusCode::REJECTED)
    } else if is_stopped && !payment.follow_up.awaits_screening {
        Some(StatusCode::BLOCKED)
    } else {
        Some(StatusCode::PENDING)
    }
}

impl PaymentEngine {
    /// Returns a party in the scheme's characters.
    fn to_iso_party(&self, party: &PaymentParty) -> iso::Party {
        let profile = &self.rules.scheme_profile;
        let bank = Some(&party.bank).filter(|bank| profile.is_valid_bank_id(bank));
        iso::Party {
            name: Some(profile.transliterate(&party.name)).filter(|name| !name.is_empty()),
            account: (!party.account.is_empty()).then(|| iso::AccountNumber::parse(&party.account)),
            agent: bank.map_or_default(|bank| profile.agent_from_id(bank)),
            country: party.country.clone(),
            address: party.address.iter().map(|line| profile.transliterate(line)).collect(),
            address_parts: party
                .address_parts
                .iter()
                .map(|(part, text)| (*part, profile.transliterate(text)))
                .collect(),
            ultimate: party.ultimate.as_deref().map(|ultimate| Box::new(self.to_iso_party(ultimate))),
        }
    }

    /// Returns an outgoing payment as the transaction of a pacs.008.
    pub(super) fn build_credit_transfer(&self, payment: &PaymentRecord) -> iso::CreditTransfer {
        let (terms, references) = (&payment.terms, &payment.references);
        iso::CreditTransfer {
            instruction_id: references.instruction_id.clone(),
            end_to_end_id: terms.end_to_end_id.clone(),
            transaction_id: references.transaction_id.clone(),
            uetr: references.uetr.clone(),
            amount: payment.currency_amount(),
            settlement_date: payment.settlement_date(),
            accepted_at: Some(timestamp_from_ms(payment.sent_ms)),
            debtor: self.to_iso_party(&terms.debtor),
            creditor: self.to_iso_party(&terms.creditor),
            initiator: None,
            purpose: payment.loan.map(|_| "LOAN".to_owned()),
            remittance: terms.remittance.as_deref().map(|text| self.rules.scheme_profile.transliterate(text)),
            party_names: Vec::new(),
            creditor_reference: terms.reference.clone(),
        }
    }

    /// Returns the references by which a later message names the payment.
    pub(super) fn original_reference(&self, payment: &PaymentRecord) -> iso::OriginalReference {
        let (profile, references) = (&self.rules.scheme_profile, &payment.references);
        iso::OriginalReference {
            message_id: references.message_id.clone(),
            message_name: profile.message_name(payment.kind.message_kind()).to_owned(),
            instruction_id: references.instruction_id.clone(),
            end_to_end_id: Some(payment.terms.end_to_end_id.clone()).filter(|id| !id.is_empty()),
            transaction_id: Some(references.transaction_id.clone()),
            uetr: references.uetr.clone(),
            amount: Some(payment.currency_amount()),
            settlement_date: payment.settlement_date(),
            sent_at: Some(timestamp_from_ms(references.original_ms.unwrap_or(payment.sent_ms))),
            debtor: profile.quotable_party(self.to_iso_party(&payment.terms.debtor)),
            creditor: profile.quotable_party(self.to_iso_party(&payment.terms.creditor)),
        }
    }

    /// Returns a message with a new id. A status request is for the clearing house in every scheme.
    fn new_message(&self, other_bank: &str, body: IsoMessageBody) -> iso::IsoMessage {
        let PaymentRules { scheme_profile: profile, own_bank_id, clearing_house_id, .. } = &*self.rules;
        let (created_at, via) = (timestamp_from_ms(now_ms()), profile.agent_from_id(clearing_house_id));
        let is_for_bank = profile.wire_format.is_fednow()
            && profile.is_valid_bank_id(other_bank)
            && body.kind() != iso::IsoMessageKind::StatusRequest;
        let to = if is_for_bank { profile.agent_from_id(other_bank) } else { via.clone() };
        let id = profile.message_id(own_bank_id, created_at, &fresh_message_id());
        iso::IsoMessage { id, created_at, from: profile.agent_from_id(own_bank_id), to, via, body }
    }

    /// Proposes the time whose date is in the id of an outgoing payment's message. The ledger keeps the first proposal, so
    /// that a payment that the journal has lost is never sent under a second id.
    ///
    /// Most payments leave when they are reserved, and need no record. One that was held proposes the time of its release.
    /// One whose reservation is found in the ledger may have left at once, and so proposes the time of that.
    pub(super) async fn fix_message_time(
        &self,
        payment: &mut PaymentRecord,
        time_ms: i64,
    ) -> Result<(), InterbankError> {
        if payment.kind.is_outgoing() && self.rules.scheme_profile.wire_format.is_fednow() {
            payment.follow_up.message_time_ms = self.ledger.record_message_time(payment.id, time_ms).await?;
        }
        Ok(())
    }

    /// Gives an outgoing payment the id of its message.
    pub(super) fn assign_message_id(&self, edit: &mut PaymentEdit<'_>) {
        let (payment, profile) = (&mut edit.payment, &self.rules.scheme_profile);
        if payment.kind.is_outgoing() && profile.wire_format.is_fednow() {
            let time = timestamp_from_ms(payment.follow_up.message_time_ms.unwrap_or(payment.created_ms));
            let id = payment.id.to_string();
            payment.references.message_id = profile.message_id(&self.rules.own_bank_id, time, &id);
            payment.references.instruction_id = payment.order_id.is_some().then_some(id);
            self.stage_index_entries(edit);
        }
    }

    /// Stages the pacs.008 or pacs.004 of an outgoing payment.
    pub(super) fn stage_payment_message(&self, edit: &mut PaymentEdit<'_>) -> Result<(), InterbankError> {
        self.assign_message_id(edit);
        let created_at = timestamp_from_ms(edit.payment.sent_ms);
        let (payment, date) = (&mut edit.payment, self.rules.scheme_profile.settlement_date(created_at));
        payment.references.settlement_date = Some(date.to_string());
        let body = match payment.follow_up.original_payment_id {
            None => IsoMessageBody::Transfers(vec![self.build_credit_transfer(payment)]),
            Some(original) => IsoMessageBody::Returns(vec![iso::PaymentReturn {
                id: payment.references.transaction_id.clone(),
                original: self.original_reference(&self.require_payment(original)?),
                amount: payment.currency_amount(),
                settlement_date: Some(date),
                reason: iso::Reason::new(payment.follow_up.return_reason.clone().unwrap_or_default()),
                party_names: Vec::new(),
            }]),
        };
        let (name, id) = (body.kind().name(), payment.references.message_id.clone());
        let message =
            iso::IsoMessage { id, created_at, ..self.new_message(&payment.counterparty().bank, body) };
        let hash = self.stage_outgoing_message(&mut edit.staged_changes, &message);
        let hash = hash.map_err(|error| InterbankError::invalid(name, error))?;
        payment.add_message_to_history(format!("Sent to the clearing house ({name})"), &hash);
        Ok(())
    }

    /// Stages a message that moves no money, and adds it to the history.
    pub(super) fn send(&self, edit: &mut PaymentEdit<'_>, text: &str, body: IsoMessageBody) {
        let name = body.kind().name();
        let message = self.new_message(&edit.payment.counterparty().bank, body);
        match self.stage_outgoing_message(&mut edit.staged_changes, &message) {
            Ok(hash) => edit.payment.add_message_to_history(format!("{text} ({name})"), &hash),
            Err(error) => {
                tracing::error!(payment = %edit.payment.id, %error, "cannot write a {name}");
                edit.payment.add_history_line(format!("Cannot write a {name}: {error}"));
            }
        }
    }

    /// Sends a message that belongs to no stored payment.
    pub(super) async fn reply(&self, bank: &str, body: IsoMessageBody) -> Result<(), InterbankError> {
        let mut staged = StagedChanges::default();
        if let Err(error) = self.stage_outgoing_message(&mut staged, &self.new_message(bank, body)) {
            tracing::error!(%error, "cannot write a response");
        }
        self.flush(staged).await
    }

    /// Stages this bank's answer to an incoming payment or return.
    pub(super) fn stage_status_response(&self, edit: &mut PaymentEdit<'_>) {
        let (payment, profile) = (&mut edit.payment, &self.rules.scheme_profile);
        let (unposted, follow_up) = (StatusCode::ACCEPTED_WITHOUT_POSTING, &mut payment.follow_up);
        // A repeated request gets the first response, even if the clearing house has rejected the payment since.
        let (code, cause) = if payment.state.phase == PaymentPhase::DeclinedByThisBank {
            let cause = payment.reason.as_ref().map(|reason| reason.code.as_str());
            let cause = cause.filter(|code| is_allowed_reason(&profile.reasons.rejection, code));
            (StatusCode::REJECTED, Some(cause.unwrap_or(reason::REASON_NOT_SPECIFIED).to_owned()))
        } else {
            if follow_up.awaits_screening
                && profile.settlement_outcome(&unposted) == SettlementOutcome::Settled
            {
                follow_up.reported_status.get_or_insert_with(|| unposted.as_str().to_owned());
            }
            let reported = follow_up.reported_status.as_deref();
            let code = reported.map_or_else(|| profile.acceptance_status(), StatusCode::new);
            let is_stopped = [StatusCode::BLOCKED, StatusCode::REJECTED].contains(&code);
            (code, is_stopped.then(|| reason::REGULATORY_REASON.to_owned()))
        };
        let text = format!("Answered {} {}", code.as_str(), cause.as_deref().unwrap_or_default());
        let body = build_status_report(self.original_reference(payment), code, cause.as_deref());
        self.send(edit, text.trim_end(), body);
    }

    /// Tells the other bank when the status of a payment that was accepted without posting changes.
    pub(super) fn stage_posting_status(&self, edit: &mut PaymentEdit<'_>) {
        if let Some(status) = posting_status(&edit.payment)
            && let Some(reported) = &mut edit.payment.follow_up.reported_status
            && *reported != status.as_str()
        {
            status.as_str().clone_into(reported);
            self.stage_status_response(edit);
        }
    }

    pub(super) fn stage_status_request(&self, edit: &mut PaymentEdit<'_>) {
        edit.payment.last_inquiry_at_ms = now_ms();
        if let Some(rejection) = &mut edit.payment.follow_up.duplicate_rejection {
            rejection.requested_ms.get_or_insert_with(now_ms);
        }
        let request =
            iso::StatusRequest { id: fresh_message_id(), original: self.original_reference(&edit.payment) };
        self.send(edit, "Status requested", IsoMessageBody::StatusRequests(vec![request]));
    }

    /// Stages the camt.056 of an outgoing payment's open recall.
    pub(super) fn stage_recall_request(&self, edit: &mut PaymentEdit<'_>) {
        edit.payment.last_inquiry_at_ms = now_ms();
        let Some(recall) = edit.payment.unresolved_recall() else { return };
        let (id, reason) = (recall.id.clone(), iso::Reason::new(recall.reason.clone()));
        let recall = iso::RecallRequest { id, original: self.original_reference(&edit.payment), reason };
        self.send(edit, "Recall sent", IsoMessageBody::Recalls(vec![recall]));
    }
}
