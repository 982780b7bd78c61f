//! Checks deposit rate letters against the ledger: the interest that a customer calculates from the letter alone
//! must be the interest that day-end pays.

use super::checks::{find_summary_field, parse_minor_units};
use super::steps::Rng;
use crate::{CustomerDocument, DocumentSettings, DocumentSource, Language};
use fen_book::{AccountId, Timestamp};
use fen_connection::Connection;
use fen_ledger::Ledger;
use fen_terms::Day;
use fen_workflows::language::format_day;
use serde_json::{Value, json};

const SAVER_ACCOUNT: AccountId = AccountId::new(1);
const ACCRUAL_DAYS: i64 = 100;

pub(super) fn execute(ledger: &dyn Connection, line: &Value) {
    let reply = ledger.execute_line(&line.to_string()).unwrap();
    assert!(reply.contains("\"created\""), "{line}: {reply}");
}

fn random_tiers(rng: &mut Rng) -> Value {
    let thresholds = ["0.00", "5000.00", "50000.00"].into_iter().take(rng.choose(&[1, 2, 3]));
    thresholds
        .map(|above| json!({"above": above, "annual_rate": rng.choose(&["0.5", "1.25", "2", "3.75"])}))
        .collect()
}

/// Parses a number with up to two decimals, in hundredths.
fn parse_hundredths(text: &str) -> i128 {
    let text = text.replace(',', "");
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    format!("{whole}{fraction:0<2}").parse().unwrap()
}

/// Returns a year's interest on a balance, in ten-thousandths of a minor unit, at the rates that a text states.
fn yearly_interest(rates: &str, balance: i128) -> i128 {
    let tier = |text: &str| {
        let above = text
            .split_once(" above ")
            .map_or(0, |(_, rest)| parse_hundredths(rest.split(' ').next().unwrap()));
        (above, parse_hundredths(text.split(' ').next().unwrap()))
    };
    let (mut interest, mut rest) = (0, balance);
    for (above, rate) in rates.rsplit("; ").map(tier).filter(|(above, _)| balance > *above) {
        if rates.contains("entire balance") {
            return balance * rate;
        }
        interest += (rest - above) * rate;
        rest = above;
    }
    interest
}

/// Returns the interest that a letter promises on a balance for [`ACCRUAL_DAYS`] days, in minor units.
fn promised_interest(letter: &CustomerDocument, from: Day, balance: i128) -> i128 {
    if find_summary_field(letter, "Minimum balance")
        .is_some_and(|minimum| balance < parse_minor_units(minimum))
    {
        return 0;
    }
    let (mut rates, mut total) = ("", 0);
    for day in (0..ACCRUAL_DAYS).map(|offset| from.plus_days(offset).unwrap()) {
        let start = format!("From {} on", format_day(Language::English, day));
        if let Some(sentence) = letter
            .opening_paragraphs
            .iter()
            .chain(&letter.closing_paragraphs)
            .find(|text| text.starts_with(&start))
        {
            rates = sentence.split_once(" earns ").unwrap().1;
        }
        total += yearly_interest(rates, balance);
    }
    total / (365 * 10_000)
}

fn check_deposit_rate_notice(seed: u64) {
    let rng = &mut Rng(seed);
    let opened_on = Day::parse("2026-01-01").unwrap().plus_days(rng.between(0, 200)).unwrap();
    let changed_on = opened_on.plus_days(rng.between(1, ACCRUAL_DAYS)).unwrap().to_string();
    let mut product = json!({"op": "put_deposit_product", "id": "301", "ledger": 156, "day_count": "act/365",
        "posting": {"every": "year"}, "tiers": random_tiers(rng), "tier_rule": rng.choose(&["by_parts", "whole_balance"])});
    if rng.one_in(2) {
        product["changes"] = json!([{"on": changed_on, "tiers": random_tiers(rng)}]);
    }
    if rng.one_in(2) {
        product["introductory"] = json!({"months": rng.between(1, 2), "tiers": random_tiers(rng)});
    }
    let balance = i128::from(rng.choose(&[300_000, 500_000, 2_000_000, 9_000_000]));
    if rng.one_in(2) {
        // The balance just reaches the minimum or just misses it, so an error of one minor unit changes the interest.
        let minimum = balance + rng.choose(&[0, 1]);
        let amount = format!("{}.{:02}", minimum / 100, minimum % 100);
        product["minimum"] = json!({"amount": amount, "by": rng.choose(&["day", "average"])});
    }
    let ledger = Ledger::in_memory(Timestamp::new(1_700_000_000_000_000_000));
    let accounts = [1, 2].map(|id| json!({"id": id, "ledger": 156, "code": id}));
    let credit = json!({"id": 9, "debit_account_id": 2, "credit_account_id": 1, "amount": balance.to_string(),
        "ledger": 156, "code": 1});
    for line in [
        &json!({"op": "create_accounts", "events": accounts}),
        &product,
        &json!({"op": "open_deposit", "account_id": 1, "product_id": 301, "effective_on": opened_on.to_string()}),
        &json!({"op": "create_transfers", "events": [credit]}),
    ] {
        execute(&ledger, line);
    }
    let settings = &DocumentSettings::default();
    let source = DocumentSource {
        connection: &ledger,
        customers: None,
        payment_files_dir: None,
        settings,
        language: Language::English,
    };
    let letter = source.build_deposit_rate_notice(SAVER_ACCOUNT, None).unwrap();
    ledger.close_day(opened_on.plus_days(ACCRUAL_DAYS - 1).unwrap()).unwrap();
    let deposit = fen_workflows::agreement::latest_deposit(&ledger, SAVER_ACCOUNT).unwrap().unwrap();
    let (earned, promised) =
        (deposit.interest.0 + deposit.accrued.0, promised_interest(&letter, opened_on, balance));
    assert!((earned - promised).abs() <= 1, "seed {seed}: earned {earned}, promised {promised}: {letter:?}");
}

#[test]
fn deposit_earns_what_its_rate_letter_states() {
    super::check_seeds(0..24, check_deposit_rate_notice);
}
