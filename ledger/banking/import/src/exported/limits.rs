//! Account limits during a replay.
//!
//! The loans file contains every limit change. Without it, historical limits are unknown, so an account is opened with
//! its final limit, and an export whose transfers exceed that limit is rejected before anything is written.

use super::LISTED_REJECTIONS_MAX;
use super::rows::ExportedRows;
use crate::error::{ImportError, InputError};
use fen_book::home::{Home, home};
use fen_book::non_money::LIMIT_CODE;
use fen_book::{AccountFlags, AccountId, Transfer, TransferFlags, TransferId};
use fen_connection::ConnectionError;
use fen_ledger::feed::CHANGES_MAX;
use fen_ledger::{Change, FeedRequest, Ledger};
use std::collections::{BTreeMap, HashMap};
use std::path::Path;

/// The number of limit changes in a ledger's history, by account.
pub(super) type LimitChangeCounts = HashMap<AccountId, u64>;

/// The use that an account with a balance flag has made of its limit, in minor units.
#[derive(Default)]
struct LimitUse {
    line: u64,
    exported_limit: u128,
    /// Whether the flag bounds the debits. Otherwise it bounds the credits.
    bounds_debits: bool,
    /// The posted and reserved total of the bounded side.
    spent: u128,
    /// The posted total of the other side.
    received: u128,
    needed_limit: u128,
}

impl LimitUse {
    /// Applies one side of a transfer. `released` is the amount of the reservation that it ends.
    fn apply(&mut self, transfer: &Transfer, is_debit: bool, released: u128) {
        let is_void = transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER);
        let amount = if is_void { 0 } else { transfer.amount.get() };
        if is_debit == self.bounds_debits {
            self.spent = self.spent.saturating_sub(released).saturating_add(amount);
            self.needed_limit = self.needed_limit.max(self.spent.saturating_sub(self.received));
        } else if !transfer.flags.contains(TransferFlags::PENDING) {
            self.received = self.received.saturating_add(amount);
        }
    }
}

/// Rejects an export in which an account was once overdrawn by more than its final limit.
pub(super) fn check_final_limits_suffice(accounts: &Path, transfers: &Path) -> Result<(), ImportError> {
    let mut uses = read_bounded_accounts(accounts)?;
    let mut reserved: HashMap<TransferId, u128> = HashMap::new();
    let mut rows = ExportedRows::open(transfers)?;
    while let Some(record) = rows.next()? {
        let transfer = rows.parse_transfer(&record)?.transfer;
        if transfer.flags.contains(TransferFlags::PENDING) {
            reserved.insert(transfer.id, transfer.amount.get());
        }
        let released = reserved.remove(&transfer.pending_id).unwrap_or_default();
        for (account, is_debit) in [(transfer.debit_account_id, true), (transfer.credit_account_id, false)] {
            if let Some(used) = uses.get_mut(&account) {
                used.apply(&transfer, is_debit, released);
            }
        }
    }
    uses.retain(|_, used| used.needed_limit > used.exported_limit);
    if uses.is_empty() {
        return Ok(());
    }
    let listed = uses.iter().take(LISTED_REJECTIONS_MAX);
    let listed = listed.map(|(id, used)| (*id, used.line, used.needed_limit, used.exported_limit)).collect();
    Err(ImportError::in_file(accounts, InputError::FinalLimitsExceeded(uses.len(), listed))
    .with_help(
        "import into a directory, together with the file from `fen export --what loans`, which has the earlier \
         limits; or raise these limits in the accounts file, and lower them again after the import",
    ))
}

fn read_bounded_accounts(path: &Path) -> Result<BTreeMap<AccountId, LimitUse>, ImportError> {
    let mut uses = BTreeMap::new();
    let mut rows = ExportedRows::open(path)?;
    while let Some(record) = rows.next()? {
        let exported = rows.parse_account(&record)?;
        let flags = exported.account.flags;
        let bounds_debits = flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        if bounds_debits || flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS) {
            let (line, exported_limit) = (exported.line, exported.limit);
            uses.insert(
                exported.account.id,
                LimitUse { line, exported_limit, bounds_debits, ..LimitUse::default() },
            );
        }
    }
    Ok(uses)
}

/// Returns whether an account is one of the bank's own, which span all shards.
pub(super) fn is_on_every_shard(id: AccountId) -> bool {
    home(id) == Home::Everywhere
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
