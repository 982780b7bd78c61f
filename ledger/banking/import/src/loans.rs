//! Migrates loans from another system by their balances, and compares the two systems.
//!
//! The files are read twice, a batch at a time. The first pass checks the rows and the control totals. In the second,
//! a batch that has figures to compare is first migrated into a temporary ledger, and only the loans that agree with
//! the old system go on to the real one. A dry run stops before that step; a side-by-side run compares with the real
//! ledger instead.
//!
//! **Invariants.** A loan is migrated by one operation, which the ledger applies once, so an import can be
//! interrupted and repeated. A changed row corrects its loan or is rejected.
//!
//! **Limits.** The product must be in the ledger, and supplies the terms that no column provides. The first pass
//! holds the id of every loan in memory.

mod comparison;
mod mapping;
mod sheet;
mod source;
#[cfg(test)]
mod tests;

use crate::error::{ImportError, InputError, UsageError};
use crate::report::SkippedLine;
use crate::target::ImportTarget;
use comparison::{Comparison, mismatches};
pub use comparison::{FigureTotal, LoanDifference};
use fen_book::agreement::command::{AGREEMENT_OPERATIONS_MAX, AgreementCommand, AgreementOperation};
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::loan::product::Product;
use fen_book::loan::status::LoanStatus;
use fen_book::{Account, AccountFlags, BusinessDate, Code, LedgerCode, ProductNumber, TransferId};
use fen_connection::report_query;
use fen_json::loan_reply::LoanResponse;
use fen_ledger::{Clock as _, Ledger, SystemClock};
use fen_terms::Day;
pub use mapping::is_loan_mapping;
use mapping::{Column, LoanMapping};
use sheet::WrongTotal;
use source::{SourceLoan, read_batches};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::thread;

/// Maximum number of rejections listed individually. The rest are only counted.
const LISTED_REJECTIONS_MAX: usize = 20;

/// What is done with a file of loans.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoanImportMode {
    /// Migrates the loans that agree with the old system's figures.
    Migrate,
    /// Reports the differences that a migration would find, and changes nothing.
    DryRun,
    /// Compares the ledger's loans with a file that shows them at the end of this day, the last closed one.
    SideBySide(Day),
}

/// The outcome of a loan import.
#[derive(Default)]
pub struct LoanImportSummary {
    /// Loans created, or that would be in a dry run.
    pub created_count: u64,
    /// Loans whose opening balances or terms were corrected.
    pub corrected_count: u64,
    /// Loans that the ledger already had, as in the file.
    pub existing_count: u64,
    /// Loans that differ from the old system's figures. They are not migrated.
    pub differing_count: u64,
    /// The number of rejected loans, guarantees and pledges.
    pub rejected_count: u64,
    /// The first rejections.
    pub rejected: Vec<RejectedLoan>,
    /// The number of figures that differ, including control totals.
    pub difference_count: u64,
    /// The first differences.
    pub differences: Vec<LoanDifference>,
    /// The totals of the loans that were compared.
    pub totals: Vec<FigureTotal>,
    /// The titles, notes and totals in the files.
    pub skipped_lines: Vec<SkippedLine>,
}

/// A rejected operation on a loan.
pub struct RejectedLoan {
    /// The loan's line, its number, and the operation unless it is the migration.
    pub subject: String,
    /// The name of the ledger's status.
    pub status: &'static str,
}

/// Files of loans with their mapping.
pub struct LoanImport<'a> {
    files: &'a [PathBuf],
    mapping: LoanMapping,
    mode: LoanImportMode,
    comparison: Comparison,
    summary: LoanImportSummary,
}

