//! Tests authorisation through every interface of a cluster (command line, gRPC, REST and console) for every
//! operation and role, with and without a scope. The oracle is a table written from `docs/access.md`, not
//! from the code: `cluster/access/tests/rights.txt`.
//!
//! A new operation does not compile until it has a request ([`requests`]), and fails until it has a line in
//! the table. [`account_kinds`] tries each kind of account, [`scopes`] each kind of scope on two shards, and [`random`] sends random requests under random grants.
//! `wording` sends every request with
//! and without messages.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod account_kinds;
mod calls;
mod random;
mod requests;
mod scopes;
#[cfg(debug_assertions)]
mod wording;

use crate::bank::{Bank, CNY, USD};

use calls::{future_instruction, pending_file, send_dedicated_rpc};
use fen_access::access::Scope;
use fen_access::{Operation, Role};
use fen_api::{ClientError, CodedError, ErrorCause, with_error_code};
use fen_book::payment_files::{BatchOperation, BatchStatus};
use requests::{OperationRequest, RequestTargets, request_for};

const PERMISSIONS_TABLE: &str = include_str!("../../../cluster/access/tests/rights.txt");

/// Returns the roles that remain once access is closed: all except `administrator`.
fn staff_roles() -> Vec<Role> {
    Role::ALL.into_iter().filter(|role| *role != Role::Administrator).collect()
}

/// The observed outcome of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ObservedOutcome {
    /// It was executed, or the ledger returned a business rejection.
    Allowed,
    /// It awaits approval by a second user.
    AwaitsApproval,
    /// The caller is not authorised.
    Rejected,
    /// Its subject is not visible to the caller.
    NotFound,
}

/// The outcome that the documentation specifies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ExpectedOutcome {
    Allowed,
    AwaitsApproval,
    Rejected,
    /// It concerns a currency or product outside the caller's roles, so it is rejected or not found.
    OutOfScope,
    /// A read outside the caller's scope, which must reveal nothing.
    Hidden,
}

impl ExpectedOutcome {
    fn accepts(self, observed: ObservedOutcome) -> bool {
        match self {
            Self::Allowed => observed == ObservedOutcome::Allowed,
            Self::AwaitsApproval => observed == ObservedOutcome::AwaitsApproval,
            Self::Rejected => observed == ObservedOutcome::Rejected,
            Self::OutOfScope => matches!(observed, ObservedOutcome::Rejected | ObservedOutcome::NotFound),
            Self::Hidden => matches!(observed, ObservedOutcome::Allowed | ObservedOutcome::NotFound),
        }
    }
}

/// The kinds of object that a request can name and that may be invisible to the caller.
const OBJECT_KINDS: [&str; 5] = ["account", "loan", "payment", "customer", "reservation"];

/// Returns whether the response says "there is no KIND" or "KIND ID does not exist".
fn reports_object_not_found(response: &str, kind: &str) -> bool {
    let ends_with_object =
        |end: usize| response[..end].rsplit_once(' ').is_some_and(|(text, _id)| text.ends_with(kind));
    response.contains(&format!("here is no {kind}"))
        || response.match_indices(" does not exist").any(|(end, _)| ends_with_object(end))
}

fn classify(is_error: bool, response: &str) -> ObservedOutcome {
    let has = |all: &[&str]| all.iter().any(|phrase| response.contains(phrase));
    if has(&["it waits as proposal", "Another user must approve it"]) {
        ObservedOutcome::AwaitsApproval
    } else if has(&["lacks the role", "does not reach", "not authenticated"]) {
        ObservedOutcome::Rejected
    } else if OBJECT_KINDS.iter().any(|kind| reports_object_not_found(response, kind)) {
        ObservedOutcome::NotFound
    } else {
        let is_malformed = is_error && has(&["must be", "is missing", "unknown field", "an unknown op"]);
        assert!(!is_malformed, "the request itself is malformed: {response}");
        ObservedOutcome::Allowed
    }
}

