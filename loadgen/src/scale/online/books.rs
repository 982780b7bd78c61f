//! The books that the cluster must hold, calculated only from the requests that it acknowledged.

use crate::check::{ExpectedBalances, find_balance_mismatches, truncate_errors};
use crate::error::LoadResult;
use crate::scale::loans::LOANS_PER_LOOK_UP_MAX;
use crate::scale::pace::ShardCommand;
use crate::target::Target;
use fen_book::loan::order::LoanAction;
use fen_connection::report_query;
use fen_ledger::{AccountFlags, AccountId, Amount, LoanCommand, LoanNumber, Transfer};
use std::collections::HashMap;

/// The amounts that were disbursed and repaid on one loan, in fen.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
struct LoanTotals {
    disbursed: i128,
    repaid: i128,
}

/// The expected totals of every account and loan.
#[derive(Default)]
pub struct ExpectedBooks {
    balances: HashMap<AccountId, ExpectedBalances>,
    /// The accounts that must not be overdrawn.
    limited_accounts: Vec<AccountId>,
    loans: HashMap<LoanNumber, LoanTotals>,
    /// The loans, in the order of their acknowledgement.
    pub loan_ids: Vec<LoanNumber>,
}

fn minor_units(amount: Amount) -> u64 {
    u64::try_from(amount.get()).expect("generated amounts have 64 bits")
}

