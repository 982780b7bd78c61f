//! Parses the fields that accompany `op` in a line. Fields that the op does not define are rejected.

use crate::fields::parse_each;
use crate::terms::ObjectFields;
use crate::{FieldError, FieldPath, Json, expect_list, id, require_field, unknown_field};
use fen_book::EVENTS_MAX;
use std::borrow::Cow;

/// A field of an object.
pub(crate) type JsonField<'a> = (Cow<'a, str>, Json<'a>);

/// Returns the values of the op's fields other than `op`, in the order of `names`. An absent field is `None`.
pub(crate) fn field_values<'j, 'a, const N: usize>(
    fields: &'j [JsonField<'a>],
    names: [&'static str; N],
) -> Result<[Option<&'j Json<'a>>; N], FieldError> {
    let mut values = [None; N];
    for (field, json) in fields {
        match names.iter().position(|name| field == name) {
            Some(index) => values[index] = Some(json),
            None if field == "op" => {}
            None => {
                let known: Vec<&str> = std::iter::once("op").chain(names).collect();
                return Err(unknown_field(&FieldPath::Root.field(field), &known));
            }
        }
    }
    Ok(values)
}

/// Returns the value of an op's only field other than `op`.
pub(crate) fn sole_operation_field<'j, 'a>(
    fields: &'j [JsonField<'a>],
    name: &'static str,
) -> Result<&'j Json<'a>, FieldError> {
    let [value] = field_values(fields, [name])?;
    require_field(value, &FieldPath::Root, name)
}

/// Parses the records of a batch, each with `read`.
pub(crate) fn parse_batch_field<T>(
    fields: &[JsonField],
    name: &'static str,
    count_max: usize,
    read: impl Fn(&Json, &FieldPath) -> Result<T, FieldError>,
) -> Result<Vec<T>, FieldError> {
    parse_batch_records(sole_operation_field(fields, name)?, name, count_max, read)
}

/// Parses the records of a batch from a value that has already been looked up.
pub(crate) fn parse_batch_records<T>(
    json: &Json,
    name: &str,
    count_max: usize,
    read: impl Fn(&Json, &FieldPath) -> Result<T, FieldError>,
) -> Result<Vec<T>, FieldError> {
    let path = FieldPath::Root.field(name);
    let values = expect_list(json, &path)?;
    if values.len() > count_max {
        let reason = format!(
            "{} elements; this command accepts at most {count_max}, send the rest in another command",
            values.len()
        );
        return Err(path.field_error(reason));
    }
    parse_each(json, &path, read)
}

/// Parses the events of a line: each element of `events`, or the line itself as a single event.
pub(crate) fn parse_events<T>(
    json: &Json,
    fields: &[JsonField],
    count_max: usize,
    read: impl Fn(&Json, &FieldPath) -> Result<T, FieldError>,
) -> Result<Vec<T>, FieldError> {
    let root = FieldPath::Root;
    let Some((_, events)) = fields.iter().find(|(name, _)| name == "events") else {
        return Ok(vec![read(json, &root)?]);
    };
    ObjectFields::from_json(json, &root, &["op", "events"])?;
    let path = root.field("events");
    let count = expect_list(events, &path)?.len();
    if count > count_max {
        return Err(path.field_error(format!("{count} elements; a command accepts at most {count_max}")));
    }
    parse_each(events, &path, read)
}

/// Parses the `ids` of a lookup.
pub(crate) fn parse_lookup_ids<T>(
    fields: &[JsonField],
    to_id: impl Fn(u128) -> T,
) -> Result<Vec<T>, FieldError> {
    parse_batch_field(fields, "ids", EVENTS_MAX, |json, path| id(json, path).map(&to_id))
}
