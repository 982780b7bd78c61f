//! Checks a node's API description against the node: every typed operation is called, and its request and its
//! response must match their schemas. Customer records, payment files, approvals and grants are called with
//! and without the roles that they need.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod readers;
mod validator;

use crate::bank::Bank;

use fen_access::{Role, Scope};
use fen_book::operations::WriteOperation;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeSet;
use validator::ApiDescription;

/// A client that knows only the API description, and validates everything that it sends and receives.
struct Api<'a> {
    bank: &'a Bank,
    description: ApiDescription,
    /// The operations that have returned 200.
    succeeded_operations: RefCell<BTreeSet<String>>,
}

impl Api<'_> {
    fn operation(&self, name: &str) -> (&str, &str, &Value) {
        let mut operations = self.description.operations().into_iter();
        operations.find(|(_, _, operation)| operation["operationId"] == name).expect(name)
    }

    fn example(&self, name: &str) -> Value {
        self.operation(name).2["requestBody"]["content"]["application/json"]["example"].clone()
    }

    /// Calls an operation. `target` is the id for the path, followed by any query string. A body or a response
    /// that is not JSON is a string.
    fn call(&self, user: &str, name: &str, target: &str, body: &Value) -> (u16, Value) {
        let (path, method, operation) = self.operation(name);
        let (id, query) = target.split_once('?').unwrap_or((target, ""));
        let path = format!("{}?{query}", path.replace("{id}", id).replace("{what}", id));
        let body = match operation.pointer("/requestBody/content/application~1json/schema") {
            Some(schema) => {
                self.description.validate(schema, body, name);
                body.to_string()
            }
            None => body.as_str().unwrap_or_default().to_owned(),
        };
        let (status, _, text) = self.bank.rest(user, &method.to_uppercase(), &path, &body);
        let described = operation["responses"].get(status.to_string());
        let described = described.unwrap_or_else(|| panic!("{name} does not describe {status}: {text}"));
        if status == 200 {
            self.succeeded_operations.borrow_mut().insert(name.to_owned());
        }
        let Some(schema) = self.description.resolve(described).pointer("/content/application~1json/schema")
        else {
            return (status, json!(text));
        };
        let response = serde_json::from_str(&text).expect(&text);
        self.description.validate(schema, &response, name);
        (status, response)
    }

    fn ok(&self, user: &str, name: &str, target: &str, body: &Value) -> Value {
        let (status, response) = self.call(user, name, target, body);
        assert_eq!(status, 200, "{name} {target}: {response}");
        response
    }

    fn get(&self, user: &str, name: &str, target: &str) -> Value {
        self.ok(user, name, target, &Value::Null)
    }

    /// Returns the error code of a call that must fail.
    fn error_code(&self, user: &str, name: &str, target: &str, body: &Value) -> Value {
        let (status, response) = self.call(user, name, target, body);
        assert_ne!(status, 200, "{name} {target}: {response}");
        response["error"]["code"].clone()
    }

    /// Returns the id of the proposal that a call must be stored as.
    fn propose(&self, user: &str, name: &str, body: &Value) -> String {
        let (status, response) = self.call(user, name, "", body);
        assert_eq!((status, &response["error"]["code"]), (403, &json!("awaiting_approval")), "{response}");
        response["error"]["proposal"].to_string()
    }
}

fn assert_parsers_match_openapi(api: &Api<'_>) {
    for (path, _, operation) in api.description.operations() {
        let has_json_body = operation.pointer("/requestBody/content/application~1json").is_some();
        if has_json_body && operation.get("x-fen-kind").is_some() {
            let send = |body: &Value| -> Value {
                let (_, _, text) =
                    api.bank.rest("administrator", "POST", &path.replace("{id}", "1"), &body.to_string());
                serde_json::from_str(&text).unwrap()
            };
            readers::assert_same_fields(&api.description, operation, &send);
            readers::assert_same_types(&api.description, operation);
        }
    }
}

