//! The whole-file check: reads a file to its end before anything of it is done.
//!
//! Refuses a file that breaks its format, has another number of items or another sum than it says, or no items. What is
//! wrong with single items is counted and named, and refuses those only.
//! Memory does not grow with the items: ids that stand there twice are found beside it (`duplicates.rs`).

use crate::duplicates::DuplicateDetector;
use crate::item::{Operation, Block, DUE, FileElement, Format, FileHeader, Item, ItemSource, Sum};
use crate::item_hash::{hash, full_hash};
use crate::reason::{FileError, ItemError, Reason};
use fen_terms::Day;
use std::collections::{BTreeMap, HashSet};
use std::io;

/// Faults of items that are named; the rest are counted.
pub const LISTED_ERRORS_MAX: usize = 20;

/// Days that are counted one by one; what further ones a file states only goes into its first and last day.
const DAYS_MAX: usize = 4_096;

/// The most items that one file may have: positions are kept in result files of 32 bytes an item.
pub const ITEMS_MAX: u64 = 1 << 30;

/// What a file was found to hold.
#[derive(Clone, Debug)]
pub struct CheckedFile {
    /// What it says of itself.
    pub head: FileHeader,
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
    pub action_counts: [u64; 3],
    /// Whether some ask for whatever is due, which no sum knows beforehand.
    pub requests_amount_due: bool,
    /// Items that can't be carried out as they are written.
    pub errors: u64,
    /// Some of them, with their places counted from one.
    pub listed_errors: Vec<(u64, String, ItemError)>,
    /// Items that stand in the file twice, with the same id, instruction and block, as hashes: candidates.
    pub duplicates: HashSet<u64>,
    /// Ids that several items have, as hashes.
    pub shared_ids: HashSet<u64>,
}

/// Reads a file to its end. `watch` is told after every item.
///
/// # Errors
/// Why the file is refused.
pub fn check(source: &mut dyn ItemSource, on_progress: &mut dyn FnMut(u64)) -> Result<CheckedFile, FileError> {
    let mut validator = FileValidator::default();
    while let Some(record) = source.next_element()? {
        match record {
            FileElement::Header(head) => validator.head = *head,
            FileElement::Block(block) => {
                validator.end_block()?;
                validator.block = *block;
            }
            FileElement::Item(item) => {
                validator.item(&item)?;
                on_progress(validator.items);
            }
        }
    }
    validator.end_block()?;
    validator.finish(source.format())
}

#[derive(Default)]
struct FileValidator {
    head: FileHeader,
    block: Block,
    block_items: u64,
    block_sum: Sum,
    items: u64,
    sum: Sum,
    minor: u128,
    ledger: Option<u32>,
    first_on: Option<Day>,
    has_immediate_items: bool,
    last_on: Option<Day>,
    days: BTreeMap<Day, [u64; 2]>,
    action_counts: [u64; 3],
    requests_amount_due: bool,
    errors: u64,
    listed_errors: Vec<(u64, String, ItemError)>,
    id_hashes: DuplicateDetector,
    full_key_hashes: DuplicateDetector,
}

impl FileValidator {
    fn item(&mut self, item: &Item) -> Result<(), FileError> {
        self.items += 1;
        self.block_items += 1;
        if self.items > ITEMS_MAX {
            return Err(FileError::format("", format!("more than {ITEMS_MAX} items")).help("split the file"));
        }
        if let Some(name) = item.name() {
            let full_key_hash = full_hash(name, item, &self.block.id);
            let pushed = self.id_hashes.push(hash(name)).and_then(|()| self.full_key_hashes.push(full_key_hash));
            pushed.map_err(|error| sort_error(&error))?;
        }
        if let Some(error) = &item.error {
            self.error(&item.end_to_end_id, (**error).clone());
        }
        let index = match item.operation {
            Operation::Transfer => 0,
            Operation::Disburse => 1,
            Operation::Repay => 2,
        };
        self.action_counts[index] += 1;
        self.requests_amount_due |= item.amount == DUE;
        let sum = item.control_sum();
        let overflow =
            || FileError::of(Reason::AmountInvalid, "", "the items come to more than can be reckoned");
        self.sum = self.sum.checked_add(sum).ok_or_else(overflow)?;
        self.block_sum = self.block_sum.checked_add(sum).ok_or_else(overflow)?;
        self.minor = self.minor.checked_add(item.specified_amount()).ok_or_else(overflow)?;
        if item.amount != 0 && *self.ledger.get_or_insert(item.ledger) != item.ledger {
            self.ledger = Some(0);
        }
        match item.on {
            Some(on) => {
                self.first_on = Some(self.first_on.map_or(on, |first| first.min(on)));
                self.last_on = self.last_on.max(Some(on));
                if self.days.len() < DAYS_MAX || self.days.contains_key(&on) {
                    self.days.entry(on).or_default()[usize::from(item.operation != Operation::Transfer)] += 1;
                }
            }
            None => self.has_immediate_items = true,
        }
        Ok(())
    }

