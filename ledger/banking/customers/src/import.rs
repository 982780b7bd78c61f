//! Customers from a CSV, as people and spreadsheets save them: columns are known by the names that they usually bear, in English, Chinese
//! and German.
//!
//! Several columns of one field are joined, as street and city are to an address, and a first name to a last one. A row that gives a number
//! another name than a row above it is refused, and so is an identity number that a spreadsheet has rounded.

use crate::details::{CustomerDetails, DetailField};
use fen_tabular::{
    Spelling, Table, TableFault, TableForm, TextEncoding, folded, is_shortened, plain_number, without_zeros,
};
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::Read;

/// What a column holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CustomerColumn {
    Number,
    FirstName,
    LastName,
    Of(DetailField),
}

/// The names of columns, folded. Of several columns for the number, the first name here counts.
const COLUMNS: &[(CustomerColumn, &[&str])] = &[
    (
        CustomerColumn::Number,
        &[
            "customer",
            "customer number",
            "customer no",
            "customer no.",
            "customer id",
            "client number",
            "client id",
            "client no",
            "member number",
            "客户号",
            "客户编号",
            "客户代码",
            "客户id",
            "客户",
            "kundennummer",
            "kunden-nr.",
            "kunde",
            "number",
            "no",
            "no.",
            "id",
            "编号",
        ],
    ),
    (
        CustomerColumn::Of(DetailField::Name),
        &[
            "name",
            "full name",
            "customer name",
            "client name",
            "account holder",
            "holder",
            "company",
            "姓名",
            "名称",
            "客户姓名",
            "客户名称",
            "户名",
            "kundenname",
            "firma",
        ],
    ),
    (
        CustomerColumn::FirstName,
        &["first name", "firstname", "given name", "given names", "forename", "名", "vorname"],
    ),
    (CustomerColumn::LastName, &["last name", "lastname", "surname", "family name", "姓", "nachname"]),
    (
        CustomerColumn::Of(DetailField::OtherName),
        &[
            "other name",
            "other names",
            "latin name",
            "english name",
            "pinyin",
            "alias",
            "former name",
            "maiden name",
            "英文名",
            "英文名称",
            "英文姓名",
            "拼音",
            "曾用名",
            "geburtsname",
        ],
    ),
    (
        CustomerColumn::Of(DetailField::Identity),
        &[
            "identity",
            "identity number",
            "identity no",
            "identity card",
            "id number",
            "id no",
            "id card",
            "id card number",
            "passport",
            "passport number",
            "national id",
            "registration number",
            "身份证",
            "身份证号",
            "身份证号码",
            "证件号",
            "证件号码",
            "统一社会信用代码",
            "ausweisnummer",
        ],
    ),
    (
        CustomerColumn::Of(DetailField::Address),
        &[
            "address",
            "address 1",
            "address line 1",
            "street",
            "address 2",
            "address line 2",
            "postcode",
            "postal code",
            "zip",
            "zip code",
            "city",
            "town",
            "province",
            "state",
            "country",
            "地址",
            "住址",
            "联系地址",
            "通讯地址",
            "邮编",
            "城市",
            "省份",
            "adresse",
            "straße",
            "strasse",
            "str.",
            "anschrift",
            "plz",
            "ort",
            "wohnort",
            "stadt",
            "land",
        ],
    ),
    (
        CustomerColumn::Of(DetailField::Phone),
        &[
            "phone",
            "phone number",
            "telephone",
            "tel",
            "tel.",
            "mobile",
            "mobile phone",
            "mobile number",
            "cell",
            "电话",
            "手机",
            "手机号",
            "手机号码",
            "联系电话",
            "telefon",
            "handy",
        ],
    ),
    (
        CustomerColumn::Of(DetailField::Email),
        &["email", "e-mail", "email address", "e-mail address", "mail", "邮箱", "电子邮箱", "电子邮件"],
    ),
    (
        CustomerColumn::Of(DetailField::Notes),
        &["notes", "note", "remark", "remarks", "comment", "comments", "备注", "bemerkung", "notiz"],
    ),
];

/// A customer as a row has him.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedRow {
    /// Where the row begins, counted from 1.
    pub line: u64,
    /// The customer's number.
    pub customer: u64,
    /// What is to be kept; fields whose cells are empty are left as they are.
    pub details: CustomerDetails,
}

