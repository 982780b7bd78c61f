//! Accounts with overdraft limits, for measuring what the check of a limit costs.

use crate::ProgressObserver;
use crate::drive::send_setup_commands;
use crate::error::LoadResult;
use crate::target::Target;
use crate::workload::{Workload, batches_of};
use fen_ledger::{Account, AccountFlags, AccountOpening, Amount, Body, EVENTS_MAX};

/// An overdraft limit larger than any run can transfer, so that the limit changes no result.
const OVERDRAFT_LIMIT: Amount = Amount::new(1 << 70);

/// Opens the accounts of a workload, each with an overdraft limit unless the workload constrains its balance.
///
/// # Errors
/// Returns an error if the ledger fails or rejects an account.
pub(crate) fn open_accounts_with_limits(
    target: &dyn Target,
    workload: &Workload,
    progress: &dyn ProgressObserver,
) -> LoadResult<()> {
    progress.step("accounts", workload.accounts);
    // An opening is twice as large as an account.
    let batches = batches_of(workload.account_count(), EVENTS_MAX / 2);
    let commands = batches.map(|numbers| {
        Body::Openings(numbers.map(|number| opening_with_overdraft(workload.account(number))).collect())
    });
    send_setup_commands(target, commands, progress)
}

fn opening_with_overdraft(account: Account) -> AccountOpening {
    let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    let limit = if account.flags.contains(flags) { Amount::ZERO } else { OVERDRAFT_LIMIT };
    AccountOpening { account: Account { flags, ..account }, limit, ..AccountOpening::default() }
}
