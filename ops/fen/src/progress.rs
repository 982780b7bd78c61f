//! Progress bars for long operations. They are drawn on standard error, and only if that is a terminal.

use crate::i18n::translate;
use indicatif::{ProgressBar, ProgressStyle};
use std::io::Read;

/// Creates a progress bar for bytes read.
pub(crate) fn bytes(label: &'static str, total: u64) -> ProgressBar {
    bar(label, total, "{msg:>10} {wide_bar} {bytes}/{total_bytes}  {eta}")
}

/// Creates a progress bar for a count of items.
pub(crate) fn items(label: &'static str, total: u64) -> ProgressBar {
    bar(label, total, "{msg:>10} {wide_bar} {human_pos}/{human_len}  {per_sec}  {eta}")
}

fn bar(label: &'static str, total: u64, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(total).with_style(style).with_message(translate(label))
}

/// A reader that advances a progress bar and passes each chunk to `on_chunk`.
pub(crate) struct ProgressReader<R, W> {
    reader: R,
    bar: ProgressBar,
    on_chunk: W,
}

impl<R, W> ProgressReader<R, W> {
    /// Wraps `reader`.
    pub(crate) fn new(reader: R, bar: ProgressBar, on_chunk: W) -> Self {
        Self { reader, bar, on_chunk }
    }
}

impl<R: Read, W: FnMut(&[u8])> Read for ProgressReader<R, W> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let size = self.reader.read(buffer)?;
        (self.on_chunk)(&buffer[..size]);
        self.bar.inc(u64::try_from(size).unwrap_or_default());
        Ok(size)
    }
}
