//! Loan events, as read by the fold, and the rule that applies each.

use super::{LoanEventEffect, LoanLifecycle};
use crate::allocation::InAdvance;
use crate::migration::OpeningBalances;
use crate::money::{Component, Money};
use crate::status::LoanStatus;
use fen_terms::{Day, Percent, Period};

/// The id of a loan event. It is chosen by the client and shares one namespace with transfer ids.
pub type EventId = u128;

/// Fee or penalty.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ChargeKind {
    /// A charge for a service.
    Fee,
    /// A charge for late payment.
    Penalty,
}

impl ChargeKind {
    /// All variants.
    pub const ALL: [Self; 2] = [Self::Fee, Self::Penalty];

    /// Returns the name used in APIs and output.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Fee => "fee",
            Self::Penalty => "penalty",
        }
    }
}

/// The part of a debt that is waived.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum WaivedDebtKind {
    /// A waiver of interest that was billed and is unpaid.
    Interest,
    /// A waiver of principal, whether or not it is due.
    Principal,
}

impl WaivedDebtKind {
    /// All variants.
    pub const ALL: [Self; 2] = [Self::Interest, Self::Principal];

    /// Returns the name used in APIs and output.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Interest => "interest",
            Self::Principal => "principal",
        }
    }

    pub(crate) const fn component(self) -> Component {
        match self {
            Self::Interest => Component::Interest,
            Self::Principal => Component::Principal,
        }
    }
}

/// A loan event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Event {
    /// The event's id.
    pub id: EventId,
    /// The event's effective date; never after the business date.
    pub effective_on: Day,
    /// The event's position in arrival order.
    pub sequence: u64,
    /// The kind of event and its data.
    pub kind: EventKind,
}

/// The kind of a loan event, with its data.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EventKind {
    /// A disbursement of the entire loan or of one draw.
    Disburse {
        /// The amount disbursed.
        amount: Money,
    },
    /// The loan was taken over from another system.
    Migrate {
        /// The amount that the other system disbursed.
        amount: Money,
        /// The loan's state at the start of the event's date.
        balances: Box<OpeningBalances>,
    },
    /// A repayment by the borrower.
    Repay {
        /// The amount repaid.
        amount: Money,
        /// How an advance payment is allocated, if this overrides the product's setting.
        in_advance: Option<InAdvance>,
    },
    /// An early repayment under the product's prepayment rule.
    Prepay {
        /// The amount prepaid.
        amount: Money,
    },
    /// A fee or a penalty was charged.
    Charge {
        /// Whether the charge is a fee or a penalty.
        kind: ChargeKind,
        /// The amount charged.
        amount: Money,
        /// The charge's due date. The charge is billed with the first instalment due on or after this day.
        due_on: Day,
    },
    /// The unpaid part of a charge was waived.
    Waive {
        /// The event id of the waived charge.
        charge: EventId,
    },
    /// Fees or penalties were waived up to an amount, oldest first, regardless of which charge they came
    /// from.
    Forgive {
        /// Whether fees or penalties are waived.
        kind: ChargeKind,
        /// The maximum amount waived.
        amount: Money,
    },
    /// A payment was reversed by the payer's bank.
    Chargeback {
        /// The amount reversed.
        amount: Money,
    },
    /// An overpaid balance was refunded.
    Refund {
        /// The amount refunded.
        amount: Money,
    },
    /// The instalment due on `from` and all later ones were rescheduled.
    ShiftDueDate {
        /// The original due date.
        from: Day,
        /// The new due date. Later instalments follow at the regular period.
        to: Day,
    },
    /// The rate changed, from the event's effective date.
    ChangeRate {
        /// The new interest rate, on the same annual or daily basis as before.
        rate: Percent,
    },
    /// The term was extended or shortened to a new total number of instalments.
    ChangePeriods {
        /// The total number of instalments, including past ones.
        periods: u16,
    },
    /// The outstanding amount was restructured into a new schedule, so nothing is past due any more.
    Restructure {
        /// The first due date of the new schedule.
        first_due_on: Day,
        /// The number of instalments in the new schedule.
        periods: u16,
        /// The new rate, if it changes.
        rate: Option<Percent>,
        /// The new interval between due dates, if it changes.
        period: Option<Period>,
    },
    /// The arrears were spread over the remaining instalments.
    Reamortise,
    /// The loan was charged off: it is no longer an asset, but the borrower still owes it.
    ChargeOff,
    /// The outstanding amount was written off.
    WriteOff,
    /// An amount was recovered after the write-off.
    Recover {
        /// The amount recovered.
        amount: Money,
    },
    /// The loan was sold.
    Sell {
        /// The buyer.
        owner: u128,
    },
    /// The loan was sold for a price.
    SellAt {
        /// The buyer.
        owner: u128,
        /// The sale price.
        price: Money,
    },
    /// Interest or principal was waived, oldest first.
    WaiveDebt {
        /// Whether interest or principal is waived.
        kind: WaivedDebtKind,
        /// The amount waived.
        amount: Money,
    },
    /// The loan was closed for an agreed payment, and the rest of the payoff amount was waived.
    Settle {
        /// The agreed settlement payment.
        amount: Money,
    },
}

