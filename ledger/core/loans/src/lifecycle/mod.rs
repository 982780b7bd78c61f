//! The lifecycle of a loan: the canonical amounts due, paid and outstanding, computed as a pure fold over its
//! events.
//!
//! [`LoanLifecycle::fold`] takes the contract, the events in any order and the as-of date. Events are applied
//! by effective date, then in arrival order. A backdated event, or a reversed one (which is omitted),
//! therefore yields exactly the state that timely processing would have produced. No state is retained
//! between folds.
//!
//! **Invariants.** For each row and component, due = paid + waived + written off + subsidised + outstanding.
//! Principal due over all rows = drawn + credited. The borrower's payments = amounts paid on the rows + the
//! overpaid balance + refunds and chargebacks taken from it. Interest is exact until billed and is rounded
//! once per row.
//!
//! **Out of scope.** Accounts and postings (they are derived from the difference between two states),
//! rejecting an event because of the borrower's balance, and any clock.
//!
//! This file has the state, and `event.rs` gives each event its rule. The rules are in `draw.rs`, `pay.rs`,
//! `settlement.rs`, `charges.rs`, `overpayment.rs`, `reschedule.rs`, `restructure.rs` and `losses.rs`.
//!
//! Tested against published scenarios of other engines in the book's `tests/published_scenarios`.

mod advance;
mod amendment;
mod bullet;
mod chargeback;
mod charges;
pub(crate) mod concession;
mod deferred_fee;
mod draw;
pub mod event;
mod grace;
mod levels;
mod losses;
mod migration;
mod overpayment;
mod owed;
mod pay;
mod rate_reversal;
pub(crate) mod recognition;
mod reprice;
mod reschedule;
mod restructure;
mod sale;
mod settlement;
mod subsidy;
mod subsidy_fraction;
mod suspense;

use crate::allocation::InAdvance;
use crate::contract::{Contract, InterestOn, Prepayment};
use crate::conversion::from_schedule_money;
use crate::event::{ChargeKind, Event, EventId, EventKind};
use crate::event_behaviours::EventBehaviourVersions;
use crate::lifecycle::bullet::BulletInterestMethod;
use crate::lifecycle::concession::ForgivenDebt;
use crate::lifecycle::deferred_fee::FeeAmortisation;
use crate::lifecycle::rate_reversal::PlanBeforeRateChange;
use crate::money::{Component, Money, Parts};
use crate::row::{ConstantAmount, RowKind, ScheduleRow};
use crate::status::LoanStatus;
use fen_primitives::bank_ids::{is_bank_generated_id, is_correction_id};
use fen_primitives::behaviour::Behaviour;
use fen_terms::{Day, Draw, Percent, Rate, Span, Terms};
use num_rational::BigRational;
pub use sale::SalePriceAndGain;
use std::collections::BTreeMap;

/// The effect of one event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LoanEventEffect {
    /// The id of the event that had this effect.
    pub event: EventId,
    /// The event's effective date.
    pub on: Day,
    /// The amounts that the event paid, waived or wrote off.
    pub parts: Parts,
    /// The amount that the event added to (positive) or took from (negative) the overpaid balance.
    pub overpaid: Money,
}

/// A fee or penalty that was charged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AppliedCharge {
    /// The id of the event that made the charge.
    pub event: EventId,
    /// Whether the charge is a fee or a penalty.
    pub kind: ChargeKind,
    /// The amount charged.
    pub amount: Money,
    /// The part of the charge that was waived.
    pub waived: Money,
    /// The date from which the charge is owed.
    pub due_on: Day,
    /// The key of the row with which the charge is billed.
    pub row_key: u32,
}

/// A loan's balances at the time it was charged off.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ChargedOff {
    /// The charge-off date.
    pub on: Day,
    /// The amounts outstanding at the charge-off.
    pub outstanding: Parts,
    /// The amounts paid before the charge-off.
    pub paid: Parts,
    /// The principal credited back by chargebacks and excess refunds.
    pub credited: Money,
}

/// The sale of a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LoanSaleState {
    /// The buyer.
    pub owner: u128,
    /// The date of the sale.
    pub on: Day,
    /// The loan's amounts billed or paid by the date of the sale. Later earnings belong to the buyer.
    pub earned: Parts,
    /// Interest accrued before the sale but not billed.
    pub accrued: Money,
}

