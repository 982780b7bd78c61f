//! Items that share an end-to-end id, as payroll programs write them: `LOHN 10/2026` for all, told apart by their instructions' ids, or
//! numbered anew in each block. Each is a payment of its own. What has the same id, instruction and block as an earlier item is that
//! item once more, and is refused.
//!
//! The first item of an id keeps it in the books, as the only one did in releases before 0.3.0. **Limits.** Memory grows with the ids that
//! stand in a file more than once.

use crate::item::{FilePiece, Format, Item, ItemSource};
use crate::item_hash::{hash, instruction, whole_hash};
use crate::reason::{FileFault, ItemFault, Reason};
use std::collections::HashSet;

/// What names an item beside its id: its instruction's id and its block's; empty where it has neither.
pub(crate) fn beside(item: &Item, block: &str) -> String {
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
    pub(crate) alike: Option<HashSet<u64>>,
}

/// A source that says of each item whether an earlier one has its id.
pub(crate) struct TellingApart<S> {
    source: S,
    shared: SharedIds,
    seen: HashSet<String>,
    seen_alike: HashSet<String>,
    block: String,
}

impl<S: ItemSource> TellingApart<S> {
    pub(crate) fn new(source: S, shared: SharedIds) -> Self {
        Self { source, shared, seen: HashSet::new(), seen_alike: HashSet::new(), block: String::new() }
    }

    fn item(&mut self, item: &mut Item) {
        let Some(name) = item.name().map(str::to_owned) else { return };
        if !self.shared.names.contains(&hash(&name)) {
            return;
        }
        let beside = beside(item, &self.block);
        let may_be_alike = |alike: &HashSet<u64>| alike.contains(&whole_hash(&name, item, &self.block));
        let is_again = self.shared.alike.as_ref().is_none_or(may_be_alike)
            && !self.seen_alike.insert(match &self.shared.alike {
                Some(_) => format!("{name}\0{beside}"),
                None => name.clone(),
            });
        let is_first = self.seen.insert(name);
        if is_again {
            item.note(ItemFault::new(
                Reason::EndToEndDuplicate,
                "the end-to-end id was used before in the file",
            ));
        } else if !is_first {
            item.told_apart = Some(beside.into());
        }
    }
}

impl<S: ItemSource> ItemSource for TellingApart<S> {
    fn next_piece(&mut self) -> Result<Option<FilePiece>, FileFault> {
        let mut piece = self.source.next_piece()?;
        match &mut piece {
            Some(FilePiece::Block(block)) => self.block.clone_from(&block.id),
            Some(FilePiece::Item(item)) => self.item(item),
            Some(FilePiece::Head(_)) | None => {}
        }
        Ok(piece)
    }

    fn format(&self) -> Format {
        self.source.format()
    }

    fn share(&mut self, is_shared: bool) {
        self.source.share(is_shared);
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

    fn items(alike: Option<HashSet<u64>>) -> Vec<Item> {
        let rules = Rules::default();
        let names = check(&mut open(LIST.as_bytes(), &rules).unwrap(), &mut |_| {}).unwrap().shared;
        let mut source =
            TellingApart::new(open(LIST.as_bytes(), &rules).unwrap(), SharedIds { names, alike });
        let mut items = Vec::new();
        while let Some(piece) = source.next_piece().unwrap() {
            if let FilePiece::Item(item) = piece {
                items.push(item);
            }
        }
        items
    }

    #[test]
    fn items_with_instructions_of_their_own_are_payments_of_their_own() {
        let checked = check(&mut open(LIST.as_bytes(), &Rules::default()).unwrap(), &mut |_| {}).unwrap();
        assert_eq!((checked.shared.len(), checked.twice.len()), (1, 1));
        let found = items(Some(checked.twice));
        let names = FileIds::new("party", "M");
        let ids: Vec<u128> = (0..).zip(&found).map(|(place, item)| names.item(item, place)).collect();
        let of_earlier_release = Item { end_to_end_id: "LOHN".to_owned(), ..Item::default() };
        assert_eq!(ids[0], names.item(&of_earlier_release, 0), "the first is found as it was paid before");
        assert_ne!(ids[0], ids[1]);
        let faults: Vec<bool> = found.iter().map(|item| item.fault.is_some()).collect();
        assert_eq!(faults, [false, false, true, false]);
    }

    #[test]
    fn a_file_that_an_earlier_release_took_stays_as_it_was_taken() {
        let faults: Vec<bool> = items(None).iter().map(|item| item.fault.is_some()).collect();
        assert_eq!(faults, [false, true, true, false]);
    }
}
