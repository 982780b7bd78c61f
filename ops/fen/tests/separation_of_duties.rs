//! Uses a new cluster as its administrator, a stranger, a node, tellers and accountants would.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::bank::Bank;
use fen_access::Role;
use fen_access::access::Scope;

fn run(bank: &Bank, name: &str, command: &str) -> String {
    bank.fen(name, &command.split(' ').collect::<Vec<_>>())
}

#[track_caller]
fn expect(bank: &Bank, name: &str, command: &str, text: &str) {
    let output = run(bank, name, command);
    assert!(output.contains(text), "{name}: fen {command}: {output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_cluster_serves_neither_a_stranger_nor_a_node_and_audits_its_administrator() {
    let mut bank = Bank::open();
    bank.add_user("visitor", &[]).await;
    for (from, to) in
        [("authority.pem", "authority.pem"), ("node-1.pem", "client.pem"), ("node-1.key", "client.key")]
    {
        bank.write(&format!("node/{to}"), &std::fs::read_to_string(bank.path(from)).unwrap());
    }
    for (name, reason) in [("visitor", "role"), ("node", "is a node, not a client")] {
        for command in
            ["account open 66 --currency CNY --bank", "pay 1000 1001 5.00", "access list", "console"]
        {
            expect(&bank, name, command, reason);
        }
    }
    expect(&bank, "visitor", "cluster status", "has no role");
    assert_eq!(bank.rest("visitor", "GET", "/metrics", "").0, 403);
    assert_eq!(bank.rest("visitor", "GET", "/healthz", "").0, 200);
    let init = bank.users["visitor"].client.init(Vec::new(), 1).await.unwrap_err().to_string();
    assert!(init.contains("only a node's certificate"), "{init}");

    expect(&bank, "root", "pay 1000 1001 12.34", "Paid");
    expect(&bank, "root", "audit --who service/root --changes", "12.34 CNY from account 1000");
    expect(&bank, "root", "audit --who visitor", "refused");
    expect(&bank, "root", "audit --who node/1", "service/root becomes administrator");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_two_accountants_reach_the_share_capital() {
    let mut bank = Bank::with_nodes(1, 2);
    expect(&bank, "root", "account open 3100 --currency CNY --bank --code 3100", "Opened");
    let till = Scope { cash_codes: [3100].into(), ..Scope::default() };
    bank.add_user("anna", &[(Role::Teller, Scope::default()), (Role::LoanOfficer, Scope::default())]).await;
    bank.add_user("bo", &[(Role::Teller, till)]).await;
    for (name, role) in [
        ("cy", Role::Accountant),
        ("di", Role::Accountant),
        ("sun", Role::SecurityOfficer),
        ("wu", Role::SecurityOfficer),
    ] {
        bank.add_user(name, &[(role, Scope::default())]).await;
    }
    bank.enforce_grants("sun").await;
    expect(&bank, "root", "pay 3100 1001 1.00", "role");

    expect(&bank, "anna", "pay 1000 1003 5.00", "Paid");
    expect(&bank, "anna", "pay 3100 1003 40000.00", "which is the bank's own and not cash");
    expect(&bank, "bo", "pay 3100 1003 1.00", "Paid");
    expect(&bank, "bo", "pay 1000 1003 1.00", "not cash");

    let voucher = r#"{"id":"77","ledger":156,"narrative":"Goodwill","lines":[{"account_id":"3100","side":"debit","amount":"900"},{"account_id":"1004","side":"credit","amount":"900"}]}"#;
    assert!(bank.rest("anna", "POST", "/v1/vouchers", voucher).2.contains("lacks the role accountant"));
    assert!(bank.rest("cy", "POST", "/v1/vouchers", voucher).2.contains("proposal 1"));
    expect(&bank, "cy", "pay 3100 1004 9.00", "lacks the role");
    expect(&bank, "cy", "approve 1", "a different person");
    expect(&bank, "bo", "approve 1", "lacks the role accountant");
    expect(&bank, "di", "approve 1", "created");
    expect(&bank, "cy", "account 1004 --json", r#""credits_posted":"900""#);
    expect(&bank, "bo", "reverse 77", "lacks the role accountant");
}
