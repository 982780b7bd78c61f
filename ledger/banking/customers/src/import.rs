//! Imports customers from CSV files as saved by users and spreadsheets. Columns are recognised by their usual
//! names in English, Chinese and German.
//!
//! Several columns of one field are joined: street and city into an address, first and last name into a name.
//! Every cell is stored unless its column is reported as unknown: further names, such as a company's contact
//! person, become other names. A row is rejected if an earlier row has the same number with a different
//! name, or if a spreadsheet has rounded its identity number.

mod columns;
mod error;

pub use error::{HeaderError, RowError};

use crate::details::{CustomerDetails, DetailField};
use columns::{CustomerColumn, KNOWN_COLUMN_NAMES};
use fen_tabular::{
    IntegerFormat, TableConfig, TableReader, TextEncoding, canonical_name, is_scientific_notation,
    parse_formatted_integer, strip_leading_zeros,
};
use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::Read;

/// A customer parsed from one row.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedRow {
    /// The 1-based line on which the row starts.
    pub line: u64,
    /// The customer's number.
    pub customer: u64,
    /// The details to store. Fields whose cells are empty are left unchanged.
    pub details: CustomerDetails,
}

/// A CSV reader for customers. See the module documentation.
pub struct CustomerImport<R> {
    table: TableReader<R>,
    number_column: usize,
    /// The columns other than the number, in the order in which their values are joined.
    columns: Vec<(usize, CustomerColumn)>,
    /// Unrecognised columns, which are ignored.
    unknown_columns: Vec<String>,
    /// Columns without a header in which no value has been seen yet.
    unnamed_columns: Vec<usize>,
    /// The name hash and line of each customer number in the previous rows.
    name_hashes_by_customer: HashMap<u64, (u64, u64)>,
}

impl<R: Read> CustomerImport<R> {
    /// Reads the header and identifies the columns.
    ///
    /// # Errors
    /// Returns an error if a required column is missing or the file cannot be read.
    pub fn from_reader(reader: R, encoding: Option<TextEncoding>) -> Result<Self, HeaderError> {
        let names = KNOWN_COLUMN_NAMES.iter().flat_map(|(_, names)| names.iter());
        let names = names.flat_map(|name| [(*name).to_owned(), normalize_column_name(name)]);
        let form = TableConfig {
            encoding,
            expected_column_names: names.collect(),
            allow_short_rows: true,
            ..TableConfig::default()
        };
        let table = TableReader::open(reader, &form).map_err(HeaderError::Csv)?;
        let header: Vec<String> = table.header().iter().map(|name| normalize_column_name(name)).collect();
        let column_indices = |name: &&str| {
            let key = normalize_column_name(name);
            (0..header.len()).filter(|index| header[*index] == key).collect::<Vec<usize>>()
        };
        let (mut number_column, mut columns) = (None, Vec::new());
        for (column, names) in KNOWN_COLUMN_NAMES {
            let mut indices: Vec<usize> = names.iter().flat_map(column_indices).collect();
            let mut seen = HashSet::new();
            indices.retain(|index| seen.insert(*index));
            if *column == CustomerColumn::Number {
                number_column = indices.first().copied();
                continue;
            }
            if *column != CustomerColumn::Field(DetailField::Address) {
                // Address parts are ordered from specific to general, regardless of the file's column order.
                indices.sort_unstable();
            }
            columns.extend(indices.into_iter().map(|column_index| (column_index, *column)));
        }
        let Some(number_column) = number_column else {
            return Err(HeaderError::NoNumberColumn(table.header().to_vec()));
        };
        let is_name = |column: &CustomerColumn| {
            matches!(
                column,
                CustomerColumn::Field(DetailField::Name) | CustomerColumn::Company | CustomerColumn::LastName
            )
        };
        if !columns.iter().any(|(_, column)| is_name(column)) {
            return Err(HeaderError::NoNameColumn(table.header().to_vec()));
        }
        let is_unknown = |column_index: &usize| {
            *column_index != number_column
                && !table.header()[*column_index].is_empty()
                && columns.iter().all(|(known, _)| known != column_index)
        };
        let unknown_columns = (0..header.len())
            .filter(is_unknown)
            .map(|column_index| table.header()[column_index].clone())
            .collect();
        let unnamed_columns = (0..header.len()).filter(|index| table.header()[*index].is_empty()).collect();
        Ok(Self {
            table,
            number_column,
            columns,
            unknown_columns,
            unnamed_columns,
            name_hashes_by_customer: HashMap::new(),
        })
    }

