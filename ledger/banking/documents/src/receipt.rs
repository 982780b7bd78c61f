//! Payment receipts.

use crate::error::DocumentError;
use crate::model::CustomerDocument;
use crate::source::{DocumentSource, account_name};
use crate::statement::is_customer_account;
use fen_book::reversal::{TRIES_MAX, further_reversal_id, takes_back};
use fen_book::{AccountId, Transfer, TransferFlags, TransferId};
use fen_connection::ConnectionError;
use fen_customers::text_key;
use fen_ledger::search::Bounds;
use fen_ledger::{Direction, Period, StatementQuery, Timestamp, TransferSearch, loan_posting};
use fen_messages::labels::DocumentLabels;
use fen_messages::{fill, message};
use fen_terms::Day;
use fen_workflows::customer;
use fen_workflows::formatting::{has_user_id, id, money_in};
use fen_workflows::language::format_day;
use fen_workflows::language::spell_amount;

const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

/// Returns the period from a transfer's timestamp onwards.
fn since(transfer: &Transfer) -> Period {
    Period::Stamps { min: transfer.timestamp, max: Timestamp::new(u64::MAX - 1) }
}

impl DocumentSource<'_> {
    /// Builds a receipt that shows the amount, payee and purpose of a payment. It is addressed to the payer,
    /// or to the payee if the bank paid. The receipt of a reservation is that of the transfer that posted it.
    ///
    /// # Errors
    /// Returns an error if the payment does not exist or moved no money, or if a ledger query fails.
    pub fn receipt(&self, payment: TransferId) -> Result<CustomerDocument, DocumentError> {
        let texts = DocumentLabels::of(self.language);
        let missing =
            || DocumentError::NotFound(message!("error-payment-does-not-exist", payment = id(payment.get())));
        let transfer = self.connection.transfer(payment)?.ok_or_else(missing)?;
        let transfer = self.posting_of(transfer)?;
        let (from, to) = (transfer.debit_account_id, transfer.credit_account_id);
        if loan_posting(&transfer).is_some() && !is_customer_account(from) && !is_customer_account(to) {
            let message = message!("error-payment-is-internal", payment = id(payment.get()));
            return Err(DocumentError::NothingToReport(message));
        }
        let payer = self.connection.account(from)?;
        let is_by_customer = payer.is_some_and(|payer| {
            payer.flags.contains(fen_book::AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
        });
        let reversal = self.reversal_of(&transfer)?;
        let title = if reversal.is_some() { texts.receipt_reversed } else { texts.receipt };
        let mut document = self.document_for(if is_by_customer { from } else { to }, title);
        document.file_name = format!("receipt-{}", id(payment.get()));
        if let Some(reversal) = reversal {
            let date = self.booking_date(&reversal)?;
            document.text.push(fill!(texts.reversed_by, date, payment = id(reversal.id.get())));
        }
        let (ledger, minor) = (transfer.ledger.get(), self.amount_paid(&transfer)?);
        document.add_fact(texts.made_on, self.booking_date(&transfer)?);
        document.add_fact(texts.amount, money_in(ledger, minor));
        document.add_fact(texts.in_words, spell_amount(self.language, ledger, minor));
        document.add_fact(texts.from, self.party(from));
        document.add_fact(texts.to, self.party(to));
        let purpose = self.customers.and_then(|file| file.purposes(&[text_key(payment.get())]).ok());
        let purpose = purpose.and_then(|mut purposes| purposes.pop().flatten());
        if let Some(purpose) = purpose {
            document.add_fact(texts.purpose, purpose);
        } else if let Some(original) = takes_back(&transfer) {
            document.add_fact(texts.what, fill!(texts.reversal_of, payment = id(original.get())));
        } else {
            document.add_fact(texts.what, self.transfer_kind(&transfer));
        }
        document.add_fact(texts.number, id(transfer.id.get()));
        document.closing.extend(self.settings.custom_text("receipt", self.language, &[]));
        Ok(document)
    }

    /// Returns the transfer that moved the money: the transfer itself, or the one that posted a reservation.
    fn posting_of(&self, transfer: Transfer) -> Result<Transfer, DocumentError> {
        let posting = if transfer.flags.contains(TransferFlags::PENDING) {
            let search = TransferSearch {
                debit_account_id: Some(transfer.debit_account_id),
                pending_id: Bounds::only(transfer.id),
                flags: TransferFlags::POST_PENDING_TRANSFER,
                limit: 1,
                ..TransferSearch::default()
            };
            self.connection.find_transfers(search, since(&transfer), None)?.0.transfers.pop()
        } else {
            Some(transfer).filter(|transfer| !transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER))
        };
        posting.ok_or_else(|| {
            let payment = id(transfer.id.get());
            DocumentError::NothingToReport(message!("error-payment-moved-no-money", payment))
        })
    }

    /// Returns the amount paid. A loan event has one posting for each component, and the first has its id.
    fn amount_paid(&self, transfer: &Transfer) -> Result<u128, DocumentError> {
        if !matches!(loan_posting(transfer), Some("disbursed" | "repaid" | "prepaid")) {
            return Ok(transfer.amount.get());
        }
        let mut event = self.connection.moved(transfer.user_data_128, vec![transfer.id.get()])?;
        match event.amounts.pop().flatten().filter(|amount| *amount > 0) {
            Some(amount) => Ok(amount),
            None => self.sum_of_postings(transfer),
        }
    }

    /// Adds up a loan event's postings on the customer's account. The loan has no record of a reversed event.
    fn sum_of_postings(&self, first: &Transfer) -> Result<u128, DocumentError> {
        const POSTINGS_MAX: u32 = 64;
        let is_debit = is_customer_account(first.debit_account_id);
        let account_of =
            |posting: &Transfer| if is_debit { posting.debit_account_id } else { posting.credit_account_id };
        let (account_id, period, direction) = (account_of(first), since(first), Direction::OldestFirst);
        let query = StatementQuery { account_id, period, direction, after: None, limit: POSTINGS_MAX };
        let lines = self.connection.statement(query, None)?.map(|(page, _)| page.lines).unwrap_or_default();
        let further = lines.iter().skip(1).map(|line| &line.transfer).take_while(|posting| {
            !has_user_id(posting.id)
                && posting.code == first.code
                && posting.user_data_128 == first.user_data_128
        });
        let further = further.filter(|posting| account_of(posting) == account_id);
        Ok(further.fold(first.amount.get(), |sum, posting| sum.saturating_add(posting.amount.get())))
    }

    /// Returns the transfer that reversed a payment or loan event, if any.
    fn reversal_of(&self, transfer: &Transfer) -> Result<Option<Transfer>, DocumentError> {
        let mut ids: Vec<TransferId> =
            (0..TRIES_MAX).map(|rejected| further_reversal_id(transfer.id, rejected)).collect();
        // The reversal of a loan event that was given no id has the complement of the event's.
        ids.extend(loan_posting(transfer).map(|_| TransferId::new(!transfer.id.get())));
        Ok(self.connection.transfers(ids)?.into_iter().flatten().next())
    }

    /// Formats the date under which the statement lists a transfer: the business date, or the calendar date
    /// until the bank's first business day starts.
    fn booking_date(&self, transfer: &Transfer) -> Result<String, DocumentError> {
        let mut day = i32::try_from(transfer.timestamp.get() / NANOSECONDS_PER_DAY).ok();
        if self.connection.day_end_status()?.business_date.is_some() {
            let booked_on = |account_id| -> Result<Option<i32>, ConnectionError> {
                let (period, direction) = (since(transfer), Direction::OldestFirst);
                let query = StatementQuery { account_id, period, direction, after: None, limit: 1 };
                let page = self.connection.statement(query, None)?;
                Ok(page.and_then(|(page, _)| page.lines.first().map(|line| line.booked_on.get())))
            };
            // The caller may have access to only one of the accounts.
            day = match booked_on(transfer.debit_account_id) {
                Ok(None) | Err(ConnectionError::Rejected(_)) => booked_on(transfer.credit_account_id)?,
                day => day?,
            };
        }
        Ok(day.and_then(Day::from_number).map_or_else(String::new, |day| format_day(self.language, day)))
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
