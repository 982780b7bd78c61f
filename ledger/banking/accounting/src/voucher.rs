//! Manual journal vouchers: several debit and credit lines that are posted atomically under one id.
//!
//! A voucher is a linked chain of ordinary transfers, its legs, which pair the debits with the credits in
//! order. The main leg has the voucher's id, and the ids of the others are derived from it. Every leg carries
//! a checksum of the lines and the narrative, so a retry with different content is rejected.
//!
//! A leg between two of the bank's own accounts is routed by its id. The main leg is therefore the first one with a
//! customer's account, if there is one, and the id of any other leg without a customer routes it to the same slot.
//!
//! **Limits.** The narrative is free text that may name people, so it is stored in the customer file like the
//! purpose of a payment.

use crate::internal::{account_in_slot_of, colocated_transfer_id, customer_account};
use crate::sum::PostingSide;
use fen_book::home::is_between_bank_accounts;
use fen_book::reversal::reversal_id_after_rejections;
use fen_book::voucher::{VOUCHER_CODE, VOUCHER_USER_DATA_MARKER};
use fen_book::{AccountId, Amount, Code, LedgerCode, Transfer, TransferFlags, TransferId};
use fen_payments::ids::FileIds;
use std::collections::BTreeSet;

/// The maximum number of lines.
pub const LINES_MAX: usize = 100;

/// The maximum length of a narrative, in characters.
pub const NARRATIVE_CHARS_MAX: usize = 140;

/// One line of a voucher.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoucherLine {
    /// The account.
    pub account: AccountId,
    /// Whether the account is debited or credited.
    pub side: PostingSide,
    /// The amount, in minor units.
    pub amount: u128,
}

/// A journal voucher.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Voucher {
    /// The idempotency key.
    pub id: u128,
    /// The currency of all lines.
    pub ledger: u32,
    /// The lines. An account has at most one.
    pub lines: Vec<VoucherLine>,
    /// The reason for the entry.
    pub narrative: String,
}

/// The reason why a voucher is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VoucherError {
    /// The narrative is empty or too long.
    InvalidNarrativeLength,
    /// There are fewer than two lines, or more than [`LINES_MAX`].
    InvalidLineCount,
    /// The amount of the line at this index is zero.
    ZeroAmount(usize),
    /// The account of the line at this index has an earlier line.
    RepeatedAccount(usize),
    /// The debits do not equal the credits.
    Unbalanced,
}

impl VoucherError {
    /// Returns the invalid field and the reason.
    pub fn field_and_reason(self) -> (String, String) {
        match self {
            Self::InvalidNarrativeLength => {
                ("narrative".into(), format!("must be 1 to {NARRATIVE_CHARS_MAX} characters"))
            }
            Self::InvalidLineCount => ("lines".into(), format!("must be 2 to {LINES_MAX} lines")),
            Self::ZeroAmount(index) => {
                (format!("lines[{index}]"), "the amount must be greater than 0".into())
            }
            Self::RepeatedAccount(index) => {
                (format!("lines[{index}]"), "the account has another line".into())
            }
            Self::Unbalanced => ("lines".into(), "the debits must equal the credits".into()),
        }
    }
}

/// Returns the total of the lines on one side.
pub fn side_total(lines: &[VoucherLine], side: PostingSide) -> u128 {
    lines.iter().filter(|line| line.side == side).fold(0, |sum, line| sum.saturating_add(line.amount))
}

/// Returns the id of a further leg with a customer's account. Legs are numbered from 1.
fn customer_leg_id(main_leg: &Transfer, number: usize) -> TransferId {
    TransferId::new(FileIds::derive_id(main_leg.id.get(), &format!("voucher leg {number}")))
}

/// Returns the id of a further leg between two of the bank's own accounts.
fn bank_leg_id(main_leg: &Transfer, number: usize) -> TransferId {
    let name = format!("voucher leg {number}");
    colocated_transfer_id(account_in_slot_of(main_leg), &[name.as_bytes(), &main_leg.id.get().to_le_bytes()])
}

