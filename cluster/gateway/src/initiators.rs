//! Looks up the initiators of transfers and account openings in the shards' histories, for authorised
//! callers.

use super::all_shards::{AUDITED_IDS_MAX, describe_accounts};
use super::placement::indexes_by_shard;
use super::transfer_search::is_payer_record;
use super::{CallContext, Gateway};
use fen_access::Operation;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::local_responses::collect_json_responses;
use fen_base::peer_request::{self, ShardQuery};
use fen_book::EVENTS_MAX;
use fen_raft::GroupId;

/// Initiator names as recorded in the history: empty for an anonymous caller, `None` if not recorded.
type InitiatorNames = Vec<Option<String>>;

fn to_wire_ids_checked(ids: &[u128]) -> Result<wire::Ids, ServeError> {
    if ids.len() > EVENTS_MAX {
        let reason = format!("{} ids; the maximum per call is {EVENTS_MAX}", ids.len());
        return Err(ServeError::limit_exceeded(EVENTS_MAX, reason));
    }
    Ok(wire::Ids::new(ids.iter().copied()))
}

impl Gateway {
    /// Returns the initiators of transfers. For a cross-shard transfer, the payer's shard has the name, so it is
    /// `None` while that shard is down.
    pub(crate) async fn transfer_initiators(
        &self,
        ids: &[u128],
        call: &CallContext,
    ) -> Result<InitiatorNames, ServeError> {
        let ids = to_wire_ids_checked(ids)?;
        let (query, mut responding_shards) = (ShardQuery::AskedBy(ids.clone()), Vec::new());
        let responses = collect_json_responses(async {
            let responses = self.query_reachable_shards(&query, call).await?;
            responding_shards.extend(responses.iter().map(|(group, _)| *group));
            Ok(responses)
        })
        .await?;
        let mut names = merge_initiators(ids.ids.len(), responses);
        if responding_shards.len() < self.directory().shards.len() {
            // A complete lookup of the transfers would wait for the shard that is down.
            return self.audit_and_filter_initiators(&ids, names, &responding_shards, call).await;
        }
        let is_scoped = self.caller_reading_scope(Operation::ReadTransfers).is_some();
        // The audit stream names the customers that the caller learns about, or the first ones of a long
        // page. A statement request is already recorded with its account, so it needs no lookup.
        let lookup_ids = match (is_scoped, Self::has_audit_subject()) {
            (true, _) => ids.ids,
            (false, false) => ids.ids.into_iter().take(AUDITED_IDS_MAX).collect(),
            (false, true) => return Ok(names),
        };
        let found = self.lookup_transfers(wire::Ids { ids: lookup_ids }, call).await?.found;
        if is_scoped {
            let hidden = names.iter_mut().zip(found).filter(|(_, found)| found.transfer.is_none());
            hidden.for_each(|(name, _)| *name = None);
        }
        Ok(names)
    }

    /// Completes a lookup to which only `responding_shards` responded. Sets the audit subject to the transfers that they have,
    /// and removes the initiators of those outside the caller's grants.
    ///
    /// A payee's shard records no name, so an empty one means an anonymous caller only if the payer's shard has responded.
    async fn audit_and_filter_initiators(
        &self,
        ids: &wire::Ids,
        mut names: InitiatorNames,
        responding_shards: &[GroupId],
        call: &CallContext,
    ) -> Result<InitiatorNames, ServeError> {
        let named = ids.ids.iter().zip(&names).filter(|(_, name)| name.is_some());
        let named = wire::Ids { ids: named.map(|(id, _)| *id).collect() };
        Self::set_audit_subject(|| super::all_shards::describe_wire_ids("transfer", &named));
        let scope = self.caller_reading_scope(Operation::ReadTransfers);
        if scope.is_none() && !names.iter().flatten().any(String::is_empty) {
            return Ok(names);
        }
        let mut are_visible = vec![scope.is_none(); named.ids.len()];
        let mut have_payer_record = vec![false; named.ids.len()];
        for (group, response) in self.query_reachable_shards(&ShardQuery::Transfers(named), call).await? {
            let part: wire::Transfers = peer_request::decode_message(response)?;
            let states = are_visible.iter_mut().zip(&mut have_payer_record);
            for ((is_visible, has_payer_record), found) in states.zip(part.found) {
                let Some(transfer) = found.transfer else { continue };
                *is_visible |= scope.as_ref().is_some_and(|scope| scope.allows_transfer(&transfer));
                let record = records::decode_transfer(&transfer).map_err(ServeError::malformed)?;
                *has_payer_record |= responding_shards.contains(&group) && is_payer_record(&record);
            }
        }
        let states = are_visible.into_iter().zip(have_payer_record);
        for (name, (is_visible, has_payer_record)) in
            names.iter_mut().filter(|name| name.is_some()).zip(states)
        {
            drop(name.take_if(|name| !is_visible || (name.is_empty() && !has_payer_record)));
        }
        Ok(names)
    }

    /// Returns the principals that opened accounts. For an internal bank account, uses the first part found.
    pub(super) async fn account_initiators(
        &self,
        ids: &[u128],
        call: &CallContext,
    ) -> Result<InitiatorNames, ServeError> {
        let ids = to_wire_ids_checked(ids)?;
        Self::set_audit_subject(|| describe_accounts(&ids));
        let shards = indexes_by_shard(&self.directory(), &ids)?.into_keys().collect();
        let responses =
            collect_json_responses(self.query_shards(shards, &ShardQuery::OpenedBy(ids.clone()), call))
                .await?;
        let mut names = merge_initiators(ids.ids.len(), responses);
        if self.caller_reading_scope(Operation::ReadAccounts).is_some() {
            let found = self.lookup_accounts(&ids, call).await?.found;
            let hidden = names.iter_mut().zip(found).filter(|(_, found)| found.account.is_none());
            hidden.for_each(|(name, _)| *name = None);
        }
        Ok(names)
    }
}

/// Merges the names that several shards report for the same `count` ids.
fn merge_initiators(count: usize, responses: Vec<InitiatorNames>) -> InitiatorNames {
    let mut names: InitiatorNames = vec![None; count];
    for part in responses {
        for (name, part) in names.iter_mut().zip(part) {
            if name.as_deref().is_none_or(str::is_empty) && part.is_some() {
                *name = part;
            }
        }
    }
    names
}
