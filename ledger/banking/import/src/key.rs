//! The stable key of a row or account, independent of how its file was saved, and the legacy keys that
//! identified it before.
//!
//! Ids are derived from the key. Values that spreadsheets reformat are normalised ([`spelling`]), so that a
//! statement re-saved by one still matches its rows in the ledger. Records imported by an earlier release are
//! found through the keys that it used: the file's raw text, that release's normal form, and the result of
//! reading UTF-8 as ISO 8859-1.
//!
//! Data that a spreadsheet drops cannot be normalised, because it may distinguish two rows: leading zeros
//! ([`ZeroPadding`]), trailing decimal zeros and seconds. A key keeps it as in the file, and a key that is not in
//! the ledger is looked up both with and without it.

mod spelling;

use crate::date::canonical_date;
use fen_tabular::{
    AmountFormat, TableRow, normalize_preserving_case, pad_with_zeros, parse_formatted_integer,
    strip_leading_zeros,
};
use jiff::ToSpan as _;
use jiff::civil::Date;
use spelling::{normalize_cell, normalize_time, toggle_trailing_zeros};
use std::borrow::Cow;

/// The separator between the keys in [`RowKey::alternatives`]. No bank uses this character.
const TEXT_SEPARATOR: char = '\u{1e}';

/// Bounds the combinations of full-width cells in a key. All are tried for keys with up to five numeric cells.
const FULL_WIDTH_VARIANTS_PER_CELL_MAX: usize = 16;

/// The key that identifies a row.
#[derive(Clone, PartialEq, Eq, Debug, bincode::Encode, bincode::Decode)]
pub(crate) struct RowKey {
    /// The cells of the key columns, joined by [`KEY_SEPARATOR`].
    pub(crate) text: Box<str>,
    /// The raw text in the file, if it differs.
    pub(crate) raw: Option<Box<str>>,
    /// Alternative keys, joined by a separator: that of release 0.2.0, and variants with different trailing
    /// decimal zeros, with ASCII digits or with the digits as written.
    pub(crate) alternatives: Box<str>,
}

impl From<&str> for RowKey {
    fn from(text: &str) -> Self {
        Self { text: text.into(), raw: None, alternatives: "".into() }
    }
}

impl From<String> for RowKey {
    fn from(text: String) -> Self {
        Self { text: text.into(), raw: None, alternatives: "".into() }
    }
}

impl RowKey {
    /// Returns the raw text in the file.
    pub(crate) fn raw_text(&self) -> &str {
        self.raw.as_deref().unwrap_or(&self.text)
    }

    /// Returns the keys that earlier releases may have used for the row.
    pub(crate) fn legacy_keys(&self) -> Vec<String> {
        let mut legacy = derive_legacy_keys(self.raw_text());
        legacy.retain(|text| **text != *self.text);
        legacy
    }

    /// Returns the keys that the row has if re-saving its file removed or changed zeros.
    pub(crate) fn spreadsheet_key_variants(&self) -> Vec<String> {
        let mut variants = self.variants();
        variants.retain(|text| **text != *self.text);
        variants
    }

    /// Returns the keys that the row has if any of its cells were typed with full-width digits. A cell with only such
    /// digits keeps them, so that the ids of posted rows stay the same.
    pub(crate) fn full_width_variants(&self) -> Vec<String> {
        let widen = |character: char| {
            character
                .to_digit(10)
                .and_then(|digit| char::from_u32(u32::from('０') + digit))
                .unwrap_or(character)
        };
        let ascii = with_ascii_digits(&self.text);
        let mut variants: Vec<Vec<String>> = vec![Vec::new()];
        for cell in ascii.as_deref().unwrap_or(&self.text).split(KEY_SEPARATOR) {
            let wide: String = cell.chars().map(widen).collect();
            let mut widened = if wide == cell { Vec::new() } else { variants.clone() };
            widened.truncate(FULL_WIDTH_VARIANTS_PER_CELL_MAX);
            for cells in &mut variants {
                cells.push(cell.to_owned());
            }
            for cells in &mut widened {
                cells.push(wide.clone());
            }
            variants.extend(widened);
        }
        variants.iter().skip(1).map(|cells| cells.join(&KEY_SEPARATOR.to_string())).collect()
    }

