//! The two phases of an import with a mapping: checking the files, then posting their rows.

use crate::balance_check::{BalanceCheckedRow, BalanceChecker};
use crate::balance_rule::{BalanceRule, plain_amount_format};
use crate::check::{FirstPassResult, check_files};
use crate::checkpoint::CheckpointFile;
use crate::days::RowsByDay;
use crate::error::{AccessError, ImportError};
use crate::mapping::{AccountNaming, ImportedKind, Mapping};
use crate::posting::{BatchPoster, derive_contra_account_id};
use crate::progress::{ImportProgress, ProgressEvent};
use crate::report::{BalanceMismatchReport, ImportOutcome, LedgerTotals};
use crate::row_ids::{IdAssigner, RowId};
use crate::source::derive_account_id;
use crate::target::ImportTarget;
use fen_book::{AccountId, EVENTS_MAX};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// Settings for [`CheckedImport::post`].
#[derive(Clone, Copy, Debug)]
pub struct PostingOptions<'a> {
    /// The data directory of an embedded ledger. Progress marks and reports are stored in it.
    pub data_directory: Option<&'a Path>,
    /// The report file, if it is not to be stored in the data directory.
    pub report_path: Option<&'a Path>,
    /// Rows per batch, from 1 to [`EVENTS_MAX`].
    pub batch_size: usize,
}

/// Files that have been validated against a mapping and are ready to be posted.
pub struct CheckedImport {
    mapping: Mapping,
    balance_rule: BalanceRule,
    first_pass: FirstPassResult,
}

impl CheckedImport {
    /// Validates the files against the mapping `text`, which was read from `map`. Rows may be spooled in
    /// `spool_directory` for sorting.
    pub fn check(
        files: &[PathBuf],
        map: &Path,
        text: &str,
        spool_directory: Option<&Path>,
        progress: &ImportProgress,
    ) -> Result<Self, ImportError> {
        let mapping = Mapping::read(map, text)?;
        let balance_rule = BalanceRule::from_mapping(&mapping)?;
        let first_pass = check_files(files, &mapping, text, spool_directory, progress)?;
        balance_rule.check_mapping_against_balances(&mapping, &first_pass)?;
        Ok(Self { mapping, balance_rule, first_pass })
    }

    /// Returns the number of rows.
    pub fn row_count(&self) -> u64 {
        self.first_pass.row_count
    }

    /// Posts the rows that the ledger does not have yet, and reads the accounts back.
    pub fn post(
        self,
        ledger: &ImportTarget,
        options: PostingOptions<'_>,
        progress: &ImportProgress,
    ) -> Result<ImportOutcome, ImportError> {
        let Self { mapping, balance_rule, mut first_pass } = self;
        first_pass.accounts.resolve_legacy_account_ids(ledger)?;
        if mapping.account.id != Some(AccountNaming::Number) {
            let namespace = mapping.id_namespace();
            first_pass.accounts.resolve_leading_zeros(ledger, &|name| derive_account_id(namespace, name))?;
        }
        let imports = imports_directory(options.data_directory)?;
        let report_path = options
            .report_path
            .map(Path::to_owned)
            .or_else(|| imports.as_ref().map(|dir| dir.join(first_pass.fingerprint.clone() + ".csv")));
        let checkpoint_file = CheckpointFile::new(imports.as_deref(), &first_pass.fingerprint);
        let skip = checkpoint_file.rows_already_imported(mapping.record_kind, ledger);
        let poster = BatchPoster::new(ledger, &mapping, options.batch_size, skip)?;
        let has_history = poster.has_history();
        let mut import = RunningImport {
            poster,
            balance_checker: balance_rule.build_checker(&mapping),
            report: BalanceMismatchReport::new(report_path, plain_amount_format(&mapping))?,
            id_assigner: IdAssigner::new(mapping.id_namespace(), mapping.keeps_identical_rows(), has_history),
            checkpoint_file,
        };
        let overlapping_row_count = import.post_rows(&mapping, &first_pass, progress)?;

        let (reconciled_account_count, totals) = import.reconcile_accounts(ledger, &mapping, &first_pass)?;
        let (balance_mismatches, report_path) = import.report.close()?;
        let posting_counts = import.poster.outcome_counts().clone();
        Ok(ImportOutcome {
            record_kind: mapping.record_kind,
            balance_counts: import.balance_checker.counts(),
            posting_counts,
            skipped_lines: first_pass.ignored_lines.clone(),
            skipped_row_count: first_pass.skipped_row_count,
            overlapping_row_count,
            account_count: first_pass.accounts.len() as u64,
            reconciled_account_count,
            totals,
            balance_mismatches,
            report_path,
            ledger_digest: ledger.ledger_digest_hex()?,
        })
    }
}

