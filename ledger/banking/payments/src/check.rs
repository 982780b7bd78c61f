//! File-level validation: reads the entire file before any item is executed.
//!
//! Rejects a file that violates its format, whose item count or sum differs from the declared value, or that
//! has no items. Errors in individual items are counted and listed, and reject only those items. Memory use
//! does not grow with the number of items: duplicate ids are detected on disk (`duplicates.rs`).

use crate::duplicates::DuplicateDetector;
use crate::item::{
    AMOUNT_DUE_SENTINEL, ControlSum, FileElement, FileHeader, ItemOperation, ItemSource, PaymentBlock,
    PaymentFileFormat, PaymentItem,
};
use crate::item_hash::{hash_all_item_ids, hash_id};
use crate::reason::{FileError, ItemError, Reason};
use crate::values::{currency_code, format_money};
use fen_book::payment_files::BatchAcceptanceMode;
use fen_messages::{LocalizableMessage, message};
use fen_terms::Day;
use std::collections::{BTreeMap, HashSet};
use std::io;

/// The maximum number of item errors that are listed. Further errors are only counted.
pub const LISTED_ERRORS_MAX: usize = 20;

/// The maximum number of distinct days that are counted. Further days affect only the file's first and last
/// day.
const DISTINCT_ITEM_DATES_MAX: usize = 4_096;

/// The maximum number of items in a file. Result files store 32 bytes for each item position.
pub const FILE_ITEMS_MAX: u64 = 1 << 30;

/// A summary of a validated file.
#[derive(Clone, Default, Debug)]
pub struct CheckedFile {
    /// The file's header.
    pub header: FileHeader,
    /// The file format.
    pub format: PaymentFileFormat,
    /// The number of items.
    pub item_count: u64,
    /// The sum of the items in major units, regardless of currency.
    pub control_sum: ControlSum,
    /// The sum in minor units if there is one currency, otherwise zero.
    pub total_minor_units: u128,
    /// The sum in minor units for each currency, by numeric code.
    pub currency_sums: BTreeMap<u32, u128>,
    /// The numeric code of that currency, or zero.
    pub ledger: u32,
    /// The earliest execution date, if every item specifies one.
    pub first_execution_date: Option<Day>,
    /// Whether all items are for the same day.
    pub has_single_execution_date: bool,
    /// The dates that items specify, each with its number of transfers and of loan events.
    pub item_counts_by_date: BTreeMap<Day, [u64; 2]>,
    /// The number of instant transfers on each of those dates that has any.
    pub instant_counts_by_date: BTreeMap<Day, u64>,
    /// The number of items of each kind: transfers, disbursements, repayments.
    pub action_counts: [u64; 3],
    /// Whether any item requests the amount due, which a control sum cannot include in advance.
    pub requests_amount_due: bool,
    /// The number of items that cannot be executed as written.
    pub invalid_item_count: u64,
    /// The first few invalid items, with their 1-based positions.
    pub error_samples: Vec<(u64, String, ItemError)>,
    /// Hashes of candidate duplicates: items with the same id, instruction and block.
    pub duplicate_hashes: HashSet<u64>,
    /// Hashes of the ids that several items share.
    pub repeated_id_hashes: HashSet<u64>,
}

impl CheckedFile {
    /// Returns whether instant transfers are executed without waiting for a business day. In an all-or-nothing
    /// file they wait for any other items.
    pub(crate) fn executes_instantly(&self) -> bool {
        self.header.acceptance_mode == BatchAcceptanceMode::Items
            || self.instant_counts_by_date.values().sum::<u64>() == self.item_count
    }

    /// Returns the total of each currency in major units, with the currency's code.
    pub fn formatted_totals(&self) -> impl Iterator<Item = (String, &'static str)> {
        self.currency_sums
            .iter()
            .map(|(ledger, minor)| (format_money(*minor, *ledger), currency_code(*ledger)))
    }
}

