//! The `[cards]` table: card programmes and their spending rules by merchant category.

use crate::record_log::{hash_fields, split_high_low};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;

const AUTH_EXPIRY_SECONDS_DEFAULT: u32 = 7 * 24 * 3_600;

/// The configuration of card authorisations.
#[derive(Clone, Default, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CardsConfig {
    #[serde(rename = "expiry_seconds")]
    auth_expiry_seconds: Option<NonZeroU32>,
    /// The rules of each programme. The first rule that lists a category applies, and other categories are declined.
    #[serde(default)]
    programmes: BTreeMap<String, Vec<CategoryRule>>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct CategoryRule {
    categories: Vec<MerchantCategoryRange>,
    #[serde(default)]
    deny: bool,
    /// The maximum amount of one transaction, in minor units.
    #[serde(rename = "transaction_max")]
    transaction_amount_max: Option<u64>,
    expiry_seconds: Option<NonZeroU32>,
}

/// A range of merchant category codes.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
struct MerchantCategoryRange(RangeInclusive<u16>);

/// Parses a merchant category code of ISO 18245.
pub(super) fn parse_merchant_category(text: &str) -> Option<u16> {
    text.parse().ok().filter(|_| text.len() == 4 && text.bytes().all(|byte| byte.is_ascii_digit()))
}

#[derive(Debug, thiserror::Error)]
#[error("`{text}` is not a merchant category such as \"5411\" or a range such as \"5812-5814\"")]
struct MerchantCategoryRangeError {
    text: String,
}

impl TryFrom<String> for MerchantCategoryRange {
    type Error = MerchantCategoryRangeError;

    fn try_from(text: String) -> Result<Self, MerchantCategoryRangeError> {
        let (first, last) = text.split_once('-').unwrap_or((&text, &text));
        match (parse_merchant_category(first), parse_merchant_category(last)) {
            (Some(first), Some(last)) if first <= last => Ok(Self(first..=last)),
            _ => Err(MerchantCategoryRangeError { text }),
        }
    }
}

/// The hash of a programme's name, as stored with a card. Zero means no programme.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct ProgrammeId(pub(super) u64);

impl ProgrammeId {
    pub(super) fn from_name(name: &str) -> Self {
        Self(split_high_low(hash_fields(&[b"programme", name.as_bytes()])).0 | 1)
    }
}

/// The terms for one card in one merchant category.
#[derive(Clone, Copy, Debug)]
pub(super) struct CardTerms {
    pub(super) is_category_allowed: bool,
    pub(super) transaction_amount_max: Option<u64>,
    pub(super) auth_expiry_seconds: u32,
}

impl CardsConfig {
    pub(super) fn programme_name(&self, id: ProgrammeId) -> Option<&str> {
        self.programmes.keys().map(String::as_str).find(|name| ProgrammeId::from_name(name) == id)
    }

    /// Returns the terms for a category. A programme that is no longer configured allows nothing.
    pub(super) fn terms_for_category(&self, programme: ProgrammeId, category: Option<u16>) -> CardTerms {
        let lists = |rule: &&CategoryRule| {
            category.is_some_and(|category| rule.categories.iter().any(|range| range.0.contains(&category)))
        };
        let rule = self.programme_name(programme).and_then(|name| self.programmes[name].iter().find(lists));
        let expiry = rule.and_then(|rule| rule.expiry_seconds).or(self.auth_expiry_seconds);
        CardTerms {
            is_category_allowed: programme == ProgrammeId::default() || rule.is_some_and(|rule| !rule.deny),
            transaction_amount_max: rule.and_then(|rule| rule.transaction_amount_max),
            auth_expiry_seconds: expiry.map_or(AUTH_EXPIRY_SECONDS_DEFAULT, NonZeroU32::get),
        }
    }
}
