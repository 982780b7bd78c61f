//! A document in memory: its elements in document order, with all their text in one buffer.

use super::error::ReadErrorKind;
use fen_payments::iso::xml::{XmlReader, XmlToken};
use fen_payments::reason::FileError;

/// A range of [`XmlTree::buffer`].
#[derive(Clone, Copy, Default)]
struct BufferRange {
    start: u32,
    end: u32,
}

struct XmlElement {
    name: BufferRange,
    prefix: BufferRange,
    text: BufferRange,
    currency_attribute: BufferRange,
    /// The default namespace in scope.
    namespace: BufferRange,
    /// The index after the last descendant. It is `u32::MAX` while the element is open.
    descendants_end_index: u32,
}

/// A parsed document, or the part of one that precedes an error.
pub(super) struct XmlTree {
    buffer: String,
    elements: Vec<XmlElement>,
}

/// Converts an offset. The reader rejects input of 4 GiB or more, and a tree is smaller than its input.
fn to_u32_offset(value: usize) -> u32 {
    u32::try_from(value).unwrap_or(u32::MAX)
}

impl XmlTree {
    /// Parses a document. After an error the tree has the elements that were read before it.
    pub(super) fn parse(bytes: &[u8]) -> (Self, Result<(), ReadErrorKind>) {
        // Enough capacity for a single transaction. The initial allocation must not grow with the input's length.
        let mut tree = Self { buffer: String::with_capacity(2 << 10), elements: Vec::with_capacity(96) };
        let result = tree
            .parse_elements(bytes)
            .map_err(|error| ReadErrorKind::Malformed(format!("{}: {}", error.location, error.message)));
        if result.is_ok() && tree.elements.is_empty() {
            return (tree, Err(ReadErrorKind::Malformed("the message is empty".to_owned())));
        }
        (tree, result)
    }

    fn parse_elements(&mut self, bytes: &[u8]) -> Result<(), FileError> {
        let mut xml = XmlReader::new(bytes);
        let mut open: Vec<usize> = Vec::new();
        loop {
            match xml.next()? {
                XmlToken::StartTag => {
                    let (prefix, name) = xml.name().split_once(':').unwrap_or(("", xml.name()));
                    let inherited = open.last().map(|parent| self.elements[*parent].namespace);
                    let declared = xml.attribute("xmlns").map(|namespace| self.append_to_buffer(namespace));
                    let element = XmlElement {
                        name: self.append_to_buffer(name),
                        prefix: self.append_to_buffer(prefix),
                        text: BufferRange::default(),
                        currency_attribute: self.append_to_buffer(xml.attribute("Ccy").unwrap_or_default()),
                        namespace: declared.or(inherited).unwrap_or_default(),
                        descendants_end_index: u32::MAX,
                    };
                    open.push(self.elements.len());
                    self.elements.push(element);
                }
                XmlToken::EndTag => {
                    let Some(index) = open.pop() else { continue };
                    if index + 1 == self.elements.len() {
                        self.elements[index].text = self.append_to_buffer(xml.text());
                    }
                    self.elements[index].descendants_end_index = to_u32_offset(self.elements.len());
                }
                XmlToken::EndOfDocument => return Ok(()),
            }
        }
    }

    fn append_to_buffer(&mut self, text: &str) -> BufferRange {
        let start = to_u32_offset(self.buffer.len());
        self.buffer.push_str(text);
        BufferRange { start, end: to_u32_offset(self.buffer.len()) }
    }

    fn text_in_range(&self, span: BufferRange) -> &str {
        self.buffer.get(span.start as usize..span.end as usize).unwrap_or_default()
    }

    /// Returns the outermost elements whose names satisfy the predicate, in document order.
    pub(super) fn outermost_matching_elements(&self, is_wanted: fn(&str) -> bool) -> Vec<ElementRef<'_>> {
        let (mut found, mut index) = (Vec::new(), 0);
        while let Some(element) = self.elements.get(index) {
            if is_wanted(self.text_in_range(element.name)) {
                found.push(ElementRef { tree: self, index });
                index = element.descendants_end_index as usize;
            } else {
                index += 1;
            }
        }
        found
    }
}

/// An element of an [`XmlTree`].
#[derive(Clone, Copy)]
pub(super) struct ElementRef<'a> {
    tree: &'a XmlTree,
    index: usize,
}

impl<'a> ElementRef<'a> {
    fn element(self) -> &'a XmlElement {
        &self.tree.elements[self.index]
    }

    /// Returns the name without its prefix.
    pub(super) fn name(self) -> &'a str {
        self.tree.text_in_range(self.element().name)
    }

    /// Returns the text of an element without children.
    pub(super) fn text_content(self) -> &'a str {
        self.tree.text_in_range(self.element().text)
    }

    /// Returns the `Ccy` attribute.
    pub(super) fn currency_attribute(self) -> &'a str {
        self.tree.text_in_range(self.element().currency_attribute)
    }

    /// Returns the children with the given name.
    pub(super) fn children_named(self, name: &'a str) -> impl Iterator<Item = ElementRef<'a>> {
        let tree = self.tree;
        let end = tree.elements.len().min(self.element().descendants_end_index as usize);
        let at = move |index: usize| (index < end).then_some(ElementRef { tree, index });
        std::iter::successors(at(self.index + 1), move |child| {
            at(child.element().descendants_end_index as usize)
        })
        .filter(move |child| child.name() == name)
    }

    /// Follows a path such as `PmtId/TxId`, taking the first match at each step.
    pub(super) fn find_by_path(self, path: &'a str) -> Option<ElementRef<'a>> {
        path.split('/').try_fold(self, |node, name| node.children_named(name).next())
    }

    /// Returns the element's namespace. `bytes` is the tree's input, which is read again to resolve a prefix.
    pub(super) fn resolve_namespace(self, bytes: &[u8]) -> Option<String> {
        let prefix = self.tree.text_in_range(self.element().prefix);
        if prefix.is_empty() {
            return Some(self.tree.text_in_range(self.element().namespace).to_owned());
        }
        let attribute = format!("xmlns:{prefix}");
        let (mut xml, mut scopes, mut opened) = (XmlReader::new(bytes), Vec::new(), 0);
        while opened <= self.index {
            match xml.next().ok()? {
                XmlToken::StartTag => {
                    scopes.push(xml.attribute(&attribute).map(str::to_owned));
                    opened += 1;
                }
                XmlToken::EndTag => drop(scopes.pop()),
                XmlToken::EndOfDocument => return None,
            }
        }
        scopes.into_iter().flatten().next_back()
    }
}
