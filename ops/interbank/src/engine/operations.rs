//! The decisions that staff make on a payment. Repeating one changes nothing.

use super::orders::normalize_account_number;
use super::{EngineFuture, PaymentEdit, PaymentEngine};
use crate::error::{Conflict, InterbankError, Invalid};
use crate::ids::PaymentId;
use crate::iso::reason;
use crate::machine::{CreditTarget, PaymentEvent, PaymentPhase};
use crate::payment::{PaymentKind, PaymentReason, PaymentRecord, ProposedInDoubtOutcome, RecallStatus};
use crate::scheme::is_allowed_reason;
use fen_payments::values;
use serde::Deserialize;

const RESOLUTION_EVIDENCE_BYTES_MAX: usize = 1_000;

/// The parameters of an operation.
#[derive(Default, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OperationRequest {
    pub(crate) reason: Option<String>,
    pub(crate) account: Option<String>,
    pub(crate) loan: Option<String>,
    pub(crate) outcome: Option<String>,
    pub(crate) evidence: Option<String>,
}

impl OperationRequest {
    /// Returns the reason, which must be one of `allowed` unless that is empty.
    fn parse_reason_code<'a>(
        &'a self,
        default: &'a str,
        allowed: &[String],
    ) -> Result<&'a str, InterbankError> {
        let code = self.reason.as_deref().unwrap_or(default);
        if code.len() != 4 || !code.bytes().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit()) {
            return Err(InterbankError::field("reason", "expected an ISO 20022 reason code, such as DUPL"));
        }
        is_allowed_reason(allowed, code)
            .then_some(code)
            .ok_or_else(|| Invalid::Reason(allowed.to_vec()).into())
    }
}

fn require_state(holds: bool, state: &'static str) -> Result<(), Conflict> {
    holds.then_some(()).ok_or(Conflict::State(state))
}

