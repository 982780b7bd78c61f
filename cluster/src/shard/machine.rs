//! The state machine of a shard: the book, replicated.
//!
//! **Stamps.** The leader proposes its clock with each entry batch; the book takes the proposal only if it is ahead of
//! its own clock by enough, and goes on from its own clock otherwise. So stamps rise along the log whatever leaders'
//! clocks say, and every replica stamps alike.
//!
//! **A command that fails an assertion** ends the machine: what it left half changed is not read again. See `passed_over.rs`.
//!
//! Sealing and checkpoints are written by workers beside the machine (`machine/sealer.rs`, `machine/checkpoint_writer.rs`). On a full
//! disk they wait for room, and reads go on.

mod checkpoint_writer;
pub(crate) mod followed;
mod sealer;
#[cfg(test)]
pub(crate) mod tests;

use crate::entry_batch::{self, PackedCommand};
use crate::environment::Witness;
use crate::log_time::LogTime;
use crate::shard::books::{Pace, ShardBooks};
use crate::shard::crossing::outcome_board::OutcomeBoard;
use crate::shard::crossing::table::{self, Crossings};
use crate::shard::passed_over::{FailedCommand, ShardFailures, item_of};
use crate::shard::shard_folder::{Damage, ShardFolder};
use crate::shard::slot_ownership::{self, OwnershipPages};
use crate::shard::snapshot::{ClearingSlots, Snapshot, Sought, Stage, install};
use bytes::{Bytes, BytesMut};
use checkpoint_writer::{CheckpointStep, CheckpointWriter};
use fen_api::wire::PictureCut;
use fen_ledger::Fault;
use fen_ledger::shard::{CheckpointHeader, Repairer, Shard};
use fen_net::BEHAVIOUR_FIRST;
use fen_raft::{
    Audience, Checkpoint, EntryBatch, Executor, LogPlace, MachineAnswer, Mark, StateMachine, StateSnapshot,
};
use fen_store::checkpoint::{Generation, PAGE_BYTES, PageId, PageStore};
use fen_store::disk_space::DiskSpace;
use fen_store::journal::Journal;
use fen_store::wal::SegmentNumber;
use sealer::Sealer;
use std::any::Any;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::watch;
use zerocopy::{FromBytes, IntoBytes};

/// The table of a checkpoint whose one page begins with the time that was proposed to the shard last, the latest log time, and where the
/// shard is in a log that it follows; from the second behaviour on.
const TIME_TABLE: u16 = 258;
pub(crate) const TIME_PAGE: PageId = PageId { table: TIME_TABLE, page: 0 };

/// The table of a checkpoint that has the grants at its place of the log; from the third behaviour on.
const GRANTS_TABLE: u16 = 259;

/// The table of a checkpoint that names who asked for the payments to other shards that are open; from the fifth behaviour on.
const ASKERS_TABLE: u16 = 260;

/// Where a shard's books lie among a node's data.
pub(crate) fn folder_of(group: u32) -> PathBuf {
    PathBuf::from("shards").join(group.to_string())
}

/// Looks at a shard once, on the machine's thread.
type MachineLook = Box<dyn FnOnce(&ShardMachine) + Send>;

/// See the module.
pub struct ShardMachine {
    executor: Executor,
    number: u32,
    /// The newest behaviour that this binary knows.
    knows: u16,
    vault: ShardFolder,
    books: ShardBooks,
    board: Arc<OutcomeBoard>,
    sealer: Sealer,
    checkpoint_writer: CheckpointWriter,
    /// The room that its workers wait for; closed with the machine.
    room: DiskSpace,
    /// The checkpoint in force, and its mark.
    standing: Arc<Generation>,
    mark: Mark,
    /// What the checkpoint in force has of money between shards, and the one that is being written.
    cuts: [Arc<PictureCut>; 2],
    clearing: ClearingSlots,
    /// The checkpoint that a backup waits for.
    sought: Option<Sought>,
    /// The last entry that was applied, and who wants to look behind which one.
    last: u64,
    looks: Vec<(u64, MachineLook)>,
    /// The log's bytes lie anywhere; the book wants records where the processor likes them.
    aligned: Vec<u128>,
    /// When the next pending transfer lapses; read by the proposer, which lets time pass.
    next_expiry: Arc<AtomicU64>,
    witness: Option<Arc<dyn Witness>>,
    repairer: Option<Repairer>,
    /// Commands that failed, here or elsewhere.
    failures: ShardFailures,
    /// Whether a command has failed here: the books are not what any log says.
    is_broken: bool,
    /// The latest log time of an entry that was applied, and all that its node knows.
    latest: u64,
    log_time: LogTime,
    /// The last entry that it has of a log that it follows; none where it serves by itself.
    followed: Option<u64>,
}

