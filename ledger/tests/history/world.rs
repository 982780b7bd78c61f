//! A test ledger with four sealed chunks and one in memory, and a reference list of all posted transfers.

use fen_ledger::{
    Account, AccountId, Amount, Balances, Code, CreateTransferStatus, Ledger, LedgerCode, Options,
    SystemClock, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_store::disk::{Disk, MemoryDisk};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The bank's cash account, which is in half of the transfers.
pub(crate) const CASH_ACCOUNT: u128 = 1;
pub(crate) const ACCOUNTS: u128 = 400;
/// An account that appears only in the first few transfers and the last one.
pub(crate) const DORMANT_ACCOUNT: u128 = 401;
/// Four sealed chunks and one partial chunk in memory.
pub(crate) const TRANSFERS: u128 = 4 * 65_536 + 9_000;
const BATCH: usize = 8_000;

fn random(seed: &mut u64) -> u64 {
    *seed = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut mixed = *seed;
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// A transfer and its effect on both accounts: the reserved, released and posted amounts.
pub(crate) struct Posting {
    pub(crate) transfer: Transfer,
    pub(crate) balance_changes: [u128; 3],
}

pub(crate) fn posting(id: u128, seed: &mut u64) -> Posting {
    let sample = u128::from(random(seed));
    let is_sleeper = id <= 20 || id == TRANSFERS;
    let debit = if is_sleeper {
        DORMANT_ACCOUNT
    } else if sample.is_multiple_of(2) {
        CASH_ACCOUNT
    } else {
        2 + sample / 2 % (ACCOUNTS - 2)
    };
    let credit = 2 + (debit + 1 + (sample >> 32) % (ACCOUNTS - 4)) % (ACCOUNTS - 2);
    let credit = if credit == debit { CASH_ACCOUNT } else { credit };
    let amount = 1 + (sample >> 48) % 1_000;
    let flags = if id % 10 == 7 { TransferFlags::PENDING } else { TransferFlags::NONE };
    let balance_changes = if id % 10 == 7 { [amount, 0, 0] } else { [0, 0, amount] };
    let transfer = Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(debit),
        credit_account_id: AccountId::new(credit),
        amount: Amount::new(amount),
        ledger: LedgerCode::new(156),
        code: Code::new(1 + u16::try_from(sample % 3).unwrap()),
        flags,
        ..Transfer::default()
    };
    Posting { transfer, balance_changes }
}

/// Builds a partial post or a void of the preceding pending transfer.
fn resolution(id: u128, pending: &Transfer) -> Posting {
    let amount = pending.amount.get();
    let part = amount.div_ceil(2);
    let (flags, posted) = if id % 20 == 8 {
        (TransferFlags::POST_PENDING_TRANSFER, part)
    } else {
        (TransferFlags::VOID_PENDING_TRANSFER, 0)
    };
    let transfer = Transfer {
        id: TransferId::new(id),
        pending_id: pending.id,
        amount: Amount::new(posted),
        flags,
        ..Transfer::default()
    };
    Posting { transfer, balance_changes: [0, amount, posted] }
}

pub(crate) struct HistoryFixture {
    pub(crate) disk: MemoryDisk,
    pub(crate) ledger: Ledger,
    /// The posted transfers as the ledger returns them, each with its effect on balances.
    pub(crate) posted_transfers: Vec<(Transfer, [u128; 3])>,
}

pub(crate) fn open(disk: &MemoryDisk) -> Ledger {
    let shared: Arc<dyn Disk> = Arc::new(disk.clone());
    let options = Options { checkpoint_bytes: 8 << 20, ..Options::default() };
    Ledger::open_on(&shared, Arc::new(SystemClock), &options).unwrap()
}

/// Creates a ledger with accounts but no transfers.
pub(crate) fn fixture_without_transfers() -> HistoryFixture {
    let disk = MemoryDisk::new();
    let ledger = open(&disk);
    let account = |id| Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    ledger.create_accounts(&(1..=DORMANT_ACCOUNT).map(account).collect::<Vec<_>>()).unwrap();
    HistoryFixture { disk, ledger, posted_transfers: Vec::new() }
}

pub(crate) fn world() -> HistoryFixture {
    let mut world = fixture_without_transfers();
    let mut seed = 11;
    let mut all: Vec<Posting> = Vec::new();
    for id in 1..=TRANSFERS {
        let next = match all.last().filter(|last| last.transfer.flags.contains(TransferFlags::PENDING)) {
            Some(pending) => resolution(id, &pending.transfer),
            None => posting(id, &mut seed),
        };
        all.push(next);
    }
    world.post(&all);
    world
}

impl HistoryFixture {
    pub(crate) fn post(&mut self, all: &[Posting]) {
        for batch in all.chunks(BATCH) {
            let transfers: Vec<Transfer> = batch.iter().map(|posting| posting.transfer).collect();
            let outcomes = self.ledger.create_transfers(&transfers).unwrap();
            for (posting, outcome) in batch.iter().zip(outcomes) {
                assert_eq!(outcome.status, CreateTransferStatus::Created, "{:?}", posting.transfer);
                let mut stored = posting.transfer;
                stored.timestamp = outcome.timestamp;
                if let Some((pending, _)) =
                    self.posted_transfers.last().filter(|_| !stored.pending_id.is_zero())
                {
                    let original = *pending;
                    stored.debit_account_id = original.debit_account_id;
                    stored.credit_account_id = original.credit_account_id;
                    stored.ledger = original.ledger;
                    stored.code = original.code;
                    if stored.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
                        stored.amount = original.amount;
                    }
                }
                self.posted_transfers.push((stored, posting.balance_changes));
            }
        }
    }

    /// Closes and reopens the ledger, so that all full chunks are sealed.
    pub(crate) fn reopen(self) -> Self {
        drop(self.ledger);
        let ledger = open(&self.disk);
        Self { ledger, ..self }
    }

    /// Calculates an account's entries from the reference list, oldest first.
    pub(crate) fn entries(&self, id: u128) -> Vec<(u64, Transfer, Balances)> {
        let id = AccountId::new(id);
        let mut balances = Balances::default();
        let mut lines = Vec::new();
        for (number, (transfer, [reserved, released, posted])) in (0u64..).zip(&self.posted_transfers) {
            let (pending, settled) = if transfer.debit_account_id == id {
                (&mut balances.debits_pending, &mut balances.debits_posted)
            } else if transfer.credit_account_id == id {
                (&mut balances.credits_pending, &mut balances.credits_posted)
            } else {
                continue;
            };
            *pending = Amount::new(pending.get() + reserved - released);
            *settled = Amount::new(settled.get() + posted);
            lines.push((number, *transfer, balances));
        }
        lines
    }

    pub(crate) fn timestamp(&self, index: usize) -> Timestamp {
        self.posted_transfers[index].0.timestamp
    }
}

/// Returns the path of a segment's file.
pub(crate) fn segment(disk: &MemoryDisk, number: u32) -> PathBuf {
    let prefix = format!("{number:08}-");
    let names = disk.list(Path::new("journal")).unwrap();
    let is_segment_file = |name: &String| {
        name.starts_with(&prefix) && Path::new(name).extension().is_some_and(|kind| kind == "seg")
    };
    let name = names.into_iter().find(is_segment_file).unwrap();
    Path::new("journal").join(name)
}
