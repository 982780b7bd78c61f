//! L11, security follows the debt: only the borrower's repayment or a release frees a guarantor, on any shard.

use super::{ANNA, BO, CHEN, LOAN, ShardedTestBooks, guarantee, seeded_rng};
use crate::microfinance::bank::{CASH, reversal};
use crate::microfinance::security::loan_event;
use fen_book::agreement::command::AgreementAction;
use fen_book::loan::order::LoanAction;
use fen_book::microfinance::MicrofinanceAction as Action;
use fen_book::{AccountId, Amount, LoanNumber};

/// The guarantors of Anna's 10,000.00, with their amounts. In two books, only Chen is in hers.
const GUARANTORS: [(u128, u128); 3] = [(BO, 400_000), (CHEN, 350_000), (7, 250_000)];
const SAVINGS: i128 = 5_000_000;

fn guaranteed_books(count: u128) -> ShardedTestBooks {
    let mut books = ShardedTestBooks::new(count);
    books.bank_of_account(7).pay(CASH, 7, SAVINGS);
    for (guarantor, amount) in GUARANTORS {
        assert_eq!(books.submit(ANNA, &guarantee(LOAN, guarantor, amount)), "created");
    }
    books.deliver_all_messages();
    books
}

fn call(books: &mut ShardedTestBooks, guarantor: u128) -> &'static str {
    let id = books.bank_of_account(ANNA).next_id();
    books.submit(
        ANNA,
        &Action::CallGuarantee { id, loan_id: LoanNumber(LOAN), guarantor: AccountId::new(guarantor) },
    )
}

/// Returns what each guarantor has paid, and what is on hold.
fn paid_and_held(books: &mut ShardedTestBooks) -> [(i128, i128); 3] {
    GUARANTORS.map(|(guarantor, _)| {
        let (balance, held) = books.balance_and_held_amount(guarantor);
        (SAVINGS - balance, held)
    })
}

/// Delivers the messages one at a time. No guarantor's payments and hold together may change while a debt remains.
fn deliver_and_check(books: &mut ShardedTestBooks, before: [(i128, i128); 3], debt: i128) {
    loop {
        let now = paid_and_held(books);
        let called: i128 = now.iter().zip(before).map(|(now, before)| now.0 - before.0).sum();
        let stakes = [now, before].map(|all| all.map(|(paid, held)| paid + held));
        assert!(called == debt || stakes[0] == stakes[1], "L11: {before:?} became {now:?}");
        let Some(message) = books.outbox().into_iter().next() else { return };
        books.apply(&message);
        for reply in books.replies(&message) {
            books.apply(&reply);
        }
    }
}

#[test]
fn only_the_borrowers_repayments_free_guarantors_in_random_sequences() {
    for (seed, count) in (1..=6).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        println!("seed {seed}, {count} books");
        let (mut random, mut books, mut repaid) = (seeded_rng(seed), guaranteed_books(count), 0);
        for _ in 0..40 {
            let (before, guarantor) = (paid_and_held(&mut books), GUARANTORS[random(3)].0);
            let debt = 1_000_000 - repaid - before.iter().map(|(paid, _)| paid).sum::<i128>();
            match random(16) {
                0..=2 => {
                    let amount = i128::try_from(1 + random(60_000)).unwrap().min(debt);
                    let amount = if amount > 0 && books.repay(amount) == "created" { amount } else { 0 };
                    repaid += amount;
                    books.deliver_all_messages();
                    for ((_, held), (_, earlier)) in paid_and_held(&mut books).into_iter().zip(before) {
                        let share = earlier * (debt - amount) / debt.max(1);
                        assert!((held - share).abs() <= 2, "L11: {earlier} became {held}, not {share}");
                    }
                    continue;
                }
                3..=8 => _ = call(&mut books, guarantor),
                9 => _ = loan_event(books.bank_of_account(ANNA), LOAN, LoanAction::Sell { owner: 77 }),
                10 => _ = loan_event(books.bank_of_account(ANNA), LOAN, LoanAction::WriteOff),
                11 => {
                    let release = AgreementAction::Release { reference: LOAN, left: Amount::ZERO, by: None };
                    let status = books.bank_of_account(guarantor).agree(guarantor, release);
                    assert!(["hold_is_a_guarantee", "hold_not_found"].contains(&status), "{status}");
                }
                _ => books.close_days(i64::try_from(1 + random(50)).unwrap()),
            }
            deliver_and_check(&mut books, before, debt);
        }
        books.deliver_all_messages();
        books.restart_and_check();
    }
}

#[test]
fn guarantors_pay_the_whole_debt_also_after_a_sale_or_a_write_off() {
    for (count, event) in [1, 2]
        .into_iter()
        .flat_map(|count| [(count, LoanAction::WriteOff), (count, LoanAction::Sell { owner: 77 })])
    {
        let mut books = guaranteed_books(count);
        books.close_days(301);
        books.post_loan_event(event);
        for (guarantor, _) in GUARANTORS {
            assert_eq!(call(&mut books, guarantor), "created");
            books.deliver_all_messages();
        }
        assert_eq!(paid_and_held(&mut books), [(400_000, 0), (350_000, 0), (250_000, 0)], "{count} books");
    }
}

#[test]
fn reversals_restore_every_hold() {
    let mut books = guaranteed_books(1);
    books.bank_of_account(ANNA).pay(CASH, ANNA, 200_000);
    let (account_id, amount) = (AccountId::ZERO, Amount::new(200_000));
    let repayment = books.post_loan_event(LoanAction::Repay { account_id, amount, in_advance: None });
    books.close_days(95);
    let clock = books.bank_of_account(ANNA).book.clock().get();
    assert_eq!(call(&mut books, BO), "created");
    assert_eq!(paid_and_held(&mut books), [(100_000, 220_000), (0, 280_000), (0, 200_000)]);
    books.post_loan_event(LoanAction::Reverse {
        event_id: u128::from(u64::MAX) << 64 | u128::from(clock + 1),
    });
    assert_eq!(paid_and_held(&mut books), [(0, 320_000), (0, 280_000), (0, 200_000)]);
    books.post_loan_event(LoanAction::Reverse { event_id: repayment });
    assert_eq!(paid_and_held(&mut books), [(0, 400_000), (0, 350_000), (0, 250_000)]);
}

#[test]
fn held_amount_is_what_the_guarantors_balance_covers() {
    let mut books = guaranteed_books(1);
    let bank = books.bank_of_account(7);
    let funding = bank.pay(CASH, 7, 200_000);
    bank.pay(7, CASH, SAVINGS - 50_000);
    assert_eq!(bank.post(&[reversal(&funding, 0)]), ["created"]);
    let given = bank.book.account_security(AccountId::new(7)).unwrap().guarantees;
    assert_eq!((bank.held(7), given[0].held.get()), (250_000, 50_000));
    assert_eq!(bank.book.loan_security(LoanNumber(LOAN)).unwrap().guarantees[2], given[0]);
}
