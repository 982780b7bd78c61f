//! The correctness check: the ledger must hold exactly the sum of all acknowledged transfers.
//!
//! During the timed phase, a response costs one pass over its statuses, and only those other than `created`
//! are stored, with their batch and index. Afterwards the batches are regenerated from their numbers, and
//! their acknowledged effects are summed into one array per side and compared with every account in the
//! ledger. Then the ledger's own audit sums its entire journal, and the transfer count must match the
//! responses. Together this shows that no acknowledged transfer is lost or duplicated.

use crate::error::LoadResult;
use crate::rejections::RejectionsByBatch;
use crate::target::Target;
use crate::workload::{GeneratedTransfer, TransferKind, Workload};
use fen_ledger::{Account, AccountId, Amount};

/// Maximum number of mismatches reported individually.
const REPORTED_MISMATCHES_MAX: usize = 20;

/// Truncates the list of mismatches and appends the number omitted.
pub(crate) fn truncate_errors(mut errors: Vec<String>) -> Vec<String> {
    let more = errors.len().saturating_sub(REPORTED_MISMATCHES_MAX);
    errors.truncate(REPORTED_MISMATCHES_MAX);
    if more > 0 {
        errors.push(format!("and {more} more"));
    }
    errors
}

/// The expected balances of one account.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
struct ExpectedBalances {
    debits_pending: u64,
    debits_posted: u64,
    credits_pending: u64,
    credits_posted: u64,
}

impl ExpectedBalances {
    fn matches(&self, account: &Account) -> bool {
        let amount = |sum: u64| Amount::new(u128::from(sum));
        account.debits_pending == amount(self.debits_pending)
            && account.debits_posted == amount(self.debits_posted)
            && account.credits_pending == amount(self.credits_pending)
            && account.credits_posted == amount(self.credits_posted)
    }
}

/// The account balances and transfer count that the ledger must hold, calculated from the acknowledged transfers.
#[derive(Clone, Debug)]
pub struct ExpectedLedger {
    workload: Workload,
    balances: Vec<ExpectedBalances>,
    created_transfer_count: u64,
    allows_other_clients: bool,
}

fn account_index(number: u64) -> usize {
    usize::try_from(number).expect("an account number fits in usize")
}

impl ExpectedLedger {
    /// Creates the expected state before any transfer: all balances are zero.
    pub fn new(workload: Workload) -> Self {
        Self {
            workload,
            balances: vec![ExpectedBalances::default(); account_index(workload.account_count())],
            created_transfer_count: 0,
            allows_other_clients: false,
        }
    }

    /// Allows the ledger to be shared with other clients, so that it may hold more transfers than expected.
    #[must_use]
    pub fn allow_other_clients_transfers(self) -> Self {
        Self { allows_other_clients: true, ..self }
    }

    /// Returns the workload being checked.
    pub fn workload(&self) -> Workload {
        self.workload
    }

    /// Returns the number of transfers that the ledger must hold.
    pub fn expected_transfer_count(&self) -> u64 {
        self.created_transfer_count
    }

    /// Regenerates a batch from its number, and adds its accepted transfers to the expected balances.
    pub fn add_batch(&mut self, batch: u64, rejections: &RejectionsByBatch) {
        let mut rejected = rejections.rejected_indices(batch).peekable();
        for (position, (_, transfer)) in (0u32..).zip(self.workload.generate_batch(batch)) {
            if rejected.next_if_eq(&position).is_none() {
                self.created_transfer_count += 1;
                self.add_transfer(&transfer);
            }
        }
    }

    fn add_transfer(&mut self, transfer: &GeneratedTransfer) {
        let (posted, reserved, released) = match transfer.kind {
            TransferKind::Plain => (transfer.amount, 0, 0),
            TransferKind::Pending => (0, transfer.amount, 0),
            TransferKind::Post { reserved } => (transfer.amount, 0, reserved),
            TransferKind::Void { reserved } => (0, 0, reserved),
        };
        let debit = &mut self.balances[account_index(transfer.debit_account)];
        debit.debits_posted += posted;
        debit.debits_pending = debit.debits_pending + reserved - released;
        let credit = &mut self.balances[account_index(transfer.credit_account)];
        credit.credits_posted += posted;
        credit.credits_pending = credit.credits_pending + reserved - released;
    }

    /// Compares the ledger with the expected sums and runs its audit. Returns the problems found, or nothing
    /// if all is correct.
    ///
    /// # Errors
    /// Returns an error if the ledger or the cluster fails.
    pub fn find_mismatches(&self, target: &dyn Target) -> LoadResult<Vec<String>> {
        let mut errors = self.check_accounts(target)?;
        let transfer_count = target.audit(&mut errors)?;
        let is_wrong = |transfer_count: &u64| {
            if self.allows_other_clients {
                *transfer_count < self.created_transfer_count
            } else {
                *transfer_count != self.created_transfer_count
            }
        };
        if let Some(transfer_count) = transfer_count.filter(is_wrong) {
            errors.push(format!(
                "{} transfers were acknowledged, but the ledger holds {transfer_count}",
                self.created_transfer_count
            ));
        }
        Ok(truncate_errors(errors))
    }