impl<'a> LoanImport<'a> {
    /// Checks the files against the mapping `text`, which was read from `map`. All differences will be written to
    /// `report`. One invalid row rejects all files.
    pub fn check(
        files: &'a [PathBuf],
        (map, text): (&Path, &str),
        mode: LoanImportMode,
        report: Option<&Path>,
    ) -> Result<Self, ImportError> {
        let is_migration = !matches!(mode, LoanImportMode::SideBySide(_));
        let mapping = LoanMapping::read(map, text, is_migration)?;
        let mut totals = Vec::new();
        for (&column, text) in mapping.totals.iter().filter(|_| is_migration) {
            let stated = mapping.amount_format().read(text);
            let stated =
                stated.map_err(|error| ImportError::in_file(map, UsageError::Amount("totals", error)))?;
            totals.push(WrongTotal { line: None, column, stated, sum: 0 });
        }
        let mut ids: Vec<u64> = Vec::new();
        let remarks = read_batches(files, &mapping, |loans| {
            ids.extend(loans.iter().filter_map(|loan| u64::try_from(loan.row.id()).ok()));
            for total in &mut totals {
                total.sum += loans.iter().filter_map(|loan| loan.row.get(total.column)).sum::<i128>();
            }
            Ok(())
        })?;
        ids.sort_unstable();
        if let Some(pair) = ids.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(ImportError::new(InputError::DuplicateLoan(pair[0].into())));
        }
        if let Some(stated) = mapping.loan_count.filter(|_| is_migration) {
            totals.push(WrongTotal {
                line: None,
                column: Column::Id,
                stated: stated.into(),
                sum: ids.len() as i128,
            });
        }
        let mut comparison = Comparison::new(mapping.amount_format(), report)?;
        for total in remarks.wrong_totals.iter().chain(&totals).filter(|total| total.stated != total.sum) {
            comparison.add_wrong_total(total)?;
        }
        let summary =
            LoanImportSummary { skipped_lines: remarks.skipped_lines, ..LoanImportSummary::default() };
        Ok(Self { files, mapping, mode, comparison, summary })
    }

    /// Migrates or compares the loans. Nothing is migrated if a control total is wrong.
    pub fn run(self, target: &ImportTarget) -> Result<LoanImportSummary, ImportError> {
        let Self { files, mapping, mode, mut comparison, mut summary } = self;
        if mode != LoanImportMode::Migrate || comparison.difference_count == 0 {
            let mut run =
                Run { target, mapping: &mapping, comparison: &mut comparison, summary: &mut summary };
            if let LoanImportMode::SideBySide(day) = mode {
                run.compare_with_ledger(files, day)?;
            } else {
                run.migrate(files, mode == LoanImportMode::DryRun)?;
            }
        }
        summary.difference_count = comparison.difference_count;
        (summary.differences, summary.totals) = comparison.finish()?;
        Ok(summary)
    }
}

/// The second pass.
struct Run<'a> {
    target: &'a ImportTarget,
    mapping: &'a LoanMapping,
    comparison: &'a mut Comparison,
    summary: &'a mut LoanImportSummary,
}

