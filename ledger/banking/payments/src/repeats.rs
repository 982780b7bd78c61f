//! Detects duplicate payments: items with the same party, item id and payee as in an earlier file with a
//! different message id. A corrected file contains many of them and would pay them twice.
//!
//! | amount | dates | duplicate? |
//! |---|---|---|
//! | equal | equal, or one payment has no date and they are less than [`DUPLICATE_WINDOW_DAYS`] apart | yes |
//! | different | equal | yes: the amount already paid is reported, so that an operator can pay the difference |
//! | either | less than [`REGENERATED_FILE_WINDOW_DAYS`] apart | only if most of the file matches the earlier one with equal amounts: the list was regenerated on another day |
//!
//! A payment without a date is dated on the day its file is received. A disbursement or a receipt never recurs, so
//! without a date it matches one of any age.
//!
//! Earlier files in the same directory are compared using their index (`crate::payment_index`) and the
//! outcome of each payment. For a remote file (one not stored in this directory), the ledger is queried for
//! the ids that the items would have under that file's message id.
//!
//! **Limits.** A file that ended at least [`DUPLICATE_WINDOW_DAYS`] before the new file's first date cannot
//! overlap it otherwise, and is compared only if it is stored locally and the new file has such items. Memory use is `WINDOW` items plus 48 bytes per duplicate. Each remote file
//! costs a lookup of the new file's items. Among payments with the same id, payee and amount, only the
//! first `DATE_MATCH_CANDIDATES_MAX` unmatched ones are compared with an earlier payment.

mod parties;
mod remote;
mod window;

use crate::check::LISTED_ERRORS_MAX;
use crate::file_store::{FileInspection, FileStore, FileStoreError};
use crate::ids::FileIds;
use crate::item::{FileElement, ItemSource, PaymentItem};
use crate::ledger::PaymentLedger;
use crate::run::RunError;
use crate::shared_ids::repeated_id_qualifier;
use fen_book::payment_files::{BatchEntry, BatchFile};
use parties::is_same_party;
use remote::find_in_remote_files;
use std::collections::HashSet;
use window::DuplicateMatchWindow;

/// Two otherwise identical payments, one of which has no date, are duplicates if they are fewer than this
/// many days apart.
pub const DUPLICATE_WINDOW_DAYS: i32 = 28;

/// A regenerated list is dated fewer than this many days from the original. Weekly wages fall outside this
/// window.
pub const REGENERATED_FILE_WINDOW_DAYS: i32 = 7;

/// An item that an earlier file has paid or is about to pay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DuplicateItem {
    /// The 1-based position in the new file.
    pub position: u64,
    /// The item id.
    pub id: String,
    /// The amount, in minor units.
    pub amount: u128,
    /// The currency's ISO 4217 number.
    pub ledger: u32,
    /// The earlier file's message id.
    pub earlier_message_id: String,
    /// Whether the earlier file has already paid it. If not, it will.
    pub is_paid: bool,
    /// The amount that the earlier file paid or will pay. It differs from `amount` if the item was corrected.
    pub earlier_amount: u128,
}

impl DuplicateItem {
    /// Returns whether the earlier file has a different amount for the item.
    pub fn is_changed(&self) -> bool {
        self.earlier_amount != self.amount
    }
}

/// An item that no earlier file has paid.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NonDuplicatePayment {
    /// The 1-based position in the file.
    pub position: u64,
    /// The item id.
    pub id: String,
    /// The amount, in minor units.
    pub amount: u128,
    /// The currency's ISO 4217 number.
    pub ledger: u32,
}

/// The duplicate items and the new items of a file.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct DuplicateReport {
    /// Number of duplicates.
    pub count: u64,
    /// Number of duplicates whose amount differs from the earlier file's.
    pub changed_amount_count: u64,
    /// A sample of the duplicates.
    pub samples: Vec<DuplicateItem>,
    /// The 0-based positions of all duplicates in the file, in ascending order.
    pub positions: Vec<u64>,
    /// Number of new items. Reported only if there are duplicates.
    pub new_count: u64,
    /// A sample of the new items.
    pub new_samples: Vec<NonDuplicatePayment>,
}

