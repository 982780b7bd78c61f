//! Replays loan scenarios published by other engines. Each has terms, events and the expected instalment tables,
//! which must match to the cent. Each file in `tests/published_scenarios` is one scenario. Set `FEN_SCENARIOS=DIR`
//! to read another directory.
//!
//! Known Fineract behaviours that Fen does not follow: a rate takes effect the day before its stated date; a
//! re-aged loan's arrears are merged into its new instalments; amounts overdue beyond the last open
//! instalment are added to that instalment. Fineract applies a new flat rate to a whole instalment, so here that change
//! is dated on the first day of the instalment's period.
//!
//! Table row format: n, due date, principal, interest, fees, penalties | due, paid, paid early, paid late,
//! outstanding.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::Behaviour;
use fen_book::loan::allocation::{Allocation, AllocationTarget, Direction, InAdvance};
use fen_book::loan::contract::{Contract, DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use fen_book::loan::event::{ChargeKind, Event, EventKind};
use fen_book::loan::fees::Fees;
use fen_book::loan::lifecycle::LoanLifecycle;
use fen_book::loan::money::Money;
use fen_terms::{
    Accrual, Amortisation, Day, DayCount, FlatBase, Grace, InterestMethod, LaterDraws, Percent, Period,
    PeriodUnit, Rate, Rounding, RoundingMode, Terms, Timing,
};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;

struct Scenario {
    contract: Contract,
    events: Vec<Event>,
}

fn fields<'a>(tokens: &[&'a str]) -> BTreeMap<&'a str, &'a str> {
    tokens.iter().filter_map(|token| token.split_once('=')).collect()
}

fn day(text: &str) -> Day {
    Day::parse(text).unwrap_or_else(|| panic!("{text} is not a valid date"))
}

fn money(text: &str) -> Money {
    let money = fen_terms::Money::parse(text, 2).unwrap_or_else(|| panic!("{text} is not an amount"));
    Money::new(i128::try_from(money.get()).unwrap())
}

fn terms(tokens: &[&str]) -> Terms {
    let params = fields(tokens);
    let number = |name: &str| params.get(name).map_or(0, |text| text.parse::<u16>().unwrap());
    Terms {
        principal: fen_terms::Money::ZERO,
        rate: match params.get("daily_rate") {
            Some(text) => Rate::daily(Percent::parse(text).unwrap()),
            None => Rate::annual(Percent::parse(params["rate"]).unwrap()),
        },
        timing: Timing::Regular {
            periods: number("periods"),
            period: Period { unit: PeriodUnit::from_name(params["unit"]).unwrap(), every: number("every") },
            first_due_on: params.get("first_due_on").map(|text| day(text)),
        },
        amortisation: Amortisation::from_name(params["amortisation"]).unwrap(),
        interest: InterestMethod::from_name(params["interest"]).unwrap(),
        accrual: Accrual::from_name(params["accrual"]).unwrap(),
        day_count: DayCount::from_name(params["day_count"]).unwrap(),
        disbursed_on: Day::MIN,
        rounding: Rounding {
            mode: RoundingMode::from_name(params["mode"]).unwrap(),
            to: fen_terms::Money::new(1),
            instalment_to: params.get("instalment_to").map(|text| fen_terms::Money::parse(text, 2).unwrap()),
        },
        down_payment: params.get("down_payment").map(|text| Percent::parse(text).unwrap()),
        flat_base: params
            .get("flat_base")
            .map_or(FlatBase::Financed, |name| FlatBase::from_name(name).unwrap()),
        grace: Grace {
            principal: number("grace_principal"),
            interest: number("grace_interest"),
            interest_free: number("interest_free"),
        },
        disbursements: Vec::new(),
        later_draws: params
            .get("later_draws")
            .map_or(LaterDraws::RemainingTerm, |name| LaterDraws::from_name(name).unwrap()),
        fees: Vec::new(),
    }
}

fn in_advance(name: &str) -> InAdvance {
    InAdvance::from_name(name).unwrap_or_else(|| panic!("{name} is not a rule"))
}

impl Scenario {
    fn new(terms: Terms) -> Self {
        let contract = Contract {
            terms,
            allocation: Allocation::default(),
            in_advance: InAdvance::NextInstalments,
            prepayment: Prepayment::KeepInstalments,
            interest_on: InterestOn::Schedule,
            settlement_day: SettlementDay::Free,
            down_payment_from: DownPaymentFrom::Repayment,
            penalty_multiple: None,
            fees: Fees::default(),
            holidays: None,
            subsidy: None,
            subsidy_room: Money::ZERO,
            behaviour: Behaviour::NEWEST,
        };
        Self { contract, events: Vec::new() }
    }

    /// Applies one line of a scenario.
    fn apply_line(&mut self, tokens: &[&str]) {
        match tokens[0] {
            "allocation" => {
                let direction = Direction::from_name(tokens[1]).unwrap();
                let order: Vec<AllocationTarget> =
                    tokens[2..].iter().map(|name| AllocationTarget::from_name(name).unwrap()).collect();
                self.contract.allocation = Allocation::new(&order, direction).unwrap();
            }
            "in_advance" => self.contract.in_advance = in_advance(tokens[1]),
            "interest_on" => self.contract.interest_on = InterestOn::from_name(tokens[1]).unwrap(),
            "prepayment" => self.contract.prepayment = Prepayment::from_name(tokens[1]).unwrap(),
            "settlement_day" => {
                self.contract.settlement_day = match tokens.get(1) {
                    Some(_) => SettlementDay::BearsToNextDueDay,
                    None => SettlementDay::BearsInterest,
                }
            }
            "penalty_multiple" => self.contract.penalty_multiple = Percent::parse(tokens[1]),
            "reverse" => {
                let id: u128 = tokens[1].parse().unwrap();
                self.events.retain(|event| event.id != id);
            }
            on => self.parse_and_add_event(day(on), &tokens[1..]),
        }
    }

