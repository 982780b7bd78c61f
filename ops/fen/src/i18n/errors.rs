//! Translates error messages from lower layers. Those layers format their own English text, so it is matched
//! against templates here.

use super::{active_dictionary, rejection, substitute};
use std::fmt::Display;

/// The templates of those messages, with `{}` for each argument.
pub(super) const ERROR_TEMPLATES: [&str; 55] = [
    "{}: cannot open the ledger: {}",
    "cannot open the ledger: {}",
    "{} is in use by process {}: stop it, or choose another directory",
    "{} is not a directory: give the path of a directory, new or existing",
    "no node of {} answered within {} s; the last said: {}",
    "history cannot be read: {}",
    "the cursor is refused: {}",
    "the disk is full: {}; make room and send the same command again",
    "there is no account {}",
    "there is no loan {}",
    "there is no payment {}",
    "nothing of loan {} is past due",
    "loan {} tells no rate",
    "account {} earns no interest at a rate of its own",
    "more than {} entries: ask for fewer days, or use `fen export`",
    "no font of this machine has the letter {}: install one, such as Debian's fonts-noto-cjk, or name it in paper.toml: font = \"/path/to/font.ttf\"",
    "the mail cannot be sent: {}",
    "the books have no business date yet, and {} would be their first: it is {} days after today, {}",
    "the books have no business date yet, and {} would be their first: it is {} days before today, {}",
    "there is no year {} here",
    "an entry was refused: {}",
    "refused: {}",
    "{} have no place in the chart",
    "{} accounts have code {}, that of retained earnings",
    "the year has income or expense in other currencies than {}",
    "`fen day-end run --through {}` closes it, and all before it",
    "{} is still to come: the business date is {}",
    "state a day up to {}",
    "there is no rate of {} for {}",
    "the journal and the trial balance do not agree: {}",
    "must be a whole number in decimal digits, not {}",
    "line {}: {}",
    "account {} has {} {} for it, and {} are asked for",
    "account {} does not exist",
    "account {} is closed",
    "account {} is kept in {}",
    "account {} must not be credited so much",
    "no product is named, and no loan that there is",
    "product {} does not allow it: {}",
    "invalid amount '{}': it is not a number; write a number such as {}",
    "the amount '{}' has more decimals than its currency; nothing is rounded",
    "the amount '{}' is negative; name the accounts the other way round",
    "'{}' is not a currency of ISO 4217",
    "'{}' is none of transfer, disburse, repay",
    "invalid date '{}': write it as 2026-03-02",
    "'{}' is a spreadsheet's number for {}: format the column as a date",
    "'{}' stands there twice",
    "no column is {}; {} are not a field",
    "no column is {}; {} is not a field",
    "no column is {}",
    "rules say what every item has in common, and what the columns mean: save these lines as rules.toml, correct them, and add --rules rules.toml\n\n{}",
    "NbOfTxs says {}, there are {}",
    "CtrlSum says {}, the items come to {}",
    "nothing of it was done; correct item {} '{}' first: {}",
    "not well-formed XML: {}",
];

/// Translates an error message, including any nested errors that it cites as its cause. Other text is
/// returned unchanged.
pub(crate) fn translate_error(message: &str) -> String {
    let Some(dictionary) = active_dictionary() else { return message.to_owned() };
    if let Some(text) = dictionary.get(message) {
        return text.to_owned();
    }
    // Some messages end with an ISO 20022 reason code, such as (AM04).
    if let Some((prefix, code)) = message.rsplit_once(" (").filter(|(_, code)| code.len() == 5) {
        return [&translate_error(prefix), " (", code].concat();
    }
    let found = ERROR_TEMPLATES
        .iter()
        .find_map(|template| Some((dictionary.get(template)?, parts(template, message)?)));
    let Some((text, parts)) = found else { return message.to_owned() };
    let parts: Vec<String> = parts.into_iter().map(translate_argument).collect();
    substitute(text, &parts.iter().map(|part| part as &dyn Display).collect::<Vec<_>>())
}

/// Translates an argument. One with several words may itself be a status or an error; a name or a number is
/// neither.
fn translate_argument(part: &str) -> String {
    if !part.contains(' ') {
        return part.to_owned();
    }
    rejection(&part.replace(' ', "_")).map_or_else(|| translate_error(part), str::to_owned)
}

/// Extracts the arguments from a message, if it matches the template.
pub(super) fn parts<'s>(template: &str, message: &'s str) -> Option<Vec<&'s str>> {
    let (first, literals) = template.split_once("{}")?;
    let mut rest = message.strip_prefix(first)?;
    let mut literals: Vec<&str> = literals.split("{}").collect();
    let last = literals.pop()?;
    let mut parts = Vec::new();
    for literal in literals {
        let (part, after) = rest.split_once(literal)?;
        parts.push(part);
        rest = after;
    }
    parts.push(rest.strip_suffix(last)?);
    Some(parts)
}
