//! Tests of policies built on scorecards: decisions, their reasons, and invalid input.

use fen_credit::{
    Decider, Decision, DecisionRequest, FeatureInput, FeatureReader, FileError, Model, OutcomeCause, Policy,
    PolicyOutcome, ScorerScratch, open_policy,
};
use fen_terms::Money;

const SCORECARD: &str = r#"
[scorecard]
name = "Instalment loans"
base = 300
[[characteristic]]
feature = "months_employed"
missing = 10
bands = [ { below = 6, points = 5 }, { below = 24, points = 20 }, { points = 35 } ]
[[characteristic]]
feature = "home"
values = { own = 40, rent = 20, parents = 25.5 }
"#;

const OTHER_SCORECARD: &str = r#"
[scorecard]
[[characteristic]]
feature = "home"
values = { own = 1, hotel = -1 }
"#;

const POLICY: &str = r#"
name = "Consumer loans"
ledger = 156
model = "card"
automatic_up_to = "20000000"
reasons = 1
words = { home = "where you live" }
[[bands]]
below = 330
decision = "refuse"
[[bands]]
name = "B"
below = "360"
decision = "refer"
limit = "1000000"
[[bands]]
name = "A"
decision = "approve"
limit = "30000000"
annual_rate = 7.2
periods = 12
"#;

fn decider(policy: &str) -> Result<Decider, FileError> {
    Decider::new(Policy::read(policy.as_bytes())?, |name| {
        Model::read(if name == "card" { SCORECARD.as_bytes() } else { OTHER_SCORECARD.as_bytes() })
    })
}

fn decide<'d>(decider: &'d Decider, employed: &str, home: &str, amount: Option<u128>) -> Decision<'d> {
    let mut reader = FeatureReader::new(decider.schema());
    reader.add_feature(
        "months_employed",
        if employed.is_empty() { FeatureInput::Missing } else { FeatureInput::Number(employed) },
    );
    reader.add_feature("home", FeatureInput::Text(home));
    let features = reader.finish().unwrap();
    let amount = amount.map(Money::new);
    let request = DecisionRequest { applicant_id: Some("77"), amount, ..DecisionRequest::new(&features) };
    decider.decide(&request, &mut ScorerScratch::default())
}

#[test]
fn score_maps_to_a_band() {
    let decider = decider(POLICY).unwrap();
    for (employed, home, score, outcome, band) in [
        ("5.9", "rent", "325", PolicyOutcome::Refuse, "1"),
        ("", "rent", "330", PolicyOutcome::Refer, "B"),
        ("6", "own", "360", PolicyOutcome::Approve, "A"),
        ("24", "parents", "360.5", PolicyOutcome::Approve, "A"),
    ] {
        let decision = decide(&decider, employed, home, None);
        assert_eq!(
            (decision.score.to_string().as_str(), decision.outcome, decision.score_band_name),
            (score, outcome, band)
        );
        assert_eq!(decision.cause, OutcomeCause::ScoreBand);
    }
}

#[test]
fn only_small_amounts_are_approved_automatically() {
    let decider = decider(POLICY).unwrap();
    for (amount, outcome, cause, limit) in [
        (None, PolicyOutcome::Approve, OutcomeCause::ScoreBand, 20_000_000),
        (Some(20_000_000), PolicyOutcome::Approve, OutcomeCause::ScoreBand, 20_000_000),
        (Some(20_000_001), PolicyOutcome::Refer, OutcomeCause::AboveAutoApprovalLimit, 30_000_000),
        (Some(30_000_001), PolicyOutcome::Refer, OutcomeCause::AboveBandLimit, 30_000_000),
    ] {
        let decision = decide(&decider, "30", "own", amount);
        assert_eq!((decision.outcome, decision.cause), (outcome, cause));
        assert_eq!(decision.limit, Some(Money::new(limit)));
        assert_eq!(decision.repayment_periods, Some(12));
        assert_eq!(decision.annual_rate.unwrap().to_string(), "7.2");
    }
    assert_eq!(decide(&decider, "0", "rent", None).limit, None);
}

