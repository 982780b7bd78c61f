//! Loan operations that clients submit, one per event, and their log encoding.

pub use fen_loans::record::{LoanId, OriginationData};

use crate::codec::FieldReader;
use crate::layout;
use crate::quantity::{AccountId, Amount, BusinessDate};
use fen_loans::allocation::InAdvance;
use fen_loans::event::{ChargeKind, EventId, EventKind, WaivedDebtKind};
use fen_loans::money::Money;
use fen_loans::product::{ProductId, SpecifiedTerms};
use fen_loans::status::LoanStatus;
use fen_terms::{Day, Percent, Period};

/// A sentinel repayment amount that means everything due on the repayment date. It is far above any real loan
/// amount.
pub const ALL_AMOUNTS_DUE: Amount = Amount::new(u128::MAX - 1);

/// The numbers of the operations that open a credit line or loan. See [`LoanAction::number`].
const TAG_OPEN_CREDIT_LINE: u16 = 1;
const TAG_DISBURSE: u16 = 2;

/// The terms of a new loan or credit line.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Opening {
    /// The id of the loan's product.
    pub product_id: ProductId,
    /// The borrower's account, to which the loan is disbursed.
    pub account_id: AccountId,
    /// The amount of the whole loan, of one draw, or of the credit line.
    pub amount: Amount,
    /// The terms that the product does not fix.
    pub terms: SpecifiedTerms,
    /// The origination data to store with the loan.
    pub facts: OriginationData,
}

/// A loan operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanOperation {
    /// The event id. It shares a namespace with transfer ids, because the event's first transfer uses it.
    pub id: EventId,
    /// The id of the operation's loan. May be zero in a waiver or reversal, where the referenced event identifies the loan.
    pub loan_id: LoanId,
    /// The operation's effective date. Zero (1970-01-01) means the business date.
    pub effective_on: BusinessDate,
    /// The requested action.
    pub act: LoanAction,
}

/// The action of a loan operation. An account id of zero means the loan's own account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoanAction {
    /// Opens a credit line to be drawn later.
    OpenLine(Box<Opening>),
    /// Disburses the loan or a draw.
    Disburse(Box<Opening>),
    /// Collects a repayment from an account.
    Repay {
        /// The account to debit.
        account_id: AccountId,
        /// The amount to repay, or [`ALL_AMOUNTS_DUE`].
        amount: Amount,
        /// Overrides the product's rule for allocating amounts paid in advance.
        in_advance: Option<InAdvance>,
    },
    /// Collects a prepayment from an account.
    Prepay {
        /// The account to debit.
        account_id: AccountId,
        /// The amount to prepay.
        amount: Amount,
    },
    /// Charges a fee or a penalty.
    Charge {
        /// The kind of charge.
        kind: ChargeKind,
        /// The amount to charge.
        amount: Amount,
        /// The charge's due date.
        due_on: BusinessDate,
    },
    /// Waives the unpaid part of a charge, or fees or penalties up to an amount.
    Waive {
        /// The event id of the charge to waive, or zero if an amount is specified instead.
        event_id: EventId,
        /// The kind and amount to waive, regardless of the originating charge.
        forgive: Option<(ChargeKind, Amount)>,
    },
    /// Reverses an event, as if it had never occurred.
    Reverse {
        /// The event to reverse.
        event_id: EventId,
    },
    /// Returns a repayment that the payer's bank has recalled.
    Chargeback {
        /// The account to credit.
        account_id: AccountId,
        /// The amount charged back.
        amount: Amount,
    },
    /// Refunds an overpaid balance.
    Refund {
        /// The account to credit.
        account_id: AccountId,
        /// The amount to refund.
        amount: Amount,
    },
    /// Changes the schedule.
    Reschedule(Reschedule),
    /// Charges off the loan, so that it is no longer an asset.
    ChargeOff,
    /// Writes off the outstanding balance.
    WriteOff,
    /// Collects a recovery after a write-off.
    Recover {
        /// The account to debit.
        account_id: AccountId,
        /// The amount recovered.
        amount: Amount,
    },
    /// Sells the loan.
    Sell {
        /// The buyer.
        owner: u128,
    },
    /// Sells the loan for a price, with a gain or loss.
    SellAt {
        /// The buyer.
        owner: u128,
        /// The sale price.
        price: Amount,
    },
    /// Waives billed interest, or principal.
    WaiveDebt {
        /// Whether interest or principal is waived.
        kind: WaivedDebtKind,
        /// The amount to waive.
        amount: Amount,
    },
    /// Closes the loan for an agreed payment, and waives the rest of the payoff amount.
    Settle {
        /// The account to debit.
        account_id: AccountId,
        /// The agreed settlement payment, which may be zero.
        amount: Amount,
    },
}

