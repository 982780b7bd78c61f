//! The customer file of one ledger or node: its customers, and beside them what payments by hand are for.
//!
//! The text of a payment is found by the lower half of the payment's id. It goes with its payer: who erases him erases what he wrote.

use crate::details::{CustomerDetails, DetailField};
use crate::entries::EntryStore;
use crate::entry_table;
use crate::request::{CustomerFile, CustomerReply, CustomerRequest, FoundCustomer};
use crate::sealed::{EntryKind, SealedEntry};
use data_encoding::BASE64;
use fen_connection::BooksFault;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

/// All that is kept falls into so many parts; what two nodes have is compared part by part.
pub const BUCKETS: usize = 2 * entry_table::BUCKETS;

/// Customers that a search tells, at most.
const FOUND_MAX: usize = 200;

/// See the module.
pub struct CustomerStore {
    people: EntryStore,
    payments: EntryStore,
}

fn refused(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, why)
}

/// What a payment is for, and who paid it.
fn purpose(payer: u64, text: &str) -> CustomerDetails {
    CustomerDetails::default().with(DetailField::Name, &payer.to_string()).with(DetailField::OtherName, text)
}

impl CustomerStore {
    /// The customer file in a folder, there or not yet; `node` is 0 beside a ledger of one machine.
    pub fn new(folder: impl Into<PathBuf>, node: u64) -> Self {
        let folder = folder.into();
        let payments = EntryStore::new(EntryKind::Payment, folder.join("payments"), node);
        Self { people: EntryStore::new(EntryKind::Customer, folder, node), payments }
    }

    fn of(&self, kind: EntryKind) -> &EntryStore {
        match kind {
            EntryKind::Customer => &self.people,
            EntryKind::Payment => &self.payments,
        }
    }

    /// Reads all names into memory, as the first search does otherwise.
    ///
    /// # Errors
    /// The files cannot be read; so with all that follow.
    pub fn read_names(&self) -> io::Result<()> {
        self.people.find("0", 1).map(|_| ())
    }

    /// Answers what changes nothing.
    ///
    /// # Errors
    /// See above.
    pub fn answer(&self, request: &CustomerRequest) -> io::Result<CustomerReply> {
        let texts = |store: &EntryStore, field: DetailField, numbers: &[u64]| {
            let text = |number: &u64| Ok(store.read(*number)?.map(|details| details.get(field).to_owned()));
            numbers.iter().map(text).collect::<io::Result<_>>().map(CustomerReply::Names)
        };
        Ok(match request {
            CustomerRequest::Names(customers) => texts(&self.people, DetailField::Name, customers)?,
            CustomerRequest::Purposes(payments) => texts(&self.payments, DetailField::OtherName, payments)?,
            CustomerRequest::Find { text, limit } => {
                let found = self.people.find(text, (*limit).min(FOUND_MAX))?;
                let found = found.into_iter().map(|(customer, details)| FoundCustomer { customer, details });
                CustomerReply::Found(found.collect())
            }
            CustomerRequest::Read(customer) => CustomerReply::Details(self.people.read(*customer)?),
            CustomerRequest::Copy(bucket) => {
                let mut bytes = Vec::new();
                self.bucket(*bucket)?.iter().for_each(|entry| entry.encode(&mut bytes));
                CustomerReply::Copied(BASE64.encode(&bytes))
            }
            CustomerRequest::Change(_) | CustomerRequest::Erase(_) | CustomerRequest::Explain { .. } => {
                CustomerReply::Done { missing: Vec::new() }
            }
        })
    }

    /// What a change makes of the entries that it names, to be put here and on other nodes; `now` is in microseconds since 1970.
    ///
    /// # Errors
    /// What is wrong with it, or as above.
    pub fn prepare(&self, request: &CustomerRequest, now: u64) -> io::Result<Vec<SealedEntry>> {
        match request {
            CustomerRequest::Change(changes) => {
                let mut of_each: BTreeMap<u64, CustomerDetails> = BTreeMap::new();
                for (customer, changes) in changes {
                    changes.fault().map_or(Ok(()), |fault| Err(refused(fault)))?;
                    of_each.entry(*customer).or_default().join(changes);
                }
                self.people.changed(of_each, now)
            }
            CustomerRequest::Explain { payment, payer, text } => {
                let purpose = purpose(*payer, text);
                purpose.fault().map_or(Ok(()), |fault| Err(refused(fault)))?;
                self.payments.changed([(*payment, purpose)].into(), now)
            }
            CustomerRequest::Erase(customer) => {
                let gone = self.people.erased(*customer, now)?;
                let gone = gone.ok_or_else(|| {
                    refused(format!("customer {customer} has no entry in the customer file"))
                })?;
                let payer = customer.to_string();
                let written = self.payments.find(&payer, usize::MAX)?.into_iter();
                let written = written.filter(|(_, purpose)| purpose.get(DetailField::Name) == payer);
                let written =
                    written.filter_map(|(payment, _)| self.payments.erased(payment, now).transpose());
                std::iter::once(Ok(gone)).chain(written).collect()
            }
            CustomerRequest::Names(_)
            | CustomerRequest::Purposes(_)
            | CustomerRequest::Find { .. }
            | CustomerRequest::Read(_)
            | CustomerRequest::Copy(_) => Ok(Vec::new()),
        }
    }

