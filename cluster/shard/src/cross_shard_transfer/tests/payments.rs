//! Tests of cross-shard payments that have one record on each side.

use super::*;

/// Runs a payment through all its steps. Returns the client's final status and the target shard's decision.
fn run_payment(environment: &mut CrossShardFixture, transfer: Transfer) -> (Status, Bytes) {
    assert_eq!(
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)]),
        [(Status::Created, EventDisposition::InFlight)]
    );
    let open = environment.shard_books(1).cross_shard_transfers().get(transfer.id).unwrap();
    let decisions =
        environment.apply(2, kind::APPLY_LEG_ON_TARGET, &steps::encode_step((1, 2), &[open.transfer]));
    let response = environment.apply(1, kind::DECIDE_ON_SOURCE, &decisions);
    (Status::from_number(steps::decode_step_results(&response).unwrap()[0].0.status).unwrap(), decisions)
}

fn record_count(environment: &CrossShardFixture, shard: u32) -> usize {
    environment.shard_books(shard).shard().book().journal_tail().open_chunk().records.len()
}

#[test]
fn payment_is_reserved_in_state_and_recorded_once_per_shard() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    let (anna, bea) = (customer_account_id(1, 0), customer_account_id(2, 0));
    let transfer = Transfer { user_data_128: 17, ..sample_transfer(50, anna, bea, 400) };
    let before = [1, 2].map(|shard| record_count(&environment, shard));
    environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)]);
    let account = |environment: &CrossShardFixture, shard, id| {
        environment.shard_books(shard).shard().book().account(id).unwrap()
    };
    let payer = account(&environment, 1, anna);
    assert_eq!((payer.debits_pending.get(), payer.debits_posted.get()), (400, 0));
    assert_eq!(record_count(&environment, 1), before[0], "no record is written yet");
    let position = environment.shard_books(1).shard().book().account_with_reservations(anna).unwrap();
    assert_eq!(position.pendings.iter().map(|open| open.id).collect::<Vec<_>>(), [transfer.id]);
    // A payment that needs the funds in flight waits for their decision, and their id cannot be reused.
    let too_much = sample_transfer(51, anna, customer_account_id(1, 1), 601);
    assert_eq!(environment.reserve_on_source(1, &[too_much])[0].0, Status::LinkedEventFailed);
    let other = sample_transfer(50, customer_account_id(1, 1), customer_account_id(1, 2), 1);
    assert_eq!(environment.reserve_on_source(1, &[other])[0].0, Status::ExistsWithDifferentDebitAccountId);
    assert_eq!(environment.shard_books(1).shard().audit().faults, Vec::<String>::new());
    assert_eq!(
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)]),
        [(Status::Exists, EventDisposition::AlreadyInFlight)]
    );

    environment.run_pending_steps();
    let recorded = |shard| Transfer {
        timestamp: Timestamp::ZERO,
        ..to_submitted_transfer(
            &environment.shard_books(shard).shard().find_record(transfer.id).unwrap().unwrap(),
        )
    };
    assert_eq!([recorded(1), recorded(2)], [transfer; 2], "from payer to payee, on both sides");
    assert_eq!(record_count(&environment, 2), before[1] + 1);
    let (payer, payee) = (account(&environment, 1, anna), account(&environment, 2, bea));
    assert_eq!((payer.debits_pending.get(), payer.debits_posted.get()), (0, 400));
    assert_eq!(payee.credits_posted.get(), 1_400);
    assert_eq!(
        environment.reserve_on_source(1, &[too_much]),
        [(Status::ExceedsCredits, EventDisposition::Final)]
    );
    assert_eq!(
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)]),
        [(Status::Exists, EventDisposition::Final)]
    );
    // The payee has moved in the meantime.
    assert_eq!(
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 3)]),
        [(Status::Exists, EventDisposition::Final)]
    );
    let more = Transfer { amount: Amount::new(401), ..transfer };
    assert_eq!(
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&more, 2)])[0].0,
        Status::ExistsWithDifferentAmount
    );
    let void = Transfer { pending_id: transfer.id, id: TransferId::new(52), ..Transfer::default() };
    let void = with_flags(TransferFlags::VOID_PENDING_TRANSFER, void);
    assert_eq!(environment.reserve_on_source(1, &[void])[0].0, Status::PendingTransferNotPending);
    environment.assert_balanced(&[(1, 2, transfer)]);
}

