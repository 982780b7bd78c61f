//! Lays out a document as an A4 PDF: letterhead, recipient, summary fields, text, and a table that repeats its header
//! on each page.

use crate::error::DocumentError;
use crate::fonts::{FontFaceId, Fonts, Glyph, GlyphCache};
use crate::model::{CustomerDocument, DocumentTable};
use crate::pdf_writer::{DocumentInfo, PAGE_SIZE_POINTS, PdfDocument};
use crate::script::is_ideographic;
use crate::settings::DocumentSettings;
use fen_messages::fill;
use fen_messages::labels::DocumentLabels;

/// The page margin. All dimensions in this module are in points.
const PAGE_MARGIN: f32 = 52.0;
const CONTENT_TOP: f32 = 52.0;
const CONTENT_BOTTOM: f32 = 784.0;
const CONTENT_WIDTH: f32 = PAGE_SIZE_POINTS.0 - 2.0 * PAGE_MARGIN;
/// The gap between table columns.
const COLUMN_GAP: f32 = 10.0;
/// The line height, as a multiple of the font size.
const LINE_HEIGHT_FACTOR: f32 = 1.4;
/// The width of the label column for summary fields.
const SUMMARY_LABEL_WIDTH: f32 = 165.0;
/// A grey dark enough to be legible from any printer.
const MUTED_GREY: u8 = 90;

/// A text style.
#[derive(Clone, Copy)]
struct TextStyle {
    size: f32,
    is_bold: bool,
    grey: u8,
}

impl TextStyle {
    const fn plain(size: f32) -> Self {
        Self { size, is_bold: false, grey: 0 }
    }

    const fn bold(size: f32) -> Self {
        Self { size, is_bold: true, grey: 0 }
    }

    const fn muted(size: f32) -> Self {
        Self { size, is_bold: false, grey: MUTED_GREY }
    }

    fn line_height(self) -> f32 {
        self.size * LINE_HEIGHT_FACTOR
    }
}

/// An element on a page.
enum PageElement {
    Text { x: f32, y: f32, style: TextStyle, text: String },
    HorizontalLine { y: f32, thickness: f32 },
}

/// The layout state of the pages being filled.
struct PageLayout<'f> {
    glyphs: GlyphCache<'f>,
    pages: Vec<Vec<PageElement>>,
    /// The vertical position of the next line.
    y: f32,
    /// The running header on every page after the first.
    title: String,
}