/// Reads and validates an entire file. Calls `on_progress` after every item.
///
/// # Errors
/// Returns an error with the reason if the file is rejected.
pub fn validate_file(
    source: &mut dyn ItemSource,
    on_progress: &mut dyn FnMut(u64),
) -> Result<CheckedFile, FileError> {
    let mut validator = FileValidator::default();
    while let Some(record) = source.next_element()? {
        match record {
            FileElement::Header(head) => validator.file.header = *head,
            FileElement::Block(block) => {
                validator.verify_block_totals()?;
                validator.block = *block;
            }
            FileElement::Item(item) => {
                validator.validate_item(&item)?;
                on_progress(validator.file.item_count);
            }
        }
    }
    validator.verify_block_totals()?;
    validator.finish(source.format())
}

#[derive(Default)]
struct FileValidator {
    /// The summary of the items so far. [`Self::finish`] completes it.
    file: CheckedFile,
    block: PaymentBlock,
    block_item_count: u64,
    block_sum: ControlSum,
    ledger: Option<u32>,
    has_immediate_items: bool,
    last_execution_date: Option<Day>,
    id_hashes: DuplicateDetector,
    full_key_hashes: DuplicateDetector,
}

impl FileValidator {
    fn validate_item(&mut self, item: &PaymentItem) -> Result<(), FileError> {
        self.file.item_count += 1;
        self.block_item_count += 1;
        if self.file.item_count > FILE_ITEMS_MAX {
            return Err(FileError::malformed("", format!("more than {FILE_ITEMS_MAX} items"))
                .with_help("split the file"));
        }
        if let Some(name) = item.id_in_file() {
            let full_key_hash = hash_all_item_ids(name, item, &self.block.id);
            let pushed =
                self.id_hashes.push(hash_id(name)).and_then(|()| self.full_key_hashes.push(full_key_hash));
            pushed.map_err(|error| external_sort_error(&error))?;
        }
        if let Some(error) = &item.error {
            self.record_item_error(&item.end_to_end_id, (**error).clone());
        }
        let index = match item.operation {
            ItemOperation::Transfer => 0,
            ItemOperation::Disburse => 1,
            ItemOperation::Repay => 2,
        };
        self.file.action_counts[index] += 1;
        self.file.requests_amount_due |= item.amount == AMOUNT_DUE_SENTINEL;
        let sum = item.control_sum();
        let overflow =
            || FileError::with_reason(Reason::AmountInvalid, "", "the sum of the items is too large");
        self.file.control_sum = self.file.control_sum.checked_add(sum).ok_or_else(overflow)?;
        self.block_sum = self.block_sum.checked_add(sum).ok_or_else(overflow)?;
        self.file.total_minor_units =
            self.file.total_minor_units.checked_add(item.specified_amount()).ok_or_else(overflow)?;
        if item.amount != 0 {
            // This cannot overflow, because the sum over all currencies did not.
            *self.file.currency_sums.entry(item.ledger).or_default() += item.specified_amount();
        }
        if item.amount != 0 && *self.ledger.get_or_insert(item.ledger) != item.ledger {
            self.ledger = Some(0);
        }
        match item.execution_date {
            Some(on) => {
                self.file.first_execution_date =
                    Some(self.file.first_execution_date.map_or(on, |first| first.min(on)));
                self.last_execution_date = self.last_execution_date.max(Some(on));
                if self.file.item_counts_by_date.len() < DISTINCT_ITEM_DATES_MAX
                    || self.file.item_counts_by_date.contains_key(&on)
                {
                    self.file.item_counts_by_date.entry(on).or_default()
                        [usize::from(item.operation != ItemOperation::Transfer)] += 1;
                    if item.is_instant {
                        *self.file.instant_counts_by_date.entry(on).or_default() += 1;
                    }
                }
            }
            None => self.has_immediate_items = true,
        }
        Ok(())
    }

