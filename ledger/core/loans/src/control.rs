//! A product's control accounts: the general ledger balances of its loans.
//!
//! The upper half of their ids is all ones, so every shard stores its own part under the same id. The lower
//! half holds the product (56 bits) and the role (8 bits). A product id that needs more than 55 bits is
//! hashed into the remaining range.

use crate::money::Money;
use crate::product::FUNDERS_MAX;
use core::ops::{Index, IndexMut};
use fen_primitives::bank_ids::LOW_64_BITS_MASK;
use fen_primitives::quantity::{AccountId, AccountSlot, ProductNumber};
use fen_terms::named;
use sha2::{Digest, Sha256};

named! {
    /// The purpose of a control account. The number is part of the account's id and is its index in a
    /// [`Position`].
    Role {
        /// Asset: the bank's own share of the principal that is lent and not written off.
        Principal = 0, "principal";
        /// Asset: interest billed and unpaid.
        InterestReceivable = 1, "interest_receivable";
        /// Asset: fees charged and unpaid.
        FeeReceivable = 2, "fee_receivable";
        /// Asset: penalties charged and unpaid.
        PenaltyReceivable = 3, "penalty_receivable";
        /// Income from interest.
        InterestIncome = 4, "interest_income";
        /// Income from fees.
        FeeIncome = 5, "fee_income";
        /// Income from penalties.
        PenaltyIncome = 6, "penalty_income";
        /// Income that is suspended because the loan is in non-accrual.
        Suspense = 7, "suspense";
        /// Expense: amounts waived.
        Waived = 8, "waived";
        /// Expense: amounts written off or charged off.
        WrittenOff = 9, "written_off";
        /// Income: recoveries after a write-off or charge-off.
        Recovery = 10, "recovery";
        /// Liability: overpayments by borrowers.
        Overpaid = 11, "overpaid";
        /// Expense: provisions made.
        ProvisionExpense = 12, "provision_expense";
        /// Allowance: provisions made.
        Provision = 13, "provision";
        /// Amounts owed by and to the buyers of loans.
        Sold = 14, "sold";
        /// Funds in transit.
        Clearing = 15, "clearing";
        /// The amount owed to a funder (credit) or at risk for it (debit). Each funder has its own account.
        Funder0 = 16, "funder_payable_0";
        /// The second funder.
        Funder1 = 17, "funder_payable_1";
        /// The third funder.
        Funder2 = 18, "funder_payable_2";
        /// The fourth funder.
        Funder3 = 19, "funder_payable_3";
        /// The fifth funder.
        Funder4 = 20, "funder_payable_4";
        /// The sixth funder.
        Funder5 = 21, "funder_payable_5";
        /// The seventh funder.
        Funder6 = 22, "funder_payable_6";
        /// The eighth funder.
        Funder7 = 23, "funder_payable_7";
        /// Asset: the part of interest billed to the subsidy provider.
        SubsidyReceivable = 24, "subsidy_receivable";
        /// Asset: the part of losses billed to the compensating party.
        CompensationReceivable = 25, "compensation_receivable";
        /// Asset: interest accrued by the end of the last closed business date and not billed yet, less
        /// interest billed or paid in advance, for all loans of the product.
        InterestAccrued = 26, "interest_accrued";
    }
}

/// Number of roles.
pub const ROLES: usize = 27;

const _: () = assert!(Role::ALL.len() == ROLES && ROLES == 19 + FUNDERS_MAX, "each funder has an account");

impl Role {
    /// Returns the role of the funder at an index in the product's list.
    #[inline]
    pub fn funder(index: usize) -> Option<Self> {
        if index < FUNDERS_MAX { Self::ALL.get(index.checked_add(16)?).copied() } else { None }
    }
}

/// Returns the part of a control account's id that identifies its product.
pub fn product_bits_from_product_id(product: ProductNumber) -> u64 {
    const HASHED_PRODUCT_ID_BIT: u64 = 1 << 55;
    match u64::try_from(product.get()) {
        Ok(small) if small < HASHED_PRODUCT_ID_BIT => small,
        Ok(_) | Err(_) => {
            let digest = Sha256::digest(product.get().to_le_bytes());
            let mut first = [0; 8];
            first.copy_from_slice(&digest[..8]);
            HASHED_PRODUCT_ID_BIT | (u64::from_le_bytes(first) & (HASHED_PRODUCT_ID_BIT - 1))
        }
    }
}

