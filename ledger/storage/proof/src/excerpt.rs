//! An excerpt of history: consecutive records without gaps, proved against a signed digest.
//!
//! One record shows what was done, and an earlier record identifies the caller. An excerpt contains every
//! record from one to the other, so the reader can verify that no other caller was recorded in between.
//!
//! ```text
//! fen/excerpt@v1
//! first <number of the first record>
//! records <how many>
//! <base64 of a record>, as many
//! <base64 hash>, none or more
//! (blank)
//! the digest, signed
//! ```
//!
//! Limit: [`NEIGHBOURS_MAX`] records. The caller's name is recorded again at shorter intervals than that.

use crate::digest::Digest;
use crate::error::ProofError;
use crate::file::{RECORD_BYTES, read_proof_path, split_at_blank_line, write_proof_path};
use crate::note::PublicKey;
use crate::text::{TextLines, from_base64, leaf_count, parse_decimal, to_base64};
use crate::tree::{NEIGHBOURS_MAX, TreeHash, check_neighbours};
use std::fmt::Write as _;

const EXCERPT_HEADER: &str = "fen/excerpt@v1";

/// A proven excerpt of history. See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Excerpt {
    /// The 0-based journal number of the first record.
    pub first: u64,
    /// The consecutive records, starting with that one.
    pub records: Vec<[u8; RECORD_BYTES]>,
    /// The proof path, in the order used by [`neighbours`](crate::tree::neighbours).
    pub path: Vec<TreeHash>,
    /// The signed digest.
    pub note: String,
}

impl Excerpt {
    /// Returns whether a file's first line declares it to be an excerpt.
    pub fn is_excerpt(text: &str) -> bool {
        text.lines().next() == Some(EXCERPT_HEADER)
    }

    /// Returns the text of the file.
    pub fn to_text(&self) -> String {
        let mut out = format!("{EXCERPT_HEADER}\nfirst {}\nrecords {}\n", self.first, self.records.len());
        for record in &self.records {
            // Writing to a string cannot fail.
            let _ = writeln!(out, "{}", to_base64(record));
        }
        write_proof_path(&self.path, &mut out);
        out + &self.note
    }

    /// Verifies a file and returns the excerpt with the digest that it is proved against.
    ///
    /// # Errors
    /// Returns a [`ProofError`] if verification fails. The file then proves nothing.
    pub fn check(text: &str, key: &PublicKey) -> Result<(Self, Digest), ProofError> {
        let (head, note, note_line) = split_at_blank_line(text, 1)?;
        let mut lines = TextLines::new(head, 1);
        lines
            .parse_next_line("`fen/excerpt@v1`", |line| Some(line).filter(|line| *line == EXCERPT_HEADER))?;
        let first = lines.parse_next_line("`first` and the first record's number", |line| {
            leaf_count(line.strip_prefix("first ")?)
        })?;
        let count = lines.parse_next_line("`records` and the record count", |line| {
            parse_decimal(line.strip_prefix("records ")?).filter(|count| (1..=NEIGHBOURS_MAX).contains(count))
        })?;
        let record = |_| lines.parse_next_line("a record, base64 of 128 bytes", from_base64);
        let records = (0..count).map(record).collect::<Result<Vec<[u8; RECORD_BYTES]>, _>>()?;
        let path = read_proof_path(&mut lines)?;
        let digest = Digest::open_at_line(note, note_line, key)?;
        let leaves = records.iter().map(|record| TreeHash::leaf(record)).collect();
        check_neighbours(leaves, first, digest.head.size, &path, &digest.head.root)?;
        let excerpt = Self { first, records, path, note: note.to_owned() };
        if excerpt.to_text() != text {
            return Err(ProofError::Spelling);
        }
        Ok((excerpt, digest))
    }
}
