//! `fen relay`: executes the `fen-relay` program. It is built and installed separately, so that users who
//! need no events incur no cost for them.

#[allow(dead_code, reason = "`fen-relay` reads these arguments; here they only feed the help and the manual")]
#[path = "../../relay/src/arguments.rs"]
mod arguments;

pub(crate) use arguments::RelayArguments;

use crate::exit::{Exit, Failure};
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

/// Replaces this process with the relay, passing the same arguments. Returns only if it could not be started.
pub(crate) fn run() -> Result<Exit, Failure> {
    let not_found = Failure::unreachable(
        "the relay is a separate program, fen-relay, which was found neither next to fen nor on the PATH",
    )
    .with_help(
        "build it with `cargo build --release -p fen-relay` (add `--features kafka` for Apache \
         Kafka), and install it next to fen",
    );
    Err(exec_separate_program("relay", not_found))
}

/// Replaces this process with the program behind `fen COMMAND`. Returns why it could not be started.
pub(crate) fn exec_separate_program(command: &str, not_found: Failure) -> Failure {
    let name = format!("fen-{command}");
    let sibling = std::env::current_exe().map(|current_exe| current_exe.with_file_name(&name)).ok();
    let program = sibling.filter(|file| file.is_file()).unwrap_or_else(|| PathBuf::from(name));
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    if let Some(index) = arguments.iter().position(|argument| argument == command) {
        arguments.remove(index);
    }
    let error = Command::new(&program).args(arguments).exec();
    if error.kind() == io::ErrorKind::NotFound {
        return not_found;
    }
    Failure::unreachable(format!("{}: {error}", program.display()))
}
