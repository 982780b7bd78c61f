//! Roles, and the permissions that each has.
//!
//! **Separation of duties.** The security officer grants and can neither pay nor see customers; the operator runs nodes and
//! sees no customers; the auditor sees everything and changes nothing. A test holds the table to these three.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// What operations need; see [`operation`](crate::operation).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[repr(u8)]
pub enum Permission {
    /// Every caller who is let in, with a role or without: how the cluster stands. So an operator's first look never fails.
    Anyone,
    /// Holders of any role: products, what waits for a second person.
    View,
    /// Customers, their accounts, transfers and loans.
    ReadCustomers,
    /// What the bank adds up to.
    ReadAggregates,
    /// Payment files.
    ReadFiles,
    /// New accounts.
    OpenAccounts,
    /// Payments and reservations.
    Pay,
    /// Money that comes back from borrowers.
    TakeRepayments,
    /// Loans, limits, and what becomes of them.
    Lend,
    /// Products.
    OwnProducts,
    /// Enters, stops and instructs.
    SubmitFiles,
    /// Lets files go on.
    ReleaseFiles,
    /// Says how far files are.
    ReportFiles,
    /// Sends payers' names and texts to the nodes.
    StoreTexts,
    /// Nodes, shards, days.
    RunNodes,
    /// Has the books added up again.
    Verify,
    /// Copies of all books.
    BackUp,
    /// Grants, and who did what.
    ReadAccess,
    /// Changes grants.
    GrantAccess,
    /// Everything that happens, as it happens.
    FollowFeed,
}

/// A set of permissions.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Permissions(u32);

impl Permissions {
    /// Nothing.
    pub const NONE: Self = Self(0);

    /// These.
    pub const fn of(permissions: &[Permission]) -> Self {
        let (mut bits, mut index) = (0, 0);
        while index < permissions.len() {
            bits |= 1 << permissions[index] as u8;
            index += 1;
        }
        Self(bits)
    }

    /// Both.
    #[must_use]
    pub const fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Whether it is among them.
    pub const fn has(self, permission: Permission) -> bool {
        self.0 & (1 << permission as u8) != 0
    }
}

/// What somebody is in the bank.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Looks customers up.
    Reader,
    /// Opens accounts, pays, takes repayments.
    Teller,
    /// Lends, and decides what becomes of loans.
    LoanOfficer,
    /// Submits payment files.
    Submitter,
    /// Releases them, and has them carried out.
    Releaser,
    /// Decides what products are.
    ProductOwner,
    /// Runs nodes and closes days; sees no customers.
    Operator,
    /// Sees everything, changes nothing; copies books.
    Auditor,
    /// Grants; neither pays nor sees customers.
    SecurityOfficer,
    /// Carries the change feed out; looks nobody up.
    Relay,
}

impl Role {
    /// All of them.
    pub const ALL: [Self; 10] = [
        Self::Reader,
        Self::Teller,
        Self::LoanOfficer,
        Self::Submitter,
        Self::Releaser,
        Self::ProductOwner,
        Self::Operator,
        Self::Auditor,
        Self::SecurityOfficer,
        Self::Relay,
    ];

    /// As commands and files name it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Reader => "reader",
            Self::Teller => "teller",
            Self::LoanOfficer => "loan_officer",
            Self::Submitter => "submitter",
            Self::Releaser => "releaser",
            Self::ProductOwner => "product_owner",
            Self::Operator => "operator",
            Self::Auditor => "auditor",
            Self::SecurityOfficer => "security_officer",
            Self::Relay => "relay",
        }
    }

    /// What it may do.
    pub const fn permissions(self) -> Permissions {
        use Permission as May;
        match self {
            Self::Reader => Permissions::of(&[May::View, May::ReadCustomers, May::FollowFeed, May::ReadAggregates]),
            Self::Teller => Permissions::of(&[
                May::View,
                May::ReadCustomers,
                May::FollowFeed,
                May::OpenAccounts,
                May::Pay,
                May::TakeRepayments,
                May::ReadFiles,
                May::ReportFiles,
                May::StoreTexts,
            ]),
            Self::LoanOfficer => Permissions::of(&[
                May::View,
                May::ReadCustomers,
                May::FollowFeed,
                May::ReadAggregates,
                May::OpenAccounts,
                May::TakeRepayments,
                May::Lend,
            ]),
            Self::Submitter => Permissions::of(&[
                May::View,
                May::ReadCustomers,
                May::FollowFeed,
                May::ReadFiles,
                May::SubmitFiles,
                May::StoreTexts,
            ]),
            Self::Releaser => Permissions::of(&[
                May::View,
                May::ReadCustomers,
                May::FollowFeed,
                May::ReadFiles,
                May::ReleaseFiles,
                May::ReportFiles,
                May::StoreTexts,
                May::OpenAccounts,
                May::Pay,
                May::TakeRepayments,
            ]),
            Self::ProductOwner => Permissions::of(&[May::View, May::ReadAggregates, May::OwnProducts]),
            Self::Operator => Permissions::of(&[May::View, May::RunNodes, May::Verify]),
            Self::Auditor => Permissions::of(&[
                May::View,
                May::ReadCustomers,
                May::FollowFeed,
                May::ReadAggregates,
                May::ReadFiles,
                May::Verify,
                May::BackUp,
                May::ReadAccess,
            ]),
            Self::SecurityOfficer => Permissions::of(&[May::View, May::ReadAccess, May::GrantAccess]),
            Self::Relay => Permissions::of(&[May::View, May::FollowFeed]),
        }
    }

    /// Which roles have a permission, in words.
    pub fn names_with(permission: Permission) -> String {
        let matching = Self::ALL.into_iter().filter(|role| role.permissions().has(permission));
        matching.map(Self::name).collect::<Vec<_>>().join(" or ")
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Role {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.trim().to_ascii_lowercase().replace(['-', ' '], "_");
        let all_names = || Self::ALL.map(Self::name).join(", ");
        let role = Self::ALL.into_iter().find(|role| role.name() == name);
        role.ok_or_else(|| format!("'{text}' is not a role; there are {}", all_names()))
    }
}
