//! Reads OFAC's CSV files, which have no header, and lists with a header.

use super::{ListEntry, ListError, decode};
use fen_tabular::{HeaderRow, TableConfig, TableReader, TableRow, TextEncoding};

/// OFAC's marker for an empty cell.
const OFAC_NULL: &str = "-0-";
/// The delimiters with which a spreadsheet may save a file.
const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];

/// Returns the delimiter after the entry number with which each of OFAC's files begins.
fn delimiter_after_number(text: &str) -> Option<char> {
    let text = text.trim_start().trim_start_matches('"');
    let rest = text.strip_prefix(|first: char| first.is_ascii_digit())?;
    rest.chars().find(|next| !next.is_ascii_digit() && *next != '"').filter(|next| DELIMITERS.contains(next))
}

/// Returns whether a file is one of OFAC's. A list with a header can begin with a number too, in a title.
pub(super) fn is_ofac(text: &str) -> bool {
    delimiter_after_number(text).is_some()
        && (text.lines().take(2).all(|line| line.contains(OFAC_NULL))
            || text
                .lines()
                .take(10)
                .all(|line| delimiter_after_number(line).is_some() || line.contains('\x1a')))
}

pub(super) fn parse_ofac(text: &str) -> Result<Vec<ListEntry>, ListError> {
    let delimiter = delimiter_after_number(text).and_then(|delimiter| u8::try_from(delimiter).ok());
    let config = TableConfig { header: HeaderRow::None, delimiter, ..TableConfig::default() };
    // OFAC ends its files with an MS-DOS end-of-file character, which a spreadsheet keeps as a row.
    let text = text.replace('\x1a', "");
    let mut table = TableReader::open(text.as_bytes(), &config)?;
    let (mut entries, mut first_width) = (Vec::new(), None);
    while let Some(row) = table.next_row()? {
        let mut entry = ListEntry { id: row.cell(0).to_owned(), names: Vec::new() };
        let width = row.cells().count();
        let is_comment = *first_width.get_or_insert(width) == 2;
        // The columns of the name and of the remarks, in `sdn.csv`, `alt.csv` and `sdn_comments.csv`.
        let (name, remarks) = match width {
            12 => (row.cell(1), row.cell(11)),
            5 => (row.cell(3), row.cell(4)),
            2 if is_comment => ("", row.cell(1)),
            _ => return Err(ListError::UnknownRow(row.line())),
        };
        entry.add_annotated_name(name.trim_start_matches(OFAC_NULL), false);
        entry.add_aliases_in_remarks(remarks);
        if width != 2 || !entry.names.is_empty() {
            entries.push(entry);
        }
    }
    Ok(entries)
}

/// What a column holds, according to its header.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Column {
    Id,
    Name,
    /// A given name, a patronymic or a surname.
    NamePart,
    Aliases,
    Remarks,
    /// Something that is certainly no name of the party.
    Other,
    /// Anything else. It is screened as an alias, and as a part of the name.
    Unknown,
}

/// The known headers, in lower-case ASCII without digits and punctuation.
const HEADERS: [(Column, &str); 6] = [
    (Column::Id, "id entitynumber"),
    (Column::Name, "name fullname"),
    (
        Column::NamePart,
        "firstname firstnames givenname givennames forename forenames middlename middlenames secondname patronymic \
         lastname surname familyname vorname nachname familienname prenom nom nombre apellido apellidos",
    ),
    (
        Column::Aliases,
        "alias aliases aka akas fka altname altnames othername othernames alsoknownas formername",
    ),
    (Column::Remarks, "remarks"),
    (
        Column::Other,
        "source type program programs address addresses city country nationality nationalities citizenships dob \
         dateofbirth datesofbirth placeofbirth placesofbirth date startdate enddate ids title federalregisternotice \
         standardorder licenserequirement licensepolicy callsign vesseltype grosstonnage grossregisteredtonnage \
         vesselflag sourcelisturl sourceinformationurl",
    ),
];

