//! A request for every operation, for each interface that supports it. **A new operation does not compile
//! until it has one here**, and is then included in both tests.

use super::super::bank::{CNY, PRODUCT, customer_account_id};

use fen_access::Operation;

/// The reference of a hold on each first account. The console proposes only what its preview accepts.
pub(super) const PLACED_HOLD: u64 = 7;

/// The subject of a request: accounts, a loan, a product and a reservation in one currency.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestTargets {
    pub(super) ledger: u32,
    /// An unused id. The next nine are unused too.
    pub(super) first_unused_id: u64,
    /// The amount in minor units, for operations that move money.
    pub(super) amount: u64,
}

impl RequestTargets {
    /// Returns an account id. 0 is the bank's own account and 1 to 5 are customer accounts, of which the last
    /// is empty.
    pub(super) fn account(self, number: u64) -> u64 {
        number + if self.ledger == CNY { 1_000 } else { 2_000 }
    }

    pub(super) fn loan(self) -> u64 {
        if self.ledger == CNY { 17 } else { 18 }
    }

    /// Returns the account of the loan's borrower.
    fn borrower(self) -> u64 {
        self.account(2)
    }

    pub(super) fn product(self) -> u128 {
        if self.ledger == CNY { 102 } else { 103 }
    }

    /// Returns the id of a payment between the first accounts.
    pub(super) fn transfer(self) -> u64 {
        if self.ledger == CNY { 5 } else { 10 }
    }

    fn receivable(self) -> u64 {
        if self.ledger == CNY { 9 } else { 19 }
    }

    /// Returns the key of a payment file that awaits approval, which equals its currency's number.
    pub(super) fn file(self) -> u128 {
        u128::from(self.ledger)
    }

    fn amount_in_major_units(self) -> String {
        format!("{}.{:02}", self.amount / 100, self.amount % 100)
    }
}

/// A console page, or a form with its fields.
#[derive(Clone, Debug)]
pub(super) struct ConsolePage {
    pub(super) path: String,
    /// The form fields, or `None` for a GET request.
    pub(super) fields: Option<String>,
    /// Whether the page searches everything that the user may see, whereas other interfaces must specify a
    /// currency.
    pub(super) is_search_page: bool,
}

/// The request for an operation in each interface.
#[derive(Clone, Default, Debug)]
pub(super) struct OperationRequest {
    /// A line for `fen exec`, which gRPC and REST also accept.
    pub(super) exec_line: String,
    /// The command-line arguments for `fen`.
    pub(super) cli_arguments: Vec<String>,
    /// The path of a REST GET request.
    pub(super) rest_get_path: String,
    /// See [`ConsolePage`].
    pub(super) console_page: Option<ConsolePage>,
    /// A setup command that an unrestricted teller or loan officer runs first, in the same currency.
    pub(super) setup_command: String,
}

fn line(text: impl Into<String>) -> OperationRequest {
    OperationRequest { exec_line: text.into(), ..OperationRequest::default() }
}

fn command(arguments: &str) -> OperationRequest {
    OperationRequest::default().command(arguments)
}

impl OperationRequest {
    fn command(self, arguments: &str) -> Self {
        Self { cli_arguments: arguments.split(' ').map(str::to_owned).collect(), ..self }
    }

    fn page(self, page: String) -> Self {
        Self { rest_get_path: page, ..self }
    }

    fn console_page(self, path: String) -> Self {
        Self { console_page: Some(ConsolePage { path, fields: None, is_search_page: false }), ..self }
    }

    /// Adds a console form, which carries an id.
    fn form(self, subject: RequestTargets, path: String, fields: &str) -> Self {
        let fields = Some(format!("id={:032x}&{fields}", subject.first_unused_id));
        Self { console_page: Some(ConsolePage { path, fields, is_search_page: false }), ..self }
    }
}

