//! The parameters in a page's address, and the addresses of the same page with other parameters.

use crate::error::Error;
use crate::session::Session;
use fen_terms::Day;
use std::collections::BTreeMap;
use std::fmt::Write as _;

impl Session {
    /// Returns a trimmed parameter, or an empty string if it is absent.
    pub(crate) fn parameter(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", |value| value.trim())
    }

    /// Returns a parameter, or `None` if it is absent or empty.
    pub(crate) fn optional_parameter(&self, name: &str) -> Option<String> {
        Some(self.parameter(name).to_owned()).filter(|text| !text.is_empty())
    }

    /// Parses a parameter that is a date.
    pub(crate) fn date_parameter(&self, name: &str) -> Result<Option<Day>, Error> {
        let invalid = || Error::bad_request(self.messages().staff_pages.invalid_date);
        self.optional_parameter(name).map(|text| Day::parse(&text).ok_or_else(invalid)).transpose()
    }

    /// Returns the address of this page, in which `changes` replace or add parameters. Empty ones are left out.
    pub(crate) fn address(&self, changes: &[(&str, &str)]) -> String {
        let kept = self.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let all: BTreeMap<&str, &str> = kept.chain(changes.iter().copied()).collect();
        let pairs = all.into_iter().filter(|(_, value)| !value.is_empty());
        let pairs: Vec<_> =
            pairs.map(|(name, value)| percent_encode(name) + "=" + &percent_encode(value)).collect();
        format!("{}?{}", self.request_path, pairs.join("&"))
    }
}

/// Encodes a parameter's name or value.
pub(crate) fn percent_encode(text: &str) -> String {
    text.bytes().fold(String::new(), |mut out, byte| {
        if byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
            out.push(char::from(byte));
        } else {
            write!(out, "%{byte:02X}").expect("writing to a string cannot fail");
        }
        out
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn parameter_cannot_break_out_of_its_address() {
        assert_eq!(super::percent_encode("王 a&b=1-2"), "%E7%8E%8B%20a%26b%3D1-2");
    }
}
