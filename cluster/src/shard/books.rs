//! A shard's books: accounts, transfers and history, and the transfers on their way to other shards; changed by the
//! commands of the shard's log only.
//!
//! **Invariants.** Same commands in, same state and answers out, on every member. The book is changed by its own
//! commands alone: a step of a crossing is one or two of them. What a step does a second time changes nothing.
//!
//! Deliberately absent: threads and disks; see `shard.rs`. Tested by `crossing/tests.rs`.

mod admission;
pub(crate) mod grants;
mod source;
pub mod split_command;
mod target;
#[cfg(test)]
mod tests;
mod time;

pub use admission::WRONG_SHARD;
pub use grants::parse_rejection;
pub(crate) use time::ClockSlew;

use crate::shard::cross_shard_transfer::steps;
use crate::shard::cross_shard_transfer::outcome_board::Milestone;
use crate::shard::cross_shard_transfer::table::{CrossShardTransfer, CrossShardTable};
use crate::shard::slot_ownership::SlotOwnership;
use bytes::Bytes;
use fen_access::ShardGrants;
use fen_access::shard_grants::Requesters;
use fen_api::replies;
use fen_api::records::PackedResult;
use fen_book::clearing::{NO_TRANSFER, Step, is_clearing, step_id};
use fen_book::command::kind;
use fen_book::purpose::PaymentStep;
use fen_book::reversal::takes_back;
use fen_book::{
    Account, AccountId, Behaviour, ChainEnd, Code, Command, CreateTransferStatus as Status, LedgerCode,
    Outcome, Reply, TIMESTAMP_MAX, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_ledger::shard::Shard;
use fen_net::{INITIAL_BEHAVIOUR, Release};
use fen_store::wal::LogIndex;
use sha2::{Digest, Sha256};
use source::CrossShardFlags;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use zerocopy::IntoBytes;

/// The code of the clearing accounts.
const CLEARING_CODE: Code = Code::new(1);
const _: () =
    assert!(Release::CURRENT.behaviour == Behaviour::NEWEST.get(), "nodes know the rules that their books know");
const RESOLVES_PENDING: TransferFlags = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

/// See the module.
pub struct ShardLedger {
    number: u32,
    shard: Shard,
    cross_shard_transfers: CrossShardTable,
    /// Whom it serves, where it does not serve everybody in its books.
    slot_ownership: Option<SlotOwnership>,
    /// The newest version of the rules that this binary knows: see [`fen_net::Release`].
    behaviour_max: u16,
    pace: ClockSlew,
    /// Who asks for the command that is being applied; nobody between two entries of the log.
    caller: grants::CallerEntry,
    /// Who was named last, read.
    parsed_caller: (String, Requesters),
    /// Who may do what at this place of the log.
    grants: ShardGrants,
    /// The leader's clock at the command that is being applied.
    proposed_time: u64,
    settled: Vec<SettledTransfer>,
}

/// What came to its end of a transfer to another shard.
type SettledTransfer = (Milestone, TransferId, PackedResult);

fn invalid_entry(reason: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("log entry: {reason}"))
}

impl ShardLedger {
    /// The books of the shard with this number.
    pub fn new(
        number: u32,
        shard: Shard,
        cross_shard_transfers: CrossShardTable,
        slot_ownership: Option<SlotOwnership>,
    ) -> Self {
        let (behaviour_max, pace) = (Release::CURRENT.behaviour, ClockSlew::default());
        let (caller, parsed_caller, grants, proposed_time, settled) = Default::default();
        let mut ledger = Self {
            number,
            shard,
            cross_shard_transfers,
            slot_ownership,
            behaviour_max,
            pace,
            caller,
            parsed_caller,
            grants,
            proposed_time,
            settled,
        };
        ledger.apply_slot_ownership();
        ledger
    }

    /// The same for a binary that knows so much, as this version.
    ///
    /// # Errors
    /// The binary does not know it.
    pub fn with_behaviour(mut self, behaviour: u16, behaviour_max: u16) -> io::Result<Self> {
        self.behaviour_max = behaviour_max;
        self.set_behaviour(behaviour)?;
        Ok(self)
    }