    /// Returns the key and its alternatives, each also without leading zeros.
    fn variants(&self) -> Vec<String> {
        let alternatives = self.alternatives.split(TEXT_SEPARATOR).filter(|text| !text.is_empty());
        let mut variants: Vec<String> =
            std::iter::once(&*self.text).chain(alternatives).map(str::to_owned).collect();
        let stripped: Vec<String> = variants.iter().filter_map(|text| without_leading_zeros(text)).collect();
        variants.extend(stripped);
        variants.dedup();
        variants
    }

    /// Returns this key's variants with seconds added to or removed from its time. Spreadsheets omit the seconds
    /// in cells with a date and a time.
    pub(crate) fn variants_with_seconds_toggled(&self) -> Vec<String> {
        if find_time_cell(&self.text).is_none() {
            return Vec::new();
        }
        self.variants().iter().flat_map(|text| variants_with_seconds_toggled(text)).collect()
    }

    /// Returns whether the key has a time with seconds.
    pub(crate) fn has_seconds(&self) -> bool {
        find_time_cell(&self.text).is_some_and(|(_, has_seconds)| has_seconds)
    }

    /// Returns whether the key has a time without seconds, which may have been dropped.
    pub(crate) fn has_no_seconds(&self) -> bool {
        find_time_cell(&self.text).is_some_and(|(_, has_seconds)| !has_seconds)
    }

    /// Returns the key as a spreadsheet would save it, with or without seconds.
    pub(crate) fn as_saved_by_spreadsheet(&self, with_seconds: bool) -> Box<str> {
        let text = with_ascii_digits(&self.text).unwrap_or_else(|| self.text.clone());
        let text = without_leading_zeros(&text).unwrap_or_else(|| text.into());
        let cells = text.split(KEY_SEPARATOR).map(|cell| {
            toggle_trailing_zeros(cell)
                .filter(|other| other.len() < cell.len())
                .unwrap_or_else(|| cell.to_owned())
        });
        let text = cells.collect::<Vec<_>>().join(&KEY_SEPARATOR.to_string());
        let drops_seconds =
            !with_seconds && find_time_cell(&text).is_some_and(|(_, has_seconds)| has_seconds);
        if drops_seconds { variants_with_seconds_toggled(&text).concat().into() } else { text.into() }
    }
}

/// Strips leading zeros from a key's numbers. Returns `None` if there are none.
fn without_leading_zeros(text: &str) -> Option<String> {
    if !text.split(KEY_SEPARATOR).any(|cell| strip_leading_zeros(cell).is_some()) {
        return None;
    }
    let cells = text.split(KEY_SEPARATOR).map(|cell| strip_leading_zeros(cell).unwrap_or(cell));
    Some(cells.collect::<Vec<_>>().join(&KEY_SEPARATOR.to_string()))
}

/// Returns the first cell of a key that ends with a time, and whether that time has seconds.
fn find_time_cell(text: &str) -> Option<(usize, bool)> {
    text.split(KEY_SEPARATOR).enumerate().find_map(|(index, cell)| {
        let time = cell.rsplit(' ').next().unwrap_or_default();
        let is_time =
            matches!(time.len(), 5 | 8) && normalize_time(time).is_some_and(|normalized| normalized == time);
        is_time.then_some((index, time.len() == 8))
    })
}

