//! The content of a client's command: how the gateway authorises it, what it [affects](fen_shard::command_subjects) and
//! changes in the cluster directory, its human-readable description, and the form in which a proposal stores
//! it until maker-checker approval.
//!
//! **Invariant.** The matches have no wildcard, so a new kind of event does not compile until it is assigned
//! an operation.

use crate::directory::{Directory, DirectoryChange};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use fen_access::allowed_sums;
use fen_access::check::{ApprovalRole, EventAttributes};
use fen_access::day_sums::{DailyTotal, DailyTotalKind};
use fen_access::{AccessDenial, Operation, Principal};
use fen_base::error::BoxError;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::deposit::product::DepositProduct;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanOperation};
use fen_book::loan::product::Product;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, Behaviour, ChainEnd, LedgerCode, LimitChange,
    LoanNumber, ProductNumber, Transfer, TransferFlags, TransferId,
};
use fen_json::command::ExecCommand;
use fen_json::report::{Report, ReportSubject};
use fen_shard::command_subjects::{
    AuthorisationFacts, BankAccount, CommandAuthoriser, LedgerAndProduct, LoanEventDetails, MovedAmount,
    ReservationDetails, agreement_operation, amounts_moved_by_agreements, amounts_moved_by_chain_ends,
    amounts_moved_by_loan_events, amounts_moved_by_records, classify_loan_event, iter_packed_records,
    operation_for_records,
};
use fen_shard::kind;
use fen_shard::setting_order::has_idempotency_key;
use fen_terms::shown::{currency, unsigned_money};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use thiserror::Error;

/// Maximum number of events described individually. The rest are only counted.
pub const DESCRIBED_EVENTS_MAX: usize = 5;

/// An incoming command.
#[derive(Clone, Copy, Debug)]
pub enum CommandContent<'a> {
    /// Packed records of one kind.
    PackedRecords(u16, &'a [u8]),
    /// Loan events.
    LoanEvents(&'a [LoanOperation]),
    /// A version of a product.
    LoanProduct(&'a Product),
    /// A version of a deposit product.
    DepositProduct(&'a DepositProduct),
    /// Operations on account agreements.
    AgreementOperations(&'a [AgreementOperation]),
    /// A change to the cluster directory.
    DirectoryChange(&'a DirectoryChange),
}

/// A command as stored in a proposal.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ProposedCommand {
    /// See [`CommandContent::PackedRecords`]. The bytes are hex-encoded.
    /// Packed records of one kind.
    #[serde(rename = "records")]
    PackedRecords {
        /// The command's kind.
        kind: u16,
        /// The records, in hexadecimal.
        records: String,
    },
    /// A hex-encoded [`LoanCommand`].
    Loans(String),
    /// A hex-encoded [`AgreementCommand`].
    Agreements(String),
    /// See [`CommandContent::DirectoryChange`].
    #[serde(rename = "change")]
    DirectoryChange(DirectoryChange),
}

/// The facts that a gateway has for authorising a command: the products and, for users with a daily limit,
/// their totals for today across all shards and the details that their command leaves to the ledger.
#[derive(Clone)]
pub struct GatewayAuthorisationFacts<'a> {
    /// The directory, which holds the products.
    pub cluster_directory: &'a Directory,
    /// What the caller has used of their daily limits.
    pub daily_totals: Vec<DailyTotal>,
    /// Details of loan events, by event id.
    pub loan_event_details: BTreeMap<u128, LoanEventDetails>,
    /// The currencies of accounts.
    pub ledgers_by_account: BTreeMap<u128, u32>,
    /// The products of the loans that agreement operations concern.
    pub products_by_loan: BTreeMap<LoanNumber, ProductNumber>,
    /// Open reservations that the command posts.
    pub reservations: BTreeMap<TransferId, ReservationDetails>,
    /// The bank's own accounts among those that a teller's command names.
    pub bank_accounts: BTreeMap<u128, BankAccount>,
}

impl<'a> GatewayAuthorisationFacts<'a> {
    /// Creates facts from the cluster directory alone.
    pub fn from_directory(cluster_directory: &'a Directory) -> Self {
        let (daily_totals, loan_event_details, ledgers_by_account, products_by_loan, reservations) =
            Default::default();
        Self {
            cluster_directory,
            daily_totals,
            loan_event_details,
            ledgers_by_account,
            products_by_loan,
            reservations,
            bank_accounts: BTreeMap::new(),
        }
    }

    /// Returns an authoriser for one principal. Gateways apply the newest rules.
    pub fn authoriser_for<'j>(
        &'j self,
        principal: Option<&'j Principal>,
        approval_role: ApprovalRole,
    ) -> CommandAuthoriser<'j> {
        let permissions = self.cluster_directory.access_control.permission_table();
        CommandAuthoriser {
            permissions,
            principal,
            approval_role,
            authorisation_facts: self,
            behaviour_version: Behaviour::NEWEST,
        }
    }
}

impl AuthorisationFacts for GatewayAuthorisationFacts<'_> {
    fn loan_ledger_and_product(
        &self,
        order: &LoanOperation,
        named_product: ProductNumber,
    ) -> LedgerAndProduct {
        if let Some(details) = self.loan_event_details.get(&order.id) {
            return (details.ledger, details.product.parse().unwrap_or(named_product));
        }
        (self.ledger_of_product(named_product), named_product)
    }

    fn ledger_of_product(&self, product_id: ProductNumber) -> u32 {
        let product = (product_id != ProductNumber::ZERO)
            .then(|| self.cluster_directory.latest_product(product_id.get()))
            .flatten();
        product.map_or(0, |product| product.ledger)
    }

    fn product_of_loan(&self, loan_id: LoanNumber) -> ProductNumber {
        self.products_by_loan.get(&loan_id).copied().unwrap_or(ProductNumber::ZERO)
    }

    fn amount_moved_by(&self, order: &LoanOperation) -> Amount {
        let amount = self.loan_event_details.get(&order.id).and_then(|details| details.amount.parse().ok());
        amount.map_or(Amount::ZERO, Amount::new)
    }

    fn ledger_of(&self, account: AccountId) -> LedgerCode {
        self.ledgers_by_account.get(&account.get()).copied().map_or_else(LedgerCode::default, LedgerCode::new)
    }

    fn bank_account(&self, account: AccountId) -> Option<BankAccount> {
        self.bank_accounts.get(&account.get()).copied()
    }

    fn reservation(&self, pending: TransferId) -> (LedgerCode, Amount) {
        self.reservations.get(&pending).map_or_default(ReservationDetails::own_reserved_amount)
    }

    fn linked_reservation_totals(&self, pending: TransferId) -> Vec<(LedgerCode, Amount)> {
        self.reservations.get(&pending).map_or_default(ReservationDetails::linked_reservation_amounts)
    }

    fn daily_limit_usage(&self, _principal: &Principal, ledger: u32, kind: DailyTotalKind) -> u128 {
        allowed_sums::daily_limit_used(&self.daily_totals, ledger, kind)
    }
}

