//! Item outcomes: the ledger's status or the reason why the item was never sent, and the matching ISO 20022
//! codes.

use crate::reason::Reason;
use fen_book::CreateTransferStatus as Transfer;
use fen_book::Timestamp;
use fen_book::loan::status::LoanStatus as Loan;

/// The status of an item.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum ItemStatus {
    /// No result yet: the item has not been processed, or its date is in the future.
    #[default]
    Unprocessed,
    /// The book's status for a transfer.
    Transfer(Transfer),
    /// The book's status for a loan event, as its stable numeric code.
    Loan(u16),
    /// Rejected before it was sent to the book.
    Rejected(Reason),
    /// The funds are reserved. Whether they are posted depends on all the other items.
    FundsReserved,
    /// Funds were insufficient. The remainder is retried on later days.
    ShortfallToRetry,
    /// Funds were insufficient, and the remainder is not retried.
    PartiallyCollected,
    /// The item requested the amount due, and nothing was due.
    NothingDue,
}

/// An ISO 20022 transaction status.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum IsoStatus {
    /// PDNG: not executed yet.
    Pending,
    /// ACSC: executed.
    Settled,
    /// ACWC: executed for less than the requested amount.
    AcceptedWithChange,
    /// RJCT: not executed.
    Rejected,
}

impl IsoStatus {
    /// All statuses, in order.
    pub const ALL: [Self; 4] = [Self::Pending, Self::Settled, Self::AcceptedWithChange, Self::Rejected];

    /// Returns the four-letter code.
    pub const fn code(self) -> &'static str {
        match self {
            Self::Pending => "PDNG",
            Self::Settled => "ACSC",
            Self::AcceptedWithChange => "ACWC",
            Self::Rejected => "RJCT",
        }
    }
}

/// An item's outcome.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct ItemOutcome {
    /// The item's status.
    pub status: ItemStatus,
    /// The timestamp of the outcome.
    pub timestamp: Timestamp,
    /// The amount transferred, in minor units.
    pub transferred_amount: u128,
}

impl ItemOutcome {
    /// Creates the outcome of an item that was rejected before it was sent to the book.
    pub fn rejected(reason: Reason) -> Self {
        Self { status: ItemStatus::Rejected(reason), ..Self::default() }
    }

    /// Returns whether the outcome can no longer change.
    pub fn is_final(&self) -> bool {
        !matches!(
            self.status,
            ItemStatus::Unprocessed | ItemStatus::FundsReserved | ItemStatus::ShortfallToRetry
        )
    }
}

impl ItemStatus {
    /// Returns the ISO 20022 status.
    pub fn iso_status(self) -> IsoStatus {
        match self {
            Self::Unprocessed | Self::FundsReserved | Self::ShortfallToRetry => IsoStatus::Pending,
            Self::PartiallyCollected => IsoStatus::AcceptedWithChange,
            Self::NothingDue | Self::Transfer(Transfer::Created | Transfer::Exists) => IsoStatus::Settled,
            Self::Loan(number) if number == Loan::Created.number() || number == Loan::Exists.number() => {
                IsoStatus::Settled
            }
            Self::Transfer(_) | Self::Loan(_) | Self::Rejected(_) => IsoStatus::Rejected,
        }
    }

    /// Returns the book's name for the status, or this crate's if the book has none.
    pub fn name(self) -> &'static str {
        match self {
            Self::Unprocessed => "open",
            Self::FundsReserved => "held",
            Self::Transfer(status) => status.name(),
            Self::Loan(number) => Loan::from_number(number).map_or("unknown", Loan::name),
            Self::Rejected(reason) => reason.words(),
            Self::ShortfallToRetry => "short",
            Self::PartiallyCollected => "partly",
            Self::NothingDue => "nothing_due",
        }
    }

    /// Returns the ISO 20022 reason code, or `None` if the item succeeded.
    pub fn reason(self) -> Option<Reason> {
        match self {
            Self::Unprocessed | Self::FundsReserved | Self::NothingDue => None,
            Self::ShortfallToRetry | Self::PartiallyCollected => Some(Reason::FundsInsufficient),
            Self::Rejected(reason) => Some(reason),
            Self::Transfer(status) => transfer_rejection_reason(status),
            Self::Loan(number) => {
                Loan::from_number(number).map_or(Some(Reason::NotSpecified), loan_rejection_reason)
            }
        }
    }
}

/// ISO 20022 reasons for rejected transfers. Other statuses, which a file item cannot cause, are reported as
/// narrative text.
const TRANSFER_REJECTION_REASONS: [(Transfer, Reason); 17] = [
    (Transfer::DebitAccountIdMustNotBeZero, Reason::AccountIncorrect),
    (Transfer::DebitAccountIdMustNotBeIntMax, Reason::AccountIncorrect),
    (Transfer::CreditAccountIdMustNotBeZero, Reason::AccountIncorrect),
    (Transfer::CreditAccountIdMustNotBeIntMax, Reason::AccountIncorrect),
    (Transfer::AccountsMustBeDifferent, Reason::AccountIncorrect),
    (Transfer::DebitAccountNotFound, Reason::AccountIncorrect),
    (Transfer::CreditAccountNotFound, Reason::AccountIncorrect),
    (Transfer::DebitAccountIsAControlAccount, Reason::AccountIncorrect),
    (Transfer::CreditAccountIsAControlAccount, Reason::AccountIncorrect),
    (Transfer::DebitAccountAlreadyClosed, Reason::AccountClosed),
    (Transfer::CreditAccountAlreadyClosed, Reason::AccountClosed),
    (Transfer::AccountsMustHaveTheSameLedger, Reason::CurrencyNotAllowed),
    (Transfer::TransferMustHaveTheSameLedgerAsAccounts, Reason::CurrencyNotAllowed),
    (Transfer::ExceedsCredits, Reason::FundsInsufficient),
    (Transfer::ExceedsDebits, Reason::LimitExceeded),
    (Transfer::LinkedEventFailed, Reason::SettlementFailed),
    (Transfer::IdAlreadyFailed, Reason::NotSpecified),
];

