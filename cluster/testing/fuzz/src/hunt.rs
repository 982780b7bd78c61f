//! The search that needs nothing but this toolchain: known inputs, changed at random, one after the other.
//!
//! The same seed tries the same inputs. What brings a decoder down is kept, to be a test of that decoder once it is
//! repaired.

use crate::Decoder;
use fastrand::Rng;
use std::any::Any;
use std::panic::catch_unwind;
use std::time::{Duration, Instant};

/// How long an input may become.
const BYTES_MAX: usize = 1 << 20;
/// Numbers at which lengths and offsets go wrong.
const EDGES: [u64; 8] = [0, 1, 0x7f, 0xff, 0xffff, 0x7fff_ffff, 0xffff_ffff, u64::MAX];

/// When to stop.
#[derive(Clone, Copy, Debug)]
pub enum Until {
    /// After so many inputs.
    Tries(u64),
    /// After this long.
    Time(Duration),
}

/// What became of a search.
pub struct HuntResult {
    /// Inputs tried.
    pub tries: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The input that brought the decoder down, and what it said.
    pub broken: Option<(Vec<u8>, String)>,
}

/// Tries a decoder's known inputs, and then changed ones.
pub fn hunt(decoder: &Decoder, seed: u64, until: Until) -> HuntResult {
    let (known, mut rng, begun) = ((decoder.seeds)(), Rng::with_seed(seed), Instant::now());
    assert!(!known.is_empty(), "a search begins from something");
    let mut found = HuntResult { tries: 0, bytes: 0, broken: None };
    loop {
        let is_over = match until {
            Until::Tries(tries) => found.tries >= tries,
            Until::Time(time) => begun.elapsed() >= time,
        };
        if is_over {
            return found;
        }
        let as_it_is = usize::try_from(found.tries).ok().and_then(|index| known.get(index));
        let input = as_it_is.cloned().unwrap_or_else(|| changed(&known, &mut rng));
        found.tries += 1;
        found.bytes += input.len() as u64;
        if let Err(panic) = catch_unwind(|| (decoder.read)(&input)) {
            found.broken = Some((input, said(panic.as_ref())));
            return found;
        }
    }
}

fn said(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("a panic without words").to_owned()
}

/// One of the known inputs, with a few changes.
fn changed(known: &[Vec<u8>], rng: &mut Rng) -> Vec<u8> {
    let mut input = known[rng.usize(..known.len())].clone();
    for _change in 0..rng.usize(1..=4) {
        change(&mut input, &known[rng.usize(..known.len())], rng);
    }
    input.truncate(BYTES_MAX);
    input
}

fn change(input: &mut Vec<u8>, other: &[u8], rng: &mut Rng) {
    // Heads decide most, so half of the changes lie there.
    let reach = if rng.bool() { input.len().min(64) } else { input.len() };
    let at = rng.usize(..=reach);
    let end = (at + rng.usize(..=32)).min(input.len());
    match rng.u8(..8) {
        0 => input.truncate(at),
        1 => drop(input.drain(at..end)),
        2 => {
            let piece = input[at..end].to_vec();
            input.splice(at..at, piece);
        }
        3 => {
            let from = rng.usize(..=other.len());
            let to = (from + rng.usize(..=64)).min(other.len());
            input.splice(at..end, other[from..to].iter().copied());
        }
        4 => {
            let width = [1, 2, 4, 8][rng.usize(..4)];
            let edge = EDGES[rng.usize(..EDGES.len())].to_le_bytes();
            let to = (at + width).min(input.len());
            input.splice(at..to, edge[..width].iter().copied());
        }
        5 => {
            for byte in &mut input[at..end] {
                *byte = rng.u8(..);
            }
        }
        _ => {
            if let Some(byte) = input.get_mut(at) {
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
    fn no_decoder_is_brought_down() {
        for decoder in DECODERS {
            let found = hunt(decoder, 1, Until::Tries(2_000));
            assert!(found.broken.is_none(), "{}: {:?}", decoder.name, found.broken);
        }
    }

    #[test]
    fn a_decoder_that_panics_is_found() {
        fn read(bytes: &[u8]) {
            assert!(bytes.first() != Some(&b'x'), "the planted one");
        }
        let weak = Decoder { name: "weak", read, seeds: || vec![vec![b'y'; 8]] };
        let (input, said) = hunt(&weak, 1, Until::Tries(100_000)).broken.expect("one flipped bit is enough");
        assert_eq!((input[0], said.as_str()), (b'x', "the planted one"));
    }
}
