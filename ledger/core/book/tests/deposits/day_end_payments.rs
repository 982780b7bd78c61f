//! Tests payments that day-end makes on the last day of an interest period, after it has posted interest and charges.

use super::{Bank, CASH, LEDGER, RESERVE, SAVINGS, day, terms};
use fen_book::agreement::command::AgreementAction;
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::deposit::product::{Charges, DepositRole, deposit_control_account};
use fen_book::receivables::CLAIM_DUE_PAYMENT_CODE;
use fen_book::receivables::order::{LatePaymentTerms, ReceivableAction, ReceivableOperation};
use fen_book::receivables::status::ReceivableStatus;
use fen_book::restriction::rule::SpendingRule;
use fen_book::{Account, AccountFlags, AccountId, Amount, Behaviour, Code, Command, Transfer, TransferId};
use fen_deposits::{Compounding, DepositTerms, PostingEvery, Term};

/// 360,000.00, which earns 36.00 a day.
const AMOUNT: i128 = 36_000_000;
const INTEREST_OF_APRIL: i128 = 108_000;
const LAST_DAY: &str = "2026-04-30";
const PAYMENTS: [Payment; 2] = [Payment::Receivable(AMOUNT), Payment::Remainder];

#[derive(Clone, Copy, Debug)]
enum Payment {
    Receivable(i128),
    Remainder,
}

fn monthly_terms() -> DepositTerms {
    terms(PostingEvery::Month, Compounding::WhenPosted)
}

/// Opens the deposit on 1 April.
fn open_savings(mut bank: Bank, terms: &DepositTerms) -> Bank {
    bank.day_end_chunk_size = 1;
    assert_eq!(bank.put_product(terms), Status::Created);
    assert_eq!(bank.open(day("2026-04-01"), false), Status::Created);
    bank
}

