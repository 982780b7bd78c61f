//! The fields that every line of `fen exec` has, and those that many ops share.

use crate::read::Object;
use crate::values::{Batch, Id};
use crate::{FieldError, Json};
use fen_book::EVENTS_MAX;
use schemars::JsonSchema;
use serde::Deserialize;

/// The fields that any line may have. They are not repeated in `events`.
#[derive(Deserialize)]
pub(crate) struct Envelope {
    pub(crate) op: String,
}

/// Returns a line's envelope, and the object from which its op reads the other fields.
pub(crate) fn open_line<'j>(json: &'j Json<'j>) -> Result<(Envelope, Object<'j>), FieldError> {
    let line = Object::new(json)?;
    Ok((line.read_part()?, line))
}

#[derive(Deserialize, JsonSchema)]
struct Lookup {
    ids: Batch<Id, EVENTS_MAX>,
}

/// Reads the `ids` of a lookup.
pub(crate) fn read_ids<T: From<u128>>(line: Object) -> Result<Vec<T>, FieldError> {
    Ok(line.read::<Lookup>()?.ids.0.into_iter().map(|id| id.0.into()).collect())
}
