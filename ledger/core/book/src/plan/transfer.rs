//! Posting or reserving a transfer: the rules, in checking order.

use super::{Effect, Spending, TransferPlan, TransferRefused, refuse};
use crate::account::{Account, AccountFlags};
use crate::bank_ids::Asker;
use crate::behaviour::Behaviour;
use crate::clearing::is_clearing;
use crate::loan::money::MONEY_MAX;
use crate::plan::View;
use crate::purpose::LATE_ENTRY_CODE;
use crate::quantity::{AccountSlot, Amount, Stamp};
use crate::reversal::takes_back;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};
use fen_terms::Day;

/// One event of `create_transfers`, with its stamp and that of the chain that it belongs to.
#[derive(Clone, Copy)]
pub(crate) struct TransferOrder<'a> {
    pub(crate) transfer: &'a Transfer,
    pub(crate) stamp: Stamp,
    pub(crate) chain: Stamp,
    pub(crate) asker: Asker,
}

impl TransferOrder<'_> {
    pub(super) fn no<T>(&self, status: Status) -> Result<T, TransferRefused> {
        Err(refuse(status, self.stamp))
    }

    pub(super) fn has(&self, flags: TransferFlags) -> bool {
        self.transfer.flags.contains(flags)
    }
}

/// The two accounts of a transfer.
#[derive(Clone, Copy)]
struct Sides<'a> {
    debit: &'a Account,
    credit: &'a Account,
    debit_slot: AccountSlot,
    credit_slot: AccountSlot,
}

