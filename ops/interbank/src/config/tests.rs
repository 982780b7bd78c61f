//! Tests of the settings that have no default.

use super::{InterbankConfig, Safeguards};
use crate::error::InterbankError;
use std::path::Path;

fn load_file(text: &str) -> Result<Safeguards, InterbankError> {
    Ok(InterbankConfig::parse(text, Path::new(".")).unwrap().load_payment_rules()?.safeguards)
}

fn load(settings: &str) -> Result<Safeguards, InterbankError> {
    load_file(&format!(
        "cluster = []\nstate = 's'\nscheme = 'sepa-instant'\nbank = 'COBADEFF'\nclearing_house = 'CLRHDEFF'
        transport = {{}}\naccounts = {{ settlement = 1, in_doubt = 2, suspense = 3 }}\n{settings}"
    ))
}

#[test]
fn error_names_exactly_the_missing_settings() {
    let keys = ["position_limit", "approve_above", "screening"];
    for present in 0..7 {
        let is_present = |index: usize| (present >> index) & 1 == 1;
        let lines: Vec<_> = (0..3)
            .filter(|index| is_present(*index))
            .map(|index| format!("{} = 'off'", keys[index]))
            .collect();
        let error = load(&lines.join("\n")).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        for (index, key) in keys.iter().enumerate() {
            assert_eq!(
                error.to_string().contains(&format!("{key} = \"off\"")),
                !is_present(index),
                "{error}"
            );
        }
    }
}

#[test]
fn only_the_word_off_turns_a_safeguard_off() {
    let summary = |on: Safeguards| (on.position_limit, on.approval_threshold, on.screening.is_some());
    let off = "position_limit = 'off'\napprove_above = 'off'\nscreening = 'off'";
    assert_eq!(summary(load(off).unwrap()), (None, None, false));
    let on = load("position_limit = '0.00'\napprove_above = '12.50'\n[screening]").unwrap();
    assert_eq!(summary(on), (Some(0), Some(1_250), true));
    for (key, value) in [
        ("position_limit", "''"),
        ("position_limit", "'-1.00'"),
        ("approve_above", "'none'"),
        ("screening", "'on'"),
        ("screening", "false"),
        ("screening", "{ required_list = [] }"),
    ] {
        let error = load(&off.replace(&format!("{key} = 'off'"), &format!("{key} = {value}"))).unwrap_err();
        assert!(error.to_string().starts_with(key), "{error}");
    }
}

#[test]
fn safeguards_are_optional_only_if_both_the_ledger_and_the_scheme_are_for_trials() {
    let trial = "cluster = ['127.0.0.1:7001']\nstate = 's'\nscheme = 'batch'\nbank = 'FENBDEFFXXX'
        clearing_house = 'CLRHDEFFXXX'\ntransport = {}\naccounts = { settlement = 1, in_doubt = 2, suspense = 3 }\n";
    let on = load_file(&format!("{trial}approve_above = '5.00'")).unwrap();
    assert_eq!((on.position_limit, on.approval_threshold, on.screening.is_some()), (None, Some(500), false));
    for (from, to) in [
        ("FENB", "COBA"),
        ("CLRH", "MARK"),
        ("7001'", "7001', '10.0.0.1:7001'"),
        ("state =", "certificates = 'c'\nstate ="),
    ] {
        assert!(load_file(&trial.replace(from, to)).unwrap_err().to_string().contains("no default"), "{to}");
    }
}

#[test]
fn example_turns_every_safeguard_on() {
    let on = load_file(include_str!("../../../examples/interbank.toml")).unwrap();
    assert!(on.position_limit.is_some() && on.approval_threshold.is_some() && on.screening.is_some());
}