/// Returns the read operation of a `fen exec` command, or `None` for a write, which is described by its
/// [`CommandContent`].
pub fn read_operation_for_command(command: &ExecCommand) -> Option<Operation> {
    Some(match command {
        ExecCommand::LookupAccounts(_)
        | ExecCommand::LookupPositions(_)
        | ExecCommand::AccountBalances(_)
        | ExecCommand::QueryAccounts(_) => Operation::ReadAccounts,
        ExecCommand::LookupTransfers(_)
        | ExecCommand::LookupPayments(_)
        | ExecCommand::LookupLabel(_)
        | ExecCommand::AccountTransfers(_)
        | ExecCommand::QueryTransfers(_) => Operation::ReadTransfers,
        ExecCommand::Report(report) => read_operation_for_report(report),
        ExecCommand::LookupProducts(_) => Operation::ReadProducts,
        ExecCommand::DayEnd(_) => Operation::CloseDay,
        ExecCommand::OpenCustomerAccount(..)
        | ExecCommand::CreateAccounts(_)
        | ExecCommand::CreateAccountsWithOpening(_)
        | ExecCommand::CreateTransfers(_)
        | ExecCommand::CreateTransfersWithBalances(_)
        | ExecCommand::CreateDescribedTransfers(..)
        | ExecCommand::Payment(..)
        | ExecCommand::PutLabel(..)
        | ExecCommand::SetLimits(_)
        | ExecCommand::PostPendingChains(_)
        | ExecCommand::VoidPendingChains(_)
        | ExecCommand::PutProducts(_)
        | ExecCommand::PutDepositProducts(_)
        | ExecCommand::Agreements(..)
        | ExecCommand::LoanEvents(..)
        | ExecCommand::AdvanceClock(_) => return None,
    })
}

/// Returns the read operation of a report.
pub fn read_operation_for_report(report: &Report) -> Operation {
    match report.subject() {
        ReportSubject::Account | ReportSubject::Receivable => Operation::ReadAccounts,
        ReportSubject::Loan | ReportSubject::CreditDecision => Operation::ReadLoans,
        ReportSubject::CreditModel | ReportSubject::Portfolio => Operation::ReadSums,
        ReportSubject::Product => Operation::ReadProducts,
    }
}

