//! Payment receipts.

use crate::error::DocumentError;
use crate::model::CustomerDocument;
use crate::source::{DocumentSource, account_name};
use crate::statement::is_customer_account;
use fen_book::{AccountId, TransferId};
use fen_customers::text_key;
use fen_messages::labels::DocumentLabels;
use fen_messages::message;
use fen_terms::Day;
use fen_workflows::customer;
use fen_workflows::formatting::{id, money_in};
use fen_workflows::language::format_day;
use fen_workflows::language::spell_amount;

const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

impl DocumentSource<'_> {
    /// Builds a receipt that shows the amount, payee and purpose of a payment. It is addressed to the payer,
    /// or to the payee if the bank paid.
    ///
    /// # Errors
    /// Returns an error if the payment does not exist or a ledger query fails.
    pub fn receipt(&self, payment: TransferId) -> Result<CustomerDocument, DocumentError> {
        let texts = DocumentLabels::of(self.language);
        let missing =
            || DocumentError::NotFound(message!("error-payment-does-not-exist", payment = id(payment.get())));
        let transfer = self.connection.transfer(payment)?.ok_or_else(missing)?;
        let (from, to) = (transfer.debit_account_id, transfer.credit_account_id);
        let payer = self.connection.account(from)?;
        let is_by_customer = payer.is_some_and(|payer| {
            payer.flags.contains(fen_book::AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
        });
        let mut document = self.document_for(if is_by_customer { from } else { to }, texts.receipt);
        document.file_name = format!("receipt-{}", id(payment.get()));
        let (ledger, minor) = (transfer.ledger.get(), transfer.amount.get());
        let day =
            i32::try_from(transfer.timestamp.get() / NANOSECONDS_PER_DAY).ok().and_then(Day::from_number);
        document.add_fact(texts.made_on, day.map_or_else(String::new, |day| format_day(self.language, day)));
        document.add_fact(texts.amount, money_in(ledger, minor));
        document.add_fact(texts.in_words, spell_amount(self.language, ledger, minor));
        document.add_fact(texts.from, self.party(from));
        document.add_fact(texts.to, self.party(to));
        let purpose = self.customers.and_then(|file| file.purposes(&[text_key(payment.get())]).ok());
        let purpose = purpose.and_then(|mut purposes| purposes.pop().flatten());
        if let Some(purpose) = purpose {
            document.add_fact(texts.purpose, purpose);
        } else {
            document.add_fact(texts.what, self.transfer_kind(&transfer));
        }
        document.add_fact(texts.number, id(payment.get()));
        document.closing.extend(self.settings.custom_text("receipt", self.language, &[]));
        Ok(document)
    }

    /// Formats an account with its holder's name. The bank's own cash is shown as the bank.
    fn party(&self, account: AccountId) -> String {
        if !is_customer_account(account) {
            return DocumentLabels::of(self.language).banks_loans.to_owned();
        }
        let holder = customer::of(account.get());
        let name = self.customers.and_then(|file| file.names(&[holder]).ok()?.remove(&holder));
        match name {
            Some(name) => format!("{name}, {}", account_name(account)),
            None => self.unnamed_holder_label(account, &self.internal_accounts(&[holder])),
        }
    }
}
