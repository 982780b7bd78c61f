//! Credit decisions in the books' log, and the loans that are paid out on them.
//!
//! **Invariants.** Decision, loan and event are named after the case: sent again, it is decided once and paid out once. An approval is
//! recorded and paid out by one command, so there is no loan without its decision.

use super::case::Case;
use crate::order::OrderFault;
use fen_book::agreement::command::{AgreementAct, AgreementCommand, AgreementOrder};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::agreement::status::AgreementStatus;
use fen_book::decision::{
    CreditDecision, DecisionCause, DecisionOutcome, Sandbox, Score, ScoreScale, SharedRecord,
};
use fen_book::loan::order::{Facts, LoanAct, LoanOrder, Opening};
use fen_book::loan::product::{ProductId, StatedTerms};
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode, Reply};
use fen_connection::{Connection, question};
use fen_credit::{Cause, Decider, Decision, ModelScale, PolicyOutcome, Request, Scratch};
use fen_json::decisions::DecisionPaper;
use fen_ledger::Body;
use fen_terms::{Money, Rate};
use serde::{Deserialize, Serialize};

/// Where decisions are recorded, and approved loans are paid out.
#[derive(Clone, Copy)]
pub struct DecisionRecorder<'b> {
    /// The books.
    pub books: &'b dyn Connection,
    /// The product under which they pay out, if they do.
    pub product: Option<ProductId>,
}

/// What the books have of a case, by the names of `lookup_decisions`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "these are the names")]
pub struct Recorded {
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

impl From<DecisionPaper> for Recorded {
    fn from(told: DecisionPaper) -> Self {
        let DecisionPaper {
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
        } = told;
        Self { timestamp, decided_on, decision, cause, score, model, policy, features, hash }
    }
}

/// What became of a decision in the books.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RecordedDecision {
    /// The books' status, where there are books.
    pub recorded: Option<AgreementStatus>,
    /// The loan, where one was approved and is paid out.
    pub paid_out: Option<PaidOut>,
}

/// What became of a loan that was approved.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PaidOut {
    /// `created`, `exists` where it was done before, or why not.
    pub status: LoanStatus,
    /// Names the loan.
    pub loan_id: u128,
    /// Names the event.
    pub event_id: u128,
}

impl PaidOut {
    /// Whether the borrower has the money.
    pub fn is_done(&self) -> bool {
        matches!(self.status, LoanStatus::Created | LoanStatus::Exists)
    }
}

/// Whether the books have the decision, from now on or since before.
pub fn is_kept(status: AgreementStatus) -> bool {
    matches!(status, AgreementStatus::Created | AgreementStatus::Exists)
}

impl RecordedDecision {
    /// Whether the books did all that was decided.
    pub fn is_whole(&self) -> bool {
        self.recorded.is_none_or(is_kept) && self.paid_out.as_ref().is_none_or(PaidOut::is_done)
    }
}

fn amount_of(money: Option<Money>) -> Amount {
    Amount::new(money.unwrap_or_default().get())
}

fn outcome_of(outcome: PolicyOutcome) -> DecisionOutcome {
    match outcome {
        PolicyOutcome::Approve => DecisionOutcome::Approve,
        PolicyOutcome::Refer => DecisionOutcome::Refer,
        PolicyOutcome::Refuse => DecisionOutcome::Refuse,
    }
}

fn cause_of(cause: Cause) -> DecisionCause {
    match cause {
        Cause::Score => DecisionCause::Score,
        Cause::Stopped => DecisionCause::Stopped,
        Cause::Unseen => DecisionCause::Unseen,
        Cause::AboveLimit => DecisionCause::AboveLimit,
        Cause::AboveAutomatic => DecisionCause::AboveAutomatic,
        Cause::Sandbox => DecisionCause::Sandbox,
    }
}

fn scale_of(scale: ModelScale) -> ScoreScale {
    match scale {
        ModelScale::Probability => ScoreScale::Probability,
        ModelScale::Points => ScoreScale::Points,
        ModelScale::Sum => ScoreScale::Sum,
    }
}

