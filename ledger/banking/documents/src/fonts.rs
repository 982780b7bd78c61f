//! The fonts of PDFs: two come with the program, and one with Chinese letters is looked for on this machine once a paper needs it.

use crate::fault::PaperFault;
use crate::settings::PaperSettings;
use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use ttf_parser::{Face, name_id};

const REGULAR: &[u8] = include_bytes!("../fonts/NotoSans-Regular.ttf");
const BOLD: &[u8] = include_bytes!("../fonts/NotoSans-Bold.ttf");

/// Where fonts lie.
const FOLDERS: [&str; 5] = [
    "/usr/share/fonts",
    "/usr/local/share/fonts",
    "/usr/share/fen/fonts",
    "/Library/Fonts",
    "/System/Library/Fonts",
];

/// Fonts with Chinese letters, by parts of their files' names, the best first.
const CHINESE: [&str; 14] = [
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
];

/// A letter that such a font has.
const SAMPLE: char = '国';

/// A font's file, and which font of it.
pub(crate) struct FontFile {
    pub(crate) data: Cow<'static, [u8]>,
    pub(crate) index: u32,
}

impl FontFile {
    /// The font in it; `None` where it is damaged.
    pub(crate) fn face(&self) -> Option<Face<'_>> {
        Face::parse(&self.data, self.index).ok()
    }

    /// A file with Chinese letters: of a collection the font for simplified Chinese, else its first.
    fn with_chinese(path: &Path) -> Option<Self> {
        let data = std::fs::read(path).ok()?;
        let count = ttf_parser::fonts_in_collection(&data).unwrap_or(1);
        let is_simplified = |index: &u32| {
            let face = Face::parse(&data, *index).ok();
            face.is_some_and(|face| names_of(&face, name_id::FAMILY).any(|name| name.ends_with(" SC")))
        };
        let index = (0..count).find(is_simplified).unwrap_or(0);
        Face::parse(&data, index).ok()?.glyph_index(SAMPLE)?;
        Some(Self { data: Cow::Owned(data), index })
    }
}

/// What a font is called; `id` says in which way.
pub(crate) fn names_of(face: &Face<'_>, id: u16) -> impl Iterator<Item = String> {
    face.names().into_iter().filter_map(move |name| (name.name_id == id).then(|| name.to_string())?)
}

/// See the module.
pub struct Fonts {
    own: [FontFile; 2],
    named: Option<PathBuf>,
    chinese: OnceLock<Option<FontFile>>,
}

impl Fonts {
    /// For a bank that may name a font of its own.
    pub fn new(settings: &PaperSettings) -> Self {
        let own = [REGULAR, BOLD].map(|data| FontFile { data: Cow::Borrowed(data), index: 0 });
        Self { own, named: settings.font.clone(), chinese: OnceLock::new() }
    }

    /// The same, kept in memory for the next paper. A font that was not there is looked for again: somebody may have installed it.
    pub fn kept(settings: &PaperSettings) -> Arc<Self> {
        static KEPT: Mutex<Option<Arc<Fonts>>> = Mutex::new(None);
        let mut kept = KEPT.lock().unwrap_or_else(PoisonError::into_inner);
        let is_good =
            |fonts: &&Arc<Self>| fonts.named == settings.font && !matches!(fonts.chinese.get(), Some(None));
        if let Some(fonts) = kept.as_ref().filter(is_good) {
            return fonts.clone();
        }
        let fonts = Arc::new(Self::new(settings));
        *kept = Some(fonts.clone());
        fonts
    }

    fn chinese(&self) -> Option<&FontFile> {
        let look = || match &self.named {
            Some(path) => FontFile::with_chinese(path),
            None => found().iter().find_map(|path| FontFile::with_chinese(path)),
        };
        self.chinese.get_or_init(look).as_ref()
    }

    /// The file of a font; the one with Chinese letters may not be there.
    pub(crate) fn file(&self, face: FaceKind) -> Option<&FontFile> {
        match face {
            FaceKind::Regular => Some(&self.own[0]),
            FaceKind::Bold => Some(&self.own[1]),
            FaceKind::Chinese => self.chinese(),
        }
    }
}

