//! `fen interbank`: executes the `fen-interbank` program. It is built and installed separately, so that it
//! does not lengthen the build of `fen`.

#[allow(
    dead_code,
    unreachable_pub,
    reason = "`fen-interbank` reads these arguments; here they only feed the help and the manual"
)]
#[path = "../../interbank/src"]
mod program {
    pub(super) mod arguments;
    mod cards {
        pub(super) mod arguments;
    }
    mod screening {
        pub(super) mod arguments;
    }
}

pub(crate) use program::arguments::InterbankArguments;

use crate::exit::{Exit, Failure};
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

const INTERBANK_PROGRAM: &str = "fen-interbank";

/// Replaces this process with the program, passing the same arguments. Returns only if it could not be started.
pub(crate) fn run() -> Result<Exit, Failure> {
    let sibling =
        std::env::current_exe().map(|current_exe| current_exe.with_file_name(INTERBANK_PROGRAM)).ok();
    let program = sibling.filter(|file| file.is_file()).unwrap_or_else(|| PathBuf::from(INTERBANK_PROGRAM));
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    if let Some(index) = arguments.iter().position(|argument| argument == "interbank") {
        arguments.remove(index);
    }
    let error = Command::new(&program).args(arguments).exec();
    Err(if error.kind() == io::ErrorKind::NotFound {
        Failure::unreachable(
            "fen-interbank is a separate program, which was found neither next to fen nor on the PATH",
        )
        .with_help("build it with `cargo build --release -p fen-interbank`, and install it next to fen")
    } else {
        Failure::unreachable(format!("{}: {error}", program.display()))
    })
}