    /// Returns the columns that match no customer field. Their values are not stored. A column without a
    /// header is listed by its position, such as `#3`, once a row has a value in it.
    pub fn unknown_columns(&self) -> &[String] {
        &self.unknown_columns
    }

    /// Returns the next customer, or `None` at the end of the file.
    ///
    /// # Errors
    /// Returns the line number and the cause if the row is invalid. The next call continues with the
    /// following row, if it can be read.
    pub fn next_row(&mut self) -> Result<Option<ImportedRow>, (u64, RowError)> {
        let row = self.table.next_row().map_err(|error| (error.line(), RowError::Csv(error)))?;
        let Some(row) = row else { return Ok(None) };
        let filled = self.unnamed_columns.extract_if(.., |index| !row.cell(*index).is_empty());
        self.unknown_columns.extend(filled.map(|index| format!("#{}", index + 1)));
        let row_error = |error: RowError| (row.line(), error);
        let customer = parse_customer_number(row.cell(self.number_column)).map_err(row_error)?;
        let mut details = CustomerDetails::default();
        let mut further_names: Vec<String> = Vec::new();
        for field in DetailField::ALL {
            let belongs_to_field = |column: CustomerColumn| match column {
                CustomerColumn::Field(column_field) => column_field == field,
                CustomerColumn::Company | CustomerColumn::FirstName | CustomerColumn::LastName => {
                    field == DetailField::Name
                }
                CustomerColumn::Number => false,
            };
            let cells = self.columns.iter().filter(|(_, column)| belongs_to_field(*column));
            let cells: Vec<(CustomerColumn, &str)> = cells
                .map(|(index, column)| (*column, row.cell(*index)))
                .filter(|(_, cell)| !cell.is_empty())
                .collect();
            if let Some((_, cell)) = cells.iter().find(|(_, cell)| is_scientific_notation(cell)) {
                return Err(row_error(RowError::TruncatedField { field, cell: (*cell).to_owned() }));
            }
            let text = if field == DetailField::Name {
                let mut names = distinct_customer_names(&cells, &self.columns).into_iter();
                let name = names.next().unwrap_or_default();
                further_names.extend(names);
                name
            } else if field == DetailField::IdentityNumber {
                parse_identity_numbers(&cells).map_err(row_error)?
            } else {
                let further = further_names.iter().filter(|_| field == DetailField::OtherName);
                let values = cells.iter().map(|(_, cell)| *cell).chain(further.map(String::as_str));
                values.collect::<Vec<_>>().join(", ")
            };
            if !text.is_empty() {
                details = details.with(field, &text);
            }
        }
        if let Some(error) = details.validation_error() {
            return Err(row_error(RowError::InvalidDetails(error)));
        }
        let name = details.get(DetailField::Name);
        if !name.is_empty() {
            let mut hash = DefaultHasher::new();
            canonical_name(name).hash(&mut hash);
            let hash = hash.finish();
            let (previous_hash, other_line) =
                *self.name_hashes_by_customer.entry(customer).or_insert((hash, row.line()));
            if previous_hash != hash {
                return Err(row_error(RowError::ConflictingName { customer, other_line }));
            }
        }
        Ok(Some(ImportedRow { line: row.line(), customer, details }))
    }
}

/// Reduces a column name to its letters and digits, so that `CustomerID` equals `customer id` and `E Mail` equals
/// `e-mail`.
fn normalize_column_name(name: &str) -> String {
    canonical_name(name).chars().filter(|character| character.is_alphanumeric()).collect()
}

