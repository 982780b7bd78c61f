//! The data sources for documents.

use crate::model::CustomerDocument;
use crate::settings::DocumentSettings;
use fen_book::AccountId;
use fen_connection::Connection;
use fen_customers::{CustomerDetails, CustomerFile, DetailField};
use fen_messages::Language;
use fen_workflows::customer;
use fen_workflows::formatting::format_id;
use std::path::Path;

/// The inputs from which a document is built.
#[derive(Clone, Copy)]
pub struct DocumentSource<'a> {
    /// The ledger connection, with the caller's read permissions.
    pub connection: &'a dyn Connection,
    /// The customer file that provides names, if there is one.
    pub customers: Option<&'a dyn CustomerFile>,
    /// The directory of the bank's payment files, which provide the purposes of payments.
    pub payment_files_dir: Option<&'a Path>,
    /// The bank's document settings.
    pub settings: &'a DocumentSettings,
    /// The document's language.
    pub language: Language,
}

impl DocumentSource<'_> {
    /// Returns the stored details of an account's holder. If they are unavailable, the document shows the
    /// customer number.
    fn holder_details(&self, account: AccountId) -> Option<CustomerDetails> {
        self.customers?.lookup_details(customer::customer_number(account.get())).ok().flatten()
    }

    /// Creates a document addressed to an account's holder, with their name, address and number.
    pub(crate) fn new_addressed_document(&self, account: AccountId, title: &str) -> CustomerDocument {
        let details = self.holder_details(account).unwrap_or_default();
        let lines = [DetailField::Name, DetailField::Address].into_iter().flat_map(|field| {
            details.get(field).split([';', '\n']).map(|line| line.trim().to_owned()).collect::<Vec<_>>()
        });
        CustomerDocument {
            language: self.language,
            title: title.to_owned(),
            recipient_lines: lines.filter(|line| !line.is_empty()).collect(),
            named_customers: (!details.is_empty())
                .then_some(customer::customer_number(account.get()))
                .into_iter()
                .collect(),
            ..CustomerDocument::default()
        }
    }
}

/// Formats an account id for documents, as customer number and account number if the id is composed of them.
pub(crate) fn format_account_number(account: AccountId) -> String {
    let (holder, number) = (account.get() >> 64, account.get() & u128::from(u64::MAX));
    let is_short = holder > 0 && holder < u128::from(u64::MAX) && (1..=999_999).contains(&number);
    if is_short { format!("{holder}/{number}") } else { format_id(account.get()) }
}
