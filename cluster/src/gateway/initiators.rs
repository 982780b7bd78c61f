//! Looks up the initiators of transfers and account openings in the shards' histories, for authorised
//! callers.

use super::all_shards::{AUDITED_IDS_MAX, describe_accounts};
use super::{CallContext, Gateway};
use crate::error::ServeError;
use crate::peer_request::local_responses::collect_json_responses;
use crate::peer_request::{self, ShardQuery};
use fen_access::Operation;
use fen_api::wire;
use fen_book::EVENTS_MAX;

/// Initiator names as recorded in the history: empty for an anonymous caller, `None` if not recorded.
type InitiatorNames = Vec<Option<String>>;

fn to_wire_ids_checked(ids: &[u128]) -> Result<wire::Ids, ServeError> {
    if ids.len() > EVENTS_MAX {
        let reason = format!("{} ids; the maximum per call is {EVENTS_MAX}", ids.len());
        return Err(ServeError::limit_exceeded(EVENTS_MAX, reason));
    }
    Ok(super::execute::to_wire_ids(ids.iter().copied()))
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
        let responses =
            collect_json_responses(self.query_reachable_shards(&ShardQuery::AskedBy(ids.clone()), call))
                .await?;
        let is_partial = responses.len() < self.node_context.shard_router.directory().shards.len();
        let mut names = merge_initiators(ids.ids.len(), responses);
        if is_partial {
            // The payee's shard records no name, which must not be reported as an anonymous caller.
            for name in &mut names {
                drop(name.take_if(|name| name.is_empty()));
            }
        }
        let is_scoped = self.caller_reading_scope(Operation::ReadTransfers).is_some();
        if is_partial {
            // Looking up the other transfers would wait for the shard that is down.
            return self.audit_and_filter_initiators(&ids, names, call).await;
        }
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

    /// Sets the audit subject to the transfers whose initiator is known, and removes the initiators of those
    /// outside the caller's grants.
    async fn audit_and_filter_initiators(
        &self,
        ids: &wire::Ids,
        mut names: InitiatorNames,
        call: &CallContext,
    ) -> Result<InitiatorNames, ServeError> {
        let named = ids.ids.iter().zip(&names).filter(|(_, name)| name.is_some());
        let named = wire::Ids { ids: named.map(|(id, _)| *id).collect() };
        let query = ShardQuery::Transfers(named.clone());
        Self::set_audit_subject(|| super::all_shards::describe_wire_ids("transfer", &named));
        let Some(scope) = self.caller_reading_scope(Operation::ReadTransfers) else { return Ok(names) };
        let mut are_visible = vec![false; named.ids.len()];
        for (_group, response) in self.query_reachable_shards(&query, call).await? {
            let part: wire::Transfers = peer_request::decode_message(response)?;
            for (is_visible, found) in are_visible.iter_mut().zip(part.found) {
                *is_visible |= found.transfer.is_some_and(|transfer| scope.allows_transfer(&transfer));
            }
        }
        for (name, is_visible) in names.iter_mut().filter(|name| name.is_some()).zip(are_visible) {
            drop(name.take_if(|_| !is_visible));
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
        let shards = self.indexes_by_shard(&ids)?.into_keys().collect();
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
