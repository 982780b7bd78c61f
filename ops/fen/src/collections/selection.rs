//! Shared parts of the `fen collections` commands: the selection of loans, and borrowers' contact details.

use crate::exit::Failure;
use crate::ids::{parse_typed_id, user_name_parser};
use crate::print;
use clap::Args;
use fen_customers::{CustomerDetails, CustomerFile, DetailField};
use fen_json::collections::{CollectionCase, LoanFilter};
use fen_json::responses::MinorUnits;
use fen_ledger::ProductNumber;
use fen_workflows::collections::borrower_customer_number;
use serde_json::{Value, json};

/// The loans to consider.
#[derive(Args, Debug)]
pub(super) struct LoanSelection {
    /// Only this loan product; repeat it for several.
    #[arg(long, value_name = "PRODUCT", value_parser = parse_typed_id::<ProductNumber>)]
    product: Vec<ProductNumber>,
    /// Only the loans of this officer; "" selects those without one.
    #[arg(long, value_name = "NAME", value_parser = user_name_parser())]
    officer: Option<String>,
    /// Only the loans of this branch; "" selects those without one.
    #[arg(long, value_name = "NAME", value_parser = user_name_parser())]
    branch: Option<String>,
}

impl LoanSelection {
    pub(super) fn to_loan_filter(&self) -> LoanFilter {
        LoanFilter {
            product_ids: (!self.product.is_empty()).then(|| self.product.clone()),
            officer: self.officer.clone(),
            branch: self.branch.clone(),
        }
    }
}

/// Returns the details of a loan's borrower, which are empty if the customer file has none.
pub(super) fn borrower_details(
    file: &dyn CustomerFile,
    case: &CollectionCase,
) -> Result<CustomerDetails, Failure> {
    Ok(file.lookup_details(borrower_customer_number(case))?.unwrap_or_default())
}

/// Returns a case as JSON, with the borrower's contact details.
pub(super) fn case_json(case: &CollectionCase, details: &CustomerDetails) -> Value {
    let mut fields = json!(case);
    for field in [DetailField::Name, DetailField::Phone, DetailField::Email, DetailField::Address] {
        fields[field.name()] = json!(details.get(field));
    }
    fields
}

/// Formats an amount with its currency.
pub(super) fn format_amount(ledger: u32, minor: MinorUnits) -> String {
    format!("{} {}", print::money(ledger, minor.0), print::currency(ledger))
}

/// Formats the date and amount of the next instalment. Empty if there is none.
pub(super) fn format_next_due(case: &CollectionCase) -> String {
    case.next_due_on.map_or_default(|day| format!("{} {}", day.0, format_amount(case.ledger, case.next_due)))
}
