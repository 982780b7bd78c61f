//! Receivables workload: amounts that large buyers owe their suppliers are assigned from holder to holder.
//!
//! Each receivable has one debtor and one original supplier, who assigns a part to a second supplier, who
//! assigns half of that to a third. Both operations are in the same command, so they cannot be reordered.
//!
//! **Invariants.** An operation is a pure function of its number, so the expected holdings can be calculated
//! from the responses alone.

use crate::error::{LoadError, LoadResult};
use crate::rejections::RejectionsByBatch;
use crate::stream::CommandStream;
use crate::target::Target;
use crate::workload::{WorkloadRng, account_id, batches_of};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_connection::report_query;
use fen_ledger::{AccountId, Amount, Body, BusinessDate};
use fen_terms::Day;
use std::collections::BTreeMap;

/// One account in this many belongs to a debtor.
const DEBTOR_ONE_IN: u64 = 10;

/// The amount that each debtor owes, in fen. It exceeds the total that can be assigned.
const RECEIVABLE_AMOUNT: u64 = 1 << 50;

/// Half the maximum amount that an original supplier assigns at once, in fen. The recipient reassigns half of
/// each amount.
const ASSIGNMENT_HALF_AMOUNT_MAX: u64 = 50_000;

/// Generates commands that assign parts of receivables from one supplier to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AssignmentStream {
    /// The workload seed. Must not be zero.
    pub seed: u64,
    /// The offset of the account and operation numbers, so that runs with different seeds do not collide.
    pub number_offset: u64,
    /// The total number of accounts. A tenth belong to debtors and the rest to suppliers.
    pub accounts: u64,
    /// The number of operations per command. Must be even.
    pub batch_size: u32,
}

/// An assignment of part of a receivable. The receivable and both accounts are identified by number.
struct GeneratedReceivableAssignment {
    receivable: u64,
    from_account: u64,
    to_account: u64,
    amount: u64,
}

impl AssignmentStream {
    /// Returns the number of receivables: one per debtor.
    pub fn receivable_count(&self) -> u64 {
        (self.accounts / DEBTOR_ONE_IN).max(1)
    }

    fn supplier_count(&self) -> u64 {
        self.accounts - self.receivable_count()
    }

    fn account_id_for(&self, number: u64) -> AccountId {
        account_id(self.number_offset + number)
    }

    fn receivable_id_from_index(&self, receivable: u64) -> u128 {
        1 << 127 | u128::from(self.number_offset + receivable)
    }

    /// Returns the original supplier of a receivable.
    fn original_supplier_number(&self, receivable: u64) -> u64 {
        self.receivable_count() + receivable % self.supplier_count()
    }

    fn build_operation(&self, receivable: u64, act: ReceivableAction) -> AgreementOperation {
        let order = ReceivableOperation { receivable_id: self.receivable_id_from_index(receivable), act };
        AgreementOperation {
            account_id: self.account_id_for(receivable),
            effective_on: BusinessDate::default(),
            act: AgreementAction::Receivable(order),
        }
    }

    /// Returns the operations that confirm all receivables, in chunks that each fit into one command.
    pub fn confirmation_commands(&self) -> impl Iterator<Item = Body> + '_ {
        let due_on = Day::from_ymd(2099, 12, 31).expect("a day");
        let confirm = move |receivable| {
            let act = ReceivableAction::Confirm {
                supplier: self.account_id_for(self.original_supplier_number(receivable)),
                amount: Amount::new(u128::from(RECEIVABLE_AMOUNT)),
                due_on,
                is_elsewhere: false,
                late: LatePaymentTerms::default(),
            };
            self.build_operation(receivable, act)
        };
        batches_of(self.receivable_count(), self.batch_size as usize).map(move |receivables| {
            Body::Agreements(AgreementCommand::Orders(receivables.map(confirm).collect()).encode())
        })
    }

    /// Returns the assignment with this number. Even numbers are from the original supplier; odd numbers
    /// reassign half of the previous assignment.
    fn generate_assignment(&self, number: u64) -> GeneratedReceivableAssignment {
        let pair = number / 2;
        let receivable = pair % self.receivable_count();
        let mut random = WorkloadRng::for_item(self.seed, pair);
        let other_suppliers = self.supplier_count() - 1;
        let next = |from: u64, step: u64| {
            self.receivable_count() + (from - self.receivable_count() + 1 + step) % self.supplier_count()
        };
        let first = self.original_supplier_number(receivable);
        let second = next(first, random.next_below(other_suppliers));
        let third = next(second, random.next_below(other_suppliers));
        let amount = 1 + random.next_below(ASSIGNMENT_HALF_AMOUNT_MAX);
        if number.is_multiple_of(2) {
            GeneratedReceivableAssignment {
                receivable,
                from_account: first,
                to_account: second,
                amount: 2 * amount,
            }
        } else {
            GeneratedReceivableAssignment { receivable, from_account: second, to_account: third, amount }
        }
    }

    fn assignment_numbers(&self, batch: u64) -> std::ops::Range<u64> {
        let size = u64::from(self.batch_size);
        (batch * size)..((batch + 1) * size)
    }
}

