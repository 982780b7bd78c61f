//! Orders about receivables on the book: plan, then write.

mod collect;
mod discounts;
mod promises;
mod sales;

use crate::agreement::status::AgreementStatus;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::command_batch::{TransferBatch, run};
use crate::prefetch::Prefetch;
use crate::purpose::PaymentStep;
use crate::quantity::{AccountId, AccountSlot, Amount, LedgerCode, Stamp};
use crate::receivables::order::{LateTerms, Passing, ReceivableAct, ReceivableOrder};
use crate::receivables::register::{Which, day};
use crate::receivables::status::ReceivableStatus as Status;
use crate::receivables::tables::{Claim, FAILED, Hand, Handover, NEVER, UNDER_WAY, WITH_RECOURSE};
use crate::receivables::{AMOUNT_MAX, PARTS_MAX};
use crate::reversal::takes_back;
use crate::status::CreateTransferStatus;
use fen_terms::Day;

/// What a debtor confirms.
struct Confirmed {
    supplier: AccountId,
    amount: Amount,
    due_on: Day,
    is_elsewhere: bool,
    late: LateTerms,
}

impl Book {
    /// Carries out an order. `debtor` may be left out where the claim is known.
    pub(crate) fn order_receivable(
        &mut self,
        debtor: AccountId,
        order: &ReceivableOrder,
        stamp: Stamp,
        prefetch: &Prefetch,
    ) -> AgreementStatus {
        let id = order.receivable_id;
        if self.behaviour() >= Behaviour::FIFTH
            && let Some(status) = self.keeps_from_claims(debtor, order)
        {
            return AgreementStatus::Payment(status);
        }
        let status = match &order.act {
            ReceivableAct::Confirm { supplier, amount, due_on, is_elsewhere, late } => {
                let asked = Confirmed {
                    supplier: *supplier,
                    amount: *amount,
                    due_on: *due_on,
                    is_elsewhere: *is_elsewhere,
                    late: *late,
                };
                return self.confirm_receivable(debtor, id, &asked, (stamp, prefetch));
            }
            ReceivableAct::Pass(passing) => match self.plan_passing((debtor, id), passing, None, stamp) {
                Ok(at) => {
                    if let Some(refused) = self.keeps_from_handing_over(passing, (stamp, prefetch)) {
                        return AgreementStatus::Payment(refused);
                    }
                    self.hand_on(at, passing, Hand::Passed, (Amount::ZERO, 0), stamp);
                    self.count_recourse(passing, stamp);
                    Status::Created
                }
                Err(status) => status,
            },
            ReceivableAct::Sell { passing, price } => {
                match self.plan_passing((debtor, id), passing, Some(*price), stamp) {
                    Ok(at) => return self.sell_unless_kept_back(at, passing, *price, (stamp, prefetch)),
                    Err(status) => status,
                }
            }
            ReceivableAct::Settle { id, is_paid } => self.settle_receivable(*id, *is_paid),
        };
        AgreementStatus::Receivable(status)
    }

    /// Why somebody may not owe or hold what a new order gives him: he is no customer any more, or would promise money while he may
    /// pay none. What is due of a claim is taken whatever his record says then.
    fn keeps_from_claims(&self, debtor: AccountId, order: &ReceivableOrder) -> Option<CreateTransferStatus> {
        let (parties, is_known) = match &order.act {
            ReceivableAct::Confirm { supplier, .. } => {
                ([debtor, *supplier], self.receivables.find(order.receivable_id).is_some())
            }
            ReceivableAct::Pass(passing) | ReceivableAct::Sell { passing, .. } => {
                ([passing.to; 2], self.receivables.find_handover(passing.id).is_some())
            }
            ReceivableAct::Settle { .. } => return None,
        };
        let customers = &self.purposes.customers;
        if is_known || customers.is_empty() {
            return None;
        }
        // What these books know of another shard's customer may be of before a split.
        if parties.into_iter().any(|account| self.accounts.serves(account) && customers.is_closed(account)) {
            return Some(CreateTransferStatus::CustomerIsClosed);
        }
        let promises = matches!(order.act, ReceivableAct::Confirm { .. }) && !customers.may_pay(debtor);
        promises.then_some(CreateTransferStatus::CustomerMayNotPay)
    }