impl ShardMachine {
    /// The shard as its last checkpoint has it, or an empty one, for a binary that `knows` so much; `room` is that of the
    /// node's disk.
    pub fn open(
        number: u32,
        knows: u16,
        executor: Executor,
        vault: ShardFolder,
        room: &DiskSpace,
    ) -> io::Result<Self> {
        let journal = Arc::new(vault.journal()?);
        Self::open_on(number, knows, executor, (vault, journal), room)
    }

    fn open_on(
        number: u32,
        knows: u16,
        executor: Executor,
        (vault, journal): (ShardFolder, Arc<Journal>),
        room: &DiskSpace,
    ) -> io::Result<Self> {
        let mut store = vault.store()?;
        let books = read_books(number, knows, &store, &journal)?;
        let mark = read_mark(store.header())?;
        let standing = store.current();
        let (latest, followed) = followed::read_times(&standing)?;
        let settled =
            CheckpointHeader::read_from_prefix(store.header()).map_or(0, |(header, _)| header.book.chunk);
        let room = room.beside();
        if !executor.may_wait_aside() {
            room.close();
        }
        let (sealer, sealed) = Sealer::start(&executor, journal.clone(), settled, room.clone())?;
        let checkpoint_writer = CheckpointWriter::start(&executor, store, journal, sealed, room.clone())?;
        let (board, next_expiry, aligned) = Default::default();
        let mut clearing = ClearingSlots::default();
        clearing.update(&books);
        let cut = Arc::new(clearing.cut(&books));
        let machine = Self {
            executor,
            number,
            knows,
            vault,
            books,
            board,
            sealer,
            checkpoint_writer,
            room,
            standing,
            last: mark.place.map_or(0, |place| place.index),
            looks: Vec::new(),
            mark,
            cuts: [cut.clone(), cut],
            clearing,
            sought: None,
            aligned,
            next_expiry,
            witness: None,
            repairer: None,
            failures: ShardFailures::default(),
            is_broken: false,
            latest,
            log_time: LogTime::default(),
            followed,
        };
        machine.publish();
        Ok(machine)
    }

    /// The same, with somebody who looks on.
    #[must_use]
    pub fn before(mut self, witness: Option<Arc<dyn Witness>>) -> Self {
        let copied = self.books.slot_ownership().filter(|slot_ownership| slot_ownership.shard != self.number);
        // An early copy has no place in a log: another one will take its place.
        if let (Some(witness), Some(slot_ownership), Some(_)) = (&witness, copied, self.mark.place) {
            witness.copies(self.number, slot_ownership.shard, self.books.shard().applied().get());
        }
        self.witness = witness;
        self
    }

    /// The same, on a node that knows of log times.
    #[must_use]
    pub(crate) fn timed_by(mut self, log_time: LogTime) -> Self {
        log_time.meet(self.latest);
        self.log_time = log_time;
        self
    }

    /// The same, on a node that knows at which commands this shard's members fail.
    #[must_use]
    pub(crate) fn failing_into(mut self, failures: ShardFailures) -> Self {
        failures.begin_again();
        self.failures = failures;
        self
    }

    /// The same, with somebody who repairs history that a command needs.
    #[must_use]
    pub fn repaired_by(mut self, repairer: Option<Repairer>) -> Self {
        self.books.shard_mut().set_repairer(repairer.clone());
        self.repairer = repairer;
        self
    }