    fn error(&mut self, id: &str, error: ItemError) {
        self.errors += 1;
        if self.listed_errors.len() < LISTED_ERRORS_MAX {
            self.listed_errors.push((self.items, id.to_owned(), error));
        }
    }

    fn end_block(&mut self) -> Result<(), FileError> {
        let location = format!("block '{}'", self.block.id);
        let verified = verify_totals(&location, (self.block.items, self.block_items), (self.block.sum, self.block_sum));
        verified.map_err(|error| self.with_cause(error))?;
        (self.block_items, self.block_sum) = (0, Sum::default());
        Ok(())
    }

    /// A sum that is wrong is mostly so because of an amount that cannot be read.
    fn with_cause(&self, error: FileError) -> FileError {
        let invalid_amount = self.listed_errors.iter().find(|(_, _, error)| {
            [Reason::AmountInvalid, Reason::AmountZero, Reason::AmountNotAllowed].contains(&error.reason)
        });
        match invalid_amount {
            Some((position, id, cause)) if error.reason == Reason::ControlSumWrong => error
                .help(format!("nothing of it was done; correct item {position} '{id}' first: {}", cause.message)),
            Some(_) | None => error,
        }
    }

    fn finish(self, format: Format) -> Result<CheckedFile, FileError> {
        if self.items == 0 {
            return Err(FileError::format("", "the file has no items"));
        }
        let verified = verify_totals("group header", (self.head.items, self.items), (self.head.sum, self.sum));
        verified.map_err(|error| self.with_cause(error))?;
        let shared_ids = self.id_hashes.duplicates().map_err(|error| sort_error(&error))?;
        let duplicates = if shared_ids.is_empty() { Ok(HashSet::new()) } else { self.full_key_hashes.duplicates() };
        let duplicates = duplicates.map_err(|error| sort_error(&error))?;
        let ledger = self.ledger.unwrap_or(0);
        Ok(CheckedFile {
            head: self.head,
            format,
            items: self.items,
            sum: self.sum,
            minor: if ledger == 0 { 0 } else { self.minor },
            ledger,
            first_on: self.first_on.filter(|_| !self.has_immediate_items),
            is_one_day: self.first_on == self.last_on && !(self.has_immediate_items && self.first_on.is_some()),
            days: self.days,
            action_counts: self.action_counts,
            requests_amount_due: self.requests_amount_due,
            errors: self.errors,
            listed_errors: self.listed_errors,
            duplicates,
            shared_ids,
        })
    }
}

/// Ids of long files are sorted beside memory.
fn sort_error(error: &io::Error) -> FileError {
    FileError::of(Reason::Narrative, "", format!("the temporary folder cannot be written: {error}"))
}

/// What is said must be what is there.
fn verify_totals(location: &str, items: (Option<u64>, u64), sum: (Option<Sum>, Sum)) -> Result<(), FileError> {
    if let (Some(declared), actual) = items
        && declared != actual
    {
        let message = format!("NbOfTxs says {declared}, there are {actual}");
        return Err(FileError::of(Reason::CountWrong, location, message));
    }
    if let (Some(declared), actual) = sum
        && declared != actual
    {
        return Err(FileError::of(
            Reason::ControlSumWrong,
            location,
            format!("CtrlSum says {declared}, the items come to {actual}"),
        ));
    }
    Ok(())
}
