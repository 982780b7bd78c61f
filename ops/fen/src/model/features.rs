//! Reads features from JSON lines or from the rows of a CSV file.

use crate::encoding::{describe_table_error, with_encoding_remedy};
use crate::exit::Failure;
use crate::lines::{LINE_SIZE_MAX, ReadLineOutcome, next_line};
use fen_credit::{FeatureInput, FeatureKind, FeatureReader, FeatureSchema, FeatureValues, Points};
use fen_json::{Json, parse};
use fen_tabular::{
    EncodingError, SeparatorDetector, Separators, TableConfig, TableError, TableReader, TextEncoding,
    TextReader, canonical_name, same_name,
};
use fen_workflows::credit::case::{ApplicationLineErrors, feature_input};
use serde::Serialize;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;

/// The JSON output for a line that cannot be parsed.
#[derive(Serialize)]
pub(crate) struct ErrorJson<'a> {
    pub(crate) error: &'a ApplicationLineErrors,
}

/// A row of features, with its expected score if a column provides one.
pub(super) struct FeatureRow {
    pub(super) line_number: u64,
    pub(super) features: Result<FeatureValues, ApplicationLineErrors>,
    pub(super) expected_score: Option<Points>,
}

/// The columns that are not features.
pub(super) struct NonFeatureColumns<'a> {
    pub(super) ignored: &'a [String],
    pub(super) expected_score_column: Option<&'a str>,
}

impl NonFeatureColumns<'_> {
    fn contains(&self, name: &str) -> bool {
        let is_expected = self.expected_score_column.is_some_and(|expected| same_name(expected, name));
        is_expected || self.ignored.iter().any(|ignored| same_name(ignored, name))
    }
}

/// A reader for the rows of a file.
pub(super) enum FeatureRowReader<'s> {
    JsonLines(Box<JsonLinesFeatureReader<'s>>),
    Csv(Box<CsvFeatureReader<'s>>),
}

impl<'s> FeatureRowReader<'s> {
    /// Opens a file as JSON lines if it starts with `{`, and as CSV otherwise.
    pub(super) fn open(
        path: &Path,
        encoding: Option<TextEncoding>,
        schema: &'s FeatureSchema,
        extra_columns: NonFeatureColumns<'s>,
    ) -> Result<Self, Failure> {
        let read_failure = |error| read_error(path.display(), &error);
        let mut input = BufReader::new(TextReader::new(File::open(path).map_err(read_failure)?, encoding));
        let start = input.fill_buf().map_err(read_failure)?;
        let first = start.iter().find(|byte| !byte.is_ascii_whitespace());
        let reader = FeatureReader::new(schema);
        if first == Some(&b'{') {
            let lines =
                JsonLinesFeatureReader { input, reader, extra_columns, line_number: 0, buffer: Vec::new() };
            return Ok(Self::JsonLines(Box::new(lines)));
        }
        let rejected = |message: String| Failure::rejected(format!("{}: {message}", path.display()));
        let names = schema.features().iter().map(|feature| feature.name.clone()).collect();
        let form = TableConfig {
            expected_column_names: names,
            allow_short_rows: true,
            row_bytes_max: LINE_SIZE_MAX,
            ..TableConfig::default()
        };
        let table =
            TableReader::open(input, &form).map_err(|error| rejected(describe_table_error(&error)))?;
        let column_feature_pairs = map_columns_to_features(table.header(), schema, &extra_columns)
            .map_err(|error| rejected(error.to_string()))?;
        let expected_score_column = extra_columns.expected_score_column.map(|name| {
            let column = table.find_column(name).map_err(|error| rejected(error.to_string()))?;
            column.ok_or_else(|| rejected(format!("column '{name}' does not exist")))
        });
        let expected_score_column = expected_score_column.transpose()?;
        // `input` is already decoded, but the sample is read from the file again.
        let number_separators =
            detect_number_separators(path, &TableConfig { encoding, ..form }, schema, &column_feature_pairs)
                .map_err(|error| rejected(error.to_string()))?;
        Ok(Self::Csv(Box::new(CsvFeatureReader {
            table,
            reader,
            column_feature_pairs,
            expected_score_column,
            number_separators,
        })))
    }

    /// Returns the next row, or `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<FeatureRow>, Failure> {
        match self {
            Self::JsonLines(lines) => lines.next(),
            Self::Csv(table) => Ok(table.next()),
        }
    }
}

/// Converts an I/O error. Text in another encoding is invalid input, not an unreadable file.
fn read_error(subject: impl Display, error: &io::Error) -> Failure {
    match EncodingError::from_io_error(error) {
        Some(error) => Failure::rejected(format!("{subject}: {}", with_encoding_remedy(error))),
        None => Failure::unreachable(format!("{subject} cannot be read: {error}")),
    }
}

