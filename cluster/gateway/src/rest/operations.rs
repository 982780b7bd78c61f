//! The routes of write operations: `POST /v1/AREA/NAME` for each row of the operation table.

use fen_book::operations::{OperationArea, WriteOperation};
use serde_json::Value;

/// Returns the path of a write operation.
pub(super) fn path(operation: WriteOperation) -> String {
    let areas = [
        (OperationArea::Loans, "loans"),
        (OperationArea::Deposits, "deposits"),
        (OperationArea::Restrictions, "restrictions"),
        (OperationArea::Microfinance, "microfinance"),
        (OperationArea::Periods, "periods"),
        (OperationArea::Exchange, "exchange"),
        (OperationArea::Collections, "collections"),
        (OperationArea::CreditDecisions, "decisions"),
        (OperationArea::Receivables, "receivables"),
    ];
    let area = areas.into_iter().find(|(area, _)| *area == operation.spec().area);
    format!("/v1/{}/{}", area.map_or("operations", |(_, name)| name), operation.name())
}

/// Returns whether a path is that of a write operation.
pub(crate) fn is_operation_path(candidate: &str) -> bool {
    let name = candidate.rsplit('/').next().unwrap_or_default();
    WriteOperation::from_name(name).is_some_and(|operation| path(operation) == candidate)
}

/// Returns the name of an operation's method in generated clients, such as `sellLoan`.
pub(super) fn operation_id(operation: WriteOperation) -> String {
    let mut name = format!("{operation:?}");
    if let Some(initial) = name.get_mut(..1) {
        initial.make_ascii_lowercase();
    }
    name
}

/// Returns the table's example as a request body. Its ids become strings, which is the documented form.
pub(super) fn example_request_body(operation: WriteOperation, schema: &Value) -> Value {
    let mut example: Value = serde_json::from_str(operation.spec().example).unwrap_or_default();
    if let Some(fields) = example.as_object_mut() {
        fields.remove("op");
        for (name, value) in fields {
            if value.is_number() && schema["properties"][name.as_str()]["type"] == "string" {
                *value = Value::String(value.to_string());
            }
        }
    }
    example
}
