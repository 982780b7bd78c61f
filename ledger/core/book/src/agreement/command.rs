//! The log encoding of agreement commands: a deposit product, operations on accounts, or loans with their
//! credit decisions.
//!
//! A command is a kind byte, a count, and then the elements. The kind bytes differ from the first byte of
//! every loan command, so that the same field can hold either.

pub use crate::deposit::value_date::Correction;

use super::lending::DecidedLoan;
use crate::codec::{AtMost, FieldReader, FieldWriter, Present};
use crate::collections::CollectionCaseOperation;
use crate::customer::CustomerRecord;
use crate::decision::CreditDecision;
use crate::deposit::product::DepositProduct;
use crate::deposit::sweep::Sweep;
use crate::error::DecodeError;
use crate::layout;
use crate::loan::order::LoanAction;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::microfinance::{MicrofinanceAction, TIMESTAMPS_PER_MICROFINANCE_ACTION};
use crate::payment::clearing::posting_step_ids;
use crate::purpose::register::PARTIES_MAX;
use crate::purpose::rule::SpendingRule;
use crate::quantity::{AccountId, Amount, BusinessDate, TransferId};
use crate::receivables::order::{ReceivableAction, ReceivableOperation};
use crate::status::agreement::AgreementStatus;
use fen_terms::Day;

/// Maximum number of operations in one command.
pub const AGREEMENT_OPERATIONS_MAX: usize = 1_024;

/// Number of timestamps reserved for a product or an operation: one for each account or transfer that it can
/// create.
pub(crate) const TIMESTAMPS_PER_OPERATION: u64 = 8;

/// Number of timestamps reserved for a loan and its credit decision.
pub(crate) const TIMESTAMPS_PER_DECIDED_LOAN: u64 =
    TIMESTAMPS_PER_OPERATION.saturating_add(TIMESTAMPS_PER_EVENT);

const KIND_PUT_DEPOSIT_PRODUCT: u8 = 101;
const KIND_AGREEMENT_OPERATIONS: u8 = 102;
/// A product with fields that were added after the first product format.
const KIND_EXTENDED_PRODUCT: u8 = 103;
const KIND_LOANS_WITH_DECISIONS: u8 = 104;
/// A product with terms that were added in behaviour version 5.
const KIND_PRODUCT_WITH_EXTENDED_TERMS: u8 = 105;
/// Operations of which at least one concerns a takings loan or security. Each reserves more timestamps.
const KIND_MICROFINANCE: u8 = 106;

/// An agreement command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AgreementCommand {
    /// Registers a product, as its first version or as a new version.
    PutProduct(Box<DepositProduct>),
    /// Agreement operations, applied in order.
    Orders(Vec<AgreementOperation>),
    /// Loans, each disbursed on the accompanying credit decision, applied in order.
    Lend(Vec<DecidedLoan>),
}

/// An operation on one account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AgreementOperation {
    /// The account that the operation applies to.
    pub account_id: AccountId,
    /// The operation's business date; zero means the current one.
    pub effective_on: BusinessDate,
    /// The action to perform.
    pub act: AgreementAction,
}

