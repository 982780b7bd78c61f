//! Starts a released cluster with TLS on which no role was granted. `compat/make/open-tls` writes the fixture.

use super::totals::FixtureClient;
use super::{DevClusterProcess, releases_with_fixture, unpack_fixture_to_temp_dir};
use fen_cluster::local::LocalCluster;
use std::path::Path;

/// The first node's client port, which is stored in the fixture.
const PORT: &str = "21811";

#[test]
fn released_open_cluster_with_tls_gets_an_administrator() {
    for release in releases_with_fixture("open-tls") {
        upgrade_step_enforces_roles(unpack_fixture_to_temp_dir(&release, "open-tls").path());
        let directory = unpack_fixture_to_temp_dir(&release, "open-tls");
        let _cluster = DevClusterProcess::start_with(directory.path(), PORT, &["--nodes", "3"]);
        let target = ["--endpoint", &format!("127.0.0.1:{PORT}"), "--certificates", "cluster"];
        let client = FixtureClient { directory: directory.path(), target: &target };
        client.assert_paid_rounds(1);
        client.run("verify");
        assert_eq!(client.run("access list")["mode"], "administered", "`fen dev` appoints itself");
    }
}

/// Follows "A cluster that is still open" in `ops/runbooks/Upgrade.md`.
fn upgrade_step_enforces_roles(directory: &Path) {
    let configs = [1, 2, 3].map(|node| directory.join(format!("cluster/node-{node}.toml")));
    let _nodes = LocalCluster::start_with_log_files(Path::new(env!("CARGO_BIN_EXE_fen")), &configs).unwrap();
    let run = |command: String| {
        let output = crate::nodes::fen().current_dir(directory).args(command.split(' ')).output().unwrap();
        (String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr)).into_owned()
    };
    let expect = |name: &str, command: &str, text: &str| {
        let output = run(format!("{command} --endpoint 127.0.0.1:{PORT} --certificates {name}"));
        assert!(output.contains(text), "{name}: fen {command}: {output}");
    };
    let nodes = "cluster/node-1.toml cluster/node-2.toml cluster/node-3.toml";
    let output = run(format!("cluster init --administrator service/client {nodes}"));
    assert!(output.contains("service/client is its administrator"), "{output}");
    expect("payroll", "account 9000", "lacks the role");
    expect("cluster", "access grant service/payroll payment-service", "now has the role");
    expect("cluster", "access list", "payment-service");
    expect("payroll", "account open 9001 --currency CNY --bank --code 3100", "Opened");
    expect("payroll", "pay 9001 9000 1.00", "Paid");
    run("access issue stranger --authority cluster".to_owned());
    expect("stranger", "pay 9001 9000 1.00", "role");
    expect("cluster", "verify", "Verification passed");
}
