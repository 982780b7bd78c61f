//! The audit recomputes every balance from the journal and checks every invariant.
//!
//! Sealed history is summed [off the shard's thread](SealedAudit), however long that takes. Commands are
//! blocked only while newer records are added and the book is compared with the result. Each loan is recomputed
//! (folded) from its events, which takes a few tens of microseconds. That part runs in batches, so that commands wait
//! for only one batch at a time.

mod sealed;

pub use sealed::{AuditPosition, SealedAudit};

use crate::LedgerResult;
use crate::shard::Shard;
use crate::totals::LedgerTotals;
use fen_book::id_homes::is_id_marker;
use fen_book::non_money::{NonMoneyCommand, NonMoneyReadStep, NonMoneyReader};
use fen_book::{
    Account, AccountFlags, AccountId, AccountSlot, Amount, Balances, Book, CHUNK_RECORDS, RecordNumber,
    Transfer, TransferFlags, TransferId,
};
use fen_store::journal::Journal;
use std::collections::{BTreeMap, BTreeSet};

/// The result of an audit.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Audit {
    /// The number of accounts.
    pub accounts: u64,
    /// The number of transfers, including posts and voids.
    pub transfers: u64,
    /// The number of burned ids: ids of rejected transfers that can never be used again.
    pub burned_ids: u64,
    /// The number of expired pending transfers.
    pub expiries: u64,
    /// The number of open pending transfers.
    pub open_pendings: u64,
    /// The number of loans.
    pub loans: u64,
    /// The trial balance, by ledger.
    pub ledgers: BTreeMap<u32, LedgerTotals>,
    /// A message for each problem found. It is empty if the ledger is consistent.
    pub faults: Vec<String>,
}

/// The number of loans folded per batch. A batch blocks commands for a few tens of milliseconds.
pub const AUDIT_BATCH_LOANS: u32 = 1_000;

/// Checks up to [`AUDIT_BATCH_LOANS`] loans, starting at `first`, and reports those that do not match their events.
pub(crate) fn audit_loan_batch(book: &Book, first: u32) -> Vec<String> {
    book.loans().audit_loan_states(book.accounts(), first, AUDIT_BATCH_LOANS)
}

/// Audits a book that holds its entire journal, without recomputing its loans from their events.
pub(crate) fn audit_book(book: &Book) -> Audit {
    BalanceRecount::default().add_tail_and_compare(book)
}

/// Recomputes balances from the journal, record by record, oldest first.
///
/// If part of the journal is unreadable, the recount resumes from the opening balances that every later chunk
/// stores for its accounts. Corruption therefore excludes only the accounts whose last entries are in the
/// unreadable part.
#[derive(Clone, Default)]
struct BalanceRecount {
    /// The chunks that could not be read completely.
    unreadable_chunks: BTreeSet<u32>,
    /// The accounts that a record changed by an amount known only from a lost record.
    unverifiable_accounts: BTreeSet<AccountSlot>,
    balances: Vec<Balances>,
    open_reservations: BTreeMap<TransferId, Amount>,
    audit: Audit,
    last_transfer_timestamp: u64,
    non_money_records: NonMoneyReader,
    /// Each account's limit, as rebuilt from the journal's non-money records.
    limits: BTreeMap<AccountId, Amount>,
}

const AUDIT_ERRORS_MAX: usize = 1_000;

fn chunk_of_record(number: RecordNumber) -> u32 {
    u32::try_from(number.get() / CHUNK_RECORDS as u64).unwrap_or(u32::MAX)
}

/// Formats balances in minor units.
fn format_balances(balances: &Balances) -> String {
    let Balances { debits_posted, credits_posted, debits_pending, credits_pending } = balances;
    let reserved = if debits_pending.is_zero() && credits_pending.is_zero() {
        String::new()
    } else {
        format!(" (reserved {debits_pending}, {credits_pending})")
    };
    format!("debits {debits_posted}, credits {credits_posted}{reserved}")
}

/// Returns the debits and credits that each account has reserved for in-flight cross-shard payments, which
/// are not in the journal yet.
fn in_flight_reservations(book: &Book) -> BTreeMap<AccountSlot, [Amount; 2]> {
    let mut sums: BTreeMap<AccountSlot, [Amount; 2]> = BTreeMap::new();
    for pending in book.pendings().unrecorded() {
        for (side, slot) in [pending.debit, pending.credit].into_iter().enumerate() {
            let sum = &mut sums.entry(slot).or_default()[side];
            *sum = sum.saturating_add(pending.transfer.amount);
        }
    }
    sums
}

