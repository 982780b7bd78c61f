//! The errors for a digest that does not match or cover the history.

use crate::exit::Failure;
use fen_proof::{Digest, TreeHash};

/// Returns the error for a ledger that has a different root at the digest's size, or fewer records.
pub(super) fn history_mismatch_failure(digest: &Digest, root: Option<TreeHash>, records: u64) -> Failure {
    let (size, origin) = (digest.head.size, &digest.origin);
    let message = match root {
        Some(_) => format!(
            "the first {size} records of this ledger have a different root from the digest of \
             {origin}: they are not the signed history"
        ),
        None => format!(
            "the digest of {origin} covers {size} records, but this ledger has {records}: it is not \
             the signed history, or part of it is lost"
        ),
    };
    Failure::rejected(message).with_help("run `fen verify`, and keep the digest as evidence")
}

/// Returns the error for a record that is newer than the digest.
pub(super) fn not_covered_by_digest_failure(name: &str, index: u64, size: u64) -> Failure {
    Failure::rejected(format!(
        "{name} is record {index}, but the digest covers only the first {size} records"
    ))
    .with_help("sign a newer digest with `fen proof digest`, or pass --key to sign one now")
}