    /// As which version it behaves: where the old and the new way part, this is asked, never the binary.
    pub fn behaviour(&self) -> u16 {
        self.shard.book().behaviour().get()
    }

    fn set_behaviour(&mut self, version: u16) -> io::Result<()> {
        if version > self.behaviour_max {
            return Err(io::Error::other(format!(
                "shard {} behaves as version {version}, this release knows {} at most: install the newer release",
                self.number, self.behaviour_max
            )));
        }
        self.shard.behave(Behaviour::new(version));
        Ok(())
    }

    /// What has come to its end since this was asked last: whichever node has taken the step, who waits on this one is to hear it.
    pub(crate) fn take_settled(&mut self) -> Vec<SettledTransfer> {
        std::mem::take(&mut self.settled)
    }

    /// The shard's number.
    pub(crate) fn number(&self) -> u32 {
        self.number
    }

    /// How its time goes.
    pub(crate) fn pace(&self) -> ClockSlew {
        self.pace
    }

    /// The same with the time that was proposed last.
    #[must_use]
    pub(crate) fn with_pace(self, pace: ClockSlew) -> Self {
        Self { pace, ..self }
    }

    /// What a leader's clock shows when the next reservation lapses.
    pub(crate) fn next_expiry(&self) -> Option<u64> {
        let book = self.shard.book();
        // Time passes with the orders of a split, too, and only the next command tells the payee's side of what lapsed then.
        if self.cross_shard_transfers.expired(book).next().is_some() {
            return Some(0);
        }
        let (clock, next) = (book.clock().get(), book.next_expiry()?.get());
        Some(if self.behaviour() >= time::SINCE { self.pace.wall_time_at(clock, next) } else { next })
    }

    /// Accounts, transfers and history.
    pub fn shard(&self) -> &Shard {
        &self.shard
    }

    /// As [`ShardBooks::shard`], to seal and to write checkpoints.
    pub fn shard_mut(&mut self) -> &mut Shard {
        &mut self.shard
    }

    /// What is on its way to other shards.
    pub fn cross_shard_transfers(&self) -> &CrossShardTable {
        &self.cross_shard_transfers
    }

    /// Whom it serves, where it does not serve everybody in its books.
    pub fn slot_ownership(&self) -> Option<&SlotOwnership> {
        self.slot_ownership.as_ref()
    }

    /// Whether questions about these accounts are answered here; the directory tells where else, or will in a moment.
    pub(crate) fn serves_queries(&self, accounts: &[AccountId]) -> bool {
        self.slot_ownership.as_ref().is_none_or(|slot_ownership| {
            slot_ownership.shard == self.number
                && accounts.iter().all(|account| slot_ownership.serves_reads(*account))
        })
    }

    /// An account as this shard tells it: of the bank's own its part.
    pub fn account_view(&self, account: Account) -> Account {
        self.slot_ownership
            .as_ref()
            .map_or(account, |slot_ownership| slot_ownership.reported_account(account, Timestamp::MAX))
    }

    /// All accounts that this shard tells.
    pub(crate) fn accounts(&self) -> impl Iterator<Item = Account> {
        let book = self.shard.book();
        let all = fen_ledger::reports::accounts(book);
        all.filter(move |account| book.accounts().serves(account.id)).map(move |account| self.account_view(account))
    }

    /// Crossings that wait for a step of this shard's and came after `turn`, oldest first, with their turns.
    pub fn due_after(&self, sequence: u64, count_max: usize) -> Vec<(u64, CrossShardTransfer)> {
        let mut all = Vec::with_capacity(self.cross_shard_transfers.due_len().min(count_max));
        let due = self.cross_shard_transfers.due_after(sequence).filter(|(_, transfer)| self.owns_payer(transfer));
        all.extend(due.take(count_max).map(|(sequence, transfer)| (sequence, *transfer)));
        all
    }

