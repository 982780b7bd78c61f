//! `fen-interbank` continues the payments in a released journal. `compat/make/interbank` writes the fixture.
//!
//! The service is the program next to `fen`, which `cargo test --workspace` builds.

use super::totals::{FixtureClient, Totals, await_value};
use super::{DevClusterProcess, releases_with_fixture, unpack_fixture_to_temp_dir};
use serde_json::Value;
use std::path::Path;
use std::process::{Child, Command};

/// The first node's client port, which is stored in the fixture.
const PORT: &str = "21821";

/// The service's process, killed on drop.
struct Service(Child);

impl Drop for Service {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn interbank(directory: &Path) -> Command {
    let program = Path::new(env!("CARGO_BIN_EXE_fen")).with_file_name("fen-interbank");
    assert!(program.is_file(), "{} is missing: run `cargo build --package fen-interbank`", program.display());
    let mut command = Command::new(program);
    command.current_dir(directory).args(["--config", "interbank.toml"]);
    command
}

/// Returns the service's response, or null if the command fails.
fn call(directory: &Path, command: &str) -> Value {
    let output =
        interbank(directory).args(command.split(' ')).args(["--token", "ann.token", "--json"]).output();
    serde_json::from_slice(&output.unwrap().stdout).unwrap_or_default()
}

#[test]
fn released_interbank_journal_completes_its_payments() {
    for release in releases_with_fixture("interbank") {
        let fixture = unpack_fixture_to_temp_dir(&release, "interbank");
        let directory = fixture.path();
        let _cluster = DevClusterProcess::start(directory, PORT);
        let client = FixtureClient { directory, target: &["--endpoint", &format!("127.0.0.1:{PORT}")] };
        // 100.00 were paid, and 20.00, 30.00 and 600.00 are reserved.
        let before = client.totals(1001);
        assert_eq!((before.balance, before.debits_pending), (90_000, 65_000));

        let _service = Service(interbank(directory).spawn().unwrap());
        let status = |payment: &str| call(directory, &format!("show {payment}"))["status"].take();
        await_value(&["settled", "held"].map(Value::from), || ["settled", "held"].map(status));
        call(directory, "cancel held");
        for response in std::fs::read_dir(directory.join("responses")).unwrap().map(Result::unwrap) {
            std::fs::rename(response.path(), directory.join("in").join(response.file_name())).unwrap();
        }
        await_value(&["settled", "rejected"].map(Value::from), || ["accepted", "rejected"].map(status));

        // The customer has paid 100.00 and 20.00 and received 70.00. Nothing is in doubt or in suspense.
        let expected = [95_000, 5_000, 0, 0].map(Totals::settled);
        await_value(&expected, || [1001, 9001, 9002, 9003].map(|account| client.totals(account)));
        client.run("verify");
    }
}