    /// The bank's day.
    fn claim_day(&self, stamp: Stamp) -> Day {
        day(self.loans.days.day_of(stamp).get())
    }

    /// Whether an account can hold a part: it is in these books in the claim's currency, or was found elsewhere.
    fn can_hold(&self, account: AccountId, ledger: LedgerCode, is_elsewhere: bool) -> Result<(), Status> {
        match self.accounts.slot_of(account) {
            Some(slot) if self.accounts.get(slot).ledger == ledger => Ok(()),
            Some(_) => Err(Status::AccountsMustHaveTheSameLedger),
            None if is_elsewhere => Ok(()),
            None => Err(Status::HolderAccountNotFound),
        }
    }

    fn confirm_receivable(
        &mut self,
        debtor: AccountId,
        id: u128,
        asked: &Confirmed,
        (stamp, prefetch): (Stamp, &Prefetch),
    ) -> AgreementStatus {
        let (slot, ledger) = match self.plan_confirmation(debtor, id, asked, stamp) {
            Ok(planned) => planned,
            Err(status) => return AgreementStatus::Receivable(status),
        };
        let promise = (slot, asked.supplier);
        if let Some(refused) = self.keeps_from_promising(promise, asked.amount, (stamp, prefetch)) {
            return AgreementStatus::Payment(refused);
        }
        let held = if self.behaviour() >= Behaviour::FIFTH { self.held_on(slot) } else { 0 };
        let amount = asked.amount.get();
        let on = self.claim_day(stamp).number();
        let claim = Claim {
            id,
            amount,
            outstanding: amount,
            debtor,
            ledger,
            due_on: asked.due_on.number(),
            confirmed_on: on,
            wakes_on: asked.due_on.plus_days(1).map_or(NEVER, Day::number),
            penalty_rate: asked.late.penalty_rate,
            product: asked.late.product_id,
            ..Claim::default()
        };
        let at = self.receivables.open(claim.holding(held));
        self.receivables.hand_over(Handover {
            id,
            from: debtor,
            to: asked.supplier,
            amount,
            claim: at,
            on,
            hand: u16::from(Hand::Confirmed.number()),
            ..Handover::default()
        });
        self.receivables.give(at, (asked.supplier, 0, 0), amount);
        self.count_promise(promise, asked.amount, stamp);
        AgreementStatus::Receivable(Status::Created)
    }

    fn plan_confirmation(
        &self,
        debtor: AccountId,
        id: u128,
        asked: &Confirmed,
        stamp: Stamp,
    ) -> Result<(AccountSlot, LedgerCode), Status> {
        if id == 0 {
            return Err(Status::ReceivableIdMustNotBeZero);
        }
        if id == u128::MAX {
            return Err(Status::ReceivableIdMustNotBeIntMax);
        }
        if let Some(at) = self.receivables.find(id) {
            let known = self.receivables.claim(at);
            let supplier = self.receivables.handovers_of(at).next().map(|first| first.to);
            return Err(if (known.debtor, supplier) != (debtor, Some(asked.supplier)) {
                Status::ExistsWithDifferentAccounts
            } else if known.amount != asked.amount.get() {
                Status::ExistsWithDifferentAmount
            } else if known.due_on != asked.due_on.number() {
                Status::ExistsWithDifferentDueOn
            } else if known.late() != asked.late {
                Status::ExistsWithDifferentLateTerms
            } else {
                Status::Exists
            });
        }
        if asked.supplier == debtor {
            return Err(Status::AccountsMustBeDifferent);
        }
        let slot = self.accounts.slot_of(debtor).ok_or(Status::DebtorAccountNotFound)?;
        let ledger = self.accounts.get(slot).ledger;
        self.can_hold(asked.supplier, ledger, asked.is_elsewhere)?;
        if asked.amount.is_zero() {
            return Err(Status::AmountMustNotBeZero);
        }
        if asked.amount > AMOUNT_MAX {
            return Err(Status::AmountIsTooLarge);
        }
        if asked.late.penalty_rate > LateTerms::PENALTY_RATE_MAX {
            return Err(Status::PenaltyRateOutOfRange);
        }
        let product = self.loans.product(asked.late.product_id).map(|product| product.ledger);
        if asked.late.product_id != 0 && product != Some(ledger) {
            return Err(Status::ProductNotFound);
        }
        if asked.due_on < self.claim_day(stamp) {
            return Err(Status::DueOnMustNotPrecedeBusinessDate);
        }
        Ok((slot, ledger))
    }

