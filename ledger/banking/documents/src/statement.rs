//! Account statements: the opening balance, the credits and debits, and the closing balance.

use crate::error::DocumentError;
use crate::model::{CustomerDocument, DocumentTable};
use crate::postings::merge_loan_event_lines;
use crate::source::{DocumentSource, format_account_number};
use fen_book::{Account, AccountFlags, AccountId, Balances, Transfer, TransferFlags};
use fen_ledger::{BusinessDate, Direction, Period, Statement, StatementLine, StatementQuery, Timestamp};
use fen_messages::fill;
use fen_messages::labels::DocumentLabels;
use fen_messages::message;
use fen_terms::Day;
use fen_terms::shown::{currency, money, unsigned_money};
use fen_workflows::customer;
use fen_workflows::description::displayed_descriptions;
use fen_workflows::files::{RemittanceStore, payment_narrative};
use fen_workflows::language::format_day;
use fen_workflows::state::{describe_entry, name_remote_payees};
use std::collections::{BTreeSet, HashMap};

/// The number of lines fetched per query.
const LINES_PER_QUERY: u32 = 8_000;
/// The maximum number of lines in a document. Longer statements must be exported instead.
const STATEMENT_LINES_MAX: usize = 200_000;
const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

/// The first and last day of a statement, inclusive.
pub type StatementDateRange = (Option<Day>, Option<Day>);

