//! Digests and proofs for a running cluster. Each shard has its own, built from its leader's responses and
//! signed locally.
//!
//! **Invariants.** The key never leaves this process. A proof is made only against a root that the shard's
//! ledger actually has.

use super::caller;
use super::errors::history_mismatch_failure;
use super::signing::sign_history_head;
use super::stored::{self, StoredDigest};
use crate::connect::{self, ClusterArgs};
use crate::exit::Failure;
use fen_api::{Client, ClientError, proofs, wire};
use fen_ledger::{Direction, LoanNumber, Transfer};
use fen_proof::{Consistency, Digest, Inclusion, RECORD_BYTES, SigningKey, TreeHash};
use std::future::Future;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::runtime::Runtime;
use zerocopy::FromBytes as _;

/// Request timeout. The first proof after several years must hash all of those years' records.
const PROOF_TIMEOUT: Duration = Duration::from_mins(4);

/// The subject of a proof.
#[derive(Clone, Copy)]
pub(super) struct ProofRequest {
    /// The id of a transfer or of a non-monetary operation.
    pub(super) id: u128,
    pub(super) is_non_monetary: bool,
    /// Whether the caller's identity is to be proved too.
    pub(super) includes_caller: bool,
    /// Whether the proof may contain the records of other operations.
    pub(super) is_for_auditor: bool,
}

impl ProofRequest {
    /// Returns the request for a proof against the first `size` records of a shard.
    pub(super) fn to_wire(self, shard: u32, size: u64) -> wire::InclusionProofRequest {
        let (transfer_id, is_order) = (Some(self.id.into()), self.is_non_monetary);
        wire::InclusionProofRequest { shard, transfer_id, size, is_order, with_caller: self.includes_caller }
    }

    /// Returns whether the proof reaches back to a caller record, but must not disclose the operations in between.
    pub(super) fn must_hide_other_records(self) -> bool {
        self.includes_caller && !self.is_for_auditor
    }

    pub(super) fn name(self) -> String {
        format!("{} {}", if self.is_non_monetary { "order" } else { "transfer" }, self.id)
    }
}

/// A connection to a cluster's shards. See the module documentation.
pub(super) struct ShardProofClient {
    runtime: Runtime,
    client: Client,
}

fn malformed_response() -> Failure {
    Failure::unreachable("the cluster returned a malformed hash or record")
}

/// Returns the shard that a digest belongs to, from the suffix of its origin.
fn parse_digest_shard(digest: &Digest) -> Result<u32, Failure> {
    let shard = digest.origin.rsplit_once("/shard/").and_then(|(_, number)| number.parse().ok());
    shard.ok_or_else(|| Failure::rejected(format!("the digest of {} names no shard", digest.origin)))
}

impl ShardProofClient {
    pub(super) fn new(connection: &ClusterArgs) -> Result<Self, Failure> {
        let runtime = connect::create_runtime()?;
        let client = runtime.block_on(async { connection.client_with_timeout(PROOF_TIMEOUT) })?;
        Ok(Self { runtime, client })
    }

    fn block_on<T>(&self, call: impl Future<Output = Result<T, ClientError>>) -> Result<T, Failure> {
        self.runtime.block_on(call).map_err(Failure::from)
    }

    /// Signs the current history of one shard or of all, and stores the notes.
    pub(super) fn sign(
        &self,
        digests: &Path,
        key: &SigningKey,
        shard: u32,
        books: bool,
    ) -> Result<Vec<(PathBuf, Digest)>, Failure> {
        let heads = self.block_on(self.client.tree_heads(shard, books))?;
        let sign = |(shard, head): &(u32, _)| {
            let (digest, note) = sign_history_head(head, key, *shard)?;
            let path = stored::store_digest(&stored::shard_digest_dir(digests, *shard), &digest, &note)?;
            Ok((path, digest))
        };
        heads.iter().map(sign).collect()
    }

    /// Returns the postings of a loan's events.
    pub(super) fn loan_postings(
        &self,
        loan: LoanNumber,
        direction: Direction,
        limit: u32,
    ) -> Result<Vec<Transfer>, Failure> {
        self.block_on(self.client.loan_postings(loan, direction, limit))
    }

    fn request_inclusion(
        &self,
        shard: u32,
        request: ProofRequest,
        size: u64,
    ) -> Result<wire::InclusionProofReply, Failure> {
        self.block_on(self.client.prove_inclusion(request.to_wire(shard, size)))
    }

    /// Creates an inclusion proof against one digest.
    pub(super) fn prove_inclusion(
        &self,
        stored: StoredDigest,
        request: ProofRequest,
    ) -> Result<String, Failure> {
        let shard = parse_digest_shard(&stored.digest)?;
        let reply = self.request_inclusion(shard, request, stored.digest.head.size)?;
        if reply.record.is_empty() {
            return Err(Failure::not_found(format!("{} does not exist in shard {shard}", request.name()))
                .with_help(
                    "a customer's transfer is stored on the payer's shard; pass --digests to search all \
                     shards",
                ));
        }
        build_proof(stored, &reply, request)
    }

