//! Generates chunks for tests and benchmarks from a small seeded bank that produces every kind of record.

use super::usize_to_u32;
use fen_book::{
    Account, AccountId, AccountSlot, Amount, CHUNK_RECORDS, Chunk, Code, LedgerCode, NO_SLOT, OpeningBalance,
    PartialPost, TimeoutSeconds, Timestamp, Transfer, TransferFlags, TransferId,
};
use std::collections::{BTreeMap, VecDeque};

/// How transfer ids are chosen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TransferIdOrder {
    Sequential,
    Random,
}

/// A bank that generates consecutive chunks and tracks balances with simple rules.
pub(crate) struct TestChunkGenerator {
    seed: u64,
    id_order: TransferIdOrder,
    accounts: Vec<Account>,
    pendings: VecDeque<Transfer>,
    next_chunk: u32,
    next_id: u128,
    timestamp: u64,
    /// The percentage of records that are not plain transfers.
    non_plain_percent: u64,
}

impl TestChunkGenerator {
    pub(crate) fn new(seed: u64, accounts: u32, id_order: TransferIdOrder, non_plain_percent: u64) -> Self {
        let account = |slot: u32| Account {
            id: AccountId::new(u128::from(slot) + 1_000_001),
            ledger: LedgerCode::new(156),
            ..Account::default()
        };
        Self {
            seed,
            id_order,
            accounts: (0..accounts).map(account).collect(),
            pendings: VecDeque::new(),
            next_chunk: 0,
            next_id: 1 << 80,
            timestamp: 1_700_000_000_000_000_000,
            non_plain_percent,
        }
    }

