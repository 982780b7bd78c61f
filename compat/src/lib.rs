//! The data of released versions of Fen. `compat/VERSION` records it, and tests check the current sources against
//! it. README.md lists the guarantees, the test for each, and how to add a release.
//!
//! This crate contains the test helper that several crates share: the check of file formats ([`formats`]).

pub mod formats;
