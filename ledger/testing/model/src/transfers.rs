//! The rules for posting, reserving and resolving transfers, in the order in which they are checked.

use crate::existing::{self, inherit_pending_fields};
use crate::journal::{ModelEntry, PendingStatus, expiry_time};
use crate::products::is_bank_posting_id;
use crate::{Model, reject_if};
use fen_book::CreateTransferStatus as Status;
use fen_book::clearing::is_clearing;
use fen_book::loan::money::MONEY_MAX;
use fen_book::{
    Account, AccountFlags, Amount, Balances, Timestamp, TimestampedStatus, Transfer, TransferFlags,
    TransferId,
};

impl Model {
    /// Posts a transfer, reserves funds or resolves a reservation, or returns the reason for rejection.
    pub(crate) fn create_transfer(
        &mut self,
        request: &Transfer,
        clock: Timestamp,
    ) -> TimestampedStatus<Status> {
        let rejected = |status| TimestampedStatus { timestamp: clock, status };
        if let Err(status) = check_transfer_well_formed(request) {
            return rejected(status);
        }
        if let Some(existing) = self.find_transfer(request.id) {
            let pending = self.find_transfer(existing.pending_id);
            return existing::compare_with_existing_transfer(request, &existing, pending.as_ref(), clock);
        }
        if self.rejected_transfer_ids.contains(&request.id) {
            return rejected(Status::IdAlreadyFailed);
        }
        let validated = if is_post_or_void(request) {
            self.validate_post_or_void(request, clock)
        } else {
            self.validate_plain_or_pending(request, clock)
        };
        match validated {
            Ok(entry) => {
                self.journal.push(entry);
                let timestamp = entry.transfer().map_or(clock, |transfer| transfer.timestamp);
                TimestampedStatus { timestamp, status: Status::Created }
            }
            Err(status) => rejected(status),
        }
    }

    /// Validates a plain or pending transfer. Returns the entry to write, or the first violated rule.
    fn validate_plain_or_pending(&self, request: &Transfer, clock: Timestamp) -> Result<ModelEntry, Status> {
        reject_if(request.debit_account_id.is_zero(), Status::DebitAccountIdMustNotBeZero)?;
        reject_if(request.debit_account_id.is_max(), Status::DebitAccountIdMustNotBeIntMax)?;
        reject_if(request.credit_account_id.is_zero(), Status::CreditAccountIdMustNotBeZero)?;
        reject_if(request.credit_account_id.is_max(), Status::CreditAccountIdMustNotBeIntMax)?;
        reject_if(request.debit_account_id == request.credit_account_id, Status::AccountsMustBeDifferent)?;
        reject_if(!request.pending_id.is_zero(), Status::PendingIdMustBeZero)?;
        let pending = request.flags.contains(TransferFlags::PENDING);
        let closing =
            request.flags.intersects(TransferFlags::CLOSING_DEBIT.with(TransferFlags::CLOSING_CREDIT));
        reject_if(!pending && !request.timeout.is_zero(), Status::TimeoutReservedForPendingTransfer)?;
        reject_if(!pending && closing, Status::ClosingTransferMustBePending)?;
        reject_if(request.ledger.is_zero(), Status::LedgerMustNotBeZero)?;
        reject_if(request.code.is_zero(), Status::CodeMustNotBeZero)?;

        let debit = self.account_as_opened(request.debit_account_id).ok_or(Status::DebitAccountNotFound)?;
        let credit =
            self.account_as_opened(request.credit_account_id).ok_or(Status::CreditAccountNotFound)?;
        reject_if(debit.ledger != credit.ledger, Status::AccountsMustHaveTheSameLedger)?;
        reject_if(request.ledger != debit.ledger, Status::TransferMustHaveTheSameLedgerAsAccounts)?;
        reject_if(self.rejects_client_postings(debit.id, pending), Status::DebitAccountIsAControlAccount)?;
        reject_if(self.rejects_client_postings(credit.id, pending), Status::CreditAccountIsAControlAccount)?;
        let timestamp = self.transfer_timestamp(request, &debit, &credit, clock)?;
        reject_if(self.is_closed(debit.id), Status::DebitAccountAlreadyClosed)?;
        reject_if(self.is_closed(credit.id), Status::CreditAccountAlreadyClosed)?;

        let debited = self.balances(debit.id);
        let credited = self.balances(credit.id);
        let amount = amount_after_balancing_cap(request, &debited, &credited);
        let transfer = Transfer { amount, timestamp, ..*request };
        let exceeds_money_max = amount.get() > MONEY_MAX;
        reject_if(exceeds_money_max && self.is_control_account(debit.id), Status::OverflowsDebitsPosted)?;
        reject_if(exceeds_money_max && self.is_control_account(credit.id), Status::OverflowsCreditsPosted)?;
        reject_overflow(&transfer, &debited, &credited)?;
        self.reject_beyond_limits(&transfer, (&debit, &debited), (&credit, &credited))?;
        Ok(if pending { ModelEntry::Pending { transfer } } else { ModelEntry::Plain { transfer } })
    }

