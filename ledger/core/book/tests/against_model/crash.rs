//! Checkpoints and crashes. The book is frozen and its pages are copied a few at a time while commands
//! continue. After a simulated crash, the last complete checkpoint plus the subsequent log must reproduce the
//! book.

use super::pair::SealedChunks;
use fen_book::snapshot::{Header, Restore, Table, TablePage};
use fen_book::{
    Account, AccountOpening, Behaviour, Book, ChainEnd, Command, LimitChange, Reply, Timestamp, Transfer,
};
use std::collections::BTreeMap;

/// An owned copy of a logged command.
pub(crate) enum LoggedCommand {
    CreateAccounts(Vec<Account>),
    CreateTransfers(Vec<Transfer>),
    CreateTransfersWithBalances(Vec<Transfer>),
    OpenAccounts(Vec<AccountOpening>),
    SetLimits(Vec<LimitChange>),
    EndChains(Vec<ChainEnd>),
    Loans(Vec<u8>),
    Batch(Vec<u8>),
    Agreements(Vec<u8>),
    Behave(Behaviour),
    Pulse,
}

impl LoggedCommand {
    fn of(command: &Command<'_>) -> Self {
        match command {
            Command::CreateAccounts(events) => Self::CreateAccounts(events.to_vec()),
            Command::CreateTransfers(events) => Self::CreateTransfers(events.to_vec()),
            Command::CreateTransfersWithBalances(events) => {
                Self::CreateTransfersWithBalances(events.to_vec())
            }
            Command::OpenAccounts(events) => Self::OpenAccounts(events.to_vec()),
            Command::SetLimits(events) => Self::SetLimits(events.to_vec()),
            Command::EndChains(events) => Self::EndChains(events.to_vec()),
            Command::Loans(body) => Self::Loans(body.to_vec()),
            Command::Batch(body) => Self::Batch(body.to_vec()),
            Command::Agreements(body) => Self::Agreements(body.to_vec()),
            Command::Behave(version) => Self::Behave(**version),
            Command::Caller(_) | Command::Unreadable { .. } | Command::Pulse => Self::Pulse,
        }
    }

    fn command(&self) -> Command<'_> {
        match self {
            Self::CreateAccounts(events) => Command::CreateAccounts(events),
            Self::CreateTransfers(events) => Command::CreateTransfers(events),
            Self::CreateTransfersWithBalances(events) => Command::CreateTransfersWithBalances(events),
            Self::OpenAccounts(events) => Command::OpenAccounts(events),
            Self::SetLimits(events) => Command::SetLimits(events),
            Self::EndChains(events) => Command::EndChains(events),
            Self::Loans(body) => Command::Loans(body),
            Self::Batch(body) => Command::Batch(body),
            Self::Agreements(body) => Command::Agreements(body),
            Self::Behave(version) => Command::Behave(version),
            Self::Pulse => Command::Pulse,
        }
    }
}

/// The header and pages of the last complete checkpoint.
#[derive(Default)]
struct Checkpoint {
    header: Header,
    pages: BTreeMap<(u16, u32), Vec<u8>>,
}

/// The part of a checkpoint that has been copied so far.
struct PartialCheckpoint {
    header: Header,
    pages: Vec<TablePage>,
    /// The length of the log when the checkpoint started.
    log_len_at_start: usize,
}

/// The state that survives a crash.
#[derive(Default)]
pub(crate) struct SimulatedDisk {
    checkpoint: Checkpoint,
    checkpoint_in_progress: Option<PartialCheckpoint>,
    /// The commands since the checkpoint started, with their replies.
    log: Vec<(LoggedCommand, Timestamp, Reply)>,
}

impl SimulatedDisk {
    pub(crate) fn append(&mut self, command: &Command<'_>, timestamp: Timestamp, reply: &Reply) {
        self.log.push((LoggedCommand::of(command), timestamp, reply.clone()));
    }

    pub(crate) fn is_writing(&self) -> bool {
        self.checkpoint_in_progress.is_some()
    }

    /// Starts a checkpoint, or copies a few more pages of the one in progress.
    pub(crate) fn advance_checkpoint(&mut self, book: &mut Book, pages_max: usize) {
        let Some(in_progress) = &mut self.checkpoint_in_progress else {
            let frozen = book.freeze();
            let log_len_at_start = self.log.len();
            self.checkpoint_in_progress =
                Some(PartialCheckpoint { header: frozen.header, pages: frozen.pages, log_len_at_start });
            return;
        };
        in_progress.pages.extend(book.take_frozen(pages_max));
        if book.has_frozen() {
            return;
        }
        let finished = self.checkpoint_in_progress.take().expect("a checkpoint was being written");
        self.checkpoint.header = finished.header;
        // Every checkpoint rewrites the open chunk; of the other tables it writes only changed pages.
        let chunk_tables = [Table::Records, Table::Touches, Table::PartPosts].map(Table::number);
        self.checkpoint.pages.retain(|(table, _), _| !chunk_tables.contains(table));
        for page in finished.pages {
            self.checkpoint.pages.insert((page.table.number(), page.page), page.bytes);
        }
        self.log.drain(..finished.log_len_at_start);
    }

    /// Recovers the book from the last complete checkpoint and replays the log, asserting identical replies.
    /// The checkpoint does not know chunks that were sealed after it started; the replay fills them again.
    pub(crate) fn recover(&mut self, sealed: &mut SealedChunks) -> Book {
        self.checkpoint_in_progress = None;
        sealed.truncate(self.checkpoint.header.chunk);
        let mut restore =
            Restore::for_header(&self.checkpoint.header).expect("the checkpoint is from the same release");
        for ((table, page), bytes) in &self.checkpoint.pages {
            restore.add_page_bytes(*table, *page, bytes).expect("a checkpointed page can be restored");
        }
        let mut book = restore.finish().expect("a complete checkpoint can be restored");
        for (logged, timestamp, reply) in &self.log {
            let command = logged.command();
            let replayed = book.apply(&command, *timestamp, &sealed.prefetch(&command));
            assert_eq!(replayed, *reply, "the replay (left) returned a different reply to {command:?}");
        }
        book
    }
}
