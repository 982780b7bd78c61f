//! Payments that a file asks for once more: the same party, item id and payee as in an earlier file, under another message id. A
//! corrected file is full of them, and would pay them twice.
//!
//! | the amount is | the days are | it is a repeat |
//! |---|---|---|
//! | the same | the same, or one of both states none and they lie less than [`SAME_DAYS`] apart | yes |
//! | another | the same | yes: what was paid is told, for a person to pay the difference |
//! | either | less than [`SAME_LIST_DAYS`] apart | if most of the file is in the earlier one with the same amounts: the list was made again on another day |
//!
//! A payment that states no day is for the day on which its file comes.
//!
//! Earlier files that lie in the same folder are compared by their index ([`crate::payment_index`]) and by what became of each payment. Of
//! one that lies elsewhere, the books are asked for the ids that the items would have under its message id.
//!
//! **Limits.** A file that has ended before the first day of the new one, and [`SAME_DAYS`] more, holds nothing for its days and is not read.
//! Memory is that of `WINDOW` items, and 48 bytes for each that comes again. Of files that lie elsewhere the last `ELSEWHERE_MAX` are asked
//! for. Of payments with one id, payee and amount the first `DAYS_MAX` that are free are held against an earlier one.

use crate::ledger::PaymentLedger;
use crate::check::LISTED_ERRORS_MAX;
use crate::file_store::{FileStoreError, FileStore, FileInspection};
use crate::ids::FileIds;
use crate::item::{Operation, FileElement, Item, ItemSource};
use crate::item_hash::hash;
use crate::item_outcomes::Spool;
use crate::outcome::{Outcome, IsoStatus};
use crate::payment_index::{HashFilter, IndexedPayment, RUN_ITEMS as WINDOW};
use crate::run::RunError;
use crate::shared_ids::qualifier;
use fen_book::batches::{BatchEntry, BatchFile};
use fen_tabular::folded;
use std::collections::BTreeSet;

/// Files that lie elsewhere and are asked for in the books.
const REMOTE_FILES_MAX: usize = 64;

/// Ids that the books are asked for at once.
const LOOKUP_BATCH_SIZE: usize = 4_096;

/// Two payments alike, of which one states no day, are one if fewer days lie between them.
pub const DUPLICATE_WINDOW_DAYS: i32 = 28;

/// A list that is made again has another day, and less than so many lie between; wages of a week have more.
pub const SAME_LIST_WINDOW_DAYS: i32 = 7;

/// An item that an earlier file paid, or is about to pay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Duplicate {
    /// Its place in the new file, from one.
    pub position: u64,
    /// Its id.
    pub id: String,
    /// Its amount, in minor units.
    pub amount: u128,
    /// The currency's ISO 4217 number.
    pub ledger: u32,
    /// The earlier file's message id.
    pub earlier_message_id: String,
    /// Whether that one has paid it; else it will.
    pub is_paid: bool,
    /// What that one paid or will pay; another amount where this one was corrected.
    pub earlier_amount: u128,
}

impl Duplicate {
    /// Whether the earlier file has it with another amount.
    pub fn is_changed(&self) -> bool {
        self.earlier_amount != self.amount
    }
}

/// An item that no earlier file has paid.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewPayment {
    /// Its place in the file, from one.
    pub position: u64,
    /// Its id.
    pub id: String,
    /// Its amount, in minor units.
    pub amount: u128,
    /// The currency's ISO 4217 number.
    pub ledger: u32,
}

/// What a file asks for once more, and what beside it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Duplicates {
    /// How many items.
    pub count: u64,
    /// How many of these have another amount than in the earlier file.
    pub changed: u64,
    /// Some of them.
    pub samples: Vec<Duplicate>,
    /// The places of all of them in the file, from zero and rising.
    pub positions: Vec<u64>,
    /// How many items are new; told only where others are not.
    pub new_count: u64,
    /// Some of them.
    pub new_samples: Vec<NewPayment>,
}

/// An item of the new file that was found in an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct DuplicateMatch {
    /// Its place, from zero.
    position: u64,
    is_changed: bool,
    /// The earlier file.
    file: u32,
    /// Whether that has paid it.
    is_paid: bool,
    earlier_amount: u128,
    has_explicit_id: bool,
}

/// How sure it is that two payments are one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum MatchConfidence {
    Certain,
    /// If their files are one list.
    IfSameList,
}

