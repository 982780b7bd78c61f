//! Compares work lists and portfolio reports with a naive calculation over a random history, on one book and
//! on the two halves of a split. `FEN_REPORT_SEEDS` sets the number of histories.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod bank;
mod naive;

use bank::{Bank, query};
use fen_book::home::{SLOTS, ShardSplitSide, Slots};
use fen_ledger::LoanNumber;
use fen_terms::Day;
use naive::{
    ExpectedLoan, MonthEndLoans, ReportSums, add_expected_month_figures, add_to_report_sum,
    capture_month_end_loans,
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// One of the bank's own accounts, which every shard has.
const SPENDING_CONTRA_ACCOUNT: &str = "0xffffffffffffffff0000000000000001";

fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

/// Returns a bank on 1 January 2026. Loans of product 1 keep their state in a compact record. Those of
/// product 2 have a late fee, so their state is recomputed from their events.
fn open_bank() -> Bank {
    let mut bank = Bank::new();
    let product = |id: u32, fees: Value| {
        json!({"op": "put_product", "id": id, "ledger": 156, "period": {"unit": "month", "every": 1},
            "amortisation": "equal_principal", "penalty_multiple": if id == 3 { "0" } else { "1.5" }, "fees": fees})
    };
    let late_fee = json!({"late": {"amount": "500", "after_days": 5}});
    let market = json!({"op": "create_accounts", "events": [{"id": SPENDING_CONTRA_ACCOUNT, "ledger": 156, "code": 1}]});
    for line in [product(1, Value::Null), product(2, late_fee), product(3, Value::Null), market] {
        assert_eq!(bank.run(&line), "created", "{line}");
    }
    bank.close_days_through(day("2025-12-31"));
    bank
}

struct RandomLoanHistory {
    rng: u64,
    last_id: u64,
    today: Day,
    /// One book, followed after the split by its two halves.
    banks: Vec<Bank>,
    expected_loans: BTreeMap<u128, ExpectedLoan>,
    repayments: Vec<(u64, u64)>,
    applied_op_names: BTreeSet<String>,
}

impl RandomLoanHistory {
    fn random_below(&mut self, bound: u64) -> u64 {
        self.rng = self.rng.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.rng >> 33) % bound
    }

    fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Sends a line to all books. The half that does not serve its account rejects it.
    fn send(&mut self, line: &Value) -> bool {
        let statuses: Vec<&str> = self.banks.iter_mut().map(|bank| bank.run(line)).collect();
        if statuses[0] == "created" {
            self.applied_op_names.insert(line["op"].as_str().unwrap().to_owned());
        }
        statuses[0] == "created"
    }

    /// Lends to a new customer. The loan has the number of their account.
    fn disburse_to_new_customer(&mut self) {
        let (loan, id) = (u64::try_from(self.expected_loans.len()).unwrap() + 1, self.new_id());
        let (amount, is_takings) = (100_000 + self.random_below(900_000), loan % 6 == 0);
        let flags: &[&str] = if is_takings { &["debits_must_not_exceed_credits"] } else { &[] };
        self.send(&json!({"op": "create_accounts", "events": [{"id": loan, "ledger": 156, "code": 1, "flags": flags}]}));
        let line = if is_takings {
            json!({"op": "disburse_takings_loan", "account_id": loan, "loan_id": loan, "product_id": 1,
                "amount": amount, "fee": amount / 10, "share": "15", "minimum_divisor": 6, "period_days": 30,
                "final_on": self.today.plus_days(200).unwrap().to_string()})
        } else {
            json!({"op": "disburse", "id": id, "loan_id": loan, "account_id": loan, "amount": amount,
                "product_id": 1 + self.random_below(2), "annual_rate": "18", "periods": 2 + self.random_below(7)})
        };
        assert!(self.send(&line), "{line}");
        if is_takings {
            // What the borrower keeps pays the first minimums.
            let (id, spent) = (self.new_id(), amount / (1 + self.random_below(2)));
            self.send(&json!({"op": "create_transfers", "events": [{"id": id, "debit_account_id": loan,
                "credit_account_id": SPENDING_CONTRA_ACCOUNT, "amount": spent, "ledger": 156, "code": 1}]}));
        }
        let known = ExpectedLoan {
            drawn_on: self.today,
            sold_on: None,
            officer: String::new(),
            branch: String::new(),
        };
        self.expected_loans.insert(loan.into(), known);
    }

    fn assign_officer_and_branch(&mut self, loan: u64) {
        let (officer, branch) =
            (format!("officer {}", self.random_below(3)), format!("branch {}", self.random_below(2)));
        self.send(&json!({"op": "assign_loan", "account_id": loan, "loan_id": loan, "officer": officer, "branch": branch}));
        let known = self.expected_loans.get_mut(&u128::from(loan)).unwrap();
        (known.officer, known.branch) = (officer, branch);
    }

    fn send_random_event(&mut self) {
        let (loan, id) =
            (1 + self.random_below(u64::try_from(self.expected_loans.len()).unwrap()), self.new_id());
        let book = &self.banks[0].book;
        let payoff =
            book.loans().view(LoanNumber(loan.into()), book.accounts()).map_or(0, |view| view.payoff.get());
        let mut line = json!({"id": id, "loan_id": loan});
        let (op, fields) = match self.random_below(40) {
            0..=9 => return self.assign_officer_and_branch(loan),
            10..=19 => ("repay", json!({"amount": "due"})),
            20..=24 => ("repay", json!({"amount": 1 + self.random_below(150_000)})),
            25..=27 => {
                let backdated = self.today.plus_days(-i64::try_from(self.random_below(40)).unwrap()).unwrap();
                ("repay", json!({"amount": 20_000, "effective_on": backdated.to_string()}))
            }
            28..=30 => ("prepay", json!({"amount": payoff.to_string()})),
            31..=33 => {
                let Some((event, loan)) = self.repayments.pop() else { return };
                ("reverse", json!({"event_id": event, "loan_id": loan}))
            }
            34..=36 => (
                "reschedule",
                json!({"first_due_on": self.today.plus_days(25).unwrap().to_string(), "periods": 4}),
            ),
            37 => ("write_off", json!({})),
            38 => ("sell", json!({"owner": 9})),
            _ => ("charge", json!({"kind": "fee", "amount": 700})),
        };
        line["op"] = json!(op);
        line.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        let has_left = self.expected_loans[&u128::from(loan)].sold_on.is_some();
        if has_left || !self.send(&line) {
            return;
        }
        if op == "sell" {
            self.expected_loans.get_mut(&u128::from(loan)).unwrap().sold_on = Some(self.today);
            self.repayments.retain(|(_, repaid)| *repaid != loan);
        } else if op == "repay" || op == "prepay" {
            self.repayments.push((id, loan));
        }
    }

    fn close_days_through(&mut self, through: Day) {
        for bank in &mut self.banks {
            bank.close_days_through(through);
        }
        self.today = through.plus_days(1).unwrap();
    }

    fn split(&mut self) {
        let [mut staying, mut moving] = [Slots::NONE; 2];
        for slot in 0..SLOTS {
            if slot % 2 == 0 { staying.add(slot) } else { moving.add(slot) }
        }
        for (side, served) in [(ShardSplitSide::Parent, staying), (ShardSplitSide::Child, moving)] {
            let mut half = self.banks[0].restore_from_checkpoint();
            half.book.split_loans(&moving, side);
            half.book.set_visible_and_owned_slots(&served, &served);
            self.banks.push(half);
        }
    }

    /// Returns the ways to query the bank: as one book and, after the split, as two shards.
    fn shard_layouts(&self) -> impl Iterator<Item = &[Bank]> {
        [&self.banks[..1], &self.banks[1..]].into_iter().filter(|shards| !shards.is_empty())
    }
}

