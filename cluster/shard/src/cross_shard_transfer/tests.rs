//! Tests with three shards' ledgers, in which the steps between them are delayed, lost, duplicated and
//! reordered.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use super::steps::{self, EventDisposition, LegDecision, LegEnd};
use super::table::{CrossShardStage, CrossShardTable, OpenTransfers};
use crate::books::ShardLedger;
use crate::kind;
use bytes::Bytes;
use fen_api::records;
use fen_book::clearing::{Step, clearing_account, step_id, to_submitted_transfer};
use fen_book::command::kind as book_kind;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Code, CreateTransferStatus as Status, LedgerCode,
    TimeoutSeconds, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_ledger::shard::Shard;
use fen_store::checkpoint::PageStore;
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::journal::Journal;
use proptest::prelude::*;
use std::path::Path;
use std::sync::Arc;
use zerocopy::IntoBytes;

mod cuts;
mod decisions;
mod limits;
mod payments;
mod plain_payments;
mod ranges;
mod summaries;

const CNY_LEDGER: LedgerCode = LedgerCode::new(156);
const USD_LEDGER: LedgerCode = LedgerCode::new(840);
const SHARD_COUNT: u32 = 3;
const CUSTOMERS_PER_SHARD: u32 = 4;
const SECOND_NS: u64 = 1_000_000_000;

/// Passes aligned bytes to the ledger, as the state machine does.
fn with_aligned_bytes(body: &[u8], apply: impl FnOnce(&[u8]) -> Bytes) -> Bytes {
    let mut buffer = vec![0_u128; body.len().div_ceil(16)];
    buffer.as_mut_bytes()[..body.len()].copy_from_slice(body);
    apply(&buffer.as_bytes()[..body.len()])
}

struct CrossShardFixture {
    shard_ledgers: Vec<ShardLedger>,
    now: u64,
    /// Step responses that are still to be delivered or redelivered.
    responses_to_deliver: Vec<(u32, Bytes)>,
}

/// Returns the account of customer `number` on a shard. Each shard's last customer uses a different currency.
fn customer_account_id(shard: u32, number: u32) -> AccountId {
    AccountId::new((u128::from(shard) << 64) | (u128::from(number) + 1))
}

const BANK_ACCOUNT: AccountId = AccountId::new((u64::MAX as u128) << 64 | 1);

impl CrossShardFixture {
    fn new() -> Self {
        let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
        let books = |number: u32| {
            let directory = number.to_string();
            let store = PageStore::open(disk.clone(), &Path::new(&directory).join("checkpoint")).unwrap();
            let journal =
                Arc::new(Journal::open(disk.clone(), &Path::new(&directory).join("journal")).unwrap());
            ShardLedger::new(
                number,
                Shard::restore(&store, journal).unwrap(),
                CrossShardTable::default(),
                None,
            )
        };
        for number in 1..=SHARD_COUNT {
            for name in ["checkpoint", "journal"] {
                disk.create_dir(&Path::new(&number.to_string()).join(name)).unwrap();
            }
        }
        let mut environment = Self {
            shard_ledgers: (1..=SHARD_COUNT).map(books).collect(),
            now: SECOND_NS,
            responses_to_deliver: Vec::new(),
        };
        for shard in 1..=SHARD_COUNT {
            let account =
                |id, ledger, flags| Account { id, ledger, code: Code::new(1), flags, ..Account::default() };
            let mut accounts = vec![account(BANK_ACCOUNT, CNY_LEDGER, AccountFlags::NONE)];
            for number in 0..CUSTOMERS_PER_SHARD {
                let ledger = if number + 1 == CUSTOMERS_PER_SHARD { USD_LEDGER } else { CNY_LEDGER };
                accounts.push(account(
                    customer_account_id(shard, number),
                    ledger,
                    AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
                ));
            }
            environment.apply(shard, book_kind::CREATE_ACCOUNTS, accounts.as_bytes());
            let pay = |number| {
                sample_transfer(
                    u128::from(shard * 10 + number),
                    BANK_ACCOUNT,
                    customer_account_id(shard, number),
                    1_000,
                )
            };
            let funds: Vec<Transfer> = (0..CUSTOMERS_PER_SHARD - 1).map(pay).collect();
            environment.apply(shard, book_kind::CREATE_TRANSFERS, funds.as_bytes());
        }
        environment
    }

