//! The repricing of a product's open loans, after a new reference rate or a new fixed rate.
//!
//! A product version states the new rate and its date. The day-end that closes that date, or the next one if
//! the date is past, gives each affected loan an ordinary change of rate that is effective on that date.
//!
//! No progress is stored. A loan is due for a repricing if its rate differs from the new one, unless staff set
//! the loan's rate on or after the repricing date. For a floating rate, such a manual change sets a new margin.
//!
//! **Invariant.** A loan that is due for a repricing is in the day-end calendar.
//!
//! **Limits.** The rate stays within the limits of the loan's own product version. Loans that were sold,
//! charged off or written off are not repriced.

use super::loans::Loans;
use super::register::LoanSlot;
use crate::accounts::Accounts;
use crate::bank_ids::is_bank_generated_id;
use crate::index::to_usize;
use fen_loans::event::{Event, EventKind};
use fen_loans::pricing::{PercentagePoints, Repricing};
use fen_loans::product::{Product, percent_exceeds};
use fen_loans::record::Loan;
use fen_terms::{Day, Percent, Rate, RateBasis, Terms};

/// Returns the rate that an event sets.
fn rate_set_by(event: &Event) -> Option<Percent> {
    if let EventKind::ChangeRate { rate } = event.kind {
        Some(rate)
    } else if let EventKind::Restructure { rate, .. } = event.kind {
        rate
    } else {
        None
    }
}

/// The rates that a product has announced for one loan.
pub(crate) struct AnnouncedLoanRates<'a> {
    /// The loan's own product version.
    product: &'a Product,
    terms: &'a Terms,
    /// The product's announced reference rates or fixed rates, in date order.
    rate_changes: Vec<(Day, Percent)>,
}

impl<'a> AnnouncedLoanRates<'a> {
    /// Collects the rate changes from the product versions that follow the loan's. A change replaces previously
    /// announced changes with the same or a later date.
    fn new(product: &'a Product, later: &[Product], terms: &'a Terms) -> Self {
        let announced = |version: &Product| {
            let floating = version.pricing.floating_rate;
            let reference =
                floating.map(|new| Repricing { rate: Rate::annual(new.reference), from: new.from });
            if product.pricing.floating_rate.is_some() { reference } else { version.pricing.repricing }
        };
        let mut rate_changes: Vec<(Day, Percent)> = Vec::new();
        let mut previous = announced(product);
        for change in later.iter().filter_map(announced) {
            if previous.replace(change) != Some(change) && change.rate.basis == terms.rate.basis {
                rate_changes.retain(|(from, _)| *from < change.from);
                rate_changes.push((change.from, change.rate.percent));
            }
        }
        Self { product, terms, rate_changes }
    }

    fn announced_rate_on(&self, day: Day) -> Option<Percent> {
        self.rate_changes.iter().rfind(|(from, _)| *from <= day).map(|(_, rate)| *rate)
    }

    /// Returns the reference rate on a day, if the loan's rate floats.
    pub(crate) fn reference_rate_on(&self, day: Day) -> Option<Percent> {
        self.product.pricing.floating_rate.map(|own| self.announced_rate_on(day).unwrap_or(own.reference))
    }

    /// Returns the margin of a floating rate: the rate that was last agreed, less the reference at that time.
    pub(crate) fn margin(&self, events: &[Event]) -> Option<PercentagePoints> {
        let agreed = latest_rate_change(events.iter().filter(|event| !is_bank_generated_id(event.id)));
        let (rate, reference) = match agreed {
            Some((event, rate)) => (rate, self.reference_rate_on(event.effective_on)?),
            None => (self.terms.rate.percent, self.product.pricing.floating_rate?.reference),
        };
        Some(PercentagePoints::from_percent(rate).minus(PercentagePoints::from_percent(reference)))
    }

    /// Returns the rate that the product prescribes on a day.
    pub(crate) fn prescribed_rate_on(&self, day: Day, events: &[Event]) -> Option<Percent> {
        let announced = self.announced_rate_on(day)?;
        let percent = match self.margin(events) {
            Some(margin) => PercentagePoints::from_percent(announced).plus(margin).to_percent()?,
            None => announced,
        };
        let basis = self.terms.rate.basis;
        if !self.product.is_converted_rate_outside_band(Rate { basis, percent }, self.terms.day_count) {
            return Some(percent);
        }
        // The product's rate limits are the floor and the cap. They may be annual while the loan's rate is
        // daily, or vice versa.
        let year_days = self.terms.day_count.year_days();
        let convert = |limit: Percent| match (self.product.rate_per.unwrap_or(basis), basis) {
            (RateBasis::Daily, RateBasis::Annual) => {
                Percent::new(limit.numerator().checked_mul(year_days)?, limit.denominator())
            }
            (RateBasis::Annual, RateBasis::Daily) => {
                Percent::new(limit.numerator(), limit.denominator().checked_mul(year_days)?)
            }
            (RateBasis::Annual, RateBasis::Annual) | (RateBasis::Daily, RateBasis::Daily) => Some(limit),
        };
        let floor = self.product.rate.min.and_then(convert).filter(|floor| percent_exceeds(*floor, percent));
        floor.or_else(|| self.product.rate.max.and_then(convert).filter(|cap| percent_exceeds(percent, *cap)))
    }