/// See the module.
pub struct CustomerImport<R> {
    table: Table<R>,
    number: usize,
    /// The others, in the order in which their texts are joined.
    columns: Vec<(usize, CustomerColumn)>,
    /// Columns that nothing is taken from.
    unknown: Vec<String>,
    /// The names of the rows before, each as a number, with their lines.
    names: HashMap<u64, (u64, u64)>,
}

impl<R: Read> CustomerImport<R> {
    /// Finds the columns.
    ///
    /// # Errors
    /// In words, which are missing, or why the file cannot be read.
    pub fn open(reader: R, encoding: Option<TextEncoding>) -> Result<Self, String> {
        let names = COLUMNS.iter().flat_map(|(_, names)| names.iter().map(|name| (*name).to_owned()));
        let form =
            TableForm { encoding, columns: names.collect(), may_be_short: true, ..TableForm::default() };
        let table = Table::open(reader, &form)
            .map_err(|fault| format!("line {}: {}", fault.line(), fault_in_words(&fault)))?;
        let header: Vec<String> = table.header().iter().map(|name| folded(name).into_owned()).collect();
        let place = |name: &&str| header.iter().position(|known| known == name);
        let (mut number, mut columns) = (None, Vec::new());
        for (column, names) in COLUMNS {
            let mut places: Vec<usize> = names.iter().filter_map(place).collect();
            if *column == CustomerColumn::Number {
                number = places.first().copied();
                continue;
            }
            if *column != CustomerColumn::Of(DetailField::Address) {
                // Of an address, what is wider comes last, however the file has it.
                places.sort_unstable();
            }
            columns.extend(places.into_iter().map(|place| (place, *column)));
        }
        let there = table.header().join(", ");
        let missing = |what: &str, names: &str| {
            Err(format!("no column has {what}: name one {names}; the file has: {there}"))
        };
        let Some(number) = number else {
            return missing("the customer's number", "'customer number' or '客户号'");
        };
        let is_name = |column: &CustomerColumn| {
            matches!(column, CustomerColumn::Of(DetailField::Name) | CustomerColumn::LastName)
        };
        if !columns.iter().any(|(_, column)| is_name(column)) {
            return missing("names", "'name' or '姓名'");
        }
        let is_unknown = |place: &usize| {
            *place != number && !header[*place].is_empty() && columns.iter().all(|(known, _)| known != place)
        };
        let unknown =
            (0..header.len()).filter(is_unknown).map(|place| table.header()[place].clone()).collect();
        Ok(Self { table, number, columns, unknown, names: HashMap::new() })
    }

    /// The columns whose names say nothing that a customer has: what stands there is not kept.
    pub fn unknown_columns(&self) -> &[String] {
        &self.unknown
    }

    /// The next customer; `None` at the end.
    ///
    /// # Errors
    /// The line, and what is wrong there. Asked again, it goes on with the next row, if one can be read.
    pub fn next_row(&mut self) -> Result<Option<ImportedRow>, (u64, String)> {
        let row = self.table.next_row().map_err(|fault| (fault.line(), fault_in_words(&fault)))?;
        let Some(row) = row else { return Ok(None) };
        let wrong = |what: String| (row.line(), what);
        let customer = number(row.cell(self.number)).map_err(wrong)?;
        let mut details = CustomerDetails::default();
        for field in DetailField::ALL {
            let is_of = |column: CustomerColumn| match column {
                CustomerColumn::Of(own) => own == field,
                CustomerColumn::FirstName | CustomerColumn::LastName => field == DetailField::Name,
                CustomerColumn::Number => false,
            };
            let cells = self.columns.iter().filter(|(_, column)| is_of(*column));
            let cells: Vec<(CustomerColumn, &str)> = cells
                .map(|(place, column)| (*column, row.cell(*place)))
                .filter(|(_, cell)| !cell.is_empty())
                .collect();
            if let Some((_, cell)) = cells.iter().find(|(_, cell)| is_shortened(cell)) {
                return Err(wrong(format!(
                    "{}: '{cell}' was shortened by a spreadsheet: save the column as text",
                    field.name()
                )));
            }
            let text = if field == DetailField::Name {
                name_of(&cells)
            } else if field == DetailField::Identity {
                identity_of(&cells).map_err(wrong)?
            } else {
                cells.iter().map(|(_, cell)| *cell).collect::<Vec<_>>().join(", ")
            };
            if !text.is_empty() {
                details = details.with(field, &text);
            }
        }
        if let Some(fault) = details.fault() {
            return Err(wrong(fault));
        }
        let name = details.get(DetailField::Name);
        if !name.is_empty() {
            let mut hash = DefaultHasher::new();
            folded(name).hash(&mut hash);
            let hash = hash.finish();
            let (known, line) = *self.names.entry(customer).or_insert((hash, row.line()));
            if known != hash {
                return Err(wrong(format!("customer {customer} has another name on line {line}")));
            }
        }
        Ok(Some(ImportedRow { line: row.line(), customer, details }))
    }
}

