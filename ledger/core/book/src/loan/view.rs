//! What a look-up shows of a loan, as of the business date.

use super::classes::Class;
use super::cost::contractual_cash_flows;
use super::event::{Event, EventId, EventKind};
use super::lifecycle::{Effect, LoanLifecycle};
use super::loans::{Loan, Loans};
use super::money::{Money, Parts};
use super::order::{Facts, LoanId};
use super::position::{Classification, classify, watch_ends};
use super::product::{Product, ProductId};
use super::row::Row;
use crate::accounts::Accounts;
use crate::quantity::{AccountId, Amount};
use fen_terms::{AnnualCost, Day, Rate};

/// What state a loan is in; the first that applies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LoanState {
    /// A line that nothing was drawn of yet.
    Approved,
    /// A line whose opening was taken back.
    Cancelled,
    /// It belongs to someone else.
    Sold,
    /// What was outstanding is given up.
    WrittenOff,
    /// It is no asset any more, but is still owed.
    ChargedOff,
    /// The borrower paid more than was owed.
    Overpaid,
    /// Everything is paid.
    Closed,
    /// Something is owed.
    Active,
}

impl LoanState {
    /// The name that people and programs read.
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

/// What was given up of a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GivenUp {
    /// The day.
    pub on: Day,
    /// What was owed then.
    pub parts: Parts,
    /// What has come back since.
    pub recovered: Money,
}

/// A loan, as of the business date.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanView {
    /// Who it is.
    pub id: LoanId,
    /// Its product.
    pub product_id: ProductId,
    /// The product's version that it was made under.
    pub product_version: u32,
    /// Whether its product lets a collection take all it asks for or nothing.
    pub collects_in_full: bool,
    /// The borrower's account.
    pub account_id: AccountId,
    /// The day of asking.
    pub as_of: Day,
    /// Its state.
    pub state: LoanState,
    /// The line, where it is one.
    pub line: Option<Money>,
    /// What was paid out.
    pub drawn: Money,
    /// What is owed, by component.
    pub outstanding: Parts,
    /// What of that is past due.
    pub overdue: Parts,
    /// What was paid, by component.
    pub paid: Parts,
    /// What was paid too much.
    pub overpaid: Money,
    /// What settles it today.
    pub payoff: Money,
    /// Interest of the period under way up to today, not billed yet.
    pub accrued: Money,
    /// What of `outstanding` is owed today, as `payoff` asks for it: without the interest and fees of days to come.
    pub owed_today: Parts,
    /// Its rate today.
    pub rate: Rate,
    /// What the borrower gets (negative) and pays as agreed, each on its day: see [`Self::annual_cost`].
    pub payments_agreed: Vec<(Day, Money)>,
    /// What was charged off or written off, if it was.
    pub given_up: Option<GivenUp>,
    /// The first day on which it is watched no more, if it was spread anew and pays in time until then.
    pub watched_until: Option<Day>,
    /// Days past due, class and stage. A loan that was written off is a loss, as many days past due as it was then.
    pub standing: Classification,
    /// The buyer, if it was sold.
    pub owner: Option<u128>,
    /// What is kept with it.
    pub facts: Facts,
    /// The schedule as it lives; of a line that nothing was drawn of yet, as it would be.
    pub rows: Vec<Row>,
    /// What each event did.
    pub effects: Vec<(EventId, Effect)>,
}

impl LoanView {
    /// How much one of its events moved, if it was taken.
    pub fn moved_by(&self, event: EventId) -> Option<Amount> {
        let (_, effect) = self.effects.iter().find(|(id, _)| *id == event)?;
        Some((effect.parts.total() + effect.overpaid).or_zero().to_amount())
    }

    /// What the loan costs a year as agreed, if something is lent and no less is paid back: the internal rate of all that
    /// the borrower pays when he pays each instalment on its day, fees included, penalties not.
    pub fn annual_cost(&self) -> Option<AnnualCost> {
        let payments: Vec<(Day, i128)> =
            self.payments_agreed.iter().map(|(on, amount)| (*on, amount.get())).collect();
        AnnualCost::of(&payments)
    }
}

