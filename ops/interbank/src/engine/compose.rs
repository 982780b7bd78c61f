//! Builds the messages about a payment, and the lines of its history.

use super::{PaymentEdit, PaymentEngine, StagedChanges};
use crate::error::InterbankError;
use crate::ids::fresh_message_id;
use crate::iso::{self, IsoMessageBody, StatusCode, reason};
use crate::ledger::PostingResult;
use crate::machine::{PaymentEvent, PaymentPhase, PaymentPosting};
use crate::payment::{PaymentKind, PaymentParty, PaymentRecord, now_ms, timestamp_from_ms};
use uuid::Uuid;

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
            let result = match event {
                PaymentEvent::AlreadyPosted => "the ledger has already posted it",
                PaymentEvent::AlreadyVoided => "the ledger has already voided it",
                PaymentEvent::AlreadyCovered => "the bank has already taken over the reservation",
                PaymentEvent::CoverAlreadyPosted | PaymentEvent::AlreadyPaidByBank => {
                    "the bank has already paid from its account for payments in doubt"
                }
                PaymentEvent::IdAlreadyConsumed => "the ledger has already rejected this attempt",
                PaymentEvent::ActionSucceeded
                | PaymentEvent::ActionRejected
                | PaymentEvent::HoldRequired
                | PaymentEvent::Settled
                | PaymentEvent::RejectedByClearingHouse
                | PaymentEvent::Timeout
                | PaymentEvent::PayerFundsReleaseDue
                | PaymentEvent::Retry
                | PaymentEvent::AssignFromSuspense(_) => "done",
            };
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
    IsoMessageBody::Statuses(vec![iso::Status { original, code, reason, settlement_date: None }])
}

/// Builds the camt.029 that rejects a recall.
pub(super) fn build_recall_rejection(
    recall_id: &str,
    original: iso::OriginalReference,
    code: &str,
) -> IsoMessageBody {
    IsoMessageBody::RecallResolutions(vec![iso::RecallResolution {
        id: fresh_message_id(),
        recall_id: Some(recall_id.to_owned()),
        original,
        outcome: iso::RecallOutcome::Rejected,
        reason: Some(iso::Reason::new(code)),
    }])
}

impl PaymentEngine {
    fn to_iso_party(&self, party: &PaymentParty) -> iso::Party {
        iso::Party {
            name: Some(party.name.clone()).filter(|name| !name.is_empty()),
            account: Some(iso::Account::parse(&party.account)),
            agent: self.rules.scheme_profile.agent_from_id(&party.bank),
            country: party.country.clone(),
            address: party.address.clone(),
            address_parts: party.address_parts.clone(),
            ultimate: party.ultimate.as_deref().map(|ultimate| Box::new(self.to_iso_party(ultimate))),
        }
    }

    /// Returns an outgoing payment as the transaction of a pacs.008.
    pub(super) fn build_credit_transfer(&self, payment: &PaymentRecord) -> iso::Transfer {
        let (terms, references) = (&payment.terms, &payment.references);
        iso::Transfer {
            instruction_id: None,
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
            remittance: terms.remittance.clone(),
            creditor_reference: terms.reference.clone(),
        }
    }

    /// Returns the references by which a later message names the payment.
    pub(super) fn original_reference(&self, payment: &PaymentRecord) -> iso::OriginalReference {
        let (profile, references) = (&self.rules.scheme_profile, &payment.references);
        let bank = &payment.terms.debtor.bank;
        iso::OriginalReference {
            message_id: references.message_id.clone(),
            message_name: profile.message_name(payment.kind.message_kind()).to_owned(),
            instruction_id: references.instruction_id.clone(),
            end_to_end_id: Some(payment.terms.end_to_end_id.clone()).filter(|id| !id.is_empty()),
            transaction_id: Some(references.transaction_id.clone()),
            uetr: references.uetr.clone(),
            amount: Some(payment.currency_amount()),
            settlement_date: payment.settlement_date(),
            debtor_agent: if profile.is_valid_bank_id(bank) {
                profile.agent_from_id(bank)
            } else {
                iso::Agent::Unknown
            },
        }
    }

    /// Stages the pacs.008 or pacs.004 of an outgoing payment.
    pub(super) fn stage_payment_message(&self, edit: &mut PaymentEdit<'_>) -> Result<(), InterbankError> {
        let payment = &mut edit.payment;
        let date = self.rules.scheme_profile.settlement_date(timestamp_from_ms(payment.sent_ms));
        payment.references.settlement_date = Some(date.to_string());
        let body = match payment.follow_up.original_payment_id {
            None => IsoMessageBody::Transfers(vec![self.build_credit_transfer(payment)]),
            Some(original) => IsoMessageBody::Returns(vec![iso::PaymentReturn {
                id: payment.references.transaction_id.clone(),
                original: self.original_reference(&self.require_payment(original)?),
                amount: payment.currency_amount(),
                settlement_date: Some(date),
                reason: iso::Reason::new(payment.follow_up.return_reason.clone().unwrap_or_default()),
            }]),
        };
        let name = body.kind().name();
        let hash = self.stage_outgoing_message(
            &mut edit.staged_changes,
            payment.references.message_id.clone(),
            body,
        )?;
        payment.add_message_to_history(format!("Sent to the clearing house ({name})"), &hash);
        Ok(())
    }

    /// Stages a message that moves no money, and adds it to the history.
    pub(super) fn send(&self, edit: &mut PaymentEdit<'_>, text: &str, body: IsoMessageBody) {
        let name = body.kind().name();
        match self.stage_outgoing_message(&mut edit.staged_changes, fresh_message_id(), body) {
            Ok(hash) => edit.payment.add_message_to_history(format!("{text} ({name})"), &hash),
            Err(error) => {
                tracing::error!(payment = %edit.payment.id, %error, "cannot write a {name}");
                edit.payment.add_history_line(format!("Cannot write a {name}: {error}"));
            }
        }
    }

    /// Sends a message that belongs to no stored payment.
    pub(super) async fn send_standalone_message(&self, body: IsoMessageBody) -> Result<(), InterbankError> {
        let mut staged = StagedChanges::default();
        if let Err(error) = self.stage_outgoing_message(&mut staged, fresh_message_id(), body) {
            tracing::error!(%error, "cannot write a response");
        }
        self.flush(staged).await
    }

    /// Stages this bank's answer to an incoming payment or return.
    pub(super) fn stage_status_response(&self, edit: &mut PaymentEdit<'_>) {
        let (payment, profile) = (&edit.payment, &self.rules.scheme_profile);
        let original = self.original_reference(payment);
        // A repeated request gets the first response, even if the clearing house has rejected the payment since.
        if payment.state.phase == PaymentPhase::DeclinedByThisBank {
            let code = payment
                .reason
                .as_ref()
                .map_or(reason::REASON_NOT_SPECIFIED, |reason| &reason.code)
                .to_owned();
            self.send(
                edit,
                &format!("Rejected with {code}"),
                build_status_report(original, StatusCode::Rejected, Some(&code)),
            );
        } else {
            let without_posting = StatusCode::AcceptedWithoutPosting;
            let is_unposted = payment.kind == PaymentKind::Incoming
                && payment.follow_up.awaits_screening
                && profile.settlement_outcome(&without_posting) == crate::scheme::Outcome::Settled;
            let code = if is_unposted { without_posting } else { profile.acceptance_status() };
            self.send(edit, "Accepted", build_status_report(original, code, None));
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
