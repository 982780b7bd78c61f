//! What an order about accounts touches: which operation it is, in which currency, how much it moves now or later.

use super::CommandFacts;
use fen_access::Operation;
use fen_access::check::EventAttributes;
use fen_book::agreement::command::{AgreementAction, AgreementOrder};
use fen_book::home::{Home, home};
use fen_book::receivables::order::ReceivableAction;
use fen_book::{AccountId, Amount};

/// What an agreement on an account is.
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
            // The cluster alone settles what was sold.
            ReceivableAction::Sell { .. } | ReceivableAction::Settle { .. } => Operation::SellReceivable,
        },
    }
}

/// Where an order has an account's money go by itself later, however much it will be, and what that is a matter of.
pub(super) fn deferred_transfer(action: &AgreementAction) -> Option<(Operation, AccountId)> {
    match action {
        AgreementAction::SetSweep(sweep) => Some((Operation::CreateTransfers, sweep.to)),
        AgreementAction::SetRule(rule) => rule.rest_to.map(|remainder_account| (Operation::EndRule, remainder_account)),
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

/// What an order moves at once: a part of a receivable, or the interest that who asks for it states.
pub(super) fn immediate_amount(action: &AgreementAction) -> u128 {
    if let AgreementAction::ValueTransfer { correction: Some(correction), .. } = action {
        return correction.interest.unsigned_abs().saturating_add(correction.tax.unsigned_abs());
    }
    receivable_amount(action).map_or(0, Amount::get)
}

/// How much of a receivable an order is about.
pub(super) fn receivable_amount(action: &AgreementAction) -> Option<Amount> {
    let AgreementAction::Receivable(order) = action else { return None };
    match &order.act {
        ReceivableAction::Confirm { amount, .. } => Some(*amount),
        ReceivableAction::Pass(assignment) | ReceivableAction::Sell { passing: assignment, .. } => Some(assignment.amount),
        ReceivableAction::Settle { .. } => None,
    }
}

/// The currency of what is agreed. Where a part of a receivable is passed on, each of its accounts has it: the debtor may not be named, and
/// others may be on another shard.
pub(super) fn ledger_of_agreement(order: &AgreementOrder, facts: &dyn CommandFacts) -> u32 {
    let account_ledger = facts.ledger_of(order.account_id).get();
    let AgreementAction::Receivable(receivable) = &order.act else { return account_ledger };
    let holders = match &receivable.act {
        ReceivableAction::Pass(assignment) | ReceivableAction::Sell { passing: assignment, .. } => [assignment.from, assignment.to],
        ReceivableAction::Confirm { .. } | ReceivableAction::Settle { .. } => return account_ledger,
    };
    let ledgers = holders.into_iter().map(|account| facts.ledger_of(account).get());
    ledgers.fold(account_ledger, |known, next| if known == 0 { next } else { known })
}

/// The loan that a receivable becomes where its debtor does not pay what the bank holds: who confirms it approves that.
pub(super) fn contingent_loan(action: &AgreementAction, ledger: u32) -> Option<EventAttributes> {
    let AgreementAction::Receivable(order) = action else { return None };
    let ReceivableAction::Confirm { amount, late, .. } = &order.act else { return None };
    let touched = EventAttributes { ledger, product: late.product_id, amount: amount.get(), ..EventAttributes::default() };
    (late.product_id != 0).then_some(touched)
}

/// Whose account it is: the upper half of its id, or a short id itself.
pub(crate) fn customer(account: AccountId) -> u128 {
    let upper = account.get() >> 64;
    if upper == 0 { account.get() } else { upper }
}

/// Whether money that goes from one account to the other leaves its customer, and not for the bank's own books.
pub(super) fn leaves_customer(from: AccountId, to: AccountId) -> bool {
    customer(from) != customer(to) && home(to) != Home::Everywhere
}
