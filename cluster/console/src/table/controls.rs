//! Filters, sorts, pages and totals the tables of a rendered page.
//!
//! The tables are numbered from 0. Table 2 obeys the parameters `filter2`, `sort2` (a column's number from 1, negative
//! for descending order), `page2` and `all2` (selects every row). `table=2` downloads it.

use super::{Column, ROWS_PER_PAGE, Row, TABLE_MARK, elements, render_page_links, spreadsheet, visible_text};
use crate::i18n::fill;
use crate::session::Session;
use axum::response::Response;
use fen_terms::shown::decimal;
use maud::{Html, ToHtml as _, html};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// The number of rows from which a table offers its filter and sorting.
const CONTROLS_ROWS_MIN: usize = 6;

const CHECKBOX: &str = "type=\"checkbox\"";

/// Returns a page with its tables completed, or breaks with the download that its address asks for.
pub(crate) fn complete_tables(session: &Session, page: &str) -> ControlFlow<Response, String> {
    let mut out = String::new();
    for (index, part) in page.split(TABLE_MARK).enumerate() {
        if index.is_multiple_of(2) {
            out.push_str(part);
            continue;
        }
        let table = Table::read(session, index / 2, part);
        if session.parameter("table") == table.number.to_string() {
            return ControlFlow::Break(spreadsheet::download(&table.columns, &table.rows));
        }
        out.push_str(&table.render().into_string());
    }
    ControlFlow::Continue(out)
}

struct Table<'a> {
    session: &'a Session,
    number: usize,
    start_tag: &'a str,
    columns: Vec<Column>,
    /// The rows that pass the filter, in the requested order.
    rows: Vec<Row<'a>>,
    has_controls: bool,
}

impl<'a> Table<'a> {
    fn read(session: &'a Session, number: usize, markup: &'a str) -> Self {
        let (start_tag, rest) = markup.split_once("<thead>").unwrap_or_default();
        let (head, body) = rest.split_once("<tbody>").unwrap_or_default();
        let column = |heading: &str| Column {
            name: visible_text(heading),
            is_figure: heading.contains("\"figure"),
            has_total: heading.contains("\"figure sum\""),
        };
        let row = |markup| Row { markup, texts: elements(markup, "</td>").map(visible_text).collect() };
        let columns: Vec<Column> = elements(head, "</th>").map(column).collect();
        let mut rows: Vec<Row<'a>> = elements(body, "</tr>").map(row).collect();
        let (filter, sort) = (format!("filter{number}"), format!("sort{number}"));
        // The response to a form has no address that a control could lead to.
        let has_controls = !session.is_form_response
            && (rows.len() >= CONTROLS_ROWS_MIN || !session.parameter(&filter).is_empty());
        filter_rows(&mut rows, session.parameter(&filter));
        sort_rows(&mut rows, session.parameter(&sort).parse().unwrap_or(0));
        Self { session, number, start_tag, columns, rows, has_controls }
    }

    fn parameter(&self, name: &str) -> &'a str {
        self.session.parameter(&format!("{name}{}", self.number))
    }

    /// Returns the address of the table's first page with a changed parameter.
    fn address(&self, name: &str, value: &str) -> String {
        let (name, page) = (format!("{name}{}", self.number), format!("page{}", self.number));
        format!(
            "{}#table-{}",
            self.session.address(&[(page.as_str(), ""), (name.as_str(), value)]),
            self.number
        )
    }

    fn render(&self) -> Html {
        let (session, strings, count) = (self.session, &self.session.messages().page_layout, self.rows.len());
        let per_page = if session.is_form_response { count.max(1) } else { ROWS_PER_PAGE };
        let pages = count.div_ceil(per_page).max(1);
        let page = self.parameter("page").parse::<usize>().unwrap_or(1).clamp(1, pages);
        let (skipped, last) = ((page - 1) * per_page, count.min(page * per_page));
        let mut body: String = self.rows[skipped..last].iter().map(|row| row.markup).collect();
        let selects_all = !self.parameter("all").is_empty();
        if selects_all {
            body = body.replace(CHECKBOX, &format!("{CHECKBOX} checked"));
        }
        let link = |page: usize| (1..=pages).contains(&page).then(|| self.address("page", &page.to_string()));
        html! {
            @if self.has_controls { (self.render_filter()) }
            div.wide id={ "table-" (self.number) } tabindex="0" {
                (Html::from_already_escaped(self.start_tag.to_owned()))
                thead { tr { @for (index, column) in self.columns.iter().enumerate() { (self.render_heading(index + 1, column)) } } }
                tbody { (Html::from_already_escaped(body.clone())) }
                @if count > 1 && self.columns.iter().any(|column| column.has_total) { (self.render_totals()) }
                (Html::from_already_escaped_const("</table>"))
            }
            @if !session.is_form_response { p.download {
                @if count == 0 { (strings.empty_list) " " }
                @if pages > 1 { (fill!(strings.rows_shown, first = skipped + 1, last, count)) " " }
                (render_page_links(link(page - 1), link(page + 1)))
                @if body.contains(CHECKBOX) && !selects_all { a href=(self.address("all", "yes")) { (strings.select_all) } " " }
                a href=(session.address(&[("table", &self.number.to_string())])) { (strings.download) }
            } }
        }
    }

    fn render_filter(&self) -> Html {
        let (session, label) = (self.session, self.session.messages().page_layout.filter);
        let (filter, page) = (format!("filter{}", self.number), format!("page{}", self.number));
        html! { form.filter method="get" action={ (session.request_path) "#table-" (self.number) } {
            @for (name, value) in &session.parameters {
                @if *name != filter && *name != page { input type="hidden" name=(name) value=(value); }
            }
            input type="text" name=(filter) value=(session.parameter(&filter)) aria-label=(label);
            button.plain { (label) }
        } }
    }

    /// Renders a heading, which sorts by its column, or reverses that order.
    fn render_heading(&self, position: usize, column: &Column) -> Html {
        let (sort, ascending, descending) =
            (self.parameter("sort"), position.to_string(), format!("-{position}"));
        let order =
            (sort == ascending).then_some("ascending").or((sort == descending).then_some("descending"));
        let (name, next) = (
            Html::from_already_escaped(column.name.clone()),
            if sort == ascending { &descending } else { &ascending },
        );
        html! { th scope="col" class=[column.is_figure.then_some("figure")] aria-sort=[order] {
            @if self.has_controls && !column.name.is_empty() { a href=(self.address("sort", next)) { (name) } } @else { (name) }
        } }
    }

    /// Renders the totals of all rows that pass the filter, on whichever page they are.
    fn render_totals(&self) -> Html {
        html! { tfoot { tr { @for (index, column) in self.columns.iter().enumerate() {
            td class=[column.is_figure.then_some("figure")] data-name=[column.has_total.then_some(Html::from_already_escaped(column.name.clone()))] {
                @if column.has_total {
                    @for sum in totals(self.rows.iter().map(|row| row.texts[index].as_str())).unwrap_or_default() { div { (Html::from_already_escaped(sum)) } }
                } @else if index == 0 { (self.session.messages().staff_pages.total) }
            }
        } } } }
    }
}

