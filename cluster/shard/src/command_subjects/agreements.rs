//! Determines what an account agreement command affects: its operation, its currency, and the amount that it
//! moves now or later.

use super::facts::AuthorisationFacts;
use fen_access::Operation;
use fen_access::check::EventAttributes;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::home::{Home, home};
use fen_book::microfinance::MicrofinanceAction;
use fen_book::other_shards::CONSENT_COPY_ACCOUNT;
use fen_book::receivables::order::ReceivableAction;
use fen_book::{AccountId, Amount, LoanNumber, ProductNumber};

/// Returns the operation for an account agreement.
pub fn agreement_operation(action: &AgreementAction) -> Operation {
    action.operation().into()
}

/// If a command sets up future automatic transfers of unbounded amount, returns the operation that governs
/// them and their destination account.
pub(super) fn future_transfer_operation_and_payee(
    action: &AgreementAction,
) -> Option<(Operation, AccountId)> {
    // A spending rule that pays its remainder to another account frees that money from the rule, so it is
    // authorised like ending the rule.
    let is_rule = matches!(action, AgreementAction::SetRule(_));
    let operation = if is_rule { Operation::EndRule } else { Operation::CreateTransfers };
    Some((operation, action.automatic_transfer_payee()?))
}

/// Returns the amount of a receivable that a command applies to.
pub(super) fn receivable_amount(action: &AgreementAction) -> Option<Amount> {
    let is_settlement = matches!(action.receivable()?.act, ReceivableAction::Settle { .. });
    (!is_settlement).then(|| Amount::new(action.amount_towards_limits()))
}

/// Returns the currency of an agreement. For the assignment of part of a receivable, the currency may come from
/// any of the accounts involved, because the debtor may be omitted and the holders may be on another shard.
pub(super) fn ledger_of_agreement(order: &AgreementOperation, facts: &dyn AuthorisationFacts) -> u32 {
    let account_ledger = facts.ledger_of(order.account_id).get();
    let assignment = order.act.receivable().and_then(|receivable| receivable.act.assignment());
    let holders = assignment.into_iter().flat_map(|assignment| [assignment.from, assignment.to]);
    let of_product = product_of_agreement(&order.act).map(|id| facts.ledger_of_product(id));
    let ledgers = holders.map(|account| facts.ledger_of(account).get()).chain(of_product);
    ledgers.fold(account_ledger, |known, next| if known == 0 { next } else { known })
}

/// Returns the loan product that an operation names.
pub(super) fn product_of_agreement(action: &AgreementAction) -> Option<ProductNumber> {
    action.as_microfinance().and_then(MicrofinanceAction::product_id)
}

/// Returns the loan that a receivable turns into if its debtor does not pay the part held by the bank.
/// Confirming the receivable approves that loan.
pub(super) fn loan_if_receivable_unpaid(action: &AgreementAction, ledger: u32) -> Option<EventAttributes> {
    let AgreementAction::Receivable(order) = action else { return None };
    let ReceivableAction::Confirm { amount, late, .. } = &order.act else { return None };
    let touched = EventAttributes {
        ledger,
        product: late.product_id.get(),
        amount: amount.get(),
        ..EventAttributes::default()
    };
    (late.product_id != ProductNumber::ZERO).then_some(touched)
}

/// Returns the existing loan that an operation concerns: its collection case, its security, or a takings loan.
pub fn existing_loan_of_agreement(action: &AgreementAction) -> Option<LoanNumber> {
    if let AgreementAction::Collections(case) = action {
        return Some(case.loan_id);
    }
    action.as_microfinance().filter(|action| action.new_loan_id().is_none())?.loan_id()
}

/// Returns whether an operation is a copy of a consent withdrawal, which the cluster sends to every shard.
pub fn is_consent_copy(operation: &AgreementOperation) -> bool {
    matches!(operation.act, AgreementAction::WithdrawConsent { .. })
        && operation.account_id == CONSENT_COPY_ACCOUNT
}

/// Returns the customer that owns an account: the upper half of its id, or the id itself if it is short.
pub fn owning_customer_id(account: AccountId) -> u128 {
    let upper = account.get() >> 64;
    if upper == 0 { account.get() } else { upper }
}

/// Returns whether a transfer between two accounts moves money away from the customer, other than to the
/// bank's internal accounts.
pub(super) fn moves_money_to_other_customer(from: AccountId, to: AccountId) -> bool {
    owning_customer_id(from) != owning_customer_id(to) && home(to) != Home::Everywhere
}
