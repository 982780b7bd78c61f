//! Postings of loan events and day-end: the transfers that atomically apply a change to the control accounts.
//!
//! The transfers form one linked chain. In nearly all cases none can be rejected, and a fast path posts them
//! directly by account slot. Otherwise the chain is planned like a client's, which yields the reason for any
//! rejection.
//!
//! **Invariant.** Both paths write the same records. Builds with debug assertions check every fast-path
//! posting against the plan of its chain.

use crate::account::{Account, AccountFlags};
use crate::bank_ids::bank_generated_transfer_id;
use crate::context::CommandContext;
use crate::loan::bank_days::OWN_MONTH_MARKER;
use crate::payment::batch::{InternalTransferBatch, plan_as_one_chain};
use crate::payment::plan::{BalanceEffect, PlanningView, SpendingKind, TransferPlan};
use crate::quantity::{AccountSlot, Amount, Code, LedgerCode, Timestamp, TransferId};
use crate::status::CreateTransferStatus;
use crate::transfer::{Transfer, TransferFlags};
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::control::{Position, TransferLeg, write_legs_for_change};
use fen_loans::legacy::write_legs_before_v5;
use fen_loans::money::Money;
use fen_loans::status::LoanStatus;

/// Totals below this value cannot overflow from any posting.
const OVERFLOW_SAFE_TOTAL_MAX: Amount = Amount::new(1 << 120);

/// The account flags that rule out the fast path.
const FLAGS_EXCLUDING_FAST_PATH: AccountFlags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS
    .with(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
    .with(AccountFlags::CLOSED);

/// The fields shared by all transfers of a posting.
pub(super) struct SharedTransferFields {
    /// The id of the first transfer, if the client chose it.
    pub(super) first_id: Option<u128>,
    /// The payer's voluntary payment, recorded in the first transfer (see `payer.rs`), or [`OWN_MONTH_MARKER`],
    /// recorded in all.
    pub(super) counted_spending: u64,
    pub(super) loan_id: LoanNumber,
    pub(super) code: u16,
    pub(super) day: i32,
}

/// A loan's change to the control accounts and the external account, which is to be posted.
pub(super) struct LoanChangeToPost<'a> {
    pub(super) product_id: ProductNumber,
    /// The change to the product's control accounts.
    pub(super) control_account_change: &'a Position,
    /// The external account and the amount debited (positive) or credited (negative).
    pub(super) external_account_change: Option<(AccountSlot, Money)>,
    /// An extra transfer that follows the transfers of the loan's change.
    pub(super) extra_final_leg: Option<TransferLeg>,
    pub(super) shared_fields: &'a SharedTransferFields,
}

/// Where the consecutive timestamps of a posting's transfers lie, relative to a given timestamp.
#[derive(Clone, Copy)]
pub(super) enum TimestampPlacement {
    /// The last transfer has this timestamp.
    EndingAt(Timestamp),
    /// The first transfer immediately follows this timestamp.
    StartingAfter(Timestamp),
}

impl Book {
    /// Posts a change and returns the timestamp of its last transfer.
    pub(super) fn post_loan_change(
        &mut self,
        posting: &LoanChangeToPost<'_>,
        timestamp: TimestampPlacement,
        context: &CommandContext<'_>,
    ) -> Result<Timestamp, LoanStatus> {
        let versions =
            self.loans.products.get(&posting.product_id).expect("a planned event's product exists");
        let ledger = versions.current().ledger;
        let mut leg_buffer = core::mem::take(&mut self.leg_buffer);
        let (slots, behaviour) = (&versions.control_account_slots, self.loans.behaviour);
        let (change, external) = (posting.control_account_change, posting.external_account_change);
        if behaviour.releases_suspended_income_by_type() {
            write_legs_for_change(slots, change, external, &mut leg_buffer);
        } else {
            write_legs_before_v5(behaviour, slots, change, external, &mut leg_buffer);
        }
        leg_buffer.extend(posting.extra_final_leg);
        let count = u64::try_from(leg_buffer.len()).unwrap_or(u64::MAX);
        let (first_timestamp, last) = match timestamp {
            TimestampPlacement::EndingAt(last) => (last.get().saturating_add(1).saturating_sub(count), last),
            TimestampPlacement::StartingAfter(before) => (before.get().saturating_add(1), before.plus(count)),
        };
        let chain = PostingTransferChain {
            legs: &leg_buffer,
            remote_legs: external
                .and(context.cross_shard.remote_account.as_ref())
                .map_or(&[][..], |remote| &remote.legs),
            shared_fields: posting.shared_fields,
            ledger,
            first_timestamp,
        };
        let posted = if self.can_post_without_checks(&chain, posting.external_account_change, context) {
            self.post_without_checks(&chain, last, context);
            Ok(last)
        } else {
            self.validate_and_post_chain(&chain, last, context).map(|()| last)
        };
        self.leg_buffer = leg_buffer;
        posted
    }