impl CommandStream for AssignmentStream {
    fn body(&self, batch: u64) -> Body {
        let order = |number| {
            let GeneratedReceivableAssignment { receivable, from_account: from, to_account, amount } =
                self.generate_assignment(number);
            let assignment = ReceivableAssignment {
                id: 1 << 126 | u128::from(self.number_offset) << 64 | u128::from(number),
                from: self.account_id_for(from),
                to: self.account_id_for(to_account),
                amount: Amount::new(u128::from(amount)),
                with_recourse: false,
                is_elsewhere: false,
            };
            self.build_operation(receivable, ReceivableAction::Pass(assignment))
        };
        Body::Agreements(
            AgreementCommand::Orders(self.assignment_numbers(batch).map(order).collect()).encode(),
        )
    }
}

/// The amount of each receivable that each supplier must hold, calculated from the acknowledged assignments.
pub struct ExpectedHoldings {
    assignments: AssignmentStream,
    /// The holdings of each receivable, by holder id.
    holdings_by_receivable: Vec<BTreeMap<u128, u64>>,
}

impl ExpectedHoldings {
    /// Returns the holdings just after the receivables were confirmed.
    pub fn new(assignments: AssignmentStream) -> Self {
        let first = |receivable| {
            BTreeMap::from([(
                assignments.account_id_for(assignments.original_supplier_number(receivable)).get(),
                RECEIVABLE_AMOUNT,
            )])
        };
        Self { assignments, holdings_by_receivable: (0..assignments.receivable_count()).map(first).collect() }
    }

    /// Applies a batch's assignments to the expected holdings, skipping those that were rejected.
    pub fn add_batch(&mut self, batch: u64, outcomes: &RejectionsByBatch) {
        let rejected: Vec<u32> = outcomes.rejected_indices(batch).collect();
        for (index, number) in (0_u32..).zip(self.assignments.assignment_numbers(batch)) {
            if rejected.binary_search(&index).is_ok() {
                continue;
            }
            let GeneratedReceivableAssignment { receivable, from_account, to_account, amount } =
                self.assignments.generate_assignment(number);
            let (from_account, to_account) = (
                self.assignments.account_id_for(from_account).get(),
                self.assignments.account_id_for(to_account).get(),
            );
            let Some(held) = usize::try_from(receivable)
                .ok()
                .and_then(|receivable| self.holdings_by_receivable.get_mut(receivable))
            else {
                continue;
            };
            if let Some(remaining) = held.get_mut(&from_account) {
                *remaining -= amount;
                if *remaining == 0 {
                    held.remove(&from_account);
                }
            }
            *held.entry(to_account).or_default() += amount;
        }
    }

    /// Returns a description of each difference from the ledger.
    ///
    /// # Errors
    /// Returns an error if the ledger or the cluster fails.
    pub fn find_mismatches(&self, target: &dyn Target) -> LoadResult<Vec<String>> {
        let mut mismatches = Vec::new();
        for (receivable, expected) in (0_u64..).zip(&self.holdings_by_receivable) {
            let id = self.assignments.receivable_id_from_index(receivable);
            let found = target.connection().run_report(report_query::Receivables(vec![id]))?;
            let mut held: BTreeMap<u128, u64> = BTreeMap::new();
            for holding in found.into_iter().flatten().flat_map(|receivable| receivable.holdings) {
                let (account, amount) = (holding.account_id.parse(), u64::try_from(holding.amount.0));
                let (Ok(account), Ok(amount)) = (account, amount) else {
                    return Err(LoadError::ChildProcess(format!(
                        "cannot parse a holding of receivable {id}"
                    )));
                };
                *held.entry(account).or_default() += amount;
            }
            if held != *expected {
                mismatches
                    .push(format!("receivable {id}: its holdings differ from the acknowledged assignments"));
            }
        }
        Ok(mismatches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holdings_sum_to_the_confirmed_amount() {
        let assignments = AssignmentStream { seed: 7, number_offset: 0, accounts: 100, batch_size: 64 };
        let mut expected = ExpectedHoldings::new(assignments);
        (0..50).for_each(|batch| expected.add_batch(batch, &RejectionsByBatch::default()));
        assert_eq!(expected.holdings_by_receivable.len(), 10);
        for held in &expected.holdings_by_receivable {
            assert_eq!(held.values().sum::<u64>(), RECEIVABLE_AMOUNT);
            assert!(held.len() > 10, "parts were assigned to many holders");
        }
    }
}
