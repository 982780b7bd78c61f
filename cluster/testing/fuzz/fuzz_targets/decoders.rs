//! Coverage-guided libFuzzer target for the decoders: the first byte selects a decoder and the rest is its
//! input.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    if let Some((first, bytes)) = bytes.split_first() {
        let decoder = &fen_fuzz::DECODERS[usize::from(*first) % fen_fuzz::DECODERS.len()];
        (decoder.decode)(bytes);
    }
});
