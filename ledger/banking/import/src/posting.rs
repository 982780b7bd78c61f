//! Posts validated rows to the ledger in batches. Accounts are opened on the date of their first row, and
//! rows become transfers timestamped on their own date. If the rows are accounts, each is opened on its date.
//!
//! **Invariants.** The timestamp of a row posted on its own date depends only on the file and its mapping,
//! never on the clock or on an earlier import's progress. A repeated, resumed or replayed import therefore
//! produces a byte-identical ledger. A row dated before the ledger's latest entry is booked after that entry
//! ([`super::timestamps`]). An existing row is recognised by its id and date; the same key with a different
//! date is a different row, and is reported. A row that the ledger rejected earlier is retried under a new id
//! derived from the consumed one.
//!
//! **Limits.** 10^9 new accounts and 8.6 * 10^13 rows per day.

mod existing;
mod leading_zeros;

use crate::accounts::ImportedAccounts;
use crate::error::{ImportError, InputError, UsageError};
use crate::key::ZeroPadding;
use crate::mapping::{ImportedKind, Mapping};
use crate::row::ResolvedRow;
use crate::row_ids::{AlternativeIds, RowId};
use crate::target::ImportTarget;
use crate::timestamps::{OriginalDateField, TimestampGenerator, timestamp_after};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Code, CreateAccountStatus, CreateTransferStatus, EVENTS_MAX,
    LedgerCode, Timestamp, Transfer, TransferFlags, TransferId,
};
use std::collections::{HashMap, HashSet};

/// Maximum number of rejected or duplicate rows listed in the output. All of them are counted.
const LISTED_UNPOSTED_ROWS_MAX: usize = 1_000;

/// Maximum number of retries of a rejected row, across all imports. The search for a row reads this many retry ids even
/// if the ledger does not report them as consumed, so each costs one more lookup for every new row.
const RETRIES_MAX: u16 = 9;

/// The outcome counts of the rows.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PostingCounts {
    /// Rows posted by this import.
    pub created: u64,
    /// Rows that were already in the ledger.
    pub already_posted: u64,
    /// Posted rows that were booked after their own date, because the ledger had later entries.
    pub booked_late: u64,
    /// Rows omitted because another row has the same key.
    pub duplicates: u64,
    /// Rows rejected by the ledger.
    pub rejected: u64,
    /// Accounts opened by this import, including the bank's own.
    pub accounts_opened: u64,
    /// The first rejected and duplicate rows.
    pub unposted_samples: Vec<UnpostedRow>,
}

/// A row that was not posted, and the reason.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize)]
pub struct UnpostedRow {
    /// The 1-based row number.
    pub row: u64,
    /// The line on which the row starts.
    pub line: u64,
    /// The cells of the row's key.
    pub key: Box<str>,
    /// The status returned by the ledger.
    pub status: &'static str,
}

/// A row that is being posted.
struct QueuedRow {
    row_number: u64,
    line: u64,
    day: u32,
    key: Box<str>,
    /// Other ids that the row may have in the ledger.
    alternative_ids: Option<Box<AlternativeIds>>,
    /// The number of consumed ids under which this import has sent the row.
    retry_count: u16,
}

/// A transfer and the row that it comes from.
type QueuedTransfer = (Transfer, QueuedRow);

/// Collects rows into batches and posts them.
pub(crate) struct BatchPoster<'a> {
    ledger: &'a ImportTarget,
    mapping: &'a Mapping,
    customer_flags: AccountFlags,
    /// Whether the ledger may accept an id a second time: a transfer id is unique only within a shard.
    may_have_several_shards: bool,
    /// Whether a row may be in the ledger under a retry id: the ledger had history, or this import has retried a row.
    may_have_retried_rows: bool,
    batch_size: usize,
    rows_to_skip: u64,
    rows_seen: u64,
    timestamps: TimestampGenerator,
    original_date_field: OriginalDateField,
    opened_account_ids: HashSet<u128>,
    account_names: HashMap<u128, String>,
    accounts: Vec<Account>,
    transfers: Vec<QueuedTransfer>,
    queued_account_rows: Vec<(Account, QueuedRow)>,
    /// Rows to retry: under their next id if the previous one is consumed, or after another row with the same id.
    retries: Vec<QueuedTransfer>,
    /// The zero paddings found so far in rows that are in the ledger.
    known_zero_paddings: Vec<ZeroPadding>,
    /// Transfer ids claimed by rows of this import, as their own or as an alternative id. No other row may
    /// match them.
    claimed_transfer_ids: HashSet<TransferId>,
    padding_lookups_left: usize,
    counts: PostingCounts,
}

