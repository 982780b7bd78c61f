//! The `fen-interbank` program. See the library's documentation.

fn main() {}