/// Sends the example of every row of the operation table, after creating what the examples refer to.
fn run_write_examples(api: &Api<'_>) {
    let account = |id: &str| json!({"id": id, "ledger": 156, "code": 1, "flags": ["history"]});
    let events = [account("1"), account("2"), account("3")];
    api.ok("administrator", "createAccounts", "", &json!({"events": events}));
    let customer = api.ok("teller", "createCustomer", "", &api.example("createCustomer"));
    let mut further = api.example("addAccount");
    further["customer_id"] = customer["results"][0]["customer_id"].clone();
    assert_eq!(api.ok("teller", "addAccount", "", &further)["results"][0]["status"], "created");
    let mut transfers = api.example("createTransfers");
    (transfers["events"][0]["id"], transfers["balances"]) = (json!("50"), json!(true));
    assert_eq!(api.ok("administrator", "createTransfers", "", &transfers)["results"][0]["status"], "created");
    for name in ["putProduct", "putDepositProduct", "setLimits", "postPendingChains", "voidPendingChains"] {
        api.ok("administrator", name, "", &api.example(name));
    }
    let operations = api.description.operations();
    for write in WriteOperation::ALL {
        let (_, _, operation) =
            operations.iter().find(|(_, _, operation)| operation["x-fen-op"] == write.name()).unwrap();
        let name = operation["operationId"].as_str().unwrap();
        let (published, declared) = (api.example(name), serde_json::from_str(write.spec().example).unwrap());
        assert_eq!(readers::parse(write.name(), &published), readers::parse(write.name(), &declared));
        if write.name() == "disburse_takings_loan" {
            // The earlier examples have charged off this borrower's loan.
            api.ok("administrator", "allowNewLoans", "", &json!({"account_id": "1", "loan_id": "100"}));
        }
        assert_eq!(api.ok("administrator", name, "", &published)["op"], write.name());
    }
    // The first instalment of loan 17 becomes overdue.
    api.ok("administrator", "closeDays", "", &json!({"through": "2026-04-03"}));
}

fn run_reads(api: &Api<'_>) {
    let reads = [
        ("1", "lookupAccount getAccountTransfers getAccountBalances getAccountStatement getAccountLoans"),
        ("1", "getAccountReceivables lookupDeposit lookupRule lookupProduct lookupCoverPolicy"),
        ("50", "lookupTransfer"),
        ("100", "lookupLoan lookupLoanHistory getLoanStatement"),
        ("17", "lookupLoan getReminderDocument"),
        ("400", "lookupTakingsLoan lookupLoanSecurity"),
        ("1", "getAccountTakingsLoans getAccountSecurity"),
        ("200", "lookupReceivable"),
        ("17", "lookupCollectionCase"),
        ("?limit=5&product_ids=102", "getWorkList getDues"),
        ("?by=officer&months=1", "getPortfolioQuality getRollRates getVintageCurves"),
        ("300", "lookupDecision"),
        (
            "",
            "lookupModels lookupDepositProducts lookupLoansToWatch lookupReferred getDayEnd getTrialBalance",
        ),
        (
            "",
            "getGeneralLedger getPortfolio getTurnover searchTransfers searchAccounts getProofHeads getStatuses",
        ),
        ("?shard=1&older=1&newer=2", "proveConsistency"),
        ("1001?format=csv", "getStatementDocument"),
        ("17?format=csv", "getScheduleDocument"),
        ("17?on=2026-06-30", "quoteLoan"),
        ("17?periods=7", "previewReschedule"),
    ];
    for (target, names) in reads {
        for name in names.split(' ') {
            api.get("administrator", name, target);
        }
    }
    let records = api.get("administrator", "getProofHeads", "")["heads"][0]["records"].clone();
    api.get("administrator", "proveInclusion", &format!("?shard=1&transfer=5&records={records}&who=true"));
    assert!(api.get("administrator", "getReceiptDocument", "5").as_str().unwrap().contains("%PDF"));
    for name in ["Transfers", "Balances", "Statement", "Loans", "Receivables"] {
        let code = api.error_code("administrator", &format!("getAccount{name}"), "77", &Value::Null);
        assert_eq!(code, "not_found", "{name}");
    }
    assert_eq!(api.get("administrator", "getAccountLoans", "3")["results"], json!([]));
}

