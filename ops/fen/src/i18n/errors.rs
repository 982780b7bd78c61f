//! Translates error messages from lower layers. Those layers format their own English text, so it is matched
//! against templates here.

use super::{active_dictionary, rejection, substitute};
use std::fmt::Display;

/// The templates of those messages, with `{}` for each argument.
pub(super) const ERROR_TEMPLATES: [&str; 56] = [
    "{}: cannot open the ledger: {}",
    "cannot open the ledger: {}",
    "{} is in use by process {}: stop it, or choose another directory",
    "{} is not a directory: give the path of a directory, new or existing",
    "no node of {} responded within {} s; last error: {}",
    "history cannot be read: {}",
    "invalid cursor: {}",
    "the disk is full: {}; free up space and retry the same command",
    "account {} does not exist",
    "loan {} does not exist",
    "payment {} does not exist",
    "loan {} is not past due",
    "loan {} has no stated rate",
    "account {} has no interest rate of its own",
    "more than {} entries: request a shorter period, or use `fen export`",
    "no installed font has the character {}: install one, such as Debian's fonts-noto-cjk, or set it in paper.toml: font = \"/path/to/font.ttf\"",
    "cannot send the mail: {}",
    "the ledger has no business date yet, and {} would be its first: that is {} days after today, {}",
    "the ledger has no business date yet, and {} would be its first: that is {} days before today, {}",
    "year {} is out of range",
    "an entry was rejected: {}",
    "rejected: {}",
    "refused: {}",
    "{} are not mapped in the chart",
    "{} accounts have the retained earnings code {}",
    "the year has income or expense in currencies other than {}",
    "`fen day-end run --through {}` closes this day and all earlier days",
    "{} is in the future: the business date is {}",
    "specify a date no later than {}",
    "no exchange rate for {} on {}",
    "the journal and the trial balance do not agree: {}",
    "must be a decimal integer, not {}",
    "line {}: {}",
    "account {} has {} {} available, but {} is required",
    "account {} is closed",
    "account {} is denominated in {}",
    "the credit would exceed the limit of account {}",
    "neither a product nor an existing loan is specified",
    "product {} does not allow it: {}",
    "invalid amount '{}': it is not a number; write a number such as {}",
    "the amount '{}' has more decimal places than its currency; amounts are never rounded",
    "the amount '{}' is negative; swap the debit and credit accounts instead",
    "'{}' is not an ISO 4217 currency",
    "'{}' is not one of transfer, disburse, repay",
    "invalid date '{}': write it as 2026-03-02",
    "'{}' is a spreadsheet's serial number for {}: format the column as a date",
    "column '{}' appears twice",
    "duplicate field '{}'",
    "no column for {}; {} are not a field",
    "no column for {}; {} is not a field",
    "no column for {}",
    "rules define the values common to all items and the meaning of the columns: save these lines as rules.toml, correct them, and add --rules rules.toml\n\n{}",
    "NbOfTxs is {}, but the item count is {}",
    "CtrlSum is {}, but the items sum to {}",
    "no item was executed; correct item {} '{}' first: {}",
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
