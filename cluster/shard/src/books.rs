//! A shard's ledger: accounts, transfers, history and in-flight cross-shard transfers. Only commands from the
//! shard's log modify it.
//!
//! **Invariants.** The same commands produce the same state and responses on every replica. The book is
//! modified only through its own commands: each step of a cross-shard transfer is one or two of them. Every
//! step is idempotent.
//!
//! Threads and disks are deliberately absent; see `shard.rs`. Tested in `cross_shard_transfer/tests.rs`.

mod admission;
mod amount_limit;
pub(crate) mod command;
mod customers;
pub mod cut;
mod day_end;
pub mod grants;
mod id_homes;
mod loan_transactions;
mod plain_payments;
pub mod preview;
pub mod products;
mod quotas;
mod setting_requests;
mod settlement;
mod source;
pub mod split_command;
mod target;
#[cfg(test)]
mod tests;
mod time;
mod transactions;
mod waiting;

pub(crate) use amount_limit::CROSS_SHARD_AMOUNT_MAX;
pub use customers::CustomerRecordsView;
pub(crate) use time::ClockSlew;

use crate::cross_shard_transfer::ranges::RANGES_ACCEPTED_RESPONSE;
use crate::cross_shard_transfer::steps;
use crate::cross_shard_transfer::table::{CrossShardTable, CrossShardTransfer, OpenTransfers};
use crate::cross_shard_transfer::tracker::TransferMilestone;
use crate::customer_records::CustomerRecords;
use crate::error::ledger_io_error;
use crate::id_records::ForwardingRecords;
use crate::kind;
use crate::lending_quotas::LendingQuotas;
use crate::setting_requests::SettingResults;
use crate::slot_ownership::SlotOwnership;
use crate::transaction::claims::Claims;
use bytes::Bytes;
use command::{CrossShardStep, LedgerCommand, ShardCommand};
use fen_access::ShardGrants;
use fen_access::shard_grants::RequesterAndApprover;
use fen_api::records::PackedResult;
use fen_api::replies;
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_book::clearing::{NO_TRANSFER, Step, is_clearing, step_id};
use fen_book::home::{Slot, home};
use fen_book::reversal::reversed_payment_id;
use fen_book::{
    Account, AccountId, Behaviour, ChainEnd, Code, Command, CreateTransferStatus as Status, CrossShardFacts,
    LedgerCode, PaymentStep, Reply, TIMESTAMP_MAX, Timestamp, TimestampedStatus, Transfer, TransferFlags,
    TransferId,
};
use fen_ledger::shard::Shard;
use fen_net::{INITIAL_BEHAVIOUR, ReleaseVersions};
use fen_store::wal::LogIndex;
use sha2::{Digest, Sha256};
use source::CrossShardFlags;
use split_command::SplitStep;
use std::collections::BTreeMap;
use std::io;
use zerocopy::FromBytes as _;
use zerocopy::IntoBytes;

/// The account code of clearing accounts.
const CLEARING_ACCOUNT_CODE: Code = Code::new(1);
const _: () = assert!(
    ReleaseVersions::CURRENT.behaviour_version_max == Behaviour::NEWEST.get(),
    "the node and the book must support the same behaviour version"
);
const POST_OR_VOID_FLAGS: TransferFlags =
    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

/// A shard's ledger. See the module documentation.
pub struct ShardLedger {
    shard_number: u32,
    storage: Shard,
    cross_shard_transfers: CrossShardTable,
    claims: Claims,
    customer_records: CustomerRecords,
    /// The slots that this shard serves, if its ledger also holds customers that it does not serve.
    slot_ownership: Option<SlotOwnership>,
    id_forwarding_records: ForwardingRecords,
    lending_quotas: LendingQuotas,
    setting_results: SettingResults,
    /// The newest behaviour version that this binary supports; see [`fen_net::ReleaseVersions`].
    behaviour_version_max: u16,
    clock_slew: ClockSlew,
    /// The caller of the command being applied; empty between log entries.
    current_caller: grants::CallerEntry,
    /// The most recent caller name and its parsed form.
    cached_parsed_caller: (String, RequesterAndApprover),
    /// The grants in effect at this log position.
    access_grants: ShardGrants,
    settled_transfers: Vec<SettledTransfer>,
}

