//! JSON for recording and looking up credit decisions. The field names match the output of `fen decide`.

use crate::responses::responses;
use crate::terms::{ObjectFields, parse_date, parse_percent};
use crate::{FieldError, FieldPath, Json, expect_list, id, parse_integer, parse_minor_units, parse_string};
use data_encoding::HEXLOWER;
use fen_book::decision::register::DecisionView;
use fen_book::decision::{
    CreditDecision, DecisionCause, DecisionOutcome, Hash, ModelTrialLimits, SIGNED_FEATURE_SOURCES_MAX,
    Score, ScoreScale, SignedFeatureSource,
};
use fen_book::{Amount, LedgerCode};
use fen_terms::Day;

/// Parses a decision from an object's fields.
pub(crate) fn parse_credit_decision(fields: &ObjectFields) -> Result<CreditDecision, FieldError> {
    let amount =
        |name| Ok(fields.parse_optional(name, parse_minor_units)?.map(Amount::new).unwrap_or_default());
    Ok(CreditDecision {
        id: fields.parse_required("id", id)?,
        model: fields.parse_required("model", parse_hash)?,
        policy: fields.parse_required("policy", parse_hash)?,
        features: fields.parse_required("features", parse_hash)?,
        hash: fields.parse_required("hash", parse_hash)?,
        outcome: fields.parse_required("decision", |json, path| {
            parse_enum_variant(json, path, DecisionOutcome::ALL, DecisionOutcome::name)
        })?,
        cause: fields
            .parse_optional("cause", |json, path| {
                parse_enum_variant(json, path, DecisionCause::ALL, DecisionCause::name)
            })?
            .unwrap_or(DecisionCause::Score),
        scale: fields.parse_required("scale", |json, path| {
            parse_enum_variant(json, path, ScoreScale::ALL, ScoreScale::name)
        })?,
        score: fields.parse_required("score", parse_score)?,
        ledger: LedgerCode::new(fields.parse_required("ledger", parse_integer)?),
        amount: amount("amount")?,
        limit: amount("limit")?,
        annual_rate: fields.parse_optional("annual_rate", parse_percent)?,
        periods: fields.parse_optional("periods", parse_integer)?,
        shared: fields.parse_optional("shared", parse_consented_records)?.unwrap_or_default(),
        sandbox: fields.parse_optional("sandbox", parse_model_trial_limits)?,
    })
}

/// Parses one of a fixed set of names.
fn parse_enum_variant<T: Copy>(
    json: &Json,
    path: &FieldPath,
    variants: &[T],
    name: fn(T) -> &'static str,
) -> Result<T, FieldError> {
    let input = parse_string(json, path)?;
    variants.iter().copied().find(|variant| name(*variant) == input).ok_or_else(|| {
        let known: Vec<&str> = variants.iter().map(|variant| name(*variant)).collect();
        path.field_error(format!("'{input}' is not one of {}", known.join(", ")))
    })
}

fn parse_hash(json: &Json, path: &FieldPath) -> Result<Hash, FieldError> {
    let digits = parse_string(json, path)?;
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
    let is_hash = digits.len() == 64 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let bytes: Option<Vec<u8>> = digits.as_bytes().chunks(2).filter(|_| is_hash).map(byte).collect();
    bytes
        .and_then(|bytes| bytes.try_into().ok())
        .ok_or_else(|| path.field_error("must be 64 hexadecimal digits"))
}

fn parse_score(json: &Json, path: &FieldPath) -> Result<Score, FieldError> {
    let digits = match json {
        Json::Number(digits) => *digits,
        Json::Null | Json::Boolean(_) | Json::Text(_) | Json::List(_) | Json::Object(_) => {
            parse_string(json, path)?
        }
    };
    digits
        .parse()
        .map_err(|()| path.field_error(format!("'{digits}' is not a decimal with at most 10 places")))
}

fn parse_consented_records(json: &Json, path: &FieldPath) -> Result<Vec<SignedFeatureSource>, FieldError> {
    let records = expect_list(json, path)?;
    if records.len() > SIGNED_FEATURE_SOURCES_MAX {
        return Err(path.field_error(format!(
            "{} elements; a decision allows at most {SIGNED_FEATURE_SOURCES_MAX}",
            records.len()
        )));
    }
    let record = |(index, json): (usize, &Json)| {
        let path = path.element(index);
        let fields = ObjectFields::from_json(json, &path, &["consent", "record"])?;
        Ok(SignedFeatureSource {
            consent: fields.parse_required("consent", id)?,
            record: fields.parse_required("record", parse_hash)?,
        })
    };
    records.iter().enumerate().map(record).collect()
}

fn parse_model_trial_limits(json: &Json, path: &FieldPath) -> Result<ModelTrialLimits, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["approvals", "amount", "last_day"])?;
    Ok(ModelTrialLimits {
        approvals: fields.parse_required("approvals", parse_integer)?,
        amount: Amount::new(fields.parse_required("amount", parse_minor_units)?),
        last_day: fields.parse_optional("last_day", parse_date)?,
    })
}

responses! {
    /// A recorded credit decision. The hashes are SHA-256 digests of the decision's inputs.
    struct DecisionResponse of |decision: &DecisionView| {
        id: String as id,
        account_id: String as id,
        /// Nanoseconds since 1970.
        timestamp: u64,
        decided_on: Option<String> as date = Day::from_number(decision.day).map(|day| day.to_string()),
        decision: String as DecisionOutcome = decision.outcome.name().to_owned(),
        cause: String as DecisionCause = decision.cause.name().to_owned(),
        score: String as decimal,
        model: String = HEXLOWER.encode(&decision.model),
        policy: String = HEXLOWER.encode(&decision.policy),
        features: String = HEXLOWER.encode(&decision.features),
        hash: String = HEXLOWER.encode(&decision.hash),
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
