//! `cargo xtask proto`: regenerates the Rust code for the client protocol.

fn main() -> Result<(), fen_api_generate::GenerateError> {
    fen_api_generate::write()
}
