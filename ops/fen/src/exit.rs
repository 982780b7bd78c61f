//! How a command of `fen` ends: the exit codes, and the sentence that goes to stderr.

use crate::i18n::translate_error;
use std::fmt;
use std::process::ExitCode;

/// The exit codes, the same for every command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Exit {
    /// Done, and nothing was found wrong.
    Done,
    /// The input was refused, or something was found wrong.
    Rejected,
    /// The command was called wrongly.
    Usage,
    /// What it needs cannot be reached or opened.
    Unreachable,
}

impl Exit {
    /// The number that the shell sees.
    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Rejected => 1,
            Self::Usage => 2,
            Self::Unreachable => 3,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit.code())
    }
}

/// Commands that are whole but for the books.
const COMPLETE_COMMANDS: [&str; 10] = [
    "batch run",
    "batch standing list",
    "batch status",
    "day-end status",
    "portfolio",
    "proposals",
    "search accounts",
    "search transfers --flag pending",
    "trial-balance",
    "verify",
];

/// Why a command stopped: what is wrong and where, and what to do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Failure {
    exit: Exit,
    message: String,
    help: Option<String>,
}

impl Failure {
    /// What `translate!` did not make is translated here: texts without parts, and what layers below say.
    fn new(exit: Exit, message: &str) -> Self {
        Self { exit, message: translate_error(message), help: None }
    }

    /// The input is wrong, or was refused.
    pub(crate) fn rejected(message: impl Into<String>) -> Self {
        Self::new(Exit::Rejected, &message.into())
    }

    /// The command, a configuration or a mapping is wrong.
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, &message.into())
    }

    /// Something cannot be opened, read, written or reached.
    pub(crate) fn unreachable(message: impl Into<String>) -> Self {
        Self::new(Exit::Unreachable, &message.into())
    }

    /// Adds what the reader can do about it.
    #[must_use]
    pub(crate) fn help(self, help: impl Into<String>) -> Self {
        Self { help: Some(translate_error(&help.into())), ..self }
    }

    /// With the books named in every command that the help proposes whole, so that it can be pasted.
    #[must_use]
    pub(crate) fn with_ledger_arguments(self, books: &str) -> Self {
        let complete = |help: String, command: &&str| {
            help.replace(&format!("`fen {command}`"), &format!("`fen {command}{books}`"))
        };
        Self { help: self.help.map(|help| COMPLETE_COMMANDS.iter().fold(help, complete)), ..self }
    }

    /// How the process ends because of it.
    pub(crate) fn exit(&self) -> Exit {
        self.exit
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match &self.help {
            Some(help) => f.write_str(&translate!("\n  help: {}", help)),
            None => Ok(()),
        }
    }
}

/// Prints to standard output. Who closed it has read enough: that ends the command, quietly.
pub(crate) fn print_stdout(text: &str) -> Result<(), Failure> {
    use std::io::Write as _;
    let mut out = fen_export::output();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(|error| Failure::unreachable(translate!("standard output cannot be written: {}", error)))
}

/// Prints to standard error, where somebody may or may not read it.
pub(crate) fn print_stderr(message: fmt::Arguments<'_>) {
    use std::io::Write as _;
    // Nobody is left who could be told that it failed.
    std::io::stderr().write_fmt(message).unwrap_or_default();
}
