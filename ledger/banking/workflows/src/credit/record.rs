//! Records credit decisions in the ledger's log and disburses the approved loans.
//!
//! **Invariants.** The ids of the decision, loan and event are derived from the application id, so a retry is
//! decided once and disbursed once. A single command records and disburses an approval, so no loan exists
//! without its decision.

use super::case::CreditApplication;
use crate::order::CommandError;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::agreement::status::AgreementStatus;
use fen_book::decision::{
    CreditDecision, DecisionCause, DecisionOutcome, ModelTrialLimits, Score, ScoreScale, SignedFeatureSource,
};
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, OriginationData};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode, Reply};
use fen_connection::{Connection, report_query};
use fen_credit::{
    Decider, Decision, DecisionRequest, ModelScale, OutcomeCause, PolicyOutcome, ScorerScratch,
};
use fen_json::decisions::DecisionResponse;
use fen_ledger::{Body, LoanNumber, ProductNumber};
use fen_terms::{Money, Rate};
use serde::{Deserialize, Serialize};

/// Records decisions and disburses approved loans.
#[derive(Clone, Copy)]
pub struct DecisionRecorder<'b> {
    /// The connection to the ledger.
    pub connection: &'b dyn Connection,
    /// The product under which loans are disbursed, if disbursement is enabled.
    pub product: Option<ProductNumber>,
}

/// The ledger's record of a decision, with the field names of `lookup_decisions`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields match those of `lookup_decisions`")]
pub struct StoredDecision {
    pub timestamp: u64,
    pub decided_on: Option<String>,
    pub decision: String,
    pub cause: String,
    pub score: String,
    pub model: String,
    pub policy: String,
    pub features: String,
    pub hash: String,
}

impl From<DecisionResponse> for StoredDecision {
    fn from(document: DecisionResponse) -> Self {
        let DecisionResponse {
            timestamp,
            decided_on,
            decision,
            cause,
            score,
            model,
            policy,
            features,
            hash,
            ..
        } = document;
        Self { timestamp, decided_on, decision, cause, score, model, policy, features, hash }
    }
}

/// The result of recording a decision in the ledger.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RecordedDecision {
    /// The status returned by the ledger, if decisions are recorded.
    pub recording_status: Option<AgreementStatus>,
    /// The disbursement, if a loan was approved and submitted.
    pub disbursement: Option<DisbursementResult>,
}

/// The result of disbursing an approved loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DisbursementResult {
    /// `created`, `exists` if it was already disbursed, or the reason for rejection.
    pub status: LoanStatus,
    /// The id of the loan.
    pub loan_id: LoanNumber,
    /// The id of the disbursement event.
    pub event_id: u128,
}

impl DisbursementResult {
    /// Returns whether the borrower has received the money.
    pub fn is_disbursed(&self) -> bool {
        matches!(self.status, LoanStatus::Created | LoanStatus::Exists)
    }
}

/// Returns whether the decision is in the ledger, either newly recorded or already present.
pub fn is_recorded(status: AgreementStatus) -> bool {
    matches!(status, AgreementStatus::Created | AgreementStatus::Exists)
}

impl RecordedDecision {
    /// Returns whether the ledger fully executed the decision.
    pub fn is_fully_executed(&self) -> bool {
        self.recording_status.is_none_or(is_recorded)
            && self.disbursement.as_ref().is_none_or(DisbursementResult::is_disbursed)
    }
}

fn to_amount_or_zero(money: Option<Money>) -> Amount {
    Amount::new(money.unwrap_or_default().get())
}

fn to_decision_outcome(outcome: PolicyOutcome) -> DecisionOutcome {
    match outcome {
        PolicyOutcome::Approve => DecisionOutcome::Approve,
        PolicyOutcome::Refer => DecisionOutcome::Refer,
        PolicyOutcome::Refuse => DecisionOutcome::Refuse,
    }
}

fn to_decision_cause(cause: OutcomeCause) -> DecisionCause {
    match cause {
        OutcomeCause::ScoreBand => DecisionCause::Score,
        OutcomeCause::AutoDecisionsStopped => DecisionCause::Stopped,
        OutcomeCause::UnseenFeatureValue => DecisionCause::Unseen,
        OutcomeCause::AboveBandLimit => DecisionCause::AboveLimit,
        OutcomeCause::AboveAutoApprovalLimit => DecisionCause::AboveAutomatic,
        OutcomeCause::TrialLimitReached => DecisionCause::Sandbox,
    }
}

fn to_score_scale(scale: ModelScale) -> ScoreScale {
    match scale {
        ModelScale::Probability => ScoreScale::Probability,
        ModelScale::Points => ScoreScale::Points,
        ModelScale::Sum => ScoreScale::Sum,
    }
}

