//! The repricing of a product's open loans, after a new reference rate, a new fixed rate or new provision rates.
//!
//! The dates and rates that a product's versions state form one series, whatever the order of entry. The day-end that
//! closes such a date, or the next one if the date is past, gives each affected loan an ordinary change of rate.
//!
//! No progress is stored. A loan is due for a repricing wherever its own rates differ from the series, from the first
//! date that follows the last rate set by staff. For a floating rate, such a manual change sets a new margin. A higher
//! rate starts no earlier than the loan's last past due date, so that it raises nothing that was billed.
//!
//! **Invariant.** A loan that is due for a repricing is in the day-end calendar.
//!
//! **Limits.** The rate stays within the limits of the loan's own product version. Loans that were sold,
//! charged off or written off are not repriced.

mod legacy;

use super::loans::{Loans, ProductVersions};
use super::order::Opening;
use super::register::LoanSlot;
use crate::accounts::Accounts;
use crate::bank_ids::is_bank_generated_id;
use crate::index::to_usize;
use fen_loans::event::{Event, EventKind};
use fen_loans::pricing::{FloatingRate, PercentagePoints, SignedPercent};
use fen_loans::product::{Product, SpecifiedTerms, percent_exceeds};
use fen_loans::record::Loan;
use fen_loans::row::RowKind;
use fen_terms::{Day, Percent, Rate, RateBasis, Terms};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// Rates by their first day.
type RateSeries = BTreeMap<Day, SignedPercent>;

/// Returns the rate of a series on a day, or its first rate if the series starts later.
fn rate_in_series(series: &RateSeries, day: Day) -> Option<SignedPercent> {
    series.range(..=day).next_back().or(series.first_key_value()).map(|(_, rate)| *rate)
}

fn announced_reference(version: &Product) -> Option<(Day, SignedPercent)> {
    version.pricing.floating_rate.map(|floating| (floating.from, floating.reference))
}

/// Returns a version's new fixed rate in the basis of a loan. A converted rate has twelve decimals.
fn announced_fixed_rate(version: &Product, terms: &Terms) -> Option<(Day, SignedPercent)> {
    let change = version.pricing.repricing?;
    let mut percent = in_basis_of(terms, change.rate)?;
    if change.rate.basis != terms.rate.basis {
        percent = PercentagePoints::from_percent(percent).to_percent()?;
    }
    Some((change.from, percent.into()))
}

/// Converts an annual or daily rate to the basis of a loan.
fn in_basis_of(terms: &Terms, Rate { basis, percent }: Rate) -> Option<Percent> {
    let (numerator, denominator, days) =
        (percent.numerator(), percent.denominator(), terms.day_count.year_days());
    match (basis, terms.rate.basis) {
        (RateBasis::Daily, RateBasis::Annual) => Percent::new(numerator.checked_mul(days)?, denominator),
        (RateBasis::Annual, RateBasis::Daily) => Percent::new(numerator, denominator.checked_mul(days)?),
        (RateBasis::Annual, RateBasis::Annual) | (RateBasis::Daily, RateBasis::Daily) => Some(percent),
    }
}

/// Returns the events that set a loan's rate, in the order in which they apply.
fn rate_events(loan: &Loan) -> Vec<(&Event, Percent)> {
    let mut rates = Vec::new();
    for event in &loan.events {
        if let EventKind::ChangeRate { rate } | EventKind::Restructure { rate: Some(rate), .. } = event.kind {
            rates.push((event, rate));
        }
    }
    rates.sort_by_key(|(event, _)| (event.effective_on, event.sequence));
    rates
}

/// Days on which a loan does not have the prescribed rate.
struct PendingRepricing {
    from: Day,
    until: Day,
    rate: Percent,
}

/// The rates that a product has announced for one loan.
pub(crate) struct AnnouncedLoanRates<'a> {
    loan: &'a Loan,
    /// The loan's own product version.
    product: &'a Product,
    /// The reference rates or fixed rates that apply to the loan.
    announced: RateSeries,
    /// The loan's own changes of rate, in the order in which they apply.
    rate_events: Vec<(&'a Event, Percent)>,
    /// The reference on which the loan's first rate was based, if its rate floats.
    opening_reference: Option<SignedPercent>,
    /// Whether the loan and all of the announcements are older than the rule `dates_product_rates`.
    is_legacy: bool,
}

