//! Files as a whole that nobody reads without a key: each is sealed by itself, under a key that follows from the bank's and the file's own salt.
//!
//! ```text
//! "FENSEAL1", the key's name 8 bytes, salt 32 bytes, then what was sealed by AES-256-GCM, with its mark of 16 bytes
//! ```
//! **Rotation.** There may be several keys: the first one seals, and each opens what it has sealed. So a new key is put in front, and the old
//! ones stay for as long as backups of their time do. With `fen cluster backup --check`, what lies under an older key is sealed anew.
//!
//! **Invariants.** A file that was changed, or put in another one's place, does not open. Nothing here writes a key. Limits: the names of files
//! are the hashes of what is in them, so someone who knows a page can tell that it is there; a backup's own `.json` stays readable.

use data_encoding::HEXLOWER_PERMISSIVE;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::digest::{SHA256, digest};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom as _, SystemRandom};
use std::path::Path;
use std::process::Command;

const MAGIC: &[u8; 8] = b"FENSEAL1";
const NAME_BYTES: usize = 8;
const SALT_BYTES: usize = 32;
pub(crate) const HEAD_BYTES: usize = MAGIC.len() + NAME_BYTES + SALT_BYTES;
const TAG_BYTES: usize = 16;
const KEY_BYTES: usize = 32;

/// By so much a sealed file is longer.
pub const SEAL_BYTES: u64 = (HEAD_BYTES + TAG_BYTES) as u64;

struct FileKey {
    name: [u8; NAME_BYTES],
    secret: [u8; KEY_BYTES],
}

/// See the module: the first key seals, all open.
pub struct Keys(Vec<FileKey>);

impl std::fmt::Debug for Keys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} keys", self.0.len())
    }
}

/// What [`Keys::open`] says where the key is another one.
pub const NOT_GIVEN: &str = "it is encrypted under a key that was not given";

/// Whether a file's bytes are sealed.
pub fn is_sealed(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC) && bytes.len() >= HEAD_BYTES + TAG_BYTES
}