impl CommandContent<'_> {
    /// Returns whether ids make the command idempotent.
    pub fn is_idempotent(&self) -> bool {
        match self {
            Self::PackedRecords(number, _) => *number != kind::SET_LIMITS,
            Self::LoanEvents(_) => true,
            Self::AgreementOperations(orders) => orders.iter().all(has_idempotency_key),
            Self::LoanProduct(_) | Self::DepositProduct(_) | Self::DirectoryChange(_) => false,
        }
    }

    /// Returns the amounts that each event moves. Posting a chain may move several currencies.
    pub fn moved_amounts(&self, facts: &GatewayAuthorisationFacts<'_>) -> Vec<Vec<MovedAmount>> {
        let moved = match self {
            Self::PackedRecords(kind::END_CHAINS, bytes) => {
                let mut moved = vec![Vec::new(); self.event_count()];
                for (index, amount) in amounts_moved_by_chain_ends(bytes, facts) {
                    moved[index].push(amount);
                }
                return moved;
            }
            Self::PackedRecords(number, bytes) => amounts_moved_by_records(*number, bytes, facts),
            Self::LoanEvents(orders) => amounts_moved_by_loan_events(orders, facts),
            Self::AgreementOperations(orders) => amounts_moved_by_agreements(orders, facts),
            Self::LoanProduct(_) | Self::DepositProduct(_) | Self::DirectoryChange(_) => Vec::new(),
        };
        moved.into_iter().map(|amount| vec![amount]).collect()
    }

    /// Returns a stable fingerprint of the command: the SHA-256 of its proposal form.
    pub fn fingerprint(&self) -> String {
        HEXLOWER.encode(&Sha256::digest(serde_json::to_vec(&self.proposed_command()).unwrap_or_default()))
    }

    /// Returns the number of events.
    pub fn event_count(&self) -> usize {
        match self {
            Self::PackedRecords(number, bytes) => {
                let record_size = match *number {
                    kind::OPEN_ACCOUNTS => size_of::<AccountOpening>(),
                    kind::SET_LIMITS => size_of::<LimitChange>(),
                    kind::END_CHAINS => size_of::<ChainEnd>(),
                    _account_or_transfer => size_of::<Transfer>(),
                };
                bytes.len() / record_size
            }
            Self::LoanEvents(orders) => orders.len(),
            Self::AgreementOperations(orders) => orders.len(),
            Self::LoanProduct(_) | Self::DepositProduct(_) | Self::DirectoryChange(_) => 1,
        }
    }

    /// Returns the command's operation. With several events, that of the first.
    pub fn access_operation(&self) -> Operation {
        match self {
            Self::PackedRecords(number, bytes) => operation_for_records(*number, bytes),
            Self::LoanEvents(orders) => {
                orders.first().map_or(Operation::Repay, |order| classify_loan_event(&order.act).0)
            }
            Self::LoanProduct(_) | Self::DepositProduct(_) => Operation::PutProduct,
            Self::AgreementOperations(orders) => {
                orders.first().map_or(Operation::OpenDeposit, |order| agreement_operation(&order.act))
            }
            Self::DirectoryChange(change) => change.access_operation(),
        }
    }

    /// Checks that a principal is authorised for the entire command.
    pub fn authorise(&self, authoriser: &CommandAuthoriser<'_>) -> Result<(), AccessDenial> {
        let admit = |operation, touched: Option<EventAttributes>| {
            authoriser.permissions.authorize(
                authoriser.principal,
                authoriser.approval_role,
                operation,
                touched.into_iter(),
            )
        };
        match self {
            Self::PackedRecords(number, bytes) => authoriser.authorise_records(*number, bytes),
            Self::LoanEvents(orders) => {
                authoriser.check_loan_events(orders)?;
                authoriser.require_approval_of_corrections(orders)
            }
            Self::LoanProduct(product) => authoriser.authorise_product_activation(product),
            Self::DepositProduct(product) => {
                let touched = EventAttributes { ledger: product.ledger.get(), ..EventAttributes::default() };
                admit(Operation::PutProduct, Some(touched))
            }
            Self::AgreementOperations(orders) => {
                authoriser.authorise_decision_currencies(orders)?;
                authoriser.authorise_agreements(orders)
            }
            Self::DirectoryChange(_) => admit(self.access_operation(), None),
        }
    }

    /// Describes the command for the approver and for the audit stream.
    pub fn describe(&self) -> String {
        match self {
            Self::PackedRecords(kind::CREATE_ACCOUNTS, bytes) => {
                describe_first_events(iter_packed_records::<Account>(bytes), |account| {
                    let limit = describe_overdraft_limit(&account, || "no overdraft".to_owned());
                    format!(
                        "account {} in {}, code {}, {limit}",
                        account.id,
                        currency(account.ledger.get()),
                        account.code
                    )
                })
            }
            Self::PackedRecords(kind::OPEN_ACCOUNTS, bytes) => {
                describe_first_events(iter_packed_records::<AccountOpening>(bytes), |opening| {
                    let balance = opening.opening_debit.get().max(opening.opening_credit.get());
                    let ledger = opening.account.ledger.get();
                    let sum = |amount| format!("{} {}", unsigned_money(ledger, amount), currency(ledger));
                    let contra = if balance == 0 {
                        String::new()
                    } else {
                        format!(" from account {}", opening.contra_account_id)
                    };
                    format!(
                        "account {} with {}{contra}, {}",
                        opening.account.id,
                        sum(balance),
                        describe_overdraft_limit(&opening.account, || format!(
                            "overdraft {}",
                            sum(opening.limit.get())
                        ))
                    )
                })
            }
            Self::PackedRecords(kind::SET_LIMITS, bytes) => {
                describe_first_events(iter_packed_records::<LimitChange>(bytes), |change| {
                    format!("account {} has the limit {}", change.account_id, change.limit)
                })
            }
            Self::PackedRecords(kind::END_CHAINS, bytes) => {
                describe_first_events(iter_packed_records::<ChainEnd>(bytes), |end| {
                    format!(
                        "{} of all reservations made with {}",
                        reservation_resolution_label(end.flags),
                        end.pending_id
                    )
                })
            }
            Self::PackedRecords(_transfers, bytes) => {
                describe_first_events(iter_packed_records::<Transfer>(bytes), |transfer| {
                    if transfer.flags.intersects(POST_OR_VOID_FLAGS) {
                        return format!(
                            "{} of reservation {}",
                            reservation_resolution_label(transfer.flags),
                            transfer.pending_id
                        );
                    }
                    let is_reserved = transfer.flags.contains(TransferFlags::PENDING);
                    let ledger = transfer.ledger.get();
                    let sum =
                        format!("{} {}", unsigned_money(ledger, transfer.amount.get()), currency(ledger));
                    let sum = match (transfer.flags.intersects(BALANCING_FLAGS), transfer.amount.is_max()) {
                        (true, true) => format!("as much {} as there is", currency(ledger)),
                        (true, false) => format!("up to {sum}"),
                        (false, _) => sum,
                    };
                    format!(
                        "{} of {sum} from account {} to account {}",
                        if is_reserved { "reservation" } else { "payment" },
                        transfer.debit_account_id,
                        transfer.credit_account_id,
                    )
                })
            }
            Self::LoanEvents(orders) => describe_first_events(orders.iter(), |order| {
                let (operation, _, amount) = classify_loan_event(&order.act);
                let amount = if amount.is_zero() || amount == ALL_AMOUNTS_DUE {
                    String::new()
                } else {
                    format!(" of {amount}")
                };
                format!("{}{amount}, loan {}", operation.name(), order.loan_id)
            }),
            Self::DepositProduct(product) => {
                format!("deposit product {} (ledger {})", product.id, product.ledger)
            }
            Self::AgreementOperations(orders) => describe_first_events(orders.iter(), |order| {
                let name = agreement_operation(&order.act).name();
                if let AgreementAction::Receivable(receivable) = &order.act {
                    return format!("{name}, receivable {}", receivable.receivable_id);
                }
                if order.account_id.is_zero() {
                    name.to_owned()
                } else {
                    format!("{name} on account {}", order.account_id)
                }
            }),
            Self::LoanProduct(product) => format!("product {} (ledger {})", product.id, product.ledger),
            Self::DirectoryChange(change) => change.describe(),
        }
    }

    /// Converts the command to the form stored in a proposal.
    pub fn proposed_command(&self) -> ProposedCommand {
        match self {
            Self::PackedRecords(kind, records) => {
                ProposedCommand::PackedRecords { kind: *kind, records: HEXLOWER.encode(records) }
            }
            Self::LoanEvents(orders) => {
                ProposedCommand::Loans(HEXLOWER.encode(&LoanCommand::Orders(orders.to_vec()).encode()))
            }
            Self::DepositProduct(product) => ProposedCommand::Agreements(
                HEXLOWER.encode(&AgreementCommand::PutProduct(Box::new((*product).clone())).encode()),
            ),
            Self::AgreementOperations(orders) => ProposedCommand::Agreements(
                HEXLOWER.encode(&AgreementCommand::Orders(orders.to_vec()).encode()),
            ),
            Self::LoanProduct(product) => ProposedCommand::Loans(
                HEXLOWER.encode(&LoanCommand::PutProduct(Box::new((*product).clone())).encode()),
            ),
            Self::DirectoryChange(change) => ProposedCommand::DirectoryChange((*change).clone()),
        }
    }
}