    /// The claim of which a part may change hands; a sale has a price.
    fn plan_passing(
        &self,
        (debtor, id): (AccountId, u128),
        asked: &Passing,
        price: Option<Amount>,
        stamp: Stamp,
    ) -> Result<u32, Status> {
        if id == 0 {
            return Err(Status::ReceivableIdMustNotBeZero);
        }
        if id == u128::MAX {
            return Err(Status::ReceivableIdMustNotBeIntMax);
        }
        if asked.id == 0 {
            return Err(Status::IdMustNotBeZero);
        }
        if asked.id == u128::MAX {
            return Err(Status::IdMustNotBeIntMax);
        }
        if let Some((_, known)) = self.receivables.find_handover(asked.id) {
            return Err(self.handed_before(known, id, asked, price));
        }
        let at = self.receivables.find(id).ok_or(Status::ReceivableNotFound)?;
        let claim = self.receivables.claim(at);
        if !debtor.is_zero() && debtor != claim.debtor {
            return Err(Status::ReceivableOfAnotherDebtor);
        }
        if asked.from == asked.to || asked.to == claim.debtor {
            return Err(Status::AccountsMustBeDifferent);
        }
        self.can_hold(asked.to, claim.ledger, asked.is_elsewhere)?;
        if asked.amount.is_zero() {
            return Err(Status::AmountMustNotBeZero);
        }
        if price.is_some_and(Amount::is_zero) {
            return Err(Status::PriceMustNotBeZero);
        }
        if price.is_some_and(|price| price > asked.amount) {
            return Err(Status::PriceExceedsAmount);
        }
        if self.claim_day(stamp).number() > claim.due_on {
            return Err(Status::ReceivableIsOverdue);
        }
        match self.receivables.held_by(at, asked.from) {
            0 => Err(Status::AccountHoldsNothing),
            held if held < asked.amount.get() => Err(Status::ExceedsHolding),
            // One part can become as many as the holder has backers.
            _ if claim.parts.saturating_mul(2) > PARTS_MAX => Err(Status::TooManyParts),
            _ => Ok(at),
        }
    }

    /// The answer to an order whose id is known.
    fn handed_before(&self, known: &Handover, id: u128, asked: &Passing, price: Option<Amount>) -> Status {
        let hand = if price.is_some() { Hand::Sold } else { Hand::Passed };
        if known.has(FAILED) {
            Status::IdAlreadyFailed
        } else if self.receivables.claim(known.claim).id != id {
            Status::ExistsWithDifferentReceivableId
        } else if (known.from, known.to) != (asked.from, asked.to) {
            Status::ExistsWithDifferentAccounts
        } else if known.amount != asked.amount.get() {
            Status::ExistsWithDifferentAmount
        } else if known.hand() != Some(hand) || price.is_some_and(|price| price.get() != known.price) {
            Status::ExistsWithDifferentPrice
        } else if known.has(WITH_RECOURSE) != asked.with_recourse {
            Status::ExistsWithDifferentRecourse
        } else {
            Status::Exists
        }
    }

    /// A part changes hands, or is set aside until its payment has arrived.
    fn hand_on(&mut self, at: u32, asked: &Passing, hand: Hand, (price, state): (Amount, u16), stamp: Stamp) {
        let recourse = if asked.with_recourse { WITH_RECOURSE } else { 0 };
        let handover = self.receivables.hand_over(Handover {
            id: asked.id,
            from: asked.from,
            to: asked.to,
            amount: asked.amount.get(),
            price: price.get(),
            claim: at,
            on: self.claim_day(stamp).number(),
            hand: u16::from(hand.number()),
            state: state | recourse,
            ..Handover::default()
        });
        self.set_aside(handover, None);
        if state & UNDER_WAY == 0 {
            self.complete(handover, true);
            self.follow_discounts(handover);
        }
    }

