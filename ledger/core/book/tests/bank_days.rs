//! A bank's closed days are restored from a checkpoint in order, or the restore fails.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::loan::command::LoanCommand;
use fen_book::snapshot::{Header, Restore, Table, TablePage};
use fen_book::{Behaviour, Book, BusinessDate, Command, Prefetch, Timestamp};
use fen_terms::Day;

fn date(text: &str) -> BusinessDate {
    BusinessDate::new(Day::parse(text).unwrap().number())
}

/// Returns the checkpoint of a bank that has closed these days in sequence.
fn checkpoint(days: &[&str]) -> (Header, Vec<TablePage>) {
    let (mut book, mut clock) = (Book::new(), 1_000);
    for through in days {
        let body = LoanCommand::DayEnd { through: date(through), loans_max: 0 }.encode();
        let command = Command::Loans(&body);
        clock += u64::try_from(command.timestamp_count()).unwrap();
        book.apply(&command, Timestamp::new(clock), &Prefetch::empty());
    }
    let frozen = book.freeze();
    let mut pages = frozen.pages;
    while book.has_frozen() {
        pages.extend(book.take_frozen(100));
    }
    (frozen.header, pages)
}

fn restore(header: &Header, pages: &[TablePage]) -> Result<Book, fen_book::RestoreError> {
    let mut restore = Restore::for_header(header)?;
    for page in pages {
        restore.add_page_bytes(page.table.number(), page.page, &page.bytes)?;
    }
    restore.finish()
}

/// Returns the offset of a day's entry, which holds the day number and the last timestamp before it.
fn offset_of(bytes: &[u8], day: BusinessDate) -> usize {
    bytes.windows(4).rposition(|window| window == day.get().to_le_bytes()).unwrap()
}

const LINE_BYTES: usize = 12;

#[test]
fn restore_rejects_closed_days_out_of_order() {
    let (header, mut pages) = checkpoint(&["2018-09-11", "2018-09-12", "2018-09-13"]);
    let restored = restore(&header, &pages).unwrap();
    assert_eq!(restored.loans().business_date(), Some(date("2018-09-14")));
    let page = pages.iter_mut().find(|page| page.table == Table::Loans).unwrap();
    let (first_offset, second_offset) =
        (offset_of(&page.bytes, date("2018-09-12")), offset_of(&page.bytes, date("2018-09-13")));
    assert_eq!(second_offset, first_offset + LINE_BYTES);
    page.bytes[first_offset..second_offset + LINE_BYTES].rotate_left(LINE_BYTES);
    assert!(restore(&header, &pages).is_err(), "a later day before an earlier one");
    // With the days back in order, their timestamps still decrease.
    let page = pages.iter_mut().find(|page| page.table == Table::Loans).unwrap();
    let (before, after) = page.bytes.split_at_mut(second_offset);
    before[first_offset..first_offset + 4].swap_with_slice(&mut after[..4]);
    assert!(restore(&header, &pages).is_err(), "a later day that ended before an earlier one");
}

#[test]
fn first_day_end_keeps_the_date_of_todays_postings() {
    let today = date("2026-03-02");
    let noon = u64::try_from(today.get()).unwrap() * 86_400_000_000_000 + 43_200_000_000_000;
    for (version, expected) in [(Behaviour::V5, "2026-03-02"), (Behaviour::V4, "2026-03-01")] {
        let mut book = Book::new();
        book.set_behaviour_version(version);
        let body = LoanCommand::DayEnd { through: date("2026-03-01"), loans_max: 0 }.encode();
        let command = Command::Loans(&body);
        let timestamp = Timestamp::new(noon + u64::try_from(command.timestamp_count()).unwrap());
        book.apply(&command, timestamp, &Prefetch::empty());
        assert_eq!(book.loans().business_date(), Some(today));
        assert_eq!(book.loans().days().day_of(Timestamp::new(noon)), date(expected), "{version}");
    }
}