impl DocumentSource<'_> {
    /// Builds the statement of an account.
    ///
    /// # Errors
    /// Returns an error if the account does not exist or the ledger does not respond.
    pub fn build_statement(
        &self,
        account: AccountId,
        days: StatementDateRange,
    ) -> Result<CustomerDocument, DocumentError> {
        let labels = DocumentLabels::of(self.language);
        let statement = self.fetch_lines(account, days)?;
        let ledger = statement.account.ledger.get();
        let mut document = self.new_addressed_document(account, labels.statement);
        document.file_name = statement_file_name(account, days);
        document.add_summary_field(labels.account, format_account_number(account));
        document
            .add_summary_field(labels.customer_number, customer::customer_number(account.get()).to_string());
        document.add_summary_field(labels.currency, currency(ledger));
        document.add_summary_field(labels.period, self.format_period(days));
        let net = |balances: Option<Balances>| {
            balances.map_or_else(String::new, |balances| format_net_balance(ledger, &balances))
        };
        let lines = merge_loan_event_lines(account, &statement.lines);
        let posted_lines: Vec<&StatementLine> =
            lines.iter().filter(|line| changes_posted_balance(&line.transfer)).collect();
        let sum = |is_credit: bool| {
            let side_lines =
                posted_lines.iter().filter(|line| (line.transfer.credit_account_id == account) == is_credit);
            let sum = side_lines.fold(0_u128, |sum, line| sum.saturating_add(line.transfer.amount.get()));
            unsigned_money(ledger, sum)
        };
        document.add_summary_field(labels.opening, net(statement.opening));
        document.add_summary_field(labels.paid_in, sum(true));
        document.add_summary_field(labels.paid_out, sum(false));
        document.add_summary_field(labels.closing, net(statement.closing));
        document.opening_paragraphs.extend(self.settings.custom_text("statement", self.language, &[]));
        document.opening_paragraphs.extend(statement.faults.iter().map(|error| fill!(labels.damaged, error)));
        if posted_lines.is_empty() {
            document.closing_paragraphs.push(labels.nothing.to_owned());
            return Ok(document);
        }
        let headers = [
            labels.booked.to_owned(),
            labels.what.to_owned(),
            format!(">{}", labels.paid_out),
            format!(">{}", labels.paid_in),
            format!(">{}", labels.balance),
        ];
        let mut table = DocumentTable::with_headers(&headers.each_ref().map(String::as_str));
        let row = |name: &str, balance: String| {
            vec![String::new(), name.to_owned(), String::new(), String::new(), balance]
        };
        table.push_bold_row(row(labels.opening, net(statement.opening)));
        let descriptions =
            self.describe_statement_lines(account, &posted_lines, &mut document.named_customers);
        table.rows.extend(
            posted_lines
                .iter()
                .zip(descriptions)
                .map(|(line, text)| format_statement_row(account, ledger, line, text)),
        );
        table.push_bold_row(row(labels.closing, net(statement.closing)));
        document.table = Some(table);
        Ok(document)
    }

    /// Formats the period, for example `1 March 2026 to 31 March 2026`.
    fn format_period(&self, days: StatementDateRange) -> String {
        let labels = DocumentLabels::of(self.language);
        let day = |day: Option<Day>| day.map_or_else(|| "…".to_owned(), |day| format_day(self.language, day));
        if days == (None, None) {
            labels.everything.to_owned()
        } else {
            fill!(labels.from_to, from = day(days.0), to = day(days.1))
        }
    }

    /// Fetches all lines of a statement, oldest first.
    fn fetch_lines(
        &self,
        account: AccountId,
        (first, last): StatementDateRange,
    ) -> Result<Statement, DocumentError> {
        let bound = |day: Option<Day>, default: Day| BusinessDate::from(day.unwrap_or(default));
        let (first, last) = (bound(first, Day::MIN), bound(last, Day::MAX));
        // Until the bank's first business day starts, calendar days are used.
        let uses_calendar_days = self.connection.day_end_status()?.business_date.is_none();
        let period = match (first.get(), last.get()) {
            bounds if bounds == (Day::MIN.number(), Day::MAX.number()) => Period::All,
            (from, to) if uses_calendar_days => {
                let next = start_of_day(to.saturating_add(1));
                Period::Stamps { min: start_of_day(from), max: Timestamp::new(next.get().saturating_sub(1)) }
            }
            _ => Period::Booked { first, last },
        };
        let request = StatementQuery {
            account_id: account,
            period,
            direction: Direction::OldestFirst,
            after: None,
            limit: LINES_PER_QUERY,
        };
        let missing = || {
            DocumentError::NotFound(message!(
                "error-account-does-not-exist",
                account = format_account_number(account)
            ))
        };
        let (mut statement, mut next) = self.connection.statement(request, None)?.ok_or_else(missing)?;
        while let Some(after) = next.filter(|_| statement.lines.len() < STATEMENT_LINES_MAX) {
            let (page, next_cursor) = self.connection.statement(request, Some(after))?.ok_or_else(missing)?;
            statement.lines.extend(page.lines);
            statement.faults.extend(page.faults);
            next = next_cursor;
        }
        if statement.lines.len() >= STATEMENT_LINES_MAX {
            let message = message!("error-too-many-entries", limit = STATEMENT_LINES_MAX);
            return Err(DocumentError::NothingToReport(message));
        }
        for line in statement.lines.iter_mut().filter(|_| uses_calendar_days) {
            let day = i32::try_from(line.transfer.timestamp.get() / NANOSECONDS_PER_DAY).unwrap_or_default();
            line.booked_on = BusinessDate::new(day);
        }
        name_remote_payees(self.connection, &mut statement.lines);
        Ok(statement)
    }

    /// Returns the description of each line: its type, counterparty and purpose. Adds the counterparties whose
    /// names it uses to `named`.
    fn describe_statement_lines(
        &self,
        account: AccountId,
        lines: &[&StatementLine],
        named: &mut BTreeSet<u64>,
    ) -> Vec<String> {
        let labels = DocumentLabels::of(self.language);
        let mut remittance_texts = RemittanceStore::new(self.customers);
        let transfers: Vec<Transfer> = lines.iter().map(|line| line.transfer).collect();
        let descriptions = displayed_descriptions(self.customers, &transfers);
        let counterparties: BTreeSet<u64> = lines
            .iter()
            .map(|line| customer::customer_number(counterparty_of(account, &line.transfer).get()))
            .collect();
        let mut counterparties: Vec<u64> = counterparties.into_iter().collect();
        let names: HashMap<u64, String> = self
            .customers
            .and_then(|file| file.lookup_available_names(&counterparties).ok())
            .unwrap_or_default();
        named.extend(names.keys());
        counterparties.retain(|number| !names.contains_key(number));
        let internal_accounts = self.find_internal_account_numbers(&counterparties);
        let parties = transfers.iter().map(|transfer| counterparty_of(account, transfer));
        let banks: BTreeSet<AccountId> = parties.filter(|party| !is_customer_account(*party)).collect();
        let own = self.connection.available_accounts(&Vec::from_iter(banks)).unwrap_or_default();
        let own: Vec<Account> = own.into_iter().flatten().collect();
        let text = |(index, line): (usize, &&StatementLine)| {
            let transfer = &line.transfer;
            let info = remittance_texts.remittance_for_statement_line(line);
            let details = info.as_ref().map_or_default(|info| info.payer_texts.details.clone());
            let mandate =
                (!details.mandate_id.is_empty()).then(|| fill!(labels.mandate, mandate = details.mandate_id));
            let creditor = (!details.creditor_id.is_empty())
                .then(|| fill!(labels.creditor_id, creditor = details.creditor_id));
            let file_purpose = payment_narrative(info, transfer.credit_account_id == account);
            let counterparty = counterparty_of(account, transfer);
            let name = names.get(&customer::customer_number(counterparty.get())).cloned();
            let is_known = name.is_some();
            let name = name.or_else(|| {
                is_customer_account(counterparty)
                    .then(|| self.unnamed_counterparty_label(counterparty, &internal_accounts))
            });
            let purpose = file_purpose.or_else(|| descriptions[index].clone());
            let plain_kind = (!is_known && purpose.is_none()).then(|| labels.payment.to_owned());
            let parts = [describe_entry(self.language, transfer, &own).or(plain_kind), name, purpose];
            parts.into_iter().chain([mandate, creditor]).flatten().collect::<Vec<_>>().join(", ")
        };
        lines.iter().enumerate().map(text).collect()
    }

    /// Returns the customer numbers that are internal accounts of the bank, such as its cash account. Omits
    /// those that are unavailable.
    pub(crate) fn find_internal_account_numbers(&self, numbers: &[u64]) -> BTreeSet<u64> {
        let ids: Vec<AccountId> = numbers.iter().map(|number| AccountId::new(u128::from(*number))).collect();
        let accounts = self.connection.available_accounts(&ids).unwrap_or_default();
        let is_internal =
            |account: &Account| !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        let internal = accounts.into_iter().flatten().filter(is_internal);
        internal.filter_map(|account| u64::try_from(account.id.get()).ok()).collect()
    }

    /// Returns the label for a counterparty without a name: the bank's name or the account number.
    pub(crate) fn unnamed_counterparty_label(
        &self,
        account: AccountId,
        internal_accounts: &BTreeSet<u64>,
    ) -> String {
        if !u64::try_from(account.get()).is_ok_and(|number| internal_accounts.contains(&number)) {
            return format_account_number(account);
        }
        let bank = &self.settings.bank;
        if bank.is_empty() { DocumentLabels::of(self.language).banks_loans.to_owned() } else { bank.clone() }
    }
}

