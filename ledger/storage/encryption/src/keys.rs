//! Whole-file encryption. Each file is sealed separately, with a key derived from the bank's key and the
//! file's own salt.
//!
//! ```text
//! "FENSEAL1", the key's name 8 bytes, salt 32 bytes, then the AES-256-GCM ciphertext and its 16-byte tag
//! ```
//! **Rotation.** There may be several keys: the first encrypts, and each decrypts what it encrypted. To
//! rotate, put the new key first and keep the old ones for as long as their backups exist.
//! `fen cluster backup --check` re-encrypts files that use an older key.
//!
//! **Invariants.** A file that was modified or stored under another file's name fails to decrypt. This module
//! never writes a key. Limits: file names are hashes of their content, so anyone who knows a page can confirm
//! that it is present; a backup's own `.json` file stays unencrypted.

use crate::error::{CipherError, LoadKeysError, ParseKeysError};
use data_encoding::HEXLOWER_PERMISSIVE;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::digest::{SHA256, digest};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom as _, SystemRandom};
use std::path::Path;
use std::process::Command;

const MAGIC: &[u8; 8] = b"FENSEAL1";
const KEY_ID_BYTES: usize = 8;
const SALT_BYTES: usize = 32;
pub(crate) const HEADER_BYTES: usize = MAGIC.len() + KEY_ID_BYTES + SALT_BYTES;
const AUTH_TAG_BYTES: usize = 16;
const KEY_BYTES: usize = 32;

/// Number of bytes that sealing adds to a file.
pub const ENCRYPTION_OVERHEAD_BYTES: u64 = (HEADER_BYTES + AUTH_TAG_BYTES) as u64;

#[derive(Clone)]
struct MasterKey {
    id: [u8; KEY_ID_BYTES],
    secret: [u8; KEY_BYTES],
}

/// A key ring: the first key encrypts, and all keys decrypt. See the module documentation.
#[derive(Clone)]
pub struct Keys(Vec<MasterKey>);

impl std::fmt::Debug for Keys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} keys", self.0.len())
    }
}

/// Returns whether a file's bytes are sealed.
pub fn has_encryption_header(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC) && bytes.len() >= HEADER_BYTES + AUTH_TAG_BYTES
}

impl Keys {
    /// Returns the text of a key file with one new key.
    ///
    /// # Errors
    /// Returns an error if the system's random number generator fails.
    pub fn generate_text() -> Result<String, CipherError> {
        let mut secret = [0; KEY_BYTES];
        SystemRandom::new().fill(&mut secret).map_err(|_| CipherError::Encryption)?;
        Ok(HEXLOWER_PERMISSIVE.encode(&secret) + "\n")
    }

    /// Appends keys that only decrypt.
    #[must_use]
    pub fn followed_by(mut self, others: Self) -> Self {
        self.0.extend(others.0);
        self
    }

