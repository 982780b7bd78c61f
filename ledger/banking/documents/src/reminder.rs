//! The reminder letter for a borrower in arrears.

use crate::error::DocumentError;
use crate::loan::{LoanWithAccount, build_instalment_table};
use crate::model::CustomerDocument;
use crate::source::{DocumentSource, format_account_number};
use fen_book::AccountFlags;
use fen_connection::{ConnectionError, report_query};
use fen_messages::labels::DocumentLabels;
use fen_messages::{fill, message};
use fen_terms::Day;
use fen_workflows::formatting::format_money;
use fen_workflows::language::format_day;

impl DocumentSource<'_> {
    /// Builds the reminder letter for a borrower in arrears.
    ///
    /// # Errors
    /// Returns an error if the loan does not exist or is written off, nothing is past due, or a ledger query fails.
    pub fn build_reminder(&self, number: u128) -> Result<CustomerDocument, DocumentError> {
        let entry = self.fetch_loan_unless_written_off(number)?;
        let (loan, texts) = (&entry.loan, DocumentLabels::of(self.language));
        let mut document = self.build_reminder_letter(&entry)?;
        if loan.takings.is_some() {
            document.add_summary_field(texts.open, format_money(entry.ledger, loan.payoff.0.unsigned_abs()));
        }
        let overdue =
            loan.instalments.iter().filter(|row| row.due_on < loan.as_of && row.outstanding.total().0 > 0);
        document.table = Some(build_instalment_table(texts, &entry, overdue));
        Ok(document)
    }

    /// Returns whether day-end is known to collect all arrears once they are paid in. For a takings loan it uses no
    /// overdraft and no reserved or held funds, so the balance must already cover all reservations and holds.
    fn will_collect_arrears(&self, entry: &LoanWithAccount) -> Result<bool, DocumentError> {
        let id = entry.account;
        let open =
            self.connection.account(id)?.filter(|account| !account.flags.contains(AccountFlags::CLOSED));
        let Some(account) = open.filter(|_| entry.loan.auto_debit == Some(true)) else { return Ok(false) };
        if entry.loan.takings.is_none() {
            return Ok(true);
        }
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

    fn build_reminder_letter(&self, loan: &LoanWithAccount) -> Result<CustomerDocument, DocumentError> {
        let (overdue, as_of) = (loan.loan.overdue.total().0, Day::parse(&loan.loan.as_of));
        if overdue <= 0 {
            return Err(DocumentError::NothingToReport(message!(
                "error-loan-is-not-past-due",
                loan = loan.display_id
            )));
        }
        let texts = DocumentLabels::of(self.language);
        let mut document = self.new_addressed_document(loan.account, texts.reminder);
        let date = as_of.map_or_else(String::new, |day| day.to_string());
        document.file_name = format!("reminder-{}-{date}", loan.display_id);
        let (amount, days) =
            (format_money(loan.ledger, overdue.unsigned_abs()), loan.loan.days_past_due.to_string());
        let (account, name) = (
            format_account_number(loan.account),
            document.recipient_lines.first().cloned().unwrap_or_default(),
        );
        let day = as_of.map_or_else(String::new, |day| format_day(self.language, day));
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
            document.opening_paragraphs.push(if self.will_collect_arrears(loan)? {
                fill!(texts.reminder_text, amount, loan = loan.display_id, days, account)
            } else {
                fill!(texts.reminder_text_manual, amount, loan = loan.display_id, days, account)
            });
            document.closing_paragraphs.push(texts.reminder_end.to_owned());
        }
        Ok(document)
    }
}
