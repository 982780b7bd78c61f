//! Integration tests of `fen-interbank`.

mod messages;
mod payment_model;
mod profiles;