/// Returns the key without its seconds or, if it has none, with every possible value of them.
fn variants_with_seconds_toggled(text: &str) -> Vec<String> {
    let Some((index, has_seconds)) = find_time_cell(text) else { return Vec::new() };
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

impl RowKey {
    /// Returns whether the key has numbers without leading zeros, which may have been dropped.
    pub(crate) fn has_unpadded_numbers(&self) -> bool {
        let is_unpadded = |cell: &str| {
            pad_with_zeros(cell, REFERENCE_DIGITS_MAX).is_some() && strip_leading_zeros(cell).is_none()
        };
        self.text.split(KEY_SEPARATOR).any(is_unpadded)
    }

    /// Returns the key's variants with the given zero padding, or none if a number already has that many
    /// digits.
    pub(crate) fn padded_variants(&self, padding: &ZeroPadding) -> Vec<String> {
        let alternatives = self.alternatives.split(TEXT_SEPARATOR).filter(|text| !text.is_empty());
        let variants =
            std::iter::once(&*self.text).chain(alternatives).filter_map(|text| padded_key(text, padding));
        let with_seconds = |text: String| {
            let alternatives = variants_with_seconds_toggled(&text);
            std::iter::once(text).chain(alternatives)
        };
        variants.flat_map(with_seconds).collect()
    }

    /// Returns every possible zero padding of one of the key's numbers and, with `pairs`, of two.
    pub(crate) fn possible_zero_paddings(&self, pairs: bool) -> Vec<ZeroPadding> {
        let lengths: Vec<(usize, usize)> = self
            .text
            .split(KEY_SEPARATOR)
            .enumerate()
            .filter(|(_, cell)| {
                pad_with_zeros(cell, REFERENCE_DIGITS_MAX).is_some() && strip_leading_zeros(cell).is_none()
            })
            .map(|(index, cell)| (index, cell.len()))
            .collect();
        let widths = |(index, length): (usize, usize)| {
            (length + 1..=REFERENCE_DIGITS_MAX).map(move |digits| (index, digits))
        };
        let mut paddings: Vec<ZeroPadding> =
            lengths.iter().flat_map(|number| widths(*number)).map(|one| ZeroPadding(vec![one])).collect();
        for (index, first) in lengths.iter().enumerate().filter(|_| pairs) {
            for second in &lengths[index + 1..] {
                paddings.extend(
                    widths(*first)
                        .flat_map(|one| widths(*second).map(move |other| ZeroPadding(vec![one, other]))),
                );
            }
        }
        paddings
    }
}

fn padded_key(text: &str, padding: &ZeroPadding) -> Option<String> {
    let mut cells: Vec<Cow<'_, str>> = text.split(KEY_SEPARATOR).map(Cow::Borrowed).collect();
    for (index, digits) in &padding.0 {
        let cell = cells.get_mut(*index)?;
        *cell = Cow::Owned(pad_with_zeros(cell, *digits)?);
    }
    Some(cells.join(&KEY_SEPARATOR.to_string()))
}

/// The maximum number of digits in a bank's reference number.
const REFERENCE_DIGITS_MAX: usize = 24;

/// The widths to which some cells of a key are padded with zeros.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ZeroPadding(Vec<(usize, usize)>);

/// Returns the keys that earlier releases derived from a raw text, starting with the text itself.
pub(crate) fn derive_legacy_keys(raw: &str) -> Vec<String> {
    let mut texts = vec![raw.to_owned()];
    if !raw.is_ascii() {
        let cells = raw.split(KEY_SEPARATOR).map(|cell| {
            let decoded: String = cell.bytes().map(char::from).collect();
            decoded.trim().to_owned()
        });
        texts.push(cells.collect::<Vec<_>>().join(&KEY_SEPARATOR.to_string()));
        let by_number: String =
            raw.chars().map(|character| latin_1(character).unwrap_or(character)).collect();
        if by_number != raw {
            texts.push(by_number);
        }
    }
    texts
}

/// Returns the ISO 8859-1 character with the same code as a Windows-1252 character.
fn latin_1(character: char) -> Option<char> {
    const WINDOWS_1252_CHARACTERS: [char; 32] = [
        '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}',
        '\u{90}', '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
    ];
    let index = WINDOWS_1252_CHARACTERS.iter().position(|windows| *windows == character)?;
    char::from_u32(0x80 + u32::try_from(index).ok()?)
}

/// The columns of a row's key and their formats.
pub(super) struct KeyFormat {
    /// The columns of the key.
    pub(super) columns: Vec<usize>,
    /// The date column and its format.
    pub(super) date_column: (usize, String),
    /// The amount columns.
    pub(super) amount_columns: Vec<usize>,
    /// The amount format of the file.
    pub(super) input_format: AmountFormat,
    /// The amount format of the mapping, which is independent of the file's.
    pub(super) output_format: AmountFormat,
}

impl KeyFormat {
    /// Builds the key of a row. `day` is its date in days since 1970-01-01.
    pub(super) fn build_key(&self, row: TableRow<'_>, day: u32) -> RowKey {
        let row_date = Date::constant(1970, 1, 1).checked_add(i64::from(day).days()).unwrap_or(Date::MAX);
        let cells: Vec<KeyCell<'_>> = self
            .columns
            .iter()
            .map(|column| self.normalize_key_cell(*column, row.cell(*column), row_date))
            .collect();
        let normalized: Vec<&str> = cells.iter().map(|cell| &*cell.normalized).collect();
        let written = normalized.join(&KEY_SEPARATOR.to_string());
        let text = with_mixed_digits_narrowed(&written).unwrap_or_else(|| written.clone());
        let others = [
            build_key_variant(&cells, KeyCell::legacy),
            build_key_variant(&cells, KeyCell::with_trailing_zeros_toggled),
            with_ascii_digits(&text),
            (written != text).then(|| written.into()),
        ];
        let others: Vec<Box<str>> = others.into_iter().flatten().collect();
        RowKey {
            text: text.into(),
            raw: build_key_variant(&cells, KeyCell::raw_value_if_different),
            alternatives: others.join(&TEXT_SEPARATOR.to_string()).into(),
        }
    }

    fn normalize_key_cell<'r>(&self, column: usize, raw: &'r str, row_date: Date) -> KeyCell<'r> {
        if self.amount_columns.contains(&column) {
            let amount = self.input_format.read(raw);
            let normalized = amount.map_or_else(
                |_| normalize_preserving_case(raw),
                |minor| Cow::Owned(self.output_format.format_with_thousands_separator(minor)),
            );
            return KeyCell { raw, normalized, legacy_normalized: None, trailing_zeros_variant: None };
        }
        if column == self.date_column.0 {
            let (normalized, legacy) = self.normalize_date_cell(raw);
            return KeyCell { raw, normalized, legacy_normalized: legacy, trailing_zeros_variant: None };
        }
        let normalized = normalize_cell(raw, &self.date_column.1, row_date);
        let legacy =
            parse_formatted_integer(raw).map_or_else(|| normalize_preserving_case(raw), |(digits, _)| digits);
        let legacy = (legacy != normalized).then(|| legacy.into_owned());
        KeyCell {
            raw,
            trailing_zeros_variant: toggle_trailing_zeros(&normalized),
            normalized,
            legacy_normalized: legacy,
        }
    }

    /// Returns the row's normalised date and time, and their form in release 0.2.0 if that differs.
    fn normalize_date_cell<'r>(&self, cell: &'r str) -> (Cow<'r, str>, Option<String>) {
        if let Some(day) = canonical_date(cell, &self.date_column.1) {
            return (Cow::Owned(day), None);
        }
        let with_time = || {
            let (date, time) = cell.split_once([' ', 'T'])?;
            Some(canonical_date(date, &self.date_column.1)? + " " + &normalize_time(time)?)
        };
        let legacy = normalize_preserving_case(cell);
        match with_time().filter(|normalized| **normalized != *legacy) {
            Some(normalized) => (Cow::Owned(normalized), Some(legacy.into_owned())),
            None => (legacy, None),
        }
    }
}

