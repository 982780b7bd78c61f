//! User-level operations on a bank's ledger and their presentation, shared by the `fen` commands and the
//! console.
//!
//! | module | contents |
//! |---|---|
//! | [`formatting`] | formatting and parsing of amounts, ids and counts |
//! | [`input`] | converting and validating a user's input for a command |
//! | [`order`] | sending a single command, and its outcome |
//! | [`payment`] | commands for payments and for creating, posting and voiding reservations |
//! | [`payment_texts`] | payments with legs, together with their reference, description and metadata |
//! | [`reversal`] | finding the transfer to reverse, and whether a payment was reversed |
//! | [`repayment`] | loan repayments |
//! | [`collections`] | work lists, promises to pay, reminders and portfolio reports |
//! | [`voucher`] | posting, reversing and listing manual journal vouchers |
//! | [`period`] | revaluation, and closing a month, a quarter or a year |
//! | [`disbursement`] | disbursing a loan, once, under a given or a generated number |
//! | [`correction`] | previewing and posting the correction of the bank's error on many loans |
//! | [`repricing`] | a new rate for all open loans of a product |
//! | [`loan`] | a loan's components, next instalment and annual cost |
//! | [`loan_history`] | a loan's events and principal over time, from its postings |
//! | [`state`] | the state of an instalment, a loan or a reservation |
//! | [`starter`] | setting up a starter bank |
//! | [`portfolio`] | the loan portfolio by currency |
//! | [`receivable`] | the price of a discounted receivable |
//! | [`agreement`] | an account's deposit and spending restrictions |
//! | [`interest`] | how a deposit's interest was calculated |
//! | [`language`] | localised dates, spelled-out amounts and ledger terms |
//! | [`credit`] | credit decisions, recorded and disbursed in one call |
//! | [`customer`] | a customer's accounts and loans, changes of status and limits, and the check before an erasure |
//! | [`calendar`] | the local date, which applies until a ledger has a business date |
//! | [`files`] | payment files: check, submit, approve, execute, report |
//! | [`first_day`] | whether a new ledger may start on a given date |
//! | [`day_end`] | closing business days, along with the files due on them |
//!
//! **Deliberately not included.** User-facing wording. Callers supply it, because a terminal and a web page
//! need different text.

pub mod agreement;
pub mod calendar;
pub mod collections;
pub mod correction;
pub mod credit;
pub mod customer;
pub mod day_end;
pub mod description;
pub mod disbursement;
pub mod files;
pub mod first_day;
pub mod formatting;
pub mod input;
pub mod interest;
pub mod language;
pub mod loan;
pub mod loan_history;
pub mod order;
pub mod payment;
pub mod payment_texts;
pub mod period;
pub mod portfolio;
pub mod receivable;
pub mod repayment;
pub mod repricing;
pub mod reversal;
pub mod starter;
pub mod state;
pub mod voucher;
