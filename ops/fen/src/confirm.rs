//! Confirmation prompts for irreversible actions. Only users at a terminal are prompted, not scripts.

use crate::exit::Failure;
use std::io::{BufRead as _, IsTerminal as _, Write as _};

/// Returns whether the process is attached to an interactive terminal.
pub(crate) fn is_interactive() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Prompts for yes or no. Only "yes" or its first letter counts as yes.
pub(crate) fn prompt_yes_no(prompt: &str) -> Result<bool, Failure> {
    Ok(is_yes(&prompt_line(&format!("{prompt} [y/N]"))?))
}

/// Prompts for a line of input.
pub(crate) fn prompt_line(prompt: &str) -> Result<String, Failure> {
    let input_error =
        |error| Failure::unreachable(translate!("cli-common-cannot-read-standard-input", error));
    let mut terminal = std::io::stderr().lock();
    terminal
        .write_all(format!("{prompt} ").as_bytes())
        .and_then(|()| terminal.flush())
        .map_err(input_error)?;
    let mut input = String::new();
    std::io::stdin().lock().read_line(&mut input).map_err(input_error)?;
    Ok(input.trim().to_owned())
}

fn is_yes(input: &str) -> bool {
    ["y", "yes", "是"].contains(&input.trim().to_lowercase().as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_explicit_yes_confirms() {
        assert!(is_yes("y\n") && is_yes(" Yes \r\n"));
        assert!(!is_yes("") && !is_yes("n") && !is_yes("yesterday"));
    }
}
