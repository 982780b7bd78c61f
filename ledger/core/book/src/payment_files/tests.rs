//! Tests each registry command: what is rejected, and the resulting file state.

use super::*;

fn sample_payment_file(needs_approval: bool) -> BatchFile {
    BatchFile {
        key: 7,
        message_id: "SALARIES-1".into(),
        items: 3,
        sum: Amount::new(300),
        submitted_by: "anna".into(),
        needs_release: needs_approval,
        ..BatchFile::default()
    }
}

fn apply_and_get_status(batches: &mut Batches, command: &BatchOperation) -> BatchStatus {
    batches.apply_command(command, Timestamp::new(9)).outcome.status
}

fn actor_name(name: &str) -> String {
    name.to_owned()
}

#[test]
fn reused_file_key_with_different_content_is_rejected() {
    let mut batches = Batches::default();
    let register = BatchOperation::Enter(Box::new(sample_payment_file(false)));
    assert_eq!(apply_and_get_status(&mut batches, &register), BatchStatus::Created);
    assert_eq!(apply_and_get_status(&mut batches, &register), BatchStatus::Exists);
    let other = BatchOperation::Enter(Box::new(BatchFile { content: [1; 32], ..sample_payment_file(false) }));
    assert_eq!(apply_and_get_status(&mut batches, &other), BatchStatus::ExistsWithDifferentContent);
}

#[test]
fn same_content_requires_same_totals() {
    let mut batches = Batches::default();
    let register = |file| BatchOperation::Enter(Box::new(file));
    assert_eq!(
        apply_and_get_status(&mut batches, &register(sample_payment_file(false))),
        BatchStatus::Created
    );
    for other in [
        BatchFile { sum: Amount::new(1), ..sample_payment_file(false) },
        BatchFile { items: 2, ..sample_payment_file(false) },
        BatchFile { ledger: LedgerCode::new(156), ..sample_payment_file(false) },
    ] {
        let command = register(other);
        assert_eq!(apply_and_get_status(&mut batches, &command), BatchStatus::ExistsWithDifferentContent);
        let legacy_reply = batches.apply_with_behaviour(Behaviour::V4, &command, Timestamp::new(9));
        assert_eq!(legacy_reply.outcome.status, BatchStatus::Exists);
    }
    // A different submitter or date does not make it a different file.
    let resubmitted = BatchFile {
        submitted_by: actor_name("bo"),
        first_on: BusinessDate::new(9),
        ..sample_payment_file(true)
    };
    assert_eq!(apply_and_get_status(&mut batches, &register(resubmitted)), BatchStatus::Exists);
    assert_eq!(batches.get(7).map(|entry| &entry.file), Some(&sample_payment_file(false)));
}

#[test]
fn overlong_text_is_rejected() {
    let mut batches = Batches::default();
    let with_id_length = |length: usize| {
        BatchOperation::Enter(Box::new(BatchFile {
            message_id: "x".repeat(length),
            ..sample_payment_file(false)
        }))
    };
    assert_eq!(
        apply_and_get_status(&mut batches, &with_id_length(TEXT_BYTES_MAX + 1)),
        BatchStatus::TextTooLong
    );
    assert_eq!(apply_and_get_status(&mut batches, &with_id_length(TEXT_BYTES_MAX)), BatchStatus::Created);
    let cancel = BatchOperation::Cancel { key: 7, by: "x".repeat(TEXT_BYTES_MAX + 1) };
    assert_eq!(apply_and_get_status(&mut batches, &cancel), BatchStatus::TextTooLong);
}

#[test]
fn approval_requires_a_second_user() {
    let mut batches = Batches::default();
    assert_eq!(
        apply_and_get_status(&mut batches, &BatchOperation::Enter(Box::new(sample_payment_file(true)))),
        BatchStatus::Created
    );
    let progress = BatchProgress::default();
    let report = BatchOperation::Report { key: 7, progress, next: BatchNextStep::Done };
    assert_eq!(apply_and_get_status(&mut batches, &report), BatchStatus::AwaitsRelease);
    let approve = |name| BatchOperation::Release { key: 7, by: actor_name(name) };
    assert_eq!(apply_and_get_status(&mut batches, &approve("")), BatchStatus::ReleaserMustBeNamed);
    assert_eq!(apply_and_get_status(&mut batches, &approve("anna")), BatchStatus::ReleaserMustNotBeSubmitter);
    assert_eq!(apply_and_get_status(&mut batches, &approve("bo")), BatchStatus::Created);
    assert_eq!(apply_and_get_status(&mut batches, &approve("bo")), BatchStatus::Exists);
    assert_eq!(apply_and_get_status(&mut batches, &approve("cy")), BatchStatus::DoesNotAwaitRelease);
    assert_eq!(apply_and_get_status(&mut batches, &report), BatchStatus::Created);
    assert_eq!(apply_and_get_status(&mut batches, &report), BatchStatus::AlreadyEnded);
}

