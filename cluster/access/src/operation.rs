//! The table of all cluster operations, with the permission that each needs and whether it needs
//! maker-checker approval.
//!
//! Write operations on loans, agreements and receivables take their rows from [`fen_book::operations`]. Any
//! other operation needs a row here. The cluster's calls and commands are mapped to operations by exhaustive
//! matches, so a new one does not compile until it has a row.

use crate::role::Permission;
use fen_book::operations::WriteOperation;

/// The condition under which an operation needs maker-checker approval.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ApprovalPolicy {
    /// The operation never needs approval.
    Never,
    /// The operation needs approval when the amount exceeds the grant's limit.
    AboveAmount,
    /// The operation always needs approval.
    Always,
}

macro_rules! operations {
    ($($(#[$doc:meta])* $operation:ident $name:literal $permission:ident $second:ident,)*) => {
        /// An operation that can be requested.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum Operation {
            $($(#[$doc])* $operation,)*
        }

        impl Operation {
            /// All operations, in table order.
            pub const ALL: &[Self] = &[$(Self::$operation,)*];

            /// Returns the name used by clients and in the audit log. It matches the `fen exec` name where
            /// there is one.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$operation => $name,)* }
            }

            /// Returns the required permission.
            pub const fn permission(self) -> Permission {
                match self { $(Self::$operation => Permission::$permission,)* }
            }

            /// Returns the condition under which approval is needed.
            pub const fn approval_policy(self) -> ApprovalPolicy {
                match self { $(Self::$operation => ApprovalPolicy::$second,)* }
            }
        }
    };
}

/// Declares the operations: the rows of the ledger's table of write operations, and all the others.
macro_rules! all_operations {
    ($($action_type:ident {
        $($(#[$doc:meta])+ $operation:ident $name:literal $permission:ident $approval:ident $properties:tt)*
    })*) => {
        impl From<WriteOperation> for Operation {
            fn from(operation: WriteOperation) -> Self {
                match operation { $($(WriteOperation::$operation => Self::$operation,)*)* }
            }
        }

        operations! {
            // Reads of customer data.
            /// Reads accounts, balances and reservations.
            ReadAccounts "read_accounts" ReadCustomers Never,
            /// Reads transfers and statements.
            ReadTransfers "read_transfers" ReadCustomers Never,
            /// Reads the remittance texts of payment files.
            ReadTexts "read_texts" ReadCustomers Never,
            /// Reads names and other details in the customer file.
            ReadNames "read_names" ReadCustomers Never,
            /// Reads loans and their postings.
            ReadLoans "read_loans" ReadCustomers Never,
            /// Searches across all customers.
            Search "search" ReadCustomers Never,
            /// Exports all records in a range.
            Export "export" ReadCustomers Never,
            /// Follows the change feed.
            ReadFeed "feed" FollowChangeFeed Never,
            /// Proves that a record is included in history.
            Prove "prove" ReadCustomers Never,
            // Aggregates.
            /// Reads the trial balance, general ledger, turnover and portfolio.
            ReadSums "read_sums" ReadAggregates Never,
            /// Reads the digest of each shard.
            ReadHeads "read_heads" ReadAggregates Never,
            /// Reads products, the business date and day-end progress.
            ReadProducts "read_products" ViewProductsAndProposals Never,

            // Accounts and transfers.
            /// Creates accounts, with optional opening balances.
            CreateAccounts "create_accounts" OpenAccounts AboveAmount,
            /// Creates payments and reservations.
            CreateTransfers "create_transfers" Pay AboveAmount,
            /// Posts or reverses a journal voucher, a year-end close or a revaluation, or opens their accounts.
            PostVoucher "post_voucher" PostToGeneralLedger Always,
            /// Posts or voids a chain of reservations.
            EndReservations "end_reservations" Pay AboveAmount,
            /// Sets an account's overdraft limit, or opens an account without any limit.
            SetLimits "set_limits" Lend Always,

            // Loans, deposits and customers.
            $($($(#[$doc])+ $operation $name $permission $approval,)*)*
            /// Registers a product version.
            PutProduct "put_product" ManageProducts Always,
            /// Creates or updates an entry in the customer file.
            ChangeNames "change_names" OpenAccounts Never,
            /// Destroys the key of an entry in the customer file.
            EraseCustomer "erase_customer" Lend Never,
            /// Unblocks a customer, or raises their payment, balance or debt limits.
            LiftCustomer "lift_customer_limits" Lend Never,
            /// Closes business dates.
            CloseDay "day_end" CloseDays Never,

            // Payment files and standing instructions.
            /// Reads the list of payment files and their progress.
            ReadFiles "read_files" ReadPaymentFiles Never,
            /// Submits a file.
            SubmitFile "submit_file" SubmitPaymentFiles Never,
            /// Approves a file. The approver must not be its submitter.
            ReleaseFile "release_file" ApprovePaymentFiles AboveAmount,
            /// Cancels a file.
            CancelFile "cancel_file" SubmitPaymentFiles Never,
            /// Reports a file's progress or the decision on its reservations. Used by the program that sends
            /// its items.
            ReportFile "report_file" ReportFileProgress Never,
            /// Starts a day of standing instructions and enters the file of those that are due. They were
            /// authorised when they were created.
            EnterStanding "enter_standing_file" ApprovePaymentFiles Never,
            /// Stores a file's remittance texts on the nodes. Used by the program that submits the file or
            /// sends its items.
            KeepTexts "keep_texts" StoreRemittanceTexts Never,
            /// Erases a file's remittance texts.
            EraseTexts "erase_texts" EraseFromPaymentFiles Never,
            /// Creates a standing instruction.
            Instruct "standing_instruction" SubmitPaymentFiles Never,
            /// Cancels a standing instruction.
            CancelInstruction "cancel_instruction" EraseFromPaymentFiles Never,

            // Nodes and shards.
            /// Reads the cluster status.
            ReadStatus "status" ViewStatus Never,
            /// Bootstraps the cluster. This happens once, before any role exists.
            Found "found" ViewStatus Never,
            /// Transfers the leadership of a group.
            TransferLeader "transfer_leader" OperateCluster Never,
            /// Restarts a node.
            Restart "restart" OperateCluster Never,
            /// Reads a node's redacted log and configuration, or takes a CPU profile.
            Diagnose "diagnose" OperateCluster Never,
            /// Adds, replaces, removes or moves nodes, replicas and shards.
            ChangeMembers "change_members" OperateCluster Always,
            /// Recovers the groups that have lost their quorum. Proposals cannot be stored without the cluster directory.
            RecoverCluster "recover_cluster" OperateCluster Never,
            /// Fails over to a standby site, or fences a site. The cluster directory itself requires two
            /// people.
            SwitchSites "switch_sites" OperateCluster Never,
            /// Activates a newer behaviour version.
            Upgrade "upgrade" OperateCluster Never,
            /// Moves old history to the archive.
            Archive "archive" OperateCluster Never,
            /// Runs an audit of the ledger.
            Verify "verify" VerifyLedger Never,
            /// Backs up the entire ledger.
            BackUp "backup" BackUp Never,

            // Access control.
            /// Reads the grants.
            ReadAccess "read_access" ReadGrantsAndAuditLog Never,
            /// Grants or revokes a role.
            Grant "grant" GrantAccess Always,
            /// Ends the role of every administrator, or starts enforcing grants on an open cluster.
            CloseAccess "close_access" GrantAccess Never,
            /// Makes all nodes reject certificates that the CA has revoked. The CA's signature serves as the
            /// second approval.
            RevokeCertificates "revoke_certificates" GrantAccess Never,
            /// Reads the proposals awaiting approval.
            ReadProposals "read_proposals" ViewProductsAndProposals Never,
            /// Approves or withdraws a proposal. The proposed operation is authorised separately.
            DecideProposal "decide_proposal" ViewProductsAndProposals Never,
            /// Reads the audit log.
            ReadAudit "read_audit" ReadGrantsAndAuditLog Never,
            /// Creates a console login link, logs in with it, or logs out.
            LogIn "log_in" ViewStatus Never,
        }
    };
}

fen_book::with_write_operations!(all_operations);

impl Operation {
    /// Returns whether the operation changes state, as opposed to only reading it.
    pub const fn is_change(self) -> bool {
        match self.permission() {
            Permission::ViewStatus
            | Permission::ReadCustomers
            | Permission::FollowChangeFeed
            | Permission::ReadAggregates
            | Permission::ReadPaymentFiles
            | Permission::ReadGrantsAndAuditLog
            | Permission::VerifyLedger => matches!(self, Self::Found),
            Permission::ViewProductsAndProposals => matches!(self, Self::DecideProposal),
            Permission::OpenAccounts
            | Permission::Pay
            | Permission::TakeRepayments
            | Permission::Lend
            | Permission::ManageProducts
            | Permission::SubmitPaymentFiles
            | Permission::ApprovePaymentFiles
            | Permission::ReportFileProgress
            | Permission::StoreRemittanceTexts
            | Permission::OperateCluster
            | Permission::BackUp
            | Permission::PostToGeneralLedger
            | Permission::OpenBankAccounts
            | Permission::ActAlone
            | Permission::CloseDays
            | Permission::ClosePeriods
            | Permission::EraseFromPaymentFiles
            | Permission::GrantAccess => true,
        }
    }

    /// Returns whether the operation concerns customers: their accounts, loans, payments or files.
    pub const fn is_about_customers(self) -> bool {
        match self.permission() {
            Permission::ReadCustomers
            | Permission::FollowChangeFeed
            | Permission::ReadPaymentFiles
            | Permission::OpenAccounts
            | Permission::Pay
            | Permission::TakeRepayments
            | Permission::Lend
            | Permission::SubmitPaymentFiles
            | Permission::ApprovePaymentFiles
            | Permission::ReportFileProgress
            | Permission::PostToGeneralLedger
            | Permission::OpenBankAccounts
            | Permission::EraseFromPaymentFiles
            | Permission::StoreRemittanceTexts => true,
            // The audit log line includes the subject of the proposal.
            Permission::ViewProductsAndProposals => {
                matches!(self, Self::DecideProposal | Self::ReadProposals)
            }
            Permission::ViewStatus
            | Permission::ReadAggregates
            | Permission::ManageProducts
            | Permission::OperateCluster
            | Permission::VerifyLedger
            | Permission::BackUp
            | Permission::ReadGrantsAndAuditLog
            | Permission::ActAlone
            | Permission::CloseDays
            | Permission::ClosePeriods
            | Permission::GrantAccess => false,
        }
    }

    /// Returns the operation whose permission a log entry needs under its behaviour version.
    #[must_use]
    pub fn under(self, behaviour: fen_book::Behaviour) -> Self {
        // Until then, only operators closed days, and only submitters cancelled instructions.
        let earlier = [(Self::CloseDay, Self::Restart), (Self::CancelInstruction, Self::Instruct)];
        let found = earlier.into_iter().find(|(now, _)| *now == self && !behaviour.separates_duties());
        found.map_or(self, |(_, earlier)| earlier)
    }

    /// Looks up an operation by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|operation| operation.name() == name)
    }
}