/// Returns the figures of all three reports, with the keys of [`add_expected_month_figures`].
fn reported_sums(shards: &[Bank], by: &str) -> ReportSums {
    let mut sums = ReportSums::new();
    let reports = [
        (
            "quality",
            "get_portfolio_quality",
            "loans principal par_30 par_90 restructured due collected disbursed written_off",
        ),
        ("roll", "get_roll_rates", "loans principal"),
        ("vintage", "get_vintage_curves", "loans disbursed principal par_30 par_90 written_off"),
    ];
    for (report, op, names) in reports {
        for row in query(shards, &json!({"op": op, "by": by, "months": 99}))["rows"].as_array().unwrap() {
            let keys = ["group", "from", "to", "vintage"].into_iter().filter_map(|name| row[name].as_str());
            let (month, keys) =
                (row["month_end"].as_str().unwrap_or("now"), keys.collect::<Vec<_>>().join(" "));
            for name in names.split(' ') {
                let amount = row[name].to_string().trim_matches('"').parse().unwrap();
                add_to_report_sum(&mut sums, format!("{report} {month} {keys} {name}"), amount);
            }
        }
    }
    sums
}

fn assert_sums_equal(actual: &ReportSums, expected: &ReportSums, context: &str) {
    let keys: BTreeSet<&String> = actual.keys().chain(expected.keys()).collect();
    let differences = keys.into_iter().map(|key| (key, actual.get(key), expected.get(key)));
    let differences: Vec<_> =
        differences.filter(|(_, actual, expected)| actual != expected).take(8).collect();
    assert!(differences.is_empty(), "{context}: (key, reported, expected): {differences:#?}");
}

