//! Tests of the change feed's retries, merging and positions.

use super::*;
use std::cell::Cell;

#[tokio::test(start_paused = true)]
async fn feed_backs_off_from_a_busy_or_unavailable_shard() {
    for error in [ServeError::Busy, ServeError::timed_out()] {
        let (recovers_at, attempts) = (Instant::now() + Duration::from_secs(10), Cell::new(0_u32));
        let read = || {
            attempts.set(attempts.get() + 1);
            let has_recovered = Instant::now() >= recovers_at;
            std::future::ready(has_recovered.then(wire::FeedPage::default).ok_or_else(|| error.clone()))
        };
        assert!(read_page_with_retry(true, OutagePolicy::Wait, read).await.is_ok());
        // Attempts at the minimum delay would number 200.
        assert!(attempts.get() <= 70, "{} attempts", attempts.get());
        assert!(recovers_at.elapsed() <= Duration::from_millis(250));
    }
    let unavailable = || std::future::ready(Err(ServeError::timed_out()));
    assert!(read_page_with_retry(false, OutagePolicy::Wait, unavailable).await.is_err());
    let busy = || std::future::ready(Err(ServeError::Busy));
    assert_eq!(read_page_with_retry(false, OutagePolicy::Wait, busy).await, Err(ServeError::Busy));
}

#[tokio::test(start_paused = true)]
async fn following_feed_names_a_lost_shard_only_on_request() {
    let lost = || std::future::ready(Err(ServeError::timed_out().attribute_to_shard(GroupId(3))));
    let read = |header: Option<&[u8]>| {
        let page = read_page_with_retry(true, OutagePolicy::Report.if_requested(header), lost);
        tokio::time::timeout(2 * OUTAGE_REPORT_DELAY, page)
    };
    assert!(read(None).await.is_err());
    let started_at = Instant::now();
    let error = read(Some(b"true".as_slice())).await.unwrap().unwrap_err();
    assert_eq!(error.code().shard(), Some(3));
    assert!(started_at.elapsed() >= OUTAGE_REPORT_DELAY);
}

#[tokio::test(start_paused = true)]
async fn lost_shards_neither_delay_nor_discard_the_pages_of_others() {
    let cursor = FeedCursor::parse("1:1.1.10").unwrap();
    let mut merged = MergedFeed::new(cursor, [1, 2, 3].into(), false);
    let lost = |shard| ShardUpdate::Page(Err(ServeError::timed_out().attribute_to_shard(GroupId(shard))));
    let page = wire::FeedPage { position: "3.0.7".to_owned(), is_end: true, ..wire::FeedPage::default() };
    let (sender, mut parts) = mpsc::channel(3);
    for part in [(3, lost(3)), (1, ShardUpdate::Down), (2, ShardUpdate::Page(Ok(page)))] {
        assert!(sender.try_send(part).is_ok());
    }
    let started_at = Instant::now();
    let pages = merged.receive_first_pages(&mut parts).await;
    assert_eq!(started_at.elapsed(), Duration::ZERO);
    let expected = wire::FeedPage { position: "1:1.1.10,2:3.0.7".to_owned(), ..wire::FeedPage::default() };
    assert_eq!(pages, [Ok(expected)]);
    assert!(merged.apply_update(1, lost(1)).is_none());
    let error = merged.take_deferred_error().unwrap();
    assert_eq!(error.code().shard(), Some(1));
    assert!(error.to_string().contains("shard 3 is unavailable too"), "{error}");
}

#[test]
fn stream_is_not_caught_up_while_a_shard_has_stalled() {
    let mut merged = MergedFeed::new(FeedCursor::default(), [1, 2].into(), true);
    let is_end_after_page_of = |merged: &mut MergedFeed, shard| {
        let page = wire::FeedPage { position: "3.0.7".to_owned(), is_end: true, ..wire::FeedPage::default() };
        merged.apply_update(shard, ShardUpdate::Page(Ok(page))).unwrap().unwrap().is_end
    };
    assert!(!is_end_after_page_of(&mut merged, 2));
    assert!(is_end_after_page_of(&mut merged, 1));
    assert!(merged.apply_update(2, ShardUpdate::Down).is_none());
    assert!(!is_end_after_page_of(&mut merged, 1));
    assert!(is_end_after_page_of(&mut merged, 2));
}

