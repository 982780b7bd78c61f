//! Sends commands to a fixture's cluster, and checks its accounts against amounts that the tests calculate.

use crate::nodes::fen;
use serde_json::{Value, json};
use std::fmt::Debug;
use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

/// A connection to a cluster through `fen`.
pub(super) struct FixtureClient<'a> {
    /// The directory in which `fen` runs.
    pub(super) directory: &'a Path,
    /// The arguments that select the cluster.
    pub(super) target: &'a [&'a str],
}

/// The totals of an account, in minor units.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct Totals {
    pub(super) balance: i64,
    pub(super) debits_pending: i64,
    pub(super) credits_pending: i64,
}

impl Totals {
    /// Returns the totals of an account without reservations.
    pub(super) fn settled(balance: i64) -> Self {
        Self { balance, ..Self::default() }
    }
}

impl FixtureClient<'_> {
    fn run_with_input(&self, command: &str, input: &str) -> Value {
        let mut child = fen()
            .current_dir(self.directory)
            .args(command.split(' '))
            .args(self.target)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{command} {input}: {output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// Runs a command that must succeed, and returns its JSON output.
    pub(super) fn run(&self, command: &str) -> Value {
        self.run_with_input(&format!("{command} --json"), "")
    }

    /// Returns the response to a request of `fen exec`.
    pub(super) fn exec(&self, request: &str) -> Value {
        self.run_with_input("exec", &format!("{request}\n"))
    }

    /// Returns the result of a lookup of one id.
    pub(super) fn lookup(&self, operation: &str, id: u128) -> Value {
        self.exec(&json!({"op": operation, "ids": [id.to_string()]}).to_string())["results"][0].take()
    }

    pub(super) fn totals(&self, account: u128) -> Totals {
        let account = self.lookup("lookup_accounts", account);
        let total = |name: &str| account[name].as_str().unwrap().parse::<i64>().unwrap();
        Totals {
            balance: total("credits_posted") - total("debits_posted"),
            debits_pending: total("debits_pending"),
            credits_pending: total("credits_pending"),
        }
    }

    /// Checks the balances after the first rounds of `pay_customers` in `compat/make/common.sh`.
    pub(super) fn assert_paid_rounds(&self, rounds: i64) {
        let mut sum = 0;
        for customer in 1..=6_u8 {
            // In round 2, customer 5 receives 25.00 and pays 1.00.
            let balance = (1..=rounds).map(|round| (round * 10 + i64::from(customer) - 1) * 100).sum();
            assert_eq!(self.totals((u128::from(customer) << 64) | 1), Totals::settled(balance), "{customer}");
            sum += balance;
        }
        assert_eq!(self.totals(9000), Totals::settled(-sum));
    }
}

/// Waits until work in the background has produced the expected value.
#[track_caller]
pub(super) fn await_value<T: PartialEq + Debug>(expected: &T, read: impl Fn() -> T) {
    let deadline = Instant::now() + Duration::from_mins(1);
    loop {
        let found = read();
        if found == *expected {
            return;
        }
        assert!(Instant::now() < deadline, "found {found:?}, expected {expected:?}");
        std::thread::sleep(Duration::from_millis(200));
    }
}
