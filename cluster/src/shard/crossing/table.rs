//! The crossings that are open on their source shard: part of the shard's replicated state.

use crate::shard::crossing::askers::AskerNames;
use fen_book::slots::{SlotIndex, hash_of};
use fen_book::{Amount, Book, LedgerCode, Stamp, Transfer, TransferFlags, TransferId};
use fen_ledger::Total;
use fen_store::checkpoint::PAGE_BYTES;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hint::black_box;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Crossings that may be open on one shard, reserved ones included. A checkpoint copies all of them at once: 10 MiB.
pub const OPEN_MAX: usize = 65_536;

/// The number of the table in a checkpoint.
pub const TABLE: u16 = 256;

/// So many places of crossings that wait no more are kept at least.
const DUE_SPARE: usize = 1_024;

const PAGE_HEAD_BYTES: usize = 16;
const PER_PAGE: usize = (PAGE_BYTES - PAGE_HEAD_BYTES) / size_of::<Crossing>();

/// Which step comes next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Stage {
    /// The target has to decide.
    Out = 1,
    /// Both sides hold a reservation; the client or time ends it.
    Reserved = 2,
    /// The source has posted; the leg has to be posted.
    Posting = 3,
    /// The source has released; the leg has to be voided.
    Voiding = 4,
}

/// One open crossing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct Crossing {
    /// What was asked for, with the amount that is reserved and the stamp of the reservation. A payment that has one record on each side
    /// bears [`TransferFlags::TO_ELSEWHERE`].
    pub asked: Transfer,
    /// While posting: how much. While such a payment is out: the number of [who asked](AskerNames) for it.
    pub posted: Amount,
    /// When a reservation lapses; zero is never.
    pub expires_at: u64,
    /// The payee's shard when it was asked for: the clearing account is that of this pair.
    pub target: u32,
    stage: u8,
    reserved: u8,
    /// The payer's shard then, where it is not the one that has this.
    source: [u8; 2],
}

const _: () = assert!(size_of::<Crossing>() == 160);

impl Crossing {
    /// A transfer that has just been reserved on its source.
    pub fn out(asked: Transfer, target: u32) -> Self {
        let lapses =
            if asked.timeout.is_zero() { None } else { asked.timestamp.checked_after(asked.timeout) };
        let expires_at = lapses.map_or(0, fen_book::Stamp::get);
        let stage = Stage::Out as u8;
        Self { asked, posted: Amount::ZERO, expires_at, target, stage, reserved: 0, source: [0; 2] }
    }

    /// The same, begun on that shard.
    #[must_use]
    pub fn of(self, source: u32) -> Self {
        let source = u16::try_from(source).expect("a shard's number has twelve bits");
        Self { source: source.to_le_bytes(), ..self }
    }

    /// The payer's shard when it began, told by the one that has it.
    pub fn source(&self, here: u32) -> u32 {
        let source = u32::from(u16::from_le_bytes(self.source));
        if source == 0 { here } else { source }
    }

    /// The same, reserved on both sides at that moment.
    #[must_use]
    pub fn reserved_at(self, timestamp: Stamp) -> Self {
        let source = self.source;
        let reserved = Self::out(Transfer { timestamp, ..self.asked }, self.target);
        Self { stage: Stage::Reserved as u8, source, ..reserved }
    }

    /// Which step comes next.
    pub fn stage(&self) -> Stage {
        match self.stage {
            1 => Stage::Out,
            2 => Stage::Reserved,
            3 => Stage::Posting,
            _voiding => Stage::Voiding,
        }
    }

    /// A payment that has one record on each side, asked for by the one with this number.
    pub fn sent(asked: Transfer, target: u32, asker: u32) -> Self {
        let asked = Transfer { flags: asked.flags.with(TransferFlags::TO_ELSEWHERE), ..asked };
        Self { posted: Amount::new(u128::from(asker)), ..Self::out(asked, target) }
    }

    /// Whether it is one.
    pub fn has_one_record(&self) -> bool {
        self.asked.flags.contains(TransferFlags::TO_ELSEWHERE)
    }

    /// The number of who asked for it, if it is one.
    pub fn asker(&self) -> u32 {
        u32::try_from(self.posted.get()).unwrap_or_default()
    }

    /// Whether both sides only reserve.
    pub fn is_reservation(&self) -> bool {
        self.asked.flags.contains(TransferFlags::PENDING)
    }
}

struct CrossingRow {
    crossing: Crossing,
    /// Its place among those that wait for a step; not part of the state. Zero where it waits for none.
    turn: u64,
}

