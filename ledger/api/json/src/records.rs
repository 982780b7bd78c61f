//! The requests of commands on accounts and transfers.
//!
//! An omitted field of an event is zero, which the ledger rejects with a status where it needs a value. `null` is
//! an error, so that an amount which a caller failed to compute never posts a pending transfer in full.

use crate::FieldError;
use crate::descriptions::{Description, read_descriptions};
use crate::read::convert_each;
use crate::schema::string_schema;
use crate::values::{Batch, Choice, ExactMoney, Id, Money, Named, UserData, not_null};
use fen_book::{Account, AccountFlags, AccountOpening, CHAIN_ENDS_MAX, EVENTS_MAX, Transfer, TransferFlags};
use fen_ledger::amounts::omitted_amount;
use schemars::JsonSchema;
use serde::Deserialize;

/// Accounts to open. If any has a limit or an opening balance, at most 4,094.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct CreateAccounts {
    pub(crate) events: Batch<AccountEvent, EVENTS_MAX>,
}

/// A new account.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(extend("required" = ["id", "ledger", "code"]))]
pub(crate) struct AccountEvent {
    /// The upper 64 bits are the customer number.
    id: Id,
    /// The currency, as an ISO 4217 numeric code, or another asset.
    ledger: u32,
    /// The bank's code for the kind of account; not 0.
    code: u16,
    flags: Vec<Named<AccountFlags>>,
    /// How far the balance may exceed what the flags allow.
    #[serde(deserialize_with = "not_null")]
    limit: Option<ExactMoney>,
    #[serde(deserialize_with = "not_null")]
    opening_balance: Option<OpeningBalance>,
    user_data_128: UserData,
    user_data_64: u64,
    user_data_32: u32,
    /// Nanoseconds since 1970; only for an imported account.
    timestamp: u64,
    /// Must be 0.
    debits_pending: ExactMoney,
    /// Must be 0.
    debits_posted: ExactMoney,
    /// Must be 0.
    credits_pending: ExactMoney,
    /// Must be 0.
    credits_posted: ExactMoney,
}

/// A transfer that is posted together with a new account.
#[derive(Deserialize, JsonSchema)]
struct OpeningBalance {
    side: Named<Side>,
    amount: ExactMoney,
    #[serde(default)]
    contra_account_id: Id,
    #[serde(default)]
    transfer_id: Id,
}

#[derive(Clone, Copy)]
enum Side {
    Debit,
    Credit,
}

impl Choice for Side {
    const NAME: &'static str = "Side";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        [("debit", Self::Debit), ("credit", Self::Credit)].into_iter()
    }
}

impl AccountEvent {
    pub(crate) fn has_limit_or_balance(&self) -> bool {
        self.limit.is_some() || self.opening_balance.is_some()
    }

    pub(crate) fn account(&self) -> Account {
        Account {
            id: self.id.into(),
            debits_pending: self.debits_pending.0,
            debits_posted: self.debits_posted.0,
            credits_pending: self.credits_pending.0,
            credits_posted: self.credits_posted.0,
            user_data_128: self.user_data_128.0,
            user_data_64: self.user_data_64,
            user_data_32: self.user_data_32,
            ledger: self.ledger.into(),
            code: self.code.into(),
            flags: self.flags.iter().fold(AccountFlags::NONE, |flags, flag| flags.with(flag.0)),
            timestamp: self.timestamp.into(),
            ..Account::default()
        }
    }

    pub(crate) fn opening(&self) -> AccountOpening {
        let limit = self.limit.unwrap_or_default().0;
        let mut opening = AccountOpening { account: self.account(), limit, ..AccountOpening::default() };
        if let Some(balance) = &self.opening_balance {
            match balance.side.0 {
                Side::Debit => opening.opening_debit = balance.amount.0,
                Side::Credit => opening.opening_credit = balance.amount.0,
            }
            opening.contra_account_id = balance.contra_account_id.into();
            opening.transfer_id = balance.transfer_id.into();
        }
        opening
    }
}