impl PageLayout<'_> {
    fn text_width(&mut self, text: &str, style: TextStyle) -> f32 {
        text.chars()
            .map(|character| self.glyphs.find_glyph(character, style.is_bold).advance * style.size)
            .sum()
    }

    /// Wraps text into lines. Breaks between words, and between any two Chinese characters.
    fn wrap_text(&mut self, text: &str, style: TextStyle, width: f32) -> Vec<String> {
        let mut lines = Vec::new();
        let (mut line, mut line_width, mut break_at) = (String::new(), 0.0, 0);
        for character in text.chars() {
            if character == '\n' {
                lines.push(std::mem::take(&mut line));
                (line_width, break_at) = (0.0, 0);
                continue;
            }
            let glyph = self.glyphs.find_glyph(character, style.is_bold);
            let advance = glyph.advance * style.size;
            if line_width + advance > width && !line.is_empty() && character != ' ' {
                let rest = if break_at > 0 { line.split_off(break_at) } else { String::new() };
                lines.push(std::mem::replace(&mut line, rest));
                line_width = self.text_width(&line, style);
                break_at = 0;
            }
            let is_wide = is_ideographic(character);
            if is_wide && !"，。：；）》、".contains(character) {
                break_at = line.len();
            }
            line.push(character);
            line_width += advance;
            if character == ' ' || is_wide {
                break_at = line.len();
            }
        }
        lines.push(line);
        lines.into_iter().map(|line| line.trim_end().to_owned()).collect()
    }

    fn push(&mut self, element: PageElement) {
        if let Some(page) = self.pages.last_mut() {
            page.push(element);
        }
    }

    fn add_text(&mut self, x: f32, y: f32, style: TextStyle, text: String) {
        if !text.is_empty() {
            self.push(PageElement::Text { x, y: y + style.size, style, text });
        }
    }

    fn add_horizontal_rule(&mut self, thickness: f32) {
        let y = self.y;
        self.push(PageElement::HorizontalLine { y, thickness });
    }

    fn begin_page(&mut self) {
        self.pages.push(Vec::new());
        self.y = CONTENT_TOP;
        if self.pages.len() > 1 {
            self.add_text(PAGE_MARGIN, CONTENT_TOP - 20.0, TextStyle::muted(8.0), self.title.clone());
        }
    }

    /// Starts a new page if less than `height` remains on this one.
    fn begin_page_if_needed(&mut self, height: f32) -> bool {
        let overflows = self.y + height > CONTENT_BOTTOM;
        if overflows {
            self.begin_page();
        }
        overflows
    }

    /// Lays out a full-width paragraph.
    fn add_paragraph(&mut self, text: &str, style: TextStyle) {
        for line in self.wrap_text(text, style, CONTENT_WIDTH) {
            self.begin_page_if_needed(style.line_height());
            self.add_text(PAGE_MARGIN, self.y, style, line);
            self.y += style.line_height();
        }
    }

    /// Lays out the letterhead, the recipient (positioned for a window envelope) and the title.
    fn add_letterhead(&mut self, content: &CustomerDocument, settings: &DocumentSettings) {
        self.begin_page();
        if !settings.bank.is_empty() {
            self.add_paragraph(&settings.bank, TextStyle::bold(15.0));
        }
        for line in &settings.address {
            self.add_paragraph(line, TextStyle::muted(8.5));
        }
        self.y = self.y.max(CONTENT_TOP + 34.0) + 8.0;
        self.add_horizontal_rule(0.8);
        self.y = self.y.max(118.0) + 14.0;
        for line in &content.recipient_lines {
            self.add_paragraph(line, TextStyle::plain(10.5));
        }
        self.y = self.y.max(190.0) + 14.0;
        self.add_paragraph(&content.title, TextStyle::bold(17.0));
        self.y += 8.0;
    }

    fn add_summary_fields(&mut self, facts: &[(String, String)]) {
        let (name_style, style) = (TextStyle::muted(9.5), TextStyle::plain(9.5));
        for (name, value) in facts {
            let lines = self.wrap_text(value, style, CONTENT_WIDTH - SUMMARY_LABEL_WIDTH);
            self.begin_page_if_needed(style.line_height() * count_as_f32(lines.len()));
            self.add_text(PAGE_MARGIN, self.y, name_style, name.clone());
            for line in lines {
                self.add_text(PAGE_MARGIN + SUMMARY_LABEL_WIDTH, self.y, style, line);
                self.y += style.line_height();
            }
        }
        self.y += 10.0;
    }

    fn add_table(&mut self, table: &DocumentTable) {
        let style = if table.columns.len() > 6 { TextStyle::plain(8.0) } else { TextStyle::plain(8.5) };
        let (widths, style) = self.fit_columns(table, style);
        self.add_table_header(table, &widths, style);
        for (row_index, row) in table.rows.iter().enumerate() {
            let style = TextStyle { is_bold: table.bold_rows.contains(&row_index), ..style };
            let cells: Vec<Vec<String>> =
                row.iter().zip(&widths).map(|(cell, width)| self.wrap_text(cell, style, *width)).collect();
            let height = style.line_height() * count_as_f32(cells.iter().map(Vec::len).max().unwrap_or(1));
            if self.begin_page_if_needed(height + 5.0) {
                self.add_table_header(table, &widths, TextStyle { is_bold: false, ..style });
            }
            self.y += 2.5;
            self.add_row_cells(table, &widths, style, cells);
            self.y += height + 2.5;
            self.add_horizontal_rule(0.25);
        }
        self.y += 12.0;
    }

    fn add_table_header(&mut self, table: &DocumentTable, widths: &[f32], style: TextStyle) {
        let style = TextStyle { is_bold: true, ..style };
        let cells: Vec<Vec<String>> = table
            .columns
            .iter()
            .zip(widths)
            .map(|(column, width)| self.wrap_text(&column.name, style, *width))
            .collect();
        let height = style.line_height() * count_as_f32(cells.iter().map(Vec::len).max().unwrap_or(1));
        self.begin_page_if_needed(height + 24.0);
        self.add_row_cells(table, widths, style, cells);
        self.y += height + 3.0;
        self.add_horizontal_rule(0.8);
    }

    fn add_row_cells(
        &mut self,
        table: &DocumentTable,
        widths: &[f32],
        style: TextStyle,
        cells: Vec<Vec<String>>,
    ) {
        let mut x = PAGE_MARGIN;
        for ((lines, width), column) in cells.into_iter().zip(widths).zip(&table.columns) {
            let mut y = self.y;
            for line in lines {
                let shift = if column.is_numeric { width - self.text_width(&line, style) } else { 0.0 };
                self.add_text(x + shift, y, style, line);
                y += style.line_height();
            }
            x += width + COLUMN_GAP;
        }
    }

    /// Returns the narrowest width at which a column breaks no word, and the width at which it needs no
    /// wrapping.
    fn measure_column(&mut self, table: &DocumentTable, index: usize, style: TextStyle) -> (f32, f32) {
        /// The widest word of a text column that is kept on one line. Dates are much narrower.
        const WORD_WIDTH_MAX: f32 = 110.0;
        let (column, bold) = (&table.columns[index], TextStyle { is_bold: true, ..style });
        // A short header, such as `Paid out`, also stays on one line.
        let (mut word, mut full) = (self.text_width(&column.name, bold).min(WORD_WIDTH_MAX / 2.0), 0.0_f32);
        for cell in table.rows.iter().filter_map(|row| row.get(index)).chain([&column.name]) {
            full = full.max(self.text_width(cell, bold));
            word = cell.split(' ').fold(word, |widest, part| widest.max(self.text_width(part, bold)));
        }
        (if column.is_numeric { word } else { word.min(WORD_WIDTH_MAX) } + 1.0, full + 1.0)
    }

    /// Computes the column widths and the font size. Dates and amounts are never broken: long text wraps, and
    /// if that is not enough, the font shrinks.
    fn fit_columns(&mut self, table: &DocumentTable, style: TextStyle) -> (Vec<f32>, TextStyle) {
        let measured: Vec<(f32, f32)> =
            (0..table.columns.len()).map(|index| self.measure_column(table, index, style)).collect();
        let available = CONTENT_WIDTH - COLUMN_GAP * count_as_f32(table.columns.len().saturating_sub(1));
        let narrowest: f32 = measured.iter().map(|(narrowest, _)| narrowest).sum();
        let full: f32 = measured.iter().map(|(_, full)| full).sum();
        if narrowest >= available {
            let scale = available / narrowest;
            let widths = measured.iter().map(|(narrowest, _)| narrowest * scale).collect();
            return (widths, TextStyle { size: style.size * scale, ..style });
        }
        if full > available {
            let share = (available - narrowest) / (full - narrowest);
            return (measured.iter().map(|(low, high)| low + (high - low) * share).collect(), style);
        }
        // Text columns share the spare width in proportion to their own.
        let columns = || measured.iter().zip(&table.columns);
        let text: f32 = columns().filter(|(_, column)| !column.is_numeric).map(|((_, full), _)| full).sum();
        let scale = 1.0 + (available - full) / text.max(1.0);
        let widths =
            columns().map(|((_, full), column)| if column.is_numeric { *full } else { full * scale });
        (widths.collect(), style)
    }
}

