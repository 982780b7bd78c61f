//! A loan's rate must be stated, and loans that were opened without one keep their contracts. `LoanFixture`
//! restores a checkpoint and audits it after every command.

use crate::world::{ANNA, CASH, LoanFixture, MICROLOAN, microloan, opening, percent};
use fen_book::agreement::command::AgreementAction;
use fen_book::loan::control::Role;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::receivables::order::{LatePaymentTerms, ReceivableAction, ReceivableOperation};
use fen_book::{Amount, Behaviour, BusinessDate, LoanNumber, ProductNumber};
use fen_terms::{Day, Rate};

fn fixture(behaviour: Behaviour) -> LoanFixture {
    let mut world = LoanFixture::new(&microloan());
    world.book.set_behaviour_version(behaviour);
    world.day_end("2026-01-14");
    world
}

#[test]
fn earlier_loan_without_a_rate_stays_free_of_interest() {
    let terms = SpecifiedTerms { periods: Some(5), ..SpecifiedTerms::default() };
    let draw = |id, loan_id| LoanOperation {
        id,
        loan_id,
        effective_on: BusinessDate::default(),
        act: LoanAction::Disburse(Box::new(Opening { terms: terms.clone(), ..opening(100_000) })),
    };
    let mut world = fixture(Behaviour::V6);
    assert_eq!(world.submit(draw(1, LoanNumber(1))), LoanStatus::Created);

    world.book.set_behaviour_version(Behaviour::V7);
    assert_eq!(world.submit(draw(1, LoanNumber(1))), LoanStatus::Exists);
    assert_eq!(
        world.submit(draw(2, LoanNumber(1))),
        LoanStatus::Created,
        "a further draw may repeat the terms"
    );
    assert_eq!(world.submit(draw(3, LoanNumber(2))), LoanStatus::TermMissing);
    world.day_end("2026-02-20");
    assert_eq!(world.control_balance(Role::Principal), 200_000);
    assert_eq!(world.control_balance(Role::InterestIncome), 0);
}

fn confirm_receivable(world: &mut LoanFixture) {
    let act = ReceivableAction::Confirm {
        supplier: CASH,
        amount: Amount::new(100_000),
        due_on: Day::parse("2026-01-31").unwrap(),
        is_elsewhere: false,
        late: LatePaymentTerms { penalty_rate: 0, product_id: ProductNumber(MICROLOAN) },
    };
    world.apply_agreement(AgreementAction::Receivable(ReceivableOperation { receivable_id: 1, act }));
}

#[test]
fn receivable_keeps_the_last_rate_that_its_product_had() {
    let interest = |later_rates: &[Option<&str>]| {
        let mut world = fixture(Behaviour::V7);
        let set_rate = |world: &mut LoanFixture, rate: Option<&str>| {
            let mut product = microloan();
            product.terms.rate = rate.map(|rate| Rate::annual(percent(rate)));
            assert_eq!(world.put_product(&product), ProductStatus::Created);
        };
        set_rate(&mut world, Some("12"));
        confirm_receivable(&mut world);
        for rate in later_rates {
            set_rate(&mut world, *rate);
        }
        world.day_end("2026-02-05");
        assert_eq!(world.control_balance(Role::Principal), 100_000);
        world.control_balance(Role::InterestIncome)
    };
    assert_ne!(interest(&[Some("36")]), 0);
    assert_eq!(interest(&[Some("36"), None]), interest(&[Some("36")]));
}

#[test]
fn earlier_receivable_becomes_a_loan_although_its_product_has_no_rate() {
    let mut world = fixture(Behaviour::V6);
    confirm_receivable(&mut world);

    world.book.set_behaviour_version(Behaviour::V7);
    world.day_end("2026-02-05");
    assert_eq!(world.control_balance(Role::Principal), 100_000);
    assert_eq!(world.control_balance(Role::InterestIncome), 0);
    assert_eq!((world.debit_balance(ANNA), world.debit_balance(CASH)), (0, -100_000));
}
