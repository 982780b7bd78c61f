//! The target shard's steps of a cross-shard transfer: it credits the money or rejects it permanently. See
//! `cross_shard_transfer.rs`.

use super::{ClearingAccounts, ShardLedger, invalid_entry_error};
use crate::cross_shard_transfer::decisions::{AllAccepted, is_credited_in_full};
use crate::cross_shard_transfer::steps::{self, LegDecision, LegEnd};
use crate::cross_shard_transfer::table::CrossShardTransfer;
use bytes::{Bytes, BytesMut};
use fen_api::replies;
use fen_book::clearing::{self, Step, clearing_account, is_clearing, step_id};
use fen_book::{
    AccountId, Amount, Command, CreateTransferStatus as Status, CrossShardFacts, PaymentStep, Reply,
    Timestamp, Transfer, TransferFlags, TransferId,
};
use std::collections::BTreeMap;
use std::io;
use zerocopy::IntoBytes;

impl ShardLedger {
    /// Target shard: posts incoming legs or rejects them permanently.
    pub(super) fn apply_incoming_transfers(
        &mut self,
        proposal: u64,
        (source, target): (u32, u32),
        requested: &[Transfer],
        allows_short_response: bool,
    ) -> io::Result<Bytes> {
        let mut clearing = ClearingAccounts::default();
        let mut legs = Vec::with_capacity(requested.len());
        let mut has_arrivals = false;
        for transfer in requested {
            let account = clearing_account(source, target, transfer.ledger)
                .ok_or_else(|| invalid_entry_error("no clearing account for the leg's source shard"))?;
            clearing.add(account, transfer.ledger);
            let has_one_record = transfer.flags.contains(TransferFlags::TO_OTHER_SHARD);
            has_arrivals |= has_one_record;
            let leg = if has_one_record {
                clearing::incoming_leg(&steps::without_ledger_initiated_flag(transfer), account)
            } else {
                build_target_leg(transfer, account)
            };
            #[cfg(feature = "mutations")]
            let leg = inject_bugs(leg, proposal);
            legs.push(leg);
        }
        self.open_missing_clearing_accounts(proposal, &clearing)?;
        let due = requested.iter().zip(&legs).filter(|(transfer, _)| steps::pays_due_receivable(transfer));
        // Other legs keep their original id, which already identifies what they reverse.
        let renamed_legs = legs.iter().zip(requested).filter(|(leg, transfer)| leg.id != transfer.id);
        let facts = CrossShardFacts {
            allows_steps: has_arrivals,
            payment_steps: self.reversal_steps(renamed_legs.map(|(leg, transfer)| (leg.id, transfer))),
            claim_payments: due.map(|(_, leg)| leg.id).collect(),
            ..CrossShardFacts::default()
        };
        let outcomes = self.post_transfers(proposal, &legs, &facts)?;
        if allows_short_response && let Some(response) = AllAccepted::from_outcomes(requested, &outcomes) {
            return Ok(Bytes::copy_from_slice(response.as_bytes()));
        }
        let mut response = BytesMut::with_capacity(requested.len() * size_of::<LegDecision>());
        for ((transfer, leg), outcome) in requested.iter().zip(&legs).zip(outcomes) {
            let leg_decision = if transfer.flags.contains(TransferFlags::TO_OTHER_SHARD) {
                if outcome.status.means_id_is_used()
                    && let Some(holder) = self.undecided_payment_holding(leg.id)
                {
                    self.cross_shard_transfers.mark_contested(holder.transfer.timestamp);
                }
                self.incoming_payment_decision(transfer, leg.id, outcome.status)?
            } else {
                let decided =
                    matches!(outcome.status, Status::Created | Status::Exists | Status::IdAlreadyFailed)
                        || outcome.status.is_checked_after_id();
                let leg_decision = if decided { self.leg_decision(transfer.id, leg.id)? } else { None };
                // If another transfer uses the leg's id, the leg is rejected and no record of the rejection is stored.
                leg_decision.unwrap_or_else(|| LegDecision::new(transfer.id, outcome.status, Amount::ZERO))
            };
            response.extend_from_slice(leg_decision.as_bytes());
        }
        Ok(response.freeze())
    }

    /// Target shard: permanently rejects legs that deterministically fail an assertion, unless they were
    /// already posted. The book does not plan them; it only marks their ids as used.
    pub(super) fn abort_legs(&mut self, proposal: u64, requested: &[Transfer]) -> io::Result<Bytes> {
        let has_one_record = |transfer: &Transfer| transfer.flags.contains(TransferFlags::TO_OTHER_SHARD);
        let id = |transfer: &Transfer| {
            if has_one_record(transfer) { transfer.id } else { step_id(transfer.id, Step::Leg) }
        };
        let mut aborted = BTreeMap::new();
        for transfer in requested {
            if self.find_transfer_record(id(transfer))?.is_none() {
                aborted.insert(id(transfer), PaymentStep::GivenUp);
            }
        }
        if !aborted.is_empty() {
            let facts = CrossShardFacts { payment_steps: aborted, ..CrossShardFacts::default() };
            self.apply_with_facts(proposal, &Command::Pulse, &facts)?;
        }
        let mut response = BytesMut::with_capacity(requested.len() * size_of::<LegDecision>());
        for transfer in requested {
            let leg_decision = if has_one_record(transfer) {
                self.incoming_payment_decision(transfer, transfer.id, Status::Exists)?
            } else {
                let known = self.leg_decision(transfer.id, id(transfer))?;
                known.unwrap_or_else(|| LegDecision::new(transfer.id, Status::IdAlreadyFailed, Amount::ZERO))
            };
            response.extend_from_slice(leg_decision.as_bytes());
        }
        Ok(response.freeze())
    }

