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
pub mod split_order;
mod target;
#[cfg(test)]
mod tests;
mod time;

pub use admission::ELSEWHERE;
pub use grants::refusal_in;
pub(crate) use time::Pace;

use crate::shard::crossing::orders;
use crate::shard::crossing::outcome_board::Matter;
use crate::shard::crossing::table::{Crossing, Crossings};
use crate::shard::slot_ownership::SlotOwnership;
use bytes::Bytes;
use fen_access::ShardGrants;
use fen_access::shard_grants::Askers;
use fen_api::answers;
use fen_api::records::PackedResult;
use fen_book::clearing::{NO_TRANSFER, Step, is_clearing, step_id};
use fen_book::command::kind;
use fen_book::purpose::PaymentStep;
use fen_book::reversal::takes_back;
use fen_book::{
    Account, AccountId, Behaviour, ChainEnd, Code, Command, CreateTransferStatus as Status, LedgerCode,
    Outcome, Reply, STAMP_MAX, Stamp, Transfer, TransferFlags, TransferId,
};
use fen_ledger::shard::Shard;
use fen_net::{BEHAVIOUR_FIRST, Release};
use fen_store::wal::LogIndex;
use sha2::{Digest, Sha256};
use source::CrossingMarks;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use zerocopy::IntoBytes;

/// The code of the clearing accounts.
const CLEARING_CODE: Code = Code::new(1);
const _: () =
    assert!(Release::THIS.behaviour == Behaviour::NEWEST.get(), "nodes know the rules that their books know");
const ENDS: TransferFlags = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

/// See the module.
pub struct ShardBooks {
    number: u32,
    shard: Shard,
    crossings: Crossings,
    /// Whom it serves, where it does not serve everybody in its books.
    slot_ownership: Option<SlotOwnership>,
    /// The newest version of the rules that this binary knows: see [`fen_net::Release`].
    knows: u16,
    pace: Pace,
    /// Who asks for the command that is being applied; nobody between two entries of the log.
    asker: grants::Asker,
    /// Who was named last, read.
    askers: (String, Askers),
    /// Who may do what at this place of the log.
    grants: ShardGrants,
    /// The leader's clock at the command that is being applied.
    proposed: u64,
    settled: Vec<SettledTransfer>,
}

/// What came to its end of a transfer to another shard.
type SettledTransfer = (Matter, TransferId, PackedResult);

fn broken(reason: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("log entry: {reason}"))
}

impl ShardBooks {
    /// The books of the shard with this number.
    pub fn new(
        number: u32,
        shard: Shard,
        crossings: Crossings,
        slot_ownership: Option<SlotOwnership>,
    ) -> Self {
        let (knows, pace) = (Release::THIS.behaviour, Pace::default());
        let (asker, askers, grants, proposed, settled) = Default::default();
        let mut books = Self {
            number,
            shard,
            crossings,
            slot_ownership,
            knows,
            pace,
            asker,
            askers,
            grants,
            proposed,
            settled,
        };
        books.settle_in();
        books
    }

    /// The same for a binary that knows so much, as this version.
    ///
    /// # Errors
    /// The binary does not know it.
    pub fn behaving(mut self, behaviour: u16, knows: u16) -> io::Result<Self> {
        self.knows = knows;
        self.behave(behaviour)?;
        Ok(self)
    }

    /// As which version it behaves: where the old and the new way part, this is asked, never the binary.
    pub fn behaviour(&self) -> u16 {
        self.shard.book().behaviour().get()
    }

