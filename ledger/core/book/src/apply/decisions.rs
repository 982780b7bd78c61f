//! Decisions, the loans that are paid out with them, and withdrawn consents on the book: plan, then write.

use crate::agreement::command::{STAMPS_EACH, STAMPS_PER_LOAN};
use crate::agreement::lending::DecidedLoan;
use crate::agreement::status::AgreementStatus as Status;
use crate::bank_ids::Asker;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::decision::order::CreditDecision;
use crate::decision::register::fits;
use crate::outcome::Outcome;
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, Stamp};

/// Nanoseconds of a day.
const DAY: u64 = 86_400_000_000_000;

impl Book {
    /// Records decisions and pays out on each. A loan is answered by its own status once its decision is in the books.
    pub(crate) fn lend(
        &mut self,
        loans: Vec<DecidedLoan>,
        last: Stamp,
        prefetch: &Prefetch,
    ) -> Vec<Outcome<Status>> {
        let count = u64::try_from(loans.len()).unwrap_or(u64::MAX);
        let mut stamp = Stamp::new(last.get().saturating_sub(count.saturating_mul(STAMPS_PER_LOAN)));
        let mut outcomes = Vec::with_capacity(loans.len());
        for mut loan in loans {
            let decided = Stamp::new(stamp.get().saturating_add(STAMPS_EACH));
            stamp = Stamp::new(stamp.get().saturating_add(STAMPS_PER_LOAN));
            let recorded = loan
                .contradiction()
                .unwrap_or_else(|| self.record_decision(loan.account_id(), &loan.decision, decided));
            if recorded == Status::Created {
                self.tell_agreement(&loan.recorded(), decided);
            }
            outcomes.push(if matches!(recorded, Status::Created | Status::Exists) {
                let Outcome { timestamp, status } =
                    self.take_order(&mut loan.order, Asker::Client, stamp, prefetch);
                Outcome { timestamp, status: Status::Loan(status) }
            } else {
                Outcome { timestamp: decided, status: recorded }
            });
        }
        outcomes
    }

    pub(crate) fn record_decision(
        &mut self,
        account: AccountId,
        decision: &CreditDecision,
        stamp: Stamp,
    ) -> Status {
        let day = self.day_of(stamp);
        match self.plan_decision(account, decision, day) {
            Ok(()) => {
                self.decisions.enter(account, decision, (stamp, day));
                Status::Created
            }
            Err(refusal) => refusal,
        }
    }

    fn plan_decision(&self, account: AccountId, decision: &CreditDecision, day: i32) -> Result<(), Status> {
        let CreditDecision { id, amount, limit, .. } = decision;
        if *id == 0 {
            return Err(Status::IdMustNotBeZero);
        }
        if *id == u128::MAX {
            return Err(Status::IdMustNotBeIntMax);
        }
        if decision.is_approval() && (limit.is_zero() || amount > limit) {
            return Err(Status::ApprovalExceedsItsLimit);
        }
        if self.decisions.find(*id).is_some() {
            let is_same = self.decisions.is_same(account, decision);
            return Err(if is_same { Status::Exists } else { Status::ExistsWithDifferentDecision });
        }
        if decision.shared.iter().any(|shared| self.decisions.is_withdrawn(shared.consent)) {
            return Err(Status::ConsentWithdrawn);
        }
        if !decision.shared.is_empty() && self.shares_no_facts(account) {
            return Err(Status::CustomerSharesNoFacts);
        }
        if !self.decisions.has_room(decision) {
            return Err(Status::TooManyModels);
        }
        if !fits(self.decisions.model(decision), decision, day) {
            return Err(Status::ExceedsSandbox);
        }
        Ok(())
    }

    /// Whether a customer's record says so; without a record the consents of the signed records count alone.
    fn shares_no_facts(&self, account: AccountId) -> bool {
        let customer = self.purposes.customers.whose(account);
        self.behaviour() >= Behaviour::FOURTH && customer.is_some_and(|known| !known.record.shares_facts)
    }

    pub(crate) fn withdraw_consent(&mut self, account: AccountId, consent: u128, stamp: Stamp) -> Status {
        if consent == 0 {
            return Status::IdMustNotBeZero;
        }
        if self.decisions.is_withdrawn(consent) {
            return Status::Exists;
        }
        let day = self.day_of(stamp);
        self.decisions.withdraw(account, consent, (stamp, day));
        Status::Created
    }

    /// The business date; before there is one, the date of a stamp. Counted from 1970-01-01.
    fn day_of(&self, stamp: Stamp) -> i32 {
        let of_stamp = || i32::try_from(stamp.get().checked_div(DAY).unwrap_or_default()).unwrap_or_default();
        self.loans.business_date().map_or_else(of_stamp, crate::quantity::BusinessDate::get)
    }
}
