//! Replays an export in timestamp order.
//!
//! Accounts and transfers are imported with their original timestamps. Anything that depends on the time or
//! on earlier bookings is instead executed at its original time under the ledger's own rules: loan events,
//! business dates, products, limits, and reservations that can still expire. This recreates their postings,
//! so the exported ones are skipped.
//!
//! **Invariants.** The original order is preserved. Any difference in the final state is reported.

use super::commands::{
    ControlAccounts, ExportedCommand, LOAN_EVENT_EXTRA_TIMESTAMPS, LoanExportLine, LoanExportReader,
};
use super::comparison::{compare_balances, compare_loans};
use super::first_pass::{unresolved_expiring_reservations, voids_of_rejected_attempts};
use super::limits::{LimitChangeCounts, check_final_limits_suffice, is_on_every_shard};
use super::rows::{ExportedAccount, ExportedRows, ExportedTransfer, reservation_with_timeout};
use super::{ExportKind, ImportSummary, ReplayClock};
use crate::error::{ImportError, UsageError};
use crate::posting::exists_in_same_ledger;
use crate::target::ImportTarget;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::loan::status::LoanStatus;
use fen_book::microfinance::{MicrofinanceAction, TIMESTAMPS_PER_TRANSFER_WITH_TAKINGS};
use fen_book::non_money::NonMoneyCommand;
use fen_book::receivables;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, BusinessDate, CreateAccountStatus,
    CreateTransferStatus, EVENTS_MAX, LimitChange, SetLimitStatus, Timestamp, Transfer, TransferFlags,
};
use fen_connection::report_query;
use fen_ledger::lookup::customer_of;
use fen_ledger::search::SEARCH_LIMIT_MAX;
use fen_ledger::{AccountSearch, Period};
use fen_terms::{Percent, Rate};
use std::collections::{HashSet, VecDeque};
use std::path::{Path, PathBuf};

/// The number of accounts per request that opens them with limits.
const OPENINGS_MAX: usize = EVENTS_MAX / 2;

/// The state of a replay in progress.
pub(super) struct Replay<'a> {
    target: &'a ImportTarget,
    /// The ledger's clock, if it can be set.
    clock: Option<&'a ReplayClock>,
    control_accounts: ControlAccounts,
    /// Whether there is a loans file whose commands are replayed.
    has_loan_commands: bool,
    /// The number of each account's limit changes that remain to be skipped, because the ledger has them.
    present_limit_changes: LimitChangeCounts,
    /// The timestamps of reservations that were still open and can expire.
    expiring_reservations: VecDeque<u64>,
    /// The accounts whose transfers can repay a takings loan or refund a repayment, which imported ones never do.
    takings_accounts: HashSet<AccountId>,
    /// The latest timestamp assigned to a transfer.
    last_timestamp: u64,
    summary: ImportSummary,
}

/// A row reader with one row of lookahead, so that reading can stop at a timestamp.
struct LookaheadReader<T> {
    rows: Option<ExportedRows>,
    next: Option<T>,
}

impl<T> LookaheadReader<T> {
    fn advance(
        &mut self,
        read: impl Fn(&ExportedRows, &super::rows::ExportedRow) -> Result<T, ImportError>,
    ) -> Result<Option<T>, ImportError> {
        let next = match &mut self.rows {
            Some(rows) => rows.next()?.map(|record| read(rows, &record)).transpose()?,
            None => None,
        };
        Ok(std::mem::replace(&mut self.next, next))
    }
}

impl<'a> Replay<'a> {
    pub(super) fn new(
        target: &'a ImportTarget,
        clock: Option<&'a ReplayClock>,
        present_limit_changes: LimitChangeCounts,
    ) -> Self {
        let (control_accounts, expiring_reservations, summary) =
            (ControlAccounts::default(), VecDeque::new(), ImportSummary::default());
        Self {
            target,
            clock,
            control_accounts,
            has_loan_commands: false,
            present_limit_changes,
            expiring_reservations,
            takings_accounts: HashSet::new(),
            last_timestamp: 0,
            summary,
        }
    }