/// The interface through which a request is sent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Interface {
    /// A generic command in JSON.
    GrpcJsonCommand,
    /// A dedicated gRPC call.
    GrpcDedicatedCall,
    Rest,
    /// A REST GET request.
    RestGet,
    FenExec,
    CommandLine,
    Console,
}

impl Interface {
    const ALL: [Self; 7] = [
        Self::GrpcJsonCommand,
        Self::GrpcDedicatedCall,
        Self::Rest,
        Self::RestGet,
        Self::FenExec,
        Self::CommandLine,
        Self::Console,
    ];
}

impl OperationRequest {
    /// Returns whether the request is available through this interface. For dedicated calls, only making the
    /// call shows this.
    fn supports(&self, interface: Interface) -> bool {
        match interface {
            Interface::GrpcJsonCommand | Interface::Rest | Interface::FenExec => !self.exec_line.is_empty(),
            Interface::GrpcDedicatedCall => true,
            Interface::RestGet => !self.rest_get_path.is_empty(),
            Interface::CommandLine => !self.cli_arguments.is_empty(),
            Interface::Console => self.console_page.is_some(),
        }
    }
}

/// An observed outcome and the response text.
type Reply = (ObservedOutcome, String);

fn to_classified_reply(result: Result<String, CodedError>) -> Reply {
    match result {
        Ok(text) => (classify(false, &text), text),
        Err(CodedError { error: ClientError::Refused(rejected), cause, .. }) => {
            let reason = rejected.message;
            let outcome = classify(true, &reason);
            assert_cause_matches(outcome, cause.as_deref(), &reason);
            (outcome, reason)
        }
        Err(error) => panic!("{error}"),
    }
}

/// Checks that an error has the cause of a denial if and only if its message reports one, and that both name the same caller.
fn assert_cause_matches(outcome: ObservedOutcome, cause: Option<&ErrorCause>, message: &str) {
    let is_denial =
        if let Some(ErrorCause::MissingRole { principal, .. } | ErrorCause::OutOfScope { principal, .. }) =
            cause
        {
            message.contains(principal)
        } else {
            matches!(cause, Some(ErrorCause::CredentialsRequired { .. }))
        };
    assert_eq!(is_denial, outcome == ObservedOutcome::Rejected, "{cause:?}: {message}");
}

/// Like [`assert_cause_matches`], for the JSON of a REST response or of `fen exec`.
fn assert_json_cause_matches(outcome: ObservedOutcome, response: &str) {
    let body: serde_json::Value =
        serde_json::from_str(response.lines().next().unwrap_or_default()).unwrap_or_default();
    let reason = body["error"]["reason"].as_str().unwrap_or(response);
    assert_cause_matches(outcome, ErrorCause::from_json(&body["error"]["cause"]).as_ref(), reason);
}

impl Bank {
    /// Registers one file awaiting approval, one standing instruction and one hold in each currency.
    async fn register_files(&self) {
        for ledger in [CNY, USD] {
            let subject = RequestTargets { ledger, first_unused_id: 0, amount: 0 };
            let BatchOperation::Enter(mut file) = pending_file(subject) else { panic!("a file") };
            "service/root".clone_into(&mut file.submitted_by);
            let reply = self
                .client_for_user("root")
                .submit_payment_file_command(&BatchOperation::Enter(file))
                .await
                .unwrap();
            assert_eq!(reply.outcome.status, BatchStatus::Created);
            let hold = serde_json::json!({"op": "hold", "account_id": subject.account(1), "reference": requests::PLACED_HOLD, "amount": 1});
            assert!(self.exec("root", &format!("{hold}\n")).contains("created"));
            let instruct = BatchOperation::Instruct(Box::new(future_instruction(subject)));
            let reply = self.client_for_user("root").submit_payment_file_command(&instruct).await.unwrap();
            assert_eq!(reply.outcome.status, BatchStatus::Created);
        }
    }

    /// Adds the pending files, and two helper users whose roles are unrestricted in every currency.
    async fn add_pending_files_and_helpers(&mut self) {
        self.register_files().await;
        self.add_user("any-teller", &[(Role::Teller, Scope::default())]).await;
        self.add_user("any-lender", &[(Role::LoanOfficer, Scope::default())]).await;
    }

