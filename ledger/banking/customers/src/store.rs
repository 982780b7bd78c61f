//! The customer file of one ledger or node. It stores customers and the purposes of manually entered
//! payments.
//!
//! A payment's text is keyed by a hash of the payment's id. It belongs to the payer: erasing a
//! customer also erases their payment texts.

use crate::details::{CustomerDetails, DetailField};
use crate::entries::EncryptedEntryStore;
use crate::entry_table;
use crate::erasures::{ErasureList, RecordErasure};
use crate::request::{
    CustomerFile, CustomerReply, CustomerRequest, CustomerSearchHit, EntryPage, ErasureGuard,
};
use crate::sealed::{EntryKind, SealedEntry, TOTAL_BUCKET_COUNT};
use crate::search::RESULTS_MAX;
use crate::texts::{TextFile, TextPart, TextRequest, part_key, part_of_line};
use data_encoding::BASE64;
use fen_connection::{ConnectionError, ErrorCause, ErrorCode, RejectedRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

const _: () =
    assert!(TOTAL_BUCKET_COUNT == 2 * entry_table::BUCKET_COUNT, "each kind has half of the buckets");

/// The local storage of the customer file. See the module documentation.
pub struct CustomerStore {
    customers: EncryptedEntryStore,
    payment_purposes: EncryptedEntryStore,
    /// Separate from the descriptions, all of which an erasure decrypts to find those of its customer.
    file_parts: EncryptedEntryStore,
    erasures: ErasureList,
    /// Held by a change of an embedded ledger from its first read to its write, so that it cannot overwrite an erasure.
    change_lock: Mutex<()>,
}

fn invalid_input(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, error)
}

fn now_us() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(now.as_micros()).unwrap_or(u64::MAX >> 8)
}

fn key_of_part((file, number): TextPart) -> u64 {
    part_key(file.owner(), number)
}

/// Builds the entry for a payment's purpose and payer.
pub fn build_payment_purpose_entry(payer: u64, text: &str) -> CustomerDetails {
    CustomerDetails::default().with(DetailField::Name, &payer.to_string()).with(DetailField::OtherName, text)
}

impl CustomerStore {
    /// Creates a store in a directory, which need not exist yet. `node` is 0 for a single-machine ledger.
    pub fn new(directory: impl Into<PathBuf>, node: u64) -> Self {
        let directory = directory.into();
        let payment_purposes = EncryptedEntryStore::new(EntryKind::Payment, directory.join("payments"), node);
        let customers = EncryptedEntryStore::new(EntryKind::Customer, directory.clone(), node);
        let file_parts = EncryptedEntryStore::new(EntryKind::Payment, directory.join("files"), node);
        Self {
            customers,
            payment_purposes,
            file_parts,
            erasures: ErasureList(directory),
            change_lock: Mutex::default(),
        }
    }

    fn store_for_kind(&self, kind: EntryKind) -> &EncryptedEntryStore {
        match kind {
            EntryKind::Customer => &self.customers,
            EntryKind::Payment => &self.payment_purposes,
        }
    }

    /// Loads all names into memory. Otherwise the first search does so.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read.
    pub fn load_names(&self) -> io::Result<()> {
        self.customers.find_matching_entries("0", 1).map(|_| ())
    }

    /// Serves a read-only request.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read.
    pub fn query(&self, request: &CustomerRequest) -> io::Result<CustomerReply> {
        let texts = |store: &EncryptedEntryStore, field: DetailField, numbers: &[u64]| {
            let text = |number: &u64| Ok(store.read(*number)?.map(|details| details.get(field).to_owned()));
            numbers.iter().map(text).collect::<io::Result<_>>().map(CustomerReply::Names)
        };
        Ok(match request {
            CustomerRequest::Names(customers) => texts(&self.customers, DetailField::Name, customers)?,
            CustomerRequest::ReadPaymentPurposes(payments) => {
                texts(&self.payment_purposes, DetailField::OtherName, payments)?
            }
            CustomerRequest::Find { text, limit } => {
                let found = self.customers.find_matching_entries(text, (*limit).min(RESULTS_MAX))?;
                let found =
                    found.into_iter().map(|(customer, details)| CustomerSearchHit { customer, details });
                CustomerReply::Found(found.collect())
            }
            CustomerRequest::Read(customer) => CustomerReply::Details(self.customers.read(*customer)?),
            CustomerRequest::Texts(TextRequest::Read(parts)) => {
                let read = |part: &TextPart| self.file_parts.read(key_of_part(*part));
                let text = |part| Ok(read(part)?.and_then(|record| record.part().map(str::to_owned)));
                CustomerReply::Names(parts.iter().map(text).collect::<io::Result<_>>()?)
            }
            CustomerRequest::Change(_)
            | CustomerRequest::Texts(_)
            | CustomerRequest::Erase(_)
            | CustomerRequest::SetPaymentPurpose { .. } => CustomerReply::Done { missing: Vec::new() },
        })
    }