impl<'a> BatchPoster<'a> {
    /// Creates a poster. The first `rows_to_skip` rows are known to be in the ledger already.
    pub(crate) fn new(
        ledger: &'a ImportTarget,
        mapping: &'a Mapping,
        batch_size: usize,
        rows_to_skip: u64,
    ) -> Result<Self, ImportError> {
        let batch_size = batch_size.clamp(1, EVENTS_MAX);
        let latest = ledger.latest_timestamps()?;
        Ok(Self {
            ledger,
            mapping,
            customer_flags: account_flags(&mapping.account.flags)?,
            may_have_several_shards: ledger.may_have_several_shards(),
            may_have_retried_rows: latest.requires_current_time || latest.transfers > Timestamp::ZERO,
            batch_size,
            rows_to_skip,
            rows_seen: 0,
            timestamps: TimestampGenerator::new(latest),
            original_date_field: OriginalDateField::smallest_unused_field(&mapping.user_data),
            opened_account_ids: HashSet::new(),
            account_names: HashMap::new(),
            accounts: Vec::new(),
            transfers: Vec::with_capacity(batch_size),
            queued_account_rows: Vec::new(),
            retries: Vec::new(),
            known_zero_paddings: Vec::new(),
            claimed_transfer_ids: HashSet::new(),
            padding_lookups_left: leading_zeros::ZERO_PADDING_LOOKUPS_MAX,
            counts: PostingCounts { already_posted: rows_to_skip, ..PostingCounts::default() },
        })
    }

    /// Returns whether the ledger has history that rows may already be part of.
    pub(crate) fn has_history(&self) -> bool {
        self.timestamps.latest_in_ledger.requires_current_time
            || self.timestamps.latest_in_ledger.transfers > Timestamp::ZERO
    }

    /// Returns the outcome counts so far.
    pub(crate) fn outcome_counts(&self) -> &PostingCounts {
        &self.counts
    }

    /// Adds the next row. Returns `true` if that completed a batch and the batch has been posted.
    pub(crate) fn push(
        &mut self,
        row: &ResolvedRow,
        id: RowId,
        accounts: &ImportedAccounts,
    ) -> Result<bool, ImportError> {
        self.timestamps.set_day(row.day);
        match self.mapping.record_kind {
            ImportedKind::Transfers if id.is_duplicate => {
                self.counts.count_outcome(RowOutcome::Duplicate, QueuedRow::from_row(row), "exists");
            }
            ImportedKind::Transfers => self.push_transfer(row, id, accounts),
            ImportedKind::Accounts => self.push_account(row, accounts)?,
        }
        let is_full = self.transfers.len() + self.queued_account_rows.len() >= self.batch_size;
        if is_full {
            self.flush()?;
        }
        Ok(is_full)
    }

    /// Adds an account row. The bank's own accounts of its ledger are opened first, so that they are the
    /// oldest.
    fn push_account(&mut self, row: &ResolvedRow, accounts: &ImportedAccounts) -> Result<(), ImportError> {
        let imported = accounts.get(row.account_index);
        let mapping = self.mapping;
        for rule in &mapping.contra {
            let id = derive_contra_account_id(imported.ledger, rule.number);
            if !self.opened_account_ids.contains(&id) {
                self.flush()?;
                self.queue_account_opening(id, imported.ledger, rule.code, AccountFlags::NONE, &rule.name);
                self.flush()?;
            }
        }
        if !self.opened_account_ids.insert(imported.id) {
            self.counts.count_outcome(RowOutcome::Duplicate, QueuedRow::from_row(row), "exists");
            return Ok(());
        }
        let timestamp = self.timestamps.next_account_timestamp();
        self.rows_seen += 1;
        if self.rows_seen > self.rows_to_skip {
            let account = Account {
                user_data_128: row.user_data.0,
                user_data_64: row.user_data.1,
                user_data_32: row.user_data.2,
                ..imported_account(imported.id, imported.ledger, row.code, self.customer_flags, timestamp)
            };
            self.queued_account_rows.push((account, QueuedRow::from_row(row)));
        }
        Ok(())
    }

