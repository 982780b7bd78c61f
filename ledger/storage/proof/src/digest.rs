//! A digest: the state of a shard's history at one point in time, in the checkpoint text format
//! (c2sp.org/tlog-checkpoint).
//!
//! ```text
//! <name>/shard/<number>         the origin: the key's name and the shard
//! <size>                        the record count
//! <base64>                      root of their tree
//! identity <16 hexadecimal digits>    the ledger directory's identity, from its FORMAT file
//! date <yyyy-mm-dd>|none        business date
//! clock <nanoseconds>           timestamp of the last command
//! books <64 hexadecimal digits> SHA-256 of the ledger state; optional
//! total <ledger> <accounts> <debits posted> <credits posted> <debits pending> <credits pending>
//! ```
//!
//! There is one `total` line per ledger, in ascending order. The lines from `identity` on are the format's
//! extension lines.

use crate::error::ProofError;
use crate::note::{self, PublicKey, SigningKey};
use crate::text::{TextLines, is_decimal, leaf_count, parse_decimal, parse_tree_hash};
use crate::tree::TreeHead;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use std::fmt::Write as _;

/// Maximum number of ledgers listed in one digest.
pub const TOTALS_MAX: usize = 4_096;
/// Maximum number of digits in a sum. 2^32 accounts of 2^128 each need 49.
const SUM_DIGITS_MAX: usize = 78;

/// A sum of balances in minor units, which may exceed 128 bits.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecimalSum(String);

impl DecimalSum {
    /// Parses decimal digits.
    pub fn parse(text: &str) -> Option<Self> {
        (is_decimal(text) && text.len() <= SUM_DIGITS_MAX).then(|| Self(text.to_owned()))
    }
}

impl std::fmt::Display for DecimalSum {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

/// The totals of one ledger.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DigestTotals {
    /// The ledger's number: a currency or an asset.
    pub ledger: u32,
    /// Number of accounts.
    pub accounts: u64,
    /// The posted debits of all accounts.
    pub debits_posted: DecimalSum,
    /// The posted credits of all accounts.
    pub credits_posted: DecimalSum,
    /// The pending debits of all accounts.
    pub debits_pending: DecimalSum,
    /// The pending credits of all accounts.
    pub credits_pending: DecimalSum,
}

/// A digest of a shard's history. See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Digest {
    /// `<name>/shard/<number>`.
    pub origin: String,
    /// The size and root of the tree.
    pub head: TreeHead,
    /// The identity of the ledger directory.
    pub identity: u64,
    /// The business date as `yyyy-mm-dd`, if the ledger has one.
    pub date: Option<String>,
    /// The timestamp of the last command, in nanoseconds.
    pub clock: u64,
    /// SHA-256 of the entire ledger state.
    pub books: Option<[u8; 32]>,
    /// The totals, in ascending order of ledger.
    pub totals: Vec<DigestTotals>,
}

/// Returns the first line of a digest.
pub fn origin(name: &str, shard: u32) -> String {
    format!("{name}/shard/{shard}")
}

impl Digest {
    /// Returns the text to be signed.
    pub fn to_text(&self) -> String {
        let mut out = format!("{}\n{}\n{}\n", self.origin, self.head.size, self.head.root);
        let date = self.date.as_deref().unwrap_or("none");
        // Writing to a string cannot fail.
        let _ = write!(out, "identity {:016x}\ndate {date}\nclock {}\n", self.identity, self.clock);
        if let Some(books) = &self.books {
            out.push_str("books ");
            HEXLOWER.encode_append(books, &mut out);
            out.push('\n');
        }
        for line in &self.totals {
            let sums =
                [&line.debits_posted, &line.credits_posted, &line.debits_pending, &line.credits_pending];
            let _ = write!(out, "total {} {}", line.ledger, line.accounts);
            for sum in sums {
                let _ = write!(out, " {sum}");
            }
            out.push('\n');
        }
        out
    }

    /// Signs the digest and returns the signed note.
    pub fn sign(&self, key: &SigningKey) -> String {
        key.sign(&self.to_text())
    }

    /// Verifies and parses a signed digest. The signature is checked before any of the content is trusted.
    ///
    /// # Errors
    /// Returns a [`ProofError`] if the note or the digest is invalid.
    pub fn open(note: &str, key: &PublicKey) -> Result<Self, ProofError> {
        Self::open_at_line(note, 1, key)
    }

