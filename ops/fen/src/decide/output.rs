//! Formats a decision as human-readable text.

use crate::print;
use fen_book::agreement::status::AgreementStatus;
use fen_credit::{Decider, Decision, OutcomeCause, PolicyOutcome};
use fen_workflows::credit::case::CreditApplication;
use fen_workflows::credit::output::{ReasonJson, reasons_json};
use fen_workflows::credit::record::{RecordedDecision, is_recorded};

/// Formats a decision as text, followed by its strongest reasons.
pub(super) fn format_decision(
    decision: &Decision,
    case: &CreditApplication,
    line: u64,
    decider: &Decider,
    result: &RecordedDecision,
) -> String {
    let ledger = decider.policy().currency.number();
    let name = case.id.clone().unwrap_or_else(|| format!("line {line}"));
    let outcome = match decision.outcome {
        PolicyOutcome::Approve => "approved",
        PolicyOutcome::Refer => "referred for manual review",
        PolicyOutcome::Refuse => "refused",
    };
    let limit = decision.limit.map_or_default(|limit| {
        let comma = if decision.outcome == PolicyOutcome::Refer { "," } else { "" };
        format!("{comma} up to {} {}", print::unsigned_money(ledger, limit.get()), print::currency(ledger))
    });
    let rate = decision.annual_rate.map_or_default(|rate| format!(", {rate} % a year"));
    let periods = decision.repayment_periods.map_or_default(|periods| format!(", {periods} periods"));
    let cause = match decision.cause {
        OutcomeCause::ScoreBand => "",
        OutcomeCause::AutoDecisionsStopped => "; automatic decisions are stopped",
        OutcomeCause::UnseenFeatureValue => "; some values were never seen in the model's training",
        OutcomeCause::AboveBandLimit => "; the requested amount exceeds the band's limit",
        OutcomeCause::AboveAutoApprovalLimit => "; the requested amount exceeds the automatic approval limit",
        OutcomeCause::TrialLimitReached => "; the model has reached its sandbox approval limit",
    };
    let reasons: Vec<String> = reasons_json(decision).iter().map(ReasonJson::to_text).collect();
    let reasons =
        if reasons.is_empty() { String::new() } else { format!("  reasons: {}\n", reasons.join(", ")) };
    let not_recorded = result.recording_status.filter(|status| !is_recorded(*status));
    let not_recorded =
        not_recorded.map_or_default(|status| format!("  not recorded: {}\n", explain_rejection(status)));
    let paid_out = result.disbursement.map_or_default(|paid_out| {
        if paid_out.is_disbursed() {
            format!("  disbursed: loan {}\n", print::format_id(paid_out.loan_id.get()))
        } else {
            format!("  not disbursed: {}\n", paid_out.status.name().replace('_', " "))
        }
    });
    let (score, band) = (decision.score, decision.score_band_name);
    format!(
        "{name}: {outcome}{limit}{rate}{periods} (score {score}, band {band}){cause}\n{reasons}{not_recorded}{paid_out}"
    )
}

/// Explains why the ledger did not record a decision, and what to do.
fn explain_rejection(status: AgreementStatus) -> String {
    let help = match status.name() {
        "exists_with_different_decision" => {
            "this id was already decided with a different account, features or policy; a new case \
             needs a new id"
        }
        "consent_withdrawn" => {
            "the customer withdrew a consent on which the decision relies; decide without that record"
        }
        "customer_shares_no_facts" => {
            "the customer has not agreed to data sharing (`fen customer --shares-facts`); decide \
             without these records"
        }
        other => return other.replace('_', " "),
    };
    help.to_owned()
}
