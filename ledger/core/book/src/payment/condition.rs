//! Conditions on an account, without which a payment is not posted.
//!
//! Each bound of a condition is a [head](super::mark) that debits the account, with the bound in `user_data_128`. The book
//! checks it when it plans the payment's chain, so nothing can come between the check and the posting.

use super::mark::{Mark, Role};
use crate::account::Account;
use crate::quantity::{AccountId, Amount};
use crate::transfer::Transfer;
use sha2::{Digest as _, Sha256};
use zerocopy::IntoBytes as _;

/// The number of the head with a condition's first bound. It is above those of all steps.
const FIRST_HEAD_NUMBER: u8 = 200;

/// What must be true of an account before a payment. A bound that is `None` is not checked.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Condition {
    /// The account. Zero stands for the first payer's.
    pub account_id: AccountId,
    /// The lowest balance: posted credits less posted debits.
    pub balance_min: Option<i128>,
    /// The highest balance.
    pub balance_max: Option<i128>,
    /// The lowest available balance: the balance less reserved debits.
    pub available_min: Option<i128>,
    /// The highest available balance.
    pub available_max: Option<i128>,
    /// The account's [version](Account::version).
    pub version: Option<u64>,
}

impl Condition {
    /// Returns the number and `user_data_128` of each bound's head.
    pub fn heads(&self) -> impl Iterator<Item = (u8, u128)> + use<> {
        let version = self.version.map(i128::from);
        let bounds = [self.balance_min, self.balance_max, self.available_min, self.available_max, version];
        bounds
            .into_iter()
            .zip(FIRST_HEAD_NUMBER..)
            .filter_map(|(bound, number)| Some((number, bound?.cast_unsigned())))
    }
}

impl Account {
    /// Returns a number that changes with every amount that is posted, reserved or released. It is a hash of the four
    /// balances, below 2^53, so it has no order.
    pub fn version(&self) -> u64 {
        let digest = Sha256::digest(self.balances().as_bytes());
        digest.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes) >> 11)
    }
}

/// Returns whether a transfer is a bound of a condition.
#[inline]
pub fn is_condition(transfer: &Transfer) -> bool {
    Mark::of(transfer).is_some_and(|mark| mark.role == Role::Condition)
}

/// Returns whether a transfer is a bound that an account violates.
pub fn is_violated(transfer: &Transfer, account: &Account) -> bool {
    let Some(mark) = Mark::of(transfer).filter(|mark| mark.role == Role::Condition) else { return false };
    let (bound, credits) = (transfer.user_data_128.cast_signed(), account.credits_posted.get());
    // A difference that no `i128` holds is beyond every bound.
    let compare = |debits: Amount| {
        credits.checked_signed_diff(debits.get()).map_or(credits.cmp(&debits.get()), |net| net.cmp(&bound))
    };
    let (balance, available) = (
        compare(account.debits_posted),
        compare(account.debits_posted.saturating_add(account.debits_pending)),
    );
    let is_met = [balance.is_ge(), balance.is_le(), available.is_ge(), available.is_le()];
    let position = usize::from(mark.index.wrapping_sub(FIRST_HEAD_NUMBER));
    !is_met.get(position).copied().unwrap_or_else(|| i128::from(account.version()) == bound)
}
