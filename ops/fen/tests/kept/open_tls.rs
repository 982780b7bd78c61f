//! Starts a released cluster with TLS on which no role was granted. `compat/make/open-tls` writes the fixture.

use super::totals::FixtureClient;
use super::{DevClusterProcess, releases_with_fixture, unpack_fixture_to_temp_dir};

/// The first node's client port, which is stored in the fixture.
const PORT: &str = "21811";

#[test]
fn released_open_cluster_with_tls_keeps_its_balances() {
    for release in releases_with_fixture("open-tls") {
        let directory = unpack_fixture_to_temp_dir(&release, "open-tls");
        let _cluster = DevClusterProcess::start_with(directory.path(), PORT, &["--nodes", "3"]);
        let target = ["--endpoint", &format!("127.0.0.1:{PORT}"), "--certificates", "cluster"];
        let client = FixtureClient { directory: directory.path(), target: &target };
        client.assert_paid_rounds(1);
        client.run("verify");
    }
}
