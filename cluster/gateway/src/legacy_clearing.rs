//! The clearing turnover that a cluster reported before behaviour version 6.
//!
//! Up to [`Directory::last_gross_clearing_day`], the trial balance counts both records of a cross-shard transfer, so the
//! clearing accounts have a turnover. Later transfers count once, from payer to payee. A trial balance is cumulative, so
//! every later one carries the turnover of that day forward, and the difference of two is the movement between them.
//!
//! **Cost.** Once that day is closed it never changes, so each gateway reads it from history once.

use super::{CallContext, Gateway};
use crate::all_shards::sum_bank_account_parts;
use fen_api::records::{u128_from_wire, u128_to_wire};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_book::clearing::is_clearing;
use fen_book::{AccountId, BusinessDate};
use fen_node::directory::Directory;
use std::collections::BTreeMap;

/// Clearing accounts by id, each summed over all shards.
pub(super) type ClearingAccounts = BTreeMap<u128, wire::Account>;

/// Removes the clearing accounts from the shards' parts of a trial balance, and sums each over all shards.
pub(super) fn take_clearing_accounts<'a>(
    parts: impl Iterator<Item = &'a mut wire::ShardGeneralLedger>,
) -> Result<ClearingAccounts, ServeError> {
    let mut accounts = ClearingAccounts::new();
    let is_part = |account: &mut wire::Account| is_clearing(AccountId::new(u128_from_wire(account.id)));
    for part in parts.flat_map(|part| part.own.extract_if(.., is_part)) {
        let id = u128_from_wire(part.id);
        let sum = accounts.get(&id).map_or(Ok(part), |other| sum_bank_account_parts(other, &part))?;
        accounts.insert(id, sum);
    }
    Ok(accounts)
}

impl Gateway {
    /// Returns the clearing accounts with the turnover that later trial balances carry forward. Each balances, because a
    /// transfer that was in transit at the end of the day counts on both sides.
    pub(super) async fn legacy_clearing_accounts(
        &self,
        directory: &Directory,
        call: &CallContext,
    ) -> Result<ClearingAccounts, ServeError> {
        let Some(day) = directory.last_gross_clearing_day.filter(|_| directory.shards.len() > 1) else {
            return Ok(ClearingAccounts::new());
        };
        if let Some(accounts) = self.legacy_clearing_cache.get() {
            return Ok(accounts.clone());
        }
        // The day of the upgrade may still be open, and a replica may not have closed it yet.
        let is_final = !call.allows_replica_reads
            && self.day_end_status(call).await?.business_date > Some(BusinessDate::new(day));
        let mut parts = self.past_general_ledger_parts(directory, day, call).await?;
        let mut accounts = take_clearing_accounts(parts.iter_mut().map(|(_, part)| part))?;
        for account in accounts.values_mut() {
            let turnover = u128_from_wire(account.debits_posted).max(u128_from_wire(account.credits_posted));
            (account.debits_posted, account.credits_posted) =
                (u128_to_wire(turnover), u128_to_wire(turnover));
            (account.debits_pending, account.credits_pending) = (None, None);
        }
        if is_final {
            self.legacy_clearing_cache.get_or_init(|| accounts.clone());
        }
        Ok(accounts)
    }
}