    /// Creates an environment with the newest behaviour version.
    fn with_newest_behaviour() -> Self {
        let mut environment = Self::new();
        (1..=SHARD_COUNT).for_each(|shard| environment.set_behaviour_version(shard, Behaviour::NEWEST));
        environment
    }

    fn set_behaviour_version(&mut self, shard: u32, version: Behaviour) {
        self.apply(shard, kind::ACTIVATE_BEHAVIOUR, &version.get().to_le_bytes());
    }

    fn shard_books(&self, shard: u32) -> &ShardLedger {
        &self.shard_ledgers[shard as usize - 1]
    }

    fn apply(&mut self, shard: u32, number: u16, body: &[u8]) -> Bytes {
        let (now, books) = (self.now, &mut self.shard_ledgers[shard as usize - 1]);
        with_aligned_bytes(body, |body| books.apply(now, number, body).unwrap().unwrap())
    }

    fn reserve_on_source(&mut self, shard: u32, events: &[Transfer]) -> Vec<(Status, EventDisposition)> {
        let response = self.apply(shard, kind::RESERVE_ON_SOURCE, events.as_bytes());
        let results = steps::decode_step_results(&response).unwrap().into_iter();
        results.map(|(result, progress)| (Status::from_number(result.status).unwrap(), progress)).collect()
    }

    /// Runs the next step of one cross-shard transfer. Its response is delivered, saved for later, or both.
    fn run_next_step(&mut self, source: u32, index: usize, delivery: u32) {
        let due = self.shard_books(source).due_transfers_after(0, 100);
        let Some((_, entry)) = due.get(index % due.len().max(1)).copied() else { return };
        if entry.stage() == CrossShardStage::AwaitingTargetDecision {
            let legs = steps::encode_step((source, entry.target_shard), &[entry.transfer]);
            let decisions = self.apply(entry.target_shard, kind::APPLY_LEG_ON_TARGET, &legs);
            if delivery.is_multiple_of(2) {
                self.apply(source, kind::DECIDE_ON_SOURCE, &decisions);
            }
            if delivery.is_multiple_of(3) {
                self.responses_to_deliver.push((source, decisions));
            }
            return;
        }
        let end = match entry.stage() {
            CrossShardStage::Posting => LegEnd::post(entry.transfer.id, entry.posted_amount_or_initiator),
            CrossShardStage::AwaitingTargetDecision
            | CrossShardStage::ReservedOnBothShards
            | CrossShardStage::Voiding => LegEnd::void(entry.transfer.id),
        };
        let response = self.apply(
            entry.target_shard,
            kind::END_LEG_ON_TARGET,
            &steps::encode_step((source, entry.target_shard), &[end]),
        );
        let result = records::unpack_results(&response).unwrap()[0];
        let status = Status::from_number(result.status).unwrap();
        assert!(matches!(status, Status::Created | Status::Exists), "ending a leg succeeds: {status}");
        if delivery.is_multiple_of(2) {
            self.apply(source, kind::RECORD_LEG_END_ON_SOURCE, entry.transfer.id.as_bytes());
        }
    }

    fn redeliver_decisions(&mut self, index: usize) {
        if let Some((source, decisions)) =
            self.responses_to_deliver.get(index % self.responses_to_deliver.len().max(1)).cloned()
        {
            self.apply(source, kind::DECIDE_ON_SOURCE, &decisions);
        }
    }

    /// Runs steps until none is pending.
    fn run_pending_steps(&mut self) {
        for index in 0..self.responses_to_deliver.len() {
            self.redeliver_decisions(index);
        }
        for source in 1..=SHARD_COUNT {
            while !self.shard_books(source).due_transfers_after(0, 1).is_empty() {
                self.run_next_step(source, 0, 0);
            }
        }
    }

