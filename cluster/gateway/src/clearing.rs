//! Verifies that no money is lost or duplicated between shards: the parts of every clearing account net to
//! zero, and the transfers settled on one side are exactly those that arrived on the other.
//!
//! For a few milliseconds all shards pause cross-shard steps, as for a backup (`shard/snapshot.rs`), and
//! their states at that cut are compared. Payments continue. Each clearing account's running total is cached,
//! so the check does not slow down as history grows.

use super::scatter::decode_by_shard;
use super::{CallContext, Gateway};
use fen_api::findings::{Finding, FindingCode};
use fen_api::wire::BackupSnapshotStep;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, ShardQuery};
use fen_book::clearing::{Step, step_id};
use fen_book::{Amount, EVENTS_MAX, TransferFlags, TransferId};
use fen_raft::GroupId;
use fen_shard::snapshot::balance::AppliedCrossShardSteps;
use fen_shard::tally::{SettledTransferChecksum, clearing_account_shards};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// The delay between two attempts.
const CLEARING_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum number of attempts at a consistent cut of all shards while leaders change.
const CONSISTENT_CUT_ATTEMPTS_MAX: u32 = 5;
/// Time limit for a consistent cut, from pausing the shards to resuming them.
const CONSISTENT_CUT_TIMEOUT: Duration = Duration::from_secs(4);
/// Maximum number of one-sided transfers to report.
const ONE_SIDED_TRANSFERS_REPORTED_MAX: usize = 5;

type ClearingTotalsByShard = Vec<(GroupId, wire::ShardClearingState)>;

fn unbalanced_finding(message: String) -> Finding {
    Finding::new(FindingCode::ClearingUnbalanced, message)
}

impl Gateway {
    /// Returns the number of settled cross-shard transfers and the discrepancies found.
    pub(super) async fn verify_clearing(&self, call: &CallContext) -> (u64, Vec<Finding>) {
        let sum_failed = |error: &ServeError| {
            let message = format!("cross-shard balances could not be summed; run verify again: {error}");
            (0, vec![Finding::new(FindingCode::ComparisonIncomplete, message)])
        };
        // Scan history before pausing any shard, so that only new records remain for the pause.
        if let Err(error) = self.fetch_clearing_totals(call).await {
            return sum_failed(&error);
        }
        let mut attempts = 0;
        let (parts, applied_steps) = loop {
            attempts += 1;
            match self.take_consistent_cut(call).await {
                Ok(cut) => break cut,
                Err(error)
                    if attempts >= CONSISTENT_CUT_ATTEMPTS_MAX
                        || Instant::now() + CLEARING_RETRY_DELAY >= call.deadline =>
                {
                    return sum_failed(&error);
                }
                Err(_retryable) => tokio::time::sleep(CLEARING_RETRY_DELAY).await,
            }
        };
        let (count, imbalances) = reconcile_clearing_accounts(&parts, &applied_steps);
        let descriptions = self
            .describe_one_sided_transfers(
                &parts,
                imbalances.iter().map(|(account, _)| *account).collect(),
                call,
            )
            .await;
        (
            count,
            imbalances
                .into_iter()
                .map(|(_, error)| error)
                .chain(descriptions)
                .map(unbalanced_finding)
                .collect(),
        )
    }

    /// Takes a consistent cut while cross-shard steps are paused. Returns each shard's part and which of the
    /// pending steps were already applied.
    async fn take_consistent_cut(
        &self,
        call: &CallContext,
    ) -> Result<(ClearingTotalsByShard, AppliedCrossShardSteps), ServeError> {
        let cut_id = fen_node::identity::random_id();
        let cut_deadline = call.deadline.min(Instant::now() + CONSISTENT_CUT_TIMEOUT);
        let cut_call = CallContext::until(cut_deadline);
        let pause = self.resume_guard(cut_id);
        let result = async {
            self.run_snapshot_step_on_shards(cut_id, BackupSnapshotStep::StandStill, cut_deadline).await?;
            let mut parts = self.fetch_clearing_totals(&cut_call).await?;
            let cuts =
                parts.iter_mut().filter_map(|(group, part)| Some((*group, part.cut.as_mut()?))).collect();
            let applied_steps = self.fetch_unacknowledged_steps(cuts, &cut_call).await?;
            Ok::<_, ServeError>((parts, applied_steps))
        };
        let result = result.await;
        let resumed = pause.resume().await;
        let (result, ()) = (result?, resumed?);
        Ok(result)
    }

