//! Checks that a response is backward compatible: a later release may add fields but not remove any.

use serde_json::Value;

/// Fields that depend on the time or the machine.
const VOLATILE_FIELDS: &[&str] =
    &["seconds", "timestamp_now", "per_second", "seconds_left", "changed_at", "elapsed", "log", "node"];

fn compare(old: &Value, new: &Value, path: &str, mismatches: &mut Vec<String>) {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            let status = old.get("status").and_then(Value::as_str);
            // A rejection carries the time of the request.
            let is_request_time =
                |key: &str| key == "timestamp" && !matches!(status, None | Some("created" | "exists"));
            for (key, old) in old
                .iter()
                .filter(|(key, _)| !VOLATILE_FIELDS.contains(&key.as_str()) && !is_request_time(key))
            {
                match new.get(key) {
                    Some(new) => compare(old, new, &format!("{path}.{key}"), mismatches),
                    None => mismatches.push(format!("{path}.{key} is missing")),
                }
            }
        }
        (Value::Array(old), Value::Array(new)) => {
            if old.len() != new.len() {
                mismatches.push(format!("{path} had {} entries and now has {}", old.len(), new.len()));
            }
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                compare(old, new, &format!("{path}[{index}]"), mismatches);
            }
        }
        (old, new) if old != new => mismatches.push(format!("{path} was {old} and is now {new}")),
        _same => {}
    }
}

/// Returns the parts of a response that are missing or have changed.
pub(crate) fn differences(old: &[&str], new: &str) -> Vec<String> {
    let new: Vec<&str> = new.lines().collect();
    let mut mismatches = Vec::new();
    if old.len() != new.len() {
        mismatches.push(format!("had {} lines and now has {}: {:.200?}", old.len(), new.len(), new));
    }
    for (old, new) in old.iter().zip(new) {
        match (serde_json::from_str(old), serde_json::from_str(new)) {
            (Ok(old), Ok(new)) => compare(&old, &new, "", &mut mismatches),
            _text if *old != new => mismatches.push(format!("was {old:?} and is now {new:?}")),
            _same => {}
        }
    }
    mismatches
}
