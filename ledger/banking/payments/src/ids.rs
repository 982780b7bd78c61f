//! Names that follow from a file: its key, and its items' ids.
//!
//! Two banks' clients may use the same message id, so the key takes the initiating party in; two files of one party may
//! not. An item is named by its end-to-end id; where there is none (`NOTPROVIDED`), by its instruction's, and at last by its place in the
//! file: under one key there is one content. Of several items with one id (`shared_ids.rs`) the first has it, the others are told apart.

use crate::item::Item;
use fen_book::{Transfer, TransferId};
use uuid::Uuid;

const FILES: Uuid = Uuid::from_u128(0x2f57_8a1c_54d3_5b0e_8c61_f3f9_0d4e_77a2);

/// The names of one file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileIds {
    key: Uuid,
}

impl FileIds {
    /// Of a file of this party, with this message id.
    pub fn new(initiator: &str, message_id: &str) -> Self {
        let mut name = Vec::with_capacity(initiator.len() + message_id.len() + 1);
        name.extend_from_slice(initiator.as_bytes());
        name.push(0);
        name.extend_from_slice(message_id.as_bytes());
        Self { key: Uuid::new_v5(&FILES, &name) }
    }

    /// Of a file that is known by its key.
    pub fn from_key(key: u128) -> Self {
        Self { key: Uuid::from_u128(key) }
    }

    /// The file's key in the registry.
    pub fn key(&self) -> u128 {
        self.key.as_u128()
    }

    /// The id under which the books know an item.
    pub fn item(&self, item: &Item, position: u64) -> u128 {
        let name = match (item.name(), &item.disambiguator) {
            (Some(name), None) => return Uuid::new_v5(&self.key, name.as_bytes()).as_u128(),
            (Some(name), Some(discriminator)) => format!("{name}\0{discriminator}"),
            (None, _) => format!("\0item {position}"),
        };
        Uuid::new_v5(&self.key, name.as_bytes()).as_u128()
    }

    /// An id that follows from an item's: of its loan, its hold, or a further attempt.
    pub fn derived(item: u128, purpose: &str) -> u128 {
        Uuid::new_v5(&Uuid::from_u128(item), purpose.as_bytes()).as_u128()
    }
}

/// The id of the payment that takes another one back: there is one, however often that is asked for.
pub fn reversal(payment: u128) -> u128 {
    fen_book::reversal::reversal_id(TransferId::new(payment)).get()
}

/// Whether a payment takes back the one that it refers to.
pub fn is_reversal(transfer: &Transfer) -> bool {
    fen_book::reversal::takes_back(transfer).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_distinct_across_parties_files_and_items() {
        let ids = [FileIds::new("a", "bc"), FileIds::new("ab", "c"), FileIds::new("", "abc")];
        assert!(ids[0] != ids[1] && ids[1] != ids[2] && ids[0] != ids[2]);
        let item = |id: &str| Item { end_to_end_id: id.to_owned(), ..Item::default() };
        assert_eq!(ids[0].item(&item("x"), 1), ids[0].item(&item("x"), 2));
        assert_ne!(ids[0].item(&item("x"), 1), ids[1].item(&item("x"), 1));
        let unnamed = item("NOTPROVIDED");
        assert_ne!(ids[0].item(&unnamed, 1), ids[0].item(&unnamed, 2));
        assert_eq!(FileIds::from_key(ids[0].key()), ids[0]);
    }
}
