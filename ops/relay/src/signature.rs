//! Webhook signatures according to the Standard Webhooks specification: HMAC-SHA256 over the id, timestamp
//! and body.
//!
//! Several keys can sign at once, so that an endpoint can rotate its key without interrupting delivery.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ring::hmac;
use std::path::Path;

/// The prefix of every key.
const SIGNING_KEY_PREFIX: &str = "whsec_";

/// The signing keys of an endpoint. They are omitted from debug output.
pub(crate) struct SigningKeys(Vec<hmac::Key>);

fn parse_key(line: &str) -> Result<hmac::Key, String> {
    let text = line
        .strip_prefix(SIGNING_KEY_PREFIX)
        .ok_or_else(|| format!("a key begins with '{SIGNING_KEY_PREFIX}'"))?;
    let bytes = BASE64_STANDARD
        .decode(text)
        .map_err(|_| format!("the key after '{SIGNING_KEY_PREFIX}' must be base64"))?;
    if !(24..=64).contains(&bytes.len()) {
        return Err(format!("a key must be 24 to 64 bytes long, but this one is {}", bytes.len()));
    }
    Ok(hmac::Key::new(hmac::HMAC_SHA256, &bytes))
}

impl SigningKeys {
    /// Reads keys from a file, one per line.
    pub(crate) fn read(file: &Path) -> Result<Self, String> {
        let text = std::fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?;
        Self::parse(&text).map_err(|error| format!("{}: {error}", file.display()))
    }

    fn parse(text: &str) -> Result<Self, String> {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let keys = lines.map(parse_key).collect::<Result<Vec<_>, _>>()?;
        if keys.is_empty() { Err("the file contains no key".to_owned()) } else { Ok(Self(keys)) }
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
        for (text, expected_message) in
            [("", "no key"), ("secret", "begins with"), ("whsec_?", "base64"), ("whsec_AAAA", "24 to 64")]
        {
            assert!(SigningKeys::parse(text).err().unwrap().contains(expected_message), "{text}");
        }
    }
}
