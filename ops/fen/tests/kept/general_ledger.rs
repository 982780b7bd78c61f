//! The general ledger of a released cluster on the day of its upgrade and the next. Before 0.4.0, the trial balance had
//! the turnover of the clearing accounts, which later days must carry forward.

use crate::nodes::fen;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::process::Command;

/// The last closed day of the fixtures, their business date, and the next day.
const DAYS: [&str; 3] = ["2027-01-04", "2027-01-05", "2027-01-06"];
const CHART: &str = "--chart bank/chart.toml";

/// The debits and credits of a trial balance, by ledger and code.
type Totals = BTreeMap<(u64, u64), [u128; 2]>;

struct Bank<'a> {
    directory: &'a Path,
    endpoint: &'a str,
}

impl Bank<'_> {
    fn command(&self, user: &str, arguments: &str) -> Command {
        let mut command = fen();
        command.current_dir(self.directory).env("FEN_TOKEN", format!("people/{user}"));
        command.args(arguments.split(' ')).args(["--json", "--endpoint", self.endpoint]);
        command
    }

    /// Runs a command as the auditor, who is also a teller.
    fn run(&self, arguments: &str) -> Value {
        json_output(&mut self.command("auditor-1", arguments))
    }

    /// Lets the auditor close days. The grant waits for a second officer, as the fixture's fourth proposal.
    fn grant_operator(&self) {
        let grant = self.command("officer-1", "access grant auditor-1 operator").output().unwrap();
        assert!(String::from_utf8_lossy(&grant.stderr).contains("proposal 4"), "{grant:?}");
        json_output(&mut self.command("officer-2", "approve 4"));
    }

    fn close_day(&self, day: &str) {
        let request = self.directory.join("day-end.ndjson");
        std::fs::write(&request, format!("{}\n", json!({"op": "day_end", "through": day}))).unwrap();
        let response = json_output(self.command("auditor-1", "exec").stdin(File::open(request).unwrap()));
        assert_eq!(response["results"][0]["status"], "created", "{response}");
    }

    fn totals(&self, command: &str) -> Totals {
        let balance = self.run(command);
        assert_eq!(balance["balanced"], true, "{command}");
        let entry = |line: &Value| {
            let key = (line["ledger"].as_u64().unwrap(), line["code"].as_u64().unwrap());
            (key, ["debits", "credits"].map(|side| amount(&line[side])))
        };
        balance["lines"].as_array().unwrap().iter().map(entry).collect()
    }

    fn totals_as_of(&self, day: &str) -> Totals {
        self.totals(&format!("trial-balance --as-of {day}"))
    }

    /// Checks the reports that cover the open day.
    fn check_open_day(&self, day: &str) {
        assert_eq!(self.totals("trial-balance"), self.totals_as_of(day), "{day}");
        let revaluation = self.run(&format!("gl revalue --preview --rates bank/rates.csv {CHART}"));
        assert!(!revaluation["positions"].as_array().unwrap().is_empty(), "{revaluation}");
        self.run(&format!("gl income {day} {day} {CHART}"));
    }

    /// Checks that a day's journal is the difference of two trial balances, and that its statements agree.
    fn check_closed_day(&self, previous: &str, day: &str) {
        let (opening, closing) = (self.totals_as_of(previous), self.totals_as_of(day));
        for (key, earlier) in &opening {
            let later = closing.get(key).copied().unwrap_or_default();
            assert!(
                later[0] >= earlier[0] && later[1] >= earlier[1],
                "{day}: the totals of {key:?} decreased"
            );
        }
        let debits = |totals: &Totals| totals.values().map(|[debits, _]| debits).sum::<u128>();
        let journal = self.run(&format!("gl day {day} {CHART}"));
        let booked: u128 =
            journal["lines"].as_array().unwrap().iter().map(|line| amount(&line["debit"])).sum();
        assert_eq!(booked, debits(&closing) - debits(&opening), "{day}");
        assert_eq!(self.run(&format!("gl balance-sheet {day} {CHART}"))["balanced"], true, "{day}");
        let income = self.run(&format!("gl income {day} {day} {CHART}"));
        assert!(!income["statements"].as_array().unwrap().is_empty(), "{day}: no interest accrued");
    }
}

/// Runs a command that must succeed, and returns its output.
fn json_output(command: &mut Command) -> Value {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn amount(value: &Value) -> u128 {
    value.as_str().unwrap().parse().unwrap()
}

/// Pays across shards on the day of the upgrade and the next, closes both days, and checks their reports.
pub(super) fn check_day_of_upgrade(directory: &Path, endpoint: &str) {
    let bank = Bank { directory, endpoint };
    bank.grant_operator();
    let located = bank.run("cluster locate 7301 7303");
    assert_ne!(located["accounts"][0]["shard"], located["accounts"][1]["shard"]);
    let released = bank.totals_as_of(DAYS[0]);
    for (id, days) in (70_001..).zip(DAYS.windows(2)) {
        let (previous, day) = (days[0], days[1]);
        bank.run(&format!("pay 7301 7303 1.00 --id {id}"));
        bank.check_open_day(day);
        bank.close_day(day);
        bank.check_closed_day(previous, day);
    }
    assert_eq!(bank.totals_as_of(DAYS[0]), released);
    let clearing = |totals: Totals| totals.get(&(156, 1)).copied();
    assert_eq!(
        clearing(bank.totals("trial-balance")),
        clearing(bank.totals_as_of(DAYS[1])),
        "after the day of the upgrade, a cross-shard payment counts once"
    );
}