    /// Advances the splitmix generator.
    pub(crate) fn next_random(&mut self) -> u64 {
        self.seed = self.seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.seed;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn random_below(&mut self, bound: usize) -> usize {
        usize::try_from(self.next_random() % u64::try_from(bound).unwrap()).unwrap()
    }

    pub(crate) fn account(&self, slot: u32) -> &Account {
        &self.accounts[super::u32_to_usize(slot)]
    }

    fn id(&mut self) -> TransferId {
        self.next_id += 1;
        TransferId::new(match self.id_order {
            TransferIdOrder::Sequential => self.next_id,
            TransferIdOrder::Random => u128::from(self.next_random()) << 64 | u128::from(self.next_random()),
        })
    }

    fn next_plain_transfer(&mut self) -> Transfer {
        let debit = self.random_below(self.accounts.len());
        let credit = (debit + 1 + self.random_below(self.accounts.len() - 1)) % self.accounts.len();
        Transfer {
            id: self.id(),
            debit_account_id: self.accounts[debit].id,
            credit_account_id: self.accounts[credit].id,
            amount: Amount::new(u128::from(self.next_random() % 100_000)),
            user_data_64: if self.non_plain_percent == 0 { 0 } else { self.next_random() % 5 },
            ledger: LedgerCode::new(156),
            code: Code::new(u16::try_from(1 + self.next_random() % 4).unwrap()),
            ..Transfer::default()
        }
    }

    fn next_resolution(&mut self, kind: u64) -> Option<(Transfer, Amount)> {
        let pending = self.pendings.pop_front()?;
        let mut record = Transfer {
            id: TransferId::ZERO,
            pending_id: pending.id,
            flags: TransferFlags::EXPIRY,
            timeout: TimeoutSeconds::ZERO,
            ..pending
        };
        if kind < 6 {
            record.id = self.id();
            record.flags = TransferFlags::VOID_PENDING_TRANSFER;
        }
        if kind < 4 {
            record.flags = TransferFlags::POST_PENDING_TRANSFER;
        }
        if kind < 2 {
            record.amount = Amount::new(pending.amount.get() / 2);
        }
        Some((record, pending.amount))
    }

    /// Returns the next record and the reserved amount that it releases.
    fn next_record(&mut self) -> (Transfer, Amount) {
        if self.next_random() % 100 >= self.non_plain_percent {
            return (self.next_plain_transfer(), Amount::ZERO);
        }
        match self.next_random() % 12 {
            kind @ 0..8 => {
                if let Some(resolution) = self.next_resolution(kind) {
                    return resolution;
                }
            }
            8 => {
                let burned = Transfer { id: self.id(), flags: TransferFlags::BURNED, ..Transfer::default() };
                return (burned, Amount::ZERO);
            }
            _ => {}
        }
        let mut pending = self.next_plain_transfer();
        pending.flags = TransferFlags::PENDING;
        pending.timeout = TimeoutSeconds::new(3_600);
        self.pendings.push_back(pending);
        (pending, Amount::ZERO)
    }

    /// Generates the next chunk and the ids of the accounts that it references.
    pub(crate) fn generate_chunk(&mut self) -> (Chunk, Vec<AccountId>) {
        let mut chunk = Chunk {
            number: self.next_chunk,
            records: Vec::with_capacity(CHUNK_RECORDS),
            touches: Vec::new(),
            slots: Vec::with_capacity(CHUNK_RECORDS),
            part_posts: Vec::new(),
        };
        self.next_chunk += 1;
        let mut ids = Vec::new();
        for position in 0..CHUNK_RECORDS {
            self.timestamp += if position % 8_189 == 0 { 4_000_000 } else { 1 };
            let (mut record, released) = self.next_record();
            record.timestamp = Timestamp::new(self.timestamp);
            if released > record.amount {
                let part = PartialPost {
                    pending_amount: released,
                    position: usize_to_u32(position),
                    reserved: [0; 3],
                };
                chunk.part_posts.push(part);
            }
            let mut slots = [NO_SLOT; 2];
            if !record.flags.contains(TransferFlags::BURNED) {
                for (slot, id) in slots.iter_mut().zip([record.debit_account_id, record.credit_account_id]) {
                    let index = u32::try_from(id.get() - 1_000_001).unwrap();
                    *slot = AccountSlot::new(index);
                    self.register_account(index, &mut chunk, &mut ids);
                }
                self.post_record(&record, released);
            }
            chunk.records.push(record);
            chunk.slots.push(slots);
        }
        (chunk, ids)
    }

    fn register_account(&mut self, slot: u32, chunk: &mut Chunk, ids: &mut Vec<AccountId>) {
        let account = &mut self.accounts[super::u32_to_usize(slot)];
        if account.reserved != chunk.number + 1 {
            let previous = account.reserved;
            let slot = AccountSlot::new(slot);
            chunk.touches.push(OpeningBalance { opening: account.balances(), slot, previous, reserved: 0 });
            ids.push(account.id);
            account.reserved = chunk.number + 1;
        }
    }

    fn post_record(&mut self, record: &Transfer, released: Amount) {
        let index = |id: AccountId| usize::try_from(id.get() - 1_000_001).unwrap();
        let add = |amount: Amount, by: Amount| amount.checked_add(by).unwrap();
        let (debit, credit) = (index(record.debit_account_id), index(record.credit_account_id));
        if record.flags.contains(TransferFlags::PENDING) {
            let account = &mut self.accounts[debit];
            account.debits_pending = add(account.debits_pending, record.amount);
            let account = &mut self.accounts[credit];
            account.credits_pending = add(account.credits_pending, record.amount);
            return;
        }
        let account = &mut self.accounts[debit];
        account.debits_pending = account.debits_pending.checked_sub(released).unwrap();
        let account = &mut self.accounts[credit];
        account.credits_pending = account.credits_pending.checked_sub(released).unwrap();
        if record.flags.intersects(TransferFlags::VOID_PENDING_TRANSFER.with(TransferFlags::EXPIRY)) {
            return;
        }
        let account = &mut self.accounts[debit];
        account.debits_posted = add(account.debits_posted, record.amount);
        let account = &mut self.accounts[credit];
        account.credits_posted = add(account.credits_posted, record.amount);
    }
}

/// Returns the positions of a chunk's records, grouped by account slot.
pub(crate) fn positions_by_slot(chunk: &Chunk) -> BTreeMap<u32, Vec<u32>> {
    let mut positions: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for (position, slots) in chunk.slots.iter().enumerate() {
        for slot in slots.iter().filter(|slot| **slot != NO_SLOT) {
            positions.entry(slot.get()).or_default().push(usize_to_u32(position));
        }
    }
    positions
}
