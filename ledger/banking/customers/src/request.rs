//! Requests to the customer file. They are the same for a local directory and for a cluster.

use crate::details::CustomerDetails;
use crate::sealed::{EntryKind, SealedEntry};
use crate::texts::{TextPart, TextRequest};
use data_encoding::BASE64;
use fen_book::clearing::{Step, step_id};
use fen_book::{Transfer, TransferId};
use fen_connection::ConnectionError;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// The maximum number of customers in one request.
pub const CUSTOMERS_PER_REQUEST_MAX: usize = 1_000;

/// Returns the key under which the customer file stores a payment's description: the lower half of the id that the payment
/// has on its payee's shard if it is a reservation, which is a hash of its own id. Both parties can therefore find it.
pub fn payment_purpose_key(payment: u128) -> u64 {
    lower_half(step_id(TransferId::new(payment), Step::Leg).get())
}

/// Returns the keys that may have the description of a statement's line, in order of precedence. The second is that of a
/// reservation on its payee's shard. Earlier releases used it for all payments, although several can share it.
pub fn description_keys(payment: u128) -> [u64; 2] {
    [payment_purpose_key(payment), lower_half(payment)]
}

/// The number of [keys](displayed_description_keys) for one line of a statement.
pub const DISPLAYED_KEYS: usize = 4;

/// Returns the keys that may have the description to show with a transfer, in order of precedence. A post or a void
/// without a description has that of its reservation, and each transfer of a payment with legs has that of the payment.
pub fn displayed_description_keys(transfer: &Transfer) -> [u64; DISPLAYED_KEYS] {
    let reservation = if transfer.pending_id.is_zero() { transfer.id } else { transfer.pending_id };
    let origin = fen_book::mark::payment_id_of(transfer).unwrap_or(reservation);
    let [[a, b], [c, d]] = [transfer.id, origin].map(|id| description_keys(id.get()));
    [a, b, c, d]
}

/// Returns each transfer's description, given the texts under its [keys](displayed_description_keys).
pub fn displayed_descriptions(texts: &[Option<String>]) -> impl Iterator<Item = Option<String>> {
    texts.chunks(DISPLAYED_KEYS).map(|texts| texts.iter().flatten().next().cloned())
}

fn lower_half(id: u128) -> u64 {
    u64::try_from(id & u128::from(u64::MAX)).unwrap_or_default()
}

/// A query or an update, in the JSON format of `fen_access::request`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum CustomerRequest {
    /// Looks up the names of these customers. The reply is [`CustomerReply::Names`].
    Names(Vec<u64>),
    /// Searches for customers by words in their name, identity number or telephone number. The reply is
    /// [`CustomerReply::Found`].
    Find {
        /// The search text, as entered by the user.
        text: String,
        /// The maximum number of results.
        limit: usize,
    },
    /// Reads all stored details of a customer. The reply is [`CustomerReply::Details`].
    Read(u64),
    /// Creates customers or updates the specified fields. An empty string clears a field. The reply is
    /// [`CustomerReply::Done`].
    Change(Vec<(u64, CustomerDetails)>),
    /// Destroys a customer's key and the keys of their payment texts. The reply is [`CustomerReply::Done`].
    Erase(u64),
    /// Looks up the purposes of payments by their [keys](description_keys). The reply is
    /// [`CustomerReply::Names`].
    #[serde(rename = "purposes")]
    ReadPaymentPurposes(Vec<u64>),
    /// Records the purpose of a payment. The reply is [`CustomerReply::Done`].
    #[serde(rename = "explain")]
    SetPaymentPurpose {
        /// The payment's [key](payment_purpose_key).
        payment: u64,
        /// The paying customer. Erasing the customer also erases the text.
        payer: u64,
        /// The purpose, as given by the payer.
        text: String,
    },
    /// Reads, stores or erases the texts of payments.
    Texts(TextRequest),
}

/// A customer returned by a search.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct CustomerSearchHit {
    /// The customer's number.
    pub customer: u64,
    /// All stored details of the customer.
    pub details: CustomerDetails,
}