/// The direction in which a loan event moves its amount.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PaymentDirection {
    /// The amount moves from the customer's account to the loan.
    Collected,
    /// The amount moves from the loan to the customer's account.
    PaidOut,
}

/// A change to a loan's schedule. Normally it specifies exactly one of a due date shift, a rate or a number of
/// instalments. With `first_due_on`, the balance is instead restructured into `periods` instalments from that
/// date, with a new rate and period if specified. With `is_reamortisation`, the arrears are spread over the
/// remaining instalments.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Reschedule {
    /// A due date and its new date.
    pub shift: Option<(BusinessDate, BusinessDate)>,
    /// A new rate.
    pub rate: Option<Percent>,
    /// A new number of instalments.
    pub periods: Option<u16>,
    /// The first due date of the restructured schedule.
    pub first_due_on: Option<BusinessDate>,
    /// The interval between the new due dates, if it differs from the loan's.
    pub period: Option<Period>,
    /// Whether to spread the arrears over the remaining instalments.
    pub is_reamortisation: bool,
}

impl LoanAction {
    /// Returns the number that identifies the action in the codes of its transfers.
    pub const fn number(&self) -> u16 {
        match self {
            Self::OpenLine(_) => 1,
            Self::Disburse(_) => 2,
            Self::Repay { .. } => 3,
            Self::Prepay { .. } => 4,
            Self::Charge { .. } => 5,
            Self::Waive { .. } => 6,
            Self::Reverse { .. } => 7,
            Self::Chargeback { .. } => 8,
            Self::Refund { .. } => 9,
            Self::Reschedule(_) => 10,
            Self::ChargeOff => 11,
            Self::WriteOff => 12,
            Self::Recover { .. } => 13,
            Self::Sell { .. } | Self::SellAt { .. } => 14,
            Self::WaiveDebt { .. } => 15,
            Self::Settle { .. } => 16,
        }
    }

    /// Returns the requested amount, if the action moves money or sets an amount.
    pub const fn amount(&self) -> Option<Amount> {
        match self {
            Self::OpenLine(opening) | Self::Disburse(opening) => Some(opening.amount),
            Self::Repay { amount, .. }
            | Self::Prepay { amount, .. }
            | Self::Charge { amount, .. }
            | Self::Chargeback { amount, .. }
            | Self::Refund { amount, .. }
            | Self::SellAt { price: amount, .. }
            | Self::WaiveDebt { amount, .. }
            | Self::Settle { amount, .. }
            | Self::Recover { amount, .. } => Some(*amount),
            Self::Waive { forgive, .. } => match forgive {
                Some((_, amount)) => Some(*amount),
                None => None,
            },
            Self::Reverse { .. }
            | Self::Reschedule(_)
            | Self::ChargeOff
            | Self::WriteOff
            | Self::Sell { .. } => None,
        }
    }

    /// Returns the direction in which the action moves its amount, if it moves money.
    pub const fn payment_direction(&self) -> Option<PaymentDirection> {
        match self {
            Self::Repay { .. } | Self::Prepay { .. } | Self::Recover { .. } | Self::Settle { .. } => {
                Some(PaymentDirection::Collected)
            }
            Self::Disburse(_) | Self::Chargeback { .. } | Self::Refund { .. } => {
                Some(PaymentDirection::PaidOut)
            }
            Self::OpenLine(_)
            | Self::Charge { .. }
            | Self::Waive { .. }
            | Self::Reverse { .. }
            | Self::Reschedule(_)
            | Self::ChargeOff
            | Self::WriteOff
            | Self::Sell { .. }
            | Self::SellAt { .. }
            | Self::WaiveDebt { .. } => None,
        }
    }

