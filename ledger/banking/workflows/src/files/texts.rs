//! The remittance texts of payment files: their replication to the nodes, their erasure, and their form on a statement.

use super::{FileProgressEvent, PaymentFiles, PaymentFilesError};
use crate::customer::{customer_accounts, customer_number, first_unsettled_obligation, loans_with_ledgers};
use fen_book::Account;
use fen_book::payment_files::BatchEntry;
use fen_connection::{ConnectionError, ErrorCode};
use fen_customers::{CustomerDetails, CustomerFile, CustomerRequest, DetailField, description_keys};
use fen_ledger::lookup::customer_of;
use fen_payments::ids::FileIds;
use fen_payments::item::PaymentItem;
use fen_payments::texts::{ErasedPayment, RemittanceInfo, RemittanceStore, erase_texts_on_nodes};
use std::collections::HashMap;

/// The result of erasing remittance texts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EraseRemittanceTextsResult {
    /// Whether there were any remittance texts to erase.
    pub had_texts: bool,
    /// The nodes that still have the texts, each with the reason.
    pub unerased_nodes: Vec<String>,
}

impl EraseRemittanceTextsResult {
    /// The last step of erasing a customer, after [`PaymentFiles::erase_customer`]. Returns the places that still have
    /// their data. A customer whom only payment files named needs no record.
    ///
    /// # Errors
    /// Returns an error if the customer file rejects the erasure or does not respond.
    pub fn erase_record(
        mut self,
        file: &dyn CustomerFile,
        customer: u64,
    ) -> Result<Vec<String>, ConnectionError> {
        match file.erase(customer) {
            Err(ConnectionError::Rejected(rejected))
                if self.had_texts
                    && rejected.code == ErrorCode::InvalidRequest
                    && file.lookup_details(customer)?.is_none() => {}
            lagging_nodes => self.unerased_nodes.extend(lagging_nodes?),
        }
        Ok(self.unerased_nodes)
    }
}

