//! From features to a decision: model, policy, reasons, and the hashes by which it can be repeated.
//!
//! **Invariants.** The same policy, models, request and stop switch give the same decision, on every machine. Nothing is approved above the
//! band's limit or above what the policy lets pass without a person.

use crate::error::FileError;
use crate::hash::{DecisionHash, FeaturesHash, FileHash};
use crate::model::{Model, ModelScale, Scorer, Scratch};
use crate::policy::{Band, Policy, PolicyOutcome};
use crate::schema::{FeatureKind, Features, Schema};
use crate::shared::ConsentedRecord;
use crate::value::Points;
use core::fmt;
use fen_terms::{Money, Percent};

/// Why it was decided so.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Cause {
    /// By the band of the score.
    Score,
    /// The stop switch is on.
    Stopped,
    /// A number that the model never met in training.
    Unseen,
    /// More is asked for than the band's limit.
    AboveLimit,
    /// More is asked for than may be approved without a person.
    AboveAutomatic,
    /// The model is being tried out, and has approved as much as it may.
    Sandbox,
}

impl Cause {
    /// As answers write it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Score => "score",
            Self::Stopped => "stopped",
            Self::Unseen => "unseen",
            Self::AboveLimit => "above_limit",
            Self::AboveAutomatic => "above_automatic",
            Self::Sandbox => "sandbox",
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// What is to be decided.
#[derive(Clone, Copy, Debug)]
pub struct Request<'r> {
    /// Whose case it is: the same subject always has the same model. Without one, the features' hash is taken.
    pub subject: Option<&'r str>,
    /// The amount that is asked for, in minor units.
    pub amount: Option<Money>,
    /// What is known.
    pub features: &'r Features,
    /// Nothing is to be decided without a person.
    pub is_stopped: bool,
    /// The policy's [`Sandbox`](crate::SandboxLimits) has no room for this case, as the books say.
    pub is_sandbox_full: bool,
    /// The signed records that features came from.
    pub shared: &'r [ConsentedRecord],
}

impl<'r> Request<'r> {
    /// About these features, with nothing else known or in the way.
    pub const fn new(features: &'r Features) -> Self {
        Self { subject: None, amount: None, features, is_stopped: false, is_sandbox_full: false, shared: &[] }
    }
}

/// What moved the score.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reason<'d> {
    /// The feature.
    pub feature: &'d str,
    /// Its value, as it was given.
    pub value: String,
    /// How much it moved the score (of trees: their sum, before it becomes a probability).
    pub points: Points,
    /// The policy's words for it.
    pub description: Option<&'d str>,
}

/// What the other model says; it decides nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShadowResult {
    /// The model.
    pub model: FileHash,
    /// Its score.
    pub score: Points,
    /// What its band would decide.
    pub outcome: PolicyOutcome,
}

/// A decision.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Decision<'d> {
    /// What is decided.
    pub outcome: PolicyOutcome,
    /// Why.
    pub cause: Cause,
    /// The score of the model that decided.
    pub score: Points,
    /// What its scores are.
    pub scale: ModelScale,
    /// The band's name.
    pub band: &'d str,
    /// The most that is lent; a proposal where a person decides.
    pub limit: Option<Money>,
    /// Per cent a year.
    pub annual_rate: Option<Percent>,
    /// Over so many periods of the product.
    pub periods: Option<u32>,
    /// What moved the score most, towards what its band decides.
    pub reasons: Vec<Reason<'d>>,
    /// Features whose number the model never met in training.
    pub unseen: Vec<&'d str>,
    /// The model that decided.
    pub model: FileHash,
    /// The features.
    pub features: FeaturesHash,
    /// The policy.
    pub policy: FileHash,
    /// The signed records that features came from.
    pub shared: Vec<ConsentedRecord>,
    /// The other model of two.
    pub shadow: Option<ShadowResult>,
}