#[test]
fn reasons_support_the_outcome() {
    let decider = decider(POLICY).unwrap();
    let rejected = decide(&decider, "3", "rent", None);
    // Contributions are relative to the midpoints of 5 to 35 and 20 to 40 points.
    let reasons: Vec<_> = rejected
        .reasons
        .iter()
        .map(|reason| (reason.feature, reason.value.as_str(), reason.description))
        .collect();
    assert_eq!(reasons, [("months_employed", "3", None)]);
    assert_eq!(rejected.reasons[0].points.to_string(), "-15");
    let approved = decide(&decider, "20", "own", None);
    assert_eq!(
        (approved.reasons[0].feature, approved.reasons[0].description),
        ("home", Some("where you live"))
    );
}

#[test]
fn stopped_policy_refers_every_case() {
    let stopped = decider(&POLICY.replace("reasons = 1", "stopped = true")).unwrap();
    let decision = decide(&stopped, "30", "own", Some(1));
    assert_eq!(
        (decision.outcome, decision.cause),
        (PolicyOutcome::Refer, OutcomeCause::AutoDecisionsStopped)
    );
}

#[test]
fn challenger_model_runs_in_shadow_or_decides_its_share() {
    let with = |share: &str| {
        let lines = "[[challenger.bands]]\nbelow = 0\ndecision = \"refuse\"\n[[challenger.bands]]\ndecision = \"refer\"\n";
        decider(&format!("{POLICY}[challenger]\nmodel = \"other\"\nshare = {share}\n{lines}")).unwrap()
    };
    let shadow = with("0");
    let decision = decide(&shadow, "30", "own", None);
    let other = decision.shadow_result.unwrap();
    assert_eq!((decision.outcome, other.outcome), (PolicyOutcome::Approve, PolicyOutcome::Refer));
    assert_eq!(other.score.to_string(), "1");

    let deciding = with("100");
    let decision = decide(&deciding, "30", "own", None);
    assert_eq!((decision.outcome, decision.model_hash), (PolicyOutcome::Refer, other.model_hash));
    assert_eq!(decision.shadow_result.unwrap().outcome, PolicyOutcome::Approve);

    // The challenger decides a share of the subjects, always the same ones.
    let half = with("\"25\"");
    let mut reader = FeatureReader::new(half.schema());
    reader.add_feature("home", FeatureInput::Text("own"));
    reader.add_feature("months_employed", FeatureInput::Number("30"));
    let features = reader.finish().unwrap();
    let challenged = (0..1_000).filter(|subject: &i32| {
        let subject = subject.to_string();
        let request = DecisionRequest { applicant_id: Some(&subject), ..DecisionRequest::new(&features) };
        half.decide(&request, &mut ScorerScratch::default()).outcome == PolicyOutcome::Refer
    });
    let count = challenged.count();
    assert!((200..300).contains(&count), "{count} of 1,000, expected about 250");
}

#[test]
fn category_unknown_to_a_model_counts_as_missing() {
    let lines = "[challenger]\nmodel = \"other\"\n[[challenger.bands]]\ndecision = \"refer\"\n";
    let both = decider(&format!("{POLICY}{lines}")).unwrap();
    let hotel = decide(&both, "30", "hotel", None);
    assert_eq!(
        (hotel.score.to_string().as_str(), hotel.shadow_result.unwrap().score.to_string().as_str()),
        ("335", "-1")
    );
}

#[test]
fn hash_depends_only_on_names_and_values() {
    let decider = decider(POLICY).unwrap();
    let hash = |months: &str, home: &str| decide(&decider, months, home, None).features_hash;
    assert_eq!(hash("24", "own"), hash("24.0", "own"));
    assert_eq!(hash("0", "own"), hash("-0.0", "own"));
    assert_ne!(hash("24", "own"), hash("24", "rent"));
    assert_ne!(hash("", "own"), hash("0", "own"));
}

