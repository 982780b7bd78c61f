//! Parses a documentation page for the tests: its shell blocks with their documented output, and the names
//! that its prose mentions.
//!
//! Test directives are hidden from readers in a comment on the line above a block:
//!
//! | comment | meaning for the block |
//! |---|---|
//! | none | runs and exits 0 |
//! | `exits 1` | runs and exits with that code |
//! | `beside, until: TEXT` | is one background command that runs until the page ends; the next block waits for TEXT |
//! | `not run: REASON` | needs something that tests lack, so only its commands and flags are checked |
//!
//! A `text` block directly below a shell block is its expected output. There, `...` matches any text within a
//! line or, alone on a line, any number of lines. Whitespace and empty lines are ignored.

use std::path::{Path, PathBuf};

/// A documentation page and its path.
pub(crate) struct Page {
    pub(crate) file: PathBuf,
    pub(crate) text: String,
}

/// The directive for a block.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum CodeBlockDirective {
    Runs { exit: i32 },
    Background { until: String },
    NotRun,
}

/// A block of shell commands.
#[derive(Debug)]
pub(crate) struct ShellCodeBlock {
    pub(crate) line: usize,
    pub(crate) directive: CodeBlockDirective,
    pub(crate) script: String,
    pub(crate) output: Option<String>,
}

const DEFAULT_DIRECTIVE: CodeBlockDirective = CodeBlockDirective::Runs { exit: 0 };

impl CodeBlockDirective {
    fn parse(comment: &str) -> Self {
        if comment.starts_with("not run: ") {
            return Self::NotRun;
        }
        if let Some(until) = comment.strip_prefix("beside, until: ") {
            return Self::Background { until: until.to_owned() };
        }
        comment
            .strip_prefix("exits ")
            .map_or(DEFAULT_DIRECTIVE, |code| Self::Runs { exit: code.parse().unwrap() })
    }
}

impl Page {
    /// Reads a page from the repository.
    pub(crate) fn read(file: &Path) -> Self {
        let text =
            std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        Self { file: file.to_owned(), text }
    }

    /// Returns the page's shell blocks, in order.
    pub(crate) fn blocks(&self) -> Vec<ShellCodeBlock> {
        let mut blocks: Vec<ShellCodeBlock> = Vec::new();
        let (mut directive, mut follows_shell_block) = (DEFAULT_DIRECTIVE, false);
        let mut lines = self.text.lines().enumerate();
        while let Some((index, line)) = lines.next() {
            if let Some(language) = line.strip_prefix("```") {
                let body: Vec<&str> =
                    lines.by_ref().map(|(_, line)| line).take_while(|line| *line != "```").collect();
                let body = body.join("\n");
                assert!(
                    !["bash", "console", "shell"].contains(&language),
                    "{}:{}: put commands in an `sh` block, without a prompt",
                    self.file.display(),
                    index + 1
                );
                let is_shell = language == "sh";
                if is_shell {
                    blocks.push(ShellCodeBlock {
                        line: index + 1,
                        directive: directive.clone(),
                        script: body,
                        output: None,
                    });
                } else if language == "text" && follows_shell_block {
                    blocks.last_mut().expect("a shell block precedes this one").output = Some(body);
                }
                (directive, follows_shell_block) = (DEFAULT_DIRECTIVE, is_shell);
            } else if let Some(comment) = comment(line) {
                directive = CodeBlockDirective::parse(comment);
            } else if !line.is_empty() {
                (directive, follows_shell_block) = (DEFAULT_DIRECTIVE, false);
            }
        }
        blocks
    }

    /// Returns the lines outside blocks and comments, with their line numbers.
    pub(crate) fn prose(&self) -> impl Iterator<Item = (usize, &str)> {
        let mut is_in_a_block = false;
        self.text.lines().enumerate().filter_map(move |(index, line)| {
            let is_fence = line.starts_with("```");
            is_in_a_block ^= is_fence;
            (!is_fence && !is_in_a_block && comment(line).is_none()).then_some((index + 1, line))
        })
    }

    /// Returns the link anchors of the page's section headings.
    pub(crate) fn anchors(&self) -> Vec<String> {
        let titles = self.prose().filter(|(_, line)| line.starts_with('#'));
        titles.map(|(_, line)| anchor(line.trim_start_matches('#').trim())).collect()
    }
}

