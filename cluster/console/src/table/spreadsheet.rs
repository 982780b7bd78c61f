//! A table as a spreadsheet.
//!
//! The format is XML Spreadsheet 2003, because its cells have types: unlike in CSV, a long account number or a leading
//! zero stays text, and no text becomes a formula.

use super::{Column, Row};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};

/// The maximum length of a number. Spreadsheets round those with more than 15 digits.
const NUMBER_CHARS_MAX: usize = 15;

/// Returns the download of a table. Its text is already escaped as XML requires.
pub(super) fn download(columns: &[Column], rows: &[Row<'_>]) -> Response {
    let cell = |text: &str, is_figure: bool| {
        let plain = text.replace(',', "");
        let is_number =
            is_figure && plain.len() <= NUMBER_CHARS_MAX && plain.parse().is_ok_and(f64::is_finite);
        let (kind, value) = if is_number { ("Number", plain.as_str()) } else { ("String", text) };
        Html::from_already_escaped(format!("<Cell><Data ss:Type=\"{kind}\">{value}</Data></Cell>"))
    };
    let rows = html! {
        Row { @for column in columns { (cell(&column.name, false)) } }
        @for row in rows { Row { @for (text, column) in row.texts.iter().zip(columns) { (cell(text, column.is_figure)) } } }
    };
    let workbook = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<?mso-application progid=\"Excel.Sheet\"?>\n\
         <Workbook xmlns=\"urn:schemas-microsoft-com:office:spreadsheet\" \
         xmlns:ss=\"urn:schemas-microsoft-com:office:spreadsheet\">\n\
         <Worksheet ss:Name=\"Fen\"><Table>\n{}</Table></Worksheet></Workbook>\n",
        rows.into_string()
    );
    let disposition = (header::CONTENT_DISPOSITION, "attachment; filename=\"table.xml\"");
    ([(header::CONTENT_TYPE, "application/vnd.ms-excel"), disposition], workbook).into_response()
}
