//! Fonts for PDFs. Two are bundled with the program. For a character that they lack, the bank's font and then
//! the installed fonts are tried in order. Each is loaded when a document first needs it.

use crate::error::DocumentError;
use crate::script::needs_shaping;
use crate::settings::DocumentSettings;
use std::borrow::Cow;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use ttf_parser::{Face, name_id};

const REGULAR_FONT: &[u8] = include_bytes!("../fonts/NotoSans-Regular.ttf");
const BOLD_FONT: &[u8] = include_bytes!("../fonts/NotoSans-Bold.ttf");

/// The directories that are searched for fonts.
const FONT_DIRECTORIES: [&str; 5] = [
    "/usr/share/fonts",
    "/usr/local/share/fonts",
    "/usr/share/fen/fonts",
    "/Library/Fonts",
    "/System/Library/Fonts",
];

/// File name fragments of fallback fonts, in order of preference: Chinese, then other scripts.
const FALLBACK_FONT_NAME_FRAGMENTS: &[&str] = &[
    "notosanssc",
    "notosanscjk",
    "sourcehansans",
    "msyh",
    "pingfang",
    "wqy-microhei",
    "wqy-zenhei",
    "droidsansfallback",
    "stheiti",
    "simhei",
    "notoserifcjk",
    "songti",
    "simsun",
    "uming",
    "notosanskr",
    "nanumgothic",
    "malgun",
    "notosansjp",
    "ipag",
    "notosansthai-",
    "notosanslao-",
    "notosansgeorgian",
    "notosansarmenian",
    "notosansethiopic",
    "dejavusans.",
    "freesans.",
    "arial unicode",
];

/// A font file and the index of a font within it.
pub(crate) struct FontFile {
    pub(crate) data: Cow<'static, [u8]>,
    pub(crate) face_index: u32,
}

impl FontFile {
    /// Parses the font. Returns `None` if it is corrupt.
    pub(crate) fn parse_face(&self) -> Option<Face<'_>> {
        Face::parse(&self.data, self.face_index).ok()
    }

    /// Loads a font file. From a collection, selects the Simplified Chinese font, or else the first.
    fn load(path: &Path) -> Option<Self> {
        let data = std::fs::read(path).ok()?;
        let count = ttf_parser::fonts_in_collection(&data).unwrap_or(1);
        let is_simplified = |face_index: &u32| {
            let face = Face::parse(&data, *face_index).ok();
            face.is_some_and(|face| font_names(&face, name_id::FAMILY).any(|name| name.ends_with(" SC")))
        };
        let face_index = (0..count).find(is_simplified).unwrap_or(0);
        Face::parse(&data, face_index).ok()?;
        Some(Self { data: Cow::Owned(data), face_index })
    }
}

/// Returns the font's names that have the name table id `id`.
pub(crate) fn font_names(face: &Face<'_>, id: u16) -> impl Iterator<Item = String> {
    face.names().into_iter().filter_map(move |name| (name.name_id == id).then(|| name.to_string())?)
}

/// A font that is loaded on first use.
struct FallbackFont {
    path: PathBuf,
    file: OnceLock<Option<FontFile>>,
}

impl FallbackFont {
    fn new(path: PathBuf) -> Self {
        Self { path, file: OnceLock::new() }
    }

    fn file(&self) -> Option<&FontFile> {
        self.file.get_or_init(|| FontFile::load(&self.path)).as_ref()
    }
}

/// The fonts available for PDFs. See the module documentation.
pub struct Fonts {
    bundled: [FontFile; 2],
    configured_path: Option<PathBuf>,
    fallbacks: OnceLock<Vec<FallbackFont>>,
    /// Whether a document was rejected because no font had one of its characters.
    has_missing_glyphs: AtomicBool,
}

impl Fonts {
    /// Creates the font set. The bank's settings may specify a custom font.
    pub fn new(settings: &DocumentSettings) -> Self {
        let bundled =
            [REGULAR_FONT, BOLD_FONT].map(|data| FontFile { data: Cow::Borrowed(data), face_index: 0 });
        Self {
            bundled,
            configured_path: settings.font.clone(),
            fallbacks: OnceLock::new(),
            has_missing_glyphs: AtomicBool::new(false),
        }
    }

    /// Returns a font set that is cached across documents. A missing font is searched for again, since it may
    /// have been installed in the meantime.
    pub fn cached(settings: &DocumentSettings) -> Arc<Self> {
        static CACHE: Mutex<Option<Arc<Fonts>>> = Mutex::new(None);
        let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
        let is_reusable = |fonts: &&Arc<Self>| {
            fonts.configured_path == settings.font && !fonts.has_missing_glyphs.load(Ordering::Relaxed)
        };
        if let Some(fonts) = cache.as_ref().filter(is_reusable) {
            return fonts.clone();
        }
        let fonts = Arc::new(Self::new(settings));
        *cache = Some(fonts.clone());
        fonts
    }

    fn fallbacks(&self) -> &[FallbackFont] {
        self.fallbacks.get_or_init(|| {
            let configured = self.configured_path.clone().map(FallbackFont::new);
            // Substituting for an unreadable font would hide the mistake in the settings.
            if configured.as_ref().is_some_and(|font| font.file().is_none()) {
                return Vec::new();
            }
            configured
                .into_iter()
                .chain(find_fallback_font_files().into_iter().map(FallbackFont::new))
                .collect()
        })
    }