#[test]
fn cancellation_is_final() {
    let mut batches = Batches::default();
    let cancel = BatchOperation::Cancel { key: 7, by: actor_name("anna") };
    assert_eq!(apply_and_get_status(&mut batches, &cancel), BatchStatus::NotFound);
    assert_eq!(
        apply_and_get_status(&mut batches, &BatchOperation::Enter(Box::new(sample_payment_file(false)))),
        BatchStatus::Created
    );
    let excessive = BatchProgress { taken: 4, ..BatchProgress::default() };
    let report = |progress| BatchOperation::Report { key: 7, progress, next: BatchNextStep::GoesOn };
    assert_eq!(apply_and_get_status(&mut batches, &report(excessive)), BatchStatus::MoreThanItsItems);
    assert_eq!(apply_and_get_status(&mut batches, &cancel), BatchStatus::Created);
    assert_eq!(
        apply_and_get_status(&mut batches, &report(BatchProgress::default())),
        BatchStatus::AlreadyEnded
    );
    assert_eq!(batches.get(7).unwrap().state, BatchState::Cancelled);
}

#[test]
fn final_report_records_where_cancelled_file_stopped() {
    let mut batches = Batches::default();
    apply_and_get_status(&mut batches, &BatchOperation::Enter(Box::new(sample_payment_file(false))));
    let report = |position, taken| {
        let progress = BatchProgress { position, taken, ..BatchProgress::default() };
        BatchOperation::Report { key: 7, progress, next: BatchNextStep::GoesOn }
    };
    assert_eq!(apply_and_get_status(&mut batches, &report(1, 1)), BatchStatus::Created);
    assert_eq!(
        apply_and_get_status(&mut batches, &BatchOperation::Cancel { key: 7, by: actor_name("bo") }),
        BatchStatus::Created
    );
    assert_eq!(
        apply_and_get_status(&mut batches, &report(2, 2)),
        BatchStatus::Created,
        "the item was in flight"
    );
    assert_eq!(apply_and_get_status(&mut batches, &report(1, 1)), BatchStatus::AlreadyEnded);
    let entry = batches.get(7).unwrap();
    assert_eq!((entry.state, entry.progress.position), (BatchState::Cancelled, 2));
    assert_eq!(batches.audit(), Vec::<String>::new());
}

#[test]
fn throughput_is_measured_from_the_last_pause() {
    let mut batches = Batches::default();
    let second = NANOSECONDS_PER_SECOND;
    let mut apply_at = |seconds: u64, command: &BatchOperation| {
        let reply = batches.apply_command(command, Timestamp::new(seconds * second));
        reply.entry.map(|entry| (entry.goes_since.get() / second, entry.goes_from)).unwrap()
    };
    let report = |position| {
        let progress = BatchProgress { position, ..BatchProgress::default() };
        BatchOperation::Report { key: 7, progress, next: BatchNextStep::GoesOn }
    };
    let many = BatchFile { items: 100, ..sample_payment_file(false) };
    assert_eq!(apply_at(5, &BatchOperation::Enter(Box::new(many))), (5, 0));
    assert_eq!(apply_at(6, &report(10)), (5, 0));
    assert_eq!(apply_at(600, &report(30)), (600, 30), "the run was interrupted");
    assert_eq!(apply_at(601, &report(40)), (600, 30));
    assert_eq!(apply_at(602, &report(2)), (602, 2), "a new pass starts");
}

#[test]
fn audit_detects_invariant_violations() {
    let mut batches = Batches::default();
    apply_and_get_status(&mut batches, &BatchOperation::Enter(Box::new(sample_payment_file(true))));
    assert_eq!(batches.audit(), Vec::<String>::new());
    let corruptions: [fn(&mut BatchEntry); 4] = [
        |entry| entry.state = BatchState::GoesOn,
        |entry| (entry.state, entry.released_by) = (BatchState::Done, actor_name("bo")),
        |entry| entry.progress.position = 4,
        |entry| entry.file.key = 8,
    ];
    for corrupt in corruptions {
        let mut batches = batches.clone();
        corrupt(batches.by_key.get_mut(&7).unwrap());
        assert_eq!(batches.audit().len(), 1, "{:?}", batches.get(7));
    }
}

