//! A paper as a file.

use crate::fault::PaperFault;
use crate::fonts::Fonts;
use crate::paper::Paper;
use crate::settings::PaperSettings;

/// What a paper is written as.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PaperFormat {
    /// To be printed or sent.
    Pdf,
    /// For spreadsheets and other programs.
    Csv,
}

impl PaperFormat {
    /// By a file's ending; `None` for others.
    pub fn named(ending: &str) -> Option<Self> {
        match ending.to_lowercase().as_str() {
            "pdf" => Some(Self::Pdf),
            "csv" => Some(Self::Csv),
            _ => None,
        }
    }

    /// A file's ending.
    pub const fn ending(self) -> &'static str {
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

impl Paper {
    /// The paper as a file.
    ///
    /// # Errors
    /// Where a PDF needs a font that this machine has not.
    pub fn write(
        &self,
        format: PaperFormat,
        settings: &PaperSettings,
        fonts: &Fonts,
    ) -> Result<Vec<u8>, PaperFault> {
        match format {
            PaperFormat::Pdf => crate::pdf::write(self, settings, fonts),
            PaperFormat::Csv => Ok(crate::csv::write(self, settings)),
        }
    }
}
