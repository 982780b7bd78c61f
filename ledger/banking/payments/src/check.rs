//! The whole-file check: reads a file to its end before anything of it is done.
//!
//! Refuses a file that breaks its format, has another number of items or another sum than it says, or no items. What is
//! wrong with single items is counted and named, and refuses those only.
//! Memory does not grow with the items: ids that stand there twice are found beside it (`duplicates.rs`).

use crate::duplicates::Hashes;
use crate::item::{Act, Block, DUE, FilePiece, Format, Head, Item, ItemSource, Sum};
use crate::item_hash::{hash, whole_hash};
use crate::reason::{FileFault, ItemFault, Reason};
use fen_terms::Day;
use std::collections::{BTreeMap, HashSet};
use std::io;

/// Faults of items that are named; the rest are counted.
pub const NAMED_MAX: usize = 20;

/// Days that are counted one by one; what further ones a file states only goes into its first and last day.
const DAYS_MAX: usize = 4_096;

/// The most items that one file may have: positions are kept in result files of 32 bytes an item.
pub const ITEMS_MAX: u64 = 1 << 30;

/// What a file was found to hold.
#[derive(Clone, Debug)]
pub struct CheckedFile {
    /// What it says of itself.
    pub head: Head,
    /// Its form.
    pub format: Format,
    /// How many items.
    pub items: u64,
    /// What they come to in major units, whatever their currencies.
    pub sum: Sum,
    /// The same in minor units, of one currency; zero where there are several.
    pub minor: u128,
    /// That currency's number, or zero.
    pub ledger: u32,
    /// The first day on which something is to be done, where every item names one.
    pub first_on: Option<Day>,
    /// Whether all items are for the same day.
    pub is_one_day: bool,
    /// The days that items state, and how many transfers and loan events are for each.
    pub days: BTreeMap<Day, [u64; 2]>,
    /// Items of each kind: transfers, disbursements, repayments.
    pub acts: [u64; 3],
    /// Whether some ask for whatever is due, which no sum knows beforehand.
    pub asks_for_due: bool,
    /// Items that can't be carried out as they are written.
    pub faults: u64,
    /// Some of them, with their places counted from one.
    pub named: Vec<(u64, String, ItemFault)>,
    /// Items that stand in the file twice, with the same id, instruction and block, as hashes: candidates.
    pub twice: HashSet<u64>,
    /// Ids that several items have, as hashes.
    pub shared: HashSet<u64>,
}

/// Reads a file to its end. `watch` is told after every item.
///
/// # Errors
/// Why the file is refused.
pub fn check(source: &mut dyn ItemSource, watch: &mut dyn FnMut(u64)) -> Result<CheckedFile, FileFault> {
    let mut found = FileReading::default();
    while let Some(piece) = source.next_piece()? {
        match piece {
            FilePiece::Head(head) => found.head = *head,
            FilePiece::Block(block) => {
                found.end_block()?;
                found.block = *block;
            }
            FilePiece::Item(item) => {
                found.item(&item)?;
                watch(found.items);
            }
        }
    }
    found.end_block()?;
    found.end(source.format())
}

#[derive(Default)]
struct FileReading {
    head: Head,
    block: Block,
    block_items: u64,
    block_sum: Sum,
    items: u64,
    sum: Sum,
    minor: u128,
    ledger: Option<u32>,
    first_on: Option<Day>,
    is_any_at_once: bool,
    last_on: Option<Day>,
    days: BTreeMap<Day, [u64; 2]>,
    acts: [u64; 3],
    asks_for_due: bool,
    faults: u64,
    named: Vec<(u64, String, ItemFault)>,
    names: Hashes,
    whole_names: Hashes,
}