fn run_customers(api: &Api<'_>) {
    let (details, none) = (json!({"name": "Ada Quill", "phone": "555 0100"}), Value::Null);
    assert_eq!(api.error_code("auditor", "putCustomer", "1001", &details), "permission_denied");
    let account = |customer| json!({"id": "77", "customer_id": customer, "ledger": 156});
    assert_eq!(api.ok("teller", "addAccount", "", &account("1"))["results"][0]["status"], "created");
    assert_eq!(api.error_code("teller", "addAccount", "", &account("404")), "invalid_request");
    assert_eq!(api.error_code("auditor", "addAccount", "", &account("404")), "permission_denied");
    assert_eq!(
        api.error_code("auditor", "createCustomer", "", &json!({"id": "78", "ledger": 156})),
        "permission_denied"
    );
    for customer in ["1001", "1005"] {
        api.ok("teller", "putCustomer", customer, &details);
    }
    api.ok("teller", "putCustomer", "1001", &json!({"phone": ""}));
    assert_eq!(api.get("teller", "lookupCustomer", "1001"), json!({"id": "1001", "name": "Ada Quill"}));
    assert_eq!(api.error_code("officer-1", "lookupCustomer", "1001", &none), "permission_denied");
    assert!(api.get("teller", "getStatementDocument", "1001?format=csv").to_string().contains("Ada Quill"));
    assert_eq!(api.error_code("officer-1", "getStatementDocument", "1001", &none), "permission_denied");
    api.ok("teller", "searchCustomers", "", &json!({"text": "Quill"}));
    let note = api.example("addContactNote");
    api.ok("teller", "addContactNote", "1005", &note);
    assert_eq!(api.get("teller", "listContactNotes", "1005")["notes"], json!([note]));
    assert_eq!(
        api.get("teller", "lookupCustomer", "1005").as_object().unwrap().len(),
        3,
        "notes have their own route"
    );

    assert_eq!(api.error_code("teller", "eraseCustomer", "1005", &none), "permission_denied");
    assert_eq!(api.error_code("lender-1", "eraseCustomer", "1001", &none), "invalid_request", "it has funds");
    api.get("lender-1", "eraseCustomer", "1005");
    assert_eq!(api.error_code("teller", "lookupCustomer", "1005", &none), "not_found");
    assert_eq!(api.error_code("teller", "listContactNotes", "1005", &none), "not_found");

    api.ok("teller", "putPaymentDescription", "5", &json!({"debit_account_id": "1000", "text": "Rent"}));
    assert_eq!(api.get("teller", "lookupPaymentDescription", "5")["text"], "Rent");
}

fn run_payment_files(api: &Api<'_>) {
    let file = |amount: &str| {
        json!(format!(
            "id,act,debit_account,credit_account,amount,currency\nP{amount},transfer,1001,1003,{amount},CNY\n"
        ))
    };
    let balance = || api.get("teller", "lookupAccount", "1003")["account"]["credits_posted"].clone();
    assert_eq!(
        api.error_code("teller", "submitPaymentFile", "?message_id=A", &file("5.00")),
        "permission_denied"
    );
    let submitted = api.ok("submitter", "submitPaymentFile", "?message_id=A", &file("5.00"));
    assert_eq!((&submitted["state"], balance()), (&json!("awaits_release"), json!("0")));
    let id = submitted["id"].as_str().unwrap();
    assert_eq!(api.error_code("submitter", "approvePaymentFile", id, &Value::Null), "permission_denied");
    assert_eq!(api.get("releaser", "approvePaymentFile", id)["state"], "done");
    api.get("releaser", "resumePaymentFile", id);
    assert_eq!(api.get("teller", "lookupPaymentFile", id)["accepted_sum"], "500");
    assert!(api.get("teller", "getPaymentFileReport", id).to_string().contains("P5.00"));
    assert_eq!(api.error_code("accountant-1", "getPaymentFileReport", id, &Value::Null), "permission_denied");

    let second = api.ok("submitter", "submitPaymentFile", "?message_id=B", &file("7.00"));
    assert_eq!(
        api.get("submitter", "cancelPaymentFile", second["id"].as_str().unwrap())["state"],
        "cancelled"
    );
    assert_eq!(api.get("teller", "listPaymentFiles", "")["files"].as_array().unwrap().len(), 2);
    assert_eq!(balance(), "500");
}

fn run_financial_statements(api: &Api<'_>) {
    api.bank.write("node-1/batches/chart.toml", include_str!("../../examples/gl/small-bank.toml"));
    let amount = |value: &Value| value.as_str().unwrap().parse::<i128>().unwrap();
    let sheet = api.get("administrator", "getBalanceSheet", "?date=2026-04-03")["statements"][0].clone();
    let [assets, liabilities, equity] = [0, 1, 2].map(|section| amount(&sheet["sections"][section]["total"]));
    assert_eq!(assets, liabilities + equity + amount(&sheet["result"]));
    let income = api.get("administrator", "getIncomeStatement", "?from=2026-01-01&to=2026-04-03");
    assert_eq!(income["statements"][0]["result"], sheet["result"]);
    assert_ne!(api.get("administrator", "getJournal", "?date=2026-04-03")["lines"][0]["name"], Value::Null);
}

