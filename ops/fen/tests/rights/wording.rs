//! Sends every operation through every interface of two identical banks. In one of them, the node and the CLI
//! replace each message with its code or id. Error codes, causes, statuses and exit codes must not differ.

use super::ScopedRoleGrant;
use super::calls::send_dedicated_rpc;
use super::requests::{RequestTargets, request_for};
use crate::bank::{Bank, CNY};

use fen_access::access::Scope;
use fen_access::{Operation, Role};
use fen_api::{ErrorCode, with_error_code};
use serde_json::Value;

type EnvironmentVariables<'a> = &'a [(&'a str, &'a str)];

/// Collects the statuses, the error codes and their causes in a JSON response.
fn collect_statuses(value: &Value, found: &mut Vec<String>) {
    for (name, value) in value.as_object().into_iter().flatten() {
        match (name.as_str(), value.as_str()) {
            ("status" | "code", Some(text)) => found.push(text.to_owned()),
            ("cause", None) => found.push(value.to_string()),
            _other => collect_statuses(value, found),
        }
    }
    for value in value.as_array().into_iter().flatten() {
        collect_statuses(value, found);
    }
}

fn statuses(body: &str) -> Vec<String> {
    let mut found = Vec::new();
    for value in body.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        collect_statuses(&value, &mut found);
    }
    found
}

/// The interfaces that are compared. `fen exec` is a thin layer over the first.
const INTERFACES: [&str; 6] = ["grpc", "grpc-call", "rest", "rest-page", "console", "cli"];

/// Sends a request and describes its outcome without any message. Returns `None` if the interface lacks it.
async fn outcome(
    (bank, variables): (&Bank, EnvironmentVariables<'_>),
    name: &str,
    (operation, subject): (Operation, RequestTargets),
    interface: &str,
) -> Option<String> {
    let (request, user) = (request_for(operation, subject), &bank.users[name]);
    if !request.setup_command.is_empty() {
        let helper = if operation == Operation::LiftCustomer { "any-lender" } else { "any-teller" };
        bank.users[helper].client.execute(&request.setup_command).await.unwrap();
    }
    let rest = |method: &str, path: &str, body: &str| {
        let (status, _, body) = bank.rest(name, method, path, body);
        format!("{status} {:?}", statuses(&body))
    };
    Some(match interface {
        "grpc" if !request.exec_line.is_empty() => {
            match with_error_code(user.client.execute(&request.exec_line)).await {
                Ok(body) => format!("{:?}", statuses(&body)),
                Err(error) => format!("{} {:?}", error.code.name(), error.cause),
            }
        }
        "grpc-call" => {
            let call =
                Box::pin(async { send_dedicated_rpc(&user.client, operation, subject).await.transpose() });
            match with_error_code(call).await {
                Ok(response) => response.map(|_text| "accepted".to_owned())?,
                Err(error) => format!("{} {:?}", error.code.name(), error.cause),
            }
        }
        "rest" if !request.exec_line.is_empty() => rest("POST", "/v1/commands", &request.exec_line),
        "rest-page" if !request.rest_get_path.is_empty() => rest("GET", &request.rest_get_path, ""),
        "console" => {
            let page = request.console_page.as_ref()?;
            let form = page.fields.as_ref().map(|fields| format!("form={}&{fields}", user.form_token));
            let method = if form.is_some() { "POST" } else { "GET" };
            bank.browse(name, method, &page.path, form.as_deref().unwrap_or_default()).0.to_string()
        }
        // The exit code of `fen cluster status` depends on the machine, for example on its free disk space.
        "cli" if !request.cli_arguments.is_empty() && operation != Operation::ReadStatus => {
            let arguments: Vec<&str> = request.cli_arguments.iter().map(String::as_str).collect();
            let output = bank.fen_command(name, &arguments).envs(variables.iter().copied()).output().unwrap();
            output.status.to_string()
        }
        _other => return None,
    })
}

/// Sends every operation as a user who may request it and as one who may not. Returns each request with its
/// outcome, and the text of one rejection.
async fn run_all(variables: EnvironmentVariables<'_>) -> (Vec<(String, String)>, String) {
    let mut bank = Bank::with_environment(1, 1, variables);
    bank.add_pending_files_and_helpers().await;
    for role in super::staff_roles() {
        bank.add_user(role.name(), &[(role, Scope::default())]).await;
    }
    bank.add_user("second-officer", &[(Role::SecurityOfficer, Scope::default())]).await;
    bank.enforce_grants("security_officer").await;
    for role in super::staff_roles() {
        bank.log_in(role.name()).await;
    }
    let write_off = request_for(
        Operation::WriteOff,
        RequestTargets { ledger: CNY, first_unused_id: bank.last_id, amount: 1 },
    );
    let rejection =
        bank.users[Role::PaymentFileSubmitter.name()].client.execute(&write_off.exec_line).await.unwrap_err();

    let mut outcomes = Vec::new();
    for operation in Operation::ALL.iter().copied() {
        for is_allowed in [true, false] {
            let is_permitted_to = |role: Role| {
                ScopedRoleGrant { role, ledger: None, product: None, amount_limit: None }
                    .is_permitted_to(operation)
            };
            let Some(role) =
                super::staff_roles().into_iter().find(|role| is_permitted_to(*role) == is_allowed)
            else {
                continue;
            };
            // Starting a process is slow, and the CLI reports all denials in one place.
            for interface in INTERFACES.into_iter().filter(|interface| is_allowed || *interface != "cli") {
                bank.last_id += 10;
                let request =
                    (operation, RequestTargets { ledger: CNY, first_unused_id: bank.last_id, amount: 1 });
                if let Some(outcome) = outcome((&bank, variables), role.name(), request, interface).await {
                    outcomes
                        .push((format!("{} as {} via {interface}", operation.name(), role.name()), outcome));
                }
            }
        }
    }
    (outcomes, rejection.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_depends_on_the_wording_of_messages() {
    let (with_messages, message) = Box::pin(run_all(&[])).await;
    let (with_codes, code) = Box::pin(run_all(&[("FEN_TEST_CODES_AS_MESSAGES", "1")])).await;
    assert_eq!(code, "rejected: permission_denied", "the messages must be replaced");
    assert_ne!(message, code);

    assert_eq!(with_messages.len(), with_codes.len());
    let differences: Vec<_> =
        with_messages.iter().zip(&with_codes).filter(|(left, right)| left != right).collect();
    assert!(differences.is_empty(), "{differences:#?}");
    let approval = ErrorCode::AwaitingApproval { proposal_id: 0 };
    for expected in ["created", ErrorCode::PermissionDenied.name(), approval.name()] {
        assert!(with_codes.iter().any(|(_, outcome)| outcome.contains(expected)), "no outcome is {expected}");
    }
}