impl View<'_> {
    pub(crate) fn plan_transfer(&self, order: TransferOrder<'_>) -> Result<TransferPlan, TransferRefused> {
        let transfer = order.transfer;
        let ends = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
        if transfer.flags.has_unknown() {
            if !self.is_between_shards(transfer) {
                return order.no(Status::ReservedFlag);
            }
            if transfer.flags.intersects(ends) {
                return self.plan_decision(order);
            }
        }
        if transfer.id.is_zero() {
            return order.no(Status::IdMustNotBeZero);
        }
        if transfer.id.is_max() {
            return order.no(Status::IdMustNotBeIntMax);
        }
        if order.asker.is_denied(transfer.id.get()) {
            return order.no(Status::IdMustNotBeTheBanksOwn);
        }
        if let Some(existing) = self.record(transfer.id) {
            return Err(self.transfer_exists(order, existing));
        }
        if transfer.flags.intersects(ends) {
            return self.plan_resolution(order);
        }
        if let Some(status) = first_wrong_field(transfer) {
            return order.no(status);
        }
        let sides = self.sides(order)?;
        let stamp = self.transfer_stamp(order, sides)?;
        if let Some(status) = first_closed(sides).filter(|_| !self.carries_over(order)) {
            return order.no(status);
        }
        let amount = moved_amount(order, sides);
        let spending = self.check_room(order, sides, stamp, amount)?;
        let record = Transfer { amount, timestamp: stamp, ..*transfer };
        // What another shard has yet to decide is reserved until then.
        let reserves = TransferFlags::PENDING.with(TransferFlags::TO_ELSEWHERE);
        let effect =
            if transfer.flags.intersects(reserves) { Effect::Reserve(transfer.flags) } else { Effect::Post };
        let chain = if order.chain.is_zero() { stamp } else { order.chain };
        Ok(TransferPlan {
            record,
            debit: sides.debit_slot,
            credit: sides.credit_slot,
            chain,
            effect,
            spending,
        })
    }

    #[inline]
    fn sides(&self, order: TransferOrder<'_>) -> Result<Sides<'_>, TransferRefused> {
        let transfer = order.transfer;
        let Some(debit_slot) = self.slot_of(transfer.debit_account_id) else {
            return order.no(Status::DebitAccountNotFound);
        };
        let Some(credit_slot) = self.slot_of(transfer.credit_account_id) else {
            return order.no(Status::CreditAccountNotFound);
        };
        let (debit, credit) = (self.account(debit_slot), self.account(credit_slot));
        if debit.ledger != credit.ledger {
            return order.no(Status::AccountsMustHaveTheSameLedger);
        }
        if transfer.ledger != debit.ledger {
            return order.no(Status::TransferMustHaveTheSameLedgerAsAccounts);
        }
        let is_reservation = order.has(TransferFlags::PENDING);
        let is_withheld = |account| {
            order.asker == Asker::Client && self.book.loans.is_withheld_from_clients(account, is_reservation)
        };
        if is_withheld(transfer.debit_account_id) {
            return order.no(Status::DebitAccountIsAControlAccount);
        }
        if is_withheld(transfer.credit_account_id) {
            return order.no(Status::CreditAccountIsAControlAccount);
        }
        Ok(Sides { debit, credit, debit_slot, credit_slot })
    }

    /// The stamp that the record will bear.
    #[inline]
    fn transfer_stamp(&self, order: TransferOrder<'_>, sides: Sides<'_>) -> Result<Stamp, TransferRefused> {
        if !order.has(TransferFlags::IMPORTED) {
            return Ok(order.stamp);
        }
        let stamp = order.transfer.timestamp;
        if self.transfer_stamp_regresses(stamp) {
            return order.no(Status::ImportedEventTimestampMustNotRegress);
        }
        if stamp <= sides.debit.timestamp {
            return order.no(Status::ImportedEventTimestampMustPostdateDebitAccount);
        }
        if stamp <= sides.credit.timestamp {
            return order.no(Status::ImportedEventTimestampMustPostdateCreditAccount);
        }
        if !order.transfer.timeout.is_zero() {
            return order.no(Status::ImportedEventTimeoutMustBeZero);
        }
        Ok(stamp)
    }

    pub(super) fn transfer_stamp_regresses(&self, stamp: Stamp) -> bool {
        stamp <= self.last_transfer_stamp() || self.has_account_stamp(stamp)
    }

    /// Whether the sums fit, the timeout ends within time, and both accounts may go so far.
    #[inline]
    fn check_room(
        &self,
        order: TransferOrder<'_>,
        sides: Sides<'_>,
        stamp: Stamp,
        amount: Amount,
    ) -> Result<Spending, TransferRefused> {
        let Sides { debit, credit, .. } = sides;
        let fits = |balance: Amount| balance.checked_add(amount).is_some();
        if order.has(TransferFlags::PENDING) {
            if !fits(debit.debits_pending) {
                return order.no(Status::OverflowsDebitsPending);
            }
            if !fits(credit.credits_pending) {
                return order.no(Status::OverflowsCreditsPending);
            }
        }
        // Control accounts keep room for all that loans will ever post to them.
        let is_too_much = |account: &Account| {
            amount.get() > MONEY_MAX && order.asker == Asker::Client && self.book.loans.controls(account.id)
        };
        if !fits(debit.debits_posted) || is_too_much(debit) {
            return order.no(Status::OverflowsDebitsPosted);
        }
        if !fits(credit.credits_posted) || is_too_much(credit) {
            return order.no(Status::OverflowsCreditsPosted);
        }
        let Some(debits_after) = debits(debit).checked_add(amount) else {
            return order.no(Status::OverflowsDebits);
        };
        let Some(credits_after) = credits(credit).checked_add(amount) else {
            return order.no(Status::OverflowsCredits);
        };
        if stamp.checked_after(order.transfer.timeout).is_none() {
            return order.no(Status::OverflowsTimeout);
        }
        if debit.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
            && debits_after > self.with_limit(sides.debit_slot, debit, debit.credits_posted)
        {
            return order.no(Status::ExceedsCredits);
        }
        if credit.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
            && credits_after > self.with_limit(sides.credit_slot, credit, credit.debits_posted)
        {
            return order.no(Status::ExceedsDebits);
        }
        if order.transfer.code.get() == LATE_ENTRY_CODE && self.is_for_a_closed_period(order) {
            return order.no(Status::PeriodIsClosed);
        }
        if !debit.flags.with(credit.flags).intersects(AccountFlags::AGREED.with(AccountFlags::EARNS)) {
            return Ok(Spending::Own);
        }
        self.check_agreed(order, sides, stamp, amount)
    }

    /// Whether customers' limits, rules and holds let it pass: they are not asked about what the bank itself posts, what is due of a
    /// claim, and what takes a payment back.
    #[cold]
    fn check_agreed(
        &self,
        order: TransferOrder<'_>,
        sides: Sides<'_>,
        stamp: Stamp,
        amount: Amount,
    ) -> Result<Spending, TransferRefused> {
        let Sides { debit, credit, .. } = sides;
        let spending = self.spending(order).or_else(|status| order.no(status))?;
        if matches!(spending, Spending::TakesBack(_)) && self.is_closed_to(credit) {
            return order.no(Status::CustomerIsClosed);
        }
        if spending != Spending::Own {
            return Ok(spending);
        }
        if credit.flags.contains(AccountFlags::AGREED)
            && let Some(status) = self.keeps_from_taking((debit, credit), amount)
        {
            return order.no(status);
        }
        if debit.flags.contains(AccountFlags::AGREED)
            && let Some(status) =
                self.first_broken_rule((sides.debit_slot, debit), credit, order.transfer, (amount, stamp))
        {
            return order.no(status);
        }
        Ok(spending)
    }

    /// Whether a late entry counts on a day that takes none any more.
    #[cold]
    fn is_for_a_closed_period(&self, order: TransferOrder<'_>) -> bool {
        let counts_on = Day::from_number(order.transfer.user_data_32.cast_signed());
        // What takes a late entry back has its code, and counts today.
        self.book.behaviour() >= Behaviour::FIFTH
            && takes_back(order.transfer).is_none()
            && order.asker == Asker::Client
            && counts_on.is_some_and(|day| self.book.purposes.closed_through >= Some(day))
    }

    #[inline]
    fn with_limit(&self, slot: AccountSlot, account: &Account, bound: Amount) -> Amount {
        if account.flags.contains(AccountFlags::HAS_LIMIT) {
            return bound.checked_add(self.limit(slot)).unwrap_or(Amount::MAX);
        }
        bound
    }
}