impl DecisionRecorder<'_> {
    /// Looks up the recorded decision for the application with this id.
    ///
    /// # Errors
    /// Returns an error if the ledger does not respond.
    pub fn find_decision(&self, id: &str) -> Result<Option<StoredDecision>, CommandError> {
        let found = self
            .connection
            .run_report(report_query::Decisions(vec![CreditApplication::derive_id(id, "decision")]))?
            .pop()
            .flatten();
        Ok(found.map(StoredDecision::from))
    }

    /// Returns the name and error message of a missing field that is required for disbursement.
    pub(super) fn missing_field(&self, case: &CreditApplication) -> Option<(&'static str, &'static str)> {
        self.product?;
        let required = [
            ("account", case.account.is_some(), "is missing: the borrower's account"),
            ("amount", case.amount.is_some(), "is missing: the amount to disburse"),
        ];
        required.into_iter().find(|(_, is_given, _)| !is_given).map(|(field, _, message)| (field, message))
    }

    /// Decides an application and records the decision. If the ledger reports that the sandbox is full, the
    /// application is referred for manual review. An application that was decided earlier is decided again
    /// under the conditions of that time.
    pub(super) fn decide_and_record<'d>(
        &self,
        case: &CreditApplication,
        id: &str,
        decider: &'d Decider,
        request: &DecisionRequest,
        scratch: &mut ScorerScratch,
    ) -> Result<(Decision<'d>, RecordedDecision), CommandError> {
        // The stop switch also holds back disbursements that were approved before it was set.
        let product = self.product.filter(|_| !request.is_auto_decision_stopped);
        let submit =
            |decision: &Decision| self.record_decision_and_disburse(case, id, decision, decider, product);
        let decision = decider.decide(request, scratch);
        let result = submit(&decision)?;
        let retry_request = if result.recording_status == Some(AgreementStatus::ExceedsSandbox) {
            Some(DecisionRequest { is_trial_limit_reached: true, ..*request })
        } else if result.recording_status == Some(AgreementStatus::ExistsWithDifferentDecision) {
            self.find_decision(id)?.map(|stored| stored.original_request(request))
        } else {
            None
        };
        let Some(retry_request) = retry_request else { return Ok((decision, result)) };
        let decision = decider.decide(&retry_request, scratch);
        let result = submit(&decision)?;
        Ok((decision, result))
    }

    /// Records a decision in the ledger and, if it is an approval, disburses the loan under `product`.
    fn record_decision_and_disburse(
        &self,
        case: &CreditApplication,
        id: &str,
        decision: &Decision,
        decider: &Decider,
        product: Option<ProductNumber>,
    ) -> Result<RecordedDecision, CommandError> {
        let entry = Self::build_ledger_decision(case, id, decision, decider);
        let loan = product.and_then(|product| build_disbursement_command(case, id, decision, product));
        let Some(order) = loan else {
            let account_id = AccountId::new(case.account.unwrap_or(entry.id));
            let act = AgreementAction::Decide(Box::new(entry));
            let order = AgreementOperation { account_id, effective_on: BusinessDate::default(), act };
            let status = self.execute_single_operation(&AgreementCommand::Orders(vec![order]))?;
            return Ok(RecordedDecision { recording_status: Some(status), disbursement: None });
        };
        let (loan_id, event_id) = (order.loan_id, order.id);
        let loan = DecidedLoan { decision: entry, order };
        let status = self.execute_single_operation(&AgreementCommand::Lend(vec![loan]))?;
        let AgreementStatus::Loan(status) = status else {
            return Ok(RecordedDecision { recording_status: Some(status), disbursement: None });
        };
        let is_repeated = status == LoanStatus::Exists;
        let recorded = if is_repeated { AgreementStatus::Exists } else { AgreementStatus::Created };
        Ok(RecordedDecision {
            recording_status: Some(recorded),
            disbursement: Some(DisbursementResult { status, loan_id, event_id }),
        })
    }

    /// Executes an agreement command with a single operation and returns that operation's status.
    fn execute_single_operation(&self, command: &AgreementCommand) -> Result<AgreementStatus, CommandError> {
        let reply = self.connection.execute(Body::Agreements(command.encode()))?;
        let Reply::Agreements(outcomes) = reply else {
            return Err(CommandError::InvalidResponse("its type does not match the command".to_owned()));
        };
        let status = outcomes.first().map(|outcome| outcome.status);
        status.ok_or_else(|| CommandError::InvalidResponse("it has no status".to_owned()))
    }

    /// Converts a decision to its form in the ledger's log.
    fn build_ledger_decision(
        case: &CreditApplication,
        id: &str,
        decision: &Decision,
        decider: &Decider,
    ) -> CreditDecision {
        let policy = decider.policy();
        let shared = decision.consented_records.iter();
        CreditDecision {
            id: CreditApplication::derive_id(id, "decision"),
            model: decision.model_hash.get(),
            policy: decision.policy_hash.get(),
            features: decision.features_hash.get(),
            hash: decision.hash().get(),
            outcome: to_decision_outcome(decision.outcome),
            cause: to_decision_cause(decision.cause),
            scale: to_score_scale(decision.scale),
            score: Score::new(decision.score.get()),
            ledger: LedgerCode::new(policy.currency.number()),
            amount: to_amount_or_zero(case.amount),
            limit: to_amount_or_zero(decision.limit),
            annual_rate: decision.annual_rate,
            periods: decision.repayment_periods,
            shared: shared
                .map(|shared| SignedFeatureSource {
                    consent: shared.consent_id,
                    record: shared.record_hash.get(),
                })
                .collect(),
            sandbox: policy.trial_limits.map(|sandbox| ModelTrialLimits {
                approvals: sandbox.approval_count_max,
                amount: Amount::new(sandbox.total_amount_max.get()),
                last_day: sandbox.last_day,
            }),
        }
    }
}

