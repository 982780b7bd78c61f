//! Repays takings loans from sales, in the command that posts each sale.
//!
//! Every record needs its own timestamp, so in a book with takings loans a transfer gets 32:
//!
//! ```text
//! | refund, if the transfer reverses a sale (15) | the transfer | repayment, if it is a sale (16) |
//! ```
//!
//! The refund comes first because the reversal needs its funds. A book without takings loans runs its transfers
//! as if this module did not exist. In any other, a transfer between other accounts costs two bit tests.
//!
//! **Invariant.** Later members of a linked chain are planned against a balance that never exceeds the actual
//! balance after posting, so a chain cannot spend the part of a sale that repays a loan.

use super::posting::{OVERFLOW_SAFE_TOTAL_MAX, PostingDetails};
use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::bank_ids::Originator;
use crate::context::CommandContext;
use crate::home::{Home, home};
use crate::microfinance::takings::TakingsLoan;
use crate::microfinance::takings_account::{SaleReversalRefund, TakingsAccount};
use crate::microfinance::{CASH_ACCOUNT_CODE, TAKINGS_REFUND_CODE, TAKINGS_SHARE_CODE};
use crate::outcome::{
    TIMESTAMPS_PER_TRANSFER_WITH_TAKINGS as WIDE, TIMESTAMPS_PER_TRANSFER_WITHOUT_FUNDERS as NARROW,
    TimestampedStatus,
};
use crate::payment::batch::{BatchProcessor, EventPosition, run_with_order};
use crate::payment::clearing::{Step, is_clearing, step_id};
use crate::payment::order::OptionalOrder;
use crate::payment::plan::{
    BalanceEffect, PlannedChainChanges, PlanningView, SpendingKind, TransferPlan, TransferRequest,
};
use crate::payment::reversal::reversed_payment_id;
use crate::payment::side::{SideAction, SideResult, run_side};
use crate::quantity::{AccountSlot, Timestamp};
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};
use core::marker::PhantomData;
use fen_loans::money::Money;

/// Returns the number of a transfer's timestamps that precede its own.
const fn refund_timestamp_count(per_transfer: u64) -> u64 {
    (per_transfer / 2).saturating_sub(1)
}

/// The flags that an exact reversal cannot have.
const FLAGS_EXCLUDING_EXACT_REVERSAL: TransferFlags = TransferFlags::PENDING
    .with(TransferFlags::POST_PENDING_TRANSFER)
    .with(TransferFlags::VOID_PENDING_TRANSFER)
    .with(TransferFlags::BALANCING_DEBIT)
    .with(TransferFlags::BALANCING_CREDIT);

/// A planned transfer, and its effect on takings loans.
struct SalePlan {
    plan: TransferPlan,
    /// The refund, if the transfer reverses a sale.
    refund: Option<Box<SaleReversalRefund>>,
    /// Whether the transfer credits a borrower, and its chain does not reverse it.
    may_repay: bool,
}

impl AsRef<TransferPlan> for SalePlan {
    fn as_ref(&self) -> &TransferPlan {
        &self.plan
    }
}

/// A batch of transfers, extended by the repayments and refunds that they cause.
struct BatchWithSalesRepayments<B, const TIMESTAMPS: u64>(PhantomData<B>);