/// A table that cannot be read as a model's features.
#[derive(Debug, thiserror::Error)]
enum FeatureTableError {
    #[error("'{name}' appears twice in the header; --ignore skips columns by name")]
    DuplicateColumn { name: String },
    #[error(
        "{} columns required by the model are missing (their cells may be empty): {}",
        names.len(),
        join_first_ten_names(names)
    )]
    MissingColumns { names: Vec<String> },
    #[error(
        "the model has no feature named {}; use --ignore '{}' to skip it",
        join_first_ten_names(names),
        names.join(",")
    )]
    UnknownColumns { names: Vec<String> },
    #[error("some numbers have a decimal point ('{point}') and others a decimal comma ('{comma}')")]
    MixedSeparators { point: String, comma: String },
}

/// Lists up to ten names.
fn join_first_ten_names(names: &[String]) -> String {
    names[..names.len().min(10)].join(", ")
}

/// Maps columns to features. Spaces in a name match the underscores that `LightGBM` replaces them with.
fn map_columns_to_features(
    header: &[String],
    schema: &FeatureSchema,
    extra_columns: &NonFeatureColumns,
) -> Result<Vec<(usize, usize)>, FeatureTableError> {
    let find_canonical = |name: &str| {
        let canonical = canonical_name(name);
        let mut candidates = (0..schema.features().len())
            .filter(|feature_index| canonical_name(&schema.features()[*feature_index].name) == canonical);
        candidates.next().filter(|_| candidates.next().is_none())
    };
    let find_exact = |name: &str| schema.index_of(name).or_else(|| schema.index_of(&name.replace(' ', "_")));
    let feature_index = |name: &str| find_exact(name).or_else(|| find_canonical(name));
    let mut columns = Vec::with_capacity(header.len());
    let mut unknown = Vec::new();
    for (column_index, name) in header.iter().enumerate().filter(|(_, name)| !extra_columns.contains(name)) {
        match feature_index(name) {
            Some(feature_index) if columns.iter().any(|(_, mapped)| *mapped == feature_index) => {
                return Err(FeatureTableError::DuplicateColumn { name: name.clone() });
            }
            Some(feature_index) => columns.push((column_index, feature_index)),
            None => unknown.push(name.clone()),
        }
    }
    let missing = schema.features().iter().enumerate();
    let missing =
        missing.filter(|(feature_index, _)| !columns.iter().any(|(_, mapped)| mapped == feature_index));
    let missing: Vec<String> = missing.map(|(_, feature)| feature.name.clone()).collect();
    if !missing.is_empty() {
        return Err(FeatureTableError::MissingColumns { names: missing });
    }
    if !unknown.is_empty() {
        return Err(FeatureTableError::UnknownColumns { names: unknown });
    }
    Ok(columns)
}

/// A reader for JSON objects, one per line.
pub(super) struct JsonLinesFeatureReader<'s> {
    input: BufReader<TextReader<File>>,
    reader: FeatureReader<'s>,
    extra_columns: NonFeatureColumns<'s>,
    line_number: u64,
    buffer: Vec<u8>,
}

impl JsonLinesFeatureReader<'_> {
    fn next(&mut self) -> Result<Option<FeatureRow>, Failure> {
        loop {
            self.line_number += 1;
            let read = next_line(&mut self.input, &mut self.buffer, LINE_SIZE_MAX);
            let read = read.map_err(|error| read_error("the features", &error))?;
            let line_number = self.line_number;
            let (features, expected_score) = match read {
                ReadLineOutcome::End => return Ok(None),
                ReadLineOutcome::TooLong => {
                    let message = format!("the line is longer than {LINE_SIZE_MAX} bytes");
                    (Err(ApplicationLineErrors::new(line_number, "", message)), None)
                }
                ReadLineOutcome::Read if self.buffer.trim_ascii().is_empty() => continue,
                ReadLineOutcome::Read => self.parse_json_line(),
            };
            return Ok(Some(FeatureRow { line_number, features, expected_score }));
        }
    }

    fn parse_json_line(&mut self) -> (Result<FeatureValues, ApplicationLineErrors>, Option<Points>) {
        let line_error =
            |message: String| (Err(ApplicationLineErrors::new(self.line_number, "", message)), None);
        let text = match std::str::from_utf8(&self.buffer) {
            Ok(text) => text,
            Err(error) => return line_error(format!("invalid UTF-8 after byte {}", error.valid_up_to())),
        };
        let fields = match parse(text) {
            Ok(Json::Object(fields)) => fields,
            Ok(other) => return line_error(format!("must be an object, not {}", other.type_name())),
            Err(malformed) => return line_error(malformed.to_string()),
        };
        let mut expected = None;
        for (name, value) in &fields {
            if self.extra_columns.expected_score_column == Some(name.as_ref())
                && let FeatureInput::Number(digits) | FeatureInput::Text(digits) = feature_input(value)
            {
                expected = Points::parse(digits);
            }
            if !self.extra_columns.contains(name) {
                self.reader.add_feature(name, feature_input(value));
            }
        }
        (
            self.reader
                .finish()
                .map_err(|errors| ApplicationLineErrors::from_invalid_features(self.line_number, &errors)),
            expected,
        )
    }
}

