//! Small end-to-end tests of `fen bench` and `fen cost`: verification runs, the report has the documented
//! fields, and usage errors are reported.

use crate::fen;

use fen::{code, run, stderr_text, stdout_text, text};
use serde_json::Value;

/// Creates a directory on the disk that holds the sources, because the system's temporary directory may be in
/// memory.
fn temp_dir() -> tempfile::TempDir {
    tempfile::Builder::new()
        .prefix("fen-bench-")
        .tempdir_in(env!("CARGO_TARGET_TMPDIR"))
        .expect("a directory")
}

fn last_line(output: &std::process::Output) -> Value {
    let text = stdout_text(output);
    serde_json::from_str(text.lines().last().expect("a line")).expect("JSON")
}

#[test]
fn small_run_is_verified_and_reported() {
    let directory = temp_dir();
    let (data, page) = (directory.path().join("books"), directory.path().join("report.html"));
    let arguments = ["bench", "transfers", "--accounts", "100", "--transfers", "30000", "--json"];
    let arguments = [&arguments[..], &["--data", text(&data), "--report", text(&page)]].concat();
    let output = run(&arguments, b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let report = last_line(&output);
    assert_eq!(report["verified"], true);
    for field in [
        "scenario",
        "commit",
        "seed",
        "replicas",
        "shards",
        "accounts",
        "clients",
        "batch",
        "done",
        "per_second",
        "seconds",
        "latency_ms",
        "disk_bytes_per_record",
        "rss_bytes",
        "cpu_seconds",
        "gap_ms",
        "ready_ms",
        "refused",
    ] {
        assert!(report.get(field).is_some(), "{field}");
    }
    assert!(std::fs::read_to_string(&page).expect("a page").contains("Verified"));
    assert_eq!(code(&run(&["verify", "--data", text(&data)], b"")), 0, "--data stays");
    let again = run(&arguments, b"");
    assert_eq!(code(&again), 3, "a benchmark needs an empty directory");
    assert!(stderr_text(&again).contains("not empty"), "{}", stderr_text(&again));
}

#[test]
fn nothing_acknowledged_is_lost_when_the_process_is_killed() {
    let directory = temp_dir();
    let data = directory.path().join("books");
    let arguments = ["bench", "restart", "--accounts", "500", "--transfers", "40000", "--batch", "500"];
    let output = run(&[&arguments[..], &["--clients", "3", "--json", "--data", text(&data)]].concat(), b"");
    assert_eq!(code(&output), 0, "{}{}", stdout_text(&output), stderr_text(&output));
    let report = last_line(&output);
    assert_eq!(report["verified"], true);
    assert!(report["done"].as_u64().expect("a count") >= 40_000 && report["ready_ms"].is_f64());
}

#[test]
fn failover_run_is_verified_and_compared() {
    let directory = temp_dir();
    let mut reports = Vec::new();
    for (scenario, replicas) in [("failover", "3"), ("singles", "1")] {
        let data = directory.path().join(scenario);
        let arguments =
            ["bench", scenario, "--replicas", replicas, "--accounts", "100", "--transfers", "1000"];
        let output = run(&[&arguments[..], &["--json", "--data", text(&data)]].concat(), b"");
        assert_eq!(code(&output), 0, "{}{}", stdout_text(&output), stderr_text(&output));
        let report = last_line(&output);
        assert_eq!(report["verified"], true);
        assert_eq!(
            (report["done"].as_u64(), report["gap_ms"].is_f64()),
            (Some(1_000), scenario == "failover")
        );
        let path = directory.path().join(format!("{scenario}.json"));
        std::fs::write(&path, stdout_text(&output)).expect("written");
        reports.push(path);
    }
    let output = run(&["bench", "compare", text(&reports[0]), text(&reports[1])], b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    for expected in ["scenario", "failover", "p99 ms", "ratio"] {
        assert!(stdout_text(&output).contains(expected), "{expected}: {}", stdout_text(&output));
    }
}

#[test]
fn several_clients_pay_between_shards_and_are_verified() {
    let directory = temp_dir();
    let data = directory.path().join("books");
    let arguments = ["bench", "singles", "--replicas", "3", "--shards", "2", "--clients", "8"];
    let more =
        ["--accounts", "100", "--transfers", "600", "--cross-shard", "20", "--rejected", "5", "--json"];
    let output = run(&[&arguments[..], &more, &["--data", text(&data)]].concat(), b"");
    assert_eq!(code(&output), 0, "{}{}", stdout_text(&output), stderr_text(&output));
    let report = last_line(&output);
    // A transfer that is retried after a slow response gets the status that its id already failed.
    let rejected = report["refused"].as_object().expect("rejections by status");
    let rejected: u64 = rejected.values().filter_map(Value::as_u64).sum();
    assert!(rejected > 0, "some transfers are rejected");
    assert_eq!(report["done"].as_u64().expect("a count") + rejected, 600);
    assert_eq!(report["verified"], true);
}

#[test]
fn city_scenario_runs_a_month_on_three_nodes() {
    let directory = temp_dir();
    let (data, page) = (directory.path().join("books"), directory.path().join("city.html"));
    let arguments = ["bench", "shenzhen", "--loans", "300", "--replicas", "3", "--shards", "2", "--json"];
    let output = run(&[&arguments[..], &["--data", text(&data), "--report", text(&page)]].concat(), b"");
    assert_eq!(code(&output), 0, "{}{}", stdout_text(&output), stderr_text(&output));
    let report = last_line(&output);
    assert_eq!((&report["verified"], &report["day_end"]["days"]), (&Value::from(true), &Value::from(30)));
    assert!(report["gap_ms"].is_f64(), "the leader is killed on salary day");
    assert_eq!(report["phases"].as_array().expect("phases").len(), 5);
    assert!(std::fs::read_to_string(&page).expect("a page").contains("salaries"));
}

#[test]
fn one_replica_runs_as_a_server_for_a_duration() {
    let directory = temp_dir();
    let arguments = ["bench", "singles", "--server", "--clients", "3", "--accounts", "10", "--rate", "20"];
    let more = ["--duration", "1", "--json", "--data", text(directory.path())];
    let output = run(&[&arguments[..], &more].concat(), b"");
    assert_eq!(code(&output), 0, "{}{}", stdout_text(&output), stderr_text(&output));
    let report = last_line(&output);
    assert_eq!((&report["verified"], &report["filled_fields"]), (&Value::from(true), &Value::from(true)));
    assert_eq!((report["replicas"].as_u64(), report["connections"].as_u64()), (Some(1), Some(3)));
    assert!(report["seconds"].as_f64().expect("a duration") >= 1.0);
    assert!(directory.path().join("node-1.toml").exists(), "a node was started");
}

#[test]
fn scale_runs_are_verified_and_reported() {
    let directory = temp_dir();
    let page = directory.path().join("scale.html");
    let arguments = ["bench", "scale", "--nodes", "3,4", "--workload", "loans", "--method", "accounting"];
    let size = ["--accounts", "5", "--batch", "2", "--rate", "8", "--duration", "1"];
    let outputs = ["--json", "--data", text(directory.path()), "--report", text(&page)];
    let output = run(&[&arguments[..], &size, &outputs].concat(), b"");
    assert_eq!(code(&output), 0, "{}{}", stdout_text(&output), stderr_text(&output));
    let report = last_line(&output);
    assert_eq!(report["verified"], true);
    assert!(report.get("efficiency").is_some());
    let runs = report["runs"].as_array().expect("runs");
    assert_eq!(runs.len(), 2);
    for (run, nodes) in runs.iter().zip([3, 4]) {
        assert_eq!((run["nodes"].as_u64(), run["shards"].as_u64()), (Some(nodes), Some(nodes)));
        for field in ["per_second", "busiest_node_cpu_us", "p99_ms"] {
            assert!(run[field].is_f64(), "{field}: {run}");
        }
        // At the lower rate, each shard has 2 disbursements, 1 file item, 2 repayments, 2 look-ups and 4
        // collected instalments.
        assert_eq!(run["accounting"]["rates"][0]["operations"].as_u64(), Some(11 * nodes));
    }
    let page = std::fs::read_to_string(&page).expect("a page");
    assert!(page.contains("linear ideal") && page.contains("Shared on one machine"));
}

/// Sends 100 operations to three nodes with two shards and to the baseline. Checks that both are verified, and that
/// every operation is counted. Returns the report.
fn run_online(workload: &str) -> Value {
    let directory = temp_dir();
    let arguments = ["bench", "online", "--shards", "2", "--workload", workload, "--json"];
    let size = ["--customers", "20", "--connections", "6", "--rate", "100", "--duration", "1"];
    // No machine is too slow for this limit.
    let rest = ["--p99-ms", "60000", "--data", text(directory.path())];
    let output = run(&[&arguments[..], &size, &rest].concat(), b"");
    assert_eq!(code(&output), 0, "{}{}", stdout_text(&output), stderr_text(&output));
    let report = last_line(&output);
    assert_eq!(report["verified"], true);
    for (run, shards) in [(&report, 2), (&report["baseline"], 1)] {
        assert_eq!((run["nodes"].as_u64(), run["shards"].as_u64()), (Some(3), Some(shards)));
        for field in ["per_second", "p50_ms", "p99_ms", "cpu_us", "busiest_node_cpu_us"] {
            assert!(run[field].is_f64(), "{field}: {run}");
        }
        let total = |field: &str| -> u64 {
            let kinds = run["operations"].as_object().expect("operations").values();
            kinds.map(|counts| counts[field].as_u64().expect(field)).sum()
        };
        let rejected: u64 = rejections(run).iter().map(|(_, _, count)| count).sum();
        assert_eq!((total("sent"), total("succeeded") + rejected), (100, 100), "{run}");
    }
    report
}

/// Returns the kind of operation, the status and the count of each rejection in an online run.
fn rejections(run: &Value) -> Vec<(&str, &str, u64)> {
    let mut found = Vec::new();
    for (kind, counts) in run["operations"].as_object().expect("operations") {
        for (status, count) in counts["rejected"].as_object().expect("statuses") {
            found.push((kind.as_str(), status.as_str(), count.as_u64().expect("a count")));
        }
    }
    found
}

#[test]
fn online_payments_are_rejected_only_without_funds() {
    let report = run_online("payments");
    for run in [&report, &report["baseline"]] {
        assert_eq!(rejections(run), [("unfunded_payment", "exceeds_credits", 1)]);
    }
    assert!(report["capacity_ratio"].is_f64(), "{report}");
}

#[test]
fn online_smallbank_does_the_same_work_on_shards() {
    let report = run_online("smallbank");
    assert_eq!(report["operations"].as_object().expect("operations").len(), 6);
    assert_eq!(rejections(&report), []);
    assert_eq!(rejections(&report["baseline"]), []);
    assert!(report["capacity_ratio"].is_f64(), "{report}");
}

#[test]
fn online_microloans_do_the_same_work_on_shards() {
    let report = run_online("microloans");
    assert_eq!(rejections(&report), []);
    assert_eq!(rejections(&report["baseline"]), []);
    assert!(report["capacity_ratio"].is_f64(), "{report}");
}

#[test]
fn shards_verifies_both_clusters() {
    let output = run(
        &["bench", "shards", "--shards", "2", "--replicas", "1", "--server", "--loans", "6000", "--json"],
        b"",
    );
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).expect("a JSON report");
    assert_eq!(report["verified"], true, "{report}");
    for operation in ["disbursement", "repayment"] {
        let [one, two, ratio] = ["one_shard_cpu_us", "sharded_cpu_us", "ratio"]
            .map(|name| report[operation][name].as_f64().expect(name));
        assert!(one > 0.0 && (ratio - two / one).abs() < 1e-9, "{report}");
    }
}

#[test]
fn usage_errors_are_reported() {
    for (arguments, expected) in [
        (&["bench", "failover", "--replicas", "1"][..], "--replicas 3"),
        (&["bench", "day-end", "--endpoint", "127.0.0.1:1"], "--endpoint"),
        (&["bench", "failover", "--endpoint", "127.0.0.1:1"], "--endpoint"),
        (&["bench", "shenzhen", "--loans", "29"], "30 due days"),
        (&["bench", "transfers", "--replicas", "3", "--cross-shard", "5"], "--shards 2"),
        (&["bench", "repay", "--replicas", "3", "--duration", "2"], "--duration"),
        (&["bench", "transfers", "--rejected", "101"], "0 to 100"),
        (&["bench", "transfers", "--replicas", "2"], "--replicas"),
        (&["bench", "transfers", "--shards", "2"], "--replicas 3"),
        (&["bench", "repay", "--batch", "1025"], "1024"),
        (&["bench", "compare", "one.json"], "SECOND.json"),
        (&["bench", "transfers", "one.json"], "unexpected argument"),
        (&["bench", "transfers", "--batch", "9000"], "8189"),
        (&["bench", "transfers", "--accounts", "1"], "--accounts"),
        (&["bench", "transfers", "--seed", "0"], "--seed"),
        (&["bench", "scale", "--nodes", "3,25"], "3 to 24"),
        (&["bench", "online", "--nodes", "2"], "3..=24"),
        (&["bench", "online", "--customers", "1"], "--customers"),
        (&["bench", "scale", "--replicas", "3"], "unexpected argument"),
        (&["bench", "transfers", "--nodes", "3"], "unexpected argument"),
        (&["bench", "transfers", "--all-due"], "--all-due"),
        (&["bench", "repay", "--kind", "pain.001"], "--kind"),
        (&["bench", "repay", "--duration", "5"], "--duration"),
        (&["bench", "shards", "--shards", "1"], "at least 2"),
        (&["bench", "shards", "--endpoint", "127.0.0.1:1"], "--endpoint"),
    ] {
        let output = run(arguments, b"");
        assert_eq!(code(&output), 2, "{arguments:?}");
        assert!(stderr_text(&output).contains(expected), "{arguments:?}: {}", stderr_text(&output));
    }
}

#[test]
fn cost_prints_every_assumption() {
    let directory = temp_dir();
    let report = fen_loadgen::RunReport {
        scenario: "transfers".to_owned(),
        verified: true,
        transfers_per_second: Some(1_000_000),
        measured_transfers: 1_000_000,
        cpu_seconds: 1.0,
        rss_bytes_per_account: 150.0,
        disk_bytes_per_record: 90.0,
        ..fen_loadgen::RunReport::default()
    };
    let path = directory.path().join("run.json");
    std::fs::write(&path, serde_json::to_string(&report).expect("JSON")).expect("written");
    let prices = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/prices.toml");
    let output = run(&["cost", "--run", text(&path), "--prices", prices], b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    for expected in ["hardware share", "retention", "Not included", "replace by quotations"] {
        assert!(stdout_text(&output).contains(expected), "{expected}: {}", stdout_text(&output));
    }
    std::fs::write(&path, "{}").expect("written");
    assert_eq!(code(&run(&["cost", "--run", text(&path), "--prices", prices], b"")), 2);
}