    /// Whether a crossing's payer is served here, and goes on to be.
    fn owns_payer(&self, transfer: &CrossShardTransfer) -> bool {
        let payer = transfer.transfer.debit_account_id;
        self.slot_ownership
            .as_ref()
            .is_none_or(|slot_ownership| slot_ownership.shard == self.number && slot_ownership.accepts_writes(payer))
    }

    /// One number for all of it: members that have applied the same log have the same one.
    pub fn digest(&self) -> [u8; 32] {
        let mut hasher = Sha256::new();
        hasher.update(self.shard.digest());
        for transfer in self.cross_shard_transfers.iter() {
            hasher.update(transfer.as_bytes());
        }
        if let Some(slot_ownership) = &self.slot_ownership {
            hasher.update(slot_ownership.bytes());
        }
        if self.behaviour() > INITIAL_BEHAVIOUR {
            hasher.update(self.behaviour().to_le_bytes());
            // Time passes also while nothing changes; a digest that goes with it cannot be compared with an earlier one.
            if self.behaviour() < time::NOT_IN_DIGEST_SINCE {
                hasher.update(self.pace.proposed.to_le_bytes());
            }
            hasher.update(self.shard.book().callers_told().name.as_bytes());
        }
        if !self.grants.is_empty() {
            hasher.update(serde_json::to_vec(&self.grants).unwrap_or_default());
        }
        hasher.finalize().into()
    }

    /// Applies one command of the log; its body must be aligned to 16 bytes. The leader's clock is a proposal.
    ///
    /// # Errors
    /// Where the log carries what no leader puts into it, or history cannot be read: the node must stop.
    pub fn apply(&mut self, proposed_time_ns: u64, number: u16, body: &[u8]) -> io::Result<Bytes> {
        if split_command::kind::is_split_command(number) {
            self.apply_split_command(proposed_time_ns, number, body)?;
            return Ok(Bytes::new());
        }
        if number == steps::kind::CALLER {
            self.apply_caller(body)?;
            return Ok(Bytes::new());
        }
        if !self.admits(number, body)? {
            return Ok(Bytes::from_static(WRONG_SHARD));
        }
        self.proposed_time = proposed_time_ns;
        if let Some(rejection) = self.check_access(number, body)? {
            return Ok(rejection);
        }
        let counts = self.usage_of(number, body);
        let response = match number {
            steps::kind::OUT => {
                self.apply_outgoing(proposed_time_ns, steps::read(body).map_err(invalid_entry)?, CrossShardFlags::Trusted)?
            }
            steps::kind::IN => {
                let (pair, legs) = steps::decode_step(body).map_err(invalid_entry)?;
                self.apply_incoming(proposed_time_ns, pair, legs)?
            }
            steps::kind::ABANDON => {
                let (_pair, legs) = steps::decode_step(body).map_err(invalid_entry)?;
                self.abort_legs(proposed_time_ns, legs)?
            }
            steps::kind::DECIDE => self.decide(proposed_time_ns, steps::read(body).map_err(invalid_entry)?)?,
            steps::kind::END => {
                let (_pair, ends) = steps::decode_step(body).map_err(invalid_entry)?;
                self.resolve_legs(proposed_time_ns, ends)?
            }
            steps::kind::BEHAVE => {
                let version = <[u8; 2]>::try_from(body).map_err(|_| invalid_entry("a version has two bytes"))?;
                self.set_behaviour(u16::from_le_bytes(version))?;
                Bytes::new()
            }
            steps::kind::GRANTS => self.apply_grants(proposed_time_ns, body)?,
            steps::kind::DAY_SUM => self.apply_daily_total(proposed_time_ns, body)?,
            steps::kind::ENDED => self.remove_completed(steps::read(body).map_err(invalid_entry)?),
            kind::CREATE_TRANSFERS if self.may_resolve_cross_shard(body)? => {
                self.apply_outgoing(proposed_time_ns, steps::read(body).map_err(invalid_entry)?, CrossShardFlags::Untrusted)?
            }
            kind::CREATE_TRANSFERS_WITH_BALANCES | kind::END_CHAINS
                if !self.cross_shard_transfers.is_empty() || self.resolves_payee_leg(number, body)? =>
            {
                self.apply_hiding_cross_shard(proposed_time_ns, number, body)?
            }
            kind::BEHAVE => return Err(invalid_entry("a shard's rules change by the directory's word only")),
            _book => replies::pack(&self.post(proposed_time_ns, &Command::of_log(number, body).map_err(invalid_entry)?)?),
        };
        self.record_usage(counts, number, &response);
        self.cross_shard_transfers.void_expired(self.shard.book());
        self.cross_shard_transfers.clear_unused_initiators();
        Ok(response)
    }