    fn record_item_error(&mut self, id: &str, error: ItemError) {
        self.file.invalid_item_count += 1;
        if self.file.error_samples.len() < LISTED_ERRORS_MAX {
            self.file.error_samples.push((self.file.item_count, id.to_owned(), error));
        }
    }

    fn verify_block_totals(&mut self) -> Result<(), FileError> {
        let location = format!("block '{}'", self.block.id);
        let verified = verify_totals(
            &location,
            (self.block.declared_item_count, self.block_item_count),
            (self.block.declared_control_sum, self.block_sum),
        );
        verified.map_err(|error| self.with_likely_cause(error))?;
        (self.block_item_count, self.block_sum) = (0, ControlSum::default());
        Ok(())
    }

    /// Adds the likely cause to a control sum mismatch, which is usually an amount that cannot be parsed.
    fn with_likely_cause(&self, error: FileError) -> FileError {
        let invalid_amount = self.file.error_samples.iter().find(|(_, _, error)| {
            [Reason::AmountInvalid, Reason::AmountZero, Reason::AmountNotAllowed].contains(&error.reason)
        });
        match invalid_amount {
            Some((position, id, cause)) if error.reason == Reason::ControlSumWrong => {
                error.with_help(LocalizableMessage::with_nested_arguments(
                    "error-no-item-was-executed",
                    [
                        ("item", position.to_string().into()),
                        ("id", id.into()),
                        ("message", cause.message.clone()),
                    ],
                ))
            }
            Some(_) | None => error,
        }
    }

    fn finish(self, format: PaymentFileFormat) -> Result<CheckedFile, FileError> {
        if self.file.item_count == 0 {
            return Err(FileError::malformed("", message!("error-file-has-no-items")));
        }
        let verified = verify_totals(
            "group header",
            (self.file.header.declared_item_count, self.file.item_count),
            (self.file.header.declared_control_sum, self.file.control_sum),
        );
        verified.map_err(|error| self.with_likely_cause(error))?;
        let repeated_id_hashes =
            self.id_hashes.into_duplicate_hashes().map_err(|error| external_sort_error(&error))?;
        let duplicate_hashes = if repeated_id_hashes.is_empty() {
            Ok(HashSet::new())
        } else {
            self.full_key_hashes.into_duplicate_hashes()
        };
        let duplicate_hashes = duplicate_hashes.map_err(|error| external_sort_error(&error))?;
        let ledger = self.ledger.unwrap_or(0);
        Ok(CheckedFile {
            format,
            total_minor_units: if ledger == 0 { 0 } else { self.file.total_minor_units },
            ledger,
            first_execution_date: self.file.first_execution_date.filter(|_| !self.has_immediate_items),
            has_single_execution_date: self.file.first_execution_date == self.last_execution_date
                && !(self.has_immediate_items && self.file.first_execution_date.is_some()),
            duplicate_hashes,
            repeated_id_hashes,
            ..self.file
        })
    }
}

/// Converts an error from sorting the ids of a large file on disk.
fn external_sort_error(error: &io::Error) -> FileError {
    FileError::with_reason(Reason::Narrative, "", format!("cannot write to the temporary directory: {error}"))
}

/// Checks that the declared item count and control sum match the actual values.
fn verify_totals(
    location: &str,
    items: (Option<u64>, u64),
    sum: (Option<ControlSum>, ControlSum),
) -> Result<(), FileError> {
    if let (Some(declared), actual) = items
        && declared != actual
    {
        let message = message!("error-nboftxs-is-but-item-count-is", declared, actual);
        return Err(FileError::with_reason(Reason::CountWrong, location, message));
    }
    if let (Some(declared), actual) = sum
        && declared != actual
    {
        return Err(FileError::with_reason(
            Reason::ControlSumWrong,
            location,
            message!("error-ctrlsum-is-but-items-sum-to", declared, actual),
        ));
    }
    Ok(())
}
