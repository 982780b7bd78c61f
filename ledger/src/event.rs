//! Business events: what the changes of the feed mean to an application.
//!
//! **Invariant.** An event is a function of one change, so it is the same whenever that change is read.
//! Tested in `ledger/tests/events.rs`.

use crate::feed::Change;
use crate::loan_postings::{control_role, loan_posting, loan_statement_entry};
use fen_book::clearing::is_clearing;
use fen_book::mark::{Mark, Role, payment_id_of};
use fen_book::non_money::{LoanNoticeKind, NonMoneyRecord};
use fen_book::reversal::reversed_payment_id;
use fen_book::{AccountId, Amount, LedgerCode, LoanNumber, Timestamp, Transfer, TransferFlags, TransferId};

fen_terms::named! {
    /// What a [`BusinessEvent`] reports.
    BusinessEventKind {
        /// A reservation was posted, or a leg of a payment was captured, in full or in part.
        PaymentCaptured = 0, "payment_captured";
        /// A reservation was voided.
        PaymentVoided = 1, "payment_voided";
        /// A reservation expired.
        PaymentExpired = 2, "payment_expired";
        /// A transfer was reversed, or a leg of a payment was refunded, in full or in part.
        PaymentRefunded = 3, "payment_refunded";
        /// A loan, or a further draw on one, was disbursed.
        LoanDisbursed = 4, "loan_disbursed";
        /// Day-end could not collect all that was due on an instalment's due date.
        LoanCollectionFailed = 5, "loan_collection_failed";
        /// A loan that had no arrears has some.
        LoanOverdue = 6, "loan_overdue";
        /// Nothing is owed on a loan any more.
        LoanSettled = 7, "loan_settled";
    }
}

/// Something that happened to a payment or a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BusinessEvent {
    /// What happened.
    pub kind: BusinessEventKind,
    /// When it happened.
    pub timestamp: Timestamp,
    /// The currency.
    pub ledger: LedgerCode,
    /// The payer's or the borrower's account.
    pub account_id: AccountId,
    /// The amount that was captured, released or refunded, or that is past due. `None` for a disbursement, which can
    /// have several postings, and for a settlement.
    pub amount: Option<Amount>,
    /// The payment, the reservation or the reversed transfer.
    pub payment_id: Option<TransferId>,
    /// The `user_data_128` of a reservation that belongs to no payment with legs.
    pub reference: Option<u128>,
    /// The loan, for an event of a loan.
    pub loan_id: Option<LoanNumber>,
}

impl BusinessEvent {
    /// Returns the event that a change stands for, if any.
    pub fn of(change: &Change) -> Option<Self> {
        match change {
            Change::Transfer(record) if Mark::of(record).is_some() => Self::of_step(record),
            Change::Transfer(record) if record.flags.contains(TransferFlags::POST_PENDING_TRANSFER) => {
                Self::of_payment(BusinessEventKind::PaymentCaptured, record)
            }
            Change::Transfer(record) if record.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) => {
                Self::of_payment(BusinessEventKind::PaymentVoided, record)
            }
            Change::Transfer(record) => Self::of_refund(record).or_else(|| Self::of_disbursement(record)),
            Change::Expired(record) => Self::of_payment(BusinessEventKind::PaymentExpired, record),
            Change::Applied(record) => Self::of_notice(record),
            Change::Opened(_) | Change::Burned(_) => None,
        }
    }

    const fn new(
        kind: BusinessEventKind,
        timestamp: Timestamp,
        ledger: LedgerCode,
        account_id: AccountId,
    ) -> Self {
        Self {
            kind,
            timestamp,
            ledger,
            account_id,
            amount: None,
            payment_id: None,
            reference: None,
            loan_id: None,
        }
    }

    fn of_payment(kind: BusinessEventKind, record: &Transfer) -> Option<Self> {
        // Across shards, the payee's side has a record too.
        let payment = payment_id_of(record);
        (!is_clearing(record.debit_account_id)).then(|| Self {
            amount: Some(record.amount),
            payment_id: payment.or(Some(record.pending_id)),
            reference: payment.is_none().then_some(record.user_data_128),
            ..Self::new(kind, record.timestamp, record.ledger, record.debit_account_id)
        })
    }

    /// Returns the event of a transfer that belongs to a payment with legs.
    fn of_step(record: &Transfer) -> Option<Self> {
        match Mark::of(record)?.role {
            Role::Capture => Self::of_payment(BusinessEventKind::PaymentCaptured, record),
            Role::Void => Self::of_payment(BusinessEventKind::PaymentVoided, record),
            Role::Refund => Self::of_payment(BusinessEventKind::PaymentRefunded, record)
                .map(|event| Self { account_id: record.credit_account_id, ..event }),
            Role::Leg
            | Role::Reservation
            | Role::Release
            | Role::Remainder
            | Role::Details
            | Role::Label
            | Role::LabelKey
            | Role::Condition
            | Role::Exchange
            | Role::Proceeds
            | Role::ReturnedProceeds
            | Role::CaptureHead
            | Role::VoidHead
            | Role::RefundHead => None,
        }
    }

    fn of_refund(record: &Transfer) -> Option<Self> {
        let payment =
            reversed_payment_id(record).filter(|_| !record.flags.contains(TransferFlags::PENDING))?;
        let kind = BusinessEventKind::PaymentRefunded;
        Some(Self {
            amount: Some(record.amount),
            payment_id: Some(payment),
            ..Self::new(kind, record.timestamp, record.ledger, record.credit_account_id)
        })
    }

    fn of_disbursement(record: &Transfer) -> Option<Self> {
        // Only an event's first posting has the caller's id, and it credits the borrower or the merchant.
        let is_first = record.id.get() != u128::MAX << 64 | u128::from(record.timestamp.get());
        let is_takings = loan_statement_entry(record) == Some("takings loan disbursed")
            && control_role(record.debit_account_id) == Some("principal")
            && control_role(record.credit_account_id).is_none();
        (is_takings || (is_first && loan_posting(record) == Some("disbursed"))).then(|| Self {
            loan_id: Some(LoanNumber(record.user_data_128)),
            ..Self::new(
                BusinessEventKind::LoanDisbursed,
                record.timestamp,
                record.ledger,
                record.credit_account_id,
            )
        })
    }

    fn of_notice(record: &NonMoneyRecord) -> Option<Self> {
        let notice = record.loan_notice()?;
        let (kind, amount) = match notice.kind {
            LoanNoticeKind::Overdue => (BusinessEventKind::LoanOverdue, Some(notice.amount)),
            LoanNoticeKind::CollectionFailed => {
                (BusinessEventKind::LoanCollectionFailed, Some(notice.amount))
            }
            LoanNoticeKind::Settled => (BusinessEventKind::LoanSettled, None),
        };
        let loan_id = Some(LoanNumber(record.about));
        Some(Self { amount, loan_id, ..Self::new(kind, record.stamp, record.ledger, notice.account_id) })
    }
}
