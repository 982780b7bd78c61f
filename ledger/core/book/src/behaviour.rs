//! Behaviour versions: the business rules that the ledger applies. **This is the only place that documents
//! what each version changed.**
//!
//! A log is replayed by every later release and by replicas running other releases, and acknowledged results
//! must be reproduced. A corrected rule therefore never changes the effect of an earlier command: it applies
//! from the log position at which its version was activated.
//!
//! | version | changes |
//! |---|---|
//! | 1 | the rules of release 0.1.0 |
//! | 2 | see [`Behaviour::SECOND`] |
//! | 3 | interest-bearing deposits: products, accounts under a product, postings at day-end; spending rules and holds; receivables |
//! | 4 | see [`Behaviour::FOURTH`] |
//! | 5 | see the table of [`Behaviour::FIFTH`] |
//!
//! **Activation.** A ledger in a data directory writes [`Command::Behave`](crate::Command::Behave) before the
//! first command from a newer release. A cluster activates a version with `fen cluster upgrade` once every
//! node supports it, and a new cluster starts with the newest. [`Book::behaviour`](crate::Book::behaviour)
//! returns the active version.
//!
//! **Checking the version.** Where old and new behaviour differ, a rule for a transfer, product or day checks
//! the book's version: `if self.behaviour >= Behaviour::SECOND`. A loan keeps the rules it was originated
//! under: its [`Contract::behaviour`](crate::loan::contract::Contract::behaviour) is the version of its first
//! command, so an upgrade never changes a borrower's schedule. Each changed rule gets a row in the table, and
//! the old rule stays in the code alongside it.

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
    pub const FIRST: Self = Self(1);
    /// The rules of release 0.2.0.
    pub const SECOND: Self = Self(2);
    /// Adds deposits.
    pub const THIRD: Self = Self(3);
    /// Savings accounts closed mid-period earn under the newest version of their product, as at the end of a
    /// period, and pay the period's charges. A half month earns interest on its opening balance less all
    /// withdrawals in it, regardless of deposits. A credit decision cannot use shared data about a customer
    /// whose record forbids sharing. Loans are disbursed together with their credit decisions in one command.
    /// When a spending rule ends, held or reserved funds are transferred later rather than with the
    /// remainder, and a rule whose last day has passed cannot be set.
    pub const FOURTH: Self = Self(4);
    /// Corrected rules, one per row:
    ///
    /// | area | change |
    /// |---|---|
    /// | limits | postings by the bank, amounts owed and payments in another currency do not count; the members of a chain count sequentially |
    /// | reservations | releasing a reservation that predates a limit or rule does not credit that limit or rule; pending credits count as the customer's |
    /// | reversals | a reversal ignores limits, rules, holds and states, and the reversed payment no longer counts as spending |
    /// | customers | a customer who still holds anything cannot be closed; for a closed customer no deposit, receivable or repaid loan can start again |
    /// | customers | a customer's state applies to all their accounts, whether or not the record lists them |
    /// | repayments | repaying an amount that is not due, or another customer's loan, is checked and counted as a payment |
    /// | commitments | confirming a claim or accepting recourse for a part is checked and counted as a payment; a customer who may not pay cannot transfer a part |
    /// | reversals | a currency exchange or the sale of a receivable is reversed atomically |
    /// | reversals | automatic postings cannot be reversed or given another value date; an amount that was never paid cannot be reversed |
    /// | accounts | opening an account again returns `exists`, regardless of the agreements on it |
    /// | accounts | an existing account is not reported to `exist` if the request has an opening balance or limit that it never had |
    /// | payment files | a registered file is not reported to `exist` if the request has a different sum |
    /// | shard splits | reservations are preserved; the remainder under a spending rule can also go to another shard |
    /// | value dates | a cross-shard payment can be given a value date |
    /// | cross-shard payments | reversals and claim collections by the bank incur no fee and do not reactivate a dormant account; an account closed by a reservation is reopened only by voiding it |
    /// | loan funders | a funder's share of interest is never the bank's income, and interest that is never paid is not the funder's loss |
    /// | funders, subsidies, compensations, loan buyers | their payables and receivables are settled by client transfers |
    /// | late entries | a transfer effective on a closed day is rejected once its month is closed to value dates |
    /// | restructured loans | the observation period starts on the first new repayment date and lasts at least to the end of the second |
    /// | sold loans | interest for the days before the sale remains income, whether or not it was billed or suspended; the buyer owes it |
    /// | new loans | a further draw over the full term is included in an instalment that is due the same day |
    /// | receivables | an unpaid claim becomes a loan regardless of limits; the discount on claims that the bank bought accrues daily |
    /// | deposits | a period earns under the product version that was in force during it, regardless of when it is booked and also when the account is closed |
    /// | deposits | credit interest and overdraft interest are separate postings |
    /// | deposits | a day with a net outflow draws first on non-compounding interest, by value date, even if value dates are supplied late |
    /// | deposits | reversing a payment restores the non-compounding interest that it consumed |
    /// | deposits | reversed interest reduces interest expense and is not income |
    /// | deposits | a penalty is charged once, regardless of later postings |
    /// | deposits | a balance of any size earns interest; a calculation that fails is retried, not skipped |
    /// | deposits | a month is charged once, even if the account changes product during it; a closed customer is no longer charged |
    /// | deposits | posted interest compounds from the first day of the next period, even with half-month balances or late booking |
    /// | deposits | non-compounding interest is capped at the balance: interest that repaid an overdraft is no longer charged for, and the overdraft's cost no longer earns |
    /// | deposits | while introductory rates apply, the general ledger accrues at those rates |
    /// | deposits | a sweep never debits a dormant account |
    /// | deposits | free payments are counted per month, regardless of the interest posting interval |
    /// | deposits | a transfer can have a future value date, and an explicit interest correction applies under all terms |
    /// | deposits | a product version with different interest posting dates applies them from the period in which it is registered |
    /// | access (clusters) | a shard's authorisation counts every money movement, including posting a reservation, a linked chain as one, and the daily total; accounts without a limit and removing limits require permission to set limits |
    /// | loans | events must also satisfy each other's rules in date order: no charge-off after an earlier-dated write-off, and no refund dated before the receipt |
    /// | history | once any command has named a caller, the absence of a caller is also recorded periodically, so that a reader finds it nearby |
    /// | day-end | the bank's first day-end leaves today's postings on their date |
    /// | day-end | a change on a day that is closed together with other days is booked on that day, even if nothing earns interest |
    /// | loans | suspended interest and penalties are each released as their own type of income |
    /// | loans | early settlement refunds interest that was paid for future days |
    /// | loans | interest accrues once per day, even if the debt is rescheduled on that day |
    /// | loans | when a schedule changes, third parties are also charged their share of its interest |
    /// | loans | nothing is billed on a written-off loan, even if interest follows the balance |
    /// | loans | an event that later events depend on cannot be removed, and the rejection states this |
    /// | loans | a repayment of at least the settlement amount settles the loan, however it arrives; so does an overpaid balance that is used to pay a draw |
    /// | loans | a settled loan accrues nothing further, even if its interest is fixed and follows the balance |
    /// | loans | amounts due on the settlement date accrue no interest for that day, even if interest follows the balance |
    /// | loans | a bullet loan accrues daily once its days differ: after a further draw, a change of rate or due date, or a change in the principal that interest follows |
    /// | loans | the days before a prepayment accrue interest once, even if part of it was already paid or the prepayment is too small to cover it |
    /// | loans | interest that a prepaid instalment defers to the next one is recognised daily and billed once: at settlement, or when the debt is rescheduled |
    /// | loans | a prepayment is accepted on the day before a due date, even if its own day accrues interest |
    /// | loans | if interest follows the balance, overdue amounts accrue the full penalty rate on days for which no instalment bills interest |
    /// | loans | a change to a bullet loan's term applies as if it had been agreed at origination |
    /// | loans | a loan reserves no more of its borrower's subsidy cap than its schedule requires |
    pub const FIFTH: Self = Self(5);
    /// The newest version that this release supports.
    pub const NEWEST: Self = Self::FIFTH;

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
    /// Returns [`Behaviour::FIRST`].
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Behaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