impl Event {
    /// Returns the day on which the fold applies the event. A charge whose due date had already passed when
    /// it was made takes effect on that due date, as if it had arrived on time.
    pub fn takes_effect_on(&self) -> Day {
        let EventKind::Charge { due_on, .. } = self.kind else { return self.effective_on };
        self.effective_on.min(due_on)
    }

    /// Returns the key by which a fold sorts its events.
    pub fn order(&self) -> (Day, u64) {
        (self.takes_effect_on(), self.sequence)
    }
}

impl LoanLifecycle<'_> {
    /// Applies the rule of an event's kind, and records in `effect` what it paid, waived or wrote off.
    pub(super) fn apply_rule(
        &mut self,
        event: &Event,
        effect: &mut LoanEventEffect,
    ) -> Result<(), LoanStatus> {
        let on = effect.on;
        match event.kind {
            EventKind::Disburse { amount } => effect.parts = self.disburse(amount, on)?,
            EventKind::Migrate { amount, ref balances } => self.migrate(amount, balances, effect)?,
            EventKind::Repay { amount, in_advance } => {
                let rest = self.repay(amount, on, in_advance.unwrap_or(self.contract.in_advance), effect);
                self.add_overpayment(rest, on);
            }
            EventKind::Prepay { amount } => {
                let rest = self.prepay(amount, on, effect)?;
                self.add_overpayment(rest, on);
            }
            EventKind::Charge { kind, amount, due_on } => {
                self.add_charge(event.id, kind, amount, due_on);
                self.apply_overpayments_by_paid_date();
            }
            EventKind::Waive { charge } => {
                effect.parts = self.waive_charges(on, |state| state.waive_charge(charge))?;
            }
            EventKind::Forgive { kind, amount } => {
                effect.parts = self.waive_charges(on, |state| state.waive_by_kind(kind, amount))?;
            }
            EventKind::Chargeback { amount } | EventKind::Refund { amount } => {
                effect.parts.principal = self.refund_to_borrower(amount, on);
                if matches!(event.kind, EventKind::Chargeback { .. })
                    && self.event_behaviour.charges_interest_on_chargebacks()
                {
                    self.first_chargeback_on.get_or_insert(on);
                }
            }
            EventKind::ShiftDueDate { from, to } => {
                self.amend_schedule(effect, |state| state.shift_due_date(from, to, on))?;
            }
            EventKind::ChangeRate { rate } => self.apply_rate(rate, effect)?,
            EventKind::ChangePeriods { periods } => {
                self.amend_schedule(effect, |state| state.change_period_count(periods, on))?;
            }
            EventKind::Restructure { first_due_on, periods, rate, period } => {
                let days_past_due = self.days_past_due(on);
                self.restructure(first_due_on, periods, period, rate, on)?;
                self.start_probation(on, days_past_due);
            }
            EventKind::Reamortise => {
                let days_past_due = self.days_past_due(on);
                self.reamortise(on)?;
                self.start_probation(on, days_past_due);
            }
            EventKind::ChargeOff => effect.parts = self.charge_off(on),
            EventKind::WriteOff => effect.parts = self.write_off(on),
            EventKind::Recover { amount } => self.recovered += amount,
            EventKind::Sell { owner } => self.sell(owner, None, on),
            EventKind::SellAt { owner, price } => self.sell(owner, Some(price), on),
            EventKind::WaiveDebt { kind, amount } => self.waive_debt(kind, amount, effect)?,
            EventKind::Settle { amount } => self.settle_by_agreement(amount, effect)?,
        }
        Ok(())
    }
}

/// Returns whether an event changes the contractual cash flows.
pub(crate) fn changes_contractual_cash_flows(event: &Event, events: &[Event]) -> bool {
    let is_waived = |id: EventId| {
        events.iter().any(|event| matches!(event.kind, EventKind::Waive { charge } if charge == id))
    };
    match event.kind {
        EventKind::Disburse { .. }
        | EventKind::Migrate { .. }
        | EventKind::ShiftDueDate { .. }
        | EventKind::ChangeRate { .. }
        | EventKind::ChangePeriods { .. }
        | EventKind::Restructure { .. }
        | EventKind::Reamortise => true,
        EventKind::Charge { kind: ChargeKind::Fee, .. } => !is_waived(event.id),
        EventKind::Charge { kind: ChargeKind::Penalty, .. }
        | EventKind::Repay { .. }
        | EventKind::Prepay { .. }
        | EventKind::Waive { .. }
        | EventKind::Forgive { .. }
        | EventKind::Chargeback { .. }
        | EventKind::Refund { .. }
        | EventKind::ChargeOff
        | EventKind::WriteOff
        | EventKind::Recover { .. }
        | EventKind::SellAt { .. }
        | EventKind::WaiveDebt { .. }
        | EventKind::Settle { .. }
        | EventKind::Sell { .. } => false,
    }
}
