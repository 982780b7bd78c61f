//! Parses the operations of collections, and writes them to the change feed.

use crate::terms::{Fields, day};
use crate::write::append;
use crate::{FieldError, Json, Path, id, integer, text, write_text};
use fen_book::Amount;
use fen_book::collections::{CollectionAction, CollectionOrder, LABEL_BYTES_MAX, is_valid_label};
use fen_book::operations::WriteOperation;
use std::fmt::Write as _;

/// Parses the name of an officer or a branch.
pub(super) fn label(json: &Json, path: &Path) -> Result<String, FieldError> {
    let label = text(json, path)?.trim();
    if is_valid_label(label) {
        Ok(label.to_owned())
    } else {
        Err(path.error(format!("must be at most {LABEL_BYTES_MAX} bytes, without control characters")))
    }
}

/// Parses an operation of the collections area.
pub(crate) fn order(op: WriteOperation, fields: &Fields) -> Result<CollectionOrder, FieldError> {
    let act = if op == WriteOperation::AssignLoan {
        CollectionAction::Assign {
            officer: fields.optional("officer", label)?,
            branch: fields.optional("branch", label)?,
        }
    } else if op == WriteOperation::PromiseToPay {
        CollectionAction::Promise {
            id: fields.required("id", id)?,
            amount: Amount::new(fields.required("amount", integer)?),
            due_on: fields.required("due_on", day)?,
        }
    } else {
        CollectionAction::Remind
    };
    Ok(CollectionOrder { loan_id: fields.required("loan_id", id)?, act })
}

/// Appends the fields of an applied operation for the change feed.
pub(crate) fn write_order(out: &mut String, order: &CollectionOrder) {
    append!(out, ",\"loan_id\":\"{}\"", order.loan_id);
    match &order.act {
        CollectionAction::Assign { officer, branch } => {
            for (name, label) in [("officer", officer), ("branch", branch)] {
                if let Some(label) = label {
                    append!(out, ",\"{name}\":");
                    write_text(out, label);
                }
            }
        }
        CollectionAction::Promise { id, amount, due_on } => {
            append!(out, ",\"id\":\"{id}\",\"amount\":\"{amount}\",\"due_on\":\"{due_on}\"");
        }
        CollectionAction::Remind => {}
    }
}
