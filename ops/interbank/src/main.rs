//! The `fen-interbank` program. See the library's documentation.

/// With the system's allocator, allocation takes a fifth of the service's CPU time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    fen_interbank::main()
}