/// The probation of a restructured loan: its classification cannot improve until it shows a record of timely
/// payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WatchPeriodState {
    /// The start of the probation: the date of the new schedule, or the last day since then on which anything
    /// was past due.
    pub since: Day,
    /// The loan's days past due when it was restructured.
    pub days_past_due: u32,
}

/// The start of a schedule, as the number of instalments and draws that precede it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct ScheduleStart {
    pub(crate) prior_instalment_count: usize,
    pub(crate) prior_draw_count: usize,
}

/// The state that determines interest after schedule changes: the rescheduled periods and the flat-interest base.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct ChangedPeriods {
    /// The periods before and after each rescheduling.
    pub(crate) spans: Vec<Span>,
    /// The principal for which the instalments were last solved. Their flat interest is fixed on it.
    pub(crate) rescheduled_principal: Money,
    /// The number of draws that `rescheduled_principal` includes, or zero if the instalments were never solved again.
    pub(crate) included_draw_count: usize,
}

/// An early settlement.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EarlySettlement {
    pub(crate) settled_on: Day,
    /// The principal of each row that accrues no interest from the settlement on, sorted by row key.
    pub(crate) principal_by_row_key: Vec<(u32, Money)>,
    /// The billed interest that the settlement left unpaid, if the principal was repaid before that interest.
    pub interest_unpaid: Money,
}

/// The state of a loan as of a day.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanLifecycle<'a> {
    pub(crate) contract: &'a Contract,
    /// The current schedule terms: the draws so far, and the due dates and rate as last changed.
    pub(crate) terms: Terms,
    /// The schedule's rows, sorted by due date.
    pub rows: Vec<ScheduleRow>,
    /// The disbursements, in date order.
    pub draws: Vec<Draw>,
    /// The schedules after the first. A credit line can outlive several schedules.
    pub(crate) later_schedules: Vec<ScheduleStart>,
    /// The loan's interest rates, each with its effective date.
    pub rates: Vec<(Day, Rate)>,
    /// Reductions (positive) and increases of the outstanding principal, each with its value date for
    /// interest.
    pub(crate) principal_movements: Vec<(Day, Money)>,
    /// A bullet loan's current interest method. Events can switch it from fixed to daily.
    pub(crate) bullet_interest_method: BulletInterestMethod,
    /// Fees and penalties charged.
    pub charges: Vec<AppliedCharge>,
    /// The amount paid in excess of everything owed.
    pub overpaid: Money,
    /// The repayments from which the overpaid balance came, oldest first: index in `effects`, date and amount.
    pub(crate) overpayment_sources: Vec<(usize, Day, Money)>,
    /// The effect of each event, in the order applied.
    pub effects: Vec<LoanEventEffect>,
    /// The balances at charge-off, if the loan was charged off.
    pub charged_off: Option<ChargedOff>,
    /// The write-off date.
    pub written_off_on: Option<Day>,
    /// The amount recovered after the write-off.
    pub recovered: Money,
    /// The buyer and date, if the loan was sold.
    pub sold: Option<LoanSaleState>,
    /// The day up to which penalty interest is calculated.
    pub(crate) penalties_accrued_to: Day,
    /// Whether the loan was settled early and in full, with interest up to that day. If so, its interest is
    /// never recalculated.
    pub is_settled_early: bool,
    /// The early settlements, in date order.
    pub early_settlements: Vec<EarlySettlement>,
    /// The number of draws before the last early settlement.
    pub(crate) settled_draw_count: usize,
    /// The amounts that were paid when a draw last followed an early settlement, by row key.
    pub(crate) paid_by_settlement: BTreeMap<u32, Parts>,
    /// The key of the row that holds the loan's arrears from when its remaining debt was restructured.
    pub(crate) arrears_row_key: u32,
    /// The probation, if the loan was restructured.
    pub watched: Option<WatchPeriodState>,
    /// The behaviour version by which the position is posted. During a fold, it is the newest so far.
    pub posting_behaviour: Behaviour,
    /// The behaviour version of the event that is being applied.
    pub event_behaviour: Behaviour,
    /// With interest on the balance, the instalments due before this day are final. `None` until an event is
    /// applied under a behaviour version that makes billed instalments final.
    pub(crate) instalments_final_before: Option<Day>,
    /// The loan's rescheduled periods and flat-interest base, which determine its interest after schedule changes.
    pub(crate) changed_periods: ChangedPeriods,
    /// The subsidies that later changes do not recalculate, by row key.
    pub(crate) fixed_subsidies: BTreeMap<u32, Money>,
    /// Whether the subsidy follows the rate of each day instead of the latest rate.
    pub(crate) subsidises_by_day: bool,
    /// Whether a charge-off has frozen the schedule, so that late payments do not lower its interest.
    pub(crate) is_schedule_frozen: bool,
    /// The subsidised fraction of each row's `interest_settled`, by row key. See `subsidy_fraction.rs`.
    pub(crate) frozen_interest_subsidy_fractions: BTreeMap<u32, BigRational>,
    /// The loan's highest days past due while a row's interest was unpaid, by row key. See `suspense.rs`.
    pub(crate) interest_days_past_due_max: BTreeMap<u32, u32>,
    /// The loan's highest days past due while a row's fees or penalties were unpaid, by row key and component.
    pub(crate) charge_days_past_due_max: BTreeMap<(u32, Component), u32>,
    /// The waived fees and penalties, each with its row's value in `charge_days_past_due_max` at the time of the waiver.
    pub(crate) waived_charges: Vec<(u32, Parts)>,
    /// The loan's highest days past due up to its charge-off or write-off, unless that is of an earlier behaviour version.
    pub(crate) days_past_due_max_at_loss: Option<u32>,
    /// The date of the first chargeback whose principal bears interest before it is due. See `chargeback.rs`.
    pub(crate) first_chargeback_on: Option<Day>,
    /// The amount that would have settled the loan when it was written off.
    pub owed_at_write_off: Money,
    /// The interest and principal that were forgiven.
    pub(crate) forgiven_debt: ForgivenDebt,
    /// The sale price and the gain or loss, if the loan was sold for a price.
    pub sale_price: Option<SalePriceAndGain>,
    /// The disbursement fees since the loan was last fully repaid.
    pub(crate) fee_amortisations: Vec<FeeAmortisation>,
    /// The plan before the day's first change of rate. Present only while the latest events are changes of rate.
    pub(crate) plan_before_rate_change: Option<PlanBeforeRateChange>,
    pub(crate) next_row_key: u32,
}

