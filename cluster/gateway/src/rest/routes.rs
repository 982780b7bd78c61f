//! The REST route table: each path with its required permission, its parameters, its body and its response.
//!
//! The gateway looks up a call's operation here, and `openapi.rs` generates the API description from it.
//! Schemas are referred to by their names in `schemas.rs`. The paths of reports are defined in
//! `fen_json::report`, and those of write operations in `operations.rs`.

use super::parameters::{self, RestQueryParameter};
use RouteResponse::{Binary, CommandResultList, Object, Page, PlainPage, SingleCommandResult, Stream};
use fen_access::Operation as Op;

/// How a call is authorised, based on its name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CallAccess {
    /// Available to every admitted caller: metrics, health and the API description.
    Unrestricted,
    /// Requires permission for this operation.
    RequiresPermission(Op),
    /// The operation depends on the request's content, which the gateway authorises.
    DependsOnRequestBody,
    /// The call is not in the table.
    UnknownCall,
}

/// The success response of a route.
#[derive(Clone, Copy)]
pub(super) enum RouteResponse {
    /// A JSON object with this schema.
    Object(&'static str),
    /// One page of a list: its schema, and the field that holds the items.
    Page(&'static str, &'static str),
    /// A `fen exec` response with one result of this schema.
    SingleCommandResult(&'static str),
    /// A `fen exec` response with any number of results of this schema.
    CommandResultList(&'static str),
    /// Bytes with one of these content types.
    Binary(&'static [&'static str]),
    /// A stream of text with the given content type.
    Stream(&'static str),
    /// A plain page for users and monitoring systems.
    PlainPage,
}

/// The request body of a route.
#[derive(Clone, Copy)]
pub(super) enum RouteBody {
    Empty,
    /// JSON with this schema, and an example.
    Json(&'static str, &'static str),
    /// Bytes with this description.
    Binary(&'static str),
}

/// How a generated client may use a route.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum GeneratedClientUsage {
    Read,
    /// A write that can be retried safely.
    IdempotentWrite,
    /// A write without an idempotency key. A retry may be rejected, or undo a change made in between.
    NonIdempotentWrite,
    /// The route gets no typed method.
    NoTypedMethod,
}

/// A REST endpoint.
#[derive(Clone, Copy)]
pub(crate) struct RestRoute {
    pub(crate) method: &'static str,
    pub(crate) path: &'static str,
    /// The name in generated clients.
    pub(super) client_method_name: &'static str,
    pub(super) summary: &'static str,
    /// How the call is authorised.
    pub(crate) access: CallAccess,
    pub(super) parameters: &'static [RestQueryParameter],
    pub(super) body: RouteBody,
    pub(super) response: RouteResponse,
    pub(super) generated_client_usage: GeneratedClientUsage,
}

const fn http_get_route(
    path: &'static str,
    client_method_name: &'static str,
    response: RouteResponse,
) -> RestRoute {
    RestRoute {
        method: "get",
        path,
        client_method_name,
        summary: "",
        access: CallAccess::DependsOnRequestBody,
        parameters: &[],
        body: RouteBody::Empty,
        response,
        generated_client_usage: GeneratedClientUsage::Read,
    }
}

const fn http_post_route(path: &'static str, name: &'static str, response: RouteResponse) -> RestRoute {
    RestRoute {
        method: "post",
        generated_client_usage: GeneratedClientUsage::IdempotentWrite,
        ..http_get_route(path, name, response)
    }
}

impl RestRoute {
    const fn summary(self, summary: &'static str) -> Self {
        Self { summary, ..self }
    }

    const fn requires(self, operation: Op) -> Self {
        Self { access: CallAccess::RequiresPermission(operation), ..self }
    }

    const fn unrestricted(self) -> Self {
        Self { access: CallAccess::Unrestricted, ..self }
    }

    const fn query(self, parameters: &'static [RestQueryParameter]) -> Self {
        Self { parameters, ..self }
    }

    const fn body(self, body: RouteBody) -> Self {
        Self { body, ..self }
    }

    const fn usage(self, usage: GeneratedClientUsage) -> Self {
        Self { generated_client_usage: usage, ..self }
    }
}

const DOCUMENT_MEDIA_TYPES: &[&str] = &["application/pdf", "text/csv"];
const PACKED_RECORDS_DESCRIPTION: &str = "At most 8,189 records of 128 bytes, little-endian, in the log's layout. The response has 16 bytes \
     per record: timestamp (8), status number (2), padding (6).";

/// All routes except those of reports and write operations.
pub(crate) const ROUTES: &[RestRoute] = &[
    http_post_route("/v1/commands", "executeCommand", Object("Reply"))
        .summary("Executes any `fen exec` command").body(RouteBody::Json("Command", r#"{"op":"lookup_accounts","ids":["1"]}"#)).usage(GeneratedClientUsage::NoTypedMethod),
    http_post_route("/v1/customers", "createCustomer", SingleCommandResult("OpenedAccount"))
        .summary("Creates a customer with a first account, which cannot be overdrawn").body(RouteBody::Json("CreateCustomerRequest", r#"{"id":"1","ledger":156}"#)),
    http_post_route("/v1/customers/accounts", "addAccount", SingleCommandResult("OpenedAccount"))
        .summary("Opens a further account of an existing customer, which cannot be overdrawn").body(RouteBody::Json("AddAccountRequest", r#"{"id":"2","customer_id":"1","ledger":840}"#)),
    http_post_route("/v1/accounts", "createAccounts", CommandResultList("AccountOutcome"))
        .summary("Opens accounts with the given ids and flags, and optional limits and opening balances. This is the \
         low-level call: without a flag, an account can be overdrawn").body(RouteBody::Json("CreateAccountsRequest", r#"{"events":[{"id":"1","ledger":156,"code":1}]}"#)),
    http_get_route("/v1/accounts/{id}", "lookupAccount", Object("Position"))
        .summary("Returns an account with its limit and reserved amounts, read at one point in time"),
    http_get_route("/v1/accounts/{id}/transfers", "getAccountTransfers", CommandResultList("Transfer"))
        .summary("Lists an account's transfers, oldest first").query(parameters::ACCOUNT_ENTRIES_PARAMETERS),
    http_get_route("/v1/accounts/{id}/balances", "getAccountBalances", CommandResultList("BalanceLine"))
        .summary("Lists an account's balances after each of its transfers, oldest first; requires the \
         account's history flag").query(parameters::ACCOUNT_ENTRIES_PARAMETERS),
    http_get_route("/v1/accounts/{id}/statement", "getAccountStatement", Page("Statement", "lines"))
        .summary("Returns a page of an account's statement: entries with the balance after each. For an \
         internal bank account, the parts on all shards are merged in timestamp order").requires(Op::ReadTransfers).query(parameters::STATEMENT_PARAMETERS),
    http_post_route("/v1/limits", "setLimits", CommandResultList("LimitOutcome"))
        .summary("Changes the limits of accounts").body(RouteBody::Json("SetLimitsRequest", r#"{"events":[{"account_id":"1","limit":"5000"}]}"#)).usage(GeneratedClientUsage::NonIdempotentWrite),
    http_post_route("/v1/payments", "createPayment", SingleCommandResult("PaymentResult"))
        .summary("Pays or reserves one or more legs, all or none").body(RouteBody::Json("CreatePaymentRequest", r#"{"id":"30","legs":[{"debit_account_id":"1","credit_account_id":"2","amount":"100"}],"reference":"order-17","capture":false}"#)),
    http_get_route("/v1/payments", "findPayments", Page("PaymentPage", "payments"))
        .summary("Finds the payments and the labels with a reference").requires(Op::Search).query(parameters::FIND_PAYMENTS_PARAMETERS),
    http_get_route("/v1/payments/{id}", "lookupPayment", Object("Payment"))
        .summary("Returns a payment with its state, legs, captures and refunds"),
    http_post_route("/v1/payments/{id}/captures", "capturePayment", SingleCommandResult("PaymentResult"))
        .summary("Pays all or a part of what a payment reserves; the rest stays reserved").body(RouteBody::Json("CapturePaymentRequest", r#"{"id":"31","amount":"60"}"#)),
    http_post_route("/v1/payments/{id}/void", "voidPayment", SingleCommandResult("PaymentResult"))
        .summary("Releases all that a payment still reserves").body(RouteBody::Json("VoidPaymentRequest", r#"{"id":"32"}"#)),
    http_post_route("/v1/payments/{id}/refunds", "refundPayment", SingleCommandResult("PaymentResult"))
        .summary("Returns all or a part of what was paid").body(RouteBody::Json("RefundPaymentRequest", r#"{"id":"33","amount":"10"}"#)),
    http_post_route("/v1/labels", "putLabel", SingleCommandResult("PaymentResult"))
        .summary("Sets the reference and the metadata of a customer, an account or a loan").body(RouteBody::Json("PutLabelRequest", r#"{"id":"34","account_id":"1","reference":"user-17","metadata":{"plan":"plus"}}"#)),
    http_get_route("/v1/labels", "lookupLabel", Object("Label"))
        .summary("Returns the reference and the metadata of a customer, an account or a loan").requires(Op::ReadTransfers).query(parameters::LABEL_PARAMETERS),
    http_post_route("/v1/transfers", "createTransfers", CommandResultList("TransferOutcome"))
        .summary("Posts transfers; with `balances`, each result includes the resulting balances of both accounts").body(RouteBody::Json("CreateTransfersRequest", r#"{"events":[{"id":"9","debit_account_id":"1","credit_account_id":"2","amount":"100","ledger":156,"code":1}]}"#)),
    http_get_route("/v1/transfers/{id}", "lookupTransfer", Object("Transfer"))
        .summary("Returns a transfer"),
    http_post_route("/v1/chains/post", "postPendingChains", CommandResultList("ChainOutcome"))
        .summary("Posts all pending transfers of each chain atomically").body(RouteBody::Json("PostPendingChainsRequest", r#"{"events":[{"id":"20","pending_id":"10"}]}"#)),
    http_post_route("/v1/chains/void", "voidPendingChains", CommandResultList("ChainOutcome"))
        .summary("Voids all pending transfers of each chain atomically").body(RouteBody::Json("VoidPendingChainsRequest", r#"{"events":[{"id":"20","pending_id":"10"}]}"#)),
    http_post_route("/v1/records/accounts", "createAccountRecords", Binary(&["application/octet-stream"]))
        .summary("Opens accounts given as packed records").body(RouteBody::Binary(PACKED_RECORDS_DESCRIPTION)).usage(GeneratedClientUsage::NoTypedMethod),
    http_post_route("/v1/records/transfers", "createTransferRecords", Binary(&["application/octet-stream"]))
        .summary("Posts transfers given as packed records").body(RouteBody::Binary(PACKED_RECORDS_DESCRIPTION)).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/v1/records/statuses", "getStatuses", Object("StatusNames"))
        .summary("Lists status names by number. Numbers never change; later releases may add more").unrestricted().usage(GeneratedClientUsage::NoTypedMethod),
    http_post_route("/v1/products", "putProduct", SingleCommandResult("ProductOutcome"))
        .summary("Registers a loan product, or a new version of one, on every shard").body(RouteBody::Json("PutProductRequest", r#"{"id":"1","ledger":156,"annual_rate":"12","periods":3,"period":{"unit":"month","every":1}}"#)),
    http_get_route("/v1/products/{id}", "lookupProduct", Object("LoanProduct"))
        .summary("Returns the current version of a loan product"),
    http_post_route("/v1/deposit-products", "putDepositProduct", SingleCommandResult("AgreementOutcome"))
        .summary("Registers a deposit product, or a new version of one, on every shard").body(RouteBody::Json("PutDepositProductRequest", r#"{"id":"2","ledger":156,"annual_rate":"1.5"}"#)),
    http_get_route("/v1/loans/{what}/statement", "getLoanStatement", Object("LoanStatement"))
        .summary("Lists the postings of one loan's events").requires(Op::ReadLoans).query(parameters::LOAN_STATEMENT_PARAMETERS),
    http_post_route("/v1/day-ends", "closeDays", SingleCommandResult("DayEndOutcome"))
        .summary("Closes a business day on every shard; if the call is interrupted, the cluster continues, \
         and repeating the call waits for completion").body(RouteBody::Json("CloseDaysRequest", r#"{"through":"2026-03-31"}"#)),
    http_get_route("/v1/day-ends", "getDayEnd", Object("DayEndStatus"))
        .summary("Returns the progress of end-of-day processing, which is that of the slowest shard").requires(Op::ReadProducts),
    http_get_route("/v1/trial-balance", "getTrialBalance", Object("LedgerTotalsList"))
        .summary("Returns the totals of each ledger over all shards").requires(Op::ReadSums),
    http_get_route("/v1/feed", "readFeed", Stream("application/x-ndjson"))
        .summary("Streams the change feed from any position as newline-delimited JSON, one change per line, \
         ordered within each shard. Resuming from the position of the last processed line delivers \
         every change at least once; if the connection ends early, reconnect. Lines are {position, \
         change, account or transfer}, where change is opened, transfer, expired or burned; or \
         {position, gap} for a range of history that cannot be read. A line's optional `event` is a BusinessEvent").requires(Op::ReadFeed).query(parameters::FEED_PARAMETERS).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/v1/general-ledger", "getGeneralLedger", Object("TrialBalance"))
        .summary("Returns account totals by ledger and code over all shards, either now or at the end of a \
         business date").requires(Op::ReadSums).query(parameters::GENERAL_LEDGER_PARAMETERS),
    http_get_route("/v1/portfolio", "getPortfolio", Object("Portfolio"))
        .summary("Returns the loan portfolio by product, class, stage, age and vintage, over all shards").requires(Op::ReadSums),
    http_get_route("/v1/search/transfers", "searchTransfers", Page("TransferPage", "transfers"))
        .summary("Searches transfers by any combination of fields and ranges. A cross-shard payment is \
         returned once, from payer to payee").requires(Op::Search).query(parameters::SEARCH_TRANSFERS_PARAMETERS),
    http_get_route("/v1/search/accounts", "searchAccounts", Page("AccountPage", "accounts"))
        .summary("Searches the current state of accounts by any combination of fields and ranges. An internal \
         bank account shows the sums of its parts").requires(Op::Search).query(parameters::SEARCH_ACCOUNTS_PARAMETERS),
    http_get_route("/v1/turnover", "getTurnover", Object("Turnovers"))
        .summary("Returns sums and counts by ledger and code, for a period or per day. A cross-shard transfer \
         is counted once").requires(Op::ReadSums).query(parameters::TURNOVER_PARAMETERS),
    http_get_route("/v1/export/transfers", "exportTransfers", Stream("text/csv"))
        .summary("Exports all records in a range as CSV, with a header and one row per record, shard by \
         shard, as of the start of the export; unreadable history aborts the response").requires(Op::Export).query(parameters::EXPORT_TRANSFERS_PARAMETERS).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/v1/export/accounts", "exportAccounts", Stream("text/csv"))
        .summary("Exports all accounts as CSV in the order they were opened; the date range selects the \
         opening date").requires(Op::Export).query(parameters::EXPORT_ACCOUNTS_PARAMETERS).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/v1/proof/heads", "getProofHeads", Object("ProofHeads"))
        .summary("Returns the digest contents of each shard, for the key holder to sign").requires(Op::ReadHeads).query(parameters::HISTORY_HEADS_PARAMETERS).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/v1/proof/inclusion", "proveInclusion", Object("InclusionProof"))
        .summary("Proves that a transfer is among the first records of a shard").requires(Op::Prove).query(parameters::INCLUSION_PROOF_PARAMETERS).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/v1/proof/consistency", "proveConsistency", Object("ConsistencyProof"))
        .summary("Proves that a shard's history extends its earlier history").requires(Op::ReadHeads).query(parameters::CONSISTENCY_PROOF_PARAMETERS).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/v1/customers/{id}", "lookupCustomer", Object("Customer"))
        .summary("Returns a customer's personal data, by customer number or by the id of one of their accounts"),
    http_post_route("/v1/customers/{id}", "putCustomer", Object("CustomerChange"))
        .summary("Creates a customer's record or changes the specified fields").body(RouteBody::Json("PutCustomerRequest", r#"{"name":"Li Wei","phone":"+86 21 5550 0100"}"#)),
    http_post_route("/v1/customers/{id}/erase", "eraseCustomer", Object("CustomerChange"))
        .summary("Permanently erases the personal data of a customer who has no balance and no open loan").requires(Op::EraseCustomer),
    http_get_route("/v1/customers/{id}/contact-notes", "listContactNotes", Object("ContactNoteList"))
        .summary("Lists the collectors' notes about a customer, newest first"),
    http_post_route("/v1/customers/{id}/contact-notes", "addContactNote", Object("CustomerChange"))
        .summary("Stores a collector's note; erasing the customer also erases it").body(RouteBody::Json("AddContactNoteRequest", r#"{"id":"1","on":"2026-04-03","loan_id":"100","author":"anna","text":"Will pay on market day"}"#)),
    http_post_route("/v1/credit-applications", "decide", Object("Reply"))
        .summary("Decides a credit application under one of the node's policies, records the decision, and disburses an approved loan").body(RouteBody::Json("DecideRequest", r#"{"policy":"policy","id":"A-17","account":"1","amount":"50000","features":{"months_employed":30,"home":"rent","instalments_to_income":0.15,"late_payments":0}}"#)).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/v1/vouchers", "listVouchers", Object("VoucherList"))
        .summary("Lists the manual journal vouchers booked in a period").query(parameters::DATE_RANGE_PARAMETERS),
    http_post_route("/v1/vouchers", "postVoucher", Object("VoucherOutcome"))
        .summary("Posts a manual journal voucher atomically; it always needs maker-checker approval").body(RouteBody::Json("PostVoucherRequest", r#"{"id":"700","ledger":156,"narrative":"Rent for March","lines":[{"account_id":"2","side":"debit","amount":"300"},{"account_id":"1","side":"credit","amount":"100"},{"account_id":"3","side":"credit","amount":"200"}]}"#)),
    http_post_route("/v1/vouchers/{id}/reverse", "reverseVoucher", Object("VoucherOutcome"))
        .summary("Reverses all lines of a voucher; it always needs maker-checker approval"),
    http_get_route("/v1/accounting/balance-sheet", "getBalanceSheet", Object("FinancialStatements"))
        .summary("Returns the balance sheet at the end of a day, by the chart.toml in the node's files directory").query(parameters::SINGLE_DATE_PARAMETERS),
    http_get_route("/v1/accounting/income-statement", "getIncomeStatement", Object("FinancialStatements"))
        .summary("Returns the income statement of a period, by the same chart of accounts").query(parameters::DATE_RANGE_PARAMETERS),
    http_get_route("/v1/accounting/journal", "getJournal", Object("DayJournal"))
        .summary("Returns the journal of a closed day, by the same chart of accounts").query(parameters::SINGLE_DATE_PARAMETERS),
    http_post_route("/v1/customers/search", "searchCustomers", Object("CustomerMatches"))
        .summary("Searches for customers. It is a POST, so that names do not appear in URLs").body(RouteBody::Json("SearchCustomersRequest", r#"{"text":"Li Wei"}"#)).usage(GeneratedClientUsage::Read),
    http_get_route("/v1/transfers/{id}/description", "lookupPaymentDescription", Object("PaymentDescription"))
        .summary("Returns the description of a payment"),
    http_post_route("/v1/transfers/{id}/description", "putPaymentDescription", Object("CustomerChange"))
        .summary("Stores the description of a payment, before or after the payment is made").body(RouteBody::Json("PutPaymentDescriptionRequest", r#"{"debit_account_id":"1","text":"Rent for March"}"#)),
    http_get_route("/v1/proposals", "listProposals", Object("ProposalList"))
        .summary("Lists pending and past proposals").query(parameters::PROPOSAL_LIST_PARAMETERS),
    http_get_route("/v1/proposals/{id}", "lookupProposal", Object("Proposal"))
        .summary("Returns a proposal with its effects"),
    http_post_route("/v1/proposals/{id}/approve", "approveProposal", Object("Confirmation"))
        .summary("Approves another person's proposal and executes it; returns 400 if the ledger rejects it").body(RouteBody::Json("ApproveProposalRequest", r#"{"hash":"the hash of the proposal"}"#)),
    http_post_route("/v1/proposals/{id}/withdraw", "withdrawProposal", Object("Confirmation"))
        .summary("Withdraws a proposal without executing it").usage(GeneratedClientUsage::NonIdempotentWrite),
    http_get_route("/v1/grants", "listGrants", Object("GrantList"))
        .summary("Lists all current and past grants"),
    http_post_route("/v1/grants", "grantRole", Object("Confirmation"))
        .summary("Grants a role; needs a second security officer once grants are enforced").body(RouteBody::Json("GrantRoleRequest", r#"{"principal":"person/clerk-1","role":"teller","scope":{"ledgers":[156],"up_to":"50000"}}"#)).usage(GeneratedClientUsage::NonIdempotentWrite),
    http_post_route("/v1/grants/revoke", "revokeRole", Object("Confirmation"))
        .summary("Revokes a role; needs a second security officer once grants are enforced").body(RouteBody::Json("RevokeRoleRequest", r#"{"principal":"person/clerk-1","role":"teller"}"#)).usage(GeneratedClientUsage::NonIdempotentWrite),
    http_get_route("/v1/audit", "listAuditEntries", Object("AuditTrail"))
        .summary("Returns the most recent matching audit entries of all nodes").query(parameters::AUDIT_PARAMETERS),
    http_get_route("/v1/accounts/{id}/documents/statement", "getStatementDocument", Binary(DOCUMENT_MEDIA_TYPES))
        .summary("Renders an account's statement").query(parameters::STATEMENT_DOCUMENT_PARAMETERS),
    http_get_route("/v1/loans/{what}/documents/schedule", "getScheduleDocument", Binary(DOCUMENT_MEDIA_TYPES))
        .summary("Renders a loan's repayment schedule").query(parameters::DOCUMENT_PARAMETERS),
    http_get_route("/v1/loans/{what}/documents/reminder", "getReminderDocument", Binary(DOCUMENT_MEDIA_TYPES))
        .summary("Renders the reminder for a loan that is past due").query(parameters::DOCUMENT_PARAMETERS),
    http_get_route("/v1/transfers/{id}/documents/receipt", "getReceiptDocument", Binary(DOCUMENT_MEDIA_TYPES))
        .summary("Renders the receipt for a payment").query(parameters::DOCUMENT_PARAMETERS),
    http_post_route("/v1/payment-files", "submitPaymentFile", Object("PaymentFile"))
        .summary("Submits a payment file to this node, and executes it unless it needs approval").requires(Op::SubmitFile).query(parameters::SUBMIT_FILE_PARAMETERS).body(RouteBody::Binary("A payment file in any format that `fen batch submit` accepts")),
    http_get_route("/v1/payment-files", "listPaymentFiles", Object("PaymentFileList"))
        .summary("Lists payment files").requires(Op::ReadFiles),
    http_get_route("/v1/payment-files/{id}", "lookupPaymentFile", Object("PaymentFile"))
        .summary("Returns a payment file with its progress").requires(Op::ReadFiles),
    http_post_route("/v1/payment-files/{id}/approve", "approvePaymentFile", Object("PaymentFile"))
        .summary("Approves another person's file, and executes it if this node stores it"),
    http_post_route("/v1/payment-files/{id}/cancel", "cancelPaymentFile", Object("PaymentFile"))
        .summary("Cancels the items of a file that are not executed yet"),
    http_post_route("/v1/payment-files/{id}/resume", "resumePaymentFile", Object("PaymentFile"))
        .summary("Executes the due items of a file that this node stores"),
    http_get_route("/v1/payment-files/{id}/report", "getPaymentFileReport", Binary(&["text/csv", "application/x-ndjson", "application/xml"]))
        .summary("Returns the outcome of each item of a file that this node stores").requires(Op::ReadFiles).query(parameters::FILE_REPORT_PARAMETERS),
    http_get_route("/v1/openapi.json", "getDescription", PlainPage)
        .summary("Returns this API description").unrestricted().query(parameters::NUMBER_ENCODING_PARAMETERS).usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/metrics", "getMetrics", PlainPage)
        .summary("Returns Prometheus metrics").unrestricted().usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/healthz", "isAlive", PlainPage)
        .summary("Liveness check; returns 503 with the reason if the process must be restarted").unrestricted().usage(GeneratedClientUsage::NoTypedMethod),
    http_get_route("/readyz", "isReady", PlainPage)
        .summary("Readiness check; returns 503 with one reason per line if the node should not receive traffic").unrestricted().usage(GeneratedClientUsage::NoTypedMethod),
];
