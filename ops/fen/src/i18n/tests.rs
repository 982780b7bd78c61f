//! Checks that each language translates every text that bank staff read, and has no unused entries.

use super::errors::{ERROR_TEMPLATES, parts};
use super::help::{CLAP_TEXTS, STAFF_COMMANDS, translate_command, value_help_texts};
use super::*;
use crate::Fen;
use clap::{Command, CommandFactory as _};
use fen_book::loan::product_status::ProductStatus;
use fen_deposits::DepositStatus;
use fen_terms::TermsStatus;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The modules of the staff commands, and those shared by all commands.
const STAFF_MODULES: [&str; 28] = [
    "access/proposals",
    "account",
    "batch",
    "books",
    "confirm",
    "customer",
    "day_end",
    "deposit",
    "errors",
    "gl",
    "ids",
    "interest",
    "loan",
    "order",
    "paper",
    "portfolio",
    "print",
    "product",
    "connect",
    "receivable",
    "interest_breakdown",
    "rule",
    "schedule",
    "search",
    "statement",
    "transfer",
    "trial_balance",
    "turnover",
];

/// The standard library's integer parsing errors.
const STD_ERRORS: [&str; 3] = [
    "cannot parse integer from empty string",
    "invalid digit found in string",
    "number too large to fit in target type",
];

/// A string literal in the source, with the code that precedes it.
struct Literal {
    before: String,
    text: String,
}

/// Returns the value of a string literal.
fn unescaped(literal: &str) -> String {
    let (mut out, mut rest) = (String::new(), literal.chars());
    while let Some(character) = rest.next() {
        match (character, character == '\\') {
            (_, true) => match rest.next() {
                Some('n') => out.push('\n'),
                Some('\n') => rest = rest.as_str().trim_start().chars(),
                Some(other) => out.push(other),
                None => {}
            },
            (character, false) => out.push(character),
        }
    }
    out
}

/// Returns all string literals of a source file, except those in comments, attributes and tests.
fn string_literals(source: &str) -> Vec<Literal> {
    let source = source.split("\n#[cfg(test)]\nmod tests").next().unwrap();
    let (mut found, mut offset, mut attribute) = (Vec::new(), 0, 0_i32);
    while let Some(character) = source[offset..].chars().next() {
        let rest = &source[offset..];
        if rest.starts_with("//") {
            offset += rest.find('\n').unwrap_or(rest.len());
        } else if rest.starts_with("'\"'") || rest.starts_with("'['") || rest.starts_with("']'") {
            offset += 3;
        } else if rest.starts_with("r#\"") {
            offset += rest.find("\"#").unwrap() + 2;
        } else if character == '"' {
            let mut end = 1;
            while !rest[end..].starts_with('"') {
                end += if rest[end..].starts_with('\\') {
                    2
                } else {
                    rest[end..].chars().next().unwrap().len_utf8()
                };
            }
            if attribute == 0 {
                let before = source[..offset].trim_end().chars().rev().take(60).collect::<Vec<char>>();
                let before = before.into_iter().rev().collect();
                found.push(Literal { before, text: unescaped(&rest[1..end]) });
            }
            offset += end + 1;
        } else {
            let is_attribute = attribute > 0 || rest.starts_with("#[");
            match character {
                '[' if is_attribute || source[..offset].ends_with('#') => attribute += 1,
                ']' if is_attribute => attribute -= 1,
                _ => {}
            }
            offset += character.len_utf8();
        }
    }
    found
}

/// Returns whether a text is more than a name, that is, has two adjacent words.
fn is_sentence(text: &str) -> bool {
    let words = text.split('{').map(|part| part.split_once('}').map_or(part, |(_, rest)| rest));
    let words = words.collect::<Vec<_>>().join("0");
    let words: Vec<&str> = words.split(' ').collect();
    let is_word = |word: &str| {
        let word = word.trim_matches(['.', ',', ':', ';', '?', '(', ')', '`', '\'']);
        word.len() > 1 && word.chars().all(|character| character.is_ascii_lowercase())
    };
    words.windows(2).any(|pair| is_word(pair[0]) && is_word(pair[1]))
}

