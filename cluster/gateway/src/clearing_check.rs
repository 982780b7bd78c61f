//! Compares the clearing balances of several shards, each captured at its own point in time: in a backup's
//! snapshots, or in the live ledger while cross-shard steps are paused.
//!
//! Each cross-shard transfer is posted against a clearing account on both sides. In a consistent cut, the
//! sources and targets have posted the same amounts, except for steps that one side has applied and the other
//! has not yet learned of. Those are looked up on the other side, as of that side's cut.

use super::transfer_search::read_records;
use super::{CallContext, Gateway};
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_book::clearing::is_clearing;
use fen_book::{EVENTS_MAX, TransferFlags};
use fen_raft::GroupId;
use fen_shard::tally::clearing_account_shards;
use std::collections::BTreeMap;

/// The clearing accounts whose sides disagree, with the amount sent by one and the amount received by the
/// other.
pub(super) type ClearingImbalances = BTreeMap<u128, (u128, u128)>;

/// The ids and amounts of the records that show that the other side has applied a step.
pub(super) type AppliedCrossShardSteps = BTreeMap<u128, u128>;

/// Each shard's cut, by group id.
pub(super) type ConsistentCutsByShard = Vec<(GroupId, wire::ClearingSnapshot)>;

impl Gateway {
    /// Returns the steps that were applied but not yet acknowledged to the requesting side. The step of a payee's claim
    /// gets its `posted` amount here, if the payer's side is posted.
    pub(super) async fn fetch_unacknowledged_steps(
        &self,
        mut cuts: Vec<(GroupId, &mut wire::ClearingSnapshot)>,
        call: &CallContext,
    ) -> Result<AppliedCrossShardSteps, ServeError> {
        let steps = cuts.iter().flat_map(|(_, cut)| &cut.steps);
        let record_ids: Vec<wire::Uint128> = steps.filter_map(|step| step.record).collect();
        let (mut applied_steps, mut sent) = (AppliedCrossShardSteps::new(), BTreeMap::new());
        for (group, cut) in &cuts {
            for ids in record_ids.chunks(EVENTS_MAX) {
                let found =
                    read_records(self.router(), *group, wire::Ids { ids: ids.to_vec() }, call.deadline)
                        .await?;
                // A payment has the same id on both sides. The payee's record is the applied step.
                for record in found.into_iter().flatten().filter(|record| record.timestamp.get() <= cut.clock)
                {
                    if is_clearing(record.debit_account_id) {
                        applied_steps.insert(record.id.get(), record.amount.get());
                    } else if record.flags.contains(TransferFlags::TO_OTHER_SHARD) {
                        sent.insert([record.id.get(), record.credit_account_id.get()], record.amount.get());
                    }
                }
            }
        }
        for step in cuts.iter_mut().flat_map(|(_, cut)| &mut cut.steps) {
            let amount = sent.get(&[step.record, step.account].map(records::u128_from_wire));
            step.posted = step.posted.or(amount.map(|amount| wire::Uint128::from(*amount)));
        }
        Ok(applied_steps)
    }
}

/// Returns the clearing accounts that do not balance.
pub(super) fn find_imbalances(
    cuts: &ConsistentCutsByShard,
    applied: &AppliedCrossShardSteps,
) -> ClearingImbalances {
    let mut sides = ClearingImbalances::new();
    let mut add = |account, sent: u128, arrived: u128| {
        let sum = sides.entry(records::u128_from_wire(account)).or_default();
        *sum = (sum.0.wrapping_add(sent), sum.1.wrapping_add(arrived));
    };
    for account in cuts.iter().flat_map(|(_, cut)| &cut.accounts) {
        add(
            account.id,
            records::u128_from_wire(account.credits_posted),
            records::u128_from_wire(account.debits_posted),
        );
    }
    for step in cuts.iter().flat_map(|(_, cut)| &cut.steps) {
        let applied_amount = applied.get(&records::u128_from_wire(step.record)).copied();
        match (step.posted, applied_amount) {
            // Arrived at the target, but not yet posted by the source.
            (None, Some(amount)) => add(step.account, amount, 0),
            // Posted by the source, but not yet by the target.
            (Some(posted), None) => add(step.account, 0, u128::from(posted)),
            (None, None) | (Some(_), Some(_)) => {}
        }
    }
    sides.retain(|_, (sent, arrived)| sent != arrived);
    sides
}

/// Formats the imbalances as human-readable messages.
pub(super) fn describe_imbalances(imbalances: &ClearingImbalances) -> Vec<String> {
    let describe = |(account, (sent, arrived)): (&u128, &(u128, u128))| {
        let (source, target) = clearing_account_shards(*account);
        format!(
            "clearing account {account}: shard {source} has sent {sent} to shard {target}, where {arrived} has arrived"
        )
    };
    imbalances.iter().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::LedgerCode;
    use fen_book::clearing::clearing_account;

    #[test]
    fn in_flight_steps_are_not_reported_as_imbalances() {
        let account = records::u128_to_wire(clearing_account(1, 2, LedgerCode::new(156)).unwrap().get());
        let cut =
            |sent: u128, arrived: u128, steps: Vec<wire::InFlightTransferStep>| wire::ClearingSnapshot {
                clock: 1,
                accounts: vec![wire::Account {
                    id: account,
                    credits_posted: records::u128_to_wire(sent),
                    debits_posted: records::u128_to_wire(arrived),
                    ..wire::Account::default()
                }],
                steps,
            };
        let step = |record: u128, posted: u128| wire::InFlightTransferStep {
            account,
            record: records::u128_to_wire(record),
            posted: records::u128_to_wire(posted),
            leg: None,
        };
        let check = |source, target, applied: &[(u128, u128)]| {
            let cuts = vec![(GroupId(1), source), (GroupId(2), target)];
            describe_imbalances(&find_imbalances(&cuts, &applied.iter().copied().collect()))
        };
        let target = || cut(0, 77, Vec::new());
        assert!(check(cut(77, 0, Vec::new()), target(), &[]).is_empty());
        // The leg has arrived and the source awaits the acknowledgement, or the leg has not arrived yet.
        assert!(check(cut(70, 0, vec![step(5, 0)]), target(), &[(5, 7)]).is_empty());
        assert!(check(cut(77, 0, vec![step(5, 0)]), target(), &[]).is_empty());
        // The post of a reservation is in flight.
        assert!(check(cut(80, 0, vec![step(6, 3)]), target(), &[]).is_empty());
        assert!(check(cut(77, 0, vec![step(6, 3)]), target(), &[(6, 3)]).is_empty());
        // A credit without a matching debit.
        let found = check(cut(0, 0, Vec::new()), target(), &[]);
        assert!(found[0].contains("shard 1 has sent 0 to shard 2, where 77 has arrived"), "{found:?}");
    }
}
