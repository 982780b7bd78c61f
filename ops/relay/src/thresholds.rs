//! Balance thresholds ("marks"): detects the transfer that moves a balance across one.
//!
//! No state is persisted. The balance after a transfer comes from its line in the account's statement, which the
//! account's own shard serves. The feed cannot supply it: a cross-shard payment is reported by the payer's shard, in
//! no particular order with the payee's other transfers. Threshold events therefore depend only on history and are
//! identical on redelivery.

use crate::config::{BalanceThreshold, ThresholdConfig};
use fen_api::{Client, ClientError};
use fen_book::movement::Movement;
use fen_ledger::{
    AccountId, Amount, Balances, Direction, Period, Statement, StatementLine, StatementQuery, Timestamp,
    Transfer, TransferId,
};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The page size for statements. At most two pages are cached for each account.
const STATEMENT_LINES_PER_READ: u32 = 256;

/// A transfer's id and payer. Payers on different shards can use the same id.
type TransferKey = (TransferId, AccountId);

/// An account's balance (posted credits minus posted debits) after some of its transfers.
type BalancesByTransfer = BTreeMap<TransferKey, i128>;

/// The thresholds, and the most recently read balances of their accounts.
#[derive(Clone)]
pub(crate) struct ThresholdTracker {
    client: Client,
    thresholds: Vec<(String, BalanceThreshold)>,
    balances: BTreeMap<AccountId, BalancesByTransfer>,
}

/// A threshold that a balance has crossed.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct CrossedThreshold {
    pub(crate) name: String,
    pub(crate) threshold: BalanceThreshold,
    pub(crate) balance: i128,
}

/// The result of evaluating the thresholds for one transfer.
#[derive(Default)]
pub(crate) struct ThresholdOutcome {
    pub(crate) crossed: Vec<CrossedThreshold>,
    /// The reason, if thresholds were skipped because the transfer's statement line is unreadable.
    pub(crate) gap_reason: Option<String>,
}

/// The result of searching a statement for a transfer.
#[derive(PartialEq, Eq, Debug)]
enum StatementSearch {
    /// The balances after the transfer and its neighbours.
    Found(BalancesByTransfer),
    Absent,
    /// The transfer is not in the readable history. Holds the first of the statement's faults.
    Unreadable(Arc<str>),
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

    /// Returns the thresholds that a transfer's accounts crossed with it. Safe to retry after an error.
    pub(crate) async fn apply_transfer(
        &mut self,
        record: &Transfer,
    ) -> Result<ThresholdOutcome, ClientError> {
        let delta = saturating_to_i128(
            Movement::from_flags_and_amounts(record.flags, record.amount, Amount::default()).posted,
        );
        let mut outcome = ThresholdOutcome::default();
        for (account, delta) in [(record.debit_account_id, -delta), (record.credit_account_id, delta)] {
            if delta == 0 || self.thresholds.iter().all(|(_, level)| level.account != account.get()) {
                continue;
            }
            let (key, balances) = (transfer_key(record), self.balances.entry(account).or_default());
            if !balances.contains_key(&key) {
                let client = &self.client;
                let read = move |request: StatementQuery, after: String| async move {
                    client.statement(&request, &after).await
                };
                match search_statement(read, account, record).await? {
                    StatementSearch::Found(found) => *balances = found,
                    StatementSearch::Absent => {}
                    StatementSearch::Unreadable(fault) => {
                        outcome.gap_reason = Some(format!(
                            "the balance thresholds of account {account} were skipped for transfer {}: {fault}",
                            record.id
                        ));
                        continue;
                    }
                }
            }
            if let Some(&after) = balances.get(&key) {
                let before = after.saturating_sub(delta);
                outcome.crossed.extend(crossed_thresholds(&self.thresholds, account.get(), before, after));
            } else {
                tracing::warn!(
                    account = %account,
                    transfer = %record.id,
                    "skipping the balance thresholds for a transfer that is not in the account's statement"
                );
            }
        }
        Ok(outcome)
    }
}

/// Searches an account's statement for a transfer. `read` returns the page after a cursor, and the next cursor.
///
/// The payee's line of a cross-shard payment has a timestamp from another clock, so the search proceeds from the
/// record's timestamp in both directions. That line is written before the payer's record, which the feed reports.
async fn search_statement<F: Future<Output = Result<Option<(Statement, Option<String>)>, ClientError>>>(
    read: impl Fn(StatementQuery, String) -> F,
    account_id: AccountId,
    record: &Transfer,
) -> Result<StatementSearch, ClientError> {
    const MISSING: &str = "the statement of an account with a balance threshold is missing";
    let query = |direction, min, max| StatementQuery {
        account_id,
        period: Period::Stamps { min, max },
        direction,
        after: None,
        limit: STATEMENT_LINES_PER_READ,
    };
    let mut reads = VecDeque::from([
        (query(Direction::OldestFirst, record.timestamp, Timestamp::ZERO), String::new()),
        (query(Direction::NewestFirst, Timestamp::ZERO, record.timestamp), String::new()),
    ]);
    let (mut previous_page, mut fault) = (BalancesByTransfer::new(), None);
    while let Some((request, after)) = reads.pop_front() {
        let (page, next) = read(request, after).await?.ok_or(ClientError::Garbled(MISSING))?;
        let mut balances: BalancesByTransfer = page.lines.iter().map(balance_after_line).collect();
        if balances.contains_key(&transfer_key(record)) {
            balances.append(&mut previous_page);
            return Ok(StatementSearch::Found(balances));
        }
        previous_page = balances;
        fault = fault.or(page.faults.into_iter().next());
        reads.extend(next.map(|next| (request, next)));
    }
    Ok(fault.map_or(StatementSearch::Absent, StatementSearch::Unreadable))
}

fn transfer_key(record: &Transfer) -> TransferKey {
    (record.id, record.debit_account_id)
}

fn balance_after_line(line: &StatementLine) -> (TransferKey, i128) {
    let Balances { credits_posted, debits_posted, .. } = line.balances;
    (transfer_key(&line.transfer), saturating_to_i128(credits_posted) - saturating_to_i128(debits_posted))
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

    #[tokio::test]
    async fn corrupt_statement_is_not_an_error_to_retry() {
        let fault: Arc<str> = Arc::from("block 3 is corrupt");
        let page = Statement {
            account: fen_book::Account::default(),
            opening: None,
            closing: None,
            lines: Vec::new(),
            next: None,
            faults: vec![Arc::clone(&fault)],
        };
        let read = |_: StatementQuery, _: String| std::future::ready(Ok(Some((page.clone(), None))));
        let found = search_statement(read, AccountId::new(5), &Transfer::default()).await.unwrap();
        assert_eq!(found, StatementSearch::Unreadable(fault));
    }
}
