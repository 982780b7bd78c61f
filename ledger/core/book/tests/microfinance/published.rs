//! The figures that Square and Apache Fineract publish for their working-capital loans.

use super::bank::{Bank, CASH, day, percent, product, square_loans_example_terms};
use fen_book::loan::control::Role;
use fen_book::loan::money::Money;
use fen_book::microfinance::{MicrofinanceAction as Action, TakingsTerms};
use fen_book::{Amount, LoanNumber, TransferFlags};

const VENDOR: u128 = 2;
const LOAN: u128 = 100;

#[test]
fn minimum_payment_and_card_sale_match_square_loans_example() {
    let mut bank = Bank::new(product(), [VENDOR]);
    assert_eq!(bank.disburse(VENDOR, LOAN, square_loans_example_terms()), "created");
    assert_eq!(bank.loan(LOAN).owed, Money::new(1_140_000));
    assert_eq!(bank.loan(LOAN).next_due, Some((day(60), Money::new(63_333))));
    bank.pay(VENDOR, CASH, 1_000_000);
    let mut chain = [bank.transfer(CASH, VENDOR, 10_000), bank.transfer(VENDOR, CASH, 190)];
    chain[0].flags = TransferFlags::LINKED;
    assert_eq!(bank.post(&chain), ["created"; 2]);
    assert_eq!((bank.loan(LOAN).repaid.get(), bank.balance(VENDOR)), (1_300, 8_510));
    bank.check();
}

fn fineract_example_terms(year_days: u16) -> TakingsTerms {
    TakingsTerms {
        amount: Amount::new(900_000),
        fee: Amount::new(100_000),
        share: percent("18"),
        yearly_takings: Amount::new(10_000_000),
        year_days,
        minimum: Amount::ZERO,
        ..square_loans_example_terms()
    }
}

#[test]
fn fineract_schedules_for_360_and_365_days() {
    for (year_days, payment, count, last, balances) in
        [(360, 5_000, 200, 5_000, [895_961, 891_918]), (365, 4_932, 203, 3_736, [896_016, 892_028])]
    {
        let mut bank = Bank::new(product(), [VENDOR]);
        bank.pay(CASH, VENDOR, 100_000);
        assert_eq!(bank.disburse(VENDOR, LOAN, fineract_example_terms(year_days)), "created");
        let view = bank.book.takings_loan(LoanNumber(LOAN)).unwrap();
        assert_eq!((view.expected_daily_payment.get(), view.expected_payment_count), (payment, count));
        assert!(year_days != 360 || view.daily_rate == 106_781, "{}", view.daily_rate);
        for number in 1..=count {
            bank.close_days(1);
            let amount = bank.loan(LOAN).owed.get().min(payment);
            assert_eq!(amount, if number == count { last } else { payment });
            let amount = Amount::new(amount.unsigned_abs());
            let action = Action::Repay { id: u128::from(number), loan_id: LoanNumber(LOAN), amount };
            assert_eq!(bank.submit(VENDOR, action), "created");
            if let Some(balance) = balances.get(usize::try_from(number).unwrap() - 1) {
                assert_eq!(bank.control_account_balance(Role::Principal), *balance);
            }
        }
        assert_eq!(
            (
                bank.control_account_balance(Role::Principal),
                bank.control_account_balance(Role::InterestIncome)
            ),
            (0, -100_000)
        );
        bank.check();
    }
}

/// Payments of 50.00 every day cost 1.00106781^365 - 1 = 47.63 % a year. At half that pace, the same rate applies
/// to two days: 1.00106781^182.5 - 1 = 21.50 %. Halfway, the projection pays the rest daily, for which a
/// floating-point internal rate of return gives 21.53 %.
#[test]
fn annual_cost_reflects_the_actual_repayment_rate() {
    for (days_per_payment, halfway, at_end) in [(1, 4_763_u64, 4_763), (2, 2_153, 2_150)] {
        let mut bank = Bank::new(product(), [VENDOR]);
        assert_eq!(bank.disburse(VENDOR, LOAN, fineract_example_terms(360)), "created");
        let view = bank.book.takings_loan(LoanNumber(LOAN)).unwrap();
        assert_eq!((view.expected_annual_cost.unwrap().hundredths(), view.annual_cost), (4_763, None));
        for number in 1..=200 {
            bank.close_days(days_per_payment);
            bank.pay(CASH, VENDOR, 27_778);
            if number % 100 == 0 {
                let cost =
                    bank.book.takings_loan(LoanNumber(LOAN)).unwrap().annual_cost.unwrap().hundredths();
                let expected = if number == 100 { halfway } else { at_end };
                assert!(cost.abs_diff(expected) <= 1, "{cost} after {number} payments");
            }
        }
        assert_eq!(bank.loan(LOAN).owed, Money::ZERO);
    }
}