/// Transfers to post.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct CreateTransfers {
    events: Batch<TransferEvent, EVENTS_MAX>,
    /// Whether each result includes the balances of both accounts.
    #[serde(default)]
    pub(crate) balances: bool,
}

/// A new transfer.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(extend("required" = ["id"]))]
struct TransferEvent {
    /// The idempotency key.
    id: Id,
    debit_account_id: Id,
    credit_account_id: Id,
    /// Required, except that a post pays in full without it and a void needs none. `max` moves all that a balancing
    /// transfer can.
    #[serde(deserialize_with = "not_null")]
    #[schemars(schema_with = "money_or_max")]
    amount: Option<Money>,
    /// The pending transfer to post or void.
    pending_id: Id,
    /// Seconds until a pending transfer expires; 0 for never.
    timeout: u32,
    ledger: u32,
    code: u16,
    flags: Vec<Named<TransferFlags>>,
    user_data_128: UserData,
    user_data_64: u64,
    user_data_32: u32,
    /// Nanoseconds since 1970; only for an imported transfer.
    timestamp: u64,
    /// What the payment is for, in at most 2,000 bytes. It is stored encrypted, and only if the transfer is created.
    description: String,
}

fn money_or_max(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    string_schema("money_or_max")
}

impl CreateTransfers {
    pub(crate) fn descriptions(&self, transfers: &[Transfer]) -> Result<Vec<Description>, FieldError> {
        read_descriptions(transfers, self.events.0.iter().map(|event| event.description.as_str()))
    }

    pub(crate) fn transfers(&self) -> Result<Vec<Transfer>, FieldError> {
        convert_each("events", &self.events.0, |event| {
            let flags = event.flags.iter().fold(TransferFlags::NONE, |flags, flag| flags.with(flag.0));
            let amount = event.amount.map(|amount| amount.0).or_else(|| omitted_amount(flags));
            Ok(Transfer {
                id: event.id.into(),
                debit_account_id: event.debit_account_id.into(),
                credit_account_id: event.credit_account_id.into(),
                amount: amount.ok_or_else(|| FieldError::new("amount", "is missing"))?,
                pending_id: event.pending_id.into(),
                user_data_128: event.user_data_128.0,
                user_data_64: event.user_data_64,
                user_data_32: event.user_data_32,
                timeout: event.timeout.into(),
                ledger: event.ledger.into(),
                code: event.code.into(),
                flags,
                timestamp: event.timestamp.into(),
            })
        })
    }
}

/// Limits to change.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct SetLimits {
    pub(crate) events: Batch<LimitChange, EVENTS_MAX>,
}

/// A new limit for an account.
#[derive(Deserialize, JsonSchema)]
#[schemars(extend("required" = ["account_id", "limit"]))]
pub(crate) struct LimitChange {
    #[serde(default)]
    account_id: Id,
    limit: ExactMoney,
}

impl From<LimitChange> for fen_book::LimitChange {
    fn from(change: LimitChange) -> Self {
        Self { account_id: change.account_id.into(), limit: change.limit.0 }
    }
}

/// Chains of pending transfers to post or void.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct EndChains {
    events: Batch<ChainEnd, CHAIN_ENDS_MAX>,
}

/// The resolution of a chain of pending transfers.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(extend("required" = ["id", "pending_id"]))]
struct ChainEnd {
    /// The idempotency key.
    id: Id,
    /// Any transfer of the chain.
    pending_id: Id,
}

impl EndChains {
    /// `flags` says whether the chains are posted or voided.
    pub(crate) fn ends(&self, flags: TransferFlags) -> Vec<fen_book::ChainEnd> {
        let convert = |end: &ChainEnd| fen_book::ChainEnd {
            id: end.id.into(),
            pending_id: end.pending_id.into(),
            flags,
            ..fen_book::ChainEnd::default()
        };
        self.events.0.iter().map(convert).collect()
    }
}