    fn find_transfer_record(&self, shard: u32, id: TransferId) -> Option<Transfer> {
        self.shard_books(shard).shard().find_record(id).unwrap().filter(Transfer::is_money_transfer)
    }

    /// Asserts that debits equal credits on every shard, the clearing accounts net to zero, and payees
    /// received what payers sent.
    fn assert_balanced(&self, sent: &[(u32, u32, Transfer)]) {
        for books in &self.shard_ledgers {
            assert_eq!(books.shard().audit().faults, Vec::<String>::new());
            assert!(books.cross_shard_transfers().is_empty());
        }
        for (source, target) in
            (1..=SHARD_COUNT).flat_map(|one| (1..=SHARD_COUNT).map(move |other| (one, other)))
        {
            for ledger in [CNY_LEDGER, USD_LEDGER] {
                let Some(id) = clearing_account(source, target, ledger) else { continue };
                let part = |shard| self.shard_books(shard).shard().book().account(id).unwrap_or_default();
                let (on_target, on_source) = (part(target), part(source));
                assert_eq!(on_source.credits_posted, on_target.debits_posted, "{source} to {target}");
                for account in [on_source, on_target] {
                    assert_eq!(
                        (account.credits_pending, account.debits_pending),
                        (Amount::ZERO, Amount::ZERO)
                    );
                }
            }
        }
        for (source, target, transfer) in sent {
            let [paid, arrived] = [*source, *target].map(|shard| {
                let record = self.find_transfer_record(shard, transfer.id);
                record.filter(|record| record.flags.intersects(TransferFlags::CROSS_SHARD))
            });
            if paid.is_some() || arrived.is_some() {
                let normalized = |record: Option<Transfer>| {
                    record.map(|record| Transfer {
                        timestamp: Timestamp::ZERO,
                        ..to_submitted_transfer(&record)
                    })
                };
                assert_eq!(normalized(paid), normalized(arrived), "a payment is the same on both sides");
                continue;
            }
            let Some(hold) = self.find_transfer_record(*source, transfer.id) else { continue };
            let leg = self.find_transfer_record(*target, step_id(transfer.id, Step::Leg));
            let settled = self.find_transfer_record(*source, step_id(transfer.id, Step::Settle));
            let ended = self.find_transfer_record(*target, step_id(transfer.id, Step::LegEnd));
            let posts = |record: Option<Transfer>| {
                let posts =
                    record.filter(|record| record.flags.contains(TransferFlags::POST_PENDING_TRANSFER));
                posts.map(|record| record.amount)
            };
            match leg {
                None => {
                    let released =
                        self.shard_books(*source).shard().book().journal_tail().resolution(hold.id).copied();
                    assert!(
                        released.is_some() && posts(released).is_none(),
                        "rejected: the payer's funds are released"
                    );
                }
                Some(leg) if leg.flags.contains(TransferFlags::PENDING) => {
                    let resolution =
                        self.shard_books(*source).shard().book().journal_tail().resolution(hold.id).copied();
                    assert_eq!(posts(resolution), posts(ended), "both ends of a reservation agree");
                }
                Some(leg) => assert_eq!(
                    posts(settled),
                    Some(leg.amount),
                    "posted once, with the same amount on both sides"
                ),
            }
        }
    }
}

fn sample_transfer(id: u128, debit: AccountId, credit: AccountId, amount: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: debit,
        credit_account_id: credit,
        amount: Amount::new(amount),
        ledger: CNY_LEDGER,
        code: Code::new(1),
        ..Transfer::default()
    }
}

fn with_flags(flags: TransferFlags, transfer: Transfer) -> Transfer {
    Transfer { flags, ..transfer }
}

