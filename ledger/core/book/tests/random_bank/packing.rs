//! Two banks receive the same random commands and are split twice. Only one packs the customers that it no
//! longer serves, and nothing but memory may differ.

use super::{ACCOUNTS, Bank};
use crate::common::InMemoryCheckpoint;
use fen_book::home::{Home, SLOTS, Slots, home};
use fen_book::pages::PageSourceError;
use fen_book::{AccountId, AccountSlot, Book, LoanNumber, ShardSplitSide, SpillStorage};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

const SCENARIOS: u64 = 12;
const COMMANDS_PER_PHASE: usize = 40;

/// Rejects every `rejection_period`-th block, like a disk that is sometimes full.
#[derive(Default)]
struct InMemorySpillStorage {
    blocks: Mutex<Vec<Vec<u8>>>,
    rejection_period: usize,
    fails_reads: bool,
}

impl SpillStorage for InMemorySpillStorage {
    fn append(&self, block: &[u8]) -> Option<u64> {
        let mut blocks = self.blocks.lock().unwrap();
        blocks.push(block.to_vec());
        // All offsets map to the same cache entry, so that blocks are read again.
        (!blocks.len().is_multiple_of(self.rejection_period))
            .then(|| u64::try_from(blocks.len() - 1).unwrap() * 251)
    }

    fn read(&self, offset: u64, _len: usize) -> Result<Vec<u8>, PageSourceError> {
        if self.fails_reads {
            return Err("injected read error".into());
        }
        Ok(self.blocks.lock().unwrap()[usize::try_from(offset / 251).unwrap()].clone())
    }
}

fn slots_of(customers: &[u64]) -> Slots {
    let mut slots = Slots::NONE;
    for customer in customers {
        let Home::Slot(slot) = home(AccountId::new(u128::from(*customer) << 64 | 1)) else {
            panic!("customer {customer} has no slot");
        };
        slots.add(slot.number());
    }
    slots
}

/// Describes what queries return, including those that still read other shards' customers.
fn query_results(bank: &Bank) -> Vec<String> {
    let (book, accounts) = (&bank.book, bank.book.accounts());
    let mut results = vec![format!("{:?}", book.portfolio())];
    for id in ACCOUNTS.map(AccountId::new) {
        let stored = accounts
            .slot_including_unserved(id)
            .map(|slot: AccountSlot| (accounts.get_copy(slot), accounts.get(slot)));
        results.push(format!(
            "{:?} {:?} {stored:?}",
            book.account_with_reservations(id),
            book.loans().of_account(id, accounts)
        ));
    }
    for id in (11..=15).chain(bank.sent_ids.iter().copied()) {
        results.push(format!(
            "{:?} {}",
            book.loans().borrower_account(LoanNumber(id), accounts),
            book.loans().contains_event(id)
        ));
    }
    results
}

/// Returns the input of the digest.
fn digest_input(book: &Book) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut sink = |part: &[u8]| bytes.extend_from_slice(part);
    book.loans().visit_state_bytes(&mut sink);
    book.deposits().visit_state_bytes(&mut sink);
    book.decisions().visit_state_bytes(&mut sink);
    book.receivables().visit_state_bytes(&mut sink);
    bytes
}

struct PlainAndPackedBanks {
    seed: u64,
    plain: Bank,
    packed: Bank,
    checkpoints: [InMemoryCheckpoint; 2],
}

impl PlainAndPackedBanks {
    fn run_phase(&mut self) {
        let (seed, plain, packed) = (self.seed, &mut self.plain, &mut self.packed);
        for _ in 0..COMMANDS_PER_PHASE {
            plain.step();
            packed.step();
            assert_eq!(
                std::mem::take(&mut packed.replies),
                std::mem::take(&mut plain.replies),
                "seed {seed}"
            );
        }
        assert_eq!(query_results(packed), query_results(plain), "seed {seed}");
        assert!(digest_input(&packed.book) == digest_input(&plain.book), "seed {seed}");
        self.checkpoints[0].checkpoint(&mut plain.book, 1);
        self.checkpoints[1].checkpoint(&mut packed.book, 1);
        assert!(self.checkpoints[0] == self.checkpoints[1], "seed {seed}");
    }

    fn split(&mut self, moving: &Slots, side: ShardSplitSide, served: &Slots) {
        for bank in [&mut self.plain, &mut self.packed] {
            bank.book.split_loans(moving, side);
            bank.book.set_visible_and_owned_slots(served, served);
        }
        self.packed.book.pack_customers_of_other_shards();
        assert_ne!(
            self.packed.book.allocated_record_bytes(),
            self.plain.book.allocated_record_bytes(),
            "something is packed"
        );
    }
}

#[test]
fn packing_customers_of_other_shards_changes_no_result() {
    let mut all = Slots::NONE;
    (0..SLOTS).for_each(|slot| all.add(slot));
    for seed in 0..SCENARIOS {
        let (plain, mut packed) = (Bank::new(seed, false), Bank::new(seed, false));
        // No block is spilled, two thirds are, or all are.
        let rejection_period = [1, 3, 0][usize::try_from(seed / 4 % 3).unwrap()];
        packed
            .book
            .set_spill_storage(Box::new(InMemorySpillStorage { rejection_period, ..Default::default() }));
        let mut twins = PlainAndPackedBanks {
            seed,
            plain,
            packed,
            checkpoints: [InMemoryCheckpoint::default(), InMemoryCheckpoint::default()],
        };
        let [first, second, third] = [0, 1, 2].map(|offset| 7 + (seed + offset) % 3);
        let (moving, side, served) = if seed.is_multiple_of(2) {
            (slots_of(&[first]), ShardSplitSide::Parent, all.without(&slots_of(&[first])))
        } else {
            (slots_of(&[second, third]), ShardSplitSide::Child, slots_of(&[second, third]))
        };
        twins.run_phase();
        twins.run_phase();
        twins.split(&moving, side, &served);
        twins.run_phase();
        let moving = slots_of(&[second]);
        twins.split(&moving, ShardSplitSide::Parent, &served.without(&moving));
        twins.run_phase();
    }
}

#[test]
fn an_unreadable_spilled_record_is_a_storage_failure_and_never_a_result() {
    let mut book = Bank::new(0, false).book;
    book.set_spill_storage(Box::new(InMemorySpillStorage { fails_reads: true, ..Default::default() }));
    book.set_visible_and_owned_slots(&slots_of(&[7]), &slots_of(&[7]));
    book.pack_customers_of_other_shards();
    assert_eq!(book.storage_failure(), None);
    assert!(catch_unwind(AssertUnwindSafe(|| book.accounts().scan().count())).is_err());
    assert!(book.storage_failure().unwrap().contains("injected read error"));
}