/// The action of an [`AgreementOperation`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AgreementAction {
    /// Opens a deposit: the account earns interest from today.
    OpenDeposit {
        /// The deposit product.
        product_id: u128,
        /// Whether a term deposit renews at maturity.
        renews: bool,
    },
    /// Closes the deposit: it earns no interest from today, and the interest due is posted.
    CloseDeposit,
    /// Sets a spending rule. It replaces any existing rule and resets the amounts spent to zero.
    SetRule(Box<SpendingRule>),
    /// Removes the spending rule, so that spending is unrestricted again.
    EndRule,
    /// Places a hold on some or all of the funds, by order of a court or the bank.
    Hold {
        /// The reference of the hold order.
        reference: u128,
        /// The amount to hold. [`Amount::MAX`] freezes the entire account.
        amount: Amount,
        /// The parties whose approval is needed to release any of the held funds. If empty, a single release operation
        /// suffices.
        released_by: Vec<AccountId>,
    },
    /// Releases held funds for spending.
    Release {
        /// The reference of the hold.
        reference: u128,
        /// The amount that remains held.
        left: Amount,
        /// The approving party, if the hold names any.
        by: Option<AccountId>,
    },
    /// An operation on a receivable owed by the account.
    Receivable(ReceivableOperation),
    /// An operation on a takings loan or on security.
    Microfinance(MicrofinanceAction),
    /// Records a credit decision about the account holder; see [`decision`](crate::decision).
    Decide(Box<CreditDecision>),
    /// Withdraws the holder's consent, so that no later decision can rely on it.
    WithdrawConsent {
        /// The consent id, as used in signed records.
        consent: u128,
    },
    /// Gives a transfer of the deposit a value date that differs from its booking date.
    ValueTransfer {
        /// The transfer whose value date changes.
        transfer_id: TransferId,
        /// The value date: the first day on which the transfer counts.
        value_on: Day,
        /// The resulting adjustment of posted interest, for cases in which the ledger cannot calculate it.
        correction: Option<Correction>,
    },
    /// Sets up a sweep. At each day-end, the balance above a ceiling moves to another deposit, and a
    /// shortfall below a floor is moved back.
    SetSweep(Sweep),
    /// Removes the sweep.
    EndSweep,
    /// Reactivates a dormant account after the customer has made contact, which allows payments again.
    Reactivate,
    /// An operation on the collection case of one of the account's loans.
    Collections(CollectionCaseOperation),
    /// Sets the customer record, which governs all of the customer's accounts.
    SetCustomer(Box<CustomerRecord>),
    /// Closes an accounting period bank-wide: value dates up to this day are no longer accepted.
    ClosePeriod {
        /// The last day of the period.
        through: Day,
    },
    /// Reopens an accounting period bank-wide: value dates from this day on are accepted again.
    ReopenPeriod {
        /// The first day of the period.
        from: Day,
    },
}

impl AgreementAction {
    /// Returns the operation on a takings loan or on security, if the action is one.
    pub const fn as_microfinance(&self) -> Option<&MicrofinanceAction> {
        if let Self::Microfinance(action) = self { Some(action) } else { None }
    }

    /// Returns the operation on a receivable, if the action is one.
    pub const fn receivable(&self) -> Option<&ReceivableOperation> {
        if let Self::Receivable(order) = self { Some(order) } else { None }
    }

    /// Returns the payee, if the action sets up future automatic transfers of an unbounded amount.
    pub fn automatic_transfer_payee(&self) -> Option<AccountId> {
        match self {
            Self::SetSweep(sweep) => Some(sweep.to),
            Self::SetRule(rule) => rule.rest_to,
            Self::OpenDeposit { .. }
            | Self::CloseDeposit
            | Self::EndRule
            | Self::Hold { .. }
            | Self::Release { .. }
            | Self::ValueTransfer { .. }
            | Self::EndSweep
            | Self::Microfinance(_)
            | Self::Reactivate
            | Self::Collections(_)
            | Self::Decide(_)
            | Self::WithdrawConsent { .. }
            | Self::SetCustomer(_)
            | Self::ClosePeriod { .. }
            | Self::ReopenPeriod { .. }
            | Self::Receivable(_) => None,
        }
    }
}

/// Returns the kind byte of a command with these operations.
fn command_kind_byte(operations: &[AgreementOperation]) -> u8 {
    let has_microfinance = operations.iter().any(|operation| operation.act.as_microfinance().is_some());
    if has_microfinance { KIND_MICROFINANCE } else { KIND_AGREEMENT_OPERATIONS }
}

