//! Tests scoped roles on two shards, where the gateway checks an operation's other parties before its own shard sees it.

use super::requests::RequestTargets;
use super::{Interface, ScopedRoleGrant, adjust_for_interface, documented_outcome};
use crate::bank::{Bank, CNY, USD};

use fen_access::access::Scope;
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_access::{Operation, Role};
use fen_api::{ClientError, ErrorCause};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_json::command::{ExecCommand, parse_command};
use serde_json::{Value, json};
use std::fmt::{Debug, Display};

#[tokio::test(flavor = "multi_thread")]
async fn every_operation_of_a_role_respects_its_currency_product_and_amount() {
    let mut bank = Bank::with_nodes(1, 2);
    bank.add_pending_files_and_helpers().await;
    for name in ["sun", "wu"] {
        bank.add_user(name, &[(Role::SecurityOfficer, Scope::default())]).await;
    }
    // The requests are in CNY, for product 102 and 50.01.
    let scopes = [
        (Some(USD), None, None),
        (None, Some(103), None),
        (None, Some(102), None),
        (Some(CNY), None, Some(5_000)),
    ];
    let mut users = Vec::new();
    for role in [Role::Teller, Role::LoanOfficer, Role::ProductOwner] {
        for (ledger, product, amount_limit) in scopes {
            let (name, held) =
                (format!("scoped-{}", users.len()), ScopedRoleGrant { role, ledger, product, amount_limit });
            bank.add_user(&name, &[(role, held.scope())]).await;
            users.push((name, held));
        }
    }
    bank.enforce_grants("sun").await;
    let (interface, mut mismatches) = (Interface::GrpcJsonCommand, Vec::new());
    for (name, held) in users {
        for operation in Operation::ALL.iter().copied().filter(|operation| held.is_permitted_to(*operation)) {
            bank.last_id += 10;
            let subject = RequestTargets { ledger: CNY, first_unused_id: bank.last_id, amount: 5_001 };
            let Some((observed, response)) = bank.send_as(&name, (operation, subject), interface).await
            else {
                continue;
            };
            let expected = documented_outcome(&[held], operation, subject);
            let expected = adjust_for_interface(expected, operation, subject, interface);
            if !expected.accepts(observed) {
                mismatches
                    .push(format!("{} as {held:?}: expected {expected:?}: {response}", operation.name()));
            }
        }
        bank.withdraw_all_proposals("sun").await;
    }
    assert!(mismatches.is_empty(), "{} are wrong:\n{}", mismatches.len(), mismatches.join("\n"));
}

#[track_caller]
fn assert_out_of_scope<T: Debug, E: Debug + Display>(response: &Result<T, E>) {
    assert!(
        response.as_ref().is_err_and(|error| error.to_string().contains("does not reach")),
        "{response:?}"
    );
}

impl Bank {
    async fn execute_as(&self, name: &str, request: &Value) -> Result<String, ClientError> {
        self.users[name].client.execute(&request.to_string()).await
    }

