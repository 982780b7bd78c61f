//! The text that names a row or an account for ever, however its file was saved, and those that named it before.
//!
//! Ids are made of that text. So that a statement which a spreadsheet has saved again finds its rows in the books, what such a program
//! writes in another way has one form ([`spelling`]). What is in the books under an id of an earlier release is found by the texts that it
//! took: those of the file as they stood there, those in the forms of that release, and those that came of reading UTF-8 as ISO 8859-1.
//!
//! What a spreadsheet takes away cannot have one form, since it may tell two rows apart. A key keeps it as the file has it, and one that is
//! not in the books is looked for without it, and with it: zeros in front of a number ([`Padding`]), zeros behind its point, seconds.

mod spelling;

use super::date::canonical_date;
use super::row::KEY_SEPARATOR;
use fen_tabular::{AmountFormat, TableRow, padded, plain_number, tidy, strip_leading_zeros};
use jiff::ToSpan as _;
use jiff::civil::Date;
use spelling::{other_decimals, normalize_cell, normalize_time};
use std::borrow::Cow;

/// Between the texts of [`Key::others`]; no bank prints it.
const TEXT_SEPARATOR: char = '\u{1e}';

/// What names a row.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Key {
    /// The cells of the key columns, with [`KEY_SEPARATOR`] between them.
    pub(crate) text: Box<str>,
    /// The same as they stand in the file, where that differs.
    pub(crate) raw: Option<Box<str>>,
    /// Further texts that may have named it, with a sign between them: that of release 0.2.0, and others for zeros behind a point.
    pub(crate) alternatives: Box<str>,
}

impl From<&str> for Key {
    fn from(text: &str) -> Self {
        Self { text: text.into(), raw: None, alternatives: "".into() }
    }
}

impl From<String> for Key {
    fn from(text: String) -> Self {
        Self { text: text.into(), raw: None, alternatives: "".into() }
    }
}

impl Key {
    /// As it stands in the file.
    pub(crate) fn raw_text(&self) -> &str {
        self.raw.as_deref().unwrap_or(&self.text)
    }

    /// What earlier releases may have named the row by.
    pub(crate) fn legacy_keys(&self) -> Vec<String> {
        let mut legacy = legacy(self.raw_text());
        legacy.retain(|text| **text != *self.text);
        legacy
    }

    /// What names it where its file was saved in between, without zeros or with others.
    pub(crate) fn resaved_variants(&self) -> Vec<String> {
        let mut variants = self.variants();
        variants.retain(|text| **text != *self.text);
        variants
    }

    /// Its text, others in its place, and each of these without the zeros in front of its numbers.
    fn variants(&self) -> Vec<String> {
        let alternatives = self.alternatives.split(TEXT_SEPARATOR).filter(|text| !text.is_empty());
        let mut variants: Vec<String> = std::iter::once(&*self.text).chain(alternatives).map(str::to_owned).collect();
        let stripped: Vec<String> = variants.iter().filter_map(|text| bare(text)).collect();
        variants.extend(stripped);
        variants.dedup();
        variants
    }

    /// The texts that name it where one of its times has lost its seconds, or had some: spreadsheets show none behind a day.
    pub(crate) fn seconds_variants(&self) -> Vec<String> {
        if timed_cell(&self.text).is_none() {
            return Vec::new();
        }
        self.variants().iter().flat_map(|text| seconds_variants(text)).collect()
    }

    /// Whether one of its times has seconds.
    pub(crate) fn has_seconds(&self) -> bool {
        timed_cell(&self.text).is_some_and(|(_, has_seconds)| has_seconds)
    }

    /// Whether one has none, which it may have lost.
    pub(crate) fn has_no_seconds(&self) -> bool {
        timed_cell(&self.text).is_some_and(|(_, has_seconds)| !has_seconds)
    }

    /// What is left of it when a spreadsheet has saved it, with seconds or without.
    pub(crate) fn as_resaved(&self, with_seconds: bool) -> Box<str> {
        let text = bare(&self.text).unwrap_or_else(|| self.text.to_string());
        let cells = text.split(KEY_SEPARATOR).map(|cell| {
            other_decimals(cell).filter(|other| other.len() < cell.len()).unwrap_or_else(|| cell.to_owned())
        });
        let text = cells.collect::<Vec<_>>().join(&KEY_SEPARATOR.to_string());
        let drops_seconds = !with_seconds && timed_cell(&text).is_some_and(|(_, has_seconds)| has_seconds);
        if drops_seconds { seconds_variants(&text).concat().into() } else { text.into() }
    }
}

