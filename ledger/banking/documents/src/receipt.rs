//! Payment receipts.

use crate::error::DocumentError;
use crate::model::CustomerDocument;
use crate::postings::merge_loan_event_lines;
use crate::source::{DocumentSource, format_account_number};
use crate::statement::is_customer_account;
use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::reversal::reversed_payment_id;
use fen_book::{AccountId, Transfer, TransferFlags, TransferId};
use fen_connection::ConnectionError;
use fen_ledger::search::Bounds;
use fen_ledger::{Direction, LoanNumber, Period, StatementQuery, Timestamp, TransferSearch, loan_posting};
use fen_messages::labels::DocumentLabels;
use fen_messages::{fill, message};
use fen_terms::Day;
use fen_workflows::customer;
use fen_workflows::description::displayed_descriptions;
use fen_workflows::files::{RemittanceStore, payment_narrative};
use fen_workflows::formatting::{format_id, format_money, is_first_posting_of_loan_event};
use fen_workflows::language::format_day;
use fen_workflows::language::spell_amount;
use fen_workflows::reversal::find_reversal;

const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

/// Returns the period from a transfer's timestamp onwards.
fn period_since_transfer(transfer: &Transfer) -> Period {
    Period::Stamps { min: transfer.timestamp, max: Timestamp::new(u64::MAX - 1) }
}

