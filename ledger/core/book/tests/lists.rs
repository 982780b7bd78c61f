//! The audit finds borrowers whose loans are not on one list.

use crate::world::{World, date, microloan, opening};
use fen_book::loan::order::{LoanAct, LoanOrder};
use fen_book::loan::status::LoanStatus;
use fen_book::planted::plant_lists;

#[test]
fn a_borrower_whose_loans_are_not_on_one_list_is_found() {
    let mut world = World::new(&microloan());
    for loan_id in [91, 92] {
        let act = LoanAct::Disburse(Box::new(opening(100_000)));
        let order = LoanOrder { id: loan_id, loan_id, effective_on: date("2026-01-11"), act };
        assert_eq!(world.order(order), LoanStatus::Created);
    }
    let product = microloan().id;
    for (listed, apart) in [(&[1][..], false), (&[0, 1], true), (&[], false)] {
        plant_lists(&mut world.book, listed, apart);
        let faults = world.book.loans().audit_sums(world.book.accounts());
        assert_eq!(faults, [format!("product {product}: the exposure is not that of its loans")]);
    }
}
