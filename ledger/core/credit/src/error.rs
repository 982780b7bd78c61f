//! What is wrong with a file: the line, the field, and what to do.

use core::fmt;

/// Why a model or a policy is refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileError {
    /// The line, from 1; none where the file as a whole is meant.
    pub line: Option<usize>,
    /// The field, as it is called in the file; may be empty.
    pub field: String,
    /// In words, with what to do where that is known.
    pub message: String,
}

impl FileError {
    /// About the whole file.
    pub(crate) fn file(message: impl Into<String>) -> Self {
        Self { line: None, field: String::new(), message: message.into() }
    }

    /// About a field.
    pub(crate) fn field(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { line: None, field: field.into(), message: message.into() }
    }

    /// About a field in a line.
    pub(crate) fn at(line: usize, field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { line: Some(line), field: field.into(), message: message.into() }
    }

    /// What a reader of TOML found.
    pub(crate) fn toml(text: &str, error: &toml::de::Error) -> Self {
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
