//! The load and the oracle of a run with a changing topology.
//!
//! **Invariants.** The expected balances are the sums of the acknowledged transfers, and depend on no read from
//! the cluster. A batch with an unknown outcome is sent again with the same ids. No account has a limit, so any
//! rejection is an error.

use crate::drive::open_account_batches;
use crate::error::LoadResult;
use crate::target::{ClusterTarget, Target as _};
use crate::workload::{Workload, build_account};
use crate::{NoProgress, ProgressObserver};
use fen_api::{Client, ClientError, wire};
use fen_ledger::{Account, AccountId, Amount, CreateTransferStatus, Transfer};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// One of the bank's own accounts, of which every shard has a part.
const BANK_ACCOUNT_ID: AccountId = AccountId::new(0xffff_ffff_ffff_ffff_0000_0000_000c_4a05);
/// The time after which a batch with an unknown outcome fails the run. It covers a fault and the action after it.
const PAYMENT_TIMEOUT: Duration = Duration::from_mins(4);
/// The pause between two snapshot reads, and before a batch is sent again.
const REQUEST_INTERVAL: Duration = Duration::from_millis(50);

/// The sums of the acknowledged transfers, and the errors that the clients have found.
#[derive(Default)]
struct Oracle {
    transfer_count: u64,
    total_amount: u128,
    debits: BTreeMap<AccountId, u128>,
    credits: BTreeMap<AccountId, u128>,
    errors: Vec<String>,
}

impl Oracle {
    fn record_outcome(&mut self, transfer: &Transfer, status: CreateTransferStatus) {
        // `exists` means that an earlier attempt succeeded.
        if !matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists) {
            self.errors.push(format!("transfer {} was rejected with {}", transfer.id.get(), status.name()));
            return;
        }
        let amount = transfer.amount.get();
        self.transfer_count += 1;
        self.total_amount += amount;
        *self.debits.entry(transfer.debit_account_id).or_default() += amount;
        *self.credits.entry(transfer.credit_account_id).or_default() += amount;
    }

    /// Compares an account with the acknowledged transfers. No payment may be in flight.
    fn check_account(&self, id: AccountId, found: Option<&Account>) -> Option<String> {
        let sum = |sums: &BTreeMap<AccountId, u128>| sums.get(&id).copied().unwrap_or(0);
        let (debits, credits) = (sum(&self.debits), sum(&self.credits));
        let Some(account) = found else { return Some(format!("account {} does not exist", id.get())) };
        let balances =
            [account.debits_posted, account.credits_posted, account.debits_pending, account.credits_pending];
        (balances.map(Amount::get) != [debits, credits, 0, 0]).then(|| {
            format!(
                "account {} has balances {:?}, but the acknowledged transfers sum to debits of {debits} and \
                 credits of {credits}",
                id.get(),
                account.balances()
            )
        })
    }

    /// Checks that both sides of the trial balance equal the acknowledged total, and that nothing is in transit.
    fn check_trial_balance(&self, ledgers: &[wire::LedgerTotals]) -> Option<String> {
        let total = self.total_amount.to_string();
        let is_correct = matches!(ledgers, [ledger]
            if ledger.debits_posted == total
                && ledger.credits_posted == total
                && ledger.debits_pending == "0"
                && ledger.credits_pending == "0");
        (!is_correct).then(|| {
            format!("the trial balance is {ledgers:?}, but the acknowledged transfers sum to {total}")
        })
    }
}

/// Checks that a snapshot of all accounts sums to zero, and includes the amount acknowledged before the read.
fn check_snapshot(accounts: &[Option<Account>], acknowledged_amount: u128) -> Option<String> {
    let missing = accounts.iter().filter(|account| account.is_none()).count();
    let debits: u128 = accounts.iter().flatten().map(|account| account.debits_posted.get()).sum();
    let credits: u128 = accounts.iter().flatten().map(|account| account.credits_posted.get()).sum();
    (missing > 0 || debits != credits || debits < acknowledged_amount).then(|| {
        format!(
            "a snapshot read has debits of {debits}, credits of {credits} and {missing} missing accounts; \
             transfers of {acknowledged_amount} were acknowledged before it"
        )
    })
}

