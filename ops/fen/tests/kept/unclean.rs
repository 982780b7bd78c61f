//! A released ledger and cluster that were killed recover everything that they had acknowledged.
//! `compat/make/unclean` writes the fixture.

use super::recorded::assert_matches;
use super::totals::FixtureClient;
use super::{DevClusterProcess, releases_with_fixture, unpack_fixture_to_temp_dir};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;

/// The first node's client port, which is stored in the fixture.
const PORT: &str = "21681";

fn assert_recovered(recording: &Path, client: &FixtureClient<'_>) {
    assert_matches(recording, client.directory, client.target);
    // The last payment before the kill.
    assert_eq!(client.lookup("lookup_transfers", 70_001)["amount"], "4711");
    client.run("verify");
}

#[test]
fn killed_released_ledger_recovers() {
    for release in releases_with_fixture("unclean") {
        let directory = unpack_fixture_to_temp_dir(&release, "unclean");
        let client = FixtureClient { directory: directory.path(), target: &["--data", "ledger"] };
        assert_recovered(&release.join("unclean-ledger.txt"), &client);
    }
}

pub(super) fn http_get(endpoint: &str, path: &str) -> String {
    let mut stream = TcpStream::connect(endpoint).unwrap();
    let headers = format!("Host: {endpoint}\r\nConnection: close\r\n");
    write!(stream, "GET {path} HTTP/1.1\r\n{headers}\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn killed_released_cluster_recovers_and_upgrades() {
    for release in releases_with_fixture("unclean") {
        let directory = unpack_fixture_to_temp_dir(&release, "unclean");
        let _cluster = DevClusterProcess::start(directory.path(), PORT);
        let endpoint = format!("127.0.0.1:{PORT}");
        let client = FixtureClient { directory: directory.path(), target: &["--endpoint", &endpoint] };
        assert_recovered(&release.join("unclean-cluster.txt"), &client);
        let description = http_get(&endpoint, "/v1/transfers/66205/description");
        assert!(description.contains("Ten crates of pears"), "{description}");
    }
}
