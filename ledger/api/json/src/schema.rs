//! The JSON schemas of requests and responses, in the form that the REST API describes and the client generator
//! reads. schemars derives them from the structs, with the doc comments as descriptions.

use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

/// Schemas by name.
pub type Schemas = Map<String, Value>;

/// Returns a reference to a named schema of the API description.
pub fn schema_reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// Returns the schema of a kind of string. Any other `kind` is the name of a schema, such as an
/// [enumeration](crate::enums).
pub fn string_schema(kind: &str) -> Schema {
    let amount =
        |pattern: &str| json_schema!({"type": "string", "format": "minor-units", "pattern": pattern});
    match kind {
        "text" => json_schema!({"type": "string"}),
        "id" | "date" | "decimal" => json_schema!({"type": "string", "format": kind}),
        "object" => json_schema!({"type": "object"}),
        "time" => json_schema!({"type": "string", "format": "date-time"}),
        "uint128" => json_schema!({"type": "string", "format": "id", "pattern": "^[0-9]+$"}),
        "hash" => json_schema!({"type": "string", "pattern": "^[0-9a-fA-F]{64}$"}),
        "money" => amount("^[0-9]+$"),
        "signed_money" => amount("^-?[0-9]+$"),
        "sum" => {
            let mut schema = amount("^[0-9]+$");
            schema.insert("x-fen-wide".to_owned(), json!(true));
            schema
        }
        "money_or_max" | "money_or_due" => {
            let keyword = kind.trim_start_matches("money_or_");
            let mut schema = amount(&format!("^([0-9]+|{keyword})$"));
            schema.insert("x-fen-keywords".to_owned(), json!([keyword]));
            schema
        }
        name => json_schema!({"$ref": schema_reference(name)["$ref"]}),
    }
}

/// Returns the schema of an integer type.
pub(crate) fn integer_schema<T: JsonSchema>() -> Value {
    let mut schema = T::json_schema(&mut settings().into_generator());
    use_signed_integer_formats(&mut schema);
    schema.to_value()
}

/// Implements `JsonSchema` for a type that is a string of this kind.
macro_rules! string_type {
    ($type:ty, $kind:literal) => {
        impl schemars::JsonSchema for $type {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                $kind.into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                $crate::schema::string_schema($kind)
            }
        }
    };
}
pub(crate) use string_type;

/// Returns the schemas of the requests that `describe` lists, and of the objects within them.
pub fn describe_requests(describe: impl FnOnce(&mut SchemaGenerator) -> Schemas) -> Schemas {
    let mut generator = settings().into_generator();
    let mut schemas = describe(&mut generator);
    schemas.extend(generator.take_definitions(false));
    for schema in schemas.values_mut().filter_map(|schema| <&mut Schema>::try_from(schema).ok()) {
        RecursiveTransform(remove_null_and_default).transform(schema);
        RecursiveTransform(use_signed_integer_formats).transform(schema);
    }
    schemas
}

/// A function that adds a type's schema to a generator, and returns the reference to it.
pub type DescribeType = fn(&mut SchemaGenerator) -> Schema;

/// Returns the schemas of these responses, and of the objects within them.
pub fn describe_responses(responses: impl IntoIterator<Item = DescribeType>) -> Schemas {
    let mut generator = settings()
        .for_serialize()
        .with_transform(RecursiveTransform(use_signed_integer_formats))
        .with_transform(RecursiveTransform(simplify_response))
        .into_generator();
    for describe in responses {
        describe(&mut generator);
    }
    generator.take_definitions(true).into_iter().map(|(name, schema)| (public_name(&name), schema)).collect()
}

/// Rewrites what schemars derives for a response to the constructs that client generators know.
fn simplify_response(schema: &mut Schema) {
    schema.remove("default");
    if let Some(value_or_null) = schema.remove("anyOf") {
        schema.insert("oneOf".to_owned(), value_or_null);
    }
    // A map with integer keys.
    if let Some(Value::Object(patterns)) = schema.remove("patternProperties") {
        schema.insert("additionalProperties".to_owned(), patterns.into_values().next().unwrap_or_default());
    }
    if let Some(Value::String(reference)) = schema.get_mut("$ref") {
        *reference = public_name(reference);
    }
}

/// Returns the name of a response in the API description.
pub(crate) fn response_name(describe: DescribeType) -> String {
    let schema = describe(&mut settings().into_generator());
    let reference = schema.get("$ref").and_then(Value::as_str).unwrap_or_default();
    public_name(reference.rsplit('/').next().unwrap_or_default())
}

/// Converts the name of a response struct, or a reference that ends in it, to that in the API description.
fn public_name(name: &str) -> String {
    let name = name.replace("CustomerResponse", "CustomerLimits").replace("DayEndResponse", "DayEndStatus");
    name.trim_end_matches("Response").trim_end_matches("View").to_owned()
}

/// Replaces the strings in the schema of a field with those of this [kind](string_schema).
#[derive(Debug)]
pub struct StringKind(pub &'static str);

impl Transform for StringKind {
    fn transform(&mut self, schema: &mut Schema) {
        let kind = string_schema(self.0).to_value();
        if let Some(items) = schema.get_mut("items") {
            *items = kind;
            return;
        }
        let is_nullable = schema.remove("type").is_some_and(|types| types.is_array());
        if let Value::Object(kind) = if is_nullable { nullable_schema(kind) } else { kind } {
            schema.ensure_object().extend(kind);
        }
    }
}

/// Returns a schema that also allows `null`.
fn nullable_schema(mut schema: Value) -> Value {
    if schema.get("$ref").is_some() {
        return json!({"oneOf": [schema, {"type": "null"}]});
    }
    if schema["type"].is_string() {
        schema["type"] = json!([schema["type"], "null"]);
    }
    schema
}

fn settings() -> SchemaSettings {
    SchemaSettings::draft2020_12().with(|settings| settings.definitions_path = "/components/schemas".into())
}

/// Describes an optional field of a request as one to omit. Its default is left to the node.
fn remove_null_and_default(schema: &mut Schema) {
    schema.remove("default");
    if let Some(Value::Array(mut alternatives)) = schema.remove("anyOf")
        && let Value::Object(not_null) = alternatives.swap_remove(0)
    {
        schema.ensure_object().extend(not_null);
    }
    if let Some(types) = schema.get_mut("type").filter(|types| types.is_array()) {
        *types = types[0].take();
    }
}

/// Replaces Rust's unsigned integer formats with those of `OpenAPI`, which are signed.
fn use_signed_integer_formats(schema: &mut Schema) {
    let format = match schema.get("format").and_then(Value::as_str) {
        Some("uint8" | "uint16") => "int32",
        Some("uint32") => {
            schema.ensure_object().entry("maximum").or_insert(json!(u32::MAX));
            "int64"
        }
        Some("uint64") => "int64",
        _ => return,
    };
    schema.insert("format".to_owned(), json!(format));
}