/// A `SplitMix` generator, which is random enough for these scenarios.
fn next_random(seed: &mut u64) -> u32 {
    *seed = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut bits = *seed;
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    u32::try_from((bits ^ (bits >> 31)) >> 33).unwrap()
}

/// Generates a random cross-shard transfer.
fn random_transfer(seed: &mut u64, id: u128) -> (u32, u32, Transfer) {
    let source = next_random(seed) % SHARD_COUNT + 1;
    let target = (source + next_random(seed) % (SHARD_COUNT - 1)) % SHARD_COUNT + 1;
    // Sometimes picks a mismatched currency or a missing account.
    let (payer, payee) =
        (next_random(seed) % CUSTOMERS_PER_SHARD, next_random(seed) % (CUSTOMERS_PER_SHARD + 1));
    let flags = match next_random(seed) % 8 {
        0..=2 => TransferFlags::PENDING,
        3 => TransferFlags::BALANCING_DEBIT,
        4 => TransferFlags::PENDING.with(TransferFlags::CLOSING_CREDIT),
        5 => TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT),
        _plain => TransferFlags::NONE,
    };
    let amount = u128::from(next_random(seed) % 700);
    let transfer =
        sample_transfer(id, customer_account_id(source, payer), customer_account_id(target, payee), amount);
    let reserves = flags.contains(TransferFlags::PENDING);
    let timeout = TimeoutSeconds::new(if reserves { next_random(seed) % 3 } else { 0 });
    (source, target, Transfer { timeout, ..with_flags(flags, transfer) })
}

fn run_scenario(mut seed: u64) {
    let mut environment = CrossShardFixture::new();
    let mut sent: Vec<(u32, u32, Transfer)> = Vec::new();
    let mut end_id = 1 << 100;
    // Some scenarios start with an earlier behaviour version and upgrade one shard after another.
    let upgrade_at = if next_random(&mut seed).is_multiple_of(2) { 0 } else { next_random(&mut seed) % 40 };
    for event in 0..120 {
        environment.now += u64::from(next_random(&mut seed)) % SECOND_NS;
        for shard in (1..=SHARD_COUNT).filter(|shard| event == upgrade_at + 9 * (shard - 1)) {
            environment.set_behaviour_version(shard, Behaviour::NEWEST);
        }
        match next_random(&mut seed) % 8 {
            0..=2 => {
                let retry = sent.get(next_random(&mut seed) as usize % (sent.len() + 3)).copied();
                let (source, target, transfer) = retry.unwrap_or_else(|| {
                    let generated = random_transfer(&mut seed, 1_000 + sent.len() as u128);
                    sent.push(generated);
                    generated
                });
                environment.reserve_on_source(source, &[steps::mark_cross_shard(&transfer, target)]);
            }
            3 => {
                let Some((source, _, transfer)) =
                    sent.get(next_random(&mut seed) as usize % (sent.len() + 1)).copied()
                else {
                    continue;
                };
                end_id += 1;
                let posts = next_random(&mut seed).is_multiple_of(2);
                let (flags, amount) = if posts {
                    (
                        TransferFlags::POST_PENDING_TRANSFER,
                        u128::from(next_random(&mut seed)) % (transfer.amount.get() + 1),
                    )
                } else {
                    (TransferFlags::VOID_PENDING_TRANSFER, 0)
                };
                let credit = if next_random(&mut seed).is_multiple_of(2) {
                    AccountId::ZERO
                } else {
                    transfer.credit_account_id
                };
                let end = Transfer {
                    pending_id: transfer.id,
                    ..sample_transfer(end_id, transfer.debit_account_id, credit, amount)
                };
                environment.reserve_on_source(source, &[with_flags(flags, end)]);
            }
            4 => environment.redeliver_decisions(next_random(&mut seed) as usize),
            5 => {
                let shard = next_random(&mut seed) % SHARD_COUNT + 1;
                environment.apply(shard, book_kind::PULSE, &[]);
            }
            _step => {
                let (source, index, delivery) = (
                    next_random(&mut seed) % SHARD_COUNT + 1,
                    next_random(&mut seed),
                    next_random(&mut seed),
                );
                environment.run_next_step(source, index as usize, delivery);
            }
        }
        for shard in 1..=SHARD_COUNT {
            summaries::assert_summaries_match_scan(environment.shard_books(shard));
        }
    }
    environment.run_pending_steps();
    for source in 1..=SHARD_COUNT {
        let open: Vec<Transfer> = environment
            .shard_books(source)
            .cross_shard_transfers()
            .by_id()
            .map(|open| open.transfer)
            .collect();
        for transfer in open {
            end_id += 1;
            let void =
                Transfer { pending_id: transfer.id, id: TransferId::new(end_id), ..Transfer::default() };
            let results = environment
                .reserve_on_source(source, &[with_flags(TransferFlags::VOID_PENDING_TRANSFER, void)]);
            assert!(matches!(results[0].0, Status::Created | Status::PendingTransferExpired), "{results:?}");
        }
    }
    environment.run_pending_steps();
    environment.assert_balanced(&sent);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]
    #[test]
    fn reordered_and_duplicated_steps_move_money_once(seed: u64) {
        run_scenario(seed);
    }
}

