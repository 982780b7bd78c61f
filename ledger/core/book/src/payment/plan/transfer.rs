//! Validation rules for posting or reserving a transfer, in the order in which they are checked.

use super::request::TransferRequest;
use super::{BalanceEffect, SpendingKind, TransferPlan, TransferRejection};
use crate::account::{Account, AccountFlags};
use crate::bank_ids::Originator;
use crate::context::CrossShardFacts;
use crate::payment::clearing::is_clearing;
use crate::payment::condition;
use crate::payment::mark::{self, payments_account};
use crate::payment::plan::PlanningView;
use crate::payment::reversal::reversed_payment_id;
use crate::quantity::{AccountId, AccountSlot, Amount, LedgerCode, Timestamp};
use crate::restriction::BACKDATED_ENTRY_CODE;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};
use fen_loans::money::MONEY_MAX;
use fen_terms::Day;

/// The two accounts of a transfer.
#[derive(Clone, Copy)]
struct TransferAccounts<'a> {
    debit: &'a Account,
    credit: &'a Account,
    debit_slot: AccountSlot,
    credit_slot: AccountSlot,
}

impl PlanningView<'_> {
    pub(crate) fn plan_transfer(
        &self,
        request: TransferRequest<'_>,
    ) -> Result<TransferPlan, TransferRejection> {
        let transfer = request.transfer;
        let resolution_flags =
            TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
        if transfer.flags.has_unknown() {
            if !self.is_cross_shard_step(transfer) {
                return request.reject_with(Status::ReservedFlag);
            }
            if transfer.flags.intersects(resolution_flags) {
                return self.plan_cross_shard_resolution(request);
            }
        }
        self.check_new_id(request)?;
        if transfer.flags.intersects(resolution_flags) {
            return self.plan_post_or_void(request);
        }
        self.plan_new_transfer(request, None)
    }

    /// Checks that the transfer's id is valid and unused.
    #[inline(always)]
    pub(super) fn check_new_id(&self, request: TransferRequest<'_>) -> Result<(), TransferRejection> {
        let transfer = request.transfer;
        if transfer.id.is_zero() {
            return request.reject_with(Status::IdMustNotBeZero);
        }
        if transfer.id.is_max() {
            return request.reject_with(Status::IdMustNotBeIntMax);
        }
        if request.initiator.may_not_use_id(transfer.id.get()) {
            return request.reject_with(Status::IdMustNotBeTheBanksOwn);
        }
        if let Some(existing) = self.find_record(transfer.id) {
            return Err(self.duplicate_transfer_outcome(request, existing));
        }
        if request.initiator == Originator::Client
            && self.book.is_transfer_id_taken(transfer, self.context.prefetch)
        {
            return request.reject_with(Status::IdUsedByAnotherPayer);
        }
        Ok(())
    }

    /// Plans a transfer that has a new id and resolves no reservation. `known_slots` are those of its debit and credit accounts.
    #[inline(always)]
    pub(super) fn plan_new_transfer(
        &self,
        request: TransferRequest<'_>,
        known_slots: Option<[AccountSlot; 2]>,
    ) -> Result<TransferPlan, TransferRejection> {
        let transfer = request.transfer;
        if let Some(status) = first_invalid_field(transfer) {
            return request.reject_with(status);
        }
        let sides = self.resolve_accounts(request, known_slots)?;
        let timestamp = self.transfer_timestamp(request, sides)?;
        let is_head = self.is_payment_head(transfer);
        if let Some(status) =
            closed_account_status(sides).filter(|_| !is_head && !self.replaces_earlier_reservation(request))
        {
            return request.reject_with(status);
        }
        let amount = amount_after_balancing(request, sides, self.context.cross_shard);
        let spending_kind = if is_head {
            // An imported condition was met in the ledger that it comes from.
            if condition::is_violated(transfer, sides.debit) && !request.has_flags(TransferFlags::IMPORTED) {
                return request.reject_with(Status::ConditionNotMet);
            }
            SpendingKind::Exempt(Timestamp::ZERO)
        } else {
            self.check_balances(request, sides, timestamp, amount)?
        };
        let record = Transfer { amount, timestamp, ..*transfer };
        // Funds stay reserved until the other shard has decided.
        let awaits_decision = transfer.flags.contains(TransferFlags::TO_OTHER_SHARD)
            && self.context.cross_shard.chain_amounts.is_none();
        let effect = if awaits_decision || transfer.flags.contains(TransferFlags::PENDING) {
            BalanceEffect::Reserve(transfer.flags)
        } else {
            BalanceEffect::Post
        };
        let chain_start_timestamp =
            if request.chain_start_timestamp.is_zero() { timestamp } else { request.chain_start_timestamp };
        Ok(TransferPlan {
            record,
            debit: sides.debit_slot,
            credit: sides.credit_slot,
            chain_start_timestamp,
            effect,
            spending_kind,
        })
    }

    /// Returns whether a transfer is the head of a payment's step, which no state of an account rejects.
    #[inline(always)]
    pub(super) fn is_payment_head(&self, transfer: &Transfer) -> bool {
        mark::is_head(transfer) && self.book.behaviour().protects_payments_with_legs()
    }

    /// Returns whether an account is the payments account of a transfer's currency.
    #[inline(always)]
    pub(super) fn is_payments_account(&self, account: AccountId, ledger: LedgerCode) -> bool {
        account == payments_account(ledger).id && self.book.behaviour().protects_payments_with_legs()
    }

    #[inline(always)]
    fn resolve_accounts(
        &self,
        request: TransferRequest<'_>,
        known_slots: Option<[AccountSlot; 2]>,
    ) -> Result<TransferAccounts<'_>, TransferRejection> {
        let transfer = request.transfer;
        let Some(debit_slot) =
            known_slots.map(|[slot, _]| slot).or_else(|| self.slot_of(transfer.debit_account_id))
        else {
            return request.reject_with(Status::DebitAccountNotFound);
        };
        let Some(credit_slot) =
            known_slots.map(|[_, slot]| slot).or_else(|| self.slot_of(transfer.credit_account_id))
        else {
            // The sender opens the payments account and tries again, so this rejection must not consume the id.
            let may_open = self.is_payments_account(transfer.credit_account_id, transfer.ledger);
            return request.reject_with(if may_open {
                Status::CreditAccountIsAControlAccount
            } else {
                Status::CreditAccountNotFound
            });
        };
        let (debit, credit) = (self.account(debit_slot), self.account(credit_slot));
        if debit.ledger != credit.ledger {
            return request.reject_with(Status::AccountsMustHaveTheSameLedger);
        }
        if transfer.ledger != debit.ledger {
            return request.reject_with(Status::TransferMustHaveTheSameLedgerAsAccounts);
        }
        let is_reservation = request.has_flags(TransferFlags::PENDING);
        let mimics_loan =
            transfer.has_loan_code() && self.book.behaviour().reserves_loan_codes_on_control_accounts();
        let is_control_account = |account| {
            request.initiator == Originator::Client
                && self.book.loans.is_restricted_control_account(account, is_reservation || mimics_loan)
        };
        let is_payments_account = |account| self.is_payments_account(account, transfer.ledger);
        if is_control_account(transfer.debit_account_id) || is_payments_account(transfer.debit_account_id) {
            return request.reject_with(Status::DebitAccountIsAControlAccount);
        }
        if is_control_account(transfer.credit_account_id)
            || (is_payments_account(transfer.credit_account_id) && !mark::uses_payments_account(transfer))
        {
            return request.reject_with(Status::CreditAccountIsAControlAccount);
        }
        Ok(TransferAccounts { debit, credit, debit_slot, credit_slot })
    }

    /// Returns the timestamp for the record.
    #[inline(always)]
    fn transfer_timestamp(
        &self,
        request: TransferRequest<'_>,
        sides: TransferAccounts<'_>,
    ) -> Result<Timestamp, TransferRejection> {
        if !request.has_flags(TransferFlags::IMPORTED) {
            return Ok(request.timestamp);
        }
        let timestamp = request.transfer.timestamp;
        if self.transfer_timestamp_regresses(timestamp) {
            return request.reject_with(Status::ImportedEventTimestampMustNotRegress);
        }
        if timestamp <= sides.debit.timestamp {
            return request.reject_with(Status::ImportedEventTimestampMustPostdateDebitAccount);
        }
        if timestamp <= sides.credit.timestamp {
            return request.reject_with(Status::ImportedEventTimestampMustPostdateCreditAccount);
        }
        if !request.transfer.timeout.is_zero() {
            return request.reject_with(Status::ImportedEventTimeoutMustBeZero);
        }
        Ok(timestamp)
    }

    pub(super) fn transfer_timestamp_regresses(&self, timestamp: Timestamp) -> bool {
        timestamp <= self.last_transfer_timestamp() || self.has_account_timestamp(timestamp)
    }

    /// Checks that no total overflows, that the timeout is in range, and that both accounts stay within their
    /// limits.
    #[inline(always)]
    fn check_balances(
        &self,
        request: TransferRequest<'_>,
        sides: TransferAccounts<'_>,
        timestamp: Timestamp,
        amount: Amount,
    ) -> Result<SpendingKind, TransferRejection> {
        let TransferAccounts { debit, credit, .. } = sides;
        let fits = |balance: Amount| balance.checked_add(amount).is_some();
        if request.has_flags(TransferFlags::PENDING) {
            if !fits(debit.debits_pending) {
                return request.reject_with(Status::OverflowsDebitsPending);
            }
            if !fits(credit.credits_pending) {
                return request.reject_with(Status::OverflowsCreditsPending);
            }
        }
        // Control accounts must retain headroom for everything that loans will ever post to them.
        let exceeds_control_max = |account: &Account| {
            amount.get() > MONEY_MAX
                && request.initiator == Originator::Client
                && self.book.loans.is_control_account(account.id)
        };
        if !fits(debit.debits_posted) || exceeds_control_max(debit) {
            return request.reject_with(Status::OverflowsDebitsPosted);
        }
        if !fits(credit.credits_posted) || exceeds_control_max(credit) {
            return request.reject_with(Status::OverflowsCreditsPosted);
        }
        let Some(debits_after) = pending_plus_posted_debits(debit).checked_add(amount) else {
            return request.reject_with(Status::OverflowsDebits);
        };
        let Some(credits_after) = pending_plus_posted_credits(credit).checked_add(amount) else {
            return request.reject_with(Status::OverflowsCredits);
        };
        if timestamp.checked_after(request.transfer.timeout).is_none() {
            return request.reject_with(Status::OverflowsTimeout);
        }
        if debit.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
            && debits_after > self.bound_plus_overdraft_limit(sides.debit_slot, debit, debit.credits_posted)
        {
            return request.reject_with(Status::ExceedsCredits);
        }
        if credit.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
            && credits_after
                > self.bound_plus_overdraft_limit(sides.credit_slot, credit, credit.debits_posted)
        {
            return request.reject_with(Status::ExceedsDebits);
        }
        if request.transfer.code.get() == BACKDATED_ENTRY_CODE && self.is_in_closed_period(request) {
            return request.reject_with(Status::PeriodIsClosed);
        }
        if !debit
            .flags
            .with(credit.flags)
            .intersects(AccountFlags::RESTRICTED.with(AccountFlags::INTEREST_BEARING))
        {
            return Ok(SpendingKind::CountedPayment);
        }
        self.check_spending_restrictions(request, sides, timestamp, amount)
    }

    /// Checks customer limits, spending rules and holds. They do not apply to the bank's own postings,
    /// amounts due on claims, or reversals.
    #[cold]
    fn check_spending_restrictions(
        &self,
        request: TransferRequest<'_>,
        sides: TransferAccounts<'_>,
        timestamp: Timestamp,
        amount: Amount,
    ) -> Result<SpendingKind, TransferRejection> {
        let TransferAccounts { debit, credit, .. } = sides;
        let spending = self.classify_spending(request).or_else(|status| request.reject_with(status))?;
        if matches!(spending, SpendingKind::Reversal(_)) && self.is_customer_closed(credit) {
            return request.reject_with(Status::CustomerIsClosed);
        }
        if spending != SpendingKind::CountedPayment {
            return Ok(spending);
        }
        if credit.flags.contains(AccountFlags::RESTRICTED)
            && let Some(status) = self.payee_rejection(debit, credit, amount)
        {
            return request.reject_with(status);
        }
        if debit.flags.contains(AccountFlags::RESTRICTED)
            && let Some(status) = self.transfer_restriction_violation(
                (sides.debit_slot, debit),
                credit,
                request.transfer,
                amount,
                timestamp,
            )
        {
            return request.reject_with(status);
        }
        Ok(spending)
    }

    /// Returns whether a backdated entry is dated in a closed period.
    #[cold]
    fn is_in_closed_period(&self, request: TransferRequest<'_>) -> bool {
        let value_on = Day::from_number(request.transfer.user_data_32.cast_signed());
        // The reversal of a backdated entry has the same code but takes effect today.
        self.book.behaviour().rejects_late_entries_in_closed_periods()
            && reversed_payment_id(request.transfer).is_none()
            && request.initiator == Originator::Client
            && value_on.is_some_and(|day| self.book.account_restrictions.periods_closed_through >= Some(day))
    }

    #[inline]
    fn bound_plus_overdraft_limit(&self, slot: AccountSlot, account: &Account, bound: Amount) -> Amount {
        if account.flags.contains(AccountFlags::HAS_LIMIT) {
            return bound.checked_add(self.account_limit(slot)).unwrap_or(Amount::MAX);
        }
        bound
    }
}