/// Builds the disbursement command for an approved application.
fn build_disbursement_command(
    case: &CreditApplication,
    id: &str,
    decision: &Decision,
    product_id: ProductNumber,
) -> Option<LoanOperation> {
    let (PolicyOutcome::Approve, Some(account), Some(amount)) = (decision.outcome, case.account, case.amount)
    else {
        return None;
    };
    let [loan_id, event_id, decision_id] =
        ["loan", "event", "decision"].map(|kind| CreditApplication::derive_id(id, kind));
    // The score is stored as an integer: millionths of a probability, or whole points.
    let unit = if decision.scale == ModelScale::Probability { 10_000 } else { 10_000_000_000 };
    let opening = Opening {
        product_id,
        account_id: AccountId::new(account),
        amount: Amount::new(amount.get()),
        terms: SpecifiedTerms {
            rate: decision.annual_rate.map(Rate::annual),
            periods: decision.repayment_periods.and_then(|periods| u16::try_from(periods).ok()),
            ..SpecifiedTerms::default()
        },
        facts: OriginationData {
            decision: decision_id,
            score: u32::try_from(decision.score.get() / unit).unwrap_or_default(),
            is_first_time_borrower: case.first_time_borrower.unwrap_or_default(),
            ..OriginationData::default()
        },
        merchant: None,
    };
    let act = LoanAction::Disburse(Box::new(opening));
    Some(LoanOperation {
        id: event_id,
        loan_id: LoanNumber(loan_id),
        effective_on: BusinessDate::default(),
        act,
    })
}

