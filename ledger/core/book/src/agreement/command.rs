//! A command about agreements, as bytes in the log: a deposit product, orders to accounts, or loans with the decisions to grant them.
//!
//! A kind, a count, and then each in turn. The kinds are none of a loan command's first bytes, so that one place can hold either.

use super::lending::DecidedLoan;
use super::status::AgreementStatus;
use crate::clearing::{POSTING_STEPS, step_id};
use crate::codec::{Reader, Writer};
use crate::customer::CustomerRecord;
use crate::decision::CreditDecision;
use crate::deposit::product::DepositProduct;
use crate::deposit::sweep::Sweep;
use crate::loan::command::TIMESTAMPS_PER_EVENT;
use crate::purpose::rule::SpendingRule;
use crate::quantity::{AccountId, Amount, BusinessDate, TransferId};
use crate::receivables::order::{ReceivableAction, ReceivableOrder};
use fen_terms::Day;

/// The most orders in one command.
pub const AGREEMENT_ORDERS_MAX: usize = 1_024;

/// How many stamps a product or an order takes: one for each account or transfer that it can make.
pub(crate) const TIMESTAMPS_PER_OPERATION: u64 = 8;

/// How many stamps a loan takes with the decision to grant it.
pub(crate) const TIMESTAMPS_PER_LOAN: u64 = TIMESTAMPS_PER_OPERATION.saturating_add(TIMESTAMPS_PER_EVENT);

const KIND_PRODUCT: u8 = 101;
const KIND_OPERATIONS: u8 = 102;
/// A product that states more than the first ones could.
const KIND_EXTENDED_PRODUCT: u8 = 103;
const KIND_LOANS: u8 = 104;
/// A product whose terms state what they can from behaviour version 5 on.
const KIND_PRODUCT_WITH_EXTENDED_TERMS: u8 = 105;

/// What interest that is posted already lacks, in minor units; below zero what of it was too much.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Correction {
    /// Interest.
    pub interest: i128,
    /// The tax on it.
    pub tax: i128,
}

/// A command about agreements.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AgreementCommand {
    /// Puts a product in force, as its first version or a further one.
    PutProduct(Box<DepositProduct>),
    /// Orders, one after the other.
    Orders(Vec<AgreementOrder>),
    /// Loans that are paid out on the decisions that come with them, one after the other.
    Lend(Vec<DecidedLoan>),
}

/// What is to happen to one account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AgreementOrder {
    /// The account.
    pub account_id: AccountId,
    /// The bank's day; zero is whichever it is.
    pub effective_on: BusinessDate,
    /// What.
    pub act: AgreementAction,
}

/// See [`AgreementOrder`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AgreementAction {
    /// The account earns from today on.
    OpenDeposit {
        /// By this product.
        product_id: u128,
        /// Whether a term deposit begins anew when it matures.
        renews: bool,
    },
    /// It earns no more from today on; what is due is posted.
    CloseDeposit,
    /// Its money may be spent so; a rule that it had is replaced, and what was spent begins at nothing.
    SetRule(Box<SpendingRule>),
    /// Its money may be spent on anything again.
    EndRule,
    /// Some of its money, or all, stays where it is, as a court or the bank orders.
    Hold {
        /// Names the order.
        reference: u128,
        /// [`Amount::MAX`] is the whole account.
        amount: Amount,
        /// Whose word it takes to release any of it; where nobody is named, one order does.
        released_by: Vec<AccountId>,
    },
    /// What was held may be spent again.
    Release {
        /// Which.
        reference: u128,
        /// What of it is to stay held.
        left: Amount,
        /// Whose word this is, where the hold names somebody.
        by: Option<AccountId>,
    },
    /// Something happens to a claim that the account is to pay.
    Receivable(ReceivableOrder),
    /// A credit decision about the account's holder; see [`decision`](crate::decision).
    Decide(Box<CreditDecision>),
    /// The holder's consent covers no later decision.
    WithdrawConsent {
        /// As signed records name it.
        consent: u128,
    },
    /// A transfer of the deposit counts from another day than the one on which it was booked.
    ValueTransfer {
        /// Which.
        transfer_id: TransferId,
        /// The first day on which it counts.
        value_on: Day,
        /// What that makes of interest that is posted, where the books cannot tell.
        correction: Option<Correction>,
    },
    /// What the account has above a ceiling goes to another deposit at the end of each day, and what it lacks to a floor comes back.
    SetSweep(Sweep),
    /// Its money stays where it is again.
    EndSweep,
    /// The customer of a dormant account has shown up: it pays again.
    Reactivate,
    /// What its customer may do with all of his accounts.
    SetCustomer(Box<CustomerRecord>),
    /// Of no account: no event bears a value date up to this day any more.
    ClosePeriod {
        /// The period's last day.
        through: Day,
    },
    /// Of no account: value dates from this day on are taken again.
    ReopenPeriod {
        /// The period's first day.
        from: Day,
    },
}

