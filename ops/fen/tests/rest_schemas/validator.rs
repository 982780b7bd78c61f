//! A JSON Schema validator for the keywords that the API description uses. It is stricter than the standard:
//! a field that the schema does not declare is an error, and formats are checked.

use serde_json::{Value, json};

/// An API description.
pub(super) struct ApiDescription(pub(super) Value);

impl ApiDescription {
    /// Follows a reference, if `node` is one.
    pub(super) fn resolve<'a>(&'a self, node: &'a Value) -> &'a Value {
        node["$ref"].as_str().map_or(node, |target| self.0.pointer(&target[1..]).expect(target))
    }

    /// Returns the path, method and description of every operation.
    pub(super) fn operations(&self) -> Vec<(&str, &str, &Value)> {
        let mut operations = Vec::new();
        for (path, methods) in self.0["paths"].as_object().unwrap() {
            for (method, operation) in methods.as_object().unwrap() {
                operations.push((path.as_str(), method.as_str(), operation));
            }
        }
        operations
    }

    /// Panics unless `value` matches `schema`. `location` names the value in the message.
    pub(super) fn validate(&self, schema: &Value, value: &Value, location: &str) {
        if let Some(alternatives) = schema["oneOf"].as_array() {
            assert_eq!(alternatives[1], json!({"type": "null"}), "{location}");
            if !value.is_null() {
                self.validate(&alternatives[0], value, location);
            }
            return;
        }
        let schema = self.resolve(schema);
        let kind = match value {
            Value::Null => "null",
            Value::Bool(_) => "boolean",
            Value::Number(_) => "integer",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            Value::Object(_) => "object",
        };
        let types = &schema["type"];
        let is_allowed = types.is_null() || *types == kind || types[0] == kind || types[1] == kind;
        assert!(is_allowed, "{location}: {value} is not {types}");
        if let Some(values) = schema["enum"].as_array() {
            assert!(values.contains(value), "{location}: {value} is not in the enumeration");
        }
        match value {
            Value::Null | Value::Bool(_) => {}
            Value::Number(number) => {
                let number = number.as_u64().unwrap_or_default();
                let bounds =
                    schema["minimum"].as_u64().unwrap_or(0)..=schema["maximum"].as_u64().unwrap_or(u64::MAX);
                assert!(bounds.contains(&number), "{location}: {number} is out of bounds");
                assert!(
                    number < 1 << 53 || schema["x-fen-uint64"] == true,
                    "{location}: a double rounds {number}"
                );
            }
            Value::String(text) => assert!(has_format(schema, text), "{location}: {text} is not {schema}"),
            Value::Array(items) => {
                for item in items {
                    self.validate(&schema["items"], item, location);
                }
            }
            Value::Object(_) => self.validate_object(schema, value, location),
        }
    }

    fn validate_object(&self, schema: &Value, value: &Value, location: &str) {
        for name in schema["required"].as_array().into_iter().flatten() {
            assert!(value.get(name.as_str().unwrap()).is_some(), "{location}: {name} is missing");
        }
        for (name, field) in value.as_object().unwrap() {
            let location = format!("{location}.{name}");
            match schema.get("properties") {
                Some(properties) => {
                    let declared =
                        properties.get(name).unwrap_or_else(|| panic!("{location} is not declared"));
                    self.validate(declared, field, &location);
                }
                None => self.validate(&schema["additionalProperties"], field, &location),
            }
        }
    }

    /// Returns a small value that matches a schema.
    pub(super) fn sample(&self, schema: &Value) -> Value {
        let schema = self.resolve(schema);
        if let Some(values) = schema["enum"].as_array() {
            return values.last().unwrap().clone();
        }
        match (schema["type"].as_str().unwrap(), schema["format"].as_str()) {
            ("object", _) if schema.get("properties").is_none() => json!({}),
            ("object", _) => {
                let required =
                    schema["required"].as_array().unwrap().iter().map(|name| name.as_str().unwrap());
                required.map(|name| (name.to_owned(), self.sample(&schema["properties"][name]))).collect()
            }
            ("array", _) => json!([self.sample(&schema["items"])]),
            ("boolean", _) => json!(true),
            // 156 is also a currency.
            ("integer", _) => {
                let minimum = schema["minimum"].as_u64().unwrap_or(0);
                json!(schema["maximum"].as_u64().unwrap_or(u64::MAX).min(minimum.max(156)))
            }
            (_, Some("id" | "minor-units")) => json!("7"),
            (_, Some("date")) => json!("2026-04-01"),
            (_, None) if schema.get("pattern").is_some() => json!("0f".repeat(32)),
            _ => json!("1.5"),
        }
    }
}

fn has_format(schema: &Value, text: &str) -> bool {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    match schema["format"].as_str() {
        Some("id") => text.parse::<u128>().is_ok(),
        Some("minor-units") => {
            let is_signed = schema["pattern"].as_str().unwrap().starts_with("^-?");
            is_digits(if is_signed { unsigned } else { text }) || schema["x-fen-keywords"][0] == text
        }
        Some("decimal") => unsigned.splitn(2, '.').all(is_digits),
        Some("date") => fen_terms::Day::parse(text).is_some(),
        Some("date-time") => {
            text.len() == 24 && text.ends_with('Z') && fen_terms::Day::parse(&text[..10]).is_some()
        }
        None => schema.get("pattern").is_none_or(|pattern| {
            assert_eq!(pattern, "^[0-9a-fA-F]{64}$", "unknown pattern");
            text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
        }),
        Some(other) => panic!("unknown format {other}"),
    }
}
