//! `fen-from-parquet`: converts a Parquet payment file to the CSV that `fen batch` accepts.
//!
//! Columns keep their names, so the rules that the file is submitted with can map them (`[csv.columns]`,
//! `csv.ignore`). Strings, integers, DECIMAL and DATE are written unchanged. Nothing is rounded, so a file
//! with a floating-point or binary column is rejected. Rows are streamed, so memory use is that of one row
//! group's pages.

use clap::Parser;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::Field;
use std::fmt::Display;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Writes a payment file in Parquet as CSV for `fen batch`.
#[derive(Parser, Debug)]
#[command(
    name = "fen-from-parquet",
    version,
    term_width = 0,
    after_help = "Example:
  fen-from-parquet loans.parquet --out loans.csv
  fen batch submit loans.csv --rules ops/examples/batch.toml --data ./books

The file gets its final name when it is complete. Exit codes: 0 success, 1 a column has no exact text form, 2 usage error,
3 read or write error."
)]
struct Arguments {
    /// The Parquet file.
    file: PathBuf,
    /// The CSV file to write.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

/// A failed conversion: the exit code and the message.
#[derive(Debug)]
struct ExitError(u8, String);

/// A column whose values have no exact text form.
#[derive(Debug, thiserror::Error)]
enum ColumnError {
    #[error("'{column}' is a floating-point number; write amounts and rates as DECIMAL or as text")]
    FloatingPoint { column: String },
    #[error("'{column}' is raw binary data; annotate text columns as STRING")]
    Binary { column: String },
    #[error(
        "'{column}' has a type that payment files do not support; omit the column, or write it as DATE \
         or text"
    )]
    UnsupportedType { column: String },
}

fn io_error(path: &Path, error: &dyn Display) -> ExitError {
    ExitError(3, format!("{}: {error}", path.display()))
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match convert_to_csv(&arguments.file, &arguments.out) {
        Ok(rows) => {
            println!("{}: {rows} rows", arguments.out.display());
            ExitCode::SUCCESS
        }
        Err(ExitError(code, message)) => {
            eprintln!("fen-from-parquet: {message}");
            ExitCode::from(code)
        }
    }
}

fn convert_to_csv(from: &Path, to: &Path) -> Result<u64, ExitError> {
    let temp = to.with_extension("part");
    let file = File::open(from).map_err(|error| io_error(from, &error))?;
    let reader = SerializedFileReader::new(file).map_err(|error| io_error(from, &error))?;
    // Every cell is quoted, so that no text is misinterpreted.
    let out = csv::WriterBuilder::new().quote_style(csv::QuoteStyle::Always).from_path(&temp);
    let mut out = out.map_err(|error| io_error(&temp, &error))?;
    let schema = reader.metadata().file_metadata().schema();
    out.write_record(schema.get_fields().iter().map(|field| field.name()))
        .map_err(|error| io_error(&temp, &error))?;
    let mut rows = 0;
    for row in reader.get_row_iter(None).map_err(|error| io_error(from, &error))? {
        let row = row.map_err(|error| io_error(from, &error))?;
        rows += 1;
        let cells: Result<Vec<_>, _> =
            row.get_column_iter().map(|(name, field)| format_cell(name, field)).collect();
        let cells =
            cells.map_err(|reason| ExitError(1, format!("{}: row {rows}: {reason}", from.display())))?;
        out.write_record(cells).map_err(|error| io_error(&temp, &error))?;
    }
    out.flush().and_then(|()| out.get_ref().sync_all()).map_err(|error| io_error(&temp, &error))?;
    fs::rename(&temp, to).map_err(|error| io_error(to, &error))?;
    Ok(rows)
}

