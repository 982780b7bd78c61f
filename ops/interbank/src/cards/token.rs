//! Card tokens. A token is an opaque string from the processor, and only its hash reaches the ledger.

use crate::error::{InterbankError, Invalid};
use crate::record_log::hash_fields;
use crate::request::check_identifier;

/// The hash of a valid token.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CardToken(pub(super) u128);

fn has_luhn_check_digit(digits: &str) -> bool {
    let weigh = |(index, digit): (usize, u8)| {
        let value = u32::from(digit - b'0') << (index % 2);
        value / 10 + value % 10
    };
    digits.bytes().rev().enumerate().map(weigh).sum::<u32>().is_multiple_of(10)
}

/// Returns whether a text is, or contains, a primary account number.
pub(super) fn looks_like_card_number(text: &str) -> bool {
    let compact: String = text.chars().filter(char::is_ascii_alphanumeric).collect();
    // A mistyped number is as sensitive as a correct one.
    if compact.bytes().all(|byte| byte.is_ascii_digit()) && compact.len() >= 12 {
        return true;
    }
    // UUIDs and hashes contain long runs of digits by chance.
    let is_identifier = |field: &str| field.len() >= 32 && field.bytes().all(|byte| byte.is_ascii_hexdigit());
    let has_number = |text: &str| {
        text.split(|character: char| !character.is_ascii_digit())
            .any(|digits| (13..=19).contains(&digits.len()) && has_luhn_check_digit(digits))
    };
    let fields: Vec<String> = text.split('_').map(|field| field.replace('-', "")).collect();
    if fields.iter().any(|field| is_identifier(field)) {
        return fields.iter().any(|field| !is_identifier(field) && has_number(field));
    }
    has_number(text) || has_number(&compact)
}

impl CardToken {
    pub(super) fn parse(text: &str) -> Result<Self, InterbankError> {
        if looks_like_card_number(text) {
            return Err(Invalid::CardNumber.into());
        }
        check_identifier("card", text)?;
        Ok(Self(hash_fields(&[b"card", text.as_bytes()])))
    }
}