/// The response to a [`CustomerRequest`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case")]
pub enum CustomerReply {
    /// One text per requested number, in order, or `None` if there is no entry.
    Names(Vec<Option<String>>),
    /// The matching customers, with exact name matches first.
    Found(Vec<CustomerSearchHit>),
    /// The details, or `None` if the customer has no entry.
    Details(Option<CustomerDetails>),
    /// The update was applied.
    Done {
        /// The nodes that have not received the update yet, each with the reason.
        missing: Vec<String>,
    },
    /// The shard with this number has some of the requested parts, and is down. A statement should not wait for it.
    ShardDown(u32),
}

/// The requests that only a cluster serves, in the same JSON format as a [`CustomerRequest`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[doc(hidden)]
pub enum ClusterCustomerRequest {
    /// See [`CustomerFile::search`].
    Search {
        /// The search text, as entered by the user.
        text: String,
        /// The maximum number of results.
        limit: usize,
    },
    /// See [`CustomerFile::available_names`].
    AvailableNames(Vec<u64>),
    /// See [`CustomerFile::export`].
    Export(usize),
    /// See [`CustomerFile::change_unless_erased`].
    ChangeUnlessErased {
        /// The customers and their fields, as in [`CustomerRequest::Change`].
        changes: Vec<(u64, CustomerDetails)>,
        /// The erasures that reject the change.
        guard: ErasureGuard,
    },
}

/// Selects the erasures that reject a change. It is checked against the customer's record, and involves no clock.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case")]
#[doc(hidden)]
pub enum ErasureGuard {
    /// The caller has created the customer, so every erasure is later than the caller's details.
    NewCustomer,
    /// The caller has read the customer's record, which must still have the same details. This also rejects the change
    /// after an edit, because a local file does not record that a customer was erased and entered again.
    ExistingRecord {
        /// The [`CustomerDetails::fields_digest`] of the details that the caller has read.
        digest: u64,
    },
}

/// The result of a search that may be incomplete.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct CustomerMatches {
    /// The matching customers.
    pub found: Vec<CustomerSearchHit>,
    /// The shards that did not respond. Their customers were not searched.
    pub missing_shards: Vec<u32>,
}

/// One page of all entries. It has no `Debug` implementation, because it contains keys.
#[derive(Clone, Serialize, Deserialize)]
pub struct EntryPage {
    /// Entries in the format of [`SealedEntry::encode`](crate::SealedEntry::encode), in base64.
    pub entries: String,
    /// The cursor of the next page, unless this is the last.
    pub next: Option<usize>,
}

/// The error for a request with too many customers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{count} customers; at most {CUSTOMERS_PER_REQUEST_MAX} are allowed in one request")]
pub struct TooManyCustomersError {
    /// The number of customers in the request.
    pub count: usize,
}

impl CustomerRequest {
    /// Returns whether the request is an update rather than a query.
    pub fn is_update(&self) -> bool {
        match self {
            Self::Change(_) | Self::Erase(_) | Self::SetPaymentPurpose { .. } => true,
            Self::Names(_) | Self::ReadPaymentPurposes(_) | Self::Find { .. } | Self::Read(_) => false,
            Self::Texts(request) => !matches!(request, TextRequest::Read(_)),
        }
    }

    /// Validates the request as a whole. Returns an error if it is invalid.
    pub fn validation_error(&self) -> Option<TooManyCustomersError> {
        let count = match self {
            Self::Names(numbers) | Self::ReadPaymentPurposes(numbers) => numbers.len(),
            Self::Change(changes) => changes.len(),
            Self::Texts(request) => request.item_count(),
            Self::Find { .. } | Self::Read(_) | Self::Erase(_) | Self::SetPaymentPurpose { .. } => 0,
        };
        (count > CUSTOMERS_PER_REQUEST_MAX).then_some(TooManyCustomersError { count })
    }
}

/// A bank's customer file, either local or on a cluster.
pub trait CustomerFile: Send + Sync {
    /// Executes a query or an update.
    ///
    /// # Errors
    /// Returns an error if the request is rejected or cannot be served.
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError>;

    /// Executes a [`CustomerRequest::Change`], unless `guard` finds an erasure. The default implementation has no
    /// information about erasures, and always executes it.
    ///
    /// # Errors
    /// Returns a rejection with the cause `conflict` after an erasure. See also [`CustomerFile::execute`].
    #[doc(hidden)]
    fn change_unless_erased(
        &self,
        changes: Vec<(u64, CustomerDetails)>,
        _guard: ErasureGuard,
    ) -> Result<CustomerReply, ConnectionError> {
        self.execute(CustomerRequest::Change(changes))
    }