impl<B: BatchProcessor<Event = Transfer, Plan = TransferPlan>, const TIMESTAMPS: u64> BatchProcessor
    for BatchWithSalesRepayments<B, TIMESTAMPS>
{
    type Event = Transfer;
    type Plan = SalePlan;
    type Status = B::Status;
    type Output = B::Output;

    const TIMESTAMPS_PER_EVENT: u64 = TIMESTAMPS;
    const LINKED_EVENT_FAILED: B::Status = B::LINKED_EVENT_FAILED;
    const LINKED_EVENT_CHAIN_OPEN: B::Status = B::LINKED_EVENT_CHAIN_OPEN;

    fn is_linked(event: &Transfer) -> bool {
        B::is_linked(event)
    }

    #[inline]
    fn plan(
        view: PlanningView<'_>,
        events: &[Transfer],
        position: EventPosition,
    ) -> Result<Self::Plan, TimestampedStatus<B::Status>> {
        let transfer = &events[position.index];
        let refund =
            if transfer.user_data_128 == 0 { None } else { plan_sale_reversal_refund(view, transfer) };
        let refunded = refund.map(|(slot, refund)| {
            let mut overlay = view.planned_chain_changes.cloned().unwrap_or_default();
            overlay.record_takings_repayment(view.book, slot, -refund.amount);
            overlay
        });
        let view =
            PlanningView { planned_chain_changes: refunded.as_ref().or(view.planned_chain_changes), ..view };
        let plan = B::plan(view, events, position)?;
        let may_repay = is_posted(&plan)
            && view.book.microfinance.find_takings_account(plan.credit).is_some()
            && !(view.book.behaviour().repays_only_from_real_sales()
                && is_reversed_in_chain(&plan.record, &events[position.index..]));
        Ok(SalePlan { plan, refund: refund.map(|(_, refund)| Box::new(refund)), may_repay })
    }

    fn preview(
        overlay: &mut PlannedChainChanges,
        book: &Book,
        SalePlan { plan, refund, may_repay }: &SalePlan,
    ) {
        if let Some(refund) = refund {
            overlay.record_takings_repayment(book, plan.debit, -refund.amount);
        }
        B::preview(overlay, book, plan);
        let is_safe = || {
            book.has_overflow_safe_totals(plan.credit) && plan.record.amount.get() < OVERFLOW_SAFE_TOTAL_MAX
        };
        let Some(account) =
            book.microfinance.find_takings_account(plan.credit).filter(|_| *may_repay && is_safe())
        else {
            return;
        };
        let (planned, may_reopen) = overlay.planned_takings_repayment(plan.credit);
        let loans = account.loans.iter().filter(|loan| may_reopen || loan.amount_owed().is_positive());
        let is_cash = book.is_cash_deposit(&plan.record);
        let share = loans
            .map(|loan| loan.loan_share_of_incoming_transfer(&plan.record, is_cash))
            .max()
            .unwrap_or_default();
        // After a refund in the chain, any of the loans may be owed again.
        let repayment = if may_reopen {
            share
        } else {
            share.min((account.total_owed() - planned).clamp_to_non_negative())
        };
        overlay.record_takings_repayment(book, plan.credit, repayment);
    }

    fn timestamp(SalePlan { plan, .. }: &SalePlan) -> Timestamp {
        B::timestamp(plan)
    }

    #[inline]
    fn post(book: &mut Book, SalePlan { plan, refund, may_repay }: &SalePlan) -> B::Output {
        if let Some(refund) = refund {
            book.post_sale_reversal_refund(plan, **refund);
        }
        let output = B::post(book, plan);
        if plan.record.flags.contains(TransferFlags::TO_OTHER_SHARD) {
            if book.microfinance.find_takings_account(plan.debit).is_some() {
                book.resolve_in_flight_refund(plan);
            }
        } else if *may_repay {
            book.repay_from_sale(plan);
        }
        output
    }

    fn record_rejection(book: &mut Book, event: &Transfer, status: B::Status) {
        B::record_rejection(book, event, status);
    }

    fn rejected(outcome: TimestampedStatus<B::Status>) -> B::Output {
        B::rejected(outcome)
    }

    fn look_ahead(book: &Book, events: &[Transfer], next: usize, allows_steps: bool) -> usize {
        B::look_ahead(book, events, next, allows_steps)
    }
}

const fn is_posted(plan: &TransferPlan) -> bool {
    matches!(plan.effect, BalanceEffect::Post | BalanceEffect::PostReservation { .. })
}

/// Returns whether a later member of a sale's chain reverses it. The sale is the first of `events`.
fn is_reversed_in_chain(sale: &Transfer, events: &[Transfer]) -> bool {
    let linked = events.iter().take_while(|event| event.flags.contains(TransferFlags::LINKED));
    linked.zip(events.iter().skip(1)).any(|(_, later)| {
        (later.debit_account_id, later.credit_account_id, later.amount)
            == (sale.credit_account_id, sale.debit_account_id, sale.amount)
            && !later.flags.intersects(FLAGS_EXCLUDING_EXACT_REVERSAL)
            && reversed_payment_id(later) == Some(sale.id)
    })
}

