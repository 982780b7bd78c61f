//! Placement of accounts and transfers: a fixed hash maps each customer to a slot. The cluster directory maps
//! slots to shards. A standalone ledger never needs that mapping.
//!
//! The upper 64 bits of an account id identify the customer. If they are zero, the whole id does. All
//! accounts of a customer share one slot. Ids whose upper half is all ones are the bank's control accounts.
//! Every shard holds its own part of each, so a transfer between a customer and the bank never crosses
//! shards.

use crate::quantity::AccountId;
use crate::transfer::{Transfer, TransferFlags};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The number of slots over which customers are spread. Must never change.
pub const SLOTS: u16 = 4_096;

/// A hash partition of the customers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Slot(u16);

impl Slot {
    /// Returns the slot number, which is less than [`SLOTS`].
    pub fn number(self) -> u16 {
        self.0
    }

    /// Returns the slot with this number, if there is one.
    #[inline]
    pub fn from_number(number: u16) -> Option<Self> {
        (number < SLOTS).then_some(Self(number))
    }

    /// Returns a customer's slot: the upper twelve bits of a fixed hash of all 64. The hash is the
    /// `SplitMix64` finalizer, a bijection, with the constants of Stafford's variant 13.
    fn of_customer(customer: u64) -> Self {
        let mut hash = customer;
        hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        hash ^= hash >> 31;
        Self(u16::try_from(hash >> 52).expect("twelve bits fit in a u16"))
    }
}

/// A set of slots, such as those that a shard serves.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct Slots([u64; 64]);

const _: () = assert!(size_of::<Slots>() * 8 == 4_096, "one bit per slot");

impl Slots {
    /// The empty set.
    pub const NONE: Self = Self([0; 64]);

    fn word_index_and_mask(slot: u16) -> (usize, u64) {
        (usize::from(slot / 64), 1 << (slot % 64))
    }

    /// Adds a slot. Out-of-range numbers are ignored.
    pub fn add(&mut self, slot: u16) {
        let (word, bit) = Self::word_index_and_mask(slot);
        if let Some(word) = self.0.get_mut(word) {
            *word |= bit;
        }
    }

    /// Returns whether the set contains a slot.
    pub fn has(&self, slot: Slot) -> bool {
        let (word, bit) = Self::word_index_and_mask(slot.0);
        self.0.get(word).is_some_and(|word| word & bit != 0)
    }

    /// Returns the union.
    #[must_use]
    pub fn with(&self, others: &Self) -> Self {
        let mut all = *self;
        all.0.iter_mut().zip(others.0).for_each(|(word, other)| *word |= other);
        all
    }

    /// Returns the difference.
    #[must_use]
    pub fn without(&self, others: &Self) -> Self {
        let mut rest = *self;
        rest.0.iter_mut().zip(others.0).for_each(|(word, other)| *word &= !other);
        rest
    }

    /// Returns whether a customer account is in one of the slots. The bank's own accounts are in none.
    pub fn contains_account(&self, account: AccountId) -> bool {
        matches!(home(account), Home::Slot(slot) if self.has(slot))
    }

    /// Returns whether one of the slots owns a pending transfer and so decides its outcome.
    pub fn owns_pending_transfer(&self, pending: &Transfer) -> bool {
        owning_slot(pending).is_some_and(|slot| self.has(slot))
    }
}

/// A book's role in a shard split.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShardSplitSide {
    /// The original shard, which keeps the remaining customers and the bank's own accounts.
    Parent,
    /// The new shard, which takes over the customers that move.
    Child,
}

/// Returns the slot that owns a pending transfer: the payer's, or the payee's if the bank pays.
pub fn owning_slot(pending: &Transfer) -> Option<Slot> {
    match slot_route(pending) {
        SlotRoute::Within(slot) | SlotRoute::Between(slot, _) => Some(slot),
        SlotRoute::WithPending => None,
    }
}

/// The placement of an account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Home {
    /// The account is in its customer's slot.
    Slot(Slot),
    /// The account is partitioned across all shards.
    Everywhere,
    /// The account is unspecified: a post or void inherits it from its pending transfer.
    Inherited,
}

