//! Balance thresholds ("marks"): detects the transfer that moves a balance across one.
//!
//! No state is persisted. The balance before an account's first transfer in the stream comes from its
//! statement, and later transfers are added to it. Threshold events therefore depend only on history and are
//! identical on redelivery.

use crate::config::{BalanceThreshold, ThresholdConfig};
use fen_api::{Client, ClientError};
use fen_book::movement::Movement;
use fen_ledger::{AccountId, Amount, Direction, Period, StatementQuery, Timestamp, Transfer};
use std::collections::BTreeMap;

/// The thresholds and, where known, the shard and running balance of their accounts.
#[derive(Clone)]
pub(crate) struct ThresholdTracker {
    client: Client,
    thresholds: Vec<(String, BalanceThreshold)>,
    balances: BTreeMap<u128, (u32, i128)>,
}

/// A threshold that a balance has crossed.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct CrossedThreshold {
    pub(crate) name: String,
    pub(crate) threshold: BalanceThreshold,
    pub(crate) balance: i128,
}

fn saturating_to_i128(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap_or(i128::MAX)
}

/// Returns the thresholds of an account that are crossed between two balances.
fn crossed_thresholds(
    marks: &[(String, BalanceThreshold)],
    account: u128,
    before: i128,
    after: i128,
) -> Vec<CrossedThreshold> {
    let of_account = marks.iter().filter(|(_, level)| level.account == account);
    let crossed_thresholds =
        of_account.filter(|(_, level)| !level.is_breached_by(before) && level.is_breached_by(after));
    crossed_thresholds
        .map(|(name, level)| CrossedThreshold { name: name.clone(), threshold: *level, balance: after })
        .collect()
}

impl ThresholdTracker {
    /// Creates a tracker for one event stream.
    pub(crate) fn new(client: Client, marks: &[ThresholdConfig]) -> Self {
        let marks = marks.iter().filter_map(|mark| Some((mark.name.clone(), mark.parse_threshold().ok()?)));
        Self { client, thresholds: marks.collect(), balances: BTreeMap::new() }
    }

    /// Applies a transfer and returns the thresholds that its accounts crossed. Safe to retry after an error.
    pub(crate) async fn apply_transfer(
        &mut self,
        shard: u32,
        record: &Transfer,
    ) -> Result<Vec<CrossedThreshold>, ClientError> {
        let delta = saturating_to_i128(
            Movement::from_flags_and_amounts(record.flags, record.amount, Amount::default()).posted,
        );
        let sides = [(record.debit_account_id.get(), -delta), (record.credit_account_id.get(), delta)];
        let is_marked = |account: u128| self.thresholds.iter().any(|(_, level)| level.account == account);
        let sides: Vec<_> =
            sides.into_iter().filter(|(account, delta)| *delta != 0 && is_marked(*account)).collect();
        let mut crossed = Vec::new();
        let mut balances = Vec::new();
        for (account, delta) in sides {
            let balance_before = match self.balances.get(&account) {
                Some((known_shard, balance)) if *known_shard == shard => *balance,
                _ => self.balance_before(account, record.timestamp).await?,
            };
            let after = balance_before.saturating_add(delta);
            crossed.extend(crossed_thresholds(&self.thresholds, account, balance_before, after));
            balances.push((account, (shard, after)));
        }
        self.balances.extend(balances);
        Ok(crossed)
    }

    /// Returns an account's balance (credits minus debits) just before a timestamp.
    async fn balance_before(&self, account: u128, timestamp: Timestamp) -> Result<i128, ClientError> {
        let max = Timestamp::new(timestamp.get().saturating_sub(1));
        let request = StatementQuery {
            account_id: AccountId::new(account),
            period: Period::Stamps { min: max, max },
            direction: Direction::NewestFirst,
            after: None,
            limit: 1,
        };
        let closing = self.client.statement(&request, "").await?.and_then(|(statement, _)| statement.closing);
        let closing = closing.ok_or(ClientError::Garbled(
            "the statement of an account with a balance threshold has no closing balance",
        ))?;
        Ok(saturating_to_i128(closing.credits_posted) - saturating_to_i128(closing.debits_posted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threshold_fires_once_per_breach() {
        let level =
            BalanceThreshold { account: 5, ledger: 156, level_minor_units: 100, triggers_when_above: false };
        let marks =
            [("low".to_owned(), level), ("other".to_owned(), BalanceThreshold { account: 6, ..level })];
        let fired: Vec<bool> = [120, 99, 50, 100, 99]
            .windows(2)
            .map(|pair| !crossed_thresholds(&marks, 5, pair[0], pair[1]).is_empty())
            .collect();
        assert_eq!(fired, [true, false, false, true]);
    }
}