impl Decision<'_> {
    /// What the decision is known by: who repeats it from the same files and features gets the same hash.
    ///
    /// BLAKE3 over the hashes of model, features and policy; then, little endian, the score (10^-10, 8 bytes), the limit (16 bytes), the
    /// rate's numerator and denominator (8 bytes each) and the periods (4 bytes), all zero where there are none; then the names of
    /// outcome and cause, each followed by a zero byte; then, for each signed record, its consent (16 bytes) and its hash.
    pub fn hash(&self) -> DecisionHash {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.model.get()).update(&self.features.get()).update(&self.policy.get());
        let rate = self.annual_rate.map_or((0, 0), |rate| (rate.numerator(), rate.denominator()));
        hasher
            .update(&self.score.get().to_le_bytes())
            .update(&self.limit.unwrap_or_default().get().to_le_bytes())
            .update(&rate.0.to_le_bytes())
            .update(&rate.1.to_le_bytes())
            .update(&self.periods.unwrap_or_default().to_le_bytes());
        for name in [self.outcome.name(), self.cause.name()] {
            hasher.update(name.as_bytes()).update(&[0]);
        }
        for ConsentedRecord { consent, record } in &self.shared {
            hasher.update(&consent.to_le_bytes()).update(&record.get());
        }
        DecisionHash::new(hasher.finalize().into())
    }
}

/// A policy with its models, ready to decide.
#[derive(Clone, Debug)]
pub struct Decider {
    policy: Policy,
    schema: Schema,
    champion: Scorer,
    challenger: Option<Scorer>,
}

impl Decider {
    /// Binds a policy to its models; `model` finds one by what the policy calls it.
    pub fn new(
        policy: Policy,
        mut model: impl FnMut(&str) -> Result<Model, FileError>,
    ) -> Result<Decider, FileError> {
        let champion = model(&policy.model)?;
        let challenger = policy.challenger.as_ref().map(|other| model(&other.model)).transpose()?;
        let features = std::iter::once(&champion).chain(&challenger).map(Model::features);
        let schema = Schema::of(features).map_err(|error| FileError::field("model", error.to_string()))?;
        if let Some(name) = policy.reason_texts.keys().find(|name| schema.index_of(name).is_none()) {
            return Err(FileError::field(format!("words.{name}"), "no model asks for this feature"));
        }
        let shared = policy.sources.iter().flat_map(|source| &source.features);
        if let Some(name) = shared.into_iter().find(|name| schema.index_of(name).is_none()) {
            return Err(FileError::field("sources.features", format!("no model asks for '{name}'")));
        }
        let bind = |model| {
            Scorer::new(model, &schema)
                .ok_or_else(|| FileError::field("model", "asks for features that are not in the schema"))
        };
        let (champion, challenger) = (bind(champion)?, challenger.map(bind).transpose()?);
        Ok(Decider { policy, schema, champion, challenger })
    }

    /// The policy.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// What must be known of a case.
    pub fn schema(&self) -> &Schema {
        &self.schema
    }

