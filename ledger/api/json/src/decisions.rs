//! Credit decisions in JSON: how one is put into the log, and how it is looked up. The names are those that `fen decide` answers with.

use crate::answers::answers;
use crate::terms::{Fields, day, percent};
use crate::{Json, Path, Wrong, id, integer, list, money, text};
use data_encoding::HEXLOWER;
use fen_book::decision::register::DecisionView;
use fen_book::decision::{
    CreditDecision, DecisionCause, DecisionOutcome, Hash, SHARED_MAX, Sandbox, Score, ScoreScale,
    SharedRecord,
};
use fen_book::{Amount, LedgerCode};
use fen_terms::Day;

/// The fields of a decision beside its account.
pub(crate) const FIELDS: [&str; 16] = [
    "id",
    "decision",
    "cause",
    "score",
    "scale",
    "ledger",
    "amount",
    "limit",
    "annual_rate",
    "periods",
    "model",
    "policy",
    "features",
    "hash",
    "shared",
    "sandbox",
];

/// The decision that an object states.
pub(crate) fn decision(fields: &Fields) -> Result<CreditDecision, Wrong> {
    let amount = |name| Ok(fields.may(name, money)?.map(Amount::new).unwrap_or_default());
    Ok(CreditDecision {
        id: fields.must("id", id)?,
        model: fields.must("model", hash)?,
        policy: fields.must("policy", hash)?,
        features: fields.must("features", hash)?,
        hash: fields.must("hash", hash)?,
        outcome: fields
            .must("decision", |json, at| choice(json, at, DecisionOutcome::ALL, DecisionOutcome::name))?,
        cause: fields
            .may("cause", |json, at| choice(json, at, DecisionCause::ALL, DecisionCause::name))?
            .unwrap_or(DecisionCause::Score),
        scale: fields.must("scale", |json, at| choice(json, at, ScoreScale::ALL, ScoreScale::name))?,
        score: fields.must("score", score)?,
        ledger: LedgerCode::new(fields.must("ledger", integer)?),
        amount: amount("amount")?,
        limit: amount("limit")?,
        annual_rate: fields.may("annual_rate", percent)?,
        periods: fields.may("periods", integer)?,
        shared: fields.may("shared", shared)?.unwrap_or_default(),
        sandbox: fields.may("sandbox", sandbox)?,
    })
}

/// One of several names.
fn choice<T: Copy>(json: &Json, at: &Path, all: &[T], name: fn(T) -> &'static str) -> Result<T, Wrong> {
    let given = text(json, at)?;
    all.iter().copied().find(|one| name(*one) == given).ok_or_else(|| {
        let known: Vec<&str> = all.iter().map(|one| name(*one)).collect();
        at.wrong(format!("'{given}' is not one of {}", known.join(", ")))
    })
}

fn hash(json: &Json, at: &Path) -> Result<Hash, Wrong> {
    let digits = text(json, at)?;
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
    let is_hash = digits.len() == 64 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let bytes: Option<Vec<u8>> = digits.as_bytes().chunks(2).filter(|_| is_hash).map(byte).collect();
    bytes.and_then(|bytes| bytes.try_into().ok()).ok_or_else(|| at.wrong("must be 64 hexadecimal digits"))
}

fn score(json: &Json, at: &Path) -> Result<Score, Wrong> {
    let digits = match json {
        Json::Number(digits) => *digits,
        Json::Null | Json::Boolean(_) | Json::Text(_) | Json::List(_) | Json::Object(_) => text(json, at)?,
    };
    digits.parse().map_err(|()| at.wrong(format!("'{digits}' is not a decimal with 10 places at most")))
}

fn shared(json: &Json, at: &Path) -> Result<Vec<SharedRecord>, Wrong> {
    let records = list(json, at)?;
    if records.len() > SHARED_MAX {
        return Err(at.wrong(format!("{} elements; a decision takes at most {SHARED_MAX}", records.len())));
    }
    let record = |(index, json): (usize, &Json)| {
        let at = at.element(index);
        let fields = Fields::of(json, &at, &["consent", "record"])?;
        Ok(SharedRecord { consent: fields.must("consent", id)?, record: fields.must("record", hash)? })
    };
    records.iter().enumerate().map(record).collect()
}

fn sandbox(json: &Json, at: &Path) -> Result<Sandbox, Wrong> {
    let fields = Fields::of(json, at, &["approvals", "amount", "last_day"])?;
    Ok(Sandbox {
        approvals: fields.must("approvals", integer)?,
        amount: Amount::new(fields.must("amount", money)?),
        last_day: fields.may("last_day", day)?,
    })
}

answers! {
    /// A credit decision, as it was recorded. The hashes are SHA-256 of what was decided by.
    struct DecisionPaper of |decision: &DecisionView| {
        id: String,
        account_id: String,
        /// Nanoseconds since 1970.
        timestamp: u64,
        decided_on: Option<String> = Day::from_number(decision.day).map(|day| day.to_string()),
        decision: String = decision.outcome.name().to_owned(),
        cause: String = decision.cause.name().to_owned(),
        score: String,
        model: String = HEXLOWER.encode(&decision.model),
        policy: String = HEXLOWER.encode(&decision.policy),
        features: String = HEXLOWER.encode(&decision.features),
        hash: String = HEXLOWER.encode(&decision.hash),
    }
}

#[cfg(test)]
mod tests {
    use crate::order::{ExecCommand, order};
    use crate::parse;
    use fen_book::agreement::command::AgreementAct;

    const LINE: &str = r#"{"op":"record_decision","id":"17","decision":"approve","scale":"points","score":"440","ledger":156,
        "amount":"5000000","limit":"20000000","annual_rate":"9.6","periods":24,"model":"HASH","policy":"HASH","features":"HASH",
        "hash":"HASH","shared":[{"consent":"5","record":"HASH"}],"sandbox":{"approvals":5,"amount":"100","last_day":"2026-12-31"}}"#;

    fn read(line: &str) -> Result<(u128, AgreementAct), (String, String)> {
        match order(&parse(&line.replace("HASH", &"0f".repeat(32))).unwrap()) {
            Ok(ExecCommand::Agreements("record_decision", mut orders)) => {
                let order = orders.remove(0);
                Ok((order.account_id.get(), order.act))
            }
            Ok(other) => panic!("another order: {other:?}"),
            Err(wrong) => Err((wrong.field, wrong.reason)),
        }
    }

    #[test]
    fn a_decision_without_an_account_is_kept_under_its_own_id() {
        let (account, AgreementAct::Decide(decision)) = read(LINE).unwrap() else { panic!("another act") };
        assert_eq!((account, decision.id, decision.score.to_string().as_str()), (17, 17, "440"));
        assert_eq!((decision.model, decision.shared[0].consent), ([15; 32], 5));
        let (account, _) = read(&LINE.replace("\"id\"", "\"account_id\":9,\"id\"")).unwrap();
        assert_eq!(account, 9);
    }

    #[test]
    fn what_is_wrong_with_a_decision_is_named() {
        for (from, to, field) in [
            ("approve", "maybe", "decision"),
            ("\"440\"", "\"4e2\"", "score"),
            ("\"model\":\"HASH", "\"model\":\"0f", "model"),
            ("\"consent\":\"5\"", "\"consent\":\"x\"", "shared[0].consent"),
            ("\"approvals\":5,", "", "sandbox.approvals"),
            ("\"hash\":\"HASH\",", "", "hash"),
        ] {
            assert!(LINE.contains(from), "{from}");
            assert_eq!(read(&LINE.replace(from, to)).unwrap_err().0, field);
        }
    }
}
