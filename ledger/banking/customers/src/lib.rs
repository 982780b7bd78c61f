//! The customer file, stored alongside the ledger: names, addresses, identity numbers, contact details and
//! notes.
//!
//! The ledger identifies customers by number only. Personal data is encrypted with a separate key for each
//! customer, and the keys never enter an append-only log. Destroying the key erases the customer, even from
//! copies of the encrypted data. A standalone ledger stores the records in a [`CustomerStore`]; a cluster
//! replicates their ciphertext in its shards.
//!
//! | module | contents |
//! |---|---|
//! | `details` | the data stored for a customer, keyed by field name |
//! | `contact_notes` | collectors' notes, stored as further fields |
//! | `sealed` | the same data encrypted with the customer's key, as stored on disk and sent between nodes |
//! | `entries`, `entry_table` | the on-disk storage, with keys separate from records |
//! | `store` | the customer file of one ledger or node: customers, and the purposes of manual payments |
//! | `names`, `bigram_filter`, `search` | the name index, in memory only |
//! | `request` | the requests, which are the same for a local directory and a cluster |
//! | `texts` | the texts of payment files, in parts of many lines |
//! | `import` | CSV import of customers |
//! | `erasures` | the erasures of an embedded ledger, which a restore repeats |
//! | `backup` | restores the separate customer backups of earlier releases |
//!
//! **Invariants.** A later version of a customer replaces an earlier one regardless of arrival order, so
//! nodes that exchange their entries converge. An erased customer stays erased until created again.

pub mod backup;
mod bigram_filter;
mod contact_notes;
mod details;
mod entries;
mod entry_table;
mod erasures;
mod import;
mod names;
mod request;
mod sealed;
mod search;
mod store;
mod texts;

pub use contact_notes::{ContactNote, ContactNoteError};
pub use details::{CONTACT_NOTES_MAX, CustomerDetails, DetailError, DetailField};
pub use erasures::{ErasureList, RecordErasure};
pub use import::{CustomerImport, HeaderError, ImportedRow, RowError};
pub use request::{
    CUSTOMERS_PER_REQUEST_MAX, ClusterCustomerRequest, CustomerFile, CustomerMatches, CustomerReply,
    CustomerRequest, CustomerSearchHit, DISPLAYED_KEYS, EntryPage, ErasureGuard, TooManyCustomersError,
    description_keys, displayed_description_keys, displayed_descriptions, payment_purpose_key,
};
pub use sealed::{EntryEncryptionKey, EntryKind, SealedEntry, TOTAL_BUCKET_COUNT};
pub use search::SearchIndex;
pub use store::{CustomerStore, build_payment_purpose_entry};
pub use texts::{LINES_PER_PART, TextFile, TextPart, TextRequest, part_key, part_of_line};
