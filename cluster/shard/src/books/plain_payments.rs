//! The source shard's first step for a batch of plain payments: transfers without flags, whose payers have no spending rule.
//!
//! **Invariant.** The effect and the response are those of the general code in `source.rs`. That code passes over a batch
//! several times and copies each event repeatedly, to prepare reservations, posts, reversals and balancing amounts.

use super::{ClearingAccounts, ShardLedger};
use crate::cross_shard_transfer::steps::{self, CROSS_SHARD_FLAG, EventDisposition};
use bytes::{Bytes, BytesMut};
use fen_api::records::{PackedResult, RESULT_BYTES};
use fen_book::clearing::{clearing_account, outgoing_reservation};
use fen_book::{CreateTransferStatus as Status, CrossShardFacts, Transfer, TransferFlags};
use std::io;

/// Returns the target shard if an event is marked as cross-shard and with nothing else.
#[inline]
fn plain_target_of(event: &Transfer) -> Option<u32> {
    let is_plain = event.flags == CROSS_SHARD_FLAG && event.pending_id.is_zero() && event.timeout.is_zero();
    u32::try_from(event.timestamp.get()).ok().filter(|_| is_plain)
}

impl ShardLedger {
    /// Reserves the cross-shard payments and posts the others. Returns `None` and changes nothing unless all events are plain.
    pub(super) fn try_reserve_plain_payments(
        &mut self,
        proposal: u64,
        events: &[Transfer],
        follows: Option<&[bool]>,
    ) -> io::Result<Option<Bytes>> {
        let Some((records, clearing)) = self.plan_plain_payments(events) else { return Ok(None) };
        self.open_missing_clearing_accounts(proposal, &clearing)?;
        let facts = CrossShardFacts { allows_steps: true, ..CrossShardFacts::default() };
        let (outcomes, open) = self.post_unless_waiting(proposal, &records, follows, &facts)?;
        let caller = self.cross_shard_transfers.initiators_mut().intern(&self.current_caller.name);
        let mut response = BytesMut::with_capacity(events.len() * RESULT_BYTES);
        for (index, (event, outcome)) in events.iter().zip(outcomes).enumerate() {
            let (outcome, disposition) = match plain_target_of(event) {
                _ if open.tentative.contains(&index) => (outcome, EventDisposition::Tentative),
                None => (outcome, EventDisposition::Final),
                Some(target) if outcome.status == Status::Created => {
                    self.cross_shard_transfers.insert_payment(event, outcome.timestamp, (target, caller));
                    (outcome, EventDisposition::InFlight)
                }
                Some(target) => self.handle_payment_outcome(event, (target, caller), outcome)?,
            };
            let result = PackedResult { timestamp: outcome.timestamp, status: outcome.status.number() };
            steps::put_result(&mut response, result, disposition);
        }
        Ok(Some(response.freeze()))
    }

    /// Returns the events for the book and their clearing accounts, if all events are plain and at least one crosses shards.
    fn plan_plain_payments(&self, events: &[Transfer]) -> Option<(Vec<Transfer>, ClearingAccounts)> {
        let book = self.storage.book();
        if !book.behaviour().posts_one_record_per_side() {
            return None;
        }
        let (mut records, mut clearing) = (Vec::with_capacity(events.len()), ClearingAccounts::default());
        for event in events {
            if event.flags == TransferFlags::NONE {
                records.push(*event);
                continue;
            }
            let account = clearing_account(self.shard_number, plain_target_of(event)?, event.ledger)?;
            if self.exceeds_clearing_limit(event.amount) || self.has_spending_rule(event.debit_account_id) {
                return None;
            }
            clearing.add(account, event.ledger);
            records.push(outgoing_reservation(&Transfer { flags: TransferFlags::NONE, ..*event }, account));
        }
        (!clearing.sorted_by_id.is_empty()).then_some((records, clearing))
    }
}
