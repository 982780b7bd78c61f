//! Current and past role grants, their scopes, and the commands that grant and revoke them.

use crate::principal::Principal;
use crate::role::Role;
use fen_terms::shown::{currency, unsigned_money};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Serializes an amount as a decimal string, for parsers that are limited to 64-bit numbers.
mod digits {
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    #[allow(clippy::ref_option, reason = "serde requires this signature")]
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

/// Formats an amount in a ledger's currency, or in minor units if the ledger is unknown.
pub(crate) fn format_amount(ledger: u32, amount: u128) -> String {
    if ledger == 0 {
        return format!("{amount} in minor units");
    }
    format!("{} {}", unsigned_money(ledger, amount), currency(ledger))
}

/// The code of the bank's cash accounts, unless a teller's grant names others.
pub(crate) const DEFAULT_CASH_CODE: u16 = 1001;

/// The scope of a grant. An empty scope is unrestricted.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Scope {
    /// The ledgers to which the grant is restricted.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub ledgers: BTreeSet<u32>,
    /// The products to which loan and product operations are restricted, by decimal id.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub products: BTreeSet<String>,
    /// The maximum amount per operation, in minor units. Larger amounts need maker-checker approval.
    #[serde(with = "digits", skip_serializing_if = "Option::is_none")]
    #[serde(rename = "up_to")]
    pub amount_limit: Option<u128>,
    /// The maximum total that the user may move without approval per day, in minor units. Anything more needs
    /// maker-checker approval.
    #[serde(with = "digits", skip_serializing_if = "Option::is_none")]
    #[serde(rename = "per_day")]
    pub daily_limit: Option<u128>,
    /// The codes of the bank's accounts that count as a teller's cash. Empty means 1001.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub cash_codes: BTreeSet<u16>,
}

impl Scope {
    /// Returns whether the scope covers all currencies, products and amounts.
    pub fn is_unrestricted(&self) -> bool {
        self.ledgers.is_empty()
            && self.products.is_empty()
            && self.amount_limit.is_none()
            && self.daily_limit.is_none()
    }

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Describes a role and its scope for display, such as `teller, in CNY, amount limit 500.00 CNY`.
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
        if let Some(up_to) = self.amount_limit {
            description = description + ", amount limit " + &format_amount(ledger, up_to);
        }
        if let Some(per_day) = self.daily_limit {
            description = description + ", daily limit " + &format_amount(ledger, per_day);
        }
        if !self.cash_codes.is_empty() {
            let codes: Vec<String> = self.cash_codes.iter().map(u16::to_string).collect();
            description = description + ", cash accounts with code " + &codes.join(" and ");
        }
        description
    }
}

/// A command that changes a principal's roles. It does not include the caller or the time.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum AccessCommand {
    /// Grants a role.
    Grant {
        /// The grantee.
        principal: Principal,
        /// The role to grant.
        role: Role,
        /// The scope of the grant.
        #[serde(default)]
        scope: Scope,
        /// The person for whom this principal is an alias. The two count as one person for maker-checker
        /// approval.
        #[serde(default)]
        person: Option<Principal>,
    },
    /// Revokes one role or all roles.
    Revoke {
        /// The principal who loses the role.
        principal: Principal,
        /// The role to revoke, or all roles if absent.
        #[serde(default)]
        role: Option<Role>,
    },
}

impl fmt::Display for AccessCommand {
    /// Formats the command for display.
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

/// A current or past role grant.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Grant {
    /// The grantee.
    pub principal: Principal,
    /// The granted role.
    pub role: Role,
    /// The scope of the grant.
    #[serde(default)]
    pub scope: Scope,
    /// The time of the grant, in milliseconds since 1970.
    pub granted_at: u64,
    /// The grantor, or absent if the cluster could not identify them.
    pub granted_by: Option<Principal>,
    /// The approver, if approval was needed.
    #[serde(default)]
    #[serde(rename = "released_by")]
    pub approved_by: Option<Principal>,
    /// The time of revocation, or absent while the grant is active.
    #[serde(default)]
    pub revoked_at: Option<u64>,
    /// The principal who revoked the grant.
    #[serde(default)]
    pub revoked_by: Option<Principal>,
}

impl Grant {
    /// Returns whether the grant was active at a point in time.
    pub fn was_active_at(&self, at: u64) -> bool {
        self.granted_at <= at && self.revoked_at.is_none_or(|until| at < until)
    }
}
