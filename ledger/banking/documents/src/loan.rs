//! Loan documents: the repayment schedule, and the parts that letters about a loan share.

use crate::error::DocumentError;
use crate::model::{CustomerDocument, DocumentTable};
use crate::source::{DocumentSource, format_account_number};
use fen_book::{AccountId, LoanNumber, ProductNumber};
use fen_connection::{ConnectionError, StoredProduct};
use fen_messages::fill;
use fen_messages::labels::DocumentLabels;
use fen_messages::message;
use fen_terms::Day;
use fen_terms::shown::money;
use fen_workflows::correction::CorrectedLoan;
use fen_workflows::formatting::{format_id, format_money, parse_id};
use fen_workflows::language::format_day;
use fen_workflows::loan::{InstalmentView, LoanResponse, MinorUnits};

/// A loan and its repayment account.
pub(crate) struct LoanWithAccount {
    pub(crate) loan: LoanResponse,
    pub(crate) account: AccountId,
    pub(crate) ledger: u32,
    /// The loan id in display form.
    pub(crate) display_id: String,
}

impl LoanWithAccount {
    pub(crate) fn format_amount(&self, minor: MinorUnits) -> String {
        money(self.ledger, minor.0)
    }

    fn format_with_currency(&self, minor: MinorUnits) -> String {
        format_money(self.ledger, minor.0.unsigned_abs())
    }

    fn written_off_error(&self) -> DocumentError {
        DocumentError::NothingToReport(message!("error-loan-is-written-off", loan = self.display_id))
    }
}

impl DocumentSource<'_> {
    /// Looks up a loan for a letter about its instalments. Returns an error if the loan is written off, because a
    /// write-off closes the instalments.
    pub(crate) fn fetch_loan_unless_written_off(
        &self,
        number: u128,
    ) -> Result<LoanWithAccount, DocumentError> {
        let entry = self.fetch_loan_with_account(number)?;
        if entry.loan.state == "written_off" {
            return Err(entry.written_off_error());
        }
        Ok(entry)
    }

    fn fetch_loan_with_account(&self, number: u128) -> Result<LoanWithAccount, DocumentError> {
        let name = format_id(number);
        let loan = self.connection.loan(LoanNumber(number))?;
        let loan =
            loan.ok_or_else(|| DocumentError::NotFound(message!("error-loan-does-not-exist", loan = name)))?;
        let account = AccountId::new(parse_id(&loan.account_id).unwrap_or_default());
        let ledger = self.connection.account(account)?.map_or(0, |account| account.ledger.get());
        Ok(LoanWithAccount { loan, account, ledger, display_id: name })
    }

    /// Looks up the current version of a loan's product. Returns `None` if the caller may not read it.
    pub(crate) fn current_product(
        &self,
        loan: &LoanResponse,
    ) -> Result<Option<StoredProduct>, DocumentError> {
        match self.connection.products(parse_id(&loan.product_id).map(ProductNumber).into_iter().collect()) {
            Err(ConnectionError::Rejected(_)) => Ok(None),
            products => Ok(products?.pop().flatten()),
        }
    }

    /// Formats a loan's rate, such as `12 % a year`.
    pub(crate) fn format_rate(&self, loan: &LoanResponse) -> Option<String> {
        let texts = DocumentLabels::of(self.language);
        let template = match loan.rate_per.as_deref()? {
            "day" => texts.rate_a_day,
            "month" => texts.rate_a_month,
            _ => texts.rate_a_year,
        };
        Some(fill!(template, rate = loan.rate.as_deref()?))
    }

    /// Builds the schedule: all instalments of a loan, with the amount paid on each. A write-off closes the
    /// instalments but does not release the borrower, so that schedule states the remaining debt instead.
    ///
    /// # Errors
    /// Returns an error if the loan does not exist or a ledger query fails.
    pub fn build_schedule(&self, number: u128) -> Result<CustomerDocument, DocumentError> {
        let texts = DocumentLabels::of(self.language);
        let entry = self.fetch_loan_with_account(number)?;
        let loan = &entry.loan;
        let mut document = self.new_addressed_document(entry.account, texts.schedule);
        document.file_name = format!("schedule-{}", entry.display_id);
        document.add_summary_field(texts.loan, entry.display_id.clone());
        document.add_summary_field(texts.account, format_account_number(entry.account));
        document.add_summary_field(texts.drawn, entry.format_with_currency(loan.drawn));
        let today =
            Day::parse(&loan.as_of).map_or_else(|| loan.as_of.clone(), |day| format_day(self.language, day));
        let settles_today = fill!(texts.settles_today, date = today);
        if loan.state == "written_off" {
            let amount =
                entry.format_with_currency(loan.recoverable.ok_or_else(|| entry.written_off_error())?);
            document.add_summary_field(&settles_today, amount.clone());
            document.opening_paragraphs.push(fill!(texts.written_off_text, loan = entry.display_id, amount));
            return Ok(document);
        }
        document.summary_fields.extend(self.format_rate(loan).map(|rate| (texts.rate.to_owned(), rate)));
        if let Some(cost) = &loan.annual_cost {
            document.add_summary_field(texts.yearly_cost, format!("{cost} %"));
        }
        document.add_summary_field(&settles_today, entry.format_with_currency(loan.payoff));
        document.opening_paragraphs.extend(self.settings.custom_text("schedule", self.language, &[]));
        document.table = Some(build_instalment_table(texts, &entry, loan.instalments.iter()));
        Ok(document)
    }

    /// Builds the letter about a posted correction: the schedule, with the difference and the refund.
    ///
    /// # Errors
    /// Same as [`Self::build_schedule`].
    pub fn build_correction_notice(
        &self,
        loan: &CorrectedLoan,
        number: u64,
    ) -> Result<CustomerDocument, DocumentError> {
        let (texts, name) = (DocumentLabels::of(self.language), format_id(loan.loan.get()));
        let mut document = self.build_schedule(loan.loan.get())?;
        texts.correction.clone_into(&mut document.title);
        document.file_name = format!("correction-{number}-{name}");
        let greeting = self.format_greeting(document.recipient_lines.first().map_or("", String::as_str));
        document.opening_paragraphs = vec![greeting, fill!(texts.correction_text, loan = name)];
        let amounts = [
            (texts.correction_difference, loan.interest + loan.charges),
            (texts.correction_refund, loan.refund),
        ];
        for (label, amount) in amounts.into_iter().filter(|(_, amount)| *amount != 0) {
            document.add_summary_field(label, money(loan.ledger, amount));
        }
        Ok(document)
    }

    pub(crate) fn format_greeting(&self, name: &str) -> String {
        let texts = DocumentLabels::of(self.language);
        if name.is_empty() { texts.dear_customer.to_owned() } else { fill!(texts.dear, name) }
    }
}

