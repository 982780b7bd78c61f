//! Payments that exchange currencies at the ledger's rates. The expected amounts were calculated by hand.

use super::{add_shard, leg, lookup, open_accounts, start_cluster, status};
use crate::fen::{Session, stderr_text, stdout_text};
use crate::nodes::Nodes;
use serde_json::{Value, json};

const YUAN_ACCOUNT: u64 = 21;
const YEN_ACCOUNT: u64 = 22;

fn dollar_rate(from: &str, rate: &str) -> Value {
    json!({"op": "set_exchange_rate", "ledger": 840, "base_ledger": 156, "from": from, "rate": rate, "margin": "1"})
}

fn quote(session: &mut Session, payer: u64, amount: u64, to_ledger: u32) -> Value {
    let request =
        json!({"op": "quote_exchange", "account_id": payer, "amount": amount, "to_ledger": to_ledger});
    session.send(&request.to_string())["results"][0].take()
}

fn exchange(id: u64, (payer, amount): (u64, u64), (payee, received): (u64, u64)) -> Value {
    let mut leg = leg(payer, payee, amount);
    leg["received"] = json!(received);
    json!({"op": "create_payment", "id": id, "legs": [leg]})
}

/// Returns credits less debits of the accounts with these ids.
fn balances<const N: usize>(session: &mut Session, ids: [u128; N]) -> [i64; N] {
    ids.map(|id| {
        let found = session.send(&json!({"op": "lookup_accounts", "ids": [id.to_string()]}).to_string());
        let amount = |field: &str| found["results"][0][field].as_str().unwrap().parse::<i64>().unwrap();
        amount("credits_posted") - amount("debits_posted")
    })
}

/// Returns the positions in dollars and yen, their costs, and the margin.
fn bank_balances(session: &mut Session) -> [i64; 5] {
    use fen_book::exchange::{equivalent_account, margin_account, position_account};
    let (yuan, dollar, yen) = (156.into(), 840.into(), 392.into());
    let costs = [dollar, yen].map(|currency| equivalent_account(currency, yuan));
    let accounts =
        [position_account(dollar), position_account(yen), costs[0], costs[1], margin_account(yuan)];
    balances(session, accounts.map(|account| account.id.get()))
}

