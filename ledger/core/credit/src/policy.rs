//! The policy around a model: what a score means, and what may be decided without a person. The form is TOML:
//!
//! ```toml
//! name = "Consumer loans"
//! ledger = 156                      # the currency; amounts are in its minor units, as in products
//! model = "risk.txt"                # a file beside this one, or the SHA-256 of one
//! automatic_up_to = "20000000"      # what is more goes to a person
//!
//! [[bands]]                         # by rising score; the last has no `below`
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
//! [sandbox]                         # while a model is tried out: how much it may approve in all
//! approvals = 500
//! amount = "500000000"
//! last_day = "2026-12-31"
//!
//! [[sources]]                       # who shares facts, in records that it signs; see `shared`
//! name = "social-insurance"
//! key = "..."                       # its Ed25519 public key in base64url, the `x` of a JSON Web Key
//! purpose = "credit"
//! features = ["months_insured"]
//! ```

use crate::fault::FileFault;
use crate::hash::FileHash;
use crate::shared::FactSource;
use crate::value::{Points, double};
use core::fmt;
use data_encoding::BASE64URL_NOPAD;
use fen_terms::{Currency, Day, Money, PERIODS_MAX, Percent};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The most bands, and the most reasons of a decision.
pub const BANDS_MAX: usize = 100;

/// What is decided.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PolicyOutcome {
    /// The loan is granted.
    Approve,
    /// A person decides.
    Refer,
    /// The loan is not granted.
    Refuse,
}

impl PolicyOutcome {
    /// How bad it is for who asked.
    pub(crate) const fn severity(self) -> u8 {
        match self {
            Self::Approve => 0,
            Self::Refer => 1,
            Self::Refuse => 2,
        }
    }

    /// As policies and answers write it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Approve => "approve",
            Self::Refer => "refer",
            Self::Refuse => "refuse",
        }
    }
}

impl fmt::Display for PolicyOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// What holds for scores up to an end.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Band {
    /// Its name; its number from 1 where it has none.
    pub name: String,
    /// Scores below this; the last band has no end.
    pub below: Option<Points>,
    /// What is decided.
    pub outcome: PolicyOutcome,
    /// The most that is lent.
    pub limit: Option<Money>,
    /// Per cent a year.
    pub annual_rate: Option<Percent>,
    /// Over so many periods of the product.
    pub periods: Option<u32>,
}

/// A second model that decides a share of the cases, or only watches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Challenger {
    /// Its file, or its hash.
    pub model: String,
    /// The share that it decides; nothing where it only watches.
    pub share: Percent,
    /// What its scores mean.
    pub bands: Vec<Band>,
}

/// How much a model may approve without a person while it is tried out. The books count it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SandboxLimits {
    /// So many approvals.
    pub approvals: u32,
    /// Of so much in all.
    pub amount: Money,
    /// Until the end of this business date.
    pub last_day: Option<Day>,
}

/// A policy that was read, and is known by its file's hash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Policy {
    /// The SHA-256 of its file.
    pub hash: FileHash,
    /// Its name.
    pub name: String,
    /// The currency of its amounts.
    pub currency: Currency,
    /// The model's file, or its hash.
    pub model: String,
    /// What its scores mean.
    pub bands: Vec<Band>,
    /// The most that is approved without a person.
    pub automatic_up_to: Money,
    /// Nothing is decided without a person.
    pub is_stopped: bool,
    /// While this file is there, nothing is decided without a person.
    pub stop_file: Option<String>,
    /// Whether a number that the model never met in training sends a case to a person.
    pub refers_unseen: bool,
    /// How many reasons are told.
    pub reasons: usize,
    /// What a feature's contribution is called towards people.
    pub words: BTreeMap<String, String>,
    /// The second model.
    pub challenger: Option<Challenger>,
    /// While a model is tried out.
    pub sandbox: Option<SandboxLimits>,
    /// Who shares facts.
    pub sources: Vec<FactSource>,
    /// The place among the sources of the one that alone may tell a feature: it is asked of every feature of every case.
    told_by: BTreeMap<String, usize>,
}

