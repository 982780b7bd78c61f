//! The log encoding of agreement commands: a deposit product, operations on accounts, or loans with their
//! credit decisions.
//!
//! A command is a kind byte, a count, and then the elements. The kind bytes differ from the first byte of
//! every loan command, so that the same field can hold either.

mod action;

pub use crate::deposit::value_date::Correction;
pub use crate::voucher::PositionValuation;
pub use action::{AgreementAction, AgreementOperation};

use super::lending::DecidedLoan;
use crate::codec::{FieldReader, FieldWriter};
use crate::deposit::product::DepositProduct;
use crate::error::DecodeError;
use crate::loan::order::LoanAction;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::microfinance::TIMESTAMPS_PER_MICROFINANCE_ACTION;
use crate::payment::clearing::posting_step_ids;
use crate::quantity::{AccountId, BusinessDate, TransferId};
use crate::receivables::order::ReceivableAction;
use crate::status::agreement::AgreementStatus;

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
        let actions = operations.iter().map(|operation| &operation.act);
        let steps =
            actions.clone().filter_map(AgreementAction::value_dated_transfer_id).flat_map(posting_step_ids);
        let referenced = actions.filter_map(|action| {
            let sale_id = || action.receivable()?.act.sale_id().map(TransferId::new);
            action.value_dated_transfer_id().or_else(sale_id)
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
            && opening.merchant.is_none()
            && opening.amount == self.decision.amount;
        (!matches_decision).then_some(AgreementStatus::LoanIsNotAsDecided)
    }
}