    /// Decides.
    pub fn decide(&self, request: &Request, scratch: &mut Scratch) -> Decision<'_> {
        let hash = request.features.hash(&self.schema);
        let subject =
            request.subject.map_or_else(|| hash.get().to_vec(), |subject| subject.as_bytes().to_vec());
        let champion = (&self.champion, self.policy.bands.as_slice());
        let challenger = self.policy.challenger.as_ref().zip(self.challenger.as_ref());
        let challenger_decides =
            challenger.is_some_and(|(terms, scorer)| is_in_share(terms.share, scorer.model().hash(), &subject));
        let challenger = challenger.map(|(terms, scorer)| (scorer, terms.bands.as_slice()));
        let (deciding, shadowing) = match challenger {
            Some(challenger) if challenger_decides => (challenger, Some(champion)),
            challenger => (champion, challenger),
        };
        let shadow = shadowing.map(|(scorer, bands)| {
            let score = scorer.score(request.features, scratch);
            ShadowResult { model: scorer.model().hash(), score, outcome: band(bands, score).outcome }
        });
        let (scorer, bands) = deciding;
        let score = scorer.score(request.features, scratch);
        let band = band(bands, score);
        let unseen = scorer.unseen(scratch);
        let (outcome, cause) = self.evaluate_policy(request, band, !unseen.is_empty());
        let limit = band.limit.map(|limit| match outcome {
            PolicyOutcome::Approve => limit.min(self.policy.automatic_up_to),
            PolicyOutcome::Refer | PolicyOutcome::Refuse => limit,
        });
        let strongest = scorer.strongest(scratch, direction(bands, band.outcome), self.policy.reasons);
        Decision {
            outcome,
            cause,
            score,
            scale: scorer.model().scale(),
            band: &band.name,
            limit: limit.filter(|_| outcome != PolicyOutcome::Refuse),
            annual_rate: band.annual_rate.filter(|_| outcome != PolicyOutcome::Refuse),
            periods: band.periods.filter(|_| outcome != PolicyOutcome::Refuse),
            reasons: strongest
                .iter()
                .map(|contribution| self.reason(request.features, contribution.feature, contribution.points))
                .collect(),
            unseen: unseen
                .iter()
                .filter_map(|index| Some(self.schema.features().get(*index)?.name.as_str()))
                .collect(),
            model: scorer.model().hash(),
            features: hash,
            policy: self.policy.hash,
            shared: request.shared.to_vec(),
            shadow,
        }
    }

    fn evaluate_policy(&self, request: &Request, band: &Band, has_unseen: bool) -> (PolicyOutcome, Cause) {
        if request.is_stopped || self.policy.is_stopped {
            return (PolicyOutcome::Refer, Cause::Stopped);
        }
        if band.outcome != PolicyOutcome::Approve {
            return (band.outcome, Cause::Score);
        }
        if has_unseen && self.policy.refers_unseen {
            return (PolicyOutcome::Refer, Cause::Unseen);
        }
        match request.amount {
            Some(amount) if band.limit.is_some_and(|limit| amount > limit) => {
                (PolicyOutcome::Refer, Cause::AboveLimit)
            }
            Some(amount) if amount > self.policy.automatic_up_to => {
                (PolicyOutcome::Refer, Cause::AboveAutomatic)
            }
            Some(_) | None if request.is_sandbox_full => (PolicyOutcome::Refer, Cause::Sandbox),
            Some(_) | None => (PolicyOutcome::Approve, Cause::Score),
        }
    }

    fn reason(&self, features: &Features, index: usize, points: Points) -> Reason<'_> {
        let feature = &self.schema.features()[index];
        let description = self.policy.reason_texts.get(&feature.name).map(String::as_str);
        Reason { feature: &feature.name, value: self.schema.format_value(features, index), points, description }
    }
}

/// The band of a score. The last one has no end, so there is always one.
fn band(bands: &[Band], score: Points) -> &Band {
    &bands[bands.partition_point(|band| band.below.is_some_and(|below| below <= score))]
}

/// Which way a feature must have moved the score to speak for what was decided: up, down, or either.
fn direction(bands: &[Band], outcome: PolicyOutcome) -> Option<bool> {
    let severity = |band: Option<&Band>| band.map(|band| band.outcome.severity());
    let is_higher_worse = match severity(bands.last()).cmp(&severity(bands.first())) {
        core::cmp::Ordering::Equal => return None,
        core::cmp::Ordering::Greater => true,
        core::cmp::Ordering::Less => false,
    };
    Some(is_higher_worse != (outcome == PolicyOutcome::Approve))
}

/// Whether the challenger decides: a share of all subjects, the same ones each time.
fn is_in_share(share: Percent, challenger: FileHash, subject: &[u8]) -> bool {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&challenger.get()).update(subject);
    let sample =
        hasher.finalize().as_bytes().iter().take(8).fold(0_u128, |sum, byte| sum << 8 | u128::from(*byte));
    sample * u128::from(share.denominator()) * 100 < u128::from(share.numerator()) << 64
}

impl Schema {
    /// A feature's value, for people.
    pub fn format_value(&self, features: &Features, index: usize) -> String {
        let value = features.values()[index];
        match &self.features()[index].kind {
            FeatureKind::Number | FeatureKind::Code => value.to_string(),
            FeatureKind::OneOf(texts) => {
                let text = value.code().and_then(|code| texts.get(usize::try_from(code).ok()?));
                text.cloned().unwrap_or_else(|| value.to_string())
            }
        }
    }
}