/// Replaces the full-width digits that a Chinese or Japanese keyboard types. Returns `None` if there are none.
pub(crate) fn with_ascii_digits(text: &str) -> Option<Box<str>> {
    let ascii_digit =
        |character: char| char::from_digit(u32::from(character).checked_sub(u32::from('０'))?, 10);
    text.chars().find_map(ascii_digit)?;
    Some(text.chars().map(|character| ascii_digit(character).unwrap_or(character)).collect())
}

/// Makes all digits ASCII in the cells that have both kinds, because a lookup cannot try every mixture. Returns `None`
/// if the key has no full-width digits.
fn with_mixed_digits_narrowed(key: &str) -> Option<String> {
    with_ascii_digits(key)?;
    let narrow = |cell: &str| {
        let is_mixed = cell.contains(|character: char| character.is_ascii_digit());
        with_ascii_digits(cell).filter(|_| is_mixed).unwrap_or_else(|| cell.into())
    };
    Some(key.split(KEY_SEPARATOR).map(narrow).collect::<Vec<_>>().join(&KEY_SEPARATOR.to_string()))
}

/// A cell of a key.
struct KeyCell<'r> {
    /// The raw text in the file.
    raw: &'r str,
    /// The normalised form.
    normalized: Cow<'r, str>,
    /// The normalised form of release 0.2.0, if it differs.
    legacy_normalized: Option<String>,
    /// The variant with different trailing decimal zeros.
    trailing_zeros_variant: Option<String>,
}