/// Returns the id of a product's control account for a role.
#[inline]
pub fn control_account(product: ProductNumber, role: Role) -> AccountId {
    let lower = (product_bits_from_product_id(product) << 8) | u64::from(role.number());
    AccountId::new(LOW_64_BITS_MASK << 64 | u128::from(lower))
}

/// Returns the product bits of an id that has the format of a control account, whether or not that product
/// exists.
#[inline]
pub fn product_bits_from_account_id(account: AccountId) -> Option<u64> {
    let id = account.get();
    if id >> 64 != LOW_64_BITS_MASK {
        return None;
    }
    let lower = u64::try_from(id & LOW_64_BITS_MASK).ok()?;
    let role = usize::try_from(lower & 0xff).ok()?;
    (role < ROLES).then_some(lower >> 8)
}

/// Returns the product and role of a control account that holds the balance with an external party: a funder,
/// a subsidy provider, a compensating party or a buyer of loans. Such balances are settled by payments.
#[inline]
pub fn counterparty_product_and_role(account: AccountId) -> Option<(u64, Role)> {
    let product = product_bits_from_account_id(account)?;
    let role = Role::ALL.get(usize::try_from(account.get() & 0xff).ok()?)?;
    let is_counterparty_role = matches!(
        role,
        Role::Funder0
            | Role::Funder1
            | Role::Funder2
            | Role::Funder3
            | Role::Funder4
            | Role::Funder5
            | Role::Funder6
            | Role::Funder7
            | Role::SubsidyReceivable
            | Role::CompensationReceivable
            | Role::Sold
    );
    is_counterparty_role.then_some((product, *role))
}

/// The balance of one loan, or of all loans of a product, in each control account. Debits are positive and
/// credits negative.
#[derive(Clone, Copy, Debug)]
pub struct Position {
    balance_by_role: [Money; ROLES],
    /// One bit for each role that may be non-zero. A loan touches only a few roles, and only those are read.
    nonzero_role_bits: u32,
}

const _: () = assert!(ROLES <= 32, "each role has a bit");

impl Default for Position {
    #[inline]
    fn default() -> Self {
        Self { balance_by_role: [Money::ZERO; ROLES], nonzero_role_bits: 0 }
    }
}

impl PartialEq for Position {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.balance_by_role == other.balance_by_role
    }
}

impl Eq for Position {}

impl Index<Role> for Position {
    type Output = Money;
    #[inline]
    fn index(&self, role: Role) -> &Money {
        &self.balance_by_role[usize::from(role.number())]
    }
}

impl IndexMut<Role> for Position {
    #[inline]
    fn index_mut(&mut self, role: Role) -> &mut Money {
        self.nonzero_role_bits |= 1 << role.number();
        &mut self.balance_by_role[usize::from(role.number())]
    }
}

/// Returns the roles in a bit set, in order.
fn roles_from_bits(mut bits: u32) -> impl Iterator<Item = Role> {
    core::iter::from_fn(move || {
        let role = Role::ALL.get(usize::try_from(bits.trailing_zeros()).ok()?)?;
        bits &= bits.wrapping_sub(1);
        Some(*role)
    })
}

impl Position {
    /// Returns the change that must be posted to get from an earlier position to this one.
    #[must_use]
    #[inline]
    pub fn since(&self, earlier: &Self) -> Self {
        let mut change = *self;
        for role in roles_from_bits(earlier.nonzero_role_bits) {
            change[role] -= earlier[role];
        }
        change
    }

    /// Adds another position, role by role.
    #[inline]
    pub fn add(&mut self, other: &Self) {
        for role in roles_from_bits(other.nonzero_role_bits) {
            self[role] += other[role];
        }
    }

    /// Returns the sum of all roles, which is the negated amount paid out to external accounts.
    #[inline]
    pub fn sum(&self) -> Money {
        roles_from_bits(self.nonzero_role_bits).map(|role| self[role]).sum()
    }
}

/// The slots of a product's control accounts, by role.
pub type ControlAccountSlots = [AccountSlot; ROLES];