    pub(super) fn run(mut self, files: &[(ExportKind, PathBuf)]) -> Result<ImportSummary, ImportError> {
        let file_of = |expected: ExportKind| {
            let mut paths =
                files.iter().filter(|(kind, _)| *kind == expected).map(|(_, path)| path.as_path());
            match (paths.next(), paths.next()) {
                (path, None) => Ok(path),
                (_, Some(second)) => Err(ImportError::in_file(second, UsageError::SecondExport).with_help(
                    "export the entire ledger as one accounts file, one transfers file and one loans file",
                )),
            }
        };
        let (accounts, transfers, loans) =
            (file_of(ExportKind::Accounts)?, file_of(ExportKind::Transfers)?, file_of(ExportKind::Loans)?);
        if let Some(loans) = loans {
            if accounts.is_none() || transfers.is_none() {
                return Err(ImportError::new(UsageError::LoanExportAlone).with_help(
                    "fen export --what accounts; fen export; fen import accounts.csv all.csv loans.ndjson",
                ));
            }
            (self.control_accounts, self.has_loan_commands) = (ControlAccounts::read_from(loans)?, true);
        } else if let (Some(accounts), Some(transfers)) = (accounts, transfers) {
            check_final_limits_suffice(accounts, transfers)?;
        }
        self.replay_all(accounts, transfers, loans)?;
        if let (Some(accounts), Some(_)) = (accounts, transfers) {
            compare_balances(self.target, accounts, &mut self.summary)?;
        }
        if let Some(loans) = loans {
            compare_loans(self.target, loans, &mut self.summary)?;
        }
        Ok(self.summary)
    }

    /// Sets the clock, if it can be set.
    fn set_clock(&self, timestamp: u64) {
        if let Some(clock) = self.clock {
            clock.set(timestamp);
        }
    }

    fn replay_all(
        &mut self,
        accounts: Option<&Path>,
        transfers: Option<&Path>,
        loans: Option<&Path>,
    ) -> Result<(), ImportError> {
        if let (Some(transfers), Some(_)) = (transfers, self.clock) {
            self.expiring_reservations = unresolved_expiring_reservations(transfers)?;
        }
        if let Some(transfers) = transfers {
            // Each void is rejected, which uses up its id and leaves the timestamps of imported records free.
            for voids in voids_of_rejected_attempts(transfers)?.chunks(EVENTS_MAX) {
                self.target.create_transfers(voids)?;
            }
        }
        let mut account_rows =
            LookaheadReader { rows: accounts.map(ExportedRows::open).transpose()?, next: None };
        let mut transfer_rows =
            LookaheadReader { rows: transfers.map(ExportedRows::open).transpose()?, next: None };
        let mut lines = loans.map(LoanExportReader::open).transpose()?;
        account_rows.advance(ExportedRows::parse_account)?;
        transfer_rows.advance(ExportedRows::parse_transfer)?;
        let has_loans = loans.is_some();
        let mut command = next_command(&mut lines)?;
        loop {
            let command_after = command.as_ref().map_or(u64::MAX, |command| command.replay_after_timestamp);
            let next_expiring = self.expiring_reservations.front().copied().unwrap_or(u64::MAX);
            let until = command_after.min(next_expiring);
            self.open_accounts_until(until, &mut account_rows, has_loans)?;
            self.book_transfers_until(until, &mut transfer_rows)?;
            if until == u64::MAX {
                return Ok(());
            }
            if next_expiring < command_after {
                self.expiring_reservations.pop_front();
                self.replay_reservation(&mut transfer_rows)?;
            } else if let Some(due) = command.take() {
                self.execute(due)?;
                command = next_command(&mut lines)?;
            }
        }
    }

    /// Opens the accounts with timestamps before `until`, except control accounts.
    fn open_accounts_until(
        &mut self,
        until: u64,
        account_rows: &mut LookaheadReader<ExportedAccount>,
        has_loans: bool,
    ) -> Result<(), ImportError> {
        let mut batch: Vec<ExportedAccount> = Vec::new();
        loop {
            let is_next = account_rows.next.as_ref().is_some_and(|next| next.account.timestamp.get() < until);
            if batch.len() == EVENTS_MAX || (!is_next && !batch.is_empty()) {
                self.open_accounts(&batch, has_loans)?;
                batch.clear();
            }
            if !is_next {
                return Ok(());
            }
            let next = account_rows.advance(ExportedRows::parse_account)?;
            batch.extend(next.filter(|next| !self.control_accounts.contains(next.account.id)));
        }
    }

