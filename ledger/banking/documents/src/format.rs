//! A paper as a file.

use crate::error::DocumentError;
use crate::fonts::Fonts;
use crate::model::CustomerDocument;
use crate::settings::DocumentSettings;

/// What a paper is written as.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DocumentFormat {
    /// To be printed or sent.
    Pdf,
    /// For spreadsheets and other programs.
    Csv,
}

impl DocumentFormat {
    /// By a file's ending; `None` for others.
    pub fn from_extension(extension: &str) -> Option<Self> {
        match extension.to_lowercase().as_str() {
            "pdf" => Some(Self::Pdf),
            "csv" => Some(Self::Csv),
            _ => None,
        }
    }

    /// A file's ending.
    pub const fn extension(self) -> &'static str {
        match self {
            Self::Pdf => "pdf",
            Self::Csv => "csv",
        }
    }

    /// As browsers know it.
    pub const fn media_type(self) -> &'static str {
        match self {
            Self::Pdf => "application/pdf",
            Self::Csv => "text/csv; charset=utf-8",
        }
    }
}

impl CustomerDocument {
    /// The paper as a file.
    ///
    /// # Errors
    /// Where a PDF needs a font that this machine has not.
    pub fn render(
        &self,
        format: DocumentFormat,
        settings: &DocumentSettings,
        fonts: &Fonts,
    ) -> Result<Vec<u8>, DocumentError> {
        match format {
            DocumentFormat::Pdf => crate::pdf::write(self, settings, fonts),
            DocumentFormat::Csv => Ok(crate::csv::write(self, settings)),
        }
    }
}
