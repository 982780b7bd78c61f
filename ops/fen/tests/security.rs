//! Tests certificates on a running node (issue, renewal, revocation and rejection messages), and the resource
//! limits for clients.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::nodes;

use fen_api::{Client, ClientOptions, ClientSecurity};
use nodes::{Nodes, wait_until};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

/// Bootstraps a single-node cluster with certificates. The CA directory is `authority`.
fn secured_node() -> (Nodes, String) {
    let mut nodes = Nodes::new();
    nodes.write_config(1, "c0ffee");
    let files = "authority = \"authority.pem\"\ncertificate = \"node-1.pem\"\nkey = \"node-1.key\"\nrevoked = \"revoked.pem\"";
    let text = std::fs::read_to_string(nodes.config(1)).unwrap().replace("plaintext = true", files);
    std::fs::write(nodes.config(1), text).unwrap();
    let issued =
        ["cluster", "issue", "--authority", "authority", "--client", "clerk,thief,officer", "node-1.toml"];
    let output = nodes.run_ok(&issued);
    assert!(output.contains("keep authority/authority.key off the nodes"), "{output}");
    nodes.start(1);
    nodes.run_ok(&["cluster", "init", "--administrator", "service/officer", "node-1.toml"]);
    let address = nodes.endpoints(&[1]).remove(0);
    for name in ["service/clerk", "service/thief"] {
        nodes.run_ok(&[
            "access",
            "grant",
            name,
            "monitor",
            "--endpoint",
            &address,
            "--certificates",
            "officer",
        ]);
    }
    (nodes, address)
}