impl StoredDecision {
    /// Reconstructs the request of this decision, with the stop switch and the trial limit as they were then.
    pub fn original_request<'r>(&self, request: &DecisionRequest<'r>) -> DecisionRequest<'r> {
        DecisionRequest {
            is_auto_decision_stopped: self.cause == "stopped",
            is_trial_limit_reached: self.cause == "sandbox",
            ..*request
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;
    use crate::credit::DecisionService;
    use crate::credit::case::{ParseContext, parse_application};
    use fen_book::loan::command::LoanCommand;
    use fen_book::loan::product::Product;
    use fen_connection::{ConnectionError, PendingReply, Query, QueryResponse};
    use fen_credit::{ConsentedRecord, FeatureReader, Model, Policy, RecordHash};
    use fen_ledger::{Account, Ledger, ProductNumber};
    use fen_terms::{Amortisation, Day, Period, PeriodUnit};
    use std::path::Path;
    use std::sync::atomic::{AtomicUsize, Ordering};

    const SAMPLE_POLICY: &[u8] = br#"
ledger = 156
model = "card.toml"
automatic_up_to = "20000000"
[[bands]]
below = 100
decision = "refuse"
[[bands]]
decision = "approve"
limit = "20000000"
annual_rate = "9.6"
periods = 12
"#;
    const SAMPLE_SCORECARD: &[u8] = br#"
[scorecard]
base = 0
[[characteristic]]
feature = "income"
bands = [ { below = 5000, points = 50 }, { points = 150 } ]
"#;

    /// A connection that counts its requests.
    struct CountingConnection(Ledger, AtomicUsize);

    impl Connection for CountingConnection {
        fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
            self.1.fetch_add(1, Ordering::Relaxed);
            Connection::submit(&self.0, command)
        }
        fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
            self.1.fetch_add(1, Ordering::Relaxed);
            self.0.read(query)
        }
        fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
            self.1.fetch_add(1, Ordering::Relaxed);
            self.0.execute_line(line)
        }
        fn shard_count(&self) -> Option<usize> {
            None
        }
    }

    /// A connection that was opened before its cluster's first split.
    struct ConnectionFromBeforeSplit(Ledger);

    impl Connection for ConnectionFromBeforeSplit {
        fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
            Connection::submit(&self.0, command)
        }
        fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
            self.0.read(query)
        }
        fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
            self.0.execute_line(line)
        }
        fn shard_count(&self) -> Option<usize> {
            Some(1)
        }
        fn may_have_several_shards(&self) -> bool {
            true
        }
    }

    fn test_connection() -> CountingConnection {
        let ledger = Ledger::in_memory(fen_book::Timestamp::new(1_577_836_800_000_000_000));
        let account = Account {
            id: AccountId::new(5),
            ledger: LedgerCode::new(156),
            code: fen_book::Code::new(1),
            ..Account::default()
        };
        ledger.create_accounts(&[account]).unwrap();
        let terms = SpecifiedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualInstalment),
            ..SpecifiedTerms::default()
        };
        let product = Product { id: 102, ledger: LedgerCode::new(156), terms, ..Product::default() };
        ledger.loans(&LoanCommand::PutProduct(Box::new(product))).unwrap();
        let through = BusinessDate::new(Day::from_ymd(2026, 2, 28).unwrap().number());
        ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 }).unwrap();
        CountingConnection(ledger, AtomicUsize::new(0))
    }

    #[test]
    fn consented_records_need_an_account_after_a_split() {
        let connection = ConnectionFromBeforeSplit(test_connection().0);
        let decider =
            Decider::new(Policy::read(SAMPLE_POLICY).unwrap(), |_| Model::read(SAMPLE_SCORECARD)).unwrap();
        let recorder = DecisionRecorder { connection: &connection, product: None };
        let service = DecisionService::new(decider, Path::new(""), Some(recorder));
        let mut reader = FeatureReader::new(service.decider().schema());
        let context = ParseContext { policy: service.decider().policy(), decided_at: &|_| 0 };
        let line = br#"{"id": "A-1", "amount": "100000", "features": {"income": 8000}}"#;
        let mut case = parse_application(line, 1, &mut reader, &context).unwrap();
        assert_eq!(service.missing_field(&case), None);
        case.consented_records
            .push(ConsentedRecord { consent_id: 1, record_hash: RecordHash::of(b"record") });
        assert_eq!(service.missing_field(&case).map(|(field, _)| field), Some("account"));
        case.account = Some(5);
        assert_eq!(service.missing_field(&case), None);
    }

    #[test]
    fn loan_is_decided_and_disbursed_in_one_request() {
        let connection = test_connection();
        let decider =
            Decider::new(Policy::read(SAMPLE_POLICY).unwrap(), |_| Model::read(SAMPLE_SCORECARD)).unwrap();
        let service = DecisionService::new(
            decider,
            Path::new(""),
            Some(DecisionRecorder { connection: &connection, product: Some(ProductNumber(102)) }),
        );
        let mut reader = FeatureReader::new(service.decider().schema());
        let context = ParseContext { policy: service.decider().policy(), decided_at: &|_| 0 };
        let mut decide = |income: u32| {
            let line = format!(
                r#"{{"id": "A-{income}", "account": 5, "amount": "100000", "features": {{"income": {income}}}}}"#
            );
            let case = parse_application(line.as_bytes(), 1, &mut reader, &context).unwrap();
            let (decision, result) = service.decide(&case, &mut ScorerScratch::default()).unwrap();
            (decision.outcome, result, connection.1.swap(0, Ordering::Relaxed))
        };
        for recorded in [AgreementStatus::Created, AgreementStatus::Exists] {
            let (outcome, result, request_count) = decide(8_000);
            assert_eq!(
                (outcome, result.recording_status, request_count),
                (PolicyOutcome::Approve, Some(recorded), 1)
            );
            assert!(
                result.is_fully_executed() && result.disbursement.is_some_and(|loan| loan.is_disbursed())
            );
        }
        let (outcome, result, request_count) = decide(3_000);
        assert_eq!(
            (outcome, result.recording_status, request_count),
            (PolicyOutcome::Refuse, Some(AgreementStatus::Created), 1)
        );
        assert_eq!(result.disbursement, None);
        let account = connection.0.lookup_accounts(&[AccountId::new(5)]).unwrap()[0].unwrap();
        assert_eq!(account.credits_posted, Amount::new(100_000));
    }
}