/// Returns events in the order in which a fold applies them.
pub(crate) fn in_order_of_effect(events: &[Event]) -> Vec<&Event> {
    let mut ordered: Vec<&Event> = events.iter().collect();
    ordered.sort_by_key(|event| event.order());
    ordered
}

impl<'a> LoanLifecycle<'a> {
    /// Computes the loan's state as of a day from its events, given in any order.
    ///
    /// # Errors
    /// Returns the status of the first invalid event. Only the new event of the current command is ever
    /// rejected this way.
    pub fn fold(contract: &'a Contract, events: &[Event], as_of: Day) -> Result<Self, LoanStatus> {
        Self::replay_with_behaviour_versions(contract, events, &EventBehaviourVersions::default(), as_of)
    }

    /// Like [`Self::fold`], for events that may be of later behaviour versions than the contract.
    pub fn replay_with_behaviour_versions(
        contract: &'a Contract,
        events: &[Event],
        behaviours: &EventBehaviourVersions,
        as_of: Day,
    ) -> Result<Self, LoanStatus> {
        Ok(Self::after_events(contract, events, behaviours)?.advanced_to(as_of))
    }

    /// Returns the state right after the last of these events, from which a fold can continue.
    pub fn after_events(
        contract: &'a Contract,
        events: &[Event],
        behaviours: &EventBehaviourVersions,
    ) -> Result<Self, LoanStatus> {
        let mut lifecycle = Self::new(contract);
        for event in in_order_of_effect(events) {
            lifecycle.apply(event, behaviours)?;
        }
        Ok(lifecycle)
    }

