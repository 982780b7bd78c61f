//! Money within a loan: signed, in minor units, and split into the four components that a borrower can owe.
//!
//! An [`Amount`] is never negative, but a loan needs differences, for example to undo an event. [`Money`] is
//! limited to [`MONEY_MAX`] when it enters the book, which is low enough that no sum over a loan, a product
//! or a ledger can overflow. The operators are checked nevertheless: an overflow is a bug and panics.

use core::fmt;
use core::iter::Sum;
use core::ops::{Add, AddAssign, Index, IndexMut, Neg, Sub, SubAssign};
use fen_primitives::codec::{Field, FieldReader, FieldWriter};
use fen_primitives::quantity::Amount;

/// The largest amount of one loan event, in minor units: a hundred times the annual world GDP in fen.
pub const MONEY_MAX: u128 = 1_000_000_000_000_000_000;

/// A signed amount in minor units.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Money(i128);

impl Money {
    /// Zero.
    pub const ZERO: Self = Self(0);

    /// Creates an amount from minor units.
    #[inline]
    pub const fn new(minor_units: i128) -> Self {
        Self(minor_units)
    }

    /// Returns the amount in minor units.
    #[inline]
    pub const fn get(self) -> i128 {
        self.0
    }

    /// Converts minor units that are far below the type's maximum, such as [`MONEY_MAX`].
    ///
    /// # Panics
    /// Panics if the value exceeds 2^127 - 1.
    #[inline]
    pub fn from_minor(minor_units: u128) -> Self {
        Self(i128::try_from(minor_units).expect("the value fits in i128"))
    }

    /// Converts a ledger amount. Returns `None` if it exceeds [`MONEY_MAX`].
    #[inline]
    pub fn from_amount(amount: Amount) -> Option<Self> {
        if amount.get() > MONEY_MAX { None } else { i128::try_from(amount.get()).ok().map(Self) }
    }

    /// Converts to a ledger amount.
    ///
    /// # Panics
    /// Panics if the value is negative, which means that the caller swapped debit and credit.
    #[inline]
    pub fn to_amount(self) -> Amount {
        Amount::new(u128::try_from(self.0).expect("a ledger amount is never negative"))
    }

    /// Returns whether the amount may enter the book, that is, lies between zero and [`MONEY_MAX`].
    #[inline]
    pub const fn is_within_range(self) -> bool {
        self.0 >= 0 && self.0.unsigned_abs() <= MONEY_MAX
    }

    /// Returns whether the amount is zero.
    #[inline]
    pub const fn is_zero(self) -> bool {
        self.0 == 0
    }

    /// Returns whether the amount is greater than zero.
    #[inline]
    pub const fn is_positive(self) -> bool {
        self.0 > 0
    }

    /// Returns the amount, or zero if it is negative.
    #[must_use]
    #[inline]
    pub fn clamp_to_non_negative(self) -> Self {
        self.max(Self::ZERO)
    }
}

impl fmt::Debug for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl Add for Money {
    type Output = Self;
    #[inline]
    fn add(self, other: Self) -> Self {
        Self(self.0.checked_add(other.0).expect("loan amounts are bounded and cannot overflow"))
    }
}

impl Sub for Money {
    type Output = Self;
    #[inline]
    fn sub(self, other: Self) -> Self {
        Self(self.0.checked_sub(other.0).expect("loan amounts are bounded and cannot overflow"))
    }
}

impl Neg for Money {
    type Output = Self;
    #[inline]
    fn neg(self) -> Self {
        Self::ZERO - self
    }
}

impl AddAssign for Money {
    #[inline]
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl SubAssign for Money {
    #[inline]
    fn sub_assign(&mut self, other: Self) {
        *self = *self - other;
    }
}

impl Sum for Money {
    fn sum<I: Iterator<Item = Self>>(items: I) -> Self {
        items.fold(Self::ZERO, |sum, item| sum + item)
    }
}

/// A component of a borrower's debt.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Component {
    /// The amount lent.
    Principal,
    /// The interest on the principal.
    Interest,
    /// A service fee.
    Fee,
    /// A late payment penalty.
    Penalty,
}

impl Component {
    /// All components, in the order of the schedule's columns.
    pub const ALL: [Self; 4] = [Self::Principal, Self::Interest, Self::Fee, Self::Penalty];
}

/// One amount per component.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Parts {
    /// The principal.
    pub principal: Money,
    /// The interest.
    pub interest: Money,
    /// The fees.
    pub fees: Money,
    /// The penalties.
    pub penalties: Money,
}

impl Parts {
    /// Zero in every component.
    pub const ZERO: Self =
        Self { principal: Money::ZERO, interest: Money::ZERO, fees: Money::ZERO, penalties: Money::ZERO };

    /// Returns the sum of all components.
    #[inline]
    pub fn total(&self) -> Money {
        self.principal + self.interest + self.fees + self.penalties
    }

    /// Creates a value with only one component set.
    #[must_use]
    #[inline]
    pub fn of(component: Component, amount: Money) -> Self {
        let mut parts = Self::ZERO;
        parts[component] = amount;
        parts
    }
}

impl Index<Component> for Parts {
    type Output = Money;
    #[inline]
    fn index(&self, component: Component) -> &Money {
        match component {
            Component::Principal => &self.principal,
            Component::Interest => &self.interest,
            Component::Fee => &self.fees,
            Component::Penalty => &self.penalties,
        }
    }
}

impl IndexMut<Component> for Parts {
    #[inline]
    fn index_mut(&mut self, component: Component) -> &mut Money {
        match component {
            Component::Principal => &mut self.principal,
            Component::Interest => &mut self.interest,
            Component::Fee => &mut self.fees,
            Component::Penalty => &mut self.penalties,
        }
    }
}

impl Add for Parts {
    type Output = Self;
    #[inline]
    fn add(self, other: Self) -> Self {
        Self {
            principal: self.principal + other.principal,
            interest: self.interest + other.interest,
            fees: self.fees + other.fees,
            penalties: self.penalties + other.penalties,
        }
    }
}

impl Sub for Parts {
    type Output = Self;
    #[inline]
    fn sub(self, other: Self) -> Self {
        Self {
            principal: self.principal - other.principal,
            interest: self.interest - other.interest,
            fees: self.fees - other.fees,
            penalties: self.penalties - other.penalties,
        }
    }
}

impl AddAssign for Parts {
    #[inline]
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl Sum for Parts {
    fn sum<I: Iterator<Item = Self>>(items: I) -> Self {
        items.fold(Self::ZERO, |sum, item| sum + item)
    }
}

impl Field for Money {
    fn write(&self, writer: &mut FieldWriter) {
        writer.i128(self.0);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.i128().map(Self)
    }
}
