//! Limits on new debt, which count loans of both kinds, and sweeps that leave what those loans collect.

use super::bank::{Bank, CASH, LEDGER, PRODUCT, day, product, square_loans_example_terms};
use super::security::{disburse_ordinary, loan_event};
use fen_book::agreement::command::{AgreementAction, AgreementCommand};
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_book::deposit::sweep::Sweep;
use fen_book::loan::money::Money;
use fen_book::loan::order::LoanAction;
use fen_book::loan::product::Product;
use fen_book::microfinance::MicrofinanceAction as Action;
use fen_book::{AccountFlags, AccountId, Amount, Behaviour, Command, LoanNumber, ProductNumber};
use fen_deposits::{AnnualRate, DepositTerms};

/// Two accounts of one customer, and the account of another.
const ANNA: u128 = 2 << 64 | 1;
const ANNAS_OTHER: u128 = 2 << 64 | 2;
const BO: u128 = 3;

fn bank(product: Product) -> Bank {
    Bank::new(product, [ANNA, ANNAS_OTHER, BO])
}

/// Lends 10,000.00 as a takings loan or as an ordinary one.
fn lend(bank: &mut Bank, account: u128, id: u128, is_takings: bool) -> &'static str {
    if is_takings {
        bank.disburse(account, id, square_loans_example_terms())
    } else {
        disburse_ordinary(bank, account, id)
    }
}

fn limit_debt(bank: &mut Bank, account: u128, limit: u128) {
    let record = CustomerRecord {
        state: CustomerState::Active,
        level: 1,
        ledger: LEDGER,
        day_max: None,
        year_max: None,
        balance_max: None,
        owed_max: Some(Amount::new(limit)),
        shares_facts: true,
        reference: 0,
    };
    assert_eq!(bank.agree(account, AgreementAction::SetCustomer(Box::new(record))), "created");
}

#[test]
fn every_limit_counts_both_kinds_of_loan_in_either_order() {
    let limit = Some(Money::new(1_999_999));
    for (first, second) in [(true, false), (false, true), (true, true)] {
        let mut products = [product(), product(), product(), product()];
        products[0].limits.exposure = limit;
        products[1].limits.borrowers = Some(1);
        products[2].limits.exposure_per_borrower = limit;
        let expected = [
            ["exceeds_exposure", "exceeds_exposure"],
            ["created", "exceeds_borrowers"],
            ["exceeds_exposure_per_borrower", "created"],
            ["exceeds_customer_owed_max", "created"],
        ];
        for (index, (product, expected)) in products.into_iter().zip(expected).enumerate() {
            let mut bank = bank(product);
            if index == 3 {
                limit_debt(&mut bank, ANNAS_OTHER, 1_999_999);
            }
            assert_eq!(lend(&mut bank, ANNA, 100, first), "created");
            bank.restart();
            let statuses =
                [(ANNAS_OTHER, 101), (BO, 102)].map(|(account, id)| lend(&mut bank, account, id, second));
            assert_eq!(statuses, expected, "takings: {first}, {second}");
            let portfolio = bank.book.portfolio().products.remove(0);
            let borrowers = if expected[1] == "created" { 2 } else { 1 };
            assert_eq!(
                bank.book.product_usage(ProductNumber(PRODUCT)),
                [portfolio.open.principal.get(), borrowers]
            );
        }
    }
}

#[test]
fn overdraft_counts_a_takings_loan() {
    let (mut bank, overdrawn) = (bank(product()), 2 << 64 | 3);
    bank.open(AccountId::new(overdrawn), AccountFlags::NONE);
    limit_debt(&mut bank, overdrawn, 1_000_100);
    assert_eq!(lend(&mut bank, ANNA, 100, true), "created");
    let payments = [101, 100].map(|amount| bank.transfer(overdrawn, CASH, amount));
    assert_eq!(bank.post(&payments), ["exceeds_customer_owed_max", "created"]);
}

#[test]
fn write_off_bars_new_loans_until_it_is_overridden_or_recovered() {
    let loan_id = LoanNumber(100);
    let cases = [
        (true, Behaviour::V6),
        (false, Behaviour::V6),
        (true, Behaviour::NEWEST),
        (false, Behaviour::NEWEST),
    ];
    for (is_takings, written_off_under) in cases {
        let mut bank = Bank::with_behaviour(product(), [ANNA, ANNAS_OTHER, BO], written_off_under);
        assert_eq!(lend(&mut bank, ANNA, 100, is_takings), "created");
        let written_off = if is_takings {
            bank.submit(ANNA, Action::WriteOff { loan_id })
        } else {
            loan_event(&mut bank, 100, LoanAction::WriteOff)
        };
        assert_eq!(written_off, "created");
        bank.book.set_behaviour_version(Behaviour::NEWEST);
        bank.restart();
        assert_eq!(
            [true, false].map(|kind| lend(&mut bank, ANNAS_OTHER, 101, kind)),
            ["borrower_has_a_write_off"; 2]
        );
        assert_eq!(lend(&mut bank, BO, 102, false), "created");
        assert_eq!(
            bank.submit(BO, Action::AllowNewLoans { loan_id: LoanNumber(102) }),
            "loan_not_written_off"
        );

        let mut recovered = bank.copy();
        if is_takings {
            recovered.pay(CASH, ANNA, 10_000_000);
        } else {
            let recovery =
                LoanAction::Recover { account_id: AccountId::ZERO, amount: Amount::new(1_000_000) };
            assert_eq!(loan_event(&mut recovered, 100, recovery), "created");
        }
        assert_eq!(lend(&mut recovered, ANNAS_OTHER, 101, false), "created");

        assert_eq!(
            [(); 2].map(|()| bank.submit(ANNA, Action::AllowNewLoans { loan_id })),
            ["created", "exists"]
        );
        assert_eq!(lend(&mut bank, ANNAS_OTHER, 101, false), "created");
    }
}

#[test]
fn sweep_leaves_what_is_due() {
    // Two instalments of 1,000.00, or one minimum of 633.33, fall due within 60 days.
    for (is_takings, collected) in [(false, 200_000), (true, 63_333)] {
        let mut bank = bank(Product { collects: true, ..product() });
        let (terms, charges) = (DepositTerms::simple(AnnualRate::ZERO), Charges::default());
        let savings = DepositProduct { id: 5, ledger: LEDGER, terms, charges, dormant_after: 0 };
        bank.apply(&Command::Agreements(&AgreementCommand::PutProduct(Box::new(savings)).encode()));
        for account in [ANNA, ANNAS_OTHER] {
            assert_eq!(
                bank.agree(account, AgreementAction::OpenDeposit { product_id: 5, renews: false }),
                "created"
            );
        }
        let sweep = Sweep { to: AccountId::new(ANNAS_OTHER), ceiling: Some(Amount::ZERO), floor: None };
        assert_eq!(bank.agree(ANNA, AgreementAction::SetSweep(sweep)), "created");
        assert_eq!(lend(&mut bank, ANNA, 100, is_takings), "created");
        bank.close_days(20);
        assert_eq!([ANNA, ANNAS_OTHER].map(|account| bank.balance(account)), [0, 1_000_000]);
        bank.restart();
        bank.close_days(41);
        assert_eq!(bank.book.loans().business_date().unwrap().get(), day(61).number());
        assert_eq!([ANNA, ANNAS_OTHER].map(|account| bank.balance(account)), [0, 1_000_000 - collected]);
        assert!(bank.book.loan_security(LoanNumber(100)).unwrap().overdue.is_zero());
    }
}
