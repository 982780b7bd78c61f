//! The accounts of every shard, their expected balances, and the transfer workloads.
//!
//! **Invariants.** Every shard has the same number of accounts. Expected balances are updated when a command is
//! built, because every operation must succeed. The first account of a shard never pays in the hot-merchant
//! workload and never borrows.

use super::nodes::ScaleCluster;
use super::pace::{self, ScheduledSendResult, SendSchedule, ShardCommand};
use super::plan::{ScalePlan, ScaleWorkload};
use crate::check::{ExpectedBalances, find_balance_mismatches};
use crate::error::LoadResult;
use crate::target::Target as _;
use crate::workload::{
    CNY_LEDGER, TRANSFER_AMOUNT_MAX, WorkloadRng, account_with_random_user_data, build_account,
    shard_index_in_new_cluster, transfer_with_random_user_data_and_code, uuid_v7_from_sequence,
};
use fen_book::CHUNK_RECORDS;
use fen_book::home::id_at_home;
use fen_ledger::{Account, AccountId, Amount, EVENTS_MAX, Transfer, TransferId};
use std::collections::BTreeMap;

/// An account's id and its expected posted debits and credits, in minor units.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExpectedAccountTotals {
    pub(super) id: AccountId,
    pub(super) debits: u64,
    pub(super) credits: u64,
}

/// A shard index and an account index within that shard.
type ShardAndAccount = (usize, usize);

/// Generates the scale-out benchmark's commands for all shards of one cluster, and tracks the expected balances.
pub(super) struct ClusterLoadGenerator<'a> {
    pub(super) cluster: &'a ScaleCluster,
    /// The accounts, by shard index.
    pub(super) accounts: Vec<Vec<ExpectedAccountTotals>>,
    pub(super) batch_size: u32,
    pub(super) rng: WorkloadRng,
    /// The number of transfer and loan ids issued for all shards.
    pub(super) issued_id_count: u64,
    /// The number of journal records that the transfer workloads have added to each shard.
    transfer_record_counts: Vec<usize>,
    /// The current business date, in days since 1 March 2026.
    pub(super) today: u64,
    /// The number of operations that failed, by status.
    pub(super) failures: BTreeMap<String, u64>,
}

/// Returns `count` accounts for each shard. The upper half of an id identifies the customer.
fn generate_accounts_per_shard(shards: u16, count: usize) -> Vec<Vec<ExpectedAccountTotals>> {
    let mut accounts = vec![Vec::new(); usize::from(shards)];
    let (mut missing, mut customer) = (count * accounts.len(), 0_u64);
    while missing > 0 {
        customer = customer.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let id = AccountId::new((u128::from(customer) << 64) | 1);
        let shard =
            &mut accounts[usize::try_from(shard_index_in_new_cluster(id, u32::from(shards))).unwrap_or(0)];
        if shard.len() < count {
            shard.push(ExpectedAccountTotals { id, debits: 0, credits: 0 });
            missing -= 1;
        }
    }
    accounts
}

impl<'a> ClusterLoadGenerator<'a> {
    /// Opens the accounts of every shard.
    pub(super) fn open_accounts(plan: &ScalePlan, cluster: &'a ScaleCluster) -> LoadResult<Self> {
        let count = usize::try_from(plan.accounts_per_shard).unwrap_or(0);
        let mut load = Self {
            cluster,
            accounts: generate_accounts_per_shard(cluster.size(), count),
            batch_size: plan.batch_size,
            rng: WorkloadRng::for_item(plan.seed, 0),
            issued_id_count: 0,
            transfer_record_counts: vec![0; usize::from(cluster.size())],
            today: 0,
            failures: BTreeMap::new(),
        };
        for first in (0..count).step_by(EVENTS_MAX) {
            load.send_scheduled_commands(SendSchedule::one_command_per_shard(), &mut |load, shard, _| {
                let accounts = load.accounts[shard][first..].iter().take(EVENTS_MAX).map(|account| {
                    let plain = Account { id: account.id, ..build_account(0) };
                    account_with_random_user_data(plain, &mut load.rng)
                });
                ShardCommand::CreateAccounts(accounts.collect())
            })?;
        }
        Ok(load)
    }

    /// Sends the commands that `command` builds from a shard index and a command number, and records failures.
    pub(super) fn send_scheduled_commands(
        &mut self,
        schedule: SendSchedule,
        command: &mut dyn FnMut(&mut Self, usize, u32) -> ShardCommand,
    ) -> LoadResult<ScheduledSendResult> {
        let result = pace::send_commands_on_schedule(self.cluster, schedule, &mut |shard, number| {
            command(self, shard, number)
        })?;
        for (status, count) in &result.failures {
            *self.failures.entry(status.clone()).or_default() += count;
        }
        Ok(result)
    }

    /// Returns a random index below `bound`.
    pub(super) fn random_index_below(&mut self, bound: usize) -> usize {
        usize::try_from(self.rng.next_below(bound as u64)).unwrap_or(0)
    }

