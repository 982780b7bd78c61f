//! The low-level PDF writer: page contents, and an embedded subset of each font that is used.
//!
//! A character is written as its glyph index in the embedded subset. Each font has a map from glyph indices
//! to characters, so that PDF viewers can search and copy text.

use crate::error::DocumentError;
use crate::fonts::{FontFaceId, Fonts, Glyph, font_names};
use flate2::Compression;
use flate2::write::ZlibEncoder;
use pdf_writer::types::{CidFontType, FontFlags, SystemInfo, TextRenderingMode, UnicodeCmap};
use pdf_writer::{Content, Filter, Finish, Name, Pdf, Rect, Ref, Str, TextStr};
use std::collections::BTreeMap;
use std::io::Write as _;
use subsetter::GlyphRemapper;
use ttf_parser::{Face, Tag, name_id};

/// The A4 page size, in points.
pub(crate) const PAGE_SIZE_POINTS: (f32, f32) = (595.0, 842.0);

/// The identity character collection: characters are identified by glyph index.
const IDENTITY_CID_SYSTEM_INFO: SystemInfo<'static> =
    SystemInfo { registry: Str(b"Adobe"), ordering: Str(b"Identity"), supplement: 0 };

/// The metadata that PDF viewers display.
pub(crate) struct DocumentInfo<'a> {
    pub(crate) title: &'a str,
    /// A language tag, such as `zh-Hans`.
    pub(crate) language: &'a str,
}

/// The characters used from a font, each with its width as a fraction of the font size. Glyph indices start
/// at 1.
#[derive(Default)]
struct UsedGlyphs {
    remapper: GlyphRemapper,
    characters: Vec<(char, f32)>,
}

impl UsedGlyphs {
    fn register_glyph(&mut self, character: char, glyph: Glyph) -> u16 {
        let glyph_id = self.remapper.remap(glyph.id);
        if usize::from(glyph_id) > self.characters.len() {
            self.characters.push((character, glyph.advance));
        }
        glyph_id
    }
}

/// A PDF under construction. See the module documentation.
#[derive(Default)]
pub(crate) struct PdfDocument {
    pages: Vec<Vec<u8>>,
    current_page: Option<Content>,
    fonts: BTreeMap<FontFaceId, UsedGlyphs>,
}

/// An allocator of PDF object numbers.
struct PdfObjectIdAllocator(i32);

impl PdfObjectIdAllocator {
    fn next(&mut self) -> Ref {
        self.0 += 1;
        Ref::new(self.0)
    }
}

fn to_render_error(cause: impl std::fmt::Display) -> DocumentError {
    DocumentError::Render(cause.to_string())
}

fn compress(data: &[u8]) -> Result<Vec<u8>, DocumentError> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(data).and_then(|()| encoder.finish()).map_err(to_render_error)
}

/// Returns the resource name by which pages refer to a font.
fn font_resource_name(face: FontFaceId) -> String {
    match face {
        FontFaceId::Regular => "Regular".to_owned(),
        FontFaceId::Bold => "Bold".to_owned(),
        FontFaceId::Fallback(index) => format!("Fallback{index}"),
    }
}

/// Converts a grey level to a fraction, where 0 is black.
fn grey_fraction(grey: u8) -> f32 {
    f32::from(grey) / 255.0
}

impl PdfDocument {
    fn current_page(&mut self) -> &mut Content {
        self.current_page.get_or_insert_with(Content::new)
    }

    /// Fills a rectangle. Coordinates are measured from the top left.
    pub(crate) fn fill_rectangle(&mut self, (x, y): (f32, f32), (width, height): (f32, f32), grey: u8) {
        self.current_page()
            .set_fill_gray(grey_fraction(grey))
            .rect(x, PAGE_SIZE_POINTS.1 - y - height, width, height)
            .fill_nonzero();
    }

    /// Draws a run of characters in one font, starting at the left end of the baseline.
    pub(crate) fn draw_text(
        &mut self,
        (x, y): (f32, f32),
        size: f32,
        grey: u8,
        is_synthetic_bold: bool,
        run: &[(char, Glyph)],
    ) {
        let Some((_, first)) = run.first() else { return };
        let face = first.face;
        let used = self.fonts.entry(face).or_default();
        let glyph_ids: Vec<u8> = run
            .iter()
            .flat_map(|(character, glyph)| used.register_glyph(*character, *glyph).to_be_bytes())
            .collect();
        let page = self.current_page();
        let mode = if is_synthetic_bold { TextRenderingMode::FillStroke } else { TextRenderingMode::Fill };
        page.set_fill_gray(grey_fraction(grey))
            .set_stroke_gray(grey_fraction(grey))
            .set_line_width(size * 0.02);
        page.begin_text()
            .set_text_rendering_mode(mode)
            .set_font(Name(font_resource_name(face).as_bytes()), size);
        page.set_text_matrix([1.0, 0.0, 0.0, 1.0, x, PAGE_SIZE_POINTS.1 - y])
            .show(Str(&glyph_ids))
            .end_text();
    }

    pub(crate) fn end_page(&mut self) {
        let page = self.current_page.take().unwrap_or_else(Content::new);
        self.pages.push(page.finish().into_vec());
    }

