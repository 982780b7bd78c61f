//! Amounts, banks, accounts and parties, and the schemas' rules for their text.

use fen_terms::Currency;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The schemas allow 18 digits in an amount.
pub(super) const AMOUNT_MINOR_UNITS_MAX: u128 = 999_999_999_999_999_999;

/// Returns the number of decimals of an ISO 4217 currency, or 2 if the code is unknown.
pub fn currency_decimals(currency: &str) -> u8 {
    Currency::from_code(currency).map_or(2, Currency::decimals)
}

/// An exact amount.
#[derive(Clone, Debug, Default, PartialEq, Eq, derive_more::Display)]
#[display("{} {}", self.to_decimal_string(), self.currency)]
pub struct CurrencyAmount {
    /// The amount in the currency's minor unit. See [`currency_decimals`].
    pub minor: u128,
    /// The ISO 4217 code.
    pub currency: String,
}

impl CurrencyAmount {
    /// Parses a decimal such as `12.30`. Returns `None` if it is negative, has more than 18 digits or is not a
    /// whole number of minor units.
    pub fn parse(decimal: &str, currency: &str) -> Option<Self> {
        let decimal = decimal.strip_prefix('+').unwrap_or(decimal);
        let (whole, fraction) = decimal.split_once('.').unwrap_or((decimal, ""));
        let decimals = usize::from(currency_decimals(currency));
        if (whole.is_empty() && fraction.is_empty()) || fraction.trim_end_matches('0').len() > decimals {
            return None;
        }
        let fraction = fraction.chars().chain(std::iter::repeat('0')).take(decimals);
        let minor = whole.chars().chain(fraction).try_fold(0_u128, |minor, digit| {
            Some(minor * 10 + u128::from(digit.to_digit(10)?))
                .filter(|minor| *minor <= AMOUNT_MINOR_UNITS_MAX)
        })?;
        is_currency_code(currency).then(|| Self { minor, currency: currency.to_owned() })
    }

    /// Returns the amount in major units with all the currency's decimals, such as `12.30`.
    pub fn to_decimal_string(&self) -> String {
        fen_payments::values::format_decimal(self.minor, currency_decimals(&self.currency))
    }
}

/// A bank or a clearing house.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Agent {
    /// A business identifier code (ISO 9362).
    Bic(String),
    /// A member of a clearing system.
    ClearingSystemMember {
        /// The clearing system's code, such as `USABA`.
        system: Option<String>,
        /// The member's id, such as a routing number.
        id: String,
    },
    /// The message has neither identifier.
    #[default]
    Unknown,
}

impl Agent {
    /// Returns the BIC or member id, or an empty string.
    pub fn id(&self) -> &str {
        match self {
            Self::Bic(id) | Self::ClearingSystemMember { id, .. } => id,
            Self::Unknown => "",
        }
    }
}

/// An account number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccountNumber {
    /// An IBAN. In a received message its check digits may be wrong.
    Iban(String),
    /// Any other number.
    Other(String),
}

impl AccountNumber {
    /// Returns an IBAN in its electronic form if the text is one, and otherwise the text unchanged.
    pub fn parse(text: &str) -> Self {
        let compact = text.replace(' ', "").to_ascii_uppercase();
        if is_iban(&compact) { Self::Iban(compact) } else { Self::Other(text.to_owned()) }
    }

    /// Returns the IBAN or other account number as text.
    pub fn id(&self) -> &str {
        match self {
            Self::Iban(id) | Self::Other(id) => id,
        }
    }
}

/// A debtor or creditor.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Party {
    /// The name, up to 140 characters.
    pub name: Option<String>,
    /// The account.
    pub account: Option<AccountNumber>,
    /// The bank that holds the account.
    pub agent: Agent,
    /// The ISO 3166 country code of the address.
    pub country: Option<String>,
    /// Unstructured address lines.
    pub address: Vec<String>,
    /// The parts of a structured address.
    pub address_parts: BTreeMap<AddressPart, String>,
    /// The party on whose behalf this one pays or is paid. It has only a name and an address.
    pub ultimate: Option<Box<Party>>,
}

