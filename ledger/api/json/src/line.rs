//! What stands beside `op` in a line: the fields that an op has, and no other.

use crate::fields::each;
use crate::terms::Fields;
use crate::{Json, Path, Wrong, id, list, required, unknown_field};
use fen_book::EVENTS_MAX;
use std::borrow::Cow;

/// A field of an object.
pub(crate) type Field<'a> = (Cow<'a, str>, Json<'a>);

/// The values of the fields that an op has beside `op`; what is in `names` may be absent here.
pub(crate) fn values<'j, 'a, const N: usize>(
    fields: &'j [Field<'a>],
    names: [&'static str; N],
) -> Result<[Option<&'j Json<'a>>; N], Wrong> {
    let mut values = [None; N];
    for (field, json) in fields {
        match names.iter().position(|name| field == name) {
            Some(index) => values[index] = Some(json),
            None if field == "op" => {}
            None => {
                let known: Vec<&str> = std::iter::once("op").chain(names).collect();
                return Err(unknown_field(&Path::Line.field(field), &known));
            }
        }
    }
    Ok(values)
}

/// The value of the one field that an op has beside `op`.
pub(crate) fn only<'j, 'a>(fields: &'j [Field<'a>], name: &'static str) -> Result<&'j Json<'a>, Wrong> {
    let [value] = values(fields, [name])?;
    required(value, &Path::Line, name)
}

/// The records of a batch, each read by `read`.
pub(crate) fn elements<T>(
    fields: &[Field],
    name: &'static str,
    count_max: usize,
    read: impl Fn(&Json, &Path) -> Result<T, Wrong>,
) -> Result<Vec<T>, Wrong> {
    batch(only(fields, name)?, name, count_max, read)
}

/// The same of a value that was found already.
pub(crate) fn batch<T>(
    json: &Json,
    name: &str,
    count_max: usize,
    read: impl Fn(&Json, &Path) -> Result<T, Wrong>,
) -> Result<Vec<T>, Wrong> {
    let path = Path::Line.field(name);
    let values = list(json, &path)?;
    if values.len() > count_max {
        let reason = format!(
            "{} elements; such a command takes at most {count_max}, send the rest in another",
            values.len()
        );
        return Err(path.wrong(reason));
    }
    each(json, &path, read)
}

/// What a line orders: each of its `events`, or the line itself as the only one.
pub(crate) fn events<T>(
    json: &Json,
    fields: &[Field],
    count_max: usize,
    read: impl Fn(&Json, &Path) -> Result<T, Wrong>,
) -> Result<Vec<T>, Wrong> {
    let line = Path::Line;
    let Some((_, events)) = fields.iter().find(|(name, _)| name == "events") else {
        return Ok(vec![read(json, &line)?]);
    };
    Fields::of(json, &line, &["op", "events"])?;
    let path = line.field("events");
    let count = list(events, &path)?.len();
    if count > count_max {
        return Err(path.wrong(format!("{count} elements; a command takes at most {count_max}")));
    }
    each(events, &path, read)
}

/// The ids that a look-up names.
pub(crate) fn ids<T>(fields: &[Field], make: impl Fn(u128) -> T) -> Result<Vec<T>, Wrong> {
    elements(fields, "ids", EVENTS_MAX, |json, at| id(json, at).map(&make))
}
