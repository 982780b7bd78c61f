//! Verifies a loan workload by totalling the acknowledged operations for each borrower and for the product.

use super::{BorrowerCommands, BorrowerRange, Borrowers, PRODUCT_ID, stream::BorrowerAction};
use crate::check::{ExpectedBalances, find_balance_mismatches, truncate_errors};
use crate::error::LoadResult;
use crate::rejections::RejectionsByBatch;
use crate::target::Target;
use crate::workload::account_id;
use fen_book::loan::control::{Role, control_account};
use fen_ledger::{Account, BusinessDate};
use std::collections::BTreeMap;

/// The account balances and loan totals that the ledger must hold, calculated from the acknowledged operations.
#[derive(Clone, Debug)]
pub struct ExpectedLoanTotals {
    borrowers: Borrowers,
    borrower_balances: Vec<ExpectedBalances>,
    /// The expected balances of employers and shops, by account number.
    counterparties: BTreeMap<u64, ExpectedBalances>,
    /// The principal outstanding on all loans, in fen.
    outstanding_principal: u128,
}

fn borrower_index(number: u64) -> usize {
    usize::try_from(number).expect("a borrower's number fits in usize")
}

impl ExpectedLoanTotals {
    /// Creates the expected totals before any operation: all balances are zero.
    pub fn new(borrowers: Borrowers) -> Self {
        Self {
            borrowers,
            borrower_balances: vec![ExpectedBalances::default(); borrower_index(borrowers.count)],
            counterparties: BTreeMap::new(),
            outstanding_principal: 0,
        }
    }

    /// Adds the acknowledged operations of all commands in a stream.
    pub fn add_commands(&mut self, commands: &BorrowerCommands, outcomes: &RejectionsByBatch) {
        for batch in 0..commands.batch_count() {
            let mut rejected = outcomes.rejected_indices(batch).peekable();
            for (index, number) in (0u32..).zip(commands.borrower_numbers(batch)) {
                if rejected.next_if_eq(&index).is_none() {
                    self.add_action(commands, number);
                }
            }
        }
    }

    /// Updates the expected totals as if every borrower had performed `action` successfully.
    pub fn add_for_all_borrowers(&mut self, action: BorrowerAction) {
        let (borrowers, range) = (self.borrowers, BorrowerRange::all(&self.borrowers));
        let commands = BorrowerCommands {
            borrowers,
            action,
            range,
            business_date: BusinessDate::default(),
            batch_size: 1,
            counterparty_range: (0, 1),
        };
        (0..self.borrowers.count).for_each(|number| self.add_action(&commands, number));
    }

    fn add_action(&mut self, commands: &BorrowerCommands, number: u64) {
        let amount = commands.transfer_amount(number);
        match commands.action {
            BorrowerAction::Disburse { .. } => {
                self.borrower_balances[borrower_index(number)].credits_posted += amount;
                self.outstanding_principal += u128::from(amount);
            }
            BorrowerAction::SpendLoan | BorrowerAction::Shop => {
                self.borrower_balances[borrower_index(number)].debits_posted += amount;
                self.counterparties
                    .entry(commands.counterparty_range.0 + commands.counterparty_index(number))
                    .or_default()
                    .credits_posted += amount;
            }
            BorrowerAction::ReceiveSalary => {
                self.borrower_balances[borrower_index(number)].credits_posted += amount;
                self.counterparties
                    .entry(commands.counterparty_range.0 + commands.counterparty_index(number))
                    .or_default()
                    .debits_posted += amount;
            }
            BorrowerAction::Repay => self.record_first_repayment(number),
        }
    }

    /// Records that end-of-day processing collected the first instalment of each of a day's loans whose
    /// account had funds.
    pub fn add_collected_instalments(&mut self, day: u64) {
        let numbers = (day..self.borrowers.count).step_by(borrower_index(super::DISBURSEMENT_SPREAD_DAYS));
        for number in numbers {
            let ExpectedBalances { debits_posted, credits_posted, .. } =
                self.borrower_balances[borrower_index(number)];
            if credits_posted > debits_posted {
                self.record_first_repayment(number);
            }
        }
    }

    fn record_first_repayment(&mut self, number: u64) {
        let first = self.borrowers.first_loan_terms(number).first_instalment();
        self.borrower_balances[borrower_index(number)].debits_posted += first.total();
        self.outstanding_principal -= u128::from(first.principal);
    }

    /// Returns the differences between these totals and the ledger, and any errors from the ledger's audit.
    /// Empty if everything matches.
    ///
    /// # Errors
    /// Returns an error if the ledger fails.
    pub fn find_mismatches(&self, target: &dyn Target) -> LoadResult<Vec<String>> {
        let borrowers =
            (0..).map(|number| self.borrowers.account_id(number)).zip(self.borrower_balances.iter().copied());
        let counterparties = self.counterparties.iter().map(|(number, sums)| (account_id(*number), *sums));
        let mut mismatches = find_balance_mismatches(target, borrowers.chain(counterparties))?;
        let role = |role| control_account(PRODUCT_ID, role);
        let control = target.accounts(&[role(Role::Principal)])?;
        let actual = control[0].map_or(0, |account| net_debit_balance(&account));
        if actual != i128::try_from(self.outstanding_principal).unwrap_or(i128::MAX) {
            mismatches.push(format!(
                "the product's principal balance is {actual} fen, but the responses total {}",
                self.outstanding_principal
            ));
        }
        target.audit(&mut mismatches)?;
        Ok(truncate_errors(mismatches))
    }
}

/// Returns debits minus credits.
fn net_debit_balance(account: &Account) -> i128 {
    let signed = |amount: fen_ledger::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    signed(account.debits_posted) - signed(account.credits_posted)
}