    /// Builds a transfer with random user data and adds it to the expected balances.
    pub(super) fn build_and_record_transfer(
        &mut self,
        debit: ShardAndAccount,
        credit: ShardAndAccount,
        amount: u64,
    ) -> Transfer {
        self.issued_id_count += 1;
        self.accounts[debit.0][debit.1].debits += amount;
        self.accounts[credit.0][credit.1].credits += amount;
        let payer = self.accounts[debit.0][debit.1].id;
        let plain = Transfer {
            id: TransferId::new(id_at_home(uuid_v7_from_sequence(self.issued_id_count, 1), payer)),
            debit_account_id: payer,
            credit_account_id: self.accounts[credit.0][credit.1].id,
            amount: Amount::new(u128::from(amount)),
            ledger: CNY_LEDGER,
            ..Transfer::default()
        };
        transfer_with_random_user_data_and_code(plain, &mut self.rng)
    }

    fn random_transfer(&mut self, workload: ScaleWorkload, shard: usize) -> Transfer {
        let (shards, count) = (self.accounts.len(), self.accounts[shard].len());
        let payer = 1 + self.random_index_below(count - 1);
        let payee = (payer + 1 + self.random_index_below(count - 1)) % count;
        let credit = match workload {
            ScaleWorkload::Transfers | ScaleWorkload::Loans => (shard, payee),
            ScaleWorkload::CrossShard => ((shard + 1 + self.random_index_below(shards - 1)) % shards, payee),
            ScaleWorkload::HotMerchant => (0, 0),
        };
        self.transfer_record_counts[shard] += 1;
        self.transfer_record_counts[credit.0] += usize::from(credit.0 != shard);
        let amount = 1 + self.rng.next_below(TRANSFER_AMOUNT_MAX);
        self.build_and_record_transfer((shard, payer), credit, amount)
    }

    /// Fills one journal segment on every shard. From then on, new ids are checked against sealed history and the
    /// scrubber runs, as in production. Otherwise those costs would start in the middle of a measurement.
    pub(super) fn fill_first_journal_segment(&mut self) -> LoadResult<()> {
        self.fill_open_segments()?;
        self.close_full_segments()
    }

    /// Returns the number of records that still fit into a shard's open journal segment. A full segment stays open
    /// until the next record.
    fn free_segment_records(&self, shard: usize) -> usize {
        let records = self.transfer_record_counts[shard];
        records.max(1).next_multiple_of(CHUNK_RECORDS) - records
    }

    /// Returns the number of records that fit into the open journal segment of every shard.
    pub(super) fn free_segment_records_min(&self) -> usize {
        (0..self.accounts.len()).map(|shard| self.free_segment_records(shard)).min().unwrap_or(0)
    }

    /// Fills the open journal segment of every shard with local transfers.
    pub(super) fn fill_open_segments(&mut self) -> LoadResult<()> {
        while (0..self.accounts.len()).any(|shard| self.free_segment_records(shard) > 0) {
            self.send_local_transfers(|load, shard| load.free_segment_records(shard).min(EVENTS_MAX))?;
        }
        Ok(())
    }

    /// Adds one record to every shard, which starts the sealing of a full segment.
    pub(super) fn close_full_segments(&mut self) -> LoadResult<()> {
        self.send_local_transfers(|_, _| 1)
    }

    /// Sends one command to each shard, with the number of local transfers that `count` returns for it.
    fn send_local_transfers(&mut self, count: fn(&Self, usize) -> usize) -> LoadResult<()> {
        self.send_scheduled_commands(SendSchedule::one_command_per_shard(), &mut |load, shard, _| {
            let transfers =
                (0..count(load, shard)).map(|_| load.random_transfer(ScaleWorkload::Transfers, shard));
            ShardCommand::CreateTransfers(transfers.collect())
        })
        .map(drop)
    }

    /// Sends batches of random transfers to every shard on the given schedule.
    pub(super) fn send_transfers(
        &mut self,
        workload: ScaleWorkload,
        schedule: SendSchedule,
    ) -> LoadResult<ScheduledSendResult> {
        let batch_size = self.batch_size;
        self.send_scheduled_commands(schedule, &mut |load, shard, _| {
            ShardCommand::CreateTransfers(
                (0..batch_size).map(|_| load.random_transfer(workload, shard)).collect(),
            )
        })
    }

    /// Returns the failed operations, the accounts that differ from their expected balances, and the findings
    /// of the audit on all replicas.
    pub(super) fn verify_balances_and_replicas(&self) -> LoadResult<Vec<String>> {
        let failures = self.failures.iter();
        let mut faults: Vec<String> =
            failures.map(|(status, count)| format!("{count} operations failed with {status}")).collect();
        let expected = self.accounts.iter().flatten().map(|account| {
            (
                account.id,
                ExpectedBalances {
                    debits_posted: account.debits,
                    ..ExpectedBalances::credited(account.credits)
                },
            )
        });
        faults.extend(find_balance_mismatches(&self.cluster.admin_client, expected)?);
        self.cluster.admin_client.audit(&mut faults)?;
        Ok(faults)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::home::{Home, home};

    #[test]
    fn every_shard_gets_equally_many_accounts_from_its_slots() {
        for (shard, accounts) in (0_u32..).zip(generate_accounts_per_shard(24, 200)) {
            assert_eq!(accounts.len(), 200);
            for account in accounts {
                let Home::Slot(slot) = home(account.id) else { panic!("not a customer account") };
                assert!((4_096 * shard / 24..4_096 * (shard + 1) / 24).contains(&u32::from(slot.number())));
            }
        }
    }
}