fn run_decisions(api: &Api<'_>) {
    api.bank
        .write("node-1/batches/policies/policy.toml", include_str!("../../examples/decisions/policy.toml"));
    api.bank.write(
        "node-1/batches/policies/scorecard.toml",
        include_str!("../../examples/decisions/scorecard.toml"),
    );
    let mut application = api.example("decide");
    assert_eq!(api.error_code("auditor", "decide", "", &application), "permission_denied");
    for status in ["created", "exists"] {
        let result = &api.ok("lender-1", "decide", "", &application)["results"][0];
        assert_eq!([&result["decision"], &result["score"], &result["recorded"]], ["approve", "440", status]);
    }
    application["policy"] = json!("../policies/policy");
    assert_eq!(api.error_code("lender-1", "decide", "", &application), "invalid_request");
}

/// Runs the life cycle of a payment as a teller, who may use none of the bank's accounts but cash.
fn run_payments(api: &Api<'_>) {
    let open = |id: &str| {
        api.ok("teller", "createCustomer", "", &json!({"id": id, "ledger": 156}))["results"][0]["account_id"]
            .clone()
    };
    let (payer, payee) = (open("801"), open("802"));
    let deposit = json!({"id": "804", "legs": [{"debit_account_id": "803", "credit_account_id": payer, "amount": "100"}]});
    let mut payment = api.example("createPayment");
    payment["legs"] = json!([{"debit_account_id": payer, "credit_account_id": payee, "amount": "100"}]);
    let steps = ["capturePayment", "voidPayment", "refundPayment"].map(|name| (name, api.example(name)));
    for (name, body) in [("createPayment", deposit), ("createPayment", payment)].into_iter().chain(steps) {
        assert_eq!(api.error_code("auditor", name, "30", &body), "permission_denied");
        assert_eq!(api.ok("teller", name, "30", &body)["results"][0]["status"], "created", "{name}");
    }
    let found = api.get("teller", "lookupPayment", "30");
    assert_eq!([&found["captured"], &found["refunded"], &found["reference"]], ["60", "10", "order-17"]);
    assert_eq!(api.get("teller", "findPayments", "?reference=order-17")["payments"], json!([found]));
    assert_eq!(api.error_code("officer-1", "lookupPayment", "30", &Value::Null), "permission_denied");

    let mut label = api.example("putLabel");
    label["account_id"] = payer.clone();
    assert_eq!(api.error_code("auditor", "putLabel", "", &label), "permission_denied");
    assert_eq!(api.ok("teller", "putLabel", "", &label)["results"][0]["status"], "created");
    let subject = format!("?account_id={}", payer.as_str().unwrap());
    let found = api.get("teller", "lookupLabel", &subject);
    assert_eq!(found["metadata"], label["metadata"]);
    assert_eq!(api.get("teller", "findPayments", "?reference=user-17")["labels"], json!([found]));
    assert_eq!(api.error_code("officer-1", "lookupLabel", &subject, &Value::Null), "permission_denied");

    assert!(api.get("teller", "getExchangeRates", "").to_string().contains("7.1054"));
    let request = format!("?account_id={}&amount=100&to_ledger=840", payer.as_str().unwrap());
    assert_eq!(api.get("teller", "quoteExchange", &request)["status"], "exchange_rate_is_stale");
}

fn run_vouchers(api: &Api<'_>) {
    let voucher = api.example("postVoucher");
    let listed =
        || api.get("accountant-1", "listVouchers", "?from=2026-04-01&to=2026-04-30")["vouchers"].clone();
    let approve = |proposal: String| {
        let approval = json!({"hash": api.get("accountant-2", "lookupProposal", &proposal)["hash"]});
        api.ok("accountant-2", "approveProposal", &proposal, &approval);
    };
    assert_eq!(api.error_code("teller", "postVoucher", "", &voucher), "permission_denied");
    let proposal = api.propose("accountant-1", "postVoucher", &voucher);
    assert_eq!(listed(), json!([]));
    approve(proposal);
    assert_eq!(api.ok("accountant-1", "postVoucher", "", &voucher)["status"], "exists");
    let mut other = voucher.clone();
    other["narrative"] = json!("Something else");
    assert_eq!(api.ok("accountant-1", "postVoucher", "", &other)["status"], "exists_with_different_voucher");
    let mut expected = voucher;
    (expected["booked_on"], expected["reversed"]) = (json!("2026-04-04"), json!(false));
    assert_eq!(listed(), json!([expected]));

    approve(
        api.call("accountant-1", "reverseVoucher", "700", &Value::Null).1["error"]["proposal"].to_string(),
    );
    assert_eq!(api.get("accountant-1", "reverseVoucher", "700")["status"], "exists");
    assert_eq!(listed()[0]["reversed"], true);
}