/// Describes an account's overdraft limit.
fn describe_overdraft_limit(account: &Account, limited: impl FnOnce() -> String) -> String {
    if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
        limited()
    } else {
        "overdraft without any limit".to_owned()
    }
}

/// The flags that resolve a reservation.
const POST_OR_VOID_FLAGS: TransferFlags =
    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

fn reservation_resolution_label(flags: TransferFlags) -> &'static str {
    if flags.contains(TransferFlags::POST_PENDING_TRANSFER) { "payment" } else { "release" }
}

/// The flags that cap a transfer at the balance available on one side.
const BALANCING_FLAGS: TransferFlags = TransferFlags::BALANCING_DEBIT.with(TransferFlags::BALANCING_CREDIT);

/// Describes the first few events and counts the rest.
fn describe_first_events<T>(events: impl Iterator<Item = T>, describe: impl Fn(T) -> String) -> String {
    let mut events = events.fuse();
    let mut descriptions: Vec<String> = events.by_ref().take(DESCRIBED_EVENTS_MAX).map(describe).collect();
    let remaining = events.count();
    if remaining > 0 {
        descriptions.push(format!("and {remaining} more"));
    }
    descriptions.join("; ")
}

/// The decoded content of a proposal, ready to be authorised and executed.
#[derive(Debug)]
pub enum DecodedProposal {
    /// Packed records of one kind.
    PackedRecords(u16, Bytes),
    /// A loan command.
    Loans(LoanCommand),
    /// An agreement command.
    Agreements(AgreementCommand),
    /// A change to the cluster directory.
    DirectoryChange(DirectoryChange),
}