    /// Sends a request as a user through one interface. Returns `None` if the operation is not available
    /// there.
    async fn send_as(
        &self,
        name: &str,
        (operation, subject): (Operation, RequestTargets),
        interface: Interface,
    ) -> Option<Reply> {
        let request = request_for(operation, subject);
        let client = &self.users[name].client;
        let rest = |method: &str, path: &str, body: &str| {
            let (status, _, text) = self.rest(name, method, path, body);
            let observed =
                if status == 404 { ObservedOutcome::NotFound } else { classify(status == 400, &text) };
            assert_json_cause_matches(observed, &text);
            (observed, text)
        };
        if !request.supports(interface) {
            return None;
        }
        if !request.setup_command.is_empty() {
            let helper = if operation == Operation::LiftCustomer { "any-lender" } else { "any-teller" };
            let setup_reply = self.users[helper].client.execute(&request.setup_command).await.unwrap();
            assert!(setup_reply.contains("created") || setup_reply.contains("exists"), "{setup_reply}");
        }
        Some(match interface {
            Interface::GrpcJsonCommand => {
                to_classified_reply(with_error_code(client.execute(&request.exec_line)).await)
            }
            Interface::GrpcDedicatedCall => {
                let call =
                    Box::pin(async { send_dedicated_rpc(client, operation, subject).await.transpose() });
                to_classified_reply(with_error_code(call).await.transpose()?)
            }
            Interface::Rest => rest("POST", "/v1/commands", &request.exec_line),
            Interface::RestGet => rest("GET", &request.rest_get_path, ""),
            Interface::FenExec => {
                let text = self.exec(name, &(request.exec_line + "\n"));
                let observed = classify(text.contains("\"error\""), &text);
                assert_json_cause_matches(observed, &text);
                (observed, text)
            }
            Interface::CommandLine => {
                let arguments: Vec<&str> = request.cli_arguments.iter().map(String::as_str).collect();
                let text = self.fen(name, &arguments);
                (classify(false, &text), text)
            }
            Interface::Console => self.send_via_console(name, &request)?,
        })
    }

    fn send_via_console(&self, name: &str, request: &OperationRequest) -> Option<Reply> {
        let page = request.console_page.as_ref()?;
        let form =
            page.fields.as_ref().map(|fields| format!("form={}&{fields}", self.users[name].form_token));
        let method = if form.is_some() { "POST" } else { "GET" };
        loop {
            let (status, _, text) =
                self.browse(name, method, &page.path, form.as_deref().unwrap_or_default());
            // Slow totals are still being calculated in the background.
            if !text.contains("data-live=\"soon\"") {
                let outcome = classify(false, &text);
                let is_denial = matches!(outcome, ObservedOutcome::Rejected);
                assert!(!is_denial || status < 500, "{}: a denial is no server error: {text}", page.path);
                return Some((outcome, text));
            }
        }
    }
}

/// Returns an operation's cells in the table, and the effect of a scope on it.
fn cells(operation: Operation) -> (Vec<&'static str>, &'static str) {
    let line = PERMISSIONS_TABLE.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let mut line = line.filter(|line| line.first() == Some(&operation.name()));
    let line = line.next().unwrap_or_else(|| panic!("{} has no line in the table", operation.name()));
    (line[1..=Role::ALL.len()].to_vec(), line[Role::ALL.len() + 1])
}

/// A granted role with its scope: currency, product and amount limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct ScopedRoleGrant {
    role: Role,
    ledger: Option<u32>,
    product: Option<u128>,
    amount_limit: Option<u128>,
}

impl ScopedRoleGrant {
    fn scope(self) -> Scope {
        Scope {
            ledgers: self.ledger.into_iter().collect(),
            products: self.product.map(|id| id.to_string()).into_iter().collect(),
            amount_limit: self.amount_limit,
            ..Scope::default()
        }
    }

    fn is_permitted_to(self, operation: Operation) -> bool {
        let column = Role::ALL.iter().position(|known| *known == self.role).unwrap();
        cells(operation).0[column] != "."
    }