fn sources(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Returns a module's literal if it requires a translation.
fn to_translate(module: &str, literal: Literal) -> Option<String> {
    let Literal { before, text } = literal;
    let text = text.trim_matches('\n');
    let follows_call = |calls: &[&str]| calls.iter().any(|call| before.ends_with(call));
    let is_translated = follows_call(&["translate!(", "translate(", "sense("]);
    let is_staff_module =
        STAFF_MODULES.iter().any(|known| module == *known || module.starts_with(&format!("{known}/")));
    let is_column_header = follows_call(&["Column::Text(", "Column::Number("]);
    // Commands for copy and paste are built with `format!` and not translated. Other languages omit English
    // plurals.
    let is_exempt = follows_call(&["expect(", "format!(", "starts_with("]) || before.contains("plural(");
    let needs_translation =
        is_translated || is_staff_module && (is_column_header || is_sentence(text) && !is_exempt);
    (needs_translation && text.chars().any(char::is_alphabetic)).then(|| text.to_owned())
}

/// Looks up the help texts of all staff commands.
fn help(look_up: &mut dyn FnMut(&str) -> Option<&'static str>) {
    let root = Fen::command();
    let about =
        |command: &Command| Command::new("fen").about(command.get_about().cloned().unwrap_or_default());
    for command in root.get_subcommands() {
        translate_command(about(command), look_up);
    }
    translate_command(about(&root).args(root.get_arguments().cloned()), look_up);
    for name in STAFF_COMMANDS {
        if let Some(command) = root.find_subcommand(name) {
            choices(command, look_up);
            translate_command(command.clone(), look_up);
        }
    }
    for text in CLAP_TEXTS.into_iter().chain(ERROR_TEMPLATES) {
        look_up(text);
    }
}

fn choices(command: &Command, look_up: &mut dyn FnMut(&str) -> Option<&'static str>) {
    for text in command.get_arguments().flat_map(value_help_texts) {
        look_up(&text);
    }
    command.get_subcommands().for_each(|subcommand| choices(subcommand, look_up));
}

#[test]
fn every_language_covers_exactly_the_staff_texts() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut files = Vec::new();
    sources(&source, &mut files);
    let (mut literals, mut required) = (BTreeSet::new(), BTreeSet::new());
    for file in files {
        let module = file.strip_prefix(&source).unwrap().with_extension("").display().to_string();
        if module.starts_with("i18n/chinese") || module == "i18n/tests" {
            continue;
        }
        for literal in string_literals(&fs::read_to_string(&file).unwrap()) {
            literals.insert(literal.text.trim_matches('\n').to_owned());
            required.extend(to_translate(&module, literal));
        }
    }
    // Names of states, roles and postings that are defined in lower layers.
    let (mut lower_layer_files, mut names) = (Vec::new(), String::new());
    sources(&source.join("../../../ledger"), &mut lower_layer_files);
    lower_layer_files.push(source.join("../../../cluster/access/src/proposal.rs"));
    for file in &lower_layer_files {
        // Joins string literals that continue on the next line.
        names.extend(fs::read_to_string(file).unwrap().split("\\\n").map(str::trim_start));
    }
    for language in LANGUAGES {
        let dictionary = Dictionary::new(language);
        let mut missing: BTreeSet<String> =
            required.iter().filter(|text| dictionary.get(text).is_none()).cloned().collect();
        let mut used = BTreeSet::new();
        help(&mut |english| {
            let found = dictionary.get(english);
            if found.is_some() { &mut used } else { &mut missing }.insert(english.to_owned());
            found
        });
        let is_used = |english: &str| {
            // A name may be combined with a disambiguation or a currency.
            let word = english.split(" (").next().unwrap();
            let forms = [english.to_owned(), word.to_owned(), word.replace(' ', "_"), format!("{word} {{}}")];
            used.contains(english)
                || literals.contains(english)
                || STD_ERRORS.contains(&english)
                || forms.iter().any(|text| names.contains(&format!("\"{text}\"")))
        };
        let stale: Vec<&str> = dictionary.texts.keys().copied().filter(|text| !is_used(text)).collect();
        let count: usize = language.texts.iter().map(|texts| texts.len()).sum();
        let mut known = BTreeSet::new();
        let duplicates =
            language.texts.iter().flat_map(|texts| texts.iter()).filter(|(text, _)| !known.insert(text));
        let duplicates: Vec<&str> = duplicates.map(|(text, _)| *text).collect();
        let list = |texts: Vec<&str>| format!("{texts:#?}");
        assert!(
            missing.is_empty() && stale.is_empty() && duplicates.is_empty(),
            "{}, {count} texts\nmissing:{}\nunused:{}\nduplicated:{}",
            language.locale,
            list(missing.iter().map(String::as_str).collect()),
            list(stale),
            list(duplicates)
        );
    }
}

