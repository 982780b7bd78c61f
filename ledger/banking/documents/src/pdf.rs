//! A paper as PDF, on A4: head, holder, facts, text, and a table that goes on over pages under its heads.

use crate::document::{Document, DocumentInfo, PAGE};
use crate::fault::PaperFault;
use crate::fonts::{FaceKind, Fonts, Letter, Letters};
use crate::paper::{Paper, PaperTable};
use crate::settings::PaperSettings;
use crate::words::{PaperWords, fill};

/// In points, as all measures here.
const MARGIN: f32 = 52.0;
const TOP: f32 = 52.0;
const BOTTOM: f32 = 784.0;
const WIDTH: f32 = PAGE.0 - 2.0 * MARGIN;
/// Between the columns of a table.
const GAP: f32 = 10.0;
/// A line's height, in parts of its size.
const LEADING: f32 = 1.4;
/// The names of facts.
const FACTS: f32 = 165.0;
/// Half black, so that it can be read on any printer.
const GREY: u8 = 90;

/// How a text looks.
#[derive(Clone, Copy)]
struct Style {
    size: f32,
    is_bold: bool,
    grey: u8,
}

impl Style {
    const fn plain(size: f32) -> Self {
        Self { size, is_bold: false, grey: 0 }
    }

    const fn bold(size: f32) -> Self {
        Self { size, is_bold: true, grey: 0 }
    }

    const fn quiet(size: f32) -> Self {
        Self { size, is_bold: false, grey: GREY }
    }

    fn height(self) -> f32 {
        self.size * LEADING
    }
}

/// Something on a page.
enum PageMark {
    Text { x: f32, y: f32, style: Style, text: String },
    Rule { y: f32, thickness: f32 },
}

/// Pages that are being filled.
struct Sheets<'f> {
    letters: Letters<'f>,
    pages: Vec<Vec<PageMark>>,
    /// Where the next line begins.
    y: f32,
    /// What stands at the head of each further page.
    title: String,
}