/// A transfer to another shard that has settled, with its result.
type SettledTransfer = (TransferMilestone, TransferId, PackedResult);

fn invalid_entry_error(reason: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("invalid log entry: {reason}"))
}

/// See [`ShardLedger::owns_payer`]. The payer has no slot if it is an account that all shards share.
#[inline]
fn serves_payer(
    slot_ownership: Option<&SlotOwnership>,
    shard: u32,
    payer_slot: impl FnOnce() -> Option<Slot>,
) -> bool {
    slot_ownership.is_none_or(|ownership| {
        ownership.shard == shard && payer_slot().is_none_or(|slot| ownership.accepts_writes_in_slot(slot))
    })
}

impl ShardLedger {
    /// Creates the ledger of the shard with this number.
    pub fn new(
        shard_number: u32,
        storage: Shard,
        cross_shard_transfers: CrossShardTable,
        slot_ownership: Option<SlotOwnership>,
    ) -> Self {
        let mut ledger = Self {
            shard_number,
            storage,
            cross_shard_transfers,
            claims: Claims::default(),
            customer_records: CustomerRecords::default(),
            slot_ownership,
            id_forwarding_records: ForwardingRecords::default(),
            lending_quotas: LendingQuotas::default(),
            setting_results: SettingResults::default(),
            behaviour_version_max: ReleaseVersions::CURRENT.behaviour_version_max,
            clock_slew: ClockSlew::default(),
            current_caller: grants::CallerEntry::default(),
            cached_parsed_caller: (String::new(), RequesterAndApprover::default()),
            access_grants: ShardGrants::default(),
            settled_transfers: Vec::new(),
        };
        ledger.cross_shard_transfers.compact();
        ledger.apply_slot_ownership();
        ledger
    }

    /// Sets the behaviour version and the newest version that the binary supports.
    ///
    /// # Errors
    /// Returns an error if the binary does not support the version.
    pub fn with_behaviour(mut self, behaviour: u16, behaviour_max: u16) -> io::Result<Self> {
        self.behaviour_version_max = behaviour_max;
        self.set_behaviour_version(behaviour)?;
        Ok(self)
    }

    /// Returns the active behaviour version. Version-dependent code must check this, never the binary's
    /// version.
    pub fn behaviour(&self) -> u16 {
        self.storage.book().behaviour().get()
    }

    fn set_behaviour_version(&mut self, version: u16) -> io::Result<()> {
        if version > self.behaviour_version_max {
            return Err(io::Error::other(format!(
                "shard {} is at behaviour version {version}, but this release supports at most {}: \
                 install the newer release",
                self.shard_number, self.behaviour_version_max
            )));
        }
        self.storage.set_behaviour_version(Behaviour::new(version));
        Ok(())
    }

    /// Returns the transfers settled since the last call. Callers waiting on this node must be notified,
    /// whichever node performed the step.
    pub(crate) fn take_settled_transfers(&mut self) -> Vec<SettledTransfer> {
        std::mem::take(&mut self.settled_transfers)
    }

    /// Returns the shard's number.
    pub fn number(&self) -> u32 {
        self.shard_number
    }

    /// Returns the state that slows ledger time while it is ahead of the leader's clock (`books/time.rs`).
    pub(crate) fn clock_slew(&self) -> ClockSlew {
        self.clock_slew
    }

    /// Sets the clock slew state, which holds the most recently proposed time.
    #[must_use]
    pub(crate) fn with_clock_slew(self, clock_slew: ClockSlew) -> Self {
        Self { clock_slew, ..self }
    }