    fn behave(&mut self, version: u16) -> io::Result<()> {
        if version > self.knows {
            return Err(io::Error::other(format!(
                "shard {} behaves as version {version}, this release knows {} at most: install the newer release",
                self.number, self.knows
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
    pub(crate) fn pace(&self) -> Pace {
        self.pace
    }

    /// The same with the time that was proposed last.
    #[must_use]
    pub(crate) fn paced(self, pace: Pace) -> Self {
        Self { pace, ..self }
    }

    /// What a leader's clock shows when the next reservation lapses.
    pub(crate) fn next_expiry(&self) -> Option<u64> {
        let book = self.shard.book();
        // Time passes with the orders of a split, too, and only the next command tells the payee's side of what lapsed then.
        if self.crossings.lapsed(book).next().is_some() {
            return Some(0);
        }
        let (clock, next) = (book.clock().get(), book.next_expiry()?.get());
        Some(if self.behaviour() >= time::SINCE { self.pace.shown_at(clock, next) } else { next })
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
    pub fn crossings(&self) -> &Crossings {
        &self.crossings
    }

    /// Whom it serves, where it does not serve everybody in its books.
    pub fn slot_ownership(&self) -> Option<&SlotOwnership> {
        self.slot_ownership.as_ref()
    }

    /// Whether questions about these accounts are answered here; the directory tells where else, or will in a moment.
    pub(crate) fn answers(&self, accounts: &[AccountId]) -> bool {
        self.slot_ownership.as_ref().is_none_or(|slot_ownership| {
            slot_ownership.shard == self.number
                && accounts.iter().all(|account| slot_ownership.answers(*account))
        })
    }

    /// An account as this shard tells it: of the bank's own its part.
    pub fn told(&self, account: Account) -> Account {
        self.slot_ownership
            .as_ref()
            .map_or(account, |slot_ownership| slot_ownership.told(account, Stamp::MAX))
    }

    /// All accounts that this shard tells.
    pub(crate) fn accounts(&self) -> impl Iterator<Item = Account> {
        let book = self.shard.book();
        let all = fen_ledger::reports::accounts(book);
        all.filter(move |account| book.accounts().serves(account.id)).map(move |account| self.told(account))
    }

    /// Crossings that wait for a step of this shard's and came after `turn`, oldest first, with their turns.
    pub fn due_after(&self, turn: u64, count_max: usize) -> Vec<(u64, Crossing)> {
        let mut all = Vec::with_capacity(self.crossings.due_len().min(count_max));
        let due = self.crossings.due_after(turn).filter(|(_, crossing)| self.decides(crossing));
        all.extend(due.take(count_max).map(|(turn, crossing)| (turn, *crossing)));
        all
    }

    /// Whether a crossing's payer is served here, and goes on to be.
    fn decides(&self, crossing: &Crossing) -> bool {
        let payer = crossing.asked.debit_account_id;
        self.slot_ownership
            .as_ref()
            .is_none_or(|slot_ownership| slot_ownership.shard == self.number && slot_ownership.takes(payer))
    }

    /// One number for all of it: members that have applied the same log have the same one.
    pub fn digest(&self) -> [u8; 32] {
        let mut hasher = Sha256::new();
        hasher.update(self.shard.digest());
        for crossing in self.crossings.iter() {
            hasher.update(crossing.as_bytes());
        }
        if let Some(slot_ownership) = &self.slot_ownership {
            hasher.update(slot_ownership.bytes());
        }
        if self.behaviour() > BEHAVIOUR_FIRST {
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
    pub fn apply(&mut self, proposal: u64, number: u16, body: &[u8]) -> io::Result<Bytes> {
        if split_order::kind::is_a_split_order(number) {
            self.part(proposal, number, body)?;
            return Ok(Bytes::new());
        }
        if number == orders::kind::CALLER {
            self.take_asker(body)?;
            return Ok(Bytes::new());
        }
        if !self.admits(number, body)? {
            return Ok(Bytes::from_static(ELSEWHERE));
        }
        self.proposed = proposal;
        if let Some(refusal) = self.forbids(number, body)? {
            return Ok(refusal);
        }
        let counts = self.counts(number, body);
        let answer = match number {
            orders::kind::OUT => {
                self.take_out(proposal, orders::read(body).map_err(broken)?, CrossingMarks::Ours)?
            }
            orders::kind::IN => {
                let (pair, legs) = orders::read_with_ends(body).map_err(broken)?;
                self.take_in(proposal, pair, legs)?
            }
            orders::kind::GIVE_UP => {
                let (_pair, legs) = orders::read_with_ends(body).map_err(broken)?;
                self.give_up(proposal, legs)?
            }
            orders::kind::DECIDE => self.decide(proposal, orders::read(body).map_err(broken)?)?,
            orders::kind::END => {
                let (_pair, ends) = orders::read_with_ends(body).map_err(broken)?;
                self.end_legs(proposal, ends)?
            }
            orders::kind::BEHAVE => {
                let version = <[u8; 2]>::try_from(body).map_err(|_| broken("a version has two bytes"))?;
                self.behave(u16::from_le_bytes(version))?;
                Bytes::new()
            }
            orders::kind::GRANTS => self.take_grants(proposal, body)?,
            orders::kind::DAY_SUM => self.take_sum_order(proposal, body)?,
            orders::kind::ENDED => self.forget(orders::read(body).map_err(broken)?),
            kind::CREATE_TRANSFERS if self.may_end_a_crossing(body)? => {
                self.take_out(proposal, orders::read(body).map_err(broken)?, CrossingMarks::Foreign)?
            }
            kind::CREATE_TRANSFERS_WITH_BALANCES | kind::END_CHAINS
                if !self.crossings.is_empty() || self.ends_a_leg(number, body)? =>
            {
                self.keep_crossings_open(proposal, number, body)?
            }
            kind::BEHAVE => return Err(broken("a shard's rules change by the directory's word only")),
            _book => answers::pack(&self.post(proposal, &Command::of_log(number, body).map_err(broken)?)?),
        };
        self.count(counts, number, &answer);
        self.crossings.note_lapses(self.shard.book());
        self.crossings.tidy();
        Ok(answer)
    }

    /// Hands a command to the book, with the stamp that it gets there.
    fn post(&mut self, proposal: u64, command: &Command<'_>) -> io::Result<Reply> {
        let stamps = u64::try_from(command.stamp_count()).map_err(io::Error::other)?;
        let clock = self.shard.book().clock().get();
        let proposal = proposal.min(STAMP_MAX.get());
        let time = if self.behaviour() >= time::SINCE { self.pace.next(clock, proposal) } else { proposal };
        let stamp = time.min(STAMP_MAX.get()).max(clock.saturating_add(stamps));
        // The shard counts commands, of which an entry may hold several; its count is its own.
        let next = LogIndex::new(self.shard.applied().get() + 1);
        self.shard.apply(next, command, Stamp::new(stamp)).map_err(io::Error::other)
    }

    fn post_transfers(&mut self, proposal: u64, events: &[Transfer]) -> io::Result<Vec<Outcome<Status>>> {
        if events.is_empty() {
            return Ok(Vec::new());
        }
        match self.post(proposal, &Command::CreateTransfers(events))? {
            Reply::Transfers(outcomes) => Ok(outcomes),
            Reply::Accounts(_)
            | Reply::Receipts(_)
            | Reply::Openings(_)
            | Reply::Limits(_)
            | Reply::ChainEnds(_)
            | Reply::Loans(_)
            | Reply::Agreements(_)
            | Reply::Batch(_)
            | Reply::Done => Err(broken("transfers are answered as transfers")),
        }
    }

    /// Tells the book which transfers of the next command are parts of payments that take others back.
    fn name_what_is_taken_back<'a>(&mut self, parts: impl Iterator<Item = (TransferId, &'a Transfer)>) {
        if self.behaviour() < Behaviour::FIFTH.get() {
            return;
        }
        let is_own = |asked: &Transfer| !asked.flags.contains(TransferFlags::PENDING);
        let steps = parts.filter(|(_, asked)| is_own(asked)).filter_map(|(id, asked)| {
            // Its id tells, whatever marks it bears on its way.
            Some((id, PaymentStep::TakesBack(takes_back(asked)?)))
        });
        let steps: BTreeMap<TransferId, PaymentStep> = steps.collect();
        if !steps.is_empty() {
            self.shard.takes_steps(steps);
        }
    }

    /// The same, where some of them pay what is due of a claim.
    fn post_due(
        &mut self,
        proposal: u64,
        events: &[Transfer],
        due: BTreeSet<TransferId>,
    ) -> io::Result<Vec<Outcome<Status>>> {
        if due.is_empty() {
            return self.post_transfers(proposal, events);
        }
        self.shard.pays_what_is_due(due);
        let outcomes = self.post_transfers(proposal, events);
        self.shard.pays_what_is_due(BTreeSet::new());
        outcomes
    }

    /// Ends reservations under ids that follow from a payment's. A client may have taken such an id, as any is free to him: then the end
    /// takes a further one, which follows from that in the same way. For what was under way already, that is all that can be done: the
    /// other shard has its part.
    fn post_ends(
        &mut self,
        proposal: u64,
        step: Step,
        mut ends: Vec<Transfer>,
    ) -> io::Result<Vec<Outcome<Status>>> {
        let mut outcomes = self.post_transfers(proposal, &ends)?;
        loop {
            let pendings = self.shard.book().pendings();
            let is_taken = |(end, outcome): (&Transfer, &Outcome<Status>)| {
                outcome.status.tells_of_the_id() && pendings.get(end.pending_id).is_some()
            };
            let taken: Vec<bool> = ends.iter().zip(&outcomes).map(is_taken).collect();
            let mut again: Vec<Transfer> = Vec::new();
            for (end, _) in ends.iter_mut().zip(&taken).filter(|(_, is_taken)| **is_taken) {
                end.id = step_id(end.id, step);
                again.push(*end);
            }
            if again.is_empty() {
                return Ok(outcomes);
            }
            let mut later = self.post_transfers(proposal, &again)?.into_iter();
            for (outcome, _) in outcomes.iter_mut().zip(&taken).filter(|(_, is_taken)| **is_taken) {
                *outcome = later.next().ok_or_else(|| broken("each end has an outcome"))?;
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
    fn no_reservation(&self, hidden: TransferId) -> TransferId {
        let is_known = self.shard.book().behaviour() >= Behaviour::FIFTH;
        if is_known { NO_TRANSFER } else { step_id(hidden, Step::Settle) }
    }

    fn find(&self, id: TransferId) -> io::Result<Option<Transfer>> {
        self.shard.find_record(id).map_err(io::Error::other)
    }

    /// Whether a reservation is the payee's half of one between shards: its end is decided on the payer's, and no client's to give.
    fn is_leg(&self, reservation: TransferId) -> bool {
        let open = self.shard.book().pendings().get(reservation);
        self.behaviour() >= Behaviour::FIFTH.get()
            && open.is_some_and(|open| is_clearing(open.transfer.debit_account_id))
    }

    /// Whether a client's command would end such a half.
    fn ends_a_leg(&self, number: u16, body: &[u8]) -> io::Result<bool> {
        if self.shard.book().pendings().is_empty() {
            return Ok(false);
        }
        if number == kind::END_CHAINS {
            let ends: &[ChainEnd] = orders::read(body).map_err(broken)?;
            return Ok(ends.iter().any(|end| self.is_leg(end.pending_id)));
        }
        let events: &[Transfer] = orders::read(body).map_err(broken)?;
        Ok(events.iter().any(|event| event.flags.intersects(ENDS) && self.is_leg(event.pending_id)))
    }

    fn may_end_a_crossing(&self, body: &[u8]) -> io::Result<bool> {
        if self.crossings.is_empty() && self.slot_ownership.is_none() {
            return self.ends_a_leg(kind::CREATE_TRANSFERS, body);
        }
        let events: &[Transfer] = orders::read(body).map_err(broken)?;
        Ok(events.iter().any(|event| event.flags.intersects(ENDS)))
    }

    /// Opens what is missing of the clearing accounts to or from other shards.
    fn open_clearing(&mut self, proposal: u64, ids: &ClearingAccounts) -> io::Result<()> {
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
            self.post(proposal, &Command::CreateAccounts(&missing))?;
        }
        Ok(())
    }
}

/// The clearing accounts that a command needs, by rising id. They are few, and mostly the one just seen.
#[derive(Default)]
struct ClearingAccounts(Vec<(AccountId, LedgerCode)>);

impl ClearingAccounts {
    fn add(&mut self, id: AccountId, ledger: LedgerCode) {
        if let Err(place) = self.0.binary_search(&(id, ledger)) {
            self.0.insert(place, (id, ledger));
        }
    }
}
