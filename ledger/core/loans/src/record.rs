//! A loan as the register holds it.

use crate::contract::Contract;
use crate::control::Position;
use crate::event::{Event, EventKind};
use crate::event_behaviours::EventBehaviourVersions;
use crate::lifecycle::LoanLifecycle;
use crate::money::{Component, Money};
use crate::status::LoanStatus;
use crate::unbilled::UnbilledAccrual;
use fen_primitives::behaviour::Behaviour;
use fen_primitives::layout;
use fen_primitives::quantity::{AccountId, LoanNumber, ProductNumber};
use fen_terms::{Day, Percent};

/// Origination data, recorded at approval. It is stored with the loan, but the book reads only the region.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct OriginationData {
    /// The id of the credit decision.
    pub decision: u128,
    /// The version of the model that made the decision.
    pub model_version: u32,
    /// The model's score.
    pub score: u32,
    /// The borrower's region, in the bank's own numbering.
    pub region: u32,
    /// Whether this is the borrower's first loan with any bank.
    pub is_first_time_borrower: bool,
    /// The id of the collateral in the bank's own register.
    pub collateral: u128,
}

layout!(OriginationData { decision, model_version, score, region, is_first_time_borrower, collateral });

/// A loan with its events, which is the input to a fold. A loan in compact state is expanded to this form
/// only on demand.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loan {
    /// The loan's id.
    pub id: LoanNumber,
    /// The loan's product.
    pub product_id: ProductNumber,
    /// The product version at origination. Later versions apply only to later loans.
    pub product_version: u32,
    /// The provision rates, by class, at which the loan's position is posted.
    pub provision_rates: [Percent; 5],
    /// The borrower's account.
    pub account_id: AccountId,
    /// The agreed terms.
    pub contract: Contract,
    /// The origination data stored with the loan.
    pub facts: OriginationData,
    /// The credit limit, if this is a credit line.
    pub line: Option<Money>,
    /// Whether this was a credit line whose opening was reversed.
    pub is_cancelled: bool,
    /// The date on which the credit line was opened or the loan was first drawn.
    pub opened_on: Day,
    /// The loan's events in order of arrival, excluding reversed ones.
    pub events: Vec<Event>,
    /// The loan's posted position.
    pub posted_position: Position,
    /// The loan's unbilled interest, as included in its product's totals.
    pub unbilled_interest: UnbilledAccrual,
    /// The due date of the oldest unsettled row of an open expanded loan, for work lists.
    pub oldest_unpaid_due_date: Option<Day>,
    /// The part of the borrower's subsidy cap that the loan uses, as included in its product's totals.
    pub subsidy_cap_used: Money,
    /// The behaviour version under which the loan's position and its contributions to the product's totals were posted.
    pub behaviour: Behaviour,
    /// The behaviour versions under which the loan's events were accepted.
    pub event_behaviours: EventBehaviourVersions,
}

/// The due date and the unpaid principal and interest of each row that has fallen due.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnpaidInstalments(Vec<(Day, Money)>);

impl UnpaidInstalments {
    /// Returns those of a loan that are due on or before a day.
    pub fn of(state: &LoanLifecycle<'_>, today: Day) -> Self {
        let rows = state.rows.iter().filter(|row| row.due_on <= today);
        Self(
            rows.map(|row| {
                (row.due_on, row.outstanding_principal() + row.outstanding_of(Component::Interest))
            })
            .collect(),
        )
    }

    fn total_through(&self, day: Day) -> Money {
        self.0.iter().filter(|(due_on, _)| *due_on <= day).map(|(_, unpaid)| *unpaid).sum()
    }

    fn exceeds(&self, other: &Self, since: Option<Day>) -> bool {
        let mut days = self.0.iter().map(|(day, _)| *day).filter(|day| since < Some(*day));
        days.any(|day| self.total_through(day) > other.total_through(day))
    }
}

impl Loan {
    /// Appends an event that is accepted under a behaviour version.
    pub fn push_event(&mut self, event: Event, behaviour: Behaviour) {
        if behaviour > self.contract.behaviour {
            self.event_behaviours.record(event.sequence, behaviour);
        }
        self.events.push(event);
    }

    /// Returns the event that would draw a credit line in full on its opening date.
    pub fn full_draw(&self) -> Option<Event> {
        let kind = EventKind::Disburse { amount: self.line? };
        Some(Event { id: 0, effective_on: self.opened_on, sequence: 0, kind })
    }

    /// Returns the events that take effect on or before a date.
    pub fn events_through(&self, on: Day) -> Vec<Event> {
        self.events.iter().filter(|event| event.takes_effect_on() <= on).cloned().collect()
    }

    /// Returns whether the newest event is a backdated rate, term or schedule that makes more fall due by some day up to
    /// `today`. The borrower would then be late with an amount that was never billed. The loan is compared with its
    /// later events, and also without them, because their payments can hide the difference. `known` is what the loan leaves
    /// unpaid without and with the event, if the caller has folded both.
    pub fn last_event_raises_billed_instalments(
        &self,
        today: Day,
        known: Option<[&UnpaidInstalments; 2]>,
    ) -> bool {
        use EventKind::{ChangePeriods, ChangeRate, Reamortise, Restructure};
        let Some(change) = self.events.last().filter(|event| {
            event.effective_on < today
                && matches!(
                    event.kind,
                    ChangeRate { .. } | ChangePeriods { .. } | Restructure { .. } | Reamortise
                )
        }) else {
            return false;
        };
        let raises = |after: &[Event]| {
            let before = after.split_last().map_or(&[][..], |(_, earlier)| earlier);
            self.raises_unpaid_instalments(before, after, None, today)
        };
        let until_change = self.events_through(change.effective_on);
        known.map_or_else(|| raises(&self.events), |[before, after]| after.exceeds(before, None))
            || (until_change.len() < self.events.len() && raises(&until_change))
    }

    /// Returns whether the events `after` leave more unpaid than those `before`, on a due date that follows `since` and
    /// is not after `today`.
    pub fn raises_unpaid_instalments(
        &self,
        before: &[Event],
        after: &[Event],
        since: Option<Day>,
        today: Day,
    ) -> bool {
        let unpaid = |events| Some(UnpaidInstalments::of(&self.replay_events(events, today).ok()?, today));
        unpaid(before).zip(unpaid(after)).is_some_and(|(before, after)| after.exceeds(&before, since))
    }

    /// Folds all events. If the newest one also takes effect last, the fold continues from `earlier`, the state
    /// [after](LoanLifecycle::after_events) the others.
    pub fn replay_from<'a>(
        &'a self,
        earlier: Option<LoanLifecycle<'a>>,
        as_of: Day,
    ) -> Result<LoanLifecycle<'a>, LoanStatus> {
        let earlier = earlier.filter(|state| state.contract.subsidy_room == self.contract.subsidy_room);
        let last =
            self.events.last().filter(|last| self.events.iter().all(|event| event.order() <= last.order()));
        let Some((mut state, last)) = earlier.zip(last) else {
            return self.replay_events(&self.events, as_of);
        };
        let state = state.apply(last, &self.event_behaviours).map(|()| state.advanced_to(as_of));
        debug_assert_eq!(
            state,
            self.replay_events(&self.events, as_of),
            "a continued fold equals a whole one"
        );
        state
    }

    /// Folds some or all of the loan's events, each under its own behaviour version.
    pub fn replay_events(&self, events: &[Event], as_of: Day) -> Result<LoanLifecycle<'_>, LoanStatus> {
        LoanLifecycle::replay_with_behaviour_versions(&self.contract, events, &self.event_behaviours, as_of)
    }
}