/// Returns the request for an operation on a takings loan or on security: the table's example with the
/// subject's borrower, product, loan and amount. The request changes no balance.
fn microfinance_request(operation: Operation, subject: RequestTargets) -> OperationRequest {
    let example = fen_book::operations::WriteOperation::from_name(operation.name()).unwrap().spec().example;
    let mut request: serde_json::Value = serde_json::from_str(example).unwrap();
    for (field, value) in request.as_object_mut().unwrap() {
        *value = match field.as_str() {
            "account_id" => subject.borrower().to_string().into(),
            "product_id" => subject.product().to_string().into(),
            "loan_id" if operation != Operation::DisburseTakingsLoan => subject.loan().to_string().into(),
            "id" | "loan_id" => subject.first_unused_id.to_string().into(),
            "amount" => subject.amount.to_string().into(),
            "fee" => "0".into(),
            "final_on" => "2020-01-01".into(),
            _other => continue,
        };
    }
    line(request.to_string())
}

/// Returns the request for an operation on customer accounts, account agreements or payments.
#[allow(clippy::too_many_lines, reason = "a few lines for each operation")]
#[allow(clippy::wildcard_enum_match_arm, reason = "the caller matches exhaustively")]
fn account_request(operation: Operation, subject: RequestTargets) -> Option<OperationRequest> {
    use Operation as Op;
    let RequestTargets { ledger, first_unused_id: id, amount } = subject;
    let (first, second, third) = (subject.account(1), subject.account(2), subject.account(3));
    let major = subject.amount_in_major_units();
    let on_account = |op: &str, extra_fields: &str| {
        line(format!("{{\"op\":\"{op}\",\"account_id\":\"{first}\"{extra_fields}}}"))
    };
    let on_loan = |op: &str, extra_fields: &str| {
        let (borrower, loan) = (subject.borrower(), subject.loan());
        line(format!("{{\"op\":\"{op}\",\"account_id\":\"{borrower}\",\"loan_id\":{loan}{extra_fields}}}"))
    };
    let form = |action: &str| format!("/console/accounts/{first}/{action}");
    Some(match operation {
        Op::CreateAccounts => {
            let currency = if ledger == CNY { "CNY" } else { "USD" };
            line(format!(
                "{{\"op\":\"create_accounts\",\"events\":[{{\"id\":\"{id}\",\"ledger\":{ledger},\"code\":1,\"flags\":[\"debits_must_not_exceed_credits\"]}}]}}"
            ))
            .command(&format!("account open --currency {currency}"))
            .form(subject, "/console/accounts".to_owned(), &format!("currency={currency}&limit=&customer=&name=Anna"))
        }
        Op::CreateTransfers => line(format!(
            "{{\"op\":\"create_transfers\",\"events\":[{{\"id\":\"{id}\",\"debit_account_id\":\"{first}\",\"credit_account_id\":\"{second}\",\
             \"amount\":\"{amount}\",\"ledger\":{ledger},\"code\":1}}]}}"
        ))
        .command(&format!("pay {first} {second} {major}"))
        .form(subject, form("pay"), &format!("to={second}&amount={major}&ledger={ledger}&sure=yes")),
        // Once a reservation has ended, its currency is no longer known.
        Op::EndReservations => {
            let (pending, from, to) = (id + 5, subject.account(0), subject.account(4));
            let void = line(format!(
                "{{\"op\":\"void_pending_chains\",\"events\":[{{\"id\":\"{id}\",\"pending_id\":\"{pending}\"}}]}}"
            ))
            .command(&format!("void {pending}"))
            .form(subject, format!("/console/transfers/{pending}/release"), "");
            let setup_command = format!(
                "{{\"op\":\"create_transfers\",\"events\":[{{\"id\":\"{pending}\",\"debit_account_id\":\"{from}\",\"credit_account_id\":\"{to}\",\
                 \"amount\":\"1\",\"ledger\":{ledger},\"code\":1,\"flags\":[\"pending\"]}}]}}"
            );
            OperationRequest { setup_command, ..void }
        }
        Op::SetLimits => {
            line(format!("{{\"op\":\"set_limits\",\"events\":[{{\"account_id\":\"{second}\",\"limit\":\"{id}\"}}]}}"))
                .command(&format!("account limit {second} 7.00"))
                .form(subject, format!("/console/accounts/{second}/set_limits"), "limit=7.00")
        }
        Op::OpenDeposit => on_account("open_deposit", ",\"product_id\":\"77\"")
            .command(&format!("deposit open {first} --product 77"))
            .form(subject, form("open_deposit"), "product_id=77"),
        Op::CloseDeposit => on_account("close_deposit", "")
            .command(&format!("deposit close {first}"))
            .form(subject, form("close_deposit"), ""),
        Op::SetRule => on_account("set_rule", ",\"payment_max\":\"100000000\"")
            .command(&format!("rule set {first} --payment-max 1000000.00"))
            .form(subject, form("set_rule"), "payment_max=1000000.00"),
        Op::EndRule => {
            on_account("end_rule", "").command(&format!("rule end {first}")).form(subject, form("end_rule"), "")
        }
        Op::Hold => on_account("hold", &format!(",\"reference\":\"{id}\",\"amount\":\"1\""))
            .command(&format!("hold place {first} 0.01 --reference {id}"))
            .form(subject, form("hold"), &format!("amount=0.01&reference={id}")),
        Op::Release => on_account("release", &format!(",\"reference\":\"{id}\""))
            .command(&format!("hold release {first} --reference {id}"))
            .form(subject, form("release"), &format!("reference={PLACED_HOLD}")),
        Op::WithdrawConsent => on_account("withdraw_consent", ",\"consent\":\"3\""),
        Op::ValueTransfer => {
            let transfer = subject.transfer();
            on_account("value_transfer", &format!(",\"transfer_id\":\"{transfer}\",\"value_on\":\"2026-03-02\""))
        }
        // Use accounts of one customer; a sweep to another customer counts as a payment.
        Op::SetSweep => {
            let [own, savings] = [1, 2].map(|number| customer_account_id(subject.account(0), number));
            line(format!(
                "{{\"op\":\"set_sweep\",\"account_id\":\"{own}\",\"to\":\"{savings}\",\"ceiling\":\"100000000\"}}"
            ))
            .command(&format!("deposit sweep {own} --to {savings} --ceiling 1000000.00"))
        }
        Op::EndSweep => on_account("end_sweep", "").command(&format!("deposit sweep {first} --end")),
        Op::PostVoucher => line(format!(
            "{{\"op\":\"create_transfers\",\"events\":[{{\"id\":\"{id}\",\"debit_account_id\":\"{first}\",\"credit_account_id\":\"{second}\",\
             \"amount\":\"1\",\"ledger\":{ledger},\"code\":9904,\"user_data_32\":1717923446}}]}}"
        )),
        Op::AssignLoan => on_loan("assign_loan", &format!(",\"officer\":\"o{id}\"")),
        Op::PromiseToPay => {
            let promise = format!(",\"id\":{id},\"amount\":1,\"due_on\":\"2026-12-31\"");
            on_loan("promise_to_pay", &promise)
        }
        Op::Remind => on_loan("remind", ""),
        Op::ReactivateDeposit => {
            on_account("reactivate_deposit", "").command(&format!("deposit reactivate {first}"))
        }
        // Restricts the customer.
        Op::SetCustomer => {
            let fourth = subject.account(4);
            line(format!("{{\"op\":\"set_customer\",\"account_id\":\"{fourth}\",\"state\":\"blocked\",\"ledger\":{ledger}}}"))
        }
        // A loan officer has blocked the customer, and this request lifts the block.
        Op::LiftCustomer => {
            let state = |state: &str| {
                format!("{{\"op\":\"set_customer\",\"account_id\":\"{third}\",\"state\":\"{state}\",\"ledger\":{ledger}}}")
            };
            OperationRequest { setup_command: state("blocked"), ..line(state("active")) }
        }
        Op::ConfirmReceivable => line(format!(
            "{{\"op\":\"confirm_receivable\",\"id\":\"{id}\",\"debtor_account_id\":\"{first}\",\"supplier_account_id\":\"{second}\",\
             \"amount\":\"{amount}\",\"due_on\":\"2026-06-30\"}}"
        )),
        Op::PassReceivable | Op::SellReceivable => {
            let (op, price) = if operation == Op::PassReceivable {
                ("pass_receivable", "")
            } else {
                ("sell_receivable", ",\"price\":\"1\"")
            };
            let receivable = subject.receivable();
            line(format!(
                "{{\"op\":\"{op}\",\"id\":\"{id}\",\"receivable_id\":\"{receivable}\",\"from_account_id\":\"{second}\",\"to_account_id\":\"{third}\",\
                 \"amount\":\"{amount}\"{price}}}"
            ))
        }
        Op::RecordDecision => {
            let hash = "0f".repeat(32);
            line(format!(
                "{{\"op\":\"record_decision\",\"id\":\"{id}\",\"account_id\":\"{first}\",\"decision\":\"refuse\",\"scale\":\"points\",\"score\":\"440\",\
                 \"ledger\":{ledger},\"model\":\"{hash}\",\"policy\":\"{hash}\",\"features\":\"{hash}\",\"hash\":\"{hash}\"}}"
            ))
        }
        _other_group => return None,
    })
}

