//! SHA-256, by the fastest implementation in the build.
//!
//! On a CPU without SHA instructions, ring's vectorised assembly is about twice as fast as the portable
//! implementation, which serves builds without the `ring` feature.

/// Returns the SHA-256 of the concatenation of `parts`.
#[cfg(feature = "ring")]
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    let mut context = ring::digest::Context::new(&ring::digest::SHA256);
    for part in parts {
        context.update(part);
    }
    let mut hash = [0; 32];
    hash.copy_from_slice(context.finish().as_ref());
    hash
}

/// Returns the SHA-256 of the concatenation of `parts`.
#[cfg(not(feature = "ring"))]
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    use sha2::{Digest as _, Sha256};
    parts.iter().fold(Sha256::new(), Sha256::chain_update).finalize().into()
}