/// Returns the borrower's account and the refund if a transfer reverses a sale that repaid a loan.
fn plan_sale_reversal_refund(
    view: PlanningView<'_>,
    transfer: &Transfer,
) -> Option<(AccountSlot, SaleReversalRefund)> {
    let (book, payment) = (view.book, reversed_payment_id(transfer)?);
    let slot = book.accounts.slot_of(transfer.debit_account_id)?;
    let account = book.microfinance.find_takings_account(slot)?;
    if transfer.flags.intersects(FLAGS_EXCLUDING_EXACT_REVERSAL) || !book.has_overflow_safe_totals(slot) {
        return None;
    }
    let (timestamp, chain_start_timestamp) = (Timestamp::ZERO, Timestamp::ZERO);
    let request =
        TransferRequest { transfer, timestamp, chain_start_timestamp, initiator: Originator::Client };
    let Ok(SpendingKind::Reversal(_)) = view.classify_spending(request) else { return None };
    // A sale of the same chain repays nothing, so reversing it there refunds nothing.
    let posted = PlanningView { planned_chain_changes: None, ..view };
    let is_credit = |record: &&Transfer| record.credit_account_id == transfer.debit_account_id;
    let sale = posted.find_record(payment).filter(is_credit);
    let refund = match sale.or_else(|| posted.find_record(step_id(payment, Step::Leg)).filter(is_credit)) {
        Some(sale) => {
            account.refund_for_sale(sale, book.is_cash_deposit(sale), book.booking_date_of(sale.timestamp))
        }
        None if is_clearing(transfer.credit_account_id) => account.refund_for_unidentified_sale(transfer),
        None => None,
    }?;
    // Earlier refunds of the chain may already return a part of what the loan has received.
    let (planned, _) = view
        .planned_chain_changes
        .map_or((Money::ZERO, false), |overlay| overlay.planned_takings_repayment(slot));
    let amount = refund.amount.min(account.loans[refund.loan_index].repaid + planned.min(Money::ZERO));
    amount.is_positive().then_some((slot, SaleReversalRefund { amount, ..refund }))
}

impl Book {
    /// Returns the number of timestamps per transfer in this book.
    pub(crate) fn timestamps_per_transfer(&self) -> u64 {
        if !self.microfinance.has_takings_loans() {
            1
        } else if self.behaviour().funds_takings_loans() {
            WIDE
        } else {
            NARROW
        }
    }