/// Returns the request for a loan operation, named as in `fen exec`.
#[allow(clippy::wildcard_enum_match_arm, reason = "the caller matches exhaustively")]
fn loan_request(operation: Operation, subject: RequestTargets) -> Option<OperationRequest> {
    use Operation as Op;
    let RequestTargets { first_unused_id, amount, .. } = subject;
    let (loan, product, account, major) =
        (subject.loan(), subject.product(), subject.account(2), subject.amount_in_major_units());
    let loan_line = |op: &str, extra_fields: &str| {
        line(format!("{{\"op\":\"{op}\",\"id\":\"{first_unused_id}\",\"loan_id\":\"{loan}\"{extra_fields}}}"))
    };
    let sum = format!(",\"amount\":\"{amount}\"");
    let form = |action: &str| format!("/console/loans/{loan}/{action}");
    Some(match operation {
        Op::OpenLine => line(format!(
            "{{\"op\":\"open_line\",\"id\":\"{first_unused_id}\",\"loan_id\":\"{first_unused_id}\",\"product_id\":\"{product}\",\"account_id\":\"{account}\",\"amount\":\"{amount}\"}}"
        )),
        Op::MigrateLoan => line(format!(
            "{{\"op\":\"migrate_loan\",\"id\":\"{first_unused_id}\",\"loan_id\":\"{first_unused_id}\",\"product_id\":\"{product}\",\"account_id\":\"{account}\",\"amount\":\"{amount}\",\
             \"disbursed_on\":\"2026-01-02\",\"paid\":\"0\",\"migration_account_id\":\"{account}\"}}"
        )),
        Op::Disburse => line(format!(
            "{{\"op\":\"disburse\",\"id\":\"{first_unused_id}\",\"loan_id\":\"{first_unused_id}\",\"product_id\":\"{product}\",\"account_id\":\"{account}\",\"amount\":\"{amount}\",\
             \"annual_rate\":\"12\",\"periods\":12}}"
        ))
        .command(&format!(
            "loan disburse {account} {major} --product {product} --loan {first_unused_id} --annual-rate 12 --periods 12"
        ))
        .form(
            subject,
            format!("/console/customers/{account}/loans"),
            &format!("account={account}&product={product}&amount={major}&rate=12&rate_per=year&periods=12"),
        ),
        Op::Repay => loan_line("repay", &sum)
            .command(&format!("loan repay {loan} {major}"))
            .form(subject, form("repay"), &format!("amount={major}&how=amount")),
        Op::Prepay => loan_line("prepay", &sum).command(&format!("loan prepay {loan} {major}")),
        Op::Recover => loan_line("recover", &sum)
            .command(&format!("loan recover {loan} {major}"))
            .form(subject, form("recover"), &format!("amount={major}")),
        Op::Charge => loan_line("charge", &format!(",\"kind\":\"fee\"{sum}"))
            .command(&format!("loan charge {loan} {major} --kind fee"))
            .form(subject, form("charge"), &format!("kind=fee&amount={major}")),
        Op::Waive => loan_line("waive", &format!(",\"kind\":\"fee\"{sum}"))
            .command(&format!("loan waive {loan} {major} --kind fee"))
            .form(subject, form("waive"), &format!("kind=fee&amount={major}")),
        Op::Reverse => loan_line("reverse", ",\"event_id\":\"4\""),
        Op::Chargeback => loan_line("chargeback", &sum),
        Op::Refund => loan_line("refund", &sum).form(subject, form("refund"), &format!("amount={major}")),
        Op::Reschedule => loan_line("reschedule", ",\"periods\":24")
            .command(&format!("loan reschedule {loan} --periods 24"))
            .form(subject, form("reschedule"), "periods=24"),
        Op::ChargeOff => loan_line("charge_off", ""),
        Op::WriteOff => loan_line("write_off", "")
            .command(&format!("loan write-off {loan}"))
            .form(subject, form("write_off"), ""),
        Op::SellLoan => loan_line("sell", ",\"owner\":\"7\"").command(&format!("loan sell {loan} 7")),
        Op::WaiveDebt => loan_line("waive_debt", &format!(",\"kind\":\"principal\"{sum}"))
            .command(&format!("loan waive {loan} {major} --kind principal")),
        Op::SettleLoan => loan_line("settle", &sum).command(&format!("loan settle {loan} {major}")),
        _other_group => return None,
    })
}

