//! Plans the migration of a loan from another system, its correction and its reversal.
//!
//! A loan's position covers its whole life. The migration posts only the assets and liabilities in it, against the
//! migration account. The rest (income, expenses, and what funders and other parties have settled) is in the old
//! system's books, and is kept per product as an offset between the positions and the control accounts.
//!
//! **Invariant.** Nothing is posted to a customer's account, and nothing earned before the migration is income.

use super::{LoanPlan, LoanPlanner, LoanRejection, Status};
use crate::accounts::Accounts;
use crate::home::home;
use crate::index::to_usize;
use crate::loan::loans::{LoanEvaluation, Loans};
use crate::loan::order::{LoanAction, LoanOperation, Migration};
use crate::quantity::AccountId;
use fen_loans::control::{Position, Role};
use fen_loans::event::{EventId, EventKind};
use fen_loans::money::Money;
use fen_loans::record::Loan;
use fen_loans::unbilled::UnbilledAccrual;
use fen_terms::Day;

/// The roles whose opening balances are posted.
const CARRIED_ROLES: [Role; 7] = [
    Role::Principal,
    Role::InterestReceivable,
    Role::FeeReceivable,
    Role::PenaltyReceivable,
    Role::Suspense,
    Role::Overpaid,
    Role::Provision,
];

