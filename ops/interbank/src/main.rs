//! The `fen-interbank` program. See the library's documentation.

fn main() -> std::process::ExitCode {
    fen_interbank::main()
}
