//! Compares the collections and their clones with the standard ones.

use super::{CowMap, CowVec};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::BTreeMap;

proptest! {
    /// The clone is written, or dropped, in between the writes to the original.
    #[test]
    fn vector_and_its_clone_behave_like_two_vectors(steps in vec((0..8_u8, 0..2_usize, 0..12_usize, any::<u8>()), 0..200)) {
        let mut pairs = [(CowVec::default(), Vec::new()), (CowVec::default(), Vec::new())];
        for (action, which, index, value) in steps {
            let (actual, model) = &mut pairs[which];
            match action {
                0 => pairs[which] = pairs[which ^ 1].clone(),
                1 => (*actual, *model) = (vec![value; index].into(), vec![value; index]),
                2 => { actual.push(value); model.push(value); }
                3 => prop_assert_eq!(actual.pop(), model.pop()),
                4 => { actual.resize(index, value); model.resize(index, value); }
                _ => prop_assert_eq!(
                    actual.get_mut(index).map(|old| core::mem::replace(old, value)),
                    model.get_mut(index).map(|old| core::mem::replace(old, value))
                ),
            }
            for (actual, model) in &pairs {
                prop_assert_eq!(&*actual.to_slice(), &model[..]);
                prop_assert_eq!((actual.len(), actual.get(index)), (model.len(), model.get(index)));
            }
        }
    }

    #[test]
    fn map_and_its_clone_behave_like_two_maps(steps in vec((0..9_u8, 0..2_usize, 0..12_u8, any::<u8>()), 0..200)) {
        let mut pairs = [(CowMap::default(), BTreeMap::new()), (CowMap::default(), BTreeMap::new())];
        for (action, which, key, value) in steps {
            let (actual, model) = &mut pairs[which];
            match action {
                0 => pairs[which] = pairs[which ^ 1].clone(),
                1 => *actual = model.clone().into(),
                2 | 3 => prop_assert_eq!(actual.remove(&key), model.remove(&key)),
                4 => prop_assert_eq!(actual.entry(key).or_insert(value), model.entry(key).or_insert(value)),
                5 => prop_assert_eq!(actual.get_mut(&key), model.get_mut(&key)),
                _ => prop_assert_eq!(actual.insert(key, value), model.insert(key, value)),
            }
            for (actual, model) in &pairs {
                prop_assert_eq!((actual.len(), actual.is_empty()), (model.len(), model.is_empty()));
                prop_assert_eq!(actual.get(&key), model.get(&key));
                prop_assert!(actual.iter().eq(model) && actual.range(..key).rev().eq(model.range(..key).rev()));
                let (mut actual, mut model) = (actual.range(key..), model.range(key..));
                for _ in 0..7 {
                    prop_assert_eq!((actual.next(), actual.next_back()), (model.next(), model.next_back()));
                }
            }
        }
    }
}
