//! Tests of signed third-party data. It is used while the consent is valid, and rejected with a specific
//! reason if any check fails.

use data_encoding::BASE64URL_NOPAD as BASE64;
use fen_credit::shared::{SharedRecordError, verify_record};
use fen_credit::{
    ConsentedRecord, Decider, DecisionRequest, FeatureInput, FeatureReader, FeatureValues, Model,
    OutcomeCause, Policy, PolicyOutcome, ScorerScratch,
};
use ring::signature::{Ed25519KeyPair, KeyPair as _};

const SCORECARD: &[u8] = br#"
[scorecard]
[[characteristic]]
feature = "months_insured"
missing = 0
bands = [ { below = 12, points = 10 }, { points = 30 } ]
[[characteristic]]
feature = "home"
values = { own = 2, rent = 1 }
"#;

const CLAIMS: &str = r#"{"iss":"social-insurance","sub":"77","purpose":"credit","exp":1800000000,
    "consent":"0192f0a1-0000-7000-8000-000000000001","facts":{"months_insured":31}}"#;

/// A time at which the consent is valid.
const NOW: u64 = 1_790_000_000;

fn key(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

fn signed_token(claims: &str, signer: &Ed25519KeyPair) -> String {
    let part = |text: &str| BASE64.encode(text.as_bytes());
    let text = format!("{}.{}", part(r#"{"alg":"EdDSA","typ":"JWT"}"#), part(claims));
    let signature = BASE64.encode(signer.sign(text.as_bytes()).as_ref());
    format!("{text}.{signature}")
}

fn decider() -> Decider {
    let policy = format!(
        "ledger = 156\nmodel = \"card\"\nautomatic_up_to = \"20000000\"\n\
         [[bands]]\ndecision = \"approve\"\nlimit = \"1000000\"\n\
         [sandbox]\napprovals = 5\namount = \"3000000\"\nlast_day = \"2026-12-31\"\n\
         [[sources]]\nname = \"social-insurance\"\npurpose = \"credit\"\nfeatures = [\"months_insured\"]\nkey = \"{}\"\n",
        BASE64.encode(key(7).public_key().as_ref())
    );
    Decider::new(Policy::read(policy.as_bytes()).unwrap(), |_| Model::read(SCORECARD)).unwrap()
}

fn read(
    decider: &Decider,
    record: &str,
    now: u64,
) -> Result<(FeatureValues, ConsentedRecord), SharedRecordError> {
    let mut reader = FeatureReader::new(decider.schema());
    reader.add_feature("home", FeatureInput::Text("own"));
    let shared = verify_record(record, (&decider.policy().trusted_data_sources, "77", now), &mut reader)?;
    Ok((reader.finish().unwrap(), shared))
}

#[test]
fn signed_fact_is_scored_and_covered_by_decision_hash() {
    let decider = decider();
    let (features, shared) = read(&decider, &signed_token(CLAIMS, &key(7)), NOW).unwrap();
    assert_eq!(shared.consent_id, 0x0192_f0a1_0000_7000_8000_0000_0000_0001);
    let list = [shared];
    let with = DecisionRequest { consented_records: &list, ..DecisionRequest::new(&features) };
    let mut scratch = ScorerScratch::default();
    let decision = decider.decide(&with, &mut scratch);
    assert_eq!((decision.score.to_string().as_str(), decision.outcome), ("32", PolicyOutcome::Approve));
    let without = decider.decide(&DecisionRequest::new(&features), &mut scratch);
    assert_eq!(decision.features_hash, without.features_hash);
    assert_ne!(decision.hash(), without.hash());
}

#[test]
fn invalid_records_are_rejected() {
    let decider = decider();
    let rejection_for = |claims: &str, seed: u8, now: u64| {
        read(&decider, &signed_token(claims, &key(seed)), now).unwrap_err().to_string()
    };
    let changed = |from: &str, to: &str| {
        assert!(CLAIMS.contains(from), "{from}");
        rejection_for(&CLAIMS.replace(from, to), 7, NOW)
    };
    assert_eq!(
        rejection_for(CLAIMS, 7, 1_800_000_000),
        "the consent expired on 2027-01-15; omit the record or request a new one"
    );
    assert_eq!(
        rejection_for(CLAIMS, 8, NOW),
        "the signature is not from 'social-insurance', or the record was modified"
    );
    assert_eq!(changed("social-insurance", "tax"), "the policy has no source 'tax'");
    assert_eq!(changed("\"77\"", "\"78\""), "is about '78', not about the customer of this case");
    assert_eq!(
        changed("credit", "marketing"),
        "the consent is for 'marketing', not for the purpose that the policy requires"
    );
    assert_eq!(
        changed("months_insured", "home"),
        "contains 'home', which the policy does not accept from this source"
    );
    assert!(changed("\"exp\"", "\"end\"").starts_with("is not a valid signed record: missing field `exp`"));
    let valid = signed_token(CLAIMS, &key(7));
    for record in ["", "a.b", "a.b.c.d", &valid[..valid.len() - 9], &valid.replace('.', "..")] {
        assert!(read(&decider, record, NOW).is_err(), "{record}");
    }
}

#[test]
fn approvals_are_referred_once_the_trial_limit_is_reached() {
    let decider = decider();
    let sandbox = decider.policy().trial_limits.unwrap();
    assert_eq!((sandbox.approval_count_max, sandbox.total_amount_max.get()), (5, 3_000_000));
    assert_eq!(sandbox.last_day.unwrap().to_string(), "2026-12-31");
    let (features, _) = read(&decider, &signed_token(CLAIMS, &key(7)), NOW).unwrap();
    let request = DecisionRequest { is_trial_limit_reached: true, ..DecisionRequest::new(&features) };
    let decision = decider.decide(&request, &mut ScorerScratch::default());
    assert_eq!((decision.outcome, decision.cause), (PolicyOutcome::Refer, OutcomeCause::TrialLimitReached));
}
