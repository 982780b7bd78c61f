//! `fen-interbank` exchanges payments with other banks through a clearing house. It is started by
//! `fen interbank`, and uses only the cluster's public client API.
//!
//! | module | purpose |
//! |---|---|
//! | [`machine`] | the states of a payment, as a pure function |
//! | `engine` | runs the state machine for orders, messages, timers and the decisions of staff |
//! | `ledger`, `ids`, `position` | a payment's transfers, their deterministic ids, and the position limit |
//! | `store`, `payment`, `tracker` | the encrypted journal of messages, payments and cases; the timers and work lists |
//! | [`iso`], [`scheme`] | ISO 20022 messages; the rules of a scheme |
//! | `transport`, `http` | directories and HTTPS |
//! | `api`, `cli`, `service` | the JSON API and the pages; the command line; startup and takeover |
//! | `screening`, `cards`, `request` | sanctions screening and Verification of Payee; card authorisations; their requests and errors |
//!
//! **Invariant.** Each step is durable before its effects, and each effect is idempotent, so the program can be
//! killed at any point.

mod api;
mod arguments;
mod cards;
mod cli;
mod config;
mod customer_account;
mod engine;
mod error;
mod http;
mod ids;
pub mod iso;
mod ledger;
mod ledger_client;
pub mod machine;
mod merged_lookup;
mod payment;
mod payment_file;
mod position;
mod private_files;
mod record_log;
mod request;
mod role;
pub mod scheme;
mod screening;
mod service;
mod store;
mod tracker;
mod transport;

pub use cli::main;
