//! Opens the files that releases up to 0.4.0 stored, which recognised Unicode without a byte-order mark.

use crate::text::TextEncoding;
use encoding_rs::Encoding;

/// Returns the byte-order mark to put before a stored file, so that it is read as when it was accepted. The mark is
/// empty if the file needs none. `start` is the beginning of the file.
pub fn missing_byte_order_mark(start: &[u8], stated: Option<TextEncoding>) -> &'static [u8] {
    // The digits, delimiters and line endings of UTF-16 have a zero in every other byte.
    let pairs = start.as_chunks::<2>().0.iter().take(2_048);
    let zeros = |position: usize| pairs.clone().filter(|pair| pair[position] == 0).count();
    let is_high_byte = |high, low| zeros(high) * 8 > pairs.len() && zeros(low) * 10 < zeros(high);
    if Encoding::for_bom(start).is_some() {
        b""
    } else if is_high_byte(1, 0) {
        b"\xff\xfe"
    } else if is_high_byte(0, 1) {
        b"\xfe\xff"
    } else if stated.is_some_and(|stated| stated.is_contradicted_by(start)) {
        b"\xef\xbb\xbf"
    } else {
        b""
    }
}