impl ExpectedBooks {
    /// Adds the effects of a request in which every event succeeded.
    pub fn record(&mut self, request: &ShardCommand) {
        match request {
            ShardCommand::CreateAccounts(accounts) => {
                for account in accounts {
                    self.balances.entry(account.id).or_default();
                    if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
                        self.limited_accounts.push(account.id);
                    }
                }
            }
            ShardCommand::CreateTransfers(transfers) => {
                for transfer in transfers {
                    self.record_transfer(transfer);
                }
            }
            ShardCommand::Pay(transfer, _) => self.record_transfer(transfer),
            ShardCommand::Loans(LoanCommand::Orders(orders)) => {
                for order in orders {
                    self.record_loan_event(order.loan_id, &order.act);
                }
            }
            ShardCommand::Loans(_) | ShardCommand::LookUpAccounts(_) | ShardCommand::LookUpLoans(_) => {}
        }
    }

    /// Returns the debits and the credits that an account must have.
    pub fn totals_of(&self, account: AccountId) -> Option<[u64; 2]> {
        self.balances.get(&account).map(|totals| [totals.debits_posted, totals.credits_posted])
    }

    /// Returns what was disbursed on a loan, less what was repaid.
    pub fn owed_on(&self, loan: LoanNumber) -> Option<i128> {
        self.loans.get(&loan).map(|totals| totals.disbursed - totals.repaid)
    }

    fn record_transfer(&mut self, transfer: &Transfer) {
        self.account(transfer.debit_account_id).debits_posted += minor_units(transfer.amount);
        self.account(transfer.credit_account_id).credits_posted += minor_units(transfer.amount);
    }

    fn record_loan_event(&mut self, loan: LoanNumber, action: &LoanAction) {
        if let LoanAction::Disburse(opening) = action {
            self.account(action.payment_account().unwrap_or_default()).credits_posted +=
                minor_units(opening.amount);
            self.loans.entry(loan).or_default().disbursed += i128::from(minor_units(opening.amount));
            self.loan_ids.push(loan);
        } else if let LoanAction::Repay { account_id, amount, .. } = action {
            self.account(*account_id).debits_posted += minor_units(*amount);
            self.loans.entry(loan).or_default().repaid += i128::from(minor_units(*amount));
        }
    }

    fn account(&mut self, id: AccountId) -> &mut ExpectedBalances {
        self.balances.entry(id).or_default()
    }

    /// Runs the ledger's own audit, and compares every account and loan. Returns nothing if all is correct.
    ///
    /// # Errors
    /// Returns an error if the ledger does not respond.
    pub fn find_mismatches(&self, target: &dyn Target) -> LoadResult<Vec<String>> {
        let mut errors = Vec::new();
        target.audit(&mut errors)?;
        errors.extend(find_balance_mismatches(target, self.balances.iter().map(|(id, sums)| (*id, *sums)))?);
        for id in &self.limited_accounts {
            if self.balances[id].debits_posted > self.balances[id].credits_posted {
                errors.push(format!("the acknowledged operations overdraw account {id}"));
            }
        }
        for ids in self.loan_ids.chunks(LOANS_PER_LOOK_UP_MAX) {
            let mut found = target.connection().run_report(report_query::Loans(ids.to_vec()))?.into_iter();
            for id in ids {
                let actual = found.next().flatten().map(|loan| {
                    let parts = [loan.paid.principal, loan.paid.interest, loan.overpaid];
                    LoanTotals { disbursed: loan.drawn.0, repaid: parts.iter().map(|part| part.0).sum() }
                });
                let expected = self.loans[id];
                if actual != Some(expected) {
                    errors.push(format!(
                        "loan {id} has {actual:?}, but the acknowledged operations sum to {expected:?}"
                    ));
                }
            }
        }
        Ok(truncate_errors(errors))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::loans::Borrowers;
    use crate::scenario::lending::{business_date, close_days, create_product};
    use crate::workload::CNY_LEDGER;
    use fen_book::loan::order::LoanOperation;
    use fen_ledger::{Code, Ledger, LoanNumber, Timestamp, TransferId};

    const CUSTOMERS: Borrowers = Borrowers { seed: 1, number_offset: 0, count: 2, auto_debit: false };

    fn loan_event(id: u128, loan_id: LoanNumber, act: LoanAction) -> LoanCommand {
        LoanCommand::Orders(vec![LoanOperation { id, loan_id, effective_on: business_date(1), act }])
    }

    fn payment(id: u128, amount: u128) -> Transfer {
        Transfer {
            id: TransferId::new(id),
            debit_account_id: CUSTOMERS.account_id(0),
            credit_account_id: CUSTOMERS.account_id(1),
            amount: Amount::new(amount),
            ledger: CNY_LEDGER,
            code: Code::new(1),
            ..Transfer::default()
        }
    }

    /// Returns a ledger in which the first customer has loans 1 and 2, and the books that match it.
    fn ledger_with_two_loans() -> (Ledger, ExpectedBooks) {
        let (ledger, mut books) = (Ledger::in_memory(Timestamp::new(1_000)), ExpectedBooks::default());
        create_product(&ledger, CUSTOMERS.loan_product()).unwrap();
        close_days(&ledger, business_date(0)).unwrap();
        let accounts = CUSTOMERS.account_batches().next().unwrap();
        ledger.create_accounts(&accounts).unwrap();
        books.record(&ShardCommand::CreateAccounts(accounts));
        for loan in [1, 2] {
            let disbursement = CUSTOMERS.first_loan_terms(0).disbursement_to(CUSTOMERS.account_id(0));
            let command = loan_event(10 + loan, LoanNumber(loan), disbursement);
            ledger.loans(&command).unwrap();
            books.record(&ShardCommand::Loans(command));
        }
        assert_eq!(books.find_mismatches(&ledger).unwrap(), Vec::<String>::new());
        (ledger, books)
    }

    /// Returns the number of mismatches that contain `text`, and the number of all.
    fn count_mismatches(books: &ExpectedBooks, ledger: &Ledger, text: &str) -> (usize, usize) {
        let errors = books.find_mismatches(ledger).unwrap();
        (errors.iter().filter(|error| error.contains(text)).count(), errors.len())
    }

    #[test]
    fn a_balance_that_is_wrong_by_one_fen_is_detected() {
        let (ledger, mut books) = ledger_with_two_loans();
        ledger.create_transfers(&[payment(20, 501)]).unwrap();
        books.record(&ShardCommand::CreateTransfers(vec![payment(20, 500)]));
        assert_eq!(count_mismatches(&books, &ledger, "has balances"), (2, 2));
        books.record(&ShardCommand::CreateTransfers(vec![payment(21, 1)]));
        assert_eq!(count_mismatches(&books, &ledger, ""), (0, 0));
    }

    #[test]
    fn an_acknowledged_overdraft_is_detected() {
        let (ledger, mut books) = ledger_with_two_loans();
        books.record(&ShardCommand::CreateTransfers(vec![payment(20, 1 << 40)]));
        assert_eq!(count_mismatches(&books, &ledger, "overdraw"), (1, 3));
    }

    #[test]
    fn a_repayment_of_the_wrong_loan_is_detected() {
        let (ledger, mut books) = ledger_with_two_loans();
        let repay = LoanAction::Repay {
            account_id: CUSTOMERS.account_id(0),
            amount: Amount::new(500),
            in_advance: None,
        };
        ledger.loans(&loan_event(20, LoanNumber(1), repay.clone())).unwrap();
        books.record(&ShardCommand::Loans(loan_event(20, LoanNumber(2), repay)));
        assert_eq!(count_mismatches(&books, &ledger, "loan "), (2, 2));
    }
}
