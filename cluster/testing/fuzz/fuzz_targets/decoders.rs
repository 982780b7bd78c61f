//! The decoders for libFuzzer, which searches by coverage: the first byte chooses one, the rest is for it.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    if let Some((first, bytes)) = bytes.split_first() {
        let decoder = &fen_fuzz::DECODERS[usize::from(*first) % fen_fuzz::DECODERS.len()];
        (decoder.decode)(bytes);
    }
});
