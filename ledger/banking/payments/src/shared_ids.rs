//! Handles items that share an end-to-end id. Payroll programs often write one id such as `LOHN 10/2026` for
//! all items and distinguish them by instruction id, or restart the numbering in each block. Each such item
//! is a separate payment. An item with the same id, instruction and block as an earlier one is a duplicate
//! and is rejected.
//!
//! The first item with a given id uses it unchanged in the ledger, as the only accepted item did before
//! release 0.3.0. **Limits.** Memory use grows with the number of ids that occur more than once in a file.

use crate::item::{FileElement, ItemSource, PaymentFileFormat, PaymentItem};
use crate::item_hash::{distinct_instruction_id, hash_all_item_ids, hash_id};
use crate::reason::{FileError, ItemError, Reason};
use fen_messages::message;
use std::collections::HashSet;

/// Returns the qualifier that distinguishes items with the same id: the instruction id and the block id. It
/// is empty if the item has neither.
pub(crate) fn repeated_id_qualifier(item: &PaymentItem, block: &str) -> String {
    let instruction = distinct_instruction_id(item);
    if instruction.is_empty() && block.is_empty() { String::new() } else { format!("{instruction}\0{block}") }
}

/// Hashes of the ids that occur more than once in a file.
#[derive(Clone, Default, Debug)]
pub(crate) struct RepeatedIdHashes {
    /// End-to-end ids.
    pub(crate) end_to_end_ids: HashSet<u64>,
    /// The ids that also repeat with the same instruction and block. `None` if the file was accepted by a
    /// release that paid only the first item with each id.
    pub(crate) full_keys: Option<HashSet<u64>>,
}

/// An item source that marks each item whose id was used by an earlier item.
pub(crate) struct RepeatedIdMarkingSource<S> {
    source: S,
    repeated_ids: RepeatedIdHashes,
    seen_ids: HashSet<String>,
    seen_qualified_ids: HashSet<String>,
    block_id: String,
}

impl<S: ItemSource> RepeatedIdMarkingSource<S> {
    pub(crate) fn new(source: S, repeated_ids: RepeatedIdHashes) -> Self {
        Self {
            source,
            repeated_ids,
            seen_ids: HashSet::new(),
            seen_qualified_ids: HashSet::new(),
            block_id: String::new(),
        }
    }

    fn mark_if_id_repeated(&mut self, item: &mut PaymentItem) {
        let Some(name) = item.id_in_file().map(str::to_owned) else { return };
        if !self.repeated_ids.end_to_end_ids.contains(&hash_id(&name)) {
            return;
        }
        let suffix = repeated_id_qualifier(item, &self.block_id);
        let may_be_duplicate =
            |duplicates: &HashSet<u64>| duplicates.contains(&hash_all_item_ids(&name, item, &self.block_id));
        let is_duplicate = self.repeated_ids.full_keys.as_ref().is_none_or(may_be_duplicate)
            && !self.seen_qualified_ids.insert(match &self.repeated_ids.full_keys {
                Some(_) => format!("{name}\0{suffix}"),
                None => name.clone(),
            });
        let is_first = self.seen_ids.insert(name);
        if is_duplicate {
            item.record_error(ItemError::new(
                Reason::EndToEndDuplicate,
                message!("error-end-to-end-id-was-used-before"),
            ));
        } else if !is_first {
            item.disambiguator = Some(suffix.into());
        }
    }
}

impl<S: ItemSource> ItemSource for RepeatedIdMarkingSource<S> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        let mut element = self.source.next_element()?;
        match &mut element {
            Some(FileElement::Block(block)) => self.block_id.clone_from(&block.id),
            Some(FileElement::Item(item)) => self.mark_if_id_repeated(item),
            Some(FileElement::Header(_)) | None => {}
        }
        Ok(element)
    }

    fn format(&self) -> PaymentFileFormat {
        self.source.format()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::validate_file;
    use crate::ids::FileIds;
    use crate::open::open;
    use crate::rules::PaymentFileRules;

    const SAMPLE_CSV: &str = "id,instruction_id,act,debit_account,credit_account,amount,currency\n\
                        LOHN,1,transfer,1,2,5.00,EUR\nLOHN,2,transfer,1,3,5.00,EUR\nLOHN,2,transfer,1,3,5.00,EUR\nB,,transfer,1,2,5.00,EUR\n";

    fn read_sample_items(full_keys: Option<HashSet<u64>>) -> Vec<PaymentItem> {
        let rules = PaymentFileRules::default();
        let end_to_end_ids = validate_file(&mut open(SAMPLE_CSV.as_bytes(), &rules).unwrap(), &mut |_| {})
            .unwrap()
            .repeated_id_hashes;
        let mut source = RepeatedIdMarkingSource::new(
            open(SAMPLE_CSV.as_bytes(), &rules).unwrap(),
            RepeatedIdHashes { end_to_end_ids, full_keys },
        );
        let mut items = Vec::new();
        while let Some(element) = source.next_element().unwrap() {
            if let FileElement::Item(item) = element {
                items.push(item);
            }
        }
        items
    }

    #[test]
    fn distinct_instruction_ids_are_separate_payments() {
        let checked = validate_file(
            &mut open(SAMPLE_CSV.as_bytes(), &PaymentFileRules::default()).unwrap(),
            &mut |_| {},
        )
        .unwrap();
        assert_eq!((checked.repeated_id_hashes.len(), checked.duplicate_hashes.len()), (1, 1));
        let parsed = read_sample_items(Some(checked.duplicate_hashes));
        let names = FileIds::new("party", "M");
        let ids: Vec<u128> =
            (0..).zip(&parsed).map(|(position, item)| names.item_id(item, position)).collect();
        let legacy_item = PaymentItem { end_to_end_id: "LOHN".to_owned(), ..PaymentItem::default() };
        assert_eq!(
            ids[0],
            names.item_id(&legacy_item, 0),
            "the first item keeps the id that earlier releases used"
        );
        assert_ne!(ids[0], ids[1]);
        let errors: Vec<bool> = parsed.iter().map(|item| item.error.is_some()).collect();
        assert_eq!(errors, [false, false, true, false]);
    }

    #[test]
    fn file_accepted_by_older_release_keeps_its_outcomes() {
        let errors: Vec<bool> = read_sample_items(None).iter().map(|item| item.error.is_some()).collect();
        assert_eq!(errors, [false, true, true, false]);
    }
}
