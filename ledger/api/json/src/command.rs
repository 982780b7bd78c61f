//! Parses a line's JSON into an [`ExecCommand`]. An unknown field or a wrong type rejects the entire line.

use crate::agreements::{PutDepositProduct, read_put_deposit_product};
use crate::customer_accounts::{AddAccount, CreateCustomer};
use crate::descriptions::Description;
use crate::filters::{read_account_filter, read_query_filter};
use crate::labels::{PutLabel, read_subject};
use crate::line::{open_line, read_ids};
use crate::loans::LoanEventRequest;
use crate::payments::{
    CreatePayment, LOOKUP_PAYMENTS_MAX, PartOfPayment, PaymentTexts, VoidPayment, read_step_line,
};
use crate::products::{PutProduct, read_loan_product};
use crate::read::{Fields, Object};
use crate::records::{AccountEvent, CreateAccounts, CreateTransfers, EndChains, SetLimits};
use crate::report::Report;
use crate::requests::{self, Operation};
use crate::schema::{Schemas, describe_requests};
use crate::values::{Batch, BookingDate, Id};
use crate::{FieldError, Json};
use fen_book::agreement::command::{AGREEMENT_OPERATIONS_MAX, AgreementOperation};
use fen_book::deposit::product::DepositProduct;
use fen_book::loan::product::Product;
use fen_book::operations::{OperationArea, WriteOperation};
use fen_book::{
    Account, AccountFilter, AccountId, AccountOpening, BusinessDate, ChainEnd, EVENTS_MAX, LimitChange,
    QueryFilter, TIMESTAMP_MAX, Transfer, TransferFlags, TransferId,
};
use fen_ledger::payment::label::{NewLabel, Subject};
use fen_ledger::payment::{PaymentCommand, StepKind};
use fen_ledger::{NewAccount, ProductNumber};
use schemars::JsonSchema;
use serde::Deserialize;