    /// Parses one key per line, each 64 hexadecimal digits. Lines that start with `#` are comments.
    ///
    /// # Errors
    /// Returns an error that names the invalid line.
    pub fn read(text: &str) -> Result<Self, ParseKeysError> {
        let lines = text.lines().map(str::trim).enumerate();
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let key = |(index, line): (usize, &str)| {
            let secret =
                HEXLOWER_PERMISSIVE.decode(line.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
            let secret: [u8; KEY_BYTES] = secret.ok_or(ParseKeysError::InvalidKey { line: index + 1 })?;
            let mut name = [0; KEY_ID_BYTES];
            name.copy_from_slice(
                &digest(&SHA256, &[b"fen key ", &secret[..]].concat()).as_ref()[..KEY_ID_BYTES],
            );
            Ok(MasterKey { id: name, secret })
        };
        let keys = lines.map(key).collect::<Result<Vec<_>, ParseKeysError>>()?;
        if keys.is_empty() { Err(ParseKeysError::Empty) } else { Ok(Self(keys)) }
    }

    /// Loads the keys from a file.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read, or as [`Keys::read`] does.
    pub fn from_file(file: &Path) -> Result<Self, LoadKeysError> {
        let text = std::fs::read_to_string(file)
            .map_err(|source| LoadKeysError::ReadFile { path: file.to_owned(), source })?;
        Self::read(&text).map_err(|source| LoadKeysError::InvalidFile { path: file.to_owned(), source })
    }

    /// Loads the keys from the output of a command, such as a key store's client.
    ///
    /// # Errors
    /// Returns an error if the command fails, or as [`Keys::read`] does.
    pub fn from_command(command: &str) -> Result<Self, LoadKeysError> {
        let output = Command::new("sh")
            .args(["-c", command])
            .output()
            .map_err(|source| LoadKeysError::Spawn { command: command.to_owned(), source })?;
        if !output.status.success() {
            let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
            return Err(LoadKeysError::CommandFailed {
                command: command.to_owned(),
                status: output.status,
                stderr,
            });
        }
        Self::read(&String::from_utf8_lossy(&output.stdout))
            .map_err(|source| LoadKeysError::InvalidOutput { command: command.to_owned(), source })
    }

    /// Returns whether the bytes were sealed with the first key.
    pub fn uses_newest_key(&self, bytes: &[u8]) -> bool {
        self.0
            .first()
            .is_some_and(|key| bytes.get(MAGIC.len()..).is_some_and(|rest| rest.starts_with(&key.id)))
    }

    /// Returns whether the bytes have a complete header that names a key which is not in this ring.
    pub fn lacks_key_for(&self, sealed: &[u8]) -> bool {
        sealed
            .get(MAGIC.len()..HEADER_BYTES)
            .is_some_and(|header| !self.0.iter().any(|key| header.starts_with(&key.id)))
    }

    /// Encrypts content that is to be stored under `name`.
    ///
    /// # Errors
    /// Returns an error if the system's random number generator fails.
    pub fn seal(&self, name: &str, plaintext: &[u8]) -> Result<Vec<u8>, CipherError> {
        let failed = |_| CipherError::Encryption;
        let key = self.0.first().ok_or(CipherError::NoKeyConfigured)?;
        let mut salt = [0; SALT_BYTES];
        SystemRandom::new().fill(&mut salt).map_err(failed)?;
        let mut sealed = Vec::with_capacity(HEADER_BYTES + plaintext.len() + AUTH_TAG_BYTES);
        sealed.extend_from_slice(MAGIC);
        sealed.extend_from_slice(&key.id);
        sealed.extend_from_slice(&salt);
        sealed.extend_from_slice(plaintext);
        let (header, content) = sealed.split_at_mut(HEADER_BYTES);
        let associated_data = Aad::from([&*header, name.as_bytes()].concat());
        let tag = key
            .derive_cipher(&salt)?
            .seal_in_place_separate_tag(fixed_nonce(), associated_data, content)
            .map_err(failed)?;
        sealed.extend_from_slice(tag.as_ref());
        Ok(sealed)
    }

    /// Decrypts content that was sealed under `name`.
    ///
    /// # Errors
    /// Returns an error if the key is unknown, the name differs or the bytes were modified.
    pub fn open(&self, name: &str, mut sealed: Vec<u8>) -> Result<Vec<u8>, CipherError> {
        let (header, content) = sealed.split_at_mut_checked(HEADER_BYTES).ok_or(CipherError::Truncated)?;
        let key = self.0.iter().find(|key| header[MAGIC.len()..].starts_with(&key.id));
        let key = key.ok_or(CipherError::UnknownKey)?;
        let mut salt = [0; SALT_BYTES];
        salt.copy_from_slice(&header[HEADER_BYTES - SALT_BYTES..]);
        let associated_data = Aad::from([&*header, name.as_bytes()].concat());
        let opened = key.derive_cipher(&salt)?.open_in_place(fixed_nonce(), associated_data, content);
        let length = opened.map_err(|_| CipherError::Authentication)?.len();
        sealed.truncate(HEADER_BYTES + length);
        Ok(sealed.split_off(HEADER_BYTES))
    }
}

/// Returns the fixed nonce. This is safe because a key derived from a salt seals only one file.
fn fixed_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

impl MasterKey {
    /// Derives the cipher of the file with this salt.
    fn derive_cipher(&self, salt: &[u8; SALT_BYTES]) -> Result<LessSafeKey, CipherError> {
        let secret = Salt::new(HKDF_SHA256, salt).extract(&self.secret);
        let purpose = [&b"fen backup"[..]];
        let expanded = secret.expand(&purpose, &AES_256_GCM).map_err(|_| CipherError::KeyDerivation)?;
        Ok(LessSafeKey::new(UnboundKey::from(expanded)))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;

    #[test]
    fn decryption_needs_the_right_key_name_and_bytes() {
        let (old, new) = ("11".repeat(32), "22".repeat(32));
        let old_keys = Keys::read(&format!("# of 2026\n{old}\n")).unwrap();
        let rotated_keys = Keys::read(&format!("{new}\n{old}")).unwrap();
        for plaintext in [&b""[..], b"a page", &vec![7; 100_000]] {
            let sealed = old_keys.seal("page", plaintext).unwrap();
            assert_eq!(sealed.len() as u64, plaintext.len() as u64 + ENCRYPTION_OVERHEAD_BYTES);
            assert!(has_encryption_header(&sealed) && !sealed.ends_with(plaintext) || plaintext.is_empty());
            assert_eq!(
                rotated_keys.open("page", sealed.clone()).unwrap(),
                plaintext,
                "the old key still decrypts"
            );
            assert!(old_keys.uses_newest_key(&sealed) && !rotated_keys.uses_newest_key(&sealed));
            assert_eq!(rotated_keys.open("another", sealed.clone()), Err(CipherError::Authentication));
            assert_eq!(Keys::read(&new).unwrap().open("page", sealed.clone()), Err(CipherError::UnknownKey));
            for offset in [0, 9, 20, HEADER_BYTES, sealed.len() - 1] {
                let mut tampered = sealed.clone();
                tampered[offset] ^= 1;
                assert!(rotated_keys.open("page", tampered).is_err(), "modified at offset {offset}");
            }
        }
        assert_eq!(Keys::read("").unwrap_err(), ParseKeysError::Empty);
        assert_eq!(Keys::read("abc").unwrap_err(), ParseKeysError::InvalidKey { line: 1 });
        assert_eq!(format!("{rotated_keys:?}"), "2 keys");
        assert!(Keys::from_command("exit 3").is_err() && Keys::from_command(&format!("echo {old}")).is_ok());
    }

    #[test]
    fn missing_key_is_distinguished_from_corruption() {
        let [own, other] = ["1", "2"].map(|digit| Keys::read(&digit.repeat(64)).unwrap());
        let mut sealed = own.seal("page", b"content").unwrap();
        assert!(other.lacks_key_for(&sealed));
        assert!(!other.lacks_key_for(&sealed[..HEADER_BYTES - 1]), "a truncated header is corrupt");
        sealed[HEADER_BYTES] ^= 1;
        assert!(!own.lacks_key_for(&sealed), "modified content is corrupt");
    }
}