/// Returns the ids that a voucher's legs other than the main leg can have.
pub fn further_leg_ids(main_leg: &Transfer) -> Vec<TransferId> {
    (1..LINES_MAX)
        .flat_map(|number| [customer_leg_id(main_leg, number), bank_leg_id(main_leg, number)])
        .collect()
}

/// Chooses the main leg among legs that all have the voucher's id, and derives the ids of the others.
fn assign_leg_ids(legs: &mut [Transfer]) {
    let main_index = legs.iter().position(|leg| !is_between_bank_accounts(leg)).unwrap_or(0);
    let Some(main_leg) = legs.get(main_index).copied() else { return };
    for (index, leg) in legs.iter_mut().enumerate().filter(|(index, _)| *index != main_index) {
        let number = index.saturating_add(1);
        leg.id = if is_between_bank_accounts(leg) {
            bank_leg_id(&main_leg, number)
        } else {
            customer_leg_id(&main_leg, number)
        };
    }
}

/// Links all transfers but the last to the next.
fn link_transfers(mut transfers: Vec<Transfer>) -> Vec<Transfer> {
    for transfer in transfers.iter_mut().rev().skip(1) {
        transfer.flags = TransferFlags::LINKED;
    }
    transfers
}

/// Returns the chain that reverses a voucher's legs, last leg first. A rejected chain uses up only the id of
/// the transfer that caused it, so `rejected_attempts` has a count for each transfer of the new chain.
///
/// A cluster routes the reversal of a payment between the bank's own accounts to the shard that posted it, but a split
/// can move the customer away from there. If the main leg has a customer, such a leg is therefore undone by an ordinary
/// transfer in the customer's slot. It is linked to the main leg's reversal, which succeeds only once.
pub fn build_reversal_chain(legs: &[Transfer], rejected_attempts: &[u64]) -> Vec<Transfer> {
    let customer = legs.iter().find(|leg| leg.id.get() == leg.user_data_128).and_then(customer_account);
    let reversal_id = |leg: &Transfer, rejected_attempts: u64| {
        let id = reversal_id_after_rejections(leg.id, rejected_attempts);
        let followed_account = customer.filter(|_| is_between_bank_accounts(leg));
        followed_account.map_or(id, |account| {
            colocated_transfer_id(account, &[b"voucher reversal", &id.get().to_le_bytes()])
        })
    };
    let reverse = |(leg, &rejected_attempts): (&Transfer, &u64)| Transfer {
        id: reversal_id(leg, rejected_attempts),
        debit_account_id: leg.credit_account_id,
        credit_account_id: leg.debit_account_id,
        amount: leg.amount,
        user_data_128: leg.id.get(),
        user_data_64: rejected_attempts,
        user_data_32: VOUCHER_USER_DATA_MARKER,
        ledger: leg.ledger,
        code: leg.code,
        ..Transfer::default()
    };
    link_transfers(legs.iter().rev().zip(rejected_attempts).map(reverse).collect())
}

/// Returns the lines that legs add up to: the debits, then the credits.
pub fn lines_from_legs(legs: &[Transfer]) -> Vec<VoucherLine> {
    let mut lines: Vec<VoucherLine> = Vec::new();
    for side in [PostingSide::Debit, PostingSide::Credit] {
        for leg in legs {
            let account =
                if side == PostingSide::Debit { leg.debit_account_id } else { leg.credit_account_id };
            match lines.iter_mut().find(|line| (line.account, line.side) == (account, side)) {
                Some(line) => line.amount = line.amount.saturating_add(leg.amount.get()),
                None => lines.push(VoucherLine { account, side, amount: leg.amount.get() }),
            }
        }
    }
    lines
}