/// An item of the new file that was found in an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct DuplicateMatch {
    /// The 0-based position in the new file.
    position: u64,
    is_amount_changed: bool,
    /// The index of the earlier file.
    earlier_file_index: usize,
    /// Whether the earlier file has already paid it.
    is_paid: bool,
    earlier_amount: u128,
    has_explicit_id: bool,
}

/// The confidence that two payments are the same.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum MatchConfidence {
    Certain,
    /// The payments are the same only if their files are the same list.
    IfSamePaymentList,
}

/// The overlap between one earlier file and the new file.
#[derive(Clone, Default, Debug)]
struct FileOverlap {
    /// The positions of the matching items with equal amounts.
    equal_amounts: HashSet<u64>,
    /// Whether any matching item has an explicit id.
    has_explicit_id: bool,
    /// Whether the earlier file or its outcomes are not stored locally.
    is_remote: bool,
    /// Items that are duplicates only if the files are the same list.
    probable_duplicates: Vec<DuplicateMatch>,
}

impl FileOverlap {
    fn record_match(
        &mut self,
        confidence: MatchConfidence,
        duplicate: DuplicateMatch,
        certain: &mut Vec<DuplicateMatch>,
    ) {
        self.equal_amounts.extend((!duplicate.is_amount_changed).then_some(duplicate.position));
        self.has_explicit_id |= duplicate.has_explicit_id;
        if confidence == MatchConfidence::Certain {
            certain.push(duplicate);
        } else {
            self.probable_duplicates.push(duplicate);
        }
    }

    /// Returns whether most of a file's `items` items are in the earlier file. A single payment without an id
    /// does not count as a list, because some are made daily.
    fn is_regenerated_file(&self, items: u64) -> bool {
        let count = self.equal_amounts.len() as u64;
        count * 2 > items && (self.has_explicit_id || count > 1)
    }
}

/// Searches earlier files for the items of a new file. `open` must return a reader at the start of the new
/// file.
///
/// # Errors
/// See [`RunError`].
pub fn find_duplicate_payments<'a>(
    ledger: &dyn PaymentLedger,
    file_dir: &FileStore,
    inspected: &FileInspection,
    open: &dyn Fn() -> Result<Box<dyn ItemSource + 'a>, FileStoreError>,
) -> Result<DuplicateReport, RunError> {
    let files = earlier_files(ledger, inspected)?;
    if files.is_empty() {
        return Ok(DuplicateReport::default());
    }
    let file = &inspected.registry_record;
    let first_item_date = inspected.validation_summary.item_counts_by_date.keys().next();
    let first = first_item_date.map_or(file.first_on.get(), |day| day.number().min(file.first_on.get()));
    let is_old =
        |entry: &BatchEntry| entry.state.has_ended() && entry.next_on.get() <= first - DUPLICATE_WINDOW_DAYS;
    let mut found = Vec::new();
    let mut overlaps = vec![FileOverlap::default(); files.len()];
    let (mut items, mut count) = (ItemReader::new(open()?), 0);
    loop {
        let mut window = DuplicateMatchWindow::read(&mut items, file)?;
        if window.payments.is_empty() {
            break;
        }
        count += window.item_count;
        let has_one_offs = window.payments.iter().any(|payment| payment.is_one_off);
        for ((entry, overlap), file_index) in files.iter().zip(&mut overlaps).zip(0..) {
            if overlap.is_remote || (is_old(entry) && !has_one_offs) {
                continue;
            }
            let mut record = |confidence, duplicate| {
                overlap.record_match(
                    confidence,
                    DuplicateMatch { earlier_file_index: file_index, ..duplicate },
                    &mut found,
                );
            };
            overlap.is_remote = !window.match_earlier_file(file_dir, entry, &mut record)? && !is_old(entry);
        }
    }
    merge_matches(&mut found, &mut overlaps, count);
    if overlaps.iter().any(|overlap| overlap.is_remote) {
        let items = ItemReader::new(open()?);
        let remote_matches = find_in_remote_files(ledger, &files, &mut overlaps, inspected, items, &found)?;
        found.extend(remote_matches);
        merge_matches(&mut found, &mut overlaps, count);
    }
    if found.is_empty() {
        return Ok(DuplicateReport::default());
    }
    build_report(ItemReader::new(open()?), &found, &files)
}

