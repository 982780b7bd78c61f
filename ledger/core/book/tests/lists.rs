//! Tests that the audit detects a borrower whose loans are not on a single list.

use crate::world::{LoanFixture, date, microloan, opening};
use fen_book::LoanNumber;
use fen_book::fault_injection::inject_corrupt_borrower_lists;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::loan::status::LoanStatus;

#[test]
fn audit_detects_broken_borrower_list() {
    let mut fixture = LoanFixture::new(&microloan());
    for loan_id in [91, 92] {
        let action = LoanAction::Disburse(Box::new(opening(100_000)));
        let operation = LoanOperation {
            id: loan_id,
            loan_id: LoanNumber(loan_id),
            effective_on: date("2026-01-11"),
            act: action,
        };
        assert_eq!(fixture.submit(operation), LoanStatus::Created);
    }
    let product = microloan().id;
    for (listed, is_split) in [(&[1][..], false), (&[0, 1], true), (&[], false)] {
        inject_corrupt_borrower_lists(&mut fixture.book, listed, is_split);
        let errors = fixture.book.loans().audit_sums(fixture.book.accounts());
        assert_eq!(errors, [format!("product {product}: exposure does not match its loans")]);
    }
}