/// A transfer that cannot be added to the recomputed balances.
#[derive(Debug, thiserror::Error)]
enum RecountError {
    #[error("a balance overflows 128 bits")]
    Overflow,
    #[error("it ends a reservation that is not open")]
    UnknownReservation,
    #[error("it releases more than is reserved")]
    OverReleased,
}

impl Audit {
    /// Records a problem that the audit found, up to a maximum of 1,000.
    fn record_error(&mut self, message: String) {
        if self.faults.len() < AUDIT_ERRORS_MAX && !self.faults.contains(&message) {
            self.faults.push(message);
        }
    }

    /// Checks all loans in batches.
    pub(crate) fn check_loans(
        mut self,
        mut check_batch: impl FnMut(u32) -> LedgerResult<Vec<String>>,
    ) -> LedgerResult<Self> {
        let loans = u32::try_from(self.loans).unwrap_or(u32::MAX);
        for first in (0..loans).step_by(AUDIT_BATCH_LOANS as usize) {
            check_batch(first)?.into_iter().for_each(|message| self.record_error(message));
        }
        Ok(self)
    }
}

impl BalanceRecount {
    fn record_error(&mut self, message: String) {
        self.audit.record_error(message);
    }

    /// Marks the chunks of an unreadable range of records as lost.
    fn mark_chunks_unreadable(&mut self, from: RecordNumber, to: RecordNumber) {
        if from < to {
            self.unreadable_chunks
                .extend(chunk_of_record(from)..=chunk_of_record(RecordNumber::new(to.get() - 1)));
        }
    }

    /// Prepares for record `number` when `next` was expected. After a lost record, loads the opening balances
    /// of the chunk's accounts.
    fn advance_to(&mut self, next: RecordNumber, number: RecordNumber, journal: &Journal) {
        let starts_chunk = number.get().is_multiple_of(CHUNK_RECORDS as u64);
        if next == number && !starts_chunk {
            return;
        }
        let is_new = starts_chunk
            || next.is_zero()
            || chunk_of_record(RecordNumber::new(next.get() - 1)) < chunk_of_record(number);
        self.mark_chunks_unreadable(next, number);
        if is_new && !self.unreadable_chunks.is_empty() {
            let openings = journal.segment(chunk_of_record(number));
            let loaded = openings.and_then(|segment| {
                segment.for_each_opening_balance(&mut |slot, opening| {
                    self.resume_from_opening_balances(slot, opening);
                })
            });
            if let Err(error) = loaded {
                self.record_error(error.to_string());
            }
        }
    }

    fn resume_from_opening_balances(&mut self, slot: AccountSlot, opening: Balances) {
        self.unverifiable_accounts.remove(&slot);
        *self.balances_mut(slot) = opening;
    }

    /// Returns whether every record that changed an account since its last known balance was readable.
    fn has_readable_history(&self, slot: AccountSlot, account: &Account) -> bool {
        let newest = account.reserved.checked_sub(1);
        !self.unverifiable_accounts.contains(&slot)
            && newest.is_none_or(|newest| !self.unreadable_chunks.contains(&newest))
    }

    fn balances_mut(&mut self, slot: AccountSlot) -> &mut Balances {
        let index = usize::try_from(slot.get()).unwrap_or(usize::MAX);
        if self.balances.len() <= index {
            self.balances.resize(index + 1, Balances::default());
        }
        &mut self.balances[index]
    }

    /// Adds the journal tail that the book still holds, and compares the book with the totals.
    fn add_tail_and_compare(&mut self, book: &Book) -> Audit {
        for chunk in book.journal_tail().chunks() {
            if !self.unreadable_chunks.is_empty() {
                chunk
                    .touches
                    .iter()
                    .for_each(|touch| self.resume_from_opening_balances(touch.slot, touch.opening));
            }
            for record in &chunk.records {
                self.process_record(record, |id| book.accounts().slot_including_unserved(id));
            }
        }
        for message in book
            .loans()
            .audit_sums(book.accounts())
            .into_iter()
            .chain(book.audit_microfinance())
            .chain(book.payment_files().audit())
            .chain(book.receivables().violated_invariants())
        {
            self.record_error(message);
        }
        self.audit.loans = u64::try_from(book.loans().len()).unwrap_or(u64::MAX);
        self.compare_with_book(book)
    }

