//! Webhook signatures according to the Standard Webhooks specification: HMAC-SHA256 over the id, timestamp
//! and body.
//!
//! Several keys can sign at once, so that an endpoint can rotate its key without interrupting delivery.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ring::hmac;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

/// The prefix of every key.
const SIGNING_KEY_PREFIX: &str = "whsec_";
const KEY_BYTES: RangeInclusive<usize> = 24..=64;

/// A key file that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{}: {source}", path.display())]
pub(crate) struct KeyFileError {
    path: PathBuf,
    source: KeyError,
}

/// The cause of a [`KeyFileError`]. It holds no part of a key, so the decoder's error is dropped.
#[derive(Debug, thiserror::Error)]
enum KeyError {
    #[error(transparent)]
    Read(std::io::Error),
    #[error("the file contains no key")]
    Empty,
    #[error("a key begins with '{SIGNING_KEY_PREFIX}'")]
    MissingPrefix,
    #[error("the key after '{SIGNING_KEY_PREFIX}' must be base64")]
    NotBase64,
    #[error("a key must be {} to {} bytes long, but this one is {bytes}", KEY_BYTES.start(), KEY_BYTES.end())]
    Length { bytes: usize },
}

/// The signing keys of an endpoint. They are omitted from debug output.
pub(crate) struct SigningKeys(Vec<hmac::Key>);

fn parse_key(line: &str) -> Result<hmac::Key, KeyError> {
    let text = line.strip_prefix(SIGNING_KEY_PREFIX).ok_or(KeyError::MissingPrefix)?;
    let bytes = BASE64_STANDARD.decode(text).map_err(|_| KeyError::NotBase64)?;
    if !KEY_BYTES.contains(&bytes.len()) {
        return Err(KeyError::Length { bytes: bytes.len() });
    }
    Ok(hmac::Key::new(hmac::HMAC_SHA256, &bytes))
}

impl SigningKeys {
    /// Reads keys from a file, one per line.
    pub(crate) fn read(file: &Path) -> Result<Self, KeyFileError> {
        let text = fen_tabular::read_document_file(file).map_err(KeyError::Read);
        text.and_then(|text| Self::parse(&text))
            .map_err(|source| KeyFileError { path: file.to_owned(), source })
    }

    fn parse(text: &str) -> Result<Self, KeyError> {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let keys = lines.map(parse_key).collect::<Result<Vec<_>, _>>()?;
        if keys.is_empty() { Err(KeyError::Empty) } else { Ok(Self(keys)) }
    }

    /// Returns the `webhook-signature` header value for a message: one signature per key.
    pub(crate) fn sign(&self, id: &str, seconds: u64, body: &str) -> String {
        let text = format!("{id}.{seconds}.{body}");
        let sign = |key| format!("v1,{}", BASE64_STANDARD.encode(hmac::sign(key, text.as_bytes())));
        self.0.iter().map(sign).collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses the test vector of the specification's reference libraries.
    #[test]
    fn signature_matches_the_specification() {
        let keys = SigningKeys::parse("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        let signature = keys.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, "{\"test\": 2432232314}");
        assert_eq!(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
    }

    #[test]
    fn invalid_keys_are_reported() {
        assert!(matches!(SigningKeys::parse(""), Err(KeyError::Empty)));
        assert!(matches!(SigningKeys::parse("secret"), Err(KeyError::MissingPrefix)));
        assert!(matches!(SigningKeys::parse("whsec_?"), Err(KeyError::NotBase64)));
        let short = SigningKeys::parse("whsec_AAAA").err().unwrap();
        assert_eq!(short.to_string(), "a key must be 24 to 64 bytes long, but this one is 3");
    }
}
