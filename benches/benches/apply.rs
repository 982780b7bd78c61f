//! Measures how many transfers per second one core can post to the book, with all checks and no disk writes.
//!
//! Batches of 8,189 transfers between uniformly chosen accounts. Full chunks are discarded immediately, as if
//! sealed. `earning` measures the extra cost when both accounts earn interest.

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::{IdScheme, WorkloadRng, account_id, build_account, random_transfers};
use fen_book::agreement::command::{
    AGREEMENT_OPERATIONS_MAX, AgreementAction, AgreementCommand, AgreementOperation,
};
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_book::{
    Account, Behaviour, Book, BusinessDate, Command, EVENTS_MAX, Prefetch, Reply, Timestamp, Transfer,
};
use fen_deposits::{AnnualRate, DepositTerms};
use fen_terms::Day;

fn book_with_accounts(accounts: u64) -> (Book, u64) {
    let mut book = Book::new();
    let mut clock = 1_000_000_000u64;
    let all: Vec<Account> = (0..accounts).map(build_account).collect();
    for batch in all.chunks(EVENTS_MAX) {
        clock += batch.len() as u64;
        book.apply(&Command::CreateAccounts(batch), Timestamp::new(clock), &Prefetch::empty());
    }
    (book, clock)
}

fn bench_transfer_posting(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("apply");
    group.throughput(Throughput::Elements(EVENTS_MAX as u64)).sample_size(50);
    for accounts in [10_000u64, 1_000_000, 10_000_000] {
        for ids in [IdScheme::Time, IdScheme::Random] {
            let (mut book, mut clock) = book_with_accounts(accounts);
            let mut random = WorkloadRng::new(7);
            let mut next_id = 1u128;
            let name = BenchmarkId::new(format!("{ids:?}-ids"), accounts);
            group.bench_function(name, |bencher| {
                bencher.iter_batched(
                    || {
                        next_id += EVENTS_MAX as u128;
                        random_transfers(&mut random, next_id, EVENTS_MAX, accounts, ids)
                    },
                    |batch| clock = post_batch(&mut book, &batch, clock),
                    criterion::BatchSize::LargeInput,
                );
            });
        }
    }
    group.finish();
}

/// Opens a deposit on every account, so that all earn interest from the first day.
fn open_deposits(book: &mut Book, mut clock: u64, accounts: u64) -> u64 {
    let product = DepositProduct {
        id: 201,
        ledger: build_account(0).ledger,
        terms: DepositTerms::simple(AnnualRate::parse("3.65").expect("a rate")),
        charges: Charges::default(),
        dormant_after: 0,
    };
    let mut apply_agreement = |command: AgreementCommand| {
        let body = command.encode();
        let command = Command::Agreements(&body);
        clock += command.timestamp_count() as u64;
        book.apply(&command, Timestamp::new(clock), &Prefetch::empty());
    };
    apply_agreement(AgreementCommand::PutProduct(Box::new(product)));
    let first = BusinessDate::new(Day::from_ymd(2026, 1, 1).expect("a day").number());
    let order = |number: &u64| AgreementOperation {
        account_id: account_id(*number),
        effective_on: first,
        act: AgreementAction::OpenDeposit { product_id: 201, renews: false },
    };
    let numbers: Vec<u64> = (0..accounts).collect();
    for chunk in numbers.chunks(AGREEMENT_OPERATIONS_MAX) {
        apply_agreement(AgreementCommand::Orders(chunk.iter().map(order).collect()));
    }
    clock
}

fn bench_interest_bearing_transfers(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("earning");
    group.throughput(Throughput::Elements(EVENTS_MAX as u64)).sample_size(50);
    for accounts in [10_000u64, 1_000_000] {
        for earns in [false, true] {
            let (mut book, mut clock) = book_with_accounts(accounts);
            book.set_behaviour_version(Behaviour::NEWEST);
            clock = open_deposits(&mut book, clock, if earns { accounts } else { 1 });
            let (mut random, mut next_id) = (WorkloadRng::new(7), 1u128);
            let name = BenchmarkId::new(if earns { "both earn" } else { "plain" }, accounts);
            group.bench_function(name, |bencher| {
                bencher.iter_batched(
                    || {
                        next_id += EVENTS_MAX as u128;
                        random_transfers(&mut random, next_id, EVENTS_MAX, accounts, IdScheme::Time)
                    },
                    |batch| clock = post_batch(&mut book, &batch, clock),
                    criterion::BatchSize::LargeInput,
                );
            });
        }
    }
    group.finish();
}

fn post_batch(book: &mut Book, batch: &[Transfer], clock: u64) -> u64 {
    let clock = clock + batch.len() as u64;
    let reply = book.apply(&Command::CreateTransfers(batch), Timestamp::new(clock), &Prefetch::empty());
    assert!(matches!(reply, Reply::Transfers(_)));
    let full: Vec<u32> = book.journal_tail().full_chunks().map(|chunk| chunk.number).collect();
    for number in full {
        book.evict_sealed_chunk(number);
    }
    clock
}

criterion_group!(benches, bench_transfer_posting, bench_interest_bearing_transfers);
criterion_main!(benches);
