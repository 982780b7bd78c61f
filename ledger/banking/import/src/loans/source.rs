//! Joins the files of a migration into loans, a batch at a time, and turns each loan into the ledger's operations.

use super::mapping::{Column, LoanMapping};
use super::sheet::{Remarks, Row, Sheet};
use crate::error::ImportError;
use crate::posting::derive_contra_account_id;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::loan::migration::{OpeningBalances, Owed, StatedInstalment};
use fen_book::loan::money::Money;
use fen_book::loan::order::{Migration, Opening};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::microfinance::MicrofinanceAction;
use fen_book::{AccountId, BusinessDate, ProductNumber};
use fen_terms::{Day, Rate};
use std::path::PathBuf;

/// A batch ends at this many loans.
const BATCH_LOANS_MAX: usize = 500;

/// A batch ends once it has this many instalments, so that it fits in one command.
const BATCH_INSTALMENTS_MAX: usize = 10_000;

/// A loan's rows in all files.
pub(super) struct SourceLoan {
    pub(super) row: Row,
    instalments: Vec<Row>,
    guarantors: Vec<Row>,
    collateral: Vec<Row>,
}

/// Reads the files, and passes the loans to `process` in batches.
pub(super) fn read_batches(
    files: &[PathBuf],
    mapping: &LoanMapping,
    mut process: impl FnMut(Vec<SourceLoan>) -> Result<(), ImportError>,
) -> Result<Remarks, ImportError> {
    let mut details = [None, None, None];
    for (sheet, file) in
        details.iter_mut().zip([&mapping.instalments, &mapping.guarantors, &mapping.collateral])
    {
        *sheet = file.as_ref().map(|file| Sheet::open(&file.path, &file.columns, mapping)).transpose()?;
    }
    let (mut remarks, mut batch, mut instalment_count) = (Remarks::default(), Vec::new(), 0);
    for path in files {
        let mut loans = Sheet::open(path, &mapping.columns, mapping)?;
        while let Some(row) = loans.next_row(&mut remarks)? {
            let [instalments, guarantors, collateral] = details.each_mut().map(|sheet| {
                sheet.as_mut().map_or(Ok(Vec::new()), |sheet| sheet.rows_of(row.id(), &mut remarks))
            });
            let loan = SourceLoan {
                row,
                instalments: instalments?,
                guarantors: guarantors?,
                collateral: collateral?,
            };
            instalment_count += loan.instalments.len();
            batch.push(loan);
            if batch.len() == BATCH_LOANS_MAX || instalment_count >= BATCH_INSTALMENTS_MAX {
                process(std::mem::take(&mut batch))?;
                instalment_count = 0;
            }
        }
    }
    details.into_iter().flatten().try_for_each(|sheet| sheet.finish(&mut remarks))?;
    if !batch.is_empty() {
        process(batch)?;
    }
    Ok(remarks)
}

impl SourceLoan {
    /// Returns the loan's migration, from the most detailed figures that the files have.
    pub(super) fn migration(&self, mapping: &LoanMapping) -> Migration {
        let row = &self.row;
        let stated = |row: &Row| StatedInstalment {
            due_on: row.day(Column::DueOn).unwrap_or(Day::MIN),
            due: row.parts(Column::DUE),
            paid: row.parts(Column::PAID),
        };
        let mut listed: Vec<StatedInstalment> = self.instalments.iter().map(stated).collect();
        listed.sort_by_key(|instalment| instalment.due_on);
        let owed = match (row.get(Column::OutstandingPrincipal), row.get(Column::OverduePrincipal)) {
            _ if !listed.is_empty() => Owed::Instalments(listed),
            (Some(principal), Some(_)) => Owed::Balances {
                principal: Money::new(principal),
                overdue: row.parts(Column::OVERDUE),
                overdue_since: row.day(Column::OverdueSince),
            },
            _ => Owed::AfterPayments(Money::new(row.get(Column::Paid).unwrap_or(0))),
        };
        let terms = SpecifiedTerms {
            rate: row.rate.map(Rate::annual),
            periods: row.get(Column::Periods).map(|periods| u16::try_from(periods).unwrap_or(u16::MAX)),
            first_due_on: row.day(Column::FirstDueOn),
            ..SpecifiedTerms::default()
        };
        Migration {
            opening: Opening {
                product_id: ProductNumber(mapping.product.into()),
                account_id: row.account().unwrap_or_default(),
                amount: row.amount(Column::Principal),
                terms,
                ..Opening::default()
            },
            migration_account_id: AccountId::new(derive_contra_account_id(
                mapping.ledger,
                mapping.contra.number,
            )),
            balances: OpeningBalances {
                disbursed_on: row.day(Column::PaidOutOn).unwrap_or(Day::MIN),
                owed,
                accrued_interest: row.get(Column::AccruedInterest).map(Money::new),
            },
        }
    }

    /// Returns the operations that register the loan's collateral, and those that then secure the loan.
    pub(super) fn security(&self) -> [Vec<AgreementOperation>; 2] {
        let (loan_id, borrower) = (self.row.loan(), self.row.account().unwrap_or_default());
        let operation = |account_id, action| AgreementOperation {
            account_id,
            effective_on: BusinessDate::default(),
            act: AgreementAction::Microfinance(action),
        };
        let (mut items, mut links) = (Vec::new(), Vec::new());
        for row in &self.guarantors {
            let (guarantor, amount) = (row.account().unwrap_or_default(), row.amount(Column::Amount));
            links.push(operation(borrower, MicrofinanceAction::AddGuarantee { loan_id, guarantor, amount }));
        }
        for (row, kind) in self.collateral.iter().filter_map(|row| Some((row, row.kind?))) {
            let (owner, value) = (row.account().unwrap_or(borrower), row.amount(Column::Value));
            let collateral_id = row.get(Column::Item).unwrap_or(0).unsigned_abs();
            let amount = row.get(Column::Amount).map_or(value, |_| row.amount(Column::Amount));
            items.push(operation(owner, MicrofinanceAction::PutCollateral { collateral_id, kind, value }));
            let pledge = MicrofinanceAction::PledgeCollateral { loan_id, owner, collateral_id, amount };
            links.push(operation(borrower, pledge));
        }
        [items, links]
    }
}
