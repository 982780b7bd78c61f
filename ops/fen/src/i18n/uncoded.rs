//! Translates the errors that reach `fen` only as English text, such as those in a node's response or from the
//! standard library, by matching them against the area `cli-uncoded`.
//!
//! Do not add to that area: give a new error a `fen_messages::LocalizableMessage` instead.

use super::{language, rejection};
use fen_messages::{Language, ids, variables};
use std::fmt::Display;
use std::sync::LazyLock;

/// The id and the English text of each message, with `{}` for each argument.
pub(super) static TEMPLATES: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
    let template = |id: String| {
        let english = format_in_order(Language::English, &id, &vec!["{}".to_owned(); variables(&id).len()]);
        (id, english)
    };
    ids(Language::English, "cli-uncoded").into_iter().map(template).collect()
});

fn format_in_order(language: Language, id: &str, values: &[String]) -> String {
    let values = values.iter().map(|value| value as &dyn Display);
    language.format(id, &variables(id).into_iter().zip(values).collect::<Vec<_>>())
}

/// Translates an error message, including any nested errors that it cites as its cause. Other text is
/// returned unchanged.
pub(crate) fn translate_uncoded(message: &str) -> String {
    if language() == Language::English {
        return message.to_owned();
    }
    let found = TEMPLATES.iter().find_map(|(id, template)| Some((id, parts(template, message)?)));
    let Some((id, parts)) = found else { return message.to_owned() };
    format_in_order(language(), id, &parts.into_iter().map(translate_argument).collect::<Vec<_>>())
}

/// Translates an argument. One with several words may itself be a status or an error; a name or a number is
/// neither.
pub(super) fn translate_argument(part: &str) -> String {
    if !part.contains(' ') {
        return part.to_owned();
    }
    rejection(&part.replace(' ', "_")).map_or_else(|| translate_uncoded(part), str::to_owned)
}

/// Extracts the arguments from a message, if it matches the template.
pub(super) fn parts<'s>(template: &str, message: &'s str) -> Option<Vec<&'s str>> {
    let Some((first, literals)) = template.split_once("{}") else {
        return (template == message).then(Vec::new);
    };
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
