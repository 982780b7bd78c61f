//! Deprecated aliases for programs written against earlier releases. Each is exported at its original path.

/// The name of [`TreeHead`](crate::tree::TreeHead) in release 0.2.0.
#[deprecated(note = "renamed to `TreeHead`")]
pub type Head = crate::tree::TreeHead;

/// The name of [`DecimalSum`](crate::digest::DecimalSum) in release 0.2.0.
#[cfg(feature = "ring")]
#[deprecated(note = "renamed to `DecimalSum`")]
pub type Sum = crate::digest::DecimalSum;

/// The name of [`DigestTotals`](crate::digest::DigestTotals) in release 0.2.0.
#[cfg(feature = "ring")]
#[deprecated(note = "renamed to `DigestTotals`")]
pub type LedgerTotals = crate::digest::DigestTotals;

#[cfg(feature = "ring")]
#[doc(hidden)]
#[allow(missing_docs, reason = "compatibility aliases are documented under their current names")]
impl crate::excerpt::Excerpt {
    pub fn is_one(text: &str) -> bool {
        Self::is_excerpt(text)
    }
}
