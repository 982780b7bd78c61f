//! What items are compared by where a file has too many to keep their ids: hashes, the same in every run.

use crate::item::Item;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// The hash of an id.
pub(crate) fn hash(name: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(name)
}

/// The hash of all that names an item.
pub(crate) fn full_hash(name: &str, item: &Item, block: &str) -> u64 {
    let instruction_id = instruction(item);
    if instruction_id.is_empty() && block.is_empty() {
        return hash(name);
    }
    BuildHasherDefault::<DefaultHasher>::default().hash_one((name, instruction_id, block))
}

/// The instruction's id, unless it is what the item is known by anyway.
pub(crate) fn instruction(item: &Item) -> &str {
    if item.name() == Some(item.end_to_end_id.as_str()) { &item.instruction_id } else { "" }
}