/// One transfer to be posted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransferLeg {
    /// The debited account.
    pub debit: AccountSlot,
    /// The credited account.
    pub credit: AccountSlot,
    /// The amount, always positive.
    pub amount: Money,
}

impl TransferLeg {
    /// Returns the transfer of an amount from one account to another, which runs the other way if the amount is negative.
    pub fn signed(from: AccountSlot, to: AccountSlot, amount: Money) -> Self {
        let (debit, credit) = if amount.is_positive() { (from, to) } else { (to, from) };
        Self { debit, credit, amount: amount.max(-amount) }
    }
}

/// Roles that are conventionally booked against each other: a provision against its expense, and accrued
/// interest against income.
pub(crate) const CONTRA_ROLE_PAIRS: [(Role, Role); 2] =
    [(Role::InterestIncome, Role::InterestAccrued), (Role::ProvisionExpense, Role::Provision)];

/// The role pairs from behaviour version 5 on. They also book income against suspense when the income is
/// suspended or released.
const ROLE_PAIRS_V5: [(Role, Role); 4] = [
    CONTRA_ROLE_PAIRS[0],
    CONTRA_ROLE_PAIRS[1],
    (Role::InterestIncome, Role::Suspense),
    (Role::PenaltyIncome, Role::Suspense),
];

/// Writes the transfers that effect a change, deterministically, so that every replica posts equal changes
/// identically. Offsetting changes in a pair of roles get a transfer of their own. Those transfers come last,
/// after the remaining amounts, which are matched in role order.
///
/// # Panics
/// Panics if debits and credits differ.
#[inline]
pub fn write_legs_for_change(
    slots: &ControlAccountSlots,
    change: &Position,
    external: Option<(AccountSlot, Money)>,
    legs: &mut Vec<TransferLeg>,
) {
    write_legs_with_role_pairs(ROLE_PAIRS_V5, slots, change, external, legs);
}

pub(crate) fn write_legs_with_role_pairs<const COUNT: usize>(
    pairs: [(Role, Role); COUNT],
    slots: &ControlAccountSlots,
    change: &Position,
    external: Option<(AccountSlot, Money)>,
    legs: &mut Vec<TransferLeg>,
) {
    let mut rest = *change;
    let pairs = pairs.map(|(one, other)| {
        let (first, second) = (rest[one], rest[other]);
        let amount = first.max(-first).min(second.max(-second));
        if amount.is_zero() || first.is_positive() == second.is_positive() {
            return None;
        }
        let (debited, credited) = if first.is_positive() { (one, other) } else { (other, one) };
        rest[debited] -= amount;
        rest[credited] += amount;
        let slot = |role: Role| slots[usize::from(role.number())];
        Some(TransferLeg { debit: slot(debited), credit: slot(credited), amount })
    });
    match_legs_in_role_order(slots, &rest, external, legs);
    legs.extend(pairs.into_iter().flatten());
}

