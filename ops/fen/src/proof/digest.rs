//! `fen proof digest`: signs a digest of the current history.

use super::shards::ShardProofClient;
use super::signing::sign_history_head;
use super::stored;
use crate::books::{LedgerArguments, LedgerLocation};
use crate::errors::{ledger_stopped_failure, open_existing};
use crate::exit::{Exit, Failure, file_failure, print_result};
use clap::Args;
use fen_ledger::Ledger;
use fen_ledger::proof::HistoryHeadContent;
use fen_proof::{Digest, SigningKey};
use std::path::{Path, PathBuf};

/// Sign a digest of the history as of now. Do this daily, and give the digest to others.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen proof digest --data ./books --key retail.key --out 2026-03-02.digest
  fen proof digest --endpoint 127.0.0.1:7001 --certificates fen-dev --key retail.key --digests ./digests

A digest protects history from the moment when someone else has a copy of it. Digests are also stored in the data directory, or per shard under
--digests, where `fen verify` and `fen proof make` find them. The signing key never leaves this machine.")]
pub(super) struct Arguments {
    #[command(flatten)]
    location: LedgerArguments,
    /// With --endpoint: the directory with the digests.
    #[arg(long, value_name = "DIR", required_unless_present = "data", conflicts_with = "data")]
    digests: Option<PathBuf>,
    /// The signing key.
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
    /// With --data: the shard's number, if the data is one shard's. With --endpoint: only this shard.
    #[arg(long, default_value_t = 0)]
    shard: u32,
    /// Include a hash of all accounts, loans and limits. Reads every one of them.
    #[arg(long)]
    books: bool,
    /// Write to this file [default: standard output].
    #[arg(long, value_name = "FILE", conflicts_with = "endpoint")]
    out: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let key = signing_key(&arguments.key)?;
    match arguments.location.location() {
        LedgerLocation::Directory(data) => sign_local_ledger_digest(arguments, data, &key, json),
        LedgerLocation::Cluster(connection) => {
            let digests_dir =
                arguments.digests.as_deref().ok_or_else(|| Failure::usage("--digests is missing"))?;
            let shards = ShardProofClient::new(&connection)?;
            let signed_digests = shards.sign(digests_dir, &key, arguments.shard, arguments.books)?;
            let digests: Vec<_> =
                signed_digests.iter().map(|(_, digest)| super::fields::digest_json(digest)).collect();
            let line = |(path, digest): &(PathBuf, Digest)| {
                format!("{}: {} records\n{}\n", digest.origin, digest.head.size, path.display())
            };
            let text: String = signed_digests.iter().map(line).collect();
            print_result(json, &serde_json::json!({ "digests": digests }), &text)
        }
    }
}

fn sign_local_ledger_digest(
    arguments: &Arguments,
    data: &Path,
    key: &SigningKey,
    json: bool,
) -> Result<Exit, Failure> {
    let ledger = open_existing(data)?;
    let content =
        if arguments.books { HistoryHeadContent::TotalsAndBooks } else { HistoryHeadContent::Totals };
    let (digest, note) = sign_and_store_digest(&ledger, data, key, arguments.shard, content)?;
    if let Some(path) = &arguments.out {
        std::fs::write(path, &note).map_err(file_failure(path))?;
    }
    print_result(json, &super::fields::digest_json(&digest), if arguments.out.is_some() { "" } else { &note })
}

pub(super) fn signing_key(path: &Path) -> Result<SigningKey, Failure> {
    SigningKey::parse(&super::read(path)?).map_err(|error| {
        Failure::rejected(format!("{}: {error}", path.display())).with_help("create one with `fen proof key`")
    })
}

/// Signs the current history and stores the signed note in the data directory.
pub(super) fn sign_and_store_digest(
    ledger: &Ledger,
    directory: &Path,
    key: &SigningKey,
    shard: u32,
    content: HistoryHeadContent,
) -> Result<(Digest, String), Failure> {
    let head = ledger.history_head(content).map_err(|error| ledger_stopped_failure(&error))?;
    let (digest, note) = sign_history_head(&head, key, shard)?;
    stored::store_digest(&stored::digest_dir(directory), &digest, &note)?;
    Ok((digest, note))
}
