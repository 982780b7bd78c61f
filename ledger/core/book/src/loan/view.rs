//! The result of a loan lookup, as of the business date.

use super::loans::{EVENTS_ARE_VALID, Loans};
use super::order::OriginationData;
use crate::accounts::Accounts;
use crate::quantity::{AccountId, Amount};
use crate::{LoanNumber, ProductNumber};
use fen_loans::classes::Class;
use fen_loans::cost::replay_with_cash_flows;
use fen_loans::event::{Event, EventId, EventKind};
use fen_loans::lifecycle::{LoanEventEffect, LoanLifecycle};
use fen_loans::money::{Component, Money, Parts};
use fen_loans::position::{Classification, classify, watch_period_end};
use fen_loans::product::Product;
use fen_loans::record::Loan;
use fen_loans::row::ScheduleRow;
use fen_terms::{AnnualCost, Day, Rate};

/// The state of a loan: the first variant that applies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LoanState {
    /// A credit line that has not been drawn on yet.
    Approved,
    /// A credit line whose opening was reversed, or a takings loan whose disbursement was.
    Cancelled,
    /// The loan was sold.
    Sold,
    /// The outstanding balance was written off.
    WrittenOff,
    /// The loan is no longer an asset but is still owed.
    ChargedOff,
    /// The borrower paid more than was owed.
    Overpaid,
    /// The loan is fully repaid.
    Closed,
    /// The loan has an outstanding balance.
    Active,
}

impl LoanState {
    /// Returns the name used in output and APIs.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Approved => "approved",
            Self::Cancelled => "cancelled",
            Self::Sold => "sold",
            Self::WrittenOff => "written_off",
            Self::ChargedOff => "charged_off",
            Self::Overpaid => "overpaid",
            Self::Closed => "closed",
            Self::Active => "active",
        }
    }
}

/// The details of a loan's charge-off or write-off.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WriteOffDetails {
    /// The date of the charge-off or write-off.
    pub on: Day,
    /// The amounts owed on that date.
    pub parts: Parts,
    /// The amount recovered since the charge-off or write-off.
    pub recovered: Money,
}

/// A loan, as of the business date.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanView {
    /// The loan's id.
    pub id: LoanNumber,
    /// The loan's product.
    pub product_id: ProductNumber,
    /// The product version that the loan was originated under.
    pub product_version: u32,
    /// Whether the product makes collections all-or-nothing.
    pub collects_in_full: bool,
    /// The borrower's account.
    pub account_id: AccountId,
    /// The business date of the lookup.
    pub as_of: Day,
    /// The loan's state.
    pub state: LoanState,
    /// The credit limit, if the loan is a credit line.
    pub line: Option<Money>,
    /// The total disbursed.
    pub drawn: Money,
    /// The outstanding amounts, by component.
    pub outstanding: Parts,
    /// The past-due part of the outstanding amounts.
    pub overdue: Parts,
    /// The amounts paid, by component.
    pub paid: Parts,
    /// The overpaid balance.
    pub overpaid: Money,
    /// The amount that settles the loan today.
    pub payoff: Money,
    /// The unbilled interest of the current period up to today.
    pub accrued: Money,
    /// The part of `outstanding` that is owed today, without future interest and fees. `payoff` is its total
    /// less `overpaid` and [`Self::interest_paid_in_advance`].
    pub owed_today: Parts,
    /// The current rate.
    pub rate: Rate,
    /// The date from which the loan has that rate, if its rate has changed.
    pub rate_since: Option<Day>,
    /// The contractual cash flows by date, negative for amounts that the borrower receives: see
    /// [`Self::annual_cost`].
    pub payments_agreed: Vec<(Day, Money)>,
    /// The charge-off or write-off, if any.
    pub given_up: Option<WriteOffDetails>,
    /// The amount that the borrower of a written-off loan still owes.
    pub recoverable: Option<Money>,
    /// For a restructured loan, the first day after its observation period, provided that it pays on time
    /// until then.
    pub watched_until: Option<Day>,
    /// Days past due, class and stage. A written-off loan is classed as a loss, with its days past due at the
    /// write-off.
    pub standing: Classification,
    /// The buyer, if the loan was sold.
    pub owner: Option<u128>,
    /// The origination metadata stored with the loan.
    pub facts: OriginationData,
    /// The current schedule or, for an undrawn credit line, the projected schedule.
    pub rows: Vec<ScheduleRow>,
    /// The effect of each event.
    pub effects: Vec<(EventId, LoanEventEffect)>,
}