fn run_to_decision(
    environment: &mut CrossShardFixture,
    source: u32,
    target: u32,
    transfer: Transfer,
) -> Status {
    let first = environment.reserve_on_source(source, &[steps::mark_cross_shard(&transfer, target)])[0];
    if first.1 == EventDisposition::Final {
        return first.0;
    }
    let entry = environment.shard_books(source).cross_shard_transfers().get(transfer.id).unwrap();
    let decisions = environment.apply(
        target,
        kind::APPLY_LEG_ON_TARGET,
        &steps::encode_step((source, entry.target_shard), &[entry.transfer]),
    );
    let response = environment.apply(source, kind::DECIDE_ON_SOURCE, &decisions);
    Status::from_number(steps::decode_step_results(&response).unwrap()[0].0.status).unwrap()
}

#[test]
fn rejections_match_local_statuses_and_are_final() {
    let mut environment = CrossShardFixture::new();
    let (anna, bea) = (customer_account_id(1, 0), customer_account_id(2, 0));
    let missing = customer_account_id(2, CUSTOMERS_PER_SHARD + 7);
    let cases = [
        (sample_transfer(101, anna, bea, 2_000), Status::ExceedsCredits),
        (sample_transfer(102, anna, missing, 10), Status::CreditAccountNotFound),
        (
            sample_transfer(103, customer_account_id(1, CUSTOMERS_PER_SHARD + 7), bea, 10),
            Status::DebitAccountNotFound,
        ),
        (
            sample_transfer(104, anna, customer_account_id(2, CUSTOMERS_PER_SHARD - 1), 10),
            Status::AccountsMustHaveTheSameLedger,
        ),
        (
            sample_transfer(105, customer_account_id(1, CUSTOMERS_PER_SHARD - 1), bea, 10),
            Status::AccountsMustHaveTheSameLedger,
        ),
        (
            Transfer { timeout: TimeoutSeconds::new(1), ..sample_transfer(106, anna, bea, 1) },
            Status::TimeoutReservedForPendingTransfer,
        ),
        (
            with_flags(TransferFlags::CLOSING_DEBIT, sample_transfer(107, anna, bea, 1)),
            Status::ClosingTransferMustBePending,
        ),
        (
            Transfer { ledger: LedgerCode::ZERO, ..sample_transfer(108, anna, bea, 1) },
            Status::LedgerMustNotBeZero,
        ),
        (Transfer { code: Code::ZERO, ..sample_transfer(109, anna, bea, 1) }, Status::CodeMustNotBeZero),
        (sample_transfer(110, anna, bea, 100), Status::Created),
    ];
    for (transfer, status) in cases {
        assert_eq!(run_to_decision(&mut environment, 1, 2, transfer), status);
        let retry = environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)])[0];
        let recorded =
            environment.shard_books(2).leg_decision(transfer.id, step_id(transfer.id, Step::Leg)).unwrap();
        if status == Status::Created {
            assert_eq!(retry, (Status::Exists, EventDisposition::AlreadyDecided));
            // The payee has moved in the meantime.
            assert_eq!(environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 3)])[0], retry);
            let more = Transfer { amount: Amount::new(111), ..transfer };
            let more = environment.reserve_on_source(1, &[steps::mark_cross_shard(&more, 3)])[0];
            assert_eq!(more, (Status::ExistsWithDifferentAmount, EventDisposition::Final));
        } else if let Some(recorded) = recorded {
            assert_eq!(retry, (Status::Exists, EventDisposition::AlreadyDecided));
            assert_eq!(recorded.status(), Some(status), "the target shard stores the rejection reason");
        } else {
            let expected = if status.burns_id() { Status::IdAlreadyFailed } else { status };
            assert_eq!(retry, (expected, EventDisposition::Final));
        }
    }
    // Opening the account afterwards does not change the rejection.
    let account = Account { id: missing, ledger: CNY_LEDGER, code: Code::new(1), ..Account::default() };
    environment.apply(2, book_kind::CREATE_ACCOUNTS, account.as_bytes());
    let stale = Transfer { timestamp: Timestamp::new(5), ..sample_transfer(102, anna, missing, 10) };
    let decision = environment.apply(2, kind::APPLY_LEG_ON_TARGET, &steps::encode_step((1, 2), &[stale]));
    let decision = steps::copy_unaligned_records::<LegDecision>(&decision).unwrap()[0];
    assert_eq!(decision.status(), Some(Status::CreditAccountNotFound));
    let (payer, payee) = (
        environment.shard_books(1).shard().book().account(anna),
        environment.shard_books(2).shard().book().account(bea),
    );
    assert_eq!((payer.unwrap().debits_posted.get(), payee.unwrap().credits_posted.get()), (100, 1_100));
}

