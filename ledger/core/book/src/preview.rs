//! Previews a command: runs the ordinary [`Book::apply`] on a clone of the book, and reports the effects.
//!
//! No operation has preview code of its own, so a preview cannot differ from the execution. The book is only borrowed,
//! so a preview cannot change it.
//!
//! **Cost.** The clone shares the book's tables and indexes (see `cow`), and copies the pages and entries that the
//! command writes. It also copies the products and the open chunk of the journal, which is at most 14 MiB.

use crate::agreement::command::AgreementCommand;
use crate::loan::command::{LoanCommand, LoanReply};
use crate::loan::order::{LoanAction, LoanOperation, Reschedule};
use crate::loan::view::LoanView;
use crate::{
    Account, AccountId, Book, BusinessDate, Command, LoanNumber, Prefetch, RecordNumber, Reply, Timestamp,
    Transfer, TransferFlags, TransferId,
};
use fen_loans::status::LoanStatus;
use fen_terms::Day;
use std::collections::BTreeSet;

/// The first id that is tried for the event of [`Book::preview_reschedule`], whose caller supplies none.
const FIRST_PREVIEW_EVENT_ID: u128 = 1 << 126;

/// What a command would do if it were executed now. `L` is the form of the loans.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Preview<L = LoanView> {
    /// The reply that the command would get.
    pub reply: Reply,
    /// The transfers that it would record, in order.
    pub postings: Vec<Transfer>,
    /// The accounts that it would open, change or post to, as they would be afterwards, in the order of their ids.
    pub accounts: Vec<Account>,
    /// The loans of its events, as they would be afterwards, in the order of their ids.
    pub loans: Vec<L>,
    /// Whether the command would first wait for a second person's approval. Only a cluster has approvals.
    pub needs_approval: bool,
}

/// The state of a book from which [`Book::effects_since`] counts.
#[derive(Clone, Copy)]
pub struct PreviewStart {
    first_record: u64,
    account_count: usize,
}

/// Returns a loan of a book in the form that the caller of a preview wants.
pub type ReadLoan<L> = fn(&Book, LoanNumber) -> Option<L>;

impl Book {
    /// Applies a command to this book, which must be a clone that is made for the purpose, and returns the effects. The
    /// command's timestamps end at `now`, or as soon after it as the book's clock allows.
    ///
    /// # Panics
    /// Panics like [`Book::apply`].
    pub fn into_preview<L>(
        mut self,
        command: &Command<'_>,
        now: Timestamp,
        prefetch: &Prefetch,
        read_loan: ReadLoan<L>,
    ) -> Preview<L> {
        let count = u64::try_from(self.timestamp_count(command)).unwrap_or(u64::MAX);
        let start = now.get().saturating_sub(count).max(self.clock.get());
        // The reservations that time has ended are no effect of the command.
        self.apply(&Command::Pulse, Timestamp::new(start), prefetch);
        let (before, end) = (self.preview_start(), Timestamp::new(start.saturating_add(count)));
        let reply = self.apply(command, end, prefetch);
        // A reservation that expires during the command is released before the next one, or before a query.
        self.apply(&Command::Pulse, end, prefetch);
        Preview { reply, ..self.effects_since(before, command, read_loan) }
    }

    /// Returns the start of a preview on this book.
    pub fn preview_start(&self) -> PreviewStart {
        let first_record = self.journal_tail.next_number().get();
        PreviewStart { first_record, account_count: self.accounts.len() }
    }

