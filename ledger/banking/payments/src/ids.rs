//! Identifiers derived from a payment file: the file's key and the ids of its items.
//!
//! Two clients may use the same message id, so the key includes the initiating party; two files from the same
//! party must not share one. An item is identified by its end-to-end id, or by its instruction id if there is
//! none (`NOTPROVIDED`), or finally by its position in the file, which is stable because a key has only one
//! content. If several items share an id (`shared_ids.rs`), the first keeps it and the others are
//! disambiguated.

use crate::item::PaymentItem;
use fen_book::{Transfer, TransferId};
use uuid::Uuid;

/// The initiating party of the files that standing instructions generate.
pub const INITIATING_PARTY: &str = "standing instructions";

const FILE_KEY_NAMESPACE: Uuid = Uuid::from_u128(0x2f57_8a1c_54d3_5b0e_8c61_f3f9_0d4e_77a2);

/// Derives the identifiers of one file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileIds {
    file_key: Uuid,
}

impl FileIds {
    /// Creates the identifiers for a file with this initiating party and message id.
    pub fn new(initiator: &str, message_id: &str) -> Self {
        let mut name = Vec::with_capacity(initiator.len() + message_id.len() + 1);
        name.extend_from_slice(initiator.as_bytes());
        name.push(0);
        name.extend_from_slice(message_id.as_bytes());
        Self { file_key: Uuid::new_v5(&FILE_KEY_NAMESPACE, &name) }
    }

    /// Creates the identifiers for a file with a known key.
    pub fn from_key(key: u128) -> Self {
        Self { file_key: Uuid::from_u128(key) }
    }

    /// Returns the file's key in the registry.
    pub fn key(&self) -> u128 {
        self.file_key.as_u128()
    }

    /// Returns an item's id in the ledger.
    pub fn item_id(&self, item: &PaymentItem, position: u64) -> u128 {
        let name = match (item.id_in_file(), &item.disambiguator) {
            (Some(name), None) => return Uuid::new_v5(&self.file_key, name.as_bytes()).as_u128(),
            (Some(name), Some(discriminator)) => format!("{name}\0{discriminator}"),
            (None, _) => format!("\0item {position}"),
        };
        Uuid::new_v5(&self.file_key, name.as_bytes()).as_u128()
    }

    /// Derives an id from an item's id: for its loan, its hold or a further attempt.
    pub fn derive_id(item: u128, purpose: &str) -> u128 {
        Uuid::new_v5(&Uuid::from_u128(item), purpose.as_bytes()).as_u128()
    }
}

/// Returns the id of the payment that reverses `payment`. The id is deterministic, so reversal is idempotent.
pub fn derive_reversal_id(payment: u128) -> u128 {
    fen_book::reversal::reversal_id(TransferId::new(payment)).get()
}

/// Returns whether a payment reverses the payment that it refers to.
pub fn is_reversal(transfer: &Transfer) -> bool {
    fen_book::reversal::reversed_payment_id(transfer).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_distinct_across_parties_files_and_items() {
        let ids = [FileIds::new("a", "bc"), FileIds::new("ab", "c"), FileIds::new("", "abc")];
        assert!(ids[0] != ids[1] && ids[1] != ids[2] && ids[0] != ids[2]);
        let item = |id: &str| PaymentItem { end_to_end_id: id.to_owned(), ..PaymentItem::default() };
        assert_eq!(ids[0].item_id(&item("x"), 1), ids[0].item_id(&item("x"), 2));
        assert_ne!(ids[0].item_id(&item("x"), 1), ids[1].item_id(&item("x"), 1));
        let unnamed = item("NOTPROVIDED");
        assert_ne!(ids[0].item_id(&unnamed, 1), ids[0].item_id(&unnamed, 2));
        assert_eq!(FileIds::from_key(ids[0].key()), ids[0]);
    }
}
