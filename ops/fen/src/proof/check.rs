//! `fen proof check`: verifies a file using only a public key, and reports what it proves.

use super::caller::HistoryExcerptReport;
use super::fields::{decode_transfer, digest_json, transfer_json};
use crate::exit::{Exit, Failure, print_result};
use crate::print::{self, count};
use clap::Args;
use fen_proof::{Digest, Excerpt, PublicKey, VerifiedClaim, check};
use serde_json::{Value, json};
use std::fmt::Display;
use std::path::{Path, PathBuf};

/// Check a digest or a proof. Needs no ledger.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen proof check 4711.tlog-proof --key retail.key.pub
  fen proof check 4711.tlog-proof --key retail.key.pub --digest 2026-03-02.digest

A proof is only as good as its digest: compare it with the published one, or use --digest.
Exit codes: 0 the proof is valid, 1 it is not, with the reason.")]
pub(super) struct Arguments {
    /// The digest or proof.
    file: PathBuf,
    /// The public key: the key itself, or a file with it.
    #[arg(long, value_name = "FILE or KEY")]
    key: String,
    /// A digest that you already have. The proof must be based on it.
    #[arg(long, value_name = "FILE")]
    digest: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let key = public_key(&arguments.key)?;
    let text = super::read(&arguments.file)?;
    if Excerpt::is_excerpt(&text) {
        let (excerpt, digest) =
            Excerpt::check(&text, &key).map_err(|error| rejected_file_failure(&arguments.file, &error))?;
        arguments.require_digest(&key, &[&digest])?;
        let (history, report) =
            (describe_digest_coverage(&digest), HistoryExcerptReport::from_excerpt(&excerpt, digest));
        return print_result(json, &report.to_json(), &report.to_text(&history));
    }
    let checked = check(&text, &key).map_err(|error| rejected_file_failure(&arguments.file, &error))?;
    match &checked {
        VerifiedClaim::Digest(digest) | VerifiedClaim::Inclusion { digest, .. } => {
            arguments.require_digest(&key, &[digest])?;
        }
        VerifiedClaim::Consistency { older, newer } => arguments.require_digest(&key, &[older, newer])?,
    }
    print_result(json, &verified_proof_json(&checked), &format_check_result(&checked))
}

fn rejected_file_failure(path: &Path, reason: &dyn Display) -> Failure {
    Failure::rejected(format!("{}: {reason}", path.display()))
}

impl Arguments {
    /// Checks that the file is based on the digest that the caller supplied, if any.
    fn require_digest(&self, key: &PublicKey, digests: &[&Digest]) -> Result<(), Failure> {
        let Some(path) = &self.digest else { return Ok(()) };
        let expected =
            Digest::open(&super::read(path)?, key).map_err(|error| rejected_file_failure(path, &error))?;
        let is_expected = |digest: &&Digest| digest.head == expected.head && digest.origin == expected.origin;
        if digests.iter().any(is_expected) {
            return Ok(());
        }
        Err(rejected_file_failure(
            &self.file,
            &format!("it is not based on the digest in {}", path.display()),
        ))
    }
}

fn public_key(text: &str) -> Result<PublicKey, Failure> {
    let path = Path::new(text);
    let encoded = if path.exists() || !text.contains('+') { super::read(path)? } else { text.to_owned() };
    PublicKey::parse(&encoded).map_err(|error| Failure::usage(format!("--key: {error}")))
}

fn verified_proof_json(checked: &VerifiedClaim) -> Value {
    match checked {
        VerifiedClaim::Digest(digest) => json!({ "proves": "digest", "digest": digest_json(digest) }),
        VerifiedClaim::Inclusion { record, index, digest } => {
            let transfer = transfer_json(&decode_transfer(record));
            json!({ "proves": "inclusion", "record": index, "transfer": transfer, "digest": digest_json(digest) })
        }
        VerifiedClaim::Consistency { older, newer } => {
            json!({ "proves": "consistency", "older": digest_json(older), "newer": digest_json(newer) })
        }
    }
}

fn describe_digest_coverage(digest: &Digest) -> String {
    let date = digest.date.as_deref().map_or_default(|date| format!(", business date {date}"));
    let records = print::plural(digest.head.size, "record", "records");
    format!("{} {records} of {}{date}", count(digest.head.size), digest.origin)
}

fn format_check_result(checked: &VerifiedClaim) -> String {
    match checked {
        VerifiedClaim::Digest(digest) => format!("The key signed this digest.\n\n{}", digest.to_text()),
        VerifiedClaim::Inclusion { record, index, digest } => {
            let transfer = decode_transfer(record);
            format!(
                "This transfer is record {index} of the signed history: the first {}.\n\ntransfer \
                 {}\n  debit  {}\n  credit {}\n  amount {} {}\n  code   {}\n  stamp  {}\n",
                describe_digest_coverage(digest),
                transfer.id,
                transfer.debit_account_id,
                transfer.credit_account_id,
                print::unsigned_money(transfer.ledger.get(), transfer.amount.get()),
                print::currency(transfer.ledger.get()),
                transfer.code.get(),
                transfer.timestamp,
            )
        }
        VerifiedClaim::Consistency { older, newer } => format!(
            "Nothing was changed or removed between the two digests: the first {}\nbegin with the first {}.\n",
            describe_digest_coverage(newer),
            describe_digest_coverage(older)
        ),
    }
}