    /// Ends a fold on a day.
    #[must_use]
    pub fn advanced_to(mut self, as_of: Day) -> Self {
        self.accrue_late_charges_to(as_of);
        self.recalculate_interest_on_balance(as_of);
        self
    }

    /// Returns this state prepared for an event of the given behaviour version, so that the payoff amount is
    /// the one that a settlement under that version will charge.
    pub fn with_event_behaviour(mut self, behaviour: Behaviour) -> Self {
        if behaviour.applies_corrections_to_existing_loans() {
            self.event_behaviour = self.event_behaviour.max(behaviour);
        }
        self
    }

    /// Returns this state with its position calculated under the given behaviour version.
    pub fn with_posting_behaviour(mut self, behaviour: Behaviour) -> Self {
        self.posting_behaviour = behaviour;
        self
    }

    /// Creates the state of a loan without events.
    pub(crate) fn new(contract: &'a Contract) -> Self {
        Self {
            contract,
            terms: contract.terms.clone(),
            rows: Vec::new(),
            draws: Vec::new(),
            later_schedules: Vec::new(),
            rates: vec![(Day::MIN, contract.terms.rate)],
            principal_movements: Vec::new(),
            bullet_interest_method: BulletInterestMethod::initial(contract),
            charges: Vec::new(),
            overpaid: Money::ZERO,
            overpayment_sources: Vec::new(),
            effects: Vec::new(),
            charged_off: None,
            written_off_on: None,
            recovered: Money::ZERO,
            sold: None,
            penalties_accrued_to: Day::MIN,
            is_settled_early: false,
            early_settlements: Vec::new(),
            settled_draw_count: 0,
            paid_by_settlement: BTreeMap::new(),
            arrears_row_key: 0,
            watched: None,
            posting_behaviour: contract.behaviour,
            event_behaviour: contract.behaviour,
            instalments_final_before: None,
            changed_periods: ChangedPeriods::default(),
            fixed_subsidies: BTreeMap::new(),
            subsidises_by_day: false,
            is_schedule_frozen: false,
            frozen_interest_subsidy_fractions: BTreeMap::new(),
            interest_days_past_due_max: BTreeMap::new(),
            charge_days_past_due_max: BTreeMap::new(),
            waived_charges: Vec::new(),
            days_past_due_max_at_loss: None,
            first_chargeback_on: None,
            owed_at_write_off: Money::ZERO,
            forgiven_debt: ForgivenDebt::default(),
            sale_price: None,
            fee_amortisations: Vec::new(),
            plan_before_rate_change: None,
            next_row_key: 0,
        }
    }

    /// Applies an event after all earlier ones.
    pub(crate) fn apply(
        &mut self,
        event: &Event,
        behaviours: &EventBehaviourVersions,
    ) -> Result<(), LoanStatus> {
        let on = event.takes_effect_on();
        if self.draws.is_empty()
            && !matches!(event.kind, EventKind::Disburse { .. } | EventKind::Migrate { .. })
        {
            return Err(LoanStatus::EventMustNotPrecedeDisbursement);
        }
        if self.forgiven_debt.is_negotiated_settlement {
            return Err(LoanStatus::LoanClosed);
        }
        // The days before the event keep the rules under which they were posted.
        self.accrue_late_charges_to(on);
        self.recalculate_interest_on_balance(on);
        self.event_behaviour = behaviours.version_of_event(event.sequence).max(self.contract.behaviour);
        // A sale fixes the accrued interest as it is posted at that time.
        self.posting_behaviour = self.posting_behaviour.max(self.event_behaviour);
        self.finalise_instalments_before(on);
        self.record_peak_days_past_due(on);
        if !matches!(event.kind, EventKind::ChangeRate { .. }) {
            self.plan_before_rate_change = None;
        }
        let mut effect = LoanEventEffect { event: event.id, on, parts: Parts::ZERO, overpaid: Money::ZERO };
        let overpaid_before = self.overpaid;
        let is_repayment = matches!(event.kind, EventKind::Repay { .. } | EventKind::Prepay { .. });
        if is_repayment
            || (self.forgiven_debt.days_past_due_at_waiver > 0 && self.outstanding().total().is_zero())
        {
            self.forgiven_debt.days_past_due_at_waiver = 0;
        }
        let standing = (self.watched, self.forgiven_debt.days_past_due_at_waiver);
        self.apply_rule(event, &mut effect)?;
        // Taking back the bank's own error is no concession.
        if matches!(event.kind, EventKind::ChangeRate { .. } | EventKind::Forgive { .. })
            && is_correction_id(event.id)
            && self.event_behaviour.recognises_corrections()
        {
            (self.watched, self.forgiven_debt.days_past_due_at_waiver) = standing;
        }
        effect.overpaid = self.overpaid - overpaid_before;
        self.effects.push(effect);
        self.recalculate_interest_on_balance(on);
        self.assign_subsidy_to_rows();
        Ok(())
    }

