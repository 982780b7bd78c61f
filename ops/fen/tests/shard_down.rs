//! The `fen` commands of a teller while one shard is down. `cluster/tests/failure_isolation.rs` covers every
//! operation and report through REST.

use crate::fen::{stderr_text, stdout_text};
use crate::nodes::Nodes;
use serde_json::Value;
use std::process::Output;

const PRODUCT_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/products/consumer-loan.toml");
const BANK_ACCOUNT: &str = "ffffffff-ffff-ffff-0000-0000000f1801";

/// Commands about one customer, with placeholders for two accounts of one shard and a loan.
const CUSTOMER_COMMANDS: [&str; 9] = [
    "pay PAYER PAYEE 10.00",
    "account PAYER",
    "statement PAYER",
    "customer PAYER",
    "loan LOAN",
    "loan repay LOAN 10.00",
    "statement --loan LOAN",
    "hold place PAYER 1.00 --reference 17",
    "search accounts --id PAYER",
];

fn run(nodes: &Nodes, command: &str) -> Output {
    let line = format!("{command} --json --endpoint {}", nodes.endpoints(&[1, 2]).join(","));
    nodes.run(&line.split(' ').collect::<Vec<_>>())
}

fn run_ok(nodes: &Nodes, command: &str) -> String {
    let output = run(nodes, command);
    assert!(output.status.success(), "{command}: {}{}", stdout_text(&output), stderr_text(&output));
    stdout_text(&output)
}

/// Starts a cluster with a loan product, whose second shard is only on node 3. The first is the home of the ids
/// below 2,048.
fn start_two_shards(ids_unique_per_shard: bool) -> Nodes {
    let mut nodes = Nodes::new();
    (1..=3).for_each(|node| nodes.add_with_ids_unique_per_shard(node, ids_unique_per_shard));
    nodes.run_ok(&["cluster", "init", "node-1.toml", "node-2.toml", "node-3.toml"]);
    run_ok(&nodes, "cluster rebalance --pause");
    run_ok(&nodes, "cluster add-shard --nodes 3");
    std::fs::copy(PRODUCT_FILE, nodes.directory().join("product.toml")).unwrap();
    run_ok(&nodes, "product product.toml");
    nodes
}

/// Opens two accounts and a loan on a shard, and returns the commands about them.
fn prepare_commands(nodes: &Nodes, shard: u32) -> Vec<String> {
    let ids: Vec<String> = (1001..1021).map(|id: u32| id.to_string()).collect();
    let located: Value =
        serde_json::from_str(&run_ok(nodes, &format!("cluster locate {}", ids.join(" ")))).unwrap();
    let on_shard = located["accounts"].as_array().unwrap().iter().filter(|account| account["shard"] == shard);
    let accounts: Vec<&str> = on_shard.map(|account| account["account_id"].as_str().unwrap()).collect();
    let (payer, payee, loan) = (accounts[0], accounts[1], shard.to_string());
    for account in [payer, payee] {
        run_ok(nodes, &format!("account open {account} --currency CNY"));
    }
    let terms = "--product 102 --annual-rate 12 --periods 12 --on 2026-09-01";
    run_ok(nodes, &format!("loan disburse {payer} 30000.00 --loan {loan} {terms}"));
    let fill =
        |command: &&str| command.replace("PAYER", payer).replace("PAYEE", payee).replace("LOAN", &loan);
    CUSTOMER_COMMANDS.iter().map(fill).collect()
}

/// Pays under the same id on both shards, from the payer in each shard's first command. Returns the payers.
fn pay_with_same_id(nodes: &Nodes, commands: [&[String]; 2], id: u32) -> [String; 2] {
    commands.map(|commands| {
        run_ok(nodes, &format!("{} --id {id}", commands[0]));
        commands[0].split(' ').nth(1).unwrap().to_owned()
    })
}

#[test]
fn ambiguous_reversal_is_rejected_and_a_lost_shard_blocks_no_other() {
    let mut nodes = start_two_shards(true);
    let (healthy, lost) = (prepare_commands(&nodes, 1), prepare_commands(&nodes, 2));
    let payers = pay_with_same_id(&nodes, [&healthy, &lost], 500);
    let output = run(&nodes, "reverse 500");
    let error = stdout_text(&output) + &stderr_text(&output);
    assert!(!output.status.success(), "{error}");
    assert!(payers.iter().all(|payer| error.contains(&format!("from account {payer}"))), "{error}");
    for payer in &payers {
        let reversed = run_ok(&nodes, &format!("reverse 500 --account {payer}"));
        assert!(reversed.contains("created"), "{reversed}");
    }

    run_ok(&nodes, &format!("{} --id 501", healthy[0]));
    run_ok(&nodes, "loan repay 1 10.00 --id 502");
    nodes.kill(3);
    for (command, is_success) in [("search transfers --id 501", false), ("reverse 501", true)] {
        let output = run(&nodes, command);
        let printed = stdout_text(&output) + &stderr_text(&output);
        assert_eq!(output.status.success(), is_success, "{command}: {printed}");
        assert!(printed.contains("shard 2: not searched"), "{command}: {printed}");
    }
    run_ok(&nodes, "reverse 502");
}