/// Makes payments between random customers and with the bank, and checks the cluster against the responses.
pub(super) struct Payments {
    workload: Workload,
    accounts: Vec<Account>,
    next_batch_number: AtomicU64,
    oracle: Mutex<Oracle>,
}

impl Payments {
    pub(super) fn new(workload: Workload) -> Self {
        let customers = (0..workload.accounts).map(|number| workload.account(number));
        let accounts = customers.chain([Account { id: BANK_ACCOUNT_ID, ..build_account(0) }]).collect();
        Self { workload, accounts, next_batch_number: AtomicU64::new(0), oracle: Mutex::default() }
    }

    fn account_ids(&self) -> Vec<AccountId> {
        self.accounts.iter().map(|account| account.id).collect()
    }

    pub(super) fn open_accounts(&self, cluster: &ClusterTarget) -> LoadResult<()> {
        open_account_batches(cluster, std::iter::once(self.accounts.clone()), &NoProgress)
    }

    pub(super) fn acknowledged_transfer_count(&self) -> u64 {
        self.oracle.lock().transfer_count
    }

    /// Returns and clears the errors that the clients have found.
    pub(super) fn take_errors(&self) -> Vec<String> {
        std::mem::take(&mut self.oracle.lock().errors)
    }

    /// Returns the next batch. The bank pays one transfer in ten and receives another. Batch sizes vary, so that
    /// some batches need only one shard.
    fn next_batch(&self) -> Vec<Transfer> {
        let number = self.next_batch_number.fetch_add(1, Ordering::Relaxed);
        let mut transfers = self.workload.batch_transfers(number);
        transfers.truncate(1 + usize::try_from(number).unwrap_or(0) % transfers.len());
        for (transfer, position) in transfers.iter_mut().zip(number..) {
            match position % 10 {
                0 => transfer.debit_account_id = BANK_ACCOUNT_ID,
                5 => transfer.credit_account_id = BANK_ACCOUNT_ID,
                _ => {}
            }
        }
        transfers
    }

    /// Sends one batch after another until `stop` is set. A batch whose outcome stays unknown is recorded as an
    /// error and ends the loop.
    pub(super) fn pay_until_stopped(
        &self,
        cluster: &ClusterTarget,
        progress: &dyn ProgressObserver,
        stop: &AtomicBool,
    ) {
        while !stop.load(Ordering::Relaxed) {
            if let Err(error) = self.send_batch(cluster, &self.next_batch()) {
                self.oracle.lock().errors.push(format!("a batch of transfers failed: {error}"));
                return;
            }
            progress.batch_completed(0);
        }
    }

    fn send_batch(&self, cluster: &ClusterTarget, transfers: &[Transfer]) -> Result<(), ClientError> {
        let deadline = Instant::now() + PAYMENT_TIMEOUT;
        let outcomes = loop {
            match cluster.block_on(cluster.next_client().create_transfers(transfers)) {
                Err(error) if is_transient(&error) && Instant::now() < deadline => {
                    std::thread::sleep(REQUEST_INTERVAL);
                }
                result => break result?,
            }
        };
        let mut oracle = self.oracle.lock();
        for (transfer, outcome) in transfers.iter().zip(outcomes) {
            oracle.record_outcome(transfer, outcome.status);
        }
        Ok(())
    }

    /// Reads and checks all accounts with `client`, which must use snapshot reads, until `stop` is set. Returns the
    /// number of snapshots. It is an error if no read succeeds.
    pub(super) fn check_snapshots_until_stopped(
        &self,
        cluster: &ClusterTarget,
        client: &Client,
        stop: &AtomicBool,
    ) -> u64 {
        let (ids, mut count) = (self.account_ids(), 0);
        while !stop.load(Ordering::Relaxed) {
            let acknowledged_amount = self.oracle.lock().total_amount;
            let error = match cluster.block_on(client.lookup_accounts(&ids)) {
                Ok(accounts) => {
                    count += 1;
                    check_snapshot(&accounts, acknowledged_amount)
                }
                Err(error) if is_transient(&error) => None,
                Err(error) => Some(format!("a snapshot read failed: {error}")),
            };
            self.oracle.lock().errors.extend(error);
            std::thread::sleep(REQUEST_INTERVAL);
        }
        if count == 0 {
            self.oracle.lock().errors.push("no snapshot read succeeded".to_owned());
        }
        count
    }

