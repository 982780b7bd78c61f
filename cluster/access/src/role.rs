//! Roles and their permissions.
//!
//! **Separation of duties.** The security officer grants roles but can neither pay nor see customers. The
//! operator runs nodes but cannot see customers. The auditor sees everything but changes nothing. The teller
//! moves customers' money and cash, and only accountants post to the general ledger. The administrator is the
//! exception: that role sets the bank up alone, and ends when the security officers take over.

use serde::{Deserialize, Serialize};
use std::str::FromStr;
use thiserror::Error;

/// A permission that operations require. See [`operation`](crate::operation).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[repr(u8)]
pub enum Permission {
    /// Held by every caller that a node admits. It covers the cluster status and metrics.
    ViewStatus,
    /// Held by every role except `monitor`. It covers products and proposals.
    ViewProductsAndProposals,
    /// Reading customers and their accounts, transfers and loans.
    ReadCustomers,
    /// Reading bank-wide totals.
    ReadAggregates,
    /// Reading payment files.
    ReadPaymentFiles,
    /// Opening accounts.
    OpenAccounts,
    /// Making payments and reservations.
    Pay,
    /// Collecting repayments from borrowers.
    TakeRepayments,
    /// Managing loans and limits.
    Lend,
    /// Managing products.
    ManageProducts,
    /// Submitting and cancelling files, and creating standing instructions.
    SubmitPaymentFiles,
    /// Approving payment files that others have submitted.
    ApprovePaymentFiles,
    /// Reporting the progress of files.
    ReportFileProgress,
    /// Uploading payers' names and remittance texts to the nodes.
    StoreRemittanceTexts,
    /// Operating nodes and shards, and reopening periods.
    OperateCluster,
    /// Running an audit of the ledger.
    VerifyLedger,
    /// Backing up the entire ledger.
    BackUp,
    /// Reading grants and the audit log.
    ReadGrantsAndAuditLog,
    /// Changing grants.
    GrantAccess,
    /// Following the change feed.
    FollowChangeFeed,
    /// Posting vouchers, year-end closes and revaluations.
    PostToGeneralLedger,
    /// Opening accounts without an overdraft limit, with no approval. It adds no power to that of paying from one.
    OpenBankAccounts,
    /// Doing without a second person what otherwise needs approval.
    ActAlone,
    /// Running day-end.
    CloseDays,
    /// Closing months and quarters.
    ClosePeriods,
    /// Cancelling standing instructions and erasing remittance texts, which the erasure of a customer includes.
    EraseFromPaymentFiles,
}

/// A set of permissions.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Permissions(u32);

impl Permissions {
    /// The empty set.
    pub const NONE: Self = Self(0);

    /// The set of all permissions.
    pub const ALL: Self = Self(u32::MAX);

    /// Creates a set from a list.
    pub const fn from_slice(permissions: &[Permission]) -> Self {
        let (mut bits, mut index) = (0, 0);
        while index < permissions.len() {
            bits |= 1 << permissions[index] as u8;
            index += 1;
        }
        Self(bits)
    }

    /// Returns the union of two sets.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns the set without the permissions of another.
    #[must_use]
    pub(crate) const fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Returns whether the set contains a permission.
    pub const fn has(self, permission: Permission) -> bool {
        self.0 & (1 << permission as u8) != 0
    }
}

fen_terms::named! {
    /// A job role in the bank.
    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Role {
        /// Looks up customers.
        Reader = "reader",
        /// Opens accounts, makes payments and collects repayments, between customers' accounts and cash.
        Teller = "teller",
        /// Originates and manages loans.
        LoanOfficer = "loan_officer",
        /// Submits payment files.
        #[serde(rename = "submitter")]
        PaymentFileSubmitter = "submitter",
        /// Approves payment files and executes them, and runs day-end, which executes those that are due.
        #[serde(rename = "releaser")]
        PaymentFileApprover = "releaser",
        /// Defines products.
        ProductOwner = "product_owner",
        /// Runs nodes and closes days, but cannot see customers.
        Operator = "operator",
        /// Reads everything and takes backups, but changes nothing.
        Auditor = "auditor",
        /// Grants roles, but can neither pay nor see customers.
        SecurityOfficer = "security_officer",
        /// Forwards the change feed, but cannot look up customers.
        #[serde(rename = "relay")]
        ChangeFeedRelay = "relay",
        /// Posts to the general ledger, with the approval of a second accountant, and closes periods.
        Accountant = "accountant",
        /// A program that does what a teller does, on all of the bank's accounts, and opens such accounts.
        PaymentService = "payment_service",
        /// Reads the cluster status and metrics, and nothing else.
        Monitor = "monitor",
        /// Does everything, without approval.
        Administrator = "administrator",
    }
}