    /// Searches for customers like [`CustomerRequest::Find`], but succeeds while some shards are unavailable.
    ///
    /// # Errors
    /// See [`CustomerFile::execute`].
    fn search(&self, text: &str, limit: usize) -> Result<CustomerMatches, ConnectionError> {
        let CustomerReply::Found(found) =
            self.execute(CustomerRequest::Find { text: text.to_owned(), limit })?
        else {
            return Err(response_mismatch());
        };
        Ok(CustomerMatches { found, missing_shards: Vec::new() })
    }

    /// Executes a [`CustomerRequest::Names`], but returns no name for a customer whose shard is down.
    ///
    /// # Errors
    /// See [`CustomerFile::execute`].
    #[doc(hidden)]
    fn available_names(&self, customers: Vec<u64>) -> Result<CustomerReply, ConnectionError> {
        self.execute(CustomerRequest::Names(customers))
    }

    /// Returns one page of all entries with their keys, for a backup. The first cursor is 0.
    ///
    /// # Errors
    /// See [`CustomerFile::execute`].
    fn export(&self, _cursor: usize) -> Result<EntryPage, ConnectionError> {
        Err(ConnectionError::invalid_request("this customer file cannot be exported".to_owned()))
    }
}

fn response_mismatch() -> ConnectionError {
    ConnectionError::Unreachable("the customer file's response does not match the request type".to_owned())
}

fn lookup_names_in_chunks(
    customers: &[u64],
    request: &dyn Fn(Vec<u64>) -> Result<CustomerReply, ConnectionError>,
) -> Result<HashMap<u64, String>, ConnectionError> {
    let mut by_customer = HashMap::new();
    for chunk in customers.chunks(CUSTOMERS_PER_REQUEST_MAX) {
        let CustomerReply::Names(names) = request(chunk.to_vec())? else { return Err(response_mismatch()) };
        by_customer.extend(chunk.iter().zip(names).filter_map(|(customer, name)| Some((*customer, name?))));
    }
    Ok(by_customer)
}

