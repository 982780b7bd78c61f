//! `fen batch encrypt`: enables encryption at rest for payment files.

use crate::exit::{Exit, Failure, print_result};
use crate::print::count;
use clap::Args;
use fen_payments::encrypted::{KeySource, encrypt_all};
use std::path::PathBuf;

/// Encrypt stored payment files, now and in future
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  openssl rand -hex 32 > files.key
  fen batch encrypt --key files.key --data ./books
  fen batch encrypt --key-command 'vault kv get -field=key bank/files'       the files in ./batches, which go to a cluster

Later commands read the key from the same place. If the key is lost, so are the files, but no payments: those are in the ledger.
To change the key, insert the new one as the first line of the file, repeat the command, then delete the old key.")]
pub(super) struct Arguments {
    /// The ledger's data directory, which has the payment files.
    #[arg(long, value_name = "DIR", conflicts_with = "files")]
    data: Option<PathBuf>,
    /// The directory with the payment files [default: ./batches].
    #[arg(long, value_name = "DIR")]
    files: Option<PathBuf>,
    /// The file with the key: 64 hexadecimal digits. Older keys can follow on further lines.
    #[arg(long, value_name = "FILE", required_unless_present = "key_command")]
    key: Option<PathBuf>,
    /// Get the key from the output of this command, such as a key store's client.
    #[arg(long, value_name = "COMMAND", conflicts_with = "key")]
    key_command: Option<String>,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let in_data_dir =
        arguments.data.as_ref().map(|data| data.join(super::location::DEFAULT_PAYMENT_FILES_DIR));
    let directory = in_data_dir
        .or_else(|| arguments.files.clone())
        .unwrap_or_else(|| super::location::DEFAULT_PAYMENT_FILES_DIR.into());
    let io_failure = |error: std::io::Error| {
        Failure::unreachable(format!("{}: {error}", directory.display()))
            .with_help(text!("cli-batch-check-that-this-is-key-they-were"))
    };
    let source = match &arguments.key {
        // Later commands may run in a different working directory.
        Some(file) => KeySource::Key(std::path::absolute(file).map_err(io_failure)?),
        None => KeySource::KeyCommand(arguments.key_command.clone().expect("clap requires it without --key")),
    };
    let (newly_encrypted, total) = encrypt_all(&directory, &source).map_err(io_failure)?;
    let output = serde_json::json!({"files": total, "encrypted_now": newly_encrypted});
    let text = translate_line!(
        "cli-batch-payment-in-encrypted",
        total = count(total),
        directory = directory.display(),
        newly_encrypted = count(newly_encrypted)
    );
    print_result(json, &output, &text)
}
