//! Signed notes (c2sp.org/signed-note): a text, a blank line, then signature lines. Signatures are Ed25519
//! (RFC 8032), implemented by `ring`.
//!
//! ```text
//! key id        first 4 bytes of SHA-256(name || 0x0A || 0x01 || public key)
//! public key    <name>+<key id, 8 hexadecimal digits>+<base64 of 0x01 || 32 bytes>
//! signing key   PRIVATE+KEY+<name>+<key id>+<base64 of 0x01 || 32 bytes of seed>
//! signature     "— " <name> " " <base64 of key id || 64 bytes> newline
//! ```
//!
//! Both key encodings match the Go module `sumdb/note`, so its tools can also sign and verify these notes.

use crate::error::ProofError;
use crate::text::{from_base64, to_base64};
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use sha2::{Digest as _, Sha256};

/// The maximum number of signatures on one note.
pub const SIGNATURES_MAX: usize = 16;
const ED25519_ALGORITHM_ID: u8 = 1;
const SIGNATURE_BYTES: usize = 64;
const PRIVATE_KEY_PREFIX: &str = "PRIVATE+KEY+";

/// The id of a key, which appears next to its name.
type KeyId = [u8; 4];

fn key_id(name: &str, public: &[u8; 32]) -> KeyId {
    let digest = Sha256::new()
        .chain_update(name)
        .chain_update([b'\n', ED25519_ALGORITHM_ID])
        .chain_update(public)
        .finalize();
    [digest[0], digest[1], digest[2], digest[3]]
}

fn format_key_id(id: KeyId) -> String {
    format!("{:08x}", u32::from_be_bytes(id))
}

/// Returns whether a key name is valid: non-empty, short, and free of whitespace, plus signs and control
/// characters.
fn is_valid_name(name: &str) -> bool {
    let is_allowed =
        |character: char| !character.is_whitespace() && !character.is_control() && character != '+';
    !name.is_empty() && name.len() <= 200 && name.chars().all(is_allowed)
}

/// Parses an encoded key into its name, id and 32 key bytes.
fn parse_key(text: &str) -> Option<(&str, &str, [u8; 32])> {
    let (name, rest) = text.split_once('+')?;
    let (id, key) = rest.split_once('+')?;
    let [kind, key @ ..] = from_base64::<33>(key)?;
    (kind == ED25519_ALGORITHM_ID && is_valid_name(name)).then_some((name, id, key))
}

fn encode_ed25519_key(key: &[u8; 32]) -> String {
    let mut bytes = [ED25519_ALGORITHM_ID; 33];
    bytes[1..].copy_from_slice(key);
    to_base64(&bytes)
}

/// A key that verifies signatures. It can be shared publicly.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PublicKey {
    name: String,
    key: [u8; 32],
}

impl PublicKey {
    /// Parses `<name>+<id>+<base64>`, ignoring surrounding whitespace and newlines.
    ///
    /// # Errors
    /// Returns [`ProofError::Key`] if the text is not a valid public key.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let text = text.trim();
        if text.starts_with(PRIVATE_KEY_PREFIX) {
            return Err(ProofError::Key {
                what: "it is a private key; supply the public key, and keep this one secret",
            });
        }
        let message = "a public key has the form <name>+<id>+<base64>, on one line";
        let (name, id, key) = parse_key(text).ok_or(ProofError::Key { what: message })?;
        if id != format_key_id(key_id(name, &key)) {
            return Err(ProofError::Key {
                what: "its id does not match its name and key bytes, so it was modified",
            });
        }
        Ok(Self { name: name.to_owned(), key })
    }

    /// Returns the name of the key's owner.
    pub fn name(&self) -> &str {
        &self.name
    }

    fn id(&self) -> KeyId {
        key_id(&self.name, &self.key)
    }

    /// Returns the name and id for display.
    fn label(&self) -> String {
        format!("{}+{}", self.name, format_key_id(self.id()))
    }
}

impl std::fmt::Display for PublicKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}+{}", self.label(), encode_ed25519_key(&self.key))
    }
}

/// A key that signs notes. The operator keeps it in a separate file, and it is never stored in the ledger.
pub struct SigningKey {
    public_key: PublicKey,
    seed: [u8; 32],
    key_pair: Ed25519KeyPair,
}

impl SigningKey {
    /// Generates a key with the system's random number generator. `name` identifies the owner, such as
    /// `ledger.bank.example/retail`.
    ///
    /// # Errors
    /// Returns [`ProofError::Key`] if the name is invalid or the random number generator fails.
    pub fn generate(name: &str) -> Result<Self, ProofError> {
        let mut seed = [0; 32];
        let filled = SystemRandom::new().fill(&mut seed);
        filled.map_err(|_| ProofError::Key { what: "the system's random number generator failed" })?;
        Self::from_seed(name, seed)
    }

