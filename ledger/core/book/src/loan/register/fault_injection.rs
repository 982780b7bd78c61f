//! Corrupts the borrower lists on demand, so that tests can check that an audit detects it.

use super::{BorrowerKey, OpenLoansByBorrower};
use crate::Book;

/// Rebuilds the borrower lists with only the given loans, identified by slot. If `separately` is set, each
/// loan gets a separate list.
pub fn inject_corrupt_borrower_lists(book: &mut Book, listed: &[u32], separately: bool) {
    let register = &book.loans.register;
    let borrower_of = |slot| {
        let borrower = register.borrower(slot, &book.accounts);
        let offset = if separately { u128::from(slot) } else { 0 };
        BorrowerKey { customer: borrower.customer.saturating_add(offset), ..borrower }
    };
    let mut borrowers = OpenLoansByBorrower::default();
    for slot in listed {
        borrowers.add(*slot, borrower_of);
    }
    book.loans.register.open_loans_by_borrower = borrowers;
}