/// Converts a small count to `f32`.
fn count_as_f32(count: usize) -> f32 {
    f32::from(u16::try_from(count).unwrap_or(u16::MAX))
}

/// Renders a document as PDF.
///
/// # Errors
/// Returns an error if no font contains a letter of the recipient or of the bank's own text. Summary fields and table
/// cells name other parties, whose letters are replaced if necessary.
pub(crate) fn write(
    content: &CustomerDocument,
    settings: &DocumentSettings,
    fonts: &Fonts,
) -> Result<Vec<u8>, DocumentError> {
    write_combined_pdf(content, &[], settings, fonts)
}

/// Renders documents as one PDF, which has the title of the first. Each starts on a new page.
pub(crate) fn write_combined_pdf(
    first: &CustomerDocument,
    others: &[CustomerDocument],
    settings: &DocumentSettings,
    fonts: &Fonts,
) -> Result<Vec<u8>, DocumentError> {
    let mut document = PdfDocument::default();
    for content in std::iter::once(first).chain(others) {
        add_pages(&mut document, content, settings, fonts)?;
    }
    document.write(&DocumentInfo { title: &first.title, language: first.language.tag() }, fonts)
}

fn add_pages(
    document: &mut PdfDocument,
    content: &CustomerDocument,
    settings: &DocumentSettings,
    fonts: &Fonts,
) -> Result<(), DocumentError> {
    let title =
        [settings.bank.as_str(), &content.title, content.recipient_lines.first().map_or("", String::as_str)];
    let title = title.iter().filter(|part| !part.is_empty()).copied().collect::<Vec<_>>().join(" · ");
    let mut layout = PageLayout { glyphs: GlyphCache::new(fonts), pages: Vec::new(), y: CONTENT_TOP, title };
    layout.add_letterhead(content, settings);
    for text in content.opening_paragraphs.iter().chain(&content.closing_paragraphs).chain([&settings.footer])
    {
        layout.text_width(text, TextStyle::plain(10.0));
    }
    layout.glyphs.check_no_missing_glyphs()?;
    layout.add_summary_fields(&content.summary_fields);
    for text in &content.opening_paragraphs {
        layout.add_paragraph(text, TextStyle::plain(10.0));
        layout.y += 8.0;
    }
    if let Some(table) = &content.table {
        layout.add_table(table);
    }
    for text in &content.closing_paragraphs {
        layout.add_paragraph(text, TextStyle::plain(9.5));
        layout.y += 6.0;
    }
    if layout.glyphs.has_missing_glyphs() {
        layout.add_paragraph(DocumentLabels::of(content.language).unprintable, TextStyle::muted(8.5));
    }
    add_footers(&mut layout, content, settings);
    let PageLayout { mut glyphs, pages, .. } = layout;
    for element in pages {
        for element in element {
            draw_element(document, &mut glyphs, element);
        }
        document.end_page();
    }
    Ok(())
}

