//! Looks up the initiators of transfers and account openings in the shards' histories, for authorised
//! callers.

use super::all_shards::{AUDITED_IDS_MAX, describe_accounts};
use super::{Call, Gateway, malformed_response};
use crate::error::ServeError;
use crate::peer_request::ShardQuestion;
use fen_access::Operation;
use fen_api::wire;
use fen_book::EVENTS_MAX;

/// Initiator names as recorded in the history: empty for an anonymous caller, `None` if not recorded.
type InitiatorNames = Vec<Option<String>>;

fn wire_ids(ids: &[u128]) -> Result<wire::Ids, ServeError> {
    if ids.len() > EVENTS_MAX {
        let reason = format!("{} ids; the maximum per call is {EVENTS_MAX}", ids.len());
        return Err(ServeError::Rejected(reason));
    }
    Ok(super::execute::ids(ids.iter().copied()))
}

impl Gateway {
    /// Returns the initiators of transfers. For a cross-shard transfer, the payer's shard has the name.
    pub(crate) async fn transfer_initiators(
        &self,
        ids: &[u128],
        call: &Call,
    ) -> Result<InitiatorNames, ServeError> {
        let ids = wire_ids(ids)?;
        let mut names =
            self.query_initiators(&ShardQuestion::AskedBy(ids.clone()), ids.ids.len(), call).await?;
        let is_scoped = self.read_scope(Operation::ReadTransfers).is_some();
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

    /// Returns the principals that opened accounts. For an internal bank account, uses the first part found.
    pub(super) async fn account_initiators(
        &self,
        ids: &[u128],
        call: &Call,
    ) -> Result<InitiatorNames, ServeError> {
        let ids = wire_ids(ids)?;
        Self::set_audit_subject(|| describe_accounts(&ids));
        let mut names =
            self.query_initiators(&ShardQuestion::OpenedBy(ids.clone()), ids.ids.len(), call).await?;
        if self.read_scope(Operation::ReadAccounts).is_some() {
            let found = self.lookup_accounts(&ids, call).await?.found;
            let hidden = names.iter_mut().zip(found).filter(|(_, found)| found.account.is_none());
            hidden.for_each(|(name, _)| *name = None);
        }
        Ok(names)
    }

    async fn query_initiators(
        &self,
        query: &ShardQuestion,
        count: usize,
        call: &Call,
    ) -> Result<InitiatorNames, ServeError> {
        let mut names: InitiatorNames = vec![None; count];
        for (_group, response) in self.query_all(query, call).await? {
            let part: InitiatorNames = serde_json::from_slice(&response).map_err(|_| malformed_response())?;
            for (name, part) in names.iter_mut().zip(part) {
                if name.as_deref().is_none_or(str::is_empty) && part.is_some() {
                    *name = part;
                }
            }
        }
        Ok(names)
    }
}
