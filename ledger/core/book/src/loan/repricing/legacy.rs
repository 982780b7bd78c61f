//! Repricing before the rule `dates_product_rates`, in which the order of entry decides.

use super::{AnnouncedLoanRates, RateSeries, announced_reference};
use crate::bank_ids::is_bank_generated_id;
use fen_loans::event::Event;
use fen_loans::product::Product;
use fen_terms::{Day, Percent, RateBasis};

/// Collects the rate changes from the product versions that follow a loan's. A change replaces previously announced
/// changes with the same or a later date, and applies only to loans of its own basis.
pub(super) fn announced_rates(product: &Product, later: &[Product], basis: RateBasis) -> RateSeries {
    let announced = |version: &Product| match product.pricing.floating_rate {
        Some(_) => announced_reference(version).map(|(from, rate)| (from, rate, RateBasis::Annual)),
        None => version
            .pricing
            .repricing
            .map(|change| (change.from, change.rate.percent.into(), change.rate.basis)),
    };
    let (mut series, mut previous) = (RateSeries::new(), announced(product));
    for change @ (from, rate, rate_basis) in later.iter().filter_map(announced) {
        if previous.replace(change) != Some(change) && rate_basis == basis {
            series.retain(|earlier, _| *earlier < from);
            series.insert(from, rate);
        }
    }
    series
}

impl AnnouncedLoanRates<'_> {
    /// Returns the date of the first change that differs from the loan's latest rate. It starts no earlier than the first
    /// draw, or than a repricing that it corrects.
    pub(super) fn legacy_repricing_date(&self) -> Option<Day> {
        let (repriced_on, agreed_on) = match self.rate_events.last() {
            Some((event, _)) if is_bank_generated_id(event.id) => (Some(event.effective_on), None),
            Some((event, _)) => (None, Some(event.effective_on)),
            None => (None, None),
        };
        let drawn_on = self.loan.events.iter().map(Event::takes_effect_on).min();
        let (earliest, current) =
            (drawn_on.max(repriced_on).unwrap_or(Day::MIN), self.actual_rate_on(Day::MAX));
        let mut dates = self.dates().filter(|from| agreed_on < Some(*from)).map(|from| earliest.max(from));
        dates.find(|from| self.prescribed_rate_on(*from).is_some_and(|rate| rate != current))
    }

    /// Returns the dates and rates to try for that change. It starts after any closed period.
    pub(super) fn legacy_attempts(&self, today: Day, closed_through: Option<Day>) -> Vec<(Day, Percent)> {
        let Some(due) = self.legacy_repricing_date().filter(|due| *due <= today) else { return Vec::new() };
        let first_open = closed_through.and_then(|closed| closed.plus_days(1));
        self.attempts_between(first_open.map_or(due, |open| open.max(due)).min(today), today)
    }
}
