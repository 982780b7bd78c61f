//! A copy-on-write ordered set.

use super::map::CowMap;
use crate::codec::{Field, FieldReader, FieldWriter};
use core::ops::RangeBounds;

/// A `BTreeSet` whose clones share their elements. See the [module documentation](super).
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct CowSet<K: Ord>(CowMap<K, ()>);

impl<K: Ord> Default for CowSet<K> {
    fn default() -> Self {
        Self(CowMap::default())
    }
}

impl<K: Ord + Clone> CowSet<K> {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, key: &K) -> bool {
        self.0.contains_key(key)
    }

    pub(crate) fn first(&self) -> Option<&K> {
        self.iter().next()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.0.keys()
    }

    pub(crate) fn range(&self, range: impl RangeBounds<K>) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.0.range(range).map(|(key, ())| key)
    }

    pub(crate) fn insert(&mut self, key: K) -> bool {
        self.0.insert(key, ()).is_none()
    }

    pub(crate) fn remove(&mut self, key: &K) -> bool {
        self.0.remove(key).is_some()
    }

    pub(crate) fn retain(&mut self, mut is_kept: impl FnMut(&K) -> bool) {
        self.0.make_mut().retain(|key, ()| is_kept(key));
    }

    pub(crate) fn pop_first(&mut self) -> Option<K> {
        let first = self.first()?.clone();
        self.remove(&first);
        Some(first)
    }
}

impl<K: Ord + Clone> Extend<K> for CowSet<K> {
    fn extend<I: IntoIterator<Item = K>>(&mut self, keys: I) {
        for key in keys {
            self.insert(key);
        }
    }
}

impl<K: Ord + Clone> FromIterator<K> for CowSet<K> {
    fn from_iter<I: IntoIterator<Item = K>>(keys: I) -> Self {
        let mut set = Self::default();
        set.extend(keys);
        set
    }
}

impl<K: Field + Ord + Clone> Field for CowSet<K> {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.len());
        self.iter().for_each(|key| writer.put(key));
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        (0..reader.u32()?).map(|_| reader.get()).collect()
    }
}