/// Returns the distinct names in a row, the main one first.
///
/// Beside a column of first names, `Name` holds the family name, and beside a column of family names it holds
/// the first name, unless it already contains the other part.
fn distinct_customer_names(
    cells: &[(CustomerColumn, &str)],
    columns: &[(usize, CustomerColumn)],
) -> Vec<String> {
    const NAME_COLUMN: CustomerColumn = CustomerColumn::Field(DetailField::Name);
    let values = |target| cells.iter().filter(move |(column, _)| *column == target).map(|(_, cell)| *cell);
    let has_column = |target| columns.iter().any(|(_, column)| *column == target);
    let [first, last] = [CustomerColumn::FirstName, CustomerColumn::LastName]
        .map(|part| values(part).collect::<Vec<_>>().join(" "));
    let mut names: Vec<String> = values(NAME_COLUMN).map(str::to_owned).collect();
    if let Some(name) = names.first_mut() {
        let lacks = |part: &str| {
            !part.is_empty()
                && (canonical_name(name) == canonical_name(part) || !contains_all_words(name, part))
        };
        if !has_column(CustomerColumn::LastName) && lacks(&first) {
            *name = join_first_and_last_name(&first, name);
        } else if !has_column(CustomerColumn::FirstName) && lacks(&last) {
            *name = join_first_and_last_name(name, &last);
        }
    }
    // Of a name column and a company column, the one further left gives the main name.
    let position = |target| columns.iter().find(|(_, column)| *column == target).map(|(index, _)| *index);
    let is_company_first = position(CustomerColumn::Company) < position(NAME_COLUMN);
    let at = if is_company_first { 0 } else { names.len() };
    names.splice(at..at, values(CustomerColumn::Company).map(str::to_owned));
    names.push(join_first_and_last_name(&first, &last));
    let mut distinct: Vec<String> = Vec::new();
    for name in names {
        if !name.is_empty() && !distinct.iter().any(|earlier| contains_all_words(earlier, &name)) {
            distinct.push(name);
        }
    }
    distinct
}

fn is_chinese(name: &str) -> bool {
    name.starts_with(|character| ('\u{4e00}'..='\u{9fff}').contains(&character))
}

/// Returns whether every word of `part` occurs in `name`.
fn contains_all_words(name: &str, part: &str) -> bool {
    let (name, part) = (canonical_name(name), canonical_name(part));
    let occurs = |word: &str| {
        word.is_empty()
            || name.split([' ', ',']).any(|own| own == word)
            || is_chinese(word) && name.contains(word)
    };
    part.split([' ', ',']).all(occurs)
}

/// Joins the parts of a name. Chinese names start with the family name and have no space.
fn join_first_and_last_name(first: &str, last: &str) -> String {
    if is_chinese(last) { format!("{last}{first}") } else { format!("{first} {last}").trim().to_owned() }
}

/// Number of significant digits that a spreadsheet preserves. It replaces the rest with zeros.
const SPREADSHEET_PRECISION_DIGITS: usize = 15;

/// Returns the identity numbers, without the decimals that programs append to integers.
///
/// # Errors
/// Returns an error if a spreadsheet has rounded a number. Numbers with fewer than 18 digits are not checked,
/// because too many valid ones end in zeros.
fn parse_identity_numbers(cells: &[(CustomerColumn, &str)]) -> Result<String, RowError> {
    let plain = |(_, cell): &(CustomerColumn, &str)| match parse_formatted_integer(cell) {
        Some((digits, IntegerFormat::WithDecimals)) => digits.into_owned(),
        Some((_, IntegerFormat::WithThousandsSeparator(_))) | None => (*cell).to_owned(),
    };
    let numbers: Vec<String> = cells.iter().map(plain).collect();
    let is_rounded = |number: &&String| {
        let is_long = number.len() >= SPREADSHEET_PRECISION_DIGITS + 3
            && number.bytes().all(|byte| byte.is_ascii_digit());
        is_long
            && number[SPREADSHEET_PRECISION_DIGITS..].bytes().all(|byte| byte == b'0')
            && !is_valid_chinese_id_number(number)
    };
    match numbers.iter().find(is_rounded) {
        Some(number) => Err(RowError::RoundedIdentityNumber {
            number: number.clone(),
            precision: SPREADSHEET_PRECISION_DIGITS,
        }),
        None => Ok(numbers.join(", ")),
    }
}