/// Adds the bank's footer and the page number to each page.
fn add_footers(layout: &mut PageLayout<'_>, content: &CustomerDocument, settings: &DocumentSettings) {
    let (style, y, count) = (TextStyle::muted(8.0), CONTENT_BOTTOM + 20.0, layout.pages.len());
    let texts = DocumentLabels::of(content.language);
    for index in 0..count {
        let number = fill!(texts.page, page = (index + 1).to_string(), pages = count.to_string());
        let x = PAGE_MARGIN + CONTENT_WIDTH - layout.text_width(&number, style);
        let page = &mut layout.pages[index];
        page.push(PageElement::Text { x, y, style, text: number });
        if !settings.footer.is_empty() {
            page.push(PageElement::Text { x: PAGE_MARGIN, y, style, text: settings.footer.clone() });
        }
    }
}

fn draw_element(document: &mut PdfDocument, glyphs: &mut GlyphCache<'_>, element: PageElement) {
    match element {
        PageElement::HorizontalLine { y, thickness } => {
            let grey = if thickness < 0.5 { 170 } else { 40 };
            document.fill_rectangle((PAGE_MARGIN, y), (CONTENT_WIDTH, thickness), grey);
        }
        PageElement::Text { x, y, style, text } => draw_text_runs(document, glyphs, (x, y), style, &text),
    }
}