    fn push_transfer(&mut self, row: &ResolvedRow, row_id: RowId, accounts: &ImportedAccounts) {
        let imported = accounts.get(row.account_index);
        let rule = &self.mapping.contra[row.contra_rule_index as usize];
        let contra = derive_contra_account_id(imported.ledger, rule.number);
        self.queue_account_opening(contra, imported.ledger, rule.code, AccountFlags::NONE, &rule.name);
        self.queue_account_opening(
            imported.id,
            imported.ledger,
            self.mapping.account.code,
            self.customer_flags,
            &imported.name,
        );
        let (debit, credit) = if row.amount < 0 { (imported.id, contra) } else { (contra, imported.id) };
        let timestamp = self.timestamps.next_transfer_timestamp();
        self.rows_seen += 1;
        if self.rows_seen <= self.rows_to_skip {
            return;
        }
        let transfer = Transfer {
            id: TransferId::new(row_id.id),
            debit_account_id: AccountId::new(debit),
            credit_account_id: AccountId::new(credit),
            amount: Amount::new(row.amount.unsigned_abs()),
            user_data_128: row.user_data.0,
            user_data_64: row.user_data.1,
            user_data_32: row.user_data.2,
            ledger: LedgerCode::new(imported.ledger),
            code: Code::new(row.code),
            flags: TransferFlags::IMPORTED,
            timestamp,
            ..Transfer::default()
        };
        self.transfers
            .push((transfer, QueuedRow { alternative_ids: row_id.alternatives, ..QueuedRow::from_row(row) }));
    }

    /// Posts the collected rows, opening accounts before the transfers that need them.
    pub(crate) fn flush(&mut self) -> Result<(), ImportError> {
        self.flush_account_rows()?;
        for batch in std::mem::take(&mut self.accounts).chunks(self.batch_size) {
            let statuses = self.open_accounts(batch.to_vec())?;
            for (account, (status, _)) in batch.iter().zip(statuses) {
                if status == CreateAccountStatus::Created {
                    self.counts.accounts_opened += 1;
                } else if !exists_in_same_ledger(status) {
                    return Err(self.account_rejected(account, status));
                }
            }
        }
        let mut requested = std::mem::take(&mut self.transfers);
        while !requested.is_empty() {
            let new = self.skip_already_posted(requested)?;
            let new = self.skip_rows_posted_zero_padded(new)?;
            let new = self.defer_conflicting_rows(new);
            let overtaken = self.post_with_timestamps(new)?;
            self.post_with_current_timestamps(overtaken)?;
            requested = std::mem::take(&mut self.retries);
        }
        Ok(())
    }

    /// Counts a row as rejected or, if its id was consumed by an earlier rejection, retries it under the next
    /// id, since the cause may be gone.
    fn reject_or_retry(&mut self, (transfer, pending): QueuedTransfer, status: CreateTransferStatus) {
        // No shard has a transfer with the id, so another payer has it only from a rejected attempt.
        let consumed = [CreateTransferStatus::IdAlreadyFailed, CreateTransferStatus::IdUsedByAnotherPayer];
        if !consumed.contains(&status) || pending.retry_count >= RETRIES_MAX {
            self.counts.count_outcome(RowOutcome::Rejected, pending, status.name());
            return;
        }
        self.may_have_retried_rows = true;
        let id = TransferId::new(RowId::retry_id(transfer.id.get()));
        let pending = QueuedRow { alternative_ids: None, retry_count: pending.retry_count + 1, ..pending };
        self.retries.push((Transfer { id, ..transfer }, pending));
    }

