//! Compares the loop for cross-shard payment steps with the general one, which commands with receipts still use.

use crate::common::InMemoryCheckpoint;
use fen_book::clearing::{clearing_account, incoming_leg, outgoing_reservation};
use fen_book::prefetch::Prefetch;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, Code, Command, CreateTransferStatus as Status,
    CrossShardFacts, LedgerCode, Reply, Timestamp, TimestampedStatus, Transfer, TransferFlags, TransferId,
};
use proptest::prelude::*;
use proptest::sample::select;

const LEDGER: LedgerCode = LedgerCode::new(156);
/// Shards 2 and 34 share an entry of the loop's cache, and shard 5 has no clearing accounts.
const OTHER_SHARDS: [u32; 6] = [2, 2, 3, 34, 34, 5];

fn customer(number: u128) -> AccountId {
    AccountId::new(number << 64 | 1)
}

/// Customers 1 and 2 have no limit, 3 and 4 have one on each side, 5 has another currency, and 6 does not exist.
fn book_with_accounts() -> Book {
    let account = |id, ledger, flags| Account { id, ledger, flags, code: Code::new(1), ..Account::default() };
    let mut accounts = vec![
        account(customer(1), LEDGER, AccountFlags::NONE),
        account(customer(2), LEDGER, AccountFlags::NONE),
        account(customer(3), LEDGER, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
        account(customer(4), LEDGER, AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS),
        account(customer(5), LedgerCode::new(840), AccountFlags::NONE),
    ];
    for (source, target) in [2, 3, 34].into_iter().flat_map(|other| [(1, other), (other, 1)]) {
        accounts.push(account(clearing_account(source, target, LEDGER).unwrap(), LEDGER, AccountFlags::NONE));
    }
    let mut book = Book::new();
    book.set_behaviour_version(Behaviour::NEWEST);
    book.apply(&Command::CreateAccounts(&accounts), Timestamp::new(1_000), &Prefetch::empty());
    book
}

/// Outgoing, incoming and local transfers. Some reuse an id, overflow a balance, or have further flags or a timestamp.
fn event() -> impl Strategy<Value = Transfer> {
    let flags = prop_oneof![
        12 => Just(TransferFlags::NONE),
        3 => Just(TransferFlags::LINKED),
        1 => Just(TransferFlags::BALANCING_DEBIT),
    ];
    let amount = prop_oneof![40 => 0..50_u128, 1 => Just(u128::MAX / 2)];
    let accounts = (1..=6_u128, 1..=6_u128, select(&OTHER_SHARDS[..]));
    (0..400_u128, accounts, amount, flags, 0..5_u8, prop::bool::weighted(0.02)).prop_map(
        |(id, (payer, payee, shard), amount, flags, direction, has_timestamp)| {
            let request = Transfer {
                id: TransferId::new(id),
                debit_account_id: customer(payer),
                credit_account_id: customer(payee),
                amount: Amount::new(amount),
                ledger: LEDGER,
                code: Code::new(1),
                ..Transfer::default()
            };
            // The cluster never links a step.
            let step = Transfer { flags: flags.without(TransferFlags::LINKED), ..request };
            let event = match direction {
                0 | 1 => outgoing_reservation(&step, clearing_account(1, shard, LEDGER).unwrap()),
                2 | 3 => incoming_leg(&step, clearing_account(shard, 1, LEDGER).unwrap()),
                _ => Transfer { flags, ..request },
            };
            Transfer { timestamp: Timestamp::new(has_timestamp.into()), ..event }
        },
    )
}

fn apply(book: &mut Book, command: &Command<'_>, timestamp: u64) -> Vec<TimestampedStatus<Status>> {
    let facts = CrossShardFacts { allows_steps: true, ..CrossShardFacts::default() };
    let reply = book.apply_with_facts(command, Timestamp::new(timestamp), &Prefetch::empty(), &facts);
    if let Reply::Receipts(receipts) = reply {
        return receipts.iter().map(|receipt| receipt.outcome).collect();
    }
    let Reply::Transfers(outcomes) = reply else { panic!("unexpected reply") };
    outcomes
}

fn checkpoint_of(book: &mut Book) -> InMemoryCheckpoint {
    let mut checkpoint = InMemoryCheckpoint::default();
    checkpoint.checkpoint(book, 64);
    checkpoint
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn steps_have_the_same_results_as_in_the_general_loop(
        batches in prop::collection::vec(prop::collection::vec(event(), 1..90), 1..4),
    ) {
        let (mut book, mut reference) = (book_with_accounts(), book_with_accounts());
        for (events, second) in batches.iter().zip(1_u64..) {
            let timestamp = second * 1_000_000_000;
            prop_assert_eq!(
                apply(&mut book, &Command::CreateTransfers(events), timestamp),
                apply(&mut reference, &Command::CreateTransfersWithBalances(events), timestamp)
            );
        }
        prop_assert!(checkpoint_of(&mut book) == checkpoint_of(&mut reference));
    }
}