    /// Derives a key from a seed.
    ///
    /// # Errors
    /// Returns [`ProofError::Key`] if the name is invalid.
    pub fn from_seed(name: &str, seed: [u8; 32]) -> Result<Self, ProofError> {
        if !is_valid_name(name) {
            return Err(ProofError::Key {
                what: "a name must be 1 to 200 bytes without whitespace or plus signs",
            });
        }
        let key_pair = Ed25519KeyPair::from_seed_unchecked(&seed)
            .map_err(|_| ProofError::Key { what: "its seed is invalid" })?;
        let key = key_pair.public_key().as_ref().try_into();
        let key = key.map_err(|_| ProofError::Key { what: "its public key is not 32 bytes long" })?;
        Ok(Self { public_key: PublicKey { name: name.to_owned(), key }, seed, key_pair })
    }

    /// Parses `PRIVATE+KEY+<name>+<id>+<base64>`.
    ///
    /// # Errors
    /// Returns [`ProofError::Key`] if the text is not a valid signing key.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let message = "a signing key has the form PRIVATE+KEY+<name>+<id>+<base64>, on one line";
        let rest = text.trim().strip_prefix(PRIVATE_KEY_PREFIX);
        let (name, id, seed) = rest.and_then(parse_key).ok_or(ProofError::Key { what: message })?;
        let key = Self::from_seed(name, seed)?;
        if id != format_key_id(key.public_key.id()) {
            return Err(ProofError::Key {
                what: "its id does not match its name and key bytes, so it was modified",
            });
        }
        Ok(key)
    }

    /// Encodes the private key, for storage in a file that only the signer can read.
    pub fn to_secret_text(&self) -> String {
        format!("{PRIVATE_KEY_PREFIX}{}+{}", self.public_key.label(), encode_ed25519_key(&self.seed))
    }

    /// Returns the public key that verifies this key's signatures.
    pub fn public(&self) -> &PublicKey {
        &self.public_key
    }

    /// Signs a text that ends with a newline and returns the signed note.
    ///
    /// # Panics
    /// Panics if the text does not end with a newline.
    pub fn sign(&self, text: &str) -> String {
        assert!(text.ends_with('\n'), "a note's text must end with a newline");
        let mut signature = Vec::with_capacity(4 + SIGNATURE_BYTES);
        signature.extend_from_slice(&self.public_key.id());
        signature.extend_from_slice(self.key_pair.sign(text.as_bytes()).as_ref());
        format!("{text}\n— {} {}\n", self.public_key.name, to_base64(&signature))
    }
}

impl std::fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SigningKey({})", self.public_key.label())
    }
}

struct Signature<'a> {
    key_name: &'a str,
    key_id: KeyId,
    bytes: Vec<u8>,
}

fn parse_signature(line: &str) -> Option<Signature<'_>> {
    let (key_name, signature) = line.strip_prefix("— ")?.split_once(' ')?;
    let bytes = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, signature).ok()?;
    let (id, bytes) = bytes.split_first_chunk::<4>()?;
    is_valid_name(key_name).then(|| Signature { key_name, key_id: *id, bytes: bytes.to_vec() })
}

/// Verifies that `key` signed a note and returns its text.
///
/// `first_line` is the line on which the note starts in its file, for error messages.
///
/// # Errors
/// Returns [`ProofError::Malformed`], [`ProofError::OtherKey`] or [`ProofError::Signature`].
pub fn open<'a>(note: &'a str, first_line: usize, key: &PublicKey) -> Result<&'a str, ProofError> {
    let malformed = |line, message| ProofError::Malformed { line, what: message };
    let line_of = |offset: usize| first_line + note[..offset].matches('\n').count();
    if let Some(offset) = note.find(|character: char| character.is_ascii_control() && character != '\n') {
        return Err(malformed(line_of(offset), "text without control characters"));
    }
    let blank = note.rfind("\n\n");
    let blank = blank.ok_or(malformed(line_of(note.len()), "a blank line, then signatures"))?;
    let (text, lines) = (&note[..=blank], &note[blank + 2..]);
    let first = line_of(blank + 2);
    if !lines.ends_with('\n') || lines.lines().count() > SIGNATURES_MAX {
        return Err(malformed(first, "1 to 16 signature lines, each ending with a newline"));
    }
    let mut signatures = Vec::new();
    for (line, number) in lines.lines().zip(first..) {
        signatures.push(parse_signature(line).ok_or(malformed(number, "a signature, `— name base64`"))?);
    }
    let is_match =
        |signature: &&Signature<'_>| signature.key_name == key.name && signature.key_id == key.id();
    let mut matching = signatures.iter().filter(is_match);
    let Some(signature) = matching.next() else {
        let found = signatures
            .iter()
            .map(|signature| format!("{}+{}", signature.key_name, format_key_id(signature.key_id)));
        let found = found.collect::<Vec<_>>().join(", ");
        return Err(ProofError::OtherKey { wanted: key.label(), found });
    };
    if matching.next().is_some() {
        return Err(malformed(first, "one signature by the key, not two"));
    }
    let verified = UnparsedPublicKey::new(&ED25519, &key.key).verify(text.as_bytes(), &signature.bytes);
    verified.map_err(|_| ProofError::Signature { name: key.name.clone() })?;
    Ok(text)
}
