//! Writes elements and checks each value against its schema type.

use super::error::WriteError;
use super::reason::Reason;
use super::values::{self, AccountNumber, Agent, CurrencyAmount, MINOR_MAX};
use jiff::Timestamp;
use jiff::civil::Date;

/// The maximum length of an identifier.
pub(super) const ID: usize = 35;

/// An XML document under construction. It keeps the first error, so callers check once at the end.
pub(super) struct ElementWriter {
    out: String,
    open: Vec<&'static str>,
    error: Option<WriteError>,
}

impl ElementWriter {
    pub(super) fn new() -> Self {
        let mut out = String::with_capacity(2048);
        out.push_str("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
        Self { out, open: Vec::new(), error: None }
    }

    /// Closes all open elements and returns the document.
    pub(super) fn finish(mut self) -> Result<Vec<u8>, WriteError> {
        while !self.open.is_empty() {
            self.close();
        }
        self.out.push('\n');
        self.error.map_or(Ok(self.out.into_bytes()), Err)
    }

    pub(super) fn check(&mut self, is_valid: bool, element: &'static str, problem: &'static str) {
        if !is_valid {
            self.error.get_or_insert(WriteError { element, problem });
        }
    }

    /// Opens the nested elements of a path such as `Id/Othr`. One [`ElementWriter::close`] closes them all.
    pub(super) fn open(&mut self, path: &'static str) {
        for name in path.split('/') {
            self.out.extend(["<", name, ">"]);
        }
        self.open.push(path);
    }

    /// Opens an element in the namespace of a message, such as `pacs.008.001.08`.
    pub(super) fn open_in(&mut self, name: &'static str, message_name: &str) {
        self.out.extend(["<", name, " xmlns=\"urn:iso:std:iso:20022:tech:xsd:", message_name, "\">"]);
        self.open.push(name);
    }

    pub(super) fn close(&mut self) {
        for name in self.open.pop().into_iter().flat_map(|path| path.rsplit('/')) {
            self.out.extend(["</", name, ">"]);
        }
    }

    pub(super) fn text(&mut self, path: &'static str, text: &str, length_max: usize) {
        self.check(values::is_text(text, length_max), path, "is empty, too long or has a control character");
        self.open(path);
        for character in text.chars() {
            match character {
                '&' => self.out.push_str("&amp;"),
                '<' => self.out.push_str("&lt;"),
                '>' => self.out.push_str("&gt;"),
                // A parser would turn a literal carriage return into a line feed.
                '\r' => self.out.push_str("&#13;"),
                _ => self.out.push(character),
            }
        }
        self.close();
    }

    pub(super) fn optional(&mut self, path: &'static str, text: Option<&str>, length_max: usize) {
        if let Some(text) = text {
            self.text(path, text, length_max);
        }
    }

    pub(super) fn matching(&mut self, path: &'static str, text: Option<&str>, is_valid: fn(&str) -> bool) {
        self.check(text.is_none_or(is_valid), path, "has an invalid format");
        self.optional(path, text, usize::MAX);
    }

    /// Writes free text, shortened and without the characters that XML forbids.
    pub(super) fn explanation(&mut self, path: &'static str, text: Option<&str>, length_max: usize) {
        let characters = text.unwrap_or_default().chars().filter(|character| values::is_xml_char(*character));
        let text: String = characters.take(length_max).collect();
        if !text.is_empty() {
            self.text(path, &text, length_max);
        }
    }

    /// Writes an external code if it is short enough to be one, and otherwise a proprietary code.
    pub(super) fn code(&mut self, path: &'static str, code: &str, external_length_max: usize) {
        self.open(path);
        self.text(if code.chars().count() <= external_length_max { "Cd" } else { "Prtry" }, code, ID);
        self.close();
    }

    pub(super) fn money(&mut self, name: &'static str, money: &CurrencyAmount) {
        self.check(values::is_currency(&money.currency), name, "has an invalid currency");
        self.check(money.minor <= MINOR_MAX, name, "has more than 18 digits");
        self.out.extend(["<", name, " Ccy=\"", &money.currency, "\">", &money.decimal(), "</", name, ">"]);
    }

    pub(super) fn date(&mut self, path: &'static str, date: Option<Date>) {
        if let Some(date) = date {
            self.check(date.year() > 0, path, "is before the year 1");
            self.text(path, &date.to_string(), ID);
        }
    }

    pub(super) fn timestamp(&mut self, path: &'static str, timestamp: Timestamp) {
        self.check(timestamp >= Timestamp::UNIX_EPOCH, path, "is before 1970");
        self.text(path, &format!("{timestamp:.3}"), ID);
    }

    pub(super) fn agent(&mut self, path: &'static str, agent: &Agent) {
        self.open(path);
        self.open("FinInstnId");
        match agent {
            Agent::Bic(bic) => self.matching("BICFI", Some(bic), values::is_bic),
            Agent::Member { system, id } => {
                self.open("ClrSysMmbId");
                self.optional("ClrSysId/Cd", system.as_deref(), 5);
                self.text("MmbId", id, ID);
                self.close();
            }
            Agent::Unknown => {}
        }
        self.close();
        self.close();
    }

    pub(super) fn known_agent(&mut self, path: &'static str, agent: &Agent) {
        if *agent != Agent::Unknown {
            self.agent(path, agent);
        }
    }

    pub(super) fn account(&mut self, path: &'static str, account: Option<&AccountNumber>) {
        let Some(account) = account else { return };
        self.open(path);
        match account {
            AccountNumber::Iban(iban) => self.matching("Id/IBAN", Some(iban), values::has_iban_form),
            AccountNumber::Other(id) => self.text("Id/Othr/Id", id, 34),
        }
        self.close();
    }

    pub(super) fn reason(&mut self, path: &'static str, reason: Option<&Reason>) {
        let Some(reason) = reason else { return };
        self.open(path);
        self.code("Rsn", &reason.code, 4);
        self.explanation("AddtlInf", reason.text.as_deref(), 105);
        self.close();
    }
}