    /// Returns the date of the first change that a loan with these events has yet to receive.
    pub(crate) fn next_repricing_date(&self, events: &[Event]) -> Option<Day> {
        let last = latest_rate_change(events.iter());
        let current = last.map_or(self.terms.rate.percent, |(_, rate)| rate);
        let (repriced_on, agreed_on) = match last {
            Some((event, _)) if is_bank_generated_id(event.id) => (Some(event.effective_on), None),
            Some((event, _)) => (None, Some(event.effective_on)),
            None => (None, None),
        };
        // A change starts no earlier than the first draw, or than a repricing that it corrects.
        let earliest = events.iter().map(Event::takes_effect_on).min().max(repriced_on).unwrap_or(Day::MIN);
        let open = self.rate_changes.iter().filter(|(from, _)| agreed_on < Some(*from));
        let mut dates = open.map(|(from, _)| earliest.max(*from));
        dates.find(|from| self.prescribed_rate_on(*from, events).is_some_and(|rate| rate != current))
    }
}

fn latest_rate_change<'e>(events: impl Iterator<Item = &'e Event>) -> Option<(&'e Event, Percent)> {
    let rates = events.filter_map(|event| Some((event, rate_set_by(event)?)));
    rates.max_by_key(|(event, _)| (event.effective_on, event.sequence))
}

impl Loans {
    /// Returns the rates that a loan's product has announced since the loan's version.
    pub(crate) fn announced_rates_for<'a>(&'a self, loan: &'a Loan) -> AnnouncedLoanRates<'a> {
        let versions = self.products.get(&loan.product_id).map(|entry| entry.versions.as_slice());
        let later = versions.and_then(|versions| versions.get(to_usize(loan.product_version)..));
        AnnouncedLoanRates::new(self.product_of(loan), later.unwrap_or_default(), &loan.contract.terms)
    }

    /// Returns whether any version of a loan's product announces a rate.
    pub(crate) fn may_reprice(&self, slot: LoanSlot) -> bool {
        let product_id = self.register.agreement(slot).product_id;
        self.products.get(&product_id).is_some_and(|entry| entry.has_rate_changes)
    }

    /// Returns the effective date of a loan's next repricing.
    pub(crate) fn next_repricing_date_of(&self, slot: LoanSlot, accounts: &Accounts) -> Option<Day> {
        if !self.may_reprice(slot) || !self.register.record(slot).principal_towards_limits().is_positive() {
            return None;
        }
        let agreement = self.register.agreement(slot);
        if self.product_version(agreement.product_id) == Some(agreement.product_version) {
            return None;
        }
        let loan = self.loan_at(slot, accounts);
        self.announced_rates_for(&loan).next_repricing_date(&loan.events)
    }

    /// Returns the dates and rates to try for a repricing, in order. If the repricing cannot be applied on
    /// `earliest`, for example because nothing was owed, it starts on the date of a later draw or on `latest`.
    pub(crate) fn repricing_attempts(&self, loan: &Loan, earliest: Day, latest: Day) -> Vec<(Day, Percent)> {
        let draws = loan.events.iter().filter(|event| matches!(event.kind, EventKind::Disburse { .. }));
        let mut dates: Vec<Day> = draws.map(Event::takes_effect_on).chain([earliest, latest]).collect();
        dates.retain(|date| (earliest..=latest).contains(date));
        dates.sort_unstable();
        dates.dedup();
        let path = self.announced_rates_for(loan);
        dates
            .into_iter()
            .filter_map(|date| Some((date, path.prescribed_rate_on(date, &loan.events)?)))
            .collect()
    }

    /// Returns the day on which the day-end must process a loan: `next_processing_day`, or earlier to reprice it.
    pub(crate) fn processing_day_with_repricing(
        &self,
        slot: LoanSlot,
        next_processing_day: Option<Day>,
        accounts: &Accounts,
    ) -> Option<Day> {
        let Some(due) = self.next_repricing_date_of(slot, accounts) else { return next_processing_day };
        let as_of = self.today().max(self.register.record(slot).position_date());
        due.max(as_of).plus_days(1).into_iter().chain(next_processing_day).min()
    }

    /// Brings a loan's next processing day forward to its next repricing. The caller updates the calendar.
    pub(crate) fn move_processing_day_to_repricing(&mut self, slot: LoanSlot, accounts: &Accounts) {
        let current = self.register.record(slot).next_processing_day();
        let next_processing_day = self.processing_day_with_repricing(slot, current, accounts);
        if next_processing_day != current {
            self.register.records.get_mut(to_usize(slot)).set_next_processing_day(next_processing_day);
        }
    }

    /// Enters the loans that a new product version reprices in the day-end calendar. Scans the records in memory.
    pub(crate) fn schedule_repricing(&mut self, product: &Product, accounts: &Accounts) {
        let Some([.., previous, _]) = self.products.get(&product.id).map(|entry| entry.versions.as_slice())
        else {
            return;
        };
        let announced = |version: &Product| (version.pricing.floating_rate, version.pricing.repricing);
        if announced(previous) == announced(product) {
            return;
        }
        let slots = self.register.active_slots();
        let slots: Vec<LoanSlot> =
            slots.filter(|slot| self.register.agreement(*slot).product_id == product.id).collect();
        for slot in slots {
            let before = *self.register.record(slot);
            self.move_processing_day_to_repricing(slot, accounts);
            self.register.update_indexes(slot, &before, accounts);
        }
    }
}