/// Returns the request for an operation.
#[allow(clippy::too_many_lines, reason = "a few lines for each operation")]
pub(super) fn request_for(operation: Operation, subject: RequestTargets) -> OperationRequest {
    use Operation as Op;
    let RequestTargets { ledger, first_unused_id, .. } = subject;
    let (account, loan, product, transfer) =
        (subject.account(1), subject.loan(), subject.product(), subject.transfer());
    match operation {
        Op::ReadAccounts => line(format!("{{\"op\":\"lookup_accounts\",\"ids\":[\"{account}\"]}}"))
            .page(format!("/v1/accounts/{account}"))
            .command(&format!("account {account}"))
            .console_page(format!("/console/accounts/{account}")),
        Op::ReadTransfers => line(format!("{{\"op\":\"lookup_transfers\",\"ids\":[\"{transfer}\"]}}"))
            .page(format!("/v1/accounts/{account}/transfers"))
            .command(&format!("statement {account}"))
            .console_page(format!("/console/transfers/{transfer}")),
        Op::ReadLoans => line(format!("{{\"op\":\"lookup_loans\",\"ids\":[\"{loan}\"]}}"))
            .page(format!("/v1/loans/{loan}"))
            .command(&format!("loan {loan}"))
            .console_page(format!("/console/loans/{loan}")),
        Op::Search => {
            let path = format!("/console/search?q={account}");
            let console_page = Some(ConsolePage { path, fields: None, is_search_page: true });
            let by_name = command(&format!("search transfers --ledger {ledger}"));
            OperationRequest { console_page, ..by_name.page(format!("/v1/search/transfers?ledger={ledger}")) }
        }
        Op::Export => command(&format!("export --ledger {ledger}"))
            .page(format!("/v1/export/transfers?ledger={ledger}")),
        Op::ReadFeed => {
            command(&format!("feed --ledger {ledger} --limit 5")).page(format!("/v1/feed?ledger={ledger}"))
        }
        Op::Prove => OperationRequest::default()
            .page(format!("/v1/proof/inclusion?shard=1&transfer={transfer}&records=1")),
        Op::ReadSums => command("trial-balance")
            .page("/v1/trial-balance".to_owned())
            .console_page("/console/trial-balance".to_owned()),
        Op::ReadHeads => OperationRequest::default().page("/v1/proof/heads".to_owned()),
        Op::ReadProducts => line(format!("{{\"op\":\"lookup_products\",\"ids\":[\"{product}\"]}}"))
            .page("/v1/day-ends".to_owned())
            .command("day-end status")
            .console_page(format!("/console/products/{product}")),
        Op::PutProduct => line(
            PRODUCT
                .replace("ID", &(200_000 + first_unused_id).to_string())
                .replace("LEDGER", &ledger.to_string()),
        ),
        Op::ClosePeriod => line("{\"op\":\"close_period\",\"through\":\"2025-12-31\"}"),
        Op::ReopenPeriod => line("{\"op\":\"reopen_period\",\"from\":\"2025-12-01\"}"),
        Op::SetExchangeRate => line(format!(
            r#"{{"op":"set_exchange_rate","ledger":826,"base_ledger":156,"from":"2026-03-02","rate":"9.{first_unused_id}"}}"#
        )),
        // The day is already closed. The console reports that to every user without sending a request.
        Op::CloseDay => line("{\"op\":\"day_end\",\"through\":\"2026-03-01\"}")
            .command("day-end run --through 2026-03-01"),
        Op::ReadFiles => command("batch status").console_page("/console/files".to_owned()),
        Op::ReleaseFile => OperationRequest::default().form(
            subject,
            format!("/console/files/{:x}/release", subject.file()),
            "",
        ),
        Op::ReadStatus => command("cluster status").console_page("/console/nodes".to_owned()),
        Op::Upgrade => command("cluster upgrade").form(subject, "/console/nodes/upgrade".to_owned(), ""),
        Op::TransferLeader => {
            OperationRequest::default().form(subject, "/console/nodes/transfer".to_owned(), "group=77&to=1")
        }
        Op::ChangeMembers => {
            OperationRequest::default().form(subject, "/console/nodes/remove".to_owned(), "node=99&sure=yes")
        }
        Op::Verify => command("verify"),
        Op::ReadAccess => command("access list"),
        Op::Grant => command("access revoke nobody-there"),
        Op::ReadProposals => command("proposals").console_page("/console/proposals".to_owned()),
        Op::DecideProposal => command("approve 999999999 --withdraw").form(
            subject,
            "/console/proposals/999999999/withdraw".to_owned(),
            "",
        ),
        // Filter by a nonexistent user, because other users' rejections would appear in the response text.
        Op::ReadAudit => command("audit --who nobody").console_page("/console/audit?who=nobody".to_owned()),
        Op::ReadNames => {
            command("customer find nobody").console_page(format!("/console/customers/{account}"))
        }
        Op::ChangeNames => command(&format!("customer {account} --name Anna")).form(
            subject,
            format!("/console/customers/{account}/details"),
            "name=Anna",
        ),
        Op::EraseCustomer => command(&format!("customer erase {}", subject.account(5))).form(
            subject,
            format!("/console/customers/{}/erase", subject.account(5)),
            "",
        ),
        Op::LogIn => command("console"),
        // Only programs request these; see `calls.rs`.
        Op::ReadTexts
        | Op::CancelFile
        | Op::SubmitFile
        | Op::ReportFile
        | Op::EnterStanding
        | Op::KeepTexts
        | Op::EraseTexts
        | Op::Instruct
        | Op::CancelInstruction
        | Op::Found
        | Op::Restart
        | Op::Diagnose
        | Op::RecoverCluster
        | Op::SwitchSites
        | Op::Archive
        | Op::BackUp
        | Op::CloseAccess
        | Op::RevokeCertificates => OperationRequest::default(),
        Op::DisburseTakingsLoan
        | Op::RepayTakingsLoan
        | Op::AddGuarantee
        | Op::CallGuarantee
        | Op::ReleaseGuarantee
        | Op::PutCollateral
        | Op::PledgeCollateral
        | Op::ReleaseCollateral
        | Op::SetGroup
        | Op::SecureByGroup
        | Op::CallGroup
        | Op::WriteOffTakingsLoan
        | Op::AllowNewLoans
        | Op::SetCoverPolicy => microfinance_request(operation, subject),
        Op::CreateAccounts
        | Op::CreateTransfers
        | Op::EndReservations
        | Op::SetLimits
        | Op::OpenDeposit
        | Op::CloseDeposit
        | Op::SetRule
        | Op::EndRule
        | Op::Hold
        | Op::Release
        | Op::WithdrawConsent
        | Op::ValueTransfer
        | Op::SetSweep
        | Op::EndSweep
        | Op::PostVoucher
        | Op::AssignLoan
        | Op::PromiseToPay
        | Op::Remind
        | Op::ReactivateDeposit
        | Op::SetCustomer
        | Op::LiftCustomer
        | Op::ConfirmReceivable
        | Op::PassReceivable
        | Op::SellReceivable
        | Op::RecordDecision => account_request(operation, subject).unwrap_or_default(),
        Op::OpenLine
        | Op::Disburse
        | Op::Repay
        | Op::Prepay
        | Op::Recover
        | Op::Charge
        | Op::Waive
        | Op::Reverse
        | Op::Chargeback
        | Op::Refund
        | Op::Reschedule
        | Op::ChargeOff
        | Op::WriteOff
        | Op::WaiveDebt
        | Op::MigrateLoan
        | Op::SettleLoan
        | Op::SellLoan => loan_request(operation, subject).unwrap_or_default(),
    }
}
