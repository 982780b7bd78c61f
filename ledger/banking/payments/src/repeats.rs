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

use crate::books::PaymentBooks;
use crate::check::NAMED_MAX;
use crate::file_folder::{DeskFault, FileFolder, Looked};
use crate::ids::FileIds;
use crate::item::{Act, FilePiece, Item, ItemSource};
use crate::item_hash::hash;
use crate::item_outcomes::Spool;
use crate::outcome::{Outcome, Word};
use crate::payment_index::{HashFilter, IndexedPayment, RUN as WINDOW};
use crate::run::RunFault;
use crate::shared_ids::beside;
use fen_book::batches::{BatchEntry, BatchFile};
use fen_tabular::folded;
use std::collections::BTreeSet;

/// Files that lie elsewhere and are asked for in the books.
const ELSEWHERE_MAX: usize = 64;

/// Ids that the books are asked for at once.
const IDS: usize = 4_096;

/// Two payments alike, of which one states no day, are one if fewer days lie between them.
pub const SAME_DAYS: i32 = 28;

/// A list that is made again has another day, and less than so many lie between; wages of a week have more.
pub const SAME_LIST_DAYS: i32 = 7;

/// An item that an earlier file paid, or is about to pay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Repeat {
    /// Its place in the new file, from one.
    pub position: u64,
    /// Its id.
    pub id: String,
    /// Its amount, in minor units.
    pub amount: u128,
    /// The currency's ISO 4217 number.
    pub ledger: u32,
    /// The earlier file's message id.
    pub earlier: String,
    /// Whether that one has paid it; else it will.
    pub is_paid: bool,
    /// What that one paid or will pay; another amount where this one was corrected.
    pub earlier_amount: u128,
}

impl Repeat {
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
pub struct Repeats {
    /// How many items.
    pub count: u64,
    /// How many of these have another amount than in the earlier file.
    pub changed: u64,
    /// Some of them.
    pub named: Vec<Repeat>,
    /// The places of all of them in the file, from zero and rising.
    pub positions: Vec<u64>,
    /// How many items are new; told only where others are not.
    pub new_count: u64,
    /// Some of them.
    pub new_named: Vec<NewPayment>,
}

/// An item of the new file that was found in an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct FoundRepeat {
    /// Its place, from zero.
    position: u64,
    is_changed: bool,
    /// The earlier file.
    file: u32,
    /// Whether that has paid it.
    is_paid: bool,
    earlier_amount: u128,
    has_name: bool,
}

/// How sure it is that two payments are one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Likeness {
    Sure,
    /// If their files are one list.
    OfOneList,
}

/// What one earlier file has of the new one.
#[derive(Clone, Default, Debug)]
struct SameList {
    /// Items with the same amounts.
    alike: u64,
    /// Whether one of them has an id of its own.
    has_name: bool,
    /// What is a repeat if the files are one list.
    likely: Vec<FoundRepeat>,
}

impl SameList {
    fn note(&mut self, likeness: Likeness, repeat: FoundRepeat, sure: &mut Vec<FoundRepeat>) {
        self.alike += u64::from(!repeat.is_changed);
        self.has_name |= repeat.has_name;
        if likeness == Likeness::Sure { sure.push(repeat) } else { self.likely.push(repeat) }
    }

    /// Whether most of a file of so many items is in the earlier one. A single payment without an id is no list: some are made daily.
    fn is_one(&self, items: u64) -> bool {
        self.alike * 2 > items && (self.has_name || self.alike > 1)
    }
}