    /// Processes the next part of a non-money record.
    fn process_non_money_record_part(&mut self, record: &Transfer) {
        let NonMoneyReadStep::Whole(non_money) = self.non_money_records.consume_record(record) else {
            return;
        };
        match non_money.decode_command() {
            Ok(NonMoneyCommand::Limit(change)) => {
                self.limits.insert(change.account_id, change.limit);
            }
            Ok(
                NonMoneyCommand::Loans(_)
                | NonMoneyCommand::Agreements(_)
                | NonMoneyCommand::File(_)
                | NonMoneyCommand::Caller(_)
                | NonMoneyCommand::Grants(_),
            )
            | Err(fen_book::DecodeError::Notice) => {}
            Err(message) => self.record_error(format!("non-money record at {}: {message}", non_money.stamp)),
        }
    }

    /// Adds the next journal record to the recount.
    fn process_record(&mut self, record: &Transfer, slot_of: impl Fn(AccountId) -> Option<AccountSlot>) {
        if record.flags.contains(TransferFlags::NON_MONEY) {
            self.process_non_money_record_part(record);
            return;
        }
        if record.flags.contains(TransferFlags::BURNED) {
            self.audit.burned_ids += u64::from(!is_id_marker(record));
            return;
        }
        let (Some(debit), Some(credit)) =
            (slot_of(record.debit_account_id), slot_of(record.credit_account_id))
        else {
            self.record_error(format!("transfer {} refers to an account that is not in the book", record.id));
            return;
        };
        if record.flags.contains(TransferFlags::EXPIRY) {
            self.audit.expiries += 1;
        } else {
            self.audit.transfers += 1;
            if record.timestamp.get() <= self.last_transfer_timestamp {
                self.record_error(format!(
                    "transfer {} does not have a later timestamp than the previous one",
                    record.id
                ));
            }
            self.last_transfer_timestamp = record.timestamp.get();
        }
        if let Err(error) = self.add_to_balances(record, [debit, credit]) {
            self.record_error(format!("transfer {} (pending {}): {error}", record.id, record.pending_id));
        }
    }