    fn open_accounts(&mut self, batch: &[ExportedAccount], has_loans: bool) -> Result<(), ImportError> {
        let mut events: Vec<AccountOpening> = batch
            .iter()
            .map(|opened| AccountOpening { account: opened.account, ..AccountOpening::default() })
            .collect();
        if !has_loans && batch.iter().any(|opened| opened.limit > 0) {
            // A new account and its limit are created atomically. An existing account keeps its limit.
            let found = self.target.accounts(batch.iter().map(|opened| opened.account.id).collect())?;
            for ((event, opened), found) in events.iter_mut().zip(batch).zip(found) {
                if found.is_none() {
                    event.limit = Amount::new(opened.limit);
                }
            }
        }
        self.set_clock(batch.last().map_or(0, |last| last.account.timestamp.get() + 1));
        for ((opened, event), mut status) in batch.iter().zip(&events).zip(self.submit_accounts(&events)?) {
            if status == CreateAccountStatus::ImportedEventTimestampMustNotRegress {
                // The ledger opened its internal accounts slightly later than originally.
                let flags = opened.account.flags.without(AccountFlags::IMPORTED);
                let account = Account { flags, timestamp: Timestamp::ZERO, ..opened.account };
                status =
                    self.submit_accounts(&[AccountOpening { account, ..*event }])?.pop().unwrap_or(status);
            }
            match status == CreateAccountStatus::Created {
                true => self.summary.accounts_created += 1,
                false if exists_in_same_ledger(status) => self.summary.existing_count += 1,
                false => self.summary.record_rejection(opened.line, status.name()),
            }
        }
        Ok(())
    }

    /// Creates accounts with their limits, in order, and returns the statuses.
    fn submit_accounts(&self, events: &[AccountOpening]) -> Result<Vec<CreateAccountStatus>, ImportError> {
        let mut statuses = Vec::with_capacity(events.len());
        // A cluster with several shards accepts the bank's own accounts only from `create_accounts`.
        let is_own = |event: &AccountOpening| is_on_every_shard(event.account.id);
        for run in events.chunk_by(|first, second| is_own(first) == is_own(second)) {
            if run.iter().all(|event| event.limit.is_zero()) {
                let accounts: Vec<Account> = run.iter().map(|event| event.account).collect();
                statuses.extend(self.target.create_accounts(&accounts)?.iter().map(|outcome| outcome.status));
            } else {
                for openings in run.chunks(OPENINGS_MAX) {
                    let outcomes = self.target.open_accounts(openings)?;
                    statuses.extend(outcomes.iter().map(|outcome| outcome.status.account));
                }
            }
        }
        Ok(statuses)
    }

    /// Applies a limit change from the loans file, unless an earlier import has applied it.
    fn change_limit(&mut self, line: u64, change: LimitChange) -> Result<(), ImportError> {
        if let Some(count) = self.present_limit_changes.get_mut(&change.account_id)
            && *count > 0
        {
            *count -= 1;
            return Ok(());
        }
        for status in self.target.set_limits(&[change])? {
            if status != SetLimitStatus::Set.name() {
                self.summary.record_rejection(line, &format!("cannot set the limit: {status}"));
            }
        }
        Ok(())
    }