    /// Returns a message for each account whose balances differ from the expected ones.
    ///
    /// # Errors
    /// Returns an error if the ledger or the cluster fails.
    pub fn check_accounts(&self, target: &dyn Target) -> LoadResult<Vec<String>> {
        let mut errors = Vec::new();
        for numbers in self.workload.account_number_ranges() {
            let ids: Vec<AccountId> =
                numbers.clone().map(|number| self.workload.account_id(number)).collect();
            for (number, found) in numbers.zip(target.accounts(&ids)?) {
                errors.extend(self.check_account(number, found));
            }
        }
        Ok(truncate_errors(errors))
    }

    fn check_account(&self, number: u64, found: Option<Account>) -> Option<String> {
        let sums = &self.balances[account_index(number)];
        match found {
            Some(account) if sums.matches(&account) => None,
            Some(account) => Some(format!(
                "account {number} has balances {:?}, but the acknowledged transfers sum to {sums:?}",
                account.balances()
            )),
            None => Some(format!("account {number} does not exist")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stream::CommandStream as _;
    use crate::workload::{AccountDistribution, IdScheme, RecordFields, TransferMix};
    use fen_ledger::{Ledger, Timestamp};

    fn test_ledger_for(workload: &Workload) -> Ledger {
        let ledger = Ledger::in_memory(Timestamp::new(1_000));
        let accounts: Vec<Account> = (0..workload.accounts).map(|number| workload.account(number)).collect();
        ledger.create_accounts(&accounts).unwrap();
        ledger
    }

    #[test]
    fn lost_or_unacknowledged_batches_are_detected() {
        let workload = Workload {
            seed: 3,
            accounts: 100,
            batch_size: 1_000,
            id_scheme: IdScheme::Random,
            account_distribution: AccountDistribution::Zipf,
            transfer_mix: TransferMix::TwoPhase,
            account_offset: 0,
            cross_shard_mix: None,
            rejected_percent: 0,
            record_fields: RecordFields::Filled,
        };
        let ledger = test_ledger_for(&workload);
        let (mut rejections, mut expected) = (RejectionsByBatch::default(), ExpectedLedger::new(workload));
        for batch in 0..5 {
            let reply = ledger.submit(workload.body(batch)).unwrap().wait().unwrap();
            let mut rejected = Vec::new();
            assert_eq!(workload.collect_rejected_events(&reply, &mut rejected).unwrap(), 1_000);
            rejections.record_batch(batch, rejected);
            expected.add_batch(batch, &rejections);
        }
        assert_eq!(expected.find_mismatches(&ledger).unwrap(), Vec::<String>::new());
        assert!(
            rejections.counts_by_status().contains_key("exceeds_credits"),
            "some transfers are rejected: {:?}",
            rejections.counts_by_status()
        );

        let mut lost = expected.clone();
        lost.add_batch(5, &rejections);
        assert!(!lost.find_mismatches(&ledger).unwrap().is_empty(), "a lost acknowledged batch is detected");
        ledger.create_transfers(&workload.batch_transfers(6)).unwrap();
        assert!(
            !expected.find_mismatches(&ledger).unwrap().is_empty(),
            "an unacknowledged batch in the ledger is detected"
        );
    }

    #[test]
    fn shared_ledger_may_hold_other_transfers() {
        let workload = |seed, account_offset| Workload {
            seed,
            accounts: 100,
            batch_size: 1_000,
            id_scheme: IdScheme::Time,
            account_distribution: AccountDistribution::Uniform,
            transfer_mix: TransferMix::Plain,
            account_offset,
            cross_shard_mix: None,
            rejected_percent: 0,
            record_fields: RecordFields::Filled,
        };
        let (ours, others) = (workload(3, 0), workload(4, 1 << 20));
        let ledger = test_ledger_for(&ours);
        let accounts: Vec<Account> = (0..others.accounts).map(|number| others.account(number)).collect();
        ledger.create_accounts(&accounts).unwrap();
        let mut expected = ExpectedLedger::new(ours);
        for workload in [&ours, &others] {
            let (reply, mut rejected) =
                (ledger.submit(workload.body(0)).unwrap().wait().unwrap(), Vec::new());
            workload.collect_rejected_events(&reply, &mut rejected).unwrap();
            assert!(rejected.is_empty(), "{rejected:?}");
        }
        expected.add_batch(0, &RejectionsByBatch::default());
        assert!(!expected.find_mismatches(&ledger).unwrap().is_empty());
        let mut expected = expected.allow_other_clients_transfers();
        assert_eq!(expected.find_mismatches(&ledger).unwrap(), Vec::<String>::new());
        expected.add_batch(1, &RejectionsByBatch::default());
        assert!(
            !expected.find_mismatches(&ledger).unwrap().is_empty(),
            "a lost acknowledged batch is detected"
        );
    }
}
