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
use crate::relay::exec_separate_program;

/// Replaces this process with the program, passing the same arguments. Returns only if it could not be started.
pub(crate) fn run() -> Result<Exit, Failure> {
    let not_found = Failure::unreachable(
        "fen-interbank is a separate program, which was found neither next to fen nor on the PATH",
    )
    .with_help("build it with `cargo build --release -p fen-interbank`, and install it next to fen");
    Err(exec_separate_program("interbank", not_found))
}