    /// Returns whether none of the transfers can be rejected. Only a used id or current balances can cause a
    /// rejection, and balances only for accounts that have limits or are close to 128-bit overflow.
    fn can_post_without_checks(
        &self,
        chain: &PostingTransferChain<'_>,
        external: Option<(AccountSlot, Money)>,
        context: &CommandContext<'_>,
    ) -> bool {
        let external_slot = external.map(|(slot, _)| slot);
        let accepts = |slot: AccountSlot| {
            let account = self.accounts.get(slot);
            totals_are_far_from_overflow(account)
                && (external_slot == Some(slot) || !account.flags.intersects(FLAGS_EXCLUDING_FAST_PATH))
        };
        if !chain.legs.iter().all(|leg| accepts(leg.debit) && accepts(leg.credit)) {
            return false;
        }
        let view = PlanningView { book: self, context, planned_chain_changes: None };
        if chain.shared_fields.first_id.is_some_and(|id| view.find_record(TransferId::new(id)).is_some()) {
            return false;
        }
        external.is_none_or(|(slot, money)| self.account_accepts_posting(slot, money))
    }

    /// Returns the reason why an account may not be debited (positive) or credited (negative) by this amount.
    pub(super) fn posting_rejection(&self, slot: AccountSlot, money: Money) -> Option<LoanStatus> {
        let status = if self.accounts.get(slot).flags.contains(AccountFlags::CLOSED) {
            LoanStatus::AccountAlreadyClosed
        } else if money.is_positive() {
            LoanStatus::ExceedsCredits
        } else {
            LoanStatus::ExceedsDebits
        };
        (!self.account_accepts_posting(slot, money)).then_some(status)
    }

    /// Returns whether an account may be debited (positive) or credited (negative) by this amount.
    pub(super) fn account_accepts_posting(&self, slot: AccountSlot, money: Money) -> bool {
        let account = self.accounts.get(slot);
        let sum = |one: Amount, other: Amount| one.get().saturating_add(other.get());
        let debits = sum(account.debits_posted, account.debits_pending);
        let credits = sum(account.credits_posted, account.credits_pending);
        let limit = || {
            let is_limited = account.flags.contains(AccountFlags::HAS_LIMIT);
            if is_limited { self.accounts.limit(slot).get() } else { 0 }
        };
        let flags = account.flags;
        if flags.contains(AccountFlags::CLOSED) {
            return false;
        }
        if money.is_positive() {
            !flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
                || debits.saturating_add(money.to_amount().get())
                    <= account.credits_posted.get().saturating_add(limit())
        } else {
            !flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
                || credits.saturating_add((-money).to_amount().get())
                    <= account.debits_posted.get().saturating_add(limit())
        }
    }

    fn post_without_checks(
        &mut self,
        chain: &PostingTransferChain<'_>,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) {
        if cfg!(debug_assertions) {
            let transfers = chain.build_transfers(self);
            let planned = plan_as_one_chain::<InternalTransferBatch>(self, &transfers, last, context);
            let planned = planned.map(|plans| plans.iter().map(plan_fields_to_compare).collect());
            let direct: Vec<_> = (0..chain.legs.len())
                .map(|index| plan_fields_to_compare(&chain.plan_leg(self, index)))
                .collect();
            assert_eq!(Some(direct), planned, "the fast path and the linked chain produce the same posting");
        }
        for index in 0..chain.legs.len() {
            let plan = chain.plan_leg(self, index);
            self.post_transfer(&plan);
        }
    }

    fn validate_and_post_chain(
        &mut self,
        chain: &PostingTransferChain<'_>,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Result<(), LoanStatus> {
        let transfers = chain.build_transfers(self);
        let outcomes = self.post_bank_transfers(&transfers, last, context);
        let rejection = outcomes.iter().map(|outcome| outcome.status).find(|status| {
            !matches!(status, CreateTransferStatus::Created | CreateTransferStatus::LinkedEventFailed)
        });
        rejection.map_or(Ok(()), |status| Err(loan_status_for_rejection(status)))
    }
}

fn totals_are_far_from_overflow(account: &Account) -> bool {
    let sums =
        [account.debits_posted, account.debits_pending, account.credits_posted, account.credits_pending];
    sums.iter().all(|sum| *sum < OVERFLOW_SAFE_TOTAL_MAX)
}

/// Returns the parts of a plan that are compared between the two posting paths.
fn plan_fields_to_compare(plan: &TransferPlan) -> (Transfer, AccountSlot, AccountSlot) {
    (plan.record, plan.debit, plan.credit)
}