fn comment(line: &str) -> Option<&str> {
    line.strip_prefix("<!-- ")?.strip_suffix(" -->")
}

fn anchor(title: &str) -> String {
    let characters =
        title.chars().filter(|character| character.is_alphanumeric() || " -_".contains(*character));
    characters.collect::<String>().to_lowercase().replace(' ', "-")
}

/// Returns the backtick-quoted spans of a line.
pub(crate) fn inline_code_spans(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

/// Returns the targets of a line's links within the repository.
pub(crate) fn repository_link_targets(line: &str) -> impl Iterator<Item = &str> {
    let targets = line.split("](").skip(1).filter_map(|rest| rest.split_once(')'));
    targets.map(|(target, _)| target).filter(|target| !target.contains("://"))
}

/// Returns the invocations of `fen` in a script.
pub(crate) fn fen_invocations(script: &str) -> Vec<String> {
    let script = script.replace("\\\n", " ");
    let parts = script.lines().flat_map(|line| {
        let (command, _comment) = line.split_once(" #").unwrap_or((line, ""));
        command.split(['|', '&', ';'])
    });
    let commands = parts.map(|part| {
        let part = part.trim();
        part.strip_prefix("do ").or(part.strip_prefix("sudo ")).unwrap_or(part)
    });
    commands.filter(|command| command.starts_with("fen ")).map(str::to_owned).collect()
}

/// Returns whether a command's output matches the documented output.
pub(crate) fn output_matches(expected: &str, actual: &str) -> bool {
    fn normalise(text: &str) -> Vec<String> {
        let lines = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
        lines.filter(|line| !line.is_empty()).collect()
    }
    lines_match(&normalise(expected), &normalise(actual))
}

fn lines_match(expected: &[String], actual: &[String]) -> bool {
    let Some((first, others)) = expected.split_first() else { return actual.is_empty() };
    if first == "..." {
        return (0..=actual.len()).any(|skipped| lines_match(others, &actual[skipped..]));
    }
    actual.split_first().is_some_and(|(line, rest)| line_matches(first, line) && lines_match(others, rest))
}

fn line_matches(expected: &str, actual: &str) -> bool {
    let Some((first, others)) = expected.split_once("...") else { return expected == actual };
    let Some(mut rest) = actual.strip_prefix(first) else { return false };
    let mut literals = others.split("...").peekable();
    while let Some(literal) = literals.next() {
        if literals.peek().is_none() {
            return rest.ends_with(literal);
        }
        let Some((_skipped, after)) = rest.split_once(literal) else { return false };
        rest = after;
    }
    true
}

#[test]
fn ellipsis_matches_variable_output() {
    assert!(output_matches("a  ...  c\n...\nz", "a b b c\n\nx\n  y\nz\n"));
    assert!(output_matches("...", "") && output_matches("a...", "a") && output_matches("...a", "ba"));
    assert!(
        !output_matches("a ... c", "a b d")
            && !output_matches("a", "a\nb")
            && !output_matches("a\nb", "a")
            && !output_matches("a...a", "a")
    );
}

#[test]
fn blocks_are_parsed_from_a_page() {
    let text = "# A page\n\n<!-- exits 1 -->\n```sh\nfen pay 1 \\\n  2 3 # dear; me\n```\n```text\nno\n```\n\
                Words.\n```text\nno output\n```\n<!-- not run: it is late -->\n```sh\nls | fen exec\n```\n";
    let page = Page { file: PathBuf::from("page.md"), text: text.to_owned() };
    let [first, second] = &page.blocks()[..] else { panic!("expected two blocks") };
    assert_eq!(
        (first.line, &first.directive, first.output.as_deref()),
        (4, &CodeBlockDirective::Runs { exit: 1 }, Some("no"))
    );
    assert_eq!(fen_invocations(&first.script), ["fen pay 1    2 3"]);
    assert_eq!((&second.directive, second.output.as_deref()), (&CodeBlockDirective::NotRun, None));
    assert_eq!(fen_invocations(&second.script), ["fen exec"]);
    assert_eq!(page.anchors(), ["a-page"]);
    assert_eq!(page.prose().map(|(line, _)| line).collect::<Vec<_>>(), [1, 2, 11]);
}
