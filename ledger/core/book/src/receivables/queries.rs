//! Receivable queries.

use crate::Book;
use crate::account::Account;
use crate::home::{Home, Slot, home};
use crate::quantity::{AccountId, Amount, BusinessDate, Code, TransferId};
use crate::receivables::register::{Receivables, day_from_number};
use crate::receivables::tables::{Assignment, AssignmentKind, FLAG_VALUE_DATED};
use crate::receivables::view::{ReceivableHolding, ReceivableView, assignment_view};
use crate::receivables::{CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE};
use crate::restriction::RULE_REMAINDER_TRANSFER_CODE;
use crate::restriction::register::SpendingRuleRemainderPayment;
use crate::transfer::{Transfer, TransferFlags, VALUE_DATE_USER_DATA_MARKER};
use fen_loans::classes::Classes;

impl Book {
    /// Returns the register of claims, their parts and their assignments.
    pub fn receivables(&self) -> &Receivables {
        &self.receivables
    }

    /// Returns whether this book serves a debtor's claims, rather than having a copy that a split left behind.
    ///
    /// The bank's own accounts are on every shard, but can confirm claims only while there is one. Those claims stay
    /// on the first shard, which is the one with slot 0, because a split moves the upper half of a shard's slots.
    pub(crate) fn serves_claims_of(&self, debtor: AccountId) -> bool {
        if home(debtor) == Home::Everywhere && self.behaviour().collects_bank_debts_on_one_shard() {
            let served = self.accounts.served_hash_slots.as_deref();
            return served.is_none_or(|served| Slot::from_number(0).is_some_and(|first| served.has(first)));
        }
        self.accounts.slot_of(debtor).is_some()
    }

    /// Returns a claim that this book serves.
    pub fn receivable(&self, id: u128) -> Option<ReceivableView> {
        self.receivable_at(self.receivables.find_claim_index(id)?)
    }

    fn receivable_at(&self, index: u32) -> Option<ReceivableView> {
        let claim = self.receivables.claim_at(index);
        if !self.serves_claims_of(claim.debtor) {
            return None;
        }
        let days_past_due = if claim.outstanding == 0 { 0 } else { self.days_past_due(claim.due_on) };
        let holdings = self.receivables.parts_of(index).map(|part| ReceivableHolding {
            account_id: part.holder,
            amount: Amount::new(part.amount),
            recourse_to: self.receivables.guarantors_of(part.guarantor_link).collect(),
            is_under_way: part.reserving_assignment_link != 0,
        });
        Some(ReceivableView {
            id: claim.id,
            debtor: claim.debtor,
            ledger: claim.ledger,
            amount: Amount::new(claim.amount),
            outstanding: Amount::new(claim.outstanding),
            confirmed_on: day_from_number(claim.confirmed_on),
            due_on: day_from_number(claim.due_on),
            late: claim.late_terms(),
            days_past_due,
            class: Classes::default().class(days_past_due),
            holdings: holdings.collect(),
            handovers: self
                .receivables
                .assignments_of(index)
                .map(|assignment| assignment_view(&assignment))
                .collect(),
        })
    }

    /// Returns the claims that an account owes, or holds or has held a part of, in order of confirmation.
    pub fn receivables_of(&self, account: AccountId) -> Vec<ReceivableView> {
        self.receivables.claims_of(account).filter_map(|index| self.receivable_at(index)).collect()
    }

    /// Returns the transfers that pay the remainders of ended rules to accounts on other shards.
    pub fn spending_rule_remainder_payments(&self, limit: usize) -> Vec<Transfer> {
        let served = self.account_restrictions.cross_shard_remainders.iter().filter_map(|(id, remainder)| {
            let account = self.accounts.get(remainder.from);
            self.accounts.serves(account.id).then_some((id, account, remainder))
        });
        let payment =
            |(id, account, remainder): (&TransferId, &Account, &SpendingRuleRemainderPayment)| Transfer {
                id: *id,
                debit_account_id: account.id,
                credit_account_id: remainder.to,
                amount: remainder.amount,
                user_data_64: remainder.value_on.map_or(0, |_| VALUE_DATE_USER_DATA_MARKER),
                user_data_32: remainder.value_on.map_or(0, |day| day.number().cast_unsigned()),
                ledger: account.ledger,
                code: Code::new(RULE_REMAINDER_TRANSFER_CODE),
                flags: TransferFlags::BALANCING_DEBIT,
                ..Transfer::default()
            };
        served.map(payment).take(limit).collect()
    }

    /// Returns the transfers for the in-flight cross-shard payments of receivables, oldest first.
    pub fn receivable_payments(&self, limit: usize) -> Vec<Transfer> {
        let to_transfer = |assignment: Assignment| {
            let claim = self.receivables.claim_at(assignment.claim_index);
            if !self.serves_claims_of(claim.debtor) {
                return None;
            }
            let payment = self.build_sale_payment(&assignment);
            let code = match assignment.kind() {
                Some(AssignmentKind::Paid) => CLAIM_DUE_PAYMENT_CODE,
                Some(AssignmentKind::Returned) => RECOURSE_CODE,
                Some(AssignmentKind::Confirmed | AssignmentKind::Passed | AssignmentKind::Sold) | None => {
                    return Some(payment);
                }
            };
            let (user_data_64, user_data_32) = if assignment.has_state_flag(FLAG_VALUE_DATED) {
                (VALUE_DATE_USER_DATA_MARKER, assignment.assigned_on.cast_unsigned())
            } else {
                (0, 0)
            };
            Some(Transfer {
                user_data_128: claim.id,
                user_data_64,
                user_data_32,
                code: Code::new(code),
                ..payment
            })
        };
        self.receivables.in_flight_assignments().filter_map(to_transfer).take(limit).collect()
    }

    /// Returns whether day-end has ordered a cross-shard payment for a receivable that is not settled yet.
    pub fn awaits_day_end_payments(&self) -> bool {
        let is_awaited = |assignment: Assignment| {
            matches!(assignment.kind(), Some(AssignmentKind::Paid | AssignmentKind::Returned))
                && self.serves_claims_of(self.receivables.claim_at(assignment.claim_index).debtor)
        };
        self.receivables.in_flight_assignments().any(is_awaited)
    }

    /// Returns the first open day at whose end a receivable or a rule's remainder is collected, or `None` if there is none
    /// or the book has no business date.
    pub fn next_collection_day(&self) -> Option<BusinessDate> {
        let today = self.loans.business_date()?;
        let starting_days = [
            self.account_restrictions.earliest_rule_remainder_date(),
            self.receivables.earliest_claim_payment_date(),
        ];
        let day = starting_days.into_iter().flatten().min()?.number().saturating_sub(1);
        Some(BusinessDate::new(day.max(today.get())))
    }

    /// Returns the days past due of a claim on the current business date.
    fn days_past_due(&self, due_on: i32) -> u32 {
        u32::try_from(day_from_number(due_on).days_until(self.loans.today())).unwrap_or(0)
    }
}
