//! Credit decision workload: a single call submits a loan application, has it approved by a model, and
//! disburses the loan.
//!
//! The model has 1,200 features and 300 trees, and is generated from the seed. A case is a loan application
//! as a lender's system sends it: one JSON line containing every feature. The policy approves every case, so
//! each call ends in a disbursement.
//!
//! **Invariants.** A case is a pure function of its number, so the expected loans can be calculated from the
//! responses alone.

use crate::check::{ExpectedBalances, find_balance_mismatches, truncate_errors};
use crate::error::LoadResult;
use crate::target::Target;
use crate::workload::{CNY_LEDGER, WorkloadRng, account_id};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_connection::report_query;
use fen_credit::sample::{self, SampleRng};
use fen_credit::{Decider, FileError, Model, Policy};
use fen_ledger::{AccountId, LoanNumber, ProductNumber};
use fen_terms::{Amortisation, Money, Period, PeriodUnit, Rounding, RoundingMode};
use fen_workflows::credit::case::CreditApplication;

/// The number of input features of the generated credit-scoring model, as used by a lender in Shenzhen.
const MODEL_FEATURE_COUNT: u64 = 1_200;
const MODEL_TREE_COUNT: u64 = 300;

/// Number of distinct applicant profiles. Large enough that the CPU cannot learn to predict the paths through
/// the trees.
const APPLICANT_PROFILE_COUNT: u64 = 256;

/// Maximum number of loans per lookup.
const LOANS_PER_LOOKUP_MAX: usize = 256;

const CREDIT_POLICY_TEXT: &str = r#"
name = "a load of decisions"
ledger = 156
model = "risk.txt"
automatic_up_to = "20000000"
[[bands]]
decision = "approve"
limit = "20000000"
annual_rate = "9.6"
periods = 12
"#;

/// The id of the loan product under which all approved applications are disbursed.
pub const PRODUCT_ID: ProductNumber = ProductNumber(103);

/// Generator of loan applications.
pub struct ApplicationGenerator {
    seed: u64,
    account_offset: u64,
    accounts: u64,
    /// The features of each applicant profile, as JSON.
    applicant_profiles: Vec<String>,
}

impl ApplicationGenerator {
    /// Creates the applicants for a seed, using `accounts` accounts numbered from `account_offset`.
    pub fn new(seed: u64, account_offset: u64, accounts: u64) -> Self {
        let mut numbers = SampleRng::new(seed);
        let mut feature = |number| {
            let value = numbers.random_feature_value().unwrap_or_else(|| "null".to_owned());
            format!("\"{}\": {value}", sample::feature_name(number))
        };
        let profile = |_| (0..MODEL_FEATURE_COUNT).map(&mut feature).collect::<Vec<_>>().join(", ");
        Self {
            seed,
            account_offset,
            accounts,
            applicant_profiles: (0..APPLICANT_PROFILE_COUNT).map(profile).collect(),
        }
    }

    /// Builds the credit decision engine from the benchmark's policy and a scoring model generated from the seed.
    ///
    /// # Errors
    /// Returns an error if the policy or the model is rejected, which happens only if `fen-credit` has
    /// changed.
    pub fn build_decider(&self) -> Result<Decider, FileError> {
        let model = sample::generate_model_text(
            &mut SampleRng::new(self.seed),
            MODEL_FEATURE_COUNT,
            MODEL_TREE_COUNT,
        );
        Decider::new(Policy::read(CREDIT_POLICY_TEXT.as_bytes())?, |_| Model::read(model.as_bytes()))
    }

    /// Returns the product under which the loans are disbursed.
    pub fn loan_product() -> Product {
        let terms = SpecifiedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualInstalment),
            rounding: Some(Rounding { mode: RoundingMode::HalfUp, to: Money::new(1), instalment_to: None }),
            ..SpecifiedTerms::default()
        };
        Product { id: PRODUCT_ID.get(), ledger: CNY_LEDGER, terms, ..Product::default() }
    }

    /// Returns the id of loan application number `case`.
    fn application_id(&self, case: u64) -> String {
        format!("{}-{case}", self.account_offset >> 40)
    }

    fn applicant_account_id(&self, case: u64) -> AccountId {
        account_id(self.account_offset + case % self.accounts)
    }

    /// Returns the requested amount, in fen.
    fn requested_amount(&self, case: u64) -> u64 {
        100_000 + WorkloadRng::for_item(self.seed, case).next_below(2_900_001)
    }

    /// Returns loan application number `case` as the JSON line that a lender's system would send.
    pub fn application_json_line(&self, case: u64) -> String {
        let profile = usize::try_from(case % APPLICANT_PROFILE_COUNT).unwrap_or_default();
        format!(
            "{{\"id\": \"{}\", \"account\": \"{}\", \"amount\": \"{}\", \"features\": {{{}}}}}",
            self.application_id(case),
            self.applicant_account_id(case),
            self.requested_amount(case),
            self.applicant_profiles[profile]
        )
    }

    /// Returns the discrepancies for the loan applications with these numbers: loans that are missing or
    /// differ, and accounts with unexpected balances.
    ///
    /// # Errors
    /// Returns an error if the ledger or the cluster fails.
    pub fn find_mismatches(
        &self,
        target: &dyn Target,
        cases: impl Iterator<Item = u64>,
    ) -> LoadResult<Vec<String>> {
        let cases: Vec<u64> = cases.collect();
        let mut mismatches = Vec::new();
        for chunk in cases.chunks(LOANS_PER_LOOKUP_MAX) {
            let ids = chunk
                .iter()
                .map(|case| CreditApplication::derive_id(&self.application_id(*case), "loan"))
                .map(LoanNumber)
                .collect();
            for (case, found) in chunk.iter().zip(target.connection().run_report(report_query::Loans(ids))?) {
                let actual = found.map(|loan| (loan.account_id, loan.drawn.0));
                if actual
                    != Some((
                        self.applicant_account_id(*case).to_string(),
                        i128::from(self.requested_amount(*case)),
                    ))
                {
                    mismatches.push(format!(
                        "the loan for case {} does not match its approval: {actual:?}",
                        self.application_id(*case)
                    ));
                }
            }
        }
        let mut sums = vec![0; usize::try_from(self.accounts).unwrap_or_default()];
        for case in &cases {
            let index = usize::try_from(case % self.accounts).unwrap_or_default();
            sums[index] += self.requested_amount(*case);
        }
        let ids = (self.account_offset..).map(account_id);
        mismatches.extend(find_balance_mismatches(
            target,
            ids.zip(sums.into_iter().map(ExpectedBalances::credited)),
        )?);
        Ok(truncate_errors(mismatches))
    }
}