impl AgreementAction {
    /// Whether it is the whole bank's, and every shard has to know it.
    pub const fn is_the_banks(&self) -> bool {
        match self {
            Self::ClosePeriod { .. } | Self::ReopenPeriod { .. } => true,
            Self::OpenDeposit { .. }
            | Self::CloseDeposit
            | Self::SetRule(_)
            | Self::EndRule
            | Self::Hold { .. }
            | Self::Release { .. }
            | Self::ValueTransfer { .. }
            | Self::SetSweep(_)
            | Self::EndSweep
            | Self::Reactivate
            | Self::Decide(_)
            | Self::WithdrawConsent { .. }
            | Self::SetCustomer(_)
            | Self::Receivable(_) => false,
        }
    }
}

impl AgreementCommand {
    /// The command's bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = Writer::default();
        match self {
            Self::PutProduct(product) => {
                let has_extended_terms = product.terms.has_later_fields();
                let has_extended_fields = has_extended_terms || product.has_extended_fields();
                writer.u8(match (has_extended_terms, has_extended_fields) {
                    (true, _) => KIND_PRODUCT_WITH_EXTENDED_TERMS,
                    (false, true) => KIND_EXTENDED_PRODUCT,
                    (false, false) => KIND_PRODUCT,
                });
                writer.u32(1);
                writer.deposit_product(product);
                if has_extended_fields {
                    writer.extended_fields(product);
                }
                if has_extended_terms {
                    writer.extended_terms(&product.terms);
                }
            }
            Self::Orders(operations) => {
                writer.u8(KIND_OPERATIONS);
                writer.u32(u32::try_from(operations.len()).unwrap_or(u32::MAX));
                for operation in operations {
                    writer.agreement(operation);
                }
            }
            Self::Lend(loans) => {
                writer.u8(KIND_LOANS);
                writer.u32(u32::try_from(loans.len()).unwrap_or(u32::MAX));
                for loan in loans {
                    writer.decided_loan(loan);
                }
            }
        }
        writer.bytes
    }

    /// Whether some bytes begin as a command about agreements does.
    pub fn is_one(body: &[u8]) -> bool {
        let kinds = [KIND_PRODUCT, KIND_OPERATIONS, KIND_EXTENDED_PRODUCT, KIND_LOANS, KIND_PRODUCT_WITH_EXTENDED_TERMS];
        body.first().is_some_and(|kind| kinds.contains(kind))
    }

    /// What every book answers to a product that no log can carry.
    pub fn refusal(&self) -> Option<AgreementStatus> {
        let Self::PutProduct(product) = self else { return None };
        let round_trips = Self::decode(&self.encode()).is_ok_and(|command| command == *self);
        if round_trips { None } else { product.first_contradiction() }
    }

    /// The command of some bytes.
    ///
    /// # Errors
    /// In words, where they are none of this release.
    pub fn decode(body: &[u8]) -> Result<Self, String> {
        Self::read(body).ok_or_else(|| format!("{} bytes are no agreement of this release", body.len()))
    }

    fn read(body: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(body);
        let command = match (reader.u8()?, reader.u32()?) {
            (KIND_PRODUCT, 1) => Self::PutProduct(Box::new(reader.deposit_product()?)),
            (KIND_EXTENDED_PRODUCT, 1) => {
                let product = reader.deposit_product()?;
                Self::PutProduct(Box::new(reader.extended_fields(product)?))
            }
            (KIND_PRODUCT_WITH_EXTENDED_TERMS, 1) => {
                let product = reader.deposit_product()?;
                let mut product = reader.extended_fields(product)?;
                product.terms = reader.extended_terms(product.terms)?;
                Self::PutProduct(Box::new(product))
            }
            (KIND_OPERATIONS, count) => {
                let count = usize::try_from(count).ok().filter(|count| *count <= AGREEMENT_ORDERS_MAX)?;
                Self::Orders((0..count).map(|_| reader.agreement()).collect::<Option<_>>()?)
            }
            (KIND_LOANS, count) => {
                let count = usize::try_from(count).ok().filter(|count| *count <= AGREEMENT_ORDERS_MAX)?;
                Self::Lend((0..count).map(|_| reader.decided_loan()).collect::<Option<_>>()?)
            }
            _ => return None,
        };
        reader.is_at_end().then_some(command)
    }

    /// The id that a client gave to an order of which history tells by itself, as it names no transfer: a receivable that was confirmed,
    /// a part of one that changed hands, a credit decision.
    pub fn order_id(&self) -> Option<u128> {
        let Self::Orders(operations) = self else { return None };
        let action = &operations.first()?.act;
        if let AgreementAction::Decide(decision) = action {
            return Some(decision.id);
        }
        let AgreementAction::Receivable(operation) = action else { return None };
        match &operation.act {
            ReceivableAction::Confirm { .. } => Some(operation.receivable_id),
            ReceivableAction::Pass(assignment) | ReceivableAction::Sell { passing: assignment, .. } => Some(assignment.id),
            ReceivableAction::Settle { .. } => None,
        }
    }

    /// The transfers that some bytes name: what storage has to look for. The payment of a sale has an id that its client chose.
    pub(crate) fn transfer_ids(body: &[u8]) -> Vec<TransferId> {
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
        let steps = value_dated.flat_map(|id| POSTING_STEPS.map(|step| step_id(id, step)));
        let steps: Vec<TransferId> = steps.collect();
        let referenced = operations.iter().filter_map(|operation| match &operation.act {
            AgreementAction::ValueTransfer { transfer_id, .. } => Some(*transfer_id),
            AgreementAction::Receivable(operation) => operation.act.sale().map(TransferId::new),
            AgreementAction::OpenDeposit { .. }
            | AgreementAction::CloseDeposit
            | AgreementAction::SetRule(_)
            | AgreementAction::EndRule
            | AgreementAction::Hold { .. }
            | AgreementAction::Release { .. }
            | AgreementAction::SetCustomer(_)
            | AgreementAction::SetSweep(_)
            | AgreementAction::EndSweep
            | AgreementAction::Reactivate
            | AgreementAction::ClosePeriod { .. }
            | AgreementAction::ReopenPeriod { .. }
            | AgreementAction::Decide(_)
            | AgreementAction::WithdrawConsent { .. } => None,
        });
        referenced.chain(steps).collect()
    }

    /// How many events some bytes hold, and how many stamps those take; nothing where they are no command.
    pub(crate) fn counts(body: &[u8]) -> (usize, usize) {
        let mut reader = Reader::new(body);
        let (Some(kind), Some(count)) = (reader.u8(), reader.u32()) else { return (0, 0) };
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        let timestamps_per_event = if kind == KIND_LOANS { TIMESTAMPS_PER_LOAN } else { TIMESTAMPS_PER_OPERATION };
        (count, count.saturating_mul(usize::try_from(timestamps_per_event).unwrap_or(usize::MAX)))
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{AgreementAction as AgreementAct};