    fn parse_and_add_event(&mut self, on: Day, tokens: &[&str]) {
        let params = fields(tokens);
        let kind = match tokens[0] {
            "disburse" => EventKind::Disburse { amount: money(tokens[1]) },
            "repay" => EventKind::Repay {
                amount: money(tokens[1]),
                in_advance: params.get("in_advance").map(|name| in_advance(name)),
            },
            "prepay" if tokens[1] == "all" => {
                let life = LoanLifecycle::fold(&self.contract, &self.events, on).unwrap();
                EventKind::Prepay { amount: life.payoff(on) }
            }
            "prepay" => EventKind::Prepay { amount: money(tokens[1]) },
            "charge" => EventKind::Charge {
                kind: if tokens[1] == "fee" { ChargeKind::Fee } else { ChargeKind::Penalty },
                amount: money(tokens[2]),
                due_on: day(params["due"]),
            },
            "waive" => EventKind::Waive { charge: tokens[1].parse().unwrap() },
            "chargeback" => EventKind::Chargeback { amount: money(tokens[1]) },
            "refund" => EventKind::Refund { amount: money(tokens[1]) },
            "shift" => EventKind::ShiftDueDate { from: day(tokens[1]), to: day(tokens[2]) },
            "rate" => EventKind::ChangeRate { rate: Percent::parse(tokens[1]).unwrap() },
            "periods" => EventKind::ChangePeriods { periods: tokens[1].parse().unwrap() },
            "restructure" => EventKind::Restructure {
                first_due_on: day(tokens[1]),
                periods: tokens[2].parse().unwrap(),
                rate: None,
                period: tokens
                    .get(3)
                    .and_then(|unit| PeriodUnit::from_name(unit))
                    .map(|unit| Period { unit, every: tokens[4].parse().unwrap() }),
            },
            "reamortise" => EventKind::Reamortise,
            "charge_off" => EventKind::ChargeOff,
            "write_off" => EventKind::WriteOff,
            other => panic!("{other} is not an event"),
        };
        let sequence = u64::try_from(self.events.len()).unwrap();
        self.events.push(Event { id: params["id"].parse().unwrap(), effective_on: on, sequence, kind });
    }

    /// Renders the rows as of a date in table format.
    fn table(&self, as_of: Day) -> String {
        let life = match LoanLifecycle::fold(&self.contract, &self.events, as_of) {
            Ok(life) => life,
            Err(status) => return format!("refused: {status}\n"),
        };
        let mut table = String::new();
        for (index, row) in life.rows.iter().enumerate() {
            let due = row.due;
            let columns =
                [due.principal, due.interest, due.fees, due.penalties].map(format_two_decimals).join(" ");
            let totals = [
                due.total(),
                row.paid.total(),
                row.paid_early.total(),
                row.paid_late.total(),
                row.outstanding().total(),
            ];
            let totals = totals.map(format_two_decimals).join(" ");
            writeln!(table, "{} {} {columns} | {totals}", index + 1, row.due_on).unwrap();
        }
        table
    }
}

fn format_two_decimals(money: Money) -> String {
    format!("{}.{:02}", money.get() / 100, money.get() % 100)
}

/// Normalizes every amount in a table row to two decimals.
fn normalize_row(row: &str) -> String {
    let tokens = row.split_whitespace().enumerate();
    let tokens: Vec<String> = tokens
        .map(
            |(index, token)| {
                if index < 2 || token == "|" { token.into() } else { format_two_decimals(money(token)) }
            },
        )
        .collect();
    tokens.join(" ") + "\n"
}

/// Runs one scenario and compares each table. Returns the mismatches.
fn check(text: &str) -> Vec<String> {
    let mut mismatches = Vec::new();
    let mut scenario: Option<Scenario> = None;
    let mut lines = text.lines().filter(|line| !line.starts_with('#') && !line.is_empty()).peekable();
    while let Some(line) = lines.next() {
        let tokens: Vec<&str> = line.split_whitespace().collect();
        if tokens[0] == "terms" {
            scenario = Some(Scenario::new(terms(&tokens)));
        } else if tokens[0] == "table" {
            let mut expected = String::new();
            while let Some(row) = lines.next_if(|row| row.contains(" | ")) {
                expected += &normalize_row(row);
            }
            let actual = scenario.as_ref().unwrap().table(day(tokens[1]));
            if actual != expected {
                mismatches.push(format!("{line}\nexpected\n{expected}found\n{actual}"));
            }
        } else {
            scenario.as_mut().unwrap().apply_line(&tokens);
        }
    }
    mismatches
}

#[test]
fn published_scenarios_match_to_the_cent() {
    let default_dir = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/published_scenarios");
    let dir = std::env::var_os("FEN_SCENARIOS").map_or(default_dir, PathBuf::from);
    let mut paths: Vec<PathBuf> =
        std::fs::read_dir(&dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    assert!(!paths.is_empty(), "no scenario files found");
    let mut failures = 0;
    for path in &paths {
        let text = std::fs::read_to_string(path).unwrap();
        let mismatches = check(&text);
        if !mismatches.is_empty() {
            failures += 1;
            let name = path.file_name().unwrap().display();
            eprintln!("== {name}: {}\n{}", text.lines().next().unwrap_or(""), mismatches.join("\n"));
        }
    }
    assert_eq!(failures, 0, "failures among {} scenarios", paths.len());
}
