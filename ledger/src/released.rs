//! Aliases that keep the method names of earlier releases for the programs that use them.

#![allow(missing_docs, reason = "compatibility aliases are documented under their current names")]

use crate::proof::RecordTree;
use crate::search::Bounds;
use crate::shard::{Repairer, Shard};
use crate::{
    AccountSearch, AsyncLedger, AuditPosition, Body, Cursor, Direction, FeedPosition, Ledger, LedgerError,
    LedgerResult, ReplyFuture, SealedAudit, SkippedCommand, StatementLine, TransferSearch,
};
use fen_book::home::Slots;
use fen_book::payment_files::{InstructionFilter, StandingInstructionListing};
use fen_book::purpose::{PaymentStep, RemotePayee};
use fen_book::{
    Account, AccountId, Behaviour, BusinessDate, DayEndItem, RecordNumber, Reply, ShardSplitSide, Timestamp,
    Transfer, TransferId,
};
use fen_store::checkpoint::{PageStore, PageVisitor};
use fen_store::journal::Journal;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

#[doc(hidden)]
impl Ledger {
    pub fn ask<T: Send + 'static>(
        self: &Arc<Self>,
        query_fn: impl FnOnce(&Self) -> LedgerResult<T> + Send + 'static,
    ) -> ReplyFuture<T> {
        self.spawn_query(query_fn)
    }

    pub fn asked_by(&self, ids: &[TransferId]) -> LedgerResult<Vec<Option<String>>> {
        self.requested_by(ids)
    }

    pub fn standing(&self, which: InstructionFilter) -> LedgerResult<StandingInstructionListing> {
        self.standing_instructions(which)
    }

    pub fn passed_over(&self) -> Vec<SkippedCommand> {
        self.skipped_commands()
    }

    pub fn begin_of(&self, date: BusinessDate) -> LedgerResult<Timestamp> {
        self.start_of_day(date)
    }
}

#[doc(hidden)]
impl Shard {
    pub fn first_young(&self) -> RecordNumber {
        self.tail_start()
    }

    pub fn part_loans(&mut self, moving: &Slots, side: ShardSplitSide) {
        self.split_loans(moving, side);
    }

    pub fn take_day_end_bytes(&mut self) -> u64 {
        self.take_day_end_replay_cost_bytes()
    }

    pub fn set_mender(&mut self, repairer: Option<Repairer>) {
        self.set_repairer(repairer);
    }

    pub fn asked_by(&mut self, name: &str) {
        self.set_caller(name);
    }

    pub fn set_aside_in_day_end(&mut self, item: DayEndItem) {
        self.quarantine_day_end_task(item.into());
    }

    pub fn behave(&mut self, version: Behaviour) {
        self.set_behaviour_version(version);
    }

    pub fn pays_elsewhere(&mut self, payees: BTreeMap<TransferId, RemotePayee>) {
        self.set_remote_payees(payees);
    }

    pub fn takes_steps(&mut self, steps: BTreeMap<TransferId, PaymentStep>) {
        self.set_cross_shard_payment_steps(steps);
    }

    pub fn pays_what_is_due(&mut self, transfers: BTreeSet<TransferId>) {
        self.set_cross_shard_claim_payments(transfers);
    }

    pub fn tell_grants(&mut self, grants: &str) {
        self.record_grants(grants);
    }

    pub fn audit_lives(&self, first: u32) -> Vec<String> {
        self.audit_loan_states(first)
    }

    pub fn audit_place(&self, known_accounts: usize) -> AuditPosition {
        self.audit_position(known_accounts)
    }

    pub fn restore_beside(
        store: &PageStore,
        journal: Arc<Journal>,
        others: &mut PageVisitor<'_>,
    ) -> LedgerResult<Self> {
        Self::restore_with_other_tables(store, journal, others)
    }

    pub fn moves_between_shards(&mut self) {
        self.allow_cross_shard_steps();
    }

    pub fn forget_sent(&mut self, payments: &[TransferId]) {
        self.discard_moved_payments(payments);
    }
}

#[doc(hidden)]
impl AsyncLedger {
    pub fn ask<T: Send + 'static>(
        &self,
        query_fn: impl FnOnce(&Ledger) -> LedgerResult<T> + Send + 'static,
    ) -> ReplyFuture<T> {
        self.spawn_query(query_fn)
    }

    pub async fn carry_out(&self, body: Body) -> LedgerResult<Reply> {
        self.execute(body).await
    }
}

#[doc(hidden)]
impl SealedAudit {
    pub fn add_up(&mut self, position: &AuditPosition) -> bool {
        self.sum_and_verify_until(position)
    }
}

#[doc(hidden)]
impl Cursor {
    pub fn stamp(&self) -> Timestamp {
        self.timestamp()
    }

    pub fn behind(account_id: AccountId, direction: Direction, line: &StatementLine) -> Self {
        Self::after(account_id, direction, line)
    }
}

#[doc(hidden)]
impl LedgerError {
    pub const fn is_worth_trying_again(&self) -> bool {
        self.is_retryable()
    }
}

#[doc(hidden)]
impl FeedPosition {
    pub const fn behind(records: u64, accounts: u64, timestamp: Timestamp) -> Self {
        Self::after(records, accounts, timestamp)
    }
}

#[doc(hidden)]
impl Bounds<Timestamp> {
    pub fn behind(&self, timestamp: Timestamp, direction: Direction) -> Self {
        self.after(timestamp, direction)
    }
}

#[doc(hidden)]
impl TransferSearch {
    pub fn finds(&self, transfer: &Transfer) -> bool {
        self.matches(transfer)
    }
}

#[doc(hidden)]
impl AccountSearch {
    pub fn finds(&self, account: &Account) -> bool {
        self.matches(account)
    }

    pub fn finds_balances(&self, account: &Account) -> bool {
        self.matches_balances(account)
    }
}

#[doc(hidden)]
impl RecordTree<'_> {
    pub fn find_order(&self, id: u128) -> LedgerResult<Option<Range<u64>>> {
        self.find_command_records(id)
    }
}
