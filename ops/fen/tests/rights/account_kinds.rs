//! Sends every operation of the permission table that names an account, as every role, with each kind of account in
//! each place. The two shards put some of the accounts out of the executing shard's sight.

use super::requests::{RequestTargets, request_for};
use super::{ExpectedOutcome, ScopedRoleGrant, documented_outcome, to_classified_reply};
use crate::bank::{Bank, CNY};
use fen_access::access::Scope;
use fen_access::{Operation, Role};
use fen_api::with_error_code;
use serde_json::{Value, json};

/// The bank's accounts, with their codes. Only code 1001 is cash.
const BANK_ACCOUNTS: [(u128, u16); 5] =
    [(3_000, 1001), (3_001, 3100), (3_002, 3100), (PARTITIONED | 1, 1001), (PARTITIONED | 2, 3100)];
const PARTITIONED: u128 = (u64::MAX as u128) << 64;

/// Returns the JSON pointers of the accounts that a command names.
fn account_places(value: &Value, pointer: &str) -> Vec<String> {
    let child = |key: String, value| account_places(value, &format!("{pointer}/{key}"));
    match value {
        Value::Object(fields) => fields.iter().flat_map(|(key, value)| child(key.clone(), value)).collect(),
        Value::Array(items) => {
            (0..).zip(items).flat_map(|(index, value)| child(format!("{index}"), value)).collect()
        }
        _ if pointer.ends_with("account_id") || pointer == "/to" => vec![pointer.to_owned()],
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    }
}

/// Returns an operation's set-up and request. A repayment names its payer.
fn commands(operation: Operation, subject: RequestTargets) -> Option<(Value, Value)> {
    let request = request_for(operation, subject);
    let mut command: Value =
        serde_json::from_str(&request.exec_line).ok().filter(|_| operation.is_change())?;
    if matches!(operation, Operation::Repay | Operation::Prepay | Operation::Recover) {
        command["account_id"] = json!("1001");
    }
    Some((serde_json::from_str(&request.setup_command).unwrap_or_default(), command))
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_teller_is_limited_to_customers_accounts_and_cash() {
    let mut bank = Bank::with_nodes(1, 2);
    let events = BANK_ACCOUNTS.map(|(id, code)| json!({"id": id.to_string(), "ledger": CNY, "code": code}));
    let administrator = bank.client_for_user("root");
    administrator.execute(&json!({"op": "create_accounts", "events": events}).to_string()).await.unwrap();
    let roles = super::staff_roles().into_iter();
    for role in roles.clone() {
        bank.add_user(role.name(), &[(role, Scope::default())]).await;
    }
    let (mut mismatches, mut denied_to_tellers) = (Vec::new(), 0);
    for operation in Operation::ALL.iter().copied() {
        let subject = |first_unused_id| RequestTargets { ledger: CNY, first_unused_id, amount: 1 };
        let Some((setup, command)) = commands(operation, subject(1)) else { continue };
        // The end of a reservation counts with the reservation's payer.
        let is_end = operation == Operation::EndReservations;
        let mut places = account_places(if is_end { &setup } else { &command }, "");
        places.retain(|place| !is_end || place.contains("debit"));
        // A sweep to another holder is also a payment, which a loan officer may not make.
        let roles =
            roles.clone().filter(|role| (operation, *role) != (Operation::SetSweep, Role::LoanOfficer));
        for (role, place) in roles.flat_map(|role| places.iter().map(move |place| (role, place))) {
            for (account, code) in BANK_ACCOUNTS {
                bank.last_id += 10;
                let (mut setup, mut command) = commands(operation, subject(bank.last_id)).unwrap();
                for value in
                    [&mut setup, &mut command].into_iter().filter_map(|value| value.pointer_mut(place))
                {
                    *value = json!(account.to_string());
                }
                if !setup.is_null() && administrator.execute(&setup.to_string()).await.is_err() {
                    assert_eq!(
                        (operation, account & PARTITIONED),
                        (Operation::LiftCustomer, PARTITIONED),
                        "{setup}"
                    );
                    continue;
                }
                let held = ScopedRoleGrant { role, ledger: None, product: None, amount_limit: None };
                let mut expected = documented_outcome(&[held], operation, subject(bank.last_id));
                if role == Role::Teller && code != 1001 && expected != ExpectedOutcome::Rejected {
                    (expected, denied_to_tellers) = (ExpectedOutcome::Rejected, denied_to_tellers + 1);
                }
                let (client, command) = (&bank.users[role.name()].client, command.to_string());
                let (observed, response) =
                    to_classified_reply(with_error_code(client.execute(&command)).await);
                if !expected.accepts(observed) {
                    mismatches.push(format!("{role}: {command}: expected {expected:?}: {response}"));
                }
            }
        }
    }
    assert!(mismatches.is_empty(), "{} cells are wrong:\n{}", mismatches.len(), mismatches.join("\n"));
    assert!(denied_to_tellers > 40, "{denied_to_tellers}");
}
