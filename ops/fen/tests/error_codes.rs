//! Tests that no behaviour depends on the wording of a message. With `FEN_TEST_CODES_AS_MESSAGES`, a node
//! replaces each error message with its code, and the catalogue replaces each message with its id.

#![cfg(debug_assertions)]
#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod embedded;

use crate::bank::{Bank, CNY};

use fen_access::Role;
use fen_access::access::Scope;
use fen_api::{ErrorCause, ErrorCode, with_error_code};
use fen_book::AccountId;
use serde_json::{Value, json};

const CODES_AS_MESSAGES_ENV: [(&str, &str); 1] = [("FEN_TEST_CODES_AS_MESSAGES", "1")];
const WRITE_OFF_COMMAND: &str = r#"{"op":"write_off","id":"555","loan_id":"17"}"#;

/// Returns the error object in the last line of a command's output or of a response body.
fn parse_error_object(output: &str) -> Value {
    let line = output.lines().last().unwrap_or_default();
    serde_json::from_str::<Value>(line).unwrap_or_else(|_| panic!("{output}"))["error"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn approval_and_permission_do_not_depend_on_messages() {
    let mut bank = Bank::with_environment(1, 1, &CODES_AS_MESSAGES_ENV);
    let small = Scope { ledgers: [CNY].into(), amount_limit: Some(5_000), ..Scope::default() };
    bank.add_user("anna", &[(Role::Teller, small)]).await;
    for (name, role) in [
        ("li", Role::LoanOfficer),
        ("sub", Role::PaymentFileSubmitter),
        ("sun", Role::SecurityOfficer),
        ("wu", Role::SecurityOfficer),
    ] {
        bank.add_user(name, &[(role, Scope::default())]).await;
    }
    bank.enforce_grants("sun").await;

    let pending = with_error_code(bank.users["li"].client.execute(WRITE_OFF_COMMAND)).await.unwrap_err();
    assert_eq!(pending.to_string(), "rejected: awaiting_approval");
    assert_eq!(pending.code, ErrorCode::AwaitingApproval { proposal_id: 1 });
    let denied = with_error_code(bank.users["sub"].client.execute(WRITE_OFF_COMMAND)).await.unwrap_err();
    assert_eq!(denied.code, ErrorCode::PermissionDenied);
    let missing_role =
        ErrorCause::MissingRole { principal: "person/sub".to_owned(), operation: "write_off".to_owned() };
    assert_eq!(denied.cause.as_deref(), Some(&missing_role));
    let (_, head, body) = bank.rest("sub", "POST", "/v1/commands", WRITE_OFF_COMMAND);
    let cause = r#"{"name":"missing_role","operation":"write_off","principal":"person/sub"}"#;
    assert_eq!(parse_error_object(&body)["cause"].to_string(), cause);
    assert!(head.contains(&format!("fen-error-cause: {cause}")), "{head}");
    let (_, _, body) =
        bank.rest("li", "POST", "/v1/commands", r#"{"op":"write_off","id":"x","loan_id":"17"}"#);
    assert_eq!(parse_error_object(&body)["cause"], json!({"name": "invalid_field", "field": "id"}));

    let (status, _, body) = bank.rest("li", "POST", "/v1/commands", WRITE_OFF_COMMAND);
    let pending = parse_error_object(&body);
    assert_eq!(
        (status, &pending["code"], &pending["proposal"]),
        (403, &"awaiting_approval".into(), &1.into())
    );
    let (status, head, body) = bank.rest("li", "GET", "/v1/no-such-path", "");
    assert_eq!((status, &parse_error_object(&body)["code"]), (404, &"not_found".into()));
    assert!(head.contains("fen-error-code: not_found"), "{head}");
    let (status, _, body) = bank.rest("anna", "GET", "/v1/accounts/424242", "");
    assert_eq!((status, &parse_error_object(&body)["field"]), (404, &"id".into()));

    let pending = parse_error_object(&bank.fen("anna", &["pay", "1001", "1002", "100.00", "--json"]));
    assert_eq!((&pending["code"], &pending["proposal"]), (&"awaiting_approval".into(), &2.into()));
    let denied = parse_error_object(&bank.fen("sub", &["approve", "1", "--json"]));
    assert_eq!(
        (&denied["code"], &denied["cause"]["name"]),
        (&"permission_denied".into(), &"missing_role".into())
    );
    assert_eq!(
        parse_error_object(&bank.fen("anna", &["cluster", "drain", "--node", "9", "--json"]))["code"],
        "not_found"
    );
    let file = "id,act,debit_account,credit_account,creditor_name,amount,currency\nS-2,transfer,1001,1002,Payee,1.00,CNY\n";
    bank.write("due.csv", file);
    let submitted = bank.fen("sub", &["batch", "submit", "due.csv"]);
    assert!(submitted.contains("a user with the releaser role can execute it"), "{submitted}");

    let mut set_limit = async |user: &str| {
        bank.log_in(user).await;
        let form = format!("form={}&id={:032x}&limit=7.00", bank.users[user].form_token, 77);
        bank.browse(user, "POST", "/console/accounts/1002/set_limits", &form)
    };
    let (_, _, page) = set_limit("li").await;
    assert!(page.contains("action=\"/console/proposals/3/reason\""), "{page}");
    let (status, _, page) = set_limit("sub").await;
    assert!(status == 403 && page.contains("permission_denied"), "{status}: {page}");
    // This page calls the cluster client directly.
    let (status, _, page) = bank.browse("li", "GET", "/console/audit?who=anna", "");
    assert!(status == 403 && page.contains("permission_denied"), "{status}: {page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn shard_without_a_quorum_is_named() {
    let mut bank = Bank::with_environment(2, 1, &CODES_AS_MESSAGES_ENV);
    bank.add_user("anna", &[(Role::Teller, Scope::default())]).await;
    bank.log_in("anna").await;
    bank.kill(2);
    let (bank, runtime) = (&bank, tokio::runtime::Handle::current());
    // Each caller waits for its timeout, so they run concurrently.
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let (status, head, body) = bank.rest("anna", "GET", "/v1/accounts/1001", "");
            let error = parse_error_object(&body);
            assert_eq!(
                (status, &error["code"], &error["shard"]),
                (503, &"shard_unavailable".into(), &1.into())
            );
            assert!(head.contains("fen-shard: 1"), "{head}");
        });
        scope.spawn(|| {
            // This command reads the cluster directory.
            let error = parse_error_object(&bank.fen("anna", &["proposals", "--json"]));
            assert_eq!(error["code"], "unavailable", "{error}");
        });
        scope.spawn(|| assert_eq!(bank.browse("anna", "GET", "/console/accounts/1001", "").0, 503));
        scope.spawn(|| {
            let ids = [AccountId::new(1_001)];
            let error = runtime.block_on(with_error_code(bank.users["anna"].client.lookup_accounts(&ids)));
            assert_eq!(error.unwrap_err().code, ErrorCode::ShardUnavailable { shard_number: 1 });
        });
    });
}
