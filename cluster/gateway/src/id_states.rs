//! Transfer lookups with the header `fen-read: id-states`, which also report the ids that rejections have consumed.
//!
//! | State of the id | Entry of the response |
//! |---|---|
//! | A shard has a transfer with it | The transfer. A cross-shard reservation has a clearing account as its payee. |
//! | Otherwise, a shard has consumed it | A record with only the id and the flag [`TransferFlags::BURNED`] |
//! | Otherwise | A record whose fields are all zero |
//!
//! Every entry has a record, so that a client can distinguish this response from an ordinary one.
//!
//! **Invariant.** An id is reported as consumed or unused only if every shard has responded.
//!
//! **Limits.** The header is ignored for a caller with a reading scope,
//! because a consumed id has no ledger to check against the scope.

use super::all_shards::{describe_transfers, describe_wire_ids};
use super::transfer_search::{decode_records, is_payer_record};
use super::{CallContext, Gateway, LookupOption};
use fen_access::Operation;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::clearing::to_submitted_transfer;
use fen_book::{Transfer, TransferFlags};
use fen_node::router::gather::ShardResponses;

impl Gateway {
    /// Serves a client's transfer lookup. The gateway's own lookups use [`Gateway::lookup_transfers`], so that the header
    /// cannot affect them.
    pub(super) async fn lookup_transfers_or_id_states(
        &self,
        ids: wire::Ids,
        call: &CallContext,
    ) -> Result<wire::Transfers, ServeError> {
        if let Some(lookup) = self.supported_partial_lookup(call) {
            let transfers = self.lookup_available_transfers(&ids, lookup, call).await;
            return self.audit_and_filter_transfers(&ids, transfers);
        }
        let reports_states = call.lookup_option == Some(LookupOption::IdStates)
            && self.caller_reading_scope(Operation::ReadTransfers).is_none();
        if !reports_states {
            return self.lookup_transfers(ids, call).await;
        }
        let states = Box::pin(self.lookup_id_states(&ids, call)).await;
        Self::set_audit_subject(|| match &states {
            Ok(states) => describe_transfers(&ids, states),
            Err(_) => describe_wire_ids("transfer", &ids),
        });
        states
    }

    async fn lookup_id_states(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<wire::Transfers, ServeError> {
        let (query, id_count) = (ShardQuery::RecordsById(ids.clone()), ids.ids.len());
        let is_certain = |responses: &ShardResponses| has_all_transfers(id_count, responses);
        let responses = self.query_shards_until_conclusive(&query, &is_certain, call).await?;
        let message =
            |entry: &Transfer| wire::FoundTransfer { transfer: Some(records::encode_transfer(entry)) };
        Ok(wire::Transfers { found: merge_records(id_count, &responses)?.iter().map(message).collect() })
    }
}

fn is_transfer(entry: &Transfer) -> bool {
    !entry.id.is_zero() && entry.is_money_transfer()
}

/// Returns whether the other shards cannot change the result. A consumed id can have a transfer on another shard.
fn has_all_transfers(id_count: usize, responses: &ShardResponses) -> bool {
    merge_records(id_count, responses).is_ok_and(|entries| entries.iter().all(is_transfer))
}

/// Merges the shards' responses to a [`ShardQuery::RecordsById`] into one entry for each id.
fn merge_records(id_count: usize, responses: &ShardResponses) -> Result<Vec<Transfer>, ServeError> {
    let mut entries = vec![Transfer::default(); id_count];
    for (_group, response) in responses {
        for (entry, record) in entries.iter_mut().zip(decode_records(response.clone(), id_count)?) {
            let Some(record) = record.filter(|_| !is_transfer(entry)) else { continue };
            if record.flags.contains(TransferFlags::BURNED) {
                *entry = Transfer { id: record.id, flags: TransferFlags::BURNED, ..Transfer::default() };
            } else if record.is_money_transfer() && is_payer_record(&record) {
                *entry = to_submitted_transfer(&record);
            }
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use fen_book::{Amount, TransferId};
    use fen_raft::GroupId;
    use prost::Message as _;

    fn responses(records_by_shard: &[Option<Transfer>; 2]) -> ShardResponses {
        let response = |record: Option<Transfer>| {
            let found = wire::FoundTransfer { transfer: record.as_ref().map(records::encode_transfer) };
            Bytes::from(wire::Transfers { found: vec![found] }.encode_to_vec())
        };
        (1..).map(GroupId).zip(records_by_shard.map(response)).collect()
    }

    #[test]
    fn transfer_takes_precedence_over_a_consumed_id_and_alone_ends_the_search() {
        let id = TransferId::new(7);
        let posted = Transfer { id, amount: Amount::new(5), ..Transfer::default() };
        let consumed = Transfer { id, flags: TransferFlags::BURNED, ..Transfer::default() };
        for (records_by_shard, expected) in [
            ([Some(consumed), Some(posted)], posted),
            ([Some(posted), Some(consumed)], posted),
            ([None, Some(consumed)], consumed),
            ([Some(Transfer { user_data_32: 660, ..consumed }), None], consumed),
            ([None, None], Transfer::default()),
        ] {
            let responses = responses(&records_by_shard);
            assert_eq!(merge_records(1, &responses), Ok(vec![expected]));
            assert_eq!(has_all_transfers(1, &responses), expected == posted);
        }
    }
}