#[test]
fn rejection_by_payee_shard_is_final_and_moves_nothing() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    let (anna, missing) = (customer_account_id(1, 0), customer_account_id(2, CUSTOMERS_PER_SHARD + 7));
    let in_dollars = customer_account_id(2, CUSTOMERS_PER_SHARD - 1);
    let cases = [
        (
            sample_transfer(60, anna, missing, 10),
            Status::CreditAccountNotFound,
            (Status::IdAlreadyFailed, EventDisposition::Final),
        ),
        (
            sample_transfer(61, anna, in_dollars, 10),
            Status::AccountsMustHaveTheSameLedger,
            (Status::AccountsMustHaveTheSameLedger, EventDisposition::Tentative),
        ),
    ];
    for (transfer, first, on_retry) in cases {
        let (status, decisions) = run_payment(&mut environment, transfer);
        assert_eq!(status, first);
        assert_eq!(environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)]), [on_retry]);
        // A late step has no effect, and the target shard repeats its decision.
        let late = environment.apply(1, kind::DECIDE_ON_SOURCE, &decisions);
        assert_eq!(steps::decode_step_results(&late).unwrap()[0].1, EventDisposition::AlreadyDecided);
        let sent = with_flags(TransferFlags::TO_OTHER_SHARD, transfer);
        let response = environment.apply(2, kind::APPLY_LEG_ON_TARGET, &steps::encode_step((1, 2), &[sent]));
        assert_eq!(response, decisions);
    }
    let payer = environment.shard_books(1).shard().book().account(anna).unwrap();
    assert_eq!((payer.debits_pending.get(), payer.debits_posted.get()), (0, 0));
    environment.assert_balanced(&[]);
}

/// A payment that keeps failing on the payee's shard is rejected there permanently, unless it has already
/// been credited.
#[test]
fn payment_is_aborted_unless_already_credited() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    let (anna, bea) = (customer_account_id(1, 0), customer_account_id(2, 0));
    let (fails, arrives) = (sample_transfer(90, anna, bea, 400), sample_transfer(91, anna, bea, 100));
    environment
        .reserve_on_source(1, &[steps::mark_cross_shard(&fails, 2), steps::mark_cross_shard(&arrives, 2)]);
    let sent = [fails, arrives].map(|transfer| {
        environment.shard_books(1).cross_shard_transfers().get(transfer.id).unwrap().transfer
    });
    let credited = environment.apply(2, kind::APPLY_LEG_ON_TARGET, &steps::encode_step((1, 2), &sent[1..]));
    let aborted = environment.apply(2, kind::ABANDON_LEG_ON_TARGET, &steps::encode_step((1, 2), &sent));
    let decisions = steps::copy_unaligned_records::<LegDecision>(&aborted).unwrap();
    assert_eq!(decisions[0].status(), Some(Status::IdAlreadyFailed));
    assert_eq!(decisions[1].as_bytes(), &credited[..], "a credited payment stays credited");
    // Aborting is idempotent, and a late step gets the same decision.
    let legs = steps::encode_step((1, 2), &sent);
    assert_eq!(environment.apply(2, kind::ABANDON_LEG_ON_TARGET, &legs), aborted);
    assert_eq!(environment.apply(2, kind::APPLY_LEG_ON_TARGET, &legs), aborted);
    environment.apply(1, kind::DECIDE_ON_SOURCE, &aborted);
    let on_retry =
        [(Status::IdAlreadyFailed, EventDisposition::Final), (Status::Exists, EventDisposition::Final)];
    assert_eq!(
        environment.reserve_on_source(
            1,
            &[steps::mark_cross_shard(&fails, 2), steps::mark_cross_shard(&arrives, 2)]
        ),
        on_retry
    );
    let payer = environment.shard_books(1).shard().book().account(anna).unwrap();
    assert_eq!((payer.debits_pending.get(), payer.debits_posted.get()), (0, 100));
    environment.assert_balanced(&[(1, 2, arrives)]);
}

