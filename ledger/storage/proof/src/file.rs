//! The exchanged file formats: a digest, an inclusion proof (c2sp.org/tlog-proof) and a consistency proof.
//!
//! ```text
//! c2sp.org/tlog-proof@v1             fen/consistency-proof@v1
//! extra <base64 of the record>       <base64 hash>, none or more
//! index <its number>                 (blank)
//! <base64 hash>, none or more        the older digest, signed
//! (blank)                            (blank)
//! the digest, signed                 the newer digest, signed
//! ```

use crate::digest::Digest;
use crate::error::ProofError;
use crate::note::PublicKey;
use crate::text::{TextLines, from_base64, leaf_count, parse_tree_hash, to_base64};
use crate::tree::{TreeHash, check_consistency, check_inclusion};
use std::fmt::Write as _;

/// The size of a journal record, as it is hashed.
pub const RECORD_BYTES: usize = 128;

const INCLUSION_PROOF_HEADER: &str = "c2sp.org/tlog-proof@v1";
const CONSISTENCY_PROOF_HEADER: &str = "fen/consistency-proof@v1";

/// A proof that a record is in a digest's history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Inclusion {
    /// The record's bytes.
    pub record: [u8; RECORD_BYTES],
    /// The record's 0-based number in the journal.
    pub index: u64,
    /// The proof path, from the record's sibling up to a child of the root.
    pub path: Vec<TreeHash>,
    /// The signed digest.
    pub note: String,
}

/// A proof that a digest's history extends an older digest's history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Consistency {
    /// The proof path, in RFC 6962 order.
    pub path: Vec<TreeHash>,
    /// The older signed digest.
    pub older: String,
    /// The newer signed digest.
    pub newer: String,
}

/// The statement proved by a verified file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum VerifiedClaim {
    /// The key signed this digest.
    Digest(Digest),
    /// The record is in the digest's history.
    Inclusion {
        /// The record's bytes.
        record: Box<[u8; RECORD_BYTES]>,
        /// The record's number in the journal.
        index: u64,
        /// The verified digest.
        digest: Digest,
    },
    /// The newer digest's history extends the older one's.
    Consistency {
        /// The older verified digest.
        older: Digest,
        /// The newer verified digest.
        newer: Digest,
    },
}

pub(crate) fn write_proof_path(path: &[TreeHash], out: &mut String) {
    for hash in path {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{hash}");
    }
    out.push('\n');
}

pub(crate) fn read_proof_path(lines: &mut TextLines<'_>) -> Result<Vec<TreeHash>, ProofError> {
    let mut path = Vec::new();
    while !lines.is_empty() {
        path.push(lines.parse_next_line("a hash, base64 of 32 bytes", parse_tree_hash)?);
    }
    Ok(path)
}

/// Splits text at the first blank line. Returns the part before it, the rest, and the line number at which
/// the rest starts.
pub(crate) fn split_at_blank_line(text: &str, first_line: usize) -> Result<(&str, &str, usize), ProofError> {
    let lines = |part: &str| first_line + part.matches('\n').count();
    let malformed =
        || ProofError::Malformed { line: lines(text), what: "a blank line, then a signed digest" };
    let blank = text.find("\n\n").ok_or_else(malformed)?;
    Ok((&text[..=blank], &text[blank + 2..], lines(&text[..blank + 2])))
}

impl Inclusion {
    /// Returns the text of the file.
    pub fn to_text(&self) -> String {
        let mut out =
            format!("{INCLUSION_PROOF_HEADER}\nextra {}\nindex {}\n", to_base64(&self.record), self.index);
        write_proof_path(&self.path, &mut out);
        out + &self.note
    }

    fn check(text: &str, key: &PublicKey) -> Result<VerifiedClaim, ProofError> {
        let (head, note, note_line) = split_at_blank_line(text, 1)?;
        let mut lines = TextLines::new(head, 1);
        lines.parse_next_line("the kind of proof", Some)?;
        let record = lines.parse_next_line("`extra` and the record, base64 of 128 bytes", |line| {
            from_base64(line.strip_prefix("extra ")?)
        })?;
        let index = lines.parse_next_line("`index` and the record's number", |line| {
            leaf_count(line.strip_prefix("index ")?)
        })?;
        let path = read_proof_path(&mut lines)?;
        let digest = Digest::open_at_line(note, note_line, key)?;
        let size = digest.head.size;
        check_inclusion(&TreeHash::leaf(&record), index, size, &path, &digest.head.root)?;
        let proof = Self { record, index, path, note: note.to_owned() };
        if proof.to_text() != text {
            return Err(ProofError::Spelling);
        }
        Ok(VerifiedClaim::Inclusion { record: Box::new(record), index, digest })
    }
}

impl Consistency {
    /// Returns the text of the file.
    pub fn to_text(&self) -> String {
        let mut out = format!("{CONSISTENCY_PROOF_HEADER}\n");
        write_proof_path(&self.path, &mut out);
        format!("{out}{}\n{}", self.older, self.newer)
    }

    fn check(text: &str, key: &PublicKey) -> Result<VerifiedClaim, ProofError> {
        let (head, notes, older_line) = split_at_blank_line(text, 1)?;
        let mut lines = TextLines::new(head, 1);
        lines.parse_next_line("the kind of proof", Some)?;
        let path = read_proof_path(&mut lines)?;
        // A digest contains one blank line, and the next blank line ends it.
        let (older_text, rest, signature_line) = split_at_blank_line(notes, older_line)?;
        let (signatures, newer, newer_line) = split_at_blank_line(rest, signature_line)?;
        let older = format!("{older_text}\n{signatures}");
        let proof = Self { path, older, newer: newer.to_owned() };
        let older = Digest::open_at_line(&proof.older, older_line, key)?;
        let newer = Digest::open_at_line(newer, newer_line, key)?;
        check_digest_succession(&older, &newer)?;
        check_consistency(&older.head, &newer.head, &proof.path)?;
        if proof.to_text() != text {
            return Err(ProofError::Spelling);
        }
        Ok(VerifiedClaim::Consistency { older, newer })
    }
}

/// Checks that the newer digest can be a later digest of the same ledger.
fn check_digest_succession(older: &Digest, newer: &Digest) -> Result<(), ProofError> {
    if (&older.origin, older.identity) != (&newer.origin, newer.identity) {
        return Err(ProofError::TwoLedgers {
            older: older.describe_origin(),
            newer: newer.describe_origin(),
        });
    }
    if older.head.size > newer.head.size {
        return Err(ProofError::OlderIsLarger { older: older.head.size, newer: newer.head.size });
    }
    if newer.clock < older.clock {
        return Err(ProofError::GoesBack { what: "clock" });
    }
    // Dates of equal length compare correctly as strings, and a ledger that has a date never loses it.
    if newer.date < older.date {
        return Err(ProofError::GoesBack { what: "business date" });
    }
    Ok(())
}

/// Verifies a file of any kind.
///
/// # Errors
/// Returns a [`ProofError`] if verification fails. The file then proves nothing.
pub fn check(text: &str, key: &PublicKey) -> Result<VerifiedClaim, ProofError> {
    match text.lines().next() {
        Some(INCLUSION_PROOF_HEADER) => Inclusion::check(text, key),
        Some(CONSISTENCY_PROOF_HEADER) => Consistency::check(text, key),
        Some(line) if line.contains("/shard/") => Digest::open(text, key).map(VerifiedClaim::Digest),
        Some(_) | None => Err(ProofError::UnknownKind),
    }
}
