//! The source shard's last steps of a cross-shard transfer: it posts or voids the reserved amount according to
//! the target shard's decision, and removes completed transfers. See `cross_shard_transfer.rs`.

use super::{ShardLedger, invalid_entry_error, serves_payer};
use crate::cross_shard_transfer::ranges::AcceptedRange;
use crate::cross_shard_transfer::steps::{self, EventDisposition, LegDecision};
use crate::cross_shard_transfer::table::CrossShardStage;
use crate::cross_shard_transfer::tracker::TransferMilestone;
use crate::error::ledger_io_error;
use bytes::{Bytes, BytesMut};
use fen_api::records::{self, PackedResult};
use fen_book::clearing::{self, Step, step_id};
use fen_book::{
    Amount, CreateTransferStatus as Status, CrossShardFacts, Timestamp, TimestampedStatus, Transfer,
    TransferFlags, TransferId,
};
use std::io;
use std::ops::Range;

impl ShardLedger {
    /// Source shard: posts the payments in these ranges in full.
    pub(super) fn accept_ranges(&mut self, proposal: u64, ranges: &[AcceptedRange]) -> io::Result<()> {
        let capacity = self.cross_shard_transfers.len().min(steps::TRANSFERS_PER_STEP_MAX);
        let (mut ids, mut caller_numbers) = (Vec::with_capacity(capacity), Vec::with_capacity(capacity));
        for range in ranges {
            self.cross_shard_transfers.remove_payments(*range, |row| {
                let is_served =
                    serves_payer(self.slot_ownership.as_ref(), self.shard_number, || row.payer_slot());
                if is_served {
                    ids.push(row.id);
                    caller_numbers.push(row.initiator_name_index);
                }
                is_served
            });
        }
        self.settled_transfers.reserve(ids.len());
        self.post_as_each_caller(&caller_numbers, |ledger, run| {
            ledger.post_accepted_payments(proposal, &ids[run])
        })
    }

    /// Posts payments of the current caller in full.
    fn post_accepted_payments(&mut self, proposal: u64, ids: &[TransferId]) -> io::Result<()> {
        let settled = |(id, timestamp): (&TransferId, Timestamp)| {
            let result = PackedResult { timestamp, status: Status::Created.number() };
            (TransferMilestone::TargetShardDecided, *id, result)
        };
        if self.storage.book().can_post_accepted_payments() {
            let (index, last) = self.next_index_and_timestamp(proposal, ids.len())?;
            let first = self.storage.post_accepted_payments(index, ids, last).map_err(ledger_io_error)?;
            self.settled_transfers.extend(ids.iter().zip((first.get()..).map(Timestamp::new)).map(settled));
        } else {
            let events: Vec<Transfer> =
                ids.iter().copied().map(clearing::build_full_reservation_post).collect();
            let timestamps = self.post_decisions(proposal, &events)?;
            self.settled_transfers.extend(ids.iter().zip(timestamps).map(settled));
        }
        Ok(())
    }

    /// Source shard: posts or voids the reserved amounts according to the target's decisions.
    pub(super) fn apply_leg_decisions(
        &mut self,
        proposal: u64,
        target_decisions: &[LegDecision],
    ) -> io::Result<Bytes> {
        let (mut settles, mut rejected) = (Vec::new(), Vec::new());
        let mut decisions = SingleRecordDecisions::with_capacity(target_decisions.len());
        let mut results = Vec::with_capacity(target_decisions.len());
        for decision in target_decisions {
            let open = self.cross_shard_transfers().get(decision.transfer_id);
            let open = open.filter(|open| {
                open.stage() == CrossShardStage::AwaitingTargetDecision
                    && self.owns_payer(open.transfer.debit_account_id)
            });
            let Some(open) = open else {
                results.push((
                    PackedResult { timestamp: self.storage.book().clock(), status: 0 },
                    EventDisposition::AlreadyDecided,
                ));
                continue;
            };
            let status = decision
                .status()
                .ok_or_else(|| invalid_entry_error("decision status from a later release"))?;
            let result = PackedResult { timestamp: open.transfer.timestamp, status: status.number() };
            if status != Status::Created {
                rejected.push((open.transfer.debit_account_id, decision.transfer_id));
            }
            if open.has_one_record() {
                let amount = if status == Status::Created { Ok(decision.amount) } else { Err(status) };
                decisions.add(
                    results.len(),
                    open.initiator_index(),
                    clearing::build_reservation_resolution(&open.transfer, amount),
                );
                self.cross_shard_transfers.remove_payments(
                    AcceptedRange { first_timestamp: open.transfer.timestamp, payment_count: 1 },
                    |_| true,
                );
            } else {
                self.apply_decision_to_reservation(decision, status, open.is_reservation(), &mut settles)?;
                self.settled_transfers.push((
                    TransferMilestone::TargetShardDecided,
                    decision.transfer_id,
                    result,
                ));
            }
            results.push((result, EventDisposition::Final));
        }
        for (payer, transfer_id) in rejected {
            self.customer_records.discard_description(payer, transfer_id)?;
        }
        self.settle_reservations(proposal, settles)?;
        self.settle_single_record_payments(proposal, &decisions, &mut results)?;
        let mut response = BytesMut::with_capacity(target_decisions.len() * records::RESULT_BYTES);
        for (result, state) in results {
            steps::put_result(&mut response, result, state);
        }
        Ok(response.freeze())
    }