impl Voucher {
    fn lines_on_side(&self, side: PostingSide) -> impl Iterator<Item = VoucherLine> + '_ {
        self.lines.iter().copied().filter(move |line| line.side == side)
    }

    fn validate(&self) -> Result<(), VoucherError> {
        if self.narrative.trim().is_empty() || self.narrative.chars().count() > NARRATIVE_CHARS_MAX {
            return Err(VoucherError::InvalidNarrativeLength);
        }
        if !(2..=LINES_MAX).contains(&self.lines.len()) {
            return Err(VoucherError::InvalidLineCount);
        }
        let mut accounts = BTreeSet::new();
        for (index, line) in self.lines.iter().enumerate() {
            if line.amount == 0 {
                return Err(VoucherError::ZeroAmount(index));
            }
            if !accounts.insert(line.account) {
                return Err(VoucherError::RepeatedAccount(index));
            }
        }
        let total =
            |side| self.lines_on_side(side).try_fold(0_u128, |sum, line| sum.checked_add(line.amount));
        let (debits, credits) = (total(PostingSide::Debit), total(PostingSide::Credit));
        if debits.is_some() && debits == credits { Ok(()) } else { Err(VoucherError::Unbalanced) }
    }

    /// Returns the checksum of the lines and the narrative, which every leg has in `user_data_64`.
    pub fn checksum(&self) -> u64 {
        let text = |side| {
            let lines =
                self.lines_on_side(side).map(|line| format!("{} {}", line.account.get(), line.amount));
            lines.collect::<Vec<_>>().join(",")
        };
        let content = [text(PostingSide::Debit), text(PostingSide::Credit), self.narrative.clone()].join(";");
        u64::try_from(FileIds::derive_id(self.id, &content) >> 64).unwrap_or_default()
    }

    /// Returns the chain that posts the voucher.
    ///
    /// # Errors
    /// Returns the first rule that the voucher violates.
    pub fn build_legs(&self) -> Result<Vec<Transfer>, VoucherError> {
        self.validate()?;
        let (mut debits, mut credits) =
            (self.lines_on_side(PostingSide::Debit), self.lines_on_side(PostingSide::Credit));
        let (mut next_debit, mut next_credit) = (debits.next(), credits.next());
        let (mut legs, checksum) = (Vec::new(), self.checksum());
        while let (Some(debit), Some(credit)) = (next_debit, next_credit) {
            let amount = debit.amount.min(credit.amount);
            legs.push(Transfer {
                id: TransferId::new(self.id),
                debit_account_id: debit.account,
                credit_account_id: credit.account,
                amount: Amount::new(amount),
                user_data_128: self.id,
                user_data_64: checksum,
                user_data_32: VOUCHER_USER_DATA_MARKER,
                ledger: LedgerCode::new(self.ledger),
                code: Code::new(VOUCHER_CODE),
                ..Transfer::default()
            });
            let rest = |line: VoucherLine| {
                (line.amount > amount)
                    .then(|| VoucherLine { amount: line.amount.saturating_sub(amount), ..line })
            };
            next_debit = rest(debit).or_else(|| debits.next());
            next_credit = rest(credit).or_else(|| credits.next());
        }
        assign_leg_ids(&mut legs);
        Ok(link_transfers(legs))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::home::slot_route;
    use fen_book::reversal::{reversed_bank_payment_id, reversed_payment_id};
    use fen_book::voucher::is_voucher;

    fn sample_voucher(debits: &[u128], credits: &[u128]) -> Voucher {
        let sides = debits
            .iter()
            .map(|amount| (PostingSide::Debit, *amount))
            .chain(credits.iter().map(|amount| (PostingSide::Credit, *amount)));
        let line = |((side, amount), account)| VoucherLine { account: AccountId::new(account), side, amount };
        Voucher {
            id: 7,
            ledger: 156,
            lines: sides.zip(1..).map(line).collect(),
            narrative: "Rent".to_owned(),
        }
    }

    #[test]
    fn legs_add_up_to_the_lines() {
        let longest = sample_voucher(&[2; 50], &[&[1_u128][..], &[2; 48], &[3]].concat());
        for voucher in [sample_voucher(&[5], &[5]), sample_voucher(&[70, 30], &[10, 60, 25, 5]), longest] {
            let legs = voucher.build_legs().unwrap();
            assert_eq!(lines_from_legs(&legs), voucher.lines);
            assert_eq!(legs[0].id.get(), voucher.id);
            let reversal = build_reversal_chain(&legs, &[0; LINES_MAX]);
            assert!(reversal.iter().rev().map(reversed_payment_id).eq(legs.iter().map(|leg| Some(leg.id))));
            for chain in [legs, reversal] {
                let (last, linked) = chain.split_last().unwrap();
                assert!(linked.iter().all(|leg| leg.flags == TransferFlags::LINKED));
                assert!(!last.flags.contains(TransferFlags::LINKED));
                assert!(chain.iter().all(is_voucher));
            }
        }
    }

    #[test]
    fn legs_between_bank_accounts_follow_the_main_leg() {
        for customer_line in [None, Some(0), Some(1), Some(2), Some(3), Some(4)] {
            let mut voucher = sample_voucher(&[70, 30], &[10, 65, 25]);
            for (index, line) in voucher.lines.iter_mut().enumerate() {
                if Some(index) != customer_line {
                    line.account = AccountId::new(u128::MAX << 64 | line.account.get());
                }
            }
            let legs = voucher.build_legs().unwrap();
            assert_eq!(lines_from_legs(&legs), voucher.lines);
            let main_leg = legs.iter().find(|leg| leg.id.get() == voucher.id).unwrap();
            let further_ids = further_leg_ids(main_leg);
            assert_eq!(legs.iter().filter(|leg| further_ids.contains(&leg.id)).count(), legs.len() - 1);
            assert!(legs.iter().all(|leg| slot_route(leg) == slot_route(main_leg)));

            let attempts = [0, 1].map(|rejected| build_reversal_chain(&legs, &[rejected; LINES_MAX]));
            let ids: BTreeSet<TransferId> = attempts.iter().flatten().map(|leg| leg.id).collect();
            assert_eq!(ids.len(), 2 * legs.len());
            for reversal in attempts {
                assert!(reversal.iter().any(|leg| reversed_payment_id(leg) == Some(main_leg.id)));
                for leg in &reversal {
                    let follows_payment = reversed_bank_payment_id(leg).is_some();
                    assert_eq!(follows_payment, customer_line.is_none());
                    assert!(follows_payment || slot_route(leg) == slot_route(main_leg));
                }
            }
        }
    }

    #[test]
    fn invalid_vouchers_are_rejected() {
        let valid = sample_voucher(&[5], &[2, 3]);
        let mut repeated = valid.clone();
        repeated.lines[2].account = repeated.lines[0].account;
        let cases = [
            (Voucher { narrative: " ".to_owned(), ..valid.clone() }, VoucherError::InvalidNarrativeLength),
            (sample_voucher(&[5], &[]), VoucherError::InvalidLineCount),
            (sample_voucher(&[5, 0], &[5]), VoucherError::ZeroAmount(1)),
            (repeated, VoucherError::RepeatedAccount(2)),
            (sample_voucher(&[5], &[4]), VoucherError::Unbalanced),
            (sample_voucher(&[u128::MAX, 1], &[u128::MAX, 2]), VoucherError::Unbalanced),
        ];
        for (voucher, error) in cases {
            assert_eq!(voucher.build_legs(), Err(error));
        }
        assert_ne!(valid.checksum(), Voucher { narrative: "Fees".to_owned(), ..valid.clone() }.checksum());
        assert_ne!(valid.checksum(), sample_voucher(&[5], &[3, 2]).checksum());
    }
}
