#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use super::*;
use fen_api::request_id::RequestId;

const NOW_NS: u64 = 1;

fn write(
    id: CustomerRecordId,
    (expected_version, version): (u64, u64),
    content: &'static [u8],
) -> RecordWrite {
    let record = EncryptedCustomerRecord {
        version,
        key_id: (!content.is_empty()).into(),
        ciphertext: Bytes::from_static(content),
        ..EncryptedCustomerRecord::default()
    };
    RecordWrite { id, expected_version, record }
}

fn sample_records_command(nonce: u64, writes: Vec<RecordWrite>) -> CustomerRecordsCommand {
    let id = RequestId { issued_at_ns: NOW_NS, nonce };
    let receipt = RequestReceipt { id, items: vec![0], rejection: None, unchanged_records: Vec::new() };
    CustomerRecordsCommand { receipt: Some(receipt), completes_migration: true, writes }
}

#[test]
fn conflicting_command_changes_nothing_and_a_retry_is_not_applied_again() {
    let (mut records, one, two) = (
        CustomerRecords::default(),
        CustomerRecordId::for_customer_details(1),
        CustomerRecordId::for_customer_details(2),
    );
    let first = sample_records_command(1, vec![write(one, (0, 5), b"a")]);
    assert!(records.apply(first.clone(), NOW_NS).unwrap());
    assert!(
        !records
            .apply(
                sample_records_command(2, vec![write(two, (0, 6), b"b"), write(one, (0, 6), b"b")]),
                NOW_NS
            )
            .unwrap()
    );
    assert_eq!(records.get(two), None);
    assert!(records.apply(sample_records_command(3, vec![write(one, (5, 7), b"")]), NOW_NS).unwrap());
    assert!(!records.apply(first.clone(), NOW_NS).unwrap());
    let status = records.recent_requests().item_status(first.receipt.unwrap().id, 0, NOW_NS);
    assert_eq!(status, ItemStatus::Applied, "a retry reports the first outcome");
    assert_eq!((records.live_record(one), records.record_version(one)), (None, 7));
}

#[test]
fn payment_text_that_was_planned_before_its_payers_erasure_is_rejected() {
    let (mut records, payer) = (CustomerRecords::default(), CustomerRecordId::for_customer_details(1));
    let text = CustomerRecordId { customer_id: 1, payment_id_low_bits: Some(9) };
    let erasure =
        RecordWrite { id: payer, expected_version: 0, record: EncryptedCustomerRecord::tombstone(7) };
    assert!(records.apply(sample_records_command(1, vec![erasure]), NOW_NS).unwrap());
    for version in [6, 7] {
        assert!(
            !records
                .apply(sample_records_command(2, vec![write(text, (0, version), b"rent")]), NOW_NS)
                .unwrap()
        );
    }
    assert_eq!(records.payment_text_record_id(9), None);
    assert!(records.apply(sample_records_command(2, vec![write(text, (0, 8), b"rent")]), NOW_NS).unwrap());
    assert_eq!(records.payment_text_record_id(9), Some(text));
}

#[test]
fn state_and_commands_survive_their_encoding() {
    let text = CustomerRecordId { customer_id: 1, payment_id_low_bits: Some(9) };
    let writes = vec![
        write(CustomerRecordId::for_customer_details(1), (0, 5), b"a"),
        write(text, (0, 6), &[7; 100_000]),
    ];
    let (mut records, logged) = (CustomerRecords::default(), sample_records_command(1, writes));
    assert!(records.page_changes_since(&CustomerRecords::default(), |_, _| false).pages_to_write.is_empty());
    assert_eq!(CustomerRecordsCommand::decode(&logged.encode()).as_ref(), Some(&logged));
    assert_eq!(CustomerRecordsCommand::decode(&logged.encode()[..200]), None);
    assert!(records.apply(logged, NOW_NS).unwrap());
    let mut pages = RecordPages::default();
    for (_, page) in records.page_changes_since(&CustomerRecords::default(), |_, _| false).pages_to_write {
        pages.push_page(&page).unwrap();
    }
    let mut restored = pages.decode().unwrap();
    assert_eq!(restored.encode(), records.encode());
    assert_eq!(restored.payment_text_record_id(9), Some(text));
    assert!(
        restored
            .apply(
                sample_records_command(
                    2,
                    vec![write(CustomerRecordId::for_customer_details(1), (5, 7), b"")]
                ),
                NOW_NS
            )
            .unwrap()
    );
    assert_eq!(restored.payment_text_record_id(9), None, "the text is erased with its payer");
}

/// The record pages of a checkpoint, and the state of its writer.
#[derive(Default)]
struct TestCheckpoint {
    previous: CustomerRecords,
    pages: BTreeMap<u32, Vec<u8>>,
}

