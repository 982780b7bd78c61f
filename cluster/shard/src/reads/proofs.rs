//! A shard's inputs to digests and proofs. The signing key is held by the caller.

use super::{ShardReader, encode_protobuf};
use bytes::Bytes;
use fen_api::{proofs, wire};
use fen_base::error::ServeError;
use fen_ledger::proof::{self, HistoryHeadContent};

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
        let reply = self.run_history_query(move |past| {
            proofs::build_inclusion_reply(&mut proof::record_tree(past)?, &message)
        });
        Ok(encode_protobuf(&reply.await?))
    }

    pub(super) async fn consistency_proof(
        &self,
        message: wire::ConsistencyProofRequest,
    ) -> Result<Bytes, ServeError> {
        let wire::ConsistencyProofRequest { older, newer, .. } = message;
        let reply = self.run_history_query(move |past| {
            proofs::build_consistency_reply(&mut proof::record_tree(past)?, older, newer)
        });
        Ok(encode_protobuf(&reply.await?))
    }
}
