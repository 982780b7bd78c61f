//! Queries, implemented by testing every record against every condition of the filter.

use crate::Model;
use crate::journal::recompute_balances;
use fen_book::{
    Account, AccountFilter, AccountFlags, AccountId, AccountWithReservations, BalancesAfterEntry,
    OpenPending, QueryFilter, TIMESTAMP_MAX, Timestamp, Transfer,
};

impl Model {
    /// Returns the transfers that debit or credit an account and match the filter.
    pub fn account_transfers(&self, filter: &AccountFilter) -> Vec<Transfer> {
        let results =
            self.accepted_transfers().filter(|transfer| matches_account_filter(filter, transfer)).collect();
        order_and_limit(results, filter.reversed, filter.limit)
    }

    /// Returns an account's balances after each transfer that [`Self::account_transfers`] returns. The result
    /// is empty for an account without `history`.
    pub fn account_balances(&self, filter: &AccountFilter) -> Vec<BalancesAfterEntry> {
        let keeps_history = self
            .account_as_opened(filter.account_id)
            .is_some_and(|account| account.flags.contains(AccountFlags::HISTORY));
        if !keeps_history {
            return Vec::new();
        }
        let mut lines = Vec::new();
        for (index, entry) in self.journal.iter().enumerate() {
            let Some(transfer) = entry.transfer() else { continue };
            if matches_account_filter(filter, transfer) {
                let balances = recompute_balances(filter.account_id, &self.journal[..=index]);
                lines.push(BalancesAfterEntry { timestamp: transfer.timestamp, balances });
            }
        }
        order_and_limit(lines, filter.reversed, filter.limit)
    }

    /// Returns an account's open reservations, oldest first.
    pub fn account_open_pendings(&self, id: AccountId) -> Vec<OpenPending> {
        let open = self.open_pendings().into_iter();
        open.filter(|pending| {
            pending.transfer.debit_account_id == id || pending.transfer.credit_account_id == id
        })
        .map(|pending| OpenPending {
            id: pending.transfer.id,
            amount: pending.transfer.amount,
            expires_at: pending.expires_at().unwrap_or_default(),
        })
        .collect()
    }

    /// Returns an account with its limit and open reservations.
    pub fn account_position(&self, id: AccountId) -> Option<AccountWithReservations> {
        let account = self.current_account(id)?;
        Some(AccountWithReservations {
            account,
            limit: self.account_limit(id),
            pendings: self.account_open_pendings(id),
        })
    }

    /// Returns the accounts that match the filter.
    pub fn query_accounts(&self, filter: &QueryFilter) -> Vec<Account> {
        let results = self
            .accounts
            .iter()
            .filter(|account| {
                in_time_range(account.timestamp, filter.timestamp_min, filter.timestamp_max)
                    && field_matches(filter.user_data_128, account.user_data_128)
                    && field_matches(filter.user_data_64, account.user_data_64)
                    && field_matches(filter.user_data_32, account.user_data_32)
                    && field_matches(filter.ledger, account.ledger.get())
                    && field_matches(filter.code, account.code.get())
            })
            .filter_map(|account| self.current_account(account.id))
            .collect();
        order_and_limit(results, filter.reversed, filter.limit)
    }

    /// Returns the transfers that match the filter.
    pub fn query_transfers(&self, filter: &QueryFilter) -> Vec<Transfer> {
        let results = self
            .accepted_transfers()
            .filter(|transfer| {
                in_time_range(transfer.timestamp, filter.timestamp_min, filter.timestamp_max)
                    && field_matches(filter.user_data_128, transfer.user_data_128)
                    && field_matches(filter.user_data_64, transfer.user_data_64)
                    && field_matches(filter.user_data_32, transfer.user_data_32)
                    && field_matches(filter.ledger, transfer.ledger.get())
                    && field_matches(filter.code, transfer.code.get())
            })
            .collect();
        order_and_limit(results, filter.reversed, filter.limit)
    }
}

fn matches_account_filter(filter: &AccountFilter, transfer: &Transfer) -> bool {
    let debited = filter.debits && transfer.debit_account_id == filter.account_id;
    let credited = filter.credits && transfer.credit_account_id == filter.account_id;
    (debited || credited)
        && in_time_range(transfer.timestamp, filter.timestamp_min, filter.timestamp_max)
        && field_matches(filter.user_data_128, transfer.user_data_128)
        && field_matches(filter.user_data_64, transfer.user_data_64)
        && field_matches(filter.user_data_32, transfer.user_data_32)
        && field_matches(filter.code, transfer.code.get())
}

/// Tests one field. A filter value of zero matches everything.
fn field_matches<T: Copy + Default + PartialEq>(expected: T, actual: T) -> bool {
    expected == T::default() || expected == actual
}

/// Tests a timestamp against a range. Zero means unbounded, and an out-of-range bound matches nothing.
fn in_time_range(timestamp: Timestamp, min: Timestamp, max: Timestamp) -> bool {
    min <= TIMESTAMP_MAX
        && max <= TIMESTAMP_MAX
        && (min.is_zero() || timestamp >= min)
        && (max.is_zero() || timestamp <= max)
}

fn order_and_limit<T>(mut results: Vec<T>, reversed: bool, limit: u32) -> Vec<T> {
    if reversed {
        results.reverse();
    }
    results.truncate(usize::try_from(limit).expect("a 32-bit limit fits in usize"));
    results
}
