//! One result of a report, on its way from a shard to the client.

use crate::reply::{JsonResponse, to_json};
use serde::Serialize;
use serde::de::{DeserializeOwned, Error as _};
use std::any::Any;

/// The results of a report, with `None` for each id that does not exist.
pub type ReportDocuments = Vec<Option<ReportDocument>>;

/// One result of a report. It is a Rust value if it was computed in this process. One from another node stays JSON
/// unless it must be read, because that is the form in which the client receives it.
pub struct ReportDocument(Representation);

enum Representation {
    Value(Box<dyn ResultValue>),
    Json(String),
}

trait ResultValue: Any + Send + Sync {
    fn to_json_text(&self) -> String;
}

impl<T: Serialize + Any + Send + Sync> ResultValue for T {
    fn to_json_text(&self) -> String {
        to_json(self)
    }
}

fn type_mismatch() -> serde_json::Error {
    serde_json::Error::custom("the result belongs to a different report")
}

impl ReportDocument {
    /// Wraps a result that was computed in this process.
    pub fn from_value(value: impl Serialize + Any + Send + Sync) -> Self {
        Self(Representation::Value(Box::new(value)))
    }

    /// Wraps a result that another node sent.
    pub fn from_json(json: String) -> Self {
        Self(Representation::Json(json))
    }

    /// Returns the result as the client receives it.
    pub fn into_json(self) -> String {
        match self.0 {
            Representation::Value(value) => (*value).to_json_text(),
            Representation::Json(json) => json,
        }
    }

    /// Returns the result as a value.
    ///
    /// # Errors
    /// Returns an error if the result is not a `T`.
    pub fn into_value<T: DeserializeOwned + Any>(self) -> serde_json::Result<T> {
        match self.0 {
            Representation::Value(value) => {
                let value: Box<dyn Any> = value;
                value.downcast().map(|value| *value).map_err(|_| type_mismatch())
            }
            Representation::Json(json) => serde_json::from_str(&json),
        }
    }

    /// Passes the result to `read` as a value.
    ///
    /// # Errors
    /// Returns an error if the result is not a `T`.
    pub fn inspect<T: DeserializeOwned + Any, R>(&self, read: impl FnOnce(&T) -> R) -> serde_json::Result<R> {
        match &self.0 {
            Representation::Value(value) => {
                let value: &dyn Any = &**value;
                value.downcast_ref().map(read).ok_or_else(type_mismatch)
            }
            Representation::Json(json) => serde_json::from_str(json).map(|value| read(&value)),
        }
    }
}

impl JsonResponse for ReportDocument {
    fn append_json(&self, out: &mut String) {
        match &self.0 {
            Representation::Value(value) => out.push_str(&(**value).to_json_text()),
            Representation::Json(json) => out.push_str(json),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_and_json_behave_alike() {
        let both = || [ReportDocument::from_value(vec![7_u8]), ReportDocument::from_json("[7]".to_owned())];
        assert_eq!(both().map(ReportDocument::into_json), ["[7]", "[7]"]);
        assert_eq!(both().map(|document| document.into_value::<Vec<u8>>().unwrap()), [[7], [7]]);
        assert_eq!(both().map(|document| document.inspect(Vec::<u8>::len).unwrap()), [1, 1]);
        assert!(both().into_iter().all(|document| document.inspect(String::len).is_err()));
        assert!(both().into_iter().all(|document| document.into_value::<String>().is_err()));
    }
}
