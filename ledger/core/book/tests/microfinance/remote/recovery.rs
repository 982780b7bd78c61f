//! One of two books loses its last commands, and is reconciled with the other.

use super::{
    ANNA, BO, Bank, CASH, CHEN, DORA, LOAN, ShardedTestBooks, TAKINGS_LOAN_ID, books_with_overdue_loan,
    call_guarantee_action, guarantee, operation, seeded_rng,
};
use fen_book::read::security_differences::SecurityDifferenceKind;
use fen_book::{AccountId, Amount, LoanNumber};

impl ShardedTestBooks {
    /// Replaces a book with an earlier copy, and applies the recovery messages.
    fn recover(&mut self, lost: usize, copy: Bank) {
        self.banks[lost] = copy;
        let is_lost = |account: AccountId| usize::try_from(account.get() % 2) == Ok(lost);
        for message in self.banks[lost].book.security_recovery_messages(&self.banks[1 - lost].book, &is_lost)
        {
            self.apply(&message);
        }
    }

    /// Asserts that each guarantor's hold is the one that the loan shows, and that all members see the same group.
    fn assert_both_sides_agree(&mut self, context: &str) {
        for (borrower, loan_id, guarantor) in [(ANNA, LOAN, BO), (DORA, TAKINGS_LOAN_ID, CHEN)] {
            let guarantees =
                self.bank_of_account(borrower).book.loan_security(LoanNumber(loan_id)).unwrap().guarantees;
            let held: i128 = guarantees.iter().map(|one| one.held.get()).sum();
            assert_eq!(self.balance_and_held_amount(guarantor).1, held, "{context}");
        }
        let mut group_of = |account: AccountId| {
            self.bank_of_account(account.get()).book.account_security(account).unwrap().group_members
        };
        for account in [ANNA, DORA, 6, 7] {
            let members = group_of(AccountId::new(account));
            for member in &members {
                assert_eq!(group_of(*member), members, "{context}");
            }
        }
    }
}

#[test]
fn both_sides_agree_after_either_book_loses_random_commands() {
    for seed in 1..=40_u64 {
        let (mut random, mut books) = (seeded_rng(seed), ShardedTestBooks::new(2));
        for member in [6, 7] {
            books.bank_of_account(member).pay(CASH, member, 5_000_000);
        }
        let mut ids = 1..;
        for round in 0..6 {
            let lost = random(2);
            let copy = books.banks[lost].copy();
            for id in ids.by_ref().take(1 + random(20)) {
                books.deliver_all_messages();
                books.assert_both_sides_agree(&format!("seed {seed}, round {round}, step {id}"));
                let [choice, amount] =
                    [random(14), 1 + random(400_000)].map(|number| u128::try_from(number).unwrap());
                let (account, action) = operation(id, choice, amount);
                books.submit(account, &action);
            }
            // The last request is undelivered, or applied without a report.
            for message in books.outbox().into_iter().take(random(2)) {
                books.apply(&message);
            }
            books.recover(lost, copy);
            books.deliver_all_messages();
            books.assert_both_sides_agree(&format!("seed {seed}, round {round}"));
            books.close_days(20);
        }
        books.restart_and_check();
    }
}

#[test]
fn lost_call_is_repeated_by_the_guarantor_or_refunded_by_the_borrower() {
    for (lost, expected) in [(1, (4_900_000, 300_000)), (0, (5_000_000, 400_000))] {
        let mut books = books_with_overdue_loan(2);
        let copy = books.banks[lost].copy();
        assert_eq!(books.submit(ANNA, &call_guarantee_action(1)), "created");
        books.deliver_all_messages();
        books.recover(lost, copy);
        books.deliver_all_messages();
        assert_eq!(books.balance_and_held_amount(BO), expected);
        // The operator resubmits the call.
        books.submit(ANNA, &call_guarantee_action(1));
        books.deliver_all_messages();
        assert_eq!(books.balance_and_held_amount(BO), (4_900_000, 300_000));
    }
}

#[test]
fn lost_request_and_unfunded_payment_are_detected() {
    let mut books = ShardedTestBooks::new(2);
    books.close_days(35);
    books.bank_of_account(BO).pay(BO, CASH, 4_970_000);
    let mut copy = books.banks[1].copy();
    books.bank_of_account(BO).pay(CASH, BO, 400_000);
    for action in [guarantee(LOAN, BO, 400_000), call_guarantee_action(1)] {
        assert_eq!(books.submit(ANNA, &action), "created");
        books.deliver_all_messages();
    }
    books.banks[1] = copy.copy();
    assert_eq!(books.differences(), [SecurityDifferenceKind::RequestLost]);
    books.recover(1, copy);
    assert_eq!(books.differences(), [SecurityDifferenceKind::PaymentOutstanding(Amount::new(70_000))]);

    // After the lost deposit is resubmitted, the loan's next request collects the rest.
    books.bank_of_account(BO).pay(CASH, BO, 400_000);
    assert_eq!(books.repay(10_000), "created");
    books.deliver_all_messages();
    assert_eq!(books.balance_and_held_amount(BO).0, 330_000);
}
