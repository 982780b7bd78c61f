//! How models do, for machines: also what a shard answers, so that the reports of several can be joined.

use crate::responses::{ToResponse as _, Minor, responses};
use data_encoding::HEXLOWER;
use fen_book::decision::performance::{LoansOfModel, ModelPerformance, MonthOfModel};
use fen_book::decision::{Score, ScoreScale};
use std::collections::BTreeMap;

responses! {
    /// A model's decisions and loans in one currency.
    struct ModelReport {
        /// SHA-256 of its file.
        model: String,
        /// The currency, by its ISO 4217 number.
        ledger: u32,
        /// What its scores are: `probability`, `points` or `sum`.
        scale: String,
        /// By rising month.
        months: Vec<MonthReport>,
        /// By rising score.
        bands: Vec<BandReport>,
        /// Its loans to people who had none before.
        first_time_borrowers: LoansReport,
        /// How far the last month's scores are from those before: the population stability index. Below 0.1 they are steady, above
        /// 0.25 other people ask than those that the model was made for. Not there before a hundred decisions on either side.
        drift: Option<String>,
    }

    /// What a model decided in a month.
    struct MonthReport of |stats: &MonthOfModel| {
        /// As 2026-03.
        month: String = String::new(),
        approved: u64,
        /// Cases that it left to a person.
        referred: u64,
        refused: u64,
        /// Cases by the number of their score's band.
        scores: BTreeMap<i64, u64> = stats.scores.clone(),
    }

    /// The loans of a band of scores.
    struct BandReport {
        /// Its number.
        band: i64,
        /// The least score.
        from: Option<String>,
        /// Scores are below this.
        below: Option<String>,
        /// How many cases were decided.
        decided: u64,
        /// What was paid out on them.
        loans: LoansReport [flatten],
    }

    /// Loans, with those that went bad.
    struct LoansReport: Copy, Default of |loans: &LoansOfModel| {
        loans: u64,
        drawn: Minor,
        /// Those that do not perform, or were given up.
        bad_loans: u64,
        /// What is outstanding of those, or was given up.
        bad: Minor,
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
    /// All cases of the month.
    pub fn decided(&self) -> u64 {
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
        let month = |((year, month), stats): (&(i32, u32), &MonthOfModel)| MonthReport {
            month: format!("{year}-{month:02}"),
            ..stats.to_response()
        };
        let months: Vec<MonthReport> = model.months.iter().map(month).collect();
        let mut decided: BTreeMap<i64, u64> = BTreeMap::new();
        for (band, count) in months.iter().flat_map(|month| &month.scores) {
            *decided.entry(*band).or_default() += count;
        }
        // A loan's decision is on the shard of its customer, and so among these.
        let bands = decided.into_iter().map(|(band, decided)| {
            let (from, below) = model.scale.ends(band);
            let text = |score: Option<Score>| score.map(|score| score.to_string());
            let loans = model.bands.get(&band).map(LoansReport::from).unwrap_or_default();
            BandReport { band, from: text(from), below: text(below), decided, loans }
        });
        Self {
            model: HEXLOWER.encode(&model.model),
            ledger: model.ledger.get(),
            scale: model.scale.name().to_owned(),
            bands: bands.collect(),
            first_time_borrowers: LoansReport::from(&model.first_time),
            drift: drift(&months),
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
        self.drift = drift(&self.months);
    }

    /// Whether a low score is good.
    pub fn is_risk(&self) -> bool {
        self.scale == ScoreScale::Probability.name()
    }
}

/// Joins the reports of several shards.
pub fn join(parts: impl IntoIterator<Item = ModelReport>) -> Vec<ModelReport> {
    let mut all: Vec<ModelReport> = Vec::new();
    for part in parts {
        let existing = all.iter_mut().find(|existing| existing.model == part.model && existing.ledger == part.ledger);
        match existing {
            Some(existing) => existing.merge(part),
            None => all.push(part),
        }
    }
    all
}

/// Fewer decisions than these differ by chance alone.
const DRIFT_CASES_MIN: u64 = 100;

/// The population stability index of the last month against all before it. Half a case is added to every band, so that an empty
/// one can be compared.
fn drift(months: &[MonthReport]) -> Option<String> {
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
    if sums.iter().any(|sum| *sum < DRIFT_CASES_MIN) {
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

    fn month(name: &str, scores: &[(i64, u64)]) -> MonthReport {
        let approved = scores.iter().map(|(_, count)| count).sum();
        let scores = scores.iter().copied().collect();
        MonthReport { month: name.to_owned(), approved, referred: 0, refused: 0, scores }
    }

    #[test]
    fn drift_measures_a_change_in_applicants() {
        let before = month("2026-02", &[(1, 100), (2, 100)]);
        assert_eq!(drift(&[before.clone(), month("2026-03", &[(1, 50), (2, 50)])]).unwrap(), "0.000");
        // By hand: (0.7 - 0.5) ln(0.7 / 0.5) + (0.3 - 0.5) ln(0.3 / 0.5), with half a case more in each band.
        assert_eq!(drift(&[before.clone(), month("2026-03", &[(1, 70), (2, 30)])]).unwrap(), "0.166");
        assert_eq!(drift(&[before, month("2026-03", &[(1, 99)])]), None);
        assert_eq!(drift(&[]), None);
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
                loans: LoansReport { loans: 2, drawn: Minor(500), bad_loans: 1, bad: Minor(70) },
            }],
            first_time_borrowers: LoansReport::default(),
            drift: None,
        };
        let one = report(1, vec![month("2026-03", &[(1, 3)])]);
        let text = serde_json::to_string(&one).unwrap();
        assert_eq!(serde_json::from_str::<ModelReport>(&text).unwrap(), one);
        let others =
            [report(1, vec![month("2026-02", &[(1, 3)])]), report(0, vec![month("2026-03", &[(0, 3)])])];
        let joined = join([one].into_iter().chain(others));
        assert_eq!(joined.len(), 1);
        let months: Vec<_> =
            joined[0].months.iter().map(|month| (month.month.as_str(), month.decided())).collect();
        assert_eq!(months, [("2026-02", 3), ("2026-03", 6)]);
        let bands: Vec<_> =
            joined[0].bands.iter().map(|band| (band.band, band.decided, band.loans.drawn.0)).collect();
        assert_eq!(bands, [(0, 3, 500), (1, 6, 1_000)]);
    }
}
