//! The kind of an entry on an account, for statements, documents, the change feed and the console alike.
//!
//! **Invariant.** The code alone never decides, because a client chooses it. Each kind also needs a mark of the operation
//! that posted it: a reserved or derived id, one of the ledger's own accounts, or a marker in the user data.

use crate::deposit_postings::{deposit_posting, receivable_posting};
use crate::loan_postings::loan_posting;
use fen_book::home::{Home, home};
use fen_book::mark::Mark;
use fen_book::reversal::reversed_payment_id;
use fen_book::transfer::{BACKDATED_ENTRY_CODE, BACKDATED_ENTRY_USER_DATA_MARKER, EXCHANGE_CODE};
use fen_book::voucher::{REVALUATION_TRANSFER_CODE, YEAR_END_CLOSING_CODE, is_voucher};
use fen_book::{Transfer, clearing::is_clearing};

/// The operation that made an entry. A text is an English term that the message catalogue translates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EntryKind {
    /// A client's payment or reservation, whatever its code.
    Payment,
    /// The reversal of the payment in `user_data_128`.
    Reversal,
    /// A refund of a leg of the payment in `user_data_128`.
    Refund,
    /// An event of the loan in `user_data_128`, or day-end for all loans of a product if that is zero.
    Loan(&'static str),
    /// Another posting by the ledger itself, such as interest or a sweep.
    Automatic(&'static str),
    /// A due payment of the receivable in `user_data_128`.
    Receivable(&'static str),
    /// A posting of the payment with another bank whose UUID is in `user_data_128`.
    Interbank(&'static str),
    /// A card payment or refund.
    Card(&'static str),
    /// An entry of the general ledger, such as a voucher.
    Accounting(&'static str),
}

impl EntryKind {
    /// The results of [`Self::name`].
    pub const NAMES: [&'static str; 9] = [
        "payment",
        "reversal",
        "refund",
        "loan",
        "automatic",
        "receivable",
        "interbank",
        "card",
        "accounting",
    ];

    /// Returns the kind of a transfer, or of the reservation that it ends.
    pub fn of(transfer: &Transfer) -> Self {
        loan_posting(transfer)
            .map(Self::Loan)
            .or_else(|| deposit_posting(transfer).map(Self::Automatic))
            .or_else(|| reversed_payment_id(transfer).map(|_| Self::Reversal))
            .or_else(|| Mark::of(transfer).filter(|mark| mark.role.is_refund()).map(|_| Self::Refund))
            .or_else(|| receivable_posting(transfer).map(Self::Receivable))
            .or_else(|| interbank_posting(transfer).map(Self::Interbank))
            .or_else(|| card_posting(transfer).map(Self::Card))
            .or_else(|| accounting_entry(transfer).map(Self::Accounting))
            .unwrap_or(Self::Payment)
    }

    /// Returns the name in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Payment => "payment",
            Self::Reversal => "reversal",
            Self::Refund => "refund",
            Self::Loan(_) => "loan",
            Self::Automatic(_) => "automatic",
            Self::Receivable(_) => "receivable",
            Self::Interbank(_) => "interbank",
            Self::Card(_) => "card",
            Self::Accounting(_) => "accounting",
        }
    }
}

/// Recognises a transfer of `fen-interbank`, whose reference is a version 4 UUID.
fn interbank_posting(transfer: &Transfer) -> Option<&'static str> {
    match transfer.code.get() {
        _ if (transfer.user_data_128 >> 76) & 0xf != 4 => None,
        9_730 => Some("payment to another bank"),
        9_731 | 9_735 => Some("payment from another bank"),
        9_732 => Some("return to another bank"),
        9_733 => Some("return from another bank"),
        9_734 => Some("late debit of a payment to another bank"),
        _ => None,
    }
}

/// Recognises a transfer with the cards' settlement account.
fn card_posting(transfer: &Transfer) -> Option<&'static str> {
    let settlement = u128::from(u64::MAX) << 64 | u128::from(transfer.ledger.get()) << 12 | 0x1fc;
    match transfer.code.get() {
        _ if ![transfer.debit_account_id.get(), transfer.credit_account_id.get()].contains(&settlement) => {
            None
        }
        9_702 => Some("card payment"),
        9_703 => Some("card refund"),
        _ => None,
    }
}

fn accounting_entry(transfer: &Transfer) -> Option<&'static str> {
    let is_internal = |account| home(account) == Home::Everywhere && !is_clearing(account);
    match transfer.code.get() {
        _ if is_voucher(transfer) => Some("journal voucher"),
        BACKDATED_ENTRY_CODE if transfer.user_data_128 == BACKDATED_ENTRY_USER_DATA_MARKER => {
            Some("late entry")
        }
        _ if !is_internal(transfer.debit_account_id) && !is_internal(transfer.credit_account_id) => None,
        YEAR_END_CLOSING_CODE => Some("year-end close"),
        REVALUATION_TRANSFER_CODE => Some("revaluation"),
        EXCHANGE_CODE => Some("exchange"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{AccountId, Amount, Code, LedgerCode, TransferId};

    #[test]
    fn no_code_changes_the_kind_of_a_payment() {
        let bank = AccountId::new(u128::MAX << 64 | 1);
        for code in 0..=u16::MAX {
            let payment = |payer| Transfer {
                code: Code::new(code),
                user_data_128: 4_711,
                user_data_32: 20_000,
                ..Transfer::payment(
                    TransferId::new(7),
                    payer,
                    AccountId::new(2),
                    Amount::new(5),
                    LedgerCode::new(840),
                )
            };
            assert_eq!(EntryKind::of(&payment(AccountId::new(1))), EntryKind::Payment, "{code}");
            assert_eq!(loan_posting(&payment(bank)), None, "{code}");
        }
    }
}
