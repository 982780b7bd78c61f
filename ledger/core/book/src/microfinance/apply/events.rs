//! Connects takings loans to the loan planner: finds their events, and plans and records a new one.

use crate::bank_ids::bank_generated_transfer_id;
use crate::loan::order::{ALL_AMOUNTS_DUE, LoanAction, LoanOperation};
use crate::loan::view::AppliedLoanEvent;
use crate::microfinance::register::TakingsLoanKey;
use crate::microfinance::servicing::BeforeEvent;
use crate::microfinance::takings::{TakingsEvent, TakingsLoan};
use crate::quantity::{AccountId, Timestamp};
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::control::Position;
use fen_loans::event::EventId;
use fen_loans::money::Money;
use fen_loans::status::LoanStatus;
use fen_terms::Day;

/// The effect of an event on a takings loan.
pub(crate) struct TakingsLoanChange {
    key: TakingsLoanKey,
    after: TakingsLoan,
    pub(crate) product_id: ProductNumber,
    pub(crate) borrower: AccountId,
    pub(crate) control_account_change: Position,
    pub(crate) sale_gain: Money,
    /// The account and the amount debited (positive) or credited (negative). Zero is the borrower's account.
    pub(crate) payment: Option<(AccountId, Money)>,
}

impl Book {
    /// Finds a takings loan, unless it has moved to another shard.
    pub(crate) fn served_takings_loan(&self, id: LoanNumber) -> Option<TakingsLoanKey> {
        let key = self.microfinance.takings_loans_by_id.get(&id).copied();
        key.filter(|key| self.accounts.serves(self.accounts.get_copy(key.0).id))
    }

    fn takings_event(&self, id: EventId) -> Option<&TakingsEvent> {
        self.microfinance.loan(*self.microfinance.takings_loans_by_event.get(&id)?).event(id)
    }

    /// Returns an operation that was applied to a loan of any kind, and its timestamp.
    pub fn applied_loan_operation(&self, id: EventId) -> Option<(LoanOperation, Timestamp)> {
        let of_takings = || self.takings_event(id).map(|event| (event.operation.clone(), event.timestamp));
        self.loans.applied_operation(id, &self.accounts).or_else(of_takings)
    }

    /// Returns the product of a loan of any kind, and every operation that was applied to the loan, in order.
    pub fn loan_events(&self, id: LoanNumber) -> Option<(ProductNumber, Vec<AppliedLoanEvent>)> {
        if let Some(key) = self.served_takings_loan(id) {
            let loan = self.microfinance.loan(key);
            let applied = |TakingsEvent { operation, timestamp, is_reversed, .. }| AppliedLoanEvent {
                operation,
                timestamp,
                is_reversed,
            };
            return Some((loan.product_id, loan.events.iter().cloned().map(applied).collect()));
        }
        let (register, slot) = (&self.loans.register, self.loans.register.slot_of(id)?);
        let applied = |event| {
            let record = register.events.record(event);
            let (timestamp, is_reversed) = (record.timestamp, record.is_reversed != 0);
            AppliedLoanEvent {
                operation: register.operation_at(event, &self.accounts),
                timestamp,
                is_reversed,
            }
        };
        let mut events: Vec<_> = register.event_slots(slot).map(applied).collect();
        events.reverse();
        Some((register.agreement(slot).product_id, events))
    }

    /// Returns the loan of any kind that an operation was applied to, unless it has moved to another shard.
    pub fn loan_of_event(&self, id: EventId) -> Option<LoanNumber> {
        let of_takings = || self.takings_event(id).map(|event| event.operation.loan_id);
        self.loans.loan_of_event(id).or_else(|| of_takings().filter(|loan| self.holds_loan(*loan)))
    }

    /// Returns whether this book serves a loan of any kind.
    pub fn holds_loan(&self, id: LoanNumber) -> bool {
        self.loans.holds(id) || self.served_takings_loan(id).is_some()
    }

    /// Returns the amount that a takings loan must be repaid by the end of a day.
    pub(crate) fn takings_amount_due(&self, id: LoanNumber, day: Day) -> Option<Money> {
        Some(self.microfinance.loan(self.served_takings_loan(id)?).arrears(day.plus_days(1)?).0)
    }

