//! Which rules the books go by. **This is the one place that says what each version changed.**
//!
//! A log is replayed by every later release, and by members of other releases; what was acknowledged must come out again. So a
//! corrected rule never changes what an earlier command did: it counts from the place in the log at which its version came
//! into force.
//!
//! | version | since then |
//! |---|---|
//! | 1 | the rules of release 0.1.0 |
//! | 2 | see [`Behaviour::SECOND`] |
//! | 3 | deposits earn interest: products, accounts under one, postings at day-end; spending rules and holds; receivables |
//! | 4 | see [`Behaviour::FOURTH`] |
//! | 5 | see the table of [`Behaviour::FIFTH`] |
//!
//! **How a version comes into force.** A ledger in a directory puts [`Command::Behave`](crate::Command::Behave) before the first
//! command that a newer release writes; a cluster does it by `fen cluster upgrade`, once every node knows the version, and a new
//! one begins with the newest. [`Book::behaviour`](crate::Book::behaviour) says which version is in force.
//!
//! **How a rule asks.** Where the old and the new way part, a rule of a transfer, a product or a day asks the book:
//! `if self.behaviour >= Behaviour::SECOND`. A loan keeps the rules that it was made under: its
//! [`Contract::behaviour`](crate::loan::contract::Contract::behaviour) is the version of its first order, so that a schedule
//! never changes under a borrower. A changed rule gets a line in the table, and the old one is kept beside it.

use core::fmt;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// A version of the rules; see the module.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, FromBytes, IntoBytes, Immutable, KnownLayout,
)]
#[repr(transparent)]
pub struct Behaviour(u16);