    /// Returns whether the role's scope covers the request.
    fn covers(self, operation: Operation, subject: RequestTargets) -> bool {
        if operation == Operation::BackUp {
            // A backup copies the entire ledger.
            return self.scope() == Scope::default();
        }
        if cells(operation).1 == "o" {
            return self.role == Role::Operator || (self.ledger.is_none() && self.product.is_none());
        }
        if operation == Operation::WithdrawConsent {
            // A consent applies to all currencies.
            return self.ledger.is_none();
        }
        // A product that is being registered is in no role's scope yet.
        // A hold or collateral can secure a loan of any product.
        let is_outside_products =
            matches!(operation, Operation::PutProduct | Operation::Release | Operation::PutCollateral);
        let product = if is_outside_products { 0 } else { subject.product() };
        let has_product = PRODUCT_SCOPED_OPERATIONS.contains(&operation);
        self.ledger.is_none_or(|ledger| ledger == subject.ledger)
            && (!has_product || self.product.is_none_or(|own| own == product))
    }
}

/// Operations scoped by product: loan operations, and those that reveal all activity in a currency.
const PRODUCT_SCOPED_OPERATIONS: [Operation; 38] = [
    Operation::Release,
    Operation::PutCollateral,
    Operation::PutProduct,
    Operation::ReadLoans,
    Operation::Export,
    Operation::ReadFeed,
    Operation::OpenLine,
    Operation::Disburse,
    Operation::Repay,
    Operation::Prepay,
    Operation::Recover,
    Operation::Charge,
    Operation::Waive,
    Operation::Reverse,
    Operation::Chargeback,
    Operation::Refund,
    Operation::Reschedule,
    Operation::ChargeOff,
    Operation::WriteOff,
    Operation::SellLoan,
    Operation::WaiveDebt,
    Operation::SettleLoan,
    Operation::AssignLoan,
    Operation::PromiseToPay,
    Operation::Remind,
    Operation::DisburseTakingsLoan,
    Operation::RepayTakingsLoan,
    Operation::WriteOffTakingsLoan,
    Operation::AllowNewLoans,
    Operation::AddGuarantee,
    Operation::CallGuarantee,
    Operation::ReleaseGuarantee,
    Operation::PledgeCollateral,
    Operation::ReleaseCollateral,
    Operation::SecureByGroup,
    Operation::CallGroup,
    Operation::SetCoverPolicy,
    Operation::MigrateLoan,
];

/// Operations that move an amount or approve one.
const AMOUNT_LIMITED_OPERATIONS: [Operation; 19] = [
    Operation::CreateTransfers,
    Operation::OpenLine,
    Operation::Disburse,
    Operation::Repay,
    Operation::Prepay,
    Operation::Recover,
    Operation::Charge,
    Operation::Waive,
    Operation::Chargeback,
    Operation::Refund,
    Operation::WaiveDebt,
    Operation::SettleLoan,
    Operation::ConfirmReceivable,
    Operation::PassReceivable,
    Operation::SellReceivable,
    Operation::ReleaseFile,
    Operation::DisburseTakingsLoan,
    Operation::RepayTakingsLoan,
    Operation::MigrateLoan,
];