impl Loans {
    /// A loan as of the business date, if there is one of that id.
    pub fn view(&self, id: LoanId, accounts: &Accounts) -> Option<LoanView> {
        let loan = &*self.loan(id, accounts)?;
        let folded = self.life(loan);
        let as_of = self.today();
        let outstanding = folded.outstanding();
        let state = if loan.is_cancelled {
            LoanState::Cancelled
        } else if loan.events.is_empty() {
            LoanState::Approved
        } else if folded.sold.is_some() {
            LoanState::Sold
        } else if folded.written_off_on.is_some() {
            LoanState::WrittenOff
        } else if folded.overpaid.is_positive() {
            LoanState::Overpaid
        } else if folded.is_closed() {
            LoanState::Closed
        } else if folded.charged_off.is_some() {
            LoanState::ChargedOff
        } else {
            LoanState::Active
        };
        Some(LoanView {
            id,
            product_id: loan.product_id,
            product_version: loan.product_version,
            collects_in_full: self.product_of(loan).collects_in_full,
            account_id: loan.account_id,
            as_of,
            state,
            line: loan.line,
            drawn: folded.drawn(),
            outstanding,
            overdue: folded.rows.iter().filter(|row| row.due_on < as_of).map(Row::outstanding).sum(),
            paid: folded.rows.iter().map(|row| row.paid).sum(),
            overpaid: folded.overpaid,
            payoff: folded.payoff(as_of).or_zero(),
            accrued: folded.accrued(as_of),
            owed_today: folded.owed_today(as_of),
            rate: folded.rate_on(as_of),
            payments_agreed: contractual_cash_flows(loan),
            given_up: write_off(loan, &folded),
            watched_until: watch_ends(&folded, self.product_of(loan)).filter(|end| as_of < *end),
            standing: reported_status(&folded, self.product_of(loan), as_of),
            owner: folded.sold.map(|sold| sold.owner),
            facts: loan.facts,
            effects: folded.effects.iter().map(|effect| (effect.event, *effect)).collect(),
            rows: if loan.events.is_empty() { planned_rows(loan) } else { folded.rows },
        })
    }
}

/// What was owed when the loan was first charged off or written off: what days to come would have borne was not.
fn write_off(loan: &Loan, current: &LoanLifecycle<'_>) -> Option<GivenUp> {
    let sort_key = |event: &Event| (event.takes_effect_on(), event.sequence);
    let is_write_off = |event: &&Event| matches!(event.kind, EventKind::ChargeOff | EventKind::WriteOff);
    let first = loan.events.iter().filter(is_write_off).map(sort_key).min()?;
    let before: Vec<Event> = loan.events.iter().filter(|event| sort_key(event) < first).cloned().collect();
    let folded = LoanLifecycle::fold(&loan.contract, &before, first.0).ok()?;
    // What comes in after a charge-off pays instalments, after a write-off none.
    let paid: Parts = current.rows.iter().map(|row| row.paid).sum();
    let since = current.charged_off.as_ref().map_or(Money::ZERO, |before| (paid - before.paid).total());
    Some(GivenUp { on: first.0, parts: folded.owed_on_settlement(first.0), recovered: since + current.recovered })
}

/// How a loan stands; one that was written off as on that day, and a loss.
fn reported_status(folded: &LoanLifecycle<'_>, product: &Product, as_of: Day) -> Classification {
    let Some(on) = folded.written_off_on else { return classify(folded, product, as_of) };
    let was_past_due = |row: &&Row| row.due_on < on && row.written_off.total().is_positive();
    let since = folded.rows.iter().find(was_past_due).map_or(on, |row| row.due_on);
    let days_past_due = since.days_until(on).max(0).unsigned_abs();
    Classification { days_past_due, class: Class::Loss, stage: 3, is_non_accrual: false }
}

/// What an approved loan will owe, were its line drawn in full on the day it was opened.
fn planned_rows(loan: &Loan) -> Vec<Row> {
    let Some(amount) = loan.line else { return Vec::new() };
    let kind = EventKind::Disburse { amount };
    let full_draw = Event { id: 0, effective_on: loan.opened_on, sequence: 0, kind };
    let folded = LoanLifecycle::fold(&loan.contract, &[full_draw], loan.opened_on);
    folded.expect("a line is opened only on terms that can be kept").rows
}
