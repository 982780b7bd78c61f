//! A line reader that tracks line numbers.

use crate::error::FileError;
use std::collections::HashMap;
use std::str::Lines as Texts;

/// A line without its line ending.
#[derive(Clone, Copy, Debug)]
pub(super) struct NumberedLine<'t> {
    /// The 1-based line number.
    pub(super) number: usize,
    pub(super) text: &'t str,
}

/// A peekable sequence of lines.
pub(super) struct NumberedLines<'t> {
    remaining_lines: Texts<'t>,
    number: usize,
    next: Option<NumberedLine<'t>>,
}

impl<'t> NumberedLines<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        let mut lines = Self { remaining_lines: text.lines(), number: 0, next: None };
        lines.advance();
        lines
    }

    fn advance(&mut self) {
        self.number += 1;
        self.next = self
            .remaining_lines
            .next()
            .map(|text| NumberedLine { number: self.number, text: text.trim_end() });
    }

    /// Returns the next line without consuming it.
    pub(super) fn peek(&self) -> Option<NumberedLine<'t>> {
        self.next
    }

    /// Consumes and returns the next line.
    pub(super) fn next(&mut self) -> Option<NumberedLine<'t>> {
        let line = self.next;
        self.advance();
        line
    }

    pub(super) fn skip_empty(&mut self) {
        while self.next.is_some_and(|line| line.text.is_empty()) {
            self.advance();
        }
    }

    /// Reads `name=value` fields up to an empty line or the next tree.
    pub(super) fn read_fields(&mut self) -> NamedFields<'t> {
        let first_line_number = self.number;
        let mut fields = HashMap::new();
        while let Some(line) =
            self.next.filter(|line| !line.text.is_empty() && !line.text.starts_with("Tree="))
        {
            let (name, value) = line.text.split_once('=').unwrap_or((line.text, ""));
            fields.insert(name, NumberedLine { number: line.number, text: value });
            self.advance();
        }
        NamedFields { first_line_number, fields }
    }
}

/// The named fields of the header or of a tree.
pub(super) struct NamedFields<'t> {
    first_line_number: usize,
    fields: HashMap<&'t str, NumberedLine<'t>>,
}

impl<'t> NamedFields<'t> {
    pub(super) fn get(&self, name: &str) -> Option<NumberedLine<'t>> {
        self.fields.get(name).copied()
    }

    /// Returns a required field.
    pub(super) fn required(&self, name: &str) -> Result<NumberedLine<'t>, FileError> {
        self.get(name).ok_or_else(|| {
            FileError::at_line(
                self.first_line_number,
                name,
                "is missing; the file is truncated or is not a model saved by LightGBM",
            )
        })
    }

    /// Parses a required integer field.
    pub(super) fn parse_integer(&self, name: &str) -> Result<usize, FileError> {
        let line = self.required(name)?;
        line.text.parse().map_err(|_| invalid_number(line, name, line.text))
    }

    /// Parses a list of `count` numbers with `read`. A different length indicates truncation.
    pub(super) fn parse_list<T>(
        &self,
        name: &str,
        count: usize,
        read: impl Fn(&str) -> Option<T>,
    ) -> Result<Vec<T>, FileError> {
        let line = self.required(name)?;
        let items: Result<Vec<T>, FileError> = line
            .text
            .split_whitespace()
            .map(|item| read(item).ok_or_else(|| invalid_number(line, name, item)))
            .collect();
        let items = items?;
        if items.len() != count {
            let message =
                format!("has {} values, not {count}; the file is truncated or modified", items.len());
            return Err(FileError::at_line(line.number, name, message));
        }
        Ok(items)
    }
}

fn invalid_number(line: NumberedLine, name: &str, text: &str) -> FileError {
    FileError::at_line(
        line.number,
        name,
        format!("'{}' is not a valid number for this field", super::excerpt(text)),
    )
}