    /// Returns the specified account, if any.
    pub const fn account(&self) -> Option<AccountId> {
        match self {
            Self::OpenLine(opening) | Self::Disburse(opening) => Some(opening.account_id),
            Self::Repay { account_id, .. }
            | Self::Prepay { account_id, .. }
            | Self::Chargeback { account_id, .. }
            | Self::Refund { account_id, .. }
            | Self::Settle { account_id, .. }
            | Self::Recover { account_id, .. } => Some(*account_id),
            Self::Charge { .. }
            | Self::SellAt { .. }
            | Self::WaiveDebt { .. }
            | Self::Waive { .. }
            | Self::Reverse { .. }
            | Self::Reschedule(_)
            | Self::ChargeOff
            | Self::WriteOff
            | Self::Sell { .. } => None,
        }
    }
}

impl LoanOperation {
    /// Returns the first difference from another operation with the same id, in the order of [`LoanStatus`],
    /// or `None` if they are identical.
    pub fn first_difference(&self, other: &Self) -> Option<LoanStatus> {
        use LoanStatus as Status;
        if self.act.number() != other.act.number() {
            return Some(Status::ExistsWithDifferentOp);
        }
        let differences = [
            (self.loan_id != other.loan_id, Status::ExistsWithDifferentLoanId),
            (self.act.product() != other.act.product(), Status::ExistsWithDifferentProductId),
            (self.act.account() != other.act.account(), Status::ExistsWithDifferentAccountId),
            (self.act.amount() != other.act.amount(), Status::ExistsWithDifferentAmount),
            (self.effective_on != other.effective_on, Status::ExistsWithDifferentEffectiveOn),
        ];
        let common_difference =
            differences.into_iter().find(|(differs, _)| *differs).map(|(_, status)| status);
        common_difference.or_else(|| self.act.action_difference(&other.act))
    }
}

impl LoanAction {
    /// Returns the event that a waiver or reversal refers to. It is zero for a waiver by amount.
    pub const fn referenced_event_id(&self) -> Option<EventId> {
        match self {
            Self::Waive { event_id, .. } | Self::Reverse { event_id } => Some(*event_id),
            Self::OpenLine(_)
            | Self::Disburse(_)
            | Self::Repay { .. }
            | Self::Prepay { .. }
            | Self::Charge { .. }
            | Self::Chargeback { .. }
            | Self::Refund { .. }
            | Self::Reschedule(_)
            | Self::ChargeOff
            | Self::WriteOff
            | Self::Recover { .. }
            | Self::SellAt { .. }
            | Self::WaiveDebt { .. }
            | Self::Settle { .. }
            | Self::Sell { .. } => None,
        }
    }

    /// Returns the terms of a new loan, draw or credit line.
    pub const fn opening(&self) -> Option<&Opening> {
        if let Self::OpenLine(opening) | Self::Disburse(opening) = self { Some(opening) } else { None }
    }

    /// Returns the specified product, if any.
    pub fn product(&self) -> Option<ProductId> {
        self.opening().map(|opening| opening.product_id)
    }

    /// Returns the first difference between two actions of the same kind, other than product, account and
    /// amount.
    fn action_difference(&self, other: &Self) -> Option<LoanStatus> {
        use LoanStatus as Status;
        if self == other {
            return None;
        }
        Some(match (self, other) {
            (
                Self::OpenLine(existing) | Self::Disburse(existing),
                Self::OpenLine(new) | Self::Disburse(new),
            ) => {
                if existing.terms == new.terms {
                    Status::ExistsWithDifferentFacts
                } else {
                    Status::ExistsWithDifferentTerms
                }
            }
            (Self::Repay { .. }, _) => Status::ExistsWithDifferentInAdvance,
            (Self::Charge { kind, .. }, Self::Charge { kind: new, .. }) if kind == new => {
                Status::ExistsWithDifferentDueOn
            }
            (Self::Charge { .. } | Self::WaiveDebt { .. }, _) => Status::ExistsWithDifferentKind,
            (Self::Waive { event_id, .. }, Self::Waive { event_id: new, .. }) if event_id == new => {
                Status::ExistsWithDifferentKind
            }
            (Self::Waive { .. } | Self::Reverse { .. }, _) => Status::ExistsWithDifferentEventId,
            (Self::Reschedule(_), _) => Status::ExistsWithDifferentSchedule,
            (Self::Sell { .. } | Self::SellAt { .. }, _) => Status::ExistsWithDifferentOwner,
            _ => Status::ExistsWithDifferentFields,
        })
    }
}

