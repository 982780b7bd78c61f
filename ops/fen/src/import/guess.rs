//! `fen import --guess`: prints a proposed mapping and shows how it interprets the first rows.

use crate::confirm::prompt_line;
use crate::exit::{Exit, Failure, print_stdout};
use crate::print::{self, Table};
use crate::progress::import_progress_callback;
use fen_import::{MappingDraft, MappingPreview, preview_mapping};
use fen_tabular::TextEncoding;
use std::fmt::Write as _;
use std::io::{IsTerminal as _, Write as _};
use std::path::Path;

/// Runs the command: prints the mapping and, on a terminal, offers to save it next to the file.
/// `display_path` is the file's display name, since `file` may be a temporary copy of a pipe.
pub(super) fn run(
    file: &Path,
    display_path: &Path,
    encoding: Option<TextEncoding>,
    json: bool,
) -> Result<Exit, Failure> {
    let is_interactive = !json && std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    let mut draft = MappingDraft::infer(file, display_path, encoding)?;
    if is_interactive && draft.is_currency_unknown() {
        draft.set_currency(&prompt_line("Currency of the amounts (three-letter code, such as EUR)?")?)?;
    }
    let text = draft.render_mapping();
    let unknown = draft.is_currency_unknown();
    // The interpretation of the rows does not depend on the currency.
    let readable = if unknown { text.replacen("\nnumber = 0 ", "\nnumber = 1 ", 1) } else { text.clone() };
    let MappingPreview { rows, error } = preview_mapping(file, &readable, &import_progress_callback());
    let error = error.map(|error| Failure::from(error).to_string());
    let currency =
        unknown.then(|| "the file does not specify a currency: set its number under [ledger]".to_owned());
    let warnings: Vec<String> = draft.warnings().iter().cloned().chain(currency).chain(error).collect();
    if json {
        let object = serde_json::json!({ "map": text, "rows": rows, "doubts": warnings });
        print_stdout(&format!("{object}\n"))?;
    } else {
        print_stdout(&text)?;
        eprint!("{}", format_preview(display_path, &rows, &warnings));
    }
    if is_interactive {
        offer_to_save_mapping(display_path, &text)?;
    }
    Ok(if warnings.is_empty() { Exit::Success } else { Exit::Rejected })
}

fn format_preview(file: &Path, rows: &[[String; 5]], warnings: &[String]) -> String {
    let mut out = String::new();
    if !rows.is_empty() {
        let table = Table::of(rows)
            .text("date", |row| &row[0])
            .text("account", |row| &row[1])
            .number("amount", |row| &row[2])
            .number("balance", |row| &row[3])
            .text("key", |row| &row[4]);
        out.push_str("\nThe first rows with this mapping (positive amounts credit the account):\n");
        out.push_str(&table.render());
    }
    for warning in warnings {
        writeln!(out, "check: {warning}").expect("writing to a string cannot fail");
    }
    let next = "save the mapping to a file and do a dry run without --data";
    writeln!(
        out,
        "next: {next}: fen import {} --map MAP.toml",
        print::shell_quote(&file.display().to_string())
    )
    .expect("writing to a string cannot fail");
    out
}

/// Saves the mapping next to the file if the user confirms. Never overwrites an existing file.
fn offer_to_save_mapping(file: &Path, text: &str) -> Result<(), Failure> {
    let path = file.with_extension("toml");
    let input = prompt_line(&format!("Save this mapping as {}? [y/N]", path.display()))?;
    if !input.eq_ignore_ascii_case("y") && !input.eq_ignore_ascii_case("yes") {
        return Ok(());
    }
    let result = std::fs::File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
    result.map_err(|error| Failure::unreachable(format!("{}: cannot write: {error}", path.display())))?;
    eprintln!("wrote {}; review it and correct any mistakes", path.display());
    Ok(())
}
