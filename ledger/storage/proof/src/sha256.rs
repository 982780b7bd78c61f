//! SHA-256, by the fastest implementation in the build.
//!
//! On a CPU without SHA instructions, ring's vectorised assembly is about twice as fast as the portable
//! implementation, which serves builds without the `ring` feature.

#[cfg(not(feature = "ring"))]
use sha2::Digest as _;

/// Computes the SHA-256 of data that arrives in parts.
pub struct Sha256Hasher {
    #[cfg(feature = "ring")]
    state: ring::digest::Context,
    #[cfg(not(feature = "ring"))]
    state: sha2::Sha256,
}

impl Default for Sha256Hasher {
    fn default() -> Self {
        Self {
            #[cfg(feature = "ring")]
            state: ring::digest::Context::new(&ring::digest::SHA256),
            #[cfg(not(feature = "ring"))]
            state: sha2::Sha256::new(),
        }
    }
}

impl Sha256Hasher {
    /// Appends a part.
    pub fn update(&mut self, part: &[u8]) {
        self.state.update(part);
    }

    /// Returns the hash of all parts.
    pub fn finish(self) -> [u8; 32] {
        let mut hash = [0; 32];
        #[cfg(feature = "ring")]
        hash.copy_from_slice(self.state.finish().as_ref());
        #[cfg(not(feature = "ring"))]
        hash.copy_from_slice(&self.state.finalize());
        hash
    }
}

/// Returns the SHA-256 of the concatenation of `parts`.
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    let mut hasher = Sha256Hasher::default();
    for part in parts {
        hasher.update(part);
    }
    hasher.finish()
}