#[test]
fn reserved_file_is_resolved_once_and_voided_before_cancellation() {
    let mut batches = Batches::default();
    let held = |key| BatchFile { key, acceptance: BatchAcceptanceMode::Held, ..sample_payment_file(false) };
    let decide = |key, decision| BatchOperation::Decide { key, decision };
    let done =
        |key| BatchOperation::Report { key, progress: BatchProgress::default(), next: BatchNextStep::Done };
    let cancel = |key| BatchOperation::Cancel { key, by: actor_name("anna") };
    assert_eq!(
        apply_and_get_status(&mut batches, &decide(7, BatchReservationDecision::Post)),
        BatchStatus::NotFound
    );
    for key in [7, 8] {
        assert_eq!(
            apply_and_get_status(&mut batches, &BatchOperation::Enter(Box::new(held(key)))),
            BatchStatus::Created
        );
    }
    let plain = BatchFile { key: 9, ..sample_payment_file(false) };
    assert_eq!(
        apply_and_get_status(&mut batches, &BatchOperation::Enter(Box::new(plain))),
        BatchStatus::Created
    );
    assert_eq!(
        apply_and_get_status(&mut batches, &decide(9, BatchReservationDecision::Post)),
        BatchStatus::NotHeld
    );
    assert_eq!(
        apply_and_get_status(&mut batches, &decide(7, BatchReservationDecision::Post)),
        BatchStatus::Created
    );
    assert_eq!(
        apply_and_get_status(&mut batches, &decide(7, BatchReservationDecision::Void)),
        BatchStatus::Exists
    );
    assert_eq!(apply_and_get_status(&mut batches, &cancel(7)), BatchStatus::AlreadyDecided);
    assert_eq!(batches.get(7).unwrap().state, BatchState::Posts);
    assert_eq!(apply_and_get_status(&mut batches, &done(7)), BatchStatus::Created);
    assert_eq!(batches.get(7).unwrap().state, BatchState::Done);

    assert_eq!(apply_and_get_status(&mut batches, &cancel(8)), BatchStatus::Created);
    assert_eq!(batches.get(8).unwrap().state, BatchState::Voids, "reservations are voided first");
    assert_eq!(apply_and_get_status(&mut batches, &cancel(8)), BatchStatus::Exists);
    assert_eq!(
        apply_and_get_status(&mut batches, &decide(8, BatchReservationDecision::Post)),
        BatchStatus::Exists
    );
    assert_eq!(apply_and_get_status(&mut batches, &done(8)), BatchStatus::Created);
    assert_eq!(batches.get(8).unwrap().state, BatchState::Cancelled);
}

#[test]
fn registry_commands_and_replies_round_trip() {
    let mut batches = Batches::default();
    apply_and_get_status(&mut batches, &BatchOperation::Enter(Box::new(sample_payment_file(true))));
    apply_and_get_status(&mut batches, &BatchOperation::Release { key: 7, by: actor_name("bo") });
    let progress = BatchProgress { position: 2, taken: 1, taken_sum: Amount::new(5), refused: 1 };
    let next = BatchNextStep::WaitsFor(BusinessDate::new(20_000));
    apply_and_get_status(&mut batches, &BatchOperation::Report { key: 7, progress, next });
    let bytes = batches.to_bytes();
    assert_eq!(Batches::from_bytes(&bytes).unwrap(), batches);
    assert_eq!(Batches::from_bytes(&[]).unwrap(), Batches::default());
    assert!(Batches::from_bytes(&bytes[1..]).is_err());
    for command in [
        BatchOperation::Enter(Box::new(sample_payment_file(true))),
        BatchOperation::Release { key: 7, by: actor_name("bo") },
        BatchOperation::Cancel { key: 7, by: actor_name("bo") },
        BatchOperation::Report { key: 7, progress, next },
        BatchOperation::Decide { key: 7, decision: BatchReservationDecision::Void },
    ] {
        let reply = batches.apply_command(&command, Timestamp::new(11));
        assert_eq!(BatchReply::decode(&reply.encode()), Some(reply));
        let bytes = command.encode();
        assert_eq!(BatchOperation::decode(&bytes), Ok(command));
        assert!(BatchOperation::decode(&bytes[..bytes.len() - 1]).is_err());
    }
    let unknown =
        batches.apply_command(&BatchOperation::Cancel { key: 1, by: actor_name("bo") }, Timestamp::new(12));
    assert_eq!(BatchReply::decode(&unknown.encode()), Some(unknown));
}

#[test]
fn file_that_has_started_to_reserve_does_not_return_to_waiting() {
    let file = BatchFile { acceptance: BatchAcceptanceMode::Held, ..sample_payment_file(false) };
    let report = |position, next| {
        let progress = BatchProgress { position, ..BatchProgress::default() };
        BatchOperation::Report { key: 7, progress, next }
    };
    let waits = report(0, BatchNextStep::WaitsFor(BusinessDate::new(20_000)));
    let commands = [
        BatchOperation::Enter(Box::new(file)),
        report(1, BatchNextStep::GoesOn),
        waits.clone(),
        waits,
        BatchOperation::Cancel { key: 7, by: actor_name("bo") },
    ];
    for (version, state) in [(Behaviour::V5, BatchState::Cancelled), (Behaviour::V6, BatchState::Voids)] {
        let mut batches = Batches::default();
        for command in &commands {
            batches.apply_with_behaviour(version, command, Timestamp::new(9));
        }
        assert_eq!(batches.get(7).unwrap().state, state, "{version:?}");
    }
}