impl Party {
    pub(crate) fn has_address(&self) -> bool {
        self.country.is_some() || !self.address.is_empty() || !self.address_parts.is_empty()
    }

    pub(crate) fn has_valid_address_texts(&self) -> bool {
        let fits = |(part, _, length_max)| {
            self.address_parts.get(&part).is_none_or(|text| is_valid_xml_text(text, length_max))
        };
        AddressPart::ELEMENTS.into_iter().all(fits)
            && self.address.iter().all(|line| is_valid_xml_text(line, 70))
    }
}

/// A part of a structured address, other than the country.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AddressPart {
    /// A division of an organisation.
    Department,
    /// A division of a department.
    SubDepartment,
    /// The street's name.
    Street,
    /// The building's number in the street.
    BuildingNumber,
    /// The building's name.
    BuildingName,
    /// The floor.
    Floor,
    /// The post office box.
    PostBox,
    /// The room.
    Room,
    /// The postcode.
    Postcode,
    /// The town.
    Town,
    /// A place within the town.
    TownLocation,
    /// A division of the region.
    District,
    /// A division of the country, such as a state.
    Region,
}

impl AddressPart {
    /// Each part with its element and its maximum length, in the order of the schemas.
    pub(crate) const ELEMENTS: [(Self, &'static str, usize); 13] = [
        (Self::Department, "Dept", 70),
        (Self::SubDepartment, "SubDept", 70),
        (Self::Street, "StrtNm", 70),
        (Self::BuildingNumber, "BldgNb", 16),
        (Self::BuildingName, "BldgNm", 35),
        (Self::Floor, "Flr", 70),
        (Self::PostBox, "PstBx", 16),
        (Self::Room, "Room", 70),
        (Self::Postcode, "PstCd", 16),
        (Self::Town, "TwnNm", 35),
        (Self::TownLocation, "TwnLctnNm", 35),
        (Self::District, "DstrctNm", 35),
        (Self::Region, "CtrySubDvsn", 35),
    ];
}

pub(super) fn is_xml_char(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}

/// Returns whether the text has 1 to `length_max` characters, all of which XML allows.
pub(crate) fn is_valid_xml_text(text: &str, length_max: usize) -> bool {
    !text.is_empty() && text.chars().count() <= length_max && text.chars().all(is_xml_char)
}

pub(super) fn is_currency_code(text: &str) -> bool {
    text.len() == 3 && text.bytes().all(|byte| byte.is_ascii_uppercase())
}

pub(super) fn is_country_code(text: &str) -> bool {
    text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_uppercase())
}

pub(crate) fn is_bic(text: &str) -> bool {
    matches!(text.len(), 8 | 11)
        && text
            .bytes()
            .enumerate()
            .all(|(at, byte)| byte.is_ascii_uppercase() || (byte.is_ascii_digit() && !matches!(at, 4 | 5)))
}

/// Returns whether the text matches the schemas' pattern, which ignores the check digits.
pub(super) fn has_iban_form(text: &str) -> bool {
    (5..=34).contains(&text.len())
        && text.bytes().enumerate().all(|(at, byte)| match at {
            0 | 1 => byte.is_ascii_uppercase(),
            2 | 3 => byte.is_ascii_digit(),
            _ => byte.is_ascii_alphanumeric(),
        })
}

/// Returns whether the text is an IBAN with correct check digits.
pub(crate) fn is_iban(text: &str) -> bool {
    has_iban_form(text) && fen_payments::values::account_id_from_iban(text).is_ok()
}

/// Returns whether the text is a version 4 UUID in lower case with hyphens.
pub(crate) fn is_uetr(text: &str) -> bool {
    text.len() == 36
        && text.bytes().enumerate().all(|(at, byte)| match at {
            8 | 13 | 18 | 23 => byte == b'-',
            14 => byte == b'4',
            19 => matches!(byte, b'8' | b'9' | b'a' | b'b'),
            _ => matches!(byte, b'0'..=b'9' | b'a'..=b'f'),
        })
}
