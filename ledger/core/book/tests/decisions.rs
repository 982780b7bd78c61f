//! Tests of credit decisions in the log: each case is decided once, a withdrawn consent covers nothing, a
//! sandboxed model's approvals are capped, and loan outcomes are reported by score.

use crate::world;

use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::decision::{
    CreditDecision, DecisionCause, DecisionOutcome, ModelTrialLimits, Score, ScoreScale, SignedFeatureSource,
};
use fen_book::loan::order::{LoanAction, LoanOperation, OriginationData};
use fen_book::loan::product::Product;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    AccountId, Amount, Behaviour, BusinessDate, Command, LedgerCode, LoanNumber, Prefetch, Reply, Timestamp,
};
use fen_terms::Day;
use world::{ANNA, BOB, LoanFixture, date, microloan, opening};

fn decision(id: u128, score: &str) -> CreditDecision {
    CreditDecision {
        id,
        model: [1; 32],
        policy: [2; 32],
        features: [3; 32],
        hash: [u8::try_from(id % 200).unwrap(); 32],
        outcome: DecisionOutcome::Approve,
        cause: DecisionCause::Score,
        scale: ScoreScale::Points,
        score: score.parse::<Score>().unwrap(),
        ledger: LedgerCode::new(156),
        amount: Amount::new(1_000_000),
        limit: Amount::new(2_000_000),
        annual_rate: None,
        periods: Some(12),
        shared: Vec::new(),
        sandbox: None,
    }
}

/// Applies a command and returns its statuses.
fn statuses(fixture: &mut LoanFixture, command: &AgreementCommand) -> Vec<Status> {
    assert_eq!(AgreementCommand::decode(&command.encode()).as_ref(), Ok(command));
    let body = command.encode();
    let command = Command::Agreements(&body);
    fixture.clock += u64::try_from(command.timestamp_count()).unwrap();
    let reply = fixture.book.apply(&command, Timestamp::new(fixture.clock), &Prefetch::empty());
    let Reply::Agreements(outcomes) = reply else { panic!("unexpected reply: {reply:?}") };
    outcomes.into_iter().map(|outcome| outcome.status).collect()
}

fn apply_agreement(fixture: &mut LoanFixture, account_id: AccountId, action: AgreementAction) -> Status {
    let operation = AgreementOperation { account_id, effective_on: BusinessDate::default(), act: action };
    statuses(fixture, &AgreementCommand::Orders(vec![operation]))[0]
}

fn decide(fixture: &mut LoanFixture, decision: &CreditDecision) -> Status {
    apply_agreement(fixture, ANNA, AgreementAction::Decide(Box::new(decision.clone())))
}

#[test]
fn credit_decision_is_recorded_once_per_id() {
    let mut fixture = LoanFixture::new(&microloan());
    let first = decision(17, "440");
    assert_eq!(decide(&mut fixture, &first), Status::Created);
    assert_eq!(decide(&mut fixture, &first), Status::Exists);
    let other = CreditDecision { hash: [9; 32], outcome: DecisionOutcome::Refuse, ..first.clone() };
    assert_eq!(decide(&mut fixture, &other), Status::ExistsWithDifferentDecision);
    assert_eq!(
        apply_agreement(&mut fixture, BOB, AgreementAction::Decide(Box::new(first.clone()))),
        Status::ExistsWithDifferentDecision
    );
    let view = fixture.book.decisions().get(17).unwrap();
    assert_eq!((view.account_id, view.outcome, view.score), (ANNA, first.outcome, first.score));
    assert_eq!((view.model, view.policy, view.features, view.hash), ([1; 32], [2; 32], [3; 32], first.hash));
    for (id, status) in [(0, Status::IdMustNotBeZero), (u128::MAX, Status::IdMustNotBeIntMax)] {
        assert_eq!(decide(&mut fixture, &CreditDecision { id, ..first.clone() }), status);
    }
    let above = CreditDecision { id: 18, amount: Amount::new(2_000_001), ..first };
    assert_eq!(decide(&mut fixture, &above), Status::ApprovalExceedsItsLimit);
}

/// Builds a loan of 1,000,000 based on a decision.
fn decided_loan(decision: CreditDecision) -> DecidedLoan {
    let mut draw = opening(1_000_000);
    draw.facts.decision = decision.id;
    let (id, loan_id) = (900 + decision.id, 800 + decision.id);
    let action = LoanAction::Disburse(Box::new(draw));
    DecidedLoan {
        decision,
        order: LoanOperation {
            id,
            loan_id: LoanNumber(loan_id),
            effective_on: BusinessDate::default(),
            act: action,
        },
    }
}

fn lend(fixture: &mut LoanFixture, loans: &[DecidedLoan]) -> Vec<Status> {
    let statuses = statuses(fixture, &AgreementCommand::Lend(loans.to_vec()));
    assert_eq!(fixture.book.loans().audit(fixture.book.accounts()), Vec::<String>::new());
    statuses
}

