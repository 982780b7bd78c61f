//! The JSON form of `create_customer` and `add_account`.

use crate::FieldError;
use crate::values::{Id, not_null};
use fen_ledger::NewAccount;
use schemars::JsonSchema;
use serde::Deserialize;

/// The first account of a new customer.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct CreateCustomer {
    /// The idempotency key: a retry with the same id returns the same account.
    id: Id,
    /// The currency, as an ISO 4217 numeric code.
    ledger: u32,
    /// The bank's code for the kind of account; defaults to 1.
    #[serde(default, deserialize_with = "not_null")]
    code: Option<u16>,
}

impl CreateCustomer {
    pub(crate) fn account(&self) -> NewAccount {
        let mut account = NewAccount::new(self.id.0, self.ledger.into());
        account.code = self.code.map_or(account.code, Into::into);
        account
    }
}

/// A further account of a customer.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct AddAccount {
    /// The idempotency key: a retry with the same id returns the same account.
    id: Id,
    /// The customer's number.
    customer_id: Id,
    /// The currency, as an ISO 4217 numeric code.
    ledger: u32,
    /// The bank's code for the kind of account; defaults to 1.
    #[serde(default, deserialize_with = "not_null")]
    code: Option<u16>,
}

impl AddAccount {
    pub(crate) fn customer_number(&self) -> Result<u64, FieldError> {
        // The highest number is the bank's.
        let number = u64::try_from(self.customer_id.0).ok().filter(|number| (1..u64::MAX).contains(number));
        number.ok_or_else(|| FieldError::new("customer_id", "is not a customer number"))
    }

    pub(crate) fn account(&self) -> NewAccount {
        CreateCustomer { id: self.id, ledger: self.ledger, code: self.code }.account()
    }
}