    /// When the next pending transfer lapses, kept true.
    pub fn next_expiry(&self) -> Arc<AtomicU64> {
        self.next_expiry.clone()
    }

    /// Where it is told what waits for a step between shards, and what became of it.
    pub fn board(&self) -> Arc<OutcomeBoard> {
        self.board.clone()
    }

    /// The shard, to be read.
    pub fn shard(&self) -> &Shard {
        self.books.shard()
    }

    /// The shard with what is on its way to others, to be read.
    pub fn books(&self) -> &ShardBooks {
        &self.books
    }

    fn publish(&self) {
        // Where a log is followed, its entries say when something lapses.
        let next = self.books.next_expiry().filter(|_| self.followed.is_none());
        self.next_expiry.store(next.unwrap_or(u64::MAX), Ordering::Relaxed);
        self.board.publish(self.books.crossings());
    }

    fn command(&mut self, stamp: u64, command: &PackedCommand) -> io::Result<Bytes> {
        let bytes = command.body.len();
        let words = bytes.div_ceil(size_of::<u128>());
        if self.aligned.len() < words {
            self.aligned.resize(words, 0);
        }
        let body = &mut self.aligned.as_mut_bytes()[..bytes];
        body.copy_from_slice(&command.body);
        let answer = self.books.apply(stamp, command.kind, body)?;
        for chunk in self.books.shard_mut().take_full_chunks() {
            self.sealer.seal(chunk)?;
        }
        self.let_go_of_sealed()?;
        Ok(answer)
    }

    /// Applies an entry's commands, and says at which it is.
    fn commands(
        &mut self,
        (entry, stamp): (u64, u64),
        commands: &[PackedCommand],
        audience: Audience,
        at: &mut u32,
    ) -> io::Result<BytesMut> {
        let mut packed = BytesMut::new();
        for (number, command) in (0..).zip(commands) {
            *at = number;
            #[cfg(feature = "planted")]
            if audience != Audience::Client && planted_forgets(command, self.shard()) {
                continue;
            }
            let listed = self.failures.of(entry, number);
            for item in listed.iter().filter_map(item_of) {
                self.books.shard_mut().set_aside_in_day_end(item);
            }
            let is_passed_over = listed.iter().any(|listed| listed.set_aside.is_none());
            let answer = if is_passed_over { Bytes::new() } else { self.command(stamp, command)? };
            if audience == Audience::Client {
                entry_batch::add_answer(&mut packed, &answer);
            }
        }
        Ok(packed)
    }

    /// After a command has failed an assertion.
    fn fail(
        &mut self,
        entry: u64,
        commands: &[PackedCommand],
        at: u32,
        panic: &(dyn Any + Send),
    ) -> io::Error {
        self.is_broken = true;
        let reason = panic.downcast_ref::<&str>().copied();
        let reason = reason.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
        let reason = reason.unwrap_or("no words were left");
        if let Some(command) = usize::try_from(at).ok().and_then(|at| commands.get(at)) {
            let book = self.books.shard().book();
            self.failures.fail(FailedCommand::new(entry, at, command, book, reason));
        }
        io::Error::other(format!(
            "shard {}: entry {entry} of its log fails an assertion: {reason}",
            self.number
        ))
    }

    fn let_go_of_sealed(&mut self) -> io::Result<()> {
        while let Some(number) = self.sealer.sealed_now()? {
            self.books.shard_mut().chunk_is_sealed(number);
        }
        Ok(())
    }

    /// Lets somebody look at the books as they are behind an entry, before the next one is applied; `false` where that is
    /// over. All members see the same then.
    pub(crate) fn look_behind(&mut self, index: u64, look: MachineLook) -> bool {
        let is_to_come = index >= self.last;
        if is_to_come {
            self.looks.push((index, look));
        }
        is_to_come
    }

    /// What the books have of money between shards.
    pub(crate) fn cut(&mut self) -> PictureCut {
        self.clearing.update(&self.books);
        self.clearing.cut(&self.books)
    }