    /// Serializes the complete PDF file.
    ///
    /// # Errors
    /// Returns an error if a font is corrupt.
    pub(crate) fn write(&self, info: &DocumentInfo<'_>, fonts: &Fonts) -> Result<Vec<u8>, DocumentError> {
        let (mut pdf, mut refs) = (Pdf::new(), PdfObjectIdAllocator(0));
        let (catalog, tree, info_ref) = (refs.next(), refs.next(), refs.next());
        let mut embedded = Vec::new();
        for (face, used) in &self.fonts {
            let file = fonts.file(*face).ok_or_else(|| to_render_error("a font is missing"))?;
            let font = refs.next();
            embed_font_subset(&mut pdf, &mut refs, font, used, &file.data[..], file.face_index)?;
            embedded.push((*face, font));
        }
        let mut kids = Vec::new();
        for content in &self.pages {
            let (page, stream) = (refs.next(), refs.next());
            kids.push(page);
            pdf.stream(stream, &compress(content)?).filter(Filter::FlateDecode);
            let mut page = pdf.page(page);
            page.media_box(Rect::new(0.0, 0.0, PAGE_SIZE_POINTS.0, PAGE_SIZE_POINTS.1))
                .parent(tree)
                .contents(stream);
            let mut resources = page.resources();
            let mut font_resources = resources.fonts();
            for (face, font) in &embedded {
                font_resources.pair(Name(font_resource_name(*face).as_bytes()), *font);
            }
        }
        let count = i32::try_from(kids.len()).map_err(to_render_error)?;
        pdf.pages(tree).kids(kids).count(count);
        pdf.catalog(catalog).pages(tree).lang(TextStr(info.language));
        pdf.document_info(info_ref).title(TextStr(info.title)).creator(TextStr("Fen"));
        Ok(pdf.finish())
    }
}

/// Embeds the used subset of a font.
fn embed_font_subset(
    pdf: &mut Pdf,
    refs: &mut PdfObjectIdAllocator,
    font: Ref,
    used: &UsedGlyphs,
    data: &[u8],
    index: u32,
) -> Result<(), DocumentError> {
    let face = Face::parse(data, index).map_err(to_render_error)?;
    let subset = subsetter::subset(data, index, &used.remapper).map_err(to_render_error)?;
    // For CFF fonts, viewers expect only the bare CFF table.
    let cff_or_cid_font =
        ttf_parser::RawFace::parse(&subset, 0).ok().and_then(|subset| subset.table(Tag::from_bytes(b"CFF ")));
    let (is_cff, subset) = (cff_or_cid_font.is_some(), compress(cff_or_cid_font.unwrap_or(&subset))?);
    let (cff_or_cid_font, descriptor, stream, unicode) = (refs.next(), refs.next(), refs.next(), refs.next());
    let name = format!("FENPDF+{}", font_postscript_name(&face));
    let name = Name(name.as_bytes());
    pdf.type0_font(font)
        .base_font(name)
        .encoding_predefined(Name(b"Identity-H"))
        .descendant_font(cff_or_cid_font)
        .to_unicode(unicode);
    let mut cid_font = pdf.cid_font(cff_or_cid_font);
    cid_font.subtype(if is_cff { CidFontType::Type0 } else { CidFontType::Type2 });
    cid_font
        .base_font(name)
        .system_info(IDENTITY_CID_SYSTEM_INFO)
        .font_descriptor(descriptor)
        .default_width(0.0);
    if !is_cff {
        cid_font.cid_to_gid_map_predefined(Name(b"Identity"));
    }
    cid_font.widths().consecutive(1, used.characters.iter().map(|(_, advance)| advance * 1_000.0));
    cid_font.finish();
    write_font_descriptor(pdf, (descriptor, stream), name, &face, is_cff);
    let mut file = pdf.stream(stream, &subset);
    file.filter(Filter::FlateDecode);
    if is_cff {
        file.pair(Name(b"Subtype"), Name(b"CIDFontType0C"));
    }
    file.finish();
    let mut map = UnicodeCmap::new(Name(b"Letters"), IDENTITY_CID_SYSTEM_INFO);
    for (subset_id, (character, _)) in (1_u16..).zip(&used.characters) {
        map.pair(subset_id, *character);
    }
    pdf.stream(unicode, &compress(&map.finish())?).filter(Filter::FlateDecode);
    Ok(())
}

/// Writes the font descriptor, whose overall metrics viewers use if they cannot render the font.
fn write_font_descriptor(
    pdf: &mut Pdf,
    (descriptor, stream): (Ref, Ref),
    name: Name<'_>,
    face: &Face<'_>,
    is_cff: bool,
) {
    let to_pdf_units = |units: i16| f32::from(units) * 1_000.0 / f32::from(face.units_per_em());
    let bounds = face.global_bounding_box();
    let bounds = [bounds.x_min, bounds.y_min, bounds.x_max, bounds.y_max].map(to_pdf_units);
    let mut descriptor = pdf.font_descriptor(descriptor);
    descriptor
        .name(name)
        .flags(FontFlags::SYMBOLIC)
        .bbox(Rect::new(bounds[0], bounds[1], bounds[2], bounds[3]))
        .italic_angle(0.0)
        .ascent(to_pdf_units(face.ascender()))
        .descent(to_pdf_units(face.descender()))
        .cap_height(to_pdf_units(face.capital_height().unwrap_or_else(|| face.ascender())))
        .stem_v(if face.is_bold() { 140.0 } else { 80.0 });
    if is_cff {
        descriptor.font_file3(stream);
    } else {
        descriptor.font_file2(stream);
    }
}

/// Returns the PostScript name, such as `NotoSans-Regular`.
fn font_postscript_name(face: &Face<'_>) -> String {
    let name = font_names(face, name_id::POST_SCRIPT_NAME).next().unwrap_or_default();
    name.chars().filter(|character| character.is_ascii_alphanumeric() || *character == '-').collect()
}
