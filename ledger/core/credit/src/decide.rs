//! Turns features into a decision: the model's score, the policy's outcome, the reasons, and the hashes
//! needed to reproduce it.
//!
//! **Invariants.** The same policy, models, request and stop switch produce the same decision on every
//! machine. No approval exceeds the band's limit or the policy's limit for automatic approval.

use crate::error::FileError;
use crate::hash::{DecisionHash, FeaturesHash, FileHash};
use crate::model::{Model, ModelScale, Scorer, ScorerScratch};
use crate::policy::{Policy, PolicyOutcome, ScoreBand};
use crate::schema::{FeatureKind, FeatureSchema, FeatureValues};
use crate::shared::ConsentedRecord;
use crate::value::Points;
use fen_terms::{Money, Percent};

fen_terms::named! {
    /// The reason for a decision's outcome.
    #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
    pub enum OutcomeCause {
        /// The score band determined the outcome.
        ScoreBand = "score",
        /// The stop switch is on.
        AutoDecisionsStopped = "stopped",
        /// A feature value that the model did not encounter in training.
        UnseenFeatureValue = "unseen",
        /// The requested amount exceeds the band's limit.
        AboveBandLimit = "above_limit",
        /// The requested amount exceeds the limit for automatic approval.
        AboveAutoApprovalLimit = "above_automatic",
        /// The model is on trial and has reached its approval limit.
        TrialLimitReached = "sandbox",
    }
}

/// A request for a decision.
#[derive(Clone, Copy, Debug)]
pub struct DecisionRequest<'r> {
    /// The applicant. The same subject is always assigned the same model. Defaults to the hash of the
    /// features.
    pub applicant_id: Option<&'r str>,
    /// The requested amount, in minor units.
    pub amount: Option<Money>,
    /// The applicant's features.
    pub features: &'r FeatureValues,
    /// Whether all applications must be referred for manual review.
    pub is_auto_decision_stopped: bool,
    /// Whether the ledger reports that the policy's [`TrialApprovalLimits`](crate::TrialApprovalLimits) has no capacity for
    /// this application.
    pub is_trial_limit_reached: bool,
    /// The signed records that supplied features.
    pub consented_records: &'r [ConsentedRecord],
}

impl<'r> DecisionRequest<'r> {
    /// Creates a request with only these features and no restrictions.
    pub const fn new(features: &'r FeatureValues) -> Self {
        Self {
            applicant_id: None,
            amount: None,
            features,
            is_auto_decision_stopped: false,
            is_trial_limit_reached: false,
            consented_records: &[],
        }
    }
}

/// A feature that influenced the score.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FeatureReason<'d> {
    /// The feature's name.
    pub feature: &'d str,
    /// The feature's value as supplied.
    pub value: String,
    /// The feature's contribution to the score. For trees, this applies to their sum before it is converted
    /// to a probability.
    pub points: Points,
    /// The policy's description of the feature.
    pub description: Option<&'d str>,
}

/// The result of the non-deciding model, for comparison only.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShadowResult {
    /// The hash of the model.
    pub model_hash: FileHash,
    /// The model's score.
    pub score: Points,
    /// The outcome that its band would give.
    pub outcome: PolicyOutcome,
}

/// A credit decision.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Decision<'d> {
    /// The outcome.
    pub outcome: PolicyOutcome,
    /// The reason for the outcome.
    pub cause: OutcomeCause,
    /// The score of the deciding model.
    pub score: Points,
    /// The scale of that model's scores.
    pub scale: ModelScale,
    /// The band's name.
    pub score_band_name: &'d str,
    /// The maximum amount that may be lent. For a referral, this is a recommendation.
    pub limit: Option<Money>,
    /// The interest rate in percent per year.
    pub annual_rate: Option<Percent>,
    /// The number of the product's repayment periods.
    pub repayment_periods: Option<u32>,
    /// The features that moved the score most in the direction of its band's outcome.
    pub reasons: Vec<FeatureReason<'d>>,
    /// The features whose value the model did not encounter in training.
    pub unseen_value_features: Vec<&'d str>,
    /// The hash of the deciding model.
    pub model_hash: FileHash,
    /// The hash of the features.
    pub features_hash: FeaturesHash,
    /// The hash of the policy.
    pub policy_hash: FileHash,
    /// The signed records that supplied features.
    pub consented_records: Vec<ConsentedRecord>,
    /// The result of the other model, if the policy has two.
    pub shadow_result: Option<ShadowResult>,
}

