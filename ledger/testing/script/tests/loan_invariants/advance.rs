//! The interest that advance payments save in an early settlement, calculated day by day from a loan's events.

use super::scenario::ObservedLoanState;
use fen_book::loan::contract::{InterestOn, SettlementDay};
use fen_book::loan::event::{Event, EventKind};
use fen_book::loan::money::Money;
use fen_book::loan::row::{RowKind, ScheduleRow};
use fen_terms::{Accruing, Day, InterestMethod, Percent, Rate};

/// Returns the events that set a rate, in the order in which they apply.
pub(crate) fn rate_changes(state: &ObservedLoanState) -> Vec<(&Event, Percent)> {
    let mut rates = Vec::new();
    for event in &state.loan.events {
        if let EventKind::ChangeRate { rate } | EventKind::Restructure { rate: Some(rate), .. } = event.kind {
            rates.push((event, rate));
        }
    }
    rates.sort_by_key(|(event, _)| (event.effective_on, event.sequence));
    rates
}

/// Returns the principal that bears no interest on a day because it was paid, beyond what was due by then.
fn principal_paid_in_advance(state: &ObservedLoanState, day: Day) -> Money {
    let is_credit = |id| {
        let mut events = state.loan.events.iter().filter(|event| event.id == id);
        events.any(|event| matches!(event.kind, EventKind::Chargeback { .. } | EventKind::Refund { .. }))
    };
    let is_payment_day_charged = state.loan.contract.settlement_day == SettlementDay::BearsInterest;
    let counts = |on: Day| on < day || (on == day && !is_payment_day_charged);
    let effects = state.view.effects.iter().filter(|(_, effect)| counts(effect.on));
    let paid = effects
        .map(|(id, effect)| if is_credit(*id) { -effect.parts.principal } else { effect.parts.principal });
    let due = state.view.rows.iter().filter(|row| row.due_on <= day).map(ScheduleRow::principal_scheduled);
    (paid.sum::<Money>() - due.sum::<Money>()).clamp_to_non_negative()
}

/// Returns whether the events, in the order in which they apply, ever left no principal. After backdating or a
/// reversal, no view may have shown that.
pub(crate) fn was_ever_fully_repaid(state: &ObservedLoanState) -> bool {
    let mut principal = Money::ZERO;
    state.view.effects.iter().any(|(id, effect)| {
        let kind = state.loan.events.iter().find(|event| event.id == *id).map(|event| &event.kind);
        principal += match kind {
            Some(EventKind::Disburse { amount }) => *amount - effect.parts.principal,
            Some(EventKind::Chargeback { .. } | EventKind::Refund { .. }) => effect.parts.principal,
            Some(EventKind::ChargeOff | EventKind::WriteOff) => Money::ZERO,
            _other => -effect.parts.principal,
        };
        principal.is_zero()
    })
}

/// Returns the current period's interest, up to today, on the principal that was paid in advance.
pub(crate) fn interest_saved_by_prepayment(state: &ObservedLoanState) -> Money {
    let (view, contract) = (&state.view, &state.loan.contract);
    let terms = &contract.terms;
    let follows_schedule =
        contract.interest_on == InterestOn::Schedule && terms.interest != InterestMethod::Flat;
    // A settlement that charges the whole period charges it as scheduled.
    let can_save = follows_schedule && contract.settlement_day != SettlementDay::BearsToNextDueDay;
    let current = view.rows.iter().find(|row| row.kind == RowKind::Instalment && row.due_on > view.as_of);
    let Some((row, span)) = current.filter(|_| can_save).and_then(|row| Some((row, row.span?))) else {
        return Money::ZERO;
    };
    let rates = rate_changes(state);
    let mut millionths = 0;
    for offset in 0..row.from.days_until(view.as_of) {
        let day = row.from.plus_days(offset.into()).unwrap();
        let changed = rates.iter().rfind(|(event, _)| event.effective_on <= day);
        let rate = changed.map_or(terms.rate, |(_, percent)| Rate { percent: *percent, ..terms.rate });
        let accruing = Accruing { rate, day_count: terms.day_count, accrual: terms.accrual };
        let factor = accruing.factor(&span, day, day.plus_days(1).unwrap());
        millionths +=
            principal_paid_in_advance(state, day).to_amount().get() * 1_000_000 * factor.numerator()
                / factor.denominator();
    }
    Money::from_minor(millionths / 1_000_000)
}