    /// What the bank earns on bought parts, after a part has changed hands.
    pub(super) fn follow_discounts(&mut self, handover: u32) {
        if self.behaviour() < Behaviour::FIFTH {
            return;
        }
        let known = *self.receivables.handover(handover);
        let banks = [known.from, known.to].map(|account| self.is_the_banks(account));
        if known.hand() == Some(Hand::Sold) && banks[1] {
            self.receivables.note_bought_by_the_bank(handover);
        }
        self.receivables.follow_discounts(handover, banks);
    }

    /// Sets aside what a handover is about, of all backers or of one.
    pub(super) fn set_aside(&mut self, handover: u32, backer: Option<u32>) {
        let Handover { claim, from, amount, .. } = *self.receivables.handover(handover);
        let taken = self.receivables.take(claim, Which { holder: from, backer, aside: 0 }, amount);
        for (backer, amount) in taken {
            self.receivables.give(claim, (from, backer, handover.saturating_add(1)), amount);
        }
    }

    /// What was set aside goes to its new holder, or back.
    pub(super) fn complete(&mut self, handover: u32, is_paid: bool) {
        let Handover { claim, from, to, amount, .. } = *self.receivables.handover(handover);
        let known = *self.receivables.handover(handover);
        let which = Which { holder: from, backer: None, aside: handover.saturating_add(1) };
        for (backer, amount) in self.receivables.take(claim, which, amount) {
            if !is_paid {
                self.receivables.give(claim, (from, backer, 0), amount);
                continue;
            }
            let backer = match known.hand() {
                Some(Hand::Paid) => {
                    self.receivables.pay(claim, amount);
                    continue;
                }
                Some(Hand::Returned) => self.receivables.backer_before(backer),
                _ if known.has(WITH_RECOURSE) => self.receivables.backed_by(from, backer),
                _ => backer,
            };
            let backer = self.receivables.without(to, backer);
            self.receivables.give(claim, (to, backer, 0), amount);
        }
    }

    fn sell_part(
        &mut self,
        at: u32,
        asked: &Passing,
        price: Amount,
        stamp: Stamp,
        prefetch: &Prefetch,
    ) -> AgreementStatus {
        let created = AgreementStatus::Receivable(Status::Created);
        let is_here = |account| self.accounts.slot_of(account).is_some();
        if !is_here(asked.from) || !is_here(asked.to) {
            self.hand_on(at, asked, Hand::Sold, (price, UNDER_WAY), stamp);
            return created;
        }
        let payment = self.payment_of_sale(&Handover::of_sale(at, asked, price));
        if let Some(sale) = takes_back(&payment) {
            // By itself, a sale's payment does not go back.
            self.payment_steps.insert(payment.id, PaymentStep::TakesBack(sale));
        }
        let paid = run::<TransferBatch>(self, &[payment], stamp, prefetch);
        self.payment_steps.remove(&payment.id);
        match paid.first().map(|outcome| outcome.status) {
            // Books that are made again from their feed have the payment before the order.
            Some(CreateTransferStatus::Created | CreateTransferStatus::Exists) => {
                self.hand_on(at, asked, Hand::Sold, (price, 0), stamp);
                created
            }
            Some(refused) => AgreementStatus::Payment(refused),
            None => AgreementStatus::Receivable(Status::NothingUnderWay),
        }
    }

    fn settle_receivable(&mut self, id: u128, is_paid: bool) -> Status {
        let Some((at, known)) = self.receivables.find_handover(id) else { return Status::NothingUnderWay };
        let amount = known.amount;
        if known.has(FAILED)
            && is_paid
            && self.behaviour() >= Behaviour::FIFTH
            && self.receivables.held_by(known.claim, known.from) >= amount
        {
            // Two gateways paid at once, and the one that heard a refusal was here first. What was paid for is the buyer's.
            self.receivables.arrive_after_all(at);
            self.set_aside(at, None);
            self.complete(at, true);
            self.follow_discounts(at);
            return Status::Created;
        }
        if !known.has(UNDER_WAY) {
            return if known.has(FAILED) == is_paid { Status::NothingUnderWay } else { Status::Exists };
        }
        self.complete(at, is_paid);
        self.receivables.arrive(at, is_paid);
        if is_paid {
            self.follow_discounts(at);
        }
        Status::Created
    }
}
