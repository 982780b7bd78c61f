//! Machine-readable performance reports for credit models. Shards respond in the same format, so that their
//! reports can be merged.

use crate::responses::{MinorUnits, ToResponse as _, responses};
use data_encoding::HEXLOWER;
use fen_book::decision::performance::{ModelLoanTotals, ModelMonthlyDecisions, ModelPerformance};
use fen_book::decision::{Score, ScoreScale};
use std::collections::BTreeMap;

responses! {
    /// A model's decisions and loans in one currency.
    struct ModelReport {
        /// The SHA-256 hash of the model file.
        model: String,
        /// The ISO 4217 numeric currency code.
        ledger: u32,
        /// The scale of the scores: `probability`, `points` or `sum`.
        scale: String as ScoreScale,
        /// In ascending order of month.
        months: Vec<MonthReport>,
        /// In ascending order of score.
        bands: Vec<BandReport>,
        /// The model's loans to first-time borrowers.
        first_time_borrowers: LoansReport,
        /// The population stability index of the last month's scores against earlier scores. Below 0.1 the
        /// scores are stable. Above 0.25 the applicants differ from the population that the model was built
        /// for. Absent until both samples have 100 decisions.
        drift: Option<String> as decimal,
    }

    /// A model's decisions in one month.
    struct MonthReport of |stats: &ModelMonthlyDecisions| {
        /// In the form 2026-03.
        month: String = String::new(),
        approved: u64,
        /// Applications referred for manual review.
        referred: u64,
        refused: u64,
        /// The number of applications in each score band, keyed by band number.
        scores: BTreeMap<i64, u64> = stats.scores.clone(),
    }

    /// The loans in one score band.
    struct BandReport {
        /// The band number.
        band: i64,
        /// The inclusive lower bound of the scores.
        from: Option<String> as decimal,
        /// The exclusive upper bound of the scores.
        below: Option<String> as decimal,
        /// The number of applications decided.
        decided: u64,
        /// The loans disbursed for these applications.
        loans: LoansReport [flatten],
    }

    /// Totals of a set of loans and of the bad loans among them.
    struct LoansReport: Copy, Default of |loans: &ModelLoanTotals| {
        loans: u64,
        drawn: MinorUnits,
        /// The number of loans that are non-performing or written off.
        bad_loans: u64,
        /// The amount outstanding or written off on the bad loans.
        bad: MinorUnits,
    }
}

impl LoansReport {
    fn merge(&mut self, other: &Self) {
        self.loans += other.loans;
        self.drawn.0 += other.drawn.0;
        self.bad_loans += other.bad_loans;
        self.bad.0 += other.bad.0;
    }
}

impl MonthReport {
    /// Returns the total number of applications in the month.
    pub fn application_count(&self) -> u64 {
        self.approved + self.referred + self.refused
    }

    fn merge(&mut self, other: &Self) {
        self.approved += other.approved;
        self.referred += other.referred;
        self.refused += other.refused;
        for (band, count) in &other.scores {
            *self.scores.entry(*band).or_default() += count;
        }
    }
}

impl From<&ModelPerformance> for ModelReport {
    fn from(model: &ModelPerformance) -> Self {
        let month = |((year, month), stats): (&(i32, u32), &ModelMonthlyDecisions)| MonthReport {
            month: format!("{year}-{month:02}"),
            ..stats.to_response()
        };
        let months: Vec<MonthReport> = model.months.iter().map(month).collect();
        let mut decided: BTreeMap<i64, u64> = BTreeMap::new();
        for (band, count) in months.iter().flat_map(|month| &month.scores) {
            *decided.entry(*band).or_default() += count;
        }
        // A loan's decision is stored on its customer's shard, so it is among these decisions.
        let bands = decided.into_iter().map(|(band, decided)| {
            let (from, below) = model.scale.band_bounds(band);
            let text = |score: Option<Score>| score.map(|score| score.to_string());
            let loans = model.bands.get(&band).map_or_default(LoansReport::from);
            BandReport { band, from: text(from), below: text(below), decided, loans }
        });
        Self {
            model: HEXLOWER.encode(&model.model),
            ledger: model.ledger.get(),
            scale: model.scale.name().to_owned(),
            bands: bands.collect(),
            first_time_borrowers: LoansReport::from(&model.first_time),
            drift: population_stability_index(&months),
            months,
        }
    }
}

impl ModelReport {
    fn merge(&mut self, other: Self) {
        for month in other.months {
            match self.months.binary_search_by(|existing| existing.month.cmp(&month.month)) {
                Ok(index) => self.months[index].merge(&month),
                Err(index) => self.months.insert(index, month),
            }
        }
        for band in other.bands {
            match self.bands.binary_search_by_key(&band.band, |existing| existing.band) {
                Ok(index) => {
                    self.bands[index].decided += band.decided;
                    self.bands[index].loans.merge(&band.loans);
                }
                Err(index) => self.bands.insert(index, band),
            }
        }
        self.first_time_borrowers.merge(&other.first_time_borrowers);
        self.drift = population_stability_index(&self.months);
    }