/// Writes the transfers that effect a change by matching debits with credits in role order, starting with the
/// external account.
///
/// # Panics
/// Panics if debits and credits differ, which means that the change was miscalculated.
pub(crate) fn match_legs_in_role_order(
    slots: &ControlAccountSlots,
    change: &Position,
    external: Option<(AccountSlot, Money)>,
    legs: &mut Vec<TransferLeg>,
) {
    let external_amount = external.map_or(Money::ZERO, |(_, money)| money);
    assert!((change.sum() + external_amount).is_zero(), "a loan's postings must balance");
    legs.clear();
    let sides = || {
        let of_role = |role: Role| (slots[usize::from(role.number())], change[role]);
        let sides = external.into_iter().chain(roles_from_bits(change.nonzero_role_bits).map(of_role));
        sides.filter(|(_, money)| !money.is_zero())
    };
    let mut debits = sides().filter(|(_, money)| money.is_positive());
    let mut credits = sides().filter(|(_, money)| !money.is_positive());
    let (mut debit, mut credit) = (debits.next(), credits.next());
    while let (Some((debited, debit_left)), Some((credited, credit_left))) = (debit, credit) {
        let amount = debit_left.min(-credit_left);
        legs.push(TransferLeg { debit: debited, credit: credited, amount });
        let (debit_left, credit_left) = (debit_left - amount, credit_left + amount);
        debit = if debit_left.is_zero() { debits.next() } else { Some((debited, debit_left)) };
        credit = if credit_left.is_zero() { credits.next() } else { Some((credited, credit_left)) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_primitives::quantity::ProductNumber;

    #[test]
    fn control_account_ids_distinguish_products_and_roles() {
        let principal = control_account(ProductNumber(7), Role::Principal).get();
        assert_eq!(principal >> 64, u128::from(u64::MAX));
        assert_eq!(control_account(ProductNumber(7), Role::InterestReceivable).get(), principal + 1);
        assert_ne!(
            product_bits_from_product_id(ProductNumber(u128::MAX - 1)),
            product_bits_from_product_id(ProductNumber(u128::MAX - 2))
        );
        assert_eq!(
            product_bits_from_product_id(ProductNumber(u128::MAX - 1)) >> 55,
            1,
            "hashed ids do not collide with plain ids"
        );
        for (index, role) in Role::ALL.iter().enumerate() {
            assert_eq!(usize::from(role.number()), index);
            for product in [1, 7, u128::MAX - 1] {
                assert_eq!(
                    product_bits_from_account_id(control_account(ProductNumber(product), *role)),
                    Some(product_bits_from_product_id(ProductNumber(product)))
                );
            }
        }
    }

    #[test]
    fn change_is_posted_in_fewest_transfers() {
        let mut change = Position::default();
        change[Role::Principal] = Money::new(-90);
        change[Role::InterestReceivable] = Money::new(-10);
        let borrower = AccountSlot::new(100);
        let slots = core::array::from_fn(|role| AccountSlot::new(u32::try_from(role).unwrap()));
        let mut pairs = Vec::new();
        write_legs_for_change(&slots, &change, Some((borrower, Money::new(100))), &mut pairs);
        let actual: Vec<(u32, i128)> = pairs.iter().map(|leg| (leg.credit.get(), leg.amount.get())).collect();
        assert_eq!(actual, [(0, 90), (1, 10)]);
        assert!(pairs.iter().all(|leg| leg.debit == borrower));
    }

    #[test]
    fn suspended_interest_is_released_as_income() {
        let mut change = Position::default();
        for (role, amount) in [
            (Role::Principal, -900),
            (Role::InterestReceivable, -30),
            (Role::InterestIncome, -30),
            (Role::Suspense, 30),
            (Role::WrittenOff, 930),
        ] {
            change[role] = Money::new(amount);
        }
        let slots = core::array::from_fn(|role| AccountSlot::new(u32::try_from(role).unwrap()));
        let mut pairs = Vec::new();
        write_legs_for_change(&slots, &change, None, &mut pairs);
        let role = |slot: AccountSlot| Role::ALL[usize::try_from(slot.get()).unwrap()];
        let actual = pairs.iter().map(|leg| (role(leg.debit), role(leg.credit), leg.amount.get()));
        assert_eq!(
            actual.collect::<Vec<_>>(),
            [
                (Role::WrittenOff, Role::Principal, 900),
                (Role::WrittenOff, Role::InterestReceivable, 30),
                (Role::Suspense, Role::InterestIncome, 30),
            ]
        );
    }

    #[test]
    fn write_off_is_posted_as_conventional_entries() {
        let mut change = Position::default();
        for (role, amount) in [
            (Role::Principal, -2_763_454),
            (Role::InterestIncome, 10_697),
            (Role::WrittenOff, 2_763_454),
            (Role::ProvisionExpense, -41_452),
            (Role::Provision, 41_452),
            (Role::InterestAccrued, -10_697),
        ] {
            change[role] = Money::new(amount);
        }
        let slots = core::array::from_fn(|role| AccountSlot::new(u32::try_from(role).unwrap()));
        let mut pairs = Vec::new();
        write_legs_for_change(&slots, &change, None, &mut pairs);
        let role = |slot: AccountSlot| Role::ALL[usize::try_from(slot.get()).unwrap()];
        let actual = pairs.iter().map(|leg| (role(leg.debit), role(leg.credit), leg.amount.get()));
        assert_eq!(
            actual.collect::<Vec<_>>(),
            [
                (Role::WrittenOff, Role::Principal, 2_763_454),
                (Role::InterestIncome, Role::InterestAccrued, 10_697),
                (Role::Provision, Role::ProvisionExpense, 41_452),
            ]
        );
    }
}
