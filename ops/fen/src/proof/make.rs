//! `fen proof make`: creates an inclusion proof for a transfer or a non-monetary operation, or a consistency
//! proof between two digests.

use super::caller::LoanEventArguments;
use super::digest::{sign_and_store_digest, signing_key};
use super::shards::{ProofRequest, ShardProofClient, build_consistency_proof, build_proof};
use super::stored::{self, StoredDigest, read_digest};
use crate::books::{LedgerArguments, LedgerLocation};
use crate::errors::{ledger_stopped_failure, open_existing};
use crate::exit::{Exit, Failure, file_failure, print_result};
use clap::Args;
use fen_api::proofs::{build_consistency_reply, build_inclusion_reply};
use fen_ledger::proof::HistoryHeadContent;
use fen_ledger::{Direction, Ledger, LoanNumber, Transfer};
use serde_json::json;
use std::path::{Path, PathBuf};

/// Prove that a transfer was booked, or who requested it, or that a digest continues an older one.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen proof make --data ./books --transfer 4711 --out 4711.tlog-proof
  fen proof make --data ./books --transfer 4711 --digest 2026-03-02.digest
  fen proof make --data ./books --transfer 4711 --key retail.key
  fen proof make --data ./books --transfer 4711 --who --for-auditor
  fen proof make --data ./books --loan 17 --event write_off
  fen proof make --data ./books --order 8001
  fen proof make --data ./books --from 2026-03-01.digest --to 2026-03-02.digest
  fen proof make --endpoint 127.0.0.1:7001 --certificates fen-dev --transfer 4711 --digests ./digests

Without --digest or --key the newest signed digest is used: from the data directory, or on a cluster from the shard's directory under --digests.

A transfer between two shards is proved where the payer is: as a reservation and its post.

With --order the id is that of a receivable, of a part that changed hands (`fen receivable show --json`), or of a decision.
With --who or --loan the proof needs all records back to the last one that names a user. If they include other operations, it needs --for-auditor.
Exits 1 if nothing can be proved: no such transfer, not covered by the digest yet, or a history that does not match it.")]
pub(super) struct Arguments {
    #[command(flatten)]
    location: LedgerArguments,
    /// With --endpoint: the directory with the digests.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["data", "digest"])]
    digests: Option<PathBuf>,
    /// The transfer to prove.
    #[arg(long, value_name = "ID", value_parser = crate::ids::parse_id_or_iban, required_unless_present_any = ["from", "loan", "order"])]
    transfer: Option<u128>,
    /// The order to prove, if it moved no money: a receivable that was confirmed or passed on, or a credit decision.
    #[arg(long, value_name = "ID", value_parser = crate::ids::parse_id_or_iban, conflicts_with_all = ["transfer", "loan", "from"])]
    order: Option<u128>,
    #[command(flatten)]
    event: LoanEventArguments,
    /// Also prove who requested and who approved it.
    #[arg(long, conflicts_with = "from")]
    who: bool,
    /// With --who or --loan: allow the file to contain other customers' records.
    #[arg(long, conflicts_with = "from")]
    for_auditor: bool,
    /// Base the proof on this digest.
    #[arg(long, value_name = "FILE", conflicts_with = "from")]
    digest: Option<PathBuf>,
    /// Base the proof on a new digest, signed with this key.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["digest", "from"])]
    key: Option<PathBuf>,
    /// With --key: the shard's number, if the data is one shard's.
    #[arg(long, default_value_t = 0, requires = "key")]
    shard: u32,
    /// The older digest.
    #[arg(long, value_name = "FILE", requires = "to", conflicts_with = "transfer")]
    from: Option<PathBuf>,
    /// The newer digest.
    #[arg(long, value_name = "FILE", requires = "from")]
    to: Option<PathBuf>,
    /// Write to this file [default: standard output].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let text = match arguments.location.location() {
        LedgerLocation::Directory(data) => prove_on_local_ledger(arguments, data)?,
        LedgerLocation::Cluster(connection) => {
            prove_on_cluster(arguments, &ShardProofClient::new(&connection)?)?
        }
    };
    let Some(path) = &arguments.out else { return print_result(json, &json!({ "proof": text }), &text) };
    std::fs::write(path, &text).map_err(file_failure(path))?;
    print_result(json, &json!({ "proof": text }), &format!("{}: {} bytes\n", path.display(), text.len()))
}

/// Number of a loan's most recent postings that are searched for an event.
const SEARCHED_LOAN_POSTINGS_MAX: u32 = fen_ledger::statement::LINES_MAX;

impl Arguments {
    /// Returns whether the caller's identity is to be proved too.
    pub(super) fn proves_caller_identity(&self) -> bool {
        self.who || self.event.loan().is_some()
    }