    fn add_to_balances(
        &mut self,
        record: &Transfer,
        [debit, credit]: [AccountSlot; 2],
    ) -> Result<(), RecountError> {
        let plus = |balance: &mut Amount, amount: Amount| match balance.checked_add(amount) {
            Some(sum) => {
                *balance = sum;
                Ok(())
            }
            None => Err(RecountError::Overflow),
        };
        let minus = |balance: &mut Amount, amount: Amount| match balance.checked_sub(amount) {
            Some(rest) => {
                *balance = rest;
                Ok(())
            }
            None => Err(RecountError::OverReleased),
        };
        if record.flags.contains(TransferFlags::PENDING) {
            self.open_reservations.insert(record.id, record.amount);
            plus(&mut self.balances_mut(debit).debits_pending, record.amount)?;
            return plus(&mut self.balances_mut(credit).credits_pending, record.amount);
        }
        if !record.ended_pending_id().is_zero() {
            let Some(reserved) = self.open_reservations.remove(&record.pending_id) else {
                if self.unreadable_chunks.is_empty() {
                    return Err(RecountError::UnknownReservation);
                }
                // The reserved amount is in a lost record.
                self.unverifiable_accounts.extend([debit, credit]);
                return Ok(());
            };
            minus(&mut self.balances_mut(debit).debits_pending, reserved)?;
            minus(&mut self.balances_mut(credit).credits_pending, reserved)?;
            if !record.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
                return Ok(());
            }
        }
        plus(&mut self.balances_mut(debit).debits_posted, record.amount)?;
        plus(&mut self.balances_mut(credit).credits_posted, record.amount)
    }

    /// Compares the book with the totals from the journal.
    fn compare_with_book(&mut self, book: &Book) -> Audit {
        let (none, mut unverified) = (Balances::default(), 0_u64);
        let in_flight_reservations = in_flight_reservations(book);
        for number in 0..book.accounts().len() {
            let slot = AccountSlot::new(u32::try_from(number).unwrap_or(u32::MAX));
            let account = &book.accounts().get_copy(slot);
            let recomputed = *self.balances.get(number).unwrap_or(&none);
            let [debits, credits] = in_flight_reservations.get(&slot).copied().unwrap_or_default();
            let recomputed = Balances {
                debits_pending: recomputed.debits_pending.saturating_add(debits),
                credits_pending: recomputed.credits_pending.saturating_add(credits),
                ..recomputed
            };
            if !self.has_readable_history(slot, account) {
                unverified += 1;
            } else if recomputed != account.balances() {
                let message = format!(
                    "account {}: the book has {}, but its entries add up to {}",
                    account.id,
                    format_balances(&account.balances()),
                    format_balances(&recomputed)
                );
                self.record_error(message);
            }
            let recorded_limit = self.limits.get(&account.id).copied().unwrap_or_default();
            if recorded_limit != book.accounts().limit(slot) && self.unreadable_chunks.is_empty() {
                let message = format!(
                    "account {}: its limit is {}, but history shows {recorded_limit}",
                    account.id,
                    book.accounts().limit(slot)
                );
                self.record_error(message);
            }
            self.check_balance_limits(book, slot, account, [debits, credits]);
            self.add_to_ledger_totals(account);
        }
        self.audit.accounts = u64::try_from(book.accounts().len()).unwrap_or(u64::MAX);
        self.audit.open_pendings = u64::try_from(book.pendings().owned_pending_count()).unwrap_or(u64::MAX);
        if self.unreadable_chunks.is_empty() {
            self.check_pending_transfers(book);
        } else {
            self.record_error(format!(
                "limits, open reservations and the balances of {unverified} accounts depend on \
                 unreadable records and were not verified; everything else was"
            ));
        }
        self.check_ledgers_balance();
        std::mem::take(&mut self.audit)
    }

    /// Checks an account's limit. A claimed chain may spend what it credits, so the amounts in flight extend the limit.
    fn check_balance_limits(
        &mut self,
        book: &Book,
        slot: AccountSlot,
        account: &Account,
        [debits_in_flight, credits_in_flight]: [Amount; 2],
    ) {
        let limit = book.accounts().limit(slot);
        let within = |used: [Amount; 2], bound: Amount| {
            let used = used[0].get().saturating_add(used[1].get());
            used <= bound.get().saturating_add(limit.get())
        };
        let debits = [account.debits_pending, account.debits_posted];
        let credits = [account.credits_pending, account.credits_posted];
        if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
            && !within(debits, account.credits_posted.saturating_add(credits_in_flight))
        {
            self.record_error(format!("account {}: debits exceed credits", account.id));
        }
        if account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
            && !within(credits, account.debits_posted.saturating_add(debits_in_flight))
        {
            self.record_error(format!("account {}: credits exceed debits", account.id));
        }
    }

    fn add_to_ledger_totals(&mut self, account: &Account) {
        self.audit.ledgers.entry(account.ledger.get()).or_default().add_account(account);
    }

    fn check_pending_transfers(&mut self, book: &Book) {
        let open = std::mem::take(&mut self.open_reservations);
        let recorded = book.pendings().len() - book.pendings().unrecorded().count();
        if open.len() != recorded {
            let message =
                format!("{recorded} pending transfers are open in the book, {} in the journal", open.len());
            self.record_error(message);
        }
        for id in open.keys() {
            if book.pendings().get(*id).is_none() {
                self.record_error(format!("pending transfer {id} is open in the journal, not in the book"));
            }
        }
    }

    fn check_ledgers_balance(&mut self) {
        let ledgers = self.audit.ledgers.clone();
        for (ledger, totals) in ledgers {
            if totals.debits_posted != totals.credits_posted {
                let message = format!(
                    "ledger {ledger}: debits {} differ from credits {}",
                    totals.debits_posted, totals.credits_posted
                );
                self.record_error(message);
            }
            if totals.debits_pending != totals.credits_pending {
                let message = format!(
                    "ledger {ledger}: reserved debits {} differ from reserved credits {}",
                    totals.debits_pending, totals.credits_pending
                );
                self.record_error(message);
            }
        }
    }
}

impl Shard {
    /// Recomputes the whole journal and checks every invariant. Loans are not recomputed from their events;
    /// [`Shard::audit_loan_states`] does that.
    pub fn audit_sums(&self) -> Audit {
        let mut sealed = SealedAudit::new(self);
        sealed.sum_and_verify_until(&self.audit_position(0));
        sealed.finish(self)
    }

    /// Runs the complete audit in one call.
    pub fn audit(&self) -> Audit {
        let result = self.audit_sums().check_loans(|first| Ok(self.audit_loan_states(first)));
        result.expect("the loan check cannot fail, because its callback always returns Ok")
    }

    /// Checks up to [`AUDIT_BATCH_LOANS`] loans in order of creation, starting at `first`, and reports those that do not
    /// match their events.
    pub fn audit_loan_states(&self, first: u32) -> Vec<String> {
        audit_loan_batch(self.book(), first)
    }
}
