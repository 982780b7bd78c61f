//! The suspense list: received money that belongs to no loan yet, to be assigned or returned.

use super::files::with_payment_files;
use super::forms::{Done, FormFieldKind, FormInput, PageResult, rejected_page, run_form};
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::posted::PostedForm;
use crate::session::Session;
use crate::table::{Cell, ROWS_PER_PAGE, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::LoanNumber;
use fen_connection::Connection;
use fen_workflows::files::{PaymentFiles, Receipt, to_single_line};
use fen_workflows::formatting::format_id;
use maud::{Html, html};

const SUSPENSE_PATH: &str = "/console/suspense";

pub(super) async fn suspense_page(session: Session) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().debt_collection);
    let directory = session.backend_host.files_directory().unwrap_or_default();
    let found = with_payment_files(&session, directory, move |files| {
        let mut rows = Vec::new();
        for receipt in files.open_receipts()? {
            // Suggestions take several lookups each, so only the oldest receipts get them.
            let suggestions =
                if rows.len() < ROWS_PER_PAGE { files.suggest_loans(&receipt)? } else { Vec::new() };
            rows.push((receipt, suggestions));
        }
        Ok(rows)
    });
    let receipts = found.await?;
    let rows = receipts.iter().map(|(Receipt { transfer, value_date, texts }, suggestions)| {
        let (id, payer) = (transfer.id.get(), &texts.payer_texts);
        let reference = format!("{} {} {}", texts.end_to_end_id, payer.reference, payer.remittance.concat());
        let only = if let [(loan, _)] = suggestions[..] { format_id(loan.get()) } else { String::new() };
        [
            Cell::date(staff.day, value_date),
            Cell::amount(staff.amount, show::money(transfer.ledger.get(), transfer.amount.get()))
                .link(&format!("/console/transfers/{}", format_id(id))),
            Cell::text(staff.from, to_single_line(&payer.debtor.name)),
            Cell::text(staff.reference, to_single_line(&reference)),
            Cell::text(
                strings.suggested_loans,
                html! { @for (loan, _) in suggestions { (show::loan_link(*loan)) " " } },
            ),
            Cell::text(staff.action, render_forms(&session, id, &only, FormInput::default())),
        ]
    });
    Ok(layout::page(
        &session,
        strings.suspense,
        &html! { p.quiet { (strings.suspense_help) } (render_table(rows)) },
    ))
}

fn render_forms(session: &Session, receipt: u128, loan: &str, input: FormInput<'_>) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().debt_collection);
    let form = |verb: &str, fields: Html| {
        layout::render_post_form(session, &format!("{SUSPENSE_PATH}/{}/{verb}", format_id(receipt)), &fields)
    };
    let loan = input.render_required_field(staff.loan, "loan", FormFieldKind::Text, loan);
    html! {
        @if session.has_permission(Permission::TakeRepayments) { (form("assign", html! { (loan) button.plain { (strings.assign_receipt) } })) }
        @if session.has_permission(Permission::Pay) { (form("return", html! { button.plain { (strings.return_receipt) } })) }
    }
}

fn resolve(books: &dyn Connection, form: &PostedForm, id: u128, is_return: bool) -> Result<Done, Error> {
    let strings = &MessageCatalog::current().debt_collection;
    let files = PaymentFiles::new(
        books,
        form.session.backend_host.files_directory().unwrap_or_default(),
        form.session.customer_file.clone(),
    );
    let open = files.open_receipts()?;
    let receipt = open.iter().find(|receipt| receipt.transfer.id.get() == id);
    let receipt = receipt.ok_or_else(|| Error::for_field("", strings.not_in_suspense))?;
    if is_return {
        return Done::of(files.return_receipt(receipt, None)?, SUSPENSE_PATH, strings.receipt_returned);
    }
    let loan = form.object_id("loan")?;
    let outcome = files.assign_receipt(receipt, LoanNumber(loan), receipt.value_date)?;
    Done::of(outcome, SUSPENSE_PATH, &fill!(strings.receipt_assigned, loan = format_id(loan)))
}

pub(super) async fn submit(Path((receipt, verb)): Path<(String, String)>, posted: PostedForm) -> PageResult {
    let (id, title) = (parse_path_id(&receipt)?, posted.session.messages().debt_collection.suspense);
    let result =
        run_form(&posted, SUSPENSE_PATH, move |books, form| resolve(books, form, id, verb == "return")).await;
    result.or_else(|error| {
        rejected_page(&posted, title, SUSPENSE_PATH, error, |input| {
            render_forms(&posted.session, id, "", input)
        })
    })
}