fn fault_in_words(fault: &TableFault) -> String {
    match fault {
        TableFault::Encoding(fault) => {
            let likely = fault.likely;
            format!(
                "the text is not {}; it looks like {likely}: say so by --encoding {likely}",
                fault.encoding
            )
        }
        TableFault::Columns { .. }
        | TableFault::CutOff { .. }
        | TableFault::TooLong { .. }
        | TableFault::Unreadable { .. } => fault.what(),
    }
}

/// A name of one cell, or of its parts: Chinese ones begin with the family's and have no blank.
fn name_of(cells: &[(CustomerColumn, &str)]) -> String {
    let of = |wanted: CustomerColumn| {
        cells.iter().find(|(column, _)| *column == wanted).map_or("", |(_, cell)| *cell)
    };
    let whole = of(CustomerColumn::Of(DetailField::Name));
    if !whole.is_empty() {
        return whole.to_owned();
    }
    let (first, last) = (of(CustomerColumn::FirstName), of(CustomerColumn::LastName));
    let is_chinese = last.chars().next().is_some_and(|letter| ('\u{4e00}'..='\u{9fff}').contains(&letter));
    if is_chinese { format!("{last}{first}") } else { format!("{first} {last}").trim().to_owned() }
}

/// Digits that a spreadsheet keeps of a number; it writes zeros for the others.
const DIGITS_KEPT: usize = 15;

/// Identity numbers, without what programs write behind whole numbers.
///
/// # Errors
/// Where a spreadsheet has rounded one. Of numbers with less than 18 digits too many end so by themselves.
fn identity_of(cells: &[(CustomerColumn, &str)]) -> Result<String, String> {
    let plain = |(_, cell): &(CustomerColumn, &str)| match plain_number(cell) {
        Some((digits, Spelling::WithDecimals)) => digits.into_owned(),
        Some((_, Spelling::Grouped(_))) | None => (*cell).to_owned(),
    };
    let numbers: Vec<String> = cells.iter().map(plain).collect();
    let is_rounded = |number: &&String| {
        let is_long = number.len() >= DIGITS_KEPT + 3 && number.bytes().all(|byte| byte.is_ascii_digit());
        is_long && number[DIGITS_KEPT..].bytes().all(|byte| byte == b'0') && !is_identity_card(number)
    };
    match numbers.iter().find(is_rounded) {
        Some(number) => Err(format!(
            "identity: '{number}' ends in zeros behind its {DIGITS_KEPT}th digit, as a spreadsheet rounds numbers: save the column as text, and take the numbers from their source again"
        )),
        None => Ok(numbers.join(", ")),
    }
}

/// Whether the last digit is the check digit of a Chinese identity card (GB 11643).
fn is_identity_card(number: &str) -> bool {
    const WEIGHTS: [u32; 18] = [7, 9, 10, 5, 8, 4, 2, 1, 6, 3, 7, 9, 10, 5, 8, 4, 2, 1];
    let digits = number.bytes().map(|byte| u32::from(byte - b'0'));
    number.len() == 18 && digits.zip(WEIGHTS).map(|(digit, weight)| digit * weight).sum::<u32>() % 11 == 1
}

