//! Checks the catalogue against itself and against the source code of the workspace. `ops/fen` checks the areas
//! that are keyed by its commands and by the ledger's statuses.

use crate::catalogue::{
    CatalogueFile, catalogue_files, file_for_message, message_id_for_code, pattern_variables,
};
use crate::{Language, LocalizableMessage, message_argument_names, message_ids};
use fluent_bundle::FluentResource;
use fluent_syntax::ast::{Expression, Pattern, PatternElement};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

/// The areas that are looked up by a code that the source spells out.
const AREAS_LOOKED_UP_BY_CODE: [&str; 8] =
    ["cli-name", "cli-remedy", "cli-status", "customer-state", "error-code", "problem", "status", "term"];

/// The Rust files of the other crates: path and text.
static SOURCES: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
    let mut found = Vec::new();
    for layer in ["ledger", "cluster", "ops"] {
        read_sources(&Path::new("../../..").join(layer), &mut found);
    }
    found
});

fn read_sources(directory: &Path, found: &mut Vec<(String, String)>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if ["target", "clients", "testing", "tests", "api/messages"].iter().any(|name| path.ends_with(name)) {
            continue;
        }
        if path.is_dir() {
            read_sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push((path.display().to_string(), fs::read_to_string(&path).unwrap()));
        }
    }
}

/// Returns every run of text between two quotation marks, which includes all simple string literals.
fn source_string_literals() -> BTreeSet<&'static str> {
    SOURCES.iter().flat_map(|(_, text)| text.split('"')).filter(|text| text.len() < 100).collect()
}

fn files_for_language(language: Language) -> impl Iterator<Item = &'static CatalogueFile> {
    catalogue_files().iter().filter(move |file| file.language_tag == language.tag())
}

/// Returns the sources that read an area through a generated struct.
fn consumer_sources(area: &str) -> Option<&'static [&'static str]> {
    let console = area.starts_with("console-").then_some(&["cluster/console/src"][..]);
    console.or((area == "document").then_some(&["documents/src", "workflows/src/state.rs"]))
}

/// Returns the arguments that a pattern prints, as opposed to those that only select a variant.
fn interpolated_arguments<'s>(pattern: &Pattern<&'s str>) -> BTreeSet<&'s str> {
    let is_inline = |element: &&PatternElement<&str>| {
        matches!(element, PatternElement::Placeable { expression: Expression::Inline(_) })
    };
    let elements = pattern.elements.iter().filter(is_inline).cloned().collect();
    pattern_variables(&Pattern { elements }).into_iter().collect()
}

