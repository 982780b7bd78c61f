//! Golden scripts: the ledger's rules as scenarios that a banker can read, together with their expected
//! output.
//!
//! The scenarios are in `scripts/*.fen`. Each runs on every implementation of the ledger (a [`Subject`]) and
//! must produce identical output on all of them. Each section ends with an audit that recomputes the totals.
//! `cargo xtask bless` regenerates the expected output, which should be reviewed like code.
//!
//! ```text
//! day 2026-03-02                                 the clock moves to the start of a day
//! wait 90s                                       ... or advances by a duration: d, h, m, s, ns
//! open Customers:Anna CNY                        an account that may not be overdrawn
//!     overdraft=yes | kind=asset  history=yes  closed=yes  code=N  user_data_64=N  at=DAY
//!     limit=50.00  balance=10.00 against=Bank:Cash id=opening
//! limit Customers:Anna 50.00                     how far beyond its flag's rule it may go
//! pay  Bank:Cash -> Customers:Anna 100.00 id=salary
//!     balancing=debit|credit|both  code=N  user_data_64=N  at=DAY (imported)  balances=yes
//! pend Customers:Anna -> Shops:Baker 40.00 id=card-1
//!     timeout=7d|none  closing=debit|credit|both, and the options of `pay`
//! post card-1 25.00                              no amount: all of it
//! void card-1
//! post chain card-1 id=trip; void chain ...     all that was reserved in one chain with it
//! chain ... end                                  the enclosed events are atomic
//! chain open ... end                             ... with its last event linked to nothing
//! batch ... end                                  one command of several events
//! position NAME                                  the balance and its open reservations
//! balance, statement, history NAME               statement and history: debits, credits, reversed, limit=N,
//! query accounts|transfers                           from= to= (a day or a record's name), code=N, user_data_64=N
//! show account|transfer NAME                     its fields
//! account field=value ...                        an event written field by field, in minor units
//! transfer field=value ...
//! again field=value ...                          the last such event, with these fields changed
//! product, disburse, repay, day-end, ...         loans: see the module `loans`
//! rule, hold, receivable                         see the module `agreements`
//! deposit                                        accounts that earn: see the module `deposits`
//! ```
//!
//! A timestamp is written as a date, as `now` or as a record's name, optionally with `+1` or `-1`
//! nanoseconds. Names are assigned ids in order of first use. Amounts are in major units with the currency's
//! decimals, or `max`.
//!
//! **Not supported, by design.** Loops, variables and conditions. A script that needs them should be a Rust
//! test.

mod agreements;
mod args;
mod audit;
mod batch;
mod book;
mod collections;
mod deposits;
mod events;
mod file;
pub mod golden;
mod instructions;
mod loan_queries;
mod loans;
mod microfinance;
mod money;
mod names;
mod output;
mod queries;
mod raw;
mod run;
mod send;
mod standing_orders;
mod subject;
mod time;

pub use book::BookSubject;
pub use run::ScriptRun;
pub use subject::{LoanQuery, LoanQueryResult, Subject};