    /// Books the transfers with timestamps before `until`, except those that the ledger recreates.
    fn book_transfers_until(
        &mut self,
        until: u64,
        transfer_rows: &mut LookaheadReader<ExportedTransfer>,
    ) -> Result<(), ImportError> {
        let mut batch: Vec<ExportedTransfer> = Vec::new();
        loop {
            let next_at = transfer_rows.next.as_ref().map(|next| next.transfer.timestamp);
            let is_next = next_at.is_some_and(|next_at| next_at.get() < until);
            // An expiry can share its timestamp with the row before it. At the start of a batch it gets a new one, and
            // so releases its funds before later rows spend them.
            let is_tied = self.clock.is_some() && batch.last().map(|last| last.transfer.timestamp) == next_at;
            if batch.len() == EVENTS_MAX || ((!is_next || is_tied) && !batch.is_empty()) {
                self.book_batch(&batch)?;
                batch.clear();
            }
            if !is_next {
                return Ok(());
            }
            let next = transfer_rows.advance(ExportedRows::parse_transfer)?;
            let is_recreated = |ExportedTransfer { transfer, is_automatic, .. }: &ExportedTransfer| {
                let sides = [transfer.debit_account_id, transfer.credit_account_id];
                // The ledger recreates its automatic postings: interest, sweeps and others that follow from a
                // rule. Sales and due dates of receivables also post automatically. Settlements with funders
                // and others come only from the client.
                *is_automatic
                    || (receivables::CLAIM_PAYMENT_CODES.contains(&transfer.code.get())
                        && transfer.user_data_128 != 0)
                    || (sides.into_iter().any(|account| self.control_accounts.contains(account))
                        && fen_ledger::loan_posting(transfer).is_some())
            };
            // Without the loans file, all of these are imported as plain transfers.
            batch.extend(next.filter(|next| !self.has_loan_commands || !is_recreated(next)));
        }
    }

    /// Books a batch of transfers. Those of takings accounts run under the ledger's own rules, each at its original time.
    fn book_batch(&mut self, mut batch: &[ExportedTransfer]) -> Result<(), ImportError> {
        let takings = |replay: &Self, ExportedTransfer { transfer, .. }: &ExportedTransfer| {
            [transfer.debit_account_id, transfer.credit_account_id]
                .iter()
                .any(|id| replay.takings_accounts.contains(id))
        };
        while let Some(index) = batch.iter().position(|booked| takings(self, booked)) {
            self.import_in_order(&batch[..index])?;
            self.submit_transfers(&batch[index..=index], true, TIMESTAMPS_PER_TRANSFER_WITH_TAKINGS / 2)?;
            batch = &batch[index + 1..];
        }
        self.import_in_order(batch)
    }

    /// Imports transfers. Automatic postings end slightly later than originally, so the transfers right after them get
    /// new timestamps, still in the original order.
    fn import_in_order(&mut self, batch: &[ExportedTransfer]) -> Result<(), ImportError> {
        let with_floor = batch.iter().zip(self.last_timestamp..);
        let late = with_floor
            .take_while(|(booked, last_timestamp)| booked.transfer.timestamp.get() <= *last_timestamp)
            .count();
        let (late, others) = batch.split_at(late);
        self.submit_transfers(late, true, 0)?;
        self.submit_transfers(others, false, 0)
    }

    /// Submits transfers with their original timestamps or, if `is_late`, with new ones. The last one may post more in
    /// the `spare` timestamps after its own.
    fn submit_transfers(
        &mut self,
        batch: &[ExportedTransfer],
        is_late: bool,
        spare: u64,
    ) -> Result<(), ImportError> {
        let Some(last_timestamp) = batch.last() else { return Ok(()) };
        let to_event = |booked: &ExportedTransfer, is_late: bool| {
            let flags = booked.transfer.flags.without(TransferFlags::IMPORTED);
            if is_late {
                Transfer { flags, timestamp: Timestamp::ZERO, ..booked.transfer }
            } else {
                booked.transfer
            }
        };
        let events: Vec<Transfer> = batch.iter().map(|booked| to_event(booked, is_late)).collect();
        self.set_clock(last_timestamp.transfer.timestamp.get() + spare.max(1));
        for (booked, outcome) in batch.iter().zip(self.target.submit_transfers(&events)?) {
            let (mut timestamp, mut status) = (outcome.timestamp, outcome.status);
            if matches!(
                status,
                CreateTransferStatus::ImportedEventTimestampMustNotRegress
                    | CreateTransferStatus::ExistsWithDifferentFlags
            ) {
                // An earlier import may have booked it in the other timestamp mode.
                let other = self.target.submit_transfers(&[to_event(booked, !is_late)])?;
                (timestamp, status) =
                    other.first().map_or((timestamp, status), |other| (other.timestamp, other.status));
            }
            if status == CreateTransferStatus::Created {
                self.last_timestamp = self.last_timestamp.max(timestamp.get() + spare);
            }
            self.count_transfer_status(booked, status);
        }
        Ok(())
    }