    async fn fetch_clearing_totals(&self, call: &CallContext) -> Result<ClearingTotalsByShard, ServeError> {
        decode_by_shard(self.query_all_shards(&ShardQuery::Clearing, call).await?)
    }

    /// Describes transfers of the given clearing accounts that exist on only one side, based on the most
    /// recent records.
    async fn describe_one_sided_transfers(
        &self,
        parts: &ClearingTotalsByShard,
        accounts: BTreeSet<u128>,
        call: &CallContext,
    ) -> Vec<String> {
        let mut descriptions = Vec::new();
        for account in accounts {
            let filter = wire::AccountFilter {
                account_id: records::u128_to_wire(account),
                limit: u32::try_from(EVENTS_MAX).unwrap_or(u32::MAX),
                debits: true,
                credits: true,
                reversed: true,
                ..wire::AccountFilter::default()
            };
            let Ok(responses) = self.query_all_shards(&ShardQuery::AccountTransfers(filter), call).await
            else {
                continue;
            };
            let pages = responses
                .into_iter()
                .filter_map(|(_, response)| peer_request::decode_message::<wire::Transfers>(response).ok());
            let candidates = find_one_sided_transfers(account, &pages.collect::<Vec<_>>(), parts);
            // The two sides record a transfer at different times, so its counterpart may be older than the
            // scanned records.
            let ids = candidates
                .iter()
                .take(EVENTS_MAX)
                .filter_map(|candidate| records::u128_to_wire(candidate.incoming_leg_id))
                .collect();
            let query = ShardQuery::Transfers(wire::Ids { ids });
            let Ok(responses) = self.query_all_shards(&query, call).await else { continue };
            let found = responses
                .into_iter()
                .filter_map(|(_, response)| peer_request::decode_message::<wire::Transfers>(response).ok());
            let found: Vec<wire::Transfer> =
                found.flat_map(|page| page.found).filter_map(|found| found.transfer).collect();
            descriptions.extend(
                candidates
                    .into_iter()
                    .filter(|candidate| !candidate.has_counterpart_in(account, &found))
                    .map(|candidate| candidate.message),
            );
        }
        descriptions.truncate(ONE_SIDED_TRANSFERS_REPORTED_MAX);
        descriptions
    }
}

/// A transfer that exists on one side and appears to be missing on the other.
struct OneSidedTransfer {
    /// The id of the arriving leg. The payer's record of a payment has the same id.
    incoming_leg_id: u128,
    /// Whether the credit exists and the debit is missing.
    is_credit_without_debit: bool,
    message: String,
}

impl OneSidedTransfer {
    /// Returns whether `found` contains the other side's record.
    fn has_counterpart_in(&self, account: u128, found: &[wire::Transfer]) -> bool {
        found.iter().any(|record| {
            let other =
                if self.is_credit_without_debit { record.credit_account_id } else { record.debit_account_id };
            records::u128_from_wire(record.id) == self.incoming_leg_id
                && records::u128_from_wire(other) == account
        })
    }
}

