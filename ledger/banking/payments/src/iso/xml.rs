//! A bounded streaming XML reader that yields tags and text, with XML's unsafe features disabled.
//!
//! Input must be UTF-8. The caller transcodes the document from its declared encoding.
//!
//! **Rejected input.** Document type declarations, and therefore custom entities; processing instructions;
//! elements nested deeper than `XML_DEPTH_MAX`; tags, text and comments longer than `TOKEN_BYTES_MAX`;
//! malformed XML. Memory use does not depend on the file's content.

use crate::reason::FileError;
use fen_messages::{LocalizableMessage, message};
use fen_tabular::EncodingError;
use quick_xml::events::attributes::AttrError;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use std::io::{self, BufReader, Read};

/// Maximum nesting depth. The messages have at most 15 levels.
pub(crate) const XML_DEPTH_MAX: usize = 32;

/// Maximum length of a tag, text or comment.
pub(crate) const TOKEN_BYTES_MAX: usize = 64 << 10;

/// Maximum number of attributes per element.
const ATTRIBUTES_MAX: usize = 16;

/// The next token in the document.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum XmlToken {
    /// A start tag. See [`XmlReader::name`] and [`XmlReader::attribute`].
    StartTag,
    /// An end tag. If the element has no children, [`XmlReader::text`] returns its content.
    EndTag,
    /// The end of the document.
    EndOfDocument,
}

/// A streaming XML reader. See the module documentation.
pub struct XmlReader<R> {
    reader: Reader<BufReader<TokenLimiter<R>>>,
    buffer: Vec<u8>,
    name: String,
    attributes: Vec<(String, String)>,
    text: String,
    depth: usize,
    has_root: bool,
    is_started: bool,
}

impl<R: Read> XmlReader<R> {
    /// Creates a reader for a document.
    pub fn new(file: R) -> Self {
        let limiter = TokenLimiter { file, token_bytes: 0 };
        let mut reader = Reader::from_reader(BufReader::with_capacity(64 << 10, limiter));
        let config = reader.config_mut();
        config.expand_empty_elements = true;
        config.check_comments = true;
        config.check_end_names = true;
        Self {
            reader,
            buffer: Vec::new(),
            name: String::new(),
            attributes: Vec::new(),
            text: String::new(),
            depth: 0,
            has_root: false,
            is_started: false,
        }
    }

    /// Returns the current byte offset.
    pub fn byte_offset(&self) -> u64 {
        self.reader.buffer_position()
    }

    /// Returns the qualified name of the most recently opened element.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns an attribute of that element by its qualified name.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// Returns the text between the previous tag and the current one.
    pub fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn format_error(&self, message: impl Into<LocalizableMessage>) -> FileError {
        FileError::malformed(format!("byte {}", self.byte_offset()), message)
    }

    fn read_error(&self, error: &quick_xml::Error) -> FileError {
        const HELP: &str = "or name its encoding in the XML declaration";
        if let quick_xml::Error::Io(error) = error
            && let Some(error) = EncodingError::from_io_error(error)
        {
            return FileError::malformed(format!("line {}", error.line), error.message()).with_help(HELP);
        }
        self.format_error(message!("error-malformed-xml", error))
    }

    /// Advances to the next tag.
    ///
    /// # Errors
    /// Returns an error if the XML is malformed or exceeds a limit.
    #[allow(
        clippy::should_implement_trait,
        reason = "an unreadable document ends with an error, not with None"
    )]
    pub fn next(&mut self) -> Result<XmlToken, FileError> {
        self.text.clear();
        loop {
            self.buffer.clear();
            let mut buffer = std::mem::take(&mut self.buffer);
            let step = match self.reader.read_event_into(&mut buffer) {
                Ok(event) => self.handle_event(event).map_err(|error| self.format_error(error.to_string())),
                Err(error) => Err(self.read_error(&error)),
            };
            self.buffer = buffer;
            self.is_started = true;
            self.reader.get_mut().get_mut().token_bytes = 0;
            if let Some(token) = step? {
                return Ok(token);
            }
        }
    }
}

/// The reason why an event is rejected.
#[derive(Debug, thiserror::Error)]
enum XmlError {
    #[error("the XML declaration must come first")]
    MisplacedDeclaration,
    #[error("document type declarations (DOCTYPE) are not allowed in messages")]
    DocumentType,
    #[error("processing instructions are not allowed in messages")]
    ProcessingInstruction,
    #[error("an empty element was not expanded into start and end tags")]
    UnexpandedElement,
    #[error("the file is truncated: it ends in the middle of an element")]
    Truncated,
    #[error("the document has more than one root element")]
    SecondRoot,
    #[error("not XML: text outside the root element")]
    TextOutsideRoot,
    #[error("elements are nested deeper than {XML_DEPTH_MAX} levels")]
    TooDeep,
    #[error("an element has more than {ATTRIBUTES_MAX} attributes")]
    TooManyAttributes,
    #[error("text is longer than {TOKEN_BYTES_MAX} bytes")]
    TextTooLong,
    #[error("not well-formed XML: {0}")]
    Attribute(AttrError),
    #[error("not well-formed XML: {0}")]
    AttributeValue(Box<quick_xml::Error>),
    #[error(transparent)]
    CharacterReference(Box<quick_xml::Error>),
    #[error("character {} is not allowed in XML", .0.escape_default())]
    InvalidCharacter(char),
    #[error("unknown entity &{0};: only the five predefined XML entities are supported")]
    UnknownEntity(String),
}