    /// For a backup: asks for the next checkpoint that holds the log up to `from`, or the one in force.
    pub(crate) fn seek(&mut self, from: u64) -> io::Result<watch::Receiver<Stage>> {
        let (mut sought, stage) = Sought::new(from);
        if self.standing.number() > 0 {
            sought.begins(self.mark.place);
        }
        if sought.is(self.mark.place) {
            sought.finish(self.snapshot()?, self.cuts[0].clone());
        } else {
            self.sought = Some(sought);
        }
        Ok(stage)
    }

    /// The checkpoint in force, with the segments that it stands on.
    fn snapshot(&self) -> io::Result<Snapshot> {
        let journal = self.books.shard().journal().clone();
        let header = CheckpointHeader::read_from_prefix(self.standing.header());
        let (header, _mark) = header.map_err(|_| io::Error::other("the checkpoint's header is too short"))?;
        let disk = self.vault.disk().clone();
        Ok(Snapshot::new(self.standing.clone(), journal, header.book.chunk, disk))
    }

    fn state_snapshot_of_checkpoint(&self) -> io::Result<StateSnapshot> {
        Ok(StateSnapshot { mark: self.mark.clone(), content: Arc::new(self.snapshot()?) })
    }
}

impl Drop for ShardMachine {
    fn drop(&mut self) {
        self.room.close();
    }
}

/// The books as a checkpoint has them.
pub(crate) fn read_books(
    number: u32,
    knows: u16,
    store: &PageStore,
    journal: &Arc<Journal>,
) -> io::Result<ShardBooks> {
    let mut crossings = Crossings::default();
    let (mut deeds, mut grants, mut askers): (OwnershipPages, OwnershipPages, OwnershipPages) =
        Default::default();
    let mut pace = Pace::default();
    let mut others = |page: PageId, bytes: &[u8]| match page.table {
        table::TABLE => crossings.restore(bytes),
        slot_ownership::TABLE => deeds.take(bytes),
        GRANTS_TABLE => grants.take(bytes),
        ASKERS_TABLE => askers.take(bytes),
        TIME_TABLE => {
            pace.proposed = bytes.first_chunk().map_or(0, |word| u64::from_le_bytes(*word));
            Ok(())
        }
        unknown => Err(format!("table {unknown} is unknown to this release")),
    };
    let restored = Shard::restore_beside(store, journal.clone(), &mut others);
    let shard = restored.map_err(|fault| {
        if matches!(fault, Fault::Damaged(_)) { Damage::error(fault) } else { io::Error::other(fault) }
    })?;
    let slot_ownership = deeds.read("whom the shard serves").map_err(io::Error::other)?;
    let grants = grants.read("who may do what").map_err(io::Error::other)?;
    let askers = askers.read("who asked for payments").map_err(io::Error::other)?;
    crossings.restore_askers(askers.unwrap_or_default());
    let behaviour = shard.book().behaviour().get();
    Ok(ShardBooks::new(number, shard, crossings, slot_ownership)
        .behaving(behaviour, knows)?
        .paced(pace)
        .granting(grants.unwrap_or_default()))
}

/// The latest log time in a checkpoint's [`TIME_PAGE`].
pub(crate) fn log_time_in(page: &[u8]) -> u64 {
    page.get(8..).and_then(<[u8]>::first_chunk).map_or(0, |time| u64::from_le_bytes(*time))
}

/// The mark follows the book's header in a checkpoint: 1 byte whether there is a place, term, index, membership.
fn write_mark(bytes: &mut Vec<u8>, mark: &Mark) {
    bytes.push(u8::from(mark.place.is_some()));
    let place = mark.place.unwrap_or_default();
    #[cfg(feature = "planted")]
    let place = if fen_raft::planted::is_here(fen_raft::planted::Bug::AppliedTwice) {
        LogPlace { index: place.index.saturating_sub(1), ..place }
    } else {
        place
    };
    bytes.extend_from_slice(&place.term.to_le_bytes());
    bytes.extend_from_slice(&place.index.to_le_bytes());
    bytes.extend_from_slice(&mark.membership);
}

