//! Reads the XML lists of the UN and of OFAC.

use super::{ListEntry, ListError, ListFormat};
use quick_xml::Reader;
use quick_xml::events::Event;

/// The parts of a name or an alias that have been read so far.
#[derive(Default)]
struct NameParts {
    words: Vec<String>,
    note: String,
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
            ("INDIVIDUAL" | "ENTITY", "NAME_ORIGINAL_SCRIPT") => {
                self.current_entry.add_annotated_name(text, false);
            }
            ("INDIVIDUAL" | "ENTITY", "DATAID") if self.current_entry.id.is_empty() => {
                text.clone_into(&mut self.current_entry.id);
            }
            ("INDIVIDUAL" | "ENTITY", "REFERENCE_NUMBER") | ("sdnEntry", "uid") if !text.is_empty() => {
                text.clone_into(&mut self.current_entry.id);
            }
            ("INDIVIDUAL_ALIAS" | "ENTITY_ALIAS", "ALIAS_NAME") | ("aka", "lastName") => {
                self.alias.words.push(text.to_owned());
            }
            ("INDIVIDUAL_ALIAS" | "ENTITY_ALIAS", "NOTE") => text.clone_into(&mut self.alias.note),
            ("aka", "firstName") => self.alias.words.insert(0, text.to_owned()),
            ("INDIVIDUAL_ALIAS" | "ENTITY_ALIAS", "QUALITY") | ("aka", "category") => {
                self.alias.is_weak_alias =
                    text.eq_ignore_ascii_case("low") || text.eq_ignore_ascii_case("weak");
            }
            (_, "INDIVIDUAL_ALIAS" | "ENTITY_ALIAS" | "aka") => {
                let alias = std::mem::take(&mut self.alias);
                self.current_entry.add_annotated_name(&alias.words.join(" "), alias.is_weak_alias);
                self.current_entry.add_original_script(&alias.note, alias.is_weak_alias);
            }
            (_, "INDIVIDUAL" | "ENTITY" | "sdnEntry") => {
                let mut entry =
                    ListEntry { id: std::mem::take(&mut self.current_entry.id), names: Vec::new() };
                entry.add_annotated_name(&std::mem::take(&mut self.name).words.join(" "), false);
                entry.names.append(&mut self.current_entry.names);
                self.entries.push(entry);
            }
            ("publshInformation", "Record_Count") => self.declared_count = Some(text.to_owned()),
            _ => {}
        }
    }
}

fn root_format(element: &str) -> Result<ListFormat, ListError> {
    match element {
        "CONSOLIDATED_LIST" => Ok(ListFormat::UnXml),
        "sdnList" => Ok(ListFormat::OfacXml),
        _ => Err(ListError::UnknownRoot(element.to_owned())),
    }
}

pub(super) fn parse(file: &str) -> Result<(ListFormat, Vec<ListEntry>), ListError> {
    let (mut xml, mut reader) = (Reader::from_str(file), ListReader::default());
    xml.config_mut().expand_empty_elements = true;
    let (mut open, mut format, mut text) = (Vec::<String>::new(), None, String::new());
    loop {
        let event = xml.read_event();
        match event.map_err(|source| ListError::Xml { offset: xml.error_position(), source })? {
            Event::Start(tag) => {
                let element = tag.local_name().into_inner().to_owned();
                if open.is_empty() && format.replace(root_format(&element)?).is_some() {
                    return Err(ListError::ContentOutsideRoot);
                }
                open.push(element);
                text.clear();
            }
            Event::End(_) => {
                let element = open.pop().unwrap_or_default();
                reader.close(open.last().map_or("", String::as_str), &element, text.trim());
                text.clear();
            }
            Event::Text(part) => text += &part.xml10_content(),
            Event::CData(part) => text += &part.xml10_content(),
            Event::GeneralRef(name) => {
                let reference = format!("&{};", name.into_inner());
                text += &quick_xml::escape::unescape(&reference).map_err(|error| ListError::Xml {
                    offset: xml.buffer_position(),
                    source: error.into(),
                })?;
            }
            Event::DocType(_) => return Err(ListError::ContentOutsideRoot),
            Event::Decl(_) | Event::Comment(_) | Event::PI(_) | Event::Empty(_) => {}
            Event::Eof => break,
        }
    }
    if !text.trim().is_empty() && open.is_empty() {
        return Err(ListError::ContentOutsideRoot);
    }
    if let Some(element) = open.pop() {
        return Err(ListError::UnclosedElement(element));
    }
    let found = reader.entries.len();
    if let Some(declared) = reader.declared_count.filter(|declared| declared.parse() != Ok(found)) {
        return Err(ListError::EntryCountMismatch { declared, found });
    }
    Ok((format.ok_or(ListError::Empty)?, reader.entries))
}