/// Builds the schedule table with totals. The columns for penalties and for amounts paid by third parties or
/// waived appear only if there are any.
pub(crate) fn build_instalment_table<'a>(
    texts: &DocumentLabels,
    entry: &LoanWithAccount,
    rows: impl Iterator<Item = &'a InstalmentView>,
) -> DocumentTable {
    let names = [
        texts.principal,
        texts.interest,
        texts.fees,
        texts.penalties,
        texts.total,
        texts.paid,
        texts.borne,
        texts.open,
    ];
    let amounts = |row: &InstalmentView| {
        let (due, paid, open) = (row.due.total().0, row.paid.total().0, row.outstanding.total().0);
        let (fees, penalties) = (row.due.fees.0, row.due.penalties.0);
        [row.due.principal.0, row.due.interest.0, fees, penalties, due, paid, due - paid - open, open]
    };
    let rows: Vec<(&InstalmentView, [i128; 8])> = rows.map(|row| (row, amounts(row))).collect();
    let is_visible =
        |column: usize| !matches!(column, 3 | 6) || rows.iter().any(|(_, amounts)| amounts[column] != 0);
    let visible_columns: Vec<usize> = (0..names.len()).filter(|column| is_visible(*column)).collect();
    let headers = [texts.row.to_owned(), texts.due_on.to_owned()];
    let headers =
        headers.into_iter().chain(visible_columns.iter().map(|column| format!(">{}", names[*column])));
    let mut table = DocumentTable::with_headers(
        &headers.collect::<Vec<_>>().iter().map(String::as_str).collect::<Vec<_>>(),
    );
    let cells = |leading: [String; 2], amounts: &[i128; 8]| {
        let amounts = visible_columns.iter().map(|column| entry.format_amount(MinorUnits(amounts[*column])));
        leading.into_iter().chain(amounts).collect::<Vec<String>>()
    };
    let mut sums = [0_i128; 8];
    for (row, amounts) in &rows {
        sums.iter_mut().zip(amounts).for_each(|(sum, amount)| *sum += amount);
        table.rows.push(cells([row.n.to_string(), row.due_on.clone()], amounts));
    }
    table.push_bold_row(cells([String::new(), texts.total.to_owned()], &sums));
    table
}
