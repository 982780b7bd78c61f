//! Tests takings loans and security in the book.

mod bank;
mod events;
mod invariants;
mod limits;
mod model;
mod published;
mod random;
mod remote;
mod sales;
mod security;