    /// Takes what is newer than what is here; how many entries that were.
    ///
    /// # Errors
    /// See above.
    pub fn put(&self, entries: Vec<SealedEntry>) -> io::Result<usize> {
        let (people, payments) = entries.into_iter().partition(|entry| entry.kind == EntryKind::Customer);
        Ok(self.people.put(people)? + self.payments.put(payments)?)
    }

    /// What this file has, as one number for each bucket: equal where two have the same.
    ///
    /// # Errors
    /// See above.
    pub fn digests(&self) -> io::Result<Vec<u64>> {
        Ok([self.people.digests()?, self.payments.digests()?].concat())
    }

    /// What the entries of a bucket are about.
    pub fn kind_of(bucket: usize) -> EntryKind {
        if bucket < entry_table::BUCKETS { EntryKind::Customer } else { EntryKind::Payment }
    }

    /// The entries of a bucket by their numbers, each with its version.
    ///
    /// # Errors
    /// See above.
    pub fn versions(&self, bucket: usize) -> io::Result<Vec<(u64, u64)>> {
        self.of(Self::kind_of(bucket)).versions(bucket % entry_table::BUCKETS)
    }

    /// Entries as they lie here, for another node or a copy.
    ///
    /// # Errors
    /// See above.
    pub fn sealed(&self, kind: EntryKind, numbers: &[u64]) -> io::Result<Vec<SealedEntry>> {
        self.of(kind).sealed(numbers)
    }

    fn bucket(&self, bucket: usize) -> io::Result<Vec<SealedEntry>> {
        let numbers: Vec<u64> = self.versions(bucket)?.into_iter().map(|(number, _)| number).collect();
        self.sealed(Self::kind_of(bucket), &numbers)
    }
}