/// Draws a line of text as consecutive runs, one per font.
fn draw_text_runs(
    document: &mut PdfDocument,
    glyphs: &mut GlyphCache<'_>,
    (mut x, y): (f32, f32),
    style: TextStyle,
    text: &str,
) {
    let shaped: Vec<(char, Glyph)> =
        text.chars().map(|character| (character, glyphs.find_glyph(character, style.is_bold))).collect();
    for run in shaped.chunk_by(|one, other| one.1.face == other.1.face) {
        // A fallback font has only one weight, so simulate bold by stroking the glyph outlines.
        let is_synthetic_bold = style.is_bold && matches!(run[0].1.face, FontFaceId::Fallback(_));
        document.draw_text((x, y), style.size, style.grey, is_synthetic_bold, run);
        x += run.iter().map(|(_, shaped)| shaped.advance * style.size).sum::<f32>();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;

    /// Returns a file's contents together with all of its decompressed streams.
    fn text_with_decompressed_streams(file: &[u8]) -> String {
        let mut out = String::from_utf8_lossy(file).into_owned();
        let offsets_after = |marker: &[u8]| -> Vec<usize> {
            let windows = file.windows(marker.len()).enumerate();
            windows.filter(|(_, window)| *window == marker).map(|(index, _)| index + marker.len()).collect()
        };
        for begin in offsets_after(b"\nstream\n") {
            let mut text = Vec::new();
            if flate2::read::ZlibDecoder::new(&file[begin..]).read_to_end(&mut text).is_ok() {
                out += &String::from_utf8_lossy(&text);
            }
        }
        out
    }

    #[test]
    fn pdf_has_expected_pages_and_only_used_glyphs() {
        let settings = DocumentSettings { bank: "Small Bank".to_owned(), ..DocumentSettings::default() };
        let mut table = DocumentTable::with_headers(&["Details", ">Paid in"]);
        table.rows = vec![vec!["Rent, März".to_owned(), "1,200.00".to_owned()]; 100];
        let content = CustomerDocument {
            title: "Statement".to_owned(),
            table: Some(table),
            ..CustomerDocument::default()
        };
        let file = write(&content, &settings, &Fonts::new(&settings)).expect("a file");
        let again = write(&content, &settings, &Fonts::new(&settings)).expect("a file");
        assert!(again == file, "output is byte-identical");
        let text = text_with_decompressed_streams(&file);
        assert!(text.contains("/Count 3") && text.contains("FENPDF+NotoSans-Bold"), "{text}");
        // The glyph-to-character map, which viewers use for search.
        assert!(text.contains("> <00E4>") && !text.contains("> <0058>"), "{text}");
        assert!(file.len() < 60_000, "fonts are subsetted: {}", file.len());
    }

    #[test]
    fn name_without_a_font_is_rejected() {
        let settings =
            DocumentSettings { font: Some("/there/is/none.ttf".into()), ..DocumentSettings::default() };
        let content = CustomerDocument { title: "王".to_owned(), ..CustomerDocument::default() };
        let result = write(&content, &settings, &Fonts::new(&settings));
        assert!(matches!(result, Err(DocumentError::NoFont('王'))), "{result:?}");
        let content = CustomerDocument { title: "Rent 🙂".to_owned(), ..CustomerDocument::default() };
        assert!(
            write(&content, &settings, &Fonts::new(&settings)).is_ok(),
            "unsupported symbols are omitted"
        );
    }

    #[test]
    fn missing_glyphs_are_an_error_only_in_the_recipient() {
        let settings = DocumentSettings::default();
        let mut table = DocumentTable::with_headers(&["Details"]);
        table.rows.push(vec!["سارة حداد".to_owned()]);
        let mut content = CustomerDocument { table: Some(table), ..CustomerDocument::default() };
        assert!(write(&content, &settings, &Fonts::new(&settings)).is_ok());
        content.recipient_lines.push("سارة حداد".to_owned());
        let result = write(&content, &settings, &Fonts::new(&settings));
        assert!(matches!(result, Err(DocumentError::NoFont('س'))), "{result:?}");
    }

    #[test]
    fn dates_and_amounts_stay_on_one_line() {
        let fonts = Fonts::new(&DocumentSettings::default());
        let (date, amount) = ("2026-12-26", "123,456,789,012.00");
        for (text, amounts) in
            [("Long Company Name ".repeat(20), 3), ("x".repeat(300), 3), ("1".to_owned(), 8)]
        {
            let headers: Vec<&str> = ["Date", "Details"].into_iter().chain(vec![">Paid"; amounts]).collect();
            let mut table = DocumentTable::with_headers(&headers);
            let row: Vec<&str> = [date, text.as_str()].into_iter().chain(vec![amount; amounts]).collect();
            table.push_bold_row(row.into_iter().map(str::to_owned).collect());
            let mut layout = PageLayout {
                glyphs: GlyphCache::new(&fonts),
                pages: vec![Vec::new()],
                y: CONTENT_TOP,
                title: String::new(),
            };
            layout.add_table(&table);
            let count = |expected: &str| {
                let elements = layout.pages.iter().flatten();
                elements
                    .filter(|element| matches!(element, PageElement::Text { text, .. } if text == expected))
                    .count()
            };
            assert_eq!((count(date), count(amount)), (1, amounts), "{text}");
        }
    }
}
