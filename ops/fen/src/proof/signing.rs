//! Signs the head of a history.

use crate::exit::Failure;
use fen_ledger::LedgerTotals;
use fen_ledger::proof::HistoryHead;
use fen_proof::digest::origin;
use fen_proof::{DecimalSum, Digest, SigningKey};

/// Signs a digest of the given history head.
pub(super) fn sign_history_head(
    head: &HistoryHead,
    key: &SigningKey,
    shard: u32,
) -> Result<(Digest, String), Failure> {
    let digest = build_digest(head, key.public().name(), shard);
    let note = digest.sign(key);
    // Never publish a digest that fails verification, for example because its totals do not balance.
    Digest::open(&note, key.public()).map_err(Failure::rejected)?;
    Ok((digest, note))
}

fn build_digest(head: &HistoryHead, name: &str, shard: u32) -> Digest {
    let sum = |total: fen_ledger::Total| {
        DecimalSum::parse(&total.to_string()).expect("a total is a decimal number")
    };
    let line = |(ledger, totals): (&u32, &LedgerTotals)| fen_proof::DigestTotals {
        ledger: *ledger,
        accounts: totals.accounts,
        debits_posted: sum(totals.debits_posted),
        credits_posted: sum(totals.credits_posted),
        debits_pending: sum(totals.debits_pending),
        credits_pending: sum(totals.credits_pending),
    };
    let day = |date: fen_ledger::BusinessDate| fen_terms::Day::from_number(date.get());
    Digest {
        origin: origin(name, shard),
        head: head.head,
        identity: head.identity,
        date: head.business_date.and_then(day).map(|day| day.to_string()),
        clock: head.clock.get(),
        books: head.books,
        totals: head.ledgers.iter().map(line).collect(),
    }
}
