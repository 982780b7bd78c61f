//! Progress reports of an import.

use std::rc::Rc;

/// A step in the progress of an import.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgressEvent {
    /// Checking has started.
    Checking {
        /// The total size of the files.
        bytes: u64,
    },
    /// Posting has started.
    Posting {
        /// The total number of rows.
        rows: u64,
    },
    /// This many more bytes or rows of the current phase are done.
    Advanced(u64),
    /// The current phase is complete.
    Finished,
}

/// The callback that receives the progress of an import.
pub type ImportProgress = Rc<dyn Fn(ProgressEvent)>;
