//! Reads the XML lists of the UN and of OFAC.

use super::{ListEntry, ListError, ListFormat};
use fen_payments::iso::xml::{XmlReader, XmlToken};

/// The parts of a name or an alias that have been read so far.
#[derive(Default)]
struct NameParts {
    words: Vec<String>,
    is_weak_alias: bool,
}

#[derive(Default)]
struct ListReader {
    entries: Vec<ListEntry>,
    current_entry: ListEntry,
    name: NameParts,
    alias: NameParts,
    declared_count: Option<String>,
}

impl ListReader {
    /// Handles the end tag of an XML element.
    fn close(&mut self, parent: &str, element: &str, text: &str) {
        match (parent, element) {
            ("INDIVIDUAL" | "ENTITY", "FIRST_NAME" | "SECOND_NAME" | "THIRD_NAME" | "FOURTH_NAME")
            | ("sdnEntry", "lastName") => self.name.words.push(text.to_owned()),
            ("sdnEntry", "firstName") => self.name.words.insert(0, text.to_owned()),
            ("INDIVIDUAL" | "ENTITY", "NAME_ORIGINAL_SCRIPT") => self.current_entry.add_name(text, false),
            ("INDIVIDUAL" | "ENTITY", "DATAID") if self.current_entry.id.is_empty() => {
                text.clone_into(&mut self.current_entry.id);
            }
            ("INDIVIDUAL" | "ENTITY", "REFERENCE_NUMBER") | ("sdnEntry", "uid") if !text.is_empty() => {
                text.clone_into(&mut self.current_entry.id);
            }
            ("INDIVIDUAL_ALIAS" | "ENTITY_ALIAS", "ALIAS_NAME") | ("aka", "lastName") => {
                self.alias.words.push(text.to_owned());
            }
            ("aka", "firstName") => self.alias.words.insert(0, text.to_owned()),
            ("INDIVIDUAL_ALIAS" | "ENTITY_ALIAS", "QUALITY") | ("aka", "category") => {
                self.alias.is_weak_alias =
                    text.eq_ignore_ascii_case("low") || text.eq_ignore_ascii_case("weak");
            }
            (_, "INDIVIDUAL_ALIAS" | "ENTITY_ALIAS" | "aka") => {
                let alias = std::mem::take(&mut self.alias);
                // The UN puts several spellings into one element.
                for text in alias.words.join(" ").split(';') {
                    self.current_entry.add_name(text, alias.is_weak_alias);
                }
            }
            (_, "INDIVIDUAL" | "ENTITY" | "sdnEntry") => {
                let mut entry =
                    ListEntry { id: std::mem::take(&mut self.current_entry.id), names: Vec::new() };
                entry.add_name(&std::mem::take(&mut self.name).words.join(" "), false);
                entry.names.append(&mut self.current_entry.names);
                self.entries.push(entry);
            }
            ("publshInformation", "Record_Count") => self.declared_count = Some(text.to_owned()),
            _ => {}
        }
    }
}

pub(super) fn parse(file: &[u8]) -> Result<(ListFormat, Vec<ListEntry>), ListError> {
    let (mut xml, mut reader) = (XmlReader::new(file), ListReader::default());
    let (mut open, mut format) = (Vec::<String>::new(), None);
    loop {
        match xml
            .next()
            .map_err(|error| ListError::Malformed(format!("{}: {}", error.location, error.message)))?
        {
            XmlToken::StartTag => {
                let element = xml.name().rsplit(':').next().unwrap_or_default();
                format = match (format, element) {
                    (Some(format), _) => Some(format),
                    (None, "CONSOLIDATED_LIST") => Some(ListFormat::UnXml),
                    (None, "sdnList") => Some(ListFormat::OfacXml),
                    (None, root) => {
                        return Err(ListError::UnknownFormat(format!("the root element is <{root}>")));
                    }
                };
                open.push(element.to_owned());
            }
            XmlToken::EndTag => {
                let element = open.pop().unwrap_or_default();
                reader.close(open.last().map_or("", String::as_str), &element, xml.text().trim());
            }
            XmlToken::EndOfDocument => break,
        }
    }
    if let Some(element) = open.last() {
        return Err(ListError::Malformed(format!("the file ends inside <{element}>")));
    }
    let found = reader.entries.len();
    if let Some(declared) = reader.declared_count.filter(|declared| declared.parse() != Ok(found)) {
        return Err(ListError::EntryCountMismatch { declared, found });
    }
    Ok((format.ok_or(ListError::Empty)?, reader.entries))
}