impl<'a> AnnouncedLoanRates<'a> {
    fn new(loan: &'a Loan, product: &'a Product, entry: &ProductVersions) -> Self {
        let (terms, floating) = (&loan.contract.terms, product.pricing.floating_rate);
        let change_of = |version: &Product| match floating {
            Some(_) => announced_reference(version),
            None => announced_fixed_rate(version, terms),
        };
        let (own, is_dated) = (to_usize(loan.product_version), loan.contract.behaviour.dates_product_rates());
        let undated =
            if is_dated { 0 } else { entry.versions.len().saturating_sub(entry.dated_version_count) };
        let (earlier, later) = entry.versions.split_at(own.max(undated));
        let mut known: RateSeries = earlier.iter().filter_map(change_of).collect();
        let (mut announced, opening_reference) = if is_dated && floating.is_some() {
            (known.clone(), rate_in_series(&known, loan.opened_on))
        } else {
            let undated = earlier.get(own..).unwrap_or_default();
            (legacy::announced_rates(product, undated, terms.rate.basis), floating.map(|own| own.reference))
        };
        let is_legacy = !is_dated && later.is_empty();
        if let Some(own) = floating.filter(|own| !is_legacy && announced.range(..=own.from).next().is_none())
        {
            announced.insert(own.from, own.reference);
        }
        // A version that repeats a known date and rate announces nothing.
        for (from, rate) in later.iter().filter_map(change_of) {
            if known.insert(from, rate) != Some(rate) {
                announced.insert(from, rate);
            }
        }
        Self { loan, product, announced, rate_events: rate_events(loan), opening_reference, is_legacy }
    }

    /// Returns the dates of the announced rates.
    pub(crate) fn dates(&self) -> impl Iterator<Item = Day> {
        self.announced.keys().copied()
    }

    fn announced_rate_on(&self, day: Day) -> Option<SignedPercent> {
        self.announced.range(..=day).next_back().map(|(_, rate)| *rate)
    }

    /// Returns the reference rate on a day, if the loan's rate floats.
    pub(crate) fn reference_rate_on(&self, day: Day) -> Option<SignedPercent> {
        self.opening_reference.map(|opening| self.announced_rate_on(day).unwrap_or(opening))
    }

    /// Returns the date and the rate of the last change that staff made.
    fn last_agreed_rate(&self) -> Option<(Day, Percent)> {
        let agreed = self.rate_events.iter().rfind(|(event, _)| !is_bank_generated_id(event.id));
        agreed.map(|(event, rate)| (event.effective_on, *rate))
    }

    /// Returns the margin of a floating rate: the rate that was last agreed, less the reference at that time.
    pub(crate) fn margin(&self) -> Option<PercentagePoints> {
        if let Some((on, rate)) = self.last_agreed_rate() {
            return Some(PercentagePoints::from_percent(rate).minus(self.reference_rate_on(on)?.points()));
        }
        let (rate, reference) = (self.loan.contract.terms.rate, self.opening_reference?);
        let default = FloatingRate { reference, ..self.product.pricing.floating_rate? };
        // A negative reference can have outweighed the product's margin, which the rate of zero does not show.
        let margin = default.margin.filter(|_| rate.percent.is_zero() && default.rate() == Some(rate));
        let implied = PercentagePoints::from_percent(rate.percent).minus(reference.points());
        Some(margin.map_or(implied, PercentagePoints::from_percent))
    }

    /// Returns the rate that the product prescribes on a day. Its rate limits are the floor and the cap.
    fn prescribed_rate_on(&self, day: Day) -> Option<Percent> {
        let (announced, contract) = (self.announced_rate_on(day)?, &self.loan.contract);
        let percent = match self.margin() {
            Some(margin) => announced.points().plus(margin).to_percent()?,
            None => announced.clamp_to_non_negative(),
        };
        let (terms, limits) = (&contract.terms, &self.product.rate);
        if !self.product.is_rate_outside_band(
            Rate { percent, ..terms.rate },
            terms.day_count,
            contract.behaviour,
        ) {
            return Some(percent);
        }
        let basis = self.product.rate_limit_basis(contract.behaviour).unwrap_or(terms.rate.basis);
        let convert = |percent| in_basis_of(terms, Rate { basis, percent });
        let floor = limits.min.and_then(convert).filter(|floor| percent_exceeds(*floor, percent));
        floor.or_else(|| limits.max.and_then(convert).filter(|cap| percent_exceeds(percent, *cap)))
    }