    /// Hands a command to the book, with the stamp that it gets there.
    fn post(&mut self, proposed_time_ns: u64, command: &Command<'_>) -> io::Result<Reply> {
        let timestamps = u64::try_from(command.stamp_count()).map_err(io::Error::other)?;
        let clock = self.shard.book().clock().get();
        let proposed_time_ns = proposed_time_ns.min(TIMESTAMP_MAX.get());
        let time = if self.behaviour() >= time::SINCE { self.pace.next(clock, proposed_time_ns) } else { proposed_time_ns };
        let timestamp = time.min(TIMESTAMP_MAX.get()).max(clock.saturating_add(timestamps));
        // The shard counts commands, of which an entry may hold several; its count is its own.
        let next = LogIndex::new(self.shard.applied().get() + 1);
        self.shard.apply(next, command, Timestamp::new(timestamp)).map_err(io::Error::other)
    }

    fn post_transfers(&mut self, proposed_time_ns: u64, events: &[Transfer]) -> io::Result<Vec<Outcome<Status>>> {
        if events.is_empty() {
            return Ok(Vec::new());
        }
        match self.post(proposed_time_ns, &Command::CreateTransfers(events))? {
            Reply::Transfers(outcomes) => Ok(outcomes),
            Reply::Accounts(_)
            | Reply::Receipts(_)
            | Reply::Openings(_)
            | Reply::Limits(_)
            | Reply::ChainEnds(_)
            | Reply::Loans(_)
            | Reply::Agreements(_)
            | Reply::Batch(_)
            | Reply::Done => Err(invalid_entry("transfers are answered as transfers")),
        }
    }

