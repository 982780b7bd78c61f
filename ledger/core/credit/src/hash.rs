//! The hashes that identify files and features.

use core::fmt;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use sha2::{Digest as _, Sha256};

macro_rules! hash {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name([u8; 32]);

        impl $name {
            /// Creates a hash from its bytes.
            pub const fn new(bytes: [u8; 32]) -> Self {
                Self(bytes)
            }
            /// Returns the hash's bytes.
            pub const fn get(self) -> [u8; 32] {
                self.0
            }
            /// Parses 64 hexadecimal digits.
            pub fn parse(text: &str) -> Option<Self> {
                HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok()?.try_into().ok().map(Self)
            }
        }

        impl fmt::Display for $name {
            /// Formats the hash as 64 hexadecimal digits.
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&HEXLOWER.encode(&self.0))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({self})", stringify!($name))
            }
        }
    };
}

hash! {
    /// The SHA-256 hash of a model or policy file, as printed by `sha256sum`.
    FileHash
}

hash! {
    /// The BLAKE3 hash of the features on which a decision was based. See [`FeatureSchema`](crate::FeatureSchema).
    FeaturesHash
}

hash! {
    /// The BLAKE3 hash of a decision: its outcome, terms, model, policy and features.
    DecisionHash
}

hash! {
    /// The SHA-256 hash of a signed record as received.
    RecordHash
}

impl FileHash {
    /// Hashes a file's bytes.
    pub fn of_bytes(bytes: &[u8]) -> Self {
        Self(Sha256::digest(bytes).into())
    }
}

impl RecordHash {
    /// Hashes a record's bytes.
    pub fn of(bytes: &[u8]) -> Self {
        Self(Sha256::digest(bytes).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_round_trip_through_text() {
        let hash = FileHash::of_bytes(b"abc");
        let text = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!((hash.to_string().as_str(), FileHash::parse(text)), (text, Some(hash)));
        for invalid in ["", "ba78", &text.replace('b', "g"), &format!("{text}00"), &"é".repeat(32)] {
            assert_eq!(FileHash::parse(invalid), None, "{invalid}");
        }
    }
}
