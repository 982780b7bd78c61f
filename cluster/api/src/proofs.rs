//! Wire conversions and client calls for Merkle tree heads and paths, from which signed digests and proofs of the
//! ledger's history are built.
//!
//! Each shard has its own Merkle tree and therefore its own digest. Only the party that signs a digest holds the
//! signing key; the cluster never does.

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::mapping::{MessageField as _, message_mappings};
use crate::records::u128_from_wire;
use crate::services::new_history_client;
use crate::wire;
use fen_book::{BusinessDate, RecordNumber, Timestamp, TransferId};
use fen_ledger::proof::{Excerpt, HistoryHead, RecordTree};
use fen_ledger::{LedgerResult, LedgerTotals};
use fen_proof::TreeHash;
use fen_proof::tree::TreeHead;
use zerocopy::IntoBytes as _;

message_mappings! {
    LedgerTotals as LedgerTotals {
        accounts, debits_posted, credits_posted, debits_pending, credits_pending,
    }, ..wire::LedgerTotals::default();
}

/// Encodes the totals of one ledger (currency). Leaves the count of bank-owned accounts at zero, for callers that need
/// it to fill in.
pub fn encode_ledger_totals(ledger: u32, totals: &LedgerTotals) -> wire::LedgerTotals {
    wire::LedgerTotals { ledger, ..totals.to_wire() }
}

/// Decodes the totals of one ledger (currency). Returns `None` if the message is invalid.
pub fn decode_ledger_totals(message: &wire::LedgerTotals) -> Option<(u32, LedgerTotals)> {
    Some((message.ledger, LedgerTotals::from_wire(message).ok()?))
}

/// Encodes the head of a shard's Merkle tree: its size and root hash, with the shard's totals.
pub fn encode_tree_head(shard: u32, head: &HistoryHead) -> wire::MerkleTreeHead {
    wire::MerkleTreeHead {
        shard,
        size: head.head.size,
        root: head.head.root.bytes().to_vec(),
        identity: head.identity,
        business_date: head.business_date.map(BusinessDate::get),
        clock: head.clock.get(),
        books: head.books.map_or_default(Vec::from),
        ledgers: head.ledgers.iter().map(|(ledger, totals)| encode_ledger_totals(*ledger, totals)).collect(),
    }
}

/// Decodes the head of a shard's Merkle tree. Returns `None` if the message is invalid.
pub fn decode_tree_head(message: &wire::MerkleTreeHead) -> Option<HistoryHead> {
    let books = Some(&message.books[..]).filter(|books| !books.is_empty());
    Some(HistoryHead {
        head: TreeHead { size: message.size, root: decode_tree_hash(&message.root)? },
        identity: message.identity,
        business_date: message.business_date.map(BusinessDate::new),
        clock: Timestamp::new(message.clock),
        books: books.map(|books| books.try_into().ok()).map_or(Some(None), |books| books.map(Some))?,
        ledgers: message.ledgers.iter().map(decode_ledger_totals).collect::<Option<_>>()?,
    })
}

/// Decodes a Merkle tree hash. Returns `None` if the length is wrong.
pub fn decode_tree_hash(bytes: &[u8]) -> Option<TreeHash> {
    bytes.try_into().ok().map(TreeHash::new)
}

/// Decodes a Merkle path.
pub fn decode_merkle_path(hashes: &[Vec<u8>]) -> Option<Vec<TreeHash>> {
    hashes.iter().map(|bytes| decode_tree_hash(bytes)).collect()
}

fn encode_merkle_path(path: &[TreeHash]) -> Vec<Vec<u8>> {
    path.iter().map(|hash| hash.bytes().to_vec()).collect()
}

fn encode_root(hash: Option<TreeHash>) -> Vec<u8> {
    hash.map_or_default(|hash| hash.bytes().to_vec())
}

/// Proves that a transfer or an operation is among the first records of a tree. The reply has no record if the tree lacks it.
///
/// # Errors
/// Returns an error if the history cannot be read.
pub fn build_inclusion_reply(
    tree: &mut RecordTree<'_>,
    request: &wire::InclusionProofRequest,
) -> LedgerResult<wire::InclusionProofReply> {
    let (id, size) = (u128_from_wire(request.transfer_id), request.size);
    let mut reply =
        wire::InclusionProofReply { records: tree.size(), ..wire::InclusionProofReply::default() };
    let (number, record, excerpt) = if request.is_order {
        let Some(numbers) = tree.find_command_records(id)? else { return Ok(reply) };
        let last = RecordNumber::new(numbers.end - 1);
        let record = tree
            .excerpt_of(numbers.clone(), reply.records)?
            .and_then(|excerpt| excerpt.records.last().copied());
        reply.is_covered = numbers.end <= size;
        let excerpt =
            if request.with_caller { tree.excerpt(last, size)? } else { tree.excerpt_of(numbers, size)? };
        (last, record.unwrap_or_default(), excerpt)
    } else {
        let Some((number, record)) = tree.find(TransferId::new(id))? else { return Ok(reply) };
        if let Some(path) = tree.inclusion(number, size)? {
            (reply.is_covered, reply.path) = (true, encode_merkle_path(&path));
        }
        (number, record, if request.with_caller { tree.excerpt(number, size)? } else { None })
    };
    let excerpt = excerpt.map(|Excerpt { first, records, path }| wire::RecordRangeProof {
        first: first.get(),
        records: records.as_bytes().to_vec(),
        path: encode_merkle_path(&path),
    });
    let root = encode_root(tree.root(size)?);
    Ok(wire::InclusionProofReply {
        record: record.as_bytes().to_vec(),
        index: number.get(),
        root,
        excerpt,
        ..reply
    })
}

