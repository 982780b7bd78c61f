//! The correctness check: the ledger must hold exactly the sum of all acknowledged transfers.
//!
//! During the timed phase, a response costs one pass over its statuses, and only those other than `created`
//! are stored, with their batch and index. Afterwards the batches are regenerated from their numbers, and
//! their acknowledged effects are summed into one array per side and compared with every account in the
//! ledger. Then the ledger's own audit sums its entire journal, and the transfer count must match the
//! responses. Together this shows that no acknowledged transfer is lost or duplicated.

use crate::drive::DriveResult;
use crate::error::LoadResult;
use crate::rejections::RejectionsByBatch;
use crate::target::Target;
use crate::workload::{GeneratedTransfer, TransferKind, Workload};
use fen_ledger::{Account, AccountId, Amount, EVENTS_MAX};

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
pub(crate) struct ExpectedBalances {
    pub(crate) debits_pending: u64,
    pub(crate) debits_posted: u64,
    pub(crate) credits_pending: u64,
    pub(crate) credits_posted: u64,
}

/// Returns a message for each account that is missing or whose balances differ from the expected ones.
pub(crate) fn find_balance_mismatches(
    target: &dyn Target,
    mut expected: impl Iterator<Item = (AccountId, ExpectedBalances)>,
) -> LoadResult<Vec<String>> {
    let mut errors = Vec::new();
    loop {
        let (ids, sums): (Vec<_>, Vec<_>) = expected.by_ref().take(EVENTS_MAX).unzip();
        if ids.is_empty() {
            return Ok(truncate_errors(errors));
        }
        let mut found = target.accounts(&ids)?.into_iter();
        for (id, sums) in ids.iter().zip(sums) {
            match found.next().flatten() {
                Some(account) if sums.matches(&account) => {}
                Some(account) => errors.push(format!(
                    "account {id} has balances {:?}, but the acknowledged operations sum to {sums:?}",
                    account.balances()
                )),
                None => errors.push(format!("account {id} does not exist")),
            }
        }
    }
}

impl ExpectedBalances {
    /// Returns the balances of an account that has only received `credits_posted`.
    pub(crate) fn credited(credits_posted: u64) -> Self {
        Self { credits_posted, ..Self::default() }
    }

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

    /// Adds the accepted transfers of a load.
    pub fn add_load(&mut self, load: &DriveResult) {
        load.sent_batch_numbers().for_each(|batch| self.add_batch(batch, &load.rejections));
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
        find_balance_mismatches(
            target,
            (0..).map(|number| self.workload.account_id(number)).zip(self.balances.iter().copied()),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rejections::split_reply;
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
            let (accepted, rejected) = split_reply(&reply).unwrap();
            assert_eq!(accepted + rejected.len() as u64, 1_000);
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
    fn wrong_pending_and_missing_balances_are_detected() {
        let workload = Workload::plain(1, 1, 1);
        let ledger = test_ledger_for(&workload);
        let mismatches = |number, sums| {
            find_balance_mismatches(&ledger, [(workload.account_id(number), sums)].into_iter()).unwrap().len()
        };
        let zero = ExpectedBalances::default();
        assert_eq!(mismatches(0, zero), 0);
        assert_eq!(mismatches(0, ExpectedBalances { debits_posted: 5, ..zero }), 1);
        assert_eq!(mismatches(0, ExpectedBalances { credits_pending: 1, ..zero }), 1);
        assert_eq!(mismatches(1, zero), 1, "the account does not exist");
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
            let (_, rejected) =
                split_reply(&ledger.submit(workload.body(0)).unwrap().wait().unwrap()).unwrap();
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
