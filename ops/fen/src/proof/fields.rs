//! Digests and transfers as they appear in the reports of `fen proof`.

use data_encoding::HEXLOWER;
use fen_json::reply::TransferResponse;
use fen_ledger::Transfer;
use fen_proof::{Digest, RECORD_BYTES};
use serde_json::{Value, json};
use zerocopy::FromBytes as _;

pub(super) fn digest_json(digest: &Digest) -> Value {
    let hex = digest.books.map(|books| HEXLOWER.encode(&books));
    let totals = digest.totals.iter().map(|line| {
        json!({
            "ledger": line.ledger, "accounts": line.accounts,
            "debits_posted": line.debits_posted.to_string(), "credits_posted": line.credits_posted.to_string(),
            "debits_pending": line.debits_pending.to_string(), "credits_pending": line.credits_pending.to_string(),
        })
    });
    json!({
        "origin": digest.origin, "records": digest.head.size, "root": digest.head.root.to_string(),
        "identity": format!("{:016x}", digest.identity), "date": digest.date, "clock": digest.clock,
        "books": hex, "totals": totals.collect::<Vec<_>>(),
    })
}

pub(super) fn transfer_json(transfer: &Transfer) -> Value {
    json!(TransferResponse::from(transfer))
}

pub(super) fn decode_transfer(record: &[u8; RECORD_BYTES]) -> Transfer {
    Transfer::read_from_bytes(record).expect("a record has the size of a transfer")
}
