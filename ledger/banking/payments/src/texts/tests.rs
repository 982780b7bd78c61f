#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use super::*;
use crate::item::{FileElement, ItemOperation, PaymentBlock, PaymentFileFormat, PaymentItem};
use crate::plan::leg_post_id;
use fen_book::{BusinessDate, Transfer, TransferId};
use fen_customers::{CustomerFile, CustomerStore, TextRequest};
use fen_terms::Day;

const COUNT: u64 = 1_100;

fn file_ids() -> FileIds {
    FileIds::new("party", "M")
}

fn party(name: &str) -> Party {
    Party { name: name.to_owned(), account: format!("IBAN of {name}") }
}

fn item(number: u64) -> PaymentItem {
    let remittance = vec![format!("rent {number}."), "a\tb\nc".to_owned(), String::new()];
    let details = PaymentDetails { mandate_id: "M-17".to_owned(), ..PaymentDetails::default() };
    let texts =
        PayerTexts { creditor: party(&number.to_string()), remittance, details, ..PayerTexts::default() };
    PaymentItem {
        end_to_end_id: format!("E{number}"),
        payer_texts: Some(Box::new(texts)),
        ..PaymentItem::default()
    }
}

fn stage(items: impl IntoIterator<Item = PaymentItem>) -> Vec<u8> {
    let block = PaymentBlock { id: "B".to_owned(), party: party("Payer"), ..PaymentBlock::default() };
    let mut writer = RecordWriter::new(Vec::new());
    for element in
        [FileElement::Block(Box::new(block))].into_iter().chain(items.into_iter().map(FileElement::Item))
    {
        writer.append(&element, PaymentFileFormat::CreditTransfer(9)).unwrap();
    }
    writer.finish().unwrap()
}

fn store(customers: &dyn CustomerFile, staged: &[u8]) {
    let file =
        StagedTexts { key: file_ids().key(), has_loans: true, is_held: true, is_of_instructions: false };
    file.store(customers, staged).unwrap();
}

fn find_by_id(customers: &dyn CustomerFile, id: u128) -> Option<RemittanceInfo> {
    let transfer =
        Transfer { id: TransferId::new(id), user_data_128: file_ids().key(), ..Transfer::default() };
    let mut store = RemittanceStore::new(Some(customers));
    let found = store.remittance_for_payment(&transfer);
    store.check().unwrap();
    found
}

fn find(customers: &dyn CustomerFile, number: u64) -> Option<RemittanceInfo> {
    find_by_id(customers, file_ids().item_id(&item(number), 0))
}

#[test]
fn texts_are_found_until_erased_and_never_stored_again() {
    let directory = tempfile::tempdir().unwrap();
    let customers: &dyn CustomerFile = &CustomerStore::new(directory.path(), 0);
    let (staged, file) = (stage((0..COUNT).map(item)), TextFile::new(file_ids().key()));
    store(customers, &staged);
    for number in 0..COUNT {
        let found = find(customers, number).unwrap();
        let expected = PayerTexts { debtor: party("Payer"), ..*item(number).payer_texts.unwrap() };
        assert_eq!((found.block_id.as_str(), found.payer_texts), ("B", expected));
    }
    assert_eq!(find(customers, COUNT), None);
    assert_eq!(find_by_id(customers, leg_post_id(file_ids().item_id(&item(9), 0))), find(customers, 9));

    let keys = || std::fs::read(directory.path().join("files/keys")).unwrap();
    let before = keys();
    customers.change_texts(TextRequest::EraseLines(file, vec![70, 63, 127])).unwrap();
    let changed =
        before.chunks(64).zip(keys().chunks(64)).filter(|(old, new)| old[28..60] != new[28..60]).count();
    assert_eq!(changed, 2, "the keys of both parts are destroyed");
    store(customers, &staged);
    let erased: Vec<u64> = (0..200).filter(|number| find(customers, *number).is_none()).collect();
    assert_eq!(erased, [63, 70, 127]);

    customers.change_texts(TextRequest::EraseFile(file)).unwrap();
    store(customers, &staged);
    assert_eq!(find(customers, 0), None);
    let parts: Vec<_> = (0..30).map(|number| (file, number)).collect();
    assert_eq!(customers.read_parts(&parts).unwrap(), vec![None; 30]);
}

#[test]
fn records_that_a_release_overwrote_stay_erased() {
    let directory = tempfile::tempdir().unwrap();
    let customers = CustomerStore::new(directory.path(), 0);
    let mut staged = stage((0..200).map(item));
    // The block, and more than a whole part.
    staged[24..stage([]).len()].fill(0);
    for number in 60..135 {
        staged[stage((0..number).map(item)).len() + 8..stage((0..=number).map(item)).len()].fill(0);
    }
    store(&customers, &staged);
    assert!((0..200).filter(|number| find(&customers, *number).is_none()).eq(60..135));
    assert_eq!(find(&customers, 135).unwrap().payer_texts, *item(135).payer_texts.unwrap());
}

#[test]
fn only_a_part_that_exceeds_a_log_entry_is_shortened() {
    let directory = tempfile::tempdir().unwrap();
    let customers = CustomerStore::new(directory.path(), 0);
    let long = |number| {
        let texts = PayerTexts { remittance: vec!["é".repeat(140); 100], ..PayerTexts::default() };
        PaymentItem { payer_texts: Some(Box::new(texts)), ..item(number) }
    };
    store(&customers, &stage((0..65).map(long)));
    let lines = [63, 64].map(|number| find(&customers, number).unwrap().payer_texts.remittance.len());
    assert!(matches!(lines, [30..40, 100]), "{lines:?}");
}

#[test]
fn search_resumes_at_its_cursor() {
    let directory = tempfile::tempdir().unwrap();
    let customers = CustomerStore::new(directory.path(), 0);
    store(&customers, &stage((0..COUNT).map(item)));
    let search = |text: &str, from| {
        RemittanceStore::new(Some(&customers)).search(
            &SearchTerms::parse(text).unwrap(),
            &[7, file_ids().key()],
            from,
        )
    };
    assert_eq!(search("RENT E1070 payer", None).payments[0].0, file_ids().item_id(&item(1_070), 0));
    let (mut ids, mut page) = (Vec::new(), search("rent", None));
    while page.next.is_some() {
        ids.extend(page.payments.iter().map(|(id, _)| *id));
        page = search("rent", page.next);
    }
    ids.extend(page.payments.iter().map(|(id, _)| *id));
    assert!(ids.into_iter().eq((0..COUNT).map(|number| file_ids().item_id(&item(number), 0))));
}

#[test]
fn collection_is_found_for_a_year_by_its_loan_and_date() {
    let directory = tempfile::tempdir().unwrap();
    let customers = CustomerStore::new(directory.path(), 0);
    let repayment = PaymentItem { operation: ItemOperation::Repay, loan_id: 77, ..item(1) };
    let id = TransferId::new(FileIds::derive_id(file_ids().item_id(&repayment, 0), "2026-03-02 1"));
    store(&customers, &stage([item(0), repayment]));
    for (loan, age_days, is_found) in
        [(77, 0, true), (77, 15, true), (77, 366, true), (77, 367, false), (78, 0, false)]
    {
        let booked_on = BusinessDate::from(Day::parse("2026-03-02").unwrap().plus_days(age_days).unwrap());
        let found =
            RemittanceStore::new(Some(&customers)).find_loan_event(id.get(), loan, booked_on.day().unwrap());
        assert_eq!(
            found.map(|info| info.end_to_end_id),
            is_found.then(|| "E1".to_owned()),
            "{loan} {age_days}"
        );
    }
}
