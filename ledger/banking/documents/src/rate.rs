//! Rate change notices for loans and interest-bearing accounts.

use crate::error::DocumentError;
use crate::loan::instalment_table;
use crate::model::CustomerDocument;
use crate::source::{DocumentSource, account_name};
use fen_book::AccountId;
use fen_messages::fill;
use fen_messages::labels::DocumentLabels;
use fen_messages::message;
use fen_terms::Day;
use fen_terms::shown::decimal;
use fen_workflows::agreement;
use fen_workflows::language::format_day;

impl DocumentSource<'_> {
    /// Builds the notice of a loan's rate from a given date (today by default), with the resulting
    /// instalments.
    ///
    /// # Errors
    /// Returns an error if the loan does not exist or a ledger query fails.
    pub fn loan_rate(&self, number: u128, from: Option<Day>) -> Result<CustomerDocument, DocumentError> {
        let texts = DocumentLabels::of(self.language);
        let entry = self.loan(number)?;
        let rate = self.format_rate(&entry.loan);
        let rate = rate.ok_or_else(|| {
            DocumentError::NothingToReport(message!("error-loan-has-no-stated-rate", loan = entry.name))
        })?;
        let from = from.or_else(|| Day::parse(&entry.loan.as_of)).unwrap_or(Day::MIN);
        let mut document = self.document_for(entry.account, texts.new_rate);
        document.file_name = format!("rate-{}-{from}", entry.name);
        let (day, name) =
            (format_day(self.language, from), document.holder.first().cloned().unwrap_or_default());
        document.add_fact(texts.loan, entry.name.clone());
        document.add_fact(texts.rate, rate.clone());
        let placeholders = [("name", name.as_str()), ("day", &day), ("loan", &entry.name), ("rate", &rate)];
        if let Some(custom) = self.settings.custom_text("rate", self.language, &placeholders) {
            document.text.push(custom);
        } else {
            document.text.push(self.greeting(&name));
            document.text.push(fill!(texts.rate_text, date = day, loan = entry.name, rate));
        }
        let first = from.to_string();
        let upcoming = entry.loan.instalments.iter().filter(|row| row.due_on >= first);
        document.table = Some(instalment_table(texts, &entry, upcoming));
        Ok(document)
    }

    /// Builds the notice of an account's interest rate from a given date.
    ///
    /// # Errors
    /// Returns an error if the account earns no interest or a ledger query fails.
    pub fn deposit_rate(
        &self,
        account: AccountId,
        from: Option<Day>,
    ) -> Result<CustomerDocument, DocumentError> {
        let texts = DocumentLabels::of(self.language);
        let name = account_name(account);
        let no_rate =
            || DocumentError::NothingToReport(message!("error-account-has-no-interest-rate", account = name));
        let deposit = agreement::deposit(self.connection, account)?.ok_or_else(no_rate)?;
        let ledger = self.connection.account(account)?.map_or(0, |account| account.ledger.get());
        let per_year = |rate: &str| fill!(texts.rate_a_year, rate = decimal(rate));
        let tiers = deposit.terms["tiers"].as_array().into_iter().flatten().filter_map(|tier| {
            let from = tier["from"].as_str().or(tier["over"].as_str()).unwrap_or("0");
            let from = from
                .parse()
                .map_or_else(|_| from.to_owned(), |minor| fen_workflows::formatting::money_in(ledger, minor));
            Some(fill!(texts.tiers, rate = per_year(tier["annual_rate"].as_str()?), balance = from))
        });
        let rate = deposit.terms["annual_rate"].as_str().map(per_year);
        let rate =
            rate.or_else(|| Some(tiers.collect::<Vec<_>>().join("; ")).filter(|rates| !rates.is_empty()));
        let rate = rate.ok_or_else(no_rate)?;
        let today =
            self.connection.day_end_status()?.business_date.and_then(|date| Day::from_number(date.get()));
        let from = from.or(today).unwrap_or(Day::MIN);
        let mut document = self.document_for(account, texts.new_rate);
        document.file_name = format!("rate-{}-{from}", name.replace('/', "-"));
        let (day, holder) =
            (format_day(self.language, from), document.holder.first().cloned().unwrap_or_default());
        document.add_fact(texts.account, name.clone());
        document.add_fact(texts.rate, rate.clone());
        let placeholders = [("name", holder.as_str()), ("day", &day), ("account", &name), ("rate", &rate)];
        if let Some(custom) = self.settings.custom_text("deposit_rate", self.language, &placeholders) {
            document.text.push(custom);
        } else {
            document.text.push(self.greeting(&holder));
            document.text.push(fill!(texts.deposit_rate_text, date = day, account = name, rate));
        }
        Ok(document)
    }
}