/// What one earlier file has of the new one.
#[derive(Clone, Default, Debug)]
struct FileOverlap {
    /// Items with the same amounts.
    equal_amount_count: u64,
    /// Whether one of them has an id of its own.
    has_explicit_id: bool,
    /// What is a repeat if the files are one list.
    likely: Vec<DuplicateMatch>,
}

impl FileOverlap {
    fn record(&mut self, confidence: MatchConfidence, duplicate: DuplicateMatch, certain: &mut Vec<DuplicateMatch>) {
        self.equal_amount_count += u64::from(!duplicate.is_changed);
        self.has_explicit_id |= duplicate.has_explicit_id;
        if confidence == MatchConfidence::Certain { certain.push(duplicate) } else { self.likely.push(duplicate) }
    }

    /// Whether most of a file of so many items is in the earlier one. A single payment without an id is no list: some are made daily.
    fn is_same_list(&self, items: u64) -> bool {
        self.equal_amount_count * 2 > items && (self.has_explicit_id || self.equal_amount_count > 1)
    }
}

/// Looks for items of a file in earlier ones. `open` reads the new file from its beginning.
///
/// # Errors
/// See [`RunFault`].
pub fn find<'a>(
    ledger: &dyn PaymentLedger,
    file_dir: &FileStore,
    inspected: &FileInspection,
    open: &dyn Fn() -> Result<Box<dyn ItemSource + 'a>, FileStoreError>,
) -> Result<Duplicates, RunError> {
    let files = earlier_files(ledger, inspected)?;
    if files.is_empty() {
        return Ok(Duplicates::default());
    }
    let (mut found, mut remote_files) = (Vec::new(), BTreeSet::new());
    let mut overlaps = vec![FileOverlap::default(); files.len()];
    let (mut items, mut count) = (Items::new(open()?), 0);
    loop {
        let mut window = Window::read(&mut items, &inspected.file)?;
        if window.payments.is_empty() {
            break;
        }
        count += window.payments.len() as u64;
        for ((entry, overlap), file_index) in files.iter().zip(&mut overlaps).zip(0_u32..) {
            let mut record = |confidence, duplicate| {
                overlap.record(confidence, DuplicateMatch { file: file_index, ..duplicate }, &mut found);
            };
            if !remote_files.contains(&file_index) && !window.compare(file_dir, entry, &mut record)? {
                remote_files.insert(file_index);
            }
        }
    }
    merge_matches(&mut found, &mut overlaps, count);
    // The latest of them.
    let remote_files: Vec<u32> = remote_files.into_iter().rev().take(REMOTE_FILES_MAX).collect();
    if !remote_files.is_empty() {
        let (files, items) = ((&*files, &*remote_files), Items::new(open()?));
        let remote_matches = find_in_remote_files(ledger, files, inspected, items, (&found, &mut overlaps))?;
        found.extend(remote_matches);
        merge_matches(&mut found, &mut overlaps, count);
    }
    if found.is_empty() {
        return Ok(Duplicates::default());
    }
    build_report(Items::new(open()?), &found, &files)
}

/// Adds what is a repeat as its file is the same list as an earlier one; leaves one find for each item, in their order.
fn merge_matches(found: &mut Vec<DuplicateMatch>, overlaps: &mut [FileOverlap], items: u64) {
    for overlap in overlaps.iter_mut().filter(|overlap| overlap.is_same_list(items)) {
        found.append(&mut overlap.likely);
    }
    found.sort_unstable();
    found.dedup_by_key(|duplicate| duplicate.position);
}

/// Asks the books for items that were not found here, in files that lie elsewhere.
fn find_in_remote_files(
    ledger: &dyn PaymentLedger,
    (files, remote_files): (&[BatchEntry], &[u32]),
    inspected: &FileInspection,
    mut items: Items<'_>,
    (found, overlaps): (&[DuplicateMatch], &mut [FileOverlap]),
) -> Result<Vec<DuplicateMatch>, RunError> {
    let is_new =
        |(position, _): &(u64, Item)| found.binary_search_by_key(position, |duplicate| duplicate.position).is_err();
    let mut remote_matches = Vec::new();
    loop {
        let mut batch = items.take(LOOKUP_BATCH_SIZE)?;
        if batch.is_empty() {
            return Ok(remote_matches);
        }
        batch.retain(is_new);
        for file_index in remote_files {
            let (Some(entry), Some(overlap)) = (files.get(*file_index as usize), overlaps.get_mut(*file_index as usize))
            else {
                continue;
            };
            let before = remote_matches.len();
            for (confidence, duplicate) in find_in_ledger(ledger, entry, inspected, &batch)? {
                overlap.record(confidence, DuplicateMatch { file: *file_index, ..duplicate }, &mut remote_matches);
            }
            let certain: Vec<u64> = remote_matches[before..].iter().map(|duplicate| duplicate.position).collect();
            batch.retain(|(position, _)| !certain.contains(position));
        }
    }
}