    /// Opens the accounts that are themselves rows.
    fn flush_account_rows(&mut self) -> Result<(), ImportError> {
        let (accounts, pending): (Vec<Account>, Vec<QueuedRow>) = self.queued_account_rows.drain(..).unzip();
        let statuses = self.open_accounts(accounts)?;
        for (pending, (status, is_late)) in pending.into_iter().zip(statuses) {
            let row_outcome = match status == CreateAccountStatus::Created {
                true => RowOutcome::Created,
                false if status == CreateAccountStatus::Exists => RowOutcome::AlreadyExists,
                false => RowOutcome::Rejected,
            };
            self.counts.accounts_opened += u64::from(row_outcome == RowOutcome::Created);
            self.counts.booked_late += u64::from(row_outcome == RowOutcome::Created && is_late);
            self.counts.count_outcome(row_outcome, pending, status.name());
        }
        Ok(())
    }

    /// Opens accounts, each on its own date or as soon after as the ledger allows. Returns each status and
    /// whether the account was late.
    fn open_accounts(
        &mut self,
        mut accounts: Vec<Account>,
    ) -> Result<Vec<(CreateAccountStatus, bool)>, ImportError> {
        let is_late = self.adjust_account_timestamps(&mut accounts)?;
        let outcomes = self.ledger.create_accounts(&accounts)?;
        let mut statuses = Vec::with_capacity(accounts.len());
        for ((account, outcome), is_late) in accounts.iter().zip(outcomes).zip(is_late) {
            let (mut status, mut timestamp) = (outcome.status, account.timestamp);
            let is_overtaken = status == CreateAccountStatus::ImportedEventTimestampMustNotRegress;
            if is_overtaken {
                // Another client opened accounts in the meantime, or a transfer has this timestamp, so open
                // the account at the current time.
                let flags = account.flags.without(AccountFlags::IMPORTED);
                let at_current_time = Account { flags, timestamp: Timestamp::ZERO, ..*account };
                for outcome in self.ledger.create_accounts(&[at_current_time])? {
                    (status, timestamp) = (outcome.status, outcome.timestamp);
                }
            }
            if status == CreateAccountStatus::Created {
                let until = &mut self.timestamps.latest_in_ledger;
                until.accounts = until.accounts.max(timestamp);
                if is_late || is_overtaken {
                    // The account's rows must be booked after it.
                    until.transfers = until.transfers.max(timestamp);
                }
            }
            statuses.push((status, is_late || is_overtaken));
        }
        Ok(statuses)
    }

    /// Moves the timestamps of new accounts past the ledger's latest one where necessary. Returns which
    /// accounts were late.
    fn adjust_account_timestamps(&self, accounts: &mut [Account]) -> Result<Vec<bool>, ImportError> {
        let mut last = self.timestamps.latest_in_ledger.accounts;
        let overtaken = accounts.iter().filter(|account| account.timestamp <= last);
        let ids: Vec<AccountId> = overtaken.map(|account| account.id).collect();
        let lookup_transfers =
            if ids.is_empty() { Vec::new() } else { self.ledger.accounts_per_shard(&ids)? };
        let lookup_transfers: HashSet<AccountId> =
            lookup_transfers.into_iter().flatten().map(|account| account.id).collect();
        let timestamp = |account: &mut Account| {
            let is_late = account.timestamp <= last && !lookup_transfers.contains(&account.id);
            if !lookup_transfers.contains(&account.id) {
                account.timestamp = account.timestamp.max(timestamp_after(last));
                last = account.timestamp;
            }
            is_late
        };
        Ok(accounts.iter_mut().map(timestamp).collect())
    }

