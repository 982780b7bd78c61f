//! **The single table** of write operations on loans, agreements and receivables. Each row stands below the enum of
//! its action, in `loan/order.rs`, `agreement/command/action.rs` or `receivables/order.rs`:
//!
//! ```text
//! /// Collects a prepayment.
//! Prepay "prepay" TakeRepayments AboveAmount {                     variant, name, permission, approval rule
//!     action: LoanAction::Prepay { amount, .. } => amount.get(),   its actions => the amount for limits
//!     area: Loans, routing: Loan,
//!     example: r#""id":104,"loan_id":100,"amount":"1000""#,
//!     posting_name: "prepaid",                                     optional: any other field of OperationSpec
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
    /// Exchange rates.
    Exchange,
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
    /// The name of a loan event's postings on statements.
    pub posting_name: &'static str,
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
    posting_name: "loan event",
    is_recorded_as_transfers: false,
    rejects_closed_customers: false,
};

/// Passes the whole table to the macro `$callback`, as `LoanAction { rows } AgreementAction { rows }`. Each subject
/// puts its rows before those that it receives. Access control and `fen-json` use it too.
#[doc(hidden)]
#[macro_export]
macro_rules! with_write_operations {
    ($callback:ident) => {
        $crate::with_receivable_rows! { $callback }
    };
}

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
        $(#[doc = $doc:literal])+ $operation:ident $name:literal $permission:ident $approval:ident {
            action: $action:pat => $amount:expr,
            area: $area:ident, routing: $routing:ident,
            example: $example:expr,
            $($property:ident: $value:expr,)*
        }
    )* })*) => {
        /// A write operation on a loan, an agreement or a receivable.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum WriteOperation {
            $($($(#[doc = $doc])+ $operation,)*)*
        }

        impl WriteOperation {
            /// All operations, in table order.
            pub const ALL: &[Self] = &[$($(Self::$operation,)*)*];

            /// Returns the description that users read, which is the documentation of the row.
            pub fn summary(self) -> &'static str {
                let text = match self { $($(Self::$operation => concat!($($doc),+),)*)* };
                text.trim()
            }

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

    /// Looks up a loan event by its [`LoanAction::number`].
    pub fn from_loan_event_number(number: u16) -> Option<Self> {
        let operation = *Self::ALL.get(usize::from(number.checked_sub(1)?))?;
        (operation.spec().area == OperationArea::Loans).then_some(operation)
    }

    /// Looks up an operation by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|operation| operation.name() == name)
    }
}

impl LoanAction {
    /// Returns the number that identifies the action in the codes of its transfers: the position of its row, from 1.
    #[allow(clippy::as_conversions, reason = "only a cast yields the position of a variant")]
    pub const fn number(&self) -> u16 {
        (self.operation() as u16).saturating_add(1)
    }
}

impl AgreementAction {
    /// Returns whether the action applies to the entire bank and must reach every shard.
    pub const fn is_bank_wide(&self) -> bool {
        matches!(self.operation().spec().routing, RoutingKey::AllShards)
    }
}