    pub(crate) fn open_at_line(note: &str, first_line: usize, key: &PublicKey) -> Result<Self, ProofError> {
        let digest = Self::parse(note::open(note, first_line, key)?, first_line)?;
        let shard = digest.origin.strip_prefix(key.name()).and_then(|rest| rest.strip_prefix("/shard/"));
        if shard.and_then(parse_decimal::<u32>).is_none() {
            return Err(ProofError::Origin { origin: digest.origin, name: key.name().to_owned() });
        }
        let unbalanced = |line: &&DigestTotals| {
            line.debits_posted != line.credits_posted || line.debits_pending != line.credits_pending
        };
        if let Some(line) = digest.totals.iter().find(unbalanced) {
            return Err(ProofError::Unbalanced { ledger: line.ledger });
        }
        Ok(digest)
    }

    /// Parses a note without verifying its signatures, for a caller that has the ledger that the note
    /// describes.
    ///
    /// # Errors
    /// Returns [`ProofError::Malformed`] or [`ProofError::Spelling`] if the text is invalid.
    pub fn read_unchecked(note: &str) -> Result<Self, ProofError> {
        let blank = note.find("\n\n").ok_or(ProofError::UnknownKind)?;
        Self::parse(&note[..=blank], 1)
    }

    /// Returns the origin and directory identity, for use in messages.
    pub(crate) fn describe_origin(&self) -> String {
        format!("{} (identity {:016x})", self.origin, self.identity)
    }

    fn parse(text: &str, first_line: usize) -> Result<Self, ProofError> {
        let mut lines = TextLines::new(text, first_line);
        let origin = lines
            .parse_next_line("the digest's origin", |line| (!line.is_empty()).then(|| line.to_owned()))?;
        let size = lines.parse_next_line("the number of records", leaf_count)?;
        let root = lines.parse_next_line("the root, base64 of 32 bytes", parse_tree_hash)?;
        let identity = lines.parse_next_line("`identity` and 16 hexadecimal digits", |line| {
            u64::from_str_radix(line.strip_prefix("identity ")?, 16).ok()
        })?;
        let date = lines.parse_next_line("`date` and yyyy-mm-dd or none", |line| {
            parse_date(line.strip_prefix("date ")?)
        })?;
        let clock = lines
            .parse_next_line("`clock` and nanoseconds", |line| parse_decimal(line.strip_prefix("clock ")?))?;
        let mut digest = Self {
            origin,
            head: TreeHead { size, root },
            identity,
            date,
            clock,
            books: None,
            totals: Vec::new(),
        };
        let expected = "`total <ledger> <accounts> <four sums>`, in ascending order of ledger";
        while !lines.is_empty() {
            let allows_state_hash = digest.totals.is_empty() && digest.books.is_none();
            let last = digest.totals.last().map(|line| line.ledger);
            let line = lines.parse_next_line(expected, |line| match line.strip_prefix("books ") {
                Some(books) if allows_state_hash => parse_hex(books).map(DigestExtensionLine::StateHash),
                Some(_) | None => parse_total(line)
                    .filter(|total| last.is_none_or(|last| last < total.ledger))
                    .map(DigestExtensionLine::LedgerTotals),
            })?;
            match line {
                DigestExtensionLine::StateHash(books) => digest.books = Some(books),
                DigestExtensionLine::LedgerTotals(total) if digest.totals.len() < TOTALS_MAX => {
                    digest.totals.push(total);
                }
                DigestExtensionLine::LedgerTotals(_) => return Err(ProofError::Spelling),
            }
        }
        // Reject any non-canonical encoding, such as upper-case hexadecimal digits.
        if digest.to_text() == text { Ok(digest) } else { Err(ProofError::Spelling) }
    }
}

enum DigestExtensionLine {
    StateHash([u8; 32]),
    LedgerTotals(DigestTotals),
}

fn parse_hex(text: &str) -> Option<[u8; 32]> {
    HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok()?.try_into().ok()
}

#[expect(clippy::option_option, reason = "the outer None is a parse error, the inner None an absent date")]
fn parse_date(text: &str) -> Option<Option<String>> {
    if text == "none" {
        return Some(None);
    }
    let has_expected_format = |(index, byte): (usize, u8)| match index {
        4 | 7 => byte == b'-',
        _ => byte.is_ascii_digit(),
    };
    let is_valid = text.len() == 10 && text.bytes().enumerate().all(has_expected_format);
    is_valid.then(|| Some(text.to_owned()))
}

fn parse_total(line: &str) -> Option<DigestTotals> {
    let mut fields = line.strip_prefix("total ")?.split(' ');
    let ledger = parse_decimal(fields.next()?)?;
    let accounts = parse_decimal(fields.next()?)?;
    let mut sum = || DecimalSum::parse(fields.next()?);
    let (debits_posted, credits_posted) = (sum()?, sum()?);
    let (debits_pending, credits_pending) = (sum()?, sum()?);
    let line =
        DigestTotals { ledger, accounts, debits_posted, credits_posted, debits_pending, credits_pending };
    fields.next().is_none().then_some(line)
}