    /// Returns whether the score measures risk, so that lower is better.
    pub fn is_risk_score(&self) -> bool {
        self.scale == ScoreScale::Probability.name()
    }
}

/// Merges the reports of several shards.
pub fn merge_shard_reports(parts: impl IntoIterator<Item = ModelReport>) -> Vec<ModelReport> {
    let mut all: Vec<ModelReport> = Vec::new();
    for part in parts {
        let existing =
            all.iter_mut().find(|existing| existing.model == part.model && existing.ledger == part.ledger);
        match existing {
            Some(existing) => existing.merge(part),
            None => all.push(part),
        }
    }
    all
}

/// The minimum sample size for drift. Smaller samples differ by chance alone.
const DRIFT_SAMPLE_SIZE_MIN: u64 = 100;

/// Returns the population stability index of the last month against all earlier months. Adds 0.5 to the count
/// of every band, so that empty bands can be compared.
fn population_stability_index(months: &[MonthReport]) -> Option<String> {
    let (last, before) = months.split_last()?;
    let mut bands: BTreeMap<i64, [u64; 2]> = BTreeMap::new();
    for (sample, (band, count)) in before
        .iter()
        .flat_map(|month| &month.scores)
        .map(|score| (0, score))
        .chain(last.scores.iter().map(|score| (1, score)))
    {
        bands.entry(*band).or_default()[sample] += count;
    }
    let sums = [0, 1].map(|side: usize| bands.values().map(|counts| counts[side]).sum::<u64>());
    if sums.iter().any(|sum| *sum < DRIFT_SAMPLE_SIZE_MIN) {
        return None;
    }
    let float = |count: u64| u32::try_from(count).map_or(f64::from(u32::MAX), f64::from);
    let share = |counts: &[u64; 2], side: usize| {
        (float(counts[side]) + 0.5)
            / (float(sums[side]) + 0.5 * float(u64::try_from(bands.len()).unwrap_or(u64::MAX)))
    };
    let index: f64 = bands
        .values()
        .map(|counts| {
            let (before, now) = (share(counts, 0), share(counts, 1));
            (now - before) * (now / before).ln()
        })
        .sum();
    Some(format!("{index:.3}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_month_report(name: &str, scores: &[(i64, u64)]) -> MonthReport {
        let approved = scores.iter().map(|(_, count)| count).sum();
        let scores = scores.iter().copied().collect();
        MonthReport { month: name.to_owned(), approved, referred: 0, refused: 0, scores }
    }

    #[test]
    fn drift_measures_a_change_in_applicants() {
        let before = sample_month_report("2026-02", &[(1, 100), (2, 100)]);
        assert_eq!(
            population_stability_index(&[
                before.clone(),
                sample_month_report("2026-03", &[(1, 50), (2, 50)])
            ])
            .unwrap(),
            "0.000"
        );
        // Calculated by hand: (0.7 - 0.5) ln(0.7 / 0.5) + (0.3 - 0.5) ln(0.3 / 0.5), with 0.5 added to the
        // count of each band.
        assert_eq!(
            population_stability_index(&[
                before.clone(),
                sample_month_report("2026-03", &[(1, 70), (2, 30)])
            ])
            .unwrap(),
            "0.166"
        );
        assert_eq!(population_stability_index(&[before, sample_month_report("2026-03", &[(1, 99)])]), None);
        assert_eq!(population_stability_index(&[]), None);
    }

    #[test]
    fn shard_reports_are_merged() {
        let report = |band, months: Vec<MonthReport>| ModelReport {
            model: "0f".to_owned(),
            ledger: 156,
            scale: "points".to_owned(),
            months,
            bands: vec![BandReport {
                band,
                from: None,
                below: None,
                decided: 3,
                loans: LoansReport { loans: 2, drawn: MinorUnits(500), bad_loans: 1, bad: MinorUnits(70) },
            }],
            first_time_borrowers: LoansReport::default(),
            drift: None,
        };
        let one = report(1, vec![sample_month_report("2026-03", &[(1, 3)])]);
        let text = serde_json::to_string(&one).unwrap();
        assert_eq!(serde_json::from_str::<ModelReport>(&text).unwrap(), one);
        let others = [
            report(1, vec![sample_month_report("2026-02", &[(1, 3)])]),
            report(0, vec![sample_month_report("2026-03", &[(0, 3)])]),
        ];
        let joined = merge_shard_reports([one].into_iter().chain(others));
        assert_eq!(joined.len(), 1);
        let months: Vec<_> =
            joined[0].months.iter().map(|month| (month.month.as_str(), month.application_count())).collect();
        assert_eq!(months, [("2026-02", 3), ("2026-03", 6)]);
        let bands: Vec<_> =
            joined[0].bands.iter().map(|band| (band.band, band.decided, band.loans.drawn.0)).collect();
        assert_eq!(bands, [(0, 3, 500), (1, 6, 1_000)]);
    }
}
