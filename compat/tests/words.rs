//! Checks that no externally visible name of a release has been removed. See `fen_kept::words`, and
//! `openapi.json` for REST.

use fen_kept::{externally_visible_names, missing_entries, releases, workspace};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

fn read_text(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn no_released_name_is_removed() {
    let current = externally_visible_names(&workspace()).expect("failed to read the sources");
    for release in releases() {
        let file = release.join("words.txt");
        let released = read_text(&file);
        let removed = missing_entries(&released, &current);
        assert!(
            removed.is_empty(),
            "external programs may depend on these names of a released version, which are no longer \
             in the sources: {removed:?}\nKeep the old name as an alias of the new one. If it was \
             never visible to external programs, remove its line from {}",
            file.display()
        );
    }
}

/// Keys of an API description that are only documentation.
const DOCUMENTATION_KEYS: &[&str] = &["description", "summary", "example", "examples", "title", "version"];

/// A request field that every release has required, although the released descriptions do not say so.
const ALWAYS_REQUIRED: (&str, &str) = ("/opening_balance", "side");

/// The comparison of two API descriptions. A referenced schema may have been renamed or inlined.
struct Comparison<'a> {
    old: &'a Value,
    new: &'a Value,
    /// Pairs of references that have been or are being compared, and where.
    seen: BTreeSet<([String; 2], SchemaUsage)>,
    missing_paths: Vec<String>,
}

fn reference(value: &Value) -> Option<&str> {
    value.get("$ref")?.as_str()
}

/// Resolves `part` if it is a reference, and otherwise returns it unchanged.
fn resolve<'a>(document: &'a Value, part: &'a Value) -> &'a Value {
    reference(part).and_then(|path| document.pointer(path.strip_prefix('#')?)).unwrap_or(part)
}

/// Whether clients send or receive a part of the description. A named schema can be used in both ways.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SchemaUsage {
    Request,
    Response,
    Definition,
}

fn schema_usage_of(location: &str) -> SchemaUsage {
    match (location.starts_with("/paths/"), location.contains("/responses/")) {
        (true, false) => SchemaUsage::Request,
        (true, true) => SchemaUsage::Response,
        (false, _) => SchemaUsage::Definition,
    }
}

/// Returns the fields that a response no longer guarantees, or that a request must now have.
fn incompatible_requirements(old: &Value, new: &Value, location: &str) -> Vec<String> {
    // A schema lists its required fields. A parameter or a body has a flag.
    let required = |part: &Value| -> BTreeSet<String> {
        let fields = part["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
        fields.chain((part["required"] == true).then_some("itself")).map(str::to_owned).collect()
    };
    let (old, new) = (required(old), required(new));
    if schema_usage_of(location) == SchemaUsage::Response {
        return old.difference(&new).map(|field| format!("{location}: {field} became optional")).collect();
    }
    let is_new = |field: &&String| !(location.ends_with(ALWAYS_REQUIRED.0) && *field == ALWAYS_REQUIRED.1);
    new.difference(&old).filter(is_new).map(|field| format!("{location}: {field} became required")).collect()
}

/// Records each path of the old description that is missing from the new one.
fn collect_missing(old: &Value, new: &Value, location: &str, comparison: &mut Comparison<'_>) {
    // `oneOf` a named schema and null is the same as that schema with null among its types.
    if let (None, Some(named)) = (old.get("oneOf"), new.pointer("/oneOf/0")) {
        let mut inlined = resolve(comparison.new, named).clone();
        inlined["type"] = serde_json::json!([inlined["type"], new["oneOf"][1]["type"]]);
        return collect_missing(old, &inlined, location, comparison);
    }
    if [old, new].iter().any(|part| reference(part).is_some()) {
        let pair = [old, new].map(|part| reference(part).unwrap_or(location).to_owned());
        if comparison.seen.insert((pair, schema_usage_of(location))) {
            collect_missing(resolve(comparison.old, old), resolve(comparison.new, new), location, comparison);
        }
        return;
    }
    if schema_usage_of(location) != SchemaUsage::Definition {
        comparison.missing_paths.extend(incompatible_requirements(old, new, location));
    }
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            let is_compared = |key: &str| key != "required" && !DOCUMENTATION_KEYS.contains(&key);
            for (key, old) in old.iter().filter(|(key, _)| is_compared(key)) {
                match new.get(key) {
                    Some(new) => collect_missing(old, new, &format!("{location}/{key}"), comparison),
                    None => comparison.missing_paths.push(format!("{location}/{key}")),
                }
            }
        }
        (Value::Array(old), Value::Array(new)) => {
            // The order of enum values and parameter references is irrelevant.
            let is_present = |old: &Value| {
                new.iter().any(|new| {
                    let mut trial = Comparison {
                        seen: comparison.seen.clone(),
                        missing_paths: Vec::new(),
                        ..*comparison
                    };
                    collect_missing(old, new, location, &mut trial);
                    trial.missing_paths.is_empty()
                })
            };
            let removed: Vec<String> =
                old.iter().filter(|old| !is_present(old)).map(|old| format!("{location}: {old}")).collect();
            comparison.missing_paths.extend(removed);
        }
        (old, new) if old != new => comparison.missing_paths.push(format!("{location} was {old}")),
        _same => {}
    }
}

fn incompatible_changes(old: &Value, new: &Value) -> Vec<String> {
    let mut comparison = Comparison { old, new, seen: BTreeSet::new(), missing_paths: Vec::new() };
    collect_missing(old, new, "", &mut comparison);
    comparison.missing_paths
}

#[test]
fn no_rest_route_parameter_or_field_is_removed() {
    let parse = |path: &Path| serde_json::from_str::<Value>(&read_text(path)).expect("JSON");
    let current = parse(&workspace().join("cluster/api/openapi.json"));
    for release in releases() {
        let old = parse(&release.join("openapi.json"));
        let changes = incompatible_changes(&old, &current);
        assert!(changes.is_empty(), "incompatible with {}: {changes:#?}", release.display());
    }
}

#[test]
fn newly_required_request_field_and_newly_optional_response_field_are_incompatible() {
    let description = |required: &[&str]| {
        let schema = serde_json::json!({"schema": {"$ref": "#/components/schemas/Payment"}});
        serde_json::json!({
            "components": {"schemas": {"Payment": {"required": required}}},
            "paths": {"pay": {"requestBody": schema, "responses": {"200": schema}}},
        })
    };
    assert_eq!(
        incompatible_changes(&description(&["amount"]), &description(&["id"])),
        [
            "/paths/pay/requestBody/schema: id became required",
            "/paths/pay/responses/200/schema: amount became optional"
        ]
    );
}