/// Looks for items of a file in earlier ones. `open` reads the new file from its beginning.
///
/// # Errors
/// See [`RunFault`].
pub fn find<'a>(
    books: &dyn PaymentBooks,
    desk: &FileFolder,
    looked: &Looked,
    open: &dyn Fn() -> Result<Box<dyn ItemSource + 'a>, DeskFault>,
) -> Result<Repeats, RunFault> {
    let files = earlier(books, looked)?;
    if files.is_empty() {
        return Ok(Repeats::default());
    }
    let (mut found, mut elsewhere) = (Vec::new(), BTreeSet::new());
    let mut lists = vec![SameList::default(); files.len()];
    let (mut items, mut count) = (Items::new(open()?), 0);
    loop {
        let mut window = Window::read(&mut items, &looked.file)?;
        if window.payments.is_empty() {
            break;
        }
        count += window.payments.len() as u64;
        for ((entry, list), place) in files.iter().zip(&mut lists).zip(0_u32..) {
            let mut note = |likeness, repeat| {
                list.note(likeness, FoundRepeat { file: place, ..repeat }, &mut found);
            };
            if !elsewhere.contains(&place) && !window.compare(desk, entry, &mut note)? {
                elsewhere.insert(place);
            }
        }
    }
    settle(&mut found, &mut lists, count);
    // The latest of them.
    let elsewhere: Vec<u32> = elsewhere.into_iter().rev().take(ELSEWHERE_MAX).collect();
    if !elsewhere.is_empty() {
        let (files, items) = ((&*files, &*elsewhere), Items::new(open()?));
        let asked = ask_all(books, files, looked, items, (&found, &mut lists))?;
        found.extend(asked);
        settle(&mut found, &mut lists, count);
    }
    if found.is_empty() {
        return Ok(Repeats::default());
    }
    told(Items::new(open()?), &found, &files)
}

/// Adds what is a repeat as its file is the same list as an earlier one; leaves one find for each item, in their order.
fn settle(found: &mut Vec<FoundRepeat>, lists: &mut [SameList], items: u64) {
    for list in lists.iter_mut().filter(|list| list.is_one(items)) {
        found.append(&mut list.likely);
    }
    found.sort_unstable();
    found.dedup_by_key(|repeat| repeat.position);
}

/// Asks the books for items that were not found here, in files that lie elsewhere.
fn ask_all(
    books: &dyn PaymentBooks,
    (files, elsewhere): (&[BatchEntry], &[u32]),
    looked: &Looked,
    mut items: Items<'_>,
    (found, lists): (&[FoundRepeat], &mut [SameList]),
) -> Result<Vec<FoundRepeat>, RunFault> {
    let is_new =
        |(position, _): &(u64, Item)| found.binary_search_by_key(position, |repeat| repeat.position).is_err();
    let mut asked = Vec::new();
    loop {
        let mut some = items.take(IDS)?;
        if some.is_empty() {
            return Ok(asked);
        }
        some.retain(is_new);
        for place in elsewhere {
            let (Some(entry), Some(list)) = (files.get(*place as usize), lists.get_mut(*place as usize))
            else {
                continue;
            };
            let before = asked.len();
            for (likeness, repeat) in ask(books, entry, looked, &some)? {
                list.note(likeness, FoundRepeat { file: *place, ..repeat }, &mut asked);
            }
            let sure: Vec<u64> = asked[before..].iter().map(|repeat| repeat.position).collect();
            some.retain(|(position, _)| !sure.contains(position));
        }
    }
}

/// Names what was found, and what is new beside it.
fn told(mut items: Items<'_>, found: &[FoundRepeat], files: &[BatchEntry]) -> Result<Repeats, RunFault> {
    let positions: Vec<u64> = found.iter().map(|repeat| repeat.position).collect();
    let changed = found.iter().filter(|repeat| repeat.is_changed).count() as u64;
    let mut repeats = Repeats { count: positions.len() as u64, changed, positions, ..Repeats::default() };
    while let Some((position, item)) = items.next()? {
        let id = || item.name().unwrap_or(&item.end_to_end_id).to_owned();
        let (amount, ledger, place) = (item.stated(), item.ledger, position + 1);
        match found.binary_search_by_key(&position, |repeat| repeat.position) {
            Ok(at) if repeats.named.len() < NAMED_MAX => {
                let FoundRepeat { file, is_paid, is_changed, earlier_amount, .. } = found[at];
                let earlier = files.get(file as usize).map(|entry| entry.file.message_id.clone());
                let earlier = earlier.unwrap_or_default();
                let earlier_amount = if is_changed { earlier_amount } else { amount };
                let (position, id) = (place, id());
                repeats.named.push(Repeat { position, id, amount, ledger, earlier, is_paid, earlier_amount });
            }
            Ok(_) => {}
            Err(_) => {
                repeats.new_count += 1;
                if repeats.new_named.len() < NAMED_MAX {
                    repeats.new_named.push(NewPayment { position: place, id: id(), amount, ledger });
                }
            }
        }
    }
    Ok(repeats)
}