/// Pages through a work list, and compares it with the loans that the views show as overdue.
fn assert_work_list(shards: &[Bank], loans: &MonthEndLoans, (sort, branch): (&str, Option<&str>)) {
    let overdue = loans.iter().filter(|(_, loan)| loan.is_open() && loan.days_past_due > 0);
    let mut expected: Vec<_> =
        overdue.filter(|(_, loan)| branch.is_none_or(|name| loan.branch == name)).collect();
    expected.sort_by_key(|(id, loan)| {
        (if sort == "days" { -i128::from(loan.days_past_due) } else { -loan.principal }, **id)
    });
    let expected: Vec<String> = expected
        .iter()
        .map(|(id, loan)| format!("\"{id}\" {} \"{}\"", loan.days_past_due, loan.overdue))
        .collect();
    let (mut listed, mut after) = (Vec::new(), Value::Null);
    loop {
        let page = query(
            shards,
            &json!({"op": "get_work_list", "sort": sort, "branch": branch, "limit": 3, "after": after}),
        );
        assert_eq!(page["total"], expected.len());
        let cases = page["loans"].as_array().unwrap().iter();
        listed.extend(
            cases.map(|case| format!("{} {} {}", case["loan_id"], case["days_past_due"], case["overdue"])),
        );
        after = page["next"].clone();
        if after.is_null() {
            return assert_eq!(listed, expected, "by {sort}");
        }
    }
}

fn check_random_history(seed: u64) -> BTreeSet<String> {
    let mut history = RandomLoanHistory {
        rng: seed,
        last_id: 1_000,
        today: day("2026-01-01"),
        banks: vec![open_bank()],
        expected_loans: BTreeMap::new(),
        repayments: Vec::new(),
        applied_op_names: BTreeSet::new(),
    };
    let mut expected: BTreeMap<&str, ReportSums> =
        ["total", "product", "officer", "branch"].map(|by| (by, ReportSums::new())).into();
    let mut previous = MonthEndLoans::new();
    for month in 0..10 {
        let first = history.today;
        let last = first.plus_months(1).unwrap().plus_days(-1).unwrap();
        for _ in 0..3 {
            history.disburse_to_new_customer();
            for _ in 0..3 + month {
                history.send_random_event();
            }
            let days = i64::try_from(history.random_below(9)).unwrap();
            history.close_days_through(history.today.plus_days(days).unwrap());
        }
        let (now, yesterday) = (
            capture_month_end_loans(&history.banks[0].book, &history.expected_loans),
            history.today.plus_days(-1).unwrap(),
        );
        let by = ["total", "product", "officer", "branch"][usize::try_from(month % 4).unwrap()];
        let mut to_date = expected[by].clone();
        add_expected_month_figures(&mut to_date, by, (&previous, &now), ("now", (first, yesterday)));
        for shards in history.shard_layouts() {
            assert_sums_equal(
                &reported_sums(shards, by),
                &to_date,
                &format!("seed {seed}, {first}, {} shards", shards.len()),
            );
            assert_work_list(
                shards,
                &now,
                if month % 2 == 0 { ("days", None) } else { ("amount", Some("branch 0")) },
            );
        }
        history.close_days_through(last);
        let current = capture_month_end_loans(&history.banks[0].book, &history.expected_loans);
        for (by, sums) in &mut expected {
            add_expected_month_figures(sums, by, (&previous, &current), (&last.to_string(), (first, last)));
        }
        previous = current;
        history.banks[0] = history.banks[0].restore_from_checkpoint();
        if month == 4 {
            history.split();
        }
    }
    for (by, sums) in &expected {
        for shards in history.shard_layouts() {
            let mut closed = reported_sums(shards, by);
            closed.retain(|key, _| !key.contains(" now "));
            assert_sums_equal(&closed, sums, &format!("seed {seed}, by {by}, {} shards", shards.len()));
        }
    }
    assert!(expected["total"].keys().any(|key| key.ends_with("par_90")), "seed {seed} has no old arrears");
    history.applied_op_names
}