/// Names what was found, and what is new beside it.
fn build_report(mut items: Items<'_>, found: &[DuplicateMatch], files: &[BatchEntry]) -> Result<Duplicates, RunError> {
    let positions: Vec<u64> = found.iter().map(|duplicate| duplicate.position).collect();
    let changed = found.iter().filter(|duplicate| duplicate.is_changed).count() as u64;
    let mut duplicates = Duplicates { count: positions.len() as u64, changed, positions, ..Duplicates::default() };
    while let Some((position, item)) = items.next()? {
        let id = || item.name().unwrap_or(&item.end_to_end_id).to_owned();
        let (amount, ledger, item_number) = (item.specified_amount(), item.ledger, position + 1);
        match found.binary_search_by_key(&position, |duplicate| duplicate.position) {
            Ok(index) if duplicates.samples.len() < LISTED_ERRORS_MAX => {
                let DuplicateMatch { file, is_paid, is_changed, earlier_amount, .. } = found[index];
                let earlier_message_id = files.get(file as usize).map(|entry| entry.file.message_id.clone());
                let earlier_message_id = earlier_message_id.unwrap_or_default();
                let earlier_amount = if is_changed { earlier_amount } else { amount };
                let (position, id) = (item_number, id());
                duplicates.samples.push(Duplicate { position, id, amount, ledger, earlier_message_id, is_paid, earlier_amount });
            }
            Ok(_) => {}
            Err(_) => {
                duplicates.new_count += 1;
                if duplicates.new_samples.len() < LISTED_ERRORS_MAX {
                    duplicates.new_samples.push(NewPayment { position: item_number, id: id(), amount, ledger });
                }
            }
        }
    }
    Ok(duplicates)
}

/// Other files of the same party that paid something or will, on the new file's days, in the order in which they came.
fn earlier_files(ledger: &dyn PaymentLedger, inspected: &FileInspection) -> Result<Vec<BatchEntry>, RunError> {
    let file = &inspected.file;
    let first_item_date = inspected.checked.days.keys().next().map_or(file.first_on.get(), |day| day.number());
    let first = first_item_date.min(file.first_on.get()) - DUPLICATE_WINDOW_DAYS;
    let mut entries = ledger.batches(None)?;
    let party = &inspected.checked.head.initiator;
    // The registry cuts long names: their files' keys tell whether they are one.
    let is_same_party_as = |other: &BatchFile| {
        if file.initiator.len() < party.len() {
            FileIds::new(party, &other.message_id).key() == other.key
        } else {
            is_same_party(&other.initiator, party)
        }
    };
    entries.retain(|entry| {
        let other = &entry.file;
        let is_irrelevant =
            entry.state.has_ended() && (entry.progress.taken == 0 || entry.next_on.get() <= first);
        !is_irrelevant && other.key != file.key && is_same_party_as(other)
    });
    entries.sort_by_key(|entry| entry.submitted_at);
    Ok(entries)
}

/// What stands behind the names of companies, in some files and not in others.
const LEGAL_FORMS: [&str; 28] = [
    "ltd",
    "limited",
    "inc",
    "incorporated",
    "corp",
    "corporation",
    "co",
    "company",
    "llc",
    "llp",
    "plc",
    "pty",
    "pte",
    "gmbh",
    "mbh",
    "ag",
    "kg",
    "kgaa",
    "ohg",
    "ug",
    "se",
    "sa",
    "sas",
    "sarl",
    "srl",
    "spa",
    "bv",
    "nv",
];

/// The same in Chinese, the longest first.
const CHINESE_LEGAL_FORMS: [&str; 4] = ["有限责任公司", "股份有限公司", "有限公司", "公司"];

/// However its name is spaced, in small letters or large, and with or without its legal form.
fn is_same_party(one: &str, other: &str) -> bool {
    one == other || !one.is_empty() && !other.is_empty() && party_words(one) == party_words(other)
}

