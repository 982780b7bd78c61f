//! `fen proof`: signed digests of a ledger's history, and proofs that third parties can verify independently.
//!
//! `make` and `digest` need the data directory or a running cluster. `check` needs only a file and a public
//! key. The file formats are specified in `ledger/storage/proof/FORMAT.md`.
//!
//! **Invariants.** The signing key is a file managed by the operator and is never copied into the data
//! directory. Every signed digest is also stored there, under `digests`, and `fen verify` checks the ledger
//! against each one.

mod caller;
mod check;
mod digest;
mod errors;
mod fields;
mod key;
mod make;
mod shards;
mod signing;
mod stored;

pub(crate) use shards::check_shard_digests;
pub(crate) use stored::check_stored_digests;

use crate::exit::{Exit, Failure};
use clap::{Args, Subcommand};
use std::path::Path;

/// Prove the ledger's contents to others: sign digests of the history, make proofs, check them.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen proof key --name ledger.bank.example/retail --out retail.key
  fen proof digest --data ./books --key retail.key --out 2026-03-02.digest
  fen proof make --data ./books --transfer 4711 --out 4711.tlog-proof
  fen proof make --data ./books --loan 17 --event write_off --for-auditor --out loan-17.proof
  fen proof make --data ./books --from 2026-03-01.digest --to 2026-03-02.digest --out growth.proof
  fen proof check 4711.tlog-proof --key retail.key.pub")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: ProofCommand,
}

#[derive(Subcommand, Debug)]
enum ProofCommand {
    Key(key::Arguments),
    Digest(digest::Arguments),
    Make(make::Arguments),
    Check(check::Arguments),
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        ProofCommand::Key(arguments) => key::run(arguments, json),
        ProofCommand::Digest(arguments) => digest::run(arguments, json),
        ProofCommand::Make(arguments) => make::run(arguments, json),
        ProofCommand::Check(arguments) => check::run(arguments, json),
    }
}

/// Maximum size of a proof file. The largest proofs identify a caller and include all intervening records.
const PROOF_FILE_BYTES_MAX: u64 = 8 << 20;

/// Reads a proof, digest or key file.
fn read(path: &Path) -> Result<String, Failure> {
    let failure =
        |cause: &dyn std::fmt::Display| Failure::unreachable(format!("{}: {cause}", path.display()));
    let size = std::fs::metadata(path).map_err(|error| failure(&error))?.len();
    if size > PROOF_FILE_BYTES_MAX {
        return Err(Failure::rejected(format!("{}: {size} bytes is too large for a proof", path.display())));
    }
    let bytes = std::fs::read(path).map_err(|error| failure(&error))?;
    String::from_utf8(bytes).map_err(|error| {
        let text = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = text.split(|byte| *byte == b'\n').count();
        Failure::rejected(format!("{}: line {line}: invalid UTF-8", path.display()))
    })
}