    /// Returns the leader clock time at which the next pending transfer expires.
    pub(crate) fn next_expiry(&self) -> Option<u64> {
        let book = self.storage.book();
        // A reservation that expired during a split command is due at once: split commands also advance time, but
        // only the next command notifies the payee's shard of the expiry.
        if self.cross_shard_transfers.expired_reservations(book).next().is_some() {
            return Some(0);
        }
        let (clock, next) = (book.clock().get(), book.next_expiry()?.get());
        Some(if self.behaviour() >= time::CLOCK_SLEW_BEHAVIOUR_MIN {
            self.clock_slew.wall_time_at(clock, next, time::proposal_gap_ns_max(book.behaviour()))
        } else {
            next
        })
    }

    /// Returns the accounts, transfers and history.
    pub fn shard(&self) -> &Shard {
        &self.storage
    }

    /// Mutable version of [`ShardLedger::shard`], for sealing and writing checkpoints.
    pub fn shard_mut(&mut self) -> &mut Shard {
        &mut self.storage
    }

    /// Returns the in-flight transfers to other shards.
    pub fn cross_shard_transfers(&self) -> OpenTransfers<'_> {
        OpenTransfers::new(&self.cross_shard_transfers, self.storage.book())
    }

    /// Returns the slots that this shard serves, if its ledger also holds customers that it does not serve.
    pub fn slot_ownership(&self) -> Option<&SlotOwnership> {
        self.slot_ownership.as_ref()
    }

    /// Returns whether this shard serves queries about these accounts. If not, the cluster directory names
    /// the right shard or soon will.
    pub(crate) fn serves_queries(&self, accounts: &[AccountId]) -> bool {
        self.slot_ownership.as_ref().is_none_or(|slot_ownership| {
            slot_ownership.shard == self.shard_number
                && accounts.iter().all(|account| slot_ownership.serves_reads(*account))
        })
    }

    /// Returns an account as this shard reports it. For the bank's own accounts, that is only this shard's
    /// part.
    pub fn account_view(&self, account: Account) -> Account {
        self.slot_ownership
            .as_ref()
            .map_or(account, |slot_ownership| slot_ownership.reported_account(account, Timestamp::MAX))
    }

    /// Returns all accounts that this shard reports.
    pub(crate) fn served_accounts(&self) -> impl Iterator<Item = Account> {
        let book = self.storage.book();
        let all = fen_ledger::reports::accounts(book);
        all.filter(move |account| book.accounts().serves(account.id))
            .map(move |account| self.account_view(account))
    }

    /// Returns the cross-shard transfers after sequence number `sequence` that are waiting for a step by this
    /// shard, oldest first, with their sequence numbers.
    pub fn due_transfers_after(&self, sequence: u64, count_max: usize) -> Vec<(u64, CrossShardTransfer)> {
        let mut all = Vec::with_capacity(self.cross_shard_transfers.due_len().min(count_max));
        let due = self
            .cross_shard_transfers()
            .due_after(sequence)
            .filter(|(_, transfer)| self.owns_payer(transfer.transfer.debit_account_id));
        all.extend(due.take(count_max));
        all
    }

    /// Returns whether this shard serves a cross-shard transfer's payer and will continue to.
    #[inline]
    fn owns_payer(&self, payer: AccountId) -> bool {
        serves_payer(self.slot_ownership.as_ref(), self.shard_number, || home(payer).slot())
    }

    /// Returns a digest of the entire state. Replicas that have applied the same log have the same digest.
    pub fn state_digest(&self) -> [u8; 32] {
        let mut hasher = Sha256::new();
        hasher.update(self.storage.digest());
        for transfer in self.cross_shard_transfers().by_id() {
            hasher.update(transfer.as_bytes());
        }
        hasher.update(self.claims.to_json_bytes());
        hasher.update(self.customer_records.encode_for_digest());
        if let Some(slot_ownership) = &self.slot_ownership {
            hasher.update(slot_ownership.to_json_bytes());
        }
        hasher.update(self.id_forwarding_records.to_bytes());
        hasher.update(self.lending_quotas.to_json_bytes());
        hasher.update(self.setting_results.to_json_bytes());
        if self.behaviour() > INITIAL_BEHAVIOUR {
            hasher.update(self.behaviour().to_le_bytes());
            // Time advances even when nothing changes, so a digest that includes it cannot be compared with
            // an earlier one.
            if self.behaviour() < time::TIME_NOT_IN_DIGEST_BEHAVIOUR_MIN {
                hasher.update(self.clock_slew.last_proposed_time_ns.to_le_bytes());
            }
            hasher.update(self.storage.book().recorded_callers().name.as_bytes());
        }
        if !self.access_grants.is_empty() {
            hasher.update(serde_json::to_vec(&self.access_grants).unwrap_or_default());
        }
        hasher.finalize().into()
    }

    /// Applies one log command, whose body must be 16-byte aligned. The leader's clock is only a proposed
    /// time.
    ///
    /// # Errors
    /// Returns an error if the log holds an entry that no leader would write, or if history cannot be read.
    /// The node must then stop.
    pub fn apply(&mut self, proposed_time_ns: u64, number: u16, body: &[u8]) -> io::Result<CommandOutcome> {
        match ShardCommand::decode(number, body).map_err(invalid_entry_error)? {
            ShardCommand::Described(described) => {
                self.apply_described_transfers(proposed_time_ns, &described)
            }
            ShardCommand::SlotChecked(checked) => {
                // A shard that was never split has no count.
                if ![0, checked.slot_count].contains(&self.routing_slot_count()) {
                    return Ok(Err(ServeError::Busy));
                }
                self.apply(proposed_time_ns, checked.kind, checked.body)
            }
            ShardCommand::IdentifiedSetting(setting) => {
                self.apply_identified_setting(proposed_time_ns, &setting)
            }
            ShardCommand::DayEndWithLoanIds(chunk) => {
                self.apply_day_end_with_loan_ids(proposed_time_ns, &chunk)
            }
            ShardCommand::ConditionalProduct(product) => {
                self.apply_conditional_product(proposed_time_ns, &product)
            }
            ShardCommand::Split(SplitStep::ReleaseSlots, _)
                if !self.claims.make_way_for_split(proposed_time_ns) =>
            {
                Ok(Err(ServeError::Busy))
            }
            ShardCommand::Split(step, command) => {
                self.apply_split_command(proposed_time_ns, step, &command).map(Ok)
            }
            ShardCommand::CustomerRecords(command) => self.apply_customer_command(proposed_time_ns, *command),
            ShardCommand::RecoveredReceivablePayment => {
                let payment =
                    Transfer::read_from_bytes(body).map_err(|_| invalid_entry_error("malformed payment"))?;
                self.storage.record_recovered_receivable_payment(&payment);
                Ok(Ok(Bytes::new()))
            }
            ShardCommand::RecoveredReservation => {
                let (command, facts) =
                    (LedgerCommand::CrossShard(CrossShardStep::RepeatReserve), CrossShardFacts::default());
                self.apply_admitted_command(proposed_time_ns, command, kind::RESERVE_ON_SOURCE, body, &facts)
            }
            ShardCommand::RecoveredAccounts => {
                let (number, facts) = (fen_book::command::kind::CREATE_ACCOUNTS, CrossShardFacts::default());
                self.apply_admitted_command(proposed_time_ns, LedgerCommand::Book, number, body, &facts)
            }
            ShardCommand::SetCaller => self.apply_set_caller_command(body).map(|()| Ok(Bytes::new())),
            ShardCommand::ChangeForwardingRecords
            | ShardCommand::AdvanceBackfillStage
            | ShardCommand::RegisterIds
            | ShardCommand::LendingQuota
            | ShardCommand::Ledger(_)
                if self.is_for_other_shard(number, body)? =>
            {
                Ok(Err(ServeError::Busy))
            }
            ShardCommand::ChangeForwardingRecords => self.change_forwarding_records(body),
            ShardCommand::AdvanceBackfillStage => self.advance_backfill_stage(body).map(Ok),
            ShardCommand::RegisterIds => self.register_ids(body),
            ShardCommand::LendingQuota => self.apply_quota_command(proposed_time_ns, body),
            ShardCommand::Ledger(command) => {
                self.apply_ledger_command(proposed_time_ns, command, number, body, CrossShardFacts::default())
            }
        }
    }

    /// Returns whether a command names a customer or a new id that this shard does not serve.
    fn is_for_other_shard(&self, number: u16, body: &[u8]) -> io::Result<bool> {
        Ok(!self.serves_all_customers(number, body)? || !self.admits_new_ids(number, body))
    }

    /// Applies a command that this shard serves, unless its caller's grants, a claim, an outstanding payment or a quota prevent it.
    fn apply_ledger_command(
        &mut self,
        proposed_time_ns: u64,
        command: LedgerCommand,
        number: u16,
        body: &[u8],
        mut facts: CrossShardFacts,
    ) -> io::Result<CommandOutcome> {
        if let Some(rejection) = self.access_rejection(proposed_time_ns, number, body)? {
            return Ok(Err(rejection));
        }
        if self.must_wait_for_claims(number, body)? {
            return Ok(Err(ServeError::Busy));
        }
        if let Some(response) = self.deferred_day_end_response(number, body) {
            return Ok(Ok(response));
        }
        facts.remote_usage = match self.enforce_quotas(proposed_time_ns, number, body) {
            Ok(usage) => usage,
            Err(response) => return Ok(Ok(response)),
        };
        self.apply_admitted_command(proposed_time_ns, command, number, body, &facts)
    }

    /// Applies a command that this shard serves and that its caller may submit.
    fn apply_admitted_command(
        &mut self,
        proposed_time_ns: u64,
        command: LedgerCommand,
        number: u16,
        body: &[u8],
        facts: &CrossShardFacts,
    ) -> io::Result<CommandOutcome> {
        let counts = self.command_limit_usage(proposed_time_ns, number, body);
        let outcome = match command {
            LedgerCommand::CrossShard(step) => {
                Ok(self.apply_cross_shard_step(proposed_time_ns, step, body)?)
            }
            LedgerCommand::Transactions => self.apply_transaction_steps(proposed_time_ns, body, facts)?,
            LedgerCommand::ActivateBehaviour => {
                let version = <[u8; 2]>::try_from(body)
                    .map_err(|_| invalid_entry_error("a behaviour version must be two bytes"))?;
                self.set_behaviour_version(u16::from_le_bytes(version))?;
                Ok(Bytes::new())
            }
            LedgerCommand::ReplaceGrants => self.apply_grants(proposed_time_ns, body)?,
            LedgerCommand::DailyAllowance => Ok(self.apply_daily_total(proposed_time_ns, body)?),
            LedgerCommand::Book => Ok(self.apply_book_command(proposed_time_ns, number, body, facts)?),
        };
        if let Ok(response) = &outcome {
            self.record_usage(proposed_time_ns, counts, number, response);
        }
        self.cross_shard_transfers.void_expired(self.storage.book());
        self.cross_shard_transfers.compact();
        Ok(outcome)
    }

    fn apply_cross_shard_step(
        &mut self,
        proposed_time_ns: u64,
        step: CrossShardStep,
        body: &[u8],
    ) -> io::Result<Bytes> {
        match step {
            CrossShardStep::Reserve => {
                let (events, follows) =
                    self.take_marks(steps::borrow_aligned_records(body).map_err(invalid_entry_error)?);
                self.apply_outgoing_transfers(
                    proposed_time_ns,
                    &events,
                    follows.as_deref(),
                    CrossShardFlags::Trusted,
                )
            }
            CrossShardStep::RepeatReserve => {
                let events = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
                self.apply_outgoing_transfers(proposed_time_ns, events, None, CrossShardFlags::Trusted)
            }
            CrossShardStep::ApplyLeg => {
                let (pair, legs) = steps::decode_step(body).map_err(invalid_entry_error)?;
                self.apply_incoming_transfers(
                    proposed_time_ns,
                    pair,
                    legs,
                    steps::allows_short_response(body),
                )
            }
            CrossShardStep::AbandonLeg => {
                let (_pair, legs) = steps::decode_step(body).map_err(invalid_entry_error)?;
                self.abort_legs(proposed_time_ns, legs)
            }
            CrossShardStep::Decide => self.apply_leg_decisions(
                proposed_time_ns,
                steps::borrow_aligned_records(body).map_err(invalid_entry_error)?,
            ),
            CrossShardStep::AcceptRanges => {
                let ranges = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
                self.accept_ranges(proposed_time_ns, ranges)?;
                Ok(Bytes::from_static(RANGES_ACCEPTED_RESPONSE))
            }
            CrossShardStep::EndLeg => {
                let (_pair, ends) = steps::decode_step(body).map_err(invalid_entry_error)?;
                self.resolve_legs(proposed_time_ns, ends)
            }
            CrossShardStep::RecordLegEnd => Ok(self.remove_completed_transfers(
                steps::borrow_aligned_records(body).map_err(invalid_entry_error)?,
            )),
        }
    }

    /// Applies one of the book's own commands. Posts and voids may concern cross-shard transfers.
    fn apply_book_command(
        &mut self,
        proposed_time_ns: u64,
        number: u16,
        body: &[u8],
        facts: &CrossShardFacts,
    ) -> io::Result<Bytes> {
        match number {
            kind::CREATE_TRANSFERS if self.may_resolve_cross_shard(body)? => self.apply_outgoing_transfers(
                proposed_time_ns,
                steps::borrow_aligned_records(body).map_err(invalid_entry_error)?,
                None,
                CrossShardFlags::Untrusted,
            ),
            kind::CREATE_TRANSFERS_WITH_BALANCES | kind::END_CHAINS
                if !self.cross_shard_transfers.is_empty() || self.resolves_payee_leg(number, body)? =>
            {
                self.apply_with_local_reservations(proposed_time_ns, number, body)
            }
            kind::SET_BEHAVIOUR_VERSION => {
                Err(invalid_entry_error("only the cluster directory may change a shard's behaviour version"))
            }
            _other => {
                let command = Command::decode_log_entry(number, body).map_err(invalid_entry_error)?;
                let reply = if let Command::CreateTransfers(events) = command
                    && self.storage.book().has_undecided_amounts()
                    && self.may_wait(events)
                {
                    self.post_local_transfers(proposed_time_ns, events)?
                } else {
                    self.apply_with_facts(proposed_time_ns, &command, facts)?
                };
                Ok(replies::encode_reply(&reply))
            }
        }
    }

    /// Assigns a timestamp to a command and applies it to the book.
    fn timestamp_and_apply(&mut self, proposed_time_ns: u64, command: &Command<'_>) -> io::Result<Reply> {
        self.apply_with_facts(proposed_time_ns, command, &CrossShardFacts::default())
    }

    /// Like [`Self::timestamp_and_apply`], for a command whose result depends on other shards.
    fn apply_with_facts(
        &mut self,
        proposed_time_ns: u64,
        command: &Command<'_>,
        facts: &CrossShardFacts,
    ) -> io::Result<Reply> {
        let timestamp_count = self.storage.book().timestamp_count(command);
        let (index, timestamp) = self.next_index_and_timestamp(proposed_time_ns, timestamp_count)?;
        self.storage.apply_with_facts(index, command, timestamp, facts).map_err(ledger_io_error)
    }

    /// Returns the index and the last timestamp of the book's next command, which uses this many timestamps.
    fn next_index_and_timestamp(
        &mut self,
        proposed_time_ns: u64,
        timestamp_count: usize,
    ) -> io::Result<(LogIndex, Timestamp)> {
        let timestamps = u64::try_from(timestamp_count).map_err(io::Error::other)?;
        let clock = self.storage.book().clock().get();
        let proposed_time_ns = proposed_time_ns.min(TIMESTAMP_MAX.get());
        let time = if self.behaviour() >= time::CLOCK_SLEW_BEHAVIOUR_MIN {
            let gap_ns_max = time::proposal_gap_ns_max(self.storage.book().behaviour());
            self.clock_slew.next(clock, proposed_time_ns, gap_ns_max)
        } else {
            proposed_time_ns
        };
        let timestamp = time.min(TIMESTAMP_MAX.get()).max(clock.saturating_add(timestamps));
        // The shard has its own index, which counts commands; one log entry may hold several.
        Ok((LogIndex::new(self.storage.applied().get() + 1), Timestamp::new(timestamp)))
    }

    fn post_transfers(
        &mut self,
        proposed_time_ns: u64,
        events: &[Transfer],
        facts: &CrossShardFacts,
    ) -> io::Result<Vec<TimestampedStatus<Status>>> {
        if events.is_empty() {
            return Ok(Vec::new());
        }
        match self.apply_with_facts(proposed_time_ns, &Command::CreateTransfers(events), facts)? {
            Reply::Transfers(outcomes) => Ok(outcomes),
            Reply::Accounts(_)
            | Reply::Receipts(_)
            | Reply::Openings(_)
            | Reply::Limits(_)
            | Reply::ChainEnds(_)
            | Reply::Loans(_)
            | Reply::Agreements(_)
            | Reply::Batch(_)
            | Reply::Done => Err(invalid_entry_error("unexpected reply to a transfer command")),
        }
    }

    /// Returns the steps of the legs that belong to reversals.
    fn reversal_steps<'a>(
        &self,
        parts: impl Iterator<Item = (TransferId, &'a Transfer)>,
    ) -> BTreeMap<TransferId, PaymentStep> {
        if !self.storage.book().behaviour().marks_cross_shard_reversals() {
            return BTreeMap::new();
        }
        let is_immediate = |requested: &Transfer| !requested.flags.contains(TransferFlags::PENDING);
        let steps = parts.filter(|(_, requested)| is_immediate(requested)).filter_map(|(id, requested)| {
            // A reversal is identified by its id, regardless of the flags that it carries in transit.
            Some((id, PaymentStep::TakesBack(reversed_payment_id(requested)?)))
        });
        steps.collect()
    }

    /// Posts or voids pending transfers under ids derived from a payment's id. Clients may choose any id, so
    /// a derived id may already be taken; the next id is then derived from it in the same way. This is the
    /// only option for a transfer already in flight, because the other shard has applied its leg.
    fn post_or_void_with_derived_ids(
        &mut self,
        proposed_time_ns: u64,
        step: Step,
        mut ends: Vec<Transfer>,
    ) -> io::Result<Vec<TimestampedStatus<Status>>> {
        let mut outcomes = self.post_transfers(proposed_time_ns, &ends, &CrossShardFacts::default())?;
        loop {
            let pendings = self.storage.book().pendings();
            let is_taken = |(end, outcome): (&Transfer, &TimestampedStatus<Status>)| {
                outcome.status.means_id_is_used() && pendings.get(end.pending_id).is_some()
            };
            let taken: Vec<bool> = ends.iter().zip(&outcomes).map(is_taken).collect();
            let mut retries: Vec<Transfer> = Vec::new();
            for (end, _) in ends.iter_mut().zip(&taken).filter(|(_, is_taken)| **is_taken) {
                end.id = step_id(end.id, step);
                retries.push(*end);
            }
            if retries.is_empty() {
                return Ok(outcomes);
            }
            let mut retry_outcomes =
                self.post_transfers(proposed_time_ns, &retries, &CrossShardFacts::default())?.into_iter();
            for (outcome, _) in outcomes.iter_mut().zip(&taken).filter(|(_, is_taken)| **is_taken) {
                *outcome = retry_outcomes
                    .next()
                    .ok_or_else(|| invalid_entry_error("a post or void has no outcome"))?;
            }
        }
    }

    /// Returns this step id or, if it is taken, the first free id derived from it.
    fn find_unused_step_id(&self, mut id: TransferId, step: Step) -> io::Result<TransferId> {
        while self.find_transfer_record(id)?.is_some() {
            id = step_id(id, step);
        }
        Ok(id)
    }

    /// Returns an id that no pending transfer has. It replaces `hidden` in a post or void, so that the book reports
    /// that reservation as not found.
    fn unused_pending_id(&self, hidden: TransferId) -> TransferId {
        let has_sentinel = self.storage.book().behaviour().hides_internal_reservations();
        if has_sentinel { NO_TRANSFER } else { step_id(hidden, Step::Settle) }
    }

    fn find_transfer_record(&self, id: TransferId) -> io::Result<Option<Transfer>> {
        self.storage.find_record(id).map_err(ledger_io_error)
    }

    /// Returns whether a pending transfer is the payee's leg of a cross-shard transfer. The payer's shard
    /// resolves it; clients may not.
    fn is_payee_leg(&self, reservation: TransferId) -> bool {
        let open = self.storage.book().pendings().get(reservation);
        self.storage.book().behaviour().hides_internal_reservations()
            && open.is_some_and(|open| is_clearing(open.transfer.debit_account_id))
    }

    /// Returns whether a client's command would post or void such a leg.
    fn resolves_payee_leg(&self, number: u16, body: &[u8]) -> io::Result<bool> {
        if self.storage.book().pendings().is_empty() {
            return Ok(false);
        }
        if number == kind::END_CHAINS {
            let ends: &[ChainEnd] = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
            return Ok(ends.iter().any(|end| self.is_payee_leg(end.pending_id)));
        }
        let events: &[Transfer] = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
        Ok(events
            .iter()
            .any(|event| event.flags.intersects(POST_OR_VOID_FLAGS) && self.is_payee_leg(event.pending_id)))
    }

    fn may_resolve_cross_shard(&self, body: &[u8]) -> io::Result<bool> {
        if self.cross_shard_transfers.is_empty() && self.slot_ownership.is_none() {
            return self.resolves_payee_leg(kind::CREATE_TRANSFERS, body);
        }
        let events: &[Transfer] = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
        Ok(events.iter().any(|event| event.flags.intersects(POST_OR_VOID_FLAGS)))
    }

    /// Opens any missing clearing accounts to or from other shards.
    fn open_missing_clearing_accounts(
        &mut self,
        proposed_time_ns: u64,
        ids: &ClearingAccounts,
    ) -> io::Result<()> {
        let accounts = self.storage.book().accounts();
        let missing = ids.sorted_by_id.iter().filter(|(id, _)| accounts.slot_of(*id).is_none());
        let account = |(id, ledger): &(AccountId, LedgerCode)| Account {
            id: *id,
            ledger: *ledger,
            code: CLEARING_ACCOUNT_CODE,
            ..Account::default()
        };
        let missing: Vec<Account> = missing.map(account).collect();
        if !missing.is_empty() {
            self.timestamp_and_apply(proposed_time_ns, &Command::CreateAccounts(&missing))?;
        }
        Ok(())
    }
}

/// The clearing accounts that a command needs. There are few, and they repeat.
#[derive(Default)]
struct ClearingAccounts {
    sorted_by_id: Vec<(AccountId, LedgerCode)>,
    /// Recently added ids, by the low bits of their target shard, which are their second byte. They save most searches.
    recent_ids: [AccountId; 32],
}

impl ClearingAccounts {
    #[inline]
    fn add(&mut self, id: AccountId, ledger: LedgerCode) {
        let position = usize::from(id.get().to_le_bytes()[1]) % self.recent_ids.len();
        if std::mem::replace(&mut self.recent_ids[position], id) != id
            && let Err(index) = self.sorted_by_id.binary_search(&(id, ledger))
        {
            self.sorted_by_id.insert(index, (id, ledger));
        }
    }
}
