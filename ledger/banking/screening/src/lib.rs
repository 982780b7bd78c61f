//! Sanctions screening and Verification of Payee.
//!
//! ```text
//! text -> words.rs      words in ASCII
//!      -> name.rs       the role and the weight of each word
//!      -> spelling.rs   the similarity of two words, whatever their transliteration
//!      -> alignment.rs  the best pairing of two names' words
//!      -> matcher.rs    its score, from 0 to 1,000
//! file -> lists.rs      the entries of a UN, OFAC or bank list
//!      -> index.rs      the listed names that can match a name
//!      -> screener.rs   clear, review or block
//! ```
//!
//! ```
//! use fen_screening::{PreparedName, PayeeMatch, match_score, verify_payee, MATCH_SCORE_MIN};
//!
//! assert!(match_score(&PreparedName::new("Muhammad al-Hasan"), &PreparedName::new("AL HASSAN, Mohammed")) >= MATCH_SCORE_MIN);
//! assert_eq!(verify_payee("Ms Zoë Müller", "Muller, Zoe"), PayeeMatch::Match);
//! ```
//!
//! **Invariants.** A result depends only on the names, the lists and the release: there is no floating point, clock
//! or randomness. [`match_score`] is symmetric. A listed name is never clear, in any order of its words.
//!
//! **Not implemented.** Dates of birth, nationalities and identity numbers are not compared. Only common business
//! words are translated, and Japanese kanji are read as Chinese.

mod alignment;
mod dictionary;
mod index;
mod lists;
mod matcher;
mod name;
mod pinyin;
mod screener;
mod spelling;
#[cfg(test)]
mod tests;
mod words;

pub use lists::{ListEntry, ListError, ListFormat, ListedName, SanctionsList};
pub use matcher::{MATCH_SCORE_MIN, PayeeMatch, SCORE_MAX, match_score, verify_payee};
pub use name::PreparedName;
pub use screener::{ListHit, Screener, ScreeningOutcome, ScreeningResult};
