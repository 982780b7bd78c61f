//! Bytes from anywhere for every decoder of Fen: what clients, peers, operators and disks hand in.
//!
//! **Invariants.** A decoder answers or refuses; it never panics, and takes no more memory than what it was sent is worth.
//!
//! Two searches share the list of decoders: `fen-fuzz` changes known inputs at random and runs on any toolchain, in every
//! build; libFuzzer (`cargo xtask fuzz --coverage`) is led by the code that an input reaches.
//!
//! Deliberately absent: what a sound but hostile file does to the books, which the tests of each crate try.

mod decoders;
pub mod fuzzer;
mod seeds;

pub use decoders::DECODERS;

/// One way in.
pub struct Decoder {
    /// What it reads.
    pub name: &'static str,
    /// Reads any bytes.
    pub decode: fn(&[u8]),
    /// Inputs that it takes, to begin from.
    pub seeds: fn() -> Vec<Vec<u8>>,
}