/// An operation in a loan's history. Day-end applies some itself, such as a repricing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AppliedLoanEvent {
    /// The operation, with its defaults filled in.
    pub operation: super::order::LoanOperation,
    /// When it was applied.
    pub timestamp: crate::Timestamp,
    /// Whether a later operation has reversed it.
    pub is_reversed: bool,
}

impl LoanView {
    /// Returns the interest that was paid for future days, which an early settlement refunds.
    pub fn interest_paid_in_advance(&self) -> Money {
        (self.owed_today.total() - self.overpaid - self.payoff).clamp_to_non_negative()
    }

    /// Returns the amount that an event moved, if the event was accepted.
    pub fn event_amount(&self, event: EventId) -> Option<Amount> {
        let (_, effect) = self.effects.iter().find(|(id, _)| *id == event)?;
        Some((effect.parts.total() + effect.overpaid).clamp_to_non_negative().to_amount())
    }

    /// Returns the contractual annual cost, provided that something is lent and at least as much is repaid.
    /// This is the internal rate of return of the borrower's payments if every instalment is paid on time,
    /// including fees and excluding penalties.
    pub fn annual_cost(&self) -> Option<AnnualCost> {
        let payments: Vec<(Day, i128)> =
            self.payments_agreed.iter().map(|(on, amount)| (*on, amount.get())).collect();
        AnnualCost::of(&payments)
    }
}

impl Loans {
    /// Returns the loan with this id as of the business date, if it exists.
    pub fn view(&self, id: LoanNumber, accounts: &Accounts) -> Option<LoanView> {
        self.loan(id, accounts).map(|loan| self.view_of(&loan))
    }

    /// Returns a loan as of the business date.
    pub fn view_of(&self, loan: &Loan) -> LoanView {
        let as_of = self.today();
        let (lifecycle, payments_agreed) = replay_with_cash_flows(loan, as_of).expect(EVENTS_ARE_VALID);
        let lifecycle = self.with_behaviours(loan, lifecycle);
        let outstanding = lifecycle.outstanding();
        let (owed_today, payoff) = lifecycle.ledger_amounts_owed_and_payoff(as_of);
        let state = if loan.is_cancelled {
            LoanState::Cancelled
        } else if loan.events.is_empty() {
            LoanState::Approved
        } else if lifecycle.sold.is_some() {
            LoanState::Sold
        } else if lifecycle.written_off_on.is_some() {
            LoanState::WrittenOff
        } else if lifecycle.overpaid.is_positive() {
            LoanState::Overpaid
        } else if lifecycle.is_closed() {
            LoanState::Closed
        } else if lifecycle.charged_off.is_some() {
            LoanState::ChargedOff
        } else {
            LoanState::Active
        };
        LoanView {
            id: loan.id,
            product_id: loan.product_id,
            product_version: loan.product_version,
            collects_in_full: self.product_of(loan).collects_in_full,
            account_id: loan.account_id,
            as_of,
            state,
            line: loan.line,
            drawn: lifecycle.drawn(),
            outstanding,
            overdue: lifecycle
                .rows
                .iter()
                .filter(|row| row.due_on < as_of)
                .map(ScheduleRow::outstanding)
                .sum(),
            paid: lifecycle.rows.iter().map(|row| row.paid).sum(),
            overpaid: lifecycle.overpaid,
            payoff: payoff.clamp_to_non_negative(),
            accrued: lifecycle.accrued(as_of),
            owed_today,
            rate: lifecycle.rate_on(as_of),
            rate_since: lifecycle
                .rates
                .array_windows()
                .rev()
                .find_map(|[(_, before), (on, after)]| (before != after).then_some(*on)),
            payments_agreed,
            given_up: amounts_at_write_off(loan, &lifecycle),
            recoverable: loan
                .events
                .iter()
                .any(|event| event.kind == EventKind::WriteOff)
                .then(|| (lifecycle.owed_at_write_off - lifecycle.recovered).clamp_to_non_negative()),
            watched_until: watch_period_end(&lifecycle, self.product_of(loan)).filter(|end| as_of < *end),
            standing: reported_classification(&lifecycle, self.product_of(loan), as_of),
            owner: lifecycle.sold.map(|sold| sold.owner),
            facts: loan.facts,
            effects: lifecycle.effects.iter().map(|effect| (effect.event, *effect)).collect(),
            rows: if loan.events.is_empty() {
                schedule_if_fully_drawn(loan)
            } else {
                reported_rows(loan, lifecycle)
            },
        }
    }
}