    /// Returns whether a credit comes from the bank's cash. A customer's account with that code has a debit limit.
    fn is_cash_deposit(&self, credit: &Transfer) -> bool {
        let is_cash = |payer: Account| {
            payer.code.get() == CASH_ACCOUNT_CODE
                && (home(payer.id) == Home::Everywhere
                    || !payer.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS))
        };
        self.behaviour().repays_only_from_real_sales()
            && credit.timestamp > self.microfinance.cash_was_sale_until
            && (self.accounts.slot_including_unserved(credit.debit_account_id))
                .is_some_and(|slot| is_cash(self.accounts.get_copy(slot)))
    }

    /// Runs a client's transfers, whose timestamps end at `last`.
    pub(crate) fn apply_client_transfers<B: BatchProcessor<Event = Transfer, Plan = TransferPlan>>(
        &mut self,
        events: &[Transfer],
        last: Timestamp,
        context: &CommandContext<'_>,
        order: OptionalOrder<'_, B::Status>,
    ) -> Vec<B::Output> {
        // Imported transfers keep their own timestamps. They are not a merchant's takings, so they repay no loan.
        let is_imported = events.first().is_some_and(|event| event.flags.contains(TransferFlags::IMPORTED));
        let per_transfer = if is_imported { 1 } else { self.timestamps_per_transfer() };
        let last = last.plus(refund_timestamp_count(per_transfer));
        match per_transfer {
            WIDE => run_with_order::<BatchWithSalesRepayments<B, WIDE>>(self, events, last, context, order),
            NARROW => {
                run_with_order::<BatchWithSalesRepayments<B, NARROW>>(self, events, last, context, order)
            }
            _ => run_with_order::<B>(self, events, last, context, order),
        }
    }

    /// Like [`Book::apply_client_transfers`], for a side of a chain.
    pub(crate) fn run_client_side<
        B: BatchProcessor<Event = Transfer, Plan = TransferPlan, Status = Status>,
    >(
        &mut self,
        events: &[Transfer],
        action: SideAction,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> SideResult {
        let last = last.plus(refund_timestamp_count(self.timestamps_per_transfer()));
        match self.timestamps_per_transfer() {
            WIDE => run_side::<BatchWithSalesRepayments<B, WIDE>>(self, events, action, last, context),
            NARROW => run_side::<BatchWithSalesRepayments<B, NARROW>>(self, events, action, last, context),
            _ => run_side::<B>(self, events, action, last, context),
        }
    }

    #[inline(never)]
    fn repay_from_sale(&mut self, plan: &TransferPlan) {
        let (slot, sale) = (plan.credit, &plan.record);
        let Some(index) =
            self.microfinance.find_takings_account(slot).and_then(TakingsAccount::active_loan_index)
        else {
            return;
        };
        let loan = self.microfinance.loan((slot, index));
        let amount =
            loan.loan_share_of_incoming_transfer(sale, self.is_cash_deposit(sale)).min(loan.amount_owed());
        // A sale that was reserved on another shard and posted later is reversed under the id of its post, which
        // only the payer's shard knows.
        let is_unidentified =
            is_clearing(sale.debit_account_id) && sale.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
        let sale_date = (!is_unidentified).then(|| self.loans.today());
        self.post_sale_share(
            slot,
            SaleReversalRefund { loan_index: index, amount, sale_date },
            sale.timestamp,
        );
    }

    /// Posts the share of a sale that repays a loan. `share` holds the loan, amount and day in the form of the
    /// refund that would reverse this repayment.
    fn post_sale_share(
        &mut self,
        slot: AccountSlot,
        share: SaleReversalRefund,
        preceding_timestamp: Timestamp,
    ) {
        let (amount, evaluation_date) = (share.amount, self.loans.today());
        if !amount.is_positive() || !self.has_overflow_safe_totals(slot) {
            return;
        }
        let details = PostingDetails {
            external_account_change: Some((slot, amount)),
            counted_spending: 0,
            transfer_code: TAKINGS_SHARE_CODE,
            evaluation_date,
            preceding_timestamp,
        };
        self.update_and_post_takings_loan((slot, share.loan_index), details, &|loan: &mut TakingsLoan| {
            loan.repay(amount, share.sale_date.unwrap_or(evaluation_date));
            if share.sale_date.is_none() {
                loan.repaid_via_other_shards += amount;
            }
        });
    }

    #[cold]
    fn post_sale_reversal_refund(&mut self, reversal: &TransferPlan, refund: SaleReversalRefund) {
        let (slot, evaluation_date) = (reversal.debit, self.loans.today());
        let amount = refund.amount.min(self.microfinance.loan((slot, refund.loan_index)).repaid);
        let preceding_timestamp = reversal.record.timestamp.minus(self.timestamps_per_transfer() / 2);
        let details = PostingDetails {
            external_account_change: Some((slot, -amount)),
            counted_spending: 0,
            transfer_code: TAKINGS_REFUND_CODE,
            evaluation_date,
            preceding_timestamp,
        };
        self.update_and_post_takings_loan((slot, refund.loan_index), details, &|loan: &mut TakingsLoan| {
            if refund.sale_date.is_none() {
                loan.repaid_via_other_shards =
                    (loan.repaid_via_other_shards - amount).clamp_to_non_negative();
            }
            loan.reverse_repayment(amount, refund.sale_date.unwrap_or(evaluation_date));
        });
        if reversal.record.flags.contains(TransferFlags::TO_OTHER_SHARD) {
            let in_flight = &mut self.microfinance.account_mut(slot).refunds_in_flight;
            in_flight.insert(reversal.record.id, SaleReversalRefund { amount, ..refund });
        }
    }

    /// Handles another shard's decision on a payment. If it rejects a reversal, the sale stands and repays the
    /// loan again.
    #[cold]
    fn resolve_in_flight_refund(&mut self, plan: &TransferPlan) {
        if matches!(plan.effect, BalanceEffect::Reserve(_)) {
            return;
        }
        let refund = self.microfinance.account_mut(plan.debit).refunds_in_flight.remove(&plan.record.id);
        if let (Some(refund), BalanceEffect::Release { .. }) = (refund, plan.effect) {
            let amount =
                refund.amount.min(self.microfinance.loan((plan.debit, refund.loan_index)).amount_owed());
            self.post_sale_share(plan.debit, SaleReversalRefund { amount, ..refund }, plan.record.timestamp);
        }
    }
}
