//! Tests records whose payment texts are retired to a page store.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use super::{
    CUSTOMER_RECORDS_TABLE_ID, CustomerRecordId, CustomerRecords, CustomerRecordsCommand,
    EncryptedCustomerRecord, PAYMENT_TEXTS_TABLE_ID, RecordPages, RecordWrite, SealedDescription,
    slot_of_customer,
};
use fen_api::payment_purpose_key;
use fen_book::{AccountId, TransferId};
use fen_store::checkpoint::{PageId, PageStore};
use fen_store::disk::MemoryDisk;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

const DIRECTORY: &str = "checkpoint";
const PAYERS: u64 = 3;
const PAYMENTS: u64 = 12;
/// Three ciphertexts of this size fill a page.
const LARGE_TEXT_BYTES: usize = 20_000;

fn text_id(payer: u64, payment: u64) -> CustomerRecordId {
    CustomerRecordId { customer_id: payer, payment_id_low_bits: Some(payment) }
}

fn text(version: u64, bytes: usize) -> EncryptedCustomerRecord {
    EncryptedCustomerRecord {
        version,
        key_first_used_version: version / 2,
        last_erasure_version: 0,
        key_id: version * 7,
        ciphertext: vec![version.to_le_bytes()[0]; bytes].into(),
    }
}

fn payment_key(payment: u64) -> u64 {
    payment_purpose_key(payment.into())
}

/// Stores a description, after its payer's details if there are none.
fn describe(records: &mut CustomerRecords, version: u64, (payer, payment): (u64, u64), bytes: usize) {
    let id = CustomerRecordId::for_customer_details(payer);
    if records.live_record(id).is_none() {
        let details = command(records, id, details(version, records.last_erasure_version(payer)));
        assert!(records.apply(details, 0).unwrap());
    }
    let (transfer_id, ciphertext) = (TransferId::new(payment.into()), &text(version, bytes).ciphertext);
    records
        .store_description(&SealedDescription { transfer_id, customer_id: payer, key_id: 1, ciphertext }, 0)
        .unwrap();
}

fn details(version: u64, last_erasure_version: u64) -> EncryptedCustomerRecord {
    EncryptedCustomerRecord { key_first_used_version: version, last_erasure_version, ..text(version, 1) }
}

fn command(
    records: &CustomerRecords,
    id: CustomerRecordId,
    record: EncryptedCustomerRecord,
) -> CustomerRecordsCommand {
    let writes = vec![RecordWrite { id, expected_version: records.record_version(id), record }];
    CustomerRecordsCommand { receipt: None, completes_migration: true, writes }
}

/// Records with checkpoints, which are written as the state machine writes them.
struct Replica {
    disk: MemoryDisk,
    store: PageStore,
    records: CustomerRecords,
    /// The state of the checkpoint in progress.
    frozen: Option<CustomerRecords>,
    previous: CustomerRecords,
}

impl Replica {
    fn open(disk: MemoryDisk) -> Self {
        let store = PageStore::open(Arc::new(disk.clone()), Path::new(DIRECTORY)).unwrap();
        let mut pages = RecordPages::default();
        let loaded = store.load(&mut |id, bytes| {
            if id.table == CUSTOMER_RECORDS_TABLE_ID {
                pages.push_page(bytes).unwrap();
            } else {
                pages.push_text_page(id.page, bytes).unwrap();
            }
            Ok(())
        });
        loaded.unwrap();
        let mut records = pages.decode().unwrap();
        records.attach_checkpoint(store.pin_current_generation());
        Self { disk, store, records, frozen: None, previous: CustomerRecords::default() }
    }

    fn write(&mut self, id: CustomerRecordId, record: EncryptedCustomerRecord) {
        let command = command(&self.records, id, record);
        assert!(self.records.apply(command, 0).unwrap());
    }

