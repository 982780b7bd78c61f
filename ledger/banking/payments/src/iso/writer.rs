//! XML writer that escapes all text, closes every element and never emits a character that is invalid in XML.

use super::xml::is_xml_char;
use std::io::{self, Write};

/// An XML element writer.
#[derive(Debug)]
pub struct XmlWriter<W> {
    out: W,
    open_elements: Vec<&'static str>,
}

impl<W: Write> XmlWriter<W> {
    /// Starts a message by writing its root element and namespace.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn start_message(mut out: W, name: &str, body: &'static str) -> io::Result<Self> {
        write!(
            out,
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:{name}\">\n"
        )?;
        let mut writer = Self { out, open_elements: Vec::new() };
        writer.open(body)?;
        Ok(writer)
    }

    /// Opens an element.
    ///
    /// # Errors
    /// Same as [`XmlWriter::start_message`].
    pub fn open(&mut self, name: &'static str) -> io::Result<()> {
        self.write_indent()?;
        self.open_elements.push(name);
        writeln!(self.out, "<{name}>")
    }

    /// Closes the most recently opened element.
    ///
    /// # Errors
    /// Same as [`XmlWriter::start_message`].
    pub fn close(&mut self) -> io::Result<()> {
        let name = self.open_elements.pop().unwrap_or_default();
        self.write_indent()?;
        writeln!(self.out, "</{name}>")
    }

    /// Writes an element with text content.
    ///
    /// # Errors
    /// Same as [`XmlWriter::start_message`].
    pub fn write_text_element(&mut self, name: &str, text: &str) -> io::Result<()> {
        self.write_indent()?;
        write!(self.out, "<{name}>")?;
        write_escaped(&mut self.out, text)?;
        writeln!(self.out, "</{name}>")
    }

    /// Writes an element with text content, unless the text is empty.
    ///
    /// # Errors
    /// Same as [`XmlWriter::start_message`].
    pub fn optional_text(&mut self, name: &str, text: &str) -> io::Result<()> {
        if text.is_empty() { Ok(()) } else { self.write_text_element(name, text) }
    }

    /// Writes an amount with its currency.
    ///
    /// # Errors
    /// Same as [`XmlWriter::start_message`].
    pub fn write_amount_element(&mut self, name: &str, minor: u128, ledger: u32) -> io::Result<()> {
        self.write_indent()?;
        let (code, money) =
            (crate::values::currency_code(ledger), crate::values::format_money(minor, ledger));
        writeln!(self.out, "<{name} Ccy=\"{code}\">{money}</{name}>")
    }

    /// Writes an amount that is not valid for its currency, preserving its decimal places.
    ///
    /// # Errors
    /// Same as [`XmlWriter::start_message`].
    pub fn write_unrounded_amount(
        &mut self,
        name: &str,
        sum: crate::item::ControlSum,
        ledger: u32,
    ) -> io::Result<()> {
        self.write_indent()?;
        writeln!(self.out, "<{name} Ccy=\"{}\">{sum}</{name}>", crate::values::currency_code(ledger))
    }

    /// Writes text inside nested elements, such as `Tp/CdOrPrtry/Cd`.
    ///
    /// # Errors
    /// Same as [`XmlWriter::start_message`].
    pub fn write_nested_text(&mut self, path: &[&'static str], text: &str) -> io::Result<()> {
        let Some((last, ancestors)) = path.split_last() else { return Ok(()) };
        for name in ancestors {
            self.open(name)?;
        }
        self.write_text_element(last, text)?;
        for _ in ancestors {
            self.close()?;
        }
        Ok(())
    }

    /// Closes all open elements and the root.
    ///
    /// # Errors
    /// Same as [`XmlWriter::start_message`].
    pub fn finish(mut self) -> io::Result<W> {
        while !self.open_elements.is_empty() {
            self.close()?;
        }
        writeln!(self.out, "</Document>")?;
        self.out.flush()?;
        Ok(self.out)
    }

    fn write_indent(&mut self) -> io::Result<()> {
        const INDENT_SPACES: &str = "                                ";
        let width = (self.open_elements.len() + 1).min(INDENT_SPACES.len());
        self.out.write_all(&INDENT_SPACES.as_bytes()[..width])
    }
}

/// Writes text with XML's special characters escaped. Characters that are invalid in XML are replaced with a
/// full stop.
///
/// # Errors
/// Returns an error if writing to `out` fails.
pub fn write_escaped(out: &mut impl Write, text: &str) -> io::Result<()> {
    let mut rest = text;
    while let Some(index) =
        rest.find(|character: char| matches!(character, '&' | '<' | '>') || !is_xml_char(character))
    {
        let (plain, from) = rest.split_at(index);
        out.write_all(plain.as_bytes())?;
        let mut characters = from.chars();
        let replacement: &[u8] = match characters.next() {
            Some('&') => b"&amp;",
            Some('<') => b"&lt;",
            Some('>') => b"&gt;",
            Some(_) | None => b".",
        };
        out.write_all(replacement)?;
        rest = characters.as_str();
    }
    out.write_all(rest.as_bytes())
}
