//! Lists the commands of `fen`, with their flags and possible values, by parsing its help output.

use crate::nodes::fen;
use std::collections::BTreeSet;

/// The hidden aliases of commands, each with the primary name. The help omits them.
const COMMAND_ALIASES: [(&str, &str); 3] = [
    ("paper", "document"),
    ("batch standing give", "batch standing create"),
    ("receivable pass", "receivable assign"),
];

/// The hidden aliases of flags: the command, the alias, a valid value if it takes one, and the primary name.
const FLAG_ALIASES: [(&str, &str, Option<&str>, &str); 6] = [
    ("batch result", "--form", Some("csv"), "--format"),
    ("batch statement", "--form", Some("camt.054"), "--format"),
    ("bench", "--crossing", Some("1"), "--cross-shard"),
    ("bench", "--refused", Some("1"), "--rejected"),
    ("bench", "--under-way", Some("1"), "--in-flight"),
    ("interest", "--reckoned", None, "--breakdown"),
];

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

fn help(command: &[String]) -> String {
    let output = fen().args(command).arg("--help").output().unwrap();
    assert!(output.status.success(), "fen {command:?} --help");
    String::from_utf8(output.stdout).unwrap()
}

/// Parses the values in `[possible values: a, b]`, or in lines like `- a: description`.
fn values(line: &str) -> Vec<&str> {
    if let Some((_, list)) = line.split_once("[possible values: ") {
        return list.trim_end_matches(']').split(", ").collect();
    }
    let described = line.trim().strip_prefix("- ").and_then(|rest| rest.split_once(':'));
    described.map(|(value, _)| value).into_iter().collect()
}

/// Adds one command's lines and returns its subcommands.
fn list(command: &[String], lines: &mut BTreeSet<String>) -> Vec<String> {
    let name = ["fen"].into_iter().chain(command.iter().map(String::as_str)).collect::<Vec<_>>().join(" ");
    lines.insert(name.clone());
    let (mut section, mut subcommands, mut flag, mut position) =
        (String::new(), Vec::new(), String::new(), 0);
    for line in help(command).lines() {
        let indent = line.len() - line.trim_start().len();
        let first = line.split_whitespace().next().unwrap_or_default();
        match (section.as_str(), indent) {
            (_, 0) if !line.is_empty() => line.clone_into(&mut section),
            ("Commands:", 2) if first != "help" => subcommands.push(first.to_owned()),
            ("Arguments:", 2) => {
                position += 1;
                flag = format!("{name} argument {position}");
                lines.insert(flag.clone());
            }
            ("Options:", 2 | 6) if first.starts_with('-') => {
                let mut words = line.split_whitespace().skip_while(|word| !word.starts_with("--"));
                flag = format!("{name} {}", words.next().unwrap());
                let takes_value = words.next().is_some_and(|word| word.starts_with('<'));
                lines.insert(if takes_value { format!("{flag} VALUE") } else { flag.clone() });
            }
            _ => {}
        }
        if matches!(section.as_str(), "Arguments:" | "Options:") {
            lines.extend(values(line).into_iter().map(|value| format!("{flag} = {value}")));
        }
    }
    subcommands
}

/// Returns all commands, flags and values, one per line, including the hidden aliases that `fen` accepts.
pub(crate) fn list_commands_and_flags() -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    let mut pending = vec![Vec::new()];
    for (alias, primary) in COMMAND_ALIASES {
        let summary = |command: &str| help(&words(command)).lines().next().map(str::to_owned);
        assert_eq!(summary(alias), summary(primary), "fen {alias}");
        pending.push(words(alias));
    }
    while let Some(command) = pending.pop() {
        for subcommand in list(&command, &mut lines) {
            pending.push(command.iter().cloned().chain([subcommand]).collect());
        }
    }
    for (command, alias, value, primary) in FLAG_ALIASES {
        // An unknown flag before `--help` is an error.
        help(&words(&format!("{command} {alias} {}", value.unwrap_or_default())));
        let prefix = format!("fen {command} {primary}");
        let suffixes = lines.iter().filter_map(|line| line.strip_prefix(&prefix));
        let suffixes = suffixes.filter(|suffix| suffix.is_empty() || suffix.starts_with(' '));
        let aliased: Vec<String> = suffixes.map(|suffix| format!("fen {command} {alias}{suffix}")).collect();
        lines.extend(aliased);
    }
    lines
}