impl KeyCell<'_> {
    fn raw_value_if_different(&self) -> Option<&str> {
        (self.raw != self.normalized).then_some(self.raw)
    }

    fn legacy(&self) -> Option<&str> {
        self.legacy_normalized.as_deref()
    }

    fn with_trailing_zeros_toggled(&self) -> Option<&str> {
        self.trailing_zeros_variant.as_deref()
    }
}

/// Builds the key from an alternative form of its cells, if any cell has one.
fn build_key_variant<'r>(
    cells: &[KeyCell<'r>],
    form: for<'c> fn(&'c KeyCell<'r>) -> Option<&'c str>,
) -> Option<Box<str>> {
    cells.iter().find_map(form)?;
    let texts: Vec<&str> = cells.iter().map(|cell| form(cell).unwrap_or(&cell.normalized)).collect();
    Some(texts.join(&KEY_SEPARATOR.to_string()).into())
}

/// Separates the cells of a key, so that `1, 23` and `12, 3` are different keys. No bank prints this
/// character.
pub(crate) const KEY_SEPARATOR: char = '\u{1f}';

#[cfg(test)]
mod tests {
    use super::*;
    use fen_tabular::{TableConfig, TableReader};

    fn parse_row_keys(file: &str) -> Vec<RowKey> {
        let comma = AmountFormat {
            decimal_separator: Some(','),
            thousands_separator: Some('.'),
            ..AmountFormat::with_decimals(2)
        };
        let is_comma = file.contains(",5");
        let form = KeyFormat {
            columns: vec![0, 1, 2, 3],
            date_column: (0, "%d.%m.%Y".to_owned()),
            amount_columns: vec![2],
            input_format: if is_comma {
                comma
            } else {
                AmountFormat { decimal_separator: Some('.'), ..AmountFormat::with_decimals(2) }
            },
            output_format: comma,
        };
        let mut table = TableReader::open(file.as_bytes(), &TableConfig::default()).unwrap();
        let mut keys = Vec::new();
        while let Some(row) = table.next_row().unwrap() {
            keys.push(form.build_key(row, 20_148));
        }
        keys
    }

    #[test]
    fn key_is_independent_of_how_the_file_was_saved() {
        let clean = parse_row_keys("Datum;Text;Betrag;Nr\n01.03.2025;Bäcker;-1.234,50;100001\n");
        assert_eq!(&*clean[0].text, "01.03.2025\u{1f}Bäcker\u{1f}-1.234,50\u{1f}100001");
        assert_eq!(clean[0].raw, None);
        for resaved in [
            "Datum;Text;Betrag;Nr\n1.3.2025;Ba\u{308}cker;-1234,5;100001,0\n",
            "Datum\tText\tBetrag\tNr\n01.03.2025 00:00:00\tB\u{e4}cker\t-1,234.50\t100,001\n",
        ] {
            assert_eq!(parse_row_keys(resaved)[0].text, clean[0].text, "{resaved}");
        }
        let timed = parse_row_keys("Datum;Text;Betrag;Nr\n01.03.2025 10:15;Bäcker;-1,50;1\n");
        assert!(timed[0].text.starts_with("01.03.2025 10:15"), "the time distinguishes rows");
    }

