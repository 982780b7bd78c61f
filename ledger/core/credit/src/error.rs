//! Errors in model and policy files, with the line, the field and a remedy.

use core::fmt;

/// The reason why a model or policy file is rejected.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileError {
    /// The 1-based line, or `None` if the error concerns the entire file.
    pub line: Option<usize>,
    /// The field's name in the file. May be empty.
    pub field: String,
    /// The error message, with a remedy if one is known.
    pub message: String,
}

impl FileError {
    /// Creates an error about the entire file.
    pub(crate) fn for_whole_file(message: impl Into<String>) -> Self {
        Self { line: None, field: String::new(), message: message.into() }
    }

    /// Creates an error about a field.
    pub(crate) fn in_field(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { line: None, field: field.into(), message: message.into() }
    }

    /// Creates an error about a field on a given line.
    pub(crate) fn at_line(line: usize, field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { line: Some(line), field: field.into(), message: message.into() }
    }

    /// Converts a TOML parse error.
    pub(crate) fn from_toml_error(text: &str, error: &toml::de::Error) -> Self {
        let line =
            error.span().and_then(|span| text.get(..span.start)).map(|before| before.split('\n').count());
        Self { line, field: String::new(), message: error.message().trim_end().to_owned() }
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "line {line}: ")?;
        }
        if !self.field.is_empty() {
            write!(f, "{}: ", self.field)?;
        }
        f.write_str(&self.message)
    }
}

impl std::error::Error for FileError {}
