//! The policy that applies a model: it maps scores to outcomes and limits what may be decided automatically.
//! The format is TOML:
//!
//! ```toml
//! name = "Consumer loans"
//! ledger = 156                      # the currency; amounts are in its minor units, as in products
//! model = "risk.txt"                # a file in the same directory, or the SHA-256 of a model
//! automatic_up_to = "20000000"      # larger amounts are referred for manual review
//!
//! [[bands]]                         # in ascending order of score; the last has no `below`
//! below = "0.02"
//! decision = "approve"
//! limit = "30000000"
//! annual_rate = "7.2"
//! periods = 12
//!
//! [[bands]]
//! below = "0.10"
//! decision = "refer"
//!
//! [[bands]]
//! decision = "refuse"
//!
//! [sandbox]                         # limits on the total approvals during a model's trial
//! approvals = 500
//! amount = "500000000"
//! last_day = "2026-12-31"
//!
//! [[sources]]                       # a third party that supplies features in signed records; see `shared`
//! name = "social-insurance"
//! key = "..."                       # its Ed25519 public key in base64url, the `x` of a JSON Web Key
//! purpose = "credit"
//! features = ["months_insured"]
//! ```

use crate::error::FileError;
use crate::hash::FileHash;
use crate::shared::TrustedDataSource;
use crate::value::{Points, parse_finite_double};
use data_encoding::BASE64URL_NOPAD;
use fen_terms::{Currency, Day, Money, PERIODS_MAX, Percent};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The maximum number of bands, and of reasons in a decision.
pub const SCORE_BANDS_MAX: usize = 100;

fen_terms::named! {
    /// The outcome of a decision.
    #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum PolicyOutcome {
        /// The loan is approved.
        Approve = "approve",
        /// The application is referred for manual review.
        Refer = "refer",
        /// The loan is declined.
        Refuse = "refuse",
    }
}

impl PolicyOutcome {
    /// Returns how unfavourable the outcome is for the applicant.
    pub(crate) const fn severity(self) -> u8 {
        match self {
            Self::Approve => 0,
            Self::Refer => 1,
            Self::Refuse => 2,
        }
    }
}

/// The outcome and terms for scores below an upper bound.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScoreBand {
    /// The band's name. Defaults to its 1-based number.
    pub name: String,
    /// The exclusive upper bound of the scores. The last band has none.
    pub upper_bound: Option<Points>,
    /// The outcome.
    pub outcome: PolicyOutcome,
    /// The maximum amount that may be lent.
    pub limit: Option<Money>,
    /// The interest rate in percent per year.
    pub annual_rate: Option<Percent>,
    /// The number of the product's repayment periods.
    pub repayment_periods: Option<u32>,
}

/// A second model that decides a share of the applications, or runs only in shadow mode.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Challenger {
    /// The model's file name or hash.
    pub model: String,
    /// The share of applications that it decides. Zero in shadow mode.
    pub application_share: Percent,
    /// The bands that map its scores to outcomes.
    pub bands: Vec<ScoreBand>,
}

/// The limits on a model's automatic approvals while it is on trial. The ledger tracks their use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TrialApprovalLimits {
    /// The maximum number of approvals.
    pub approval_count_max: u32,
    /// The maximum total amount approved.
    pub total_amount_max: Money,
    /// The last business date of the trial, inclusive.
    pub last_day: Option<Day>,
}

/// A parsed policy, identified by its file's hash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Policy {
    /// The SHA-256 hash of the policy file.
    pub hash: FileHash,
    /// The policy's name.
    pub name: String,
    /// The currency of its amounts.
    pub currency: Currency,
    /// The model's file name or hash.
    pub model: String,
    /// The bands that map the model's scores to outcomes.
    pub bands: Vec<ScoreBand>,
    /// The maximum amount that is approved automatically.
    pub auto_approval_limit: Money,
    /// Whether all applications are referred for manual review.
    pub is_auto_decision_stopped: bool,
    /// A file whose presence causes all applications to be referred for manual review.
    pub stop_file: Option<String>,
    /// Whether a value that the model did not encounter in training causes a referral for manual review.
    pub refers_unseen_values: bool,
    /// The number of reasons reported for a decision.
    pub reported_reason_count: usize,
    /// The user-facing description of each feature's contribution.
    pub reason_texts: BTreeMap<String, String>,
    /// The challenger model.
    pub challenger: Option<Challenger>,
    /// The approval limits while the model is on trial.
    pub trial_limits: Option<TrialApprovalLimits>,
    /// The third parties that supply data.
    pub trusted_data_sources: Vec<TrustedDataSource>,
    /// For each restricted feature, the index of the only source that may supply it. This is looked up for
    /// every feature of every application.
    source_by_feature: BTreeMap<String, usize>,
}