impl Decision<'_> {
    /// Returns the hash that identifies the decision. Reproducing the decision from the same files and
    /// features gives the same hash.
    ///
    /// It is BLAKE3 over the following, in order. First, the hashes of the model, features and policy. Then,
    /// in little endian, the score (units of 10^-10, 8 bytes), the limit (16 bytes), the rate's numerator and
    /// denominator (8 bytes each) and the periods (4 bytes), each zero if absent. Then the names of the
    /// outcome and the cause, each followed by a zero byte. Finally, the consent (16 bytes) and hash of each
    /// signed record.
    pub fn hash(&self) -> DecisionHash {
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(&self.model_hash.get())
            .update(&self.features_hash.get())
            .update(&self.policy_hash.get());
        let rate = self.annual_rate.map_or((0, 0), |rate| (rate.numerator(), rate.denominator()));
        hasher
            .update(&self.score.get().to_le_bytes())
            .update(&self.limit.unwrap_or_default().get().to_le_bytes())
            .update(&rate.0.to_le_bytes())
            .update(&rate.1.to_le_bytes())
            .update(&self.repayment_periods.unwrap_or_default().to_le_bytes());
        for name in [self.outcome.name(), self.cause.name()] {
            hasher.update(name.as_bytes()).update(&[0]);
        }
        for ConsentedRecord { consent_id, record_hash } in &self.consented_records {
            hasher.update(&consent_id.to_le_bytes()).update(&record_hash.get());
        }
        DecisionHash::new(hasher.finalize().into())
    }
}

/// A policy bound to its models, ready to make decisions.
#[derive(Clone, Debug)]
pub struct Decider {
    policy: Policy,
    schema: FeatureSchema,
    champion: Scorer,
    challenger: Option<Scorer>,
}

impl Decider {
    /// Binds a policy to its models. `model` loads a model by its name in the policy.
    pub fn new(
        policy: Policy,
        mut model: impl FnMut(&str) -> Result<Model, FileError>,
    ) -> Result<Decider, FileError> {
        let champion = model(&policy.model)?;
        let challenger = policy.challenger.as_ref().map(|other| model(&other.model)).transpose()?;
        let features = std::iter::once(&champion).chain(&challenger).map(Model::features);
        let schema = FeatureSchema::merge_features(features)
            .map_err(|error| FileError::in_field("model", error.to_string()))?;
        if let Some(name) = policy.reason_texts.keys().find(|name| schema.index_of(name).is_none()) {
            return Err(FileError::in_field(format!("words.{name}"), "no model uses this feature"));
        }
        let shared = policy.trusted_data_sources.iter().flat_map(|source| &source.features);
        if let Some(name) = shared.into_iter().find(|name| schema.index_of(name).is_none()) {
            return Err(FileError::in_field("sources.features", format!("no model uses '{name}'")));
        }
        let bind = |model| {
            Scorer::new(model, &schema)
                .ok_or_else(|| FileError::in_field("model", "uses features that are not in the schema"))
        };
        let (champion, challenger) = (bind(champion)?, challenger.map(bind).transpose()?);
        Ok(Decider { policy, schema, champion, challenger })
    }

    /// Returns the policy.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Returns the schema of the features that an application must supply.
    pub fn schema(&self) -> &FeatureSchema {
        &self.schema
    }

