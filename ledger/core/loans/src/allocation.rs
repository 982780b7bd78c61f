//! Repayment allocation: the order in which outstanding amounts are paid.
//!
//! An allocation order lists each of (past due, due, in advance) x (penalty, fee, interest, principal)
//! exactly once.
//! - **Horizontal**: the three ages are processed in order of first appearance. Within an age, instalments
//!   are cleared one at a time, each in the listed order of that age's components.
//! - **Vertical**: the twelve entries are processed in order. Each is cleared across all instalments of its
//!   age before the next entry.

use crate::money::Component;
use fen_terms::named;

/// The age of a schedule row on the repayment date.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Age {
    /// The row's due date has passed.
    PastDue,
    /// The row is due on the repayment date.
    Due,
    /// The row falls due after the repayment date.
    InAdvance,
}

impl Age {
    /// All ages, oldest debt first.
    pub const ALL: [Self; 3] = [Self::PastDue, Self::Due, Self::InAdvance];
}

/// One entry of an allocation order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AllocationTarget {
    /// The age of the rows to pay.
    pub age: Age,
    /// The component to pay.
    pub component: Component,
}

/// Number of entries in an allocation order.
pub const ALLOCATION_TARGET_COUNT: usize = 12;

impl AllocationTarget {
    /// Returns the name used in products, such as `past_due.penalty`.
    pub const fn name(self) -> &'static str {
        match (self.age, self.component) {
            (Age::PastDue, Component::Penalty) => "past_due.penalty",
            (Age::PastDue, Component::Fee) => "past_due.fee",
            (Age::PastDue, Component::Interest) => "past_due.interest",
            (Age::PastDue, Component::Principal) => "past_due.principal",
            (Age::Due, Component::Penalty) => "due.penalty",
            (Age::Due, Component::Fee) => "due.fee",
            (Age::Due, Component::Interest) => "due.interest",
            (Age::Due, Component::Principal) => "due.principal",
            (Age::InAdvance, Component::Penalty) => "in_advance.penalty",
            (Age::InAdvance, Component::Fee) => "in_advance.fee",
            (Age::InAdvance, Component::Interest) => "in_advance.interest",
            (Age::InAdvance, Component::Principal) => "in_advance.principal",
        }
    }

    /// Parses an entry name. Returns `None` if it is unknown.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::all().find(|target| target.name() == name)
    }

    /// Returns all entries in the default order.
    pub fn all() -> impl Iterator<Item = Self> {
        Age::ALL
            .into_iter()
            .flat_map(|age| DEFAULT_COMPONENTS.into_iter().map(move |component| Self { age, component }))
    }
}

/// The default order within an age: the debt that is most costly for the borrower is paid first.
const DEFAULT_COMPONENTS: [Component; 4] =
    [Component::Penalty, Component::Fee, Component::Interest, Component::Principal];

named! {
    /// How an allocation order is traversed. See the module documentation.
    Direction [2] {
        /// A repayment is allocated instalment by instalment.
        Horizontal, "horizontal";
        /// A repayment is allocated component by component.
        Vertical, "vertical";
    }
}

named! {
    /// The instalments to which an advance repayment is applied.
    InAdvance [3] {
        /// An advance repayment pays the next unpaid instalment first.
        NextInstalments, "next_instalments";
        /// An advance repayment pays the last unpaid instalment first.
        LastInstalments, "last_instalments";
        /// An advance repayment is spread equally across all unpaid instalments. The remainder goes to the last.
        Spread, "spread";
    }
}

/// A complete allocation order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Allocation {
    order: [AllocationTarget; ALLOCATION_TARGET_COUNT],
    /// How the order is traversed.
    pub direction: Direction,
}

impl Default for Allocation {
    fn default() -> Self {
        let mut order =
            [AllocationTarget { age: Age::PastDue, component: Component::Penalty }; ALLOCATION_TARGET_COUNT];
        for (entry, target) in order.iter_mut().zip(AllocationTarget::all()) {
            *entry = target;
        }
        Self { order, direction: Direction::Horizontal }
    }
}

impl Allocation {
    /// Creates an allocation order. Returns `None` unless each entry is listed exactly once.
    pub fn new(listed: &[AllocationTarget], direction: Direction) -> Option<Self> {
        let order: [AllocationTarget; ALLOCATION_TARGET_COUNT] = listed.try_into().ok()?;
        let complete = AllocationTarget::all().all(|target| order.contains(&target));
        complete.then_some(Self { order, direction })
    }

    /// Returns the entries in listed order.
    pub const fn order(&self) -> &[AllocationTarget; ALLOCATION_TARGET_COUNT] {
        &self.order
    }

    /// Returns the ages in order of first appearance.
    pub fn ages(&self) -> impl Iterator<Item = Age> {
        let mut seen = Vec::with_capacity(Age::ALL.len());
        for target in self.order {
            if !seen.contains(&target.age) {
                seen.push(target.age);
            }
        }
        seen.into_iter()
    }

    /// Returns the components of one age in listed order.
    pub fn components(&self, age: Age) -> impl Iterator<Item = Component> {
        self.order.into_iter().filter(move |target| target.age == age).map(|target| target.component)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocation_order_must_list_each_target_once() {
        let all: Vec<AllocationTarget> = AllocationTarget::all().collect();
        assert_eq!(all.len(), ALLOCATION_TARGET_COUNT);
        assert!(Allocation::new(&all, Direction::Vertical).is_some());
        assert!(Allocation::new(&all[1..], Direction::Vertical).is_none());
        let mut with_duplicate = all.clone();
        with_duplicate[0] = with_duplicate[1];
        assert!(Allocation::new(&with_duplicate, Direction::Vertical).is_none());
        for target in all {
            assert_eq!(AllocationTarget::from_name(target.name()), Some(target));
        }
    }

    #[test]
    fn instalment_ages_are_ordered_by_first_allocation_target() {
        let mut listed: Vec<AllocationTarget> = AllocationTarget::all().collect();
        listed.rotate_left(4);
        let order = Allocation::new(&listed, Direction::Horizontal).unwrap();
        assert_eq!(order.ages().collect::<Vec<_>>(), [Age::Due, Age::InAdvance, Age::PastDue]);
    }
}
