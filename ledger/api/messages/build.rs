//! Embeds the files under `locales`, and generates a struct for each area that pages and documents read by
//! field, so that a misspelled id there is a compile error.

use std::error::Error;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

type BuildResult<T> = Result<T, Box<dyn Error>>;

/// The areas that have a struct, and its name.
const AREA_STRUCT_NAMES: [(&str, &str); 9] = [
    ("console/collections", "Collections"),
    ("console/errors", "Errors"),
    ("console/frame", "Frame"),
    ("console/operators", "Operators"),
    ("console/people", "People"),
    ("console/reports", "Reports"),
    ("console/servicing", "Servicing"),
    ("console/staff", "Staff"),
    ("document", "DocumentLabels"),
];

fn main() -> BuildResult<()> {
    println!("cargo::rerun-if-changed=locales");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("files.rs"), generate_file_table()?)?;
    let mut structs = String::new();
    for (area, name) in AREA_STRUCT_NAMES {
        structs += &generate_area_struct(area, name)?;
    }
    Ok(fs::write(out.join("labels.rs"), structs)?)
}

fn collect_files(directory: &Path, found: &mut Vec<PathBuf>) -> BuildResult<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            collect_files(&path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "ftl") {
            found.push(path);
        }
    }
    Ok(())
}

/// Generates the table of all files. `locales/en/cli/loan.ftl` is the area `cli-loan` of the language `en`.
fn generate_file_table() -> BuildResult<String> {
    let mut files = Vec::new();
    collect_files(Path::new("locales"), &mut files)?;
    files.sort();
    let mut out = format!("static FILES: [CatalogueFile; {}] = [\n", files.len());
    for file in &files {
        let path = file.with_extension("");
        let parts: Vec<_> = path.iter().skip(1).map(|part| part.to_string_lossy()).collect();
        let (tag, area) = parts.split_first().ok_or("a file must be in the directory of a language")?;
        let source = format!(
            r#"include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/locales/{}.ftl"))"#,
            parts.join("/")
        );
        writeln!(out, r#"    CatalogueFile::new("{tag}", "{}", {source}),"#, area.join("-"))?;
    }
    Ok(out + "];\n")
}

/// Generates a struct with a field for each English message of an area: a text, or a `MessageTemplate` if the message
/// has arguments.
fn generate_area_struct(area: &str, name: &str) -> BuildResult<String> {
    let source = fs::read_to_string(format!("locales/en/{area}.ftl"))?;
    let prefix = area.replace('/', "-") + "-";
    let mut messages: Vec<(&str, bool)> = Vec::new();
    for line in source.lines().filter(|line| !line.starts_with('#')) {
        if let Some((id, _)) = line.split_once('=').filter(|_| line.starts_with(&prefix)) {
            messages.push((id.trim_end(), false));
        }
        if let Some((_, has_arguments)) = messages.last_mut() {
            *has_arguments |= line.contains('$');
        }
    }
    let (mut fields, mut values) = (String::new(), String::new());
    for (id, has_arguments) in messages {
        let field = id[prefix.len()..].replace('-', "_");
        let (kind, value) = if has_arguments {
            ("MessageTemplate", format!(r#"MessageTemplate {{ language, id: "{id}" }}"#))
        } else {
            ("&'static str", format!(r#"language.text("{id}")"#))
        };
        writeln!(fields, "    /// The message `{id}`.\n    pub {field}: {kind},")?;
        writeln!(values, "            {field}: {value},")?;
    }
    Ok(format!(
        r#"/// The messages of `{area}.ftl` in one language.
#[derive(Clone, Debug)]
pub struct {name} {{
{fields}}}

impl {name} {{
    /// Returns the messages in a language.
    #[allow(clippy::too_many_lines, reason = "one line for each message")]
    pub fn of(language: Language) -> &'static Self {{
        static LOADED: [OnceLock<{name}>; Language::ALL.len()] = [const {{ OnceLock::new() }}; Language::ALL.len()];
        LOADED[language as usize].get_or_init(|| Self {{
{values}        }})
    }}
}}

"#
    ))
}
