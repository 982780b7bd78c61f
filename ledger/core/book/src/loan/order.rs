//! Loan operations that clients submit, one per event. This file has all that the book declares about an action: its
//! fields, its row in the table of [`operations`](crate::operations), its facts, its event and its log encoding.

pub use fen_loans::record::OriginationData;
pub use fen_primitives::bank_ids::correction_id;

use crate::bank_ids::is_correction_id;
use crate::codec::{Field, FieldReader, FieldWriter};
use crate::layout;
use crate::quantity::{AccountId, Amount, BusinessDate};
use crate::{Behaviour, LoanNumber, ProductNumber};
use fen_loans::allocation::InAdvance;
use fen_loans::event::{ChargeKind, EventId, EventKind, WaivedDebtKind};
use fen_loans::migration::OpeningBalances;
use fen_loans::money::Money;
use fen_loans::product::SpecifiedTerms;
use fen_loans::status::LoanStatus;
use fen_terms::{Percent, Period};

/// A sentinel repayment amount that means everything due on the repayment date. It is far above any real loan
/// amount.
pub const ALL_AMOUNTS_DUE: Amount = Amount::new(u128::MAX - 1);

/// The numbers of the operations that open a credit line or loan. See [`LoanAction::number`].
const TAG_OPEN_CREDIT_LINE: u16 = 1;
const TAG_DISBURSE: u16 = 2;
/// Precedes the action of an operation that has a merchant.
const TAG_MERCHANT: u16 = 0x4002;

/// The terms of a new loan or credit line.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Opening {
    /// The id of the loan's product.
    pub product_id: ProductNumber,
    /// The borrower's account, to which the loan is disbursed unless it has a merchant.
    pub account_id: AccountId,
    /// The amount of the whole loan, of one draw, or of the credit line.
    pub amount: Amount,
    /// The terms that the product does not fix.
    pub terms: SpecifiedTerms,
    /// The origination data to store with the loan.
    pub facts: OriginationData,
    /// The payee of a disbursement that pays for a purchase.
    pub merchant: Option<Merchant>,
}

/// The account that receives a disbursement instead of the borrower's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Merchant {
    /// The account, which may be on any shard.
    pub account_id: AccountId,
    /// One of the bank's accounts that every shard has, and the part of the payout that it receives. The fee is the
    /// merchant's cost, and changes nothing about the loan.
    pub fee: Option<(AccountId, Amount)>,
}

/// A loan that began in another system.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Migration {
    /// The loan's contract, with the amount that was originally disbursed.
    pub opening: Opening,
    /// The bank's own account that takes the other side of the opening balances.
    pub migration_account_id: AccountId,
    /// The loan's state at the start of the operation's date.
    pub balances: OpeningBalances,
}

/// A loan operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanOperation {
    /// The event id. It shares a namespace with transfer ids, because the event's first transfer uses it.
    pub id: EventId,
    /// The id of the operation's loan. May be zero in a waiver or reversal, where the referenced event identifies the loan.
    pub loan_id: LoanNumber,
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
    /// Takes over a loan from another system, or corrects the balances of one that has had no other event.
    Migrate(Box<Migration>),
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

