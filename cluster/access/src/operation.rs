//! Everything that can be asked of a cluster: **the one table** of operations, the permission that each needs, and whether a
//! second person has to agree.
//!
//! A new operation is a new row, which decides both. The cluster's calls, commands and orders are turned into
//! operations by matches without a wildcard, so that a new one does not compile before it has a row here.

use crate::role::Permission;

/// When a second person has to release what one has asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ApprovalPolicy {
    /// Never.
    Never,
    /// Where it exceeds the largest amount of the grant.
    AboveAmount,
    /// Always.
    Always,
}

macro_rules! operations {
    ($($(#[$doc:meta])* $operation:ident $name:literal $permission:ident $second:ident,)*) => {
        /// What can be asked for.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum Operation {
            $($(#[$doc])* $operation,)*
        }

        impl Operation {
            /// All of them, in the order of the table.
            pub const ALL: &[Self] = &[$(Self::$operation,)*];

            /// As programs and the audit stream name it; what `fen exec` has a name for bears that.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$operation => $name,)* }
            }

            /// What it needs.
            pub const fn permission(self) -> Permission {
                match self { $(Self::$operation => Permission::$permission,)* }
            }

            /// Whether a second person has to agree.
            pub const fn second(self) -> ApprovalPolicy {
                match self { $(Self::$operation => ApprovalPolicy::$second,)* }
            }
        }
    };
}

operations! {
    // Customers and their money, read.
    /// Accounts, balances, reservations.
    ReadAccounts "read_accounts" ReadCustomers Never,
    /// Transfers and statements.
    ReadTransfers "read_transfers" ReadCustomers Never,
    /// What payers wrote in payment files.
    ReadTexts "read_texts" ReadCustomers Never,
    /// Names and whatever else the customer file has.
    ReadNames "read_names" ReadCustomers Never,
    /// Loans and what they posted.
    ReadLoans "read_loans" ReadCustomers Never,
    /// Searches over all customers.
    Search "search" ReadCustomers Never,
    /// All records of a range.
    Export "export" ReadCustomers Never,
    /// Everything that happens, as it happens.
    ReadFeed "feed" FollowFeed Never,
    /// That a record is part of history.
    Prove "prove" ReadCustomers Never,
    // Sums.
    /// Trial balance, general ledger, turnover, portfolio.
    ReadSums "read_sums" ReadAggregates Never,
    /// What a digest says of each shard.
    ReadHeads "read_heads" ReadAggregates Never,
    /// Products, the business date, how far day-end is.
    ReadProducts "read_products" View Never,

    // Accounts and transfers.
    /// New accounts, with opening balances where they have some.
    CreateAccounts "create_accounts" OpenAccounts AboveAmount,
    /// Payments and reservations.
    CreateTransfers "create_transfers" Pay AboveAmount,
    /// Posts or voids reservations that were made together.
    EndReservations "end_reservations" Pay AboveAmount,
    /// How far an account may be overdrawn; also an account that is opened without any limit.
    SetLimits "set_limits" Lend Always,

    // Loans, by the names of `fen exec`.
    /// A line of credit.
    OpenLine "open_line" Lend AboveAmount,
    /// Pays a loan out.
    Disburse "disburse" Lend AboveAmount,
    /// Takes a repayment.
    Repay "repay" TakeRepayments AboveAmount,
    /// Takes an early repayment.
    Prepay "prepay" TakeRepayments AboveAmount,
    /// Takes what comes back after a write-off.
    Recover "recover" TakeRepayments AboveAmount,
    /// A fee or a penalty.
    Charge "charge" Lend AboveAmount,
    /// Forgives fees or penalties.
    Waive "waive" Lend AboveAmount,
    /// Takes an event back.
    Reverse "reverse" Lend AboveAmount,
    /// Gives back a repayment that the payer's bank called back.
    Chargeback "chargeback" Lend AboveAmount,
    /// Pays out what was paid too much.
    Refund "refund" Lend AboveAmount,
    /// Another schedule.
    Reschedule "reschedule" Lend Never,
    /// Gives a loan up as an asset.
    ChargeOff "charge_off" Lend Always,
    /// Gives up what is outstanding.
    WriteOff "write_off" Lend Always,
    /// Sells a loan.
    SellLoan "sell" Lend Always,
    /// A version of a product.
    PutProduct "put_product" OwnProducts Always,
    /// Has an account earn interest.
    OpenDeposit "open_deposit" OpenAccounts Never,
    /// Has it earn no more.
    CloseDeposit "close_deposit" OpenAccounts Never,
    /// What an account's money may be spent on.
    SetRule "set_rule" Lend Never,
    /// Frees an account's money again.
    EndRule "end_rule" Lend Always,
    /// Holds money on an account, as a court orders.
    Hold "hold" Lend Never,
    /// Lets it go again.
    Release "release" Lend Always,
    /// What a model decided about a loan.
    RecordDecision "record_decision" Lend Never,
    /// Ends a customer's consent to the use of shared facts.
    WithdrawConsent "withdraw_consent" OpenAccounts Never,
    /// From which day a transfer of a deposit counts, and what interest that makes.
    ValueTransfer "value_transfer" Lend AboveAmount,
    /// Moves what an account has too much to another one of its customer's at day-end.
    SetSweep "set_sweep" OpenAccounts Never,
    /// Ends that.
    EndSweep "end_sweep" OpenAccounts Never,
    /// Lets a dormant account pay again.
    ReactivateDeposit "reactivate_deposit" OpenAccounts Always,
    /// What a customer may do with all of his accounts.
    SetCustomer "set_customer" OpenAccounts Never,
    /// Enters somebody in the customer file, or changes an entry.
    ChangeNames "change_names" OpenAccounts Never,
    /// Destroys the key to somebody's entry there.
    EraseCustomer "erase_customer" Lend Never,
    /// Takes a block off a customer, or lets him pay, hold or owe more than before.
    LiftCustomer "lift_customer_limits" Lend Never,
    /// Closes a month or a quarter to value dates.
    ClosePeriod "close_period" RunNodes Never,
    /// Opens it again.
    ReopenPeriod "reopen_period" RunNodes Always,
    /// Confirms that an account owes another one by a day.
    ConfirmReceivable "confirm_receivable" Lend AboveAmount,
    /// Passes a part of a receivable on.
    PassReceivable "pass_receivable" Pay AboveAmount,
    /// Sells a part of a receivable.
    SellReceivable "sell_receivable" Lend AboveAmount,
    /// Closes business dates.
    CloseDay "day_end" RunNodes Never,

    // Payment files and standing instructions.
    /// Which files there are, and how far they are.
    ReadFiles "read_files" ReadFiles Never,
    /// Enters a file.
    SubmitFile "submit_file" SubmitFiles Never,
    /// Lets a file go on; another person than who submitted it.
    ReleaseFile "release_file" ReleaseFiles AboveAmount,
    /// Stops a file.
    CancelFile "cancel_file" SubmitFiles Never,
    /// Says how far a file is, or what becomes of its reservations: asked for by the program that sends its items.
    ReportFile "report_file" ReportFiles Never,
    /// Begins a day of standing instructions, and enters the file of what falls on it: who gave them was asked then.
    EnterStanding "enter_standing_file" ReleaseFiles Never,
    /// Has the nodes keep what payers wrote in a file: asked for by the program that submits it or sends its items.
    KeepTexts "keep_texts" StoreTexts Never,
    /// Erases what payers wrote in a file.
    EraseTexts "erase_texts" SubmitFiles Never,
    /// Takes or cancels a standing instruction.
    Instruct "standing_instruction" SubmitFiles Never,

    // Nodes and shards.
    /// How the cluster stands.
    ReadStatus "status" Anyone Never,
    /// Founds the cluster: nobody has a role by then, and it is done once.
    Found "found" Anyone Never,
    /// Hands the leadership of a group over.
    TransferLeader "transfer_leader" RunNodes Never,
    /// Has a node start again.
    Restart "restart" RunNodes Never,
    /// Adds, replaces, removes or moves nodes, members and shards.
    ChangeMembers "change_members" RunNodes Always,
    /// Has a standby site take over, or shuts a site out. The directory itself asks for two people.
    SwitchSites "switch_sites" RunNodes Never,
    /// Puts a newer behaviour in force.
    Upgrade "upgrade" RunNodes Never,
    /// Moves old history to the archive.
    Archive "archive" RunNodes Never,
    /// Has the books added up again.
    Verify "verify" Verify Never,
    /// Copies all books.
    BackUp "backup" BackUp Never,

    // Access itself.
    /// Who may do what.
    ReadAccess "read_access" ReadAccess Never,
    /// Gives or takes a role.
    Grant "grant" GrantAccess Always,
    /// Puts grants in force.
    CloseAccess "close_access" GrantAccess Never,
    /// Has all nodes refuse certificates that the authority has revoked. Its signature is the second word.
    RevokeCertificates "revoke_certificates" GrantAccess Never,
    /// What waits for a second person.
    ReadProposals "read_proposals" View Never,
    /// Releases or withdraws a proposal; what it holds is judged as itself.
    DecideProposal "decide_proposal" View Never,
    /// Who did what.
    ReadAudit "read_audit" ReadAccess Never,
    /// A link to the console, a login by it, and its end.
    LogIn "log_in" Anyone Never,
}

impl Operation {
    /// Whether it changes something: not what only looks.
    pub const fn is_change(self) -> bool {
        match self.permission() {
            Permission::Anyone
            | Permission::ReadCustomers
            | Permission::FollowFeed
            | Permission::ReadAggregates
            | Permission::ReadFiles
            | Permission::ReadAccess
            | Permission::Verify => matches!(self, Self::Found),
            Permission::View => matches!(self, Self::DecideProposal),
            Permission::OpenAccounts
            | Permission::Pay
            | Permission::TakeRepayments
            | Permission::Lend
            | Permission::OwnProducts
            | Permission::SubmitFiles
            | Permission::ReleaseFiles
            | Permission::ReportFiles
            | Permission::StoreTexts
            | Permission::RunNodes
            | Permission::BackUp
            | Permission::GrantAccess => true,
        }
    }

    /// Whether it is about customers: their accounts, loans, payments and files.
    pub const fn is_about_customers(self) -> bool {
        match self.permission() {
            Permission::ReadCustomers
            | Permission::FollowFeed
            | Permission::ReadFiles
            | Permission::OpenAccounts
            | Permission::Pay
            | Permission::TakeRepayments
            | Permission::Lend
            | Permission::SubmitFiles
            | Permission::ReleaseFiles
            | Permission::ReportFiles
            | Permission::StoreTexts => true,
            // What proposals are about stands in the line.
            Permission::View => matches!(self, Self::DecideProposal | Self::ReadProposals),
            Permission::Anyone
            | Permission::ReadAggregates
            | Permission::OwnProducts
            | Permission::RunNodes
            | Permission::Verify
            | Permission::BackUp
            | Permission::ReadAccess
            | Permission::GrantAccess => false,
        }
    }

    /// The one of a name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|operation| operation.name() == name)
    }
}
