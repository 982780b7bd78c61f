//! Moves staged texts into the customer file.

use super::staged::RecordReader;
use super::{
    ItemTexts, LINES_PER_BUCKET, RemittanceStore, index_part, instruction_file, loan_index_key, upper_half,
};
use crate::ids::{FileIds, INITIATING_PARTY};
use crate::item::PayerTexts;
use crate::ledger::LedgerError;
use crate::plan::leg_post_id;
use crate::run::RunError;
use fen_customers::{
    CUSTOMERS_PER_REQUEST_MAX, CustomerFile, LINES_PER_PART, TextFile, TextPart, TextRequest, part_of_line,
};
use std::fmt::Write as _;
use std::io::Read;

/// The maximum [size](stored_bytes) of a request, and so of a part. Its ciphertext must fit into one log entry.
const REQUEST_BYTES: usize = 640 << 10;
/// The size to which lines are shortened if their part would exceed that.
const SHORTENED_LINE_BYTES: usize = 10_000;

/// Returns an upper bound of a text's size as JSON.
fn stored_bytes(text: &str) -> usize {
    text.len() + 5 * text.bytes().filter(|byte| matches!(byte, ..b' ' | b'"' | b'\\')).count()
}

fn shorten(mut line: &str) -> &str {
    while stored_bytes(line) > SHORTENED_LINE_BYTES {
        line = &line[..line.floor_char_boundary(line.len() * 15 / 16)];
    }
    line
}

/// Returns whether a key is one under which releases up to 0.4.0 stored the texts of standing instructions.
pub(crate) fn is_instruction_key(key: u128) -> bool {
    upper_half(key) == upper_half(FileIds::new(INITIATING_PARTY, "as they were given").key())
}

/// Stores parts in order, many in one request.
struct PartWriter<'a> {
    customers: &'a dyn CustomerFile,
    parts: Vec<(TextPart, String)>,
    bytes: usize,
}

impl<'a> PartWriter<'a> {
    fn new(customers: &'a dyn CustomerFile) -> Self {
        Self { customers, parts: Vec::new(), bytes: 0 }
    }

    fn push(&mut self, part: TextPart, text: String) -> Result<(), LedgerError> {
        let bytes = stored_bytes(&text);
        if self.bytes + bytes > REQUEST_BYTES || self.parts.len() == CUSTOMERS_PER_REQUEST_MAX {
            self.flush()?;
        }
        self.bytes += bytes;
        self.parts.push((part, text));
        Ok(())
    }

    fn flush(&mut self) -> Result<(), LedgerError> {
        if !self.parts.is_empty() {
            self.customers.change_texts(TextRequest::Store(std::mem::take(&mut self.parts)))?;
        }
        self.bytes = 0;
        Ok(())
    }
}

/// Stores the staged texts of standing instructions. One that has a text, or had it erased, is not changed.
pub(crate) fn store_instruction_texts(
    customers: &dyn CustomerFile,
    staged: impl Read,
) -> Result<(), RunError> {
    let (mut items, mut out) = (RecordReader::new(staged, FileIds::from_key(0)), PartWriter::new(customers));
    while let Some(item) = items.next_item()? {
        let mut line = String::new();
        item.texts.encode(&mut line);
        let info = &item.texts.info;
        let is_unnamed = ["", "NOTPROVIDED"].contains(&info.end_to_end_id.as_str());
        let name = if is_unnamed { &info.instruction_id } else { &info.end_to_end_id };
        out.push((instruction_file(name), 0), line)?;
    }
    Ok(out.flush()?)
}

/// A payment file whose texts are staged.
#[derive(Clone, Copy, Debug)]
pub struct StagedTexts {
    /// The file's key.
    pub key: u128,
    /// Whether it disburses or repays loans.
    pub has_loans: bool,
    /// Whether it may be executed as reservations.
    pub is_held: bool,
    /// Whether standing instructions generated it. Its items then get their texts.
    pub is_of_instructions: bool,
}