#[test]
fn loans_on_decisions_use_up_the_approved_limit() {
    let mut fixture = LoanFixture::new(&microloan());
    fixture.book.set_behaviour_version(Behaviour::NEWEST);
    fixture.lend("2018-09-11", 300_000);
    let [created, exceeded] = [LoanStatus::Created, LoanStatus::ExceedsApprovedLimit].map(Status::Loan);
    let loans = [1, 2, 3].map(|id| decided_loan(decision(id, "440")));
    assert_eq!(lend(&mut fixture, &loans), [created, created, exceeded]);

    // A later disbursement on a recorded decision has that decision's limit, however large it is.
    for (id, limit) in [(4, 2_999_999), (5, 3_000_000), (6, 7_000_000_000_000)] {
        let approval = CreditDecision { limit: Amount::new(limit), ..decision(id, "440") };
        assert_eq!(decide(&mut fixture, &approval), Status::Created);
    }
    fixture.checkpoint.checkpoint(&mut fixture.book, 1);
    fixture.book = fixture.checkpoint.restore();
    let statuses = [4, 5, 6].map(|id| Status::Loan(fixture.submit(decided_loan(decision(id, "440")).order)));
    assert_eq!(statuses, [exceeded, created, created]);
}

#[test]
fn loan_is_disbursed_with_its_decision() {
    let mut fixture = LoanFixture::new(&microloan());
    fixture.lend("2018-09-11", 300_000);
    let loans = [17, 18].map(|id| decided_loan(decision(id, "440")));
    let [created, exists] = [LoanStatus::Created, LoanStatus::Exists].map(Status::Loan);
    assert_eq!(lend(&mut fixture, &loans), [created, created]);
    assert_eq!(lend(&mut fixture, &loans), [exists, exists], "a retry does not disburse twice");
    assert_eq!(fixture.debit_balance(ANNA), -2_300_000);
    assert_eq!(fixture.book.decisions().get(17).map(|existing| existing.account_id), Some(ANNA));
    let loan = fixture.book.loans().view(LoanNumber(817), fixture.book.accounts()).unwrap();
    assert_eq!((loan.facts.decision, loan.drawn.get()), (17, 1_000_000));

    let (existing, new) = (decision(17, "440"), decision(19, "440"));
    let rejected = CreditDecision { outcome: DecisionOutcome::Refuse, ..new.clone() };
    let smaller = CreditDecision { amount: Amount::new(999_999), ..new.clone() };
    let sandbox = Some(ModelTrialLimits { approvals: 2, amount: Amount::MAX, last_day: None });
    let another = DecidedLoan { decision: decision(20, "440"), ..decided_loan(new.clone()) };
    for (loan, status) in [
        (decided_loan(CreditDecision { hash: [9; 32], ..existing }), Status::ExistsWithDifferentDecision),
        (decided_loan(rejected), Status::LoanIsNotAsDecided),
        (decided_loan(smaller), Status::LoanIsNotAsDecided),
        (another, Status::LoanIsNotAsDecided),
        (decided_loan(CreditDecision { sandbox, ..new.clone() }), Status::ExceedsSandbox),
    ] {
        assert_eq!(lend(&mut fixture, &[loan]), [status]);
    }
    assert_eq!(
        (fixture.debit_balance(ANNA), fixture.book.decisions().get(19)),
        (-2_300_000, None),
        "nothing is partially applied"
    );

    fixture.put_product(&Product { is_stopped: true, ..microloan() });
    let stopped = Status::Loan(LoanStatus::ProductStopped);
    assert_eq!(lend(&mut fixture, &[decided_loan(new)]), [stopped]);
    assert!(
        fixture.book.decisions().get(19).is_some(),
        "the decision is recorded even though the loan is rejected"
    );
}

#[test]
fn withdrawn_consent_rejects_later_decisions() {
    let mut fixture = LoanFixture::new(&microloan());
    let shared = vec![SignedFeatureSource { consent: 5, record: [4; 32] }];
    let decision_with = |id| CreditDecision { shared: shared.clone(), ..decision(id, "440") };
    assert_eq!(decide(&mut fixture, &decision_with(1)), Status::Created);
    assert_eq!(
        apply_agreement(&mut fixture, ANNA, AgreementAction::WithdrawConsent { consent: 5 }),
        Status::Created
    );
    assert_eq!(
        apply_agreement(&mut fixture, ANNA, AgreementAction::WithdrawConsent { consent: 5 }),
        Status::Exists
    );
    assert_eq!(decide(&mut fixture, &decision_with(2)), Status::ConsentWithdrawn);
    assert_eq!(decide(&mut fixture, &decision_with(1)), Status::Exists, "an earlier decision remains valid");
    assert_eq!(fixture.book.decisions().get(5), None, "a consent is not a decision");
}

