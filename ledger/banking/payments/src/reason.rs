//! Rejection reasons for files and items: ISO 20022 external status reason codes, with a message and a
//! remedy.

use fen_messages::LocalizableMessage;
use fen_terms::named;
use std::fmt;

named! {
    /// An interbank status reason. Its name is the four-character code from the external code list.
    Reason: u16, words {
        /// AC01
        AccountIncorrect = 1, "AC01", "the account is unknown or invalid";
        /// AC04
        AccountClosed = 2, "AC04", "the account is closed";
        /// AC06
        AccountBlocked = 3, "AC06", "the account or its loan takes no such payment";
        /// AG01
        Forbidden = 4, "AG01", "the product or its limits forbid it";
        /// AG02
        OperationInvalid = 5, "AG02", "this kind of payment is not supported";
        /// AM01
        AmountZero = 6, "AM01", "the amount is zero";
        /// AM02
        AmountNotAllowed = 7, "AM02", "the amount is larger or smaller than allowed";
        /// AM03
        CurrencyNotAllowed = 8, "AM03", "the currency is unknown or differs from the account's";
        /// AM04
        FundsInsufficient = 9, "AM04", "there is not enough money in the account";
        /// AM05
        Duplicate = 10, "AM05", "duplicate payment";
        /// AM10
        ControlSumWrong = 11, "AM10", "the control sum is not the sum of the items";
        /// AM12
        AmountInvalid = 12, "AM12", "the amount is missing or invalid, or has more decimals than its currency";
        /// AM14
        LimitExceeded = 13, "AM14", "more than the limit agreed";
        /// AM18
        CountWrong = 14, "AM18", "the number of transactions is not the number of items";
        /// DT01
        DateInvalid = 15, "DT01", "the date is missing or invalid, or nothing can be done on it";
        /// DU01
        MessageDuplicate = 16, "DU01", "the message id was used for another file";
        /// DU04
        EndToEndDuplicate = 17, "DU04", "the end-to-end id was used before in the file";
        /// DS02
        Cancelled = 18, "DS02", "the file was cancelled before this item";
        /// FF01
        FormatInvalid = 19, "FF01", "the file format is invalid";
        /// MS03
        NotSpecified = 20, "MS03", "rejected earlier; the original reason was not stored";
        /// TM01
        CutOffPassed = 21, "TM01", "it came after the cut-off";
        /// NARR
        Narrative = 22, "NARR", "see the additional information";
        /// ED05
        SettlementFailed = 23, "ED05", "another item of an all-or-nothing file was rejected";
        /// The code list has nothing for loans, so this uses "invalid structured creditor reference".
        LoanUnknown = 24, "RR09", "the loan is unknown";
    }
}

impl Reason {
    /// Returns the four-character code from the external code list.
    pub const fn code(self) -> &'static str {
        self.name()
    }
}

/// The reason why a whole file is rejected.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileError {
    /// The reason code.
    pub reason: Reason,
    /// The location: a line, an element or a byte offset.
    pub location: LocalizableMessage,
    /// Description of the problem.
    pub message: LocalizableMessage,
    /// Suggested remedy.
    pub help: Option<LocalizableMessage>,
}

impl FileError {
    /// Creates an error for a malformed file.
    pub fn malformed(
        location: impl Into<LocalizableMessage>,
        message: impl Into<LocalizableMessage>,
    ) -> Self {
        Self { reason: Reason::FormatInvalid, location: location.into(), message: message.into(), help: None }
    }

    /// Creates an error with the given reason.
    pub fn with_reason(
        reason: Reason,
        location: impl Into<LocalizableMessage>,
        message: impl Into<LocalizableMessage>,
    ) -> Self {
        Self { reason, location: location.into(), message: message.into(), help: None }
    }

    /// Adds a suggested remedy.
    #[must_use]
    pub fn with_help(self, help: impl Into<LocalizableMessage>) -> Self {
        Self { help: Some(help.into()), ..self }
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.location.is_empty() {
            write!(f, "{}: ", self.location)?;
        }
        write!(f, "{} ({})", self.message, self.reason.code())
    }
}

impl std::error::Error for FileError {}

/// The reason why an item cannot be executed, found before it is sent to the ledger.
#[derive(Clone, PartialEq, Eq, Debug, derive_more::Display)]
#[display("{} ({})", self.message, self.reason.code())]
pub struct ItemError {
    /// The reason code.
    pub reason: Reason,
    /// Description of the problem.
    pub message: LocalizableMessage,
}

impl ItemError {
    /// Creates an item error.
    pub fn new(reason: Reason, message: impl Into<LocalizableMessage>) -> Self {
        Self { reason, message: message.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn reason_numbers_are_unique() {
        let numbers: BTreeSet<u16> = Reason::ALL.iter().map(|reason| reason.number()).collect();
        assert_eq!(numbers.len(), Reason::ALL.len());
        for reason in Reason::ALL {
            assert_eq!(Reason::from_number(reason.number()), Some(*reason));
            assert_eq!(reason.code().len(), 4);
        }
    }
}