impl DocumentSource<'_> {
    /// Builds a receipt that shows the amount, payee and purpose of a payment. It is addressed to the payer,
    /// or to the payee if the bank paid. The receipt of a reservation is that of the transfer that posted it.
    ///
    /// # Errors
    /// Returns an error if the payment does not exist or moved no money, or if a ledger query fails.
    pub fn build_receipt(&self, payment: TransferId) -> Result<CustomerDocument, DocumentError> {
        let texts = DocumentLabels::of(self.language);
        let missing = || {
            DocumentError::NotFound(message!(
                "error-payment-does-not-exist",
                payment = format_id(payment.get())
            ))
        };
        let transfer = self.connection.transfer(payment)?.ok_or_else(missing)?;
        let transfer = self.find_posting_transfer(transfer)?;
        let (from, to) = (transfer.debit_account_id, transfer.credit_account_id);
        if loan_posting(&transfer).is_some() && !is_customer_account(from) && !is_customer_account(to) {
            let message = message!("error-payment-is-internal", payment = format_id(payment.get()));
            return Err(DocumentError::NothingToReport(message));
        }
        let payer = if is_customer_account(from) { self.connection.account(from)? } else { None };
        let is_by_customer = payer.is_some_and(|payer| {
            payer.flags.contains(fen_book::AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
        });
        let reversal = find_reversal(self.connection, &transfer)?;
        let is_reversed = reversal.is_some() || self.is_reversed_loan_event(&transfer)?;
        let title = if is_reversed { texts.receipt_reversed } else { texts.receipt };
        let mut document = self.new_addressed_document(if is_by_customer { from } else { to }, title);
        document.file_name = format!("receipt-{}", format_id(payment.get()));
        if let Some(reversal) = reversal {
            let date = self.format_booking_date(&reversal)?;
            document.opening_paragraphs.push(fill!(
                texts.reversed_by,
                date,
                payment = format_id(reversal.id.get())
            ));
        } else if is_reversed {
            document.opening_paragraphs.push(texts.reversed.to_owned());
        }
        let (ledger, minor) = (transfer.ledger.get(), self.amount_paid(&transfer)?);
        document.add_summary_field(texts.made_on, self.format_booking_date(&transfer)?);
        document.add_summary_field(texts.amount, format_money(ledger, minor));
        document.add_summary_field(texts.in_words, spell_amount(self.language, ledger, minor));
        document.add_summary_field(texts.from, self.format_party(from));
        document.add_summary_field(texts.to, self.format_party(to));
        let purpose = displayed_descriptions(self.customers, &[transfer]).pop().flatten().or_else(|| {
            let mut texts = RemittanceStore::new(self.customers);
            payment_narrative(texts.remittance_for_payment(&transfer), !is_by_customer)
        });
        if let Some(purpose) = purpose {
            document.add_summary_field(texts.purpose, purpose);
        } else if let Some(original) = reversed_payment_id(&transfer) {
            document
                .add_summary_field(texts.what, fill!(texts.reversal_of, payment = format_id(original.get())));
        } else {
            let kind = fen_workflows::state::describe_entry(self.language, &transfer, &[]);
            document.add_summary_field(texts.what, kind.unwrap_or_else(|| texts.payment.to_owned()));
        }
        document.add_summary_field(texts.number, format_id(transfer.id.get()));
        document.closing_paragraphs.extend(self.settings.custom_text("receipt", self.language, &[]));
        Ok(document)
    }

    /// Returns the transfer that moved the money: the transfer itself, or the one that posted a reservation.
    fn find_posting_transfer(&self, transfer: Transfer) -> Result<Transfer, DocumentError> {
        let posting = if transfer.flags.contains(TransferFlags::PENDING) {
            self.find_post_of_reservation(&transfer)?
        } else {
            Some(transfer).filter(|transfer| !transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER))
        };
        posting.ok_or_else(|| {
            let payment = format_id(transfer.id.get());
            DocumentError::NothingToReport(message!("error-payment-moved-no-money", payment))
        })
    }

    /// Returns the post of a reservation, from payer to payee.
    fn find_post_of_reservation(&self, reservation: &Transfer) -> Result<Option<Transfer>, DocumentError> {
        // If a shard split separated the parties, the post ends the reservation that replaced this one.
        for pending_id in [reservation.id, step_id(reservation.id, Step::Hold)] {
            let search = TransferSearch {
                debit_account_id: Some(reservation.debit_account_id),
                pending_id: Bounds::only(pending_id),
                flags: TransferFlags::POST_PENDING_TRANSFER,
                limit: 1,
                ..TransferSearch::default()
            };
            let period = period_since_transfer(reservation);
            let found = self.connection.find_transfers(search, period, None)?.0.transfers.pop();
            let Some(mut post) = found else { continue };
            // Only a lookup finds a payee on another shard, and the reservation comes from a lookup.
            if is_clearing(post.credit_account_id) {
                post.credit_account_id = reservation.credit_account_id;
            }
            return Ok(Some(post));
        }
        Ok(None)
    }

    /// Returns the amount paid. A loan event has one posting for each component, and its first posting has the event's
    /// id.
    fn amount_paid(&self, transfer: &Transfer) -> Result<u128, DocumentError> {
        const LOAN_EVENT_POSTINGS_MAX: u32 = 64;
        if !is_first_posting_of_loan_event(transfer) || !transfer.flags.contains(TransferFlags::LINKED) {
            return Ok(transfer.amount.get());
        }
        let (from, to) = (transfer.debit_account_id, transfer.credit_account_id);
        let account_id = if is_customer_account(from) { from } else { to };
        let (period, direction) = (period_since_transfer(transfer), Direction::OldestFirst);
        let query =
            StatementQuery { account_id, period, direction, after: None, limit: LOAN_EVENT_POSTINGS_MAX };
        let lines = self.connection.statement(query, None)?.map_or_default(|(page, _)| page.lines);
        let payment = merge_loan_event_lines(account_id, &lines)
            .into_iter()
            .find(|line| line.transfer.id == transfer.id);
        payment.map(|line| line.transfer.amount.get()).ok_or_else(|| {
            DocumentError::NotFound(message!(
                "error-payment-does-not-exist",
                payment = format_id(transfer.id.get())
            ))
        })
    }

    /// Returns whether a posting belongs to a loan event that was reversed. A reversal removes the event from its loan.
    fn is_reversed_loan_event(&self, transfer: &Transfer) -> Result<bool, DocumentError> {
        const LOAN_EVENT_POSTINGS_MAX: u32 = 8_000;
        let is_reversible = !matches!(loan_posting(transfer), Some("reversed" | "day-end"));
        if !is_first_posting_of_loan_event(transfer) || !is_reversible {
            return Ok(false);
        }
        let events = match self.connection.moved(LoanNumber(transfer.user_data_128), vec![transfer.id.get()])
        {
            // The caller may have access to the payer's account but not to the loan.
            Err(ConnectionError::Rejected(_)) => return Ok(false),
            events => events?,
        };
        if events.account.is_none() || events.amounts.iter().any(Option::is_some) {
            return Ok(false);
        }
        // A posting's id need not be that of an event, so also require that the loan has a reversal.
        let postings = self.connection.loan_postings(
            LoanNumber(transfer.user_data_128),
            Direction::NewestFirst,
            LOAN_EVENT_POSTINGS_MAX,
        )?;
        Ok(postings.iter().any(|posting| loan_posting(posting) == Some("reversed")))
    }

    /// Formats the date under which the statement lists a transfer: the business date, or the calendar date
    /// until the bank's first business day starts.
    fn format_booking_date(&self, transfer: &Transfer) -> Result<String, DocumentError> {
        let mut day = i32::try_from(transfer.timestamp.get() / NANOSECONDS_PER_DAY).ok();
        if self.connection.day_end_status()?.business_date.is_some() {
            let booked_on = |account_id| -> Result<Option<i32>, ConnectionError> {
                let (period, direction) = (period_since_transfer(transfer), Direction::OldestFirst);
                let query = StatementQuery { account_id, period, direction, after: None, limit: 1 };
                let page = self.connection.statement(query, None)?;
                Ok(page.and_then(|(page, _)| page.lines.first().map(|line| line.booked_on.get())))
            };
            // The statement of one of the bank's own accounts needs every shard, so a customer's is read first.
            let mut accounts = [transfer.debit_account_id, transfer.credit_account_id];
            accounts.sort_by_key(|account| !is_customer_account(*account));
            // The caller may have access to only one of the accounts.
            day = match booked_on(accounts[0]) {
                Ok(None) | Err(ConnectionError::Rejected(_)) => booked_on(accounts[1])?,
                day => day?,
            };
        }
        Ok(day.and_then(Day::from_number).map_or_else(String::new, |day| format_day(self.language, day)))
    }

    /// Formats an account with its holder's name. The bank's own cash is shown as the bank.
    fn format_party(&self, account: AccountId) -> String {
        if !is_customer_account(account) {
            return DocumentLabels::of(self.language).banks_loans.to_owned();
        }
        let holder = customer::customer_number(account.get());
        let name =
            self.customers.and_then(|file| file.lookup_available_names(&[holder]).ok()?.remove(&holder));
        match name {
            Some(name) => format!("{name}, {}", format_account_number(account)),
            None => self.unnamed_counterparty_label(account, &self.find_internal_account_numbers(&[holder])),
        }
    }
}
