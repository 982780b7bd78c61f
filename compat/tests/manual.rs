//! Runs the Rust program of each released manual. `ops/fen/tests/documents.rs` runs their shell examples, and
//! `cluster/clients/check.py` their programs in other languages.

use fen_ledger::{AccountId, Amount, Ledger};

#[allow(clippy::inconsistent_digit_grouping, reason = "the manual groups minor units")]
mod release_0_4_0 {
    include!("../0.4.0/manual/embedding.rs");

    pub(super) fn run() {
        main().unwrap();
    }
}

#[test]
fn embedding_program_pays_once_when_it_runs_twice() {
    // The program opens a relative path. No other test in this binary uses one.
    let directory = tempfile::tempdir().unwrap();
    std::env::set_current_dir(directory.path()).unwrap();
    release_0_4_0::run();
    release_0_4_0::run();
    let payee = Ledger::open("books").unwrap().lookup_accounts(&[AccountId::new(2)]).unwrap();
    std::env::set_current_dir(env!("CARGO_MANIFEST_DIR")).unwrap();
    assert_eq!(payee[0].unwrap().credits_posted, Amount::new(25_000));
}
