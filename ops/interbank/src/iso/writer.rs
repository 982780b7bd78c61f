//! Writes elements and checks each value against its schema type.

use super::error::WriteError;
use super::fields::ID_LENGTH_MAX;
use super::values::{self, AMOUNT_MINOR_UNITS_MAX, AccountNumber, Agent, CurrencyAmount};
use fen_payments::iso::writer::XmlWriter;
use jiff::Timestamp;
use jiff::civil::Date;

/// An XML document under construction. It keeps the first error, so callers check once at the end.
/// Writing to memory cannot fail.
pub(super) struct ElementWriter {
    xml: XmlWriter<Vec<u8>>,
    error: Option<WriteError>,
}

impl ElementWriter {
    pub(super) fn new() -> Self {
        Self { xml: XmlWriter::compact(), error: None }
    }

    /// Closes all open elements and returns the document.
    pub(super) fn finish(self) -> Result<Vec<u8>, WriteError> {
        self.error.map_or(Ok(self.xml.finish().unwrap_or_default()), Err)
    }

    pub(super) fn record_error_unless(
        &mut self,
        is_valid: bool,
        element: &'static str,
        problem: &'static str,
    ) {
        if !is_valid {
            self.error.get_or_insert(WriteError { element, problem });
        }
    }

    /// Opens the nested elements of a path such as `Id/Othr`. One [`ElementWriter::close`] closes them all.
    pub(super) fn open(&mut self, path: &'static str) {
        let _in_memory = self.xml.open(path);
    }

    /// Opens an element in the namespace of a message, such as `pacs.008.001.08`.
    pub(super) fn open_in_namespace(&mut self, name: &'static str, message_name: &str) {
        let _in_memory = self.xml.open_in_namespace(name, message_name);
    }

    pub(super) fn close(&mut self) {
        let _in_memory = self.xml.close();
    }

    pub(super) fn write_text(&mut self, path: &'static str, text: &str, length_max: usize) {
        self.record_error_unless(
            values::is_valid_xml_text(text, length_max),
            path,
            "is empty, too long or has a control character",
        );
        let _in_memory = self.xml.write_text_element(path, text);
    }

    pub(super) fn write_optional_text(&mut self, path: &'static str, text: Option<&str>, length_max: usize) {
        if let Some(text) = text {
            self.write_text(path, text, length_max);
        }
    }

    pub(super) fn write_id(&mut self, path: &'static str, id: &str) {
        self.write_text(path, id, ID_LENGTH_MAX);
    }

    pub(super) fn write_optional_id(&mut self, path: &'static str, id: Option<&str>) {
        self.write_optional_text(path, id, ID_LENGTH_MAX);
    }

    pub(super) fn write_validated_text(
        &mut self,
        path: &'static str,
        text: Option<&str>,
        is_valid: fn(&str) -> bool,
    ) {
        self.record_error_unless(text.is_none_or(is_valid), path, "has an invalid format");
        self.write_optional_text(path, text, usize::MAX);
    }

    /// Writes free text, shortened and without the characters that XML forbids.
    pub(super) fn write_free_text(&mut self, path: &'static str, text: Option<&str>, length_max: usize) {
        let characters = text.unwrap_or_default().chars().filter(|character| values::is_xml_char(*character));
        let text: String = characters.take(length_max).collect();
        if !text.is_empty() {
            self.write_text(path, &text, length_max);
        }
    }

    /// Writes an external code if it is short enough to be one, and otherwise a proprietary code.
    pub(super) fn write_code(&mut self, path: &'static str, code: Option<&str>, external_length_max: usize) {
        let Some(code) = code else { return };
        self.open(path);
        self.write_id(if code.chars().count() <= external_length_max { "Cd" } else { "Prtry" }, code);
        self.close();
    }

    pub(super) fn write_amount(&mut self, name: &'static str, money: &CurrencyAmount) {
        self.record_error_unless(values::is_currency_code(&money.currency), name, "has an invalid currency");
        self.record_error_unless(money.minor <= AMOUNT_MINOR_UNITS_MAX, name, "has more than 18 digits");
        let _in_memory = self.xml.write_decimal_amount(name, &money.to_decimal_string(), &money.currency);
    }

    pub(super) fn write_date(&mut self, path: &'static str, date: Option<Date>) {
        if let Some(date) = date {
            self.record_error_unless(date.year() > 0, path, "is before the year 1");
            self.write_text(path, &date.to_string(), ID_LENGTH_MAX);
        }
    }

    pub(super) fn write_timestamp(&mut self, path: &'static str, timestamp: Timestamp) {
        self.record_error_unless(timestamp >= Timestamp::UNIX_EPOCH, path, "is before 1970");
        self.write_text(path, &format!("{timestamp:.3}"), ID_LENGTH_MAX);
    }

    pub(super) fn write_agent(&mut self, path: &'static str, agent: &Agent) {
        self.open(path);
        self.open("FinInstnId");
        match agent {
            Agent::Bic(bic) => self.write_validated_text("BICFI", Some(bic), values::is_bic),
            Agent::ClearingSystemMember { system, id } => {
                self.open("ClrSysMmbId");
                self.write_optional_text("ClrSysId/Cd", system.as_deref(), 5);
                self.write_text("MmbId", id, ID_LENGTH_MAX);
                self.close();
            }
            Agent::Unknown => {}
        }
        self.close();
        self.close();
    }

    pub(super) fn write_account(&mut self, path: &'static str, account: Option<&AccountNumber>) {
        let Some(account) = account else { return };
        self.open(path);
        match account {
            AccountNumber::Iban(iban) => {
                self.write_validated_text("Id/IBAN", Some(iban), values::has_iban_form);
            }
            AccountNumber::Other(id) => self.write_text("Id/Othr/Id", id, 34),
        }
        self.close();
    }
}