    /// Returns a transfer's timestamp: its own if it is imported, otherwise the clock's.
    fn transfer_timestamp(
        &self,
        request: &Transfer,
        debit: &Account,
        credit: &Account,
        clock: Timestamp,
    ) -> Result<Timestamp, Status> {
        if !request.flags.contains(TransferFlags::IMPORTED) {
            return Ok(clock);
        }
        let timestamp = request.timestamp;
        reject_if(!self.may_import_transfer_at(timestamp), Status::ImportedEventTimestampMustNotRegress)?;
        reject_if(timestamp <= debit.timestamp, Status::ImportedEventTimestampMustPostdateDebitAccount)?;
        reject_if(timestamp <= credit.timestamp, Status::ImportedEventTimestampMustPostdateCreditAccount)?;
        reject_if(!request.timeout.is_zero(), Status::ImportedEventTimeoutMustBeZero)?;
        Ok(timestamp)
    }

    /// Returns whether an imported timestamp is later than every transfer's and expiry's, and differs from every account's.
    fn may_import_transfer_at(&self, timestamp: Timestamp) -> bool {
        self.accepted_transfers().all(|transfer| transfer.timestamp < timestamp)
            && self.last_expiry < timestamp
            && self.accounts.iter().all(|account| account.timestamp != timestamp)
    }

    /// Validates a post or void. Returns the entry to write, or the first violated rule.
    fn validate_post_or_void(&self, request: &Transfer, clock: Timestamp) -> Result<ModelEntry, Status> {
        let posts = request.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
        let voids = request.flags.contains(TransferFlags::VOID_PENDING_TRANSFER);
        reject_if(posts && voids, Status::FlagsAreMutuallyExclusive)?;
        reject_if(
            request.flags.intersects(FLAGS_INVALID_ON_POST_OR_VOID),
            Status::FlagsAreMutuallyExclusive,
        )?;
        reject_if(request.pending_id.is_zero(), Status::PendingIdMustNotBeZero)?;
        reject_if(request.pending_id.is_max(), Status::PendingIdMustNotBeIntMax)?;
        reject_if(request.pending_id == request.id, Status::PendingIdMustBeDifferent)?;
        reject_if(!request.timeout.is_zero(), Status::TimeoutReservedForPendingTransfer)?;

        let pending = self.find_transfer(request.pending_id).ok_or(Status::PendingTransferNotFound)?;
        reject_if(!pending.flags.contains(TransferFlags::PENDING), Status::PendingTransferNotPending)?;
        let effective = inherit_pending_fields(request, &pending);
        reject_if(
            effective.debit_account_id != pending.debit_account_id,
            Status::PendingTransferHasDifferentDebitAccountId,
        )?;
        reject_if(
            effective.credit_account_id != pending.credit_account_id,
            Status::PendingTransferHasDifferentCreditAccountId,
        )?;
        reject_if(effective.ledger != pending.ledger, Status::PendingTransferHasDifferentLedger)?;
        reject_if(effective.code != pending.code, Status::PendingTransferHasDifferentCode)?;
        reject_if(effective.amount > pending.amount, Status::ExceedsPendingTransferAmount)?;
        reject_if(voids && effective.amount < pending.amount, Status::PendingTransferHasDifferentAmount)?;

        match self.pending_status(pending.id) {
            PendingStatus::Open => {}
            PendingStatus::Posted => return Err(Status::PendingTransferAlreadyPosted),
            PendingStatus::Voided => return Err(Status::PendingTransferAlreadyVoided),
            PendingStatus::Expired => return Err(Status::PendingTransferExpired),
        }
        reject_if(expiry_time(&pending).is_some_and(|end| end <= clock), Status::PendingTransferExpired)?;
        let imported = request.flags.contains(TransferFlags::IMPORTED);
        reject_if(
            imported && !self.may_import_transfer_at(request.timestamp),
            Status::ImportedEventTimestampMustNotRegress,
        )?;
        let posts_here = posts && !touches_clearing_account(&pending);
        reject_if(posts_here && self.is_closed(pending.debit_account_id), Status::DebitAccountAlreadyClosed)?;
        reject_if(
            posts_here && self.is_closed(pending.credit_account_id),
            Status::CreditAccountAlreadyClosed,
        )?;

        let transfer = Transfer { timestamp: if imported { request.timestamp } else { clock }, ..effective };
        Ok(if posts {
            ModelEntry::Post { transfer, pending }
        } else {
            ModelEntry::Void { transfer, pending }
        })
    }