/// Other files of the same party that paid something or will, on the new file's days, in the order in which they came.
fn earlier(books: &dyn PaymentBooks, looked: &Looked) -> Result<Vec<BatchEntry>, RunFault> {
    let file = &looked.file;
    let stated = looked.checked.days.keys().next().map_or(file.first_on.get(), |day| day.number());
    let first = stated.min(file.first_on.get()) - SAME_DAYS;
    let mut entries = books.batches(None)?;
    let party = &looked.checked.head.initiator;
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
        let has_nothing =
            entry.state.has_ended() && (entry.progress.taken == 0 || entry.next_on.get() <= first);
        !has_nothing && other.key != file.key && is_same_party_as(other)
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
const LEGAL_ENDINGS: [&str; 4] = ["有限责任公司", "股份有限公司", "有限公司", "公司"];

/// However its name is spaced, in small letters or large, and with or without its legal form.
fn is_same_party(one: &str, other: &str) -> bool {
    one == other || !one.is_empty() && !other.is_empty() && party_words(one) == party_words(other)
}

fn party_words(name: &str) -> Vec<String> {
    let name = folded(name).replace('.', "");
    let name = LEGAL_ENDINGS.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(&name);
    let words = name.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty());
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
    fn next(&mut self) -> Result<Option<(u64, Item)>, RunFault> {
        while let Some(piece) = self.source.next_piece()? {
            let item = match piece {
                FilePiece::Item(item) => item,
                FilePiece::Block(block) => {
                    self.block = block.id;
                    continue;
                }
                FilePiece::Head(_) => continue,
            };
            self.position += 1;
            if item.fault.is_none() {
                return Ok(Some((self.position - 1, item)));
            }
        }
        Ok(None)
    }

    fn take(&mut self, count: usize) -> Result<Vec<(u64, Item)>, RunFault> {
        let mut items = Vec::new();
        while items.len() < count
            && let Some((position, mut item)) = self.next()?
        {
            // An earlier file may have it behind another item of its id.
            let beside = beside(&item, &self.block);
            item.told_apart = (!beside.is_empty()).then(|| beside.into());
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
const ALIKE_MAX: usize = 16;

/// Payments alike but for their days that are looked at for one of the right day.
const DAYS_MAX: usize = 1_024;

/// Places of which some are taken; for each the next one that may be free.
#[derive(Clone, Debug)]
struct FreePlaces(Vec<usize>);

impl FreePlaces {
    fn all(count: usize) -> Self {
        Self((0..=count).collect())
    }

    /// The first free place from here on; their count where there is none.
    fn first(&mut self, from: usize) -> usize {
        let mut place = from.min(self.0.len() - 1);
        while self.0[place] != place {
            let next = self.0[place];
            // Whoever comes this way again has half of it to go.
            self.0[place] = self.0[next];
            place = next;
        }
        place
    }

    fn take(&mut self, place: usize) {
        self.0[place] = place + 1;
    }
}

/// Some items of the new file, sorted by what makes them the same.
struct Window {
    payments: Vec<IndexedPayment>,
    /// Those that were not found yet, so that none is counted twice.
    free: FreePlaces,
    /// The day of those that state none.
    first_on: i32,
    filter: HashFilter,
}

impl Window {
    fn read(items: &mut Items<'_>, file: &BatchFile) -> Result<Self, RunFault> {
        let mut payments = Vec::new();
        while payments.len() < WINDOW
            && let Some((position, item)) = items.next()?
        {
            payments.push(IndexedPayment::of(&item, position, items.source.format()));
        }
        payments.sort_unstable();
        let free = FreePlaces::all(payments.len());
        let filter = HashFilter::of(payments.iter().map(|payment| payment.hash));
        Ok(Self { payments, free, first_on: file.first_on.get(), filter })
    }

    /// Looks for the items in an earlier file; false where it lies elsewhere, or was done from there.
    fn compare(
        &mut self,
        desk: &FileFolder,
        entry: &BatchEntry,
        found: &mut dyn FnMut(Likeness, FoundRepeat),
    ) -> Result<bool, RunFault> {
        let Ok(mut runs) = desk.index(entry) else { return Ok(false) };
        let mut outcomes: Option<Spool> = None;
        // Each payment of the earlier file makes one of the new one a repeat: first those with the same amount.
        let (mut free, mut others) = (self.free.clone(), Vec::new());
        while let Some(run) = runs.next(&self.filter)? {
            for earlier in run {
                let Some(like) = self.like(&earlier, entry, &mut free, true) else {
                    others.extend(self.like(&earlier, entry, &mut free, false).map(|_| earlier));
                    continue;
                };
                if !self.take(desk, entry, (&earlier, like), (&mut free, &mut outcomes), found)? {
                    return Ok(false);
                }
            }
        }
        for earlier in others {
            if let Some(like) = self.like(&earlier, entry, &mut free, false)
                && !self.take(desk, entry, (&earlier, like), (&mut free, &mut outcomes), found)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The item that is most surely the one that an earlier file has; of those with the same amount, or of the others.
    fn like(
        &self,
        earlier: &IndexedPayment,
        entry: &BatchEntry,
        free: &mut FreePlaces,
        has_same_amount: bool,
    ) -> Option<(Likeness, usize)> {
        let least = if has_same_amount { earlier.amount } else { 0 };
        let from = self.payments.partition_point(|other| (other.hash, other.amount) < (earlier.hash, least));
        let is_one = |other: &IndexedPayment| {
            other.hash == earlier.hash && (!has_same_amount || other.amount == earlier.amount)
        };
        let count =
            self.payments[from..].iter().take(ALIKE_MAX + 1).take_while(|other| is_one(other)).count();
        if !has_same_amount && count > ALIKE_MAX {
            return None;
        }
        let (mut place, mut likely) = (free.first(from), None);
        for _ in 0..DAYS_MAX {
            let Some(payment) = self.payments.get(place).filter(|other| is_one(other)) else { break };
            let days = ((payment.on, self.first_on), (earlier.on, entry.file.first_on.get()));
            match likeness(days, payment.amount == earlier.amount) {
                Some(Likeness::Sure) => return Some((Likeness::Sure, place)),
                Some(likeness) => likely = likely.or(Some((likeness, place))),
                None => {}
            }
            place = free.first(place + 1);
        }
        likely
    }

    /// Takes an item for one that an earlier file paid or will pay; false where it is not known here what became of that.
    fn take(
        &mut self,
        desk: &FileFolder,
        entry: &BatchEntry,
        (earlier, (likeness, place)): (&IndexedPayment, (Likeness, usize)),
        (free, outcomes): (&mut FreePlaces, &mut Option<Spool>),
        found: &mut dyn FnMut(Likeness, FoundRepeat),
    ) -> Result<bool, RunFault> {
        if outcomes.is_none() {
            *outcomes = desk.outcomes(entry)?;
        }
        let Some(outcomes) = outcomes else { return Ok(false) };
        let (payment, outcome) = (&self.payments[place], outcomes.get(earlier.position.into())?);
        let Some(is_paid) = pays(entry, &outcome) else { return Ok(true) };
        let repeat = FoundRepeat {
            position: payment.position.into(),
            is_changed: payment.amount != earlier.amount,
            file: 0,
            is_paid,
            earlier_amount: if outcome.moved > 0 { outcome.moved } else { earlier.amount.into() },
            has_name: payment.has_name,
        };
        free.take(place);
        if likeness == Likeness::Sure {
            self.free.take(place);
        }
        found(likeness, repeat);
        Ok(true)
    }
}

/// Whether two payments of one id and payee are one, by the days that they state and those on which their files were taken.
fn likeness(
    ((stated, on), (other_stated, other_on)): ((Option<i32>, i32), (Option<i32>, i32)),
    has_same_amount: bool,
) -> Option<Likeness> {
    let apart = (stated.unwrap_or(on) - other_stated.unwrap_or(other_on)).abs();
    let may_move = has_same_amount && (stated.is_none() || other_stated.is_none());
    match apart {
        0 => Some(Likeness::Sure),
        _ if may_move && apart < SAME_DAYS => Some(Likeness::Sure),
        _ if apart < SAME_LIST_DAYS => Some(Likeness::OfOneList),
        _ => None,
    }
}

/// Whether an earlier file has paid an item, or will; nothing where it has not and will not.
fn pays(entry: &BatchEntry, outcome: &Outcome) -> Option<bool> {
    match outcome.status.word() {
        Word::Settled | Word::Changed => Some(true),
        Word::Rejected => None,
        Word::Pending if entry.state.has_ended() => (outcome.moved > 0).then_some(true),
        Word::Pending => Some(outcome.moved > 0),
    }
}

/// Asks the books for items under the ids that they have in a file that lies elsewhere.
fn ask(
    books: &dyn PaymentBooks,
    entry: &BatchEntry,
    looked: &Looked,
    items: &[(u64, Item)],
) -> Result<Vec<(Likeness, FoundRepeat)>, RunFault> {
    let last = entry.next_on.max(entry.file.first_on).get();
    // The books don't say which day an item of the earlier file stated: none is behind its last one.
    let likeness = |item: &Item, has_same_amount| {
        let on = day(item, &looked.file).max(last);
        likeness(((item.on.map(|_| on), on), (Some(last), last)), has_same_amount)
    };
    let mut asked: Vec<&(u64, Item)> =
        items.iter().filter(|(_, item)| likeness(item, true).is_some()).collect();
    let (names, mut found) = (FileIds::of_key(entry.file.key), Vec::new());
    // Of items that share an id the first has it, and the others have what tells them apart.
    for is_first in [true, false] {
        let id = |(position, item): &&(u64, Item)| {
            let told_apart = item.told_apart.clone().filter(|_| !is_first);
            names.item(&Item { told_apart, ..item.clone() }, *position)
        };
        if asked.is_empty() {
            break;
        }
        let known = books.transfers(&asked.iter().map(id).collect::<Vec<u128>>())?;
        let mut others = Vec::new();
        for (each, transfer) in asked.into_iter().zip(known) {
            let (position, item) = each;
            let Some(transfer) = transfer else {
                // The first of its id may have been refused, or left out.
                let is_shared = item.name().is_some_and(|name| looked.checked.shared.contains(&hash(name)));
                others.extend((is_shared && item.told_apart.is_some()).then_some(each));
                continue;
            };
            // A loan event posts in parts, which are not the item's amount.
            let is_plain = item.act == Act::Transfer;
            if is_plain && transfer.credit_account_id.get() != item.credit {
                others.extend(item.told_apart.is_some().then_some(each));
                continue;
            }
            let is_changed = is_plain && transfer.amount.get() != item.amount;
            let earlier_amount = transfer.amount.get();
            let repeat = FoundRepeat {
                position: *position,
                is_changed,
                file: 0,
                is_paid: true,
                earlier_amount,
                has_name: item.name().is_some(),
            };
            let is_own = !is_changed || item.name().is_some();
            found.extend(likeness(item, !is_changed).filter(|_| is_own).map(|likeness| (likeness, repeat)));
        }
        asked = others;
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_say_whether_a_payment_is_made_again() {
        let (monday, tuesday, next_week, next_month) = (20_000, 20_001, 20_007, 20_028);
        let like = |stated: Option<i32>, on, other, has_same_amount| {
            likeness(((stated, on), (other, monday)), has_same_amount)
        };
        assert_eq!(like(None, tuesday, None, true), Some(Likeness::Sure));
        assert_eq!(like(Some(tuesday), tuesday, None, true), Some(Likeness::Sure));
        assert_eq!(like(None, next_month, None, true), None);
        assert_eq!(
            like(Some(monday), monday, Some(monday), false),
            Some(Likeness::Sure),
            "a corrected amount"
        );
        assert_eq!(like(Some(tuesday), monday, Some(monday), true), Some(Likeness::OfOneList));
        assert_eq!(like(None, tuesday, None, false), Some(Likeness::OfOneList));
        assert_eq!(like(Some(next_week), monday, Some(monday), true), None, "wages of a week");
    }

    #[test]
    fn a_place_is_taken_once() {
        let mut free = FreePlaces::all(4);
        for place in [1, 2, 0] {
            free.take(place);
        }
        assert_eq!([0, 1, 3, 4].map(|from| free.first(from)), [3, 3, 3, 4]);
        free.take(3);
        assert_eq!(free.first(0), 4);
    }

    #[test]
    fn a_party_is_one_with_and_without_its_legal_form() {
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
