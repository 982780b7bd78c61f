//! A shard's report on cross-shard money: its parts of the clearing accounts, and a fingerprint of all
//! settled transfers (`tally.rs`).

use super::{ShardReader, encode_protobuf};
use crate::tally::{ClearingAccountTotals, ClearingTally};
use bytes::Bytes;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_book::{AccountId, Timestamp};
use fen_ledger::past::HistorySource;
use fen_ledger::statement::{LINES_MAX, Period, StatementQuery, statement};
use fen_ledger::{Cursor, Direction, LedgerError, LedgerResult, StorageError};

/// Sums the transfers sent from and received by this shard between two timestamps. Concurrent callers wait
/// and reuse the result.
fn settled_clearing_totals(
    tally: &ClearingTally,
    past: &impl HistorySource,
    account_id: AccountId,
    (begin, end): (Timestamp, Timestamp),
) -> LedgerResult<ClearingAccountTotals> {
    let mut sums = tally.lock_sums();
    let totals = sums.entry((account_id, begin)).or_default();
    let (period, direction) = (Period::Stamps { min: begin, max: end }, Direction::OldestFirst);
    loop {
        let after = totals.last_included_entry;
        let request = StatementQuery { account_id, period, direction, after, limit: LINES_MAX };
        let Some(page) = statement(past, &request)? else { break };
        if let Some(error) = page.faults.first() {
            return Err(LedgerError::CorruptHistory(StorageError::UnreadableRecords(error.clone())));
        }
        for line in &page.lines {
            let is_source = line.transfer.credit_account_id == account_id;
            let side = if is_source { &mut totals.sent_checksum } else { &mut totals.received_checksum };
            side.add_record_if_settled(&line.transfer, is_source);
        }
        let last = page.lines.last().map(|line| Cursor::after(account_id, direction, line));
        totals.last_included_entry = last.or(after);
        if page.next.is_none() {
            break;
        }
    }
    Ok(*totals)
}

/// Returns the totals of this shard's parts of the clearing accounts.
fn clearing_account_totals(
    tally: &ClearingTally,
    past: &impl HistorySource,
    accounts: Vec<wire::Account>,
    range: (Timestamp, Timestamp),
) -> LedgerResult<Vec<wire::ClearingAccount>> {
    let part = |account: wire::Account| {
        let id = AccountId::new(records::u128_from_wire(account.id));
        let ClearingAccountTotals { sent_checksum, received_checksum, .. } =
            settled_clearing_totals(tally, past, id, range)?;
        Ok(wire::ClearingAccount {
            account: Some(account),
            settled: sent_checksum.count,
            mark: sent_checksum.checksum(),
            arrived: received_checksum.count,
            arrived_mark: received_checksum.checksum(),
        })
    };
    accounts.into_iter().map(part).collect()
}

impl ShardReader<'_> {
    pub(super) async fn read_clearing_totals(&self) -> Result<Bytes, ServeError> {
        // Release expired reservations first.
        self.read_state(|_machine| ()).await?;
        let (in_flight, cut) = self
            .proposer
            .group()
            .read_local(|machine| {
                (
                    machine.books().cross_shard_transfers().due_len()
                        + machine.books().claims().transactions().count(),
                    machine.cross_shard_cut(),
                )
            })
            .await?;
        let range = (self.own_history_start().await?, Timestamp::new(cut.clock));
        let (tally, accounts) = (self.proposer.clearing_tally().clone(), cut.accounts.clone());
        let parts = self
            .run_history_query(move |past| clearing_account_totals(&tally, past, accounts, range))
            .await?;
        let in_flight = u64::try_from(in_flight).unwrap_or(u64::MAX);
        Ok(encode_protobuf(&wire::ShardClearingState {
            accounts: parts,
            under_way: in_flight,
            cut: Some(cut),
        }))
    }
}
