//! Posts and voids chains of reservations. A cross-shard reservation is never linked, so it is a chain of one and
//! is ended by an ordinary post or void, which also reaches the payee's shard.

use super::merge_responses;
use crate::{CallContext, Gateway, malformed_response};
use bytes::Bytes;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_book::{ChainEnd, CreateTransferStatus as Status, Transfer};
use fen_node::directory::batch_split;
use fen_shard::command_subjects;
use fen_shard::kind;
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::IntoBytes;

fn as_chain_result(result: records::PackedResult) -> Option<wire::PendingChainResult> {
    let status = Status::from_number(result.status)?;
    Some(wire::PendingChainResult {
        timestamp: result.timestamp.get(),
        status: result.status.into(),
        name: status.name().to_owned(),
        members: (status == Status::Created).into(),
    })
}

impl Gateway {
    pub(super) async fn submit_authorized_chain_ends(
        &self,
        body: &Bytes,
        call: &CallContext,
    ) -> Result<wire::PendingChainResults, ServeError> {
        let directory = self.directory();
        let routes = self.route_chain_ends(&directory, body, call).await?;
        let (mut chains, mut cross_shard) = (Vec::new(), BTreeMap::new());
        for (index, end) in command_subjects::iter_packed_records::<ChainEnd>(body).enumerate() {
            let is_valid = end.has_valid_flags() && end.reserved == [0; 7];
            if is_valid && routes.cross_shard_pending_ids.contains(&end.pending_id) {
                cross_shard.insert(index, end.to_transfer());
            } else {
                chains.push(end);
            }
        }
        let (events, parts) = batch_split::split_chain_ends_by_shard(
            &directory,
            chains.as_bytes(),
            &routes.shard_by_pending_id,
        )?;
        let transfers: Vec<Transfer> = cross_shard.values().copied().collect();
        let posts = batch_split::split_transfers_by_shard(
            &directory,
            transfers.as_bytes(),
            &routes.shard_by_pending_id,
            &BTreeMap::new(),
            &BTreeSet::new(),
        )?;
        if !chains.is_empty() && !transfers.is_empty() {
            // The two kinds are submitted one after the other, and neither may be executed if the other is denied.
            for (kind, parts) in
                [(kind::END_CHAINS, &parts), (kind::CREATE_TRANSFERS, &posts.sub_batches_by_shard)]
            {
                let bodies = parts.iter().map(|(group, part)| (*group, &part.records[..])).collect();
                Box::pin(self.authorise_on_shards(kind, bodies, call)).await?;
            }
        }
        let responses = self.submit_sub_batches(kind::END_CHAINS, parts, call).await?;
        let mut results =
            merge_responses(events, &responses, |part: wire::PendingChainResults| part.results)?;
        if !transfers.is_empty() {
            let responses =
                self.submit_sub_batches(kind::CREATE_TRANSFERS, posts.sub_batches_by_shard, call).await?;
            let packed =
                batch_split::merge_results(transfers.len(), &responses).ok_or_else(malformed_response)?;
            let posted = records::unpack_results(&packed).ok_or_else(malformed_response)?;
            for (index, result) in cross_shard.into_keys().zip(posted) {
                results.insert(index, as_chain_result(result).ok_or_else(malformed_response)?);
            }
        }
        self.consume_unmatched_event_ids(
            &routes,
            || results.iter().map(|result| result.status).collect(),
            call,
        )
        .await?;
        Ok(wire::PendingChainResults { results })
    }
}
