//! Deposits and customers as of the business date, as tables for regulators and queries.
//!
//! A deposit row is one interest-bearing account. A customer row is the total of a customer's accounts with
//! one code and currency, together with their limits. The rows of a code therefore add up to its line in the
//! trial balance and in the general ledger. An account without a balance limit, a customer record and a deposit is
//! one of the bank's own, and is omitted.

use crate::lending::{ColumnKind, RowVisitor, TableCell, write_table};
use crate::{ExportError, ExportSelection, ExportSummary};
use fen_connection::{Connection, report_query};
use fen_json::agreement_reply::{CustomerResponse, DepositResponse};
use fen_json::responses::MinorUnits;
use fen_ledger::search::SEARCH_LIMIT_MAX;
use fen_ledger::{Account, AccountFlags, AccountId, AccountSearch, Period};
use fen_terms::Day;
use std::collections::BTreeMap;
use std::path::Path;

/// The columns of a deposit row. Amounts owed by the holder have their own columns, so no amount is negative.
pub const DEPOSIT_COLUMNS: [(&str, ColumnKind); 18] = [
    ("account_id", ColumnKind::Text),
    ("ledger", ColumnKind::Integer),
    ("code", ColumnKind::Integer),
    ("as_of", ColumnKind::Date),
    ("product_id", ColumnKind::Text),
    ("product_version", ColumnKind::Integer),
    ("opened_on", ColumnKind::Date),
    ("matures_on", ColumnKind::Text),
    ("next_posting_on", ColumnKind::Text),
    ("renews", ColumnKind::Integer),
    ("balance", ColumnKind::Amount),
    ("overdrawn", ColumnKind::Amount),
    ("interest_paid", ColumnKind::Amount),
    ("interest_charged", ColumnKind::Amount),
    ("tax", ColumnKind::Amount),
    ("accrued", ColumnKind::Amount),
    ("accrued_charge", ColumnKind::Amount),
    ("dormant_since", ColumnKind::Text),
];

/// The columns of a customer row.
pub const CUSTOMER_COLUMNS: [(&str, ColumnKind); 16] = [
    ("customer", ColumnKind::Text),
    ("ledger", ColumnKind::Integer),
    ("code", ColumnKind::Integer),
    ("as_of", ColumnKind::Date),
    ("accounts", ColumnKind::Integer),
    ("balance", ColumnKind::Amount),
    ("overdrawn", ColumnKind::Amount),
    ("reserved", ColumnKind::Amount),
    ("state", ColumnKind::Text),
    ("level", ColumnKind::Integer),
    ("day_max", ColumnKind::Text),
    ("year_max", ColumnKind::Text),
    ("balance_max", ColumnKind::Text),
    ("owed_max", ColumnKind::Text),
    ("shares_facts", ColumnKind::Integer),
    ("reference", ColumnKind::Text),
];

fn malformed_account(detail: &dyn std::fmt::Display) -> ExportError {
    ExportError::UnrepresentableValue(format!(
        "cannot read an account: {detail}; is the cluster running a different release?"
    ))
}

/// Splits a signed sum into a positive and a negative column.
fn split_by_sign(sum: i128) -> [TableCell; 2] {
    let side = |applies: bool| TableCell::Amount(if applies { sum.unsigned_abs() } else { 0 });
    [side(sum > 0), side(sum < 0)]
}

/// Returns an account's balance from the holder's point of view.
fn credits_minus_debits(account: &Account) -> i128 {
    account.credits_posted.get().cast_signed().saturating_sub(account.debits_posted.get().cast_signed())
}

fn deposit_row(
    deposit: &DepositResponse,
    account: &Account,
    business_date: Day,
) -> Result<Vec<TableCell>, ExportError> {
    let opened_on = Day::parse(&deposit.opened_on).ok_or_else(|| malformed_account(&deposit.opened_on))?;
    let text = |text: &Option<String>| TableCell::Text(text.clone().unwrap_or_default());
    let mut cells = vec![
        TableCell::Text(account.id.to_string()),
        TableCell::Integer(account.ledger.get()),
        TableCell::Integer(account.code.get().into()),
        TableCell::Date(business_date),
        TableCell::Text(deposit.product_id.clone()),
        TableCell::Integer(deposit.product_version),
        TableCell::Date(opened_on),
        text(&deposit.matures_on),
        text(&deposit.next_posting_on),
        TableCell::Integer(u32::from(deposit.renews)),
    ];
    cells.extend(split_by_sign(deposit.earning.0));
    cells.extend(split_by_sign(deposit.interest.0));
    cells.push(TableCell::Amount(deposit.tax.0.unsigned_abs()));
    cells.extend(split_by_sign(deposit.accrued.0));
    cells.push(text(&deposit.dormant_since));
    Ok(cells)
}

/// The totals of a customer's accounts with one code and currency.
#[derive(Default)]
struct CustomerTotals {
    account_count: u32,
    balance: i128,
    reserved_amount: u128,
}

impl ExportSelection {
    /// Passes every interest-bearing account to the callback, in order of opening.
    ///
    /// # Errors
    /// Returns any [`ExportError`].
    pub fn for_each_deposit(&self, visit: RowVisitor<'_>) -> Result<ExportSummary, ExportError> {
        let (connection, business_date) = self.connect_and_get_business_date()?;
        self.for_each_customer_account_page(connection.as_ref(), &mut |accounts| {
            let mut count = 0;
            let deposits = connection
                .run_report(report_query::Deposits(accounts.iter().map(|account| account.id).collect()))?;
            for (account, deposit) in accounts.iter().zip(deposits) {
                let Some(deposit) = deposit else { continue };
                if deposit.closed_on.is_none() {
                    visit(deposit_row(&deposit, account, business_date)?)?;
                    count += 1;
                }
            }
            Ok(count)
        })
    }