/// Returns the event that an operation produces, if any.
pub(crate) fn event_kind(action: &LoanAction, amount: Money) -> Option<EventKind> {
    let day = |date: BusinessDate| Day::from_number(date.get());
    Some(match action {
        LoanAction::Disburse(_) => EventKind::Disburse { amount },
        LoanAction::Repay { in_advance, .. } => EventKind::Repay { amount, in_advance: *in_advance },
        LoanAction::Prepay { .. } => EventKind::Prepay { amount },
        LoanAction::Charge { kind, due_on, .. } => {
            EventKind::Charge { kind: *kind, amount, due_on: day(*due_on)? }
        }
        LoanAction::Waive { forgive: Some((kind, _)), .. } => EventKind::Forgive { kind: *kind, amount },
        LoanAction::Waive { event_id, forgive: None } => EventKind::Waive { charge: *event_id },
        LoanAction::Chargeback { .. } => EventKind::Chargeback { amount },
        LoanAction::Refund { .. } => EventKind::Refund { amount },
        LoanAction::Reschedule(change) => reschedule_event(change)?,
        LoanAction::ChargeOff => EventKind::ChargeOff,
        LoanAction::WriteOff => EventKind::WriteOff,
        LoanAction::Recover { .. } => EventKind::Recover { amount },
        LoanAction::Sell { owner } => EventKind::Sell { owner: *owner },
        LoanAction::SellAt { owner, .. } => EventKind::SellAt { owner: *owner, price: amount },
        LoanAction::WaiveDebt { kind, .. } => EventKind::WaiveDebt { kind: *kind, amount },
        LoanAction::Settle { .. } => EventKind::Settle { amount },
        LoanAction::OpenLine(_) | LoanAction::Reverse { .. } => return None,
    })
}

/// Returns the event that a reschedule produces, or `None` if it specifies no change.
fn reschedule_event(change: &Reschedule) -> Option<EventKind> {
    let day = |date: BusinessDate| Day::from_number(date.get());
    let Reschedule { shift, rate, periods, first_due_on, period, is_reamortisation } = *change;
    Some(if is_reamortisation {
        EventKind::Reamortise
    } else if let Some(first_due_on) = first_due_on {
        EventKind::Restructure { first_due_on: day(first_due_on)?, periods: periods?, rate, period }
    } else if let Some((from, to)) = shift {
        EventKind::ShiftDueDate { from: day(from)?, to: day(to)? }
    } else if let Some(rate) = rate {
        EventKind::ChangeRate { rate }
    } else {
        EventKind::ChangePeriods { periods: periods? }
    })
}

layout!(LoanOperation { id, loan_id, effective_on, act });
layout!(Opening { product_id, account_id, amount, terms, facts });
layout!(Reschedule { shift, rate, periods, first_due_on, period, is_reamortisation });

// An action is tagged with its number, except a sale for a price.
layout!(enum LoanAction: u16 {
    TAG_OPEN_CREDIT_LINE => OpenLine(opening),
    TAG_DISBURSE => Disburse(opening),
    3 => Repay { account_id, amount, in_advance },
    4 => Prepay { account_id, amount },
    5 => Charge { kind, amount, due_on },
    6 => Waive { event_id, forgive },
    7 => Reverse { event_id },
    8 => Chargeback { account_id, amount },
    9 => Refund { account_id, amount },
    10 => Reschedule(change),
    11 => ChargeOff,
    12 => WriteOff,
    13 => Recover { account_id, amount },
    14 => Sell { owner },
    0x800e => SellAt { owner, price },
    15 => WaiveDebt { kind, amount },
    16 => Settle { account_id, amount },
});

/// Reads an operation, and returns only its id and the id of the event that it reverses, if any.
pub(super) fn read_event_and_reversed_id(reader: &mut FieldReader<'_>) -> Option<(EventId, Option<EventId>)> {
    let (id, _loan_id, _effective_on): (EventId, LoanId, BusinessDate) = reader.get()?;
    // Loan openings are the most common operations. Decoding them as a boxed `LoanAction` would double the cost.
    if matches!(reader.clone().u16()?, TAG_OPEN_CREDIT_LINE | TAG_DISBURSE) {
        return reader.get::<(u16, Opening)>().map(|_| (id, None));
    }
    Some((id, if let LoanAction::Reverse { event_id } = reader.get()? { Some(event_id) } else { None }))
}