/// A key without the zeros in front of its numbers; `None` where there are none.
fn bare(text: &str) -> Option<String> {
    if !text.split(KEY_SEPARATOR).any(|cell| strip_leading_zeros(cell).is_some()) {
        return None;
    }
    let cells = text.split(KEY_SEPARATOR).map(|cell| strip_leading_zeros(cell).unwrap_or(cell));
    Some(cells.collect::<Vec<_>>().join(&KEY_SEPARATOR.to_string()))
}

/// The first cell of a key that ends with a time, and whether that has seconds.
fn timed_cell(text: &str) -> Option<(usize, bool)> {
    text.split(KEY_SEPARATOR).enumerate().find_map(|(index, cell)| {
        let time = cell.rsplit(' ').next().unwrap_or_default();
        let is_time = matches!(time.len(), 5 | 8) && normalize_time(time).is_some_and(|normalized| normalized == time);
        is_time.then_some((index, time.len() == 8))
    })
}

/// A key whose time has seconds without them; one whose time has none with any.
fn seconds_variants(text: &str) -> Vec<String> {
    let Some((index, has_seconds)) = timed_cell(text) else { return Vec::new() };
    let cells: Vec<&str> = text.split(KEY_SEPARATOR).collect();
    let with_cell = |cell: &str| {
        let mut cells = cells.clone();
        cells[index] = cell;
        cells.join(&KEY_SEPARATOR.to_string())
    };
    let cell = cells[index];
    if has_seconds {
        return vec![with_cell(&cell[..cell.len() - 3])];
    }
    (1..60).map(|second| with_cell(&format!("{cell}:{second:02}"))).collect()
}

impl Key {
    /// Whether it has numbers without zeros in front, which they may have had.
    pub(crate) fn has_unpadded_numbers(&self) -> bool {
        let is_unpadded = |cell: &str| padded(cell, DIGITS_MAX).is_some() && strip_leading_zeros(cell).is_none();
        self.text.split(KEY_SEPARATOR).any(is_unpadded)
    }

    /// With zeros in front of some of its numbers; nothing where a number has as many digits already.
    pub(crate) fn padded(&self, padding: &Padding) -> Vec<String> {
        let alternatives = self.alternatives.split(TEXT_SEPARATOR).filter(|text| !text.is_empty());
        let variants = std::iter::once(&*self.text).chain(alternatives).filter_map(|text| padded_key(text, padding));
        let with_seconds = |text: String| {
            let alternatives = seconds_variants(&text);
            std::iter::once(text).chain(alternatives)
        };
        variants.flat_map(with_seconds).collect()
    }

    /// Every way in which zeros may have stood in front of its numbers: of one of them, and where `pairs` are asked for of two.
    pub(crate) fn paddings(&self, pairs: bool) -> Vec<Padding> {
        let lengths: Vec<(usize, usize)> = self
            .text
            .split(KEY_SEPARATOR)
            .enumerate()
            .filter(|(_, cell)| padded(cell, DIGITS_MAX).is_some() && strip_leading_zeros(cell).is_none())
            .map(|(index, cell)| (index, cell.len()))
            .collect();
        let widths =
            |(index, length): (usize, usize)| (length + 1..=DIGITS_MAX).map(move |digits| (index, digits));
        let mut paddings: Vec<Padding> =
            lengths.iter().flat_map(|number| widths(*number)).map(|one| Padding(vec![one])).collect();
        for (index, first) in lengths.iter().enumerate().filter(|_| pairs) {
            for second in &lengths[index + 1..] {
                paddings.extend(
                    widths(*first).flat_map(|one| widths(*second).map(move |other| Padding(vec![one, other]))),
                );
            }
        }
        paddings
    }
}

fn padded_key(text: &str, padding: &Padding) -> Option<String> {
    let mut cells: Vec<Cow<'_, str>> = text.split(KEY_SEPARATOR).map(Cow::Borrowed).collect();
    for (index, digits) in &padding.0 {
        let cell = cells.get_mut(*index)?;
        *cell = Cow::Owned(padded(cell, *digits)?);
    }
    Some(cells.join(&KEY_SEPARATOR.to_string()))
}

/// The most digits that a bank's own number has.
const DIGITS_MAX: usize = 24;

/// To how many digits zeros fill some cells of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Padding(Vec<(usize, usize)>);

/// The texts that earlier releases made of one that stands in a file; the text itself is the first.
pub(crate) fn legacy(raw: &str) -> Vec<String> {
    let mut texts = vec![raw.to_owned()];
    if !raw.is_ascii() {
        let cells = raw.split(KEY_SEPARATOR).map(|cell| {
            let decoded: String = cell.bytes().map(char::from).collect();
            decoded.trim().to_owned()
        });
        texts.push(cells.collect::<Vec<_>>().join(&KEY_SEPARATOR.to_string()));
        let by_number: String = raw.chars().map(|character| latin_1(character).unwrap_or(character)).collect();
        if by_number != raw {
            texts.push(by_number);
        }
    }
    texts
}

