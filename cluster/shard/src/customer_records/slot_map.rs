//! An ordered map by slot that is cheap to clone. The records are cloned for nearly every command, and a flat map would copy
//! an entry for each of the 4,096 slots. A clone shares all groups of slots with the original, and a write copies one group.

use fen_book::home::Slot;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The square root of the number of slots, which minimises the cost of a clone and a write together.
const SLOTS_PER_GROUP: u16 = 64;

/// No group is empty.
#[derive(Clone, Default)]
pub(super) struct SlotMap<V>(BTreeMap<u16, Arc<BTreeMap<Slot, V>>>);

fn group_number(slot: Slot) -> u16 {
    slot.number() / SLOTS_PER_GROUP
}

impl<V: Clone + Default> SlotMap<V> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn get(&self, slot: Slot) -> Option<&V> {
        self.0.get(&group_number(slot))?.get(&slot)
    }

    /// Returns whether neither map has been written to since one was cloned from the other.
    pub(super) fn is_shared_with(&self, other: &Self) -> bool {
        self.0.values().map(Arc::as_ptr).eq(other.0.values().map(Arc::as_ptr))
    }

    pub(super) fn get_mut(&mut self, slot: Slot) -> Option<&mut V> {
        Arc::make_mut(self.0.get_mut(&group_number(slot))?).get_mut(&slot)
    }

    pub(crate) fn get_or_insert_default(&mut self, slot: Slot) -> &mut V {
        Arc::make_mut(self.0.entry(group_number(slot)).or_default()).entry(slot).or_default()
    }

    pub(super) fn remove(&mut self, slot: Slot) {
        let Some(group) = self.0.get_mut(&group_number(slot)).map(Arc::make_mut) else { return };
        group.remove(&slot);
        if group.is_empty() {
            self.0.remove(&group_number(slot));
        }
    }

    pub(super) fn retain(&mut self, mut is_kept: impl FnMut(Slot, &mut V) -> bool) {
        self.0.retain(|_, group| {
            let group = Arc::make_mut(group);
            group.retain(|slot, value| is_kept(*slot, value));
            !group.is_empty()
        });
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = (Slot, &V)> {
        self.0.values().flat_map(|group| group.iter()).map(|(slot, value)| (*slot, value))
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = Slot> {
        self.entries().map(|(slot, _)| slot)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &V> {
        self.entries().map(|(_, value)| value)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.0.values_mut().flat_map(|group| Arc::make_mut(group).values_mut())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn behaves_like_a_btree_map_and_leaves_clones_unchanged(steps in vec((0..12_u16, 0..5_u8), 0..100)) {
            let (mut map, mut model) = (SlotMap::<u32>::default(), BTreeMap::<Slot, u32>::new());
            let entries = |map: &SlotMap<u32>| map.entries().map(|(slot, value)| (slot, *value)).collect::<Vec<_>>();
            for (number, operation) in steps {
                let (slot, clone, before) = (Slot::from_number(number * 21).unwrap(), map.clone(), entries(&map));
                match operation {
                    0 => {
                        map.remove(slot);
                        model.remove(&slot);
                    }
                    1 => {
                        map.retain(|other, _| other > slot);
                        model.retain(|other, _| *other > slot);
                    }
                    2 => {
                        for value in map.values_mut().chain(model.values_mut()) {
                            *value += 100;
                        }
                    }
                    _ => {
                        *map.get_or_insert_default(slot) += 1;
                        *model.entry(slot).or_default() += 1;
                    }
                }
                assert_eq!(map.get(slot), model.get(&slot));
                assert_eq!(map.get_mut(slot), model.get_mut(&slot));
                assert_eq!(map.is_empty(), model.is_empty());
                assert_eq!(entries(&map), Vec::from_iter(model.clone()));
                assert_eq!(entries(&clone), before);
            }
        }
    }
}