    /// Returns the decision for a payment that arrived under its own id. Retries get the same decision.
    fn incoming_payment_decision(
        &self,
        requested: &Transfer,
        id: TransferId,
        status: Status,
    ) -> io::Result<LegDecision> {
        if is_credited_in_full(requested, status) {
            return Ok(LegDecision::new(requested.id, status, requested.amount));
        }
        if status.is_checked_after_id() {
            return Ok(LegDecision::new(requested.id, status, Amount::ZERO));
        }
        let rejected = |status| LegDecision::new(requested.id, status, Amount::ZERO);
        Ok(match self.find_transfer_record(id)? {
            Some(record) if record.flags.contains(TransferFlags::BURNED) => {
                rejected(stored_rejection(&record))
            }
            Some(record)
                if matches!(status, Status::Created | Status::Exists)
                    && is_clearing(record.debit_account_id) =>
            {
                LegDecision::new(requested.id, Status::Created, record.amount)
            }
            // The id is held by a payment that is itself undecided. That payment may still fail, and it must if it
            // goes in the opposite direction, so the incoming payment must not get `Exists`.
            None if status.means_id_is_used() && self.undecided_payment_holding(id).is_some() => {
                rejected(Status::IdAlreadyFailed)
            }
            // The id belongs to a different transfer on this shard.
            Some(_) | None => {
                rejected(if status == Status::Exists { Status::IdAlreadyFailed } else { status })
            }
        })
    }

    /// Marks the `contested` ids as permanently used if a split has moved their payments to another shard. An
    /// incoming payment was rejected only because such a payment held its id, so a late duplicate of the incoming
    /// payment would otherwise be credited.
    pub(super) fn mark_moved_payment_ids_used(
        &mut self,
        proposal: u64,
        contested: &[TransferId],
    ) -> io::Result<()> {
        for id in contested {
            if self.cross_shard_transfers().get(*id).is_none() {
                let facts = CrossShardFacts {
                    payment_steps: BTreeMap::from([(*id, PaymentStep::GivenUp)]),
                    ..CrossShardFacts::default()
                };
                self.apply_with_facts(proposal, &Command::Pulse, &facts)?;
            }
        }
        Ok(())
    }

    fn undecided_payment_holding(&self, id: TransferId) -> Option<CrossShardTransfer> {
        let reserves_ids = self.storage.book().behaviour().reserves_ids_of_undecided_payments();
        self.cross_shard_transfers().get(id).filter(|open| reserves_ids && open.has_one_record())
    }

    /// Returns the decision for a leg, or `None` if it never arrived.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub fn leg_decision(&self, transfer: TransferId, leg: TransferId) -> io::Result<Option<LegDecision>> {
        let Some(record) = self.find_transfer_record(leg)? else { return Ok(None) };
        if record.is_money_transfer() {
            return Ok(Some(LegDecision::new(transfer, Status::Created, record.amount)));
        }
        Ok(Some(LegDecision::new(transfer, stored_rejection(&record), Amount::ZERO)))
    }

    /// Target shard: posts or voids pending legs.
    pub(super) fn resolve_legs(&mut self, proposal: u64, ends: &[LegEnd]) -> io::Result<Bytes> {
        let end = |end: &LegEnd| Transfer {
            id: step_id(end.transfer_id, Step::LegEnd),
            pending_id: step_id(end.transfer_id, Step::Leg),
            amount: end.amount_to_post,
            flags: if end.is_post() {
                TransferFlags::POST_PENDING_TRANSFER
            } else {
                TransferFlags::VOID_PENDING_TRANSFER
            },
            ..Transfer::default()
        };
        let ends: Vec<Transfer> = ends.iter().map(end).collect();
        let outcomes = if self.storage.book().behaviour().avoids_step_id_collisions() {
            self.post_or_void_with_derived_ids(proposal, Step::LegEnd, ends)?
        } else {
            self.post_transfers(proposal, &ends, &CrossShardFacts::default())?
        };
        Ok(replies::encode_reply(&Reply::Transfers(outcomes)))
    }
}

/// Returns the rejection status stored in the marker record that reserves a rejected leg's id.
fn stored_rejection(marker: &Transfer) -> Status {
    let stored = u16::try_from(marker.user_data_32).ok().and_then(Status::from_number);
    stored.filter(|status| *status != Status::Created).unwrap_or(Status::IdAlreadyFailed)
}

/// Builds the leg on the target shard. It never expires by itself, because the source decides.
pub(super) fn build_target_leg(requested: &Transfer, clearing: AccountId) -> Transfer {
    let payer_flags = TransferFlags::BALANCING_DEBIT.with(TransferFlags::CLOSING_DEBIT);
    Transfer {
        id: step_id(requested.id, Step::Leg),
        debit_account_id: clearing,
        flags: steps::without_ledger_initiated_flag(requested).flags.without(payer_flags),
        timeout: fen_book::TimeoutSeconds::ZERO,
        timestamp: Timestamp::ZERO,
        ..*requested
    }
}

#[cfg(feature = "mutations")]
fn inject_bugs(leg: Transfer, proposal: u64) -> Transfer {
    use fen_raft::mutations::{InjectableBug, is_injected};
    if is_injected(InjectableBug::LostInClearing) {
        return Transfer { amount: Amount::new(leg.amount.get().max(2) - 1), ..leg };
    }
    // The injected bug derives the id from the time of the request.
    let id = TransferId::new(leg.id.get() ^ u128::from(proposal >> 20));
    if is_injected(InjectableBug::LegTwice) { Transfer { id, ..leg } } else { leg }
}
