//! Plans a loan operation. The result is the first violated rule, in the order of [`LoanStatus`](Status), or
//! the postings to make.

mod legacy;
mod lending;
mod limits;
mod merchant;
mod migration;
mod replay;
mod state;
mod takings;

use crate::account::AccountFlags;
use crate::accounts::Accounts;
use crate::bank_ids::{Originator, is_bank_generated_id};
use crate::context::CrossShardFacts;
use crate::loan::loans::{EVENTS_ARE_VALID, LoanEvaluation, Loans};
use crate::loan::order::{LoanAction, LoanOperation, PaymentDirection, event_kind};
use crate::loan::register::LoanSlot;
use crate::quantity::{AccountId, AccountSlot, Timestamp};
use crate::remote_account::RemoteAccount;
use crate::restriction::register::AccountRestrictionRegister;
use crate::{LoanNumber, ProductNumber};
use fen_loans::allocation::InAdvance;
use fen_loans::compact::{CompactLoanChange, CompactLoanState, CompactRepayment, PrecalculatedRepayment};
use fen_loans::control::{Position, Role, control_account};
use fen_loans::event::{Event, EventId, EventKind};
use fen_loans::lifecycle::LoanLifecycle;
use fen_loans::money::Money;
use fen_loans::product::Product;
use fen_loans::record::{Loan, UnpaidInstalments};
use fen_loans::status::LoanStatus as Status;
use fen_loans::unbilled::UnbilledAccrual;
use fen_terms::Day;

use lending::net_disbursement;

/// The postings and register updates for an operation.
pub(crate) struct LoanPlan {
    /// The id of the loan's product.
    pub(crate) product_id: ProductNumber,
    /// The change to the product's control accounts from the loan's own position.
    pub(crate) control_account_change: Position,
    /// The increase in the product's accrued, unbilled interest.
    pub(crate) unbilled_interest_increase: Money,
    /// The increase in the gain on the loan's sale, which is credited outside the control accounts.
    pub(crate) sale_gain: Money,
    /// The account that is credited (positive) with a merchant's fee, which is a part of the payout.
    pub(crate) merchant_fee: Option<(AccountSlot, Money)>,
    /// The external account and the amount debited (positive) or credited (negative).
    pub(crate) external_account_change: Option<(AccountSlot, Money)>,
    /// In behaviour version 6, the account on another shard that is owed the credit. The external account is then the
    /// product's clearing account.
    pub(crate) remote_payee: Option<AccountId>,
    /// The business date, which the operation sets if it is the first event.
    pub(crate) today: Day,
    /// The operation's update to the loan register.
    pub(crate) register_update: LoanRegisterUpdate,
}

/// The register update for an operation.
#[allow(
    clippy::large_enum_variant,
    reason = "the large variant is the common one and lives for only one event"
)]
pub(crate) enum LoanRegisterUpdate {
    /// A new or updated compact state.
    CompactState {
        target: CompactLoanDestination,
        compact: CompactLoanState,
        next_processing_day: Option<Day>,
        /// The loan's unbilled interest before and after the operation.
        unbilled: (UnbilledAccrual, UnbilledAccrual),
    },
    /// A loan that was folded from its events.
    Expanded {
        /// The loan after the operation.
        loan: Box<Loan>,
        /// The loan's evaluation after the operation.
        evaluation: Box<LoanEvaluation>,
        /// The reversed event, if the operation is a reversal.
        reverses: Option<EventId>,
    },
    /// None, because a takings loan keeps its own balances.
    Takings,
}

/// The destination of a loan's compact state.
pub(crate) enum CompactLoanDestination {
    /// The slot of an existing loan.
    Existing(LoanSlot),
    /// A new loan, with its agreement index and the borrower's account.
    New { agreement: u32, account: AccountSlot },
}

impl LoanPlan {
    fn for_expanded_loan(
        loan: Loan,
        evaluation: LoanEvaluation,
        external_account_change: Option<(AccountSlot, Money)>,
        reverses: Option<EventId>,
        today: Day,
    ) -> Self {
        let control_account_change = evaluation.position.since(&loan.posted_position);
        let product_id = loan.product_id;
        let register_update =
            LoanRegisterUpdate::Expanded { loan: Box::new(loan), evaluation: Box::new(evaluation), reverses };
        Self {
            product_id,
            control_account_change,
            unbilled_interest_increase: Money::ZERO,
            sale_gain: Money::ZERO,
            merchant_fee: None,
            external_account_change,
            remote_payee: None,
            today,
            register_update,
        }
    }
}