/// Returns whether the last digit is a valid check digit of a Chinese identity card number (GB 11643).
fn is_valid_chinese_id_number(number: &str) -> bool {
    const CHECK_DIGIT_WEIGHTS: [u32; 18] = [7, 9, 10, 5, 8, 4, 2, 1, 6, 3, 7, 9, 10, 5, 8, 4, 2, 1];
    let digits = number.bytes().map(|byte| u32::from(byte - b'0'));
    number.len() == 18
        && digits.zip(CHECK_DIGIT_WEIGHTS).map(|(digit, weight)| digit * weight).sum::<u32>() % 11 == 1
}

fn to_half_width_digit(character: char) -> char {
    let digit = u32::from(character).checked_sub(u32::from('０'));
    digit.and_then(|digit| char::from_digit(digit, 10)).unwrap_or(character)
}

/// Parses a customer number, accepting the formats that programs and spreadsheets produce.
fn parse_customer_number(cell: &str) -> Result<u64, RowError> {
    if is_scientific_notation(cell) {
        return Err(RowError::TruncatedNumber(cell.to_owned()));
    }
    // Chinese and Japanese input methods type full-width digits.
    let narrow: String = cell.chars().map(to_half_width_digit).collect();
    let plain = parse_formatted_integer(&narrow).map_or(narrow.as_str().into(), |(digits, _)| digits);
    let digits = strip_leading_zeros(&plain).unwrap_or(&plain);
    let number = digits.parse().ok().filter(|number| *number > 0);
    number.ok_or_else(|| RowError::InvalidNumber(cell.to_owned()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;

    /// Returns the number, name and address of each row, or its error.
    fn describe_imported_rows(text: &str) -> Vec<String> {
        let mut import = CustomerImport::from_reader(text.as_bytes(), None).unwrap();
        let mut rows = Vec::new();
        loop {
            match import.next_row() {
                Ok(None) => return rows,
                Ok(Some(ImportedRow { customer, details, .. })) => {
                    let (name, address) = (details.get(DetailField::Name), details.get(DetailField::Address));
                    rows.push(format!(
                        "{customer} {name} | {address} | {}",
                        details.get(DetailField::IdentityNumber)
                    ));
                }
                Err((line, error)) => rows.push(format!("line {line}: {error}")),
            }
        }
    }

    #[test]
    fn column_name_variants_are_recognised() {
        let chinese =
            "客户资料,,\n\n客户号,姓名,身份证号码,手机\n001003,王伟,440301199003071234,138\n1004.0,李娜,,\n";
        assert_eq!(describe_imported_rows(chinese), ["1003 王伟 |  | 440301199003071234", "1004 李娜 |  | "]);
        assert_eq!(describe_imported_rows("id,name\n１００９,A\n"), ["1009 A |  | "]);
        let parts = "City;Last name;First name;Customer No;Street\nShenzhen;Wang;Wei;1,003;\"1, Main Road\"\n;;;;\nBerlin;张;三;5;\n";
        assert_eq!(
            describe_imported_rows(parts),
            ["1003 Wei Wang | 1, Main Road, Shenzhen | ", "5 张三 | Berlin | "]
        );
    }

    #[test]
    fn rounded_identity_number_is_rejected() {
        let text = "customer,name,identity\n1,A,440301199003071234.0\n2,B,440301199003071000\n3,C,440301199003073000\n4,D,3201234567890010\n";
        let results = describe_imported_rows(text);
        assert_eq!(results[0], "1 A |  | 440301199003071234");
        assert!(
            results[1].starts_with("line 3: identity: '440301199003071000' ends in zeros"),
            "{results:?}"
        );
        assert_eq!(results[3], "4 D |  | 3201234567890010");
        assert!(
            is_valid_chinese_id_number("440524188001010014")
                && !is_valid_chinese_id_number("440301199003071000")
        );
    }

    #[test]
    fn conflicting_names_and_unknown_columns_are_reported() {
        let results = describe_imported_rows("customer,name\n1001,Wang Wei\n1001,wang wei\n1001,Li Na\n");
        assert_eq!(results[2], "line 4: customer 1001 has a different name on line 2");
        let text = "Kundennummer;Name;Strasse;PLZ;Ort;Filiale\n5;Anna;Hauptstr. 5;01067;Dresden;7\n";
        assert_eq!(describe_imported_rows(text), ["5 Anna | Hauptstr. 5, 01067, Dresden | "]);
        let import = CustomerImport::from_reader(text.as_bytes(), None).unwrap();
        assert_eq!(import.unknown_columns(), ["Filiale"]);
    }

    #[test]
    fn invalid_row_is_reported_with_its_line() {
        let text = "customer,name,identity\n1.00E+05,A,\nx,B,\n7,C,4.40301E+17\n8,D,1\n0,E,\n";
        let results = describe_imported_rows(text);
        assert!(results[0].starts_with("line 2: '1.00E+05' was truncated"), "{results:?}");
        assert_eq!(results[1], "line 3: 'x' is not a valid customer number");
        assert!(results[2].starts_with("line 4: identity: '4.40301E+17' was truncated"), "{results:?}");
        assert_eq!(results[3..], ["8 D |  | 1", "line 6: '0' is not a valid customer number"]);
        let missing = CustomerImport::from_reader(&b"a,b\n1,2\n"[..], None).err().unwrap().to_string();
        assert!(
            missing.contains("customer's number") && missing.ends_with("the file has: a, b"),
            "{missing}"
        );
        let nameless =
            CustomerImport::from_reader(&b"customer,phone\n1,2\n"[..], None).err().unwrap().to_string();
        assert!(nameless.contains("no column for names"), "{nameless}");
        let mut other = CustomerImport::from_reader(&b"customer,name\n1,M\xfcller\n"[..], None).unwrap();
        let (line, error) = other.next_row().unwrap_err();
        assert!(line == 2 && error.to_string().contains("with --encoding"), "{error}");
        assert_eq!(other.next_row(), Ok(None), "no rows follow an encoding error");
    }

    #[test]
    fn no_part_of_a_name_is_dropped() {
        for (header, row, names) in [
            ("Vorname;Name", "Anna;Sommer", ["Anna Sommer", ""]),
            ("Vorname;Name", "Anna;Sommer, Anna", ["Sommer, Anna", ""]),
            ("Vorname;Name", "Ann;Hanna", ["Ann Hanna", ""]),
            ("Name;Surname", "Thabo;Dlamini", ["Thabo Dlamini", ""]),
            ("姓名;姓;名", "王伟;王;伟", ["王伟", ""]),
            ("FirstName;Middle Name;LAST_NAME", "Lena;Marie;Hart", ["Lena Marie Hart", ""]),
            ("First name;Last name;Company;Alias", "Lena;Hart;Harbour;HM", ["Harbour", "HM, Lena Hart"]),
            ("Vorname;Name;Firma", "Lena;Hart;Harbour", ["Lena Hart", "Harbour"]),
            ("Name;Name", "Anna;Bernd", ["Anna", "Bernd"]),
        ] {
            let text = format!("CustomerID;{header}\n1;{row}\n");
            let details = CustomerImport::from_reader(text.as_bytes(), None)
                .unwrap()
                .next_row()
                .unwrap()
                .unwrap()
                .details;
            assert_eq!([DetailField::Name, DetailField::OtherName].map(|field| details.get(field)), names);
        }
    }

    #[test]
    fn repeated_and_unnamed_columns_are_not_dropped_silently() {
        let text = "id,name,,E Mail,e_mail\n1,A,x,a@b.example,c@d.example\n";
        let mut import = CustomerImport::from_reader(text.as_bytes(), None).unwrap();
        let details = import.next_row().unwrap().unwrap().details;
        assert_eq!(details.get(DetailField::Email), "a@b.example, c@d.example");
        assert_eq!(import.unknown_columns(), ["#3"]);
    }

    #[test]
    fn fatal_row_error_reports_that_the_rest_is_unread() {
        let results = describe_imported_rows(&format!("id,name\n1,{}\n2,B\n", "x".repeat(2 << 20)));
        assert!(
            results.len() == 1 && results[0].ends_with("the rest of the file was not read)"),
            "{results:?}"
        );
    }
}
