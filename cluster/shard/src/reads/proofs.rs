//! A shard's inputs to digests and proofs. The signing key is held by the caller.

use super::{ShardReader, encode_protobuf};
use bytes::Bytes;
use fen_api::{proofs, records, wire};
use fen_base::error::ServeError;
use fen_book::{RecordNumber, TransferId};
use fen_ledger::proof::{self, Excerpt, HistoryHeadContent};
use fen_proof::TreeHash;
use zerocopy::IntoBytes;

fn to_wire_hashes(path: &[TreeHash]) -> Vec<Vec<u8>> {
    path.iter().map(|hash| hash.bytes().to_vec()).collect()
}

fn optional_hash_to_bytes(hash: Option<TreeHash>) -> Vec<u8> {
    hash.map(|hash| hash.bytes().to_vec()).unwrap_or_default()
}

fn excerpt_to_wire(excerpt: &Excerpt) -> wire::RecordRangeProof {
    wire::RecordRangeProof {
        first: excerpt.first.get(),
        records: excerpt.records.as_bytes().to_vec(),
        path: to_wire_hashes(&excerpt.path),
    }
}

impl ShardReader<'_> {
    pub(super) async fn read_history_head(
        &self,
        message: wire::TreeHeadsRequest,
    ) -> Result<Bytes, ServeError> {
        let content =
            if message.books { HistoryHeadContent::TotalsAndBooks } else { HistoryHeadContent::Totals };
        let head = self.run_history_query(move |past| proof::history_head(past, 0, content)).await?;
        Ok(encode_protobuf(&proofs::encode_tree_head(self.proposer.group().id().0, &head)))
    }

    pub(super) async fn inclusion_proof(
        &self,
        message: wire::InclusionProofRequest,
    ) -> Result<Bytes, ServeError> {
        let wire::InclusionProofRequest { size, with_caller, is_order, .. } = message;
        let id = TransferId::new(records::u128_from_wire(message.transfer_id));
        let reply = self.run_history_query(move |past| {
            let mut tree = proof::record_tree(past)?;
            let mut reply =
                wire::InclusionProofReply { records: tree.size(), ..wire::InclusionProofReply::default() };
            if is_order {
                let Some(numbers) = tree.find_command_records(id.get())? else { return Ok(reply) };
                let last = RecordNumber::new(numbers.end - 1);
                let (range, records) = (numbers.clone(), reply.records);
                let record =
                    tree.excerpt_of(range, records)?.and_then(|excerpt| excerpt.records.last().copied());
                reply.record = record.unwrap_or_default().as_bytes().to_vec();
                reply.index = last.get();
                reply.root = optional_hash_to_bytes(tree.root(size)?);
                reply.is_covered = numbers.end <= size;
                let excerpt =
                    if with_caller { tree.excerpt(last, size)? } else { tree.excerpt_of(numbers, size)? };
                reply.excerpt = excerpt.map(|excerpt| excerpt_to_wire(&excerpt));
                return Ok(reply);
            }
            let Some((number, record)) = tree.find(id)? else { return Ok(reply) };
            reply.record = record.as_bytes().to_vec();
            reply.index = number.get();
            reply.root = optional_hash_to_bytes(tree.root(size)?);
            if let Some(path) = tree.inclusion(number, size)? {
                (reply.is_covered, reply.path) = (true, to_wire_hashes(&path));
            }
            if with_caller {
                reply.excerpt = tree.excerpt(number, size)?.map(|excerpt| excerpt_to_wire(&excerpt));
            }
            Ok(reply)
        });
        Ok(encode_protobuf(&reply.await?))
    }

    pub(super) async fn consistency_proof(
        &self,
        message: wire::ConsistencyProofRequest,
    ) -> Result<Bytes, ServeError> {
        let wire::ConsistencyProofRequest { older, newer, .. } = message;
        let reply = self.run_history_query(move |past| {
            let mut tree = proof::record_tree(past)?;
            let (older_root, newer_root) =
                (optional_hash_to_bytes(tree.root(older)?), optional_hash_to_bytes(tree.root(newer)?));
            let path = tree.consistency(older, newer)?.unwrap_or_default();
            let path = to_wire_hashes(&path);
            Ok(wire::ConsistencyProofReply { records: tree.size(), older_root, newer_root, path })
        });
        Ok(encode_protobuf(&reply.await?))
    }
}
