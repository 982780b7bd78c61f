//! Part of the history is unavailable, as with an unmounted archive. Every query reports it and returns the
//! rest, and positions issued in the meantime stay valid when it returns.

use crate::history::world::{CASH_ACCOUNT, HistoryFixture, open, segment, world};
use fen_ledger::search::Bounds;
use fen_ledger::{
    AccountId, Amount, FeedRequest, Ledger, Period, Timestamp, Transfer, TransferSearch, TurnoverQuery,
};
use fen_store::disk::Disk as _;
use std::path::Path;

/// The second of four segments.
const MISSING_RECORDS: std::ops::Range<usize> = 65_536..131_072;
const MOVED_SEGMENT_NAME: &str = "elsewhere";

fn close(world: &mut HistoryFixture) {
    drop(std::mem::replace(&mut world.ledger, Ledger::in_memory(Timestamp::new(1))));
}

fn reports_missing_segment<T: AsRef<str>>(errors: &[T]) -> bool {
    errors.len() == 1 && errors[0].as_ref().contains("segment 1 is missing from journal")
}

fn check_search(world: &HistoryFixture, search: &TransferSearch) {
    let available = |(number, (transfer, _)): (usize, &(Transfer, [u128; 3]))| {
        (!MISSING_RECORDS.contains(&number) && search.matches(transfer)).then_some(*transfer)
    };
    let expected: Vec<Transfer> = world.posted_transfers.iter().enumerate().filter_map(available).collect();
    let found = world.ledger.search_transfers(search).unwrap();
    assert!(!expected.is_empty() && found.transfers == expected, "{search:?}");
    assert!(reports_missing_segment(&found.faults), "{search:?}: {:?}", found.faults);
}

#[test]
fn missing_segment_is_reported_and_the_rest_is_served() {
    let mut world = world().reopen();
    let (segment_path, moved_path) = (segment(&world.disk, 1), Path::new(MOVED_SEGMENT_NAME));
    close(&mut world);
    world.disk.rename(&segment_path, moved_path).unwrap();
    world.ledger = open(&world.disk);

    let few =
        TransferSearch { amount: Bounds::only(Amount::new(999)), limit: 8_189, ..TransferSearch::default() };
    check_search(&world, &few);
    check_search(&world, &TransferSearch { account_id: Some(AccountId::new(CASH_ACCOUNT)), ..few.clone() });
    // The period starts or ends in the missing segment.
    for (min, max) in [(70_000, 200_000), (10, 70_000)] {
        let timestamp: Bounds<Timestamp> = (world.timestamp(min)..=world.timestamp(max)).into();
        check_search(&world, &TransferSearch { timestamp, ..few.clone() });
        let period = Period::Stamps { min: world.timestamp(min), max: world.timestamp(max) };
        let sums = world.ledger.turnover(&TurnoverQuery { period, ..TurnoverQuery::default() }).unwrap();
        let count: u64 = sums.lines.iter().map(|line| line.posted_count + line.reserved_count).sum();
        let moves_money =
            |number: &usize| world.posted_transfers[*number].1[0] + world.posted_transfers[*number].1[2] > 0;
        let available =
            (min..=max).filter(|number| !MISSING_RECORDS.contains(number)).filter(moves_money).count();
        assert_eq!(usize::try_from(count).unwrap(), available);
        assert!(reports_missing_segment(&sums.faults), "{:?}", sums.faults);
    }

    // The audit picks up the balances again after the gap. Only balances that depend on it are skipped, and
    // they are reported in one line.
    let errors = world.ledger.audit().unwrap().faults;
    assert!(errors.len() == 2 && reports_missing_segment(&errors[..1]), "{errors:?}");
    assert!(errors[1].contains("the balances of 0 accounts depend on"), "{errors:?}");

    // The feed skips the gap, and its position is still valid when the segment returns.
    let mut request = FeedRequest { limit: 8_189, ..FeedRequest::default() };
    let mut gaps = Vec::new();
    while gaps.is_empty() {
        let page = world.ledger.feed(&request).unwrap();
        gaps.extend(page.gaps);
        request.from = page.next;
    }
    assert_eq!(gaps[0].records.start.get()..gaps[0].records.end.get(), 65_536..131_072);
    close(&mut world);
    world.disk.rename(moved_path, &segment_path).unwrap();
    world.ledger = open(&world.disk);
    world.ledger.feed(&request).unwrap();
    assert_eq!(world.ledger.audit().unwrap().faults, Vec::<String>::new());
}

#[test]
fn feed_position_after_a_gap_survives_segment_restore() {
    let mut world = world().reopen();
    let all: Vec<_> = (0..4).map(|number| segment(&world.disk, number)).collect();
    close(&mut world);
    for (number, file) in all.iter().enumerate() {
        world.disk.rename(file, Path::new(&format!("{MOVED_SEGMENT_NAME}-{number}"))).unwrap();
    }
    world.ledger = open(&world.disk);
    let request = FeedRequest { limit: 1, ..FeedRequest::default() };
    let page = world.ledger.feed(&request).unwrap();
    assert_eq!((page.changes.len(), page.gaps.len()), (1, 1));
    close(&mut world);
    for (number, file) in all.iter().enumerate() {
        world.disk.rename(Path::new(&format!("{MOVED_SEGMENT_NAME}-{number}")), file).unwrap();
    }
    world.ledger = open(&world.disk);
    world.ledger.feed(&FeedRequest { from: page.next, ..request }).unwrap();
}