impl dyn CustomerFile + '_ {
    /// Passes the details of every customer who is not erased to `visit`, in no particular order. On a cluster, this
    /// needs the permission to take backups.
    ///
    /// # Errors
    /// See [`CustomerFile::execute`].
    pub fn for_each_customer(
        &self,
        visit: &mut dyn FnMut(u64, CustomerDetails),
    ) -> Result<(), ConnectionError> {
        let corrupt = |error: std::io::Error| {
            ConnectionError::Unreachable(format!("cannot read the customer file: {error}"))
        };
        let mut cursor = Some(0);
        while let Some(current) = cursor {
            let page = self.export(current)?;
            let bytes =
                BASE64.decode(page.entries.as_bytes()).map_err(std::io::Error::other).map_err(corrupt)?;
            for entry in SealedEntry::decode_all(&bytes).map_err(corrupt)? {
                if entry.kind == EntryKind::Customer
                    && entry.content().len() > SealedEntry::EMPTY_CONTENT_BYTES
                {
                    visit(entry.subject_id, entry.open().map_err(corrupt)?);
                }
            }
            cursor = page.next;
        }
        Ok(())
    }

    /// Looks up the names of these customers. Customers without an entry are omitted.
    ///
    /// # Errors
    /// See [`CustomerFile::execute`].
    pub fn lookup_names(&self, customers: &[u64]) -> Result<HashMap<u64, String>, ConnectionError> {
        lookup_names_in_chunks(customers, &|chunk| self.execute(CustomerRequest::Names(chunk)))
    }

    /// Looks up names for display. It also omits the customers whose shard is down, so a missing name does not mean that
    /// the customer is unknown or erased.
    ///
    /// # Errors
    /// See [`CustomerFile::execute`].
    pub fn lookup_available_names(&self, customers: &[u64]) -> Result<HashMap<u64, String>, ConnectionError> {
        lookup_names_in_chunks(customers, &|chunk| self.available_names(chunk))
    }

    /// Looks up the descriptions of payments by their ids, in order.
    ///
    /// # Errors
    /// See `CustomerFile`.
    pub fn lookup_descriptions(&self, payments: &[u128]) -> Result<Vec<Option<String>>, ConnectionError> {
        let keys: Vec<u64> = payments.iter().copied().flat_map(description_keys).collect();
        let texts = self.lookup_payment_purposes(&keys)?;
        Ok(texts.chunks(2).map(|pair| pair.iter().flatten().next().cloned()).collect())
    }

    /// Looks up the descriptions to show with transfers, in order.
    ///
    /// # Errors
    /// See `CustomerFile`.
    pub fn lookup_displayed_descriptions(
        &self,
        transfers: &[Transfer],
    ) -> Result<Vec<Option<String>>, ConnectionError> {
        let keys: Vec<u64> = transfers.iter().flat_map(displayed_description_keys).collect();
        Ok(displayed_descriptions(&self.lookup_payment_purposes(&keys)?).collect())
    }

    /// Looks up the texts that are stored under these [keys](description_keys), in order.
    ///
    /// # Errors
    /// See `CustomerFile`.
    pub fn lookup_payment_purposes(&self, payments: &[u64]) -> Result<Vec<Option<String>>, ConnectionError> {
        let mut results = Vec::new();
        for chunk in payments.chunks(CUSTOMERS_PER_REQUEST_MAX) {
            let CustomerReply::Names(texts) =
                self.execute(CustomerRequest::ReadPaymentPurposes(chunk.to_vec()))?
            else {
                return Err(response_mismatch());
            };
            results.extend(texts);
        }
        Ok(results)
    }

    /// Reads parts of the texts of payment files, in order.
    ///
    /// # Errors
    /// Fails at once if a shard that has one of them is down. See also `CustomerFile`.
    pub fn read_parts(&self, parts: &[TextPart]) -> Result<Vec<Option<String>>, ConnectionError> {
        match self.execute(CustomerRequest::Texts(TextRequest::Read(parts.to_vec())))? {
            CustomerReply::Names(texts) if texts.len() == parts.len() => Ok(texts),
            CustomerReply::ShardDown(shard) => Err(ConnectionError::Unreachable(format!(
                "shard {shard} has texts of payment files, and is down"
            ))),
            CustomerReply::Names(_)
            | CustomerReply::Found(_)
            | CustomerReply::Details(_)
            | CustomerReply::Done { .. } => Err(response_mismatch()),
        }
    }

    /// Stores or erases texts.
    ///
    /// # Errors
    /// See `CustomerFile`.
    pub fn change_texts(&self, request: TextRequest) -> Result<(), ConnectionError> {
        self.execute(CustomerRequest::Texts(request)).map(drop)
    }

    /// Searches for customers whose names contain these words.
    ///
    /// # Errors
    /// See `CustomerFile`.
    pub fn find_by_name(&self, text: &str, limit: usize) -> Result<Vec<CustomerSearchHit>, ConnectionError> {
        let CustomerReply::Found(found) =
            self.execute(CustomerRequest::Find { text: text.to_owned(), limit })?
        else {
            return Err(response_mismatch());
        };
        Ok(found)
    }

    /// Returns all stored details of a customer.
    ///
    /// # Errors
    /// See `CustomerFile`.
    pub fn lookup_details(&self, customer: u64) -> Result<Option<CustomerDetails>, ConnectionError> {
        let CustomerReply::Details(details) = self.execute(CustomerRequest::Read(customer))? else {
            return Err(response_mismatch());
        };
        Ok(details)
    }

    /// Creates or updates customers. Returns the nodes that have not received the update yet.
    ///
    /// # Errors
    /// See `CustomerFile`.
    pub fn upsert_customers(
        &self,
        changes: Vec<(u64, CustomerDetails)>,
    ) -> Result<Vec<String>, ConnectionError> {
        let CustomerReply::Done { missing } = self.execute(CustomerRequest::Change(changes))? else {
            return Err(response_mismatch());
        };
        Ok(missing)
    }

    /// Destroys a customer's key. Returns the nodes that have not destroyed it yet.
    ///
    /// # Errors
    /// See `CustomerFile`.
    pub fn erase(&self, customer: u64) -> Result<Vec<String>, ConnectionError> {
        let CustomerReply::Done { missing } = self.execute(CustomerRequest::Erase(customer))? else {
            return Err(response_mismatch());
        };
        Ok(missing)
    }
}
