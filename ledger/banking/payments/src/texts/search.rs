//! Payments by what their payers wrote: a walk through the texts of files, the latest first.
//!
//! There is no index of words: it would be one more place from which a payment's texts had to be erased. A walk reads so much at once
//! and says where the next one begins; the texts of a day's payments are passed in some hundredths of a second.

use super::store::{BytesFrom, Store};
use super::writings::Writings;
use super::{BLOCK, TextRecord, Written, length, read_whole, record};
use regex::bytes::{Regex, RegexBuilder};
use std::io::{self, BufReader, Read as _};

/// Bytes that one walk reads, and payments that it finds, at most.
const WALK_BYTES: u64 = 32 << 20;
const FOUND_MAX: usize = 50;
/// Words that are looked for; more are passed by.
const WORDS_MAX: usize = 8;

/// What is looked for: words that all stand in the texts of a payment, in any order, in capitals or not.
#[derive(Clone, Debug)]
pub struct Words(Vec<Regex>);

impl Words {
    /// `None` where there is no word.
    pub fn of(text: &str) -> Option<Self> {
        let word = |word: &str| RegexBuilder::new(&regex::escape(word)).case_insensitive(true).build().ok();
        let words: Vec<Regex> = text.split_whitespace().take(WORDS_MAX).filter_map(word).collect();
        (!words.is_empty()).then_some(Self(words))
    }

    /// Which of them stand here, a bit for each.
    fn met(&self, bytes: &[u8]) -> u32 {
        let met = |(place, word): (usize, &Regex)| u32::from(word.is_match(bytes)) << place;
        self.0.iter().enumerate().map(met).sum()
    }

    fn all(&self) -> u32 {
        (1 << self.0.len()) - 1
    }
}

/// Where a walk goes on: a file by its key, and a place in its texts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Further {
    /// The file.
    pub key: u128,
    /// From where on.
    pub at: u64,
}

/// Payments that were found by what was written.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct FoundTexts {
    /// Each with the id under which the books know it, if it was made.
    pub payments: Vec<(u128, Written)>,
    /// Where the next walk begins; nothing at the end.
    pub next: Option<Further>,
}

impl Writings {
    /// Looks through the texts of these files, in this order, from a place on.
    pub fn search(&mut self, words: &Words, files: &[u128], from: Option<Further>) -> FoundTexts {
        let (mut found, mut room) = (FoundTexts::default(), WALK_BYTES);
        let begun = from.and_then(|from| files.iter().position(|key| *key == from.key)).unwrap_or(0);
        for key in files.iter().skip(begun) {
            let at = from.filter(|from| from.key == *key).map_or(0, |from| from.at);
            if room == 0 || found.payments.len() >= FOUND_MAX {
                found.next = Some(Further { key: *key, at });
                break;
            }
            if !self.has(*key) {
                continue;
            }
            // A file whose texts cannot be read is passed by, as in a statement.
            let walked =
                self.in_file(*key, |store| store.walk(words, at, &mut room, &mut found.payments).map(Some));
            if let Some(Some(at)) = walked {
                found.next = Some(Further { key: *key, at });
                break;
            }
        }
        found
    }
}

impl Store {
    /// Looks at the records from a place on; where it stopped, if that was not the end.
    fn walk(
        &mut self,
        words: &Words,
        from: u64,
        room: &mut u64,
        found: &mut Vec<(u128, Written)>,
    ) -> io::Result<Option<u64>> {
        let mut at = from.max(self.first);
        let (mut items, mut bytes, mut of_block) = (Vec::new(), Vec::new(), 0);
        let mut records = BufReader::with_capacity(256 << 10, BytesFrom(&self.texts, at));
        let stopped = loop {
            let mut head = [0; 8];
            if !read_whole(&mut records, &mut head)? {
                break None;
            }
            if *room == 0 || found.len() + items.len() >= FOUND_MAX {
                break Some(at);
            }
            bytes.resize(length(head)?, 0);
            records.read_exact(&mut bytes)?;
            let met = words.met(&bytes);
            if bytes.first() == Some(&BLOCK) {
                of_block = met;
            } else if met | of_block == words.all()
                && let Some(TextRecord::Item(item)) = record(&bytes)
            {
                items.push(item);
            }
            let size = 8 + bytes.len() as u64;
            at += size;
            *room = room.saturating_sub(size);
        };
        drop(records);
        for item in items {
            let id = item.id(self.names);
            found.push((id, self.with_block(item)?));
        }
        Ok(stopped)
    }
}
