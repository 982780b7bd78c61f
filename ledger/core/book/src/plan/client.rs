//! What a client's transfer is held against beyond its two accounts, once these would take it; from the fifth behaviour on.
//!
//! - A customer is one person: his state holds for accounts that are not under his record, too. Who set it may not see all of them.
//! - An act of several transfers is taken back as a whole: an exchange of currencies by one linked chain that turns all of its legs round,
//!   a sale of a receivable by an order that brings the part back with its price.
//! - What the books post by themselves follows from terms, and nobody takes it back: the next day-end would go on from sums that are gone.
//!
//! **Limits.** The legs of an exchange stand near each other in their chain ([`NEAR`]). Who holds what of a claim, the debtor's shard alone
//! knows: only where it posts something is the sale seen.

use super::{Effect, Spending, TransferRequest, TransferPlan, TransferRejected, View};
use crate::account::AccountFlags;
use crate::bank_ids::{Originator, is_bank_id};
use crate::behaviour::Behaviour;
use crate::customer::CustomerState;
use crate::purpose::PaymentStep;
use crate::quantity::{AccountSlot, TransferId};
use crate::receivables::tables::Hand;
use crate::reversal::takes_back;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{EXCHANGE_CODE, Transfer, TransferFlags};

/// How far from each other the legs of an exchange that goes back may stand: a chain can have thousands of members.
const LEG_DISTANCE_MAX: usize = 64;

impl View<'_> {
    /// Plans a transfer that stands at a place among the events of its command.
    #[inline]
    pub(crate) fn plan_in_command(
        &self,
        request: TransferRequest<'_>,
        (events, index): (&[Transfer], usize),
    ) -> Result<TransferPlan, TransferRejected> {
        let plan = self.plan_transfer(request)?;
        if request.initiator == Originator::Bank || self.book.behaviour() < Behaviour::FIFTH {
            return Ok(plan);
        }
        if self.book.purposes.customers.has_restricted()
            && let Some(status) = self.customer_state_rejection(request, &plan)
        {
            return request.reject_with(status);
        }
        let Some(payment) = takes_back(request.transfer) else { return Ok(plan) };
        // What is done again from an export names the ids of other books.
        let is_known = || !request.has(TransferFlags::IMPORTED) || self.record(payment).is_some();
        if is_bank_id(payment.get()) && is_known() {
            return request.reject_with(Status::TakesBackTheBanksOwn);
        }
        if !request.has(TransferFlags::IMPORTED) && self.reverses_nothing(request.transfer, payment) {
            return request.reject_with(Status::TakesBackNothing);
        }
        if self.is_partial_reversal(request, payment, (events, index)) {
            return request.reject_with(Status::TakesBackAPart);
        }
        Ok(plan)
    }

    /// What a customer's state keeps from accounts of his that were not judged with their own record.
    #[cold]
    fn customer_state_rejection(&self, request: TransferRequest<'_>, plan: &TransferPlan) -> Option<Status> {
        let state = |slot: AccountSlot| {
            let account = self.account(slot);
            let is_checked = account.flags.contains(AccountFlags::AGREED);
            if is_checked { None } else { self.book.purposes.customers.restriction(account.id) }
        };
        let (payer, payee) = (state(plan.debit), state(plan.credit));
        let is_closed = payee == Some(CustomerState::Closed);
        let moves = matches!(plan.effect, Effect::Post | Effect::Reserve(_));
        if !moves || (payer.is_none() && !is_closed) {
            return None;
        }
        match self.spending(request) {
            Err(status) => Some(status),
            Ok(Spending::Own | Spending::Reversal(_)) if is_closed => Some(Status::CustomerIsClosed),
            Ok(Spending::Own) => Some(Status::CustomerMayNotPay),
            Ok(Spending::Reversal(_) | Spending::Exempt(_)) => None,
        }
    }

    /// Whether a transfer takes back a payment without all that belongs to it.
    #[cold]
    fn is_partial_reversal(
        &self,
        request: TransferRequest<'_>,
        payment: TransferId,
        context: (&[Transfer], usize),
    ) -> bool {
        // What is done again from an export was whole when it was done first.
        if request.has(TransferFlags::IMPORTED) {
            return false;
        }
        let claims = &self.book.receivables;
        if let Some((_, sale)) = claims.find_assignment(payment.get())
            && sale.kind() == Some(Hand::Sold)
            && self.book.accounts.serves(claims.claim(sale.claim).debtor)
        {
            let id = request.transfer.id;
            let has_operation = claims.find_assignment(id.get()).is_some();
            return !has_operation
                && !matches!(self.book.payment_steps.get(&id), Some(PaymentStep::TakesBack(_)));
        }
        let paid = self.record(payment).filter(|paid| is_leg(paid));
        paid.is_some_and(|paid| !self.reverses_all_legs(paid.user_data_128, context))
    }

    /// Whether the linked chain of an event turns all legs of an exchange round. These were one chain, so their stamps follow each other.
    fn reverses_all_legs(&self, exchange: u128, (events, index): (&[Transfer], usize)) -> bool {
        let is_linked =
            |index: usize| events.get(index).is_some_and(|event| event.flags.contains(TransferFlags::LINKED));
        let before = (0..index).rev().take(LEG_DISTANCE_MAX).take_while(|before| is_linked(*before)).last();
        let first = before.unwrap_or(index);
        let after = (index..events.len()).take(LEG_DISTANCE_MAX).take_while(|at| is_linked(*at)).count();
        let chain_events = events.get(first..).unwrap_or_default();
        let count = index.saturating_sub(first).saturating_add(after).saturating_add(1);
        let mut legs: Vec<&Transfer> =
            chain_events.iter().take(count).filter_map(|reversal| self.reversed_leg(reversal, exchange)).collect();
        legs.sort_by_key(|leg| leg.timestamp);
        let (Some(first_leg), Some(last_leg)) = (legs.first(), legs.last()) else { return false };
        // Books that were made again from an export have the legs without their links.
        let is_consecutive = |pair: &[&Transfer]| {
            let [one, next] = pair else { return true };
            !one.flags.contains(TransferFlags::LINKED)
                || next.timestamp.get() == one.timestamp.get().saturating_add(1)
        };
        first_leg.id.get() == exchange
            && !last_leg.flags.contains(TransferFlags::LINKED)
            && legs.iter().any(|leg| leg.ledger != first_leg.ledger)
            && legs.windows(2).all(is_consecutive)
    }

    /// The leg of an exchange that a transfer turns round.
    fn reversed_leg(&self, reversal: &Transfer, exchange: u128) -> Option<&Transfer> {
        let leg = self.record(TransferId::new(reversal.user_data_128))?;
        let is_mirrored = (leg.debit_account_id, leg.credit_account_id, leg.amount, leg.ledger)
            == (reversal.credit_account_id, reversal.debit_account_id, reversal.amount, reversal.ledger);
        (is_leg(leg) && leg.user_data_128 == exchange && is_mirrored).then_some(leg)
    }
}

fn is_leg(paid: &Transfer) -> bool {
    paid.code.get() == EXCHANGE_CODE && paid.user_data_128 != 0
}
