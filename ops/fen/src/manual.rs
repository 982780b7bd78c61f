//! `fen completions` and `fen manual`: shell completions and man pages, generated from the argument
//! definitions.

use crate::Cli;
use crate::exit::{Exit, Failure, print_text};
use clap::{Args, CommandFactory as _};
use clap_complete::Shell;
use std::path::PathBuf;

/// Print shell completions.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen completions bash > /usr/share/bash-completion/completions/fen

The Debian package installs them.")]
pub(crate) struct CompletionsArguments {
    /// The shell.
    #[arg(value_enum)]
    shell: Shell,
}

/// Write a man page for each command into a directory.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen manual ~/.local/share/man/man1

The Debian package installs them.")]
pub(crate) struct ManualArguments {
    /// The directory. Created if missing.
    folder: PathBuf,
}

/// Runs `fen completions`.
pub(crate) fn print_shell_completions(arguments: &CompletionsArguments) -> Result<Exit, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut Cli::command(), "fen", &mut script);
    print_text(&String::from_utf8_lossy(&script))
}

/// Runs `fen manual`.
pub(crate) fn write_man_pages(arguments: &ManualArguments) -> Result<Exit, Failure> {
    let folder = &arguments.folder;
    let written =
        std::fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(Cli::command(), folder));
    written
        .map_err(|error| Failure::unreachable(format!("{} cannot be written: {error}", folder.display())))?;
    Ok(Exit::Success)
}
