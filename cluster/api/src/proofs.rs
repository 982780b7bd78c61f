//! Wire conversions and client calls for Merkle tree heads and paths, from which signed digests and proofs of the
//! ledger's history are built.
//!
//! Each shard has its own Merkle tree and therefore its own digest. Only the party that signs a digest holds the
//! signing key; the cluster never does.

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::mapping::{MessageField as _, message_mappings};
use crate::services::new_history_client;
use crate::wire;
use fen_book::{BusinessDate, Timestamp, TransferId};
use fen_ledger::LedgerTotals;
use fen_ledger::proof::HistoryHead;
use fen_proof::TreeHash;
use fen_proof::tree::TreeHead;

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
        books: head.books.map(Vec::from).unwrap_or_default(),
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
        self.prove_inclusion(shard, transfer.get(), size, wire::InclusionProofRequest::default()).await
    }

    /// Returns an inclusion proof together with the preceding records that identify the transfer's caller.
    pub async fn inclusion_proof_with_caller(
        &self,
        shard: u32,
        transfer: TransferId,
        size: u64,
    ) -> Result<wire::InclusionProofReply, ClientError> {
        let request =
            wire::InclusionProofRequest { with_caller: true, ..wire::InclusionProofRequest::default() };
        self.prove_inclusion(shard, transfer.get(), size, request).await
    }

    /// Returns an excerpt of history proving that an operation which moved no money is among the first `size` records
    /// of a shard. With `with_caller`, includes the preceding records that identify the operation's caller.
    pub async fn command_inclusion_proof(
        &self,
        shard: u32,
        order: u128,
        size: u64,
        with_caller: bool,
    ) -> Result<wire::InclusionProofReply, ClientError> {
        let request = wire::InclusionProofRequest {
            is_order: true,
            with_caller,
            ..wire::InclusionProofRequest::default()
        };
        self.prove_inclusion(shard, order, size, request).await
    }

    async fn prove_inclusion(
        &self,
        shard: u32,
        id: u128,
        size: u64,
        request: wire::InclusionProofRequest,
    ) -> Result<wire::InclusionProofReply, ClientError> {
        let message = wire::InclusionProofRequest { shard, transfer_id: Some(id.into()), size, ..request };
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
