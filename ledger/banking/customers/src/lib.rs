//! The customer file beside the books: names, addresses, identity numbers, contacts and notes.
//!
//! The books know customers by number. What a person is called never enters their log, which nobody can shorten; it lies here, encrypted
//! under a key for each customer. Destroying the key erases the customer, wherever copies of the rest may lie.
//!
//! | where | what |
//! |---|---|
//! | `details` | what is kept of a customer, by the names of its fields |
//! | `sealed` | the same under the customer's key, as it lies on disk and travels between nodes |
//! | `entries`, `entry_table` | what lies in a folder: keys apart from the rest |
//! | `store` | the file of one ledger or node: customers, and what payments by hand are for |
//! | `names`, `letter_pairs` | the index by name, in memory only |
//! | `request` | what can be asked, alike of a folder and of a cluster |
//! | `import` | customers from a CSV |
//! | `backup` | copies, the keys' apart from the others and for a stated time |
//!
//! **Invariants.** A later version of a customer takes the place of an earlier one, in whatever order they come; so nodes that tell each
//! other what they have end with the same. What was erased stays so until it is entered anew.

pub mod backup;
mod details;
mod entries;
mod entry_table;
mod import;
mod bigram_filter;
mod names;
mod request;
mod sealed;
mod store;

pub use details::{CustomerDetails, DetailField};
pub use import::{CustomerImport, ImportedRow};
pub use request::{CustomerFile, CustomerReply, CustomerRequest, FoundCustomer, text_key};
pub use sealed::{EntryKind, SealedEntry};
pub use store::{BUCKETS, CustomerStore};