impl DecisionRecorder<'_> {
    /// What the books have of the case with this id.
    ///
    /// # Errors
    /// Where they give no answer.
    pub fn find(&self, id: &str) -> Result<Option<Recorded>, OrderFault> {
        let found = self.books.ask(question::Decisions(vec![Case::name(id, "decision")]))?.pop().flatten();
        Ok(found.map(Recorded::from))
    }

    /// What must be known of a case before it is paid out: its field, and what is wrong.
    pub(super) fn lacks(&self, case: &Case) -> Option<(&'static str, &'static str)> {
        self.product?;
        let given = [
            ("account", case.account.is_some(), "is missing: the borrower's account"),
            ("amount", case.amount.is_some(), "is missing: how much is paid out"),
        ];
        given.into_iter().find(|(_, is_given, _)| !is_given).map(|(field, _, what)| (field, what))
    }

    /// Decides a case and records it. Where the books have no room left in a sandbox, it goes to a person; a case that was decided
    /// before is decided under the circumstances of that time.
    pub(super) fn decide<'d>(
        &self,
        (case, id): (&Case, &str),
        decider: &'d Decider,
        request: &Request,
        scratch: &mut Scratch,
    ) -> Result<(Decision<'d>, RecordedDecision), OrderFault> {
        // What was approved before the switch was thrown waits, too.
        let product = self.product.filter(|_| !request.is_stopped);
        let put = |decision: &Decision| self.put((case, id), decision, decider, product);
        let decision = decider.decide(request, scratch);
        let done = put(&decision)?;
        let again = if done.recorded == Some(AgreementStatus::ExceedsSandbox) {
            Some(Request { is_sandbox_full: true, ..*request })
        } else if done.recorded == Some(AgreementStatus::ExistsWithDifferentDecision) {
            self.find(id)?.map(|before| before.circumstances(request))
        } else {
            None
        };
        let Some(again) = again else { return Ok((decision, done)) };
        let decision = decider.decide(&again, scratch);
        let done = put(&decision)?;
        Ok((decision, done))
    }

    /// Has the books record a decision, and pay out under a product where it is approved.
    fn put(
        &self,
        (case, id): (&Case, &str),
        decision: &Decision,
        decider: &Decider,
        product: Option<ProductId>,
    ) -> Result<RecordedDecision, OrderFault> {
        let recorded = self.recorded((case, id), decision, decider);
        let loan = product.and_then(|product| loan((case, id), decision, product));
        let Some(order) = loan else {
            let account_id = AccountId::new(case.account.unwrap_or(recorded.id));
            let act = AgreementAct::Decide(Box::new(recorded));
            let order = AgreementOrder { account_id, effective_on: BusinessDate::default(), act };
            let status = self.agree(&AgreementCommand::Orders(vec![order]))?;
            return Ok(RecordedDecision { recorded: Some(status), paid_out: None });
        };
        let (loan_id, event_id) = (order.loan_id, order.id);
        let loan = DecidedLoan { decision: recorded, order };
        let status = self.agree(&AgreementCommand::Lend(vec![loan]))?;
        let AgreementStatus::Loan(status) = status else {
            return Ok(RecordedDecision { recorded: Some(status), paid_out: None });
        };
        let is_repeated = status == LoanStatus::Exists;
        let recorded = if is_repeated { AgreementStatus::Exists } else { AgreementStatus::Created };
        Ok(RecordedDecision {
            recorded: Some(recorded),
            paid_out: Some(PaidOut { status, loan_id, event_id }),
        })
    }

    /// The status of a command of one order.
    fn agree(&self, command: &AgreementCommand) -> Result<AgreementStatus, OrderFault> {
        let reply = self.books.execute(Body::Agreements(command.encode()))?;
        let Reply::Agreements(outcomes) = reply else {
            return Err(OrderFault::Unreadable("it is one to another command".to_owned()));
        };
        let status = outcomes.first().map(|outcome| outcome.status);
        status.ok_or_else(|| OrderFault::Unreadable("it has no status".to_owned()))
    }

    /// A decision as the books' log has it.
    fn recorded(&self, (case, id): (&Case, &str), decision: &Decision, decider: &Decider) -> CreditDecision {
        let policy = decider.policy();
        let shared = decision.shared.iter();
        CreditDecision {
            id: Case::name(id, "decision"),
            model: decision.model.get(),
            policy: decision.policy.get(),
            features: decision.features.get(),
            hash: decision.hash().get(),
            outcome: outcome_of(decision.outcome),
            cause: cause_of(decision.cause),
            scale: scale_of(decision.scale),
            score: Score::new(decision.score.get()),
            ledger: LedgerCode::new(policy.currency.number()),
            amount: amount_of(case.amount),
            limit: amount_of(decision.limit),
            annual_rate: decision.annual_rate,
            periods: decision.periods,
            shared: shared
                .map(|shared| SharedRecord { consent: shared.consent, record: shared.record.get() })
                .collect(),
            sandbox: policy.sandbox.map(|sandbox| {
                // Every shard counts its own customers' approvals, and has its part of the sandbox.
                let shards = u32::try_from(self.books.shards().unwrap_or(1).max(1)).unwrap_or(u32::MAX);
                Sandbox {
                    approvals: sandbox.approvals / shards,
                    amount: Amount::new(sandbox.amount.get() / u128::from(shards)),
                    last_day: sandbox.last_day,
                }
            }),
        }
    }
}

/// What pays out a case that is approved.
fn loan((case, id): (&Case, &str), decision: &Decision, product_id: ProductId) -> Option<LoanOrder> {
    let (PolicyOutcome::Approve, Some(account), Some(amount)) = (decision.outcome, case.account, case.amount)
    else {
        return None;
    };
    let [loan_id, event_id, decided] = ["loan", "event", "decision"].map(|what| Case::name(id, what));
    // A whole number is kept: millionths of a probability, or whole points.
    let unit = if decision.scale == ModelScale::Probability { 10_000 } else { 10_000_000_000 };
    let opening = Opening {
        product_id,
        account_id: AccountId::new(account),
        amount: Amount::new(amount.get()),
        terms: StatedTerms {
            rate: decision.annual_rate.map(Rate::annual),
            periods: decision.periods.and_then(|periods| u16::try_from(periods).ok()),
            ..StatedTerms::default()
        },
        facts: Facts {
            decision: decided,
            score: u32::try_from(decision.score.get() / unit).unwrap_or_default(),
            is_first_time_borrower: case.first_time_borrower.unwrap_or_default(),
            ..Facts::default()
        },
    };
    let act = LoanAct::Disburse(Box::new(opening));
    Some(LoanOrder { id: event_id, loan_id, effective_on: BusinessDate::default(), act })
}