    /// Completes the checkpoint in progress, or a new one. Returns the number of text pages written.
    fn checkpoint(&mut self) -> usize {
        let frozen = self.frozen.take().unwrap_or_else(|| self.records.freeze());
        let changes = frozen.page_changes_since(&self.previous, |_, _| false);
        let text_pages = frozen.changed_text_pages().unwrap();
        let is_kept = |id: PageId| {
            if id.table == CUSTOMER_RECORDS_TABLE_ID {
                changes.keeps_page(id.page)
            } else {
                frozen.keeps_text_page(id.page)
            }
        };
        let current = self.store.pin_current_generation();
        let mut draft = self.store.begin_draft().unwrap();
        for (id, _) in current.pages().filter(|(id, _)| !is_kept(*id)) {
            draft.remove(id);
        }
        for (id, bytes) in changes.pages_to_write.iter().chain(&text_pages) {
            draft.put_page(*id, bytes).unwrap();
        }
        draft.finish(b"header").unwrap();
        drop(draft);
        self.previous = frozen.without_paged_texts();
        self.records.attach_checkpoint(self.store.pin_current_generation());
        text_pages.len()
    }

    fn stored_text_pages(&self) -> usize {
        self.store
            .pin_current_generation()
            .pages()
            .filter(|(id, _)| id.table == PAYMENT_TEXTS_TABLE_ID)
            .count()
    }

    /// Returns a replica with ten full pages of texts of payer 1, and one text in the open page.
    fn with_retired_texts() -> Self {
        let mut replica = Self::open(MemoryDisk::new());
        for payment in 1..=31 {
            replica.write(text_id(1, payment), text(payment, LARGE_TEXT_BYTES));
        }
        assert_eq!(replica.checkpoint(), 11);
        replica
    }
}

#[test]
fn full_pages_leave_memory_and_only_changed_pages_are_written() {
    let replica = Replica::with_retired_texts();
    assert_eq!(replica.records.0.paged_texts.page_count_in_memory(), 1);
    let mut replica = Replica::open(replica.disk);
    assert_eq!(replica.records.0.paged_texts.page_count_in_memory(), 1);
    assert_eq!(replica.checkpoint(), 0, "a restart rewrites nothing");

    replica.write(text_id(1, 32), text(32, 10));
    assert_eq!((replica.checkpoint(), replica.stored_text_pages()), (1, 11), "the open page is continued");
    replica.write(text_id(1, 1), text(33, 10));
    assert_eq!(replica.checkpoint(), 2, "the replaced text leaves its page");
    let read = replica.records.read_live_records(&[text_id(1, 1), text_id(1, 2)]).unwrap();
    assert!(read.into_values().eq([text(33, 10), text(2, LARGE_TEXT_BYTES)]));

    replica.write(CustomerRecordId::for_customer_details(1), EncryptedCustomerRecord::tombstone(34));
    assert_eq!(
        (replica.checkpoint(), replica.stored_text_pages()),
        (0, 0),
        "erased texts leave the checkpoint"
    );
}

#[test]
fn commands_and_digests_read_no_page() {
    let mut replica = Replica::with_retired_texts();
    let (disk_calls, digest) = (replica.disk.call_count(), replica.records.encode_for_digest());
    assert!(digest.len() < 100, "the digest does not list the texts");
    replica.write(text_id(1, 1), text(32, 10));
    assert_ne!(replica.records.encode_for_digest(), digest);
    replica.write(CustomerRecordId::for_customer_details(1), EncryptedCustomerRecord::tombstone(33));
    replica.records.retain_slots(|_| false);
    assert_eq!(replica.disk.call_count(), disk_calls);
}

#[test]
fn corrupt_page_is_an_error_and_not_a_missing_text() {
    let mut replica = Replica::with_retired_texts();
    let generation = replica.store.pin_current_generation();
    let (_, location) = generation.pages().find(|(id, _)| id.table == PAYMENT_TEXTS_TABLE_ID).unwrap();
    assert!(replica.records.has_paged_texts());
    assert!(!CustomerRecords::default().has_paged_texts());
    replica.records.verify_text_pages().unwrap();
    assert!(replica.disk.flip_bit(&Path::new(DIRECTORY).join("pages"), location.offset(), 0));
    assert!(replica.records.verify_text_pages().unwrap_err().is_corruption());
    assert!(replica.records.read_live_records(&[text_id(1, 1)]).is_err());
    assert_eq!(replica.records.read_live_records(&[text_id(1, 4)]).unwrap().len(), 1);
    replica.write(text_id(1, 1), text(32, 10));
    assert!(replica.records.freeze().changed_text_pages().is_err(), "the page's other texts are not dropped");
}

