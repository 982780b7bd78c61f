//! Balance thresholds give the same events on one shard and on several.

use crate::compatibility::{RECORDED_WEBHOOK, fen, relay, start_cluster, start_webhook};
use serde_json::Value;
use std::collections::BTreeMap;
use tokio::runtime::Runtime;

const MARKS: &str = "[[mark]]\nname = 'high'\naccount = '101'\ncurrency = 'EUR'\nabove = '150.00'\n\
    [[mark]]\nname = 'low'\naccount = '101'\ncurrency = 'EUR'\nbelow = '50.00'\n";

/// With four shards, account 101 is on another shard than accounts 1 and 103.
const COMMANDS: [&str; 9] = [
    "account open 1 --currency EUR --bank",
    "account open 101 --currency EUR",
    "account open 103 --currency EUR",
    "pay 1 101 100.00 --id 1",
    "pay 101 1 60.00 --id 2",
    "pay 1 101 200.00 --id 3",
    "pay 101 103 100.00 --id 4",
    "pay 103 101 20.00 --id 5",
    "pay 101 1 120.00 --id 6",
];

/// Returns the mark, transfer and balance of each threshold event. Asserts that a second delivery is identical.
fn crossed_thresholds(shards: &str, port: &str) -> Vec<String> {
    let (runtime, fixture) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
    let (directory, endpoint) = (fixture.path(), format!("127.0.0.1:{port}"));
    let _cluster = start_cluster(directory, port, &["--nodes", "1", "--shards", shards]);
    for command in COMMANDS {
        let output =
            fen(directory).args(command.split(' ')).args(["--endpoint", &endpoint]).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
    }
    let config = format!(
        "cluster = ['{endpoint}']\nstate = 'state'\n[[webhook]]\nname = 'shop'\nurl = 'http://{RECORDED_WEBHOOK}/'\n\
         secret = 'shop.secret'\nevents = {{ types = ['fen.balance.crossed'] }}\n{MARKS}"
    );
    std::fs::write(directory.join("relay.toml"), config).unwrap();
    std::fs::write(directory.join("shop.secret"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLjSw").unwrap();
    let bodies = start_webhook(&runtime, directory);
    let deliver = || {
        let output =
            relay(directory).args(["replay", "--webhook", "shop", "--from", "beginning"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let events = bodies.try_iter().map(|body| serde_json::from_str::<Value>(&body).unwrap());
        events.map(|event| (event["id"].to_string(), event["data"].clone())).collect::<BTreeMap<_, _>>()
    };
    let events = deliver();
    assert_eq!(deliver(), events);
    let describe = |data: &Value| {
        ["transfer_id", "mark", "balance"].map(|field| data[field].as_str().unwrap()).join(" ")
    };
    let mut lines: Vec<String> = events.values().map(describe).collect();
    lines.sort();
    lines
}

#[test]
fn credits_from_other_shards_cross_the_thresholds_of_one_shard() {
    let single = crossed_thresholds("1", "21681");
    assert_eq!(single, ["2 low 4000", "3 high 24000", "5 high 16000", "6 low 4000"]);
    assert_eq!(crossed_thresholds("4", "21691"), single);
}