impl AgreementCommand {
    /// Encodes the command.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        match self {
            Self::PutProduct(product) => {
                let has_extended_terms = product.terms.has_extended_fields();
                let has_extended_fields = has_extended_terms || product.has_extended_fields();
                writer.u8(match (has_extended_terms, has_extended_fields) {
                    (true, _) => KIND_PRODUCT_WITH_EXTENDED_TERMS,
                    (false, true) => KIND_EXTENDED_PRODUCT,
                    (false, false) => KIND_PUT_DEPOSIT_PRODUCT,
                });
                writer.u32(1);
                writer.put(product);
                if has_extended_fields {
                    product.write_extended_fields(&mut writer);
                }
                if has_extended_terms {
                    product.terms.write_extended_fields(&mut writer);
                }
            }
            Self::Orders(operations) => {
                writer.u8(command_kind_byte(operations));
                writer.u32(u32::try_from(operations.len()).unwrap_or(u32::MAX));
                for operation in operations {
                    writer.put(operation);
                }
            }
            Self::Lend(loans) => {
                writer.u8(KIND_LOANS_WITH_DECISIONS);
                writer.u32(u32::try_from(loans.len()).unwrap_or(u32::MAX));
                for loan in loans {
                    writer.put(loan);
                }
            }
        }
        writer.bytes
    }

    /// Returns whether `body` starts with the kind byte of an agreement command.
    pub fn is_agreement_command(body: &[u8]) -> bool {
        let kinds = [
            KIND_PUT_DEPOSIT_PRODUCT,
            KIND_AGREEMENT_OPERATIONS,
            KIND_EXTENDED_PRODUCT,
            KIND_LOANS_WITH_DECISIONS,
            KIND_MICROFINANCE,
            KIND_PRODUCT_WITH_EXTENDED_TERMS,
        ];
        body.first().is_some_and(|kind| kinds.contains(kind))
    }

    /// Returns whether an encoded command has an operation on a takings loan or on security.
    pub fn has_microfinance(body: &[u8]) -> bool {
        body.first() == Some(&KIND_MICROFINANCE)
    }

    /// Returns the number of timestamps that each operation of an encoded command reserves.
    pub(crate) fn timestamps_per_operation(body: &[u8]) -> u64 {
        if Self::has_microfinance(body) {
            TIMESTAMPS_PER_MICROFINANCE_ACTION
        } else {
            TIMESTAMPS_PER_OPERATION
        }
    }

    /// Returns the status with which every book rejects a product that cannot be encoded in the log.
    pub fn encoding_rejection(&self) -> Option<AgreementStatus> {
        let Self::PutProduct(product) = self else { return None };
        let round_trips = Self::decode(&self.encode()).is_ok_and(|command| command == *self);
        if round_trips { None } else { product.first_validation_error() }
    }

    /// Decodes a command.
    ///
    /// # Errors
    /// Returns an error if the bytes are not an agreement command of this release.
    pub fn decode(body: &[u8]) -> Result<Self, DecodeError> {
        Self::read(body).ok_or(DecodeError::InvalidAgreementCommand { bytes: body.len() })
    }

    fn read(body: &[u8]) -> Option<Self> {
        let mut reader = FieldReader::new(body);
        let command = match (reader.u8()?, reader.u32()?) {
            (
                kind @ (KIND_PUT_DEPOSIT_PRODUCT | KIND_EXTENDED_PRODUCT | KIND_PRODUCT_WITH_EXTENDED_TERMS),
                1,
            ) => {
                let mut product: Box<DepositProduct> = reader.get()?;
                if kind != KIND_PUT_DEPOSIT_PRODUCT {
                    product.read_extended_fields(&mut reader)?;
                }
                if kind == KIND_PRODUCT_WITH_EXTENDED_TERMS {
                    product.terms.read_extended_fields(&mut reader)?;
                }
                Self::PutProduct(product)
            }
            (kind @ (KIND_AGREEMENT_OPERATIONS | KIND_MICROFINANCE), count) => {
                let count = usize::try_from(count).ok().filter(|count| *count <= AGREEMENT_OPERATIONS_MAX)?;
                let operations = (0..count).map(|_| reader.get()).collect::<Option<Vec<_>>>();
                Self::Orders(operations.filter(|operations| command_kind_byte(operations) == kind)?)
            }
            (KIND_LOANS_WITH_DECISIONS, count) => {
                let count = usize::try_from(count).ok().filter(|count| *count <= AGREEMENT_OPERATIONS_MAX)?;
                Self::Lend((0..count).map(|_| reader.get()).collect::<Option<_>>()?)
            }
            _ => return None,
        };
        reader.is_at_end().then_some(command)
    }

    /// Returns the client-assigned id of an operation that has its own history record because it names no
    /// transfer: the confirmation of a receivable, the assignment of a part of one, or a credit decision.
    pub fn command_id(&self) -> Option<u128> {
        let Self::Orders(operations) = self else { return None };
        let action = &operations.first()?.act;
        if let AgreementAction::Decide(decision) = action {
            return Some(decision.id);
        }
        let AgreementAction::Receivable(operation) = action else { return None };
        match &operation.act {
            ReceivableAction::Confirm { .. } => Some(operation.receivable_id),
            ReceivableAction::Pass(assignment) | ReceivableAction::Sell { passing: assignment, .. } => {
                Some(assignment.id)
            }
            ReceivableAction::Settle { .. } => None,
        }
    }

    /// Returns the transfer ids that an encoded command refers to, which storage must look up. The payment of
    /// a sale has a client-chosen id.
    pub(crate) fn referenced_transfer_ids(body: &[u8]) -> Vec<TransferId> {
        let operations = match Self::decode(body) {
            Ok(Self::Orders(operations)) => operations,
            Ok(Self::Lend(loans)) => {
                return loans.iter().map(|loan| TransferId::new(loan.order.id)).collect();
            }
            Ok(Self::PutProduct(_)) | Err(_) => return Vec::new(),
        };
        let value_dated = operations.iter().filter_map(|operation| {
            let AgreementAction::ValueTransfer { transfer_id, .. } = &operation.act else { return None };
            Some(*transfer_id)
        });
        let steps: Vec<TransferId> = value_dated.flat_map(posting_step_ids).collect();
        let referenced = operations.iter().filter_map(|operation| match &operation.act {
            AgreementAction::ValueTransfer { transfer_id, .. } => Some(*transfer_id),
            AgreementAction::Receivable(operation) => operation.act.sale_id().map(TransferId::new),
            AgreementAction::OpenDeposit { .. }
            | AgreementAction::CloseDeposit
            | AgreementAction::SetRule(_)
            | AgreementAction::EndRule
            | AgreementAction::Hold { .. }
            | AgreementAction::Release { .. }
            | AgreementAction::SetCustomer(_)
            | AgreementAction::SetSweep(_)
            | AgreementAction::EndSweep
            | AgreementAction::Microfinance(_)
            | AgreementAction::Reactivate
            | AgreementAction::Collections(_)
            | AgreementAction::ClosePeriod { .. }
            | AgreementAction::ReopenPeriod { .. }
            | AgreementAction::Decide(_)
            | AgreementAction::WithdrawConsent { .. } => None,
        });
        referenced.chain(steps).collect()
    }

    /// Returns the number of events in an encoded command and the number of timestamps that they need; zero
    /// for both if the bytes are not a command.
    pub(crate) fn event_and_timestamp_counts(body: &[u8]) -> (usize, usize) {
        let mut reader = FieldReader::new(body);
        let (Some(kind), Some(count)) = (reader.u8(), reader.u32()) else { return (0, 0) };
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        let timestamps_per_event = if kind == KIND_LOANS_WITH_DECISIONS {
            TIMESTAMPS_PER_DECIDED_LOAN
        } else {
            Self::timestamps_per_operation(body)
        };
        (count, count.saturating_mul(usize::try_from(timestamps_per_event).unwrap_or(usize::MAX)))
    }
}

