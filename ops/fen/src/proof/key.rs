//! `fen proof key`: generates a new key pair.

use crate::exit::{Exit, Failure, print_result};
use clap::Args;
use fen_proof::SigningKey;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// Create a key for signing digests, and the public key for checking them.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen proof key --name ledger.bank.example/retail --out retail.key

Writes retail.key, which only its owner can read: store it away from the ledger's machine. And retail.key.pub, which anybody may have.
Existing files are never overwritten.")]
pub(super) struct Arguments {
    /// A name for the signed ledger that only the bank can use, such as its host name and a path.
    #[arg(long)]
    name: String,
    /// Write the signing key to this file, and the public key to the same name with .pub added.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let key =
        SigningKey::generate(&arguments.name).map_err(|error| Failure::usage(format!("--name: {error}")))?;
    let mut public_path = arguments.out.clone().into_os_string();
    public_path.push(".pub");
    let public_path = PathBuf::from(public_path);
    let public = key.public().to_string();
    create(&public_path, &public, 0o644)?;
    create(&arguments.out, &key.to_secret_text(), 0o600)?;
    let (signing, file) = (arguments.out.display().to_string(), public_path.display().to_string());
    let output =
        serde_json::json!({"signing_key_file": signing, "public_key_file": file, "public_key": public});
    print_result(json, &output, &format!("{public}\n"))
}

fn create(path: &Path, text: &str, mode: u32) -> Result<(), Failure> {
    let failure = |error: std::io::Error| {
        Failure::unreachable(format!("{}: {error}", path.display()))
            .with_help("specify a new file in a writable location")
    };
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path).map_err(failure)?;
    file.write_all(text.as_bytes()).and_then(|()| file.write_all(b"\n")).map_err(failure)?;
    file.sync_all().map_err(failure)
}