/// Splits the text after a macro's opening parenthesis into the macro's arguments.
fn macro_arguments(text: &str) -> Vec<&str> {
    let (mut found, mut start, mut depth, mut is_quoted) = (Vec::new(), 0, 0, false);
    for (index, character) in text.char_indices() {
        match character {
            '"' if !text[..index].ends_with('\\') => is_quoted = !is_quoted,
            _ if is_quoted => {}
            ',' | ')' if depth == 0 => {
                found.push(text[start..index].trim());
                start = index + 1;
                if character == ')' {
                    break;
                }
            }
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    found.retain(|argument| !argument.is_empty());
    found
}

/// Returns each call of a macro: the file, the first argument, and the names of the others.
fn find_macro_calls(name: &str) -> Vec<(&'static str, &'static str, BTreeSet<&'static str>)> {
    let (mut found, opening) = (Vec::new(), format!("{name}!("));
    for (path, text) in SOURCES.iter() {
        for (index, _) in text.match_indices(&opening) {
            if text[..index].ends_with(|character: char| character.is_alphanumeric() || character == '_') {
                continue;
            }
            let arguments = macro_arguments(&text[index + opening.len()..]);
            let names = arguments[1..].iter().map(|argument| argument.split('=').next().unwrap().trim());
            found.push((path.as_str(), arguments[0], names.collect()));
        }
    }
    found
}

#[test]
fn files_are_valid_and_ids_are_unique_and_in_their_area() {
    for file in catalogue_files() {
        let name = format!("{}/{}", file.language_tag, file.feature_area);
        let language =
            Language::ALL.into_iter().find(|language| language.tag() == file.language_tag).expect(&name);
        if let Err((_, errors)) = FluentResource::try_new(file.fluent_source.to_owned()) {
            panic!("{name}: {errors:?}");
        }
        let mut known = BTreeSet::new();
        for (id, _) in file.patterns() {
            assert_eq!(
                file_for_message(language, &id).map(|file| file.feature_area),
                Some(file.feature_area),
                "{name}: {id}"
            );
            assert!(known.insert(id.clone()), "{name}: {id} is duplicated");
        }
    }
}

#[test]
fn every_language_has_every_id_with_the_same_arguments() {
    // Each message's arguments: all of them, and those that it prints.
    let messages = |language, area: &str| -> BTreeMap<String, [BTreeSet<&str>; 2]> {
        let patterns = files_for_language(language)
            .filter(|file| file.feature_area == area)
            .flat_map(CatalogueFile::patterns);
        patterns
            .map(|(id, pattern)| {
                (id, [pattern_variables(pattern).into_iter().collect(), interpolated_arguments(pattern)])
            })
            .collect()
    };
    for area in catalogue_files().iter().map(|file| file.feature_area).collect::<BTreeSet<_>>() {
        let has_english = files_for_language(Language::English).any(|file| file.feature_area == area);
        let languages = &Language::ALL[usize::from(!has_english)..];
        let expected = messages(languages[0], area);
        for language in languages {
            let actual = messages(*language, area);
            for id in expected.keys().chain(actual.keys()) {
                let (Some([used, _]), Some([passed, printed])) = (actual.get(id), expected.get(id)) else {
                    panic!("{id} is in only one of {:?} and {language:?}", languages[0]);
                };
                // A language without plurals may omit an argument that only selects a variant.
                assert!(used.is_subset(passed) && printed.is_subset(used), "{language:?}: {id}");
            }
        }
    }
}

#[test]
fn every_id_in_the_source_exists_and_receives_its_arguments() {
    let english: BTreeSet<String> =
        files_for_language(Language::English).flat_map(CatalogueFile::patterns).map(|(id, _)| id).collect();
    let by_id: Vec<_> =
        ["text", "translate", "translate_line", "translate_on_new_line", "translate_paragraph", "message"]
            .into_iter()
            .flat_map(find_macro_calls)
            .collect();
    assert!(by_id.len() > 500, "only {} calls were found", by_id.len());
    for (path, id, names) in by_id.into_iter().filter(|(_, id, _)| id.starts_with('"')) {
        let id = id.trim_matches('"');
        assert!(english.contains(id), "{path}: no message has the id {id}");
        assert_eq!(names, message_argument_names(id).into_iter().collect(), "{path}: {id}");
    }
    for (path, template, names) in find_macro_calls("fill") {
        // A template in a variable is checked by a debug assertion when it is formatted.
        let Some((_, field)) = template.rsplit_once('.') else { continue };
        let areas = files_for_language(Language::English)
            .filter(|file| consumer_sources(file.feature_area).is_some());
        let mut candidates = areas.map(|file| format!("{}-{}", file.feature_area, field.replace('_', "-")));
        assert!(
            candidates.any(|id| names == message_argument_names(&id).into_iter().collect()),
            "{path}: {template}"
        );
    }
}

#[test]
fn no_id_is_unused() {
    let quoted = source_string_literals();
    // Normalise source strings like ids: drop a trailing placeholder such as ` {currency}`, and treat
    // underscores as spaces.
    let codes = quoted.iter().map(|text| text.split(" {").next().unwrap());
    let codes: BTreeSet<String> = codes.map(|code| message_id_for_code("", code).replace('_', "-")).collect();
    let is_name_character = |character: char| character.is_alphanumeric() || character == '_';
    let mut unused = Vec::new();
    for file in files_for_language(Language::Chinese) {
        let reader = consumer_sources(file.feature_area);
        let readers = SOURCES
            .iter()
            .filter(|(path, _)| reader.unwrap_or_default().iter().any(|reader| path.contains(reader)));
        let fields = readers.flat_map(|(_, text)| text.split('.').skip(1));
        let fields: BTreeSet<_> =
            fields.filter_map(|text| text.split(|next| !is_name_character(next)).next()).collect();
        for id in message_ids(Language::Chinese, file.feature_area) {
            let key = &id[file.feature_area.len()..];
            let is_used = if reader.is_some() {
                fields.contains(key[1..].replace('-', "_").as_str())
            } else if AREAS_LOOKED_UP_BY_CODE.contains(&file.feature_area) {
                codes.contains(&key.replace('_', "-"))
            } else {
                let is_checked_by_fen =
                    ["cli-clap", "help", "logged", "terms-remedy"].contains(&file.feature_area);
                is_checked_by_fen || quoted.contains(id.as_str())
            };
            if !is_used {
                unused.push(id);
            }
        }
    }
    assert!(unused.is_empty(), "{unused:#?}");
}

#[test]
fn arguments_are_inserted_verbatim_without_isolation_marks() {
    let account = "{ $account } 340282366920938463463374607431768211455";
    let message = crate::message!("error-account-does-not-exist", account);
    assert_eq!(message.as_str(), format!("account {account} does not exist"));
    assert_eq!(message.render(Language::Chinese, str::to_owned), format!("没有账户 {account}"));
    assert_eq!(LocalizableMessage::from("no id").render(Language::Chinese, str::to_uppercase), "NO ID");
}

#[test]
fn codes_are_looked_up_in_their_area() {
    assert_eq!(Language::Chinese.message_for_code("term", "written off"), Some("核销"));
    assert_eq!(Language::Chinese.message_for_code("term", "act/365"), None);
    assert_eq!(Language::English.message_for_code("term", "written off"), None);
}
