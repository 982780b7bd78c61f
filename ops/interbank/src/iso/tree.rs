//! A document in memory: its elements in document order.

use super::error::ReadErrorKind;
use fen_payments::iso::xml::{XmlReader, XmlToken};
use fen_payments::reason::FileError;

struct XmlElement {
    name: String,
    prefix: String,
    text: String,
    currency_attribute: String,
    /// The index after the last descendant. It is `usize::MAX` while the element is open.
    descendants_end_index: usize,
}

/// A parsed document, or the part of one that precedes an error.
pub(super) struct XmlTree {
    elements: Vec<XmlElement>,
}

impl XmlTree {
    /// Parses a document. After an error the tree has the elements that were read before it.
    pub(super) fn parse(bytes: &[u8]) -> (Self, Result<(), ReadErrorKind>) {
        let mut tree = Self { elements: Vec::new() };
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
                    open.push(self.elements.len());
                    self.elements.push(XmlElement {
                        name: name.to_owned(),
                        prefix: prefix.to_owned(),
                        text: String::new(),
                        currency_attribute: xml.attribute("Ccy").unwrap_or_default().to_owned(),
                        descendants_end_index: usize::MAX,
                    });
                }
                XmlToken::EndTag => {
                    let Some(index) = open.pop() else { continue };
                    if index + 1 == self.elements.len() {
                        xml.text().clone_into(&mut self.elements[index].text);
                    }
                    self.elements[index].descendants_end_index = self.elements.len();
                }
                XmlToken::EndOfDocument => return Ok(()),
            }
        }
    }

    /// Returns the outermost elements whose names satisfy the predicate, in document order.
    pub(super) fn outermost_matching_elements(&self, is_wanted: fn(&str) -> bool) -> Vec<ElementRef<'_>> {
        let (mut found, mut index) = (Vec::new(), 0);
        while let Some(element) = self.elements.get(index) {
            if is_wanted(&element.name) {
                found.push(ElementRef { tree: self, index });
                index = element.descendants_end_index;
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
        &self.element().name
    }

    /// Returns the text of an element without children.
    pub(super) fn text_content(self) -> &'a str {
        &self.element().text
    }

    /// Returns the `Ccy` attribute.
    pub(super) fn currency_attribute(self) -> &'a str {
        &self.element().currency_attribute
    }

    /// Returns the children with the given name.
    pub(super) fn children_named(self, name: &'a str) -> impl Iterator<Item = ElementRef<'a>> {
        let tree = self.tree;
        let end = tree.elements.len().min(self.element().descendants_end_index);
        let at = move |index: usize| (index < end).then_some(ElementRef { tree, index });
        std::iter::successors(at(self.index + 1), move |child| at(child.element().descendants_end_index))
            .filter(move |child| child.name() == name)
    }

    /// Returns the elements inside this one, in document order.
    pub(super) fn descendants(self) -> impl Iterator<Item = ElementRef<'a>> {
        let all = (self.index + 1..self.tree.elements.len()).map(move |index| ElementRef { index, ..self });
        all.take_while(move |node| self.contains(*node))
    }

    pub(super) fn contains(self, other: Self) -> bool {
        (self.index..self.element().descendants_end_index).contains(&other.index)
    }

    /// Follows a path such as `PmtId/TxId`, taking the first match at each step.
    pub(super) fn find_by_path(self, path: &'a str) -> Option<ElementRef<'a>> {
        path.split('/').try_fold(self, |node, name| node.children_named(name).next())
    }

    /// Returns the element's namespace. `bytes` is the tree's input, whose start is read again.
    pub(super) fn resolve_namespace(self, bytes: &[u8]) -> Option<String> {
        let prefix = &self.element().prefix;
        let attribute = if prefix.is_empty() { "xmlns".to_owned() } else { format!("xmlns:{prefix}") };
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