#[test]
fn unknown_outcome_names_the_arguments_for_a_safe_retry() {
    let mut nodes = start_two_shards(false);
    let [debtor, supplier] =
        [1, 2].map(|shard| prepare_commands(&nodes, shard)[0].split(' ').nth(1).unwrap().to_owned());
    let command = format!("receivable confirm {debtor} {supplier} 10.00 --due 2026-12-01");

    // The lookups need only the debtor's shard, so it is the write that times out.
    nodes.kill(3);
    let output = run(&nodes, &command);
    let error = stderr_text(&output);
    assert_eq!(output.status.code(), Some(3), "{error}");
    let (_, hint) = error.split_once("the outcome is unknown: repeat the command with `").expect(&error);
    let (retry_arguments, _) = hint.split_once('`').unwrap();

    nodes.start(3);
    let repeated: Value =
        serde_json::from_str(&run_ok(&nodes, &format!("{command} {retry_arguments}"))).unwrap();
    assert_eq!(retry_arguments, format!("--id {}", repeated["id"].as_str().unwrap()));
    let listed: Value = serde_json::from_str(&run_ok(&nodes, &format!("receivable list {debtor}"))).unwrap();
    assert_eq!(listed.as_array().map(Vec::len), Some(1), "{listed}");
}

/// Returns the payer and the payee of a shard's commands.
fn parties(commands: &[String]) -> [String; 2] {
    [1, 2].map(|position| commands[0].split(' ').nth(position).unwrap().to_owned())
}

fn voucher_command([debit, credit]: &[String; 2], id: u32) -> String {
    format!("gl post --debit {debit}=2.00 --credit {credit}=2.00 --narrative Correction --id {id}")
}

/// Posts the payments and vouchers that [`check_documents_and_vouchers`] uses.
fn prepare_payments(nodes: &Nodes, healthy: &[String; 2], lost: &[String; 2]) {
    let ([payer, payee], remote) = (healthy, &lost[0]);
    for command in [
        format!("customer {payee} --name Healthy"),
        format!("customer {remote} --name Remote"),
        format!("pay {payer} {payee} 1.00 --id 600"),
        format!("pay {payer} {payee} 1.00 --id 601"),
        "reverse 601".to_owned(),
        format!("pay {payer} {remote} 1.00 --id 602"),
        "loan repay 1 10.00 --id 603".to_owned(),
        format!("account open {BANK_ACCOUNT} --currency CNY --bank"),
        format!("receivable confirm {payer} {payee} 50.00 --due 2026-12-01 --id {payer}"),
        // The id of this voucher's reversal has its home on the first shard too.
        voucher_command(healthy, 609),
        voucher_command(lost, 605),
    ] {
        run_ok(nodes, &command);
    }
    let conflict = run(nodes, &voucher_command(healthy, 605));
    assert!(stderr_text(&conflict).contains("exists with different voucher"), "{conflict:?}");
}

/// Checks documents, exports and vouchers while the other shard is down.
fn check_documents_and_vouchers(nodes: &Nodes, healthy: &[String; 2]) {
    let document = |arguments: &str| {
        run_ok(nodes, &format!("document {arguments} --out document.csv"));
        std::fs::read_to_string(nodes.directory().join("document.csv")).unwrap()
    };
    for (payment, is_reversed) in [(600, false), (601, true), (603, false)] {
        let receipt = document(&format!("receipt {payment}"));
        assert_eq!(receipt.contains("was reversed"), is_reversed, "{receipt}");
    }
    let statement = document(&format!("statement {}", healthy[0]));
    assert!(statement.contains("Healthy") && !statement.contains("Remote"), "{statement}");
    for table in ["transfers", "accounts"] {
        let export = run_ok(nodes, &format!("export --what {table} --account {}", healthy[0]));
        assert!(export.contains(&format!("{},", healthy[0])), "{export}");
    }
    for command in [voucher_command(healthy, 606), "reverse 609".to_owned()] {
        for status in ["created", "exists"] {
            let output = run_ok(nodes, &command);
            assert!(output.contains(status), "{command}: {output}");
        }
    }
}

#[test]
fn only_commands_that_need_a_lost_shard_fail() {
    let mut nodes = start_two_shards(false);
    let (healthy, mut lost) = (prepare_commands(&nodes, 1), prepare_commands(&nodes, 2));
    let (healthy_parties, lost_parties) = (parties(&healthy), parties(&lost));
    prepare_payments(&nodes, &healthy_parties, &lost_parties);
    lost.extend(["trial-balance", "portfolio"].map(String::from));
    lost.push(voucher_command(&lost_parties, 605));

    nodes.kill(3);
    let nodes = &nodes;
    std::thread::scope(|scope| {
        for command in &lost {
            scope.spawn(move || {
                let output = run(nodes, command);
                let error = stdout_text(&output) + &stderr_text(&output);
                assert!(!output.status.success() && error.contains("shard 2"), "{command}: {error}");
            });
        }
        for command in &healthy {
            run_ok(nodes, command);
        }
        // Half of the generated ids belong on the lost shard.
        for _account in 0..8 {
            run_ok(nodes, "account open --currency CNY");
        }
        check_documents_and_vouchers(nodes, &healthy_parties);
        let [payer, payee] = &healthy_parties;
        run_ok(nodes, &format!("pay {BANK_ACCOUNT} {payer} 1.00"));
        run_ok(nodes, &format!("pay {payer} {BANK_ACCOUNT} 1.00"));
        run_ok(nodes, &format!("receivable sell {payer} {payee} {BANK_ACCOUNT} 5.00 --price 4.00"));
        run_ok(nodes, "cluster rebalance");
        let plan = run_ok(nodes, "cluster rebalance --dry-run");
        assert!(plan.contains("shard 2 has no quorum"), "{plan}");
    });
}