fn run_approvals(api: &Api<'_>) {
    let id = api.propose("lender-1", "writeOff", &json!({"id": "900", "loan_id": "17"}));
    let approval = json!({"hash": api.get("lender-2", "lookupProposal", &id)["hash"]});
    api.error_code("lender-1", "approveProposal", &id, &approval);
    api.error_code("lender-2", "approveProposal", &id, &json!({"hash": "other content"}));
    assert_eq!(api.error_code("lender-2", "approveProposal", "999", &approval), "not_found");
    assert_eq!(api.get("lender-1", "lookupLoan", "17")["state"], "active");
    api.ok("lender-2", "approveProposal", &id, &approval);
    assert_eq!(api.get("lender-1", "lookupLoan", "17")["state"], "written_off");

    assert_eq!(api.error_code("teller", "grantRole", "", &api.example("grantRole")), "permission_denied");
    let id = api.propose("officer-1", "revokeRole", &json!({"principal": "teller"}));
    let waiting = api.get("officer-2", "listProposals", "?status=waiting");
    assert_eq!(waiting["proposals"][0]["id"].to_string(), id);
    api.get("officer-1", "withdrawProposal", &id);
    assert!(api.get("auditor", "listGrants", "").to_string().contains("\"up_to\":\"50000\""));

    assert_eq!(api.error_code("teller", "listAuditEntries", "", &Value::Null), "permission_denied");
    let trail = api.get("auditor", "listAuditEntries", "?who=teller&changes=true").to_string();
    assert!(trail.contains("change_names") && !trail.contains("Quill"), "{trail}");
}

#[tokio::test(flavor = "multi_thread")]
async fn openapi_spec_matches_what_the_node_accepts_and_returns() {
    let mut bank = Bank::open();
    for (name, role, amount_limit) in [
        ("teller", Role::Teller, None),
        ("administrator", Role::Administrator, None),
        ("accountant-1", Role::Accountant, None),
        ("accountant-2", Role::Accountant, None),
        ("lender-1", Role::LoanOfficer, None),
        ("lender-2", Role::LoanOfficer, None),
        ("submitter", Role::PaymentFileSubmitter, Some(100)),
        ("releaser", Role::PaymentFileApprover, None),
        ("auditor", Role::Auditor, None),
        ("officer-1", Role::SecurityOfficer, None),
        ("officer-2", Role::SecurityOfficer, None),
    ] {
        bank.add_user(name, &[(role, Scope { amount_limit, ..Scope::default() })]).await;
    }
    let description = serde_json::from_str(&bank.rest("teller", "GET", "/v1/openapi.json", "").2).unwrap();
    let api = Api {
        bank: &bank,
        description: ApiDescription(description),
        succeeded_operations: RefCell::default(),
    };

    assert_parsers_match_openapi(&api);
    run_write_examples(&api);
    run_reads(&api);
    run_financial_statements(&api);
    for name in ["grantRole", "revokeRole"] {
        api.ok("administrator", name, "", &api.example(name));
    }
    let cash = json!({"id": "803", "ledger": 156, "code": 1001});
    api.ok("administrator", "createAccounts", "", &json!({"events": [cash]}));
    bank.enforce_grants("officer-1").await;
    run_customers(&api);
    run_payment_files(&api);
    run_decisions(&api);
    run_payments(&api);
    run_vouchers(&api);
    run_approvals(&api);

    for (_, _, operation) in api.description.operations() {
        let name = operation["operationId"].as_str().unwrap();
        assert!(
            operation.get("x-fen-kind").is_none() || api.succeeded_operations.borrow().contains(name),
            "{name} is untested"
        );
    }
}