#[test]
fn reservation_is_held_and_ended_on_both_shards() {
    let mut environment = CrossShardFixture::new();
    let (anna, bea) = (customer_account_id(1, 0), customer_account_id(2, 0));
    let pending = with_flags(TransferFlags::PENDING, sample_transfer(1, anna, bea, 400));
    let end = |id, flags, amount| {
        with_flags(
            flags,
            Transfer { pending_id: TransferId::new(1), ..sample_transfer(id, anna, bea, amount) },
        )
    };
    // A post in the same batch as its reservation waits for it.
    let post = end(2, TransferFlags::POST_PENDING_TRANSFER, 150);
    let progress: Vec<EventDisposition> = environment
        .reserve_on_source(1, &[steps::mark_cross_shard(&pending, 2), post])
        .into_iter()
        .map(|(_, progress)| progress)
        .collect();
    assert_eq!(progress, [EventDisposition::InFlight, EventDisposition::RetryAfterDecision]);
    assert_eq!(run_to_decision(&mut environment, 1, 2, pending), Status::Created);
    let reserved = |environment: &CrossShardFixture| {
        let (payer, payee) = (
            environment.shard_books(1).shard().book().account(anna),
            environment.shard_books(2).shard().book().account(bea),
        );
        (payer.unwrap().debits_pending.get(), payee.unwrap().credits_pending.get())
    };
    assert_eq!(reserved(&environment), (400, 400));
    let too_much = end(3, TransferFlags::POST_PENDING_TRANSFER, 401);
    assert_eq!(
        environment.reserve_on_source(1, &[too_much])[0],
        (Status::ExceedsPendingTransferAmount, EventDisposition::Final)
    );
    assert_eq!(environment.reserve_on_source(1, &[post])[0], (Status::Created, EventDisposition::InFlight));
    assert_eq!(
        environment.reserve_on_source(1, &[post])[0],
        (Status::Exists, EventDisposition::AlreadyInFlight)
    );
    environment.run_pending_steps();
    assert_eq!(reserved(&environment), (0, 0));
    assert_eq!(environment.shard_books(2).shard().book().account(bea).unwrap().credits_posted.get(), 1_150);
    let late = end(4, TransferFlags::VOID_PENDING_TRANSFER, 0);
    assert_eq!(
        environment.reserve_on_source(1, &[late])[0],
        (Status::PendingTransferAlreadyPosted, EventDisposition::Final)
    );
    environment.assert_balanced(&[(1, 2, pending)]);
}