#[test]
fn description_is_read_from_its_page_only_to_return_or_remove_it() {
    let mut replica = Replica::open(MemoryDisk::new());
    for payment in 1..=7 {
        describe(&mut replica.records, payment, (1, payment), LARGE_TEXT_BYTES);
    }
    assert_eq!(replica.checkpoint(), 3);
    let disk_calls = replica.disk.call_count();
    describe(&mut replica.records, 8, (1, 8), 10);
    assert!(!replica.records.may_have_text(payment_key(9)));
    assert_eq!(replica.disk.call_count(), disk_calls);

    for payment in 4..=6 {
        replica.write(text_id(1, payment_key(payment)), EncryptedCustomerRecord::tombstone(9));
    }
    replica.checkpoint();
    assert_eq!(replica.stored_text_pages(), 2, "erased descriptions leave the checkpoint");

    let generation = replica.store.pin_current_generation();
    let (_, location) = generation.pages().find(|(id, _)| id.table == PAYMENT_TEXTS_TABLE_ID).unwrap();
    assert!(replica.disk.flip_bit(&Path::new(DIRECTORY).join("pages"), location.offset(), 0));
    assert!(replica.records.read_payment_texts(&[payment_key(1)].into()).is_err());
    let erasure =
        command(&replica.records, text_id(1, payment_key(1)), EncryptedCustomerRecord::tombstone(10));
    assert!(replica.records.apply(erasure, 0).is_err(), "an erasure is not acknowledged without its effect");
}

#[test]
fn removing_a_description_keeps_another_with_the_same_hash() {
    // Multiplied by the index's constant, these differ by one.
    let ids = [5, 0xf1de_83e1_9937_733d_u64.wrapping_add(5)].map(|payment| text_id(1, payment));
    let payments: BTreeSet<u64> = ids.iter().filter_map(|id| id.payment_id_low_bits).collect();
    let mut records = CustomerRecords::default();
    records.insert(CustomerRecordId::for_customer_details(1), details(1, 0));
    records.insert(ids[0], EncryptedCustomerRecord { key_id: 0, ..text(2, 10) });
    assert!(payments.iter().all(|payment| records.may_have_text(*payment)));
    assert!(records.read_payment_texts(&payments).unwrap().into_keys().eq([ids[0]]));
    records.insert(ids[1], EncryptedCustomerRecord { key_id: 0, ..text(3, 10) });
    records.remove_description(ids[0]).unwrap();
    assert!(records.read_payment_texts(&payments).unwrap().into_keys().eq([ids[1]]));
    records.remove_description(ids[1]).unwrap();
    assert!(!records.has_paged_texts() && !records.may_have_text(5));
}

#[test]
fn scrub_resumes_at_the_next_page_and_ignores_a_replaced_one() {
    let mut replica = Replica::with_retired_texts();
    let generation = replica.store.pin_current_generation();
    let pages: Vec<_> = generation.pages().filter(|(id, _)| id.table == PAYMENT_TEXTS_TABLE_ID).collect();
    let (open_page, location) = pages[10];
    assert!(replica.disk.flip_bit(&Path::new(DIRECTORY).join("pages"), location.offset(), 0));
    assert_eq!(replica.records.scrub_text_pages(0, 10).unwrap(), open_page.page);
    assert!(replica.records.scrub_text_pages(open_page.page, 10).unwrap_err().is_corruption());
    replica.write(text_id(1, 32), text(32, 10));
    replica.checkpoint();
    assert_eq!(replica.records.scrub_text_pages(open_page.page, 10).unwrap(), 0);
}

#[derive(Clone, Copy, Debug)]
enum Step {
    SetText {
        payer: u64,
        payment: u64,
        bytes: usize,
    },
    Describe {
        payer: u64,
        payment: u64,
        bytes: usize,
    },
    Discard {
        payer: u64,
        payment: u64,
    },
    /// An erasure that was planned `delay` steps earlier.
    Erase {
        payer: u64,
        delay: u64,
    },
    Split {
        departing_payer: u64,
    },
    Freeze,
    Checkpoint,
    Restart,
    TakeView,
}