impl FileReading {
    fn item(&mut self, item: &Item) -> Result<(), FileFault> {
        self.items += 1;
        self.block_items += 1;
        if self.items > ITEMS_MAX {
            return Err(FileFault::format("", format!("more than {ITEMS_MAX} items")).help("split the file"));
        }
        if let Some(name) = item.name() {
            let whole = whole_hash(name, item, &self.block.id);
            let pushed = self.names.push(hash(name)).and_then(|()| self.whole_names.push(whole));
            pushed.map_err(|error| unsorted(&error))?;
        }
        if let Some(fault) = &item.fault {
            self.fault(&item.end_to_end_id, (**fault).clone());
        }
        let place = match item.act {
            Act::Transfer => 0,
            Act::Disburse => 1,
            Act::Repay => 2,
        };
        self.acts[place] += 1;
        self.asks_for_due |= item.amount == DUE;
        let sum = item.control();
        let too_much =
            || FileFault::of(Reason::AmountInvalid, "", "the items come to more than can be reckoned");
        self.sum = self.sum.plus(sum).ok_or_else(too_much)?;
        self.block_sum = self.block_sum.plus(sum).ok_or_else(too_much)?;
        self.minor = self.minor.checked_add(item.stated()).ok_or_else(too_much)?;
        if item.amount != 0 && *self.ledger.get_or_insert(item.ledger) != item.ledger {
            self.ledger = Some(0);
        }
        match item.on {
            Some(on) => {
                self.first_on = Some(self.first_on.map_or(on, |first| first.min(on)));
                self.last_on = self.last_on.max(Some(on));
                if self.days.len() < DAYS_MAX || self.days.contains_key(&on) {
                    self.days.entry(on).or_default()[usize::from(item.act != Act::Transfer)] += 1;
                }
            }
            None => self.is_any_at_once = true,
        }
        Ok(())
    }

    fn fault(&mut self, id: &str, fault: ItemFault) {
        self.faults += 1;
        if self.named.len() < NAMED_MAX {
            self.named.push((self.items, id.to_owned(), fault));
        }
    }

    fn end_block(&mut self) -> Result<(), FileFault> {
        let place = format!("block '{}'", self.block.id);
        let agreed = agree(&place, (self.block.items, self.block_items), (self.block.sum, self.block_sum));
        agreed.map_err(|fault| self.with_cause(fault))?;
        (self.block_items, self.block_sum) = (0, Sum::default());
        Ok(())
    }

    /// A sum that is wrong is mostly so because of an amount that cannot be read.
    fn with_cause(&self, fault: FileFault) -> FileFault {
        let unread = self.named.iter().find(|(_, _, fault)| {
            [Reason::AmountInvalid, Reason::AmountZero, Reason::AmountNotAllowed].contains(&fault.reason)
        });
        match unread {
            Some((place, id, cause)) if fault.reason == Reason::ControlSumWrong => fault
                .help(format!("nothing of it was done; correct item {place} '{id}' first: {}", cause.what)),
            Some(_) | None => fault,
        }
    }

    fn end(self, format: Format) -> Result<CheckedFile, FileFault> {
        if self.items == 0 {
            return Err(FileFault::format("", "the file has no items"));
        }
        let agreed = agree("group header", (self.head.items, self.items), (self.head.sum, self.sum));
        agreed.map_err(|fault| self.with_cause(fault))?;
        let shared = self.names.twice().map_err(|error| unsorted(&error))?;
        let twice = if shared.is_empty() { Ok(HashSet::new()) } else { self.whole_names.twice() };
        let twice = twice.map_err(|error| unsorted(&error))?;
        let ledger = self.ledger.unwrap_or(0);
        Ok(CheckedFile {
            head: self.head,
            format,
            items: self.items,
            sum: self.sum,
            minor: if ledger == 0 { 0 } else { self.minor },
            ledger,
            first_on: self.first_on.filter(|_| !self.is_any_at_once),
            is_one_day: self.first_on == self.last_on && !(self.is_any_at_once && self.first_on.is_some()),
            days: self.days,
            acts: self.acts,
            asks_for_due: self.asks_for_due,
            faults: self.faults,
            named: self.named,
            twice,
            shared,
        })
    }
}

/// Ids of long files are sorted beside memory.
fn unsorted(error: &io::Error) -> FileFault {
    FileFault::of(Reason::Narrative, "", format!("the temporary folder cannot be written: {error}"))
}

/// What is said must be what is there.
fn agree(place: &str, items: (Option<u64>, u64), sum: (Option<Sum>, Sum)) -> Result<(), FileFault> {
    if let (Some(said), there) = items
        && said != there
    {
        let what = format!("NbOfTxs says {said}, there are {there}");
        return Err(FileFault::of(Reason::CountWrong, place, what));
    }
    if let (Some(said), there) = sum
        && said != there
    {
        return Err(FileFault::of(
            Reason::ControlSumWrong,
            place,
            format!("CtrlSum says {said}, the items come to {there}"),
        ));
    }
    Ok(())
}
