//! The memory of a book's records before and after a split, on both sides. `FEN_SPLIT_CUSTOMERS` sets the size,
//! and `--nocapture` prints the figures.

use crate::against_model::Rng;
use crate::world::{CASH, CNY, LoanFixture, MICROLOAN, date, microloan, percent};
use fen_book::home::{SLOTS, Slots};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, OriginationData};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::{
    Account, AccountId, AccountSlot, Amount, Book, Code, Command, LoanNumber, Prefetch, ProductNumber,
    ShardSplitSide, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_terms::Rate;

/// The default number of customers: enough that the partly filled last pages have little effect on the figures.
const CUSTOMERS: u128 = 8_100;

fn customer(number: u128) -> AccountId {
    AccountId::new(number << 64 | 1)
}

fn apply(book: &mut Book, command: &Command<'_>) {
    let timestamp = book.clock().get() + u64::try_from(command.timestamp_count()).unwrap();
    book.apply(command, Timestamp::new(timestamp), &Prefetch::empty());
}

/// Builds a book of customers with random balances. The first `borrowers` of them have a loan.
fn bank(customers: u128, borrowers: u128) -> Book {
    let (mut book, mut rng) = (LoanFixture::new(&microloan()).book, Rng::new(1));
    let mut amount = || Amount::new(50_000 + u128::from(rng.below(10_000_000)));
    let terms = SpecifiedTerms {
        rate: Some(Rate::annual(percent("12"))),
        periods: Some(12),
        ..SpecifiedTerms::default()
    };
    for numbers in (10..customers).collect::<Vec<_>>().chunks(1_000) {
        let (mut accounts, mut transfers, mut loans) = (Vec::new(), Vec::new(), Vec::new());
        for number in numbers.iter().copied() {
            let (account_id, ledger, code) = (customer(number), CNY, Code::new(1));
            accounts.push(Account { id: account_id, ledger, code, ..Account::default() });
            transfers.push(Transfer {
                id: TransferId::new(number),
                debit_account_id: CASH,
                credit_account_id: account_id,
                amount: amount(),
                ledger,
                code,
                ..Transfer::default()
            });
            if number < borrowers {
                let (terms, facts) = (terms.clone(), OriginationData::default());
                let opening = Opening {
                    product_id: ProductNumber(MICROLOAN),
                    account_id,
                    amount: amount(),
                    terms,
                    facts,
                    merchant: None,
                };
                let (id, act) = (customers + number, LoanAction::Disburse(Box::new(opening)));
                loans.push(LoanOperation {
                    id,
                    loan_id: LoanNumber(number),
                    effective_on: date("2026-01-05"),
                    act,
                });
            }
        }
        apply(&mut book, &Command::CreateAccounts(&accounts));
        apply(&mut book, &Command::CreateTransfers(&transfers));
        if !loans.is_empty() {
            apply(&mut book, &Command::Loans(&LoanCommand::Orders(loans).encode()));
        }
    }
    assert_eq!(u128::try_from(book.loans().len()).unwrap(), borrowers.saturating_sub(10));
    book
}

/// Moves the upper half of the slots to the child.
fn split(book: &mut Book, side: ShardSplitSide) {
    let (mut staying, mut moving) = (Slots::NONE, Slots::NONE);
    (0..SLOTS / 2).for_each(|slot| staying.add(slot));
    (SLOTS / 2..SLOTS).for_each(|slot| moving.add(slot));
    book.split_loans(&moving, side);
    let served = if side == ShardSplitSide::Parent { staying } else { moving };
    book.set_visible_and_owned_slots(&served, &served);
    book.pack_customers_of_other_shards();
}

#[test]
fn each_shard_uses_at_most_60_percent_of_the_memory_after_a_split() {
    let customers = std::env::var("FEN_SPLIT_CUSTOMERS").map_or(CUSTOMERS, |text| text.parse().unwrap());
    let mut served_loans = 0;
    for side in [ShardSplitSide::Parent, ShardSplitSide::Child] {
        let mut book = bank(customers, customers);
        let (before, accounts) = (book.allocated_record_bytes(), book.accounts().len());
        split(&mut book, side);
        let after = book.allocated_record_bytes();
        println!("{side:?}: {accounts} accounts, {before} bytes before, {after} after");
        assert!(after * 100 <= before * 60, "{side:?}: {before} bytes before, {after} after");

        // Reports and audits unpack nothing. Borrowing an account does, until the copies are released.
        served_loans += u128::from(book.portfolio().products[0].open.loans);
        book.loans().visit_state_bytes(&mut |_| ());
        assert_eq!(book.allocated_record_bytes(), after);
        assert_eq!(book.loans().audit(book.accounts()), Vec::<String>::new());
        assert_eq!(book.allocated_record_bytes(), after);
        for (slot, account) in (0..).zip(book.accounts().scan()) {
            assert_eq!(*book.accounts().get(AccountSlot::new(slot)), account);
        }
        assert!(book.allocated_record_bytes() > after);
        apply(&mut book, &Command::Pulse);
        assert_eq!(book.allocated_record_bytes(), after);
    }
    assert_eq!(served_loans, customers - 10, "each loan is served by one side");
}

#[test]
fn each_open_reservation_is_counted_on_one_shard_after_a_split() {
    let reserve = |number: u128| Transfer {
        id: TransferId::new(1_000 + number),
        debit_account_id: customer(number),
        credit_account_id: CASH,
        amount: Amount::new(1),
        ledger: CNY,
        code: Code::new(1),
        flags: TransferFlags::PENDING,
        ..Transfer::default()
    };
    let counts = [ShardSplitSide::Parent, ShardSplitSide::Child].map(|side| {
        let mut book = bank(50, 0);
        apply(&mut book, &Command::CreateTransfers(&(10..50).map(reserve).collect::<Vec<_>>()));
        assert_eq!(book.pendings().owned_pending_count(), 40);
        split(&mut book, side);
        book.pendings().owned_pending_count()
    });
    assert!(counts[0] > 0 && counts[1] > 0, "{counts:?}");
    assert_eq!(counts[0] + counts[1], 40);
}