    #[test]
    fn row_is_looked_up_with_full_width_and_ascii_digits() {
        let keys =
            parse_row_keys("Datum;Text;Betrag;Nr\n01.03.2025;a;-1,50;7001\n01.03.2025;a;-1,50;７００１\n");
        assert!(keys[1].spreadsheet_key_variants().contains(&keys[0].text.to_string()));
        assert!(keys[0].full_width_variants().contains(&keys[1].text.to_string()));
        assert_eq!(keys[0].as_saved_by_spreadsheet(true), keys[1].as_saved_by_spreadsheet(true));
    }

    #[test]
    fn mixed_digits_have_the_ascii_key_and_are_looked_up_as_written() {
        let keys =
            parse_row_keys("Datum;Text;Betrag;Nr\n01.03.2025;a;-1,50;7001\n01.03.2025;a;-1,50;７0０1\n");
        assert_eq!(keys[1].text, keys[0].text);
        assert!(keys[1].spreadsheet_key_variants().iter().any(|key| key.ends_with("７0０1")));
    }

    #[test]
    fn leading_zeros_are_added_and_stripped() {
        let clean = RowKey::from("DE\u{1f}0017\u{1f}5");
        assert_eq!(clean.spreadsheet_key_variants(), ["DE\u{1f}17\u{1f}5"]);
        let saved = RowKey::from("DE\u{1f}17\u{1f}5");
        let paddings = saved.possible_zero_paddings(false);
        let pads_to = |padding: &ZeroPadding, text: &str| saved.padded_variants(padding) == [text];
        assert!(paddings.iter().any(|padding| pads_to(padding, &clean.text)));
        assert!(
            saved.padded_variants(&ZeroPadding(vec![(1, 2)])).is_empty(),
            "the number already has that many digits"
        );
        let both = saved.possible_zero_paddings(true);
        assert!(both.iter().any(|padding| pads_to(padding, "DE\u{1f}0017\u{1f}05")));
        assert!(RowKey::from("rent\u{1f}5.00").possible_zero_paddings(true).is_empty());
    }

    #[test]
    fn legacy_keys_are_generated() {
        let key = RowKey::from("Bäcker\u{1f}5 €");
        assert_eq!(
            key.legacy_keys(),
            ["B\u{c3}\u{a4}cker\u{1f}5 \u{e2}\u{82}\u{ac}", "Bäcker\u{1f}5 \u{80}"]
        );
        assert!(RowKey::from("rent\u{1f}5.00").legacy_keys().is_empty());
        let saved = RowKey { text: "5,00".into(), raw: Some("5".into()), alternatives: "".into() };
        assert_eq!(saved.legacy_keys(), ["5"]);
        let spelt = &parse_row_keys("Datum;Text;Betrag;Nr\n01.03.2025;OCT1;-1,50;12.50\n")[0];
        assert_eq!(&*spelt.text, "01.03.2025\u{1f}OCT-1\u{1f}-1,50\u{1f}12.50");
        let legacy = spelt.legacy_keys();
        assert!(legacy.contains(&"01.03.2025\u{1f}OCT1\u{1f}-1,50\u{1f}12.50".to_owned()), "{legacy:?}");
        assert!(
            spelt
                .spreadsheet_key_variants()
                .contains(&"01.03.2025\u{1f}OCT-1\u{1f}-1,50\u{1f}12.5".to_owned())
        );
    }

    #[test]
    fn seconds_are_added_and_stripped() {
        let (clean, saved) =
            (RowKey::from("2026-03-02 14:05:33\u{1f}x"), RowKey::from("2026-03-02 14:05\u{1f}x"));
        assert_eq!(clean.variants_with_seconds_toggled(), [&*saved.text]);
        assert!(saved.variants_with_seconds_toggled().iter().any(|text| **text == *clean.text));
        assert!(clean.has_seconds() && !saved.has_seconds());
        assert!(RowKey::from("5.00\u{1f}DE 14").variants_with_seconds_toggled().is_empty());
        let bank = RowKey::from("2026-03-02 14:05:33\u{1f}0017\u{1f}12.50");
        assert_eq!(&*bank.as_saved_by_spreadsheet(false), "2026-03-02 14:05\u{1f}17\u{1f}12.5");
        assert_eq!(&*bank.as_saved_by_spreadsheet(true), "2026-03-02 14:05:33\u{1f}17\u{1f}12.5");
    }
}