/// Adds the likely duplicates from each earlier file that is the same list as the new file, then sorts by
/// position and keeps one match per item.
fn merge_matches(found: &mut Vec<DuplicateMatch>, overlaps: &mut [FileOverlap], items: u64) {
    for overlap in overlaps.iter_mut().filter(|overlap| overlap.is_regenerated_file(items)) {
        found.append(&mut overlap.probable_duplicates);
    }
    found.sort_unstable();
    found.dedup_by_key(|duplicate| duplicate.position);
}

/// Builds the report of duplicate and new items.
fn build_report(
    mut items: ItemReader<'_>,
    found: &[DuplicateMatch],
    files: &[BatchEntry],
) -> Result<DuplicateReport, RunError> {
    let positions: Vec<u64> = found.iter().map(|duplicate| duplicate.position).collect();
    let changed_amount_count = found.iter().filter(|duplicate| duplicate.is_amount_changed).count() as u64;
    let mut duplicates = DuplicateReport {
        count: positions.len() as u64,
        changed_amount_count,
        positions,
        ..DuplicateReport::default()
    };
    while let Some((position, item)) = items.next()? {
        let id = || item.id_in_file().unwrap_or(&item.end_to_end_id).to_owned();
        let (amount, ledger, item_number) = (item.specified_amount(), item.ledger, position + 1);
        match found.binary_search_by_key(&position, |duplicate| duplicate.position) {
            Ok(index) if duplicates.samples.len() < LISTED_ERRORS_MAX => {
                let DuplicateMatch { earlier_file_index, is_paid, is_amount_changed, earlier_amount, .. } =
                    found[index];
                let earlier_message_id =
                    files.get(earlier_file_index).map(|entry| entry.file.message_id.clone());
                let earlier_message_id = earlier_message_id.unwrap_or_default();
                let earlier_amount = if is_amount_changed { earlier_amount } else { amount };
                let (position, id) = (item_number, id());
                duplicates.samples.push(DuplicateItem {
                    position,
                    id,
                    amount,
                    ledger,
                    earlier_message_id,
                    is_paid,
                    earlier_amount,
                });
            }
            Ok(_) => {}
            Err(_) => {
                duplicates.new_count += 1;
                if duplicates.new_samples.len() < LISTED_ERRORS_MAX {
                    duplicates.new_samples.push(NonDuplicatePayment {
                        position: item_number,
                        id: id(),
                        amount,
                        ledger,
                    });
                }
            }
        }
    }
    Ok(duplicates)
}

/// Returns the same party's other files that have paid or will pay something, in order of submission.
fn earlier_files(
    ledger: &dyn PaymentLedger,
    inspected: &FileInspection,
) -> Result<Vec<BatchEntry>, RunError> {
    let file = &inspected.registry_record;
    let mut entries = ledger.batches(None)?;
    let party = &inspected.validation_summary.header.initiator;
    // The registry truncates long names, so compare such parties by their files' keys.
    let is_same_party_as = |other: &BatchFile| {
        if file.initiator.len() < party.len() {
            FileIds::new(party, &other.message_id).key() == other.key
        } else {
            is_same_party(&other.initiator, party)
        }
    };
    entries.retain(|entry| {
        let other = &entry.file;
        let is_irrelevant = entry.state.has_ended() && entry.progress.taken == 0;
        !is_irrelevant && other.key != file.key && is_same_party_as(other)
    });
    entries.sort_by_key(|entry| entry.submitted_at);
    Ok(entries)
}