impl Recorded {
    /// The request as it was then: with the same switches.
    pub fn circumstances<'r>(&self, request: &Request<'r>) -> Request<'r> {
        Request { is_stopped: self.cause == "stopped", is_sandbox_full: self.cause == "sandbox", ..*request }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

    use super::*;
    use crate::credit::DecisionService;
    use crate::credit::case::{Edge, read};
    use fen_book::loan::command::LoanCommand;
    use fen_book::loan::product::Product;
    use fen_connection::{Answer, BooksFault, PendingReply, Query};
    use fen_credit::{FeatureReader, Model, Policy};
    use fen_ledger::{Account, Ledger};
    use fen_terms::{Amortisation, Day, Period, PeriodUnit};
    use std::path::Path;
    use std::sync::atomic::{AtomicUsize, Ordering};

    const POLICY: &[u8] = br#"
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
    const CARD: &[u8] = br#"
[scorecard]
base = 0
[[characteristic]]
feature = "income"
bands = [ { below = 5000, points = 50 }, { points = 150 } ]
"#;

    /// Books that count what they are asked.
    struct CountingBooks(Ledger, AtomicUsize);

    impl Connection for CountingBooks {
        fn submit(&self, command: Body) -> Result<PendingReply, BooksFault> {
            self.1.fetch_add(1, Ordering::Relaxed);
            Connection::submit(&self.0, command)
        }
        fn read(&self, query: Query) -> Result<Answer, BooksFault> {
            self.1.fetch_add(1, Ordering::Relaxed);
            self.0.read(query)
        }
        fn execute_line(&self, line: &str) -> Result<String, BooksFault> {
            self.1.fetch_add(1, Ordering::Relaxed);
            self.0.execute_line(line)
        }
        fn shards(&self) -> Option<usize> {
            None
        }
    }

    fn books() -> CountingBooks {
        let ledger = Ledger::in_memory(fen_book::Stamp::new(1_577_836_800_000_000_000));
        let account = Account {
            id: AccountId::new(5),
            ledger: LedgerCode::new(156),
            code: fen_book::Code::new(1),
            ..Account::default()
        };
        ledger.create_accounts(&[account]).unwrap();
        let terms = StatedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualInstalment),
            ..StatedTerms::default()
        };
        let product = Product { id: 102, ledger: LedgerCode::new(156), terms, ..Product::default() };
        ledger.loans(&LoanCommand::PutProduct(Box::new(product))).unwrap();
        let through = BusinessDate::new(Day::from_ymd(2026, 2, 28).unwrap().number());
        ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 }).unwrap();
        CountingBooks(ledger, AtomicUsize::new(0))
    }

    #[test]
    fn a_loan_is_decided_and_paid_out_by_one_question_to_the_books() {
        let books = books();
        let decider = Decider::new(Policy::read(POLICY).unwrap(), |_| Model::read(CARD)).unwrap();
        let desk = DecisionService::new(
            decider,
            Path::new(""),
            Some(DecisionRecorder { books: &books, product: Some(102) }),
        );
        let mut reader = FeatureReader::new(desk.decider().schema());
        let edge = Edge { policy: desk.decider().policy(), decided_at: &|_| 0 };
        let mut decide = |income: u32| {
            let line = format!(
                r#"{{"id": "A-{income}", "account": 5, "amount": "100000", "features": {{"income": {income}}}}}"#
            );
            let case = read(line.as_bytes(), 1, &mut reader, &edge).unwrap();
            let (decision, done) = desk.decide(&case, &mut Scratch::default()).unwrap();
            (decision.outcome, done, books.1.swap(0, Ordering::Relaxed))
        };
        for recorded in [AgreementStatus::Created, AgreementStatus::Exists] {
            let (outcome, done, asked) = decide(8_000);
            assert_eq!((outcome, done.recorded, asked), (PolicyOutcome::Approve, Some(recorded), 1));
            assert!(done.is_whole() && done.paid_out.is_some_and(|loan| loan.is_done()));
        }
        let (outcome, done, asked) = decide(3_000);
        assert_eq!(
            (outcome, done.recorded, asked),
            (PolicyOutcome::Refuse, Some(AgreementStatus::Created), 1)
        );
        assert_eq!(done.paid_out, None);
        let account = books.0.lookup_accounts(&[AccountId::new(5)]).unwrap()[0].unwrap();
        assert_eq!(account.credits_posted, Amount::new(100_000));
    }
}