#[test]
fn reserve_and_void_batch_can_be_retried_at_any_stage() {
    let mut environment = CrossShardFixture::new();
    let hold = steps::mark_cross_shard(
        &with_flags(
            TransferFlags::PENDING,
            sample_transfer(900, customer_account_id(1, 0), customer_account_id(2, 0), 100),
        ),
        2,
    );
    let unfunded = steps::mark_cross_shard(
        &with_flags(
            TransferFlags::PENDING,
            sample_transfer(910, customer_account_id(1, 0), customer_account_id(2, 0), 100_000),
        ),
        2,
    );
    let end = |id, pending_id| Transfer {
        id: TransferId::new(id),
        pending_id: TransferId::new(pending_id),
        flags: TransferFlags::VOID_PENDING_TRANSFER,
        ..Transfer::default()
    };
    let (void, void_unfunded) = (end(901, 900), end(911, 910));
    let retry_later = (Status::PendingTransferNotFound, EventDisposition::RetryAfterDecision);
    let retry_now = (Status::PendingTransferNotFound, EventDisposition::RetryNow);
    assert_eq!(
        environment.reserve_on_source(1, &[hold, void]),
        [(Status::Created, EventDisposition::InFlight), retry_later]
    );
    assert_eq!(
        environment.reserve_on_source(1, &[hold, void]),
        [(Status::Exists, EventDisposition::AlreadyInFlight), retry_later]
    );
    // A transfer that the payer's shard rejects will never be decided.
    assert_eq!(
        environment.reserve_on_source(1, &[unfunded, void_unfunded]),
        [(Status::ExceedsCredits, EventDisposition::Final), retry_now]
    );
    assert_eq!(
        environment.reserve_on_source(1, &[void_unfunded]),
        [(Status::PendingTransferNotFound, EventDisposition::Final)]
    );
    environment.run_pending_steps();
    // The transfer is now reserved on both sides, for every caller.
    assert_eq!(
        environment.reserve_on_source(1, &[hold, void]),
        [(Status::Exists, EventDisposition::Final), retry_now]
    );
    assert_eq!(environment.reserve_on_source(1, &[void]), [(Status::Created, EventDisposition::InFlight)]);
    environment.run_pending_steps();
    assert_eq!(
        environment.reserve_on_source(1, &[hold, void]),
        [(Status::Exists, EventDisposition::AlreadyDecided), retry_now]
    );
    assert_eq!(environment.reserve_on_source(1, &[void]), [(Status::Exists, EventDisposition::Final)]);
}

#[test]
fn balancing_transfer_is_limited_by_both_sides() {
    let mut environment = CrossShardFixture::new();
    let (anna, bea) = (customer_account_id(1, 0), customer_account_id(2, 0));
    let all = with_flags(TransferFlags::BALANCING_DEBIT, sample_transfer(1, anna, bea, u128::MAX));
    assert_eq!(run_to_decision(&mut environment, 1, 2, all), Status::Created);
    assert_eq!(environment.shard_books(1).shard().book().account(anna).unwrap().debits_posted.get(), 1_000);
    // Bea has 2,000 in credits and no debits, so a balancing credit moves nothing.
    let carla = customer_account_id(1, 1);
    let none = with_flags(TransferFlags::BALANCING_CREDIT, sample_transfer(2, carla, bea, 300));
    assert_eq!(run_to_decision(&mut environment, 1, 2, none), Status::Created);
    let account = environment.shard_books(1).shard().book().account(carla).unwrap();
    assert_eq!((account.debits_posted.get(), account.debits_pending.get()), (0, 0));
    environment.assert_balanced(&[(1, 2, all), (1, 2, none)]);
}

