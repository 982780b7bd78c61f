//! Account limits during a replay.
//!
//! The loans file contains every limit change. Without it, historical limits are unknown: an account is opened
//! with its final limit, which is lifted while its missing transfers are replayed and restored afterwards.
//!
//! **Invariants.** A replay that finds every row present lifts no limit. A lifted limit is recognised by its
//! value, so a replay also restores those that an interrupted one left behind.

use super::rows::ExportedRows;
use crate::error::ImportError;
use crate::target::ImportTarget;
use fen_book::home::{Home, home};
use fen_book::non_money::LIMIT_CODE;
use fen_book::{AccountId, Amount, EVENTS_MAX, LimitChange, SetLimitStatus, Transfer};
use fen_connection::ConnectionError;
use fen_ledger::feed::CHANGES_MAX;
use fen_ledger::{Change, FeedRequest, Ledger};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::Path;

/// The temporary limit of an account while its transfers are replayed.
const OVERDRAFT_LIMIT_DURING_REPLAY: Amount = Amount::new(u128::MAX >> 1);

/// The number of limit changes in a ledger's history, by account.
pub(super) type LimitChangeCounts = HashMap<AccountId, u64>;

/// The exported limits that a replay may have to lift.
#[derive(Default)]
pub(super) struct ExportedLimits {
    /// The line and the exported limit of each account.
    by_account: BTreeMap<AccountId, (u64, Amount)>,
    /// The accounts whose limit this replay has lifted.
    lifted: HashSet<AccountId>,
}

impl ExportedLimits {
    pub(super) fn read_from(accounts: &Path) -> Result<Self, ImportError> {
        let mut limits = Self::default();
        let mut rows = ExportedRows::open(accounts)?;
        while let Some(record) = rows.next()? {
            let exported = rows.parse_account(&record)?;
            let limit = Amount::new(exported.limit);
            if !limit.is_zero() && limit < OVERDRAFT_LIMIT_DURING_REPLAY {
                limits.by_account.insert(exported.account.id, (exported.line, limit));
            }
        }
        Ok(limits)
    }

    /// Lifts the limits of the accounts of those transfers that the ledger does not have.
    pub(super) fn lift_for(&mut self, target: &ImportTarget, batch: &[Transfer]) -> Result<(), ImportError> {
        let sides = |transfer: &Transfer| [transfer.debit_account_id, transfer.credit_account_id];
        let is_in_force = |id: &AccountId| self.by_account.contains_key(id) && !self.lifted.contains(id);
        // Posting or voiding a reservation cannot exceed a limit.
        let limited: Vec<&Transfer> = batch
            .iter()
            .filter(|transfer| transfer.pending_id.is_zero() && sides(transfer).iter().any(is_in_force))
            .collect();
        if limited.is_empty() {
            return Ok(());
        }
        let found = target.transfers(limited.iter().map(|transfer| transfer.id).collect())?;
        let missing = limited.into_iter().zip(found).filter(|(_, found)| found.is_none());
        let accounts: BTreeSet<AccountId> =
            missing.flat_map(|(transfer, _)| sides(transfer)).filter(is_in_force).collect();
        let changes: Vec<LimitChange> = accounts
            .into_iter()
            .map(|account_id| LimitChange { account_id, limit: OVERDRAFT_LIMIT_DURING_REPLAY })
            .collect();
        for changes in changes.chunks(EVENTS_MAX) {
            // If a change is rejected, any transfer that depends on it is rejected and reported.
            for (change, status) in changes.iter().zip(target.set_limits(changes)?) {
                if status == SetLimitStatus::Set.name() {
                    self.lifted.insert(change.account_id);
                }
            }
        }
        Ok(())
    }

    /// Sets every lifted limit to its exported value. Returns the line and status of each rejected change.
    pub(super) fn restore(&self, target: &ImportTarget) -> Result<Vec<(u64, String)>, ImportError> {
        // A cluster with several shards fails a request that limits one of the bank's own accounts. They are
        // sent last and separately, so that they cannot keep a customer's limit lifted.
        let (own, customers): (Vec<_>, Vec<_>) = self
            .by_account
            .iter()
            .map(|(&account_id, &(line, limit))| (line, LimitChange { account_id, limit }))
            .partition(|(_, change)| is_on_every_shard(change.account_id));
        let mut rejections = Vec::new();
        for batch in customers.chunks(EVENTS_MAX).chain(own.chunks(EVENTS_MAX)) {
            let positions = target.positions(batch.iter().map(|(_, change)| change.account_id).collect())?;
            let (lines, changes): (Vec<u64>, Vec<LimitChange>) = batch
                .iter()
                .zip(positions)
                .filter(|(_, position)| {
                    position.as_ref().is_some_and(|position| position.limit == OVERDRAFT_LIMIT_DURING_REPLAY)
                })
                .map(|(exported, _)| *exported)
                .unzip();
            let statuses = lines.into_iter().zip(target.set_limits(&changes)?);
            rejections.extend(statuses.filter(|(_, status)| status.as_str() != SetLimitStatus::Set.name()));
        }
        Ok(rejections)
    }
}

/// Returns whether an account is one of the bank's own, which span all shards.
pub(super) fn is_on_every_shard(id: AccountId) -> bool {
    home(id) == Home::Everywhere
}

/// Adds to an error's remedy that limits are still lifted.
pub(super) fn with_lifted_limits_warning(error: ImportError) -> ImportError {
    let warning = "overdraft limits could not be restored, and accounts may be overdrawn without limit until \
                   the import is repeated successfully";
    let help = error.help.as_ref().map_or_else(|| warning.to_owned(), |help| format!("{help}; {warning}"));
    error.with_help(help)
}

/// Counts the limit changes in a ledger's history. A limit change has no id, so a repeated import recognises
/// the applied ones by their number.
pub(super) fn count_limit_changes(ledger: &Ledger) -> Result<LimitChangeCounts, ImportError> {
    let mut counts = LimitChangeCounts::new();
    let mut request = FeedRequest { limit: CHANGES_MAX, ..FeedRequest::default() };
    loop {
        let page = ledger.feed(&request).map_err(ConnectionError::from)?;
        for (_, change) in &page.changes {
            if let Change::Applied(record) = change
                && record.code.get() == LIMIT_CODE
            {
                *counts.entry(AccountId::new(record.about)).or_default() += 1;
            }
        }
        if page.is_end {
            return Ok(counts);
        }
        request.from = page.next;
    }
}