    /// Decides a request.
    pub fn decide(&self, request: &DecisionRequest, scratch: &mut ScorerScratch) -> Decision<'_> {
        let hash = request.features.hash(&self.schema);
        let subject =
            request.applicant_id.map_or_else(|| hash.get().to_vec(), |subject| subject.as_bytes().to_vec());
        let champion = (&self.champion, self.policy.bands.as_slice());
        let challenger = self.policy.challenger.as_ref().zip(self.challenger.as_ref());
        let challenger_decides = challenger.is_some_and(|(terms, scorer)| {
            is_assigned_to_challenger(terms.application_share, scorer.model().hash(), &subject)
        });
        let challenger = challenger.map(|(terms, scorer)| (scorer, terms.bands.as_slice()));
        let (deciding, shadowing) = match challenger {
            Some(challenger) if challenger_decides => (challenger, Some(champion)),
            challenger => (champion, challenger),
        };
        let shadow_result = shadowing.map(|(scorer, bands)| {
            let score = scorer.score(request.features, scratch);
            ShadowResult {
                model_hash: scorer.model().hash(),
                score,
                outcome: band_for_score(bands, score).outcome,
            }
        });
        let (scorer, bands) = deciding;
        let score = scorer.score(request.features, scratch);
        let band = band_for_score(bands, score);
        let unseen = scorer.out_of_range_features(scratch);
        let (outcome, cause) = self.evaluate_policy(request, band, !unseen.is_empty());
        let limit = band.limit.map(|limit| match outcome {
            PolicyOutcome::Approve => limit.min(self.policy.auto_approval_limit),
            PolicyOutcome::Refer | PolicyOutcome::Refuse => limit,
        });
        let strongest = scorer.strongest_contributions(
            scratch,
            higher_score_supports_decision(bands, band.outcome),
            self.policy.reported_reason_count,
        );
        Decision {
            outcome,
            cause,
            score,
            scale: scorer.model().score_scale(),
            score_band_name: &band.name,
            limit: limit.filter(|_| outcome != PolicyOutcome::Refuse),
            annual_rate: band.annual_rate.filter(|_| outcome != PolicyOutcome::Refuse),
            repayment_periods: band.repayment_periods.filter(|_| outcome != PolicyOutcome::Refuse),
            reasons: strongest
                .iter()
                .map(|contribution| {
                    self.build_reason(request.features, contribution.feature, contribution.points)
                })
                .collect(),
            unseen_value_features: unseen
                .iter()
                .filter_map(|index| Some(self.schema.features().get(*index)?.name.as_str()))
                .collect(),
            model_hash: scorer.model().hash(),
            features_hash: hash,
            policy_hash: self.policy.hash,
            consented_records: request.consented_records.to_vec(),
            shadow_result,
        }
    }

    fn evaluate_policy(
        &self,
        request: &DecisionRequest,
        band: &ScoreBand,
        has_unseen: bool,
    ) -> (PolicyOutcome, OutcomeCause) {
        if request.is_auto_decision_stopped || self.policy.is_auto_decision_stopped {
            return (PolicyOutcome::Refer, OutcomeCause::AutoDecisionsStopped);
        }
        if band.outcome != PolicyOutcome::Approve {
            return (band.outcome, OutcomeCause::ScoreBand);
        }
        if has_unseen && self.policy.refers_unseen_values {
            return (PolicyOutcome::Refer, OutcomeCause::UnseenFeatureValue);
        }
        match request.amount {
            Some(amount) if band.limit.is_some_and(|limit| amount > limit) => {
                (PolicyOutcome::Refer, OutcomeCause::AboveBandLimit)
            }
            Some(amount) if amount > self.policy.auto_approval_limit => {
                (PolicyOutcome::Refer, OutcomeCause::AboveAutoApprovalLimit)
            }
            Some(_) | None if request.is_trial_limit_reached => {
                (PolicyOutcome::Refer, OutcomeCause::TrialLimitReached)
            }
            Some(_) | None => (PolicyOutcome::Approve, OutcomeCause::ScoreBand),
        }
    }

    fn build_reason(&self, features: &FeatureValues, index: usize, points: Points) -> FeatureReason<'_> {
        let feature = &self.schema.features()[index];
        let description = self.policy.reason_texts.get(&feature.name).map(String::as_str);
        FeatureReason {
            feature: &feature.name,
            value: self.schema.format_value(features, index),
            points,
            description,
        }
    }
}

/// Returns the band of a score. One always exists, because the last band is unbounded.
fn band_for_score(bands: &[ScoreBand], score: Points) -> &ScoreBand {
    &bands[bands.partition_point(|band| band.upper_bound.is_some_and(|below| below <= score))]
}

/// Returns whether a feature must have raised the score, rather than lowered it, to support the outcome. Returns
/// `None` if it may have done either.
fn higher_score_supports_decision(bands: &[ScoreBand], outcome: PolicyOutcome) -> Option<bool> {
    let severity = |band: Option<&ScoreBand>| band.map(|band| band.outcome.severity());
    let is_higher_worse = match severity(bands.last()).cmp(&severity(bands.first())) {
        core::cmp::Ordering::Equal => return None,
        core::cmp::Ordering::Greater => true,
        core::cmp::Ordering::Less => false,
    };
    Some(is_higher_worse != (outcome == PolicyOutcome::Approve))
}

/// Returns whether the challenger decides for this subject. It gets a fixed share of subjects, selected
/// deterministically.
fn is_assigned_to_challenger(share: Percent, challenger: FileHash, subject: &[u8]) -> bool {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&challenger.get()).update(subject);
    let sample =
        hasher.finalize().as_bytes().iter().take(8).fold(0_u128, |sum, byte| sum << 8 | u128::from(*byte));
    sample * u128::from(share.denominator()) * 100 < u128::from(share.numerator()) << 64
}

impl FeatureSchema {
    /// Formats a feature's value for display.
    pub fn format_value(&self, features: &FeatureValues, index: usize) -> String {
        let value = features.values()[index];
        match &self.features()[index].kind {
            FeatureKind::Number | FeatureKind::CategoryCode => value.to_string(),
            FeatureKind::OneOf(texts) => {
                let text = value.category_code().and_then(|code| texts.get(usize::try_from(code).ok()?));
                text.cloned().unwrap_or_else(|| value.to_string())
            }
        }
    }
}
