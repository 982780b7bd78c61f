//! The results of writes: a timestamp and a status for each event.

use super::BalancesResponse;
use crate::responses::{Date, Id, responses};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    CreateAccountStatus, CreateTransferStatus, OpeningStatus, SetLimitStatus, TimestampedStatus,
    TransferOutcomeWithBalances,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// The name of a status. It is borrowed, because a batch has thousands of results.
type StatusName = Cow<'static, str>;

/// The fields that a result has only if its request asks for them.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OutcomeDetails {
    /// For an account with an opening balance: the status of that transfer
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    opening_balance: Option<StatusName>,
    #[serde(flatten)]
    balances: Option<BalancesAfterTransfer>,
}

responses! {
    /// The balances of both accounts after a transfer.
    struct BalancesAfterTransfer of |result: &TransferOutcomeWithBalances| {
        /// For a transfer, if `balances` was set; null if it was rejected
        debit_balances: Option<BalancesResponse> = result.debit.as_ref().map(Into::into),
        /// For a transfer, if `balances` was set; null if it was rejected
        credit_balances: Option<BalancesResponse> = result.credit.as_ref().map(Into::into),
    }

    /// The result of opening an account.
    struct AccountOutcome of |outcome: &TimestampedStatus<CreateAccountStatus>| {
        /// Nanoseconds since 1970
        timestamp: u64,
        status: StatusName as AccountStatus = outcome.status.name().into(),
        details: OutcomeDetails [flatten] = OutcomeDetails::default(),
    }

    /// The result of opening a customer's account.
    struct OpenedAccount of |opened: &(TimestampedStatus<CreateAccountStatus>, fen_ledger::OpenedAccount)| {
        /// Nanoseconds since 1970
        timestamp: u64 = opened.0.timestamp.get(),
        status: StatusName as AccountStatus = opened.0.status.name().into(),
        account_id: Id = Id(opened.1.account_id.get()),
        /// The customer's number
        customer_id: Id = Id(opened.1.customer_id.into()),
    }

    /// The result of a transfer.
    struct TransferOutcome of |outcome: &TimestampedStatus<CreateTransferStatus>| {
        /// Nanoseconds since 1970
        timestamp: u64,
        status: StatusName as TransferStatus = outcome.status.name().into(),
        details: OutcomeDetails [flatten] = OutcomeDetails::default(),
    }

    /// The result of registering a loan product.
    struct ProductOutcome of |outcome: &TimestampedStatus<ProductStatus>| {
        /// Nanoseconds since 1970
        timestamp: u64,
        status: StatusName as ProductStatus = outcome.status.name().into(),
        details: OutcomeDetails [flatten] = OutcomeDetails::default(),
    }

    /// The result of changing a limit.
    struct LimitOutcome of |outcome: &TimestampedStatus<SetLimitStatus>| {
        /// Nanoseconds since 1970
        timestamp: u64,
        status: StatusName as LimitStatus = outcome.status.name().into(),
    }

    /// The result of resolving a chain.
    struct ChainOutcome of |chain: &fen_book::ChainOutcome| {
        /// Nanoseconds since 1970
        timestamp: u64 = chain.outcome.timestamp.get(),
        status: StatusName as TransferStatus = chain.outcome.status.name().into(),
        /// The number of pending transfers resolved
        members: u32,
    }

    /// The result of a loan event.
    struct LoanOutcome of |outcome: &TimestampedStatus<LoanStatus>| {
        /// Nanoseconds since 1970
        timestamp: u64,
        status: StatusName as LoanStatus = outcome.status.name().into(),
    }

    /// The result of an operation on a deposit, a restriction, a period, a decision or a receivable.
    struct AgreementOutcome of |outcome: &TimestampedStatus<AgreementStatus>| {
        /// Nanoseconds since 1970
        timestamp: u64,
        status: StatusName as AgreementStatus = outcome.status.name().into(),
    }

    /// The result of closing business days.
    struct DayEndOutcome of |reply: &DayEndReply| {
        /// Nanoseconds since 1970
        timestamp: u64 = reply.outcome.timestamp.get(),
        status: StatusName as LoanStatus = reply.outcome.status.name().into(),
        /// The business date afterwards
        business_date: Option<Date> = Date::from_business_date(reply.business_date),
        /// The number of loans processed
        loans: u64 = reply.loans.into(),
    }
}

impl From<&TimestampedStatus<OpeningStatus>> for AccountOutcome {
    fn from(TimestampedStatus { timestamp, status }: &TimestampedStatus<OpeningStatus>) -> Self {
        let opening_balance = status.transfer.map(|transfer| transfer.name().into());
        Self {
            timestamp: timestamp.get(),
            status: status.account.name().into(),
            details: OutcomeDetails { opening_balance, balances: None },
        }
    }
}

impl From<&TransferOutcomeWithBalances> for TransferOutcome {
    fn from(result: &TransferOutcomeWithBalances) -> Self {
        let details = OutcomeDetails { opening_balance: None, balances: Some(result.into()) };
        Self { details, ..Self::from(&result.outcome) }
    }
}