    /// Computes the new entries that an update produces, to be stored here and on other nodes. `now` is in
    /// microseconds since 1970.
    ///
    /// # Errors
    /// Returns an error if the request is invalid or the files cannot be read.
    pub fn prepare_entries(&self, request: &CustomerRequest, now: u64) -> io::Result<Vec<SealedEntry>> {
        match request {
            CustomerRequest::Change(changes) => {
                let mut by_customer: BTreeMap<u64, CustomerDetails> = BTreeMap::new();
                for (customer, changes) in changes {
                    changes.validation_error().map_or(Ok(()), |error| Err(invalid_input(error)))?;
                    by_customer.entry(*customer).or_default().merge(changes);
                }
                self.customers.prepare_updates(by_customer, now)
            }
            CustomerRequest::SetPaymentPurpose { payment, payer, text } => {
                let purpose = build_payment_purpose_entry(*payer, text);
                purpose.validation_error().map_or(Ok(()), |error| Err(invalid_input(error)))?;
                self.payment_purposes.prepare_updates([(*payment, purpose)].into(), now)
            }
            CustomerRequest::Erase(customer) => {
                let payer = customer.to_string();
                let mut tombstones = Vec::from_iter(self.customers.prepare_erasure(*customer, now)?);
                for (payment, purpose) in self.payment_purposes.find_matching_entries(&payer, usize::MAX)? {
                    if purpose.get(DetailField::Name) == payer {
                        tombstones.extend(self.payment_purposes.prepare_erasure(payment, now)?);
                    }
                }
                if tombstones.is_empty() {
                    return Err(invalid_input(format!(
                        "customer {customer} has no entry in the customer file"
                    )));
                }
                Ok(tombstones)
            }
            CustomerRequest::Texts(TextRequest::EraseMentions { customer, payments }) => {
                let (details, mut tombstones) =
                    (self.customers.read(*customer)?.unwrap_or_default(), Vec::new());
                for payment in BTreeSet::from_iter(payments) {
                    let text = self.payment_purposes.read(*payment)?.unwrap_or_default();
                    if details.is_named_in(text.get(DetailField::OtherName)) {
                        tombstones.extend(self.payment_purposes.prepare_erasure(*payment, now)?);
                    }
                }
                Ok(tombstones)
            }
            CustomerRequest::Names(_)
            | CustomerRequest::Texts(_)
            | CustomerRequest::ReadPaymentPurposes(_)
            | CustomerRequest::Find { .. }
            | CustomerRequest::Read(_) => Ok(Vec::new()),
        }
    }

    /// Stores the entries that are newer than the local ones, and returns their count.
    ///
    /// # Errors
    /// Returns an error if the files cannot be accessed.
    pub fn store_if_newer(&self, entries: Vec<SealedEntry>) -> io::Result<usize> {
        let (customers, payments) = entries.into_iter().partition(|entry| entry.kind == EntryKind::Customer);
        Ok(self.customers.store_if_newer(customers)? + self.payment_purposes.store_if_newer(payments)?)
    }

    /// Stores [descriptions](build_payment_purpose_entry) by their payments' keys, in one write.
    ///
    /// # Errors
    /// Returns an error if the files cannot be written.
    pub fn store_descriptions(&self, entries: BTreeMap<u64, CustomerDetails>) -> io::Result<()> {
        let _changing = self.lock_changes();
        self.store_if_newer(self.payment_purposes.prepare_updates(entries, now_us())?).map(drop)
    }

    /// Returns the number and version of every customer and of every payment's text, which any change alters.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read.
    pub fn versions(&self) -> io::Result<[BTreeSet<(u64, u64)>; 2]> {
        Ok([self.customers.versions()?, self.payment_purposes.versions()?])
    }

    /// Returns entries in their stored, encrypted form, for replication or backup.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read.
    pub fn sealed_entries(&self, kind: EntryKind, numbers: &[u64]) -> io::Result<Vec<SealedEntry>> {
        self.store_for_kind(kind).encrypted_entries(numbers)
    }