/// The amount that moves: as asked, or what balancing leaves of it.
#[inline]
fn moved_amount(order: TransferOrder<'_>, sides: Sides<'_>) -> Amount {
    let mut amount = order.transfer.amount;
    // What a clearing account stands for, the other shard looks at.
    if order.has(TransferFlags::BALANCING_DEBIT) && !is_clearing(sides.debit.id) {
        let room = sides.debit.credits_posted.saturating_sub(debits(sides.debit));
        amount = amount.min(room);
    }
    if order.has(TransferFlags::BALANCING_CREDIT) && !is_clearing(sides.credit.id) {
        let room = sides.credit.debits_posted.saturating_sub(credits(sides.credit));
        amount = amount.min(room);
    }
    amount
}

/// The side that takes nothing any more.
#[inline]
fn first_closed(sides: Sides<'_>) -> Option<Status> {
    if sides.debit.flags.contains(AccountFlags::CLOSED) {
        return Some(Status::DebitAccountAlreadyClosed);
    }
    sides.credit.flags.contains(AccountFlags::CLOSED).then_some(Status::CreditAccountAlreadyClosed)
}

const SUM_FITS: &str = "pending and posted together fit: overflows_debits and overflows_credits are refused";

fn debits(account: &Account) -> Amount {
    account.debits_posted.checked_add(account.debits_pending).expect(SUM_FITS)
}

fn credits(account: &Account) -> Amount {
    account.credits_posted.checked_add(account.credits_pending).expect(SUM_FITS)
}

/// The first rule that the fields break by themselves, whatever the book holds.
#[inline]
fn first_wrong_field(transfer: &Transfer) -> Option<Status> {
    if transfer.debit_account_id.is_zero() {
        return Some(Status::DebitAccountIdMustNotBeZero);
    }
    if transfer.debit_account_id.is_max() {
        return Some(Status::DebitAccountIdMustNotBeIntMax);
    }
    if transfer.credit_account_id.is_zero() {
        return Some(Status::CreditAccountIdMustNotBeZero);
    }
    if transfer.credit_account_id.is_max() {
        return Some(Status::CreditAccountIdMustNotBeIntMax);
    }
    if transfer.debit_account_id == transfer.credit_account_id {
        return Some(Status::AccountsMustBeDifferent);
    }
    if !transfer.ended_id().is_zero() {
        return Some(Status::PendingIdMustBeZero);
    }
    if !transfer.flags.contains(TransferFlags::PENDING) {
        if !transfer.timeout.is_zero() {
            return Some(Status::TimeoutReservedForPendingTransfer);
        }
        if transfer.flags.intersects(TransferFlags::CLOSING_DEBIT.with(TransferFlags::CLOSING_CREDIT)) {
            return Some(Status::ClosingTransferMustBePending);
        }
    }
    if transfer.ledger.is_zero() {
        return Some(Status::LedgerMustNotBeZero);
    }
    if transfer.code.is_zero() {
        return Some(Status::CodeMustNotBeZero);
    }
    None
}
