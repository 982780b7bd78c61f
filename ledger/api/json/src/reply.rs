//! Responses of `exec`, one per line. Ids, amounts, balances and `user_data_128` are strings, because most
//! JSON parsers would round them. All other integers are numbers.

pub mod outcomes;

use crate::abbreviate::abbreviate;
use crate::responses::{Id, MinorUnits, responses};
use crate::write::append;
use crate::{FieldError, write_json_string};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Account, AccountFlags, AccountWithReservations, Balances, BalancesAfterEntry, ChainOutcome,
    CreateAccountStatus, CreateTransferStatus, OpenPending, OpeningStatus, SetLimitStatus, Timestamp,
    TimestampedStatus, Transfer, TransferFlags, TransferOutcomeWithBalances,
};
use fen_ledger::OpenedAccount;
use serde::Serialize;
use std::fmt::Write as _;

/// A result that can be written as one JSON value.
pub trait JsonResponse {
    /// Appends the JSON value to `out`.
    fn append_json(&self, out: &mut String);
}

/// Formats the complete response to a command, without the trailing newline.
pub fn format_response<T: JsonResponse>(op: &str, results: &[T]) -> String {
    let mut out = String::with_capacity(64 + results.len() * 64);
    append!(out, "{{\"op\":\"{op}\",\"results\":[");
    for (index, result) in results.iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        result.append_json(&mut out);
    }
    out.push_str("]}");
    out
}

/// Formats the error response to a line, with the name of its error code and the code's own field, if any.
pub fn error_reply(
    line: u64,
    error: &FieldError,
    (code, code_field): (&str, Option<(&str, u64)>),
    cause_json: Option<&str>,
) -> String {
    let mut out = String::new();
    append!(out, "{{\"error\":{{\"line\":{line},\"field\":");
    write_json_string(&mut out, &abbreviate(&error.field));
    out.push_str(",\"reason\":");
    write_json_string(&mut out, &abbreviate(&error.reason));
    append!(out, ",\"code\":\"{code}\"");
    if let Some((name, value)) = code_field {
        append!(out, ",\"{name}\":{value}");
    }
    if let Some(cause) = cause_json {
        append!(out, ",\"cause\":{cause}");
    }
    out.push_str("}}");
    out
}

impl<T: JsonResponse> JsonResponse for Option<T> {
    fn append_json(&self, out: &mut String) {
        match self {
            Some(value) => value.append_json(out),
            None => out.push_str("null"),
        }
    }
}

impl JsonResponse for Timestamp {
    fn append_json(&self, out: &mut String) {
        append!(out, "{self}");
    }
}

responses! {
    /// The debit and credit balances of an account.
    struct BalancesResponse: Copy of |balances: &Balances| {
        debits_pending: MinorUnits<u128>,
        debits_posted: MinorUnits<u128>,
        credits_pending: MinorUnits<u128>,
        credits_posted: MinorUnits<u128>,
    }

    /// An account.
    struct AccountResponse of |account: &Account| {
        id: Id,
        balances: BalancesResponse [flatten] = BalancesResponse::from(&account.balances()),
        user_data_128: Id,
        user_data_64: u64,
        user_data_32: u32,
        ledger: u32,
        code: u16,
        flags: Vec<String> as AccountFlag = flag_names(&AccountFlags::NAMES, |flag| account.flags.contains(flag)),
        /// Nanoseconds since the Unix epoch
        timestamp: u64,
    }

    /// A transfer.
    struct TransferResponse of |transfer: &Transfer| {
        id: Id,
        debit_account_id: Id,
        credit_account_id: Id,
        amount: MinorUnits<u128>,
        pending_id: Id,
        user_data_128: Id,
        user_data_64: u64,
        user_data_32: u32,
        /// Seconds
        timeout: u32,
        ledger: u32,
        code: u16,
        flags: Vec<String> as TransferFlag = flag_names(&TransferFlags::NAMES, |flag| transfer.flags.contains(flag)),
        /// Nanoseconds since the Unix epoch
        timestamp: u64,
    }

    /// An open pending transfer.
    struct PendingResponse of |pending: &OpenPending| {
        id: Id,
        amount: MinorUnits<u128>,
        /// Nanoseconds since the Unix epoch; 0 if it never expires
        expires_at: u64,
    }

    /// An account with its limit and its open pending transfers.
    struct PositionResponse of |position: &AccountWithReservations| {
        account: AccountResponse,
        limit: MinorUnits<u128>,
        pendings: Vec<PendingResponse>,
        /// Changes with every amount that is posted, reserved or released; for a payment's `condition`
        version: u64 = position.account.version(),
    }

    /// The balances after an entry.
    struct BalanceLineResponse of |line: &BalancesAfterEntry| {
        /// Nanoseconds since the Unix epoch
        timestamp: u64,
        balances: BalancesResponse [flatten],
    }
}

