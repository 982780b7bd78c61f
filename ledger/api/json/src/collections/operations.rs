//! Parses the operations of collections, and writes them to the change feed.

use crate::command_fields::CommandFields;
use crate::terms::{ObjectFields, parse_date};
use crate::{FieldError, FieldPath, Json, id, parse_integer, parse_string};
use fen_book::Amount;
use fen_book::collections::{CollectionAction, CollectionCaseOperation, LABEL_BYTES_MAX, is_valid_label};
use fen_book::operations::WriteOperation;

/// Parses the name of an officer or a branch.
pub(super) fn parse_officer_or_branch(json: &Json, path: &FieldPath) -> Result<String, FieldError> {
    let label = parse_string(json, path)?.trim();
    if is_valid_label(label) {
        Ok(label.to_owned())
    } else {
        Err(path.field_error(format!("must be at most {LABEL_BYTES_MAX} bytes, without control characters")))
    }
}

/// Parses an operation of the collections area.
pub(crate) fn parse_collection_command(
    op: WriteOperation,
    fields: &ObjectFields,
) -> Result<CollectionCaseOperation, FieldError> {
    let act = if op == WriteOperation::AssignLoan {
        CollectionAction::Assign {
            officer: fields.parse_optional("officer", parse_officer_or_branch)?,
            branch: fields.parse_optional("branch", parse_officer_or_branch)?,
        }
    } else if op == WriteOperation::PromiseToPay {
        CollectionAction::Promise {
            id: fields.parse_required("id", id)?,
            amount: Amount::new(fields.parse_required("amount", parse_integer)?),
            due_on: fields.parse_required("due_on", parse_date)?,
        }
    } else {
        CollectionAction::Remind
    };
    Ok(CollectionCaseOperation { loan_id: fields.parse_required("loan_id", id)?, act })
}

/// Appends the fields of an applied operation for the change feed.
pub(crate) fn write_collection_command(out: &mut CommandFields, order: &CollectionCaseOperation) {
    out.text("loan_id", order.loan_id);
    match &order.act {
        CollectionAction::Assign { officer, branch } => {
            for (name, label) in [("officer", officer), ("branch", branch)] {
                if let Some(label) = label {
                    out.text(name, label);
                }
            }
        }
        CollectionAction::Promise { id, amount, due_on } => {
            out.text("id", id).text("amount", amount).text("due_on", due_on);
        }
        CollectionAction::Remind => {}
    }
}
