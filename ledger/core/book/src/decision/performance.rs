//! How models do: what they decide, whether their scores drift, and which of their loans go bad.
//!
//! Read from the records of all decisions and loans, as the portfolio is; nothing of it is kept.

use super::Hash;
use super::order::DecisionOutcome;
use super::register::Decisions;
use super::score::ScoreScale;
use crate::accounts::Accounts;
use crate::loan::loans::Loans;
use crate::loan::money::Money;
use crate::loan::portfolio::LoanOutcome;
use crate::quantity::LedgerCode;
use fen_terms::Day;
use std::collections::BTreeMap;

/// What a model decided in a month.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct MonthOfModel {
    /// Loans that it granted.
    pub approved: u64,
    /// Cases that it left to a person.
    pub referred: u64,
    /// Loans that it did not grant.
    pub refused: u64,
    /// Cases by the band of their score; see [`ScoreScale::band`].
    pub scores: BTreeMap<i64, u64>,
}

/// Loans that were paid out on a model's decisions.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LoansOfModel {
    /// How many.
    pub loans: u64,
    /// What was drawn of them.
    pub drawn: Money,
    /// Those that do not perform, or were given up.
    pub bad_loans: u64,
    /// What is outstanding of those, or was given up.
    pub bad: Money,
}

/// A model's decisions and loans in one currency.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ModelPerformance {
    /// SHA-256 of its file.
    pub model: Hash,
    /// The currency.
    pub ledger: LedgerCode,
    /// What its scores are.
    pub scale: ScoreScale,
    /// By year and month.
    pub months: BTreeMap<(i32, u32), MonthOfModel>,
    /// By the band of the score.
    pub bands: BTreeMap<i64, LoansOfModel>,
    /// Of those, loans of people who had none before.
    pub first_time: LoansOfModel,
}

impl LoansOfModel {
    fn add(&mut self, loan: &LoanOutcome) {
        self.loans = self.loans.saturating_add(1);
        self.drawn += loan.drawn;
        if let Some(bad) = loan.defaulted {
            self.bad_loans = self.bad_loans.saturating_add(1);
            self.bad += bad;
        }
    }
}

impl Decisions {
    /// Every model with its decisions and loans, in the order in which they came.
    pub(crate) fn performance(&self, loans: &Loans, accounts: &Accounts) -> Vec<ModelPerformance> {
        let registered = self.models().iter();
        let mut models: Vec<ModelPerformance> = registered
            .map(|model| ModelPerformance {
                model: model.hash,
                ledger: model.ledger,
                scale: model.scale,
                months: BTreeMap::new(),
                bands: BTreeMap::new(),
                first_time: LoansOfModel::default(),
            })
            .collect();
        for record in self.records.iter().filter(|record| record.is_served()) {
            let (Some(outcome), Some(model)) = (record.outcome(), models.get_mut(record.model())) else {
                continue;
            };
            let (year, month, _) = Day::from_number(record.day()).unwrap_or(Day::MAX).ymd();
            let month = model.months.entry((year, month)).or_default();
            let count = match outcome {
                DecisionOutcome::Approve => &mut month.approved,
                DecisionOutcome::Refer => &mut month.referred,
                DecisionOutcome::Refuse => &mut month.refused,
            };
            *count = count.saturating_add(1);
            let scores = month.scores.entry(model.scale.band(record.score())).or_default();
            *scores = scores.saturating_add(1);
        }
        if models.is_empty() {
            return models;
        }
        for loan in loans.outcomes(accounts) {
            let Some(record) = self.find(loan.decision) else { continue };
            let Some(model) = models.get_mut(record.model()) else { continue };
            model.bands.entry(model.scale.band(record.score())).or_default().add(&loan);
            if loan.is_first_time_borrower {
                model.first_time.add(&loan);
            }
        }
        models
    }
}
