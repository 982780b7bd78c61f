//! Spreadsheet templates for payment files, with the required columns and an example row.

use super::super::forms::PageResult;
use super::super::show;
use crate::error::Error;
use crate::session::Session;
use axum::extract::Path;
use axum::http::header;
use axum::response::IntoResponse;
use maud::{Html, html};

/// The byte-order mark, by which spreadsheets recognise UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The file name and content of each template.
const FILE_TEMPLATES: [(&str, &str); 3] = [
    (
        "payments.csv",
        "id,act,debit_account,credit_account,amount,currency,remittance\r\n\
         1,transfer,1001,1002,100.00,CNY,Rent March\r\n",
    ),
    (
        "loans.csv",
        "id,act,loan_id,product_id,credit_account,amount,currency,periods,annual_rate\r\n\
         1,disburse,5001,102,1001,12000.00,CNY,12,12\r\n",
    ),
    ("repayments.csv", "id,act,loan_id,amount,currency\r\n1,repay,5001,500.00,CNY\r\n"),
];

/// Renders the download links.
pub(super) fn render_template_links(session: &Session) -> Html {
    let strings = &session.messages().customer_pages;
    let titles = [strings.template_payments, strings.template_loans, strings.template_repayments];
    html! {
        p { (strings.templates) " "
            @for (index, ((name, _), title)) in FILE_TEMPLATES.iter().zip(titles).enumerate() {
                @if index > 0 { " · " }
                (show::render_link(&format!("/console/files/template/{name}"), title))
            }
        }
    }
}

pub(in super::super) async fn download_template(
    _session: Session,
    Path(requested): Path<String>,
) -> PageResult {
    let (name, rows) =
        FILE_TEMPLATES.iter().find(|(name, _)| *name == requested).ok_or_else(Error::page_not_found)?;
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
    ];
    Ok((headers, format!("{BYTE_ORDER_MARK}{rows}")).into_response())
}
