//! No word by which a program knows Fen is gone: see `fen_kept::words`, and `openapi.json` for REST.

use fen_kept::{gone, releases, words, workspace};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

fn text(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|fault| panic!("{}: {fault}", path.display()))
}

#[test]
fn no_word_of_a_release_is_gone() {
    let now = words(&workspace()).expect("sources that can be read");
    for release in releases() {
        let file = release.join("words.txt");
        let kept = text(&file);
        let gone = gone(&kept, &now);
        assert!(
            gone.is_empty(),
            "programs may know these words of a released version, and nothing in the sources has them now: {gone:?}\n\
             Keep the old name beside the new one. If no program outside could ever see it, take the line out of {}",
            file.display()
        );
    }
}

/// What a description says for people only.
const FOR_PEOPLE: &[&str] =
    &["description", "summary", "example", "examples", "title", "version", "required"];

/// Two descriptions. What they refer to may stand under another name, or in its place.
struct Compared<'a> {
    old: &'a Value,
    new: &'a Value,
    /// References of both that are being looked at, or were.
    seen: BTreeSet<(String, String)>,
    found: Vec<String>,
}

fn reference(value: &Value) -> Option<&str> {
    value.get("$ref")?.as_str()
}

/// What a part of a description refers to, or itself.
fn referred<'a>(whole: &'a Value, part: &'a Value) -> &'a Value {
    reference(part).and_then(|path| whole.pointer(path.strip_prefix('#')?)).unwrap_or(part)
}

/// Each place of the old description that the new one has not.
fn missing(old: &Value, new: &Value, at: &str, compared: &mut Compared<'_>) {
    if [old, new].iter().any(|part| reference(part).is_some()) {
        let pair = [old, new].map(|part| reference(part).unwrap_or(at).to_owned());
        if compared.seen.insert(pair.into()) {
            missing(referred(compared.old, old), referred(compared.new, new), at, compared);
        }
        return;
    }
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            for (key, old) in old.iter().filter(|(key, _)| !FOR_PEOPLE.contains(&key.as_str())) {
                match new.get(key) {
                    Some(new) => missing(old, new, &format!("{at}/{key}"), compared),
                    None => compared.found.push(format!("{at}/{key}")),
                }
            }
        }
        (Value::Array(old), Value::Array(new)) => {
            // Values of an enum, references to parameters: their order means nothing.
            let has = |old: &Value| {
                new.iter().any(|new| {
                    let mut apart = Compared { seen: compared.seen.clone(), found: Vec::new(), ..*compared };
                    missing(old, new, at, &mut apart);
                    apart.found.is_empty()
                })
            };
            let gone: Vec<String> =
                old.iter().filter(|old| !has(old)).map(|old| format!("{at}: {old}")).collect();
            compared.found.extend(gone);
        }
        (old, new) if old != new => compared.found.push(format!("{at} was {old}")),
        _same => {}
    }
}

#[test]
fn no_route_parameter_or_field_of_rest_is_gone() {
    let parse = |path: &Path| serde_json::from_str::<Value>(&text(path)).expect("JSON");
    let now = parse(&workspace().join("cluster/api/openapi.json"));
    for release in releases() {
        let old = parse(&release.join("openapi.json"));
        let mut compared = Compared { old: &old, new: &now, seen: BTreeSet::new(), found: Vec::new() };
        missing(&old, &now, "", &mut compared);
        assert!(compared.found.is_empty(), "gone since {}: {:#?}", release.display(), compared.found);
    }
}
