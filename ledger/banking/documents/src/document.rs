//! A PDF as a file: what stands on its pages, and of each font as much as is used.
//!
//! A letter is written by its place in the part of the font that comes with the file; beside each font stands which letter is at which
//! place, so that readers can search and copy text.

use crate::fault::PaperFault;
use crate::fonts::{FaceKind, Fonts, Letter, names_of};
use flate2::Compression;
use flate2::write::ZlibEncoder;
use pdf_writer::types::{CidFontType, FontFlags, SystemInfo, TextRenderingMode, UnicodeCmap};
use pdf_writer::{Content, Filter, Finish, Name, Pdf, Rect, Ref, Str, TextStr};
use std::collections::BTreeMap;
use std::io::Write as _;
use subsetter::GlyphRemapper;
use ttf_parser::{Face, Tag, name_id};

/// A4, in points.
pub(crate) const PAGE: (f32, f32) = (595.0, 842.0);

/// Letters are named by their places in the font.
const SYSTEM: SystemInfo<'static> =
    SystemInfo { registry: Str(b"Adobe"), ordering: Str(b"Identity"), supplement: 0 };

/// What readers show beside the pages.
pub(crate) struct DocumentInfo<'a> {
    pub(crate) title: &'a str,
    /// Such as `zh-Hans`.
    pub(crate) language: &'a str,
}

/// The letters of a font that are used, each with its width in parts of the font's size; the first has place 1.
#[derive(Default)]
struct UsedLetters {
    places: GlyphRemapper,
    letters: Vec<(char, f32)>,
}

impl UsedLetters {
    fn place(&mut self, letter: char, found: Letter) -> u16 {
        let place = self.places.remap(found.glyph);
        if usize::from(place) > self.letters.len() {
            self.letters.push((letter, found.advance));
        }
        place
    }
}

/// See the module.
#[derive(Default)]
pub(crate) struct Document {
    pages: Vec<Vec<u8>>,
    page: Option<Content>,
    fonts: BTreeMap<FaceKind, UsedLetters>,
}

/// Numbers of the file's parts.
struct Numbers(i32);

impl Numbers {
    fn next(&mut self) -> Ref {
        self.0 += 1;
        Ref::new(self.0)
    }
}

fn unwritable(what: impl std::fmt::Display) -> PaperFault {
    PaperFault::Unwritable(what.to_string())
}

fn packed(data: &[u8]) -> Result<Vec<u8>, PaperFault> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(data).and_then(|()| encoder.finish()).map_err(unwritable)
}

/// A font's name on pages.
const fn name_of(face: FaceKind) -> Name<'static> {
    match face {
        FaceKind::Regular => Name(b"Regular"),
        FaceKind::Bold => Name(b"Bold"),
        FaceKind::Chinese => Name(b"Chinese"),
    }
}

/// Black is 0.
fn share(grey: u8) -> f32 {
    f32::from(grey) / 255.0
}

impl Document {
    fn page(&mut self) -> &mut Content {
        self.page.get_or_insert_with(Content::new)
    }

    /// A rectangle; places count from the top left.
    pub(crate) fn fill(&mut self, (x, y): (f32, f32), (width, height): (f32, f32), grey: u8) {
        self.page().set_fill_gray(share(grey)).rect(x, PAGE.1 - y - height, width, height).fill_nonzero();
    }

    /// Letters of one font, from the left end of their base line on.
    pub(crate) fn text(
        &mut self,
        (x, y): (f32, f32),
        (size, grey): (f32, u8),
        is_drawn_bold: bool,
        run: &[(char, Letter)],
    ) {
        let Some((_, first)) = run.first() else { return };
        let face = first.face;
        let used = self.fonts.entry(face).or_default();
        let places: Vec<u8> =
            run.iter().flat_map(|(letter, found)| used.place(*letter, *found).to_be_bytes()).collect();
        let page = self.page();
        let mode = if is_drawn_bold { TextRenderingMode::FillStroke } else { TextRenderingMode::Fill };
        page.set_fill_gray(share(grey)).set_stroke_gray(share(grey)).set_line_width(size * 0.02);
        page.begin_text().set_text_rendering_mode(mode).set_font(name_of(face), size);
        page.set_text_matrix([1.0, 0.0, 0.0, 1.0, x, PAGE.1 - y]).show(Str(&places)).end_text();
    }

    pub(crate) fn end_page(&mut self) {
        let page = self.page.take().unwrap_or_else(Content::new);
        self.pages.push(page.finish().into_vec());
    }

