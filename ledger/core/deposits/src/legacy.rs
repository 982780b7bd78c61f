//! Interest rules that only the replay of an old log uses.

use crate::posting::InterestPosting;
use crate::settle::{WithdrawalSource, calculate_postings};
use crate::status::DepositStatus;
use crate::terms::Deposit;

/// Calculates the postings as the ledger did before behaviour version 5: within the limits of
/// [`interest()`](crate::interest()), and only if withdrawals do not exceed deposits.
///
/// # Errors
/// Same as [`interest()`](crate::interest()).
pub fn interest_on_principal_before_v5(deposit: &Deposit) -> Result<Vec<InterestPosting>, DepositStatus> {
    deposit.check()?;
    Ok(calculate_postings(deposit, &deposit.movements, WithdrawalSource::PrincipalOnly)?.postings)
}
