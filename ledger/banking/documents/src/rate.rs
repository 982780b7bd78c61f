//! The notice of a new rate, of a loan or of an account that earns interest.

use crate::fault::PaperFault;
use crate::loan::instalments;
use crate::paper::Paper;
use crate::source::{PaperSource, account_name};
use crate::words::{PaperWords, fill};
use fen_book::AccountId;
use fen_terms::Day;
use fen_terms::shown::decimal;
use fen_workflows::agreement;

impl PaperSource<'_> {
    /// The rate of a loan from a day on, today where none is stated, with the instalments that follow from it.
    ///
    /// # Errors
    /// Where there is no such loan, or the books do not answer.
    pub fn loan_rate(&self, number: u128, from: Option<Day>) -> Result<Paper, PaperFault> {
        let words = PaperWords::of(self.language);
        let found = self.loan(number)?;
        let rate = self.rate_of(&found.loan);
        let rate =
            rate.ok_or_else(|| PaperFault::NothingToSay(format!("loan {} tells no rate", found.name)))?;
        let from = from.or_else(|| Day::parse(&found.loan.as_of)).unwrap_or(Day::MIN);
        let mut paper = self.paper_for(found.account, words.new_rate);
        paper.file_name = format!("rate-{}-{from}", found.name);
        let (day, name) = (self.language.day(from), paper.holder.first().cloned().unwrap_or_default());
        paper.fact(words.loan, found.name.clone());
        paper.fact(words.rate, rate.clone());
        let parts = [("name", name.as_str()), ("day", &day), ("loan", &found.name), ("rate", &rate)];
        if let Some(own) = self.settings.own_text("rate", self.language, &parts) {
            paper.text.push(own);
        } else {
            paper.text.push(self.greeting(&name));
            paper.text.push(fill(words.rate_text, &[&day, &found.name, &rate]));
        }
        let first = from.to_string();
        let to_come = found.loan.instalments.iter().filter(|row| row.due_on >= first);
        paper.table = Some(instalments(words, &found, to_come));
        Ok(paper)
    }

    /// The rate that an account earns from a day on.
    ///
    /// # Errors
    /// Where it earns none, or the books do not answer.
    pub fn deposit_rate(&self, account: AccountId, from: Option<Day>) -> Result<Paper, PaperFault> {
        let words = PaperWords::of(self.language);
        let name = account_name(account);
        let none =
            || PaperFault::NothingToSay(format!("account {name} earns no interest at a rate of its own"));
        let deposit = agreement::deposit(self.books, account)?.ok_or_else(none)?;
        let ledger = self.books.account(account)?.map_or(0, |account| account.ledger.get());
        let a_year = |rate: &str| fill(words.rate_a_year, &[&decimal(rate)]);
        let tiers = deposit.terms["tiers"].as_array().into_iter().flatten().filter_map(|tier| {
            let from = tier["from"].as_str().or(tier["over"].as_str()).unwrap_or("0");
            let from = from
                .parse()
                .map_or_else(|_| from.to_owned(), |minor| fen_workflows::figures::money_in(ledger, minor));
            Some(fill(words.tiers, &[&a_year(tier["annual_rate"].as_str()?), &from]))
        });
        let rate = deposit.terms["annual_rate"].as_str().map(a_year);
        let rate =
            rate.or_else(|| Some(tiers.collect::<Vec<_>>().join("; ")).filter(|rates| !rates.is_empty()));
        let rate = rate.ok_or_else(none)?;
        let today = self.books.day_end_status()?.business_date.and_then(|date| Day::from_number(date.get()));
        let from = from.or(today).unwrap_or(Day::MIN);
        let mut paper = self.paper_for(account, words.new_rate);
        paper.file_name = format!("rate-{}-{from}", name.replace('/', "-"));
        let (day, holder) = (self.language.day(from), paper.holder.first().cloned().unwrap_or_default());
        paper.fact(words.account, name.clone());
        paper.fact(words.rate, rate.clone());
        let parts = [("name", holder.as_str()), ("day", &day), ("account", &name), ("rate", &rate)];
        if let Some(own) = self.settings.own_text("deposit_rate", self.language, &parts) {
            paper.text.push(own);
        } else {
            paper.text.push(self.greeting(&holder));
            paper.text.push(fill(words.deposit_rate_text, &[&day, &name, &rate]));
        }
        Ok(paper)
    }
}