    /// Applies a decision to a reservation that has its own record.
    fn apply_decision_to_reservation(
        &mut self,
        decision: &LegDecision,
        status: Status,
        is_reservation: bool,
        settles: &mut Vec<Transfer>,
    ) -> io::Result<()> {
        let is_pending = self.storage.book().pendings().get(decision.transfer_id).is_some();
        if status == Status::Created && is_reservation {
            let stage =
                if is_pending { CrossShardStage::ReservedOnBothShards } else { CrossShardStage::Voiding };
            self.cross_shard_transfers.advance_stage(decision.transfer_id, stage, Amount::ZERO);
            return Ok(());
        }
        if is_pending {
            settles.push(build_settlement_transfer(decision, status));
        } else if status == Status::Created {
            return Err(invalid_entry_error("an in-flight transfer without a timeout must remain reserved"));
        }
        self.cross_shard_transfers.remove(decision.transfer_id);
        Ok(())
    }

    fn settle_reservations(&mut self, proposal: u64, settles: Vec<Transfer>) -> io::Result<()> {
        let voids: Vec<bool> = settles
            .iter()
            .map(|settle| settle.flags.contains(TransferFlags::VOID_PENDING_TRANSFER))
            .collect();
        let outcomes = self.post_or_void_with_derived_ids(proposal, Step::Settle, settles)?;
        for (voids, outcome) in voids.into_iter().zip(outcomes) {
            // A reservation that expires at this exact time is released anyway.
            let expired = voids && outcome.status == Status::PendingTransferExpired;
            if outcome.status != Status::Created && !expired {
                return Err(invalid_entry_error(format!(
                    "cannot post or void a reservation against a clearing account: {}",
                    outcome.status
                )));
            }
        }
        Ok(())
    }

    /// Settles single-record payments. Each record carries its original caller, and the client receives that
    /// record's timestamp.
    fn settle_single_record_payments(
        &mut self,
        proposal: u64,
        decisions: &SingleRecordDecisions,
        results: &mut [(PackedResult, EventDisposition)],
    ) -> io::Result<()> {
        self.settled_transfers.reserve(decisions.transfers.len());
        self.post_as_each_caller(&decisions.caller_numbers, |ledger, run| {
            let (events, indexes) = (&decisions.transfers[run.clone()], &decisions.result_indexes[run]);
            let timestamps = ledger.post_decisions(proposal, events)?;
            for ((event, index), timestamp) in events.iter().zip(indexes).zip(timestamps) {
                let (result, _) = &mut results[*index];
                result.timestamp = timestamp;
                ledger.settled_transfers.push((TransferMilestone::TargetShardDecided, event.id, *result));
            }
            Ok(())
        })
    }

    /// Calls `post` for each run of payments with the same caller, while the book records that caller.
    fn post_as_each_caller(
        &mut self,
        caller_numbers: &[u32],
        mut post: impl FnMut(&mut Self, Range<usize>) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut first = 0;
        for same_caller in caller_numbers.chunk_by(|left, right| left == right) {
            let name = self.cross_shard_transfers.initiators().name(same_caller[0]).to_owned();
            self.storage.set_caller(&name);
            post(self, first..first + same_caller.len())?;
            first += same_caller.len();
        }
        if first > 0 {
            self.storage.set_caller(&self.current_caller.name);
        }
        Ok(())
    }

    /// Applies the decisions on single-record payments to the book, and returns their timestamps.
    fn post_decisions(&mut self, proposal: u64, events: &[Transfer]) -> io::Result<Vec<Timestamp>> {
        let timestamp = |TimestampedStatus { timestamp, status }| {
            let rejection = || {
                invalid_entry_error(format!("cannot apply the decision for a cross-shard payment: {status}"))
            };
            (status == Status::Created).then_some(timestamp).ok_or_else(rejection)
        };
        let facts = CrossShardFacts { allows_steps: true, ..CrossShardFacts::default() };
        self.post_transfers(proposal, events, &facts)?.into_iter().map(timestamp).collect()
    }

    /// Source shard: removes transfers that are complete.
    pub(super) fn remove_completed_transfers(&mut self, ids: &[TransferId]) -> Bytes {
        for id in ids {
            let stage = self.cross_shard_transfers().get(*id).map(|open| open.stage());
            if matches!(stage, Some(CrossShardStage::Posting | CrossShardStage::Voiding)) {
                self.cross_shard_transfers.remove(*id);
                let result = PackedResult { timestamp: self.storage.book().clock(), status: 0 };
                self.settled_transfers.push((TransferMilestone::PostedOrVoided, *id, result));
            }
        }
        Bytes::new()
    }
}

/// The targets' decisions on single-record payments: the events for the book, their callers, and the indexes
/// of their results.
struct SingleRecordDecisions {
    transfers: Vec<Transfer>,
    caller_numbers: Vec<u32>,
    result_indexes: Vec<usize>,
}

impl SingleRecordDecisions {
    fn with_capacity(count: usize) -> Self {
        Self {
            transfers: Vec::with_capacity(count),
            caller_numbers: Vec::with_capacity(count),
            result_indexes: Vec::with_capacity(count),
        }
    }

    fn add(&mut self, index: usize, caller: u32, event: Transfer) {
        self.transfers.push(event);
        self.caller_numbers.push(caller);
        self.result_indexes.push(index);
    }
}

fn build_settlement_transfer(decision: &LegDecision, status: Status) -> Transfer {
    let posts = status == Status::Created;
    Transfer {
        id: step_id(decision.transfer_id, Step::Settle),
        pending_id: decision.transfer_id,
        amount: if posts { decision.amount } else { Amount::ZERO },
        flags: if posts {
            TransferFlags::POST_PENDING_TRANSFER
        } else {
            TransferFlags::VOID_PENDING_TRANSFER
        },
        ..Transfer::default()
    }
}