/// A command accepted by `exec`.
#[derive(Clone, PartialEq, Debug)]
pub enum ExecCommand {
    /// `add_account` for the customer with this number, or else `create_customer`
    OpenCustomerAccount(Option<u64>, NewAccount),
    /// `create_accounts`
    CreateAccounts(Vec<Account>),
    /// `create_accounts`, when an event has a limit or an opening balance
    CreateAccountsWithOpening(Vec<AccountOpening>),
    /// `create_transfers`
    CreateTransfers(Vec<Transfer>),
    /// `create_transfers` with `"balances": true`
    CreateTransfersWithBalances(Vec<Transfer>),
    /// `create_transfers`, when an event has a description
    CreateDescribedTransfers(Vec<Transfer>, Vec<Description>),
    /// `create_payment`, `capture_payment`, `void_payment` or `refund_payment`
    Payment(PaymentCommand, PaymentTexts),
    /// `lookup_payments`
    LookupPayments(Vec<TransferId>),
    /// `put_label`
    PutLabel(NewLabel, PaymentTexts),
    /// `lookup_label`
    LookupLabel(Subject),
    /// `set_limits`
    SetLimits(Vec<LimitChange>),
    /// `post_pending_chains`
    PostPendingChains(Vec<ChainEnd>),
    /// `void_pending_chains`
    VoidPendingChains(Vec<ChainEnd>),
    /// `put_product`
    PutProducts(Vec<Product>),
    /// Loan events, with their op
    LoanEvents(&'static str, Vec<LoanEventRequest>),
    /// `put_deposit_product`
    PutDepositProducts(Vec<DepositProduct>),
    /// Agreements on accounts, with their op
    Agreements(&'static str, Vec<AgreementOperation>),
    /// A report, identified by its own op
    Report(Report),
    /// `day_end`
    DayEnd(BusinessDate),
    /// `lookup_products`
    LookupProducts(Vec<ProductNumber>),
    /// `lookup_accounts`
    LookupAccounts(Vec<AccountId>),
    /// `lookup_transfers`
    LookupTransfers(Vec<TransferId>),
    /// `lookup_positions`
    LookupPositions(Vec<AccountId>),
    /// `get_account_transfers`
    AccountTransfers(AccountFilter),
    /// `get_account_balances`
    AccountBalances(AccountFilter),
    /// `query_accounts`
    QueryAccounts(QueryFilter),
    /// `query_transfers`
    QueryTransfers(QueryFilter),
    /// `tick`
    AdvanceClock(u64),
}

/// All ops except those of [`WriteOperation`] and [`Report`]. They are listed in the error for an unknown op.
pub const OPERATION_NAMES: [&str; 26] = [
    "create_customer",
    "add_account",
    "create_accounts",
    "create_transfers",
    "create_payment",
    "capture_payment",
    "void_payment",
    "refund_payment",
    "lookup_payments",
    "put_label",
    "lookup_label",
    "set_limits",
    "post_pending_chains",
    "void_pending_chains",
    "lookup_accounts",
    "lookup_transfers",
    "lookup_positions",
    "get_account_transfers",
    "get_account_balances",
    "query_accounts",
    "query_transfers",
    "tick",
    "put_product",
    "lookup_products",
    "day_end",
    "put_deposit_product",
];

impl From<PaymentCommand> for ExecCommand {
    fn from(command: PaymentCommand) -> Self {
        Self::Payment(command, PaymentTexts::default())
    }
}

impl ExecCommand {
    /// Returns the op of the command, which its reply repeats.
    pub fn operation_name(&self) -> &'static str {
        match self {
            Self::OpenCustomerAccount(None, _) => "create_customer",
            Self::OpenCustomerAccount(Some(_), _) => "add_account",
            Self::CreateAccounts(_) | Self::CreateAccountsWithOpening(_) => "create_accounts",
            Self::CreateTransfers(_)
            | Self::CreateTransfersWithBalances(_)
            | Self::CreateDescribedTransfers(..) => "create_transfers",
            Self::Payment(PaymentCommand::Create(_), _) => "create_payment",
            Self::Payment(PaymentCommand::Step(step), _) => match step.kind {
                StepKind::Capture => "capture_payment",
                StepKind::Void => "void_payment",
                StepKind::Refund => "refund_payment",
            },
            Self::LookupPayments(_) => "lookup_payments",
            Self::PutLabel(..) => "put_label",
            Self::LookupLabel(_) => "lookup_label",
            Self::SetLimits(_) => "set_limits",
            Self::PostPendingChains(_) => "post_pending_chains",
            Self::VoidPendingChains(_) => "void_pending_chains",
            Self::PutProducts(_) => "put_product",
            Self::LoanEvents(op, _) | Self::Agreements(op, _) => op,
            Self::DayEnd(_) => "day_end",
            Self::PutDepositProducts(_) => "put_deposit_product",
            Self::Report(report) => report.operation_name(),
            Self::LookupProducts(_) => "lookup_products",
            Self::LookupAccounts(_) => "lookup_accounts",
            Self::LookupTransfers(_) => "lookup_transfers",
            Self::LookupPositions(_) => "lookup_positions",
            Self::AccountTransfers(_) => "get_account_transfers",
            Self::AccountBalances(_) => "get_account_balances",
            Self::QueryAccounts(_) => "query_accounts",
            Self::QueryTransfers(_) => "query_transfers",
            Self::AdvanceClock(_) => "tick",
        }
    }
}

fn create_transfers(request: &CreateTransfers) -> Result<ExecCommand, FieldError> {
    let transfers = request.transfers()?;
    let descriptions = request.descriptions(&transfers)?;
    match (request.balances, descriptions.is_empty()) {
        (false, true) => Ok(ExecCommand::CreateTransfers(transfers)),
        (true, true) => Ok(ExecCommand::CreateTransfersWithBalances(transfers)),
        (false, false) => Ok(ExecCommand::CreateDescribedTransfers(transfers, descriptions)),
        (true, false) => Err(FieldError::new("balances", "cannot be combined with descriptions")),
    }
}

/// Parses the command in a line.
pub fn parse_command(json: &Json) -> Result<ExecCommand, FieldError> {
    let (envelope, line) = open_line(json)?;
    Ok(match envelope.op.as_str() {
        "create_customer" => ExecCommand::OpenCustomerAccount(None, line.read::<CreateCustomer>()?.account()),
        "add_account" => {
            let request: AddAccount = line.read()?;
            ExecCommand::OpenCustomerAccount(Some(request.customer_number()?), request.account())
        }
        "create_accounts" => create_accounts(&line.read::<CreateAccounts>()?.events.0)?,
        "create_transfers" => create_transfers(&line.read()?)?,
        "create_payment" => {
            let (command, texts) = line.read::<CreatePayment>()?.into_command()?;
            ExecCommand::Payment(command, texts)
        }
        "capture_payment" => read_step_line(StepKind::Capture, line)?.into(),
        "void_payment" => read_step_line(StepKind::Void, line)?.into(),
        "refund_payment" => read_step_line(StepKind::Refund, line)?.into(),
        "lookup_payments" => ExecCommand::LookupPayments(line.read::<LookupPayments>()?.ids.into_vec()),
        "put_label" => {
            let (label, texts) = line.read::<PutLabel>()?.into_command()?;
            ExecCommand::PutLabel(label, texts)
        }
        "lookup_label" => ExecCommand::LookupLabel(read_subject(line)?),
        "set_limits" => ExecCommand::SetLimits(line.read::<SetLimits>()?.events.into_vec()),
        "post_pending_chains" => ExecCommand::PostPendingChains(
            line.read::<EndChains>()?.ends(TransferFlags::POST_PENDING_TRANSFER),
        ),
        "void_pending_chains" => ExecCommand::VoidPendingChains(
            line.read::<EndChains>()?.ends(TransferFlags::VOID_PENDING_TRANSFER),
        ),
        "lookup_accounts" => ExecCommand::LookupAccounts(read_ids(line)?),
        "lookup_transfers" => ExecCommand::LookupTransfers(read_ids(line)?),
        "lookup_positions" => ExecCommand::LookupPositions(read_ids(line)?),
        "lookup_products" => ExecCommand::LookupProducts(read_ids(line)?),
        "get_account_transfers" => ExecCommand::AccountTransfers(read_account_filter(line)?),
        "get_account_balances" => ExecCommand::AccountBalances(read_account_filter(line)?),
        "query_accounts" => ExecCommand::QueryAccounts(read_query_filter(line)?),
        "query_transfers" => ExecCommand::QueryTransfers(read_query_filter(line)?),
        "tick" => match line.read::<Tick>()?.nanoseconds {
            nanoseconds if nanoseconds <= TIMESTAMP_MAX.get() => ExecCommand::AdvanceClock(nanoseconds),
            _ => {
                return Err(FieldError::new(
                    "nanoseconds",
                    format!("exceeds the maximum of {TIMESTAMP_MAX}"),
                ));
            }
        },
        "day_end" => ExecCommand::DayEnd(line.read::<CloseDays>()?.through.0),
        "put_product" => ExecCommand::PutProducts(line.read_events(usize::MAX, read_loan_product)?),
        "put_deposit_product" => {
            ExecCommand::PutDepositProducts(line.read_events(usize::MAX, read_put_deposit_product)?)
        }
        op => match WriteOperation::from_name(op) {
            Some(operation) => read_operations(operation, line)?,
            None => ExecCommand::Report(Report::read(op, line).ok_or_else(unknown_op)??),
        },
    })
}

#[derive(Deserialize, JsonSchema)]
struct LookupPayments {
    ids: Batch<Id, LOOKUP_PAYMENTS_MAX>,
}

#[derive(Deserialize, JsonSchema)]
struct Tick {
    nanoseconds: u64,
}

/// The business days to close.
#[derive(Deserialize, JsonSchema)]
struct CloseDays {
    /// The last day to close; not after today in the node's time zone.
    through: BookingDate,
}

fn unknown_op() -> FieldError {
    let writes: Vec<&str> = WriteOperation::ALL.iter().map(|operation| operation.name()).collect();
    let known = [&OPERATION_NAMES[..], &writes, Report::OPERATION_NAMES].concat();
    FieldError::new("op", format!("is an unknown op; expected one of {}", known.join(", ")))
}

fn read_operations(operation: WriteOperation, line: Object) -> Result<ExecCommand, FieldError> {
    let is_loan_event = operation.spec().area == OperationArea::Loans;
    let count_max = if is_loan_event { EVENTS_MAX } else { AGREEMENT_OPERATIONS_MAX };
    let (mut loans, mut agreements) = (Vec::new(), Vec::new());
    let events = line.read_events(count_max, |event| {
        requests::read_operation(operation, if is_loan_event { event } else { event.ignoring_op() })
    });
    for event in events? {
        match event {
            Operation::Loan(event) => loans.push(event),
            Operation::Agreement(event) => agreements.push(event),
        }
    }
    let op = operation.name();
    Ok(if is_loan_event {
        ExecCommand::LoanEvents(op, loans)
    } else {
        ExecCommand::Agreements(op, agreements)
    })
}

/// If any account in the batch has a limit or an opening balance, every account takes two timestamps, so the
/// maximum batch size is halved.
fn create_accounts(events: &[AccountEvent]) -> Result<ExecCommand, FieldError> {
    if !events.iter().any(AccountEvent::has_limit_or_balance) {
        return Ok(ExecCommand::CreateAccounts(events.iter().map(AccountEvent::account).collect()));
    }
    let (count, count_max) = (events.len(), EVENTS_MAX / 2);
    if count > count_max {
        let reason =
            format!("{count} elements; at most {count_max} are allowed with limits or opening balances");
        return Err(FieldError::new("events", reason));
    }
    Ok(ExecCommand::CreateAccountsWithOpening(events.iter().map(AccountEvent::opening).collect()))
}

/// Returns the name of a write operation's schema in [`request_schemas`].
pub fn request_schema_name(operation: WriteOperation) -> String {
    format!("{operation:?}Request")
}

/// Returns the schema of every write command's request, and those of the objects and enumerations within them.
pub fn request_schemas() -> Schemas {
    describe_requests(|generator| {
        let commands = [
            ("CreateCustomerRequest", CreateCustomer::schema(generator)),
            ("AddAccountRequest", AddAccount::schema(generator)),
            ("CreateAccountsRequest", CreateAccounts::schema(generator)),
            ("CreateTransfersRequest", CreateTransfers::schema(generator)),
            ("CreatePaymentRequest", CreatePayment::schema(generator)),
            ("CapturePaymentRequest", PartOfPayment::schema(generator)),
            ("VoidPaymentRequest", VoidPayment::schema(generator)),
            ("RefundPaymentRequest", PartOfPayment::schema(generator)),
            ("PutLabelRequest", PutLabel::schema(generator)),
            ("SetLimitsRequest", SetLimits::schema(generator)),
            ("PostPendingChainsRequest", EndChains::schema(generator)),
            ("VoidPendingChainsRequest", EndChains::schema(generator)),
            ("CloseDaysRequest", CloseDays::schema(generator)),
            ("PutProductRequest", PutProduct::schema(generator)),
            ("PutDepositProductRequest", PutDepositProduct::schema(generator)),
        ];
        let describe = |&operation| (request_schema_name(operation), requests::schema(operation, generator));
        let operations = WriteOperation::ALL.iter().map(describe);
        commands.into_iter().map(|(name, schema)| (name.to_owned(), schema)).chain(operations).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::loans::LOAN_OPS;
    use crate::parse;
    use crate::requests::accounts::write_agreement_fields;
    use crate::requests::loans::write_loan_command;
    use fen_book::agreement::command::AgreementCommand;
    use fen_book::loan::command::LoanCommand;
    use fen_book::operations::OperationSpec;
    use fen_book::{Amount, Code, LedgerCode, TimeoutSeconds, Timestamp};

    fn parse_test_line(line: &str) -> Result<ExecCommand, (String, String)> {
        parse_command(&parse(line).unwrap()).map_err(|error| (error.field, error.reason))
    }

    fn field_of_parse_error(line: &str) -> String {
        parse_test_line(line).unwrap_err().0
    }

    #[test]
    fn every_op_parses_and_reports_its_name() {
        for op in OPERATION_NAMES {
            let line = match op {
                "create_customer" => format!("{{\"op\":\"{op}\",\"id\":1,\"ledger\":156}}"),
                "add_account" => format!("{{\"op\":\"{op}\",\"customer_id\":2,\"id\":1,\"ledger\":156}}"),
                "create_transfers" => format!("{{\"op\":\"{op}\",\"events\":[{{\"amount\":1}}]}}"),
                "set_limits" => format!("{{\"op\":\"{op}\",\"events\":[{{\"limit\":1}}]}}"),
                "create_accounts" | "post_pending_chains" | "void_pending_chains" => {
                    format!("{{\"op\":\"{op}\",\"events\":[{{}}]}}")
                }
                "create_payment" => format!("{{\"op\":\"{op}\",\"id\":1,\"legs\":[]}}"),
                "capture_payment" | "void_payment" | "refund_payment" => {
                    format!("{{\"op\":\"{op}\",\"id\":2,\"payment_id\":1}}")
                }
                "put_label" => format!("{{\"op\":\"{op}\",\"id\":2,\"loan_id\":1}}"),
                "lookup_label" => format!("{{\"op\":\"{op}\",\"loan_id\":1}}"),
                "put_product" => format!("{{\"op\":\"{op}\"}}"),
                "put_deposit_product" => format!("{{\"op\":\"{op}\",\"ledger\":156,\"annual_rate\":1}}"),
                "day_end" => format!("{{\"op\":\"{op}\",\"through\":\"2026-03-31\"}}"),
                "lookup_accounts" | "lookup_transfers" | "lookup_positions" | "lookup_products"
                | "lookup_payments" => {
                    format!("{{\"op\":\"{op}\",\"ids\":[1,\"0x2\"]}}")
                }
                "tick" => format!("{{\"op\":\"{op}\",\"nanoseconds\":\"5\"}}"),
                _ => format!("{{\"op\":\"{op}\",\"filter\":{{}}}}"),
            };
            assert_eq!(parse_test_line(&line).unwrap().operation_name(), op);
        }
    }

    #[test]
    fn example_of_every_write_operation_parses_and_reports_its_name() {
        for &operation in WriteOperation::ALL {
            let OperationSpec { name, example, .. } = *operation.spec();
            assert_eq!(WriteOperation::from_name(name), Some(operation), "{name} is declared twice");
            let command = parse_test_line(example).unwrap_or_else(|error| panic!("{example}: {error:?}"));
            assert_eq!(command.operation_name(), name);
            let mut feed = crate::command_fields::CommandFields::default();
            if let ExecCommand::LoanEvents(_, events) = command {
                let order = events[0].clone().into_command();
                assert_eq!(order.act.operation(), operation);
                assert_eq!(LOAN_OPS[usize::from(order.act.number()) - 1], name);
                assert_eq!(
                    order.act.amount_towards_limits(),
                    order.act.amount().map_or(0, Amount::get),
                    "{name}"
                );
                write_loan_command(&mut feed, &order);
                let logged = LoanCommand::Orders(vec![order]);
                assert_eq!(LoanCommand::decode(&logged.encode()), Ok(logged));
            } else if let ExecCommand::Agreements(_, orders) = command {
                assert_eq!(orders[0].act.operation(), operation);
                write_agreement_fields(&mut feed, &orders[0], BusinessDate::default());
                let logged = AgreementCommand::Orders(orders);
                assert_eq!(AgreementCommand::decode(&logged.encode()), Ok(logged));
            }
            let mut text = String::new();
            feed.write_object(&mut text);
            let change: serde_json::Value = serde_json::from_str(&text).unwrap();
            assert_eq!(change, serde_json::Value::Object(feed.into_map()));
            assert_eq!(change["op"], name);
            assert_eq!(
                field_of_parse_error(&example.replacen('{', "{\"unknown\":1,", 1)),
                "unknown",
                "{name}"
            );
        }
    }

    #[test]
    fn loan_events_keep_the_numbers_that_history_stores() {
        let released = "open_line disburse repay prepay charge waive reverse chargeback refund reschedule \
                        charge_off write_off recover sell waive_debt settle";
        assert_eq!(LOAN_OPS[..16].join(" "), released);
    }

    #[test]
    fn transfer_fields_parse_from_numbers_or_strings() {
        let text = r#"{"op":"create_transfers","events":[{"id":"0x10","debit_account_id":"1","credit_account_id":2,
            "amount":"max","pending_id":"00000000-0000-0000-0000-000000000003","user_data_128":"4",
            "user_data_64":"18446744073709551615","user_data_32":6,"timeout":"7","ledger":8,"code":"9",
            "flags":["linked","pending","linked"],"timestamp":"10"}]}"#;
        let ExecCommand::CreateTransfers(transfers) = parse_test_line(text).unwrap() else {
            panic!("unexpected command")
        };
        assert_eq!(
            transfers,
            [Transfer {
                id: TransferId::new(16),
                debit_account_id: AccountId::new(1),
                credit_account_id: AccountId::new(2),
                amount: Amount::MAX,
                pending_id: TransferId::new(3),
                user_data_128: 4,
                user_data_64: u64::MAX,
                user_data_32: 6,
                timeout: TimeoutSeconds::new(7),
                ledger: LedgerCode::new(8),
                code: Code::new(9),
                flags: TransferFlags::LINKED.with(TransferFlags::PENDING),
                timestamp: Timestamp::new(10),
            }]
        );
    }