impl Behaviour {
    /// The rules of release 0.1.0, and of every log that names no version.
    pub const FIRST: Self = Self(1);
    /// The rules of release 0.2.0.
    pub const SECOND: Self = Self(2);
    /// Deposits.
    pub const THIRD: Self = Self(3);
    /// Savings that are closed within a period earn by the newest version of their product, as at the end of a period, and pay the
    /// charges of the period. A half month earns on what stood before it less all that went in it, whatever came. No decision stands on
    /// shared facts about a customer whose record says that he shares none. Loans are paid out with the decisions to grant them, in one
    /// command. What is held or reserved does not go with the rest when a spending rule ends, but later, and no rule is set of which
    /// the last day is over.
    pub const FOURTH: Self = Self(4);
    /// Corrected rules, one a line:
    ///
    /// | of | since then |
    /// |---|---|
    /// | limits | what the bank posts, what is owed and what goes in another currency does not count; chains count as one after the other |
    /// | reservations | what was reserved before a limit or a rule is not given back to it; what is reserved for a customer is his |
    /// | reversals | a payment is taken back whatever limits, rules, holds and states say, and was never spent |
    /// | customers | who still has something is not closed; for who is closed no deposit, receivable or repaid loan begins anew |
    /// | customers | a state holds for all accounts, under the record or not |
    /// | repayments | what is not due, or of somebody else's loan, is judged and counts as a payment |
    /// | promises | confirming a claim, or answering for a part, is judged and counts as a payment; who pays nothing hands over no part |
    /// | reversals | an exchange, or a sale of a receivable, is taken back whole or not at all |
    /// | reversals | what the books post by themselves is not taken back, and counts from no other day; nor is taken back what was never paid |
    /// | accounts | one that is opened again `exists`, whatever was agreed on it |
    /// | accounts | one that is there does not `exist` with an opening balance or a limit that it never had |
    /// | payment files | one that was entered does not `exist` with another sum |
    /// | shard splits | what is reserved stays reserved; what is left under a rule goes to another shard, too |
    /// | value dates | a payment from or to another shard takes one |
    /// | payments between shards | what the bank takes back, or takes for a claim, costs nothing and wakes no dormant account; what a reservation has closed is opened by its void alone |
    /// | funders of loans | what a funder has of interest is never the bank's income, and interest that nobody pays is no loss of the funder's |
    /// | funders, subsidies, compensations, buyers of loans | what they owe or are owed is settled by transfers of clients |
    /// | late entries | a transfer that counts on a closed day is refused once its month is closed to value dates |
    /// | restructured loans | the watch begins with the first new repayment date, and lasts at least to the end of the second |
    /// | sold loans | interest of the days before the sale stays income, billed or not, suspended or not; the buyer owes it |
    /// | new loans | a further draw over the whole term counts into an instalment that is due the same day |
    /// | receivables | a claim that is not paid is a loan whatever limits say; what the bank bought earns its discount day by day |
    /// | deposits | a period earns by the product's version that was in force in it, whenever it is booked and when the account is closed |
    /// | deposits | interest on what was there and on what was overdrawn are two postings |
    /// | deposits | a day that takes more than it brings takes interest first that earns nothing, by value dates, also where these are told late |
    /// | deposits | once a payment is taken back, it has taken no interest that earns nothing |
    /// | deposits | interest that is taken back makes the expense for it smaller, and is no income |
    /// | deposits | a penalty is taken once, whatever is posted later |
    /// | deposits | a balance of any size earns; what cannot be reckoned is tried again, not left out |
    /// | deposits | a month costs once, also where the account goes to another product in it; a closed customer is charged no more |
    /// | deposits | interest earns from the next period's first day on, also where half months count or it is booked late |
    /// | deposits | interest that earns nothing is no more than what is there: what paid for an overdraft costs no more, what that cost earns no more |
    /// | deposits | while rates of the first months hold, the general ledger accrues by them |
    /// | deposits | a sweep takes nothing from a dormant account |
    /// | deposits | payments are free by the month, however long interest is not posted |
    /// | deposits | a transfer can count from a day to come, and a stated correction of interest holds for all terms |
    /// | deposits | a version that posts interest on other days does so from the period on in which it is put |
    /// | access (clusters) | what a shard judges counts all that moves money, posting a reservation too, a linked chain as one, and a day's sum; accounts without a limit and lifted limits need who sets limits |
    /// | loans | events keep each other's rules in the order of their days, too: no charge-off after a write-off that is dated before it, and nothing is given back before it came in |
    /// | history | once somebody was named with a command, that nobody is named is told anew, too, so that a reader finds it nearby |
    /// | day-end | the bank's first one leaves what was booked today on its day |
    /// | day-end | what changes on a day that is closed together with others is booked on that day, also where nothing earns |
    /// | loans | suspended interest and penalties are released as the income that they are |
    /// | loans | who settles early gets back what he paid of interest for days to come |
    /// | loans | a day bears interest once, also where a debt is spread anew on it |
    /// | loans | where a schedule changes, others bear their part of its interest, too |
    /// | loans | nothing is billed on a loan that was written off, also where interest follows the balance |
    /// | loans | an event on which later ones rest stays, and the refusal says so |
    /// | loans | a repayment of at least what settles the loan settles it, however it comes in; so does an overpaid balance of which a draw is paid |
    /// | loans | one that is settled bears nothing from then on, also where its interest is fixed and follows the balance |
    /// | loans | what is due on the day of a settlement bears no interest for it, also where interest follows the balance |
    /// | loans | a bullet bears interest by the day once its days differ: by a further draw, another rate or due day, or principal that interest follows |
    /// | loans | the days before a prepayment bear interest once: also where some of it was paid before, or the prepayment is too small for it |
    /// | loans | interest that an instalment paid in advance leaves to the next one is income day by day, and is asked for once: by a settlement, and where the debt is spread anew |
    /// | loans | a prepayment is taken on the eve of a due day, also where its own day bears interest |
    /// | loans | where interest follows the balance, what is overdue bears the whole penalty rate on days for which no instalment bills interest |
    /// | loans | a bullet takes another term as if it had been agreed at the outset |
    /// | loans | one holds no more of its borrower's cap for a subsidy than its schedule asks for |
    pub const FIFTH: Self = Self(5);
    /// The newest that this release knows.
    pub const NEWEST: Self = Self::FIFTH;

    /// The version of a number.
    pub const fn new(number: u16) -> Self {
        Self(number)
    }

    /// Its number.
    pub const fn get(self) -> u16 {
        self.0
    }
}

impl Default for Behaviour {
    /// [`Behaviour::FIRST`].
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Behaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
