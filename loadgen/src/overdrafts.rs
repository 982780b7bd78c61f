//! Accounts with overdraft limits, for measuring what the check of a limit costs.

use crate::ProgressObserver;
use crate::error::{LoadError, LoadResult};
use crate::target::Target;
use crate::workload::Workload;
use fen_ledger::{
    Account, AccountFlags, AccountOpening, Amount, Body, CreateAccountStatus as Status, EVENTS_MAX, Reply,
};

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
    for numbers in workload.account_number_ranges() {
        let openings: Vec<AccountOpening> =
            numbers.map(|number| opening_with_overdraft(workload.account(number))).collect();
        // An opening is twice as large as an account.
        for openings in openings.chunks(EVENTS_MAX / 2) {
            let Reply::Openings(results) = target.submit(Body::Openings(openings.to_vec()))?.wait()? else {
                return Err(LoadError::AccountCreation(
                    "unexpected response type for an account batch".to_owned(),
                ));
            };
            let mut statuses = results.iter().map(|result| result.status.account);
            // An account exists already if the client retried the command.
            let is_open = |status: &Status| matches!(status, Status::Created | Status::Exists);
            if let Some(status) = statuses.find(|status| !is_open(status)) {
                return Err(LoadError::AccountCreation(format!(
                    "an account was rejected with status {}",
                    status.name()
                )));
            }
            progress.done(results.len() as u64);
        }
    }
    Ok(())
}

fn opening_with_overdraft(account: Account) -> AccountOpening {
    let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    let limit = if account.flags.contains(flags) { Amount::ZERO } else { OVERDRAFT_LIMIT };
    AccountOpening { account: Account { flags, ..account }, limit, ..AccountOpening::default() }
}