fn any_step() -> impl Strategy<Value = Step> {
    // The last size is too large for a page.
    let sizes = select(vec![1, 100, LARGE_TEXT_BYTES, LARGE_TEXT_BYTES, 30_000, 30_000, 40_000]);
    prop_oneof![
        24 => (1..=PAYERS, 0..PAYMENTS, sizes)
            .prop_map(|(payer, payment, bytes)| Step::SetText { payer, payment, bytes }),
        24 => (1..=PAYERS, 0..PAYMENTS, select(vec![1, 100, LARGE_TEXT_BYTES, 30_000]))
            .prop_map(|(payer, payment, bytes)| Step::Describe { payer, payment, bytes }),
        6 => (1..=PAYERS, 0..PAYMENTS).prop_map(|(payer, payment)| Step::Discard { payer, payment }),
        2 => (1..=PAYERS, 0..8_u64).prop_map(|(payer, delay)| Step::Erase { payer, delay }),
        1 => (1..=PAYERS).prop_map(|departing_payer| Step::Split { departing_payer }),
        3 => Just(Step::Freeze),
        4 => Just(Step::Checkpoint),
        2 => Just(Step::Restart),
        1 => Just(Step::TakeView),
    ]
}

/// Applies a step that is in the log, and returns whether it was accepted.
fn apply(records: &mut CustomerRecords, version: u64, step: Step) -> bool {
    let (id, record) = match step {
        Step::SetText { payer, payment, bytes } => {
            let id = text_id(payer, payment_key(payment));
            let last_erasure_version = records.get(id).map_or(0, |header| header.last_erasure_version);
            (id, EncryptedCustomerRecord { last_erasure_version, ..text(version, bytes) })
        }
        Step::Describe { payer, payment, bytes } => {
            describe(records, version, (payer, payment), bytes);
            return true;
        }
        Step::Discard { payer, payment } => {
            records
                .discard_description(AccountId::new(payer.into()), TransferId::new(payment.into()))
                .unwrap();
            return true;
        }
        Step::Erase { payer, delay } => (
            CustomerRecordId::for_customer_details(payer),
            EncryptedCustomerRecord::tombstone(version - delay),
        ),
        Step::Split { departing_payer } => {
            records.retain_slots(|slot| slot != slot_of_customer(departing_payer));
            return true;
        }
        Step::Freeze | Step::Checkpoint | Step::Restart | Step::TakeView => return true,
    };
    let command = command(records, id, record);
    records.apply(command, 0).unwrap()
}

/// The rules for records, without pages or indexes. A description has the key id 0.
#[derive(Default)]
struct ExpectedCustomerRecords(BTreeMap<CustomerRecordId, EncryptedCustomerRecord>);

impl ExpectedCustomerRecords {
    fn last_erasure_version(&self, id: CustomerRecordId) -> u64 {
        self.0.get(&id).map_or(0, |record| record.last_erasure_version)
    }

    fn apply(&mut self, version: u64, step: Step) {
        match step {
            Step::SetText { payer, payment, bytes } => {
                let id = text_id(payer, payment_key(payment));
                let last_erasure_version = self.last_erasure_version(id);
                self.0.insert(id, EncryptedCustomerRecord { last_erasure_version, ..text(version, bytes) });
            }
            Step::Describe { payer, payment, bytes } => {
                let (id, owner) =
                    (text_id(payer, payment_key(payment)), CustomerRecordId::for_customer_details(payer));
                if self.0.get(&owner).is_none_or(EncryptedCustomerRecord::is_erased) {
                    self.0.insert(owner, details(version, self.last_erasure_version(owner)));
                }
                let replaced = self.0.get(&id).filter(|record| !record.is_description());
                let owner = self.0[&owner].version;
                let description = EncryptedCustomerRecord {
                    version: replaced.map_or(owner, |record| record.version.max(owner)) + 1,
                    key_first_used_version: owner,
                    key_id: 0,
                    ..text(version, bytes)
                };
                self.0.insert(id, description);
            }
            Step::Discard { payer, payment } => {
                self.0.retain(|id, record| {
                    !(*id == text_id(payer, payment_key(payment)) && record.is_description())
                });
            }
            Step::Erase { payer, delay } => self.erase(payer, version - delay),
            Step::Split { departing_payer } => {
                self.0.retain(|id, _| id.slot() != slot_of_customer(departing_payer));
            }
            Step::Freeze | Step::Checkpoint | Step::Restart | Step::TakeView => {}
        }
    }

