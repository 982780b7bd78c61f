//! Queries that are not part of a loan's view: the payoff amount on a future date, and its pricing details.

use super::loans::Loans;
use crate::LoanNumber;
use crate::accounts::Accounts;
use crate::bank_ids::bank_generated_transfer_id;
use crate::quantity::Timestamp;
use fen_loans::event::{Event, EventKind};
use fen_loans::money::{Component, Money, Parts};
use fen_loans::pricing::{PercentagePoints, SignedPercent};
use fen_loans::record::Loan;
use fen_loans::status::LoanStatus;
use fen_terms::{Day, Percent};

/// The amount that settles a loan on a date, if nothing is paid or charged before then.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct PayoffQuote {
    /// The settlement date.
    pub on: Day,
    /// The amount to pay: the total of `owed`, less `interest_paid_in_advance` and `overpaid`.
    pub payoff: Money,
    /// The amounts owed on the payoff date, including penalty interest and late fees until then.
    pub owed: Parts,
    /// The interest that was paid for later days, which the settlement refunds.
    pub interest_paid_in_advance: Money,
    /// The overpaid balance.
    pub overpaid: Money,
}

/// The pricing details of a loan. Each is `None` if it does not apply.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct LoanPricing {
    /// The reference of a floating rate on the business date, in percent a year.
    pub reference: Option<SignedPercent>,
    /// The loan's margin over the reference rate, which may be negative.
    pub margin: Option<PercentagePoints>,
    /// The amortised disbursement fees that are not income yet.
    pub unearned_fee: Option<Money>,
    /// The price for which the loan was sold.
    pub sale_price: Option<Money>,
    /// The gain on the loan's sale: the price less the carrying amount before provisions. A loss is negative.
    pub sale_gain: Option<Money>,
}

impl Loans {
    /// Quotes the amount that settles a loan on a date, by default the business date. The quote includes the
    /// rates that the product has announced.
    ///
    /// # Errors
    /// Returns a status if the loan does not exist or was not drawn, or if the date is past.
    pub fn quote_payoff(
        &self,
        id: LoanNumber,
        on: Option<Day>,
        accounts: &Accounts,
    ) -> Result<PayoffQuote, LoanStatus> {
        let mut loan = self.loan(id, accounts).ok_or(LoanStatus::LoanNotFound)?;
        let on = on.unwrap_or(self.today());
        if on < self.today() {
            return Err(LoanStatus::QuoteMustNotPrecedeBusinessDate);
        }
        if loan.events.is_empty() {
            return Err(LoanStatus::EventMustNotPrecedeDisbursement);
        }
        if self.register.slot_of(id).is_some_and(|slot| self.next_repricing_date_of(slot, accounts).is_some())
        {
            self.add_announced_rate_changes(&mut loan, on);
        }
        let state = loan.replay_events(&loan.events, on)?.with_event_behaviour(self.behaviour);
        if state.written_off_on.is_some() {
            let payoff = (state.owed_at_write_off - state.recovered).clamp_to_non_negative();
            let mut owed = self.view_of(&loan).given_up.map_or(Parts::ZERO, |loss| loss.parts);
            // Recoveries have no components, so they count as principal last.
            for component in [Component::Penalty, Component::Fee, Component::Interest, Component::Principal] {
                let recovered = (owed.total() - payoff).min(owed[component]);
                owed[component] -= recovered;
            }
            let (interest_paid_in_advance, overpaid) = (Money::ZERO, Money::ZERO);
            return Ok(PayoffQuote { on, payoff, owed, interest_paid_in_advance, overpaid });
        }
        let ((owed, payoff), overpaid) = (state.ledger_amounts_owed_and_payoff(on), state.overpaid);
        let interest_paid_in_advance = (owed.total() - overpaid - payoff).clamp_to_non_negative();
        Ok(PayoffQuote {
            on,
            payoff: payoff.clamp_to_non_negative(),
            owed,
            interest_paid_in_advance,
            overpaid,
        })
    }

    /// Adds the changes of rate that the day-ends before a date will make.
    fn add_announced_rate_changes(&self, loan: &mut Loan, before: Day) {
        let dates: Vec<Day> =
            self.announced_rates_for(loan).dates().map(|day| day.max(self.today())).collect();
        for closing in dates.into_iter().filter(|day| *day < before) {
            let reprice = |loan: &Loan| {
                let mut attempts = self.announced_rates_for(loan).attempts(closing, None).into_iter();
                attempts.find_map(|(on, rate)| {
                    let repriced = self.loan_with_rate_change(loan, on, rate);
                    repriced.filter(|loan| !loan.last_event_raises_billed_instalments(closing, None))
                })
            };
            while let Some(repriced) = reprice(loan) {
                *loan = repriced;
            }
        }
    }

    /// Returns a loan with a change of rate, unless that makes one of its events invalid.
    fn loan_with_rate_change(&self, loan: &Loan, effective_on: Day, rate: Percent) -> Option<Loan> {
        let mut loan = loan.clone();
        let sequence = loan.events.last().map_or(0, |event| event.sequence.saturating_add(1));
        let (id, kind) = (bank_generated_transfer_id(Timestamp::ZERO).get(), EventKind::ChangeRate { rate });
        loan.push_event(Event { id, effective_on, sequence, kind }, self.behaviour);
        if loan.contract.behaviour.recalculates_subsidy_on_reschedule()
            && let Ok(room) = self.claimable_subsidy(&loan, self.product_of(&loan), effective_on)
        {
            loan.contract.subsidy_room = room;
        }
        let is_valid = loan.replay_events(&loan.events, effective_on.max(self.today())).is_ok();
        is_valid.then_some(loan)
    }

    /// Returns a loan's pricing details as of the business date, if the loan exists.
    pub fn pricing(&self, id: LoanNumber, accounts: &Accounts) -> Option<LoanPricing> {
        self.loan(id, accounts).map(|loan| self.pricing_of(&loan))
    }

    /// Returns a loan's pricing details as of the business date.
    pub fn pricing_of(&self, loan: &Loan) -> LoanPricing {
        let (product, path, today) = (self.product_of(loan), self.announced_rates_for(loan), self.today());
        let (reference, margin) = (path.reference_rate_on(today), path.margin());
        let mut pricing = LoanPricing { reference, margin, ..LoanPricing::default() };
        let has_price = loan.events.iter().any(|event| matches!(event.kind, EventKind::SellAt { .. }));
        if has_price || product.pricing.amortises_fee {
            let state = self.lifecycle(loan);
            pricing.unearned_fee = product.pricing.amortises_fee.then(|| state.unearned_fee(product, today));
            pricing.sale_price = state.sale_price.map(|sale| sale.price);
            pricing.sale_gain = state.sale_price.map(|sale| sale.gain);
        }
        pricing
    }
}
