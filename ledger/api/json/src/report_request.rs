//! The parameters of reports.

use crate::FieldError;
use crate::read::Object;
use fen_book::AccountId;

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

/// An optional parameter of a report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QueryParameter {
    /// The name of the field.
    pub name: &'static str,
    /// The type in the REST schemas, such as `date`, `decimal`, `u16` or `bool`.
    pub schema_type: &'static str,
    /// The description.
    pub description: &'static str,
}

impl QueryParameter {
    pub(crate) const fn new(
        name: &'static str,
        schema_type: &'static str,
        description: &'static str,
    ) -> Self {
        Self { name, schema_type, description }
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