#[test]
fn shared_data_requires_customer_opt_in() {
    let record = |shares_facts| CustomerRecord {
        state: CustomerState::Active,
        level: 1,
        ledger: LedgerCode::new(156),
        day_max: None,
        year_max: None,
        balance_max: None,
        owed_max: None,
        shares_facts,
        reference: 0,
    };
    let shared = vec![SignedFeatureSource { consent: 5, record: [4; 32] }];
    let decision_with = |id| CreditDecision { shared: shared.clone(), ..decision(id, "440") };
    for (version, rejected) in
        [(Behaviour::V3, Status::Created), (Behaviour::V4, Status::CustomerSharesNoFacts)]
    {
        let mut fixture = LoanFixture::new(&microloan());
        fixture.book.set_behaviour_version(version);
        assert_eq!(decide(&mut fixture, &decision_with(1)), Status::Created, "the customer has no record");
        apply_agreement(&mut fixture, ANNA, AgreementAction::SetCustomer(Box::new(record(false))));
        assert_eq!(decide(&mut fixture, &decision_with(2)), rejected);
        assert_eq!(
            decide(&mut fixture, &decision_with(1)),
            Status::Exists,
            "an earlier decision remains valid"
        );
        assert_eq!(
            decide(&mut fixture, &decision(3, "440")),
            Status::Created,
            "the decision uses only the lender's own features"
        );
        apply_agreement(&mut fixture, ANNA, AgreementAction::SetCustomer(Box::new(record(true))));
        assert_eq!(decide(&mut fixture, &decision_with(4)), Status::Created);
    }
}

#[test]
fn sandbox_limits_approvals() {
    let mut fixture = LoanFixture::new(&microloan());
    fixture.lend("2018-09-11", 1_000_000);
    let decision_with = |id, sandbox| CreditDecision { sandbox: Some(sandbox), ..decision(id, "440") };
    let sandbox =
        ModelTrialLimits { approvals: 3, amount: Amount::new(2_500_000), last_day: Day::parse("2018-09-11") };
    assert_eq!(decide(&mut fixture, &decision_with(1, sandbox)), Status::Created);
    assert_eq!(decide(&mut fixture, &decision_with(2, sandbox)), Status::Created);
    assert_eq!(
        decide(&mut fixture, &decision_with(3, sandbox)),
        Status::ExceedsSandbox,
        "1,000,000 exceeds the remaining 500,000"
    );
    let referred = CreditDecision { outcome: DecisionOutcome::Refer, ..decision_with(3, sandbox) };
    assert_eq!(decide(&mut fixture, &referred), Status::Created, "a referral to a person is still allowed");
    let wider = ModelTrialLimits { approvals: 2, amount: Amount::MAX, ..sandbox };
    assert_eq!(
        decide(&mut fixture, &decision_with(4, wider)),
        Status::ExceedsSandbox,
        "the limit of two approvals is reached"
    );
    let open = ModelTrialLimits { approvals: 3, ..wider };
    fixture.day_end("2018-09-11");
    assert_eq!(
        decide(&mut fixture, &decision_with(4, open)),
        Status::ExceedsSandbox,
        "the sandbox has expired"
    );
    assert_eq!(
        decide(&mut fixture, &decision_with(4, ModelTrialLimits { last_day: None, ..open })),
        Status::Created
    );
}

#[test]
fn model_performance_is_reported_and_survives_restart() {
    let mut fixture = LoanFixture::new(&microloan());
    fixture.lend("2018-09-11", 300_000);
    for (id, score) in [(1, "440"), (2, "455.5"), (3, "300")] {
        let outcome = if id == 3 { DecisionOutcome::Refuse } else { DecisionOutcome::Approve };
        assert_eq!(decide(&mut fixture, &CreditDecision { outcome, ..decision(id, score) }), Status::Created);
    }
    for (id, amount) in [(1, 500_000), (2, 700_000)] {
        let mut draw = opening(amount);
        draw.facts =
            OriginationData { decision: id, is_first_time_borrower: id == 2, ..OriginationData::default() };
        let operation = LoanOperation {
            id: 900 + id,
            loan_id: LoanNumber(800 + id),
            effective_on: date("2018-09-11"),
            act: LoanAction::Disburse(Box::new(draw)),
        };
        assert_eq!(fixture.submit(operation), LoanStatus::Created);
    }
    fixture.day_end("2019-02-28");
    let models = fixture.book.credit_model_performance();
    let [model] = &models[..] else { panic!("expected one model: {models:?}") };
    assert_eq!((model.model, model.scale), ([1; 32], ScoreScale::Points));
    let month = &model.months[&(2018, 9)];
    assert_eq!((month.approved, month.refused, month.scores.len()), (2, 1, 2));
    let band = &model.bands[&22];
    assert_eq!((band.loans, band.drawn.get(), band.bad_loans), (2, 1_200_000, 2), "440 to 460 points");
    assert!(band.bad.get() > 0 && band.bad.get() <= 1_200_000, "{band:?}");
    assert_eq!((model.first_time.loans, model.first_time.drawn.get()), (1, 700_000));

    fixture.checkpoint.checkpoint(&mut fixture.book, 1);
    let restored = fixture.checkpoint.restore();
    assert_eq!(restored.credit_model_performance(), models);
    assert_eq!(restored.decisions().get(2), fixture.book.decisions().get(2));
}