/// The read-only context for planning.
pub(crate) struct LoanPlanner<'a> {
    pub(crate) book: &'a crate::Book,
    pub(crate) loans: &'a Loans,
    pub(crate) accounts: &'a Accounts,
    /// The restriction register, from which the loan planner reads customer debt limits and closed periods.
    pub(crate) account_restrictions: &'a AccountRestrictionRegister,
    pub(crate) cross_shard: &'a CrossShardFacts,
    /// The initiator of the operation.
    pub(crate) initiator: Originator,
    /// The operation's sequence number, which orders loan events by arrival: its timestamp, or `u64::MAX` if it is only planned.
    pub(crate) sequence: u64,
    /// A loan's repayment that day-end has calculated ahead.
    pub(crate) precalculated_repayment: Option<(LoanSlot, &'a PrecalculatedRepayment)>,
}

/// A rejection status, with the original timestamp if the operation was already applied.
pub(crate) type LoanRejection = (Status, Option<Timestamp>);

impl LoanPlanner<'_> {
    pub(crate) fn plan(&self, operation: &LoanOperation) -> Result<LoanPlan, LoanRejection> {
        self.check_ids_and_duplicates(operation)?;
        let mut plan = self.plan_new_operation(operation).map_err(|status| (status, None))?;
        plan.sale_gain += self.sale_gain_change(&plan);
        self.check_plan_consistency(operation, &plan).map_err(|status| (status, None))?;
        let accruals = &self
            .loans
            .products
            .get(&plan.product_id)
            .expect("a planned event's product exists")
            .unbilled_interest;
        let (before, after) = match &plan.register_update {
            LoanRegisterUpdate::CompactState { unbilled: (before, after), .. } => (before, after),
            LoanRegisterUpdate::Expanded { loan, evaluation, .. } => {
                (&loan.unbilled_interest, &evaluation.unbilled_interest)
            }
            LoanRegisterUpdate::Takings => return Ok(plan),
        };
        let [before, after] = [before, after]
            .map(|unbilled| unbilled.without_balances_starting_after(plan.today, self.loans.behaviour));
        plan.unbilled_interest_increase = accruals.total_change_if_replaced(&before, &after, plan.today);
        Ok(plan)
    }

    /// Returns how much a plan raises the gain on the loan's sale. Besides the sale, a reversal or a backdated
    /// event can change it.
    fn sale_gain_change(&self, plan: &LoanPlan) -> Money {
        let LoanRegisterUpdate::Expanded { loan, reverses, .. } = &plan.register_update else {
            return Money::ZERO;
        };
        let has_price =
            |loan: &Loan| loan.events.iter().any(|event| matches!(event.kind, EventKind::SellAt { .. }));
        if reverses.is_none() && !has_price(loan) {
            return Money::ZERO;
        }
        let gain =
            |loan: &Loan| if has_price(loan) { self.loans.lifecycle(loan).sale_gain() } else { Money::ZERO };
        gain(loan) - self.loans.loan(loan.id, self.accounts).map_or(Money::ZERO, |before| gain(&before))
    }

    fn check_ids_and_duplicates(&self, operation: &LoanOperation) -> Result<(), LoanRejection> {
        if operation.id == 0 || operation.loan_id.is_zero() {
            return Err((Status::IdMustNotBeZero, None));
        }
        if self.initiator.may_not_use_id(operation.id) {
            return Err((Status::IdMustNotBeTheBanksOwn, None));
        }
        if operation.id == u128::MAX || operation.loan_id == LoanNumber::MAX {
            return Err((Status::IdMustNotBeIntMax, None));
        }
        match self.book.applied_loan_operation(operation.id) {
            Some((existing, timestamp)) => match existing.first_difference(operation) {
                None => Err((Status::Exists, Some(timestamp))),
                Some(difference) => Err((difference, None)),
            },
            None => self.check_not_yet_migrated(operation),
        }
    }

    fn plan_new_operation(&self, operation: &LoanOperation) -> Result<LoanPlan, Status> {
        let may_be_zero = matches!(operation.act, LoanAction::Settle { .. });
        let amount = match operation.act.amount() {
            Some(amount) if amount.is_zero() && !may_be_zero => return Err(Status::AmountMustNotBeZero),
            Some(amount) => Money::from_amount(amount).ok_or(Status::AmountTooLarge)?,
            None => Money::ZERO,
        };
        let on = operation.effective_on.day().ok_or(Status::DateOutOfRange)?;
        let today = self.loans.business_date.unwrap_or(on);
        if on > today {
            return Err(Status::EffectiveOnMustNotFollowBusinessDate);
        }
        // A reversal is booked today, and the client does not choose its value date.
        // A correction is booked today as well, and keeps the date of the error.
        let is_client_dated = self.initiator == Originator::Client
            && !matches!(operation.act, LoanAction::Reverse { .. })
            && !operation.is_correction(self.loans.behaviour);
        if is_client_dated && self.account_restrictions.periods_closed_through >= Some(on) {
            return Err(Status::PeriodIsClosed);
        }
        if matches!(operation.act, LoanAction::Sell { owner: 0 } | LoanAction::SellAt { owner: 0, .. })
            && self.loans.behaviour.requires_loan_buyer()
        {
            return Err(Status::IdMustNotBeZero);
        }
        let may_be_closed =
            !self.account_restrictions.customers.is_empty() || self.cross_shard.remote_account.is_some();
        if may_be_closed && !self.converts_existing_debt() {
            self.check_customer_status(operation)?;
        }
        if self.book.served_takings_loan(operation.loan_id).is_some() {
            self.plan_takings_event(operation, today)
        } else if let LoanAction::OpenLine(opening) = &operation.act {
            self.plan_credit_line(operation, opening, amount, today)
        } else if let LoanAction::Disburse(opening) = &operation.act {
            let plan = self.plan_draw(operation, opening, amount, on, today)?;
            match &opening.merchant {
                Some(merchant) => self.with_merchant(plan, merchant),
                None => Ok(plan),
            }
        } else if let LoanAction::Migrate(migration) = &operation.act {
            self.plan_migration(operation, migration, amount, today)
        } else if let LoanAction::Reverse { event_id } = &operation.act {
            self.plan_reversal(operation, *event_id, today)
        } else {
            self.plan_event(operation, amount, on, today)
        }
    }

    /// Returns the product for a new loan or draw, if it is open for lending.
    fn product_open_for_lending(&self, id: ProductNumber) -> Result<&Product, Status> {
        let product = self.loans.product(id).ok_or_else(|| {
            let is_blocked = self.loans.blocked_products.contains(&id);
            if is_blocked { Status::ControlAccountExists } else { Status::ProductNotFound }
        })?;
        let is_stopped = product.is_stopped && !self.converts_existing_debt();
        if is_stopped { Err(Status::ProductStopped) } else { Ok(product) }
    }

    /// Validates an account that will be debited or credited.
    fn check_account(&self, id: AccountId, product: &Product) -> Result<AccountSlot, Status> {
        if let Some(remote) = self.remote_account(id) {
            remote.check(product.ledger)?;
            return self.slot_or_stand_in(id, product);
        }
        self.check_account_in_slot(self.slot_or_stand_in(id, product)?, product)
    }

    fn remote_account(&self, id: AccountId) -> Option<&RemoteAccount> {
        self.cross_shard.remote_account.as_ref().filter(|remote| remote.id == id)
    }

    /// Returns an account's slot. The product's clearing account stands in for an account on another shard.
    fn slot_or_stand_in(&self, id: AccountId, product: &Product) -> Result<AccountSlot, Status> {
        let id = self.remote_account(id).map_or(id, |_| control_account(product.number(), Role::Clearing));
        self.accounts.slot_of(id).ok_or(Status::AccountNotFound)
    }

    fn check_account_in_slot(&self, slot: AccountSlot, product: &Product) -> Result<AccountSlot, Status> {
        let account = self.accounts.get(slot);
        if account.ledger != product.ledger {
            return Err(Status::AccountHasDifferentLedger);
        }
        // A guarantor on another shard pays through the clearing account.
        let is_called = || {
            self.initiator == Originator::Bank
                && account.id == control_account(product.number(), Role::Clearing)
        };
        if self.loans.is_control_account(account.id) && !is_called() {
            return Err(Status::AccountIsAControlAccount);
        }
        if account.flags.contains(AccountFlags::CLOSED) {
            return Err(Status::AccountAlreadyClosed);
        }
        Ok(slot)
    }

    fn build_event(&self, operation: &LoanOperation, on: Day, kind: EventKind) -> Event {
        Event { id: operation.id, effective_on: on, sequence: self.sequence, kind }
    }

    fn plan_reversal(
        &self,
        operation: &LoanOperation,
        event_id: EventId,
        today: Day,
    ) -> Result<LoanPlan, Status> {
        let mut loan = self.loans.loan(operation.loan_id, self.accounts).ok_or(Status::LoanNotFound)?;
        let event = self.loans.register.events.find_slot(event_id).ok_or(Status::EventNotFound)?;
        let reversed = self.loans.register.operation_at(event, self.accounts);
        if reversed.loan_id != operation.loan_id {
            return Err(Status::EventHasDifferentLoan);
        }
        if matches!(reversed.act, LoanAction::OpenLine(_)) && !loan.events.is_empty() {
            return Err(Status::LineDrawn);
        }
        // A repricing cannot be reversed, because day-end would apply it again. Staff set another rate instead.
        let is_repricing =
            matches!(reversed.act, LoanAction::Reschedule(_)) && is_bank_generated_id(event_id);
        if is_repricing || matches!(reversed.act, LoanAction::Reverse { .. }) {
            return Err(Status::EventNotReversible);
        }
        let direction = reversed.act.payment_direction();
        if self.loans.register.events.record(event).is_reversed != 0 {
            return Err(Status::EventAlreadyReversed);
        }
        let account = specified_or_loan_account(reversed.act.account(), loan.account_id);
        let is_closed = [loan.account_id, account].into_iter().any(|id| self.is_customer_closed(id));
        if is_closed && self.loans.behaviour.checks_customer_closure() {
            return Err(Status::CustomerMayNotBorrow);
        }
        let amount = reversed.act.amount().and_then(Money::from_amount).unwrap_or_default();
        // Only a credit can be completed later: the other shard could reject a debit for lack of funds.
        let clearing = self
            .clearing_for_remote_payee(account, loan.account_id, self.loans.product_of(&loan))
            .filter(|_| direction == Some(PaymentDirection::Collected));
        let remote_payee = clearing.map(|_| account);
        let account =
            clearing.map_or_else(|| self.slot_or_stand_in(account, self.loans.product_of(&loan)), Ok)?;
        loan.events.retain(|event| event.id != event_id);
        if let LoanAction::Migrate(migration) = &reversed.act {
            return self.plan_opening_entry(loan, migration, Some(event_id), today);
        }
        if matches!(reversed.act, LoanAction::OpenLine(_)) {
            (loan.line, loan.is_cancelled) = (None, true);
        }
        let has_recoveries = loan.events.iter().any(|event| matches!(event.kind, EventKind::Recover { .. }));
        let reports_dependency = self.loans.behaviour.checks_events_in_date_order();
        let reversal_status = |status| if reports_dependency { Status::LaterEventsRestOnIt } else { status };
        if matches!(reversed.act, LoanAction::WriteOff) && has_recoveries {
            return Err(reversal_status(Status::LoanNotWrittenOff));
        }
        let product = self.loans.product_of(&loan);
        if self.loans.behaviour.restores_subsidy_on_reversal()
            && loan.contract.behaviour.recalculates_subsidy_on_reschedule()
        {
            loan.contract.subsidy_room =
                self.loans.claimable_subsidy(&loan, product, today).map_err(reversal_status)?;
        }
        let evaluation = self
            .loans
            .evaluate_within_subsidy_cap(&mut loan, product, today, None)
            .map_err(reversal_status)?;
        let is_draw = matches!(reversed.act, LoanAction::Disburse(_));
        let moved = if is_draw { net_disbursement(&loan, amount) } else { amount };
        let external = direction
            .map(|direction| (account, if direction == PaymentDirection::PaidOut { moved } else { -moved }));
        let plan = LoanPlan::for_expanded_loan(loan, evaluation, external, Some(event_id), today);
        match reversed.act.merchant() {
            Some(merchant) => self.with_merchant(plan, merchant),
            None => Ok(LoanPlan { remote_payee, ..plan }),
        }
    }

    fn plan_event(
        &self,
        operation: &LoanOperation,
        amount: Money,
        on: Day,
        today: Day,
    ) -> Result<LoanPlan, Status> {
        let slot = self.loans.register.slot_of(operation.loan_id).ok_or(Status::LoanNotFound)?;
        let agreement = self.loans.register.agreement(slot);
        let product = self.loans.product_at_version(agreement.product_id, agreement.product_version);
        let signed = |payment| if payment == PaymentDirection::Collected { amount } else { -amount };
        let moved = operation.act.account().zip(operation.act.payment_direction().map(signed));
        let mut remote_payee = None;
        let external_account_change = match moved {
            // The loan's own account needs no lookup.
            Some((specified, money)) if specified.is_zero() => {
                Some((self.check_account_in_slot(self.loans.register.account_slot(slot), product)?, money))
            }
            Some((specified, money)) if (-money).is_positive() => {
                let borrower = self.accounts.get(self.loans.register.account_slot(slot)).id;
                let clearing = self.clearing_for_remote_payee(specified, borrower, product);
                remote_payee = clearing.map(|_| specified);
                Some((clearing.map_or_else(|| self.check_account(specified, product), Ok)?, money))
            }
            Some((specified, money)) => Some((self.check_account(specified, product)?, money)),
            None => None,
        };
        if let LoanAction::Repay { in_advance, .. } = &operation.act
            && let Some(CompactLoanChange {
                control_account_change,
                new_state: compact,
                next_processing_day,
                unbilled_before_and_after: unbilled,
            }) = self.plan_compact_repayment(slot, amount, *in_advance, on, today)?
        {
            let target = CompactLoanDestination::Existing(slot);
            let register_update =
                LoanRegisterUpdate::CompactState { target, compact, next_processing_day, unbilled };
            return Ok(LoanPlan {
                product_id: product.number(),
                control_account_change: control_account_change.to_position(),
                unbilled_interest_increase: Money::ZERO,
                sale_gain: Money::ZERO,
                merchant_fee: None,
                external_account_change,
                remote_payee: None,
                today,
                register_update,
            });
        }
        let mut loan = self.loans.loan_at(slot, self.accounts);
        let contract = loan.contract.clone();
        let earlier = LoanLifecycle::after_events(&contract, &loan.events, &loan.event_behaviours)
            .expect(EVENTS_ARE_VALID);
        let unpaid_before = {
            let state = self.loans.with_behaviours(&loan, earlier.clone().advanced_to(today));
            self.check_state_allows_event(&loan, &state, operation, on, amount)?;
            UnpaidInstalments::of(&state, today)
        };
        let kind = event_kind(&operation.act, amount).ok_or(Status::RescheduleMustNameOne)?;
        let within_limits = self.check_new_terms(&loan, &kind, on);
        loan.push_event(self.build_event(operation, on, kind), self.loans.behaviour);
        if matches!(operation.act, LoanAction::Reschedule(_))
            && loan.contract.behaviour.recalculates_subsidy_on_reschedule()
        {
            loan.contract.subsidy_room = self.loans.claimable_subsidy(&loan, product, on)?;
        }
        let evaluation = self.loans.evaluate_within_subsidy_cap(&mut loan, product, today, Some(earlier))?;
        // A change that is impossible is reported before one that the product does not allow.
        within_limits?;
        if self.loans.behaviour.protects_billed_instalments()
            && loan.last_event_raises_billed_instalments(
                today,
                Some([&unpaid_before, &evaluation.unpaid_instalments]),
            )
        {
            return Err(Status::RaisesBilledInstalments);
        }
        let plan = LoanPlan::for_expanded_loan(loan, evaluation, external_account_change, None, today);
        Ok(LoanPlan { remote_payee, ..plan })
    }

    /// Plans a repayment on a loan that stays in compact state. Returns `None` if a full fold is needed.
    fn plan_compact_repayment(
        &self,
        slot: LoanSlot,
        amount: Money,
        advance_payment_rule: Option<InAdvance>,
        value_date: Day,
        today: Day,
    ) -> Result<Option<CompactLoanChange>, Status> {
        let register = &self.loans.register;
        let repayment = CompactRepayment {
            amount,
            advance_payment_rule,
            value_date,
            today,
            origination_behaviour: register.agreement(slot).contract.behaviour,
            current_behaviour: self.loans.behaviour,
        };
        let calculate = || register.compact_loan(slot).map_or(Ok(None), |mut loan| loan.repay(&repayment));
        if let Some((_, known)) = self.precalculated_repayment.filter(|(own_slot, _)| *own_slot == slot)
            && known.repayment == repayment
            && register.record(slot).compact_state() == Some(known.state_before)
        {
            debug_assert_eq!(
                calculate(),
                Ok(Some(known.resulting_change.clone())),
                "a precalculated repayment is exact"
            );
            return Ok(Some(known.resulting_change.clone()));
        }
        calculate()
    }
}

fn specified_or_loan_account(specified: Option<AccountId>, loan_account: AccountId) -> AccountId {
    specified.filter(|account| !account.is_zero()).unwrap_or(loan_account)
}