fn client(nodes: &Nodes, address: &str, name: &str) -> Client {
    let security =
        ClientSecurity::from_directory(&nodes.directory().join(name), fen_net::SHARED_NODE_DNS_NAME).unwrap();
    let timeout = Duration::from_secs(2);
    let options = ClientOptions::new(timeout, timeout, Some(security));
    Client::new(&[address.to_owned()], options).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_are_renewed_and_revoked_while_a_node_runs() {
    let (nodes, address) = secured_node();
    let (clerk, thief) = (client(&nodes, &address, "clerk"), client(&nodes, &address, "thief"));
    // The clients have a short timeout, because a rejected one retries until it expires.
    wait_until("the node accepts the client", async || thief.status().await.is_ok()).await;
    let days = async || clerk.health().await.ok().and_then(|health| health.certificate_days);
    wait_until("the certificate is valid for a year", async || matches!(days().await, Some(364..=365))).await;

    nodes.run_ok(&["cluster", "issue", "--authority", "authority", "--days", "90", "node-1.toml"]);
    wait_until("timed out waiting for the node to load the new certificate", async || {
        matches!(days().await, Some(..=90))
    })
    .await;

    nodes.run_ok(&["cluster", "revoke", "--authority", "authority", "thief/client.pem"]);
    std::fs::copy(nodes.directory().join("authority/revoked.pem"), nodes.directory().join("revoked.pem"))
        .unwrap();
    wait_until("timed out waiting for the revoked client to be rejected", async || {
        let rejected = thief.status().await;
        rejected.is_err_and(|error| error.to_string().contains("the client's certificate has been revoked"))
    })
    .await;
    wait_until("other clients are still accepted", async || clerk.status().await.is_ok()).await;

    // The cluster distributes the revocation to its nodes. Use a different client for this, because a node
    // may disconnect the revoked one before responding to it.
    let officer_arguments = ["--endpoint", &address, "--certificates", "officer"];
    let revoke = ["cluster", "revoke", "--authority", "authority", "clerk/client.pem"];
    nodes.run_ok(&[&revoke[..], &officer_arguments].concat());
    wait_until("timed out waiting for the revoked client to be rejected", async || {
        clerk.status().await.is_err()
    })
    .await;
    assert!(thief.status().await.is_err(), "the earlier revocation still applies");
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_rejections_name_their_cause() {
    let (nodes, address) = secured_node();
    let status = |certificates: &[&str]| {
        let arguments: Vec<&str> =
            ["cluster", "status", "--endpoint", &address].iter().chain(certificates).copied().collect();
        let output = nodes.run(&arguments);
        assert_eq!(output.status.code(), Some(3));
        String::from_utf8(output.stderr).unwrap()
    };
    // Try another cluster's client, both with and without trust in this cluster's nodes.
    nodes.run_ok(&["cluster", "issue", "--authority", "elsewhere", "--client", "stranger"]);
    let stderr = status(&["--certificates", "stranger"]);
    assert!(stderr.contains("the node's certificate was not issued by the CA"), "{stderr}");
    std::fs::copy(nodes.directory().join("authority.pem"), nodes.directory().join("stranger/authority.pem"))
        .unwrap();
    let stderr = status(&["--certificates", "stranger"]);
    assert!(stderr.contains("the client's certificate was not issued by the cluster's CA"), "{stderr}");
    let stderr = status(&[]);
    assert!(stderr.contains("the node requires TLS certificates, but none were specified"), "{stderr}");
}

#[test]
fn incomplete_and_cross_origin_requests_are_rejected() {
    let mut nodes = Nodes::new();
    nodes.write_config(1, "c0ffee");
    let text = std::fs::read_to_string(nodes.config(1)).unwrap()
        + "[clients]\nrequest_seconds = 1\nunfinished_mb = 16\n";
    std::fs::write(nodes.config(1), text).unwrap();
    nodes.start(1);
    nodes.run_ok(&["cluster", "init", "node-1.toml"]);
    let address = nodes.endpoints(&[1]).remove(0);
    let send = |headers: &str, length: usize, body: &[u8]| {
        let mut stream = TcpStream::connect(&address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        write!(
            stream,
            "POST /v1/accounts HTTP/1.1\r\nHost: {address}\r\n{headers}Content-Length: {length}\r\n\r\n"
        )
        .unwrap();
        // The node may close the connection before everything is sent.
        let _sent = stream.write_all(body);
        stream
    };
    let read_status = |mut stream: TcpStream| {
        let mut status_line = [0; 12];
        // A client that is rejected while still sending may be disconnected before it reads the status.
        let has_response = stream.read_exact(&mut status_line).is_ok();
        if has_response { String::from_utf8_lossy(&status_line[9..]).into_owned() } else { "429".to_owned() }
    };
    let half = vec![b' '; 9 << 20];
    let send_two = || [send("", 10 << 20, &half), send("", 10 << 20, &half)].map(read_status);
    assert_eq!(read_status(send("", 100, b"{")), "408", "an incomplete request times out");
    // Together the two exceed the size limit, unless the first times out before the second has arrived. If
    // they cross the limit at the same time, both are rejected.
    let statuses = std::iter::repeat_with(send_two)
        .take(30)
        .find(|statuses| *statuses != ["408", "408"])
        .expect("the two requests overlap");
    assert!(statuses.iter().all(|status| status == "408" || status == "429"), "{statuses:?}");

    let origin = "Origin: http://elsewhere.example\r\nContent-Type: application/json\r\n";
    assert_eq!(read_status(send(origin, 2, b"{}")), "403");
    let curl_status = read_status(send("Content-Type: application/x-www-form-urlencoded\r\n", 2, b"{}"));
    assert!(!["403", "415"].contains(&curl_status.as_str()), "{curl_status}");
}

#[test]
fn ledger_files_are_accessible_only_to_their_owner() {
    let nodes = Nodes::new();
    nodes.run_ok(&["account", "open", "1001", "--currency", "CNY", "--data", "books"]);
    for path in ["books", "books/FORMAT", "books/log"] {
        let mode = std::fs::metadata(nodes.directory().join(path)).unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "{path}: {mode:o}");
    }
}