/// Keeps the rows that contain every word of a filter, whatever its case and its thousands separators.
fn filter_rows(rows: &mut Vec<Row<'_>>, filter: &str) {
    let normalise = |text: &str| text.to_lowercase().replace(',', "");
    let words = normalise(&filter.to_html().into_string());
    rows.retain(|row| {
        let text = normalise(&row.texts.join(" "));
        words.split_whitespace().all(|word| text.contains(word))
    });
}

/// Sorts by a column: first the texts that begin with no number, alphabetically, then the others by that number.
fn sort_rows(rows: &mut [Row<'_>], position: isize) {
    let Some(index) = position.unsigned_abs().checked_sub(1) else { return };
    let key = |row: &Row<'_>| {
        let text = row.texts.get(index).map_or_default(|text| text.to_lowercase());
        let number =
            text.trim_start_matches('(').split([' ', ')']).next().unwrap_or_default().replace(',', "");
        (number.parse().ok().filter(|number: &f64| number.is_finite()).unwrap_or(f64::MIN), text)
    };
    rows.sort_by(|one, other| {
        let (one, other) = if position > 0 { (key(one), key(other)) } else { (key(other), key(one)) };
        one.0.total_cmp(&other.0).then(one.1.cmp(&other.1))
    });
}

/// Adds up amounts such as `1,070.92 CNY` exactly, for each currency. Returns `None` rather than an incomplete total.
fn totals<'a>(texts: impl Iterator<Item = &'a str>) -> Option<Vec<String>> {
    let mut sums: BTreeMap<(&str, usize), i128> = BTreeMap::new();
    for text in texts.filter(|text| !text.is_empty() && !text.starts_with('(')) {
        let (number, unit) = text.split_at(text.find(' ').unwrap_or(text.len()));
        let sum =
            sums.entry((unit, number.split_once('.').map_or(0, |(_, decimals)| decimals.len()))).or_default();
        *sum = sum.checked_add(number.replace([',', '.'], "").parse().ok()?)?;
    }
    let format = |((unit, decimals), sum): ((&str, usize), i128)| {
        let mut digits = format!("{:0>width$}", sum.unsigned_abs(), width = decimals + 1);
        if decimals > 0 {
            digits.insert(digits.len() - decimals, '.');
        }
        format!("{}{}{unit}", if sum < 0 { "-" } else { "" }, decimal(&digits))
    };
    Some(sums.into_iter().map(format).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_are_exact_and_keep_currencies_apart() {
        let sum = |texts: &[&str]| totals(texts.iter().copied()).map(|sums| sums.join("; "));
        assert_eq!(sum(&["1,070.92", "", "(5.00)", "-0.02", "0.10"]).unwrap(), "1,071.00");
        assert_eq!(sum(&["0.03", "-0.10"]).unwrap(), "-0.07");
        assert_eq!(sum(&["1.00 USD", "900 JPY", "2.50 USD", "100 JPY"]).unwrap(), "1,000 JPY; 3.50 USD");
        assert_eq!(sum(&["90,071,992,547,409.93", "0.01"]).unwrap(), "90,071,992,547,409.94");
        assert_eq!(sum(&["1.00", "All"]), None);
        assert_eq!(sum(&[&i128::MAX.to_string(), "1"]), None);
    }

    #[test]
    fn rows_are_filtered_by_words_and_sorted_by_number_or_text() {
        let arrange = |filter: &str, position: isize| {
            let all = [["bo &amp; Co", "1,000.00"], ["Ann", "(20.00)"], ["Émile", "-3.00"], ["Cy", ""]];
            let mut rows =
                Vec::from(all.map(|row| Row { markup: row[0], texts: row.map(str::to_owned).into() }));
            filter_rows(&mut rows, filter);
            sort_rows(&mut rows, position);
            rows.iter().map(|row| row.markup).collect::<Vec<_>>().join("|")
        };
        assert_eq!(arrange("", 1), "Ann|bo &amp; Co|Cy|Émile");
        assert_eq!(arrange("", -2), "bo &amp; Co|Ann|Émile|Cy");
        assert_eq!(arrange("1000 & BO", 9), "bo &amp; Co");
        assert_eq!(arrange("éMILE", 0), "Émile");
    }
}