impl PaymentEngine {
    /// Performs the operation with the given name, and returns the payment afterwards.
    pub(crate) fn perform_operation<'a>(
        &'a self,
        id: PaymentId,
        operation: &'a str,
        request: &'a OperationRequest,
        user: &'a str,
    ) -> EngineFuture<'a, PaymentRecord> {
        Box::pin(async move {
            let mut edit = self.open(id).await?;
            self.apply_return_outcome(&mut edit)?;
            let (payment, reasons) = (&edit.payment, &self.rules.scheme_profile.reasons);
            let recall = payment.follow_up.recall.as_ref().filter(|_| payment.kind == PaymentKind::Incoming);
            let recall = recall.map(|recall| recall.status);
            match operation {
                "return" => {
                    self.start_return(
                        &mut edit,
                        request.parse_reason_code("MS02", &reasons.payment_return)?,
                        user,
                    )
                    .await?;
                }
                "recall" => {
                    self.start_recall(&mut edit, request.parse_reason_code("", &reasons.recall)?, user)?;
                }
                "accept-recall" => {
                    require_state(
                        matches!(recall, Some(RecallStatus::Open | RecallStatus::Accepted)),
                        "under recall",
                    )?;
                    self.start_return(&mut edit, reason::FOLLOWING_RECALL, user).await?;
                }
                "reject-recall" => {
                    require_state(
                        matches!(recall, Some(RecallStatus::Open | RecallStatus::Rejected)),
                        "under recall",
                    )?;
                    require_state(payment.pending_return().is_none(), "without a return in progress")?;
                    let code =
                        request.parse_reason_code(reason::CUSTOMER_DECISION, &reasons.recall_rejection)?;
                    if recall == Some(RecallStatus::Open) {
                        edit.payment.add_history_line(format!("{user} rejects the recall"));
                        self.answer_recall(&mut edit, Some(code));
                    }
                }
                "assign" => self.assign_from_suspense(&mut edit, request, user).await?,
                "approve" => self.approve_payment(&mut edit, user)?,
                "cancel" => self.cancel_held_payment(&mut edit, user)?,
                "resolve" => self.resolve_in_doubt_payment(&mut edit, request, user)?,
                _ => return Err(InterbankError::NotFound("operation")),
            }
            self.commit(&mut edit).await?;
            Ok(edit.payment)
        })
    }

    fn approve_payment(&self, edit: &mut PaymentEdit<'_>, user: &str) -> Result<(), InterbankError> {
        let payment = &mut edit.payment;
        if payment.follow_up.approved_by.is_some() {
            return Ok(());
        }
        require_state(payment.state.phase == PaymentPhase::Held, "held")?;
        if payment.ordered_by.as_deref() == Some(user) {
            return Err(InterbankError::OwnProposal);
        }
        payment.follow_up.approved_by = Some(user.to_owned());
        payment.add_history_line(format!("Approved by {user}"));
        self.apply(edit, PaymentEvent::Retry);
        Ok(())
    }

    fn cancel_held_payment(&self, edit: &mut PaymentEdit<'_>, user: &str) -> Result<(), InterbankError> {
        let payment = &mut edit.payment;
        if payment.state.phase != PaymentPhase::Rejected {
            require_state(payment.state.phase == PaymentPhase::Held, "held")?;
            payment.reason =
                Some(PaymentReason::new(reason::CUSTOMER_DECISION, format!("cancelled by {user}")));
            payment.add_history_line(format!("Cancelled by {user}"));
            self.apply(edit, PaymentEvent::ActionRejected);
        }
        Ok(())
    }

    /// Resolves a payment in doubt with an outcome that the clearing house confirmed outside the scheme's messages. Two
    /// users must agree on the outcome.
    fn resolve_in_doubt_payment(
        &self,
        edit: &mut PaymentEdit<'_>,
        request: &OperationRequest,
        user: &str,
    ) -> Result<(), InterbankError> {
        let outcome = request.outcome.as_deref().unwrap_or_default();
        let (is_settled, event) = match outcome {
            "settled" => (true, PaymentEvent::Settled),
            "rejected" => (false, PaymentEvent::RejectedByClearingHouse),
            _ => return Err(InterbankError::field("outcome", "expected settled or rejected")),
        };
        let evidence = request
            .evidence
            .as_deref()
            .filter(|text| (1..=RESOLUTION_EVIDENCE_BYTES_MAX).contains(&text.trim().len()));
        let evidence = evidence.ok_or(InterbankError::field("evidence", "expected 1 to 1,000 bytes"))?;
        let payment = &mut edit.payment;
        let is_known =
            if is_settled { payment.state.is_posted_to_settlement() } else { payment.state.is_rejected() };
        if is_known {
            return Ok(());
        }
        require_state(payment.state.is_in_doubt(), "in doubt")?;
        let proposal = payment.follow_up.proposed_outcome.take();
        if proposal.is_some_and(|proposal| proposal.is_settled == is_settled && proposal.proposed_by != user)
        {
            payment.add_history_line(format!("{user} confirms the outcome '{outcome}': {}", evidence.trim()));
            self.apply_clearing_result(edit, event);
        } else {
            payment.add_history_line(format!(
                "{user} proposes the outcome '{outcome}', for a second user to confirm: {}",
                evidence.trim()
            ));
            payment.follow_up.proposed_outcome =
                Some(ProposedInDoubtOutcome { is_settled, proposed_by: user.to_owned() });
        }
        Ok(())
    }

    /// Moves money from the suspense account to an account or a loan.
    async fn assign_from_suspense(
        &self,
        edit: &mut PaymentEdit<'_>,
        request: &OperationRequest,
        user: &str,
    ) -> Result<(), InterbankError> {
        let (account, loan) = match (&request.account, &request.loan) {
            (Some(number), None) => {
                match self.rules.resolve_account_number(&normalize_account_number(number)) {
                    Some(account) if self.ledger.has_customer_account(account).await? => {
                        (Some(account), None)
                    }
                    Some(_) | None => (None, None),
                }
            }
            (None, Some(loan)) => {
                let loan = values::parse_id(loan).unwrap_or_default();
                let facts = self.ledger.fetch_loan_payment_details(loan).await?;
                (facts.map(|facts| facts.account), Some(loan))
            }
            _ => return Err(InterbankError::field("account", "give either it or a loan")),
        };
        let account = account.filter(|account| *account != self.rules.accounts.suspense);
        let account =
            account.ok_or(InterbankError::field("account", "no customer has this account or loan"))?.get();
        self.adopt_unrecorded_movements(edit).await?;
        let payment = &mut edit.payment;
        if payment.state.phase == PaymentPhase::Credited && (payment.account, payment.loan) == (account, loan)
        {
            return Ok(());
        }
        require_state(payment.is_in_suspense() && payment.pending_return().is_none(), "in suspense")?;
        (payment.account, payment.loan) = (account, loan);
        if let (_, Some(reason)) = self.screen_parties(payment)? {
            return Err(Conflict::NotAssigned(reason).into());
        }
        let target = loan.map_or_else(|| format!("account {account}"), |loan| format!("loan {loan}"));
        payment.add_history_line(format!("Assigned to {target} by {user}"));
        self.release_from_suspense(edit);
        self.commit(edit).await?;
        let problem = edit.payment.reason.clone().filter(|_| edit.payment.is_in_suspense());
        problem.map_or(Ok(()), |reason| Err(Conflict::NotAssigned(reason).into()))
    }

    pub(super) fn release_from_suspense(&self, edit: &mut PaymentEdit<'_>) {
        edit.payment.follow_up.awaits_screening = false;
        let target = if edit.payment.loan.is_some() { CreditTarget::Loan } else { CreditTarget::Account };
        self.apply(edit, PaymentEvent::AssignFromSuspense(target));
    }
}