    /// Returns the entries of a bucket, including tombstones.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read.
    pub fn bucket_entries(&self, bucket: usize) -> io::Result<Vec<SealedEntry>> {
        let store = if bucket < entry_table::BUCKET_COUNT { &self.customers } else { &self.payment_purposes };
        store.bucket_entries(bucket % entry_table::BUCKET_COUNT)
    }

    /// Decrypts every entry, and describes what cannot be read.
    pub fn verify(&self) -> Vec<String> {
        let errors = [&self.customers, &self.payment_purposes, &self.file_parts]
            .into_iter()
            .filter_map(|store| store.verify().err());
        errors.map(|error| format!("customer records cannot be read: {error}")).collect()
    }

    /// Returns the erasures of an embedded ledger.
    ///
    /// # Errors
    /// Returns an error if their list cannot be read.
    pub fn erasures(&self) -> io::Result<BTreeSet<RecordErasure>> {
        let mut erasures = self.erasures.read()?;
        // An erasure is listed before it is executed, and may have failed.
        erasures.retain(|erasure| !self.has_key_of(erasure).unwrap_or(false));
        Ok(erasures)
    }

    fn has_key_of(&self, erasure: &RecordErasure) -> io::Result<bool> {
        let entries = self.sealed_entries(erasure.kind, &[erasure.number])?;
        Ok(entries.iter().any(|entry| RecordErasure::of(entry) == *erasure))
    }

    /// Erases the records that another copy of this customer file has erased, and returns their count.
    ///
    /// # Errors
    /// Returns an error if the files cannot be accessed.
    pub fn repeat_erasures(&self, erasures: &BTreeSet<RecordErasure>) -> io::Result<usize> {
        let _changing = self.lock_changes();
        let mut tombstones = Vec::new();
        for erasure in erasures {
            if self.has_key_of(erasure)? {
                tombstones.extend(self.store_for_kind(erasure.kind).prepare_erasure(erasure.number, 0)?);
            }
        }
        self.list_erasures_and_store(tombstones)
    }

    /// Stores the entries of an embedded ledger, after it has listed the keys that their tombstones destroy.
    fn list_erasures_and_store(&self, entries: Vec<SealedEntry>) -> io::Result<usize> {
        let mut erasures = Vec::new();
        for tombstone in entries.iter().filter(|entry| entry.is_erased()) {
            erasures.extend(
                self.sealed_entries(tombstone.kind, &[tombstone.subject_id])?.iter().map(RecordErasure::of),
            );
        }
        self.erasures.append(&erasures)?;
        self.store_if_newer(entries)
    }

    /// Applies a request if it changes the parts of payment files.
    fn change_parts(&self, request: &CustomerRequest) -> io::Result<()> {
        let (store, mut entries) = (&self.file_parts, Vec::new());
        let stored = |part| store.encrypted_entries(&[key_of_part(part)]).map(|mut found| found.pop());
        let subject = |part| (EntryKind::Payment, key_of_part(part));
        // An erased file has a tombstone in part 0, whether or not that part was written.
        let is_erased =
            |file: TextFile| stored((file, 0)).map(|first| first.is_some_and(|one| one.is_erased()));
        let CustomerRequest::Texts(request) = request else { return Ok(()) };
        match request {
            TextRequest::Store(parts) => {
                for (part, text) in parts {
                    if stored(*part)?.is_none() && !is_erased(part.0)? {
                        let record = CustomerDetails::of_part(text.clone());
                        entries.push(SealedEntry::seal(subject(*part), 1, None, &record)?);
                    }
                }
            }
            TextRequest::EraseFile(file) => {
                for part in (0..).map(|number| (*file, number)) {
                    if part.1 > 0 && stored(part)?.is_none() {
                        break;
                    }
                    entries.push(SealedEntry::tombstone(subject(part), u64::MAX));
                }
            }
            TextRequest::EraseLines(file, lines) => {
                let lines = Vec::from_iter(lines.iter().copied().collect::<BTreeSet<u64>>());
                for lines in lines.chunk_by(|one, other| part_of_line(*one) == part_of_line(*other)) {
                    let part = (*file, part_of_line(lines[0]));
                    if let Some(entry) = stored(part)?.filter(|entry| !entry.is_erased()) {
                        let (version, rest) = (entry.version + 1, entry.open()?.without_lines(lines));
                        entries.push(SealedEntry::seal(subject(part), version, None, &rest)?);
                    }
                }
            }
            TextRequest::Read(_) | TextRequest::EraseMentions { .. } => {}
        }
        store.store_if_newer(entries).map(drop)
    }