fn classify(header: &str) -> Column {
    let mut key = any_ascii::any_ascii(header).to_ascii_lowercase();
    key.retain(|character| character.is_ascii_alphabetic());
    let known = HEADERS.iter().find(|(_, headers)| headers.split_whitespace().any(|known| known == key));
    known.map_or(Column::Unknown, |(column, _)| *column)
}

/// Joins the parts of a name, leaving out those that another part already contains.
fn join_parts(parts: &[&str]) -> String {
    let is_repeated = |part: &str| {
        parts.iter().any(|other| {
            other.len() > part.len()
                && part.split(' ').all(|word| other.split([' ', ',']).any(|known| known == word))
        })
    };
    parts.iter().copied().filter(|part| !is_repeated(part)).collect::<Vec<_>>().join(" ")
}

fn read_entry(row: TableRow<'_>, columns: &[Column]) -> ListEntry {
    let cells = |wanted: &[Column]| -> Vec<&str> {
        let cells =
            row.cells().zip(columns).filter(|(cell, column)| !cell.is_empty() && wanted.contains(column));
        cells.map(|(cell, _)| cell).collect()
    };
    let id =
        cells(&[Column::Id]).last().map_or_else(|| format!("line {}", row.line()), |id| (*id).to_owned());
    let mut entry = ListEntry { id, names: Vec::new() };
    let parts = cells(&[Column::Name, Column::NamePart]);
    let name = join_parts(&parts);
    entry.add_annotated_name(&name, false);
    // Beside other parts, `name` can be the surname or the full name.
    for full_name in cells(&[Column::Name]).into_iter().filter(|name| name.contains(' ')) {
        entry.add_annotated_name(full_name, false);
    }
    if cells(&[Column::NamePart]).len() > 1 {
        entry.add_name(&cells(&[Column::NamePart]).join(" "), false);
    }
    for aliases in cells(&[Column::Aliases]) {
        entry.add_annotated_name(aliases, false);
        // A comma separates two aliases, or a surname from the given names.
        for alias in aliases.split([',', ';']).filter(|alias| alias.trim().contains(' ')) {
            entry.add_name(alias, true);
        }
    }
    let mut unknown = cells(&[Column::Unknown]);
    unknown.retain(|cell| cell.chars().any(char::is_alphabetic));
    for cell in &unknown {
        entry.add_annotated_name(cell, true);
        entry.add_name(&format!("{name} {cell}"), true);
    }
    entry.add_name(&format!("{name} {}", unknown.join(" ")), true);
    for remarks in cells(&[Column::Remarks]) {
        entry.add_aliases_in_remarks(remarks);
    }
    entry
}

/// Returns whether a file has non-ASCII text that is valid UTF-8, but no byte-order mark to confirm it.
fn is_non_ascii_utf_8_without_bom(file: &[u8]) -> bool {
    std::str::from_utf8(file).is_ok_and(|text| !text.is_ascii() && !text.starts_with('\u{feff}'))
}

pub(super) fn parse_with_header(
    file: &[u8],
    encoding: Option<TextEncoding>,
) -> Result<Vec<ListEntry>, ListError> {
    if let Some(encoding) = encoding.filter(|encoding| *encoding != TextEncoding::UTF_8)
        && is_non_ascii_utf_8_without_bom(file)
    {
        return Err(ListError::AmbiguousEncoding(encoding));
    }
    let config = TableConfig {
        expected_column_names: vec!["name".to_owned()],
        allow_short_rows: true,
        ..TableConfig::default()
    };
    let text = decode(file, encoding)?;
    let mut table = TableReader::open(text.as_bytes(), &config)?;
    let columns: Vec<Column> = table.header().iter().map(|header| classify(header)).collect();
    if !columns.contains(&Column::Name)
        && columns.iter().filter(|column| **column == Column::NamePart).count() < 2
    {
        return Err(ListError::NoNameColumn(table.header().to_vec()));
    }
    let mut entries = Vec::new();
    while let Some(row) = table.next_row()? {
        entries.push(read_entry(row, &columns));
    }
    Ok(entries)
}
