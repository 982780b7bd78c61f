//! Compares the clearing balances of several shards, each captured at its own point in time (`cut.rs`).
//!
//! Each cross-shard transfer is posted against a clearing account on both sides. In a consistent cut, the
//! sources and targets have posted the same amounts, except for steps that one side has applied and the other
//! has not yet learned of. Those are looked up on the other side, as of that side's cut.

use super::ClearingAccountIndex;
use crate::books::ShardLedger;
use crate::cross_shard_transfer::table::CrossShardStage;
use crate::tally::clearing_account_shards;
use fen_api::{records, wire};
use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::{AccountId, Transfer, TransferFlags, TransferId};
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// The clearing accounts whose sides disagree, with the amount sent by one and the amount received by the
/// other.
pub type ClearingImbalances = BTreeMap<u128, (u128, u128)>;

/// The ids and amounts of the records that show that the other side has applied a step.
pub type AppliedCrossShardSteps = BTreeMap<u128, u128>;

/// Each shard's cut, by group id.
pub type ConsistentCutsByShard = Vec<(GroupId, wire::ClearingSnapshot)>;

/// Returns the steps that were applied but not yet acknowledged to the requesting side, given the records that the cuts
/// have of their steps. The step of a payee's claim gets its `posted` amount here, if the payer's side is posted.
pub fn match_steps_to_records<'a>(
    cuts: impl Iterator<Item = &'a mut wire::ClearingSnapshot>,
    step_records: &[Transfer],
) -> AppliedCrossShardSteps {
    let (mut applied_steps, mut sent) = (AppliedCrossShardSteps::new(), BTreeMap::new());
    // A payment has the same id on both sides. The payee's record is the applied step.
    for record in step_records {
        if is_clearing(record.debit_account_id) {
            applied_steps.insert(record.id.get(), record.amount.get());
        } else if record.flags.contains(TransferFlags::TO_OTHER_SHARD) {
            sent.insert([record.id.get(), record.credit_account_id.get()], record.amount.get());
        }
    }
    for step in cuts.flat_map(|cut| &mut cut.steps) {
        let amount = sent.get(&[step.record, step.account].map(records::u128_from_wire));
        step.posted = step.posted.or(amount.map(|amount| wire::Uint128::from(*amount)));
    }
    applied_steps
}

/// Returns whether two shards' ledgers agree on what is posted and reserved between them.
pub fn agree_on_clearing(ledgers: [&ShardLedger; 2]) -> io::Result<bool> {
    let mut cuts = ConsistentCutsByShard::new();
    for ledger in ledgers {
        let mut index = ClearingAccountIndex::default();
        index.update(ledger);
        cuts.push((GroupId(ledger.number()), index.build_snapshot_cut(ledger)));
    }
    let mut step_records = Vec::new();
    for step in cuts.iter().flat_map(|(_, cut)| &cut.steps) {
        let id = TransferId::new(records::u128_from_wire(step.record));
        for ledger in ledgers {
            step_records.extend(ledger.shard().find_record(id).map_err(io::Error::other)?);
        }
    }
    let applied = match_steps_to_records(cuts.iter_mut().map(|(_, cut)| cut), &step_records);
    let [one, other] = ledgers;
    let pairs = [(one.number(), other.number()), (other.number(), one.number())];
    let is_between = |account: u128| pairs.contains(&clearing_account_shards(account));
    Ok(!find_imbalances(&cuts, &applied).into_keys().any(is_between)
        && agree_on_reservations(one, other)?
        && agree_on_reservations(other, one)?)
}

/// Returns whether the target has the legs of the source's open reservations, and no other pending leg from it.
fn agree_on_reservations(source: &ShardLedger, target: &ShardLedger) -> io::Result<bool> {
    let (pair, pendings) = ((source.number(), target.number()), target.shard().book().pendings());
    let mut legs = BTreeSet::new();
    for open in source.cross_shard_transfers().by_id() {
        if !open.is_reservation() || (open.source_shard(source.number()), open.target_shard) != pair {
            continue;
        }
        let leg = step_id(open.transfer.id, Step::Leg);
        let agrees = match open.stage() {
            CrossShardStage::AwaitingTargetDecision => true,
            CrossShardStage::ReservedOnBothShards => pendings.get(leg).is_some(),
            CrossShardStage::Posting | CrossShardStage::Voiding => {
                target.shard().find_record(leg).map_err(io::Error::other)?.is_some()
            }
        };
        if !agrees {
            return Ok(false);
        }
        legs.insert(leg);
    }
    let is_from_source =
        |account: AccountId| is_clearing(account) && clearing_account_shards(account.get()) == pair;
    let mut owned = pendings.by_age().into_iter().filter(|pending| pendings.owns(pending));
    Ok(owned.all(|leg| !is_from_source(leg.transfer.debit_account_id) || legs.contains(&leg.transfer.id)))
}

/// Returns the clearing accounts that do not balance.
pub fn find_imbalances(cuts: &ConsistentCutsByShard, applied: &AppliedCrossShardSteps) -> ClearingImbalances {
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
pub fn describe_imbalances(imbalances: &ClearingImbalances) -> Vec<String> {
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
