//! What a client's transfer is held against beyond its two accounts, once these would take it; from the fifth behaviour on.
//!
//! - A customer is one person: his state holds for accounts that are not under his record, too. Who set it may not see all of them.
//! - An act of several transfers is taken back as a whole: an exchange of currencies by one linked chain that turns all of its legs round,
//!   a sale of a receivable by an order that brings the part back with its price.
//! - What the books post by themselves follows from terms, and nobody takes it back: the next day-end would go on from sums that are gone.
//!
//! **Limits.** The legs of an exchange stand near each other in their chain ([`NEAR`]). Who holds what of a claim, the debtor's shard alone
//! knows: only where it posts something is the sale seen.

use super::{Effect, Spending, TransferOrder, TransferPlan, TransferRefused, View};
use crate::account::AccountFlags;
use crate::bank_ids::{Asker, is_bank_id};
use crate::behaviour::Behaviour;
use crate::customer::CustomerState;
use crate::purpose::PaymentStep;
use crate::quantity::{AccountSlot, TransferId};
use crate::receivables::tables::Hand;
use crate::reversal::takes_back;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{EXCHANGE_CODE, Transfer, TransferFlags};

/// How far from each other the legs of an exchange that goes back may stand: a chain can have thousands of members.
const NEAR: usize = 64;

impl View<'_> {
    /// Plans a transfer that stands at a place among the events of its command.
    #[inline]
    pub(crate) fn plan_among(
        &self,
        order: TransferOrder<'_>,
        (events, place): (&[Transfer], usize),
    ) -> Result<TransferPlan, TransferRefused> {
        let plan = self.plan_transfer(order)?;
        if order.asker == Asker::Bank || self.book.behaviour() < Behaviour::FIFTH {
            return Ok(plan);
        }
        if self.book.purposes.customers.has_restricted()
            && let Some(status) = self.state_forbids(order, &plan)
        {
            return order.no(status);
        }
        let Some(payment) = takes_back(order.transfer) else { return Ok(plan) };
        // What is done again from an export names the ids of other books.
        let is_known = || !order.has(TransferFlags::IMPORTED) || self.record(payment).is_some();
        if is_bank_id(payment.get()) && is_known() {
            return order.no(Status::TakesBackTheBanksOwn);
        }
        if !order.has(TransferFlags::IMPORTED) && self.takes_back_nothing(order.transfer, payment) {
            return order.no(Status::TakesBackNothing);
        }
        if self.takes_back_a_part(order, payment, (events, place)) {
            return order.no(Status::TakesBackAPart);
        }
        Ok(plan)
    }

    /// What a customer's state keeps from accounts of his that were not judged with their own record.
    #[cold]
    fn state_forbids(&self, order: TransferOrder<'_>, plan: &TransferPlan) -> Option<Status> {
        let state = |slot: AccountSlot| {
            let account = self.account(slot);
            let is_judged = account.flags.contains(AccountFlags::AGREED);
            if is_judged { None } else { self.book.purposes.customers.restriction(account.id) }
        };
        let (payer, payee) = (state(plan.debit), state(plan.credit));
        let is_closed = payee == Some(CustomerState::Closed);
        let moves = matches!(plan.effect, Effect::Post | Effect::Reserve(_));
        if !moves || (payer.is_none() && !is_closed) {
            return None;
        }
        match self.spending(order) {
            Err(status) => Some(status),
            Ok(Spending::Own | Spending::TakesBack(_)) if is_closed => Some(Status::CustomerIsClosed),
            Ok(Spending::Own) => Some(Status::CustomerMayNotPay),
            Ok(Spending::TakesBack(_) | Spending::Free(_)) => None,
        }
    }

    /// Whether a transfer takes back a payment without all that belongs to it.
    #[cold]
    fn takes_back_a_part(
        &self,
        order: TransferOrder<'_>,
        payment: TransferId,
        among: (&[Transfer], usize),
    ) -> bool {
        // What is done again from an export was whole when it was done first.
        if order.has(TransferFlags::IMPORTED) {
            return false;
        }
        let claims = &self.book.receivables;
        if let Some((_, sale)) = claims.find_handover(payment.get())
            && sale.hand() == Some(Hand::Sold)
            && self.book.accounts.serves(claims.claim(sale.claim).debtor)
        {
            let id = order.transfer.id;
            let is_ordered = claims.find_handover(id.get()).is_some();
            return !is_ordered
                && !matches!(self.book.payment_steps.get(&id), Some(PaymentStep::TakesBack(_)));
        }
        let paid = self.record(payment).filter(|paid| is_leg(paid));
        paid.is_some_and(|paid| !self.goes_back_whole(paid.user_data_128, among))
    }

    /// Whether the linked chain of an event turns all legs of an exchange round. These were one chain, so their stamps follow each other.
    fn goes_back_whole(&self, exchange: u128, (events, place): (&[Transfer], usize)) -> bool {
        let is_linked =
            |place: usize| events.get(place).is_some_and(|event| event.flags.contains(TransferFlags::LINKED));
        let before = (0..place).rev().take(NEAR).take_while(|before| is_linked(*before)).last();
        let first = before.unwrap_or(place);
        let after = (place..events.len()).take(NEAR).take_while(|at| is_linked(*at)).count();
        let members = events.get(first..).unwrap_or_default();
        let count = place.saturating_sub(first).saturating_add(after).saturating_add(1);
        let mut legs: Vec<&Transfer> =
            members.iter().take(count).filter_map(|back| self.leg_turned_round(back, exchange)).collect();
        legs.sort_by_key(|leg| leg.timestamp);
        let (Some(begins), Some(ends)) = (legs.first(), legs.last()) else { return false };
        // Books that were made again from an export have the legs without their links.
        let follows = |pair: &[&Transfer]| {
            let [one, next] = pair else { return true };
            !one.flags.contains(TransferFlags::LINKED)
                || next.timestamp.get() == one.timestamp.get().saturating_add(1)
        };
        begins.id.get() == exchange
            && !ends.flags.contains(TransferFlags::LINKED)
            && legs.iter().any(|leg| leg.ledger != begins.ledger)
            && legs.windows(2).all(follows)
    }

    /// The leg of an exchange that a transfer turns round.
    fn leg_turned_round(&self, back: &Transfer, exchange: u128) -> Option<&Transfer> {
        let leg = self.record(TransferId::new(back.user_data_128))?;
        let is_turned = (leg.debit_account_id, leg.credit_account_id, leg.amount, leg.ledger)
            == (back.credit_account_id, back.debit_account_id, back.amount, back.ledger);
        (is_leg(leg) && leg.user_data_128 == exchange && is_turned).then_some(leg)
    }
}

fn is_leg(paid: &Transfer) -> bool {
    paid.code.get() == EXCHANGE_CODE && paid.user_data_128 != 0
}