/// Credits the payer with `AMOUNT`, and closes April with a payment on its last day.
fn pay_on_last_day(bank: &mut Bank, payment: Payment, (payer, payee): (AccountId, AccountId)) {
    assert_eq!(bank.try_to_pay(payer, AMOUNT), "created");
    match payment {
        Payment::Receivable(amount) => {
            let act = ReceivableAction::Confirm {
                supplier: payee,
                amount: Amount::new(amount.unsigned_abs()),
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
}

/// May earns 1,116.00 on 360,000.00.
#[test]
fn payee_earns_from_the_day_after_a_posted_period() {
    for version in [Behaviour::V5, Behaviour::NEWEST] {
        for compounding in [Compounding::WhenPosted, Compounding::None] {
            for payment in PAYMENTS {
                let terms = terms(PostingEvery::Month, compounding);
                let mut bank = open_savings(Bank::with_behaviour(version), &terms);
                pay_on_last_day(&mut bank, payment, (RESERVE, SAVINGS));
                assert_eq!(bank.posted_interest_and_tax(), (0, 0), "{version:?}, {payment:?}");
                let mut bank = bank.restored();
                bank.advance_to(day("2026-06-01"));
                assert_eq!(bank.posted_interest_and_tax(), (111_600, 0), "{version:?}, {payment:?}");
            }
        }
    }
}

/// Books a receivable's payment as the gateway does across shards, and gives it the last day of April as value date.
fn pay_across_shards(bank: &mut Bank, (payer, payee): (AccountId, AccountId), amount: i128) {
    let (transfer_id, value_on) = (TransferId::new(100), day(LAST_DAY));
    let payment = Transfer {
        id: transfer_id,
        debit_account_id: payer,
        credit_account_id: payee,
        amount: Amount::new(amount.unsigned_abs()),
        user_data_64: u64::from_be_bytes(*b"due date"),
        user_data_32: value_on.number().cast_unsigned(),
        ledger: LEDGER,
        code: Code::new(CLAIM_DUE_PAYMENT_CODE),
        ..Transfer::default()
    };
    bank.apply(&Command::CreateTransfers(&[payment]));
    let action = || AgreementAction::ValueTransfer { transfer_id, value_on, correction: None };
    let status = bank.apply_agreement(SAVINGS, action());
    assert!([Status::Created, Status::Exists].contains(&status), "{status:?}");
    assert_eq!(bank.apply_agreement(SAVINGS, action()), Status::Exists);
}

/// The deposit's shard may be behind or ahead of the shard that requested the payment. In May, the payee earns
/// 1,116.00 on 360,000.00, and the payer earns 31.00 on the remaining 10,000.00.
#[test]
fn cross_shard_payment_counts_from_the_next_day_on_any_booking_date() {
    for booked_on in ["2026-04-28", LAST_DAY, "2026-05-01", "2026-05-03"] {
        let mut credited = open_savings(Bank::new(), &monthly_terms());
        let mut debited = open_savings(Bank::new(), &monthly_terms());
        debited.deposit_or_withdraw(AMOUNT);
        for (bank, parties, amount, interest) in [
            (&mut credited, (CASH, SAVINGS), AMOUNT, 111_600),
            (
                &mut debited,
                (SAVINGS, CASH),
                AMOUNT + INTEREST_OF_APRIL - 1_000_000,
                INTEREST_OF_APRIL + 3_100,
            ),
        ] {
            bank.advance_to(day(booked_on));
            pay_across_shards(bank, parties, amount);
            bank.advance_to(day("2026-06-01"));
            assert_eq!(bank.posted_interest_and_tax(), (interest, 0), "{booked_on}, {parties:?}");
        }
    }
}

#[test]
fn payer_keeps_the_interest_of_the_last_day() {
    for version in [Behaviour::V5, Behaviour::NEWEST] {
        for payment in PAYMENTS {
            let mut bank = open_savings(Bank::with_behaviour(version), &monthly_terms());
            pay_on_last_day(&mut bank, payment, (SAVINGS, RESERVE));
            assert_eq!(bank.posted_interest_and_tax(), (INTEREST_OF_APRIL, 0), "{version:?}, {payment:?}");
        }
    }
}

#[test]
fn interest_and_charges_are_posted_before_the_remainder() {
    let charges = Charges { monthly: Amount::new(500), ..Charges::default() };
    let mut bank = open_savings(Bank { charges, ..Bank::new() }, &monthly_terms());
    pay_on_last_day(&mut bank, Payment::Remainder, (SAVINGS, RESERVE));
    let accounts = [SAVINGS, RESERVE, deposit_control_account(5, DepositRole::FeeIncome)];
    assert_eq!(accounts.map(|account| bank.balance(account)), [0, AMOUNT + INTEREST_OF_APRIL - 500, 500]);
}

/// The debtor can pay in full only with the 1,044.00 that the 29 days of its term earn.
#[test]
fn maturing_term_deposit_funds_a_receivable_due_on_that_day() {
    let terms = DepositTerms { term: Some(Term::MaturesOn(day(LAST_DAY))), ..monthly_terms() };
    let mut bank = open_savings(Bank::new(), &terms);
    let (debtor, flags) = (AccountId::new(8 << 64 | 1), AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
    let account = Account { id: debtor, ledger: LEDGER, code: Code::new(1), flags, ..Account::default() };
    bank.apply(&Command::CreateAccounts(&[account]));
    let open = AgreementAction::OpenDeposit { product_id: 5, renews: false };
    assert_eq!(bank.apply_agreement(debtor, open), Status::Created);
    let due = AMOUNT + 104_400;
    pay_on_last_day(&mut bank, Payment::Receivable(due), (debtor, RESERVE));
    assert_eq!([debtor, RESERVE].map(|account| bank.balance(account)), [0, due]);
}

#[test]
fn credit_after_a_rule_that_ends_on_an_interest_date_stays() {
    for version in [Behaviour::V5, Behaviour::NEWEST] {
        let mut bank = open_savings(Bank::with_behaviour(version), &monthly_terms());
        pay_on_last_day(&mut bank, Payment::Remainder, (SAVINGS, RESERVE));
        bank.deposit_or_withdraw(1_000);
        bank.advance_to(day("2026-05-03"));
        assert_eq!(bank.balance(SAVINGS), 1_000, "{version:?}");
    }
}
