//! The reminder letter for a borrower in arrears, on a loan with instalments or on a takings loan.

use crate::error::DocumentError;
use crate::loan::{LoanWithAccount, build_instalment_table};
use crate::model::CustomerDocument;
use crate::source::{DocumentSource, format_account_number};
use fen_book::{Account, AccountFlags, AccountId, BusinessDate, LoanNumber};
use fen_connection::{ConnectionError, report_query};
use fen_json::microfinance::TakingsLoanResponse;
use fen_messages::labels::DocumentLabels;
use fen_messages::{fill, message};
use fen_terms::Day;
use fen_workflows::formatting::{format_id, format_money};
use fen_workflows::language::format_day;
use fen_workflows::takings;

/// The arrears of a loan of either kind.
struct OverdueLoan {
    /// The loan id in display form.
    display_id: String,
    account: AccountId,
    ledger: u32,
    overdue_amount: i128,
    days_past_due: u32,
    as_of: Option<Day>,
    /// Whether day-end is known to collect the arrears from the account.
    is_auto_collected: bool,
}

impl DocumentSource<'_> {
    /// Builds the reminder letter for a borrower in arrears.
    ///
    /// # Errors
    /// Returns an error if the loan does not exist or is written off, nothing is past due, or a ledger query fails.
    pub fn build_reminder(&self, number: u128) -> Result<CustomerDocument, DocumentError> {
        match self.fetch_loan_unless_written_off(number) {
            Err(missing @ DocumentError::NotFound(_)) => self.build_takings_loan_reminder(
                &takings::find_takings_loan(self.connection, LoanNumber(number))?.ok_or(missing)?,
            ),
            entry => self.build_instalment_reminder(&entry?),
        }
    }

    fn build_instalment_reminder(&self, entry: &LoanWithAccount) -> Result<CustomerDocument, DocumentError> {
        let loan = &entry.loan;
        let mut document = self.build_reminder_letter(&OverdueLoan {
            display_id: entry.display_id.clone(),
            account: entry.account,
            ledger: entry.ledger,
            overdue_amount: loan.overdue.total().0,
            days_past_due: loan.days_past_due,
            as_of: Day::parse(&loan.as_of),
            is_auto_collected: loan.auto_debit == Some(true)
                && self.find_account_if_open(entry.account)?.is_some(),
        })?;
        let overdue =
            loan.instalments.iter().filter(|row| row.due_on < loan.as_of && row.outstanding.total().0 > 0);
        document.table = Some(build_instalment_table(DocumentLabels::of(self.language), entry, overdue));
        Ok(document)
    }

    fn build_takings_loan_reminder(
        &self,
        loan: &TakingsLoanResponse,
    ) -> Result<CustomerDocument, DocumentError> {
        let name = format_id(loan.id.0);
        if loan.state == "written_off" {
            return Err(DocumentError::NothingToReport(message!("error-loan-is-written-off", loan = name)));
        }
        let account = AccountId::new(loan.account_id.0);
        let today = self.connection.day_end_status()?.business_date;
        let mut document = self.build_reminder_letter(&OverdueLoan {
            display_id: name,
            account,
            ledger: loan.ledger,
            overdue_amount: loan.overdue.0,
            days_past_due: loan.days_past_due,
            as_of: today.and_then(BusinessDate::day),
            is_auto_collected: self.will_auto_debit_takings_arrears(account)?,
        })?;
        document.add_summary_field(
            DocumentLabels::of(self.language).open,
            format_money(loan.ledger, loan.owed.0.unsigned_abs()),
        );
        Ok(document)
    }

    /// Returns whether day-end is known to collect all arrears of a takings loan once they are paid in. Day-end uses no
    /// overdraft and no reserved or held funds, so the balance must already cover all reservations and holds.
    fn will_auto_debit_takings_arrears(&self, id: AccountId) -> Result<bool, DocumentError> {
        let Some(account) = self.find_account_if_open(id)? else { return Ok(false) };
        let agreements = match self.connection.run_report(report_query::Rules(vec![id])) {
            Err(ConnectionError::Rejected(_)) => return Ok(false),
            agreements => agreements?.pop().flatten(),
        };
        let holds = agreements.iter().flat_map(|agreements| &agreements.holds);
        let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
        let committed =
            holds.map(|hold| hold.held_minor_units().unwrap_or(u128::MAX)).fold(debits, u128::saturating_add);
        Ok(committed <= account.credits_posted.get())
    }

    /// Looks up an account. Returns `None` if it is closed.
    fn find_account_if_open(&self, id: AccountId) -> Result<Option<Account>, DocumentError> {
        Ok(self.connection.account(id)?.filter(|account| !account.flags.contains(AccountFlags::CLOSED)))
    }

    fn build_reminder_letter(&self, loan: &OverdueLoan) -> Result<CustomerDocument, DocumentError> {
        if loan.overdue_amount <= 0 {
            return Err(DocumentError::NothingToReport(message!(
                "error-loan-is-not-past-due",
                loan = loan.display_id
            )));
        }
        let texts = DocumentLabels::of(self.language);
        let mut document = self.new_addressed_document(loan.account, texts.reminder);
        let date = loan.as_of.map_or_else(String::new, |day| day.to_string());
        document.file_name = format!("reminder-{}-{date}", loan.display_id);
        let (amount, days) =
            (format_money(loan.ledger, loan.overdue_amount.unsigned_abs()), loan.days_past_due.to_string());
        let (account, name) = (
            format_account_number(loan.account),
            document.recipient_lines.first().cloned().unwrap_or_default(),
        );
        let day = loan.as_of.map_or_else(String::new, |day| format_day(self.language, day));
        document.add_summary_field(texts.made_on, day.clone());
        document.add_summary_field(texts.loan, loan.display_id.clone());
        let placeholders = [
            ("name", name.as_str()),
            ("amount", &amount),
            ("loan", &loan.display_id),
            ("days", &days),
            ("account", &account),
            ("day", &day),
        ];
        if let Some(custom) = self.settings.custom_text("reminder", self.language, &placeholders) {
            document.opening_paragraphs.push(custom);
        } else {
            document.opening_paragraphs.push(self.format_greeting(&name));
            document.opening_paragraphs.push(if loan.is_auto_collected {
                fill!(texts.reminder_text, amount, loan = loan.display_id, days, account)
            } else {
                fill!(texts.reminder_text_manual, amount, loan = loan.display_id, days, account)
            });
            document.closing_paragraphs.push(texts.reminder_end.to_owned());
        }
        Ok(document)
    }
}