    /// Tells the book which transfers of the next command are parts of payments that take others back.
    fn mark_reversals<'a>(&mut self, parts: impl Iterator<Item = (TransferId, &'a Transfer)>) {
        if self.behaviour() < Behaviour::FIFTH.get() {
            return;
        }
        let is_immediate = |requested: &Transfer| !requested.flags.contains(TransferFlags::PENDING);
        let steps = parts.filter(|(_, requested)| is_immediate(requested)).filter_map(|(id, requested)| {
            // Its id tells, whatever marks it bears on its way.
            Some((id, PaymentStep::TakesBack(takes_back(requested)?)))
        });
        let steps: BTreeMap<TransferId, PaymentStep> = steps.collect();
        if !steps.is_empty() {
            self.shard.takes_steps(steps);
        }
    }

    /// The same, where some of them pay what is due of a claim.
    fn post_due(
        &mut self,
        proposed_time_ns: u64,
        events: &[Transfer],
        due: BTreeSet<TransferId>,
    ) -> io::Result<Vec<Outcome<Status>>> {
        if due.is_empty() {
            return self.post_transfers(proposed_time_ns, events);
        }
        self.shard.pays_what_is_due(due);
        let outcomes = self.post_transfers(proposed_time_ns, events);
        self.shard.pays_what_is_due(BTreeSet::new());
        outcomes
    }

    /// Ends reservations under ids that follow from a payment's. A client may have taken such an id, as any is free to him: then the end
    /// takes a further one, which follows from that in the same way. For what was under way already, that is all that can be done: the
    /// other shard has its part.
    fn resolve_pending(
        &mut self,
        proposed_time_ns: u64,
        step: Step,
        mut ends: Vec<Transfer>,
    ) -> io::Result<Vec<Outcome<Status>>> {
        let mut outcomes = self.post_transfers(proposed_time_ns, &ends)?;
        loop {
            let pendings = self.shard.book().pendings();
            let is_taken = |(end, outcome): (&Transfer, &Outcome<Status>)| {
                outcome.status.tells_of_the_id() && pendings.get(end.pending_id).is_some()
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
            let mut retry_outcomes = self.post_transfers(proposed_time_ns, &retries)?.into_iter();
            for (outcome, _) in outcomes.iter_mut().zip(&taken).filter(|(_, is_taken)| **is_taken) {
                *outcome = retry_outcomes.next().ok_or_else(|| invalid_entry("each end has an outcome"))?;
            }
        }
    }

    /// This id of a step, or where it is taken the first free one that follows from it.
    fn free_id(&self, mut id: TransferId, step: Step) -> io::Result<TransferId> {
        while self.find(id)?.is_some() {
            id = step_id(id, step);
        }
        Ok(id)
    }

    /// An id that no reservation has, to be named instead of one that is not to be found.
    fn unused_pending_id(&self, hidden: TransferId) -> TransferId {
        let has_sentinel = self.shard.book().behaviour() >= Behaviour::FIFTH;
        if has_sentinel { NO_TRANSFER } else { step_id(hidden, Step::Settle) }
    }

    fn find(&self, id: TransferId) -> io::Result<Option<Transfer>> {
        self.shard.find_record(id).map_err(io::Error::other)
    }

    /// Whether a reservation is the payee's half of one between shards: its end is decided on the payer's, and no client's to give.
    fn is_payee_leg(&self, reservation: TransferId) -> bool {
        let open = self.shard.book().pendings().get(reservation);
        self.behaviour() >= Behaviour::FIFTH.get()
            && open.is_some_and(|open| is_clearing(open.transfer.debit_account_id))
    }

    /// Whether a client's command would end such a half.
    fn resolves_payee_leg(&self, number: u16, body: &[u8]) -> io::Result<bool> {
        if self.shard.book().pendings().is_empty() {
            return Ok(false);
        }
        if number == kind::END_CHAINS {
            let ends: &[ChainEnd] = steps::read(body).map_err(invalid_entry)?;
            return Ok(ends.iter().any(|end| self.is_payee_leg(end.pending_id)));
        }
        let events: &[Transfer] = steps::read(body).map_err(invalid_entry)?;
        Ok(events.iter().any(|event| event.flags.intersects(RESOLVES_PENDING) && self.is_payee_leg(event.pending_id)))
    }

    fn may_resolve_cross_shard(&self, body: &[u8]) -> io::Result<bool> {
        if self.cross_shard_transfers.is_empty() && self.slot_ownership.is_none() {
            return self.resolves_payee_leg(kind::CREATE_TRANSFERS, body);
        }
        let events: &[Transfer] = steps::read(body).map_err(invalid_entry)?;
        Ok(events.iter().any(|event| event.flags.intersects(RESOLVES_PENDING)))
    }

    /// Opens what is missing of the clearing accounts to or from other shards.
    fn open_clearing(&mut self, proposed_time_ns: u64, ids: &ClearingAccounts) -> io::Result<()> {
        let accounts = self.shard.book().accounts();
        let missing = ids.0.iter().filter(|(id, _)| accounts.slot_of(*id).is_none());
        let account = |(id, ledger): &(AccountId, LedgerCode)| Account {
            id: *id,
            ledger: *ledger,
            code: CLEARING_CODE,
            ..Account::default()
        };
        let missing: Vec<Account> = missing.map(account).collect();
        if !missing.is_empty() {
            self.post(proposed_time_ns, &Command::CreateAccounts(&missing))?;
        }
        Ok(())
    }
}

/// The clearing accounts that a command needs, by rising id. They are few, and mostly the one just seen.
#[derive(Default)]
struct ClearingAccounts(Vec<(AccountId, LedgerCode)>);

impl ClearingAccounts {
    fn add(&mut self, id: AccountId, ledger: LedgerCode) {
        if let Err(index) = self.0.binary_search(&(id, ledger)) {
            self.0.insert(index, (id, ledger));
        }
    }
}
