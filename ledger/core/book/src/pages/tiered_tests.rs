//! A tiered table and its stored index against plain collections, through checkpoints and restarts.

#![allow(clippy::arithmetic_side_effects, reason = "tests only use small numbers")]

use super::{AnyTieredTable, CachedPageSource, PageSource, PageSourceError, TieredTable, per_page};
use crate::codec::{FieldReader, FieldWriter};
use crate::slots::hash_of;
use crate::tables::Table;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A record of which eight fit in a page.
type LargeRecord = [[u64; 32]; 32];
type LargeTable = TieredTable<LargeRecord, { per_page::<LargeRecord>() }>;
const TEST_TABLE: Table = Table::LoanRecords;

#[derive(Clone, Default)]
struct FakeCheckpoint(BTreeMap<(u16, u32), Arc<Vec<u8>>>);

impl PageSource for FakeCheckpoint {
    fn read(&self, table: u16, page: u32) -> Result<Option<Vec<u8>>, PageSourceError> {
        Ok(self.0.get(&(table, page)).map(|bytes| Vec::clone(bytes)))
    }

    fn hash(&self, table: u16, page: u32) -> Option<[u8; 16]> {
        Sha256::digest(self.0.get(&(table, page))?.as_slice()).first_chunk().copied()
    }
}

impl FakeCheckpoint {
    fn page_source(&self) -> Arc<CachedPageSource> {
        Arc::new(CachedPageSource::new(Arc::new(self.clone())))
    }

    /// Takes a checkpoint, calls `meanwhile` while it is being written, and returns the table's layout.
    fn take_checkpoint(
        &mut self,
        table: &mut LargeTable,
        meanwhile: impl FnOnce(&mut LargeTable),
    ) -> Vec<u8> {
        let (mut layout, mut pages) = (FieldWriter::default(), Vec::new());
        table.encode_layout(&mut layout);
        table.freeze();
        meanwhile(table);
        while table.has_frozen_pages() {
            table.take_frozen_pages(TEST_TABLE, pages.len() + 2, &mut pages);
        }
        self.0.extend(pages.into_iter().map(|page| ((page.table.number(), page.page), Arc::new(page.bytes))));
        table.attach(&self.page_source(), TEST_TABLE);
        layout.bytes
    }

    fn restore(&self, layout: &[u8], len: usize) -> LargeTable {
        let mut table = LargeTable::new();
        let skipped = table.decode_layout(&mut FieldReader::new(layout)).unwrap();
        table.attach(&self.page_source(), TEST_TABLE);
        for (page, _) in (0..).zip(skipped).filter(|(_, is_skipped)| !is_skipped) {
            table.restore_page(&self.0[&(TEST_TABLE.number(), page)]);
        }
        assert!(table.restore_len(len));
        table
    }
}

fn pseudo_random(step: usize, salt: u128) -> usize {
    usize::try_from(hash_of(u128::try_from(step).unwrap() << 8 | salt)).unwrap()
}

fn last_word_of_each_record(table: &LargeTable) -> Vec<u64> {
    table.values().map(|record| record[31][31]).collect()
}

fn digest_input(table: &LargeTable) -> Vec<u8> {
    let mut bytes = Vec::new();
    table.visit_content_bytes(2, &mut |part| bytes.extend_from_slice(part));
    bytes
}

#[test]
fn eviction_changes_no_record_checkpoint_or_digest() {
    let (mut table, mut plain, mut checkpoint) =
        (LargeTable::new(), LargeTable::new(), FakeCheckpoint::default());
    let mut most_evicted = 0;
    for round in 0..14 {
        for _ in 0..5 {
            let record = [[u64::try_from(table.len()).unwrap(); 32]; 32];
            assert_eq!(table.push(record), plain.push(record));
        }
        let (at_freeze, slot) = (last_word_of_each_record(&plain), pseudo_random(round, 1) % plain.len());
        plain.get_mut(slot)[31][31] += 1_000;
        let layout = checkpoint.take_checkpoint(&mut table, |table| table.get_mut(slot)[31][31] += 1_000);
        let mut restored = checkpoint.restore(&layout, at_freeze.len());
        assert_eq!(last_word_of_each_record(&restored), at_freeze, "round {round}");
        if round % 4 == 3 {
            restored.get_mut(slot)[31][31] += 1_000;
            table = restored;
        }
        let is_cold =
            |other: &usize| *other == slot || !pseudo_random(round * 100 + other, 2).is_multiple_of(3);
        let cold: Vec<usize> = (0..table.len()).filter(is_cold).collect();
        table.evict(&cold);
        assert!(table.is_resident(slot), "a record that differs from the checkpoint stays in memory");
        assert_eq!(table.resident_records().count() + table.evicted_count(), table.len());
        assert_eq!(last_word_of_each_record(&table), last_word_of_each_record(&plain), "round {round}");
        most_evicted = most_evicted.max(table.evicted_count());
    }
    assert!(most_evicted > 50, "only {most_evicted} records were evicted");
    assert!(table.allocated_bytes() < plain.allocated_bytes() / 3);
    assert!(digest_input(&table) == digest_input(&plain));
}

#[test]
fn stored_index_finds_every_slot_of_every_id() {
    let (mut table, mut checkpoint) = (LargeTable::new(), FakeCheckpoint::default());
    let mut model: BTreeMap<u128, Vec<u64>> = BTreeMap::new();
    let mut layout = checkpoint.take_checkpoint(&mut table, |_| {});
    let mut slot = 0_u64;
    for round in 0..30 {
        let mut batch = Vec::new();
        for _ in 0..=pseudo_random(round, 3) % 120 {
            let drawn = u128::try_from(pseudo_random(usize::try_from(slot).unwrap(), 4)).unwrap();
            // Ascending ids, random ids, and a few ids with many slots.
            let id = [(1 << 40) + u128::from(slot), drawn, drawn % 5][round % 3];
            model.entry(id).or_default().push(slot);
            batch.push((id, slot));
            slot += 1;
        }
        table.stored_id_indexes[1].insert(batch);
        while table.stored_id_indexes[1].compact_step() {}
        if round % 10 == 9 {
            let (older_layout, older) = (layout, checkpoint.clone());
            layout = checkpoint.take_checkpoint(&mut table, |_| {});
            // The pages of the older checkpoint's leaves are intact in the newer one.
            let (old, mixed) = (older.restore(&older_layout, 0), checkpoint.restore(&older_layout, 0));
            assert!(
                model.keys().step_by(29).all(|id| old.stored_id_indexes[1].find_slots(*id)
                    == mixed.stored_id_indexes[1].find_slots(*id))
            );
            table = checkpoint.restore(&layout, 0);
        }
    }
    assert!(slot > 1_200, "the index has three levels");
    for (id, slots) in &model {
        assert_eq!(table.stored_id_indexes[1].find_slots(*id), *slots, "id {id}");
        assert_eq!(table.stored_id_indexes[1].find_slots(id + 1).is_empty(), !model.contains_key(&(id + 1)));
    }
}
