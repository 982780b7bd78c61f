//! The registry order by order: what is refused, and where each file stands after it.

use super::*;

fn file(needs_release: bool) -> BatchFile {
    BatchFile {
        key: 7,
        message_id: "SALARIES-1".into(),
        items: 3,
        sum: Amount::new(300),
        submitted_by: "anna".into(),
        needs_release,
        ..BatchFile::default()
    }
}

fn status(batches: &mut Batches, order: &BatchOrder) -> BatchStatus {
    batches.take(order, Stamp::new(9)).outcome.status
}

fn by(name: &str) -> String {
    name.to_owned()
}

#[test]
fn one_key_has_one_content() {
    let mut batches = Batches::default();
    let enter = BatchOrder::Enter(Box::new(file(false)));
    assert_eq!(status(&mut batches, &enter), BatchStatus::Created);
    assert_eq!(status(&mut batches, &enter), BatchStatus::Exists);
    let other = BatchOrder::Enter(Box::new(BatchFile { content: [1; 32], ..file(false) }));
    assert_eq!(status(&mut batches, &other), BatchStatus::ExistsWithDifferentContent);
}

#[test]
fn one_content_comes_to_one_sum() {
    let mut batches = Batches::default();
    let enter = |file| BatchOrder::Enter(Box::new(file));
    assert_eq!(status(&mut batches, &enter(file(false))), BatchStatus::Created);
    for other in [
        BatchFile { sum: Amount::new(1), ..file(false) },
        BatchFile { items: 2, ..file(false) },
        BatchFile { ledger: LedgerCode::new(156), ..file(false) },
    ] {
        let order = enter(other);
        assert_eq!(status(&mut batches, &order), BatchStatus::ExistsWithDifferentContent);
        let before = batches.take_under(Behaviour::FOURTH, &order, Stamp::new(9));
        assert_eq!(before.outcome.status, BatchStatus::Exists);
    }
    // Who brings it again, and when, makes it no other file.
    let again = BatchFile { submitted_by: by("bo"), first_on: BusinessDate::new(9), ..file(true) };
    assert_eq!(status(&mut batches, &enter(again)), BatchStatus::Exists);
    assert_eq!(batches.get(7).map(|entry| &entry.file), Some(&file(false)));
}

#[test]
fn a_text_has_its_longest() {
    let mut batches = Batches::default();
    let named = |length: usize| {
        BatchOrder::Enter(Box::new(BatchFile { message_id: "x".repeat(length), ..file(false) }))
    };
    assert_eq!(status(&mut batches, &named(TEXT_BYTES_MAX + 1)), BatchStatus::TextTooLong);
    assert_eq!(status(&mut batches, &named(TEXT_BYTES_MAX)), BatchStatus::Created);
    let cancel = BatchOrder::Cancel { key: 7, by: "x".repeat(TEXT_BYTES_MAX + 1) };
    assert_eq!(status(&mut batches, &cancel), BatchStatus::TextTooLong);
}

#[test]
fn a_second_person_releases() {
    let mut batches = Batches::default();
    assert_eq!(status(&mut batches, &BatchOrder::Enter(Box::new(file(true)))), BatchStatus::Created);
    let progress = BatchProgress::default();
    let report = BatchOrder::Report { key: 7, progress, next: Next::Done };
    assert_eq!(status(&mut batches, &report), BatchStatus::AwaitsRelease);
    let release = |name| BatchOrder::Release { key: 7, by: by(name) };
    assert_eq!(status(&mut batches, &release("")), BatchStatus::ReleaserMustBeNamed);
    assert_eq!(status(&mut batches, &release("anna")), BatchStatus::ReleaserMustNotBeSubmitter);
    assert_eq!(status(&mut batches, &release("bo")), BatchStatus::Created);
    assert_eq!(status(&mut batches, &release("bo")), BatchStatus::Exists);
    assert_eq!(status(&mut batches, &release("cy")), BatchStatus::DoesNotAwaitRelease);
    assert_eq!(status(&mut batches, &report), BatchStatus::Created);
    assert_eq!(status(&mut batches, &report), BatchStatus::AlreadyEnded);
}

