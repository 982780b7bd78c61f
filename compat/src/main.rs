//! Used by `cargo xtask keep`: prints the externally visible names in the sources under a directory, for a
//! release's list.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let directory = std::env::args_os().nth(1).map_or_else(fen_kept::workspace, Into::into);
    let names: Vec<String> = fen_kept::externally_visible_names(&directory)?.into_iter().collect();
    println!("{}", names.join("\n"));
    Ok(())
}