    fn lock_changes(&self) -> MutexGuard<'_, ()> {
        self.change_lock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Executes a request. For a change, the caller must hold `change_lock`.
    fn validate_and_execute(&self, request: &CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        if let Some(error) = request.validation_error() {
            return Err(ConnectionError::invalid_request(error.to_string()));
        }
        let result = self
            .prepare_entries(request, now_us())
            .and_then(|entries| self.list_erasures_and_store(entries))
            .and_then(|_| self.change_parts(request))
            .and_then(|()| self.query(request));
        result.map_err(|error| to_connection_error(&error))
    }
}

/// The customer file of an embedded ledger.
impl CustomerFile for CustomerStore {
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        let _changing = request.is_update().then(|| self.lock_changes());
        self.validate_and_execute(&request)
    }

    fn export(&self, bucket: usize) -> Result<EntryPage, ConnectionError> {
        let mut bytes = Vec::new();
        for entry in self.bucket_entries(bucket).map_err(|error| to_connection_error(&error))? {
            entry.encode(&mut bytes);
        }
        let next = bucket.checked_add(1).filter(|next| *next < TOTAL_BUCKET_COUNT);
        Ok(EntryPage { entries: BASE64.encode(&bytes), next })
    }

    fn change_unless_erased(
        &self,
        changes: Vec<(u64, CustomerDetails)>,
        guard: ErasureGuard,
    ) -> Result<CustomerReply, ConnectionError> {
        let customers: Vec<u64> = changes.iter().map(|(customer, _)| *customer).collect();
        let request = CustomerRequest::Change(changes);
        let _changing = self.lock_changes();
        let entries = self
            .sealed_entries(EntryKind::Customer, &customers)
            .map_err(|error| to_connection_error(&error))?;
        let conflicting = match guard {
            // A live entry does not show whether it has replaced a tombstone.
            ErasureGuard::NewCustomer => entries.first(),
            // A tombstone opens as empty details.
            ErasureGuard::ExistingRecord { digest } => entries
                .iter()
                .find(|&entry| !entry.clone().open().is_ok_and(|details| details.fields_digest() == digest)),
        };
        if let Some(entry) = conflicting {
            // A copy of a stored change, as after a double click, has no effect.
            if self.prepare_entries(&request, 0).is_ok_and(|updates| updates.is_empty()) {
                return Ok(CustomerReply::Done { missing: Vec::new() });
            }
            return Err(ConnectionError::Rejected(RejectedRequest {
                code: ErrorCode::InvalidRequest,
                cause: Some(Box::new(ErrorCause::Conflict)),
                message: format!(
                    "customer {} was changed or erased after this request was started",
                    entry.subject_id
                ),
                is_outcome_unknown: false,
            }));
        }
        self.validate_and_execute(&request)
    }
}