impl Home {
    /// Returns the slot of a customer's account, and `None` for any other account.
    #[inline]
    pub fn slot(self) -> Option<Slot> {
        match self {
            Self::Slot(slot) => Some(slot),
            Self::Everywhere | Self::Inherited => None,
        }
    }
}

/// Returns the placement of the account with this id.
#[inline]
pub fn home(account: AccountId) -> Home {
    let id = account.get();
    let (upper, lower) = ((id >> 64) & u128::from(u64::MAX), id & u128::from(u64::MAX));
    let word = |half: u128| u64::try_from(half).expect("half of 128 bits is 64");
    match (word(upper), word(lower)) {
        (0, 0) => Home::Inherited,
        (u64::MAX, _) => Home::Everywhere,
        (0, customer) | (customer, _) => Home::Slot(Slot::of_customer(customer)),
    }
}

/// Returns whether both accounts of a transfer are the bank's own, which every shard has a part of.
pub fn is_between_bank_accounts(transfer: &Transfer) -> bool {
    home(transfer.debit_account_id) == Home::Everywhere
        && home(transfer.credit_account_id) == Home::Everywhere
}

/// The slot that a transfer is routed to, or both slots if its accounts differ.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SlotRoute {
    /// Both accounts are in this slot, or one of them is the local part of a bank account.
    Within(Slot),
    /// The transfer is between two customers, whose slots may be on different shards.
    Between(Slot, Slot),
    /// The transfer resolves a pending transfer without naming an account, so it follows the pending transfer.
    WithPending,
}

/// Returns the hash slots that a transfer is routed to, which determine the shards that execute it. The
/// reversal of a payment between the bank's own accounts is an exception: it follows the payment.
pub fn slot_route(transfer: &Transfer) -> SlotRoute {
    let resolving_flags = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
    if transfer.flags.intersects(resolving_flags) {
        // A post or void is routed to its pending transfer's slot: the payer's, or the payee's if the bank
        // pays. If neither account determines the slot, it must be looked up.
        return match (home(transfer.debit_account_id), home(transfer.credit_account_id)) {
            (Home::Slot(payer), _) => SlotRoute::Within(payer),
            (Home::Everywhere, Home::Slot(payee)) => SlotRoute::Within(payee),
            (Home::Everywhere | Home::Inherited, _) => SlotRoute::WithPending,
        };
    }
    match (home(transfer.debit_account_id), home(transfer.credit_account_id)) {
        (Home::Slot(debit), Home::Slot(credit)) if debit != credit => SlotRoute::Between(debit, credit),
        (Home::Slot(slot), _) | (_, Home::Slot(slot)) => SlotRoute::Within(slot),
        // Between two of the bank's own accounts, any shard works as long as the choice is deterministic.
        (Home::Everywhere | Home::Inherited, Home::Everywhere | Home::Inherited) => {
            let id = transfer.id.get();
            let folded = (id >> 64) ^ (id & u128::from(u64::MAX));
            SlotRoute::Within(Slot::of_customer(u64::try_from(folded).expect("half of 128 bits is 64")))
        }
    }
}

/// The bits of a transfer's id that choose its home slot.
const ID_HOME_MASK: u128 = 0xfff;

/// Returns the home slot of the id of a transfer, loan event or assignment: its lowest twelve bits, combined with a hash of
/// the others. That slot's shard decides who may use the id. This function must never change.
#[inline]
pub fn transfer_id_home(id: u128) -> Slot {
    let folded = (id >> 64) ^ (id & u128::from(u64::MAX) & !ID_HOME_MASK);
    let hash = Slot::of_customer(u64::try_from(folded).expect("half of 128 bits is 64"));
    Slot(hash.0 ^ u16::try_from(id & ID_HOME_MASK).expect("twelve bits fit in a u16"))
}

/// Replaces the lowest twelve bits of a new id so that its home is the slot of `payer`. An event of that customer then needs
/// no other shard for its id. If the bank pays, pass the payee: the bank's own accounts have no slot, and change nothing.
#[inline]
pub fn id_at_home(id: u128, payer: AccountId) -> u128 {
    home(payer).slot().map_or(id, |slot| id ^ u128::from(transfer_id_home(id).0 ^ slot.0))
}