#[test]
fn clients_cannot_set_cross_shard_flags() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    let (anna, bea) = (customer_account_id(1, 0), customer_account_id(2, 0));
    for flag in [TransferFlags::TO_OTHER_SHARD, TransferFlags::FROM_OTHER_SHARD] {
        let local = with_flags(flag, sample_transfer(70, anna, customer_account_id(1, 1), 1));
        let across = steps::mark_cross_shard(&with_flags(flag, sample_transfer(71, anna, bea, 1)), 2);
        let valid = steps::mark_cross_shard(&sample_transfer(72 + u128::from(flag.bits()), anna, bea, 1), 2);
        let response = environment.reserve_on_source(1, &[local, across, valid]);
        let rejected = (Status::ReservedFlag, EventDisposition::Final);
        assert_eq!(response, [rejected, rejected, (Status::Created, EventDisposition::InFlight)]);
        let post =
            with_flags(flag.with(TransferFlags::POST_PENDING_TRANSFER), sample_transfer(73, anna, bea, 1));
        assert_eq!(environment.reserve_on_source(1, &[post]), [rejected]);
    }
    environment.run_pending_steps();
    environment.assert_balanced(&[]);
}

/// The initiator is stored with the record, which is only written once the other shard has decided.
#[test]
fn history_records_payment_initiator() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    let (anna, bea) = (customer_account_id(1, 0), customer_account_id(2, 0));
    for (id, name) in [(80, "person/clerk-1"), (81, ""), (82, "person/clerk-2")] {
        let initiator = crate::books::grants::CallerEntry::encode(0, name);
        environment.apply(1, kind::SET_CALLER, &initiator);
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&sample_transfer(id, anna, bea, 1), 2)]);
    }
    environment.apply(1, kind::SET_CALLER, &[]);
    let mut restored = CrossShardTable::default();
    environment
        .shard_books(1)
        .cross_shard_transfers()
        .to_checkpoint_pages()
        .iter()
        .for_each(|page| restored.restore(page).unwrap());
    restored
        .restore_initiators(environment.shard_books(1).cross_shard_transfers().initiators().all().to_vec());
    let restored = OpenTransfers::new(&restored, environment.shard_books(1).shard().book());
    let names = |crossings: OpenTransfers<'_>| {
        let name = |open: crate::cross_shard_transfer::table::CrossShardTransfer| {
            crossings.initiators().name(open.initiator_index()).to_owned()
        };
        crossings.by_id().map(name).collect::<Vec<_>>()
    };
    assert_eq!(names(restored), names(environment.shard_books(1).cross_shard_transfers()));
    let legs: Vec<Transfer> =
        environment.shard_books(1).cross_shard_transfers().by_id().map(|open| open.transfer).collect();
    let decisions = environment.apply(2, kind::APPLY_LEG_ON_TARGET, &steps::encode_step((1, 2), &legs));
    environment.apply(1, kind::DECIDE_ON_SOURCE, &decisions);
    let book = environment.shard_books(1).shard().book();
    for (id, name) in [(80, "person/clerk-1"), (81, ""), (82, "person/clerk-2")] {
        let record = book.journal_tail().find(TransferId::new(id)).unwrap();
        let number = book.tail_number_at_timestamp(record.timestamp).unwrap();
        assert_eq!(book.tail_caller_before(number).as_deref(), Some(name));
    }
}