    /// The whole file.
    ///
    /// # Errors
    /// Where a font is damaged.
    pub(crate) fn write(&self, info: &DocumentInfo<'_>, fonts: &Fonts) -> Result<Vec<u8>, PaperFault> {
        let (mut pdf, mut numbers) = (Pdf::new(), Numbers(0));
        let (catalog, tree, about) = (numbers.next(), numbers.next(), numbers.next());
        let mut embedded = Vec::new();
        for (face, used) in &self.fonts {
            let file = fonts.file(*face).ok_or_else(|| unwritable("a font is gone"))?;
            let font = numbers.next();
            embed(&mut pdf, &mut numbers, font, used, (&file.data[..], file.index))?;
            embedded.push((*face, font));
        }
        let mut kids = Vec::new();
        for content in &self.pages {
            let (page, stream) = (numbers.next(), numbers.next());
            kids.push(page);
            pdf.stream(stream, &packed(content)?).filter(Filter::FlateDecode);
            let mut page = pdf.page(page);
            page.media_box(Rect::new(0.0, 0.0, PAGE.0, PAGE.1)).parent(tree).contents(stream);
            let mut resources = page.resources();
            let mut named = resources.fonts();
            for (face, font) in &embedded {
                named.pair(name_of(*face), *font);
            }
        }
        let count = i32::try_from(kids.len()).map_err(unwritable)?;
        pdf.pages(tree).kids(kids).count(count);
        pdf.catalog(catalog).pages(tree).lang(TextStr(info.language));
        pdf.document_info(about).title(TextStr(info.title)).creator(TextStr("Fen"));
        Ok(pdf.finish())
    }
}

/// Writes the used part of a font.
fn embed(
    pdf: &mut Pdf,
    numbers: &mut Numbers,
    font: Ref,
    used: &UsedLetters,
    (data, index): (&[u8], u32),
) -> Result<(), PaperFault> {
    let face = Face::parse(data, index).map_err(unwritable)?;
    let part = subsetter::subset(data, index, &used.places).map_err(unwritable)?;
    // Of fonts in Adobe's form, readers take the letters alone.
    let letters =
        ttf_parser::RawFace::parse(&part, 0).ok().and_then(|part| part.table(Tag::from_bytes(b"CFF ")));
    let (is_adobe, part) = (letters.is_some(), packed(letters.unwrap_or(&part))?);
    let (letters, descriptor, stream, unicode) =
        (numbers.next(), numbers.next(), numbers.next(), numbers.next());
    let name = format!("FENPDF+{}", base_name(&face));
    let name = Name(name.as_bytes());
    pdf.type0_font(font)
        .base_font(name)
        .encoding_predefined(Name(b"Identity-H"))
        .descendant_font(letters)
        .to_unicode(unicode);
    let mut of_letters = pdf.cid_font(letters);
    of_letters.subtype(if is_adobe { CidFontType::Type0 } else { CidFontType::Type2 });
    of_letters.base_font(name).system_info(SYSTEM).font_descriptor(descriptor).default_width(0.0);
    if !is_adobe {
        of_letters.cid_to_gid_map_predefined(Name(b"Identity"));
    }
    of_letters.widths().consecutive(1, used.letters.iter().map(|(_, advance)| advance * 1_000.0));
    of_letters.finish();
    describe(pdf, (descriptor, stream), name, &face, is_adobe);
    let mut file = pdf.stream(stream, &part);
    file.filter(Filter::FlateDecode);
    if is_adobe {
        file.pair(Name(b"Subtype"), Name(b"CIDFontType0C"));
    }
    file.finish();
    let mut map = UnicodeCmap::new(Name(b"Letters"), SYSTEM);
    for (place, (letter, _)) in (1_u16..).zip(&used.letters) {
        map.pair(place, *letter);
    }
    pdf.stream(unicode, &packed(&map.finish())?).filter(Filter::FlateDecode);
    Ok(())
}

/// The measures of a font as a whole, which readers use where they cannot show it.
fn describe(
    pdf: &mut Pdf,
    (descriptor, stream): (Ref, Ref),
    name: Name<'_>,
    face: &Face<'_>,
    is_adobe: bool,
) {
    let measure = |units: i16| f32::from(units) * 1_000.0 / f32::from(face.units_per_em());
    let bounds = face.global_bounding_box();
    let bounds = [bounds.x_min, bounds.y_min, bounds.x_max, bounds.y_max].map(measure);
    let mut descriptor = pdf.font_descriptor(descriptor);
    descriptor
        .name(name)
        .flags(FontFlags::SYMBOLIC)
        .bbox(Rect::new(bounds[0], bounds[1], bounds[2], bounds[3]))
        .italic_angle(0.0)
        .ascent(measure(face.ascender()))
        .descent(measure(face.descender()))
        .cap_height(measure(face.capital_height().unwrap_or_else(|| face.ascender())))
        .stem_v(if face.is_bold() { 140.0 } else { 80.0 });
    if is_adobe {
        descriptor.font_file3(stream);
    } else {
        descriptor.font_file2(stream);
    }
}

/// `NotoSans-Regular`.
fn base_name(face: &Face<'_>) -> String {
    let name = names_of(face, name_id::POST_SCRIPT_NAME).next().unwrap_or_default();
    name.chars().filter(|letter| letter.is_ascii_alphanumeric() || *letter == '-').collect()
}
