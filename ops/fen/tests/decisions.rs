//! Tests of `fen model` and `fen decide` with the shipped examples.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/decisions");

fn example(name: &str) -> String {
    format!("{EXAMPLES}/{name}")
}

fn lines(output: &str) -> Vec<Value> {
    output.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The scores of real loans match LightGBM's own on every row.
#[test]
fn real_loan_scores_match_lightgbm() {
    let (model, features) = (example("berka/risk.txt"), example("berka/features.csv"));
    let output = run(&["model", "score", &model, "--features", &features, "--expected", "score"], b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let reported = stdout_text(&output);
    let end = "160 rows, 0 rejected; all scores match 'score' to within 0.000001";
    assert_eq!(reported.lines().last(), Some(end));
    assert!(reported.starts_with("line 2      0.54986092"), "{reported}");

    let directory = tempfile::tempdir().unwrap();
    let changed = directory.path().join("features.csv");
    let content = std::fs::read_to_string(&features).unwrap();
    std::fs::write(&changed, content.replace("0.5498609269", "0.5498709269")).unwrap();
    let arguments = ["model", "score", &model, "--features", text(&changed), "--expected", "score", "--json"];
    let output = run(&arguments, b"");
    let rows = lines(&stdout_text(&output));
    assert_eq!((code(&output), rows.len()), (1, 160));
    assert_eq!((&rows[0]["expected"], &rows[1]["expected"]), (&json!("0.5498709269"), &Value::Null));
}

#[test]
fn model_lists_its_features_and_is_stored_by_hash() {
    let directory = tempfile::tempdir().unwrap();
    let arguments =
        ["model", "check", &example("scorecard.toml"), "--keep", text(directory.path()), "--json"];
    let output = run(&arguments, b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let reported = &lines(&stdout_text(&output))[0];
    assert_eq!((&reported["form"], &reported["score"]), (&json!("scorecard"), &json!("points")));
    let home = json!({"name": "home", "kind": "one_of", "values": ["own", "parents", "rent"], "seen": null,
        "may_be_missing": false});
    assert_eq!(reported["features"][1], home);
    let stored = directory.path().join(format!("{}.model", reported["hash"].as_str().unwrap()));
    assert_eq!(std::fs::read(stored).unwrap(), std::fs::read(example("scorecard.toml")).unwrap());

    let output = run(&["model", "check", &example("berka/risk.txt")], b"");
    assert!(
        stdout_text(&output).starts_with("LightGBM v4, 25 trees, 11 features; the score is a probability")
    );
}

#[test]
fn each_input_line_gets_a_decision() {
    let input = br#"{"id": "A-17", "amount": "5000000", "features": {"months_employed": 30, "home": "rent", "instalments_to_income": 0.15, "late_payments": 0}}
{"home": "own", "late_payments": null, "months_employed": 3, "instalments_to_income": "0.6"}
"#;
    let output = run(&["decide", "--policy", &example("policy.toml"), "--json"], input);
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let decisions = lines(&stdout_text(&output));
    // 300 + 35 + 20 + 60 + 25.
    let first = &decisions[0];
    for (field, value) in [
        ("id", json!("A-17")),
        ("decision", json!("approve")),
        ("cause", json!("score")),
        ("score", json!("440")),
        ("limit", json!("20000000")),
        ("annual_rate", json!("9.6")),
        ("periods", json!(24)),
        ("band", json!("3")),
    ] {
        assert_eq!(first[field], value, "{field}");
    }
    // Relative to the midpoint of the range from -40 to 60 points.
    let reason = json!({"feature": "instalments_to_income", "value": "0.15", "points": "50"});
    assert_eq!(first["reasons"][0], reason);
    for field in ["model", "features", "policy"] {
        assert_eq!(first[field].as_str().unwrap().len(), 64, "{field}");
    }
    // 300 + 5 + 40 - 40 + 0.
    let second = &decisions[1];
    assert_eq!((&second["decision"], &second["score"]), (&json!("refuse"), &json!("305")));
    assert_eq!((&second["limit"], second.get("id")), (&Value::Null, None));
    assert_eq!(second["reasons"][0]["feature"], "instalments_to_income");

    let reported = stdout_text(&run(&["decide", "--policy", &example("policy.toml")], input));
    assert!(
        reported.starts_with(
            "A-17: approved up to 200,000.00 CNY, 9.6 % a year, 24 periods (score 440, band 3)\n"
        )
    );
    assert!(
        reported.contains("line 2: refused (score 305, band 1)\n  reasons: instalments_to_income 0.6 (-50)"),
        "{reported}"
    );
}

#[test]
fn invalid_line_is_reported_and_processing_continues() {
    let input = br#"{"features": {"months_employed": "two", "home": "boat", "late_payments": 1e999}}
nonsense
{"features": {}, "colour": 1}
{"amount": "1.5", "features": {}}

{"home": "own", "late_payments": 0, "months_employed": 3, "instalments_to_income": 0.1}
"#;
    let output = run(&["decide", "--policy", &example("policy.toml"), "--json"], input);
    assert_eq!(code(&output), 1);
    let responses = lines(&stdout_text(&output));
    let error = &responses[0]["error"];
    assert_eq!((&error["line"], &error["field"]), (&json!(1), &json!("months_employed")));
    let more: Vec<&Value> = error["more"].as_array().unwrap().iter().map(|one| &one["field"]).collect();
    assert_eq!(more, ["home", "late_payments", "instalments_to_income"]);
    assert_eq!(error["more"][1]["reason"], "'1e999' is out of range");
    assert_eq!((&responses[1]["error"]["line"], &responses[1]["error"]["field"]), (&json!(2), &json!("")));
    assert_eq!(responses[2]["error"]["field"], "colour");
    assert_eq!(responses[3]["error"]["field"], "amount");
    assert_eq!((responses.len(), &responses[4]["decision"]), (5, &json!("approve")));
}

#[test]
fn stop_file_refers_all_applications_to_manual_review() {
    let directory = tempfile::tempdir().unwrap();
    for name in ["policy.toml", "risk.txt"] {
        std::fs::copy(example(&format!("berka/{name}")), directory.path().join(name)).unwrap();
    }
    let case = br#"{"loan_amount": 50000, "loan_months": 24, "monthly_payment": 2084, "monthly_income": 30000, "payment_to_income": 0.07, "monthly_bills": 4000, "balance_mean": 40000, "balance_least": 12000, "penalty_interest": 0, "days_known": 300, "statement": 0}"#;
    let policy = directory.path().join("policy.toml");
    let decide =
        || lines(&stdout_text(&run(&["decide", "--policy", text(&policy), "--json"], case))).remove(0);
    let (before, cause) = (decide(), json!("stopped"));
    assert_ne!(before["cause"], cause);
    std::fs::write(directory.path().join("STOP"), "").unwrap();
    let stopped = decide();
    assert_eq!((&stopped["decision"], &stopped["cause"]), (&json!("refer"), &cause));
    assert_eq!((&stopped["score"], &stopped["features"]), (&before["score"], &before["features"]));
}

#[test]
fn features_are_read_in_the_specified_encoding() {
    let directory = tempfile::tempdir().unwrap();
    let (model, file) = (example("scorecard.toml"), directory.path().join("applicants.csv"));
    // Windows-1252, with a decimal comma.
    let table = b"name;home;months_employed;instalments_to_income;late_payments\nM\xfcller;rent;12;0,1;0\n";
    std::fs::write(&file, table).unwrap();
    let score = ["model", "score", &model, "--features", text(&file), "--ignore", "name"];
    let output = run(&score, b"");
    let error = stderr_text(&output);
    assert!(code(&output) == 1 && error.contains("not UTF-8") && error.contains("--encoding"), "{error}");

    let output = run(&[&score[..], &["--encoding", "windows-1252"]].concat(), b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    assert!(stdout_text(&output).starts_with("line 2      425 "), "{}", stdout_text(&output));
}

#[test]
fn invalid_files_are_rejected_with_a_remedy() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str, content: &str| {
        let path = directory.path().join(name);
        std::fs::write(&path, content).unwrap();
        text(&path).to_owned()
    };
    let model = example("scorecard.toml");
    let score = |features: &str, more: &[&str]| {
        run(&[&["model", "score", &model, "--features", features][..], more].concat(), b"")
    };
    // The file as a spreadsheet saves it, with additional columns from the bank.
    let table = "\u{feff}id;home;months_employed;instalments_to_income;late_payments\r\n7;rent;12;0.1;0\r\n8;tent;;0.1;0\r\n";
    let applicants = file("applicants.csv", table);
    let output = score(&applicants, &[]);
    assert_eq!(code(&output), 1);
    let reported = "the model has no feature named id; use --ignore 'id' to skip it\n";
    assert!(stderr_text(&output).ends_with(reported), "{}", stderr_text(&output));
    let output = score(&applicants, &["--ignore", "id"]);
    assert_eq!(
        (code(&output), stderr_text(&output).as_str()),
        (1, "line 3: home: 'tent' is not one of own, parents, rent\n")
    );
    assert!(stdout_text(&output).starts_with("line 2      425 "), "{}", stdout_text(&output));

    let output = score(&file("few.csv", "home,late_payments\nown,1\n"), &[]);
    assert!(
        stderr_text(&output).contains(
            "2 columns required by the model are missing (their cells may be empty): instalments_to_income, "
        ),
        "{}",
        stderr_text(&output)
    );

    let model_text = std::fs::read_to_string(example("berka/risk.txt")).unwrap();
    let output = run(&["model", "check", &file("cut.txt", &model_text[..model_text.len() / 2])], b"");
    assert_eq!(code(&output), 1);
    assert!(stderr_text(&output).contains("truncated"), "{}", stderr_text(&output));
    assert_eq!(code(&run(&["model", "check", &example("nothing.txt")], b"")), 3);
    assert_eq!(code(&run(&["decide", "--policy", &example("nothing.toml")], b"")), 3);
    let policy = std::fs::read_to_string(example("policy.toml")).unwrap();
    let output = run(&["decide", "--policy", &file("policy.toml", &policy)], b"");
    assert_eq!(code(&output), 1);
    assert!(stderr_text(&output).contains("model scorecard.toml: "), "{}", stderr_text(&output));
}

/// The loan references its decision, and the same application is disbursed only once.
#[test]
fn approved_loan_is_disbursed_in_the_same_call() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path().join("books");
    let run_ok = |command: &str| {
        let output =
            run(&[&command.split(' ').collect::<Vec<_>>()[..], &["--data", text(&data_dir)]].concat(), b"");
        assert_eq!(code(&output), 0, "{command}: {}", stderr_text(&output));
    };
    run_ok("account open 1001 --currency CNY");
    run_ok(&format!("product {}/../examples/products/consumer-loan.toml", env!("CARGO_MANIFEST_DIR")));
    let policy = example("policy.toml");
    let arguments = ["decide", "--policy", &policy, "--disburse", "102", "--data", text(&data_dir), "--json"];
    assert!(stderr_text(&run(&arguments, b"")).starts_with("fen: the ledger has no business date yet"));
    run_ok("account open 1002 --currency CNY");
    run_ok("loan disburse 1002 30000.00 --product 102 --annual-rate 12 --periods 12 --on 2026-03-02");

    let good =
        r#"{"months_employed": 30, "home": "rent", "instalments_to_income": 0.15, "late_payments": 0}"#;
    let bad = good.replace("0.15", "0.9");
    let case = |id: &str, features: &str| {
        format!(r#"{{"id": "{id}", "account": "1001", "amount": "5000000", "features": {features}}}"#)
    };
    let cases =
        [case("A-17", good), case("A-18", &bad), case("A-17", good), format!(r#"{{"features": {good}}}"#)];
    let output = run(&arguments, cases.join("\n").as_bytes());
    let responses = lines(&stdout_text(&output));
    assert_eq!(responses[0]["paid_out"]["status"], "created", "{}", stdout_text(&output));
    assert_eq!((&responses[1]["decision"], responses[1].get("paid_out")), (&json!("refuse"), None));
    assert_eq!(responses[2]["paid_out"]["status"], "exists");
    assert_eq!((code(&output), &responses[3]["error"]["field"]), (1, &json!("id")));

    let account =
        lines(&stdout_text(&run(&["account", "1001", "--data", text(&data_dir), "--json"], b""))).remove(0);
    assert!(account.to_string().contains("\"5000000\""), "{account}");
    let loan = responses[0]["paid_out"]["loan_id"].as_str().unwrap();
    let loan = lines(&stdout_text(&run(&["loan", loan, "--data", text(&data_dir), "--json"], b""))).remove(0);
    assert_eq!(loan["score"], json!(440));
    let show = ["decision", "show", "A-17", "--data", text(&data_dir), "--json"];
    let recorded = &lines(&stdout_text(&run(&show, b"")))[0];
    assert_eq!(recorded["hash"], responses[0]["hash"]);
    let request = format!("{{\"op\":\"lookup_decisions\",\"ids\":[{}]}}\n", loan["decision"]);
    let found =
        &lines(&stdout_text(&run(&["exec", "--data", text(&data_dir)], request.as_bytes())))[0]["results"][0];
    assert_eq!(found["hash"], responses[0]["hash"], "the loan references the decision");

    let output = run(&["decide", "--policy", &policy, "--disburse", "102"], b"");
    assert_eq!(code(&output), 2);
    let output = run(&["decide", "--policy", &policy, "--disburse", "103", "--data", text(&data_dir)], b"");
    assert_eq!((code(&output), stderr_text(&output).as_str()), (1, "fen: product 103 does not exist\n"));
}

/// An auditor with the features, the policy and the model can reproduce a decision bit for bit.
#[test]
fn recorded_decisions_are_reproducible() {
    let directory = tempfile::tempdir().unwrap();
    for name in ["policy.toml", "scorecard.toml"] {
        std::fs::copy(example(name), directory.path().join(name)).unwrap();
    }
    let (policy, data_dir) = (directory.path().join("policy.toml"), directory.path().join("books"));
    let sandbox = "\n[sandbox]\napprovals = 1\namount = \"9000000\"\n";
    let content = std::fs::read_to_string(&policy).unwrap() + sandbox;
    std::fs::write(&policy, &content).unwrap();
    let call = |command: &[&str], input: &str| {
        let output = run(
            &[command, &["--policy", text(&policy), "--data", text(&data_dir), "--json"]].concat(),
            input.as_bytes(),
        );
        (code(&output), lines(&stdout_text(&output)))
    };
    let case = |id: &str, late: u32| {
        format!(
            r#"{{"id": "{id}", "amount": "5000000", "features": {{"months_employed": 30, "home": "rent", "instalments_to_income": 0.15, "late_payments": {late}}}}}"#
        )
    };
    let cases = [case("A-1", 0), case("A-2", 0), case("A-3", 9)].join("\n");
    let (exit, decided) = call(&["decide"], &cases);
    let reported: Vec<_> =
        decided.iter().map(|one| (&one["decision"], &one["cause"], &one["recorded"])).collect();
    let [approve, refer, reject] = ["approve", "refer", "refuse"].map(|name| json!(name));
    let [score, full, created] = ["score", "sandbox", "created"].map(|name| json!(name));
    assert_eq!(exit, 0, "{decided:?}");
    assert_eq!(
        reported[..2],
        [(&approve, &score, &created), (&refer, &full, &created)],
        "the sandbox allows only one approval"
    );
    assert_ne!(reported[2].0, &approve);
    assert!([refer, reject].contains(reported[2].0));

    let (exit, again) = call(&["decide"], &cases);
    assert_eq!((exit, &again[1]["recorded"]), (0, &json!("exists")), "a retry returns the same decision");
    let (exit, checked) = call(&["decision", "check"], &cases);
    assert_eq!(exit, 0, "{checked:?}");
    assert!(checked.iter().all(|one| one["is_repeated"] == json!(true)), "{checked:?}");

    let (exit, checked) = call(&["decision", "check"], &[case("A-1", 1), case("A-9", 0)].join("\n"));
    let differs: Vec<&str> = checked.iter().map(|one| one["differs"].as_str().unwrap()).collect();
    assert_eq!(exit, 1);
    assert_eq!(differs, ["it was decided from different features", "no decision is recorded for this case"]);
    let (exit, other) = call(&["decide"], &case("A-1", 1));
    assert_eq!((exit, &other[0]["recorded"]), (1, &json!("exists_with_different_decision")));
    std::fs::write(&policy, content.replace("9.6", "9.7")).unwrap();
    let (_, checked) = call(&["decision", "check"], &case("A-1", 0));
    assert_eq!(checked[0]["differs"], "it was decided with a different policy");

    let output = run(&["portfolio", "--data", text(&data_dir), "--json"], b"");
    let portfolio = &lines(&stdout_text(&output))[0];
    let model = &portfolio["models"][0];
    assert_eq!((&model["scale"], &model["months"][0]["approved"]), (&json!("points"), &json!(1)));
    let reported = stdout_text(&run(&["portfolio", "--data", text(&data_dir)], b""));
    assert!(reported.contains("420 to 440") || reported.contains("440 to 460"), "{reported}");
}

/// Facts signed by a data source are used while the customer's consent is valid, and only that source may
/// supply them.
#[test]
fn third_party_data_requires_valid_customer_consent() {
    let directory = tempfile::tempdir().unwrap();
    let (policy, data_dir) = (example("shared/policy.toml"), directory.path().join("books"));
    let cases = std::fs::read_to_string(example("shared/cases.jsonl")).unwrap();
    let options = ["--policy", &policy, "--data", text(&data_dir), "--json"];
    let call = |command: &[&str], input: &str| {
        let output = run(&[command, &options[..]].concat(), input.as_bytes());
        (code(&output), lines(&stdout_text(&output)))
    };
    let (exit, decided) = call(&["decide"], &cases);
    assert_eq!((exit, &decided[0]["score"], &decided[1]["score"]), (0, &json!("380"), &json!("320")));
    let consent = "0192f0a1-0000-7000-8000-000000000001";
    assert_eq!((&decided[0]["shared"][0]["consent"], decided[1].get("shared")), (&json!(consent), None));

    let (exit, reported) =
        call(&["decide"], r#"{"id": "B-3", "features": {"home": "rent", "months_insured": 99}}"#);
    assert_eq!((exit, &reported[0]["error"]["field"]), (1, &json!("months_insured")));
    let (exit, reported) = call(&["decide"], &cases.replace("\"77\"", "\"79\""));
    assert_eq!((exit, &reported[0]["error"]["field"]), (1, &json!("shared[0]")));

    let withdraw = ["decision", "withdraw", consent, "--account", "1001", "--data", text(&data_dir)];
    let output = run(&withdraw, b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let (exit, reported) = call(&["decide"], &cases.replace("B-1", "B-4"));
    assert_eq!((exit, &reported[0]["recorded"]), (1, &json!("consent_withdrawn")));
    let (exit, checked) = call(&["decision", "check"], &cases);
    assert_eq!((exit, &checked[0]["is_repeated"]), (0, &json!(true)), "earlier decisions remain valid");
}
