//! A copy-on-write ordered map.

use crate::codec::{Field, FieldReader, FieldWriter};
use core::fmt;
use core::ops::{Index, RangeBounds};
use std::collections::btree_map::{self, Entry};
use std::collections::{BTreeMap, BTreeSet};
use triomphe::Arc;

/// A `BTreeMap` whose clones share their entries. See the [module documentation](super).
#[derive(Clone)]
pub(crate) struct CowMap<K, V> {
    shared: Arc<BTreeMap<K, V>>,
    /// The keys that were written while the entries were shared. `overlay` has their entries, unless they were removed.
    written_keys: BTreeSet<K>,
    overlay: BTreeMap<K, V>,
}

impl<K, V> Default for CowMap<K, V> {
    fn default() -> Self {
        BTreeMap::new().into()
    }
}

impl<K, V> From<BTreeMap<K, V>> for CowMap<K, V> {
    fn from(entries: BTreeMap<K, V>) -> Self {
        Self { shared: Arc::new(entries), written_keys: BTreeSet::new(), overlay: BTreeMap::new() }
    }
}

impl<K: Ord, V> CowMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        let hidden = self.written_keys.iter().filter(|key| self.shared.contains_key(key)).count();
        self.shared.len().saturating_sub(hidden).saturating_add(self.overlay.len())
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        if self.written_keys.is_empty() { self.shared.is_empty() } else { self.is_empty_with_overlay() }
    }

    #[cold]
    #[inline(never)]
    fn is_empty_with_overlay(&self) -> bool {
        self.iter().next().is_none()
    }

    #[inline]
    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        if self.written_keys.contains(key) { &self.overlay } else { &*self.shared }.get(key)
    }

    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    pub(crate) fn range(&self, range: impl RangeBounds<K>) -> Range<'_, K, V> {
        let bounds = (range.start_bound(), range.end_bound());
        Range {
            shared: self.shared.range(bounds),
            written_keys: &self.written_keys,
            overlay: self.overlay.range(bounds),
        }
    }

    pub(crate) fn iter(&self) -> Range<'_, K, V> {
        self.range(..)
    }

    pub(crate) fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    pub(crate) fn last_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next_back()
    }
}

impl<K: Ord + Clone, V: Clone> CowMap<K, V> {
    /// Returns the entries as a `BTreeMap`, after copying all of them if they are shared.
    pub(crate) fn make_mut(&mut self) -> &mut BTreeMap<K, V> {
        let entries = Arc::make_mut(&mut self.shared);
        while let Some(key) = self.written_keys.pop_first() {
            match self.overlay.remove(&key) {
                Some(value) => entries.insert(key, value),
                None => entries.remove(&key),
            };
        }
        entries
    }

    /// Returns the map in which the entry of this key can be written.
    fn map_to_write(&mut self, key: &K) -> &mut BTreeMap<K, V> {
        if self.shared.is_unique() {
            return self.make_mut();
        }
        if self.written_keys.insert(key.clone())
            && let Some(value) = self.shared.get(key)
        {
            self.overlay.insert(key.clone(), value.clone());
        }
        &mut self.overlay
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.map_to_write(key).get_mut(key)
    }

    pub(crate) fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        self.map_to_write(&key).entry(key)
    }

    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.map_to_write(&key).insert(key, value)
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        self.map_to_write(key).remove(key)
    }
}

impl<K: Ord, V> Index<&K> for CowMap<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        self.get(key).expect("the key is in the map")
    }
}

impl<'a, K: Ord, V> IntoIterator for &'a CowMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Range<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<K: Ord, V: PartialEq> PartialEq for CowMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other)
    }
}

impl<K: Ord, V: Eq> Eq for CowMap<K, V> {}

impl<K: Ord + fmt::Debug, V: fmt::Debug> fmt::Debug for CowMap<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(self).finish()
    }
}

/// The entries of a range of keys, merged from the shared entries and the overlay.
pub(crate) struct Range<'a, K, V> {
    shared: btree_map::Range<'a, K, V>,
    written_keys: &'a BTreeSet<K>,
    overlay: btree_map::Range<'a, K, V>,
}

impl<K, V> Clone for Range<'_, K, V> {
    fn clone(&self) -> Self {
        Self { shared: self.shared.clone(), written_keys: self.written_keys, overlay: self.overlay.clone() }
    }
}

impl<'a, K: Ord, V> Iterator for Range<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((written, _)) = self.overlay.clone().next()
                && self.shared.clone().next().is_none_or(|(key, _)| written < key)
            {
                return self.overlay.next();
            }
            let entry = self.shared.next()?;
            if !self.written_keys.contains(entry.0) {
                return Some(entry);
            }
        }
    }
}

impl<K: Ord, V> DoubleEndedIterator for Range<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((written, _)) = self.overlay.clone().next_back()
                && self.shared.clone().next_back().is_none_or(|(key, _)| written > key)
            {
                return self.overlay.next_back();
            }
            let entry = self.shared.next_back()?;
            if !self.written_keys.contains(entry.0) {
                return Some(entry);
            }
        }
    }
}

impl<K: Field + Ord, V: Field> Field for CowMap<K, V> {
    fn write(&self, writer: &mut FieldWriter) {
        writer.map(self, |writer, (key, value)| {
            writer.put(key);
            writer.put(value);
        });
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.map(FieldReader::get::<(K, V)>)
    }
}