    /// Executes a request with one event, which must be new and succeed.
    async fn create_as(&self, name: &str, request: &Value) {
        let response = self.execute_as(name, request).await.unwrap();
        assert!(response.contains("\"created\""), "{request}: {response}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_outside_the_scope_changes_and_reveals_nothing() {
    let mut bank = Bank::with_nodes(1, 2);
    for (name, role, ledger, product) in [
        ("lender", Role::LoanOfficer, None, None),
        ("teller", Role::Teller, None, None),
        ("lender-102", Role::LoanOfficer, None, Some(102)),
        ("lender-103", Role::LoanOfficer, None, Some(103)),
        ("lender-usd", Role::LoanOfficer, Some(USD), None),
        ("teller-usd", Role::Teller, Some(USD), None),
        ("sun", Role::SecurityOfficer, None, None),
        ("wu", Role::SecurityOfficer, None, None),
    ] {
        let held = ScopedRoleGrant { role, ledger, product, amount_limit: None };
        bank.add_user(name, &[(role, held.scope())]).await;
    }
    bank.enforce_grants("sun").await;
    takings_loan_of_another_product(&bank).await;
    decision_in_another_currency(&bank).await;
    loan_batch_that_is_executed_in_steps(&bank).await;
    local_and_cross_shard_reservations(&bank).await;
    blocked_holder_in_another_currency(&bank).await;
}

async fn takings_loan_of_another_product(bank: &Bank) {
    let disbursement = json!({"op": "disburse_takings_loan", "account_id": 1003, "loan_id": 400, "product_id": 102,
        "amount": "50000", "fee": "7000", "share": "13", "final_on": "2027-09-01"});
    bank.create_as("lender", &disbursement).await;
    let repayment =
        json!({"op": "repay_takings_loan", "account_id": 1003, "loan_id": 400, "id": 401, "amount": "100"});
    let write_off = json!({"op": "write_off_takings_loan", "account_id": 1003, "loan_id": 400});
    assert_out_of_scope(&bank.execute_as("lender-103", &repayment).await);
    assert_out_of_scope(&bank.execute_as("lender-103", &write_off).await);
    bank.create_as("lender-102", &repayment).await;

    // An officer of another product cannot end the proposal, by approving it or by withdrawing it.
    bank.execute_as("lender-102", &write_off).await.unwrap_err();
    let Ok(AccessReply::Proposals(all)) =
        bank.access_request("lender", &AccessControlRequest::ListProposals).await
    else {
        panic!("expected a list of proposals")
    };
    let proposal = &all.iter().find(|view| view.may_approve).unwrap().proposal;
    let approval = AccessControlRequest::ApproveProposal { id: proposal.id, hash: proposal.approval_hash() };
    assert_out_of_scope(&bank.access_request("lender-103", &approval).await);
    assert_out_of_scope(
        &bank.access_request("lender-103", &AccessControlRequest::WithdrawProposal { id: proposal.id }).await,
    );
    bank.access_request("lender", &approval).await.unwrap();
    let loan = bank.execute_as("lender", &json!({"op": "lookup_takings_loans", "ids": [400]})).await.unwrap();
    assert!(loan.contains("\"state\":\"written_off\""), "{loan}");
}

async fn decision_in_another_currency(bank: &Bank) {
    let hash = "0f".repeat(32);
    let decision = json!({"op": "record_decision", "id": 450, "account_id": 2001, "decision": "refuse", "scale": "points",
        "score": "440", "ledger": CNY, "model": hash, "policy": hash, "features": hash, "hash": hash});
    assert_out_of_scope(&bank.execute_as("lender-usd", &decision).await);
    bank.create_as("lender", &decision).await;
}

fn parse_loan_event(request: &Value) -> LoanOperation {
    let command = parse_command(&fen_json::parse(&request.to_string()).unwrap()).unwrap();
    let ExecCommand::LoanEvents(_, mut events) = command else { panic!("{request} is not a loan event") };
    events.remove(0).into_command()
}

/// Two borrowers with the same new loan id make the gateway divide the batch.
async fn loan_batch_that_is_executed_in_steps(bank: &Bank) {
    let disbursement = |id: u64, account: u64| {
        json!({"op": "disburse", "id": id, "loan_id": 500, "product_id": 103, "account_id": account, "amount": "1000",
            "annual_rate": "12", "periods": 12})
    };
    let repayment = json!({"op": "repay", "id": 503, "loan_id": 17, "amount": "100"});
    let events = [disbursement(501, 2003), disbursement(502, 2004), repayment];
    let batch = LoanCommand::Orders(events.iter().map(parse_loan_event).collect());
    assert_out_of_scope(&bank.users["lender-usd"].client.submit_loan_command(&batch).await);
    bank.create_as("lender-usd", &events[0]).await;
}

/// The gateway ends local and cross-shard reservations in separate steps. Accounts 1001 and 1002 are on different shards.
async fn local_and_cross_shard_reservations(bank: &Bank) {
    let mut voids = Vec::new();
    for (id, payer, payee, ledger) in
        [(600, 2001, 2002, USD), (601, 2001, 2003, USD), (602, 2001, 2004, USD), (603, 1001, 1002, CNY)]
    {
        let reservation = json!({"id": id, "debit_account_id": payer, "credit_account_id": payee, "amount": "1",
            "ledger": ledger, "code": 1, "flags": ["pending"]});
        bank.create_as("teller", &json!({"op": "create_transfers", "events": [reservation]})).await;
        voids.push(json!({"id": id + 10, "pending_id": id}));
    }
    assert_out_of_scope(
        &bank.execute_as("teller-usd", &json!({"op": "void_pending_chains", "events": voids})).await,
    );
    for void in voids {
        bank.create_as("teller", &json!({"op": "void_pending_chains", "events": [void]})).await;
    }
}

/// The status for a holder on another shard comes from the gateway. Only an unscoped teller may see it.
async fn blocked_holder_in_another_currency(bank: &Bank) {
    bank.create_as(
        "teller",
        &json!({"op": "set_customer", "account_id": 1004, "state": "blocked", "ledger": CNY}),
    )
    .await;
    let mut revealing_count = 0;
    for debtor in 2001..=2005 {
        let assignment = json!({"op": "pass_receivable", "id": 700 + debtor, "receivable_id": 700, "debtor_account_id": debtor,
            "from_account_id": 1004, "to_account_id": 2003, "amount": "1"});
        if bank.execute_as("teller", &assignment).await.unwrap().contains("customer_may_not_pay") {
            revealing_count += 1;
            assert_out_of_scope(&bank.execute_as("teller-usd", &assignment).await);
        }
    }
    assert!(revealing_count > 0, "no debtor is on another shard than the holder");
}

#[tokio::test(flavor = "multi_thread")]
async fn loan_that_pays_a_merchant_needs_the_rights_to_lend_and_to_pay() {
    let mut bank = Bank::with_nodes(1, 2);
    let [lends, pays, grants] =
        [Role::LoanOfficer, Role::Teller, Role::SecurityOfficer].map(|role| (role, Scope::default()));
    bank.add_user("lender", std::slice::from_ref(&lends)).await;
    bank.add_user("teller", std::slice::from_ref(&pays)).await;
    bank.add_user("both", &[lends, pays]).await;
    for name in ["sun", "wu"] {
        bank.add_user(name, std::slice::from_ref(&grants)).await;
    }
    bank.enforce_grants("sun").await;
    let purchase = json!({"op": "disburse", "id": 900, "loan_id": 900, "product_id": 103, "account_id": 2003,
        "amount": "50000", "annual_rate": "12", "periods": 12, "merchant": {"account_id": 2004}});
    for name in ["lender", "teller"] {
        let error = bank.execute_as(name, &purchase).await.unwrap_err();
        assert!(matches!(error.error_cause(), Some(ErrorCause::MissingRole { .. })), "{name}: {error}");
    }
    bank.create_as("both", &purchase).await;
}
