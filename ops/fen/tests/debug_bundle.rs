//! A debug bundle describes a node and contains none of its secrets or customer data. The node is also used to
//! check `fen cluster locate` and `fen cluster seed`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::nodes::Nodes;
use std::fs;
use std::path::Path;

/// A name, an account id, an amount, a password in a path, and a secret in the node's environment.
const SENSITIVE_VALUES: [&str; 5] =
    ["xanthippe", "7741990231", "9182736455", "hunter2", "s3cr3t-from-environment"];

/// Returns the contents of all files under a path.
fn contents(path: &Path) -> String {
    match fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| contents(&entry.unwrap().path())).collect(),
        Err(_) => fs::read_to_string(path).unwrap(),
    }
}

#[test]
fn bundle_has_diagnostics_and_nothing_private() {
    let mut nodes = Nodes::new();
    nodes.write_config(1, "c0ffee");
    let files = "authority = \"authority.pem\"\ncertificate = \"node-1.pem\"\nkey = \"hunter2.key\"";
    let config = fs::read_to_string(nodes.config(1)).unwrap().replace("plaintext = true", files);
    fs::write(nodes.config(1), config).unwrap();
    nodes.run_ok(&["cluster", "issue", "--authority", "authority", "--client", "root", "node-1.toml"]);
    nodes.start_with(1, &["--zone", "rack-1"], &[("AWS_SECRET_ACCESS_KEY", SENSITIVE_VALUES[4])]);
    nodes.run_ok(&["cluster", "init", "--administrator", "service/root", "node-1.toml"]);
    let endpoint = nodes.endpoints(&[1]).remove(0);
    let line = |command: &str| format!("{command} --endpoint {endpoint} --certificates root");
    let run = |command: &str| nodes.run_ok(&line(command).split(' ').collect::<Vec<_>>());
    run("account open 1 --currency JPY --bank --code 1001");
    run("account open 7741990231 --currency JPY");
    run("pay 1 7741990231 9182736455");
    run("customer 7741990231 --name Xanthippe --email xanthippe@example.com");
    // The node logs this change with the principal's name.
    run("access grant xanthippe teller");
    run("cluster backup backup --key authority/backup.key");
    let located: serde_json::Value = serde_json::from_str(&run("cluster locate 7741990231 --json")).unwrap();
    assert_eq!(located["accounts"][0]["shard"], 1, "{located}");

    let has_profiler = cfg!(feature = "profiling");
    run(if has_profiler {
        "cluster debug-bundle bundle --cpu-profile 1"
    } else {
        "cluster debug-bundle bundle"
    });
    let bundle = nodes.directory().join("bundle");
    assert_eq!(bundle.join("node-1/cpu.folded").is_file(), has_profiler);
    for (file, expected) in [
        ("status.json", "\"healthy_voters\": 1"),
        ("node-1/raft.json", "\"applied_index\""),
        ("node-1/config.json", endpoint.as_str()),
        ("node-1/log.jsonl", "grants changed"),
        ("node-1/metrics.txt", "\nprocess_cpu_seconds_total "),
        ("node-1/metrics.txt", "\nprocess_resident_memory_bytes "),
    ] {
        let text = contents(&bundle.join(file));
        assert!(text.contains(expected), "{file} lacks {expected}: {text}");
    }
    let all = contents(&bundle).to_lowercase();
    let key = contents(&nodes.directory().join("hunter2.key")).to_lowercase();
    for private in SENSITIVE_VALUES.into_iter().chain(key.lines().filter(|line| line.len() > 20)) {
        assert!(!all.contains(private), "the bundle contains {private}");
    }
    let again = nodes.run(&line("cluster debug-bundle bundle").split(' ').collect::<Vec<_>>());
    assert_eq!(again.status.code(), Some(1), "an existing directory is not overwritten");

    nodes.write_config(2, "decade");
    let seed = [
        "cluster",
        "seed",
        "--config",
        "node-2.toml",
        "restore",
        "backup",
        "node-2.toml",
        "--key",
        "authority/backup.key",
    ];
    assert!(
        !nodes.run_ok(&seed).contains("nothing to do") && nodes.directory().join("node-2/shards").exists()
    );
    assert!(nodes.run_ok(&seed).contains("node 2 already has data"));
}
