//! The request of each write operation: a struct with the name of the operation's row in
//! [`fen_book::operations`], so that a row without a struct does not compile.
//!
//! Reading and validation, the REST schema, the typed clients and the help of `fen exec` derive from the struct.
//! Doc comments are the descriptions that users read. Each file ends with the fields that the change feed reports.

pub(crate) mod accounts;
mod collections;
mod decisions;
pub(crate) mod loans;
mod microfinance;
mod receivables;

use crate::FieldError;
use crate::loans::LoanEventRequest;
use crate::read::{And, Fields, Object};
use crate::values::{BookingDate, Id};
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::operations::WriteOperation;
use schemars::{JsonSchema, SchemaGenerator};
use serde::Deserialize;
use serde_json::Value;
#[allow(clippy::wildcard_imports, reason = "the table of operations names the structs")]
use {accounts::*, collections::*, decisions::*, loans::*, microfinance::*, receivables::*};

/// The own fields of an operation. `Common` has those that it shares with similar operations.
trait Request<Common: Fields>: Fields {
    /// Checks the fields against each other and builds the ledger's operation.
    fn build(self, common: Common) -> Result<Operation, FieldError>;
}

/// What a request becomes.
pub(crate) enum Operation {
    Loan(LoanEventRequest),
    Agreement(AgreementOperation),
}

/// The fields of every operation on an account.
#[derive(Deserialize, JsonSchema)]
struct OnAccount {
    /// The account.
    account_id: Id,
    /// Defaults to the business date.
    effective_on: Option<BookingDate>,
}

impl OnAccount {
    fn with(self, act: AgreementAction) -> Operation {
        let (account_id, effective_on) = (self.account_id.into(), self.effective_on.unwrap_or_default().0);
        Operation::Agreement(AgreementOperation { account_id, effective_on, act })
    }
}

/// The fields of every operation that applies to the entire bank.
#[derive(Deserialize, JsonSchema)]
struct BankWide {
    /// Ignored.
    #[serde(rename = "account_id")]
    _account_id: Option<Id>,
    /// Defaults to the business date.
    effective_on: Option<BookingDate>,
}

impl BankWide {
    fn with(self, act: AgreementAction) -> Operation {
        OnAccount { account_id: Id(0), effective_on: self.effective_on }.with(act)
    }
}

/// The functions that derive from a request struct.
struct RequestType {
    read: fn(Object) -> Result<Operation, FieldError>,
    schema: fn(&mut SchemaGenerator) -> Value,
}

impl RequestType {
    fn of<R: Request<Common>, Common: Fields>() -> Self {
        Self {
            read: |object| object.read().and_then(|And(common, request)| R::build(request, common)),
            schema: And::<Common, R>::schema,
        }
    }
}

macro_rules! request_types {
    ($($action_type:ident {
        $($(#[$doc:meta])+ $operation:ident $name:literal $permission:ident $approval:ident $row:tt)*
    })*) => {
        fn request_type(operation: WriteOperation) -> RequestType {
            match operation { $($(WriteOperation::$operation => RequestType::of::<$operation, _>(),)*)* }
        }
    };
}

fen_book::with_write_operations!(request_types);

/// Reads one event of an operation.
pub(crate) fn read_operation(operation: WriteOperation, event: Object) -> Result<Operation, FieldError> {
    (request_type(operation).read)(event)
}

/// Returns the schema of one event of an operation.
pub(crate) fn schema(operation: WriteOperation, generator: &mut SchemaGenerator) -> Value {
    (request_type(operation).schema)(generator)
}