fn transfer_rejection_reason(status: Transfer) -> Option<Reason> {
    if matches!(status, Transfer::Created | Transfer::Exists) {
        return None;
    }
    let known =
        TRANSFER_REJECTION_REASONS.iter().find(|(known, _)| *known == status).map(|(_, reason)| *reason);
    Some(known.unwrap_or(match status.name().split_once('_') {
        Some(("exists", _)) => Reason::Duplicate,
        Some(("overflows", _)) => Reason::AmountNotAllowed,
        Some(_) | None => Reason::Narrative,
    }))
}

/// ISO 20022 reasons for rejected loan events.
const LOAN_REJECTION_REASONS: [(Loan, Reason); 39] = [
    (Loan::LinkedEventFailed, Reason::SettlementFailed),
    (Loan::ExistsWithDifferentFields, Reason::Duplicate),
    (Loan::LoanExists, Reason::Duplicate),
    (Loan::IdAlreadyFailed, Reason::NotSpecified),
    (Loan::AmountMustNotBeZero, Reason::AmountZero),
    (Loan::AmountTooLarge, Reason::AmountNotAllowed),
    (Loan::AmountBelowProductMinimum, Reason::AmountNotAllowed),
    (Loan::AmountAboveProductMaximum, Reason::AmountNotAllowed),
    (Loan::Overflows, Reason::AmountNotAllowed),
    (Loan::DateOutOfRange, Reason::DateInvalid),
    (Loan::EffectiveOnMustNotFollowBusinessDate, Reason::DateInvalid),
    (Loan::EventMustNotPrecedeDisbursement, Reason::DateInvalid),
    (Loan::LoanNotFound, Reason::LoanUnknown),
    (Loan::AccountNotFound, Reason::AccountIncorrect),
    (Loan::LoanHasDifferentAccount, Reason::AccountIncorrect),
    (Loan::AccountHasDifferentLedger, Reason::CurrencyNotAllowed),
    (Loan::AccountIsAControlAccount, Reason::AccountIncorrect),
    (Loan::AccountAlreadyClosed, Reason::AccountClosed),
    (Loan::LoanClosed, Reason::AccountBlocked),
    (Loan::LoanWrittenOff, Reason::AccountBlocked),
    (Loan::LoanNotWrittenOff, Reason::AccountBlocked),
    (Loan::LoanSold, Reason::AccountBlocked),
    (Loan::ExceedsCredits, Reason::FundsInsufficient),
    (Loan::ExceedsDebits, Reason::LimitExceeded),
    (Loan::ExceedsApprovedLimit, Reason::LimitExceeded),
    (Loan::ExceedsLine, Reason::LimitExceeded),
    (Loan::ExceedsBorrowers, Reason::LimitExceeded),
    (Loan::ExceedsExposure, Reason::LimitExceeded),
    (Loan::ExceedsExposurePerBorrower, Reason::LimitExceeded),
    (Loan::ProductNotFound, Reason::Forbidden),
    (Loan::ProductStopped, Reason::Forbidden),
    (Loan::ProductEnded, Reason::Forbidden),
    (Loan::RegionNotServed, Reason::Forbidden),
    (Loan::PeriodsOutsideProduct, Reason::Forbidden),
    (Loan::RateOutsideProduct, Reason::Forbidden),
    (Loan::OnlyFullSettlement, Reason::Forbidden),
    (Loan::TermFixedByProduct, Reason::Forbidden),
    (Loan::TermMissing, Reason::Forbidden),
    (Loan::LoanHasDifferentProduct, Reason::Forbidden),
];

fn loan_rejection_reason(status: Loan) -> Option<Reason> {
    if matches!(status, Loan::Created | Loan::Exists) {
        return None;
    }
    if let Loan::Payment(rejected) = status {
        return transfer_rejection_reason(rejected);
    }
    let known = LOAN_REJECTION_REASONS.iter().find(|(known, _)| *known == status).map(|(_, reason)| *reason);
    Some(known.unwrap_or(Reason::Narrative))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rejections_have_a_reason() {
        for status in Transfer::ALL {
            let is_success = matches!(status, Transfer::Created | Transfer::Exists);
            assert_eq!(ItemStatus::Transfer(*status).reason().is_none(), is_success, "{status}");
            assert_eq!(
                ItemStatus::Transfer(*status).iso_status() == IsoStatus::Settled,
                is_success,
                "{status}"
            );
        }
        for status in Loan::ALL {
            let is_success = matches!(status, Loan::Created | Loan::Exists);
            let stored = ItemStatus::Loan(status.number());
            assert_eq!((stored.reason().is_none(), stored.name()), (is_success, status.name()));
        }
    }
}