/// The letter that ISO 8859-1 has in the place of one of Windows-1252.
fn latin_1(character: char) -> Option<char> {
    const WINDOWS: [char; 32] = [
        '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}',
        '\u{90}', '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
    ];
    let index = WINDOWS.iter().position(|windows| *windows == character)?;
    char::from_u32(0x80 + u32::try_from(index).ok()?)
}

/// Where the key stands in a row, and what its cells are.
pub(super) struct KeyFormat {
    /// The columns of the key.
    pub(super) columns: Vec<usize>,
    /// Where the day stands, and its form.
    pub(super) date: (usize, String),
    /// Columns with amounts.
    pub(super) amounts: Vec<usize>,
    /// How the file writes them.
    pub(super) input_format: AmountFormat,
    /// How the mapping writes them, whatever the file does.
    pub(super) output_format: AmountFormat,
}

impl KeyFormat {
    /// The key of a row of this day, counted from 1970-01-01.
    pub(super) fn key(&self, row: TableRow<'_>, day: u32) -> Key {
        let row_date = Date::constant(1970, 1, 1).checked_add(i64::from(day).days()).unwrap_or(Date::MAX);
        let cells: Vec<KeyCell<'_>> =
            self.columns.iter().map(|column| self.cell(*column, row.cell(*column), row_date)).collect();
        let normalized: Vec<&str> = cells.iter().map(|cell| &*cell.normalized).collect();
        let others = [join_variant(&cells, KeyCell::legacy), join_variant(&cells, KeyCell::with_other_zeros)];
        let others: Vec<Box<str>> = others.into_iter().flatten().collect();
        Key {
            text: normalized.join(&KEY_SEPARATOR.to_string()).into(),
            raw: join_variant(&cells, KeyCell::differing),
            alternatives: others.join(&TEXT_SEPARATOR.to_string()).into(),
        }
    }

    fn cell<'r>(&self, column: usize, raw: &'r str, row_date: Date) -> KeyCell<'r> {
        if self.amounts.contains(&column) {
            let amount = self.input_format.read(raw);
            let normalized =
                amount.map_or_else(|_| tidy(raw), |minor| Cow::Owned(self.output_format.write_grouped(minor)));
            return KeyCell { raw, normalized, legacy: None, zeros: None };
        }
        if column == self.date.0 {
            let (normalized, legacy) = self.day(raw);
            return KeyCell { raw, normalized, legacy, zeros: None };
        }
        let normalized = normalize_cell(raw, &self.date.1, row_date);
        let legacy = plain_number(raw).map_or_else(|| tidy(raw), |(digits, _)| digits);
        let legacy = (legacy != normalized).then(|| legacy.into_owned());
        KeyCell { raw, zeros: other_decimals(&normalized), normalized, legacy }
    }

    /// The row's day with the time behind it, and how release 0.2.0 wrote them, where that is otherwise.
    fn day<'r>(&self, cell: &'r str) -> (Cow<'r, str>, Option<String>) {
        if let Some(day) = canonical_date(cell, &self.date.1) {
            return (Cow::Owned(day), None);
        }
        let with_time = || {
            let (date, time) = cell.split_once([' ', 'T'])?;
            Some(canonical_date(date, &self.date.1)? + " " + &normalize_time(time)?)
        };
        let legacy = tidy(cell);
        match with_time().filter(|normalized| **normalized != *legacy) {
            Some(normalized) => (Cow::Owned(normalized), Some(legacy.into_owned())),
            None => (legacy, None),
        }
    }
}

/// A cell of a key.
struct KeyCell<'r> {
    /// As it stands in the file.
    raw: &'r str,
    /// In the form that all its spellings share.
    normalized: Cow<'r, str>,
    /// In that of release 0.2.0, where it was another.
    legacy: Option<String>,
    /// With other zeros behind its point.
    zeros: Option<String>,
}

impl KeyCell<'_> {
    fn differing(&self) -> Option<&str> {
        (self.raw != self.normalized).then_some(self.raw)
    }

    fn legacy(&self) -> Option<&str> {
        self.legacy.as_deref()
    }

    fn with_other_zeros(&self) -> Option<&str> {
        self.zeros.as_deref()
    }
}

