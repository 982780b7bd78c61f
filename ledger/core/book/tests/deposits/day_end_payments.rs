//! Tests payments that day-end makes on the last day of an interest period. They are part of that day's closing
//! balance, like a customer's payment.

use super::{Bank, RESERVE, SAVINGS, day, terms};
use fen_book::agreement::command::AgreementAction;
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::purpose::rule::SpendingRule;
use fen_book::receivables::order::{LatePaymentTerms, ReceivableAction, ReceivableOperation};
use fen_book::receivables::status::ReceivableStatus;
use fen_book::{AccountId, Amount, Behaviour};
use fen_deposits::{Compounding, PostingEvery};

const AMOUNT: i128 = 36_000_000;
const LAST_DAY: &str = "2026-04-30";

#[derive(Clone, Copy, Debug)]
enum Payment {
    Transfer,
    Receivable,
    Remainder,
}

/// Pays the payer's whole balance to the payee on the last day of April, and closes that day.
fn pay_on_last_day(version: Behaviour, payment: Payment, (payer, payee): (AccountId, AccountId)) -> Bank {
    let mut bank = Bank::with_behaviour(version);
    bank.day_end_chunk_size = 1;
    assert_eq!(bank.put_product(&terms(PostingEvery::Month, Compounding::WhenPosted)), Status::Created);
    assert_eq!(bank.open(day("2026-04-01"), false), Status::Created);
    assert_eq!(bank.try_to_pay(payer, AMOUNT), "created");
    match payment {
        Payment::Transfer => {
            bank.advance_to(day(LAST_DAY));
            assert_eq!(bank.try_to_pay(payer, -AMOUNT), "created");
            assert_eq!(bank.try_to_pay(payee, AMOUNT), "created");
        }
        Payment::Receivable => {
            let act = ReceivableAction::Confirm {
                supplier: payee,
                amount: Amount::new(AMOUNT.unsigned_abs()),
                due_on: day(LAST_DAY),
                is_elsewhere: false,
                late: LatePaymentTerms::default(),
            };
            let action = AgreementAction::Receivable(ReceivableOperation { receivable_id: 9, act });
            assert_eq!(bank.apply_agreement(payer, action), Status::Receivable(ReceivableStatus::Created));
        }
        Payment::Remainder => {
            let rule =
                SpendingRule { until: Some(day(LAST_DAY)), rest_to: Some(payee), ..SpendingRule::default() };
            let action = AgreementAction::SetRule(Box::new(rule));
            assert_eq!(bank.apply_agreement(payer, action), Status::Created);
        }
    }
    bank.advance_to(day("2026-05-01"));
    bank
}

#[test]
fn day_end_payment_earns_the_interest_of_a_transfer_on_that_day() {
    for parties in [(RESERVE, SAVINGS), (SAVINGS, RESERVE)] {
        let interest =
            |version, payment| pay_on_last_day(version, payment, parties).posted_interest_and_tax();
        let expected = interest(Behaviour::NEWEST, Payment::Transfer);
        for payment in [Payment::Receivable, Payment::Remainder] {
            assert_eq!(interest(Behaviour::NEWEST, payment), expected, "{payment:?}");
            assert_ne!(interest(Behaviour::V5, payment), expected, "version 5 posts first: {payment:?}");
        }
    }
}

#[test]
fn interest_of_the_last_period_follows_the_remainder() {
    let bank = pay_on_last_day(Behaviour::NEWEST, Payment::Remainder, (SAVINGS, RESERVE));
    let (interest, _) = bank.posted_interest_and_tax();
    assert!(interest > 0);
    assert_eq!([SAVINGS, RESERVE].map(|account| bank.balance(account)), [0, AMOUNT + interest]);
}

#[test]
fn credit_after_a_rule_that_ends_on_an_interest_date_stays() {
    for version in [Behaviour::V5, Behaviour::NEWEST] {
        let mut bank = pay_on_last_day(version, Payment::Remainder, (SAVINGS, RESERVE));
        bank.deposit_or_withdraw(1_000);
        bank.advance_to(day("2026-05-03"));
        assert_eq!(bank.balance(SAVINGS), 1_000, "{version:?}");
    }
}
