//! The one table of all lists and reports.
//!
//! A page only supplies its rows, to [`render_table`]. Once the page has its customers' names, [`complete_tables`]
//! filters, sorts, pages and totals each table as the page's address asks, or returns one as a spreadsheet. All of that
//! therefore works on exactly the text that the user sees, and no page has code for it.
//!
//! **Limit.** A table knows only the rows that its page has loaded. A page that has not loaded all says so, with
//! [`render_cursor_links`] or [`render_cut_notice`].

mod controls;
mod spreadsheet;

pub(crate) use controls::complete_tables;

use crate::components::is_blank;
use crate::i18n::MessageCatalog;
use crate::layout;
use crate::posted::PostedForm;
use crate::session::Session;
use maud::{Html, ToHtml, html};

/// Stands before and after each table. Templates escape text, so nothing else contains it.
const TABLE_MARK: &str = "<!--table-->";

/// The number of rows that a table shows at a time.
pub(crate) const ROWS_PER_PAGE: usize = 100;

/// A cell of a table, with the name of its column. All rows of a table have the same columns.
pub(crate) struct Cell {
    column: String,
    css_class: Option<&'static str>,
    content: Html,
    needs_column: bool,
}

impl Cell {
    /// Creates a cell with left-aligned text.
    pub(crate) fn text(column: &str, content: impl ToHtml) -> Self {
        Self { column: column.to_owned(), css_class: None, content: content.to_html(), needs_column: true }
    }

    /// Creates a cell with a date, which stays on one line.
    pub(crate) fn date(column: &str, day: impl std::fmt::Display) -> Self {
        Self::text(column, html! { span.day { (day) } })
    }

    /// Creates a cell with a right-aligned number.
    pub(crate) fn number(column: &str, content: impl ToHtml) -> Self {
        Self { css_class: Some("figure"), ..Self::text(column, content) }
    }

    /// Creates a cell with a number that counts towards its column's total, unless it is in parentheses. If the column
    /// can have several currencies, the currency must follow the number.
    pub(crate) fn amount(column: &str, content: impl ToHtml) -> Self {
        Self { css_class: Some("figure sum"), ..Self::text(column, content) }
    }

    /// Makes the column optional: it is omitted unless the cell of some row is significant.
    pub(crate) fn optional(self, is_significant: bool) -> Self {
        Self { needs_column: is_significant, ..self }
    }

    /// Links the cell, unless it is empty, to the page that shows what is behind it.
    pub(crate) fn link(self, address: &str) -> Self {
        Self {
            content: html! { @if !is_blank(&self.content) { a href=(address) { (self.content) } } },
            ..self
        }
    }
}

/// Renders a table. On a narrow screen, one that would not fit shows each row as a block, so that no figure is out
/// of sight.
pub(crate) fn render_table(rows: impl IntoIterator<Item = impl Into<Vec<Cell>>>) -> Html {
    let rows: Vec<Vec<Cell>> = rows.into_iter().map(Into::into).collect();
    let Some(first) = rows.first() else {
        return html! { p.quiet { (MessageCatalog::current().page_layout.empty_list) } };
    };
    let shown: Vec<usize> =
        (0..first.len()).filter(|index| rows.iter().any(|row| row[*index].needs_column)).collect();
    let is_list = first.iter().filter(|cell| cell.css_class.is_none()).count() > 1 || shown.len() > 3;
    html! {
        (Html::from_already_escaped_const(TABLE_MARK))
        table class=[is_list.then_some("rows")] {
            thead { tr { @for cell in shown.iter().map(|index| &first[*index]) { th class=[cell.css_class] { (cell.column) } } } }
            tbody { @for row in &rows {
                tr { @for cell in shown.iter().map(|index| &row[*index]) {
                    td class=[cell.css_class] data-name=(cell.column) { (cell.content) }
                } }
            } }
        }
        (Html::from_already_escaped_const(TABLE_MARK))
    }
}

/// Renders the notice that the table before it lacks some results, if it does.
pub(crate) fn render_cut_notice(is_cut: bool) -> Html {
    html! { @if is_cut { p.message.careful { (MessageCatalog::current().page_layout.results_cut) } } }
}

/// Renders the links of a table whose page loads one part of the results, from the cursor in the parameter `after`.
/// Cursors only lead forwards, so the parameter `before` keeps those of the earlier parts.
pub(crate) fn render_cursor_links(session: &Session, next: Option<&str>) -> Html {
    let (current, earlier) = (session.parameter("after"), session.parameter("before"));
    let (rest, last) = earlier.rsplit_once('\n').unwrap_or(("", earlier));
    let trail = format!("{earlier}\n{current}");
    let previous = (!current.is_empty()).then(|| session.address(&[("after", last), ("before", rest)]));
    let next = next.map(|next| session.address(&[("after", next), ("before", trail.trim())]));
    html! { @if previous.is_some() || next.is_some() {
        p.quiet { (session.messages().page_layout.one_part) " " (render_page_links(previous, next)) }
    } }
}

/// Renders the form that submits the checkboxes of a table, which have the attribute `form="selection"`.
pub(crate) fn render_selection_form(session: &Session, action: &str, label: &str) -> Html {
    html! { form #selection method="post" action=(action) {
        (layout::hidden_fields(session, action))
        input type="hidden" name="back" value=(session.address(&[]));
        button { (label) }
    } }
}

/// Returns the query string of the page on which a selection was made.
pub(crate) fn selection_query(posted: &PostedForm) -> &str {
    let query = posted.field_text("back").split_once('?').unwrap_or_default().1;
    if query.bytes().all(|byte| byte.is_ascii_graphic()) { query } else { "" }
}

fn render_page_links(previous: Option<String>, next: Option<String>) -> Html {
    let strings = &MessageCatalog::current().page_layout;
    html! {
        @if let Some(address) = previous { a href=(address) rel="prev" { (strings.previous) } " " }
        @if let Some(address) = next { a href=(address) rel="next" { (strings.next) } " " }
    }
}

/// Returns the text of some markup, on one line and still escaped.
fn visible_text(markup: &str) -> String {
    let texts = markup.split('<').filter_map(|part| Some(part.split_once('>')?.1));
    let words = texts.flat_map(|text| text.split(|next: char| next.is_whitespace() || next.is_control()));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Returns the parts of some markup that end with a closing tag.
fn elements<'a>(markup: &'a str, end: &'static str) -> impl Iterator<Item = &'a str> {
    markup.split_inclusive(end).filter(move |part| part.ends_with(end))
}

/// A column of a rendered table.
struct Column {
    /// The heading, escaped.
    name: String,
    is_figure: bool,
    has_total: bool,
}

/// A row of a rendered table.
struct Row<'a> {
    markup: &'a str,
    /// The escaped text of each cell.
    texts: Vec<String>,
}
