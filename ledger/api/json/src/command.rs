//! Parses a line's JSON into an [`ExecCommand`]. An unknown field or a wrong type rejects the entire line.

use super::agreements::{parse_agreement_events, parse_deposit_products};
use super::customer_accounts::{parse_add_account, parse_create_customer};
use super::filters::{parse_account_filter, parse_query_filter};
use super::line::{
    JsonField, field_values, parse_batch_field, parse_batch_records, parse_lookup_ids, sole_operation_field,
};
use super::loans::{LoanEventRequest, business_date, parse_loan_events};
use super::products;
use super::records::{
    CreateAccountEvent, parse_account_event, parse_chain_resolution, parse_limit_change, parse_transfer,
};
use crate::report::Report;
use crate::terms::parse_booking_date;
use crate::{
    FieldError, FieldPath, Json, expect_object, parse_boolean, parse_integer, parse_string, require_field,
};
use fen_book::agreement::command::AgreementOperation;
use fen_book::deposit::product::DepositProduct;
use fen_book::loan::product::{Product, ProductId};
use fen_book::operations::{OperationArea, WriteOperation};
use fen_book::{
    Account, AccountFilter, AccountId, AccountOpening, BusinessDate, CHAIN_ENDS_MAX, ChainEnd, EVENTS_MAX,
    LimitChange, QueryFilter, TIMESTAMP_MAX, Transfer, TransferFlags, TransferId,
};
use fen_ledger::NewAccount;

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
    LookupProducts(Vec<ProductId>),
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
pub const OPERATION_NAMES: [&str; 19] = [
    "create_customer",
    "add_account",
    "create_accounts",
    "create_transfers",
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

impl ExecCommand {
    /// Returns the op of the command, which its reply repeats.
    pub fn operation_name(&self) -> &'static str {
        match self {
            Self::OpenCustomerAccount(None, _) => "create_customer",
            Self::OpenCustomerAccount(Some(_), _) => "add_account",
            Self::CreateAccounts(_) | Self::CreateAccountsWithOpening(_) => "create_accounts",
            Self::CreateTransfers(_) | Self::CreateTransfersWithBalances(_) => "create_transfers",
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

/// Parses the command in a line.
pub fn parse_command(json: &Json) -> Result<ExecCommand, FieldError> {
    let root = FieldPath::Root;
    let fields = expect_object(json, &root)?;
    let op = require_field(fields.iter().find(|(name, _)| name == "op"), &root, "op")?;
    let op_path = root.field("op");
    match parse_string(&op.1, &op_path)? {
        "create_customer" => Ok(ExecCommand::OpenCustomerAccount(None, parse_create_customer(fields)?)),
        "add_account" => {
            let (customer, account) = parse_add_account(fields)?;
            Ok(ExecCommand::OpenCustomerAccount(Some(customer), account))
        }
        "create_accounts" => parse_create_accounts(fields),
        "create_transfers" => parse_create_transfers(fields),
        "set_limits" => {
            Ok(ExecCommand::SetLimits(parse_batch_field(fields, "events", EVENTS_MAX, parse_limit_change)?))
        }
        "post_pending_chains" => parse_chain_resolutions(fields, TransferFlags::POST_PENDING_TRANSFER)
            .map(ExecCommand::PostPendingChains),
        "void_pending_chains" => parse_chain_resolutions(fields, TransferFlags::VOID_PENDING_TRANSFER)
            .map(ExecCommand::VoidPendingChains),
        "lookup_accounts" => Ok(ExecCommand::LookupAccounts(parse_lookup_ids(fields, AccountId::new)?)),
        "lookup_transfers" => Ok(ExecCommand::LookupTransfers(parse_lookup_ids(fields, TransferId::new)?)),
        "lookup_positions" => Ok(ExecCommand::LookupPositions(parse_lookup_ids(fields, AccountId::new)?)),
        "get_account_transfers" => {
            Ok(ExecCommand::AccountTransfers(parse_account_filter(sole_operation_field(fields, "filter")?)?))
        }
        "get_account_balances" => {
            Ok(ExecCommand::AccountBalances(parse_account_filter(sole_operation_field(fields, "filter")?)?))
        }
        "query_accounts" => {
            Ok(ExecCommand::QueryAccounts(parse_query_filter(sole_operation_field(fields, "filter")?)?))
        }
        "query_transfers" => {
            Ok(ExecCommand::QueryTransfers(parse_query_filter(sole_operation_field(fields, "filter")?)?))
        }
        "tick" => parse_clock_advance(fields),
        "put_product" => products::parse_products(json, fields).map(ExecCommand::PutProducts),
        "day_end" => parse_day_end(fields),
        "lookup_products" => Ok(ExecCommand::LookupProducts(parse_lookup_ids(fields, ProductId::from)?)),
        "put_deposit_product" => parse_deposit_products(json, fields).map(ExecCommand::PutDepositProducts),
        op => {
            if let Some(report) = Report::parse_request_fields(op, fields) {
                return report.map(ExecCommand::Report);
            }
            if let Some(operation) = WriteOperation::from_name(op) {
                return if operation.spec().area == OperationArea::Loans {
                    Ok(ExecCommand::LoanEvents(operation.name(), parse_loan_events(op, json, fields)?))
                } else {
                    Ok(ExecCommand::Agreements(
                        operation.name(),
                        parse_agreement_events(operation, json, fields)?,
                    ))
                };
            }
            let writes = WriteOperation::ALL.iter().map(|operation| operation.name());
            let known: Vec<&str> = OPERATION_NAMES
                .into_iter()
                .chain(writes)
                .chain(Report::OPERATION_NAMES.iter().copied())
                .collect();
            Err(op_path.field_error(format!("is an unknown op; expected one of {}", known.join(", "))))
        }
    }
}

fn parse_day_end(fields: &[JsonField]) -> Result<ExecCommand, FieldError> {
    let through =
        parse_booking_date(sole_operation_field(fields, "through")?, &FieldPath::Root.field("through"))?;
    Ok(ExecCommand::DayEnd(business_date(through)))
}

/// Parses `create_accounts`. If any account in the batch has a limit or an opening balance, every account
/// takes two timestamps, so the maximum batch size is halved.
fn parse_create_accounts(fields: &[JsonField]) -> Result<ExecCommand, FieldError> {
    let events = parse_batch_field(fields, "events", EVENTS_MAX, parse_account_event)?;
    let plain = |event: &CreateAccountEvent| match event {
        CreateAccountEvent::Plain(account) => Some(*account),
        CreateAccountEvent::WithLimitOrBalance(_) => None,
    };
    if let Some(accounts) = events.iter().map(plain).collect() {
        return Ok(ExecCommand::CreateAccounts(accounts));
    }
    let count_max = EVENTS_MAX / 2;
    if events.len() > count_max {
        let reason = format!(
            "{} elements; at most {count_max} are allowed with limits or opening balances",
            events.len()
        );
        return Err(FieldPath::Root.field("events").field_error(reason));
    }
    Ok(ExecCommand::CreateAccountsWithOpening(
        events.into_iter().map(CreateAccountEvent::into_opening).collect(),
    ))
}

fn parse_create_transfers(fields: &[JsonField]) -> Result<ExecCommand, FieldError> {
    let [events, balances] = field_values(fields, ["events", "balances"])?;
    let events = require_field(events, &FieldPath::Root, "events")?;
    let with_balances =
        balances.map(|json| parse_boolean(json, &FieldPath::Root.field("balances"))).transpose()?;
    let transfers = parse_batch_records(events, "events", EVENTS_MAX, parse_transfer)?;
    Ok(match with_balances {
        Some(true) => ExecCommand::CreateTransfersWithBalances(transfers),
        Some(false) | None => ExecCommand::CreateTransfers(transfers),
    })
}

fn parse_chain_resolutions(fields: &[JsonField], flags: TransferFlags) -> Result<Vec<ChainEnd>, FieldError> {
    parse_batch_field(fields, "events", CHAIN_ENDS_MAX, |json, path| {
        parse_chain_resolution(json, path, flags)
    })
}

fn parse_clock_advance(fields: &[JsonField]) -> Result<ExecCommand, FieldError> {
    let path = FieldPath::Root.field("nanoseconds");
    let nanoseconds: u64 = parse_integer(sole_operation_field(fields, "nanoseconds")?, &path)?;
    if nanoseconds > TIMESTAMP_MAX.get() {
        return Err(path.field_error(format!("exceeds the maximum of {TIMESTAMP_MAX}")));
    }
    Ok(ExecCommand::AdvanceClock(nanoseconds))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agreements::write_agreement_fields;
    use crate::loans::{LOAN_OPS, write_loan_command};
    use crate::parse;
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
                "put_product" => format!("{{\"op\":\"{op}\"}}"),
                "put_deposit_product" => format!("{{\"op\":\"{op}\",\"ledger\":156,\"annual_rate\":1}}"),
                "day_end" => format!("{{\"op\":\"{op}\",\"through\":\"2026-03-31\"}}"),
                "lookup_accounts" | "lookup_transfers" | "lookup_positions" | "lookup_products" => {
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
        for operation in WriteOperation::ALL {
            let OperationSpec { name, example, required, .. } = *operation.spec();
            for field in
                ["amount", "price", "fee", "value"].into_iter().filter(|field| required.contains(field))
            {
                let mut line: serde_json::Value = serde_json::from_str(example).unwrap();
                line.as_object_mut().unwrap().remove(field);
                assert_eq!(field_of_parse_error(&line.to_string()), field, "{name}");
            }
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