impl<R> XmlReader<R> {
    fn handle_event(&mut self, event: Event<'_>) -> Result<Option<XmlToken>, XmlError> {
        match event {
            Event::Start(start) => {
                self.open(&start)?;
                return Ok(Some(XmlToken::StartTag));
            }
            Event::End(_) => {
                self.depth -= 1;
                return Ok(Some(XmlToken::EndTag));
            }
            Event::Text(text) => self.push(&text.xml10_content())?,
            Event::CData(text) => self.push(&text.xml10_content())?,
            Event::GeneralRef(name) => {
                let character = match name
                    .resolve_char_ref()
                    .map_err(|error| XmlError::CharacterReference(Box::new(error)))?
                {
                    Some(character) => character,
                    None => predefined_entity(&name.into_inner())?,
                };
                self.push(character.encode_utf8(&mut [0; 4]))?;
            }
            Event::Decl(_) => {
                if self.is_started {
                    return Err(XmlError::MisplacedDeclaration);
                }
            }
            Event::Comment(_) => {}
            Event::DocType(_) => {
                return Err(XmlError::DocumentType);
            }
            Event::PI(_) => return Err(XmlError::ProcessingInstruction),
            Event::Empty(_) => return Err(XmlError::UnexpandedElement),
            Event::Eof => {
                if self.depth > 0 {
                    return Err(XmlError::Truncated);
                }
                return Ok(Some(XmlToken::EndOfDocument));
            }
        }
        Ok(None)
    }

    fn open(&mut self, start: &BytesStart<'_>) -> Result<(), XmlError> {
        if self.depth == 0 && std::mem::replace(&mut self.has_root, true) {
            return Err(XmlError::SecondRoot);
        }
        self.depth += 1;
        if self.depth > XML_DEPTH_MAX {
            return Err(XmlError::TooDeep);
        }
        self.name.clear();
        self.name.push_str(start.name().as_ref());
        self.attributes.clear();
        for attribute in start.attributes() {
            let attribute = attribute.map_err(XmlError::Attribute)?;
            if self.attributes.len() == ATTRIBUTES_MAX {
                return Err(XmlError::TooManyAttributes);
            }
            let value = attribute
                .normalized_value(XmlVersion::Implicit1_0)
                .map_err(|error| XmlError::AttributeValue(Box::new(error)))?;
            self.attributes.push((attribute.key.as_ref().to_owned(), value.into_owned()));
        }
        Ok(())
    }

    fn push(&mut self, text: &str) -> Result<(), XmlError> {
        if let Some(character) = text.chars().find(|character| !is_xml_char(*character)) {
            return Err(XmlError::InvalidCharacter(character));
        }
        if self.depth == 0 && !text.trim_matches(['\u{feff}', ' ', '\n', '\r', '\t']).is_empty() {
            return Err(XmlError::TextOutsideRoot);
        }
        if self.text.len() + text.len() > TOKEN_BYTES_MAX {
            return Err(XmlError::TextTooLong);
        }
        self.text.push_str(text);
        Ok(())
    }
}

fn predefined_entity(name: &str) -> Result<char, XmlError> {
    Ok(match name {
        "amp" => '&',
        "lt" => '<',
        "gt" => '>',
        "quot" => '"',
        "apos" => '\'',
        _ => return Err(XmlError::UnknownEntity(crate::values::excerpt(name))),
    })
}

/// Returns whether XML 1.0 allows the character.
pub(crate) fn is_xml_char(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{d7ff}' | '\u{e000}'..='\u{fffd}' | '\u{10000}'..='\u{10ffff}')
}

/// A reader that fails when the parser has consumed too much input without yielding a token. This bounds the length of
/// any tag, text or comment.
struct TokenLimiter<R> {
    file: R,
    /// The bytes read since the last token.
    token_bytes: usize,
}

impl<R: Read> Read for TokenLimiter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.token_bytes > TOKEN_BYTES_MAX {
            let message = format!("a tag, text or row is longer than {TOKEN_BYTES_MAX} bytes");
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        let size = self.file.read(buffer)?;
        self.token_bytes += size;
        Ok(size)
    }
}