fn to_connection_error(error: &io::Error) -> ConnectionError {
    if error.kind() == io::ErrorKind::InvalidInput {
        ConnectionError::invalid_request(error.to_string())
    } else {
        ConnectionError::Unreachable(format!("customer file: {error}"))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;
    use std::path::Path;

    fn set_customer_field(store: &CustomerStore, customer: u64, field: DetailField, text: &str, now: u64) {
        let changes = vec![(customer, CustomerDetails::default().with(field, text))];
        store.store_if_newer(store.prepare_entries(&CustomerRequest::Change(changes), now).unwrap()).unwrap();
    }

    fn name(store: &CustomerStore, customer: u64) -> Option<String> {
        store.customers.read(customer).unwrap().map(|details| details.get(DetailField::Name).to_owned())
    }

    fn search_customer_numbers(store: &CustomerStore, text: &str) -> Vec<u64> {
        store
            .customers
            .find_matching_entries(text, 10)
            .unwrap()
            .iter()
            .map(|(customer, _)| *customer)
            .collect()
    }

    /// Returns the concatenated contents of both files.
    fn read_store_files(directory: &Path) -> Vec<u8> {
        ["keys", "records"].iter().flat_map(|name| std::fs::read(directory.join(name)).unwrap()).collect()
    }

    #[test]
    fn customers_are_stored_updated_searched_and_erased() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("customers");
        let store = CustomerStore::new(&path, 0);
        assert_eq!((name(&store, 7), search_customer_numbers(&store, "wang")), (None, vec![]));
        assert!(!path.exists(), "a query must not create files");
        for (customer, text) in [(7, "Wang Wei"), (8, "Wang Min"), (9, "Li Na")] {
            set_customer_field(&store, customer, DetailField::Name, text, 1);
        }
        assert_eq!(search_customer_numbers(&store, "wang"), [7, 8]);
        set_customer_field(&store, 7, DetailField::Phone, "138 0013 8000", 2);
        set_customer_field(&store, 8, DetailField::Name, "Zhao Min", 2);
        assert_eq!(
            (search_customer_numbers(&store, "wang"), search_customer_numbers(&store, "13800138000")),
            (vec![7], vec![7])
        );
        let rejected =
            store.prepare_entries(&CustomerRequest::Change(vec![(5, CustomerDetails::default())]), 3);
        assert!(rejected.unwrap_err().to_string().contains("customer 5 has no name"));
        assert!(
            !read_store_files(&path).windows(4).any(|window| window == b"Wang"),
            "names are not stored in plaintext"
        );

        for store in [store, CustomerStore::new(&path, 0)] {
            assert_eq!(name(&store, 7).as_deref(), Some("Wang Wei"));
            assert_eq!(store.customers.read(7).unwrap().unwrap().get(DetailField::Phone), "138 0013 8000");
            assert_eq!(
                (name(&store, 8).as_deref(), search_customer_numbers(&store, "min")),
                (Some("Zhao Min"), vec![8])
            );
        }
        let store = CustomerStore::new(&path, 0);
        let before = store.sealed_entries(EntryKind::Customer, &[7]).unwrap().pop().unwrap();
        assert_eq!(search_customer_numbers(&store, "wei"), [7]);
        store.store_if_newer(store.prepare_entries(&CustomerRequest::Erase(7), 3).unwrap()).unwrap();
        assert!(store.prepare_entries(&CustomerRequest::Erase(7), 4).is_err(), "once");
        assert_eq!((name(&store, 7), search_customer_numbers(&store, "wei")), (None, vec![]));
        let remaining = read_store_files(&path);
        assert!(!remaining.windows(32).any(|window| window == before.key), "the key is destroyed");
        assert!(!remaining.windows(before.content.len()).any(|window| window == before.content));
        assert_eq!(store.store_if_newer(vec![before]).unwrap(), 0, "an erased entry cannot be restored");
        let reopened = CustomerStore::new(&path, 0);
        assert_eq!((name(&reopened, 7), name(&reopened, 9).as_deref()), (None, Some("Li Na")));
        set_customer_field(&reopened, 7, DetailField::Name, "Wang Wei", 5);
        assert_eq!(name(&reopened, 7).as_deref(), Some("Wang Wei"), "re-created under a new key");
    }

    #[test]
    fn stores_converge_after_exchanging_entries() {
        let directory = tempfile::tempdir().unwrap();
        let [one, other] =
            [1, 2].map(|node| CustomerStore::new(directory.path().join(node.to_string()), node));
        for customer in 1..200 {
            set_customer_field(
                if customer % 3 == 0 { &one } else { &other },
                customer,
                DetailField::Name,
                "A",
                customer,
            );
        }
        set_customer_field(&one, 3, DetailField::Name, "B", 1);
        other.store_if_newer(one.sealed_entries(EntryKind::Customer, &[3, 6]).unwrap()).unwrap();
        set_customer_field(&other, 3, DetailField::Name, "C", 1);
        one.store_if_newer(one.prepare_entries(&CustomerRequest::Erase(6), 500).unwrap()).unwrap();
        assert_ne!(one.versions().unwrap(), other.versions().unwrap());
        for (from, to) in [(&one, &other), (&other, &one)] {
            for bucket in 0..TOTAL_BUCKET_COUNT {
                to.store_if_newer(from.bucket_entries(bucket).unwrap()).unwrap();
            }
        }
        assert_eq!(one.versions().unwrap(), other.versions().unwrap());
        for store in [&one, &other] {
            assert_eq!(
                (name(store, 3).as_deref(), name(store, 6), name(store, 7).as_deref()),
                (Some("C"), None, Some("A"))
            );
        }
    }

    #[test]
    fn umlauts_and_their_passport_spellings_find_each_other() {
        let directory = tempfile::tempdir().unwrap();
        let store = CustomerStore::new(directory.path(), 0);
        for (customer, name) in [(1, "Müller"), (2, "Mueller"), (3, "Muller")] {
            set_customer_field(&store, customer, DetailField::Name, name, 1);
        }
        for (text, expected) in
            [("MÜLLER", vec![1, 2, 3]), ("mu\u{308}ller", vec![1, 2, 3]), ("mueller", vec![1, 2])]
        {
            let mut found = search_customer_numbers(&store, text);
            found.sort_unstable();
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn unchanged_customer_is_not_stored_again() {
        let directory = tempfile::tempdir().unwrap();
        let store = CustomerStore::new(directory.path(), 0);
        set_customer_field(&store, 7, DetailField::Name, "Wang Wei", 1);
        let before = read_store_files(directory.path());
        set_customer_field(&store, 7, DetailField::Name, "Wang Wei", 2);
        assert_eq!(read_store_files(directory.path()), before);
        set_customer_field(&store, 7, DetailField::Phone, "138", 3);
        assert_ne!(read_store_files(directory.path()), before);
    }

    #[test]
    fn guarded_change_can_be_repeated_until_the_erasure() {
        let directory = tempfile::tempdir().unwrap();
        let store = CustomerStore::new(directory.path().join("customers"), 0);
        let changes = |text: &str| vec![(7, CustomerDetails::default().with(DetailField::Name, text))];
        let register =
            |text: &str| store.change_unless_erased(changes(text), ErasureGuard::NewCustomer).is_ok();
        let edit = |shown: &str, text: &str| {
            let digest = changes(shown)[0].1.fields_digest();
            store.change_unless_erased(changes(text), ErasureGuard::ExistingRecord { digest }).is_ok()
        };
        assert_eq!([register("Anna"), register("Anna"), register("Bea")], [true, true, false]);

        store.execute(CustomerRequest::Erase(7)).unwrap();
        assert_eq!([register("Anna"), edit("Anna", "Anna")], [false; 2]);
        assert_eq!(name(&store, 7), None);

        store.execute(CustomerRequest::Change(changes("Cleo"))).unwrap();
        assert_eq!([register("Anna"), edit("Anna", "Anna"), edit("Cleo", "Dora")], [false, false, true]);
        assert_eq!(name(&store, 7).as_deref(), Some("Dora"));
    }

    #[test]
    fn batch_may_contain_a_customer_twice() {
        let directory = tempfile::tempdir().unwrap();
        let store = CustomerStore::new(directory.path().join("customers"), 0);
        assert_eq!(search_customer_numbers(&store, "x"), Vec::<u64>::new());
        let named = |version, name| {
            let details = CustomerDetails::default().with(DetailField::Name, name);
            SealedEntry::seal((EntryKind::Customer, 5), version, None, &details).unwrap()
        };
        store.store_if_newer(vec![named(1, "First"), named(2, "Second")]).unwrap();
        for store in [&store, &CustomerStore::new(directory.path().join("customers"), 0)] {
            assert_eq!(name(store, 5).as_deref(), Some("Second"));
            assert_eq!(
                (search_customer_numbers(store, "first"), search_customer_numbers(store, "second")),
                (vec![], vec![5])
            );
        }
    }

    #[test]
    fn payment_purpose_is_erased_with_its_payer() {
        let directory = tempfile::tempdir().unwrap();
        let store = CustomerStore::new(directory.path().join("customers"), 0);
        for customer in [7, 77] {
            set_customer_field(&store, customer, DetailField::Name, "A", 1);
            let explain = CustomerRequest::SetPaymentPurpose {
                payment: customer + 1,
                payer: customer,
                text: "Rent".to_owned(),
            };
            store.store_if_newer(store.prepare_entries(&explain, 1).unwrap()).unwrap();
        }
        let purposes = || {
            let CustomerReply::Names(texts) =
                store.query(&CustomerRequest::ReadPaymentPurposes(vec![8, 78, 9])).unwrap()
            else {
                panic!("expected a Names reply")
            };
            texts
        };
        assert_eq!(purposes(), [Some("Rent".to_owned()), Some("Rent".to_owned()), None]);
        store.store_if_newer(store.prepare_entries(&CustomerRequest::Erase(7), 2).unwrap()).unwrap();
        assert_eq!(purposes(), [None, Some("Rent".to_owned()), None]);
    }
}