    /// Rejects a transfer that would make one side of an account exceed the other by more than its limit.
    fn reject_beyond_limits(
        &self,
        transfer: &Transfer,
        (debit, debited): (&Account, &Balances),
        (credit, credited): (&Account, &Balances),
    ) -> Result<(), Status> {
        let with_limit = |covered: Amount, account: &Account| {
            covered.checked_add(self.account_limit(account.id)).unwrap_or(Amount::MAX)
        };
        let debits = add_amounts(add_amounts(debited.debits_pending, debited.debits_posted), transfer.amount);
        reject_if(
            debit.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
                && debits > with_limit(debited.credits_posted, debit),
            Status::ExceedsCredits,
        )?;
        let credits =
            add_amounts(add_amounts(credited.credits_pending, credited.credits_posted), transfer.amount);
        reject_if(
            credit.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
                && credits > with_limit(credited.debits_posted, credit),
            Status::ExceedsDebits,
        )
    }

    /// Returns the transfers with these ids, or `None` for an unknown id.
    pub fn lookup_transfers(&self, ids: &[TransferId]) -> Vec<Option<Transfer>> {
        ids.iter().map(|id| self.find_transfer(*id)).collect()
    }
}

/// Applies the checks that precede the id lookup.
fn check_transfer_well_formed(request: &Transfer) -> Result<(), Status> {
    reject_if(request.flags.has_unknown(), Status::ReservedFlag)?;
    reject_if(request.id.is_zero(), Status::IdMustNotBeZero)?;
    reject_if(request.id.is_max(), Status::IdMustNotBeIntMax)?;
    reject_if(is_bank_posting_id(request.id), Status::IdMustNotBeTheBanksOwn)
}

/// The flags that are invalid on a post or void.
const FLAGS_INVALID_ON_POST_OR_VOID: TransferFlags = TransferFlags::PENDING
    .with(TransferFlags::BALANCING_DEBIT)
    .with(TransferFlags::BALANCING_CREDIT)
    .with(TransferFlags::CLOSING_DEBIT)
    .with(TransferFlags::CLOSING_CREDIT);

fn is_post_or_void(request: &Transfer) -> bool {
    request.flags.intersects(TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER))
}

/// Returns the amount to move. With balancing flags, this is limited to what keeps the account within its
/// other side, which may be zero.
fn amount_after_balancing_cap(request: &Transfer, debited: &Balances, credited: &Balances) -> Amount {
    let mut amount = request.amount;
    if request.flags.contains(TransferFlags::BALANCING_DEBIT) {
        let spent = add_amounts(debited.debits_posted, debited.debits_pending);
        amount = amount.min(debited.credits_posted.saturating_sub(spent));
    }
    if request.flags.contains(TransferFlags::BALANCING_CREDIT) {
        let received = add_amounts(credited.credits_posted, credited.credits_pending);
        amount = amount.min(credited.debits_posted.saturating_sub(received));
    }
    amount
}

/// Rejects a transfer that would overflow a balance, the total of one side, or the expiry time.
fn reject_overflow(transfer: &Transfer, debited: &Balances, credited: &Balances) -> Result<(), Status> {
    let amount = transfer.amount;
    let overflows = |balance: Amount| amount.checked_add(balance).is_none();
    let pending = transfer.flags.contains(TransferFlags::PENDING);
    reject_if(pending && overflows(debited.debits_pending), Status::OverflowsDebitsPending)?;
    reject_if(pending && overflows(credited.credits_pending), Status::OverflowsCreditsPending)?;
    reject_if(overflows(debited.debits_posted), Status::OverflowsDebitsPosted)?;
    reject_if(overflows(credited.credits_posted), Status::OverflowsCreditsPosted)?;
    reject_if(
        overflows(add_amounts(debited.debits_pending, debited.debits_posted)),
        Status::OverflowsDebits,
    )?;
    reject_if(
        overflows(add_amounts(credited.credits_pending, credited.credits_posted)),
        Status::OverflowsCredits,
    )?;
    reject_if(transfer.timestamp.checked_after(transfer.timeout).is_none(), Status::OverflowsTimeout)
}

/// Adds two amounts whose sum the rules keep within 128 bits.
fn add_amounts(one: Amount, other: Amount) -> Amount {
    one.checked_add(other).expect("pending and posted together stay below 2^128")
}

/// Returns whether another shard relies on a transfer.
fn touches_clearing_account(transfer: &Transfer) -> bool {
    is_clearing(transfer.debit_account_id) || is_clearing(transfer.credit_account_id)
}
