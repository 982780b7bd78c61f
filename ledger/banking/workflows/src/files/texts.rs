//! The remittance texts of payment files: their storage, their erasure, and their form on a statement.

use super::{PaymentFiles, PaymentFilesError};
use crate::customer::{customer_accounts, customer_number, first_unsettled_obligation, loans_with_ledgers};
use fen_book::Account;
use fen_book::mark::{head_id, payment_id_of};
use fen_book::payment_files::BatchEntry;
use fen_connection::{ConnectionError, ErrorCode};
use fen_customers::{
    CUSTOMERS_PER_REQUEST_MAX, CustomerFile, TextFile, TextRequest, displayed_description_keys,
    payment_purpose_key,
};
use fen_ledger::EntryKind;
use fen_payments::ids::FileIds;
use fen_payments::item::PaymentItem;
use fen_payments::texts::{RemittanceInfo, RemittanceStore, instruction_file};
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};

/// The result of erasing remittance texts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EraseRemittanceTextsResult {
    /// Whether there were any remittance texts to erase.
    pub had_texts: bool,
    /// What the bank must keep of an erased customer.
    pub retained: Option<RetainedPayments>,
}

/// A customer's payments with other banks. The interbank service keeps their parties for its retention period.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RetainedPayments {
    /// Their number.
    pub count: usize,
    /// The day on which the last was booked, from which the period runs.
    pub last_on: Day,
}

impl EraseRemittanceTextsResult {
    /// The last step of erasing a customer, after [`PaymentFiles::erase_customer`]. Returns the places that still have
    /// their data. A customer whom only payment files named needs no record.
    ///
    /// # Errors
    /// Returns an error if the customer file rejects the erasure or does not respond.
    pub fn erase_record(
        self,
        file: &dyn CustomerFile,
        customer: u64,
    ) -> Result<Vec<String>, ConnectionError> {
        match file.erase(customer) {
            Err(ConnectionError::Rejected(rejected))
                if self.had_texts
                    && rejected.code == ErrorCode::InvalidRequest
                    && file.lookup_details(customer)?.is_none() =>
            {
                Ok(Vec::new())
            }
            lagging_nodes => lagging_nodes,
        }
    }
}

