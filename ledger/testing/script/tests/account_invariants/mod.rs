//! Checks the accounting rules for deposits and receivables on random sequences. Each rule is either a
//! comparison of two runs that must give the same books, or a calculation from the manual. None calls the
//! code that calculates interest or discounts.
//!
//! `FEN_ACCOUNT_SEEDS=FIRST..END` runs that range of sequences.

mod bank;
mod deposits;
mod receivables;

fn seeds() -> std::ops::Range<u64> {
    crate::loan_invariants::seed_range("FEN_ACCOUNT_SEEDS", "0..12")
}