impl PaymentFiles<'_> {
    /// Returns the store of remittance texts, covering local files and those on the nodes.
    pub fn remittance_store(&self) -> RemittanceStore {
        self.store.payer_texts().with_nodes(self.remittance_nodes.clone())
    }

    /// Replicates a local file's remittance texts to all cluster nodes that lack them, and returns the nodes
    /// that failed. Payments do not depend on this.
    ///
    /// # Errors
    /// Returns an error if the file is not stored locally or no node is reachable.
    pub fn replicate_texts(&self, entry: &BatchEntry) -> Result<Vec<String>, PaymentFilesError> {
        let Some(nodes) = &self.remittance_nodes else { return Ok(Vec::new()) };
        Ok(self.store.open_entry(entry)?.replicate_remittance_texts(&**nodes)?)
    }

    pub(super) fn report_replication_failures(&self, result: Result<Vec<String>, impl ToString>) {
        let missing = result.map_or_else(|error| error.to_string(), |missing| missing.join("; "));
        if !missing.is_empty() {
            self.report_progress(FileProgressEvent::NotReplicated(&missing));
        }
    }

    /// Erases the remittance texts of a finished file, locally and on all nodes: those of one payment, by
    /// end-to-end id, or all of them.
    ///
    /// # Errors
    /// Returns an error if the file is stored neither locally nor on the nodes, or the disk fails.
    pub fn erase_remittance_texts(
        &self,
        entry: &BatchEntry,
        payment: Option<&str>,
    ) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
        let item = payment.map(|id| PaymentItem { end_to_end_id: id.to_owned(), ..PaymentItem::default() });
        let erased_locally = match self.store.open_entry(entry) {
            Ok(stored) => stored.erase_remittance_texts(item.as_ref())?,
            Err(error) if self.remittance_nodes.is_none() => return Err(error.into()),
            Err(_not_local) => false,
        };
        let Some(nodes) = &self.remittance_nodes else {
            return Ok(EraseRemittanceTextsResult { had_texts: erased_locally, unerased_nodes: Vec::new() });
        };
        let ids = FileIds::from_key(entry.file.key);
        let payment = item.map(|item| ErasedPayment::item(ids.item_id(&item, 0)));
        let (unerased_nodes, erased_on_nodes) = erase_texts_on_nodes(nodes, ids, payment)?;
        Ok(EraseRemittanceTextsResult { had_texts: erased_locally || erased_on_nodes, unerased_nodes })
    }

    /// The first step of erasing a customer: [`Self::erase_texts_of_customer`], and other payers' descriptions that name
    /// the customer. It does nothing for one who has obligations and no readable record. The record is erased last, so
    /// that an interrupted erasure can be repeated. If the caller has no right to change payment files, the result names
    /// them as not erased.
    ///
    /// # Errors
    /// Same as [`Self::erase_texts_of_customer`].
    pub fn erase_customer(
        &self,
        customers: &dyn CustomerFile,
        customer: u64,
    ) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
        let (details, accounts) =
            (customers.lookup_details(customer)?, customer_accounts(self.ledger.0, customer)?);
        if details.is_none() && first_unsettled_obligation(self.ledger.0, &accounts)?.is_some() {
            return Ok(EraseRemittanceTextsResult::default());
        }
        let erased = self.erase_texts_of_customer(customer).and_then(|result| {
            if let Some(details) = &details {
                self.redact_received_descriptions(customers, &accounts, details)?;
            }
            Ok(result)
        });
        match erased {
            Err(error) if error.is_permission_denied() => Ok(EraseRemittanceTextsResult {
                had_texts: false,
                unerased_nodes: vec![format!("payment files and standing instructions: {error}")],
            }),
            result => result,
        }
    }

    /// Replaces the descriptions of a customer's receipts that name the customer. They are under their payers' keys.
    fn redact_received_descriptions(
        &self,
        customers: &dyn CustomerFile,
        accounts: &[Account],
        details: &CustomerDetails,
    ) -> Result<(), PaymentFilesError> {
        for account in accounts {
            self.visit_statement(account.id, |lines| {
                let mut received = Vec::new();
                for transfer in lines.iter().map(|line| &line.transfer) {
                    let payer = customer_of(transfer.debit_account_id);
                    if let Some(payer) = payer.filter(|payer| *payer != customer_number(account.id.get())) {
                        let ids = [transfer.id, transfer.pending_id].into_iter().filter(|id| !id.is_zero());
                        received
                            .extend(ids.flat_map(|id| description_keys(id.get())).map(|key| (key, payer)));
                    }
                }
                let keys: Vec<u64> = received.iter().map(|(key, _)| *key).collect();
                for ((payment, payer), text) in
                    received.into_iter().zip(customers.lookup_payment_purposes(&keys)?)
                {
                    if text.is_some_and(|text| names_customer(&text, details)) {
                        let text = REDACTED_TEXT.to_owned();
                        customers.execute(CustomerRequest::SetPaymentPurpose { payment, payer, text })?;
                    }
                }
                Ok(true)
            })?;
        }
        Ok(())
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
                let (unerased_nodes, _) =
                    self.store.erase_instruction(name, true, self.remittance_nodes.as_ref())?;
                result.unerased_nodes.extend(unerased_nodes);
                result.had_texts = true;
            }
        }
        let (mut payments, mut remote_files) = (Vec::new(), HashMap::new());
        for entry in self.list_files()? {
            if let Ok(stored) = self.store.open_entry(&entry) {
                let erased = stored.erase_texts_of(&is_own, &loans)?;
                payments.extend(erased.into_iter().map(|payment| (entry.file.key, payment)));
            } else {
                remote_files.insert(entry.file.key, entry);
            }
        }
        if let Some(nodes) = &self.remittance_nodes {
            payments.extend(self.posted_payments(&accounts, &remote_files)?);
            for (key, payment) in &payments {
                result
                    .unerased_nodes
                    .extend(erase_texts_on_nodes(nodes, FileIds::from_key(*key), Some(*payment))?.0);
            }
        }
        result.had_texts |= !payments.is_empty();
        result.unerased_nodes.sort_unstable();
        result.unerased_nodes.dedup();
        Ok(result)
    }

    /// Returns the transfers that some files have posted to some accounts, each with its file's key.
    fn posted_payments(
        &self,
        accounts: &[Account],
        files: &HashMap<u128, BatchEntry>,
    ) -> Result<Vec<(u128, ErasedPayment)>, PaymentFilesError> {
        let mut payments = Vec::new();
        for account in accounts.iter().filter(|_| !files.is_empty()) {
            self.visit_statement(account.id, |lines| {
                payments.extend(lines.iter().filter_map(|line| {
                    let file = &files.get(&line.transfer.user_data_128)?.file;
                    let is_payer = line.transfer.debit_account_id == account.id;
                    let includes_block = is_payer != file.format.starts_with("pain.008");
                    Some((file.key, ErasedPayment::exactly(line.transfer.id.get(), includes_block)))
                }));
                Ok(true)
            })?;
        }
        Ok(payments)
    }
}

/// Takes the place of a text that named an erased customer.
const REDACTED_TEXT: &str = "***";

/// Returns whether a text has a word of a customer's names, or one of their other details in full.
fn names_customer(text: &str, details: &CustomerDetails) -> bool {
    let text = text.to_lowercase();
    // Only Latin letters and digits continue a word, because Chinese has no spaces.
    let has = |part: &str| {
        let is_word = |ch: char| ch.is_ascii_alphanumeric();
        let is_whole = |start: usize| {
            !(part.starts_with(is_word) && text[..start].ends_with(is_word)
                || part.ends_with(is_word) && text[start + part.len()..].starts_with(is_word))
        };
        part.len() > 1 && text.match_indices(part).any(|(start, _)| is_whole(start))
    };
    DetailField::ALL.into_iter().filter(|field| *field != DetailField::Notes).any(|field| {
        let value = details.get(field).to_lowercase();
        if matches!(field, DetailField::Name | DetailField::OtherName) {
            value.split(|ch: char| !ch.is_alphanumeric()).any(has)
        } else {
            has(&value)
        }
    })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_names_a_customer_by_a_whole_word_or_detail() {
        let details = CustomerDetails::default()
            .with(DetailField::Name, "Ray J. Müller")
            .with(DetailField::OtherName, "李娜")
            .with(DetailField::Phone, "555 0100")
            .with(DetailField::Notes, "rent");
        for text in ["Rent for RAY", "müller, flat 7", "给李娜的房租", "Call 555 0100."] {
            assert!(names_customer(text, &details), "{text}");
        }
        for text in ["Disk array", "Rent, block J", "Invoice 555", "房租", ""] {
            assert!(!names_customer(text, &details), "{text}");
        }
    }
}