/// A reader for CSV rows.
pub(super) struct CsvFeatureReader<'s> {
    table: TableReader<BufReader<TextReader<File>>>,
    reader: FeatureReader<'s>,
    /// Pairs of column index and feature index.
    column_feature_pairs: Vec<(usize, usize)>,
    expected_score_column: Option<usize>,
    /// The decimal and thousands separators.
    number_separators: Separators,
}

/// Number of rows sampled to detect the number separators.
const SEPARATOR_DETECTION_ROWS: usize = 1_024;

/// Detects the separators used by a file's numbers. Defaults to a decimal point.
fn detect_number_separators(
    path: &Path,
    form: &TableConfig,
    schema: &FeatureSchema,
    columns: &[(usize, usize)],
) -> Result<Separators, FeatureTableError> {
    let point = Separators::from_decimal_separator('.');
    // A pipe cannot be read twice.
    let reopened = File::open(path).ok().filter(|file| file.metadata().is_ok_and(|file| file.is_file()));
    let Some(mut table) = reopened.and_then(|file| TableReader::open(file, form).ok()) else {
        return Ok(point);
    };
    let is_number =
        |feature_index: &usize| !matches!(schema.features()[*feature_index].kind, FeatureKind::OneOf(_));
    let mut seen = SeparatorDetector::default();
    for _ahead in 0..SEPARATOR_DETECTION_ROWS {
        let Ok(Some(row)) = table.next_row() else { break };
        let numbers = columns.iter().filter(|(_, feature_index)| is_number(feature_index));
        numbers.for_each(|(column, _)| seen.observe(row.cell(*column)));
    }
    let detected = seen.separators().map_err(|[point, comma]| FeatureTableError::MixedSeparators {
        point: point.to_owned(),
        comma: comma.to_owned(),
    });
    Ok(detected?.unwrap_or(point))
}

/// Common placeholders for a missing number.
const MISSING_NUMBER_PLACEHOLDERS: [&str; 6] = ["", "NaN", "nan", "NA", "null", "NULL"];

impl CsvFeatureReader<'_> {
    fn next(&mut self) -> Option<FeatureRow> {
        let row = match self.table.next_row() {
            Ok(row) => row?,
            Err(error) => return Some(error_row(&error)),
        };
        for (column, feature_index) in &self.column_feature_pairs {
            let feature = &self.reader.schema().features()[*feature_index];
            let is_categorical = matches!(feature.kind, FeatureKind::OneOf(_));
            let value = match row.cell(*column) {
                "" => FeatureInput::Missing,
                text if !is_categorical && MISSING_NUMBER_PLACEHOLDERS.contains(&text) => {
                    FeatureInput::Missing
                }
                text @ ("True" | "False" | "true" | "false") => {
                    FeatureInput::Boolean(text.eq_ignore_ascii_case("true"))
                }
                text => FeatureInput::Text(text),
            };
            let plain = match (&feature.kind, value) {
                (FeatureKind::Number | FeatureKind::CategoryCode, FeatureInput::Text(text)) => {
                    self.number_separators.normalize_number(text)
                }
                _ => None,
            };
            self.reader.add_feature(&feature.name, plain.as_deref().map_or(value, FeatureInput::Text));
        }
        let expected_score = self.expected_score_column.map(|column| row.cell(column));
        let expected_score = expected_score.and_then(|text| {
            Points::parse(&self.number_separators.normalize_number(text).unwrap_or(text.to_owned()))
        });
        let line_number = row.line();
        let features = self
            .reader
            .finish()
            .map_err(|errors| ApplicationLineErrors::from_invalid_features(line_number, &errors));
        Some(FeatureRow { line_number, features, expected_score })
    }
}

fn error_row(error: &TableError) -> FeatureRow {
    let is_encoding = matches!(error, TableError::Encoding(_));
    let message = if is_encoding { with_encoding_remedy(error.message()) } else { error.message() };
    FeatureRow {
        line_number: error.line(),
        features: Err(ApplicationLineErrors::new(error.line(), "", message)),
        expected_score: None,
    }
}
