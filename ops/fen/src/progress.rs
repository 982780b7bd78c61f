//! Progress bars for long operations. They are drawn on standard error, and only if that is a terminal.

use fen_import::{ImportProgress, ProgressEvent};
use indicatif::{ProgressBar, ProgressStyle};
use std::cell::RefCell;
use std::rc::Rc;

/// Creates a progress bar for bytes read.
pub(crate) fn bytes_progress_bar(label: &'static str, total: u64) -> ProgressBar {
    create_progress_bar(label, total, "{msg:>10} {wide_bar} {bytes}/{total_bytes}  {eta}")
}

/// Creates a progress bar for a count of items.
pub(crate) fn items_progress_bar(label: &'static str, total: u64) -> ProgressBar {
    create_progress_bar(label, total, "{msg:>10} {wide_bar} {human_pos}/{human_len}  {per_sec}  {eta}")
}

/// Returns a callback that draws a progress bar for each phase of an import.
pub(crate) fn import_progress_callback() -> ImportProgress {
    let bar = RefCell::new(ProgressBar::hidden());
    Rc::new(move |event| match event {
        ProgressEvent::Checking { bytes: total } => {
            *bar.borrow_mut() = bytes_progress_bar(text!("cli-common-checking"), total);
        }
        ProgressEvent::Posting { rows } => *bar.borrow_mut() = items_progress_bar("posting", rows),
        ProgressEvent::Advanced(amount) => bar.borrow().inc(amount),
        ProgressEvent::Finished => bar.borrow().finish_and_clear(),
    })
}

fn create_progress_bar(label: &'static str, total: u64, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(total).with_style(style).with_message(label)
}
