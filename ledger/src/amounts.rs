//! The meaning of a transfer without an amount, which is the same in every interface.

use crate::error::InvalidRequest;
use fen_book::{Amount, Transfer, TransferFlags};

/// Returns the amount of a transfer whose request omits it, or `None` if the request must be rejected. A post pays the
/// whole reservation, and a void releases it.
pub fn omitted_amount(flags: TransferFlags) -> Option<Amount> {
    if flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
        Some(Amount::MAX)
    } else {
        flags.contains(TransferFlags::VOID_PENDING_TRANSFER).then_some(Amount::ZERO)
    }
}

/// Checks that no transfer posts a reservation with the amount zero. That is the amount of `Transfer::default()`, so it
/// cannot be told from an omitted one, and it would release the reservation without paying.
///
/// # Errors
/// Returns [`InvalidRequest::PostWithoutAmount`] for the first such transfer.
pub fn require_post_amounts(transfers: &[Transfer]) -> Result<(), InvalidRequest> {
    let lacks_amount =
        |post: &Transfer| post.flags.contains(TransferFlags::POST_PENDING_TRANSFER) && post.amount.is_zero();
    transfers
        .iter()
        .position(lacks_amount)
        .map_or(Ok(()), |index| Err(InvalidRequest::PostWithoutAmount(index)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Ledger, LedgerError, Timestamp};

    #[test]
    fn post_with_the_default_amount_is_rejected() {
        let ledger = Ledger::in_memory(Timestamp::new(1));
        let post = Transfer { flags: TransferFlags::POST_PENDING_TRANSFER, ..Transfer::default() };
        let in_full = Transfer { amount: Amount::MAX, ..post };
        let error = ledger.create_transfers(&[in_full, post]).unwrap_err();
        assert!(matches!(error, LedgerError::Invalid(InvalidRequest::PostWithoutAmount(1))), "{error}");
        assert!(ledger.create_transfers_with_balances(&[post]).is_err());
        assert!(ledger.create_transfers(&[in_full]).is_ok());
    }
}
