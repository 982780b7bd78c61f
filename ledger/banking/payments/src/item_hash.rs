//! Deterministic hashes for comparing items when a file has too many to keep their ids in memory.

use crate::item::PaymentItem;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// Hashes an id.
pub(crate) fn hash_id(name: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(name)
}

/// Hashes all the identifiers of an item.
pub(crate) fn hash_all_item_ids(name: &str, item: &PaymentItem, block: &str) -> u64 {
    let instruction_id = distinct_instruction_id(item);
    if instruction_id.is_empty() && block.is_empty() {
        return hash_id(name);
    }
    BuildHasherDefault::<DefaultHasher>::default().hash_one((name, instruction_id, block))
}

/// Returns the instruction id, unless it already serves as the item's identifier.
pub(crate) fn distinct_instruction_id(item: &PaymentItem) -> &str {
    if item.id_in_file() == Some(item.end_to_end_id.as_str()) { &item.instruction_id } else { "" }
}
