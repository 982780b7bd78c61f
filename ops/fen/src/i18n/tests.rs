//! Checks that everything bank staff read comes from the catalogue, and checks the areas that are keyed by
//! commands and statuses. `fen-messages` checks the others.

use super::help::{STAFF_COMMANDS, translate_command, value_help};
use crate::Cli;
use clap::{Command, CommandFactory as _};
use fen_book::loan::product_status::ProductStatus;
use fen_deposits::DepositStatus;
use fen_messages::{Language, message_ids};
use fen_terms::TermsStatus;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The modules of the staff commands, and those shared by all commands.
const STAFF_MODULES: [&str; 31] = [
    "access/proposals",
    "account",
    "batch",
    "books",
    "confirm",
    "collections",
    "customer",
    "day_end",
    "deposit",
    "document",
    "errors",
    "gl",
    "ids",
    "interest",
    "loan",
    "microfinance",
    "order",
    "portfolio",
    "print",
    "product",
    "connect",
    "receivable",
    "interest_breakdown",
    "rule",
    "suspense",
    "schedule",
    "search",
    "statement",
    "transfer",
    "trial_balance",
    "turnover",
];

/// A string literal in the source, with the code that precedes it.
struct SourceStringLiteral {
    preceding_code: String,
    text: String,
}

/// Returns the value of a string literal.
fn unescape_literal(literal: &str) -> String {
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
fn string_literals(source: &str) -> Vec<SourceStringLiteral> {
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
                let preceding_code =
                    source[..offset].trim_end().chars().rev().take(60).collect::<Vec<char>>();
                let preceding_code = preceding_code.into_iter().rev().collect();
                found.push(SourceStringLiteral { preceding_code, text: unescape_literal(&rest[1..end]) });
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

fn collect_source_files(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect_source_files(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Returns the languages other than English.
fn non_english_languages() -> impl Iterator<Item = Language> {
    Language::ALL.into_iter().filter(|language| *language != Language::English)
}

/// Returns whether a literal in a staff module is English text that belongs in the catalogue.
fn needs_translation(SourceStringLiteral { preceding_code, text }: &SourceStringLiteral) -> bool {
    let follows_call = |calls: &[&str]| calls.iter().any(|call| preceding_code.ends_with(call));
    let is_column_header = follows_call(&[".text(", ".number("]);
    // Commands for copy and paste are built with `format!` and not translated.
    let is_exempt =
        follows_call(&["expect(", "format!(", "starts_with("]) || preceding_code.contains("plural(");
    (is_column_header || is_sentence(text) && !is_exempt) && text.chars().any(char::is_alphabetic)
}

#[test]
fn staff_commands_have_no_inline_text() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let (mut files, mut inline) = (Vec::new(), Vec::new());
    collect_source_files(&source, &mut files);
    for file in files {
        let module = file.strip_prefix(&source).unwrap().with_extension("");
        if STAFF_MODULES.iter().any(|known| module.starts_with(known)) {
            let literals = string_literals(&fs::read_to_string(&file).unwrap()).into_iter();
            inline.extend(literals.filter(needs_translation).map(|literal| (module.clone(), literal.text)));
        }
    }
    assert!(inline.is_empty(), "move these texts to the catalogue: {inline:#?}");
}

/// Returns the id and the English text of each help text of a command and its subcommands.
fn help_texts(command: &Command) -> BTreeMap<String, String> {
    let mut texts: BTreeMap<String, String> = value_help(command, "help").into_iter().collect();
    translate_command(command.clone(), "help", &mut |id, english| {
        texts.insert(id.to_owned(), english.to_string());
        None
    });
    texts
}

#[test]
fn help_of_staff_commands_is_translated() {
    let root = Cli::command();
    let all = help_texts(&root);
    let mut required = help_texts(&Command::new("fen").args(root.get_arguments().cloned()));
    let summaries = root.get_subcommands().map(|command| format!("help-fen-{}", command.get_name()));
    required.extend(
        summaries.chain(["help-fen".to_owned()]).filter_map(|id| Some((id.clone(), all.get(&id)?.clone()))),
    );
    let staff_commands = STAFF_COMMANDS.iter().map(|name| root.find_subcommand(name).unwrap().clone());
    required.extend(help_texts(&Command::new("fen").subcommands(staff_commands)));
    for language in non_english_languages() {
        let missing: Vec<_> = required.iter().filter(|(id, _)| language.find_message(id).is_none()).collect();
        let unused: Vec<_> =
            message_ids(language, "help").into_iter().filter(|id| !all.contains_key(id)).collect();
        assert!(missing.is_empty() && unused.is_empty(), "missing: {missing:#?}\nunused: {unused:#?}");
        for (id, english) in &required {
            // A remark may follow an example after several spaces.
            let examples = english.lines().filter(|line| line.starts_with("  fen "));
            for example in examples.filter_map(|line| line.trim().split("   ").next()) {
                assert!(
                    language.find_message(id).unwrap().contains(example),
                    "{id} lacks the example {example}"
                );
            }
        }
    }
}

#[test]
fn remedies_for_invalid_terms_are_translated() {
    let products = ProductStatus::ALL.iter().map(|status| ("product", status.name(), status.help()));
    let loans = TermsStatus::ALL.iter().map(|status| ("loan", status.name(), status.help()));
    let deposits = DepositStatus::ALL.iter().map(|status| ("deposit", status.name(), status.help()));
    let with_help = products.chain(loans).chain(deposits).filter(|(_, _, help)| !help.is_empty());
    let expected: BTreeSet<_> =
        with_help.map(|(subject, status, _)| format!("terms-remedy-{subject}-{status}")).collect();
    for language in non_english_languages() {
        assert_eq!(message_ids(language, "terms-remedy").into_iter().collect::<BTreeSet<_>>(), expected);
    }
}

#[test]
fn rejections_with_a_remedy_are_translated() {
    for language in non_english_languages() {
        for id in message_ids(language, "cli-remedy") {
            let status = id.trim_start_matches("cli-remedy-");
            let message = language
                .message_for_code("cli-status", status)
                .or(language.message_for_code("status", status));
            assert!(message.is_some(), "{}: {status}", language.tag());
        }
    }
}
