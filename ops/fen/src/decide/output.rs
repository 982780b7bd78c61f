//! Formats a decision as JSON or as human-readable text.

use crate::model::ReasonJson;
use crate::print;
use fen_book::agreement::status::AgreementStatus;
use fen_credit::{Decider, Decision, OutcomeCause, PolicyOutcome};
use fen_workflows::credit::case::CreditApplication;
use fen_workflows::credit::record::{DisbursementResult, RecordedDecision, is_recorded};
use serde::Serialize;
use uuid::Uuid;

#[derive(Serialize)]
pub(super) struct DecisionJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<&'a str>,
    decision: &'static str,
    cause: &'static str,
    score: String,
    band: &'a str,
    limit: Option<String>,
    annual_rate: Option<String>,
    periods: Option<u32>,
    reasons: Vec<ReasonJson<'a>>,
    #[serde(rename = "unseen")]
    unseen_value_features: &'a [&'a str],
    model: String,
    #[serde(rename = "features")]
    features_hash: String,
    policy: String,
    hash: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "other_model")]
    shadow_model: Option<ShadowModelJson>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "shared")]
    consented_data_records: Vec<ConsentedDataRecordJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "recorded")]
    recording_status: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "paid_out")]
    disbursement: Option<DisbursementJson>,
}

#[derive(Serialize)]
struct DisbursementJson {
    status: &'static str,
    loan_id: String,
    event_id: String,
}

#[derive(Serialize)]
struct ConsentedDataRecordJson {
    consent: String,
    record: String,
}

#[derive(Serialize)]
struct ShadowModelJson {
    model: String,
    score: String,
    decision: &'static str,
}

impl<'a> DecisionJson<'a> {
    pub(super) fn new(
        decision: &'a Decision,
        case: &'a CreditApplication,
        result: &RecordedDecision,
    ) -> Self {
        Self {
            id: case.id.as_deref(),
            decision: decision.outcome.name(),
            cause: decision.cause.name(),
            score: decision.score.to_string(),
            band: decision.score_band_name,
            limit: decision.limit.map(|limit| limit.get().to_string()),
            annual_rate: decision.annual_rate.map(|rate| rate.to_string()),
            periods: decision.repayment_periods,
            reasons: reasons_json(decision),
            unseen_value_features: &decision.unseen_value_features,
            model: decision.model_hash.to_string(),
            features_hash: decision.features_hash.to_string(),
            policy: decision.policy_hash.to_string(),
            hash: decision.hash().to_string(),
            shadow_model: decision.shadow_result.map(|other| ShadowModelJson {
                model: other.model_hash.to_string(),
                score: other.score.to_string(),
                decision: other.outcome.name(),
            }),
            consented_data_records: decision
                .consented_records
                .iter()
                .map(|shared| ConsentedDataRecordJson {
                    consent: Uuid::from_u128(shared.consent_id).to_string(),
                    record: shared.record_hash.to_string(),
                })
                .collect(),
            recording_status: result.recording_status.map(AgreementStatus::name),
            disbursement: result.disbursement.map(|DisbursementResult { status, loan_id, event_id }| {
                DisbursementJson {
                    status: status.name(),
                    loan_id: loan_id.to_string(),
                    event_id: event_id.to_string(),
                }
            }),
        }
    }
}

fn reasons_json<'a>(decision: &'a Decision) -> Vec<ReasonJson<'a>> {
    let views = decision.reasons.iter().map(|reason| ReasonJson {
        feature: reason.feature,
        value: reason.value.clone(),
        points: reason.points.to_string(),
        explanation: reason.description,
    });
    views.collect()
}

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
    let limit = decision.limit.map_or(String::new(), |limit| {
        let comma = if decision.outcome == PolicyOutcome::Refer { "," } else { "" };
        format!("{comma} up to {} {}", print::unsigned_money(ledger, limit.get()), print::currency(ledger))
    });
    let rate = decision.annual_rate.map_or(String::new(), |rate| format!(", {rate} % a year"));
    let periods = decision.repayment_periods.map_or(String::new(), |periods| format!(", {periods} periods"));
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
    let not_recorded = not_recorded
        .map_or(String::new(), |status| format!("  not recorded: {}\n", explain_rejection(status)));
    let paid_out = result.disbursement.map_or(String::new(), |paid_out| {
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