/// The transfers of a posting.
pub(super) struct PostingTransferChain<'a> {
    pub(super) legs: &'a [TransferLeg],
    /// The records of the first transfers, if their account is on another shard.
    pub(super) remote_legs: &'a [Transfer],
    pub(super) shared_fields: &'a SharedTransferFields,
    pub(super) ledger: LedgerCode,
    /// The timestamp of the first transfer.
    pub(super) first_timestamp: u64,
}

impl PostingTransferChain<'_> {
    /// Builds one transfer of the chain, without a timestamp.
    pub(super) fn build_transfer(&self, book: &Book, index: usize) -> Transfer {
        let Self { legs, shared_fields, ledger, .. } = *self;
        let leg = &legs[index];
        let generated_id = bank_generated_transfer_id(self.leg_timestamp(index));
        let is_last = index.saturating_add(1) == legs.len();
        let local = Transfer {
            id: shared_fields.first_id.filter(|_| index == 0).map_or(generated_id, TransferId::new),
            debit_account_id: book.accounts.get(leg.debit).id,
            credit_account_id: book.accounts.get(leg.credit).id,
            amount: leg.amount.to_amount(),
            user_data_128: shared_fields.loan_id.get(),
            user_data_64: if index == 0 || shared_fields.counted_spending == OWN_MONTH_MARKER {
                shared_fields.counted_spending
            } else {
                0
            },
            user_data_32: shared_fields.day.cast_unsigned(),
            ledger,
            code: Code::new(shared_fields.code),
            flags: if is_last { TransferFlags::NONE } else { TransferFlags::LINKED },
            ..Transfer::default()
        };
        self.remote_legs.get(index).map_or(local, |leg| Transfer { user_data_64: local.user_data_64, ..*leg })
    }

    fn leg_timestamp(&self, index: usize) -> Timestamp {
        Timestamp::new(self.first_timestamp.saturating_add(u64::try_from(index).unwrap_or(u64::MAX)))
    }

    fn build_transfers(&self, book: &Book) -> Vec<Transfer> {
        (0..self.legs.len()).map(|index| self.build_transfer(book, index)).collect()
    }

    /// Builds the plan for posting one transfer of the chain.
    fn plan_leg(&self, book: &Book, index: usize) -> TransferPlan {
        let leg = &self.legs[index];
        TransferPlan {
            record: Transfer { timestamp: self.leg_timestamp(index), ..self.build_transfer(book, index) },
            debit: leg.debit,
            credit: leg.credit,
            chain_start_timestamp: self.leg_timestamp(0),
            effect: BalanceEffect::Post,
            spending_kind: SpendingKind::Exempt(Timestamp::ZERO),
        }
    }
}

/// Maps a transfer's rejection to the status of its loan event. After planning, only current balances or a
/// used id can cause a rejection, because only the bank posts to control accounts or uses its reserved ids.
const LOAN_STATUS_BY_REJECTION: [(CreateTransferStatus, LoanStatus); 23] = {
    use CreateTransferStatus as Transfer;
    use LoanStatus as Event;
    [
        (Transfer::ExceedsCredits, Event::ExceedsCredits),
        (Transfer::ExceedsDebits, Event::ExceedsDebits),
        (Transfer::IdAlreadyFailed, Event::IdAlreadyFailed),
        (Transfer::DebitAccountAlreadyClosed, Event::AccountAlreadyClosed),
        (Transfer::CreditAccountAlreadyClosed, Event::AccountAlreadyClosed),
        (Transfer::OverflowsDebitsPending, Event::Overflows),
        (Transfer::OverflowsCreditsPending, Event::Overflows),
        (Transfer::OverflowsDebitsPosted, Event::Overflows),
        (Transfer::OverflowsCreditsPosted, Event::Overflows),
        (Transfer::OverflowsDebits, Event::Overflows),
        (Transfer::OverflowsCredits, Event::Overflows),
        (Transfer::Exists, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentFlags, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentPendingId, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentTimeout, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentDebitAccountId, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentCreditAccountId, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentAmount, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentUserData128, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentUserData64, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentUserData32, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentLedger, Event::ExistsWithDifferentFields),
        (Transfer::ExistsWithDifferentCode, Event::ExistsWithDifferentFields),
    ]
};

fn loan_status_for_rejection(status: CreateTransferStatus) -> LoanStatus {
    let rejection = LOAN_STATUS_BY_REJECTION.iter().find(|(transfer, _)| *transfer == status);
    rejection
        .map(|(_, event)| *event)
        .expect("a planned posting is rejected only because of current balances or a used id")
}