    /// Fills in what an operation on a takings loan omits: the loan of a reversal, the date of a retry, and the
    /// amount due. `remote_funds` are those of a payer on another shard.
    pub(crate) fn fill_takings_defaults(&self, operation: &mut LoanOperation, remote_funds: Option<Money>) {
        let original = self.takings_event(operation.id).map(|event| &event.operation);
        if operation.loan_id.is_zero() {
            let referenced = operation.act.referenced_event_id().and_then(|id| self.takings_event(id));
            let event = original.or(referenced.map(|event| &event.operation));
            operation.loan_id = event.map_or(LoanNumber::ZERO, |event| event.loan_id);
        }
        let Some(key) = self.served_takings_loan(operation.loan_id) else { return };
        if operation.effective_on.is_zero() {
            operation.effective_on = original.map_or(self.loans.today().into(), |event| event.effective_on);
        }
        if let LoanAction::Repay { account_id, amount, .. } = &mut operation.act
            && *amount == ALL_AMOUNTS_DUE
        {
            let loan = self.microfinance.loan(key);
            let due = operation.effective_on.day().and_then(|day| self.takings_amount_due(loan.id, day));
            let payer = if account_id.is_zero() { Some(key.0) } else { self.accounts.slot_of(*account_id) };
            let in_full =
                self.loans.product_at_version(loan.product_id, loan.product_version).collects_in_full;
            let available = payer.map(|payer| self.spendable_amount(payer)).or(remote_funds);
            let collected = available
                .filter(|available| !in_full && available.is_positive())
                .into_iter()
                .chain(due)
                .min();
            *amount = original
                .and_then(|event| event.act.amount())
                .or(collected.map(Money::to_amount))
                .unwrap_or_default();
        }
    }

    /// Calculates the effect of an event on a takings loan.
    pub(crate) fn takings_loan_change(
        &self,
        operation: &LoanOperation,
        timestamp: Timestamp,
    ) -> Result<TakingsLoanChange, LoanStatus> {
        let key = self.served_takings_loan(operation.loan_id).ok_or(LoanStatus::LoanNotFound)?;
        let before = self.microfinance.loan(key);
        let (mut after, (own, current)) = (before.clone(), self.loans.own_and_current_product(before));
        let payment = after.apply_event(operation, timestamp, own)?;
        after.update_fee_and_provision(self.loans.today(), own, current);
        Ok(TakingsLoanChange {
            key,
            product_id: before.product_id,
            borrower: self.accounts.get(key.0).id,
            control_account_change: after.ledger_position(own).since(&before.ledger_position(own)),
            sale_gain: after.sale_gain() - before.sale_gain(),
            payment,
            after,
        })
    }

    /// Calculates the effect of an event on the control accounts at the start of an earlier day. There is none if the loan
    /// has recoveries, whose dates are not kept.
    pub(crate) fn takings_loan_change_as_of(&self, operation: &LoanOperation, day: Day) -> Option<Position> {
        let TakingsLoanChange { key, after, .. } =
            self.takings_loan_change(operation, Timestamp::ZERO).ok()?;
        let before = Some(self.microfinance.loan(key)).filter(|loan| loan.recovered_amount().is_zero())?;
        let (own, current) = self.loans.own_and_current_product(before);
        let [before, after] = [before.clone(), after].map(|mut loan| {
            loan.as_of = day;
            loan.update_fee_and_provision(day, own, current);
            loan.ledger_position(own)
        });
        Some(after.since(&before))
    }

    /// Records an event on a takings loan once it is posted.
    pub(crate) fn record_takings_event(&mut self, operation: &LoanOperation, timestamp: Timestamp) {
        let TakingsLoanChange { key, after, product_id, control_account_change, .. } = self
            .takings_loan_change(operation, timestamp)
            .expect("posting an event does not change its loan");
        let versions = self.loans.products.get_mut(&product_id).expect("a loan's product is in the catalog");
        versions.third_party_settlements.add(&control_account_change);
        let (state, next_day) = (&mut self.microfinance, after.next_processing_day);
        let before = core::mem::replace(&mut state.account_mut(key.0).loans[key.1], after);
        state.account_mut(key.0).update_repayment_intervals(timestamp, Money::ZERO);
        state.move_in_day_end_schedule(key, before.next_processing_day, next_day);
        state.takings_loans_by_event.insert(operation.id, key);
        self.record_takings_notices(key, before.open_arrears(), timestamp);
    }

    /// Records what was posted after `preceding_timestamp` as an event with the id of its first transfer, by which it can be
    /// reversed. Returns that id.
    pub(super) fn record_posting_as_event(
        &mut self,
        key: TakingsLoanKey,
        (act, on): (LoanAction, Day),
        before: &BeforeEvent,
        preceding_timestamp: Timestamp,
    ) -> Option<EventId> {
        let timestamp = self.journal_tail.last_transfer_timestamp();
        if timestamp <= preceding_timestamp || !self.behaviour().applies_loan_events_to_takings_loans() {
            return None;
        }
        let id = bank_generated_transfer_id(preceding_timestamp.plus(1)).get();
        let loan = &mut self.microfinance.account_mut(key.0).loans[key.1];
        loan.push_event(
            LoanOperation { id, loan_id: loan.id, effective_on: on.into(), act },
            timestamp,
            before,
        );
        self.microfinance.takings_loans_by_event.insert(id, key);
        Some(id)
    }
}