/// Returns whether the account belongs to a customer rather than to the bank.
pub(crate) fn is_customer_account(account: AccountId) -> bool {
    account.get() >> 64 != u128::from(u64::MAX)
}

fn counterparty_of(account: AccountId, transfer: &Transfer) -> AccountId {
    if transfer.debit_account_id == account { transfer.credit_account_id } else { transfer.debit_account_id }
}

fn start_of_day(day: i32) -> Timestamp {
    let start_nanos = u64::try_from(day).unwrap_or_default().saturating_mul(NANOSECONDS_PER_DAY);
    Timestamp::new(start_nanos)
}

/// Returns whether a transfer moves money. Pending transfers do not until they are posted.
fn changes_posted_balance(transfer: &Transfer) -> bool {
    !transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER))
}

/// Formats credits minus debits, which is the amount that the bank owes the customer.
fn format_net_balance(ledger: u32, balances: &Balances) -> String {
    let (debits, credits) = (balances.debits_posted.get(), balances.credits_posted.get());
    let minor = i128::try_from(debits.abs_diff(credits)).unwrap_or(i128::MAX);
    money(ledger, if credits < debits { -minor } else { minor })
}

fn format_statement_row(account: AccountId, ledger: u32, line: &StatementLine, text: String) -> Vec<String> {
    let sum = unsigned_money(ledger, line.transfer.amount.get());
    let is_debit = line.transfer.debit_account_id == account;
    let (paid_out, paid_in) = if is_debit { (sum, String::new()) } else { (String::new(), sum) };
    let day = line.booked_on.day().map_or_else(String::new, |day| day.to_string());
    vec![day, text, paid_out, paid_in, format_net_balance(ledger, &line.balances)]
}

/// Returns a name such as `statement-1001-2026-03-01-2026-03-31`, or `statement-1001-2026-03` for a full
/// month.
fn statement_file_name(account: AccountId, (first, last): StatementDateRange) -> String {
    let account = format_account_number(account).replace('/', "-");
    let month = first.zip(last).filter(|(first, last)| {
        let next = last.plus_days(1);
        first.ymd().2 == 1 && next.is_some_and(|next| next.ymd().2 == 1 && first.plus_months(1) == Some(next))
    });
    match month {
        Some((first, _)) => format!("statement-{account}-{}", &first.to_string()[..7]),
        None => [first, last]
            .into_iter()
            .flatten()
            .fold(format!("statement-{account}"), |name, day| format!("{name}-{day}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_name_contains_account_and_month() {
        let day = |text| Day::parse(text);
        let named = |from, to| statement_file_name(AccountId::new(1001), (day(from), day(to)));
        assert_eq!(named("2026-02-01", "2026-02-28"), "statement-1001-2026-02");
        assert_eq!(named("2026-02-01", "2026-02-27"), "statement-1001-2026-02-01-2026-02-27");
        let internal = AccountId::new(1_001 << 64 | 2);
        assert_eq!(statement_file_name(internal, (None, None)), "statement-1001-2");
    }
}
