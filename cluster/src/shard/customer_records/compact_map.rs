//! An ordered map that takes little more memory than its entries. A clone shares all chunks with the original, and a write
//! copies one of them.

use std::sync::Arc;

const CHUNK_ENTRIES_MAX: usize = if cfg!(test) { 4 } else { 128 };

type Key = (u64, u64);

/// Sorted chunks of sorted entries. No chunk is empty or has spare capacity.
#[derive(Clone)]
pub(super) struct CompactMap<V>(Vec<Arc<Vec<(Key, V)>>>);

impl<V> Default for CompactMap<V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<V: Copy> CompactMap<V> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the index of the chunk in which a key belongs, or 0 if the map is empty.
    fn chunk_index(&self, key: Key) -> usize {
        self.0.partition_point(|chunk| chunk[0].0 <= key).saturating_sub(1)
    }

    pub(super) fn get(&self, key: Key) -> Option<V> {
        let chunk = self.0.get(self.chunk_index(key))?;
        let position = chunk.binary_search_by_key(&key, |entry| entry.0).ok()?;
        Some(chunk[position].1)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = (Key, V)> {
        self.0.iter().flat_map(|chunk| chunk.iter().copied())
    }

    /// Returns the entries whose key starts with `first`.
    pub(super) fn entries_with_prefix(&self, first: u64) -> impl Iterator<Item = (Key, V)> {
        let chunks = self.0[self.chunk_index((first, 0))..].iter();
        let entries = chunks.flat_map(|chunk| chunk.iter().copied());
        entries.skip_while(move |(key, _)| key.0 < first).take_while(move |(key, _)| key.0 == first)
    }

    /// Returns the value that is replaced.
    pub(super) fn insert(&mut self, key: Key, value: V) -> Option<V> {
        if self.0.is_empty() {
            self.0.push(Arc::new(vec![(key, value)]));
            return None;
        }
        let index = self.chunk_index(key);
        let chunk = Arc::make_mut(&mut self.0[index]);
        let position = match chunk.binary_search_by_key(&key, |entry| entry.0) {
            Ok(position) => return Some(std::mem::replace(&mut chunk[position].1, value)),
            Err(position) => position,
        };
        chunk.reserve_exact(1);
        chunk.insert(position, (key, value));
        if chunk.len() > CHUNK_ENTRIES_MAX {
            let upper_half = chunk.split_off(CHUNK_ENTRIES_MAX / 2);
            chunk.shrink_to_fit();
            self.0.insert(index + 1, Arc::new(upper_half));
        }
        None
    }

    pub(super) fn remove(&mut self, key: Key) -> Option<V> {
        let index = self.chunk_index(key);
        let position = self.0.get(index)?.binary_search_by_key(&key, |entry| entry.0).ok()?;
        let chunk = Arc::make_mut(&mut self.0[index]);
        let (_, value) = chunk.remove(position);
        chunk.shrink_to_fit();
        if chunk.is_empty() {
            self.0.remove(index);
        }
        Some(value)
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(Key) -> bool) {
        self.0.retain_mut(|chunk| {
            let chunk = Arc::make_mut(chunk);
            chunk.retain(|entry| is_kept(entry.0));
            chunk.shrink_to_fit();
            !chunk.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::{CompactMap, Key};
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn behaves_like_a_btree_map(steps in vec((0..4_u64, 0..8_u64, 0..20_u8), 0..100)) {
            let (mut map, mut model) = (CompactMap::<u8>::default(), BTreeMap::<Key, u8>::new());
            for (first, second, value) in steps {
                let (key, clone, before) = ((first, second), map.clone(), model.clone());
                assert_eq!(map.get(key), model.get(&key).copied());
                if value == 0 {
                    map.retain(|other| other.0 != first);
                    model.retain(|other, _| other.0 != first);
                } else if value < 6 {
                    assert_eq!(map.remove(key), model.remove(&key));
                } else {
                    assert_eq!(map.insert(key, value), model.insert(key, value));
                }
                let expected = model.range((first, 0)..(first + 1, 0)).map(|(key, value)| (*key, *value));
                assert!(map.entries_with_prefix(first).eq(expected));
                assert!(map.entries().eq(model.clone()));
                assert!(clone.entries().eq(before));
            }
        }
    }
}