fn party_words(name: &str) -> Vec<String> {
    let name = folded(name).replace('.', "");
    let name = CHINESE_LEGAL_FORMS.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(&name);
    let words = name.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty());
    let mut words: Vec<String> = words.map(str::to_owned).collect();
    while words.len() > 1 && words.last().is_some_and(|word| LEGAL_FORMS.contains(&word.as_str())) {
        words.pop();
    }
    words
}

/// A file's items, one after the other.
struct Items<'a> {
    source: Box<dyn ItemSource + 'a>,
    position: u64,
    block: String,
}

impl<'a> Items<'a> {
    fn new(source: Box<dyn ItemSource + 'a>) -> Self {
        Self { source, position: 0, block: String::new() }
    }

    /// The next item that can be carried out, with its place from zero.
    fn next(&mut self) -> Result<Option<(u64, Item)>, RunError> {
        while let Some(element) = self.source.next_element()? {
            let item = match element {
                FileElement::Item(item) => item,
                FileElement::Block(block) => {
                    self.block = block.id;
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

    fn take(&mut self, count: usize) -> Result<Vec<(u64, Item)>, RunError> {
        let mut items = Vec::new();
        while items.len() < count
            && let Some((position, mut item)) = self.next()?
        {
            // An earlier file may have it behind another item of its id.
            let discriminator = qualifier(&item, &self.block);
            item.disambiguator = (!discriminator.is_empty()).then(|| discriminator.into());
            items.push((position, item));
        }
        Ok(items)
    }
}

/// The day that an item is for: its own, or the one on which its file was taken.
fn day(item: &Item, file: &BatchFile) -> i32 {
    item.on.map_or(file.first_on.get(), fen_terms::Day::number)
}

/// An id that more payments to one payee have names none of them: another amount is another payment then.
const SHARED_ID_MAX: usize = 16;

/// Payments alike but for their days that are looked at for one of the right day.
const DATE_CANDIDATES_MAX: usize = 1_024;

/// Places of which some are taken; for each the next one that may be free.
#[derive(Clone, Debug)]
struct FreeSlots(Vec<usize>);

impl FreeSlots {
    fn all(count: usize) -> Self {
        Self((0..=count).collect())
    }

    /// The first free place from here on; their count where there is none.
    fn first(&mut self, from: usize) -> usize {
        let mut slot = from.min(self.0.len() - 1);
        while self.0[slot] != slot {
            let next = self.0[slot];
            // Whoever comes this way again has half of it to go.
            self.0[slot] = self.0[next];
            slot = next;
        }
        slot
    }

    fn take(&mut self, slot: usize) {
        self.0[slot] = slot + 1;
    }
}

/// Some items of the new file, sorted by what makes them the same.
struct Window {
    payments: Vec<IndexedPayment>,
    /// Those that were not found yet, so that none is counted twice.
    free: FreeSlots,
    /// The day of those that state none.
    first_on: i32,
    filter: HashFilter,
}

impl Window {
    fn read(items: &mut Items<'_>, file: &BatchFile) -> Result<Self, RunError> {
        let mut payments = Vec::new();
        while payments.len() < WINDOW
            && let Some((position, item)) = items.next()?
        {
            payments.push(IndexedPayment::of(&item, position, items.source.format()));
        }
        payments.sort_unstable();
        let free = FreeSlots::all(payments.len());
        let filter = HashFilter::of(payments.iter().map(|payment| payment.hash));
        Ok(Self { payments, free, first_on: file.first_on.get(), filter })
    }

    /// Looks for the items in an earlier file; false where it lies elsewhere, or was done from there.
    fn compare(
        &mut self,
        file_dir: &FileStore,
        entry: &BatchEntry,
        found: &mut dyn FnMut(MatchConfidence, DuplicateMatch),
    ) -> Result<bool, RunError> {
        let Ok(mut runs) = file_dir.index(entry) else { return Ok(false) };
        let mut outcomes: Option<Spool> = None;
        // Each payment of the earlier file makes one of the new one a repeat: first those with the same amount.
        let (mut free, mut others) = (self.free.clone(), Vec::new());
        while let Some(run) = runs.next(&self.filter)? {
            for previous in run {
                let Some(matched) = self.best_match(&previous, entry, &mut free, true) else {
                    others.extend(self.best_match(&previous, entry, &mut free, false).map(|_| previous));
                    continue;
                };
                if !self.record_match(file_dir, entry, (&previous, matched), (&mut free, &mut outcomes), found)? {
                    return Ok(false);
                }
            }
        }
        for previous in others {
            if let Some(matched) = self.best_match(&previous, entry, &mut free, false)
                && !self.record_match(file_dir, entry, (&previous, matched), (&mut free, &mut outcomes), found)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The item that is most surely the one that an earlier file has; of those with the same amount, or of the others.
    fn best_match(
        &self,
        previous: &IndexedPayment,
        entry: &BatchEntry,
        free: &mut FreeSlots,
        has_same_amount: bool,
    ) -> Option<(MatchConfidence, usize)> {
        let min_amount = if has_same_amount { previous.amount } else { 0 };
        let from = self.payments.partition_point(|other| (other.hash, other.amount) < (previous.hash, min_amount));
        let is_candidate = |other: &IndexedPayment| {
            other.hash == previous.hash && (!has_same_amount || other.amount == previous.amount)
        };
        let count =
            self.payments[from..].iter().take(SHARED_ID_MAX + 1).take_while(|other| is_candidate(other)).count();
        if !has_same_amount && count > SHARED_ID_MAX {
            return None;
        }
        let (mut slot, mut likely) = (free.first(from), None);
        for _ in 0..DATE_CANDIDATES_MAX {
            let Some(payment) = self.payments.get(slot).filter(|other| is_candidate(other)) else { break };
            let days = ((payment.on, self.first_on), (previous.on, entry.file.first_on.get()));
            match confidence(days, payment.amount == previous.amount) {
                Some(MatchConfidence::Certain) => return Some((MatchConfidence::Certain, slot)),
                Some(confidence) => likely = likely.or(Some((confidence, slot))),
                None => {}
            }
            slot = free.first(slot + 1);
        }
        likely
    }

    /// Takes an item for one that an earlier file paid or will pay; false where it is not known here what became of that.
    fn record_match(
        &mut self,
        file_dir: &FileStore,
        entry: &BatchEntry,
        (previous, (confidence, slot)): (&IndexedPayment, (MatchConfidence, usize)),
        (free, outcomes): (&mut FreeSlots, &mut Option<Spool>),
        found: &mut dyn FnMut(MatchConfidence, DuplicateMatch),
    ) -> Result<bool, RunError> {
        if outcomes.is_none() {
            *outcomes = file_dir.outcomes(entry)?;
        }
        let Some(outcomes) = outcomes else { return Ok(false) };
        let (payment, outcome) = (&self.payments[slot], outcomes.get(previous.position.into())?);
        let Some(is_paid) = payment_state(entry, &outcome) else { return Ok(true) };
        let duplicate = DuplicateMatch {
            position: payment.position.into(),
            is_changed: payment.amount != previous.amount,
            file: 0,
            is_paid,
            earlier_amount: if outcome.moved > 0 { outcome.moved } else { previous.amount.into() },
            has_explicit_id: payment.has_id,
        };
        free.take(slot);
        if confidence == MatchConfidence::Certain {
            self.free.take(slot);
        }
        found(confidence, duplicate);
        Ok(true)
    }
}

/// Whether two payments of one id and payee are one, by the days that they state and those on which their files were taken.
fn confidence(
    ((specified, on), (other_specified, other_on)): ((Option<i32>, i32), (Option<i32>, i32)),
    has_same_amount: bool,
) -> Option<MatchConfidence> {
    let days_apart = (specified.unwrap_or(on) - other_specified.unwrap_or(other_on)).abs();
    let is_date_flexible = has_same_amount && (specified.is_none() || other_specified.is_none());
    match days_apart {
        0 => Some(MatchConfidence::Certain),
        _ if is_date_flexible && days_apart < DUPLICATE_WINDOW_DAYS => Some(MatchConfidence::Certain),
        _ if days_apart < SAME_LIST_WINDOW_DAYS => Some(MatchConfidence::IfSameList),
        _ => None,
    }
}

/// Whether an earlier file has paid an item, or will; nothing where it has not and will not.
fn payment_state(entry: &BatchEntry, outcome: &Outcome) -> Option<bool> {
    match outcome.status.iso_status() {
        IsoStatus::Settled | IsoStatus::Changed => Some(true),
        IsoStatus::Rejected => None,
        IsoStatus::Pending if entry.state.has_ended() => (outcome.moved > 0).then_some(true),
        IsoStatus::Pending => Some(outcome.moved > 0),
    }
}

/// Asks the books for items under the ids that they have in a file that lies elsewhere.
fn find_in_ledger(
    ledger: &dyn PaymentLedger,
    entry: &BatchEntry,
    inspected: &FileInspection,
    items: &[(u64, Item)],
) -> Result<Vec<(MatchConfidence, DuplicateMatch)>, RunError> {
    let last = entry.next_on.max(entry.file.first_on).get();
    // The books don't say which day an item of the earlier file stated: none is behind its last one.
    let confidence = |item: &Item, has_same_amount| {
        let on = day(item, &inspected.file).max(last);
        confidence(((item.on.map(|_| on), on), (Some(last), last)), has_same_amount)
    };
    let mut candidates: Vec<&(u64, Item)> =
        items.iter().filter(|(_, item)| confidence(item, true).is_some()).collect();
    let (file_ids, mut found) = (FileIds::from_key(entry.file.key), Vec::new());
    // Of items that share an id the first has it, and the others have what tells them apart.
    for is_first in [true, false] {
        let id = |(position, item): &&(u64, Item)| {
            let discriminator = item.disambiguator.clone().filter(|_| !is_first);
            file_ids.item(&Item { disambiguator: discriminator, ..item.clone() }, *position)
        };
        if candidates.is_empty() {
            break;
        }
        let transfers = ledger.transfers(&candidates.iter().map(id).collect::<Vec<u128>>())?;
        let mut others = Vec::new();
        for (candidate, transfer) in candidates.into_iter().zip(transfers) {
            let (position, item) = candidate;
            let Some(transfer) = transfer else {
                // The first of its id may have been refused, or left out.
                let is_shared = item.name().is_some_and(|name| inspected.checked.shared_ids.contains(&hash(name)));
                others.extend((is_shared && item.disambiguator.is_some()).then_some(candidate));
                continue;
            };
            // A loan event posts in parts, which are not the item's amount.
            let is_plain = item.operation == Operation::Transfer;
            if is_plain && transfer.credit_account_id.get() != item.credit {
                others.extend(item.disambiguator.is_some().then_some(candidate));
                continue;
            }
            let is_changed = is_plain && transfer.amount.get() != item.amount;
            let earlier_amount = transfer.amount.get();
            let duplicate = DuplicateMatch {
                position: *position,
                is_changed,
                file: 0,
                is_paid: true,
                earlier_amount,
                has_explicit_id: item.name().is_some(),
            };
            let is_identified = !is_changed || item.name().is_some();
            found.extend(confidence(item, !is_changed).filter(|_| is_identified).map(|confidence| (confidence, duplicate)));
        }
        candidates = others;
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_determine_duplicate_confidence() {
        let (monday, tuesday, next_week, next_month) = (20_000, 20_001, 20_007, 20_028);
        let confidence_of = |specified: Option<i32>, on, other, has_same_amount| {
            confidence(((specified, on), (other, monday)), has_same_amount)
        };
        assert_eq!(confidence_of(None, tuesday, None, true), Some(MatchConfidence::Certain));
        assert_eq!(confidence_of(Some(tuesday), tuesday, None, true), Some(MatchConfidence::Certain));
        assert_eq!(confidence_of(None, next_month, None, true), None);
        assert_eq!(
            confidence_of(Some(monday), monday, Some(monday), false),
            Some(MatchConfidence::Certain),
            "a corrected amount"
        );
        assert_eq!(confidence_of(Some(tuesday), monday, Some(monday), true), Some(MatchConfidence::IfSameList));
        assert_eq!(confidence_of(None, tuesday, None, false), Some(MatchConfidence::IfSameList));
        assert_eq!(confidence_of(Some(next_week), monday, Some(monday), true), None, "wages of a week");
    }

    #[test]
    fn slot_is_taken_only_once() {
        let mut free = FreeSlots::all(4);
        for slot in [1, 2, 0] {
            free.take(slot);
        }
        assert_eq!([0, 1, 3, 4].map(|from| free.first(from)), [3, 3, 3, 4]);
        free.take(3);
        assert_eq!(free.first(0), 4);
    }

    #[test]
    fn party_matches_with_or_without_legal_form() {
        for name in [
            "harbour  machines",
            "Harbour Machines Ltd.",
            "HARBOUR MACHINES CO., LTD",
            "Harbour Machines S.A.",
        ] {
            assert!(is_same_party("Harbour Machines", name), "{name}");
        }
        assert!(is_same_party("海港机械有限公司", "海港机械"));
        for (one, other) in [("Harbour Machines", "Harbour"), ("", "Ltd."), ("Ltd.", "Inc.")] {
            assert!(!is_same_party(one, other), "{one} {other}");
        }
    }
}
