//! Offers every table of a page as a spreadsheet.
//!
//! The download is the same page with the parameter `table`, converted after it was rendered, so it has exactly the rows
//! and names that the user sees. The format is XML Spreadsheet 2003, because its cells have types: unlike in CSV, a long
//! account number or a leading zero stays text, and no text becomes a formula.

use crate::i18n::MessageCatalog;
use axum::body::{Body, to_bytes};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use maud::html;
use std::fmt::Write as _;

/// The end of a table of [`layout`](crate::layout). Templates escape text, so nothing else contains it.
const TABLE_END: &str = "</table></div>";

/// The maximum length of a number. Spreadsheets round those with more than 15 digits.
const NUMBER_CHARS_MAX: usize = 15;

/// Adds a download link to each table of an HTML response, or returns the table that the query string asks for.
pub(crate) async fn offer_tables(query: &str, response: Response) -> Response {
    let content_type = response.headers().get(header::CONTENT_TYPE);
    if !content_type.is_some_and(|content_type| content_type.as_bytes().starts_with(b"text/html")) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let (asked, others): (Vec<&str>, Vec<&str>) =
        query.split('&').partition(|part| part.starts_with("table="));
    let mut page = String::new();
    for (index, part) in String::from_utf8_lossy(&bytes).split_inclusive(TABLE_END).enumerate() {
        page.push_str(part);
        // A table of input fields has nothing to download.
        let table = part
            .rsplit_once("<table")
            .filter(|(_, table)| table.ends_with(TABLE_END) && !table.contains("<input name="));
        let (Some((_, table)), parameter) = (table, format!("table={index}")) else { continue };
        if asked.contains(&parameter.as_str()) {
            let headers = [
                (header::CONTENT_TYPE, "application/vnd.ms-excel"),
                (header::CONTENT_DISPOSITION, "attachment; filename=\"table.xml\""),
            ];
            return (headers, to_workbook(table)).into_response();
        }
        let (address, label) =
            (format!("?{}&{parameter}", others.join("&")), MessageCatalog::current().page_layout.download);
        page.push_str(&html! { p.download { a href=(address) { (label) } } }.0);
    }
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(head, Body::from(page))
}

/// Converts an HTML table. Its text is already escaped as XML requires.
fn to_workbook(table: &str) -> String {
    let mut rows = String::new();
    for row in table.replace("</th>", "</td>").split("</tr>").filter(|row| row.contains("</td>")) {
        rows.push_str("<Row>");
        for cell in row.split_terminator("</td>") {
            let texts = cell.split('<').filter_map(|part| Some(part.split_once('>')?.1));
            let words =
                texts.flat_map(|text| text.split(|next: char| next.is_whitespace() || next.is_control()));
            let text = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
            let plain = text.replace(',', "");
            let is_number = cell.contains("class=\"figure\"")
                && plain.len() <= NUMBER_CHARS_MAX
                && plain.parse::<f64>().is_ok_and(f64::is_finite);
            let (kind, value) = if is_number { ("Number", plain) } else { ("String", text) };
            write!(rows, "<Cell><Data ss:Type=\"{kind}\">{value}</Data></Cell>")
                .expect("a string accepts any text");
        }
        rows.push_str("</Row>\n");
    }
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<?mso-application progid=\"Excel.Sheet\"?>\n\
         <Workbook xmlns=\"urn:schemas-microsoft-com:office:spreadsheet\" \
         xmlns:ss=\"urn:schemas-microsoft-com:office:spreadsheet\">\n\
         <Worksheet ss:Name=\"Fen\"><Table>\n{rows}</Table></Worksheet></Workbook>\n"
    )
}
