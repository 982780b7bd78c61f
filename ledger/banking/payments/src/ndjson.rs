//! NDJSON files: one JSON object per line. The first line may be the header (`{"message_id": ...}`). All
//! others are items with the fields listed in [`rows`].
//!
//! **Limits.** Lines are UTF-8 and at most 64 KiB. A file with an unknown key, or a duplicate key in a line,
//! is rejected.

use crate::csv::encoding_error;
use crate::item::{
    ControlSum, FileElement, FileHeader, ItemSource, PaymentBlock, PaymentFileFormat, PaymentItem,
};
use crate::reason::FileError;
use crate::rows::{self, FieldRow, ITEM_FIELDS};
use crate::rules::PaymentFileRules;
use crate::values::AmountSeparators;
use fen_book::payment_files::BatchAcceptanceMode;
use fen_messages::{LocalizableMessage, message};
use fen_tabular::EncodingError;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::fmt;
use std::io::{BufRead, BufReader, Read, Take};

/// Maximum line length.
const LINE_BYTES_MAX: u64 = 64 << 10;

/// The fields of [`HeaderLine`].
const HEADER_FIELDS: [&str; 6] = ["message_id", "initiator", "created", "items", "sum", "all_or_nothing"];

/// The header line as it appears in the file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HeaderLine {
    message_id: Option<String>,
    #[serde(default)]
    initiator: String,
    #[serde(default)]
    created: String,
    #[serde(default, deserialize_with = "deserialize_number_text")]
    items: Option<String>,
    #[serde(default, deserialize_with = "deserialize_number_text")]
    sum: Option<String>,
    #[serde(default)]
    all_or_nothing: bool,
}

/// Deserializes a number that programs may write as an integer, a string or a decimal: `3`, `"3"`, `3.0`.
fn deserialize_number_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    match Value::deserialize(deserializer)? {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text)),
        Value::Number(number) if number.is_u64() || is_exact_as_float(&number.to_string()) => {
            Ok(Some(number.to_string()))
        }
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            Err(serde::de::Error::custom("write numbers as strings: \"350.00\""))
        }
    }
}

/// An item's fields in file order. A map would silently keep only the last of duplicate keys.
#[derive(Default)]
struct ItemLine(Vec<(String, Value)>);

impl<'de> Deserialize<'de> for ItemLine {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for ItemLine {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        while let Some(field) = fields.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}

/// The element that was read last.
enum LastReadElement {
    Start,
    Header,
    Block,
}

/// An NDJSON file reader. See the module documentation.
pub struct NdjsonFile<'a, R> {
    reader: Take<BufReader<R>>,
    rules: &'a PaymentFileRules,
    /// Default values for omitted fields.
    defaults: FieldRow<'a>,
    line: Vec<u8>,
    line_number: u64,
    /// The first line, if it is an item rather than the header.
    first_item: Option<PaymentItem>,
    last_read: LastReadElement,
}

impl<'a, R: Read> NdjsonFile<'a, R> {
    /// Creates a reader without reading any input.
    pub fn open(file: R, rules: &'a PaymentFileRules) -> Self {
        let reader = BufReader::with_capacity(256 << 10, file).take(LINE_BYTES_MAX);
        let defaults = rows::default_field_values(rules);
        Self {
            reader,
            rules,
            defaults,
            line: Vec::new(),
            line_number: 0,
            first_item: None,
            last_read: LastReadElement::Start,
        }
    }

    /// Reads the next non-empty line.
    fn next_line(&mut self) -> Result<bool, FileError> {
        loop {
            self.line.clear();
            self.reader.set_limit(LINE_BYTES_MAX);
            let size = self.reader.read_until(b'\n', &mut self.line).map_err(|error| {
                match EncodingError::from_io_error(&error) {
                    Some(error) => encoding_error(&error),
                    None => FileError::malformed(self.location(), error.to_string()),
                }
            })?;
            self.line_number += 1;
            if size == 0 {
                return Ok(false);
            }
            if self.reader.limit() == 0 && self.line.last() != Some(&b'\n') {
                return Err(FileError::malformed(
                    self.location(),
                    format!("longer than {LINE_BYTES_MAX} bytes"),
                ));
            }
            let length = self.line.trim_ascii_end().len();
            if length > 0 {
                self.line.truncate(length);
                return Ok(true);
            }
        }
    }

    fn location(&self) -> LocalizableMessage {
        message!("error-line", line = self.line_number)
    }

    /// Parses the current line as JSON. Errors give the line in the file and the column.
    fn parse<'line, T: Deserialize<'line>>(&'line self) -> Result<T, FileError> {
        serde_json::from_slice(&self.line).map_err(|error| {
            let (message, column) = (error.to_string(), error.column());
            let message = message.strip_suffix(&format!(" at line 1 column {column}")).unwrap_or(&message);
            let error = FileError::malformed(format!("{}, column {column}", self.location()), message);
            if self.line.contains(&b'\r') {
                return error.with_help(
                    "the lines end in a carriage return alone: save the file with LF or CRLF line endings",
                );
            }
            error
        })
    }