impl PaymentFiles<'_> {
    pub(super) fn customer_file(&self) -> Result<&dyn CustomerFile, ConnectionError> {
        self.customers
            .as_deref()
            .ok_or_else(|| ConnectionError::invalid_request("there is no customer file".to_owned()))
    }

    /// Returns a lookup of remittance texts.
    pub fn remittance_store(&self) -> RemittanceStore<'_> {
        RemittanceStore::new(self.customers.as_deref())
    }

    /// Moves the staged texts of all files in the directory into the customer file.
    ///
    /// # Errors
    /// Returns an error if the disk or a request fails. A retry resumes.
    pub fn store_all_texts(&self) -> Result<(), PaymentFilesError> {
        Ok(self.store.store_all_texts(&self.ledger, self.customer_file()?)?)
    }

    /// Like [`Self::store_all_texts`], for one file. Executing the file does this too.
    ///
    /// # Errors
    /// Same as [`Self::store_all_texts`].
    pub fn store_texts(&self, entry: &BatchEntry) -> Result<(), PaymentFilesError> {
        Ok(self.store.store_texts(&entry.file, self.customer_file()?)?)
    }

    /// Erases the remittance texts of a finished file, and its local copy: those of one payment, by end-to-end id, or
    /// all of them.
    ///
    /// # Errors
    /// Returns an error if the disk or a request fails. A retry resumes.
    pub fn erase_remittance_texts(
        &self,
        entry: &BatchEntry,
        payment: Option<&str>,
    ) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
        self.store_texts(entry)?;
        let item = payment.map(|id| PaymentItem { end_to_end_id: id.to_owned(), ..PaymentItem::default() });
        let stored = self.store.open_entry(entry).ok();
        let mut had_texts = stored.map_or(Ok(false), |stored| stored.delete_copy(item.as_ref()))?;
        let (mut texts, key) = (self.remittance_store(), entry.file.key);
        if let Some(item) = item {
            let lines = texts.lines_with_id(key, FileIds::from_key(key).item_id(&item, 0));
            had_texts |= !lines.is_empty();
            self.erase_lines(entry, &lines)?;
        } else {
            had_texts |= texts.line_count(key).is_some();
            self.customer_file()?.change_texts(TextRequest::EraseFile(TextFile::new(key)))?;
        }
        texts.check()?;
        Ok(EraseRemittanceTextsResult { had_texts, ..EraseRemittanceTextsResult::default() })
    }

    /// Erases distinct lines of a file. If they are all its lines, one tombstone is enough.
    fn erase_lines(&self, entry: &BatchEntry, lines: &[u64]) -> Result<(), ConnectionError> {
        let (customers, file) = (self.customer_file()?, TextFile::new(entry.file.key));
        if lines.len() as u64 == entry.file.items {
            return customers.change_texts(TextRequest::EraseFile(file));
        }
        let mut requests = lines.chunks(CUSTOMERS_PER_REQUEST_MAX);
        requests.try_for_each(|lines| customers.change_texts(TextRequest::EraseLines(file, lines.to_vec())))
    }

    /// The first step of erasing a customer: other payers' descriptions that name the customer, and
    /// [`Self::erase_texts_of_customer`]. It does nothing for one who has obligations and no readable record. The record is
    /// erased last, so that an interrupted erasure can be repeated.
    ///
    /// # Errors
    /// Same as [`Self::erase_texts_of_customer`].
    pub fn erase_customer(&self, customer: u64) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
        let (details, accounts) =
            (self.customer_file()?.lookup_details(customer)?, customer_accounts(self.ledger.0, customer)?);
        if details.is_none() && first_unsettled_obligation(self.ledger.0, &accounts)?.is_some() {
            return Ok(EraseRemittanceTextsResult::default());
        }
        let retained = self.erase_mentions(customer, &accounts)?;
        Ok(EraseRemittanceTextsResult { retained, ..self.erase_texts_of_customer(customer)? })
    }

    /// Erases the descriptions of a customer's receipts that name the customer. Returns the payments that must be kept,
    /// which the same pass over the statements finds.
    fn erase_mentions(
        &self,
        customer: u64,
        accounts: &[Account],
    ) -> Result<Option<RetainedPayments>, PaymentFilesError> {
        let (mut interbank_payments, mut last_on) = (BTreeSet::new(), None);
        for account in accounts {
            self.visit_statement(account.id, |lines| {
                let mut keys = Vec::new();
                for line in lines {
                    if matches!(EntryKind::of(&line.transfer), EntryKind::Interbank(_)) {
                        interbank_payments.insert(line.transfer.user_data_128);
                        last_on = last_on.max(line.booked_on.day());
                    } else if line.transfer.credit_account_id == account.id {
                        keys.extend(BTreeSet::from(displayed_description_keys(&line.transfer)));
                        // The head of a payment with legs has its reference and its metadata.
                        let head = payment_id_of(&line.transfer).map(|payment| head_id(payment, 0).get());
                        keys.extend(head.map(payment_purpose_key));
                    }
                }
                for payments in keys.chunks(CUSTOMERS_PER_REQUEST_MAX).map(<[u64]>::to_vec) {
                    self.customer_file()?.change_texts(TextRequest::EraseMentions { customer, payments })?;
                }
                Ok(true)
            })?;
        }
        Ok(last_on.map(|last_on| RetainedPayments { count: interbank_payments.len(), last_on }))
    }

    /// Cancels the standing instructions that a customer pays, and erases the texts of all instructions and payment
    /// file items that involve the customer's accounts or loans.
    ///
    /// # Errors
    /// Returns an error if the disk or a request fails. A retry resumes.
    pub fn erase_texts_of_customer(
        &self,
        customer: u64,
    ) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
        let instructions = self.list_standing_instructions()?.found;
        self.store_all_texts()?;
        let accounts = customer_accounts(self.ledger.0, customer)?;
        let loans = loans_with_ledgers(self.ledger.0, &accounts)?;
        let loans: Vec<u128> = loans.iter().filter_map(|(_, loan)| loan.id.parse().ok()).collect();
        let is_own = |account: u128| account != 0 && customer_number(account) == customer;
        let mut result = EraseRemittanceTextsResult::default();
        for instruction in instructions {
            let (name, is_borrower) = (&instruction.name, loans.contains(&instruction.loan_id.get()));
            let payer = instruction.debit_account_id;
            let is_payer = is_own(payer.get()) || (payer.is_zero() && is_borrower);
            if is_payer && instruction.cancelled_by.is_empty() {
                // With access control, the cluster fills in the caller's name.
                self.cancel_standing_instruction(name, "")
                    .or_else(|_unnamed| self.cancel_standing_instruction(name, "erasure"))?;
            }
            if is_payer || is_borrower || is_own(instruction.credit_account_id.get()) {
                self.customer_file()?.change_texts(TextRequest::EraseFile(instruction_file(name)))?;
                result.had_texts = true;
            }
        }
        let is_involved = |item: &PaymentItem| {
            is_own(item.debit_account_id) || is_own(item.credit_account_id) || loans.contains(&item.loan_id)
        };
        let mut posted = self.posted_lines(&accounts)?;
        for entry in self.list_files()? {
            let mut lines = posted.remove(&entry.file.key).unwrap_or_default();
            // Only the file itself shows the items that were not posted.
            if let Ok(stored) = self.store.open_entry(&entry) {
                lines.extend(stored.find_positions(&is_involved)?);
                if !lines.is_empty() {
                    stored.delete_copy(None)?;
                }
            }
            if !lines.is_empty() {
                self.erase_lines(&entry, &Vec::from_iter(lines))?;
                result.had_texts = true;
            }
        }
        Ok(result)
    }

    /// Returns the lines whose texts the statements of some accounts show, by file.
    fn posted_lines(&self, accounts: &[Account]) -> Result<BTreeMap<u128, BTreeSet<u64>>, PaymentFilesError> {
        let (mut texts, mut posted) = (self.remittance_store(), BTreeMap::<_, BTreeSet<_>>::new());
        for account in accounts {
            self.visit_statement(account.id, |lines| {
                for line in lines {
                    if let Some((file, number)) =
                        texts.remittance_for_statement_line(line).and(texts.last_line())
                    {
                        posted.entry(file).or_default().insert(number);
                    }
                }
                Ok(true)
            })?;
        }
        texts.check()?;
        Ok(posted)
    }
}

/// Maximum length of a displayed payment narrative.
const NARRATIVE_CHARACTERS_MAX: usize = 60;

/// Replaces line breaks and other control characters with a space, so that adjacent words stay separate.
pub fn to_single_line(text: &str) -> String {
    text.split(|ch: char| ch.is_control() || ch == ' ')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns the counterparty and purpose as the payer wrote them, from the point of view of the credited or
/// the debited account.
pub fn payment_narrative(written: Option<RemittanceInfo>, is_credit: bool) -> Option<String> {
    let texts = written?.payer_texts;
    let counterparty = if is_credit { texts.debtor.name } else { texts.creditor.name };
    let parts = [counterparty, texts.remittance.join(" "), texts.reference].into_iter();
    to_narrative(&parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": "))
}

/// Shortens a payer's text to one line of a statement. Returns `None` if it is blank.
pub fn to_narrative(text: &str) -> Option<String> {
    let all = to_single_line(text);
    let truncated: String = all.chars().take(NARRATIVE_CHARACTERS_MAX).collect();
    Some(if truncated.len() < all.len() { truncated + "..." } else { truncated })
        .filter(|reason| !reason.is_empty())
}
