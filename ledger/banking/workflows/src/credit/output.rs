//! The JSON of decisions and of their reasons.

use super::case::CreditApplication;
use super::record::{DisbursementResult, RecordedDecision};
use fen_book::agreement::status::AgreementStatus;
use fen_credit::{Contribution, Decision, FeatureSchema, FeatureValues};
use serde::Serialize;
use uuid::Uuid;

/// One feature's contribution to a score.
#[derive(Serialize, Debug)]
pub struct ReasonJson<'a> {
    feature: &'a str,
    value: String,
    points: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "words")]
    explanation: Option<&'a str>,
}

impl<'a> ReasonJson<'a> {
    /// Describes a contribution to the score of these features.
    pub fn new(schema: &'a FeatureSchema, features: &FeatureValues, contribution: &Contribution) -> Self {
        let feature = &schema.features()[contribution.feature].name;
        Self {
            feature,
            value: schema.format_value(features, contribution.feature),
            points: contribution.points.to_string(),
            explanation: None,
        }
    }

    /// Formats the reason like `income 1200 (-0.31)`.
    pub fn to_text(&self) -> String {
        let sign = if self.points.starts_with('-') { "" } else { "+" };
        // Three decimals are enough for display.
        let end = self.points.find('.').map_or(self.points.len(), |point| point + 4);
        let points = self.points.get(..end).unwrap_or(&self.points);
        let name = self.explanation.unwrap_or(self.feature);
        format!("{name} {} ({sign}{points})", self.value)
    }
}

/// A decision, with its status in the ledger.
#[derive(Serialize)]
pub struct DecisionJson<'a> {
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
    /// Describes the decision on an application.
    pub fn new(decision: &'a Decision, case: &'a CreditApplication, result: &RecordedDecision) -> Self {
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

/// Returns the strongest reasons for a decision.
pub fn reasons_json<'a>(decision: &'a Decision) -> Vec<ReasonJson<'a>> {
    let views = decision.reasons.iter().map(|reason| ReasonJson {
        feature: reason.feature,
        value: reason.value.clone(),
        points: reason.points.to_string(),
        explanation: reason.description,
    });
    views.collect()
}