impl TestCheckpoint {
    /// Writes the records and checks that they can be restored. Returns the number of pages written.
    fn write(&mut self, records: &CustomerRecords) -> usize {
        let changes = records.page_changes_since(&self.previous, |id, bytes| {
            self.pages.get(&id.page).is_some_and(|stored| stored.as_slice() == bytes)
        });
        let written = changes.pages_to_write.len();
        self.pages.retain(|page, _| changes.keeps_page(*page));
        self.pages.extend(changes.pages_to_write.into_iter().map(|(id, bytes)| (id.page, bytes)));
        let mut pages = RecordPages::default();
        for page in self.pages.values() {
            pages.push_page(page).unwrap();
        }
        assert_eq!(pages.decode().unwrap().encode(), records.encode());
        self.previous = records.clone();
        written
    }
}

fn text_id(payment: u64) -> CustomerRecordId {
    CustomerRecordId { customer_id: 1, payment_id_low_bits: Some(payment) }
}

fn erase_payer(version: u64) -> RecordWrite {
    let id = CustomerRecordId::for_customer_details(1);
    RecordWrite { id, expected_version: 0, record: EncryptedCustomerRecord::tombstone(version) }
}

#[test]
fn erasure_leaves_a_tombstone_only_for_a_text_that_is_later() {
    let (mut records, earlier) = (CustomerRecords::default(), write(text_id(8), (0, 6), b"rent"));
    let texts = vec![earlier.clone(), write(text_id(9), (0, 7), b"rent")];
    assert!(records.apply(sample_records_command(1, texts), NOW_NS).unwrap());
    assert!(records.apply(sample_records_command(2, vec![erase_payer(7)]), NOW_NS).unwrap());
    assert_eq!(records.get(text_id(8)), None);
    assert_eq!(records.get(text_id(9)), Some(EncryptedCustomerRecord::tombstone(8).header()));
    assert_eq!(records.0.payers_by_payment.values().map(|payers| payers.rows().count()).sum::<usize>(), 1);
    assert!(!records.apply(sample_records_command(3, vec![earlier]), NOW_NS).unwrap());
}

#[test]
fn erasure_covers_an_earlier_text_anywhere_in_its_command() {
    let (erasure, text) = (erase_payer(7), write(text_id(8), (0, 6), b"rent"));
    for writes in [vec![text.clone(), erasure.clone()], vec![erasure, text]] {
        let mut records = CustomerRecords::default();
        assert!(records.apply(sample_records_command(1, writes), NOW_NS).unwrap());
        assert_eq!(records.get(text_id(8)), None);
    }
}

#[test]
fn new_record_changes_one_page_of_its_bucket() {
    let (mut records, mut checkpoint) = (CustomerRecords::default(), TestCheckpoint::default());
    // Each customer has a lower id than all earlier ones.
    let create = |version: u64| {
        write(CustomerRecordId::for_customer_details(1_000 - version), (0, version), &[7; 1_000])
    };
    assert!(records.apply(sample_records_command(1, (1..=200).map(create).collect()), NOW_NS).unwrap());
    assert_eq!(checkpoint.write(&records), 1 + 4);
    assert!(records.apply(sample_records_command(2, vec![create(201)]), NOW_NS).unwrap());
    assert_eq!(checkpoint.write(&records), 1 + 1);
    checkpoint.previous = CustomerRecords::default();
    assert_eq!(checkpoint.write(&records), 0, "a restart rewrites nothing");
    records.retain_slots(|slot| slot == slot_of_customer(999));
    assert_eq!(checkpoint.write(&records), 1);
    assert_eq!(checkpoint.pages.len(), 1 + 1, "the pages of dropped records are removed");
}

#[test]
fn checkpoint_writes_only_changed_buckets() {
    let mut stored = TestCheckpoint::default();
    let mut checkpoint = |records: &CustomerRecords| stored.write(records);
    let create = |customer| write(CustomerRecordId::for_customer_details(customer), (0, 1), b"name");
    let mut records = CustomerRecords::default();
    assert!(records.apply(sample_records_command(1, (1..=1_000).map(create).collect()), NOW_NS).unwrap());
    assert_eq!(checkpoint(&records), 1 + 4);
    assert_eq!(checkpoint(&records), 0);
    assert!(
        records
            .apply(
                sample_records_command(
                    2,
                    vec![write(CustomerRecordId::for_customer_details(9), (1, 2), b"")]
                ),
                NOW_NS
            )
            .unwrap()
    );
    assert_eq!(checkpoint(&records), 1 + 1);
    assert!(records.apply(sample_records_command(3, (1_001..=1_030).map(create).collect()), NOW_NS).unwrap());
    assert_eq!(checkpoint(&records), 1 + 8, "the buckets are divided");
    records.retain_slots(|slot| slot == slot_of_customer(9));
    assert_eq!(checkpoint(&records), 1, "the header has not changed");
}
