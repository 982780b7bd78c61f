//! A role that somebody has or had, how far it reaches, and the order that gives or takes it.

use crate::principal::Principal;
use crate::role::Role;
use fen_terms::shown::{currency, unsigned_money};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// An amount as decimal digits, for readers whose numbers have 64 bits.
mod digits {
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    #[allow(clippy::ref_option, reason = "serde hands it over so")]
    pub(super) fn serialize<S: Serializer>(amount: &Option<u128>, serializer: S) -> Result<S::Ok, S::Error> {
        match amount {
            Some(amount) => serializer.serialize_str(&amount.to_string()),
            None => serializer.serialize_none(),
        }
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u128>, D::Error> {
        let text = Option::<String>::deserialize(deserializer)?;
        text.map(|text| text.parse().map_err(D::Error::custom)).transpose()
    }
}

/// An amount of a ledger as people read it; of an unknown one in minor units.
pub(crate) fn format_amount(ledger: u32, amount: u128) -> String {
    if ledger == 0 {
        return format!("{amount} in minor units");
    }
    format!("{} {}", unsigned_money(ledger, amount), currency(ledger))
}

/// How far a grant reaches. Without any of it, everywhere.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Scope {
    /// Only these ledgers.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub ledgers: BTreeSet<u32>,
    /// Of loans and products only these, by their ids in decimal.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub products: BTreeSet<String>,
    /// Up to this amount in minor units; more needs a second person.
    #[serde(with = "digits", skip_serializing_if = "Option::is_none")]
    pub up_to: Option<u128>,
    /// All that the person moves alone on one day together, in minor units; more needs a second person.
    #[serde(with = "digits", skip_serializing_if = "Option::is_none")]
    pub per_day: Option<u128>,
}

impl Scope {
    /// Whether it reaches everywhere.
    pub fn is_unrestricted(&self) -> bool {
        *self == Self::default()
    }

    /// A role with how far it reaches, for people: `teller, in CNY, alone up to 500.00 CNY`.
    pub fn describe(&self, role: Role) -> String {
        let mut description = role.name().replace('_', " ");
        if !self.ledgers.is_empty() {
            let currencies: Vec<String> = self.ledgers.iter().map(|ledger| currency(*ledger)).collect();
            description = description + ", in " + &currencies.join(" and ");
        }
        if !self.products.is_empty() {
            let products: Vec<&str> = self.products.iter().map(String::as_str).collect();
            description = description + ", for product " + &products.join(" and ");
        }
        let ledger = self.ledgers.first().copied().filter(|_| self.ledgers.len() == 1).unwrap_or(0);
        if let Some(up_to) = self.up_to {
            description = description + ", alone up to " + &format_amount(ledger, up_to);
        }
        if let Some(per_day) = self.per_day {
            description = description + ", alone up to " + &format_amount(ledger, per_day) + " a day";
        }
        description
    }
}

/// A change of what somebody may do, without who asks for it and when.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum AccessCommand {
    /// A role is given.
    Grant {
        /// To whom.
        principal: Principal,
        /// Which.
        role: Role,
        /// How far it reaches.
        #[serde(default)]
        scope: Scope,
        /// The person behind this name, where it is another name of somebody who has one: the two count as one pair of eyes.
        #[serde(default)]
        person: Option<Principal>,
    },
    /// A role is taken, or all.
    Revoke {
        /// From whom.
        principal: Principal,
        /// Which; absent is all.
        #[serde(default)]
        role: Option<Role>,
    },
}

impl fmt::Display for AccessCommand {
    /// For people.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Grant { principal, role, scope, person } => {
                write!(f, "{principal} becomes {}", scope.describe(*role))?;
                person.as_ref().map_or(Ok(()), |person| write!(f, "; it is another name of {person}"))
            }
            Self::Revoke { principal, role: Some(role) } => {
                write!(f, "{principal} is no {} any more", role.name().replace('_', " "))
            }
            Self::Revoke { principal, role: None } => write!(f, "{principal} has no role any more"),
        }
    }
}

/// A role that somebody has, or had.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Grant {
    /// Who.
    pub principal: Principal,
    /// What.
    pub role: Role,
    /// How far it reaches.
    #[serde(default)]
    pub scope: Scope,
    /// Since when, in milliseconds since 1970.
    pub granted_at: u64,
    /// Who granted it; absent where the cluster did not know.
    pub granted_by: Option<Principal>,
    /// The second person, where one was needed.
    #[serde(default)]
    pub released_by: Option<Principal>,
    /// Until when; absent while it holds.
    #[serde(default)]
    pub revoked_at: Option<u64>,
    /// Who revoked it.
    #[serde(default)]
    pub revoked_by: Option<Principal>,
}

impl Grant {
    /// Whether it held at a moment.
    pub fn was_active_at(&self, at: u64) -> bool {
        self.granted_at <= at && self.revoked_at.is_none_or(|until| at < until)
    }
}