    /// Posts rows on their own dates, or directly after the ledger's latest entry. Returns the rows that the
    /// ledger has overtaken in the meantime.
    fn post_with_timestamps(
        &mut self,
        requested: Vec<QueuedTransfer>,
    ) -> Result<Vec<QueuedTransfer>, ImportError> {
        if self.timestamps.latest_in_ledger.requires_current_time || requested.is_empty() {
            return Ok(requested);
        }
        let mut last = self.timestamps.latest_in_ledger.transfers;
        let with_valid_timestamp = |(transfer, pending): &QueuedTransfer| {
            let is_late = transfer.timestamp <= last;
            last = transfer.timestamp.max(timestamp_after(last));
            let transfer = Transfer { timestamp: last, ..*transfer };
            if is_late {
                self.original_date_field.store_original_date(transfer, pending.day)
            } else {
                transfer
            }
        };
        let transfers: Vec<Transfer> = requested.iter().map(with_valid_timestamp).collect();
        let outcomes = self.ledger.create_transfers(&transfers)?;
        let mut overtaken = Vec::new();
        for (((original, pending), transfer), outcome) in requested.into_iter().zip(transfers).zip(outcomes) {
            if needs_current_timestamp(outcome.status) {
                overtaken.push((original, pending));
                continue;
            }
            let booked = Transfer { timestamp: outcome.timestamp, ..transfer };
            let row_outcome = self.classify_status(outcome.status, &booked, pending.day);
            if row_outcome == RowOutcome::Rejected {
                self.reject_or_retry((original, pending), outcome.status);
                continue;
            }
            if row_outcome == RowOutcome::Created {
                self.timestamps.latest_in_ledger.transfers = transfer.timestamp;
                self.counts.booked_late += u64::from(transfer.timestamp != original.timestamp);
            }
            self.counts.count_outcome(row_outcome, pending, outcome.status.name());
        }
        Ok(overtaken)
    }

    /// Posts rows with timestamps assigned by the ledger, like ordinary transfers.
    fn post_with_current_timestamps(&mut self, requested: Vec<QueuedTransfer>) -> Result<(), ImportError> {
        if requested.is_empty() {
            return Ok(());
        }
        let at_current_time = |(transfer, pending): &QueuedTransfer| Transfer {
            flags: transfer.flags.without(TransferFlags::IMPORTED),
            timestamp: Timestamp::ZERO,
            ..self.original_date_field.store_original_date(*transfer, pending.day)
        };
        let transfers: Vec<Transfer> = requested.iter().map(at_current_time).collect();
        let outcomes = self.ledger.create_transfers(&transfers)?;
        for ((row, transfer), outcome) in requested.into_iter().zip(transfers).zip(outcomes) {
            let until = &mut self.timestamps.latest_in_ledger;
            until.transfers = until.transfers.max(outcome.timestamp);
            let booked = Transfer { timestamp: outcome.timestamp, ..transfer };
            let row_outcome = self.classify_status(outcome.status, &booked, row.1.day);
            if row_outcome == RowOutcome::Rejected {
                self.reject_or_retry(row, outcome.status);
                continue;
            }
            self.counts.booked_late += u64::from(row_outcome == RowOutcome::Created);
            self.counts.count_outcome(row_outcome, row.1, outcome.status.name());
        }
        Ok(())
    }

    /// Returns the outcome of a row of `day`. `booked` is the transfer as it was sent, with the ledger's timestamp. A
    /// request that the client has resent returns `exists` for the rows that it posted.
    fn classify_status(&self, status: CreateTransferStatus, booked: &Transfer, day: u32) -> RowOutcome {
        if status == CreateTransferStatus::Created {
            RowOutcome::Created
        } else if status == CreateTransferStatus::Exists {
            RowOutcome::for_existing_transfer(self.original_date_field.belongs_to_day(booked, day))
        } else {
            RowOutcome::Rejected
        }
    }

    /// Queues an account for opening if this import has not seen it before.
    fn queue_account_opening(&mut self, id: u128, ledger: u32, code: u16, flags: AccountFlags, name: &str) {
        if !self.opened_account_ids.insert(id) {
            return;
        }
        let timestamp = self.timestamps.next_account_timestamp();
        if self.rows_seen >= self.rows_to_skip {
            self.account_names.insert(id, name.to_owned());
            self.accounts.push(imported_account(id, ledger, code, flags, timestamp));
        }
    }

    fn account_rejected(&self, account: &Account, status: CreateAccountStatus) -> ImportError {
        let name = self.account_names.get(&account.id.get()).map_or("", String::as_str);
        let failure = ImportError::new(InputError::AccountRejected(name.to_owned(), account.id, status));
        failure.with_help(
            "the account already exists with different fields; change the mapping's account rule to \
                 match it",
        )
    }
}

