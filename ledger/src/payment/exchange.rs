//! The transfers of a leg that exchanges currencies, and of its refunds.
//!
//! **Invariant.** A refund reverses each transfer in proportion, at the rate of the payment. The parts are rounded up on their
//! running total, so no sequence of refunds costs the bank anything, and together they reverse each transfer exactly.

use super::{Leg, Payment, Quote};
use fen_book::mark::Role;
use fen_book::{Amount, Transfer, TransferId};
use num_bigint::BigUint;

/// Returns the transfers of a quoted leg, with their roles.
pub(super) fn postings(quote: &Quote, leg: &Leg) -> impl Iterator<Item = (Role, Transfer)> {
    let postings = quote.postings(leg.debit_account_id, leg.credit_account_id).into_iter().enumerate();
    postings.map(|(position, one)| match position {
        0 => (Role::Leg, one),
        _ if one.credit_account_id == leg.credit_account_id => (Role::Proceeds, one),
        _ => (Role::Exchange, one),
    })
}

/// Returns the transfers that refund a further amount of a leg. The payer's is first, and the payee's last.
pub(super) fn refund(payment: &Payment, leg: usize, amount: Amount) -> Vec<(Role, Transfer)> {
    let (whole, before) = (payment.terms.legs[leg].amount.get(), payment.refunded[leg].get());
    let reverse = |(role, posted): (Role, &Transfer)| {
        let share = |refunded: u128| (BigUint::from(posted.amount.get()) * refunded + (whole - 1)) / whole;
        let part =
            u128::try_from(share(before + amount.get()) - share(before)).ok().filter(|part| *part > 0)?;
        let Transfer { debit_account_id: payer, credit_account_id: payee, ledger, .. } = *posted;
        let roles = [(Role::Leg, Role::Refund), (Role::Proceeds, Role::ReturnedProceeds)];
        let role = roles.into_iter().find(|(paid, _)| *paid == role).map_or(Role::Exchange, |(_, back)| back);
        Some((role, Transfer::payment(TransferId::ZERO, payee, payer, Amount::new(part), ledger)))
    };
    let mut refunds: Vec<_> = payment.exchange_of(leg).filter_map(reverse).collect();
    refunds.sort_by_key(|(role, _)| *role == Role::ReturnedProceeds);
    refunds
}