    /// Returns the effects of a command, or of this book's sides of it, without a reply.
    pub fn effects_since<L>(
        &self,
        start: PreviewStart,
        command: &Command<'_>,
        read_loan: ReadLoan<L>,
    ) -> Preview<L> {
        let PreviewStart { first_record: first, account_count } = start;
        let numbers = (first..self.journal_tail.next_number().get()).map(RecordNumber::new);
        let records = numbers.filter_map(|number| self.tail_record(number).copied());
        let (postings, others): (Vec<Transfer>, Vec<Transfer>) =
            records.partition(Transfer::is_money_transfer);
        let expiries = others.iter().filter(|record| record.flags.contains(TransferFlags::EXPIRY));

        let (mut account_ids, loan_events) = named_accounts_and_loan_events(command);
        let movements = postings.iter().chain(expiries);
        account_ids.extend(movements.flat_map(|one| [one.debit_account_id, one.credit_account_id]));
        // A product opens its control accounts.
        let opened = (account_count..self.accounts.len()).filter_map(|slot| u32::try_from(slot).ok());
        account_ids.extend(opened.map(|slot| self.accounts.id_of(crate::AccountSlot::new(slot))));
        // A waiver or a reversal may name only the event that it refers to.
        let loan_of = |event: &LoanOperation| {
            Some(event.loan_id).filter(|id| *id != LoanNumber::ZERO).or_else(|| self.loan_of_event(event.id))
        };
        let loan_ids: BTreeSet<_> = loan_events.iter().filter_map(loan_of).collect();
        Preview {
            reply: Reply::Done,
            postings,
            accounts: account_ids.into_iter().filter_map(|id| self.account(id)).collect(),
            loans: loan_ids.into_iter().filter_map(|id| read_loan(self, id)).collect(),
            needs_approval: false,
        }
    }

    /// Returns a loan as it would be after a rescheduling that is effective on a date, by default the business
    /// date. Nothing changes.
    ///
    /// # Errors
    /// Returns the status with which the rescheduling would be rejected.
    pub fn preview_reschedule(
        &self,
        loan_id: LoanNumber,
        change: Reschedule,
        effective_on: Option<Day>,
    ) -> Result<LoanView, LoanStatus> {
        if !self.holds_loan(loan_id) {
            return Err(LoanStatus::LoanNotFound);
        }
        // Nothing is prefetched, so only the ids that the book itself holds can conflict.
        let is_unused = |id: &u128| {
            self.applied_loan_operation(*id).is_none()
                && self.journal_tail.find(TransferId::new(*id)).is_none()
                && self.pendings.get(TransferId::new(*id)).is_none()
        };
        let operation = LoanOperation {
            id: (FIRST_PREVIEW_EVENT_ID..u128::MAX).find(is_unused).unwrap_or(FIRST_PREVIEW_EVENT_ID),
            loan_id,
            effective_on: BusinessDate::from(effective_on.unwrap_or(self.loans.today())),
            act: LoanAction::Reschedule(change),
        };
        let body = LoanCommand::Orders(vec![operation]).encode();
        let read_loan: ReadLoan<LoanView> = Self::loan_view;
        let mut preview =
            self.clone().into_preview(&Command::Loans(&body), self.clock, &Prefetch::empty(), read_loan);
        let Reply::Loans(LoanReply::Orders(outcomes)) = preview.reply else {
            unreachable!("loan events are answered with their outcomes")
        };
        let status = outcomes[0].status;
        preview.loans.pop().filter(|_| status == LoanStatus::Created).ok_or(status)
    }
}

/// Returns the accounts that a command can change without a posting, and its loan events.
fn named_accounts_and_loan_events(command: &Command<'_>) -> (BTreeSet<AccountId>, Vec<LoanOperation>) {
    let (mut accounts, mut loan_events) = (BTreeSet::new(), Vec::new());
    match command {
        Command::CreateAccounts(events) => accounts.extend(events.iter().map(|account| account.id)),
        Command::OpenAccounts(events) => accounts.extend(events.iter().map(|opening| opening.account.id)),
        Command::SetLimits(events) => accounts.extend(events.iter().map(|change| change.account_id)),
        Command::Loans(body) => {
            if let Ok(LoanCommand::Orders(events)) = LoanCommand::decode(body) {
                loan_events = events;
            }
        }
        Command::Agreements(body) => match AgreementCommand::decode(body) {
            Ok(AgreementCommand::Orders(events)) => {
                accounts.extend(events.iter().map(|event| event.account_id));
            }
            Ok(AgreementCommand::Lend(loans)) => loan_events.extend(loans.into_iter().map(|loan| loan.order)),
            Ok(AgreementCommand::PutProduct(_)) | Err(_) => {}
        },
        Command::CreateTransfers(_)
        | Command::CreateTransfersWithBalances(_)
        | Command::EndChains(_)
        | Command::Batch(_)
        | Command::Behave(_)
        | Command::Caller(_)
        | Command::Unreadable { .. }
        | Command::Pulse => {}
    }
    (accounts, loan_events)
}