#[test]
fn what_is_cancelled_stays_so() {
    let mut batches = Batches::default();
    let cancel = BatchOrder::Cancel { key: 7, by: by("anna") };
    assert_eq!(status(&mut batches, &cancel), BatchStatus::NotFound);
    assert_eq!(status(&mut batches, &BatchOrder::Enter(Box::new(file(false)))), BatchStatus::Created);
    let too_much = BatchProgress { taken: 4, ..BatchProgress::default() };
    let report = |progress| BatchOrder::Report { key: 7, progress, next: Next::GoesOn };
    assert_eq!(status(&mut batches, &report(too_much)), BatchStatus::MoreThanItsItems);
    assert_eq!(status(&mut batches, &cancel), BatchStatus::Created);
    assert_eq!(status(&mut batches, &report(BatchProgress::default())), BatchStatus::AlreadyEnded);
    assert_eq!(batches.get(7).unwrap().state, BatchState::Cancelled);
}

#[test]
fn the_last_word_on_a_cancelled_file_says_where_it_stopped() {
    let mut batches = Batches::default();
    status(&mut batches, &BatchOrder::Enter(Box::new(file(false))));
    let report = |position, taken| {
        let progress = BatchProgress { position, taken, ..BatchProgress::default() };
        BatchOrder::Report { key: 7, progress, next: Next::GoesOn }
    };
    assert_eq!(status(&mut batches, &report(1, 1)), BatchStatus::Created);
    assert_eq!(status(&mut batches, &BatchOrder::Cancel { key: 7, by: by("bo") }), BatchStatus::Created);
    assert_eq!(status(&mut batches, &report(2, 2)), BatchStatus::Created, "it was under way");
    assert_eq!(status(&mut batches, &report(1, 1)), BatchStatus::AlreadyEnded);
    let entry = batches.get(7).unwrap();
    assert_eq!((entry.state, entry.progress.position), (BatchState::Cancelled, 2));
    assert_eq!(batches.audit(), Vec::<String>::new());
}

#[test]
fn a_rate_is_reckoned_from_the_end_of_the_last_pause() {
    let mut batches = Batches::default();
    let second = NANOSECONDS_PER_SECOND;
    let mut at = |seconds: u64, order: &BatchOrder| {
        let reply = batches.take(order, Stamp::new(seconds * second));
        reply.entry.map(|entry| (entry.goes_since.get() / second, entry.goes_from)).unwrap()
    };
    let report = |position| {
        let progress = BatchProgress { position, ..BatchProgress::default() };
        BatchOrder::Report { key: 7, progress, next: Next::GoesOn }
    };
    let many = BatchFile { items: 100, ..file(false) };
    assert_eq!(at(5, &BatchOrder::Enter(Box::new(many))), (5, 0));
    assert_eq!(at(6, &report(10)), (5, 0));
    assert_eq!(at(600, &report(30)), (600, 30), "it was stopped");
    assert_eq!(at(601, &report(40)), (600, 30));
    assert_eq!(at(602, &report(2)), (602, 2), "another pass begins");
}

#[test]
fn what_breaks_a_rule_of_the_registry_is_found() {
    let mut batches = Batches::default();
    status(&mut batches, &BatchOrder::Enter(Box::new(file(true))));
    assert_eq!(batches.audit(), Vec::<String>::new());
    let broken: [fn(&mut BatchEntry); 4] = [
        |entry| entry.state = BatchState::GoesOn,
        |entry| (entry.state, entry.released_by) = (BatchState::Done, by("bo")),
        |entry| entry.progress.position = 4,
        |entry| entry.file.key = 8,
    ];
    for breaks in broken {
        let mut batches = batches.clone();
        breaks(batches.by_key.get_mut(&7).unwrap());
        assert_eq!(batches.audit().len(), 1, "{:?}", batches.get(7));
    }
}

