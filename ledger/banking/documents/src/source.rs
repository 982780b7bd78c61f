//! Where papers come from.

use crate::model::CustomerDocument;
use crate::settings::DocumentSettings;
use fen_book::AccountId;
use fen_connection::Connection;
use fen_customers::{CustomerDetails, CustomerFile, DetailField};
use fen_workflows::customer;
use fen_workflows::formatting::id;
use fen_workflows::language::Language;
use std::path::Path;

/// What a paper is made from.
#[derive(Clone, Copy)]
pub struct DocumentSource<'a> {
    /// The books, as who asks may read them.
    pub connection: &'a dyn Connection,
    /// The names of customers, where there are some.
    pub customers: Option<&'a dyn CustomerFile>,
    /// The folder of the bank's payment files, which say what payments were for.
    pub files: Option<&'a Path>,
    /// What the bank says of itself.
    pub settings: &'a DocumentSettings,
    /// What the paper is written in.
    pub language: Language,
}

impl DocumentSource<'_> {
    /// What is kept of an account's holder. Without an answer a paper bears his number.
    fn details(&self, account: AccountId) -> Option<CustomerDetails> {
        self.customers?.details(customer::of(account.get())).ok().flatten()
    }

    /// A paper for an account's holder, with his name, his address and his number.
    pub(crate) fn document_for(&self, account: AccountId, title: &str) -> CustomerDocument {
        let details = self.details(account).unwrap_or_default();
        let lines = [DetailField::Name, DetailField::Address].into_iter().flat_map(|field| {
            details.get(field).split([';', '\n']).map(|line| line.trim().to_owned()).collect::<Vec<_>>()
        });
        CustomerDocument {
            language: self.language,
            title: title.to_owned(),
            holder: lines.filter(|line| !line.is_empty()).collect(),
            ..CustomerDocument::default()
        }
    }
}

/// An account as it is written on paper: the customer's number and the account's own, where its id is made of them.
pub(crate) fn account_name(account: AccountId) -> String {
    let (holder, number) = (account.get() >> 64, account.get() & u128::from(u64::MAX));
    let is_short = holder > 0 && holder < u128::from(u64::MAX) && (1..=999_999).contains(&number);
    if is_short { format!("{holder}/{number}") } else { id(account.get()) }
}
