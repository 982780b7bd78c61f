//! The effect of a journal record on the balances of its two accounts, derived from the record alone. Used to
//! traverse history. It matches what a plan posts (`payment/plan/mod.rs`).

use crate::account::Balances;
use crate::quantity::Amount;
use crate::transfer::TransferFlags;

/// Selects one of a record's two accounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AccountSide {
    /// The debit account.
    Debit,
    /// The credit account.
    Credit,
}

impl AccountSide {
    /// Returns the pending and posted balances for this side.
    fn pending_and_posted_mut(self, balances: &mut Balances) -> (&mut Amount, &mut Amount) {
        match self {
            Self::Debit => (&mut balances.debits_pending, &mut balances.debits_posted),
            Self::Credit => (&mut balances.credits_pending, &mut balances.credits_posted),
        }
    }
}

/// A record's effect on both accounts, each on its own side.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Movement {
    /// The amount added to the pending balance.
    pub reserved: Amount,
    /// The amount subtracted from the pending balance.
    pub released: Amount,
    /// The amount added to the posted balance.
    pub posted: Amount,
}

impl Movement {
    /// Returns the movement of a record with these flags and amount. If the record resolves a pending
    /// transfer, `reserved` is that transfer's amount.
    pub fn from_flags_and_amounts(flags: TransferFlags, amount: Amount, reserved: Amount) -> Self {
        let zero = Self::default();
        if flags.intersects(TransferFlags::BURNED.with(TransferFlags::NON_MONEY)) {
            zero
        } else if flags.intersects(TransferFlags::EXPIRY.with(TransferFlags::VOID_PENDING_TRANSFER)) {
            Self { released: reserved, ..zero }
        } else if flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
            Self { released: reserved, posted: amount, ..zero }
        } else if flags.contains(TransferFlags::PENDING) {
            Self { reserved: amount, ..zero }
        } else {
            Self { posted: amount, ..zero }
        }
    }

    /// Applies the movement to the account on `side`. Returns `false` if the balances are inconsistent with
    /// the record, as with forged data. In that case they wrap around.
    pub fn post(self, balances: &mut Balances, side: AccountSide) -> bool {
        let (pending, posted) = side.pending_and_posted_mut(balances);
        add_to_balance(pending, self.reserved)
            & subtract_from_balance(pending, self.released)
            & add_to_balance(posted, self.posted)
    }

    /// The inverse of [`Movement::post`]: restores the balances from before the record.
    pub fn revert(self, balances: &mut Balances, side: AccountSide) -> bool {
        let (pending, posted) = side.pending_and_posted_mut(balances);
        add_to_balance(pending, self.released)
            & subtract_from_balance(pending, self.reserved)
            & subtract_from_balance(posted, self.posted)
    }
}

fn add_to_balance(balance: &mut Amount, amount: Amount) -> bool {
    let (sum, wraps) = balance.get().overflowing_add(amount.get());
    *balance = Amount::new(sum);
    !wraps
}

fn subtract_from_balance(balance: &mut Amount, amount: Amount) -> bool {
    let (difference, wraps) = balance.get().overflowing_sub(amount.get());
    *balance = Amount::new(difference);
    !wraps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undo_restores_balances_after_post() {
        let amount = Amount::new;
        let before = Balances { debits_pending: amount(50), debits_posted: amount(7), ..Balances::default() };
        let round_trip = |flags: TransferFlags| {
            let movement = Movement::from_flags_and_amounts(flags, amount(20), amount(50));
            let mut balances = before;
            assert!(movement.post(&mut balances, AccountSide::Debit));
            let after = (balances.debits_pending.get(), balances.debits_posted.get());
            assert!(movement.revert(&mut balances, AccountSide::Debit));
            assert_eq!(balances, before);
            after
        };
        assert_eq!(round_trip(TransferFlags::NONE), (50, 27));
        assert_eq!(round_trip(TransferFlags::PENDING), (70, 7));
        assert_eq!(round_trip(TransferFlags::POST_PENDING_TRANSFER), (0, 27));
        assert_eq!(round_trip(TransferFlags::VOID_PENDING_TRANSFER), (0, 7));
        assert_eq!(round_trip(TransferFlags::BURNED), (50, 7));
        let expiry = Movement::from_flags_and_amounts(TransferFlags::EXPIRY, amount(51), amount(51));
        let mut balances = before;
        assert!(!expiry.post(&mut balances, AccountSide::Debit), "cannot release more than is reserved");
    }
}