#[test]
fn what_is_reserved_is_decided_once_and_let_go_before_it_ends() {
    let mut batches = Batches::default();
    let held = |key| BatchFile { key, acceptance: Acceptance::Held, ..file(false) };
    let decide = |key, decision| BatchOrder::Decide { key, decision };
    let done = |key| BatchOrder::Report { key, progress: BatchProgress::default(), next: Next::Done };
    let cancel = |key| BatchOrder::Cancel { key, by: by("anna") };
    assert_eq!(status(&mut batches, &decide(7, Decision::Post)), BatchStatus::NotFound);
    for key in [7, 8] {
        assert_eq!(status(&mut batches, &BatchOrder::Enter(Box::new(held(key)))), BatchStatus::Created);
    }
    let plain = BatchFile { key: 9, ..file(false) };
    assert_eq!(status(&mut batches, &BatchOrder::Enter(Box::new(plain))), BatchStatus::Created);
    assert_eq!(status(&mut batches, &decide(9, Decision::Post)), BatchStatus::NotHeld);
    assert_eq!(status(&mut batches, &decide(7, Decision::Post)), BatchStatus::Created);
    assert_eq!(status(&mut batches, &decide(7, Decision::Void)), BatchStatus::Exists);
    assert_eq!(status(&mut batches, &cancel(7)), BatchStatus::AlreadyDecided);
    assert_eq!(batches.get(7).unwrap().state, BatchState::Posts);
    assert_eq!(status(&mut batches, &done(7)), BatchStatus::Created);
    assert_eq!(batches.get(7).unwrap().state, BatchState::Done);

    assert_eq!(status(&mut batches, &cancel(8)), BatchStatus::Created);
    assert_eq!(batches.get(8).unwrap().state, BatchState::Voids, "what is reserved is let go first");
    assert_eq!(status(&mut batches, &cancel(8)), BatchStatus::Exists);
    assert_eq!(status(&mut batches, &decide(8, Decision::Post)), BatchStatus::Exists);
    assert_eq!(status(&mut batches, &done(8)), BatchStatus::Created);
    assert_eq!(batches.get(8).unwrap().state, BatchState::Cancelled);
}

#[test]
fn what_is_kept_is_what_comes_back() {
    let mut batches = Batches::default();
    status(&mut batches, &BatchOrder::Enter(Box::new(file(true))));
    status(&mut batches, &BatchOrder::Release { key: 7, by: by("bo") });
    let progress = BatchProgress { position: 2, taken: 1, taken_sum: Amount::new(5), refused: 1 };
    let next = Next::WaitsFor(BusinessDate::new(20_000));
    status(&mut batches, &BatchOrder::Report { key: 7, progress, next });
    let bytes = batches.to_bytes();
    assert_eq!(Batches::from_bytes(&bytes).unwrap(), batches);
    assert_eq!(Batches::from_bytes(&[]).unwrap(), Batches::default());
    assert!(Batches::from_bytes(&bytes[1..]).is_err());
    for order in [
        BatchOrder::Enter(Box::new(file(true))),
        BatchOrder::Release { key: 7, by: by("bo") },
        BatchOrder::Cancel { key: 7, by: by("bo") },
        BatchOrder::Report { key: 7, progress, next },
        BatchOrder::Decide { key: 7, decision: Decision::Void },
    ] {
        let reply = batches.take(&order, Stamp::new(11));
        assert_eq!(BatchReply::decode(&reply.encode()), Some(reply));
        let bytes = order.encode();
        assert_eq!(BatchOrder::decode(&bytes), Ok(order));
        assert!(BatchOrder::decode(&bytes[..bytes.len() - 1]).is_err());
    }
    let unknown = batches.take(&BatchOrder::Cancel { key: 1, by: by("bo") }, Stamp::new(12));
    assert_eq!(BatchReply::decode(&unknown.encode()), Some(unknown));
}