/// A key whose cells have another form, where any has one.
fn join_variant<'r>(
    cells: &[KeyCell<'r>],
    form: for<'c> fn(&'c KeyCell<'r>) -> Option<&'c str>,
) -> Option<Box<str>> {
    cells.iter().find_map(form)?;
    let texts: Vec<&str> = cells.iter().map(|cell| form(cell).unwrap_or(&cell.normalized)).collect();
    Some(texts.join(&KEY_SEPARATOR.to_string()).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_tabular::{Table, TableConfig};

    fn keys(file: &str) -> Vec<Key> {
        let comma = AmountFormat { decimal: Some(','), thousands: Some('.'), ..AmountFormat::of(2) };
        let is_comma = file.contains(",5");
        let form = KeyFormat {
            columns: vec![0, 1, 2, 3],
            date: (0, "%d.%m.%Y".to_owned()),
            amounts: vec![2],
            input_format: if is_comma { comma } else { AmountFormat { decimal: Some('.'), ..AmountFormat::of(2) } },
            output_format: comma,
        };
        let mut table = Table::open(file.as_bytes(), &TableConfig::default()).unwrap();
        let mut keys = Vec::new();
        while let Some(row) = table.next_row().unwrap() {
            keys.push(form.key(row, 20_148));
        }
        keys
    }

    #[test]
    fn key_is_independent_of_how_the_file_was_saved() {
        let clean = keys("Datum;Text;Betrag;Nr\n01.03.2025;Bäcker;-1.234,50;100001\n");
        assert_eq!(&*clean[0].text, "01.03.2025\u{1f}Bäcker\u{1f}-1.234,50\u{1f}100001");
        assert_eq!(clean[0].raw, None);
        for resaved in [
            "Datum;Text;Betrag;Nr\n1.3.2025;Ba\u{308}cker;-1234,5;100001,0\n",
            "Datum\tText\tBetrag\tNr\n01.03.2025 00:00:00\tB\u{e4}cker\t-1,234.50\t100,001\n",
        ] {
            assert_eq!(keys(resaved)[0].text, clean[0].text, "{resaved}");
        }
        let timed = keys("Datum;Text;Betrag;Nr\n01.03.2025 10:15;Bäcker;-1,50;1\n");
        assert!(timed[0].text.starts_with("01.03.2025 10:15"), "the time tells rows apart");
    }

    #[test]
    fn leading_zeros_are_added_and_stripped() {
        let clean = Key::from("DE\u{1f}0017\u{1f}5");
        assert_eq!(clean.resaved_variants(), ["DE\u{1f}17\u{1f}5"]);
        let saved = Key::from("DE\u{1f}17\u{1f}5");
        let paddings = saved.paddings(false);
        let pads_to = |padding: &Padding, text: &str| saved.padded(padding) == [text];
        assert!(paddings.iter().any(|padding| pads_to(padding, &clean.text)));
        assert!(saved.padded(&Padding(vec![(1, 2)])).is_empty(), "it has as many digits");
        let both = saved.paddings(true);
        assert!(both.iter().any(|padding| pads_to(padding, "DE\u{1f}0017\u{1f}05")));
        assert!(Key::from("rent\u{1f}5.00").paddings(true).is_empty());
    }

    #[test]
    fn legacy_keys_are_generated() {
        let key = Key::from("Bäcker\u{1f}5 €");
        assert_eq!(key.legacy_keys(), ["B\u{c3}\u{a4}cker\u{1f}5 \u{e2}\u{82}\u{ac}", "Bäcker\u{1f}5 \u{80}"]);
        assert!(Key::from("rent\u{1f}5.00").legacy_keys().is_empty());
        let saved = Key { text: "5,00".into(), raw: Some("5".into()), alternatives: "".into() };
        assert_eq!(saved.legacy_keys(), ["5"]);
        let spelt = &keys("Datum;Text;Betrag;Nr\n01.03.2025;OCT1;-1,50;12.50\n")[0];
        assert_eq!(&*spelt.text, "01.03.2025\u{1f}OCT-1\u{1f}-1,50\u{1f}12.50");
        let legacy = spelt.legacy_keys();
        assert!(legacy.contains(&"01.03.2025\u{1f}OCT1\u{1f}-1,50\u{1f}12.50".to_owned()), "{legacy:?}");
        assert!(spelt.resaved_variants().contains(&"01.03.2025\u{1f}OCT-1\u{1f}-1,50\u{1f}12.5".to_owned()));
    }

    #[test]
    fn seconds_are_added_and_stripped() {
        let (clean, saved) = (Key::from("2026-03-02 14:05:33\u{1f}x"), Key::from("2026-03-02 14:05\u{1f}x"));
        assert_eq!(clean.seconds_variants(), [&*saved.text]);
        assert!(saved.seconds_variants().iter().any(|text| **text == *clean.text));
        assert!(clean.has_seconds() && !saved.has_seconds());
        assert!(Key::from("5.00\u{1f}DE 14").seconds_variants().is_empty());
        let bank = Key::from("2026-03-02 14:05:33\u{1f}0017\u{1f}12.50");
        assert_eq!(&*bank.as_resaved(false), "2026-03-02 14:05\u{1f}17\u{1f}12.5");
        assert_eq!(&*bank.as_resaved(true), "2026-03-02 14:05:33\u{1f}17\u{1f}12.5");
    }
}