/// See the module.
#[derive(Default)]
pub struct Crossings {
    rows: Vec<Option<CrossingRow>>,
    index: SlotIndex,
    free: Vec<u32>,
    lapsing: BTreeSet<(u64, TransferId)>,
    /// Those that wait for a step, by rising turn, each with its row; some of them have gone on since.
    due: VecDeque<(u64, u32)>,
    /// How many of them still wait.
    due_len: usize,
    turns: u64,
    askers: AskerNames,
}

fn place_of(at: u32) -> usize {
    usize::try_from(at).unwrap_or(usize::MAX)
}

impl Crossings {
    /// How many are open.
    pub fn len(&self) -> usize {
        self.index.len()
    }

    /// Whether none is open.
    pub fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// How often a crossing has come to wait for a step since the machine was started.
    pub fn turns(&self) -> u64 {
        self.turns
    }

    /// Who asked for them.
    pub fn askers(&self) -> &AskerNames {
        &self.askers
    }

    /// Takes them back in, as a checkpoint keeps them.
    pub fn restore_askers(&mut self, names: Vec<String>) {
        self.askers = AskerNames::restore(names);
    }

    /// The same, to be changed.
    pub fn askers_mut(&mut self) -> &mut AskerNames {
        &mut self.askers
    }

    /// All of them, in order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &Crossing> {
        let mut all: Vec<&Crossing> = self.rows.iter().flatten().map(|row| &row.crossing).collect();
        all.sort_unstable_by_key(|crossing| crossing.asked.id);
        all.into_iter()
    }

    /// What is on its way, or reserved for it, by ledger.
    pub fn in_flight(&self) -> BTreeMap<LedgerCode, Total> {
        let mut sums: BTreeMap<LedgerCode, Total> = BTreeMap::new();
        for row in self.rows.iter().flatten() {
            sums.entry(row.crossing.asked.ledger).or_default().add(row.crossing.asked.amount);
        }
        sums
    }

    fn find(&self, id: TransferId) -> Option<u32> {
        let is_it = |at| self.row(at).is_some_and(|row| row.crossing.asked.id == id);
        self.index.find(hash_of(id.get()), is_it)
    }

    fn row(&self, at: u32) -> Option<&CrossingRow> {
        self.rows.get(place_of(at))?.as_ref()
    }

    /// The open crossing of a transfer.
    pub fn get(&self, id: TransferId) -> Option<&Crossing> {
        self.row(self.find(id)?).map(|row| &row.crossing)
    }

    /// Those that wait for a step and came after `turn`, oldest first, with their turns.
    pub fn due_after(&self, turn: u64) -> impl Iterator<Item = (u64, &Crossing)> {
        let first = self.due.partition_point(|(of, _)| *of <= turn);
        self.due.range(first..).filter_map(|(turn, at)| {
            let row = self.row(*at).filter(|row| row.turn == *turn)?;
            Some((*turn, &row.crossing))
        })
    }

    /// How many wait for a step.
    pub fn due_len(&self) -> usize {
        self.due_len
    }

    /// Brings near what is known of a few payments, so that finding one does not wait for the memory of the one before.
    pub fn look_ahead(&self, ids: &(impl Iterator<Item = TransferId> + Clone)) {
        let hashes = || ids.clone().map(|id| hash_of(id.get()));
        black_box(hashes().fold(0, |seen, hash| seen ^ self.index.peek(hash)));
        let rows = hashes().filter_map(|hash| self.row(self.index.candidate(hash)?));
        black_box(rows.fold(0, |seen, row| seen ^ row.turn ^ row.crossing.expires_at));
    }

    /// Opens a crossing.
    pub fn insert(&mut self, crossing: Crossing) {
        let id = crossing.asked.id;
        assert!(self.find(id).is_none(), "a crossing is opened once");
        let at = self.free.pop().unwrap_or_else(|| {
            self.rows.push(None);
            u32::try_from(self.rows.len() - 1).expect("a shard has fewer than 2^32 open crossings")
        });
        self.rows[place_of(at)] = Some(CrossingRow { crossing, turn: 0 });
        self.index.insert(hash_of(id.get()), at);
        self.place(at);
    }

    /// Moves a crossing on.
    pub fn advance(&mut self, id: TransferId, stage: Stage, posted: Amount) {
        let at = self.find(id).expect("an open crossing is moved on");
        let row = self.rows[place_of(at)].as_mut().expect("what is indexed has a row");
        (row.crossing.stage, row.crossing.posted) = (stage as u8, posted);
        self.place(at);
    }

    /// Forgets a crossing.
    pub fn remove(&mut self, id: TransferId) {
        let Some(at) = self.find(id) else { return };
        self.index.remove(hash_of(id.get()), at);
        self.free.push(at);
        let Some(row) = self.rows[place_of(at)].take() else { return };
        self.due_len -= usize::from(row.turn != 0);
        if row.crossing.expires_at != 0 {
            self.lapsing.remove(&(row.crossing.expires_at, id));
        }
        if self.is_empty() {
            self.due.clear();
        }
    }

    /// Keeps those that `keep` gives back, as it gives them; answers the ids of the others.
    pub fn retain(&mut self, keep: impl Fn(&Crossing) -> Option<Crossing>) -> Vec<TransferId> {
        let mut others = Vec::new();
        let mut kept = Vec::new();
        for crossing in self.iter() {
            match keep(crossing) {
                Some(crossing) => kept.push(crossing),
                None => others.push(crossing.asked.id),
            }
        }
        let askers = std::mem::take(&mut self.askers);
        *self = Self { turns: self.turns, askers, ..Self::default() };
        for crossing in kept {
            self.insert(crossing);
        }
        others
    }

    /// Puts a crossing where its stage wants it.
    fn place(&mut self, at: u32) {
        let row = self.rows[place_of(at)].as_mut().expect("an open crossing has a row");
        self.due_len -= usize::from(row.turn != 0);
        row.turn = 0;
        let lapse = (row.crossing.expires_at, row.crossing.asked.id);
        match row.crossing.stage() {
            Stage::Reserved => {
                if lapse.0 != 0 {
                    self.lapsing.insert(lapse);
                }
            }
            Stage::Out | Stage::Posting | Stage::Voiding => {
                self.turns += 1;
                row.turn = self.turns;
                self.due.push_back((self.turns, at));
                self.due_len += 1;
                if lapse.0 != 0 {
                    self.lapsing.remove(&lapse);
                }
            }
        }
        // One that waits for long does not keep the places of all that came and went behind it.
        if self.due.len() > 2 * self.due_len + DUE_SPARE {
            let rows = &self.rows;
            let waits =
                |(turn, at): &(u64, u32)| rows[place_of(*at)].as_ref().is_some_and(|row| row.turn == *turn);
            self.due.retain(waits);
        }
    }

    /// After a command: where nothing is open, nobody has asked for anything.
    pub fn tidy(&mut self) {
        if self.is_empty() {
            self.askers.clear();
        }
    }

    /// The reservations that the book has let lapse, and that are still open here. One whose payer is about to be another
    /// shard's stays open past its time.
    pub fn lapsed(&self, book: &Book) -> impl Iterator<Item = TransferId> {
        let due = self.lapsing.range(..=(book.clock().get(), TransferId::MAX));
        due.map(|(_, id)| *id).filter(|id| book.pendings().get(*id).is_none())
    }

    /// From now on the legs of those have to be voided.
    pub fn note_lapses(&mut self, book: &Book) {
        if self.lapsing.is_empty() {
            return;
        }
        for id in self.lapsed(book).collect::<Vec<_>>() {
            self.advance(id, Stage::Voiding, Amount::ZERO);
        }
    }

    /// The table as pages of a checkpoint.
    pub fn pages(&self) -> Vec<Vec<u8>> {
        let all: Vec<Crossing> = self.iter().copied().collect();
        let page = |some: &[Crossing]| {
            let mut bytes = Vec::with_capacity(PAGE_BYTES);
            bytes.extend_from_slice(&(some.len() as u64).to_le_bytes());
            bytes.resize(PAGE_HEAD_BYTES, 0);
            bytes.extend_from_slice(some.as_bytes());
            bytes.resize(PAGE_BYTES, 0);
            bytes
        };
        all.chunks(PER_PAGE).map(page).collect()
    }

    /// Takes a page back in; in words, why it cannot be one.
    pub fn restore(&mut self, page: &[u8]) -> Result<(), String> {
        let broken = || "a page of open crossings does not hold what it says".to_owned();
        let (count, _) = page.split_first_chunk::<8>().ok_or_else(broken)?;
        let count = usize::try_from(u64::from_le_bytes(*count)).unwrap_or(usize::MAX);
        if page.len() != PAGE_BYTES || count > PER_PAGE {
            return Err(broken());
        }
        for record in page[PAGE_HEAD_BYTES..].chunks_exact(size_of::<Crossing>()).take(count) {
            let crossing = Crossing::read_from_bytes(record).map_err(|_| broken())?;
            if !(1..=4).contains(&crossing.stage) || self.find(crossing.asked.id).is_some() {
                return Err(broken());
            }
            self.insert(crossing);
        }
        Ok(())
    }
}
