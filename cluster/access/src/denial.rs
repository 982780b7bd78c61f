//! The encoding of denials in the cluster directory's responses, which have only a text.
//!
//! A prefix carries the code. The message follows unchanged, so releases 0.2.0 and 0.3.0 still find the phrases
//! that they match on.

const DENIED_PREFIX: &str = "[permission_denied] ";
const NEEDS_APPROVAL_PREFIX: &str = "[approval_required] ";

/// Encodes a denial, and whether maker-checker approval can overcome it.
pub fn encode_denial(message: &str, needs_approval: bool) -> String {
    format!("{}{message}", if needs_approval { NEEDS_APPROVAL_PREFIX } else { DENIED_PREFIX })
}

/// Decodes the output of [`encode_denial`] into the denial's message and whether approval can overcome it. Returns `None`
/// if the response carries no code.
pub fn decode(response: &str) -> Option<(&str, bool)> {
    let denied = response.strip_prefix(DENIED_PREFIX).map(|message| (message, false));
    denied.or_else(|| response.strip_prefix(NEEDS_APPROVAL_PREFIX).map(|message| (message, true)))
}