#[test]
fn table_round_trips_through_pages() {
    let mut environment = CrossShardFixture::new();
    for id in 0..900_u128 {
        let transfer = with_flags(
            TransferFlags::PENDING,
            sample_transfer(1_000 + id, customer_account_id(1, 0), customer_account_id(2, 0), 1),
        );
        let transfer = Transfer { timeout: TimeoutSeconds::new(u32::try_from(id).unwrap()), ..transfer };
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)]);
        if id.is_multiple_of(2) {
            environment.run_next_step(1, 0, 2);
        }
    }
    let crossings = environment.shard_books(1).cross_shard_transfers();
    let mut restored = CrossShardTable::default();
    for page in crossings.to_checkpoint_pages() {
        restored.restore(&page).unwrap();
    }
    let restored = OpenTransfers::new(&restored, environment.shard_books(1).shard().book());
    assert!(crossings.by_id().eq(restored.by_id()));
    assert_eq!(crossings.due_after(0).count(), restored.due_after(0).count());
    assert!(crossings.to_checkpoint_pages().len() > 2);
    for (index, byte) in [(0, 0xff), (160 + 16 - 4, 9)] {
        let mut page = crossings.to_checkpoint_pages().remove(0);
        page[index] = byte;
        page[index + 1] = byte;
        assert!(CrossShardTable::default().restore(&page).is_err(), "byte {index}");
    }
}

/// A client has already used the ids that the steps would get.
#[test]
fn payment_completes_when_step_ids_are_taken() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    let (anna, bea) = (customer_account_id(1, 0), customer_account_id(2, 0));
    let occupy_step_ids = |environment: &mut CrossShardFixture, shard, pending_id: u128, step| {
        let id = step_id(TransferId::new(pending_id), step);
        for id in [id, step_id(id, step)] {
            let local =
                sample_transfer(id.get(), customer_account_id(shard, 1), customer_account_id(shard, 2), 1);
            assert_eq!(
                environment.reserve_on_source(shard, &[local]),
                [(Status::Created, EventDisposition::Final)]
            );
        }
    };
    occupy_step_ids(&mut environment, 1, 71, Step::Settle);
    assert_eq!(run_to_decision(&mut environment, 1, 2, sample_transfer(71, anna, bea, 100)), Status::Created);
    // The id for the incoming leg is taken on the payee's shard, so the payer's funds are released.
    let local = sample_transfer(72, customer_account_id(2, 1), customer_account_id(2, 2), 1);
    assert_eq!(environment.reserve_on_source(2, &[local]), [(Status::Created, EventDisposition::Final)]);
    let rejected = run_to_decision(&mut environment, 1, 2, sample_transfer(72, anna, bea, 10));
    assert!(rejected.means_id_is_used(), "{rejected}");
    // The ids are taken while the reservation is open.
    let pending = with_flags(TransferFlags::PENDING, sample_transfer(73, anna, bea, 400));
    assert_eq!(run_to_decision(&mut environment, 1, 2, pending), Status::Created);
    occupy_step_ids(&mut environment, 1, 73, Step::Settle);
    occupy_step_ids(&mut environment, 2, 73, Step::LegEnd);
    let post = Transfer { pending_id: TransferId::new(73), ..sample_transfer(74, anna, bea, 150) };
    environment.reserve_on_source(1, &[with_flags(TransferFlags::POST_PENDING_TRANSFER, post)]);
    environment.run_pending_steps();
    let account = |shard, id| environment.shard_books(shard).shard().book().account(id).unwrap();
    let (payer, payee) = (account(1, anna), account(2, bea));
    assert_eq!((payer.debits_posted.get(), payer.debits_pending.get()), (250, 0));
    assert_eq!((payee.credits_posted.get(), payee.credits_pending.get()), (1_250, 0));
    environment.assert_balanced(&[]);
}