/// The reason why a proposal's content cannot be decoded.
#[derive(Debug, Error)]
pub enum ProposalDecodeError {
    /// The content has a format that this release does not know.
    #[error("the proposal was created by a different release and cannot be read by this one")]
    FromDifferentRelease,
    /// The content is not a valid command.
    #[error(transparent)]
    MalformedCommand(BoxError),
}

impl DecodedProposal {
    /// Decodes a proposal's content.
    pub fn decode(content: &str) -> Result<Self, ProposalDecodeError> {
        use ProposalDecodeError::{FromDifferentRelease, MalformedCommand};
        let from_hex = |text: String| HEXLOWER.decode(text.as_bytes()).map_err(|_| FromDifferentRelease);
        let decoded = match serde_json::from_str(content).map_err(|_| FromDifferentRelease)? {
            ProposedCommand::PackedRecords { kind, records } => {
                Ok(Self::PackedRecords(kind, from_hex(records)?.into()))
            }
            ProposedCommand::Agreements(text) => {
                AgreementCommand::decode(&from_hex(text)?).map(Self::Agreements)
            }
            ProposedCommand::Loans(text) => LoanCommand::decode(&from_hex(text)?).map(Self::Loans),
            ProposedCommand::DirectoryChange(change) => Ok(Self::DirectoryChange(change)),
        };
        decoded.map_err(|error| MalformedCommand(error.into()))
    }

    /// Returns the command as it was submitted, or `None` for a kind that is never stored for approval, such as
    /// a day-end step.
    pub fn command_content(&self) -> Option<CommandContent<'_>> {
        Some(match self {
            Self::PackedRecords(kind, records) => CommandContent::PackedRecords(*kind, records),
            Self::Agreements(AgreementCommand::Orders(orders)) => CommandContent::AgreementOperations(orders),
            Self::Agreements(AgreementCommand::PutProduct(product)) => {
                CommandContent::DepositProduct(product)
            }
            Self::Loans(LoanCommand::Orders(orders)) => CommandContent::LoanEvents(orders),
            Self::Loans(LoanCommand::PutProduct(product)) => CommandContent::LoanProduct(product),
            // A loan that awaits approval is stored without its credit decision, which needs no approval.
            Self::Loans(LoanCommand::DayEnd { .. }) | Self::Agreements(AgreementCommand::Lend(_)) => {
                return None;
            }
            Self::DirectoryChange(change) => CommandContent::DirectoryChange(change),
        })
    }
}