#[test]
fn policy_errors_name_the_field() {
    for (from, to, field) in [
        ("ledger = 156", "ledger = 7", "ledger"),
        ("below = 330\n", "", "bands[0].below"),
        ("below = \"360\"", "below = 330", "bands[1].below"),
        ("name = \"A\"", "below = 500", "bands[2].below"),
        ("limit = \"30000000\"", "", "bands[2].limit"),
        ("limit = \"30000000\"", "limit = \"300,000\"", "bands[2].limit"),
        ("annual_rate = 7.2", "annual_rate = \"7,2\"", "bands[2].annual_rate"),
        ("periods = 12", "periods = 0", "bands[2].periods"),
        ("\"20000000\"", "\"-1\"", "automatic_up_to"),
        ("{ home", "{ house", "words.house"),
    ] {
        assert!(POLICY.contains(from), "{from}");
        let error = decider(&POLICY.replacen(from, to, 1)).unwrap_err();
        assert_eq!(error.field, field, "{error}");
    }
    let error = decider(&POLICY.replace("periods", "months")).unwrap_err();
    assert_eq!(error.line, Some(21));
    assert!(error.message.contains("unknown field `months`"), "{error}");
}

#[test]
fn scorecard_errors_name_the_field() {
    for (from, to, expected) in [
        (
            "{ points = 35 }",
            "{ below = 50, points = 35 }",
            "months_employed.bands: the last band must have no",
        ),
        ("below = 24", "below = 6", "months_employed.bands: the band limits must be in ascending order"),
        ("own = 40", "own = 1e9", "home.values: 1000000000 points are out of range (at most 900000)"),
        (
            "feature = \"home\"",
            "feature = \"months_employed\"",
            "characteristic.feature: 'months_employed' is empty or",
        ),
        ("values = {", "bands = [{points = 1}]\nvalues = {", "home: must have either bands or values"),
        ("base", "basis", "line 4: unknown field `basis`"),
    ] {
        let error = Model::read(SCORECARD.replacen(from, to, 1).as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn every_invalid_feature_is_reported() {
    let decider = decider(POLICY).unwrap();
    let mut reader = FeatureReader::new(decider.schema());
    reader.add_feature("months_employed", FeatureInput::Text("1,5"));
    reader.add_feature("home", FeatureInput::Text("castle"));
    reader.add_feature("home", FeatureInput::Text("own"));
    reader.add_feature("dog", FeatureInput::Boolean(true));
    let errors: Vec<String> = reader.finish().unwrap_err().iter().map(ToString::to_string).collect();
    assert_eq!(
        errors,
        [
            "months_employed: '1,5' is not a number; use digits and a decimal point, as in 1234.5",
            "home: 'castle' is not one of own, parents, rent",
            "home: is specified twice",
            "dog: no model uses this feature",
        ]
    );
    reader.add_feature("months_employed", FeatureInput::Number("1e999"));
    let errors: Vec<String> = reader.finish().unwrap_err().iter().map(ToString::to_string).collect();
    assert_eq!(
        errors,
        ["months_employed: '1e999' is out of range", "home: is missing; use null if the value is unknown"]
    );
    reader.add_feature("home", FeatureInput::Missing);
    reader.add_feature("months_employed", FeatureInput::Missing);
    assert_eq!(
        reader.finish().unwrap_err()[0].to_string(),
        "home: the scorecard has no points for a missing value"
    );
}

#[test]
fn models_are_found_next_to_policy_by_name_or_hash() {
    let directory = std::env::temp_dir().join(format!("fen-credit-{}", std::process::id()));
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join("card"), SCORECARD).unwrap();
    std::fs::write(directory.join("policy.toml"), POLICY).unwrap();
    assert_eq!(open_policy(&directory.join("policy.toml")).unwrap().policy().name, "Consumer loans");

    let stored = fen_credit::store_model(&directory.join("card"), &directory).unwrap();
    let hash = stored.file_stem().unwrap().to_str().unwrap().to_owned();
    std::fs::write(directory.join("by-hash.toml"), POLICY.replace("\"card\"", &format!("\"{hash}\"")))
        .unwrap();
    assert!(open_policy(&directory.join("by-hash.toml")).is_ok());
    std::fs::write(&stored, SCORECARD.replace("300", "500")).unwrap();
    let error = open_policy(&directory.join("by-hash.toml")).unwrap_err();
    assert!(error.message.starts_with("the file was modified: it is named after its hash"), "{error}");
    std::fs::remove_dir_all(&directory).unwrap();
}