/// Puts another mark in the place of a checkpoint's.
pub(crate) fn set_mark(header: &mut Vec<u8>, mark: &Mark) -> io::Result<()> {
    if header.len() < size_of::<CheckpointHeader>() {
        return Err(io::Error::other("the checkpoint's header is too short"));
    }
    header.truncate(size_of::<CheckpointHeader>());
    write_mark(header, mark);
    Ok(())
}

/// The mark in a checkpoint's header.
pub(crate) fn read_mark(header: &[u8]) -> io::Result<Mark> {
    if header.is_empty() {
        return Ok(Mark::default());
    }
    let short = || io::Error::other("the checkpoint says nothing of the log");
    let rest = header.get(size_of::<CheckpointHeader>()..).ok_or_else(short)?;
    let (present, rest) = rest.split_first().ok_or_else(short)?;
    let (term, rest) = rest.split_first_chunk::<8>().ok_or_else(short)?;
    let (index, membership) = rest.split_first_chunk::<8>().ok_or_else(short)?;
    let place = LogPlace { term: u64::from_le_bytes(*term), index: u64::from_le_bytes(*index) };
    Ok(Mark { place: (*present == 1).then_some(place), membership: Bytes::copy_from_slice(membership) })
}

/// Whether a planted bug passes over this command: one payment that the payer cannot make.
#[cfg(feature = "planted")]
fn planted_forgets(command: &PackedCommand, shard: &Shard) -> bool {
    use crate::shard::kind;
    use fen_book::{AccountFlags, Transfer, TransferFlags};
    use fen_raft::planted::{Bug, is_here};
    let Ok(asked) = Transfer::read_from_bytes(&command.body) else { return false };
    let payer = shard.book().account(asked.debit_account_id);
    let has_too_little = payer.is_some_and(|payer| {
        let gone = payer.debits_posted.get().saturating_add(payer.debits_pending.get());
        let gone = gone.saturating_add(asked.amount.get());
        payer.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
            && gone > payer.credits_posted.get()
    });
    let is_payment = command.kind == kind::CREATE_TRANSFERS && asked.flags == TransferFlags::NONE;
    is_here(Bug::ForgottenRefusal) && is_payment && has_too_little
}

impl StateMachine for ShardMachine {
    fn mark(&self) -> Mark {
        self.mark.clone()
    }

    fn apply(
        &mut self,
        place: LogPlace,
        entry_batch: &EntryBatch,
        audience: Audience,
    ) -> io::Result<MachineAnswer> {
        if let Some(witness) = &self.witness {
            witness.applies(self.number, place, entry_batch);
        }
        for (_, look) in self.looks.extract_if(.., |(index, _)| *index < place.index).collect::<Vec<_>>() {
            look(self);
        }
        self.last = place.index;
        self.latest = self.latest.max(entry_batch::log_time(&entry_batch.body));
        self.log_time.meet(self.latest);
        if let Some(answer) = self.passes(&entry_batch.body) {
            return Ok(answer);
        }
        let commands = entry_batch::unpack(entry_batch.body.clone()).map_err(io::Error::other)?;
        let mut at = 0;
        let applied = catch_unwind(AssertUnwindSafe(|| {
            self.commands((place.index, entry_batch.stamp), &commands, audience, &mut at)
        }));
        let packed = match applied {
            Ok(applied) => applied?,
            Err(panic) => return Err(self.fail(place.index, &commands, at, &*panic)),
        };
        self.publish();
        self.board.tell(self.books.take_settled());
        Ok(MachineAnswer(packed.freeze()))
    }

    fn take_extra_bytes(&mut self) -> u64 {
        self.books.shard_mut().take_day_end_bytes()
    }

    fn is_sound(&self) -> bool {
        !self.is_broken
    }