/// Proves that the first `newer` records of a tree begin with its first `older` records.
///
/// # Errors
/// Returns an error if the history cannot be read.
pub fn build_consistency_reply(
    tree: &mut RecordTree<'_>,
    older: u64,
    newer: u64,
) -> LedgerResult<wire::ConsistencyProofReply> {
    let (older_root, newer_root) = (encode_root(tree.root(older)?), encode_root(tree.root(newer)?));
    let path = encode_merkle_path(&tree.consistency(older, newer)?.unwrap_or_default());
    Ok(wire::ConsistencyProofReply { records: tree.size(), older_root, newer_root, path })
}

const MALFORMED_PROOF_ERROR: ClientError =
    ClientError::Garbled("the proof has an invalid hash, total or record");

impl Client {
    /// Returns the Merkle tree head, as recorded in a signed digest, of one shard or, if `shard` is `0`, of every
    /// shard. With `books`, each head includes a hash of the shard's entire ledger state.
    pub async fn tree_heads(&self, shard: u32, books: bool) -> Result<Vec<(u32, HistoryHead)>, ClientError> {
        let message = wire::TreeHeadsRequest { shard, books };
        let heads = call!(self.call_with_retry, new_history_client.get_heads(message)).await?.heads;
        let decode = |message: &wire::MerkleTreeHead| Some((message.shard, decode_tree_head(message)?));
        heads.iter().map(decode).collect::<Option<_>>().ok_or(MALFORMED_PROOF_ERROR)
    }

    /// Returns a proof that a transfer is among the first `size` records of a shard.
    pub async fn inclusion_proof(
        &self,
        shard: u32,
        transfer: TransferId,
        size: u64,
    ) -> Result<wire::InclusionProofReply, ClientError> {
        let transfer_id = Some(transfer.get().into());
        self.prove_inclusion(wire::InclusionProofRequest { shard, transfer_id, size, ..Default::default() })
            .await
    }

    /// Like [`Self::inclusion_proof`], and can also prove a non-monetary operation, or who requested either.
    pub async fn prove_inclusion(
        &self,
        message: wire::InclusionProofRequest,
    ) -> Result<wire::InclusionProofReply, ClientError> {
        call!(self.call_with_retry, new_history_client.prove_inclusion(message)).await
    }

    /// Returns a proof that the first `older` records of a shard are a prefix of its first `newer` records.
    pub async fn consistency_proof(
        &self,
        shard: u32,
        older: u64,
        newer: u64,
    ) -> Result<wire::ConsistencyProofReply, ClientError> {
        let message = wire::ConsistencyProofRequest { shard, older, newer };
        call!(self.call_with_retry, new_history_client.prove_consistency(message)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Amount;

    #[test]
    fn merkle_tree_head_round_trips() {
        let mut totals = LedgerTotals { accounts: 3, ..LedgerTotals::default() };
        totals.debits_posted.add(Amount::new(u128::MAX));
        let original = HistoryHead {
            head: TreeHead { size: 9, root: TreeHash::leaf(b"x") },
            identity: 7,
            business_date: Some(BusinessDate::new(-1)),
            clock: Timestamp::new(5),
            books: Some([3; 32]),
            ledgers: [(156, totals)].into(),
        };
        for books in [None, original.books] {
            let original = HistoryHead { books, ..original.clone() };
            let decoded = decode_tree_head(&encode_tree_head(2, &original)).unwrap();
            assert_eq!(format!("{decoded:?}"), format!("{original:?}"));
        }
        let invalid = wire::MerkleTreeHead { books: vec![1], ..encode_tree_head(2, &original) };
        assert!(
            decode_tree_head(&invalid).is_none()
                && decode_tree_head(&wire::MerkleTreeHead::default()).is_none()
        );
        assert!(decode_merkle_path(&[vec![0; 32], vec![0; 31]]).is_none());
    }
}