impl Keys {
    /// From a text: a key a line, of 64 hexadecimal digits; what begins with `#` is a remark.
    ///
    /// # Errors
    /// In words, which line is none.
    pub fn read(text: &str) -> Result<Self, String> {
        let lines = text.lines().map(str::trim).enumerate();
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let key = |(place, line): (usize, &str)| {
            let secret =
                HEXLOWER_PERMISSIVE.decode(line.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
            let secret: [u8; KEY_BYTES] = secret.ok_or_else(|| {
                format!(
                    "line {}: a key is 64 hexadecimal digits, as `openssl rand -hex 32` makes them",
                    place + 1
                )
            })?;
            let mut name = [0; NAME_BYTES];
            name.copy_from_slice(
                &digest(&SHA256, &[b"fen key ", &secret[..]].concat()).as_ref()[..NAME_BYTES],
            );
            Ok(FileKey { name, secret })
        };
        let keys = lines.map(key).collect::<Result<Vec<_>, String>>()?;
        if keys.is_empty() { Err("there is no key in it".to_owned()) } else { Ok(Self(keys)) }
    }

    /// From a file.
    ///
    /// # Errors
    /// It cannot be read, or as [`Keys::read`].
    pub fn in_file(file: &Path) -> Result<Self, String> {
        let text = std::fs::read_to_string(file).map_err(|error| error.to_string());
        text.and_then(|text| Self::read(&text)).map_err(|reason| format!("{}: {reason}", file.display()))
    }

    /// From what a command prints, as a key store's own program does.
    ///
    /// # Errors
    /// It fails, or as [`Keys::read`].
    pub fn of_command(command: &str) -> Result<Self, String> {
        let told = Command::new("sh")
            .args(["-c", command])
            .output()
            .map_err(|error| format!("{command}: {error}"))?;
        if !told.status.success() {
            let words = String::from_utf8_lossy(&told.stderr);
            return Err(format!("{command}: {}: {}", told.status, words.trim()));
        }
        Self::read(&String::from_utf8_lossy(&told.stdout)).map_err(|reason| format!("{command}: {reason}"))
    }

    /// Whether the first key has sealed it.
    pub fn is_newest(&self, bytes: &[u8]) -> bool {
        self.0
            .first()
            .is_some_and(|key| bytes.get(MAGIC.len()..).is_some_and(|rest| rest.starts_with(&key.name)))
    }

    /// Seals what is to lie under a name.
    ///
    /// # Errors
    /// The system has no randomness.
    pub fn seal(&self, name: &str, plain: &[u8]) -> Result<Vec<u8>, String> {
        let failed = |_| "the system has no randomness, or the cipher fails".to_owned();
        let key = self.0.first().ok_or("there is no key")?;
        let mut salt = [0; SALT_BYTES];
        SystemRandom::new().fill(&mut salt).map_err(failed)?;
        let mut sealed = Vec::with_capacity(HEAD_BYTES + plain.len() + TAG_BYTES);
        sealed.extend_from_slice(MAGIC);
        sealed.extend_from_slice(&key.name);
        sealed.extend_from_slice(&salt);
        sealed.extend_from_slice(plain);
        let (head, content) = sealed.split_at_mut(HEAD_BYTES);
        let about = Aad::from([&*head, name.as_bytes()].concat());
        let tag = key.cipher(&salt)?.seal_in_place_separate_tag(once(), about, content).map_err(failed)?;
        sealed.extend_from_slice(tag.as_ref());
        Ok(sealed)
    }

    /// The reverse.
    ///
    /// # Errors
    /// In words: another key, another name, or changed bytes.
    pub fn open(&self, name: &str, mut sealed: Vec<u8>) -> Result<Vec<u8>, String> {
        let (head, content) = sealed.split_at_mut_checked(HEAD_BYTES).ok_or("it is cut off")?;
        let key = self.0.iter().find(|key| head[MAGIC.len()..].starts_with(&key.name));
        let key = key.ok_or(NOT_GIVEN)?;
        let mut salt = [0; SALT_BYTES];
        salt.copy_from_slice(&head[HEAD_BYTES - SALT_BYTES..]);
        let about = Aad::from([&*head, name.as_bytes()].concat());
        let opened = key.cipher(&salt)?.open_in_place(once(), about, content);
        let length = opened.map_err(|_| "it is damaged, or was put in another one's place")?.len();
        sealed.truncate(HEAD_BYTES + length);
        Ok(sealed.split_off(HEAD_BYTES))
    }
}

/// A key that follows from a salt seals one file only.
fn once() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

impl FileKey {
    /// The cipher of the file with this salt.
    fn cipher(&self, salt: &[u8; SALT_BYTES]) -> Result<LessSafeKey, String> {
        let secret = Salt::new(HKDF_SHA256, salt).extract(&self.secret);
        let purpose = [&b"fen backup"[..]];
        let expanded = secret.expand(&purpose, &AES_256_GCM).map_err(|_| "no key follows".to_owned())?;
        Ok(LessSafeKey::new(UnboundKey::from(expanded)))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

    use super::*;

    #[test]
    fn what_is_sealed_opens_with_its_key_in_its_place_and_unchanged() {
        let (old, new) = ("11".repeat(32), "22".repeat(32));
        let before = Keys::read(&format!("# of 2026\n{old}\n")).unwrap();
        let after = Keys::read(&format!("{new}\n{old}")).unwrap();
        for plain in [&b""[..], b"a page", &vec![7; 100_000]] {
            let sealed = before.seal("page", plain).unwrap();
            assert_eq!(sealed.len() as u64, plain.len() as u64 + SEAL_BYTES);
            assert!(is_sealed(&sealed) && !sealed.ends_with(plain) || plain.is_empty());
            assert_eq!(after.open("page", sealed.clone()).unwrap(), plain, "the old key still opens");
            assert!(before.is_newest(&sealed) && !after.is_newest(&sealed));
            assert!(after.open("another", sealed.clone()).unwrap_err().contains("another one's place"));
            assert!(
                Keys::read(&new).unwrap().open("page", sealed.clone()).unwrap_err().contains("not given")
            );
            for place in [0, 9, 20, HEAD_BYTES, sealed.len() - 1] {
                let mut changed = sealed.clone();
                changed[place] ^= 1;
                assert!(after.open("page", changed).is_err(), "changed at {place}");
            }
        }
        assert!(Keys::read("").is_err() && Keys::read("abc").unwrap_err().contains("line 1"));
        assert_eq!(format!("{after:?}"), "2 keys");
        assert!(Keys::of_command("exit 3").is_err() && Keys::of_command(&format!("echo {old}")).is_ok());
    }
}
