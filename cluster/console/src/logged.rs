//! Renders in the page's language the texts that nodes write in English: audit subjects, events, and the descriptions
//! and effects of proposals. The audit log and the directory store them as text, also those of earlier releases.
//!
//! They are short lists of names, numbers and fixed phrases. Each phrase is looked up in the catalogue's area `logged`,
//! or else among the ledger's terms.
//!
//! **Invariant.** Nothing is lost: an unknown word becomes an ellipsis, and the original text is then offered as well.

use crate::i18n::MessageCatalog;
use crate::layout;
use fen_messages::Language;
use maud::{Html, html};

/// The most words in a phrase.
const PHRASE_WORDS_MAX: usize = 10;

/// The words that need no translation outside a phrase.
const FILLERS: [&str; 9] = ["a", "the", "of", "is", "are", "in", "on", "at", "with"];

const PUNCTUATION: [char; 7] = [',', ';', ':', '(', ')', '[', ']'];

/// Stands for words that have no translation.
const UNKNOWN: &str = "…";

/// A part of a text, which a space follows.
struct Phrase<'a> {
    text: &'a str,
    /// The English word before it, such as `account` before a number.
    follows: &'a str,
    /// The brackets before it, if it is translated.
    opening: &'a str,
    punctuation: &'a str,
}

/// Renders a text. `render_number` may replace a number, given the English word before it.
pub(crate) fn render_with(text: &str, render_number: impl Fn(&str, &str) -> Option<Html>) -> Html {
    let phrases = translate(text);
    html! {
        @for (index, phrase) in phrases.iter().enumerate() {
            @if index > 0 { " " }
            (phrase.opening)
            (render_number(phrase.follows, phrase.text).unwrap_or_else(|| html! { (phrase.text) })) (phrase.punctuation)
        }
        @if phrases.iter().any(|phrase| phrase.text == UNKNOWN) { (layout::render_detail(text)) }
    }
}

pub(crate) fn render(text: &str) -> Html {
    render_with(text, |_, _| None)
}

/// Splits a text into phrases in the page's language. Numbers, currencies, principals and quotations stay as they are.
fn translate(text: &str) -> Vec<Phrase<'_>> {
    let language = MessageCatalog::current().language;
    let is_list = |word: &str| {
        language != Language::English
            && word.contains(':')
            && word.starts_with(|first: char| first.is_ascii_lowercase())
    };
    // A product's term can be a list, such as `unit:month,every:1`.
    let words = text
        .split_whitespace()
        .flat_map(|word| word.split_inclusive(move |next| is_list(word) && PUNCTUATION.contains(&next)));
    let (words, mut phrases) = (words.collect::<Vec<_>>(), Vec::<Phrase<'_>>::new());
    let (mut start, mut is_quoted) = (0, false);
    while let Some(word) = words.get(start).map(|word| word.trim_end_matches(PUNCTUATION)) {
        is_quoted |= word.starts_with('\'');
        let bare = word.trim_start_matches(PUNCTUATION);
        let is_kept = language == Language::English
            || is_quoted
            || bare.contains('/')
            || !bare.starts_with(|first: char| first.is_ascii_lowercase())
            || bare.contains(|next: char| next.is_ascii_digit());
        is_quoted &= !word.ends_with('\'');
        let known = if is_kept { Some((1, word)) } else { longest_phrase(language, &words[start..]) };
        let (count, text) = known.unwrap_or((1, if FILLERS.contains(&bare) { "" } else { UNKNOWN }));
        let follows = start.checked_sub(1).map_or("", |before| words[before]);
        start += count;
        let last = words[start - 1];
        let punctuation = &last[last.trim_end_matches(PUNCTUATION).len()..];
        if text != UNKNOWN || phrases.last().is_none_or(|before| before.text != UNKNOWN) {
            let opening = if is_kept { "" } else { &word[..word.len() - bare.len()] };
            phrases.push(Phrase { text, follows, opening, punctuation });
        }
    }
    phrases
}

/// Returns the number of words in the longest known phrase at the start of `words`, and its translation.
fn longest_phrase(language: Language, words: &[&str]) -> Option<(usize, &'static str)> {
    (1..=words.len().min(PHRASE_WORDS_MAX)).rev().find_map(|count| {
        let phrase = words[..count].join(" ");
        let phrase = phrase.trim_matches(PUNCTUATION);
        let keys = [("logged", phrase), ("term", phrase), ("term", &phrase.replace(' ', "_"))];
        keys.into_iter().find_map(|(area, key)| Some((count, language.message_for_code(area, key)?)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::i18n::with_language_sync;

    fn in_chinese(text: &str) -> String {
        let phrases = with_language_sync(MessageCatalog::for_language(Language::Chinese), || translate(text));
        let words = phrases.iter().map(|phrase| [phrase.text, phrase.punctuation].concat());
        words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn phrases_are_translated_and_everything_else_is_kept_or_marked() {
        for (english, chinese) in [
            ("payment of 1,000.00 CNY from account 1 to account 2", "付款 1,000.00 CNY 从 账户 1 至 账户 2"),
            ("person/li is no loan officer any more", "person/li 被撤销角色 信贷员 即时生效"),
            ("payment file 'the march run' (a1f), 3 items", "付款文件 'the march run' (a1f), 3 笔"),
            ("unit:month,every:1", "单位: 月, 每: 1"),
            ("loan 7 flew over mountains", "贷款 7 …"),
        ] {
            assert_eq!(in_chinese(english), chinese);
        }
    }

    /// Fails if one of these files gets a text that the catalogue does not know.
    #[test]
    fn every_phrase_of_effects_and_audit_subjects_is_known() {
        let sources = [
            ("ledger/api/json/src/effects.rs", ""),
            ("ledger/api/json/src/effects/agreements.rs", ""),
            ("ledger/api/json/src/effects/loans.rs", ""),
            ("ledger/api/json/src/effects/payments.rs", ""),
            ("ledger/api/json/src/effects/products.rs", "fn format_term"),
            ("cluster/gateway/src/effects.rs", ""),
            ("cluster/access/src/grant.rs", "pub fn describe"),
            ("cluster/gateway/src/access.rs", "fn describe_batch_command"),
        ];
        let (mut unknown, mut count) = (Vec::new(), 0);
        for (path, start) in sources {
            let source = std::fs::read_to_string(format!("../../{path}")).unwrap();
            let code = source[source.find(start).unwrap()..].split("#[cfg(test)]").next().unwrap();
            let lines = code
                .lines()
                .map(str::trim)
                .filter(|line| !line.starts_with(['/', '#']) && !line.contains("'\"'"));
            for literal in
                lines.flat_map(|line| line.split('"').skip(1).step_by(2)).filter(|text| text.contains(' '))
            {
                let text = literal.split(['{', '}']).step_by(2).collect::<Vec<_>>().join("1");
                count += 1;
                unknown.extend(in_chinese(&text).contains(UNKNOWN).then_some(text));
            }
        }
        assert!(count > 100 && unknown.is_empty(), "{count} {unknown:#?}");
    }
}
