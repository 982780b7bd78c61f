//! Items that share an end-to-end id, as payroll programs write them: `LOHN 10/2026` for all, told apart by their instructions' ids, or
//! numbered anew in each block. Each is a payment of its own. What has the same id, instruction and block as an earlier item is that
//! item once more, and is refused.
//!
//! The first item of an id keeps it in the books, as the only one did in releases before 0.3.0. **Limits.** Memory grows with the ids that
//! stand in a file more than once.

use crate::item::{FileElement, Format, Item, ItemSource};
use crate::item_hash::{hash, instruction, full_hash};
use crate::reason::{FileError, ItemError, Reason};
use std::collections::HashSet;

/// What names an item beside its id: its instruction's id and its block's; empty where it has neither.
pub(crate) fn qualifier(item: &Item, block: &str) -> String {
    let instruction = instruction(item);
    if instruction.is_empty() && block.is_empty() { String::new() } else { format!("{instruction}\0{block}") }
}

/// Ids that stand in a file more than once, as hashes.
#[derive(Clone, Default, Debug)]
pub(crate) struct SharedIds {
    /// End-to-end ids.
    pub(crate) names: HashSet<u64>,
    /// Those that stand there with the same instruction and block; `None` where a file was taken by a release that paid only the first
    /// item of an id.
    pub(crate) duplicates: Option<HashSet<u64>>,
}

/// A source that says of each item whether an earlier one has its id.
pub(crate) struct Disambiguator<S> {
    source: S,
    shared: SharedIds,
    seen: HashSet<String>,
    seen_qualified: HashSet<String>,
    block: String,
}

impl<S: ItemSource> Disambiguator<S> {
    pub(crate) fn new(source: S, shared: SharedIds) -> Self {
        Self { source, shared, seen: HashSet::new(), seen_qualified: HashSet::new(), block: String::new() }
    }

    fn item(&mut self, item: &mut Item) {
        let Some(name) = item.name().map(str::to_owned) else { return };
        if !self.shared.names.contains(&hash(&name)) {
            return;
        }
        let suffix = qualifier(item, &self.block);
        let may_be_duplicate = |duplicates: &HashSet<u64>| duplicates.contains(&full_hash(&name, item, &self.block));
        let is_duplicate = self.shared.duplicates.as_ref().is_none_or(may_be_duplicate)
            && !self.seen_qualified.insert(match &self.shared.duplicates {
                Some(_) => format!("{name}\0{suffix}"),
                None => name.clone(),
            });
        let is_first = self.seen.insert(name);
        if is_duplicate {
            item.record_error(ItemError::new(
                Reason::EndToEndDuplicate,
                "the end-to-end id was used before in the file",
            ));
        } else if !is_first {
            item.disambiguator = Some(suffix.into());
        }
    }
}

impl<S: ItemSource> ItemSource for Disambiguator<S> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        let mut element = self.source.next_element()?;
        match &mut element {
            Some(FileElement::Block(block)) => self.block.clone_from(&block.id),
            Some(FileElement::Item(item)) => self.item(item),
            Some(FileElement::Header(_)) | None => {}
        }
        Ok(element)
    }

    fn format(&self) -> Format {
        self.source.format()
    }

    fn set_shared(&mut self, is_shared: bool) {
        self.source.set_shared(is_shared);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::check;
    use crate::ids::FileIds;
    use crate::open::open;
    use crate::rules::Rules;

    const LIST: &str = "id,instruction_id,act,debit_account,credit_account,amount,currency\n\
                        LOHN,1,transfer,1,2,5.00,EUR\nLOHN,2,transfer,1,3,5.00,EUR\nLOHN,2,transfer,1,3,5.00,EUR\nB,,transfer,1,2,5.00,EUR\n";

    fn items(duplicates: Option<HashSet<u64>>) -> Vec<Item> {
        let rules = Rules::default();
        let names = check(&mut open(LIST.as_bytes(), &rules).unwrap(), &mut |_| {}).unwrap().shared_ids;
        let mut source =
            Disambiguator::new(open(LIST.as_bytes(), &rules).unwrap(), SharedIds { names, duplicates });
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
        let checked = check(&mut open(LIST.as_bytes(), &Rules::default()).unwrap(), &mut |_| {}).unwrap();
        assert_eq!((checked.shared_ids.len(), checked.duplicates.len()), (1, 1));
        let parsed = items(Some(checked.duplicates));
        let names = FileIds::new("party", "M");
        let ids: Vec<u128> = (0..).zip(&parsed).map(|(position, item)| names.item(item, position)).collect();
        let legacy_item = Item { end_to_end_id: "LOHN".to_owned(), ..Item::default() };
        assert_eq!(ids[0], names.item(&legacy_item, 0), "the first is found as it was paid before");
        assert_ne!(ids[0], ids[1]);
        let errors: Vec<bool> = parsed.iter().map(|item| item.error.is_some()).collect();
        assert_eq!(errors, [false, false, true, false]);
    }

    #[test]
    fn file_accepted_by_older_release_keeps_its_outcomes() {
        let errors: Vec<bool> = items(None).iter().map(|item| item.error.is_some()).collect();
        assert_eq!(errors, [false, true, true, false]);
    }
}