impl DecidedLoan {
    /// Returns the borrower's account.
    pub fn account_id(&self) -> AccountId {
        self.order.act.account().unwrap_or_default()
    }

    /// Returns the operation that records only the decision.
    pub fn to_decision_operation(&self) -> AgreementOperation {
        AgreementOperation {
            account_id: self.account_id(),
            effective_on: BusinessDate::default(),
            act: AgreementAction::Decide(Box::new(self.decision.clone())),
        }
    }

    /// Returns a rejection status if the loan does not match the approval.
    pub(crate) fn check_matches_decision(&self) -> Option<AgreementStatus> {
        let LoanAction::Disburse(opening) = &self.order.act else {
            return Some(AgreementStatus::LoanIsNotAsDecided);
        };
        let matches_decision = self.decision.is_approval()
            && opening.facts.decision == self.decision.id
            && opening.amount == self.decision.amount;
        (!matches_decision).then_some(AgreementStatus::LoanIsNotAsDecided)
    }
}

layout!(AgreementOperation { account_id, effective_on, act });
layout!(enum AgreementAction: u8 {
    1 => OpenDeposit { product_id, renews },
    2 => CloseDeposit,
    3 => SetRule(rule),
    4 => EndRule,
    5 => Hold { reference, amount, released_by as AtMost<PARTIES_MAX> },
    6 => Release { reference, left, by },
    7 => SetCustomer(record),
    8 => ClosePeriod { through },
    9 => ReopenPeriod { from },
    10 => ValueTransfer { transfer_id, value_on; correction: None },
    11 => SetSweep(sweep),
    12 => EndSweep,
    13 => Reactivate,
    14 => ValueTransfer { transfer_id, value_on, correction as Present },
    20 => Decide(decision),
    21 => WithdrawConsent { consent },
    30 => Receivable(operation),
    50 => Microfinance(action),
    60 => Collections(operation),
});