/// Returns the transfers of a clearing account that were debited but never credited, or vice versa.
fn find_one_sided_transfers(
    account: u128,
    pages: &[wire::Transfers],
    parts: &ClearingTotalsByShard,
) -> Vec<OneSidedTransfer> {
    let (source, target) = clearing_account_shards(account);
    let (mut sent, mut arrived) = (BTreeMap::new(), BTreeMap::new());
    let mut oldest = 0;
    for page in pages {
        let records = || page.found.iter().filter_map(|found| found.transfer.as_ref());
        if page.found.len() >= EVENTS_MAX {
            // The page is full, so this side's older records are unknown.
            oldest = oldest.max(records().map(|record| record.timestamp).min().unwrap_or(0));
        }
        for record in records() {
            let flags = TransferFlags::from_bits(u16::try_from(record.flags).unwrap_or(0));
            let (id, pending) =
                (records::u128_from_wire(record.id), records::u128_from_wire(record.pending_id));
            let posts = flags.contains(TransferFlags::POST_PENDING_TRANSFER);
            let moves =
                posts || !flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER));
            if flags.contains(TransferFlags::TO_OTHER_SHARD) {
                sent.insert(id, (id, record));
            } else if moves && records::u128_from_wire(record.credit_account_id) == account {
                sent.insert(step_id(TransferId::new(pending), Step::Leg).get(), (pending, record));
            } else if moves {
                arrived.insert(if posts { pending } else { id }, record);
            }
        }
    }
    let steps = parts.iter().filter_map(|(_, part)| part.cut.as_ref()).flat_map(|cut| &cut.steps);
    let pending_legs: BTreeSet<u128> = steps.map(|step| records::u128_from_wire(step.leg)).collect();
    let is_conclusive = |leg: &u128, timestamp: u64| timestamp > oldest && !pending_legs.contains(leg);
    let credits = arrived
        .iter()
        .filter(|(leg, record)| !sent.contains_key(leg) && is_conclusive(leg, record.timestamp));
    let credits = credits.map(|(leg, record)| {
        let message = format!(
            "shard {target} has credited {} to account {} at {}, and shard {source} has no debit for it",
            records::u128_from_wire(record.amount),
            records::u128_from_wire(record.credit_account_id),
            format_time(record.timestamp)
        );
        OneSidedTransfer { incoming_leg_id: *leg, is_credit_without_debit: true, message }
    });
    let debits = sent
        .iter()
        .filter(|(leg, (_, record))| !arrived.contains_key(leg) && is_conclusive(leg, record.timestamp));
    let debits = debits.map(|(leg, (transfer, record))| {
        let message = format!(
            "shard {source} has debited transfer {transfer}, {} from account {} at {}, and shard {target} has no credit for it",
            records::u128_from_wire(record.amount),
            records::u128_from_wire(record.debit_account_id),
            format_time(record.timestamp)
        );
        OneSidedTransfer { incoming_leg_id: *leg, is_credit_without_debit: false, message }
    });
    credits.chain(debits).collect()
}

fn format_time(timestamp: u64) -> String {
    let time = jiff::Timestamp::from_nanosecond(i128::from(timestamp));
    time.map_or_else(|_| timestamp.to_string(), |time| time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())
}

