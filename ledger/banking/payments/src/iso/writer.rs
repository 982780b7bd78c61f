//! The XML writer of all ISO 20022 messages. It escapes all text, closes every element and never emits a character
//! that is invalid in XML.
//!
//! A path such as `Tp/CdOrPrtry/Cd` names nested elements. The only errors are those of the output.

use super::xml::is_xml_char;
use crate::values::{currency_code, format_money};
use std::io::{self, Write};

const DECLARATION: &[u8] = b"<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// An XML element writer.
#[derive(Debug)]
pub struct XmlWriter<W> {
    out: W,
    open_paths: Vec<&'static str>,
    depth: usize,
    /// Whether the document is a single line, instead of an indented line for each element.
    is_compact: bool,
}

impl XmlWriter<Vec<u8>> {
    /// Starts a document in memory, without white space between its elements.
    pub fn compact() -> Self {
        Self { out: DECLARATION.to_vec(), open_paths: Vec::new(), depth: 0, is_compact: true }
    }
}

impl<W: Write> XmlWriter<W> {
    /// Starts an indented message by opening its root element and its body.
    pub fn start_message(mut out: W, name: &str, body: &'static str) -> io::Result<Self> {
        out.write_all(DECLARATION)?;
        let mut writer = Self { out, open_paths: Vec::new(), depth: 0, is_compact: false };
        writer.open_in_namespace("Document", name)?;
        writer.open(body)?;
        Ok(writer)
    }

    /// Opens an element in the namespace of a message, such as `pacs.008.001.08`.
    pub fn open_in_namespace(&mut self, name: &'static str, message_name: &str) -> io::Result<()> {
        self.write_line(&["<", name, " xmlns=\"urn:iso:std:iso:20022:tech:xsd:", message_name, "\">"])?;
        self.depth += 1;
        self.open_paths.push(name);
        Ok(())
    }

    /// Opens the elements of a path. One [`XmlWriter::close`] closes them all.
    pub fn open(&mut self, path: &'static str) -> io::Result<()> {
        for name in path.split('/') {
            self.write_line(&["<", name, ">"])?;
            self.depth += 1;
        }
        self.open_paths.push(path);
        Ok(())
    }

    /// Closes the most recently opened path.
    pub fn close(&mut self) -> io::Result<()> {
        for name in self.open_paths.pop().into_iter().flat_map(|path| path.rsplit('/')) {
            self.depth -= 1;
            self.write_line(&["</", name, ">"])?;
        }
        Ok(())
    }

    /// Writes text in the last element of a path. Characters that are invalid in XML become full stops.
    pub fn write_text_element(&mut self, path: &'static str, text: &str) -> io::Result<()> {
        if let Some((ancestors, name)) = path.rsplit_once('/') {
            self.open(ancestors)?;
            self.write_text_element(name, text)?;
            return self.close();
        }
        let mut escaped = String::with_capacity(text.len());
        for character in text.chars() {
            match character {
                '&' => escaped.push_str("&amp;"),
                '<' => escaped.push_str("&lt;"),
                '>' => escaped.push_str("&gt;"),
                // A parser turns a literal carriage return into a line feed. Another bank must get the exact text.
                '\r' if self.is_compact => escaped.push_str("&#13;"),
                _ => escaped.push(if is_xml_char(character) { character } else { '.' }),
            }
        }
        self.write_line(&["<", path, ">", &escaped, "</", path, ">"])
    }

    /// Writes an element with text content, unless the text is empty.
    pub fn optional_text(&mut self, path: &'static str, text: &str) -> io::Result<()> {
        if text.is_empty() { Ok(()) } else { self.write_text_element(path, text) }
    }

    /// Writes an amount in minor units with the currency of its ledger.
    pub fn write_amount_element(&mut self, name: &str, minor: u128, ledger: u32) -> io::Result<()> {
        self.write_decimal_amount(name, &format_money(minor, ledger), currency_code(ledger))
    }

    /// Writes a decimal amount with its currency code. Neither is escaped.
    pub fn write_decimal_amount(&mut self, name: &str, amount: &str, currency: &str) -> io::Result<()> {
        self.write_line(&["<", name, " Ccy=\"", currency, "\">", amount, "</", name, ">"])
    }

    /// Closes all open elements and returns the output.
    pub fn finish(mut self) -> io::Result<W> {
        while !self.open_paths.is_empty() {
            self.close()?;
        }
        if self.is_compact {
            self.out.write_all(b"\n")?;
        }
        self.out.flush()?;
        Ok(self.out)
    }

    fn write_line(&mut self, parts: &[&str]) -> io::Result<()> {
        const INDENT: &str = "                                ";
        let (indent, end) =
            if self.is_compact { ("", "") } else { (&INDENT[..self.depth.min(INDENT.len())], "\n") };
        [indent].iter().chain(parts).chain(&[end]).try_for_each(|part| self.out.write_all(part.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write_sample(mut writer: XmlWriter<Vec<u8>>) -> String {
        writer.open("A/B").unwrap();
        writer.write_text_element("C/D", "<&>\r\u{1}ä").unwrap();
        writer.close().unwrap();
        writer.write_amount_element("Amt", 150, 978).unwrap();
        let bytes = writer.finish().unwrap();
        String::from_utf8(bytes.strip_prefix(DECLARATION).unwrap().to_vec()).unwrap()
    }

    #[test]
    fn layouts_have_stable_bytes() {
        assert_eq!(
            write_sample(XmlWriter::compact()),
            "<A><B><C><D>&lt;&amp;&gt;&#13;.ä</D></C></B></A><Amt Ccy=\"EUR\">1.50</Amt>\n"
        );
        assert_eq!(
            write_sample(XmlWriter::start_message(Vec::new(), "camt.053.001.08", "Body").unwrap()),
            "<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:camt.053.001.08\">\n <Body>\n  <A>\n   <B>\n    <C>\n     \
             <D>&lt;&amp;&gt;\r.ä</D>\n    </C>\n   </B>\n  </A>\n  <Amt Ccy=\"EUR\">1.50</Amt>\n </Body>\n</Document>\n"
        );
    }
}