impl Role {
    /// Returns the role's permissions.
    pub const fn permissions(self) -> Permissions {
        use Permission as May;
        match self {
            Self::Reader => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadCustomers,
                May::FollowChangeFeed,
                May::ReadAggregates,
            ]),
            Self::Teller => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadCustomers,
                May::FollowChangeFeed,
                May::OpenAccounts,
                May::Pay,
                May::TakeRepayments,
                May::ReadPaymentFiles,
                May::ReportFileProgress,
                May::StoreRemittanceTexts,
            ]),
            Self::LoanOfficer => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadCustomers,
                May::FollowChangeFeed,
                May::ReadAggregates,
                May::OpenAccounts,
                May::TakeRepayments,
                May::Lend,
                May::ReadPaymentFiles,
                May::EraseFromPaymentFiles,
            ]),
            Self::PaymentFileSubmitter => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadCustomers,
                May::FollowChangeFeed,
                May::ReadPaymentFiles,
                May::SubmitPaymentFiles,
                May::EraseFromPaymentFiles,
                May::StoreRemittanceTexts,
            ]),
            Self::PaymentFileApprover => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadCustomers,
                May::FollowChangeFeed,
                May::ReadPaymentFiles,
                May::ApprovePaymentFiles,
                May::CloseDays,
                May::ReportFileProgress,
                May::StoreRemittanceTexts,
                May::OpenAccounts,
                May::Pay,
                May::TakeRepayments,
            ]),
            Self::ProductOwner => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadAggregates,
                May::ManageProducts,
            ]),
            Self::Operator => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::OperateCluster,
                May::CloseDays,
                May::ClosePeriods,
                May::VerifyLedger,
            ]),
            Self::Auditor => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadCustomers,
                May::FollowChangeFeed,
                May::ReadAggregates,
                May::ReadPaymentFiles,
                May::VerifyLedger,
                May::BackUp,
                May::ReadGrantsAndAuditLog,
            ]),
            Self::SecurityOfficer => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadGrantsAndAuditLog,
                May::GrantAccess,
            ]),
            Self::ChangeFeedRelay => {
                Permissions::from_slice(&[May::ViewProductsAndProposals, May::FollowChangeFeed])
            }
            Self::Accountant => Permissions::from_slice(&[
                May::ViewProductsAndProposals,
                May::ReadCustomers,
                May::FollowChangeFeed,
                May::ReadAggregates,
                May::StoreRemittanceTexts,
                May::PostToGeneralLedger,
                May::ClosePeriods,
            ]),
            Self::PaymentService => {
                Self::Teller.permissions().union(Permissions::from_slice(&[May::OpenBankAccounts]))
            }
            Self::Monitor => Permissions::from_slice(&[May::ViewStatus]),
            Self::Administrator => Permissions::ALL,
        }
    }

    /// Returns the names of the roles that have a permission, for messages. Nobody should be made an administrator
    /// for one permission, so that role is omitted.
    pub fn role_names_with_permission(permission: Permission) -> String {
        let matching = Self::ALL.into_iter().filter(|role| role.permissions().has(permission));
        matching.filter(|role| *role != Self::Administrator).map(Self::name).collect::<Vec<_>>().join(" or ")
    }
}

/// A text that does not name a role.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("'{name}' is not a role; the roles are {}", Role::ALL.map(Role::name).join(", "))]
pub struct UnknownRole {
    /// The text as given.
    pub name: String,
}

impl FromStr for Role {
    type Err = UnknownRole;

    fn from_str(text: &str) -> Result<Self, UnknownRole> {
        let name = text.trim().to_ascii_lowercase().replace(['-', ' '], "_");
        let role = Self::ALL.into_iter().find(|role| role.name() == name);
        role.ok_or_else(|| UnknownRole { name: text.to_owned() })
    }
}