/// Returns the schedule without the future interest and fees that a write-off cancelled, which were never owed.
fn reported_rows(loan: &Loan, lifecycle: LoanLifecycle<'_>) -> Vec<ScheduleRow> {
    let LoanLifecycle { mut rows, effects, .. } = lifecycle;
    let write_off = loan.events.iter().find(|event| event.kind == EventKind::WriteOff);
    let Some(effect) = write_off.and_then(|event| effects.iter().find(|effect| effect.event == event.id))
    else {
        return rows;
    };
    let mut cancelled = rows.iter().map(|row| row.written_off).sum::<Parts>() - effect.parts;
    for row in rows.iter_mut().rev() {
        for component in [Component::Interest, Component::Fee, Component::Penalty] {
            let part = cancelled[component].min(row.written_off[component]).clamp_to_non_negative();
            row.due[component] -= part;
            row.written_off[component] -= part;
            cancelled[component] -= part;
        }
    }
    rows
}

/// Returns the amounts owed when the loan was first charged off or written off, excluding future interest.
fn amounts_at_write_off(loan: &Loan, current: &LoanLifecycle<'_>) -> Option<WriteOffDetails> {
    let is_write_off = |event: &&Event| matches!(event.kind, EventKind::ChargeOff | EventKind::WriteOff);
    let first = loan.events.iter().filter(is_write_off).map(Event::order).min()?;
    let before: Vec<Event> = loan.events.iter().filter(|event| event.order() < first).cloned().collect();
    let mut lifecycle = loan.replay_events(&before, first.0).ok()?;
    let parts = if current.charged_off.is_none() {
        lifecycle.event_behaviour =
            loan.event_behaviours.version_of_event(first.1).max(loan.contract.behaviour);
        lifecycle.net_debt_for_write_off(first.0)
    } else {
        lifecycle.owed_on_settlement(first.0)
    };
    // Receipts after a charge-off pay instalments; receipts after a write-off do not.
    let paid: Parts = current.rows.iter().map(|row| row.paid).sum();
    let since = current.charged_off.as_ref().map_or(Money::ZERO, |before| (paid - before.paid).total());
    Some(WriteOffDetails { on: first.0, parts, recovered: since + current.recovered })
}

/// Returns the loan's delinquency status. A written-off loan is reported as a loss, as of the write-off date.
fn reported_classification(lifecycle: &LoanLifecycle<'_>, product: &Product, as_of: Day) -> Classification {
    let Some(on) = lifecycle.written_off_on else { return classify(lifecycle, product, as_of) };
    let was_past_due = |row: &&ScheduleRow| row.due_on < on && row.written_off.total().is_positive();
    let since = lifecycle.rows.iter().find(was_past_due).map_or(on, |row| row.due_on);
    let days_past_due = since.days_until(on).max(0).unsigned_abs();
    Classification { days_past_due, class: Class::Loss, stage: 3, is_non_accrual: false }
}

/// Returns the schedule that an approved loan would have if its credit line were fully drawn on its opening date.
fn schedule_if_fully_drawn(loan: &Loan) -> Vec<ScheduleRow> {
    let Some(full_draw) = loan.full_draw() else { return Vec::new() };
    let lifecycle = LoanLifecycle::fold(&loan.contract, &[full_draw], loan.opened_on);
    lifecycle.expect("a credit line is opened only with valid terms").rows
}
