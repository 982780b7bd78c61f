//! Behaviour versions: the business rules that the ledger applies. **This module is the only place that
//! documents what each version changed.**
//!
//! A log is replayed by every later release and by replicas running other releases, and acknowledged results
//! must be reproduced. A corrected rule therefore never changes the effect of an earlier command: it applies
//! from the log position at which its version was activated.
//!
//! | version | changes |
//! |---|---|
//! | 1 | the rules of release 0.1.0 |
//! | 2 | see [`Behaviour::V2`] |
//! | 3 | interest-bearing deposits: products, accounts under a product, postings at day-end; spending rules and holds; receivables |
//! | 4 | see [`Behaviour::V4`] |
//! | 5 to 7 | one named rule per change, in `behaviour/payments.rs`, `deposits.rs`, `loans.rs`, `collections.rs` and `cluster.rs` |
//!
//! **Activation.** A ledger in a data directory writes `Command::Behave` before the
//! first command from a newer release. A cluster activates a version with `fen cluster upgrade` once every
//! node supports it, and a new cluster starts with the newest. `Book::behaviour`
//! returns the active version.
//!
//! **Checking the version.** Where old and new behaviour differ, the code checks a predicate named after the
//! rule. A rule for a transfer, product or day uses the book's version:
//! `if self.behaviour().charges_each_month_once()`. A loan keeps the rules it was originated under: its
//! `Contract::behaviour` is the version of its first command, so
//! an upgrade never changes a borrower's schedule. From version 6, a loan rule uses the version under which
//! each event was accepted. An old rule that is more than a condition is in the `legacy` module of its subject.
//!
//! **Adding a rule.** Add `name since V7;` with a doc comment to the table of its area, next to related
//! rules. The rules of a released version never change.

/// Declares a predicate for each rule, which is true from the rule's version on.
macro_rules! rules {
    ($visibility:vis, $($(#[$doc:meta])+ $rule:ident since $version:ident;)*) => {
        impl Behaviour {
            $(
                $(#[$doc])+
                #[inline]
                $visibility const fn $rule(self) -> bool {
                    self.0 >= Self::$version.0
                }
            )*
        }
    };
}

mod cluster;
mod collections;
mod deposits;
mod loans;
mod payments;

use core::fmt;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// A behaviour version. See the module documentation.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, FromBytes, IntoBytes, Immutable, KnownLayout,
)]
#[repr(transparent)]
pub struct Behaviour(u16);

impl Behaviour {
    /// The rules of release 0.1.0, and of every log that specifies no version.
    pub const V1: Self = Self(1);
    /// The rules of release 0.2.0.
    pub const V2: Self = Self(2);
    /// Adds deposits.
    pub const V3: Self = Self(3);
    /// Savings accounts closed mid-period earn under the newest version of their product, as at the end of a
    /// period, and pay the period's charges. A half month earns interest on its opening balance less all
    /// withdrawals in it, regardless of deposits. A credit decision cannot use shared data about a customer
    /// whose record forbids sharing. Loans are disbursed together with their credit decisions in one command.
    /// When a spending rule ends, held or reserved funds are transferred later rather than with the
    /// remainder, and a rule whose last day has passed cannot be set.
    pub const V4: Self = Self(4);
    /// The rules of release 0.3.0: corrections for limits, reversals, customers, deposits, loans and
    /// receivables. The tables in `src/behaviour` list each one.
    pub const V5: Self = Self(5);
    /// The rules of release 0.4.0. The tables in `src/behaviour` list each one. It also adds waivers of debt,
    /// negotiated settlements, sale prices, floating rates, repricing and amortised fees.
    pub const V6: Self = Self(6);
    /// The rules that follow release 0.4.0. The tables in `src/behaviour` list each one.
    pub const V7: Self = Self(7);
    /// The newest version that this release supports.
    pub const NEWEST: Self = Self::V7;

    /// Creates a version from its number.
    pub const fn new(number: u16) -> Self {
        Self(number)
    }

    /// Returns the version number.
    pub const fn get(self) -> u16 {
        self.0
    }
}

impl Default for Behaviour {
    /// Returns [`Behaviour::V1`].
    fn default() -> Self {
        Self::V1
    }
}

impl fmt::Display for Behaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rule_applies_from_its_version_on() {
        let versions = [Behaviour::V1, Behaviour::V4, Behaviour::V5, Behaviour::V6];
        assert_eq!(versions.map(Behaviour::prorates_moved_periods), [false, false, true, true]);
    }
}
