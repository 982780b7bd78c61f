//! The fields of a command, as the change feed reports them.

use crate::write::append;
use crate::write_json_string;
use fen_book::BusinessDate;
use serde_json::{Map, Value};
use std::fmt::{Display, Write as _};

enum FieldValue {
    Text(String),
    Value(Value),
    Object(CommandFields),
    /// JSON that the ledger stores, and that is written out unchanged.
    StoredJson(String),
}

/// The fields of a JSON object, in the order in which they were added.
#[derive(Default)]
pub(crate) struct CommandFields(Vec<(&'static str, FieldValue)>);

impl CommandFields {
    /// Adds a string. Ids and amounts are strings, because they exceed the precision of JavaScript's numbers.
    pub(crate) fn text(&mut self, name: &'static str, text: impl Display) -> &mut Self {
        self.add(name, FieldValue::Text(text.to_string()))
    }

    /// Adds a number, a boolean or a list.
    pub(crate) fn value(&mut self, name: &'static str, value: impl Into<Value>) -> &mut Self {
        self.add(name, FieldValue::Value(value.into()))
    }

    /// Adds a date, unless it is outside the calendar.
    pub(crate) fn date(&mut self, name: &'static str, date: BusinessDate) -> &mut Self {
        match date.day() {
            Some(day) => self.text(name, day),
            None => self,
        }
    }

    pub(crate) fn object(&mut self, name: &'static str, fields: Self) -> &mut Self {
        self.add(name, FieldValue::Object(fields))
    }

    pub(crate) fn stored_json(&mut self, name: &'static str, json: String) -> &mut Self {
        self.add(name, FieldValue::StoredJson(json))
    }

    fn add(&mut self, name: &'static str, value: FieldValue) -> &mut Self {
        self.0.push((name, value));
        self
    }

    /// Appends the fields as an object.
    pub(crate) fn write_object(&self, out: &mut String) {
        out.push('{');
        self.write_fields(out, "");
        out.push('}');
    }

    /// Appends the fields, separated by commas and preceded by `prefix` unless there are none.
    pub(crate) fn write_fields(&self, out: &mut String, prefix: &str) {
        for (index, (name, value)) in self.0.iter().enumerate() {
            append!(out, "{}\"{name}\":", if index == 0 { prefix } else { "," });
            match value {
                FieldValue::Text(text) => write_json_string(out, text),
                FieldValue::Value(value) => append!(out, "{value}"),
                FieldValue::Object(fields) => fields.write_object(out),
                FieldValue::StoredJson(json) => out.push_str(json),
            }
        }
    }

    /// Converts the fields to values. Stored JSON that cannot be parsed becomes a string.
    pub(crate) fn into_map(self) -> Map<String, Value> {
        let mut map = Map::new();
        for (name, value) in self.0 {
            let value = match value {
                FieldValue::Text(text) => Value::String(text),
                FieldValue::Value(value) => value,
                FieldValue::Object(fields) => Value::Object(fields.into_map()),
                FieldValue::StoredJson(json) => serde_json::from_str(&json).unwrap_or(Value::String(json)),
            };
            map.insert(name.to_owned(), value);
        }
        map
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_keeps_the_order_and_matches_the_map() {
        let (mut fields, mut period, mut text) =
            (CommandFields::default(), CommandFields::default(), String::new());
        period.text("unit", "month").value("every", 2);
        fields.text("who", "a \"b\"").object("period", period).stored_json("grants", "[ 1 ]".to_owned());
        fields.write_object(&mut text);
        assert_eq!(text, r#"{"who":"a \"b\"","period":{"unit":"month","every":2},"grants":[ 1 ]}"#);
        assert_eq!(Value::Object(fields.into_map()), serde_json::from_str::<Value>(&text).unwrap());
    }
}