    fn count_transfer_status(&mut self, booked: &ExportedTransfer, status: CreateTransferStatus) {
        match status == CreateTransferStatus::Created {
            true => self.summary.transfers_created += 1,
            false if status == CreateTransferStatus::Exists => self.summary.existing_count += 1,
            false if booked.is_expiry && status == CreateTransferStatus::PendingTransferExpired => {
                self.summary.existing_count += 1;
            }
            false => self.summary.record_rejection(booked.line, status.name()),
        }
    }

    /// Creates a reservation that expires at its original time.
    fn replay_reservation(
        &mut self,
        transfer_rows: &mut LookaheadReader<ExportedTransfer>,
    ) -> Result<(), ImportError> {
        let Some(next) = transfer_rows.advance(ExportedRows::parse_transfer)? else { return Ok(()) };
        self.set_clock(next.transfer.timestamp.get());
        for outcome in self.target.create_transfers(&[reservation_with_timeout(&next)])? {
            self.last_timestamp = self.last_timestamp.max(outcome.timestamp.get());
            self.count_transfer_status(&next, outcome.status);
        }
        Ok(())
    }

    fn execute(&mut self, command: ExportedCommand) -> Result<(), ImportError> {
        let ExportedCommand { line, command: mut applied, clock_timestamp, events_between, .. } = command;
        if let Some(count) = events_between {
            self.redirect_reversal(&mut applied, count)?;
        }
        self.set_clock(clock_timestamp);
        match applied {
            NonMoneyCommand::Limit(change) => self.change_limit(line, change),
            NonMoneyCommand::Loans(LoanCommand::DayEnd { through, .. }) => self.close_day(line, through),
            NonMoneyCommand::Loans(command) => {
                let statuses: Vec<&str> = match self.replay_loan_command(command)? {
                    LoanReply::Product(outcome) => vec![outcome.status.name()],
                    LoanReply::Orders(outcomes) => {
                        let created = outcomes.iter().filter(|outcome| outcome.status == LoanStatus::Created);
                        let last_timestamp = created
                            .map(|outcome| outcome.timestamp.get() + LOAN_EVENT_EXTRA_TIMESTAMPS)
                            .max();
                        self.last_timestamp = self.last_timestamp.max(last_timestamp.unwrap_or_default());
                        outcomes.iter().map(|outcome| outcome.status.name()).collect()
                    }
                    LoanReply::DayEnd(_) => Vec::new(),
                };
                self.count_command_statuses(line, &statuses);
                Ok(())
            }
            NonMoneyCommand::Agreements(command) => {
                self.takings_accounts.extend(takings_borrowers(&command));
                let statuses = self.target.submit_agreement_command(&command)?;
                self.count_command_statuses(line, &statuses);
                Ok(())
            }
            // Caller records stay with the original ledger.
            NonMoneyCommand::File(_) | NonMoneyCommand::Caller(_) | NonMoneyCommand::Grants(_) => Ok(()),
        }
    }

    /// Makes a reversal name the replayed event, which the ledger has given another id.
    fn redirect_reversal(
        &self,
        command: &mut NonMoneyCommand,
        events_between: usize,
    ) -> Result<(), ImportError> {
        if let NonMoneyCommand::Loans(LoanCommand::Orders(events)) = command
            && let [LoanOperation { id, loan_id, act: LoanAction::Reverse { event_id }, .. }] =
                &mut events[..]
            && let Some(Some(loan)) = self.target.run_report(report_query::LoanEvents(vec![*loan_id]))?.pop()
        {
            let earlier: Vec<u128> =
                loan.events.iter().map(|event| event.id.0).take_while(|other| other != id).collect();
            *event_id = earlier.into_iter().nth_back(events_between).unwrap_or(*event_id);
        }
        Ok(())
    }