#[test]
fn translations_have_the_english_placeholders() {
    for (english, text) in LANGUAGES.iter().flat_map(|language| language.texts.concat()) {
        // Braces in JSON examples are not placeholders.
        if !english.contains("{}") {
            continue;
        }
        let placeholders: Vec<&str> = text
            .split('{')
            .skip(1)
            .map(|placeholder| placeholder.split('}').next().unwrap_or_default())
            .collect();
        let count = placeholder_count(english);
        let are_numbered = placeholders
            .iter()
            .all(|placeholder| placeholder.parse().is_ok_and(|placeholder: usize| placeholder < count));
        assert!(are_numbered || placeholders == vec![""; count], "{english:?}: {text:?}");
    }
}

#[test]
fn terms_help_is_translated_in_every_language() {
    let products = ProductStatus::ALL.iter().map(|status| status.help());
    let loans = TermsStatus::ALL.iter().map(|status| status.help());
    let deposits = DepositStatus::ALL.iter().map(|status| status.help());
    let all: Vec<&str> = products.chain(loans).chain(deposits).filter(|help| !help.is_empty()).collect();
    for language in LANGUAGES {
        let dictionary = Dictionary::new(language);
        let missing: Vec<&&str> = all.iter().filter(|help| dictionary.get(help).is_none()).collect();
        assert!(missing.is_empty(), "{}: {missing:#?}", language.locale);
    }
}

#[test]
fn rejections_with_a_remedy_are_translated() {
    for language in LANGUAGES {
        let rejections = Dictionary::new(language).rejections;
        let untranslated: Vec<&str> = crate::order::HELP
            .iter()
            .map(|(status, _)| *status)
            .filter(|status| !rejections.contains_key(status))
            .collect();
        assert!(untranslated.is_empty(), "{}: {untranslated:?}", language.locale);
    }
}

#[test]
fn first_non_empty_variable_selects_the_language() {
    for (variables, locale) in [
        (&[("LANG", "zh_CN.UTF-8")][..], Some("zh")),
        (&[("LANG", "zh_CN.UTF-8"), ("LC_MESSAGES", "en_GB.UTF-8")], None),
        (&[("LANG", "en_US.UTF-8"), ("LC_MESSAGES", "zh_CN"), ("LC_ALL", "")], Some("zh")),
        (&[("LANG", "zh_CN.UTF-8"), ("LC_ALL", "C")], None),
        (&[("LC_ALL", "de_DE.UTF-8"), ("FEN_LANG", "zh")], Some("zh")),
        (&[("LC_ALL", "zh_CN.UTF-8"), ("FEN_LANG", "en")], None),
        (&[], None),
    ] {
        let value = |name: &str| {
            variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
        };
        assert_eq!(select_language(value).map(|language| language.locale), locale, "{variables:?}");
    }
}

#[test]
fn lower_layer_errors_match_their_templates() {
    let template = "{} is in use by process {}: stop it";
    assert_eq!(parts(template, "/a is in use by process 7: stop it"), Some(vec!["/a", "7"]));
    assert_eq!(parts(template, "/a is in use by process 7"), None);
    assert_eq!(parts("refused: {}", "the file was refused: it is empty"), None);
}

#[test]
fn arguments_follow_the_translation_order() {
    assert_eq!(fill("\nPaid {} from {}.\n", &[&"5.00", &7]), "\nPaid 5.00 from 7.\n");
    assert_eq!(substitute("从 {1} 付 {0}", &[&"5.00", &7]), "从 7 付 5.00");
    assert_eq!(
        substitute("{} and {}", &[&"{1}", &"b"]),
        "{1} and b",
        "arguments are not expanded as templates"
    );
    assert_eq!((placeholder_count("{} of {}"), placeholder_count("")), (2, 0));
}