impl Sheets<'_> {
    fn width(&mut self, text: &str, style: Style) -> f32 {
        text.chars().map(|letter| self.letters.find(letter, style.is_bold).advance * style.size).sum()
    }

    /// Breaks a text into lines: between words, and anywhere between Chinese letters.
    fn wrap(&mut self, text: &str, style: Style, width: f32) -> Vec<String> {
        let mut lines = Vec::new();
        let (mut line, mut taken, mut breaks) = (String::new(), 0.0, 0);
        for letter in text.chars() {
            if letter == '\n' {
                lines.push(std::mem::take(&mut line));
                (taken, breaks) = (0.0, 0);
                continue;
            }
            let found = self.letters.find(letter, style.is_bold);
            let advance = found.advance * style.size;
            if taken + advance > width && !line.is_empty() && letter != ' ' {
                let rest = if breaks > 0 { line.split_off(breaks) } else { String::new() };
                lines.push(std::mem::replace(&mut line, rest));
                taken = self.width(&line, style);
                breaks = 0;
            }
            let is_wide = found.face == FaceKind::Chinese;
            if is_wide && !"，。：；）》、".contains(letter) {
                breaks = line.len();
            }
            line.push(letter);
            taken += advance;
            if letter == ' ' || is_wide {
                breaks = line.len();
            }
        }
        lines.push(line);
        lines.into_iter().map(|line| line.trim_end().to_owned()).collect()
    }

    fn place(&mut self, placed: PageMark) {
        if let Some(page) = self.pages.last_mut() {
            page.push(placed);
        }
    }

    fn text(&mut self, x: f32, y: f32, style: Style, text: String) {
        if !text.is_empty() {
            self.place(PageMark::Text { x, y: y + style.size, style, text });
        }
    }

    fn rule(&mut self, thickness: f32) {
        let y = self.y;
        self.place(PageMark::Rule { y, thickness });
    }

    fn begin_page(&mut self) {
        self.pages.push(Vec::new());
        self.y = TOP;
        if self.pages.len() > 1 {
            self.text(MARGIN, TOP - 20.0, Style::quiet(8.0), self.title.clone());
        }
    }

    /// Goes on with a new page where there is not so much left of this one.
    fn need(&mut self, height: f32) -> bool {
        let is_over = self.y + height > BOTTOM;
        if is_over {
            self.begin_page();
        }
        is_over
    }

    /// A text over the whole width.
    fn paragraph(&mut self, text: &str, style: Style) {
        for line in self.wrap(text, style, WIDTH) {
            self.need(style.height());
            self.text(MARGIN, self.y, style, line);
            self.y += style.height();
        }
    }

    /// The bank, the holder where a window envelope shows him, and what the paper is.
    fn head(&mut self, paper: &Paper, settings: &PaperSettings) {
        self.begin_page();
        if !settings.bank.is_empty() {
            self.paragraph(&settings.bank, Style::bold(15.0));
        }
        for line in &settings.address {
            self.paragraph(line, Style::quiet(8.5));
        }
        self.y = self.y.max(TOP + 34.0) + 8.0;
        self.rule(0.8);
        self.y = self.y.max(118.0) + 14.0;
        for line in &paper.holder {
            self.paragraph(line, Style::plain(10.5));
        }
        self.y = self.y.max(190.0) + 14.0;
        self.paragraph(&paper.title, Style::bold(17.0));
        self.y += 8.0;
    }

    fn facts(&mut self, facts: &[(String, String)]) {
        let (name_style, style) = (Style::quiet(9.5), Style::plain(9.5));
        for (name, value) in facts {
            let lines = self.wrap(value, style, WIDTH - FACTS);
            self.need(style.height() * lines_of(lines.len()));
            self.text(MARGIN, self.y, name_style, name.clone());
            for line in lines {
                self.text(MARGIN + FACTS, self.y, style, line);
                self.y += style.height();
            }
        }
        self.y += 10.0;
    }

    fn table(&mut self, table: &PaperTable) {
        let style = if table.columns.len() > 6 { Style::plain(8.0) } else { Style::plain(8.5) };
        let widths = self.column_widths(table, style);
        self.heads(table, &widths, style);
        for (place, row) in table.rows.iter().enumerate() {
            let style = Style { is_bold: table.strong.contains(&place), ..style };
            let cells: Vec<Vec<String>> =
                row.iter().zip(&widths).map(|(cell, width)| self.wrap(cell, style, *width)).collect();
            let height = style.height() * lines_of(cells.iter().map(Vec::len).max().unwrap_or(1));
            if self.need(height + 5.0) {
                self.heads(table, &widths, Style { is_bold: false, ..style });
            }
            self.y += 2.5;
            self.cells(table, &widths, style, cells);
            self.y += height + 2.5;
            self.rule(0.25);
        }
        self.y += 12.0;
    }

    fn heads(&mut self, table: &PaperTable, widths: &[f32], style: Style) {
        let style = Style { is_bold: true, ..style };
        let cells: Vec<Vec<String>> = table
            .columns
            .iter()
            .zip(widths)
            .map(|(column, width)| self.wrap(&column.name, style, *width))
            .collect();
        let height = style.height() * lines_of(cells.iter().map(Vec::len).max().unwrap_or(1));
        self.need(height + 24.0);
        self.cells(table, widths, style, cells);
        self.y += height + 3.0;
        self.rule(0.8);
    }

    fn cells(&mut self, table: &PaperTable, widths: &[f32], style: Style, cells: Vec<Vec<String>>) {
        let mut x = MARGIN;
        for ((lines, width), column) in cells.into_iter().zip(widths).zip(&table.columns) {
            let mut y = self.y;
            for line in lines {
                let shift = if column.is_figure { width - self.width(&line, style) } else { 0.0 };
                self.text(x + shift, y, style, line);
                y += style.height();
            }
            x += width + GAP;
        }
    }

    /// Figures get what they need, texts share the rest by what they would need.
    fn column_widths(&mut self, table: &PaperTable, style: Style) -> Vec<f32> {
        /// A column is not widened by what stands in rows behind these.
        const MEASURED: usize = 2_000;
        let bold = Style { is_bold: true, ..style };
        let mut widths: Vec<f32> = Vec::new();
        for (place, column) in table.columns.iter().enumerate() {
            let mut widest = self.width(&column.name, bold);
            for row in table.rows.iter().take(MEASURED) {
                widest = widest.max(self.width(row.get(place).map_or("", String::as_str), bold));
            }
            widths.push(widest + 1.0);
        }
        let gaps = GAP * lines_of(table.columns.len().saturating_sub(1));
        let sum = |widths: &[f32], is_figure: bool| -> f32 {
            widths
                .iter()
                .zip(&table.columns)
                .filter(|(_, column)| column.is_figure == is_figure)
                .map(|(width, _)| width)
                .sum()
        };
        let (texts, figures) = (sum(&widths, false), sum(&widths, true));
        let left = WIDTH - gaps;
        // Where figures alone are too wide, everything shrinks alike and is broken into lines.
        let shares = if figures > left * 0.8 {
            let share = left / (texts + figures);
            (share, share)
        } else {
            ((left - figures) / texts.max(1.0), 1.0)
        };
        for (width, column) in widths.iter_mut().zip(&table.columns) {
            *width *= if column.is_figure { shares.1 } else { shares.0 };
        }
        widths
    }
}

/// A small count as a measure.
fn lines_of(count: usize) -> f32 {
    f32::from(u16::try_from(count).unwrap_or(u16::MAX))
}