/// A number, written as one or in quotes.
#[derive(Deserialize)]
#[serde(untagged)]
enum Figure {
    Whole(i64),
    Decimal(f64),
    Text(String),
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(number) => write!(f, "{number}"),
            Self::Decimal(number) => write!(f, "{number}"),
            Self::Text(text) => f.write_str(text),
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PolicyFields {
    name: Option<String>,
    ledger: u32,
    model: String,
    automatic_up_to: Figure,
    #[serde(default)]
    stopped: bool,
    stop_file: Option<String>,
    #[serde(default)]
    unseen: Unseen,
    reasons: Option<usize>,
    #[serde(default)]
    words: BTreeMap<String, String>,
    #[serde(default)]
    bands: Vec<BandLines>,
    challenger: Option<ChallengerLines>,
    sandbox: Option<SandboxLines>,
    #[serde(default)]
    sources: Vec<SourceLines>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SandboxLines {
    approvals: u32,
    amount: Figure,
    last_day: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SourceLines {
    name: String,
    key: String,
    purpose: String,
    features: Vec<String>,
}

#[derive(Deserialize, Default, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
enum Unseen {
    #[default]
    Accept,
    Refer,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BandLines {
    name: Option<String>,
    below: Option<Figure>,
    decision: PolicyOutcome,
    limit: Option<Figure>,
    annual_rate: Option<Figure>,
    periods: Option<u32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ChallengerLines {
    model: String,
    share: Option<Figure>,
    #[serde(default)]
    bands: Vec<BandLines>,
}

impl Policy {
    /// Reads a policy.
    pub fn read(bytes: &[u8]) -> Result<Policy, FileFault> {
        let text = &*crate::model::text(bytes)?;
        let file: PolicyFields = toml::from_str(text).map_err(|error| FileFault::toml(text, &error))?;
        let Some(currency) = Currency::from_number(file.ledger) else {
            let what = format!("{} is not a currency of ISO 4217, as 156 is for the yuan", file.ledger);
            return Err(FileFault::field("ledger", what));
        };
        let reasons = file.reasons.unwrap_or(4);
        if reasons > BANDS_MAX {
            return Err(FileFault::field("reasons", format!("at most {BANDS_MAX} are told")));
        }
        let challenger = file.challenger.map(|lines| challenger(&lines)).transpose()?;
        let sources = sources(file.sources)?;
        let places = sources.iter().enumerate();
        let told_by =
            places.flat_map(|(place, source)| source.features.iter().map(move |name| (name.clone(), place)));
        Ok(Policy {
            told_by: told_by.collect(),
            hash: FileHash::of(bytes),
            name: file.name.unwrap_or_default(),
            currency,
            model: file.model,
            bands: bands("bands", &file.bands)?,
            automatic_up_to: money("automatic_up_to", &file.automatic_up_to)?,
            is_stopped: file.stopped,
            stop_file: file.stop_file,
            refers_unseen: file.unseen == Unseen::Refer,
            reasons,
            words: file.words,
            challenger,
            sandbox: file.sandbox.map(|lines| sandbox(&lines)).transpose()?,
            sources,
        })
    }

    /// Who alone may tell a feature.
    pub fn source_of(&self, feature: &str) -> Option<&FactSource> {
        self.sources.get(*self.told_by.get(feature)?)
    }
}

fn sandbox(lines: &SandboxLines) -> Result<SandboxLimits, FileFault> {
    let last_day = lines.last_day.as_ref().map(|day| Day::parse(day));
    if last_day == Some(None) {
        return Err(FileFault::field("sandbox.last_day", "must be a date, as \"2026-12-31\""));
    }
    let amount = money("sandbox.amount", &lines.amount)?;
    Ok(SandboxLimits { approvals: lines.approvals, amount, last_day: last_day.flatten() })
}

fn sources(lines: Vec<SourceLines>) -> Result<Vec<FactSource>, FileFault> {
    let mut sources: Vec<FactSource> = Vec::with_capacity(lines.len());
    for (at, SourceLines { name, key, purpose, features }) in lines.into_iter().enumerate() {
        let refused = |field: &str, what: &str| Err(FileFault::field(format!("sources[{at}].{field}"), what));
        if name.is_empty() || sources.iter().any(|source| source.name == name) {
            return refused("name", "is empty or stands there twice");
        }
        let key = BASE64URL_NOPAD.decode(key.as_bytes()).ok().and_then(|key| key.try_into().ok());
        let Some(key) = key else {
            return refused("key", "must be an Ed25519 public key in base64url, the `x` of its JSON Web Key");
        };
        let is_taken = |name: &String| sources.iter().any(|source| source.features.contains(name));
        if features.is_empty() || features.iter().any(is_taken) {
            return refused("features", "are none, or one of them is another source's");
        }
        sources.push(FactSource { name, key, purpose, features });
    }
    Ok(sources)
}

fn challenger(lines: &ChallengerLines) -> Result<Challenger, FileFault> {
    let share = lines.share.as_ref().map_or(Some(Percent::ZERO), |share| Percent::parse(&share.to_string()));
    let Some(share) = share.filter(|share| !share.exceeds_hundred()) else {
        return Err(FileFault::field("challenger.share", "must be per cent, from 0 to 100"));
    };
    Ok(Challenger { model: lines.model.clone(), share, bands: bands("challenger.bands", &lines.bands)? })
}

fn bands(field: &str, lines: &[BandLines]) -> Result<Vec<Band>, FileFault> {
    let refused = |at: usize, name: &str, what: &str| {
        Err(FileFault::field(format!("{field}[{at}]{}{name}", if name.is_empty() { "" } else { "." }), what))
    };
    if lines.is_empty() || lines.len() > BANDS_MAX {
        return Err(FileFault::field(field, format!("there must be 1 to {BANDS_MAX} of them")));
    }
    let mut bands: Vec<Band> = Vec::with_capacity(lines.len());
    for (at, one) in lines.iter().enumerate() {
        let is_last = at + 1 == lines.len();
        let below = match &one.below {
            Some(_) if is_last => {
                return refused(at, "below", "the last band must have none, so that every score is in one");
            }
            None if !is_last => return refused(at, "below", "is missing; only the last band has none"),
            None => None,
            Some(figure) => match double(&figure.to_string()).ok().and_then(Points::of) {
                Some(below) => Some(below),
                None => return refused(at, "below", "is not a score"),
            },
        };
        if bands.last().is_some_and(|before| below.is_some_and(|below| before.below >= Some(below))) {
            return refused(at, "below", "must be more than that of the band before");
        }
        let name = |name: &str| format!("{field}[{at}].{name}");
        let limit = one.limit.as_ref().map(|limit| money(&name("limit"), limit)).transpose()?;
        if one.decision == PolicyOutcome::Approve && limit.is_none_or(Money::is_zero) {
            return refused(at, "limit", "a band that approves must say up to which amount");
        }
        let annual_rate = one.annual_rate.as_ref().map(|rate| Percent::parse(&rate.to_string()));
        if annual_rate == Some(None) {
            return refused(at, "annual_rate", "must be per cent a year, as \"7.2\"");
        }
        let periods_max = u32::from(PERIODS_MAX);
        if one.periods.is_some_and(|periods| periods == 0 || periods > periods_max) {
            return refused(at, "periods", &format!("must be 1 to {periods_max}"));
        }
        bands.push(Band {
            name: one.name.clone().unwrap_or_else(|| (at + 1).to_string()),
            below,
            outcome: one.decision,
            limit,
            annual_rate: annual_rate.flatten(),
            periods: one.periods,
        });
    }
    Ok(bands)
}

/// An amount in minor units.
fn money(field: &str, figure: &Figure) -> Result<Money, FileFault> {
    Money::parse(&figure.to_string(), 0).filter(|money| *money <= Money::PRINCIPAL_MAX).ok_or_else(|| {
        FileFault::field(field, format!("'{figure}' is not an amount in minor units, as \"20000000\""))
    })
}