/// Returns the amount to move: the requested amount, reduced by any balancing flags.
#[inline(always)]
fn amount_after_balancing(
    request: TransferRequest<'_>,
    sides: TransferAccounts<'_>,
    facts: &CrossShardFacts,
) -> Amount {
    let mut amount = request.transfer.amount;
    // The other shard checks the balance of the account that a clearing account represents.
    let cap = |account: &Account, available: Amount| {
        if is_clearing(account.id) {
            facts.assumed_amount(request.transfer.id).unwrap_or(Amount::MAX)
        } else {
            available
        }
    };
    if request.has_flags(TransferFlags::BALANCING_DEBIT) {
        let available = sides.debit.credits_posted.saturating_sub(pending_plus_posted_debits(sides.debit));
        amount = amount.min(cap(sides.debit, available));
    }
    if request.has_flags(TransferFlags::BALANCING_CREDIT) {
        let available = sides.credit.debits_posted.saturating_sub(pending_plus_posted_credits(sides.credit));
        amount = amount.min(cap(sides.credit, available));
    }
    amount
}

/// Returns the status for the first of the two accounts that is closed.
#[inline]
fn closed_account_status(sides: TransferAccounts<'_>) -> Option<Status> {
    if sides.debit.flags.contains(AccountFlags::CLOSED) {
        return Some(Status::DebitAccountAlreadyClosed);
    }
    sides.credit.flags.contains(AccountFlags::CLOSED).then_some(Status::CreditAccountAlreadyClosed)
}

const TOTAL_NO_OVERFLOW_INVARIANT: &str =
    "pending plus posted cannot overflow: overflows_debits and overflows_credits are rejected";

fn pending_plus_posted_debits(account: &Account) -> Amount {
    account.debits_posted.checked_add(account.debits_pending).expect(TOTAL_NO_OVERFLOW_INVARIANT)
}

fn pending_plus_posted_credits(account: &Account) -> Amount {
    account.credits_posted.checked_add(account.credits_pending).expect(TOTAL_NO_OVERFLOW_INVARIANT)
}

/// Returns the first rule that the fields violate on their own, regardless of the book's state.
#[inline(always)]
fn first_invalid_field(transfer: &Transfer) -> Option<Status> {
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
    if !transfer.ended_pending_id().is_zero() {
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