/// Reconciles the two sides of every clearing account. `applied_steps` holds the steps that were applied on
/// one side but not yet acknowledged to the other. Returns the number of settled transfers and the
/// discrepancies per account.
fn reconcile_clearing_accounts(
    parts: &ClearingTotalsByShard,
    applied_steps: &AppliedCrossShardSteps,
) -> (u64, Vec<(u128, String)>) {
    #[derive(Default)]
    struct ClearingAccountSides {
        debits: u128,
        credits: u128,
        sent_checksum: SettledTransferChecksum,
        received_checksum: SettledTransferChecksum,
    }
    let mut accounts: BTreeMap<u128, ClearingAccountSides> = BTreeMap::new();
    for part in parts.iter().flat_map(|(_, part)| &part.accounts) {
        let Some(account) = &part.account else { continue };
        let sides = accounts.entry(records::u128_from_wire(account.id)).or_default();
        sides.debits = sides.debits.wrapping_add(records::u128_from_wire(account.debits_posted));
        sides.credits = sides.credits.wrapping_add(records::u128_from_wire(account.credits_posted));
        sides.sent_checksum.add_reported_totals(part.settled, &part.mark);
        sides.received_checksum.add_reported_totals(part.arrived, &part.arrived_mark);
    }
    for step in parts.iter().filter_map(|(_, part)| part.cut.as_ref()).flat_map(|cut| &cut.steps) {
        let sides = accounts.entry(records::u128_from_wire(step.account)).or_default();
        let leg = TransferId::new(records::u128_from_wire(step.leg));
        match (step.posted, applied_steps.get(&records::u128_from_wire(step.record))) {
            (None, Some(amount)) => {
                sides.credits = sides.credits.wrapping_add(*amount);
                sides.sent_checksum.add_transfer(leg, Amount::new(*amount));
            }
            (Some(posted), None) => {
                let posted = u128::from(posted);
                sides.debits = sides.debits.wrapping_add(posted);
                sides.received_checksum.add_transfer(leg, Amount::new(posted));
            }
            (None, None) | (Some(_), Some(_)) => {}
        }
    }
    let (mut count, mut errors) = (0, Vec::new());
    for (id, ClearingAccountSides { debits, credits, sent_checksum: sent, received_checksum: arrived }) in
        &accounts
    {
        let (source, target) = clearing_account_shards(*id);
        let name = format!("clearing account {id} from shard {source} to shard {target}");
        if debits != credits {
            let message = format!(
                "{name}: its parts were debited {debits} and credited {credits}, but no transfer is \
                 in flight"
            );
            errors.push((*id, message));
        }
        count += sent.count;
        if sent.count != arrived.count {
            let (sent, arrived) = (sent.count, arrived.count);
            let message = format!(
                "{name}: {sent} transfers were settled on the source, {arrived} arrived on the target"
            );
            errors.push((*id, message));
        } else if sent != arrived {
            let message =
                format!("{name}: the {} transfers that were settled are not those that arrived", sent.count);
            errors.push((*id, message));
        }
    }
    (count, errors)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::LedgerCode;
    use fen_book::clearing::clearing_account;

    #[test]
    fn mismatched_sides_are_reported() {
        let id = clearing_account(1, 2, LedgerCode::new(156)).unwrap().get();
        let part =
            |debits: u128, credits: u128, sent: (u64, u8), arrived: (u64, u8)| wire::ShardClearingState {
                accounts: vec![wire::ClearingAccount {
                    account: Some(wire::Account {
                        id: records::u128_to_wire(id),
                        debits_posted: records::u128_to_wire(debits),
                        credits_posted: records::u128_to_wire(credits),
                        ..wire::Account::default()
                    }),
                    settled: sent.0,
                    mark: vec![sent.1; 32],
                    arrived: arrived.0,
                    arrived_mark: vec![arrived.1; 32],
                }],
                ..wire::ShardClearingState::default()
            };
        let check = |source, target| {
            reconcile_clearing_accounts(
                &vec![(GroupId(1), source), (GroupId(2), target)],
                &AppliedCrossShardSteps::new(),
            )
        };
        let (none, sent) = ((0, 0), part(0, 9, (2, 7), (0, 0)));
        assert_eq!(check(sent.clone(), part(9, 0, none, (2, 7))), (2, Vec::new()));
        assert!(check(sent.clone(), part(8, 0, none, (2, 7))).1[0].1.contains("debited 8 and credited 9"));
        assert!(check(sent.clone(), part(9, 0, none, (1, 7))).1[0].1.contains("2 transfers were settled"));
        assert!(check(sent.clone(), part(9, 0, none, (2, 8))).1[0].1.contains("not those that arrived"));
        let parts = vec![
            (GroupId(1), sent),
            (GroupId(2), part(4, 0, none, (1, 3))),
            (GroupId(3), part(5, 0, none, (1, 4))),
        ];
        let settled = reconcile_clearing_accounts(&parts, &AppliedCrossShardSteps::new());
        assert_eq!(settled, (2, Vec::new()), "the payee may have moved to another shard");
    }

    #[test]
    fn credit_without_a_debit_is_reported() {
        let account = clearing_account(2, 1, LedgerCode::new(156)).unwrap().get();
        let transfer =
            |id: u128, pending: u128, sides: (u128, u128), flags: TransferFlags| wire::FoundTransfer {
                transfer: Some(wire::Transfer {
                    id: records::u128_to_wire(id),
                    pending_id: records::u128_to_wire(pending),
                    debit_account_id: records::u128_to_wire(sides.0),
                    credit_account_id: records::u128_to_wire(sides.1),
                    amount: records::u128_to_wire(77),
                    flags: u32::from(flags.bits()),
                    timestamp: 1_766_217_226_000_000_000,
                    ..wire::Transfer::default()
                }),
            };
        let leg = |transfer_id: u128| step_id(TransferId::new(transfer_id), Step::Leg).get();
        let source = wire::Transfers {
            found: vec![
                transfer(5, 0, (1122, account), TransferFlags::PENDING),
                transfer(6, 5, (1122, account), TransferFlags::POST_PENDING_TRANSFER),
            ],
        };
        let target = wire::Transfers {
            found: vec![
                transfer(leg(5), 0, (account, 1124), TransferFlags::NONE),
                transfer(leg(7), 0, (account, 1124), TransferFlags::NONE),
            ],
        };
        let found = find_one_sided_transfers(account, &[source, target], &ClearingTotalsByShard::new());
        let message = "shard 1 has credited 77 to account 1124 at 2025-12-20T07:53:46Z, and shard 2 has no debit for it";
        assert_eq!(found.iter().map(|candidate| &*candidate.message).collect::<Vec<_>>(), [message]);
        let debit = transfer(leg(7), 0, (1122, account), TransferFlags::TO_OTHER_SHARD).transfer.unwrap();
        let credit = transfer(leg(7), 0, (account, 1124), TransferFlags::NONE).transfer.unwrap();
        assert!(
            !found[0].has_counterpart_in(account, &[credit])
                && found[0].has_counterpart_in(account, &[debit])
        );
    }
}