/// Returns the customer of an account: the upper half of its id, or the entire id if that half is zero.
#[inline]
pub fn customer_id_of(account: AccountId) -> u128 {
    let upper = account.get() >> 64;
    if upper == 0 { account.get() } else { upper }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quantity::TransferId;

    #[test]
    fn accounts_hash_to_slots_by_customer_and_spread_evenly() {
        let account =
            |customer: u64, number: u64| AccountId::new(u128::from(customer) << 64 | u128::from(number));
        for customer in 1..100 {
            assert_eq!(home(account(customer, 0)), home(account(customer, 77)));
            assert_eq!(
                home(account(0, customer)),
                home(account(customer, 0)),
                "a short id is its own customer"
            );
        }
        let mut counts = vec![0_u32; usize::from(SLOTS)];
        for customer in 1..=409_600 {
            let Home::Slot(slot) = home(account(customer, 0)) else {
                panic!("a customer account has a slot")
            };
            counts[usize::from(slot.number())] += 1;
        }
        assert!(counts.iter().all(|count| (50..200).contains(count)), "about 100 customers in each slot");
    }

    #[test]
    fn slot_hash_is_stable() {
        let slots: Vec<u16> =
            [1, 2, 3, u64::MAX - 1].map(|customer| Slot::of_customer(customer).number()).into();
        assert_eq!(slots, EXPECTED_SLOTS);
    }

    #[test]
    fn id_home_is_stable_and_can_be_chosen() {
        let ids = [5, 7_001, 1 << 64, 0x019b_5a3c_7e10_7abc_8def_0123_4567_89ab, u128::MAX - 1];
        assert_eq!(ids.map(|id| transfer_id_home(id).number()), [5, 1_119, 1_385, 3_364, 934]);
        for id in ids {
            let chosen = id_at_home(id, AccountId::new(2));
            assert_eq!((chosen >> 12, transfer_id_home(chosen).number()), (id >> 12, EXPECTED_SLOTS[1]));
            assert_eq!(id_at_home(id, AccountId::new(u128::MAX - 1)), id, "the bank has no slot");
        }
    }

    #[test]
    fn slot_set_membership_is_exact() {
        let mut set = Slots::NONE;
        for slot in [0, 63, 64, 4_095, 4_096] {
            set.add(slot);
        }
        let members: Vec<u16> = (0..SLOTS).filter(|slot| set.has(Slot(*slot))).collect();
        assert_eq!(members, [0, 63, 64, 4_095]);
        assert_eq!(set.without(&set), Slots::NONE);
        assert!(
            !set.contains_account(AccountId::new(u128::from(u64::MAX) << 64 | 5)),
            "the bank's own accounts are in no slot"
        );
    }

    const EXPECTED_SLOTS: [u16; 4] = [1385, 3517, 485, 3490];

    #[test]
    fn bank_accounts_never_cause_cross_shard_transfers() {
        let bank = AccountId::new(u128::from(u64::MAX) << 64 | 5);
        let anna = AccountId::new(9 << 64);
        let slot = match home(anna) {
            Home::Slot(slot) => slot,
            Home::Everywhere | Home::Inherited => panic!("Anna is a customer"),
        };
        let transfer = |debit, credit| Transfer {
            id: TransferId::new(3),
            debit_account_id: debit,
            credit_account_id: credit,
            ..Transfer::default()
        };
        assert_eq!(slot_route(&transfer(bank, anna)), SlotRoute::Within(slot));
        assert_eq!(slot_route(&transfer(anna, bank)), SlotRoute::Within(slot));
        assert!(matches!(slot_route(&transfer(bank, bank)), SlotRoute::Within(_)));
        let post = Transfer {
            flags: TransferFlags::POST_PENDING_TRANSFER,
            ..transfer(AccountId::ZERO, AccountId::ZERO)
        };
        assert_eq!(slot_route(&post), SlotRoute::WithPending);
    }
}
