//! Finds the names in texts that also hold something else: several names, a date of birth, or remarks.

use super::ListEntry;

/// The marks between two names of equal standing in one text.
const NAME_SEPARATORS: [&str; 6] = [";", "|", "\n", " b) ", " c) ", " d) "];
/// The words with which a description of the party follows its name.
const DESCRIPTION_OPENINGS: [&str; 7] =
    [" born ", " dob ", " d.o.b", " passport ", " son of ", " daughter of ", " - "];
/// The marks between texts that may each be a name, or may be the parts of one.
const POSSIBLE_SEPARATORS: [&str; 5] = ["/", " a.k.a. ", " aka ", " f.k.a. ", " alias "];

fn split<'a>(text: &'a str, separators: &[&str]) -> Vec<&'a str> {
    separators.iter().fold(vec![text], |parts, separator| {
        parts.into_iter().flat_map(|part| part.split(separator)).collect()
    })
}

fn has_other_script_than_latin(text: &str) -> bool {
    text.chars().any(|character| {
        character.is_alphabetic() && matches!(character, '\u{370}'..='\u{1dff}' | '\u{2e80}'..)
    })
}

/// Returns a text without its bracketed parts, and those parts. "A (X) AND B (Y)" names two parties.
fn take_brackets(text: &str) -> (String, String) {
    let (mut outside, mut inside, mut depth) = (String::new(), String::new(), 0_usize);
    for character in text.replace(") AND ", ");").replace(") and ", ");").chars() {
        match character {
            '(' => {
                depth += 1;
                inside.push(';');
            }
            ')' if depth > 0 => {
                depth -= 1;
                inside.push(';');
            }
            _ if depth > 0 => inside.push(character),
            _ => outside.push(character),
        }
    }
    (outside, inside)
}

impl ListEntry {
    /// Adds a text as published, and each name in it. A part that may be a mere remark becomes a weak alias.
    pub(super) fn add_annotated_name(&mut self, text: &str, is_weak_alias: bool) {
        let (outside, inside) = take_brackets(text);
        if !inside.is_empty()
            || split(text, &NAME_SEPARATORS).len() == 1
            || !text.contains(char::is_alphanumeric)
        {
            self.add_name(text, is_weak_alias);
        }
        for name in split(&outside, &NAME_SEPARATORS) {
            let name = name.split_whitespace().collect::<Vec<_>>().join(" ");
            self.add_name(&name, is_weak_alias);
            let lower_case = name.to_ascii_lowercase();
            if let Some(end) =
                DESCRIPTION_OPENINGS.iter().filter_map(|opening| lower_case.find(opening)).min()
            {
                let is_uncertain = name[end..].starts_with(" - ");
                self.add_name(name[..end].trim_end_matches(','), is_weak_alias || is_uncertain);
            }
            let parts = split(&name, &POSSIBLE_SEPARATORS);
            // "M/V" and "A/S" are no two names.
            if parts.iter().all(|part| part.split_whitespace().all(|word| word.len() > 1)) {
                for part in parts {
                    self.add_name(part, true);
                }
            }
        }
        for remark in inside.split(';') {
            let remark = remark.rsplit(':').next().unwrap_or(remark).trim();
            let is_transcription =
                has_other_script_than_latin(remark) != has_other_script_than_latin(&outside);
            if is_transcription && remark.starts_with(|first: char| !first.is_lowercase()) {
                self.add_name(remark, is_weak_alias);
            } else if remark.chars().any(char::is_alphabetic) {
                self.add_name(remark, true);
            }
        }
    }

    /// Adds the name in a note such as "original script: Азиз".
    pub(super) fn add_original_script(&mut self, note: &str, is_weak_alias: bool) {
        for name in note.split([':', ';']).filter(|part| has_other_script_than_latin(part)) {
            self.add_annotated_name(name, is_weak_alias);
        }
    }

    /// Adds the weak aliases that OFAC writes into its remarks as `a.k.a. 'NAME'`, `f.k.a.` or `n.k.a.`.
    pub(super) fn add_aliases_in_remarks(&mut self, remarks: &str) {
        for rest in remarks.split(".k.a. '").skip(1) {
            // A name can hold an apostrophe, and a remark can be cut off before the closing one.
            let end = ["';", "'.", "')"].iter().filter_map(|closing| rest.find(closing)).min();
            self.add_name(rest[..end.unwrap_or(rest.len())].trim_end_matches('\''), true);
        }
    }
}
