//! The parameters of reports.

use crate::FieldError;
use crate::read::Object;
use crate::schema::{integer_schema, schema_reference, string_schema};
use fen_book::AccountId;
use serde_json::{Value, json};

/// The parameters of a report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportParameters {
    /// No parameters.
    NoParameters,
    /// `ids`. Each id has one result, which may be absent.
    Ids,
    /// `account_id`.
    AccountId,
    /// Optional fields, which REST takes from the query string, and `loan_id` if the path has a parameter.
    /// There is one result, which may be absent. REST sends every value except a `bool` as a string.
    Query(&'static [QueryParameter]),
}

/// The type of a parameter in a query string, a path or a header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ParameterType {
    /// `true` or `false`.
    Boolean,
    /// An unsigned 16-bit integer.
    U16,
    /// An unsigned 32-bit integer.
    U32,
    /// An unsigned 64-bit integer.
    U64,
    /// An integer from the first number to the second, inclusive.
    Between(u16, u16),
    /// Any text.
    Text,
    /// A 128-bit id.
    Id,
    /// A date.
    Date,
    /// A decimal number.
    Decimal,
    /// An amount in minor units.
    Money,
    /// A value of the enumeration that has this name in the API description.
    Enumeration(&'static str),
}

impl ParameterType {
    /// Returns the type's JSON schema.
    pub fn schema(self) -> Value {
        match self {
            Self::Boolean => json!({"type": "boolean"}),
            Self::U16 => integer_schema::<u16>(),
            Self::U32 => integer_schema::<u32>(),
            Self::U64 => integer_schema::<u64>(),
            Self::Between(min, max) => {
                json!({"type": "integer", "format": "int32", "minimum": min, "maximum": max})
            }
            Self::Text => string_schema("text").to_value(),
            Self::Id => string_schema("id").to_value(),
            Self::Date => string_schema("date").to_value(),
            Self::Decimal => string_schema("decimal").to_value(),
            Self::Money => string_schema("money").to_value(),
            Self::Enumeration(name) => schema_reference(name),
        }
    }
}

/// An optional parameter of a report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QueryParameter {
    /// The name of the field.
    pub name: &'static str,
    /// The type of the value.
    pub value_type: ParameterType,
    /// The description.
    pub description: &'static str,
}

impl QueryParameter {
    pub(crate) const fn new(
        name: &'static str,
        value_type: ParameterType,
        description: &'static str,
    ) -> Self {
        Self { name, value_type, description }
    }
}

/// The parameters of a report: the fields other than `op`.
pub(crate) trait ReportRequest: Sized {
    const PARAMETERS: ReportParameters;

    fn read(line: Object) -> Result<Self, FieldError>;

    /// Formats the parameters as JSON fields to append after another field of a request line.
    fn to_json_fields(&self) -> String;

    fn split_by_ids(self, _ids_max: usize) -> Vec<Self> {
        vec![self]
    }

    fn requested_ids(&self) -> Vec<String> {
        Vec::new()
    }

    fn routing_account(&self) -> Option<AccountId> {
        None
    }
}
