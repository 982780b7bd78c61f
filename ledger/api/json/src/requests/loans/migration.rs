//! The request that migrates a loan from another system.

use super::{Disburse, NewLoan, opening};
use crate::FieldError;
use crate::read::And;
use crate::requests::{Operation, Request};
use crate::values::{Date, Id, Money};
use fen_book::loan::migration::{OpeningBalances, Owed, StatedInstalment};
use fen_book::loan::money::{self, Parts};
use fen_book::loan::order::{LoanAction, Migration};
use schemars::JsonSchema;
use serde::Deserialize;

/// The debt at the start of `effective_on` is given by one of `paid`, `principal` and `instalments`.
#[derive(Deserialize, JsonSchema)]
pub(in crate::requests) struct MigrateLoan {
    /// The product.
    product_id: Id,
    /// The borrower's account.
    account_id: Id,
    /// The amount that was disbursed.
    amount: Money,
    /// The date of the disbursement.
    disbursed_on: Date,
    /// The internal account that takes the other side of the opening balances.
    migration_account_id: Id,
    /// The total of principal, interest and fees paid so far.
    paid: Option<Money>,
    /// All outstanding principal, overdue or not.
    principal: Option<Money>,
    overdue: Option<MigratedAmounts>,
    /// With `overdue`, the due date of the oldest unpaid instalment.
    overdue_since: Option<Date>,
    /// The instalments from the oldest unpaid one to the last.
    instalments: Option<Vec<MigratedInstalment>>,
    /// The interest accrued and not billed yet; calculated if omitted.
    accrued_interest: Option<Money>,
}

/// Amounts of a migrated loan. An omitted component is zero.
#[derive(Deserialize, JsonSchema)]
struct MigratedAmounts {
    principal: Option<Money>,
    interest: Option<Money>,
    fees: Option<Money>,
    penalties: Option<Money>,
}

/// An instalment of a migrated loan.
#[derive(Deserialize, JsonSchema)]
struct MigratedInstalment {
    /// The due date.
    due_on: Date,
    due: MigratedAmounts,
    paid: Option<MigratedAmounts>,
}

/// Converts an amount. The ledger rejects one that is too large.
fn to_money(Money(amount): Money) -> money::Money {
    money::Money::from_minor(amount.get().min(u64::MAX.into()))
}

impl From<MigratedAmounts> for Parts {
    fn from(MigratedAmounts { principal, interest, fees, penalties }: MigratedAmounts) -> Self {
        let [principal, interest, fees, penalties] =
            [principal, interest, fees, penalties].map(|amount| amount.map_or_default(to_money));
        Self { principal, interest, fees, penalties }
    }
}

impl Request<NewLoan> for MigrateLoan {
    fn build(self, And(event, details): NewLoan) -> Result<Operation, FieldError> {
        let stated = |MigratedInstalment { due_on, due, paid }| StatedInstalment {
            due_on: due_on.0,
            due: due.into(),
            paid: paid.map_or_default(Parts::from),
        };
        let owed = match (self.paid, self.principal, self.instalments, self.overdue) {
            (Some(paid), None, None, None) => Owed::AfterPayments(to_money(paid)),
            (None, Some(principal), None, overdue) => Owed::Balances {
                principal: to_money(principal),
                overdue: overdue.map_or_default(Parts::from),
                overdue_since: self.overdue_since.map(|date| date.0),
            },
            (None, None, Some(listed), None) => Owed::Instalments(listed.into_iter().map(stated).collect()),
            _ => {
                return Err(FieldError::new(
                    "paid",
                    "give one of paid, principal (with overdue) and instalments",
                ));
            }
        };
        let accrued_interest = self.accrued_interest.map(to_money);
        let draw = Disburse {
            product_id: Some(self.product_id),
            account_id: Some(self.account_id),
            amount: self.amount,
            merchant: None,
        };
        Ok(event.with(LoanAction::Migrate(Box::new(Migration {
            opening: *opening(details, &draw)?,
            migration_account_id: self.migration_account_id.into(),
            balances: OpeningBalances { disbursed_on: self.disbursed_on.0, owed, accrued_interest },
        }))))
    }
}
