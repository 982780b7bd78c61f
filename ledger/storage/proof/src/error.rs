//! The reasons why verification of a digest or proof fails.

use crate::hash::TreeHash;

/// An error from verifying a digest or proof.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ProofError {
    /// The file's kind is unknown.
    #[error("not a digest or a proof: the first line is not recognised")]
    UnknownKind,
    /// A line does not have the expected content.
    #[error("line {line}: expected {what}")]
    Malformed {
        /// The 1-based line number.
        line: usize,
        /// The expected content.
        what: &'static str,
    },
    /// The text parses but is not in canonical form.
    #[error("the file is not in canonical form: the format allows only one encoding")]
    Spelling,
    /// A key is invalid.
    #[error("invalid key: {what}")]
    Key {
        /// The reason why it is invalid.
        what: &'static str,
    },
    /// The digest was not signed with this key.
    #[error("the digest is not signed by the key {wanted}; it is signed by {found}")]
    OtherKey {
        /// The name and id of the expected key.
        wanted: String,
        /// The names and ids of the keys that signed.
        found: String,
    },
    /// The signature does not match the text.
    #[error("the signature of {name} is invalid: the digest or the signature was modified after signing")]
    Signature {
        /// The key's name.
        name: String,
    },
    /// The digest belongs to a ledger other than the key's.
    #[error("the digest is for {origin}, which is not a shard of the key's ledger {name}")]
    Origin {
        /// The digest's origin.
        origin: String,
        /// The key's name.
        name: String,
    },
    /// Debits and credits of a ledger differ.
    #[error("ledger {ledger}: the digest's debits and credits differ")]
    Unbalanced {
        /// The unbalanced ledger.
        ledger: u32,
    },
    /// The tree has no such leaf.
    #[error("record {index} is not covered: the digest covers {size} records, counted from 0")]
    IndexBeyondTree {
        /// The record's number.
        index: u64,
        /// The tree's size.
        size: u64,
    },
    /// The path's length does not match the tree's height.
    #[error("the path has the wrong number of hashes for a tree of this size")]
    PathLength,
    /// The path leads to a different root.
    #[error(
        "the record is not in the digest's history: record and path lead to root {found}, the digest has {stated}; \
         the record, its number or the path was changed"
    )]
    RecordNotInTree {
        /// The root computed from the path.
        found: TreeHash,
        /// The digest's root.
        stated: TreeHash,
    },
    /// The digests are in the wrong order.
    #[error("the older digest covers {older} records, more than the newer one's {newer}")]
    OlderIsLarger {
        /// Number of records in the older digest.
        older: u64,
        /// Number of records in the newer digest.
        newer: u64,
    },
    /// The digests have the same size but different roots, so two different histories were signed.
    #[error(
        "both digests cover {size} records and have different roots: two histories were signed; keep both as evidence"
    )]
    TwoHistories {
        /// Number of records in both digests.
        size: u64,
    },
    /// The older history is not a prefix of the newer one.
    #[error(
        "the path does not show that the history of {newer} records begins with that of {older}: \
         a digest or the path was changed, or history was rewritten"
    )]
    NotAnExtension {
        /// Number of records in the older digest.
        older: u64,
        /// Number of records in the newer digest.
        newer: u64,
    },
    /// The digests belong to different ledgers.
    #[error("the digests are for different ledgers: {older} and {newer}")]
    TwoLedgers {
        /// The older digest's origin and identity.
        older: String,
        /// The newer digest's origin and identity.
        newer: String,
    },
    /// The newer digest has an earlier date or clock.
    #[error("the newer digest's {what} is before the older one's")]
    GoesBack {
        /// The field concerned: the business date or the clock.
        what: &'static str,
    },
}
