//! Applies credit decisions and consent withdrawals to the book. Each is validated first, then written.

use crate::Book;
use crate::context::CrossShardFacts;
use crate::decision::order::CreditDecision;
use crate::quantity::{AccountId, Timestamp};
use crate::status::agreement::AgreementStatus as Status;

/// Nanoseconds per day.
const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

impl Book {
    pub(crate) fn record_decision(
        &mut self,
        account: AccountId,
        decision: &CreditDecision,
        timestamp: Timestamp,
        facts: &CrossShardFacts,
    ) -> Status {
        let day = self.business_day_number(timestamp);
        match self.validate_credit_decision(account, decision, day, facts) {
            Ok(()) => {
                self.credit_decisions.insert(account, decision, (timestamp, day), self.loans.behaviour);
                Status::Created
            }
            Err(rejection) => rejection,
        }
    }

    fn validate_credit_decision(
        &self,
        account: AccountId,
        decision: &CreditDecision,
        day: i32,
        facts: &CrossShardFacts,
    ) -> Result<(), Status> {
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
        if self.credit_decisions.find(*id).is_some() {
            let is_same = self.credit_decisions.is_duplicate(account, decision);
            return Err(if is_same { Status::Exists } else { Status::ExistsWithDifferentDecision });
        }
        if decision.shared.iter().any(|shared| self.credit_decisions.is_consent_withdrawn(shared.consent)) {
            return Err(Status::ConsentWithdrawn);
        }
        if !decision.shared.is_empty() && self.disallows_data_sharing(account) {
            return Err(Status::CustomerSharesNoFacts);
        }
        if !self.credit_decisions.has_capacity(decision) {
            return Err(Status::TooManyModels);
        }
        if !self.credit_decisions.is_within_sandbox_limits(decision, day, facts) {
            return Err(Status::ExceedsSandbox);
        }
        Ok(())
    }

    /// Returns whether the customer record disallows data sharing. Without a record, only the consents in the
    /// signed records apply.
    fn disallows_data_sharing(&self, account: AccountId) -> bool {
        let customer = self.account_restrictions.customers.owner_of(account);
        self.behaviour().enforces_customer_data_sharing()
            && customer.is_some_and(|entry| !entry.record.shares_facts)
    }

    pub(crate) fn withdraw_consent(
        &mut self,
        account: AccountId,
        consent: u128,
        timestamp: Timestamp,
    ) -> Status {
        if consent == 0 {
            return Status::IdMustNotBeZero;
        }
        if self.credit_decisions.is_consent_withdrawn(consent) {
            return Status::Exists;
        }
        let day = self.business_day_number(timestamp);
        self.credit_decisions.record_consent_withdrawal(account, consent, timestamp, day);
        Status::Created
    }

    /// Returns the day on which a credit decision or a consent withdrawal is recorded, in days since 1970-01-01: the
    /// business date, or the date of the timestamp if there is none yet.
    fn business_day_number(&self, timestamp: Timestamp) -> i32 {
        let day_of_timestamp = || {
            i32::try_from(timestamp.get().checked_div(NANOSECONDS_PER_DAY).unwrap_or_default())
                .unwrap_or_default()
        };
        self.loans.business_date().map_or_else(day_of_timestamp, crate::quantity::BusinessDate::get)
    }
}
