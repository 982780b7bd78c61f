//! The balance sheet and the income statement in presentation form: sections of named accounts with signed
//! amounts, one statement for each currency.

use crate::chart::{AccountKind, Chart};
use crate::days::ensure_not_future;
use crate::error::AccountingError;
use crate::statements::{self, ChartTotals};
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_connection::{Connection, ConnectionError};
use fen_terms::Day;
use std::collections::BTreeSet;

/// An account of the chart with its amount.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FinancialStatementLine {
    /// The account's number.
    pub account_number: String,
    /// The account's name.
    pub account_name: String,
    /// The amount in minor units, positive on the normal side of the account's kind.
    pub amount: i128,
}

/// The accounts of one kind.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FinancialStatementSection {
    /// The kind.
    pub kind: AccountKind,
    /// The accounts whose amount is not zero, in the order of the chart.
    pub lines: Vec<FinancialStatementLine>,
    /// The sum of the lines.
    pub total: i128,
}

/// A balance sheet or an income statement in one currency.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FinancialStatement {
    /// The currency.
    pub ledger: u32,
    /// Assets, liabilities and equity; or income and expense.
    pub sections: Vec<FinancialStatementSection>,
    /// Income less expense. On a balance sheet it covers the years that are not closed, and belongs to equity
    /// although that section's total excludes it.
    pub profit_or_loss: i128,
}

/// Returns the balance sheets at the end of a day, or so far on the business date.
///
/// # Errors
/// May return any [`AccountingError`]. The request is rejected if an account is not mapped in the chart.
pub fn balance_sheet(
    books: &dyn Connection,
    chart: &Chart,
    as_of: Day,
) -> Result<Vec<FinancialStatement>, AccountingError> {
    ensure_not_future(books, as_of)?;
    let kinds = [AccountKind::Asset, AccountKind::Liability, AccountKind::Equity];
    build_financial_statements(&statements::balance_sheet_totals(books, chart, as_of)?, chart, &kinds)
}

/// Returns the income statements from `first` to `last`.
///
/// # Errors
/// Same as [`balance_sheet`].
pub fn income_statement(
    books: &dyn Connection,
    chart: &Chart,
    first: Day,
    last: Day,
) -> Result<Vec<FinancialStatement>, AccountingError> {
    if first > last {
        return Err(
            ConnectionError::invalid_request(format!("the period from {first} to {last} is empty")).into()
        );
    }
    ensure_not_future(books, last)?;
    build_financial_statements(
        &statements::income_statement_totals(books, chart, first, last)?,
        chart,
        &[AccountKind::Income, AccountKind::Expense],
    )
}

/// Returns a net balance that is positive on one side.
fn signed_net_balance(sum: &DebitsAndCredits, is_debit: bool) -> Result<i128, AccountingError> {
    let (side, amount) = sum.net_balance();
    let amount = amount.get().and_then(|amount| i128::try_from(amount).ok());
    let amount =
        amount.ok_or_else(|| ConnectionError::invalid_request("a total exceeds 127 bits: use `fen gl`"))?;
    Ok(if (side == PostingSide::Debit) == is_debit { amount } else { -amount })
}

fn build_financial_statements(
    totals: &ChartTotals,
    chart: &Chart,
    kinds: &[AccountKind],
) -> Result<Vec<FinancialStatement>, AccountingError> {
    let ledgers: BTreeSet<u32> = totals.keys().map(|(ledger, _)| *ledger).collect();
    let mut statements = Vec::new();
    for ledger in ledgers {
        let in_ledger = totals.range((ledger, 0)..=(ledger, usize::MAX));
        let accounts: Vec<_> = in_ledger.map(|((_, index), sum)| (&chart.accounts[*index], sum)).collect();
        let mut result = DebitsAndCredits::default();
        for (_, sum) in accounts.iter().filter(|(account, _)| account.kind.is_profit_and_loss()) {
            result.add_totals(sum);
        }
        let mut sections = Vec::new();
        for &kind in kinds {
            let (mut lines, mut total) = (Vec::new(), DebitsAndCredits::default());
            for (account, sum) in
                accounts.iter().filter(|(account, sum)| account.kind == kind && !sum.is_balanced())
            {
                total.add_totals(sum);
                let amount = signed_net_balance(sum, kind.is_debit())?;
                lines.push(FinancialStatementLine {
                    account_number: account.number.clone(),
                    account_name: account.name.clone(),
                    amount,
                });
            }
            sections.push(FinancialStatementSection {
                kind,
                lines,
                total: signed_net_balance(&total, kind.is_debit())?,
            });
        }
        statements.push(FinancialStatement {
            ledger,
            sections,
            profit_or_loss: signed_net_balance(&result, false)?,
        });
    }
    Ok(statements)
}
