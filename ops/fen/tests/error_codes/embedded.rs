//! Runs a day of staff commands on two embedded ledgers, one with messages and one with their ids.

use super::{CODES_AS_MESSAGES_ENV, parse_error_object};
use crate::fen::{code, fen, stderr_text, stdout_text};
use serde_json::Value;
use std::path::Path;
use std::process::Output;

const PAYMENT_CSV_HEADER: &str = "id,act,debit_account,credit_account,amount,currency\n";

/// The payment files: the name and the rows.
const PAYMENT_FILES: [(&str, &str); 4] = [
    ("valid.csv", "a,transfer,1001,1002,10.00,CNY\nb,transfer,1001,1002,20.00,CNY\n"),
    (
        "mixed.csv",
        "c,transfer,1001,1002,3.00,CNY\nd,transfer,1002,1001,9000.00,CNY\ne,transfer,1001,9,1.00,CNY\n",
    ),
    ("invalid.csv", "f,transfer,1001,1002,many,CNY\n"),
    ("empty.csv", ""),
];

/// The commands, each with whether it succeeds.
const COMMANDS: [(&str, bool); 25] = [
    ("account open 1 --currency CNY --bank --code 1001", true),
    ("account open 1001 --currency CNY", true),
    ("account open 1002 --currency CNY", true),
    ("account open 1002 --currency EUR", false),
    ("product product.toml", true),
    ("loan disburse 1001 1200.00 --product 102 --annual-rate 12 --periods 3 --on 2026-03-02 --loan 5", true),
    ("loan disburse 1001 1200.00 --product 999 --annual-rate 12 --periods 3 --loan 6", false),
    ("loan repay 5 100.00", true),
    ("loan repay 6 100.00", false),
    ("pay 1 1001 1000.00 --id 7", true),
    ("pay 1 1001 1000.00 --id 7", true),
    ("pay 1 1001 999.00 --id 7", false),
    ("pay 1002 1001 5.00", false),
    ("pay 1002 1001 5.00 --json", false),
    ("pay 1001 1002 5,00", false),
    ("pay 1001 9 5.00 --json", false),
    ("reserve 1001 1002 5.00 --id 8", true),
    ("hold place 1001 --reference 5 6.00", true),
    ("batch submit valid.csv --json", true),
    ("batch submit mixed.csv --json", false),
    ("batch submit invalid.csv --json", false),
    ("batch submit empty.csv", false),
    ("statement 9", false),
    ("account 1001 --json", true),
    ("account 1002 --json", true),
];

/// The JSON fields that state an outcome. The others include messages, timestamps and generated ids.
const OUTCOME_FIELDS: [&str; 7] =
    ["code", "status", "state", "debits_posted", "credits_posted", "debits_pending", "credits_pending"];

fn collect_outcomes(value: &Value, found: &mut Vec<String>) {
    for (name, value) in value.as_object().into_iter().flatten() {
        if OUTCOME_FIELDS.contains(&name.as_str()) {
            found.push(format!("{name}={value}"));
        } else {
            collect_outcomes(value, found);
        }
    }
    for value in value.as_array().into_iter().flatten() {
        collect_outcomes(value, found);
    }
}

/// Returns the exit code, and the outcomes in the JSON output.
fn exit_code_and_outcomes(output: &Output) -> (i32, Vec<String>) {
    let (text, mut found) = (stdout_text(output), Vec::new());
    for value in serde_json::Deserializer::from_str(&text).into_iter::<Value>().map_while(Result::ok) {
        collect_outcomes(&value, &mut found);
    }
    (code(output), found)
}

fn run_all(variables: &[(&str, &str)]) -> Vec<Output> {
    let directory = tempfile::tempdir().unwrap();
    let product = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/products/consumer-loan.toml");
    std::fs::copy(product, directory.path().join("product.toml")).unwrap();
    for (name, rows) in PAYMENT_FILES {
        std::fs::write(directory.path().join(name), format!("{PAYMENT_CSV_HEADER}{rows}")).unwrap();
    }
    let run = |(command, _): &(&str, bool)| {
        let arguments: Vec<&str> = command.split(' ').chain(["--data", "books"]).collect();
        fen(&arguments).envs(variables.iter().copied()).current_dir(directory.path()).output().unwrap()
    };
    COMMANDS.iter().map(run).collect()
}

#[test]
fn staff_command_outcomes_do_not_depend_on_message_text() {
    let (with_messages, with_ids) = (run_all(&[]), run_all(&CODES_AS_MESSAGES_ENV));
    for (((command, succeeds), normal), replaced) in COMMANDS.iter().zip(&with_messages).zip(&with_ids) {
        assert_eq!(
            normal.status.success(),
            *succeeds,
            "{command}: {}{}",
            stdout_text(normal),
            stderr_text(normal)
        );
        assert_eq!(
            exit_code_and_outcomes(normal),
            exit_code_and_outcomes(replaced),
            "{command}: {}",
            stderr_text(replaced)
        );
    }
    let opened = stdout_text(&with_ids[0]);
    assert!(opened.contains("cli-account-"), "the messages were not replaced: {opened}");
    // Both payments of the valid file and one of the mixed file have arrived.
    let (_, payee) = exit_code_and_outcomes(with_ids.last().unwrap());
    assert!(payee.iter().any(|field| field.replace('"', "") == "credits_posted=3300"), "{payee:?}");
}

/// Commands that exit with 1, each with the `code` and the `status` of its JSON error.
const JSON_ERRORS: [(&str, &str, Option<&str>); 10] = [
    ("pay 1001 1002 5.00", "rejected", Some("exceeds_credits")),
    ("account open 1002 --currency EUR", "rejected", Some("exists_with_different_ledger")),
    ("pay 1001 9 5.00", "not_found", None),
    ("account 9", "not_found", None),
    ("loan 9", "not_found", None),
    ("takings show 9", "not_found", None),
    ("document schedule 9", "not_found", None),
    ("product show 9", "not_found", None),
    ("batch status unknown", "not_found", None),
    ("deposit open 1001 --product 9", "not_found", Some("product_not_found")),
];

#[test]
fn json_errors_distinguish_rejections_and_missing_records() {
    let directory = tempfile::tempdir().unwrap();
    let run = |command: &str, language: &str| {
        let arguments: Vec<&str> = command.split(' ').chain(["--json", "--data", "books"]).collect();
        let variables = [("FEN_JSON_ERRORS", "1"), ("FEN_LANG", language)];
        fen(&arguments).envs(variables).current_dir(directory.path()).output().unwrap()
    };
    for command in ["account open 1001 --currency CNY", "account open 1002 --currency CNY"] {
        assert_eq!(code(&run(command, "en")), 0, "{command}");
    }
    for language in ["en", "zh"] {
        for (command, error_code, status) in JSON_ERRORS {
            let output = run(command, language);
            let error = parse_error_object(&stderr_text(&output));
            assert_eq!(
                (code(&output), error["code"].as_str(), error["status"].as_str()),
                (1, Some(error_code), status),
                "{command}: {error}"
            );
        }
    }
}
