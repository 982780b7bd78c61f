//! What can be asked of the customer file, alike of a folder and of a cluster.

use crate::details::CustomerDetails;
use fen_connection::ConnectionError;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// Customers in one request, at most.
const CUSTOMERS_MAX: usize = 1_000;

/// The half of a payment's id by which the customer file keeps what the payment is for.
pub fn text_key(payment: u128) -> u64 {
    u64::try_from(payment & u128::from(u64::MAX)).unwrap_or_default()
}

/// A question or a change, in the JSON of `fen_access::request`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum CustomerRequest {
    /// What these customers are called; answered by [`CustomerReply::Names`].
    Names(Vec<u64>),
    /// Who has these words in their names, or this identity or telephone number; answered by [`CustomerReply::Found`].
    Find {
        /// As somebody typed it.
        text: String,
        /// At most so many.
        limit: usize,
    },
    /// All that is kept of a customer; answered by [`CustomerReply::Details`].
    Read(u64),
    /// Enters customers, or changes the fields that are named: an empty text takes one away. Answered by [`CustomerReply::Done`].
    Change(Vec<(u64, CustomerDetails)>),
    /// Destroys a customer's key, and those of what he wrote; answered by [`CustomerReply::Done`].
    Erase(u64),
    /// What payments are for, by the lower halves of their ids; answered by [`CustomerReply::Names`].
    Purposes(Vec<u64>),
    /// Says what a payment is for; answered by [`CustomerReply::Done`].
    Explain {
        /// The lower half of its id.
        payment: u64,
        /// The customer who pays, with whom the text goes.
        payer: u64,
        /// As he said it.
        text: String,
    },
    /// The entries of a bucket with their keys, for a backup; answered by [`CustomerReply::Copied`].
    Copy(usize),
}

/// A customer who was found.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct FoundCustomer {
    /// The customer's number.
    pub customer: u64,
    /// All that is kept of him.
    pub details: CustomerDetails,
}

/// The answer to a [`CustomerRequest`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case")]
pub enum CustomerReply {
    /// In the order of the numbers; `None` for who has no entry.
    Names(Vec<Option<String>>),
    /// Who is called just so comes first.
    Found(Vec<FoundCustomer>),
    /// `None` for who has no entry.
    Details(Option<CustomerDetails>),
    /// It is done.
    Done {
        /// Nodes that have yet to hear of it, each with the reason.
        missing: Vec<String>,
    },
    /// As [`SealedEntry::encode`](crate::SealedEntry::encode) writes them, in base64.
    Copied(String),
}

impl CustomerRequest {
    /// What is wrong with it as a whole, if anything is.
    pub fn validation_error(&self) -> Option<String> {
        let count = match self {
            Self::Names(numbers) | Self::Purposes(numbers) => numbers.len(),
            Self::Change(changes) => changes.len(),
            Self::Find { .. } | Self::Read(_) | Self::Erase(_) | Self::Explain { .. } | Self::Copy(_) => 0,
        };
        (count > CUSTOMERS_MAX)
            .then(|| format!("{count} customers; the most in one call are {CUSTOMERS_MAX}"))
    }
}

/// The customer file of a bank, wherever it lies.
pub trait CustomerFile: Send + Sync {
    /// Answers a question, or makes a change.
    ///
    /// # Errors
    /// Where it is refused, or cannot be answered.
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError>;
}

fn response_mismatch() -> ConnectionError {
    ConnectionError::Unreachable("the customer file answered something else than it was asked".to_owned())
}

impl dyn CustomerFile + '_ {
    /// What these customers are called; who has no entry is left out.
    ///
    /// # Errors
    /// As [`CustomerFile::ask`]; so with all that follow.
    pub fn names(&self, customers: &[u64]) -> Result<HashMap<u64, String>, ConnectionError> {
        let mut by_customer = HashMap::new();
        for chunk in customers.chunks(CUSTOMERS_MAX) {
            let CustomerReply::Names(names) = self.execute(CustomerRequest::Names(chunk.to_vec()))? else {
                return Err(response_mismatch());
            };
            by_customer.extend(chunk.iter().zip(names).filter_map(|(customer, name)| Some((*customer, name?))));
        }
        Ok(by_customer)
    }

    /// What payments are for, by the lower halves of their ids, in their order.
    ///
    /// # Errors
    /// See above.
    pub fn purposes(&self, payments: &[u64]) -> Result<Vec<Option<String>>, ConnectionError> {
        let mut results = Vec::new();
        for chunk in payments.chunks(CUSTOMERS_MAX) {
            let CustomerReply::Names(texts) = self.execute(CustomerRequest::Purposes(chunk.to_vec()))? else {
                return Err(response_mismatch());
            };
            results.extend(texts);
        }
        Ok(results)
    }

    /// Who has these words in their names.
    ///
    /// # Errors
    /// See above.
    pub fn find(&self, text: &str, limit: usize) -> Result<Vec<FoundCustomer>, ConnectionError> {
        let CustomerReply::Found(found) = self.execute(CustomerRequest::Find { text: text.to_owned(), limit })?
        else {
            return Err(response_mismatch());
        };
        Ok(found)
    }

    /// All that is kept of a customer.
    ///
    /// # Errors
    /// See above.
    pub fn details(&self, customer: u64) -> Result<Option<CustomerDetails>, ConnectionError> {
        let CustomerReply::Details(details) = self.execute(CustomerRequest::Read(customer))? else {
            return Err(response_mismatch());
        };
        Ok(details)
    }

    /// Enters or changes customers; names nodes that have yet to hear of it.
    ///
    /// # Errors
    /// See above.
    pub fn change(&self, changes: Vec<(u64, CustomerDetails)>) -> Result<Vec<String>, ConnectionError> {
        let CustomerReply::Done { missing } = self.execute(CustomerRequest::Change(changes))? else {
            return Err(response_mismatch());
        };
        Ok(missing)
    }

    /// Destroys a customer's key; names nodes that have yet to do so.
    ///
    /// # Errors
    /// See above.
    pub fn erase(&self, customer: u64) -> Result<Vec<String>, ConnectionError> {
        let CustomerReply::Done { missing } = self.execute(CustomerRequest::Erase(customer))? else {
            return Err(response_mismatch());
        };
        Ok(missing)
    }
}