    /// Returns the rate that the loan has on a day.
    fn actual_rate_on(&self, day: Day) -> Percent {
        let change = self.rate_events.iter().rfind(|(event, _)| event.effective_on <= day);
        change.map_or(self.loan.contract.terms.rate.percent, |(_, rate)| *rate)
    }

    /// Returns the loan's last due date up to a day.
    fn last_due_date(&self, today: Day) -> Day {
        let rows = self.loan.replay_events(&self.loan.events, today).map_or_default(|state| state.rows);
        let due_dates = rows.iter().filter(|row| row.kind == RowKind::Instalment).map(|row| row.due_on);
        due_dates.filter(|day| *day <= today).max().unwrap_or(Day::MIN)
    }

    /// Compares the loan's rates with the prescribed ones, in date order.
    fn pending_repricings(&self, today: Day) -> Vec<PendingRepricing> {
        let (loan, agreed_on) = (self.loan, self.last_agreed_rate().map(|(on, _)| on));
        let Some(first) = self.dates().find(|from| agreed_on < Some(*from)) else { return Vec::new() };
        let changes = || self.rate_events.iter().map(|(event, _)| *event);
        // The days before a change of an earlier behaviour version stay as they were posted.
        let is_undated = |event: &&Event| {
            !loan
                .event_behaviours
                .version_of_event(event.sequence)
                .max(loan.contract.behaviour)
                .dates_product_rates()
        };
        let drawn_on = loan.events.iter().map(Event::takes_effect_on).min();
        let first = changes()
            .filter(is_undated)
            .map(|event| event.effective_on)
            .chain(drawn_on)
            .fold(first, Day::max);
        let dates = self.dates().chain(changes().map(|event| event.effective_on));
        let dates: BTreeSet<Day> = dates.map(|day| day.max(first)).collect();
        let ends = dates.iter().copied().skip(1).chain([Day::MAX]);
        let compare = |(from, until): (Day, Day)| {
            let rate = self.prescribed_rate_on(from)?;
            let [new, old] = [rate, self.actual_rate_on(from)].map(PercentagePoints::from_percent);
            let from = match new.cmp(&old) {
                Ordering::Equal => return None,
                Ordering::Greater if from < today => from.max(self.last_due_date(today)),
                Ordering::Greater | Ordering::Less => from,
            };
            (from < until).then_some(PendingRepricing { from, until, rate })
        };
        dates.iter().copied().zip(ends).filter_map(compare).collect()
    }

    /// Returns the date of the first change that the loan has yet to receive.
    fn next_repricing_date(&self, today: Day) -> Option<Day> {
        if self.is_legacy {
            return self.legacy_repricing_date();
        }
        self.pending_repricings(today).first().map(|pending| pending.from)
    }

    /// Returns the dates and rates to try, in order, when day-end closes `today`. Later changes come first, because an
    /// earlier rate applies until the next change. `closed_through` is the last day of the closed periods.
    pub(crate) fn attempts(&self, today: Day, closed_through: Option<Day>) -> Vec<(Day, Percent)> {
        if self.is_legacy {
            return self.legacy_attempts(today, closed_through);
        }
        let mut attempts = Vec::new();
        for PendingRepricing { from, until, rate } in self.pending_repricings(today).into_iter().rev() {
            if today < until {
                attempts.extend(self.attempts_between(from, today));
                continue;
            }
            if self.rate_events.iter().all(|(event, _)| event.effective_on != until) {
                attempts.push((until, self.actual_rate_on(until)));
            }
            attempts.push((from, rate));
        }
        attempts
    }