impl LoanPlanner<'_> {
    /// Answers `exists` to a migration that the loan already has, even under another id.
    pub(super) fn check_not_yet_migrated(&self, operation: &LoanOperation) -> Result<(), LoanRejection> {
        let LoanAction::Migrate(_) = operation.act else { return Ok(()) };
        let first =
            self.loans.loan(operation.loan_id, self.accounts).and_then(|loan| Some(loan.events.first()?.id));
        match first.and_then(|id| self.loans.applied_operation(id, self.accounts)) {
            Some((first, timestamp))
                if first.act == operation.act && first.effective_on == operation.effective_on =>
            {
                Err((Status::Exists, Some(timestamp)))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Plans a migration. The debt exists already, so the product's lending limits and stop switch do not apply.
    pub(super) fn plan_migration(
        &self,
        operation: &LoanOperation,
        migration: &Migration,
        amount: Money,
        today: Day,
    ) -> Result<LoanPlan, Status> {
        let product = self.loans.product(migration.opening.product_id).ok_or(Status::ProductNotFound)?;
        let existing = self.loans.loan(operation.loan_id, self.accounts);
        self.check_account(migration.opening.account_id, product)?;
        let mut loan = self.new_loan(operation, &migration.opening, product)?;
        let on = loan.opened_on;
        let mut replaced = None;
        if let Some(existing) = existing {
            replaced = self.replaceable_migration(&existing, migration, on)?;
            let Loan { contract, product_version, provision_rates, .. } = loan;
            loan = Loan { contract, product_version, provision_rates, events: Vec::new(), ..existing };
        }
        let kind = EventKind::Migrate { amount, balances: Box::new(migration.balances.clone()) };
        loan.push_event(self.build_event(operation, on, kind), self.loans.behaviour);
        loan.contract.subsidy_room = self.loans.claimable_subsidy(&loan, product, on)?;
        self.plan_opening_entry(loan, migration, replaced, today)
    }

    /// Checks that a migration may correct an existing loan, and returns the event that it replaces. The loan must
    /// be a migrated one with no other event. Its date and migration account can change only after a reversal.
    fn replaceable_migration(
        &self,
        loan: &Loan,
        new: &Migration,
        on: Day,
    ) -> Result<Option<EventId>, Status> {
        let register = &self.loans.register;
        let first = register.slot_of(loan.id).and_then(|slot| register.first_event_slot(slot));
        let is_migrated = first.is_some_and(|event| {
            matches!(register.operation_at(event, self.accounts).act, LoanAction::Migrate(_))
        });
        let opening = &new.opening;
        let is_same_loan = (loan.product_id, loan.account_id, loan.facts)
            == (opening.product_id, opening.account_id, opening.facts);
        let has_same_account =
            |id| self.loans.migration_account(id, self.accounts) == Some(new.migration_account_id);
        match loan.events.as_slice() {
            _ if !is_migrated || !is_same_loan => Err(Status::LoanExists),
            [] => Ok(None),
            [only] if only.effective_on == on && has_same_account(only.id) => Ok(Some(only.id)),
            _ => Err(Status::LoanExists),
        }
    }

    /// Plans the change to a loan whose only event is its new migration, or whose migration is reversed.
    pub(super) fn plan_opening_entry(
        &self,
        mut loan: Loan,
        migration: &Migration,
        reverses: Option<EventId>,
        today: Day,
    ) -> Result<LoanPlan, Status> {
        if loan.events.iter().any(|event| !matches!(event.kind, EventKind::Migrate { .. })) {
            return Err(Status::LaterEventsRestOnIt);
        }
        let product = self.loans.product_of(&loan);
        if home(migration.migration_account_id).slot().is_some() {
            return Err(Status::MigrationAccountMustBeInternal);
        }
        let account = self.check_account(migration.migration_account_id, product)?;
        let evaluation = self.loans.evaluate_within_subsidy_cap(&mut loan, product, today, None)?;
        let existing = self.loans.loan(loan.id, self.accounts);
        let mut events = loan.events.iter().chain(existing.iter().flat_map(|existing| &existing.events));
        let on = events.next().map_or(today, |migration| migration.effective_on);
        let opening_state = |loan: &Loan| self.loans.evaluate_loan(loan, &loan.events, on);
        let before = existing.as_ref().map(opening_state).transpose()?;
        let after = if on == today { evaluation.clone() } else { opening_state(&loan)? };
        let (position_before, unbilled_before): (Position, UnbilledAccrual) =
            before.map_or_default(|before| (before.position, before.unbilled_interest));

        let [unbilled_before, unbilled] = [&unbilled_before, &after.unbilled_interest]
            .map(|unbilled| unbilled.without_balances_starting_after(on, self.loans.behaviour));
        let versions = self.loans.products.get(&loan.product_id).ok_or(Status::ProductNotFound)?;
        let mut carried =
            versions.unbilled_interest.total_change_if_replaced(&unbilled_before, &unbilled, on);
        let mut past = after.position.since(&position_before);
        past[Role::InterestIncome] -= carried;
        for role in CARRIED_ROLES {
            carried += core::mem::take(&mut past[role]);
        }
        let mut plan =
            LoanPlan::for_expanded_loan(loan, evaluation, Some((account, -carried)), reverses, today);
        plan.control_account_change = plan.control_account_change.since(&past);
        Ok(plan)
    }
}

impl Loans {
    /// Returns the migration account of an event, if the event is a migration.
    fn migration_account(&self, event: EventId, accounts: &Accounts) -> Option<AccountId> {
        let LoanAction::Migrate(migration) = self.applied_operation(event, accounts)?.0.act else {
            return None;
        };
        Some(migration.migration_account_id)
    }

    /// Records what a migration or its reversal has left unposted, and the terms that a migration has corrected.
    /// `posted` is the operation's change to the control accounts. Other operations have no effect.
    pub(in crate::loan) fn record_migration(
        &mut self,
        operation: &LoanOperation,
        (loan, evaluation): (&Loan, &LoanEvaluation),
        posted: &Position,
        accounts: &Accounts,
    ) {
        let reversed = operation.act.referenced_event_id().filter(|_| loan.events.is_empty());
        let is_reversal = reversed.is_some_and(|event| self.migration_account(event, accounts).is_some());
        if !is_reversal && !matches!(operation.act, LoanAction::Migrate(_)) {
            return;
        }
        let versions = self.products.get_mut(&loan.product_id).expect("a planned event's product exists");
        versions.migration_offset.add(&posted.since(&evaluation.position.since(&loan.posted_position)));
        let corrected = operation.act.opening().zip(self.register.slot_of(loan.id));
        if let Some(((opening, slot), event)) = corrected.zip(loan.events.first()) {
            let terms = self.terms_of_new_loan(opening, event.effective_on);
            let product = self.products[&loan.product_id].current();
            let agreement =
                self.register.agreements.intern(product, loan.product_version, &terms, self.behaviour);
            self.register.records.get_mut(to_usize(slot)).agreement_number = agreement;
        }
    }
}
