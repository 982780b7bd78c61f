//! The JSON form of `create_customer` and `add_account`.

use crate::line::{JsonField, field_values};
use crate::reply::JsonResponse;
use crate::write::append;
use crate::{FieldError, FieldPath, Json, id, parse_integer, require_field};
use fen_book::{Code, CreateAccountStatus, LedgerCode, TimestampedStatus};
use fen_ledger::{NewAccount, OpenedAccount};
use std::fmt::Write as _;

/// Parses `create_customer`.
pub(crate) fn parse_create_customer(fields: &[JsonField]) -> Result<NewAccount, FieldError> {
    parse_new_account(field_values(fields, ["id", "ledger", "code"])?)
}

/// Parses `add_account` into the customer's number and the account.
pub(crate) fn parse_add_account(fields: &[JsonField]) -> Result<(u64, NewAccount), FieldError> {
    let [customer, account @ ..] = field_values(fields, ["customer_id", "id", "ledger", "code"])?;
    let path = FieldPath::Root.field("customer_id");
    let customer = id(require_field(customer, &FieldPath::Root, "customer_id")?, &path)?;
    // The highest number is the bank's.
    let customer = u64::try_from(customer).ok().filter(|number| (1..u64::MAX).contains(number));
    Ok((customer.ok_or_else(|| path.field_error("is not a customer number"))?, parse_new_account(account)?))
}

fn parse_new_account([key, ledger, code]: [Option<&Json>; 3]) -> Result<NewAccount, FieldError> {
    let root = FieldPath::Root;
    let mut account = NewAccount::new(
        id(require_field(key, &root, "id")?, &root.field("id"))?,
        LedgerCode::new(parse_integer(require_field(ledger, &root, "ledger")?, &root.field("ledger"))?),
    );
    if let Some(code) = code {
        account.code = Code::new(parse_integer(code, &root.field("code"))?);
    }
    Ok(account)
}

impl JsonResponse for (TimestampedStatus<CreateAccountStatus>, OpenedAccount) {
    fn append_json(&self, out: &mut String) {
        let (TimestampedStatus { timestamp, status }, OpenedAccount { account_id, customer_id }) = self;
        append!(out, "{{\"timestamp\":{timestamp},\"status\":\"{status}\",");
        append!(out, "\"account_id\":\"{account_id}\",\"customer_id\":\"{customer_id}\"}}");
    }
}