    /// Builds the proof request. `postings` returns a loan's postings, newest first.
    fn proof_request(
        &self,
        postings: impl Fn(u128) -> Result<Vec<Transfer>, Failure>,
    ) -> Result<ProofRequest, Failure> {
        let (id, is_non_monetary) = match (self.event.loan(), self.transfer, self.order) {
            (Some(loan), _, _) => (self.event.transfer(loan, &postings(loan.get())?)?.get(), false),
            (None, Some(id), _) => (id, false),
            (None, None, Some(id)) => (id, true),
            (None, None, None) => {
                return Err(Failure::usage(
                    "specify a transfer, an order, a loan and its event, or two digests",
                ));
            }
        };
        Ok(ProofRequest {
            id,
            is_non_monetary,
            includes_caller: self.proves_caller_identity(),
            is_for_auditor: self.for_auditor,
        })
    }
}

fn prove_on_local_ledger(arguments: &Arguments, data: &Path) -> Result<String, Failure> {
    let ledger = open_existing(data)?;
    if let (Some(from), Some(to)) = (&arguments.from, &arguments.to) {
        let (older, newer) = read_digest_pair(from, to)?;
        let (from_size, to_size) = (older.digest.head.size, newer.digest.head.size);
        let reply =
            ledger.record_tree().and_then(|mut tree| build_consistency_reply(&mut tree, from_size, to_size));
        return build_consistency_proof(
            older,
            newer,
            &reply.map_err(|error| ledger_stopped_failure(&error))?,
        );
    }
    let request = arguments.proof_request(|loan| {
        let postings =
            ledger.loan_postings(LoanNumber(loan), Direction::NewestFirst, SEARCHED_LOAN_POSTINGS_MAX);
        postings.map_err(|error| ledger_stopped_failure(&error))
    })?;
    let stored = load_or_sign_digest(&ledger, data, arguments)?;
    let message = request.to_wire(0, stored.digest.head.size);
    let reply = ledger.record_tree().and_then(|mut tree| build_inclusion_reply(&mut tree, &message));
    let reply = reply.map_err(|error| ledger_stopped_failure(&error))?;
    if reply.record.is_empty() {
        return Err(Failure::not_found(format!("{} does not exist in this ledger", request.name())));
    }
    build_proof(stored, &reply, request)
}

fn prove_on_cluster(arguments: &Arguments, shards: &ShardProofClient) -> Result<String, Failure> {
    if let (Some(from), Some(to)) = (&arguments.from, &arguments.to) {
        let (older, newer) = read_digest_pair(from, to)?;
        return shards.prove_consistency(older, newer);
    }
    let request = arguments.proof_request(|loan| {
        shards.loan_postings(LoanNumber(loan), Direction::NewestFirst, SEARCHED_LOAN_POSTINGS_MAX)
    })?;
    if let Some(path) = &arguments.digest {
        return shards.prove_inclusion(read_digest(path)?, request);
    }
    let missing = || Failure::usage("specify a digest with --digest, or their directory with --digests");
    let digests = arguments.digests.as_deref().ok_or_else(missing)?;
    if let Some(path) = &arguments.key {
        shards.sign(digests, &signing_key(path)?, arguments.shard, false)?;
    }
    shards.prove_inclusion_on_any_shard(digests, request)
}

fn load_or_sign_digest(ledger: &Ledger, data: &Path, arguments: &Arguments) -> Result<StoredDigest, Failure> {
    if let Some(path) = &arguments.digest {
        return read_digest(path);
    }
    if let Some(path) = &arguments.key {
        let key = signing_key(path)?;
        let (digest, signed_note) =
            sign_and_store_digest(ledger, data, &key, arguments.shard, HistoryHeadContent::Totals)?;
        return Ok(StoredDigest { digest, signed_note });
    }
    stored::read_newest_digest(&stored::digest_dir(data))?.ok_or_else(|| {
        Failure::rejected(
            "no digest of this ledger has been signed yet, so there is nothing to prove against",
        )
        .with_help("sign one with `fen proof digest`, or pass --key to sign one now")
    })
}

/// Reads the older and the newer digest.
fn read_digest_pair(from: &Path, to: &Path) -> Result<(StoredDigest, StoredDigest), Failure> {
    let (older, newer) = (read_digest(from)?, read_digest(to)?);
    let (from_size, to_size) = (older.digest.head.size, newer.digest.head.size);
    if from_size > to_size {
        return Err(Failure::usage(format!(
            "--from covers {from_size} records, more than the {to_size} of --to: give the older digest first"
        )));
    }
    Ok((older, newer))
}
