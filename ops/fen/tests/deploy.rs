//! Checks that deployment files only refer to things that exist: metrics that nodes expose, runbooks for
//! alerts, and configuration keys. Also checks that the two alert rule files agree.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::fen;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

fn ops_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn text(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns the metric names in a text, which start with `fen_`.
fn metric_names(text: &str) -> BTreeSet<String> {
    let words = text.split(|character: char| !(character.is_ascii_alphanumeric() || character == '_'));
    let name = |word: &str| word.strip_suffix("_bucket").unwrap_or(word).to_owned();
    words.filter(|word| word.starts_with("fen_") && word.len() > 4).map(name).collect()
}

#[test]
fn every_alert_has_a_runbook_and_every_runbook_an_alert() {
    let alerts = text(&ops_dir().join("alerts/rules.yml"));
    let alert_names: BTreeSet<String> =
        alerts.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).map(str::to_owned).collect();
    let runbooks: BTreeSet<String> = std::fs::read_dir(ops_dir().join("runbooks"))
        .unwrap()
        .map(|entry| entry.unwrap().path().file_stem().unwrap().to_str().unwrap().to_owned())
        // The other runbooks describe procedures that an operator starts without an alert.
        .filter(|name| name.starts_with("Fen"))
        .collect();
    assert!(!alert_names.is_empty());
    assert_eq!(alert_names, runbooks);
    for alert in &alert_names {
        assert!(
            alerts.contains(&format!("runbook: ops/runbooks/{alert}.md")),
            "{alert} links to its runbook"
        );
    }
}

#[test]
fn dashboards_and_alerts_only_query_exposed_metrics() {
    let cluster = ops_dir().join("../cluster");
    let exposed: BTreeSet<String> = [
        "gateway/src/metrics_page.rs",
        "gateway/src/sites.rs",
        "raft/src/state_machine.rs",
        "raft/src/log_writer/worker.rs",
        "net/src/listener.rs",
        "../ops/interbank/src/api/metrics.rs",
        "../ops/relay/src/status.rs",
    ]
    .iter()
    .flat_map(|file| metric_names(&text(&cluster.join(file))))
    .collect();
    let dashboard = text(&ops_dir().join("dashboards/fen.json"));
    serde_json::from_str::<serde_json::Value>(&dashboard).unwrap();
    for queried in
        metric_names(&dashboard).into_iter().chain(metric_names(&text(&ops_dir().join("alerts/rules.yml"))))
    {
        assert!(exposed.contains(&queried), "metric {queried} is queried but not exposed");
    }
}

#[test]
fn example_configuration_parses() {
    let config: fen_cluster::config::Config =
        toml::from_str(&text(&ops_dir().join("deploy/node.toml"))).unwrap();
    assert_eq!((config.node_id, config.data_dir.as_path()), (1, Path::new("/var/lib/fen")));
}

#[test]
fn service_limits_restarts_and_keeps_data_private() {
    let service = text(&ops_dir().join("deploy/fen.service"));
    // systemd only accepts these two in the unit section, and ignores them in any other.
    let (unit, rest) = service.split_once("[Service]").unwrap();
    for line in ["StartLimitIntervalSec=600", "StartLimitBurst=10"] {
        assert!(unit.lines().any(|other| other == line), "{line}");
    }
    for line in ["UMask=0077", "StateDirectoryMode=0700", "Restart=on-failure", "RestartSec=5"] {
        assert!(rest.lines().any(|other| other == line), "{line}");
    }
}

#[test]
fn containers_match_their_node_configurations() {
    let compose = text(&ops_dir().join("deploy/compose.yml"));
    let image = text(&ops_dir().join("../xtask/dist"));
    assert!(
        compose.contains("image: fen:latest") && image.contains(":fen:latest\""),
        "the compose file uses the image that is built"
    );
    // Generate the configurations as README.md describes.
    let directory = tempfile::tempdir().unwrap();
    let bank = directory.path().join("bank");
    let arguments = ["cluster", "prepare", fen::text(&bank), "10.77.0.11", "10.77.0.12", "10.77.0.13"];
    let prepared = fen::run(&arguments, b"");
    assert_eq!(fen::code(&prepared), 0, "{}", fen::stderr_text(&prepared));
    for (number, service) in (1..).zip(compose.split("\n  node-").skip(1).take(3)) {
        let config = text(&bank.join(format!("node-{number}/node.toml")));
        let config: fen_cluster::config::Config = toml::from_str(&config).unwrap();
        assert_eq!(config.node_id, number);
        let address = config.client_address;
        for part in [
            "[\"fen\", \"start\", \"--config\", \"/etc/fen/node.toml\"]".to_owned(),
            format!("ipv4_address: {}", address.ip()),
            format!("[\"127.0.0.1:700{number}:{}\"]", address.port()),
            format!(
                "[\"./bank/node-{number}:/etc/fen:ro\", \"node-{number}:{}\"]",
                config.data_dir.display()
            ),
        ] {
            assert!(service.contains(&part), "node {number}: {part}");
        }
        assert_eq!(config.peer_address.ip(), address.ip());
    }
}