impl StagedTexts {
    /// Stores the texts, unless they are stored or were erased.
    ///
    /// # Errors
    /// Returns an error if they cannot be read or a request fails. A retry resumes.
    pub fn store(&self, customers: &dyn CustomerFile, staged: impl Read) -> Result<(), RunError> {
        if is_instruction_key(self.key) {
            return store_instruction_texts(customers, staged);
        }
        let file = TextFile::new(self.key);
        if customers.read_parts(&[(file, 0)]).map_err(LedgerError::from)?[0].is_some() {
            return Ok(());
        }
        let (mut items, mut out) =
            (RecordReader::new(staged, FileIds::from_key(self.key)), PartWriter::new(customers));
        let (mut lines, mut line_count, mut index) = (Vec::new(), 0, Vec::new());
        while let Some(item) = items.next_item()? {
            let (id, position) = (item.texts.id, item.position);
            let keys = [
                Some(id),
                self.is_held.then(|| leg_post_id(id)),
                (item.first_id != id).then_some(item.first_id),
                (item.loan != 0).then(|| loan_index_key(self.key, item.loan)),
            ];
            index.extend(keys.into_iter().flatten().map(|key| (upper_half(key), position)));
            // The lines of erased items stay empty.
            for texts in (line_count..position).map(|_| None).chain([Some(item.texts)]) {
                lines.push(texts);
                line_count += 1;
                if line_count % LINES_PER_PART == 0 {
                    out.push(
                        (file, part_of_line(line_count - 1)),
                        self.encode_lines(customers, &mut lines)?,
                    )?;
                }
            }
        }
        if !lines.is_empty() {
            out.push((file, part_of_line(line_count - 1)), self.encode_lines(customers, &mut lines)?)?;
        }
        index.sort_unstable_by_key(|(key, line)| (index_part(*key, line_count), *line));
        let mut entries = index.into_iter().peekable();
        for part in (0..line_count.div_ceil(LINES_PER_BUCKET)).map(|bucket| index_part(bucket, line_count)) {
            let mut bucket = String::new();
            while let Some((key, line)) = entries.next_if(|(key, _)| index_part(*key, line_count) == part) {
                write!(bucket, "{key:016x}{line} ").expect("writing to a string cannot fail");
            }
            out.push((file, part), bucket)?;
        }
        if self.has_loans {
            self.list_as_loan_file(customers).map_err(LedgerError::from)?;
        }
        out.push((file, 0), line_count.to_string())?;
        Ok(out.flush()?)
    }

    /// Turns the lines into a part.
    fn encode_lines(
        &self,
        customers: &dyn CustomerFile,
        lines: &mut Vec<Option<ItemTexts>>,
    ) -> Result<String, LedgerError> {
        if self.is_of_instructions {
            let mut items: Vec<_> = lines.iter_mut().flatten().map(|texts| &mut texts.info).collect();
            items.retain(|info| info.payer_texts == PayerTexts::default());
            let mut store = RemittanceStore::new(Some(customers));
            let found =
                store.remittances_of_instructions(items.iter().map(|info| info.end_to_end_id.as_str()));
            store.check()?;
            for (info, found) in items.into_iter().zip(found) {
                info.payer_texts = found.unwrap_or_default().payer_texts;
            }
        }
        let mut part = String::new();
        for line in lines.drain(..) {
            if let Some(texts) = line {
                texts.encode(&mut part);
            }
            part.push('\n');
        }
        if stored_bytes(&part) > REQUEST_BYTES {
            part = part.split_terminator('\n').flat_map(|line| [shorten(line), "\n"]).collect();
        }
        Ok(part)
    }

    /// Appends the file to [`TextFile::LOAN_FILES`]. Another file may take the next part first.
    fn list_as_loan_file(&self, customers: &dyn CustomerFile) -> Result<(), fen_connection::ConnectionError> {
        let mut attempted = None;
        loop {
            let mut store = RemittanceStore::new(Some(customers));
            let listed = store.files_with_loans();
            store.check()?;
            // A list that has not grown takes no further attempt.
            if listed.contains(&self.key) || attempted.replace(listed.len()) == Some(listed.len()) {
                return Ok(());
            }
            let part = (TextFile::LOAN_FILES, listed.len() as u64);
            customers.change_texts(TextRequest::Store(vec![(part, self.key.to_string())]))?;
        }
    }
}
