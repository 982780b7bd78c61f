//! A small lender that works on the command line.

use crate::fen;
use serde_json::Value;
use std::fs;

pub(crate) const PRODUCT: &str = r#"ledger = 156
period = { unit = "month", every = 1 }
amortisation = "equal_principal"
interest = "declining"
interest_accrual = "per_period"
day_count = "30/360"
rounding = { mode = "half_up", to = "1" }
"#;

/// A lender on 15 January 2026. Account 10 is its cash. Customers 1001 and 1002 have just received the loans 1 and 2
/// of 1,200.00, with twelve instalments of 100.00 on the 15th.
pub(crate) struct Lender {
    pub(crate) directory: tempfile::TempDir,
    location: [String; 2],
}

impl Lender {
    pub(crate) fn open() -> Self {
        Self::at(["--data", "books"])
    }

    pub(crate) fn at(location: [&str; 2]) -> Self {
        let lender = Self { directory: tempfile::tempdir().unwrap(), location: location.map(str::to_owned) };
        lender.write("product.toml", &format!("id = \"2\"\n{PRODUCT}"));
        lender.all(&[
            "product product.toml",
            "day-end run --through 2026-01-14",
            "account open 10 --currency CNY --bank",
        ]);
        for loan in 1..=2 {
            lender.ok(&format!("account open 100{loan} --currency CNY"));
            lender.ok(&format!(
                "loan disburse 100{loan} 1200.00 --product 2 --loan {loan} --annual-rate 0 --periods 12"
            ));
        }
        lender
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.directory.path().join(name), text).unwrap();
    }

    /// Returns the exit code, and standard output followed by standard error.
    pub(crate) fn run(&self, line: &str) -> (i32, String) {
        let arguments: Vec<&str> = line.split(' ').chain(self.location.iter().map(String::as_str)).collect();
        let output = fen::fen(&arguments).current_dir(self.directory.path()).output().unwrap();
        (fen::code(&output), fen::stdout_text(&output) + &fen::stderr_text(&output))
    }

    #[track_caller]
    pub(crate) fn exits(&self, code: i32, line: &str) -> String {
        let (actual, printed) = self.run(line);
        assert_eq!(actual, code, "{line}: {printed}");
        printed
    }

    #[track_caller]
    pub(crate) fn ok(&self, line: &str) -> String {
        self.exits(0, line)
    }

    #[track_caller]
    pub(crate) fn all(&self, lines: &[&str]) {
        for line in lines {
            self.ok(line);
        }
    }

    #[track_caller]
    pub(crate) fn json(&self, line: &str) -> Value {
        let printed = self.ok(&format!("{line} --json"));
        serde_json::from_str(&printed).unwrap_or_else(|_| panic!("{line}: {printed}"))
    }

    pub(crate) fn balance(&self, account: u32) -> i64 {
        let found = self.json(&format!("account {account}"));
        let side = |name: &str| found["position"]["account"][name].as_str().unwrap().parse::<i64>().unwrap();
        side("credits_posted") - side("debits_posted")
    }

    pub(crate) fn principal_paid(&self, loan: u32) -> Value {
        self.json(&format!("loan {loan}"))["paid"]["principal"].clone()
    }

    /// Returns the state and the amount paid of a loan's promise.
    pub(crate) fn promise(&self, loan: u32, index: usize) -> String {
        let promise = &self.json(&format!("collections show {loan}"))["promises"][index];
        format!("{} {}", promise["state"], promise["paid"]).replace('"', "")
    }
}
