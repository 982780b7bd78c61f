//! Encryption of the state directory's records.
//!
//! Records are encrypted with AES-256-GCM under the directory's own *data key*, which is in the file `key`. That file
//! is encrypted with the bank's key if one is configured, so adding or rotating the bank's key rewrites only that file.
//!
//! ```text
//! record   nonce 12 bytes   ciphertext   tag 16 bytes
//! ```
//!
//! **Invariants.** A record decrypts only under the name with which it was encrypted. Nonces count up from a random
//! value that each process draws, so they do not repeat after a crash or a restore.

use fen_encryption::Keys;
use fen_encryption::keys::has_encryption_header;
use fen_store::disk::Disk;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SecureRandom as _, SystemRandom};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

/// The name to which the encrypted data key is bound.
const DATA_KEY_NAME: &str = "fen-interbank data key";

/// The data key of a state directory. See the module documentation.
pub(super) struct StateCipher {
    key: LessSafeKey,
    first_nonce: u128,
    nonces_used: AtomicU64,
}

fn random_bytes<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).map_err(|_| io::Error::other("cannot generate random numbers"))?;
    Ok(bytes)
}

fn invalid_data_error(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, cause)
}

impl StateCipher {
    /// Reads the directory's data key, or creates one if `may_create`. Encrypts it with the bank's newest key.
    pub(super) fn open(disk: &dyn Disk, keys: Option<&Keys>, may_create: bool) -> io::Result<Self> {
        let (secret, is_current) = match (disk.open("key".as_ref()).and_then(|file| file.read_all()), keys) {
            (Ok(stored), None) if has_encryption_header(&stored) => {
                return Err(invalid_data_error("it is encrypted; set `key` or `key_command`"));
            }
            (Ok(stored), Some(keys)) if has_encryption_header(&stored) => {
                let is_current = keys.uses_newest_key(&stored);
                (keys.open(DATA_KEY_NAME, stored).map_err(invalid_data_error)?, is_current)
            }
            (Ok(stored), _) => (stored, keys.is_none()),
            (Err(error), _) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            (Err(_), _) if may_create => (random_bytes::<32>()?.to_vec(), false),
            (Err(_), _) => {
                return Err(invalid_data_error("the file `key` is missing; restore it from a backup"));
            }
        };
        let key = UnboundKey::new(&AES_256_GCM, &secret)
            .map_err(|_| invalid_data_error("the file `key` is corrupt"))?;
        if !is_current {
            let content = keys.map_or_else(|| Ok(secret.clone()), |keys| keys.seal(DATA_KEY_NAME, &secret));
            disk.replace("key".as_ref(), "key.part".as_ref(), &content.map_err(io::Error::other)?)?;
        }
        let first_nonce = u128::from_le_bytes(random_bytes()?);
        Ok(Self { key: LessSafeKey::new(key), first_nonce, nonces_used: AtomicU64::new(0) })
    }

    /// Encrypts a record that is stored under `name`.
    pub(super) fn encrypt(&self, name: &[u8], plaintext: &[u8]) -> io::Result<Vec<u8>> {
        let number = self.first_nonce.wrapping_add(self.nonces_used.fetch_add(1, Ordering::Relaxed).into());
        let [nonce @ .., _, _, _, _] = number.to_le_bytes();
        let mut record = Vec::with_capacity(NONCE_LEN + plaintext.len() + AES_256_GCM.tag_len());
        record.extend(nonce);
        record.extend_from_slice(plaintext);
        let (nonce, content) = (Nonce::assume_unique_for_key(nonce), &mut record[NONCE_LEN..]);
        let tag = self.key.seal_in_place_separate_tag(nonce, Aad::from(name), content);
        record.extend_from_slice(tag.map_err(|_| io::Error::other("a record is too large"))?.as_ref());
        Ok(record)
    }

    /// Decrypts a record that was stored under `name`.
    pub(super) fn decrypt(&self, name: &[u8], mut record: Vec<u8>) -> io::Result<Vec<u8>> {
        let corrupt =
            || invalid_data_error("a record is corrupt, or the file `key` belongs to another directory");
        let nonce = Nonce::assume_unique_for_key(*record.first_chunk().ok_or_else(corrupt)?);
        let plaintext = self.key.open_within(nonce, Aad::from(name), &mut record, NONCE_LEN..);
        let length = plaintext.map_err(|_| corrupt())?.len();
        record.truncate(length);
        Ok(record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_stay_readable_when_the_banks_key_is_added_and_rotated() {
        let disk = fen_store::disk::MemoryDisk::new();
        let open = |digits: &[&str]| {
            let lines: Vec<String> = digits.iter().map(|digit| digit.repeat(64)).collect();
            StateCipher::open(&disk, Keys::read(&lines.join("\n")).ok().as_ref(), true)
        };
        let record = open(&[]).unwrap().encrypt(b"payer", b"Ann Weber").unwrap();
        for keys in [&["1"][..], &["2", "1"], &["2"]] {
            assert_eq!(open(keys).unwrap().decrypt(b"payer", record.clone()).unwrap(), b"Ann Weber");
        }
        assert!(open(&["1"]).is_err());
        assert!(open(&[]).is_err());
        assert!(open(&["2"]).unwrap().decrypt(b"payee", record).is_err());
        disk.remove("key".as_ref()).unwrap();
        assert!(StateCipher::open(&disk, None, false).is_err());
    }
}