/// See the module.
///
/// # Errors
/// Where no font has the letters of a name.
pub(crate) fn write(paper: &Paper, settings: &PaperSettings, fonts: &Fonts) -> Result<Vec<u8>, PaperFault> {
    let title = [settings.bank.as_str(), &paper.title, paper.holder.first().map_or("", String::as_str)];
    let title = title.iter().filter(|part| !part.is_empty()).copied().collect::<Vec<_>>().join(" · ");
    let mut sheets = Sheets { letters: Letters::new(fonts), pages: Vec::new(), y: TOP, title };
    sheets.head(paper, settings);
    sheets.facts(&paper.facts);
    for text in &paper.text {
        sheets.paragraph(text, Style::plain(10.0));
        sheets.y += 8.0;
    }
    if let Some(table) = &paper.table {
        sheets.table(table);
    }
    for text in &paper.end {
        sheets.paragraph(text, Style::plain(9.5));
        sheets.y += 6.0;
    }
    feet(&mut sheets, paper, settings);
    sheets.letters.check()?;
    let info = DocumentInfo { title: &paper.title, language: paper.language.tag() };
    let Sheets { mut letters, pages, .. } = sheets;
    let mut document = Document::default();
    for placed in pages {
        for placed in placed {
            draw(&mut document, &mut letters, placed);
        }
        document.end_page();
    }
    document.write(&info, fonts)
}

/// What the bank says at the foot of each page, and which page it is.
fn feet(sheets: &mut Sheets<'_>, paper: &Paper, settings: &PaperSettings) {
    let (style, y, count) = (Style::quiet(8.0), BOTTOM + 20.0, sheets.pages.len());
    let words = PaperWords::of(paper.language);
    for place in 0..count {
        let number = fill(words.page, &[&(place + 1).to_string(), &count.to_string()]);
        let x = MARGIN + WIDTH - sheets.width(&number, style);
        let page = &mut sheets.pages[place];
        page.push(PageMark::Text { x, y, style, text: number });
        if !settings.footer.is_empty() {
            page.push(PageMark::Text { x: MARGIN, y, style, text: settings.footer.clone() });
        }
    }
}

fn draw(document: &mut Document, letters: &mut Letters<'_>, placed: PageMark) {
    match placed {
        PageMark::Rule { y, thickness } => {
            let grey = if thickness < 0.5 { 170 } else { 40 };
            document.fill((MARGIN, y), (WIDTH, thickness), grey);
        }
        PageMark::Text { x, y, style, text } => write_text(document, letters, (x, y), style, &text),
    }
}

/// Writes a line, a run of each font after the other.
fn write_text(
    document: &mut Document,
    letters: &mut Letters<'_>,
    (mut x, y): (f32, f32),
    style: Style,
    text: &str,
) {
    let found: Vec<(char, Letter)> =
        text.chars().map(|letter| (letter, letters.find(letter, style.is_bold))).collect();
    for run in found.chunk_by(|one, other| one.1.face == other.1.face) {
        // The machine's font has one weight: a thin line around its letters makes them bold.
        let is_drawn_bold = style.is_bold && run[0].1.face == FaceKind::Chinese;
        document.text((x, y), (style.size, style.grey), is_drawn_bold, run);
        x += run.iter().map(|(_, found)| found.advance * style.size).sum::<f32>();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;

    /// What stands in a file, with all that is packed in it.
    fn unpacked(file: &[u8]) -> String {
        let mut out = String::from_utf8_lossy(file).into_owned();
        let begins = |mark: &[u8]| -> Vec<usize> {
            let places = file.windows(mark.len()).enumerate();
            places.filter(|(_, window)| *window == mark).map(|(place, _)| place + mark.len()).collect()
        };
        for begin in begins(b"\nstream\n") {
            let mut text = Vec::new();
            if flate2::read::ZlibDecoder::new(&file[begin..]).read_to_end(&mut text).is_ok() {
                out += &String::from_utf8_lossy(&text);
            }
        }
        out
    }

    #[test]
    fn a_file_has_its_pages_and_the_letters_that_are_used() {
        let settings = PaperSettings { bank: "Small Bank".to_owned(), ..PaperSettings::default() };
        let mut table = PaperTable::under(&["Details", ">Paid in"]);
        table.rows = vec![vec!["Rent, März".to_owned(), "1,200.00".to_owned()]; 100];
        let paper = Paper { title: "Statement".to_owned(), table: Some(table), ..Paper::default() };
        let file = write(&paper, &settings, &Fonts::new(&settings)).expect("a file");
        let again = write(&paper, &settings, &Fonts::new(&settings)).expect("a file");
        assert!(again == file, "byte by byte the same");
        let text = unpacked(&file);
        assert!(text.contains("/Count 3") && text.contains("FENPDF+NotoSans-Bold"), "{text}");
        // Which letter stands where: readers search by it.
        assert!(text.contains("> <00E4>") && !text.contains("> <0058>"), "{text}");
        assert!(file.len() < 60_000, "only parts of the fonts: {}", file.len());
    }

    #[test]
    fn a_name_without_a_font_is_refused() {
        let settings = PaperSettings { font: Some("/there/is/none.ttf".into()), ..PaperSettings::default() };
        let paper = Paper { title: "王".to_owned(), ..Paper::default() };
        let refused = write(&paper, &settings, &Fonts::new(&settings));
        assert!(matches!(refused, Err(PaperFault::NoFont('王'))), "{refused:?}");
        let paper = Paper { title: "Rent 🙂".to_owned(), ..Paper::default() };
        assert!(write(&paper, &settings, &Fonts::new(&settings)).is_ok(), "signs are left out");
    }
}
