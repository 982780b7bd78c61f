//! What people do to a bank's books, and how they read them: the same for the commands of `fen` and for the console.
//!
//! | module | has |
//! |---|---|
//! | [`figures`] | amounts, ids and counts as people read and type them |
//! | [`order`] | an order sent as `fen exec` sends it, and what became of it |
//! | [`payment`] | payments, reservations and their ends, as orders |
//! | [`repayment`] | repayments of loans |
//! | [`loan`] | a loan as `lookup_loans` writes it, read again |
//! | [`agreement`] | what an account earns, and what its money may be spent on |
//! | [`interest`] | how a deposit's interest was reckoned |
//! | [`language`] | days, amounts in words and the books' own names in each language |
//! | [`credit`] | credit decisions: recorded, and paid out in the same call |
//! | [`customer`] | a customer's accounts and loans |
//! | [`files`] | payment files: looked at, submitted, released, carried out, answered |
//! | [`first_day`] | whether new books may begin on a day |
//! | [`day_end`] | business days, closed with the files that are due on them |
//!
//! **Deliberately absent.** Sentences: who asks has them, a terminal others than a page.

pub mod agreement;
pub mod credit;
pub mod customer;
pub mod day_end;
pub mod formatting;
pub mod files;
pub mod first_day;
pub mod interest;
pub mod language;
pub mod loan;
pub mod order;
pub mod payment;
pub mod repayment;