    /// Applies a draw, and returns the amounts that were withheld from it or paid from an overpayment.
    fn disburse(&mut self, amount: Money, on: Day) -> Result<Parts, LoanStatus> {
        self.check_drawable()?;
        // If a backdated event of a newer behaviour version precedes this draw, the draw's original result no
        // longer holds, so it uses the newer version.
        self.event_behaviour = self.event_behaviour.max(self.posting_behaviour);
        if !self.outstanding_principal().is_positive() {
            self.watched = None;
            self.fee_amortisations.clear();
        }
        self.start_probation_after_concession(on, self.days_past_due(on));
        self.add_draw_to_schedule(amount, on)?;
        self.assign_subsidy_to_rows();
        let withheld = self.withhold_from_draw(amount, on);
        self.schedule_fee_amortisation(withheld.fees, on);
        Ok(self.apply_overpaid_balance(on) + withheld)
    }

    /// Applies a new rate. A product-wide repricing is not a concession to this borrower, so it starts no watch period.
    fn apply_rate(&mut self, rate: Percent, effect: &mut LoanEventEffect) -> Result<(), LoanStatus> {
        let (on, watched) = (effect.on, self.watched);
        self.amend_schedule(effect, |state| state.change_rate(rate, on))?;
        if is_bank_generated_id(effect.event) {
            self.watched = watched;
        }
        Ok(())
    }

    /// Checks that the loan can still be drawn. A charge-off, write-off or sale dated before a draw is
    /// rejected.
    fn check_drawable(&self) -> Result<(), LoanStatus> {
        let is_derecognised =
            self.charged_off.is_some() || self.written_off_on.is_some() || self.sold.is_some();
        if is_derecognised { Err(LoanStatus::EventMustNotPrecedeDisbursement) } else { Ok(()) }
    }

    /// Returns the outstanding amounts over all rows.
    pub fn outstanding(&self) -> Parts {
        self.rows.iter().map(ScheduleRow::outstanding).sum()
    }

    /// Returns the principal in [`Self::outstanding`].
    pub fn outstanding_principal(&self) -> Money {
        self.rows.iter().map(ScheduleRow::outstanding_principal).sum()
    }

    /// Returns the total amount disbursed.
    pub fn drawn(&self) -> Money {
        self.draws.iter().map(|draw| from_schedule_money(draw.amount)).sum()
    }

    /// Returns whether overdue principal accrues penalty interest.
    pub fn accrues_penalty_interest(&self) -> bool {
        self.contract.penalty_multiple.is_some_and(|multiple| !multiple.is_zero())
            && !self.terms.rate.percent.is_zero()
    }

    /// Returns whether nothing is outstanding and nothing is overpaid.
    pub fn is_closed(&self) -> bool {
        !self.outstanding().total().is_positive() && self.overpaid.is_zero()
    }

    /// Returns the due date of the oldest unsettled row that was due before `as_of`.
    pub fn overdue_since(&self, as_of: Day) -> Option<Day> {
        if self.written_off_on.is_some() {
            return None;
        }
        self.rows.iter().find(|row| row.due_on < as_of && !row.is_settled()).map(|row| row.due_on)
    }

    /// Returns the days past due of the oldest unsettled row.
    pub fn days_past_due(&self, as_of: Day) -> u32 {
        self.overdue_since(as_of).map_or(0, |since| since.days_until(as_of).max(0).unsigned_abs())
    }