    fn checkpoint(&mut self, mark: Mark) -> io::Result<Checkpoint> {
        let (frozen, pages) = self.books.shard_mut().freeze(SegmentNumber::FIRST);
        let paged = |table, pages: Vec<Vec<u8>>| {
            (0..).zip(pages).map(move |(page, bytes)| (PageId { table, page }, bytes))
        };
        let mut beside: Vec<_> = paged(table::TABLE, self.books.crossings().pages()).collect();
        let slot_ownership =
            self.books.slot_ownership().map(slot_ownership::SlotOwnership::pages).unwrap_or_default();
        beside.extend(paged(slot_ownership::TABLE, slot_ownership));
        if !self.books.grants().is_empty() {
            let grants = serde_json::to_vec(self.books.grants()).map_err(io::Error::other)?;
            beside.extend(paged(GRANTS_TABLE, slot_ownership::in_pages(&grants)));
        }
        let askers = self.books.crossings().askers().all();
        if !askers.is_empty() {
            let askers = serde_json::to_vec(askers).map_err(io::Error::other)?;
            beside.extend(paged(ASKERS_TABLE, slot_ownership::in_pages(&askers)));
        }
        if self.books.behaviour() > BEHAVIOUR_FIRST {
            let mut page = vec![0; PAGE_BYTES];
            page[..8].copy_from_slice(&self.books.pace().proposed.to_le_bytes());
            page[8..16].copy_from_slice(&self.latest.to_le_bytes());
            followed::set_followed(&mut page, self.followed);
            beside.push((TIME_PAGE, page));
        }
        self.cuts[1] = Arc::new(self.cut());
        let mut header = frozen.as_bytes().to_vec();
        write_mark(&mut header, &mark);
        if let Some(sought) = &mut self.sought {
            sought.begins(mark.place);
        }
        self.checkpoint_writer.begin((&frozen, pages), header, beside, mark)?;
        Ok(Checkpoint::UnderWay)
    }

    fn go_on(&mut self) -> io::Result<Checkpoint> {
        if self.is_broken {
            return Err(io::Error::other("a command has failed, and left the books half changed"));
        }
        // A checkpoint waits for chunks that are being sealed; a fault of that would otherwise not be heard.
        self.let_go_of_sealed()?;
        Ok(match self.checkpoint_writer.go_on(self.books.shard_mut())? {
            CheckpointStep::More => Checkpoint::UnderWay,
            CheckpointStep::Waits => Checkpoint::Waits,
            CheckpointStep::Kept(kept) => {
                self.sealer.settle(kept.chunk);
                (self.mark, self.standing) = (kept.mark, kept.generation);
                self.cuts[0] = self.cuts[1].clone();
                if let Some(sought) = self.sought.take_if(|sought| sought.is(self.mark.place)) {
                    sought.finish(self.snapshot()?, self.cuts[0].clone());
                }
                Checkpoint::Whole(self.state_snapshot_of_checkpoint()?)
            }
        })
    }

    fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>> {
        if self.standing.number() == 0 {
            return Ok(None);
        }
        self.state_snapshot_of_checkpoint().map(Some)
    }

    fn install(&mut self, state_snapshot: StateSnapshot) -> io::Result<()> {
        let is_full = |error: &io::Error| install::is_full(error.kind());
        let journal = self.books.shard().journal().clone();
        let unpacked = self.room.until_room(is_full, || {
            let next = self.vault.successor()?;
            install::unpack(&*state_snapshot.content, &next, &journal, None).map(|()| next)
        });
        let next = unpacked.unwrap_or_else(|| Err(io::ErrorKind::StorageFull.into()))?;
        next.take_over(&self.vault)?;
        let (expiry, board) = (self.next_expiry.clone(), self.board.clone());
        let (witness, repairer, failures) =
            (self.witness.take(), self.repairer.take(), self.failures.clone());
        let books = (next, journal);
        let opened = Self::open_on(self.number, self.knows, self.executor.clone(), books, &self.room)?;
        let opened = opened.before(witness).repaired_by(repairer).timed_by(self.log_time.clone());
        *self = opened.failing_into(failures);
        (self.next_expiry, self.board) = (expiry, board);
        self.publish();
        if self.mark != state_snapshot.mark {
            return Err(io::Error::other("the snapshot is of another place of the log than it says"));
        }
        Ok(())
    }
}
