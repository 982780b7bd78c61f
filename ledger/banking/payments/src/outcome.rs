//! What an item came to: the books' own status, or why they were not asked; and what banks call that.

use crate::reason::Reason;
use fen_book::CreateTransferStatus as Transfer;
use fen_book::Timestamp;
use fen_book::loan::status::LoanStatus as Loan;

/// What an item came to.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum ItemStatus {
    /// Nothing yet: it was not looked at, or its day is to come.
    #[default]
    Open,
    /// The book's answer to a transfer.
    Transfer(Transfer),
    /// The book's answer to a loan event; its number, which never changes.
    Loan(u16),
    /// It was refused before the book was asked.
    Rejected(Reason),
    /// The money is reserved; whether it is posted depends on all the other items.
    Held,
    /// Not all was there; the rest is asked for again on later days.
    Short,
    /// Not all was there, and it is not asked for again.
    Partly,
    /// Whatever was due was asked for, and nothing was.
    NothingDue,
}

/// What banks call it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum IsoStatus {
    /// PDNG: not done yet.
    Pending,
    /// ACSC: done.
    Settled,
    /// ACWC: done, but not as much as was asked for.
    Changed,
    /// RJCT: not done.
    Rejected,
}

impl IsoStatus {
    /// All, in their order.
    pub const ALL: [Self; 4] = [Self::Pending, Self::Settled, Self::Changed, Self::Rejected];

    /// The four letters.
    pub const fn code(self) -> &'static str {
        match self {
            Self::Pending => "PDNG",
            Self::Settled => "ACSC",
            Self::Changed => "ACWC",
            Self::Rejected => "RJCT",
        }
    }
}

/// An item's outcome.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Outcome {
    /// What it came to.
    pub status: ItemStatus,
    /// When.
    pub timestamp: Timestamp,
    /// How much was moved, in minor units.
    pub moved: u128,
}

impl Outcome {
    /// Refused before the book was asked.
    pub fn rejected(reason: Reason) -> Self {
        Self { status: ItemStatus::Rejected(reason), ..Self::default() }
    }

    /// Whether nothing more will come of it.
    pub fn is_final(&self) -> bool {
        !matches!(self.status, ItemStatus::Open | ItemStatus::Held | ItemStatus::Short)
    }
}

impl ItemStatus {
    /// What banks call it.
    pub fn iso_status(self) -> IsoStatus {
        match self {
            Self::Open | Self::Held | Self::Short => IsoStatus::Pending,
            Self::Partly => IsoStatus::Changed,
            Self::NothingDue | Self::Transfer(Transfer::Created | Transfer::Exists) => IsoStatus::Settled,
            Self::Loan(number) if number == Loan::Created.number() || number == Loan::Exists.number() => {
                IsoStatus::Settled
            }
            Self::Transfer(_) | Self::Loan(_) | Self::Rejected(_) => IsoStatus::Rejected,
        }
    }

    /// The book's own name for it, or ours.
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Held => "held",
            Self::Transfer(status) => status.name(),
            Self::Loan(number) => Loan::from_number(number).map_or("unknown", Loan::name),
            Self::Rejected(reason) => reason.words(),
            Self::Short => "short",
            Self::Partly => "partly",
            Self::NothingDue => "nothing_due",
        }
    }

    /// Why it was not done, in the coding of banks; nothing where it was.
    pub fn reason(self) -> Option<Reason> {
        match self {
            Self::Open | Self::Held | Self::NothingDue => None,
            Self::Short | Self::Partly => Some(Reason::FundsInsufficient),
            Self::Rejected(reason) => Some(reason),
            Self::Transfer(status) => transfer_reason(status),
            Self::Loan(number) => Loan::from_number(number).map_or(Some(Reason::NotSpecified), loan_reason),
        }
    }
}

/// What banks call the refusal of a transfer. Whatever else a file's item can't bring about is told in words.
const TRANSFER_REASONS: [(Transfer, Reason); 17] = [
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

fn transfer_reason(status: Transfer) -> Option<Reason> {
    if matches!(status, Transfer::Created | Transfer::Exists) {
        return None;
    }
    let known = TRANSFER_REASONS.iter().find(|(known, _)| *known == status).map(|(_, reason)| *reason);
    Some(known.unwrap_or(match status.name().split_once('_') {
        Some(("exists", _)) => Reason::Duplicate,
        Some(("overflows", _)) => Reason::AmountNotAllowed,
        Some(_) | None => Reason::Narrative,
    }))
}

/// What banks call the refusal of a loan event.
const LOAN_REASONS: [(Loan, Reason); 38] = [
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

fn loan_reason(status: Loan) -> Option<Reason> {
    if matches!(status, Loan::Created | Loan::Exists) {
        return None;
    }
    if let Loan::Payment(rejected) = status {
        return transfer_reason(rejected);
    }
    let known = LOAN_REASONS.iter().find(|(known, _)| *known == status).map(|(_, reason)| *reason);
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
            assert_eq!(ItemStatus::Transfer(*status).iso_status() == IsoStatus::Settled, is_success, "{status}");
        }
        for status in Loan::ALL {
            let is_success = matches!(status, Loan::Created | Loan::Exists);
            let stored = ItemStatus::Loan(status.number());
            assert_eq!((stored.reason().is_none(), stored.name()), (is_success, status.name()));
        }
    }
}