    /// Checks the trial balance and every account, and runs the cluster's verification. No payment may be in flight.
    pub(super) fn find_mismatches(&self, cluster: &ClusterTarget) -> LoadResult<Vec<String>> {
        let ids = self.account_ids();
        let accounts = cluster.accounts(&ids)?;
        let trial_balance = cluster.block_on(cluster.next_client().trial_balance())?;
        let mut mismatches = Vec::new();
        cluster.audit(&mut mismatches)?;
        let oracle = self.oracle.lock();
        mismatches.extend(oracle.check_trial_balance(&trial_balance.ledgers));
        for (id, found) in ids.iter().zip(&accounts) {
            mismatches.extend(oracle.check_account(*id, found.as_ref()));
        }
        Ok(mismatches)
    }
}

/// Returns whether an injected fault can cause this error.
fn is_transient(error: &ClientError) -> bool {
    matches!(error, ClientError::Unreachable { .. } | ClientError::NoRoom(_))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(debits: u128, credits: u128) -> Account {
        Account {
            debits_posted: Amount::new(debits),
            credits_posted: Amount::new(credits),
            ..build_account(0)
        }
    }

    /// Returns an oracle with one acknowledged transfer of 7 from the bank, and one rejected transfer.
    fn oracle_with_payment_from_bank() -> Oracle {
        let transfer = Transfer {
            debit_account_id: BANK_ACCOUNT_ID,
            credit_account_id: AccountId::new(1),
            amount: Amount::new(7),
            ..Transfer::default()
        };
        let mut oracle = Oracle::default();
        oracle.record_outcome(&transfer, CreateTransferStatus::Exists);
        oracle.record_outcome(&transfer, CreateTransferStatus::ExceedsCredits);
        oracle
    }

    #[test]
    fn lost_duplicated_pending_and_rejected_transfers_are_detected() {
        let oracle = oracle_with_payment_from_bank();
        assert_eq!(oracle.errors.len(), 1);
        assert_eq!(oracle.check_account(BANK_ACCOUNT_ID, Some(&account(7, 0))), None);
        let pending = Account { debits_pending: Amount::new(7), ..account(7, 0) };
        for wrong in [None, Some(account(0, 0)), Some(account(14, 0)), Some(pending)] {
            assert!(oracle.check_account(BANK_ACCOUNT_ID, wrong.as_ref()).is_some(), "{wrong:?}");
        }
    }

    #[test]
    fn trial_balance_must_equal_the_acknowledged_total() {
        let check = |posted: &str, pending: &str| {
            oracle_with_payment_from_bank().check_trial_balance(&[wire::LedgerTotals {
                debits_posted: posted.to_owned(),
                credits_posted: posted.to_owned(),
                debits_pending: pending.to_owned(),
                credits_pending: pending.to_owned(),
                ..wire::LedgerTotals::default()
            }])
        };
        assert_eq!(check("7", "0"), None);
        assert!(check("14", "0").is_some());
        assert!(check("7", "7").is_some());
    }

    #[test]
    fn unbalanced_stale_and_incomplete_snapshots_are_detected() {
        let (payer, payee) = (Some(account(7, 0)), Some(account(0, 7)));
        assert_eq!(check_snapshot(&[payer, payee], 7), None);
        assert!(check_snapshot(&[payer, Some(account(0, 0))], 0).is_some());
        assert!(check_snapshot(&[payer, payee], 8).is_some());
        assert!(check_snapshot(&[payer, payee, None], 7).is_some());
    }
}