    fn parse_item_line(&self) -> Result<PaymentItem, FileError> {
        let format_error = |message: String| FileError::malformed(self.location(), message);
        let ItemLine(fields) = self.parse()?;
        let mut texts: [Option<String>; ITEM_FIELDS.len()] = Default::default();
        for (name, value) in fields {
            let field = rows::field_index(&name).ok_or_else(|| {
                if HEADER_FIELDS.contains(&name.as_str()) {
                    return format_error(format!("'{name}' is a field of the header, which must be the first line and have a 'message_id'"));
                }
                format_error(format!(
                    "unknown field '{}'; valid fields are {}",
                    crate::values::excerpt(&name),
                    ITEM_FIELDS.join(", ")
                ))
            })?;
            let text = match value {
                Value::String(text) => text,
                Value::Number(number) if number.is_u64() => number.to_string(),
                Value::Number(number) if is_exact_as_float(&number.to_string()) => {
                    pad_decimals(number.to_string())
                }
                Value::Null => String::new(),
                Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
                    return Err(format_error(format!("'{name}' must be a string or an integer")).with_help(
                        "write amounts and rates as strings, so that no JSON parser along the way \
                             rounds them",
                    ));
                }
            };
            if texts[field].replace(text).is_some() {
                return Err(FileError::malformed(self.location(), message!("error-duplicate-field", name)));
            }
        }
        let mut row = self.defaults;
        for (value, text) in row.iter_mut().zip(&texts) {
            if let Some(text) = text.as_deref().map(str::trim).filter(|text| !text.is_empty()) {
                *value = text;
            }
        }
        Ok(rows::parse_item(&row, self.rules, AmountSeparators::default(), self.rules.csv.date_order))
    }

    /// Reads the header. If the first line is not a header, it is treated as the first item.
    fn read_header(&mut self) -> Result<FileHeader, FileError> {
        if !self.next_line()? {
            return Ok(FileHeader::default());
        }
        if !self.line.windows(12).any(|window| window == b"\"message_id\"") {
            self.first_item = Some(self.parse_item_line()?);
            return Ok(FileHeader::default());
        }
        let format_error = |message: String| FileError::malformed(self.location(), message);
        let header: HeaderLine = self.parse()?;
        let id = header.message_id.unwrap_or_default();
        if id.is_empty() || id.chars().count() > 35 || id.contains(char::is_control) {
            return Err(format_error("'message_id' must be 1 to 35 printable characters".to_owned()));
        }
        let declared_control_sum = match header.sum {
            None => None,
            Some(text) => Some(ControlSum::parse(&text).ok_or_else(|| {
                format_error(format!("'sum': '{}' is not an amount", crate::values::excerpt(&text)))
            })?),
        };
        let items = header.items.map(|text| {
            let digits = text.trim();
            let items = digits.strip_suffix(".0").unwrap_or(digits).parse();
            items.map_err(|_| {
                format_error(format!(
                    "'items': '{}' is not a valid item count",
                    crate::values::excerpt(&text)
                ))
            })
        });
        Ok(FileHeader {
            message_id: id,
            initiator: header.initiator,
            created_at: header.created,
            declared_item_count: items.transpose()?,
            declared_control_sum,
            acceptance_mode: if header.all_or_nothing {
                BatchAcceptanceMode::Whole
            } else {
                BatchAcceptanceMode::Items
            },
        })
    }
}

/// Returns whether a decimal survives parsing as a binary float, which holds for up to 15 digits.
fn is_exact_as_float(number: &str) -> bool {
    let digits = number.trim_start_matches(['0', '.']).bytes().filter(u8::is_ascii_digit).count();
    digits <= 15 && number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
}

/// JSON numbers have no thousands separators. Adding a fourth decimal keeps the point from being mistaken for
/// one.
fn pad_decimals(number: String) -> String {
    if number.split_once('.').is_some_and(|(_, fraction)| fraction.len() == 3) {
        number + "0"
    } else {
        number
    }
}

impl<R: Read> ItemSource for NdjsonFile<'_, R> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        match self.last_read {
            LastReadElement::Start => {
                self.last_read = LastReadElement::Header;
                Ok(Some(FileElement::Header(Box::new(self.read_header()?))))
            }
            LastReadElement::Header => {
                self.last_read = LastReadElement::Block;
                Ok(Some(FileElement::Block(Box::<PaymentBlock>::default())))
            }
            LastReadElement::Block => match self.first_item.take() {
                Some(item) => Ok(Some(FileElement::Item(item))),
                None if self.next_line()? => Ok(Some(FileElement::Item(self.parse_item_line()?))),
                None => Ok(None),
            },
        }
    }

    fn format(&self) -> PaymentFileFormat {
        PaymentFileFormat::Ndjson
    }
}
