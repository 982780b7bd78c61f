//! Determines what an account agreement command affects: its operation, its currency, and the amount that it
//! moves now or later.

use super::CommandFacts;
use fen_access::Operation;
use fen_access::check::EventAttributes;
use fen_book::agreement::command::{AgreementAction, AgreementOrder};
use fen_book::home::{Home, home};
use fen_book::receivables::order::ReceivableAction;
use fen_book::{AccountId, Amount};

/// Returns the operation for an account agreement.
pub(crate) fn agreement_operation(action: &AgreementAction) -> Operation {
    match action {
        AgreementAction::OpenDeposit { .. } => Operation::OpenDeposit,
        AgreementAction::CloseDeposit => Operation::CloseDeposit,
        AgreementAction::SetRule(_) => Operation::SetRule,
        AgreementAction::EndRule => Operation::EndRule,
        AgreementAction::Hold { .. } => Operation::Hold,
        AgreementAction::Release { .. } => Operation::Release,
        AgreementAction::Decide(_) => Operation::RecordDecision,
        AgreementAction::WithdrawConsent { .. } => Operation::WithdrawConsent,
        AgreementAction::ValueTransfer { .. } => Operation::ValueTransfer,
        AgreementAction::SetSweep(_) => Operation::SetSweep,
        AgreementAction::EndSweep => Operation::EndSweep,
        AgreementAction::Reactivate => Operation::ReactivateDeposit,
        AgreementAction::SetCustomer(_) => Operation::SetCustomer,
        AgreementAction::ClosePeriod { .. } => Operation::ClosePeriod,
        AgreementAction::ReopenPeriod { .. } => Operation::ReopenPeriod,
        AgreementAction::Receivable(order) => match &order.act {
            ReceivableAction::Confirm { .. } => Operation::ConfirmReceivable,
            ReceivableAction::Pass(_) => Operation::PassReceivable,
            // Only the cluster itself settles sold receivables.
            ReceivableAction::Sell { .. } | ReceivableAction::Settle { .. } => Operation::SellReceivable,
        },
    }
}

/// If a command sets up future automatic transfers of unbounded amount, returns the operation that governs
/// them and their destination account.
pub(super) fn deferred_transfer(action: &AgreementAction) -> Option<(Operation, AccountId)> {
    match action {
        AgreementAction::SetSweep(sweep) => Some((Operation::CreateTransfers, sweep.to)),
        AgreementAction::SetRule(rule) => {
            rule.rest_to.map(|remainder_account| (Operation::EndRule, remainder_account))
        }
        AgreementAction::OpenDeposit { .. }
        | AgreementAction::CloseDeposit
        | AgreementAction::EndRule
        | AgreementAction::Hold { .. }
        | AgreementAction::Release { .. }
        | AgreementAction::Decide(_)
        | AgreementAction::WithdrawConsent { .. }
        | AgreementAction::ValueTransfer { .. }
        | AgreementAction::EndSweep
        | AgreementAction::Reactivate
        | AgreementAction::SetCustomer(_)
        | AgreementAction::ClosePeriod { .. }
        | AgreementAction::ReopenPeriod { .. }
        | AgreementAction::Receivable(_) => None,
    }
}

/// Returns the amount that a command moves immediately: part of a receivable, or the interest that the caller
/// specifies.
pub(super) fn immediate_amount(action: &AgreementAction) -> u128 {
    if let AgreementAction::ValueTransfer { correction: Some(correction), .. } = action {
        return correction.interest.unsigned_abs().saturating_add(correction.tax.unsigned_abs());
    }
    receivable_amount(action).map_or(0, Amount::get)
}

/// Returns the amount of a receivable that a command applies to.
pub(super) fn receivable_amount(action: &AgreementAction) -> Option<Amount> {
    let AgreementAction::Receivable(order) = action else { return None };
    match &order.act {
        ReceivableAction::Confirm { amount, .. } => Some(*amount),
        ReceivableAction::Pass(assignment) | ReceivableAction::Sell { passing: assignment, .. } => {
            Some(assignment.amount)
        }
        ReceivableAction::Settle { .. } => None,
    }
}

/// Returns the currency of an agreement. When part of a receivable is assigned, any of its accounts can
/// supply it, because the debtor may be omitted and the others may be on another shard.
pub(super) fn ledger_of_agreement(order: &AgreementOrder, facts: &dyn CommandFacts) -> u32 {
    let account_ledger = facts.ledger_of(order.account_id).get();
    let AgreementAction::Receivable(receivable) = &order.act else { return account_ledger };
    let holders = match &receivable.act {
        ReceivableAction::Pass(assignment) | ReceivableAction::Sell { passing: assignment, .. } => {
            [assignment.from, assignment.to]
        }
        ReceivableAction::Confirm { .. } | ReceivableAction::Settle { .. } => return account_ledger,
    };
    let ledgers = holders.into_iter().map(|account| facts.ledger_of(account).get());
    ledgers.fold(account_ledger, |known, next| if known == 0 { next } else { known })
}

/// Returns the loan that a receivable turns into if its debtor does not pay the part held by the bank.
/// Confirming the receivable approves that loan.
pub(super) fn contingent_loan(action: &AgreementAction, ledger: u32) -> Option<EventAttributes> {
    let AgreementAction::Receivable(order) = action else { return None };
    let ReceivableAction::Confirm { amount, late, .. } = &order.act else { return None };
    let touched = EventAttributes {
        ledger,
        product: late.product_id,
        amount: amount.get(),
        ..EventAttributes::default()
    };
    (late.product_id != 0).then_some(touched)
}

/// Returns the customer that owns an account: the upper half of its id, or the id itself if it is short.
pub(crate) fn customer(account: AccountId) -> u128 {
    let upper = account.get() >> 64;
    if upper == 0 { account.get() } else { upper }
}

/// Returns whether a transfer between two accounts moves money away from the customer, other than to the
/// bank's internal accounts.
pub(super) fn leaves_customer(from: AccountId, to: AccountId) -> bool {
    customer(from) != customer(to) && home(to) != Home::Everywhere
}