    /// Executes an exported loan command. An export has only accepted events, so a loan that now lacks a rate was
    /// opened when that meant zero. It is sent again with that rate, also if an earlier import has stored it so.
    fn replay_loan_command(&self, mut command: LoanCommand) -> Result<LoanReply, ImportError> {
        let reply = self.target.execute_loan_command(&command)?;
        if let (LoanCommand::Orders(events), LoanReply::Orders(outcomes)) = (&mut command, &reply)
            && let ([event], [outcome]) = (events.as_mut_slice(), outcomes.as_slice())
            && matches!(outcome.status, LoanStatus::TermMissing | LoanStatus::ExistsWithDifferentTerms)
            && let LoanAction::OpenLine(opening) | LoanAction::Disburse(opening) = &mut event.act
            && opening.terms.rate.is_none()
        {
            opening.terms.rate = Some(Rate::annual(Percent::ZERO));
            return Ok(self.target.execute_loan_command(&command)?);
        }
        // Likewise, a loan that is now barred by a write-off was made when that needed no override.
        if let (LoanCommand::Orders(events), LoanReply::Orders(outcomes)) = (&command, &reply)
            && let ([event], [outcome]) = (events.as_slice(), outcomes.as_slice())
            && outcome.status == LoanStatus::BorrowerHasAWriteOff
            && let Some(opening) = event.act.opening()
        {
            // A further draw need not name its account.
            let loan = self.target.loan(event.loan_id)?;
            self.override_write_offs(
                loan.and_then(|loan| loan.account_id.parse().ok()).map_or(opening.account_id, AccountId::new),
            )?;
            return Ok(self.target.execute_loan_command(&command)?);
        }
        Ok(reply)
    }

    /// Allows new loans to the customer of an account, in spite of each of their write-offs.
    fn override_write_offs(&self, borrower: AccountId) -> Result<(), ImportError> {
        let search = AccountSearch {
            customer: customer_of(borrower),
            limit: SEARCH_LIMIT_MAX,
            ..AccountSearch::default()
        };
        for Account { id: account_id, .. } in self.target.find_accounts(search, Period::All, None)?.0 {
            let loans = self.target.run_report(report_query::AccountLoans(account_id))?;
            let lost = loans
                .iter()
                .flatten()
                .filter(|loan| ["written_off", "charged_off"].contains(&loan.state.as_str()));
            for loan_id in lost.filter_map(|loan| loan.id.parse().ok()) {
                let act = AgreementAction::Microfinance(MicrofinanceAction::AllowNewLoans { loan_id });
                let operation = AgreementOperation { account_id, effective_on: BusinessDate::default(), act };
                self.target.submit_agreement_command(&AgreementCommand::Orders(vec![operation]))?;
            }
        }
        Ok(())
    }

    fn count_command_statuses(&mut self, line: u64, statuses: &[&str]) {
        for status in statuses {
            match *status {
                "created" => self.summary.loan_events_applied += 1,
                "exists" => self.summary.existing_count += 1,
                other => self.summary.record_rejection(line, other),
            }
        }
    }

    /// Closes a business date. Does nothing if it is already closed.
    fn close_day(&mut self, line: u64, through: BusinessDate) -> Result<(), ImportError> {
        loop {
            let LoanReply::DayEnd(step) =
                self.target.execute_loan_command(&LoanCommand::DayEnd { through, loans_max: 0 })?
            else {
                return Ok(());
            };
            if step.is_done {
                let status = step.outcome.status;
                if status == LoanStatus::Created {
                    self.last_timestamp = self.last_timestamp.max(step.outcome.timestamp.get());
                }
                if !matches!(status, LoanStatus::Created | LoanStatus::DayAlreadyClosed) {
                    self.summary.record_rejection(line, status.name());
                }
                return Ok(());
            }
        }
    }
}

/// Returns the accounts to which a command disburses takings loans.
fn takings_borrowers(command: &AgreementCommand) -> impl Iterator<Item = AccountId> {
    let operations = if let AgreementCommand::Orders(operations) = command { &operations[..] } else { &[] };
    let disburses = |operation: &&AgreementOperation| {
        matches!(operation.act, AgreementAction::Microfinance(MicrofinanceAction::Disburse { .. }))
    };
    operations.iter().filter(disburses).map(|operation| operation.account_id)
}

fn next_command(lines: &mut Option<LoanExportReader>) -> Result<Option<ExportedCommand>, ImportError> {
    let Some(lines) = lines else { return Ok(None) };
    loop {
        match lines.next()? {
            Some(LoanExportLine::Command(command)) => return Ok(Some(command)),
            Some(LoanExportLine::Loan(..)) => {}
            None => return Ok(None),
        }
    }
}