impl Run<'_> {
    fn compare_with_ledger(&mut self, files: &[PathBuf], day: Day) -> Result<(), ImportError> {
        let today = self.target.business_date()?;
        if today != day.plus_days(1) {
            return Err(ImportError::new(InputError::BusinessDate(today, day))
                .with_help("compare the balances at the end of the last day that the ledger has closed"));
        }
        let batches = read_batches(files, self.mapping, |loans| {
            for (loan, found) in loans.iter().zip(look_up(self.target, &loans)?) {
                let agrees = self.comparison.add_loan(&loan.row, found.as_ref(), &[])?;
                self.summary.existing_count += u64::from(agrees);
                self.summary.differing_count += u64::from(!agrees);
            }
            Ok(())
        });
        batches.map(drop)
    }

    fn migrate(&mut self, files: &[PathBuf], is_dry_run: bool) -> Result<(), ImportError> {
        let (as_of, id) = (self.mapping.as_of, ProductNumber(self.mapping.product.into()));
        let product = self.target.products(vec![id])?.into_iter().flatten().find_map(|stored| stored.product);
        let product = product.ok_or_else(|| {
            ImportError::new(InputError::ProductNotFound(id)).with_help(
                "name the ledger with --data or --endpoint, and register the product with `fen product`",
            )
        })?;
        let today = self.target.business_date()?;
        if !is_dry_run && today.is_none() {
            self.target.run_day_end(BusinessDate::from(as_of))?;
        } else if !is_dry_run && today <= Some(as_of) {
            return Err(ImportError::new(InputError::BusinessDate(today, as_of)).with_help(format!(
                "close the days up to {as_of} first: fen day-end run --through {as_of}"
            )));
        }
        let has_figures =
            self.mapping.columns.keys().any(|key| *key > Column::Paid || *key == Column::OverdueSince);
        let (mapping, product) = (self.mapping, (is_dry_run || has_figures).then_some(&product));
        // The next batches are read and tried out, each on its own thread, while the real ledger writes one.
        thread::scope(|scope| {
            let (sender, batches) = sync_channel(2);
            let reader = scope.spawn(move || {
                read_batches(files, mapping, |loans| {
                    let trial = scope
                        .spawn(move || (product.map(|product| try_out(mapping, &loans, product)), loans));
                    // The receiver is gone only after an error, which is the one that is reported.
                    sender.send(trial).map_err(|_| ImportError::new(InputError::Empty))
                })
            });
            for batch in batches {
                let (trial, mut loans) = batch.join().unwrap_or_else(|panic| resume_unwind(panic));
                if let Some(trial) = trial {
                    loans = self.keep_agreeing(loans, trial?)?;
                }
                if is_dry_run {
                    self.summary.created_count += loans.len() as u64;
                } else {
                    self.post(&loans, today > as_of.plus_days(1))?;
                }
            }
            reader.join().unwrap_or_else(|panic| resume_unwind(panic)).map(drop)
        })
    }

    /// Returns the loans that agreed with the old system in their trial.
    fn keep_agreeing(
        &mut self,
        loans: Vec<SourceLoan>,
        trial: Trial,
    ) -> Result<Vec<SourceLoan>, ImportError> {
        let mut agreeing = Vec::with_capacity(loans.len());
        for (loan, (status, found)) in loans.into_iter().zip(trial) {
            // The accrued interest is taken over as it is, and balances say nothing about how much was paid.
            let ignored = [Column::Paid, Column::AccruedInterest];
            if status != LoanStatus::Created {
                self.reject(&loan, "", status.name());
            } else if self.comparison.add_loan(&loan.row, found.as_ref(), &ignored)? {
                agreeing.push(loan);
            } else {
                self.summary.differing_count += 1;
            }
        }
        Ok(agreeing)
    }

    /// Migrates loans into the real ledger, with their security. `is_late` says that days have passed since the cut-over.
    fn post(&mut self, loans: &[SourceLoan], is_late: bool) -> Result<(), ImportError> {
        if loans.is_empty() {
            return Ok(());
        }
        let existing = look_up(self.target, loans)?;
        // A correction needs an unused id. The ledger recognises an unchanged loan under any id.
        let now = SystemClock.now();
        let name = |index: usize| {
            if existing[index].is_some() { format!("corrected {now}") } else { "migrated".to_owned() }
        };
        let statuses = send(self.mapping, self.target, loans, name)?;
        let (mut items, mut links) = (Vec::new(), Vec::new());
        for ((loan, status), existing) in loans.iter().zip(statuses).zip(&existing) {
            match (status, existing) {
                (LoanStatus::Created, None) => self.summary.created_count += 1,
                (LoanStatus::Created, Some(_)) => self.summary.corrected_count += 1,
                (LoanStatus::Exists, _) => self.summary.existing_count += 1,
                (_, Some(found)) if self.was_imported_by_replay(loan, found)? => {
                    self.summary.existing_count += 1;
                }
                _ => {
                    self.reject(loan, "", status.name());
                    continue;
                }
            }
            let [own_items, own_links] = loan.security();
            // A later repetition must not replace a newer valuation.
            let registers = status == LoanStatus::Created || !is_late;
            items.extend(own_items.into_iter().filter(|_| registers).map(|item| (loan, item)));
            links.extend(own_links.into_iter().map(|link| (loan, link)));
        }
        self.secure(&items)?;
        self.secure(&links)
    }

    /// Returns whether an earlier release imported this very row, as a disbursement and its repayments.
    fn was_imported_by_replay(&self, loan: &SourceLoan, found: &LoanResponse) -> Result<bool, ImportError> {
        let disbursement = TransferId::new(self.mapping.event_id(loan.row.id(), "paid out"));
        Ok(mismatches(&loan.row, found).is_empty()
            && self.target.transfers(vec![disbursement])?.iter().any(Option::is_some))
    }

    fn secure(&mut self, operations: &[(&SourceLoan, AgreementOperation)]) -> Result<(), ImportError> {
        for chunk in operations.chunks(AGREEMENT_OPERATIONS_MAX) {
            let command =
                AgreementCommand::Orders(chunk.iter().map(|(_, operation)| operation.clone()).collect());
            for ((loan, operation), status) in
                chunk.iter().zip(self.target.submit_agreement_command(&command)?)
            {
                if !matches!(status, "created" | "exists") {
                    self.reject(loan, &format!(": {}", operation.act.operation().name()), status);
                }
            }
        }
        Ok(())
    }

    fn reject(&mut self, loan: &SourceLoan, step: &str, status: &'static str) {
        self.summary.rejected_count += 1;
        if self.summary.rejected.len() < LISTED_REJECTIONS_MAX {
            let subject = format!("line {}: loan {}{step}", loan.row.line, loan.row.id());
            self.summary.rejected.push(RejectedLoan { subject, status });
        }
    }
}