    /// Passes customers' totals to the callback, ordered by customer, currency and code.
    ///
    /// # Errors
    /// Returns any [`ExportError`].
    pub fn for_each_customer(&self, visit: RowVisitor<'_>) -> Result<ExportSummary, ExportError> {
        let (connection, business_date) = self.connect_and_get_business_date()?;
        let mut sums: BTreeMap<(u128, u32, u16), CustomerTotals> = BTreeMap::new();
        let mut records: BTreeMap<u128, CustomerResponse> = BTreeMap::new();
        let mut written = self.for_each_customer_account_page(connection.as_ref(), &mut |accounts| {
            let agreements = connection
                .run_report(report_query::Rules(accounts.iter().map(|account| account.id).collect()))?;
            let deposits = connection
                .run_report(report_query::Deposits(accounts.iter().map(|account| account.id).collect()))?;
            for ((account, agreement), deposit) in accounts.iter().zip(agreements).zip(deposits) {
                let record = agreement.and_then(|agreement| agreement.customer);
                let is_limited = account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
                if !is_limited && record.is_none() && deposit.is_none() {
                    continue;
                }
                let id = account.id.get();
                let customer = if id >> 64 == 0 { id } else { id >> 64 };
                let sum = sums.entry((customer, account.ledger.get(), account.code.get())).or_default();
                sum.account_count += 1;
                sum.balance = sum.balance.saturating_add(credits_minus_debits(account));
                sum.reserved_amount = sum.reserved_amount.saturating_add(account.debits_pending.get());
                if let Some(record) = record {
                    records.insert(customer, record);
                }
            }
            Ok(0)
        })?;
        for ((customer, ledger, code), sum) in &sums {
            let record = records.get(customer);
            let text = |field: fn(&CustomerResponse) -> String| TableCell::Text(record.map_or_default(field));
            let limit = |field: fn(&CustomerResponse) -> Option<MinorUnits<u128>>| {
                TableCell::Text(record.and_then(field).map_or_default(|minor| minor.to_string()))
            };
            let [credit_balance, overdrawn] = split_by_sign(sum.balance);
            visit(vec![
                TableCell::Text(customer.to_string()),
                TableCell::Integer(*ledger),
                TableCell::Integer(u32::from(*code)),
                TableCell::Date(business_date),
                TableCell::Integer(sum.account_count),
                credit_balance,
                overdrawn,
                TableCell::Amount(sum.reserved_amount),
                text(|record| record.state.clone()),
                TableCell::Integer(record.map_or(0, |record| record.level.into())),
                limit(|record| record.day_max),
                limit(|record| record.year_max),
                limit(|record| record.balance_max),
                limit(|record| record.owed_max),
                TableCell::Integer(u32::from(record.is_some_and(|record| record.shares_facts))),
                text(|record| record.reference.clone()),
            ])?;
            written.records_written += 1;
        }
        Ok(written)
    }

    /// Connects to the ledger and returns its business date.
    fn connect_and_get_business_date(&self) -> Result<(Box<dyn Connection>, Day), ExportError> {
        if self.from.is_some() || self.to.is_some() {
            let words = "deposits and customers are exported as of the business date: omit --from and --to";
            return Err(ExportError::Usage(words.to_owned()));
        }
        let connection = self.open_connection()?;
        self.check_as_of_is_business_date(connection.as_ref())?;
        let business_date = connection.day_end_status()?.business_date.map(crate::to_calendar_day);
        let business_date = business_date.ok_or_else(|| {
            ExportError::UnrepresentableValue("the ledger has no business date yet".to_owned())
        })?;
        Ok((connection, business_date))
    }

    /// Visits customer accounts page by page, skipping the bank's internal accounts on each shard.
    fn for_each_customer_account_page(
        &self,
        connection: &dyn Connection,
        visit: &mut dyn FnMut(&[Account]) -> Result<u64, ExportError>,
    ) -> Result<ExportSummary, ExportError> {
        let search = AccountSearch { limit: SEARCH_LIMIT_MAX, ..AccountSearch::default() };
        let (mut written, mut after) = (ExportSummary::default(), None);
        loop {
            let (mut page, next) = connection.find_accounts(search.clone(), Period::All, after)?;
            page.retain(|account| {
                account.id.get() >> 64 != u128::from(u64::MAX)
                    && (self.ledger.is_empty() || self.ledger.contains(&account.ledger.get()))
                    && (self.account.is_empty() || self.account.contains(&account.id.get()))
            });
            let ids: Vec<AccountId> = page.iter().map(|account| account.id).collect();
            let mut is_exportable = self.exportable_accounts(connection, &ids)?.into_iter();
            page.retain(|_| is_exportable.next().unwrap_or_default());
            if !page.is_empty() {
                written.records_written += visit(&page)?;
            }
            after = next;
            if after.is_none() {
                return Ok(written);
            }
        }
    }
}

/// Writes deposits to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_deposits(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    write_table(path, &DEPOSIT_COLUMNS, &|visit| selection.for_each_deposit(visit))
}

/// Writes customers to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_customers(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    write_table(path, &CUSTOMER_COLUMNS, &|visit| selection.for_each_customer(visit))
}
