//! Output formats for documents.

use crate::error::DocumentError;
use crate::fonts::Fonts;
use crate::model::CustomerDocument;
use crate::settings::DocumentSettings;

/// The file format of a document.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DocumentFormat {
    /// PDF, for printing or sending.
    Pdf,
    /// CSV, for spreadsheets and other programs.
    Csv,
}

impl DocumentFormat {
    /// Returns the format for a file extension, or `None` if it is not supported.
    pub fn from_extension(extension: &str) -> Option<Self> {
        match extension.to_lowercase().as_str() {
            "pdf" => Some(Self::Pdf),
            "csv" => Some(Self::Csv),
            _ => None,
        }
    }

    /// Returns the file extension.
    pub const fn extension(self) -> &'static str {
        match self {
            Self::Pdf => "pdf",
            Self::Csv => "csv",
        }
    }

    /// Returns the MIME type.
    pub const fn media_type(self) -> &'static str {
        match self {
            Self::Pdf => "application/pdf",
            Self::Csv => "text/csv; charset=utf-8",
        }
    }
}

impl CustomerDocument {
    /// Renders the document in the given format.
    ///
    /// # Errors
    /// Returns an error if a PDF needs a font that is not installed.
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

    /// Renders this document and further ones as one PDF, for printing. Each starts on a new page.
    ///
    /// # Errors
    /// Returns an error if a document needs a font that is not installed.
    pub fn render_combined_pdf(
        &self,
        others: &[Self],
        settings: &DocumentSettings,
        fonts: &Fonts,
    ) -> Result<Vec<u8>, DocumentError> {
        crate::pdf::write_combined_pdf(self, others, settings, fonts)
    }
}