    /// Returns the dates and rates to try for one change. If it cannot be applied on `earliest`, for example because
    /// nothing was owed, it starts on the date of a later draw or on `latest`.
    fn attempts_between(&self, earliest: Day, latest: Day) -> Vec<(Day, Percent)> {
        let draws = self.loan.events.iter().filter(|event| matches!(event.kind, EventKind::Disburse { .. }));
        let dates: BTreeSet<Day> = draws.map(Event::takes_effect_on).chain([earliest, latest]).collect();
        let dates = dates.into_iter().filter(|date| (earliest..=latest).contains(date));
        dates.filter_map(|date| Some((date, self.prescribed_rate_on(date)?))).collect()
    }
}

impl Loans {
    /// Returns the rates that a loan's product has announced for it.
    pub(crate) fn announced_rates_for<'a>(&'a self, loan: &'a Loan) -> AnnouncedLoanRates<'a> {
        let entry = self.products.get(&loan.product_id).expect("a loan's product is in the catalog");
        AnnouncedLoanRates::new(loan, self.product_of(loan), entry)
    }

    /// Returns the terms of a loan that is opened on a day. If its rate follows from a reference other than that of the
    /// product's current version, they state the rate.
    pub(crate) fn terms_of_new_loan<'a>(&self, opening: &'a Opening, on: Day) -> Cow<'a, SpecifiedTerms> {
        let floating_rate = || {
            let entry = self.products.get(&opening.product_id)?;
            let floating =
                entry.current().pricing.floating_rate.filter(|_| entry.current().terms.rate.is_none())?;
            let reference =
                rate_in_series(&entry.versions.iter().filter_map(announced_reference).collect(), on)?;
            FloatingRate { reference, ..floating }.rate().filter(|_| reference != floating.reference)
        };
        let may_float = opening.terms.rate.is_none() && self.behaviour.dates_product_rates();
        match may_float.then(floating_rate).flatten() {
            Some(rate) => Cow::Owned(SpecifiedTerms { rate: Some(rate), ..opening.terms.clone() }),
            None => Cow::Borrowed(&opening.terms),
        }
    }

    /// Returns whether any version of a loan's product announces a rate or changes the provision rates.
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
        let versions = &self.products.get(&agreement.product_id)?.versions;
        let (own, later) =
            versions.get(to_usize(agreement.product_version).checked_sub(1)?..)?.split_first()?;
        if own.pricing.floating_rate.is_none()
            && later.iter().all(|version| version.pricing.repricing.is_none())
        {
            return None;
        }
        self.announced_rates_for(&self.loan_at(slot, accounts)).next_repricing_date(self.today())
    }

    /// Returns the product's provision rates if an open loan does not have them yet.
    pub(crate) fn new_provision_rates(&self, slot: LoanSlot) -> Option<[Percent; 5]> {
        let agreement = self.register.agreement(slot);
        let entry = self.products.get(&agreement.product_id).filter(|entry| entry.dated_version_count > 0)?;
        let is_open = self.register.record(slot).principal_towards_limits().is_positive();
        Some(entry.current().classes.provision).filter(|rates| is_open && *rates != agreement.provision_rates)
    }

    /// Returns the day on which the day-end must process a loan: `next_processing_day`, or earlier to reprice it.
    pub(crate) fn processing_day_with_repricing(
        &self,
        slot: LoanSlot,
        next_processing_day: Option<Day>,
        accounts: &Accounts,
    ) -> Option<Day> {
        let due = self.new_provision_rates(slot).map(|_| Day::MIN);
        let Some(due) = due.or_else(|| self.next_repricing_date_of(slot, accounts)) else {
            return next_processing_day;
        };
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
        let Some(entry) = self.products.get_mut(&product.number()).filter(|entry| entry.has_rate_changes)
        else {
            return;
        };
        let is_dated = self.behaviour.dates_product_rates();
        entry.dated_version_count = entry.dated_version_count.saturating_add(usize::from(is_dated));
        let [.., previous, _] = entry.versions.as_slice() else { return };
        let announced = |version: &Product| (version.pricing.floating_rate, version.pricing.repricing);
        if !is_dated && announced(previous) == announced(product) {
            return;
        }
        let slots = self.register.active_slots();
        let slots: Vec<LoanSlot> =
            slots.filter(|slot| self.register.agreement(*slot).product_id == product.number()).collect();
        for slot in slots {
            let before = *self.register.record(slot);
            self.move_processing_day_to_repricing(slot, accounts);
            self.register.update_indexes(slot, &before, accounts);
        }
    }
}
