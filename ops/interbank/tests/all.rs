//! Integration tests of `fen-interbank`.
