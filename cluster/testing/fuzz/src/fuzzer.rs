//! A mutation fuzzer that needs only the standard toolchain: it runs randomly mutated seed inputs one after
//! another.
//!
//! The same seed generates the same inputs. An input that crashes a decoder is saved, to become a regression
//! test once the decoder is fixed.

use crate::FuzzTarget;
use fastrand::Rng;
use std::any::Any;
use std::panic::catch_unwind;
use std::time::{Duration, Instant};

/// Maximum size of a mutated input.
const MUTATED_INPUT_BYTES_MAX: usize = 1 << 20;
/// Boundary values that commonly expose bugs in lengths and offsets.
const BOUNDARY_VALUES: [u64; 8] = [0, 1, 0x7f, 0xff, 0xffff, 0x7fff_ffff, 0xffff_ffff, u64::MAX];

/// The stop condition of a fuzzing run.
#[derive(Clone, Copy, Debug)]
pub enum StopCondition {
    /// Stop after this many inputs.
    InputCount(u64),
    /// Stop after this duration.
    TimeLimit(Duration),
}

/// The result of a fuzzing run.
pub struct FuzzResult {
    /// Number of inputs tried.
    pub inputs_tried: u64,
    /// Total size of those inputs in bytes.
    pub total_input_bytes: u64,
    /// The input that crashed the decoder, with the panic message.
    pub crashing_input: Option<(Vec<u8>, String)>,
}

/// Runs a decoder on its seed inputs and then on mutations of them.
pub fn fuzz_decoder(decoder: &FuzzTarget, seed: u64, until: StopCondition) -> FuzzResult {
    let (corpus, mut rng, started) = ((decoder.seed_corpus)(), Rng::with_seed(seed), Instant::now());
    assert!(!corpus.is_empty(), "a decoder needs at least one seed input");
    let mut result = FuzzResult { inputs_tried: 0, total_input_bytes: 0, crashing_input: None };
    loop {
        let is_finished = match until {
            StopCondition::InputCount(tries) => result.inputs_tried >= tries,
            StopCondition::TimeLimit(time) => started.elapsed() >= time,
        };
        if is_finished {
            return result;
        }
        let unmutated = usize::try_from(result.inputs_tried).ok().and_then(|index| corpus.get(index));
        let input = unmutated.cloned().unwrap_or_else(|| random_mutated_corpus_input(&corpus, &mut rng));
        result.inputs_tried += 1;
        result.total_input_bytes += input.len() as u64;
        if let Err(panic) = catch_unwind(|| (decoder.decode)(&input)) {
            result.crashing_input = Some((input, panic_message(panic.as_ref())));
            return result;
        }
    }
}

fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("panic without a message").to_owned()
}

/// Returns a random seed input with a few mutations applied.
fn random_mutated_corpus_input(corpus: &[Vec<u8>], rng: &mut Rng) -> Vec<u8> {
    let mut input = corpus[rng.usize(..corpus.len())].clone();
    for _mutation in 0..rng.usize(1..=4) {
        mutate_input(&mut input, &corpus[rng.usize(..corpus.len())], rng);
    }
    input.truncate(MUTATED_INPUT_BYTES_MAX);
    input
}

fn mutate_input(input: &mut Vec<u8>, other: &[u8], rng: &mut Rng) {
    // Headers determine most of the control flow, so half of the mutations target them.
    let offset_max = if rng.bool() { input.len().min(64) } else { input.len() };
    let offset = rng.usize(..=offset_max);
    let end = (offset + rng.usize(..=32)).min(input.len());
    match rng.u8(..8) {
        0 => input.truncate(offset),
        1 => drop(input.drain(offset..end)),
        2 => {
            let chunk = input[offset..end].to_vec();
            input.splice(offset..offset, chunk);
        }
        3 => {
            let from = rng.usize(..=other.len());
            let to = (from + rng.usize(..=64)).min(other.len());
            input.splice(offset..end, other[from..to].iter().copied());
        }
        4 => {
            let width = [1, 2, 4, 8][rng.usize(..4)];
            let boundary = BOUNDARY_VALUES[rng.usize(..BOUNDARY_VALUES.len())].to_le_bytes();
            let to = (offset + width).min(input.len());
            input.splice(offset..to, boundary[..width].iter().copied());
        }
        5 => {
            for byte in &mut input[offset..end] {
                *byte = rng.u8(..);
            }
        }
        _ => {
            if let Some(byte) = input.get_mut(offset) {
                *byte ^= 1 << rng.u8(..8);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DECODERS;

    #[test]
    fn no_decoder_panics() {
        for decoder in DECODERS {
            let result = fuzz_decoder(decoder, 1, StopCondition::InputCount(2_000));
            assert!(result.crashing_input.is_none(), "{}: {:?}", decoder.name, result.crashing_input);
        }
    }

    #[test]
    fn panicking_decoder_is_detected() {
        fn read(bytes: &[u8]) {
            assert!(bytes.first() != Some(&b'x'), "the injected one");
        }
        let buggy = FuzzTarget { name: "weak", decode: read, seed_corpus: || vec![vec![b'y'; 8]] };
        let (input, message) = fuzz_decoder(&buggy, 1, StopCondition::InputCount(100_000))
            .crashing_input
            .expect("one flipped bit is enough");
        assert_eq!((input[0], message.as_str()), (b'x', "the injected one"));
    }
}