    #[test]
    fn omitted_amount_never_means_zero() {
        let amount = |fields: &str| {
            let line = format!(r#"{{"op":"create_transfers","events":[{{{fields}}}]}}"#);
            let ExecCommand::CreateTransfers(transfers) = parse_test_line(&line).map_err(|error| error.0)?
            else {
                panic!("unexpected command")
            };
            Ok::<_, String>(transfers[0].amount)
        };
        assert_eq!(amount(r#""flags":["post_pending_transfer"]"#), Ok(Amount::MAX));
        assert_eq!(amount(r#""flags":["post_pending_transfer"],"amount":0"#), Ok(Amount::ZERO));
        assert_eq!(amount(r#""flags":["void_pending_transfer"]"#), Ok(Amount::ZERO));
        for flags in ["", r#""pending""#, r#""balancing_debit""#, r#""pending","closing_debit""#] {
            assert_eq!(amount(&format!(r#""flags":[{flags}]"#)), Err("events[0].amount".to_owned()));
        }
        for (line, field) in [
            (r#"{"op":"set_limits","events":[{"account_id":1}]}"#, "events[0].limit"),
            (r#"{"op":"waive","id":1,"loan_id":2,"kind":"fee"}"#, "amount"),
            (
                r#"{"op":"create_accounts","events":[{"opening_balance":{"side":"debit"}}]}"#,
                "events[0].opening_balance.amount",
            ),
        ] {
            assert_eq!(field_of_parse_error(line), field);
        }
    }

    #[test]
    fn every_write_operation_rejects_an_omitted_amount() {
        let schemas = request_schemas();
        for &operation in WriteOperation::ALL {
            let OperationSpec { name, example, .. } = *operation.spec();
            let required = schemas[&request_schema_name(operation)]["required"].as_array().unwrap();
            for field in ["amount", "price", "fee", "value"]
                .into_iter()
                .filter(|&field| required.contains(&field.into()))
            {
                let mut line: serde_json::Value = serde_json::from_str(example).unwrap();
                line.as_object_mut().unwrap().remove(field);
                assert_eq!(field_of_parse_error(&line.to_string()), field, "{name}");
            }
        }
    }

    #[test]
    fn table_says_which_requests_have_an_id() {
        let schemas = request_schemas();
        for &operation in WriteOperation::ALL {
            let fields = &schemas[&request_schema_name(operation)]["properties"];
            assert_eq!(operation.has_id(), fields.get("id").is_some(), "{operation:?}");
        }
    }

    #[test]
    fn whole_line_can_be_an_event_unless_it_is_a_loan_event() {
        let wrap = |op: &str, line: &str| format!(r#"{{"op":"{op}","events":[{line}]}}"#);
        let hold = WriteOperation::Hold.spec().example;
        assert_eq!(parse_test_line(&wrap("hold", hold)).unwrap(), parse_test_line(hold).unwrap());
        assert!(parse_test_line(&wrap("put_product", r#"{"op":"put_product"}"#)).is_ok());
        let repay = WriteOperation::Repay.spec().example;
        assert_eq!(field_of_parse_error(&wrap("repay", repay)), "events[0].op");
    }

    #[test]
    fn errors_say_what_is_wrong() {
        for (fields, field, reason) in [
            (r#""op":"repay","amount":1,"amount":1"#, "amount", "is given twice"),
            (r#""op":"create_transfers","events":[{"id":1,"id":1}]"#, "events[0].id", "is given twice"),
            (r#""op":"repay","amount":1.0"#, "amount", "must be a decimal integer, not '1.0'"),
            (
                r#""op":"repay","events":[{"amount":[]}]"#,
                "events[0].amount",
                "must be an integer, not a list",
            ),
            (r#""op":"charge","kind":"tax""#, "kind", "must be one of fee, penalty"),
            (
                r#""op":"query_accounts","filter":{"limit":null}"#,
                "filter.limit",
                "must be an integer, not null",
            ),
            (
                r#""op":"reschedule","period":{"x":1}"#,
                "period.x",
                "is an unknown field; expected one of unit, every",
            ),
            (r#""op":"reschedule","period":{}"#, "period.unit", "is missing"),
            (r#""op":"reschedule","periods":"65536""#, "periods", "exceeds the maximum of 65535"),
            (
                r#""op":"prepay","amont":1"#,
                "amont",
                "is an unknown field; expected one of op, id, loan_id, effective_on, account_id, amount",
            ),
            (
                r#""op":"create_transfers","events":[{"flags":["post_pending_transfer"],"amount":null}]"#,
                "events[0].amount",
                "must be an integer, not null",
            ),
        ] {
            assert_eq!(parse_test_line(&format!("{{{fields}}}")), Err((field.into(), reason.into())));
        }
    }

    #[test]
    fn first_error_reports_its_path() {
        assert_eq!(field_of_parse_error("[]"), "");
        assert_eq!(field_of_parse_error("{}"), "op");
        assert_eq!(field_of_parse_error(r#"{"op":1}"#), "op");
        assert_eq!(field_of_parse_error(r#"{"op":"create_account"}"#), "op");
        assert_eq!(field_of_parse_error(r#"{"op":"create_accounts"}"#), "events");
        assert_eq!(field_of_parse_error(r#"{"op":"create_accounts","events":{}}"#), "events");
        assert_eq!(field_of_parse_error(r#"{"op":"create_accounts","events":[],"ids":[]}"#), "ids");
        assert_eq!(field_of_parse_error(r#"{"op":"create_accounts","events":[{},7]}"#), "events[1]");
        assert_eq!(field_of_parse_error(r#"{"op":"create_accounts","events":[{"idd":1}]}"#), "events[0].idd");
        assert_eq!(
            field_of_parse_error(r#"{"op":"create_accounts","events":[{"code":65536}]}"#),
            "events[0].code"
        );
        assert_eq!(
            field_of_parse_error(r#"{"op":"create_accounts","events":[{"flags":"linked"}]}"#),
            "events[0].flags"
        );
        assert_eq!(
            field_of_parse_error(r#"{"op":"create_accounts","events":[{},{},{},{"flags":["pending"]}]}"#),
            "events[3].flags[0]"
        );
        assert_eq!(
            field_of_parse_error(r#"{"op":"create_transfers","events":[{"flags":["linked",3]}]}"#),
            "events[0].flags[1]"
        );
        assert_eq!(field_of_parse_error(r#"{"op":"lookup_accounts","ids":["x"]}"#), "ids[0]");
        assert_eq!(
            field_of_parse_error(r#"{"op":"query_accounts","filter":{"debits":true}}"#),
            "filter.debits"
        );
        assert_eq!(
            field_of_parse_error(r#"{"op":"get_account_transfers","filter":{"debits":1}}"#),
            "filter.debits"
        );
        assert_eq!(field_of_parse_error(r#"{"op":"tick","nanoseconds":-1}"#), "nanoseconds");
    }

    #[test]
    fn batch_size_is_limited() {
        let lookup_line =
            |count: usize| format!(r#"{{"op":"lookup_transfers","ids":[{}]}}"#, vec!["1"; count].join(","));
        assert!(parse_test_line(&lookup_line(EVENTS_MAX)).is_ok());
        let (field, reason) = parse_test_line(&lookup_line(EVENTS_MAX + 1)).unwrap_err();
        assert_eq!(field, "ids");
        assert!(reason.starts_with("8190 elements; this command accepts at most 8189"), "{reason}");
    }

    #[test]
    fn account_accepts_limit_and_opening_balance() {
        let line = r#"{"op":"create_accounts","events":[{"id":1,"ledger":1,"code":1},{"id":2,"limit":"500",
            "opening_balance":{"side":"credit","amount":"70","contra_account_id":9,"transfer_id":"0x77"}}]}"#;
        let ExecCommand::CreateAccountsWithOpening(openings) = parse_test_line(line).unwrap() else {
            panic!("unexpected command")
        };
        assert!(!openings[0].has_balance());
        assert_eq!((openings[1].limit, openings[1].opening_credit), (Amount::new(500), Amount::new(70)));
        assert_eq!(
            (openings[1].contra_account_id, openings[1].transfer_id),
            (AccountId::new(9), TransferId::new(0x77))
        );
        let error_path = |part: &str| {
            field_of_parse_error(&format!(
                r#"{{"op":"create_accounts","events":[{{"opening_balance":{part}}}]}}"#
            ))
        };
        assert_eq!(error_path("5"), "events[0].opening_balance");
        assert_eq!(error_path("{}"), "events[0].opening_balance.side");
        assert_eq!(error_path(r#"{"side":"left"}"#), "events[0].opening_balance.side");
        assert_eq!(error_path(r#"{"side":"debit","sum":1}"#), "events[0].opening_balance.sum");
    }

    #[test]
    fn transfers_can_request_balances() {
        let parse_with =
            |rest: &str| parse_test_line(&format!(r#"{{"op":"create_transfers","events":[]{rest}}}"#));
        assert_eq!(parse_with(""), Ok(ExecCommand::CreateTransfers(Vec::new())));
        assert_eq!(parse_with(r#","balances":false"#), Ok(ExecCommand::CreateTransfers(Vec::new())));
        assert_eq!(
            parse_with(r#","balances":true"#),
            Ok(ExecCommand::CreateTransfersWithBalances(Vec::new()))
        );
        assert_eq!(parse_with(r#","balances":1"#).unwrap_err().0, "balances");
    }

    #[test]
    fn posting_or_voiding_a_chain_accepts_any_of_its_transfers() {
        let line = r#"{"op":"void_pending_chains","events":[{"id":"5","pending_id":"3"}]}"#;
        let ExecCommand::VoidPendingChains(ends) = parse_test_line(line).unwrap() else {
            panic!("unexpected command")
        };
        assert_eq!((ends[0].id, ends[0].pending_id), (TransferId::new(5), TransferId::new(3)));
        assert_eq!(ends[0].flags, TransferFlags::VOID_PENDING_TRANSFER);
        assert_eq!(
            field_of_parse_error(r#"{"op":"post_pending_chains","events":[{"flags":[]}]}"#),
            "events[0].flags"
        );
    }
}