/// Returns the documented outcome of a request: some role must grant the operation, cover its scope and allow
/// its amount.
fn documented_outcome(
    roles: &[ScopedRoleGrant],
    operation: Operation,
    subject: RequestTargets,
) -> ExpectedOutcome {
    let (cells, scope) = cells(operation);
    let granting: Vec<ScopedRoleGrant> =
        roles.iter().copied().filter(|held| held.is_permitted_to(operation)).collect();
    if granting.is_empty() {
        // An operator who runs day-end may see which files remain, but not their contents.
        let runs_day_end =
            operation == Operation::ReadFiles && roles.iter().any(|held| held.role == Role::Operator);
        return if runs_day_end { ExpectedOutcome::Allowed } else { ExpectedOutcome::Rejected };
    }
    let covering: Vec<ScopedRoleGrant> =
        granting.into_iter().filter(|held| scope == "-" || held.covers(operation, subject)).collect();
    if covering.is_empty() {
        return if scope == "h" { ExpectedOutcome::Hidden } else { ExpectedOutcome::OutOfScope };
    }
    if cells.contains(&"2") {
        return ExpectedOutcome::AwaitsApproval;
    }
    let amount =
        if operation == Operation::ReleaseFile { calls::PENDING_FILE_TOTAL } else { subject.amount.into() };
    let amount = if AMOUNT_LIMITED_OPERATIONS.contains(&operation) { amount } else { 0 };
    // A reschedule counts with the amount owed, and the test loans owe more than any limit.
    let amount = if operation == Operation::Reschedule { u128::MAX } else { amount };
    if covering.iter().any(|held| held.amount_limit.is_none_or(|up_to| amount <= up_to)) {
        ExpectedOutcome::Allowed
    } else if operation == Operation::ReleaseFile {
        // The approver is already the second user.
        ExpectedOutcome::Rejected
    } else {
        ExpectedOutcome::AwaitsApproval
    }
}

/// Adjusts the expected outcome for an interface. Interactive interfaces first look up the named object, and
/// a search page returns only what the user may see.
fn adjust_for_interface(
    expected: ExpectedOutcome,
    operation: Operation,
    subject: RequestTargets,
    interface: Interface,
) -> ExpectedOutcome {
    let is_search_page =
        || request_for(operation, subject).console_page.is_some_and(|page| page.is_search_page);
    match (expected, interface) {
        (ExpectedOutcome::OutOfScope, Interface::Console) if is_search_page() => ExpectedOutcome::Hidden,
        (ExpectedOutcome::Rejected, Interface::Console | Interface::CommandLine) => {
            ExpectedOutcome::OutOfScope
        }
        // Only one shard is queried, and the payment may be on another.
        (ExpectedOutcome::Allowed, _) if operation == Operation::Prove => ExpectedOutcome::Hidden,
        (expected, _) => expected,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_interface_enforces_the_same_permissions() {
    let mut bank = Bank::open();
    bank.add_pending_files_and_helpers().await;
    let mut users = Vec::new();
    for role in staff_roles() {
        for ledger in [None, Some(USD)] {
            let held = ScopedRoleGrant { role, ledger, product: None, amount_limit: None };
            let name = format!("{}{}", role.name(), if ledger.is_some() { "-usd" } else { "" });
            bank.add_user(&name, &[(role, held.scope())]).await;
            users.push((name, held));
        }
    }
    bank.enforce_grants("security_officer").await;
    let mut mismatches = Vec::new();
    for (name, held) in &users {
        bank.log_in(name).await;
        for operation in Operation::ALL.iter().copied() {
            let mut interfaces_tried = 0;
            for interface in Interface::ALL {
                bank.last_id += 10;
                let subject = RequestTargets { ledger: CNY, first_unused_id: bank.last_id, amount: 1 };
                // Starting a process is slow, so only one user tries all operations this way. The random test
                // covers the others.
                let is_slow = matches!(interface, Interface::FenExec | Interface::CommandLine);
                if is_slow && !request_for(operation, subject).exec_line.is_empty() && name != "teller" {
                    continue;
                }
                let Some((observed, response)) = bank.send_as(name, (operation, subject), interface).await
                else {
                    continue;
                };
                let expected = documented_outcome(std::slice::from_ref(held), operation, subject);
                let expected = adjust_for_interface(expected, operation, subject, interface);
                interfaces_tried += 1;
                if !expected.accepts(observed) {
                    let name = operation.name();
                    mismatches.push(format!(
                        "{name} as {held:?} via {interface:?}: got {observed:?}, expected {expected:?}: \
                         {response}"
                    ));
                }
            }
            assert!(interfaces_tried > 0, "{} is not available through any interface", operation.name());
        }
    }
    assert!(mismatches.is_empty(), "{} cells are wrong:\n{}", mismatches.len(), mismatches.join("\n"));
}