/// A number, written either as a literal or as a string.
#[derive(Deserialize, derive_more::Display)]
#[serde(untagged)]
enum NumberOrString {
    #[display("{_0}")]
    Whole(i64),
    #[display("{_0}")]
    Decimal(f64),
    #[display("{_0}")]
    Text(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PolicyConfig {
    name: Option<String>,
    ledger: u32,
    model: String,
    automatic_up_to: NumberOrString,
    #[serde(default)]
    stopped: bool,
    stop_file: Option<String>,
    #[serde(default)]
    unseen: UnseenValueAction,
    reasons: Option<usize>,
    #[serde(default)]
    words: BTreeMap<String, String>,
    #[serde(default)]
    bands: Vec<BandConfig>,
    challenger: Option<ChallengerConfig>,
    sandbox: Option<SandboxConfig>,
    #[serde(default)]
    sources: Vec<SourceConfig>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SandboxConfig {
    approvals: u32,
    amount: NumberOrString,
    last_day: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SourceConfig {
    name: String,
    key: String,
    purpose: String,
    features: Vec<String>,
}

#[derive(Deserialize, Default, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
enum UnseenValueAction {
    #[default]
    Accept,
    Refer,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BandConfig {
    name: Option<String>,
    below: Option<NumberOrString>,
    decision: PolicyOutcome,
    limit: Option<NumberOrString>,
    annual_rate: Option<NumberOrString>,
    periods: Option<u32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ChallengerConfig {
    model: String,
    share: Option<NumberOrString>,
    #[serde(default)]
    bands: Vec<BandConfig>,
}

impl Policy {
    /// Parses a policy.
    pub fn read(bytes: &[u8]) -> Result<Policy, FileError> {
        let text = &*crate::model::decode_text(bytes)?;
        let file: PolicyConfig =
            toml::from_str(text).map_err(|error| FileError::from_toml_error(text, &error))?;
        let Some(currency) = Currency::from_number(file.ledger) else {
            let message =
                format!("{} is not an ISO 4217 currency number, such as 156 for the yuan", file.ledger);
            return Err(FileError::in_field("ledger", message));
        };
        let reported_reason_count = file.reasons.unwrap_or(4);
        if reported_reason_count > SCORE_BANDS_MAX {
            return Err(FileError::in_field("reasons", format!("must be at most {SCORE_BANDS_MAX}")));
        }
        let challenger = file.challenger.map(|config| parse_challenger(&config)).transpose()?;
        let trusted_data_sources = parse_fact_sources(file.sources)?;
        let indexed_sources = trusted_data_sources.iter().enumerate();
        let source_by_feature = indexed_sources
            .flat_map(|(index, source)| source.features.iter().map(move |name| (name.clone(), index)));
        Ok(Policy {
            source_by_feature: source_by_feature.collect(),
            hash: FileHash::of_bytes(bytes),
            name: file.name.unwrap_or_default(),
            currency,
            model: file.model,
            bands: parse_bands("bands", &file.bands)?,
            auto_approval_limit: parse_money("automatic_up_to", &file.automatic_up_to)?,
            is_auto_decision_stopped: file.stopped,
            stop_file: file.stop_file,
            refers_unseen_values: file.unseen == UnseenValueAction::Refer,
            reported_reason_count,
            reason_texts: file.words,
            challenger,
            trial_limits: file.sandbox.map(|config| parse_sandbox_limits(&config)).transpose()?,
            trusted_data_sources,
        })
    }

    /// Returns the only source that may supply a feature, if it is restricted.
    pub fn required_source_of(&self, feature: &str) -> Option<&TrustedDataSource> {
        self.trusted_data_sources.get(*self.source_by_feature.get(feature)?)
    }
}

fn parse_sandbox_limits(config: &SandboxConfig) -> Result<TrialApprovalLimits, FileError> {
    let last_day = config.last_day.as_ref().map(|day| Day::parse(day));
    if last_day == Some(None) {
        return Err(FileError::in_field("sandbox.last_day", "must be a date such as \"2026-12-31\""));
    }
    let total_amount_max = parse_money("sandbox.amount", &config.amount)?;
    Ok(TrialApprovalLimits {
        approval_count_max: config.approvals,
        total_amount_max,
        last_day: last_day.flatten(),
    })
}

fn parse_fact_sources(config: Vec<SourceConfig>) -> Result<Vec<TrustedDataSource>, FileError> {
    let mut sources: Vec<TrustedDataSource> = Vec::with_capacity(config.len());
    for (index, SourceConfig { name, key, purpose, features }) in config.into_iter().enumerate() {
        let reject = |field: &str, message: &str| {
            Err(FileError::in_field(format!("sources[{index}].{field}"), message))
        };
        if name.is_empty() || sources.iter().any(|source| source.name == name) {
            return reject("name", "is empty or a duplicate");
        }
        let key = BASE64URL_NOPAD.decode(key.as_bytes()).ok().and_then(|key| key.try_into().ok());
        let Some(key) = key else {
            return reject("key", "must be an Ed25519 public key in base64url, the `x` of its JSON Web Key");
        };
        let is_taken = |name: &String| sources.iter().any(|source| source.features.contains(name));
        if features.is_empty() || features.iter().any(is_taken) {
            return reject("features", "is empty, or contains a feature of another source");
        }
        sources.push(TrustedDataSource { name, public_key: key, consent_purpose: purpose, features });
    }
    Ok(sources)
}

fn parse_challenger(config: &ChallengerConfig) -> Result<Challenger, FileError> {
    let share = config.share.as_ref().map_or(Some(Percent::ZERO), |share| Percent::parse(&share.to_string()));
    let Some(share) = share.filter(|share| !share.exceeds_hundred()) else {
        return Err(FileError::in_field("challenger.share", "must be a percentage from 0 to 100"));
    };
    Ok(Challenger {
        model: config.model.clone(),
        application_share: share,
        bands: parse_bands("challenger.bands", &config.bands)?,
    })
}

fn parse_bands(field: &str, config: &[BandConfig]) -> Result<Vec<ScoreBand>, FileError> {
    let reject = |index: usize, name: &str, message: &str| {
        Err(FileError::in_field(
            format!("{field}[{index}]{}{name}", if name.is_empty() { "" } else { "." }),
            message,
        ))
    };
    if config.is_empty() || config.len() > SCORE_BANDS_MAX {
        return Err(FileError::in_field(field, format!("must have 1 to {SCORE_BANDS_MAX} bands")));
    }
    let mut bands: Vec<ScoreBand> = Vec::with_capacity(config.len());
    for (index, band) in config.iter().enumerate() {
        let is_last = index + 1 == config.len();
        let below = match &band.below {
            Some(_) if is_last => {
                return reject(
                    index,
                    "below",
                    "must be omitted in the last band, so that every score falls in a band",
                );
            }
            None if !is_last => return reject(index, "below", "is missing; only the last band omits it"),
            None => None,
            Some(value) => match parse_finite_double(&value.to_string()).ok().and_then(Points::from_f64) {
                Some(below) => Some(below),
                None => return reject(index, "below", "is not a score"),
            },
        };
        if bands.last().is_some_and(|before| below.is_some_and(|below| before.upper_bound >= Some(below))) {
            return reject(index, "below", "must be greater than that of the previous band");
        }
        let name = |name: &str| format!("{field}[{index}].{name}");
        let limit = band.limit.as_ref().map(|limit| parse_money(&name("limit"), limit)).transpose()?;
        if band.decision == PolicyOutcome::Approve && limit.is_none_or(Money::is_zero) {
            return reject(index, "limit", "an approving band must specify a maximum amount");
        }
        let annual_rate = band.annual_rate.as_ref().map(|rate| Percent::parse(&rate.to_string()));
        if annual_rate == Some(None) {
            return reject(index, "annual_rate", "must be a percentage per year, such as \"7.2\"");
        }
        let periods_max = u32::from(PERIODS_MAX);
        if band.periods.is_some_and(|periods| periods == 0 || periods > periods_max) {
            return reject(index, "periods", &format!("must be 1 to {periods_max}"));
        }
        bands.push(ScoreBand {
            name: band.name.clone().unwrap_or_else(|| (index + 1).to_string()),
            upper_bound: below,
            outcome: band.decision,
            limit,
            annual_rate: annual_rate.flatten(),
            repayment_periods: band.periods,
        });
    }
    Ok(bands)
}

/// Parses an amount in minor units.
fn parse_money(field: &str, value: &NumberOrString) -> Result<Money, FileError> {
    Money::parse(&value.to_string(), 0).filter(|money| *money <= Money::PRINCIPAL_MAX).ok_or_else(|| {
        FileError::in_field(field, format!("'{value}' is not an amount in minor units, such as \"20000000\""))
    })
}