fn flag_names<T: Copy>(all: &[(&'static str, T)], has: impl Fn(T) -> bool) -> Vec<String> {
    all.iter().filter(|(_, flag)| has(*flag)).map(|(name, _)| (*name).to_owned()).collect()
}

/// Maps each ledger record type to its JSON representation.
macro_rules! impl_json_response {
    ($($record:ty => $paper:ty,)*) => {$(
        impl JsonResponse for $record {
            fn append_json(&self, out: &mut String) {
                out.push_str(&to_json(&<$paper>::from(self)));
            }
        }
    )*};
}

impl_json_response! {
    Account => AccountResponse,
    Transfer => TransferResponse,
    AccountWithReservations => PositionResponse,
    BalancesAfterEntry => BalanceLineResponse,
    TimestampedStatus<CreateAccountStatus> => outcomes::AccountOutcome,
    TimestampedStatus<OpeningStatus> => outcomes::AccountOutcome,
    (TimestampedStatus<CreateAccountStatus>, OpenedAccount) => outcomes::OpenedAccount,
    TimestampedStatus<CreateTransferStatus> => outcomes::TransferOutcome,
    TransferOutcomeWithBalances => outcomes::TransferOutcome,
    TimestampedStatus<ProductStatus> => outcomes::ProductOutcome,
    TimestampedStatus<SetLimitStatus> => outcomes::LimitOutcome,
    ChainOutcome => outcomes::ChainOutcome,
    TimestampedStatus<LoanStatus> => outcomes::LoanOutcome,
    TimestampedStatus<AgreementStatus> => outcomes::AgreementOutcome,
    DayEndReply => outcomes::DayEndOutcome,
    fen_ledger::payment::PaymentOutcome => crate::payments::PaymentResult,
}

/// Serializes plain data as JSON.
pub(crate) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("serializing a response cannot fail")
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{AccountId, Amount, Code, LedgerCode};

    #[test]
    fn account_json_includes_every_field() {
        let account = Account {
            id: AccountId::new(u128::MAX - 1),
            credits_posted: Amount::MAX,
            user_data_64: u64::MAX,
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            flags: AccountFlags::HISTORY.with(AccountFlags::CLOSED),
            timestamp: Timestamp::new(9),
            ..Account::default()
        };
        assert_eq!(
            format_response("lookup_accounts", &[Some(account), None]),
            "{\"op\":\"lookup_accounts\",\"results\":[{\"id\":\"340282366920938463463374607431768211454\",\
             \"debits_pending\":\"0\",\"debits_posted\":\"0\",\"credits_pending\":\"0\",\
             \"credits_posted\":\"340282366920938463463374607431768211455\",\"user_data_128\":\"0\",\
             \"user_data_64\":18446744073709551615,\"user_data_32\":0,\"ledger\":156,\"code\":1,\
             \"flags\":[\"history\",\"closed\"],\"timestamp\":9},null]}"
        );
    }

    #[test]
    fn outcome_has_details_only_on_request() {
        let outcome =
            TimestampedStatus { timestamp: Timestamp::new(9), status: CreateTransferStatus::Exists };
        assert_eq!(
            format_response("x", &[outcome]),
            r#"{"op":"x","results":[{"timestamp":9,"status":"exists"}]}"#
        );
        assert_eq!(
            format_response("x", &[TransferOutcomeWithBalances { outcome, debit: None, credit: None }]),
            r#"{"op":"x","results":[{"timestamp":9,"status":"exists","debit_balances":null,"credit_balances":null}]}"#
        );
    }

    #[test]
    fn error_reply_escapes_client_input() {
        let error = FieldError { field: "events[0].a\"b".into(), reason: "is not a field".into() };
        assert_eq!(
            error_reply(3, &error, ("shard_unavailable", Some(("shard", 2))), Some(r#"{"name":"timeout"}"#)),
            r#"{"error":{"line":3,"field":"events[0].a\"b","reason":"is not a field","code":"shard_unavailable","shard":2,"cause":{"name":"timeout"}}}"#
        );
    }
}
