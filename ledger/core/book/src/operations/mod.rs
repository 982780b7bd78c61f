//! **The single table** of write operations on loans, agreements and receivables. Its rows are in `table.rs`:
//!
//! ```text
//! /// Collects a prepayment.
//! Prepay "prepay" TakeRepayments AboveAmount {                     variant, name, permission, approval rule
//!     action: LoanAction::Prepay { amount, .. } => amount.get(),   its actions => the amount for limits
//!     area: Loans, routing: Loan,
//!     example: r#""id":104,"loan_id":100,"amount":"1000""#,
//!     rejects_closed_customers: true,                              optional: any other field of OperationSpec
//! }
//! ```
//!
//! The names in JSON, REST, the change feed and the list of skipped commands, and the operations of access
//! control are derived from it. The fields of an operation are those of the struct in `fen-json` that is named
//! after its variant.
//!
//! **Invariant.** Every action matches exactly one row, so a new action does not compile until it has one.
//!
//! **Limits.** Commands for accounts, transfers, products and the day-end have no action type and no row.

#[macro_use]
mod table;

use crate::agreement::command::{AgreementAction, Correction};
use crate::collections::{CollectionAction, CollectionCaseOperation};
use crate::loan::order::LoanAction;
use crate::microfinance::MicrofinanceAction;
use crate::receivables::order::{ReceivableAction, ReceivableOperation};

/// The part of a request that determines its shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum RoutingKey {
    /// The account: the account holder's, the borrower's or the debtor's.
    Account,
    /// The loan, which is on its borrower's shard.
    Loan,
    /// The receivable, which is on its debtor's shard.
    Receivable,
    /// No routing key: the operation applies to the entire bank and runs on every shard.
    AllShards,
}

/// The business area of an operation. It determines the REST path and the section of the help.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum OperationArea {
    /// Loan events.
    Loans,
    /// Deposits.
    Deposits,
    /// Spending rules, holds and customer records.
    Restrictions,
    /// Accounting periods.
    Periods,
    /// Collection cases of loans.
    Collections,
    /// Credit decisions and consents.
    CreditDecisions,
    /// Receivables.
    Receivables,
    /// Takings loans, guarantees, collateral and groups.
    Microfinance,
}

/// The properties of a write operation.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct OperationSpec {
    /// The operation's name in requests, the change feed and the audit log.
    pub name: &'static str,
    /// The operation's business area.
    pub area: OperationArea,
    /// The part of a request that determines its shard.
    pub routing: RoutingKey,
    /// A complete example request, as a line for `fen exec`. The examples share their ids: accounts 1 to 3,
    /// loan product 1, deposit product 2, loan 100 and receivable 200.
    pub example: &'static str,
    /// Whether an operation on an agreement has an `id`. See [`WriteOperation::has_id`].
    has_id_field: bool,
    /// Two fixed texts that describe the account's state before and after the operation, shown to the approver of a proposal.
    pub state_change: Option<(&'static str, &'static str)>,
    /// Whether history represents a loan event by its transfers alone, without a record of its own.
    pub(crate) is_recorded_as_transfers: bool,
    /// Whether a loan event is rejected if the borrower or the specified account's customer is closed.
    pub(crate) rejects_closed_customers: bool,
}

/// The values of the optional columns. Every row sets the others.
const DEFAULT_OPERATION_SPEC: OperationSpec = OperationSpec {
    name: "",
    area: OperationArea::Loans,
    routing: RoutingKey::Account,
    example: "",
    has_id_field: false,
    state_change: None,
    is_recorded_as_transfers: false,
    rejects_closed_customers: false,
};

/// A pattern for an [`AgreementAction`] that contains the given [`ReceivableAction`].
macro_rules! receivable {
    ($action:pat) => {
        AgreementAction::Receivable(ReceivableOperation { act: $action, .. })
    };
}

/// A pattern for an [`AgreementAction`] that contains the given [`MicrofinanceAction`].
macro_rules! microfinance {
    ($action:ident $fields:tt) => {
        AgreementAction::Microfinance(MicrofinanceAction::$action $fields)
    };
}

/// Declares [`WriteOperation`] and maps each action to its row.
macro_rules! declare {
    ($($action_type:ident { $(
        $(#[$doc:meta])+ $operation:ident $name:literal $permission:ident $approval:ident {
            action: $action:pat => $amount:expr,
            area: $area:ident, routing: $routing:ident,
            example: $example:expr,
            $($property:ident: $value:expr,)*
        }
    )* })*) => {
        /// A write operation on a loan, an agreement or a receivable.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum WriteOperation {
            $($($(#[$doc])+ $operation,)*)*
        }

        impl WriteOperation {
            /// All operations, in table order.
            pub const ALL: &[Self] = &[$($(Self::$operation,)*)*];

            /// Returns the operation's properties.
            pub const fn spec(self) -> &'static OperationSpec {
                match self {
                    $($(Self::$operation => &OperationSpec {
                        name: $name,
                        area: OperationArea::$area,
                        routing: RoutingKey::$routing,
                        example: concat!("{\"op\":\"", $name, "\",", $example, "}"),
                        $($property: $value,)*
                        ..DEFAULT_OPERATION_SPEC
                    },)*)*
                }
            }
        }

        $(#[allow(clippy::match_same_arms, reason = "each row has its own arm")]
        impl $action_type {
            /// The names of the operations with this type of action, in table order.
            pub const NAMES: [&'static str; [$($name),*].len()] = [$($name),*];

            /// Returns the action's row in the table of write operations.
            #[allow(unused_variables, reason = "the patterns bind the amounts for `amount_towards_limits`")]
            pub const fn operation(&self) -> WriteOperation {
                match self { $($action => WriteOperation::$operation,)* }
            }

            /// Returns the amount in the request that counts towards the caller's limits, in minor units.
            pub fn amount_towards_limits(&self) -> u128 {
                match self { $($action => $amount,)* }
            }
        })*
    };
}

with_write_operations!(declare);

impl WriteOperation {
    /// Returns the name in requests, the change feed and the audit log.
    pub const fn name(self) -> &'static str {
        self.spec().name
    }

    /// Returns whether a request has an id of its own, which makes a retry idempotent.
    pub const fn has_id(self) -> bool {
        self.spec().has_id_field
            || matches!(self.spec().area, OperationArea::Loans | OperationArea::Receivables)
    }

    /// Looks up an operation by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|operation| operation.name() == name)
    }
}

impl AgreementAction {
    /// Returns whether the action applies to the entire bank and must reach every shard.
    pub const fn is_bank_wide(&self) -> bool {
        matches!(self.operation().spec().routing, RoutingKey::AllShards)
    }
}