    /// Starts or continues a probation. Events of behaviour version 1 start none.
    pub(crate) fn start_probation(&mut self, since: Day, days_past_due: u32) {
        if self.event_behaviour.starts_probation_periods() {
            let previous_days = self.watched.map_or(0, |probation| probation.days_past_due);
            self.watched = Some(WatchPeriodState { since, days_past_due: days_past_due.max(previous_days) });
        }
    }

    pub(crate) fn allocate_row_key(&mut self) -> u32 {
        let key = self.next_row_key;
        self.next_row_key = key.saturating_add(1);
        key
    }

    pub(crate) fn sort_rows(&mut self) {
        self.rows.sort_by_key(|row| (row.due_on, row.kind, row.key));
    }

    pub(crate) fn recalculate_interest_on_balance(&mut self, as_of: Day) {
        // A written-off loan bills its borrower no further interest. Before behaviour version 5, billing continued.
        let is_written_off =
            self.written_off_on.is_some() && self.contract.behaviour.stops_billing_after_write_off();
        let is_final = self.is_settled_early || is_written_off || self.forgiven_debt.is_negotiated_settlement;
        if self.contract.interest_on == InterestOn::Balance && !is_final {
            self.recalculate_instalments(0, Some(self.actual_balance_until(as_of)));
        }
    }

    /// Returns the day up to which the actual balance affects the schedule. A charge-off freezes the schedule
    /// at its date.
    ///
    /// If principal was repaid on `day` and that day accrues interest, the day is included in three cases: it
    /// is the last day of the loan, it is the last day of a period, or the current instalment has already
    /// billed its interest. The interest up to the end of the day is then certain and already payable.
    pub(crate) fn actual_balance_until(&self, day: Day) -> Day {
        let latest = self.principal_movements.iter().map(|(day, _)| *day).fold(day, Day::max);
        let ends_period = |row: &ScheduleRow| row.kind == RowKind::Instalment && row.due_on == latest;
        let is_last_day = latest > day
            && self.event_behaviour.keeps_settlement_final()
            && (self.outstanding_principal().is_zero()
                || self.rows.iter().any(ends_period)
                || self.has_billed_in_current_period(day));
        let day = if is_last_day { latest } else { day };
        self.charged_off.map_or(day, |charged_off| charged_off.on.min(day))
    }

    /// Returns whether interest was paid in advance on the current instalment, and that instalment carries no
    /// interest over to later ones.
    fn has_billed_in_current_period(&self, day: Day) -> bool {
        self.current_instalment_index(day).and_then(|index| self.rows.get(index)).is_some_and(|row| {
            let carries =
                matches!(row.level, ConstantAmount::Total(_)) && row.principal_scheduled_paid().is_positive();
            row.paid.interest.is_positive() && !carries
        })
    }

    /// Withholds from a draw its down payment, if the product requires that, and its fee, which gets its own
    /// row.
    fn withhold_from_draw(&mut self, drawn: Money, on: Day) -> Parts {
        let withheld = self.contract.withheld_from_draw(drawn);
        let fee = withheld.fees;
        if withheld.principal.is_positive() {
            let is_down_payment_row = |row: &ScheduleRow| {
                row.kind == RowKind::DownPayment && row.due_on == on && row.paid.principal.is_zero()
            };
            let row = self.rows.iter_mut().rev().find(|row| is_down_payment_row(row));
            let paid = row.map_or(Money::ZERO, |row| row.pay(Component::Principal, withheld.principal, on));
            assert!(
                paid == withheld.principal,
                "the withheld down payment must match the draw's down payment row"
            );
            self.principal_movements.push((on, paid));
        }
        if fee.is_positive() {
            let mut row = ScheduleRow::new(self.allocate_row_key(), RowKind::DrawFee, on, on);
            row.due.fees = fee;
            row.paid.fees = fee;
            self.rows.push(row);
            self.sort_rows();
        }
        withheld
    }

    /// Returns whether only full prepayment is allowed.
    pub(crate) fn must_settle_in_full(&self) -> bool {
        self.contract.prepayment == Prepayment::FullSettlementOnly
    }

    /// Returns the default allocation of advance repayments.
    pub(crate) fn default_advance_allocation(&self) -> InAdvance {
        self.contract.in_advance
    }
}
