#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use super::*;

fn write(id: RecordId, (expected_version, version): (u64, u64), content: &'static [u8]) -> RecordWrite {
    let record = StoredRecord { version, content: Bytes::from_static(content), ..StoredRecord::default() };
    RecordWrite { id, expected_version, record }
}

fn command(id: u128, writes: Vec<RecordWrite>) -> RecordsCommand {
    RecordsCommand { id, completes_migration: true, writes }
}

#[test]
fn conflicting_command_changes_nothing_and_a_retry_is_not_applied_again() {
    let (mut records, one, two) = (CustomerRecords::default(), RecordId::details(1), RecordId::details(2));
    let first = command(1, vec![write(one, (0, 5), b"a")]);
    assert!(records.apply(first.clone()));
    assert!(!records.apply(command(2, vec![write(two, (0, 6), b"b"), write(one, (0, 6), b"b")])));
    assert_eq!(records.get(two), None);
    assert!(records.apply(command(3, vec![write(one, (5, 7), b"")])));
    assert!(records.apply(first), "a retry reports the first outcome");
    assert_eq!((records.live(one), records.version(one)), (None, 7));
}

#[test]
fn state_and_commands_survive_their_encoding() {
    let text = RecordId { customer: 1, payment: Some(9) };
    let writes = vec![write(RecordId::details(1), (0, 5), b"a"), write(text, (0, 6), &[7; 100_000])];
    let (mut records, logged) = (CustomerRecords::default(), command(1, writes));
    assert_eq!(records.pages().count(), 0);
    assert_eq!(RecordsCommand::decode(&logged.encode()).as_ref(), Some(&logged));
    assert_eq!(RecordsCommand::decode(&logged.encode()[..200]), None);
    assert!(records.apply(logged));
    let mut pages = RecordPages::default();
    for (_, page) in records.pages() {
        pages.push_page(&page).unwrap();
    }
    let mut restored = pages.decode().unwrap();
    assert_eq!(restored.encode(), records.encode());
    assert_eq!(restored.text_of(9), Some(text));
    assert!(restored.apply(command(2, vec![write(RecordId::details(1), (5, 7), b"")])));
    assert_eq!(restored.text_of(9), None, "the text is erased with its payer");
}