fn open_bank(session: &mut Session) {
    session.send(r#"{"op":"day_end","through":"2026-03-01"}"#);
    open_accounts(session, 100_000);
    for (id, ledger) in [(YUAN_ACCOUNT, 156), (YEN_ACCOUNT, 392)] {
        let account =
            json!({"id": id, "ledger": ledger, "code": 2011, "flags": ["debits_must_not_exceed_credits"]});
        assert_eq!(status(session, &json!({"op": "create_accounts", "events": [account]})), "created");
    }
    assert_eq!(
        status(session, &exchange(100, (1, 10_000), (YUAN_ACCOUNT, 70_343))),
        "exchange_rate_not_found"
    );
    let yen = json!({"op": "set_exchange_rate", "ledger": 392, "base_ledger": 156, "from": "2026-03-02", "rate": "4.7125", "per": 100});
    for (command, expected) in [
        (dollar_rate("2026-03-02", "7.1054"), "created"),
        (dollar_rate("2026-03-02", "7.1054"), "exists"),
        (dollar_rate("2026-03-03", "7.2"), "created"),
        (dollar_rate("2026-03-04", "0"), "exchange_rate_is_invalid"),
        (yen, "created"),
        (
            json!({"op": "set_exchange_rate", "ledger": 156, "base_ledger": 840, "from": "2026-03-02", "rate": "0.14"}),
            "ledger_must_not_change",
        ),
    ] {
        assert_eq!(status(session, &command), expected, "{command}");
    }
}

fn exchange_and_refund(session: &mut Session) {
    // 100.00 USD are 710.54 CNY. After 1 %, 703.4346 CNY are left, which buy 14,926.99 JPY.
    let quoted = quote(session, 1, 10_000, 392);
    assert_eq!([&quoted["received"], &quoted["value"], &quoted["margin"]], ["14926", "70339", "715"]);
    let mut with_fee = exchange(102, (2, 10_000), (YEN_ACCOUNT, 14_926));
    with_fee["legs"].as_array_mut().unwrap().push(leg(2, 3, 50));
    let mut reserved = exchange(110, (1, 10_000), (YUAN_ACCOUNT, 70_343));
    reserved["capture"] = json!(false);
    for (command, expected) in [
        (exchange(100, (1, 10_000), (YUAN_ACCOUNT, 70_344)), "quote_has_changed"),
        (exchange(100, (1, 10_000), (YUAN_ACCOUNT, 70_343)), "created"),
        (with_fee, "created"),
        (reserved, "exchange_needs_immediate_payment"),
        (exchange(110, (1, 10_000), (2, 10_000)), "ledgers_must_be_different"),
        (exchange(110, (YUAN_ACCOUNT, 7), (1, 0)), "nothing_would_be_received"),
        (exchange(110, (1, 100_000), (YUAN_ACCOUNT, 703_434)), "exceeds_credits"),
        // 100.00 CNY less 1 % buy 13.933 USD.
        (exchange(111, (YUAN_ACCOUNT, 10_000), (4, 1_393)), "created"),
        (json!({"op": "refund_payment", "id": 112, "payment_id": 111}), "created"),
    ] {
        assert_eq!(status(session, &command), expected, "{command}");
    }
    assert_eq!(bank_balances(session), [20_000, -14_926, -142_108, 70_339, 1_426]);
    assert_eq!(balances(session, [1, 2, 3, 21, 22]), [90_000, 89_950, 100_050, 70_343, 14_926]);
    let first_leg = lookup(session, 102)["legs"][0].take();
    assert_eq!(
        [&first_leg["credit_account_id"], &first_leg["amount"], &first_leg["received"]],
        ["22", "10000", "14926"]
    );

    // A repeat and a refund use the rate of the payment.
    session.send(r#"{"op":"day_end","through":"2026-03-12"}"#);
    assert_eq!(quote(session, 1, 10_000, 156)["received"], "71280");
    assert_eq!(quote(session, 1, 10_000, 392)["status"], "exchange_rate_is_stale");
    assert_eq!(status(session, &exchange(100, (1, 10_000), (YUAN_ACCOUNT, 70_343))), "exists");
    for (id, amount) in (120..).zip([1, 3_333, 1, 7]) {
        let refund = json!({"op": "refund_payment", "id": id, "payment_id": 102, "leg_amounts": [amount, 0]});
        assert_eq!(status(session, &refund), "created");
    }
    // 33.42 % of 14,926 are 4,988.27.
    assert_eq!(balances(session, [2, 22]), [93_292, 14_926 - 4_989]);
    for (id, payment) in [(130, 100), (131, 102)] {
        assert_eq!(
            status(session, &json!({"op": "refund_payment", "id": id, "payment_id": payment})),
            "created"
        );
        assert_eq!(lookup(session, payment)["state"], "refunded");
    }
    assert_eq!(bank_balances(session), [0; 5]);
    assert_eq!(balances(session, [1, 2, 3, 21, 22]), [100_000, 100_000, 100_000, 0, 0]);
}

#[test]
fn refunds_undo_exchanges_on_one_book() {
    let mut session = Session::start(&[]);
    open_bank(&mut session);
    exchange_and_refund(&mut session);
}

#[test]
fn new_shards_have_the_rates_and_exchange_like_one_book() {
    let (mut nodes, endpoints) = start_cluster();
    let mut session = Session::start(&["--endpoint", &endpoints]);
    open_bank(&mut session);
    (0..2).for_each(|_| add_shard(&nodes, &endpoints));
    nodes.kill(3);
    exchange_and_refund(&mut session);
    nodes.start(3);
    nodes.run_ok(&["verify", "--endpoint", &endpoints]);
}

#[test]
fn general_ledger_uses_the_stored_rates() {
    let nodes = Nodes::new();
    let run = |line: &str| nodes.run(&format!("{line} --data books").split(' ').collect::<Vec<_>>());
    let ok = |line: &str| {
        let output = run(line);
        assert!(output.status.success(), "{line}: {}", stderr_text(&output));
        stdout_text(&output)
    };
    let write = |name: &str, text: &str| std::fs::write(nodes.directory().join(name), text).unwrap();
    write("chart.toml", include_str!("../../../examples/gl/small-bank.toml"));
    write("undated.csv", "currency,rate\nUSD,7\n");
    write(
        "rates.csv",
        "currency,rate,date\nCNY,1,2026-03-30\nUSD,7.1054,2026-03-30\nUSD,7.2,2026-03-31\nEUR,8,2026-03-30\n",
    );
    ok("account open 1 --currency CNY --bank --code 1001");
    ok("account open 1001 --currency CNY");
    ok("account open 1002 --currency USD");
    ok("day-end run --through 2026-03-29");
    ok("pay 1 1001 1000.00");
    assert!(stderr_text(&run("gl revalue")).contains("fen gl rates"));
    assert!(stderr_text(&run("gl rates undated.csv")).contains("date"));
    for _ in 0..2 {
        assert!(ok("gl rates rates.csv --margin 1").contains("7.2 CNY"));
    }
    assert!(ok("payment quote 1001 1002 710.54").contains("99.00 USD"));
    assert!(
        !run("payment create --leg 1001:1002:710.54:99.00 --condition available_min=1000.01")
            .status
            .success()
    );
    assert!(
        ok("payment create --leg 1001:1002:710.54:99.00 --condition available_min=1000.00")
            .contains("99.00 USD")
    );
    ok("day-end run --through 2026-03-31");
    ok("gl day 2026-03-30");
    ok("gl close 2026-03");
    // The bank owes 99.00 USD, which cost 703.43 CNY and are now worth 712.80 CNY.
    assert!(ok("gl positions").contains("-712.80"));
    write("rates.csv", "currency,rate,date\nUSD,7.3,2026-03-31\n");
    assert!(stderr_text(&run("gl rates rates.csv")).contains("closed"));
    ok("verify");
}