    /// Creates an inclusion proof against the newest digest of the shard that has the transfer.
    pub(super) fn prove_inclusion_on_any_shard(
        &self,
        digests: &Path,
        request: ProofRequest,
    ) -> Result<String, Failure> {
        let name = request.name();
        let heads = self.block_on(self.client.tree_heads(0, false))?;
        let mut unsigned = Vec::new();
        for (shard, head) in heads {
            let Some(stored) = stored::read_newest_digest(&stored::shard_digest_dir(digests, shard))? else {
                let reply = self.request_inclusion(
                    shard,
                    ProofRequest { includes_caller: false, ..request },
                    head.head.size,
                )?;
                if !reply.record.is_empty() {
                    unsigned.push(shard);
                }
                continue;
            };
            let reply = self.request_inclusion(shard, request, stored.digest.head.size)?;
            if !reply.record.is_empty() {
                return build_proof(stored, &reply, request);
            }
        }
        Err(match unsigned.first() {
            Some(shard) => Failure::rejected(format!(
                "{name} is in shard {shard}, which has no digest in {}",
                digests.display()
            ))
            .with_help("sign one with `fen proof digest`, or pass --key to sign one now"),
            None => Failure::not_found(format!("{name} does not exist in any shard")),
        })
    }

    /// Creates a consistency proof between two digests of one shard.
    pub(super) fn prove_consistency(
        &self,
        older: StoredDigest,
        newer: StoredDigest,
    ) -> Result<String, Failure> {
        let shard = parse_digest_shard(&older.digest)?;
        if older.digest.origin != newer.digest.origin {
            return Err(Failure::usage(format!(
                "the digests are of {} and {}: both must be of the same shard",
                older.digest.origin, newer.digest.origin
            )));
        }
        let sizes = (older.digest.head.size, newer.digest.head.size);
        let reply = self.block_on(self.client.consistency_proof(shard, sizes.0, sizes.1))?;
        build_consistency_proof(older, newer, &reply)
    }
}

/// The reason why a shard has no root to compare with a digest.
#[derive(Debug, thiserror::Error)]
enum ShardRootError {
    #[error("it belongs to a different ledger than shard {shard} of this cluster")]
    OtherLedger { shard: u32 },
    #[error("shard {shard}: {failure}")]
    Request { shard: u32, failure: Failure },
    #[error("{0}")]
    MalformedRoot(Failure),
}

/// Returns a description of each mismatch between a cluster's shards and their signed digests.
pub(crate) fn check_shard_digests(connection: &ClusterArgs, digests: &Path) -> Result<Vec<String>, Failure> {
    let shards = ShardProofClient::new(connection)?;
    let (mut count, mut mismatches) = (0, Vec::new());
    for (shard, head) in shards.block_on(shards.client.tree_heads(0, false))? {
        let root = |digest: &Digest| {
            if digest.identity != head.identity {
                return Err(ShardRootError::OtherLedger { shard });
            }
            let size = digest.head.size;
            let reply = shards.block_on(shards.client.consistency_proof(shard, size, size));
            let reply = reply.map_err(|failure| ShardRootError::Request { shard, failure })?;
            let root = decode_root_hash(&reply.older_root).map_err(ShardRootError::MalformedRoot)?;
            Ok((root, reply.records))
        };
        let (checked, found) = stored::check_digests_in(&stored::shard_digest_dir(digests, shard), root)?;
        count += checked;
        mismatches.extend(found);
    }
    if count == 0 {
        return Err(Failure::rejected(format!("no shard digest found in {}", digests.display()))
            .with_help("specify the directory that was passed to `fen proof digest --digests`"));
    }
    Ok(mismatches)
}

/// Decodes a root returned by a shard. `None` means that the shard has fewer records.
fn decode_root_hash(root: &[u8]) -> Result<Option<TreeHash>, Failure> {
    match root {
        [] => Ok(None),
        bytes => proofs::decode_tree_hash(bytes).ok_or_else(malformed_response).map(Some),
    }
}

/// Checks that the shard's root matches the digest's.
fn check_root_matches_digest(digest: &Digest, root: &[u8], records: u64) -> Result<(), Failure> {
    let root = decode_root_hash(root)?;
    if root == Some(digest.head.root) { Ok(()) } else { Err(history_mismatch_failure(digest, root, records)) }
}

pub(super) fn build_proof(
    stored: StoredDigest,
    reply: &wire::InclusionProofReply,
    request: ProofRequest,
) -> Result<String, Failure> {
    check_root_matches_digest(&stored.digest, &reply.root, reply.records)?;
    if !reply.is_covered {
        return Err(super::errors::not_covered_by_digest_failure(
            &request.name(),
            reply.index,
            stored.digest.head.size,
        ));
    }
    if request.includes_caller || request.is_non_monetary {
        let excerpt =
            reply.excerpt.as_ref().ok_or_else(|| caller::no_caller_recorded_failure(&request.name()))?;
        let records = excerpt.records.chunks(RECORD_BYTES).map(Transfer::read_from_bytes);
        let records = records.collect::<Result<Vec<_>, _>>().map_err(|_| malformed_response())?;
        let path = proofs::decode_merkle_path(&excerpt.path).ok_or_else(malformed_response)?;
        return caller::build_history_excerpt_proof(
            request.must_hide_other_records(),
            excerpt.first,
            &records,
            path,
            stored,
        );
    }
    let record = reply.record[..].try_into().map_err(|_| malformed_response())?;
    let path = proofs::decode_merkle_path(&reply.path).ok_or_else(malformed_response)?;
    Ok(Inclusion { record, index: reply.index, path, note: stored.signed_note }.to_text())
}

/// Builds a consistency proof, if the history has the roots of both digests.
pub(super) fn build_consistency_proof(
    older: StoredDigest,
    newer: StoredDigest,
    reply: &wire::ConsistencyProofReply,
) -> Result<String, Failure> {
    check_root_matches_digest(&older.digest, &reply.older_root, reply.records)?;
    check_root_matches_digest(&newer.digest, &reply.newer_root, reply.records)?;
    let path = proofs::decode_merkle_path(&reply.path).ok_or_else(malformed_response)?;
    Ok(Consistency { path, older: older.signed_note, newer: newer.signed_note }.to_text())
}