/// A sequential reader of a file's items.
struct ItemReader<'a> {
    source: Box<dyn ItemSource + 'a>,
    position: u64,
    block_id: String,
}

impl<'a> ItemReader<'a> {
    fn new(source: Box<dyn ItemSource + 'a>) -> Self {
        Self { source, position: 0, block_id: String::new() }
    }

    /// Returns the next executable item with its 0-based position.
    fn next(&mut self) -> Result<Option<(u64, PaymentItem)>, RunError> {
        while let Some(element) = self.source.next_element()? {
            let item = match element {
                FileElement::Item(item) => item,
                FileElement::Block(block) => {
                    self.block_id = block.id;
                    continue;
                }
                FileElement::Header(_) => continue,
            };
            self.position += 1;
            if item.error.is_none() {
                return Ok(Some((self.position - 1, item)));
            }
        }
        Ok(None)
    }

    fn read_items(&mut self, count: usize) -> Result<Vec<(u64, PaymentItem)>, RunError> {
        let mut items = Vec::new();
        while items.len() < count
            && let Some((position, mut item)) = self.next()?
        {
            // In an earlier file, the item may follow another item with the same id.
            let discriminator = repeated_id_qualifier(&item, &self.block_id);
            item.disambiguator = (!discriminator.is_empty()).then(|| discriminator.into());
            items.push((position, item));
        }
        Ok(items)
    }
}

/// The date of a payment: its own, or else the date on which its file was accepted.
#[derive(Clone, Copy)]
struct PaymentDate {
    day: i32,
    is_specified: bool,
}

impl PaymentDate {
    fn new(specified: Option<i32>, accepted_on: i32) -> Self {
        Self { day: specified.unwrap_or(accepted_on), is_specified: specified.is_some() }
    }
}

/// Decides from their dates whether two payments with the same id and payee are the same.
fn match_confidence(one: PaymentDate, other: PaymentDate, has_same_amount: bool) -> Option<MatchConfidence> {
    let days_apart = (one.day - other.day).abs();
    let is_date_flexible = has_same_amount && !(one.is_specified && other.is_specified);
    match days_apart {
        0 => Some(MatchConfidence::Certain),
        _ if is_date_flexible && days_apart < DUPLICATE_WINDOW_DAYS => Some(MatchConfidence::Certain),
        _ if days_apart < REGENERATED_FILE_WINDOW_DAYS => Some(MatchConfidence::IfSamePaymentList),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_determine_duplicate_confidence() {
        let (monday, tuesday, next_week, next_month) = (20_000, 20_001, 20_007, 20_028);
        let confidence_of = |specified: Option<i32>, on, other, has_same_amount| {
            match_confidence(
                PaymentDate::new(specified, on),
                PaymentDate::new(other, monday),
                has_same_amount,
            )
        };
        assert_eq!(confidence_of(None, tuesday, None, true), Some(MatchConfidence::Certain));
        assert_eq!(confidence_of(Some(tuesday), tuesday, None, true), Some(MatchConfidence::Certain));
        assert_eq!(confidence_of(None, next_month, None, true), None);
        assert_eq!(
            confidence_of(Some(monday), monday, Some(monday), false),
            Some(MatchConfidence::Certain),
            "a corrected amount"
        );
        assert_eq!(
            confidence_of(Some(tuesday), monday, Some(monday), true),
            Some(MatchConfidence::IfSamePaymentList)
        );
        assert_eq!(confidence_of(None, tuesday, None, false), Some(MatchConfidence::IfSamePaymentList));
        assert_eq!(confidence_of(Some(next_week), monday, Some(monday), true), None, "weekly wages");
    }
}
