//! The receipt of a payment.

use crate::fault::PaperFault;
use crate::paper::Paper;
use crate::source::{PaperSource, account_name};
use crate::statement::is_customers;
use crate::words::PaperWords;
use fen_book::{AccountId, TransferId};
use fen_customers::text_key;
use fen_terms::Day;
use fen_workflows::customer;
use fen_workflows::figures::{id, money_in};

const NANOSECONDS_A_DAY: u64 = 86_400_000_000_000;

impl PaperSource<'_> {
    /// What somebody has paid, to whom and what for; it is made out to who paid, or to the payee where the bank did.
    ///
    /// # Errors
    /// Where there is no such payment, or the books do not answer.
    pub fn receipt(&self, payment: TransferId) -> Result<Paper, PaperFault> {
        let words = PaperWords::of(self.language);
        let missing = || PaperFault::NotFound(format!("there is no payment {}", id(payment.get())));
        let transfer = self.books.transfer(payment)?.ok_or_else(missing)?;
        let (from, to) = (transfer.debit_account_id, transfer.credit_account_id);
        let payer = self.books.account(from)?;
        let is_by_customer = payer.is_some_and(|payer| {
            payer.flags.contains(fen_book::AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
        });
        let mut paper = self.paper_for(if is_by_customer { from } else { to }, words.receipt);
        paper.file_name = format!("receipt-{}", id(payment.get()));
        let (ledger, minor) = (transfer.ledger.get(), transfer.amount.get());
        let day = i32::try_from(transfer.timestamp.get() / NANOSECONDS_A_DAY).ok().and_then(Day::from_number);
        paper.fact(words.made_on, day.map_or_else(String::new, |day| self.language.day(day)));
        paper.fact(words.amount, money_in(ledger, minor));
        paper.fact(words.in_words, self.language.in_words(ledger, minor));
        paper.fact(words.from, self.party(from));
        paper.fact(words.to, self.party(to));
        let purpose = self.customers.and_then(|file| file.purposes(&[text_key(payment.get())]).ok());
        let purpose = purpose.and_then(|mut told| told.pop().flatten());
        if let Some(purpose) = purpose {
            paper.fact(words.purpose, purpose);
        } else {
            paper.fact(words.what, self.what(&transfer));
        }
        paper.fact(words.number, id(payment.get()));
        paper.end.extend(self.settings.own_text("receipt", self.language, &[]));
        Ok(paper)
    }

    /// An account with its holder's name; the bank's own cash as the bank.
    fn party(&self, account: AccountId) -> String {
        if !is_customers(account) {
            return PaperWords::of(self.language).banks_loans.to_owned();
        }
        let holder = customer::of(account.get());
        let name = self.customers.and_then(|file| file.names(&[holder]).ok()?.remove(&holder));
        match name {
            Some(name) => format!("{name}, {}", account_name(account)),
            None => self.holder_of(account, &self.banks_own(&[holder])),
        }
    }
}
