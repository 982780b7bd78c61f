//! Measures screening on real lists: `measure SEED STEP ORDINARY_NAMES LIST...`.
//!
//! Screens the ordinary names, one in each line of that file, and every listed name as published and in another word
//! order. The other seeded variations are of every listed name if `STEP` is 1, and of a sample otherwise. A
//! variation counts as stopped only if its own entry is among the hits. The figures go to standard output, and each
//! miss and false alarm to standard error. Exits 1 if a name is missed as published or in another word order.

use fastrand::Rng;
use fen_screening::{SanctionsList, Screener, ScreeningOutcome, ScreeningResult};
use std::error::Error;
use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Changes the words of a name, or returns `None` if the variation does not apply to it.
type Variation = fn(Vec<String>, &mut Rng) -> Option<String>;

/// The first two are the gate.
const VARIATIONS: [(&str, Variation); 7] = [
    ("as published", |words, _| Some(words.join(" "))),
    ("reordered", reorder),
    ("cut", cut),
    ("joined", join),
    ("abbreviated", abbreviate),
    ("extended", extend),
    ("mistyped", mistype),
];

fn reorder(mut words: Vec<String>, random: &mut Rng) -> Option<String> {
    random.shuffle(&mut words);
    (words.len() > 1).then(|| words.join(" "))
}

/// Turns "SURNAME, Given names" into the order of a payment, in half of the cases.
fn in_either_order(mut words: Vec<String>, random: &mut Rng) -> Vec<String> {
    if let Some(comma) = words.iter().position(|word| word.ends_with(',')).filter(|_| random.bool()) {
        words[comma].pop();
        words.rotate_left(comma + 1);
    }
    words
}

fn cut(words: Vec<String>, random: &mut Rng) -> Option<String> {
    let text = in_either_order(words, random).join(" ");
    let lengths: Vec<usize> = [35, 70].into_iter().filter(|length| text.chars().count() > *length).collect();
    Some(text.chars().take(random.choice(lengths)?).collect())
}

/// Removes one space, or all.
fn join(words: Vec<String>, random: &mut Rng) -> Option<String> {
    let mut words = in_either_order(words, random);
    let second = random.choice(1..words.len())?;
    for word in &mut words {
        word.retain(|character| character != ',');
    }
    Some(if random.bool() { words.concat() } else { words[..second].join(" ") + &words[second..].join(" ") })
}

/// Shortens the ordinary business words to their first letters, or to their first consonants.
fn abbreviate(mut words: Vec<String>, random: &mut Rng) -> Option<String> {
    const WORDS: &str = "company corporation limited international national trading industries industrial group \
        services engineering manufacturing development investment construction technology technologies association \
        organization foundation shipping holding holdings enterprise enterprises management commercial general \
        petroleum electronics research institute production scientific transport equipment financial insurance";
    let original = words.join(" ");
    for word in words.iter_mut().filter(|word| WORDS.split(' ').any(|known| word.eq_ignore_ascii_case(known)))
    {
        let keeps_vowels = random.bool();
        let letters = word
            .char_indices()
            .filter(|(at, letter)| keeps_vowels || *at == 0 || !"AEIOUaeiou".contains(*letter));
        *word = letters.map(|(_, letter)| letter).take(random.usize(3..=5).min(word.len() - 2)).collect();
    }
    Some(words.join(" ")).filter(|text| *text != original)
}

fn extend(words: Vec<String>, random: &mut Rng) -> Option<String> {
    let (before, after) = random.choice([
        ("", " c/o Alpen Treuhand AG"),
        ("", " dba Northwind Marine"),
        ("", " Hamburg Branch"),
        ("", " 12 Harbour Road Limassol"),
        ("", " and Anna Lindqvist"),
        ("", " Rotterdam"),
        ("Northwind Marine c/o ", ""),
        ("Payment to ", ""),
    ])?;
    Some(format!("{before}{}{after}", in_either_order(words, random).join(" ")))
}

/// Drops, replaces or swaps a letter after the first, in a word of five letters or more.
fn mistype(mut words: Vec<String>, random: &mut Rng) -> Option<String> {
    let long = words
        .iter_mut()
        .filter(|word| word.len() >= 5 && word.bytes().all(|byte| byte.is_ascii_alphabetic()));
    let word = random.choice(long.collect::<Vec<_>>())?;
    let at = random.usize(1..word.len() - 1);
    let letter = word.remove(at);
    match random.u8(0..3) {
        0 => word.insert(at, random.lowercase()),
        1 => word.insert(at + 1, letter),
        _ => {}
    }
    Some(words.join(" "))
}

/// The results of one kind of name.
#[derive(Default)]
struct Tally {
    times: Vec<Duration>,
    stopped: usize,
}

impl Tally {
    fn screen(&mut self, screener: &Screener, text: &str) -> ScreeningResult {
        let start = Instant::now();
        let result = screener.screen(text);
        self.times.push(start.elapsed());
        result
    }

    fn print(mut self, kind: &str) {
        self.times.sort_unstable();
        let count = self.times.len();
        let [p50, p99] =
            [50, 99].map(|rank| self.times.get(count * rank / 100).map_or(0, Duration::as_micros));
        let share = self.stopped * 10_000 / count.max(1);
        println!(
            "{kind}: {} of {count} stopped ({}.{:02} %); p50 {p50} µs, p99 {p99} µs",
            self.stopped,
            share / 100,
            share % 100
        );
    }
}

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [seed, step, ordinary_names, files @ ..] = &arguments[..] else {
        return Err("usage: measure SEED STEP ORDINARY_NAMES LIST...".into());
    };
    let (mut random, mut lists) = (Rng::with_seed(seed.parse()?), Vec::new());
    for file in files {
        let list = SanctionsList::parse(&std::fs::read(file)?)?;
        println!("{file}: {} entries, {} names", list.entries.len(), list.name_count());
        lists.push(list);
    }
    let (screener, mut is_gate_open) = (Screener::new(lists)?, true);
    let mut tally = Tally::default();
    for text in std::fs::read_to_string(ordinary_names)?.lines() {
        let result = tally.screen(&screener, text);
        if result.outcome != ScreeningOutcome::Clear {
            tally.stopped += 1;
            eprintln!("ordinary\t{text}\t{:?}", result.hits.first().map(|hit| (&hit.name, hit.score)));
        }
    }
    tally.print("ordinary");
    for (index, (kind, vary)) in VARIATIONS.into_iter().enumerate() {
        let mut tallies = [Tally::default(), Tally::default()];
        let step = if index < 2 { 1 } else { step.parse::<NonZeroUsize>()?.get() };
        for entry in screener.lists().iter().flat_map(|list| &list.entries).step_by(step) {
            for name in &entry.names {
                let words = name.text.split_whitespace().map(str::to_owned).collect();
                let Some(text) = vary(words, &mut random) else { continue };
                let tally = &mut tallies[usize::from(name.is_weak_alias)];
                let ScreeningResult { outcome, hits } = tally.screen(&screener, &text);
                // A name without letters goes to review without a hit.
                let has_no_letters = hits.is_empty() && outcome != ScreeningOutcome::Clear;
                if has_no_letters || hits.iter().any(|hit| hit.entry_id == entry.id) {
                    tally.stopped += 1;
                } else {
                    eprintln!("{kind}\t{}\t{text}\t{}", name.is_weak_alias, name.text);
                    is_gate_open &= index >= 2;
                }
            }
        }
        let [names, weak_aliases] = tallies;
        names.print(kind);
        weak_aliases.print("    weak aliases");
    }
    Ok(if is_gate_open { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