    fn erase(&mut self, payer: u64, version: u64) {
        let details = CustomerRecordId::for_customer_details(payer);
        if self.0.get(&details).is_some_and(|record| version <= record.version) {
            return;
        }
        self.0.retain(|id, record| {
            id.customer_id != payer || (record.version >= version && !record.is_description())
        });
        for (id, record) in &mut self.0 {
            if id.customer_id == payer && !record.is_erased() {
                *record = EncryptedCustomerRecord::tombstone(record.version + 1);
            }
        }
        self.0.insert(details, EncryptedCustomerRecord::tombstone(version));
    }

    fn assert_matches(&self, records: &CustomerRecords) {
        let headers: BTreeMap<_, _> =
            records.occupied_slots().flat_map(|slot| records.records_in_slot(slot)).collect();
        let with_headers = || self.0.iter().filter(|(_, record)| !record.is_description());
        let expected: BTreeMap<_, _> = with_headers().map(|(id, record)| (*id, record.header())).collect();
        assert_eq!(headers, expected);
        let ids: Vec<CustomerRecordId> = self.0.keys().copied().collect();
        let stored = records.read_live_records(&ids).unwrap();
        assert!(
            stored.iter().eq(with_headers().filter(|(_, record)| !record.is_erased())),
            "the texts differ"
        );
        for payment in (0..PAYMENTS).map(payment_key) {
            let texts = self
                .0
                .iter()
                .filter(|(id, record)| id.payment_id_low_bits == Some(payment) && !record.is_erased());
            let latest = texts.map(|(_, record)| record.version).max();
            let found = records.read_payment_texts(&[payment].into()).unwrap();
            assert!(found.values().map(|record| record.version).eq(latest));
            assert!(
                found
                    .iter()
                    .all(|(id, record)| self.0.get(id) == Some(record) && records.may_have_text(payment))
            );
        }
    }
}

fn assert_same_state(actual: &CustomerRecords, expected: &CustomerRecords) {
    assert!(actual.encode().eq(&expected.encode()), "the records differ");
    assert!(actual.encode_for_digest().eq(&expected.encode_for_digest()), "the digests differ");
    let payments = (0..PAYMENTS).map(payment_key).collect();
    assert!(
        actual.read_payment_texts(&payments).unwrap().eq(&expected.read_payment_texts(&payments).unwrap())
    );
}

/// Runs the steps on a replica that retires its texts and on records that never do, and compares them with the model.
fn run_on_both(steps: Vec<Step>) {
    let mut model = ExpectedCustomerRecords::default();
    let (mut replica, mut reference) = (Replica::open(MemoryDisk::new()), CustomerRecords::default());
    let mut view = (replica.records.clone(), reference.clone());
    // The lengths of the log at the last freeze and at the last durable checkpoint.
    let (mut log, mut frozen_length, mut durable_length) = (Vec::new(), 0, 0);
    for (version, step) in (10_u64..).zip(steps) {
        log.push((version, step));
        assert_eq!(apply(&mut replica.records, version, step), apply(&mut reference, version, step));
        if matches!(step, Step::Freeze | Step::Checkpoint) && replica.frozen.is_none() {
            replica.frozen = Some(replica.records.freeze());
            frozen_length = log.len();
        }
        match step {
            Step::Checkpoint => {
                replica.checkpoint();
                durable_length = frozen_length;
                assert_same_state(&view.0, &view.1);
            }
            Step::Restart => {
                replica = Replica::open(replica.disk.clone());
                for &(version, step) in &log[durable_length..] {
                    apply(&mut replica.records, version, step);
                }
                view = (replica.records.clone(), reference.clone());
            }
            Step::TakeView => view = (replica.records.clone(), reference.clone()),
            Step::SetText { .. }
            | Step::Describe { .. }
            | Step::Discard { .. }
            | Step::Erase { .. }
            | Step::Split { .. }
            | Step::Freeze => {}
        }
        assert_same_state(&replica.records, &reference);
        model.apply(version, step);
        model.assert_matches(&replica.records);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn retiring_payment_texts_changes_no_result(steps in vec(any_step(), 1..100)) {
        run_on_both(steps);
    }
}
