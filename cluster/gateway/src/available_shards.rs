//! Lookups with the header `fen-read: available`, which omit the shards that are down.
//!
//! A transfer id does not identify a shard, so an ordinary lookup needs every shard to report an id as unused. A client
//! that knows the payer sends `available=ACCOUNT` instead, and then depends on that account's shard only.
//!
//! **Invariants.** The required shard is never omitted, and confirms that it has not been split. While all shards are
//! up, the same ids are found as without the header. The gateway's own lookups ignore the header.
//!
//! **Limits.** The balances of one of the bank's own accounts omit the parts on the shards that are down.

use super::all_shards::{add_account_part, describe_accounts, encode_found_transfers};
use super::cross_shard_transfers::to_client_views;
use super::placement::{home_of_wire_id, indexes_by_shard, shards_of_home};
use super::transfer_search::{decode_records, is_payer_record};
use super::{CallContext, Gateway, PartialLookup};
use fen_access::Operation;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, ShardQuery};
use fen_book::Transfer;
use fen_book::home::Home;
use fen_node::directory::Directory;
use futures_util::future::{BoxFuture, join_all};

fn is_bank_account(id: wire::Uint128) -> bool {
    home_of_wire_id(id) == Home::Everywhere
}

impl Gateway {
    /// Returns the call's permission to omit shards, if the cluster has several.
    pub(super) fn supported_partial_lookup(&self, call: &CallContext) -> Option<PartialLookup> {
        let directory = self.directory();
        call.partial_lookup.filter(|_| directory.shards.len() > 1)
    }

    /// Serves a client's account lookup.
    pub(super) async fn lookup_all_or_available_accounts(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<wire::Accounts, ServeError> {
        if self.supported_partial_lookup(call).is_none() {
            return self.lookup_accounts_at_cut(ids, call).await;
        }
        Self::set_audit_subject(|| describe_accounts(ids));
        let mut lookups = Vec::new();
        for (group, mut indexes) in indexes_by_shard(&self.directory(), ids)? {
            indexes.retain(|index| !is_bank_account(ids.ids[*index]));
            if indexes.is_empty() {
                continue;
            }
            lookups.push(async move {
                let part = ids.select(&indexes);
                let accounts = tokio::select! {
                    biased;
                    accounts = Box::pin(self.lookup_accounts(&part, call)) => accounts,
                    () = self.router().wait_until_shard_is_down(group) => Ok(wire::Accounts::default()),
                };
                (indexes, accounts)
            });
        }
        let mut found = self.lookup_available_bank_accounts(ids, call).await?;
        if let Some(scope) = self.caller_reading_scope(Operation::ReadAccounts) {
            for found in &mut found {
                found.account.take_if(|account| !scope.allows_ledger(account.ledger));
            }
        }
        for (indexes, accounts) in join_all(lookups).await {
            match accounts {
                Ok(accounts) => {
                    for (index, account) in indexes.into_iter().zip(accounts.found) {
                        found[index] = account;
                    }
                }
                Err(error) if error.code().shard().is_some() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(wire::Accounts { found })
    }

    /// Returns one element for each id: for one of the bank's own accounts, the sum of its parts on the shards that are not
    /// down. It does not apply the caller's grants.
    pub(super) async fn lookup_available_bank_accounts(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<Vec<wire::FoundAccount>, ServeError> {
        let mut found = vec![wire::FoundAccount { account: None }; ids.ids.len()];
        let indexes: Vec<usize> =
            (0..ids.ids.len()).filter(|index| is_bank_account(ids.ids[*index])).collect();
        if indexes.is_empty() {
            return Ok(found);
        }
        let query = ShardQuery::Accounts(ids.select(&indexes));
        for (_, response) in self.query_reachable_shards(&query, call).await? {
            let part: wire::Accounts = peer_request::decode_message(response)?;
            for (index, part) in indexes.iter().zip(part.found) {
                add_account_part(&mut found[*index].account, part.account)?;
            }
        }
        Ok(found)
    }

    /// Looks up transfers on the required shard and on the others that are not down.
    pub(super) fn lookup_available_transfers<'a>(
        &'a self,
        ids: &'a wire::Ids,
        lookup: PartialLookup,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<wire::Transfers, ServeError>> {
        Box::pin(async move {
            let stored = self.repeat_if_shard_added(call, move |directory| async move {
                self.read_available_records(&directory, ids, lookup, call).await
            });
            let found = to_client_views(self.router(), stored.await?, call.deadline).await?;
            Ok(encode_found_transfers(&found))
        })
    }

    /// Returns the payer's record of each id, preferring that of the required shard.
    async fn read_available_records(
        &self,
        directory: &Directory,
        ids: &wire::Ids,
        lookup: PartialLookup,
        call: &CallContext,
    ) -> Result<Vec<Option<Transfer>>, ServeError> {
        let required = lookup.required_slot.and_then(|slot| directory.shard_of_slot(slot));
        let mut shards = shards_of_home(directory, Home::Everywhere)?;
        shards.sort_by_key(|group| Some(*group) != required);
        let mut reads = Vec::with_capacity(shards.len());
        for group in shards {
            let read = self.read_part(directory, group, ShardQuery::Transfers(ids.clone()), call);
            reads.push(async move {
                if Some(group) == required {
                    return Some(read.await);
                }
                self.router().read_unless_shard_down((group, read)).await
            });
        }
        let mut found = vec![None; ids.ids.len()];
        for response in join_all(reads).await.into_iter().flatten() {
            for (merged, record) in found.iter_mut().zip(decode_records(response?, ids.ids.len())?) {
                *merged = merged.or(record.filter(is_payer_record));
            }
        }
        Ok(found)
    }
}