#[test]
fn reports_match_a_naive_calculation() {
    let seeds = std::env::var("FEN_REPORT_SEEDS").map_or(2, |count| count.parse().unwrap());
    let applied: BTreeSet<String> = (1..=seeds).flat_map(check_random_history).collect();
    for op in ["repay", "prepay", "reverse", "reschedule", "write_off", "sell", "assign_loan"] {
        assert!(applied.contains(op), "no history applied {op}");
    }
}

/// Ninety month-ends of 200 loans exceed one chunk of day-end, so it pauses in the middle of a month-end.
#[test]
fn events_during_a_paused_day_end_do_not_change_the_month_end_report() {
    let mut bank = open_bank();
    bank.run(&json!({"op": "create_accounts", "events": [{"id": 1, "ledger": 156, "code": 1}]}));
    let disburse = |loan: u32| {
        json!({"op": "disburse", "id": loan, "loan_id": loan, "account_id": 1, "amount": 90_000, "product_id": 3,
            "annual_rate": "0", "periods": 2})
    };
    for loan in 1..=200 {
        assert_eq!(bank.run(&disburse(loan)), "created");
    }
    assert_eq!(bank.run(&json!({"op": "write_off", "id": 1_198, "loan_id": 198})), "created");
    let through = day("2033-06-30");
    let paused = bank.run_day_end_chunk(through);
    assert!(!paused.is_done);
    let month_end = Day::from_number(paused.business_date.get() - 1).unwrap();
    let request = json!({"op": "get_portfolio_quality", "as_of": month_end.to_string(), "by": "officer"});
    let rows = |bank: &Bank| query(std::slice::from_ref(bank), &request)["rows"].clone();
    let at_pause = rows(&bank);
    assert_eq!((&at_pause[0]["loans"], &at_pause[0]["par_90"]), (&json!(199), &json!("17910000")));
    // The pass has measured loan 1, and has not reached the others.
    for line in [
        json!({"op": "repay", "id": 2_000, "loan_id": 1, "amount": 100}),
        json!({"op": "repay", "id": 2_001, "loan_id": 200, "amount": 90_000}),
        json!({"op": "reverse", "id": 2_002, "loan_id": 198, "event_id": 1_198}),
        json!({"op": "assign_loan", "account_id": 1, "loan_id": 199, "officer": "anna"}),
        disburse(201),
    ] {
        assert_eq!(bank.run(&line), "created", "{line}");
    }
    let mut bank = bank.restore_from_checkpoint();
    assert_eq!(rows(&bank), at_pause);
    bank.close_days_through(through);
    assert_eq!(rows(&bank), at_pause);
    let next = month_end.plus_days(1).unwrap().plus_months(1).unwrap().plus_days(-1).unwrap();
    let next = query(&[bank], &json!({"op": "get_portfolio_quality", "as_of": next.to_string()}));
    let flows = ["collected", "disbursed", "written_off"].map(|name| next["rows"][0][name].clone());
    assert_eq!(flows, ["90100", "90000", "-90000"]);
}