    /// Returns a font's file. A fallback font may be unreadable.
    pub(crate) fn file(&self, face: FontFaceId) -> Option<&FontFile> {
        match face {
            FontFaceId::Regular => Some(&self.bundled[0]),
            FontFaceId::Bold => Some(&self.bundled[1]),
            FontFaceId::Fallback(index) => self.fallbacks().get(index)?.file(),
        }
    }
}

/// Lists the installed fallback fonts in order of preference, one file for each family.
fn find_fallback_font_files() -> Vec<PathBuf> {
    let home = std::env::var_os("HOME").map(PathBuf::from);
    let user_directories =
        home.iter().flat_map(|home| [home.join(".fonts"), home.join(".local/share/fonts")]);
    let mut files = Vec::new();
    for directory in FONT_DIRECTORIES.iter().map(PathBuf::from).chain(user_directories) {
        collect_font_files(&directory, 0, &mut files);
    }
    files.sort();
    files.dedup_by_key(|((rank, _), _)| *rank);
    files.into_iter().map(|(_, path)| path).collect()
}

fn collect_font_files(directory: &Path, depth: u8, files: &mut Vec<((usize, bool), PathBuf)>) {
    const DIRECTORY_DEPTH_MAX: u8 = 6;
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            if depth < DIRECTORY_DEPTH_MAX {
                collect_font_files(&path, depth + 1, files);
            }
            continue;
        }
        let name = entry.file_name().to_string_lossy().to_lowercase();
        let rank = FALLBACK_FONT_NAME_FRAGMENTS.iter().position(|fragment| name.contains(fragment));
        let is_font = [".ttf", ".ttc", ".otf", ".otc"].iter().any(|extension| name.ends_with(extension));
        if let Some(rank) = rank.filter(|_| is_font) {
            let is_regular = name.contains("regular") || !name.contains('-');
            files.push(((rank, !is_regular), path));
        }
    }
}

/// A glyph in one of the fonts.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Glyph {
    pub(crate) id: u16,
    /// The advance width, as a fraction of the font size.
    pub(crate) advance: f32,
    pub(crate) face: FontFaceId,
}

/// Identifies one of the fonts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum FontFaceId {
    Regular,
    Bold,
    /// The configured or installed font at this position.
    Fallback(usize),
}

/// A glyph lookup cache for one document.
pub(crate) struct GlyphCache<'f> {
    fonts: &'f Fonts,
    bundled_faces: [Option<Face<'f>>; 2],
    cache: HashMap<(char, bool), Glyph>,
    /// The first letter that no font contains.
    first_missing_char: Option<char>,
}

fn glyph_in_face(face: &Face<'_>, kind: FontFaceId, character: char) -> Option<Glyph> {
    let glyph = face.glyph_index(character)?;
    let advance = f32::from(face.glyph_hor_advance(glyph).unwrap_or_default());
    Some(Glyph { id: glyph.0, advance: advance / f32::from(face.units_per_em()), face: kind })
}

impl<'f> GlyphCache<'f> {
    pub(crate) fn new(fonts: &'f Fonts) -> Self {
        let bundled_faces = fonts.bundled.each_ref().map(FontFile::parse_face);
        Self { fonts, bundled_faces, cache: HashMap::new(), first_missing_char: None }
    }

    pub(crate) fn find_glyph(&mut self, character: char, is_bold: bool) -> Glyph {
        if let Some(cached) = self.cache.get(&(character, is_bold)) {
            return *cached;
        }
        let glyph = self.find_glyph_uncached(character, is_bold).unwrap_or_else(|| {
            // Symbols such as emoji may be omitted from a document, but the letters of names may not.
            if character.is_alphabetic() {
                self.first_missing_char.get_or_insert(character);
            }
            let fallback = Glyph { id: 0, advance: 0.5, face: FontFaceId::Regular };
            self.find_glyph_uncached('?', is_bold).unwrap_or(fallback)
        });
        self.cache.insert((character, is_bold), glyph);
        glyph
    }

    fn find_glyph_uncached(&self, character: char, is_bold: bool) -> Option<Glyph> {
        let (index, kind) = if is_bold { (1, FontFaceId::Bold) } else { (0, FontFaceId::Regular) };
        let bundled =
            self.bundled_faces[index].as_ref().and_then(|face| glyph_in_face(face, kind, character));
        bundled.or_else(|| {
            if needs_shaping(character) {
                return None;
            }
            self.fonts.fallbacks().iter().enumerate().find_map(|(index, font)| {
                glyph_in_face(&font.file()?.parse_face()?, FontFaceId::Fallback(index), character)
            })
        })
    }

    /// Returns whether any letter so far had no glyph.
    pub(crate) fn has_missing_glyphs(&self) -> bool {
        self.first_missing_char.is_some()
    }

    /// Returns an error if any letter so far had no glyph.
    pub(crate) fn check_no_missing_glyphs(&self) -> Result<(), DocumentError> {
        let Some(character) = self.first_missing_char else { return Ok(()) };
        self.fonts.has_missing_glyphs.store(true, Ordering::Relaxed);
        Err(DocumentError::NoFont(character))
    }
}