#[test]
fn outage_report_lists_every_missing_shard() {
    let mut merged = MergedFeed::new(FeedCursor::default(), [1, 2, 3, 4].into(), true);
    let missing = merged.missing_shards.subscribe();
    for shard in [1, 3] {
        let page = wire::FeedPage { position: "3.0.7".to_owned(), ..wire::FeedPage::default() };
        assert!(merged.apply_update(shard, ShardUpdate::Page(Ok(page))).unwrap().is_ok());
    }
    drop(merged);
    let list = |group| missing.borrow().list_for_error(&ServeError::timed_out().attribute_to_shard(group));
    assert_eq!(list(GroupId(4)), Some([2, 4].into()));
    assert_eq!(list(GroupId(3)), Some([2, 3, 4].into()));
    assert_eq!(list(GroupId::DIRECTORY), None);
    assert_eq!(missing.borrow().list_for_error(&shards_changed_error()), None);
}

#[test]
fn shard_is_missing_from_its_outage_until_its_next_page() {
    let mut merged = MergedFeed::new(FeedCursor::default(), [1, 2, 3].into(), true);
    let page = || {
        ShardUpdate::Page(Ok(wire::FeedPage { position: "3.0.7".to_owned(), ..wire::FeedPage::default() }))
    };
    let mut list_after = |shard: u32, update: ShardUpdate| {
        let _page = merged.apply_update(shard, update);
        merged.missing_shards.borrow().list().cloned()
    };
    assert_eq!(list_after(1, page()), None);
    assert_eq!(list_after(2, ShardUpdate::Missing), Some([2, 3].into()));
    assert_eq!(list_after(3, page()), Some([2].into()));
    assert_eq!(list_after(1, ShardUpdate::Down), Some([2].into()));
    assert_eq!(list_after(1, ShardUpdate::Missing), Some([1, 2].into()));
    assert_eq!(list_after(2, page()), Some([1].into()));
    assert_eq!(list_after(1, page()), Some(BTreeSet::new()));
}

#[test]
fn feed_cursor_round_trips_with_a_position_per_shard() {
    let text = "1:5.2.77,3:0.0.0";
    assert_eq!(FeedCursor::parse(text).unwrap().to_string(), text);
    assert_eq!(FeedCursor::parse("").unwrap(), FeedCursor::default());
    for text in ["5.2.77", "x:5.2.77", "1:5.2", "1"] {
        assert!(FeedCursor::parse(text).unwrap_err().to_string().contains("invalid feed position"), "{text}");
    }
}

#[test]
fn each_feed_change_carries_its_resume_cursor() {
    let cursor = FeedCursor::parse("1:1.1.10").unwrap();
    let mut merged = MergedFeed::new(cursor, [1, 2].into(), false);
    let change =
        |position: &str| wire::FeedChange { position: position.to_owned(), ..wire::FeedChange::default() };
    let page = |changes: &[&str], position: &str| wire::FeedPage {
        changes: changes.iter().map(|position| change(position)).collect(),
        position: position.to_owned(),
        is_end: true,
        ..wire::FeedPage::default()
    };
    let merged_page = merged.with_merged_cursor(2, page(&["1.0.5", "2.0.6"], "3.0.7")).unwrap();
    assert_eq!(merged_page.changes[0].position, "1:1.1.10,2:1.0.5");
    assert_eq!((merged_page.position.as_str(), merged_page.is_end), ("1:1.1.10,2:3.0.7", false));
    let merged_page = merged.with_merged_cursor(1, page(&[], "2.1.11")).unwrap();
    assert_eq!((merged_page.position.as_str(), merged_page.is_end), ("1:2.1.11,2:3.0.7", true));
    assert!(merged.with_merged_cursor(1, page(&["?"], "2.1.11")).is_err());
}