/// Converts a value to text, if it has an exact representation.
fn format_cell(column: &str, field: &Field) -> Result<String, ColumnError> {
    Ok(match field {
        Field::Null => String::new(),
        Field::Str(text) => text.clone(),
        Field::Byte(_)
        | Field::Short(_)
        | Field::Int(_)
        | Field::Long(_)
        | Field::UByte(_)
        | Field::UShort(_)
        | Field::UInt(_)
        | Field::ULong(_)
        | Field::Decimal(_)
        | Field::Date(_) => field.to_string(),
        Field::Float16(_) | Field::Float(_) | Field::Double(_) => {
            return Err(ColumnError::FloatingPoint { column: column.to_owned() });
        }
        Field::Bytes(_) => return Err(ColumnError::Binary { column: column.to_owned() }),
        Field::Bool(_)
        | Field::TimeMillis(_)
        | Field::TimeMicros(_)
        | Field::TimestampMillis(_)
        | Field::TimestampMicros(_)
        | Field::Group(_)
        | Field::ListInternal(_)
        | Field::MapInternal(_) => {
            return Err(ColumnError::UnsupportedType { column: column.to_owned() });
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use parquet::data_type::{ByteArray, ByteArrayType, DoubleType, Int32Type, Int64Type};
    use parquet::file::properties::WriterProperties;
    use parquet::file::writer::SerializedFileWriter;
    use parquet::schema::parser::parse_message_type;
    use std::sync::Arc;

    /// Writes two payments with an id, an amount with two decimals, a date that one of them omits, and
    /// optionally a rate.
    fn write(path: &Path, rate: Option<f64>) {
        let rate_column = if rate.is_some() { "REQUIRED DOUBLE rate;" } else { "" };
        let schema = format!(
            "message items {{ REQUIRED BYTE_ARRAY id (STRING); REQUIRED INT64 amount (DECIMAL(12, 2));
             OPTIONAL INT32 on (DATE); {rate_column} }}"
        );
        let schema = Arc::new(parse_message_type(&schema).expect("a schema"));
        let file = File::create(path).expect("a file");
        let properties = Arc::new(WriterProperties::builder().build());
        let mut writer = SerializedFileWriter::new(file, schema, properties).expect("a writer");
        let mut group = writer.next_row_group().expect("a group");
        let mut column = group.next_column().expect("ids").expect("ids");
        let ids = [ByteArray::from("A \"1\""), ByteArray::from("B")];
        column.typed::<ByteArrayType>().write_batch(&ids, None, None).expect("written");
        column.close().expect("closed");
        let mut column = group.next_column().expect("amounts").expect("amounts");
        column.typed::<Int64Type>().write_batch(&[1_050, 7], None, None).expect("written");
        column.close().expect("closed");
        let mut column = group.next_column().expect("days").expect("days");
        column.typed::<Int32Type>().write_batch(&[20_514], Some(&[1, 0]), None).expect("written");
        column.close().expect("closed");
        if let Some(rate) = rate {
            let mut column = group.next_column().expect("rates").expect("rates");
            column.typed::<DoubleType>().write_batch(&[rate, rate], None, None).expect("written");
            column.close().expect("closed");
        }
        group.close().expect("closed");
        writer.close().expect("closed");
    }

    #[test]
    fn parquet_converts_to_batch_csv() {
        let directory = std::env::temp_dir().join(format!("fen-from-parquet-{}", std::process::id()));
        fs::create_dir_all(&directory).expect("a folder");
        let (from, to) = (directory.join("items.parquet"), directory.join("items.csv"));
        write(&from, None);
        assert_eq!(convert_to_csv(&from, &to).expect("converted"), 2);
        let text = fs::read_to_string(&to).expect("written");
        assert_eq!(
            text,
            "\"id\",\"amount\",\"on\"\n\"A \"\"1\"\"\",\"10.50\",\"2026-03-02\"\n\"B\",\"0.07\",\"\"\n"
        );
        write(&from, Some(0.05));
        let ExitError(code, message) = convert_to_csv(&from, &to).expect_err("floats are rejected");
        assert!(code == 1 && message.contains("'rate' is a floating-point"), "{message}");
        fs::write(&from, b"no table").expect("written");
        assert_eq!(convert_to_csv(&from, &to).expect_err("no Parquet").0, 3);
        fs::remove_dir_all(&directory).expect("removed");
    }
}