/// A customer's number, as programs and spreadsheets write it again.
fn number(cell: &str) -> Result<u64, String> {
    if is_shortened(cell) {
        return Err(format!("'{cell}' was shortened by a spreadsheet: save the column as text"));
    }
    let plain = plain_number(cell).map_or(cell.into(), |(digits, _)| digits);
    let digits = without_zeros(&plain).unwrap_or(&plain);
    let number = digits.parse().ok().filter(|number| *number > 0);
    number.ok_or_else(|| format!("'{cell}' is no customer's number"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

    use super::*;

    /// Number, name and address of all rows, or the faults.
    fn rows(text: &str) -> Vec<String> {
        let mut import = CustomerImport::open(text.as_bytes(), None).unwrap();
        let mut rows = Vec::new();
        loop {
            match import.next_row() {
                Ok(None) => return rows,
                Ok(Some(ImportedRow { customer, details, .. })) => {
                    let (name, address) = (details.get(DetailField::Name), details.get(DetailField::Address));
                    rows.push(format!(
                        "{customer} {name} | {address} | {}",
                        details.get(DetailField::Identity)
                    ));
                }
                Err((line, what)) => rows.push(format!("line {line}: {what}")),
            }
        }
    }

    #[test]
    fn customers_are_read_however_the_file_calls_its_columns() {
        let chinese =
            "客户资料,,\n\n客户号,姓名,身份证号码,手机\n001003,王伟,440301199003071234,138\n1004.0,李娜,,\n";
        assert_eq!(rows(chinese), ["1003 王伟 |  | 440301199003071234", "1004 李娜 |  | "]);
        let parts = "City;Last name;First name;Customer No;Street\nShenzhen;Wang;Wei;1,003;\"1, Main Road\"\n;;;;\nBerlin;张;三;5;\n";
        assert_eq!(rows(parts), ["1003 Wei Wang | 1, Main Road, Shenzhen | ", "5 张三 | Berlin | "]);
    }

    #[test]
    fn an_identity_number_that_was_rounded_is_refused() {
        let text = "customer,name,identity\n1,A,440301199003071234.0\n2,B,440301199003071000\n3,C,440301199003073000\n4,D,3201234567890010\n";
        let told = rows(text);
        assert_eq!(told[0], "1 A |  | 440301199003071234");
        assert!(told[1].starts_with("line 3: identity: '440301199003071000' ends in zeros"), "{told:?}");
        assert_eq!(told[3], "4 D |  | 3201234567890010");
        assert!(is_identity_card("440524188001010014") && !is_identity_card("440301199003071000"));
    }

    #[test]
    fn two_names_for_one_number_and_unknown_columns_are_named() {
        let told = rows("customer,name\n1001,Wang Wei\n1001,wang wei\n1001,Li Na\n");
        assert_eq!(told[2], "line 4: customer 1001 has another name on line 2");
        let text = "Kundennummer;Name;Strasse;PLZ;Ort;Filiale\n5;Anna;Hauptstr. 5;01067;Dresden;7\n";
        assert_eq!(rows(text), ["5 Anna | Hauptstr. 5, 01067, Dresden | "]);
        let import = CustomerImport::open(text.as_bytes(), None).unwrap();
        assert_eq!(import.unknown_columns(), ["Filiale"]);
    }

    #[test]
    fn what_cannot_be_a_customer_is_named_with_its_line() {
        let text = "customer,name,identity\n1.00E+05,A,\nx,B,\n7,C,4.40301E+17\n8,D,1\n0,E,\n";
        let told = rows(text);
        assert!(told[0].starts_with("line 2: '1.00E+05' was shortened"), "{told:?}");
        assert_eq!(told[1], "line 3: 'x' is no customer's number");
        assert!(told[2].starts_with("line 4: identity: '4.40301E+17' was shortened"), "{told:?}");
        assert_eq!(told[3..], ["8 D |  | 1", "line 6: '0' is no customer's number"]);
        let missing = CustomerImport::open(&b"a,b\n1,2\n"[..], None).err().unwrap();
        assert!(
            missing.contains("customer's number") && missing.ends_with("the file has: a, b"),
            "{missing}"
        );
        let nameless = CustomerImport::open(&b"customer,phone\n1,2\n"[..], None).err().unwrap();
        assert!(nameless.contains("no column has names"), "{nameless}");
        let mut other = CustomerImport::open(&b"customer,name\n1,M\xfcller\n"[..], None).unwrap();
        let (line, what) = other.next_row().unwrap_err();
        assert!(line == 2 && what.contains("--encoding windows-1252"), "{what}");
        assert_eq!(other.next_row(), Ok(None), "nothing comes after it");
    }
}