/// The status of each loan's migration into a temporary ledger, and the resulting loan.
type Trial = Vec<(LoanStatus, Option<LoanResponse>)>;

/// Migrates loans into a temporary ledger at the cut-over.
fn try_out(mapping: &LoanMapping, loans: &[SourceLoan], product: &Product) -> Result<Trial, ImportError> {
    let trial = ImportTarget(Arc::new(Ledger::in_memory(SystemClock.now())));
    trial.run_day_end(BusinessDate::from(mapping.as_of))?;
    trial.put_product(product.clone())?;
    let statuses = send(mapping, &trial, loans, |_| "migrated".to_owned())?;
    Ok(statuses.into_iter().zip(look_up(&trial, loans)?).collect())
}

/// Opens the missing accounts and migrates the loans. `event_name` names the event of the loan at an index.
fn send(
    mapping: &LoanMapping,
    ledger: &ImportTarget,
    loans: &[SourceLoan],
    event_name: impl Fn(usize) -> String,
) -> Result<Vec<LoanStatus>, ImportError> {
    let account = |id, code, flags| Account {
        id,
        ledger: LedgerCode::new(mapping.ledger),
        code: Code::new(code),
        flags,
        ..Account::default()
    };
    let (mut accounts, mut events) = (Vec::new(), Vec::new());
    for (index, loan) in loans.iter().enumerate() {
        let migration = loan.migration(mapping);
        if index == 0 {
            accounts.push(account(migration.migration_account_id, mapping.contra.code, AccountFlags::NONE));
        }
        let no_overdraft = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
        accounts.push(account(migration.opening.account_id, mapping.account_code, no_overdraft));
        events.push(LoanOperation {
            id: mapping.event_id(loan.row.id(), &event_name(index)),
            loan_id: loan.row.loan(),
            effective_on: BusinessDate::from(mapping.as_of.plus_days(1).unwrap_or(mapping.as_of)),
            act: LoanAction::Migrate(Box::new(migration)),
        });
    }
    // An account that exists stays as it is. One that cannot be opened makes the ledger reject its loan.
    ledger.create_accounts(&accounts)?;
    Ok(ledger.apply_loan_events(&events)?.iter().map(|outcome| outcome.status).collect())
}

fn look_up(ledger: &ImportTarget, loans: &[SourceLoan]) -> Result<Vec<Option<LoanResponse>>, ImportError> {
    Ok(ledger.run_report(report_query::Loans(loans.iter().map(|loan| loan.row.loan()).collect()))?)
}