/// Returns the directory for progress marks and reports, which is inside the data directory of the ledger
/// that they describe.
fn imports_directory(data: Option<&Path>) -> Result<Option<PathBuf>, ImportError> {
    let Some(data) = data else { return Ok(None) };
    let imports = data.join("imports");
    fs::create_dir_all(&imports)
        .map_err(|error| ImportError::in_file(&imports, AccessError::CreateDirectory(error)))?;
    Ok(Some(imports))
}

/// A running import.
struct RunningImport<'a> {
    poster: BatchPoster<'a>,
    balance_checker: BalanceChecker,
    report: BalanceMismatchReport,
    id_assigner: IdAssigner,
    checkpoint_file: CheckpointFile,
}

impl RunningImport<'_> {
    /// Orders, checks and posts the rows day by day. Returns the number of rows that occur in several files.
    fn post_rows(
        &mut self,
        mapping: &Mapping,
        checked: &FirstPassResult,
        progress: &ImportProgress,
    ) -> Result<u64, ImportError> {
        progress(ProgressEvent::Posting { rows: checked.row_count });
        let mut days = RowsByDay::new(&checked.spool, checked.convention)?;
        let mut last = None;
        while let Some(day) = days.next_day()? {
            let day = self.balance_checker.check_day_balances(day);
            let names = self.id_assigner.assign_ids_for_day(&day);
            for (checked_row, name) in day.iter().zip(names) {
                self.report.record_row(checked_row, &checked.accounts)?;
                let id = row_id_in_ledger(checked_row, &name, mapping, checked);
                if self.poster.push(&checked_row.row, name, &checked.accounts)? {
                    self.save_progress(id);
                }
                last = Some(id);
                progress(ProgressEvent::Advanced(1));
            }
        }
        self.poster.flush()?;
        if let Some(last) = last {
            self.save_progress(last);
        }
        progress(ProgressEvent::Finished);
        Ok(days.overlapping())
    }

    /// Records the import's progress, unless a row was rejected, in which case every later import must
    /// encounter that row again.
    fn save_progress(&self, last: u128) {
        let posted = self.poster.outcome_counts();
        if posted.rejected + posted.duplicates == 0 {
            self.checkpoint_file.write(posted.created + posted.already_posted, last);
        } else {
            self.checkpoint_file.remove();
        }
    }

    /// Reads back every imported account. Returns how many have a balance equal to the sum of their rows, and
    /// the totals.
    fn reconcile_accounts(
        &self,
        ledger: &ImportTarget,
        mapping: &Mapping,
        checked: &FirstPassResult,
    ) -> Result<(u64, Vec<LedgerTotals>), ImportError> {
        let mut expected: BTreeMap<u128, Option<i128>> = BTreeMap::new();
        for (account, index) in checked.accounts.iter().zip(0_u32..) {
            let bank = mapping
                .contra
                .iter()
                .map(|rule| (derive_contra_account_id(account.ledger, rule.number), None));
            expected.extend(bank);
            expected.insert(account.id, Some(self.balance_checker.running_sum(index)));
        }
        let ids: Vec<AccountId> = expected.keys().copied().map(AccountId::new).collect();
        let mut matching = 0;
        let mut totals: BTreeMap<u32, LedgerTotals> = BTreeMap::new();
        for ids in ids.chunks(EVENTS_MAX) {
            for account in ledger.accounts(ids.to_vec())?.into_iter().flatten() {
                let (debits, credits) = (account.debits_posted.get(), account.credits_posted.get());
                if let Some(Some(sum)) = expected.get(&account.id.get()) {
                    let same_size = credits.abs_diff(debits) == sum.unsigned_abs();
                    matching += u64::from(same_size && (credits >= debits) == (*sum >= 0));
                }
                let number = account.ledger.get();
                totals
                    .entry(number)
                    .or_insert_with(|| LedgerTotals::for_ledger(number))
                    .add_account(debits, credits);
            }
        }
        Ok((matching, totals.into_values().collect()))
    }
}

/// Returns a row's id in the ledger.
fn row_id_in_ledger(
    checked_row: &BalanceCheckedRow,
    name: &RowId,
    mapping: &Mapping,
    checked: &FirstPassResult,
) -> u128 {
    match mapping.record_kind {
        ImportedKind::Transfers => name.id,
        ImportedKind::Accounts => checked.accounts.get(checked_row.row.account_index).id,
    }
}