impl QueuedRow {
    fn from_row(row: &ResolvedRow) -> Self {
        Self {
            row_number: row.number,
            line: row.line,
            day: row.day,
            key: row.display_key(),
            alternative_ids: None,
            retry_count: 0,
        }
    }
}

/// The outcome of a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum RowOutcome {
    Created,
    AlreadyExists,
    Duplicate,
    Rejected,
}

impl RowOutcome {
    /// Classifies an existing transfer: it is either this row, or a row of another date with the same key.
    fn for_existing_transfer(is_of_its_day: bool) -> Self {
        if is_of_its_day { Self::AlreadyExists } else { Self::Duplicate }
    }
}

impl PostingCounts {
    fn count_outcome(&mut self, row_outcome: RowOutcome, pending: QueuedRow, status: &'static str) {
        match row_outcome {
            RowOutcome::Created => self.created += 1,
            RowOutcome::AlreadyExists => self.already_posted += 1,
            RowOutcome::Duplicate => self.duplicates += 1,
            RowOutcome::Rejected => self.rejected += 1,
        }
        if matches!(row_outcome, RowOutcome::Duplicate | RowOutcome::Rejected)
            && self.unposted_samples.len() < LISTED_UNPOSTED_ROWS_MAX
        {
            self.unposted_samples.push(UnpostedRow {
                row: pending.row_number,
                line: pending.line,
                key: pending.key,
                status,
            });
        }
    }
}

fn imported_account(id: u128, ledger: u32, code: u16, flags: AccountFlags, timestamp: Timestamp) -> Account {
    Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(ledger),
        code: Code::new(code),
        flags: flags.with(AccountFlags::IMPORTED),
        timestamp,
        ..Account::default()
    }
}

/// Returns whether a required account already exists in the right ledger. Another mapping may have opened it
/// with different flags, code or user data.
pub(super) fn exists_in_same_ledger(status: CreateAccountStatus) -> bool {
    matches!(
        status,
        CreateAccountStatus::Exists
            | CreateAccountStatus::ExistsWithDifferentFlags
            | CreateAccountStatus::ExistsWithDifferentUserData128
            | CreateAccountStatus::ExistsWithDifferentUserData64
            | CreateAccountStatus::ExistsWithDifferentUserData32
            | CreateAccountStatus::ExistsWithDifferentCode
    )
}

/// Returns whether a row was rejected only because the ledger has later entries, or because it crosses
/// shards, which imported transfers cannot.
fn needs_current_timestamp(status: CreateTransferStatus) -> bool {
    matches!(
        status,
        CreateTransferStatus::ImportedEventTimestampMustNotRegress
            | CreateTransferStatus::ImportedEventTimestampMustPostdateDebitAccount
            | CreateTransferStatus::ImportedEventTimestampMustPostdateCreditAccount
            | CreateTransferStatus::ImportedEventCrossesShards
    )
}

/// Returns the id of one of the bank's own accounts: all ones in the upper half, then the ledger and the
/// account's number.
pub(crate) fn derive_contra_account_id(ledger: u32, number: u32) -> u128 {
    u128::from(u64::MAX) << 64 | u128::from(ledger) << 32 | u128::from(number)
}

fn account_flags(names: &[String]) -> Result<AccountFlags, ImportError> {
    let mut flags = AccountFlags::NONE;
    for name in names {
        let allowed = AccountFlags::NAMES.iter().filter(|(_, flag)| !is_flag_reserved_for_import(*flag));
        let Some((_, flag)) = allowed.clone().find(|(flag_name, _)| flag_name == name) else {
            let flag_name: Vec<&str> = allowed.map(|(flag_name, _)| *flag_name).collect();
            return Err(ImportError::new(UsageError::AccountFlag(name.clone()))
                .with_help(format!("allowed flags are {}", flag_name.join(", "))));
        };
        flags = flags.with(*flag);
    }
    Ok(flags)
}

fn is_flag_reserved_for_import(flag: AccountFlags) -> bool {
    flag == AccountFlags::LINKED || flag == AccountFlags::IMPORTED || flag == AccountFlags::CLOSED
}
