//! Credit model performance: decisions, score drift and bad loans.
//!
//! Like the portfolio, it is computed from the records of all decisions and loans. Nothing is stored.

use super::Hash;
use super::order::DecisionOutcome;
use super::register::{DecisionRecord, Decisions};
use super::score::ScoreScale;
use crate::accounts::Accounts;
use crate::loan::loans::Loans;
use crate::loan::portfolio::LoanCreditOutcome;
use crate::quantity::LedgerCode;
use fen_loans::money::Money;
use fen_terms::Day;
use std::collections::BTreeMap;

/// A model's decisions in one month.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct ModelMonthlyDecisions {
    /// The number of applications approved.
    pub approved: u64,
    /// The number of applications referred for manual review.
    pub referred: u64,
    /// The number of applications declined.
    pub refused: u64,
    /// The number of applications in each score band. See [`ScoreScale::band`].
    pub scores: BTreeMap<i64, u64>,
}

/// Totals of the loans disbursed on a model's decisions.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct ModelLoanTotals {
    /// The number of loans.
    pub loans: u64,
    /// The total amount drawn.
    pub drawn: Money,
    /// The number of loans that are non-performing or written off.
    pub bad_loans: u64,
    /// The amount outstanding or written off on the bad loans.
    pub bad: Money,
}

/// A model's decisions and loans in one currency.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ModelPerformance {
    /// The SHA-256 hash of the model file.
    pub model: Hash,
    /// The currency of the model's decisions and loans.
    pub ledger: LedgerCode,
    /// The scale of the model's scores.
    pub scale: ScoreScale,
    /// Decisions by year and month.
    pub months: BTreeMap<(i32, u32), ModelMonthlyDecisions>,
    /// Loans by score band.
    pub bands: BTreeMap<i64, ModelLoanTotals>,
    /// The subset of loans made to first-time borrowers.
    pub first_time: ModelLoanTotals,
}

impl ModelLoanTotals {
    fn add_loan(&mut self, loan: &LoanCreditOutcome) {
        self.loans = self.loans.saturating_add(1);
        self.drawn += loan.drawn;
        if let Some(bad) = loan.defaulted_principal {
            self.bad_loans = self.bad_loans.saturating_add(1);
            self.bad += bad;
        }
    }
}

impl Decisions {
    /// Returns every model with its decisions and loans, in order of first use.
    pub(crate) fn performance_by_model(&self, loans: &Loans, accounts: &Accounts) -> Vec<ModelPerformance> {
        let registered = self.models().iter();
        let mut models: Vec<ModelPerformance> = registered
            .map(|model| ModelPerformance {
                model: model.hash,
                ledger: model.ledger,
                scale: model.scale,
                months: BTreeMap::new(),
                bands: BTreeMap::new(),
                first_time: ModelLoanTotals::default(),
            })
            .collect();
        for record in self.records.values().filter(DecisionRecord::is_on_this_shard) {
            let (Some(outcome), Some(model)) = (record.outcome(), models.get_mut(record.model_index()))
            else {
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
        for loan in loans.loan_credit_outcomes(accounts) {
            let Some(record) = self.find(loan.decision_id) else { continue };
            let Some(model) = models.get_mut(record.model_index()) else { continue };
            model.bands.entry(model.scale.band(record.score())).or_default().add_loan(&loan);
            if loan.is_first_time_borrower {
                model.first_time.add_loan(&loan);
            }
        }
        models
    }
}