/// The rows of loan events. A new row goes last, because its position is its [`LoanAction::number`].
#[doc(hidden)]
#[macro_export]
macro_rules! with_loan_rows {
    ($callback:ident $($agreement_rows:tt)*) => { $callback! { LoanAction {

    /// Opens a credit line.
    OpenLine "open_line" Lend AboveAmount {
        action: LoanAction::OpenLine(opening) => opening.amount.get(),
        area: Loans, routing: Account,
        example: r#""id":101,"loan_id":100,"product_id":1,"account_id":1,"amount":"100000""#,
        posting_name: "line opened",
    }
    /// Disburses a loan or a further draw.
    Disburse "disburse" Lend AboveAmount {
        action: LoanAction::Disburse(opening) => opening.amount.get(),
        area: Loans, routing: Account,
        example: r#""id":102,"loan_id":100,"product_id":1,"account_id":1,"amount":"50000""#,
        posting_name: "disbursed",
        is_recorded_as_transfers: true,
    }
    /// Collects a repayment.
    Repay "repay" TakeRepayments AboveAmount {
        action: LoanAction::Repay { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":103,"loan_id":100,"amount":"1000""#,
        posting_name: "repaid",
        is_recorded_as_transfers: true,
        rejects_closed_customers: true,
    }
    /// Collects a prepayment.
    Prepay "prepay" TakeRepayments AboveAmount {
        action: LoanAction::Prepay { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":104,"loan_id":100,"amount":"1000""#,
        posting_name: "prepaid",
        is_recorded_as_transfers: true,
        rejects_closed_customers: true,
    }
    /// Charges a fee or a penalty.
    Charge "charge" Lend AboveAmount {
        action: LoanAction::Charge { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":105,"loan_id":100,"kind":"fee","amount":"500","due_on":"2026-04-01""#,
        posting_name: "charged",
        rejects_closed_customers: true,
    }
    /// Waives fees or penalties.
    Waive "waive" Lend AboveAmount {
        action: LoanAction::Waive { forgive, .. } => forgive.map_or(0, |(_, amount)| amount.get()),
        area: Loans, routing: Loan,
        example: r#""id":106,"loan_id":100,"event_id":105"#,
        posting_name: "waived",
    }
    /// Reverses an event.
    Reverse "reverse" Lend AboveAmount {
        // The shard looks up the amount of the reversed event.
        action: LoanAction::Reverse { .. } => 0,
        area: Loans, routing: Loan,
        example: r#""id":107,"loan_id":100,"event_id":104"#,
        posting_name: "reversed",
    }
    /// Returns a repayment that the payer's bank has recalled.
    Chargeback "chargeback" Lend AboveAmount {
        action: LoanAction::Chargeback { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":108,"loan_id":100,"amount":"100""#,
        posting_name: "charged back",
        rejects_closed_customers: true,
    }
    /// Refunds an overpayment.
    Refund "refund" Lend AboveAmount {
        action: LoanAction::Refund { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":109,"loan_id":100,"amount":"100""#,
        posting_name: "refunded",
        rejects_closed_customers: true,
    }
    /// Changes a loan's schedule.
    Reschedule "reschedule" Lend AboveAmount {
        action: LoanAction::Reschedule(_) => 0,
        area: Loans, routing: Loan,
        example: r#""id":110,"loan_id":100,"periods":18"#,
        posting_name: "rescheduled",
    }
    /// Charges off a loan.
    ChargeOff "charge_off" Lend Always {
        action: LoanAction::ChargeOff => 0,
        area: Loans, routing: Loan,
        example: r#""id":111,"loan_id":100"#,
        posting_name: "charged off",
    }
    /// Writes off the outstanding balance.
    WriteOff "write_off" Lend Always {
        action: LoanAction::WriteOff => 0,
        area: Loans, routing: Loan,
        example: r#""id":112,"loan_id":100"#,
        posting_name: "written off",
    }
    /// Collects a recovery after a write-off.
    Recover "recover" TakeRepayments AboveAmount {
        action: LoanAction::Recover { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":113,"loan_id":100,"amount":"100""#,
        posting_name: "recovered",
    }
    /// Sells a loan.
    SellLoan "sell" Lend Always {
        action: LoanAction::Sell { .. } | LoanAction::SellAt { .. } => 0,
        area: Loans, routing: Loan,
        example: r#""id":114,"loan_id":100,"owner":9"#,
        posting_name: "sold",
    }
    /// Waives interest or principal.
    WaiveDebt "waive_debt" Lend Always {
        action: LoanAction::WaiveDebt { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":115,"loan_id":100,"kind":"principal","amount":"100""#,
        posting_name: "debt waived",
    }
    /// Closes a loan for an agreed payment, and waives the rest.
    SettleLoan "settle" Lend Always {
        action: LoanAction::Settle { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":116,"loan_id":100,"amount":"1000""#,
        posting_name: "settled by agreement",
        rejects_closed_customers: true,
    }
    /// Takes over a loan from another system, with its balances.
    MigrateLoan "migrate_loan" Lend AboveAmount {
        action: LoanAction::Migrate(migration) => migration.balances.stated_total().max(migration.opening.amount.get()),
        area: Loans, routing: Account,
        example: concat!(
            r#""id":130,"loan_id":100,"product_id":1,"account_id":1,"amount":"50000","disbursed_on":"2026-01-15","#,
            r#""paid":"4500","migration_account_id":3"#,
        ),
        posting_name: "migrated",
        rejects_closed_customers: true,
    }

    } $($agreement_rows)* } };
}

/// The direction in which a loan event moves its amount.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PaymentDirection {
    /// The amount moves from the customer's account to the loan.
    Collected,
    /// The amount moves from the loan to the customer's account.
    PaidOut,
}

/// The way in which an event changes the amount owed to the bank, other than by a payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DebtChange {
    /// The debt rises by the event's amount.
    Raised,
    /// The debt falls by the event's amount.
    Lowered,
    /// The whole debt leaves the bank's assets.
    Derecognised,
}

/// The properties of an action that planning, access control, the change feed and an approver's effects rely on.
struct Facts {
    amount: Option<Amount>,
    account: Option<AccountId>,
    payment_direction: Option<PaymentDirection>,
    debt_change: Option<DebtChange>,
    referenced_event_id: Option<EventId>,
}

impl Facts {
    const NONE: Self = Self {
        amount: None,
        account: None,
        payment_direction: None,
        debt_change: None,
        referenced_event_id: None,
    };

    const fn payment(direction: PaymentDirection, account: AccountId, amount: Amount) -> Self {
        Self {
            amount: Some(amount),
            account: Some(account),
            payment_direction: Some(direction),
            ..Self::NONE
        }
    }

    const fn debt(change: DebtChange, amount: Option<Amount>) -> Self {
        Self { amount, debt_change: Some(change), ..Self::NONE }
    }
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
    /// Returns the event that books money for a loan: a repayment, or a recovery after a write-off.
    pub(crate) fn collection(account_id: AccountId, amount: Money, is_written_off: bool) -> Self {
        let amount = amount.to_amount();
        if is_written_off {
            Self::Recover { account_id, amount }
        } else {
            Self::Repay { account_id, amount, in_advance: None }
        }
    }

    #[inline]
    fn facts(&self) -> Facts {
        use DebtChange::{Derecognised, Lowered, Raised};
        use PaymentDirection::{Collected, PaidOut};
        match *self {
            Self::OpenLine(ref opening) => {
                Facts { amount: Some(opening.amount), account: Some(opening.account_id), ..Facts::NONE }
            }
            Self::Migrate(ref migration) => Facts {
                account: Some(migration.opening.account_id),
                ..Facts::debt(Raised, Some(migration.opening.amount))
            },
            Self::Disburse(ref opening) => Facts::payment(PaidOut, opening.account_id, opening.amount),
            Self::Repay { account_id, amount, .. }
            | Self::Prepay { account_id, amount }
            | Self::Recover { account_id, amount } => Facts::payment(Collected, account_id, amount),
            Self::Chargeback { account_id, amount } | Self::Refund { account_id, amount } => {
                Facts::payment(PaidOut, account_id, amount)
            }
            Self::Charge { amount, .. } => Facts::debt(Raised, Some(amount)),
            Self::Waive { event_id, forgive } => Facts {
                referenced_event_id: Some(event_id),
                ..Facts::debt(Lowered, forgive.map(|(_, amount)| amount))
            },
            Self::WaiveDebt { amount, .. } => Facts::debt(Lowered, Some(amount)),
            Self::Reverse { event_id } => Facts { referenced_event_id: Some(event_id), ..Facts::NONE },
            Self::Reschedule(_) => Facts::NONE,
            Self::ChargeOff | Self::WriteOff | Self::Sell { .. } => Facts::debt(Derecognised, None),
            Self::SellAt { price, .. } => Facts::debt(Derecognised, Some(price)),
            Self::Settle { account_id, amount } => {
                Facts { debt_change: Some(Derecognised), ..Facts::payment(Collected, account_id, amount) }
            }
        }
    }

    /// Returns the requested amount, if the action moves money or sets an amount.
    pub fn amount(&self) -> Option<Amount> {
        self.facts().amount
    }

    /// Returns the specified account, if any.
    pub fn account(&self) -> Option<AccountId> {
        self.facts().account
    }

    /// Returns the merchant of a disbursement, if it has one.
    pub fn merchant(&self) -> Option<&Merchant> {
        self.opening()?.merchant.as_ref()
    }

    /// Returns the specified account that is debited or credited, if any. It differs from [`Self::account`] for a merchant.
    pub fn payment_account(&self) -> Option<AccountId> {
        self.merchant().map(|merchant| merchant.account_id).or_else(|| self.account())
    }

    /// Returns all specified accounts.
    pub fn accounts(&self) -> impl Iterator<Item = AccountId> + use<> {
        let merchant = self.merchant();
        let fee_account = merchant.and_then(|merchant| Some(merchant.fee?.0));
        [self.account(), merchant.map(|merchant| merchant.account_id), fee_account].into_iter().flatten()
    }

    /// Returns the direction in which the action moves its amount, if it moves money.
    pub fn payment_direction(&self) -> Option<PaymentDirection> {
        self.facts().payment_direction
    }

    /// Returns how the action changes the debt, other than by its payment.
    pub fn debt_change(&self) -> Option<DebtChange> {
        self.facts().debt_change
    }

    /// Returns the event that a waiver or reversal refers to. It is zero for a waiver by amount.
    pub fn referenced_event_id(&self) -> Option<EventId> {
        self.facts().referenced_event_id
    }

    /// Returns the terms of a new loan, draw or credit line.
    pub const fn opening(&self) -> Option<&Opening> {
        if let Self::Migrate(migration) = self {
            return Some(&migration.opening);
        }
        if let Self::OpenLine(opening) | Self::Disburse(opening) = self { Some(opening) } else { None }
    }

    /// Returns the specified product, if any.
    pub fn product(&self) -> Option<ProductNumber> {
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
                if existing.merchant != new.merchant {
                    Status::ExistsWithDifferentFields
                } else if existing.terms == new.terms {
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

impl LoanOperation {
    /// Returns whether the operation corrects an error of the bank, which its [id](correction_id) states.
    pub fn is_correction(&self, behaviour: Behaviour) -> bool {
        is_correction_id(self.id) && self.act.opening().is_none() && behaviour.recognises_corrections()
    }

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

/// Returns the event that an operation produces, if any.
pub(crate) fn event_kind(action: &LoanAction, amount: Money) -> Option<EventKind> {
    let day = BusinessDate::day;
    Some(match action {
        LoanAction::Disburse(_) => EventKind::Disburse { amount },
        LoanAction::Migrate(migration) => {
            EventKind::Migrate { amount, balances: Box::new(migration.balances.clone()) }
        }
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
    let day = BusinessDate::day;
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

impl Field for LoanOperation {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&(self.id, self.loan_id, self.effective_on));
        if let Some(merchant) = self.act.merchant() {
            writer.put(&(TAG_MERCHANT, *merchant));
        }
        writer.put(&self.act);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let (id, loan_id, effective_on) = reader.get()?;
        Some(Self { id, loan_id, effective_on, act: read_action(reader)? })
    }
}

fn read_action(reader: &mut FieldReader<'_>) -> Option<LoanAction> {
    if reader.clone().u16()? != TAG_MERCHANT {
        return reader.get();
    }
    // Only a disbursement may have a merchant.
    let (_, merchant, LoanAction::Disburse(mut opening)): (u16, _, _) = reader.get()? else { return None };
    opening.merchant = Some(merchant);
    Some(LoanAction::Disburse(opening))
}

layout!(Opening { product_id, account_id, amount, terms, facts; merchant: None });
layout!(Merchant { account_id, fee });
layout!(Migration { opening, migration_account_id, balances });
layout!(Reschedule { shift, rate, periods, first_due_on, period, is_reamortisation });

// An action is tagged with its number, except a sale for a price and a migration.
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
    0x8002 => Migrate(migration),
});

/// Reads an operation, and returns only its id and the id of the event that it reverses, if any.
pub(super) fn read_event_and_reversed_id(reader: &mut FieldReader<'_>) -> Option<(EventId, Option<EventId>)> {
    let (id, _loan_id, _effective_on): (EventId, LoanNumber, BusinessDate) = reader.get()?;
    // Loan openings are the most common operations. Decoding them as a boxed `LoanAction` would double the cost.
    if matches!(reader.clone().u16()?, TAG_OPEN_CREDIT_LINE | TAG_DISBURSE) {
        return reader.get::<(u16, Opening)>().map(|_| (id, None));
    }
    Some((
        id,
        if let LoanAction::Reverse { event_id } = read_action(reader)? { Some(event_id) } else { None },
    ))
}
