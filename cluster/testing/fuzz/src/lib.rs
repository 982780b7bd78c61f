//! Fuzzing of all of Fen's decoders: everything that parses input from clients, peers, operators and disks.
//!
//! **Invariants.** A decoder returns a value or an error. It never panics, and its memory use is proportional
//! to the size of its input.
//!
//! Two fuzzers share the list of decoders. `fen-fuzz` mutates seed inputs at random and runs on any
//! toolchain, in every build. libFuzzer (`cargo xtask fuzz --coverage`) is coverage-guided.
//!
//! Deliberately out of scope: the effect of a well-formed but malicious file on the ledger, which each
//! crate's own tests cover.

mod decoders;
pub mod fuzzer;
mod seeds;

pub use decoders::DECODERS;

/// A fuzz target: one decoder of untrusted input.
pub struct FuzzTarget {
    /// The name of the input format.
    pub name: &'static str,
    /// Decodes arbitrary bytes.
    pub decode: fn(&[u8]),
    /// Returns valid inputs to use as the seed corpus.
    pub seed_corpus: fn() -> Vec<Vec<u8>>,
}
