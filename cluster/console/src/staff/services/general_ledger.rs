//! The general ledger for the REST API: journal vouchers, financial statements and the daily journal, as JSON.

use super::{ServiceError, UserWorkflows};
use crate::bank_settings::BankSettings;
use fen_accounting::named::{self, FinancialStatement, FinancialStatementLine, FinancialStatementSection};
use fen_accounting::{AccountingError, Chart, journal};
use fen_connection::ErrorCode;
use fen_terms::Day;
use fen_workflows::order::CommandError;
use fen_workflows::voucher::{self, PostedVoucher};
use serde_json::{Value, json};
use std::sync::Arc;

pub use fen_accounting::PostingSide;
pub use fen_accounting::voucher::{Voucher, VoucherLine};

impl From<CommandError> for ServiceError {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::Ledger(error) => error.into(),
            CommandError::InvalidField { .. } => Self::invalid_request(error.to_string()),
            CommandError::InvalidResponse(message) => Self::new(ErrorCode::Unavailable, message),
        }
    }
}

impl From<AccountingError> for ServiceError {
    fn from(error: AccountingError) -> Self {
        match error {
            AccountingError::Ledger(error) => error.into(),
            AccountingError::Rejected { .. } => Self::invalid_request(error.to_string()),
            AccountingError::Corrupt(_) => Self::new(ErrorCode::Unavailable, error.to_string()),
        }
    }
}

fn statements_json(statements: &[FinancialStatement]) -> Value {
    let line = |line: &FinancialStatementLine| json!({"number": line.account_number, "name": line.account_name, "amount": line.amount.to_string()});
    let section = |section: &FinancialStatementSection| {
        let lines: Vec<Value> = section.lines.iter().map(line).collect();
        json!({"kind": section.kind.name(), "lines": lines, "total": section.total.to_string()})
    };
    let statement = |statement: &FinancialStatement| {
        let sections: Vec<Value> = statement.sections.iter().map(section).collect();
        json!({"ledger": statement.ledger, "sections": sections, "result": statement.profit_or_loss.to_string()})
    };
    json!({"statements": statements.iter().map(statement).collect::<Vec<Value>>()})
}

impl UserWorkflows {
    fn load_chart_of_accounts(&self) -> Result<Arc<Chart>, ServiceError> {
        let settings = self.payment_files_directory.as_deref().map_or_default(BankSettings::read);
        let missing = "the node's files directory has no readable chart.toml".to_owned();
        let reasons = [vec![missing], settings.load_errors].concat().join("; ");
        settings.chart_of_accounts.ok_or_else(|| ServiceError::invalid_request(reasons))
    }

    /// Posts a journal voucher, and returns its id and status.
    pub fn post_voucher(&self, voucher: &Voucher) -> Result<Value, ServiceError> {
        let outcome =
            voucher::post_voucher(&*self.user.ledger_connection, self.user.customer_file.as_deref(), voucher);
        Ok(json!({"id": voucher.id.to_string(), "status": outcome?.status}))
    }

    /// Reverses a journal voucher, and returns the reversal's id and status.
    pub fn reverse_voucher(&self, id: u128) -> Result<Value, ServiceError> {
        let (reversal, outcome) = voucher::reverse_voucher(&*self.user.ledger_connection, id)?;
        Ok(json!({"id": reversal.to_string(), "status": outcome.status}))
    }

    /// Lists the journal vouchers of a period.
    pub fn list_vouchers(&self, first: Day, last: Day) -> Result<Value, ServiceError> {
        let posted = voucher::list_vouchers(
            &*self.user.ledger_connection,
            self.user.customer_file.as_deref(),
            first,
            last,
        );
        let vouchers: Vec<Value> = posted?.iter().map(PostedVoucher::to_json).collect();
        Ok(json!({ "vouchers": vouchers }))
    }

    /// Returns the balance sheets at the end of a day.
    pub fn balance_sheet(&self, as_of: Day) -> Result<Value, ServiceError> {
        let chart = self.load_chart_of_accounts()?;
        let sheets = named::balance_sheet(&*self.user.ledger_connection, &chart, as_of);
        Ok(statements_json(&sheets?))
    }

    /// Returns the income statements of a period.
    pub fn income_statement(&self, first: Day, last: Day) -> Result<Value, ServiceError> {
        let chart = self.load_chart_of_accounts()?;
        let statements = named::income_statement(&*self.user.ledger_connection, &chart, first, last);
        Ok(statements_json(&statements?))
    }

    /// Returns the journal of a closed day.
    pub fn daily_journal(&self, day: Day) -> Result<Value, ServiceError> {
        let chart = self.load_chart_of_accounts()?;
        let journal = journal::build_day_journal(&*self.user.ledger_connection, &chart, day)?;
        let lines = journal.lines(&chart).into_iter().map(|line| {
            json!({
                "entry": line.entry_number, "ledger": line.ledger, "branch": line.branch, "number": line.account_number,
                "name": line.account_name, "debit": line.debit.to_string(), "credit": line.credit.to_string(),
                "effective_on": line.effective_date.to_string(),
            })
        });
        Ok(json!({"lines": lines.collect::<Vec<Value>>()}))
    }
}
