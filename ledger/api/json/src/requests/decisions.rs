//! The requests of credit decisions and consents. The field names match the output of `fen decide`.

use super::{OnAccount, Operation, Request};
use crate::FieldError;
use crate::read::NoFields;
use crate::values::{BookingDate, Date, Id, List, Money, Named, Percentage, text_field};
use data_encoding::HEXLOWER_PERMISSIVE;
use fen_book::LedgerCode;
use fen_book::agreement::command::AgreementAction;
use fen_book::decision::{
    self, CreditDecision, DecisionCause, DecisionOutcome, ModelTrialLimits, SIGNED_FEATURE_SOURCES_MAX,
    ScoreScale, SignedFeatureSource,
};
use schemars::JsonSchema;
use serde::Deserialize;

struct Hash(decision::Hash);
text_field!(Hash, "hash", "a string", |text| {
    let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok();
    bytes.and_then(|bytes| bytes.try_into().ok()).ok_or("must be 64 hexadecimal digits")
});

struct Score(decision::Score);
text_field!(Score, "decimal", "a string", |text| {
    text.parse().map_err(|()| format!("'{text}' is not a decimal with at most 10 places"))
});

/// A record of shared data, and the consent under which it was used.
#[derive(Deserialize, JsonSchema)]
struct SharedRecord {
    consent: Id,
    record: Hash,
}

impl From<SharedRecord> for SignedFeatureSource {
    fn from(shared: SharedRecord) -> Self {
        Self { consent: shared.consent.0, record: shared.record.0 }
    }
}

/// The limits on a model that is on trial.
#[derive(Deserialize, JsonSchema)]
struct Sandbox {
    approvals: u32,
    amount: Money,
    last_day: Option<Date>,
}

/// A hash has 64 hexadecimal digits. `shared` is `[{consent, record}]`, and `sandbox` is
/// `{approvals, amount, last_day}`.
#[derive(Deserialize, JsonSchema)]
pub(super) struct RecordDecision {
    /// The decision's id.
    id: Id,
    /// The applicant's account, if there is one.
    account_id: Option<Id>,
    /// Defaults to the business date.
    effective_on: Option<BookingDate>,
    decision: Named<DecisionOutcome>,
    cause: Option<Named<DecisionCause>>,
    score: Score,
    scale: Named<ScoreScale>,
    /// The currency, as an ISO 4217 numeric code.
    ledger: u32,
    /// The amount applied for.
    amount: Option<Money>,
    /// The credit limit.
    limit: Option<Money>,
    /// In percent.
    annual_rate: Option<Percentage>,
    periods: Option<u32>,
    /// The SHA-256 hash of the model.
    model: Hash,
    /// The SHA-256 hash of the policy.
    policy: Hash,
    /// The SHA-256 hash of the inputs.
    features: Hash,
    /// The SHA-256 hash of the decision.
    hash: Hash,
    /// The shared data that the decision used.
    shared: Option<List<SharedRecord, SIGNED_FEATURE_SOURCES_MAX>>,
    sandbox: Option<Sandbox>,
}

impl Request<NoFields> for RecordDecision {
    fn build(self, _: NoFields) -> Result<Operation, FieldError> {
        // The decision on an applicant without an account is stored under its own id.
        let account =
            OnAccount { account_id: self.account_id.unwrap_or(self.id), effective_on: self.effective_on };
        Ok(account.with(AgreementAction::Decide(Box::new(CreditDecision {
            id: self.id.0,
            model: self.model.0,
            policy: self.policy.0,
            features: self.features.0,
            hash: self.hash.0,
            outcome: self.decision.0,
            cause: self.cause.map_or(DecisionCause::Score, |cause| cause.0),
            scale: self.scale.0,
            score: self.score.0,
            ledger: LedgerCode::new(self.ledger),
            amount: self.amount.unwrap_or_default().0,
            limit: self.limit.unwrap_or_default().0,
            annual_rate: self.annual_rate.map(|rate| rate.0),
            periods: self.periods,
            shared: self.shared.map_or_default(List::into_vec),
            sandbox: self.sandbox.map(|Sandbox { approvals, amount, last_day }| ModelTrialLimits {
                approvals,
                amount: amount.0,
                last_day: last_day.map(|day| day.0),
            }),
        }))))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct WithdrawConsent {
    consent: Id,
}

impl Request<OnAccount> for WithdrawConsent {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(AgreementAction::WithdrawConsent { consent: self.consent.0 }))
    }
}

#[cfg(test)]
mod tests {
    use crate::command::{ExecCommand, parse_command};
    use crate::parse;
    use fen_book::agreement::command::AgreementAction;

    const SAMPLE_DECISION_LINE: &str = r#"{"op":"record_decision","id":"17","decision":"approve","scale":"points","score":"440","ledger":156,
        "amount":"5000000","limit":"20000000","annual_rate":"9.6","periods":24,"model":"HASH","policy":"HASH","features":"HASH",
        "hash":"HASH","shared":[{"consent":"5","record":"HASH"}],"sandbox":{"approvals":5,"amount":"100","last_day":"2026-12-31"}}"#;

    fn parse_test_decision(line: &str) -> Result<(u128, AgreementAction), (String, String)> {
        match parse_command(&parse(&line.replace("HASH", &"0f".repeat(32))).unwrap()) {
            Ok(ExecCommand::Agreements("record_decision", mut operations)) => {
                let operation = operations.remove(0);
                Ok((operation.account_id.get(), operation.act))
            }
            Ok(other) => panic!("unexpected command: {other:?}"),
            Err(error) => Err((error.field, error.reason)),
        }
    }

    #[test]
    fn decision_without_account_is_stored_under_its_own_id() {
        let (account, AgreementAction::Decide(decision)) = parse_test_decision(SAMPLE_DECISION_LINE).unwrap()
        else {
            panic!("unexpected action")
        };
        assert_eq!((account, decision.id, decision.score.to_string().as_str()), (17, 17, "440"));
        assert_eq!((decision.model, decision.shared[0].consent), ([15; 32], 5));
        let (account, _) =
            parse_test_decision(&SAMPLE_DECISION_LINE.replace("\"id\"", "\"account_id\":9,\"id\"")).unwrap();
        assert_eq!(account, 9);
    }

    #[test]
    fn decision_errors_name_the_field() {
        for (from, to, field) in [
            ("approve", "maybe", "decision"),
            ("\"440\"", "\"4e2\"", "score"),
            ("\"model\":\"HASH", "\"model\":\"0f", "model"),
            ("\"consent\":\"5\"", "\"consent\":\"x\"", "shared[0].consent"),
            ("\"approvals\":5,", "", "sandbox.approvals"),
            ("\"hash\":\"HASH\",", "", "hash"),
        ] {
            assert!(SAMPLE_DECISION_LINE.contains(from), "{from}");
            assert_eq!(parse_test_decision(&SAMPLE_DECISION_LINE.replace(from, to)).unwrap_err().0, field);
        }
    }
}