/// Fonts of this machine that should have Chinese letters, the best first.
fn found() -> Vec<PathBuf> {
    let home = std::env::var_os("HOME").map(PathBuf::from);
    let own = home.iter().flat_map(|home| [home.join(".fonts"), home.join(".local/share/fonts")]);
    let mut files = Vec::new();
    for folder in FOLDERS.iter().map(PathBuf::from).chain(own) {
        list(&folder, 0, &mut files);
    }
    files.sort();
    files.into_iter().map(|(_, path)| path).collect()
}

fn list(folder: &Path, depth: u8, files: &mut Vec<((usize, bool), PathBuf)>) {
    const DEPTH_MAX: u8 = 6;
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            if depth < DEPTH_MAX {
                list(&path, depth + 1, files);
            }
            continue;
        }
        let name = entry.file_name().to_string_lossy().to_lowercase();
        let place = CHINESE.iter().position(|known| name.contains(known));
        let is_font = [".ttf", ".ttc", ".otf", ".otc"].iter().any(|ending| name.ends_with(ending));
        if let Some(place) = place.filter(|_| is_font) {
            let is_usual = name.contains("regular") || !name.contains('-');
            files.push(((place, !is_usual), path));
        }
    }
}

/// A letter in a font.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Letter {
    pub(crate) glyph: u16,
    /// In parts of the font's size.
    pub(crate) advance: f32,
    pub(crate) face: FaceKind,
}

/// Which of the fonts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum FaceKind {
    Regular,
    Bold,
    /// The font of this machine.
    Chinese,
}

/// Letters as they are looked up for one paper.
pub(crate) struct Letters<'f> {
    fonts: &'f Fonts,
    own: [Option<Face<'f>>; 2],
    chinese: OnceCell<Option<Face<'f>>>,
    known: HashMap<(char, bool), Letter>,
    /// A letter that people need to read, and no font has.
    missing: Option<char>,
}

fn letter_of(face: &Face<'_>, kind: FaceKind, letter: char) -> Option<Letter> {
    let glyph = face.glyph_index(letter)?;
    let advance = f32::from(face.glyph_hor_advance(glyph).unwrap_or_default());
    Some(Letter { glyph: glyph.0, advance: advance / f32::from(face.units_per_em()), face: kind })
}

impl<'f> Letters<'f> {
    pub(crate) fn new(fonts: &'f Fonts) -> Self {
        let own = fonts.own.each_ref().map(FontFile::face);
        Self { fonts, own, chinese: OnceCell::new(), known: HashMap::new(), missing: None }
    }

    pub(crate) fn find(&mut self, letter: char, is_bold: bool) -> Letter {
        if let Some(known) = self.known.get(&(letter, is_bold)) {
            return *known;
        }
        let found = self.look_up(letter, is_bold).unwrap_or_else(|| {
            // Signs such as emoji may be left out of a paper, names may not.
            if letter.is_alphabetic() {
                self.missing.get_or_insert(letter);
            }
            let none = Letter { glyph: 0, advance: 0.5, face: FaceKind::Regular };
            self.look_up('?', is_bold).unwrap_or(none)
        });
        self.known.insert((letter, is_bold), found);
        found
    }

    fn look_up(&self, letter: char, is_bold: bool) -> Option<Letter> {
        let (place, kind) = if is_bold { (1, FaceKind::Bold) } else { (0, FaceKind::Regular) };
        let own = self.own[place].as_ref().and_then(|face| letter_of(face, kind, letter));
        own.or_else(|| {
            let chinese = self.chinese.get_or_init(|| self.fonts.chinese().and_then(FontFile::face));
            letter_of(chinese.as_ref()?, FaceKind::Chinese, letter)
        })
    }

    /// Whether all could be written.
    pub(crate) fn check(&self) -> Result<(), PaperFault> {
        match self.missing {
            Some(letter) => Err(PaperFault::NoFont(letter)),
            None => Ok(()),
        }
    }
}
