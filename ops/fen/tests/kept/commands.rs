//! Lists the commands of `fen`, with their flags and possible values, by parsing its help output.

use crate::nodes::fen;
use std::collections::BTreeSet;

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

/// Returns all commands, flags and values, one per line.
pub(crate) fn list_all() -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    let mut pending = vec![Vec::new()];
    while let Some(command) = pending.pop() {
        for subcommand in list(&command, &mut lines) {
            pending.push(command.iter().cloned().chain([subcommand]).collect());
        }
    }
    lines
}