/// Beside a ledger in this process.
impl CustomerFile for CustomerStore {
    fn ask(&self, request: CustomerRequest) -> Result<CustomerReply, BooksFault> {
        if let Some(fault) = request.fault() {
            return Err(BooksFault::Refused(fault));
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros();
        let done = self
            .prepare(&request, u64::try_from(now).unwrap_or(u64::MAX >> 8))
            .and_then(|customers| self.put(customers))
            .and_then(|_| self.answer(&request));
        done.map_err(|error| {
            if error.kind() == io::ErrorKind::InvalidInput {
                BooksFault::Refused(error.to_string())
            } else {
                BooksFault::Unreachable(format!("customer file: {error}"))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

    use super::*;
    use std::path::Path;

    fn change(store: &CustomerStore, customer: u64, field: DetailField, text: &str, now: u64) {
        let changes = vec![(customer, CustomerDetails::default().with(field, text))];
        store.put(store.prepare(&CustomerRequest::Change(changes), now).unwrap()).unwrap();
    }

    fn name(store: &CustomerStore, customer: u64) -> Option<String> {
        store.people.read(customer).unwrap().map(|details| details.get(DetailField::Name).to_owned())
    }

    fn numbers(store: &CustomerStore, text: &str) -> Vec<u64> {
        store.people.find(text, 10).unwrap().iter().map(|(customer, _)| *customer).collect()
    }

    /// All bytes of the two files.
    fn bytes(folder: &Path) -> Vec<u8> {
        ["keys", "records"].iter().flat_map(|name| std::fs::read(folder.join(name)).unwrap()).collect()
    }

    #[test]
    fn customers_are_kept_changed_found_and_erased() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("customers");
        let store = CustomerStore::new(&path, 0);
        assert_eq!((name(&store, 7), numbers(&store, "wang")), (None, vec![]));
        assert!(!path.exists(), "a question makes no file");
        for (customer, text) in [(7, "Wang Wei"), (8, "Wang Min"), (9, "Li Na")] {
            change(&store, customer, DetailField::Name, text, 1);
        }
        assert_eq!(numbers(&store, "wang"), [7, 8]);
        change(&store, 7, DetailField::Phone, "138 0013 8000", 2);
        change(&store, 8, DetailField::Name, "Zhao Min", 2);
        assert_eq!((numbers(&store, "wang"), numbers(&store, "13800138000")), (vec![7], vec![7]));
        let refused = store.prepare(&CustomerRequest::Change(vec![(5, CustomerDetails::default())]), 3);
        assert!(refused.unwrap_err().to_string().contains("customer 5 has none"));
        assert!(!bytes(&path).windows(4).any(|part| part == b"Wang"), "no name lies there plainly");

        for store in [store, CustomerStore::new(&path, 0)] {
            assert_eq!(name(&store, 7).as_deref(), Some("Wang Wei"));
            assert_eq!(store.people.read(7).unwrap().unwrap().get(DetailField::Phone), "138 0013 8000");
            assert_eq!((name(&store, 8).as_deref(), numbers(&store, "min")), (Some("Zhao Min"), vec![8]));
        }
        let store = CustomerStore::new(&path, 0);
        let before = store.sealed(EntryKind::Customer, &[7]).unwrap().pop().unwrap();
        assert_eq!(numbers(&store, "wei"), [7]);
        store.put(store.prepare(&CustomerRequest::Erase(7), 3).unwrap()).unwrap();
        assert!(store.prepare(&CustomerRequest::Erase(7), 4).is_err(), "once");
        assert_eq!((name(&store, 7), numbers(&store, "wei")), (None, vec![]));
        let left = bytes(&path);
        assert!(!left.windows(32).any(|part| part == before.key), "the key is gone");
        assert!(!left.windows(before.content.len()).any(|part| part == before.content));
        assert_eq!(store.put(vec![before]).unwrap(), 0, "what was erased does not come back");
        let again = CustomerStore::new(&path, 0);
        assert_eq!((name(&again, 7), name(&again, 9).as_deref()), (None, Some("Li Na")));
        change(&again, 7, DetailField::Name, "Wang Wei", 5);
        assert_eq!(name(&again, 7).as_deref(), Some("Wang Wei"), "entered anew, under a new key");
    }

    #[test]
    fn two_files_are_the_same_once_each_has_what_the_other_had() {
        let folder = tempfile::tempdir().unwrap();
        let [one, other] = [1, 2].map(|node| CustomerStore::new(folder.path().join(node.to_string()), node));
        for customer in 1..200 {
            change(if customer % 3 == 0 { &one } else { &other }, customer, DetailField::Name, "A", customer);
        }
        change(&one, 3, DetailField::Name, "B", 1);
        other.put(one.sealed(EntryKind::Customer, &[3, 6]).unwrap()).unwrap();
        change(&other, 3, DetailField::Name, "C", 1);
        one.put(one.prepare(&CustomerRequest::Erase(6), 500).unwrap()).unwrap();
        assert_ne!(one.digests().unwrap(), other.digests().unwrap());
        for (from, to) in [(&one, &other), (&other, &one)] {
            for bucket in 0..BUCKETS {
                to.put(from.bucket(bucket).unwrap()).unwrap();
            }
        }
        assert_eq!(one.digests().unwrap(), other.digests().unwrap());
        for store in [&one, &other] {
            assert_eq!(
                (name(store, 3).as_deref(), name(store, 6), name(store, 7).as_deref()),
                (Some("C"), None, Some("A"))
            );
        }
    }

    #[test]
    fn one_batch_may_name_a_customer_twice() {
        let folder = tempfile::tempdir().unwrap();
        let store = CustomerStore::new(folder.path().join("customers"), 0);
        assert_eq!(numbers(&store, "x"), Vec::<u64>::new());
        let named = |version, name| {
            let details = CustomerDetails::default().with(DetailField::Name, name);
            SealedEntry::seal((EntryKind::Customer, 5), version, None, &details).unwrap()
        };
        store.put(vec![named(1, "First"), named(2, "Second")]).unwrap();
        for store in [&store, &CustomerStore::new(folder.path().join("customers"), 0)] {
            assert_eq!(name(store, 5).as_deref(), Some("Second"));
            assert_eq!((numbers(store, "first"), numbers(store, "second")), (vec![], vec![5]));
        }
    }

    #[test]
    fn what_a_payment_is_for_goes_with_its_payer() {
        let folder = tempfile::tempdir().unwrap();
        let store = CustomerStore::new(folder.path().join("customers"), 0);
        for customer in [7, 77] {
            change(&store, customer, DetailField::Name, "A", 1);
            let explain =
                CustomerRequest::Explain { payment: customer + 1, payer: customer, text: "Rent".to_owned() };
            store.put(store.prepare(&explain, 1).unwrap()).unwrap();
        }
        let purposes = || {
            let CustomerReply::Names(told) =
                store.answer(&CustomerRequest::Purposes(vec![8, 78, 9])).unwrap()
            else {
                panic!("no texts")
            };
            told
        };
        assert_eq!(purposes(), [Some("Rent".to_owned()), Some("Rent".to_owned()), None]);
        store.put(store.prepare(&CustomerRequest::Erase(7), 2).unwrap()).unwrap();
        assert_eq!(purposes(), [None, Some("Rent".to_owned()), None]);
    }
}
