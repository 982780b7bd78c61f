//! The kinds of chart accounts.

use fen_book::loan::control::Role;

fen_terms::named! {
    /// The type of a chart account.
    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, serde::Deserialize)]
    #[serde(rename_all = "lowercase")]
    pub enum AccountKind {
        /// Resources that the bank owns.
        Asset = "asset",
        /// Amounts that the bank owes.
        Liability = "liability",
        /// The owners' share.
        Equity = "equity",
        /// The bank's earnings.
        Income = "income",
        /// The bank's costs.
        Expense = "expense",
    }
}

impl AccountKind {
    /// Returns whether this is an income statement account, which is closed at year end and is not on the
    /// balance sheet.
    pub const fn is_profit_and_loss(self) -> bool {
        match self {
            Self::Income | Self::Expense => true,
            Self::Asset | Self::Liability | Self::Equity => false,
        }
    }

    /// Returns whether the normal balance is a debit.
    pub const fn is_debit(self) -> bool {
        match self {
            Self::Asset | Self::Expense => true,
            Self::Liability | Self::Equity | Self::Income => false,
        }
    }

    /// Returns the natural kind of a control account.
    pub const fn for_role(role: Role) -> Self {
        match role {
            Role::Principal
            | Role::InterestReceivable
            | Role::FeeReceivable
            | Role::PenaltyReceivable
            | Role::Provision
            | Role::Sold
            | Role::Clearing
            | Role::SubsidyReceivable
            | Role::CompensationReceivable
            | Role::InterestAccrued => Self::Asset,
            Role::InterestIncome | Role::FeeIncome | Role::PenaltyIncome | Role::Recovery => Self::Income,
            Role::Waived | Role::WrittenOff | Role::ProvisionExpense => Self::Expense,
            Role::Suspense
            | Role::Overpaid
            | Role::Funder0
            | Role::Funder1
            | Role::Funder2
            | Role::Funder3
            | Role::Funder4
            | Role::Funder5
            | Role::Funder6
            | Role::Funder7 => Self::Liability,
        }
    }
}
